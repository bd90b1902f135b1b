//! Propagation analysis of complete runs. For built-in nodes, the values in each message are known
//! exactly, so they serve as an oracle for the heuristic that is used for other programs.

use std::fs::File;
use std::io::{self, BufRead, BufReader};
use std::time::Duration;

use swelkie_analysis::propagation::{Propagation, Query, Selection};
use swelkie_checkers::{History, NodeRecord, Operation, Outcome, Phase, Value};
use swelkie_engine::Rate;
use swelkie_network::{Latency, LatencyShape};
use swelkie_protocol::Seed;
use swelkie_testing::test_size;

use crate::common::Run;

fn run(workload: &str, spec: &str, seed: u64, nemesis: &[&str]) -> Run {
    Run::sim(workload, spec).with(|options| {
        options.seed = Some(Seed(seed));
        options.rate = Some(Rate::PerSecond(20.0));
        options.set_latency(Latency {
            mean: Duration::from_millis(50),
            shape: LatencyShape::Exponential,
        });
        options.nemesis = Some(crate::common::fault_kinds(nemesis));
        options.nemesis_interval = Some(Duration::from_secs(2));
    })
}

/// Builds a history that contains only the add invocations in `history.jsonl`.
fn history(run: &Run) -> History {
    let record = |name: &String| NodeRecord {
        name: name.clone(),
        checked: true,
        last_served: 0,
    };
    let mut history = History {
        nodes: run.options.nodes().iter().map(record).collect(),
        ..History::default()
    };
    let lines = String::from_utf8(run.bytes("history.jsonl")).expect("UTF-8");
    for line in lines.lines() {
        let line: serde_json::Value = serde_json::from_str(line).expect("JSON");
        if line["type"] != "invoke" || line["value"].is_null() {
            continue;
        }
        let value = history
            .values
            .intern(&line["value"].to_string())
            .expect("JSON");
        history.operations.push(Operation {
            process: 0,
            client: 0,
            node: 0,
            incarnation: 0,
            phase: Phase::Main,
            f: "add",
            input: Value::Interned(value),
            invoked: line["time"].as_u64().expect("a time"),
            prior_completions: 0,
            completed: None,
            outcome: Outcome::Pending,
            output: Value::Nothing,
            cause: None,
        });
    }
    history
}

#[test]
fn heuristic_matches_exact_propagation() {
    let kinds = ["partition", "kill", "loss", "duplicate", "one-way", "pause"];
    let nodes = [
        ("broadcast", "flood"),
        ("broadcast", "flood-retry"),
        ("g-set", "g-set"),
    ];
    for (seed, (workload, spec)) in (0..).zip(nodes.iter().cycle().take(test_size(3, 12))) {
        let first = seed as usize % kinds.len();
        let run = run(workload, spec, seed, &kinds[first..]);
        run.report();
        let history = history(&run);
        let read = |builtin| {
            let query = Query {
                history: &history,
                services: &[],
                builtin,
                selection: Selection::All,
                source: None,
            };
            let journal = || -> io::Result<Box<dyn BufRead>> {
                let file = File::open(run.file("messages.jsonl"))?;
                Ok(Box::new(BufReader::new(file)))
            };
            Propagation::read(&query, &journal).expect("the journal can be read")
        };
        let exact = read(true);
        let heuristic = read(false);
        assert!(
            exact.warnings().is_empty(),
            "{spec}, seed {seed}: {:?}",
            exact.warnings()
        );
        let mut arrivals = 0;
        for value in 0..history.values.len() as u32 {
            for node in 0..history.nodes.len() {
                let arrival = exact.first_arrival(value, node);
                arrivals += usize::from(arrival.is_some());
                assert_eq!(
                    arrival,
                    heuristic.first_arrival(value, node),
                    "{spec}, seed {seed}: value {value} at n{node}"
                );
            }
        }
        assert!(arrivals > 100, "{spec}, seed {seed}: {arrivals}");
    }
}
