//! Measures how long the nodes took to catch up after some moment, such as the end of a fault.
//!
//! The nodes have *caught up* once no read lacks a value that had been acknowledged by that moment.
//! Only reads show that, so the result is a range:
//!
//! ```text
//!   fault ends     read lacks v        read has v
//!       │               │                   │
//!       ├── at least ───┘                   │
//!       └──────────── at most ──────────────┘
//! ```

use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use swelkie_protocol::units::short_duration;

use super::audience::Audiences;
use super::ledger::{Ledger, Reads};
use super::rules::Rules;
use crate::history::{History, Nanos};
use crate::value_table::ValueId;

/// The bounds on the time that the nodes took to catch up.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CatchUp {
    /// The time until the last read that lacked a value was invoked.
    #[serde(rename = "at_least_ns")]
    pub at_least: Nanos,
    /// The time until each node had returned all the values for good, or `None` if some never did.
    #[serde(rename = "at_most_ns")]
    pub at_most: Option<Nanos>,
}

/// Formats the bounds, as in `3.01 s to 3.05 s`.
impl fmt::Display for CatchUp {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        let format = |nanos| short_duration(Duration::from_nanos(nanos));
        match (self.at_least, self.at_most) {
            (0, None) => f.write_str("not seen"),
            (least, None) => write!(f, "not in {}", format(least)),
            (_, Some(0)) => f.write_str(&format(0)),
            (0, Some(most)) => write!(f, "at most {}", format(most)),
            (least, Some(most)) => write!(f, "{} to {}", format(least), format(most)),
        }
    }
}

/// A successful read.
struct Observation {
    invoked: Nanos,
    completed: Nanos,
    /// The earliest acknowledgment of a value that this read or a later read of the same node
    /// lacks, or [`Nanos::MAX`]. It never decreases from one read to the next.
    oldest_missing: Nanos,
}

/// An index of a history, which gives the [`CatchUp`] after any moment in logarithmic time.
pub struct Backlogs {
    /// For each checked node, the earliest acknowledgment of a value that the node must receive, and
    /// the node's reads in invocation order.
    nodes: Vec<(Nanos, Vec<Observation>)>,
}

impl Backlogs {
    /// Indexes the reads of the checked nodes.
    #[must_use]
    pub fn new(history: &History, rules: &Rules, audiences: &Audiences) -> Backlogs {
        let ledger = Ledger::new(history, rules, audiences);
        let reads = Reads::new(history, rules);

        let mut acknowledged: Vec<(Nanos, ValueId)> = ledger
            .values()
            .filter_map(|value| {
                let add = ledger.entry(value).acked?;
                Some((history.operations[add.get()].end_time(), value))
            })
            .collect();
        acknowledged.sort_unstable();

        let nodes = history.checked_nodes().map(|node| {
            let mut required = acknowledged.clone();
            required.retain(|&(_, value)| audiences.includes(value, node));
            let oldest = required.first().map_or(Nanos::MAX, |&(time, _)| time);
            (oldest, observe(history, &reads, node, &required))
        });
        Backlogs {
            nodes: nodes.collect(),
        }
    }

    /// Returns how long after `moment` the nodes had all values that were acknowledged by then.
    #[must_use]
    pub fn catch_up(&self, moment: Nanos) -> CatchUp {
        let mut last_miss = moment;
        let mut confirmed = Some(moment);
        for (oldest, reads) in &self.nodes {
            if *oldest > moment {
                continue;
            }

            let first_complete = reads.partition_point(|read| read.oldest_missing <= moment);
            let (lacking, complete) = reads.split_at(first_complete);
            if let Some(read) = lacking.last() {
                last_miss = last_miss.max(read.invoked);
            }
            confirmed = confirmed
                .zip(complete.first())
                .map(|(time, read)| time.max(read.completed));
        }
        CatchUp {
            at_least: last_miss - moment,
            at_most: confirmed.map(|time| time - moment),
        }
    }
}

/// Returns the reads of `node`. `required` has the values that the node must receive, sorted by the
/// time of their acknowledgment.
fn observe(
    history: &History,
    reads: &Reads,
    node: usize,
    required: &[(Nanos, ValueId)],
) -> Vec<Observation> {
    let mut positions = vec![usize::MAX; history.values.len()];
    for (position, &(_, value)) in required.iter().enumerate() {
        positions[value as usize] = position;
    }

    let mut is_present = vec![false; history.values.len()];
    let mut first_missing = 0;
    let mut observations = Vec::new();
    for read in reads.for_node(history, node) {
        for &value in &read.diff.removed {
            is_present[value as usize] = false;
            first_missing = first_missing.min(positions[value as usize]);
        }
        for &value in &read.diff.added {
            is_present[value as usize] = true;
        }
        first_missing += required[first_missing..]
            .iter()
            .take_while(|&&(_, value)| is_present[value as usize])
            .count();

        observations.push(Observation {
            invoked: read.operation.invoked,
            completed: read.operation.end_time(),
            oldest_missing: required
                .get(first_missing)
                .map_or(Nanos::MAX, |&(time, _)| time),
        });
    }

    // A node that loses a value again has not caught up for good, so let each read account for the
    // later ones.
    observations.sort_by_key(|read| read.invoked);
    let mut oldest = Nanos::MAX;
    for read in observations.iter_mut().rev() {
        oldest = oldest.min(read.oldest_missing);
        read.oldest_missing = oldest;
    }
    observations
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::Phase;
    use crate::testing::{HistoryBuilder, ms, ok};

    /// Returns the catch-up after 100 ms, if n1 returns `reads`. Value 0 was acknowledged before that
    /// moment, and value 1 after it.
    fn catch_up(reads: &[(u64, &[u32])]) -> String {
        let mut builder = HistoryBuilder::new(2);
        builder.add(0, 0, ok(10, 11));
        builder.read(0, Phase::Main, ok(20, 21), &[0]);
        builder.add(0, 1, ok(110, 111));
        for &(time, values) in reads {
            builder.read(1, Phase::Main, ok(time, time + 1), values);
        }

        let backlogs = Backlogs::new(&builder.build(), &Rules::G_SET, &Audiences::default());
        backlogs.catch_up(ms(100)).to_string()
    }

    #[test]
    fn catch_up_lies_between_the_last_miss_and_the_next_read() {
        let reads: [(u64, &[u32]); 3] = [(150, &[]), (300, &[1]), (499, &[0])];
        assert_eq!(catch_up(&reads), "200 ms to 400 ms");
        assert_eq!(catch_up(&[(50, &[]), (299, &[0])]), "at most 200 ms");
    }

    #[test]
    fn later_values_do_not_count() {
        assert_eq!(catch_up(&[(50, &[0]), (900, &[0])]), "0 s");
    }

    #[test]
    fn value_that_is_lost_again_counts() {
        let reads: [(u64, &[u32]); 3] = [(150, &[0]), (300, &[]), (499, &[0])];
        assert_eq!(catch_up(&reads), "200 ms to 400 ms");
    }

    #[test]
    fn node_that_never_returns_a_value_leaves_no_upper_bound() {
        assert_eq!(catch_up(&[(300, &[1])]), "not in 200 ms");
        assert_eq!(catch_up(&[]), "not seen");
    }
}
