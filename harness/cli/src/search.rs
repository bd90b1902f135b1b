//! The progress display of `swelkie hunt` and `swelkie shrink`.

use std::path::Path;
use std::time::Duration;

use swelkie::Harness;
use swelkie::search::{Coverage, DEFAULT_RUNS, Event, Observer};
use swelkie_protocol::text::{counted, grouped};
use swelkie_protocol::units::{exact_duration, short_duration};
use swelkie_report::shell::quote;
use swelkie_report::summary::safe;

use crate::progress::ProgressLine;
use crate::signals::Signals;

/// Shows the progress of a search on stderr, and stops the search on a signal.
pub(crate) struct SearchProgress<'a> {
    line: ProgressLine,
    signals: &'a Signals,
}

impl SearchProgress<'_> {
    pub(crate) fn new(quiet: bool, signals: &Signals) -> SearchProgress<'_> {
        SearchProgress {
            line: ProgressLine::new(quiet),
            signals,
        }
    }

    /// Removes the status line.
    pub(crate) fn clear(&self) {
        self.line.clear();
    }
}

impl Observer for SearchProgress<'_> {
    fn on_event(&self, event: Event) {
        let line = &self.line;
        match event {
            Event::Profiling { recovery_wait } => line.set_status(|| match recovery_wait {
                Some(wait) => format!(
                    "profiling; this takes {} if the nodes never recover from an outage (skip with --recovery)",
                    exact_duration(wait)
                ),
                None => "profiling".to_owned(),
            }),
            Event::Prolonged { estimate } => line.info(&format!(
                "runs are slow, so the search takes about {} for up to {DEFAULT_RUNS} of them; \
                 --budget sets another time",
                rough_duration(estimate)
            )),
            Event::Searching { coverage, findings } => {
                line.set_status(|| headline(coverage, findings));
            }
            Event::Investigating { cause, report } => {
                line.info(&format!("shrinking {}; Ctrl-C keeps the smallest run so far", safe(cause)));
                if let Some(text) = report.example_of(cause) {
                    line.info(&format!("  {}", safe(text)));
                }
            }
            Event::Found { cause, after, directory } => {
                let after = short_duration(after);
                line.info(&format!("found a failure after {after}: {}", safe(cause)));
                if let Some(directory) = directory {
                    line.info(&format!("  stored in {}", safe(&directory.to_string_lossy())));
                }
            }
            Event::Line(text) => line.print(text),
            Event::Reproducing => line.set_status(|| "reproducing the failure".to_owned()),
            Event::Shrinking { runs, size } => line.set_status(|| format!("{runs} runs: {size}")),
        }
    }

    fn stop(&self) -> Option<i32> {
        self.signals.received()
    }
}

/// Formats an estimate in whole seconds, or from two minutes on in whole minutes.
fn rough_duration(time: Duration) -> String {
    match time.as_secs() {
        seconds @ ..120 => format!("{seconds} s"),
        seconds => format!("{} min", (seconds + 30) / 60),
    }
}

/// Returns the command that runs the regression test in `file`.
pub(crate) fn regression_command(harness: &Harness, file: &Path) -> String {
    format!("{} suite {}", harness.program_name(), quote(file))
}

/// Returns a headline such as `3 causes of failure in 412 runs`.
pub(crate) fn headline(coverage: &Coverage, findings: usize) -> String {
    let found = match findings as u64 {
        0 => "no failures".to_owned(),
        count => counted(count, "cause", "causes") + " of failure",
    };
    let runs = counted(coverage.runs, "run", "runs");
    match &coverage.undecided.first_headline {
        Some(reason) => {
            let undecided = grouped(coverage.undecided.runs);
            format!(
                "{found} in {runs}; {undecided} undecided ({})",
                safe(reason)
            )
        }
        None => format!("{found} in {runs}"),
    }
}
