//! Result tables for the terminal and the HTML report, and CSV export.

use std::collections::BTreeMap;
use std::io::{self, Write};

use itertools::Itertools as _;
use swelkie_nodes::registry::{assignments, with_parameter};
use swelkie_protocol::text;
use swelkie_protocol::units::exact_fraction;
use swelkie_workloads::topology::Shape;

use crate::Milestone;
use crate::cell::{NO_FAULTS, STRATEGY};
use crate::effect::{Ineffective, with_mark};
use crate::estimate::{Agreement, Estimate, format_significant};
use crate::interval::Confidence;
use crate::measure::{CutOff, Metric};
use crate::result::CellResult;
use crate::spreadsheet::{self, write_row};
use crate::threshold::{Candidates, Threshold, adjective};

/// Returns the metrics to show: those that were `chosen`, or else reliability, latency and cost.
/// Trials that timed out are always shown.
#[must_use]
pub fn shown_metrics(chosen: &[Metric], results: &[CellResult]) -> Vec<Metric> {
    let mut metrics = chosen.to_vec();
    if chosen.is_empty() {
        metrics.extend([
            reliability(results),
            Metric::Time(Milestone::P100),
            Metric::MessagesPerNode,
        ]);
        // Show rejected broadcasts if there were any. The other metrics leave them out.
        if measured_values(results, Metric::Rejected).any(|fraction| fraction > 0.0) {
            metrics.push(Metric::Rejected);
        }
    }

    let any_timed_out = measured_values(results, Metric::TimedOut).any(|fraction| fraction > 0.0);
    if any_timed_out && !metrics.contains(&Metric::TimedOut) {
        metrics.push(Metric::TimedOut);
    }
    metrics
}

/// Returns the metric for the share of the values that reached all nodes. If each trial has one
/// value, that is the share of the trials, which has an exact interval.
pub(super) fn reliability(results: &[CellResult]) -> Metric {
    if results.iter().all(|result| result.scale.rumors == 1) {
        Metric::Reached(Milestone::P100)
    } else {
        Metric::ValuesReachedAll
    }
}

/// Iterates over the point estimates of `metric` in the cells that measured it.
pub(super) fn measured_values(results: &[CellResult], metric: Metric) -> impl Iterator<Item = f64> {
    results
        .iter()
        .filter_map(move |result| result.estimate(metric, Confidence::P95))
        .map(|estimate| estimate.value)
}

/// The placeholder for a metric without data.
pub(crate) const NO_DATA: &str = "–";

/// A table of text.
#[derive(Clone, Debug, Default)]
pub struct Table {
    /// The column headers.
    pub headers: Vec<String>,
    /// The formatted cells of each row.
    pub rows: Vec<Vec<String>>,
    /// The number of leading, left-aligned text columns. The others are right-aligned numbers.
    pub text_columns: usize,
}

impl Table {
    /// Renders the table for a terminal with `max_width` columns, or without a limit if `None`.
    #[must_use]
    pub fn render(&self, max_width: Option<usize>) -> String {
        let max_width = max_width.unwrap_or(usize::MAX);
        let mut rows = [std::slice::from_ref(&self.headers), &self.rows].concat();

        // Headers are often wider than their numbers. Giving them two lines may avoid a second table.
        let is_too_wide = text::table::total_width(&text::table::widths(&rows)) > max_width;
        if is_too_wide && !self.headers.iter().any(|header| header.contains('\n')) {
            rows[0] = self
                .headers
                .iter()
                .map(|header| in_two_lines(header))
                .collect();
        }
        text::table::fitted(&rows, self.text_columns, max_width)
    }
}

/// Breaks `header` at the space that is closest to its middle. A single word goes in the second line.
fn in_two_lines(header: &str) -> String {
    let spaces = header.match_indices(' ').map(|(index, _)| index);
    match spaces.min_by_key(|index| index.abs_diff(header.len() / 2)) {
        Some(index) => format!("{}\n{}", &header[..index], &header[index + 1..]),
        None => format!("\n{header}"),
    }
}

/// The `(name, value)` pairs of a result's labels or conditions.
type Labels = Vec<(String, String)>;

/// Returns the distinct label names in order of first appearance.
fn label_names<'a>(label_sets: impl Iterator<Item = &'a Labels>) -> Vec<String> {
    let names = label_sets.flatten().map(|(name, _)| name.clone());
    names.unique().collect()
}

/// Returns the value for each of `names`, or an empty string if `labels` lacks it.
fn label_values(names: &[String], labels: &Labels) -> Vec<String> {
    names
        .iter()
        .map(
            |name| match labels.iter().find(|(label, _)| label == name) {
                Some((_, value)) => value.clone(),
                None => String::new(),
            },
        )
        .collect()
}

fn owned<const N: usize>(texts: [&str; N]) -> [String; N] {
    texts.map(str::to_owned)
}

/// Returns a table with one row per result and one column per label. Each of the `results` is given
/// as its labels and the conditions that had no effect on it.
///
/// A condition that had no effect on some result gets a column even if it does not vary, so that
/// the row of that result can say so.
fn label_columns(results: &[(&Labels, &[Ineffective])]) -> Table {
    let mut headers = label_names(results.iter().map(|(labels, _)| *labels));
    let mut constants = Labels::new();
    for condition in results.iter().flat_map(|(_, ineffective)| *ineffective) {
        if !headers.contains(&condition.name) {
            headers.push(condition.name.clone());
            constants.push((condition.name.clone(), condition.value.clone()));
        }
    }

    let mut rows = Vec::new();
    for &(labels, ineffective) in results {
        let mut row = label_values(&headers, &[labels.as_slice(), &constants].concat());
        for (name, value) in headers.iter().zip(&mut row) {
            *value = with_mark(ineffective, name, value);
        }
        rows.push(row);
    }

    Table {
        text_columns: headers.len(),
        headers,
        rows,
    }
}

/// Builds a table of the settings that distinguish the cells, with one row per cell.
pub(super) fn settings(results: &[CellResult]) -> Table {
    let labels: Vec<_> = results
        .iter()
        .map(|result| (&result.labels, result.ineffective.as_slice()))
        .collect();
    label_columns(&labels)
}

/// Builds a table of `metrics` without their intervals, with one row per cell. The name of a series
/// replaces the settings that it stands for.
#[must_use]
pub fn brief(results: &[CellResult], metrics: &[Metric]) -> Table {
    let mut table = settings(results);
    for column in (0..table.headers.len()).rev() {
        let mut texts = BTreeMap::new();
        let is_implied = results.iter().zip(&table.rows).all(|(result, row)| {
            let mut marked = result.ineffective.iter();
            result.series.is_some()
                && *texts.entry(&result.series).or_insert(&row[column]) == &row[column]
                && marked.all(|condition| condition.name != table.headers[column])
        });
        if is_implied {
            for row in table.rows.iter_mut().chain([&mut table.headers]) {
                row.remove(column);
            }
        }
    }

    add_results(&mut table, results, metrics, format_brief);
    table
        .headers
        .extend(metrics.iter().map(|metric| metric.heading()));
    table
}

/// Builds a table of `metrics` with their intervals, with one row per cell.
pub(super) fn detailed(results: &[CellResult], metrics: &[Metric]) -> Table {
    let mut table = settings(results);
    add_results(&mut table, results, metrics, format_estimate);
    table.headers.extend(metrics.iter().map(Metric::to_string));
    table
}

/// A function that formats an estimate of a metric.
type Format = fn(Metric, &Estimate) -> String;

/// Adds the names of the series and the metrics to a `table` of settings. The caller must add the
/// headers of the metrics.
fn add_results(table: &mut Table, results: &[CellResult], metrics: &[Metric], format: Format) {
    let has_series = results.iter().any(|result| result.series.is_some());
    if has_series {
        table.headers.insert(0, "series".to_owned());
    }
    table.text_columns = table.headers.len();

    for (row, result) in table.rows.iter_mut().zip(results) {
        if has_series {
            let series = result.series.as_deref().unwrap_or_default();
            row.insert(0, text::printable(series));
        }
        for &metric in metrics {
            row.push(format_cell(result, metric, format));
        }
    }
}

/// Formats a metric of `result`, with a `≥` if it is only a lower bound.
pub(super) fn format_cell(result: &CellResult, metric: Metric, format: Format) -> String {
    match result.estimate(metric, Confidence::P95) {
        Some(estimate) if result.is_lower_bound(metric) => {
            format!("≥{}", format(metric, &estimate))
        }
        Some(estimate) => format(metric, &estimate),
        None => NO_DATA.to_owned(),
    }
}

/// Formats an estimate without its interval, and a fraction as a percentage.
pub(super) fn format_brief(metric: Metric, estimate: &Estimate) -> String {
    if metric.is_fraction() {
        estimate.format_percent()
    } else {
        estimate.format_value()
    }
}

/// Formats an estimate: fractions with their interval, and other metrics as `mean ± margin`.
pub(super) fn format_estimate(metric: Metric, estimate: &Estimate) -> String {
    if metric.is_fraction() {
        estimate.to_string()
    } else {
        estimate.format_with_margin()
    }
}

/// Returns the lines that belong below the tables: what all cells share, the reasons why conditions
/// had no effect, and the trials that were cut off. `metrics` are the columns of the table of `cells`.
#[must_use]
pub fn notes(cells: &[CellResult], metrics: &[Metric], thresholds: &[Threshold]) -> Vec<String> {
    let mut notes = Vec::from_iter(describe_cells(cells));

    let of_cells = cells.iter().flat_map(|cell| &cell.ineffective);
    let of_thresholds = thresholds
        .iter()
        .flat_map(|threshold| &threshold.ineffective);
    notes.extend(
        of_cells
            .chain(of_thresholds)
            .map(ToString::to_string)
            .unique(),
    );

    if measured_values(cells, Metric::Rejected).any(|fraction| fraction > 0.0) {
        notes.push("Values that were given to a node that was down were rejected, and do not have to reach any node.".to_owned());
    }
    notes.extend(describe_cut_off(cells, metrics));
    let mut sufficient = thresholds.iter().filter_map(Threshold::sufficient);
    if sufficient.any(|tally| tally.is_cut_off) {
        notes.push(
            "A dash under \"messages per value\" means that the nodes were still gossiping when a trial \
             ended, so there is no total."
                .to_owned(),
        );
    }
    let mut tallies = thresholds
        .iter()
        .flat_map(|threshold| threshold.observed.candidates.values());
    if tallies.any(|tally| tally.timed_out > 0) {
        notes.push("Some trials hit the time limit, `horizon`, before all nodes were reached. They count as failures.".to_owned());
    }
    for cell in cells.iter().filter(|cell| cell.measurements.storms > 0) {
        notes.push(format!(
            "{}: {} of {} trials ended early as message storms",
            cell.strategy,
            cell.measurements.storms,
            cell.trials()
        ));
    }
    notes
}

/// Explains the lower bounds in a table of `metrics`, if it has any, by naming the conditions that
/// ended trials before the nodes had finished.
pub(super) fn describe_cut_off(cells: &[CellResult], metrics: &[Metric]) -> Option<String> {
    let mut causes = Vec::new();
    for cell in cells {
        if !metrics.iter().any(|&metric| cell.is_lower_bound(metric)) {
            continue;
        }
        let CutOff {
            reached_all,
            idle,
            horizon,
        } = cell.measurements.cut_off;
        for (cause, trials) in [
            ("when all nodes had the values", reached_all),
            ("at the `idle` timeout", idle),
            ("at the time limit", horizon),
        ] {
            if trials > 0 && !causes.contains(&cause) {
                causes.push(cause);
            }
        }
    }
    if causes.is_empty() {
        return None;
    }
    Some(format!(
        "In some trials, the nodes were still gossiping, and the count of messages ended {}. A count \
         with a ≥ might have grown if they had continued.",
        causes.join(", or ")
    ))
}

/// Describes what all cells share, as in `Each row: 5,000 trials, 25 nodes, topology grid.`
fn describe_cells(cells: &[CellResult]) -> Option<String> {
    let first = cells.first()?;
    let mut parts = vec![text::counted(first.trials(), "trial", "trials")];

    let columns = settings(cells).headers;
    let lacks_column = |name: &str| columns.iter().all(|column| column != name);
    if lacks_column("nodes") {
        parts.push(text::counted(first.scale.nodes.into(), "node", "nodes"));
    }
    if lacks_column("topology") {
        let topology = first.condition("topology")?;
        parts.push(match topology.parse() {
            Ok(Shape::Total) => "complete graph".to_owned(),
            _ => format!("topology {topology}"),
        });
    }
    if lacks_column("faults")
        && let Some(file) = first.condition("faults")
        && file != NO_FAULTS
    {
        parts.push(format!("faults {file}"));
    }
    if lacks_column(STRATEGY) {
        let mut spec = first.condition(STRATEGY)?.to_owned();
        for parameter @ (name, value) in assignments(&first.strategy) {
            let mut others = cells.iter().map(|cell| assignments(&cell.strategy));
            if others.all(|mut parameters| parameters.contains(&parameter)) {
                spec = with_parameter(&spec, name, value?);
            }
        }
        parts.push(format!("strategy {spec}"));
    }
    Some(format!("Each row: {}.", parts.join(", ")))
}

/// The comparison of one result with its expected value, for display.
pub struct Check {
    /// The labels of the cell or the search.
    pub labels: String,
    /// The name of the metric, or of the parameter that was searched.
    pub quantity: String,
    /// The expected value.
    pub expected: String,
    /// The measurement, with its 99.9% interval.
    pub measured: String,
    /// The result of the comparison.
    pub agreement: Agreement,
}

/// Compares each result that has an expected value with that value.
#[must_use]
pub fn checks(cells: &[CellResult], thresholds: &[Threshold]) -> Vec<Check> {
    let mut checks = Vec::new();
    for cell in cells {
        for comparison in cell.comparisons() {
            let estimate = comparison.estimate.as_ref();
            checks.push(Check {
                labels: cell.format_labels(),
                quantity: comparison.metric.to_string(),
                expected: comparison.expected.to_string(),
                measured: estimate.map_or(NO_DATA.to_owned(), ToString::to_string),
                agreement: comparison.agreement,
            });
        }
    }

    for threshold in thresholds {
        let Some(agreement) = threshold.check() else {
            continue;
        };
        let mut labels = threshold
            .labels
            .iter()
            .map(|(name, value)| format!("{name} {value}"));
        checks.push(Check {
            labels: format!(
                "{}, nodes {}, target {}",
                labels.join(", "),
                threshold.nodes,
                exact_fraction(threshold.target)
            ),
            quantity: threshold.parameter.clone(),
            expected: format_optional(threshold.expect.as_ref()),
            measured: threshold.to_string(),
            agreement,
        });
    }
    checks
}

/// Builds a table of expected and measured values with one row per check.
pub(super) fn comparisons(checks: Vec<Check>) -> Table {
    let headers = owned(["conditions", "of", "expected", "measured (99.9%)", ""]);
    let rows = checks.into_iter().map(|check| {
        let verdict = check.agreement.to_string();
        vec![
            check.labels,
            check.quantity,
            check.expected,
            check.measured,
            verdict,
        ]
    });
    Table {
        headers: headers.to_vec(),
        rows: rows.collect(),
        text_columns: 2,
    }
}

/// Builds a table with one row per threshold.
#[must_use]
pub fn thresholds(thresholds: &[Threshold]) -> Table {
    let labels: Vec<_> = thresholds
        .iter()
        .map(|threshold| (&threshold.labels, threshold.ineffective.as_slice()))
        .collect();
    let mut table = label_columns(&labels);

    let mut parameters = thresholds
        .iter()
        .map(|threshold| &threshold.parameter)
        .unique();
    table.headers.extend(owned(["nodes", "target"]));
    table.headers.push(format!(
        "{} {}",
        adjective(thresholds),
        parameters.join(" or ")
    ));
    let has_theory = thresholds
        .iter()
        .any(|threshold| threshold.theory.is_some());
    if has_theory {
        table.headers.push("theory".to_owned());
    }
    table
        .headers
        .extend(owned(["messages per value", "flooding"]));

    for (row, threshold) in table.rows.iter_mut().zip(thresholds) {
        row.push(text::grouped(threshold.nodes.into()));
        row.push(exact_fraction(threshold.target));
        row.push(threshold.to_string());
        if has_theory {
            row.push(match (threshold.theory, threshold.candidates) {
                (None, _) => NO_DATA.to_owned(),
                (Some(count), Candidates::Counts { .. }) => count.to_string(),
                (Some(fraction), Candidates::Fractions { .. }) => {
                    format!("{}%", format_significant(fraction * 100.0, 3))
                }
            });
        }

        for messages in [threshold.messages_per_value(), threshold.observed.flooding] {
            row.push(messages.map_or(NO_DATA.to_owned(), text::three_digits));
        }
    }
    table
}

/// Returns the keys of the conditions that had no effect, separated by spaces, for CSV.
fn ineffective_keys(ineffective: &[Ineffective]) -> String {
    let certain = ineffective
        .iter()
        .filter(|condition| condition.is_certain());
    certain.map(|condition| &condition.name).join(" ")
}

/// Writes all metrics as CSV, with one row per cell and metric, and one column per condition.
///
/// # Errors
/// Returns an error if writing to `out` fails.
pub fn metrics_csv(results: &[CellResult], out: impl Write) -> io::Result<()> {
    let names = label_names(results.iter().map(|result| &result.conditions));
    let mut csv = spreadsheet::writer(out);
    let headers = owned([
        "no-effect",
        "metric",
        "value",
        "low",
        "high",
        "trials",
        "cut-off",
    ]);
    write_row(&mut csv, names.iter().chain(&headers))?;

    for result in results {
        for metric in Metric::all() {
            let Some(estimate) = result.estimate(metric, Confidence::P95) else {
                continue;
            };
            let mut row = label_values(&names, &result.conditions);
            row.extend([
                ineffective_keys(&result.ineffective),
                metric.to_string(),
                estimate.value.to_string(),
                format_bound(estimate.interval.low),
                format_bound(estimate.interval.high),
                estimate.trials.to_string(),
                result.is_lower_bound(metric).to_string(),
            ]);
            write_row(&mut csv, row)?;
        }
    }
    csv.flush()
}

/// Formats a bound of an interval for CSV. An infinite bound is an empty field.
fn format_bound(bound: f64) -> String {
    if bound.is_finite() {
        bound.to_string()
    } else {
        String::new()
    }
}

pub(crate) fn format_optional(value: Option<impl ToString>) -> String {
    value.map_or(String::new(), |value| value.to_string())
}

/// Writes the thresholds as CSV, with one row each. The topology and any conditions that vary are
/// the last columns.
///
/// # Errors
/// Returns an error if writing to `out` fails.
pub fn thresholds_csv(thresholds: &[Threshold], out: impl Write) -> io::Result<()> {
    let mut csv = spreadsheet::writer(out);
    let mut conditions = label_names(thresholds.iter().map(|threshold| &threshold.labels));
    conditions.retain(|name| name != "strategy");
    let headers = owned([
        "strategy",
        "parameter",
        "nodes",
        "target",
        "low",
        "high",
        "falling",
        "reached-all",
        "messages-per-value",
        "flooding",
        "theory",
        "trials",
        "no-effect",
    ]);
    write_row(&mut csv, headers.iter().chain(&conditions))?;

    for threshold in thresholds {
        let [low, high] = threshold.values();
        let reached_all = threshold
            .sufficient()
            .and_then(|tally| tally.reached_all.estimate());
        let mut row = vec![
            threshold.strategy.clone(),
            threshold.parameter.clone(),
            threshold.nodes.to_string(),
            threshold.target.to_string(),
            format_optional(low),
            format_optional(high),
            threshold.is_falling.to_string(),
            format_optional(reached_all),
            format_optional(threshold.messages_per_value()),
            format_optional(threshold.observed.flooding),
            format_optional(threshold.theory),
            threshold.trials().to_string(),
            ineffective_keys(&threshold.ineffective),
        ];
        row.extend(label_values(&conditions, &threshold.labels));
        write_row(&mut csv, row)?;
    }
    csv.flush()
}
