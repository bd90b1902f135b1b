//! Parses and formats the value of `--shard`, such as `3/8`, which selects a part of a command's
//! runs.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

/// The maximum number of shards. A merge lists the missing ones, so it needs a bound.
const MAX_SHARDS: usize = 100_000;

/// One shard of a suite, a hunt or an experiment, written as `index/count`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct Shard {
    /// The total number of shards.
    pub count: usize,
    /// The index of this shard, starting at 1.
    pub index: usize,
}

impl Shard {
    /// Returns the name of the shard's result directory, such as `shard-3-of-8`.
    #[must_use]
    pub fn directory(self) -> String {
        format!("shard-{}-of-{}", self.index, self.count)
    }
}

/// Formats as `3/8`.
impl fmt::Display for Shard {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        write!(f, "{}/{}", self.index, self.count)
    }
}

/// A string that is not a valid [`Shard`].
#[derive(Debug, thiserror::Error)]
#[error(
    "invalid shard `{}`: expected i/n with 1 <= i <= n <= {MAX_SHARDS}, such as 3/8",
    .0.escape_debug()
)]
pub struct ParseShardError(String);

impl FromStr for Shard {
    type Err = ParseShardError;

    fn from_str(text: &str) -> Result<Shard, ParseShardError> {
        parse_shard(text).ok_or_else(|| ParseShardError(text.to_owned()))
    }
}

impl TryFrom<String> for Shard {
    type Error = ParseShardError;

    fn try_from(text: String) -> Result<Shard, ParseShardError> {
        text.parse()
    }
}

impl From<Shard> for String {
    fn from(shard: Shard) -> String {
        shard.to_string()
    }
}

fn parse_shard(text: &str) -> Option<Shard> {
    let (index, count) = text.split_once('/')?;
    let shard = Shard {
        count: count.parse().ok()?,
        index: index.parse().ok()?,
    };
    let is_valid = (1..=shard.count).contains(&shard.index) && shard.count <= MAX_SHARDS;
    is_valid.then_some(shard)
}
