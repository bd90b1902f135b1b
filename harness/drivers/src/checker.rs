//! Runs a user's checker program on a run directory.
//!
//! The program is started by a [supervisor](crate::supervisor), so neither it nor its descendants
//! outlive the call. Its stdin is `/dev/null`, and only a bounded part of its output is kept.

use std::fs::File;
use std::io;
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};
use std::time::Duration;

use rustix::event::{PollFd, PollFlags};
use swelkie_engine::{IncarnationId, ProcessId};
use swelkie_store::checker::{CheckerEnd, CheckerOutput};

use crate::platform;
use crate::programs::StderrLog;
use crate::supervisor::{ProcessEvent, Spawn, Supervisor};

/// The number of bytes of stdout that are kept.
const MAX_STDOUT_LEN: usize = 64 << 10;
/// The number of reads that empty a pipe of the maximum capacity, 1 MiB.
const MAX_FINAL_READS: usize = 16;
/// The maximum time between checks for an interruption.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// A program that checks a finished run.
#[derive(Clone, Debug)]
pub struct Checker {
    /// The program as the user named it, for reports.
    pub name: String,
    /// The absolute path of the executable.
    pub program: PathBuf,
    /// The wall time after which the program is killed.
    pub timeout: Duration,
}

impl Checker {
    /// Runs the program in the current directory, with the absolute path of `run_dir` as its only
    /// argument.
    ///
    /// `stop` is polled while the program runs, and returns a signal number to interrupt it. A
    /// failure to run the program is reported as [`CheckerEnd::NotRun`].
    #[must_use]
    pub fn run(&self, run_dir: &Path, stop: &mut dyn FnMut() -> Option<i32>) -> CheckerOutput {
        self.try_run(run_dir, stop)
            .unwrap_or_else(|error| CheckerOutput::not_run(&self.name, error.to_string()))
    }

    /// Runs the program under its own supervisor. Returns an error only if the harness fails, and
    /// not if the program does.
    fn try_run(
        &self,
        run_dir: &Path,
        stop: &mut dyn FnMut() -> Option<i32>,
    ) -> io::Result<CheckerOutput> {
        let mut supervisor = Supervisor::start(None, None)?;
        let (stdout_pipe, child_stdout) = OutputPipe::open()?;
        let (stderr_pipe, child_stderr) = OutputPipe::open()?;
        let stdin = File::open("/dev/null")?.into();
        supervisor.spawn(
            self.spawn_request(run_dir)?,
            [stdin, child_stdout, child_stderr],
        )?;

        let mut capture = Capture {
            stdout_pipe,
            stderr_pipe,
            stdout: Vec::new(),
            stderr: StderrLog::in_memory(),
        };
        let end = self.wait(&mut supervisor, &mut capture, stop)?;

        // Kill the descendants, and the program itself if it has timed out or was interrupted.
        supervisor.shut_down()?;

        // Read what is left in the pipes. The loop is bounded, because outside Linux, a descendant
        // may have escaped and may keep writing.
        for _ in 0..MAX_FINAL_READS {
            if !capture.read()? {
                break;
            }
        }
        Ok(CheckerOutput {
            name: self.name.clone(),
            end,
            stdout: String::from_utf8_lossy(&capture.stdout).into_owned(),
            stderr_tail: capture.stderr.tail_excerpt(),
        })
    }

    fn spawn_request(&self, run_dir: &Path) -> io::Result<Spawn> {
        Ok(Spawn {
            incarnation_id: IncarnationId {
                process: ProcessId(0),
                incarnation: 0,
            },
            boot: 0,
            name: "checker".to_owned(),
            program: self.program.clone().into(),
            args: vec![std::path::absolute(run_dir)?.into()],
            env: Vec::new(),
            cwd: std::env::current_dir()?,
        })
    }

    /// Reads the program's output until it exits, times out or is interrupted.
    fn wait(
        &self,
        supervisor: &mut Supervisor,
        capture: &mut Capture,
        stop: &mut dyn FnMut() -> Option<i32>,
    ) -> io::Result<CheckerEnd> {
        let start = platform::uptime();
        loop {
            match supervisor.poll_event()? {
                Some(ProcessEvent::Exited { exit, .. }) => return Ok(CheckerEnd::Exited(exit)),
                Some(ProcessEvent::SpawnFailed { error, .. }) => {
                    return Ok(CheckerEnd::NotRun(error));
                }
                Some(ProcessEvent::Spawned { .. }) | None => {}
            }
            if let Some(signal) = stop() {
                return Ok(CheckerEnd::Interrupted { signal });
            }
            if platform::uptime() - start >= self.timeout {
                return Ok(CheckerEnd::TimedOut(self.timeout));
            }

            supervisor.wait(capture.poll_fds(), Some(POLL_INTERVAL))?;
            capture.read()?;
        }
    }
}

/// The output pipes of the program, and the part of its output that is kept.
struct Capture {
    stdout_pipe: OutputPipe,
    stderr_pipe: OutputPipe,
    stdout: Vec<u8>,
    stderr: StderrLog,
}

impl Capture {
    /// Returns a poll entry for each pipe that is still open.
    fn poll_fds(&self) -> Vec<PollFd<'_>> {
        [&self.stdout_pipe.fd, &self.stderr_pipe.fd]
            .into_iter()
            .flatten()
            .map(|fd| PollFd::new(fd, PollFlags::IN))
            .collect()
    }

    /// Reads one chunk from each pipe. Returns `true` if there was any output.
    fn read(&mut self) -> io::Result<bool> {
        let stdout = self.stdout_pipe.read()?;
        let room = MAX_STDOUT_LEN - self.stdout.len();
        self.stdout.extend(stdout.iter().take(room));

        let stderr = self.stderr_pipe.read()?;
        self.stderr.write(stderr)?;
        Ok(!stdout.is_empty() || !stderr.is_empty())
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
