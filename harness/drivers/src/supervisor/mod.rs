//! The supervisor: a process of ours that starts the nodes and outlives no run.
//!
//! Death signals do not reach grandchildren, and a harness that is killed with
//! SIGKILL can clean up nothing itself. So the same binary is started once more as
//! a sub-reaper: it spawns the nodes, and when its socket to the harness closes, for
//! whatever reason, it kills and reaps every descendant, those in sessions of their
//! own included, and exits. It is two processes, as a node may harm its parent.
//!
//! ```text
//!              ┌──────(socket)──────┐
//!   harness ───┴─ guard ─── keeper ─┴─┬─ n0 ── …      Ctrl-C, panic, SIGKILL of the harness
//!      │                              ├─ n1           close the socket
//!      └── pipes: stdin, stdout, stderr of every node, directly
//! ```
//!
//! The binary may be somebody's test, whose `main` is not ours. A function that runs
//! before `main` therefore looks for [`ENVIRONMENT`] and becomes the supervisor.

mod channel;
mod guard;
mod keeper;
mod message;
mod traced;
mod tree;

use std::fs::File;
use std::io::{
    self,
    ErrorKind::{BrokenPipe, ConnectionReset},
};
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::os::unix::process::ExitStatusExt;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};

use rustix::process::{Pid, kill_process};
use swelkie_engine::Exit;

use crate::platform;
use channel::{Channel, Received};
use guard::SIGNALLED;
use message::SupervisorRequest;

pub use message::{Life, ProcessEvent, Signal, Spawn};

/// Set in a process that is to be the supervisor: the number of its socket.
pub const ENVIRONMENT: &str = "SWELKIE_SUPERVISOR";
/// Set for every node and inherited by what it starts: the node's name.
pub const NODE: &str = "SWELKIE_NODE";
/// Set for every node and inherited by what it starts: which life it is, from 0.
pub const INCARNATION: &str = "SWELKIE_INCARNATION";

/// After this many sweeps somebody keeps the supervisor from its work: about 1 s.
const HINDERED: usize = 200;
/// So many may it take to kill everything, more than it allows itself: about 15 s.
const END: usize = 3_000;

/// The supervisor's exit status when it could not do its work.
pub(crate) const FAILURE: i32 = 255;

/// Whether the function before `main` is part of this binary.
static HOOKED: AtomicBool = AtomicBool::new(false);

ctor::declarative::ctor! {
    #[ctor(unsafe)]
    fn before_main() {
        HOOKED.store(true, Ordering::SeqCst);
        become_supervisor_if_asked();
    }
}

/// Runs the supervisor and exits, if this process was started to be it. Happens
/// by itself before `main`; calling it first thing in `main` does no harm.
pub fn become_supervisor_if_asked() {
    let Some(number) = std::env::var_os(ENVIRONMENT) else {
        return;
    };
    let status = match std::panic::catch_unwind(|| supervise(&number)) {
        Ok(Ok(status)) => status,
        Ok(Err(error)) => {
            eprintln!("swelkie: the supervisor of the node processes: {error}");
            FAILURE
        }
        Err(_panic) => FAILURE,
    };
    std::process::exit(status);
}

fn supervise(number: &std::ffi::OsStr) -> io::Result<i32> {
    if number != "0" {
        let text = format!("{ENVIRONMENT} is set to {number:?}; unset it, it is for internal use");
        return Err(io::Error::other(text));
    }
    // The socket came as stdin. Nodes get stdins of their own.
    let socket = io::stdin().as_fd().try_clone_to_owned()?;
    rustix::stdio::dup2_stdin(File::open("/dev/null")?)?;
    guard::run(socket)
}

/// The harness's hold on its supervisor. Dropping it kills every node.
pub struct Supervisor {
    child: Child,
    channel: Option<Channel<SupervisorRequest, ProcessEvent>>,
}

impl Supervisor {
    /// Starts the supervisor. When the last process has gone it removes `scratch`, if
    /// there is such a directory. If programs are to be `traced`, which takes the run's directory,
    /// they wait at their [gate](swelkie_tracer::gate), and see nothing that differs from run to run.
    ///
    /// # Errors
    /// If the operating system refuses, or this binary was linked in a way that
    /// lost the function before `main`.
    pub fn start(scratch: Option<&Path>, traced: Option<&Path>) -> io::Result<Supervisor> {
        if !HOOKED.load(Ordering::SeqCst) {
            return Err(io::Error::other(
                "this binary was linked without swelkie's function that runs before main",
            ));
        }
        let files = platform::raise_file_limit();
        let (ours, theirs) = channel::pair()?;
        let child = Command::new("/proc/self/exe")
            .env(ENVIRONMENT, "0")
            .stdin(Stdio::from(theirs))
            .stdout(Stdio::null())
            .spawn()?;
        let mut channel = Channel::new(ours)?;
        let scratch = scratch.map(Path::to_owned);
        let traced = traced.map(Path::to_owned);
        let begin = SupervisorRequest::Begin {
            files,
            scratch,
            traced,
        };
        channel.send(&begin, Vec::new())?;
        let channel = Some(channel);
        Ok(Supervisor { child, channel })
    }

    /// Starts a node with its ends of stdin, stdout and stderr.
    /// [`ProcessEvent::Spawned`] or [`ProcessEvent::SpawnFailed`] follows.
    ///
    /// # Errors
    /// If the command line is too long to be handed over.
    pub fn spawn(&mut self, spawn: Spawn, stdio: [OwnedFd; 3]) -> io::Result<()> {
        let sent =
            self.tell(|channel| channel.send(&SupervisorRequest::Spawn(spawn), stdio.into()));
        sent.map_err(|error| match error.raw_os_error() {
            Some(code) if code == rustix::io::Errno::MSGSIZE.raw_os_error() => {
                let text = "arguments and environment are too long (about 200 kB is the limit)";
                io::Error::new(io::ErrorKind::InvalidInput, text)
            }
            _ => error,
        })
    }

    /// Signals a node's processes. After a [`Signal::Kill`] that life is forgotten
    /// as soon as nobody of it is left.
    ///
    /// # Errors
    /// If the operating system refuses.
    pub fn signal(&mut self, life: Life, signal: Signal) -> io::Result<()> {
        self.tell(|channel| channel.send(&SupervisorRequest::Signal(life, signal), Vec::new()))
    }

    /// What happened since, one at a time.
    ///
    /// # Errors
    /// If the supervisor is gone: `BrokenPipe`. Nothing else says so.
    pub fn poll_event(&mut self) -> io::Result<Option<ProcessEvent>> {
        Ok(self.poll_event_and_handle()?.map(|(event, _)| event))
    }

    /// As [`Supervisor::poll_event`]; with [`ProcessEvent::Spawned`] of a traced program comes a handle of it.
    ///
    /// # Errors
    /// As [`Supervisor::poll_event`].
    pub fn poll_event_and_handle(&mut self) -> io::Result<Option<(ProcessEvent, Option<OwnedFd>)>> {
        match self.channel.as_mut().map(Channel::receive).transpose()? {
            Some(Received::Message(event, handles)) => {
                Ok(Some((event, handles.into_iter().next())))
            }
            Some(Received::Nothing) => Ok(None),
            Some(Received::End) | None => Err(BrokenPipe.into()),
        }
    }

    /// Readable when [`Supervisor::poll_event`] has something.
    #[must_use]
    pub fn fd(&self) -> BorrowedFd<'_> {
        self.channel.as_ref().expect("there until the end").fd()
    }

    /// Whether a request waits for the socket to be writable.
    #[must_use]
    pub fn has_unsent(&self) -> bool {
        self.channel.as_ref().is_some_and(Channel::has_unsent)
    }

    /// Sends what waits.
    ///
    /// # Errors
    /// If the operating system refuses.
    pub fn flush(&mut self) -> io::Result<()> {
        self.tell(Channel::flush)
    }

    /// Kills every node and whatever it started, and waits until they are gone. Tells how
    /// the supervisor ended: with status 0, unless it did so before it was asked to.
    ///
    /// # Errors
    /// If something is left after 15 s.
    pub fn end(&mut self) -> io::Result<Exit> {
        self.close()
    }

    /// Lets the guard go on if a node has stopped it; the guard does the same for the keeper.
    pub fn keep_awake(&self) {
        if let Some(pid) = Pid::from_raw(self.child.id().cast_signed()) {
            let _ = kill_process(pid, rustix::process::Signal::CONT);
        }
    }

    /// Sends something, if there is still somebody to hear it.
    fn tell(
        &mut self,
        send: impl FnOnce(&mut Channel<SupervisorRequest, ProcessEvent>) -> io::Result<()>,
    ) -> io::Result<()> {
        match self.channel.as_mut().map_or(Ok(()), send) {
            Err(error) if matches!(error.kind(), BrokenPipe | ConnectionReset) => Ok(()),
            sent => sent,
        }
    }

    fn close(&mut self) -> io::Result<Exit> {
        let Some(channel) = self.channel.take() else {
            return Ok(Exit::Code(0));
        };
        // Half closed, it still takes what the keeper has to say.
        let _ = rustix::net::shutdown(channel.fd(), rustix::net::Shutdown::Write);
        let mut sweeps = 0..END;
        let status = loop {
            match self.child.try_wait() {
                Ok(Some(status)) => break status,
                Ok(None) => {}
                // Somebody in this process may reap every child: then it is gone as well.
                Err(_) => return Ok(Exit::Code(0)),
            }
            let Some(sweep) = sweeps.next() else {
                let text = "node processes are left that SIGKILL does not end";
                return Err(io::Error::new(io::ErrorKind::TimedOut, text));
            };
            if sweep > HINDERED {
                // The guard itself is left: it clears up, and tells how it went.
                let _ = tree::kill_below(self.child.id().cast_signed());
            }
            self.keep_awake();
            platform::wait_for_exit(&self.child, tree::SWEEP);
        };
        match (status.code(), status.signal()) {
            (Some(FAILURE), _) => Err(io::Error::other(
                "the supervisor of the node processes failed",
            )),
            (Some(code), _) if code > SIGNALLED => Ok(Exit::Signal(code - SIGNALLED)),
            (Some(code), _) => Ok(Exit::Code(code)),
            (None, signal) => Ok(Exit::Signal(signal.unwrap_or(0))),
        }
    }
}

impl Drop for Supervisor {
    fn drop(&mut self) {
        // Nobody is left to tell.
        let _ = self.close();
    }
}
