//! Figures as tables: spans with their quantiles in a row, everything else one by one.

use std::collections::BTreeMap;

use maud::{Markup, html};
use swelkie_checkers::{Figure, Figures};
use swelkie_store::report::Report;

use crate::summary::{figures, shown};

/// What people compare: the same as in the terminal.
pub fn first(report: &Report) -> Markup {
    let operations = figures::operations(&report.figures);
    html! {
        @if let Some((heads, rows)) = operations.split_first() {
            table {
                thead { tr { @for head in heads { th scope="col" { (head) } } } }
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
            @for (label, text) in figures::facts(report) { dt { (label) } dd { (text) } }
        }
    }
}

/// All figures.
pub fn tables(figures: &Figures) -> Markup {
    let mut families: BTreeMap<&str, [Option<Figure>; 6]> = BTreeMap::new();
    let mut singles = Vec::new();
    for (name, &figure) in &figures.0 {
        let column = |word: &str| Figures::QUANTILES.iter().position(|one| *one == word);
        let quantile = name.rsplit_once('.').and_then(|(family, word)| {
            let whole = figures.0.contains_key(&format!("{family}.p50"))
                && figures.0.contains_key(&format!("{family}.p99"));
            Some((family, column(word).filter(|_| whole)?))
        });
        match quantile {
            Some((family, column)) => families.entry(family).or_default()[column] = Some(figure),
            None => singles.push((name, figure)),
        }
    }
    html! {
        @if !families.is_empty() {
            div.scroll tabindex="0" role="region" aria-label="Quantiles" {
                table {
                    thead {
                        tr {
                            th scope="col" { "figure" }
                            @for word in Figures::QUANTILES { th.number scope="col" { (word) } }
                        }
                    }
                    tbody {
                        @for (name, cells) in &families {
                            tr {
                                th scope="row" { code { (name) } }
                                @for cell in cells {
                                    td.number { @if let Some(figure) = cell { (shown(*figure)) } }
                                }
                            }
                        }
                    }
                }
            }
        }
        @if !singles.is_empty() {
            dl.singles {
                @for (name, figure) in &singles {
                    div { dt { code { (name) } } dd.number { (shown(*figure)) } }
                }
            }
        }
    }
}
