//! The `kafka` workload, run against `nodes/kafka.py` and its seeded bugs.

use std::time::Duration;

use swelkie::Concurrency;
use swelkie_checkers::Validity;
use swelkie_engine::Rate;
use swelkie_protocol::Seed;
use swelkie_store::report::{Cause, Report};

use crate::common::runtimes::prepare;
use crate::common::{Run, nodes_directory, report_json, split_words, swelkie, text};

#[test]
#[ignore = "slow"]
fn each_bug_yields_its_anomaly() {
    let cases = [
        ("none", None),
        // Slow polls violate no property.
        ("one-by-one", None),
        ("loses", Some("lost-write")),
        ("loses-last", Some("unseen")),
        ("duplicates", Some("duplicate")),
        ("skips", Some("int-poll-skip")),
        ("reverses", Some("int-nonmonotonic-poll")),
    ];
    for (behavior, expected) in cases {
        let run = Run::script("kafka", "kafka.py", &[behavior]).nodes(1);
        let run = run.with(|options| {
            options.sim = Some(true);
            options.time_limit = Some(Duration::from_secs(5));
            options.rate = Some(Rate::PerSecond(100.0));
        });
        let report = run.report();
        let validity = if expected.is_some() {
            Validity::Invalid
        } else {
            Validity::Valid
        };
        assert_eq!(
            report.validity,
            validity,
            "{behavior}: {}",
            report_json(&report)
        );
        let kinds = report.anomalies.iter().map(|anomaly| anomaly.kind.as_str());
        assert!(
            expected.is_none_or(|kind| kinds.clone().any(|found| found == kind)),
            "{behavior}: {}",
            report_json(&report)
        );
        let polls = |outcome: &str| {
            report
                .metrics
                .get(&format!("ops.poll.{outcome}"))
                .unwrap()
                .as_f64()
        };
        assert!(
            polls("ok") > 50.0 && polls("fail") + polls("info") == 0.0,
            "{behavior}"
        );
    }
}

fn run(behavior: &str, strict: bool) -> Run {
    let run = Run::script("kafka", "kafka.py", &[behavior]).nodes(1);
    run.with(|options| {
        options.sim = Some(true);
        options.strict = Some(strict);
        options.time_limit = Some(Duration::from_secs(10));
        options.rate = Some(Rate::PerSecond(100.0));
    })
}

/// Returns the causes of a short run in which two clients share the node.
fn causes(behavior: &str) -> Vec<Cause> {
    let run = run(behavior, false).with(|options| {
        options.time_limit = Some(Duration::from_secs(2));
        options.recovery = Some(Duration::from_secs(1));
        options.concurrency = Some(Concurrency::Clients(2));
        options.seed = Some(Seed(1));
    });
    run.report().causes
}

#[test]
#[ignore = "slow"]
fn mistakes_with_offsets_are_explained() {
    let mut explanations = String::new();
    for behavior in [
        "returns-length",
        "renumbers",
        "swaps",
        "exclusive",
        "ignores-start",
    ] {
        for cause in causes(behavior) {
            let text = cause.text.as_deref().unwrap_or("unexplained");
            explanations += &format!("{behavior}: {}\n{text}\n\n", cause.key);
        }
    }

    // The times depend on how many system calls the interpreter makes at startup.
    let time = regex_lite::Regex::new(r"\d+\.\d+ s\b").unwrap();
    let explanations = time.replace_all(&explanations, "[time]");
    insta::assert_snapshot!(explanations);
}

#[test]
#[ignore = "slow"]
fn other_bugs_are_not_blamed_on_offsets() {
    for behavior in [
        "loses",
        "loses-last",
        "duplicates",
        "skips",
        "returns-zero",
        "doubles",
        "reverses",
        "hides-committed",
        "omits-last",
        "finds-nothing",
    ] {
        let causes = causes(behavior);
        assert!(!causes.is_empty(), "{behavior}");
        for cause in causes {
            assert_eq!(cause.reason, None, "{behavior}");
        }
    }
}

#[test]
#[ignore = "slow"]
fn clients_continue_after_failed_assign() {
    for (behavior, validity) in [
        ("never-lists", Validity::Unknown),
        ("rarely-lists", Validity::Valid),
    ] {
        let run = run(behavior, false);
        let report = run.report();
        assert_eq!(report.validity, validity, "{}", report_json(&report));
        let count = |name| report.metrics.get(name).unwrap().as_f64();
        assert!(count("ops.assign.fail") > 5.0 && count("ops.send.ok") > 300.0);
        let files = run.files();
        let commits = files
            .messages
            .values()
            .filter(|message| message.kind == "commit_offsets");
        assert!(
            commits.count() > 20,
            "{behavior}: polls should return messages"
        );
    }
}

#[test]
#[ignore = "slow"]
fn allowed_replies_pass_strict() {
    for behavior in ["reports-zero", "null-lists", "commits-unacknowledged"] {
        let report = run(behavior, true).report();
        assert_eq!(report.validity, Validity::Valid, "{}", report_json(&report));
    }
}

#[test]
#[ignore = "slow"]
fn uncommitted_offset_is_a_protocol_violation() {
    for behavior in ["reports-seven", "reports-next"] {
        let short_run = |strict| {
            run(behavior, strict).with(|options| options.time_limit = Some(Duration::from_secs(3)))
        };
        let report = short_run(false).report();
        assert_eq!(report.validity, Validity::Valid, "{}", report_json(&report));
        assert_eq!(report.violations[0].kind.as_str(), "inconsistent-reply");
        if behavior == "reports-next" {
            assert!(
                report.violations[0]
                    .description
                    .contains("not the next one")
            );
        }
        let report = short_run(true).report();
        assert_eq!(report.validity, Validity::Invalid);
        assert_eq!(report.anomalies[0].kind, "inconsistent-reply");
    }
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn malformed_commit_reply_fails_strict() {
    let report = run("misnames-commit", true).report();
    assert_eq!(report.validity, Validity::Invalid);
    assert_eq!(report.anomalies[0].kind, "malformed-reply");

    // The operation is a poll, but the reply answers its second request.
    let text = &report.anomalies[0].text;
    assert!(text.contains("replied to commit_offsets with"), "{text}");
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn hang_names_the_request_that_the_node_received() {
    let report = run("hangs-on-list", false).report();
    let text = &report.anomalies[0].text;
    assert!(
        text.contains("unanswered was `list_committed_offsets`"),
        "{text}"
    );
}

/// Simulates `late_log.py` with about 50 logs, and a recovery that is shorter than reading them.
fn read_late_log(behavior: &str) -> Report {
    let run = Run::script("kafka", "late_log.py", &[behavior]).nodes(1);
    let run = run.with(|options| {
        options.sim = Some(true);
        options.seed = Some(Seed(1));
        options.rate = Some(Rate::PerSecond(200.0));
        options.max_writes_per_key = Some(2);
        options.rpc_timeout = Some(Duration::from_secs(1));
        options.recovery = Some(Duration::from_secs(1));
    });
    run.report()
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn final_polls_are_small_and_continue_while_they_make_progress() {
    for behavior in ["limits-lines", "returns-one", "drops-some", "lags"] {
        let report = read_late_log(behavior);
        assert_eq!(
            report.validity,
            Validity::Valid,
            "{behavior}: {:?}",
            report.anomalies
        );
    }
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn final_polls_tell_a_loss_from_a_hang_and_from_a_slow_node() {
    // Key 9 is read last, after more empty logs than fit into a poll.
    let loss = read_late_log("loses-most");
    let unseen = loss.metrics.count_of("kafka.anomalies.unseen");
    assert_eq!(unseen + 2, loss.metrics.count_of("kafka.sent"));
    assert_eq!(unseen, loss.metrics.count_of("kafka.unseen"));

    let hang = read_late_log("hangs-on-one-key");
    assert_eq!(hang.validity, Validity::Invalid, "{:?}", hang.anomalies);
    assert_eq!(hang.anomalies[0].kind, "unresponsive");
    let evidence = &hang.anomalies[0].text;
    assert!(evidence.contains("left the `poll` at 1.0"), "{evidence}");

    let slow = read_late_log("is-slow");
    assert_eq!(slow.validity, Validity::Unknown, "{:?}", slow.anomalies);
    let mut texts = slow.anomalies.iter().map(|anomaly| &anomaly.text);
    assert!(texts.any(|text| text.contains("raise --rpc-timeout")));
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn unanswered_commits_are_a_lack_of_progress() {
    let directory = tempfile::tempdir().unwrap();
    let node = nodes_directory().join("late_log.py");
    let line = "test -w kafka --sim --node-count 1 --rate 500 --time-limit 1 --seed 1 --no-store";
    let mut arguments: Vec<&str> = line.split(' ').collect();
    arguments.extend(["--bin", node.to_str().unwrap(), "--", "stops-committing"]);

    let stdout = text(&swelkie(directory.path(), &arguments).stdout);
    assert!(
        stdout.contains("no-progress: a commit_offsets never succeeded"),
        "{stdout}"
    );
}

#[test]
#[ignore = "slow"]
fn failed_assertions_show_an_example() {
    let directory = tempfile::tempdir().unwrap();
    let node = nodes_directory().join("kafka.py");
    let mut failures = String::new();
    for behavior in [
        "reports-next",
        "reports-seven",
        "commits-per-client",
        "hides-newest",
    ] {
        let mut arguments = vec!["suite", "glomers/5a consumers", "--sim", "--seed", "1"];
        arguments.extend([
            "--no-store",
            "--bin",
            node.to_str().unwrap(),
            "--",
            behavior,
        ]);
        let stdout = text(&swelkie(directory.path(), &arguments).stdout);
        assert!(
            !stdout.contains("--strict") && !stdout.contains("warning"),
            "{stdout}"
        );

        let (_, failure) = stdout.split_once("  assertion: ").expect(&stdout);
        let (failure, _) = failure.split_once("\n\n").expect(&stdout);
        let words: Vec<&str> = failure.split_whitespace().collect();
        failures += &format!("{behavior}: {}\n", words.join(" "));
    }

    let time = regex_lite::Regex::new(r"\d+\.\d+ s\b").unwrap();
    insta::assert_snapshot!(time.replace_all(&failures, "[time]"));
}

#[test]
#[ignore = "needs Go"]
fn final_polls_suit_ordinary_designs() {
    let directory = tempfile::tempdir().unwrap();
    prepare("logs.go", directory.path());
    // One poll of all logs would time out in the first run, and exceed 64 KiB in the second.
    for flags in [
        "--time-limit 5 --latency 5 --rpc-timeout 2 -- entries",
        "--time-limit 10 --max-writes-per-key 1 -- leader",
    ] {
        let line = format!(
            "test -w kafka --sim --node-count 2 --concurrency 4n --rate 1000 --seed 1 --strict \
             --no-store --bin ./node {flags}"
        );
        let output = swelkie(directory.path(), &split_words(&line));
        assert!(output.status.success(), "{}", text(&output.stdout));
    }
}
