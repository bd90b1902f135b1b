//! Tests that endless gossip gets a warning, and that other repeated messages do not.

use std::collections::BTreeSet;
use std::time::Duration;

use serde_json::{Value, json};
use swelkie_analysis::check::{JournalAnalysis, OwnChecks, Requirements, check_run};
use swelkie_checkers::Validity;
use swelkie_drivers::sim::{Limits, Simulation};
use swelkie_engine::{Engine, FinishedRun, IncarnationId, Input, ProcessId, ProcessInput, Rate};
use swelkie_nodes::{Context, Node, Timer};
use swelkie_protocol::{Message, NodeId, Seed, Time};
use swelkie_report::summary::summary;
use swelkie_store::report::{Warning, WarningKind};

use crate::plan::Plan;
use crate::{Report, RunSpec};

/// The way in which a [`RingNode`] passes values on.
#[derive(Clone, Copy, Debug)]
enum Gossip {
    /// Forwards every value that it receives.
    Forever,
    /// Forwards its whole set whenever it receives anything, so the message keeps changing.
    WholeSet,
    /// Forwards values until it has sent this many messages, and afterward only new values.
    UpTo(u64),
    /// Forwards only new values, but acknowledges every acknowledgment.
    Polite,
    /// Sends its whole set at this interval. The timers of all nodes fire at the same time.
    OnTimer(Duration),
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

    fn on_values(&mut self, values: &[i64], cx: &mut Context) {
        let is_new = values.iter().any(|value| !self.values.contains(value));
        self.values.extend(values);

        let body = json!({"type": "gossip", "values": values});
        match self.gossip {
            Gossip::Forever => self.send(&body, cx),
            Gossip::WholeSet => self.send_set(cx),
            Gossip::UpTo(limit) if is_new || self.sent < limit => self.send(&body, cx),
            Gossip::Polite if is_new => self.send(&body, cx),
            _ => {}
        }
    }
}

impl Node for RingNode {
    fn init(&mut self, members: &[NodeId], cx: &mut Context) {
        let index = members.iter().position(|id| id == cx.id()).unwrap();
        self.next = members[(index + 1) % members.len()].clone();
        if let Gossip::OnTimer(interval) = self.gossip {
            cx.set_timer(interval);
        }
    }

    fn timeout(&mut self, _: Timer, cx: &mut Context) {
        if let Gossip::OnTimer(interval) = self.gossip {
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
                self.on_values(&[body["message"].as_i64().unwrap()], cx);
            }
            "echo" => {
                cx.reply(message, &json!({"type": "echo_ok", "echo": body["echo"]}));
                if self.values.is_empty() {
                    self.on_values(&[0], cx);
                }
            }
            "gossip" => {
                cx.reply(message, &json!({"type": "gossip_ok"}));
                let values: Vec<i64> = serde_json::from_value(body["values"].clone()).unwrap();
                self.on_values(&values, cx);
            }
            "gossip_ok" if matches!(self.gossip, Gossip::Polite) => {
                cx.send(
                    &message.src,
                    &json!({"type": "gossip_ok", "in_reply_to": 0}),
                );
            }
            _ => {}
        }
    }
}

fn run(workload: &str, gossip: Gossip, latency: Duration) -> FinishedRun {
    simulate(workload, gossip, latency, &mut |_, _| {}).into_outcome()
}

/// Simulates three nodes. A broadcast run continues for 8 s after the last operation.
fn simulate(
    workload: &str,
    gossip: Gossip,
    latency: Duration,
    tick: &mut dyn FnMut(&mut Engine, Time),
) -> Engine {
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
    Simulation::new(&mut engine, &mut make_node, spec.seed(), &names, limits).run(tick);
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

/// Simulates a test with the `keys` of a suite file.
fn report(keys: &str) -> Report {
    let spec: RunSpec =
        toml::from_str(&format!("sim = true\nno-store = true\nseed = 1\n{keys}")).unwrap();
    Plan::new(&spec).unwrap().run(&mut ()).unwrap()
}

#[test]
fn endless_gossip_gets_a_warning() {
    let texts = [
        ("broadcast", Gossip::Forever, millis(5)),
        ("broadcast", Gossip::WholeSet, millis(5)),
        ("broadcast", Gossip::Polite, millis(5)),
    ]
    .map(|(workload, gossip, latency)| {
        let warnings = warnings(&run(workload, gossip, latency));
        assert_eq!(warnings.len(), 1, "{gossip:?}: {warnings:?}");
        warnings[0].text.clone()
    });
    insta::assert_snapshot!(texts.join("\n\n"));
}

#[test]
fn workload_that_ends_right_after_its_faults_gets_no_warning() {
    assert_eq!(warnings(&run("echo", Gossip::Forever, millis(1))), []);
}

#[test]
fn only_more_than_200_messages_in_the_last_second_get_a_warning() {
    for (gossip, expected) in [
        (Gossip::OnTimer(millis(4)), 1),
        (Gossip::OnTimer(millis(5)), 0),
        // These messages stop long before the end.
        (Gossip::UpTo(1000), 0),
    ] {
        let warnings = warnings(&run("broadcast", gossip, millis(1)));
        assert_eq!(warnings.len(), expected, "{gossip:?}: {warnings:?}");
    }
}

#[test]
fn link_that_is_busy_when_a_node_is_throttled_gets_a_warning() {
    // The messages stop long before the end, as if the throttling had stopped them. The first node
    // is throttled before any link is busy.
    let mut throttlings = vec![(Time::ZERO + millis(1200), 1), (Time::ZERO, 0)];
    let mut throttle = |engine: &mut Engine, now: Time| {
        if let Some((_, process)) = throttlings.pop_if(|(time, _)| *time <= now) {
            let id = IncarnationId {
                process: ProcessId(process),
                incarnation: 0,
            };
            let input = ProcessInput::NeverIdle { is_throttled: true };
            engine.handle(now, Input::Process(id, input));
        }
    };
    let engine = simulate("broadcast", Gossip::UpTo(1000), millis(1), &mut throttle);

    let warnings = warnings(&engine.into_outcome());
    assert_eq!(warnings[0].kind, WarningKind::HeavyTraffic, "{warnings:?}");
    assert!(
        warnings[0].text.contains("in the second before 1."),
        "{warnings:?}"
    );
}

#[test]
fn messages_that_the_requests_explain_get_no_warning() {
    let report = report(
        "workload = 'broadcast'
         builtin = 'flood'
         node-count = 2
         rate = 2000
         time-limit = 1",
    );
    assert!(report.links.iter().all(|link| link.messages > 300));
    assert!(!report.has_heavy_traffic(), "{:?}", report.warnings);
}

#[test]
fn messages_to_a_node_that_is_down_get_no_warning() {
    let report = report(
        "workload = 'broadcast'
         builtin = 'full-set:interval=2ms'
         node-count = 2
         time-limit = 3
         faults = { fault = [{ kind = 'kill', targets = 'n0', forever = true }] }",
    );
    assert!(report.links.iter().any(|link| link.messages > 1000));
    assert!(!report.has_heavy_traffic(), "{:?}", report.warnings);
}

#[test]
fn heavy_traffic_is_the_first_warning() {
    // The workload has no keys, which gives a warning before the run starts.
    let report = report(
        "workload = 'broadcast'
         builtin = 'flood-forever'
         node-count = 2
         time-limit = 1
         latency = '1ms'
         key-count = 3",
    );
    let kinds: Vec<WarningKind> = report.warnings.iter().map(|each| each.kind).collect();
    assert_eq!(kinds, [WarningKind::HeavyTraffic, WarningKind::Option]);
}

#[test]
fn heavy_traffic_replaces_advice_about_other_causes() {
    let mut report = report(
        "workload = 'broadcast'
         builtin = 'flood'
         time-limit = 3
         faults = { fault = [{ kind = 'partition', targets = 'n0' }] }",
    );
    assert!(summary(&report, false).contains("likely cause"));

    report
        .warnings
        .push(Warning::new(WarningKind::HeavyTraffic, "many messages"));
    assert!(!summary(&report, false).contains("likely cause"));
}

#[test]
fn slow_simulation_can_quote_any_traffic_that_fills_a_sample() {
    for (gossip, expected) in [
        (Gossip::Forever, Some(true)),
        (Gossip::OnTimer(millis(100)), Some(false)),
        (Gossip::UpTo(0), None),
    ] {
        let engine = simulate("broadcast", gossip, millis(5), &mut |_, _| {});
        let traffic = engine.heavy_traffic(engine.end_time());
        let has_busy_link = traffic.as_ref().map(|traffic| traffic.busy_link.is_some());
        assert_eq!(has_busy_link, expected, "{gossip:?}");

        // Half of the messages are acknowledgments, which would tell the user nothing.
        if let Some(traffic) = traffic {
            assert_eq!(traffic.body.header().unwrap().kind, "gossip");
        }
    }
}
