//! Anti-entropy: nodes periodically reconcile their sets of rumors.
//!
//! Once per `interval`, each node picks a peer. The two nodes find the rumors in which their sets
//! differ and transfer them. [`exchange`] implements the rounds, peer selection, transfer direction
//! and message size limit. The strategies differ in their [`Digest`], which describes a node's set.
//!
//! Rounds never stop, because a node cannot know that no other node has a new rumor. If a fraction
//! p of the nodes lacks a rumor, one round shrinks that fraction to p·e^(p−1) with push, and to p²
//! with pull. Push-pull combines both factors.
//!
//! # Parameters
//! - `interval` (100ms): the time between a node's rounds.
//! - `flow` (`push-pull`): `push`, `pull` or `push-pull`.
//! - `peer` (`random`): choose peers at `random` or `round-robin`.
//! - `among` (`others`): choose from all `others`, or from the topology's `neighbors`.
//! - `batch` (1000): the maximum number of rumors, or 64-bit digest words, in one message.
//!
//! # Cost
//! The table shows the JSON bytes of one push-pull exchange, including the rumors. The two sets
//! have N = 10,000 rumors from two origins in common, and differ in d more. The test
//! `exchange_size_scales_as_documented` prints these numbers.
//!
//! | strategy | digest | growth | d = 0 | 1 | 10 | 100 |
//! |---|---|---|---|---|---|---|
//! | [`FullSet`] | all keys | 8 N | 107,510 | 107,702 | 108,200 | 110,057 |
//! | [`SetHash`] | a hash, then all keys | 8 N | 60 | 107,615 | 108,300 | 110,201 |
//! | [`bloom`] | a salted Bloom filter | 1.25 N | 16,948 | 27,806 | 34,095 | 34,814 |
//! | [`merkle`] | a Merkle tree | d log N | 60 | 1,070 | 4,365 | 24,196 |
//! | [`scuttlebutt`] | a version vector | origins, d | 134 | 398 | 468 | 1,010 |
//!
//! # Fault tolerance
//! Tolerates message loss, partitions, kills and wiped storage. Delivered rumors are stored, and a
//! difference that one round misses is still there in the next.
//!
//! # References
//! Demers et al., "Epidemic Algorithms for Replicated Database Maintenance", PODC 1987 (CSL-89-1),
//! section 1.3, for push, pull, push-pull and the use of a checksum to skip equal sets.

pub(crate) mod bloom;
pub(crate) mod exchange;
pub(crate) mod full_set;
mod hash;
mod listing;
pub(crate) mod merkle;
mod message;
pub(crate) mod scuttlebutt;
#[cfg(test)]
mod tests;

use crate::parameters::{Kind, Parameter};
use crate::strategy::Among;

pub(crate) use bloom::Bloom;
pub(crate) use exchange::{AntiEntropy, Digest, DigestReply};
pub(crate) use full_set::{FullSet, SetHash};
pub(crate) use hash::Summary;
pub(crate) use listing::{Entry, KeyRange, Listing};
pub(crate) use merkle::Merkle;
pub(crate) use message::{Flow, Message};
pub(crate) use scuttlebutt::Scuttlebutt;

// The parameters that all anti-entropy strategies accept in addition to their digest's own.
const INTERVAL: Parameter = Parameter {
    name: "interval",
    kind: Kind::Duration,
    default: "100ms",
    summary: "time between a node's rounds",
};
const FLOW: Parameter = Parameter {
    name: "flow",
    kind: Kind::Choice(&["push", "pull", "push-pull"]),
    default: "push-pull",
    summary: "direction in which values are transferred, relative to the initiator",
};
const PEER: Parameter = Parameter {
    name: "peer",
    kind: Kind::Choice(&["random", "round-robin"]),
    default: "random",
    summary: "peer selection for each round: random or round-robin",
};
const AMONG: Parameter = Among::PARAMETER;
const BATCH: Parameter = Parameter {
    name: "batch",
    kind: Kind::Count,
    default: "1000",
    summary: "maximum number of values, or 64-bit digest words, per message",
};
