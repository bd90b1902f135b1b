//! Plays rungs and tells whoever wants to know, for suites, sweeps and comparisons.

use std::time::{Duration, Instant};

use crate::suite::{self, Case, Rung, SuiteLimits, SuiteState, Watcher};
use swelkie_report::ci;

use crate::cli::arguments::{CiOutput, Sweeping};
use crate::cli::progress::SuiteProgress;
use crate::cli::reporter::Reporter;
use crate::cli::signals::Signals;
use crate::cli::{Failure, cores, print, screen, shrink};

/// What is to be played.
pub struct Suite {
    pub name: String,
    pub rungs: Vec<Rung>,
    pub budget: Option<Duration>,
}

/// How it is played, and who is told.
pub struct PlayOptions<'a> {
    pub telling: &'a CiOutput,
    pub sweeping: &'a Sweeping,
    pub fail_fast: bool,
    /// Whether CI systems hear of runs that were left out.
    pub skipped: bool,
    /// Whether what is shown needs the reports of runs that are valid.
    pub reports: bool,
    pub json: bool,
    pub quiet: bool,
}

/// What came of it.
pub struct Played {
    pub cases: Vec<Case>,
    /// The signal that ended it.
    pub signal: Option<i32>,
    pub wall: Duration,
}

/// Cases are told as they end, so that half of them are if the program is killed.
struct Watchers<'a>(&'a mut SuiteProgress, &'a mut Reporter);

impl Watcher for Watchers<'_> {
    fn ended(&mut self, rung: &Rung, case: &Case) {
        self.0.ended(rung, case);
        if self.1.listens() {
            suite::result(rung, case)
                .into_iter()
                .for_each(|case| self.1.add(case));
        }
    }

    fn line(&mut self, line: &str) {
        self.0.line(line);
    }

    fn stands(&mut self, standing: &SuiteState) {
        self.0.stands(standing);
    }
}

impl Suite {
    /// Plays it and prints what `show` makes of it, with colours or without. Returns the
    /// exit status.
    #[expect(clippy::disallowed_methods, reason = "says how long it took")]
    pub fn play(
        &self,
        options: &PlayOptions,
        mut progress: SuiteProgress,
        show: impl FnOnce(&Played, bool) -> String,
    ) -> Result<u8, Failure> {
        let start = Instant::now();
        let mut reporter = Reporter::new(options.telling, &self.name, options.json)?;
        let signals = Signals::install()?;
        let limits = SuiteLimits {
            jobs: options.sweeping.jobs.unwrap_or_else(cores),
            budget: self.budget,
            fail_fast: options.fail_fast,
            reports: options.reports || reporter.listens(),
            stop: &|| signals.came(),
        };
        let mut watcher = Watchers(&mut progress, &mut reporter);
        let cases = suite::play(&self.rungs, &limits, &mut watcher);
        progress.clear();
        let played = Played {
            cases,
            signal: signals.came(),
            wall: start.elapsed(),
        };
        let status = suite::exit_status(&played.cases, played.signal);
        if options.json {
            print(&ci::inert_json(&show(&played, false)))?;
        } else if status != 0 || !options.quiet {
            print(&show(&played, screen::color_on_stdout()))?;
        } else {
            for cases in played.cases.chunk_by(|one, next| one.rung == next.rung) {
                screen::warn_all(&suite::named_warnings(&self.rungs[cases[0].rung], cases));
            }
        }
        let mut told = suite::results(&self.name, &self.rungs, &played.cases);
        told.cases
            .retain(|case| options.skipped || case.status() != ci::Status::Skipped);
        reporter.finish_with(told);
        let mut judged = played.cases.iter().filter_map(Case::judged);
        let invalid = judged.find(|judged| judged.exit_status == 1 && judged.unmet.is_some());
        if let Some(directory) = invalid.and_then(|judged| judged.directory.as_deref())
            && options.sweeping.shrink
            && played.signal.is_none()
        {
            return shrink::after(directory, status);
        }
        Ok(status)
    }

    /// What came of it, for scripts.
    pub fn json(&self, played: &Played) -> String {
        let Played {
            cases,
            signal,
            wall,
        } = played;
        let json = suite::json(&self.name, &self.rungs, cases, *signal, *wall);
        format!("{json:#}\n")
    }
}
