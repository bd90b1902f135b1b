//! Runs the programs that a user supplies to check a run. A *checker* is started on the files of
//! the finished run. A *model* exchanges lines of JSON with Swelkie, which asks it about one
//! operation at a time.
//!
//! A program is started by a [supervisor](crate::supervisor), so neither it nor its descendants
//! outlive the call. Only a bounded part of its output is kept.

use std::ffi::OsString;
use std::io;
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};
use std::time::Duration;

use rustix::event::{PollFd, PollFlags};
use rustix::io::Errno;
use swelkie_checkers::History;
use swelkie_checkers::model::program::{self, Connection};
use swelkie_engine::{IncarnationId, ProcessId};
use swelkie_store::checker::{CheckerEnd, CheckerOutput, ModelOutput};

use crate::platform;
use crate::programs::{StderrLog, StdoutRedactor};
use crate::supervisor::{ProcessEvent, Spawn, Supervisor};

/// The number of bytes of a checker's stdout that are kept.
const MAX_STDOUT_LEN: usize = 64 << 10;
/// The maximum length of a line that a model writes, in bytes.
const MAX_LINE_LEN: usize = 16 << 20;
/// The number of reads that empty a pipe of the maximum capacity, 1 MiB.
const MAX_FINAL_READS: usize = 16;
/// The maximum time between checks for an interruption.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// A user's checker or model program.
///
/// It runs in the current directory. The methods poll `stop` while they wait for the program, and
/// interrupt the program if `stop` returns a signal number. A failure to run the program is
/// reported as [`CheckerEnd::NotRun`].
#[derive(Clone, Debug)]
pub struct Checker {
    /// The program as the user named it, for reports.
    pub name: String,
    /// The absolute path of the executable.
    pub program: PathBuf,
    /// The wall time for which to wait for the exit of a checker, or for each line of a model.
    pub timeout: Duration,
}

impl Checker {
    /// Runs the program with an empty stdin, and the absolute path of `run_dir` as its argument.
    #[must_use]
    pub fn run(&self, run_dir: &Path, stop: &mut dyn FnMut() -> Option<i32>) -> CheckerOutput {
        self.try_run(run_dir, stop)
            .unwrap_or_else(|error| CheckerOutput::not_run(&self.name, error.to_string()))
    }

    /// Checks `history` with the program as its [model](program).
    #[must_use]
    pub fn run_model(
        &self,
        history: &History,
        stop: &mut dyn FnMut() -> Option<i32>,
    ) -> ModelOutput {
        self.try_run_model(history, stop)
            .unwrap_or_else(|error| ModelOutput::not_run(&self.name, error.to_string()))
    }

    fn try_run(
        &self,
        run_dir: &Path,
        stop: &mut dyn FnMut() -> Option<i32>,
    ) -> io::Result<CheckerOutput> {
        let args = vec![std::path::absolute(run_dir)?.into()];
        let mut process = Process::start(self, args, MAX_STDOUT_LEN, stop)?;
        process.stdin = None;

        let end = process.wait(&[], |_| false)?;
        process.finish(end.expect("only the program's end stops the wait"))
    }

    fn try_run_model(
        &self,
        history: &History,
        stop: &mut dyn FnMut() -> Option<i32>,
    ) -> io::Result<ModelOutput> {
        let mut connection = ModelConnection {
            process: Process::start(self, Vec::new(), MAX_LINE_LEN, stop)?,
            end: None,
        };

        match program::check(&mut connection, history) {
            Ok(verdict) => {
                connection.process.supervisor.shut_down()?;
                let name = self.name.clone();
                Ok(ModelOutput::Checked { name, verdict })
            }
            Err(error) => {
                let end = error
                    .malformed
                    .map(CheckerEnd::Malformed)
                    .or(connection.end);
                let end = end.expect("a program that writes no line has ended");
                Ok(ModelOutput::Failed {
                    output: connection.process.finish(end)?,
                    request: error.request,
                })
            }
        }
    }
}

/// A running model.
struct ModelConnection<'a> {
    process: Process<'a>,
    /// The reason why the program has stopped writing lines, once it has.
    end: Option<CheckerEnd>,
}

impl Connection for ModelConnection<'_> {
    fn exchange(&mut self, request: Option<&str>) -> Option<Vec<u8>> {
        // Wait only while the program is running. After it has ended, the lines that it wrote
        // earlier are still returned below.
        if self.end.is_none() {
            let input = request.map(|line| format!("{line}\n")).unwrap_or_default();
            let has_line = |stdout: &[u8]| stdout.contains(&b'\n') || stdout.len() == MAX_LINE_LEN;
            self.end = self
                .process
                .wait(input.as_bytes(), has_line)
                .unwrap_or_else(|error| Some(CheckerEnd::NotRun(error.to_string())));
        }

        let stdout = &mut self.process.stdout;
        let Some(len) = memchr::memchr(b'\n', stdout) else {
            self.end.get_or_insert_with(|| {
                CheckerEnd::Malformed(format!("wrote a line of over {} MiB", MAX_LINE_LEN >> 20))
            });
            return None;
        };
        let mut line: Vec<u8> = stdout.drain(..=len).collect();
        line.pop();
        Some(line)
    }
}

/// A running program under its own supervisor. Its methods return an error only if the harness
/// fails, and not if the program does.
struct Process<'a> {
    checker: &'a Checker,
    stop: &'a mut dyn FnMut() -> Option<i32>,
    supervisor: Supervisor,
    /// The write end of stdin, until either end is closed.
    stdin: Option<OwnedFd>,
    stdout_pipe: OutputPipe,
    stderr_pipe: OutputPipe,
    /// The output that has not been consumed. Output beyond `stdout_limit` bytes is discarded.
    stdout: Vec<u8>,
    stdout_limit: usize,
    redactor: StdoutRedactor,
    stderr: StderrLog,
}

impl<'a> Process<'a> {
    fn start(
        checker: &'a Checker,
        args: Vec<OsString>,
        stdout_limit: usize,
        stop: &'a mut dyn FnMut() -> Option<i32>,
    ) -> io::Result<Process<'a>> {
        let mut supervisor = Supervisor::start(None)?;
        let (child_stdin, stdin) = platform::pipe()?;
        platform::set_nonblocking(&stdin)?;
        let (stdout_pipe, child_stdout) = OutputPipe::open()?;
        let (stderr_pipe, child_stderr) = OutputPipe::open()?;

        let spawn = Spawn {
            incarnation_id: IncarnationId {
                process: ProcessId(0),
                incarnation: 0,
            },
            boot: 0,
            name: "checker".to_owned(),
            program: checker.program.clone().into(),
            arg0: checker.program.clone().into(),
            args,
            env: Vec::new(),
            cwd: std::env::current_dir()?,
        };
        supervisor.spawn(spawn, [child_stdin, child_stdout, child_stderr])?;

        Ok(Process {
            checker,
            stop,
            supervisor,
            stdin: Some(stdin),
            stdout_pipe,
            stderr_pipe,
            stdout: Vec::new(),
            stdout_limit,
            redactor: StdoutRedactor::default(),
            stderr: StderrLog::in_memory(),
        })
    }

    /// Writes `input`, and reads stdout until `is_complete` accepts it. Returns `None` in that
    /// case, or else the way in which the program ended: by exiting, timing out or being
    /// interrupted.
    fn wait(
        &mut self,
        mut input: &[u8],
        is_complete: impl Fn(&[u8]) -> bool,
    ) -> io::Result<Option<CheckerEnd>> {
        let timeout = self.checker.timeout;
        let start = platform::uptime();
        loop {
            input = &input[self.write(input)?..];
            if is_complete(&self.stdout) {
                return Ok(None);
            }

            match self.supervisor.poll_event()? {
                Some(ProcessEvent::Exited { exit, .. }) => {
                    self.read_rest()?;
                    return Ok(Some(CheckerEnd::Exited(exit)));
                }
                Some(ProcessEvent::SpawnFailed { error, .. }) => {
                    return Ok(Some(CheckerEnd::NotRun(error)));
                }
                Some(ProcessEvent::Spawned { .. }) | None => {}
            }
            if let Some(signal) = (self.stop)() {
                return Ok(Some(CheckerEnd::Interrupted { signal }));
            }
            if platform::uptime() - start >= timeout {
                return Ok(Some(CheckerEnd::TimedOut(timeout)));
            }

            let outputs = [&self.stdout_pipe.fd, &self.stderr_pipe.fd];
            let mut fds: Vec<PollFd> = outputs
                .into_iter()
                .flatten()
                .map(|fd| PollFd::new(fd, PollFlags::IN))
                .collect();
            if let Some(stdin) = &self.stdin
                && !input.is_empty()
            {
                fds.push(PollFd::new(stdin, PollFlags::OUT));
            }
            self.supervisor.wait(fds, Some(POLL_INTERVAL))?;
            self.read()?;
        }
    }

    /// Writes as much of `input` as fits into stdin, and returns the number of bytes.
    fn write(&mut self, input: &[u8]) -> io::Result<usize> {
        let Some(stdin) = &self.stdin else {
            return Ok(0);
        };
        if input.is_empty() {
            return Ok(0);
        }

        match rustix::io::write(stdin, input) {
            Ok(len) => Ok(len),
            Err(Errno::AGAIN | Errno::INTR) => Ok(0),
            // Do not report the closed pipe. The exit or the timeout that follows is a better
            // explanation.
            Err(Errno::PIPE) => {
                self.stdin = None;
                Ok(0)
            }
            Err(error) => Err(error.into()),
        }
    }

    /// Reads one chunk from each pipe. Returns `true` if there was any output.
    fn read(&mut self) -> io::Result<bool> {
        let stdout = self.stdout_pipe.read()?;
        let kept = self.redactor.redact(stdout);
        let room = self.stdout_limit - self.stdout.len();
        self.stdout.extend_from_slice(&kept[..kept.len().min(room)]);

        let stderr = self.stderr_pipe.read()?;
        self.stderr.write(stderr)?;
        Ok(!stdout.is_empty() || !stderr.is_empty())
    }

    /// Reads what is left in the pipes. The loop is bounded, because a descendant may keep writing.
    fn read_rest(&mut self) -> io::Result<()> {
        for _ in 0..MAX_FINAL_READS {
            if !self.read()? {
                break;
            }
        }
        Ok(())
    }

    /// Kills the program, if it is still running, and its descendants. Returns its output.
    fn finish(mut self, end: CheckerEnd) -> io::Result<CheckerOutput> {
        self.supervisor.shut_down()?;
        self.read_rest()?;
        Ok(CheckerOutput {
            name: self.checker.name.clone(),
            end,
            stdout: String::from_utf8_lossy(&self.stdout).into_owned(),
            stderr_tail: self.stderr.tail_excerpt(),
            ends_in_trace: self.stderr.ends_in_trace(),
        })
    }
}

/// The read end of a pipe, which is closed at EOF.
struct OutputPipe {
    fd: Option<OwnedFd>,
    buffer: Vec<u8>,
}

impl OutputPipe {
    /// Creates a nonblocking pipe. Also returns the write end.
    fn open() -> io::Result<(OutputPipe, OwnedFd)> {
        let (reader, writer) = platform::pipe()?;
        platform::set_nonblocking(&reader)?;
        let pipe = OutputPipe {
            fd: Some(reader),
            buffer: vec![0; 1 << 16],
        };
        Ok((pipe, writer))
    }

    /// Returns the next chunk without blocking. The chunk is empty if no data is available.
    fn read(&mut self) -> io::Result<&[u8]> {
        let Some(fd) = &self.fd else { return Ok(&[]) };
        let len = platform::read(fd, &mut self.buffer)?;
        if len == Some(0) {
            self.fd = None;
        }
        Ok(&self.buffer[..len.unwrap_or(0)])
    }
}
