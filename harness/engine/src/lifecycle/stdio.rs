//! Checks how a process uses its stdin and stdout, and reports incomplete lines and closed pipes.

use std::time::Duration;

use swelkie_protocol::Time;
use swelkie_protocol::text::{counted, excerpt_of_prefix};

use super::Fleet;
use super::state::{PartialLine, Stdin};
use crate::context::Context;
use crate::messaging::wire;
use crate::process::{ProcessId, ProcessKind};
use crate::violations::{MAX_QUOTED_MESSAGE, ViolationKind};

/// The age at which a partial line counts as a violation. On a busy machine, a node may pause
/// briefly in the middle of a line.
const PARTIAL_LINE_TIMEOUT: Duration = Duration::from_secs(1);
/// The advice for a line without a newline.
const END_LINES: &str = "end every message with a newline and flush stdout";

impl Fleet {
    /// Records that a process has completed a line. Returns `true` if the caller should parse the
    /// line as a message.
    pub(crate) fn on_line(&mut self, process: ProcessId, line: &[u8], cx: &mut Context) -> bool {
        let state = &mut self.processes[process];
        state.partial_line = None;

        // Ignore the banner of an Antithesis SDK and the blank line after it. The node is not to
        // blame for them, because the SDK prints them only when the driver asks for its records.
        let is_banner = wire::is_antithesis_banner(line);
        let follows_banner = std::mem::replace(&mut state.is_after_banner, is_banner);
        if is_banner || (follows_banner && line.is_empty()) {
            return false;
        }

        // The engine has closed stdin after an `init` timeout. The line comes too late, and only
        // shows that the process buffers its output.
        if state.stdin != Stdin::Open {
            state.stdin = Stdin::ClosedAndFlushed;
            return false;
        }
        state.has_written = true;

        // Stop counting the process toward the spawn limit, which only keeps too many programs from
        // loading at once. This one has loaded, and may now wait for a node that has not been
        // spawned.
        if state.holds_spawn_slot {
            self.free_spawn_slot(process);
            self.spawn_queued(cx);
        }
        true
    }

    /// Records that a process has stalled after `len` bytes of a line, which start with `prefix`.
    pub(crate) fn on_partial_line(
        &mut self,
        now: Time,
        process: ProcessId,
        prefix: &[u8],
        len: u64,
    ) {
        let snippet = excerpt_of_prefix(prefix, len, MAX_QUOTED_MESSAGE);
        let size = counted(len, "byte", "bytes");
        let description = format!("{size} without a trailing newline: `{snippet}`");

        // The same line may be reported again as it grows, so keep the original time.
        let partial_line = &mut self.processes[process].partial_line;
        let since = partial_line.as_ref().map_or(now, |line| line.since);
        *partial_line = Some(PartialLine { since, description });
    }

    /// Returns a clause about the partial line of a process, which may explain a missing reply.
    /// Returns an empty string if there is no partial line.
    pub(crate) fn partial_line_note(&self, process: ProcessId) -> String {
        match &self.processes[process].partial_line {
            Some(line) => format!("; it wrote {}", line.description),
            None => String::new(),
        }
    }

    /// Records a violation for each line that has long been incomplete at the end of the run.
    pub(crate) fn report_partial_lines(&mut self, now: Time, cx: &mut Context) {
        for state in &mut self.processes {
            if let Some(PartialLine { since, description }) = state.partial_line.take()
                && now - since >= PARTIAL_LINE_TIMEOUT
                && let Some(node) = state.kind.speaks_for()
            {
                cx.record_violation(since, node, ViolationKind::IncompleteLine, || {
                    format!("wrote {description}, and never completed the line; {END_LINES}")
                });
            }
        }
    }

    /// Handles a line of `len` bytes that the driver has discarded, either because it was too long
    /// or because stdout ended in the middle of it.
    pub(crate) fn on_discarded_line(
        &mut self,
        now: Time,
        process: ProcessId,
        (prefix, len): (&[u8], u64),
        is_too_long: bool,
        cx: &mut Context,
    ) {
        let snippet = excerpt_of_prefix(prefix, len, MAX_QUOTED_MESSAGE);
        let (kind, problem) = if is_too_long {
            let problem = format!(
                "wrote a line of {len} bytes, which exceeds --line-limit and was discarded: `{snippet}`"
            );
            (ViolationKind::LineTooLong, problem)
        } else {
            let size = counted(len, "byte", "bytes");
            let problem = format!(
                "wrote {size} without a trailing newline before its stdout ended: `{snippet}`; \
                 {END_LINES}"
            );
            (ViolationKind::IncompleteLine, problem)
        };

        match self.processes[process].kind.speaks_for() {
            Some(node) if is_too_long || self.must_keep_pipes(now, process).is_some() => {
                cx.record_violation(now, node, kind, || problem);
            }
            Some(_) => {}
            // The process is a client program. It cannot continue, because the lost line may have
            // been a request.
            None => self.fail(now, process, kind, &problem, cx),
        }
    }

    /// Records that a process has closed its stdin, unless the engine closed the other end first.
    pub(crate) fn on_stdin_closed(&self, now: Time, process: ProcessId, cx: &mut Context) {
        if self.processes[process].stdin == Stdin::Open
            && let Some(node) = self.must_keep_pipes(now, process)
        {
            cx.record_violation(now, node, ViolationKind::StdinClosed, || {
                "closed its stdin but is still running, so it can no longer receive messages; \
                 expected it to read stdin until EOF"
                    .to_owned()
            });
        }
    }

    pub(crate) fn on_stdout_closed(&self, now: Time, process: ProcessId, cx: &mut Context) {
        if let Some(node) = self.must_keep_pipes(now, process) {
            cx.record_violation(now, node, ViolationKind::StdoutClosed, || {
                "closed its stdout but is still running, so it can no longer reply; expected stdout \
                 to stay open until EOF on stdin"
                    .to_owned()
            });
        }
    }

    /// Returns the index of the node if `process` is an ordinary node that has no reason to exit,
    /// so that closing a pipe is a violation. Adapters and client programs are not checked, because
    /// the run is inconclusive anyway if they close a pipe.
    fn must_keep_pipes(&self, now: Time, process: ProcessId) -> Option<usize> {
        match self.processes[process].kind {
            ProcessKind::Node(node) if !self.may_exit(now, node) => Some(node),
            _ => None,
        }
    }
}
