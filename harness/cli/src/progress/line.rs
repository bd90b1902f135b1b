//! A status line on stderr. On a terminal it is updated in place. If stderr is not interactive, as
//! in the log of a CI job, it is printed once per minute, to show that the program is still
//! running.

use std::io::Write as _;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use indicatif::{ProgressBar, ProgressStyle};

use crate::terminal::is_stderr_interactive;

/// The number of positions of a bar.
const BAR_STEPS: u64 = 1000;

/// A status line, above which permanent lines can be printed.
pub(crate) struct ProgressLine {
    bar: ProgressBar,
    /// `true` if the line is shown on a terminal.
    pub is_interactive: bool,
    quiet: bool,
    /// The elapsed minutes at the last update in a log.
    minutes: AtomicU64,
}

impl ProgressLine {
    pub(crate) fn new(quiet: bool) -> ProgressLine {
        let is_interactive = is_stderr_interactive() && !quiet;
        let bar = if is_interactive {
            ProgressBar::new_spinner()
        } else {
            ProgressBar::hidden()
        };
        let style = ProgressStyle::with_template("{wide_msg}").expect("the template is valid");

        ProgressLine {
            bar: bar.with_style(style),
            is_interactive,
            quiet,
            minutes: AtomicU64::new(0),
        }
    }

    /// Puts a bar before the status on a terminal.
    pub(crate) fn add_bar(&self) {
        let style = ProgressStyle::with_template("[{bar:16}] {wide_msg}");
        let style = style.expect("the template is valid").progress_chars("=> ");
        self.bar.set_style(style);
        self.bar.set_length(BAR_STEPS);
    }

    /// Fills the bar up to `fraction`, from 0 to 1.
    pub(crate) fn set_fraction(&self, fraction: f64) {
        self.bar.set_position((fraction * BAR_STEPS as f64) as u64);
    }

    /// Updates the status. `status` is called only if the result will be shown.
    pub(crate) fn set_status(&self, status: impl FnOnce() -> String) {
        if self.is_interactive {
            self.bar.set_message(status());
            return;
        }
        let minutes = self.elapsed().as_secs() / 60;
        if self.minutes.swap(minutes, Ordering::Relaxed) < minutes {
            self.info(&status());
        }
    }

    /// Returns the time since the line was created.
    pub(crate) fn elapsed(&self) -> Duration {
        self.bar.elapsed()
    }

    /// Prints a permanent line above the status, unless `--quiet` is set.
    pub(crate) fn info(&self, line: &str) {
        if !self.quiet {
            self.print(line);
        }
    }

    /// Prints a permanent line above the status, even with `--quiet`. Write errors are ignored.
    pub(crate) fn print(&self, line: &str) {
        self.bar.suspend(|| {
            let _ = writeln!(std::io::stderr(), "{line}");
        });
    }

    /// Removes the status line.
    pub(crate) fn clear(&self) {
        self.bar.finish_and_clear();
    }
}
