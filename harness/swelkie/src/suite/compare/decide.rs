//! The rules that decide a comparison on one network. Whether one figure is better than another, or
//! only differs by chance, is left to the [judge](crate::suite::judge).
//!
//! 1. A contender is ruled out if it has failed, is clearly less reliable than another, has missed a
//!    limit, or has not passed its confirmation. One without a verdict is set aside.
//! 2. Within limits, the cheapest of the others is the best. Without limits, the best is the one
//!    that beats all others on cost and time.
//! 3. The best becomes the choice once it has passed further runs, if the [`Rules`] ask for those.
//!    If they do not, it must beat every rival by more than chance, and all must have a verdict.

use std::collections::BTreeMap;

use super::decision::{Answer, Decision, Front, Id, Reason, Standing};
use super::entry::{Confirmed, Entry, Outcome, Rules, ids, leaders, those};
use super::{RankingKind, RankingMetric, Tolerance};
use crate::suite::judge::Sample;
use crate::suite::scorecard::LOW_AVAILABILITY;

/// The number of fresh seeds with which the first candidate repeats the compared test. Among many
/// settings, the cheapest one that passed a few runs is often one that was lucky. Each later
/// candidate gets one more seed, because every further attempt is another chance to be lucky.
pub const FRESH_SEEDS: u64 = 12;

/// The number of contenders that may stop at a suite's other tests before the search for a winner
/// ends. The cause is probably a bug that all settings share.
const MAX_SETBACKS: usize = 3;

type FallsShort = fn(&Sample, &Sample) -> bool;

/// The ways to be less reliable than a rival, in the order in which they rule contenders out. One that
/// refuses values may lose none of the few that it accepts, and would make the others look unreliable.
/// One that replies at once and loses values must not displace one that takes time to deliver them.
const SHORTFALLS: [(FallsShort, Standing); 3] = [
    (Sample::refuses_more, Standing::RefusedValues),
    (Sample::loses_more, Standing::LostValues),
    (Sample::serves_less, Standing::ServedLess),
];

/// Decides a comparison of `entries`, whose order does not matter.
pub(super) fn decide(entries: &[&Entry], rules: Rules) -> Decision {
    let mut all = entries.to_vec();
    all.sort_by(|a, b| a.order(b, rules.cost(), rules.cost()));
    let (rivals, mut standings) = rule_out(&all);

    // The user is choosing a node that should pass a test, so prefer a valid one to one that loses
    // values, even if it loses too few to be less reliable.
    let valid = those(&rivals, |entry| entry.outcome == Outcome::Passed);
    let eligible = if valid.is_empty() { &rivals } else { &valid };
    let time = choose_time(eligible, rules);
    let contest = Contest {
        all: &all,
        rivals: &rivals,
        eligible,
        rules,
        time,
    };

    let mut unbeaten = valid.clone();
    let beaten = unbeaten.extract_if(.., |entry| entry.is_complete && contest.is_beaten(entry));
    let beaten = Vec::from_iter(beaten);
    let answer = contest.answer(&unbeaten);

    // A survey's advice weighs the faults that a strategy tolerates, so cost and time beat nobody.
    if !matches!(answer, Answer::Advice(..)) {
        let standing = if rules.has_limits {
            Standing::CostsMore
        } else {
            Standing::Beaten
        };
        standings.extend(beaten.iter().map(|entry| (entry.id, standing)));
    }
    let mut undecided = those(&all, |entry| standings[&entry.id] == Standing::NoVerdict);
    if let Answer::Choice { winner, .. } = answer {
        standings.insert(winner, Standing::Winner);
        let best = those(&all, |entry| entry.id == winner)[0];
        undecided.retain(|entry| entry.score_order(best, rules.cost()).is_lt());
    } else if matches!(answer, Answer::TradeOff(_)) && rules.confirms {
        standings.extend(unbeaten.iter().map(|entry| (entry.id, Standing::Unbeaten)));
    }

    let losers = those(&all, |entry| {
        let is_cheaper = |best: &&Entry| entry.is_lower(best, rules.cost());
        standings[&entry.id] == Standing::LostValues
            && entry.confirmation.is_none()
            && eligible.first().is_some_and(is_cheaper)
    });
    let cheaper_loser = losers.into_iter().max_by(|a, b| a.reach_order(b));
    Decision {
        answer,
        standings,
        eligible: ids(eligible),
        time,
        undecided: ids(&undecided),
        cheaper_loser: cheaper_loser.map(|entry| entry.id),
    }
}

/// Returns the entries that a choice must beat, and the standing that each of `all` has so far.
fn rule_out<'a>(all: &[&'a Entry]) -> (Vec<&'a Entry>, BTreeMap<Id, Standing>) {
    let outcomes = all.iter().map(|entry| (entry.id, entry.outcome.standing()));
    let mut standings = BTreeMap::from_iter(outcomes);

    // Judge reliability first. Losing values would otherwise be a way to meet a limit.
    let mut rivals = those(all, |entry| entry.outcome.is_comparable());
    for (falls_short, standing) in SHORTFALLS {
        let samples = Vec::from_iter(rivals.iter().map(|entry| &entry.sample));
        let is_worse = |own| samples.iter().any(|other| falls_short(own, other));
        for entry in rivals.extract_if(.., |entry| is_worse(&entry.sample)) {
            standings.insert(entry.id, standing);
        }
        // A contender that has lost values or crashed in a further run leaves after the first step.
        // It still shows that no value had to be refused, but its speed proves nothing.
        rivals.retain(|entry| entry.setback().is_none_or(|each| each.is_about_limits));
    }
    for entry in rivals.extract_if(.., |entry| !entry.meets_limits) {
        standings.insert(entry.id, Standing::MissedLimit);
    }

    for entry in all {
        standings.extend(entry.setback().map(|each| (entry.id, each.standing())));
    }
    rivals.retain(|entry| entry.setback().is_none());
    (rivals, standings)
}

/// Returns the time that is weighed against the cost. Unless the user has chosen one, it is the
/// median, or the maximum if only that tells the `eligible` entries apart.
fn choose_time(eligible: &[&Entry], rules: Rules) -> RankingMetric {
    let [median, max] = [RankingMetric::MedianLatency, RankingMetric::MaxLatency];
    let tells_apart = |time| (1..eligible.len()).contains(&leaders(eligible, time).len());
    match rules.sort {
        time if time.is_latency() => time,
        _ if tells_apart(max) && !tells_apart(median) => max,
        _ => median,
    }
}

/// The entries after some have been ruled out. Each list has the cheapest first.
#[derive(Clone, Copy)]
struct Contest<'a> {
    all: &'a [&'a Entry],
    /// The eligible entries, and those that have lost so few values that they may only have been unlucky.
    rivals: &'a [&'a Entry],
    eligible: &'a [&'a Entry],
    rules: Rules,
    time: RankingMetric,
}

impl Contest<'_> {
    /// Returns the answer. `unbeaten` has the valid entries that no other beats.
    fn answer(self, unbeaten: &[&Entry]) -> Answer {
        let Contest { all, rules, .. } = self;
        let no_choice = |reason, best| Answer::NoChoice(reason, self.front(best));

        // Another shard, or a run that is missing, may yet change the order.
        let is_unfinished = |entry: &&Entry| entry.confirmation == Some(Confirmed::Unfinished);
        if all.iter().any(|entry| !entry.is_complete) || all.iter().any(is_unfinished) {
            return no_choice(Reason::RunsMissing, &[]);
        }
        if let Some(advice) = self.advise() {
            return advice;
        }

        let stopped = those(all, |entry| entry.setback().is_some());
        let setbacks = stopped.iter().filter_map(|entry| entry.setback());
        let has_given_up = setbacks.filter(|each| each.is_in_other_test).count() >= MAX_SETBACKS;
        let has_valid = self
            .eligible
            .iter()
            .any(|entry| entry.outcome == Outcome::Passed);
        if has_given_up || (!stopped.is_empty() && !has_valid) {
            return no_choice(Reason::Unconfirmed(ids(&stopped)), &[]);
        } else if !all.iter().any(|entry| entry.outcome.is_comparable()) {
            return no_choice(Reason::NoneComparable, &[]);
        } else if self.eligible.is_empty() {
            return no_choice(Reason::NoneMetLimits, &[]);
        } else if all.len() == 1 && !rules.confirms {
            return no_choice(Reason::NoRival, self.eligible);
        } else if !has_valid {
            return no_choice(Reason::ValuesMissing, self.eligible);
        }

        // Several unbeaten entries are a trade-off, unless there are limits or nothing tells them apart.
        let is_tie = |metric| leaders(unbeaten, metric).len() == unbeaten.len();
        if let ([best, others @ ..], true) = (unbeaten, rules.confirms)
            && (rules.has_limits
                || others.is_empty()
                || (is_tie(rules.cost()) && is_tie(self.time)))
        {
            let (next, seeds) = (best.id, FRESH_SEEDS + stopped.len() as u64);
            return match best.confirmation {
                Some(Confirmed::Passed) => choose(best),
                _ => Answer::Confirm { next, seeds },
            };
        }
        if all.iter().any(|entry| entry.outcome == Outcome::NoVerdict) {
            return no_choice(Reason::NoVerdict, self.eligible);
        } else if rules.confirms && !unbeaten.is_empty() {
            return Answer::TradeOff(self.front(unbeaten));
        }

        let lossy = those(self.rivals, |entry| entry.outcome != Outcome::Passed);
        if let ([best], RankingKind::Comparison) = (unbeaten, rules.kind)
            && those(self.rivals, |rival| !self.beats(best, rival)).len() == 1
        {
            choose(best)
        } else if let Some(unlucky) = lossy.iter().find(|entry| !self.is_beaten(entry)) {
            no_choice(Reason::MayBeChance(unlucky.id), self.eligible)
        } else {
            Answer::TradeOff(self.front(self.eligible))
        }
    }

    /// In a survey, recommends the first choice if it has passed, and the strategies that tolerate as
    /// much and improve on it.
    fn advise(self) -> Option<Answer> {
        let robust = those(self.all, |entry| {
            let has_passed = entry.outcome == Outcome::Passed && entry.meets_limits;
            has_passed && entry.tolerance == Tolerance::LossAndKills
        });
        let first = robust.iter().find(|entry| entry.is_first_choice)?;

        let mut alternatives = Vec::new();
        for metric in [self.rules.cost(), RankingMetric::MedianLatency] {
            let best = leaders(&robust, metric);
            if best
                .first()
                .is_some_and(|best| best.is_better(first, metric))
            {
                alternatives.push((metric, ids(&best)));
            }
        }
        (self.rules.kind == RankingKind::Survey).then_some(Answer::Advice(first.id, alternatives))
    }

    fn front(self, members: &[&Entry]) -> Front {
        let mut metrics = vec![self.rules.cost()];
        metrics.extend((!self.rules.has_limits).then_some(self.time));
        // Name no leader if no value reached all nodes. Being the cheapest means nothing then.
        metrics.retain(|_| members.iter().any(|entry| entry.reached_all() != Some(0.0)));

        let by_metric = metrics
            .into_iter()
            .map(|metric| (metric, ids(&leaders(members, metric))));
        Front {
            members: ids(members),
            leaders: by_metric.filter(|(_, best)| !best.is_empty()).collect(),
        }
    }

    fn is_beaten(self, entry: &Entry) -> bool {
        self.eligible.iter().any(|rival| self.beats(rival, entry))
    }

    /// Returns `true` if `first` is preferable to `second`. Within limits, only the cost matters.
    fn beats(self, first: &Entry, second: &Entry) -> bool {
        if self.rules.has_limits {
            first.is_better(second, self.rules.cost())
        } else {
            first.dominates(second, [self.rules.cost(), self.time])
        }
    }
}

fn choose(winner: &Entry) -> Answer {
    let served = winner.served;
    let is_low = served.estimate() < Some(LOW_AVAILABILITY);
    Answer::Choice {
        winner: winner.id,
        is_setting: winner.is_setting,
        low_share: (is_low && served.trials > 0).then_some(served),
    }
}
