//! Reads the output of nodes and handles their exits.
//!
//! ```text
//!   process exits ─► drain its pipes ─┬─ EOF on stdout ─► report the exit
//!                                     └─ stdout open ─► 100 ms ─► report it, kill descendants
//!   EOF on stdout ─► incomplete line? ─► Fragment ─► 100 ms ─► still running? ─► report the EOF
//! ```

use std::time::Duration;

use bytes::Bytes;
use swelkie_engine::{Exit, Input};
use swelkie_protocol::Time;

use super::Core;
use super::driver::{Driver, supervisor_error};
use super::process::LiveNode;
use crate::platform;
use crate::programs::{Error, Fragment, LogBatch};
use crate::supervisor::{IncarnationId, Signal};

/// The time to wait for an exit after a pipe is closed, and for a descendant to close a pipe after
/// an exit.
const GRACE_PERIOD: Duration = Duration::from_millis(100);

/// The outboxes are flushed after the first `FIRST_BURST` lines of a chunk, and then every `BURST`
/// lines. A node on another CPU can then start working while the rest of the chunk is processed.
/// The early flush helps workloads with a few clients in lockstep.
const FIRST_BURST: usize = 4;
const BURST: usize = 64;

impl<C: Core> Driver<'_, C> {
    /// Reads one chunk from a node's stdout. Returns the number of bytes, or `None` if the read
    /// would block or the stream is at EOF.
    pub(super) fn read_stdout(&mut self, node: usize, now: Time) -> Result<Option<usize>, Error> {
        // The event may belong to the previous incarnation. Do not read until this one has started.
        let process = self.nodes[node].process.as_mut();
        let Some(process) = process.filter(|process| process.pid.is_some()) else {
            return Ok(None);
        };
        let Some(stdout) = &process.stdout else {
            return Ok(None);
        };
        // Treat a read error as EOF.
        match platform::read(stdout, &mut self.read_buffer).unwrap_or(Some(0)) {
            None => Ok(None),
            Some(0) => self.handle_stdout_eof(node, now).map(|()| None),
            Some(bytes) if self.finished => Ok(Some(bytes)),
            Some(bytes) => {
                let incarnation_id = process.incarnation_id;
                let completed = process.lines.feed(&self.read_buffer[..bytes]);
                let lines = process.lines.split(completed.lines);
                if let Some(fragment) = completed.overlong {
                    self.report_line(incarnation_id, Err(fragment), now)?;
                }
                for (count, line) in (1..).zip(lines) {
                    self.report_line(incarnation_id, line, now)?;
                    if count == FIRST_BURST || count % BURST == 0 {
                        self.flush()?;
                    }
                }
                Ok(Some(bytes))
            }
        }
    }

    fn report_line(
        &mut self,
        incarnation_id: IncarnationId,
        line: Result<Bytes, Fragment>,
        now: Time,
    ) -> Result<(), Error> {
        let IncarnationId { node, incarnation } = incarnation_id;
        let input = match line {
            Ok(line) => Input::Line {
                node,
                incarnation,
                line,
            },
            Err(Fragment {
                prefix,
                len,
                too_long,
            }) => Input::DiscardedLine {
                node,
                incarnation,
                prefix,
                len,
                too_long,
            },
        };
        self.input(now, input)
    }

    /// Copies one chunk from a node's stderr to its log, and reports its lines. Returns the number
    /// of bytes.
    pub(super) fn read_stderr(&mut self, node: usize, now: Time) -> Result<Option<usize>, Error> {
        let Some(process) = &mut self.nodes[node].process else {
            return Ok(None);
        };
        let Some(stderr) = &process.stderr else {
            return Ok(None);
        };
        match platform::read(stderr, &mut self.read_buffer).unwrap_or(Some(0)) {
            None => Ok(None),
            Some(0) => {
                process.stderr = None;
                Ok(None)
            }
            Some(bytes) => {
                let chunk = &self.read_buffer[..bytes];
                let log = &mut self.nodes[node].files.stderr;
                let batch = log.lines(chunk);
                if let Err(error) = log.write(chunk) {
                    let message =
                        Error::with_path("failed to write", log.path(), error).to_string();
                    self.log_error.get_or_insert(message);
                }
                self.report_stderr(node, batch, now)?;
                Ok(Some(bytes))
            }
        }
    }

    /// Reads the bytes that are in the stderr pipe now. Stops there, as a descendant may keep
    /// writing.
    fn drain_stderr(&mut self, node: usize, now: Time) -> Result<(), Error> {
        let process = self.nodes[node].process.as_ref();
        let stderr = process.and_then(|process| process.stderr.as_ref());
        let mut remaining = stderr.map_or(0, platform::unread_bytes);
        while remaining > 0 {
            match self.read_stderr(node, now)? {
                Some(bytes) => remaining = remaining.saturating_sub(bytes as u64),
                None => break,
            }
        }
        Ok(())
    }

    fn handle_stdout_eof(&mut self, node: usize, now: Time) -> Result<(), Error> {
        let Some(process) = &mut self.nodes[node].process else {
            return Ok(());
        };
        process.stdout = None;
        self.throttled.remove(&node);
        self.report_incomplete_line(node, now)?;
        match &self.nodes[node].process {
            Some(process) if process.exit.is_some() => self.report_exit(node, now),
            _ => {
                self.start_grace_period(node, now + GRACE_PERIOD);
                Ok(())
            }
        }
    }

    /// Reports the incomplete last line of stdout, if there is one.
    fn report_incomplete_line(&mut self, node: usize, now: Time) -> Result<(), Error> {
        let Some(process) = &mut self.nodes[node].process else {
            return Ok(());
        };
        let incarnation_id = process.incarnation_id;
        let fragment = process.lines.finish();
        match fragment.filter(|fragment| fragment.too_long || !process.signaled) {
            Some(fragment) => self.report_line(incarnation_id, Err(fragment), now),
            None => Ok(()),
        }
    }

    /// Handles the exit of a process, all of whose output is in its pipes by now.
    pub(super) fn handle_exit(
        &mut self,
        incarnation_id: IncarnationId,
        exit: Exit,
        now: Time,
    ) -> Result<(), Error> {
        let node = incarnation_id.node;
        let Some(process) = &mut self.nodes[node].process else {
            return Ok(());
        };
        process.exit = Some(exit);
        let mut remaining = process.stdout.as_ref().map_or(0, platform::unread_bytes);
        while let Some(bytes) = self.read_stdout(node, now)? {
            // The process's own output has been read, so a descendant is writing to this pipe.
            if remaining == 0 {
                break;
            }
            remaining = remaining.saturating_sub(bytes as u64);
        }
        match &self.nodes[node].process {
            Some(process) if process.incarnation_id == incarnation_id => match process.stdout {
                None => return self.report_exit(node, now),
                Some(_) => self.start_grace_period(node, now + GRACE_PERIOD),
            },
            // EOF was read above, so the exit has already been reported.
            _ => {}
        }
        Ok(())
    }

    /// Reports the exit of an incarnation and releases its state.
    fn report_exit(&mut self, node: usize, now: Time) -> Result<(), Error> {
        self.finish_logs(node, now)?;
        self.report_incomplete_line(node, now)?;
        let Some(process) = self.nodes[node].process.take() else {
            return Ok(());
        };
        self.backlog.remove(node, process.outbox.len());
        self.throttled.remove(&node);
        if let Some(deadline) = process.grace_deadline {
            self.grace_periods.remove(&(deadline, node));
        }
        if !process.killed && !self.finished {
            // Kill any descendants that the process left behind.
            self.supervisor
                .signal(process.incarnation_id, Signal::Kill)
                .map_err(supervisor_error)?;
        }
        let stderr_tail = self.nodes[node].files.stderr.tail_excerpt();
        let deferred = std::mem::take(&mut self.nodes[node].deferred);
        if let Some(exit) = process.exit {
            let incarnation = process.incarnation_id.incarnation;
            self.input(
                now,
                Input::Exited {
                    node,
                    incarnation,
                    exit,
                    stderr_tail,
                },
            )?;
        }
        self.execute_deferred(deferred)
    }

    /// Reports incomplete lines that have not grown since the previous call.
    pub(super) fn report_stalled_lines(&mut self, now: Time) -> Result<(), Error> {
        for node in 0..self.nodes.len() {
            let Some(process) = &mut self.nodes[node].process else {
                continue;
            };
            let IncarnationId { node, incarnation } = process.incarnation_id;
            if let Some(Fragment { prefix, len, .. }) = process.lines.take_stalled() {
                self.input(
                    now,
                    Input::PartialLine {
                        node,
                        incarnation,
                        prefix,
                        len,
                    },
                )?;
            }
        }
        Ok(())
    }

    /// Reports the rest of the logs of a process that has exited.
    pub(super) fn finish_logs(&mut self, node: usize, now: Time) -> Result<(), Error> {
        self.drain_stderr(node, now)?;
        let batch = self.nodes[node].files.stderr.last_line();
        self.report_stderr(node, batch, now)?;
        self.read_antithesis(node, now, true)
    }

    fn report_stderr(&mut self, node: usize, batch: LogBatch, now: Time) -> Result<(), Error> {
        let Some(process) = &self.nodes[node].process else {
            return Ok(());
        };
        if let Some(hook) = &mut self.hooks.stderr {
            batch.lines().for_each(|line| hook(node, &line));
        }
        let mut inputs = batch.inputs(process.incarnation_id, self.core.needs_all_logs());
        inputs.try_for_each(|input| self.report_log(now, input))
    }

    /// Reports the new records in a node's Antithesis file. `is_last` is `true` after an exit.
    pub(super) fn read_antithesis(
        &mut self,
        node: usize,
        now: Time,
        is_last: bool,
    ) -> Result<(), Error> {
        let LiveNode {
            files,
            process: Some(process),
            ..
        } = &mut self.nodes[node]
        else {
            return Ok(());
        };
        let mut inputs = files.antithesis.read(process.incarnation_id, is_last);
        inputs.try_for_each(|input| self.report_log(now, input))
    }

    /// Passes an input to the core even if the core has finished, since assertions still count.
    fn report_log(&mut self, now: Time, input: Input) -> Result<(), Error> {
        if self.finished {
            self.core.handle(now, input);
            return Ok(());
        }
        self.input(now, input)
    }

    pub(super) fn start_grace_period(&mut self, node: usize, deadline: Time) {
        if let Some(process) = &mut self.nodes[node].process
            && process.grace_deadline.is_none()
        {
            process.grace_deadline = Some(deadline);
            self.grace_periods.insert((deadline, node));
        }
    }

    /// Handles the nodes whose grace period has expired.
    pub(super) fn expire_grace_periods(&mut self, now: Time) -> Result<(), Error> {
        while let Some(&(deadline, node)) = self.grace_periods.first() {
            if deadline > now {
                break;
            }
            self.grace_periods.pop_first();
            let Some(process) = &mut self.nodes[node].process else {
                continue;
            };
            process.grace_deadline = None;
            if process.exit.is_some() {
                self.report_exit(node, now)?;
                continue;
            }
            let entry = process.pid.and_then(platform::process);
            if !entry.is_some_and(|entry| entry.is_alive()) {
                // The process has exited, but the supervisor has not reported that yet.
                self.start_grace_period(node, now + GRACE_PERIOD);
                continue;
            }
            let IncarnationId { node, incarnation } = process.incarnation_id;
            let stdout_closed = process.stdout.is_none() && !process.stdout_close_reported;
            let stdin_closed = process.stdin.is_none() && !process.stdin_close_reported;
            process.stdout_close_reported |= stdout_closed;
            process.stdin_close_reported |= stdin_closed;
            if stdout_closed {
                self.input(now, Input::StdoutClosed { node, incarnation })?;
            }
            if stdin_closed {
                self.input(now, Input::StdinClosed { node, incarnation })?;
            }
        }
        Ok(())
    }
}
