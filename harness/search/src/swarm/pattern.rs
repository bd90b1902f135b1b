//! The types that describe a row of the [table](super::table) from which most runs of a hunt are
//! drawn.
//!
//! Times are in [time scales](crate::profile::Profile::time_scale). A fault is *armed* at its
//! scheduled time, and starts when its trigger next fires. Ranges are sampled log-uniformly, and an
//! entry that a list repeats is more likely.

use std::ops::Range;

use swelkie_faults::{Change, FaultKind};

/// A row that defines a run: its load, and the faults that it repeats. Each run has one pattern.
pub(super) struct Pattern {
    /// The name in results, which also selects the row's random streams.
    pub name: &'static str,
    /// The relative frequency of the pattern for each [`System`].
    pub weights: [f64; 4],
    /// `true` if the pattern aims at one particular combination of events. A focused pattern is
    /// used only if every series whose `chance` is 1.0 is possible. An unfocused pattern uses
    /// whichever kinds of fault are available.
    pub is_focused: bool,
    pub load: Load,
    pub series: &'static [Series],
}

impl Pattern {
    /// Returns the relative frequency of the pattern in the runs of a `system`.
    ///
    /// Profiling can be wrong about whether a cluster has a leader. Each of those two kinds of system
    /// therefore gets a share of the other's patterns, so that a wrong guess only costs time.
    pub(super) fn weight(&self, system: System) -> f64 {
        const BORROWED_SHARE: f64 = 0.1;

        let own = self.weights[system as usize];
        let other = match system {
            System::Leader => System::Leaderless,
            System::Leaderless => System::Leader,
            System::Unordered | System::Local => return own,
        };
        own.max(BORROWED_SHARE * self.weights[other as usize])
    }
}

/// A row that adds faults to some runs of any [`Pattern`] that has faults.
pub(super) struct Background {
    pub name: &'static str,
    /// The probabilities in a run of an unfocused and of a focused pattern.
    pub chances: [f64; 2],
    pub series: &'static [Series],
}

/// A class of systems whose bugs need similar faults.
#[derive(Clone, Copy)]
pub(super) enum System {
    /// A leader orders the operations, so most bugs need a failover.
    Leader,
    /// The nodes order operations by competing for quorums or locks.
    Leaderless,
    /// Operations need no order, so timing matters less than what the nodes remember.
    Unordered,
    /// Operations need no messages, so a run can afford thousands of them.
    Local,
}

/// The length of a run, and the work of its clients.
pub(super) struct Load {
    pub length: Length,
    pub operations: Operations,
    /// The mean latency, as a multiple of the profile's `message_scale`, which is the time within
    /// which nodes expect to hear from each other.
    pub latency: Range<f64>,
    /// The numbers of clients per node, and of keys, if the clients share their keys.
    pub clients: &'static [usize],
    pub keys: &'static [usize],
    /// The numbers of clients per node, if each key has clients of its own.
    pub grouped_clients: &'static [usize],
    /// The numbers of nodes, with relative weights. Five nodes cost twice as much as three.
    pub nodes: &'static [(usize, f64)],
    /// `true` if the load needs so high a rate that it could overload live nodes.
    pub is_heavy: bool,
}

pub(super) enum Length {
    /// A number of [paces](super::Swarm::pace).
    Paces(Range<f64>),
    /// A number of time scales, for a pattern that needs several failovers in a row.
    Scales(Range<f64>),
    /// A number of paces, or of quarters of the slowest timer's period if those are longer.
    Timers(Range<f64>),
    /// The time that it takes to invoke a large number of operations, one per mean latency.
    Saturated,
}

pub(super) enum Operations {
    PerPace(Range<f64>),
    Total(Range<f64>),
}

/// A sequence of faults that all have the same kind, trigger and target. Each of these three is
/// drawn once for the series, from the listed choices that apply to the run.
pub(super) struct Series {
    /// The probability that a run with the row has this series.
    pub chance: f64,
    /// The kinds of fault, with relative weights.
    pub kinds: &'static [(FaultKind, f64)],
    pub triggers: &'static [Trigger],
    pub targets: &'static [Target],
    pub duration: Span,
    pub period: Period,
    /// The probability that the series waits until the cluster works. Otherwise, the series starts
    /// at once, and disturbs the first election. That election is a special case, because the logs
    /// of all nodes are still equal.
    pub warm_up: f64,
    /// The probability that a link fault affects one direction, if its kind leaves the choice.
    pub one_way: f64,
    /// The probability that each fault ends when its trigger fires again.
    pub until_next: f64,
    /// The delay of `reorder`, and of a `slow` that lasts throughout the run.
    pub delay: Range<f64>,
    /// The share of the messages or disk calls that are affected.
    pub percent: Range<f64>,
    /// The operator's request, or `None` for any that the nodes list.
    pub change: Option<Change>,
}

/// The event that starts a fault once it is armed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Trigger {
    Time,
    Sent(Message),
    Delivered(Message),
    /// A line that nodes rarely log.
    Log,
    /// A disk call, or another step that occurs whenever a node writes to its disk.
    Disk,
    /// The creation, renaming, truncation or removal of a file. Unlike appends, these calls mark
    /// the steps of snapshots and compactions, which are too rare for a profile to show.
    Maintenance,
    /// A request or a reply between two tiers of a system, such as a frontend and a backend.
    Call(Tier),
}

/// A class of messages, from which a series draws one type.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Message {
    Common,
    Rare,
    /// A common request, such as a heartbeat.
    Request,
    /// A common response, such as an acknowledgment.
    Response,
    /// A rare request, such as that for a vote.
    RareRequest,
    /// A rare response, such as a vote.
    RareResponse,
    /// A reply to a client.
    Reply,
}

/// The callers in a [`Trigger::Call`].
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Tier {
    /// Adapters, which call their servers.
    Adapters,
    /// The nodes of one role, which call those of another.
    Role,
}

/// The nodes or links that a fault affects. If the target of a link fault is a set of nodes, the
/// fault affects their links to the other nodes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Target {
    /// The node at which the trigger fires, or else the busiest node, which is usually the leader.
    Subject,
    /// The subject, and in a large cluster some random nodes. Usually, these form the largest
    /// possible minority.
    Minority,
    /// The subject and the spare nodes, which are not members at first.
    SubjectAndSpares,
    /// All nodes but the subject, or their links to the subject.
    Others,
    /// The node at the other end of the triggering message.
    Peer,
    /// A minority that is drawn for each fault.
    Random,
    All,
    /// The nodes of the fault that this one follows.
    Followed,
    /// One node that is the same throughout the run, and in all rows.
    Victim,
    /// The first or the second half of the other nodes in the victim's quorum group, which is a set
    /// of nodes of which a majority must work.
    Half(usize),
    /// The links between those halves, as in Jepsen's `bridge`.
    Bridge,
    /// A link that is drawn for each fault.
    Link,
    /// One type of message on one link, drawn for each fault.
    Stream,
    /// All links between nodes, or whichever member accepts the operator's request.
    Cluster,
    /// The links between nodes and services.
    Services,
    /// The links of the triggering call.
    Call,
}

/// The duration of each fault of a series.
pub(super) enum Span {
    Scales(Range<f64>),
    /// A share of the series' period.
    Share(Range<f64>),
}

/// The times at which the faults of a series are armed.
///
/// A series that waits for a rare event ignores its period, and instead starts a fault at the
/// majority of that event's occurrences.
///
/// The last three variants make a series *follow* another one, namely the nearest earlier series
/// that is not a follower itself. The follower adds one fault for each fault of that series.
pub(super) enum Period {
    /// One fault for the whole run. With [`Target::Stream`], there are half as many such faults as
    /// there are streams.
    Throughout,
    /// One fault that is armed as early as possible.
    Once,
    /// A number of faults that are spread over the run.
    Times(Range<f64>),
    /// A time between starts.
    Scales(Range<f64>),
    /// A time between starts, as a multiple of the earlier fault's duration. With `Target::Link`,
    /// it is divided by the number of links, so that it applies to each link on average.
    Durations(Range<f64>),
    /// One fault per spare, each as soon as the previous one has ended.
    PerSpare,
    /// The fault ends as the followed fault is armed.
    Before,
    /// The fault is armed at a uniform offset from the arming of the followed fault.
    FromStart(Range<f64>),
    /// The fault is armed at an offset from the end of the followed fault, most often close to zero.
    FromEnd(Range<f64>),
}

impl Period {
    pub(super) fn follows(&self) -> bool {
        matches!(
            self,
            Period::Before | Period::FromStart(_) | Period::FromEnd(_)
        )
    }
}
