//! Selection of the condition to use as the x axis of charts.

use std::collections::{BTreeMap, BTreeSet};

use crate::cell::{ROUND_MS, STRATEGY};
use crate::result::CellResult;

/// Cells grouped into series along the numeric condition with the most distinct values.
pub(super) struct Grouping<'a> {
    /// The name of the condition on the x axis.
    pub x_name: &'a str,
    /// One group per combination of the other conditions.
    pub groups: Vec<Group<'a>>,
    /// The cells whose strategy lacks the parameter on the x axis, with their labels.
    pub baselines: Vec<(String, &'a CellResult)>,
}

/// Cells that differ only in the condition on the x axis.
pub(super) struct Group<'a> {
    /// The values of the other conditions that vary in the experiment.
    pub label: String,
    /// The cells with their x values, sorted by x.
    pub cells: Vec<(f64, &'a CellResult)>,
}

/// The distinct values of each condition, by name.
type ConditionValues<'a> = BTreeMap<&'a str, BTreeSet<&'a str>>;

/// Groups `cells` by their most varied numeric condition. Returns `None` if none varies.
pub(super) fn group_cells(cells: &[CellResult]) -> Option<Grouping<'_>> {
    let differing = differing_conditions(cells);
    let x_name = most_varied_numeric(&differing)?;

    let mut groups: Vec<Group> = Vec::new();
    let mut baselines = Vec::new();
    for cell in cells {
        let label = cell
            .conditions
            .iter()
            .filter(|(name, _)| name != x_name && differing.contains_key(name.as_str()))
            .map(|(name, value)| cell.format_condition(name, value))
            .collect::<Vec<_>>()
            .join(", ");

        // A cell whose strategy lacks this parameter has no x value, and becomes a baseline.
        let Some(x) = cell.condition(x_name).and_then(parse_number) else {
            baselines.push((label, cell));
            continue;
        };
        match groups.iter_mut().find(|group| group.label == label) {
            Some(group) => group.cells.push((x, cell)),
            None => groups.push(Group {
                label,
                cells: vec![(x, cell)],
            }),
        }
    }

    for group in &mut groups {
        group
            .cells
            .sort_by(|(left, _), (right, _)| left.total_cmp(right));
    }
    Some(Grouping {
        x_name,
        groups,
        baselines,
    })
}

/// Returns the conditions that differ between cells of the same strategy, with their values.
/// Includes the strategy itself if there are several.
pub(super) fn differing_conditions(cells: &[CellResult]) -> ConditionValues<'_> {
    // Collect the values of each condition separately for each strategy. The name of the strategy
    // is the exception, because it must be compared across all cells.
    let mut seen: BTreeMap<(&str, Option<&str>), BTreeSet<&str>> = BTreeMap::new();
    for cell in cells {
        let strategy = cell.condition(STRATEGY);
        for (name, value) in &cell.conditions {
            let scope = if name == STRATEGY { None } else { strategy };
            seen.entry((name, scope)).or_default().insert(value);
        }
    }

    let mut differing = ConditionValues::new();
    for ((name, _), values) in seen {
        if values.len() > 1 {
            differing.entry(name).or_default().extend(values);
        }
    }
    differing
}

/// Returns the name of the numeric condition with the most distinct values.
fn most_varied_numeric<'a>(conditions: &ConditionValues<'a>) -> Option<&'a str> {
    conditions
        .iter()
        // The round length defaults to the latency, so it is not an independent dimension.
        .filter(|(name, _)| **name != ROUND_MS)
        .filter(|(_, values)| values.iter().all(|value| parse_number(value).is_some()))
        .max_by_key(|(_, values)| values.len())
        .map(|(name, _)| *name)
}

/// Parses the value of a condition. Unset limits are written `inf` and parse as infinity.
fn parse_number(value: &str) -> Option<f64> {
    value.parse().ok().filter(|number: &f64| !number.is_nan())
}
