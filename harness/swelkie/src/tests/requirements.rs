//! Nodes that do less than a workload or a limit asks for, and unusual ones that do just enough.

use std::collections::BTreeMap;
use std::time::Duration;

use serde_json::{Value, json};
use swelkie_analysis::check::{CheckResult, JournalAnalysis, OwnChecks, check_run};
use swelkie_checkers::transactions::Model;
use swelkie_checkers::{CaveatKind, Metric, Validity};
use swelkie_drivers::sim::{Limits, Simulation};
use swelkie_engine::Engine;
use swelkie_nodes::{Context, Node, Timer};
use swelkie_protocol::{Message, NodeId, Time};

use super::mutations::{Store, error};
use crate::plan::Plan;
use crate::{ModelName, RunSpec};

const TIME_LIMIT: Duration = Duration::from_secs(1);

fn spec(workload: &str, assertions: &[&str]) -> RunSpec {
    let mut spec = RunSpec::builder(workload)
        .builtin("echo")
        .sim(true)
        .no_store()
        .seed(1)
        .node_count(2)
        .rate(100.0)
        .time_limit(TIME_LIMIT)
        .build();
    spec.latency = Some(Duration::from_millis(1));
    spec.rpc_timeout = Some(Duration::from_millis(50));
    spec.assert = Some(assertions.iter().map(|&text| text.into()).collect());
    spec
}

fn run<N: Node + 'static>(spec: &RunSpec, make_node: impl Fn() -> N) -> CheckResult {
    let plan = Plan::new(spec).unwrap();
    let names = plan.config.node_names();
    let mut engine = Engine::new(plan.config);
    let mut make_node = |_| Box::new(make_node()) as Box<dyn Node>;
    let limits = Limits::default();
    Simulation::new(&mut engine, &mut make_node, spec.seed(), &names, limits).run(&mut |_, _| {});

    check_run(
        &engine.into_outcome(),
        &plan.resolved.requirements,
        &OwnChecks::default(),
        |_| JournalAnalysis::default(),
    )
}

/// A way to mistreat one type of request.
#[derive(Clone)]
struct Refusal {
    request: &'static str,
    /// The reply, or `None` to send none.
    reply: Option<Value>,
    /// The time from `init` until the node starts to serve the request.
    duration: Duration,
}

/// A node that forwards every request to the first node. It is correct, except for its `refusal`.
#[derive(Default)]
struct Proxy {
    workload: &'static str,
    refusal: Option<Refusal>,
    started: Time,
    store: Store,
    /// The client's request for each forwarded one.
    forwarded: BTreeMap<u64, Message>,
}

fn run_proxy(
    workload: &'static str,
    assertions: &[&str],
    refusal: Option<&Refusal>,
) -> CheckResult {
    run(&spec(workload, assertions), || Proxy {
        workload,
        refusal: refusal.cloned(),
        ..Proxy::default()
    })
}

impl Node for Proxy {
    fn init(&mut self, _members: &[NodeId], cx: &mut Context) {
        self.started = cx.now();
    }

    fn receive(&mut self, message: &Message, cx: &mut Context) {
        let mut body: Value = message.body.parse().unwrap();
        let fields = body.as_object_mut().unwrap();
        fields.remove("msg_id");
        let primary = cx.members()[0].clone();

        if let Some(id) = fields.remove("in_reply_to") {
            let request = self.forwarded.remove(&id.as_u64().unwrap()).unwrap();
            cx.reply(&request, &body);
        } else if let Some(refusal) = &self.refusal
            && body["type"] == refusal.request
            && cx.now().since(self.started) < refusal.duration
        {
            if let Some(reply) = &refusal.reply {
                cx.reply(message, reply);
            }
        } else if *cx.id() == primary {
            cx.reply(message, &self.store.execute(self.workload, &body));
        } else {
            let id = cx.request(&primary, &body);
            self.forwarded.insert(id, message.clone());
        }
    }
}

#[test]
fn every_request_of_a_log_must_succeed() {
    for request in ["commit_offsets", "list_committed_offsets"] {
        for (reply, expected) in [
            (Some(error(10)), Validity::Invalid),
            (Some(json!({"type": "ok"})), Validity::Invalid),
            (Some(error(11)), Validity::Unknown),
            (None, Validity::Unknown),
        ] {
            let refusal = Refusal {
                request,
                reply,
                duration: Duration::MAX,
            };
            let result = run_proxy("kafka", &[], Some(&refusal));
            let verdict = &result.verdict;
            assert_eq!(verdict.validity, expected, "{:?}", verdict.anomalies);
            assert_eq!(result.headline, "never-succeeded");
            assert!(verdict.anomalies[0].text.starts_with(request));

            // The polls did succeed.
            let mut explanations = result.causes.iter().filter_map(|cause| cause.text.as_ref());
            assert!(!explanations.any(|text| text.contains("no poll")));
        }
    }
}

#[test]
fn request_of_a_log_may_succeed_only_after_the_load() {
    for request in ["commit_offsets", "list_committed_offsets"] {
        let refusal = Refusal {
            request,
            reply: Some(error(11)),
            duration: TIME_LIMIT,
        };
        let verdict = run_proxy("kafka", &[], Some(&refusal)).verdict;
        assert_eq!(verdict.validity, Validity::Valid, "{:?}", verdict.anomalies);
    }
}

#[test]
fn latency_of_zero_meets_a_limit_only_if_reads_measured_it() {
    let limit = ["broadcast.stable-latency.max < 200ms"];
    let refusal = Refusal {
        request: "read",
        reply: Some(error(11)),
        duration: TIME_LIMIT,
    };
    for (refusal, expected) in [(None, Validity::Valid), (Some(&refusal), Validity::Unknown)] {
        let verdict = run_proxy("broadcast", &limit, refusal).verdict;
        let latency = verdict.metrics.get("broadcast.stable-latency.max");
        assert_eq!(latency.map(Metric::as_f64), Some(0.0));
        assert_eq!(verdict.validity, expected, "{:?}", verdict.anomalies);
    }
}

#[test]
fn limit_on_messages_does_not_count_repeated_reads() {
    // Every other operation is forwarded, at a cost of two messages.
    for (limit, expected) in [("1.2", Validity::Valid), ("0.8", Validity::Invalid)] {
        let assertion = format!("net.servers.msgs-per-op < {limit}");
        let verdict = run_proxy("g-counter", &[&assertion], None).verdict;
        assert_eq!(verdict.validity, expected, "{:?}", verdict.anomalies);
        assert_eq!(verdict.metrics.count_of("recovery.rounds"), 1);
    }
}

/// A node of a totally available store. The first node wins every conflict, and so never returns a
/// write of the second.
#[derive(Default)]
struct Replica {
    /// The time from `init` until the first node sends its transactions, or `None` for never.
    delay: Option<Duration>,
    is_sending: bool,
    store: Store,
    unsent: Vec<Value>,
}

impl Replica {
    fn flush(&mut self, cx: &mut Context) {
        let follower = cx.members()[1].clone();
        for transaction in self.unsent.drain(..) {
            cx.send(&follower, &transaction);
        }
    }
}

impl Node for Replica {
    fn init(&mut self, _members: &[NodeId], cx: &mut Context) {
        if let Some(delay) = self.delay {
            cx.set_timer(delay);
        }
    }

    fn timeout(&mut self, _: Timer, cx: &mut Context) {
        self.is_sending = true;
        self.flush(cx);
    }

    fn receive(&mut self, message: &Message, cx: &mut Context) {
        let body: Value = message.body.parse().unwrap();
        let reply = self.store.execute("txn-rw-register", &body);
        if cx.members().contains(&message.src) {
            return;
        }
        cx.reply(message, &reply);

        let follower = cx.members()[1].clone();
        if *cx.id() != follower {
            self.unsent.push(json!({"type": "txn", "txn": body["txn"]}));
        }
        if self.is_sending {
            self.flush(cx);
        }
    }
}

#[test]
fn replication_is_required_only_on_request_and_by_the_end_of_recovery() {
    let run_replicas = |assertions: &[&str], delay: Option<u64>| {
        let mut spec = spec("txn-rw-register", assertions);
        let model = Model::from_name("read-uncommitted").unwrap();
        spec.consistency_models = Some(vec![ModelName::Transactional(model)]);
        let make_node = || Replica {
            delay: delay.map(Duration::from_secs),
            ..Replica::default()
        };
        let verdict = run(&spec, make_node).verdict;
        let warnings: Vec<CaveatKind> =
            verdict.warnings.into_iter().map(|each| each.kind).collect();
        let has_waited = verdict.metrics.count_of("recovery.rounds") > 1;
        (verdict.validity, warnings, has_waited)
    };

    let required = ["txn.replicated == 1"];
    let warning = vec![CaveatKind::NoReplication];
    assert_eq!(
        run_replicas(&[], None),
        (Validity::Valid, warning.clone(), false)
    );
    assert_eq!(
        run_replicas(&required, None),
        (Validity::Unknown, warning, true)
    );
    assert_eq!(
        run_replicas(&required, Some(0)),
        (Validity::Valid, vec![], false)
    );
    assert_eq!(
        run_replicas(&required, Some(9)),
        (Validity::Valid, vec![], true)
    );
}
