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
use swelkie_store::checker::{CheckerEnd, CheckerOutput};

use crate::platform;
use crate::programs::StderrLog;
use crate::supervisor::{IncarnationId, ProcessEvent, Spawn, Supervisor};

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

    fn try_run(
        &self,
        run_dir: &Path,
        stop: &mut dyn FnMut() -> Option<i32>,
    ) -> io::Result<CheckerOutput> {
        let mut supervisor = Supervisor::start(None, None)?;
        let (stdout_pipe, child_stdout) = OutputPipe::open()?;
        let (stderr_pipe, child_stderr) = OutputPipe::open()?;
        let spawn = Spawn {
            incarnation_id: IncarnationId {
                node: 0,
                incarnation: 0,
            },
            name: "checker".to_owned(),
            program: self.program.clone().into(),
            args: vec![std::path::absolute(run_dir)?.into()],
            env: Vec::new(),
            cwd: std::env::current_dir()?,
        };
        let stdin = File::open("/dev/null")?.into();
        supervisor.spawn(spawn, [stdin, child_stdout, child_stderr])?;

        let mut pipes = [stdout_pipe, stderr_pipe];
        let mut stdout = Vec::new();
        let mut stderr = StderrLog::create(PathBuf::new(), false)?;
        // Reads one chunk from each pipe. Returns `true` if there was any output.
        let mut read_output =
            |[stdout_pipe, stderr_pipe]: &mut [OutputPipe; 2]| -> io::Result<bool> {
                let (out, err) = (stdout_pipe.read()?, stderr_pipe.read()?);
                stdout.extend(out.iter().take(MAX_STDOUT_LEN - stdout.len()));
                stderr.write(err)?;
                Ok(!out.is_empty() || !err.is_empty())
            };
        let start = platform::uptime();
        let end = loop {
            match supervisor.poll_event()? {
                Some(ProcessEvent::Exited { exit, .. }) => break CheckerEnd::Exited(exit),
                Some(ProcessEvent::SpawnFailed { error, .. }) => break CheckerEnd::NotRun(error),
                Some(ProcessEvent::Spawned { .. }) | None => {}
            }
            if let Some(signal) = stop() {
                break CheckerEnd::Interrupted { signal };
            }
            if platform::uptime() - start >= self.timeout {
                break CheckerEnd::TimedOut(self.timeout);
            }
            let open_pipes = pipes.iter().filter_map(|pipe| pipe.fd.as_ref());
            let fds = open_pipes.map(|fd| PollFd::new(fd, PollFlags::IN));
            supervisor.wait(fds.collect(), Some(POLL_INTERVAL))?;
            read_output(&mut pipes)?;
        };
        supervisor.shut_down()?;
        // Outside Linux, a descendant may have escaped and may keep writing.
        for _ in 0..MAX_FINAL_READS {
            if !read_output(&mut pipes)? {
                break;
            }
        }
        Ok(CheckerOutput {
            name: self.name.clone(),
            end,
            stdout: String::from_utf8_lossy(&stdout).into_owned(),
            stderr_tail: stderr.tail_excerpt(),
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
