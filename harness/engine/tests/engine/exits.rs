//! Nodes that exit by themselves under a supervisor.

use std::time::Duration;

use serde_json::json;
use swelkie_checkers::excuses::CircumstanceKind;
use swelkie_checkers::{Outcome, Validity};
use swelkie_engine::{Config, EndReason, Exit, ExitReport, Output, Rate, ViolationKind};
use swelkie_workloads::registry;

use crate::driver::{
    Delivery, Reaction, Run, circumstances_at, config, echo, is_start_of, run, seconds, since_spawn,
};

fn supervised(schedule: &str) -> Config {
    let mut config = config(2, schedule);
    config.options.restart = true;
    config
}

/// Runs `echo`, in which n0 ends as in `report` at its first request after 3 s.
fn exit_once(report: ExitReport) -> Run {
    let mut report = Some(report);
    run(supervised(""), |delivery| {
        match report.take_if(|_| delivery.node == 0 && delivery.time > seconds(3)) {
            Some(report) => Reaction::ExitWith(report),
            None => echo(delivery),
        }
    })
}

/// The behavior of an `echo` node that cannot start on n0 from 3 s on.
fn crash_loop(delivery: &Delivery) -> Reaction {
    if delivery.node == 0 && delivery.time > seconds(3) {
        Reaction::Exit
    } else {
        echo(delivery)
    }
}

#[test]
fn node_is_restarted_a_second_after_it_exits_on_purpose() {
    for status in [
        Exit::Code(0),
        Exit::Code(1),
        Exit::Code(255),
        Exit::Signal(15),
    ] {
        let run = exit_once(ExitReport::silent(status));
        let [exit] = &run.outcome.exits[..] else {
            panic!("{:?}", run.outcome.exits);
        };
        assert_eq!(exit.excuse, Some(CircumstanceKind::Supervised));
        assert_eq!(
            run.times_of(is_start_of(0)),
            [since_spawn(0), exit.time + Duration::from_secs(1)]
        );
        assert_eq!(run.violations(), []);

        let mut operations = run.outcome.history.operations.iter();
        let last = operations.rfind(|operation| operation.node == 0).unwrap();
        assert_eq!((last.outcome, last.incarnation), (Outcome::Ok, 1));
    }
}

#[test]
fn fatal_signal_or_panic_is_a_crash() {
    let panic = ExitReport {
        has_panicked: true,
        ..ExitReport::silent(Exit::Code(2))
    };
    let signals = [Exit::Signal(11), Exit::Signal(6), Exit::Code(128 + 11)];
    for report in signals.map(ExitReport::silent).into_iter().chain([panic]) {
        let run = exit_once(report);
        assert_eq!(run.violations(), [(ViolationKind::Crashed, 0)]);
        assert_eq!(run.times_of(is_start_of(0)), [since_spawn(0)]);
    }
}

#[test]
fn node_that_keeps_exiting_has_crashed() {
    let run = run(supervised(""), crash_loop);
    assert_eq!(run.violations(), [(ViolationKind::Crashed, 0)]);

    // The main phase, the timeout of the progress phase, and that of `init`.
    let last_exit = run.outcome.exits.last().unwrap().time;
    assert!((seconds(170)..seconds(171)).contains(&last_exit));
}

#[test]
fn exit_has_the_last_message_of_its_incarnation() {
    let run = run(supervised(""), crash_loop);
    for (exit, expected) in run.outcome.exits.iter().zip(["echo", "init"]) {
        let message = exit.last_message.as_ref().unwrap();
        assert_eq!(message.body.header().unwrap().kind, expected);
        assert!(exit.time.since(message.time) < Duration::from_secs(1));
    }
    assert!(run.outcome.exits.len() >= 2);
}

#[test]
fn exit_has_the_dead_thread_of_its_own_incarnation() {
    let kill = r#"fault = [{ kind = "kill", targets = "n0", at = "2s", for = "1s" }]"#;
    let run = run(config(1, kill), |delivery| {
        if delivery.is("init") {
            echo(delivery)
        } else if delivery.time > seconds(6) {
            Reaction::Exit
        } else {
            Reaction::Panic
        }
    });

    let death = run.outcome.exits[0].thread_death.as_ref().unwrap();
    assert!((seconds(3)..seconds(5)).contains(&death.time));
    assert_eq!(death.last_message.as_ref().unwrap().time, death.time);
}

#[test]
fn node_that_had_no_time_to_exit_has_not_kept_running() {
    let run = run(config(2, ""), |delivery| match delivery.node {
        0 => Reaction::Panic,
        _ => Reaction::Exit,
    });
    assert_eq!(run.outcome.end_reason, EndReason::StartFailed { node: 1 });
    assert_eq!(run.violations(), [(ViolationKind::Crashed, 1)]);
}

#[test]
fn thread_that_died_long_before_a_failed_startup_is_reported() {
    // n1 is restarted for three seconds, and then crashes.
    let run = run(supervised(""), |delivery| match delivery.node {
        0 => Reaction::Panic,
        _ if delivery.time < since_spawn(3) => Reaction::Exit,
        _ => Reaction::ExitWith(ExitReport::silent(Exit::Signal(11))),
    });
    assert_eq!(run.outcome.end_reason, EndReason::StartFailed { node: 1 });
    assert!(run.violations().contains(&(ViolationKind::DeadThread, 0)));
}

#[test]
fn node_that_keeps_exiting_may_need_one_that_is_down_for_good() {
    let kill = r#"fault = [{ kind = "kill", targets = "n1", at = "2s", forever = true }]"#;
    let run = run(supervised(kill), crash_loop);
    assert_eq!(run.violations(), [(ViolationKind::Crashed, 0)]);

    let last_exit = run.outcome.exits.last().unwrap().time;
    let circumstances = circumstances_at(&run.outcome, last_exit);
    assert!(circumstances.contains(&(CircumstanceKind::PeerDown, Some(0))));
}

#[test]
fn all_nodes_that_keep_exiting_are_to_blame() {
    let run = run(supervised(""), |delivery| {
        if delivery.time > seconds(3) {
            Reaction::Exit
        } else {
            echo(delivery)
        }
    });
    assert_eq!(run.violations().len(), 2);
    let mut circumstances = run.outcome.circumstances.iter();
    assert!(!circumstances.any(|each| each.kind == CircumstanceKind::PeerDown));
}

/// Runs a correct `g-set`, whose nodes exit over the requests that `is_fatal` selects.
fn run_set(mut is_fatal: impl FnMut(&Delivery) -> bool) -> Run {
    let mut config = supervised("");
    config.workload = registry::build("g-set", &registry::Options::default()).unwrap();
    config.rate = Rate::PerSecond(5.0);

    let mut set = Vec::new();
    run(config, |delivery| {
        if !delivery.is("init") && is_fatal(delivery) {
            Reaction::Exit
        } else if delivery.is("add") {
            set.push(delivery.body["element"].clone());
            Reaction::Reply(json!({"type": "add_ok"}))
        } else if delivery.is("read") {
            Reaction::Reply(json!({"type": "read_ok", "value": set}))
        } else {
            echo(delivery)
        }
    })
}

#[test]
fn final_read_is_repeated_after_an_exit() {
    // These exits outlast the recovery timeout, but not the patience of the supervisor.
    let period = seconds(10)..seconds(25);
    let run = run_set(|delivery| delivery.node == 0 && period.contains(&delivery.time));
    assert_eq!(run.violations(), []);

    let verdict = run.outcome.workload.check(&run.outcome.history);
    assert_eq!(verdict.validity, Validity::Valid, "{verdict:?}");
}

#[test]
fn node_that_exits_over_one_kind_of_request_has_crashed() {
    for kind in ["add", "read"] {
        let run = run_set(|delivery| delivery.is(kind));
        let violations = run.violations();
        assert!(violations.contains(&(ViolationKind::Crashed, 0)), "{kind}");
    }
}

#[test]
fn node_that_never_starts_fails_the_startup() {
    let run = run(supervised(""), |_| Reaction::Exit);
    assert_eq!(run.outcome.end_reason, EndReason::StartFailed { node: 0 });
    assert_eq!(run.outcome.milestones.end, since_spawn(60));
}

#[test]
fn node_may_exit_until_the_others_have_started() {
    let run = run(supervised(""), |delivery| {
        if delivery.node == 0 && delivery.time < since_spawn(5) {
            Reaction::Exit
        } else {
            echo(delivery)
        }
    });
    assert_eq!(run.violations(), []);
    assert_eq!(run.outcome.milestones.zero, Some(seconds(5)));
}

#[test]
fn run_waits_until_a_restarted_node_has_stayed_up() {
    let mut has_exited = false;
    let run = run(supervised(""), |delivery| {
        // The first request after the time limit belongs to the progress phase.
        if delivery.time >= seconds(10) && !std::mem::replace(&mut has_exited, true) {
            Reaction::Exit
        } else {
            echo(delivery)
        }
    });
    assert_eq!(run.outcome.end_reason, EndReason::Complete);
    assert!(run.outcome.milestones.end >= seconds(21));
}

#[test]
fn kill_fault_postpones_a_restart() {
    let kill = r#"fault = [{ kind = "kill", targets = "n0", at = "3500ms", for = "2s" }]"#;
    let run = run(supervised(kill), |delivery| {
        if delivery.time < seconds(4) {
            crash_loop(delivery)
        } else {
            echo(delivery)
        }
    });
    let restart = seconds(5) + Duration::from_millis(500);
    assert_eq!(run.times_of(is_start_of(0)), [since_spawn(0), restart]);
    assert_eq!(
        run.times_of(|command| matches!(command, Output::Kill { .. })),
        []
    );
}

#[test]
fn foreign_sigkill_is_not_called_a_mistake_of_the_node() {
    // A wrapper script reports the signal as a status.
    for status in [Exit::Signal(9), Exit::Code(137)] {
        let run = run(config(1, ""), |_| {
            Reaction::ExitWith(ExitReport::silent(status))
        });
        let crash = format!("{:?}", run.outcome.violations.iter().next());
        assert!(crash.contains("lack of memory"), "{crash}");
    }
}
