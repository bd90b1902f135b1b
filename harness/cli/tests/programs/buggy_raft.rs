//! Checks the nodes of the `hunt` benchmark: clients can observe each bug, and the correct variants
//! survive the same schedules.

use std::collections::BTreeSet;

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
    let arguments = format!(
        "test -w lin-kv --sim --node-count {nodes} --time-limit 4 --rate 100 --latency 5 \
         --concurrency 16n --unique-values --rpc-timeout 3 --seed {seed} --no-store --json \
         --faults tests/raft_schedules/{schedule}.toml {variant} --bin"
    );
    let mut command = program();
    command.args(arguments.split(' ')).arg(&*PROGRAM);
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
        // Every schedule works for at least a quarter of the seeds.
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
