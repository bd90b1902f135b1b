//! Defines what a row in the [table of system calls](super::table) can say about a call, and finds
//! the row for a call number.

use std::path::PathBuf;
use std::sync::LazyLock;

use libc::c_long;
use rustix::io::Errno;

use super::sockets::Emulation;
use super::{Handler, table};
use crate::system::Tracer;
use crate::system::calls::call::Call;
use crate::system::kernel::{proc, sys};

/// A system call of either architecture. The x86-64 enum serves for both, because it includes all
/// calls of aarch64. The numbers differ, though, so only [`identify`] may convert a number to a
/// call.
pub(crate) use syscalls::x86_64::Sysno as Syscall;

/// The treatment of one system call.
#[derive(Clone, Copy)]
pub(crate) struct Row {
    pub(crate) support: Support,
    /// The condition on the arguments under which the call stops for the tracer. Otherwise the call
    /// runs natively.
    pub(crate) uses: Uses,
    /// The effect on disks and on the times of files.
    pub(crate) file: Option<FileAccess>,
    /// The positions of the arguments that may be a simulated socket, and the function that
    /// emulates the call in that case.
    pub(super) socket: Option<(&'static [usize], Emulation)>,
    /// The position of the argument that may be a random device, and the handler for that case.
    pub(super) random_device: Option<(usize, Handler)>,
    /// `true` if the arguments include user or group IDs.
    pub(crate) takes_ids: bool,
    /// A function that can override `support` for a particular call, by returning a handler.
    pub(super) exception: Option<Exception>,
}

pub(super) type Exception = fn(&Tracer, &Call) -> Option<Handler>;

/// The way in which a call is executed, unless it concerns a simulated socket or a random device.
#[derive(Clone, Copy)]
pub(crate) enum Support {
    /// The kernel executes the call, and the scheduler does not see it. Only a change of the data
    /// directory takes time.
    Native,
    /// The handler decides how the call continues.
    Emulated(Handler),
    /// The call fails with this error. If the node fails right afterward, the verdict is UNKNOWN.
    Refused(Errno),
    /// The call shows that the node relies on a refused feature, which ends the run with the
    /// verdict UNKNOWN.
    Limit,
}

/// A condition on the arguments of a system call.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Uses {
    None,
    All,
    /// The uses in which `arguments[index] & mask` is one of `values`.
    IfArgument {
        index: usize,
        mask: u32,
        values: &'static [u32],
    },
}

impl Uses {
    /// Selects the uses in which the argument at `index` is one of `values`.
    pub(super) const fn one_of(index: usize, values: &'static [u32]) -> Uses {
        Uses::IfArgument {
            index,
            mask: u32::MAX,
            values,
        }
    }
}

/// The row of a harmless call, which runs at full speed.
pub(super) const NATIVE: Row = OBSERVED.only(Uses::None);
/// The row of a call that the kernel executes, after the tracer has looked at its files.
pub(super) const OBSERVED: Row = Row::new(Support::Native);
pub(super) const LIMIT: Row = Row::new(Support::Limit);

pub(super) const fn emulated(handler: Handler) -> Row {
    Row::new(Support::Emulated(handler))
}

pub(super) const fn refused(error: Errno) -> Row {
    Row::new(Support::Refused(error))
}

impl Row {
    const fn new(support: Support) -> Row {
        Row {
            support,
            uses: Uses::All,
            file: None,
            socket: None,
            random_device: None,
            takes_ids: false,
            exception: None,
        }
    }

    pub(super) const fn only(mut self, uses: Uses) -> Row {
        self.uses = uses;
        self
    }

    pub(super) const fn on_file(mut self, access: FileAccess) -> Row {
        self.file = Some(access);
        self
    }

    pub(super) const fn on_socket(mut self, fds: &'static [usize], emulation: Emulation) -> Row {
        self.socket = Some((fds, emulation));
        self
    }

    pub(super) const fn on_random_device(mut self, fd: usize, handler: Handler) -> Row {
        self.random_device = Some((fd, handler));
        self
    }

    pub(super) const fn with_ids(mut self) -> Row {
        self.takes_ids = true;
        self
    }

    pub(super) const fn unless(mut self, exception: Exception) -> Row {
        self.exception = Some(exception);
        self
    }

    /// Returns `true` if the call only reports [metadata](super::metadata).
    pub(crate) fn is_query(&self) -> bool {
        matches!(self.file, Some(FileAccess::Query(_)))
    }
}

/// The operation that a call performs on a file. If a variant names neither a path nor the position
/// of a descriptor, the file descriptor is the first argument.
#[derive(Clone, Copy)]
pub(crate) enum FileAccess {
    Open {
        path: PathArgument,
        flags: OpenFlags,
    },
    Write {
        fd: usize,
    },
    Truncate(PathArgument),
    Resize,
    Allocate,
    /// Creates a directory, a special file or a symbolic link.
    Create(PathArgument),
    /// Gives an existing file this additional name.
    Link(PathArgument),
    Remove(PathArgument),
    Rename(PathArgument, PathArgument),
    /// Sets the mode, the owner or the extended attributes of a file.
    SetAttributes(Option<PathArgument>),
    /// Sets the times of the file, or of the file descriptor if the path is null.
    SetTimes(PathArgument),
    /// Sets inode flags, if the `ioctl` request is one for that.
    SetInodeFlags,
    /// Creates a shared mapping, as `mmap` does.
    Map,
    Sync,
    /// Syncs the files in a range of memory.
    SyncMapping,
    SyncAll,
    Query(Report),
}

/// The position of a path among the arguments of a call.
#[derive(Clone, Copy)]
pub(crate) enum PathArgument {
    Plain(usize),
    /// The position of a directory file descriptor. The path is the next argument.
    At(usize),
}

impl PathArgument {
    /// Returns the address of the path in the thread's memory.
    pub(crate) fn address(self, call: &Call) -> u64 {
        match self {
            PathArgument::Plain(index) => call.argument(index),
            PathArgument::At(index) => call.argument(index + 1),
        }
    }

    /// Returns the file descriptor to which the path is relative, or `AT_FDCWD`.
    pub(crate) fn directory(self, call: &Call) -> i32 {
        match self {
            PathArgument::Plain(_) => libc::AT_FDCWD,
            PathArgument::At(index) => call.int_argument(index),
        }
    }

    /// Returns a path through procfs, by which the tracer reaches the file.
    pub(crate) fn resolve(self, call: &Call) -> PathBuf {
        let directory = self.directory(call);
        let path = sys::read_path(call.tid, self.address(call));
        if path.is_absolute() {
            proc::rooted(call.tid, &path)
        } else if directory == libc::AT_FDCWD {
            proc::cwd_path(call.tid).join(path)
        } else {
            proc::fd_path(call.tid, directory).join(path)
        }
    }
}

/// The source of the flags of a variant of `open`.
#[derive(Clone, Copy)]
pub(crate) enum OpenFlags {
    Argument(usize),
    /// The first field of the `struct open_how` to which this argument points.
    OpenHow(usize),
    /// The flags that `creat` implies.
    Creat,
}

impl OpenFlags {
    pub(crate) fn read(self, call: &Call) -> i32 {
        match self {
            OpenFlags::Argument(index) => call.int_argument(index),
            OpenFlags::OpenHow(index) => {
                let flags = call.read_u32(call.argument(index));
                flags.unwrap_or(0).cast_signed()
            }
            OpenFlags::Creat => libc::O_CREAT | libc::O_WRONLY | libc::O_TRUNC,
        }
    }
}

/// The format in which a query reports metadata.
#[derive(Clone, Copy)]
pub(crate) enum Report {
    Stat { buffer: usize },
    Statx,
    Entries,
}

/// The call and the row of each number on this architecture.
static ROWS: LazyLock<Vec<Option<(Syscall, Row)>>> = LazyLock::new(|| {
    (0..=syscalls::Sysno::last().id() as usize)
        .map(|number| {
            let call = match syscalls::Sysno::new(number)?.name() {
                // The name of `newfstatat` on aarch64.
                "fstatat" => Syscall::newfstatat,
                name => name.parse().ok()?,
            };
            Some((call, table::row(call)?))
        })
        .collect()
});

fn entry(number: c_long) -> Option<&'static (Syscall, Row)> {
    ROWS.get(usize::try_from(number).ok()?)?.as_ref()
}

/// Returns the call that has this number on this architecture, if the table knows it.
pub(crate) fn identify(number: c_long) -> Option<Syscall> {
    entry(number).map(|&(call, _)| call)
}

/// Returns the row for any number.
pub(crate) fn lookup(number: c_long) -> &'static Row {
    entry(number).map_or(&table::MISSING, |(_, row)| row)
}

/// Returns the call numbers from 0 up to and including the first number beyond the table.
pub(crate) fn numbers() -> std::ops::RangeInclusive<c_long> {
    0..=ROWS.len() as c_long
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_call_of_this_architecture_is_identified() {
        // Only 32-bit architectures implement the variants with 64-bit times.
        let calls = syscalls::Sysno::iter().filter(|call| !call.name().ends_with("time64"));
        for call in calls {
            assert!(identify(call.id().into()).is_some(), "{call}");
        }
        assert_eq!(identify(libc::SYS_newfstatat), Some(Syscall::newfstatat));
    }
}
