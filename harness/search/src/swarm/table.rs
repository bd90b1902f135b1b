//! The table of patterns and backgrounds from which most runs of a hunt are drawn.
//! [`pattern`](super::pattern) describes the columns.
//!
//! A deep bug needs several unlikely events in a row. A run therefore has only a few series of
//! faults, and repeats each many times. With more series, the faults would hide each other's
//! effects: a restart, for example, clears the state that a long partition has built up.
//!
//! Add a row only if it finds a bug that the [random runs](super::RANDOM) miss, or if it models a
//! published bug. `harness/cli/benches/hunt/main.rs` says how to measure that.
//!
//! Some patterns aim at a cluster with a leader, and others at a cluster without one. Profiling can
//! mistake one kind for the other, so a few runs still use the patterns for the other kind. If the
//! nodes talk only over TCP, no run duplicates their messages, because TCP would hide the copies.

use swelkie_faults::Change;
use swelkie_faults::FaultKind::{
    self, Clock, Corrupt, DiskError, Duplicate, Hold, Kill, Loss, OneWay, Operator, Partition,
    Pause, Power, Reorder, Reset, Restart, Slow, Stop,
};

use super::pattern::Message::{Common, Rare, RareRequest, RareResponse, Reply, Request, Response};
use super::pattern::Target::{
    All, Bridge, Cluster, Followed, Half, Link, Minority, Others, Peer, Random, Services, Stream,
    Subject, SubjectAndSpares, Victim,
};
use super::pattern::Trigger::{Call, Delivered, Disk, Log, Maintenance, Sent, Time};
use super::pattern::{
    Background, Length, Load, Operations, Pattern, Period, Series, Span, Target, Tier,
};

type Kinds = &'static [(FaultKind, f64)];

const OUTAGES: Kinds = &[
    (Partition, 6.0),
    (Hold, 2.5),
    (OneWay, 1.5),
    (Slow, 1.8),
    (Pause, 0.8),
];
const CUTS: Kinds = &[(Partition, 3.0), (Hold, 1.0)];
const CRASHES: Kinds = &[(Power, 3.0), (Restart, 1.0), (Kill, 1.0), (Stop, 1.0)];

/// Outages that outlast the nodes' timers. Other series list only their differences from this one.
const OUTAGE: Series = Series {
    chance: 1.0,
    kinds: OUTAGES,
    triggers: &[Time],
    targets: &[Subject],
    duration: Span::Scales(1.5..8.0),
    period: Period::Scales(1.0..4.0),
    warm_up: 0.65,
    one_way: 0.4,
    until_next: 0.0,
    delay: 0.2..1.0,
    percent: 100.0..100.0,
    change: None,
};

/// Crashes after which the node returns while an exchange is still going on.
const CRASH: Series = Series {
    kinds: CRASHES,
    duration: Span::Scales(0.005..0.05),
    ..OUTAGE
};

/// Crashes in quick succession, all at the same step of the protocol.
const CRASH_LOOP: Series = Series {
    triggers: &[Sent(Common), Sent(Common), Sent(Common), Disk, Disk],
    targets: &[Victim],
    period: Period::Scales(0.3..2.0),
    warm_up: 0.0,
    ..CRASH
};

/// A fault on all links that lasts throughout the run.
const CONDITION: Series = Series {
    targets: &[Cluster],
    duration: Span::Share(1.0..1.0),
    period: Period::Throughout,
    ..OUTAGE
};

/// Slow links throughout the run. Over such links, a restarted node acts on its own state before
/// its peers can correct it.
const SLOW_LINKS: Series = Series {
    chance: 0.4,
    kinds: &[(Slow, 1.0)],
    ..CONDITION
};

const DUPLICATION: Series = Series {
    chance: 0.5,
    kinds: &[(Duplicate, 1.0)],
    percent: 30.0..100.0,
    ..CONDITION
};

const BRIDGE: Series = Series {
    kinds: &[(Partition, 1.0)],
    targets: &[Bridge],
    warm_up: 0.0,
    ..CONDITION
};

/// One outage that lasts for most of the run. If a message triggers it, that message's exchange
/// stays unfinished for the whole outage.
const LONG_OUTAGE: Series = Series {
    kinds: &[
        (Partition, 4.0),
        (OneWay, 1.0),
        (Hold, 0.5),
        (Pause, 0.5),
        (Kill, 1.0),
        (Power, 0.5),
    ],
    triggers: &[Time, Time, Sent(Common), Delivered(Common)],
    targets: &[Minority, Peer, Random],
    duration: Span::Share(0.6..1.2),
    period: Period::Once,
    warm_up: 1.0,
    ..OUTAGE
};

const MAINTENANCE_CRASHES: Series = Series {
    triggers: &[Maintenance],
    duration: Span::Scales(0.01..2.0),
    period: Period::Times(4.0..12.0),
    ..CRASH
};

/// Steps of wall clocks. They do not overlap, so they do not add up.
const CLOCK_STEPS: Series = Series {
    kinds: &[(Clock, 1.0)],
    targets: &[All, Random],
    duration: Span::Scales(1.0..4.0),
    period: Period::Durations(1.0..1.0),
    warm_up: 0.0,
    ..OUTAGE
};

const REQUESTS: Series = Series {
    kinds: &[(Operator, 1.0)],
    period: Period::Scales(4.0..12.0),
    warm_up: 1.0,
    ..OUTAGE
};
const NEXT_REQUEST: Series = Series {
    chance: 0.6,
    period: Period::FromStart(0.0..0.6),
    ..REQUESTS
};
/// A partition that starts just before a request.
const CUT_AT_REQUEST: Series = Series {
    kinds: &[(Partition, 1.0)],
    duration: Span::Share(0.4..0.8),
    period: Period::FromStart(-0.02..-0.01),
    ..OUTAGE
};

/// Faults on the calls from one tier to another. Their durations vary widely, because a stall must
/// exceed the caller's timeout, and the hunt does not know that timeout.
const CALLS: Series = Series {
    targets: &[Target::Call],
    duration: Span::Share(0.3..2.5),
    period: Period::Times(2.0..12.0),
    ..OUTAGE
};

const ANY_OUTAGE: Series = Series {
    chance: 0.9,
    triggers: &[
        Time,
        Time,
        Time,
        Sent(Common),
        Delivered(Common),
        Sent(Reply),
    ],
    targets: &[
        Minority, Minority, Minority, Peer, Peer, Random, Link, Link, Link,
    ],
    ..OUTAGE
};
const ANY_CRASH: Series = Series {
    chance: 0.27,
    triggers: &[
        Time,
        Time,
        Sent(Common),
        Delivered(Common),
        Sent(Reply),
        Disk,
        Disk,
        Disk,
    ],
    targets: &[Minority, Minority, Minority, Peer, Peer, Random, All],
    duration: Span::Scales(0.01..0.3),
    ..CRASH
};

/// A free mix of faults, for the coincidences that no pattern arranges.
const MIX: &[Series] = &[
    ANY_OUTAGE,
    Series {
        chance: 0.2,
        ..ANY_OUTAGE
    },
    ANY_CRASH,
    Series {
        chance: 0.18,
        duration: OUTAGE.duration,
        ..ANY_CRASH
    },
    // A rare message or log line usually changes the state of the cluster, as a vote does.
    Series {
        chance: 0.55,
        kinds: &[(Partition, 2.0), (Hold, 2.0), (OneWay, 1.0)],
        triggers: &[Delivered(Rare), Delivered(Rare), Sent(Rare), Log, Log],
        duration: Span::Scales(1.0..5.0),
        until_next: 0.2,
        ..OUTAGE
    },
    Series {
        chance: 0.35,
        triggers: &[Sent(Rare), Sent(Rare), Log],
        ..CRASH
    },
];

/// A moderate load, in a run that is long enough for many faults.
pub(super) const STEADY: Load = Load {
    length: Length::Paces(18.0..50.0),
    operations: Operations::PerPace(1.2..8.0),
    latency: 0.002..0.12,
    clients: &[1, 4, 8],
    keys: &[2, 4, 10, 10],
    // Each key has its own group of clients here, so more clients mean more keys. With many keys, a
    // read is likely to reveal a lost write before another write to that key hides the loss.
    grouped_clients: &[2, 4, 16, 16],
    nodes: &[(3, 0.85), (5, 0.15)],
    is_heavy: false,
};

/// The load under a focused pattern.
const FOCUSED: Load = Load {
    length: Length::Paces(20.0..40.0),
    operations: Operations::PerPace(3.0..8.0),
    clients: &[2, 4, 8],
    keys: &[2, 2, 3, 5],
    grouped_clients: &[8, 16, 16],
    nodes: &[(3, 0.96), (5, 0.04)],
    ..STEADY
};

/// The load under random faults. Some operation is usually in progress, so that any fault can meet it.
pub(super) const BUSY: Load = Load {
    length: Length::Paces(12.0..25.0),
    operations: Operations::PerPace(6.0..16.0),
    latency: 0.03..0.12,
    nodes: STEADY.nodes,
    ..FOCUSED
};

/// A short run with many operations.
const SHORT: Load = Load {
    length: Length::Paces(8.0..22.0),
    operations: Operations::PerPace(4.0..12.0),
    ..FOCUSED
};

/// A load that is long enough for two faults in a row, each of which outlasts a failover.
const FAILOVERS: Load = Load {
    length: Length::Scales(20.0..32.0),
    operations: Operations::PerPace(2.0..6.0),
    ..FOCUSED
};

/// A load with very many operations. A run with this load usually costs as much as five to ten
/// other runs. It is cheaper for a `System::Local`, whose nodes complete operations without sending
/// messages to each other.
const BULK: Load = Load {
    length: Length::Paces(12.0..36.0),
    operations: Operations::Total(700.0..4000.0),
    latency: 0.002..0.02,
    clients: FOCUSED.clients,
    grouped_clients: &[4, 8],
    is_heavy: true,
    ..STEADY
};

/// As many concurrent transactions as possible, without faults. Isolation may fail only once in a
/// thousand transactions, and faults would reduce the number that complete.
pub(super) const CONTENTION: Pattern = Pattern {
    name: "contention",
    weights: [43.0; 4],
    is_focused: true,
    // With fewer keys, most transactions would abort.
    load: Load {
        length: Length::Saturated,
        clients: &[5, 8],
        keys: &[5, 10],
        grouped_clients: &[2, 2, 3, 8],
        nodes: &[(3, 1.0)],
        ..BULK
    },
    series: &[],
};

/// All patterns. Each has four weights, one for each [`System`](super::pattern::System): `Leader`,
/// `Leaderless`, `Unordered` and `Local`.
pub(super) const PATTERNS: &[Pattern] = &[
    // The most general run.
    Pattern {
        name: "steady",
        weights: [13.0, 12.0, 21.0, 18.0],
        is_focused: false,
        load: STEADY,
        series: MIX,
    },
    // Thousands of operations make nodes take snapshots and fill their buffers. A node that has
    // been away then needs a snapshot from its peers.
    Pattern {
        name: "bulk",
        weights: [1.0, 0.5, 2.0, 6.0],
        is_focused: false,
        load: BULK,
        series: &[
            Series {
                chance: 0.6,
                ..ANY_OUTAGE
            },
            Series {
                chance: 0.4,
                ..ANY_CRASH
            },
            Series {
                chance: 0.25,
                ..LONG_OUTAGE
            },
            Series {
                chance: 0.8,
                ..MAINTENANCE_CRASHES
            },
        ],
    },
    // An outage so long that retries run out, tombstones are collected, and members are declared
    // dead.
    Pattern {
        name: "long-outage",
        weights: [1.5, 2.0, 12.0, 5.0],
        is_focused: false,
        load: Load {
            length: Length::Timers(40.0..160.0),
            operations: Operations::Total(150.0..800.0),
            ..STEADY
        },
        series: &[
            LONG_OUTAGE,
            Series {
                chance: 0.35,
                ..ANY_OUTAGE
            },
            Series {
                chance: 0.2,
                ..ANY_CRASH
            },
        ],
    },
    CONTENTION,
    // Two halves of the cluster can reach one node, the victim, but not each other. Each half forms
    // a quorum with the victim, so safety depends on the victim remembering its votes, even across
    // a crash.
    Pattern {
        name: "bridge",
        weights: [26.0, 0.0, 0.0, 0.0],
        is_focused: true,
        load: Load {
            operations: Operations::PerPace(1.5..5.0),
            nodes: &[(3, 0.9), (5, 0.1)],
            ..SHORT
        },
        series: &[
            BRIDGE,
            Series {
                chance: 0.85,
                triggers: &[Sent(RareResponse), Sent(RareResponse), Sent(Common), Disk],
                ..CRASH_LOOP
            },
            SLOW_LINKS,
        ],
    },
    // A bridge that comes and goes, for systems without a leader. Operations on both sides compete
    // for the victim's vote. An operation that needs both halves stays unfinished, and completes
    // when the partition next heals.
    Pattern {
        name: "flapping-bridge",
        weights: [0.0, 30.0, 4.0, 0.0],
        is_focused: true,
        load: Load {
            nodes: &[(3, 0.9), (5, 0.1)],
            ..SHORT
        },
        series: &[
            Series {
                duration: Span::Scales(1.5..15.0),
                period: Period::Durations(1.0..1.3),
                ..BRIDGE
            },
            Series {
                chance: 0.85,
                ..CRASH_LOOP
            },
        ],
    },
    // A node crashes a few times, and may forget a counter or a value. More crashes would leave so
    // many indeterminate operations that the checker would have to accept any result. Systems with
    // a leader do not get this pattern, because the other nodes would hide the loss.
    Pattern {
        name: "crash-loop",
        weights: [0.0, 6.0, 32.0, 32.0],
        is_focused: true,
        load: Load {
            length: Length::Paces(3.0..8.0),
            ..SHORT
        },
        series: &[
            Series {
                triggers: &[
                    Sent(Common),
                    Sent(Common),
                    Sent(Common),
                    Sent(Reply),
                    Disk,
                    Disk,
                    Time,
                ],
                targets: &[Victim, Victim, Subject],
                period: Period::Times(2.5..10.0),
                ..CRASH_LOOP
            },
            Series {
                chance: 0.6,
                ..SLOW_LINKS
            },
        ],
    },
    // Leaders are cut off in quick succession, usually just as a follower's acknowledgment reaches
    // them. Each leader therefore replicates only part of its log. The logs then diverge over
    // several terms.
    Pattern {
        name: "churn",
        weights: [9.0, 0.0, 0.0, 0.0],
        is_focused: true,
        load: Load {
            operations: Operations::PerPace(1.0..4.0),
            ..FOCUSED
        },
        series: &[Series {
            kinds: CUTS,
            triggers: &[
                Delivered(Response),
                Delivered(Response),
                Delivered(Response),
                Time,
            ],
            duration: Span::Scales(1.3..4.0),
            period: Period::Durations(0.3..1.2),
            warm_up: 0.0,
            ..OUTAGE
        }],
    },
    // Nodes keep losing their quorums, and get the messages of one round during a later one. Delays
    // are preferred to partitions, because a node must also handle the stale message when it
    // arrives.
    Pattern {
        name: "flapping",
        weights: [20.0, 3.0, 6.0, 0.0],
        is_focused: true,
        load: Load {
            length: Length::Paces(25.0..50.0),
            operations: Operations::PerPace(2.0..6.0),
            nodes: &[(3, 0.85), (5, 0.15)],
            ..FOCUSED
        },
        series: &[Series {
            kinds: &[(Slow, 3.0), (Hold, 3.0), (Partition, 1.5), (OneWay, 0.5)],
            targets: &[Link],
            duration: Span::Scales(3.0..9.0),
            period: Period::Durations(0.8..2.0),
            warm_up: 0.0,
            one_way: 0.8,
            ..OUTAGE
        }],
    },
    // Partitions of five nodes, in which a node of the minority can miscount its responses. Three
    // nodes cannot show that bug, because one response already makes a quorum.
    Pattern {
        name: "minority",
        weights: [6.0, 1.0, 0.0, 0.0],
        is_focused: true,
        load: Load {
            nodes: &[(5, 1.0)],
            length: Length::Paces(12.0..25.0),
            ..FOCUSED
        },
        series: &[
            Series {
                kinds: &[(Partition, 1.0)],
                targets: &[Minority, Random],
                duration: Span::Scales(3.0..8.0),
                period: Period::Durations(1.1..1.6),
                ..OUTAGE
            },
            DUPLICATION,
        ],
    },
    // A cluster of two, in which every quorum needs both nodes. If an outage leaves one node stuck,
    // the cluster stalls, whereas a larger cluster would go on without that node. This is how
    // raft-rs 0.3.0 deadlocks.
    Pattern {
        name: "pair",
        weights: [5.0, 1.0, 0.0, 0.0],
        is_focused: true,
        load: Load {
            nodes: &[(2, 1.0)],
            ..FAILOVERS
        },
        series: &[Series {
            kinds: CUTS,
            duration: Span::Scales(1.5..3.0),
            period: Period::Durations(1.6..2.4),
            ..OUTAGE
        }],
    },
    // Randomly chosen types of message on randomly chosen links are delayed, so the phases of
    // concurrent operations reach each node in a different order. Delaying all messages alike would
    // mostly slow the whole cluster down.
    Pattern {
        name: "jitter",
        weights: [0.0, 36.0, 3.0, 0.0],
        is_focused: true,
        load: Load {
            operations: Operations::PerPace(5.0..10.0),
            ..FOCUSED
        },
        series: &[Series {
            kinds: &[(Reorder, 1.0)],
            targets: &[Stream],
            delay: 0.25..1.0,
            ..CONDITION
        }],
    },
    // Responses reach a node that has begun another round, or has been replaced. The node must not
    // count them as votes, or use them to renew a lease. Such a mistake is brief, so the load is
    // high enough to observe it.
    Pattern {
        name: "late-responses",
        weights: [10.0, 2.0, 2.0, 0.0],
        is_focused: true,
        load: Load {
            length: Length::Paces(15.0..30.0),
            operations: Operations::PerPace(7.0..18.0),
            ..FOCUSED
        },
        series: &[Series {
            kinds: &[(Slow, 5.0), (Hold, 1.0)],
            triggers: &[
                Delivered(Request),
                Delivered(Request),
                Delivered(RareRequest),
            ],
            targets: &[Peer],
            duration: Span::Scales(3.2..8.0),
            period: Period::Durations(1.3..2.0),
            warm_up: 1.0,
            one_way: 0.0,
            ..OUTAGE
        }],
    },
    // A leader is cut off, and its wall clock steps, so a lease by that clock outlasts the failover.
    Pattern {
        name: "lease",
        weights: [6.0, 0.0, 0.0, 0.0],
        is_focused: true,
        load: Load {
            length: Length::Paces(15.0..30.0),
            ..SHORT
        },
        series: &[
            Series {
                kinds: &[(Partition, 1.0)],
                duration: Span::Scales(3.0..8.0),
                period: Period::Durations(1.3..2.0),
                warm_up: 1.0,
                ..OUTAGE
            },
            Series {
                targets: &[Followed],
                duration: Span::Share(0.5..0.5),
                period: Period::FromStart(0.01..0.2),
                ..CLOCK_STEPS
            },
        ],
    },
    // The other nodes restart as a deposed leader returns. They can tell that this leader is stale
    // only from what they have stored.
    Pattern {
        name: "leader-returns",
        weights: [5.0, 0.0, 0.0, 0.0],
        is_focused: true,
        load: FAILOVERS,
        series: &[
            Series {
                kinds: CUTS,
                targets: &[Others],
                duration: Span::Scales(2.5..8.0),
                period: Period::Durations(1.4..2.0),
                warm_up: 1.0,
                ..OUTAGE
            },
            Series {
                targets: &[Followed],
                period: Period::FromEnd(-0.5..0.2),
                ..CRASH
            },
        ],
    },
    // Members are first replaced one after another, so that a node can fall two changes behind.
    // After a single change, the majorities of the old and the new members still overlap, so a
    // stale configuration does no harm. Later, the operator may request a change of members while
    // another change is still in progress. Some of these requests go to a leader that has just been
    // cut off.
    Pattern {
        name: "reconfiguration",
        weights: [50.0; 4],
        is_focused: true,
        load: FOCUSED,
        series: &[
            Series {
                chance: 0.8,
                targets: &[Cluster],
                period: Period::PerSpare,
                change: Some(Change::Add),
                ..REQUESTS
            },
            Series {
                chance: 0.3,
                targets: &[Cluster],
                period: Period::PerSpare,
                change: Some(Change::Remove),
                ..REQUESTS
            },
            Series {
                targets: &[Subject, Subject, Cluster],
                ..REQUESTS
            },
            NEXT_REQUEST,
            NEXT_REQUEST,
            Series {
                chance: 0.7,
                targets: &[Minority],
                ..CUT_AT_REQUEST
            },
            Series {
                chance: 0.25,
                ..ANY_OUTAGE
            },
            ANY_CRASH,
        ],
    },
    // A minority must not turn itself into a majority by adding the spares on its side.
    Pattern {
        name: "minority-grows",
        weights: [15.0; 4],
        is_focused: true,
        load: SHORT,
        series: &[
            Series {
                change: Some(Change::Add),
                ..REQUESTS
            },
            Series {
                chance: 1.0,
                change: Some(Change::Add),
                ..NEXT_REQUEST
            },
            NEXT_REQUEST,
            Series {
                targets: &[SubjectAndSpares],
                ..CUT_AT_REQUEST
            },
        ],
    },
];

/// All backgrounds. Most of them are added less often to a focused pattern, because they could
/// disturb its timing.
pub(super) const BACKGROUNDS: &[Background] = &[
    // The pattern's outages cause elections and repairs, and message loss can then interrupt those
    // at any step. This is how OmniPaxos 0.2.4 diverges.
    Background {
        name: "lossy-links",
        chances: [0.4, 0.08],
        series: &[Series {
            kinds: &[(Loss, 1.0)],
            percent: 12.0..60.0,
            ..CONDITION
        }],
    },
    // An old message, or its copy, undoes the effect of a newer one. This is how Yrs loses updates.
    Background {
        name: "reordering",
        chances: [0.3, 0.15],
        series: &[
            Series {
                kinds: &[(Reorder, 1.0)],
                delay: 0.2..6.0,
                percent: 5.0..70.0,
                ..CONDITION
            },
            DUPLICATION,
        ],
    },
    // Timestamps, leases and identifiers depend on clocks. One node's clocks also drift.
    Background {
        name: "clock-skew",
        chances: [0.2, 0.08],
        series: &[
            CLOCK_STEPS,
            Series {
                kinds: &[(Clock, 1.0)],
                targets: &[Victim],
                ..CONDITION
            },
        ],
    },
    // A connection is reset during a handshake, which is how ZooKeeper loses writes. Resets do not
    // disturb other faults, so they are just as likely in a focused pattern.
    Background {
        name: "resets",
        chances: [0.35, 0.35],
        series: &[Series {
            chance: 1.0,
            kinds: &[(Reset, 1.0)],
            ..ANY_OUTAGE
        }],
    },
    // A snapshot or a compaction is left half done.
    Background {
        name: "maintenance",
        chances: [0.25, 0.0],
        series: &[MAINTENANCE_CRASHES],
    },
    // A node whose request to a service times out cannot tell whether it took effect. The delays
    // vary widely, because they must exceed the node's timeout, and the hunt does not know that
    // timeout. This row is needed because the other rows' partitions spare the services, as
    // Maelstrom's do.
    Background {
        name: "services",
        chances: [0.4, 0.4],
        series: &[Series {
            kinds: &[(Loss, 2.0), (Reorder, 2.0), (Hold, 0.5)],
            targets: &[Services],
            duration: Span::Share(0.5..0.9),
            period: Period::Once,
            warm_up: 0.0,
            one_way: 0.75,
            delay: 1.0..30.0,
            percent: 10.0..70.0,
            ..OUTAGE
        }],
    },
    // A client library that loses a reply may send its request again.
    Background {
        name: "adapter-calls",
        chances: [0.4, 0.4],
        series: &[Series {
            kinds: &[(Reset, 2.0), (Hold, 1.0)],
            triggers: &[Call(Tier::Adapters)],
            ..CALLS
        }],
    },
    // A frontend that loses a reply from its backend may also send its request again.
    Background {
        name: "role-calls",
        chances: [0.4, 0.4],
        series: &[Series {
            kinds: &[(Partition, 2.0), (Reset, 2.0), (Hold, 1.0)],
            triggers: &[Call(Tier::Role)],
            ..CALLS
        }],
    },
    // The remaining rows apply only if `--nemesis` names their kind.
    //
    // In most runs, a crash follows each disk error, because only a restart shows what a node has
    // failed to store. It comes soon, before later writes can repair the damage. Crashing all nodes
    // also keeps the others from repairing it.
    Background {
        name: "disk-errors",
        chances: [0.8, 0.8],
        series: &[
            Series {
                kinds: &[(DiskError, 1.0)],
                triggers: &[Time, Time, Disk, Maintenance],
                targets: &[Subject, Subject, Random],
                duration: Span::Scales(0.1..4.0),
                period: Period::Times(2.0..16.0),
                percent: 10.0..100.0,
                ..OUTAGE
            },
            Series {
                chance: 0.85,
                targets: &[Followed, Followed, All],
                duration: Span::Scales(0.01..2.0),
                period: Period::FromEnd(0.0..2.0),
                ..CRASH
            },
        ],
    },
    // Healthy nodes usually hide the damage to a corrupted node, the victim. To expose the damage,
    // this row makes the victim the only node that is in both the quorum before the corruption and
    // the quorum after it. One half of the healthy nodes is down or cut off until the corruption.
    // That half then returns, and the other half is killed or cut off instead. The cluster then
    // depends on what the victim remembers.
    Background {
        name: "corruption",
        chances: [0.8, 0.8],
        series: &[
            Series {
                kinds: &[(Corrupt, 1.0)],
                targets: &[Victim],
                duration: Span::Scales(0.01..2.0),
                period: Period::Times(1.0..8.0),
                warm_up: 0.0,
                ..OUTAGE
            },
            Series {
                chance: 0.85,
                kinds: &[(Partition, 1.0), (Kill, 1.0)],
                targets: &[Half(0)],
                duration: Span::Share(0.1..0.4),
                period: Period::Before,
                ..OUTAGE
            },
            Series {
                chance: 0.85,
                kinds: &[(Partition, 1.0), (Kill, 1.0)],
                targets: &[Half(1)],
                duration: Span::Share(0.3..0.6),
                period: Period::FromStart(0.0..0.0),
                ..OUTAGE
            },
        ],
    },
];
