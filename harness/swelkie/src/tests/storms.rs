//! A node that storms, and one that is only chatty.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use serde_json::{Value, json};
use swelkie_checkers::Validity;
use swelkie_drivers::sim::{Limits, Simulation};
use swelkie_engine::{Ended, Engine, FinishedRun};
use swelkie_network::{Latency, LatencyShape, node_names};
use swelkie_nodes::{Context, Node, Timer};
use swelkie_protocol::{Body, Message, NodeId, Seed};
use swelkie_store::judge::{Demands, JournalFacts, judge};

use crate::options::{Options, Target};
use crate::plan::Plan;

/// Tells its neighbours everything it hears, for ever.
#[derive(Default)]
struct Forever {
    neighbours: Vec<NodeId>,
}

impl Node for Forever {
    fn init(&mut self, members: &[NodeId], cx: &mut Context) {
        let others = members.iter().filter(|&id| id != cx.id());
        self.neighbours = others.cloned().collect();
    }

    fn receive(&mut self, message: &Message, cx: &mut Context) {
        let body: serde_json::Value = message.body.parse().expect("JSON");
        match body["type"].as_str() {
            Some("broadcast") => {
                cx.reply(message, &json!({"type": "broadcast_ok"}));
                let tell = Body::encode(&json!({"type": "broadcast", "message": body["message"]}));
                for id in &self.neighbours {
                    cx.send_body(id, tell.clone());
                }
            }
            Some("read") => cx.reply(message, &json!({"type": "read_ok", "messages": []})),
            Some("topology") => cx.reply(message, &json!({"type": "topology_ok"})),
            _ => {}
        }
    }
}

/// A limit that is reached soon.
const LOW: u64 = 500;

/// A run of `Forever` on so many nodes.
fn storm(nodes: usize, latency: Latency) -> FinishedRun {
    run(
        || Box::new(Forever::default()),
        latency,
        |options| {
            options.nodes = node_names(nodes);
            options.engine.storm_limit = LOW;
        },
    )
}

/// A simulated broadcast run of these nodes.
fn run(
    node: impl Fn() -> Box<dyn Node>,
    latency: Latency,
    change: impl FnOnce(&mut Options),
) -> FinishedRun {
    let mut options = Options::new("broadcast", Target::Builtin("flood".to_owned()));
    (options.sim, options.no_store, options.latency) = (true, true, latency);
    change(&mut options);
    let plan: Plan = options.plan().expect("a plan");
    let names = plan.config.nodes.clone();
    let mut engine = Engine::new(plan.config);
    let mut make = |_: usize| node();
    let limits = Limits::default();
    Simulation::new(&mut engine, &mut make, options.seed, &names, limits).run(&mut |_, _| {});
    engine.into_outcome()
}

#[test]
fn a_node_that_forwards_for_ever_ends_the_run_as_a_storm_at_any_latency() {
    let latencies = [
        Latency::constant(Duration::ZERO),
        Latency::constant(Duration::from_millis(100)),
        Latency {
            mean: Duration::from_millis(30),
            shape: LatencyShape::Exponential,
        },
    ];
    for latency in latencies {
        for nodes in [3, 5, 25] {
            let outcome = storm(nodes, latency);
            let Ended::Storm(sighting) = &outcome.ended else {
                panic!("{nodes} nodes, {latency}: {:?}", outcome.ended);
            };
            let zero = outcome.milestones.zero.expect("it began");
            assert!(
                sighting.at.since(zero) < Duration::from_secs(13),
                "{latency}: {sighting:?}"
            );
            let links = (nodes * (nodes - 1)) as u64;
            assert!(outcome.traffic.servers.messages < 50 * LOW * links);
        }
    }
}

#[test]
fn without_a_journal_the_verdict_still_names_message_link_and_limit() {
    let outcome = storm(5, Latency::constant(Duration::from_millis(10)));
    let judgement = judge(&outcome, &Demands::default(), |_| JournalFacts::default());
    assert_eq!(
        (judgement.verdict.validity, judgement.exit_status),
        (Validity::Invalid, 1)
    );
    let kinds = judgement
        .verdict
        .anomalies
        .iter()
        .map(|anomaly| &*anomaly.kind);
    assert_eq!(kinds.collect::<Vec<_>>(), ["storm"]);
    let text = &judgement.verdict.anomalies[0].text;
    for part in [
        r#"copies of `{"message":0,"type":"broadcast"}`"#,
        "in flight from n",
    ] {
        assert!(text.contains(part), "{text}");
    }
}

/// Gossips all it knows twenty times a second, and asks all others before it answers a read.
#[derive(Default)]
struct Careful {
    others: Vec<NodeId>,
    known: BTreeSet<i64>,
    /// By the question to another node: whose read it is for.
    questions: BTreeMap<u64, usize>,
    /// The reads, and how many answers each lacks.
    reads: Vec<(Message, usize)>,
}

impl Careful {
    const BEAT: Duration = Duration::from_millis(50);

    fn learn(&mut self, body: &Value) {
        let messages = body["messages"].as_array().into_iter().flatten();
        self.known.extend(messages.filter_map(Value::as_i64));
    }
}

impl Node for Careful {
    fn init(&mut self, members: &[NodeId], cx: &mut Context) {
        let others = members.iter().filter(|&id| id != cx.id());
        self.others = others.cloned().collect();
        cx.set_timer(Self::BEAT);
    }

    fn timeout(&mut self, _: Timer, cx: &mut Context) {
        for id in &self.others {
            cx.send(id, &json!({"type": "gossip", "messages": self.known}));
        }
        cx.set_timer(Self::BEAT);
    }

    fn receive(&mut self, message: &Message, cx: &mut Context) {
        let body: Value = message.body.parse().expect("JSON");
        self.learn(&body);
        match body["type"].as_str() {
            Some("broadcast") => {
                self.known.extend(body["message"].as_i64());
                cx.reply(message, &json!({"type": "broadcast_ok"}));
            }
            Some("topology") => cx.reply(message, &json!({"type": "topology_ok"})),
            Some("read") => {
                for id in &self.others {
                    let question = cx.request(id, &json!({"type": "ask"}));
                    self.questions.insert(question, self.reads.len());
                }
                self.reads.push((message.clone(), self.others.len()));
            }
            Some("ask") => {
                cx.reply(message, &json!({"type": "ask_ok", "messages": self.known}));
            }
            Some("ask_ok") => {
                let question = body["in_reply_to"].as_u64().expect("an answer");
                let read = self.questions.remove(&question).expect("an open question");
                let (read, lacks) = &mut self.reads[read];
                *lacks -= 1;
                if *lacks == 0 {
                    cx.reply(read, &json!({"type": "read_ok", "messages": self.known}));
                }
            }
            _ => {}
        }
    }
}

#[test]
fn gossip_that_comes_in_while_a_node_asks_others_before_it_answers_is_no_storm() {
    let exponential = Latency {
        mean: Duration::from_millis(1000),
        shape: LatencyShape::Exponential,
    };
    for (latency, fixed) in [
        (Latency::constant(Duration::from_millis(1500)), true),
        (exponential, false),
    ] {
        for seed in 1..5 {
            let careful = || -> Box<dyn Node> { Box::new(Careful::default()) };
            let outcome = run(careful, latency, |options| {
                options.time_limit = Duration::from_secs(8);
                options.recovery.fixed = fixed;
                options.seed = Seed(seed);
            });
            let judgement = judge(&outcome, &Demands::default(), |_| JournalFacts::default());
            assert_eq!(judgement.warnings, [""; 0]);
            let verdict = judgement.verdict;
            assert_eq!(
                verdict.validity,
                Validity::Valid,
                "{latency}, {seed}: {verdict:?}"
            );
        }
    }
}

/// Answers clients at once. What it hears it tells all others later, one message after the
/// other, whether it knew it or not.
struct Queueing {
    /// How long it takes to pass a message on.
    pace: Duration,
    others: Vec<NodeId>,
    known: BTreeSet<i64>,
    queue: VecDeque<i64>,
}

impl Node for Queueing {
    fn init(&mut self, members: &[NodeId], cx: &mut Context) {
        let others = members.iter().filter(|&id| id != cx.id());
        self.others = others.cloned().collect();
    }

    fn timeout(&mut self, _: Timer, cx: &mut Context) {
        let message = self.queue.pop_front();
        for id in &self.others {
            cx.send(id, &json!({"type": "tell", "message": message}));
        }
        if !self.queue.is_empty() {
            cx.set_timer(self.pace);
        }
    }

    fn receive(&mut self, message: &Message, cx: &mut Context) {
        let body: Value = message.body.parse().expect("JSON");
        if let Some(element) = body["message"].as_i64() {
            if self.queue.is_empty() {
                cx.set_timer(self.pace);
            }
            self.known.insert(element);
            self.queue.push_back(element);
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
fn a_storm_behind_which_no_client_waits_loses_the_last_elements_however_slow_the_nodes_are() {
    for pace in [2, 20, 200] {
        let queueing = || -> Box<dyn Node> {
            Box::new(Queueing {
                pace: Duration::from_millis(pace),
                others: Vec::new(),
                known: BTreeSet::new(),
                queue: VecDeque::new(),
            })
        };
        let outcome = run(queueing, Latency::constant(Duration::ZERO), |_| ());
        let judgement = judge(&outcome, &Demands::default(), |_| JournalFacts::default());
        let kinds = judgement.verdict.anomalies.iter().map(|one| &*one.kind);
        let kinds: BTreeSet<&str> = kinds.collect();
        assert_eq!(kinds, ["lost"].into(), "{pace} ms");
        let [warning] = &judgement.warnings[..] else {
            panic!("{pace} ms: {:?}", judgement.warnings);
        };
        assert!(
            warning.contains("waits behind ever more copies"),
            "{warning}"
        );
    }
}
