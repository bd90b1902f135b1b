//! Tests of sequence numbers, gaps, restarts and wiped storage.

use swelkie_protocol::Seed;

use super::super::Message;
use super::*;
use crate::strategy::Peer;
use crate::strategy::probe::Probe;
use crate::testing::StrategyCluster;

fn cluster(nodes: u32) -> StrategyCluster<AntiEntropy<Scuttlebutt>> {
    StrategyCluster::from_spec("scuttlebutt", nodes, Seed(6))
}

fn deltas(
    incarnations: &[u64],
    firsts: &[u64],
    counts: &[u64],
    rumors: &[u32],
) -> Message<Versions> {
    Message::Digest {
        flow: Flow::PUSH,
        digest: Versions::Deltas(Deltas {
            incarnations: incarnations.to_vec(),
            firsts: firsts.to_vec(),
            counts: counts.to_vec(),
            rumors: rumors.iter().copied().map(Rumor).collect(),
            behind: Vec::new(),
            lengths: Vec::new(),
        }),
    }
}

#[test]
fn stores_consecutive_sequence_numbers() {
    let mut probe = Probe::<AntiEntropy<Scuttlebutt>>::new("scuttlebutt", 3);
    assert!(probe.records.is_empty());
    for rumor in 0..3 {
        probe.broadcast(rumor);
    }
    assert_eq!(probe.records.len(), 3);
    let incarnation = probe.records[0]
        .split_once(", first")
        .expect("the record has a `first` field")
        .0
        .to_owned();
    for (index, record) in probe.records.iter().enumerate() {
        assert!(
            record.starts_with(&format!("{incarnation}, first: {index}, keys: [")),
            "{record}"
        );
    }
}

#[test]
fn ignores_gaps_and_duplicates() {
    let mut probe = Probe::<AntiEntropy<Scuttlebutt>>::new("scuttlebutt", 3);
    probe.receive(1, deltas(&[7], &[2], &[2], &[12, 13]));
    assert!(probe.known().is_empty(), "entries 0 and 1 are missing");
    probe.receive(1, deltas(&[7, 8], &[0, 0], &[3, 1], &[10, 11, 12, 20]));
    assert_eq!(probe.known(), [10, 11, 12, 20]);
    let records = probe.records.len();
    probe.receive(2, deltas(&[7], &[1], &[2], &[11, 12]));
    assert_eq!(probe.records.len(), records);
    probe.receive(2, deltas(&[7], &[1], &[3], &[11, 12, 13]));
    assert_eq!(probe.known(), [10, 11, 12, 13, 20]);
    // Malformed deltas: counts that exceed the rumors, and out-of-range sequence numbers.
    probe.receive(2, deltas(&[7, 9], &[u64::MAX, 0], &[9, u64::MAX], &[1]));
    assert_eq!(probe.known(), [10, 11, 12, 13, 20]);
}

#[test]
fn sends_each_difference_once() {
    let mut cluster = cluster(2);
    for rumor in 0..100 {
        cluster.broadcast(rumor % 2, rumor);
    }
    cluster.exchange(0);
    assert!(cluster.all_know(100));
    assert_eq!((cluster.sent(), cluster.nodes.rumors_sent), (3, 100));
    cluster.broadcast(1, 100);
    cluster.exchange(0);
    assert_eq!((cluster.sent(), cluster.nodes.rumors_sent), (5, 101));
}

#[test]
fn restart_keeps_logs_and_starts_another() {
    let mut cluster = cluster(3);
    for rumor in 0..60 {
        cluster.broadcast(rumor % 3, rumor);
    }
    for _ in 0..12 {
        cluster.round(|_| false);
    }
    assert!(cluster.all_know(60));
    cluster.nodes.rumors_sent = 0;
    cluster.restart(1);
    cluster.broadcast(1, 60);
    for _ in 0..12 {
        cluster.round(|_| false);
    }
    assert!(cluster.all_know(61));
    // Two nodes may send the rumor to the third in the same round.
    assert!(
        (2..5).contains(&cluster.nodes.rumors_sent),
        "only the new rumor should be sent"
    );
    assert_eq!(cluster.nodes.strategies[0].digest().logs.len(), 4);
}

#[test]
fn wiped_origin_never_reuses_sequence_numbers() {
    let mut cluster = cluster(3);
    for rumor in 0..30 {
        cluster.broadcast(1, rumor);
    }
    for _ in 0..12 {
        cluster.round(|_| false);
    }
    for (incarnation, count) in [(1, 45), (2, 60)] {
        cluster.wipe(1);
        // Broadcast immediately, before the node can learn about its previous incarnation.
        for rumor in count - 15..count {
            cluster.broadcast(1, rumor);
        }
        for _ in 0..12 {
            cluster.round(|_| false);
        }
        assert!(cluster.all_know(count));
        assert_eq!(
            cluster.nodes.strategies[1].digest().logs.len(),
            incarnation + 1
        );
    }
}

#[test]
fn renumbers_rumors_after_truncated_storage() {
    let mut cluster = cluster(2);
    for rumor in 0..10 {
        cluster.broadcast(0, rumor);
    }
    cluster.nodes.records[0].truncate(7);
    cluster.restart(0);
    for _ in 0..6 {
        cluster.round(|_| false);
    }
    assert!(cluster.all_know(10));
    assert_eq!(cluster.nodes.known.count(Peer(1)), 10);
    let lengths: Vec<usize> = cluster.nodes.strategies[1]
        .digest()
        .logs
        .values()
        .map(Vec::len)
        .collect();
    assert_eq!(
        lengths.iter().sum::<usize>(),
        10,
        "expected logs of 7 and 3 rumors: {lengths:?}"
    );
}
