//! Notices when most system calls of a simulation are writes to stderr.
//!
//! Rust does not buffer stderr, so a node may make a system call for each number that it logs. A node
//! may also log the same error forever. The simulator has to intercept each of those calls. Nothing
//! here affects a run.

/// The number of bytes that are kept of a log line, which is more than a note can show.
pub(crate) const MAX_KEPT_LINE: usize = 512;

/// The share of all system calls above which writes to stderr are worth mentioning. With one log
/// line per message, we measured 85 to 95% for `dbg!`, at most 77% for an `eprintln!` with a few
/// plain arguments, and at most 34% for a logger that writes whole lines.
const MAX_STDERR_SHARE: f64 = 0.75;

/// The logging of a simulation in which most system calls are writes to stderr.
#[derive(Clone, Debug, PartialEq)]
pub struct HeavyLogging {
    /// The share of those writes among all system calls, from 0 to 1.
    pub share: f64,
    /// The name of the process that wrote last.
    pub process: String,
    /// The start of its last line.
    pub last_line: Vec<u8>,
}

/// The system calls that the simulator has intercepted, for all processes together.
#[derive(Default)]
pub(crate) struct SyscallCounts {
    pub total: u64,
    /// The number of those calls that were writes to stderr.
    pub stderr_writes: u64,
}

impl SyscallCounts {
    /// Returns the share of writes to stderr, from 0 to 1, if it is high.
    pub(crate) fn heavy_logging(&self) -> Option<f64> {
        let share = self.stderr_writes as f64 / self.total.max(1) as f64;
        (share > MAX_STDERR_SHARE).then_some(share)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn logging_is_heavy_above_three_quarters_of_all_calls() {
        for (stderr_writes, total, expected) in [(0, 0, None), (6, 8, None), (7, 8, Some(0.875))] {
            let counts = SyscallCounts {
                total,
                stderr_writes,
            };
            assert_eq!(counts.heavy_logging(), expected);
        }
    }
}
