//! The rounds of the majority phase.

use std::collections::BTreeSet;
use std::time::Duration;

use serde_json::json;
use swelkie_checkers::excuses::CircumstanceKind;
use swelkie_engine::{Config, MajorityObstacle, MajorityRecord, Rate};
use swelkie_protocol::{Seed, Suitability, Time};

use crate::driver::{Delivery, Reaction, config, echo, run, run_with_files, seconds};

fn with_majority_phase(node_count: usize, schedule: &str, seed: u64) -> Config {
    let mut config = config(node_count, schedule);
    config.options.majority_phase = true;
    config.rate = Rate::PerSecond(5.0);
    config.seed = Seed(seed);
    config
}

fn record(config: Config, react: impl FnMut(&Delivery) -> Reaction) -> MajorityRecord {
    run(config, react).outcome.majority.unwrap()
}

fn refuse() -> Reaction {
    Reaction::Reply(json!({"type": "error", "code": 11}))
}

fn kill_forever(targets: &str) -> String {
    format!(r#"fault = [{{ kind = "kill", targets = {targets}, at = "2s", forever = true }}]"#)
}

#[test]
fn each_member_is_in_a_largest_minority() {
    for (nodes, size, rounds) in [(3, 1, 3), (4, 1, 4), (5, 2, 3), (6, 2, 3), (9, 4, 3)] {
        let record = record(with_majority_phase(nodes, "", 1), echo);
        assert_eq!((record.rounds.len(), record.obstacle), (rounds, None));

        let mut impaired = BTreeSet::new();
        for round in record.rounds {
            assert_eq!(BTreeSet::from_iter(&round.minority).len(), size);
            assert_eq!(round.progress.nodes.len(), nodes - size);
            assert!(
                !round
                    .progress
                    .nodes
                    .iter()
                    .any(|node| round.minority.contains(node))
            );
            impaired.extend(round.minority);
        }
        assert_eq!(impaired.len(), nodes);
    }
}

/// Returns the configuration of two frontends, n0 and n1, and of a backend for each of `roles`.
fn with_backends(roles: &[&[&str]], schedule: &str) -> Config {
    let mut config = with_majority_phase(2 + roles.len(), schedule, 1);
    for (node, roles) in config.nodes[2..].iter_mut().zip(roles) {
        node.is_frontend = false;
        node.roles = roles.iter().map(ToString::to_string).collect();
    }
    config
}

#[test]
fn each_group_that_can_spare_a_node_has_its_own_rounds() {
    let none: &[&str] = &[];
    for (roles, spared) in [
        (&[none][..], &[0, 1][..]),
        (&[none, none], &[0, 1]),
        (&[none, none, none], &[0, 1, 2, 3, 4]),
        (&[none, &["db"], &["db"], &["db"]], &[0, 1, 3, 4, 5]),
        (&[&["db", "first"], &["db"], &["db"]], &[0, 1, 3, 4]),
    ] {
        let record = record(with_backends(roles, ""), echo);
        assert_eq!(record.obstacle, None);

        let mut minorities = Vec::new();
        for round in record.rounds {
            let mut frontends = vec![0, 1];
            frontends.retain(|node| !round.minority.contains(node));
            assert_eq!(round.progress.nodes, frontends);
            minorities.push(round.minority);
        }
        minorities.sort();
        assert_eq!(minorities, Vec::from_iter(spared.chunks(1)), "{roles:?}");
    }
}

#[test]
fn lost_backend_counts_against_its_own_group() {
    let schedule = kill_forever(r#"["n2"]"#);
    let alone = record(with_backends(&[&[]], &schedule), echo);
    assert_eq!(alone.obstacle, Some(MajorityObstacle::NoMajority));

    let rounds = record(with_backends(&[&[], &[], &[]], &schedule), echo).rounds;
    let minorities: BTreeSet<_> = rounds.into_iter().map(|round| round.minority).collect();
    assert_eq!(minorities, BTreeSet::from([vec![0, 2], vec![1, 2]]));
}

#[test]
fn corrupted_node_excuses_the_others_only_if_its_group_needs_it() {
    use CircumstanceKind::{CorruptedPeer, CorruptedQuorum};

    for (victim, backends, requires_majority, expected) in [
        (2, 1, true, &[CorruptedPeer, CorruptedQuorum][..]),
        (2, 3, true, &[]),
        (2, 3, false, &[CorruptedPeer, CorruptedQuorum]),
        (0, 1, true, &[]),
        (0, 1, false, &[CorruptedPeer]),
    ] {
        let schedule =
            format!("fault = [{{ kind = 'corrupt', targets = 'n{victim}', at = '2s' }}]");
        let mut config = with_backends(&vec![&[][..]; backends], &schedule);
        config.options.majority_phase = requires_majority;

        let run = run_with_files(config, |_, _| Ok(Suitability::Full), echo);
        let circumstances = run.outcome.circumstances;
        let mut kinds: Vec<_> = circumstances.iter().map(|each| each.kind).collect();
        kinds.retain(|kind| matches!(kind, CorruptedPeer | CorruptedQuorum));
        assert_eq!(kinds, expected, "n{victim} with {backends} backends");
    }
}

#[test]
fn fixed_leader_fails_with_every_seed() {
    for seed in 0..20 {
        let config = with_majority_phase(5, &kill_forever(r#"["n3"]"#), seed);
        let mut rounds = record(config, |delivery| {
            if delivery.is("init") || delivery.node == 0 {
                return echo(delivery);
            }
            refuse()
        })
        .rounds;

        let last = rounds.pop().unwrap();
        assert_eq!(last.minority, [0, 3]);
        assert_eq!(last.progress.stalled.len(), 1);
        for round in rounds {
            assert!(round.minority.contains(&3) && round.progress.stalled.is_empty());
        }
    }
}

#[test]
fn lost_nodes_can_use_up_the_minority() {
    let config = with_majority_phase(3, &kill_forever(r#"["n1"]"#), 1);
    let record = record(config, echo);
    assert_eq!((record.rounds.len(), record.obstacle), (1, None));
    assert_eq!(record.rounds[0].minority, [1]);
}

#[test]
fn phase_without_a_minority_says_why() {
    for (nodes, schedule, obstacle) in [
        (2, String::new(), MajorityObstacle::TooFewMembers),
        (
            5,
            kill_forever(r#"["n1", "n2", "n3"]"#),
            MajorityObstacle::NoMajority,
        ),
    ] {
        let record = record(with_majority_phase(nodes, &schedule, 1), echo);
        assert_eq!((record.rounds.len(), record.obstacle), (0, Some(obstacle)));
    }
}

#[test]
fn round_sees_a_stall_that_starts_on_a_timer() {
    let config = with_majority_phase(3, "", 1);
    let detection = Time::ZERO + config.time_limit + Duration::from_secs(5);
    let record = record(config, |delivery| {
        if delivery.time < detection {
            return echo(delivery);
        }
        refuse()
    });
    assert_eq!(record.rounds.len(), 1);
    assert_eq!(record.rounds[0].progress.stalled.len(), 1);
}

#[test]
fn next_round_waits_until_the_minority_is_back() {
    let first = record(with_majority_phase(3, "", 1), echo).rounds[0].minority[0];
    let silent_until = |end: Time| {
        record(with_majority_phase(3, "", 1), |delivery| {
            if delivery.node == first && (seconds(10)..end).contains(&delivery.time) {
                return Reaction::Ignore;
            }
            echo(delivery)
        })
    };

    let slow = silent_until(seconds(80));
    assert_eq!((slow.rounds.len(), slow.obstacle), (3, None));
    assert!(slow.rounds[1].progress.start > seconds(90));

    let stuck = silent_until(Time::MAX);
    assert_eq!(stuck.rounds.len(), 1);
    assert_eq!(stuck.obstacle, Some(MajorityObstacle::NoRecovery));
}
