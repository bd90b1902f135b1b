//! Anti-entropy that lists every key: `full-set` and `set-hash`.
//!
//! ```text
//!   A ── what do you have? mine hashes to h ──► B    `set-hash` only; no reply if equal
//!   A ◄─────────── all keys of B ────────────── B
//!   A ─────── what B lacks; I lack … ─────────► B
//!   A ◄──────────── what A lacks ────────────── B
//! ```
//!
//! - Idea: the digest is the list of all keys, 64 bits each, so the receiver knows exactly what
//!   each side lacks. Most rounds are between equal sets, so `set-hash` first compares a hash of
//!   the whole set. The hash is a sum over the keys: a new rumor costs one addition.
//! - Source: Demers et al., CSL-89-1 (1987), section 1.3, without and with "a checksum of its
//!   database contents, recomputing the checksum incrementally".
//! - Parameters: `interval` (100ms), `flow` (push-pull), `peer` (random), `among`
//!   (others), `batch` (1000), as in [`anti_entropy`](super).
//! - Cost of `full-set`: per node and round, one message of 8 N bytes (10.7 N in JSON) if sets of
//!   N rumors are equal, and two or three messages otherwise. Every round sorts the set: with
//!   100,000 rumors an exchange takes almost 0.1 s of CPU.
//! - Cost of `set-hash`: per node and round, one message of 8 bytes (60 in JSON) if the sets are
//!   equal. Otherwise three or four messages and 8 N bytes, however small the difference.
//! - Survives loss, partitions, kills and wiped stores.

use super::{
    AMONG, BATCH, Digest, DigestReply, Entropy, FLOW, Flow, INTERVAL, Listing, PEER, Summary,
};
use crate::parameters::{ConfigError, Promises, Settings};
use crate::strategy::{About, Context, NoRecord};

/// The digest that lists all keys. With `HASH_FIRST`, the keys are sent only if the hashes of the
/// two sets differ.
#[derive(Clone, Copy, Debug, Default)]
pub struct KeyList<const HASH_FIRST: bool>;

/// The `full-set` digest, which lists all keys in every round.
pub type FullSet = KeyList<false>;

/// The `set-hash` digest, which compares hashes before it lists all keys.
pub type SetHash = KeyList<true>;

impl<const HASH_FIRST: bool> Digest for KeyList<HASH_FIRST> {
    const ABOUT: About = About {
        name: if HASH_FIRST { "set-hash" } else { "full-set" },
        family: "anti-entropy",
        summary: if HASH_FIRST {
            "compares a hash with a peer in every round, and all they have if it differs"
        } else {
            "in every round says all it has to a peer, and they swap what differs"
        },
        parameters: &[INTERVAL, FLOW, PEER, AMONG, BATCH],
        promises: Promises::ALL,
    };
    const ASKS: bool = HASH_FIRST;
    const HASH: bool = HASH_FIRST;

    type Config = ();
    type Message = Listing;
    type Record = NoRecord;

    fn configure(_settings: &Settings) -> Result<(), ConfigError> {
        Ok(())
    }

    fn new(_config: &()) -> Self {
        KeyList
    }

    fn reveal(
        &mut self,
        flow: Flow,
        _own: Summary,
        cx: &mut Context<Entropy<Self>>,
        out: &mut DigestReply<Listing>,
    ) {
        let listings = Listing::all(cx).into_iter();
        out.says.extend(listings.map(|listing| (flow, listing)));
    }

    fn compare(
        &mut self,
        flow: Flow,
        theirs: &Listing,
        _own: Summary,
        cx: &mut Context<Entropy<Self>>,
        out: &mut DigestReply<Listing>,
    ) {
        theirs.compare(flow, cx, out);
    }
}
