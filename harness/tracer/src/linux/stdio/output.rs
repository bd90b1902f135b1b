//! Computes the virtual time that writing to stdout and stderr takes. A line costs the same however
//! many writes produce it.

use crate::Stream;

/// Number of writes after which an unterminated line counts as endless output.
const MAX_WRITES_PER_LINE: u64 = 100_000;

/// The amount of output that one write is charged for.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Charge {
    lines: u64,
    kibibytes: u64,
}

impl Charge {
    /// Returns the virtual time that the write takes.
    pub(crate) fn nanos(&self, stream: Stream) -> u64 {
        const NANOS_PER_KIBIBYTE: u64 = 1_000;
        let nanos_per_line = match stream {
            Stream::Stdout => 50_000,
            Stream::Stderr => 1_000,
        };
        self.lines * nanos_per_line + self.kibibytes * NANOS_PER_KIBIBYTE
    }

    /// Returns the [units of work](crate::system::time::clock) that the write counts as.
    pub(crate) fn work(&self, stream: Stream) -> u64 {
        let work_per_line = match stream {
            Stream::Stdout => 6,
            Stream::Stderr => 1,
        };
        self.lines * work_per_line + self.kibibytes
    }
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
            // Do not carry the remaining bytes over to the next line. Otherwise a slightly longer
            // path in a log would shift all later times.
            *self = OutputMeter::default();
        } else {
            self.writes += 1;
            self.uncharged_bytes = bytes % 1024;
        }

        let is_endless = self.writes > MAX_WRITES_PER_LINE;
        Charge {
            lines: newlines + u64::from(is_endless),
            kibibytes: bytes / 1024,
        }
    }
}
