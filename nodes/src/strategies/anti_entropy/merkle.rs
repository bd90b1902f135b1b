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
//! Each rumor is identified by a 64-bit *key*. Hashed keys are uniformly distributed, so at level l
//! of the tree, their first 4·l bits split a set into 16^l buckets of about equal size. Each inner
//! node of the tree holds the hash of all keys below it, and an exchange descends only where the
//! hashes differ. Hashes are sums, so a new rumor costs one addition per level. The tree gains a
//! level when its leaves hold more than `leaf` rumors on average. Peers can compare trees of
//! different depths.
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
use super::{
    AMONG, AntiEntropy, BATCH, Digest, DigestReply, Entry, FLOW, Flow, INTERVAL, PEER, Summary,
};
use crate::parameters::{ConfigError, Guarantees, Kind, Parameter, Settings, TopologyUse};
use crate::strategy::{Context, NoRecord, Rumor, StrategyInfo, Wire, wire};

/// The Merkle tree digest. See the [module documentation](self).
#[derive(Clone, Debug)]
pub(crate) struct Merkle {
    /// The keys and rumors in each bucket of the last level, sorted by hashed key.
    leaves: Vec<Vec<Entry>>,
    /// The number of entries in all leaves.
    count: usize,
    /// The hashes of the buckets of each level, starting at level 1.
    levels: Vec<Vec<u64>>,
    /// The average number of entries per leaf above which the tree gains a level.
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
    #[serde(rename = "hashes")]
    Hashes(ChildHashes),
    #[serde(rename = "have")]
    Keys(BucketKeys),
}

/// The hashes of the 16 children of each of some buckets.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ChildHashes {
    /// The level of the buckets. Level 0 is the whole set.
    level: u32,
    /// The prefixes of the buckets.
    #[serde(rename = "parts", with = "wire::keys")]
    buckets: Vec<u64>,
    /// The children's hashes, 16 per bucket.
    #[serde(with = "wire::keys")]
    hashes: Vec<u64>,
}

/// The keys in each of some buckets.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct BucketKeys {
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
}

impl BucketKeys {
    fn new(level: u32) -> BucketKeys {
        BucketKeys {
            level,
            buckets: Vec::new(),
            counts: Vec::new(),
            keys: Vec::new(),
        }
    }

    fn push(&mut self, bucket: u64, keys: &[u64]) {
        self.buckets.push(bucket);
        self.counts.push(keys.len() as u64);
        self.keys.extend_from_slice(keys);
    }

    fn is_empty(&self) -> bool {
        self.buckets.is_empty()
    }

    /// Returns the number of 64-bit words that count toward the `batch` limit.
    fn words(&self) -> usize {
        self.buckets.len() + self.keys.len()
    }
}

/// Returns the bucket of `level` that contains a hashed key.
fn bucket_of(hashed_key: u64, level: u32) -> u64 {
    // At level 0, the shift is by all 64 bits, which overflows.
    hashed_key
        .checked_shr(u64::BITS - BITS_PER_LEVEL * level)
        .unwrap_or(0)
}

/// Returns `true` if each of `buckets` is the number of a bucket at `level`. `level` must be less
/// than `MAX_DEPTH`.
fn buckets_exist(level: u32, buckets: &[u64]) -> bool {
    let bucket_count = 1 << (BITS_PER_LEVEL * level);
    buckets.iter().all(|&bucket| bucket < bucket_count)
}

impl Merkle {
    fn depth(&self) -> u32 {
        self.levels.len() as u32
    }

    /// Inserts a rumor into its leaf, updates the hash of its bucket at every level, and adds a
    /// level if the leaves have become too large.
    ///
    /// Each rumor must be added only once, because every call adds the key's weight to the hashes.
    fn add(&mut self, key: u64, rumor: Rumor) {
        let hashed_key = mix(key);
        let entry = Entry { key, rumor };

        let leaf_index = bucket_of(hashed_key, self.depth()) as usize;
        let leaf = &mut self.leaves[leaf_index];
        match leaf.binary_search_by_key(&hashed_key, |other| mix(other.key)) {
            // Two different rumors have the same key, which happens only by a hash collision.
            Ok(position) => leaf[position] = entry,
            Err(position) => {
                leaf.insert(position, entry);
                self.count += 1;
            }
        }

        for (level, hashes) in (1..).zip(&mut self.levels) {
            let hash = &mut hashes[bucket_of(hashed_key, level) as usize];
            *hash = hash.wrapping_add(weight(key));
        }

        let capacity = self.leaf_size.saturating_mul(self.leaves.len());
        if self.count > capacity && self.depth() + 1 < MAX_DEPTH {
            self.add_level();
        }
    }

    /// Splits each leaf into 16. The new leaves are sorted, because the old ones were.
    fn add_level(&mut self) {
        let level = self.depth() + 1;
        let bucket_count = 1 << (BITS_PER_LEVEL * level);
        let mut hashes = vec![0u64; bucket_count];
        let mut leaves = vec![Vec::new(); bucket_count];

        for &entry in self.leaves.iter().flatten() {
            let index = bucket_of(mix(entry.key), level) as usize;
            hashes[index] = hashes[index].wrapping_add(weight(entry.key));
            leaves[index].push(entry);
        }

        self.leaves = leaves;
        self.levels.push(hashes);
    }

    /// Returns the keys and rumors in a bucket, sorted by hashed key.
    fn entries(&self, level: u32, bucket: u64) -> impl Iterator<Item = Entry> {
        // The peer's tree may have another depth, so the bucket may be part of one leaf, or span
        // many leaves.
        let is_part_of_leaf = level > self.depth();
        let shift = BITS_PER_LEVEL * level.abs_diff(self.depth());
        let leaves = if is_part_of_leaf {
            let leaf = (bucket >> shift) as usize;
            leaf..leaf + 1
        } else {
            (bucket << shift) as usize..((bucket + 1) << shift) as usize
        };

        self.leaves[leaves]
            .iter()
            .flatten()
            .copied()
            .filter(move |entry| !is_part_of_leaf || bucket_of(mix(entry.key), level) == bucket)
    }

    /// Returns the hash of a bucket.
    fn hash(&self, level: u32, bucket: u64) -> u64 {
        if (1..=self.depth()).contains(&level) {
            return self.levels[level as usize - 1][bucket as usize];
        }

        // Compute the hash from the entries. Only levels 1 to `depth` have stored hashes, and the
        // peer's tree may be deeper.
        let summary: Summary = self.entries(level, bucket).map(|entry| entry.key).collect();
        summary.hash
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
        // Buckets above the leaves are described by the hashes of their children. At or below the
        // leaves there are no such hashes, so the keys are listed.
        if level < self.depth() {
            let buckets_per_message = (batch / ARITY as usize).max(1);
            for chunk in buckets.chunks(buckets_per_message) {
                let hashes = self.child_hashes(level, chunk);
                out.digests.push((flow, BucketDigest::Hashes(hashes)));
            }
        } else {
            for keys in self.list_keys(level, buckets, batch) {
                out.digests.push((flow, BucketDigest::Keys(keys)));
            }
        }
    }

    /// Returns the hashes of the children of `buckets`, which must not be leaves.
    fn child_hashes(&self, level: u32, buckets: &[u64]) -> ChildHashes {
        // `levels` starts at level 1, so this is the level below the buckets.
        let children = &self.levels[level as usize];
        let arity = ARITY as usize;

        let mut hashes = Vec::with_capacity(buckets.len() * arity);
        for &bucket in buckets {
            let first = bucket as usize * arity;
            hashes.extend_from_slice(&children[first..first + arity]);
        }
        ChildHashes {
            level,
            buckets: buckets.to_vec(),
            hashes,
        }
    }

    /// Returns the keys in `buckets`, in messages of at most `batch` words or a single bucket.
    fn list_keys(&self, level: u32, buckets: &[u64], batch: usize) -> Vec<BucketKeys> {
        let mut messages = Vec::new();
        let mut current = BucketKeys::new(level);
        let mut keys = Vec::new();

        for &bucket in buckets {
            keys.clear();
            keys.extend(self.entries(level, bucket).map(|entry| entry.key));

            if !current.is_empty() && current.words() + keys.len() >= batch {
                messages.push(current);
                current = BucketKeys::new(level);
            }
            current.push(bucket, &keys);
        }

        if !current.is_empty() {
            messages.push(current);
        }
        messages
    }

    /// Returns the children whose hashes differ between the peer's tree and this one.
    fn differing_children(&self, remote: &ChildHashes) -> Vec<u64> {
        remote
            .buckets
            .iter()
            .flat_map(|bucket| bucket * ARITY..(bucket + 1) * ARITY)
            .zip(&remote.hashes)
            .filter(|&(child, &hash)| self.hash(remote.level + 1, child) != hash)
            .map(|(child, _)| child)
            .collect()
    }

    /// Compares the peer's keys with this tree's, and appends the differences to `out`.
    fn compare_keys(&self, remote: &BucketKeys, flow: Flow, out: &mut DigestReply<BucketDigest>) {
        let mut unread = remote.keys.as_slice();
        let mut local = Vec::new();

        for (&bucket, &count) in remote.buckets.iter().zip(&remote.counts) {
            // The counts of a malformed message may exceed its keys.
            let (keys, rest) = unread.split_at(unread.len().min(count as usize));
            unread = rest;

            // Buckets are sorted by hashed key, but `diff_keys` needs both sides sorted by key.
            let mut remote_keys = keys.to_vec();
            remote_keys.sort_unstable();
            local.clear();
            local.extend(self.entries(remote.level, bucket));
            local.sort_unstable();

            diff_keys(&remote_keys, &local, flow, out);
        }
    }
}

impl Digest for Merkle {
    const INFO: StrategyInfo = StrategyInfo {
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
        topology: TopologyUse::ByParameter,
        guarantees: Some(Guarantees::ALL),
    };
    const ASK_FIRST: bool = true;

    /// The maximum average number of rumors per leaf.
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
        // Level 0 has a single bucket, which is the whole set.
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
            BucketDigest::Hashes(hashes) => {
                let differing = self.differing_children(hashes);
                let batch = cx.config().batch;
                self.describe_buckets(hashes.level + 1, &differing, flow.reversed(), batch, out);
            }
            BucketDigest::Keys(keys) => self.compare_keys(keys, flow, out),
        }
    }
}

impl Wire for BucketDigest {
    /// Checks that the level and the buckets are possible in some tree. The receiver's own tree may
    /// be shallower.
    fn is_valid(&self) -> bool {
        match self {
            // The hashes belong to the next level, which must exist too.
            BucketDigest::Hashes(ChildHashes { level, buckets, .. }) => {
                *level < MAX_DEPTH - 1 && buckets_exist(*level, buckets)
            }
            BucketDigest::Keys(BucketKeys { level, buckets, .. }) => {
                *level < MAX_DEPTH && buckets_exist(*level, buckets)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use swelkie_protocol::Seed;
    use swelkie_testing::test_size;

    use super::*;
    use crate::strategy::probe::PlainNames;
    use crate::testing::StrategyCluster;

    fn tree(keys: std::ops::Range<u64>, leaf_size: usize) -> Merkle {
        let mut tree = Merkle::new(&leaf_size);
        for key in keys {
            tree.add(key, Rumor(key as u32));
        }
        tree
    }

    #[test]
    fn bucket_hashes_are_independent_of_depth() {
        let flat = tree(0..3_000, 10_000);
        let deep = tree(0..3_000, 8);
        assert_eq!((flat.depth(), deep.depth()), (0, 3));
        for level in 0..test_size(4, 5) {
            let mut count = 0;
            for bucket in 0..1 << (BITS_PER_LEVEL * level) {
                let keys: Vec<u64> = deep.entries(level, bucket).map(|entry| entry.key).collect();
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
            for rumor in 0..local_count {
                cluster.broadcast(0, rumor);
            }
            for rumor in 0..remote_count {
                cluster.broadcast(1, rumor * 5);
            }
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
