//! Makes sure that closing a file takes effect at once, even while other threads of the harness
//! spawn processes.
//!
//! Any other thread of this process may spawn a child, which has a copy of every file descriptor
//! until it calls `execve`. Such a copy keeps its file open. A tracee would then not see the end of
//! its input, or a lock would stay held, for a period that depends on real time.
//!
//! The spawns may come from code that we do not control, such as other tests of a user's crate, so
//! a lock cannot exclude them. The tracer waits for them with a *fence* instead: a pipe whose write
//! end every child copies too. Once the pipe reports a hangup, all children have closed their
//! copies of it. A child closes its descriptors in ascending order, so the fence is given a higher
//! number than the descriptors that it [covers](cover).

use std::cell::Cell;
use std::io::{self, IoSlice, PipeReader};
use std::mem::MaybeUninit;
use std::os::fd::{AsFd as _, AsRawFd, OwnedFd, RawFd};
use std::os::unix::net::UnixDatagram;
use std::time::Duration;

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::{fcntl_dupfd_cloexec, retry_on_intr};
use rustix::net::{SendAncillaryBuffer, SendAncillaryMessage, SendFlags, sendmsg};

/// The pause between two checks of a fence.
const CHECK_INTERVAL: Duration = Duration::from_micros(100);
/// The number of checks (5 to 10 s) after which a child is assumed never to call `execve`.
const MAX_CHECKS: u32 = 50_000;
/// How far the fence's descriptor is placed above the highest covered one. The gap lets the fence
/// cover the next few descriptors without being moved.
const MARGIN: RawFd = 8;

thread_local! {
    /// The read and write ends of the fence that has been open since the last [`wait_for_spawns`].
    static FENCE: Cell<Option<(PipeReader, OwnedFd)>> = const { Cell::new(None) };
    /// The lowest descriptor number that the fence's write end may have.
    static MIN_FD: Cell<RawFd> = const { Cell::new(0) };
    /// `true` if, since the last [`take_failure`], a wait has ended while a child may still have
    /// had its copies.
    static HAS_FAILED: Cell<bool> = const { Cell::new(false) };
}

/// Opens the first fence of a run. Earlier children have no copies of its descriptors.
pub(crate) fn reset() {
    MIN_FD.set(0);
    HAS_FAILED.set(false);
    FENCE.set(open_fence().ok());
}

/// Returns `true` if a wait has failed since the previous call, because it timed out or because the
/// fence could not be created.
pub(crate) fn take_failure() -> bool {
    HAS_FAILED.take()
}

/// Ensures that [`wait_for_spawns`] waits for the copies of `fd`, which has just been opened.
pub(crate) fn cover(fd: &impl AsRawFd) {
    if fd.as_raw_fd() >= MIN_FD.get() {
        MIN_FD.set(fd.as_raw_fd() + MARGIN);
        wait_for_spawns();
    }
}

/// Waits until the children that this process has created since the previous call on this thread have
/// closed their copies of the covered descriptors.
pub(crate) fn wait_for_spawns() {
    // The next fence opens before this one closes, so that no child escapes both.
    let Some((reader, writer)) = FENCE.replace(open_fence().ok()) else {
        HAS_FAILED.set(true);
        return;
    };
    drop(writer);

    for _ in 0..MAX_CHECKS {
        let mut hangup = [PollFd::new(&reader, PollFlags::HUP)];
        if poll(&mut hangup, Some(&Timespec::default())) == Ok(1) {
            return;
        }
        std::thread::sleep(CHECK_INTERVAL);
    }
    HAS_FAILED.set(true);
}

fn open_fence() -> io::Result<(PipeReader, OwnedFd)> {
    let (reader, writer) = io::pipe()?;
    Ok((reader, fcntl_dupfd_cloexec(writer, MIN_FD.get())?))
}

/// Closes the tracer's `end` of a pipe or a socket, so that a tracee sees the effect on the other
/// end at once. `end` must have been passed to [`cover`].
pub(crate) fn close(end: OwnedFd) {
    // Make sure that the tracer releases the file last. If a child did, the release could finish
    // after the wait at the fence. The file is therefore kept in an unread message, which new
    // children cannot inherit as a descriptor, until the earlier children have closed their copies.
    let mailbox = send_to_new_socket(&end);
    drop(end);
    wait_for_spawns();

    // Receiving a message without room for its descriptors discards them.
    if let Ok(mailbox) = mailbox {
        _ = mailbox.recv(&mut []);
    }
}

/// Returns a socket with one unread message, which carries `fd`.
fn send_to_new_socket(fd: &OwnedFd) -> io::Result<UnixDatagram> {
    let (sender, mailbox) = UnixDatagram::pair()?;
    let fds = [fd.as_fd()];
    let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))];
    let mut control = SendAncillaryBuffer::new(&mut space);
    control.push(SendAncillaryMessage::ScmRights(&fds));

    let data = [IoSlice::new(&[0])];
    retry_on_intr(|| sendmsg(&sender, &data, &mut control, SendFlags::empty()))?;
    Ok(mailbox)
}
