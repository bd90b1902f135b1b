//! The rate of operations, their timeouts, and the phases after the faults.

use std::time::Duration;

use serde_json::json;
use swelkie_checkers::{Outcome, Phase};
use swelkie_engine::{Excuse, ViolationKind};
use swelkie_workloads::registry;

use crate::driver::{Delivery, Reaction, config, echo, run, run_with_late_timers, seconds};

/// Returns the number of operations in 10 s at 100 operations per second.
fn count_operations(timer_delay: Duration) -> usize {
    let mut config = config(5, "");
    config.concurrency = 100;
    config.rpc_timeout = Duration::from_secs(5);
    let run = run_with_late_timers(config, timer_delay, echo);
    run.outcome.history.operations.len()
}

/// The behavior of an `echo` node that rejects all requests from 5 s to `end` seconds.
fn reject_until(end: u64, delivery: &Delivery) -> Reaction {
    if (seconds(5)..seconds(end)).contains(&delivery.time) {
        return Reaction::Reply(json!({"type": "error", "code": 11}));
    }
    echo(delivery)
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

#[test]
fn operation_limit_ends_the_main_phase() {
    let mut config = config(1, "");
    config.options.max_operations = 7;
    let outcome = run(config, echo).outcome;

    let operations = outcome.history.operations.iter();
    let main = operations.filter(|operation| operation.phase == Phase::Main);
    assert_eq!(main.count(), 7);
    assert!(outcome.milestones.healed < Some(seconds(1)));
}

#[test]
fn process_does_not_continue_after_a_timeout() {
    let mut config = config(1, "");
    config.workload = registry::build("unique-ids", &registry::Options::default()).unwrap();
    let run = run(config, |delivery| {
        if delivery.is("init") {
            echo(delivery)
        } else {
            Reaction::Ignore
        }
    });

    let [first, second, ..] = &run.outcome.history.operations[..] else {
        panic!("expected several operations");
    };
    assert_eq!(first.outcome, Outcome::Info);
    assert_eq!(first.completed, Some(seconds(1).nanos()));
    assert_ne!(first.process, second.process);
    assert_ne!(first.client, second.client);
}

#[test]
fn malformed_reply_is_a_violation_and_not_a_success() {
    let run = run(config(1, ""), |delivery| {
        if delivery.is("init") {
            echo(delivery)
        } else {
            Reaction::Reply(json!({"type": "read_ok"}))
        }
    });

    let violation = run.outcome.violations.iter().next().unwrap();
    assert_eq!(violation.kind, ViolationKind::MalformedReply);
    assert_eq!(violation.count, run.outcome.history.operations.len() as u64);
    assert!(run.outcome.progress.is_none());
}

#[test]
fn progress_phase_costs_a_working_cluster_one_request() {
    let outcome = run(config(3, ""), echo).outcome;

    let progress = outcome.progress.unwrap();
    assert_eq!(progress.operations.len(), 1);
    assert_eq!(outcome.milestones.end, seconds(10));

    // The statistics have `init` and the main phase, each with a request and a reply.
    let requests = 3 + progress.first_operation as u64;
    assert_eq!(outcome.traffic.clients.messages, 2 * requests);
}

#[test]
fn simulation_waits_for_ten_recovery_timeouts() {
    let outcome = run(config(3, ""), |delivery| reject_until(110, delivery)).outcome;
    assert_eq!(outcome.progress.unwrap().stalled, []);

    let outcome = run(config(3, ""), |delivery| reject_until(111, delivery)).outcome;
    let progress = outcome.progress.unwrap();
    assert_eq!(progress.stalled.len(), 1);
    assert_eq!(progress.excuse, None);
}

#[test]
fn live_run_waits_for_one_recovery_timeout() {
    let mut config = config(3, "");
    config.simulated = false;
    let outcome = run(config, |delivery| reject_until(21, delivery)).outcome;

    assert_eq!(outcome.milestones.end, seconds(20));
    assert_eq!(outcome.progress.unwrap().excuse, Some(Excuse::Live));
}
