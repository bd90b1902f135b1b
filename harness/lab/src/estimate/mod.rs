//! Estimates with confidence intervals, and their comparison with expected values.
//!
//! ```
//! use swelkie_lab::estimate::{Agreement, Estimate, ExpectedValue};
//! use swelkie_lab::interval::{Confidence, Proportion};
//!
//! let observed = Proportion { successes: 3_652, trials: 100_000 };
//! let estimate = Estimate::proportion(observed, Confidence::P999);
//! assert_eq!(estimate.to_string(), "0.0365 [0.0345, 0.0386]");
//! let expected: ExpectedValue = ".037".parse()?;
//! assert_eq!(expected.check(&estimate), Agreement::Agrees("to ±0.0025".to_owned()));
//! # Ok::<(), swelkie_lab::estimate::ParseExpectedValueError>(())
//! ```

use super::interval::{Confidence, Interval, Moments, Proportion};

mod expected;
mod number;

#[cfg(test)]
mod tests;

pub(crate) use expected::FLOAT_TOLERANCE;
pub use expected::{Agreement, ExpectedValue, ParseExpectedValueError};
use number::format_margin;
pub use number::format_significant;
pub(crate) use number::{format_percent_up, format_trimmed};

/// A point estimate with its confidence interval.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Estimate {
    /// The point estimate. NaN if there are no trials.
    pub value: f64,
    /// The confidence interval.
    pub interval: Interval,
    /// The number of trials.
    pub trials: u64,
}

impl Estimate {
    /// Estimates a probability, with a Clopper-Pearson interval.
    #[must_use]
    pub fn proportion(observed: Proportion, confidence: Confidence) -> Estimate {
        Estimate {
            value: observed.estimate().unwrap_or(f64::NAN),
            interval: observed.interval(confidence),
            trials: observed.trials,
        }
    }

    /// Estimates a mean, with a Student's t interval.
    ///
    /// The result is multiplied by `unit`. For example, `1e-6` converts recorded nanoseconds to
    /// milliseconds.
    #[must_use]
    pub fn mean(moments: Moments, unit: f64, confidence: Confidence) -> Estimate {
        let Interval { low, high } = moments.interval(confidence);
        Estimate {
            value: moments.mean() * unit,
            interval: Interval {
                low: low * unit,
                high: high * unit,
            },
            trials: moments.count,
        }
    }
}
