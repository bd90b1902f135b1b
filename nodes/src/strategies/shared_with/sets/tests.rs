use super::*;
use crate::registry::Registry;
use crate::strategy::probe::Probe;
use crate::testing::{Cluster, line};

fn gossip(rumors: &[u32]) -> GossipMessage {
    GossipMessage::Gossip {
        rumors: rumors.iter().copied().map(Rumor).collect(),
    }
}

fn ack(rumors: &[u32]) -> GossipMessage {
    GossipMessage::Ack {
        rumors: rumors.iter().copied().map(Rumor).collect(),
    }
}

/// Runs up to `limit` rounds while a timer is pending. Returns each round's destinations.
fn run_rounds(probe: &mut Probe<SharedWith>, limit: usize) -> Vec<Vec<u32>> {
    let mut rounds = Vec::new();
    while !probe.timers.is_empty() && rounds.len() < limit {
        let sent = probe.wait();
        let mut to: Vec<u32> = sent.into_iter().flat_map(|(to, _)| to).collect();
        to.sort_unstable();
        rounds.push(to);
    }
    rounds
}

#[test]
fn on_send_contacts_each_peer_once() {
    let mut probe = Probe::<SharedWith>::new("shared-with:on=send,fanout=2", 8);
    assert_eq!(probe.receive(3, gossip(&[5])), []);
    let rounds = run_rounds(&mut probe, 99);
    assert_eq!(rounds.len(), 3);
    assert!(rounds.iter().all(|round| round.len() == 2), "{rounds:?}");
    let mut all = rounds.concat();
    all.sort_unstable();
    assert_eq!(all, [1, 2, 4, 5, 6, 7]);
    assert_eq!(probe.records.len(), 6);
    assert!(
        probe.node.incomplete.is_empty(),
        "complete sets are dropped"
    );
}

#[test]
fn on_ack_retries_unresponsive_peers() {
    let mut probe = Probe::<SharedWith>::new("shared-with:fanout=9,retry=250ms", 4);
    probe.broadcast(5);
    assert_eq!(run_rounds(&mut probe, 1), [[1, 2, 3]]);
    assert_eq!(probe.records, [""; 0], "nothing is stored before an ack");
    assert_eq!(probe.receive(2, ack(&[5])), []);
    assert_eq!(
        probe.records,
        ["SetUpdate { with: Peer(2), rumors: [Rumor(5)] }"]
    );
    let empty_round = Vec::new();
    assert_eq!(
        run_rounds(&mut probe, 3),
        [empty_round.clone(), empty_round.clone(), vec![1, 3]]
    );
    // A peer that sends the rumor joins its set and gets an acknowledgment.
    let sent = probe.receive(1, gossip(&[5]));
    assert_eq!(sent, [(vec![1], "Ack { rumors: [Rumor(5)] }".to_owned())]);
    probe.receive(3, ack(&[5]));
    assert_eq!(run_rounds(&mut probe, 99), [empty_round]);
    assert!(probe.node.incomplete.is_empty());
}

#[test]
fn batches_the_rumors_each_peer_lacks() {
    let mut probe = Probe::<SharedWith>::new("shared-with:on=send,batch=2", 3);
    probe.receive(1, gossip(&[1]));
    for rumor in [2, 3] {
        probe.broadcast(rumor);
    }
    let mut sent = probe.wait();
    sent.sort();
    let message = |rumors: &[u32]| format!("{:?}", gossip(rumors));
    assert_eq!(
        sent,
        [(vec![1], message(&[2, 3])), (vec![2], message(&[1, 2]))]
    );
    assert_eq!(probe.wait(), [(vec![2], message(&[3]))]);
}

#[test]
fn rounds_align_to_the_interval() {
    let mut probe = Probe::<SharedWith>::new("shared-with:interval=100ms", 3);
    probe.now = Time(123_000_000);
    probe.broadcast(5);
    assert_eq!(probe.timers, [(Time(200_000_000), Tag(0))]);
}

#[test]
fn restarted_node_skips_stored_holders() {
    let mut probe = Probe::<SharedWith>::new("shared-with:fanout=9", 5);
    for rumor in [5, 6] {
        probe.known.insert(Peer(0), Rumor(rumor));
    }
    let update = |with: u32, rumors: &[u32]| SetUpdate {
        with: Peer(with),
        rumors: rumors.iter().copied().map(Rumor).collect(),
    };
    for record in [
        update(1, &[5, 6]),
        update(2, &[5]),
        update(3, &[5]),
        update(4, &[5]),
    ] {
        probe.call(|node, cx| node.on_record(record, cx));
    }
    probe.call(Strategy::start);
    let sent = probe.wait();
    assert_eq!(sent.len(), 3);
    assert!(
        sent.iter()
            .all(|(to, message)| to != &[1] && *message == format!("{:?}", gossip(&[6])))
    );
}

#[test]
fn sends_only_to_neighbors_if_configured() {
    let mut probe = Probe::<SharedWith>::new("shared-with:among=neighbors,on=send", 9);
    probe.neighbors = vec![Peer(2), Peer(7)];
    probe.broadcast(5);
    assert_eq!(run_rounds(&mut probe, 99), [[2, 7]]);
}

fn cluster(seed: u64, spec: &'static str) -> Cluster {
    let mut cluster = Cluster::new(seed, 5, move || Registry::new().build(spec).unwrap());
    cluster.topology(&line(5));
    cluster
}

fn broadcast(cluster: &mut Cluster, values: std::ops::Range<usize>) {
    for value in values {
        cluster.broadcast(value % 5, value);
        cluster.run_for(Duration::from_millis(20));
    }
}

/// Returns the number of values that a read returns at each node.
fn read_counts(cluster: &mut Cluster) -> Vec<usize> {
    (0..5)
        .map(|node| cluster.read(node, "messages").len())
        .collect()
}

#[test]
fn on_ack_tolerates_loss_partitions_and_kills() {
    for seed in 0..5 {
        for spec in ["shared-with", "shared-with:among=neighbors"] {
            let mut cluster = cluster(seed, spec);
            cluster.set_loss(0.5);
            broadcast(&mut cluster, 0..30);
            cluster.set_partitioned(true);
            broadcast(&mut cluster, 30..60);
            for node in 0..5 {
                cluster.restart(node);
            }
            cluster.set_partitioned(false);
            cluster.run_for(Duration::from_secs(20));
            assert_eq!(read_counts(&mut cluster), [60; 5], "{spec}");
            assert!(
                cluster.is_idle(),
                "nodes should be idle once all sets are complete"
            );
        }
    }
}

#[test]
fn on_send_tolerates_kills_but_not_loss() {
    let mut fault_free = cluster(1, "shared-with:on=send");
    broadcast(&mut fault_free, 0..30);
    for node in 0..5 {
        fault_free.restart(node);
    }
    fault_free.run_for(Duration::from_secs(5));
    assert_eq!(read_counts(&mut fault_free), [30; 5]);
    assert!(fault_free.is_idle());

    let mut partitioned = cluster(1, "shared-with:on=send");
    partitioned.set_partitioned(true);
    broadcast(&mut partitioned, 0..30);
    partitioned.run_for(Duration::from_secs(1));
    partitioned.set_partitioned(false);
    partitioned.run_for(Duration::from_secs(10));
    assert_eq!(
        read_counts(&mut partitioned),
        [6; 5],
        "lost values are not resent"
    );
}
