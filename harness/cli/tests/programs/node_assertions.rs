//! Assertions that nodes report on stderr or through an Antithesis SDK.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use serde_json::Value;
use swelkie_checkers::Validity;
use swelkie_drivers::traced;
use swelkie_store::report::Report;

use crate::common::warning_text;
use crate::common::{Run, nodes_directory, report_json, swelkie, text, with_enough_time};

/// The arguments that make `asserting.py` report on stderr, and in the Antithesis file.
const CHANNELS: [&str; 2] = ["stderr", "sdk"];
const KILL: &str = "[[fault]]\nkind = 'kill'\ntargets = 'n0'\nat = '50ms'\nfor = '50ms'";

/// Returns the values of `RunSpec::sim` that this platform supports.
fn modes() -> &'static [bool] {
    if traced::is_available() {
        &[false, true]
    } else {
        &[false]
    }
}

fn configure(run: Run, sim: bool) -> Run {
    run.nodes(1).patient().with(|options| {
        options.sim = Some(sim);
        options.strict = Some(true);
        options.time_limit = Some(Duration::from_millis(300));
    })
}

fn asserting(arguments: &[&str], sim: bool) -> Run {
    configure(Run::script("echo", "asserting.py", arguments), sim)
}

/// Runs a subcommand on `asserting.py` in `directory`. Returns its exit status and stdout.
fn run_command(directory: &Path, arguments: &str, mode: &str) -> (Option<i32>, String) {
    let node = nodes_directory().join("asserting.py");
    let mut arguments: Vec<&str> = arguments.split(' ').collect();
    arguments.extend(["-w", "echo", "--seed", "1", "--bin", node.to_str().unwrap()]);
    arguments.extend(["--time-limit", "0.3", "--", mode]);
    let output = swelkie(directory, &arguments);
    (output.status.code(), text(&output.stdout))
}

/// Asserts that the run is invalid, and that its first cause is the assertion with this slug.
#[track_caller]
fn assert_fails(report: &Report, slug: &str) {
    let cause = report.causes.first().map(|cause| &*cause.key);
    let expected = format!("node-assertion/{slug}");
    let json = report_json(report);
    assert_eq!(
        (report.exit_status.code(), cause),
        (1, Some(&*expected)),
        "{json}"
    );
}

#[test]
fn agree_spans_nodes() {
    for &sim in modes() {
        asserting(&["leaders"], sim).report().assert_valid();
        let report = asserting(&["leaders"], sim).nodes(2).report();
        assert_fails(&report, "one-leader-per-term");
        assert_eq!(report.causes.len(), 1);
        let evidence = report.assertions[0].evidence.iter();
        let mut values: Vec<_> = evidence.map(|e| (&*e.node, e.value.as_deref())).collect();
        values.sort_unstable();
        assert_eq!(values, [("n0", Some("\"n0\"")), ("n1", Some("\"n1\""))]);
    }
}

#[test]
fn agree_spans_restarts() {
    for &sim in modes() {
        let report = asserting(&["amnesia"], sim).schedule(KILL).report();
        assert_fails(&report, "stable-vote");
        let evidence = report.assertions[0].evidence.iter();
        assert!(evidence.map(|evidence| evidence.incarnation).eq([0, 1]));
    }
}

#[test]
fn unterminated_lines_survive_kill_and_wipe() {
    for &sim in modes() {
        for channel in CHANNELS {
            let run = asserting(&["killed", channel], sim).schedule(KILL);
            let report = run.with(|options| options.wipe = Some(true)).report();
            assert_fails(&report, "restarted");
            let assertion = &report.assertions[0];
            assert_eq!((assertion.failed, assertion.passed), (1, 1), "{channel}");
            assert_eq!(assertion.evidence[0].incarnation, 0);
        }
    }
}

#[test]
fn failure_precedes_crash() {
    for &sim in modes() {
        for channel in CHANNELS {
            assert_fails(&asserting(&["crash", channel], sim).report(), "healthy");
        }
    }
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn failure_during_shutdown_counts() {
    for channel in CHANNELS {
        let report = asserting(&["shutdown", channel], true).report();
        assert_fails(&report, "clean-shutdown");
    }
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn replay_waits_as_long_for_the_exit_as_its_run_did() {
    let directory = tempfile::tempdir().unwrap();
    let run = |arguments: &str| run_command(directory.path(), arguments, "shutdown").0;
    assert_eq!(run("test --sim --node-count 1 --keep none"), Some(1));
    assert_eq!(run("test --sim --node-count 1"), Some(1));
    let is_replay_identical = || swelkie(directory.path(), &["replay"]).status.success();
    assert!(is_replay_identical());

    // Earlier releases waited for 200 ms, and did not record that.
    assert_eq!(
        run("test --sim --node-count 1 --shutdown-timeout 200ms"),
        Some(0)
    );
    let path = directory.path().join("store/latest/results.json");
    let mut results: Value = serde_json::from_slice(&fs::read(&path).unwrap()).unwrap();
    let spec = results["spec"].as_object_mut().unwrap();
    spec.remove("shutdown-timeout").unwrap();
    fs::write(&path, results.to_string()).unwrap();
    assert!(is_replay_identical());
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn hunt_waits_as_long_for_the_exit_as_a_test_does() {
    let directory = tempfile::tempdir().unwrap();
    let hunt = "hunt --node-count 1 --stress-count 1 --fail-fast --budget 1m --no-report";
    let (status, stdout) = run_command(directory.path(), hunt, "shutdown");
    assert_eq!(status, Some(1), "{stdout}");
    assert!(stdout.contains("clean shutdown"), "{stdout}");
}

#[test]
fn failure_counts_without_log_file() {
    let directory = tempfile::tempdir().unwrap();
    let (status, stdout) = run_command(directory.path(), "test --no-store --node-count 1", "two");
    assert_eq!(status, Some(1), "{stdout}");
}

#[test]
#[ignore = "slow"]
fn long_lines_are_never_valid() {
    let &sim = modes().last().unwrap();
    assert_fails(&asserting(&["large"], sim).report(), "small");
    let report = asserting(&["huge"], sim).report();
    assert_eq!(report.validity, Validity::Unknown);
    assert_eq!(report.anomalies[0].kind, "unchecked-node-assertions");
}

#[test]
fn silent_node_reports_on_time() {
    for &sim in modes() {
        for channel in CHANNELS {
            let attempt = |time_limit| {
                let run = asserting(&["timer", channel], sim).with(|options| {
                    options.rate = Some(swelkie_engine::Rate::PerSecond(0.0));
                    options.time_limit = Some(time_limit);
                });
                run.report()
            };
            let is_reported_before_the_end = |report: &Report| {
                let time = report.anomalies.first().and_then(|anomaly| anomaly.time);
                time.is_some_and(|time| time < report.milestones.end.nanos())
            };
            let report =
                with_enough_time(Duration::from_secs(1), attempt, is_reported_before_the_end);
            assert_fails(&report, "on-time");
            assert!(is_reported_before_the_end(&report), "{channel}");
            if sim {
                let zero = report.milestones.zero.unwrap().nanos();
                let time = report.anomalies[0].time.unwrap();
                // The node's timer starts with `init`, 10 ms before the operations.
                assert_eq!((time - zero) / 10_000_000, 29, "{channel}");
            }
        }
    }
}

#[test]
fn banner_is_not_a_violation() {
    let report = asserting(&["coverage", "sdk"], false).report();
    report.assert_valid();
    assert!(report.violations.is_empty(), "{}", report_json(&report));
    assert_eq!(report.assertions.len(), 4);
}

#[test]
fn own_antithesis_file_is_kept_and_reported() {
    let run = asserting(&["two", "sdk"], false);
    let file = run.directory().join("own.jsonl");
    let run = run.with(|options| {
        let variable = swelkie::Variable::new("ANTITHESIS_SDK_LOCAL_OUTPUT", &file);
        options.env = Some(vec![variable]);
    });
    let warnings = warning_text(&run.report());
    assert!(warnings.contains("were not checked"), "{warnings}");
    assert_eq!(std::fs::read_to_string(file).unwrap().lines().count(), 2);
}

#[test]
fn suite_lists_what_no_test_covered() {
    let directory = tempfile::tempdir().unwrap();
    let node = nodes_directory().join("asserting.py");
    let suite = format!(
        "[defaults]\nworkload = 'echo'\ntime-limit = '300ms'\nbin = {node:?}\nargs = ['coverage']\n\
         [[test]]\nname = 'one'\nnode-count = 1\n\
         [[test]]\nname = 'two'\nnode-count = 2\n"
    );
    std::fs::write(directory.path().join("suite.toml"), suite).unwrap();
    let output = swelkie(directory.path(), &["suite", "suite.toml", "--seed", "1"]);
    let stdout = text(&output.stdout);
    let gaps: Vec<&str> = stdout
        .lines()
        .filter(|line| line.contains("never"))
        .collect();
    let expected = ["warning: assertions never true in 2 runs: `is n9`"];
    assert_eq!(gaps, expected, "{stdout}{}", text(&output.stderr));
}

#[test]
#[ignore = "slow"]
fn hunt_finds_each_name() {
    let directory = tempfile::tempdir().unwrap();
    let arguments = "hunt --json --node-count 1 --fail-fast";
    let (status, stdout) = run_command(directory.path(), arguments, "two");
    assert_eq!(status, Some(1), "{stdout}");
    let json: Value = serde_json::from_str(&stdout).unwrap();
    let findings = json["findings"].as_array().unwrap().iter();
    let causes: Vec<&str> = findings.map(|f| f["cause"].as_str().unwrap()).collect();
    assert_eq!(causes.len(), 2, "{causes:?}");
    assert_eq!(causes[0], "node-assertion/first");
    assert!(causes[1].starts_with("node-assertion/second-a-b."));
}

#[test]
#[ignore = "needs the PyPI package `antithesis`"]
fn real_python_sdk() {
    let python = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../target/exports-venv/bin/python");
    let node = nodes_directory().join("antithesis_node.py");
    let directory = tempfile::tempdir().unwrap();
    let catalog = directory.path().join("catalog.json");
    let mut scan = Command::new(&python);
    scan.args(["-m", "antithesis.catalog"]).arg(&node);
    let scanned = scan.arg("-o").arg(&catalog).output();
    let scanned = scanned.expect("failed to start Python; run .ci/install");
    assert!(scanned.status.success(), "{}", text(&scanned.stderr));
    let run = |argument: &str, sim| {
        let spec = swelkie::RunSpec::builder("echo")
            .bin(&python)
            .args([&node])
            .args([argument])
            .env("ANTITHESIS_ASSERTION_CATALOG", &catalog);
        configure(Run::new(spec), sim).report()
    };
    for &sim in modes() {
        let report = run("correct", sim);
        report.assert_valid();
        let all = report.assertions.iter();
        let gaps = all.filter(|assertion| assertion.is_covered() == Some(false));
        let gaps: Vec<&str> = gaps.map(|assertion| &*assertion.name).collect();
        assert_eq!(
            gaps,
            [
                "unknown request is harmless",
                "null echo",
                "unknown request"
            ]
        );

        let report = run("buggy", sim);
        let failed = report
            .anomalies
            .iter()
            .map(|found| found.assertion.as_deref());
        let mut failed: Vec<_> = failed.collect();
        failed.sort_unstable();
        assert_eq!(failed, ["bug", "bug is harmless", "not buggy"].map(Some));
        assert!(report_json(&report).contains(r#"\"answer\""#));
    }
}
