//! The candidate values of a threshold search.

use std::fmt;

use serde::{Deserialize, Serialize};
use swelkie_nodes::registry::{self, Kind, SpecError};
use swelkie_protocol::text::unknown;

/// The candidate values of a parameter, in ascending order.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Candidates {
    /// The integers from 1 to the given maximum.
    Counts(u32),
    /// The multiples of the given step, up to 1.
    Fractions(f64),
}

/// An error that prevents a parameter from being searched.
#[derive(Debug, thiserror::Error)]
pub enum CandidatesError {
    /// The cluster has a single node.
    #[error("a threshold search needs at least 2 nodes")]
    TooFewNodes,
    /// The strategy is unknown.
    #[error(transparent)]
    Strategy(#[from] SpecError),
    /// The strategy has no numeric parameter of this name.
    #[error("{}", unknown(&format!("numeric `{strategy}` parameter"), .parameter, .known.iter().copied()))]
    UnknownParameter {
        /// The name of the strategy.
        strategy: String,
        /// The requested parameter.
        parameter: String,
        /// The numeric parameters of the strategy.
        known: Vec<&'static str>,
    },
    /// The strategy has no parameter that is a count or a fraction.
    #[error("`{0}` has no count or fraction parameter to vary; see `swelkie list strategies`")]
    NoNumericParameters(String),
    /// A resolution was given for an integer parameter.
    #[error("`resolution` applies only to fractions, and `{0}` is an integer")]
    ResolutionForCount(String),
    /// The resolution is out of range.
    #[error("`resolution` is {0}: expected a step from {MIN_STEP} to 0.5")]
    Resolution(f64),
}

/// The smallest allowed step between fractions.
const MIN_STEP: f64 = 1e-6;

impl Candidates {
    /// Returns the candidates for `parameter` of `strategy` in a cluster of `nodes` nodes. `step`
    /// overrides the default spacing of fractions.
    ///
    /// # Errors
    /// Returns an error if there are fewer than two nodes, if the strategy has no such numeric
    /// parameter, or if `step` is out of range or given for an integer parameter.
    pub fn new(
        strategy: &str,
        parameter: &str,
        nodes: u32,
        step: Option<f64>,
    ) -> Result<Self, CandidatesError> {
        if nodes < 2 {
            return Err(CandidatesError::TooFewNodes);
        }
        let name = strategy.split(':').next().unwrap_or(strategy).trim();
        let entry = registry::resolve(name)?;
        let is_count = |kind| matches!(kind, Kind::Count | Kind::Number);
        let is_numeric = |kind| is_count(kind) || kind == Kind::Fraction;
        let numeric = entry.parameters.iter().filter(|spec| is_numeric(spec.kind));
        if numeric.clone().next().is_none() {
            return Err(CandidatesError::NoNumericParameters(name.to_owned()));
        }
        let Some(spec) = numeric.clone().find(|spec| spec.name == parameter) else {
            return Err(CandidatesError::UnknownParameter {
                strategy: name.to_owned(),
                parameter: parameter.to_owned(),
                known: numeric.map(|spec| spec.name).collect(),
            });
        };
        match step {
            Some(_) if is_count(spec.kind) => {
                Err(CandidatesError::ResolutionForCount(parameter.to_owned()))
            }
            Some(step) if !(MIN_STEP..=0.5).contains(&step) => {
                Err(CandidatesError::Resolution(step))
            }
            _ if is_count(spec.kind) => Ok(Candidates::Counts(nodes - 1)),
            step => Ok(Candidates::Fractions(
                step.unwrap_or_else(|| default_step(nodes)),
            )),
        }
    }

    /// Returns the number of candidates.
    #[must_use]
    #[expect(
        clippy::len_without_is_empty,
        reason = "there is always at least one candidate"
    )]
    pub fn len(&self) -> usize {
        match *self {
            Candidates::Counts(max) => max as usize,
            // Steps such as 0.001 are inexact in binary, so allow for rounding error.
            Candidates::Fractions(step) => (1.0 / step + 1e-6) as usize,
        }
    }

    /// Returns the value of the candidate with the given index.
    #[must_use]
    pub fn value(&self, candidate: usize) -> f64 {
        let step = match *self {
            Candidates::Counts(_) => 1.0,
            Candidates::Fractions(step) => step,
        };
        (candidate as f64 + 1.0) * step
    }

    /// Formats a candidate for strategies and reports, with as many decimal places as the step.
    #[must_use]
    pub fn format(&self, candidate: usize) -> String {
        let places = match *self {
            Candidates::Counts(_) => 0,
            Candidates::Fractions(step) => step.to_string().len() - "0.".len(),
        };
        format!("{:.places$}", self.value(candidate))
    }
}

impl fmt::Display for Candidates {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        match self {
            Candidates::Counts(max) => write!(f, "1..{max}"),
            Candidates::Fractions(step) => write!(f, "{step}..1"),
        }
    }
}

/// Returns the default step between fractions: 0.001 for up to 100 nodes, and ten times smaller for
/// each further factor of ten, because thresholds fall like ln n / n.
fn default_step(nodes: u32) -> f64 {
    let factors = (f64::from(nodes) / 100.0).log10().ceil().max(0.0);
    // Parse the literal, because division could yield a neighboring float with many digits.
    format!("1e-{}", 3 + factors as i32)
        .parse()
        .expect("the literal is a valid float")
}
