//! Tests of threads that die while their process lives on.

use std::time::Duration;

use swelkie::Concurrency;
use swelkie_engine::Rate;
use swelkie_protocol::{Seed, Time};

use super::unmodeled::{assert_invalid, assert_valid};
use crate::common::project::Project;
use crate::common::{Run, nodes_directory, swelkie, text};

fn strict(mode: &str) -> Run {
    Run::script("echo", "dying_thread.py", &[mode])
        .nodes(1)
        .with(|options| {
            options.sim = Some(true);
            options.strict = Some(true);
            options.seed = Some(Seed(1));
            options.rate = Some(Rate::PerSecond(10.0));
            options.time_limit = Some(Duration::from_secs(1));
        })
}

#[test]
#[ignore = "slow"]
fn dead_thread_is_shown_and_fails_only_strict_runs() {
    for mode in ["thread", "task"] {
        let report = strict(mode).report();
        assert_invalid(&report, "dead-thread");
        assert_eq!(
            report.causes[0].key,
            "dead-thread/KeyError@dying_thread.py:13"
        );
    }

    let report = strict("thread")
        .with(|options| options.strict = None)
        .report();
    assert_valid(&report);
    let summary = swelkie_report::summary::summary(&report, false);
    assert!(summary.contains("KeyError: 'no such peer'"), "{summary}");
    assert!(summary.contains("by then was `echo`"), "{summary}");
}

/// Returns the `msg_id` of each message that `text` quotes.
fn quoted_ids(text: &str) -> Vec<u64> {
    text.lines()
        .filter_map(|line| serde_json::from_str::<serde_json::Value>(line).ok())
        .filter_map(|body| body["msg_id"].as_u64())
        .collect()
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn crash_quotes_the_message_before_a_dead_thread_first() {
    for (mode, expected) in [("worker", &[1, 2][..]), ("crash", &[1])] {
        let report = strict(mode)
            .with(|options| options.concurrency = Some(Concurrency::PerNode(1)))
            .report();
        assert_invalid(&report, "crashed");

        let text = &report.anomalies[0].text;
        assert!(text.contains("(KeyError in dying_thread.py:13)"), "{text}");
        assert_eq!(quoted_ids(text), expected, "{text}");
    }
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn dead_threads_quote_their_message_and_are_still_grouped() {
    let report = strict("thread").nodes(2).report();
    assert_invalid(&report, "dead-thread");

    let text = report.causes[0].description(&report.anomalies);
    assert_eq!(quoted_ids(text), [1], "{text}");
    assert!(text.ends_with("the same happened on n1."), "{text}");
    for violation in &report.violations {
        let time = Time(violation.first_ns).to_string();
        assert!(violation.context.as_ref().unwrap().contains(&time));
        assert!(!violation.description.contains(&time));
    }
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn init_timeout_says_if_the_panic_came_after_it() {
    let project = Project::new();
    let panic = r#"printf "thread 'main' panicked at src/main.rs:1:1:\noops\n" >&2"#;
    let read_all = "while read -r line; do :; done";

    for (steps, is_after) in [([read_all, panic], true), ([panic, read_all], false)] {
        project.write_script("node", &steps.join("\n"));
        let run = project.run("test -w echo --bin ./node --sim --node-count 1 --no-store");
        assert!(run.stdout.starts_with("INVALID: init-timeout"), "{run}");
        assert!(run.stdout.contains("oops"), "{run}");
        assert_eq!(run.stdout.contains("closed its stdin"), is_after, "{run}");
    }
}

#[test]
#[ignore = "slow"]
fn expected_deaths_do_not_count() {
    for (mode, kind) in [
        ("logged", "'stop'"),
        ("disk", "'disk-error'\nerror = 'eio'"),
    ] {
        let schedule =
            format!("[[fault]]\nkind = {kind}\ntargets = 'all'\nat = '300ms'\nfor = '400ms'\n");
        let run = strict(mode).schedule(&schedule);
        assert_valid(&run.report());

        // One thread dies during the fault, and one at the end of the run.
        let log = text(&run.bytes("nodes/n0.stderr.log"));
        assert!(log.matches("Exception in thread").count() >= 2, "{log}");
    }

    let report = strict("crash").report();
    assert_invalid(&report, "crashed");
    assert!(report.violations.is_empty());
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn passed_suite_shows_the_error_and_its_run() {
    let directory = tempfile::tempdir().unwrap();
    let node = nodes_directory().join("dying_thread.py");
    let flags = "suite glomers/1 --sim --seed 1 --time-limit 1 --rate 10 --keep failed --bin";
    let mut arguments: Vec<&str> = flags.split(' ').collect();
    arguments.extend([node.to_str().unwrap(), "--", "thread"]);
    let stdout = text(&swelkie(directory.path(), &arguments).stdout);

    for expected in [
        "Passed",
        "line 13",
        "KeyError: 'no such peer'",
        "was `echo`",
    ] {
        assert!(stdout.contains(expected), "{expected}: {stdout}");
    }
    let (_, rest) = stdout.split_once("The run is stored in ").expect(&stdout);
    let run = directory.path().join(rest.lines().next().unwrap());
    let log = std::fs::read_to_string(run.join("nodes/n0.stderr.log")).unwrap();
    assert!(log.contains("KeyError"), "{log}");
}

#[test]
#[ignore = "slow"]
fn hunt_reports_a_dead_thread() {
    let directory = tempfile::tempdir().unwrap();
    let node = nodes_directory().join("dying_thread.py");
    let flags = "hunt -w echo --node-count 1 --time-limit 1 --rate 5 --seed 1 --stress-count 1 --nemesis pause --json --bin";
    let arguments: Vec<&str> = flags
        .split(' ')
        .chain([node.to_str().unwrap(), "--", "thread"])
        .collect();
    let output = swelkie(directory.path(), &arguments);
    assert_eq!(output.status.code(), Some(1), "{output:?}");

    let results: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
    let finding = &results["findings"][0];
    assert_eq!(finding["cause"], "dead-thread/KeyError@dying_thread.py:13");
    let suite = finding["regression_test"].as_str().unwrap();
    assert_eq!(
        swelkie(directory.path(), &["suite", suite]).status.code(),
        Some(1)
    );
}
