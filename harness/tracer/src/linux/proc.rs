//! Reads information about tracees from procfs. See proc(5).

use std::ffi::OsStr;
use std::fs;
use std::io;
use std::ops::Range;
use std::os::fd::{AsRawFd, OwnedFd};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{FileTypeExt, MetadataExt};
use std::path::{Path, PathBuf};

use rustix::fs::{Mode, OFlags};

use crate::system::sys::Tid;

/// Returns the state code of a thread: `R` runnable, `S` sleeping, `D` in uninterruptible sleep or
/// `Z` zombie. Returns `X` if the thread does not exist.
pub(crate) fn state(tid: Tid) -> char {
    let line = fs::read_to_string(format!("/proc/{tid}/stat")).unwrap_or_default();
    let rest = line.rsplit_once(") ").map_or("X", |(_, rest)| rest);
    rest.chars().next().unwrap_or('X')
}

/// Returns the CPU time of a thread in nanoseconds.
pub(crate) fn cpu_time(tid: Tid) -> u64 {
    let line = fs::read_to_string(format!("/proc/{tid}/schedstat")).unwrap_or_default();
    line.split(' ')
        .next()
        .and_then(|field| field.parse().ok())
        .unwrap_or(0)
}

/// Returns the resident set size of a thread's process in bytes.
pub(crate) fn resident_bytes(tid: Tid) -> u64 {
    const PAGE: u64 = 4096;
    let line = fs::read_to_string(format!("/proc/{tid}/statm")).unwrap_or_default();
    let resident = line.split(' ').nth(1).and_then(|field| field.parse().ok());
    resident.unwrap_or(0) * PAGE
}

/// Returns the PID that a pidfd refers to, in the tracer's PID namespace.
pub(crate) fn pid_from_pidfd(pidfd: &OwnedFd) -> io::Result<Tid> {
    let text = fs::read_to_string(format!("/proc/self/fdinfo/{}", pidfd.as_raw_fd()))?;
    let line = text.lines().find_map(|line| line.strip_prefix("Pid:"));
    let pid = line
        .and_then(|field| field.trim().parse().ok())
        .filter(|&pid| pid > 0);
    pid.ok_or_else(|| io::Error::other("the process has exited"))
}

/// The signal state of a thread. Bit `n - 1` of a mask represents signal `n`.
pub(crate) struct Signals {
    /// Signals pending for the thread that would interrupt a blocking call.
    pub(crate) thread_pending: u64,
    /// Signals pending for the process that would interrupt a blocking call. Any thread may take
    /// them.
    pub(crate) process_pending: u64,
    /// Signals for which the process has installed a handler.
    pub(crate) caught: u64,
    /// `true` if SIGCONT is pending.
    pub(crate) continued: bool,
}

/// The signals that are ignored by default: SIGCHLD, SIGCONT, SIGURG and SIGWINCH.
const IGNORED_BY_DEFAULT: u64 = 1 << 16 | 1 << 17 | 1 << 22 | 1 << 27;

pub(crate) fn signals(tid: Tid, blocked_override: Option<u64>) -> Signals {
    let text = fs::read_to_string(format!("/proc/{tid}/status")).unwrap_or_default();
    let mask = |name: &str| {
        let line = text.lines().find_map(|line| line.strip_prefix(name));
        line.and_then(|field| u64::from_str_radix(field.trim(), 16).ok())
            .unwrap_or(0)
    };
    let blocked = blocked_override.unwrap_or_else(|| mask("SigBlk:"));
    let deliverable = !blocked & !mask("SigIgn:") & (mask("SigCgt:") | !IGNORED_BY_DEFAULT);
    Signals {
        caught: mask("SigCgt:"),
        continued: (mask("SigPnd:") | mask("ShdPnd:")) & 1 << (libc::SIGCONT - 1) != 0,
        thread_pending: mask("SigPnd:") & deliverable,
        process_pending: mask("ShdPnd:") & deliverable,
    }
}

/// Returns the TID of a thread in its own PID namespace.
pub(crate) fn namespace_tid(tid: Tid) -> Tid {
    let text = fs::read_to_string(format!("/proc/{tid}/status")).unwrap_or_default();
    let line = text.lines().find_map(|line| line.strip_prefix("NSpid:"));
    let innermost = line.and_then(|line| line.split_whitespace().last());
    innermost
        .and_then(|field| field.parse().ok())
        .unwrap_or(tid)
}

/// Returns `true` if address space layout randomization is enabled for a process.
pub(crate) fn has_aslr(process: Tid) -> bool {
    let text = fs::read_to_string(format!("/proc/{process}/personality")).unwrap_or_default();
    i32::from_str_radix(text.trim(), 16).is_ok_and(|flags| flags & libc::ADDR_NO_RANDOMIZE == 0)
}

/// Returns a path through which the tracer can reach an absolute `path` of a thread.
pub(crate) fn rooted(tid: Tid, path: &Path) -> PathBuf {
    let mut rooted = std::ffi::OsString::from(format!("/proc/{tid}/root"));
    rooted.push(path);
    rooted.into()
}

/// Returns the path of a thread's working directory in procfs.
pub(crate) fn cwd_path(tid: Tid) -> PathBuf {
    format!("/proc/{tid}/cwd").into()
}

/// Returns the canonical path of a directory in the mount namespace that contains it.
pub(crate) fn canonical_directory(path: &Path) -> Option<PathBuf> {
    let flags = OFlags::PATH | OFlags::DIRECTORY | OFlags::CLOEXEC;
    let directory = rustix::fs::open(path, flags, Mode::empty()).ok()?;
    fs::read_link(format!("/proc/self/fd/{}", directory.as_raw_fd())).ok()
}

/// A memory mapping, as listed in `/proc/<tid>/maps`.
pub(crate) struct Mapping {
    pub(crate) range: Range<u64>,
    pub(crate) is_executable: bool,
    pub(crate) is_shared: bool,
    /// The offset of the mapping in its file.
    pub(crate) offset: u64,
    pub(crate) inode: u64,
    /// The thread's path of the file. The links in `map_files` would be more precise, but only root
    /// may follow them.
    pub(crate) path: Option<PathBuf>,
}

impl Mapping {
    /// Parses a line such as `7f00-7f10 r-xp 00001000 fe:00 1234  /usr/lib/libc.so.6`.
    fn parse(line: &[u8]) -> Option<Mapping> {
        let path_start = line.iter().position(|&byte| byte == b'/');
        let (columns, path) = line.split_at(path_start.unwrap_or(line.len()));

        let mut fields = str::from_utf8(columns).ok()?.split_whitespace();
        let (start, end) = fields.next()?.split_once('-')?;
        let permissions = fields.next()?;
        let offset = fields.next()?;
        let _device = fields.next()?;
        let inode = fields.next()?;

        Some(Mapping {
            range: parse_hex(start)?..parse_hex(end)?,
            is_executable: permissions.contains('x'),
            is_shared: permissions.ends_with('s'),
            offset: parse_hex(offset)?,
            inode: inode.parse().ok()?,
            path: path_start.map(|_| OsStr::from_bytes(path).into()),
        })
    }
}

fn parse_hex(digits: &str) -> Option<u64> {
    u64::from_str_radix(digits, 16).ok()
}

/// Returns the memory mappings of a thread, by ascending address.
pub(crate) fn mappings(tid: Tid) -> Vec<Mapping> {
    let text = fs::read(format!("/proc/{tid}/maps")).unwrap_or_default();
    text.split(|&byte| byte == b'\n')
        .filter_map(Mapping::parse)
        .collect()
}

/// Returns the file descriptors of a process that are TCP sockets.
pub(crate) fn tcp_sockets(process: Tid) -> Vec<i32> {
    let Ok(entries) = fs::read_dir(format!("/proc/{process}/fd")) else {
        return Vec::new();
    };
    entries
        .flatten()
        .filter(|entry| is_tcp_socket(&entry.path()))
        .filter_map(|entry| entry.file_name().to_str()?.parse().ok())
        .collect()
}

fn is_tcp_socket(fd_path: &Path) -> bool {
    let mut protocol = [0_u8; 32];
    let result = rustix::fs::getxattr(fd_path, "system.sockprotoname", &mut protocol[..]);
    result.is_ok() && protocol.starts_with(b"TCP")
}

/// Returns the base address and path of the library whose path contains `name`, if its code is
/// mapped.
pub(crate) fn mapped_library(tid: Tid, name: &str) -> Option<(u64, PathBuf)> {
    let mut library = mappings(tid).into_iter().filter(|mapping| {
        let path = mapping.path.as_deref();
        path.is_some_and(|path| path.to_string_lossy().contains(name))
    });
    let first = library.next()?;
    if !library.any(|mapping| mapping.is_executable) {
        return None;
    }
    Some((first.range.start, first.path?))
}

/// Returns the inode and file offset of `address`, if it is in a shared mapping.
pub(crate) fn shared_mapping(tid: Tid, address: u64) -> Option<(u64, u64)> {
    let mapping = mappings(tid)
        .into_iter()
        .find(|mapping| mapping.is_shared && mapping.range.contains(&address))?;
    let offset = mapping.offset + address - mapping.range.start;
    Some((mapping.inode, offset))
}

/// Returns a field of `/proc/<pid>/fdinfo/<fd>`.
fn fdinfo_field(process: Tid, fd: i32, name: &str) -> Option<String> {
    let text = fs::read_to_string(format!("/proc/{process}/fdinfo/{fd}")).ok()?;
    let value = text.lines().find_map(|line| line.strip_prefix(name))?;
    Some(value.trim().to_owned())
}

/// Returns the clock id of a timerfd.
pub(crate) fn timerfd_clock(process: Tid, fd: i32) -> i32 {
    let clock = fdinfo_field(process, fd, "clockid:");
    clock
        .and_then(|clock| clock.parse().ok())
        .unwrap_or(libc::CLOCK_MONOTONIC)
}

/// Returns `true` if a file descriptor has the given open(2) flag.
pub(crate) fn has_flag(process: Tid, fd: i32, flag: i32) -> bool {
    let flags = fdinfo_field(process, fd, "flags:");
    let flags = flags.and_then(|flags| i32::from_str_radix(&flags, 8).ok());
    flags.is_some_and(|flags| flags & flag != 0)
}

/// Returns the offset of a file descriptor.
pub(crate) fn fd_position(process: Tid, fd: i32) -> Option<u64> {
    fdinfo_field(process, fd, "pos:")?.parse().ok()
}

/// Returns the path of a thread's file descriptor in procfs.
pub(crate) fn fd_path(tid: Tid, fd: i32) -> PathBuf {
    format!("/proc/{tid}/fd/{fd}").into()
}

pub(crate) fn fd_metadata(tid: Tid, fd: i32) -> Option<fs::Metadata> {
    fs::metadata(fd_path(tid, fd)).ok()
}

/// Returns `true` if a file descriptor refers to `/dev/random` or `/dev/urandom`.
pub(crate) fn is_random_device(process: Tid, fd: i32) -> bool {
    let devices = [8, 9].map(|minor| libc::makedev(1, minor));
    fd_metadata(process, fd).is_some_and(|file| devices.contains(&file.rdev()))
}

/// Returns `true` if a file descriptor is a pipe or socket, so that a write may block on its
/// reader.
pub(crate) fn is_pipe_or_socket(process: Tid, fd: i32) -> bool {
    fd_metadata(process, fd)
        .is_some_and(|file| file.file_type().is_fifo() || file.file_type().is_socket())
}
