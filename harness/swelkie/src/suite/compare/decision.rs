//! The output of [`decide`](super::decide::decide), which every view of a comparison displays.

use std::collections::BTreeMap;

use swelkie_lab::interval::Proportion;

use super::RankingMetric;

/// The number that identifies an entry.
pub(super) type Id = usize;

/// The decision on one network.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Decision {
    pub answer: Answer,
    /// The standing of each entry.
    pub standings: BTreeMap<Id, Standing>,
    /// The entries that were not ruled out, cheapest first. Either all have lost values, or none.
    pub eligible: Vec<Id>,
    /// The time that is weighed against the cost.
    pub time: RankingMetric,
    /// The entries without a verdict that might change the answer.
    pub undecided: Vec<Id>,
    /// The most reliable entry that is cheaper than all eligible ones, but has lost more values.
    pub cheaper_loser: Option<Id>,
}

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Answer {
    Choice {
        winner: Id,
        is_setting: bool,
        /// The share of its operations that the winner served, if that is low.
        low_share: Option<Proportion>,
    },
    /// No contender beats all the others.
    TradeOff(Front),
    /// The advice of a survey: the strategy to start with and, for each metric by which others are
    /// better, its [leaders](Front::leaders).
    Advice(Id, Vec<(RankingMetric, Vec<Id>)>),
    /// The contender `next` would be the winner, but must first pass this many fresh `seeds`.
    Confirm { next: Id, seeds: u64 },
    /// There is no choice. The front may be empty.
    NoChoice(Reason, Front),
}

/// The best contenders, if none of them is the choice.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Front {
    pub members: Vec<Id>,
    /// For each metric that has a leader, the best member and those that it is not better than.
    pub leaders: Vec<(RankingMetric, Vec<Id>)>,
}

/// The reason why there is no choice.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Reason {
    RunsMissing,
    NoRival,
    /// Every contender has failed, or has no verdict.
    NoneComparable,
    NoneMetLimits,
    /// The best contenders have lost or refused values.
    ValuesMissing,
    /// The [undecided](Decision::undecided) contenders might be better.
    NoVerdict,
    /// This contender has lost so few values that it may only have been unlucky.
    MayBeChance(Id),
    /// These contenders have not passed their confirmation, and no other gets one.
    Unconfirmed(Vec<Id>),
}

/// What has become of a contender.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Standing {
    Winner,
    /// It is one of several settings that no other beats.
    Unbeaten,
    /// Nothing speaks against it, but it is not the choice.
    Passed,
    Beaten,
    CostsMore,
    MissedLimit,
    ServedLess,
    RefusedValues,
    LostValues,
    NoVerdict,
    Failed,
    Skipped,
}

impl Standing {
    /// Returns the name of the standing in the table, in JSON and in CSV.
    pub(super) fn name(self) -> &'static str {
        match self {
            Standing::Winner => "winner",
            Standing::Unbeaten => "unbeaten",
            Standing::Passed => "passed",
            Standing::Beaten => "beaten",
            Standing::CostsMore => "costs more",
            Standing::MissedLimit => "missed limit",
            Standing::ServedLess => "served less",
            Standing::RefusedValues => "refused values",
            Standing::LostValues => "lost values",
            Standing::NoVerdict => "no verdict",
            Standing::Failed => "failed",
            Standing::Skipped => "skipped",
        }
    }

    /// Returns `true` if the contender was shown to fall short, whatever its cost.
    pub(super) fn is_ruled_out(self) -> bool {
        (Standing::MissedLimit..=Standing::LostValues).contains(&self) || self == Standing::Failed
    }
}

impl Decision {
    /// Returns the contenders that the answer puts forward, and a name for them.
    pub(super) fn highlights(&self) -> (Vec<Id>, &'static str) {
        match &self.answer {
            Answer::Choice { winner, .. } => (vec![*winner], "winner"),
            Answer::Advice(first, alternatives) => {
                let others = alternatives.iter().map(|(_, leaders)| leaders[0]);
                (others.chain([*first]).collect(), "recommended")
            }
            _ => {
                let mut ids = self.eligible.clone();
                ids.retain(|id| self.standings[id] <= Standing::Passed);
                (ids, "neither beaten nor ruled out")
            }
        }
    }

    /// Returns `true` if the choice is a setting of `--vary`. The sweep has then succeeded, and the lost
    /// values and the limits of the other contenders no longer count toward the exit status.
    pub(super) fn has_found_setting(&self) -> bool {
        matches!(self.answer, Answer::Choice { is_setting, .. } if is_setting)
    }

    /// Returns `true` if no contender qualifies, not even one that has lost values.
    pub(super) fn has_no_candidate(&self) -> bool {
        matches!(&self.answer, Answer::NoChoice(_, front) if front.members.is_empty())
    }

    pub(super) fn winner(&self) -> Option<Id> {
        match self.answer {
            Answer::Choice { winner, .. } => Some(winner),
            _ => None,
        }
    }
}
