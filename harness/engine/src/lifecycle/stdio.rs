//! What a node writes to stdout, and what it does with its pipes.

use std::time::Duration;

use swelkie_protocol::Time;
use swelkie_protocol::text::excerpt_of_prefix;

use super::Fleet;
use super::state::{PartialLine, Stdin};
use crate::context::Context;
use crate::messaging::wire;
use crate::violations::ViolationKind;

/// The age at which a partial line counts as a violation. On a busy machine, a node may pause
/// briefly in the middle of a line.
const PARTIAL_LINE_TIMEOUT: Duration = Duration::from_secs(1);
/// The advice for a line without a newline.
const END_LINES: &str = "end every message with a newline and flush stdout";

impl Fleet {
    /// Records that a node has completed a line. Returns `true` if the line should be a message.
    pub(crate) fn on_line(&mut self, node: usize, line: &[u8]) -> bool {
        let state = &mut self.nodes[node];
        state.partial_line = None;

        // An SDK prints its banner and a blank line only because the driver asks for its records.
        let is_banner = wire::is_antithesis_banner(line);
        let follows_banner = std::mem::replace(&mut state.is_after_banner, is_banner);
        if is_banner || (follows_banner && line.is_empty()) {
            return false;
        }

        // The engine has closed stdin after an `init` timeout. The line comes too late, and only
        // shows that the node buffers its output.
        if state.stdin != Stdin::Open {
            state.stdin = Stdin::ClosedAndFlushed;
            return false;
        }
        true
    }

    /// Records that a node has stalled after `len` bytes of a line, which start with `prefix`.
    pub(crate) fn on_partial_line(&mut self, now: Time, node: usize, prefix: &[u8], len: u64) {
        let snippet = excerpt_of_prefix(prefix, len, 120);
        let description = format!("{len} bytes without a trailing newline: `{snippet}`");

        // The same line may be reported again as it grows, so keep the original time.
        let partial_line = &mut self.nodes[node].partial_line;
        let since = partial_line.as_ref().map_or(now, |line| line.since);
        *partial_line = Some(PartialLine { since, description });
    }

    /// Returns a clause about the node's partial line, which may explain a missing reply. Returns
    /// an empty string if there is no partial line.
    pub(crate) fn partial_line_note(&self, node: usize) -> String {
        match &self.nodes[node].partial_line {
            Some(line) => format!("; it wrote {}", line.description),
            None => String::new(),
        }
    }

    /// Records a violation for each line that has long been incomplete at the end of the run.
    pub(crate) fn report_partial_lines(&mut self, now: Time, cx: &mut Context) {
        for (node, state) in self.nodes.iter_mut().enumerate() {
            if let Some(PartialLine { since, description }) = state.partial_line.take()
                && now - since >= PARTIAL_LINE_TIMEOUT
            {
                cx.record_violation(since, node, ViolationKind::IncompleteLine, || {
                    format!("wrote {description}, and never completed the line; {END_LINES}")
                });
            }
        }
    }

    /// Records that a node has closed its stdin, unless the engine closed the other end first.
    pub(crate) fn on_stdin_closed(&self, now: Time, node: usize, cx: &mut Context) {
        if self.nodes[node].stdin == Stdin::Open {
            cx.record_violation(now, node, ViolationKind::StdinClosed, || {
                "closed its stdin but is still running, so it can no longer receive messages; \
                 expected it to read stdin until EOF"
                    .to_owned()
            });
        }
    }
}

pub(crate) fn report_stdout_closed(now: Time, node: usize, cx: &mut Context) {
    cx.record_violation(now, node, ViolationKind::StdoutClosed, || {
        "closed its stdout but is still running, so it can no longer reply; expected stdout to \
         stay open until EOF on stdin"
            .to_owned()
    });
}

/// Reports a line of `len` bytes that exceeded the length limit.
pub(crate) fn report_long_line(now: Time, node: usize, prefix: &[u8], len: u64, cx: &mut Context) {
    cx.record_violation(now, node, ViolationKind::LineTooLong, || {
        format!(
            "wrote a line of {len} bytes, which exceeds --line-limit and was discarded: `{}`",
            excerpt_of_prefix(prefix, len, 120)
        )
    });
}

/// Reports a line of `len` bytes in the middle of which stdout ended.
pub(crate) fn report_truncated_line(
    now: Time,
    node: usize,
    prefix: &[u8],
    len: u64,
    cx: &mut Context,
) {
    cx.record_violation(now, node, ViolationKind::IncompleteLine, || {
        format!(
            "wrote {len} bytes without a trailing newline before its stdout ended: `{}`; {END_LINES}",
            excerpt_of_prefix(prefix, len, 120)
        )
    });
}
