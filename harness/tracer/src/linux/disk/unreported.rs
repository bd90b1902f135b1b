//! The errors of failed syncs that open files have yet to report.
//!
//! Linux reports a writeback error once to each open file description that existed when the error
//! occurred (`errseq_t`, since 4.13). A thread or process that has opened the file separately
//! therefore learns that its writes may be lost, even if another one synced first.

use std::collections::BTreeSet;
use std::fs::Metadata;

use super::Disk;
use super::tree::Inode;
use crate::DiskFailure;
use crate::system::kernel::proc;
use crate::system::kernel::sys::{self, Tid};

/// A file descriptor of a process.
///
/// It stands for its open file description. A duplicate in the tracer would be more precise, but
/// would keep the description's locks alive after the process has closed it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Descriptor {
    pub(crate) process: Tid,
    pub(crate) fd: i32,
}

impl Descriptor {
    fn shares_description_with(self, other: Descriptor) -> bool {
        self == other || sys::is_same_open_file((self.process, self.fd), (other.process, other.fd))
    }
}

impl Disk {
    /// Records that the next sync must fail with `failure`, for each descriptor that these
    /// `processes` have open for `file`. If `file` is `None`, this applies to all files in the
    /// directory.
    pub(crate) fn spread_error(
        &mut self,
        file: Option<&Metadata>,
        processes: &BTreeSet<Tid>,
        failure: DiskFailure,
    ) {
        for &process in processes {
            for (fd, open_file) in proc::open_files(process) {
                let inode = Inode::of(&open_file);
                let is_affected = file.is_none_or(|file| Inode::of(file) == inode);
                if is_affected && self.named.contains_key(&inode) {
                    let descriptor = Descriptor { process, fd };
                    self.unreported.insert(descriptor, (inode, failure));
                }
            }
        }
    }

    /// Removes and returns the error that the open file description of `descriptor` has yet to
    /// report.
    pub(crate) fn take_error(&mut self, descriptor: Descriptor) -> Option<DiskFailure> {
        if self.unreported.is_empty() {
            return None;
        }

        // The tracer does not see `close`, so a descriptor may refer to another file by now.
        let file = Inode::of(&proc::fd_metadata(descriptor.process, descriptor.fd)?);
        let mut taken = None;
        self.unreported.retain(|&other, &mut (inode, failure)| {
            let is_same = inode == file && other.shares_description_with(descriptor);
            if is_same {
                taken = Some(failure);
            }
            !is_same
        });
        taken
    }

    /// Records that `descriptor` has just been opened, and so knows nothing of earlier errors.
    pub(crate) fn forget_error(&mut self, descriptor: Descriptor) {
        self.unreported.remove(&descriptor);
    }
}
