//! Expands a block of an experiment file into every combination of its values, and labels each
//! combination with the values that distinguish it.

use std::collections::BTreeMap;

use itertools::Itertools as _;
use swelkie_nodes::registry::assignments;
use swelkie_protocol::diagnostic::Spanned;

use super::file::{Block, Values};
use crate::Origin;
use crate::cell::{Cell, STRATEGY};

/// One value for each condition and variable.
pub(crate) type Combination = BTreeMap<String, Spanned<String>>;

/// Returns the Cartesian product of `axes`, or `None` if it has more than `max` elements. The last
/// axis changes fastest.
pub(crate) fn combinations(axes: &[(&str, &Values)], max: usize) -> Option<Vec<Combination>> {
    let lengths = axes.iter().map(|(_, values)| values.as_slice().len());
    if lengths.fold(1, usize::saturating_mul) > max {
        return None;
    }

    let choices = axes.iter().map(|&(name, values)| {
        let values = values.as_slice().iter();
        values.map(move |value| (name.to_owned(), value.clone()))
    });
    let product = choices.multi_cartesian_product();
    Some(product.map(Combination::from_iter).collect())
}

/// `(name, value)` pairs, with the values as written in the experiment.
type Pairs = Vec<(String, String)>;

/// Returns the labels of each cell: its values that are not the same in all cells.
///
/// The cell of a threshold search is paired with the searched parameter. That parameter is left out
/// of the labels, because it has a column of its own.
///
/// A fixed origin is always a label. It may be the root of a tree or the center of a star, so the
/// result may not hold for other nodes.
pub(super) fn labels(cells: &[(&Cell, Option<&str>)]) -> Vec<Pairs> {
    // If all cells have the same strategy, give each of its parameters a column. That is narrower
    // than a column of whole specs, such as `sample:fanout=7`.
    let has_one_strategy = cells
        .iter()
        .map(|(cell, _)| strategy_name(cell))
        .all_equal();

    let mut values = Vec::new();
    for &(cell, searched) in cells {
        // Use the cell's strategy, and not the text in the file, which lacks the `among` parameter
        // that a topology adds.
        let mut own = conditions(cell);
        if has_one_strategy {
            for (name, value) in assignments(&cell.strategy) {
                if Some(name) != searched {
                    let label = parameter_label(strategy_name(cell), name);
                    own.push((label, value.unwrap_or_default().to_owned()));
                }
            }
        } else {
            own.push((STRATEGY.to_owned(), cell.strategy.clone()));
        }
        values.push(own);
    }

    let mut shared = values.first().cloned().unwrap_or_default();
    shared.retain(|label| values.iter().all(|own| own.contains(label)));

    let mut all_labels = Vec::new();
    for ((cell, _), mut labels) in cells.iter().zip(values) {
        labels.retain(|label @ (name, _)| {
            let is_fixed_origin = name == "origin" && cell.origin != Origin::Random;
            is_fixed_origin || !shared.contains(label)
        });
        all_labels.push(labels);
    }
    all_labels
}

/// Returns the conditions of `cell`, with the values as written in the experiment.
fn conditions(cell: &Cell) -> Pairs {
    // Include these three conditions even if the experiment does not set them. They always have a
    // value, and a blank in a table would mean "none".
    let mut conditions = vec![
        ("nodes".to_owned(), cell.nodes.to_string()),
        ("topology".to_owned(), cell.topology.to_string()),
        ("origin".to_owned(), cell.origin.to_string()),
    ];
    for (key, value) in &cell.written {
        if conditions.iter().all(|(name, _)| name != key) {
            conditions.push((key.clone(), value.clone()));
        }
    }
    conditions
}

fn strategy_name(cell: &Cell) -> &str {
    let entry = cell.registry.find(&cell.strategy);
    entry.expect("the strategy was validated").name
}

/// Returns the header of a parameter's column. If a condition has the same name as the parameter,
/// the header includes the strategy, as in `rumor.loss`.
pub(crate) fn parameter_label(strategy: &str, name: &str) -> String {
    if Block::keys().contains(&name) {
        format!("{strategy}.{name}")
    } else {
        name.to_owned()
    }
}
