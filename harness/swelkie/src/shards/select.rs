//! Chooses the records to merge, and finds the problems with a set of shards.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use itertools::Itertools as _;

use super::read::FoundShard;
use super::settings::Settings;
use super::{ShardProblem, ShardRecord, ShardState};

/// The records to merge.
pub(super) struct Selection {
    /// At most one record per shard, in the order of the shards. All have the same settings. Never
    /// empty.
    pub records: Vec<ShardRecord>,
    pub problems: Vec<ShardProblem>,
}

impl Selection {
    /// Selects among `shards`, which must not be empty.
    pub(super) fn new(shards: Vec<FoundShard>, unreadable: &[ShardProblem]) -> Selection {
        let mut problems = unreadable.to_vec();
        let matching = remove_mismatched(shards, &mut problems);
        let count = matching[0].record.shard.count;
        let by_index = remove_duplicates(matching, &mut problems);

        problems.extend(by_index.values().filter_map(incompleteness));
        let indices: Vec<usize> = (1..=count)
            .filter(|index| !by_index.contains_key(index))
            .collect();
        if !indices.is_empty() {
            problems.push(ShardProblem::Missing { indices, count });
        }

        let records = by_index.into_values().map(|shard| shard.record).collect();
        Selection { records, problems }
    }
}

/// Keeps the shards with the most common settings. Among equally common ones, the first wins.
fn remove_mismatched(shards: Vec<FoundShard>, problems: &mut Vec<ShardProblem>) -> Vec<FoundShard> {
    let settings: Vec<Settings> = shards
        .iter()
        .map(|shard| Settings::of(&shard.record))
        .collect();
    let digests: Vec<String> = settings.iter().map(Settings::digest).collect();
    let frequencies = digests.iter().counts();
    let most_common = digests
        .iter()
        .position_min_by_key(|digest| Reverse(frequencies[digest]))
        .expect("there is at least one shard");

    let mut matching = Vec::new();
    for (shard, own) in shards.into_iter().zip(&settings) {
        match own.difference(&settings[most_common]) {
            None => matching.push(shard),
            Some(difference) => problems.push(ShardProblem::Mismatched {
                shard: shard.record.shard,
                path: shard.path,
                difference,
            }),
        }
    }
    matching
}

/// Keeps one record for each index of a shard.
fn remove_duplicates(
    mut shards: Vec<FoundShard>,
    problems: &mut Vec<ShardProblem>,
) -> BTreeMap<usize, FoundShard> {
    // Prefer a record with failures, so that a retry that passed cannot hide them. After that,
    // prefer the most complete record.
    shards.sort_by_key(|shard| Reverse((shard.record.results.has_failures(), shard.record.state)));

    let mut by_index: BTreeMap<usize, FoundShard> = BTreeMap::new();
    for shard in shards {
        match by_index.entry(shard.record.shard.index) {
            Entry::Vacant(entry) => {
                entry.insert(shard);
            }
            Entry::Occupied(entry) => problems.push(ShardProblem::Duplicate {
                shard: shard.record.shard,
                path: shard.path,
                included: entry.get().path.clone(),
            }),
        }
    }
    by_index
}

/// Returns the problem with a shard that did not run to its end.
fn incompleteness(found: &FoundShard) -> Option<ShardProblem> {
    let shard = found.record.shard;
    let path = found.path.clone();
    match found.record.state {
        ShardState::Started => Some(ShardProblem::Unfinished { shard, path }),
        ShardState::Interrupted => Some(ShardProblem::Interrupted { shard, path }),
        ShardState::Finished => None,
    }
}
