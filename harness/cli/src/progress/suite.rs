//! The progress of a suite or a sweep. A terminal shows a status line with the failed runs above
//! it. A log of a suite gets one line per finished run.

use std::time::Duration;

use swelkie::RunSpec;
use swelkie_protocol::units::{exact_duration, short_duration};

use super::{ProgressLine, opening_line, status_line};
use swelkie::suite::{RunResult, SuiteState, TestCase, Watcher, format_run_line};

/// The progress display of a suite or a sweep.
pub(crate) struct SuiteProgress {
    line: ProgressLine,
    /// `true` if a log gets a line for every run, not only for failed runs.
    log_every_run: bool,
    /// The total number of runs, or `None` if it is limited only by time.
    total: Option<u64>,
}

impl SuiteProgress {
    /// Creates the display of a suite, and prints its opening line.
    pub(crate) fn suite(name: &str, tests: &[TestCase], quiet: bool) -> SuiteProgress {
        let total: Option<u64> = tests.iter().map(TestCase::len).sum();
        SuiteProgress::new(&suite_opening_line(name, tests, total), total, quiet, true)
    }

    /// Creates the display of a sweep, and prints its opening line.
    pub(crate) fn sweep(spec: &RunSpec, test: &TestCase, quiet: bool) -> SuiteProgress {
        let runs = match (test.len(), test.seeds.duration()) {
            (Some(1), _) => "1 run".to_owned(),
            (Some(count), _) => format!("{count} runs with consecutive seeds"),
            (None, Some(duration)) => format!("consecutive seeds for {}", exact_duration(duration)),
            (None, None) => "consecutive seeds until interrupted".to_owned(),
        };
        let opening = format!("{}, {runs}", opening_line(spec));
        SuiteProgress::new(&opening, test.len(), quiet, false)
    }

    fn new(opening: &str, total: Option<u64>, quiet: bool, log_every_run: bool) -> SuiteProgress {
        let line = ProgressLine::new(quiet);
        line.info(opening);
        SuiteProgress {
            line,
            log_every_run,
            total,
        }
    }

    /// Removes the status line.
    pub(crate) fn clear(&self) {
        self.line.clear();
    }

    fn format_status(&self, state: &SuiteState) -> String {
        let of_total = self
            .total
            .map_or_else(String::new, |total| format!(" of {total}"));
        let mut parts = vec![format!("{}{of_total} runs", state.done)];
        if state.failed > 0 {
            parts.push(format!("{} failed", state.failed));
        }
        match state.live {
            Some((test, seed, progress)) => {
                let spec = &test.spec;
                let status = status_line(progress, spec.nodes().len(), spec.time_limit());
                parts.push(format!("{}, seed {seed}: {status}", test.name));
            }
            None => parts.push(short_duration(self.line.elapsed())),
        }
        swelkie_protocol::text::excerpt(parts.join(" · ").as_bytes(), 1000)
    }
}

impl Watcher for SuiteProgress {
    fn on_run_finished(&mut self, test: &TestCase, run: &RunResult) {
        if run.failed() || self.log_every_run && !self.line.is_interactive {
            self.line.info(&format_run_line(test, run));
        }
    }

    fn on_line(&mut self, line: &str) {
        self.line.print(line);
    }

    fn on_progress(&mut self, state: &SuiteState) {
        self.line.set_status(|| self.format_status(state));
    }
}

/// Formats an opening line, such as
/// `my node: 3 tests, 63 runs (60 simulated; 3 live, at least 30s)`.
fn suite_opening_line(name: &str, tests: &[TestCase], total: Option<u64>) -> String {
    let name = swelkie_protocol::text::excerpt(name.as_bytes(), 80);
    let (simulated, live): (Vec<&TestCase>, Vec<&TestCase>) =
        tests.iter().partition(|test| test.spec.sim());
    let count = |tests: &[&TestCase]| tests.iter().map(|test| test.len()).sum::<Option<u64>>();
    let min_time: Duration = live.iter().map(|test| min_wall_time(test)).sum();
    let live = (!live.is_empty()).then(|| {
        let count = count(&live).map_or("some".to_owned(), |count| count.to_string());
        format!("{count} live, at least {}", exact_duration(min_time))
    });
    let simulated = (!simulated.is_empty()).then(|| match count(&simulated) {
        Some(count) => format!("{count} simulated"),
        None => "simulated until time runs out".to_owned(),
    });
    let parts: Vec<String> = simulated.into_iter().chain(live).collect();
    let test_count = match tests.len() {
        1 => String::new(),
        count => format!("{count} tests, "),
    };
    let runs = match total {
        Some(1) => "1 run".to_owned(),
        Some(total) => format!("{total} runs"),
        None => "runs".to_owned(),
    };
    format!("{name}: {test_count}{runs} ({})", parts.join("; "))
}

/// Returns a lower bound on the wall time of a live test.
fn min_wall_time(test: &TestCase) -> Duration {
    let runs = test.len().and_then(|runs| u32::try_from(runs).ok());
    let runs = runs.map(|runs| test.spec.time_limit().saturating_mul(runs));
    runs.or(test.seeds.duration()).unwrap_or(Duration::MAX)
}
