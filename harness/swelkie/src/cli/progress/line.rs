//! One line on stderr that says how things stand: rewritten for a person at a terminal, and
//! in a log written anew each minute, so that nobody takes the program for dead.

use std::io::Write as _;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use indicatif::{ProgressBar, ProgressStyle};

use crate::cli::screen::person_at_stderr;

pub struct ProgressLine {
    bar: ProgressBar,
    /// Whether a person sits at the terminal.
    pub person: bool,
    quiet: bool,
    /// Minutes that a log was told about.
    minutes: AtomicU64,
}

impl ProgressLine {
    pub fn new(quiet: bool) -> ProgressLine {
        let person = person_at_stderr() && !quiet;
        let bar = match person {
            true => ProgressBar::new_spinner(),
            false => ProgressBar::hidden(),
        };
        let style = ProgressStyle::with_template("{wide_msg}");
        ProgressLine {
            bar: bar.with_style(style.expect("the template is valid")),
            person,
            quiet,
            minutes: AtomicU64::new(0),
        }
    }

    /// How things stand now.
    pub fn stands(&self, how: impl FnOnce() -> String) {
        if self.person {
            self.bar.set_message(how());
            return;
        }
        let minutes = self.elapsed().as_secs() / 60;
        if self.minutes.swap(minutes, Ordering::Relaxed) < minutes {
            self.say(&how());
        }
    }

    /// Since when there is this line.
    pub fn elapsed(&self) -> Duration {
        self.bar.elapsed()
    }

    /// A line that stays. If nobody reads it, so be it.
    pub fn say(&self, line: &str) {
        if !self.quiet {
            self.print(line);
        }
    }

    /// A line that was asked for, and stays.
    pub fn print(&self, line: &str) {
        self.bar.suspend(|| {
            let _ = writeln!(std::io::stderr(), "{line}");
        });
    }

    /// Takes it off the screen.
    pub fn clear(&self) {
        self.bar.finish_and_clear();
    }
}
