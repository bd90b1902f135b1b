//! Counts the copies of each message that are in flight.
//!
//! Copies are counted in two places: among the messages delivered to a node while it owes a client
//! a reply, and in the network each time the number of messages there has doubled.
//!
//! ```text
//!   delivered to n1   read (c4) ─ 7 ─ 7 ─ 7 ─ … ─ 7 ─ read (c9) ─ 7 ─ …
//!                     └──── unread until n1 replies to c4 ────┘
//! ```
//!
//! Healthy nodes reply to clients quickly, so detection costs almost nothing in a normal run.

use std::collections::BTreeMap;

use swelkie_network::Endpoint;
use swelkie_protocol::{Body, Time};

use super::StormEvidence;
use super::fingerprint::fingerprint;

/// Number of messages that can arrive while a client waits before fingerprinting starts.
const MIN_BACKLOG: u64 = 8;
/// The maximum number of distinct messages tracked per node. Beyond it, every count is decremented,
/// as in the Misra-Gries heavy hitters algorithm.
const MAX_TRACKED: usize = 10_000;
/// Number of copies that must arrive during one request for the node to count as busy.
const BUSY_COPIES: u64 = 3;
/// Number of links that may each carry the full limit. With more links, the allowance per link
/// shrinks, down to `limit / FULL_LIMIT_LINKS`.
const FULL_LIMIT_LINKS: u64 = 20;

/// The message storm detector. See the [module documentation](super).
pub(crate) struct StormDetector {
    limit: u64,
    /// The backlog of each node.
    backlogs: Vec<Backlog>,
    /// The number of messages in flight above which the network is scanned next.
    next_scan: u64,
}

/// The messages delivered to a node behind an unanswered client request.
#[derive(Default)]
struct Backlog {
    /// The clients that are waiting for a reply, in the order of their requests.
    clients: Vec<Endpoint>,
    since: Time,
    /// Number of messages received from and sent to other nodes since the first request.
    received: u64,
    sent: u64,
    /// Number of copies, by sender and fingerprint.
    copies: BTreeMap<(Endpoint, u64), u64>,
    peak: Option<StormEvidence>,
    /// The peak of the last answered request. `earlier_peak` is the highest count before that.
    last_peak: Option<StormEvidence>,
    earlier_peak: u64,
}

impl StormDetector {
    /// Creates a detector for `nodes` nodes.
    pub(crate) fn new(limit: u64, nodes: u32) -> StormDetector {
        StormDetector {
            limit,
            backlogs: (0..nodes).map(|_| Backlog::default()).collect(),
            next_scan: limit,
        }
    }

    /// Records that a client's request was delivered to a node.
    pub(crate) fn on_client_request(&mut self, now: Time, node: Endpoint, client: Endpoint) {
        let backlog = &mut self.backlogs[node.index()];
        if backlog.clients.is_empty() {
            (backlog.since, backlog.received, backlog.sent) = (now, 0, 0);
        }
        backlog.clients.push(client);
    }

    /// Records a message from a node to a client. A reply to any waiting client shows that the node
    /// has read the first request.
    pub(crate) fn on_client_reply(&mut self, node: Endpoint, client: Endpoint) {
        let backlog = &mut self.backlogs[node.index()];
        if backlog.clients.contains(&client) {
            backlog.clients.clear();
            backlog.copies.clear();
            backlog.earlier_peak = backlog
                .earlier_peak
                .max(copy_count(backlog.last_peak.as_ref()));
            backlog.last_peak = backlog.peak.take();
        }
    }

    /// Records that a node sent a message to another node.
    pub(crate) fn on_peer_send(&mut self, node: Endpoint) {
        self.backlogs[node.index()].sent += 1;
    }

    /// Records a delivery between nodes. Returns the evidence if the limit is exceeded.
    pub(crate) fn on_peer_receive(
        &mut self,
        now: Time,
        (src, dest): (Endpoint, Endpoint),
        body: &Body,
    ) -> Option<StormEvidence> {
        let backlog = &mut self.backlogs[dest.index()];
        if backlog.clients.is_empty() {
            return None;
        }
        backlog.received += 1;
        if backlog.received <= MIN_BACKLOG {
            return None;
        }
        let peak = backlog.count(now, (src, dest), body)?;
        (peak.copies > self.limit).then(|| peak.clone())
    }

    /// Returns `true` if the network should be scanned now that it holds this many messages.
    pub(crate) fn should_scan(&self, messages: u64) -> bool {
        messages > self.next_scan
    }

    /// Scans the `messages` in flight between nodes, out of `total` messages in flight. Returns the
    /// evidence if the limit is exceeded.
    pub(crate) fn scan<'a>(
        &mut self,
        now: Time,
        total: u64,
        messages: impl Iterator<Item = (Endpoint, Endpoint, &'a Body)>,
    ) -> Option<StormEvidence> {
        let mut links: BTreeMap<(u64, Endpoint, Endpoint), (u64, &Body)> = BTreeMap::new();
        for (src, dest, body) in messages {
            if let Some(hash) = fingerprint(body.as_bytes()) {
                links.entry((hash, src, dest)).or_insert((0, body)).0 += 1;
            }
        }
        self.next_scan = self.limit.max(2 * total);
        let links: Vec<_> = links.into_iter().collect();
        let by_message = links.chunk_by(|left, right| left.0.0 == right.0.0);
        let storm = by_message.into_iter().find(|links| {
            let copies: u64 = links.iter().map(|(_, (copies, _))| copies).sum();
            let used = links.len() as u64;
            let allowance = self.limit.saturating_mul(FULL_LIMIT_LINKS.min(used));
            copies > allowance.max(self.limit / FULL_LIMIT_LINKS * used)
        })?;
        let busiest = storm.iter().max_by_key(|(_, (copies, _))| copies)?;
        let &((_, src, dest), (copies, body)) = busiest;
        Some(StormEvidence {
            body: body.clone(),
            src,
            dest,
            copies,
            waiting_since: None,
            time: now,
        })
    }

    /// Returns the ongoing storm, if any: one node has more unread copies than ever before, and
    /// some node has replied to a client from behind a backlog of copies.
    pub(crate) fn ongoing_storm(&self) -> Option<&StormEvidence> {
        let busy = |backlog: &Backlog| {
            backlog
                .earlier_peak
                .max(copy_count(backlog.last_peak.as_ref()))
                >= BUSY_COPIES
        };
        if !self.backlogs.iter().any(busy) {
            return None;
        }
        let grown = self.backlogs.iter().filter_map(|backlog| {
            let last = copy_count(backlog.last_peak.as_ref());
            let (current, before) = if backlog.clients.is_empty() {
                (backlog.last_peak.as_ref()?, backlog.earlier_peak)
            } else {
                (backlog.peak.as_ref()?, backlog.earlier_peak.max(last))
            };
            let grows = current.copies > self.limit / 100 && current.copies > before + before / 4;
            grows.then_some(current)
        });
        grown.max_by_key(|evidence| evidence.copies)
    }
}

impl Backlog {
    /// Counts a copy, and returns the evidence if it sets a new peak.
    fn count(
        &mut self,
        now: Time,
        (src, dest): (Endpoint, Endpoint),
        body: &Body,
    ) -> Option<&StormEvidence> {
        let hash = fingerprint(body.as_bytes())?;
        if self.copies.len() >= MAX_TRACKED {
            self.copies.retain(|_, copies| {
                *copies -= 1;
                *copies > 0
            });
        }
        let copies = self.copies.entry((src, hash)).or_default();
        *copies += 1;
        // A node that sends nothing has hung. Its peers are retrying, and nothing is multiplying.
        if *copies <= self::copy_count(self.peak.as_ref()) || *copies > self.sent {
            return None;
        }
        self.peak = Some(StormEvidence {
            body: body.clone(),
            src,
            dest,
            copies: *copies,
            waiting_since: Some(self.since),
            time: now,
        });
        self.peak.as_ref()
    }
}

fn copy_count(evidence: Option<&StormEvidence>) -> u64 {
    evidence.map_or(0, |evidence| evidence.copies)
}
