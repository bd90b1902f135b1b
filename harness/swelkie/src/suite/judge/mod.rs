//! Decides whether one set of runs is better than another. The two sets belong to two contenders of
//! `swelkie compare`, or to a test and its baseline.
//!
//! A figure is better only if all of these hold:
//!
//! - **It is clearly different.** The difference is not tiny, and [chance](chance) does not explain
//!   it. For ranges, that holds at both ends. A cost is taken per unit of work.
//! - **The nodes did their job.** A node that sends nothing is cheap, but useless, so the better
//!   side has not failed, and is not [less reliable](Sample::is_less_reliable).
//! - **The machine did not decide it,** as it can for times of live runs on different occasions.

pub(super) mod chance;
mod sample;

use swelkie_checkers::Metric;
use swelkie_checkers::catalog::{Direction, MetricKind, Source, describe};
use swelkie_store::baseline::Trend;

use self::chance::{Pair, first_is_lower};

pub(super) use sample::Sample;

/// The smallest change of a cost or a latency that counts, as a share of the lower figure. A
/// simulation has so little noise that a few seeds can agree on a trivial difference, such as one
/// more digit in the ids of messages.
pub(super) const MIN_CHANGE: f64 = 0.02;

/// When two samples were measured.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Occasion {
    /// One command has measured both.
    Same,
    /// Different commands have measured them, perhaps on different machines.
    Different,
}

/// Judges the change of the metric `name` from `old` to `new`. `better` is the direction in which
/// the metric improves, if it has one.
pub(super) fn trend(
    name: &str,
    better: Option<Direction>,
    [old, new]: [&Sample; 2],
    occasion: Occasion,
) -> Trend {
    let (Some(before), Some(after)) = (old.mean(name), new.mean(name)) else {
        return Trend::NotComparable;
    };
    if before.ends() == after.ends() {
        return Trend::Same;
    }

    // The load of the machine shifts the times of all seeds together, so no number of seeds can
    // tell its effect from that of the nodes.
    let is_time = describe(name).kind == MetricKind::Duration;
    if is_time && occasion == Occasion::Different && (old.is_live || new.is_live) {
        return Trend::NotComparable;
    }

    let has_risen = after.ends() > before.ends();
    let [lower, higher] = if has_risen { [old, new] } else { [new, old] };
    let direction = match better {
        Some(direction) => direction,
        None if is_lower(name, lower, higher) => return Trend::Changed,
        None => return Trend::Unclear,
    };
    let [winner, loser] = match direction {
        Direction::Lower => [lower, higher],
        Direction::Higher => [higher, lower],
    };

    // A time needs both sides to be sound, because a value that never arrives can also look
    // merely slow.
    if !winner.is_sound || winner.is_less_reliable(loser) || (is_time && !loser.is_sound) {
        Trend::NotComparable
    } else if !is_lower(name, lower, higher) {
        Trend::Unclear
    } else if has_risen == (direction == Direction::Higher) {
        Trend::Better
    } else {
        Trend::Worse
    }
}

/// Returns `true` if the runs show that `first` has a clearly lower value of the metric `name` than
/// `second`, however reliable the two are.
pub(super) fn is_lower(name: &str, first: &Sample, second: &Sample) -> bool {
    let description = describe(name);

    let mut lower_ends = Vec::new();
    let mut upper_ends = Vec::new();
    for [run, other] in first.pair_with(second) {
        let [own_figure, other_figure] = if description.source == Source::Traffic {
            // Both sides need the same unit of work.
            let by_value = first.counts_values && second.counts_values;
            [
                first.cost(run, name, by_value),
                second.cost(other, name, by_value),
            ]
        } else {
            [run, other].map(|run| run.figures.get(name))
        };

        if let (Some([own_low, own_high]), Some([low, high])) =
            (own_figure.map(Metric::ends), other_figure.map(Metric::ends))
        {
            let pair = |first, second| Pair {
                first,
                second,
                is_noisy: run.is_noisy || other.is_noisy,
            };
            lower_ends.push(pair(own_low, low));
            // A missing upper end does not show that the time is any longer than its lower end.
            upper_ends.push(pair(own_high, if high.is_finite() { high } else { low }));
        }
    }

    let smallest_change = match description.kind {
        MetricKind::Share => 0.0,
        _ => MIN_CHANGE,
    };
    [lower_ends, upper_ends].iter().all(|pairs| {
        let lower: f64 = pairs.iter().map(|pair| pair.first).sum();
        let higher: f64 = pairs.iter().map(|pair| pair.second).sum();
        higher - lower >= lower * smallest_change && first_is_lower(pairs)
    })
}
