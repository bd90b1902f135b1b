//! Random draws, and the rounding of drawn times.

use std::ops::Range;
use std::time::Duration;

use rand::RngExt as _;
use rand::seq::IndexedRandom as _;
use swelkie_protocol::Rng;

use crate::trial::two_digits;

/// Draws a number from `range` whose logarithm is uniformly distributed.
pub(super) fn log_uniform(rng: &mut Rng, range: &Range<f64>) -> f64 {
    range.start * libm::pow(range.end / range.start, rng.random())
}

pub(super) fn pick<T: Clone>(rng: &mut Rng, choices: &[T]) -> T {
    choices.choose(rng).expect("there is a choice").clone()
}

pub(super) fn pick_weighted<T: Clone>(rng: &mut Rng, choices: &[(T, f64)]) -> T {
    let (choice, _) = choices
        .choose_weighted(rng, |(_, weight)| *weight)
        .expect("a weight is positive");
    choice.clone()
}

/// Rounds to whole milliseconds or, below 10 ms, to two significant digits, so that commands and
/// schedules are readable.
pub(super) fn round_time(seconds: f64) -> Duration {
    let micros = if seconds < 0.01 {
        two_digits(seconds * 1e6).ceil()
    } else {
        (seconds * 1e3).round() * 1e3
    };
    Duration::from_micros(micros as u64)
}
