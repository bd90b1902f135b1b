//! Latency distributions.
//!
//! A [`Latency`] is the user-facing form, such as `100ms exponential`. A [`Sampler`] precomputes
//! the distribution's parameters, so that drawing a sample takes a few nanoseconds.
//!
//! Lognormal and Pareto samples are computed with the `libm` crate, because the system's `exp` and
//! `pow` round differently on each platform.

use std::borrow::Cow;
use std::fmt;
use std::time::Duration;

use rand::distr::{OpenClosed01, Uniform};
use rand_distr::{Distribution, Exp, Normal};
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use strum::IntoStaticStr;
use swelkie_protocol::Rng;
use swelkie_protocol::text::closest;
use swelkie_protocol::units::{
    NUMBER_PATTERN, TIME_UNIT_PATTERN, Unit, UnitError, deserialize_quantity, exact_duration,
    parse_duration, split_duration,
};

/// A latency distribution.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Latency {
    /// The mean. If it is zero, the latency is always zero, regardless of the shape.
    pub mean: Duration,
    /// The shape of the distribution.
    pub shape: LatencyShape,
}

/// The shape of a latency distribution.
#[derive(Clone, Copy, Debug, PartialEq, IntoStaticStr)]
#[strum(serialize_all = "lowercase")]
pub enum LatencyShape {
    /// Always the mean.
    Constant,
    /// Uniform on `[0, 2 · mean]`.
    Uniform,
    /// Exponential.
    Exponential,
    /// Normal, clamped at zero. Clamping raises the mean if the standard deviation is large
    /// relative to the mean.
    Normal {
        /// Standard deviation.
        sd: Duration,
    },
    /// Lognormal.
    LogNormal {
        /// Standard deviation of the latency itself, not of its logarithm.
        sd: Duration,
    },
    /// Pareto, scaled to have the given mean.
    Pareto {
        /// Tail index. Must be greater than 1.
        alpha: f64,
    },
}

#[doc(hidden)]
impl LatencyShape {
    /// The names of all shapes, in documentation order.
    pub const NAMES: [&'static str; 6] = [
        "constant",
        "uniform",
        "exponential",
        "normal",
        "lognormal",
        "pareto",
    ];

    /// The default tail index of a Pareto distribution.
    pub const DEFAULT_ALPHA: f64 = 3.0;

    /// Returns the name of the distribution.
    #[must_use]
    pub fn name(self) -> &'static str {
        self.into()
    }

    /// Parses a distribution name followed by an optional parameter, which may be in parentheses.
    ///
    /// `normal` and `lognormal` accept a standard deviation such as `sd=25ms`, which defaults to a
    /// quarter of `mean`. `pareto` accepts a tail index such as `alpha=3`. An `sd` without a unit
    /// is in `default_unit`.
    ///
    /// # Errors
    /// Returns an error if the name is unknown, or if a parameter is unknown or out of range.
    pub fn parse(
        text: &str,
        mean: Duration,
        default_unit: Option<Unit>,
    ) -> Result<LatencyShape, UnitError> {
        let (name, parameter) = split_shape(text);
        let default_sd = mean / 4;
        let mut shape = match name {
            "constant" => LatencyShape::Constant,
            "uniform" => LatencyShape::Uniform,
            "exponential" => LatencyShape::Exponential,
            "normal" => LatencyShape::Normal { sd: default_sd },
            "lognormal" => LatencyShape::LogNormal { sd: default_sd },
            "pareto" => LatencyShape::Pareto {
                alpha: Self::DEFAULT_ALPHA,
            },
            _ => return Err(unknown_shape(name)),
        };

        if !parameter.is_empty() {
            shape.set_parameter(parameter, default_unit)?;
        }
        Ok(shape)
    }

    /// Applies one `key=value` parameter.
    fn set_parameter(
        &mut self,
        parameter: &str,
        default_unit: Option<Unit>,
    ) -> Result<(), UnitError> {
        let (key, value) = parameter.split_once('=').unwrap_or((parameter, ""));
        match (key.trim(), &mut *self) {
            ("sd", LatencyShape::Normal { sd } | LatencyShape::LogNormal { sd }) => {
                *sd = parse_duration(value, default_unit)?;
            }
            ("alpha", LatencyShape::Pareto { alpha }) => {
                *alpha = parse_alpha(value.trim())?;
            }
            _ => {
                let problem = format!("{parameter:?} is not a parameter of {}", self.name());
                return Err(UnitError::new(problem, self.expected_parameters(), None));
            }
        }
        Ok(())
    }

    fn expected_parameters(self) -> &'static str {
        match self {
            LatencyShape::Constant | LatencyShape::Uniform | LatencyShape::Exponential => {
                "no parameters"
            }
            LatencyShape::Normal { .. } | LatencyShape::LogNormal { .. } => {
                r#"the standard deviation, such as "sd=25ms""#
            }
            LatencyShape::Pareto { .. } => r#"the tail index, such as "alpha=3""#,
        }
    }
}

/// Splits `normal sd=20ms` or `normal(sd=20ms)` into the name and the parameter.
fn split_shape(text: &str) -> (&str, &str) {
    let text = text.trim();
    let call = text.strip_suffix(')').and_then(|open| open.split_once('('));
    let (name, parameter) = call
        .or_else(|| text.split_once(char::is_whitespace))
        .unwrap_or((text, ""));
    (name.trim(), parameter.trim())
}

fn unknown_shape(name: &str) -> UnitError {
    let suggestion = closest(name, LatencyShape::NAMES).map(|known| format!("{known:?}"));
    let expected = "constant, uniform, exponential, normal, lognormal or pareto";
    UnitError::new(
        format!("unknown distribution {name:?}"),
        expected,
        suggestion,
    )
}

fn parse_alpha(text: &str) -> Result<f64, UnitError> {
    match text.parse::<f64>() {
        Ok(alpha) if alpha.is_finite() && alpha > 1.0 => Ok(alpha),
        _ => Err(UnitError::new(
            format!("invalid alpha {text:?}"),
            "a tail index above 1, such as \"alpha=3\" (otherwise the mean is infinite)",
            None,
        )),
    }
}

impl Latency {
    /// No latency.
    pub const ZERO: Latency = Latency::constant(Duration::ZERO);

    /// Creates a constant latency.
    #[must_use]
    pub const fn constant(mean: Duration) -> Latency {
        Latency {
            mean,
            shape: LatencyShape::Constant,
        }
    }

    /// Creates an exponentially distributed latency with the given mean.
    #[must_use]
    pub const fn exponential(mean: Duration) -> Latency {
        Latency {
            mean,
            shape: LatencyShape::Exponential,
        }
    }

    /// Parses a mean followed by an optional shape, such as `100ms`, `1.5s exponential`,
    /// `100ms normal sd=10ms` or `50ms pareto alpha=2.5`.
    ///
    /// The default shape is constant. Numbers without a unit are in `default_unit`. The output of
    /// `Display` round-trips exactly.
    ///
    /// # Errors
    /// Returns an error if the mean, the distribution name or a parameter is invalid.
    #[doc(hidden)]
    pub fn parse(text: &str, default_unit: Option<Unit>) -> Result<Latency, UnitError> {
        let (mean_text, shape_text) = split_duration(text);
        let mean = parse_duration(mean_text, default_unit)?;
        let shape = match shape_text {
            "" => LatencyShape::Constant,
            words => LatencyShape::parse(words, mean, default_unit)?,
        };
        Ok(Latency { mean, shape })
    }

    /// Returns a sampler for this distribution.
    ///
    /// # Panics
    /// Panics if a Pareto tail index is not greater than 1. The parsers reject such values.
    #[must_use]
    #[doc(hidden)]
    pub fn sampler(&self) -> Sampler {
        let constant = Sampler::Constant(self.mean.as_nanos().try_into().unwrap_or(u64::MAX));
        if self.mean.is_zero() {
            return constant;
        }

        let mean = self.mean.as_nanos() as f64;
        match self.shape {
            LatencyShape::Constant => constant,
            LatencyShape::Uniform => {
                let high = u64::try_from(2 * self.mean.as_nanos()).unwrap_or(u64::MAX);
                Sampler::Uniform(Uniform::new_inclusive(0, high).expect("the range is not empty"))
            }
            LatencyShape::Exponential => {
                Sampler::Exponential(Exp::new(1.0 / mean).expect("the mean is positive"))
            }
            LatencyShape::Normal { sd } | LatencyShape::LogNormal { sd } if sd.is_zero() => {
                constant
            }
            LatencyShape::Normal { sd } => {
                let sd = sd.as_nanos() as f64;
                Sampler::Normal(Normal::new(mean, sd).expect("the parameters are finite"))
            }
            LatencyShape::LogNormal { sd } => Sampler::lognormal(mean, sd.as_nanos() as f64),
            LatencyShape::Pareto { alpha } => Sampler::pareto(mean, alpha),
        }
    }
}

impl Serialize for Latency {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for Latency {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let expected = r#"a latency such as "100ms" or "100ms exponential""#;
        deserialize_quantity(deserializer, expected, |text| Latency::parse(text, None))
    }
}

impl JsonSchema for Latency {
    fn schema_name() -> Cow<'static, str> {
        "Latency".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        let duration = format!(r"(\s*{NUMBER_PATTERN}\s*{TIME_UNIT_PATTERN})+");
        let shape = LatencyShape::NAMES.join("|");
        let parameter = format!(r"\s*(sd\s*={duration}|alpha\s*=\s*{NUMBER_PATTERN})\s*");
        json_schema!({
            "type": "string",
            "pattern": format!(r"^{duration}(\s+({shape})(\s{parameter}|\s*\({parameter}\))?)?\s*$"),
            "examples": ["100ms", "100ms exponential", "100ms normal sd=20ms", "50ms pareto alpha=2.5"],
        })
    }
}

impl fmt::Display for Latency {
    /// Formats the latency as it is written in options, such as `100ms normal sd=25ms`.
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.write_str(&exact_duration(self.mean))?;

        let name = self.shape.name();
        match self.shape {
            LatencyShape::Constant => Ok(()),
            LatencyShape::Uniform | LatencyShape::Exponential => write!(f, " {name}"),
            LatencyShape::Normal { sd } | LatencyShape::LogNormal { sd } => {
                write!(f, " {name} sd={}", exact_duration(sd))
            }
            LatencyShape::Pareto { alpha } => write!(f, " {name} alpha={alpha}"),
        }
    }
}

/// A [`Latency`] with precomputed parameters, in nanoseconds. Created by [`Latency::sampler`].
#[derive(Clone, Copy, Debug)]
pub enum Sampler {
    /// A fixed number of nanoseconds. Consumes no randomness.
    Constant(u64),
    /// Uniform over the integers from 0 to twice the mean.
    Uniform(Uniform<u64>),
    /// Exponential, parameterized by its rate.
    Exponential(Exp<f64>),
    /// Normal. Negative samples are clamped to 0.
    Normal(Normal<f64>),
    /// Lognormal, parameterized by the mean and standard deviation of the logarithm.
    LogNormal(Normal<f64>),
    /// Pareto.
    Pareto {
        /// The smallest sample.
        scale: f64,
        /// The negative reciprocal of the tail index.
        exponent: f64,
    },
}

impl Sampler {
    /// Creates the lognormal distribution whose samples have this mean and standard deviation.
    fn lognormal(mean: f64, sd: f64) -> Sampler {
        // Solve sd² = (e^σ² − 1)·mean² for σ², and mean = e^(μ + σ²/2) for μ.
        let ratio = sd / mean;
        let variance = libm::log1p(ratio * ratio);
        let mu = libm::log(mean) - variance / 2.0;
        Sampler::LogNormal(Normal::new(mu, variance.sqrt()).expect("the parameters are finite"))
    }

    /// Creates the Pareto distribution with this mean and tail index.
    fn pareto(mean: f64, alpha: f64) -> Sampler {
        assert!(alpha > 1.0, "Pareto alpha must be above 1, found {alpha}");
        // Solve mean = scale·α/(α − 1) for the scale.
        Sampler::Pareto {
            scale: mean * (alpha - 1.0) / alpha,
            exponent: -1.0 / alpha,
        }
    }

    /// Draws a latency in nanoseconds, rounded down and saturating at `u64::MAX`.
    pub fn sample(&self, rng: &mut Rng) -> u64 {
        // Casting saturates: a negative normal draw becomes 0.
        match self {
            Sampler::Constant(nanos) => *nanos,
            Sampler::Uniform(uniform) => uniform.sample(rng),
            Sampler::Exponential(exponential) => exponential.sample(rng) as u64,
            Sampler::Normal(normal) => normal.sample(rng) as u64,
            Sampler::LogNormal(logarithm) => libm::exp(logarithm.sample(rng)) as u64,
            Sampler::Pareto { scale, exponent } => {
                (scale * libm::pow(OpenClosed01.sample(rng), *exponent)) as u64
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use swelkie_protocol::Seed;

    const DRAWS: usize = 400_000;

    /// Returns samples of the latency `text`, in milliseconds.
    fn draws(text: &str) -> Vec<f64> {
        let sampler = Latency::parse(text, None).unwrap().sampler();
        let mut rng = Seed(7).fork(text);
        (0..DRAWS)
            .map(|_| sampler.sample(&mut rng) as f64 / 1e6)
            .collect()
    }

    fn fraction_up_to(draws: &[f64], limit: f64) -> f64 {
        draws.iter().filter(|&&draw| draw <= limit).count() as f64 / draws.len() as f64
    }

    fn mean_and_sd(draws: &[f64]) -> (f64, f64) {
        let count = draws.len() as f64;
        let mean = draws.iter().sum::<f64>() / count;
        let variance = draws.iter().map(|x| (x - mean) * (x - mean)).sum::<f64>() / (count - 1.0);
        (mean, variance.sqrt())
    }

    /// Asserts that the fraction of samples below each theoretical decile is within 5 sigma.
    fn assert_deciles(text: &str, quantile: impl Fn(f64) -> f64) {
        let draws = draws(text);
        for tenth in 1..10 {
            let p = f64::from(tenth) / 10.0;
            let below = fraction_up_to(&draws, quantile(p));
            let sigma = (p * (1.0 - p) / DRAWS as f64).sqrt();
            assert!(
                (below - p).abs() < 5.0 * sigma,
                "{text}: {below} of the draws below the {p} quantile"
            );
        }
    }

    /// Asserts that the mean is within 5 sigma, and the standard deviation within `tolerance`.
    fn assert_moments(text: &str, mean: f64, sd: f64, tolerance: f64) {
        let (sample_mean, sample_sd) = mean_and_sd(&draws(text));
        let sigma = sd / (DRAWS as f64).sqrt();
        assert!(
            (sample_mean - mean).abs() < 5.0 * sigma + 1e-6,
            "{text}: mean is {sample_mean}, expected {mean}"
        );
        assert!(
            (sample_sd / sd - 1.0).abs() < tolerance,
            "{text}: sd is {sample_sd}, expected {sd}"
        );
    }

    /// Returns the quantile of the standard normal distribution for `p` in 0.1, 0.2, …, 0.9.
    fn normal_quantile(p: f64) -> f64 {
        let upper = [0.0, 0.253_347, 0.524_401, 0.841_621, 1.281_552];
        let tenth = (p * 10.0).round() as i32 - 5;
        upper[tenth.unsigned_abs() as usize] * f64::from(tenth.signum())
    }

    #[test]
    fn quantiles_match_theory() {
        assert_deciles("100ms uniform", |p| 200.0 * p);
        assert_deciles("100ms exponential", |p| -100.0 * libm::log(1.0 - p));
        assert_deciles("100ms normal sd=20ms", |p| {
            100.0 + 20.0 * normal_quantile(p)
        });
        let variance = libm::log(1.25); // sd is half of the mean
        assert_deciles("100ms lognormal sd=50ms", |p| {
            libm::exp(libm::log(100.0) - variance / 2.0 + variance.sqrt() * normal_quantile(p))
        });
        assert_deciles("100ms pareto alpha=2.5", |p| {
            60.0 * libm::pow(1.0 - p, -1.0 / 2.5)
        });
    }

    #[test]
    fn moments_match_theory() {
        assert_moments("100ms uniform", 100.0, 200.0 / 12f64.sqrt(), 0.01);
        assert_moments("100ms exponential", 100.0, 100.0, 0.01);
        assert_moments("100ms normal", 100.0, 25.0, 0.01);
        assert_moments("100ms lognormal", 100.0, 25.0, 0.01);
        assert_moments("100ms lognormal sd=100ms", 100.0, 100.0, 0.03);
        // With alpha 5: sd = scale/(α − 1)·√(α/(α − 2)), scale = 80 ms.
        assert_moments(
            "100ms pareto alpha=5",
            100.0,
            20.0 * (5f64 / 3.0).sqrt(),
            0.05,
        );
        // With the default alpha of 3, the variance is finite but its estimate is unstable.
        assert_moments("100ms pareto", 100.0, 200.0 / 3.0 / 2.0 * 3f64.sqrt(), 0.3);
    }

    #[test]
    fn constant_latency_consumes_no_randomness() {
        let sampler = Latency::constant(Duration::from_nanos(1_234_567)).sampler();
        let mut rng = Seed(1).rng();
        let before = rng.clone();
        assert_eq!(sampler.sample(&mut rng), 1_234_567);
        assert_eq!(rng, before);
    }

    #[test]
    fn zero_mean_always_samples_zero() {
        let mut rng = Seed(1).rng();
        for name in LatencyShape::NAMES {
            let sampler = Latency::parse(&format!("0s {name}"), None)
                .unwrap()
                .sampler();
            assert!((0..1000).all(|_| sampler.sample(&mut rng) == 0), "{name}");
        }
        let latency = Latency::parse("0s normal sd=10ms", None).unwrap();
        assert!((0..1000).all(|_| latency.sampler().sample(&mut rng) == 0));
    }

    #[test]
    fn normal_latency_is_clamped_at_zero() {
        let draws = draws("1ms normal sd=1ms");
        let zeros = fraction_up_to(&draws, 0.0);
        assert!(
            (zeros - 0.158_655).abs() < 0.003,
            "{zeros} of the draws are 0"
        );
    }

    #[test]
    fn parse_and_display_round_trip() {
        for text in [
            "0s",
            "100ms",
            "1.5s uniform",
            "250us exponential",
            "100ms normal sd=25ms",
            "100ms lognormal sd=7.25ms",
            "2s pareto alpha=3",
            "2s pareto alpha=1.0001",
        ] {
            let latency = Latency::parse(text, None).unwrap();
            assert_eq!(latency.to_string(), text);
        }
        let ms = Some(Unit::Millis);
        let parsed = Latency::parse("  100  normal   sd=1.5 ", ms).unwrap();
        assert_eq!(parsed.to_string(), "100ms normal sd=1.5ms");
        assert_eq!(
            Latency::parse("100 normal", ms).unwrap().to_string(),
            "100ms normal sd=25ms"
        );
        assert_eq!(
            Latency::parse("100 pareto", ms).unwrap().to_string(),
            "100ms pareto alpha=3"
        );
    }

    #[test]
    fn spaces_and_parentheses_are_optional() {
        for (text, canonical) in [
            ("20 ms", "20ms"),
            ("1 m 30 s uniform", "90s uniform"),
            ("20 ms normal sd = 5 ms", "20ms normal sd=5ms"),
            ("20ms normal(sd=1 ms)", "20ms normal sd=1ms"),
            ("2 s pareto (alpha = 2.5)", "2s pareto alpha=2.5"),
        ] {
            assert_eq!(Latency::parse(text, None).unwrap().to_string(), canonical);
        }
    }

    #[test]
    fn invalid_latencies_are_rejected() {
        for (text, message) in [
            (
                "100ms exponentail",
                "unknown distribution \"exponentail\"; expected constant, uniform, exponential, \
                 normal, lognormal or pareto; did you mean \"exponential\"?",
            ),
            (
                "100ms zipf",
                "unknown distribution \"zipf\"; expected constant, uniform, exponential, normal, \
                 lognormal or pareto",
            ),
            (
                "100ms uniform sd=1ms",
                "\"sd=1ms\" is not a parameter of uniform; expected no parameters",
            ),
            (
                "100ms pareto alpha=1",
                "invalid alpha \"1\"; expected a tail index above 1, such as \"alpha=3\" \
                 (otherwise the mean is infinite)",
            ),
        ] {
            let error = Latency::parse(text, None).unwrap_err();
            assert_eq!(error.to_string(), message);
        }
        assert!(Latency::parse("100", None).is_err());
        assert!(Latency::parse("100ms normal sd=3", None).is_err());
    }
}
