//! The candidate values of a threshold search.

use std::fmt;

use serde::{Deserialize, Serialize};
use swelkie_nodes::registry::{Kind, NodeEntry};
use swelkie_protocol::text::unknown;

use crate::estimate::format_trimmed;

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
    #[error("`{0}` has no count or fraction parameter to vary")]
    NoNumericParameters(String),
    /// A resolution was given for an integer parameter.
    #[error("`resolution` applies only to fractions, and `{0}` is an integer")]
    ResolutionForCount(String),
    /// The resolution is out of range.
    #[error("`resolution` is {0}: expected a step from {MIN_STEP} to {MAX_STEP}")]
    Resolution(f64),
}

/// The smallest allowed step between fractions.
const MIN_STEP: f64 = 1e-6;

/// The largest allowed step between fractions, which leaves two candidates.
const MAX_STEP: f64 = 0.5;

impl Candidates {
    /// Returns the candidates for `parameter` of `strategy` in a cluster of `nodes` nodes. `step`
    /// overrides the default spacing of fractions.
    ///
    /// # Errors
    /// Returns an error if there are fewer than two nodes, if the strategy has no such numeric
    /// parameter, or if `step` is out of range or given for an integer parameter.
    pub fn new(
        strategy: &NodeEntry,
        parameter: &str,
        nodes: u32,
        step: Option<f64>,
    ) -> Result<Self, CandidatesError> {
        if nodes < 2 {
            return Err(CandidatesError::TooFewNodes);
        }

        if numeric_parameter_kind(strategy, parameter)? != Kind::Fraction {
            return match step {
                Some(_) => Err(CandidatesError::ResolutionForCount(parameter.to_owned())),
                None => Ok(Candidates::Counts(nodes - 1)),
            };
        }

        match step {
            Some(step) if (MIN_STEP..=MAX_STEP).contains(&step) => Ok(Candidates::Fractions(step)),
            Some(step) => Err(CandidatesError::Resolution(step)),
            None => Ok(Candidates::Fractions(default_step(nodes))),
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

    /// Formats a value of the parameter for a reader: a fraction as a percentage.
    #[must_use]
    pub fn display(&self, value: f64) -> String {
        match self {
            Candidates::Counts(_) => value.to_string(),
            Candidates::Fractions(_) => format!("{}%", format_trimmed(value * 100.0)),
        }
    }

    /// Formats a candidate for strategies, with as many decimal places as the step.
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

/// Returns the kind of `parameter`, which must be a numeric parameter of `strategy`.
fn numeric_parameter_kind(strategy: &NodeEntry, parameter: &str) -> Result<Kind, CandidatesError> {
    let name = strategy.name;
    let numeric: Vec<_> = strategy
        .parameters
        .iter()
        .filter(|spec| matches!(spec.kind, Kind::Count | Kind::Number | Kind::Fraction))
        .collect();
    if numeric.is_empty() {
        return Err(CandidatesError::NoNumericParameters(name.to_owned()));
    }

    match numeric.iter().find(|spec| spec.name == parameter) {
        Some(spec) => Ok(spec.kind),
        None => Err(CandidatesError::UnknownParameter {
            strategy: name.to_owned(),
            parameter: parameter.to_owned(),
            known: numeric.iter().map(|spec| spec.name).collect(),
        }),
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
