//! Measures how the reliability of a user's node program depends on one of its parameters.
//!
//! A [threshold search](crate::threshold) of a strategy can afford millions of independent trials,
//! and assumes that a larger parameter is more reliable. A real program can be run only a few
//! hundred times, the values of one run may be lost together, and its curve can have any shape. The
//! result is therefore the whole measured [`Curve`], and not a single threshold.
//!
//! A *setting* is one value of the parameter. A *run* executes the program with one setting, and
//! broadcasts many *values*. A *row* holds the measurements of one setting. Its *verdict* says
//! whether the setting is *enough* to meet the target reliability, or falls *short*. The
//! *references* are two built-in strategies that the table also shows: flooding and sampling.
//!
//! ```text
//!   runs ─► rows, each with a verdict ─┬─► steps ─► more runs
//!                                      └─► summary
//! ```

mod program;
mod references;
mod rows;
mod steps;
mod summary;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;
use std::time::Duration;

use swelkie_protocol::Seed;

use crate::cell::{Cell, CellError};
use crate::runner::Control;
use crate::threshold::{Candidates, Search};
use references::References;
use steps::Step;

pub use program::{Program, ProgramError, ProgramRun, VALUES_PER_RUN};
pub use references::{SAMPLING, SAMPLING_PARAMETER, SAMPLING_SPEC};
pub use summary::{Rematch, write_csv};

/// The question that a curve answers: which settings of a parameter are enough?
#[derive(Clone, Debug)]
pub struct Question {
    /// The name of the parameter.
    pub parameter: String,
    /// The settings that may be tried.
    pub candidates: Candidates,
    /// The number of values that clients broadcast per second.
    pub rate: f64,
    /// The requested wait after the last value. On a slow network, the runs wait longer.
    pub recovery: Duration,
    /// The maximum number of values per setting, which replaces the default limits on work.
    pub trials: Option<u64>,
    /// A threshold search over the fanout of [`SAMPLING`]. The program is measured under the
    /// conditions of this search, and against its target.
    pub sampling: Search,
}

/// The measurements of a program so far.
#[derive(Clone, Debug)]
pub struct Curve {
    pub(crate) question: Question,
    /// The runs of each setting that has any, by the index of its candidate.
    runs: BTreeMap<usize, Vec<ProgramRun>>,
    references: Option<References>,
    is_finished: bool,
}

/// An error that ends the measurement of a curve.
#[derive(Debug, thiserror::Error)]
pub enum CurveError {
    /// A trial of a reference could not be run.
    #[error(transparent)]
    Cell(#[from] CellError),
    /// A run of the program measured nothing.
    #[error(transparent)]
    Program(ProgramError),
}

impl Curve {
    /// Creates a curve without measurements.
    #[must_use]
    pub fn new(question: Question) -> Curve {
        Curve {
            question,
            runs: BTreeMap::new(),
            references: None,
            is_finished: false,
        }
    }

    /// Returns `true` if no run has finished.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.runs.is_empty()
    }

    /// Returns `true` if the search has run to its end.
    #[must_use]
    pub fn is_finished(&self) -> bool {
        self.is_finished
    }

    /// Returns the conditions under which the program runs.
    #[must_use]
    pub fn cell(&self) -> &Cell {
        &self.question.sampling.cell
    }

    pub(crate) fn target(&self) -> f64 {
        self.question.sampling.target
    }

    /// Takes the next step of the search, or marks the search as finished. Returns a progress line
    /// for the setting that was measured, if that setting is new or has just been decided.
    ///
    /// Finished runs are kept even if the step is canceled or fails.
    ///
    /// # Errors
    /// Returns an error if the program misbehaves, or if the topology does not fit the cluster.
    pub fn advance(
        &mut self,
        program: &dyn Program,
        seed: Seed,
        control: Control,
    ) -> Result<Option<String>, CurveError> {
        // Measure the references right after the first sweep over the range. Measuring them earlier
        // would delay the first rows, and measuring them last would leave an interrupted search
        // without them.
        if self.references.is_none() && self.runs.len() >= steps::sweep(self).len() {
            self.references = References::measure(&self.question.sampling, seed, control)?;
            return Ok(None);
        }
        let Some(step) = steps::next(self) else {
            self.is_finished = !control.stop.load(Ordering::Relaxed);
            return Ok(None);
        };
        self.run_step(step, program, seed, control)
    }

    /// Executes the runs of `step`. Returns the same as [`Curve::advance`].
    fn run_step(
        &mut self,
        step: Step,
        program: &dyn Program,
        seed: Seed,
        control: Control,
    ) -> Result<Option<String>, CurveError> {
        let value = self.question.candidates.format(step.candidate);
        let cell = &self.question.sampling.cell;
        let first = self.runs.get(&step.candidate).map_or(0, Vec::len) as u64;
        let numbers = first..first + step.runs;
        for outcome in program::run_all(program, &value, cell, seed, numbers, control) {
            // Discard all runs after a canceled one. Runs that lose their values end sooner, so the
            // later runs that happened to finish would be a biased sample.
            let Some(run) = outcome.map_err(CurveError::Program)? else {
                return Ok(None);
            };
            self.runs.entry(step.candidate).or_default().push(run);
        }

        let rows = self.rows();
        let news = rows
            .iter()
            .find(|row| row.candidate == step.candidate && (first == 0 || row.is_confirmed));
        Ok(news.map(|row| self.progress_line(row)))
    }
}
