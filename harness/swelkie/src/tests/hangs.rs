//! Tests of a node that stops answering during a partition, so that few requests prove its silence.

use std::time::Duration;

use serde_json::{Value, json};
use swelkie_checkers::Validity;
use swelkie_nodes::{Context, Node};
use swelkie_protocol::{Message, NodeId, Time};
use swelkie_store::report::Report;

use crate::{Harness, RunSpec};

const NEVER: u64 = 1_000_000;

/// A set that forwards each element at once. From 3 s until `UNTIL` seconds, n1 ignores its clients.
/// If it is `NOISY`, it still sends a message for each request.
#[derive(Default)]
struct Stuck<const UNTIL: u64, const NOISY: bool> {
    start: Time,
    elements: Vec<Value>,
}

impl<const UNTIL: u64, const NOISY: bool> Node for Stuck<UNTIL, NOISY> {
    fn init(&mut self, _members: &[NodeId], cx: &mut Context) {
        self.start = cx.now();
    }

    fn receive(&mut self, message: &Message, cx: &mut Context) {
        let mut body: Value = message.body.parse().unwrap();
        let is_first = *cx.id() == cx.members()[0];
        let peer = cx.members()[usize::from(is_first)].clone();
        let is_stuck = !is_first && (3..UNTIL).contains(&cx.now().since(self.start).as_secs());

        match body["type"].as_str().unwrap() {
            "noise" => {}
            "copy" => self.elements.push(body["element"].take()),
            _ if is_stuck && NOISY => cx.send(&peer, &json!({"type": "noise"})),
            _ if is_stuck => {}
            "read" => cx.reply(message, &json!({"type": "read_ok", "value": self.elements})),
            "echo" => cx.reply(message, &json!({"type": "echo_ok", "echo": body["echo"]})),
            _ => {
                cx.send(&peer, &json!({"type": "copy", "element": body["element"]}));
                self.elements.push(body["element"].take());
                cx.reply(message, &json!({"type": "add_ok"}));
            }
        }
    }
}

/// Runs two nodes for four seconds. From 2 s on, their messages are held back, which loses no element.
fn run<N: Node + Default + 'static>(workload: &str) -> Report {
    let schedule = "fault = [{ kind = 'hold', targets = 'n1', at = '2s' }]";
    let spec = RunSpec::builder(workload)
        .builtin("tested")
        .sim(true)
        .no_store()
        .seed(1)
        .node_count(2)
        .rate(20.0)
        .time_limit(Duration::from_secs(4))
        .faults(swelkie_faults::parse("faults", schedule).unwrap())
        .build();
    let registry = Harness::default().registry.node::<N>("tested").unwrap();
    Harness::new(registry).run(&spec).unwrap()
}

#[track_caller]
fn assert_verdict(report: &Report, validity: Validity, kind: &str) {
    let kinds = Vec::from_iter(report.anomalies.iter().map(|each| each.kind.as_str()));
    assert_eq!((report.validity, &kinds[..]), (validity, &[kind][..]));
    assert_eq!(report.anomalies[0].node_name.as_deref(), Some("n1"));
}

#[test]
fn node_that_never_answers_again_is_unresponsive() {
    for report in [
        run::<Stuck<NEVER, false>>("g-set"),
        run::<Stuck<NEVER, true>>("g-set"),
    ] {
        assert_verdict(&report, Validity::Invalid, "unresponsive");
        assert!(report.violations.is_empty(), "{:?}", report.violations);
    }
}

#[test]
fn node_that_answers_only_after_the_recovery_lacks_a_final_read() {
    let report = run::<Stuck<60, true>>("g-set");
    assert_verdict(&report, Validity::Unknown, "no-final-read");
}

#[test]
fn hung_node_is_not_waited_for() {
    let report = run::<Stuck<NEVER, false>>("g-set");
    assert_verdict(&report, Validity::Invalid, "unresponsive");
    assert!(report.milestones.end < Time::ZERO + Duration::from_secs(40));
}

#[test]
fn node_is_waited_for_while_the_run_can_still_be_valid() {
    assert_eq!(run::<Stuck<60, true>>("echo").validity, Validity::Valid);
    assert_eq!(run::<Stuck<60, false>>("echo").validity, Validity::Valid);

    let report = run::<Stuck<NEVER, false>>("echo");
    assert_verdict(&report, Validity::Invalid, "unresponsive");
}
