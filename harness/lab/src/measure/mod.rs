//! Aggregated measurements of many trials, from which all metrics and intervals are computed. A
//! *rumor* is a value that is broadcast in a trial.
//!
//! The aggregates are exact integer sums. Trials can be added in any order and merged across
//! threads or machines without changing the result.

mod metric;

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::effect::Activity;
use super::estimate::Estimate;
use super::interval::{Confidence, Interval, Moments, Proportion};
use super::{EndReason, Milestone, Trial};

pub use metric::{Metric, UnknownMetric};

/// Fractions are recorded in billionths.
const BILLION: f64 = 1e9;

/// Ratios, which may be large, are recorded in millionths.
const MILLION: f64 = 1e6;

/// Times are recorded in nanoseconds, and reported in milliseconds.
const MILLIS_PER_NANO: f64 = 1e-6;

/// The measurements that a trial takes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Detail {
    /// Coverage, times and message counts.
    Basic,
    /// Also hops, bytes and load, which slow a trial down.
    Full,
}

/// A per-trial value that is summed over trials.
#[derive(Clone, Copy)]
enum Sum {
    /// The fraction of broadcasts that no node accepted.
    Rejected,
    /// The fraction of the audience (the nodes that no fault stops permanently) that a rumor
    /// reached, averaged over rumors.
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
    /// The fraction of rumors that reached the whole audience.
    ValuesReachedAll,
    /// Nanoseconds until a milestone, in the trials that reached it.
    Time(Milestone),
}

impl Sum {
    const COUNT: usize = Sum::Time(Milestone::P100).index() + 1;

    /// Returns the position in [`Measurements::sums`], which is part of the stored format.
    const fn index(self) -> usize {
        match self {
            Sum::Rejected => 0,
            Sum::Coverage => 1,
            Sum::LastDelivery => 2,
            Sum::Hops => 3,
            Sum::Sent => 4,
            Sum::RumorMessages => 5,
            Sum::Copies => 6,
            Sum::Bytes => 7,
            Sum::Redundancy => 8,
            Sum::Load => 9,
            Sum::ValuesReachedAll => 10,
            Sum::Time(milestone) => 11 + milestone as usize,
        }
    }
}

/// The aggregated measurements of a cell. See the [module documentation](self).
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Measurements {
    /// A histogram of trials by the final coverage, in percent, of their least widespread rumor.
    pub reached: BTreeMap<u8, u64>,
    /// The number of trials in which every rumor was rejected. They say nothing about reliability
    /// or cost, and are not in `reached`.
    pub empty: u64,
    /// The number of trials that ended in a message storm.
    pub storms: u64,
    /// The trials that ended for another reason before the nodes had finished.
    pub cut_off: CutOff,
    /// The number of trials that the horizon cut off while their rumors were still spreading.
    pub timed_out: u64,
    /// The number of messages and timers that were simulated in all trials.
    pub events: u64,
    /// The kinds of event that occurred in any trial.
    pub activity: Activity,
    /// The rumors of all trials that reached all nodes, out of those that were not rejected.
    values: Proportion,
    sums: [Moments; Sum::COUNT],
}

/// The numbers of trials that ended with messages, timers or broadcasts pending, by [`EndReason`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CutOff {
    /// The trials that ended because all nodes had all rumors.
    pub reached_all: u64,
    /// The trials that ended because no rumor was sent during the idle timeout.
    pub idle: u64,
    /// The trials that ended at the horizon.
    pub horizon: u64,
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
    /// Adds a trial that was run with the given `detail`.
    pub(crate) fn add(&mut self, trial: &Trial, detail: Detail) {
        let values = trial.values_reached_all();
        let required = values.trials;
        self.storms += u64::from(trial.end_reason == EndReason::MessageStorm);
        self.events += trial.traffic.sent + trial.traffic.timers;
        self.activity |= Activity::of(trial);
        if trial.is_cut_off {
            match trial.end_reason {
                EndReason::ReachedAll => self.cut_off.reached_all += 1,
                EndReason::Idle => self.cut_off.idle += 1,
                EndReason::Horizon => self.cut_off.horizon += 1,
                EndReason::Quiescent | EndReason::MessageStorm => {}
            }
        }

        // Fixed-point values keep the sums exact, and so independent of the order of the trials.
        // `estimate` divides by the same scales.
        self.record(Sum::Rejected, billionths(trial.rejected_fraction()));
        if required == 0 {
            self.empty += 1;
            return;
        }

        self.timed_out += u64::from(trial.is_timed_out);
        self.add_to_coverage_histogram(trial.min_coverage_percent(), 1);
        self.record(Sum::Coverage, billionths(trial.coverage()));
        self.record(
            Sum::ValuesReachedAll,
            billionths(values.successes as f64 / required as f64),
        );
        self.values += values;

        // A trial contributes one value per sum, so times are first averaged over its rumors.
        if let Some(mean) = mean_nanos(trial.accepted().map(|rumor| rumor.last_delivery)) {
            self.record(Sum::LastDelivery, mean);
        }
        for milestone in Milestone::ALL {
            let times = trial
                .accepted()
                .filter_map(|rumor| rumor.time_to(milestone));
            if let Some(mean) = mean_nanos(times) {
                self.record(Sum::Time(milestone), mean);
            }
        }

        // `estimate` divides costs by the number of all broadcasts. Scale them up, so that the
        // rejected broadcasts do not make the others look cheaper.
        let scale = trial.rumors.len() as f64 / required as f64;
        let cost = |count: u64| clamp_count((count as f64 * scale).round() as u64);
        let traffic = &trial.traffic;
        self.record(Sum::Sent, cost(traffic.sent - trial.setup.sent));
        self.record(Sum::RumorMessages, cost(traffic.rumor_messages));
        self.record(Sum::Copies, cost(traffic.copies));
        if let Some(redundancy) = trial.redundancy() {
            // Redundancy can far exceed 1, so it needs a coarser scale to fit `Moments::MAX_VALUE`.
            self.record(Sum::Redundancy, millionths(redundancy));
        }

        if detail == Detail::Full {
            let hops = trial.accepted().map(|rumor| rumor.last_hop).max();
            self.record(Sum::Hops, i64::from(hops.unwrap_or(0)));
            self.record(Sum::Bytes, cost(traffic.bytes - trial.setup.bytes));
            self.record(Sum::Load, i64::from(trial.peak_load));
        }
    }

    /// Counts `trials` more trials whose least widespread rumor had a coverage of `percent`.
    fn add_to_coverage_histogram(&mut self, percent: u8, trials: u64) {
        *self.reached.entry(percent).or_default() += trials;
    }

    fn record(&mut self, sum: Sum, value: i64) {
        self.sums[sum.index()].record(value);
    }

    /// Adds the measurements of other trials of the same cell.
    pub fn merge(&mut self, other: &Measurements) {
        for (&percent, &trials) in &other.reached {
            self.add_to_coverage_histogram(percent, trials);
        }
        self.storms += other.storms;
        self.cut_off.reached_all += other.cut_off.reached_all;
        self.cut_off.idle += other.cut_off.idle;
        self.cut_off.horizon += other.cut_off.horizon;
        self.timed_out += other.timed_out;
        self.empty += other.empty;
        self.values += other.values;
        self.events += other.events;
        self.activity |= other.activity;
        for (sum, other) in self.sums.iter_mut().zip(&other.sums) {
            *sum += *other;
        }
    }

    /// Returns the number of trials.
    #[must_use]
    pub fn trials(&self) -> u64 {
        self.reached.values().sum::<u64>() + self.empty
    }

    /// Returns the number of messages that were charged to the rumors of all trials.
    pub(crate) fn messages(&self) -> u64 {
        self.sums[Sum::Sent.index()].sum() as u64
    }

    /// Returns the proportion of trials in which every rumor reached `milestone`.
    #[must_use]
    pub fn reaching(&self, milestone: Milestone) -> Proportion {
        let successes = self
            .reached
            .iter()
            .filter(|(percent, _)| u32::from(**percent) >= milestone.percent())
            .map(|(_, trials)| trials)
            .sum();
        Proportion {
            successes,
            trials: self.trials() - self.empty,
        }
    }

    /// Estimates a metric. Returns `None` if no trial measured it.
    ///
    /// Gossip can fail rarely but totally. If no trial had such a failure, the observed variance is
    /// too small. The interval of a mean is therefore widened to allow for an outcome that no trial
    /// had.
    #[must_use]
    pub fn estimate(
        &self,
        metric: Metric,
        scale: Scale,
        confidence: Confidence,
    ) -> Option<Estimate> {
        let mut estimate = self.observed(metric, scale, confidence)?;
        // The exact interval of a proportion already allows for such outcomes.
        if matches!(metric, Metric::Reached(_) | Metric::TimedOut) {
            return Some(estimate);
        }

        let never = Proportion {
            successes: 0,
            trials: estimate.trials,
        };
        let unseen = never.interval(confidence).high;
        let Estimate {
            value, interval, ..
        } = estimate;
        estimate.interval = if metric.is_fraction() {
            let low = interval.low - unseen * value;
            let high = interval.high + unseen * (1.0 - value);
            Interval { low, high }.of_fraction()
        } else {
            // Times and counts have no upper limit, so assume an outcome from 0 to twice the mean.
            interval.widened(unseen * value.abs())
        };
        Some(estimate)
    }

    /// Estimates a metric from the observed outcomes alone. Unlike [`Self::estimate`], this does
    /// not widen the interval for rare outcomes that no trial had. Returns `None` if no trial
    /// measured it.
    #[must_use]
    pub fn observed(
        &self,
        metric: Metric,
        scale: Scale,
        confidence: Confidence,
    ) -> Option<Estimate> {
        let per_rumor = 1.0 / f64::from(scale.rumors);
        let per_node = per_rumor / f64::from(scale.nodes);
        let per_round = 1.0 / scale.round as f64;

        // Most metrics are the mean of a sum, multiplied by a unit.
        let (sum, unit) = match metric {
            Metric::Reached(milestone) => {
                let reaching = self.reaching(milestone);
                return (reaching.trials > 0).then(|| Estimate::proportion(reaching, confidence));
            }
            Metric::TimedOut => {
                let timed_out = Proportion {
                    successes: self.timed_out,
                    trials: self.trials(),
                };
                return Some(Estimate::proportion(timed_out, confidence));
            }
            Metric::Residue => {
                return self
                    .observed(Metric::Coverage, scale, confidence)
                    .map(complement);
            }
            Metric::ValuesReachedAll => (Sum::ValuesReachedAll, 1.0 / BILLION),
            Metric::Rejected => (Sum::Rejected, 1.0 / BILLION),
            Metric::Coverage => (Sum::Coverage, 1.0 / BILLION),
            Metric::Time(milestone) => (Sum::Time(milestone), MILLIS_PER_NANO),
            Metric::Rounds(milestone) => (Sum::Time(milestone), per_round),
            Metric::LastTime => (Sum::LastDelivery, MILLIS_PER_NANO),
            Metric::LastRound => (Sum::LastDelivery, per_round),
            Metric::Hops => (Sum::Hops, 1.0),
            Metric::MessagesPerNode => (Sum::Sent, per_node),
            Metric::RumorMessagesPerNode => (Sum::RumorMessages, per_node),
            Metric::CopiesPerNode => (Sum::Copies, per_node),
            Metric::MessagesPerBroadcast => (Sum::Sent, per_rumor),
            Metric::BytesPerBroadcast => (Sum::Bytes, per_rumor),
            Metric::Redundancy => (Sum::Redundancy, 1.0 / MILLION),
            Metric::PeakLoad => (Sum::Load, 1.0),
        };

        let moments = self.sums[sum.index()];
        if moments.count == 0 {
            return None;
        }

        let mut estimate = Estimate::mean(moments, unit, confidence);
        if metric == Metric::ValuesReachedAll {
            // Count each value once, as `swelkie compare` does. The mean would give more weight to
            // the values of a trial in which many were rejected. The trials still set the margin,
            // because the values of one trial are not independent.
            estimate.value = self.values.estimate()?;
            let margin = estimate.interval.half_width();
            estimate.interval = Interval {
                low: estimate.value - margin,
                high: estimate.value + margin,
            };
        }
        if metric.is_fraction() {
            estimate.interval = estimate.interval.of_fraction();
        }
        Some(estimate)
    }
}

/// Returns the estimate of one minus a fraction.
fn complement(fraction: Estimate) -> Estimate {
    Estimate {
        value: 1.0 - fraction.value,
        interval: Interval {
            low: 1.0 - fraction.interval.high,
            high: 1.0 - fraction.interval.low,
        },
        trials: fraction.trials,
    }
}

fn millionths(ratio: f64) -> i64 {
    (ratio * MILLION).round().min(Moments::MAX_VALUE as f64) as i64
}

fn billionths(fraction: f64) -> i64 {
    (fraction * BILLION).round() as i64
}

fn clamp_count(count: u64) -> i64 {
    count.min(Moments::MAX_VALUE).cast_signed()
}

/// Returns the mean of `durations` in nanoseconds, or `None` if there are none.
fn mean_nanos(durations: impl Iterator<Item = Duration>) -> Option<i64> {
    let mut sum = 0u128;
    let mut count = 0u128;
    for duration in durations {
        sum += duration.as_nanos();
        count += 1;
    }
    (count > 0).then(|| clamp_count((sum / count) as u64))
}
