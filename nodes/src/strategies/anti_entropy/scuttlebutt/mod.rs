//! Anti-entropy with version vectors and deltas (Scuttlebutt).
//!
//! ```text
//!   A ── x: 3, y: 7 ─────────────────────► B      B has x: 5, y: 6
//!   A ◄─ x from 3: [r, s]; B has y: 6 ──── B
//!   A ── y from 6: [t] ──────────────────► B
//! ```
//!
//! The node that receives a rumor from a client (its origin) assigns it a sequence number. All
//! nodes forward rumors in sequence order, so one number per origin describes which of that
//! origin's rumors a node has. An exchange transfers only the missing rumors.
//!
//! An origin must never reuse a sequence number after a restart or wiped storage, because nodes
//! would take the second rumor for one that they already have. An origin is therefore one
//! *incarnation* of a node, which lasts from a start to the next kill. It is identified by a random
//! 64-bit id, which it chooses when it first assigns a sequence number. The id and the sequence
//! number are stored before anything is sent:
//!
//! ```text
//!   incarnation 9f…: 0 1 2 │ killed │ incarnation 31…: 0 1 │ wiped │ incarnation c4…: 0 …
//! ```
//!
//! A kill can truncate the stored data between a rumor and its sequence number. The next
//! incarnation numbers such a rumor again. The rumor then has at most two numbers, which is
//! harmless.
//!
//! # Parameters
//! The [common parameters](super#parameters) of anti-entropy.
//!
//! # Cost
//! If the sets are equal, each node sends one message per round, with 16 bytes (about 15 in JSON)
//! per origin, regardless of the number of rumors. Otherwise an exchange takes two or three
//! messages that carry only the differences. Each rumor needs one extra stored record. The vector
//! never drops an entry, so it grows with every incarnation that receives a rumor from a client.
//!
//! # Fault tolerance
//! Tolerates message loss, partitions, kills and wiped storage.
//!
//! # References
//! - van Renesse, Dumitriu, Gough, Thomas, "Efficient Reconciliation and Flow Control for
//!   Anti-Entropy Protocols", LADIS 2008, sections 2 and 3.
//! - Parker et al., IEEE TSE 9 (1983), for version vectors.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use rand::Rng as _;
use rand::RngExt as _;
use rustc_hash::FxHashSet;
use serde::{Deserialize, Serialize};

use super::{
    AMONG, AntiEntropy, BATCH, Digest, DigestReply, FLOW, Flow, INTERVAL, KeyRange, PEER, Summary,
};
use crate::parameters::{ConfigError, Guarantees, Settings, TopologyUse};
use crate::strategy::{Context, Rumor, StrategyInfo, Wire, wire};

/// The version vector digest. See the [module documentation](self).
#[derive(Clone, Debug, Default)]
pub(crate) struct Scuttlebutt {
    /// The log of each incarnation: a gap-free prefix of its rumors, in sequence order.
    logs: BTreeMap<u64, Vec<Rumor>>,
    /// This incarnation's id, chosen at random when it numbers its first rumor.
    incarnation: Option<u64>,
}

/// A version vector or a set of deltas, encoded as parallel lists.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Versions {
    #[serde(rename = "versions")]
    Vector(VersionVector),
    #[serde(rename = "deltas")]
    Deltas(Deltas),
}

/// The lengths of the sender's logs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct VersionVector {
    /// The range of incarnation ids that is covered. The sender has no other logs in it.
    span: KeyRange,
    /// The ids of the incarnations.
    #[serde(rename = "lives", with = "wire::keys")]
    incarnations: Vec<u64>,
    /// The length of each incarnation's log.
    lengths: Vec<u64>,
}

/// Log entries that the receiver lacks, and a request for those that the sender lacks.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Deltas {
    /// The id of each delta's incarnation.
    #[serde(rename = "lives", with = "wire::keys")]
    incarnations: Vec<u64>,
    /// The sequence number of each delta's first rumor.
    firsts: Vec<u64>,
    /// The number of rumors in each delta.
    counts: Vec<u64>,
    /// The rumors of all deltas, concatenated.
    #[serde(with = "wire::rumors")]
    rumors: Vec<Rumor>,
    /// The incarnations whose logs are longer at the receiver than at the sender.
    #[serde(with = "wire::keys")]
    behind: Vec<u64>,
    /// The length of each log in `behind` at the sender.
    lengths: Vec<u64>,
}

/// Consecutive entries of one incarnation's log.
struct Delta<'a> {
    incarnation: u64,
    /// The sequence number of the first rumor.
    first: u64,
    rumors: &'a [Rumor],
}

/// The length of one incarnation's log at some node.
#[derive(Clone, Copy)]
struct Version {
    incarnation: u64,
    length: u64,
}

impl Deltas {
    fn push(&mut self, delta: &Delta) {
        self.incarnations.push(delta.incarnation);
        self.firsts.push(delta.first);
        self.counts.push(delta.rumors.len() as u64);
        self.rumors.extend_from_slice(delta.rumors);
    }

    /// Requests the entries that follow the sender's `version`.
    fn request(&mut self, version: Version) {
        self.behind.push(version.incarnation);
        self.lengths.push(version.length);
    }

    /// Returns `true` if the message neither carries nor requests any entry.
    fn is_empty(&self) -> bool {
        self.incarnations.is_empty() && self.behind.is_empty()
    }

    fn iter(&self) -> impl Iterator<Item = Delta<'_>> {
        let mut unread = self.rumors.as_slice();
        let headers = self.incarnations.iter().zip(&self.firsts).zip(&self.counts);
        headers.map(move |((&incarnation, &first), &count)| {
            // The counts of a malformed message may exceed its rumors.
            let (rumors, rest) = unread.split_at(unread.len().min(count as usize));
            unread = rest;
            Delta {
                incarnation,
                first,
                rumors,
            }
        })
    }

    /// Returns the sender's versions of the logs from which it requests entries.
    fn requests(&self) -> Vec<Version> {
        self.behind
            .iter()
            .zip(&self.lengths)
            .map(|(&incarnation, &length)| Version {
                incarnation,
                length,
            })
            .collect()
    }
}

/// A stored record of rumors that were appended to an incarnation's log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "numbered")]
pub(crate) struct LogAppend {
    #[serde(rename = "life", with = "wire::key")]
    incarnation: u64,
    first: u64,
    #[serde(with = "wire::keys")]
    keys: Vec<u64>,
}

impl Scuttlebutt {
    fn length(&self, incarnation: u64) -> u64 {
        self.logs
            .get(&incarnation)
            .map_or(0, |log| log.len() as u64)
    }

    /// Appends `rumors` to an incarnation's log, and stores a record of the append.
    fn append(&mut self, incarnation: u64, rumors: &[Rumor], cx: &mut Context<AntiEntropy<Self>>) {
        let log = self.logs.entry(incarnation).or_default();
        let record = LogAppend {
            incarnation,
            first: log.len() as u64,
            keys: rumors.iter().map(|&rumor| cx.key(rumor)).collect(),
        };
        log.extend_from_slice(rumors);
        cx.store(record);
    }

    /// Assigns the next sequence numbers of this incarnation to `rumors`.
    fn assign_sequence_numbers(&mut self, rumors: &[Rumor], cx: &mut Context<AntiEntropy<Self>>) {
        let incarnation = *self.incarnation.get_or_insert_with(|| cx.rng().next_u64());
        self.append(incarnation, rumors, cx);
    }

    /// Returns the local log entries that follow `version`.
    fn entries_after(&self, version: Version) -> &[Rumor] {
        match self.logs.get(&version.incarnation) {
            Some(log) => skip(log, version.length),
            None => &[],
        }
    }

    /// Returns the entries that follow the peer's versions, up to `batch` rumors in total.
    fn deltas_after(
        &self,
        mut remote: Vec<Version>,
        cx: &mut Context<AntiEntropy<Self>>,
    ) -> Deltas {
        if !remote.is_empty() {
            // Start at a random log, so that the limit does not always skip the same logs.
            let first = cx.rng().random_range(0..remote.len());
            remote.rotate_left(first);
        }

        let mut deltas = Deltas::default();
        for version in remote {
            let missing = self.entries_after(version);
            let budget = cx.config().batch - deltas.rumors.len();
            let rumors = &missing[..missing.len().min(budget)];
            if !rumors.is_empty() {
                deltas.push(&Delta {
                    incarnation: version.incarnation,
                    first: version.length,
                    rumors,
                });
            }
        }
        deltas
    }

    /// Returns the reply to a peer's version vector: the entries that the peer lacks if it pulls,
    /// and requests for the entries that this node lacks if the peer pushes.
    fn answer_vector(
        &self,
        flow: Flow,
        vector: &VersionVector,
        cx: &mut Context<AntiEntropy<Self>>,
    ) -> Deltas {
        let remote_lengths: BTreeMap<u64, u64> =
            std::iter::zip(&vector.incarnations, &vector.lengths)
                .map(|(&incarnation, &length)| (incarnation, length))
                .collect();

        let mut reply = Deltas::default();
        if flow.pull {
            let outdated = self.outdated_versions(&vector.span, &remote_lengths);
            reply = self.deltas_after(outdated, cx);
        }

        if flow.push {
            for (&incarnation, &remote_length) in &remote_lengths {
                let length = self.length(incarnation);
                if length < remote_length {
                    reply.request(Version {
                        incarnation,
                        length,
                    });
                }
            }
        }
        reply
    }

    /// Returns a peer's versions of the logs in `span` that are longer here than there.
    fn outdated_versions(
        &self,
        span: &KeyRange,
        remote_lengths: &BTreeMap<u64, u64>,
    ) -> Vec<Version> {
        // A malformed span may be reversed, which would make `range` panic.
        let incarnations = span.from..=span.to.max(span.from);

        let mut outdated = Vec::new();
        for (&incarnation, log) in self.logs.range(incarnations) {
            // The peer lists all of its logs in the span, so an unlisted log is empty there.
            let length = remote_lengths.get(&incarnation).copied().unwrap_or(0);
            if length < log.len() as u64 {
                outdated.push(Version {
                    incarnation,
                    length,
                });
            }
        }
        outdated
    }

    /// Applies deltas to the local logs, and returns the appended rumors. Skips entries that are
    /// already present or that would leave a gap.
    fn apply_deltas(&mut self, deltas: &Deltas, cx: &mut Context<AntiEntropy<Self>>) -> Vec<Rumor> {
        let mut appended = Vec::new();
        for delta in deltas.iter() {
            let length = self.length(delta.incarnation);
            if delta.first > length {
                continue;
            }

            // Skip the entries of the delta that the local log already has.
            let new = skip(delta.rumors, length - delta.first);
            if !new.is_empty() {
                self.append(delta.incarnation, new, cx);
                appended.extend_from_slice(new);
            }
        }
        appended
    }
}

/// Returns the rumors after the first `count`, or none if there are fewer.
fn skip(rumors: &[Rumor], count: u64) -> &[Rumor] {
    let start = count.min(rumors.len() as u64);
    &rumors[start as usize..]
}

impl Digest for Scuttlebutt {
    const INFO: StrategyInfo = StrategyInfo {
        summary: "anti-entropy with version vectors and per-origin deltas",
        parameters: &[INTERVAL, FLOW, PEER, AMONG, BATCH],
        topology: TopologyUse::ByParameter,
        guarantees: Some(Guarantees::ALL),
    };

    type Config = ();
    type Message = Versions;
    type Record = LogAppend;

    fn configure(_settings: &Settings) -> Result<(), ConfigError> {
        Ok(())
    }

    fn new(_config: &()) -> Scuttlebutt {
        Scuttlebutt::default()
    }

    fn on_record(&mut self, record: LogAppend, cx: &mut Context<AntiEntropy<Self>>) {
        let log = self.logs.entry(record.incarnation).or_default();
        if log.len() as u64 == record.first {
            // Stop at a rumor that was not stored, because later ones would get wrong numbers.
            log.extend(record.keys.iter().map_while(|&key| cx.find(key)));
        }
    }

    fn start(&mut self, cx: &mut Context<AntiEntropy<Self>>) {
        // A kill may have come between storing a rumor and storing its sequence number.
        let numbered: FxHashSet<Rumor> = self.logs.values().flatten().copied().collect();
        let unnumbered: Vec<Rumor> = cx
            .known()
            .filter(|rumor| !numbered.contains(rumor))
            .collect();
        if !unnumbered.is_empty() {
            self.assign_sequence_numbers(&unnumbered, cx);
        }
    }

    fn on_broadcast(&mut self, rumor: Rumor, cx: &mut Context<AntiEntropy<Self>>) {
        self.assign_sequence_numbers(&[rumor], cx);
    }

    fn describe(
        &mut self,
        flow: Flow,
        _summary: Summary,
        cx: &mut Context<AntiEntropy<Self>>,
        out: &mut DigestReply<Versions>,
    ) {
        // Each log takes two words: its id and its length.
        let logs_per_message = cx.config().batch.div_ceil(2);
        let incarnations: Vec<u64> = self.logs.keys().copied().collect();

        for (span, chunk) in KeyRange::FULL.split(&incarnations, logs_per_message, |&id| id) {
            let vector = VersionVector {
                span,
                incarnations: chunk.to_vec(),
                lengths: chunk.iter().map(|&id| self.length(id)).collect(),
            };
            out.digests.push((flow, Versions::Vector(vector)));
        }
    }

    fn compare(
        &mut self,
        flow: Flow,
        remote: &Versions,
        _summary: Summary,
        cx: &mut Context<AntiEntropy<Self>>,
        out: &mut DigestReply<Versions>,
    ) {
        let reply = match remote {
            Versions::Vector(vector) => self.answer_vector(flow, vector, cx),
            Versions::Deltas(deltas) => {
                out.received = self.apply_deltas(deltas, cx);
                self.deltas_after(deltas.requests(), cx)
            }
        };

        if !reply.is_empty() {
            // Keep the direction that the peer requested. It is reversed here because a flow is
            // always described from the sender's point of view.
            out.digests.push((flow.reversed(), Versions::Deltas(reply)));
        }
    }
}

impl Wire for Versions {
    fn rumor_count(&self) -> usize {
        match self {
            Versions::Vector(_) => 0,
            Versions::Deltas(deltas) => deltas.rumors.len(),
        }
    }
}

impl Wire for LogAppend {}
