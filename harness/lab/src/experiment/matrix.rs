//! Expansion of a block into every combination of its values.

use std::collections::BTreeMap;

use swelkie_protocol::diagnostic::Spanned;

use super::file::{Block, Values};
use crate::cell::Cell;

/// One value for each condition and variable.
pub(crate) type Combination = BTreeMap<String, Spanned<String>>;

/// Returns the Cartesian product of `axes`. The last axis changes fastest.
pub(crate) fn combinations(axes: &[(&str, &Values)]) -> Vec<Combination> {
    let mut product = vec![Combination::new()];
    for &(name, values) in axes {
        product = product
            .iter()
            .flat_map(|prefix| {
                values.as_slice().iter().map(move |value| {
                    let mut combination = prefix.clone();
                    combination.insert(name.to_owned(), value.clone());
                    combination
                })
            })
            .collect();
    }
    product
}

/// Labels each cell with the values that are not the same in all cells.
pub(super) fn label<'a>(cells: impl Iterator<Item = (&'a mut Cell, &'a Combination)>) {
    let cells: Vec<_> = cells.collect();
    let mut varying: Vec<&str> = Vec::new();
    for name in cells.iter().flat_map(|&(_, values)| values.keys()) {
        let first = cells[0].1.get(name);
        let differs = cells.iter().any(|(_, values)| values.get(name) != first);
        if differs && !varying.contains(&name.as_str()) {
            varying.push(name);
        }
    }
    // A strategy label already shows the values of its variables.
    if varying.contains(&"strategy") {
        let conditions = Block::default().conditions().map(|(key, _)| key);
        varying.retain(|name| conditions.contains(name) || *name == "target");
    }
    for (cell, values) in cells {
        let label = |&name: &&str| match name {
            "strategy" => Some((name.to_owned(), cell.strategy.clone())),
            _ => Some((name.to_owned(), values.get(name)?.get_ref().clone())),
        };
        cell.labels = varying.iter().filter_map(label).collect();
        if cell.labels.is_empty() {
            cell.labels = vec![("strategy".to_owned(), cell.strategy.clone())];
        }
    }
}
