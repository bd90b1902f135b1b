//! The self-contained HTML report of an experiment.
//!
//! The report compares expected and measured values, charts metrics against the most varied
//! condition, shows coverage over time and its distribution, compares thresholds with theory, and
//! lists all metrics. It needs no network or scripts, and follows the reader's color scheme.

mod axis;
mod chart;
mod dimensions;
mod histogram;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use crate::COVERAGE_PERCENTS;
use crate::estimate::ExpectedValue;
use crate::interval::Confidence;
use crate::measure::Metric;
use crate::result::CellResult;
use crate::threshold::Threshold;
use maud::{DOCTYPE, Markup, PreEscaped, html};

use super::Experiment;
use super::table::{self, Table};
use chart::{Chart, Point, Series};
use dimensions::{Grouping, group_cells};
use histogram::{histogram, labels};

const STYLE: &str = include_str!("style.css");

/// The content security policy, which forbids scripts and network access.
const CONTENT_SECURITY_POLICY: &str = "default-src 'none'; style-src 'unsafe-inline'";

/// The metrics that are charted in addition to those with expected values.
const DEFAULT_CHARTS: [Metric; 3] = [
    Metric::Reached(3),
    Metric::Rounds(3),
    Metric::MessagesPerNode,
];

/// The maximum number of series in a chart. The tables still list all cells.
const MAX_SERIES: usize = chart::PALETTE.len();

/// Renders the HTML report of an experiment.
#[must_use]
pub fn render(experiment: &Experiment, cells: &[CellResult], thresholds: &[Threshold]) -> String {
    let measured = |metric: &Metric| {
        let estimate = |cell: &CellResult| cell.estimate(*metric, Confidence::P95);
        cells.iter().any(|cell| estimate(cell).is_some())
    };
    let metrics: Vec<Metric> = Metric::all().filter(measured).collect();
    let mut charts = metric_charts(cells);
    charts.extend(coverage_chart(cells));
    charts.extend(threshold_charts(thresholds));
    let markup = html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta http-equiv="Content-Security-Policy" content=(CONTENT_SECURITY_POLICY);
                meta name="viewport" content="width=device-width, initial-scale=1";
                title { (experiment.title) }
                style { (PreEscaped(STYLE)) }
            }
            body {
                main {
                    h1 { (experiment.title) }
                    @for part in experiment.description.split("\n\n") { p { (part) } }
                    @if !experiment.source.is_empty() { p { "Source of expected values: " (experiment.source) } }
                    (section("Expected values", &table::comparisons(cells)))
                    (section("Thresholds", &table::thresholds(thresholds)))
                    div.charts { @for chart in &charts { (chart.render()) } }
                    @if cells.iter().any(|cell| cell.measurements.reaching(100).estimate() < Some(1.0)) {
                        h2 { "Coverage distribution" }
                        p { "Trials by the percentage of nodes reached." }
                        div.charts.small { @for cell in cells { (histogram(cell)) } }
                    }
                    (section("All metrics", &table::metrics(cells, &metrics)))
                    (definitions(&metrics))
                }
            }
        }
    };
    // Control characters are invalid in HTML and XML, even when escaped.
    let sanitize = |c: char| match c.is_control() && c != '\n' {
        true => '\u{fffd}',
        false => c,
    };
    markup.into_string().chars().map(sanitize).collect()
}

/// Renders a table with a heading, or nothing if the table has no rows.
fn section(title: &str, table: &Table) -> Markup {
    let class = |column: usize| (column >= table.text_columns).then_some("number");
    html! {
        @if !table.rows.is_empty() {
            h2 { (title) }
            div.scroll tabindex="0" {
                table {
                    tr {
                        @for (column, header) in table.headers.iter().enumerate() {
                            th class=[class(column)] { (header) }
                        }
                    }
                    @for row in &table.rows {
                        tr {
                            @for (column, cell) in row.iter().enumerate() {
                                td class=[class(column)] { (cell) }
                            }
                        }
                    }
                }
            }
        }
    }
}

fn definitions(metrics: &[Metric]) -> Markup {
    html! {
        h2 { "Definitions" }
        p {
            "Confidence intervals are 95%, for a number of trials fixed in advance: Clopper-Pearson \
            (1934) for proportions of trials, and Student's t for means. Expected values are \
            checked against 99.9% intervals. Nodes that a fault stops permanently are excluded from \
            coverage."
        }
        dl { @for metric in metrics { dt { (metric) } dd { (metric.description()) } } }
    }
}

/// Charts each metric against the most varied condition, with a series per combination of the rest.
fn metric_charts(cells: &[CellResult]) -> Vec<Chart> {
    let Some(Grouping {
        name,
        series: groups,
    }) = group_cells(cells)
    else {
        return Vec::new();
    };
    let mut metrics = DEFAULT_CHARTS.to_vec();
    for metric in cells.iter().flat_map(|cell| cell.expect.keys()) {
        if !metrics.contains(metric) {
            metrics.push(*metric);
        }
    }
    // Skip metrics that are never positive.
    let is_positive = |metric: &Metric| {
        let estimates = cells
            .iter()
            .map(|cell| cell.estimate(*metric, Confidence::P95));
        estimates.flatten().any(|estimate| estimate.value > 0.0)
    };
    let chart = |metric: Metric| {
        let mut series = Vec::new();
        let mut expected_points = Vec::new();
        for (label, cells) in groups.iter().take(MAX_SERIES) {
            let points = cells.iter().filter_map(|(x, cell)| {
                let estimate = cell.estimate(metric, Confidence::P95)?;
                let interval = estimate.interval;
                Some(Point {
                    low: interval.low,
                    high: interval.high,
                    ..Point::new(*x, estimate.value)
                })
            });
            series.push(Series::measured(label, points.collect()));
            expected_points.extend(cells.iter().filter_map(|(x, cell)| {
                let expected: ExpectedValue = cell.expect.get(&metric)?.parse().ok()?;
                Some(Point::new(*x, expected.value()))
            }));
        }
        series.push(Series::expected(expected_points));
        Chart::new(metric.to_string(), [name, metric.description()], series)
    };
    metrics.into_iter().filter(is_positive).map(chart).collect()
}

/// Charts the coverage of a rumor over time, with a series per cell.
fn coverage_chart(cells: &[CellResult]) -> Option<Chart> {
    let line = |cell: &CellResult| {
        let first = 1.0 / f64::from(cell.scale.nodes);
        let mut points = vec![Point::new(0.0, first)];
        points.extend(
            COVERAGE_PERCENTS
                .iter()
                .enumerate()
                .filter_map(|(index, percent)| {
                    let estimate = cell.estimate(Metric::Rounds(index), Confidence::P95)?;
                    Some(Point::new(estimate.value, f64::from(*percent) / 100.0))
                }),
        );
        Series::measured(&labels(cell), points)
    };
    let series: Vec<Series> = cells.iter().take(MAX_SERIES).map(line).collect();
    let axes = ["rounds", "coverage, in trials that reached it"];
    (!cells.is_empty()).then(|| Chart::new("Coverage over time".to_owned(), axes, series))
}

/// Charts the measured and theoretical thresholds against the number of nodes.
fn threshold_charts(thresholds: &[Threshold]) -> Vec<Chart> {
    let mut parameters: Vec<&str> = thresholds
        .iter()
        .map(|threshold| threshold.parameter.as_str())
        .collect();
    parameters.sort_unstable();
    parameters.dedup();
    let chart = |parameter: &str| {
        let mut measured: BTreeMap<String, Vec<Point>> = BTreeMap::new();
        let mut theory: BTreeMap<String, Vec<Point>> = BTreeMap::new();
        for threshold in thresholds
            .iter()
            .filter(|threshold| threshold.parameter == parameter)
        {
            let name = format!("{}, P ≥ {}", threshold.strategy, threshold.target);
            let nodes = f64::from(threshold.nodes);
            if let [Some(low), Some(high)] = threshold.values() {
                let middle = f64::midpoint(low, high);
                measured.entry(name.clone()).or_default().push(Point {
                    low,
                    high,
                    ..Point::new(nodes, middle)
                });
            }
            if let Some(value) = threshold.theory {
                let point = Point::new(nodes, value);
                theory.entry(name).or_default().push(point);
            }
        }
        let mut series: Vec<Series> = measured
            .into_iter()
            .map(|(name, points)| Series::measured(&name, points))
            .collect();
        series.extend(theory.into_values().map(Series::theory));
        Chart::new(
            format!("Smallest {parameter}"),
            ["nodes", parameter],
            series,
        )
    };
    parameters.into_iter().map(chart).collect()
}
