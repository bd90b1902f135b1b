//! The progress of a suite or a sweep, which is one test with many seeds. A terminal shows a bar
//! and the running tests, with the failed runs above them. If stderr is not interactive, a suite
//! prints one line per finished run.

use std::time::Duration;

use itertools::Itertools as _;
use swelkie::RunSpec;
use swelkie::suite::{
    RunOutcome, RunResult, Seeds, SuiteState, TestCase, Watcher, format_run_line,
};
use swelkie_protocol::Time;
use swelkie_protocol::text::excerpt;
use swelkie_protocol::units::exact_duration;

use super::completion::Completion;
use super::{
    MAX_NAME_LENGTH, ProgressLine, SlownessNotes, describe_stage, opening_line, status_line,
};

/// The length at which the status line is truncated.
const MAX_STATUS_LENGTH: usize = 1000;

/// The runs that get a permanent line when they finish.
#[derive(Clone, Copy, PartialEq, Eq)]
enum ListedRuns {
    All,
    Failed,
}

/// The progress display of a suite or a sweep.
pub(crate) struct SuiteProgress {
    line: ProgressLine,
    listed: ListedRuns,
    /// `true` in a comparison, where a lost value or a missed limit is not a failure.
    is_comparison: bool,
    /// The total number of runs, or `None` if it is limited only by time.
    total: Option<u64>,
    /// The number of finished runs that have a verdict, and have failed.
    failed: u64,
    tests: Vec<TestCase>,
    completion: Completion,
    notes: SlownessNotes,
}

impl SuiteProgress {
    fn new(line: ProgressLine, listed: ListedRuns, tests: &[TestCase]) -> SuiteProgress {
        let completion = Completion::new(tests);
        if completion.has_end() {
            line.add_bar();
        }
        SuiteProgress {
            line,
            listed,
            is_comparison: false,
            total: tests.iter().map(TestCase::len).sum(),
            failed: 0,
            tests: tests.to_vec(),
            completion,
            notes: SlownessNotes::default(),
        }
    }

    /// Creates the display of a suite, and prints its opening line.
    pub(crate) fn suite(name: &str, tests: &[TestCase], quiet: bool) -> SuiteProgress {
        let total: Option<u64> = tests.iter().map(TestCase::len).sum();
        let line = ProgressLine::new(quiet);
        line.info(&suite_opening_line(name, tests, total));

        // On a terminal, the status line already counts the runs that passed.
        let listed = if line.is_interactive {
            ListedRuns::Failed
        } else {
            ListedRuns::All
        };
        SuiteProgress::new(line, listed, tests)
    }

    /// Creates the display of a comparison, and prints its opening line.
    pub(crate) fn comparison(name: &str, tests: &[TestCase], quiet: bool) -> SuiteProgress {
        let mut progress = SuiteProgress::suite(name, tests, quiet);
        progress.is_comparison = true;
        progress
    }

    /// Creates the display of a sweep, and prints its opening line.
    pub(crate) fn sweep(spec: &RunSpec, test: &TestCase, quiet: bool) -> SuiteProgress {
        let runs = match (test.len(), test.seeds.duration()) {
            (Some(1), _) => "1 run".to_owned(),
            (Some(count), _) if matches!(test.seeds, Seeds::List(_)) => format!("{count} runs"),
            (Some(count), _) => format!("{count} runs with consecutive seeds"),
            (None, Some(duration)) => format!("consecutive seeds for {}", exact_duration(duration)),
            (None, None) => "consecutive seeds until interrupted".to_owned(),
        };
        let line = ProgressLine::new(quiet);
        line.info(&format!("{}, {runs}", opening_line(spec)));
        SuiteProgress::new(line, ListedRuns::Failed, std::slice::from_ref(test))
    }

    /// Removes the status line.
    pub(crate) fn clear(&self) {
        self.line.clear();
    }

    /// Formats a status such as
    /// `2 of 6 runs · 3c partitions · running 7.3s of 20s · 1234 messages · 3d efficient`.
    fn format_status(&self, state: &SuiteState) -> String {
        let mut parts = match self.total {
            Some(1) => Vec::new(),
            Some(total) => vec![format!("{} of {total} runs", state.done)],
            None => vec![format!("{} runs", state.done)],
        };
        if self.failed > 0 && !self.is_comparison {
            parts.push(format!("{} failed", self.failed));
        }

        // There is room for the details of one run. Choose the oldest, which the user is most
        // likely to be waiting for.
        let mut names = state
            .active
            .iter()
            .map(|run| &self.tests[run.test].name)
            .unique();
        parts.extend(names.next().cloned());
        if let Some(run) = state.active.first()
            && let Some(progress) = &run.progress
        {
            let spec = &self.tests[run.test].spec;
            if spec.sim() {
                // The rest of a simulation's status changes too quickly to read.
                parts.push(describe_stage(progress, spec.time_limit()));
                parts.push(format!("{} messages", progress.messages));
            } else {
                parts.push(status_line(progress, spec.nodes().len(), spec.time_limit()));
            }
        }
        parts.extend(names.cloned());
        excerpt(parts.join(" · "), MAX_STATUS_LENGTH)
    }
}

impl Watcher for SuiteProgress {
    fn on_run_finished(&mut self, test: &TestCase, run: &RunResult) {
        // A run that never started is no progress. The summary says why it was skipped.
        if matches!(run.outcome, RunOutcome::Skipped(_)) {
            return;
        }

        self.failed += u64::from(run.failed() && !run.is_undecided());
        let is_measurement = self.is_comparison && run.is_measurement();
        if is_measurement {
            // The table has the figures, so the line only shows progress.
            if self.listed == ListedRuns::All {
                let name = excerpt(&test.name, MAX_NAME_LENGTH);
                self.line.info(&format!("done    {name}, {}", run.name()));
            }
        } else if run.failed() || self.listed == ListedRuns::All {
            self.line.info(&format_run_line(test, run));
        }
    }

    fn on_line(&mut self, line: &str) {
        self.line.print(line);
    }

    fn on_progress(&mut self, state: &SuiteState) {
        for run in state.active {
            if let Some(progress) = &run.progress {
                let name = (self.tests.len() > 1).then_some(self.tests[run.test].name.as_str());
                self.notes
                    .update(progress, name, |note| self.line.info(note));
            }
        }

        let active = state.active.iter().map(|run| {
            let elapsed = run.progress.as_ref().map(|progress| progress.elapsed);
            (
                run.test,
                Duration::from_nanos(elapsed.map_or(0, Time::nanos)),
            )
        });
        let fraction = self
            .completion
            .fraction(self.line.elapsed(), state.done, active);
        self.line.set_fraction(fraction);
        self.line.set_status(|| self.format_status(state));
    }
}

/// Formats an opening line, such as
/// `my node: 3 tests, 63 runs (60 simulated; 3 live, at least 30s)`.
fn suite_opening_line(name: &str, tests: &[TestCase], total: Option<u64>) -> String {
    let name = excerpt(name, MAX_NAME_LENGTH);
    let test_count = match tests.len() {
        1 => String::new(),
        count => format!("{count} tests, "),
    };
    let runs = match total {
        Some(1) => "1 run".to_owned(),
        Some(total) => format!("{total} runs"),
        None => "runs".to_owned(),
    };
    format!(
        "{name}: {test_count}{runs} ({})",
        format_runs_by_mode(tests)
    )
}

/// Formats the numbers of simulated and live runs, such as `60 simulated; 3 live, at least 30s`.
fn format_runs_by_mode(tests: &[TestCase]) -> String {
    let (simulated, live): (Vec<&TestCase>, Vec<&TestCase>) =
        tests.iter().partition(|test| test.spec.sim());

    let mut parts = Vec::new();
    if !simulated.is_empty() {
        parts.push(match run_count(&simulated) {
            Some(count) => format!("{count} simulated"),
            None => "simulated until time runs out".to_owned(),
        });
    }
    if !live.is_empty() {
        let min_time = exact_duration(live.iter().copied().map(min_wall_time).sum());
        parts.push(match run_count(&live) {
            Some(count) => format!("{count} live, at least {min_time}"),
            None => format!("some live, at least {min_time}"),
        });
    }
    parts.join("; ")
}

/// Returns the total number of runs, or `None` if a test is limited only by time.
fn run_count(tests: &[&TestCase]) -> Option<u64> {
    tests.iter().map(|test| test.len()).sum()
}

/// Returns a lower bound on the wall time of a live test.
fn min_wall_time(test: &TestCase) -> Duration {
    match test.len().and_then(|runs| u32::try_from(runs).ok()) {
        Some(runs) => test.spec.time_limit().saturating_mul(runs),
        None => test.seeds.duration().unwrap_or(Duration::MAX),
    }
}
