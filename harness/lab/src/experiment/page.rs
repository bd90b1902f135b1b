//! The page of an experiment: one HTML file that needs nothing else.
//!
//! It shows what was expected beside what was measured, each figure against the number that
//! was varied most, how rumors spread over time and how far, thresholds beside theory, and all figures. It
//! opens from disk without a network or scripts, and follows the reader's light or dark setting.

mod axis;
mod chart;
mod dimensions;
mod histogram;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use crate::SHARES;
use crate::estimate::ExpectedValue;
use crate::interval::Confidence;
use crate::measure::Figure;
use crate::result::CellResult;
use crate::threshold::Threshold;
use maud::{DOCTYPE, Markup, PreEscaped, html};

use super::Experiment;
use super::table::{self, Table};
use chart::{Chart, Point, Series};
use dimensions::{Varied, varied};
use histogram::{histogram, labels};

const STYLE: &str = include_str!("page/style.css");

/// No script, no network: the browser is told so, and would refuse.
const POLICY: &str = "default-src 'none'; style-src 'unsafe-inline'";

/// What is charted beside what was expected.
const CHARTED: [Figure; 3] = [
    Figure::Reached(3),
    Figure::Rounds(3),
    Figure::MessagesPerNode,
];

/// A chart has at most so many lines; the table has the rest.
const LINES: usize = chart::PALETTE.len();

/// The page of an experiment.
#[must_use]
pub fn page(experiment: &Experiment, cells: &[CellResult], thresholds: &[Threshold]) -> String {
    let measured = |figure: &Figure| {
        let estimate = |cell: &CellResult| cell.estimate(*figure, Confidence::P95);
        cells.iter().any(|cell| estimate(cell).is_some())
    };
    let figures: Vec<Figure> = Figure::all().filter(measured).collect();
    let mut charts = against(cells);
    charts.extend(over_time(cells));
    charts.extend(threshold_charts(thresholds));
    let markup = html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta http-equiv="Content-Security-Policy" content=(POLICY);
                meta name="viewport" content="width=device-width, initial-scale=1";
                title { (experiment.title) }
                style { (PreEscaped(STYLE)) }
            }
            body {
                main {
                    h1 { (experiment.title) }
                    @for part in experiment.about.split("\n\n") { p { (part) } }
                    @if !experiment.source.is_empty() { p { "Compared with: " (experiment.source) } }
                    (section("Targets", &table::targets(cells)))
                    (section("Thresholds", &table::thresholds(thresholds)))
                    div.charts { @for chart in &charts { (chart.render()) } }
                    @if cells.iter().any(|cell| cell.measures.reaching(100).estimate() < Some(1.0)) {
                        h2 { "How far rumors came" }
                        p { "Trials by the share of everybody that was reached." }
                        div.charts.small { @for cell in cells { (histogram(cell)) } }
                    }
                    (section("All figures", &table::figures(cells, &figures)))
                    (meanings(&figures))
                }
            }
        }
    };
    // Control characters are neither HTML nor XML, escaped or not.
    let shown = |c: char| match c.is_control() && c != '\n' {
        true => '\u{fffd}',
        false => c,
    };
    markup.into_string().chars().map(shown).collect()
}

/// A table under its headline; nothing without rows.
fn section(title: &str, table: &Table) -> Markup {
    let class = |at: usize| (at >= table.texts).then_some("number");
    html! {
        @if !table.rows.is_empty() {
            h2 { (title) }
            div.scroll tabindex="0" {
                table {
                    tr {
                        @for (at, head) in table.heads.iter().enumerate() {
                            th class=[class(at)] { (head) }
                        }
                    }
                    @for row in &table.rows {
                        tr {
                            @for (at, cell) in row.iter().enumerate() {
                                td class=[class(at)] { (cell) }
                            }
                        }
                    }
                }
            }
        }
    }
}

fn meanings(figures: &[Figure]) -> Markup {
    html! {
        h2 { "How to read it" }
        p {
            "Intervals are those of 95%, for a number of trials that was fixed beforehand: exact ones \
             (Clopper, Pearson 1934) for shares of trials, Student's for means. Targets are judged by \
             those of 99.9%. Everybody means all nodes but those that a fault has stopped and nothing \
             starts again."
        }
        dl { @for figure in figures { dt { (figure) } dd { (figure.meaning()) } } }
    }
}

/// Each figure against the number that was varied most, a line for each combination of the rest.
fn against(cells: &[CellResult]) -> Vec<Chart> {
    let Some(Varied { name, lines }) = varied(cells) else {
        return Vec::new();
    };
    let mut figures = CHARTED.to_vec();
    for figure in cells.iter().flat_map(|cell| cell.expect.keys()) {
        if !figures.contains(figure) {
            figures.push(*figure);
        }
    }
    // A figure that is nowhere above 0 has nothing to show.
    let said = |figure: &Figure| {
        let estimates = cells
            .iter()
            .map(|cell| cell.estimate(*figure, Confidence::P95));
        estimates.flatten().any(|estimate| estimate.value > 0.0)
    };
    let chart = |figure: Figure| {
        let mut series = Vec::new();
        let mut targets = Vec::new();
        for (line, cells) in lines.iter().take(LINES) {
            let points = cells.iter().filter_map(|(x, cell)| {
                let estimate = cell.estimate(figure, Confidence::P95)?;
                let interval = estimate.interval;
                Some(Point {
                    low: interval.low,
                    high: interval.high,
                    ..Point::new(*x, estimate.value)
                })
            });
            series.push(Series::measured(line, points.collect()));
            targets.extend(cells.iter().filter_map(|(x, cell)| {
                let target: ExpectedValue = cell.expect.get(&figure)?.parse().ok()?;
                Some(Point::new(*x, target.value()))
            }));
        }
        series.push(Series::targets(targets));
        Chart::new(figure.to_string(), [name, figure.meaning()], series)
    };
    figures.into_iter().filter(said).map(chart).collect()
}

/// When which share of everybody knew a rumor, a line for each cell.
fn over_time(cells: &[CellResult]) -> Option<Chart> {
    let line = |cell: &CellResult| {
        let first = 1.0 / f64::from(cell.scale.nodes);
        let mut points = vec![Point::new(0.0, first)];
        points.extend(SHARES.iter().enumerate().filter_map(|(at, share)| {
            let estimate = cell.estimate(Figure::Rounds(at), Confidence::P95)?;
            Some(Point::new(estimate.value, f64::from(*share) / 100.0))
        }));
        Series::measured(&labels(cell), points)
    };
    let series: Vec<Series> = cells.iter().take(LINES).map(line).collect();
    let axes = ["rounds", "share of everybody, where it was reached"];
    (!cells.is_empty()).then(|| Chart::new("Over time".to_owned(), axes, series))
}

/// The smallest sufficient parameter against the number of nodes, measured and in theory.
fn threshold_charts(thresholds: &[Threshold]) -> Vec<Chart> {
    let mut seeks: Vec<&str> = thresholds
        .iter()
        .map(|threshold| threshold.seek.as_str())
        .collect();
    seeks.sort_unstable();
    seeks.dedup();
    let chart = |seek: &str| {
        let mut measured: BTreeMap<String, Vec<Point>> = BTreeMap::new();
        let mut theory: BTreeMap<String, Vec<Point>> = BTreeMap::new();
        for threshold in thresholds.iter().filter(|threshold| threshold.seek == seek) {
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
        Chart::new(format!("Smallest {seek}"), ["nodes", seek], series)
    };
    seeks.into_iter().map(chart).collect()
}
