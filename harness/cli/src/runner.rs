//! Runs a suite on behalf of a command, and takes care of sharding, signals, progress, output and
//! CI reports.
//!
//! `suite`, `compare`, `hunt` and the sweeps of `test` each build a [`Suite`] and pass it to a
//! [`Runner`].

use std::fmt::Write as _;
use std::io;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant, SystemTime};

use anyhow::Result;
use itertools::Itertools as _;
use serde_json::{Value, json};
use swelkie::internal::Plan;
use swelkie::shards::{ShardRecord, ShardResults, ShardState, SuiteShard};
use swelkie::suite::{
    self, Baseline, Ranking, Results, RunOutcome, RunResult, Seeds, SuiteBudget, SuiteKind,
    SuiteLimits, SuiteState, TestCase, TestResults, Watcher,
};
use swelkie::{ExitStatus, Harness, RunSpec, Seed, UsageError};
use swelkie_checkers::Validity;
use swelkie_protocol::units::exact_duration;
use swelkie_report::ci;
use swelkie_report::page::{JSON, Page, save_runs};
use swelkie_report::render::REPORT;
use swelkie_report::summary::baseline::overview;
use swelkie_report::summary::{SummaryWriter, safe};
use swelkie_store::output::{OutputFile, OutputKind};
use swelkie_store::report::SuiteTest;
use swelkie_store::store;

use crate::arguments::RunnerArguments;
use crate::error::{bail_usage, usage_error};
use crate::plan::format_plan;
use crate::progress::SuiteProgress;
use crate::reporter::Reporter;
use crate::signals::{self, Signals};
use crate::{baseline, environment, print, shrink, terminal};

/// The tests that a command runs.
pub(crate) struct Suite {
    /// The name that all shards share.
    pub name: String,
    /// The name in reports, which includes the shard.
    pub title: String,
    pub tests: Vec<TestCase>,
    /// The time limits of the suite files that have one.
    pub budgets: Vec<SuiteBudget>,
}

impl Suite {
    /// Creates a suite without a budget. With `--shard`, it contains only the runs of that shard.
    pub(crate) fn new(name: &str, mut tests: Vec<TestCase>, arguments: &RunnerArguments) -> Suite {
        if let Some(shard) = arguments.shard {
            suite::select_shard(&mut tests, shard);
        }
        Suite::presharded(name, tests, arguments)
    }

    /// Like [`Suite::new`], for `tests` that are already limited to the shard.
    pub(crate) fn presharded(
        name: &str,
        tests: Vec<TestCase>,
        arguments: &RunnerArguments,
    ) -> Suite {
        let title = match arguments.shard {
            Some(shard) => format!("{name} (shard {shard})"),
            None => name.to_owned(),
        };
        Suite {
            name: name.to_owned(),
            title,
            tests,
            budgets: Vec::new(),
        }
    }

    /// Iterates over the specifications of the tests.
    pub(crate) fn specs(&self) -> impl Iterator<Item = &RunSpec> {
        self.tests.iter().map(|test| &test.spec)
    }

    /// Returns the store of the first test whose runs are stored.
    pub(crate) fn store(&self) -> Option<&Path> {
        let stored = self.tests.iter().find(|test| !test.spec.no_store())?;
        Some(stored.spec.store())
    }

    /// Returns the store for the page of the results, or `None` if the user asked for no page.
    pub(crate) fn page_store(&self) -> Option<&Path> {
        if self.tests.iter().all(|test| test.spec.no_report()) {
            return None;
        }
        self.store()
    }

    /// Prints the plan of each test, for `--dry-run`. Returns the exit status.
    pub(crate) fn dry_run(&self) -> Result<ExitStatus> {
        let mut text = String::new();
        for test in self.tests.iter().filter(|test| !test.is_empty()) {
            let first_run = test.spec_with_seed(test.spec.seed().0);
            let plan = Plan::with_harness(&first_run, &test.harness)?;
            writeln!(
                text,
                "{}: expected {}, {}",
                test.name,
                test.expect,
                describe_runs(test)
            )?;
            for line in format_plan(&plan).lines() {
                writeln!(text, "{}", format!("  {line}").trim_end())?;
            }
            writeln!(text)?;
        }
        for budget in &self.budgets {
            let names = self.tests[budget.tests.clone()]
                .iter()
                .map(|test| &test.name)
                .join(", ");
            writeln!(text, "budget: {} for {names}", exact_duration(budget.limit))?;
        }
        print(&text)?;
        Ok(ExitStatus::Success)
    }
}

/// Creates a test that runs `spec` with `seeds`, and validates it by planning its first run.
pub(crate) fn plan_test(
    name: &str,
    mut spec: RunSpec,
    seeds: Seeds,
    harness: &Harness,
) -> Result<(TestCase, Plan), UsageError> {
    spec.seed = seeds.get(0).map(Seed);
    let plan = Plan::with_harness(&spec, harness)?;
    let test = TestCase {
        seeds,
        harness: harness.clone(),
        ..TestCase::new(name, spec)
    };
    Ok((test, plan))
}

/// Returns a description such as `seeds 1…20, 2 times each`.
pub(crate) fn describe_runs(test: &TestCase) -> String {
    let mut text = describe_seeds(test);
    if let Some(duration) = test.seeds.duration() {
        text += &format!(" for {}", exact_duration(duration));
    }
    if test.repeat > 1 {
        text += &format!(", {} times each", test.repeat);
    }
    if let Some(budget) = test.budget {
        text += &format!(", budget {}", exact_duration(budget));
    }
    text
}

/// Returns a description such as `seeds 1…20` or `seeds starting at 7`.
fn describe_seeds(test: &TestCase) -> String {
    const MAX_LISTED: usize = 1000;

    // The sequence has each seed once per repetition.
    let mut seeds = (0..)
        .map_while(|index| test.nth_run(index))
        .map(|(seed, _)| seed);
    let is_endless = test.len().is_none();
    if is_endless {
        return format!("seeds starting at {}", seeds.next().unwrap_or_default());
    }

    let mut distinct = seeds.dedup();
    let listed = suite::format_seeds(distinct.by_ref().take(MAX_LISTED));
    match distinct.next() {
        Some(_) => format!("seeds {listed} and so on"),
        None => format!("seeds {listed}"),
    }
}

/// Runs a [`Suite`] and reports its results.
pub(crate) struct Runner<'a> {
    suite: &'a Suite,
    arguments: &'a RunnerArguments,
    harness: &'a Harness,
    pub reporter: &'a mut Reporter,
    pub signals: Signals,
    pub start: Instant,
    /// The same moment as `start`, as a time of day.
    started: SystemTime,
    /// `true` to start no further runs after the first failure.
    pub fail_fast: bool,
    /// `true` to keep the reports of passed runs even if no CI report needs them.
    pub keep_reports: bool,
    /// `true` to include skipped runs in CI reports.
    pub report_skipped: bool,
    /// The file of `--save-baseline`.
    pub baseline_file: Option<OutputFile>,
    /// The place of the page, once it has been saved.
    page: Option<PageSlot>,
}

impl<'a> Runner<'a> {
    /// Names the CI reports after the suite, and installs the signal handlers.
    #[expect(clippy::disallowed_methods, reason = "reports the wall time")]
    pub(crate) fn new(
        suite: &'a Suite,
        arguments: &'a RunnerArguments,
        harness: &'a Harness,
        reporter: &'a mut Reporter,
    ) -> Result<Runner<'a>> {
        reporter.rename(&suite.title);
        Ok(Runner {
            suite,
            arguments,
            harness,
            reporter,
            signals: Signals::install()?,
            start: Instant::now(),
            started: SystemTime::now(),
            fail_fast: false,
            keep_reports: false,
            report_skipped: true,
            baseline_file: None,
            page: None,
        })
    }

    /// Runs the suite, which comes from a command of this `kind`. A shard also records its results.
    pub(crate) fn run(
        &mut self,
        kind: SuiteKind,
        progress: SuiteProgress,
    ) -> Result<Vec<RunResult>> {
        environment::warn_about_dropped(self.suite.specs(), self.harness);
        if !self.arguments.quiet {
            environment::note_shim(self.suite.specs());
        }
        let work = ShardResults::Suite(SuiteShard {
            kind,
            tests: self.suite.tests.clone(),
            runs: Vec::new(),
        });
        let record = self.start_shard(work)?;

        let runs = self.execute(self.suite, kind, progress);

        if let Some(mut record) = record {
            if let ShardResults::Suite(shard) = &mut record.results {
                shard.runs.clone_from(&runs);
            }
            self.end_shard(record);
        }

        // If no run could be made, as with an unwritable store, the error is all there is to say.
        if runs.iter().all(|run| run.summary().is_none())
            && let Some(run) = runs.iter().find(|run| is_usage_error(run))
        {
            bail_usage!("{}", run.description());
        }
        Ok(runs)
    }

    /// Records the start of `work`. Returns `None` unless it is a shard that is stored.
    pub(crate) fn start_shard(&self, work: ShardResults) -> Result<Option<ShardRecord>> {
        let (Some(shard), Some(store)) = (self.arguments.shard, self.suite.store()) else {
            return Ok(None);
        };
        let record = ShardRecord::start_in_store(store, &self.suite.name, shard, work);
        Ok(Some(record.map_err(usage_error)?))
    }

    /// Saves the results of a shard. A failure is only a warning, because the results can still be
    /// printed, and a merge reports the shard as unfinished.
    pub(crate) fn end_shard(&self, record: ShardRecord) {
        let state = match self.signals.received() {
            Some(_) => ShardState::Interrupted,
            None => ShardState::Finished,
        };
        if let Err(error) = record.end(state, self.start.elapsed()) {
            terminal::warn(&error.to_string());
        }
    }

    /// Runs the tests of `suite`, which may be further tests than those of the runner's own suite.
    pub(crate) fn execute(
        &mut self,
        suite: &Suite,
        kind: SuiteKind,
        mut progress: SuiteProgress,
    ) -> Vec<RunResult> {
        // A sweep has no names that the user would recognize.
        let mut tests = suite.tests.clone();
        if kind != SuiteKind::Sweep {
            for test in &mut tests {
                test.harness.suite_test = Some(SuiteTest {
                    suite: suite.name.clone(),
                    test: test.name.clone(),
                });
                if test.expect.validity != Validity::Valid {
                    test.harness.expectation = Some(test.expect.clone());
                }
            }
        }

        // A shard keeps the reports of all runs, because the later merge may write a CI report with
        // a case for every run.
        let is_shard = self.arguments.shard.is_some();
        let limits = SuiteLimits {
            jobs: self.arguments.jobs(),
            budgets: &suite.budgets,
            fail_fast: self.fail_fast,
            reports: self.keep_reports || is_shard || self.reporter.needs_all_cases(),
            stop: &|| self.signals.received(),
        };
        let mut watcher = IncrementalReport {
            progress: &mut progress,
            reporter: self.reporter,
            report_skipped: self.report_skipped,
            tests: &suite.tests,
            pending: Vec::new(),
            start: self.start,
            next_flush: Duration::ZERO,
            last_write: Duration::ZERO,
        };
        let runs = suite::run_suite(&tests, &limits, &mut watcher);
        watcher.flush();
        progress.clear();
        runs
    }

    /// Makes the `runs` of merged shards count as this command's own.
    pub(crate) fn adopt(&self, runs: &[RunResult]) {
        for directory in runs.iter().filter_map(RunResult::directory) {
            self.harness.own_runs.add(directory);
        }
    }

    /// Points `latest` at the first failed run, or else at the worst run of a limit that was not
    /// met. Scripts and commands such as `swelkie show` take their run from there, and a run that
    /// started later may have passed.
    pub(crate) fn link_first_failure(&self, results: &Results) {
        let failed = results.runs().filter(|run| run.failed());
        let worst = results.tests.iter().flat_map(TestResults::worst_runs);
        let first_failure = failed
            .chain(worst)
            .find_map(|run| Some((run.test, run.directory()?)));
        if let Some((test, directory)) = first_failure
            && let Err(error) = store::relink(self.suite.tests[test].spec.store(), directory)
        {
            terminal::warn(&error.to_string());
        }
    }

    /// Groups the completed `runs` by test and computes the exit status.
    pub(crate) fn results<'r>(&self, runs: &'r [RunResult]) -> Results<'r>
    where
        'a: 'r,
    {
        let Suite { title, tests, .. } = self.suite;
        Results::new(
            title,
            tests,
            runs,
            self.signals.received(),
            self.start.elapsed(),
        )
    }

    /// Prints the output of `json` with `--json`, and the output of `write` otherwise.
    pub(crate) fn print(
        &self,
        json: impl FnOnce() -> Value,
        write: impl FnOnce(&mut SummaryWriter),
    ) -> Result<()> {
        let text = if self.arguments.json {
            ci::escape_json_for_log(&format!("{:#}\n", json()))
        } else {
            format_output(terminal::color_on_stdout(), write)
        };
        Ok(print(&text)?)
    }

    /// Writes `results` as JUnit, prints them as JSON or with `write`, and saves their page in
    /// `page_store`, if there is one. With `--quiet`, a pass prints only the warnings.
    pub(crate) fn publish(
        &mut self,
        results: &Results,
        page_store: Option<&Path>,
        write: impl Fn(&mut SummaryWriter, &Results),
    ) -> Result<()> {
        self.reporter.replace(self.cases(results));
        if let Some(changes) = &results.baseline {
            self.reporter.overview = overview(changes);
        }
        let slot = page_store.and_then(|store| PageSlot::create(results, store));
        let page = slot.as_ref().map(PageSlot::path);

        let write = |out: &mut SummaryWriter| {
            write(out, results);
            // Do not use the label `report`, because the summaries of single runs already use it.
            if let Some(page) = &page {
                out.blank_line();
                out.fact_unwrapped("suite report", &safe(&page.to_string_lossy()));
            }
        };

        let json = || with_page(suite::json(results), page.as_deref());

        let has_passed = results.exit_status == ExitStatus::Success;
        if has_passed && self.arguments.quiet && !self.arguments.json {
            terminal::warn_all(&results.warnings());
        } else {
            self.print(json, write)?;
        }
        self.reporter.finish(results.exit_status);

        if let Some(slot) = slot {
            if let Err(error) = Baseline::save(results, &slot.directory) {
                warn_about_page(&slot.store, &error);
            }
            self.save_page(
                slot,
                |store| suite::page(results, store),
                json,
                write,
                results.exit_status,
            );
        }
        if let Some(file) = &self.baseline_file {
            baseline::save(file, Baseline::of_results(results), self.arguments)?;
        }
        Ok(())
    }

    /// Like [`Runner::publish`], for a ranking.
    pub(crate) fn publish_ranking(
        &mut self,
        ranking: &Ranking,
        page_store: Option<&Path>,
    ) -> Result<()> {
        self.reporter.replace(ranking.ci_cases());
        self.reporter.overview = ranking.overview();
        let slot = page_store.and_then(|store| PageSlot::create(&ranking.results, store));
        let page = slot.as_ref().map(PageSlot::path);
        let write = |out: &mut SummaryWriter| {
            ranking.write(out);
            if let Some(page) = &page {
                out.fact_unwrapped("report", &safe(&page.to_string_lossy()));
            }
        };
        let json = || with_page(ranking.json(), page.as_deref());
        self.print(json, write)?;
        self.reporter.finish(ranking.results.exit_status);

        if let Some(slot) = slot {
            self.save_page(
                slot,
                |store| ranking.page(store),
                json,
                write,
                ranking.results.exit_status,
            );
        }
        Ok(())
    }

    /// Saves the page that `render` returns for the store, the outputs of `json` and `write`, and the
    /// exit status.
    pub(crate) fn save_page(
        &mut self,
        slot: PageSlot,
        render: impl FnOnce(&Path) -> Page,
        json: impl FnOnce() -> Value,
        write: impl FnOnce(&mut SummaryWriter),
        status: ExitStatus,
    ) {
        // First render the HTML reports of runs that have been postponed, because the page links
        // only to reports that exist.
        signals::render_postponed();
        let printed = format_output(false, write);
        let mut page = render(&slot.store);
        page.attachments
            .add(JSON, OutputKind::Baseline, format!("{:#}\n", json()));
        match page.save(&slot.directory, &printed, status, self.started) {
            Ok(()) => self.page = Some(slot),
            Err(error) => warn_about_page(&slot.store, &error),
        }
        self.save_own_runs();
    }

    /// Names the runs that the command has stored so far beside its page, if it has one.
    fn save_own_runs(&self) {
        if let Some(PageSlot { store, directory }) = &self.page
            && let Err(error) = save_runs(directory, &self.harness.own_runs.names_in(store))
        {
            warn_about_page(store, &error);
        }
    }

    /// Returns the test cases for CI reports: one per run, and one for each problem that belongs to
    /// no single run.
    fn cases(&self, results: &Results) -> Vec<ci::Case> {
        results
            .runs()
            .filter_map(|run| suite::ci_case(&self.suite.tests[run.test], run))
            .filter(|case| self.report_skipped || case.status() != ci::Status::Skipped)
            .chain(suite::ci_notices(results))
            .collect()
    }

    /// Shrinks the first invalid run of the published `results`, if requested. Returns the exit
    /// status.
    pub(crate) fn finish(self, results: &Results) -> Result<ExitStatus> {
        let should_shrink = self.arguments.shrink && self.signals.received().is_none();
        let harness = self.harness;
        let jobs = self.arguments.jobs;

        // Look for a run that is invalid and did not meet its test's expectation. A run that was
        // expected to be invalid is not shrunk.
        let mut runs = results.runs().filter_map(RunResult::summary);
        let invalid =
            runs.find(|run| run.exit_status == ExitStatus::Failure && run.mismatch.is_some());
        match invalid.and_then(|run| run.directory.as_deref()) {
            Some(directory) if should_shrink => {
                let status =
                    shrink::shrink_after_run(directory, results.exit_status, jobs, harness);
                self.save_own_runs();
                status
            }
            _ => Ok(results.exit_status),
        }
    }
}

/// The directory for an HTML page of results. It is created first, so that the summary can print
/// the page's path before the page is rendered. A failure to write the page is only a warning.
pub(crate) struct PageSlot {
    pub store: PathBuf,
    pub directory: PathBuf,
}

impl PageSlot {
    fn create(results: &Results, store: &Path) -> Option<PageSlot> {
        let directory = suite::create_page_directory(results, store)
            .inspect_err(|error| warn_about_page(store, error))
            .ok()?;
        Some(PageSlot {
            store: store.to_owned(),
            directory,
        })
    }

    fn path(&self) -> PathBuf {
        self.directory.join(REPORT)
    }
}

/// Returns `true` if `run` could not be executed, for a reason that the user can fix.
fn is_usage_error(run: &RunResult) -> bool {
    matches!(
        run.outcome,
        RunOutcome::Error {
            exit_status: ExitStatus::Usage,
            ..
        }
    )
}

/// Warns that a page could not be written. Reports never change an exit status.
pub(crate) fn warn_about_page(store: &Path, error: &io::Error) {
    terminal::warn(&format!(
        "cannot write a page in {}: {error}",
        store.display()
    ));
}

/// Returns what `write` writes, wrapped for stdout.
fn format_output(color: bool, write: impl FnOnce(&mut SummaryWriter)) -> String {
    let mut out = terminal::summary_writer(color);
    write(&mut out);
    out.into_text()
}

/// Adds the path of the `page` to the `json` of the results.
pub(crate) fn with_page(mut json: Value, page: Option<&Path>) -> Value {
    json["run"]["report"] = json!(page.map(Path::to_string_lossy));
    json
}

/// Writes runs to the JUnit file and then prints them, so that not even SIGKILL loses a printed failure.
struct IncrementalReport<'a> {
    progress: &'a mut SuiteProgress,
    reporter: &'a mut Reporter,
    /// See [`Runner::report_skipped`].
    report_skipped: bool,
    tests: &'a [TestCase],
    /// The finished runs that are neither written nor printed yet.
    pending: Vec<RunResult>,
    start: Instant,
    /// The time since `start` until which runs stay pending.
    next_flush: Duration,
    /// The duration of the previous write.
    last_write: Duration,
}

impl IncrementalReport<'_> {
    fn flush(&mut self) {
        /// The pause after a write, as a multiple of its duration. Each write replaces the whole
        /// file, so writing after every run would take quadratic time.
        const PAUSE_FACTOR: u32 = 20;

        if self.pending.is_empty() {
            return;
        }
        let before = self.start.elapsed();
        let cases = self
            .pending
            .iter()
            .filter_map(|run| suite::ci_case(&self.tests[run.test], run))
            .filter(|case| self.report_skipped || case.status() != ci::Status::Skipped);
        self.reporter.add(cases);
        let after = self.start.elapsed();

        // Base the pause on the shorter of the last two writes, because one slow write may be a
        // fluke. If the command is suspended for a minute in the middle of a write, that must not
        // hold back the results of the next 20 minutes.
        let write = after - before;
        self.next_flush = after + write.min(self.last_write) * PAUSE_FACTOR;
        self.last_write = write;

        for run in self.pending.drain(..) {
            self.progress.on_run_finished(&self.tests[run.test], &run);
        }
    }
}

impl Watcher for IncrementalReport<'_> {
    fn on_run_finished(&mut self, _: &TestCase, run: &RunResult) {
        // Leave a usage error to the end of the command, which reports it once for all jobs.
        if !is_usage_error(run) {
            self.pending.push(run.clone());
        }
    }

    fn on_line(&mut self, line: &str) {
        self.progress.on_line(line);
    }

    fn on_progress(&mut self, state: &SuiteState) {
        if self.start.elapsed() >= self.next_flush {
            self.flush();
        }
        self.progress.on_progress(state);
    }
}
