//! Tests that what a summary says agrees with the evidence of its run.

use std::fs;

use itertools::Itertools as _;

use crate::common::{binary, nodes_directory, quote, swelkie, text};

/// Runs a short simulation with the `words` of a command. Returns its output on one line.
fn output(words: &str, more: &[&str]) -> String {
    let directory = tempfile::tempdir().unwrap();
    let schedule = "fault = [{ kind = 'kill', targets = 'n0', forever = true }]";
    fs::write(directory.path().join("down.toml"), schedule).unwrap();

    let words = format!("{words} --sim --seed 1 --time-limit 2 --no-report");
    let arguments = words
        .split_whitespace()
        .chain(more.iter().copied())
        .collect_vec();
    let output = swelkie(directory.path(), &arguments);
    text(&[output.stdout, output.stderr].concat())
        .split_whitespace()
        .join(" ")
}

fn stuck_gossip(flaw: &str, flags: &str) -> String {
    let node = nodes_directory().join("stuck_gossip.py");
    let words = format!("test -w broadcast --rate 20 {flags}");
    output(&words, &["--bin", node.to_str().unwrap(), "--", flaw])
}

#[test]
#[ignore = "slow"]
fn value_that_moves_only_when_read_is_not_slow() {
    for latency in [0, 20] {
        let text = stuck_gossip("no-timer", &format!("--recovery-fixed --latency {latency}"));
        assert!(
            text.contains("lacks a timer") && !text.contains("too slowly"),
            "{text}"
        );
    }
}

#[test]
#[ignore = "slow"]
fn value_that_moves_one_hop_with_each_round_of_reads_is_not_slow() {
    let text = stuck_gossip(
        "no-timer-ring",
        "--recovery 60 --node-count 8 --latency 100",
    );
    assert!(
        text.contains("lacks a timer") && !text.contains("too slowly"),
        "{text}"
    );
}

#[test]
#[ignore = "slow"]
fn slow_timer_is_not_taken_for_a_missing_one() {
    // With 13 s of recovery, the timer fires just as the nodes are read.
    for flags in ["", "--recovery-fixed --recovery 13"] {
        let text = stuck_gossip(
            "slow-timer",
            &format!("--node-count 8 --latency 100 {flags}"),
        );
        assert!(
            text.contains("too slowly") && !text.contains("lacks a timer"),
            "{text}"
        );
    }
}

#[test]
#[ignore = "slow"]
fn dead_leader_is_named() {
    let text = stuck_gossip("leader", "--faults down.toml");
    assert!(
        text.contains("only to n0, which was killed by kill-1"),
        "{text}"
    );
}

#[test]
#[ignore = "slow"]
fn unexpected_values_in_a_first_read_suggest_leftovers() {
    let text = stuck_gossip("leftovers", "");
    assert!(text.contains("an earlier run"), "{text}");
}

#[test]
fn transactions_are_not_said_to_have_caught_up() {
    let text = output("test -w txn-list-append --builtin txn --rate 20", &[]);
    assert!(
        text.starts_with("Valid") && !text.contains("caught up"),
        "{text}"
    );
}

#[test]
#[ignore = "slow"]
fn tabs_in_the_log_of_a_crash_are_expanded() {
    let script = r"printf 'panic: oops\nmain.main()\n\tmain.go:7\n' >&2; exit 2";
    let text = output("test -w echo", &["--bin", "/bin/sh", "--", "-c", script]);
    assert!(text.contains("main.main() main.go:7"), "{text}");
}

#[test]
#[ignore = "slow"]
fn hung_executable_gets_a_command_for_gdb() {
    // This node answers `init` and the first request.
    let script = r#"$| = 1; for $n (1, 2) { $_ = <>; s/"src"/"to"/; s/"dest"/"src"/; s/"to"/"dest"/;
        s/"type":"\w+/$&_ok/; s/msg_id/in_reply_to/; print } 1 while <>"#;
    let text = output(
        "test -w echo --node-count 1 --rate 20",
        &["--bin", "perl", "--", "-e", script],
    );
    assert!(text.contains("--node n0 --gdb --at"), "{text}");

    // This node only seems to hang.
    let script = script.replace("1 while <>", r#"print "oops\n" while <>"#);
    let text = output(
        "test -w echo --node-count 1 --rate 20",
        &["--bin", "perl", "--", "-e", &script],
    );
    assert!(text.contains("unresponsive: n0 wrote"), "{text}");
    assert!(!text.contains("--gdb"), "{text}");
}

#[test]
#[ignore = "slow"]
fn contender_without_routes_leaves_the_others_their_latency() {
    let contender = format!("file={} node shared-file", quote(binary()));
    let words = "compare --node-count 9 --builtin set-hash:among=neighbors";
    let text = output(words, &["--contender", &contender]);
    assert!(
        text.contains("no exact latencies for file, because"),
        "{text}"
    );
    assert!(text.contains(" ms "), "{text}");
}
