//! Tests that broken nodes get a verdict and reports, and never cause an internal error.

use std::collections::BTreeMap;
use std::time::Duration;

use rand::seq::IndexedRandom as _;
use serde_json::{Value, json};
use swelkie::nodes::{Context, Message, Node, NodeId, registry};
use swelkie::{Harness, Registry, RunSpec, Seed, Validity};
use swelkie_protocol::Time;

use crate::common::project::Project;

/// Each run has one option of each row.
const OPTIONS: &[&[&str]] = &[
    &[
        "--node-count 1",
        "--node-count 2",
        "--node-count 3",
        "--node-count 5",
    ],
    &["--time-limit 0.3", "--time-limit 2", "--time-limit 5"],
    &["--rate 2", "--rate 10", "--rate 40"],
    &["", "--concurrency 1", "--concurrency 2n"],
    &[
        "--latency 1",
        "--latency 20",
        "--latency 100 --latency-dist exponential",
    ],
    &[
        "--recovery 0.5",
        "--recovery 2",
        "--recovery 1 --recovery-fixed",
    ],
    &["", "--rpc-timeout 200ms"],
    &["", "--run-to-end"],
    &["", "--strict", "--availability total"],
    &[
        "",
        "--nemesis kill --nemesis-interval 0.1",
        "--nemesis partition,pause --nemesis-interval 0.1",
        "--nemesis kill,loss,duplicate --nemesis-interval 0.2",
    ],
];

/// Runs each broken node `seed_count` times, with different options.
fn check_broken_nodes(seed_count: u32) {
    let mut invalid = 0;
    for node in registry::builtins().filter(|node| node.name.starts_with("broken-")) {
        let mut rng = Seed(1).child(node.name).rng();
        for seed in 0..seed_count {
            let workload = node.workloads.choose(&mut rng).unwrap();
            let mut line = format!(
                "test -w {workload} --builtin {} --sim --seed {seed}",
                node.name
            );
            for row in OPTIONS {
                line = format!("{line} {}", row.choose(&mut rng).unwrap());
            }

            let project = Project::new();
            let run = project.run(&line);
            invalid += u32::from(run.status == 1);
            let show = ["show --all", "show --timeline"].map(|command| project.run(command));
            let check = project.run(&format!("check -w {workload} store/latest/history.jsonl"));
            for output in [run, check].into_iter().chain(show) {
                assert!(
                    output.status <= 2 && !output.stderr.contains("panicked"),
                    "{line}: {output}"
                );
            }
            assert!(project.path("store/latest/report.html").is_file(), "{line}");
        }
    }
    assert!(invalid >= 5 * seed_count, "{invalid}");
}

#[test]
#[ignore = "slow"]
fn broken_nodes_cause_no_internal_error() {
    check_broken_nodes(2);
}

#[test]
#[ignore = "nightly"]
fn nightly_broken_nodes_cause_no_internal_error_with_more_seeds() {
    check_broken_nodes(6);
}

/// A log that uses a service, and forgets its messages at the first send after the recovery.
#[derive(Default)]
struct LateLoss {
    logs: BTreeMap<String, Vec<Value>>,
    forgets_at: Option<Time>,
}

impl Node for LateLoss {
    fn init(&mut self, _: &[NodeId], cx: &mut Context) {
        self.forgets_at = Some(cx.now() + Duration::from_secs(3));
        cx.request(
            &"lin-kv".into(),
            &json!({"type": "write", "key": "up", "value": 1}),
        );
    }

    fn receive(&mut self, message: &Message, cx: &mut Context) {
        let body: Value = message.body.parse().unwrap();
        let kind = body["type"].as_str().unwrap();
        let mut reply = json!({"type": format!("{kind}_ok")});
        match kind {
            "write_ok" => return,
            "send" => {
                if self.forgets_at.take_if(|time| *time < cx.now()).is_some() {
                    self.logs.clear();
                }
                let log = self
                    .logs
                    .entry(body["key"].as_str().unwrap().to_owned())
                    .or_default();
                reply["offset"] = log.len().into();
                log.push(json!([log.len(), body["msg"]]));
            }
            "poll" => {
                reply["msgs"] = json!({});
                for (key, start) in body["offsets"].as_object().unwrap() {
                    let log = self.logs.get(key).into_iter().flatten();
                    reply["msgs"][key] = log
                        .skip(start.as_u64().unwrap() as usize)
                        .cloned()
                        .collect();
                }
            }
            "list_committed_offsets" => reply["offsets"] = json!({}),
            _ => {}
        }
        cx.reply(message, &reply);
    }
}

#[test]
fn anomaly_of_the_progress_phase_cites_the_stored_operations() {
    let project = Project::new();
    let mut spec = RunSpec::builder("kafka")
        .builtin("late-loss")
        .sim(true)
        .seed(1)
        .node_count(1)
        .rate(20.0)
        .time_limit(Duration::from_secs(2))
        .recovery(Duration::from_secs(2))
        .store(project.path("store"))
        .build();
    spec.recovery_fixed = Some(true);
    let harness = Harness::new(Registry::new().node::<LateLoss>("late-loss").unwrap());
    let report = harness.run(&spec).unwrap();
    assert_eq!(report.validity, Validity::Invalid);
    assert!(report.run.render_errors.is_empty());

    let last_cited = *report.anomalies[0].operations.iter().max().unwrap();
    let history = project.read("store/latest/history.jsonl");
    let mut events = history
        .lines()
        .map(|line| serde_json::from_str::<Value>(line).unwrap());
    let cited = events.find(|event| event["op"] == last_cited).unwrap();
    assert!(cited["progress"] == true && cited["f"] == "send", "{cited}");
}
