//! Tests of routing, failover and the fault tolerance of small clusters.

use rand::RngExt;
use swelkie_protocol::Seed;
use swelkie_testing::test_size;

use super::*;
use crate::strategy::probe::{Probe, Sent};
use crate::strategy::{Attributes, Sensitivity, StrategyNode};
use crate::testing::{Cluster, TestBench};

fn probe(spec: &str, id: u32, size: u32) -> Probe<Leader> {
    let mut probe = Probe::<Leader>::new(spec, size);
    probe.id = Peer(id);
    probe
}

fn set_attributes(
    probe: &mut Probe<Leader>,
    rumor: u32,
    priority: Priority,
    sensitivity: Sensitivity,
) {
    let attributes = Attributes {
        priority,
        sensitivity,
    };
    probe.names.attributes.insert(Rumor(rumor), attributes);
}

fn gossip(rumors: &[u32]) -> Message {
    Message::Gossip {
        rumors: rumors.iter().copied().map(Rumor).collect(),
        suspected: Vec::new(),
    }
}

/// Returns the destinations of the gossip messages in `sent`, in ascending order.
fn gossip_dests(sent: &Sent) -> Vec<u32> {
    let messages = sent
        .iter()
        .filter(|(_, message)| message.starts_with("Gossip"));
    let mut dests: Vec<u32> = messages.flat_map(|(dests, _)| dests.clone()).collect();
    dests.sort_unstable();
    dests
}

fn ack(probe: &Probe<Leader>, rumors: &[u32]) -> Message {
    use crate::strategy::Names;
    let keys = rumors.iter().map(|&rumor| probe.names.key(Rumor(rumor)));
    Message::Ack {
        keys: keys.collect(),
    }
}

/// Fires the timers up to time `millis`. Returns the messages sent, with their times in ms.
fn run_until(probe: &mut Probe<Leader>, millis: u64) -> Vec<(u128, Sent)> {
    let mut sent = Vec::new();
    let due = |probe: &Probe<Leader>| probe.timers.iter().map(|timer| timer.0).min();
    while due(probe).is_some_and(|time| time.nanos() <= millis * 1_000_000) {
        let messages = probe.wait();
        if !messages.is_empty() {
            sent.push((u128::from(probe.now.nanos() / 1_000_000), messages));
        }
    }
    sent
}

#[test]
fn routes_up_across_and_down() {
    for (id, expected) in [
        (8, vec![6]),
        (6, vec![0, 7, 8]),
        (4, vec![3]),
        (9, vec![0, 10, 11, 12, 15]),
        (0, vec![1, 2, 3, 6, 9, 18]),
        (24, vec![18]),
    ] {
        let mut probe = probe("leader", id, 25);
        assert_eq!(gossip_dests(&probe.broadcast(0)), expected, "n{id}");
    }
}

#[test]
fn leader_acknowledges_and_skips_the_sender() {
    let mut probe = probe("leader", 3, 25);
    let sent = probe.receive(5, gossip(&[7]));
    assert!(matches!(&sent[0], (to, message) if to == &[5] && message.starts_with("Ack")));
    assert_eq!(gossip_dests(&sent), [0, 4]);
    let duplicate = probe.receive(0, gossip(&[7]));
    assert_eq!(
        duplicate.len(),
        1,
        "expected only an acknowledgment: {duplicate:?}"
    );
    assert_eq!(probe.known(), [7]);
}

#[test]
fn sensitive_rumor_stays_in_its_unit() {
    for (sensitivity, expected) in [
        (Sensitivity::Team, vec![1, 2]),
        (Sensitivity::Department, vec![1, 2, 3, 6]),
        (Sensitivity::Level(2), vec![1, 2, 3, 6]),
        (Sensitivity::Everyone, vec![1, 2, 3, 6, 9, 18]),
    ] {
        let mut probe = probe("leader", 0, 25);
        set_attributes(&mut probe, 0, Priority::Normal, sensitivity);
        assert_eq!(gossip_dests(&probe.broadcast(0)), expected, "{sensitivity}");
    }
}

#[test]
fn urgent_rumor_goes_direct_with_batched_backup() {
    let mut probe = probe("leader", 4, 25);
    set_attributes(&mut probe, 0, Priority::Urgent, Sensitivity::Department);
    assert_eq!(gossip_dests(&probe.broadcast(0)), [0, 1, 2, 3, 5, 6, 7, 8]);

    let mut leader = self::probe("leader", 6, 25);
    set_attributes(&mut leader, 0, Priority::Urgent, Sensitivity::Department);
    assert!(gossip_dests(&leader.receive(4, gossip(&[0]))).is_empty());
    let sent = run_until(&mut leader, 600);
    let dests_at = |millis| {
        let at_time = sent.iter().filter(|(time, _)| *time == millis);
        let mut peers: Vec<u32> = at_time.flat_map(|(_, sent)| gossip_dests(sent)).collect();
        peers.sort_unstable();
        peers
    };
    assert_eq!(dests_at(250), [7, 8], "the first batch goes down");
    assert_eq!(
        dests_at(500),
        [0, 7, 8],
        "the second batch also goes up, because the leader sent no copy"
    );
}

#[test]
fn bulk_rumors_share_one_batch() {
    let mut probe = probe("leader:batch=100ms", 1, 3);
    for rumor in 0..5 {
        set_attributes(&mut probe, rumor, Priority::Bulk, Sensitivity::Everyone);
        assert_eq!(probe.broadcast(rumor), []);
    }
    let sent = probe.wait();
    assert_eq!(probe.now.nanos(), 100_000_000);
    assert_eq!(sent.len(), 1);
    assert!(sent[0].1.contains("Rumor(0)") && sent[0].1.contains("Rumor(4)"));
}

#[test]
fn resends_until_acknowledged_then_idles() {
    let mut probe = probe("leader", 1, 3);
    probe.broadcast(0);
    let sent = run_until(&mut probe, 600);
    let times: Vec<u128> = sent.iter().map(|(time, _)| *time).collect();
    assert_eq!(times, [250, 500]);
    assert!(sent.iter().all(|(_, sent)| gossip_dests(sent) == [0]));
    let acknowledgment = ack(&probe, &[0]);
    probe.receive(0, acknowledgment);
    let sent = run_until(&mut probe, 2800);
    assert_eq!(sent.len(), 1, "expected one ping to the leader: {sent:?}");
    assert_eq!(sent[0].1, [(vec![0], "Ping".to_owned())]);
    probe.receive(0, Message::Pong);
    assert_eq!(run_until(&mut probe, 100_000), []);
    assert!(probe.timers.is_empty());
}

#[test]
fn unresponsive_leader_fails_over_to_successor() {
    let mut probe = probe("leader", 2, 3);
    probe.broadcast(0);
    let sent = run_until(&mut probe, 700);
    let (time, last) = sent.last().unwrap();
    assert_eq!(*time, 700);
    assert_eq!(last[0], (vec![0], "Ping".to_owned()));
    assert_eq!(gossip_dests(last), [1]);
    assert!(last[1].1.ends_with("suspected: [Peer(0)] }"), "{last:?}");
    probe.broadcast(1);
    assert_eq!(gossip_dests(&probe.broadcast(2)), [1]);
    // Any message from the old leader reinstates it.
    let sent = probe.receive(0, Message::Pong);
    assert_eq!(
        gossip_dests(&sent),
        [0, 0],
        "expected the rumors that n0 missed: {sent:?}"
    );
    assert_eq!(gossip_dests(&probe.broadcast(3)), [0]);
}

#[test]
fn successor_leads_after_a_grace_period() {
    let mut probe = probe("leader", 1, 25);
    let suspicion = Message::Gossip {
        rumors: vec![Rumor(0)],
        suspected: vec![Peer(0), Peer(9)],
    };
    let sent = probe.receive(2, suspicion);
    assert_eq!(gossip_dests(&sent), [0]);
    let pings = sent.iter().filter(|(_, message)| message == "Ping");
    assert_eq!(
        pings.map(|(to, _)| to[0]).collect::<Vec<_>>(),
        [0],
        "n9 does not lead n1"
    );
    let sent = run_until(&mut probe, 250);
    assert_eq!(
        gossip_dests(&sent[0].1),
        [3, 6, 9, 18],
        "n1 should now be the top leader: {sent:?}"
    );
}

#[test]
fn ignores_suspicion_of_recently_seen_leader() {
    let mut probe = probe("leader", 1, 3);
    probe.receive(0, gossip(&[0]));
    let suspicion = Message::Gossip {
        rumors: vec![Rumor(1)],
        suspected: vec![Peer(0)],
    };
    let sent = probe.receive(2, suspicion);
    assert!(
        sent.iter().all(|(_, message)| message != "Ping"),
        "{sent:?}"
    );
    assert_eq!(gossip_dests(&sent), [0]);
}

#[test]
fn replaces_leader_that_fails_after_acknowledging() {
    let mut probe = probe("leader", 2, 3);
    probe.broadcast(0);
    let acknowledgment = ack(&probe, &[0]);
    probe.receive(0, acknowledgment);
    let sent = run_until(&mut probe, 4000);
    let dests_by_time: Vec<_> = sent
        .iter()
        .map(|(time, sent)| (*time, gossip_dests(sent)))
        .collect();
    assert!(
        dests_by_time.contains(&(2700, vec![1])),
        "{dests_by_time:?}"
    );
}

#[test]
fn restarted_node_resends_stored_rumors() {
    let stored = b"{\"rumor\":1}\n{\"rumor\":{\"id\":2,\"sensitivity\":\"team\"}}\n".to_vec();
    let names: Vec<String> = (0..9).map(|node| format!("n{node}")).collect();
    let members: Vec<&str> = names.iter().map(String::as_str).collect();
    let node = StrategyNode::<Leader>::new(probe("leader", 3, 9).config);
    let mut bench = TestBench::start(node, "n3", &members, Seed(1), stored);
    // The node resends its startup messages, because no peer acknowledges them.
    let resent: Vec<String> = (0..3).flat_map(|_| bench.wait()).collect();
    let gossip_line = |node: &str, list: &str| {
        format!("{node} {{\"type\":\"gossip\",\"messages\":[{list}],\"suspected\":[]}}")
    };
    let all = "1,{\"id\":2,\"sensitivity\":\"team\"}";
    assert_eq!(
        resent,
        [
            gossip_line("n0", "1"),
            gossip_line("n4", all),
            gossip_line("n5", all)
        ]
    );
}

/// A rumor goes only to its audience, regardless of the node's inputs and suspicions.
#[test]
fn never_sends_outside_the_audience() {
    for seed in 0..test_size(300, 1500) {
        let mut walk = RandomWalk::new(seed);
        for _ in 0..60 {
            walk.step();
        }
    }
}

/// A randomized test that feeds one node arbitrary valid inputs.
struct RandomWalk {
    seed: u64,
    rng: crate::Rng,
    probe: Probe<Leader>,
    sensitivities: Vec<Sensitivity>,
    hierarchy: Hierarchy,
}

impl RandomWalk {
    const RUMORS: u32 = 12;

    fn new(seed: u64) -> RandomWalk {
        let mut rng = Seed(seed).rng();
        let team = rng.random_range(1..5);
        let branching = rng.random_range(2..4);
        let size = rng.random_range(1..40);
        let spec = format!("leader:team={team},branching={branching}");
        let mut probe = probe(&spec, rng.random_range(0..size), size);
        let sensitivities = (0..Self::RUMORS).map(|rumor| {
            let all = [Priority::Bulk, Priority::Normal, Priority::Urgent];
            let sensitivity = Sensitivity::Level(rng.random_range(1..5));
            set_attributes(&mut probe, rumor, all[rng.random_range(0..3)], sensitivity);
            sensitivity
        });
        RandomWalk {
            seed,
            sensitivities: sensitivities.collect(),
            hierarchy: Hierarchy::new(probe.config.shape, size),
            probe,
            rng,
        }
    }

    fn audience(&self, rumor: u32) -> Unit {
        let sensitivity = self.sensitivities[rumor as usize];
        self.hierarchy.audience(self.probe.id, sensitivity)
    }

    fn step(&mut self) {
        let Peer(id) = self.probe.id;
        let size = self.probe.size;
        let rumor = self.rng.random_range(0..Self::RUMORS);
        // Only members of a rumor's audience send messages about it.
        let from = self.rng.random_range(self.audience(rumor).range());
        let suspected = self.rng.random_range(0..=size);

        let sent = match self.rng.random_range(0..5) {
            0 if !self.probe.known().contains(&rumor) => self.probe.broadcast(rumor),
            1 if from != id => {
                let message = Message::Gossip {
                    rumors: vec![Rumor(rumor)],
                    suspected: (0..suspected).map(Peer).collect(),
                };
                self.probe.receive(from, message)
            }
            2 if from != id => {
                let acknowledgment = ack(&self.probe, &[rumor]);
                self.probe.receive(from, acknowledgment)
            }
            3 if suspected % size != id => self.probe.receive(suspected % size, Message::Pong),
            _ => self.probe.wait(),
        };
        self.assert_within_audience(&sent);
    }

    fn assert_within_audience(&self, sent: &Sent) {
        for (dests, message) in sent {
            // Only gossip contains rumors. Acknowledgments contain keys.
            let carried =
                (0..Self::RUMORS).filter(|rumor| message.contains(&format!("Rumor({rumor})")));
            for rumor in carried {
                let audience = self.audience(rumor);
                for dest in dests.iter().copied().map(Peer) {
                    assert!(
                        dest != self.probe.id && audience.contains(dest),
                        "seed {}: {message} to {dests:?}",
                        self.seed
                    );
                }
            }
        }
    }
}

const PRIORITIES: [&str; 3] = ["bulk", "normal", "urgent"];

/// A cluster with default parameters, in which broadcasts rotate through nodes and priorities.
struct Trial {
    cluster: Cluster,
    nodes: usize,
    values: usize,
}

impl Trial {
    fn new(seed: u64, nodes: usize) -> Trial {
        let config = probe("leader", 0, 1).config;
        let make = move || Box::new(StrategyNode::<Leader>::new(config)) as _;
        Trial {
            cluster: Cluster::new(seed, nodes, make),
            nodes,
            values: 0,
        }
    }

    fn broadcast(&mut self, times: usize) {
        for _ in 0..times {
            let id = self.values;
            let priority = PRIORITIES[id % 3];
            let value = format!(r#"{{"id":{id},"priority":"{priority}"}}"#);
            let body = format!(r#"{{"type":"broadcast","message":{value}}}"#);
            let acknowledged = self.cluster.request(id * 7 % self.nodes, &body);
            assert!(acknowledged.is_some());
            self.values += 1;
            self.cluster.run_for(Duration::from_millis(20));
        }
    }

    fn read_count(&mut self, node: usize) -> usize {
        let values = self.cluster.read_value(node, "value");
        values.as_array().unwrap().len()
    }

    fn assert_converged(&mut self) {
        for node in 0..self.nodes {
            assert_eq!(self.read_count(node), self.values, "n{node}");
        }
    }
}

#[test]
fn converges_and_then_idles() {
    for nodes in [1, 2, 5, 9, 25] {
        let mut trial = Trial::new(1, nodes);
        trial.broadcast(30);
        trial.cluster.run_for(Duration::from_secs(3));
        trial.assert_converged();
        trial.cluster.run_for(Duration::from_secs(3));
        assert!(trial.cluster.is_idle(), "{nodes} nodes");
    }
}

#[test]
fn acknowledged_values_survive_killing_all_nodes() {
    for seed in 0..5 {
        let mut trial = Trial::new(seed, 9);
        trial.cluster.set_partitioned(true);
        trial.broadcast(30);
        for node in 0..9 {
            trial.cluster.restart(node);
        }
        trial.cluster.set_partitioned(false);
        trial.cluster.run_for(Duration::from_secs(5));
        trial.assert_converged();
    }
}

#[test]
fn wiped_node_loses_unreplicated_values() {
    let mut trial = Trial::new(1, 9);
    trial.cluster.set_partitioned(true);
    trial.broadcast(9);
    trial.cluster.wipe(0);
    trial.cluster.set_partitioned(false);
    trial.cluster.run_for(Duration::from_secs(10));
    assert!(trial.read_count(5) < 9);
}
