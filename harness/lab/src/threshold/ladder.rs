//! Candidates for a parameter.

use std::fmt;

use serde::{Deserialize, Serialize};
use swelkie_nodes::registry::{self, Kind, SpecError};
use swelkie_protocol::text::unknown;

/// Candidates, from the smallest.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Ladder {
    /// 1, 2, … up to this.
    Counts(u32),
    /// Multiples of this step, up to 1.
    Shares(f64),
}

/// The reason why a parameter cannot be searched.
#[derive(Debug, thiserror::Error)]
pub enum LadderError {
    /// The cluster has a single node.
    #[error("a threshold search needs at least 2 nodes")]
    TooFewNodes,
    /// The strategy is unknown.
    #[error(transparent)]
    Strategy(#[from] SpecError),
    /// The strategy has no numeric parameter of this name.
    #[error("{}", unknown(&format!("count or share of `{strategy}`"), .parameter, .known.iter().copied()))]
    UnknownParameter {
        /// The name of the strategy.
        strategy: String,
        /// The requested parameter.
        parameter: String,
        /// The numeric parameters of the strategy.
        known: Vec<&'static str>,
    },
    /// A resolution was given for an integer parameter.
    #[error("`resolution` applies only to fractions, and `{0}` is an integer")]
    ResolutionForCount(String),
    /// The resolution is out of range.
    #[error("`resolution` is {0}: expected a step from {FINEST} to 0.5")]
    Resolution(f64),
}

/// The finest step there is.
const FINEST: f64 = 1e-6;

impl Ladder {
    /// The candidates for a parameter of a strategy among `nodes`; `step` is the distance of
    /// shares.
    ///
    /// # Errors
    /// If the strategy has no such parameter, it is no number, or there is nobody to tell.
    pub fn new(
        strategy: &str,
        seek: &str,
        nodes: u32,
        step: Option<f64>,
    ) -> Result<Self, LadderError> {
        if nodes < 2 {
            return Err(LadderError::TooFewNodes);
        }
        let name = strategy.split(':').next().unwrap_or(strategy).trim();
        let entry = registry::resolve(name)?;
        let counts = |kind| matches!(kind, Kind::Count | Kind::Number);
        let fits = |kind| counts(kind) || kind == Kind::Share;
        let numbers = entry.parameters.iter().filter(|found| fits(found.kind));
        let Some(found) = numbers.clone().find(|found| found.name == seek) else {
            return Err(LadderError::UnknownParameter {
                strategy: name.to_owned(),
                parameter: seek.to_owned(),
                known: numbers.map(|found| found.name).collect(),
            });
        };
        match step {
            Some(_) if counts(found.kind) => Err(LadderError::ResolutionForCount(seek.to_owned())),
            Some(step) if !(FINEST..=0.5).contains(&step) => Err(LadderError::Resolution(step)),
            _ if counts(found.kind) => Ok(Ladder::Counts(nodes - 1)),
            step => Ok(Ladder::Shares(step.unwrap_or_else(|| resolution(nodes)))),
        }
    }

    /// How many.
    #[must_use]
    #[expect(clippy::len_without_is_empty, reason = "there is at least one")]
    pub fn len(&self) -> usize {
        match *self {
            Ladder::Counts(last) => last as usize,
            // A step such as .001 has no exact binary form: what all but meets 1 does.
            Ladder::Shares(step) => (1.0 / step + 1e-6) as usize,
        }
    }

    /// What a candidate stands for.
    #[must_use]
    pub fn value(&self, candidate: usize) -> f64 {
        let step = match *self {
            Ladder::Counts(_) => 1.0,
            Ladder::Shares(step) => step,
        };
        (candidate as f64 + 1.0) * step
    }

    /// The value as it is written in a strategy and shown: as many digits as the step has.
    #[must_use]
    pub fn text(&self, candidate: usize) -> String {
        let places = match *self {
            Ladder::Counts(_) => 0,
            Ladder::Shares(step) => step.to_string().len() - "0.".len(),
        };
        format!("{:.places$}", self.value(candidate))
    }
}

impl fmt::Display for Ladder {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        match self {
            Ladder::Counts(last) => write!(f, "1..{last}"),
            Ladder::Shares(step) => write!(f, "{step}..1"),
        }
    }
}

/// The resolution of shares if nobody asks for another: a thousandth up to 100 nodes, ten
/// times as fine for each factor of ten, for the shares sought fall like ln n / n.
fn resolution(nodes: u32) -> f64 {
    let factors = (f64::from(nodes) / 100.0).log10().ceil().max(0.0);
    // 1e-4 as one would write it, none of its neighbours that a division may leave.
    format!("1e-{}", 3 + factors as i32)
        .parse()
        .expect("a number")
}
