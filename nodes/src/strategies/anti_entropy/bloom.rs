//! Anti-entropy with Bloom filters.
//!
//! ```text
//!   A ──────── A's filter ────────► B     B sends the rumors that are not in the filter.
//!   A ◄─ rumors that A lacks, ───── B     With push-pull it also sends its own filter,
//!   A    and B's filter                   because A's filter cannot show what B lacks.
//!   A ──── rumors that B lacks ───► B
//! ```
//!
//! A node describes its set with a filter of the rumors' *keys*, which are 64-bit hashes of their
//! values. The filter takes `bits` bits per rumor. If a rumor is not in the peer's filter, the peer
//! certainly lacks it. A false positive (0.8% with 10 bits) hides a missing rumor, but every filter
//! has a new salt, so no rumor stays hidden. The filter includes a hash of its keys, which ends the
//! exchange early if the sets are equal.
//!
//! The filter is implemented here because its bit layout is part of the wire protocol, and existing
//! Bloom filter crates keep their layout private.
//!
//! # Parameters
//! - `bits` (10): filter bits per rumor.
//! - The [common parameters](super#parameters) of anti-entropy.
//!
//! # Cost
//! With N rumors, each node sends one message of `bits`·N/8 bytes per round if the sets are equal.
//! Otherwise an exchange takes two such messages plus the missing rumors. Both nodes scan their
//! entire sets in every round.
//!
//! # Fault tolerance
//! Tolerates message loss, partitions, kills and wiped storage.
//!
//! # References
//! - Bloom, CACM 13 (1970).
//! - Kirsch & Mitzenmacher, "Less Hashing, Same Performance", ESA 2006, for double hashing.
//! - Byers, Considine, Mitzenmacher, Rost, SIGCOMM 2002, for set reconciliation with filters.

use std::f64::consts::LN_2;

use rand::Rng as _;
use serde::{Deserialize, Serialize};

use super::hash::mix;
use super::{
    AMONG, AntiEntropy, BATCH, Digest, DigestReply, Entry, FLOW, Flow, INTERVAL, KeyRange, PEER,
    Summary,
};
use crate::parameters::{ConfigError, Guarantees, Kind, Parameter, Settings, TopologyUse};
use crate::strategy::{Context, NoRecord, StrategyInfo, Wire, wire};

/// The Bloom filter digest. See the [module documentation](self).
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Bloom;

/// A Bloom filter of a node's keys in one range of the key space.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "filter")]
pub(crate) struct Filter {
    span: KeyRange,
    /// A hash of the set of keys in the filter.
    #[serde(with = "wire::key")]
    hash: u64,
    #[serde(with = "wire::key")]
    salt: u64,
    /// The number of bits that each key sets.
    hashes: u32,
    #[serde(with = "wire::bytes")]
    bits: Vec<u8>,
}

/// The limit on bits set per key. More would not improve any filter that fits in a message.
const MAX_HASHES: u32 = 64;
/// The size of a key in bits. A filter with more bits per key is larger than the list of keys.
const KEY_BITS: usize = u64::BITS as usize;

impl Filter {
    /// Builds a filter of the keys in `entries`.
    fn new(span: KeyRange, entries: &[Entry], bits_per_key: usize, salt: u64) -> Filter {
        // This number of hashes minimizes the rate of false positives.
        let hashes = (bits_per_key as f64 * LN_2).round() as u32;
        let summary: Summary = entries.iter().map(|entry| entry.key).collect();
        let mut filter = Filter {
            span,
            hash: summary.hash,
            salt,
            hashes: hashes.clamp(1, MAX_HASHES),
            bits: vec![0; (entries.len() * bits_per_key).div_ceil(8)],
        };

        for entry in entries {
            for bit in filter.positions(entry.key) {
                filter.bits[bit / 8] |= 1 << (bit % 8);
            }
        }
        filter
    }

    /// Returns `false` if `key` is certainly not in the filter.
    fn may_contain(&self, key: u64) -> bool {
        if self.bits.is_empty() {
            return false;
        }
        self.positions(key)
            .all(|bit| self.bits[bit / 8] & (1 << (bit % 8)) != 0)
    }

    /// Returns the bits that `key` sets: an arithmetic progression modulo 2^32, scaled to fit.
    fn positions(&self, key: u64) -> impl Iterator<Item = usize> + use<> {
        let mixed = mix(key ^ self.salt);
        let start = mixed as u32;
        // Make the step odd, so that the progression does not visit a point twice.
        let step = (mixed >> 32) as u32 | 1;
        let bit_count = self.bits.len() as u64 * 8;

        (0..self.hashes).map(move |index| {
            let point = start.wrapping_add(step.wrapping_mul(index));
            ((u64::from(point) * bit_count) >> 32) as usize
        })
    }
}

impl Wire for Filter {
    fn is_valid(&self) -> bool {
        self.hashes <= MAX_HASHES
    }
}

/// Appends filters of `entries` to the reply, each of at most `batch` 64-bit words.
fn push_filters(
    span: KeyRange,
    entries: &[Entry],
    flow: Flow,
    cx: &mut Context<AntiEntropy<Bloom>>,
    out: &mut DigestReply<Filter>,
) {
    let config = cx.config();
    let bits_per_key = config.digest;
    let max_keys = (config.batch.saturating_mul(KEY_BITS) / bits_per_key).max(1);

    for (chunk_span, chunk) in span.split(entries, max_keys, |entry| entry.key) {
        let salt = cx.rng().next_u64();
        let filter = Filter::new(chunk_span, chunk, bits_per_key, salt);
        out.digests.push((flow, filter));
    }
}

impl Digest for Bloom {
    const INFO: StrategyInfo = StrategyInfo {
        summary: "anti-entropy with Bloom filters that are salted differently in every round",
        parameters: &[
            INTERVAL,
            FLOW,
            PEER,
            AMONG,
            BATCH,
            Parameter {
                name: "bits",
                kind: Kind::Count,
                default: "10",
                summary: "filter bits per value; 5 more bits give a tenth of the false positives",
            },
        ],
        topology: TopologyUse::ByParameter,
        guarantees: Some(Guarantees::ALL),
    };

    /// The number of filter bits per key.
    type Config = usize;
    type Message = Filter;
    type Record = NoRecord;

    fn configure(settings: &Settings) -> Result<usize, ConfigError> {
        let bits = settings.number("bits");
        if bits > KEY_BITS {
            return Err(ConfigError::FilterTooLarge(bits));
        }
        Ok(bits)
    }

    fn new(_bits: &usize) -> Bloom {
        Bloom
    }

    fn describe(
        &mut self,
        flow: Flow,
        _summary: Summary,
        cx: &mut Context<AntiEntropy<Self>>,
        out: &mut DigestReply<Filter>,
    ) {
        let entries = KeyRange::FULL.entries(cx);
        push_filters(KeyRange::FULL, &entries, flow, cx, out);
    }

    fn compare(
        &mut self,
        flow: Flow,
        remote: &Filter,
        _summary: Summary,
        cx: &mut Context<AntiEntropy<Self>>,
        out: &mut DigestReply<Filter>,
    ) {
        let entries = remote.span.entries(cx);
        let summary: Summary = entries.iter().map(|entry| entry.key).collect();
        if summary.hash == remote.hash {
            return;
        }

        if flow.pull {
            let missing = entries
                .iter()
                .filter(|entry| !remote.may_contain(entry.key));
            out.missing.extend(missing.map(|entry| entry.rumor));
        }
        if flow.push {
            // A filter cannot show what this node lacks, so ask the peer to compare in turn.
            push_filters(remote.span, &entries, Flow::PULL, cx, out);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::strategy::{Peer, Rumor};
    use crate::testing::StrategyCluster;
    use swelkie_protocol::Seed;

    fn keyed(range: std::ops::Range<u32>) -> Vec<Entry> {
        range
            .map(|number| Entry {
                key: mix(number.into()),
                rumor: Rumor(number),
            })
            .collect()
    }

    #[test]
    fn error_rates_match_theory() {
        let mut rng = Seed(4).rng();
        for (bits, min_rate, max_rate) in [(5, 0.07, 0.12), (10, 0.006, 0.011), (20, 0.0, 0.0004)] {
            let mut false_positives = 0;
            for _ in 0..10 {
                let filter = Filter::new(KeyRange::FULL, &keyed(0..5_000), bits, rng.next_u64());
                assert!(
                    keyed(0..5_000)
                        .iter()
                        .all(|entry| filter.may_contain(entry.key))
                );
                let others = keyed(5_000..15_000);
                false_positives += others
                    .iter()
                    .filter(|entry| filter.may_contain(entry.key))
                    .count();
            }
            // The theoretical rates are 0.092, 0.0082 and 0.00007.
            let rate = false_positives as f64 / 100_000.0;
            assert!((min_rate..=max_rate).contains(&rate), "{bits} bits: {rate}");
        }
        let empty = Filter::new(KeyRange::FULL, &[], 10, 1);
        assert!(!empty.may_contain(7));
    }

    #[test]
    fn false_positives_depend_on_the_salt() {
        let hidden = |salt| -> Vec<u64> {
            let filter = Filter::new(KeyRange::FULL, &keyed(0..1_000), 5, salt);
            let others = keyed(1_000..2_000).into_iter().map(|entry| entry.key);
            others.filter(|&key| filter.may_contain(key)).collect()
        };
        let first = hidden(mix(1));
        let second = hidden(mix(2));
        let common = first.iter().filter(|key| second.contains(key)).count();
        // Each salt gives about 92 false positives, and independent salts share about 8.5.
        assert!(
            first.len() > 60 && second.len() > 60 && common < 25,
            "{common}"
        );
    }

    #[test]
    fn converges_with_one_bit_per_rumor() {
        let mut cluster =
            StrategyCluster::<AntiEntropy<Bloom>>::from_spec("bloom:bits=1,flow=pull", 2, Seed(8));
        for rumor in 0..1_000 {
            cluster.broadcast(u32::from(rumor % 2 == 0), rumor);
        }
        let mut remaining = Vec::new();
        for _ in 0..40 {
            cluster.exchange(0);
            remaining.push(1_000 - cluster.nodes.known.count(Peer(0)));
        }
        assert!(
            remaining[0] > 200,
            "the first filter should hide many rumors: {remaining:?}"
        );
        assert_eq!(remaining[39], 0, "{remaining:?}");
    }

    #[test]
    fn rejects_more_than_64_bits() {
        let error = crate::Registry::new()
            .resolve("bloom:bits=65")
            .expect_err("65 bits are rejected");
        assert!(error.to_string().contains("at most 64"), "{error}");
    }
}
