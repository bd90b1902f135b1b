//! Tests of latency, partitions, holds and determinism, and helpers shared by the submodules.
//!
//! Statistical tests bound a fault's effect from both sides.

use swelkie_testing::test_size;

use super::*;

mod composition;
mod inbox;
mod model;
mod ordering;
mod sending;

pub(crate) const LAYOUT: Layout = Layout {
    nodes: 5,
    services: 1,
};
const SERVICE: u32 = 5;
const CLIENT: u32 = 6;
pub(crate) const MS: u64 = 1_000_000;

/// Returns the number of cases for a property test.
pub(crate) fn proptest_cases() -> u32 {
    test_size(64, 512)
}

fn ms(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

fn at(millis: u64) -> Time {
    Time(millis * MS)
}

fn set(endpoints: &[u32]) -> EndpointSet {
    let mut set = EndpointSet::empty(LAYOUT);
    for &endpoint in endpoints {
        set.insert(Endpoint(endpoint));
    }
    set
}

fn one_way(from: &[u32], to: &[u32]) -> Links {
    Links::Between {
        from: set(from),
        to: set(to),
    }
}

fn between_nodes() -> Links {
    Links::Both(EndpointSet::nodes(LAYOUT), EndpointSet::nodes(LAYOUT))
}

fn network_with_latency(latency: Latency, seed: u64) -> Network<()> {
    let settings = NetworkSettings {
        layout: LAYOUT,
        latency,
        client_latency: Latency::ZERO,
        fifo: false,
    };
    Network::new(settings, Seed(seed))
}

/// Creates a network with 10 ms latency between nodes and services, and none to clients.
fn network() -> Network<()> {
    network_with_latency(Latency::constant(ms(10)), 7)
}

fn packet(id: u64, src: u32, dest: u32) -> Packet<()> {
    sized_packet(id, src, dest, 100)
}

fn sized_packet(id: u64, src: u32, dest: u32, size: u32) -> Packet<()> {
    Packet {
        id,
        src: Endpoint(src),
        dest: Endpoint(dest),
        size,
        payload: (),
    }
}

/// Polls until `now` and returns the id and due time of each delivered message.
fn delivered(network: &mut Network<()>, now: Time) -> Vec<(u64, Time)> {
    let arrivals = std::iter::from_fn(|| network.poll(now));
    let delivered = arrivals.filter_map(|arrival| match arrival {
        Arrival::Delivered { packet, due } => Some((packet.id, due)),
        Arrival::Dropped { .. } => None,
    });
    delivered.collect()
}

/// Polls until `now` and returns the id of each delivered message.
fn delivered_ids(network: &mut Network<()>, now: Time) -> Vec<u64> {
    let delivered = delivered(network, now);
    delivered.into_iter().map(|(id, _)| id).collect()
}

/// Polls until `now` and returns the id of each dropped message with the partition that dropped it.
/// Panics if a message is delivered.
fn dropped_ids(network: &mut Network<()>, now: Time) -> Vec<(u64, FaultId)> {
    let arrivals = std::iter::from_fn(|| network.poll(now));
    let dropped = arrivals.map(|arrival| match arrival {
        Arrival::Dropped { packet, fault } => (packet.id, fault),
        Arrival::Delivered { packet, .. } => panic!("message {} was delivered", packet.id),
    });
    dropped.collect()
}

/// Sends `count` messages, one per microsecond from `start`, cycling through the node links.
fn send_many(network: &mut Network<()>, start: Time, count: u64) -> Vec<SendOutcome> {
    let send = |id| {
        let src = (id % 5) as u32;
        let dest = (src + 1 + (id / 5 % 4) as u32) % 5;
        network.send(Time(start.0 + id * 1000), packet(id, src, dest))
    };
    (0..count).map(send).collect()
}

/// Asserts that `hits` out of `trials` is within 5 sigma of probability `p`.
fn assert_fraction(label: &str, hits: u64, trials: u64, p: f64) {
    let sigma = (trials as f64 * p * (1.0 - p)).sqrt();
    let deviation = hits as f64 - trials as f64 * p;
    assert!(
        deviation.abs() < 5.0 * sigma,
        "{label}: {hits} of {trials}, expected {p}"
    );
}

#[test]
fn message_arrives_after_its_latency() {
    let mut network = network();
    network.send(at(1), packet(1, 0, 1));
    assert_eq!(network.next_deadline(), Some(at(11)));
    assert_eq!(network.poll(Time(11 * MS - 1)), None);
    assert_eq!(delivered(&mut network, at(12)), [(1, at(11))]);
    assert_eq!(network.next_deadline(), None);
}

#[test]
fn only_client_links_use_client_latency() {
    let mut network = network();
    network.send(at(0), packet(1, 0, CLIENT));
    network.send(at(0), packet(2, CLIENT + 40, 0));
    network.send(at(0), packet(3, 0, SERVICE));
    network.send(at(0), packet(4, 2, 2));
    let arrivals = delivered(&mut network, at(100));
    assert_eq!(arrivals, [(1, at(0)), (2, at(0)), (3, at(10)), (4, at(10))]);
}

#[test]
fn ties_arrive_in_send_order() {
    let mut network = network_with_latency(Latency::ZERO, 7);
    (0..100).for_each(|id| {
        network.send(at(5), packet(id, 0, 1));
    });
    assert_eq!(
        delivered_ids(&mut network, at(5)),
        (0..100).collect::<Vec<_>>()
    );
}

#[test]
fn jitter_reorders() {
    let mut network = network_with_latency(Latency::exponential(ms(10)), 7);
    (0..1000).for_each(|id| {
        network.send(Time(id * MS), packet(id, 0, 1));
    });
    let arrivals = delivered(&mut network, Time::MAX);
    assert!(arrivals.is_sorted_by_key(|&(_, due)| due));
    let overtaken = arrivals
        .windows(2)
        .filter(|pair| pair[0].0 > pair[1].0)
        .count();
    assert!((200..800).contains(&overtaken), "{overtaken} of 1000");
}

#[test]
fn seed_determines_arrivals() {
    let run = |seed| {
        let mut network = network_with_latency(Latency::exponential(ms(10)), seed);
        let faults = [
            LinkFault::Loss(0.1),
            LinkFault::Duplicate(0.1),
            LinkFault::Delay(Latency::exponential(ms(5))),
        ];
        for (id, fault) in (0..).zip(faults) {
            network.start_fault(at(0), FaultId(id), between_nodes(), fault);
        }
        send_many(&mut network, at(0), 2000);
        delivered(&mut network, Time::MAX)
    };
    assert_eq!(run(1), run(1));
    assert_ne!(run(1), run(2));
}

#[test]
fn in_flight_messages_are_counted_and_drained() {
    let mut network = network();
    network.start_fault(at(0), FaultId(0), one_way(&[0], &[1]), LinkFault::Hold);
    network.send(at(0), sized_packet(1, 0, 1, 10));
    network.send(at(1), sized_packet(2, 1, 0, 20));
    network.send(at(1), sized_packet(3, CLIENT, 0, 40));
    network.send(at(5), sized_packet(4, 1, 0, 80));
    let counts = |messages, bytes| InFlightTotals { messages, bytes };
    assert_eq!(network.in_flight(), counts(4, 150));
    assert_eq!(delivered_ids(&mut network, at(11)), [3, 2]);
    assert_eq!(network.in_flight(), counts(2, 90));
    let rest = network.drain();
    let rest: Vec<(Time, u64)> = rest.iter().map(|(due, packet)| (*due, packet.id)).collect();
    assert_eq!(rest, [(at(10), 1), (at(15), 4)]);
    assert_eq!(network.in_flight(), counts(0, 0));
    assert_eq!(network.next_deadline(), None);
}

#[test]
fn partition_drops_only_crossing_messages() {
    let mut network = network();
    let partition = FaultId(3);
    network.start_fault(
        at(0),
        partition,
        Links::Both(set(&[0]), set(&[1, 2])),
        LinkFault::Partition,
    );
    for (id, (src, dest)) in [
        (0, 1),
        (2, 0),
        (1, 2),
        (0, 3),
        (0, SERVICE),
        (0, CLIENT),
        (0, 0),
    ]
    .into_iter()
    .enumerate()
    {
        network.send(at(0), packet(id as u64, src, dest));
    }
    let mut passed = Vec::new();
    let mut dropped = Vec::new();
    while let Some(arrival) = network.poll(at(10)) {
        match arrival {
            Arrival::Delivered { packet, .. } => passed.push(packet.id),
            Arrival::Dropped { packet, fault } => dropped.push((packet.id, fault)),
        }
    }
    assert_eq!(passed, [5, 2, 3, 4, 6]);
    assert_eq!(dropped, [(0, partition), (1, partition)]);
    assert_eq!(network.affected(partition), 2);
    assert_eq!(network.in_flight(), InFlightTotals::default());
}

#[test]
fn one_way_partition_allows_reverse_direction() {
    let mut network = network();
    network.start_fault(at(0), FaultId(0), one_way(&[0], &[1]), LinkFault::Partition);
    network.send(at(0), packet(1, 0, 1));
    network.send(at(0), packet(2, 1, 0));
    assert_eq!(delivered_ids(&mut network, at(10)), [2]);
    assert_eq!(network.affected(FaultId(0)), 1);
}

#[test]
fn partition_applies_at_delivery_time() {
    let mut network = network();
    network.send(at(0), packet(1, 0, 1)); // due at 10, before the partition
    network.send(at(2), packet(2, 0, 1)); // due at 12, during it
    assert_eq!(delivered_ids(&mut network, at(11)), [1]);
    network.start_fault(at(11), FaultId(0), between_nodes(), LinkFault::Partition);
    network.send(at(12), packet(3, 0, 1)); // due at 22, after it
    assert_eq!(dropped_ids(&mut network, at(20)), [(2, FaultId(0))]);
    assert!(network.end_fault(at(20), FaultId(0)));
    assert_eq!(delivered_ids(&mut network, at(22)), [3]);
}

#[test]
fn partition_affects_only_named_clients_and_services() {
    let mut network = network();
    let others = set(&[SERVICE, CLIENT]);
    network.start_fault(
        at(0),
        FaultId(0),
        Links::Both(set(&[0]), others),
        LinkFault::Partition,
    );
    network.send(at(0), packet(1, 0, CLIENT + 9));
    network.send(at(0), packet(2, CLIENT, 0));
    network.send(at(0), packet(3, SERVICE, 0));
    let partition = FaultId(0);
    assert_eq!(
        dropped_ids(&mut network, at(10)),
        [(1, partition), (2, partition), (3, partition)]
    );
    network.send(at(10), packet(4, 1, CLIENT));
    assert_eq!(delivered_ids(&mut network, at(10)), [4]);
}

#[test]
fn hold_releases_due_messages_in_order() {
    let mut network = network();
    network.start_fault(at(0), FaultId(0), one_way(&[0], &[1]), LinkFault::Hold);
    network.start_fault(
        at(0),
        FaultId(1),
        one_way(&[0], &[2]),
        LinkFault::Delay(Latency::constant(ms(3))),
    );
    network.send(at(0), packet(1, 0, 2)); // due at 13, not held
    network.send(at(1), packet(2, 0, 1)); // due at 11
    network.send(at(2), packet(3, 0, 1)); // due at 12
    network.send(at(19), packet(4, 0, 1)); // due at 29, after the hold
    assert_eq!(delivered(&mut network, at(20)), [(1, at(13))]);
    assert_eq!(network.affected(FaultId(0)), 2);
    assert!(network.end_fault(at(20), FaultId(0)));
    assert_eq!(network.next_deadline(), Some(at(20)));
    assert_eq!(delivered(&mut network, at(20)), [(2, at(20)), (3, at(20))]);
    assert_eq!(delivered(&mut network, at(40)), [(4, at(29))]);
}

#[test]
fn released_messages_are_ordered_by_due_time() {
    let mut network = network();
    let slow = LinkFault::Delay(Latency::constant(ms(5)));
    network.start_fault(at(0), FaultId(0), between_nodes(), LinkFault::Hold);
    network.start_fault(at(0), FaultId(1), one_way(&[0], &[1]), slow);
    network.send(at(0), packet(1, 0, 1)); // due at 15
    network.send(at(1), packet(2, 0, 2)); // due at 11
    network.send(at(20), packet(3, CLIENT, 0)); // due at 20 like the released ones
    assert_eq!(network.poll(at(19)), None);
    network.end_fault(at(20), FaultId(0));
    assert_eq!(delivered_ids(&mut network, at(20)), [2, 1, 3]);
}

#[test]
fn set_operations_treat_nodes_services_and_clients_alike() {
    for endpoint in [1, SERVICE, CLIENT] {
        let other = set(&[endpoint]);
        let mut endpoints = set(&[0]);
        assert!(!other.is_empty() && !endpoints.intersects(&other));

        endpoints.insert_all(&other);
        assert_eq!(endpoints, set(&[0, endpoint]));
        assert!(endpoints.intersects(&other));

        endpoints.remove_all(&other);
        assert_eq!(endpoints, set(&[0]));
    }
}
