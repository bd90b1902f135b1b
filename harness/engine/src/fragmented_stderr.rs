//! Notices a process that writes each line to stderr in many pieces, as Rust's `eprintln!` does.
//!
//! Each piece is a system call, which the simulator has to intercept. Nothing here affects a run.

use std::collections::BTreeMap;

use swelkie_protocol::NodeId;

use crate::messaging::Directory;
use crate::process::ProcessId;

/// The number of writes from which fragmented logging is worth mentioning. It applies to all
/// processes together, because they share the time of the simulation.
const MIN_WRITES: u64 = 50_000;
/// The number of writes per line from which formatting a line first would save most of that time.
/// An `eprintln!` with two simple arguments makes half as many.
const MIN_WRITES_PER_LINE: u64 = 10;

/// A process that has written to stderr very often, and many times for each line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FragmentedStderr {
    /// The name of the process.
    pub name: NodeId,
    /// Number of writes, by all of its incarnations.
    pub writes: u64,
    /// Number of lines that those writes have completed.
    pub lines: u64,
}

#[derive(Default)]
struct Count {
    writes: u64,
    lines: u64,
}

impl Count {
    fn is_fragmented(&self) -> bool {
        self.writes >= MIN_WRITES_PER_LINE * self.lines
    }
}

/// The number of writes to stderr by each process.
#[derive(Default)]
pub(crate) struct StderrCounts(BTreeMap<ProcessId, Count>);

impl StderrCounts {
    pub(crate) fn add(&mut self, process: ProcessId, writes: u64, lines: u64) {
        let count = self.0.entry(process).or_default();
        count.writes += writes;
        count.lines += lines;
    }

    /// Returns the process with the most writes among those whose stderr is fragmented, if they have
    /// made enough writes to matter.
    fn worst(&self) -> Option<(&ProcessId, &Count)> {
        let fragmented = self.0.iter().filter(|(_, count)| count.is_fragmented());
        let total: u64 = fragmented.clone().map(|(_, count)| count.writes).sum();
        if total < MIN_WRITES {
            return None;
        }
        fragmented.max_by_key(|(_, count)| count.writes)
    }

    /// Describes the process whose fragmented stderr slows down the simulation most, if there is one.
    pub(crate) fn most_fragmented(&self, directory: &Directory) -> Option<FragmentedStderr> {
        let (&process, count) = self.worst()?;
        Some(FragmentedStderr {
            name: directory.process_name(process).clone(),
            writes: count.writes,
            lines: count.lines,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requires_many_writes_in_total_and_for_each_line() {
        let is_noticed = |processes: usize, writes, lines| {
            let mut counts = StderrCounts::default();
            for process in 0..processes {
                counts.add(ProcessId::of_node(process), writes, lines);
            }
            counts.worst().is_some()
        };
        assert!(is_noticed(1, 100_000, 1000));
        assert!(is_noticed(1, 100_000, 0));
        assert!(is_noticed(25, 4000, 40));
        assert!(!is_noticed(1, 4000, 40));
        assert!(!is_noticed(25, 1_000_000, 200_000));
    }
}
