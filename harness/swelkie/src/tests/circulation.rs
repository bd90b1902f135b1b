//! Tests that endless forwarding gets a warning, and that other repeated messages do not.

use std::collections::BTreeSet;
use std::time::Duration;

use serde_json::{Value, json};
use swelkie_analysis::check::{JournalAnalysis, OwnChecks, Requirements, check_run};
use swelkie_checkers::Validity;
use swelkie_checkers::excuses::{Circumstance, CircumstanceKind};
use swelkie_drivers::sim::{Limits, Simulation};
use swelkie_engine::{Engine, FinishedRun, Rate};
use swelkie_nodes::{Context, Node, Timer};
use swelkie_protocol::{Message, NodeId, Seed};
use swelkie_store::report::{Warning, WarningKind};

use crate::RunSpec;
use crate::plan::Plan;

/// The way in which a [`RingNode`] passes values on.
#[derive(Clone, Copy, Debug)]
enum Gossip {
    /// Forwards every value that it receives.
    Forever,
    /// Forwards its whole set whenever it receives anything, so the message keeps changing.
    WholeSet,
    /// Forwards values until it has sent this many messages, and afterward only new values.
    UpTo(u64),
    /// Forwards a value until the message has made this many hops.
    HopLimit(u64),
    /// Sends its whole set at this interval. The timers of all nodes fire at the same time.
    OnTimer(Duration),
    /// Like [`Gossip::OnTimer`], but also passes a rumor around at the start of the run.
    OnTimerAfterRumor(Duration),
}

/// A broadcast node that sends only to its successor in a ring. It also answers `echo`.
struct RingNode {
    gossip: Gossip,
    next: NodeId,
    values: BTreeSet<i64>,
    sent: u64,
}

impl RingNode {
    fn send(&mut self, body: &Value, cx: &mut Context) {
        // Each request has a new `msg_id`.
        cx.request(&self.next, body);
        self.sent += 1;
    }

    fn send_set(&mut self, cx: &mut Context) {
        self.send(&json!({"type": "gossip", "values": self.values}), cx);
    }

    fn on_values(&mut self, values: &[i64], hops: u64, cx: &mut Context) {
        let is_new = values.iter().any(|value| !self.values.contains(value));
        self.values.extend(values);

        let body = json!({"type": "gossip", "values": values});
        match self.gossip {
            Gossip::Forever => self.send(&body, cx),
            Gossip::WholeSet => self.send_set(cx),
            Gossip::UpTo(limit) if is_new || self.sent < limit => self.send(&body, cx),
            Gossip::HopLimit(limit) if hops < limit => {
                let body = json!({"type": "gossip", "values": values, "hops": hops + 1});
                self.send(&body, cx);
            }
            Gossip::OnTimerAfterRumor(_) if values == [0] && self.sent < 30 => self.send(&body, cx),
            _ => {}
        }
    }
}

impl Node for RingNode {
    fn init(&mut self, members: &[NodeId], cx: &mut Context) {
        let index = members.iter().position(|id| id == cx.id()).unwrap();
        self.next = members[(index + 1) % members.len()].clone();
        match self.gossip {
            Gossip::OnTimer(interval) => _ = cx.set_timer(interval),
            Gossip::OnTimerAfterRumor(_) => _ = cx.set_timer(Duration::from_millis(700)),
            _ => {}
        }
    }

    fn timeout(&mut self, _: Timer, cx: &mut Context) {
        if let Gossip::OnTimer(interval) | Gossip::OnTimerAfterRumor(interval) = self.gossip {
            self.send_set(cx);
            cx.set_timer(interval);
        }
    }

    fn receive(&mut self, message: &Message, cx: &mut Context) {
        let body: Value = message.body.parse().unwrap();
        match body["type"].as_str().unwrap() {
            "topology" => cx.reply(message, &json!({"type": "topology_ok"})),
            "read" => cx.reply(
                message,
                &json!({"type": "read_ok", "messages": self.values}),
            ),
            "broadcast" => {
                cx.reply(message, &json!({"type": "broadcast_ok"}));
                self.on_values(&[body["message"].as_i64().unwrap()], 0, cx);
            }
            "echo" => {
                cx.reply(message, &json!({"type": "echo_ok", "echo": body["echo"]}));
                if self.values.is_empty() {
                    self.on_values(&[0], 0, cx);
                }
            }
            "gossip" => {
                cx.reply(message, &json!({"type": "gossip_ok"}));
                let values: Vec<i64> = serde_json::from_value(body["values"].clone()).unwrap();
                self.on_values(&values, body["hops"].as_u64().unwrap_or(0), cx);
            }
            _ => {}
        }
    }
}

fn run(workload: &str, gossip: Gossip, latency: Duration) -> FinishedRun {
    simulate(workload, gossip, latency).into_outcome()
}

/// Simulates three nodes. A broadcast run continues for 8 s after the last operation.
fn simulate(workload: &str, gossip: Gossip, latency: Duration) -> Engine {
    // The plan needs a built-in node for the workload, which `make_node` replaces.
    let builtin = if workload == "echo" { "echo" } else { "flood" };
    let mut spec = RunSpec::builder(workload).builtin(builtin).build();
    spec.sim = Some(true);
    spec.no_store = Some(true);
    spec.no_messages = Some(true);
    spec.seed = Some(Seed(1));
    spec.node_count = Some(3);
    spec.rate = Some(Rate::PerSecond(5.0));
    spec.time_limit = Some(Duration::from_secs(2));
    spec.recovery = Some(Duration::from_secs(8));
    spec.recovery_fixed = Some(true);
    spec.latency = Some(latency);

    let plan = Plan::new(&spec).unwrap();
    let names = plan.config.node_names();
    let mut engine = Engine::new(plan.config);
    let mut make_node = |_: usize| -> Box<dyn Node> {
        Box::new(RingNode {
            gossip,
            next: NodeId::default(),
            values: BTreeSet::new(),
            sent: 0,
        })
    };
    let limits = Limits::default();
    Simulation::new(&mut engine, &mut make_node, spec.seed(), &names, limits).run(&mut |_, _| {});
    engine
}

/// Returns the warnings about a run, which must be valid.
fn warnings(run: &FinishedRun) -> Vec<Warning> {
    let requirements = Requirements::default();
    let checked = check_run(run, &requirements, &OwnChecks::default(), |_| {
        JournalAnalysis::default()
    });
    assert_eq!(checked.verdict.validity, Validity::Valid, "{checked:?}");
    checked.warnings
}

const fn millis(count: u64) -> Duration {
    Duration::from_millis(count)
}

#[test]
fn endless_forwarding_gets_a_warning() {
    let texts = [
        ("broadcast", Gossip::Forever, millis(10)),
        ("broadcast", Gossip::WholeSet, millis(5)),
        ("echo", Gossip::Forever, millis(1)),
    ]
    .map(|(workload, gossip, latency)| {
        let warnings = warnings(&run(workload, gossip, latency));
        assert_eq!(warnings.len(), 1, "{gossip:?}: {warnings:?}");
        warnings[0].text.clone()
    });
    insta::assert_snapshot!(texts.join("\n\n"));
}

#[test]
fn timers_and_limits_get_no_warning() {
    for (gossip, latency) in [
        (Gossip::OnTimer(millis(50)), Duration::ZERO),
        (Gossip::OnTimer(millis(1)), Duration::ZERO),
        // Each message arrives exactly when its recipient's timer fires.
        (Gossip::OnTimer(millis(20)), millis(20)),
        (Gossip::OnTimer(millis(10)), millis(30)),
        // Each acknowledgment arrives exactly when the timer fires.
        (Gossip::OnTimer(millis(20)), millis(10)),
        (Gossip::OnTimerAfterRumor(millis(50)), Duration::ZERO),
        (Gossip::HopLimit(1000), millis(20)),
        (Gossip::UpTo(300), millis(1)),
        (Gossip::UpTo(300), Duration::ZERO),
    ] {
        let warnings = warnings(&run("broadcast", gossip, latency));
        assert_eq!(warnings, [], "{gossip:?} with a latency of {latency:?}");
    }
}

#[test]
fn only_a_node_without_circulating_messages_is_said_to_loop() {
    for (gossip, expected) in [
        (Gossip::Forever, WarningKind::Circulation),
        (Gossip::UpTo(0), WarningKind::Throttled),
    ] {
        let mut run = run("broadcast", gossip, millis(10));
        let period = 0..=run.milestones.end.nanos();
        let throttled = Circumstance::new(CircumstanceKind::Throttled, period, "n1 loops");
        run.circumstances.push(throttled.with_node(1));

        let kinds: Vec<WarningKind> = warnings(&run).iter().map(|each| each.kind).collect();
        assert_eq!(kinds, [expected]);
    }
}

#[test]
fn heavy_traffic_is_quoted_and_called_circulating_only_if_it_is() {
    for (gossip, expected) in [
        (Gossip::Forever, Some(true)),
        (Gossip::OnTimer(millis(5)), Some(false)),
        (Gossip::OnTimer(millis(100)), None),
    ] {
        let engine = simulate("broadcast", gossip, millis(10));
        let traffic = engine.heavy_traffic(engine.end_time());
        let is_circulating = traffic.as_ref().map(|traffic| traffic.is_circulating);
        assert_eq!(is_circulating, expected, "{gossip:?}");

        // Half of the messages are acknowledgments, which would tell the user nothing.
        if let Some(traffic) = traffic {
            assert_eq!(traffic.body.header().unwrap().kind, "gossip");
        }
    }
}
