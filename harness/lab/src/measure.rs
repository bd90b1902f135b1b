//! What is measured of many trials: sums of whole numbers, from which every figure and
//! its interval follow.
//!
//! Sums are exact, so trials may be added in any order, on any number of threads, and
//! merged from any number of machines: the same trials give the same bytes.

mod figure;

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::estimate::Estimate;
use super::interval::{Confidence, Interval, Moments, Proportion};
use super::{End, SHARES, Trial};

pub use figure::{Figure, UnknownFigure};

/// Shares are recorded in billionths.
const BILLION: f64 = 1e9;

/// Ratios, which may be large, are recorded in millionths.
const MILLION: f64 = 1e6;

/// What is summed up, by its place in [`Measures::sums`].
#[derive(Clone, Copy)]
enum Sum {
    /// The share of broadcasts that no node took.
    NotTaken,
    /// The share of everybody reached, per rumor.
    Coverage,
    /// Nanoseconds until the last delivery.
    Last,
    Hops,
    Sent,
    Carrying,
    Copies,
    Bytes,
    Redundancy,
    Load,
    /// The first of [`SHARES`]: nanoseconds until so many were reached, of the trials in
    /// which they were.
    Time,
}

const SUMS: usize = Sum::Time as usize + SHARES.len();

/// What was measured. See the module.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Measures {
    /// Trials by how many percent of everybody knew the rumor that reached fewest at the end.
    pub reached: BTreeMap<u8, u64>,
    /// Trials that ended as a storm.
    pub storms: u64,
    sums: [Moments; SUMS],
}

/// What figures are relative to.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct Scale {
    /// How many nodes.
    pub nodes: u32,
    /// How many rumors.
    pub rumors: u32,
    /// Nanoseconds of a round.
    pub round: u64,
}

impl Measures {
    /// Adds a trial. Of one that was not measured closely, only what is always counted.
    pub fn add(&mut self, trial: &Trial, closely: bool) {
        *self.reached.entry(trial.least_reached()).or_default() += 1;
        self.storms += u64::from(trial.end == End::Storm);
        let mut record = |sum: Sum, value: i64| self.sums[sum as usize].record(value);
        record(Sum::NotTaken, billionths(trial.not_taken()));
        record(Sum::Coverage, billionths(trial.coverage()));
        if let Some(mean) = mean_nanos(trial.taken().map(|rumor| Some(rumor.last))) {
            record(Sum::Last, mean);
        }
        let traffic = &trial.traffic;
        record(Sum::Sent, signed(traffic.sent));
        record(Sum::Carrying, signed(traffic.carrying));
        record(Sum::Copies, signed(traffic.copies));
        if let Some(redundancy) = trial.redundancy() {
            let most = Moments::LARGEST as f64;
            record(
                Sum::Redundancy,
                (redundancy * MILLION).round().min(most) as i64,
            );
        }
        if closely {
            let hops = trial.taken().map(|rumor| rumor.last_hop).max();
            record(Sum::Hops, i64::from(hops.unwrap_or(0)));
            record(Sum::Bytes, signed(traffic.bytes));
            record(Sum::Load, i64::from(trial.peak_load));
        }
        for at in 0..SHARES.len() {
            if let Some(mean) = mean_nanos(trial.taken().map(|rumor| rumor.times[at])) {
                self.sums[Sum::Time as usize + at].record(mean);
            }
        }
    }

    /// Adds what was measured of other trials of the same cell.
    pub fn merge(&mut self, other: &Measures) {
        for (percent, trials) in &other.reached {
            *self.reached.entry(*percent).or_default() += trials;
        }
        self.storms += other.storms;
        for (own, other) in self.sums.iter_mut().zip(&other.sums) {
            *own += *other;
        }
    }

    /// Trials in which every rumor reached so many percent of everybody, among all.
    #[must_use]
    pub fn reaching(&self, percent: u32) -> Proportion {
        let far = self.reached.iter();
        let far = far.filter(|(reached, _)| u32::from(**reached) >= percent);
        Proportion {
            successes: far.map(|(_, trials)| trials).sum(),
            trials: self.reached.values().sum(),
        }
    }

    /// A figure with its interval; none if no trial said anything about it.
    #[must_use]
    pub fn estimate(
        &self,
        figure: Figure,
        scale: Scale,
        confidence: Confidence,
    ) -> Option<Estimate> {
        let per_rumor = 1.0 / f64::from(scale.rumors);
        let per_node = per_rumor / f64::from(scale.nodes);
        let per_round = 1.0 / scale.round as f64;
        let (sum, unit) = match figure {
            Figure::Reached(share) => {
                let reaching = self.reaching(SHARES[share]);
                return Some(Estimate::share(reaching, confidence));
            }
            Figure::Residue => {
                let coverage = self.estimate(Figure::Coverage, scale, confidence)?;
                let Interval { low, high } = coverage.interval;
                return Some(Estimate {
                    value: 1.0 - coverage.value,
                    interval: Interval {
                        low: 1.0 - high,
                        high: 1.0 - low,
                    },
                    trials: coverage.trials,
                });
            }
            Figure::NotTaken => (Sum::NotTaken as usize, 1.0 / BILLION),
            Figure::Coverage => (Sum::Coverage as usize, 1.0 / BILLION),
            Figure::Time(share) => (Sum::Time as usize + share, 1e-6),
            Figure::Rounds(share) => (Sum::Time as usize + share, per_round),
            Figure::LastTime => (Sum::Last as usize, 1e-6),
            Figure::LastRound => (Sum::Last as usize, per_round),
            Figure::Hops => (Sum::Hops as usize, 1.0),
            Figure::MessagesPerNode => (Sum::Sent as usize, per_node),
            Figure::CarryingPerNode => (Sum::Carrying as usize, per_node),
            Figure::CopiesPerNode => (Sum::Copies as usize, per_node),
            Figure::MessagesPerBroadcast => (Sum::Sent as usize, per_rumor),
            Figure::BytesPerBroadcast => (Sum::Bytes as usize, per_rumor),
            Figure::Redundancy => (Sum::Redundancy as usize, 1.0 / MILLION),
            Figure::PeakLoad => (Sum::Load as usize, 1.0),
        };
        let moments = self.sums[sum];
        (moments.count > 0).then(|| Estimate::mean(moments, unit, confidence))
    }
}

fn billionths(share: f64) -> i64 {
    (share * BILLION).round() as i64
}

fn signed(count: u64) -> i64 {
    count.min(Moments::LARGEST).cast_signed()
}

/// The mean of the spans that are there, in nanoseconds.
fn mean_nanos(spans: impl Iterator<Item = Option<Duration>>) -> Option<i64> {
    let (mut sum, mut count) = (0u128, 0u128);
    for span in spans.flatten() {
        sum += span.as_nanos();
        count += 1;
    }
    (count > 0).then(|| signed((sum / count) as u64))
}
