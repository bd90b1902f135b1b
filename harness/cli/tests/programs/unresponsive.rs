//! Recovery, and the verdict on nodes that do not answer.

use std::fs::{self, File};
use std::time::Duration;

use swelkie_checkers::Validity;
use swelkie_checkers::excuses::CircumstanceKind;
use swelkie_engine::Rate;
use swelkie_protocol::Seed;
use swelkie_store::report::Report;

use crate::common::project::Project;
use crate::common::{
    Run, command, eventually, nodes_directory, report_json, split_words, text, with_enough_time,
};

fn simulated(workload: &str, script: &str, arguments: &[&str]) -> Run {
    Run::script(workload, script, arguments).with(|options| {
        options.sim = Some(true);
        options.seed = Some(Seed(1));
        options.rate = Some(Rate::PerSecond(40.0));
        options.rpc_timeout = Some(Duration::from_millis(500));
        options.recovery = Some(Duration::from_secs(10));
    })
}

fn unresponsive(arguments: &[&str]) -> Run {
    simulated("echo", "unresponsive.py", arguments).nodes(2)
}

fn assert_verdict(run: &Run, validity: Validity, causes: &[&str]) -> Report {
    let report = run.report();
    let keys: Vec<&str> = report.causes.iter().map(|cause| &*cause.key).collect();
    assert_eq!(
        (report.validity, &*keys),
        (validity, causes),
        "{}",
        report_json(&report)
    );
    report
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn node_is_probed_until_recovery_ends() {
    assert_verdict(&unresponsive(&["recovers"]), Validity::Valid, &[]);
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn reply_from_another_node_counts() {
    assert_verdict(&unresponsive(&["forwards"]), Validity::Valid, &[]);
}

#[test]
#[ignore = "slow"]
fn follower_that_responds_to_peers_is_excused() {
    for pongs in ["tagged", "untagged", "sparse", "wrapped"] {
        let run = unresponsive(&["responds", pongs, "follower"]);
        let report = assert_verdict(&run, Validity::Unknown, &["unresponsive"]);
        assert_eq!(
            report.anomalies[0].excuse,
            Some(CircumstanceKind::RespondsToPeers)
        );
    }
}

#[test]
#[ignore = "slow"]
fn node_that_has_served_with_its_peers_is_no_follower() {
    // With this seed, n1 gets its first request before n0 has answered its last one.
    let run = unresponsive(&["responds"]).with(|options| options.seed = Some(Seed(3)));
    let report = assert_verdict(&run, Validity::Invalid, &["unresponsive"]);
    assert_eq!(report.anomalies[0].excuse, None);
}

#[test]
#[ignore = "slow"]
fn timer_only_node_is_unresponsive() {
    for mode in ["ignores", "stops"] {
        for pongs in ["tagged", "untagged", "wrapped"] {
            assert_verdict(
                &unresponsive(&[mode, pongs, "follower"]),
                Validity::Invalid,
                &["unresponsive"],
            );
        }
    }
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn traceback_of_unresponsive_node_is_quoted() {
    for sim in [true, false] {
        let attempt = |time_limit| {
            let run = unresponsive(&["panics"]).with(|options| {
                options.sim = Some(sim);
                options.time_limit = Some(time_limit);
                options.recovery = Some(Duration::from_secs(1));
            });
            run.report()
        };
        // The node panics at its fourth request. On a busy machine, earlier ones can time out.
        let report = with_enough_time(Duration::from_secs(1), attempt, |report| {
            let first = report.anomalies.first();
            first.is_some_and(|anomaly| anomaly.text.contains("ValueError"))
        });

        // In real time, the timer of n0 can happen to fire just after each ping from its peer.
        let anomaly = &report.anomalies[0];
        assert!(
            anomaly.kind == "unresponsive" && (!sim || anomaly.excuse.is_none()),
            "{}",
            report_json(&report)
        );
        let text = &report.anomalies[0].text;
        assert!(
            text.contains("ValueError: worker") && !text.contains('\x07'),
            "{text}"
        );
    }
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn node_that_stops_reading_is_shown_its_last_line() {
    let evidence = |mode| {
        let run = simulated("echo", "polling_echo.py", &[mode]).nodes(1);
        let mut report = assert_verdict(&run, Validity::Invalid, &["unresponsive"]);
        report.anomalies.remove(0).text
    };

    // The first line is `init`, and the client's requests are numbered from 1.
    let deaf = evidence("deaf");
    let mut lines = deaf
        .lines()
        .skip_while(|line| !line.contains("stopped reading its stdin"));
    let last_line: serde_json::Value = serde_json::from_str(lines.nth(1).expect(&deaf)).unwrap();
    assert_eq!(last_line["body"]["msg_id"], 2, "{deaf}");

    let ignores = evidence("ignores");
    assert!(!ignores.contains("stopped reading"), "{ignores}");
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn discarded_reply_is_quoted_first() {
    let report = |mode| {
        let run = simulated("broadcast", "garbled.py", &[mode]).nodes(1);
        run.report()
    };
    for (mode, quote) in [
        ("quoted", r#""body": "{"#),
        ("misrouted", "client"),
        ("unfinished", "newline"),
    ] {
        let report = report(mode);
        let cause = &report.causes[0];
        let text = cause.description(&report.anomalies);
        assert_eq!(cause.key, "unresponsive/discarded-reply", "{mode}: {text}");
        assert!(text.lines().next().unwrap().contains(quote), "{text}");
        assert!(report.violations.iter().all(|each| each.quoted), "{mode}");
    }

    // This node also wrote to stdout while it was working.
    assert_eq!(report("chatty").causes[0].key, "unresponsive");
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn wrong_in_reply_to_is_shown_beside_the_expected_one() {
    let run = simulated("broadcast", "garbled.py", &["stale-id"]).nodes(1);
    let report = assert_verdict(&run, Validity::Invalid, &["topology-timeout"]);
    let text = &report.anomalies[0].text;
    assert!(
        text.starts_with("n0 sent `topology_ok` with `in_reply_to` 1; expected 2,"),
        "{text}"
    );
}

#[test]
#[ignore = "slow"]
fn busy_waiting_is_noted_once() {
    let node = nodes_directory().join("polling_echo.py");
    for (mode, expected) in [("polls", 1), ("clock", 1), ("blocks", 0)] {
        // The note comes with the progress, which is updated in real time. The run therefore goes on
        // until the test ends it.
        let project = Project::new();
        let line = "test -w echo --sim --node-count 1 --time-limit 1000000 --seed 1 --bin";
        let mut child = command(project.root(), &split_words(line))
            .arg(&node)
            .args(["--", mode])
            .stderr(File::create(project.path("stderr")).unwrap())
            .spawn()
            .unwrap();
        let notes = || project.read("stderr").matches("busy-waiting").count();
        let events = || {
            let history = fs::read_to_string(project.path("store/latest/history.jsonl"));
            history.map_or(0, |history| history.lines().count())
        };

        // That many events take about ten seconds of virtual time.
        eventually("the note, or many operations", || {
            notes() > 0 || events() > 100
        });
        // The history is written with each update of the progress, which could repeat the note.
        for _ in 0..2 {
            let before = events();
            eventually("another update", || events() > before);
        }
        child.kill().unwrap();
        child.wait().unwrap();

        assert_eq!(notes(), expected, "{mode}: {}", project.read("stderr"));
    }
}

#[test]
#[ignore = "slow"]
fn failed_final_reads_are_retried() {
    for workload in [
        "broadcast",
        "g-set",
        "pn-counter",
        "kafka",
        "txn-list-append",
    ] {
        // Error 11 is definite; error 13 is not.
        for (code, fixed) in [("11", true), ("13", true), ("13", false)] {
            let run = simulated(workload, "flaky_reads.py", &[workload, code])
                .nodes(1)
                .with(|options| options.recovery_fixed = Some(fixed));
            assert_verdict(&run, Validity::Valid, &[]);
            let history = text(&run.bytes("history.jsonl"));
            let last: serde_json::Value =
                serde_json::from_str(history.lines().last().unwrap()).unwrap();
            assert_eq!(
                last["type"], "ok",
                "{workload}, error {code}, fixed: {fixed}"
            );
        }
    }
}
