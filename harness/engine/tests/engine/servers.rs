//! Nodes that are servers.

use serde_json::json;
use swelkie_checkers::Outcome;
use swelkie_checkers::excuses::CircumstanceKind;
use swelkie_engine::{Config, EndReason, Interface, Output, ProcessId, ProcessKind};
use swelkie_workloads::registry;

use crate::driver::{Reaction, circumstances_at, run, seconds};
use crate::operator::{ADD, obey, with_spare};

fn servers(faults: &[&str]) -> Config {
    let mut config = with_spare(faults);
    for node in &mut config.nodes {
        node.interface = Interface::Adapter;
    }
    config
}

#[test]
fn faults_spare_adapters_and_their_requests() {
    let faults = [
        r#"{ kind = "kill", targets = "n0", at = "1s", for = "2s" }"#,
        r#"{ kind = "pause", targets = "n1", at = "1s", for = "2s" }"#,
        r#"{ kind = "partition", between = ["clients", "n2"] }"#,
    ];
    let mut inits = Vec::new();
    let run = run(servers(&faults), |delivery| {
        assert_eq!(delivery.recipient, ProcessKind::Adapter(delivery.node));
        if delivery.is("init") {
            inits.push(delivery.body["node_id"].clone());
        }
        obey(delivery)
    });

    assert_eq!(inits, ["n0", "n1", "n2"]);
    assert_eq!(run.outcome.restarts, 1);
    assert!(
        run.outcome
            .history
            .operations
            .iter()
            .all(|operation| operation.outcome == Outcome::Ok)
    );
}

#[test]
fn adapter_that_stops_answering_may_have_hung_itself() {
    let mut config = servers(&[]);
    config.workload = registry::build("g-counter", &registry::Options::default()).unwrap();
    let run = run(config, |delivery| {
        if delivery.is("read") {
            Reaction::Reply(json!({"type": "read_ok", "value": 0}))
        } else if !delivery.is("add") {
            obey(delivery)
        } else if delivery.node == 1 && delivery.time > seconds(2) {
            Reaction::Ignore
        } else {
            Reaction::Reply(json!({"type": "add_ok"}))
        }
    });

    assert_eq!(run.outcome.stuck_member().unwrap().node, 1);
    assert_eq!(
        circumstances_at(&run.outcome, run.outcome.milestones.end),
        [(CircumstanceKind::SilentAdapter, Some(1))]
    );
}

#[test]
fn spare_starts_only_once_it_is_added() {
    let kill = r#"{ kind = "power", targets = "n3", for = "1s" }"#;
    let run = run(servers(&[kill, ADD]), obey);
    let adapter = run.outcome.directory.adapter(3).unwrap();
    let commands = run.times_of(|command| match command {
        Output::Start { id, .. } => [ProcessId::of_node(3), adapter].contains(&id.process),
        _ => matches!(command, Output::Kill { .. }),
    });
    assert_eq!(commands, [seconds(2); 2]);
}

#[test]
fn failure_of_an_adapter_is_not_a_violation() {
    let crashed = run(servers(&[]), |delivery| {
        if delivery.is("echo") {
            Reaction::Exit
        } else {
            obey(delivery)
        }
    });
    let silent = run(servers(&[]), |_| Reaction::Ignore);
    for outcome in [crashed.outcome, silent.outcome] {
        assert!(matches!(outcome.end_reason, EndReason::ClientFailed { .. }));
        assert_eq!(outcome.violations.iter().count(), 0);
    }
}

#[test]
fn hanging_adapters_excuse_the_servers() {
    let run = run(servers(&[]), |delivery| {
        if delivery.time > seconds(5) {
            Reaction::Ignore
        } else {
            obey(delivery)
        }
    });
    assert_eq!(
        circumstances_at(&run.outcome, run.outcome.milestones.end),
        [0, 1, 2].map(|node| (CircumstanceKind::SilentAdapter, Some(node)))
    );
}

#[test]
fn clients_wait_until_a_new_server_is_ready() {
    let run = run(servers(&[ADD]), |delivery| {
        if delivery.node == 3 {
            Reaction::Ignore
        } else {
            obey(delivery)
        }
    });
    assert!(
        run.outcome
            .history
            .operations
            .iter()
            .all(|operation| operation.node != 3)
    );
}

#[test]
fn adapter_is_told_the_timeout_and_has_its_own_name_in_the_records() {
    let mut config = servers(&[]);
    config.journal.messages = true;
    let run = run(config, |delivery| {
        if delivery.is("init") {
            assert_eq!(delivery.body["rpc_timeout"], json!(1.0));
        }
        obey(delivery)
    });

    assert!(run.messages.contains(r#""src":"n0-adapter","dest":"c1""#));
    assert!(!run.messages.contains(r#""src":"n0""#) && !run.messages.contains(r#""dest":"n0""#));
}

#[test]
fn servers_beyond_the_spawn_limit_do_not_keep_their_adapters_from_starting() {
    let mut config = servers(&[]);
    config.options.spawn_limit = 1;
    assert_eq!(run(config, obey).outcome.end_reason, EndReason::Complete);
}
