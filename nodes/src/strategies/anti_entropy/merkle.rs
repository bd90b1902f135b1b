//! Anti-entropy down a hash tree.
//!
//! ```text
//!   A ── what do you have? mine hashes to h ──► B     equal: silence
//!   A ◄──── hashes of the 16 parts of B's ───── B
//!   A ── of the parts that differ the hashes ─► B     …, each step to 16 times smaller
//!   A    of their 16 parts                            parts, until they are small
//!   A ◄─────── all keys in those parts ──────── B
//!   A ──────── what B lacks; I lack … ────────► B
//!   A ◄──────────── what A lacks ────────────── B
//! ```
//!
//! - Idea: hashed keys are spread evenly, so their first 4·l bits cut a set into 16^l parts
//!   of about the same size; a tree over the parts has in each inner node the hash of all
//!   below. Only where hashes differ there is something to find. Hashes are sums, so a
//!   rumor more costs an addition per level. The tree grows a level as soon as its leaves
//!   have more than `leaf` rumors on average, so its depth follows the size of the set;
//!   peers' trees need not be equally deep.
//! - Source: Merkle, CRYPTO 1987, for the tree; DeCandia et al., "Dynamo", SOSP 2007,
//!   section 4.7, for anti-entropy with it.
//! - Parameters: `leaf` (32); `interval` (100ms), `flow` (push-pull), `peer` (random),
//!   `among` (others), `batch` (1000), as in [`anti_entropy`](super).
//! - Cost: per node and round one message of 8 bytes (60 in JSON) if sets are equal;
//!   otherwise about log16(N / `leaf`) + 4 messages, and per difference 128 bytes a level
//!   and 8 bytes for each of `leaf` keys.
//! - Survives loss, cuts, kills and wiped stores.

use serde::{Deserialize, Serialize};

use super::hash::{mix, weight};
use super::listing::differences;
use super::{AMONG, BATCH, Digest, DigestReply, Entropy, FLOW, Flow, INTERVAL, PEER, Summary};
use crate::parameters::{ConfigError, Kind, Parameter, Promises, Settings};
use crate::strategy::{About, Context, NoRecord, Rumor, Wire, wire};

/// The digest that is a tree of hashes. See the module.
#[derive(Clone, Debug)]
pub struct Merkle {
    /// What the node has in each part of the last level, by hashed key.
    leaves: Vec<Vec<(u64, Rumor)>>,
    count: usize,
    /// The hashes of all parts, from level 1 on.
    levels: Vec<Vec<u64>>,
    leaf: usize,
}

/// A part has so many parts on the next level.
const PARTS: u64 = 16;
/// The bits that tell them apart.
const BITS: u32 = 4;
/// Parts of this level are single hashed keys.
const DEEPEST: u32 = u64::BITS / BITS;

/// What is said of some parts of one level; a part is the bits its hashed keys begin with.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Parts {
    /// The hashes of each one's 16 parts.
    #[serde(rename = "hashes")]
    Hashes {
        /// Their level, 0 for the whole set.
        level: u32,
        /// Which ones.
        #[serde(with = "wire::keys")]
        parts: Vec<u64>,
        /// 16 each.
        #[serde(with = "wire::keys")]
        hashes: Vec<u64>,
    },
    /// The keys in each one.
    #[serde(rename = "have")]
    Keys {
        /// Their level.
        level: u32,
        /// Which ones.
        #[serde(with = "wire::keys")]
        parts: Vec<u64>,
        /// How many keys are in each.
        counts: Vec<u64>,
        /// One part's after the other's.
        #[serde(with = "wire::keys")]
        keys: Vec<u64>,
    },
}

/// The part of a level that a hashed key is in.
fn part(spot: u64, level: u32) -> u64 {
    spot.checked_shr(u64::BITS - BITS * level).unwrap_or(0)
}

impl Merkle {
    fn depth(&self) -> u32 {
        self.levels.len() as u32
    }

    fn add(&mut self, key: u64, rumor: Rumor) {
        let spot = mix(key);
        let at = part(spot, self.depth()) as usize;
        let leaf = &mut self.leaves[at];
        match leaf.binary_search_by_key(&spot, |own| mix(own.0)) {
            Ok(at) => leaf[at] = (key, rumor),
            Err(at) => {
                leaf.insert(at, (key, rumor));
                self.count += 1;
            }
        }
        for (level, hashes) in (1..).zip(&mut self.levels) {
            let hash = &mut hashes[part(spot, level) as usize];
            *hash = hash.wrapping_add(weight(key));
        }
        if self.count > self.leaf.saturating_mul(self.leaves.len()) && self.depth() + 1 < DEEPEST {
            let level = self.depth() + 1;
            let mut hashes = vec![0u64; 1 << (BITS * level)];
            let mut leaves = vec![Vec::new(); hashes.len()];
            for &(key, rumor) in self.leaves.iter().flatten() {
                let at = part(mix(key), level) as usize;
                hashes[at] = hashes[at].wrapping_add(weight(key));
                leaves[at].push((key, rumor));
            }
            self.leaves = leaves;
            self.levels.push(hashes);
        }
    }

    /// What is in a part, by hashed key.
    fn within(&self, level: u32, which: u64) -> impl Iterator<Item = (u64, Rumor)> {
        // A peer's tree may be deeper or flatter: the part is some of one leaf, or whole leaves.
        let deeper = BITS * level.saturating_sub(self.depth());
        let flatter = BITS * self.depth().saturating_sub(level);
        let leaves = &self.leaves[(which >> deeper << flatter) as usize..][..1 << flatter];
        let all = leaves.iter().flatten().copied();
        all.filter(move |own| deeper == 0 || part(mix(own.0), level) == which)
    }

    /// The hash of a part.
    fn hash(&self, level: u32, part: u64) -> u64 {
        match level
            .checked_sub(1)
            .and_then(|at| self.levels.get(at as usize))
        {
            Some(hashes) => hashes[part as usize],
            None => {
                let keys = self.within(level, part).map(|(key, _)| key);
                keys.collect::<Summary>().hash
            }
        }
    }

    /// Says what there is in these parts, in messages of at most `batch` words or one part.
    fn describe(
        &self,
        level: u32,
        parts: &[u64],
        flow: Flow,
        batch: usize,
        out: &mut DigestReply<Parts>,
    ) {
        if level < self.depth() {
            for some in parts.chunks((batch / PARTS as usize).max(1)) {
                let known = &self.levels[level as usize];
                let mut hashes = Vec::with_capacity(some.len() * PARTS as usize);
                for part in some {
                    hashes.extend_from_slice(&known[(part * PARTS) as usize..][..PARTS as usize]);
                }
                let parts = some.to_vec();
                let said = Parts::Hashes {
                    level,
                    parts,
                    hashes,
                };
                out.says.push((flow, said));
            }
            return;
        }
        let (mut some, mut counts, mut keys) = (Vec::new(), Vec::new(), Vec::new());
        let mut own = Vec::new();
        for &part in parts {
            self.within(level, part).for_each(|(key, _)| own.push(key));
            if !some.is_empty() && keys.len() + some.len() + own.len() >= batch {
                let said = Parts::Keys {
                    level,
                    parts: std::mem::take(&mut some),
                    counts: std::mem::take(&mut counts),
                    keys: std::mem::take(&mut keys),
                };
                out.says.push((flow, said));
            }
            some.push(part);
            counts.push(own.len() as u64);
            keys.append(&mut own);
        }
        if !some.is_empty() {
            let said = Parts::Keys {
                level,
                parts: some,
                counts,
                keys,
            };
            out.says.push((flow, said));
        }
    }
}

impl Digest for Merkle {
    const ABOUT: About = About {
        name: "merkle",
        family: "anti-entropy",
        summary: "compares a hash tree with a peer's, from the root down to what differs",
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
                summary: "the tree grows a level when its leaves have more rumors on average",
            },
        ],
        promises: Promises::ALL,
    };
    const ASKS: bool = true;

    type Config = usize;
    type Message = Parts;
    type Record = NoRecord;

    fn configure(settings: &Settings) -> Result<usize, ConfigError> {
        Ok(settings.number("leaf"))
    }

    fn new(&leaf: &usize) -> Merkle {
        Merkle {
            leaves: vec![Vec::new()],
            count: 0,
            levels: Vec::new(),
            leaf,
        }
    }

    fn insert(&mut self, rumor: Rumor, _own: Summary, cx: &mut Context<Entropy<Self>>) {
        self.add(cx.key(rumor), rumor);
    }

    fn reveal(
        &mut self,
        flow: Flow,
        _own: Summary,
        cx: &mut Context<Entropy<Self>>,
        out: &mut DigestReply<Parts>,
    ) {
        self.describe(0, &[0], flow, cx.config().batch, out);
    }

    fn compare(
        &mut self,
        flow: Flow,
        theirs: &Parts,
        _own: Summary,
        cx: &mut Context<Entropy<Self>>,
        out: &mut DigestReply<Parts>,
    ) {
        match theirs {
            Parts::Hashes {
                level,
                parts,
                hashes,
            } => {
                let below = parts
                    .iter()
                    .flat_map(|part| part * PARTS..(part + 1) * PARTS);
                let differ = below.zip(hashes);
                let differ = differ.filter(|&(part, &hash)| self.hash(level + 1, part) != hash);
                let differ: Vec<u64> = differ.map(|(part, _)| part).collect();
                self.describe(level + 1, &differ, flow.turned(), cx.config().batch, out);
            }
            Parts::Keys {
                level,
                parts,
                counts,
                keys,
            } => {
                let (mut rest, mut own) = (&keys[..], Vec::new());
                for (&part, &count) in parts.iter().zip(counts) {
                    let (listed, others) = rest.split_at(rest.len().min(count as usize));
                    rest = others;
                    let mut listed = listed.to_vec();
                    listed.sort_unstable();
                    own.clear();
                    self.within(*level, part).for_each(|one| own.push(one));
                    own.sort_unstable();
                    differences(&listed, &own, flow, out);
                }
            }
        }
    }
}

impl Wire for Parts {
    /// Checks that every part exists in the tree.
    fn is_valid(&self) -> bool {
        let (level, parts, levels) = match self {
            // The hashes belong to the next level, which must exist too.
            Parts::Hashes { level, parts, .. } => (*level, parts, DEEPEST - 1),
            Parts::Keys { level, parts, .. } => (*level, parts, DEEPEST),
        };
        level < levels && parts.iter().all(|part| part >> (BITS * level) == 0)
    }
}

#[cfg(test)]
mod tests {
    use swelkie_protocol::Seed;

    use super::*;
    use crate::strategy::probe::Plain;
    use crate::testing::StrategyCluster;

    fn tree(keys: std::ops::Range<u64>, leaf: usize) -> Merkle {
        let mut tree = Merkle::new(&leaf);
        keys.for_each(|key| tree.add(key, Rumor(key as u32)));
        tree
    }

    #[test]
    fn every_part_has_the_hash_of_what_is_in_it_however_deep_the_tree_is() {
        let (flat, deep) = (tree(0..3_000, 10_000), tree(0..3_000, 8));
        assert_eq!((flat.depth(), deep.depth()), (0, 3));
        for level in 0..5 {
            let mut count = 0;
            for part in 0..1 << (BITS * level) {
                let keys: Vec<u64> = deep.within(level, part).map(|(key, _)| key).collect();
                assert!(keys.iter().all(|&key| super::part(mix(key), level) == part));
                count += keys.len();
                let hash = keys.into_iter().collect::<Summary>().hash;
                assert_eq!(deep.hash(level, part), hash);
                assert_eq!(flat.hash(level, part), hash);
            }
            assert_eq!(count, 3_000);
        }
    }

    #[test]
    fn trees_grow_with_their_sets_and_leaves_stay_small() {
        for (count, depth) in [(0, 0), (32, 0), (33, 1), (512, 1), (513, 2), (20_000, 3)] {
            assert_eq!(tree(0..count, 32).depth(), depth, "{count}");
        }
    }

    #[test]
    fn trees_of_different_depth_find_what_differs() {
        for (here, there) in [(3_000, 3), (3, 3_000), (0, 700), (520, 500)] {
            let mut cluster =
                StrategyCluster::<Entropy<Merkle>>::from_spec("merkle:batch=10000", 2, Seed(3));
            (0..here).for_each(|rumor| cluster.broadcast(0, rumor));
            (0..there).for_each(|rumor| cluster.broadcast(1, rumor * 5));
            cluster.exchange(0);
            let both = (0..there).filter(|rumor| rumor * 5 < here).count() as u32;
            assert!(cluster.all_know(here + there - both), "{here}, {there}");
        }
    }

    #[test]
    fn messages_that_name_no_part_are_not_read() {
        let mut names = Plain::default();
        for text in [
            r#"{"type":"hashes","level":16,"parts":"","hashes":""}"#,
            r#"{"type":"hashes","level":15,"parts":"","hashes":""}"#,
            r#"{"type":"hashes","level":0,"parts":"AQAAAAAAAAA=","hashes":""}"#,
            r#"{"type":"have","level":99,"parts":"AQAAAAAAAAA=","counts":[1],"keys":""}"#,
            r#"{"type":"have","level":1,"parts":"EAAAAAAAAAA=","counts":[1],"keys":""}"#,
        ] {
            assert!(wire::decode::<Parts>(text, &mut names).is_err(), "{text}");
        }
    }
}
