//! Faults on processes, and the way in which they compose.

use swelkie_checkers::{CauseKind, Outcome};
use swelkie_engine::{FaultNote, NoEffectReason, Output};

use crate::driver::{config, echo, is_kill_of, is_start_of, run, seconds, since_spawn};

#[test]
fn node_stays_down_while_any_kill_is_active() {
    let schedule = r#"fault = [
        { kind = "kill", targets = ["n0"], at = "1s", for = "3s" },
        { kind = "kill", targets = ["n0"], at = "2s", for = "4s" },
        { kind = "kill", targets = ["n0"], at = "2500ms", for = "1s" },
    ]"#;
    let run = run(config(2, schedule), echo);

    assert_eq!(run.times_of(is_kill_of(0)), [seconds(1)]);
    assert_eq!(run.times_of(is_start_of(0)), [since_spawn(0), seconds(6)]);
    let no_effect = FaultNote::NoEffect {
        node: "n0".to_owned(),
        reason: NoEffectReason::AlreadyDown,
    };
    // The second kill has kept the node down for longer, and the third has not.
    assert_eq!(run.outcome.faults[1].affected, 1);
    assert_eq!(run.outcome.faults[1].took_down("n0"), None);
    assert_eq!(run.outcome.faults[2].notes, [no_effect]);
}

#[test]
fn pause_has_an_effect_if_it_outlasts_an_earlier_one() {
    let schedule = r#"fault = [
        { kind = "pause", targets = ["n0"], at = "1s", for = "3s" },
        { kind = "pause", targets = ["n0"], at = "2s", for = "2s" },
        { kind = "pause", targets = ["n0"], at = "3s", for = "2s" },
    ]"#;
    let run = run(config(2, schedule), echo);

    let affected = run.outcome.faults.iter().map(|fault| fault.affected);
    assert_eq!(Vec::from_iter(affected), [1, 0, 1]);
}

#[test]
fn operations_on_a_killed_node_fail_and_are_excused() {
    let schedule = r#"fault = [{ kind = "kill", targets = ["n0"], at = "1s", for = "3s" }]"#;
    let run = run(config(2, schedule), echo);

    let down = seconds(1).nanos()..seconds(4).nanos();
    let mut failures = 0;
    for operation in &run.outcome.history.operations {
        if operation.node == 0 && down.contains(&operation.invoked) {
            let cause = operation.cause.as_ref().unwrap();
            assert_eq!(cause.kind, CauseKind::NodeDown);
            assert!(cause.affected);
            failures += 1;
        } else {
            assert_eq!(operation.outcome, Outcome::Ok);
        }
    }
    assert!(failures > 100, "{failures}");
}

#[test]
fn node_that_ignores_sigterm_is_killed_when_the_fault_ends() {
    let schedule = r#"fault = [{ kind = "stop", targets = ["n0"], at = "1s", for = "2s" }]"#;
    let run = run(config(2, schedule), echo);

    let terminations = run.times_of(|command| matches!(command, Output::Terminate { .. }));
    assert_eq!(terminations, [seconds(1)]);
    assert_eq!(run.times_of(is_kill_of(0)), [seconds(3)]);
    assert_eq!(run.times_of(is_start_of(0)), [since_spawn(0), seconds(3)]);
}

#[test]
fn final_heal_restarts_all_nodes_but_those_killed_forever() {
    let schedule = r#"fault = [
        { kind = "kill", targets = ["n0"], at = "1s", wipe = true },
        { kind = "kill", targets = ["n1"], at = "1s", forever = true },
    ]"#;
    let run = run(config(3, schedule), echo);

    let wipes = run.times_of(|command| matches!(command, Output::Start { wipe: true, .. }));
    assert_eq!(wipes, [seconds(10)]);
    assert_eq!(run.outcome.restarts, 1);

    let nodes = run.outcome.history.nodes.iter();
    let checked: Vec<bool> = nodes.map(|node| node.checked).collect();
    assert_eq!(checked, [true, false, true]);
}

#[test]
fn paused_node_receives_its_messages_when_it_resumes() {
    let schedule = r#"fault = [{ kind = "pause", targets = ["n0"], at = "1s", for = "3500ms" }]"#;
    let run = run(config(1, schedule), echo);

    let resumed = run.times_of(|command| matches!(command, Output::Resume { .. }))[0];
    let deliveries = run.times_of(|command| matches!(command, Output::Deliver { .. }));
    assert!(
        !deliveries
            .iter()
            .any(|&time| seconds(1) < time && time < resumed)
    );

    // Three requests have timed out and a fourth is in flight. Its reply frees the client for a fifth.
    assert_eq!(
        deliveries.iter().filter(|&&time| time == resumed).count(),
        5
    );
}

#[test]
fn kill_that_a_reply_triggers_does_not_lose_the_reply() {
    let schedule = r#"[[fault]]
        kind = "restart"
        targets = "sender"
        on = { sent = { type = "echo_ok" } }"#;
    let run = run(config(1, schedule), echo);

    assert_eq!(run.times_of(is_kill_of(0)), [seconds(0)]);
    assert_eq!(run.outcome.history.operations[0].outcome, Outcome::Ok);
}

#[test]
fn overlapping_clock_faults_add_up() {
    let schedule = r#"fault = [
        { kind = "clock", targets = ["n0"], ahead = "5s", at = "1s", for = "2s" },
        { kind = "clock", targets = ["n0"], behind = "2s", at = "2s", for = "2s" },
    ]"#;
    let run = run(config(1, schedule), echo);

    let offsets: Vec<i128> = run
        .commands
        .iter()
        .filter_map(|(_, command)| match command {
            Output::SetClock { offset_ns, .. } => Some(offset_ns / 1_000_000_000),
            _ => None,
        })
        .collect();
    assert_eq!(offsets, [5, 3, -2, 0]);
}
