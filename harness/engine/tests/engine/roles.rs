//! Nodes that differ: frontends, and the nodes behind them.

use std::collections::BTreeSet;

use swelkie_engine::{Config, Interface, ProcessId, ProcessKind};

use crate::driver::{config, echo, is_kill_of, run, seconds};

/// Returns the configuration of the frontends n1 and n2, and of n0, which has this `interface`.
fn with_backend(interface: Interface, schedule: &str) -> Config {
    let mut config = config(3, schedule);
    config.nodes[0].is_frontend = false;
    config.nodes[0].interface = interface;
    config
}

#[test]
fn only_frontends_get_operations_but_faults_reach_all_nodes() {
    let kill = r#"fault = [{ kind = "kill", targets = "all", at = "1s", for = "1s" }]"#;
    for interface in [Interface::Stdio, Interface::None] {
        let run = run(with_backend(interface, kill), echo);

        let history = &run.outcome.history;
        let asked: BTreeSet<usize> = history.operations.iter().map(|op| op.node).collect();
        assert_eq!(asked, BTreeSet::from([1, 2]));
        let checked: Vec<bool> = history.nodes.iter().map(|node| node.checked).collect();
        assert_eq!(checked, [false, true, true]);
        assert_eq!(run.outcome.progress.as_ref().unwrap().nodes, [1, 2]);

        assert_eq!(run.times_of(is_kill_of(0)), [seconds(1)]);
        assert_eq!(run.outcome.restarts, 3);
    }
}

#[test]
fn nodes_of_one_run_can_have_different_interfaces() {
    let mut config = with_backend(Interface::None, "");
    config.nodes[2].interface = Interface::Adapter;
    let run = run(config, echo);

    let directory = &run.outcome.directory;
    let kinds: Vec<ProcessKind> = directory.processes().map(|(_, kind)| kind).collect();
    assert_eq!(
        kinds,
        [
            ProcessKind::Server(0),
            ProcessKind::Node(1),
            ProcessKind::Server(2),
            ProcessKind::Adapter(2)
        ]
    );
    assert_eq!(directory.process_name(ProcessId(3)).as_str(), "n2-adapter");
    assert_eq!(run.violations(), []);
}
