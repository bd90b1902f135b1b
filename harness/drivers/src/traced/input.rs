//! Follows how far a process has read its stdin, to explain why an unresponsive node is silent.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use swelkie_engine::{ProcessId, UnreadInput};
use swelkie_protocol::Time;
use swelkie_protocol::text::excerpt_of_prefix;

use super::driver::Driver;

/// The shortest virtual time between two samples, each of which costs a system call.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(100);
/// The number of bytes that are kept of each line.
const MAX_PREFIX_LEN: usize = 160;

/// The latest lines that were written to the stdin of a process.
#[derive(Default)]
pub(super) struct InputLog {
    /// The lines that had not been read in full at the latest sample, and all later ones.
    unread: VecDeque<Line>,
    last_read: Option<Line>,
    /// The total number of bytes.
    written: u64,
    /// The number of bytes that had been read at the latest sample.
    read: u64,
    /// The first sample that found input waiting at the offset `read`.
    stalled_since: Option<Time>,
    next_sample: Time,
}

struct Line {
    prefix: Vec<u8>,
    /// The length without the newline.
    len: u64,
    /// The offset in the stream after the newline.
    end: u64,
}

impl InputLog {
    /// Records a `line` that has just been written. `unread_bytes` returns the number of bytes that
    /// the process has yet to read, or `None` if its stdin is closed.
    pub(super) fn push(
        &mut self,
        now: Time,
        line: &[u8],
        unread_bytes: impl FnOnce() -> Option<u64>,
    ) {
        self.written += line.len() as u64;
        let text = line.trim_ascii_end();
        self.unread.push_back(Line {
            prefix: text[..text.len().min(MAX_PREFIX_LEN)].to_vec(),
            len: text.len() as u64,
            end: self.written,
        });

        if now >= self.next_sample {
            self.sample(now, unread_bytes().unwrap_or(0));
        }
    }

    fn sample(&mut self, now: Time, unread_bytes: u64) {
        self.next_sample = now + SAMPLE_INTERVAL;

        // A program can write to its own stdin, so more may be unread than was written.
        let read = self.written.saturating_sub(unread_bytes);
        if read != self.read {
            self.read = read;
            self.stalled_since = None;
        }
        if unread_bytes > 0 {
            self.stalled_since.get_or_insert(now);
        }

        while self.unread.front().is_some_and(|line| line.end <= read) {
            self.last_read = self.unread.pop_front();
        }
    }

    /// Returns what the process has left unread at `now`, if anything.
    fn finish(&mut self, now: Time, unread_bytes: u64) -> Option<UnreadInput> {
        self.sample(now, unread_bytes);
        let line = self.last_read.as_ref()?;
        Some(UnreadInput {
            count: self.unread.len() as u64,
            since: self.stalled_since?,
            last_line: excerpt_of_prefix(&line.prefix, line.len, MAX_PREFIX_LEN),
        })
    }
}

impl Driver<'_> {
    /// Returns the input that each unresponsive node has left unread, by node index.
    pub(super) fn collect_unread_input(&mut self) -> BTreeMap<usize, UnreadInput> {
        let mut inputs = BTreeMap::new();
        for node in self.engine.unresponsive_nodes() {
            if let Some(process) = &mut self.nodes[ProcessId::of_node(node)].process
                && let Some(bytes) = self.tracer.unread_input(process.tracer_index)
                && let Some(input) = process.input.finish(self.now, bytes)
            {
                inputs.insert(node, input);
            }
        }
        inputs
    }
}
