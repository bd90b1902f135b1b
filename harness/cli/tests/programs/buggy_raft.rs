//! Checks the nodes of the `hunt` benchmark: clients can observe each bug, and the correct variants
//! survive the same schedules.

use std::collections::BTreeSet;
use std::ops::Range;

use serde_json::Value;
use swelkie_testing::test_size;

use crate::common::buggy_raft::{BUGS, CORRECT, PROGRAM, SAFETY_VIOLATIONS};
use crate::common::{program, text};

/// Simulates `variant` under a schedule, and returns the results.
///
/// Many keys keep a lost write visible, and the long timeout lets deposed leaders reply.
fn simulate(variant: &str, schedule: &str, seed: u64) -> Value {
    let nodes = if schedule == "duplicating-minority" {
        5
    } else {
        3
    };
    // The run must outlast the faults, and only those of Figure 8 go beyond three seconds.
    let seconds = if schedule == "figure-8" { 4 } else { 3 };
    let arguments = format!(
        "test -w lin-kv --sim --node-count {nodes} --time-limit {seconds} --rate 50 --latency 5 \
         --concurrency 16n --unique-values --rpc-timeout 3 --seed {seed} --no-store --json \
         --faults tests/raft_schedules/{schedule}.toml --bin NODE -- {variant}"
    );
    run(&arguments)
}

/// Runs `swelkie` with `arguments`, in which `NODE` stands for the node's path. Returns the results.
fn run(arguments: &str) -> Value {
    let mut command = program();
    for word in arguments.split(' ') {
        match word {
            "NODE" => command.arg(&*PROGRAM),
            _ => command.arg(word),
        };
    }
    let output = command.output().expect("failed to start swelkie");
    serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{}", text(&output.stderr)))
}

fn violates_safety(results: &Value) -> bool {
    let anomalies = results["anomalies"].as_array().expect("missing anomalies");
    anomalies.iter().any(|anomaly| {
        SAFETY_VIOLATIONS
            .iter()
            .any(|kind| anomaly["kind"] == *kind)
    })
}

#[test]
#[ignore = "slow"]
fn schedules_expose_bugs() {
    for (bug, schedule) in BUGS.into_iter().take(test_size(1, BUGS.len())) {
        let Some(schedule) = schedule else { continue };
        // Most schedules work for the first seed, and the others for one in a few.
        let exposed = (1..=40).any(|seed| violates_safety(&simulate(bug, schedule, seed)));
        assert!(exposed, "{schedule} does not expose {bug}");
    }
}

#[test]
#[ignore = "slow"]
fn correct_variants_are_valid() {
    let schedules: BTreeSet<&str> = BUGS.iter().filter_map(|(_, schedule)| *schedule).collect();
    for schedule in schedules.into_iter().take(test_size(1, usize::MAX)) {
        for variant in CORRECT {
            let results = simulate(variant, schedule, 1);
            assert_eq!(
                results["validity"], "valid",
                "{variant}, {schedule}: {}",
                results["anomalies"]
            );
        }
    }
}

/// Asserts that a schedule for three members and two spares exposes `bug`, and that the correct
/// variant survives it.
fn assert_operator_exposes(bug: &str, schedule: &str) {
    let [buggy, correct] = [bug, "membership"].map(|variant| {
        run(&format!(
            "test -w lin-kv --sim --node-count 5 --spares 2 --time-limit 2 --rate 50 --latency 5 \
             --concurrency 8n --key-count 1 --unique-values --seed 1 --no-store --json \
             --faults tests/raft_schedules/{schedule}.toml --bin NODE -- {variant}"
        ))
    });
    assert!(violates_safety(&buggy), "{schedule} does not expose {bug}");
    assert_eq!(correct["validity"], "valid", "{}", correct["anomalies"]);
}

#[test]
#[ignore = "slow"]
fn operator_exposes_overlapping_changes() {
    assert_operator_exposes("overlapping-changes", "growing-minority");
}

#[test]
#[ignore = "slow"]
fn operator_exposes_snapshots_without_members() {
    assert_operator_exposes("snapshot-without-members", "compacted-minority");
}

/// Simulates `variant` without other faults than that of the majority phase.
fn simulate_majority(variant: &str, seed: u64) -> Value {
    run(&format!(
        "test -w lin-kv --sim --node-count 3 --time-limit 2 --rate 30 --latency 5 --recovery 1 \
         --availability majority --seed {seed} --no-store --json --bin NODE -- {variant}"
    ))
}

#[test]
#[ignore = "slow"]
fn majority_phase_exposes_commits_that_need_every_node() {
    let results = simulate_majority("unanimous-commit", 1);
    assert_eq!(results["validity"], "invalid");

    let anomaly = &results["anomalies"][0];
    assert_eq!(anomaly["kind"], "unavailable");
    for claim in ["the majority n", "last errors: n", "the run waited for"] {
        assert!(
            anomaly["text"].as_str().unwrap().contains(claim),
            "{anomaly}"
        );
    }
}

fn assert_majority_suffices(seeds: Range<u64>) {
    for variant in CORRECT {
        for seed in seeds.clone() {
            let results = simulate_majority(variant, seed);
            assert_eq!(
                results["validity"], "valid",
                "{variant}, {seed}: {}",
                results["anomalies"]
            );
        }
    }
}

#[test]
#[ignore = "slow"]
fn correct_variants_need_only_a_majority() {
    assert_majority_suffices(0..1);
}

#[test]
#[ignore = "nightly"]
fn nightly_correct_variants_need_only_a_majority_with_more_seeds() {
    assert_majority_suffices(1..20);
}

#[test]
#[ignore = "slow"]
fn stall_after_corruption_is_a_bug_only_if_a_majority_must_suffice() {
    let validity = |variant: &str, options: &str| {
        let results = run(&format!(
            "test -w lin-kv --sim --node-count 3 --time-limit 2 --rate 30 --latency 5 --recovery 1 \
             --nemesis corrupt --seed 1 --no-store --json{options} --bin NODE -- {variant}"
        ));
        assert_eq!(results["faults"][0]["affected"], 1);
        results["validity"].clone()
    };
    assert_eq!(validity("unanimous-commit", ""), "unknown");
    assert_eq!(
        validity("unanimous-commit", " --availability majority"),
        "invalid"
    );
    assert_eq!(validity("log-reads", " --availability majority"), "valid");
}
