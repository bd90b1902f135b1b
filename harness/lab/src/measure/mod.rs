//! Aggregated measurements of many trials, from which all metrics and intervals are computed.
//!
//! The aggregates are exact integer sums. Trials can be added in any order and merged across
//! threads or machines without changing the result.

mod metric;

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::estimate::Estimate;
use super::interval::{Confidence, Interval, Moments, Proportion};
use super::{COVERAGE_PERCENTS, EndReason, Trial};

pub use metric::{Metric, UnknownMetric};

/// Fractions are recorded in billionths.
const BILLION: f64 = 1e9;

/// Ratios, which may be large, are recorded in millionths.
const MILLION: f64 = 1e6;

/// An index into [`Measurements::sums`].
#[derive(Clone, Copy)]
enum Sum {
    /// The fraction of broadcasts that no node accepted.
    Rejected,
    /// The fraction of the audience reached, averaged over rumors.
    Coverage,
    /// Nanoseconds until the last delivery.
    LastDelivery,
    Hops,
    Sent,
    RumorMessages,
    Copies,
    Bytes,
    Redundancy,
    Load,
    /// The first of one entry per [`COVERAGE_PERCENTS`]: the nanoseconds until that coverage, in
    /// the trials that reached it.
    Time,
}

const SUMS: usize = Sum::Time as usize + COVERAGE_PERCENTS.len();

/// The aggregated measurements of a cell. See the [module documentation](self).
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Measurements {
    /// A histogram of trials by the final coverage, in percent, of their least widespread rumor.
    pub reached: BTreeMap<u8, u64>,
    /// The number of trials that ended in a message storm.
    pub storms: u64,
    sums: [Moments; SUMS],
}

/// The quantities by which metrics are normalized.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct Scale {
    /// The number of nodes.
    pub nodes: u32,
    /// The number of rumors.
    pub rumors: u32,
    /// The length of a round in nanoseconds.
    pub round: u64,
}

impl Measurements {
    /// Adds a trial. Hops, bytes and load are recorded only if the trial was `detailed`.
    pub fn add(&mut self, trial: &Trial, detailed: bool) {
        *self
            .reached
            .entry(trial.min_coverage_percent())
            .or_default() += 1;
        self.storms += u64::from(trial.end_reason == EndReason::MessageStorm);
        let mut record = |sum: Sum, value: i64| self.sums[sum as usize].record(value);
        record(Sum::Rejected, billionths(trial.rejected_fraction()));
        record(Sum::Coverage, billionths(trial.coverage()));
        if let Some(mean) = mean_nanos(trial.accepted().map(|rumor| Some(rumor.last_delivery))) {
            record(Sum::LastDelivery, mean);
        }
        let traffic = &trial.traffic;
        record(Sum::Sent, clamp_count(traffic.sent));
        record(Sum::RumorMessages, clamp_count(traffic.rumor_messages));
        record(Sum::Copies, clamp_count(traffic.copies));
        if let Some(redundancy) = trial.redundancy() {
            let max = Moments::MAX_VALUE as f64;
            record(
                Sum::Redundancy,
                (redundancy * MILLION).round().min(max) as i64,
            );
        }
        if detailed {
            let hops = trial.accepted().map(|rumor| rumor.last_hop).max();
            record(Sum::Hops, i64::from(hops.unwrap_or(0)));
            record(Sum::Bytes, clamp_count(traffic.bytes));
            record(Sum::Load, i64::from(trial.peak_load));
        }
        for index in 0..COVERAGE_PERCENTS.len() {
            if let Some(mean) = mean_nanos(trial.accepted().map(|rumor| rumor.times[index])) {
                self.sums[Sum::Time as usize + index].record(mean);
            }
        }
    }

    /// Adds the measurements of other trials of the same cell.
    pub fn merge(&mut self, other: &Measurements) {
        for (percent, trials) in &other.reached {
            *self.reached.entry(*percent).or_default() += trials;
        }
        self.storms += other.storms;
        for (sum, other) in self.sums.iter_mut().zip(&other.sums) {
            *sum += *other;
        }
    }

    /// Returns the proportion of trials in which every rumor reached at least `percent` coverage.
    #[must_use]
    pub fn reaching(&self, percent: u32) -> Proportion {
        let matching = self.reached.iter();
        let matching = matching.filter(|(reached, _)| u32::from(**reached) >= percent);
        Proportion {
            successes: matching.map(|(_, trials)| trials).sum(),
            trials: self.reached.values().sum(),
        }
    }

    /// Estimates a metric. Returns `None` if no trial measured it.
    #[must_use]
    pub fn estimate(
        &self,
        metric: Metric,
        scale: Scale,
        confidence: Confidence,
    ) -> Option<Estimate> {
        let per_rumor = 1.0 / f64::from(scale.rumors);
        let per_node = per_rumor / f64::from(scale.nodes);
        let per_round = 1.0 / scale.round as f64;
        let (sum, unit) = match metric {
            Metric::Reached(index) => {
                let reaching = self.reaching(COVERAGE_PERCENTS[index]);
                return Some(Estimate::proportion(reaching, confidence));
            }
            Metric::Residue => {
                let coverage = self.estimate(Metric::Coverage, scale, confidence)?;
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
            Metric::Rejected => (Sum::Rejected as usize, 1.0 / BILLION),
            Metric::Coverage => (Sum::Coverage as usize, 1.0 / BILLION),
            Metric::Time(index) => (Sum::Time as usize + index, 1e-6),
            Metric::Rounds(index) => (Sum::Time as usize + index, per_round),
            Metric::LastTime => (Sum::LastDelivery as usize, 1e-6),
            Metric::LastRound => (Sum::LastDelivery as usize, per_round),
            Metric::Hops => (Sum::Hops as usize, 1.0),
            Metric::MessagesPerNode => (Sum::Sent as usize, per_node),
            Metric::RumorMessagesPerNode => (Sum::RumorMessages as usize, per_node),
            Metric::CopiesPerNode => (Sum::Copies as usize, per_node),
            Metric::MessagesPerBroadcast => (Sum::Sent as usize, per_rumor),
            Metric::BytesPerBroadcast => (Sum::Bytes as usize, per_rumor),
            Metric::Redundancy => (Sum::Redundancy as usize, 1.0 / MILLION),
            Metric::PeakLoad => (Sum::Load as usize, 1.0),
        };
        let moments = self.sums[sum];
        (moments.count > 0).then(|| Estimate::mean(moments, unit, confidence))
    }
}

fn billionths(fraction: f64) -> i64 {
    (fraction * BILLION).round() as i64
}

fn clamp_count(count: u64) -> i64 {
    count.min(Moments::MAX_VALUE).cast_signed()
}

/// Returns the mean of the durations that are present, in nanoseconds.
fn mean_nanos(durations: impl Iterator<Item = Option<Duration>>) -> Option<i64> {
    let (mut sum, mut count) = (0u128, 0u128);
    for duration in durations.flatten() {
        sum += duration.as_nanos();
        count += 1;
    }
    (count > 0).then(|| clamp_count((sum / count) as u64))
}
