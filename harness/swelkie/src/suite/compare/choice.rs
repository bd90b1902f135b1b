//! Chooses among the contenders of `swelkie compare`. The [judge](crate::suite::judge) decides each
//! comparison of two.

use std::cmp::Ordering;

use super::contender::{Contender, ContenderOutcome};
use super::{Ranking, RankingKind, RankingMetric};
use crate::suite::RunResult;
use crate::suite::judge::{MIN_CHANGE, Sample};

/// The factor by which a contender may be worse by one metric, if chance explains that, and still
/// beat a rival by the other.
const NEGLIGIBLE_FACTOR: f64 = 1.05;

/// Returns those of `nodes` that have not failed, and that are no less reliable than any other.
pub(super) fn most_reliable<'r, 'a>(nodes: &'r [Contender<'a>]) -> Vec<&'r Contender<'a>> {
    let mut remaining: Vec<&Contender> = nodes.iter().collect();
    remaining.retain(|node| node.outcome.is_comparable());

    // The order matters. A contender that refuses values may lose none of the few that it accepts,
    // and would make the others look unreliable. One that replies at once and loses values must not
    // displace one that takes the time to deliver them.
    for falls_short in [
        Sample::refuses_more,
        Sample::loses_more,
        Sample::serves_less,
    ] {
        let rivals = remaining.clone();
        remaining.retain(|node| {
            let mut rivals = rivals.iter();
            let has_better_rival = rivals.any(|rival| falls_short(&node.sample, &rival.sample));

            // A contender that has lost values or crashed in a further run leaves after the first
            // step. It still shows that no value had to be refused, but its speed proves nothing.
            let later = node.later_failure();
            !has_better_rival && later.is_none_or(RunResult::has_only_limits_against_it)
        });
    }
    remaining
}

/// Orders contenders by `metric`. One without a figure comes last.
pub(super) fn compare_scores(a: &Contender, b: &Contender, metric: RankingMetric) -> Ordering {
    let [[a_low, a_high], [b_low, b_high]] =
        [a, b].map(|node| node.score(metric).unwrap_or([f64::INFINITY; 2]));
    a_high.total_cmp(&b_high).then(a_low.total_cmp(&b_low))
}

/// Returns the contender with the lowest `metric`, followed by those that it is not better than. The
/// result is empty if fewer than two were measured, or if a range leaves the lead open.
pub(super) fn leaders<'r, 'a>(
    nodes: &[&'r Contender<'a>],
    metric: RankingMetric,
) -> Vec<&'r Contender<'a>> {
    let mut leaders = nodes.to_vec();
    leaders.retain(|node| node.score(metric).is_some());
    leaders.sort_by(|a, b| compare_scores(a, b, metric));
    let [best, _, ..] = leaders[..] else {
        return Vec::new();
    };
    leaders.retain(|node| !best.is_better(node, metric));

    // Ranges of which neither is lower are no tie, because they may hide any difference.
    let mut scores = leaders.iter().filter_map(|node| node.score(metric));
    if leaders.len() > 1 && scores.any(|[low, high]| low < high) {
        return Vec::new();
    }
    leaders
}

/// Returns the first of `nodes` that has the lowest `cost`.
pub(super) fn cheapest<'r, 'a>(
    nodes: &[&'r Contender<'a>],
    cost: RankingMetric,
) -> Option<&'r Contender<'a>> {
    let nodes = nodes.iter().copied();
    nodes.min_by(|a, b| compare_scores(a, b, cost))
}

/// Returns `true` if neither the messages nor `metric` tell any of `nodes` from the best one.
fn are_tied(nodes: &[&Contender], metric: RankingMetric) -> bool {
    let is_tie = |metric| leaders(nodes, metric).len() == nodes.len();
    nodes.len() == 1 || (is_tie(RankingMetric::Messages) && is_tie(metric))
}

/// Returns `true` if `first` beats `second` by messages and by `metric`: it is no worse by either,
/// and better by one.
pub(super) fn beats(first: &Contender, second: &Contender, metric: RankingMetric) -> bool {
    if first.sample.is_less_reliable(&second.sample) {
        return false;
    }
    let is_more_reliable =
        metric == RankingMetric::Lost && second.sample.is_less_reliable(&first.sample);
    let metrics = match metric {
        RankingMetric::Lost => &[RankingMetric::Messages][..],
        other => &[RankingMetric::Messages, other],
    };

    // Look at the means first. They settle nearly all pairs, without the cost of a statistical test.
    let mut may_be_better = is_more_reliable;
    for &metric in metrics {
        let (Some([own_low, own_high]), Some([other_low, other_high])) =
            (first.score(metric), second.score(metric))
        else {
            return false;
        };
        if own_low > NEGLIGIBLE_FACTOR * other_low || own_high > NEGLIGIBLE_FACTOR * other_high {
            return false;
        }
        may_be_better |= own_low * (1.0 + MIN_CHANGE) < other_low;
    }

    may_be_better
        && !metrics.iter().any(|&metric| second.is_lower(first, metric))
        && (is_more_reliable
            || metrics
                .iter()
                .any(|&metric| first.is_better(second, metric)))
}

/// The contenders on one network, from which the answer for that network is chosen.
pub(super) struct Choice<'r, 'a> {
    /// All of them.
    pub nodes: &'r [Contender<'a>],
    /// The most reliable contenders.
    pub reliable: Vec<&'r Contender<'a>>,
    /// Those of them that can win.
    pub eligible: Vec<&'r Contender<'a>>,
    /// The metric that is weighed against the messages.
    pub second_metric: RankingMetric,
    /// The eligible contenders that no other beats. It is empty unless they are the answer: the
    /// contenders come from `--vary`, there are no limits, and both metrics were measured.
    pub unbeaten: Vec<&'r Contender<'a>>,
    /// The contender that would be recommended, if it must be [confirmed](super::confirmation).
    pub candidate: Option<&'r Contender<'a>>,
}

/// The reason why a contender whose runs can be compared is not [eligible](Choice::eligible).
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Shortfall {
    FailedLater,
    RefusedValues,
    LostValues,
    FewerOperations,
    MissedLimit,
}

impl<'a> Choice<'_, 'a> {
    /// Iterates over the contenders that the choice must beat. Besides the eligible ones, those are
    /// the ones that have lost too few values to be less reliable, and may only have been unlucky.
    pub(super) fn rivals(&self) -> impl Iterator<Item = &Contender<'a>> {
        self.reliable
            .iter()
            .copied()
            .filter(|node| node.meets_limits)
    }

    /// Returns `true` if a contender has no verdict, so that nothing is known about its standing.
    pub(super) fn is_open(&self) -> bool {
        let mut outcomes = self.nodes.iter().map(|node| node.outcome);
        outcomes.any(|each| matches!(each, ContenderOutcome::Unknown | ContenderOutcome::Skipped))
    }

    /// Returns the reason why `node` cannot win, unless it can, or has failed or lacks a verdict.
    pub(super) fn shortfall(&self, node: &Contender) -> Option<Shortfall> {
        if !node.outcome.is_comparable() || node.is_among(&self.eligible) {
            return None;
        }

        let rivals = self.nodes.iter();
        let mut rivals = rivals.filter(|rival| rival.outcome.is_comparable());
        let is_reliable = node.is_among(&self.reliable);
        Some(if node.is_rejected() {
            Shortfall::FailedLater
        } else if is_reliable && !node.meets_limits {
            Shortfall::MissedLimit
        } else if rivals
            .clone()
            .any(|rival| node.sample.refuses_more(&rival.sample))
        {
            Shortfall::RefusedValues
        } else if is_reliable || rivals.any(|rival| node.sample.loses_more(&rival.sample)) {
            Shortfall::LostValues
        } else {
            Shortfall::FewerOperations
        })
    }
}

impl<'a> Ranking<'a> {
    /// Iterates over the contenders of each network. Only those on the same one are rivals.
    pub(super) fn networks(&self) -> impl Iterator<Item = &[Contender<'a>]> {
        self.contenders
            .chunk_by(|a, b| a.test.network == b.test.network)
    }

    /// Iterates over the choice on each network.
    pub(super) fn choices(&self) -> impl Iterator<Item = Choice<'_, 'a>> {
        self.networks().map(|nodes| self.choice(nodes))
    }

    /// Returns the one valid contender that the runs show to be the best of `choice`, if there is one.
    pub(super) fn chosen<'r>(&self, choice: &Choice<'r, 'a>) -> Option<&'r Contender<'a>> {
        // Another shard, or a run that is missing, may yet change the order.
        if self.kind == RankingKind::Survey || self.is_shard || !self.is_complete() {
            return None;
        }
        if self.confirms_winner {
            return choice.candidate.filter(|node| node.is_winner());
        }
        if choice.is_open() || choice.nodes.len() == 1 {
            return None;
        }

        let mut eligible = choice.eligible.iter().copied();
        let best = eligible.find(|node| {
            let mut others = choice.rivals().filter(|rival| !rival.is_among(&[node]));
            others.all(|rival| self.beats(node, rival, choice))
        });
        best.filter(|node| node.outcome == ContenderOutcome::Passed)
    }

    /// Returns `true` if `first` is preferable to `second`. Within limits, only the cost matters.
    pub(super) fn beats(&self, first: &Contender, second: &Contender, choice: &Choice) -> bool {
        if self.has_limits() {
            first.is_better(second, self.cost_metric())
        } else {
            beats(first, second, choice.second_metric)
        }
    }

    fn choice<'r>(&self, nodes: &'r [Contender<'a>]) -> Choice<'r, 'a> {
        // Judge reliability before the limits. Losing values or refusing requests would otherwise
        // be a way to meet a limit, and to win.
        let reliable = most_reliable(nodes);
        let mut eligible = reliable.clone();
        eligible.retain(|node| node.meets_limits && !node.is_rejected());

        // The user is choosing a node that should pass a test, so prefer a valid one to one that
        // loses values, even if it loses too few to be less reliable.
        let mut valid = eligible.clone();
        valid.retain(|node| node.outcome == ContenderOutcome::Passed);
        if !valid.is_empty() {
            eligible = valid;
        }

        let second_metric = self.second_metric(&eligible);
        let mut unbeaten = Vec::new();
        if self.is_varied
            && !self.has_limits()
            && eligible
                .iter()
                .all(|node| node.score(second_metric).is_some())
        {
            unbeaten.clone_from(&eligible);
            unbeaten.retain(|node| {
                !eligible
                    .iter()
                    .any(|rival| beats(rival, node, second_metric))
            });
        }

        let candidate = match eligible[..] {
            _ if !self.confirms_winner => None,
            [only] => Some(only),
            _ if self.has_limits() => cheapest(&eligible, self.cost_metric()),
            // Several unbeaten settings are a trade-off, unless nothing tells them apart.
            _ if are_tied(&unbeaten, second_metric) => cheapest(&unbeaten, RankingMetric::Messages),
            _ => None,
        };

        Choice {
            nodes,
            candidate,
            reliable,
            eligible,
            second_metric,
            unbeaten,
        }
    }

    /// Returns the metric that is weighed against the messages of `nodes`. Unless the user has
    /// chosen one, it is the median latency, or the maximum if only that tells them apart.
    fn second_metric(&self, nodes: &[&Contender]) -> RankingMetric {
        if !matches!(self.metric, RankingMetric::Messages | RankingMetric::Lost) {
            return self.metric;
        }

        let [by_median, by_max] = [RankingMetric::MedianLatency, RankingMetric::MaxLatency]
            .map(|metric| (1..nodes.len()).contains(&leaders(nodes, metric).len()));
        if by_max && !by_median {
            RankingMetric::MaxLatency
        } else {
            RankingMetric::MedianLatency
        }
    }

    /// Returns the metric by which the cheapest contender within the limits is chosen.
    pub(super) fn cost_metric(&self) -> RankingMetric {
        match self.metric {
            RankingMetric::Bytes => RankingMetric::Bytes,
            _ => RankingMetric::Messages,
        }
    }

    pub(super) fn has_limits(&self) -> bool {
        let first = self.results.suite.first();
        first.is_some_and(|test| !test.spec.assertions().is_empty())
    }
}
