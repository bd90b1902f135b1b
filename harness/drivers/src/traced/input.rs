//! Follows how far a process has read its stdin, to explain why an unresponsive node is silent.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use memchr::memmem;
use swelkie_engine::{ProcessId, UnreadInput, UnreadReply};
use swelkie_protocol::text::excerpt_of_prefix;
use swelkie_protocol::{NodeId, Time};

use super::driver::Driver;

/// The shortest virtual time between two *samples*. A sample asks how many bytes of stdin are
/// unread, which costs a system call.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(100);
/// The number of bytes that are kept of each line.
const MAX_PREFIX_LEN: usize = 160;
/// The virtual time after which an unread reply shows that its node is blocked.
const MIN_REPLY_WAIT: Duration = Duration::from_secs(1);
/// The number of input lines after a node's last message that are searched for a reply to it.
const MAX_REPLY_DISTANCE: usize = 64;

/// The latest lines that were written to the stdin of a process.
#[derive(Default)]
pub(super) struct InputLog {
    /// The lines that had not been read in full at the latest sample, and all later ones.
    unread: VecDeque<Line>,
    last_read: Option<Line>,
    /// The total number of bytes that have been written.
    written: u64,
    /// The number of bytes that had been read at the latest sample.
    read: u64,
    /// The time of the first sample that found unread input while the process was at the offset
    /// `read`.
    stalled_since: Option<Time>,
    next_sample: Time,
    /// The value of `written` when the process last sent a message.
    written_at_send: u64,
    unread_reply: Option<UnreadReply>,
}

struct Line {
    src: NodeId,
    delivered: Time,
    prefix: Vec<u8>,
    /// The length without the newline.
    len: u64,
    /// The offset in the stream after the newline.
    end: u64,
}

impl Line {
    /// Returns `true` if the line has an `in_reply_to` field with a message ID. It searches the
    /// text, because the prefix need not be complete JSON.
    fn is_reply(&self) -> bool {
        const FIELD: &[u8] = b"\"in_reply_to\":";

        // Some serializers give every message this field, with the value `null` or 0.
        memmem::find(&self.prefix, FIELD).is_some_and(|start| {
            let value = self.prefix[start + FIELD.len()..].trim_ascii_start();
            matches!(value.first(), Some(b'1'..=b'9'))
        })
    }
}

impl InputLog {
    /// Records that the process has sent a message.
    pub(super) fn record_send(&mut self) {
        self.written_at_send = self.written;
    }

    /// Records a `line` that has just been written. `unread_bytes` returns the number of bytes that
    /// the process has yet to read, or `None` if its stdin is closed.
    pub(super) fn push(
        &mut self,
        now: Time,
        src: &NodeId,
        line: &[u8],
        unread_bytes: impl FnOnce() -> Option<u64>,
    ) {
        self.written += line.len() as u64;
        let text = line.trim_ascii_end();
        self.unread.push_back(Line {
            src: src.clone(),
            delivered: now,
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

        // Look for an overdue reply only among the lines that arrived after the node's last
        // message. A node that keeps sending is not blocked on the earlier ones.
        let first = self
            .unread
            .partition_point(|line| line.end <= self.written_at_send);
        let candidates = self.unread.range(first..).take(MAX_REPLY_DISTANCE);
        let mut overdue = candidates.take_while(|line| line.delivered + MIN_REPLY_WAIT <= now);
        if let Some(reply) = overdue.find(|line| line.is_reply()) {
            self.unread_reply = Some(UnreadReply {
                src: reply.src.clone(),
                since: reply.delivered,
                until: now,
            });
        }
    }

    /// Returns what the process has left unread at `now`, unless it has never read a line.
    fn finish(&mut self, now: Time, unread_bytes: u64) -> Option<UnreadInput> {
        self.sample(now, unread_bytes);
        let line = self.last_read.as_ref()?;
        Some(UnreadInput {
            count: self.unread.len() as u64,
            since: self.stalled_since,
            last_line: excerpt_of_prefix(&line.prefix, line.len, MAX_PREFIX_LEN),
            reply: self.unread_reply.take(),
        })
    }
}

impl Driver<'_> {
    /// Returns the input that each node has left unread, by node index.
    pub(super) fn collect_unread_input(&mut self) -> BTreeMap<usize, UnreadInput> {
        let mut inputs = BTreeMap::new();
        for process_id in ProcessId::all(self.nodes.len()) {
            if let Some(node) = self.engine.directory().kind(process_id).node()
                && let Some(process) = &mut self.nodes[process_id].process
                && let Some(bytes) = self.tracer.unread_input(process.tracer_index)
                && let Some(input) = process.input.finish(self.now, bytes)
            {
                inputs.insert(node, input);
            }
        }
        inputs
    }
}
