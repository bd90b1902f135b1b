//! Accounting of stdout and stderr. A line costs the same however many writes produce it.

/// Number of writes after which an unterminated line counts as endless output.
const MAX_WRITES_PER_LINE: u64 = 100_000;

/// The amount of output that one write is charged for.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Charge {
    pub(crate) lines: u64,
    pub(crate) kibibytes: u64,
}

/// The cost meter of one output stream, which tracks its unterminated line.
#[derive(Default)]
pub(crate) struct OutputMeter {
    writes: u64,
    uncharged_bytes: u64,
}

impl OutputMeter {
    /// Records a write of `bytes` bytes that contains `newlines` line terminators.
    pub(crate) fn record(&mut self, bytes: u64, newlines: u64) -> Charge {
        let bytes = self.uncharged_bytes + bytes;
        if newlines > 0 {
            // Dropping the remainder keeps a slightly longer path in a log from shifting later
            // times.
            *self = OutputMeter::default();
        } else {
            self.writes += 1;
            self.uncharged_bytes = bytes % 1024;
        }
        Charge {
            lines: newlines + u64::from(self.writes > MAX_WRITES_PER_LINE),
            kibibytes: bytes / 1024,
        }
    }
}
