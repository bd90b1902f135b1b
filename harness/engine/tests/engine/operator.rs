//! Operator requests, and the membership that clients and checks follow.

use std::collections::BTreeSet;
use std::ops::Range;

use serde_json::json;
use swelkie_checkers::Outcome;
use swelkie_checkers::excuses::CircumstanceKind;
use swelkie_engine::{Config, EndReason, ViolationKind};
use swelkie_faults::Origin;

use crate::driver::{Delivery, Reaction, Run, circumstances_at, config, echo, run, seconds};

pub(crate) const ADD: &str =
    r#"{ kind = "operator", at = "2s", request = { type = "add-node", node = "n3" } }"#;
const REMOVE: &str =
    r#"{ kind = "operator", at = "4s", request = { type = "remove-node", node = "n0" } }"#;

/// Returns the configuration of three members and the spare `n3`.
pub(crate) fn with_spare(faults: &[&str]) -> Config {
    let mut config = config(4, &format!("fault = [{}]", faults.join(", ")));
    config.options.spares = 1;
    config
}

/// The behavior of an `echo` node that accepts every action.
pub(crate) fn obey(delivery: &Delivery) -> Reaction {
    match delivery.body["type"].as_str().unwrap() {
        "echo" => echo(delivery),
        "init" => Reaction::Reply(
            json!({"type": "init_ok", "actions": ["add-node", "remove-node", "compact"]}),
        ),
        action => Reaction::Reply(json!({"type": format!("{action}_ok")})),
    }
}

fn refuse() -> Reaction {
    Reaction::Reply(json!({"type": "error", "code": 11}))
}

/// Returns the nodes that clients used in a `period`, in seconds.
fn used_nodes(run: &Run, period: Range<u64>) -> Vec<usize> {
    let period = seconds(period.start).nanos()..seconds(period.end).nanos();
    let nodes: BTreeSet<usize> = run
        .outcome
        .history
        .operations
        .iter()
        .filter(|operation| period.contains(&operation.invoked))
        .map(|operation| operation.node)
        .collect();
    Vec::from_iter(nodes)
}

fn checked(run: &Run) -> Vec<bool> {
    run.outcome
        .history
        .nodes
        .iter()
        .map(|node| node.checked)
        .collect()
}

#[test]
fn clients_and_checks_follow_the_membership() {
    let mut config = with_spare(&[ADD, REMOVE]);
    config.options.majority_phase = true;
    let run = run(config, |delivery| {
        if delivery.is("init") {
            assert_eq!(delivery.body["members"], json!(["n0", "n1", "n2"]));
        }
        obey(delivery)
    });

    assert_eq!(used_nodes(&run, 0..2), [0, 1, 2]);
    assert_eq!(used_nodes(&run, 2..4), [0, 1, 2, 3]);
    assert_eq!(used_nodes(&run, 4..1000), [1, 2, 3]);
    assert_eq!(checked(&run), [false, true, true, true]);

    let outcome = run.outcome;
    assert!(
        outcome
            .history
            .operations
            .iter()
            .all(|operation| operation.outcome == Outcome::Ok)
    );
    assert_eq!(outcome.progress.unwrap().nodes, [1, 2, 3]);
    let rounds = outcome.majority.unwrap().rounds;
    let mut impaired: Vec<usize> = rounds.into_iter().flat_map(|each| each.minority).collect();
    impaired.sort_unstable();
    assert_eq!(impaired, [1, 2, 3]);
}

#[test]
fn refused_change_is_offered_to_each_member_and_has_no_effect() {
    let mut asked = Vec::new();
    let run = run(with_spare(&[REMOVE]), |delivery| {
        if !delivery.is("remove-node") {
            return obey(delivery);
        }
        asked.push(delivery.node);
        refuse()
    });

    asked.sort_unstable();
    assert_eq!(asked, [0, 1, 2]);
    assert_eq!(checked(&run), [true, true, true, false]);
    assert_eq!(run.outcome.violations.iter().count(), 0);
}

#[test]
fn change_that_timed_out_is_retried_after_the_heal() {
    let run = run(with_spare(&[ADD]), |delivery| {
        if !delivery.is("add-node") || delivery.time > seconds(12) {
            obey(delivery)
        } else if delivery.time < seconds(10) {
            Reaction::Ignore
        } else {
            refuse()
        }
    });

    assert_eq!(used_nodes(&run, 0..12), [0, 1, 2]);
    assert_eq!(checked(&run), [true; 4]);
    assert_eq!(run.outcome.faults[1].origin, Origin::Retry);
}

#[test]
fn refusal_does_not_undo_an_earlier_timeout() {
    let run = run(with_spare(&[REMOVE]), |delivery| {
        if delivery.time >= seconds(10) {
            refuse()
        } else if delivery.is("remove-node") {
            Reaction::Ignore
        } else {
            obey(delivery)
        }
    });

    assert_eq!(checked(&run), [false, true, true, false]);
    let circumstances = circumstances_at(&run.outcome, run.outcome.milestones.end);
    assert!(circumstances.contains(&(CircumstanceKind::UncertainMember, Some(0))));
}

#[test]
fn only_the_removed_node_may_exit() {
    for (asked, is_crash) in [(0, false), (1, true)] {
        let fault = REMOVE.replace("at =", &format!("targets = \"n{asked}\", at ="));
        let run = run(with_spare(&[&fault]), |delivery| {
            if delivery.is("remove-node") && delivery.node == asked {
                Reaction::Exit
            } else {
                obey(delivery)
            }
        });

        let mut violations = run.outcome.violations.iter();
        assert_eq!(
            violations.any(|violation| violation.kind == ViolationKind::Crashed),
            is_crash
        );
        assert_eq!(run.outcome.end_reason, EndReason::Complete);
        assert_eq!(run.outcome.membership.uncertain().count(), 0);
    }
}

#[test]
fn removed_node_never_rejoins() {
    let rejoin = ADD.replace("n3", "n0").replace("2s", "6s");
    let run = run(with_spare(&[REMOVE, &rejoin]), obey);
    assert_eq!(
        run.outcome.unfired[0].reason,
        "n0 was not a spare (see --spares)"
    );
    assert!(!checked(&run)[0]);
}

#[test]
fn random_changes_keep_three_members_or_the_initial_number() {
    for (founders, minimum) in [(1, 1), (2, 2), (5, 3)] {
        let mut config = config(7, r#"random = { kinds = "operator", interval = "100ms" }"#);
        config.options.spares = 7 - founders;

        let mut members = founders;
        let mut compactions = 0;
        let run = run(config, |delivery| {
            members += usize::from(delivery.is("add-node"));
            members -= usize::from(delivery.is("remove-node"));
            compactions += usize::from(delivery.is("compact"));
            assert!(members >= minimum);
            obey(delivery)
        });

        assert!(compactions > 0);
        assert_eq!(run.outcome.membership.members().count(), minimum);
    }
}

#[test]
fn later_fault_waits_for_the_outcome() {
    let pause = r#"{ kind = "pause", targets = "n1", for = "3s" }"#;
    let compact = r#"{ name = "a", kind = "operator", at = "1s", targets = "nodes", request = { type = "compact" } }"#;
    let kill = r#"{ kind = "kill", after = "a", targets = "n2" }"#;
    let faults = run(with_spare(&[pause, compact, kill]), obey)
        .outcome
        .faults;
    assert_eq!(faults[1].affected, 3);
    assert_eq!(faults[2].start, Some(seconds(3)));
}

#[test]
fn exit_during_a_refused_removal_is_a_crash() {
    // The pause of the only target keeps the request pending, while the subject exits on a restart.
    let faults = [
        r#"{ kind = "pause", targets = "n1", at = "3s", for = "3s" }"#,
        &REMOVE.replace("at =", r#"targets = "n1", at ="#),
        r#"{ kind = "restart", targets = "n0", at = "5s" }"#,
    ];
    let run = run(with_spare(&faults), |delivery| {
        if delivery.is("remove-node") {
            refuse()
        } else if delivery.is("init") && delivery.time == seconds(5) {
            Reaction::Exit
        } else {
            obey(delivery)
        }
    });
    let mut violations = run.outcome.violations.iter();
    assert!(
        violations.any(|violation| violation.kind == ViolationKind::Crashed && violation.node == 0)
    );
}

#[test]
fn node_that_refused_init_while_it_joined_restarts_as_a_member() {
    let restart = r#"{ kind = "restart", targets = "n3", at = "3s" }"#;
    let run = run(with_spare(&[ADD, restart]), |delivery| {
        if delivery.is("add-node") && delivery.time < seconds(10) {
            Reaction::Reply(json!({"type": "not_ok"}))
        } else if delivery.is("init") && delivery.time == seconds(3) {
            refuse()
        } else {
            obey(delivery)
        }
    });
    assert_eq!(run.outcome.progress.unwrap().nodes, [0, 1, 2, 3]);
}
