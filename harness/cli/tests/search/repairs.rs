//! Checks that a broken node fails the regression test that is saved from its run, and that a
//! repaired node passes it.

use crate::common::project::Project;

/// Shrinks a run with these `flags` that the built-in node `broken` fails. Checks that it also fails
/// the regression test, and that the built-in node `repaired` passes. Returns the text of the test.
fn check_repair(flags: &str, schedule: &str, broken: &str, repaired: &str) -> String {
    let project = Project::new();
    project.write("faults.toml", schedule);
    let shrink = project.run(&format!(
        "test --sim --no-report --faults faults.toml --seed 1 --node-count 3 --time-limit 3 \
         --shrink {flags} --builtin {broken}"
    ));
    let file = shrink.fact("regression").rsplit(' ').next().unwrap();
    let test = project.read(file);

    let relapse = project.run(&format!("suite {file} --no-store --fail-fast"));
    assert_eq!(relapse.status, 1, "{test}\n{relapse}");
    let repair = project.run(&format!("suite {file} --no-store --builtin {repaired}"));
    assert_eq!(repair.status, 0, "{test}\n{repair}");
    test
}

#[test]
fn repair_is_not_held_to_limits_that_the_failure_was_not_about() {
    let test = check_repair(
        "-w broadcast --rate 10 --assert net.servers.msgs-per-op<20 --availability 0.5",
        "fault = [{ kind = 'partition', targets = 'n0', at = '1s', for = '1s' }]",
        "flood",
        "g-set",
    );
    for line in [
        "seeds = [1, 2, 3, 4, 5, 6]",
        "node-count = 3",
        "rate = \"10\"",
    ] {
        assert!(test.contains(line), "{test}");
    }
    assert!(
        !test.contains("assert") && !test.contains("availability"),
        "{test}"
    );
}

#[test]
fn small_run_does_not_become_a_regression_test() {
    let node = "-w broadcast --builtin broken-never-gossip --seed 1 --no-report";
    for command in [
        "test --sim --time-limit 2 --shrink",
        "hunt --stress-count 1 --fail-fast",
    ] {
        let project = Project::new();
        let first = project.run(&format!("{command} {node}"));
        assert!(first.stdout.contains("\nregression "), "{first}");

        let second = project.run("shrink");
        assert_eq!(second.status, 1, "{second}");
        assert!(!second.stdout.contains("regression"), "{second}");
    }
}

#[test]
fn repair_of_a_missed_limit_keeps_the_faults_and_the_seed() {
    // `flood-retry` misses the first limit without the partition, and the second with other seeds.
    for (limit, schedule) in [
        ("2", "fault = [{ kind = 'partition', targets = 'n2' }]"),
        ("2.3", ""),
    ] {
        let flags = format!("-w broadcast --rate 10 --assert net.servers.msgs-per-op<{limit}");
        let test = check_repair(&flags, schedule, "full-set", "flood-retry");
        assert!(test.contains("seeds = [1]\n"), "{test}");
    }
}

#[test]
#[ignore = "slow"]
fn repair_with_a_leader_passes() {
    check_repair(
        "-w lin-kv --rate 50 --latency 20",
        "fault = [{ kind = 'partition', targets = 'busiest', at = '1s' }]",
        "broken-raft-stale-reads",
        "raft",
    );
}
