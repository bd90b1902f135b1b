//! In which conditions cells differ, and which of them makes an axis.

use std::collections::{BTreeMap, BTreeSet};

use crate::result::CellResult;

/// The number that was varied most, and the cells by the rest.
pub struct Varied<'a> {
    /// What it is called.
    pub name: &'a str,
    /// For each combination of the others its name, and the cells with their numbers, rising.
    pub lines: Vec<(String, Vec<(f64, &'a CellResult)>)>,
}

/// A condition as a number. What never happens is infinitely late.
fn number(value: &str) -> Option<f64> {
    value.parse().ok().filter(|number: &f64| !number.is_nan())
}

/// The conditions in which cells of the same strategy differ, with their values; and the strategy,
/// if there are several.
fn differing(cells: &[CellResult]) -> BTreeMap<&str, BTreeSet<&str>> {
    let mut seen: BTreeMap<(&str, &str), BTreeSet<&str>> = BTreeMap::new();
    for cell in cells {
        let strategy = cell.conditions.iter().find(|named| named.0 == "strategy");
        let strategy = strategy.map_or("", |named| &named.1);
        for (name, value) in &cell.conditions {
            let among = if name == "strategy" { "" } else { strategy };
            seen.entry((name, among)).or_default().insert(value);
        }
    }
    let mut differing: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for ((name, _), values) in seen.into_iter().filter(|(_, values)| values.len() > 1) {
        differing.entry(name).or_default().extend(values);
    }
    differing
}

/// Which number was varied most, and what of it; none if nothing was.
pub fn varied(cells: &[CellResult]) -> Option<Varied<'_>> {
    let differing = differing(cells);
    // Rounds follow latencies unless somebody says otherwise.
    let numeric = differing.iter().filter(|(name, values)| {
        **name != "round-ms" && values.iter().all(|value| number(value).is_some())
    });
    let (_, name) = numeric.map(|(name, values)| (values.len(), *name)).max()?;
    let mut lines: Vec<(String, Vec<(f64, &CellResult)>)> = Vec::new();
    for cell in cells {
        let own = cell.conditions.iter().find(|named| named.0 == name);
        let Some(x) = own.and_then(|named| number(&named.1)) else {
            continue;
        };
        let others = cell.conditions.iter();
        let others = others
            .filter(|(other, _)| other != name && differing.contains_key(other.as_str()))
            .map(|(other, value)| format!("{other} {value}"));
        let line = others.collect::<Vec<_>>().join(", ");
        match lines.iter_mut().find(|known| known.0 == line) {
            Some(known) => known.1.push((x, cell)),
            None => lines.push((line, vec![(x, cell)])),
        }
    }
    for (_, cells) in &mut lines {
        cells.sort_by(|a, b| a.0.total_cmp(&b.0));
    }
    Some(Varied { name, lines })
}
