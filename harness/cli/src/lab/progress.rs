//! The progress of an experiment: a status line on a terminal, or occasional lines in a log.

use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use swelkie_engine::Progress;

use crate::progress::SlownessNotes;
use crate::terminal;

/// The number of seconds without output after which the status is printed, if stderr is not a
/// terminal.
const LOG_INTERVAL: u64 = 20;

/// The time between two updates of the status line on a terminal, even if no trial has finished.
const TICK: Duration = Duration::from_millis(500);

/// The progress display of an experiment.
pub(crate) struct ExperimentProgress {
    bar: ProgressBar,
    /// `true` to print the status as lines, because stderr is not a terminal.
    is_logged: bool,
    quiet: bool,
    tasks: usize,
    /// The elapsed seconds at the last line of output.
    last_line: AtomicU64,
    notes: Mutex<SlownessNotes>,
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
            last_line: AtomicU64::new(0),
            notes: Mutex::default(),
        }
    }

    /// Starts the task at `index`, counted from 0.
    pub(crate) fn start_task(&self, index: usize) {
        self.bar.set_position(0);
        self.bar.set_message(self.describe_task(index));
        if !self.bar.is_hidden() {
            self.bar.enable_steady_tick(TICK);
        }
    }

    /// Shows how far the task at `index` has come.
    pub(crate) fn show_status(&self, index: usize, status: &str) {
        let task = self.describe_task(index);
        self.bar.set_message(format!("{task}, {status}"));
    }

    /// Explains why the `run` of a program with this `setting` is slow, if it is.
    pub(crate) fn show_run(&self, setting: &str, run: &Progress) {
        let mut notes = self.notes.lock().expect("printing a note does not panic");
        notes.update(run, Some(setting), |note| self.print(note));
        self.log_status();
    }

    /// Prints a line that stays above the status line.
    pub(crate) fn print(&self, line: &str) {
        self.last_line
            .store(self.bar.elapsed().as_secs(), Ordering::Relaxed);
        if !self.quiet {
            self.bar.suspend(|| eprintln!("{line}"));
        }
    }

    /// Hides the status line while `action` prints something.
    pub(crate) fn suspend<T>(&self, action: impl FnOnce() -> T) -> T {
        self.bar.suspend(action)
    }

    fn describe_task(&self, index: usize) -> String {
        match self.tasks {
            1 => "measuring".to_owned(),
            tasks => format!("measuring part {} of {tasks}", index + 1),
        }
    }

    /// Adds completed trials to the current task.
    pub(crate) fn add_trials(&self, trials: u64) {
        self.bar.inc(trials);
        self.log_status();
    }

    /// Prints the status as a line, if stderr is not a terminal and has been silent for a while.
    fn log_status(&self) {
        let seconds = self.bar.elapsed().as_secs();
        let due = self.last_line.load(Ordering::Relaxed) + LOG_INTERVAL;
        // Of the threads that find a line due, only the first prints it.
        if self.is_logged && seconds >= due && self.last_line.swap(seconds, Ordering::Relaxed) < due
        {
            eprintln!("{}, {seconds} s elapsed", self.bar.message());
        }
    }
}

/// Removes the status line, also before an error is printed.
impl Drop for ExperimentProgress {
    fn drop(&mut self) {
        self.bar.finish_and_clear();
    }
}
