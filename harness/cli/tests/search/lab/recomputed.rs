//! Compares the lab's metrics with exact values from `recompute.py`, an independent implementation.

use std::collections::BTreeMap;
use std::fs;
use std::io::Write as _;
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::atomic::AtomicBool;

use serde_json::{Value, json};
use swelkie::{Registry, Seed};
use swelkie_lab::cell::ScheduleFile;
use swelkie_lab::estimate::Agreement;
use swelkie_lab::experiment::Experiment;
use swelkie_lab::runner::{self, Control};

use super::{combined_output, lab, status};

/// Metric values by name.
type Metrics<T> = BTreeMap<String, T>;

/// Calls `function` in `recompute.py` with the given parameters.
fn recompute(function: &str, parameters: &Value) -> Metrics<f64> {
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/search/lab/recompute.py");
    let mut python = Command::new("python3");
    python.arg(script).arg(function);
    python.stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut python = python.spawn().expect("python3 starts");
    let mut stdin = python.stdin.take().expect("a pipe");
    write!(stdin, "{parameters}").expect("write the parameters");
    drop(stdin);
    let output = python.wait_with_output().expect("wait for python3");
    assert!(output.status.success(), "{parameters}");
    serde_json::from_slice(&output.stdout).expect("metrics as JSON")
}

/// Returns `experiment` with the `recomputed` metrics as its expected results.
fn expecting(experiment: &str, recomputed: &Metrics<f64>) -> String {
    let expect = recomputed
        .iter()
        .map(|(metric, exact)| format!("{metric} = \"{exact:.6}\""));
    let expect: Vec<String> = expect.collect();
    format!("{experiment}\n[defaults.expect]\n{}\n", expect.join("\n"))
}

/// Runs `experiment` and asserts that none of its metrics disagrees with the `recomputed` value.
fn assert_agrees(directory: &Path, experiment: &str, recomputed: &Metrics<f64>) {
    fs::write(
        directory.join("cell.toml"),
        expecting(experiment, recomputed),
    )
    .expect("a file");
    let output = lab(directory, &["cell.toml", "--from-scratch"]);
    // Status 2 (inconclusive) occurs if a rare outcome could explain a difference.
    assert!(
        [0, 2].contains(&status(&output)),
        "{}",
        combined_output(&output)
    );
}

#[test]
#[ignore = "slow"]
fn random_faults_match_exact_expectation() {
    let control = Control {
        jobs: 1,
        stop: &AtomicBool::new(false),
        progress: &|_| {},
    };
    let line = json!([[1], [0, 2], [1, 3], [2, 4], [3]]);
    let complete_graph: Vec<Vec<u32>> = (0..5)
        .map(|node| (0..5).filter(|&other| other != node).collect())
        .collect();
    let line = ("line", line);
    let total = ("total", json!(complete_graph));
    // Each case: topology, fault kind, targets and their count, the fault's start and end (0 for
    // never), and the time of the broadcast. Times are in milliseconds.
    for ((topology, links), kind, [targets, affected], [from, until], start) in [
        (&line, "kill", ["one", "1"], [15, 25], 0),
        (&line, "kill", ["one", "1"], [5, 0], 20),
        (&total, "kill", ["minority", "2"], [5, 0], 0),
        (&total, "kill", ["minority", "2"], [15, 200], 100),
        (&line, "partition", ["minority", "2"], [15, 25], 0),
        (&total, "partition", ["one", "1"], [15, 25], 10),
    ] {
        let duration = match until {
            0 => String::new(),
            until => format!("for = \"{}ms\"\n", until - from),
        };
        let fault = format!(
            "[[fault]]\nkind = \"{kind}\"\ntargets = \"{targets}\"\nat = \"{from}ms\"\n{duration}"
        );
        let experiment = format!(
            "[defaults]\nstrategy = \"flood\"\nnodes = 5\nlatency = \"10ms\"\n\
             origin = \"n0\"\nstart = \"{start}ms\"\ntopology = \"{topology}\""
        );
        let affected: u32 = affected.parse().expect("a number");
        let parameters = json!({
            "links": links, "latency": 10, "start": start,
            "kind": kind, "affected": affected, "from": from, "until": until,
        });
        let exact = recompute("flood_with_fault", &parameters);

        // Add the fault after parsing, which would refuse a fault that starts after the broadcast.
        let text = expecting(&experiment, &exact);
        let mut experiment = Experiment::parse("cell.toml", &text, &Registry::new()).unwrap();
        let cell = &mut experiment.cells[0];
        cell.faults = Some(ScheduleFile {
            name: "faults.toml".to_owned(),
            spec: swelkie_faults::parse("faults.toml", &fault).unwrap().into(),
        });

        let result = runner::run_cell(cell, Seed(0), 600, control)
            .unwrap()
            .unwrap();
        let comparisons = result.comparisons();
        assert_eq!(comparisons.len(), exact.len());
        for comparison in comparisons {
            let disagrees = matches!(comparison.agreement, Agreement::Disagrees { .. });
            assert!(!disagrees, "{fault}\n{comparison:?}");
        }
    }
}

#[test]
fn random_strategies_match_exact_expectation() {
    let directory = tempfile::tempdir().expect("a directory");
    // A 3 by 3 grid.
    let grid = json!([
        [1, 3],
        [0, 2, 4],
        [1, 5],
        [0, 4, 6],
        [1, 3, 5, 7],
        [2, 4, 8],
        [3, 7],
        [4, 6, 8],
        [5, 7]
    ]);
    for (function, parameters, cell) in [
        (
            "fixed_fanout",
            json!({"nodes": 10, "fanout": 3}),
            "strategy = \"sample:fanout=3\"\nnodes = 10",
        ),
        (
            "link_probability",
            json!({"nodes": 5, "probability": 0.63}),
            "strategy = \"sample:probability=0.63\"\nnodes = 5",
        ),
        (
            "node_probability",
            json!({"links": grid, "probability": 0.7}),
            "strategy = \"gossip:probability=0.7\"\nnodes = 9\ntopology = \"grid\"",
        ),
        (
            "rounds",
            json!({"interval": 100, "latency": 100, "hops": 3}),
            "strategy = \"sample-rounds:among=neighbors\"\nnodes = 4\ntopology = \"line\"\n\
             latency = \"100ms\"",
        ),
    ] {
        let experiment = format!("trials = 4000\n[defaults]\norigin = \"n0\"\n{cell}");
        let exact = recompute(function, &parameters);
        assert_agrees(directory.path(), &experiment, &exact);
    }
}
