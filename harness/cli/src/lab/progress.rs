//! The progress of an experiment: a status line on a terminal, or one line per minute in a log.

use std::sync::atomic::{AtomicU64, Ordering};

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use swelkie_lab::threshold::Threshold;

use crate::terminal;

/// The progress display of an experiment.
pub(crate) struct ExperimentProgress {
    bar: ProgressBar,
    /// `true` to print a line per minute, because stderr is not a terminal.
    is_logged: bool,
    quiet: bool,
    tasks: usize,
    /// The elapsed minutes at the last update in a log.
    minutes: AtomicU64,
}

impl ExperimentProgress {
    /// Creates a display for an experiment with `tasks` cells and threshold searches in total.
    pub(crate) fn new(tasks: usize, quiet: bool) -> ExperimentProgress {
        let is_interactive = terminal::is_stderr_interactive() && !quiet;
        let target = if is_interactive {
            ProgressDrawTarget::stderr_with_hz(10)
        } else {
            ProgressDrawTarget::hidden()
        };
        let style = ProgressStyle::with_template("{msg}, {human_pos} trials, {elapsed} elapsed")
            .expect("the template is valid");

        ExperimentProgress {
            bar: ProgressBar::with_draw_target(None, target).with_style(style),
            is_logged: !is_interactive && !quiet,
            quiet,
            tasks,
            minutes: AtomicU64::new(0),
        }
    }

    /// Starts the task at `index`, counted from 0.
    pub(crate) fn start_task(&self, index: usize) {
        self.bar.set_position(0);
        self.bar.set_message(self.describe_task(index));
    }

    /// Shows the range so far of the search that is the task at `index`.
    pub(crate) fn show_range(&self, index: usize, so_far: &Threshold) {
        let task = self.describe_task(index);
        let parameter = &so_far.parameter;
        self.bar
            .set_message(format!("{task}, smallest {parameter} so far: {so_far}"));
    }

    /// Prints a line that stays above the status line.
    pub(crate) fn print(&self, line: &str) {
        if !self.quiet {
            self.bar.suspend(|| eprintln!("{line}"));
        }
    }

    fn describe_task(&self, index: usize) -> String {
        format!("measuring {} of {}", index + 1, self.tasks)
    }

    /// Adds completed trials to the current task.
    pub(crate) fn add_trials(&self, trials: u64) {
        self.bar.inc(trials);
        let minutes = self.bar.elapsed().as_secs() / 60;
        if self.is_logged && self.minutes.swap(minutes, Ordering::Relaxed) < minutes {
            eprintln!("{}, {minutes} min elapsed", self.bar.message());
        }
    }
}

/// Removes the status line, also before an error is printed.
impl Drop for ExperimentProgress {
    fn drop(&mut self) {
        self.bar.finish_and_clear();
    }
}
