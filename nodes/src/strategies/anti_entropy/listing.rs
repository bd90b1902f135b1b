//! Key lists: the exact digest, and the last step of more compact digests.

use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

use super::{AntiEntropy, Digest, DigestReply, Flow};
use crate::strategy::{Context, Rumor, Wire, wire};

/// An inclusive range of the key space.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct KeyRange {
    /// The first key.
    pub from: u64,
    /// The last key.
    pub to: u64,
}

impl KeyRange {
    /// The entire key space.
    pub(crate) const FULL: KeyRange = KeyRange {
        from: 0,
        to: u64::MAX,
    };

    /// Returns the node's keys and rumors in this range, sorted by key.
    pub(crate) fn entries<D: Digest>(self, cx: &Context<AntiEntropy<D>>) -> Vec<(u64, Rumor)> {
        let keyed = cx.known().map(|rumor| (cx.key(rumor), rumor));
        let mut entries: Vec<_> = keyed
            .filter(|&(key, _)| (self.from..=self.to).contains(&key))
            .collect();
        entries.sort_unstable();
        entries
    }

    /// Splits `entries`, which must be sorted, into chunks of at most `bound`. The ranges of the
    /// chunks partition this range.
    pub(crate) fn split(
        self,
        entries: &[(u64, Rumor)],
        bound: usize,
    ) -> impl Iterator<Item = (KeyRange, &[(u64, Rumor)])> {
        let chunks = entries.len().div_ceil(bound).max(1);
        let mut from = self.from;
        (0..chunks).map(move |index| {
            let chunk = &entries[index * bound..entries.len().min((index + 1) * bound)];
            let to = match chunk.last() {
                Some(&(key, _)) if index + 1 < chunks => key,
                _ => self.to,
            };
            let span = KeyRange { from, to };
            from = to.wrapping_add(1);
            (span, chunk)
        })
    }
}

impl Serialize for KeyRange {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        wire::keys::serialize(&[self.from, self.to], serializer)
    }
}

impl<'de> Deserialize<'de> for KeyRange {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<KeyRange, D::Error> {
        match wire::keys::deserialize(deserializer)?[..] {
            [from, to] => Ok(KeyRange { from, to }),
            ref keys => Err(de::Error::invalid_length(keys.len(), &"two keys")),
        }
    }
}

/// All of a node's keys in one range of the key space.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "have")]
pub(crate) struct Listing {
    /// The range that the list covers.
    pub span: KeyRange,
    /// The keys, in ascending order.
    #[serde(with = "wire::keys")]
    pub keys: Vec<u64>,
}

impl Listing {
    /// Returns all of the node's keys, in listings of at most `batch` keys.
    pub(crate) fn all<D: Digest>(cx: &Context<AntiEntropy<D>>) -> Vec<Listing> {
        let entries = KeyRange::FULL.entries(cx);
        let chunks = KeyRange::FULL.split(&entries, cx.config().batch);
        let listings = chunks.map(|(span, chunk)| Listing {
            span,
            keys: chunk.iter().map(|&(key, _)| key).collect(),
        });
        listings.collect()
    }

    /// Compares this listing from a peer with the node's set, and appends the differences to `out`.
    pub(crate) fn compare<D: Digest, M>(
        &self,
        flow: Flow,
        cx: &Context<AntiEntropy<D>>,
        out: &mut DigestReply<M>,
    ) {
        diff_keys(&self.keys, &self.span.entries(cx), flow, out);
    }
}

/// Appends the differences between two sorted key lists to `out`: the rumors that the peer lacks if
/// it pulls, and the keys that this node lacks if the peer pushes.
pub(super) fn diff_keys<M>(
    remote: &[u64],
    local: &[(u64, Rumor)],
    flow: Flow,
    out: &mut DigestReply<M>,
) {
    if flow.pull {
        let missing = local
            .iter()
            .filter(|(key, _)| remote.binary_search(key).is_err());
        out.missing.extend(missing.map(|&(_, rumor)| rumor));
    }
    if flow.push {
        let unknown = |key: &u64| local.binary_search_by_key(key, |&(key, _)| key).is_err();
        out.wanted.extend(remote.iter().copied().filter(unknown));
    }
}

impl Wire for Listing {
    fn is_valid(&self) -> bool {
        self.keys.is_sorted()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn split_partitions_range_into_bounded_chunks() {
        for count in [0, 1, 9, 10, 11, 95] {
            let entries: Vec<(u64, Rumor)> = (0..count)
                .map(|index| (index * 7 + 3, Rumor(index as u32)))
                .collect();
            let mut next = 0;
            let mut seen = Vec::new();
            for (span, chunk) in KeyRange::FULL.split(&entries, 10) {
                assert_eq!(span.from, next);
                assert!(chunk.len() <= 10);
                assert!(
                    chunk
                        .iter()
                        .all(|&(key, _)| span.from <= key && key <= span.to)
                );
                seen.extend_from_slice(chunk);
                next = span.to.wrapping_add(1);
            }
            assert_eq!(next, 0, "the last chunk should end at the last key");
            assert_eq!(seen, entries);
        }
    }

    #[test]
    fn diff_respects_the_flow() {
        let entries: Vec<(u64, Rumor)> = [2, 4, 6].map(|key| (key, Rumor(key as u32))).to_vec();
        for (flow, missing, wanted) in [
            (Flow::PUSH_PULL, vec![Rumor(2), Rumor(6)], vec![1, 9]),
            (Flow::PULL, vec![Rumor(2), Rumor(6)], vec![]),
            (Flow::PUSH, vec![], vec![1, 9]),
        ] {
            let mut out = DigestReply::<Listing>::default();
            diff_keys(&[1, 4, 9], &entries, flow, &mut out);
            assert_eq!((out.missing, out.wanted), (missing, wanted), "{flow:?}");
        }
    }
}
