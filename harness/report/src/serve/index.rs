//! The start page: the table of the results in a store.
//!
//! Each row has an `id`, by which `serve.js` finds it again when it updates the page.

use std::io;
use std::path::Path;
use std::time::SystemTime;

use hyper::Uri;
use maud::{Html, html};
use swelkie_protocol::text::excerpt;
use swelkie_store::archive::{self, RunState};

use super::pages::{self, MAX_TEXT_CHARS, run_url};
use super::path::parameter;
use crate::listing::{self, Column, Row, state_label};
use crate::page::{self, Attachments, Badge, Page, PageEntry, PageKind};
use crate::render::REPORT;

const RUNS_PER_PAGE: usize = 100;

/// The part of the list of runs that a URL asks for.
#[derive(Clone, Copy)]
pub(super) struct Query {
    /// The verdict that the runs are filtered by, if any.
    verdict: Option<RunState>,
    /// The order of the runs, or `None` for newest first.
    order: Option<Order>,
    /// The number of matching runs on earlier pages.
    skip: usize,
}

/// An order of the table's rows.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Order {
    column: Column,
    is_descending: bool,
}

impl Order {
    const NEWEST_FIRST: Order = Order {
        column: Column::Start,
        is_descending: true,
    };
}

impl Query {
    /// Parses the parameters of `uri`, and ignores those that are invalid.
    pub(super) fn parse(uri: &Uri) -> Query {
        let verdict = parameter(uri, "verdict");
        let sort = parameter(uri, "sort");
        let column = Column::ALL.into_iter().find(|column| column.name() == sort);
        let is_descending = parameter(uri, "order") == "descending";
        Query {
            verdict: RunState::ALL
                .into_iter()
                .find(|state| state.name() == verdict),
            order: column.map(|column| Order {
                column,
                is_descending,
            }),
            skip: parameter(uri, "skip").parse().unwrap_or(0),
        }
    }

    fn url(self) -> String {
        let mut parameters = Vec::new();
        if let Some(verdict) = self.verdict {
            parameters.push(format!("verdict={}", verdict.name()));
        }
        if let Some(order) = self.order {
            parameters.push(format!("sort={}", order.column.name()));
            if order.is_descending {
                parameters.push("order=descending".to_owned());
            }
        }
        if self.skip > 0 {
            parameters.push(format!("skip={}", self.skip));
        }

        let separator = if parameters.is_empty() { "" } else { "?" };
        format!("/{separator}{}", parameters.join("&"))
    }

    /// Returns `true` if the verdict of a saved page corresponds to the one that runs are filtered by.
    fn selects(self, page: &PageEntry) -> bool {
        // A comparison and an experiment have no badge unless something has gone wrong with them.
        let by_status = page.exit_status.map(Badge::for_exit_status);
        let mut badges = page.badge.into_iter().chain(by_status);
        self.verdict.is_none_or(|verdict| {
            badges.any(|badge| match badge {
                Badge::Valid | Badge::Passed => verdict == RunState::Valid,
                Badge::Invalid | Badge::Failed => verdict == RunState::Invalid,
                Badge::Unknown | Badge::Incomplete => verdict == RunState::Unknown,
                Badge::NotRun | Badge::Running => false,
            })
        })
    }

    /// Returns `true` if `row` has the verdict that runs are filtered by. A valid run that should have
    /// been invalid has failed its test, so it is found among the invalid runs too.
    fn selects_row(self, row: &Row) -> bool {
        let run = match row {
            Row::Run(run) => run,
            Row::Command(command) => return self.selects(&command.page),
        };
        let has_failed = run.verdict == RunState::Valid && run.as_expected == Some(false);
        self.verdict.is_none_or(|verdict| {
            verdict == run.verdict || (has_failed && verdict == RunState::Invalid)
        })
    }

    /// Reads the runs of this page from the `names` in `store`, and the first run of the next page.
    fn read_runs(self, store: &Path, names: &[String], now: SystemTime) -> Vec<Row> {
        let (commands, others) = listing::commands(store, names, now);
        let names = if self.verdict.is_some() {
            names
        } else {
            &others
        };
        let matching =
            listing::newest_first(store, commands, names, now).filter(|row| self.selects_row(row));
        let Some(order) = self.order else {
            // In this order, the runs on later pages need not be opened.
            return matching.skip(self.skip).take(RUNS_PER_PAGE + 1).collect();
        };

        let mut runs: Vec<Row> = matching.collect();
        order.column.sort(&mut runs, order.is_descending);
        runs.into_iter()
            .skip(self.skip)
            .take(RUNS_PER_PAGE + 1)
            .collect()
    }
}

/// Renders the page of `store` that `query` asks for.
pub(super) fn render(store: &Path, query: Query, now: SystemTime) -> io::Result<String> {
    let names = archive::names(store)?;
    let mut runs = query.read_runs(store, &names, now);
    let next = (runs.len() > RUNS_PER_PAGE).then(|| Query {
        skip: query.skip + RUNS_PER_PAGE,
        ..query
    });
    runs.truncate(RUNS_PER_PAGE);

    let run_list = html! {
        @if names.is_empty() && runs.is_empty() {
            (empty_store(store))
        } @else if runs.is_empty() {
            p { "No runs match. " a href="/" { "Show all runs" } }
        } @else {
            div.scroll { (run_table(&runs, query)) }
        }
        @if let Some(next) = next { p { a rel="next" href=(next.url()) { "More runs" } } }
    };
    let body = html! {
        div #live {
            (verdict_filters(query))
            section #runs aria-label="Results" { (run_list) }
        }
    };
    Ok(pages::render(&Page {
        kind: PageKind::Store,
        attachments: Attachments::default(),
        badge: None,
        subject: store.to_string_lossy().into_owned(),
        headline: "Results".to_owned(),
        facts: Vec::new(),
        body,
    }))
}

/// Explains why `store` has no runs. Its full path helps the reader to notice a wrong `--store`.
fn empty_store(store: &Path) -> Html {
    let path = std::path::absolute(store).unwrap_or_else(|_| store.to_owned());
    let path = page::safe_line(&path.to_string_lossy());
    html! {
        @if store.exists() {
            p { "No runs yet in " code { (path) } "." }
        } @else {
            p.warn { "The directory " code { (path) } " does not exist." }
        }
        p {
            "Start a run with " code { "swelkie test" } ", or choose another directory with "
            code { "swelkie serve --store DIR" } "."
        }
    }
}

/// Renders one link per verdict, and marks the one that `query` selects.
fn verdict_filters(query: Query) -> Html {
    let verdicts = [None].into_iter().chain(RunState::ALL.map(Some));
    html! {
        nav.filters aria-label="Verdicts" {
            @for verdict in verdicts {
                @let target = Query { verdict, skip: 0, ..query };
                a href=(target.url()) aria-current=[(verdict == query.verdict).then_some("page")] {
                    @if let Some(state) = verdict { (state_label(state)) } @else { "all" }
                }
            }
        }
    }
}

fn run_table(rows: &[Row], query: Query) -> Html {
    // Omit the age and the workload, which the start time and the run's name already show.
    let mut columns = Column::for_rows(rows);
    columns.retain(|column| !matches!(column, Column::Age | Column::Workload));

    html! {
        table.unwrapped {
            thead { tr { @for &column in &columns { (heading(column, query)) } th {} } }
            tbody {
                @for row in rows {
                    tr id=(run_url(row.name())) {
                        @for &column in &columns { (cell(row, column)) }
                        td { a href=(run_url(row.name())) { "files" } }
                    }
                }
            }
        }
    }
}

/// Renders a heading as a link that sorts by its column, or reverses the order if that is the case.
fn heading(column: Column, query: Query) -> Html {
    let current = query.order.unwrap_or(Order::NEWEST_FIRST);
    let is_sorted = current.column == column;
    let direction = if current.is_descending {
        "descending"
    } else {
        "ascending"
    };

    let order = Order {
        column,
        is_descending: is_sorted && !current.is_descending,
    };
    let target = Query {
        order: (order != Order::NEWEST_FIRST).then_some(order),
        skip: 0,
        ..query
    };
    html! {
        th.number[column.is_numeric()] aria-sort=[is_sorted.then_some(direction)] {
            a href={ (target.url()) "#runs" } { (column.heading()) }
        }
    }
}

fn cell(row: &Row, column: Column) -> Html {
    match (column, row) {
        (Column::Run, _) => name_cell(row),
        (Column::Verdict, Row::Command(command)) => html! {
            td { @if let Some(badge) = command.page.badge { (badge.render()) } }
        },
        (Column::Verdict, Row::Run(run)) => html! {
            td.expected[run.as_expected == Some(true)].unexpected[run.as_expected == Some(false)] {
                @match pages::badge(run.verdict) {
                    Some(badge) => (badge.render()),
                    None => span.verdict.warn { (state_label(run.verdict)) },
                }
                @if let Some(remark) = run.remark() { " " div.warn { (remark) } }
            }
        },
        // These cells wrap, so that the last columns stay in view.
        (Column::Test | Column::Target, _) => {
            html! { td.name { (page::breakable(&column.cell(row))) } }
        }
        (Column::Start | Column::Faults, _) => html! { td.words { (column.cell(row)) } },
        _ => html! { td.number[column.is_numeric()] { (column.cell(row)) } },
    }
}

/// Renders the name of `row` as a link to its report, with its headline below.
fn name_cell(row: &Row) -> Html {
    let directory = run_url(row.name());
    let (url, headline) = match row {
        Row::Command(command) => {
            let file = command.page.kind.file_name();
            (format!("{directory}/{file}"), command.headline())
        }
        // The run's own page shows its progress, or the reason why it is unreadable.
        Row::Run(run) if matches!(run.verdict, RunState::InProgress | RunState::Unreadable) => {
            (directory, run.headline.clone())
        }
        Row::Run(run) => (format!("{directory}/{REPORT}"), run.headline.clone()),
    };
    html! {
        td.prose {
            a href=(url) { (page::breakable(&Column::Run.cell(row))) }
            br;
            span.muted { (excerpt(&headline, MAX_TEXT_CHARS)) }
            @if let Some(run) = row.run() { (pages::skip_note(run)) }
        }
    }
}
