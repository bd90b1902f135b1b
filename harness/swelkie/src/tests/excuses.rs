//! Tests of what a corrupted node excuses once it has stopped.
//!
//! Nodes in this process have no files. The node is therefore killed for good, and the records are
//! then completed as if that had followed a corruption.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use serde_json::{Value, json};
use swelkie_analysis::check::{JournalAnalysis, OwnChecks, Requirements, check_run};
use swelkie_checkers::Validity;
use swelkie_checkers::availability::Availability;
use swelkie_checkers::excuses::{Circumstance, CircumstanceKind, WHOLE_RUN};
use swelkie_drivers::sim::{Limits, Simulation};
use swelkie_engine::{Breakdown, Engine, WriteOff};
use swelkie_nodes::{Context, Node};
use swelkie_protocol::{ErrorCode, Message, NodeId};
use swelkie_spec::{Faults, TopologyChoice};
use swelkie_workloads::topology::Shape;

use crate::plan::Plan;
use crate::{Harness, RunSpec};

const INVALID: (Validity, Option<CircumstanceKind>) = (Validity::Invalid, None);

/// Returns a run in which n1 stops after 1 s, and which also has the `other_faults`.
fn spec(workload: &str, nodes: usize, other_faults: &str) -> RunSpec {
    let schedule = format!(
        "fault = [{{ kind = 'kill', targets = 'n1', at = '1s', forever = true }}, {other_faults}]"
    );
    let schedule = swelkie_faults::parse("faults.toml", &schedule).unwrap();
    RunSpec::builder(workload)
        .builtin(if workload == "broadcast" {
            "flood"
        } else {
            workload
        })
        .sim(true)
        .seed(1)
        .node_count(nodes)
        .rate(50.0)
        .time_limit(Duration::from_secs(2))
        .recovery(Duration::from_secs(2))
        .faults(Faults::Schedule(Box::new(schedule)))
        .no_store()
        .build()
}

/// Returns the validity of a run in which n1 is written off, and the excuse of its first anomaly.
fn judge(
    spec: &RunSpec,
    mut make_node: impl FnMut(usize) -> Box<dyn Node>,
) -> (Validity, Option<CircumstanceKind>) {
    let config = Plan::new(spec).unwrap().config;
    let names = config.node_names();
    let mut engine = Engine::new(config);
    let limits = Limits::default();
    Simulation::new(&mut engine, &mut make_node, spec.seed(), &names, limits).run(&mut |_, _| {});

    let mut run = engine.into_outcome();
    let corrupted = Circumstance::new(CircumstanceKind::Corrupted, WHOLE_RUN, "");
    run.circumstances.push(corrupted.with_node(1));
    run.write_offs.push(WriteOff {
        node: 1,
        breakdown: Breakdown::NotReady,
        last_line: None,
        replaced: None,
    });

    let analyze = |_: &_| JournalAnalysis::default();
    let verdict = check_run(
        &run,
        &Requirements::default(),
        &OwnChecks::default(),
        analyze,
    )
    .verdict;
    (verdict.validity, verdict.anomalies[0].excuse)
}

/// Judges nodes that flood each value once.
fn judge_flood(spec: &RunSpec) -> (Validity, Option<CircumstanceKind>) {
    let registry = Harness::default().registry;
    judge(spec, |_| registry.build("flood").unwrap())
}

fn line(nodes: usize, other_faults: &str) -> RunSpec {
    RunSpec {
        topology: Some(Shape::Line.into()),
        ..spec("broadcast", nodes, other_faults)
    }
}

#[test]
fn missing_path_is_an_excuse_unless_a_majority_is_required() {
    let mut spec = line(4, "");
    let excused = (Validity::Unknown, Some(CircumstanceKind::NoPath));
    assert_eq!(judge_flood(&spec), excused);

    spec.availability = Some(vec![Availability::Majority]);
    assert_eq!(judge_flood(&spec), INVALID);
}

#[test]
fn missing_path_excuses_no_other_loss() {
    // n2 has a path to n3.
    let partition = "{ kind = 'partition', targets = 'n3', at = '1200ms', for = '600ms' }";
    assert_eq!(judge_flood(&line(4, partition)), INVALID);

    // No healthy node has what n0 acknowledged before it restarted.
    let kill = "{ kind = 'kill', targets = 'n0', at = '1600ms', for = '10ms' }";
    assert_eq!(judge_flood(&line(3, kill)), INVALID);

    // There never was a path to n0.
    let mut spec = line(3, "");
    let one_way = r#"{"n0": ["n1"], "n1": ["n2"], "n2": ["n1"]}"#;
    spec.topology = Some(TopologyChoice::Json(one_way.to_owned()));
    assert_eq!(judge_flood(&spec), INVALID);
}

/// A counter that only n1 adds to. The others return zero, except that they may serve the true sum
/// in their first replies.
struct Follower {
    sum: Arc<AtomicI64>,
    has_copy: bool,
    requests: usize,
}

impl Node for Follower {
    fn init(&mut self, _: &[NodeId], _: &mut Context) {}

    fn receive(&mut self, message: &Message, cx: &mut Context) {
        /// About half of the requests that a node gets before n1 stops.
        const EARLY_REQUESTS: usize = 8;

        self.requests += 1;
        let is_leader = cx.id().as_str() == "n1";
        let body: Value = message.body.parse().unwrap();
        match body["delta"].as_i64() {
            Some(delta) if is_leader => {
                self.sum.fetch_add(delta, Ordering::Relaxed);
                cx.reply(message, &json!({"type": "add_ok"}));
            }
            Some(_) => cx.error(message, ErrorCode::TemporarilyUnavailable, "not the leader"),
            None => {
                let has_sum = is_leader || (self.has_copy && self.requests <= EARLY_REQUESTS);
                let value = i64::from(has_sum) * self.sum.load(Ordering::Relaxed);
                cx.reply(message, &json!({"type": "read_ok", "value": value}));
            }
        }
    }
}

#[test]
fn only_copy_excuses_no_count_that_a_healthy_node_has_served() {
    let excused = (Validity::Unknown, Some(CircumstanceKind::OnlyCopy));
    for (has_copy, expected) in [(false, excused), (true, INVALID)] {
        let sum = Arc::new(AtomicI64::new(0));
        let found = judge(&spec("g-counter", 3, ""), |_| {
            Box::new(Follower {
                sum: Arc::clone(&sum),
                has_copy,
                requests: 0,
            })
        });
        assert_eq!(found, expected);
    }
}
