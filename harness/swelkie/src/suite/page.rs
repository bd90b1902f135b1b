//! Presents the results of a suite as an HTML page. The page of a comparison reuses parts of it.

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};

use maud::{Html, html};
use swelkie_protocol::text::{counted, grouped, list};
use swelkie_protocol::units::short_duration;
use swelkie_report::page::{self, Attachments, Page, PageKind};
use swelkie_report::parts::{Cell, Fact, Medium};
use swelkie_report::summary::{baseline, safe};
use swelkie_spec::RunSpec;
use swelkie_store::paths::create_numbered_directory;

use super::failures::{failure_section, mean_section, skipped_sections};
use super::headline::{badge, headline, sentences};
use super::scorecard::scorecard;
use super::{Results, RunResult, TestResults};

/// The maximum number of failed runs, and of passed runs, that the page lists for each test.
const MAX_LISTED_RUNS: usize = 50;

/// The maximum number of workloads or programs that the header names.
const MAX_NAMES: usize = 6;

/// Returns the page of `results`, which belongs in a [directory](create_page_directory) of `store`.
#[must_use]
pub fn page(results: &Results, store: &Path) -> Page {
    let tests = &results.tests;
    let body = html! {
        @if let Some(table) = scorecard(results, Medium::Page) {
            (page::section("tests", "Tests", table.render(Some(store))))
        }
        @if let Some(changes) = &results.baseline { (baseline::render_table(changes, Some(store))) }
        @for (index, test) in tests.iter().enumerate() {
            @let section = failure_section(test, &tests[..index], Some(store));
            @if let Some(section) = section.or_else(|| mean_section(test)) { (section.render(store)) }
        }
        (passed_runs(tests, store))
        @for section in skipped_sections(tests) { (section.render(store)) }
        (page::warnings(&results.warnings()))
    };
    Page {
        kind: PageKind::Suite,
        badge: Some(badge(results)),
        subject: format!("{} on {}", results.name, distinct(results, RunSpec::target)),
        attachments: Attachments::default(),
        headline: [vec![headline(results)], sentences(results)]
            .concat()
            .join("\n"),
        facts: facts(results),
        body,
    }
}

/// Creates a directory of `store` for the page of `results`, such as `suite/ci-1`.
///
/// # Errors
/// Returns an error if the directory cannot be created.
pub fn create_page_directory(results: &Results, store: &Path) -> io::Result<PathBuf> {
    create_numbered_directory(&store.join("suite"), results.name)
}

/// Returns the facts that say what was tested.
pub(super) fn facts(results: &Results) -> Vec<Fact> {
    let mut facts = Vec::new();
    if !results.tests.is_empty() {
        facts.push(Fact::new(
            "workload",
            distinct(results, |spec| spec.workload().to_owned()),
        ));
        facts.push(Fact::new("program", distinct(results, RunSpec::target)));
        facts.push(Fact::new(
            "mode",
            distinct(results, |spec| spec.mode().to_owned()),
        ));
    }
    facts.push(Fact::new("took", short_duration(results.wall)));
    facts
}

/// Lists the values that `property` has in the tests of `results`.
fn distinct(results: &Results, property: fn(&RunSpec) -> String) -> String {
    let specs = results.tests.iter().map(|test| &test.test.spec);
    let values: BTreeSet<String> = specs.map(property).collect();
    list(&Vec::from_iter(values), MAX_NAMES)
}

fn passed_runs(tests: &[TestResults], store: &Path) -> Html {
    let mut runs = tests
        .iter()
        .flat_map(|test| test.runs)
        .filter(|run| run.passed());
    if runs.clone().next().is_none() {
        return html! {};
    }

    let content = html! {
        @for test in tests {
            @let name = html! { strong { (safe(&test.test.name)) } ", " };
            @match test.runs.iter().filter(|run| run.passed()).collect::<Vec<_>>()[..] {
                [] => {}
                [run] => p { (name) (run_line(run, store)) },
                ref runs => {
                    (run_list(html! { (name) (counted(runs.len() as u64, "run", "runs")) }, runs, store))
                }
            }
        }
        @if runs.any(|run| run.link().is_none()) {
            p.muted {
                "A run without a link has no report. To keep the report of every seed, pass "
                code { "--keep all" } "."
            }
        }
    };
    page::section("passed", "Passed runs", content)
}

/// Renders a list of `runs` that shows only its `title` until the reader opens it.
pub(super) fn run_list(title: Html, runs: &[&RunResult], store: &Path) -> Html {
    let (listed, others) = runs.split_at(runs.len().min(MAX_LISTED_RUNS));
    html! {
        details {
            summary { (title) }
            ul { @for run in listed { li { (run_line(run, store)) } } }
            @if !others.is_empty() { p.muted { (grouped(others.len() as u64)) " more are not listed." } }
        }
    }
}

/// Renders the name of `run` as a link to its report, if it has one, followed by its outcome.
fn run_line(run: &RunResult, store: &Path) -> Html {
    let name = Cell::from(run.name()).linked(run.link());
    html! { (name.render(Some(store))) ": " (safe(run.description())) }
}
