//! One node: its current process, if any, and what outlives it.

use std::io;
use std::os::fd::OwnedFd;

use swelkie_engine::{Exit, Output};
use swelkie_protocol::Time;

use super::outbox::Outbox;
use crate::platform;
use crate::programs::{Home, LineReader};
use crate::supervisor::Life;

/// Pipes this large save switches between harness and nodes, but count against a
/// limit per user (64 MiB where it was not changed): only for few nodes.
pub(super) const LARGE_PIPE: usize = 1 << 20;
const FEW_NODES: usize = 16;

/// A node over all its lives.
pub(super) struct LiveNode {
    pub(super) home: Home,
    pub(super) process: Option<LiveProcess>,
    /// What is to be done once the earlier life has been handed in as exited.
    pub(super) waiting: Vec<Output>,
}

impl LiveNode {
    pub(super) fn new(home: Home) -> LiveNode {
        let (process, waiting) = (None, Vec::new());
        LiveNode {
            home,
            process,
            waiting,
        }
    }
}

/// One life of a node, from the request to start it until its exit is handed in.
pub(super) struct LiveProcess {
    pub(super) life: Life,
    /// None until it runs.
    pub(super) pid: Option<i32>,
    /// None when the node does not read it any more.
    pub(super) stdin: Option<OwnedFd>,
    /// None after its end.
    pub(super) stdout: Option<OwnedFd>,
    pub(super) stderr: Option<OwnedFd>,
    pub(super) lines: LineReader,
    pub(super) outbox: Outbox,
    /// The poller tells when stdin can be written.
    pub(super) blocked: bool,
    /// The outbox is to be written at the end of this pass.
    pub(super) dirty: bool,
    /// We sent SIGKILL.
    pub(super) killed: bool,
    /// We sent SIGKILL or SIGTERM: half a line is no anomaly.
    pub(super) ended_by_us: bool,
    /// It ended; what it wrote may not all be read.
    pub(super) exit: Option<Exit>,
    /// When to look at what its closed pipes mean.
    pub(super) settle_at: Option<Time>,
    /// `Input::Closed` was handed in.
    pub(super) told_closed: bool,
    /// `Input::Deaf` was handed in.
    pub(super) told_deaf: bool,
}

impl LiveProcess {
    /// A process that is about to be started, and its own ends of stdin, stdout, stderr.
    pub(super) fn prepare(
        life: Life,
        line_limit: usize,
        nodes: usize,
    ) -> io::Result<(LiveProcess, [OwnedFd; 3])> {
        let (child_stdin, stdin) = platform::pipe()?;
        let (stdout, child_stdout) = platform::pipe()?;
        let (stderr, child_stderr) = platform::pipe()?;
        for end in [&stdin, &stdout, &stderr] {
            platform::set_nonblocking(end)?;
        }
        if nodes <= FEW_NODES {
            platform::grow_pipe(&stdin, LARGE_PIPE);
            platform::grow_pipe(&stdout, LARGE_PIPE);
        }
        let process = LiveProcess {
            life,
            pid: None,
            stdin: Some(stdin),
            stdout: Some(stdout),
            stderr: Some(stderr),
            lines: LineReader::new(line_limit),
            outbox: Outbox::default(),
            blocked: false,
            dirty: false,
            killed: false,
            ended_by_us: false,
            exit: None,
            settle_at: None,
            told_closed: false,
            told_deaf: false,
        };
        Ok((process, [child_stdin, child_stdout, child_stderr]))
    }
}
