//! The HTML pages of suites, sweeps and comparisons: the results table, then the runs.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use maud::{Html, html};
use swelkie_protocol::text::{grouped, list};
use swelkie_protocol::units::short_duration;
use swelkie_spec::RunSpec;
use swelkie_store::ExitStatus;
use swelkie_store::baseline::Changes;
use swelkie_store::report::Report;

use crate::page::{self, Badge, Fact, Page, PageKind, safe_line};
use crate::render::REPORT;
use crate::summary::{Detail, baseline, wrapped_summary};

/// The column at which the summary of a run is wrapped.
const SUMMARY_WIDTH: usize = 120;
/// The maximum number of workloads or programs that the header names.
const MAX_NAMES: usize = 6;

/// The results of a suite. Its texts are not escaped yet.
pub struct SuiteSummary<'a> {
    /// The name of the suite.
    pub name: &'a str,
    /// The exit status of the command.
    pub exit_status: ExitStatus,
    /// The result in a sentence, such as the numbers of tests and runs that passed.
    pub headline: String,
    /// The elapsed wall time.
    pub wall: Duration,
    /// The specification of each test.
    pub specs: Vec<&'a RunSpec>,
    /// The reasons why results that were merged from shards are incomplete.
    pub shard_problems: Vec<String>,
    /// The results table: a row of titles, followed by the rows of the tests. If a cell has two
    /// lines, the first is a figure and the second is that figure's range.
    pub rows: Vec<Vec<String>>,
    /// The indices in `rows` of those that belong to a failed test.
    pub failed_rows: Vec<usize>,
    /// The number of columns at the left of the table that contain text instead of numbers.
    pub text_columns: usize,
    /// The explanations below the table.
    pub notes: Vec<String>,
    /// The changes since the baseline, if the command has one.
    pub baseline: Option<Changes>,
    /// The tests with a failed run.
    pub failed: Vec<FailedTest<'a>>,
    /// The tests with a run that passed.
    pub passed: Vec<PassedTest<'a>>,
    /// One line for each test with skipped runs.
    pub skipped: Vec<String>,
    /// The aggregated warnings of all tests.
    pub warnings: Vec<String>,
}

/// A test with at least one failed run.
pub struct FailedTest<'a> {
    /// The name of the test.
    pub name: &'a str,
    /// The number of failed runs, and their kinds of anomaly.
    pub description: String,
    /// A description of the test and of the mistakes that typically fail it, with one paragraph per
    /// line. It is set only for a test that Swelkie adds to the original tests of a Gossip Glomers
    /// challenge.
    pub added: Option<&'a str>,
    /// The estimated failure rate, if there were several runs.
    pub failure_rate: Option<String>,
    /// The first failed runs.
    pub runs: Vec<FailedRun<'a>>,
    /// The number of all failed runs.
    pub run_count: u64,
}

/// A test with at least one run that passed.
pub struct PassedTest<'a> {
    /// The name of the test.
    pub name: &'a str,
    /// The first runs that passed.
    pub runs: Vec<ListedRun<'a>>,
    /// The number of all runs that passed.
    pub run_count: u64,
}

/// A run that the page links to.
pub struct ListedRun<'a> {
    /// The name of the run within its test, such as `seed 7`.
    pub name: String,
    /// The outcome in one sentence.
    pub description: &'a str,
    /// The directory of the run, if it was stored.
    pub directory: Option<&'a Path>,
}

/// A run that did not meet its expectation, or could not be executed.
pub struct FailedRun<'a> {
    /// The name, the reason for the failure, and the directory.
    pub listed: ListedRun<'a>,
    /// The command that reproduces the run.
    pub command: &'a str,
    /// The report, if the run was executed.
    pub report: Option<&'a Report>,
}

/// What the page of a comparison has in addition to a [`SuiteSummary`].
pub struct ComparisonParts<'a> {
    /// The verdict, if something went wrong.
    pub badge: Option<Badge>,
    /// The charts, each of which is a `<figure>`.
    pub charts: Vec<Html>,
    /// The contenders whose runs are invalid only because they lost values or missed a limit.
    pub lossy: Vec<FailedTest<'a>>,
}

impl SuiteSummary<'_> {
    /// Returns the page. Its links are relative, so it must be saved two levels below `store`.
    #[must_use]
    pub fn page(&self, store: &Path) -> Page {
        let body = html! {
            (list_section("shards", "Incomplete shards", &self.shard_problems))
            @if !self.rows.is_empty() { (page::section("tests", "Tests", self.table())) }
            (baseline_section(self.baseline.as_ref()))
            @for (index, test) in self.failed.iter().enumerate() {
                (test.section(index + 1, store))
            }
            (self.passed_section(store))
            (list_section("skipped", "Skipped", &self.skipped))
            (page::warnings(&self.warnings))
        };
        self.frame(PageKind::Suite, body)
    }

    /// Returns the page of a comparison of several node implementations, the *contenders*. Below
    /// the table, it has one line for each contender that failed or lost values. Like
    /// [`page`](Self::page), it must be saved two levels below `store`.
    #[must_use]
    pub fn comparison_page(&self, parts: &ComparisonParts, store: &Path) -> Page {
        let figures = html! { div.figures { @for chart in &parts.charts { (chart) } } };
        let lines = |tests: &[FailedTest]| {
            html! { ul { @for test in tests { li { (test.line(store)) } } } }
        };
        let body = html! {
            (list_section("shards", "Incomplete shards", &self.shard_problems))
            @if !parts.charts.is_empty() { (page::section("charts", "Trade-offs", figures)) }
            @if !self.specs.is_empty() { (page::section("contenders", "Contenders", self.table())) }
            @if !self.failed.is_empty() { (page::section("failed", "Failed", lines(&self.failed))) }
            @if !parts.lossy.is_empty() {
                (page::section("lossy", "Runs that lost values or missed a limit", lines(&parts.lossy)))
            }
            (list_section("skipped", "Skipped", &self.skipped))
            (page::warnings(&self.warnings))
        };
        Page {
            badge: parts.badge,
            ..self.frame(PageKind::Comparison, body)
        }
    }

    fn passed_section(&self, store: &Path) -> Html {
        if self.passed.is_empty() {
            return html! {};
        }

        let mut runs = self.passed.iter().flat_map(|test| &test.runs);
        let lacks_reports = runs.any(|run| run.report_url(store).is_none());
        let content = html! {
            @for test in &self.passed { (test.list(store)) }
            @if lacks_reports {
                p.muted {
                    "A run without a link has no report. To keep the report of every seed, pass "
                    code { "--keep all" } "."
                }
            }
        };
        page::section("passed", "Passed runs", content)
    }

    fn frame(&self, kind: PageKind, body: Html) -> Page {
        Page {
            kind,
            badge: Some(Badge::for_exit_status(self.exit_status)),
            subject: self.name.to_owned(),
            headline: self.headline.clone(),
            facts: self.facts(),
            body,
        }
    }

    fn facts(&self) -> Vec<Fact> {
        let mut facts = Vec::new();
        if !self.specs.is_empty() {
            let workloads = self.distinct(|spec| spec.workload().to_owned());
            let modes = self.distinct(|spec| spec.mode().to_owned());
            facts.push(Fact::new("workload", workloads));
            facts.push(Fact::new("program", self.distinct(RunSpec::target)));
            facts.push(Fact::new("mode", modes));
        }
        facts.push(Fact::new("took", short_duration(self.wall)));
        facts
    }

    /// Lists the distinct values that a `property` has among the tests.
    fn distinct(&self, property: fn(&RunSpec) -> String) -> String {
        let values: BTreeSet<String> = self.specs.iter().copied().map(property).collect();
        list(&Vec::from_iter(values), MAX_NAMES)
    }

    fn table(&self) -> Html {
        let Some((titles, rows)) = self.rows.split_first() else {
            return html! {};
        };
        html! {
            div.scroll.tall { table {
                thead { tr {
                    @for (column, title) in titles.iter().enumerate() {
                        th.number[column >= self.text_columns] {
                            (safe_line(title.replace('\n', " ").trim()))
                        }
                    }
                } }
                tbody { @for (index, row) in (1..).zip(rows) { tr.failed[self.failed_rows.contains(&index)] {
                    @for (column, cell) in row.iter().enumerate() {
                        td.number[column >= self.text_columns] {
                            @match cell.split_once('\n') {
                                Some((figure, range)) => {
                                    (safe_line(figure)) " " small.range { (safe_line(range)) }
                                }
                                None if column == 0 => (page::breakable(&safe_line(cell))),
                                None => { (safe_line(cell)) }
                            }
                        }
                    }
                } } }
            } }
            @for note in &self.notes { p.muted { (note) } }
        }
    }
}

impl FailedTest<'_> {
    /// Renders the name of the test as a link to its first failed run, and the failures.
    fn line(&self, store: &Path) -> Html {
        let report = self.runs.first().and_then(|run| run.report);
        let url = report.and_then(|report| page::run_url(store, report));
        html! { a href=[url] { (safe_line(self.name)) } ": " (safe_line(&self.description)) }
    }

    /// Renders the section of the failed test with this `number`, which starts at 1.
    fn section(&self, number: usize, store: &Path) -> Html {
        let unlisted = self.run_count - self.runs.len() as u64;
        let added = self.added.unwrap_or_default();
        let content = html! {
            p { (safe_line(&self.description)) }
            @if let Some(text) = added.lines().next() { p { "Added test: " (safe_line(text)) } }
            @if let Some(rate) = &self.failure_rate { p.muted { "Failure rate: " (rate) } }
            @if let Some((first, further)) = self.runs.split_first() {
                p { (first.listed.link(store)) }
                (first.evidence())
                @for mistake in added.lines().skip(1) { p { (safe_line(mistake)) } }
                @if !further.is_empty() {
                    details {
                        summary { "Further failed runs" }
                        ul { @for run in further { li { (run.listed.link(store)) } } }
                        @if unlisted > 0 { p.muted { (grouped(unlisted)) " more are not listed." } }
                    }
                }
            }
        };
        let title = format!("Failed: {}", safe_line(self.name));
        page::section(&format!("failure-{number}"), &title, content)
    }
}

impl PassedTest<'_> {
    /// Renders the name of the test and its runs. Several runs are collapsed.
    fn list(&self, store: &Path) -> Html {
        let name = safe_line(self.name);
        if let [run] = &self.runs[..] {
            return html! { p { strong { (name) } ", " (run.link(store)) } };
        }

        let unlisted = self.run_count - self.runs.len() as u64;
        html! {
            details {
                summary { strong { (name) } ", " (grouped(self.run_count)) " runs" }
                ul { @for run in &self.runs { li { (run.link(store)) } } }
                @if unlisted > 0 { p.muted { (grouped(unlisted)) " more are not listed." } }
            }
        }
    }
}

impl ListedRun<'_> {
    /// Renders the name of the run as a link to its report, if it has one, followed by its outcome.
    fn link(&self, store: &Path) -> Html {
        html! { a href=[self.report_url(store)] { (self.name) } ": " (safe_line(self.description)) }
    }

    fn report_url(&self, store: &Path) -> Option<String> {
        page::file_url(store, &self.directory?.join(REPORT))
    }
}

impl FailedRun<'_> {
    /// Renders what `swelkie test` prints for the run.
    fn evidence(&self) -> Html {
        let Some(report) = self.report else {
            return page::facts(&[Fact::command("reproduce", self.command)]);
        };
        html! { pre { (wrapped_summary(report, false, SUMMARY_WIDTH, Detail::Abridged)) } }
    }
}

/// Renders the table of the `changes` since a baseline, or nothing if no figure was compared.
pub(crate) fn baseline_section(changes: Option<&Changes>) -> Html {
    let Some(changes) = changes else {
        return html! {};
    };
    let table = baseline::overview(changes);
    if table.rows.is_empty() {
        return html! {};
    }
    let is_number = |column: usize| column >= table.text_columns;
    let content = html! {
        @if let Some((titles, rows)) = table.rows.split_first() {
            div.scroll.tall { table {
                thead { tr {
                    @for (column, title) in titles.iter().enumerate() {
                        th.number[is_number(column)] { (title) }
                    }
                } }
                tbody { @for row in rows { tr {
                    @for (column, cell) in row.iter().enumerate() {
                        td.number[is_number(column)] { (cell) }
                    }
                } } }
            } }
            @for note in &table.notes { p.muted { (note) } }
        }
    };
    page::section("baseline", "Compared with the baseline", content)
}

/// Renders a section with a list of `lines`, or nothing if there are none.
fn list_section(id: &str, title: &str, lines: &[String]) -> Html {
    if lines.is_empty() {
        return html! {};
    }
    let list = html! { ul { @for line in lines { li { (safe_line(line)) } } } };
    page::section(id, title, list)
}
