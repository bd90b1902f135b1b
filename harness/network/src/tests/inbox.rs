//! Tests of recipients that take one message at a time.

use proptest::prelude::*;

use super::*;
use crate::inbox::HANDOVER;

const REQUEST: u64 = 9;

fn maelstrom_network() -> Network<()> {
    let mut network = network();
    network.use_inboxes();
    network
}

/// Polls at each deadline until the network is empty.
fn deliver_all(network: &mut Network<()>) -> Vec<(u64, Time)> {
    let mut all = Vec::new();
    while let Some(now) = network.next_deadline() {
        all.extend(delivered(network, now));
    }
    all
}

#[test]
fn request_waits_for_one_message_and_precedes_the_others() {
    let mut network = maelstrom_network();
    network.send(at(0), packet(1, 1, 0));
    network.send(at(0), packet(2, 2, 0));
    network.send(at(0), packet(3, 3, 0));
    network.send(at(3), packet(4, 4, 0));
    network.send(at(4), packet(REQUEST, CLIENT, 0));

    let after_request = at(10) + HANDOVER * 2;
    assert_eq!(
        deliver_all(&mut network),
        [
            (1, at(10)),
            (REQUEST, at(10) + HANDOVER),
            (2, after_request),
            (3, after_request),
            (4, at(13)),
        ]
    );
}

#[test]
fn messages_to_other_nodes_block_nothing() {
    let mut network = maelstrom_network();
    network.send(at(0), packet(1, 0, 1));
    network.send(at(0), packet(2, 2, 1));
    network.send(at(4), packet(REQUEST, CLIENT, 0));
    let expected = [(REQUEST, at(4)), (1, at(10)), (2, at(10))];
    assert_eq!(deliver_all(&mut network), expected);
}

#[test]
fn late_poll_does_not_deliver_the_request_with_its_blocker() {
    let mut network = maelstrom_network();
    network.send(at(0), packet(1, 1, 0));
    network.send(at(4), packet(REQUEST, CLIENT, 0));
    assert_eq!(delivered_ids(&mut network, at(15)), [1]);
    assert_eq!(network.next_deadline(), Some(at(15) + HANDOVER));
}

#[test]
fn message_under_a_fault_blocks_no_request() {
    let delay = LinkFault::Delay(Latency::constant(ms(500)));
    for fault in [delay, LinkFault::Hold, LinkFault::Partition] {
        let mut network = maelstrom_network();
        network.start_fault(at(0), FaultId(1), between_nodes(), fault.clone());
        network.send(at(0), packet(1, 1, 0));
        network.send(at(4), packet(REQUEST, CLIENT, 0));
        assert_eq!(delivered_ids(&mut network, at(4)), [REQUEST], "{fault:?}");
    }
}

#[test]
fn hold_that_starts_later_blocks_no_longer_than_the_latency() {
    let mut network = maelstrom_network();
    network.send(at(0), packet(1, 1, 0));
    network.start_fault(at(1), FaultId(1), between_nodes(), LinkFault::Hold);
    network.send(at(4), packet(REQUEST, CLIENT, 0));
    assert_eq!(deliver_all(&mut network), [(REQUEST, at(10) + HANDOVER)]);

    network.end_fault(at(50), FaultId(1));
    assert_eq!(deliver_all(&mut network), [(1, at(50))]);
}

#[test]
fn outlier_of_a_heavy_tail_blocks_no_request() {
    let latency = Latency {
        mean: ms(10),
        shape: LatencyShape::Pareto { alpha: 1.1 },
    };
    let mut outliers = 0;
    for seed in 0..500 {
        let mut network = network_with_latency(latency, seed);
        network.use_inboxes();
        network.send(at(0), packet(1, 1, 0));
        if network.next_deadline() > Some(at(100)) {
            outliers += 1;
            network.send(at(4), packet(REQUEST, CLIENT, 0));
            assert_eq!(delivered_ids(&mut network, at(4)), [REQUEST]);
        }
    }
    assert!(outliers > 0);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(proptest_cases()))]

    #[test]
    fn every_message_arrives_once(
        sends in prop::collection::vec((0..4_u64, 0..7_u32, 0..2_u32), 0..60),
        seed: u64,
    ) {
        let latency = Latency { mean: ms(10), shape: LatencyShape::Exponential };
        let mut network = network_with_latency(latency, seed);
        network.use_inboxes();

        let mut now = Time::ZERO;
        let mut ids = Vec::new();
        for (id, &(wait, src, dest)) in (0..).zip(&sends) {
            now = now + ms(wait);
            ids.extend(delivered_ids(&mut network, now));
            network.send(now, packet(id, src, dest));
            prop_assert_eq!(network.packets().count() + ids.len(), id as usize + 1);
        }
        ids.extend(deliver_all(&mut network).into_iter().map(|(id, _)| id));

        ids.sort_unstable();
        prop_assert_eq!(ids, Vec::from_iter(0..sends.len() as u64));
    }
}
