//! Spawning, `init` and crashes.

use std::time::Duration;

use serde_json::json;
use swelkie_engine::{EndReason, Output, ProcessId, ViolationKind};
use swelkie_protocol::Seed;
use swelkie_workloads::topology::Shape;

use crate::driver::{Reaction, config, echo, is_kill_of, run, seconds, since_spawn};

#[test]
fn spawn_limit_holds_back_nodes_until_others_have_initialized() {
    let mut config = config(5, "");
    config.options.spawn_limit = 2;
    let run = run(config, |delivery| match delivery.node {
        0 | 1 => Reaction::Ignore,
        _ => echo(delivery),
    });

    // The silent nodes may be waiting for the others, so they get a second timeout once those run.
    let starts = run.times_of(|command| matches!(command, Output::Start { .. }));
    assert_eq!(starts, [0, 0, 60, 60, 60].map(since_spawn));
    assert_eq!(run.times_of(is_kill_of(0)), [since_spawn(121)]);
    assert_eq!(run.outcome.end_reason, EndReason::StartFailed { node: 0 });
}

#[test]
fn first_topology_follows_the_last_init_ok_after_a_pause() {
    let mut config = config(3, "");
    config.options.spawn_limit = 1;
    config.topology = Some(Shape::Line.build(3, &mut Seed(1).fork("topology")).unwrap());

    let mut deliveries = Vec::new();
    run(config, |delivery| {
        deliveries.push((delivery.time, delivery.body["type"].clone()));
        if delivery.is("topology") {
            return Reaction::Reply(json!({"type": "topology_ok"}));
        }
        echo(delivery)
    });

    let after_pause = since_spawn(0) + Duration::from_millis(10);
    assert_eq!(deliveries[..3], vec![(since_spawn(0), json!("init")); 3]);
    assert_eq!(deliveries[3..6], vec![(after_pause, json!("topology")); 3]);
}

#[test]
fn silent_node_has_its_stdin_closed_before_it_is_killed() {
    let run = run(config(2, ""), |delivery| match delivery.node {
        1 => Reaction::Ignore,
        _ => echo(delivery),
    });

    let closes = run.times_of(|command| {
        matches!(
            command,
            Output::CloseStdin {
                process: ProcessId(1)
            }
        )
    });
    let kills = run.times_of(is_kill_of(1));
    assert_eq!(closes, [since_spawn(60)]);
    assert_eq!(kills, [since_spawn(61)]);

    assert_eq!(run.violations(), [(ViolationKind::InitTimeout, 1)]);
    let violation = run.outcome.violations.iter().next().unwrap();
    assert_eq!(violation.stderr_tail, "last words");
    assert!(run.outcome.history.operations.is_empty());
}

#[test]
fn rejected_init_ends_the_run_at_once() {
    let run = run(config(1, ""), |_| {
        Reaction::Reply(json!({"type": "error", "code": 10}))
    });

    assert_eq!(run.violations(), [(ViolationKind::InitRejected, 0)]);
    assert_eq!(run.outcome.milestones.end, since_spawn(0));
}

#[test]
fn crash_ends_the_run_only_if_no_node_is_left() {
    for (node_count, end_reason) in [(1, EndReason::AllCrashed), (2, EndReason::Complete)] {
        let run = run(config(node_count, ""), |delivery| {
            if delivery.node == 0 && delivery.time > seconds(3) {
                return Reaction::Exit;
            }
            echo(delivery)
        });

        assert_eq!(run.outcome.end_reason, end_reason);
        assert_eq!(run.violations(), [(ViolationKind::Crashed, 0)]);
        assert!(!run.outcome.history.nodes[0].checked);
    }
}

#[test]
fn node_that_restarts_during_a_pause_gets_its_full_init_timeout() {
    let schedule = r#"fault = [
        { kind = "pause", targets = ["n0"], at = "1s", for = "7s" },
        { kind = "restart", targets = ["n0"], at = "2s" },
    ]"#;
    let mut config = config(2, schedule);
    config.init_timeout = Duration::from_secs(1);
    let run = run(config, echo);

    let pauses = run.times_of(|command| matches!(command, Output::Pause { .. }));
    assert_eq!(pauses, [seconds(1), seconds(2)]);
    assert_eq!(run.violations(), []);
    assert_eq!(run.outcome.restarts, 1);
}
