//! The content of the HTML report of an experiment.
//!
//! The report opens with the charts and the table that answer the experiment's question. The
//! comparison with expected values, further charts and all metrics are folded away. It needs no
//! network or scripts. The caller adds the header, with the conclusion, and the style sheet that
//! all of Swelkie's pages share.

mod axis;
mod chart;
mod figure;
mod histogram;
mod labels;
mod metrics;
pub mod panels;
mod rows;
#[cfg(test)]
mod tests;
mod threshold;
pub mod tradeoff;

use maud::{Html, html};

use super::table::{self, Table};
use super::{Experiment, conclusion};
use crate::Milestone;
use crate::curve::Curve;
use crate::estimate::Estimate;
use crate::measure::Metric;
use crate::result::CellResult;
use crate::threshold::Threshold;
use chart::{Chart, Point};
pub use figure::{Figure, gallery};
use histogram::histogram;

/// The number of charts that open the report, which fit side by side.
const MAIN_CHARTS: usize = 2;

/// Renders the content of an experiment's report, without its title. Also returns its charts.
#[must_use]
pub fn render(
    experiment: &Experiment,
    cells: &[CellResult],
    thresholds: &[Threshold],
) -> (Html, Vec<Figure>) {
    let metrics: Vec<Metric> = Metric::all()
        .filter(|&metric| table::measured_values(cells, metric).next().is_some())
        .collect();

    // The histograms show nothing of interest if every trial reached every node.
    let any_partial_coverage = cells.iter().any(|cell| {
        let reached_all = cell.measurements.reaching(Milestone::P100).estimate();
        reached_all.is_none_or(|fraction| fraction < 1.0)
    });

    let shown = experiment.shown_metrics(cells);
    let searches = threshold::charts(&experiment.searches, thresholds);
    let mut charts: Vec<Figure> = searches.iter().map(Chart::render).collect();
    charts.extend(metrics::figures(experiment, cells, &shown));
    let (main_charts, other_charts) = charts.split_at(charts.len().min(MAIN_CHARTS));

    let comparisons = table::comparisons(table::checks(cells, thresholds));
    let markup = html! {
        section {
            @if let Some(note) = conclusion::authors_note(experiment) { p.prose { (with_code(&note)) } }
            (gallery(main_charts))
            (render_table(&table::brief(cells, &shown)))
            (render_table(&table::thresholds(thresholds)))
            @for note in table::notes(cells, &shown, thresholds) { p.description { (with_code(&note)) } }
            @for part in experiment.description.split_terminator("\n\n") { p.prose { (with_code(part)) } }
        }
        @if !other_charts.is_empty() { (folded("More charts", gallery(other_charts))) }
        @if any_partial_coverage { (folded("Coverage distribution", coverage_distribution(cells))) }
        @if !comparisons.rows.is_empty() {
            (folded("Expected values", html! {
                @if !experiment.source.is_empty() { p.description { "Source: " (experiment.source) } }
                (render_table(&comparisons))
            }))
        }
        @if !cells.is_empty() {
            (folded("All metrics", html! {
                (render_table(&table::detailed(cells, &metrics)))
                @if let Some(note) = table::describe_cut_off(cells, &metrics) { p.description { (with_code(&note)) } }
                (definitions(&metrics))
            }))
        }
    };
    (without_control_characters(markup), charts)
}

/// Renders the content of the report of a program's `curves`, none of which may be empty. It leaves
/// out their [answers](Curve::answer), which are the headline. Also returns its charts.
#[must_use]
pub fn render_curves(curves: &[Curve]) -> (Html, Vec<Figure>) {
    let mut charts = Vec::new();
    for curve in curves {
        charts.push(Vec::from_iter(
            threshold::program_charts(curve).iter().map(Chart::render),
        ));
    }
    let markup = html! {
        @for (curve, charts) in curves.iter().zip(&charts) {
            section {
                @if curves.len() > 1 { h2 { (curve.heading()) } }
                (gallery(charts))
                @for paragraph in curve.remarks() { p.prose { (with_code(&paragraph)) } }
                @for paragraph in curve.details() { p.prose { (with_code(&paragraph)) } }
                (render_table(&curve.table()))
                @for note in curve.notes() { p.description { (with_code(&note)) } }
            }
        }
    };
    (without_control_characters(markup), charts.concat())
}

/// Renders the parts of `text` between backticks as code.
fn with_code(text: &str) -> Html {
    html! {
        @for (index, part) in text.split('`').enumerate() {
            @if index % 2 == 1 { code { (part) } } @else { (part) }
        }
    }
}

/// Replaces control characters, which are invalid in HTML and XML even when escaped.
fn without_control_characters(markup: Html) -> Html {
    let text = markup.into_string();
    Html::from_already_escaped(text.replace(|c: char| c.is_control() && c != '\n', "\u{fffd}"))
}

/// Renders a section that shows only its heading until the reader opens it.
fn folded(title: &str, content: Html) -> Html {
    html! { section { details { summary { h2 { (title) } } (content) } } }
}

fn coverage_distribution(cells: &[CellResult]) -> Html {
    html! {
        p.description { "Trials by the percentage of nodes reached." }
        div.figures.small { @for cell in cells { (histogram(cell)) } }
    }
}

/// Renders a table, or nothing if the table has no rows.
fn render_table(table: &Table) -> Html {
    if table.rows.is_empty() {
        return html! {};
    }

    html! {
        div.scroll.tall tabindex="0" {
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

fn column_class(table: &Table, column: usize) -> Option<&'static str> {
    (column >= table.text_columns).then_some("number")
}

fn definitions(metrics: &[Metric]) -> Html {
    html! {
        p.prose {
            "Confidence intervals are 95%, for a number of trials fixed in advance: \
            Clopper-Pearson (1934) for proportions of trials, and Student's t for means, \
            widened for an outcome so rare that no trial had it. \
            Nodes that a fault stops permanently are excluded from coverage."
        }
        dl.glossary { @for metric in metrics { dt { (metric) } dd { (metric.description()) } } }
    }
}

/// Returns the point of an estimate at `x`, with its values multiplied by `scale`.
fn scaled_point(x: f64, estimate: &Estimate, scale: f64) -> Point {
    Point {
        low: estimate.interval.low * scale,
        high: estimate.interval.high * scale,
        ..Point::new(x, estimate.value * scale)
    }
}
