//! An experiment in parts, each played on a machine of its own, and put together again.
//!
//! ```text
//!   experiment ─► cells ─┬─ --shard 1/3 ─► demers/shard-1-of-3/cells.jsonl ─┐
//!                        ├─ --shard 2/3 ─► demers/shard-2-of-3/cells.jsonl ─┼─ merge ─► demers/cells.jsonl
//!                        └─ --shard 3/3 ─► demers/shard-3-of-3/cells.jsonl ─┘
//! ```
//!
//! A cell's trials depend on the cell alone, so who plays it changes no byte of the result. A
//! cell is never split.

use std::fmt;
use std::str::FromStr;

use crate::cell::Cell;

/// A part of an experiment: number `part` of `of`, counted from 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Shard {
    /// Of how many.
    pub of: usize,
    /// Which, counted from 1.
    pub part: usize,
}

impl Shard {
    /// The name of its directory: `shard-3-of-8`.
    #[must_use]
    pub fn directory(self) -> String {
        format!("shard-{}-of-{}", self.part, self.of)
    }

    /// The part that a directory of this name holds.
    #[must_use]
    pub fn of_directory(name: &str) -> Option<Shard> {
        let text = name.strip_prefix("shard-")?.replace("-of-", "/");
        text.parse().ok()
    }

    /// Whose turn each cell is. The dearest cells are dealt first, to and fro, so that parts
    /// take about equally long.
    #[must_use]
    pub fn deal(cells: &[Cell], of: usize) -> Vec<Shard> {
        let mut turns: Vec<usize> = (0..cells.len()).collect();
        let cost = |cell: &Cell| u64::from(cell.nodes) * u64::from(cell.broadcasts);
        turns.sort_by_key(|&at| std::cmp::Reverse(cost(&cells[at])));
        let mut dealt = vec![Shard { of, part: 1 }; cells.len()];
        for (turn, at) in turns.into_iter().enumerate() {
            let place = turn % of;
            let back = turn / of % 2 == 1;
            dealt[at].part = if back { of - place } else { place + 1 };
        }
        dealt
    }

    /// The cells of this part, in their order.
    #[must_use]
    pub fn own(self, cells: Vec<Cell>) -> Vec<Cell> {
        let dealt = Shard::deal(&cells, self.of);
        let with = cells.into_iter().zip(dealt);
        with.filter_map(|(cell, shard)| (shard == self).then_some(cell))
            .collect()
    }
}

/// `3/8`.
impl fmt::Display for Shard {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        write!(f, "{}/{}", self.part, self.of)
    }
}

/// A string that is not a valid [`Shard`].
#[derive(Debug, thiserror::Error)]
#[error("invalid shard `{}`: expected i/n such as 3/8, counted from 1/8 to 8/8", .0.escape_debug())]
pub struct ParseShardError(String);

impl FromStr for Shard {
    type Err = ParseShardError;

    fn from_str(text: &str) -> Result<Shard, ParseShardError> {
        let shard = text.split_once('/').and_then(|(part, of)| {
            let (part, of) = (part.parse().ok()?, of.parse().ok()?);
            (1..=of).contains(&part).then_some(Shard { of, part })
        });
        shard.ok_or_else(|| ParseShardError(text.to_owned()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::experiment::Experiment;

    #[test]
    fn every_cell_is_played_by_one_part_and_none_has_all_the_dear_ones() {
        let text = "all = { strategy = \"flood\", nodes = [5, 500, 6, 600, 7, 700, 8, 800] }";
        let experiment = Experiment::parse("test", text).expect("an experiment");
        let nodes = |part: &str| -> Vec<u32> {
            let shard: Shard = part.parse().expect("a part");
            let own = shard.own(experiment.cells.clone());
            own.iter().map(|cell| cell.nodes).collect()
        };
        assert_eq!(nodes("1/2"), [5, 500, 8, 800]);
        assert_eq!(nodes("2/2"), [6, 600, 7, 700]);
        assert!(nodes("9/9").is_empty());
    }
}
