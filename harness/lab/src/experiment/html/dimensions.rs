//! Selection of the condition to use as the x axis of charts.

use std::collections::{BTreeMap, BTreeSet};

use crate::result::CellResult;

/// Cells grouped into series along the numeric condition with the most distinct values.
pub(crate) struct Grouping<'a> {
    /// The name of the condition on the x axis.
    pub name: &'a str,
    /// A labeled series per combination of the other conditions, with `(x, cell)` sorted by `x`.
    pub series: Vec<(String, Vec<(f64, &'a CellResult)>)>,
}

/// Parses the value of a condition. Unset limits are written `inf` and parse as infinity.
fn parse_number(value: &str) -> Option<f64> {
    value.parse().ok().filter(|number: &f64| !number.is_nan())
}

/// Returns the conditions that differ between cells of the same strategy, with their values.
/// Includes `strategy` if there are several strategies.
fn differing_conditions(cells: &[CellResult]) -> BTreeMap<&str, BTreeSet<&str>> {
    let mut seen: BTreeMap<(&str, &str), BTreeSet<&str>> = BTreeMap::new();
    for cell in cells {
        let strategy = cell
            .conditions
            .iter()
            .find(|condition| condition.0 == "strategy");
        let strategy = strategy.map_or("", |condition| &condition.1);
        for (name, value) in &cell.conditions {
            let group = if name == "strategy" { "" } else { strategy };
            seen.entry((name, group)).or_default().insert(value);
        }
    }
    let mut differing: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for ((name, _), values) in seen.into_iter().filter(|(_, values)| values.len() > 1) {
        differing.entry(name).or_default().extend(values);
    }
    differing
}

/// Groups `cells` by their most varied numeric condition. Returns `None` if none varies.
pub(crate) fn group_cells(cells: &[CellResult]) -> Option<Grouping<'_>> {
    let differing = differing_conditions(cells);
    // The round length defaults to the latency, so it is not an independent dimension.
    let numeric = differing.iter().filter(|(name, values)| {
        **name != "round-ms" && values.iter().all(|value| parse_number(value).is_some())
    });
    let (_, name) = numeric.map(|(name, values)| (values.len(), *name)).max()?;
    let mut series: Vec<(String, Vec<(f64, &CellResult)>)> = Vec::new();
    for cell in cells {
        let x_condition = cell.conditions.iter().find(|condition| condition.0 == name);
        let Some(x) = x_condition.and_then(|condition| parse_number(&condition.1)) else {
            continue;
        };
        let others = cell.conditions.iter();
        let others = others
            .filter(|(other, _)| other != name && differing.contains_key(other.as_str()))
            .map(|(other, value)| format!("{other} {value}"));
        let label = others.collect::<Vec<_>>().join(", ");
        match series.iter_mut().find(|existing| existing.0 == label) {
            Some(existing) => existing.1.push((x, cell)),
            None => series.push((label, vec![(x, cell)])),
        }
    }
    for (_, cells) in &mut series {
        cells.sort_by(|a, b| a.0.total_cmp(&b.0));
    }
    Some(Grouping { name, series })
}
