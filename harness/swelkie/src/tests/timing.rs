//! Tests of `--maelstrom-timing`.

use std::time::Duration;

use serde_json::{Value, json};
use swelkie_checkers::{Metric, Operation};
use swelkie_drivers::sim::{Limits, Simulation};
use swelkie_engine::Engine;
use swelkie_nodes::{Context, Node};
use swelkie_protocol::{Message, NodeId, Seed};

use crate::RunSpec;
use crate::plan::Plan;
use crate::suite::SuiteFile;

struct Echo;

impl Node for Echo {
    fn init(&mut self, _: &[NodeId], _: &mut Context) {}

    fn receive(&mut self, message: &Message, cx: &mut Context) {
        let body: Value = message.body.parse().unwrap();
        cx.reply(message, &json!({"type": "echo_ok", "echo": body["echo"]}));
    }
}

/// Returns the operations of an echo test, and the order in which its nodes were started.
fn run_echo(maelstrom_timing: bool) -> (Vec<Operation>, Vec<usize>) {
    let keys = "workload = 'echo'\nbuiltin = 'echo'\nsim = true\nno-store = true\nseed = 1\n\
                node-count = 5\ntime-limit = 5";
    let mut spec: RunSpec = toml::from_str(keys).unwrap();
    spec.maelstrom_timing = Some(maelstrom_timing);

    let config = Plan::new(&spec).unwrap().config;
    let names = config.node_names();
    let mut engine = Engine::new(config);
    let mut started = Vec::new();
    let mut make_node = |node| -> Box<dyn Node> {
        started.push(node);
        Box::new(Echo)
    };
    Simulation::new(
        &mut engine,
        &mut make_node,
        spec.seed(),
        &names,
        Limits::default(),
    )
    .run(&mut |_, _| {});
    (engine.into_outcome().history.operations, started)
}

#[test]
fn clients_take_turns_and_the_first_also_gets_that_of_the_nemesis() {
    for maelstrom_timing in [false, true] {
        let (operations, _) = run_echo(maelstrom_timing);
        let nodes: Vec<usize> = operations[..10].iter().map(|each| each.node).collect();
        let in_turn = nodes == [0, 1, 2, 3, 4, 0, 0, 1, 2, 3];
        assert_eq!(in_turn, maelstrom_timing, "{nodes:?}");
    }
}

#[test]
fn nodes_start_in_no_order() {
    assert_eq!(run_echo(false).1, [0, 1, 2, 3, 4]);

    let (_, started) = run_echo(true);
    assert!(started.len() == 5 && !started.is_sorted(), "{started:?}");
}

#[test]
fn requests_wait_for_gossip_only_in_the_tests_that_limit_latency() {
    let suite = SuiteFile::builtin("glomers").unwrap();
    for (name, waits) in [
        ("3b several nodes", false),
        ("3d efficient", true),
        ("3e more efficient", true),
    ] {
        let test = suite.tests.iter().find(|test| test.name == name).unwrap();
        let spec = RunSpec {
            builtin: Some("hub".into()),
            sim: Some(true),
            no_store: Some(true),
            seed: Some(Seed(1)),
            latency: Some(Duration::from_millis(100)),
            time_limit: Some(Duration::from_secs(2)),
            ..test.spec.clone()
        };
        let report = Plan::new(&spec).unwrap().run(&mut ()).unwrap();

        let Some(Metric::Duration(longest)) = report.metrics.get("ops.latency.max") else {
            panic!("{name} has no latency");
        };
        let expected = if waits { 50..101 } else { 0..1 };
        assert!(
            expected.contains(&(longest / 1_000_000)),
            "{name}: {longest}"
        );
    }
}
