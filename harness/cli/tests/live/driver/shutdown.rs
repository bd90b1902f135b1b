//! Tests of the shutdown sequence: the end of input, SIGTERM and SIGKILL.

use std::fs;
use std::time::Duration;

use swelkie_engine::{Input, ProcessId, ProcessInput};
use swelkie_protocol::Time;

use super::script::*;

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

#[test]
fn node_has_time_to_exit_after_its_input_ends() {
    let script = "echo ready; cat; sleep 0.5; echo saved > out";
    let outcome = shut_down(script, Duration::from_secs(30));
    assert_eq!(written(&outcome), "saved\n");
    assert!(outcome.shutdown_time - outcome.report.finished < Duration::from_secs(30));
}

#[test]
fn program_can_handle_sigterm_after_its_wrapper_has_died() {
    let script = r#"sh -c 'trap "sleep 0.2; echo log >&2; echo saved > out; exit" TERM
        echo ready; sleep 1000 & wait'; exit"#;
    let outcome = shut_down(script, Duration::from_secs(1));
    assert_eq!(outcome.report.survivors, [ProcessId(0)]);
    assert_eq!(written(&outcome), "saved\n");
}

#[test]
fn wait_is_extended_while_a_node_writes_files() {
    let script = "echo ready; cat; for i in 1 2 3 4 5 6; do sleep 0.2; printf $i >> out; done";
    let outcome = shut_down(script, Duration::from_secs(1));
    assert_eq!(written(&outcome), "123456");
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs the Linux hardening")]
fn hardened_wait_is_extended_for_a_wrapper_that_outlives_its_program() {
    // Like a profiler, the wrapper then works without starting another process.
    let script = r#"exec python3 -c 'import subprocess, time
subprocess.run(["sh", "-c", "echo ready; exec cat"])
time.sleep(1.2)
open("out", "w").write("saved")'"#;
    let outcome = shut_down(script, Duration::from_secs(1));
    assert_eq!(written(&outcome), "saved");
}

#[test]
fn wait_is_not_extended_for_a_node_that_keeps_sending() {
    let script = "while :; do echo gossip; echo state >> out; sleep 0.01; done";
    let outcome = shut_down(script, Duration::from_secs(1));
    assert_eq!(outcome.report.survivors, [ProcessId(0)]);
    assert!(outcome.shutdown_time - outcome.report.finished < Duration::from_secs(4));
}
