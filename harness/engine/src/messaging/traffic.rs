//! Network statistics: message and byte counts per link, drops and lateness.
//!
//! As in Maelstrom, a message counts once regardless of how often it is delivered, and `servers`
//! covers all messages without a client at either end, including those of services.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use hdrhistogram::Histogram;
use serde::{Deserialize, Serialize};
use strum::{IntoStaticStr, VariantArray};
use swelkie_network::{Endpoint, Layout, Role};
use swelkie_protocol::units::short_size;
use swelkie_protocol::{Body, Time};

use super::{Directory, VolumeByType};

/// A number of messages and their total size.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Volume {
    /// Number of messages.
    pub messages: u64,
    /// Total size of the bodies, in bytes.
    pub bytes: u64,
}

impl Volume {
    pub(super) fn add(&mut self, bytes: usize) {
        self.messages += 1;
        self.bytes += bytes as u64;
    }
}

/// The reason that a message was not delivered.
#[derive(
    Clone,
    Copy,
    Debug,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Serialize,
    Deserialize,
    IntoStaticStr,
    VariantArray,
)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case")]
pub enum DropReason {
    /// Random packet loss.
    Loss,
    /// A partition blocked the link.
    Partition,
    /// The recipient was down at the delivery time.
    NodeDown,
    /// The recipient does not exist.
    UnknownDestination,
    /// The client was not waiting for the message.
    ClientGone,
    /// A reply was sent to a service.
    NotARequest,
    /// The recipient had no socket for the segment or datagram.
    NoSocket,
}

impl DropReason {
    /// All reasons.
    pub const ALL: [Self; Self::VARIANTS.len()] = *Self::VARIANTS.as_array().unwrap();

    /// Returns the name used in the journal and in metrics, such as `node-down`.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

/// The network statistics of a run.
#[derive(Clone)]
pub struct Traffic {
    layout: Layout,
    /// Messages sent to or from a client.
    pub clients: Volume,
    /// Messages without a client at either end.
    pub servers: Volume,
    /// The part of `servers` that has a type.
    by_type: VolumeByType,
    /// The time of the latest message without a client at either end.
    pub last_server_send: Option<Time>,
    /// Number of deliveries to or from a client, including duplicates.
    pub clients_delivered: u64,
    /// Number of deliveries without a client at either end, including duplicates.
    pub servers_delivered: u64,
    /// Number of copies created by duplication faults.
    pub duplicates: u64,
    /// Number of dropped messages, by reason.
    pub dropped: BTreeMap<DropReason, u64>,
    /// The volume of each link without a client at either end, indexed by `src * width + dest`.
    /// Empty for large clusters, which use `sparse` instead.
    dense: Vec<Volume>,
    sparse: BTreeMap<(u32, u32), Volume>,
    width: usize,
    /// The delay of each late delivery past its due time, in nanoseconds.
    late: Histogram<u64>,
    on_time: u64,
}

impl Traffic {
    const DENSE_LIMIT: usize = 1 << 20;
    /// One hour, in nanoseconds. Longer delays are clamped to this.
    const MAX_LATENESS_NS: u64 = 3_600_000_000_000;

    /// Creates empty statistics.
    #[must_use]
    pub fn new(layout: Layout) -> Traffic {
        let width = (layout.nodes + layout.services) as usize;
        let cells = width * width;
        let dense = if cells <= Self::DENSE_LIMIT { cells } else { 0 };
        Traffic {
            layout,
            clients: Volume::default(),
            servers: Volume::default(),
            by_type: VolumeByType::default(),
            last_server_send: None,
            clients_delivered: 0,
            servers_delivered: 0,
            duplicates: 0,
            dropped: BTreeMap::new(),
            dense: vec![Volume::default(); dense],
            sparse: BTreeMap::new(),
            width,
            late: Histogram::new_with_max(Self::MAX_LATENESS_NS, 2)
                .expect("the histogram bounds should be valid"),
            on_time: 0,
        }
    }

    /// Counts a sent message.
    pub fn record_send(&mut self, now: Time, src: Endpoint, dest: Endpoint, bytes: usize) {
        if self.is_client(src) || self.is_client(dest) {
            self.clients.add(bytes);
            return;
        }
        self.servers.add(bytes);
        self.last_server_send = Some(now);
        if self.dense.is_empty() {
            self.sparse.entry((src.0, dest.0)).or_default().add(bytes);
        } else {
            self.dense[src.index() * self.width + dest.index()].add(bytes);
        }
    }

    /// Counts a message to an unknown destination, which belongs to no link.
    pub(crate) fn record_unroutable(&mut self, body: &Body) {
        self.servers.add(body.len());
        self.record_type(body);
    }

    /// Counts a message without a client at either end under its type.
    pub(crate) fn record_type(&mut self, body: &Body) {
        self.by_type.record(body);
    }

    /// Iterates over the types of the messages without a client at either end. Socket traffic has
    /// no type, and only the first types are counted, so the sum can be less than `servers`.
    pub fn message_types(&self) -> impl Iterator<Item = (&str, Volume)> {
        self.by_type.iter()
    }

    /// Counts a delivery that happened `late_ns` nanoseconds after it was due.
    pub fn record_delivery(&mut self, src: Endpoint, dest: Endpoint, late_ns: u64) {
        if self.is_client(src) || self.is_client(dest) {
            self.clients_delivered += 1;
        } else {
            self.servers_delivered += 1;
        }
        if late_ns == 0 {
            self.on_time += 1;
        } else {
            self.late.saturating_record(late_ns);
        }
    }

    /// Counts a dropped message.
    pub fn record_drop(&mut self, reason: DropReason) {
        *self.dropped.entry(reason).or_default() += 1;
    }

    /// Describes the links that carried the most data, to explain an overload.
    pub(crate) fn describe_busiest_links(&self, directory: &Directory) -> String {
        const MAX_LISTED: usize = 3;

        let mut links: Vec<_> = self.links().collect();
        links.sort_by_key(|(_, _, volume)| Reverse(volume.bytes));

        let descriptions: Vec<String> = links
            .iter()
            .take(MAX_LISTED)
            .map(|&(src, dest, volume)| {
                format!(
                    "{} to {}: {} messages, {}",
                    directory.name(src),
                    directory.name(dest),
                    volume.messages,
                    short_size(volume.bytes)
                )
            })
            .collect();
        format!("busiest links: {}", descriptions.join("; "))
    }

    /// Returns the source, destination and volume of each used link that has no client at either
    /// end.
    pub fn links(&self) -> impl Iterator<Item = (Endpoint, Endpoint, Volume)> {
        let dense = self.dense.iter().enumerate().map(|(index, &volume)| {
            let src = Endpoint((index / self.width) as u32);
            let dest = Endpoint((index % self.width) as u32);
            (src, dest, volume)
        });
        let sparse = self
            .sparse
            .iter()
            .map(|(&(src, dest), &volume)| (Endpoint(src), Endpoint(dest), volume));
        dense
            .chain(sparse)
            .filter(|(_, _, volume)| volume.messages > 0)
    }

    /// Iterates over the nodes and services to which the node `src` has sent a message.
    pub(crate) fn destinations(&self, src: Endpoint) -> impl Iterator<Item = Endpoint> {
        (0..self.width as u32).map(Endpoint).filter(move |dest| {
            match self.dense.get(src.index() * self.width + dest.index()) {
                Some(volume) => volume.messages > 0,
                None => self.sparse.contains_key(&(src.0, dest.0)),
            }
        })
    }

    /// Returns quantile `q` of the delay between due time and delivery, in nanoseconds.
    #[must_use]
    pub fn lateness(&self, q: f64) -> u64 {
        let total = self.on_time + self.late.len();
        let rank = (q * total as f64).ceil() as u64;
        if rank <= self.on_time {
            return 0;
        }
        let late_quantile = (rank - self.on_time) as f64 / self.late.len() as f64;
        self.late.value_at_quantile(late_quantile)
    }

    fn is_client(&self, endpoint: Endpoint) -> bool {
        self.layout.role(endpoint) == Role::Client
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn service_traffic_counts_as_server_traffic() {
        let layout = Layout {
            nodes: 2,
            services: 1,
        };
        let mut traffic = Traffic::new(layout);
        traffic.record_send(Time::ZERO, Endpoint(0), Endpoint(1), 10);
        traffic.record_send(Time::ZERO, Endpoint(0), Endpoint(2), 20);
        traffic.record_send(Time::ZERO, Endpoint(0), Endpoint(3), 40);
        assert_eq!(
            traffic.servers,
            Volume {
                messages: 2,
                bytes: 30
            }
        );
        assert_eq!(
            traffic.clients,
            Volume {
                messages: 1,
                bytes: 40
            }
        );
        assert_eq!(traffic.links().count(), 2);
    }

    #[test]
    fn lateness_includes_on_time_deliveries() {
        let mut traffic = Traffic::new(Layout {
            nodes: 2,
            services: 0,
        });
        for late in [0, 0, 0, 0, 0, 0, 0, 0, 0, 5_000_000] {
            traffic.record_delivery(Endpoint(0), Endpoint(1), late);
        }
        assert_eq!(traffic.lateness(0.9), 0);
        assert!(traffic.lateness(0.99) > 4_900_000);
    }
}
