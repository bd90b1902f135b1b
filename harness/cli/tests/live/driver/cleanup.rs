//! Tests that no node process survives the harness, however the harness exits.

use std::fs;
use std::io;
use std::os::unix::process::ExitStatusExt;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use swelkie_drivers::live;
use swelkie_drivers::programs::Hooks;
use swelkie_engine::{Input, ProcessId, ProcessInput};
use swelkie_protocol::Time;

use super::script::*;
use crate::common::{eventually, plain_command, set_signal_action, with_sessions_if_hardened};

/// A node that ignores EOF and SIGTERM. It starts three children: one in its process group, one in
/// a new session, and one that is double-forked with only `PATH` in its environment. It then prints
/// the four PIDs.
const STUBBORN: &str = "trap '' TERM INT HUP; sleep 1000 & a=$!; setsid sleep 1000 & b=$!
    (env -i PATH=\"$PATH\" setsid sleep 1000 & echo $! > c)
    echo $$ $a $b $(cat c); while :; do sleep 1; done";

/// Not a test itself, but the harness process that the tests below spawn and terminate.
#[test]
#[ignore = "helper process that other tests spawn and kill"]
fn harness_process() {
    let dir = std::env::var_os("HARNESS_DIR").expect("not a test: pass `--skip harness_process`");
    let dir = Path::new(&dir);
    let settings = settings(vec![sh(&with_sessions_if_hardened(STUBBORN))], dir);
    let received = Arc::new(AtomicUsize::new(0));
    if std::env::var_os("HARNESS_CATCHES").is_some() {
        for signal in [signal_hook::consts::SIGINT, signal_hook::consts::SIGTERM] {
            let received = Arc::clone(&received);
            signal_hook::flag::register_usize(signal, received, signal as usize).unwrap();
        }
    }
    let rule = |engine: &mut Engine, _: Time, input: &Input| match input {
        Input::Process(_, ProcessInput::Line(line)) => {
            fs::write(dir.join("pids.new"), line).unwrap();
            fs::rename(dir.join("pids.new"), dir.join("pids")).unwrap();
        }
        Input::Interrupt { signal } => {
            fs::write(dir.join("signal"), signal.to_string()).unwrap();
            engine.finish();
        }
        _ => {}
    };
    let mut tick = |core: &mut _, now: Time| {
        let signal = received.swap(0, Ordering::Relaxed) as i32;
        if signal != 0 {
            live::Core::handle(core, now, Input::Interrupt { signal });
        }
        assert!(!dir.join("panic").exists(), "asked to panic");
        if dir.join("fail").exists() {
            return Err(io::Error::other("asked to fail"));
        }
        Ok(())
    };
    let hooks = Hooks { tick: &mut tick };
    let result = live::run(&mut scripted(rule), &settings, hooks);
    if let Err(error) = result {
        fs::write(dir.join("error"), error.to_string()).unwrap();
    }
}

struct Harness {
    child: Child,
    node_pids: Vec<i32>,
    dir: tempfile::TempDir,
}

/// Spawns [`harness_process`] and waits until its node is running.
fn spawn_harness(catches_signals: bool) -> Harness {
    let dir = tempfile::tempdir().unwrap();
    // A test runner in the background may ignore SIGINT, and children would inherit that.
    let mut command = plain_command(&std::env::current_exe().unwrap());
    for signal in [libc::SIGINT, libc::SIGHUP] {
        set_signal_action(&mut command, signal, libc::SIG_DFL);
    }
    command
        .args([
            "--exact",
            "live::driver::cleanup::harness_process",
            "--ignored",
            "--nocapture",
        ])
        .env("HARNESS_DIR", dir.path())
        .stdout(Stdio::null())
        .stderr(Stdio::null());
    if catches_signals {
        command.env("HARNESS_CATCHES", "1");
    }
    let child = command.spawn().unwrap();
    let pid_file = dir.path().join("pids");
    eventually("the node is running", || pid_file.exists());
    let node_pids = pids(&fs::read(&pid_file).unwrap());
    assert_eq!(node_pids.len(), 4);
    assert!(node_pids.iter().all(|pid| !has_exited(*pid)));
    Harness {
        child,
        node_pids,
        dir,
    }
}

impl Harness {
    fn signal(&self, signal: &str) {
        let pid = self.child.id().to_string();
        assert!(
            Command::new("kill")
                .args([signal, &pid])
                .status()
                .unwrap()
                .success()
        );
    }

    fn assert_nodes_exit(&self) {
        for pid in &self.node_pids {
            eventually(
                &format!("process {pid} of {:?} has exited", self.node_pids),
                || has_exited(*pid),
            );
        }
    }
}

#[test]
fn killed_harness_leaves_no_processes() {
    for (signal, number) in [
        ("-KILL", 9),
        ("-INT", 2),
        ("-TERM", 15),
        ("-HUP", 1),
        ("-ABRT", 6),
    ] {
        let mut harness = spawn_harness(false);
        harness.signal(signal);
        assert_eq!(harness.child.wait().unwrap().signal(), Some(number));
        harness.assert_nodes_exit();
    }
}

#[test]
fn failed_harness_leaves_no_processes() {
    for mode in ["panic", "fail"] {
        let mut harness = spawn_harness(false);
        fs::write(harness.dir.path().join(mode), "").unwrap();
        let status = harness.child.wait().unwrap();
        assert_eq!(status.success(), mode == "fail", "{mode}: {status}");
        // The harness waited for its nodes to exit.
        assert_exited(&harness.node_pids);
        let error = fs::read_to_string(harness.dir.path().join("error"));
        assert_eq!(
            error.is_ok_and(|error| error.contains("asked to fail")),
            mode == "fail"
        );
    }
}

#[test]
fn caught_signal_causes_clean_shutdown() {
    for (signal, number) in [("-INT", "2"), ("-TERM", "15")] {
        let mut harness = spawn_harness(true);
        harness.signal(signal);
        assert!(harness.child.wait().unwrap().success());
        let reported = fs::read_to_string(harness.dir.path().join("signal")).unwrap();
        assert_eq!(reported, number);
        assert_exited(&harness.node_pids);
    }
}

#[test]
fn shutdown_kills_node_that_ignores_eof() {
    let mut node_pids = Vec::new();
    let mut finished = Time::ZERO;
    let outcome = run(
        vec![sh(&with_sessions_if_hardened(STUBBORN))],
        |engine, now, input| {
            if let Input::Process(_, ProcessInput::Line(line)) = input {
                node_pids = pids(line);
                finished = now;
                engine.finish();
            }
        },
    );
    assert_eq!(outcome.report.survivors, [ProcessId(0)]);
    assert!(outcome.report.finished >= finished);
    assert_exited(&node_pids);
}
