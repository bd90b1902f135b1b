//! Tests that Swelkie's own requests and timeouts do not decide a verdict.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde_json::{Value, json};
use swelkie_checkers::Validity;
use swelkie_nodes::{Context, Node, Timer};
use swelkie_protocol::{ErrorCode, Message, NodeId, Time};
use swelkie_store::report::WarningKind;

use crate::plan::Plan;
use crate::suite::SuiteFile;
use crate::{Harness, Report, RunSpec};

/// Returns the options of a short `g-set` test, to which the `keys` of a suite file are added.
fn options(keys: &str) -> RunSpec {
    let base = "workload = 'g-set'\nnode-count = 3\ntime-limit = 2\nrate = 30";
    toml::from_str(&format!("{base}\n{keys}")).unwrap()
}

fn simulate<N: Node + Default + 'static>(mut spec: RunSpec) -> Report {
    spec.builtin = Some("tested".into());
    spec.sim = Some(true);
    spec.no_store = Some(true);
    spec.seed = Some(swelkie_protocol::Seed(1));

    let registry = Harness::default().registry.node::<N>("tested").unwrap();
    let plan = Plan::with_harness(&spec, &Harness::new(registry)).unwrap();
    plan.run(&mut ()).unwrap()
}

/// The state of a node for `g-set` and `broadcast`, which leaves it to its owner when to gossip.
#[derive(Default)]
struct Replica(BTreeSet<u64>);

impl Replica {
    /// Handles a request or gossip. Returns `true` for a request.
    fn handle(&mut self, message: &Message, cx: &mut Context) -> bool {
        let body: Value = message.body.parse().unwrap();
        if let Some(values) = body["gossip"].as_array() {
            self.0.extend(values.iter().filter_map(Value::as_u64));
            return false;
        }

        self.0
            .extend(body["element"].as_u64().or(body["message"].as_u64()));
        let reply = match body["type"].as_str().unwrap() {
            "read" => json!({"type": "read_ok", "value": self.0, "messages": self.0}),
            other => json!({"type": format!("{other}_ok")}),
        };
        cx.reply(message, &reply);
        true
    }

    fn gossip(&self, cx: &mut Context) {
        for peer in cx.members().to_owned() {
            cx.send(&peer, &json!({"type": "gossip", "gossip": self.0}));
        }
    }
}

fn is_read(message: &Message) -> bool {
    message.body.header().unwrap().kind == "read"
}

/// A node that gossips once it has had no request for some `SECONDS`. If it `REJECTS`, it answers
/// reads with an error until then.
#[derive(Default)]
struct Idle<const SECONDS: u64, const REJECTS: bool = false> {
    replica: Replica,
    timer: Option<Timer>,
    has_gossiped: bool,
}

impl<const SECONDS: u64, const REJECTS: bool> Node for Idle<SECONDS, REJECTS> {
    fn init(&mut self, _: &[NodeId], _: &mut Context) {}

    fn receive(&mut self, message: &Message, cx: &mut Context) {
        if REJECTS && !self.has_gossiped && is_read(message) {
            cx.error(message, ErrorCode::TemporarilyUnavailable, "not yet");
        } else if !self.replica.handle(message, cx) {
            return;
        }
        self.timer = Some(cx.set_timer(Duration::from_secs(SECONDS)));
    }

    fn timeout(&mut self, timer: Timer, cx: &mut Context) {
        if self.timer == Some(timer) {
            self.has_gossiped = true;
            self.replica.gossip(cx);
        }
    }
}

#[test]
fn node_that_gossips_when_idle_catches_up() {
    for report in [
        simulate::<Idle<1>>(options("recovery = 2")),
        simulate::<Idle<9>>(options("")),
        simulate::<Idle<9, true>>(options("")),
        simulate::<Idle<8>>(options("recovery = 11")),
        simulate::<Idle<19>>(options("recovery = 40")),
    ] {
        assert_eq!(report.validity, Validity::Valid, "{}", report.run.command);
    }
}

#[test]
fn silence_lasts_no_longer_than_the_recovery_time() {
    let report = simulate::<Idle<11>>(options(""));
    assert_eq!(report.validity, Validity::Invalid);
}

/// A node that gossips to its neighbors whenever it has received nothing for some `MILLIS`.
#[derive(Default)]
struct Relay<const MILLIS: u64> {
    replica: Replica,
    neighbors: Vec<NodeId>,
    timer: Option<Timer>,
}

impl<const MILLIS: u64> Node for Relay<MILLIS> {
    fn init(&mut self, members: &[NodeId], cx: &mut Context) {
        // Without a topology, the nodes form a ring.
        let position = members.iter().position(|id| id == cx.id()).unwrap();
        self.neighbors = vec![members[(position + 1) % members.len()].clone()];
    }

    fn receive(&mut self, message: &Message, cx: &mut Context) {
        let body: Value = message.body.parse().unwrap();
        if let Some(neighbors) = body["topology"].get(cx.id().as_str()) {
            self.neighbors = serde_json::from_value(neighbors.clone()).unwrap();
        }
        self.replica.handle(message, cx);
        self.timer = Some(cx.set_timer(Duration::from_millis(MILLIS)));
    }

    fn timeout(&mut self, timer: Timer, cx: &mut Context) {
        if self.timer == Some(timer) {
            for peer in &self.neighbors {
                cx.send(peer, &json!({"type": "gossip", "gossip": self.replica.0}));
            }
        }
    }
}

#[test]
fn whatever_passes_a_fixed_recovery_passes_the_usual_one() {
    let nodes = [
        simulate::<Relay<600>>,
        simulate::<Relay<1_000>>,
        simulate::<Relay<2_200>>,
        simulate::<Relay<4_500>>,
        simulate::<Relay<9_500>>,
    ];
    let clusters = [
        "workload = 'broadcast'\ntopology = 'grid'\nnode-count = 9",
        "workload = 'broadcast'\ntopology = 'line'\nnode-count = 3",
        "workload = 'broadcast'\ntopology = 'tree2'\nnode-count = 7",
        "workload = 'broadcast'\ntopology = 'total'\nnode-count = 3",
        "workload = 'g-set'\nnode-count = 5",
    ];

    let mut compared = 0;
    for (simulate, cluster) in itertools::iproduct!(nodes, clusters) {
        let run = |keys: &str| {
            let text = format!("{cluster}\ntime-limit = 1\nrate = 30\n{keys}");
            simulate(toml::from_str(&text).unwrap())
        };
        if run("recovery-fixed = true").validity != Validity::Valid {
            continue;
        }
        for keys in ["", "recovery-frequent = true"] {
            let report = run(keys);
            assert_eq!(report.validity, Validity::Valid, "{}", report.run.command);
        }
        compared += 1;
    }
    assert!(compared >= 12, "{compared}");
}

/// A node that gossips once, to n0 only, after some `SECONDS`.
#[derive(Default)]
struct OnlyToFirst<const SECONDS: u64>(Replica);

impl<const SECONDS: u64> Node for OnlyToFirst<SECONDS> {
    fn init(&mut self, _: &[NodeId], cx: &mut Context) {
        cx.set_timer(Duration::from_secs(SECONDS));
    }

    fn receive(&mut self, message: &Message, cx: &mut Context) {
        self.0.handle(message, cx);
    }

    fn timeout(&mut self, _: Timer, cx: &mut Context) {
        let first = cx.members()[0].clone();
        cx.send(&first, &json!({"type": "gossip", "gossip": self.0.0}));
    }
}

#[test]
fn longer_recovery_is_suggested_only_if_a_value_arrived_late() {
    // The advice is for runs whose messages do not explain the loss.
    let keys = "no-messages = true";
    for (report, expected) in [
        (simulate::<OnlyToFirst<3>>(options(keys)), false),
        (simulate::<OnlyToFirst<11>>(options(keys)), true),
    ] {
        assert_eq!(report.validity, Validity::Invalid);
        let mut anomalies = report.anomalies.iter();
        let has_advice = anomalies.any(|anomaly| anomaly.text.contains("longer `--recovery`"));
        assert_eq!(has_advice, expected);
    }
}

/// A node that gossips once, 4 s into the recovery.
#[derive(Default)]
struct Late(Replica);

impl Node for Late {
    fn init(&mut self, _: &[NodeId], cx: &mut Context) {
        cx.set_timer(Duration::from_secs(6));
    }

    fn receive(&mut self, message: &Message, cx: &mut Context) {
        self.0.handle(message, cx);
    }

    fn timeout(&mut self, _: Timer, cx: &mut Context) {
        self.0.gossip(cx);
    }
}

#[test]
fn pause_does_not_make_a_node_miss_a_limit() {
    for (keys, validity) in [
        ("assert = ['time.recovery < 5s']", Validity::Valid),
        ("assert = ['time.recovery < 3s']", Validity::Invalid),
    ] {
        assert_eq!(simulate::<Late>(options(keys)).validity, validity, "{keys}");
    }
}

/// A node that gossips only before it handles a request, so it keeps its last value to itself.
#[derive(Default)]
struct OnRequest(Replica);

impl Node for OnRequest {
    fn init(&mut self, _: &[NodeId], _: &mut Context) {}

    fn receive(&mut self, message: &Message, cx: &mut Context) {
        if !cx.members().contains(&message.src) {
            self.0.gossip(cx);
        }
        self.0.handle(message, cx);
    }
}

#[test]
fn reads_do_not_help_a_node_to_pass_an_original_challenge() {
    let suite = SuiteFile::builtin("glomers").unwrap();
    for name in ["3b several nodes", "3c partitions"] {
        let test = suite.tests.iter().find(|test| test.name == name).unwrap();
        let report = simulate::<OnRequest>(test.spec.clone());
        assert_eq!(report.validity, Validity::Invalid, "{name}");
    }
}

/// A node that always has all values, but ignores reads during the first 16 s of the recovery.
#[derive(Default)]
struct Deaf {
    replica: Replica,
    start: Time,
}

impl Node for Deaf {
    fn init(&mut self, _: &[NodeId], cx: &mut Context) {
        self.start = cx.now();
    }

    fn receive(&mut self, message: &Message, cx: &mut Context) {
        let is_deaf = (2..18).contains(&cx.now().since(self.start).as_secs());
        if !(is_deaf && is_read(message)) && self.replica.handle(message, cx) {
            self.replica.gossip(cx);
        }
    }
}

#[test]
fn only_a_read_with_a_result_is_called_wrong() {
    for (report, expected) in [
        (simulate::<Idle<19>>(options("recovery = 40")), true),
        (
            simulate::<Deaf>(options("recovery = 40\nrpc-timeout = 1")),
            false,
        ),
    ] {
        assert_eq!(report.validity, Validity::Valid);
        let mut warnings = report.warnings.iter();
        let has_warning = warnings.any(|warning| warning.kind == WarningKind::LateConvergence);
        assert_eq!(has_warning, expected);
    }
}

#[test]
fn catching_up_only_through_reads_is_a_defect() {
    let report = simulate::<OnRequest>(options(
        "faults = { fault = [{ kind = 'partition', targets = 'n0', at = '0s' }] }",
    ));
    assert_eq!(report.validity, Validity::Valid);
    let mut warnings = report.warnings.iter();
    let warning = warnings
        .find(|each| each.kind == WarningKind::NeededReads)
        .unwrap();
    assert!(warning.kind.is_defect(None));
    assert!(warning.text.contains("lacks a timer"), "{warning:?}");
}

/// A single node that acknowledges a value at once, but returns it only after it has written it to
/// `lin-kv`. It also talks to that service whenever it is read.
#[derive(Default)]
struct WriteBehind {
    stored: BTreeSet<u64>,
    /// The value of each write that is in flight, by `msg_id`.
    writes: BTreeMap<u64, u64>,
}

impl Node for WriteBehind {
    fn init(&mut self, _: &[NodeId], _: &mut Context) {}

    fn receive(&mut self, message: &Message, cx: &mut Context) {
        let service = NodeId::from("lin-kv");
        let body: Value = message.body.parse().unwrap();

        if let Some(id) = body["in_reply_to"].as_u64() {
            self.stored.extend(self.writes.remove(&id));
        } else if let Some(value) = body["element"].as_u64() {
            cx.reply(message, &json!({"type": "add_ok"}));
            let write = json!({"type": "write", "key": value, "value": true});
            self.writes.insert(cx.request(&service, &write), value);
        } else {
            cx.request(&service, &json!({"type": "read", "key": 0}));
            cx.reply(message, &json!({"type": "read_ok", "value": self.stored}));
        }
    }
}

#[test]
fn write_that_is_in_flight_to_a_service_does_not_need_the_reads() {
    let mut spec = options("latency = '500ms'");
    spec.node_count = Some(1);
    let report = simulate::<WriteBehind>(spec);

    assert_eq!(report.validity, Validity::Valid);
    assert_eq!(report.warnings, []);
}

/// A node that, as n1, rejects a `COUNT` of writes before it accepts any.
#[derive(Default)]
struct Reluctant<const COUNT: u32> {
    replica: Replica,
    rejected: u32,
}

impl<const COUNT: u32> Node for Reluctant<COUNT> {
    fn init(&mut self, _: &[NodeId], _: &mut Context) {}

    fn receive(&mut self, message: &Message, cx: &mut Context) {
        let is_write = message.body.header().unwrap().kind == "add";
        if is_write && cx.id().as_str() == "n1" && self.rejected < COUNT {
            self.rejected += 1;
            cx.error(message, ErrorCode::TemporarilyUnavailable, "conflict");
        } else if self.replica.handle(message, cx) {
            self.replica.gossip(cx);
        }
    }
}

#[test]
fn silence_does_not_use_up_the_time_in_which_a_node_may_reject_writes() {
    let spec = options("recovery-fixed = true\nassert = ['nodes.never-answering == 0']");
    assert_eq!(
        simulate::<Reluctant<30>>(spec.clone()).validity,
        Validity::Valid
    );
    assert_eq!(
        simulate::<Reluctant<1_000>>(spec).validity,
        Validity::Invalid
    );
}
