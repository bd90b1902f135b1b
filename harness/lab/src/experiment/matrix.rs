//! Expands a block of an experiment file into every combination of its values, and labels each
//! combination with the values that distinguish it.

use std::collections::BTreeMap;

use itertools::Itertools as _;
use swelkie_protocol::diagnostic::Spanned;

use super::file::{Block, Values};
use crate::Origin;
use crate::cell::STRATEGY;

/// One value for each condition and variable.
pub(crate) type Combination = BTreeMap<String, Spanned<String>>;

/// Returns the Cartesian product of `axes`, or `None` if it has more than `max` elements. The last
/// axis changes fastest.
pub(crate) fn combinations(axes: &[(&str, &Values)], max: usize) -> Option<Vec<Combination>> {
    let lengths = axes.iter().map(|(_, values)| values.as_slice().len());
    if lengths.fold(1, usize::saturating_mul) > max {
        return None;
    }

    let mut product = vec![Combination::new()];
    for &(name, values) in axes {
        let mut extended = Vec::new();
        for prefix in &product {
            for value in values.as_slice() {
                let mut combination = prefix.clone();
                combination.insert(name.to_owned(), value.clone());
                extended.push(combination);
            }
        }
        product = extended;
    }
    Some(product)
}

/// `(name, value)` pairs, with the values as written in the experiment.
type Pairs = Vec<(String, String)>;

/// The values of a cell from which its labels are chosen.
pub(super) struct Description {
    /// The strategy with its parameters.
    pub spec: String,
    /// The name of the strategy.
    pub strategy: String,
    /// The parameters that `spec` sets.
    pub parameters: Pairs,
    /// The conditions.
    pub conditions: Pairs,
    /// The node at which rumors start.
    pub origin: Origin,
}

/// Returns the labels of each cell: its values that are not the same in all cells.
///
/// A fixed origin is always a label. It may be the root of a tree or the center of a star, so the
/// result may not hold for other nodes.
pub(super) fn labels(cells: &[Description]) -> Vec<Pairs> {
    // If all cells have the same strategy, give each of its parameters a column. That is narrower
    // than a column of whole specs, such as `sample:fanout=7`.
    let has_one_strategy = cells.iter().map(|cell| &cell.strategy).all_equal();
    let values: Vec<Pairs> = cells
        .iter()
        .map(|cell| cell.values(has_one_strategy))
        .collect();

    let mut shared = values.first().cloned().unwrap_or_default();
    shared.retain(|label| values.iter().all(|own| own.contains(label)));

    let mut all_labels = Vec::new();
    for (cell, own) in cells.iter().zip(&values) {
        let mut labels = own.clone();
        labels.retain(|label @ (name, _)| {
            let is_fixed_origin = name == "origin" && cell.origin != Origin::Random;
            is_fixed_origin || !shared.contains(label)
        });
        all_labels.push(labels);
    }
    all_labels
}

impl Description {
    /// Returns the conditions, followed by the strategy or, if `by_parameter`, by its parameters.
    fn values(&self, by_parameter: bool) -> Pairs {
        let mut values = self.conditions.clone();
        if !by_parameter {
            values.push((STRATEGY.to_owned(), self.spec.clone()));
            return values;
        }

        for (name, value) in &self.parameters {
            values.push((parameter_label(&self.strategy, name), value.clone()));
        }
        values
    }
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
