//! The metric tables of the HTML report.

use std::collections::BTreeMap;

use maud::{Html, html};
use swelkie_checkers::catalog::describe;
use swelkie_checkers::{Metric, Metrics};
use swelkie_store::report::Report;

use crate::page::safe_line;
use crate::summary::{Detail, message_types, metrics};

/// Renders the numbers of the brief terminal summary.
pub(crate) fn main_numbers(report: &Report) -> Html {
    html! { dl.numbers { (definitions(metrics::brief_facts(report))) } }
}

/// Renders the notice that the run was cut short, or nothing if it was not.
pub(crate) fn early_stop(report: &Report) -> Html {
    html! {
        @if let Some((label, text)) = metrics::early_stop(report) {
            p #stopped { "Swelkie " (label) " " (text) "." }
        }
    }
}

/// Renders the numbers of the full terminal summary.
pub(crate) fn key_metrics(report: &Report) -> Html {
    html! { dl.facts { (definitions(metrics::facts(report))) } }
}

fn definitions(facts: Vec<metrics::SummaryLine>) -> Html {
    html! { @for (label, text) in facts { dt { (label) } dd { (safe_line(&text)) } } }
}

/// Renders the outcomes and latencies of each kind of operation.
pub(crate) fn operations_table(all: &Metrics) -> Html {
    table(&metrics::operations(all))
}

/// Renders the messages and bytes between nodes for each type of message.
pub(crate) fn message_types_table(report: &Report) -> Html {
    table(&message_types::table(report, Detail::Full))
}

/// Renders a row of headings and the further `rows`, each of which has a name and then numbers.
fn table(rows: &[Vec<String>]) -> Html {
    html! {
        @if let Some((headings, rows)) = rows.split_first() {
            table {
                thead { tr { @for (column, head) in headings.iter().enumerate() { th.number[column > 0] scope="col" { (head) } } } }
                tbody {
                    @for row in rows {
                        tr {
                            th scope="row" { (row[0]) }
                            @for cell in &row[1..] { td.number { (cell) } }
                        }
                    }
                }
            }
        }
    }
}

/// Renders all metrics: a table with one row per distribution, then a list of the scalar metrics.
pub(crate) fn all_metrics(metrics: &Metrics) -> Html {
    let mut distributions: BTreeMap<&str, Quantiles> = BTreeMap::new();
    let mut scalars = Vec::new();
    for (name, &metric) in &metrics.0 {
        match split_quantile(metrics, name) {
            Some((distribution, column)) => {
                distributions.entry(distribution).or_default()[column] = Some(metric);
            }
            None => scalars.push((name, metric)),
        }
    }

    html! {
        @if !distributions.is_empty() {
            (distribution_table(&distributions))
        }
        @if !scalars.is_empty() {
            dl.scalars {
                @for (name, metric) in &scalars {
                    div { dt { code { (name) } } dd.number { (describe(name).format(*metric)) } }
                }
            }
        }
    }
}

/// The values of a distribution at each of [`Metrics::QUANTILES`].
type Quantiles = [Option<Metric>; Metrics::QUANTILES.len()];

/// Splits a name such as `ops.latency.p99` into its distribution and its index in
/// [`Metrics::QUANTILES`]. Returns `None` for a scalar metric, whose name may also end in `.max`.
fn split_quantile<'a>(metrics: &Metrics, name: &'a str) -> Option<(&'a str, usize)> {
    let (distribution, suffix) = name.rsplit_once('.')?;
    let column = Metrics::QUANTILES
        .iter()
        .position(|quantile| *quantile == suffix)?;
    let is_distribution = ["p50", "p99"].iter().all(|quantile| {
        metrics
            .0
            .contains_key(&format!("{distribution}.{quantile}"))
    });
    is_distribution.then_some((distribution, column))
}

fn distribution_table(distributions: &BTreeMap<&str, Quantiles>) -> Html {
    html! {
        div.scroll tabindex="0" role="region" aria-label="Quantiles" {
            table {
                thead {
                    tr {
                        th scope="col" { "metric" }
                        @for quantile in Metrics::QUANTILES { th.number scope="col" { (quantile) } }
                    }
                }
                tbody {
                    @for (name, cells) in distributions {
                        tr {
                            th scope="row" { code { (name) } }
                            @for cell in cells {
                                td.number { @if let Some(metric) = cell { (metric) } }
                            }
                        }
                    }
                }
            }
        }
    }
}
