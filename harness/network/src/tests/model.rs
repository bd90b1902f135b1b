//! Compares the network with a naive model: a list sorted by due time, release and sequence.

use proptest::prelude::*;

use super::*;

#[derive(Clone, Debug)]
enum Step {
    Send {
        src: u32,
        dest: u32,
    },
    Start {
        id: u32,
        hold: bool,
        from: Vec<u32>,
        to: Vec<u32>,
    },
    End {
        id: u32,
    },
    Advance(u64),
}

/// Generates a step. Time advances in small increments, so that ties coincide with faults.
fn step() -> impl Strategy<Value = Step> {
    let endpoint = || 0..CLIENT + 2;
    let endpoints = || prop::collection::vec(0..CLIENT + 1, 1..5);
    prop_oneof![
        6 => (endpoint(), endpoint()).prop_map(|(src, dest)| Step::Send { src, dest }),
        2 => (0u32..6, any::<bool>(), endpoints(), endpoints())
            .prop_map(|(id, hold, from, to)| Step::Start { id, hold, from, to }),
        2 => (0u32..6).prop_map(|id| Step::End { id }),
        4 => (0u64..6).prop_map(Step::Advance),
    ]
}

/// A message in the model. Messages are ordered by the fields before `packet`.
#[derive(Clone, Debug)]
struct Entry {
    due: Time,
    ordinary: bool,
    sequence: u64,
    packet: Packet<()>,
    held: bool,
}

#[derive(Default)]
struct Model {
    entries: Vec<Entry>,
    sequence: u64,
    /// The active faults, in the order they started.
    faults: Vec<ModelFault>,
}

struct ModelFault {
    id: FaultId,
    effect: LinkFault,
    links: Links,
}

impl Model {
    /// Returns the oldest fault with this effect that covers `packet`.
    fn fault(&self, effect: &LinkFault, packet: &Packet<()>) -> Option<FaultId> {
        self.faults
            .iter()
            .find(|fault| fault.effect == *effect && fault.links.contains(packet.src, packet.dest))
            .map(|fault| fault.id)
    }

    fn send(&mut self, now: Time, packet: Packet<()>) {
        let client = packet.src.0.max(packet.dest.0) >= CLIENT;
        let due = if client { now } else { Time(now.0 + 3) };
        self.sequence += 1;
        self.entries.push(Entry {
            due,
            ordinary: true,
            sequence: self.sequence,
            packet,
            held: false,
        });
    }

    fn poll(&mut self, now: Time) -> Vec<Arrival<()>> {
        let mut arrivals = Vec::new();
        self.entries
            .sort_by_key(|entry| (entry.due, entry.ordinary, entry.sequence));
        for mut entry in std::mem::take(&mut self.entries) {
            if entry.due > now || entry.held {
                self.entries.push(entry);
            } else if self.fault(&LinkFault::Hold, &entry.packet).is_some() {
                entry.held = true;
                self.entries.push(entry);
            } else if let Some(fault) = self.fault(&LinkFault::Partition, &entry.packet) {
                let packet = entry.packet;
                arrivals.push(Arrival::Dropped { packet, fault });
            } else {
                let Entry { packet, due, .. } = entry;
                arrivals.push(Arrival::Delivered { packet, due });
            }
        }
        arrivals
    }

    fn end(&mut self, now: Time, id: FaultId) -> bool {
        let before = self.faults.len();
        self.faults.retain(|fault| fault.id != id);
        self.entries
            .sort_by_key(|entry| (entry.due, entry.ordinary, entry.sequence));
        for index in 0..self.entries.len() {
            let entry = &self.entries[index];
            if entry.held && self.fault(&LinkFault::Hold, &entry.packet).is_none() {
                self.sequence += 1;
                let sequence = self.sequence;
                let entry = &mut self.entries[index];
                entry.held = false;
                entry.due = entry.due.max(now);
                entry.ordinary = false;
                entry.sequence = sequence;
            }
        }
        self.faults.len() < before
    }
}

fn settings() -> NetworkSettings {
    NetworkSettings {
        layout: LAYOUT,
        latency: Latency::constant(Duration::from_nanos(3)),
        client_latency: Latency::ZERO,
        fifo: false,
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(proptest_cases()))]

    #[test]
    fn arrivals_match_naive_model(steps in prop::collection::vec(step(), 1..120)) {
        let mut network = Network::new(settings(), Seed(1));
        let mut model = Model::default();
        let mut now = Time::ZERO;
        for (number, step) in steps.into_iter().enumerate() {
            match step {
                Step::Send { src, dest } => {
                    let packet = packet(number as u64, src, dest);
                    model.send(now, packet.clone());
                    prop_assert_eq!(network.send(now, packet), SendOutcome::Queued);
                }
                Step::Start { id, hold, from, to } => {
                    let id = FaultId(id);
                    if model.faults.iter().all(|fault| fault.id != id) {
                        let effect = if hold { LinkFault::Hold } else { LinkFault::Partition };
                        let links = one_way(&from, &to);
                        network.start_fault(now, id, links.clone(), effect.clone());
                        model.faults.push(ModelFault { id, effect, links });
                    }
                }
                Step::End { id } => {
                    let id = FaultId(id);
                    prop_assert_eq!(network.end_fault(now, id), model.end(now, id));
                }
                Step::Advance(nanos) => {
                    now = Time(now.0 + nanos);
                    let arrivals: Vec<_> = std::iter::from_fn(|| network.poll(now)).collect();
                    prop_assert_eq!(arrivals, model.poll(now));
                }
            }
            prop_assert_eq!(network.in_flight().messages, model.entries.len() as u64);
        }

        let mut rest: Vec<u64> = network.drain().iter().map(|(_, packet)| packet.id).collect();
        let mut expected: Vec<u64> = model.entries.iter().map(|entry| entry.packet.id).collect();
        rest.sort_unstable();
        expected.sort_unstable();
        prop_assert_eq!(rest, expected);
    }
}
