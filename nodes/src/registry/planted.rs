//! Nodes that are not for users: deliberately broken ones, and a load for benchmarks.

use std::time::Duration;

use super::{Kind, Make, NodeEntry, Parameter, Promises};
use crate::builtin::circulate::Circulate;
use crate::builtin::counter::{Counter, Sign};
use crate::builtin::kafka::Kafka;
use crate::builtin::planted;
use crate::builtin::raft::Raft;
use crate::builtin::transactions::{Isolation, Transactions};
use crate::strategies::hierarchy::Leader;
use crate::strategy::{Strategy as _, StrategyNode};

const WINDOW: Parameter = Parameter {
    name: "window",
    kind: Kind::Count,
    default: "64",
    summary: "how many messages each node starts with",
};

/// An entry for a deliberately broken node.
const fn planted(
    name: &'static str,
    summary: &'static str,
    workloads: &'static [&'static str],
    make: Make,
) -> NodeEntry {
    NodeEntry {
        name,
        summary,
        workloads,
        parameters: &[],
        promises: Promises::CHANCE,
        planted: true,
        family: None,
        process_only: false,
        storms: false,
        make,
    }
}

fn leader() -> StrategyNode<Leader> {
    let (_, settings) = super::settings("leader").expect("a spec");
    StrategyNode::new(Leader::configure(&settings).expect("the defaults are sound"))
}

fn raft() -> Raft {
    Raft::new(Duration::from_millis(500))
}

/// All of them.
pub(super) static ENTRIES: &[NodeEntry] = &[
    NodeEntry {
        name: "circulate",
        summary: "keeps messages going round for ever: the load of the benchmarks",
        workloads: &["echo"],
        parameters: &[WINDOW],
        promises: Promises::CHANCE,
        planted: true,
        family: None,
        process_only: false,
        storms: false,
        make: |set| Ok(Box::new(Circulate::new(set.number("window")))),
    },
    planted(
        "broken-never-gossip",
        "acknowledges broadcasts and tells nobody",
        &["broadcast"],
        |_| Ok(Box::new(planted::NeverGossip::default())),
    ),
    planted(
        "broken-skips-n0",
        "tells everybody but the first node",
        &["broadcast"],
        |_| Ok(Box::new(planted::SkipsFirst::default())),
    ),
    planted(
        "broken-forgets-on-kill",
        "acknowledges without storing",
        &["broadcast"],
        |_| Ok(Box::new(planted::ForgetsOnKill::default())),
    ),
    planted(
        "broken-duplicate-reads",
        "lists every value twice",
        &["broadcast"],
        |_| Ok(Box::new(planted::DuplicateReads::default())),
    ),
    planted(
        "broken-drops-every-7th",
        "does not hear every 7th value from peers",
        &["broadcast"],
        |_| Ok(Box::new(planted::DropsEvery7th::default())),
    ),
    planted(
        "broken-invents-value",
        "shows a value that nobody sent",
        &["broadcast"],
        |_| Ok(Box::new(planted::InventsValue::default())),
    ),
    planted(
        "broken-forgets-in-reads",
        "leaves a value out of every third read",
        &["broadcast"],
        |_| Ok(Box::new(planted::ForgetsInReads::default())),
    ),
    planted(
        "broken-leaks",
        "tells everybody, whatever its sensitivity, what a client gives it",
        &["broadcast"],
        |_| Ok(Box::new(planted::Leaks(leader()))),
    ),
    planted(
        "broken-skips-n1",
        "tells its leader and its team, but never the second node",
        &["broadcast"],
        |_| Ok(Box::new(planted::SkipsSecond(leader()))),
    ),
    planted(
        "broken-id-reuse",
        "gives out every tenth id twice",
        &["unique-ids"],
        |_| Ok(Box::new(planted::ReusesIds::default())),
    ),
    planted(
        "broken-counter-loses-add",
        "acknowledges every fifth add and does not count it",
        &["g-counter", "pn-counter"],
        |_| {
            let counter = Counter::new(Sign::Any, Duration::from_millis(100));
            Ok(Box::new(planted::LosesAdd::new(counter)))
        },
    ),
    planted(
        "broken-echo-garbles",
        "answers every fifth echo with something else",
        &["echo"],
        |_| Ok(Box::new(planted::GarblesEcho::default())),
    ),
    planted(
        "broken-raft-forgets-vote",
        "does not store whom it voted for, and votes again when it was killed",
        &["lin-kv"],
        |_| Ok(Box::new(planted::ForgetsVote(raft()))),
    ),
    planted(
        "broken-raft-stale-reads",
        "answers reads from its own copy while it takes itself for the leader",
        &["lin-kv"],
        |_| Ok(Box::new(planted::ReadsAlone(raft()))),
    ),
    planted(
        "broken-kafka-reuses-offsets",
        "appends to a log as it was read, whatever was appended since",
        &["kafka"],
        |_| Ok(Box::new(Kafka::careless())),
    ),
    planted(
        "broken-lost-update",
        "replaces the database, whatever others have written since it read it",
        &["txn-list-append", "txn-rw-register"],
        |_| Ok(Box::new(Transactions::new(Isolation::None))),
    ),
];
