//! What the progress phase asks of each member once the cluster works.

use serde_json::json;
use swelkie_checkers::{AnomalyKind, Validity};
use swelkie_engine::{Config, FinishedRun, ViolationKind};

use crate::driver::{Delivery, Reaction, config, echo, run, seconds};

const PARTITION: &str =
    r#"fault = [{ kind = "partition", targets = ["n1"], at = "2s", for = "1s" }]"#;

/// Returns the configuration of three founders, which n3 joins just before the time limit.
fn with_late_joiner() -> Config {
    let request = r#"{ type = "add-node", node = "n3" }"#;
    let schedule =
        format!(r#"fault = [{{ kind = "operator", at = "9.999999s", request = {request} }}]"#);
    let mut config = config(4, &schedule);
    config.options.spares = 1;
    config
}

/// Runs correct nodes, apart from the echoes for which `flaw` returns a reaction.
fn run_with(config: Config, mut flaw: impl FnMut(&Delivery) -> Option<Reaction>) -> FinishedRun {
    let run = run(config, |delivery| {
        if delivery.is("add-node") {
            Reaction::Reply(json!({"type": "add-node_ok"}))
        } else if delivery.is("echo") {
            flaw(delivery).unwrap_or_else(|| echo(delivery))
        } else {
            echo(delivery)
        }
    });
    run.outcome
}

fn refuse() -> Reaction {
    Reaction::Reply(json!({"type": "error", "code": 11}))
}

fn not_serving(outcome: &FinishedRun) -> Vec<usize> {
    let violations = outcome.violations.iter();
    violations
        .filter(|violation| violation.kind == ViolationKind::NotServing)
        .map(|violation| violation.node)
        .collect()
}

#[track_caller]
fn assert_unresponsive(outcome: &FinishedRun, node: usize) {
    let verdict = outcome.workload.check(&outcome.history);
    let anomalies = verdict.anomalies.iter();
    let found: Vec<_> = anomalies.map(|each| (&each.kind, each.node)).collect();
    assert_eq!(found, [(&AnomalyKind::Unresponsive, Some(node))]);
    assert_eq!(verdict.validity, Validity::Invalid);
    assert_eq!(not_serving(outcome), [0; 0]);
}

#[test]
fn silent_joiner_is_unresponsive() {
    for simulated in [true, false] {
        let mut config = with_late_joiner();
        config.simulated = simulated;
        let outcome = run_with(config, |delivery| {
            (delivery.node == 3).then_some(Reaction::Ignore)
        });
        assert_unresponsive(&outcome, 3);
    }
}

#[test]
fn founder_without_clients_is_asked_too() {
    let mut config = config(3, "");
    config.concurrency = 1;
    let outcome = run_with(config, |delivery| {
        (delivery.node == 2).then_some(Reaction::Ignore)
    });
    assert_unresponsive(&outcome, 2);
}

#[test]
fn joiner_has_time_to_catch_up() {
    for react in [refuse, || Reaction::Ignore] {
        let outcome = run_with(with_late_joiner(), |delivery| {
            (delivery.node == 3 && delivery.time < seconds(100)).then(react)
        });
        let verdict = outcome.workload.check(&outcome.history);
        assert_eq!(verdict.validity, Validity::Valid);
        assert_eq!(not_serving(&outcome), [0; 0]);
    }
}

#[test]
fn members_and_joiners_must_serve_what_all_served_before_the_faults() {
    let outcome = run_with(config(4, PARTITION), |delivery| {
        (delivery.node % 2 == 0 && delivery.time > seconds(2)).then(refuse)
    });
    assert_eq!(not_serving(&outcome), [0, 2]);

    let outcome = run_with(with_late_joiner(), |delivery| {
        (delivery.node == 3).then(refuse)
    });
    assert_eq!(not_serving(&outcome), [3]);
}

#[test]
fn one_refusal_before_the_faults_allows_followers() {
    let mut has_refused = false;
    let outcome = run_with(config(3, PARTITION), |delivery| {
        let is_first = !std::mem::replace(&mut has_refused, true);
        (is_first || (delivery.node == 1 && delivery.time > seconds(2))).then(refuse)
    });
    assert_eq!(not_serving(&outcome), [0; 0]);
}

#[test]
fn member_that_was_never_asked_may_be_a_follower() {
    let mut config = config(3, PARTITION);
    config.concurrency = 2;
    let outcome = run_with(config, |delivery| (delivery.node == 2).then(refuse));
    assert_eq!(not_serving(&outcome), [0; 0]);
}

#[test]
fn single_founder_shows_nothing_about_joiners() {
    let mut config = with_late_joiner();
    config.options.spares = 3;
    let outcome = run_with(config, |delivery| (delivery.node == 3).then(refuse));
    assert_eq!(not_serving(&outcome), [0; 0]);
}

#[test]
fn member_may_refuse_if_a_peer_or_its_data_is_gone() {
    for keys in [r#"["n2"], forever = true"#, r#"["n1"], wipe = true"#] {
        let schedule = format!(r#"fault = [{{ kind = "kill", at = "2s", targets = {keys} }}]"#);
        let outcome = run_with(config(3, &schedule), |delivery| {
            (delivery.node == 1 && delivery.time > seconds(2)).then(refuse)
        });
        assert_eq!(not_serving(&outcome), [0; 0]);
    }
}

#[test]
fn member_may_need_many_requests_to_discard_its_broken_connections() {
    let mut broken = 300;
    let outcome = run_with(config(3, PARTITION), |delivery| {
        let is_broken = delivery.node == 1 && delivery.time > seconds(9) && broken > 0;
        broken -= i32::from(is_broken);
        is_broken.then(refuse)
    });
    assert_eq!((broken, not_serving(&outcome)), (0, vec![]));
}

#[test]
fn supervised_member_that_exits_on_every_request_has_crashed() {
    for simulated in [true, false] {
        let mut config = config(3, "");
        config.options.restart = true;
        config.simulated = simulated;
        let outcome = run_with(config, |delivery| {
            (delivery.node == 2).then_some(Reaction::Exit)
        });

        let violations = outcome.violations.iter();
        let found: Vec<_> = violations.map(|each| (each.kind, each.node)).collect();
        assert_eq!(found, [(ViolationKind::Crashed, 2)]);
    }
}
