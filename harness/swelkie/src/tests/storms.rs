//! Tests that message storms are detected, and that heavy but bounded traffic is not a storm.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use serde_json::{Value, json};
use swelkie_analysis::check::{CheckResult, JournalAnalysis, OwnChecks, Requirements, check_run};
use swelkie_checkers::Validity;
use swelkie_drivers::sim::{Limits, Simulation};
use swelkie_engine::{EndReason, Engine, FinishedRun};
use swelkie_network::{Latency, LatencyShape};
use swelkie_nodes::{Context, Node, Timer};
use swelkie_protocol::{Body, Message, NodeId, Seed};
use swelkie_testing::test_size;

use crate::RunSpec;
use crate::plan::Plan;

/// A node that forwards every broadcast to all other nodes, without deduplication.
#[derive(Default)]
struct Rebroadcaster {
    peers: Vec<NodeId>,
}

impl Node for Rebroadcaster {
    fn init(&mut self, members: &[NodeId], cx: &mut Context) {
        let peers = members.iter().filter(|&id| id != cx.id());
        self.peers = peers.cloned().collect();
    }

    fn receive(&mut self, message: &Message, cx: &mut Context) {
        let body: serde_json::Value = message.body.parse().unwrap();
        match body["type"].as_str() {
            Some("broadcast") => {
                cx.reply(message, &json!({"type": "broadcast_ok"}));
                let forward =
                    Body::encode(&json!({"type": "broadcast", "message": body["message"]}));
                for id in &self.peers {
                    cx.send_body(id, forward.clone());
                }
            }
            Some("read") => cx.reply(message, &json!({"type": "read_ok", "messages": []})),
            Some("topology") => cx.reply(message, &json!({"type": "topology_ok"})),
            _ => {}
        }
    }
}

/// A storm limit that is reached quickly.
const STORM_LIMIT: u64 = 500;

/// Runs [`Rebroadcaster`] on `nodes` nodes.
fn run_storm(nodes: usize, latency: Latency) -> FinishedRun {
    run(
        || Box::new(Rebroadcaster::default()),
        latency,
        |options| {
            options.node_count = Some(nodes);
            options.storm_limit = Some(STORM_LIMIT);
        },
    )
}

/// Simulates a broadcast run with nodes created by `node`.
fn run(
    node: impl Fn() -> Box<dyn Node>,
    latency: Latency,
    configure: impl FnOnce(&mut RunSpec),
) -> FinishedRun {
    let mut options = RunSpec::builder("broadcast").builtin("flood").build();
    options.sim = Some(true);
    options.no_store = Some(true);
    options.no_messages = Some(true);
    options.set_latency(latency);
    configure(&mut options);
    let plan = Plan::new(&options).unwrap();
    let names = plan.config.node_names();
    let mut engine = Engine::new(plan.config);
    let mut make_node = |_: usize| node();
    let limits = Limits::default();
    Simulation::new(&mut engine, &mut make_node, options.seed(), &names, limits)
        .run(&mut |_, _| {});
    engine.into_outcome()
}

fn check(outcome: &FinishedRun) -> CheckResult {
    let requirements = Requirements::default();
    check_run(outcome, &requirements, &OwnChecks::default(), |_| {
        JournalAnalysis::default()
    })
}

#[test]
fn endless_forwarding_is_a_storm() {
    let latencies = [
        Latency::constant(Duration::ZERO),
        Latency::constant(Duration::from_millis(100)),
        Latency {
            mean: Duration::from_millis(30),
            shape: LatencyShape::Exponential,
        },
    ];
    for latency in latencies {
        for nodes in test_size(vec![3, 5], vec![3, 5, 25]) {
            let outcome = run_storm(nodes, latency);
            let EndReason::Storm(storm) = &outcome.end_reason else {
                panic!("{nodes} nodes, {latency}: {:?}", outcome.end_reason);
            };
            let zero = outcome
                .milestones
                .zero
                .expect("the run should have started");
            assert!(
                storm.time.since(zero) < Duration::from_secs(13),
                "{latency}: {storm:?}"
            );
            let links = (nodes * (nodes - 1)) as u64;
            assert!(outcome.traffic.servers.messages < 50 * STORM_LIMIT * links);
        }
    }
}

#[test]
fn storm_is_described_without_a_journal() {
    let outcome = run_storm(5, Latency::constant(Duration::from_millis(10)));
    let checked = check(&outcome);
    assert_eq!(
        (checked.verdict.validity, checked.exit_status.code()),
        (Validity::Invalid, 1)
    );
    let kinds = checked
        .verdict
        .anomalies
        .iter()
        .map(|anomaly| anomaly.kind.as_str());
    assert_eq!(kinds.collect::<Vec<_>>(), ["message-storm"]);
    insta::assert_snapshot!(checked.verdict.anomalies[0].text, @r#"645 copies of `{"message":0,"type":"broadcast"}` were in flight from n3 to n0 at 0.070 s. Let your node pass on only what is new, and wait before resending"#);
}

/// A node that gossips its full set every 50 ms, and queries all peers before it answers a read.
#[derive(Default)]
struct QuorumReader {
    peers: Vec<NodeId>,
    known: BTreeSet<i64>,
    /// The index in `reads` for each pending request to a peer, keyed by request id.
    pending: BTreeMap<u64, usize>,
    /// Each client read, and the number of peer replies that it still needs.
    reads: Vec<(Message, usize)>,
}

impl QuorumReader {
    const GOSSIP_INTERVAL: Duration = Duration::from_millis(50);

    fn merge(&mut self, body: &Value) {
        let messages = body["messages"].as_array().into_iter().flatten();
        self.known.extend(messages.filter_map(Value::as_i64));
    }
}

impl Node for QuorumReader {
    fn init(&mut self, members: &[NodeId], cx: &mut Context) {
        let peers = members.iter().filter(|&id| id != cx.id());
        self.peers = peers.cloned().collect();
        cx.set_timer(Self::GOSSIP_INTERVAL);
    }

    fn timeout(&mut self, _: Timer, cx: &mut Context) {
        for id in &self.peers {
            cx.send(id, &json!({"type": "gossip", "messages": self.known}));
        }
        cx.set_timer(Self::GOSSIP_INTERVAL);
    }

    fn receive(&mut self, message: &Message, cx: &mut Context) {
        let body: Value = message.body.parse().unwrap();
        self.merge(&body);
        match body["type"].as_str() {
            Some("broadcast") => {
                self.known.extend(body["message"].as_i64());
                cx.reply(message, &json!({"type": "broadcast_ok"}));
            }
            Some("topology") => cx.reply(message, &json!({"type": "topology_ok"})),
            Some("read") => {
                for id in &self.peers {
                    let request_id = cx.request(id, &json!({"type": "ask"}));
                    self.pending.insert(request_id, self.reads.len());
                }
                self.reads.push((message.clone(), self.peers.len()));
            }
            Some("ask") => {
                cx.reply(message, &json!({"type": "ask_ok", "messages": self.known}));
            }
            Some("ask_ok") => {
                let request_id = body["in_reply_to"].as_u64().expect("missing `in_reply_to`");
                let read = self
                    .pending
                    .remove(&request_id)
                    .expect("reply to an unknown request");
                let (read, missing) = &mut self.reads[read];
                *missing -= 1;
                if *missing == 0 {
                    cx.reply(read, &json!({"type": "read_ok", "messages": self.known}));
                }
            }
            _ => {}
        }
    }
}

#[test]
fn gossip_during_quorum_reads_is_no_storm() {
    let exponential = Latency {
        mean: Duration::from_millis(1000),
        shape: LatencyShape::Exponential,
    };
    for (latency, fixed) in [
        (Latency::constant(Duration::from_millis(1500)), true),
        (exponential, false),
    ] {
        for seed in 1..=test_size(1, 4) {
            let make_node = || -> Box<dyn Node> { Box::new(QuorumReader::default()) };
            let outcome = run(make_node, latency, |options| {
                options.time_limit = Some(Duration::from_secs(8));
                options.recovery_fixed = Some(fixed);
                options.seed = Some(Seed(seed));
            });
            let checked = check(&outcome);
            assert_eq!(checked.warnings, []);
            let verdict = checked.verdict;
            assert_eq!(
                verdict.validity,
                Validity::Valid,
                "{latency}, {seed}: {verdict:?}"
            );
        }
    }
}

/// A node that acknowledges clients immediately, and queues every value that it receives for
/// forwarding to all peers, without deduplication.
struct SlowForwarder {
    /// The time it takes to forward one value.
    delay: Duration,
    peers: Vec<NodeId>,
    known: BTreeSet<i64>,
    queue: VecDeque<i64>,
}

impl Node for SlowForwarder {
    fn init(&mut self, members: &[NodeId], cx: &mut Context) {
        let peers = members.iter().filter(|&id| id != cx.id());
        self.peers = peers.cloned().collect();
    }

    fn timeout(&mut self, _: Timer, cx: &mut Context) {
        let message = self.queue.pop_front();
        for id in &self.peers {
            cx.send(id, &json!({"type": "tell", "message": message}));
        }
        if !self.queue.is_empty() {
            cx.set_timer(self.delay);
        }
    }

    fn receive(&mut self, message: &Message, cx: &mut Context) {
        let body: Value = message.body.parse().unwrap();
        if let Some(value) = body["message"].as_i64() {
            if self.queue.is_empty() {
                cx.set_timer(self.delay);
            }
            self.known.insert(value);
            self.queue.push_back(value);
        }
        match body["type"].as_str() {
            Some("read") => {
                cx.reply(message, &json!({"type": "read_ok", "messages": self.known}));
            }
            Some(kind @ ("broadcast" | "topology")) => {
                cx.reply(message, &json!({"type": format!("{kind}_ok")}));
            }
            _ => {}
        }
    }
}

#[test]
fn queued_storm_loses_the_last_values() {
    for delay in test_size(vec![200], vec![2, 20, 200]) {
        let make_node = || -> Box<dyn Node> {
            Box::new(SlowForwarder {
                delay: Duration::from_millis(delay),
                peers: Vec::new(),
                known: BTreeSet::new(),
                queue: VecDeque::new(),
            })
        };
        let outcome = run(make_node, Latency::constant(Duration::ZERO), |_| ());
        let checked = check(&outcome);
        let kinds = checked
            .verdict
            .anomalies
            .iter()
            .map(|anomaly| anomaly.kind.as_str());
        let kinds: BTreeSet<&str> = kinds.collect();
        assert_eq!(kinds, ["lost"].into(), "{delay} ms");
        // Periodic gossip looks the same, so nothing may claim a storm.
        assert_eq!(checked.warnings, [], "{delay} ms");
    }
}

/// A node that takes `MILLIS` ms to store each value, and then forwards it to its neighbors without
/// deduplication. Requests wait in the same queue as the values.
#[derive(Default)]
struct SlowStore<const MILLIS: u64> {
    neighbors: Vec<NodeId>,
    known: BTreeSet<i64>,
    queue: VecDeque<Message>,
}

impl<const MILLIS: u64> SlowStore<MILLIS> {
    const DELAY: Duration = Duration::from_millis(MILLIS);
}

impl<const MILLIS: u64> Node for SlowStore<MILLIS> {
    fn init(&mut self, _: &[NodeId], _: &mut Context) {}

    fn receive(&mut self, message: &Message, cx: &mut Context) {
        if self.queue.is_empty() {
            cx.set_timer(Self::DELAY);
        }
        self.queue.push_back(message.clone());
    }

    fn timeout(&mut self, _: Timer, cx: &mut Context) {
        let message = self.queue.pop_front().unwrap();
        if !self.queue.is_empty() {
            cx.set_timer(Self::DELAY);
        }

        let body: Value = message.body.parse().unwrap();
        if let Some(neighbors) = body["topology"].get(cx.id().as_str()) {
            self.neighbors = serde_json::from_value(neighbors.clone()).unwrap();
        }
        if let Some(value) = body["message"].as_i64() {
            self.known.insert(value);
            for id in &self.neighbors {
                cx.send(id, &json!({"type": "tell", "message": value}));
            }
        }
        match body["type"].as_str().unwrap() {
            "tell" => {}
            "read" => cx.reply(
                &message,
                &json!({"type": "read_ok", "messages": self.known}),
            ),
            kind => cx.reply(&message, &json!({"type": format!("{kind}_ok")})),
        }
    }
}

fn names_storm(checked: &CheckResult) -> bool {
    let mut warnings = checked.warnings.iter();
    warnings.any(|warning| warning.text.contains("message storm"))
}

#[test]
fn slow_storm_is_named_and_does_not_pass() {
    for (seed, fixed) in itertools::iproduct!(1..=3, [false, true]) {
        let outcome = run(
            || Box::new(SlowStore::<50>::default()),
            Latency::ZERO,
            |options| {
                // A fixed recovery sees the backlog only if requests have waited in it before.
                options.time_limit = Some(Duration::from_secs(if fixed { 20 } else { 5 }));
                options.recovery_fixed = Some(fixed);
                options.seed = Some(Seed(seed));
            },
        );
        let checked = check(&outcome);
        assert_ne!(checked.verdict.validity, Validity::Valid, "{seed}, {fixed}");
        assert!(names_storm(&checked), "{seed}, {fixed}");
    }
}

#[test]
fn slow_storm_is_named_even_if_the_run_passes() {
    // With some seeds, the final reads come before the backlog has built up, and only the requests
    // of the progress phase time out.
    let mut results = (1..=20).map(|seed| {
        let make_node = || -> Box<dyn Node> { Box::new(SlowStore::<20>::default()) };
        check(&run(make_node, Latency::ZERO, |options| {
            options.node_count = Some(3);
            options.rate = Some(swelkie_engine::Rate::PerSecond(2.0));
            options.time_limit = Some(Duration::from_secs(1));
            options.recovery = Some(Duration::from_secs(2));
            options.seed = Some(Seed(seed));
        }))
    });
    assert!(
        results.any(|checked| checked.verdict.validity == Validity::Valid && names_storm(&checked))
    );
}

#[test]
fn timeout_of_a_final_read_is_no_storm() {
    let outcome = run(
        || Box::new(QuorumReader::default()),
        Latency::constant(Duration::from_secs(2)),
        |options| {
            options.node_count = Some(3);
            options.time_limit = Some(Duration::from_secs(1));
            options.rpc_timeout = Some(Duration::from_secs(3));
            options.recovery = Some(Duration::ZERO);
            options.storm_limit = Some(STORM_LIMIT);
        },
    );
    assert_eq!(check(&outcome).verdict.validity, Validity::Unknown);
}
