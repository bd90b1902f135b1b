//! Expansion of a block into every combination of its values.

use std::collections::BTreeMap;

use swelkie_protocol::diagnostic::Spanned;

use super::file::{Block, Values};
use crate::cell::STRATEGY;
use crate::threshold::TARGET;

/// One value for each condition and variable.
pub(crate) type Combination = BTreeMap<String, Spanned<String>>;

/// Returns the Cartesian product of `axes`. The last axis changes fastest.
pub(crate) fn combinations(axes: &[(&str, &Values)]) -> Vec<Combination> {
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
    product
}

/// Labels the cells of an experiment with the values that are not the same in all of them.
pub(super) struct Labeler<'a> {
    /// The names of those values, in order of first appearance.
    varying: Vec<&'a str>,
}

impl<'a> Labeler<'a> {
    pub(super) fn new(combinations: &'a [Combination]) -> Labeler<'a> {
        let mut varying: Vec<&str> = Vec::new();
        for name in combinations.iter().flat_map(Combination::keys) {
            let first = combinations[0].get(name);
            let differs = combinations.iter().any(|values| values.get(name) != first);
            if differs && !varying.contains(&name.as_str()) {
                varying.push(name);
            }
        }

        // A strategy label already shows the values of its variables.
        if varying.contains(&STRATEGY) {
            let conditions = Block::default().conditions().map(|(key, _)| key);
            varying.retain(|name| conditions.contains(name) || *name == TARGET);
        }
        Labeler { varying }
    }

    /// Returns the labels of the cell with `values`. `strategy` has its variables substituted.
    pub(super) fn labels(&self, strategy: &str, values: &Combination) -> Vec<(String, String)> {
        let mut labels = Vec::new();
        for &name in &self.varying {
            if name == STRATEGY {
                labels.push((name.to_owned(), strategy.to_owned()));
            } else if let Some(value) = values.get(name) {
                labels.push((name.to_owned(), value.get_ref().clone()));
            }
        }

        // A cell without a varying value still needs a label for its row in the tables.
        if labels.is_empty() {
            labels.push((STRATEGY.to_owned(), strategy.to_owned()));
        }
        labels
    }
}
