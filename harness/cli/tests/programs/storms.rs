//! Tests of message storm detection, using external programs that never become idle.

use std::fs::File;
use std::process::Stdio;
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use swelkie::TopologyChoice;
use swelkie_checkers::Validity;
use swelkie_engine::Rate;
use swelkie_engine::storm::DEFAULT_LIMIT;
use swelkie_protocol::Seed;
use swelkie_store::report::{Report, WarningKind};

use crate::common::project::Project;
use crate::common::{
    Run, command, eventually, nodes_directory, report_json, split_words, warning_text,
};

/// Returns a run of three nodes that take `delay_ms` milliseconds to handle each message.
fn cluster(script: &str, delay_ms: &str) -> Run {
    Run::script("broadcast", script, &[delay_ms])
        .nodes(3)
        .with(|options| {
            options.topology = Some(TopologyChoice::Shape("total".parse().expect("a topology")));
            options.rate = Some(Rate::PerSecond(20.0));
            options.rpc_timeout = Some(Duration::from_secs(1));
            options.recovery = Some(Duration::from_secs(2));
            options.storm_limit = Some(500);
        })
}

/// Asserts that the run failed with a message storm, and returns the anomaly's text.
fn assert_storm(report: &Report) -> &str {
    let text = report_json(report);
    let verdict = (report.validity, report.exit_status.code());
    assert_eq!(verdict, (Validity::Invalid, 1), "{text}");
    assert_eq!(report.anomalies[0].kind, "message-storm", "{text}");
    &report.anomalies[0].text
}

#[test]
#[ignore = "slow"]
fn storm_of_slow_nodes_is_named_and_does_not_pass() {
    for delay_ms in ["2", "20"] {
        let run = cluster("storm.py", delay_ms).with(|options| options.sim = Some(true));
        let report = run.report();
        assert_ne!(report.validity, Validity::Valid, "{delay_ms} ms");
        let json = report_json(&report);
        assert!(json.contains("pass on only what is new"), "{json}");
    }
}

#[test]
#[ignore = "needs Perl"]
fn steady_traffic_is_not_a_storm() {
    for delay_ms in ["0", "2"] {
        let report = cluster("never_idle.pl", delay_ms).report();
        assert_eq!(report.validity, Validity::Valid, "{}", report_json(&report));
    }
}

fn simulated(script: &str) -> Run {
    cluster(script, "0").with(|options| {
        options.sim = Some(true);
        options.seed = Some(Seed(1));
        options.rate = Some(Rate::PerSecond(5.0));
        options.time_limit = Some(Duration::from_secs(5));
        options.storm_limit = Some(DEFAULT_LIMIT);
    })
}

#[test]
#[ignore = "slow"]
fn simulation_ends_a_storm_deterministically() {
    let runs = [0, 1].map(|_| {
        let run = simulated("storm.py");
        let report = run.report();
        // The node would exit at the end of its input, but never gets that far.
        assert!(!warning_text(&report).contains("kept working"));
        (
            assert_storm(&report).to_owned(),
            run.bytes("messages.jsonl"),
        )
    });
    assert!(runs[0] == runs[1], "the two runs differ");
    // Counts and times depend on the system calls of the installed Python version.
    let numbers = regex_lite::Regex::new(r"\(10 after [^)]*\)|\d[\d,.]*\b( [mµ]?s\b)?").unwrap();
    insta::assert_snapshot!("simulated_storm", numbers.replace_all(&runs[0].0, "#"));
}

#[test]
#[ignore = "takes minutes"]
fn nightly_endless_steady_traffic_gets_a_warning() {
    let report = simulated("never_idle.pl").report();
    assert_eq!(report.validity, Validity::Valid, "{}", report_json(&report));

    // The simulator throttles the nodes, but they have no loop of their own.
    let kinds: Vec<WarningKind> = report.warnings.iter().map(|each| each.kind).collect();
    assert!(kinds.contains(&WarningKind::HeavyTraffic), "{kinds:?}");
    assert!(!kinds.contains(&WarningKind::Throttled), "{kinds:?}");
}

#[test]
#[ignore = "slow"]
fn endless_gossip_of_throttled_nodes_is_named() {
    let run = Run::script("broadcast", "storm.py", &["0", "skip-sender"])
        .nodes(3)
        .with(|options| {
            options.sim = Some(true);
            options.seed = Some(Seed(1));
            options.topology = Some(TopologyChoice::Shape("total".parse().unwrap()));
            options.rate = Some(Rate::PerSecond(10.0));
            options.no_messages = Some(true);
            // The simulator throttles the nodes after about 200,000 messages.
            options.recovery = Some(Duration::from_secs(15));
            options.recovery_fixed = Some(true);
        });
    let warnings = warning_text(&run.report());

    assert!(warnings.contains("in the second before"), "{warnings}");
    assert!(warnings.contains("only what is new"), "{warnings}");
    assert!(!warnings.contains("system calls"), "{warnings}");
    assert!(!warnings.contains("Let your node exit"), "{warnings}");
}

#[test]
#[ignore = "slow"]
fn storm_aborts_run() {
    let run = cluster("storm.py", "0").with(|options| {
        options.time_limit = Some(Duration::from_secs(60));
        options.latency = Some(Duration::from_millis(50));
    });
    let report = run.report();
    let text = assert_storm(&report);
    assert!(report.anomalies[0].value.is_some(), "{text}");
    let zero = report
        .milestones
        .zero
        .expect("operations should have started");
    let end = report.milestones.end.since(zero);
    assert!(end < Duration::from_secs(30), "{text}");
    let journal = run.bytes("messages.jsonl").len();
    assert!(journal < 200 << 20, "{journal} bytes");
}

#[test]
#[ignore = "slow"]
fn run_terminates_without_storm_limit() {
    let run = Run::script("broadcast", "storm.py", &["0"]).with(|options| {
        options.storm_limit = Some(u64::MAX);
        options.time_limit = Some(Duration::from_secs(2));
        options.rate = Some(Rate::PerSecond(20.0));
        options.rpc_timeout = Some(Duration::from_millis(500));
        options.recovery = Some(Duration::from_millis(500));
        options.no_messages = Some(true);
    });
    let report = run.report();
    let count = |name: &str| {
        report
            .metrics
            .get(name)
            .map_or(0.0, |metric| metric.as_f64())
    };
    assert!(count("ops.count") >= 10.0, "{}", report_json(&report));
    assert_eq!(count("ops.pending"), 0.0, "{}", report_json(&report));
    assert_ne!(
        report
            .anomalies
            .first()
            .map(|anomaly| anomaly.kind.as_str()),
        Some("message-storm")
    );
}

#[test]
#[ignore = "slow"]
fn detects_storms_in_counters() {
    let run = Run::script("g-counter", "storm.py", &["0"])
        .nodes(3)
        .with(|options| {
            options.sim = Some(true);
            options.seed = Some(Seed(1));
            options.storm_limit = Some(100);
        });
    assert_storm(&run.report());
}

#[test]
#[ignore = "slow"]
fn simulation_ends_a_storm_during_a_fault() {
    let run = simulated("storm.py").schedule("fault = [{ kind = 'loss', probability = '1%' }]");
    let report = run.report();
    assert_storm(&report);
    assert_eq!(report.milestones.healed, None);
}

#[test]
#[ignore = "slow"]
fn waiting_for_an_unreachable_peer_is_not_a_storm() {
    for (workload, fault, validity) in [
        ("g-counter", "kind = 'partition'", Validity::Valid),
        ("g-counter", "kind = 'hold'", Validity::Valid),
        ("g-counter", "kind = 'pause'", Validity::Valid),
        ("g-set", "kind = 'kill', forever = true", Validity::Unknown),
    ] {
        let schedule = format!("fault = [{{ {fault}, targets = 'n2', at = '1s' }}]");
        let run = Run::script(workload, "gathering.py", &[workload])
            .nodes(3)
            .schedule(&schedule)
            .with(|options| {
                options.sim = Some(true);
                options.seed = Some(Seed(1));
                options.rate = Some(Rate::PerSecond(50.0));
                options.time_limit = Some(Duration::from_secs(4));
                options.latency = Some(Duration::from_millis(50));
                options.rpc_timeout = Some(Duration::from_secs(1));
                options.recovery = Some(Duration::from_secs(2));
                options.storm_limit = Some(100);
            });
        let report = run.report();
        assert_eq!(report.validity, validity, "{fault}: {}", report.headline);
    }
}

#[test]
#[ignore = "slow"]
fn reads_that_time_out_on_a_slow_network_are_no_storm() {
    for workload in ["g-counter", "g-set"] {
        let run = Run::script(workload, "gathering.py", &[workload])
            .nodes(3)
            .with(|options| {
                options.sim = Some(true);
                options.seed = Some(Seed(1));
                options.rate = Some(Rate::PerSecond(2.0));
                options.time_limit = Some(Duration::from_secs(1));
                options.latency = Some(Duration::from_millis(300));
                options.rpc_timeout = Some(Duration::from_millis(500));
                options.recovery = Some(Duration::ZERO);
                options.storm_limit = Some(500);
            });
        let report = run.report();
        assert_eq!(report.validity, Validity::Unknown, "{}", report.headline);
        assert!(!warning_text(&report).contains("storm"), "{workload}");
    }
}

#[test]
#[ignore = "slow"]
fn slow_simulation_shows_its_traffic_once() {
    // Each value bounces back and forth between the two nodes, and the run would take hours.
    let project = Project::new();
    let line = "test -w broadcast --builtin flood-forever --sim --node-count 2 --latency 1 \
                --rate 1 --time-limit 100h --seed 1 --no-messages --no-report";
    let mut child = command(project.root(), &split_words(line))
        .stdout(Stdio::null())
        .stderr(File::create(project.path("stderr")).unwrap())
        .spawn()
        .unwrap();
    eventually("the note", || {
        project.read("stderr").contains("only what is new")
    });
    kill_process(Pid::from_child(&child), Signal::INT).unwrap();
    child.wait().unwrap();

    let progress = project.read("stderr");
    assert_eq!(progress.matches("A typical one").count(), 1, "{progress}");
}

#[test]
#[ignore = "slow"]
fn slow_simulation_shows_its_writes_to_stderr_once() {
    // The note is due after some real time, so the run goes on until the test ends it.
    let project = Project::new();
    let line = "test -w echo --sim --node-count 1 --time-limit 100h --seed 1 --no-report --bin";
    let mut child = command(project.root(), &split_words(line))
        .arg(nodes_directory().join("logging_echo.py"))
        .args(["--", "pieces"])
        .stdout(Stdio::null())
        .stderr(File::create(project.path("stderr")).unwrap())
        .spawn()
        .unwrap();
    eventually("the note", || {
        project.read("stderr").contains("format each line")
    });
    kill_process(Pid::from_child(&child), Signal::INT).unwrap();
    child.wait().unwrap();

    let progress = project.read("stderr");
    assert!(progress.contains("n0, which has logged"), "{progress}");
    let notes = progress.matches("have been writes to stderr").count();
    assert_eq!(notes, 1, "{progress}");
}
