//! Reads information about tracees from procfs. See proc(5).

use std::ffi::OsStr;
use std::fs;
use std::io;
use std::ops::Range;
use std::os::fd::{AsRawFd, OwnedFd};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{FileTypeExt, MetadataExt};
use std::path::{Path, PathBuf};

use procfs_core::FromRead as _;
use procfs_core::process::Stat;
use rustix::fs::{Mode, OFlags};

use crate::system::kernel::sys::{Tid, page_size, signal_bit};
use crate::system::machine::CLOCK_TICK;

/// Reads `/proc/<tid>/<name>`. The text is empty if the thread does not exist.
fn read(tid: Tid, name: &str) -> String {
    fs::read_to_string(format!("/proc/{tid}/{name}")).unwrap_or_default()
}

/// Parses the `stat` file `/proc/<tid>/<name>`. Returns `None` if the thread does not exist.
fn read_stat(tid: Tid, name: &str) -> Option<Stat> {
    Stat::from_file(format!("/proc/{tid}/{name}")).ok()
}

/// Returns the rest of the line that starts with `name`, without surrounding whitespace.
fn named_field<'a>(text: &'a str, name: &str) -> Option<&'a str> {
    let value = text.lines().find_map(|line| line.strip_prefix(name))?;
    Some(value.trim())
}

/// Parses the column at `index` of a line of numbers.
fn numeric_column(line: &str, index: usize) -> Option<u64> {
    line.split(' ').nth(index)?.parse().ok()
}

/// Returns the state code of a thread, as `ps` shows it, or `None` if the thread does not exist.
fn state(tid: Tid) -> Option<char> {
    Some(read_stat(tid, "stat")?.state)
}

/// Returns `true` if a thread that sleeps in this kernel `function` waits for a FUSE file system.
fn is_fuse_wait(function: &str) -> bool {
    // The compiler may add a suffix to the name, or inline the function into its callers.
    function.starts_with("request_wait_answer") || function.contains("fuse_")
}

/// Returns `true` if a thread is in an interruptible sleep in the kernel, other than for file I/O.
///
/// File I/O is normally uninterruptible, but not with FUSE. That includes virtiofs, through which a
/// container sees the directories of a Mac.
pub(crate) fn is_asleep(tid: Tid) -> bool {
    const MAX_ATTEMPTS: usize = 4;

    for _ in 0..MAX_ATTEMPTS {
        if state(tid) != Some('S') {
            return false;
        }
        let function = read(tid, "wchan");
        if !matches!(function.as_str(), "" | "0") {
            return !is_fuse_wait(&function);
        }

        // No function is shown, so try again. Most kernels show none while the thread is still in
        // the run queue, and reading `syscall` waits until it has left the queue. Some kernels
        // never show a function.
        read(tid, "syscall");
    }
    true
}

/// Returns the first argument of the system call in which a thread is asleep.
pub(crate) fn first_syscall_argument(tid: Tid) -> Option<u64> {
    // The line starts with the number of the call, as in `193 0x5 0xffffd8`.
    let line = read(tid, "syscall");
    parse_hex(line.split(' ').nth(1)?.strip_prefix("0x")?)
}

/// Returns `true` if a thread is runnable, or is in a ptrace stop.
pub(crate) fn is_running_or_stopped(tid: Tid) -> bool {
    matches!(state(tid), Some('R' | 't'))
}

/// Returns `true` if a thread is a zombie or gone.
pub(crate) fn has_exited(tid: Tid) -> bool {
    matches!(state(tid), None | Some('Z' | 'X'))
}

/// Returns `true` if a process has exited, but its parent has not waited for it.
pub(crate) fn is_zombie(process: Tid) -> bool {
    state(process) == Some('Z')
}

/// Iterates over the threads of a process.
pub(crate) fn threads(process: Tid) -> impl Iterator<Item = Tid> {
    let entries = fs::read_dir(format!("/proc/{process}/task"));
    let entries = entries.into_iter().flatten().flatten();
    entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok())
}

/// Returns the name of a thread, which the program can set.
pub(crate) fn thread_name(tid: Tid) -> String {
    read(tid, "comm").trim_end().to_owned()
}

/// Returns the path of a thread's executable. The path is empty if the thread does not exist.
pub(crate) fn executable(tid: Tid) -> PathBuf {
    fs::read_link(executable_link(tid)).unwrap_or_default()
}

/// Returns the path of a thread's executable in procfs.
pub(crate) fn executable_link(tid: Tid) -> PathBuf {
    format!("/proc/{tid}/exe").into()
}

/// Returns the command line of a thread's program, with each argument taken as a path.
pub(crate) fn arguments(tid: Tid) -> Vec<PathBuf> {
    let bytes = fs::read(format!("/proc/{tid}/cmdline")).unwrap_or_default();
    bytes
        .split(|&byte| byte == 0)
        .filter(|argument| !argument.is_empty())
        .map(|argument| OsStr::from_bytes(argument).into())
        .collect()
}

/// Returns the bytes of the auxiliary vector that the kernel has passed to a thread's program.
pub(crate) fn auxiliary_vector(tid: Tid) -> Vec<u8> {
    fs::read(format!("/proc/{tid}/auxv")).unwrap_or_default()
}

/// Returns the value of an `AT_*` key in the auxiliary vector.
pub(crate) fn auxiliary_value(tid: Tid, key: u64) -> Option<u64> {
    let auxv = auxiliary_vector(tid);
    let (entries, _) = auxv.as_chunks::<16>();
    let entry = entries
        .iter()
        .find(|entry| entry.starts_with(&key.to_le_bytes()))?;
    entry.last_chunk().copied().map(u64::from_le_bytes)
}

/// Returns the CPU time of a thread in nanoseconds.
pub(crate) fn cpu_time(tid: Tid) -> u64 {
    // Only a kernel with `CONFIG_SCHED_INFO` has the precise value.
    numeric_column(&read(tid, "schedstat"), 0)
        .or_else(|| {
            let stat = read_stat(tid, &format!("task/{tid}/stat"))?;
            Some((stat.utime + stat.stime) * CLOCK_TICK)
        })
        .unwrap_or(0)
}

/// Returns the resident set size of a thread's process in bytes.
pub(crate) fn resident_bytes(tid: Tid) -> u64 {
    numeric_column(&read(tid, "statm"), 1).unwrap_or(0) * page_size()
}

/// Returns the PID that a pidfd refers to, in the tracer's PID namespace.
pub(crate) fn pid_from_pidfd(pidfd: &OwnedFd) -> io::Result<Tid> {
    let text = fs::read_to_string(format!("/proc/self/fdinfo/{}", pidfd.as_raw_fd()))?;
    match named_field(&text, "Pid:").map(str::parse) {
        Some(Ok(pid)) if pid > 0 => Ok(pid),
        _ => Err(io::Error::other("the process has exited")),
    }
}

/// The signal state of a thread. Bit `n - 1` of a mask represents signal `n`.
pub(crate) struct Signals {
    pub(crate) thread_pending: u64,
    /// The signals that are pending for the process. Any thread may take them.
    pub(crate) process_pending: u64,
    blocked: u64,
    ignored: u64,
    /// The signals for which the process has installed a handler.
    pub(crate) caught: u64,
}

impl Signals {
    pub(crate) fn pending(&self) -> u64 {
        self.thread_pending | self.process_pending
    }

    /// Returns the signals that would end a blocking call. `mask` replaces the thread's own mask,
    /// and the call takes the `awaited` signals although they are blocked.
    pub(crate) fn interrupting(&self, mask: Option<u64>, awaited: u64) -> u64 {
        const UNBLOCKABLE: u64 = signal_bit(libc::SIGKILL) | signal_bit(libc::SIGSTOP);

        let blocked = mask.unwrap_or(self.blocked) & !UNBLOCKABLE;
        let has_effect = !self.ignored & (self.caught | !IGNORED_BY_DEFAULT);
        (has_effect & !blocked) | (awaited & blocked)
    }
}

const IGNORED_BY_DEFAULT: u64 = signal_bit(libc::SIGCHLD)
    | signal_bit(libc::SIGCONT)
    | signal_bit(libc::SIGURG)
    | signal_bit(libc::SIGWINCH);

pub(crate) fn signals(tid: Tid) -> Signals {
    let status = read(tid, "status");
    let [thread_pending, process_pending, blocked, ignored, caught] =
        ["SigPnd:", "ShdPnd:", "SigBlk:", "SigIgn:", "SigCgt:"]
            .map(|name| named_field(&status, name).and_then(parse_hex).unwrap_or(0));
    Signals {
        thread_pending,
        process_pending,
        blocked,
        ignored,
        caught,
    }
}

/// Returns the number of file descriptors for which the kernel's table of a thread has room.
pub(crate) fn fd_table_len(tid: Tid) -> usize {
    named_field(&read(tid, "status"), "FDSize:")
        .and_then(|len| len.parse().ok())
        .unwrap_or(0)
}

/// Returns the TID of a thread in its own PID namespace.
pub(crate) fn namespace_tid(tid: Tid) -> Tid {
    let status = read(tid, "status");
    named_field(&status, "NSpid:")
        .and_then(|tids| tids.split_whitespace().last()?.parse().ok())
        .unwrap_or(tid)
}

/// Returns `true` if a process sees the tracer's `/proc`, and so the host's processes.
///
/// A container that masks parts of `/proc` allows a PID namespace, but no procfs for it.
pub(crate) fn shares_procfs(process: Tid) -> bool {
    let procfs = Path::new("/proc");
    match (procfs.metadata(), rooted(process, procfs).metadata()) {
        (Ok(ours), Ok(theirs)) => ours.dev() == theirs.dev(),
        _ => false,
    }
}

/// Returns `true` if a thread has the same controlling terminal as the tracer, or both have none.
pub(crate) fn shares_terminal(tid: Tid) -> bool {
    let tids = [tid, std::process::id().cast_signed()];
    let [theirs, ours] = tids.map(|tid| Some(read_stat(tid, "stat")?.tty_nr));
    theirs == ours
}

/// Returns `true` if address space layout randomization is enabled for a process.
pub(crate) fn has_aslr(process: Tid) -> bool {
    let personality = parse_hex(read(process, "personality").trim());
    personality.is_some_and(|flags| flags & libc::ADDR_NO_RANDOMIZE as u64 == 0)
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

/// Returns the canonical path of a file in the mount namespace that contains it.
pub(crate) fn canonical_path(path: &Path) -> Option<PathBuf> {
    let file = rustix::fs::open(path, OFlags::PATH | OFlags::CLOEXEC, Mode::empty()).ok()?;
    fs::read_link(format!("/proc/self/fd/{}", file.as_raw_fd())).ok()
}

/// A memory mapping, as listed in `/proc/<tid>/maps`.
pub(crate) struct Mapping {
    pub(crate) range: Range<u64>,
    pub(crate) is_writable: bool,
    pub(crate) is_executable: bool,
    pub(crate) is_shared: bool,
    /// The offset of the mapping in its file.
    pub(crate) offset: u64,
    pub(crate) inode: u64,
    /// The path of the file, as the thread sees it. The links in `map_files` would be more precise,
    /// but only root may follow them.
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
            is_writable: permissions.contains('w'),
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

/// Returns the mapping that contains `address`, if it is shared.
pub(crate) fn shared_mapping(tid: Tid, address: u64) -> Option<Mapping> {
    mappings(tid)
        .into_iter()
        .find(|mapping| mapping.is_shared && mapping.range.contains(&address))
}

/// Returns a field of `/proc/<pid>/fdinfo/<fd>`.
fn fdinfo_field(process: Tid, fd: i32, name: &str) -> Option<String> {
    let info = read(process, &format!("fdinfo/{fd}"));
    named_field(&info, name).map(str::to_owned)
}

/// Iterates over the file descriptors of a thread whose files have no inode of their own, and are of
/// a `kind` such as `timerfd`.
pub(crate) fn anonymous_fds(tid: Tid, kind: &str) -> impl Iterator<Item = i32> {
    let name = PathBuf::from(format!("anon_inode:[{kind}]"));
    let entries = fs::read_dir(format!("/proc/{tid}/fd"));
    let entries = entries.into_iter().flatten().flatten();
    entries
        .filter(move |entry| fs::read_link(entry.path()).is_ok_and(|link| link == name))
        .filter_map(|entry| entry.file_name().to_str()?.parse().ok())
}

/// Returns `true` if a file descriptor refers to something other than an [anonymous
/// file](anonymous_fds) of this `kind`. Returns `false` if it cannot be inspected.
pub(crate) fn is_other_than(tid: Tid, fd: i32, kind: &str) -> bool {
    let name = PathBuf::from(format!("anon_inode:[{kind}]"));
    fs::read_link(fd_path(tid, fd)).is_ok_and(|link| link != name)
}

/// An entry in the set of an epoll instance.
pub(crate) struct EpollRegistration {
    /// The file descriptor of the instance.
    pub(crate) epoll: i32,
    pub(crate) events: u32,
    pub(crate) data: u64,
}

/// Returns the entries for `fd` in the epoll sets of a thread.
pub(crate) fn epoll_registrations(tid: Tid, fd: i32) -> Vec<EpollRegistration> {
    let mut registrations = Vec::new();
    for epoll in anonymous_fds(tid, "eventpoll") {
        // An entry looks like `tfd:  5 events: 1d data: ffff  pos:0 ino:61af sdev:7`.
        for line in read(tid, &format!("fdinfo/{epoll}")).lines() {
            let words: Vec<&str> = line.split_whitespace().collect();
            if let ["tfd:", target, "events:", events, "data:", data, ..] = words[..]
                && target.parse() == Ok(fd)
                && let (Ok(events), Some(data)) = (u32::from_str_radix(events, 16), parse_hex(data))
            {
                registrations.push(EpollRegistration {
                    epoll,
                    events,
                    data,
                });
            }
        }
    }
    registrations
}

/// Returns the clock id of a timerfd.
pub(crate) fn timerfd_clock(process: Tid, fd: i32) -> i32 {
    fdinfo_field(process, fd, "clockid:")
        .and_then(|clock| clock.parse().ok())
        .unwrap_or(libc::CLOCK_MONOTONIC)
}

/// Returns the whole seconds of the period of a timerfd, or `None` for another kind of file.
pub(crate) fn timerfd_period_seconds(process: Tid, fd: i32) -> Option<i64> {
    // The field looks like `(1, 500)`.
    let period = fdinfo_field(process, fd, "it_interval:")?;
    period.strip_prefix('(')?.split_once(',')?.0.parse().ok()
}

/// Returns `true` if a file descriptor has the given open(2) flag.
pub(crate) fn has_flag(process: Tid, fd: i32, flag: i32) -> bool {
    fdinfo_field(process, fd, "flags:")
        .and_then(|octal| i32::from_str_radix(&octal, 8).ok())
        .is_some_and(|flags| flags & flag != 0)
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

/// Iterates over the file descriptors of a process, with the metadata of their files.
pub(crate) fn open_files(process: Tid) -> impl Iterator<Item = (i32, fs::Metadata)> {
    let entries = fs::read_dir(format!("/proc/{process}/fd"));
    let entries = entries.into_iter().flatten().flatten();
    entries.filter_map(|entry| {
        let fd = entry.file_name().to_str()?.parse().ok()?;
        Some((fd, fs::metadata(entry.path()).ok()?))
    })
}

/// Returns the inode of a thread's file descriptor, if it is a socket.
pub(crate) fn socket_inode(tid: Tid, fd: i32) -> Option<u64> {
    inode_if_socket(&fd_path(tid, fd))
}

/// Iterates over the inodes of the sockets that a thread has open.
pub(crate) fn socket_inodes(tid: Tid) -> impl Iterator<Item = u64> {
    let entries = fs::read_dir(format!("/proc/{tid}/fd"));
    let entries = entries.into_iter().flatten().flatten();
    entries.filter_map(|entry| inode_if_socket(&entry.path()))
}

/// Returns `true` if a Unix socket of a thread has been sent file descriptors that it has not
/// received yet. Linux reports this since version 5.6.
pub(crate) fn has_descriptors_in_flight(tid: Tid) -> bool {
    open_files(tid)
        .filter(|(_, file)| file.file_type().is_socket())
        .filter_map(|(fd, _)| fdinfo_field(tid, fd, "scm_fds:"))
        .any(|count| count != "0")
}

fn inode_if_socket(fd_path: &Path) -> Option<u64> {
    let file = fs::metadata(fd_path).ok()?;
    file.file_type().is_socket().then(|| file.ino())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn recognizes_waits_for_fuse() {
        assert!(is_fuse_wait("request_wait_answer"));
        assert!(is_fuse_wait("__fuse_simple_request"));
        assert!(!is_fuse_wait("do_semtimedop"));
    }

    #[test]
    fn reads_the_state_of_a_thread_with_any_name() {
        // The kernel cuts a name after 15 bytes, even in the middle of a character.
        rustix::thread::set_name(c"a) S (b \xd0").unwrap();
        let tid = rustix::thread::gettid().as_raw_nonzero().get();
        assert_eq!(state(tid), Some('R'));
    }
}
