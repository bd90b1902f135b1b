//! The seeds of a test.

use std::time::Duration;

/// The seeds with which a test runs.
#[derive(Clone, Debug, PartialEq, Eq)]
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
        }
    }

    /// Returns the number of seeds, or `None` if it is limited only by time.
    #[must_use]
    pub fn count(&self) -> Option<u64> {
        match self {
            Seeds::List(seeds) => Some(seeds.len() as u64),
            Seeds::Consecutive { count, .. } => *count,
        }
    }

    /// Returns the wall time after which no further seeds are started, if any.
    #[must_use]
    pub fn duration(&self) -> Option<Duration> {
        match self {
            Seeds::List(_) => None,
            Seeds::Consecutive { duration, .. } => *duration,
        }
    }
}

/// Formats seeds compactly, such as `4, 19, 33` or `1…20, 31`. Long lists are truncated.
#[must_use]
pub fn format_seeds(seeds: impl IntoIterator<Item = u64>) -> String {
    /// The maximum number of ranges listed.
    const MAX_RANGES: usize = 8;
    let mut seeds: Vec<u64> = seeds.into_iter().collect();
    seeds.sort_unstable();
    seeds.dedup();
    let mut ranges: Vec<(u64, u64)> = Vec::new();
    for seed in seeds {
        match ranges.last_mut() {
            Some((_, last)) if last.checked_add(1) == Some(seed) => *last = seed,
            _ => ranges.push((seed, seed)),
        }
    }
    let format_range = |&(first, last): &(u64, u64)| match last - first {
        0 => first.to_string(),
        1 => format!("{first}, {last}"),
        _ => format!("{first}…{last}"),
    };
    let listed: Vec<String> = ranges.iter().take(MAX_RANGES).map(format_range).collect();
    let rest: u64 = ranges
        .iter()
        .skip(MAX_RANGES)
        .map(|(first, last)| (last - first).saturating_add(1))
        .sum();
    match rest {
        0 => listed.join(", "),
        rest => format!("{} and {rest} more", listed.join(", ")),
    }
}
