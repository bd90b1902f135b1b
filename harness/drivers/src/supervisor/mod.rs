//! The supervisor, which spawns the nodes and ensures that no process outlives the run.
//!
//! If the harness receives SIGKILL, it has no chance to stop its nodes. It therefore starts its own
//! binary a second time as a supervisor, and asks the supervisor over a socket to spawn each node.
//! Every node gets its own process group. When the socket closes for any reason, the supervisor
//! kills these groups and exits.
//!
//! The supervisor consists of two processes, because a node may kill or stop its parent. The
//! *reaper* is the parent of the nodes. The *guard* is the parent of the reaper, and steps in if
//! the reaper is killed or stopped.
//!
//! A node may start a process that leaves its process group. On Linux, the supervisor finds such a
//! process in `/proc`. Both of its processes are *subreapers* for that purpose, which means that
//! they adopt orphaned descendants. On other systems, a process that has left its group is neither
//! signaled nor cleaned up.
//!
//! ```text
//!              ┌──────(socket)──────┐
//!   harness ───┴─ guard ─── reaper ─┴─┬─ n0 ── …      Ctrl-C, a panic or SIGKILL of the harness
//!      │                              ├─ n1           closes the socket
//!      └── pipes: stdin, stdout and stderr of every node, connected directly
//! ```
//!
//! The binary may be a user's test executable, whose `main` Swelkie does not control. A constructor
//! that runs before `main` therefore runs the supervisor if `SWELKIE_SUPERVISOR` is set.

mod channel;
mod guard;
mod message;
mod private_mounts;
mod reaper;
mod sandbox;
mod stand_in;
mod tree;

use std::fs::File;
use std::io::{self, ErrorKind::BrokenPipe};
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::os::unix::process::ExitStatusExt;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use rustix::event::PollFd;
use rustix::process::{Pid, kill_process};
use swelkie_engine::{Exit, IncarnationId};

use crate::{linux, platform, scratch};
use channel::{Channel, Received};
use guard::SIGNAL_EXIT_BASE;
use message::{Init, SupervisorRequest};

pub(crate) use guard::ignore_termination_signals;
pub(crate) use message::{ProcessEvent, SandboxLayout, SandboxSettings, Signal, Spawn};

/// The environment variable that makes a process run as the supervisor. Its value is [`SOCKET_FD`].
const ENVIRONMENT: &str = "SWELKIE_SUPERVISOR";
/// The file descriptor on which the supervisor inherits its socket: stdin.
const SOCKET_FD: &str = "0";
/// The environment variable that holds the node's id. The node's descendants inherit it.
pub const NODE: &str = "SWELKIE_NODE";
/// The environment variable that holds the node's incarnation number, starting at 0.
pub const INCARNATION: &str = "SWELKIE_INCARNATION";

/// The number of sweeps (about 1 s) after which the harness assumes that the reaper cannot finish,
/// and kills the remaining processes itself. A *sweep* is one round of the shutdown loop.
const OBSTRUCTED_SWEEPS: usize = 200;
/// The number of sweeps (about 15 s) to wait for shutdown. Exceeds the supervisor's own timeout.
const SHUTDOWN_SWEEPS: usize = 3_000;

/// The supervisor's exit status after an internal error.
pub(crate) const FAILURE: i32 = 255;

/// `true` once the constructor has run, which proves that the linker has kept it.
static CONSTRUCTOR_RAN: AtomicBool = AtomicBool::new(false);

ctor::declarative::ctor! {
    #[ctor(unsafe)]
    fn before_main() {
        CONSTRUCTOR_RAN.store(true, Ordering::SeqCst);
        run_supervisor_if_requested();
        if let Some(id) = std::env::var_os(scratch::ENVIRONMENT) {
            std::process::exit(scratch::run_janitor(&id).map_or(FAILURE, |()| 0));
        }
    }
}

/// Returns an error if executing this binary again would run its `main` instead of a helper process.
pub(crate) fn ensure_constructor_ran() -> io::Result<()> {
    if !CONSTRUCTOR_RAN.load(Ordering::SeqCst) {
        return Err(io::Error::other(
            "this binary was linked without Swelkie's pre-main constructor",
        ));
    }
    Ok(())
}

/// Runs the supervisor and exits if [`ENVIRONMENT`] is set, and does nothing otherwise.
fn run_supervisor_if_requested() {
    let Some(socket_fd) = std::env::var_os(ENVIRONMENT) else {
        return;
    };
    let status = match std::panic::catch_unwind(|| supervise(&socket_fd)) {
        Ok(Ok(status)) => status,
        Ok(Err(error)) => {
            eprintln!("swelkie: node supervisor: {error}");
            FAILURE
        }
        Err(_panic) => FAILURE,
    };
    std::process::exit(status);
}

fn supervise(socket_fd: &std::ffi::OsStr) -> io::Result<i32> {
    if socket_fd != SOCKET_FD {
        let message = format!(
            "{ENVIRONMENT} is set to {socket_fd:?}, but is reserved for internal use; unset it"
        );
        return Err(io::Error::other(message));
    }
    // The socket was passed as stdin. Move it to another file descriptor.
    let socket = io::stdin().as_fd().try_clone_to_owned()?;
    rustix::stdio::dup2_stdin(File::open("/dev/null")?)?;
    guard::run(socket)
}

/// A handle to the supervisor process. Dropping it kills every node.
pub(crate) struct Supervisor {
    child: Child,
    channel: Option<Channel<SupervisorRequest, ProcessEvent>>,
}

impl Supervisor {
    /// Starts the supervisor.
    ///
    /// If `sandbox` is set, each program waits for the tracer before `execve` (see
    /// [`swelkie_tracer::spawn`]) and runs in namespaces that look the same in every run.
    ///
    /// # Errors
    /// Returns an error if the process cannot be spawned, or if the linker has dropped the
    /// constructor that runs before `main`.
    pub(crate) fn start(sandbox: Option<SandboxSettings>) -> io::Result<Supervisor> {
        ensure_constructor_ran()?;

        let stdout = scratch::keep_alive()?;
        let file_limit = platform::raise_file_limit();
        let (local, remote) = channel::pair()?;
        // Re-execute this binary. The variable makes its constructor run the supervisor.
        let child = platform::with_spawn_lock(|| {
            Command::new(linux::current_exe()?)
                .env(ENVIRONMENT, SOCKET_FD)
                .stdin(Stdio::from(remote))
                .stdout(stdout)
                .spawn()
        })?;

        let init = Init {
            file_limit,
            sandbox,
        };
        let mut channel = Channel::new(local)?;
        channel.send(&SupervisorRequest::Init(init), Vec::new())?;
        Ok(Supervisor {
            child,
            channel: Some(channel),
        })
    }

    /// Starts a node. `stdio` holds the child's ends of stdin, stdout and stderr. The result is
    /// reported as [`ProcessEvent::Spawned`] or [`ProcessEvent::SpawnFailed`].
    ///
    /// # Errors
    /// Returns an error if the request cannot be sent.
    pub(crate) fn spawn(&mut self, spawn: Spawn, stdio: [OwnedFd; 3]) -> io::Result<()> {
        self.send_request(|channel| channel.send(&SupervisorRequest::Spawn(spawn), stdio.into()))
    }

    /// Sends a signal to the processes of a node. After [`Signal::Kill`], the supervisor forgets
    /// the incarnation as soon as all of its processes have exited.
    ///
    /// # Errors
    /// Returns an error if the request cannot be sent.
    pub(crate) fn signal(
        &mut self,
        incarnation_id: IncarnationId,
        signal: Signal,
    ) -> io::Result<()> {
        let request = SupervisorRequest::Signal(incarnation_id, signal);
        self.send_request(|channel| channel.send(&request, Vec::new()))
    }

    /// Returns the next event without blocking, or `None` if there is none.
    ///
    /// # Errors
    /// Returns `BrokenPipe` if the supervisor has exited. No other method reports this condition.
    pub(crate) fn poll_event(&mut self) -> io::Result<Option<ProcessEvent>> {
        Ok(self.poll_event_with_pidfd()?.map(|(event, _)| event))
    }

    /// Like [`Supervisor::poll_event`], but also returns the pidfd that accompanies the
    /// [`ProcessEvent::Spawned`] of a traced program.
    ///
    /// # Errors
    /// Returns `BrokenPipe` if the supervisor has exited, and `EMFILE` if the pidfd exceeds the
    /// open file limit.
    pub(crate) fn poll_event_with_pidfd(
        &mut self,
    ) -> io::Result<Option<(ProcessEvent, Option<OwnedFd>)>> {
        let channel = self.channel.as_mut().ok_or(BrokenPipe)?;
        match channel.receive()? {
            Received::Message(event, fds) => Ok(Some((event, fds?.pop()))),
            Received::Empty => Ok(None),
            Received::Closed => Err(BrokenPipe.into()),
        }
    }

    /// Returns a file descriptor that is readable when [`Supervisor::poll_event`] has an event.
    ///
    /// # Panics
    /// Panics if called after [`Supervisor::shut_down`].
    #[must_use]
    pub(crate) fn fd(&self) -> BorrowedFd<'_> {
        self.channel
            .as_ref()
            .expect("the supervisor has not been shut down")
            .fd()
    }

    /// Blocks until an event may be available, one of `others` is ready, or `timeout` has elapsed.
    /// Also sends queued requests.
    ///
    /// # Errors
    /// Returns an error if polling fails or a request cannot be sent.
    pub(crate) fn wait(
        &mut self,
        others: Vec<PollFd>,
        timeout: Option<Duration>,
    ) -> io::Result<()> {
        let mut fds = others;
        if let Some(channel) = &self.channel {
            fds.push(channel.poll_fd());
        }
        platform::poll(&mut fds, timeout)?;
        self.flush()
    }

    /// Returns `true` if requests are queued until the socket is writable.
    #[must_use]
    pub(crate) fn has_unsent(&self) -> bool {
        self.channel.as_ref().is_some_and(Channel::has_unsent)
    }

    /// Sends queued requests until the socket buffer is full.
    ///
    /// # Errors
    /// Returns an error if a request cannot be sent.
    pub(crate) fn flush(&mut self) -> io::Result<()> {
        self.send_request(Channel::flush)
    }

    /// Kills every node and its descendants, and waits until they have exited. Returns the exit
    /// status of the supervisor, which is 0 unless the supervisor was killed earlier.
    ///
    /// # Errors
    /// Returns an error if processes remain after 15 s, or if the supervisor failed.
    pub(crate) fn shut_down(&mut self) -> io::Result<Exit> {
        let Some(channel) = self.channel.take() else {
            // An earlier call has already shut the supervisor down.
            return Ok(Exit::Code(0));
        };
        // EOF tells the reaper to kill the nodes. The read side stays open for its last events.
        let _ = rustix::net::shutdown(channel.fd(), rustix::net::Shutdown::Write);

        // `self.child` is the guard: the reaper's parent, which passes on the reaper's exit status.
        for sweep in 0..SHUTDOWN_SWEEPS {
            match self.child.try_wait() {
                Ok(Some(status)) => return reaper_exit(status),
                Ok(None) => {}
                // Other code in this process may have reaped all of its children, including the
                // guard. The guard has then exited.
                Err(_) => return Ok(Exit::Code(0)),
            }

            // The reaper may be unable to finish, for example because a node keeps stopping it.
            if sweep > OBSTRUCTED_SWEEPS {
                // Spare the guard, which cleans up and reports the result in its exit status.
                let _ = tree::kill_descendants(self.child.id().cast_signed());
            }
            self.resume_guard();
            linux::wait_for_exit(&self.child, tree::SWEEP_INTERVAL);
        }

        let message = "some node processes are still running after SIGKILL";
        Err(io::Error::new(io::ErrorKind::TimedOut, message))
    }

    /// Sends SIGCONT to the guard, in case a node has stopped it. The guard does the same for the
    /// reaper.
    pub(crate) fn resume_guard(&self) {
        if let Some(pid) = Pid::from_raw(self.child.id().cast_signed()) {
            let _ = kill_process(pid, rustix::process::Signal::CONT);
        }
    }

    /// Calls `send` on the channel, and ignores the error if the supervisor has exited.
    fn send_request(
        &mut self,
        send: impl FnOnce(&mut Channel<SupervisorRequest, ProcessEvent>) -> io::Result<()>,
    ) -> io::Result<()> {
        match self.channel.as_mut().map_or(Ok(()), send) {
            Err(error) if error.kind() == BrokenPipe => Ok(()),
            sent => sent,
        }
    }
}

/// Decodes the exit status of the guard, which passes on that of the reaper.
fn reaper_exit(status: ExitStatus) -> io::Result<Exit> {
    match status.code() {
        Some(FAILURE) => Err(io::Error::other("the node supervisor failed")),
        Some(code) if code > SIGNAL_EXIT_BASE => Ok(Exit::Signal(code - SIGNAL_EXIT_BASE)),
        Some(code) => Ok(Exit::Code(code)),
        None => Ok(Exit::Signal(status.signal().unwrap_or(0))),
    }
}

impl Drop for Supervisor {
    fn drop(&mut self) {
        // A destructor has no way to report the error.
        let _ = self.shut_down();
    }
}
