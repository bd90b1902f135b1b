//! How far an experiment is: one line that is rewritten at a terminal, one line a minute
//! in a log.

use std::sync::atomic::{AtomicU64, Ordering};

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};

use crate::cli::screen;

/// Shows how far an experiment is.
pub struct ExperimentProgress {
    bar: ProgressBar,
    /// Not a terminal: lines now and then.
    log: bool,
    pieces: usize,
    minutes: AtomicU64,
}

impl ExperimentProgress {
    /// For an experiment of so many cells and thresholds.
    pub fn new(pieces: usize, quiet: bool) -> ExperimentProgress {
        let person = screen::person_at_stderr() && !quiet;
        let bar = ProgressBar::no_length();
        bar.set_draw_target(match person {
            true => ProgressDrawTarget::stderr_with_hz(10),
            false => ProgressDrawTarget::hidden(),
        });
        let style = ProgressStyle::with_template("{msg}, {human_pos} trials, {elapsed} gone");
        bar.set_style(style.expect("the template is valid"));
        ExperimentProgress {
            bar,
            log: !person && !quiet,
            pieces,
            minutes: AtomicU64::new(0),
        }
    }

    /// The piece of this number, counted from 0, begins.
    pub fn begin(&self, piece: usize) {
        self.bar.set_position(0);
        let message = format!("{} of {}", piece + 1, self.pieces);
        self.bar.set_message(message);
    }

    /// So many more trials of it.
    pub fn more(&self, trials: u64) {
        self.bar.inc(trials);
        let minutes = self.bar.elapsed().as_secs() / 60;
        if self.log && self.minutes.swap(minutes, Ordering::Relaxed) < minutes {
            eprintln!("{}, {minutes} min gone", self.bar.message());
        }
    }

    /// Takes the line off the screen.
    pub fn clear(&self) {
        self.bar.finish_and_clear();
    }
}
