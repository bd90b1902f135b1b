//! The cost of one message in the simulated network.
//!
//!     cargo bench -p swelkie-network --bench network
//!
//! Each iteration sends a message, polls for arrivals and asks for the next deadline. Messages are
//! sent at even intervals, so the latency keeps a steady number of them in flight.

use std::time::Duration;

use divan::{Bencher, black_box};
use swelkie_network::{
    Arrival, Endpoint, EndpointSet, FaultId, Latency, Layout, LinkFault, Links, Network,
    NetworkSettings, Packet,
};
use swelkie_protocol::{Seed, Time};

const IN_FLIGHT: [u64; 5] = [100, 1_000, 10_000, 100_000, 1_000_000];
const NODES: u32 = 5;
const LAYOUT: Layout = Layout {
    nodes: NODES,
    services: 4,
};
const MEAN: Duration = Duration::from_millis(100);

/// A payload of the same size as the engine's: a three-word body and some headers.
#[derive(Clone, Copy)]
struct Payload([u64; 4]);

fn network(latency: Latency) -> Network<Payload> {
    let settings = NetworkSettings {
        layout: LAYOUT,
        latency,
        client_latency: Latency::ZERO,
        fifo: false,
    };
    Network::new(settings, Seed(7))
}

/// Returns the message with this id. Successive messages cycle through all links.
fn packet(id: u64) -> Packet<Payload> {
    Packet {
        id,
        src: Endpoint((id % u64::from(NODES)) as u32),
        dest: Endpoint((id / 7 % u64::from(NODES)) as u32),
        size: 60,
        payload: Payload([id; 4]),
    }
}

/// Measures one send and the arrivals that are due, with about `in_flight` messages in flight.
fn measure(bencher: Bencher, in_flight: u64, mut network: Network<Payload>) {
    // In flight = mean latency / interval.
    let interval = MEAN.as_nanos() as u64 / in_flight;
    let mut id = 0;
    let mut step = || {
        id += 1;
        let now = Time(id * interval);
        network.send(now, packet(id));
        while let Some(arrival) = network.poll(now) {
            let (Arrival::Delivered { packet, .. } | Arrival::Dropped { packet, .. }) = arrival;
            black_box(packet.payload.0);
        }
        network.next_deadline()
    };

    // Reach the steady state first.
    for _ in 0..8 * in_flight {
        step();
    }
    bencher.bench_local(step);
}

fn partition() -> Links {
    let mut isolated = EndpointSet::empty(LAYOUT);
    let mut others = EndpointSet::empty(LAYOUT);
    isolated.insert(Endpoint(0));
    for node in 1..NODES {
        others.insert(Endpoint(node));
    }
    Links::Both(isolated, others)
}

fn network_with_fault(fault: LinkFault, links: Links) -> Network<Payload> {
    let mut network = network(Latency::exponential(MEAN));
    network.start_fault(Time::ZERO, FaultId(0), links, fault);
    network
}

fn main() {
    divan::main();
}

#[divan::bench(args = IN_FLIGHT, sample_size = 50_000)]
fn constant(bencher: Bencher, in_flight: u64) {
    measure(bencher, in_flight, network(Latency::constant(MEAN)));
}

#[divan::bench(args = IN_FLIGHT, sample_size = 50_000)]
fn exponential(bencher: Bencher, in_flight: u64) {
    measure(bencher, in_flight, network(Latency::exponential(MEAN)));
}

#[divan::bench(args = IN_FLIGHT, sample_size = 50_000)]
fn exponential_with_partition(bencher: Bencher, in_flight: u64) {
    measure(
        bencher,
        in_flight,
        network_with_fault(LinkFault::Partition, partition()),
    );
}

#[divan::bench(args = IN_FLIGHT, sample_size = 50_000)]
fn exponential_with_loss(bencher: Bencher, in_flight: u64) {
    let all = Links::Both(EndpointSet::nodes(LAYOUT), EndpointSet::nodes(LAYOUT));
    measure(
        bencher,
        in_flight,
        network_with_fault(LinkFault::Loss(0.1), all),
    );
}
