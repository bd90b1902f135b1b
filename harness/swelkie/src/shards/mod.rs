//! Stores the results of shards, and merges them. A shard is the part of a command's runs that one
//! CI job executes, as selected by `--shard`.
//!
//! ```text
//!   --shard 1/3 ─► shard-1-of-3/shard.json ─┐
//!   --shard 2/3 ─► shard-2-of-3/shard.json ─┼─► read ─► select ─► combine ─► results, problems
//!   --shard 3/3 ─► shard-3-of-3/shard.json ─┘
//! ```
//!
//! A [`ShardRecord`] has everything that a merge needs, so neither the suite file nor the programs
//! must exist where [`merge()`] runs, and the stores may have been moved. A shard writes its record
//! when it starts and again when it ends. A shard that is killed therefore leaves a record that
//! says so, instead of the results of an earlier attempt.

mod gather;
mod problem;
mod read;
mod record;
mod relocate;
mod results;
mod select;
mod settings;
mod shard;

use std::io;
use std::path::PathBuf;
use std::time::Duration;

use itertools::Itertools as _;
use swelkie_protocol::text::counted;

use self::read::FoundShard;
use self::results::Mergeable;
use self::select::Selection;
use crate::harness::Harness;

pub use problem::ShardProblem;
pub use record::{ShardRecord, ShardState};
pub use results::{CellDefinition, ExperimentShard, HuntShard, ShardResults, SuiteShard};
pub use shard::{ParseShardError, Shard};

/// The result of [`merge()`].
#[derive(Debug)]
pub enum Merged {
    /// The results of a suite, a sweep or a comparison.
    Suite(Merge<SuiteShard>),
    /// The results of a hunt.
    Hunt(Box<Merge<HuntShard>>),
    /// The results of each experiment. One command of the lab can run several.
    Experiments(Vec<Merge<ExperimentShard>>),
}

/// The combined results of the shards of one command.
#[derive(Debug)]
pub struct Merge<T> {
    /// The name of the suite, hunt or experiment.
    pub name: String,
    /// The number of shards into which the work was split.
    pub shard_count: usize,
    /// The number of those shards that ran to their end.
    pub finished_count: usize,
    /// The wall time of the slowest shard.
    pub wall: Duration,
    /// The reasons why the results are incomplete. With any problem, they must not count as passed.
    pub problems: Vec<ShardProblem>,
    /// The results, as if they came from a single shard.
    pub results: T,
}

impl<T> Merge<T> {
    /// Returns the name with the number of shards, such as `ci (3 shards)` or `ci (2 of 3 shards)`.
    #[must_use]
    pub fn title(&self) -> String {
        let shards = counted(self.shard_count as u64, "shard", "shards");
        if self.finished_count == self.shard_count {
            format!("{} ({shards})", self.name)
        } else {
            format!("{} ({} of {shards})", self.name, self.finished_count)
        }
    }
}

/// The reason why nothing could be merged.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum MergeError {
    /// A path cannot be searched.
    #[error("cannot read {}: {error}", .path.display())]
    Io {
        /// The file or directory.
        path: PathBuf,
        /// The error from reading it.
        error: io::Error,
    },
    /// These paths contain no record of a shard.
    #[error(
        "no shards found in {}\n\
         help: pass the stores of commands that ran with --shard, or a directory that contains them",
        .0.iter().map(|path| path.display()).join(", ")
    )]
    NoShards(Vec<PathBuf>),
    /// No record can be read. Contains the problem with the first one.
    #[error("{0}")]
    Unreadable(ShardProblem),
}

/// Merges the shards whose records are in or below `paths`.
///
/// `harness` formats the commands that reproduce runs whose store has moved.
///
/// # Errors
/// Returns an error if a path cannot be searched, or if there is no readable record. Missing,
/// repeated, unfinished and unrelated shards are [problems](Merge::problems) instead.
pub fn merge(paths: &[PathBuf], harness: &Harness) -> Result<Merged, MergeError> {
    let mut shards = Vec::new();
    let mut unreadable = Vec::new();
    for path in read::find_records(paths)? {
        match FoundShard::read(path, harness) {
            Ok(shard) => shards.push(shard),
            Err(problem) => unreadable.push(problem),
        }
    }

    if shards.is_empty() {
        return Err(match unreadable.into_iter().next() {
            Some(problem) => MergeError::Unreadable(problem),
            None => MergeError::NoShards(paths.to_vec()),
        });
    }

    // Several experiments can be merged at once, but only one suite or hunt.
    if shards.iter().all(FoundShard::is_experiment) {
        return Ok(merge_experiments(shards, &unreadable));
    }

    // The selection is never empty, and its records all come from the same command. That command
    // can still be an experiment, if the shards of other commands were left out as mismatched.
    let selection = Selection::new(shards, &unreadable);
    Ok(match selection.records[0].results {
        ShardResults::Suite(_) => Merged::Suite(combine(selection)),
        ShardResults::Hunt(_) => Merged::Hunt(Box::new(combine(selection))),
        ShardResults::Experiment(_) => Merged::Experiments(vec![combine(selection)]),
    })
}

/// Merges each experiment on its own. An `unreadable` record could belong to any of them.
fn merge_experiments(mut shards: Vec<FoundShard>, unreadable: &[ShardProblem]) -> Merged {
    shards.sort_by(|a, b| a.record.name.cmp(&b.record.name));

    let mut merges = Vec::new();
    for (_, group) in &shards
        .into_iter()
        .chunk_by(|shard| shard.record.name.clone())
    {
        merges.push(combine(Selection::new(group.collect(), unreadable)));
    }
    Merged::Experiments(merges)
}

fn combine<T: Mergeable>(selection: Selection) -> Merge<T> {
    let Selection { records, problems } = selection;
    let finished = records
        .iter()
        .filter(|record| record.state == ShardState::Finished);
    let slowest = records.iter().map(|record| record.wall).max();

    Merge {
        name: records[0].name.clone(),
        shard_count: records[0].shard.count,
        finished_count: finished.count(),
        wall: slowest.unwrap_or_default(),
        problems,
        results: T::merge(records.into_iter().map(|record| record.results)),
    }
}
