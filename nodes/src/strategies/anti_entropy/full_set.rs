//! Anti-entropy that lists every key: `full-set` and `set-hash`.
//!
//! ```text
//!   A ─────────── ask, with A's hash ──────────► B    `set-hash` only; no reply if equal
//!   A ◄──────────── all keys of B ────────────── B
//!   A ─ rumors that B lacks, keys that A lacks ► B
//!   A ◄───────── rumors that A lacks ─────────── B
//! ```
//!
//! A rumor's *key* is a 64-bit hash of its value. A node describes its set by listing all keys, so
//! the receiver knows exactly what each side lacks. Most rounds are between equal sets, so
//! `set-hash` first compares a hash of the whole set. The hash is a sum over the keys, so a new
//! rumor costs one addition.
//!
//! # Parameters
//! The [common parameters](super#parameters) of anti-entropy.
//!
//! # Cost
//! Per node and round, with N rumors:
//! - `full-set` sends one message of 8 N bytes (10.7 N in JSON) if the sets are equal, and two or
//!   three messages otherwise. Every round sorts the set, so an exchange of 100,000 rumors takes
//!   almost 0.1 s of CPU time.
//! - `set-hash` sends one message of 8 bytes (60 in JSON) if the sets are equal. Otherwise it sends
//!   three or four messages and 8 N bytes, however small the difference.
//!
//! # Fault tolerance
//! Tolerates message loss, partitions, kills and wiped storage.
//!
//! # References
//! Demers et al., CSL-89-1 (1987), section 1.3. `full-set` follows the basic algorithm of that
//! section. `set-hash` follows the variant in which each site keeps "a checksum of its database
//! contents, recomputing the checksum incrementally".

use super::{
    AMONG, AntiEntropy, BATCH, Digest, DigestReply, FLOW, Flow, INTERVAL, Listing, PEER, Summary,
};
use crate::parameters::{ConfigError, Guarantees, Settings, TopologyUse};
use crate::strategy::{Context, NoRecord, StrategyInfo};

/// The digest that lists all keys. With `HASH_FIRST`, the keys are sent only if the hashes of the
/// two sets differ.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct KeyList<const HASH_FIRST: bool>;

/// The `full-set` digest, which lists all keys in every round.
pub(crate) type FullSet = KeyList<false>;

/// The `set-hash` digest, which compares hashes before it lists all keys.
pub(crate) type SetHash = KeyList<true>;

impl<const HASH_FIRST: bool> Digest for KeyList<HASH_FIRST> {
    const INFO: StrategyInfo = StrategyInfo {
        summary: if HASH_FIRST {
            "anti-entropy that compares a hash first, and all keys if the hashes differ"
        } else {
            "anti-entropy that sends all keys to a peer in every round"
        },
        parameters: &[INTERVAL, FLOW, PEER, AMONG, BATCH],
        topology: TopologyUse::ByParameter,
        guarantees: Some(Guarantees::ALL),
    };
    const ASK_FIRST: bool = HASH_FIRST;
    const ASK_WITH_HASH: bool = HASH_FIRST;

    type Config = ();
    type Message = Listing;
    type Record = NoRecord;

    fn configure(_settings: &Settings) -> Result<(), ConfigError> {
        Ok(())
    }

    fn new(_config: &()) -> Self {
        KeyList
    }

    fn describe(
        &mut self,
        flow: Flow,
        _summary: Summary,
        cx: &mut Context<AntiEntropy<Self>>,
        out: &mut DigestReply<Listing>,
    ) {
        for listing in Listing::all(cx) {
            out.digests.push((flow, listing));
        }
    }

    fn compare(
        &mut self,
        flow: Flow,
        remote: &Listing,
        _summary: Summary,
        cx: &mut Context<AntiEntropy<Self>>,
        out: &mut DigestReply<Listing>,
    ) {
        remote.compare(flow, cx, out);
    }
}
