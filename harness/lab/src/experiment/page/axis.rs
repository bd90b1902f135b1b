//! From values to places on a chart, and the ticks between.

/// How an axis is laid out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scale {
    /// Equal steps.
    Linear,
    /// Equal factors. Points at or below zero are left out.
    Log,
}

/// An axis laid out over a stretch of the drawing.
#[derive(Clone, Debug)]
pub struct Axis {
    /// What it shows.
    pub label: String,
    /// How.
    pub scale: Scale,
    /// Where its ends are in the drawing.
    pub ends: [f64; 2],
    /// The values there.
    pub range: [f64; 2],
}

/// What is beyond this overflows on its way to a place.
const SHOWABLE: std::ops::Range<f64> = 1e-100..1e100;

impl Axis {
    /// Fits the values in: by factors if they span many, else from zero if that is near.
    pub fn new(label: &str, ends: [f64; 2], values: impl Iterator<Item = f64>) -> Axis {
        let showable = |value: &f64| *value == 0.0 || SHOWABLE.contains(&value.abs());
        let (low, high) = values
            .filter(showable)
            .fold((f64::INFINITY, f64::NEG_INFINITY), |(low, high), value| {
                (low.min(value), high.max(value))
            });
        let (scale, range) = match (low, high) {
            _ if low > high => (Scale::Linear, [0.0, 1.0]),
            _ if low > 0.0 && high / low >= 50.0 => (Scale::Log, [low / 1.1, high * 1.1]),
            _ if low >= 0.0 && low < 0.6 * high => (Scale::Linear, [0.0, high * 1.05]),
            _ => {
                let margin = ((high - low) * 0.05).max(high.abs() * 0.01).max(1e-9);
                (Scale::Linear, [low - margin, high + margin])
            }
        };
        Axis {
            label: label.to_owned(),
            scale,
            ends,
            range,
        }
    }

    /// Where a value is, at the end if it lies beyond; none if it cannot be shown.
    pub fn at(&self, value: f64) -> Option<f64> {
        let ([low, high], [from, to]) = (self.range, self.ends);
        let share = match self.scale {
            Scale::Linear => (value - low) / (high - low),
            Scale::Log if value <= 0.0 => return None,
            Scale::Log => (value / low).ln() / (high / low).ln(),
        };
        (!share.is_nan()).then(|| from + share.clamp(0.0, 1.0) * (to - from))
    }

    /// Where ticks are and what is written at them.
    pub fn ticks(&self) -> Vec<(f64, String)> {
        let [low, high] = self.range;
        let values: Vec<f64> = match self.scale {
            Scale::Linear => {
                let step = round_step((high - low) / 6.0);
                let first = (low / step).ceil();
                (0..12).map(|at| (first + f64::from(at)) * step).collect()
            }
            Scale::Log => {
                let decades = low.log10().floor() as i32..=high.log10().ceil() as i32;
                let every = (high / low).log10() as usize / 8 + 1;
                let decades = decades.step_by(every).map(|decade| 10_f64.powi(decade));
                decades
                    .flat_map(|one| [one, 2.0 * one, 5.0 * one])
                    .collect()
            }
        };
        let within = values
            .into_iter()
            .filter(|value| (low..=high).contains(value));
        // Decimal fractions without the dust of binary ones.
        let text = |value: f64| match format!("{value:.6e}").parse::<f64>() {
            Ok(value) if value == 0.0 || (1e-4..1e7).contains(&value.abs()) => value.to_string(),
            Ok(value) => format!("{value:e}"),
            Err(_) => String::new(),
        };
        let ticks = within.filter_map(|value| Some((self.at(value)?, text(value))));
        ticks.collect()
    }
}

/// 1, 2 or 5 times a power of ten, not below `step`.
fn round_step(step: f64) -> f64 {
    let power = 10_f64.powf(step.log10().floor());
    let parts = [1.0, 2.0, 5.0];
    let part = parts.into_iter().find(|part| part * power >= step);
    part.unwrap_or(10.0) * power
}
