//! The guard, a process of the supervisor that protects against nodes which kill or stop their
//! parent.
//!
//! The guard is the parent of the [reaper](super::reaper), and only waits for it. If the reaper is
//! stopped, the guard sends it SIGCONT. If the reaper is killed on Linux, its descendants are
//! reparented to the guard, which adopts orphans (it is a *subreaper*), and the guard kills them.

use std::io;
use std::os::fd::OwnedFd;

use rustix::io::retry_on_intr;
use rustix::process::{Pid, Signal, WaitOptions, kill_process, waitpid};
use signal_hook::consts::{SIGCHLD, SIGHUP, SIGINT, SIGPIPE, SIGQUIT, SIGTERM};

use super::channel::{Channel, Received};
use super::message::{Init, ProcessEvent, SupervisorRequest};
use super::reaper::Reaper;
use super::sandbox::Sandbox;
use super::tree;
use crate::{linux, platform};

/// The guard exits with this value plus the signal number if a signal killed the reaper.
pub(super) const SIGNAL_EXIT_BASE: i32 = 128;

/// Forks the reaper and runs the guard. Returns in both processes, with the exit status of each.
pub(super) fn run(socket: OwnedFd) -> io::Result<i32> {
    ignore_termination_signals()?;
    tree::become_subreaper()?;

    let mut channel = Channel::new(socket)?;
    let Some(init) = receive_init(&mut channel)? else {
        return Ok(0);
    };
    if init.sandbox.is_some() {
        platform::close_inherited_on_exec()?;
    } else {
        platform::set_file_limit(init.file_limit);
    }

    // This must precede the fork, because only children enter the new PID namespace.
    let has_namespaces = init.sandbox.is_some() && linux::namespaces::unshare().is_ok();
    if has_namespaces {
        linux::namespaces::unshare_ipc();
    }

    if linux::is_multithreaded()? {
        return Err(io::Error::other("cannot fork a multithreaded process"));
    }
    // SAFETY: this runs before `main`, so only another constructor could have started a thread.
    let Some(reaper) = (unsafe { platform::fork() })? else {
        // This is the child, which becomes the reaper.
        let sandbox = init
            .sandbox
            .map(|settings| Sandbox::new(settings, has_namespaces));
        Reaper::new(channel, sandbox)?.run()?;
        return Ok(0);
    };

    // The harness detects the reaper's exit by EOF on the socket, so close the guard's copy.
    drop(channel);
    guard(reaper)
}

/// Ignores the signals that a terminal or an init system sends to all processes, so that only the
/// harness reacts to them. Installs no-op handlers instead of `SIG_IGN`, which nodes would inherit.
pub(crate) fn ignore_termination_signals() -> io::Result<()> {
    for signal in [SIGINT, SIGTERM, SIGHUP, SIGQUIT, SIGPIPE] {
        platform::ignore_signal(signal)?;
    }
    Ok(())
}

/// Waits for the reaper to exit, and cleans up after it. Returns the guard's exit status.
fn guard(reaper: Pid) -> io::Result<i32> {
    let status = wait_for_reaper(reaper)?;

    // A reaper that was killed could not clean up, so the guard kills the remaining processes.
    if status > SIGNAL_EXIT_BASE {
        tree::kill_and_reap_all(&platform::signal_stream(SIGCHLD)?, Vec::new())?;
    }
    Ok(status)
}

/// Waits for the `Init` request. Returns `None` if the harness has already exited.
fn receive_init(
    channel: &mut Channel<ProcessEvent, SupervisorRequest>,
) -> io::Result<Option<Init>> {
    loop {
        match channel.receive()? {
            Received::Message(SupervisorRequest::Init(init), _) => return Ok(Some(init)),
            Received::Message(..) => return Err(io::Error::other("expected an `Init` request")),
            Received::Closed => return Ok(None),
            Received::Empty => platform::poll(&mut [channel.poll_fd()], None)?,
        }
    }
}

/// Waits for the reaper to exit, resuming it whenever it is stopped. Returns the guard's exit
/// status.
fn wait_for_reaper(reaper: Pid) -> io::Result<i32> {
    loop {
        let result = retry_on_intr(|| waitpid(Some(reaper), WaitOptions::UNTRACED))?;
        let Some((_, status)) = result else { continue };
        if let Some(status) = status.exit_status() {
            return Ok(status);
        }
        if let Some(signal) = status.terminating_signal() {
            return Ok(SIGNAL_EXIT_BASE + signal);
        }
        // The reaper may have been killed in the meantime.
        let _ = kill_process(reaper, Signal::CONT);
    }
}
