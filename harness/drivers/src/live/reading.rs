//! Reports to the engine what the nodes write, and when they exit.
//!
//! The stdout of a node is split into lines, and each line becomes one input of the engine.
//!
//! When a process exits, its pipes may still hold output. The exit is therefore reported only once
//! both pipes have ended, or after 100 ms. Any descendants of the process are then killed.
//!
//! When stdout ends in the middle of a line, that line is reported as a fragment. The closing of
//! stdout is itself reported only if the process is still running 100 ms later, because it usually
//! just means that the process is exiting.

use swelkie_engine::{Exit, IncarnationId, Input, ProcessId, ProcessInput};
use swelkie_protocol::Time;

use super::Core;
use super::driver::{Driver, supervisor_error};
use super::pipes::{Event, Flow, GRACE_PERIOD, Stream};
use super::process::LiveProcess;
use crate::platform;
use crate::programs::{Error, LogBatch, line_input};
use crate::supervisor::Signal;

/// Queued messages are written to the nodes after the first `FIRST_BURST` lines of a chunk, and
/// then every `BURST` lines. A node on another CPU can then start working while the rest of the
/// chunk is processed. The first write comes early for the sake of workloads with a few clients,
/// each of which waits for a reply before it sends again.
const FIRST_BURST: usize = 4;
const BURST: usize = 64;

impl<C: Core> Driver<'_, C> {
    /// Returns the process of an incarnation, unless its end has been reported.
    fn process(&mut self, id: IncarnationId) -> Option<&mut LiveProcess> {
        let process = self.nodes[id.process].process.as_mut();
        process.filter(|process| process.incarnation_id == id)
    }

    /// Handles bytes that were read from an output pipe.
    pub(super) fn handle_chunk(
        &mut self,
        id: IncarnationId,
        stream: Stream,
        chunk: &[u8],
        now: Time,
    ) -> Result<(), Error> {
        if let Some(dump) = &mut self.nodes[id.process].dump
            && dump.is_on_stdout() == (stream == Stream::Stdout)
        {
            dump.push(chunk);
            return Ok(());
        }

        match stream {
            Stream::Stdout => self.handle_stdout(id, chunk, now),
            Stream::Stderr => self.handle_stderr(id.process, chunk, now),
        }
    }

    /// Reports the lines that a chunk of stdout completes.
    fn handle_stdout(&mut self, id: IncarnationId, chunk: &[u8], now: Time) -> Result<(), Error> {
        self.nodes[id.process].last_output = now;
        self.nodes[id.process].files.stderr.record_send(now);
        if self.finished {
            return Ok(());
        }
        let Some(process) = self.process(id) else {
            return Ok(());
        };

        for (count, line) in (1..).zip(process.lines.feed(chunk)) {
            self.input(now, line_input(id, line))?;
            if count == FIRST_BURST || count % BURST == 0 {
                self.flush();
            }
        }
        Ok(())
    }

    /// Copies a chunk of stderr to the node's log, and reports the lines that it completes.
    fn handle_stderr(
        &mut self,
        process_id: ProcessId,
        chunk: &[u8],
        now: Time,
    ) -> Result<(), Error> {
        let log = &mut self.nodes[process_id].files.stderr;
        let batch = log.lines(now, chunk);
        if let Err(error) = log.write(chunk) {
            self.log_error
                .get_or_insert(Error::from_write(log.path(), error));
        }
        self.report_stderr(process_id, batch, now)
    }

    /// Reports the incomplete line of a node that has stopped writing.
    pub(super) fn report_stalled_line(
        &mut self,
        id: IncarnationId,
        now: Time,
    ) -> Result<(), Error> {
        match self
            .process(id)
            .and_then(|process| process.lines.incomplete_line())
        {
            Some(line) => self.input(now, line.into_stalled_input(id)),
            None => Ok(()),
        }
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
            // A line that the harness's own signal has cut short is not the node's fault.
            if let Some(fragment) = process.lines.finish()
                && (fragment.too_long || !process.signaled)
            {
                self.input(now, line_input(id, Err(fragment)))?;
            }

            // An exit also closes stdout, so wait to see whether the process is still running.
            let input = Input::Process(id, ProcessInput::StdoutClosed);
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
        let Some(process) = self.process(id) else {
            return Ok(());
        };
        if process.exit.is_some() || process.signaled {
            return Ok(());
        }

        // The process may have exited even though the supervisor has not reported that yet.
        if process.pid.is_some_and(platform::is_alive) {
            self.input(now, input)?;
        }
        Ok(())
    }

    /// Handles the exit of a process, all of whose output is in its pipes by now.
    pub(super) fn handle_exit(
        &mut self,
        id: IncarnationId,
        exit: Exit,
        now: Time,
    ) -> Result<(), Error> {
        // During shutdown, keep reading the pipes, because the process's descendants still have
        // time to exit.
        let keeps_pipes = self.finished;
        if let Some(process) = self.process(id) {
            process.exit = Some(exit);
            if !keeps_pipes {
                process.flow.send_replace(Flow::Exited);
            }
        }
        self.report_exit_if_drained(id, now)
    }

    /// Reports the exit of an incarnation if it has exited and all its output has been reported.
    fn report_exit_if_drained(&mut self, id: IncarnationId, now: Time) -> Result<(), Error> {
        let Some(process) = self.process(id) else {
            return Ok(());
        };
        let Some(exit) = process.exit else {
            return Ok(());
        };
        if process.open_pipes > 0 {
            return Ok(());
        }
        let killed = process.killed;

        self.finish_logs(id.process, now)?;
        if !killed && !self.finished {
            // Kill any descendants that the process left behind.
            self.supervisor
                .signal(id, Signal::Kill)
                .map_err(supervisor_error)?;
        }

        let report = self.nodes[id.process].files.stderr.exit_report(now, exit);
        self.end_incarnation(
            id.process,
            Input::Process(id, ProcessInput::Exited(report)),
            now,
        )
    }

    /// Reports the rest of the logs of a process that has exited.
    pub(super) fn finish_logs(&mut self, process_id: ProcessId, now: Time) -> Result<(), Error> {
        let batch = self.nodes[process_id].files.stderr.last_line();
        self.report_stderr(process_id, batch, now)?;

        let state = &mut self.nodes[process_id];
        if let Some(process) = &state.process {
            let inputs = state.files.antithesis.finish(process.incarnation_id);
            self.report_logs(inputs, now)?;
        }
        Ok(())
    }

    fn report_stderr(
        &mut self,
        process_id: ProcessId,
        batch: LogBatch,
        now: Time,
    ) -> Result<(), Error> {
        let Some(process) = &self.nodes[process_id].process else {
            return Ok(());
        };
        let inputs = batch.inputs(process.incarnation_id, self.core.needs_all_logs(process_id));
        self.report_logs(inputs, now)
    }

    /// Reports the new records in a node's Antithesis file.
    pub(super) fn read_antithesis(
        &mut self,
        process_id: ProcessId,
        now: Time,
    ) -> Result<(), Error> {
        let state = &mut self.nodes[process_id];
        let Some(process) = &state.process else {
            return Ok(());
        };
        let inputs = state.files.antithesis.read(process.incarnation_id);
        self.report_logs(inputs, now)
    }

    /// Passes inputs to the core even if the core has finished, since assertions still count.
    fn report_logs(&mut self, inputs: Vec<Input>, now: Time) -> Result<(), Error> {
        for input in inputs {
            if self.finished {
                self.core.handle(now, input);
            } else {
                self.input(now, input)?;
            }
        }
        Ok(())
    }
}
