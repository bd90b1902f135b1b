//! Result tables for the terminal and the HTML report, and CSV export.

use std::fmt;
use std::io::{self, Write};

use crate::estimate::{Agreement, Estimate, format_significant};
use crate::interval::Confidence;
use crate::measure::Metric;
use crate::result::CellResult;
use crate::threshold::{Candidates, Threshold};

/// Returns the metrics to show if the user selects none.
///
/// Metrics without data are omitted. If a cell reaches all nodes in fewer than half of its trials,
/// partial-coverage metrics are added, because they are more informative.
#[must_use]
pub fn default_metrics(results: &[CellResult]) -> Vec<Metric> {
    let any = |metric: Metric, predicate: fn(f64) -> bool| {
        let estimates = results
            .iter()
            .map(|cell| cell.estimate(metric, Confidence::P95));
        estimates
            .flatten()
            .any(|estimate| predicate(estimate.value))
    };
    let often_partial = any(Metric::Reached(3), |fraction| fraction < 0.5);
    let metrics = [
        (Metric::Reached(3), true),
        (Metric::Reached(0), often_partial),
        (Metric::Coverage, often_partial),
        (Metric::Rounds(3), any(Metric::Rounds(3), |_| true)),
        (Metric::MessagesPerNode, true),
        (Metric::BytesPerBroadcast, true),
        (
            Metric::Rejected,
            any(Metric::Rejected, |fraction| fraction > 0.0),
        ),
    ];
    let selected = metrics.into_iter().filter(|metric| metric.1);
    selected.map(|metric| metric.0).collect()
}

/// The placeholder for a metric without data.
const NO_DATA: &str = "–";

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

impl fmt::Display for Table {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        let rows = [std::slice::from_ref(&self.headers), &self.rows].concat();
        f.write_str(&swelkie_protocol::text::table::ruled(&rows, &|column| {
            column < self.text_columns
        }))
    }
}

/// The `(name, value)` pairs of a result's labels or conditions.
type Labels = Vec<(String, String)>;

/// Returns the distinct label names in order of first appearance.
fn label_names<'a>(label_sets: impl Iterator<Item = &'a Labels>) -> Vec<String> {
    let mut names: Vec<String> = Vec::new();
    for (name, _) in label_sets.flatten() {
        if !names.contains(name) {
            names.push(name.clone());
        }
    }
    names
}

/// Returns the value for each of `names`, or an empty string if `labels` lacks it.
fn label_values(names: &[String], labels: &Labels) -> Vec<String> {
    let value = |name: &String| labels.iter().find(|label| label.0 == *name);
    let values = names.iter().map(|name| value(name).map(|label| &label.1));
    values
        .map(|value| value.cloned().unwrap_or_default())
        .collect()
}

fn owned<const N: usize>(texts: [&str; N]) -> [String; N] {
    texts.map(str::to_owned)
}

/// Builds a table of `metrics` with one row per cell.
#[must_use]
pub fn metrics(results: &[CellResult], metrics: &[Metric]) -> Table {
    let names = label_names(results.iter().map(|result| &result.labels));
    let mut headers = names.clone();
    headers.extend(metrics.iter().map(Metric::to_string));
    headers.push("trials".to_owned());
    let row = |result: &CellResult| {
        let mut row = label_values(&names, &result.labels);
        row.extend(metrics.iter().map(|&metric| {
            let estimate = result.estimate(metric, Confidence::P95);
            estimate.map_or(NO_DATA.to_owned(), |estimate| {
                format_estimate(metric, &estimate)
            })
        }));
        row.push(result.trials().to_string());
        row
    };
    Table {
        rows: results.iter().map(row).collect(),
        headers,
        text_columns: names.len(),
    }
}

/// Formats an estimate: fractions with their interval, and other metrics as `mean ± margin`.
#[must_use]
pub(crate) fn format_estimate(metric: Metric, estimate: &Estimate) -> String {
    match metric {
        Metric::Reached(_) | Metric::Rejected | Metric::Coverage | Metric::Residue => {
            estimate.to_string()
        }
        _ => estimate.format_with_margin(),
    }
}

/// Builds a table of expected and measured values with one row per expectation.
#[must_use]
pub fn comparisons(results: &[CellResult]) -> Table {
    let names = label_names(results.iter().map(|result| &result.labels));
    let mut headers = names.clone();
    headers.extend(owned([
        "metric",
        "expected",
        "measured (99.9%)",
        "trials",
        "",
    ]));
    let mut rows = Vec::new();
    for result in results {
        for comparison in result.comparisons() {
            let estimate = comparison.estimate.as_ref();
            let mut row = label_values(&names, &result.labels);
            row.extend([
                comparison.metric.to_string(),
                comparison.expected.clone(),
                estimate.map_or(NO_DATA.to_owned(), ToString::to_string),
                result.trials().to_string(),
                verdict(&comparison.agreement),
            ]);
            rows.push(row);
        }
    }
    Table {
        rows,
        headers,
        text_columns: names.len() + 1,
    }
}

/// Formats the result of a comparison.
fn verdict(agreement: &Agreement) -> String {
    match agreement {
        Agreement::Agrees(precision) => format!("agrees {precision}"),
        Agreement::Disagrees(reason) => format!("DISAGREES: {reason}"),
        Agreement::Inconclusive(reason) => format!("inconclusive: {reason}"),
    }
}

/// Builds a table with one row per threshold, including any expected values.
#[must_use]
pub fn thresholds(thresholds: &[Threshold]) -> Table {
    let names = label_names(thresholds.iter().map(|threshold| &threshold.labels));
    let has_expectations = thresholds
        .iter()
        .any(|threshold| threshold.expect.is_some());
    let mut parameters: Vec<&str> = thresholds
        .iter()
        .map(|threshold| threshold.parameter.as_str())
        .collect();
    parameters.dedup();
    let mut headers = names.clone();
    headers.extend(owned(["nodes", "target"]));
    headers.push(parameters.join(" or "));
    headers.extend(owned(["% of peers", "P(reached-all)", "theory"]));
    headers.push("trials".to_owned());
    if has_expectations {
        headers.extend(owned(["expected", ""]));
    }
    let row = |threshold: &Threshold| {
        let mut row = label_values(&names, &threshold.labels);
        let value = |value: f64| match threshold.candidates {
            Candidates::Counts(_) => value.to_string(),
            Candidates::Fractions(_) => format_significant(value, 4),
        };
        let percent =
            |value: f64| format_significant(threshold.fraction_of_peers(value) * 100.0, 3) + "%";
        let estimate = threshold.upper_bound_estimate();
        row.extend([
            threshold.nodes.to_string(),
            threshold.target.to_string(),
            threshold.to_string(),
            threshold.values()[1].map_or(NO_DATA.to_owned(), percent),
            estimate.map_or(NO_DATA.to_owned(), |estimate| estimate.to_string()),
            threshold.theory.map_or(NO_DATA.to_owned(), value),
            threshold.trials.to_string(),
        ]);
        if has_expectations {
            row.push(threshold.expect.clone().unwrap_or_default());
            row.push(threshold.check().as_ref().map_or(String::new(), verdict));
        }
        row
    };
    Table {
        rows: thresholds.iter().map(row).collect(),
        headers,
        text_columns: names.len(),
    }
}

/// Writes all metrics as CSV, with one row per cell and metric, and one column per condition.
///
/// # Errors
/// Returns an error if writing to `out` fails.
pub fn metrics_csv(results: &[CellResult], out: impl Write) -> io::Result<()> {
    let names = label_names(results.iter().map(|result| &result.conditions));
    let mut csv = csv::Writer::from_writer(out);
    let headers = owned(["metric", "value", "low", "high", "trials"]);
    csv.write_record(names.iter().chain(&headers))?;
    for result in results {
        for metric in Metric::all() {
            let Some(estimate) = result.estimate(metric, Confidence::P95) else {
                continue;
            };
            let finite = |bound: f64| Some(bound).filter(|bound| bound.is_finite());
            let interval = estimate.interval;
            let mut row = label_values(&names, &result.conditions);
            row.push(metric.to_string());
            row.extend([
                estimate.value.to_string(),
                format_optional(finite(interval.low)),
            ]);
            row.extend([
                format_optional(finite(interval.high)),
                estimate.trials.to_string(),
            ]);
            csv.write_record(row)?;
        }
    }
    csv.flush()
}

fn format_optional(value: Option<f64>) -> String {
    value.map_or(String::new(), |value| value.to_string())
}

/// Writes the thresholds as CSV, with one row each.
///
/// # Errors
/// Returns an error if writing to `out` fails.
pub fn thresholds_csv(thresholds: &[Threshold], out: impl Write) -> io::Result<()> {
    let mut csv = csv::Writer::from_writer(out);
    csv.write_record([
        "strategy",
        "parameter",
        "nodes",
        "target",
        "low",
        "high",
        "reached-all",
        "theory",
        "trials",
    ])?;
    for threshold in thresholds {
        let [low, high] = threshold.values();
        csv.write_record([
            threshold.strategy.clone(),
            threshold.parameter.clone(),
            threshold.nodes.to_string(),
            threshold.target.to_string(),
            format_optional(low),
            format_optional(high),
            format_optional(
                threshold
                    .upper_bound_estimate()
                    .map(|estimate| estimate.value),
            ),
            format_optional(threshold.theory),
            threshold.trials.to_string(),
        ])?;
    }
    csv.flush()
}
