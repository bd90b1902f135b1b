//! Tests of the standard streams and environment of nodes.

use std::time::Duration;

use swelkie_drivers::live;
use swelkie_drivers::programs::{self, Hooks, NodeCommand};
use swelkie_engine::{Input, ProcessInput};

use super::script::*;
use crate::common::PATIENCE;

#[test]
fn messages_round_trip_as_lines() {
    let cat = NodeCommand {
        program: find_program("cat"),
        ..NodeCommand::default()
    };
    let core = scripted(|engine, _, input| match input {
        Input::Process(_, ProcessInput::Started) => {
            engine.deliver(0, "c1", r#"{"type":"a", "n":1.00}"#);
            engine.deliver(0, "c\"2", "{}");
        }
        Input::Process(_, ProcessInput::Line(line)) if line.starts_with(b"{\"id\":2") => {
            engine.finish();
        }
        _ => {}
    });
    let outcome = run_core(core, vec![cat], |settings| {
        settings.shutdown_timeout = PATIENCE;
    });
    let expected = [
        "n0/0 started",
        r#"{"id":1,"src":"c1","dest":"n0","body":{"type":"a", "n":1.00}}"#,
        r#"{"id":2,"src":"c\"2","dest":"n0","body":{}}"#,
    ];
    assert_eq!(outcome.events(), expected);
    assert_eq!(outcome.report.survivors, []);
}

#[test]
fn output_precedes_exit() {
    let outcome = run(vec![sh("seq 1 200000; exit 3")], until_exit);
    let events = outcome.events();
    assert_eq!(events.len(), 200_002);
    assert_eq!(events[200_000], "200000");
    assert_eq!(events[200_001], "n0/0 exited 3");
}

#[test]
fn handles_binary_and_unterminated_lines() {
    let outcome = run(vec![sh(r"printf 'a\0b\n\n\377\nhalf'")], until_exit);
    let expected = [
        "n0/0 started",
        "a\0b",
        "",
        "\u{fffd}",
        "fragment half of 4",
        "n0/0 exited 0",
    ];
    assert_eq!(outcome.events(), expected);
}

#[test]
fn recovers_after_overlong_line() {
    let script = "head -c 100000000 /dev/zero | tr '\\0' x; echo; echo next";
    let outcome = run(vec![sh(script)], until_exit);
    let expected = [
        "n0/0 started",
        "fragment xxxxxxxxxx of 100000000, too long",
        "next",
        "n0/0 exited 0",
    ];
    assert_eq!(outcome.events(), expected);
}

#[test]
fn long_line_below_limit_is_intact() {
    let script = "head -c 20000000 /dev/zero | tr '\\0' x; echo";
    let mut length = 0;
    run(vec![sh(script)], |engine, now, input| {
        if let Input::Process(_, ProcessInput::Line(line)) = input {
            length = line.len();
        }
        until_exit(engine, now, input);
    });
    assert_eq!(length, 20_000_000);
}

#[test]
fn stalled_line_is_reported_once() {
    let mut lengths = Vec::new();
    let mut reply_at = None;
    let node = sh("printf hal; read line; echo f");
    let outcome = run(vec![node], |engine, now, input| {
        if let Input::Process(_, ProcessInput::PartialLine { len, .. }) = input {
            lengths.push(*len);
            engine.set_deadline(*reply_at.insert(now + Duration::from_millis(300)));
        } else if reply_at.take_if(|time| *time <= now).is_some() {
            engine.deliver(0, "c1", "{}");
        }
        until_exit(engine, now, input);
    });
    assert_eq!(lengths, [3]);
    assert_eq!(outcome.events(), ["n0/0 started", "half", "n0/0 exited 0"]);
}

#[test]
fn reports_closed_stdout_of_running_node() {
    let script = "echo a; printf half; exec >&-; read line; exit 4";
    let outcome = run(vec![sh(script)], |engine, now, input| {
        if let Input::Process(_, ProcessInput::StdoutClosed) = input {
            engine.deliver(0, "c1", "{}");
        }
        until_exit(engine, now, input);
    });
    let expected = [
        "n0/0 started",
        "a",
        "fragment half of 4",
        "stdout closed",
        "n0/0 exited 4",
    ];
    assert_eq!(outcome.events(), expected);
}

#[test]
fn reports_closed_stdin_on_write() {
    let script = "exec <&-; echo ready; exec sleep 1000";
    let outcome = run(vec![sh(script)], |engine, now, input| {
        match input {
            Input::Process(_, ProcessInput::Line(_)) => engine.deliver(0, "c1", "{}"),
            Input::Process(_, ProcessInput::StdinClosed) => engine.kill(0),
            _ => {}
        }
        until_exit(engine, now, input);
    });
    assert_eq!(
        outcome.events(),
        ["n0/0 started", "ready", "stdin closed", "n0/0 killed by 9"]
    );
}

#[test]
fn write_after_exit_reports_only_exit() {
    let outcome = run(vec![sh("exit 0")], |engine, now, input| {
        if let Input::Process(_, ProcessInput::Started) = input {
            for _ in 0..1000 {
                engine.deliver(0, "c1", "{}");
            }
        }
        until_exit(engine, now, input);
    });
    assert_eq!(outcome.events(), ["n0/0 started", "n0/0 exited 0"]);
}

#[test]
fn stderr_reaches_log_and_excerpt() {
    let script = "echo first >&2; head -c 3000000 /dev/zero | tr '\\0' e >&2; printf 'the end' >&2";
    let dir = tempfile::tempdir().unwrap();
    let settings = settings(vec![sh(script)], dir.path());
    let mut core = scripted(until_exit);
    let hooks = Hooks {
        tick: &mut |_, _| Ok(()),
    };
    live::run(&mut core, &settings, hooks).unwrap();
    let Some((_, Input::Process(_, ProcessInput::Exited(report)))) = core.engine.log.last() else {
        panic!("{:?}", core.engine.log);
    };
    let stderr_tail = &report.stderr_tail;
    assert!(stderr_tail.starts_with("first\neee") && stderr_tail.ends_with("eeethe end"));
    let log = std::fs::read(dir.path().join("nodes/n0.stderr.log")).unwrap();
    assert_eq!(log.len(), 6 + 3_000_000 + 7);
}

#[test]
fn node_receives_expected_environment() {
    let script = r#"pwd; echo "$SWELKIE_DATA"; echo "$HOME"; echo "$SWELKIE_NODE $SWELKIE_INCARNATION"
        echo "${SWELKIE_SUPERVISOR-unset} $K"; echo "$SWELKIE_SEED"; ulimit -n"#;
    let node = NodeCommand {
        home: true,
        env: vec![("K".into(), "v".into())],
        ..sh(script)
    };
    let limit = std::process::Command::new("/bin/sh")
        .args(["-c", "ulimit -n"])
        .output()
        .unwrap();
    let outcome = run(vec![node], until_exit);
    let events = outcome.events();
    let data = outcome
        .dir
        .path()
        .join("nodes/n0/data")
        .canonicalize()
        .unwrap();
    for path in &events[1..4] {
        assert_eq!(std::path::Path::new(path).canonicalize().unwrap(), data);
    }
    assert_eq!(events[4..6], ["n0 0", "unset v"]);
    let seed = programs::node_seed(swelkie_protocol::Seed(7), &"n0".into(), 0);
    assert_eq!(events[6], seed.0.to_string());
    // Another test may have raised this process's limit by now, so the node's may be lower.
    let parse = |limit: &str| match limit.trim() {
        "unlimited" => u64::MAX,
        number => number.parse().unwrap(),
    };
    assert!(parse(&events[7]) <= parse(&String::from_utf8(limit.stdout).unwrap()));
}
