//! Tests of large clusters and of timer precision.

use std::time::Duration;

use swelkie_engine::{Input, ProcessId, ProcessInput};
use swelkie_protocol::Time;

use super::script::*;

/// Starts `count` nodes, exchanges a message with each, kills every tenth, and shuts down.
fn run_cluster(count: usize) {
    let mut replies = 0;
    let mut exits = 0;
    let rule = |engine: &mut Engine, _: Time, input: &Input| match input {
        Input::Process(id, ProcessInput::Started) => {
            let ProcessId(node) = id.process;
            engine.deliver(node, "c1", r#"{"type":"init"}"#);
            if node + 1 < count {
                engine.start(node + 1, 0);
            }
        }
        Input::Process(_, ProcessInput::Line(line)) => {
            assert!(line.ends_with(b"{\"type\":\"init\"}}"));
            replies += 1;
            if replies == count {
                for node in (0..count).step_by(10) {
                    engine.kill(node);
                }
            }
        }
        Input::Process(_, ProcessInput::Exited(_)) => {
            exits += 1;
            if exits == count.div_ceil(10) {
                engine.finish();
            }
        }
        Input::Deadline | Input::Suspended { .. } => {}
        other => panic!("{other:?}"),
    };
    let nodes = (0..count).map(|_| sh("exec cat")).collect();
    let outcome = run_core(scripted_without_lines(rule), nodes, |_| {});
    let last_event = |pattern: &str| {
        outcome
            .log
            .iter()
            .rev()
            .find(|(_, input)| super::script::describe(input).contains(pattern))
    };
    println!(
        "{count} processes: all started at {}, killed nodes exited at {}, the rest at {}; \
         {} still running after EOF",
        last_event("started").unwrap().0,
        last_event("killed").unwrap().0,
        outcome.shutdown_time,
        outcome.report.survivors.len(),
    );
}

#[test]
fn runs_fifty_processes() {
    run_cluster(50);
}

#[test]
#[ignore = "1,000 processes"]
fn nightly_runs_a_thousand_processes() {
    run_cluster(1000);
}

#[test]
#[ignore = "needs an idle machine, and timers that are not coalesced as on macOS"]
fn nightly_deadlines_have_submillisecond_precision() {
    let mut samples: Vec<(Time, Time)> = Vec::new();
    let mut due = None;
    run(vec![sh("exec cat")], |engine, now, _| {
        if let Some(due) = due.take_if(|due| *due <= now) {
            samples.push((due, now));
        }
        if samples.len() == 200 {
            return engine.finish();
        }
        let next = *due.get_or_insert(now + Duration::from_micros(1_370));
        engine.set_deadline(next);
    });
    let mut delays: Vec<Duration> = samples.iter().map(|(due, actual)| *actual - *due).collect();
    delays.sort_unstable();
    println!("late: median {:?}, p99 {:?}", delays[100], delays[198]);
    assert!(delays[0] < Duration::from_micros(500), "{delays:?}");
}
