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
//! *incarnation* of a node, identified by a random 64-bit id that it draws for its first rumor. The
//! id and the sequence number are stored before anything is sent:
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
use crate::parameters::{ConfigError, Guarantees, Settings};
use crate::strategy::{Context, Rumor, StrategyInfo, Wire, wire};

/// The version vector digest. See the [module documentation](self).
#[derive(Clone, Debug, Default)]
pub(crate) struct Scuttlebutt {
    /// The log of each incarnation: a gap-free prefix of its rumors, in sequence order.
    logs: BTreeMap<u64, Vec<Rumor>>,
    /// This incarnation's id, drawn when it numbers its first rumor.
    incarnation: Option<u64>,
}

/// A version vector or a set of deltas, encoded as parallel lists.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Versions {
    /// The lengths of the sender's logs.
    #[serde(rename = "versions")]
    Vector {
        /// The range of incarnation ids that is covered. The sender has no other logs in it.
        span: KeyRange,
        /// The ids of the incarnations.
        #[serde(rename = "lives", with = "wire::keys")]
        incarnations: Vec<u64>,
        /// The length of each incarnation's log.
        lengths: Vec<u64>,
    },
    /// Log entries that the receiver lacks, and a request for those that the sender lacks.
    #[serde(rename = "deltas")]
    Deltas {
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
    },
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
    fn length(&self, incarnation: u64) -> usize {
        self.logs.get(&incarnation).map_or(0, Vec::len)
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

    /// Builds deltas of at most `batch` rumors in total, from pairs of an incarnation and the first
    /// sequence number to send. Returns `None` if there is nothing to send or request.
    fn deltas(
        &self,
        mut from: Vec<(u64, usize)>,
        behind: &[u64],
        cx: &mut Context<AntiEntropy<Self>>,
    ) -> Option<Versions> {
        let mut budget = cx.config().batch;
        if !from.is_empty() {
            // Start at a random log, so that the limit does not always skip the same logs.
            let first = cx.rng().random_range(0..from.len());
            from.rotate_left(first);
        }
        let (mut incarnations, mut firsts, mut counts) = (Vec::new(), Vec::new(), Vec::new());
        let mut rumors = Vec::new();
        for (incarnation, first) in from {
            let rest = self.logs.get(&incarnation).and_then(|log| log.get(first..));
            let delta = rest.unwrap_or_default();
            let delta = &delta[..delta.len().min(budget)];
            if delta.is_empty() {
                continue;
            }
            incarnations.push(incarnation);
            firsts.push(first as u64);
            counts.push(delta.len() as u64);
            rumors.extend_from_slice(delta);
            budget -= delta.len();
        }
        let lengths = behind
            .iter()
            .map(|&incarnation| self.length(incarnation) as u64);
        (!incarnations.is_empty() || !behind.is_empty()).then(|| Versions::Deltas {
            incarnations,
            firsts,
            counts,
            rumors,
            behind: behind.to_vec(),
            lengths: lengths.collect(),
        })
    }

    /// Applies deltas to the local logs, and returns the appended rumors. Skips entries that are
    /// already present or that would leave a gap.
    fn apply_deltas(
        &mut self,
        deltas: impl Iterator<Item = (u64, u64, u64)>,
        mut rumors: &[Rumor],
        cx: &mut Context<AntiEntropy<Self>>,
    ) -> Vec<Rumor> {
        let mut appended = Vec::new();
        for (incarnation, first, count) in deltas {
            let (delta, rest) = rumors.split_at(rumors.len().min(count as usize));
            rumors = rest;
            let overlap = (self.length(incarnation) as u64).checked_sub(first);
            let new = overlap.and_then(|overlap| delta.get(usize::try_from(overlap).ok()?..));
            if let Some(new) = new.filter(|new| !new.is_empty()) {
                self.append(incarnation, new, cx);
                appended.extend_from_slice(new);
            }
        }
        appended
    }
}

impl Digest for Scuttlebutt {
    const INFO: StrategyInfo = StrategyInfo {
        name: "scuttlebutt",
        family: "anti-entropy",
        summary: "anti-entropy with version vectors and per-origin deltas",
        parameters: &[INTERVAL, FLOW, PEER, AMONG, BATCH],
        guarantees: Guarantees::ALL,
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
        let numbered: FxHashSet<Rumor> = self.logs.values().flatten().copied().collect();
        let is_unnumbered = |rumor: &Rumor| !numbered.contains(rumor);
        let rumors: Vec<Rumor> = cx.known().filter(is_unnumbered).collect();
        if !rumors.is_empty() {
            self.assign_sequence_numbers(&rumors, cx);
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
        // `split` uses only the keys, so the rumors are placeholders.
        let logs: Vec<(u64, Rumor)> = self
            .logs
            .keys()
            .map(|&incarnation| (incarnation, Rumor(0)))
            .collect();
        for (span, chunk) in KeyRange::FULL.split(&logs, cx.config().batch.div_ceil(2)) {
            let incarnations: Vec<u64> =
                chunk.iter().map(|&(incarnation, _)| incarnation).collect();
            let lengths = incarnations
                .iter()
                .map(|&incarnation| self.length(incarnation) as u64)
                .collect();
            let vector = Versions::Vector {
                span,
                incarnations,
                lengths,
            };
            out.digests.push((flow, vector));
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
        let (from, behind) = match remote {
            Versions::Vector {
                span,
                incarnations,
                lengths,
            } => {
                let remote_lengths: BTreeMap<u64, u64> = incarnations
                    .iter()
                    .copied()
                    .zip(lengths.iter().copied())
                    .collect();
                let local = self.logs.range(span.from..=span.to.max(span.from));
                let ahead = local.filter_map(|(&incarnation, log)| {
                    let length = remote_lengths.get(&incarnation).copied().unwrap_or(0);
                    let length = usize::try_from(length).ok()?;
                    (log.len() > length).then_some((incarnation, length))
                });
                let ahead: Vec<_> = ahead.filter(|_| flow.pull).collect();
                let behind = remote_lengths.iter().filter(|&(&incarnation, &length)| {
                    flow.push && length > self.length(incarnation) as u64
                });
                (ahead, behind.map(|(&incarnation, _)| incarnation).collect())
            }
            Versions::Deltas {
                incarnations,
                firsts,
                counts,
                rumors,
                behind,
                lengths,
            } => {
                let deltas = incarnations.iter().zip(firsts).zip(counts);
                let deltas =
                    deltas.map(|((&incarnation, &first), &count)| (incarnation, first, count));
                out.received = self.apply_deltas(deltas, rumors, cx);
                let lengths = lengths
                    .iter()
                    .filter_map(|&length| usize::try_from(length).ok());
                (behind.iter().copied().zip(lengths).collect(), Vec::new())
            }
        };
        // The reply keeps the requested direction, which is reversed from this node's side.
        let deltas = self.deltas(from, &behind, cx);
        out.digests
            .extend(deltas.map(|deltas| (flow.reversed(), deltas)));
    }
}

impl Wire for Versions {
    fn rumor_count(&self) -> usize {
        match self {
            Versions::Vector { .. } => 0,
            Versions::Deltas { rumors, .. } => rumors.len(),
        }
    }
}

impl Wire for LogAppend {}
