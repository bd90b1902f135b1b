//! Finds out what the nodes are sending, for a user who wonders why a simulation is slow.
//!
//! Heavy traffic is no anomaly, because a correct node can cause it too. Nothing here affects a run.

use std::collections::VecDeque;

use rustc_hash::FxHashMap;
use swelkie_network::Endpoint;
use swelkie_protocol::{Body, NodeId};

use crate::circulation::{Circulation, message_type};
use crate::messaging::{Directory, Packet};
use crate::storm::fingerprint::fingerprint;

/// The number of messages per operation above which traffic is heavy. The efficiency challenges of
/// Gossip Glomers allow at most 30.
const HEAVY_MESSAGES_PER_OPERATION: u64 = 100;
/// The number of messages among which the most frequent one is chosen.
const SAMPLE_SIZE: usize = 256;

/// A description of the messages that the nodes have sent to each other and to services.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HeavyTraffic {
    /// Number of those messages.
    pub messages: u64,
    /// Number of operations that the clients had invoked by then.
    pub operations: u64,
    /// The most frequent of the latest messages.
    pub body: Body,
    /// The sender of its last copy.
    pub src: NodeId,
    /// The recipient of its last copy.
    pub dest: NodeId,
    /// `true` if a message of the same type is known to [circulate](Circulation).
    pub is_circulating: bool,
}

/// A counter of messages, which keeps the latest ones while the traffic is heavy.
#[derive(Default)]
pub(crate) struct TrafficSampler {
    messages: u64,
    operations: u64,
    /// The sender, recipient and body of each message, oldest first.
    latest: VecDeque<(Endpoint, Endpoint, Body)>,
}

impl TrafficSampler {
    /// Records a message from a node to a node or a service, after `operations` invocations.
    pub(crate) fn on_send(&mut self, packet: &Packet, operations: usize) {
        self.messages += 1;
        self.operations = operations as u64;
        if self.messages <= HEAVY_MESSAGES_PER_OPERATION * self.operations {
            self.latest.clear();
            return;
        }

        if self.latest.len() == SAMPLE_SIZE {
            self.latest.pop_front();
        }
        let body = packet.payload.body.clone();
        self.latest.push_back((packet.src, packet.dest, body));
    }

    /// Describes the traffic, if it has been heavy for a whole sample.
    pub(crate) fn summarize(
        &self,
        circulation: Option<&Circulation>,
        directory: &Directory,
    ) -> Option<HeavyTraffic> {
        if self.latest.len() < SAMPLE_SIZE {
            return None;
        }

        // Replies have no fingerprint. They count as 0, because a request says more than its
        // acknowledgment. `max_by_key` prefers the later message in a tie.
        let mut counts: FxHashMap<u64, usize> = FxHashMap::default();
        let (src, dest, body) = self.latest.iter().max_by_key(|(_, _, body)| {
            let Some(hash) = fingerprint(body.as_bytes()) else {
                return 0;
            };
            let count = counts.entry(hash).or_default();
            *count += 1;
            *count
        })?;

        Some(HeavyTraffic {
            messages: self.messages,
            operations: self.operations,
            body: body.clone(),
            src: directory.name(*src).clone(),
            dest: directory.name(*dest).clone(),
            is_circulating: circulation
                .is_some_and(|known| message_type(&known.body) == message_type(body)),
        })
    }
}
