//! The laboratory's figures beside those of `recompute.py`, which shares no code with it.

use std::collections::BTreeMap;
use std::fs;
use std::io::Write as _;
use std::path::Path;
use std::process::{Command, Stdio};

use serde_json::{Value, json};

use super::{lab, said, status};

/// Figures by name.
type Figures<T> = BTreeMap<String, T>;

/// What a function of `recompute.py` answers.
fn recomputed(function: &str, question: &Value) -> Figures<f64> {
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/lab/recompute.py");
    let mut python = Command::new("python3");
    python.arg(script).arg(function);
    python.stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut python = python.spawn().expect("python3 starts");
    let mut stdin = python.stdin.take().expect("a pipe");
    write!(stdin, "{question}").expect("it reads");
    drop(stdin);
    let output = python.wait_with_output().expect("it ends");
    assert!(output.status.success(), "{question}");
    serde_json::from_slice(&output.stdout).expect("figures")
}

/// What was recomputed is no target that an experiment misses.
fn agree(home: &Path, experiment: &str, recomputed: &Figures<f64>) {
    let expect = recomputed
        .iter()
        .map(|(figure, exact)| format!("{figure} = \"{exact:.6}\""));
    let expect: Vec<String> = expect.collect();
    let expect = format!("[all.expect]\n{}\n", expect.join("\n"));
    fs::write(home.join("cell.toml"), format!("{experiment}\n{expect}")).expect("a file");
    let output = lab(home, &["cell.toml", "--from-scratch"]);
    // 2 if all trials gave the same: what is always so has no interval.
    assert!([0, 2].contains(&status(&output)), "{}", said(&output));
}

#[test]
fn faults_are_drawn_anew_in_every_trial_and_figures_are_those_over_all_that_can_happen() {
    let home = tempfile::tempdir().expect("a directory");
    let line = json!([[1], [0, 2], [1, 3], [2, 4], [3]]);
    let all: Vec<Vec<u32>> = (0..5)
        .map(|node| (0..5).filter(|&other| other != node).collect())
        .collect();
    let line = ("line", line);
    let total = ("total", json!(all));
    // Who is hit, how, from when to when, and when the broadcast comes, in ms.
    for ((topology, links), kind, [word, hit], [from, until], at) in [
        (&line, "kill", ["one", "1"], [15, 25], 0),
        (&line, "kill", ["one", "1"], [5, 0], 20),
        (&total, "kill", ["minority", "2"], [5, 0], 0),
        (&total, "kill", ["minority", "2"], [15, 200], 100),
        (&line, "partition", ["minority", "2"], [15, 25], 0),
        (&total, "partition", ["one", "1"], [15, 25], 10),
    ] {
        let lasts = match until {
            0 => String::new(),
            until => format!("for = \"{}ms\"\n", until - from),
        };
        let fault = format!(
            "[[fault]]\nkind = \"{kind}\"\ntargets = \"{word}\"\nat = \"{from}ms\"\n{lasts}"
        );
        fs::write(home.path().join("faults.toml"), &fault).expect("a file");
        let experiment = format!(
            "trials = 600\n[all]\nstrategy = \"flood\"\nnodes = 5\nlatency = \"10ms\"\n\
             start = \"{at}ms\"\ntopology = \"{topology}\"\nfaults = \"faults.toml\""
        );
        let hit: u32 = hit.parse().expect("a number");
        let question = json!({
            "links": links, "latency": 10, "at": at,
            "kind": kind, "hit": hit, "from": from, "until": until,
        });
        let exact = recomputed("everybody", &question);
        agree(home.path(), &experiment, &exact);
    }
}

#[test]
fn samples_shares_coins_and_rounds_do_what_arithmetic_says() {
    let home = tempfile::tempdir().expect("a directory");
    // Three rows of three.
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
    for (function, question, cell) in [
        (
            "fanout",
            json!({"nodes": 10, "fanout": 3}),
            "strategy = \"sample:fanout=3\"\nnodes = 10",
        ),
        (
            "share",
            json!({"nodes": 5, "share": 0.63}),
            "strategy = \"sample:share=0.63\"\nnodes = 5",
        ),
        (
            "coins",
            json!({"links": grid, "share": 0.7}),
            "strategy = \"gossip:share=0.7\"\nnodes = 9\ntopology = \"grid\"",
        ),
        (
            "rounds",
            json!({"interval": 100, "latency": 100, "hops": 3}),
            "strategy = \"sample-rounds:among=neighbours\"\nnodes = 4\ntopology = \"line\"\n\
             latency = \"100ms\"",
        ),
    ] {
        let experiment = format!("trials = 4000\n[all]\n{cell}");
        let exact = recomputed(function, &question);
        agree(home.path(), &experiment, &exact);
    }
}
