//! The content of the HTML report of an experiment.
//!
//! The report compares expected and measured values, charts metrics against the most varied
//! condition, shows coverage over time and its distribution, compares thresholds with theory, and
//! lists all metrics. It needs no network or scripts. The caller adds the header and the style
//! sheet that all of Swelkie's pages share.

mod axis;
mod chart;
mod dimensions;
mod histogram;
#[cfg(test)]
mod tests;
pub mod tradeoff;

use std::collections::{BTreeMap, BTreeSet};

use maud::{Markup, PreEscaped, html};
use swelkie_protocol::text::three_digits;

use super::Experiment;
use super::table::{self, Table};
use crate::Milestone;
use crate::interval::Confidence;
use crate::measure::Metric;
use crate::result::CellResult;
use crate::threshold::Threshold;
use chart::{Chart, Point, Series};
use dimensions::{Grouping, group_cells};
use histogram::{histogram, labels};

/// The metrics that are charted in addition to those with expected values.
const DEFAULT_CHARTS: [Metric; 3] = [
    Metric::Reached(Milestone::P100),
    Metric::Rounds(Milestone::P100),
    Metric::MessagesPerNode,
];

/// The maximum number of series in a chart. The tables still list all cells.
const MAX_SERIES: usize = chart::PALETTE.len();

/// Renders the content of an experiment's report, without its title.
#[must_use]
pub fn render(experiment: &Experiment, cells: &[CellResult], thresholds: &[Threshold]) -> Markup {
    let metrics: Vec<Metric> = Metric::all()
        .filter(|&metric| table::measured_values(cells, metric).next().is_some())
        .collect();

    // The histograms show nothing of interest if every trial reached every node.
    let any_partial_coverage = cells.iter().any(|cell| {
        let reached_all = cell.measurements.reaching(Milestone::P100).estimate();
        reached_all.is_none_or(|fraction| fraction < 1.0)
    });

    let mut charts = metric_charts(cells);
    charts.extend(tradeoff::charts(cells));
    charts.extend(coverage_chart(cells));
    charts.extend(threshold_charts(thresholds));

    let markup = html! {
        @for part in experiment.description.split_terminator("\n\n") { p.prose { (part) } }
        @if !experiment.source.is_empty() {
            p.prose.muted { "Source of expected values: " (experiment.source) }
        }
        (section("Expected values", &table::comparisons(cells)))
        (section("Thresholds", &table::thresholds(thresholds)))
        section {
            h2 { "Charts" }
            div.figures { @for chart in &charts { (chart.render()) } }
        }
        @if any_partial_coverage { (coverage_distribution(cells)) }
        (section("All metrics", &table::metrics(cells, &metrics)))
        (definitions(&metrics))
    };

    // Control characters are invalid in HTML and XML, even when escaped.
    let text = markup.into_string();
    PreEscaped(text.replace(|c: char| c.is_control() && c != '\n', "\u{fffd}"))
}

fn coverage_distribution(cells: &[CellResult]) -> Markup {
    html! {
        section {
            h2 { "Coverage distribution" }
            p.description { "Trials by the percentage of nodes reached." }
            div.figures.small { @for cell in cells { (histogram(cell)) } }
        }
    }
}

/// Renders a table with a heading, or nothing if the table has no rows.
fn section(title: &str, table: &Table) -> Markup {
    if table.rows.is_empty() {
        return html! {};
    }

    html! {
        section {
            h2 { (title) }
            div.scroll tabindex="0" {
                table.unwrapped {
                    thead {
                        tr {
                            @for (column, header) in table.headers.iter().enumerate() {
                                th class=[column_class(table, column)] { (header) }
                            }
                        }
                    }
                    @for row in &table.rows {
                        tr {
                            @for (column, cell) in row.iter().enumerate() {
                                td class=[column_class(table, column)] { (cell) }
                            }
                        }
                    }
                }
            }
        }
    }
}

fn column_class(table: &Table, column: usize) -> Option<&'static str> {
    (column >= table.text_columns).then_some("number")
}

fn definitions(metrics: &[Metric]) -> Markup {
    html! {
        section {
            h2 { "Definitions" }
            p.prose {
                "Confidence intervals are 95%, for a number of trials fixed in advance: \
                Clopper-Pearson (1934) for proportions of trials, and Student's t for means. \
                Expected values are checked against 99.9% intervals. Nodes that a fault stops \
                permanently are excluded from coverage."
            }
            dl.glossary { @for metric in metrics { dt { (metric) } dd { (metric.description()) } } }
        }
    }
}

/// Charts each metric against the most varied condition, with a series per combination of the rest.
fn metric_charts(cells: &[CellResult]) -> Vec<Chart> {
    let Some(grouping) = group_cells(cells) else {
        return Vec::new();
    };

    let mut metrics = DEFAULT_CHARTS.to_vec();
    for metric in cells.iter().flat_map(|cell| cell.expect.keys()) {
        if !metrics.contains(metric) {
            metrics.push(*metric);
        }
    }

    metrics
        .into_iter()
        .filter(|&metric| table::measured_values(cells, metric).any(|value| value > 0.0))
        .map(|metric| metric_chart(metric, &grouping))
        .collect()
}

/// Charts the measured and expected values of one metric.
fn metric_chart(metric: Metric, grouping: &Grouping) -> Chart {
    let mut series = Vec::new();
    let mut expected_points = Vec::new();
    for group in grouping.groups.iter().take(MAX_SERIES) {
        let mut points = Vec::new();
        for &(x, cell) in &group.cells {
            if let Some(estimate) = cell.estimate(metric, Confidence::P95) {
                points.push(Point {
                    x,
                    y: estimate.value,
                    low: estimate.interval.low,
                    high: estimate.interval.high,
                });
            }
            if let Some(expected) = cell.expect.get(&metric) {
                expected_points.push(Point::new(x, expected.value()));
            }
        }
        series.push(Series::measured(&group.label, points));
    }
    for (label, cell) in &grouping.baselines {
        if let Some(estimate) = cell.estimate(metric, Confidence::P95) {
            // Baselines often coincide, so the legend has their values.
            let name = format!("{label}: {}", three_digits(estimate.value));
            series.push(Series::baseline(&name, estimate.value));
        }
    }
    series.push(Series::expected(expected_points));

    Chart::new(
        title(metric.name(), grouping.groups.len()),
        grouping.x_name,
        metric.description(),
        series,
    )
}

/// Returns the title of a chart, which says so if some of its `series` do not fit.
fn title(name: &str, series: usize) -> String {
    if series > MAX_SERIES {
        format!("{name} (the first {MAX_SERIES} of {series} series)")
    } else {
        name.to_owned()
    }
}

/// Charts the coverage of a rumor over time, with a series per cell.
fn coverage_chart(cells: &[CellResult]) -> Option<Chart> {
    if cells.is_empty() {
        return None;
    }
    Some(Chart::new(
        title("Coverage over time", cells.len()),
        "rounds",
        "coverage, in trials that reached it",
        cells.iter().take(MAX_SERIES).map(coverage_series).collect(),
    ))
}

fn coverage_series(cell: &CellResult) -> Series {
    // At time zero, only the origin has the rumor.
    let mut points = vec![Point::new(0.0, 1.0 / f64::from(cell.scale.nodes))];
    for milestone in Milestone::ALL {
        if let Some(rounds) = cell.estimate(Metric::Rounds(milestone), Confidence::P95) {
            let coverage = f64::from(milestone.percent()) / 100.0;
            points.push(Point::new(rounds.value, coverage));
        }
    }
    Series::measured(&labels(cell), points)
}

/// Returns one chart per parameter that was searched.
fn threshold_charts(thresholds: &[Threshold]) -> Vec<Chart> {
    let parameters: BTreeSet<&str> = thresholds
        .iter()
        .map(|threshold| threshold.parameter.as_str())
        .collect();
    parameters
        .into_iter()
        .map(|parameter| threshold_chart(parameter, thresholds))
        .collect()
}

/// Returns the name of the series of a threshold, such as `sample, topology grid, P ≥ 0.99`.
fn series_name(threshold: &Threshold) -> String {
    let mut parts = vec![threshold.strategy.clone()];
    for (name, value) in &threshold.labels {
        if name != "strategy" {
            parts.push(format!("{name} {value}"));
        }
    }
    parts.push(format!("P ≥ {}", threshold.target));
    parts.join(", ")
}

/// Charts the measured and theoretical thresholds of `parameter` against the number of nodes.
fn threshold_chart(parameter: &str, thresholds: &[Threshold]) -> Chart {
    let mut measured: BTreeMap<String, Vec<Point>> = BTreeMap::new();
    let mut theory: BTreeMap<String, Vec<Point>> = BTreeMap::new();
    for threshold in thresholds {
        if threshold.parameter != parameter {
            continue;
        }
        let name = series_name(threshold);
        let x = f64::from(threshold.nodes);

        // A search yields a range, which is drawn as an error bar around its midpoint.
        if let [Some(low), Some(high)] = threshold.values() {
            let y = f64::midpoint(low, high);
            measured
                .entry(name.clone())
                .or_default()
                .push(Point { x, y, low, high });
        }
        if let Some(value) = threshold.theory {
            theory.entry(name).or_default().push(Point::new(x, value));
        }
    }

    let series = measured
        .into_iter()
        .map(|(name, points)| Series::measured(&name, points))
        .chain(
            theory
                .into_values()
                .map(|points| Series::reference("theory", points)),
        )
        .collect();
    Chart::new(format!("Smallest {parameter}"), "nodes", parameter, series)
}
