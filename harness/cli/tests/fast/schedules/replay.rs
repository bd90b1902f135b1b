//! Random faults are generated before the run starts, so the recorded schedule can be replayed.

use std::collections::BTreeSet;
use std::time::Duration;

use swelkie_engine::FaultRecord;
use swelkie_protocol::Seed;
use swelkie_testing::test_size;

use super::{SEED, execute, simulated};
use crate::common::files::RunFiles;
use crate::common::{PATIENCE, Run};

const RANDOM_KINDS: [&str; 13] = [
    "partition",
    "one-way",
    "hold",
    "loss",
    "duplicate",
    "reorder",
    "latency",
    "slow",
    "bandwidth",
    "kill",
    "stop",
    "pause",
    "restart",
];

fn with_nemesis(kinds: &[&str]) -> Run {
    simulated("flood-retry").with(|options| {
        options.nemesis = Some(crate::common::fault_kinds(kinds));
        options.nemesis_interval = Some(Duration::from_secs(1));
    })
}

/// Returns the recorded schedule without its comments.
fn recorded_schedule(run: &Run) -> String {
    let text = String::from_utf8(run.bytes("faults.toml")).expect("UTF-8");
    let lines = text.lines().filter(|line| !line.starts_with('#'));
    lines.collect::<Vec<_>>().join("\n")
}

#[test]
fn recorded_schedule_replays_exactly() {
    for seed in 1..=test_size(1, 3) {
        let first = with_nemesis(&RANDOM_KINDS).with(|options| options.seed = Some(Seed(seed)));
        let report = first.report();
        assert!(report.faults.len() > 30, "{} faults", report.faults.len());
        let schedule = String::from_utf8(first.bytes("faults.toml")).expect("UTF-8");
        let replay = simulated("flood-retry")
            .with(|options| options.seed = Some(Seed(seed)))
            .schedule(&schedule);
        replay.report();
        for name in ["history.jsonl", "messages.jsonl", "faults.toml"] {
            assert!(
                first.bytes(name) == replay.bytes(name),
                "seed {seed}: {name} differs; schedule:\n{schedule}"
            );
        }
    }
}

#[test]
#[ignore = "slow"]
fn fault_kinds_use_independent_random_streams() {
    let run_with = |kinds: &[&str]| {
        let run = with_nemesis(kinds)
            .with(|options| options.concurrency = Some(swelkie::Concurrency::PerNode(20)));
        let (report, files) = execute(&run);
        (files.generated(), report.faults)
    };
    let (fault_free, _) = run_with(&[]);
    assert!(fault_free.len() > 400, "{}", fault_free.len());
    let (partitioned, partitions) = run_with(&["partition"]);
    for kind in RANDOM_KINDS.into_iter().step_by(test_size(4, 1)) {
        let (generated, _) = run_with(&[kind]);
        assert_eq!(generated, fault_free, "{kind}, seed {SEED}");
    }
    let (mixed, faults) = run_with(&["partition", "kill", "loss"]);
    assert_eq!((&partitioned, &mixed), (&fault_free, &fault_free));
    let times = |faults: &[FaultRecord]| {
        let partitions = faults
            .iter()
            .filter(|fault| fault.name.contains("partition"));
        partitions
            .map(|fault| {
                (
                    fault.name.clone(),
                    fault.summary.clone(),
                    fault.start,
                    fault.end,
                )
            })
            .collect::<Vec<_>>()
    };
    assert!(partitions.len() > 2);
    assert_eq!(times(&faults), times(&partitions));
}

/// Returns the names of the faults, in the order in which they started.
fn started_faults(files: &RunFiles) -> Vec<&str> {
    let started_faults = files
        .history
        .iter()
        .filter(|line| line.is_nemesis() && line.f == "begin");
    started_faults
        .filter_map(|line| line.fault.as_deref())
        .collect()
}

#[test]
#[ignore = "slow"]
fn live_run_and_replay_match_simulation() {
    let kinds = ["partition", "kill", "pause", "loss"];
    let shorten = |run: Run, live: bool| {
        run.with(|options| {
            options.sim = Some(!live);
            options.time_limit = Some(Duration::from_secs(2));
            options.nemesis_interval = Some(Duration::from_millis(300));
            options.concurrency = Some(swelkie::Concurrency::PerNode(20));
            options.recovery = Some(PATIENCE);
        })
    };
    let simulation = shorten(with_nemesis(&kinds), false);
    let live = shorten(with_nemesis(&kinds), true);
    let expected = execute(&simulation).1;
    let observed = execute(&live).1;
    let schedule = String::from_utf8(live.bytes("faults.toml")).expect("UTF-8");
    let replay = shorten(simulated("flood-retry").schedule(&schedule), true);
    let replayed = execute(&replay).1;
    assert_eq!(recorded_schedule(&simulation), recorded_schedule(&live));
    assert_eq!(recorded_schedule(&live), recorded_schedule(&replay));
    for files in [&observed, &replayed] {
        // A live run skips operations while it is late. It catches up on 200 ms of each delay, and
        // its clock stops during a delay of over 500 ms, so at least 40 % of them remain.
        let generated = files.generated();
        let expected = expected.generated();
        let shared = generated.len().min(expected.len());
        assert!(
            shared > 20 && shared * 4 > expected.len(),
            "{} of {}",
            generated.len(),
            expected.len()
        );
        assert_eq!(generated[..shared], expected[..shared], "seed {SEED}");
        assert_eq!(started_faults(files), started_faults(&observed));
    }
}

#[test]
fn random_side_avoids_a_dynamic_name_and_replays() {
    // If the trigger's random side were `origin`, the second fault would never start.
    let schedule = r#"fault = [
        { name = "origin", kind = "slow", delay = "1ms", targets = "n0" },
        { kind = "partition", every = "100ms", for = "1ms", between = ["one", "origin"], on = { sent = {}, from = "origin", to = "one" } },
    ]"#;
    let run = |schedule: &str| {
        simulated("flood-retry").schedule(schedule).with(|options| {
            options.node_count = Some(3);
            options.time_limit = Some(Duration::from_secs(2));
        })
    };

    let first = run(schedule);
    let faults = first.report().faults;
    let partitions = &faults[1..18];
    assert!(partitions.iter().all(|fault| fault.start.is_some()));
    let links: BTreeSet<_> = partitions
        .iter()
        .map(|fault| fault.scope.links[0].clone())
        .collect();
    let expected = ["n1", "n2"].map(|node| (vec![node.to_owned()], vec!["n0".to_owned()]));
    assert_eq!(links, BTreeSet::from(expected));

    let replay = run(&recorded_schedule(&first));
    replay.report();
    assert!(first.bytes("faults.toml") == replay.bytes("faults.toml"));
}
