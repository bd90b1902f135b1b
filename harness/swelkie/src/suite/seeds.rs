//! The seeds with which a test of a suite runs, and the compact formatting of lists of seeds.

use std::collections::BTreeSet;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::Stress;

/// The seeds with which a test runs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Seeds {
    /// An explicit list of seeds.
    List(Vec<u64>),
    /// Consecutive seeds.
    Consecutive {
        /// The first seed.
        first: u64,
        /// The number of seeds, or `None` to continue until time runs out.
        count: Option<u64>,
        /// The wall time after which no further seeds are started.
        duration: Option<Duration>,
    },
    /// Seeds that always run, followed by consecutive seeds above them.
    Extended {
        /// The seeds that always run. Their number is finite.
        pinned: Box<Seeds>,
        /// The limits, which count the pinned seeds too.
        stress: Stress,
    },
}

impl Seeds {
    /// Returns the seed at `index`, if it exists.
    #[must_use]
    pub fn get(&self, index: u64) -> Option<u64> {
        match self {
            Seeds::List(seeds) => seeds.get(usize::try_from(index).ok()?).copied(),
            Seeds::Consecutive { first, count, .. } => {
                let is_in_range = count.is_none_or(|count| index < count);
                is_in_range.then(|| first.wrapping_add(index))
            }
            Seeds::Extended { pinned, .. } => {
                let Some(offset) = index.checked_sub(self.pinned_count()) else {
                    return pinned.get(index);
                };
                let is_in_range = self.count().is_none_or(|count| index < count);
                is_in_range.then(|| pinned.next_unused().wrapping_add(offset))
            }
        }
    }

    /// Returns the index of `seed`, which must be one of these seeds.
    pub(crate) fn position(&self, seed: u64) -> Option<u64> {
        match self {
            Seeds::List(seeds) => Some(seeds.iter().position(|&listed| listed == seed)? as u64),
            Seeds::Consecutive { first, .. } => Some(seed.wrapping_sub(*first)),
            // Further seeds are above the pinned ones.
            Seeds::Extended { pinned, .. } => match seed.checked_sub(pinned.next_unused()) {
                Some(offset) => Some(offset.saturating_add(self.pinned_count())),
                None => pinned.position(seed),
            },
        }
    }

    /// Returns the number of seeds at the start that run even if the [duration](Self::duration) has
    /// passed.
    pub(super) fn pinned_count(&self) -> u64 {
        match self {
            Seeds::Extended { pinned, .. } => pinned.count().unwrap_or(0),
            Seeds::List(_) | Seeds::Consecutive { .. } => 0,
        }
    }

    /// Returns the seed above the highest of a finite number of seeds.
    fn next_unused(&self) -> u64 {
        let highest = match self {
            Seeds::List(seeds) => seeds.iter().copied().max(),
            _ => self
                .count()
                .and_then(|count| self.get(count.checked_sub(1)?)),
        };
        highest.map_or(0, |seed| seed.wrapping_add(1))
    }

    /// Returns the number of seeds, or `None` if it is limited only by time.
    #[must_use]
    pub fn count(&self) -> Option<u64> {
        match self {
            Seeds::List(seeds) => Some(seeds.len() as u64),
            Seeds::Consecutive { count, .. } => *count,
            Seeds::Extended { stress, .. } => Some(stress.count?.max(self.pinned_count())),
        }
    }

    /// Returns the wall time after which no further seeds are started, if any.
    #[must_use]
    pub fn duration(&self) -> Option<Duration> {
        match self {
            Seeds::List(_) => None,
            Seeds::Consecutive { duration, .. } => *duration,
            Seeds::Extended { stress, .. } => stress.duration,
        }
    }
}

/// Formats seeds compactly, such as `4, 19, 33` or `1…20, 31`. Long lists are truncated.
#[must_use]
pub fn format_seeds(seeds: impl IntoIterator<Item = u64>) -> String {
    /// The maximum number of ranges listed.
    const MAX_RANGES: usize = 8;

    let ranges = SeedRange::group(seeds);
    let (listed, unlisted) = ranges.split_at(ranges.len().min(MAX_RANGES));
    let items: Vec<String> = listed.iter().flat_map(SeedRange::items).collect();

    match unlisted.iter().map(SeedRange::count).sum::<u64>() {
        0 => items.join(", "),
        rest => format!("{} and {rest} more", items.join(", ")),
    }
}

/// Formats seeds for a table cell, which is shorter than [`format_seeds`]: `1…20, 31, 40, 52, …`.
pub(super) fn format_seeds_briefly(seeds: impl IntoIterator<Item = u64>) -> String {
    /// The maximum number of seeds, or ranges of seeds, listed.
    const MAX_ITEMS: usize = 4;

    let ranges = SeedRange::group(seeds);
    let mut items = ranges.iter().flat_map(SeedRange::items);
    let mut listed: Vec<String> = items.by_ref().take(MAX_ITEMS).collect();
    if items.next().is_some() {
        listed.push("…".to_owned());
    }
    listed.join(", ")
}

/// An inclusive range of consecutive seeds.
struct SeedRange {
    first: u64,
    last: u64,
}

impl SeedRange {
    /// Groups the distinct `seeds` into maximal ranges, in ascending order.
    fn group(seeds: impl IntoIterator<Item = u64>) -> Vec<SeedRange> {
        let mut ranges: Vec<SeedRange> = Vec::new();
        for seed in BTreeSet::from_iter(seeds) {
            match ranges.last_mut() {
                Some(range) if range.last + 1 == seed => range.last = seed,
                _ => ranges.push(SeedRange {
                    first: seed,
                    last: seed,
                }),
            }
        }
        ranges
    }

    fn count(&self) -> u64 {
        (self.last - self.first).saturating_add(1)
    }

    /// Returns the range as items of a list. Only three or more seeds are abbreviated.
    fn items(&self) -> Vec<String> {
        match self.count() {
            1 => vec![self.first.to_string()],
            2 => vec![self.first.to_string(), self.last.to_string()],
            _ => vec![format!("{}…{}", self.first, self.last)],
        }
    }
}
