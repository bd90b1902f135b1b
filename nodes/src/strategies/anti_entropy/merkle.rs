//! Anti-entropy with a Merkle tree.
//!
//! ```text
//!   A ─────────── ask, with A's hash ──────────► B     no reply if equal
//!   A ◄─────── hashes of B's 16 buckets ──────── B
//!   A ─ for each bucket that differs, the ─────► B     repeated with 16 times smaller
//!   A   hashes of its 16 children                      buckets, down to the leaves
//!   A ◄─────── all keys in those buckets ─────── B
//!   A ─ rumors that B lacks, keys that A lacks ► B
//!   A ◄───────── rumors that A lacks ─────────── B
//! ```
//!
//! Hashed keys are uniformly distributed, so their first 4·l bits split a set into 16^l buckets of
//! about equal size. Each inner node of the tree holds the hash of all keys below it, and an
//! exchange descends only where the hashes differ. Hashes are sums, so a new rumor costs one
//! addition per level. The tree gains a level when its leaves hold more than `leaf` rumors on
//! average. Peers can compare trees of different depths.
//!
//! # Parameters
//! - `leaf` (32): the maximum average number of rumors per leaf.
//! - The [common parameters](super#parameters) of anti-entropy.
//!
//! # Cost
//! Each node sends one message of 8 bytes (60 in JSON) per round if the sets are equal. Otherwise
//! an exchange of N rumors takes about log16(N / `leaf`) + 4 messages. Each difference costs 128
//! bytes per level, plus 8 bytes for each of `leaf` keys.
//!
//! # Fault tolerance
//! Tolerates message loss, partitions, kills and wiped storage.
//!
//! # References
//! - Merkle, CRYPTO 1987, for the tree.
//! - DeCandia et al., "Dynamo", SOSP 2007, section 4.7, for its use in anti-entropy.

use serde::{Deserialize, Serialize};

use super::hash::{mix, weight};
use super::listing::diff_keys;
use super::{AMONG, AntiEntropy, BATCH, Digest, DigestReply, FLOW, Flow, INTERVAL, PEER, Summary};
use crate::parameters::{ConfigError, Guarantees, Kind, Parameter, Settings};
use crate::strategy::{Context, NoRecord, Rumor, StrategyInfo, Wire, wire};

/// The Merkle tree digest. See the [module documentation](self).
#[derive(Clone, Debug)]
pub(crate) struct Merkle {
    /// The keys and rumors in each bucket of the last level, sorted by hashed key.
    leaves: Vec<Vec<(u64, Rumor)>>,
    count: usize,
    /// The hashes of the buckets of each level, starting at level 1.
    levels: Vec<Vec<u64>>,
    leaf_size: usize,
}

/// The number of children of each bucket.
const ARITY: u64 = 16;
/// The number of key bits that select a child.
const BITS_PER_LEVEL: u32 = 4;
/// The level at which each bucket is a single hashed key.
const MAX_DEPTH: u32 = u64::BITS / BITS_PER_LEVEL;

/// A digest of some buckets of one level. A bucket is identified by the common prefix of its
/// hashed keys.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum BucketDigest {
    /// The hashes of the 16 children of each bucket.
    #[serde(rename = "hashes")]
    Hashes {
        /// The level of the buckets. Level 0 is the whole set.
        level: u32,
        /// The prefixes of the buckets.
        #[serde(rename = "parts", with = "wire::keys")]
        buckets: Vec<u64>,
        /// The children's hashes, 16 per bucket.
        #[serde(with = "wire::keys")]
        hashes: Vec<u64>,
    },
    /// The keys in each bucket.
    #[serde(rename = "have")]
    Keys {
        /// The level of the buckets.
        level: u32,
        /// The prefixes of the buckets.
        #[serde(rename = "parts", with = "wire::keys")]
        buckets: Vec<u64>,
        /// The number of keys in each bucket.
        counts: Vec<u64>,
        /// The keys of all buckets, concatenated.
        #[serde(with = "wire::keys")]
        keys: Vec<u64>,
    },
}

/// Returns the bucket of `level` that contains a hashed key.
fn bucket_of(hashed_key: u64, level: u32) -> u64 {
    hashed_key
        .checked_shr(u64::BITS - BITS_PER_LEVEL * level)
        .unwrap_or(0)
}

impl Merkle {
    fn depth(&self) -> u32 {
        self.levels.len() as u32
    }

    fn add(&mut self, key: u64, rumor: Rumor) {
        let hashed_key = mix(key);
        let index = bucket_of(hashed_key, self.depth()) as usize;
        let leaf = &mut self.leaves[index];
        match leaf.binary_search_by_key(&hashed_key, |entry| mix(entry.0)) {
            Ok(index) => leaf[index] = (key, rumor),
            Err(index) => {
                leaf.insert(index, (key, rumor));
                self.count += 1;
            }
        }
        for (level, hashes) in (1..).zip(&mut self.levels) {
            let hash = &mut hashes[bucket_of(hashed_key, level) as usize];
            *hash = hash.wrapping_add(weight(key));
        }
        if self.count > self.leaf_size.saturating_mul(self.leaves.len())
            && self.depth() + 1 < MAX_DEPTH
        {
            let level = self.depth() + 1;
            let mut hashes = vec![0u64; 1 << (BITS_PER_LEVEL * level)];
            let mut leaves = vec![Vec::new(); hashes.len()];
            for &(key, rumor) in self.leaves.iter().flatten() {
                let index = bucket_of(mix(key), level) as usize;
                hashes[index] = hashes[index].wrapping_add(weight(key));
                leaves[index].push((key, rumor));
            }
            self.leaves = leaves;
            self.levels.push(hashes);
        }
    }

    /// Returns the keys and rumors in a bucket, sorted by hashed key.
    fn entries(&self, level: u32, bucket: u64) -> impl Iterator<Item = (u64, Rumor)> {
        // The peer's tree may have another depth, so the bucket is part of a leaf or many leaves.
        let extra_bits = BITS_PER_LEVEL * level.saturating_sub(self.depth());
        let missing_bits = BITS_PER_LEVEL * self.depth().saturating_sub(level);
        let leaves =
            &self.leaves[(bucket >> extra_bits << missing_bits) as usize..][..1 << missing_bits];
        let entries = leaves.iter().flatten().copied();
        entries.filter(move |entry| extra_bits == 0 || bucket_of(mix(entry.0), level) == bucket)
    }

    /// Returns the hash of a bucket.
    fn hash(&self, level: u32, bucket: u64) -> u64 {
        match level
            .checked_sub(1)
            .and_then(|index| self.levels.get(index as usize))
        {
            Some(hashes) => hashes[bucket as usize],
            None => {
                let keys = self.entries(level, bucket).map(|(key, _)| key);
                keys.collect::<Summary>().hash
            }
        }
    }

    /// Appends digests of `buckets` to the reply. Each message holds at most `batch` 64-bit words,
    /// or a single bucket.
    fn describe_buckets(
        &self,
        level: u32,
        buckets: &[u64],
        flow: Flow,
        batch: usize,
        out: &mut DigestReply<BucketDigest>,
    ) {
        if level < self.depth() {
            for chunk in buckets.chunks((batch / ARITY as usize).max(1)) {
                let level_hashes = &self.levels[level as usize];
                let mut hashes = Vec::with_capacity(chunk.len() * ARITY as usize);
                for bucket in chunk {
                    hashes.extend_from_slice(
                        &level_hashes[(bucket * ARITY) as usize..][..ARITY as usize],
                    );
                }
                let buckets = chunk.to_vec();
                let digest = BucketDigest::Hashes {
                    level,
                    buckets,
                    hashes,
                };
                out.digests.push((flow, digest));
            }
            return;
        }
        let (mut chunk, mut counts, mut keys) = (Vec::new(), Vec::new(), Vec::new());
        let mut bucket_keys = Vec::new();
        for &bucket in buckets {
            self.entries(level, bucket)
                .for_each(|(key, _)| bucket_keys.push(key));
            if !chunk.is_empty() && keys.len() + chunk.len() + bucket_keys.len() >= batch {
                let digest = BucketDigest::Keys {
                    level,
                    buckets: std::mem::take(&mut chunk),
                    counts: std::mem::take(&mut counts),
                    keys: std::mem::take(&mut keys),
                };
                out.digests.push((flow, digest));
            }
            chunk.push(bucket);
            counts.push(bucket_keys.len() as u64);
            keys.append(&mut bucket_keys);
        }
        if !chunk.is_empty() {
            let digest = BucketDigest::Keys {
                level,
                buckets: chunk,
                counts,
                keys,
            };
            out.digests.push((flow, digest));
        }
    }
}

impl Digest for Merkle {
    const INFO: StrategyInfo = StrategyInfo {
        name: "merkle",
        family: "anti-entropy",
        summary: "anti-entropy that descends a Merkle tree to find the differences",
        parameters: &[
            INTERVAL,
            FLOW,
            PEER,
            AMONG,
            BATCH,
            Parameter {
                name: "leaf",
                kind: Kind::Count,
                default: "32",
                summary: "average number of values per leaf above which the tree gains a level",
            },
        ],
        guarantees: Guarantees::ALL,
    };
    const ASK_FIRST: bool = true;

    type Config = usize;
    type Message = BucketDigest;
    type Record = NoRecord;

    fn configure(settings: &Settings) -> Result<usize, ConfigError> {
        Ok(settings.number("leaf"))
    }

    fn new(&leaf_size: &usize) -> Merkle {
        Merkle {
            leaves: vec![Vec::new()],
            count: 0,
            levels: Vec::new(),
            leaf_size,
        }
    }

    fn insert(&mut self, rumor: Rumor, _summary: Summary, cx: &mut Context<AntiEntropy<Self>>) {
        self.add(cx.key(rumor), rumor);
    }

    fn describe(
        &mut self,
        flow: Flow,
        _summary: Summary,
        cx: &mut Context<AntiEntropy<Self>>,
        out: &mut DigestReply<BucketDigest>,
    ) {
        self.describe_buckets(0, &[0], flow, cx.config().batch, out);
    }

    fn compare(
        &mut self,
        flow: Flow,
        remote: &BucketDigest,
        _summary: Summary,
        cx: &mut Context<AntiEntropy<Self>>,
        out: &mut DigestReply<BucketDigest>,
    ) {
        match remote {
            BucketDigest::Hashes {
                level,
                buckets,
                hashes,
            } => {
                let children = buckets
                    .iter()
                    .flat_map(|bucket| bucket * ARITY..(bucket + 1) * ARITY);
                let differing = children.zip(hashes);
                let differing =
                    differing.filter(|&(bucket, &hash)| self.hash(level + 1, bucket) != hash);
                let differing: Vec<u64> = differing.map(|(bucket, _)| bucket).collect();
                self.describe_buckets(
                    level + 1,
                    &differing,
                    flow.reversed(),
                    cx.config().batch,
                    out,
                );
            }
            BucketDigest::Keys {
                level,
                buckets,
                counts,
                keys,
            } => {
                let (mut rest, mut local) = (&keys[..], Vec::new());
                for (&bucket, &count) in buckets.iter().zip(counts) {
                    let (remote_keys, others) = rest.split_at(rest.len().min(count as usize));
                    rest = others;
                    let mut remote_keys = remote_keys.to_vec();
                    remote_keys.sort_unstable();
                    local.clear();
                    self.entries(*level, bucket)
                        .for_each(|entry| local.push(entry));
                    local.sort_unstable();
                    diff_keys(&remote_keys, &local, flow, out);
                }
            }
        }
    }
}

impl Wire for BucketDigest {
    /// Checks that every bucket exists in the tree.
    fn is_valid(&self) -> bool {
        let (level, buckets, levels) = match self {
            // The hashes belong to the next level, which must exist too.
            BucketDigest::Hashes { level, buckets, .. } => (*level, buckets, MAX_DEPTH - 1),
            BucketDigest::Keys { level, buckets, .. } => (*level, buckets, MAX_DEPTH),
        };
        level < levels
            && buckets
                .iter()
                .all(|bucket| bucket >> (BITS_PER_LEVEL * level) == 0)
    }
}

#[cfg(test)]
mod tests {
    use swelkie_protocol::Seed;

    use super::*;
    use crate::strategy::probe::PlainNames;
    use crate::testing::StrategyCluster;

    fn tree(keys: std::ops::Range<u64>, leaf_size: usize) -> Merkle {
        let mut tree = Merkle::new(&leaf_size);
        keys.for_each(|key| tree.add(key, Rumor(key as u32)));
        tree
    }

    #[test]
    fn bucket_hashes_are_independent_of_depth() {
        let (flat, deep) = (tree(0..3_000, 10_000), tree(0..3_000, 8));
        assert_eq!((flat.depth(), deep.depth()), (0, 3));
        for level in 0..5 {
            let mut count = 0;
            for bucket in 0..1 << (BITS_PER_LEVEL * level) {
                let keys: Vec<u64> = deep.entries(level, bucket).map(|(key, _)| key).collect();
                assert!(
                    keys.iter()
                        .all(|&key| super::bucket_of(mix(key), level) == bucket)
                );
                count += keys.len();
                let hash = keys.into_iter().collect::<Summary>().hash;
                assert_eq!(deep.hash(level, bucket), hash);
                assert_eq!(flat.hash(level, bucket), hash);
            }
            assert_eq!(count, 3_000);
        }
    }

    #[test]
    fn depth_grows_with_the_set() {
        for (count, depth) in [(0, 0), (32, 0), (33, 1), (512, 1), (513, 2), (20_000, 3)] {
            assert_eq!(tree(0..count, 32).depth(), depth, "{count}");
        }
    }

    #[test]
    fn reconciles_trees_of_different_depths() {
        for (local_count, remote_count) in [(3_000, 3), (3, 3_000), (0, 700), (520, 500)] {
            let mut cluster =
                StrategyCluster::<AntiEntropy<Merkle>>::from_spec("merkle:batch=10000", 2, Seed(3));
            (0..local_count).for_each(|rumor| cluster.broadcast(0, rumor));
            (0..remote_count).for_each(|rumor| cluster.broadcast(1, rumor * 5));
            cluster.exchange(0);
            let common = (0..remote_count)
                .filter(|rumor| rumor * 5 < local_count)
                .count() as u32;
            assert!(
                cluster.all_know(local_count + remote_count - common),
                "{local_count}, {remote_count}"
            );
        }
    }

    #[test]
    fn rejects_nonexistent_buckets() {
        let mut names = PlainNames::default();
        for text in [
            r#"{"type":"hashes","level":16,"parts":"","hashes":""}"#,
            r#"{"type":"hashes","level":15,"parts":"","hashes":""}"#,
            r#"{"type":"hashes","level":0,"parts":"AQAAAAAAAAA=","hashes":""}"#,
            r#"{"type":"have","level":99,"parts":"AQAAAAAAAAA=","counts":[1],"keys":""}"#,
            r#"{"type":"have","level":1,"parts":"EAAAAAAAAAA=","counts":[1],"keys":""}"#,
        ] {
            assert!(
                wire::decode::<BucketDigest>(text, &mut names).is_err(),
                "{text}"
            );
        }
    }
}
