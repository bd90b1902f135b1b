//! Unbiased sampling of peers, which reuses buffers to avoid allocations.
//!
//! The method depends on the sizes of the sample and of the population. For a population of at most
//! 64, a bit mask detects duplicates. A small sample of a larger population uses rejection sampling
//! and searches the short output list for duplicates. A large sample uses a partial Fisher-Yates
//! shuffle (Knuth, TAOCP 2, 3.4.2, Algorithm P). The shuffled array is reused, because any
//! permutation is a valid starting point.

use rand::Rng as _;
use swelkie_protocol::Rng;

use super::{Neighbors, Peer};

/// The largest population whose drawn peers fit in a bit mask.
const MAX_MASK_POPULATION: u32 = u64::BITS;
/// The largest sample that is drawn by rejection, which searches the sample for duplicates.
const MAX_REJECTION_SAMPLE: u32 = 32;

/// Reusable scratch memory for sampling.
#[derive(Clone, Debug, Default)]
pub struct Scratch {
    /// A permutation of `0..len`.
    permutation: Vec<u32>,
    /// The population that remains after exclusions.
    candidates: Vec<Peer>,
}

/// Returns a uniform integer in `0..bound` (Lemire, ACM TOMACS 29 (2019)). `bound` must be
/// positive.
#[inline]
pub(super) fn below(rng: &mut Rng, bound: u32) -> u32 {
    loop {
        let product = u64::from(rng.next_u32()) * u64::from(bound);
        let low = product as u32;

        // Try again if `low` is less than 2^32 mod `bound`, because those products would bias the
        // result. That remainder is less than `bound`, so the first comparison almost always avoids
        // the division.
        if low >= bound || low >= bound.wrapping_neg() % bound {
            return (product >> 32) as u32;
        }
    }
}

/// Appends `count` distinct random peers from `among` other than `except` to `out`, or all of those
/// peers if there are fewer.
pub(super) fn distinct(
    among: Neighbors,
    count: u32,
    except: Option<Peer>,
    rng: &mut Rng,
    scratch: &mut Scratch,
    out: &mut Vec<Peer>,
) {
    let except = except.filter(|&peer| among.contains(peer));
    let available = among.len() - u32::from(except.is_some());

    if count >= available {
        out.extend(among.iter().filter(|&peer| Some(peer) != except));
    } else if among.len() <= MAX_MASK_POPULATION {
        sample_with_mask(among, count, except, rng, out);
    } else if count <= MAX_REJECTION_SAMPLE.min(among.len() / 4) {
        // Rejection is cheap here, because at most a quarter of the random choices are duplicates.
        sample_by_rejection(among, count, except, rng, out);
    } else {
        sample_by_shuffle(among, count, except, rng, &mut scratch.permutation, out);
    }
}

/// Appends `count` distinct random peers from `among` that are not in `excluded` to `out`, or all
/// such peers if there are fewer. `excluded` must be sorted.
pub(super) fn distinct_excluding(
    among: Neighbors,
    count: u32,
    excluded: &[Peer],
    rng: &mut Rng,
    scratch: &mut Scratch,
    out: &mut Vec<Peer>,
) {
    let len = among.len();

    // Use rejection sampling if the sample is small and most of a large population is allowed. The
    // sample is then at most an eighth of the population, and so at most a quarter of the allowed
    // peers, which makes duplicates rare.
    let is_small_sample = count <= MAX_REJECTION_SAMPLE.min(len / 8);
    let is_mostly_allowed = excluded.len() <= len as usize / 2;
    if len > MAX_MASK_POPULATION && is_small_sample && is_mostly_allowed {
        sample_by_rejection_excluding(among, count, excluded, rng, out);
        return;
    }

    // Otherwise, list the allowed peers. The list is moved because `distinct` borrows `scratch`.
    let mut candidates = std::mem::take(&mut scratch.candidates);
    candidates.extend(
        among
            .iter()
            .filter(|peer| excluded.binary_search(peer).is_err()),
    );
    let allowed = Neighbors::Listed(&candidates);
    distinct(allowed, count, None, rng, scratch, out);

    candidates.clear();
    scratch.candidates = candidates;
}

/// Draws peers until `count` distinct ones that are not in `excluded` have been appended to `out`.
/// `excluded` must be sorted, and must leave at least `count` peers.
fn sample_by_rejection_excluding(
    among: Neighbors,
    count: u32,
    excluded: &[Peer],
    rng: &mut Rng,
    out: &mut Vec<Peer>,
) {
    let len = among.len();
    let first = out.len();
    while out.len() - first < count as usize {
        let peer = among.get(below(rng, len));
        if excluded.binary_search(&peer).is_err() && !out[first..].contains(&peer) {
            out.push(peer);
        }
    }
}

/// Samples from at most 64 peers, and tracks the drawn ones in a bit mask. `among` must contain at
/// least `count` peers other than `except`.
fn sample_with_mask(
    among: Neighbors,
    count: u32,
    except: Option<Peer>,
    rng: &mut Rng,
    out: &mut Vec<Peer>,
) {
    let mut indices = SmallIndices::new(rng.clone(), among.len());
    let mut taken = SmallSet::default();
    if let Some(index) = except.and_then(|peer| among.position(peer)) {
        taken.insert(index);
    }

    let sample = append_placeholders(out, count as usize);
    let mut filled = 0;
    while filled < sample.len() {
        let index = indices.draw();
        let is_new = taken.insert(index);

        // A duplicate does not advance `filled`, so the next candidate overwrites it. This avoids
        // an unpredictable branch.
        sample[filled] = among.get(index);
        filled += usize::from(is_new);
    }

    *rng = indices.rng;
}

/// A set of indices below [`MAX_MASK_POPULATION`].
#[derive(Default)]
struct SmallSet(u64);

impl SmallSet {
    /// Adds `index`. Returns `true` if it is new.
    fn insert(&mut self, index: u32) -> bool {
        let is_new = (self.0 >> index) & 1 == 0;
        self.0 |= 1 << index;
        is_new
    }
}

/// A source of uniform indices below a small bound. Each random word yields several indices.
struct SmallIndices {
    /// A copy of the generator, which unlike a reference can stay in registers.
    rng: Rng,
    bound: u32,
    /// The part of the last random word that has not been used, in its lowest bits.
    unused_bits: u64,
    /// The number of lanes in `unused_bits`.
    lanes_left: u32,
}

impl SmallIndices {
    /// The size of a *lane*, which is the part of a random word that yields one index.
    const LANE_BITS: u32 = 16;
    const LANE_MASK: u32 = (1 << Self::LANE_BITS) - 1;

    fn new(rng: Rng, bound: u32) -> SmallIndices {
        SmallIndices {
            rng,
            bound,
            unused_bits: 0,
            lanes_left: 0,
        }
    }

    /// Draws an index with Lemire's method, as in [`below`], from a lane instead of 32 bits.
    fn draw(&mut self) -> u32 {
        loop {
            let product = self.next_lane() * self.bound;
            let low = product & Self::LANE_MASK;
            if low >= self.bound || low >= (1 << Self::LANE_BITS) % self.bound {
                return product >> Self::LANE_BITS;
            }
        }
    }

    fn next_lane(&mut self) -> u32 {
        if self.lanes_left == 0 {
            self.unused_bits = self.rng.next_u64();
            self.lanes_left = u64::BITS / Self::LANE_BITS;
        }

        let lane = self.unused_bits as u32 & Self::LANE_MASK;
        self.unused_bits >>= Self::LANE_BITS;
        self.lanes_left -= 1;
        lane
    }
}

/// Appends `count` arbitrary peers to `out`, and returns them for the caller to overwrite.
fn append_placeholders(out: &mut Vec<Peer>, count: usize) -> &mut [Peer] {
    let first = out.len();
    // Extending by a fixed size compiles to a few stores, whereas `resize` is a function call.
    while out.len() < first + count {
        out.extend_from_slice(&[Peer(0); 8]);
    }
    out.truncate(first + count);
    &mut out[first..]
}

/// Draws a small sample of a large population by rejecting duplicates.
fn sample_by_rejection(
    among: Neighbors,
    count: u32,
    except: Option<Peer>,
    rng: &mut Rng,
    out: &mut Vec<Peer>,
) {
    // A local copy of the generator can stay in registers.
    let mut stream = rng.clone();
    let len = among.len();
    let first = out.len();
    out.reserve(count as usize);

    // The filter avoids most searches of `out`.
    let mut filter = PeerFilter::default();
    while out.len() - first < count as usize {
        let peer = among.get(below(&mut stream, len));
        let may_be_duplicate = filter.insert(peer);
        let is_duplicate = may_be_duplicate && out[first..].contains(&peer);
        if !is_duplicate && Some(peer) != except {
            out.push(peer);
        }
    }

    *rng = stream;
}

/// An approximate set of peers, which distinguishes them only by the low ten bits of their numbers.
#[derive(Default)]
struct PeerFilter([u64; 16]);

impl PeerFilter {
    /// Adds `peer`. Returns `true` if it may have been added before.
    fn insert(&mut self, peer: Peer) -> bool {
        let word = (peer.0 / u64::BITS) as usize % self.0.len();
        let bit = 1 << (peer.0 % u64::BITS);
        let was_set = self.0[word] & bit != 0;
        self.0[word] |= bit;
        was_set
    }
}

/// Draws a large sample with a Fisher-Yates shuffle that stops after `count` peers.
///
/// `among` must have at least `count` peers other than `except`. `permutation` holds indices into
/// `among`, and is reused between calls.
fn sample_by_shuffle(
    among: Neighbors,
    count: u32,
    except: Option<Peer>,
    rng: &mut Rng,
    permutation: &mut Vec<u32>,
    out: &mut Vec<Peer>,
) {
    // A local copy of the generator can stay in registers.
    let mut stream = rng.clone();
    let len = among.len();

    // The shuffle is uniform from any initial order, so only a change of length needs a reset.
    if permutation.len() != len as usize {
        permutation.clear();
        permutation.extend(0..len);
    }

    let mut remaining = count;
    let mut index = 0;
    while remaining > 0 {
        let chosen = index + below(&mut stream, len - index);
        permutation.swap(index as usize, chosen as usize);

        let peer = among.get(permutation[index as usize]);
        if Some(peer) != except {
            out.push(peer);
            remaining -= 1;
        }
        index += 1;
    }

    *rng = stream;
}

/// Appends each peer from `among` other than `except` to `out` with the given probability.
///
/// Skips over unselected peers, so the cost is proportional to the size of the sample (Batagelj &
/// Brandes, Phys. Rev. E 71 (2005) 036113, algorithm 1).
pub(super) fn bernoulli(
    among: Neighbors,
    probability: f64,
    except: Option<Peer>,
    rng: &mut Rng,
    out: &mut Vec<Peer>,
) {
    if probability <= 0.0 {
        return;
    }
    let len = u64::from(among.len());
    let log_miss_probability = libm::log1p(-probability.min(1.0));

    let mut index = 0u64;
    loop {
        // The number of peers before the next selected one has a geometric distribution.
        let uniform = positive_uniform(rng);
        if probability < 1.0 {
            let skipped = libm::log(uniform) / log_miss_probability;
            index = index.saturating_add(skipped as u64);
        }
        if index >= len {
            return;
        }

        let peer = among.get(index as u32);
        if Some(peer) != except {
            out.push(peer);
        }
        index += 1;
    }
}

/// Returns a uniform number in (0, 1], whose logarithm is always finite.
fn positive_uniform(rng: &mut Rng) -> f64 {
    const STEP: f64 = 1.0 / (1u64 << f64::MANTISSA_DIGITS) as f64;
    let mantissa = rng.next_u64() >> (u64::BITS - f64::MANTISSA_DIGITS);
    (mantissa + 1) as f64 * STEP
}

#[cfg(test)]
mod tests {
    use super::*;
    use swelkie_protocol::Seed;

    /// Returns the number of times that each of `len` peers is drawn in `rounds` samples.
    fn counts(len: u32, rounds: u32, mut draw: impl FnMut(Neighbors, &mut Vec<Peer>)) -> Vec<u32> {
        let me = Peer(len / 2);
        let among = Neighbors::Others {
            except: me,
            size: len + 1,
        };
        let mut counts = vec![0; len as usize + 1];
        let mut out = Vec::new();
        for _ in 0..rounds {
            out.clear();
            draw(among, &mut out);
            let mut seen = out.clone();
            seen.sort_unstable();
            seen.dedup();
            assert_eq!(seen.len(), out.len(), "a peer was drawn twice");
            for peer in &out {
                counts[peer.index()] += 1;
            }
        }
        assert_eq!(counts[me.index()], 0, "the node drew itself");
        counts.remove(me.index());
        counts
    }

    /// Asserts that `counts` pass a chi-squared test for uniformity. The statistic must be within
    /// six standard deviations of its mean, which is about the number of peers.
    fn assert_uniform(counts: &[u32], probability: f64, rounds: u32, label: &str) {
        let expected = f64::from(rounds) * probability;
        let variance = expected * (1.0 - probability);
        let sum: f64 = counts
            .iter()
            .map(|&count| libm::pow(f64::from(count) - expected, 2.0) / variance)
            .sum();
        let len = counts.len() as f64;
        let bound = 6.0 * (2.0 * len).sqrt();
        assert!(
            (sum - len).abs() < bound,
            "{label}: {sum} of {len} ± {bound}"
        );
    }

    #[test]
    fn distinct_is_uniform_for_every_method() {
        let mut rng = Seed(5).rng();
        let mut scratch = Scratch::default();
        for (len, count) in [
            (24, 7),
            (24, 23),
            (64, 3),
            (200, 12),
            (200, 150),
            (1000, 40),
        ] {
            let rounds = 20_000;
            let counts = counts(len, rounds, |among, out| {
                distinct(among, count, None, &mut rng, &mut scratch, out);
                assert_eq!(out.len(), count as usize);
            });
            let probability = f64::from(count) / f64::from(len);
            assert_uniform(&counts, probability, rounds, &format!("{count} of {len}"));
        }
    }

    #[test]
    fn bernoulli_matches_its_probability() {
        let mut rng = Seed(6).rng();
        for (len, probability) in [(24, 0.278), (1000, 0.01145), (10, 0.99), (50, 0.63)] {
            let rounds = 20_000;
            let counts = counts(len, rounds, |among, out| {
                bernoulli(among, probability, None, &mut rng, out);
            });
            assert_uniform(
                &counts,
                probability,
                rounds,
                &format!("{probability} of {len}"),
            );
        }
    }

    #[test]
    fn excluded_peers_are_never_drawn() {
        let mut rng = Seed(8).rng();
        let mut scratch = Scratch::default();
        for (len, count, excluded) in [(24u32, 4, 15), (24, 7, 20), (200, 12, 60), (200, 3, 190)] {
            let rounds = 20_000;
            // `counts` samples for the middle node. The lowest-numbered peers are excluded.
            let excluded_peers: Vec<Peer> = (0..excluded).map(Peer).collect();
            let available = len - excluded + u32::from(excluded > len / 2);
            let drawn = counts(len, rounds, |among, out| {
                distinct_excluding(among, count, &excluded_peers, &mut rng, &mut scratch, out);
                assert_eq!(out.len() as u32, count.min(available));
                assert!(out.iter().all(|peer| peer.0 >= excluded));
            });
            let allowed = &drawn[(len - available) as usize..];
            if count < available {
                let probability = f64::from(count) / f64::from(available);
                assert_uniform(
                    allowed,
                    probability,
                    rounds,
                    &format!("{count} of {available}"),
                );
            }
        }
    }

    #[test]
    fn sample_size_is_capped_by_eligible_peers() {
        let mut rng = Seed(7).rng();
        let mut scratch = Scratch::default();
        for len in [3u32, 24, 64, 65, 300] {
            let listed: Vec<Peer> = (0..len).map(Peer).collect();
            let among = Neighbors::Listed(&listed);
            for count in [0, 1, 2, len / 3, len - 2, len - 1, len, len + 5] {
                for except in [None, Some(Peer(1)), Some(Peer(9999))] {
                    let mut out = Vec::new();
                    distinct(among, count, except, &mut rng, &mut scratch, &mut out);
                    let available = len - u32::from(except == Some(Peer(1)));
                    assert_eq!(out.len() as u32, count.min(available));
                    assert!(except.is_none_or(|peer| !out.contains(&peer)));
                    out.clear();
                    bernoulli(among, 1.0, except, &mut rng, &mut out);
                    assert_eq!(out.len() as u32, available);
                    out.clear();
                    bernoulli(among, 0.0, except, &mut rng, &mut out);
                    assert!(out.is_empty());
                }
            }
        }
    }
}
