//! Recovery, and the verdict on nodes that do not answer.

use std::time::Duration;

use swelkie_checkers::Validity;
use swelkie_checkers::excuses::CircumstanceKind;
use swelkie_engine::Rate;
use swelkie_protocol::Seed;
use swelkie_store::report::Report;

use crate::common::{Run, nodes_directory, report_json, swelkie, text};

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
fn node_that_responds_to_peers_is_excused() {
    for pongs in ["tagged", "untagged", "sparse", "wrapped"] {
        let run = unresponsive(&["responds", pongs]);
        let report = assert_verdict(&run, Validity::Unknown, &["unresponsive"]);
        assert_eq!(
            report.anomalies[0].excuse,
            Some(CircumstanceKind::RespondsToPeers)
        );
    }
}

#[test]
#[ignore = "slow"]
fn timer_only_node_is_unresponsive() {
    for mode in ["ignores", "stops"] {
        for pongs in ["tagged", "untagged", "wrapped"] {
            assert_verdict(
                &unresponsive(&[mode, pongs]),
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
        let run = unresponsive(&["panics"]).with(|options| {
            options.sim = Some(sim);
            options.time_limit = Some(Duration::from_secs(2));
            options.recovery = Some(Duration::from_secs(1));
        });
        let report = run.report();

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
fn busy_waiting_is_noted_once() {
    let directory = tempfile::tempdir().unwrap();
    let node = nodes_directory().join("polling_echo.py");
    // The note comes with the progress, so the runs that poll must take some real time.
    for (mode, expected) in [("polls", 1), ("clock", 1), ("blocks", 0)] {
        let command = format!(
            "test -w echo --sim --node-count 2 --time-limit 10 --seed 1 --no-report --bin {} -- {mode}",
            node.display()
        );
        let output = swelkie(directory.path(), &Vec::from_iter(command.split(' ')));
        let stderr = text(&output.stderr);
        assert!(output.status.success(), "{mode}: {stderr}");
        assert_eq!(
            stderr.matches("busy-waiting").count(),
            expected,
            "{mode}: {stderr}"
        );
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
