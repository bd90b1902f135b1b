//! Nodes of our own under the whole engine, in virtual time.

use std::collections::BTreeMap;
use std::time::Duration;

use serde_json::{Value, json};
use swelkie_checkers::Validity;
use swelkie_drivers::sim::{Limits, Simulation};
use swelkie_engine::{Engine, FinishedRun, Rate};
use swelkie_network::{Latency, node_names};
use swelkie_nodes::{Context, Node};
use swelkie_protocol::{Message, NodeId, Seed, Time};
use swelkie_store::judge::{Demands, JournalFacts, judge};

use crate::options::{Options, Target};

/// A minute-long test of counters would say no more than five seconds.
const LIMIT: Duration = Duration::from_secs(5);

/// A simulated g-counter run of these nodes.
fn count(nodes: usize, seed: u64, mut make: impl FnMut(usize) -> Box<dyn Node>) -> FinishedRun {
    let mut options = Options::new("g-counter", Target::Builtin("g-counter".to_owned()));
    (options.sim, options.no_store, options.seed) = (true, true, Seed(seed));
    options.nodes = node_names(nodes);
    options.time_limit = LIMIT;
    options.rate = Rate::PerSecond(20.0);
    options.latency = Latency::constant(Duration::from_millis(2));
    let plan = options.plan().expect("a plan");
    let names = plan.config.nodes.clone();
    let mut engine = Engine::new(plan.config);
    let simulation = Simulation::new(
        &mut engine,
        &mut make,
        options.seed,
        &names,
        Limits::default(),
    );
    simulation.run(&mut |_, _| {});
    engine.into_outcome()
}

fn validity(outcome: &FinishedRun) -> Validity {
    judge(outcome, &Demands::default(), |_| JournalFacts::default())
        .verdict
        .validity
}

/// A counter that keeps nothing: it reads `seq-kv`, and adds by cas.
#[derive(Default)]
struct Reader {
    /// By the question to the service: which client waits, and what it adds.
    open: BTreeMap<u64, (Message, Option<i64>)>,
}

impl Reader {
    fn ask(&mut self, body: &Value, client: Message, delta: Option<i64>, cx: &mut Context) {
        let question = cx.request(&NodeId::from("seq-kv"), body);
        self.open.insert(question, (client, delta));
    }
}

impl Node for Reader {
    fn init(&mut self, _: &[NodeId], _: &mut Context) {}

    fn receive(&mut self, message: &Message, cx: &mut Context) {
        let read = json!({"type": "read", "key": "sum"});
        let body: Value = message.body.parse().expect("JSON");
        let Some(question) = body["in_reply_to"].as_u64() else {
            return self.ask(&read, message.clone(), body["delta"].as_i64(), cx);
        };
        let (client, delta) = self.open.remove(&question).expect("an open question");
        let sum = body["value"].as_i64().unwrap_or(0);
        match delta {
            None => cx.reply(&client, &json!({"type": "read_ok", "value": sum})),
            Some(_) if body["type"] == "cas_ok" => cx.reply(&client, &json!({"type": "add_ok"})),
            // What it had read was out of date.
            Some(_) if body["code"] == 22 => self.ask(&read, client, delta, cx),
            Some(more) => {
                let cas = json!({"type": "cas", "key": "sum", "from": sum, "to": sum + more, "create_if_not_exists": true});
                self.ask(&cas, client, delta, cx);
            }
        }
    }
}

#[test]
fn a_counter_that_only_reads_seq_kv_and_adds_by_cas_is_valid_at_any_seed() {
    for seed in 0..40 {
        let outcome = count(5, seed, |_| Box::new(Reader::default()));
        assert_eq!(validity(&outcome), Validity::Valid, "seed {seed}");
    }
}

/// Counts right but for some time after operations have ended.
struct Wavering {
    sum: i64,
    /// When the run began, by the node's own clock.
    began: Time,
    wrong: std::ops::Range<Duration>,
}

impl Node for Wavering {
    fn init(&mut self, _: &[NodeId], cx: &mut Context) {
        self.began = cx.now();
    }

    fn receive(&mut self, message: &Message, cx: &mut Context) {
        let body: Value = message.body.parse().expect("JSON");
        if let Some(delta) = body["delta"].as_i64() {
            self.sum += delta;
            cx.reply(message, &json!({"type": "add_ok"}));
        } else {
            let wrong = self.wrong.contains(&cx.now().since(self.began + LIMIT));
            let value = self.sum + i64::from(wrong);
            cx.reply(message, &json!({"type": "read_ok", "value": value}));
        }
    }
}

/// A run of one such node, and when it had recovered, since operations ended.
fn wavering(from: u64, to: u64) -> (Validity, Option<Duration>) {
    let wrong = Duration::from_secs(from)..Duration::from_secs(to);
    let outcome = count(1, 1, |_| {
        Box::new(Wavering {
            sum: 0,
            began: Time::ZERO,
            wrong: wrong.clone(),
        })
    });
    let recovered = outcome.milestones.recovered;
    (
        validity(&outcome),
        recovered.map(|at| at.since(Time::ZERO + LIMIT)),
    )
}

#[test]
fn nodes_have_recovered_when_their_agreement_lasts_not_when_it_begins() {
    assert_eq!(wavering(20, 20), (Validity::Valid, Some(Duration::ZERO)));
    assert_eq!(wavering(9, 20), (Validity::Invalid, None));
    let (validity, recovered) = wavering(2, 3);
    assert_eq!(validity, Validity::Valid);
    let recovered = recovered.expect("it ends well");
    assert!(
        (3000..3600).contains(&recovered.as_millis()),
        "{recovered:?}"
    );
}
