//! The goals of the trials of the [progress phase](super), and the rules of each.
//!
//! [`Goal::rules`] says for each goal what it asks, how long it tries, and what happens when it
//! succeeds or gives up. The [`agenda`](super::agenda) decides which goals a run needs, and
//! [`phase`](super::phase) carries out their rules.

use std::time::Duration;

use swelkie_checkers::liveness;

use super::prober::Persistence;

/// What a [`Trial`](super::agenda::Trial) is meant to find out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Goal {
    /// Which values has a member stored? The checker examines the replies.
    ReadStoredValues,
    /// Does each basic operation succeed through some node?
    ClusterWorks,
    /// Does an operation that has never worked succeed now, through some node?
    FirstSuccess,
    /// Does a member reply at all, without the requests making it exit again and again?
    MemberReplies,
    /// Does a member that was silent throughout recovery reply, now that the cluster works?
    SilentMemberReplies,
    /// Does a member serve the operations that all members served before the faults?
    MemberServes,
    /// Does a member that has rejected every write begin to serve writes if it is asked for this long?
    MemberBecomesReady(Duration),
    /// Does a member answer a kind of request that all members have answered?
    MemberAnswers,
    /// Does the request that a member has ignored succeed through another member?
    OthersServe,
    /// Does that member answer now? The whole cluster may have been unavailable until the request
    /// succeeded through another member.
    MemberAnswersAfterOthers,
}

/// The rules of a [`Goal`].
#[derive(Clone, Copy, Debug)]
pub(super) struct Rules {
    pub demand: Demand,
    pub patience: Patience,
    pub on_success: OnSuccess,
    pub on_give_up: OnGiveUp,
    pub on_hang: OnHang,
}

/// What an attempt must achieve.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Demand {
    /// The operation succeeds through any of the trial's nodes.
    SuccessOnAnyNode,
    /// The operation succeeds through the trial's only node.
    SuccessOnThisNode,
    /// The node replies in time, if only with an error, and stays up.
    TimelyReply,
    /// The node answers such a request, if only with an error or after the client's timeout.
    EventualReply,
}

/// How long a trial keeps trying.
#[derive(Clone, Copy, Debug)]
pub(super) struct Patience {
    pub timeout: RetryPeriod,
    /// How many attempts must fail, even if the timeout has expired.
    pub persistence: Persistence,
    /// `true` if the trial applies a steady [`Load`](super::load::Load) before it gives up.
    pub tries_load: bool,
}

/// The time for which a trial retries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RetryPeriod {
    /// No time at all.
    Zero,
    /// The whole timeout of the phase.
    Own,
    /// What is left of one timeout that starts when the cluster works. The members share it, so that
    /// the length of the phase does not grow with the number of members that are stuck.
    Shared,
    /// This much time.
    Exactly(Duration),
}

/// What happens when every probe of a trial has met the demand.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum OnSuccess {
    /// The next trial starts.
    Continue,
    /// The trials that test the individual members are planned.
    AskMembers,
}

/// What happens when a trial has run out of patience.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum OnGiveUp {
    /// The next trial starts.
    Continue,
    /// The phase ends, and the run has the anomaly `no-progress`.
    ReportStall,
    /// The member is asked nothing more, and its silence counts toward `unresponsive`.
    ReportSilence,
    /// The member has the violation `not-serving`.
    ReportNotServing,
    /// [`Goal::OthersServe`] and [`Goal::MemberAnswersAfterOthers`] come next.
    AskOthers,
    /// The phase ends, and the member has the anomaly `stopped-answering`.
    ReportStuck,
}

/// What happens if attempts fail while a node [has hung](crate::clients::Operations::hung_nodes).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum OnHang {
    /// The trial goes on.
    KeepTrying,
    /// The phase ends, as it does after a crash.
    EndPhase,
    /// If the hung node is the trial's member, it is asked nothing more.
    SkipMember,
}

/// The properties of a run that decide how patient its trials are.
#[derive(Clone, Copy, Debug)]
pub(super) struct Conditions {
    pub is_simulated: bool,
    pub has_lossy_network: bool,
}

/// Enough failed attempts through each node to conclude that the node has hung.
const ENOUGH_TO_JUDGE: Persistence = Persistence::Sweeps(liveness::MIN_UNANSWERED as u32);

impl Patience {
    /// Gives up at the first failure.
    const ONE_ATTEMPT: Patience = Patience::new(RetryPeriod::Zero, Persistence::UntilTimeout);
    /// Tries each node once.
    const ONE_SWEEP: Patience = Patience::new(RetryPeriod::Zero, Persistence::Sweeps(1));

    const fn new(timeout: RetryPeriod, persistence: Persistence) -> Patience {
        Patience {
            timeout,
            persistence,
            tries_load: false,
        }
    }

    /// Returns `self` in a live run, and a more thorough patience in a simulation, where waiting is
    /// cheap.
    fn or_thorough(self, conditions: Conditions) -> Patience {
        if !conditions.is_simulated {
            return self;
        }
        Patience {
            timeout: self.timeout,
            persistence: Persistence::THOROUGH,
            tries_load: true,
        }
    }
}

impl Goal {
    /// Returns the rules of this goal in a run with these `conditions`.
    pub(super) fn rules(self, conditions: Conditions) -> Rules {
        match self {
            Goal::ReadStoredValues => Rules {
                demand: Demand::SuccessOnThisNode,
                patience: Patience::ONE_ATTEMPT,
                on_success: OnSuccess::Continue,
                on_give_up: OnGiveUp::Continue,
                on_hang: OnHang::KeepTrying,
            },
            Goal::ClusterWorks => Rules {
                demand: Demand::SuccessOnAnyNode,
                patience: Patience::new(RetryPeriod::Own, Persistence::UntilTimeout)
                    .or_thorough(conditions),
                on_success: OnSuccess::AskMembers,
                on_give_up: OnGiveUp::ReportStall,
                on_hang: OnHang::EndPhase,
            },
            Goal::FirstSuccess => Rules {
                demand: Demand::SuccessOnAnyNode,
                patience: Patience::ONE_SWEEP,
                on_success: OnSuccess::Continue,
                on_give_up: OnGiveUp::Continue,
                on_hang: OnHang::KeepTrying,
            },
            Goal::MemberReplies => Rules {
                demand: Demand::TimelyReply,
                patience: Patience::new(RetryPeriod::Shared, ENOUGH_TO_JUDGE),
                on_success: OnSuccess::Continue,
                on_give_up: OnGiveUp::ReportSilence,
                on_hang: OnHang::SkipMember,
            },
            Goal::SilentMemberReplies => Rules {
                demand: Demand::TimelyReply,
                patience: Patience::ONE_ATTEMPT,
                on_success: OnSuccess::Continue,
                on_give_up: OnGiveUp::Continue,
                on_hang: OnHang::KeepTrying,
            },
            Goal::MemberServes => Rules {
                demand: Demand::SuccessOnThisNode,
                patience: Patience::new(RetryPeriod::Shared, ENOUGH_TO_JUDGE)
                    .or_thorough(conditions),
                on_success: OnSuccess::Continue,
                on_give_up: OnGiveUp::ReportNotServing,
                on_hang: OnHang::SkipMember,
            },
            Goal::MemberBecomesReady(period) => Rules {
                demand: Demand::SuccessOnThisNode,
                patience: Patience::new(RetryPeriod::Exactly(period), Persistence::Sweeps(3)),
                on_success: OnSuccess::Continue,
                on_give_up: OnGiveUp::Continue,
                on_hang: OnHang::KeepTrying,
            },
            Goal::MemberAnswers => {
                // On a lossy network, bad luck alone can make a few attempts in a row fail.
                let persistence = if conditions.has_lossy_network {
                    Persistence::THOROUGH
                } else {
                    ENOUGH_TO_JUDGE
                };
                Rules {
                    demand: Demand::EventualReply,
                    patience: Patience::new(RetryPeriod::Own, persistence).or_thorough(conditions),
                    on_success: OnSuccess::Continue,
                    on_give_up: OnGiveUp::AskOthers,
                    on_hang: OnHang::KeepTrying,
                }
            }
            Goal::OthersServe => Rules {
                demand: Demand::SuccessOnAnyNode,
                patience: Patience::new(RetryPeriod::Own, Persistence::Sweeps(1))
                    .or_thorough(conditions),
                on_success: OnSuccess::Continue,
                on_give_up: OnGiveUp::ReportStall,
                on_hang: OnHang::KeepTrying,
            },
            Goal::MemberAnswersAfterOthers => Rules {
                demand: Demand::EventualReply,
                patience: Patience::ONE_SWEEP,
                on_success: OnSuccess::Continue,
                on_give_up: OnGiveUp::ReportStuck,
                on_hang: OnHang::KeepTrying,
            },
        }
    }
}
