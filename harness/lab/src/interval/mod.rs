//! Confidence intervals for a number of trials that is fixed in advance.
//!
//! Trials yield two kinds of metric. A [`Proportion`] is the fraction of trials in which an event
//! occurred, and has an exact Clopper-Pearson interval. [`Moments`] give the mean of a per-trial
//! value, with a Student's t interval. Both hold integer sums, so merging partial results in any
//! order gives identical results.

use std::cmp::Ordering;
use std::ops::AddAssign;

use serde::{Deserialize, Serialize};
use statrs::distribution::{ContinuousCDF, Normal, StudentsT};

#[cfg(test)]
mod tests;

/// The relative precision of the bounds of a proportion's interval.
const BISECTION_PRECISION: f64 = 1e-12;

/// With at least this many degrees of freedom, the normal quantile is used instead of Student's t.
/// The two are then practically equal, and the t quantile is slow to compute.
const NORMAL_DEGREES_OF_FREEDOM: f64 = 1000.0;

/// A confidence level, stored as α: the probability that an interval misses the true value.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Confidence(pub f64);

impl Confidence {
    /// 95% confidence, used in tables and charts.
    pub const P95: Confidence = Confidence(0.05);
    /// 99.9% confidence, used to check expected values.
    pub const P999: Confidence = Confidence(0.001);
}

/// A closed interval.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Interval {
    /// The lower bound.
    pub low: f64,
    /// The upper bound.
    pub high: f64,
}

impl Interval {
    /// The whole real line, which is the interval of a mean with fewer than two trials.
    pub(crate) const UNBOUNDED: Interval = Interval {
        low: f64::NEG_INFINITY,
        high: f64::INFINITY,
    };

    /// Returns `true` if the interval contains `value`.
    #[must_use]
    pub fn contains(self, value: f64) -> bool {
        self.low <= value && value <= self.high
    }

    /// Returns the interval with both bounds clamped to the range from 0 to 1.
    #[must_use]
    pub fn of_fraction(self) -> Interval {
        Interval {
            low: self.low.clamp(0.0, 1.0),
            high: self.high.clamp(0.0, 1.0),
        }
    }

    /// Returns half the distance between the bounds.
    #[must_use]
    pub(crate) fn half_width(self) -> f64 {
        (self.high - self.low) / 2.0
    }

    /// Returns the interval extended by `margin` on both sides.
    #[must_use]
    pub(crate) fn widened(self, margin: f64) -> Interval {
        Interval {
            low: self.low - margin,
            high: self.high + margin,
        }
    }
}

/// The number of successes in a number of Bernoulli trials.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Proportion {
    /// The number of trials in which the event occurred.
    pub successes: u64,
    /// The total number of trials.
    pub trials: u64,
}

impl Proportion {
    /// Records the outcome of one trial.
    pub fn record(&mut self, success: bool) {
        self.trials += 1;
        self.successes += u64::from(success);
    }

    /// Returns the observed fraction of successes, or `None` if there are no trials.
    #[must_use]
    pub fn estimate(self) -> Option<f64> {
        (self.trials > 0).then(|| self.successes as f64 / self.trials as f64)
    }

    /// Returns the Clopper-Pearson interval, which has at least the given confidence for any true
    /// probability.
    ///
    /// C. J. Clopper and E. S. Pearson, "The use of confidence or fiducial limits
    /// illustrated in the case of the binomial", Biometrika 26 (1934), p. 404.
    #[must_use]
    pub fn interval(self, Confidence(alpha): Confidence) -> Interval {
        let Proportion { successes, trials } = self;
        Interval {
            low: lower_limit(successes, trials, alpha / 2.0),
            // The upper limit for successes is the complement of the lower limit for failures.
            high: 1.0 - lower_limit(trials - successes, trials, alpha / 2.0),
        }
    }

    /// Returns the side of `probability` on which the whole [`interval`](Self::interval) lies, or
    /// `None` if the interval contains it. This is much faster than computing the interval.
    pub(crate) fn compare(
        self,
        probability: f64,
        Confidence(alpha): Confidence,
    ) -> Option<Ordering> {
        let Proportion { successes, trials } = self;
        let side = self.estimate()?.total_cmp(&probability);
        let ln_tail = match side {
            Ordering::Greater => ln_at_least(successes, trials)(probability),
            Ordering::Less => ln_at_least(trials - successes, trials)(1.0 - probability),
            Ordering::Equal => return None,
        };
        (ln_tail < libm::log(alpha / 2.0)).then_some(side)
    }
}

impl AddAssign for Proportion {
    fn add_assign(&mut self, other: Proportion) {
        self.successes += other.successes;
        self.trials += other.trials;
    }
}

/// Returns the Kullback-Leibler divergence between two Bernoulli distributions, in nats.
pub(crate) fn divergence(observed: f64, target: f64) -> f64 {
    let term = |share: f64, reference: f64| match share {
        0.0 => 0.0,
        _ => share * libm::log(share / reference),
    };
    // Rounding must not make the divergence of almost equal probabilities negative.
    (term(observed, target) + term(1.0 - observed, 1.0 - target)).max(f64::MIN_POSITIVE)
}

/// Returns the success probability at which the chance of `successes` or more successes is `tail`.
fn lower_limit(successes: u64, trials: u64, tail: f64) -> f64 {
    if successes == 0 {
        return 0.0;
    }

    // The probability grows with `p`, so bisect between zero and the observed fraction.
    let ln_at_least = ln_at_least(successes, trials);
    let mut low = 0.0;
    let mut high = successes as f64 / trials as f64;
    while high - low > BISECTION_PRECISION * high {
        let middle = f64::midpoint(low, high);
        if ln_at_least(middle) < libm::log(tail) {
            low = middle;
        } else {
            high = middle;
        }
    }
    low
}

/// Returns a function from `p` to the log probability of at least `successes` successes. It is
/// valid for `p` below `successes / trials`.
fn ln_at_least(successes: u64, trials: u64) -> impl Fn(f64) -> f64 {
    let a = successes as f64;
    let b = (trials - successes) as f64 + 1.0;
    let ln_beta = libm::lgamma(a) + libm::lgamma(b) - libm::lgamma(a + b);
    move |p| {
        let fraction = beta_continued_fraction(a, b, p);
        a * libm::log(p) + b * libm::log1p(-p) - libm::log(a) - ln_beta + libm::log(fraction)
    }
}

/// Evaluates the continued fraction of the incomplete beta function Iₚ(a, b) (DLMF 8.17.22) with
/// Lentz's method.
///
/// The implementation in `statrs` stops after a fixed number of steps, which is too few for large
/// trial counts.
fn beta_continued_fraction(a: f64, b: f64, p: f64) -> f64 {
    const MAX_STEPS: i32 = 1_000_000;
    const PRECISION: f64 = 1e-14;

    // The ratios between successive numerators and denominators of the convergents.
    let mut numerator_ratio = 1.0;
    let mut denominator_ratio = 1.0 / away_from_zero(1.0 - (a + b) * p / (a + 1.0));
    let mut fraction = denominator_ratio;

    for m in (1..MAX_STEPS).map(f64::from) {
        // Each step applies two coefficients of the fraction: number 2m and number 2m + 1.
        let even = m * (b - m) * p / ((a + 2.0 * m - 1.0) * (a + 2.0 * m));
        let odd = -(a + m) * (a + b + m) * p / ((a + 2.0 * m) * (a + 2.0 * m + 1.0));

        let previous = fraction;
        for coefficient in [even, odd] {
            denominator_ratio = 1.0 / away_from_zero(1.0 + coefficient * denominator_ratio);
            numerator_ratio = away_from_zero(1.0 + coefficient / numerator_ratio);
            fraction *= numerator_ratio * denominator_ratio;
        }
        if (fraction / previous - 1.0).abs() < PRECISION {
            break;
        }
    }
    fraction
}

/// Replaces a value that is too close to zero to divide by.
fn away_from_zero(value: f64) -> f64 {
    const TINY: f64 = 1e-300;
    if value.abs() < TINY { TINY } else { value }
}

/// The count, sum and sum of squares of an integer sample.
///
/// The lab records only integers: rounds, messages, nodes, bytes, nanoseconds, and fractions in
/// billionths. Integer sums are exact, so the result does not depend on the order of trials or
/// merges.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Moments {
    /// The number of recorded values.
    pub count: u64,
    #[serde(with = "as_text")]
    sum: i128,
    #[serde(with = "as_text")]
    squares: u128,
}

impl Moments {
    /// The maximum magnitude of a value, about 78 hours in nanoseconds. The sums have room for
    /// about 2³² such values.
    pub(crate) const MAX_VALUE: u64 = 1 << 48;

    /// Records the value of one trial.
    ///
    /// # Panics
    /// Panics if the magnitude of `value` exceeds 2⁴⁸.
    pub fn record(&mut self, value: i64) {
        let magnitude = value.unsigned_abs();
        assert!(
            magnitude <= Moments::MAX_VALUE,
            "{value} is too large to be averaged: use a larger unit"
        );
        self.count += 1;
        self.sum += i128::from(value);
        self.squares += u128::from(magnitude).pow(2);
    }

    /// Returns the sum of the values.
    pub(crate) fn sum(self) -> i128 {
        self.sum
    }

    /// Returns the mean, or NaN if there are no values.
    #[must_use]
    pub fn mean(self) -> f64 {
        self.sum as f64 / self.count as f64
    }

    /// Returns the unbiased sample variance, or `None` if there are fewer than two values.
    #[must_use]
    pub fn variance(self) -> Option<f64> {
        let count = i128::from(self.count);
        if count < 2 {
            return None;
        }

        // Center the squares on the integer part of the mean in exact arithmetic, which avoids
        // catastrophic cancellation. Intermediate sums may wrap, but the result does not.
        let floor_mean = self.sum.div_euclid(count);
        let squares = self.squares.cast_signed();
        let centered_squares = squares
            .wrapping_sub(floor_mean.wrapping_mul(self.sum).wrapping_mul(2))
            .wrapping_add(floor_mean.wrapping_mul(floor_mean).wrapping_mul(count));

        // Correct for the fractional part of the mean, `remainder / count`.
        let remainder = self.sum.rem_euclid(count) as f64;
        let count = self.count as f64;
        Some((centered_squares as f64 - remainder * (remainder / count)) / (count - 1.0))
    }

    /// Returns the Student's t interval of the mean.
    ///
    /// This assumes that the sample mean is normally distributed. The assumption fails if there are
    /// rare, extreme outliers that the sample barely covers.
    #[must_use]
    pub fn interval(self, Confidence(alpha): Confidence) -> Interval {
        let Some(variance) = self.variance() else {
            return Interval::UNBOUNDED;
        };

        let degrees_of_freedom = self.count as f64 - 1.0;
        // The interval is two-sided, so each tail gets half of `alpha`.
        let probability = 1.0 - alpha / 2.0;
        let quantile = match StudentsT::new(0.0, 1.0, degrees_of_freedom) {
            Ok(student) if degrees_of_freedom < NORMAL_DEGREES_OF_FREEDOM => {
                student.inverse_cdf(probability)
            }
            _ => Normal::standard().inverse_cdf(probability),
        };

        let mean = self.mean();
        let half_width = quantile * (variance.max(0.0) / self.count as f64).sqrt();
        Interval {
            low: mean - half_width,
            high: mean + half_width,
        }
    }
}

impl AddAssign for Moments {
    fn add_assign(&mut self, other: Moments) {
        self.count += other.count;
        self.sum += other.sum;
        self.squares += other.squares;
    }
}

/// Serializes 128-bit integers as strings, because many JSON readers keep only 53 bits.
mod as_text {
    use std::fmt::Display;
    use std::str::FromStr;

    use serde::{Deserialize, Deserializer, Serializer, de};

    pub(super) fn serialize<T: Display, S: Serializer>(
        value: &T,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        serializer.collect_str(value)
    }

    pub(super) fn deserialize<'de, T: FromStr<Err: Display>, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<T, D::Error> {
        String::deserialize(deserializer)?
            .parse()
            .map_err(de::Error::custom)
    }
}
