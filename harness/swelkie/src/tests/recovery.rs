//! Tests of the recovery phase, with purpose-built counter nodes in simulation.

use std::collections::BTreeMap;
use std::time::Duration;

use serde_json::{Value, json};
use swelkie_analysis::check::{JournalAnalysis, OwnChecks, Requirements, check_run};
use swelkie_checkers::Validity;
use swelkie_drivers::sim::{Limits, Simulation};
use swelkie_engine::{Engine, FinishedRun, Rate};
use swelkie_nodes::{Context, Node};
use swelkie_protocol::{Message, NodeId, Seed, Time};

use crate::RunSpec;

/// The time limit. A longer run would not cover anything more.
const TIME_LIMIT: Duration = Duration::from_secs(5);

/// Simulates a `g-counter` run with nodes created by `make_node`.
fn run_counter(
    nodes: usize,
    seed: u64,
    mut make_node: impl FnMut(usize) -> Box<dyn Node>,
) -> FinishedRun {
    let mut options = RunSpec::builder("g-counter").builtin("g-counter").build();
    options.sim = Some(true);
    options.no_store = Some(true);
    options.seed = Some(Seed(seed));
    options.node_count = Some(nodes);
    options.time_limit = Some(TIME_LIMIT);
    options.rate = Some(Rate::PerSecond(20.0));
    options.latency = Some(Duration::from_millis(2));
    let plan = crate::plan::Plan::new(&options).unwrap();
    let names = plan.config.node_names();
    let mut engine = Engine::new(plan.config);
    let simulation = Simulation::new(
        &mut engine,
        &mut make_node,
        options.seed(),
        &names,
        Limits::default(),
    );
    simulation.run(&mut |_, _| {});
    engine.into_outcome()
}

fn validity(outcome: &FinishedRun) -> Validity {
    check_run(
        outcome,
        &Requirements::default(),
        &OwnChecks::default(),
        |_| JournalAnalysis::default(),
    )
    .verdict
    .validity
}

/// A stateless counter that reads from `seq-kv` and adds with compare-and-set.
#[derive(Default)]
struct KvCounter {
    /// The client's request and its delta, keyed by the id of the pending request to the service.
    pending: BTreeMap<u64, (Message, Option<i64>)>,
}

impl KvCounter {
    fn request_kv(&mut self, body: &Value, client: Message, delta: Option<i64>, cx: &mut Context) {
        let request_id = cx.request(&NodeId::from("seq-kv"), body);
        self.pending.insert(request_id, (client, delta));
    }
}

impl Node for KvCounter {
    fn init(&mut self, _: &[NodeId], _: &mut Context) {}

    fn receive(&mut self, message: &Message, cx: &mut Context) {
        let read = json!({"type": "read", "key": "sum"});
        let body: Value = message.body.parse().unwrap();
        let Some(request_id) = body["in_reply_to"].as_u64() else {
            return self.request_kv(&read, message.clone(), body["delta"].as_i64(), cx);
        };
        let (client, delta) = self
            .pending
            .remove(&request_id)
            .expect("reply to an unknown request");
        let sum = body["value"].as_i64().unwrap_or(0);
        match delta {
            None => cx.reply(&client, &json!({"type": "read_ok", "value": sum})),
            Some(_) if body["type"] == "cas_ok" => cx.reply(&client, &json!({"type": "add_ok"})),
            // Precondition failed: the read was stale.
            Some(_) if body["code"] == 22 => self.request_kv(&read, client, delta, cx),
            Some(amount) => {
                let cas = json!({"type": "cas", "key": "sum", "from": sum, "to": sum + amount, "create_if_not_exists": true});
                self.request_kv(&cas, client, delta, cx);
            }
        }
    }
}

#[test]
fn seq_kv_counter_is_valid() {
    for seed in 0..40 {
        let outcome = run_counter(5, seed, |_| Box::new(KvCounter::default()));
        assert_eq!(validity(&outcome), Validity::Valid, "seed {seed}");
    }
}

/// A counter that lags by one during the interval `wrong` after the time limit.
struct FlappingCounter {
    sum: i64,
    /// The start of the run, on the node's clock.
    start: Time,
    wrong: std::ops::Range<Duration>,
}

impl Node for FlappingCounter {
    fn init(&mut self, _: &[NodeId], cx: &mut Context) {
        self.start = cx.now();
    }

    fn receive(&mut self, message: &Message, cx: &mut Context) {
        let body: Value = message.body.parse().unwrap();
        if let Some(delta) = body["delta"].as_i64() {
            self.sum += delta;
            cx.reply(message, &json!({"type": "add_ok"}));
        } else {
            let wrong = self
                .wrong
                .contains(&cx.now().since(self.start + TIME_LIMIT));
            let value = self.sum - i64::from(wrong);
            cx.reply(message, &json!({"type": "read_ok", "value": value}));
        }
    }
}

/// Runs one node that is wrong from `from` to `to` seconds after the time limit. Returns the
/// verdict and the recovery time, measured from the time limit.
fn run_flapping(from: u64, to: u64) -> (Validity, Option<Duration>) {
    let wrong = Duration::from_secs(from)..Duration::from_secs(to);
    let outcome = run_counter(1, 1, |_| {
        Box::new(FlappingCounter {
            sum: 0,
            start: Time::ZERO,
            wrong: wrong.clone(),
        })
    });
    let recovered = outcome.milestones.recovered;
    (
        validity(&outcome),
        recovered.map(|time| time.since(outcome.milestones.limit)),
    )
}

#[test]
fn recovery_requires_lasting_agreement() {
    assert_eq!(
        run_flapping(20, 20),
        (Validity::Valid, Some(Duration::ZERO))
    );
    assert_eq!(run_flapping(9, 30), (Validity::Invalid, None));
    let (validity, recovered) = run_flapping(1, 2);
    assert_eq!(validity, Validity::Valid);
    let recovered = recovered.expect("the node should recover");
    assert!(
        (2000..2600).contains(&recovered.as_millis()),
        "{recovered:?}"
    );
}
