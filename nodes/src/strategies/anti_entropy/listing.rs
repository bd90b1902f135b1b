//! Exact lists of keys (the 64-bit hashes of rumors), and their comparison. Such a list is the
//! whole digest of `full-set`, and the last step of the Merkle tree's exchange.

use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

use super::{AntiEntropy, Digest, DigestReply, Flow};
use crate::strategy::{Context, Rumor, Wire, wire};

/// A rumor with its key. Entries are ordered by key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Entry {
    pub key: u64,
    pub rumor: Rumor,
}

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
    pub(crate) fn entries<D: Digest>(self, cx: &Context<AntiEntropy<D>>) -> Vec<Entry> {
        let mut entries: Vec<Entry> = cx
            .known()
            .map(|rumor| Entry {
                key: cx.key(rumor),
                rumor,
            })
            .filter(|entry| (self.from..=self.to).contains(&entry.key))
            .collect();
        entries.sort_unstable();
        entries
    }

    /// Splits `items`, which must be sorted by `key`, into chunks of at most `bound`. The ranges of
    /// the chunks partition this range, so there is one empty chunk if there are no items.
    pub(crate) fn split<T>(
        self,
        items: &[T],
        bound: usize,
        key: impl Fn(&T) -> u64,
    ) -> impl Iterator<Item = (KeyRange, &[T])> {
        let chunk_count = items.len().div_ceil(bound).max(1);
        let mut from = self.from;

        (0..chunk_count).map(move |index| {
            let start = index * bound;
            let end = items.len().min(start + bound);

            // The last chunk extends to the end of the range, so that the chunks cover every key.
            let is_last = index + 1 == chunk_count;
            let to = if is_last {
                self.to
            } else {
                key(&items[end - 1])
            };

            let span = KeyRange { from, to };
            // The addition wraps after a chunk that ends at the largest key.
            from = to.wrapping_add(1);
            (span, &items[start..end])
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
        KeyRange::FULL
            .split(&entries, cx.config().batch, |entry| entry.key)
            .map(|(span, chunk)| Listing {
                span,
                keys: chunk.iter().map(|entry| entry.key).collect(),
            })
            .collect()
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
pub(super) fn diff_keys<M>(remote: &[u64], local: &[Entry], flow: Flow, out: &mut DigestReply<M>) {
    if flow.pull {
        for entry in local {
            if remote.binary_search(&entry.key).is_err() {
                out.missing.push(entry.rumor);
            }
        }
    }
    if flow.push {
        for key in remote {
            if local.binary_search_by_key(key, |entry| entry.key).is_err() {
                out.wanted.push(*key);
            }
        }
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
            let entries: Vec<u64> = (0..count).map(|index| index * 7 + 3).collect();
            let mut next = 0;
            let mut seen = Vec::new();
            for (span, chunk) in KeyRange::FULL.split(&entries, 10, |&key| key) {
                assert_eq!(span.from, next);
                assert!(chunk.len() <= 10);
                assert!(chunk.iter().all(|&key| span.from <= key && key <= span.to));
                seen.extend_from_slice(chunk);
                next = span.to.wrapping_add(1);
            }
            assert_eq!(next, 0, "the last chunk should end at the last key");
            assert_eq!(seen, entries);
        }
    }

    #[test]
    fn diff_respects_the_flow() {
        let entries = [2, 4, 6].map(|key| Entry {
            key,
            rumor: Rumor(key as u32),
        });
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
