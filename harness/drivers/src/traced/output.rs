//! Passes the output, logs and exits of processes to the engine.

use std::fs::File;
use std::io::Write as _;
use std::time::Duration;

use swelkie_engine::{Exit, IncarnationId, Input, Observation, ProcessId, ProcessInput};
use swelkie_protocol::{CallPhase, CrashPoint, Time};
use swelkie_store::regular_file;
use swelkie_store::store::check_free_space;
use swelkie_tracer::{DiskEvent, OrderedDiskCall, OutputChunk, Stream};

use super::driver::Driver;
use super::node::{IncompleteLine, TracedProcess};
use crate::programs::{Error, LogBatch, line_input};

/// The virtual time after which an incomplete line is reported.
const INCOMPLETE_LINE_TIMEOUT: Duration = Duration::from_millis(200);

impl Driver<'_> {
    /// Passes a process's new output to the engine, in the order in which it was written, and
    /// writes its logs. Returns `true` if the process has sent a line, or data on a socket.
    pub(super) fn report_output(&mut self, process: &mut TracedProcess) -> bool {
        self.report_antithesis_records(process);
        self.write_syscall_log(process);

        let calls = self.tracer.take_disk_calls(process.tracer_index);
        let mut chunks = self.tracer.take_output(process.tracer_index);
        if self.is_server(process.id.process) {
            for chunk in &mut chunks {
                chunk.stream = Stream::Stderr;
            }
        }
        self.write_stderr_log(process.id.process, &chunks);

        // Report the disk calls before the socket commands, which is normally the order in which
        // they happened. A disk call normally completes only after its latency has passed in
        // virtual time. Once a node has sent on a socket, `Tracer::run` returns without advancing
        // that time any further. A disk call that started after the send has therefore not
        // completed yet, and is not among `calls`.
        let mut chunks = chunks.into_iter();
        let mut reported = 0;
        let mut has_sent = false;
        for OrderedDiskCall {
            time,
            chunks_before,
            call,
        } in calls
        {
            for chunk in chunks.by_ref().take(chunks_before - reported) {
                has_sent |= self.report_chunk(process, &chunk, has_sent);
            }
            reported = chunks_before;

            let time = self.time_of_record(time, has_sent);
            let input = Input::Observation(process.id, Observation::DiskCall(call));
            self.engine.handle(time, input);
        }

        let has_sent_data = self.report_socket_commands(process);
        for chunk in chunks {
            has_sent |= self.report_chunk(process, &chunk, has_sent);
        }

        has_sent |= has_sent_data;
        if has_sent {
            let log = &mut self.nodes[process.id.process].files.stderr;
            log.record_send(self.now);
            process.input.record_send();
        }
        has_sent
    }

    /// Reports a chunk of either stream. Returns `true` if it completes a line on stdout.
    fn report_chunk(
        &mut self,
        process: &mut TracedProcess,
        chunk: &OutputChunk,
        follows_message: bool,
    ) -> bool {
        if chunk.stream == Stream::Stdout {
            return self.report_lines(process, &chunk.bytes);
        }

        let time = self.time_of_record(chunk.time, follows_message);
        let log = &mut self.nodes[process.id.process].files.stderr;
        let batch = log.lines(time, &chunk.bytes);
        self.report_stderr(time, process.id, batch);
        false
    }

    /// Returns the time at which a log line or a disk call is recorded.
    ///
    /// The node keeps running after a log line or a disk call, so each has its own `time`, which
    /// may be before `now`. Messages are always sent at `now`, though. A record that follows a
    /// message therefore gets `now` too, so that it does not appear to precede the message.
    fn time_of_record(&self, time: u64, follows_message: bool) -> Time {
        if follows_message {
            self.now
        } else {
            Time(time)
        }
    }

    /// Reports the lines that `output` completes on stdout. Returns `true` if there were any.
    fn report_lines(&mut self, process: &mut TracedProcess, output: &[u8]) -> bool {
        process.incomplete_line = IncompleteLine::None;

        let lines = process.lines.feed(output);
        let has_lines = !lines.text().is_empty();
        for line in lines {
            self.report(line_input(process.id, line));
        }
        has_lines
    }

    /// Reports the rest of a process's output, followed by its exit.
    pub(super) fn report_exit(&mut self, mut process: TracedProcess, exit: Exit) {
        if let Some(remainder) = process.lines.finish()
            && (remainder.too_long || !process.signaled)
        {
            self.report(line_input(process.id, Err(remainder)));
        }
        self.finish_logs(process.id);

        let log = &self.nodes[process.id.process].files.stderr;
        let report = log.exit_report(self.now, exit);
        self.report(Input::Process(process.id, ProcessInput::Exited(report)));
    }

    /// Reports a stalled incomplete line, and a closed stdin or stdout, of a running process.
    pub(super) fn report_stream_state(&mut self, process: &mut TracedProcess) {
        // New output resets the state to `None`, so the timeout runs from the latest write.
        process.incomplete_line = match (process.lines.incomplete_line(), process.incomplete_line) {
            (None, _) => IncompleteLine::None,
            (Some(_), IncompleteLine::None) => {
                IncompleteLine::DueAt(self.now + INCOMPLETE_LINE_TIMEOUT)
            }
            (Some(line), IncompleteLine::DueAt(deadline)) if deadline <= self.now => {
                self.report(line.into_stalled_input(process.id));
                IncompleteLine::Reported
            }
            (Some(_), unchanged) => unchanged,
        };

        let closed = self.tracer.closed_streams(process.tracer_index);
        if closed.stdin && !process.reported_closed.stdin {
            self.report(Input::Process(process.id, ProcessInput::StdinClosed));
        }
        if closed.stdout && !process.reported_closed.stdout {
            self.report(Input::Process(process.id, ProcessInput::StdoutClosed));
        }
        process.reported_closed = closed;
    }

    /// Reports a crash point, which is a moment at which the engine may crash the node, if the node
    /// has unsynced changes. Call this after the node has sent a line, or data on a socket.
    pub(super) fn report_unsynced_send(&mut self, process_id: ProcessId) {
        if self
            .tracer
            .has_unsynced(&self.nodes[process_id].files.data_dir)
        {
            self.report_event(
                process_id,
                ProcessInput::CrashPoint {
                    point: CrashPoint::UnsyncedSend,
                    phase: CallPhase::Completed,
                    file: String::new(),
                },
            );
        }
    }

    /// Reports the disk calls at which a process has halted.
    pub(super) fn report_disk_events(&mut self, process: &TracedProcess) {
        for event in self.tracer.take_disk_events(process.tracer_index) {
            let event = match event {
                DiskEvent::Call { kind, phase, file } => ProcessInput::CrashPoint {
                    point: kind,
                    phase,
                    file,
                },
                DiskEvent::Failure { tag, call } => {
                    ProcessInput::DiskCallFailed { fault: tag, call }
                }
            };
            self.report(Input::Process(process.id, event));
        }
    }

    fn report_antithesis_records(&mut self, process: &TracedProcess) {
        if !self.tracer.has_opened_watched_file(process.tracer_index) {
            return;
        }
        let file = &mut self.nodes[process.id.process].files.antithesis;
        for input in file.read(process.id) {
            self.report(input);
        }
    }

    /// Appends those `chunks` that are from stderr to the node's log.
    fn write_stderr_log(&mut self, process_id: ProcessId, chunks: &[OutputChunk]) {
        // Each write opens the file, so the chunks are joined first.
        let mut text = Vec::new();
        for chunk in chunks {
            if chunk.stream == Stream::Stderr {
                text.extend_from_slice(&chunk.bytes);
            }
        }
        if text.is_empty() {
            return;
        }

        let log = &mut self.nodes[process_id].files.stderr;
        if let Err(error) = log.write(&text) {
            self.log_error
                .get_or_insert(Error::from_write(log.path(), error));
        }
        self.engine
            .record_last_log(process_id, log.last_written_line());
    }

    /// Appends a process's new system calls to `nodes/<name>.calls.log`.
    fn write_syscall_log(&mut self, process: &TracedProcess) {
        let calls = self.tracer.take_syscall_log(process.tracer_index);
        if calls.is_empty() {
            return;
        }

        let path = &self.nodes[process.id.process].files.syscall_log;
        let result = regular_file::open_with(File::options().create(true).append(true), path)
            .and_then(|mut file| {
                let text = calls.join("\n");
                check_free_space(&file, text.len())?;
                writeln!(file, "{text}")
            });
        if let Err(error) = result {
            self.log_error.get_or_insert(Error::from_write(path, error));
        }
    }

    /// Reports the rest of the logs of a process that has exited.
    pub(super) fn finish_logs(&mut self, id: IncarnationId) {
        let batch = self.nodes[id.process].files.stderr.last_line();
        self.report_stderr(self.now, id, batch);
        for input in self.nodes[id.process].files.antithesis.finish(id) {
            self.report(input);
        }
    }

    fn report_stderr(&mut self, time: Time, id: IncarnationId, batch: LogBatch) {
        for input in batch.inputs(id, self.engine.needs_all_logs(id.process)) {
            self.engine.handle(time, input);
        }
    }
}
