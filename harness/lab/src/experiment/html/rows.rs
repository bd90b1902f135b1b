//! Groups the rows of an experiment's table into the series of its charts.

use std::cmp::Reverse;

use itertools::Itertools as _;
use swelkie_nodes::registry::{assignments, with_parameter};

use crate::cell::STRATEGY;
use crate::effect::with_mark;
use crate::experiment::table;
use crate::result::CellResult;
use crate::sweep::Number;

/// The text that stands for the swept number in the name of a series.
const SWEPT: &str = "…";

/// The text for a swept condition that has no limit by default, and so no place on the axis.
const UNLIMITED: &str = "unlimited";

/// Rows that differ only in the swept number, or one row that lacks that number.
pub(super) struct Group<'a> {
    /// The `label` of the rows' block.
    label: Option<&'a str>,
    /// The header and the text of each column of settings, with [`SWEPT`] for the swept number.
    settings: Vec<(String, String)>,
    /// The rows, sorted by their swept number.
    pub rows: Vec<(Option<&'a Number>, &'a CellResult)>,
}

/// Returns the name of the number that gives the longest line, and among those the fewest series.
/// Returns `None` if no number joins any rows.
pub(super) fn swept_name(cells: &[CellResult]) -> Option<&str> {
    let numbers = cells.iter().flat_map(|cell| &cell.numbers);
    let unjoined = group(cells, None).len();
    let (name, _) = numbers
        .flat_map(Number::names)
        .unique()
        .map(|name| (name, group(cells, Some(name))))
        .filter(|(_, groups)| groups.len() < unjoined)
        .max_by_key(|(_, groups)| {
            let longest = groups.iter().map(|group| group.rows.len()).max();
            (longest, Reverse(groups.len()))
        })?;
    Some(name)
}

/// Groups the rows that differ only in the setting or variable called `swept`.
pub(super) fn group<'a>(cells: &'a [CellResult], swept: Option<&str>) -> Vec<Group<'a>> {
    let table = table::settings(cells);
    let is_swept = |number: &&Number| number.names().any(|name| Some(name) == swept);
    let all_numbers = cells.iter().flat_map(|cell| &cell.numbers);
    let on_axis: Vec<&Number> = all_numbers.filter(is_swept).collect();

    let mut groups: Vec<Group> = Vec::new();
    for (cell, row) in cells.iter().zip(table.rows) {
        // A variable can set several parameters. They share an axis only if they share a unit.
        let mut numbers: Vec<&Number> = cell.numbers.iter().filter(is_swept).collect();
        numbers.retain(|number| number.unit == on_axis[0].unit);
        // A row that has the setting by default, or without the variable, is on the axis too.
        if numbers.is_empty() {
            numbers.extend(cell.numbers.iter().find(|number| {
                let mut others = on_axis.iter();
                others.any(|other| other.name == number.name && on_axis[0].unit == number.unit)
            }));
        }

        let mut settings: Vec<(String, String)> = table.headers.iter().cloned().zip(row).collect();
        for (header, text) in &mut settings {
            if header == STRATEGY {
                *text = strategy_without(cell, &numbers);
            } else if numbers.iter().any(|number| number.name == *header) {
                // Keep the distribution of a latency, as in `10ms exponential`.
                let mut labels = cell.labels.iter().filter(|(name, _)| name == header);
                *text = match labels.find_map(|(_, value)| value.trim().split_once(' ')) {
                    Some((_, shape)) if header == "latency" => format!("{SWEPT} {shape}"),
                    _ => SWEPT.to_owned(),
                };
                *text = with_mark(&cell.ineffective, header, text);
            } else if on_axis
                .iter()
                .any(|number| number.name == *header && number.parameter.is_none())
            {
                UNLIMITED.clone_into(text);
            }
        }

        let label = cell.series.as_deref();
        let row = (numbers.first().copied(), cell);
        match groups
            .iter_mut()
            .find(|group| group.label == label && group.settings == settings)
        {
            Some(group) => group.rows.push(row),
            None => groups.push(Group {
                label,
                settings,
                rows: vec![row],
            }),
        }
    }

    for group in &mut groups {
        group
            .rows
            .sort_by_key(|(number, _)| number.map(|number| number.millionths));
    }
    groups
}

/// Returns the strategy of `cell` without the values of `numbers`, as in `sample:fanout=…`.
fn strategy_without(cell: &CellResult, numbers: &[&Number]) -> String {
    let mut spec = cell.condition(STRATEGY).unwrap_or_default().to_owned();
    for (name, value) in assignments(&cell.strategy) {
        let mut swept = numbers.iter().filter_map(|each| each.parameter.as_ref());
        let shown = if swept.any(|each| each == name) {
            SWEPT
        } else {
            value.unwrap_or_default()
        };
        spec = with_parameter(&spec, name, shown);
    }
    spec
}

impl Group<'_> {
    /// Returns the settings in which `all` groups differ. A label replaces the settings that all
    /// groups with that label share.
    pub(super) fn name(&self, all: &[Group]) -> String {
        let rivals = all
            .iter()
            .filter(|other| self.label.is_none() || other.label == self.label);
        let (unset, written): (Vec<_>, Vec<_>) = self
            .settings
            .iter()
            .filter(|setting| {
                setting.1 == UNLIMITED
                    || rivals
                        .clone()
                        .any(|other| !other.settings.contains(setting))
            })
            .partition(|(_, text)| text.is_empty());

        let mut parts = Vec::from_iter(self.label.map(str::to_owned));
        parts.extend(written.iter().map(|(name, text)| format!("{name} {text}")));
        if written.is_empty() {
            parts.extend(unset.iter().map(|(name, _)| format!("{name} not set")));
        }
        parts.join(", ")
    }
}
