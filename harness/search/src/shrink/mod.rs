//! Minimizes a failing run while it keeps failing with the same cause.
//!
//! Shrinking repeats a list of steps, each of which tries smaller candidates and keeps one that
//! fails. Random choices make that hard: a run with one message fewer draws other latencies and
//! losses, and a run with a lower rate draws other operations. Some steps therefore first write
//! what happened into the schedule, and then remove single operations and messages from it.
//!
//! | in the original run | in the small run |
//! |---|---|
//! | random operations | a list of operations, or a lower rate if the list would be too long |
//! | random losses, duplicates and delays | a few faults that affect one message each |
//! | a fault that starts at each event | a fault that starts at some of those events |
//! | a fault that lasts until an event | a fault that lasts for a fixed time |
//! | a fault on whole links | a fault on one type of message on one link, if that is enough |
//!
//! | module | responsibility |
//! |---|---|
//! | `shrinker` | the order of the steps, and delta debugging |
//! | `reduce`, `times` | candidates with simpler faults, options and times |
//! | `recording`, `messages` | candidates that list operations and affected messages |
//! | `regression` | saves the original run as a regression test |
//! | `trials` | runs candidates |
//!
//! If the result is still large, simulated candidates are also tried with other seeds. A live
//! candidate is always retried, because it may fail only intermittently.
//!
//! A live run is first tried in simulation, where shrinking is faster.
//!
//! A program may build a tree or choose a hub by the names of the nodes. When a node is removed,
//! the others are therefore renumbered, which gives a cluster that `--node-count` could have
//! started. Names that start at `n1`, as in Maelstrom, still start there, and other names are kept.

mod messages;
mod outage;
mod recording;
mod reduce;
mod regression;
mod setup;
mod shrinker;
mod times;
mod trials;

use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fmt, io};

use swelkie_protocol::text::counted;
use swelkie_protocol::units::exact_duration;
use swelkie_spec::{InputFile, RunSpec, UsageError};
use swelkie_store::paths::relative_to_current_dir;
use swelkie_store::report::Report;
use swelkie_store::{RunError, regular_file};

use self::trials::Confirmation;
use super::observer::{Event, Observer};
use super::trial::{Evidence, SearchOptions};
use crate::runner::Runner;

pub(super) use regression::save_regression_test;
pub use setup::FailingRun;
pub(super) use setup::Setup;
pub(super) use trials::{Trials, shows_cause};

/// The file name of the regression test, in the directory of the original run.
const REGRESSION_TEST: &str = "regression.toml";
/// The name of an empty file, which marks the directory of a run that is a result of shrinking.
const MINIMIZED: &str = "minimized";

/// The longest time for shrinking, unless the user has set a budget.
pub(super) const MAX_SHRINKING_TIME: Duration = Duration::from_secs(300);

/// The reason why a run was not shrunk.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ShrinkError {
    /// The run in this directory has no failure.
    #[error("cannot shrink {}: the run is not invalid", .0.display())]
    NotInvalid(PathBuf),
    /// The run's `faults.toml` cannot be read.
    #[error("cannot shrink {}: cannot read faults.toml: {error}", .directory.display())]
    UnreadableSchedule {
        /// The directory of the run.
        directory: PathBuf,
        /// The error from reading the file.
        error: io::Error,
    },
    /// The stored specification is no longer valid, for example because its program was removed.
    #[error("cannot shrink {}: {error}", .directory.display())]
    InvalidSpec {
        /// The directory of the run.
        directory: PathBuf,
        /// The error from planning the run.
        error: Box<UsageError>,
    },
    /// The budget was exhausted before the failure occurred again.
    #[error(
        "cannot reproduce {cause} within the budget of {}\n\
         help: allow time for several runs with a larger --budget",
        exact_duration(*.budget)
    )]
    BudgetTooShort {
        /// The key of the cause.
        cause: String,
        /// The wall-time limit.
        budget: Duration,
    },
    /// No repetition of the run failed with the same cause.
    #[error(
        "cannot reproduce {cause} in {runs} runs\nhelp: {}",
        if *.is_simulated {
            "check whether the program is deterministic with `swelkie doctor audit`"
        } else {
            "the timing of live runs varies, so try again"
        }
    )]
    NotReproduced {
        /// The key of the cause.
        cause: String,
        /// The number of repetitions.
        runs: u64,
        /// `true` if the original run was simulated.
        is_simulated: bool,
    },
    /// The observer stopped the search with this signal before the failure occurred again.
    #[error("interrupted before a smaller run was found")]
    Interrupted(i32),
    /// The harness failed during shrinking, for example because the disk is full.
    #[error("{error}")]
    Aborted {
        /// The failure.
        error: RunError,
        /// The result until then.
        shrunk: Box<Shrunk>,
    },
    /// The failing run could not be repeated, or the regression test could not be written.
    #[error(transparent)]
    Run(#[from] RunError),
}

/// The failure of a stored run.
#[derive(Debug)]
pub struct StoredFailure<'a> {
    /// The directory of the run.
    pub directory: &'a Path,
    /// The key of the cause that a smaller run must show.
    pub cause: &'a str,
    /// The specification of the run, with paths that are valid in the current directory.
    pub spec: RunSpec,
    /// The directory in which the user started the run.
    pub project: PathBuf,
}

/// Reproduces a stored run, saves it as `regression.toml` in the run's directory, and minimizes it.
/// Saves no test if the run is already a result of shrinking.
///
/// # Errors
/// Returns an error if the failure cannot be reproduced, or if the harness fails.
pub fn shrink(
    run: &StoredFailure,
    runner: &dyn Runner,
    options: &SearchOptions,
    observer: &dyn Observer,
) -> Result<Shrunk, ShrinkError> {
    let setup = stored_setup(run, runner)?;
    let is_simulated = setup.spec.sim();
    let limit = options.limit(&setup.spec, MAX_SHRINKING_TIME);
    let jobs = options.jobs(&setup.spec);
    let trials = Trials::new(run.cause, runner, jobs, limit, observer);

    observer.on_event(Event::Reproducing);
    let reproduced = trials.reproduce(setup);
    // Check for an interrupt first, because it also looks like a failure to reproduce.
    if let Some(signal) = observer.stop() {
        return Err(ShrinkError::Interrupted(signal));
    }
    let Some(original) = reproduced? else {
        let cause = run.cause.to_owned();
        if trials.should_stop() {
            let budget = limit.max;
            return Err(ShrinkError::BudgetTooShort { cause, budget });
        }
        return Err(ShrinkError::NotReproduced {
            cause,
            runs: trials.runs(),
            is_simulated,
        });
    };

    let mut regression_test = None;
    if !run.directory.join(MINIMIZED).exists() {
        let file = relative_to_current_dir(run.directory).join(REGRESSION_TEST);
        let saved = save_regression_test(&original, run.cause, &file, &run.project, runner);
        regression_test = Some(saved.map_err(RunError::Store)?);
    }

    let (mut shrunk, error) = Shrunk::find(original, trials);
    shrunk.regression_test = regression_test;
    match error {
        Some(error) => Err(ShrinkError::Aborted {
            error,
            shrunk: Box::new(shrunk),
        }),
        None => Ok(shrunk),
    }
}

/// Stores the `evidence` of a minimized run as a run of `spec`, and makes it the latest run.
///
/// The run is marked as a result of shrinking. The user may shrink it further, but it must not
/// become a regression test, which a repaired program could fail.
pub(super) fn store_minimized(
    evidence: &Evidence,
    spec: &RunSpec,
    runner: &dyn Runner,
) -> Result<Report, RunError> {
    let mut report = evidence.store(spec.clone(), runner)?;
    if let Some(directory) = &report.run.directory {
        regular_file::write(&directory.join(MINIMIZED), "")?;
    }
    runner.present(spec, &mut report)?;
    Ok(report)
}

/// Returns the setup of a stored run, with the faults that it had, whether scheduled or random.
fn stored_setup(run: &StoredFailure, runner: &dyn Runner) -> Result<Setup, ShrinkError> {
    let path = run.directory.join("faults.toml");
    let schedule = regular_file::read_to_string(&path).map_err(|error| {
        let directory = run.directory.to_owned();
        ShrinkError::UnreadableSchedule { directory, error }
    })?;

    let spec = RunSpec {
        faults: Some(InputFile::from_text(path, schedule).into()),
        nemesis: None,
        ..run.spec.clone()
    };
    Setup::plan(&spec, runner).map_err(|error| ShrinkError::InvalidSpec {
        directory: run.directory.to_owned(),
        error: Box::new(error),
    })
}

/// A failing run, and the smallest run found that fails with the same cause.
///
/// It is displayed as both sizes, such as
/// `3 faults, 5 nodes, 413 operations → kill n1, 2 nodes, 6 operations (71 runs)`.
#[derive(Debug)]
pub struct Shrunk {
    /// The key of the cause that both runs show, such as `lost/not-retried`.
    pub cause: String,
    /// The run that shrinking started from.
    pub original: FailingRun,
    /// The smallest run found.
    pub minimized: FailingRun,
    /// The specification of the minimized run.
    pub spec: RunSpec,
    /// The path of a self-contained suite file that repeats the original run, if [`shrink`] has
    /// saved one.
    pub regression_test: Option<PathBuf>,
    /// `false` if shrinking stopped early, so that a smaller run may exist.
    pub is_complete: bool,
    /// `false` if there was no time to repeat the minimized run with as long a wait as the original
    /// had, in which case its nodes may only be slow.
    pub is_confirmed: bool,
    /// The number of runs that shrinking needed. Unless a time limit ended shrinking, it is the
    /// same for any number of jobs.
    pub runs: u64,
}

impl Shrunk {
    /// Shrinks `original`.
    ///
    /// Also returns the error that stopped shrinking, if any.
    pub(super) fn find(original: FailingRun, mut trials: Trials) -> (Shrunk, Option<RunError>) {
        let start = trials.prepare(&original);
        let mut smaller = shrinker::shrink(&trials, &start);
        let mut is_complete = !trials.should_stop();
        let mut is_confirmed = true;
        if let Some(run) = &mut smaller {
            match trials.confirm(run) {
                Confirmation::Confirmed(evidence) => {
                    // Keep the candidate's own report if the run that confirmed it had a longer
                    // recovery. The additional final reads of that run would inflate the number of
                    // operations that we report.
                    if trials.long_recovery.is_none() {
                        run.report = evidence.report.clone();
                    }
                    run.evidence = Some(evidence);
                }
                Confirmation::CutShort => is_confirmed = false,
                Confirmation::Refuted => {
                    // The result passes with the full waits, so its nodes were only slow. Shrink
                    // again from the start, and give every candidate the full waits.
                    trials.is_shortened = false;
                    smaller = shrinker::shrink(&trials, &start);
                    is_complete = !trials.should_stop();
                }
            }
        }

        let minimized = smaller.unwrap_or_else(|| original.clone());

        // Give the result the long recovery time. With the short one of the trials, shrinking it again
        // could end with a run whose nodes are only slow.
        let shrunk = Shrunk {
            cause: trials.cause.to_owned(),
            spec: trials.patient_spec(&minimized.setup),
            regression_test: None,
            original,
            minimized,
            is_complete: is_complete && is_confirmed,
            is_confirmed,
            runs: trials.runs(),
        };
        (shrunk, trials.take_error())
    }

    /// Stores the trial in which the minimized run has failed, and returns its report. The run is
    /// not executed again, because a live run could then pass by chance.
    ///
    /// Returns `None` if shrinking stopped before a trial had confirmed the failure.
    ///
    /// # Errors
    /// Returns an error if a file cannot be written.
    pub fn store(&self, runner: &dyn Runner) -> Result<Option<Report>, RunError> {
        match &self.minimized.evidence {
            Some(evidence) if self.is_confirmed => {
                store_minimized(evidence, &evidence.spec, runner).map(Some)
            }
            _ => Ok(None),
        }
    }

    /// Returns a shell command that repeats the minimized run, for use if that run is not stored.
    ///
    /// # Errors
    /// Returns an error if the run's input files cannot be stored.
    pub fn save_command(&self, runner: &dyn Runner) -> io::Result<String> {
        Ok(runner.save_unconfirmed(&self.spec)?.command)
    }
}

impl fmt::Display for Shrunk {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        let runs = counted(self.runs, "run", "runs");
        write!(f, "{} → {} ({runs})", self.original, self.minimized)?;
        if !self.is_complete {
            f.write_str("; stopped early, so a smaller run may exist")?;
        }
        if !self.is_confirmed {
            f.write_str("\nIts confirmation was cut short, so its nodes may only be slow.")?;
        }
        Ok(())
    }
}
