//! Tests of starting, killing, pausing and restarting nodes.

use std::time::Duration;

use swelkie_drivers::programs::NodeCommand;
use swelkie_engine::{IncarnationId, Input, Output, ProcessId, ProcessInput};

use super::script::*;
use crate::common::{PATIENCE, with_sessions_if_hardened};

#[test]
fn reports_exit_code_or_signal() {
    for (script, expected) in [
        ("exit 0", "n0/0 exited 0"),
        ("exit 77", "n0/0 exited 77"),
        ("kill -SEGV $$", "n0/0 killed by 11"),
    ] {
        assert_eq!(
            run(vec![sh(script)], until_exit).events(),
            ["n0/0 started", expected]
        );
    }
}

#[test]
fn spawn_failure_reports_os_error() {
    let dir = tempfile::tempdir().unwrap();
    let script_without_shebang = dir.path().join("prose");
    std::fs::write(&script_without_shebang, "print('hello')\n").unwrap();
    let mode = std::os::unix::fs::PermissionsExt::from_mode(0o755);
    std::fs::set_permissions(&script_without_shebang, mode).unwrap();
    for (program, message) in [
        (
            "/no/such/program".into(),
            "No such file or directory (os error 2)",
        ),
        ("/tmp".into(), "Permission denied (os error 13)"),
        // macOS runs such a file with the shell.
        #[cfg(target_os = "linux")]
        (script_without_shebang, "Exec format error (os error 8)"),
    ] {
        let node = NodeCommand {
            program,
            ..NodeCommand::default()
        };
        assert_eq!(
            run(vec![node], until_exit).events(),
            [format!("failed: {message}")]
        );
    }
    let missing_cwd = NodeCommand {
        cwd: Some("/no/such/place".into()),
        ..sh("exit 0")
    };
    let events = run(vec![missing_cwd], until_exit).events();
    assert_eq!(events, ["failed: No such file or directory (os error 2)"]);
}

#[test]
fn oversized_arguments_fail_to_spawn() {
    let node = NodeCommand {
        args: vec!["x".repeat(2 << 20).into()],
        ..sh("")
    };
    let events = run(vec![node], until_exit).events();
    assert!(events[0].contains("too long"), "{events:?}");
}

#[test]
fn arguments_may_exceed_the_socket_buffer() {
    let mut node = sh("echo $# ${#1}");
    node.args.extend(vec!["x".repeat(100_000).into(); 5]);
    assert_eq!(run(vec![node], until_exit).events()[1], "4 100000");
}

#[test]
fn kill_discards_only_the_incomplete_line() {
    let script = "seq 1 5000; printf 'last\nhalf'; exec sleep 1000";
    let outcome = run(vec![sh(script)], |engine, now, input| {
        match input {
            Input::Process(_, ProcessInput::Line(line)) if line == "1" => engine.kill(0),
            _ => {}
        }
        until_exit(engine, now, input);
    });
    let events = outcome.events();
    assert_eq!(events.last().unwrap(), "n0/0 killed by 9");
    let lines = &events[1..events.len() - 1];
    assert!(
        lines.iter().all(|line| !line.starts_with("fragment")),
        "{lines:?}"
    );
    for (index, line) in lines.iter().take(5000).enumerate() {
        assert_eq!(*line, (index + 1).to_string());
    }
}

#[test]
fn sigterm_can_be_handled_or_escalated() {
    let handles_sigterm = "trap 'echo bye; exit 5' TERM; echo ready; while :; do sleep 0.01; done";
    let ignores_sigterm = "trap 'echo ignored' TERM; echo ready; while :; do sleep 0.01; done";
    let default_action = "echo ready; exec sleep 1000";
    for (script, expected) in [
        (handles_sigterm, "n0/0 exited 5"),
        (ignores_sigterm, "n0/0 killed by 9"),
        (default_action, "n0/0 killed by 15"),
    ] {
        let outcome = run(vec![sh(script)], |engine, now, input| {
            match input {
                Input::Process(_, ProcessInput::Line(line)) if line == "ready" => {
                    engine.push_output(Output::Terminate {
                        process: ProcessId(0),
                    });
                }
                Input::Process(_, ProcessInput::Line(line)) if line == "ignored" => engine.kill(0),
                _ => {}
            }
            until_exit(engine, now, input);
        });
        let events = outcome.events();
        assert_eq!(events.last().unwrap(), expected, "{script}");
        assert_eq!(
            events.contains(&"bye".to_owned()),
            script == handles_sigterm
        );
    }
}

#[test]
fn restart_follows_exit_and_keeps_data() {
    let script = "echo started >> stored; wc -l < stored; exec sleep 1000";
    let outcome = run(vec![sh(script)], |engine, _, input| {
        let Input::Process(IncarnationId { incarnation, .. }, ProcessInput::Line(_)) = input else {
            return;
        };
        if *incarnation == 3 {
            return engine.finish();
        }
        engine.kill(0);
        let incarnation = incarnation + 1;
        engine.push_output(Output::Start {
            id: IncarnationId {
                process: ProcessId(0),
                incarnation,
            },
            wipe: incarnation == 2,
        });
    });
    let events = outcome.events();
    let events: Vec<&str> = events.iter().map(|event| event.trim()).collect();
    let expected = [
        ["n0/0 started", "1", "n0/0 killed by 9"],
        ["n0/1 started", "2", "n0/1 killed by 9"],
        // This incarnation started with a wiped data directory.
        ["n0/2 started", "1", "n0/2 killed by 9"],
    ];
    assert_eq!(events[..9], expected.concat());
    assert_eq!(events[9..], ["n0/3 started", "2"]);
}

/// A node with one child in its process group and one in a new session. Prints the three PIDs.
const PROCESS_TREE: &str = "sleep 1000 & a=$!; setsid sleep 1000 & b=$!; echo $$ $a $b; wait";

#[test]
fn pause_and_resume_affect_descendants() {
    let mut tree = Vec::new();
    let mut paused = false;
    run(
        vec![sh(&with_sessions_if_hardened(PROCESS_TREE))],
        |engine, now, input| {
            engine.set_deadline(now + Duration::from_millis(5));
            match input {
                Input::Process(_, ProcessInput::Line(line)) => {
                    tree = pids(line);
                    engine.push_output(Output::Pause {
                        process: ProcessId(0),
                    });
                }
                _ if tree.is_empty() => {}
                _ if !paused && tree.iter().all(|pid| process_state(*pid) == Some('T')) => {
                    paused = true;
                    engine.push_output(Output::Resume {
                        process: ProcessId(0),
                    });
                }
                _ if paused && tree.iter().all(|pid| process_state(*pid) == Some('S')) => {
                    engine.finish();
                }
                _ => {}
            }
        },
    );
    assert_eq!(tree.len(), 3);
    assert_exited(&tree);
}

#[test]
fn paused_node_can_be_killed() {
    let outcome = run(
        vec![sh(&with_sessions_if_hardened(PROCESS_TREE))],
        |engine, now, input| {
            if let Input::Process(_, ProcessInput::Line(_)) = input {
                engine.push_output(Output::Pause {
                    process: ProcessId(0),
                });
                engine.kill(0);
            }
            until_exit(engine, now, input);
        },
    );
    assert_eq!(outcome.events().last().unwrap(), "n0/0 killed by 9");
}

#[test]
fn kill_reaches_orphaned_descendants() {
    // The second child is in a new session, and is reparented to the supervisor.
    let script = "sleep 1000 & a=$!; (setsid sleep 1000 & echo $! > b); echo $$ $a $(cat b); wait";
    let mut tree = Vec::new();
    let mut exited = false;
    run(
        vec![sh(&with_sessions_if_hardened(script))],
        |engine, now, input| {
            engine.set_deadline(now + Duration::from_millis(5));
            match input {
                Input::Process(_, ProcessInput::Line(line)) => {
                    tree = pids(line);
                    engine.kill(0);
                }
                Input::Process(_, ProcessInput::Exited(_)) => exited = true,
                // Check before the run ends, to show that the kill terminated them and not the
                // shutdown.
                _ if exited && tree.iter().all(|pid| has_exited(*pid)) => engine.finish(),
                _ => {}
            }
        },
    );
    assert_eq!(tree.len(), 3);
}

#[test]
fn child_holding_stdout_is_killed() {
    let mut holder = 0;
    let mut exited = false;
    let outcome = run(
        vec![sh("sleep 1000 & echo $!; exit 6")],
        |engine, now, input| {
            engine.set_deadline(now + Duration::from_millis(5));
            match input {
                Input::Process(_, ProcessInput::Line(line)) => holder = pids(line)[0],
                Input::Process(_, ProcessInput::Exited(_)) => exited = true,
                _ if exited && has_exited(holder) => engine.finish(),
                _ => {}
            }
        },
    );
    assert_eq!(outcome.events().last().unwrap(), "n0/0 exited 6");
}

#[test]
fn flooding_child_does_not_delay_exit() {
    let core = scripted_without_lines(until_exit);
    let outcome = run_core(core, vec![sh("yes & exit 6")], |_| {});
    assert_eq!(outcome.events(), ["n0/0 started", "n0/0 exited 6"]);
}

#[test]
fn short_lived_child_does_not_delay_exit() {
    let outcome = run(vec![sh("sleep 0.01 & exit 6")], until_exit);
    let elapsed = outcome.log[1].0 - outcome.log[0].0;
    assert_eq!(outcome.events()[1], "n0/0 exited 6");
    assert!(elapsed < PATIENCE / 2, "{elapsed:?}");
}
