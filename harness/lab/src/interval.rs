//! Confidence intervals: what a number of trials that was fixed beforehand says, and how sure
//! it is of it.
//!
//! Two kinds of figure come out of trials: a share of trials in which something happened
//! ([`Proportion`], with the exact interval of Clopper and Pearson) and the mean of a number
//! that every trial yields ([`Moments`], with Student's). Both are sums of whole numbers, so
//! parts merged in any order give the same bytes.

use std::ops::AddAssign;

use serde::{Deserialize, Serialize};
use statrs::distribution::{ContinuousCDF, Normal, StudentsT};
use statrs::function::gamma::ln_gamma;

#[cfg(test)]
mod tests;

/// The share of intervals that may miss the truth.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Confidence(pub f64);

impl Confidence {
    /// 95 %: what tables and charts show.
    pub const P95: Confidence = Confidence(0.05);
    /// 99.9 %: what a claim is judged by.
    pub const P999: Confidence = Confidence(0.001);
}

/// The values that trials do not rule out, both ends included.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Interval {
    /// The smallest.
    pub low: f64,
    /// The largest.
    pub high: f64,
}

impl Interval {
    /// Says nothing: what no trials show of a mean.
    pub const ANYTHING: Interval = Interval {
        low: f64::NEG_INFINITY,
        high: f64::INFINITY,
    };

    /// Whether `value` is not ruled out.
    #[must_use]
    pub fn contains(self, value: f64) -> bool {
        self.low <= value && value <= self.high
    }

    /// Half the distance from end to end.
    #[must_use]
    pub fn half_width(self) -> f64 {
        (self.high - self.low) / 2.0
    }

    /// Both ends moved outward by `margin`.
    #[must_use]
    pub fn widened(self, margin: f64) -> Interval {
        Interval {
            low: self.low - margin,
            high: self.high + margin,
        }
    }
}

/// Successes among trials.
///
/// ```
/// use swelkie_lab::interval::{Confidence, Proportion};
///
/// let everybody = Proportion { successes: 1985, trials: 2000 };
/// let interval = everybody.interval(Confidence::P95);
/// assert!(interval.low > 0.987 && interval.high < 0.996);
/// ```
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Proportion {
    /// Trials in which it happened.
    pub successes: u64,
    /// All trials.
    pub trials: u64,
}

impl Proportion {
    /// Counts one trial.
    pub fn record(&mut self, success: bool) {
        self.trials += 1;
        self.successes += u64::from(success);
    }

    /// The share seen; none before the first trial.
    #[must_use]
    pub fn estimate(self) -> Option<f64> {
        (self.trials > 0).then(|| self.successes as f64 / self.trials as f64)
    }

    /// The exact interval: contains the truth with at least this confidence, whatever it is.
    ///
    /// C. J. Clopper and E. S. Pearson, "The use of confidence or fiducial limits
    /// illustrated in the case of the binomial", Biometrika 26 (1934), p. 404.
    #[must_use]
    pub fn interval(self, Confidence(miss): Confidence) -> Interval {
        let Proportion { successes, trials } = self;
        Interval {
            low: lower_limit(successes, trials, miss / 2.0),
            high: 1.0 - lower_limit(trials - successes, trials, miss / 2.0),
        }
    }
}

impl AddAssign for Proportion {
    fn add_assign(&mut self, other: Proportion) {
        self.successes += other.successes;
        self.trials += other.trials;
    }
}

/// The `p` at which so many successes or more have the probability `tail`.
fn lower_limit(successes: u64, trials: u64, tail: f64) -> f64 {
    if successes == 0 {
        return 0.0;
    }
    let (mut low, mut high) = (0.0, successes as f64 / trials as f64);
    let ln_at_least = ln_at_least(successes, trials);
    while high - low > 1e-12 * high {
        let middle = f64::midpoint(low, high);
        if ln_at_least(middle) < tail.ln() {
            low = middle;
        } else {
            high = middle;
        }
    }
    low
}

/// ln of the probability of so many successes or more, for `p` below their share: the
/// continued fraction of the incomplete beta function (DLMF 8.17.22) by Lentz's method. That
/// of a library ends after a fixed number of steps, which is too early for many trials.
fn ln_at_least(successes: u64, trials: u64) -> impl Fn(f64) -> f64 {
    let (a, b) = (successes as f64, (trials - successes) as f64 + 1.0);
    let beta = ln_gamma(a) + ln_gamma(b) - ln_gamma(a + b);
    move |p| {
        let away_from_zero = |x: f64| if x.abs() < 1e-300 { 1e-300 } else { x };
        let mut c = 1.0;
        let mut d = 1.0 / away_from_zero(1.0 - (a + b) * p / (a + 1.0));
        let mut fraction = d;
        for m in (1..1_000_000).map(f64::from) {
            let even = m * (b - m) * p / ((a + 2.0 * m - 1.0) * (a + 2.0 * m));
            let odd = -(a + m) * (a + b + m) * p / ((a + 2.0 * m) * (a + 2.0 * m + 1.0));
            let before = fraction;
            for coefficient in [even, odd] {
                d = 1.0 / away_from_zero(1.0 + coefficient * d);
                c = away_from_zero(1.0 + coefficient / c);
                fraction *= c * d;
            }
            if (fraction / before - 1.0).abs() < 1e-14 {
                break;
            }
        }
        a * p.ln() + b * (-p).ln_1p() - a.ln() - beta + fraction.ln()
    }
}

/// Sums of a whole number and of its square over trials.
///
/// Everything the lab measures is counted: rounds, messages, nodes reached, bytes,
/// nanoseconds; a share is recorded in billionths. Sums of whole numbers are exact, so the
/// order in which trials ended or parts were merged leaves no trace.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Moments {
    /// Trials counted.
    pub count: u64,
    #[serde(with = "as_text")]
    sum: i128,
    #[serde(with = "as_text")]
    squares: u128,
}

impl Moments {
    /// The largest magnitude of a value: 78 hours in nanoseconds. Sums of 2³² of them fit.
    pub const LARGEST: u64 = 1 << 48;

    /// Counts one trial.
    ///
    /// # Panics
    /// If `value` lies beyond [`Moments::LARGEST`].
    pub fn record(&mut self, value: i64) {
        let magnitude = value.unsigned_abs();
        assert!(
            magnitude <= Moments::LARGEST,
            "{value} is too large to be averaged: use a larger unit"
        );
        self.count += 1;
        self.sum += i128::from(value);
        self.squares += u128::from(magnitude).pow(2);
    }

    /// The mean; NaN before the first trial.
    #[must_use]
    pub fn mean(self) -> f64 {
        self.sum as f64 / self.count as f64
    }

    /// The unbiased variance; none before the second trial.
    #[must_use]
    pub fn variance(self) -> Option<f64> {
        let count = i128::from(self.count);
        if count < 2 {
            return None;
        }
        // About the whole part of the mean, exactly: what is large there cancels. Sums on the
        // way may wrap; the result does not.
        let (whole, rest) = (self.sum.div_euclid(count), self.sum.rem_euclid(count));
        let squares = self.squares.cast_signed();
        let about_whole = squares
            .wrapping_sub(whole.wrapping_mul(self.sum).wrapping_mul(2))
            .wrapping_add(whole.wrapping_mul(whole).wrapping_mul(count));
        let (count, rest) = (self.count as f64, rest as f64);
        Some((about_whole as f64 - rest * (rest / count)) / (count - 1.0))
    }

    /// Student's interval of the mean. It supposes that the mean of so many trials is normally
    /// distributed: not so where a rare trial is far off all others and has hardly been seen yet.
    #[must_use]
    pub fn interval(self, Confidence(miss): Confidence) -> Interval {
        let Some(variance) = self.variance() else {
            return Interval::ANYTHING;
        };
        let (mean, freedom) = (self.mean(), self.count as f64 - 1.0);
        // For many trials the library's quantile takes long, and is the normal one.
        let quantile = match StudentsT::new(0.0, 1.0, freedom) {
            Ok(student) if freedom < 1000.0 => student.inverse_cdf(1.0 - miss / 2.0),
            _ => Normal::standard().inverse_cdf(1.0 - miss / 2.0),
        };
        let half = quantile * (variance.max(0.0) / self.count as f64).sqrt();
        Interval {
            low: mean - half,
            high: mean + half,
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

/// 128-bit integers as decimal text: JSON readers keep 53 bits of a number.
mod as_text {
    use std::fmt::Display;
    use std::str::FromStr;

    use serde::{Deserialize, Deserializer, Serializer, de};

    pub fn serialize<T: Display, S: Serializer>(
        value: &T,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        serializer.collect_str(value)
    }

    pub fn deserialize<'de, T: FromStr<Err: Display>, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<T, D::Error> {
        String::deserialize(deserializer)?
            .parse()
            .map_err(de::Error::custom)
    }
}
