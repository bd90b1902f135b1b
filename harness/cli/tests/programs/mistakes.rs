//! The mistakes of `learner.py`, which a live run catches. The simulated challenge must too.

use crate::common::{nodes_directory, swelkie, text};

/// Simulates the first `seconds` of `challenge`. The node must pass, and each of its `mistakes`
/// must cause the anomaly that is paired with it.
fn assert_caught(challenge: &str, seconds: &str, mistakes: &[(&str, &str)]) {
    let directory = tempfile::tempdir().unwrap();
    let node = nodes_directory().join("learner.py");
    let suite = format!("glomers/{challenge}");
    let simulate = |mistake: Option<&str>| {
        let mut arguments = vec!["suite", &suite, "--bin", node.to_str().unwrap()];
        arguments.extend(["--sim", "--seed", "4", "--no-store"]);
        arguments.extend(["--time-limit", seconds, "--", &challenge[..1]]);
        arguments.extend(mistake);
        text(&swelkie(directory.path(), &arguments).stdout)
    };

    let stdout = simulate(None);
    assert!(stdout.starts_with("Passed"), "{stdout}");

    for (mistake, anomaly) in mistakes {
        let stdout = simulate(Some(mistake));
        let verdict = stdout.lines().find(|line| line.starts_with("INVALID"));
        let is_caught = verdict.is_some_and(|line| line.contains(anomaly));
        assert!(is_caught, "{mistake}: {stdout}");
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
    assert_caught("2", "0.1", &mistakes);
}

#[test]
#[ignore = "slow"]
fn broadcast() {
    assert_caught("3b", "1", &[("never-relays", "lost")]);
    assert_caught("3c", "5", &[("never-retries", "lost")]);
}

/// Built-in nodes make these mistakes, because 25 Python processes are slow to simulate.
#[test]
fn inefficient_broadcast() {
    let directory = tempfile::tempdir().unwrap();
    for (challenge, node, limit) in [
        // The grid has too many hops for 3d, and too many links for 3e.
        ("glomers/3d efficient", "flood", "max latency"),
        ("glomers/3e more", "flood", "messages per operation"),
        ("glomers/3e more", "hub:down=3s", "median latency"),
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
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn counter_without_cas() {
    assert_caught("4", "2", &[("reads-then-writes", "wrong-sum")]);
}

#[test]
#[ignore = "slow"]
fn counter() {
    let mistakes = [
        ("ignores-failed-cas", "wrong-sum"),
        ("trusts-stale-reads", "wrong-sum"),
    ];
    assert_caught("4", "2", &mistakes);
}

#[test]
#[ignore = "slow"]
fn log() {
    let on_one_node = [
        ("polls-after-the-offset", "lost-write"),
        ("reads-then-writes", "inconsistent-offsets"),
    ];
    assert_caught("5a", "0.3", &on_one_node);

    let on_two_nodes = [
        ("reads-then-writes", "inconsistent-offsets"),
        ("ignores-failed-cas", "inconsistent-offsets"),
        ("keeps-own-logs", "inconsistent-offsets"),
    ];
    assert_caught("5b", "0.3", &on_two_nodes);
}

#[test]
#[ignore = "slow"]
fn transactions() {
    assert_caught("6b under", "2", &[("awaits-its-peers", "unavailable")]);

    let mistakes = [("awaits-each-write", "G1b"), ("sends-each-write", "G1b")];
    assert_caught("6c", "2", &mistakes);
}
