//! The candidate values of a threshold search.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};
use swelkie_nodes::registry::{Kind, NodeEntry};
use swelkie_protocol::text::unknown;
use swelkie_protocol::units::parse_fraction;

use crate::estimate::format_trimmed;

/// The candidate values of a parameter, in ascending order.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Candidates {
    /// Consecutive integers.
    Counts {
        /// The first candidate.
        min: u32,
        /// The last candidate.
        max: u32,
    },
    /// Evenly spaced real numbers.
    Fractions {
        /// The first candidate.
        min: f64,
        /// The limit of the candidates, which is the last one if the steps lead to it.
        max: f64,
        /// The distance between candidates.
        step: f64,
    },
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
    /// The parameter exists, but has no candidates.
    #[error("`{0}` is not a count or a fraction; durations and choices cannot be varied")]
    NotNumeric(String),
    /// The strategy has no parameter that is a count or a fraction.
    #[error("`{0}` has no count or fraction parameter to vary")]
    NoNumericParameters(String),
    /// A resolution was given for an integer parameter.
    #[error("`resolution` applies only to fractions, and `{0}` is an integer")]
    ResolutionForCount(String),
    /// The resolution is out of range.
    #[error("`resolution` is {0}: expected a step from {MIN_STEP} to {MAX_STEP}")]
    Resolution(f64),
    /// The bounds are not a range of real numbers or of integers.
    #[error("expected ascending bounds such as 0..1 or 0.0..4.0, or whole numbers such as 1..24")]
    Bounds,
    /// The bounds do not fit the strategy's parameter, such as a fraction above 1, real numbers for
    /// an integer, or a lower bound that exceeds the number of peers.
    #[error("`{parameter}` needs bounds within {limits}")]
    OutOfLimits {
        /// The name of the parameter.
        parameter: String,
        /// The default candidates.
        limits: Candidates,
    },
}

/// The smallest allowed step between fractions.
const MIN_STEP: f64 = 1e-6;

/// The largest allowed step between fractions, which leaves two candidates.
const MAX_STEP: f64 = 0.5;

/// The largest default candidate for an integer parameter that does not count peers. If a node has
/// more peers than this, the number of peers is the largest candidate instead.
const MAX_COUNT: u32 = 100;

/// By default, an explicit range of real numbers is divided into at least this many steps.
const MIN_STEPS: f64 = 50.0;

/// The largest allowed bound of a range of real numbers. It ensures that the number of candidates
/// fits in an index.
const MAX_BOUND: f64 = 1e6;

/// Parses bounds, such as `0..1`, `50%..100%` or `0.0..4.0` for real numbers and `1..24` for integers.
impl FromStr for Candidates {
    type Err = CandidatesError;

    fn from_str(text: &str) -> Result<Candidates, CandidatesError> {
        let (min, max) = text.split_once("..").ok_or(CandidatesError::Bounds)?;
        if let (Ok(min), Ok(max @ 2..)) = (min.parse::<u32>(), max.parse::<u32>())
            && min < max
        {
            return Ok(Candidates::Counts { min, max });
        }

        let allow_bare = false;
        let numbers = [min, max].map(|bound| {
            let percentage = parse_fraction(bound, allow_bare).ok();
            percentage.or_else(|| bound.parse().ok())
        });
        match numbers {
            [Some(min), Some(max)] if 0.0 <= min && min < max && max <= MAX_BOUND => {
                let places = libm::log10(MIN_STEPS / (max - min)).ceil().max(1.0);
                let step = power_of_a_tenth(places as i32).max(MIN_STEP);
                Ok(Candidates::Fractions { min, max, step })
            }
            _ => Err(CandidatesError::Bounds),
        }
    }
}

impl Candidates {
    /// Returns the candidates for `parameter` of `strategy` in a cluster of `nodes` nodes. There
    /// must be at least two nodes. `bounds` overrides the default bounds, and `resolution`
    /// overrides the step between fractions.
    ///
    /// # Errors
    /// Returns an error if the strategy has no such numeric parameter, or if `bounds` do not fit it.
    pub(crate) fn of_parameter(
        strategy: &NodeEntry,
        parameter: &str,
        nodes: u32,
        bounds: Option<Candidates>,
        resolution: Option<f64>,
    ) -> Result<Self, CandidatesError> {
        // Zero is not a candidate, because it often means "no limit" or "not set".
        let peers = nodes - 1;
        let kind = numeric_parameter_kind(strategy, parameter)?;
        let limits = match kind {
            Kind::Fraction => {
                let step = resolution.unwrap_or_else(|| default_step(nodes));
                Candidates::Fractions {
                    min: step,
                    max: 1.0,
                    step,
                }
            }
            Kind::Peers => Candidates::Counts { min: 1, max: peers },
            _ => Candidates::Counts {
                min: 1,
                max: peers.max(MAX_COUNT),
            },
        };
        let Some(bounds) = bounds else {
            return Ok(limits);
        };

        match (bounds, kind) {
            (Candidates::Fractions { min, max, step }, Kind::Fraction) if max <= 1.0 => {
                let step = resolution.unwrap_or(step);
                let min = if min == 0.0 { step.min(max) } else { min };
                Ok(Candidates::Fractions { min, max, step })
            }
            (Candidates::Counts { min, max }, Kind::Peers) if min <= peers => {
                Ok(Candidates::Counts {
                    min: min.max(1),
                    max: max.min(peers),
                })
            }
            (Candidates::Counts { min, max }, Kind::Count | Kind::Number) => {
                Ok(Candidates::Counts {
                    min: min.max(1),
                    max,
                })
            }
            _ => Err(CandidatesError::OutOfLimits {
                parameter: parameter.to_owned(),
                limits,
            }),
        }
    }

    /// Returns the candidates of `parameter` between the same bounds, `step` apart.
    ///
    /// # Errors
    /// Returns an error if `step` is out of range, or if the candidates are integers.
    pub fn with_step(self, step: f64, parameter: &str) -> Result<Self, CandidatesError> {
        let Candidates::Fractions { min, max, .. } = self else {
            return Err(CandidatesError::ResolutionForCount(parameter.to_owned()));
        };
        if !(MIN_STEP..=MAX_STEP).contains(&step) {
            return Err(CandidatesError::Resolution(step));
        }
        Ok(Candidates::Fractions { min, max, step })
    }

    /// Returns the number of candidates.
    #[must_use]
    #[expect(
        clippy::len_without_is_empty,
        reason = "there is always at least one candidate"
    )]
    pub fn len(&self) -> usize {
        match *self {
            Candidates::Counts { min, max } => (max - min) as usize + 1,
            // Steps such as 0.001 are inexact in binary, so allow for rounding error.
            Candidates::Fractions { min, max, step } => ((max - min) / step + 1e-6) as usize + 1,
        }
    }

    /// Returns `true` if the candidates are real numbers up to 1, which are shown as percentages.
    pub(crate) fn are_percentages(&self) -> bool {
        matches!(*self, Candidates::Fractions { max, .. } if max <= 1.0)
    }

    /// Returns `true` if the lower bound leaves out positive values.
    pub(crate) fn omits_smaller_values(&self) -> bool {
        match *self {
            Candidates::Counts { min, .. } => min > 1,
            Candidates::Fractions { min, .. } => min > 0.0,
        }
    }

    /// Returns the value of the candidate with the given index.
    #[must_use]
    pub fn value(&self, candidate: usize) -> f64 {
        // Go through the formatted text to remove the rounding error of multiplying by the step.
        self.format(candidate).parse().expect("it is a number")
    }

    /// Formats a value of the parameter for a reader: a fraction as a percentage.
    #[must_use]
    pub fn display(&self, value: f64) -> String {
        if self.are_percentages() {
            format!("{}%", format_trimmed(value * 100.0))
        } else {
            value.to_string()
        }
    }

    /// Formats the value of a candidate for a reader, like [`Candidates::display`].
    pub(crate) fn label(&self, candidate: usize) -> String {
        self.display(self.value(candidate))
    }

    /// Formats a candidate as it is passed to the nodes, with as many decimal places as the
    /// candidates need.
    #[must_use]
    pub fn format(&self, candidate: usize) -> String {
        match *self {
            Candidates::Counts { min, .. } => (min as usize + candidate).to_string(),
            Candidates::Fractions { min, step, .. } => {
                let places = decimal_places(min).max(decimal_places(step));
                format!("{:.places$}", min + candidate as f64 * step)
            }
        }
    }
}

impl fmt::Display for Candidates {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        match self {
            Candidates::Counts { min, max } => write!(f, "{min}..{max}"),
            Candidates::Fractions { min, max, step } => write!(f, "{min}..{max} by {step}"),
        }
    }
}

/// Returns the number of decimal places of a fraction, without those of rounding error.
fn decimal_places(fraction: f64) -> usize {
    let text = format!("{fraction:.9}");
    let (_, decimals) = text.split_once('.').unwrap_or_default();
    decimals.trim_end_matches('0').len()
}

/// Returns the kind of `parameter`, which must be a numeric parameter of `strategy`.
fn numeric_parameter_kind(strategy: &NodeEntry, parameter: &str) -> Result<Kind, CandidatesError> {
    let name = strategy.name;
    let numeric: Vec<_> = strategy
        .parameters
        .iter()
        .filter(|spec| {
            matches!(
                spec.kind,
                Kind::Count | Kind::Peers | Kind::Number | Kind::Fraction
            )
        })
        .collect();
    let is_listed = strategy
        .parameters
        .iter()
        .any(|spec| spec.name == parameter);

    match numeric.iter().find(|spec| spec.name == parameter) {
        Some(spec) => Ok(spec.kind),
        None if is_listed => Err(CandidatesError::NotNumeric(parameter.to_owned())),
        None if numeric.is_empty() => Err(CandidatesError::NoNumericParameters(name.to_owned())),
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
    let factors = libm::log10(f64::from(nodes) / 100.0).ceil().max(0.0);
    power_of_a_tenth(3 + factors as i32)
}

fn power_of_a_tenth(exponent: i32) -> f64 {
    // Parse the literal, because division could yield a neighboring float with many digits.
    format!("1e-{exponent}")
        .parse()
        .expect("the literal is a valid float")
}
