//! The stacks of unresponsive nodes. Each node under `nodes/deadlock` fails to release a lock.

use std::time::Duration;

use swelkie_checkers::Validity;
use swelkie_engine::Rate;
use swelkie_protocol::Seed;
use swelkie_store::report::Report;

use crate::common::project::Project;
use crate::common::{PATIENCE, Run, quoted_node, report_json, runtimes, text, with_enough_time};

/// A script that runs its arguments as a child process.
const WRAPPER: [&str; 4] = ["/bin/sh", "-c", "\"$@\"; exit $?", "wrapper"];

/// The shortest timeout for requests.
const TIMEOUT: Duration = Duration::from_millis(200);

#[derive(Clone, Copy)]
enum Clock {
    Real,
    Virtual,
}

/// Creates a run of one node, which `command` starts behind a wrapper script.
fn wrapped_run(command: &[String], clock: Clock, timeout: Duration) -> Run {
    Run::program("echo", &command[0], &command[1..])
        .nodes(1)
        .operations(5)
        .with(|options| {
            options.sim = Some(matches!(clock, Clock::Virtual));
            options.wrap = Some(WRAPPER.map(Into::into).to_vec());
            options.seed = Some(Seed(1));
            options.rate = Some(Rate::PerSecond(40.0));
            options.time_limit = Some(Duration::from_secs(1));
            options.init_timeout = Some(PATIENCE);
            options.rpc_timeout = Some(timeout);
            options.recovery = Some(timeout);
        })
}

/// Returns the text of the only anomaly, which must be `unresponsive`.
fn only_anomaly(report: &Report) -> &str {
    let kinds: Vec<&str> = report.anomalies.iter().map(|it| it.kind.as_str()).collect();
    assert_eq!(kinds, ["unresponsive"], "{}", report_json(report));
    assert_eq!(report.validity, Validity::Invalid);
    assert!(report.violations.is_empty(), "{}", report_json(report));
    &report.anomalies[0].text
}

/// Asserts that the first stack that is quoted for the node in `source` starts with `expected`.
fn assert_first_stack(source: &str, clock: Clock, expected: &[&str]) {
    let directory = tempfile::tempdir().unwrap();
    let command = runtimes::prepare(source, directory.path());
    let attempt = |timeout| {
        let run = wrapped_run(&command, clock, timeout);
        (run.report(), run)
    };
    // Before it hangs, the node must answer in time. A late reply is a violation.
    let (report, run) = with_enough_time(TIMEOUT, attempt, |(report, _)| {
        report.metrics.count_of("ops.ok") > 0 && report.violations.is_empty()
    });

    let anomaly = only_anomaly(&report);
    let first_stack: Vec<&str> = anomaly
        .lines()
        .skip_while(|line| !line.ends_with("threads:"))
        .skip(1)
        .take(expected.len())
        .map(str::trim)
        .collect();
    assert_eq!(first_stack, expected, "{anomaly}");
    assert!(text(&run.bytes("nodes/n0.stacks.txt")).contains("handle"));
    assert!(!text(&run.bytes("nodes/n0.stderr.log")).contains("handle"));
}

const PYTHON_STACK: [&str; 1] = ["handle at node.py:11: lock.acquire()"];

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs the Linux hardening")]
fn python_shows_the_lock() {
    assert_first_stack("deadlock/node.py", Clock::Real, &PYTHON_STACK);
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn simulated_python_shows_the_lock() {
    assert_first_stack("deadlock/node.py", Clock::Virtual, &PYTHON_STACK);
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn node_that_ignores_one_kind_of_request_shows_the_lock() {
    let run = Run::script("g-counter", "deadlock/adds.py", &[])
        .nodes(3)
        .with(|options| {
            options.sim = Some(true);
            options.seed = Some(Seed(1));
            options.rate = Some(Rate::PerSecond(40.0));
            options.time_limit = Some(Duration::from_secs(2));
            options.recovery = Some(Duration::from_secs(1));
        });
    let report = run.report();

    // The stuck node comes before the wrong sums, which it may have caused.
    let anomaly = &report.anomalies[0];
    assert_eq!(
        anomaly.kind,
        "stopped-answering",
        "{}",
        report_json(&report)
    );
    assert!(
        anomaly
            .text
            .contains("handle at adds.py:15: lock.acquire()"),
        "{}",
        anomaly.text
    );
}

/// Asserts that a cluster in which every node leaks its lock for adds shows that lock.
fn assert_hung_cluster_shows_the_lock(clock: Clock, expected: Validity) {
    let attempt = |timeout| {
        let run = Run::script("g-set", "deadlock/all_nodes.py", &[]).nodes(2);
        let run = run.operations(24).with(|options| {
            options.sim = Some(matches!(clock, Clock::Virtual));
            options.seed = Some(Seed(1));
            options.rate = Some(Rate::PerSecond(100.0));
            options.init_timeout = Some(PATIENCE);
            options.rpc_timeout = Some(timeout);
            options.recovery = Some(timeout);
        });
        run.report()
    };
    // A late reply is a violation.
    let report = with_enough_time(TIMEOUT, attempt, |report| report.violations.is_empty());

    assert_eq!(report.validity, expected, "{}", report_json(&report));
    let anomaly = &report.anomalies[0];
    assert_eq!(anomaly.kind, "no-progress", "{}", report_json(&report));
    let lock = "handle at all_nodes.py:21: lock.acquire()";
    assert!(anomaly.text.contains(lock), "{}", anomaly.text);
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn simulated_cluster_that_hangs_shows_the_lock() {
    assert_hung_cluster_shows_the_lock(Clock::Virtual, Validity::Invalid);
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs the Linux hardening")]
fn cluster_that_hangs_shows_the_lock() {
    assert_hung_cluster_shows_the_lock(Clock::Real, Validity::Unknown);
}

#[test]
#[ignore = "needs Go"]
fn go_shows_the_lock() {
    let expected = [
        "sync.(*Mutex).Lock",
        "main.handle at node.go:22: mutex.Lock()",
    ];
    for clock in [Clock::Real, Clock::Virtual] {
        assert_first_stack("deadlock/node.go", clock, &expected);
    }
}

#[test]
#[ignore = "needs Java"]
fn java_shows_the_lock() {
    let expected = [
        "java.util.concurrent.locks.ReentrantLock.lock",
        "Node.handle at Node.java:19",
    ];
    for clock in [Clock::Real, Clock::Virtual] {
        assert_first_stack("deadlock/Node.java", clock, &expected);
    }
}

#[test]
fn unknown_runtime_is_not_signaled() {
    let script = r#"trap 'echo signaled >&2' QUIT ABRT
        read init
        echo '{"src":"n0","dest":"c0","body":{"type":"init_ok","in_reply_to":1}}'
        while read request; do :; done"#;
    let run = wrapped_run(
        &["/bin/sh", "-c", script].map(String::from),
        Clock::Real,
        TIMEOUT,
    );
    let report = run.report();

    assert_eq!(report.anomalies[0].kind, "unresponsive");
    assert!(!report.anomalies[0].text.contains("stacks"));
    assert_eq!(text(&run.bytes("nodes/n0.stderr.log")), "");
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn partial_hang_is_told_once_and_without_doubt() {
    let project = Project::new();
    let texts = |node: &str, flags: &str| {
        let node = quoted_node(node);
        let run = project.run(&format!(
            "test --sim --seed 1 --node-count 1 --no-store --json --bin {node} {flags}"
        ));
        let text = run.json()["anomalies"].to_string();
        assert!(text.contains("no-progress"), "{text}");
        assert!(!text.contains("too soon"), "{text}");
        assert!(!text.contains("stopped answering"), "{text}");
        assert_eq!(text.matches("innermost call first").count(), 1, "{text}");
        text
    };

    texts(
        "locked_log.py",
        "-w kafka --rate 100 --concurrency 2n --time-limit 2 -- 1",
    );
    let text = texts(
        "stalling.py",
        "-w g-set --time-limit 3 -- --out 1 9999 --only read --silent",
    );
    assert!(text.contains("until it answered `add`"), "{text}");
}
