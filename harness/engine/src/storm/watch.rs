//! Counts the copies that are on their way: those that a node has not read, while it owes a
//! client an answer, and those in the network, each time there are twice as many messages.
//!
//! ```text
//!   n1 is handed   read (c4) ─ 7 ─ 7 ─ 7 ─ … ─ 7 ─ read (c9) ─ 7 ─ …
//!                  └───── not read, until n1 answers c4 ─────┘
//! ```
//!
//! Nodes that keep up owe their clients answers for moments only, so this costs next to
//! nothing until there is something to see.

use std::collections::BTreeMap;

use swelkie_network::Endpoint;
use swelkie_protocol::{Body, Time};

use super::StormEvidence;
use super::fingerprint::fingerprint;

/// So many messages come in while a client waits before any is looked at.
const FEW: u64 = 8;
/// More different messages than this are not kept apart: each then loses one copy.
const MANY: usize = 10_000;
/// A node that answers behind so many copies is busy with them.
const BUSY: u64 = 3;
/// Up to this many links may each carry the limit; where a message is on more of them, each
/// may carry less, and none less than this part of it.
const LINKS: u64 = 20;

/// Looks for a storm. See the [module](super).
pub(crate) struct Watch {
    limit: u64,
    /// By node.
    waits: Vec<RequestWait>,
    /// When so many messages are in the network they are looked at.
    next_look: u64,
}

/// What a node was handed behind a client's request.
#[derive(Default)]
struct RequestWait {
    /// Who waits for an answer: the one whose request came first, and who asked later.
    clients: Vec<Endpoint>,
    since: Time,
    /// Messages that it was handed by nodes meanwhile, and that it sent them.
    heard: u64,
    said: u64,
    /// Copies, by sender and fingerprint.
    copies: BTreeMap<(Endpoint, u64), u64>,
    most: Option<StormEvidence>,
    /// The most copies of the last request that was answered, and how many it were at most
    /// before.
    last: Option<StormEvidence>,
    before: u64,
}

impl Watch {
    /// A watch over so many nodes.
    pub fn new(limit: u64, nodes: u32) -> Watch {
        Watch {
            limit,
            waits: (0..nodes).map(|_| RequestWait::default()).collect(),
            next_look: limit,
        }
    }

    /// A node is handed a client's request.
    pub fn asked(&mut self, now: Time, node: Endpoint, client: Endpoint) {
        let wait = &mut self.waits[node.index()];
        if wait.clients.is_empty() {
            (wait.since, wait.heard, wait.said) = (now, 0, 0);
        }
        wait.clients.push(client);
    }

    /// A node sends a client something. Whoever answers a later request has read the first.
    pub fn answered(&mut self, node: Endpoint, client: Endpoint) {
        let wait = &mut self.waits[node.index()];
        if wait.clients.contains(&client) {
            wait.clients.clear();
            wait.copies.clear();
            wait.before = wait.before.max(copies(wait.last.as_ref()));
            wait.last = wait.most.take();
        }
    }

    /// A node sends a node something.
    pub fn said(&mut self, node: Endpoint) {
        self.waits[node.index()].said += 1;
    }

    /// A node is handed what a node sent it. Some if the limit is passed.
    pub fn heard(
        &mut self,
        now: Time,
        (src, dest): (Endpoint, Endpoint),
        body: &Body,
    ) -> Option<StormEvidence> {
        let wait = &mut self.waits[dest.index()];
        if wait.clients.is_empty() {
            return None;
        }
        wait.heard += 1;
        if wait.heard <= FEW {
            return None;
        }
        let most = wait.count(now, (src, dest), body)?;
        (most.copies > self.limit).then(|| most.clone())
    }

    /// Whether so many messages in the network are to be looked at.
    pub fn wants_to_see(&self, messages: u64) -> bool {
        messages > self.next_look
    }

    /// Looks at what is on its way from node to node among so many messages.
    pub fn see<'a>(
        &mut self,
        now: Time,
        all: u64,
        messages: impl Iterator<Item = (Endpoint, Endpoint, &'a Body)>,
    ) -> Option<StormEvidence> {
        let mut links: BTreeMap<(u64, Endpoint, Endpoint), (u64, &Body)> = BTreeMap::new();
        for (src, dest, body) in messages {
            if let Some(alike) = fingerprint(body.as_bytes()) {
                links.entry((alike, src, dest)).or_insert((0, body)).0 += 1;
            }
        }
        self.next_look = self.limit.max(2 * all);
        let links: Vec<_> = links.into_iter().collect();
        let alike = links.chunk_by(|one, other| one.0.0 == other.0.0);
        let storm = alike.into_iter().find(|links| {
            let copies: u64 = links.iter().map(|(_, (copies, _))| copies).sum();
            let used = links.len() as u64;
            let all = self.limit.saturating_mul(LINKS.min(used));
            copies > all.max(self.limit / LINKS * used)
        })?;
        let busiest = storm.iter().max_by_key(|(_, (copies, _))| copies)?;
        let &((_, src, dest), (copies, body)) = busiest;
        Some(StormEvidence {
            body: body.clone(),
            src,
            dest,
            copies,
            waits_since: None,
            at: now,
        })
    }

    /// The storm that goes on, if one does: a node has more copies to read than ever before,
    /// and some node answers its clients behind copies.
    pub fn rages(&self) -> Option<&StormEvidence> {
        let busy = |wait: &RequestWait| wait.before.max(copies(wait.last.as_ref())) >= BUSY;
        if !self.waits.iter().any(busy) {
            return None;
        }
        let grown = self.waits.iter().filter_map(|wait| {
            let last = copies(wait.last.as_ref());
            let (now, before) = if wait.clients.is_empty() {
                (wait.last.as_ref()?, wait.before)
            } else {
                (wait.most.as_ref()?, wait.before.max(last))
            };
            let grows = now.copies > self.limit / 100 && now.copies > before + before / 4;
            grows.then_some(now)
        });
        grown.max_by_key(|sighting| sighting.copies)
    }
}

impl RequestWait {
    /// Counts a copy; what there are most of if this is one of them.
    fn count(
        &mut self,
        now: Time,
        (src, dest): (Endpoint, Endpoint),
        body: &Body,
    ) -> Option<&StormEvidence> {
        let alike = fingerprint(body.as_bytes())?;
        if self.copies.len() >= MANY {
            self.copies.retain(|_, copies| {
                *copies -= 1;
                *copies > 0
            });
        }
        let copies = self.copies.entry((src, alike)).or_default();
        *copies += 1;
        // A node that says nothing hangs: others try again, and nothing multiplies.
        if *copies <= self::copies(self.most.as_ref()) || *copies > self.said {
            return None;
        }
        self.most = Some(StormEvidence {
            body: body.clone(),
            src,
            dest,
            copies: *copies,
            waits_since: Some(self.since),
            at: now,
        });
        self.most.as_ref()
    }
}

fn copies(sighting: Option<&StormEvidence>) -> u64 {
    sighting.map_or(0, |sighting| sighting.copies)
}
