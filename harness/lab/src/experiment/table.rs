//! Results as tables, for a terminal and for the page, and as CSV.

use std::fmt;
use std::io::{self, Write};

use crate::estimate::{Agreement, Estimate, number};
use crate::interval::Confidence;
use crate::measure::Figure;
use crate::result::CellResult;
use crate::threshold::{Ladder, Threshold};

/// The figures of a table, if nobody asks for others: the usual ones, as far as trials say anything
/// about them. Where everybody is seldom reached, how far rumors come says more.
#[must_use]
pub fn usual(results: &[CellResult]) -> Vec<Figure> {
    let any = |figure: Figure, holds: fn(f64) -> bool| {
        let estimates = results
            .iter()
            .map(|cell| cell.estimate(figure, Confidence::P95));
        estimates.flatten().any(|estimate| holds(estimate.value))
    };
    let seldom = any(Figure::Reached(3), |share| share < 0.5);
    let figures = [
        (Figure::Reached(3), true),
        (Figure::Reached(0), seldom),
        (Figure::Coverage, seldom),
        (Figure::Rounds(3), any(Figure::Rounds(3), |_| true)),
        (Figure::MessagesPerNode, true),
        (Figure::BytesPerBroadcast, true),
        (Figure::NotTaken, any(Figure::NotTaken, |share| share > 0.0)),
    ];
    let shown = figures.into_iter().filter(|figure| figure.1);
    shown.map(|figure| figure.0).collect()
}

/// What is shown of a figure that no trial said anything about.
const NOTHING: &str = "–";

/// Rows and columns of text.
#[derive(Clone, Debug, Default)]
pub struct Table {
    /// The columns' heads.
    pub heads: Vec<String>,
    /// The rows.
    pub rows: Vec<Vec<String>>,
    /// So many columns stand to the left; numbers follow, to the right.
    pub texts: usize,
}

impl fmt::Display for Table {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        let rows = [std::slice::from_ref(&self.heads), &self.rows].concat();
        f.write_str(&swelkie_protocol::text::table::ruled(&rows, &|at| {
            at < self.texts
        }))
    }
}

/// What a result was found under, or what tells it from others, by name.
type Labels = Vec<(String, String)>;

/// The names of all labels, in order of first appearance.
fn names<'a>(all: impl Iterator<Item = &'a Labels>) -> Vec<String> {
    let mut names: Vec<String> = Vec::new();
    for (name, _) in all.flatten() {
        if !names.contains(name) {
            names.push(name.clone());
        }
    }
    names
}

/// The values of these labels, empty where there is none.
fn values(names: &[String], labels: &Labels) -> Vec<String> {
    let value = |name: &String| labels.iter().find(|label| label.0 == *name);
    let values = names.iter().map(|name| value(name).map(|label| &label.1));
    values
        .map(|value| value.cloned().unwrap_or_default())
        .collect()
}

fn owned<const N: usize>(texts: [&str; N]) -> [String; N] {
    texts.map(str::to_owned)
}

/// These figures, a row for each cell.
#[must_use]
pub fn figures(results: &[CellResult], figures: &[Figure]) -> Table {
    let names = names(results.iter().map(|result| &result.labels));
    let mut heads = names.clone();
    heads.extend(figures.iter().map(Figure::to_string));
    heads.push("trials".to_owned());
    let row = |result: &CellResult| {
        let mut row = values(&names, &result.labels);
        row.extend(figures.iter().map(|&figure| {
            let estimate = result.estimate(figure, Confidence::P95);
            estimate.map_or(NOTHING.to_owned(), |estimate| shown(figure, &estimate))
        }));
        row.push(result.trials().to_string());
        row
    };
    Table {
        rows: results.iter().map(row).collect(),
        heads,
        texts: names.len(),
    }
}

/// A figure as tables write it.
#[must_use]
pub fn shown(figure: Figure, estimate: &Estimate) -> String {
    match figure {
        Figure::Reached(_) | Figure::NotTaken | Figure::Coverage | Figure::Residue => {
            estimate.to_string()
        }
        _ => estimate.plus_minus(),
    }
}

/// What was expected and what was found, a row for each expectation.
#[must_use]
pub fn targets(results: &[CellResult]) -> Table {
    let names = names(results.iter().map(|result| &result.labels));
    let mut heads = names.clone();
    heads.extend(owned([
        "figure",
        "target",
        "measured (99.9%)",
        "trials",
        "",
    ]));
    let mut rows = Vec::new();
    for result in results {
        for comparison in result.comparisons() {
            let estimate = comparison.estimate.as_ref();
            let mut row = values(&names, &result.labels);
            row.extend([
                comparison.figure.to_string(),
                comparison.target.clone(),
                estimate.map_or(NOTHING.to_owned(), ToString::to_string),
                result.trials().to_string(),
                verdict(&comparison.agreement),
            ]);
            rows.push(row);
        }
    }
    Table {
        rows,
        heads,
        texts: names.len() + 1,
    }
}

/// How a measurement stands to a target, in words.
fn verdict(agreement: &Agreement) -> String {
    match agreement {
        Agreement::Agrees(shown) => format!("agrees {shown}"),
        Agreement::Misses(why) => format!("MISSES: {why}"),
        Agreement::Undecided(why) => format!("undecided: {why}"),
    }
}

/// Thresholds, a row for each; with what was expected if anything was.
#[must_use]
pub fn thresholds(thresholds: &[Threshold]) -> Table {
    let names = names(thresholds.iter().map(|threshold| &threshold.labels));
    let judged = thresholds
        .iter()
        .any(|threshold| threshold.expect.is_some());
    let mut seeks: Vec<&str> = thresholds
        .iter()
        .map(|threshold| threshold.seek.as_str())
        .collect();
    seeks.dedup();
    let mut heads = names.clone();
    heads.extend(owned(["nodes", "target"]));
    heads.push(seeks.join(" or "));
    heads.extend(owned(["of the others", "P(everybody) there", "theory"]));
    heads.push("trials".to_owned());
    if judged {
        heads.extend(owned(["expected", ""]));
    }
    let row = |threshold: &Threshold| {
        let mut row = values(&names, &threshold.labels);
        let value = |value: f64| match threshold.ladder {
            Ladder::Counts(_) => value.to_string(),
            Ladder::Shares(_) => number(value, 4),
        };
        let percent = |value: f64| number(threshold.share(value) * 100.0, 3) + "%";
        let there = threshold.there();
        row.extend([
            threshold.nodes.to_string(),
            threshold.target.to_string(),
            threshold.to_string(),
            threshold.values()[1].map_or(NOTHING.to_owned(), percent),
            there.map_or(NOTHING.to_owned(), |estimate| estimate.to_string()),
            threshold.theory.map_or(NOTHING.to_owned(), value),
            threshold.trials.to_string(),
        ]);
        if judged {
            row.push(threshold.expect.clone().unwrap_or_default());
            row.push(threshold.judge().as_ref().map_or(String::new(), verdict));
        }
        row
    };
    Table {
        rows: thresholds.iter().map(row).collect(),
        heads,
        texts: names.len(),
    }
}

/// Writes all figures of all cells as CSV: a line for each cell and figure, with every condition
/// in a column of its own.
///
/// # Errors
/// If `out` does not take it.
pub fn figures_csv(results: &[CellResult], out: impl Write) -> io::Result<()> {
    let names = names(results.iter().map(|result| &result.conditions));
    let mut csv = csv::Writer::from_writer(out);
    let heads = owned(["figure", "value", "low", "high", "trials"]);
    csv.write_record(names.iter().chain(&heads))?;
    for result in results {
        for figure in Figure::all() {
            let Some(estimate) = result.estimate(figure, Confidence::P95) else {
                continue;
            };
            let end = |end: f64| Some(end).filter(|end| end.is_finite());
            let interval = estimate.interval;
            let mut row = values(&names, &result.conditions);
            row.push(figure.to_string());
            row.extend([estimate.value.to_string(), text(end(interval.low))]);
            row.extend([text(end(interval.high)), estimate.trials.to_string()]);
            csv.write_record(row)?;
        }
    }
    csv.flush()
}

fn text(value: Option<f64>) -> String {
    value.map_or(String::new(), |value| value.to_string())
}

/// Writes all thresholds as CSV, a line each.
///
/// # Errors
/// If `out` does not take it.
pub fn thresholds_csv(thresholds: &[Threshold], out: impl Write) -> io::Result<()> {
    let mut csv = csv::Writer::from_writer(out);
    csv.write_record([
        "strategy",
        "parameter",
        "nodes",
        "target",
        "low",
        "high",
        "everybody",
        "theory",
        "trials",
    ])?;
    for threshold in thresholds {
        let [low, high] = threshold.values();
        csv.write_record([
            threshold.strategy.clone(),
            threshold.seek.clone(),
            threshold.nodes.to_string(),
            threshold.target.to_string(),
            text(low),
            text(high),
            text(threshold.there().map(|there| there.value)),
            text(threshold.theory),
            threshold.trials.to_string(),
        ])?;
    }
    csv.flush()
}
