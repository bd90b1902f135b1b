//! The reasons why merged results are incomplete.

use std::fmt;
use std::path::PathBuf;
use std::time::Duration;

use serde::Serialize;
use swelkie_report::ci;

use super::shard::Shard;
use crate::suite::format_seeds;

/// A reason why merged results do not cover exactly the work of one command.
///
/// Each `path` is that of a shard's record.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(tag = "kind", rename_all = "kebab-case")]
pub enum ShardProblem {
    /// Some shards have no record.
    Missing {
        /// The indices of the shards, starting at 1.
        indices: Vec<usize>,
        /// The number of all shards.
        count: usize,
    },
    /// A signal stopped a shard. Its partial results are included.
    Interrupted {
        /// The shard.
        shard: Shard,
        /// The path of its record.
        path: PathBuf,
    },
    /// A shard started, but stored no results.
    Unfinished {
        /// The shard.
        shard: Shard,
        /// The path of its record.
        path: PathBuf,
    },
    /// A shard has several records.
    Duplicate {
        /// The shard.
        shard: Shard,
        /// The path of the record that is left out.
        path: PathBuf,
        /// The path of the record that is included.
        included: PathBuf,
    },
    /// A shard's settings differ from the most common settings among the shards. It is left out.
    Mismatched {
        /// The shard.
        shard: Shard,
        /// The path of its record.
        path: PathBuf,
        /// A description of the first setting that differs.
        difference: String,
    },
    /// A record is damaged, or has another format.
    Unreadable {
        /// The path of the record.
        path: PathBuf,
        /// The reason.
        reason: String,
    },
}

impl ShardProblem {
    /// Returns a test case that makes a CI system report the problem as an error.
    #[must_use]
    pub fn ci_case(&self) -> ci::Case {
        let name = match self {
            ShardProblem::Missing { .. } => "missing shards".to_owned(),
            ShardProblem::Interrupted { shard, .. } => format!("interrupted shard {shard}"),
            ShardProblem::Unfinished { shard, .. } => format!("unfinished shard {shard}"),
            ShardProblem::Duplicate { shard, .. } => format!("duplicate shard {shard}"),
            ShardProblem::Mismatched { shard, .. } => format!("mismatched shard {shard}"),
            ShardProblem::Unreadable { .. } => "unreadable shard".to_owned(),
        };
        let outcome = match self {
            ShardProblem::Missing { .. }
            | ShardProblem::Interrupted { .. }
            | ShardProblem::Unfinished { .. } => ci::CaseOutcome::Unfinished(self.to_string()),
            _ => ci::CaseOutcome::NotRun(self.to_string()),
        };

        ci::Case {
            suite: "shards".to_owned(),
            class: "swelkie.merge".to_owned(),
            name,
            outcome,
            duration: Duration::ZERO,
            expected: ci::Expected::Valid,
        }
    }
}

/// The text is not escaped.
impl fmt::Display for ShardProblem {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        match self {
            ShardProblem::Missing { indices, count } => write_missing(f, indices, *count),
            ShardProblem::Interrupted { shard, path } => {
                write!(f, "shard {shard} was interrupted ({})", path.display())
            }
            ShardProblem::Unfinished { shard, path } => write!(
                f,
                "shard {shard} did not finish: it is still running, or it failed or was killed ({})",
                path.display()
            ),
            ShardProblem::Duplicate {
                shard,
                path,
                included,
            } => write!(
                f,
                "shard {shard} has a duplicate: {} is merged, and {} is left out; remove one of them",
                included.display(),
                path.display()
            ),
            ShardProblem::Mismatched {
                shard,
                path,
                difference,
            } => write!(
                f,
                "shard {shard} does not match the others, and is left out: {difference} ({})",
                path.display()
            ),
            ShardProblem::Unreadable { path, reason } => {
                write!(f, "cannot read the shard {}: {reason}", path.display())
            }
        }
    }
}

fn write_missing(f: &mut fmt::Formatter, indices: &[usize], count: usize) -> fmt::Result {
    if let [index] = indices {
        return write!(f, "shard {index}/{count} is missing");
    }
    let list = format_seeds(indices.iter().map(|&index| index as u64));
    write!(f, "{} of {count} shards are missing: {list}", indices.len())
}
