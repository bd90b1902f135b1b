//! The mistakes of `learner.py`, which the simulated challenges must catch.

use crate::common::{nodes_directory, swelkie, text};

/// Simulates the tests whose names start with `test`, and returns the output. `design` has the
/// node's arguments after the number of the challenge.
fn simulate(test: &str, flags: &[&str], design: &str) -> String {
    let directory = tempfile::tempdir().unwrap();
    let node = nodes_directory().join("learner.py");
    let suite = format!("glomers/{test}");

    let mut arguments = vec!["suite", &suite, "--bin", node.to_str().unwrap()];
    arguments.extend(["--sim", "--seed", "4", "--no-report"]);
    arguments.extend(flags);
    arguments.extend(["--", &test[..1]]);
    arguments.extend(design.split_whitespace());
    text(&swelkie(directory.path(), &arguments).stdout)
}

/// Simulates the first `seconds` of an original test. The node must pass, and each of its
/// `mistakes` must cause the anomaly that is paired with it.
fn assert_caught(test: &str, seconds: &str, mistakes: &[(&str, &str)]) {
    // Without a journal, no cause groups the anomalies, so the verdict names each kind.
    let flags = ["--time-limit", seconds, "--no-store", "--no-messages"];
    let stdout = simulate(test, &flags, "");
    assert!(stdout.starts_with("Passed"), "{stdout}");

    for (mistake, anomaly) in mistakes {
        let stdout = simulate(test, &flags, mistake);
        let verdict = stdout.lines().find(|line| line.starts_with("INVALID"));
        let is_caught = verdict.is_some_and(|line| line.contains(anomaly));
        assert!(is_caught, "{mistake}: {stdout}");
    }
}

#[test]
#[ignore = "slow"]
fn added_tests_catch_their_mistakes() {
    for (test, mistake, evidence) in [
        ("3c long", "gives-up", "INVALID: lost"),
        ("4 long", "leader-repeats n0", "INVALID: impossible-read"),
        ("4 long", "leader-repeats n2", "INVALID: impossible-read"),
        ("4 idle", "trusts-stale-reads", "INVALID: wrong-sum"),
        ("4 idle", "polls-rarely", "returned the stale value"),
        ("4 idle", "repeats-its-barrier", "INVALID: wrong-sum"),
        (
            "5a consumers",
            "commits-odd-keys",
            "`kafka.forgotten-commits == 0` does not",
        ),
        (
            "5b consumers",
            "discards-commits",
            "`kafka.forgotten-commits == 0` does not",
        ),
        (
            "5b consumers",
            "commits-the-next-offset",
            "`kafka.invented-commits == 0` does not",
        ),
        (
            "5b consumers",
            "polls-only-on-n0",
            "`kafka.lagging-nodes == 0` does not",
        ),
        ("5b uneven", "skips-unfilled-offsets", "poll-skip"),
        ("6a one", "misses-its-own-writes", "INVALID: internal"),
        ("6b long", "awaits-its-peers", "INVALID: unavailable"),
        ("6c contention", "awaits-each-write", "INVALID: G1b"),
        ("6c uneven", "sends-each-write", "INVALID: G1b"),
    ] {
        let stdout = simulate(test, &[], mistake);
        assert!(stdout.contains(evidence), "{mistake}: {stdout}");
    }
}

#[test]
#[ignore = "slow"]
fn added_tests_require_only_what_the_challenges_do() {
    for (test, design) in [
        // The clients of these nodes time out, and the nodes' waits double without a limit.
        ("3c long", "leader n0"),
        ("3c long", "leader n4"),
        ("4 long", "leader n0"),
        ("4 long", "leader n2"),
        ("5a consumers", ""),
        ("6a one", ""),
        ("6c contention", ""),
        // This node does not retry its replication.
        ("6c long", ""),
    ] {
        let stdout = simulate(test, &[], design);
        assert!(stdout.starts_with("Passed"), "{design}: {stdout}");
        assert!(!stdout.contains("warning"), "{design}: {stdout}");
    }
}

#[test]
#[ignore = "slow"]
fn echo_and_unique_ids() {
    assert_caught("1", "1", &[("echoes-the-body", "mismatch")]);

    let mistakes = [
        ("omits-the-node", "duplicate-id"),
        ("counts-milliseconds", "duplicate-id"),
        ("reads-then-writes", "duplicate-id"),
    ];
    assert_caught("2 unique", "0.1", &mistakes);

    // Nodes that are woken together share a microsecond, but not a nanosecond.
    assert!(simulate("2 burst", &[], "only-microseconds").contains("duplicate-id"));
    assert!(simulate("2 burst", &[], "only-nanoseconds").starts_with("Passed"));
}

#[test]
#[ignore = "slow"]
fn broadcast() {
    assert_caught("3b several", "1", &[("never-relays", "lost")]);
    assert_caught("3c partitions", "5", &[("never-retries", "lost")]);
}

/// Built-in nodes make these mistakes, because 25 Python processes are slow to simulate.
#[test]
fn inefficient_broadcast() {
    let directory = tempfile::tempdir().unwrap();
    for (challenge, node, limit) in [
        // The grid has too many hops for 3d, and too many links for 3e.
        ("glomers/3d efficient", "flood", "max stable latency"),
        ("glomers/3e more", "flood", "messages per operation"),
        ("glomers/3e more", "hub:down=3s", "median stable latency"),
    ] {
        let mut arguments = vec!["suite", challenge, "--builtin", node];
        arguments.extend("--sim --seed 4 --time-limit 3 --no-store".split(' '));
        let output = swelkie(directory.path(), &arguments);

        let stdout = text(&output.stdout);
        let is_unmet = |line: &str| line.contains(limit) && line.ends_with("not met");
        assert!(stdout.lines().any(is_unmet), "{stdout}");
        assert_eq!(output.status.code(), Some(1), "{stdout}");
    }
}

#[test]
#[ignore = "slow"]
fn counter_without_cas() {
    assert_caught("4 counter", "2", &[("reads-then-writes", "wrong-sum")]);
}

#[test]
#[ignore = "slow"]
fn counter() {
    let mistakes = [
        ("ignores-failed-cas", "wrong-sum"),
        ("trusts-stale-reads", "wrong-sum"),
    ];
    assert_caught("4 counter", "2", &mistakes);
}

#[test]
#[ignore = "slow"]
fn log() {
    let on_one_node = [
        ("polls-after-the-offset", "lost-write"),
        ("reads-then-writes", "inconsistent-offsets"),
    ];
    assert_caught("5a log", "0.3", &on_one_node);

    let on_two_nodes = [
        ("reads-then-writes", "inconsistent-offsets"),
        ("ignores-failed-cas", "inconsistent-offsets"),
        ("keeps-own-logs", "inconsistent-offsets"),
    ];
    assert_caught("5b log", "0.2", &on_two_nodes);
}

#[test]
#[ignore = "slow"]
fn transactions() {
    assert_caught("6b under", "0.3", &[("awaits-its-peers", "unavailable")]);
    assert_caught("6c read", "0.3", &[("awaits-each-write", "G1b")]);
}
