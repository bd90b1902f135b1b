//! Handles the output of nodes and their exits.
//!
//! ```text
//!   process exits ─► both pipes end, or 100 ms ─► report the exit, kill descendants
//!   EOF on stdout ─► incomplete line? ─► Fragment ─► 100 ms ─► still running? ─► report the EOF
//! ```

use bytes::Bytes;
use swelkie_engine::{Exit, Input};
use swelkie_protocol::Time;

use super::Core;
use super::driver::{Driver, supervisor_error};
use super::pipes::{Event, Flow, GRACE_PERIOD, Stream};
use super::process::{LiveNode, LiveProcess};
use crate::platform;
use crate::programs::{Error, Fragment, LogBatch};
use crate::supervisor::{IncarnationId, Signal};

/// The outboxes are flushed after the first `FIRST_BURST` lines of a chunk, and then every `BURST`
/// lines. A node on another CPU can then start working while the rest of the chunk is processed.
/// The early flush helps workloads with a few clients in lockstep.
const FIRST_BURST: usize = 4;
const BURST: usize = 64;

impl<C: Core> Driver<'_, C> {
    /// Returns the process of an incarnation, unless its end has been reported.
    fn process(&mut self, id: IncarnationId) -> Option<&mut LiveProcess> {
        let process = self.nodes[id.node].process.as_mut();
        process.filter(|process| process.incarnation_id == id)
    }

    /// Reports the lines that a chunk completes. Also copies stderr to the node's log.
    pub(super) fn handle_chunk(
        &mut self,
        id: IncarnationId,
        stream: Stream,
        chunk: &[u8],
        now: Time,
    ) -> Result<(), Error> {
        if stream == Stream::Stderr {
            let log = &mut self.nodes[id.node].files.stderr;
            let batch = log.lines(chunk);
            if let Err(error) = log.write(chunk) {
                let message = Error::with_path("failed to write", log.path(), error).to_string();
                self.log_error.get_or_insert(message);
            }
            return self.report_stderr(id.node, batch, now);
        }
        let finished = self.finished;
        let Some(process) = self.process(id).filter(|_| !finished) else {
            return Ok(());
        };
        let completed = process.lines.feed(chunk);
        let lines = process.lines.split(completed.lines);
        for (count, line) in (1..).zip(completed.overlong.map(Err).into_iter().chain(lines)) {
            self.report_line(id, line, now)?;
            if count == FIRST_BURST || count % BURST == 0 {
                self.flush();
            }
        }
        Ok(())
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

    /// Reports the incomplete line of a node that has stopped writing.
    pub(super) fn report_stalled_line(
        &mut self,
        id: IncarnationId,
        now: Time,
    ) -> Result<(), Error> {
        let line = (self.process(id)).and_then(|process| process.lines.incomplete_line());
        let Some(Fragment { prefix, len, .. }) = line else {
            return Ok(());
        };
        let IncarnationId { node, incarnation } = id;
        let input = Input::PartialLine {
            node,
            incarnation,
            prefix,
            len,
        };
        self.input(now, input)
    }

    /// Handles the end of an output pipe.
    pub(super) fn handle_end(
        &mut self,
        id: IncarnationId,
        stream: Stream,
        now: Time,
    ) -> Result<(), Error> {
        let Some(process) = self.process(id) else {
            return Ok(());
        };
        process.open_pipes -= 1;
        if stream == Stream::Stdout {
            let fragment = process.lines.finish();
            if let Some(fragment) = fragment.filter(|line| line.too_long || !process.signaled) {
                self.report_line(id, Err(fragment), now)?;
            }
            let IncarnationId { node, incarnation } = id;
            let input = Input::StdoutClosed { node, incarnation };
            self.send_after(GRACE_PERIOD, Event::Closed(id, input));
        }
        self.report_exit_if_drained(id, now)
    }

    /// Reports a closed pipe as `input`, unless the cause is that the process has exited.
    pub(super) fn report_closed(
        &mut self,
        id: IncarnationId,
        input: Input,
        now: Time,
    ) -> Result<(), Error> {
        let process = self
            .process(id)
            .filter(|process| process.exit.is_none() && !process.signaled);
        // The process may have exited even though the supervisor has not reported that yet.
        let pid = process.and_then(|process| process.pid);
        match pid.is_some_and(platform::is_alive) {
            true => self.input(now, input),
            false => Ok(()),
        }
    }

    /// Handles the exit of a process, all of whose output is in its pipes by now.
    pub(super) fn handle_exit(
        &mut self,
        id: IncarnationId,
        exit: Exit,
        now: Time,
    ) -> Result<(), Error> {
        if let Some(process) = self.process(id) {
            process.exit = Some(exit);
            process.flow.send_replace(Flow::Exited);
        }
        self.report_exit_if_drained(id, now)
    }

    /// Reports the exit of an incarnation if it has exited and all its output has been reported.
    fn report_exit_if_drained(&mut self, id: IncarnationId, now: Time) -> Result<(), Error> {
        let Some(&mut LiveProcess {
            exit: Some(exit),
            open_pipes: 0,
            killed,
            ..
        }) = self.process(id)
        else {
            return Ok(());
        };
        let IncarnationId { node, incarnation } = id;
        self.finish_logs(node, now)?;
        if !killed && !self.finished {
            // Kill any descendants that the process left behind.
            (self.supervisor.signal(id, Signal::Kill)).map_err(supervisor_error)?;
        }
        let input = Input::Exited {
            node,
            incarnation,
            exit,
            stderr_tail: self.nodes[node].files.stderr.tail_excerpt(),
        };
        self.end_incarnation(node, input, now)
    }

    /// Reports the rest of the logs of a process that has exited.
    pub(super) fn finish_logs(&mut self, node: usize, now: Time) -> Result<(), Error> {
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
}
