//! Detects whether a node that lets its clients time out still responds to its peers.
//!
//! A message is a response if its `in_reply_to` names a request that its destination sent. Many
//! protocols omit that field, so responses are also inferred: messages of type B count as responses
//! to type A if most B's are sent to a peer soon after an A has arrived from it. In addition, the
//! B's must either follow immediately, or answer most A's. Messages that are sent on a timer do not
//! show that pattern.
//!
//! A node that wraps a consensus library may use one type for requests and responses alike. Gossip
//! on synchronized timers looks the same, so such a message counts only if it is both immediate
//! and outside the node's periodic schedule.
//!
//! Data on sockets has no types, so any prompt answer to it counts.

use std::collections::BTreeMap;
use std::hash::BuildHasher as _;
use std::time::Duration;

use rustc_hash::{FxBuildHasher, FxHashMap, FxHashSet};
use swelkie_protocol::{Body, Time};

use crate::messaging::{Directory, Packet};

/// Longest delay of an inferred response.
const MAX_DELAY: Duration = Duration::from_millis(50);
/// Longest delay of an immediate response.
const IMMEDIATE: Duration = Duration::from_millis(1);
/// Largest difference between two intervals of one timer.
const TIMER_JITTER: Duration = Duration::from_millis(5);
/// Number of exchanges below which a pattern may be a coincidence.
const MIN_EXCHANGES: u64 = 3;

/// The hash of a message's `type`.
type Kind = u64;

/// The number of times that one message type was followed by another.
#[derive(Default)]
struct Exchanges {
    /// The number within [`MAX_DELAY`].
    prompt: u64,
    /// The number within [`IMMEDIATE`].
    immediate: u64,
}

impl Exchanges {
    fn record(&mut self, is_immediate: bool) {
        self.prompt += 1;
        self.immediate += u64::from(is_immediate);
    }

    /// Returns `true` if most of the `sent` messages followed a request. Unless they did so
    /// immediately, they must also cover most of the `requests`.
    fn are_responses(&self, requests: u64, sent: u64) -> bool {
        is_most(self.immediate, sent) || is_most(self.prompt, sent.max(requests))
    }

    /// Returns `true` if at least a quarter of the `sent` messages, and at least `MIN_EXCHANGES`,
    /// immediately followed a request of their own type. They need not be the majority, because
    /// `sent` includes the node's own requests.
    fn are_same_type_responses(&self, sent: u64) -> bool {
        self.immediate >= MIN_EXCHANGES.max(sent / 4)
    }
}

/// The interval at which a node periodically sends one message type, to any peer.
#[derive(Default)]
struct Rhythm {
    last: Option<Time>,
    interval: Option<Duration>,
}

impl Rhythm {
    /// Records a message and returns `true` if it breaks the rhythm. A burst counts as one message.
    fn record(&mut self, now: Time) -> bool {
        let interval = self.last.replace(now).map(|last| now - last);
        let Some(interval) = interval.filter(|&interval| interval > IMMEDIATE) else {
            return false;
        };

        let previous = self.interval.replace(interval);
        previous.is_some_and(|previous| previous.abs_diff(interval) > TIMER_JITTER)
    }
}

/// A monitor for each node that has not replied to a client since a request timed out.
#[derive(Default)]
pub(crate) struct PeerMonitors {
    monitors: BTreeMap<usize, PeerMonitor>,
    /// The time of the latest message of each endpoint, whether or not it is monitored.
    last_sends: FxHashMap<usize, Time>,
}

impl PeerMonitors {
    /// Starts to monitor `node`, unless it is being monitored already.
    pub(crate) fn watch(&mut self, node: usize) {
        self.monitors.entry(node).or_default();
    }

    pub(crate) fn forget(&mut self, node: usize) {
        self.monitors.remove(&node);
    }

    /// Records that a message was sent.
    pub(crate) fn on_send(&mut self, now: Time, packet: &Packet, directory: &Directory) {
        // A node that uses sockets never counts as quiet, because after a partition, TCP can keep a
        // correct node waiting for minutes.
        let is_segment = packet.payload.segment().is_some();
        let last_send = self.last_sends.entry(packet.src.index()).or_default();
        *last_send = if is_segment {
            Time::MAX
        } else {
            now.max(*last_send)
        };

        if let Some(monitor) = self.monitors.get_mut(&packet.src.index())
            && is_between_peers(packet, directory)
        {
            let peer = packet.dest.index();
            match packet.payload.segment() {
                Some(_) => monitor.on_socket_send(now, peer),
                None => monitor.on_send(now, peer, &packet.payload.body),
            }
        }
    }

    /// Records that a message was delivered.
    pub(crate) fn on_receive(&mut self, now: Time, packet: &Packet, directory: &Directory) {
        if let Some(monitor) = self.monitors.get_mut(&packet.dest.index())
            && is_between_peers(packet, directory)
        {
            let peer = packet.src.index();
            match packet.payload.segment() {
                Some(_) => monitor.on_socket_receive(now, peer),
                None => monitor.on_receive(now, peer, &packet.payload.body),
            }
        }
    }

    /// Returns the time since which `node` has sent nothing, or [`Time::MAX`] if it uses sockets.
    pub(crate) fn quiet_since(&self, node: usize) -> Time {
        self.last_sends.get(&node).copied().unwrap_or(Time::ZERO)
    }

    /// Returns the monitored nodes, each with `true` if it has responded to a peer, and has not since
    /// ignored its peers for `timeout`.
    pub(crate) fn silent_nodes(&self, now: Time, timeout: Duration) -> Vec<(usize, bool)> {
        self.monitors
            .iter()
            .map(|(&node, monitor)| (node, monitor.is_responsive(now, timeout)))
            .collect()
    }
}

fn is_between_peers(packet: &Packet, directory: &Directory) -> bool {
    packet.src != packet.dest && directory.is_node(packet.src) && directory.is_node(packet.dest)
}

/// The traffic between one node and its peers since a client of the node timed out.
#[derive(Default)]
struct PeerMonitor {
    /// Sender and hashed `msg_id` of each unanswered request.
    open_requests: FxHashSet<(usize, u64)>,
    /// The latest request of each peer.
    last_request: FxHashMap<usize, (Kind, Time)>,
    /// The time at which each type was last sent to each peer.
    last_sent: FxHashMap<(usize, Kind), Time>,
    rhythms: FxHashMap<Kind, Rhythm>,
    received: FxHashMap<Kind, u64>,
    sent: FxHashMap<Kind, u64>,
    /// Keyed by request type and response type.
    exchanges: FxHashMap<(Kind, Kind), Exchanges>,
    /// The time at which data from each peer last arrived on a socket.
    last_socket_data: FxHashMap<usize, Time>,
    has_responded: bool,
    /// Arrival time of the first request after the latest response.
    ignoring_since: Option<Time>,
}

impl PeerMonitor {
    /// Records that a message from `peer` was delivered to the node.
    fn on_receive(&mut self, now: Time, peer: usize, body: &Body) {
        let Ok(header) = body.header() else { return };
        // Typed languages often write 0 for an absent field.
        if header.in_reply_to().is_some_and(|id| id != 0) {
            return;
        }

        if let Some(msg_id) = header.msg_id {
            self.open_requests.insert((peer, hash(msg_id.get())));
        }
        let kind = hash(&header.kind);
        self.last_request.insert(peer, (kind, now));
        increment(self.received.entry(kind).or_default());
        self.ignoring_since.get_or_insert(now);
    }

    /// Records that the node sent a message to `peer`.
    fn on_send(&mut self, now: Time, peer: usize, body: &Body) {
        let Ok(header) = body.header() else { return };
        let request = header.in_reply_to.filter(|id| id.get() != "0");
        let is_reply = request.is_some_and(|id| self.open_requests.remove(&(peer, hash(id.get()))));
        if is_reply || self.infer_response(now, peer, hash(&header.kind)) {
            self.has_responded = true;
            self.ignoring_since = None;
        }
    }

    fn on_socket_receive(&mut self, now: Time, peer: usize) {
        self.last_socket_data.insert(peer, now);
        self.ignoring_since.get_or_insert(now);
    }

    fn on_socket_send(&mut self, now: Time, peer: usize) {
        let arrived = self.last_socket_data.get(&peer);
        if arrived.is_some_and(|&arrived| now - arrived <= MAX_DELAY) {
            self.has_responded = true;
            self.ignoring_since = None;
        }
    }

    /// Records a message of type `kind` to `peer`, and returns `true` if it looks like a response
    /// to the peer's latest request.
    fn infer_response(&mut self, now: Time, peer: usize, kind: Kind) -> bool {
        // Every message counts toward the statistics of its type, even if no request preceded it.
        let sent_count = increment(self.sent.entry(kind).or_default());
        let previously_sent = self.last_sent.insert((peer, kind), now);
        let breaks_rhythm = self.rhythms.entry(kind).or_default().record(now);

        let Some(&(request_kind, arrived)) = self.last_request.get(&peer) else {
            return false;
        };
        if !follows_promptly(now, arrived, previously_sent) {
            return false;
        }

        // A message of the same type as the request could be gossip on a timer. Rule that out by
        // requiring it to be both immediate and off the node's periodic schedule.
        let is_immediate = now - arrived <= IMMEDIATE;
        let may_be_gossip = request_kind == kind && !(is_immediate && breaks_rhythm);
        if may_be_gossip {
            return false;
        }

        let exchanges = self.exchanges.entry((request_kind, kind)).or_default();
        exchanges.record(is_immediate);
        self.is_response_type(request_kind, kind, sent_count)
    }

    /// Returns `true` if the exchanges so far show that messages of type `kind`, of which the node
    /// has sent `sent_count`, respond to requests of type `request_kind`.
    fn is_response_type(&self, request_kind: Kind, kind: Kind, sent_count: u64) -> bool {
        let Some(exchanges) = self.exchanges.get(&(request_kind, kind)) else {
            return false;
        };
        if request_kind == kind {
            return exchanges.are_same_type_responses(sent_count);
        }

        let request_count = self.received.get(&request_kind).copied().unwrap_or(0);
        exchanges.are_responses(request_count, sent_count)
    }

    /// Returns `true` if the node has responded, and has not since ignored its peers for `timeout`.
    fn is_responsive(&self, now: Time, timeout: Duration) -> bool {
        self.has_responded
            && self
                .ignoring_since
                .is_none_or(|since| now - since < timeout)
    }
}

/// Returns `true` if a message sent at `now` is close enough to a request that `arrived` to be its
/// response. `previously_sent` is the time of the previous such message.
fn follows_promptly(now: Time, arrived: Time, previously_sent: Option<Time>) -> bool {
    let delay = now - arrived;

    // If the "request" arrived closer to the node's previous message than to this one, the roles
    // may be reversed: the node sends periodic messages, such as heartbeats, and the "request" is
    // the peer's acknowledgment of the previous one.
    let may_be_acknowledgment = previously_sent.is_some_and(|sent| sent + delay >= arrived);
    delay <= MAX_DELAY && !may_be_acknowledgment
}

/// Returns `true` if `count` exchanges are a pattern that covers two thirds of `total` messages.
fn is_most(count: u64, total: u64) -> bool {
    count >= MIN_EXCHANGES && 3 * count >= 2 * total
}

fn hash(text: &str) -> u64 {
    FxBuildHasher.hash_one(text)
}

fn increment(count: &mut u64) -> u64 {
    *count += 1;
    *count
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns `true` if a node counts as responsive when it sends to a peer right after receiving
    /// the same type from that peer, at these times in milliseconds.
    fn is_responsive(exchanges: [(u64, usize); 8]) -> bool {
        let body = Body::concat(&[r#"{"type":"peer"}"#]);
        let mut monitor = PeerMonitor::default();
        let mut now = Time::ZERO;
        for (millis, peer) in exchanges {
            now = Time(millis * 1_000_000);
            monitor.on_receive(now, peer, &body);
            monitor.on_send(now, peer, &body);
        }
        monitor.is_responsive(now, Duration::from_secs(1))
    }

    #[test]
    fn only_prompt_data_on_a_socket_is_a_response() {
        for (delay_millis, is_response) in [(10, true), (80, false)] {
            let now = Time::ZERO + Duration::from_millis(delay_millis);
            let mut monitor = PeerMonitor::default();
            monitor.on_socket_receive(Time::ZERO, 1);
            monitor.on_socket_send(now, 1);
            assert_eq!(
                monitor.is_responsive(now, Duration::from_secs(1)),
                is_response
            );
        }
    }

    #[test]
    fn synchronized_gossip_is_not_a_response() {
        let peers = [1, 2, 2, 1, 1, 2, 1, 1];
        let exchanges_at =
            |times: [u64; 8]| std::array::from_fn(|index| (times[index], peers[index]));
        assert!(!is_responsive(exchanges_at([
            0, 100, 200, 300, 400, 500, 600, 700
        ])));
        assert!(is_responsive(exchanges_at([
            0, 130, 200, 340, 400, 570, 600, 720
        ])));
    }
}
