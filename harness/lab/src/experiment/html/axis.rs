//! Choice of the range and scale of a chart axis.

use std::ops::Range;

use itertools::Itertools as _;
use plotters::coord::ranged1d::{DefaultFormatting, KeyPointHint, Ranged};
use plotters::coord::types::RangedCoordf64;

/// Magnitudes outside this range are ignored, because computing ticks for them would overflow.
const PLOTTABLE: Range<f64> = 1e-100..1e100;

/// An axis is logarithmic if its largest value is at least this many times its smallest.
const LOGARITHMIC_RATIO: f64 = 50.0;

/// A linear axis starts at zero if the smallest value is below this fraction of the largest.
const NEAR_ZERO: f64 = 0.6;

/// The factor by which a logarithmic axis extends beyond its values.
const LOGARITHMIC_MARGIN: f64 = 1.1;

/// The factor by which a logarithmic axis extends further down, to make room for zero.
const ZERO_GAP: f64 = 3.0;

/// The fraction of their spread by which a linear axis extends beyond its values.
const LINEAR_MARGIN: f64 = 0.05;

/// The range and scale of an axis.
#[derive(Clone, Debug)]
pub(crate) struct Axis {
    pub range: Range<f64>,
    logarithmic: bool,
    /// `true` if the start of a logarithmic axis stands for zero.
    has_zero: bool,
}

impl Axis {
    pub(super) fn linear(range: Range<f64>) -> Axis {
        Axis {
            range,
            logarithmic: false,
            has_zero: false,
        }
    }

    /// Creates a linear axis that starts at zero and covers the finite `values`.
    pub(super) fn from_zero(values: impl Iterator<Item = f64>) -> Axis {
        let (_, max) = extremes(values);
        let end = if max > 0.0 { max } else { 1.0 };
        Axis::linear(0.0..end * (1.0 + LINEAR_MARGIN))
    }

    /// Creates a logarithmic axis that covers `values`. Zero gets a tick below all other values.
    pub(super) fn logarithmic(values: impl Iterator<Item = f64> + Clone) -> Axis {
        let has_zero = values.clone().any(|value| value <= 0.0);
        let positive = values.filter(|value| PLOTTABLE.contains(value));
        let (min, max) = positive.minmax().into_option().unwrap_or((1.0, 1.0));
        let gap = if has_zero { ZERO_GAP } else { 1.0 };
        Axis {
            range: min / LOGARITHMIC_MARGIN / gap..max * LOGARITHMIC_MARGIN,
            logarithmic: true,
            has_zero,
        }
    }

    /// Returns the text along the axis, which says so if the axis is logarithmic.
    pub(super) fn title(&self, label: &str) -> String {
        let scale = if self.logarithmic { ", log scale" } else { "" };
        format!("{label}{scale}")
    }

    /// Fits an axis to `values`.
    ///
    /// The axis is logarithmic if the values differ by a large factor. A linear axis starts at zero
    /// unless all values are far from zero.
    pub(super) fn fit(values: impl Iterator<Item = f64>) -> Axis {
        let (min, max) = extremes(values);

        // Each range has a small margin, so that no marker is cut off at the edge.
        if min > max {
            // There are no plottable values.
            Axis::linear(0.0..1.0)
        } else if min > 0.0 && max / min >= LOGARITHMIC_RATIO {
            Axis::logarithmic([min, max].into_iter())
        } else if min >= 0.0 && min <= NEAR_ZERO * max {
            Axis::from_zero([max].into_iter())
        } else {
            Axis::linear(padded(min, max, linear_margin(min, max)))
        }
    }

    /// Creates a linear axis that just covers `values`, of which at least one is not NaN.
    pub(super) fn tight(values: impl Iterator<Item = f64>) -> Axis {
        let (min, max) = extremes(values);
        let margin = if min < max {
            (max - min) * LINEAR_MARGIN
        } else {
            linear_margin(min, max)
        };
        Axis::linear(padded(min, max, margin))
    }

    /// Moves a value outside the range, such as an infinite one, to the nearest end of the axis.
    pub(super) fn clamp(&self, value: f64) -> f64 {
        value.max(self.range.start).min(self.range.end)
    }
}

impl Ranged for Axis {
    type FormatOption = DefaultFormatting;
    type ValueType = f64;

    fn map(&self, value: &f64, limit: (i32, i32)) -> i32 {
        let scale = |value| {
            if self.logarithmic {
                libm::log(value)
            } else {
                value
            }
        };
        let range = scale(self.range.start)..scale(self.range.end);
        RangedCoordf64::from(range).map(&scale(self.clamp(*value)), limit)
    }

    fn key_points<Hint: KeyPointHint>(&self, hint: Hint) -> Vec<f64> {
        if self.has_zero {
            let positive = self.range.start * ZERO_GAP..self.range.end;
            let ticks = logarithmic_ticks(&positive, hint.max_num_points());
            [vec![0.0], ticks].concat()
        } else if self.logarithmic {
            logarithmic_ticks(&self.range, hint.max_num_points())
        } else {
            RangedCoordf64::from(self.range.clone()).key_points(hint)
        }
    }

    fn range(&self) -> Range<f64> {
        self.range.clone()
    }
}

/// Returns the least and the greatest of the plottable `values`, or `(∞, -∞)` if there are none.
fn extremes(values: impl Iterator<Item = f64>) -> (f64, f64) {
    let plottable = values.filter(|value| *value == 0.0 || PLOTTABLE.contains(&value.abs()));
    let extremes = plottable.minmax().into_option();
    extremes.unwrap_or((f64::INFINITY, f64::NEG_INFINITY))
}

/// Returns up to `limit` round numbers in `range`, which is positive.
///
/// Powers of ten alone are not enough: a range from 12 to 700 contains only one of them.
fn logarithmic_ticks(range: &Range<f64>, limit: usize) -> Vec<f64> {
    let exponents = libm::log10(range.start).floor() as i32..=libm::log10(range.end).floor() as i32;

    let mut ticks = Vec::new();
    for multiples in [
        &[1.0, 2.0, 3.0, 5.0, 7.0][..],
        &[1.0, 2.0, 5.0],
        &[1.0, 3.0],
        &[1.0],
    ] {
        ticks.clear();
        for exponent in exponents.clone() {
            let power = libm::pow(10.0, exponent.into());
            ticks.extend(multiples.iter().map(|multiple| multiple * power));
        }
        ticks.retain(|tick| range.contains(tick));
        if ticks.len() < 2 && range.end < 10.0 * range.start {
            // The range is so narrow that evenly spaced ticks suit it.
            return RangedCoordf64::from(range.clone()).key_points(limit);
        }
        if ticks.len() <= limit {
            return ticks;
        }
    }

    let stride = ticks.len().div_ceil(limit.max(1));
    ticks.into_iter().step_by(stride).collect()
}

/// Returns the range from `min` to `max`, with a `margin` on both sides.
fn padded(min: f64, max: f64, margin: f64) -> Range<f64> {
    let start = min - margin;
    let mut end = max + margin;
    // The values may be percentages, so leave room above 100 for a marker, but not for a tick.
    if max <= 100.0 {
        end = end.min(100.0 + (100.0 - start) * LINEAR_MARGIN);
    }
    start..end
}

/// Returns the margin of a linear axis, which is positive even if all values are equal or zero.
fn linear_margin(min: f64, max: f64) -> f64 {
    let smallest = if max == 0.0 { 1.0 } else { max.abs() * 0.01 };
    ((max - min) * LINEAR_MARGIN).max(smallest)
}

/// Formats a tick label without floating-point noise.
pub(crate) fn tick_label(value: &f64) -> String {
    let rounded: f64 = format!("{value:.6e}").parse().unwrap_or(*value);
    if rounded == 0.0 || (1e-4..1e7).contains(&rounded.abs()) {
        rounded.to_string()
    } else {
        format!("{rounded:e}")
    }
}
