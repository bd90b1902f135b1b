//! The guard: what a node that kills or stops its parent does not reach.
//!
//! It does one thing, and no node has it as its parent: it waits for the [keeper](super::keeper).
//! A keeper that was stopped goes on at once. What a keeper leaves behind when somebody
//! kills it falls to the guard, which is the next sub-reaper above, and is killed.

use std::io;
use std::os::fd::OwnedFd;
use std::path::PathBuf;

use rustix::event::{PollFd, PollFlags, poll};
use rustix::io::retry_on_intr;
use rustix::process::{Pid, Signal, WaitOptions, kill_process, waitpid};

use super::channel::{Channel, Received};
use super::keeper::Keeper;
use super::message::{ProcessEvent, SupervisorRequest};
use super::traced::Traced;
use super::tree;
use crate::platform;

/// Exit statuses above this one name the signal that ended the keeper.
pub(super) const SIGNALLED: i32 = 128;

/// Runs both processes; returns the exit status of whichever this one is.
pub(super) fn run(socket: OwnedFd) -> io::Result<i32> {
    use signal_hook::consts::{SIGHUP, SIGINT, SIGPIPE, SIGQUIT, SIGTERM};
    // What a terminal or an init system sends to everybody is for the harness to
    // answer. Handlers rather than "ignore", which nodes would inherit.
    for signal in [SIGINT, SIGTERM, SIGHUP, SIGQUIT, SIGPIPE] {
        platform::disregard(signal)?;
    }
    tree::become_root()?;
    let mut channel = Channel::new(socket)?;
    let Some((scratch, traced)) = begin(&mut channel)? else {
        return Ok(0);
    };
    let apart = traced.is_some() && platform::leave_process_names().is_ok();
    let Some(keeper) = platform::fork()? else {
        let traced = traced.map(|run| Traced::begin(run, apart));
        return Keeper::new(channel, traced)?.run().map(|()| 0);
    };
    // The harness learns of the keeper's end by the end of its socket.
    drop(channel);
    let status = watch(keeper)?;
    if status > SIGNALLED {
        tree::clear(&platform::signal_stream(signal_hook::consts::SIGCHLD)?)?;
    }
    if let Some(scratch) = scratch {
        // What a node has made undeletable is not worth a failure.
        let _ = swelkie_store::store::remove_tree(&scratch);
    }
    Ok(status)
}

/// Waits for the first request, for a directory to remove and one to show; none if the harness is
/// gone already.
fn begin(
    channel: &mut Channel<ProcessEvent, SupervisorRequest>,
) -> io::Result<Option<(Option<PathBuf>, Option<PathBuf>)>> {
    loop {
        match channel.receive()? {
            Received::Message(
                SupervisorRequest::Begin {
                    files,
                    scratch,
                    traced,
                },
                _,
            ) => {
                platform::set_file_limit(files);
                return Ok(Some((scratch, traced)));
            }
            Received::Message(..) => return Err(io::Error::other("a request before the first")),
            Received::End => return Ok(None),
            Received::Nothing => {
                let mut fds = [PollFd::from_borrowed_fd(channel.fd(), PollFlags::IN)];
                retry_on_intr(|| poll(&mut fds, None))?;
            }
        }
    }
}

/// Waits until the keeper has ended, by itself or not.
fn watch(keeper: Pid) -> io::Result<i32> {
    loop {
        let waited = retry_on_intr(|| waitpid(Some(keeper), WaitOptions::UNTRACED))?;
        let Some((_, status)) = waited else { continue };
        if let Some(status) = status.exit_status() {
            return Ok(status);
        }
        if let Some(signal) = status.terminating_signal() {
            return Ok(SIGNALLED + signal);
        }
        // It may have been killed meanwhile.
        let _ = kill_process(keeper, Signal::CONT);
    }
}
