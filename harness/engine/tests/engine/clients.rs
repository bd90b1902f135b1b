//! The rate of operations, their timeouts, and the phases after the faults.

use std::collections::BTreeSet;
use std::time::Duration;

use serde_json::json;
use swelkie_checkers::excuses::{self, CircumstanceKind};
use swelkie_checkers::{Outcome, Phase, Validity};
use swelkie_engine::ViolationKind;
use swelkie_protocol::Time;
use swelkie_workloads::registry;

use crate::driver::{
    Delivery, Reaction, circumstances_at, config, echo, run, run_with_late_timers, seconds,
};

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
fn progress_phase_costs_each_working_member_one_request() {
    let outcome = run(config(3, ""), echo).outcome;

    let progress = outcome.progress.unwrap();
    let asked: Vec<usize> = progress.operations.iter().map(|each| each.node).collect();
    assert_eq!(asked, [0, 1, 2]);
    assert_eq!(outcome.milestones.end, seconds(10));

    // The statistics have `init` and the main phase, each with a request and a reply.
    let requests = 3 + progress.first_operation as u64;
    assert_eq!(outcome.traffic.clients.messages, 2 * requests);
}

#[test]
fn simulation_waits_for_ten_recovery_timeouts_and_then_applies_load() {
    let outcome = run(config(3, ""), |delivery| reject_until(119, delivery)).outcome;
    assert_eq!(outcome.progress.unwrap().stalled, []);

    let outcome = run(config(3, ""), |delivery| reject_until(121, delivery)).outcome;
    let progress = outcome.progress.unwrap();
    assert_eq!(progress.stalled.len(), 1);
    assert_eq!(outcome.circumstances, []);
}

#[test]
fn long_recovery_timeout_is_not_multiplied() {
    for (recovery, wait) in [(20, 200), (100, 300), (400, 400)] {
        let mut config = config(3, "");
        config.recovery.timeout = Duration::from_secs(recovery);
        let outcome = run(config, |delivery| reject_until(9999, delivery)).outcome;

        // The load follows the wait, and lasts for at most one recovery timeout.
        let progress = outcome.progress.unwrap();
        let length = progress.end.since(progress.start).as_secs();
        assert!((wait..=wait + recovery).contains(&length), "{length}");
    }
}

#[test]
fn live_run_waits_for_one_recovery_timeout() {
    let mut config = config(3, "");
    config.simulated = false;
    let outcome = run(config, |delivery| reject_until(21, delivery)).outcome;

    assert_eq!(outcome.milestones.end, seconds(20));
    assert_eq!(
        circumstances_at(&outcome, seconds(20)),
        [(CircumstanceKind::Live, None)]
    );
}

#[test]
fn node_that_works_only_under_load_makes_progress() {
    let mut config = config(1, "");
    config.concurrency = 4;

    // After an outage, the node ignores requests that do not closely follow another one.
    let mut previous = Time::ZERO;
    let run = run(config, |delivery| {
        let pause = delivery.time - std::mem::replace(&mut previous, delivery.time);
        if delivery.time >= seconds(30) && pause > Duration::from_millis(100) {
            return Reaction::Ignore;
        }
        reject_until(30, delivery)
    });
    assert_eq!(run.outcome.progress.unwrap().unfinished, []);
}

#[test]
fn load_reuses_no_process_after_a_timeout() {
    let mut config = config(2, "");
    config.concurrency = 6;
    config.workload = registry::build("unique-ids", &registry::Options::default()).unwrap();
    let run = run(config, |delivery| {
        if delivery.is("init") {
            echo(delivery)
        } else if delivery.time < seconds(1) {
            Reaction::Reply(json!({"type": "generate_ok", "id": delivery.time.nanos()}))
        } else {
            Reaction::Ignore
        }
    });

    let mut processes = BTreeSet::new();
    for operation in run.outcome.progress.unwrap().operations {
        assert!(processes.insert(operation.process), "{operation:?}");
    }
}

#[test]
fn silent_nodes_take_turns() {
    for workload in ["echo", "g-counter"] {
        for simulated in [true, false] {
            let mut config = config(4, "");
            config.workload = registry::build(workload, &registry::Options::default()).unwrap();
            config.simulated = simulated;
            let run = run(config, |delivery| {
                if delivery.is("init") {
                    echo(delivery)
                } else {
                    Reaction::Ignore
                }
            });

            // Requests time out after a second, so that is the distance of those that run alone.
            let expected = if simulated { 1000 } else { 250 };
            let operations = &run.outcome.history.operations;
            for pair in operations[operations.len() - 4..].windows(2) {
                let distance = Duration::from_nanos(pair[1].invoked - pair[0].invoked);
                assert_eq!(distance, Duration::from_millis(expected), "{workload}");
            }
        }
    }
}

#[test]
fn silent_node_is_excused_if_its_majority_stays_down() {
    for (targets, expected) in [
        (r#"["n1", "n2"]"#, Validity::Unknown),
        (r#"["n1"]"#, Validity::Invalid),
    ] {
        let kill = format!(
            r#"fault = [{{ kind = "kill", targets = {targets}, at = "2s", forever = true }}]"#
        );
        let outcome = run(config(3, &kill), |delivery| {
            if delivery.time < seconds(2) {
                echo(delivery)
            } else {
                Reaction::Ignore
            }
        })
        .outcome;
        let anomalies = outcome.workload.check(&outcome.history).anomalies;
        let assessments = excuses::apply(&anomalies, &outcome.circumstances);
        let worst = assessments.iter().map(excuses::Assessment::validity).min();
        assert_eq!(worst.unwrap_or(Validity::Valid), expected);
    }
}
