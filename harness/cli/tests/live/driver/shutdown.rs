//! Tests of the shutdown sequence: the end of input, SIGTERM and SIGKILL.

use std::fs;
use std::time::Duration;

use swelkie_engine::{Input, ProcessId, ProcessInput};
use swelkie_protocol::Time;

use super::script::*;
use crate::common::{PATIENCE, with_enough_time};

/// The first duration to try for a shutdown timeout that has to expire.
const SHORT: Duration = Duration::from_millis(400);

/// Runs a script until it prints a line, and then shuts it down with this timeout.
fn shut_down(script: &str, timeout: Duration) -> Outcome {
    let core = scripted(|engine: &mut Engine, _: Time, input: &Input| {
        if let Input::Process(_, ProcessInput::Line(_)) = input {
            engine.finish();
        }
    });
    run_core(core, vec![sh(script)], |settings| {
        settings.shutdown_timeout = timeout;
    })
}

/// Returns what the script has written to the file `out` in its data directory.
fn written(outcome: &Outcome) -> String {
    fs::read_to_string(outcome.dir.path().join("nodes/n0/data/out")).unwrap_or_default()
}

/// Returns the time that the shutdown took.
fn duration(outcome: &Outcome) -> Duration {
    outcome.shutdown_time - outcome.report.finished
}

/// Asserts that a script has written `expected` by the end of its shutdown. `script` receives the
/// shutdown timeout in seconds.
#[track_caller]
fn assert_has_time_to_write(expected: &str, script: impl Fn(f64) -> String) -> Outcome {
    let outcome = with_enough_time(
        SHORT,
        |timeout| shut_down(&script(timeout.as_secs_f64()), timeout),
        |outcome| written(outcome) == expected,
    );
    assert_eq!(written(&outcome), expected);
    outcome
}

#[test]
fn shutdown_returns_once_nodes_exit() {
    let outcome = shut_down("echo ready; exec cat", PATIENCE);
    assert_eq!(outcome.report.survivors, []);
    assert!(duration(&outcome) < PATIENCE / 2);
}

#[test]
fn node_has_time_to_exit_after_its_input_ends() {
    let outcome = shut_down("echo ready; cat; sleep 0.5; echo saved > out", PATIENCE);
    assert_eq!(written(&outcome), "saved\n");
    assert!(duration(&outcome) < PATIENCE / 2);
}

#[test]
fn program_can_handle_sigterm_after_its_wrapper_has_died() {
    let script = r#"sh -c 'trap "sleep 0.1; echo log >&2; echo saved > out; exit" TERM
        echo ready; sleep 1000 & wait'; exit"#;
    let outcome = assert_has_time_to_write("saved\n", |_| script.to_owned());
    assert_eq!(outcome.report.survivors, [ProcessId(0)]);
}

#[test]
fn wait_is_extended_while_a_node_writes_files() {
    assert_has_time_to_write("123456", |timeout| {
        let pause = timeout / 4.0;
        format!("echo ready; cat; for i in 1 2 3 4 5 6; do sleep {pause}; printf $i >> out; done")
    });
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs the Linux hardening")]
fn hardened_wait_is_extended_for_a_wrapper_that_outlives_its_program() {
    // Like a profiler, the wrapper then works without starting another process.
    assert_has_time_to_write("saved", |timeout| {
        format!(
            r#"exec python3 -c 'import subprocess, time
subprocess.run(["sh", "-c", "echo ready; exec cat"])
time.sleep(1.5 * {timeout})
open("out", "w").write("saved")'"#
        )
    });
}

#[test]
fn wait_is_not_extended_for_a_node_that_keeps_sending() {
    let script = "while :; do echo gossip; echo state >> out; sleep 0.01; done";
    let attempt = |timeout| {
        let outcome = shut_down(script, timeout);
        assert_eq!(outcome.report.survivors, [ProcessId(0)]);
        duration(&outcome).div_duration_f64(timeout)
    };

    // An extended wait would last for five timeouts.
    let timeouts = with_enough_time(SHORT, attempt, |&timeouts| timeouts < 4.0);
    assert!(timeouts < 4.0, "{timeouts}");
}
