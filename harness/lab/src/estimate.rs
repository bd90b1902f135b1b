//! What was measured beside what was expected: estimates, targets, verdicts.
//!
//! ```
//! use swelkie_lab::estimate::{Agreement, Estimate, ExpectedValue};
//! use swelkie_lab::interval::{Confidence, Proportion};
//!
//! let everybody = Proportion { successes: 3_652, trials: 100_000 };
//! let seen = Estimate::share(everybody, Confidence::P999);
//! assert_eq!(seen.to_string(), "0.0365 [0.0345, 0.0386]");
//! let printed: ExpectedValue = ".037".parse()?;
//! let shown = "to ±0.0025".to_owned();
//! assert_eq!(printed.judge(&seen), Agreement::Agrees(shown));
//! # Ok::<(), swelkie_lab::estimate::TargetError>(())
//! ```

use super::interval::{Confidence, Interval, Moments, Proportion};

mod number;
mod target;

#[cfg(test)]
mod tests;

pub use number::{number, outward};
pub use target::{Agreement, ExpectedValue, TargetError};

/// A measured value and the interval around it.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Estimate {
    /// The best guess; NaN before the first trial.
    pub value: f64,
    /// What the trials do not rule out.
    pub interval: Interval,
    /// Trials behind it.
    pub trials: u64,
}

impl Estimate {
    /// The share of trials in which something happened.
    #[must_use]
    pub fn share(seen: Proportion, confidence: Confidence) -> Estimate {
        Estimate {
            value: seen.estimate().unwrap_or(f64::NAN),
            interval: seen.interval(confidence),
            trials: seen.trials,
        }
    }

    /// A mean, `unit` being what a recorded 1 stands for (1/n for a share of n nodes, 1e-6 for
    /// milliseconds from nanoseconds).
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
