//! Tests of the rate of operations under a driver whose timers are late.

use std::collections::VecDeque;
use std::time::Duration;

use serde_json::{Value, json};
use swelkie_engine::{Engine, Input, Output, Rate};
use swelkie_protocol::Time;

use crate::{Concurrency, RunSpec};

/// Runs 10 s of `echo` at 100 operations per second, and returns the number of operations.
fn count_operations(timer_delay: Duration) -> usize {
    let mut options = RunSpec::builder("echo").builtin("echo").build();
    options.time_limit = Some(Duration::from_secs(10));
    options.rate = Some(Rate::PerSecond(100.0));
    options.concurrency = Some(Concurrency::Clients(100));
    options.init_timeout = Some(Duration::from_secs(60));
    let mut engine = Engine::new(crate::Plan::new(&options).unwrap().config);
    let mut inputs = VecDeque::from([Input::Deadline]);
    let mut now = Time::ZERO;
    while !engine.is_finished() {
        let input = inputs.pop_front().unwrap_or_else(|| {
            now = engine.next_deadline().unwrap().max(now) + timer_delay;
            Input::Deadline
        });
        engine.handle(now, input);
        while let Some(output) = engine.poll_output() {
            match output {
                Output::Start {
                    node, incarnation, ..
                } => inputs.push_back(Input::Started { node, incarnation }),
                Output::Deliver {
                    node, src, body, ..
                } => {
                    let request: Value = body.parse().unwrap();
                    let reply = json!({"src": options.nodes()[node], "dest": src.as_str(), "body": {
                        "type": format!("{}_ok", request["type"].as_str().unwrap()),
                        "in_reply_to": request["msg_id"],
                        "echo": request["echo"],
                    }});
                    inputs.push_back(Input::Line {
                        node,
                        incarnation: 0,
                        line: reply.to_string().into(),
                    });
                }
                _ => {}
            }
        }
    }
    engine.into_outcome().history.operations.len()
}

#[test]
fn late_timers_do_not_lower_the_rate() {
    let on_time = count_operations(Duration::ZERO);
    let late = count_operations(Duration::from_millis(30));
    assert!(on_time > 900 && on_time - late < 10, "{on_time} {late}");
}

#[test]
fn catching_up_is_limited() {
    // Each second, the engine makes up for 200 ms.
    let count = count_operations(Duration::from_secs(1));
    assert!((150..250).contains(&count), "{count}");
}
