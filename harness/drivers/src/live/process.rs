//! The state of a live node and of its current process.

use std::io;
use std::os::fd::OwnedFd;

use swelkie_engine::{Exit, Output};
use swelkie_protocol::Time;

use super::outbox::Outbox;
use crate::platform;
use crate::programs::{LineReader, NodeFiles};
use crate::supervisor::IncarnationId;

/// The pipe capacity for small clusters. Large pipes reduce context switches, but count toward a
/// per-user limit (`pipe-user-pages-soft`, 64 MiB by default).
pub(super) const LARGE_PIPE_SIZE: usize = 1 << 20;
const MAX_NODES_WITH_LARGE_PIPES: usize = 16;

/// The state of a node across all of its incarnations.
pub(super) struct LiveNode {
    pub(super) files: NodeFiles,
    pub(super) process: Option<LiveProcess>,
    /// Outputs that are deferred until the previous incarnation's exit has been reported.
    pub(super) deferred: Vec<Output>,
}

impl LiveNode {
    pub(super) fn new(files: NodeFiles) -> LiveNode {
        let (process, deferred) = (None, Vec::new());
        LiveNode {
            files,
            process,
            deferred,
        }
    }
}

/// One incarnation of a node, from the spawn request until its exit is reported.
pub(super) struct LiveProcess {
    pub(super) incarnation_id: IncarnationId,
    /// `None` until the process has been spawned.
    pub(super) pid: Option<i32>,
    /// `None` once either end of the pipe has been closed.
    pub(super) stdin: Option<OwnedFd>,
    /// `None` after EOF.
    pub(super) stdout: Option<OwnedFd>,
    pub(super) stderr: Option<OwnedFd>,
    pub(super) lines: LineReader,
    pub(super) outbox: Outbox,
    /// `true` if stdin is full and registered with the poller.
    pub(super) blocked: bool,
    /// `true` if the outbox must be flushed at the end of this iteration.
    pub(super) dirty: bool,
    /// `true` if the harness has sent SIGKILL.
    pub(super) killed: bool,
    /// `true` if the harness has sent SIGKILL or SIGTERM. An incomplete line is then not an
    /// anomaly.
    pub(super) signaled: bool,
    /// The exit status, once known. The pipes may still contain output.
    pub(super) exit: Option<Exit>,
    /// The end of the grace period that follows a closed pipe or an exit.
    pub(super) grace_deadline: Option<Time>,
    /// `true` if the core has been notified that stdout is closed.
    pub(super) stdout_close_reported: bool,
    /// `true` if the core knows that stdin is closed.
    pub(super) stdin_close_reported: bool,
}

impl LiveProcess {
    /// Creates the pipes for a process that is about to be spawned. Also returns the child's ends
    /// of stdin, stdout and stderr.
    pub(super) fn with_pipes(
        incarnation_id: IncarnationId,
        line_limit: usize,
        node_count: usize,
    ) -> io::Result<(LiveProcess, [OwnedFd; 3])> {
        let (child_stdin, stdin) = platform::pipe()?;
        let (stdout, child_stdout) = platform::pipe()?;
        let (stderr, child_stderr) = platform::pipe()?;
        for end in [&stdin, &stdout, &stderr] {
            platform::set_nonblocking(end)?;
        }
        if node_count <= MAX_NODES_WITH_LARGE_PIPES {
            platform::grow_pipe(&stdin, LARGE_PIPE_SIZE);
            platform::grow_pipe(&stdout, LARGE_PIPE_SIZE);
        }
        let process = LiveProcess {
            incarnation_id,
            pid: None,
            stdin: Some(stdin),
            stdout: Some(stdout),
            stderr: Some(stderr),
            lines: LineReader::new(line_limit),
            outbox: Outbox::default(),
            blocked: false,
            dirty: false,
            killed: false,
            signaled: false,
            exit: None,
            grace_deadline: None,
            stdout_close_reported: false,
            stdin_close_reported: false,
        };
        Ok((process, [child_stdin, child_stdout, child_stderr]))
    }
}
