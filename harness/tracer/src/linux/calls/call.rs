//! A system call at which a thread is stopped, with access to its arguments and their memory.

use std::cell::OnceCell;
use std::fs::Metadata;
use std::io::ErrorKind;
use std::mem::offset_of;
use std::os::fd::OwnedFd;
use std::rc::Rc;

use libc::pollfd;
use rustix::io::{Errno, Result};

use crate::system::arch::Registers;
use crate::system::calls::OpenSocket;
use crate::system::calls::row::{self, FileAccess, Row, Syscall};
use crate::system::disk::Handling;
use crate::system::kernel::duplicate::Duplicate;
use crate::system::kernel::proc;
use crate::system::kernel::sys::{self, Tid};
use crate::system::time::clock::SECOND;

/// A thread identifier that is assigned in creation order. Unlike a TID, it is deterministic.
pub(crate) type ThreadId = u64;

/// A system call at which a thread is stopped.
#[derive(Clone)]
pub(crate) struct Call {
    pub(crate) thread: ThreadId,
    pub(crate) tid: Tid,
    pub(crate) process: Tid,
    pub(crate) node: usize,
    pub(crate) registers: Registers,
    /// A pidfd for `process`.
    pub(crate) pidfd: Rc<OwnedFd>,
    /// The cached effect of the call on the data directory, which is expensive to determine.
    pub(crate) disk_handling: OnceCell<Option<Handling>>,
    /// The result of [`Call::pollfds`].
    pub(crate) pollfds: OnceCell<Option<Rc<[pollfd]>>>,
    /// The cached simulated socket that the call refers to. Finding it takes a system call.
    pub(crate) socket: OnceCell<Option<OpenSocket>>,
    /// The result of [`Call::first_file`].
    pub(crate) first_file: OnceCell<Option<Metadata>>,
}

impl Call {
    pub(crate) fn number(&self) -> libc::c_long {
        self.registers.syscall_number()
    }

    /// Returns the identity of the call, which is the same on every architecture.
    pub(crate) fn identify(&self) -> Option<Syscall> {
        row::identify(self.number())
    }

    pub(crate) fn row(&self) -> &'static Row {
        row::lookup(self.number())
    }

    pub(crate) fn name(&self) -> &'static str {
        sys::syscall_name(self.number()).unwrap_or("unknown")
    }

    pub(crate) fn argument(&self, index: usize) -> u64 {
        self.registers.argument(index)
    }

    /// Returns an argument of type `int`.
    pub(crate) fn int_argument(&self, index: usize) -> i32 {
        self.argument(index) as i32
    }

    /// Returns the address in a pointer argument, or `None` if the pointer is null.
    pub(crate) fn pointer_argument(&self, index: usize) -> Option<u64> {
        match self.argument(index) {
            0 => None,
            address => Some(address),
        }
    }

    /// Returns `true` if the call is `write` or `writev`.
    pub(crate) fn is_write(&self) -> bool {
        matches!(self.number(), libc::SYS_write | libc::SYS_writev)
    }

    /// Returns `true` if the call is a variant of `read`, `write`, `recv` or `send`.
    pub(crate) fn is_transfer(&self) -> bool {
        use Syscall as S;

        self.identify().is_some_and(|call| {
            matches!(
                call,
                S::read
                    | S::readv
                    | S::pread64
                    | S::preadv
                    | S::preadv2
                    | S::write
                    | S::writev
                    | S::pwrite64
                    | S::pwritev
                    | S::pwritev2
                    | S::recvfrom
                    | S::recvmsg
                    | S::recvmmsg
                    | S::sendto
                    | S::sendmsg
                    | S::sendmmsg
            )
        })
    }

    /// Returns `true` if the call can fill a pipe without being a variant of `write`.
    pub(crate) fn is_splice(&self) -> bool {
        matches!(
            self.identify(),
            Some(Syscall::splice | Syscall::tee | Syscall::vmsplice | Syscall::sendfile)
        )
    }

    /// Returns the file whose descriptor is the first argument, as it was when this method was first
    /// called. No thread can replace the descriptor while the tracer handles one stop.
    pub(crate) fn first_file(&self) -> Option<&Metadata> {
        let file = self
            .first_file
            .get_or_init(|| self.fd_metadata(self.int_argument(0)));
        file.as_ref()
    }

    /// Returns the file whose descriptor is argument `index`. Reuses [`Call::first_file`].
    pub(crate) fn file_argument(&self, index: usize) -> Option<Metadata> {
        match index {
            0 => self.first_file().cloned(),
            _ => self.fd_metadata(self.int_argument(index)),
        }
    }

    /// Returns `true` if the only purpose of the call is to sync.
    pub(crate) fn is_sync(&self) -> bool {
        matches!(
            self.row().file,
            Some(FileAccess::Sync | FileAccess::SyncMapping | FileAccess::SyncAll)
        )
    }

    /// Formats the call for the system call log, for example `openat("/etc/hosts", 0x0)`.
    pub(crate) fn describe(&self) -> String {
        let name = self.name();
        let [first, second, third, ..] = self.registers.arguments();
        match self.row().file {
            Some(FileAccess::Open { path, flags }) => {
                let path = self.read_string(path.address(self));
                format!("{name}({path:?}, {:#x})", flags.read(self))
            }
            _ => format!("{name}({first:#x}, {second:#x}, {third:#x})"),
        }
    }

    /// Returns the metadata of an open file.
    pub(crate) fn fd_metadata(&self, fd: i32) -> Option<Metadata> {
        match proc::fd_path(self.tid, fd).metadata() {
            // Use a duplicate instead, because procfs may hide the files of a process that is not
            // dumpable.
            Err(error) if error.kind() == ErrorKind::PermissionDenied => {
                Duplicate::of(&self.pidfd, fd)?.into_metadata().ok()
            }
            result => result.ok(),
        }
    }

    /// Returns `true` if an open file has a file status flag, such as `O_NONBLOCK`.
    pub(crate) fn fd_has_flag(&self, fd: i32, flag: i32) -> bool {
        match Duplicate::of(&self.pidfd, fd) {
            Some(duplicate) => sys::has_flag(&duplicate, flag),
            None => proc::has_flag(self.tid, fd, flag),
        }
    }

    /// Returns the offset of an open file.
    pub(crate) fn fd_position(&self, fd: i32) -> Option<u64> {
        match Duplicate::of(&self.pidfd, fd) {
            Some(duplicate) => rustix::fs::tell(&*duplicate).ok(),
            None => proc::fd_position(self.tid, fd),
        }
    }

    /// Returns the entries of a `poll` or `ppoll` as they were when this method was first called,
    /// or `None` if they are not mapped.
    pub(crate) fn pollfds(&self) -> Option<&[pollfd]> {
        self.pollfds.get_or_init(|| self.read_pollfds()).as_deref()
    }

    fn read_pollfds(&self) -> Option<Rc<[pollfd]>> {
        /// Bounds the memory that a bad count makes the tracer allocate.
        const MAX_ENTRIES: u64 = 1 << 16;

        let count = self.argument(1).min(MAX_ENTRIES) as usize;
        let mut bytes = vec![0; count * size_of::<pollfd>()];
        if !sys::read(self.tid, self.argument(0), &mut bytes) {
            return None;
        }

        let (chunks, _) = bytes.as_chunks::<{ size_of::<pollfd>() }>();
        let entries = chunks.iter().map(|entry| pollfd {
            fd: i32::from_le_bytes(field(entry, offset_of!(pollfd, fd))),
            events: i16::from_le_bytes(field(entry, offset_of!(pollfd, events))),
            revents: i16::from_le_bytes(field(entry, offset_of!(pollfd, revents))),
        });
        Some(entries.collect())
    }

    /// Reads `N` bytes of the thread's memory. Returns `None` if they are not mapped.
    pub(crate) fn read<const N: usize>(&self, address: u64) -> Option<[u8; N]> {
        let mut bytes = [0; N];
        sys::read(self.tid, address, &mut bytes).then_some(bytes)
    }

    pub(crate) fn read_u32(&self, address: u64) -> Option<u32> {
        self.read(address).map(u32::from_le_bytes)
    }

    pub(crate) fn read_u64(&self, address: u64) -> Option<u64> {
        self.read(address).map(u64::from_le_bytes)
    }

    pub(crate) fn read_string(&self, address: u64) -> String {
        let path = sys::read_path(self.tid, address);
        path.to_string_lossy().into_owned()
    }

    /// Reads a time as nanoseconds.
    ///
    /// # Errors
    /// Returns `EFAULT` if the memory is not mapped, and `EINVAL` if a field is out of range.
    pub(crate) fn read_time(&self, address: u64, format: TimeFormat) -> Result<u64> {
        let bytes = self.read(address).ok_or(Errno::FAULT)?;
        let seconds = i64::from_le_bytes(field(&bytes, 0));
        let fraction = u64::from_le_bytes(field(&bytes, 8));
        if seconds < 0 || fraction >= SECOND / format.resolution() {
            return Err(Errno::INVAL);
        }
        Ok(format.decode(bytes))
    }

    /// Like [`Call::read_time`], for the `timespec` to which argument `index` points. A null
    /// pointer means no timeout.
    pub(crate) fn read_timeout(&self, index: usize) -> Result<Option<u64>> {
        self.pointer_argument(index)
            .map(|address| self.read_time(address, TimeFormat::Timespec))
            .transpose()
    }

    /// Writes to the thread's memory, unless `address` is null.
    pub(crate) fn write(&self, address: u64, bytes: &[u8]) {
        if address != 0 {
            sys::write(self.tid, address, bytes);
        }
    }

    /// Writes to the thread's memory. Returns `EFAULT` if it is not mapped.
    pub(crate) fn try_write(&self, address: u64, bytes: &[u8]) -> Result<()> {
        if !sys::write(self.tid, address, bytes) {
            return Err(Errno::FAULT);
        }
        Ok(())
    }
}

/// Returns the `N` bytes at `offset` in a C struct.
pub(crate) fn field<const N: usize>(bytes: &[u8], offset: usize) -> [u8; N] {
    *bytes[offset..]
        .first_chunk()
        .expect("the field is within the struct")
}

/// Stores `value` at `offset` in a C struct.
pub(crate) fn set_field(bytes: &mut [u8], offset: usize, value: &[u8]) {
    bytes[offset..offset + value.len()].copy_from_slice(value);
}

/// A C struct that holds a time as seconds and a fraction of a second.
#[derive(Clone, Copy)]
pub(crate) enum TimeFormat {
    Timespec,
    Timeval,
}

impl TimeFormat {
    /// The size of either struct in bytes.
    pub(crate) const SIZE: usize = 16;

    /// Returns the unit of the fraction in nanoseconds.
    pub(crate) fn resolution(self) -> u64 {
        match self {
            TimeFormat::Timespec => 1,
            TimeFormat::Timeval => 1_000,
        }
    }

    /// Returns a time in nanoseconds. Negative fields count as zero, and a large time saturates.
    pub(crate) fn decode(self, bytes: [u8; TimeFormat::SIZE]) -> u64 {
        let seconds = i64::from_le_bytes(field(&bytes, 0)).max(0).cast_unsigned();
        let fraction = i64::from_le_bytes(field(&bytes, 8)).max(0).cast_unsigned();
        seconds
            .saturating_mul(SECOND)
            .saturating_add(fraction.saturating_mul(self.resolution()))
    }

    pub(crate) fn encode(self, nanos: u64) -> [u8; TimeFormat::SIZE] {
        let mut bytes = [0; TimeFormat::SIZE];
        bytes[..8].copy_from_slice(&(nanos / SECOND).to_le_bytes());
        bytes[8..].copy_from_slice(&(nanos % SECOND / self.resolution()).to_le_bytes());
        bytes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn decode_timeval(seconds: i64, micros: i64) -> u64 {
        let bytes = [seconds.to_le_bytes(), micros.to_le_bytes()].concat();
        TimeFormat::Timeval.decode(field(&bytes, 0))
    }

    #[test]
    fn huge_times_saturate() {
        assert_eq!(decode_timeval(2, 5), 2_000_005_000);
        assert_eq!(decode_timeval(i64::MAX, 0), u64::MAX);
        assert_eq!(decode_timeval(0, i64::MAX), u64::MAX);
    }
}
