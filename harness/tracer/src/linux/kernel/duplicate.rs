//! The tracer's duplicates of the file descriptors of tracees.

use std::fs::{File, Metadata};
use std::io;
use std::ops::Deref;
use std::os::fd::{AsRawFd, OwnedFd};

use rustix::process::{PidfdGetfdFlags, pidfd_getfd};

use crate::system::kernel::fence;

/// One or more duplicated file descriptors. A child that another thread spawns may inherit copies
/// of them, which would keep the files open after the tracee closes them. Dropping this value
/// therefore waits at the [fence] until such copies are gone.
///
/// One race remains. If the tracee has already closed a file, a child may still be releasing it
/// when the wait ends. [`fence::close`] avoids that race, but is too slow to use for every blocking
/// call.
#[derive(Debug)]
pub(crate) struct Duplicate<T = OwnedFd> {
    fds: T,
    // Must be dropped after `fds`.
    _wait: WaitOnDrop,
}

impl<T: AsRawFd> Duplicate<T> {
    /// Wraps a new file descriptor for a tracee's file.
    pub(crate) fn new(fd: T) -> Duplicate<T> {
        fence::cover(&fd);
        Duplicate {
            fds: fd,
            _wait: WaitOnDrop,
        }
    }
}

impl Duplicate {
    /// Duplicates `fd` of the process with `pidfd`. Returns `None` if `fd` is not open, or if the system
    /// denies `pidfd_getfd`.
    pub(crate) fn of(pidfd: &OwnedFd, fd: i32) -> Option<Duplicate> {
        duplicate(pidfd, fd).map(Duplicate::new)
    }

    pub(crate) fn into_metadata(self) -> io::Result<Metadata> {
        File::from(self.fds).metadata()
    }
}

impl Duplicate<Vec<OwnedFd>> {
    /// Like [`Duplicate::of`], for several file descriptors.
    pub(crate) fn of_all(pidfd: &OwnedFd, fds: impl Iterator<Item = i32>) -> Option<Self> {
        let mut duplicates = Duplicate {
            fds: Vec::new(),
            _wait: WaitOnDrop,
        };
        for fd in fds {
            duplicates
                .fds
                .push(duplicate(pidfd, fd).inspect(fence::cover)?);
        }
        Some(duplicates)
    }
}

impl<T> Deref for Duplicate<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.fds
    }
}

#[derive(Debug)]
struct WaitOnDrop;

impl Drop for WaitOnDrop {
    fn drop(&mut self) {
        fence::wait_for_spawns();
    }
}

fn duplicate(pidfd: &OwnedFd, fd: i32) -> Option<OwnedFd> {
    // The file descriptor comes from a tracee, and rustix requires that it is not negative.
    if fd < 0 {
        return None;
    }
    pidfd_getfd(pidfd, fd, PidfdGetfdFlags::empty()).ok()
}
