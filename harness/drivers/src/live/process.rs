//! The state of a live node and of its current process.

use std::io;
use std::os::fd::OwnedFd;

use swelkie_engine::{Exit, IncarnationId, Output};
use swelkie_protocol::Time;
use tokio::net::unix::pipe::{Receiver, Sender};
use tokio::sync::watch;

use super::outbox::Outbox;
use super::pipes::{Flow, Stream};
use crate::platform;
use crate::programs::stacks::StackDump;
use crate::programs::{LineReader, NodeFiles};

/// The state of a node across all of its incarnations. Each restart begins a new incarnation.
pub(super) struct LiveNode {
    pub(super) files: NodeFiles,
    pub(super) process: Option<LiveProcess>,
    /// The engine's outputs that are deferred until the previous incarnation's exit has been
    /// reported.
    pub(super) deferred: Vec<Output>,
    /// The time at which output was last read from stdout.
    pub(super) last_output: Time,
    /// The stacks that one of the node's processes is printing.
    pub(super) dump: Option<StackDump>,
}

impl LiveNode {
    pub(super) fn new(files: NodeFiles) -> LiveNode {
        LiveNode {
            files,
            process: None,
            deferred: Vec::new(),
            last_output: Time::ZERO,
            dump: None,
        }
    }

    /// Returns `true` if the node has a process that is not known to have exited.
    pub(super) fn is_running(&self) -> bool {
        self.process
            .as_ref()
            .is_some_and(|process| process.exit.is_none())
    }

    /// Returns the PID of the node's main process, if it has one.
    pub(super) fn pid(&self) -> Option<i32> {
        self.process.as_ref()?.pid
    }

    /// Returns the write end of the process's stdin, if it is open.
    pub(super) fn stdin(&self) -> Option<&Sender> {
        self.process.as_ref()?.stdin.as_ref()
    }
}

/// One incarnation of a node, from the spawn request until its exit is reported.
pub(super) struct LiveProcess {
    pub(super) incarnation_id: IncarnationId,
    /// `None` until the process has been spawned, and after the supervisor has shut down.
    pub(super) pid: Option<i32>,
    /// `None` once either end of the pipe has been closed.
    pub(super) stdin: Option<Sender>,
    pub(super) outbox: Outbox,
    /// The output pipes, until their tasks are started.
    pub(super) unread: Vec<(Stream, Receiver)>,
    /// The number of output pipes whose task is running.
    pub(super) open_pipes: usize,
    /// Controls the tasks of the output pipes.
    pub(super) flow: watch::Sender<Flow>,
    pub(super) lines: LineReader,
    /// `true` if the harness has sent SIGKILL.
    pub(super) killed: bool,
    /// `true` if the harness has sent SIGKILL or SIGTERM. An incomplete line is then not an
    /// anomaly.
    pub(super) signaled: bool,
    /// The exit status, once known. The pipes may still contain output.
    pub(super) exit: Option<Exit>,
}

impl LiveProcess {
    /// Creates the pipes for a process that is about to be spawned. Also returns the child's ends
    /// of stdin, stdout and stderr.
    pub(super) fn with_pipes(
        incarnation_id: IncarnationId,
        line_limit: usize,
    ) -> io::Result<(LiveProcess, [OwnedFd; 3])> {
        let (child_stdin, stdin) = platform::pipe()?;
        let (stdout, child_stdout) = platform::pipe()?;
        let (stderr, child_stderr) = platform::pipe()?;
        let process = LiveProcess {
            incarnation_id,
            pid: None,
            stdin: Some(Sender::from_owned_fd(stdin)?),
            outbox: Outbox::default(),
            unread: vec![
                (Stream::Stdout, Receiver::from_owned_fd(stdout)?),
                (Stream::Stderr, Receiver::from_owned_fd(stderr)?),
            ],
            open_pipes: 0,
            flow: watch::Sender::new(Flow::Normal),
            lines: LineReader::for_stdout(line_limit),
            killed: false,
            signaled: false,
            exit: None,
        };
        Ok((process, [child_stdin, child_stdout, child_stderr]))
    }
}
