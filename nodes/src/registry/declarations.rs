//! Checks what each strategy declares against the messages that it sends.

use std::time::Duration;

use swelkie_protocol::{Peer, Time};

use super::*;
use crate::testing::{Cluster, LATENCY, line};

const NODES: usize = 8;

/// Returns the messages that a cluster of `spec` sends after `n4` has accepted `value`.
fn sends(spec: &str, topology: &[Vec<usize>], value: &str) -> Vec<(Time, Peer, Peer)> {
    let entry = Registry::new().resolve(spec).unwrap();
    let spec = spec.to_owned();
    let mut cluster = Cluster::new(1, NODES, move || Registry::new().build(&spec).unwrap());
    cluster.topology(topology);
    cluster.broadcast(4, value);

    let duration = if entry.causes_storm {
        4 * LATENCY
    } else {
        Duration::from_secs(1)
    };
    cluster.run_for(duration);
    assert!(cluster.sent() > 0, "{} sent nothing", entry.name);
    cluster.sends().to_vec()
}

fn strategies() -> impl Iterator<Item = &'static NodeEntry> {
    builtins().filter(|entry| entry.is_strategy())
}

#[test]
fn strategies_use_the_topology_as_declared() {
    let registry = Registry::new();
    let line = line(NODES);
    let star: Vec<Vec<usize>> = (0..NODES)
        .map(|node| match node {
            0 => (1..NODES).collect(),
            _ => vec![0],
        })
        .collect();

    for entry in strategies() {
        let mut specs = vec![
            entry.name.to_owned(),
            registry.for_named_topology(entry.name),
        ];
        if entry.parameters.iter().any(|known| known.name == "among") {
            specs.push(with_parameter(entry.name, "among", "neighbors"));
            specs.push(with_parameter(entry.name, "among", "others"));
        }

        for spec in specs {
            let on_line = sends(&spec, &line, "7");
            let has_effect = on_line != sends(&spec, &star, "7");
            let declared = registry.parse(&spec).unwrap().follows_topology();
            assert_eq!(declared, Some(has_effect), "{spec}");

            // Leaving the topology now and then is the purpose of `strangers`.
            if has_effect && entry.name != "strangers" {
                let is_on_links = on_line
                    .iter()
                    .all(|(_, from, to)| from.0.abs_diff(to.0) == 1);
                assert!(is_on_links, "{spec}: {on_line:?}");
            }
        }
    }
}

#[test]
fn only_probabilistic_strategies_change_with_a_named_topology() {
    let registry = Registry::new();
    for entry in strategies() {
        let spec = registry.for_named_topology(entry.name);
        if entry.guarantees == Some(Guarantees::NONE) {
            let follows = registry.parse(&spec).unwrap().follows_topology();
            assert_eq!(follows, Some(true), "{spec}");
        } else {
            assert_eq!(spec, entry.name);
        }
    }

    for (spec, expected) in [
        ("sample", "sample:among=neighbors"),
        ("sample:share={p}", "sample:share={p},among=neighbors"),
        ("sample: among = others", "sample: among = others"),
    ] {
        assert_eq!(registry.for_named_topology(spec), expected);
    }
}

#[test]
fn strategies_use_priorities_as_declared() {
    let line = line(NODES);
    for entry in strategies() {
        let urgent = sends(entry.name, &line, r#"{"id":7,"priority":"urgent"}"#);
        let bulk = sends(entry.name, &line, r#"{"id":7,"priority":"bulk"}"#);
        assert_eq!(entry.ignores_priorities, urgent == bulk, "{}", entry.name);
    }
}

#[test]
fn both_spellings_of_neighbors_are_accepted() {
    for spec in ["sample:among=neighbors", "sample:among=neighbours"] {
        let parsed = Registry::new().parse(spec).unwrap();
        assert_eq!(parsed.follows_topology(), Some(true));
    }
}

#[test]
fn declaration_that_needs_among_is_rejected_without_it() {
    let entry = NodeEntry {
        name: "mine",
        topology: TopologyUse::WhenNamed,
        ..*Registry::new().find("flood").unwrap()
    };
    let error = Registry::new().register(entry).unwrap_err();
    assert!(matches!(error, RegisterError::MissingAmong("mine")));
}

#[test]
fn share_replaces_fanout_even_if_it_is_zero() {
    let mut cluster = Cluster::new(1, NODES, || {
        Registry::new().build("sample:share=0%").unwrap()
    });
    cluster.broadcast(0, 7);
    assert_eq!(cluster.sent(), 0);

    for spec in [
        "sample:share=50%,fanout=4",
        "sample:share=50%,probability=50%",
        "sample-rounds:fanout=2,probability=1",
    ] {
        let error = Registry::new().resolve(spec).unwrap_err().to_string();
        assert!(error.contains("set only one of `fanout`"), "{error}");
    }
}
