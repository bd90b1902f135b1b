//! The metric tables of the HTML report.

use std::collections::BTreeMap;

use maud::{Markup, html};
use swelkie_checkers::{Metric, Metrics};
use swelkie_store::report::Report;

use crate::summary::{format_metric, metrics};

/// Renders the key metrics, which are the same as in the terminal summary.
pub(crate) fn key_metrics(report: &Report) -> Markup {
    let operations = metrics::operations(&report.metrics);
    html! {
        @if let Some((headings, rows)) = operations.split_first() {
            table {
                thead { tr { @for head in headings { th scope="col" { (head) } } } }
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
        dl.facts {
            @for (label, text) in metrics::facts(report) { dt { (label) } dd { (text) } }
        }
    }
}

/// Renders all metrics: a table with one row per distribution, then a list of the scalar metrics.
pub(crate) fn all_metrics(metrics: &Metrics) -> Markup {
    let mut distributions: BTreeMap<&str, [Option<Metric>; 6]> = BTreeMap::new();
    let mut scalars = Vec::new();
    for (name, &metric) in &metrics.0 {
        let column = |suffix: &str| Metrics::QUANTILES.iter().position(|known| *known == suffix);
        let quantile = name.rsplit_once('.').and_then(|(prefix, suffix)| {
            let is_distribution = metrics.0.contains_key(&format!("{prefix}.p50"))
                && metrics.0.contains_key(&format!("{prefix}.p99"));
            Some((prefix, column(suffix).filter(|_| is_distribution)?))
        });
        match quantile {
            Some((prefix, column)) => {
                distributions.entry(prefix).or_default()[column] = Some(metric)
            }
            None => scalars.push((name, metric)),
        }
    }
    html! {
        @if !distributions.is_empty() {
            div.scroll tabindex="0" role="region" aria-label="Quantiles" {
                table {
                    thead {
                        tr {
                            th scope="col" { "metric" }
                            @for quantile in Metrics::QUANTILES { th.number scope="col" { (quantile) } }
                        }
                    }
                    tbody {
                        @for (name, cells) in &distributions {
                            tr {
                                th scope="row" { code { (name) } }
                                @for cell in cells {
                                    td.number { @if let Some(metric) = cell { (format_metric(*metric)) } }
                                }
                            }
                        }
                    }
                }
            }
        }
        @if !scalars.is_empty() {
            dl.scalars {
                @for (name, metric) in &scalars {
                    div { dt { code { (name) } } dd.number { (format_metric(*metric)) } }
                }
            }
        }
    }
}
