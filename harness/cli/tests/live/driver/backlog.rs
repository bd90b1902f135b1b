//! Tests of backpressure and the queue limit.

use std::time::Duration;

use swelkie_engine::{IncarnationId, Input, ProcessId, ProcessInput};
use swelkie_protocol::Time;

use super::script::*;

const MIB: u64 = 1 << 20;

/// Returns a shell command that writes 1 KiB messages as fast as possible.
fn flood() -> String {
    format!(r#"yes '{{"type":"flood","text":"{}"}}'"#, "x".repeat(997))
}

/// Starts the next of `count` nodes whenever a node has started.
fn start_all(engine: &mut Engine, input: &Input, count: usize) {
    if let Input::Process(
        IncarnationId {
            process: ProcessId(node),
            ..
        },
        ProcessInput::Started,
    ) = input
        && node + 1 < count
    {
        engine.start(node + 1, 0);
    }
}

fn body(line: &[u8]) -> String {
    String::from_utf8(line.to_vec()).unwrap()
}

#[test]
fn throttles_sender_until_queue_limit() {
    let rule = |engine: &mut Engine, _: Time, input: &Input| {
        start_all(engine, input, 2);
        match input {
            Input::Process(id, ProcessInput::Line(line)) if id.process == ProcessId(0) => {
                engine.deliver(1, "n0", &body(line));
            }
            Input::Overload { .. } => engine.finish(),
            _ => {}
        }
    };
    let nodes = vec![sh(&flood()), sh("exec sleep 1000")];
    let outcome = run_core(scripted_without_lines(rule), nodes, |settings| {
        settings.backlog_limit = MIB;
        settings.queue_limit = 12 * MIB;
    });
    let Some((time, Input::Overload { description })) = outcome.log.last() else {
        panic!("{:?}", outcome.events());
    };
    assert!(
        description.contains("n1 is not reading fast enough"),
        "{description}"
    );
    assert!(description.contains("sent by n0 ("), "{description}");
    assert!(
        description.starts_with("12."),
        "the queue should barely exceed the limit: {description}"
    );
    // At 64 KiB per 10 ms, 11 MiB take 1.7 s. Without throttling, they take a tenth of that.
    assert!(*time - Time::ZERO > Duration::from_secs(1), "{time}");
}

#[test]
fn slow_reader_receives_every_message() {
    let lines = 8_000;
    let writer = format!("{} | head -n {lines}; exec cat > /dev/null", flood());
    let reader = format!("read first; sleep 1; head -n {} | wc -l", lines - 1);
    let rule = |engine: &mut Engine, _: Time, input: &Input| {
        start_all(engine, input, 2);
        match input {
            Input::Process(id, ProcessInput::Line(line)) if id.process == ProcessId(0) => {
                engine.deliver(1, "n0", &body(line));
            }
            Input::Process(id, ProcessInput::Line(_)) if id.process == ProcessId(1) => {
                engine.finish();
            }
            _ => {}
        }
    };
    let nodes = vec![sh(&writer), sh(&reader)];
    let outcome = run_core(scripted(rule), nodes, |settings| {
        settings.backlog_limit = MIB;
    });
    let counted = outcome.events().pop().unwrap();
    assert_eq!(counted.trim(), (lines - 1).to_string());
}

#[test]
fn mutual_writers_do_not_deadlock() {
    // Each node writes 8 MiB with blocking writes before it starts to read.
    let script = r#"
import sys
line = b'{"text":"%s"}\n' % (b"x" * 1011)
for _ in range(8192):
    sys.stdout.buffer.write(line)
sys.stdout.buffer.flush()
for _ in range(8192):
    assert len(sys.stdin.buffer.readline()) > 1024
sys.stdout.buffer.write(b'{"done":true}\n')
sys.stdout.buffer.flush()
sys.stdin.buffer.read()
"#;
    let mut done = 0;
    let rule = |engine: &mut Engine, _: Time, input: &Input| {
        start_all(engine, input, 2);
        match input {
            Input::Process(_, ProcessInput::Line(line)) if line.starts_with(b"{\"done\"") => {
                done += 1;
                if done == 2 {
                    engine.finish();
                }
            }
            Input::Process(id, ProcessInput::Line(line)) => {
                let ProcessId(node) = id.process;
                engine.deliver(1 - node, &format!("n{node}"), &body(line));
            }
            _ => {}
        }
    };
    let outcome = run_core(
        scripted_without_lines(rule),
        vec![python(script), python(script)],
        |settings| {
            settings.backlog_limit = MIB;
        },
    );
    assert_eq!(outcome.events(), ["n0/0 started", "n1/0 started"]);
}

#[test]
fn throttled_node_may_pause_within_a_line() {
    let script = r"printf 'a\nhal'; sleep 0.3; echo f";
    let rule = |engine: &mut Engine, now: Time, input: &Input| {
        assert!(!matches!(
            input,
            Input::Process(_, ProcessInput::PartialLine { .. })
        ));
        engine.in_flight = 2 * MIB;
        until_exit(engine, now, input);
    };
    let outcome = run_core(scripted(rule), vec![sh(script)], |settings| {
        settings.backlog_limit = MIB;
    });
    assert_eq!(outcome.events()[1..], ["a", "half", "n0/0 exited 0"]);
}

#[test]
fn in_flight_bytes_count_toward_limits() {
    let mut read = 0;
    let rule = |engine: &mut Engine, now: Time, input: &Input| match input {
        Input::Process(_, ProcessInput::Line(line)) => {
            read += line.len();
            engine.in_flight += line.len() as u64;
            engine.set_deadline(now + Duration::from_millis(50));
        }
        Input::Overload { description } => {
            assert!(
                description.contains("in flight in the network"),
                "{description}"
            );
            engine.finish();
        }
        _ => {}
    };
    let outcome = run_core(
        scripted_without_lines(rule),
        vec![sh(&flood())],
        |settings| {
            settings.backlog_limit = MIB;
            settings.queue_limit = 12 * MIB;
        },
    );
    assert!(outcome.log.last().unwrap().0 - Time::ZERO > Duration::from_secs(1));
}

#[test]
fn kill_discards_backlog() {
    let mut killed = false;
    let rule = |engine: &mut Engine, now: Time, input: &Input| {
        start_all(engine, input, 2);
        engine.set_deadline(now + Duration::from_millis(100));
        match input {
            Input::Process(id, ProcessInput::Line(line)) if id.process == ProcessId(0) => {
                engine.deliver(1, "n0", &body(line));
            }
            Input::Overload { description } => panic!("{description}"),
            Input::Process(
                IncarnationId {
                    process: ProcessId(1),
                    incarnation,
                },
                ProcessInput::Exited(_),
            ) => {
                if *incarnation == 2 {
                    return engine.finish();
                }
                killed = false;
                engine.start(1, incarnation + 1);
            }
            Input::Deadline if !killed && now.nanos() > 1_000_000_000 => {
                killed = true;
                engine.kill(1);
            }
            _ => {}
        }
    };
    let nodes = vec![sh(&flood()), sh("exec sleep 1000")];
    run_core(scripted_without_lines(rule), nodes, |settings| {
        settings.backlog_limit = MIB;
        settings.queue_limit = 256 * MIB;
    });
}
