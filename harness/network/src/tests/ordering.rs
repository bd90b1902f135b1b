//! Tests of links that keep their order.

use std::collections::BTreeMap;

use proptest::prelude::*;

use super::*;

/// A filter with which faults apply only to messages with even ids.
struct EvenIds;

impl Filter<()> for EvenIds {
    fn applies(&mut self, _: FaultId, packet: &Packet<()>) -> bool {
        packet.id.is_multiple_of(2)
    }
}

fn fifo_network(latency: Latency) -> Network<(), EvenIds> {
    let settings = NetworkSettings {
        layout: LAYOUT,
        latency,
        client_latency: latency,
        fifo: true,
    };
    Network::with_filter(settings, Seed(7), EvenIds)
}

/// Polls until `now`. Returns the id and due time of each message, all of which must be delivered.
fn deliveries(network: &mut Network<(), EvenIds>, now: Time) -> Vec<(u64, Time)> {
    std::iter::from_fn(|| network.poll(now))
        .map(|arrival| match arrival {
            Arrival::Delivered { packet, due } => (packet.id, due),
            Arrival::Dropped { packet, .. } => panic!("message {} was dropped", packet.id),
        })
        .collect()
}

#[test]
fn delayed_message_blocks_only_its_own_link() {
    let mut network = fifo_network(Latency::constant(ms(10)));
    let delay = LinkFault::Delay(Latency::constant(ms(100)));
    network.start_fault(at(0), FaultId(0), between_nodes(), delay);
    network.send(at(0), packet(0, 0, 1));
    network.send(at(1), packet(1, 0, 1));
    network.send(at(2), packet(3, 1, 0));
    network.send(at(3), packet(5, 0, 2));

    let expected = [(3, at(12)), (5, at(13)), (0, at(110)), (1, at(110))];
    assert_eq!(deliveries(&mut network, at(1000)), expected);
}

#[test]
fn held_message_blocks_its_link_until_the_hold_ends() {
    let mut network = fifo_network(Latency::constant(ms(10)));
    network.start_fault(at(0), FaultId(0), between_nodes(), LinkFault::Hold);
    for id in 0..3 {
        network.send(at(id), packet(id, 0, 1));
    }
    assert_eq!(deliveries(&mut network, at(50)), []);
    assert_eq!(network.affected(FaultId(0)), 2);

    network.end_fault(at(50), FaultId(0));
    let expected = [(0, at(50)), (1, at(50)), (2, at(50))];
    assert_eq!(deliveries(&mut network, at(50)), expected);
}

#[test]
fn waiting_messages_are_drained() {
    let mut network = fifo_network(Latency::ZERO);
    network.start_fault(at(0), FaultId(0), between_nodes(), LinkFault::Hold);
    network.send(at(0), packet(0, 0, 1));
    network.send(at(0), packet(1, 0, 1));
    assert_eq!(deliveries(&mut network, at(0)), []);
    assert_eq!(network.packets().count(), 2);
    assert_eq!(network.drain().len(), 2);

    network.send(at(0), packet(3, 0, 1));
    assert_eq!(deliveries(&mut network, at(0)), [(3, at(0))]);
}

#[derive(Clone, Debug)]
enum Step {
    Send {
        src: u32,
        dest: u32,
    },
    /// Ends the fault with this index in [`faults`] if it is active, and starts it otherwise.
    Toggle(usize),
    Advance {
        millis: u64,
    },
}

fn faults() -> [LinkFault; 8] {
    let delay = Latency::exponential(ms(30));
    [
        LinkFault::Partition,
        LinkFault::Hold,
        LinkFault::Loss(0.5),
        LinkFault::Duplicate(1.0),
        LinkFault::Reorder {
            probability: 0.5,
            delay,
        },
        LinkFault::Delay(delay),
        LinkFault::Latency(Latency::ZERO),
        LinkFault::Bandwidth(10_000.0),
    ]
}

fn step() -> impl Strategy<Value = Step> {
    let endpoint = || prop::sample::select(vec![0, 1, CLIENT]);
    prop_oneof![
        6 => (endpoint(), endpoint()).prop_map(|(src, dest)| Step::Send { src, dest }),
        2 => (0..faults().len()).prop_map(Step::Toggle),
        2 => (0u64..10).prop_map(|millis| Step::Advance { millis }),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(proptest_cases()))]

    #[test]
    fn every_message_arrives_once_and_in_order(steps in prop::collection::vec(step(), 1..200)) {
        let mut network = fifo_network(Latency::exponential(ms(10)));
        let mut sent: BTreeMap<_, Vec<u64>> = BTreeMap::new();
        let mut arrivals = Vec::new();
        let mut now = Time::ZERO;
        for (id, step) in (0..).zip(steps) {
            match step {
                Step::Send { src, dest } => {
                    let outcome = network.send(now, packet(id, src, dest));
                    if !matches!(outcome, SendOutcome::Lost(_)) {
                        sent.entry((src, dest)).or_default().push(id);
                    }
                }
                Step::Toggle(index) => {
                    let fault = FaultId(index as u32);
                    if !network.end_fault(now, fault) {
                        network.start_fault(now, fault, between_nodes(), faults()[index].clone());
                    }
                }
                Step::Advance { millis } => {
                    now = now + ms(millis);
                    arrivals.extend(std::iter::from_fn(|| network.poll(now)));
                }
            }
        }

        for index in 0..faults().len() {
            network.end_fault(now, FaultId(index as u32));
        }
        arrivals.extend(std::iter::from_fn(|| network.poll(Time::MAX)));

        let mut arrived: BTreeMap<_, Vec<u64>> = BTreeMap::new();
        for Arrival::Delivered { packet, .. } | Arrival::Dropped { packet, .. } in arrivals {
            arrived.entry((packet.src.0, packet.dest.0)).or_default().push(packet.id);
        }
        prop_assert_eq!(arrived, sent);
        prop_assert_eq!(network.in_flight(), InFlightTotals::default());
    }
}
