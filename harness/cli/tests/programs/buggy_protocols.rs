//! Checks the Paxos and log nodes of the `hunt` benchmark: clients can observe each bug, and the
//! correct variants survive the same schedules.

use serde_json::Value;
use swelkie_testing::test_size;

use crate::common::{example, program, split_words, text};

/// An example node, and the schedules that expose its bugs.
struct Protocol {
    /// The name of the example without `buggy_`. The schedules are in `tests/NAME_schedules`.
    name: &'static str,
    workload_flags: &'static str,
    /// Each schedule, and the bugs that it exposes.
    scenarios: &'static [(&'static str, &'static [&'static str])],
}

const PAXOS: Protocol = Protocol {
    name: "paxos",
    workload_flags: "-w lin-kv --unique-values",
    scenarios: &[
        ("lost-prepares", &["accept-keeps-promise"]),
        ("contention", &["blind-retry", "tied-ballots"]),
        (
            "delayed-promises",
            &["stale-promise", "last-promise", "no-write-back"],
        ),
        ("restarted-acceptor", &["volatile-promise"]),
    ],
};

const LOG: Protocol = Protocol {
    name: "log",
    workload_flags: "-w kafka",
    scenarios: &[
        ("interrupted-checkpoint", &["log-before-snapshot"]),
        ("isolated-backup", &["unclean-election"]),
        ("isolated-primary", &["early-shrink"]),
        ("brief-rejoin", &["early-rejoin"]),
        ("two-failovers", &["truncate-to-commit"]),
        ("unreachable-service", &["no-cas-retry"]),
        ("restarted-primary", &["snapshot-without-sessions"]),
        ("slow-backups", &["snapshot-ahead"]),
    ],
};

impl Protocol {
    /// Simulates `variant` under a schedule, and returns the results.
    fn simulate(&self, variant: &str, schedule: &str, seed: u64) -> Value {
        let Protocol {
            name,
            workload_flags,
            ..
        } = self;
        let arguments = format!(
            "test {workload_flags} --sim --node-count 3 --time-limit 4 --rate 50 --latency 5 \
             --concurrency 8n --seed {seed} --no-store --json \
             --faults tests/{name}_schedules/{schedule}.toml --bin"
        );

        let mut command = program();
        command.args(split_words(&arguments));
        command.arg(example(&format!("buggy_{name}")));
        command.args(["--", variant]);
        let output = command.output().expect("failed to start swelkie");
        serde_json::from_slice(&output.stdout)
            .unwrap_or_else(|_| panic!("{}", text(&output.stderr)))
    }

    fn assert_only_bugs_fail(&self) {
        for (schedule, bugs) in self.scenarios.iter().take(test_size(1, usize::MAX)) {
            let results = self.simulate("correct", schedule, 1);
            assert_eq!(
                results["validity"], "valid",
                "{schedule}: {}",
                results["anomalies"]
            );

            for bug in *bugs {
                // Most schedules work for the first seed, and the others for one in a few.
                let is_exposed = (1..=40)
                    .any(|seed| self.simulate(bug, schedule, seed)["validity"] == "invalid");
                assert!(is_exposed, "{schedule} does not expose {bug}");
            }
        }
    }
}

#[test]
#[ignore = "slow"]
fn schedules_expose_only_the_bugs_of_paxos() {
    PAXOS.assert_only_bugs_fail();
}

#[test]
#[ignore = "slow"]
fn schedules_expose_only_the_bugs_of_the_log() {
    LOG.assert_only_bugs_fail();
}
