//! Safe wrappers for the Linux system calls that the drivers and the supervisor use: epoll, pipes,
//! signals, resource limits, namespaces and procfs.
//!
//! Only `Poller::wait` and `wait_for_exit` block. A read or write that would block returns `None`.
//! Calls that fail with `EINTR` are retried.

use std::ffi::OsStr;
use std::fs;
use std::io;
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::process::Child;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use rustix::buffer::spare_capacity;
use rustix::event::{PollFd, PollFlags, Timespec, epoll, poll};
use rustix::io::Errno;
use rustix::mount::{MountFlags, MountPropagationFlags};
use rustix::pipe::{PipeFlags, fcntl_setpipe_size, pipe_with};
use rustix::process::{Pid, PidfdFlags, Resource, Rlimit, getrlimit, pidfd_open, setrlimit};
use rustix::time::{ClockId, clock_gettime};

/// Returns `CLOCK_BOOTTIME`, which is monotonic and includes time spent in suspend.
pub(crate) fn uptime() -> Duration {
    let time = clock_gettime(ClockId::Boottime);
    Duration::new(time.tv_sec.cast_unsigned(), time.tv_nsec as u32)
}

/// A level-triggered epoll instance.
pub(crate) struct Poller {
    epoll: OwnedFd,
    events: Vec<epoll::Event>,
}

impl Poller {
    pub(crate) fn new() -> io::Result<Poller> {
        Ok(Poller {
            epoll: epoll::create(epoll::CreateFlags::CLOEXEC)?,
            events: Vec::with_capacity(1024),
        })
    }

    /// Registers `fd` for `EPOLLIN`. The poller also reports EOF.
    pub(crate) fn add_reader(&self, fd: impl AsFd, token: u64) -> io::Result<()> {
        let data = epoll::EventData::new_u64(token);
        Ok(epoll::add(&self.epoll, fd, data, epoll::EventFlags::IN)?)
    }

    /// Deregisters `fd`. Closing the file descriptor has the same effect.
    pub(crate) fn remove(&self, fd: impl AsFd) -> io::Result<()> {
        Ok(epoll::delete(&self.epoll, fd)?)
    }

    /// Waits until a file descriptor is ready or `timeout` has elapsed. May return early without
    /// events.
    ///
    /// `epoll_pwait2` has nanosecond resolution, but requires Linux 5.11. This function therefore
    /// uses `epoll_wait` for whole milliseconds, and `ppoll` on the epoll instance for shorter
    /// timeouts.
    pub(crate) fn wait(&mut self, timeout: Duration) -> io::Result<()> {
        self.events.clear();
        let mut whole_millis = Duration::from_millis(timeout.as_millis().min(60_000) as u64);
        if whole_millis.is_zero() && !timeout.is_zero() {
            let mut fds = [PollFd::new(&self.epoll, PollFlags::IN)];
            match poll(&mut fds, Some(&timespec(timeout))) {
                Ok(0) => return Ok(()),
                Ok(_) | Err(Errno::INTR) => {}
                Err(error) => return Err(error.into()),
            }
        }
        while let Err(error) = epoll::wait(
            &self.epoll,
            spare_capacity(&mut self.events),
            Some(&timespec(whole_millis)),
        ) {
            if error != Errno::INTR {
                return Err(error.into());
            }
            // Poll again without blocking: events may have arrived if this process was stopped.
            whole_millis = Duration::ZERO;
        }
        Ok(())
    }
}

/// Converts a duration to a `timespec`.
pub(crate) fn timespec(duration: Duration) -> Timespec {
    Timespec {
        tv_sec: duration.as_secs().cast_signed(),
        tv_nsec: duration.subsec_nanos().into(),
    }
}

/// Creates a pipe with `O_CLOEXEC`. Returns the read end and the write end.
pub(crate) fn pipe() -> io::Result<(OwnedFd, OwnedFd)> {
    Ok(pipe_with(PipeFlags::CLOEXEC)?)
}

/// Sets `O_NONBLOCK`, so that [`read`] returns `None` instead of blocking.
pub(crate) fn set_nonblocking(fd: impl AsFd) -> io::Result<()> {
    Ok(rustix::io::ioctl_fionbio(fd, true)?)
}

/// Tries to set the capacity of a pipe (`F_SETPIPE_SZ`). Failure is ignored.
pub(crate) fn grow_pipe(fd: impl AsFd, bytes: usize) {
    let _ = fcntl_setpipe_size(fd, bytes);
}

/// Reads once. Returns `None` if the read would block, and `Some(0)` at EOF.
pub(crate) fn read(fd: impl AsFd, buffer: &mut [u8]) -> io::Result<Option<usize>> {
    would_block(rustix::io::retry_on_intr(|| {
        rustix::io::read(&fd, &mut *buffer)
    }))
}

pub(crate) fn would_block<T>(result: rustix::io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Ok(value) => Ok(Some(value)),
        Err(Errno::AGAIN) => Ok(None),
        Err(error) => Err(error.into()),
    }
}

/// Returns the number of unread bytes in a pipe (`FIONREAD`).
pub(crate) fn unread_bytes(fd: impl AsFd) -> u64 {
    rustix::io::ioctl_fionread(fd).unwrap_or(0)
}

/// Raises the soft `RLIMIT_NOFILE` to the hard limit. Returns the original soft limit, which nodes
/// should inherit. `None` means unlimited.
pub(crate) fn raise_file_limit() -> Option<u64> {
    static ORIGINAL: OnceLock<Option<u64>> = OnceLock::new();
    *ORIGINAL.get_or_init(|| {
        let limit = getrlimit(Resource::Nofile);
        set_file_limit(limit.maximum);
        limit.current
    })
}

/// Sets the soft `RLIMIT_NOFILE`, capped at the hard limit.
pub(crate) fn set_file_limit(files: Option<u64>) {
    let maximum = getrlimit(Resource::Nofile).maximum;
    let current = match (files, maximum) {
        (Some(files), Some(maximum)) => Some(files.min(maximum)),
        (files, maximum) => files.or(maximum),
    };
    // On failure the limit is unchanged, and `EMFILE` is reported where it occurs.
    let _ = setrlimit(Resource::Nofile, Rlimit { current, maximum });
}

/// Waits up to `timeout` for an unreaped child to exit, without reaping it.
pub(crate) fn wait_for_exit(child: &Child, timeout: Duration) {
    match (
        pidfd_open(Pid::from_child(child), PidfdFlags::empty()),
        Timespec::try_from(timeout),
    ) {
        (Ok(fd), Ok(timeout)) => drop(poll(&mut [PollFd::new(&fd, PollFlags::IN)], Some(&timeout))),
        _ => std::thread::sleep(timeout),
    }
}

/// Returns a socket that becomes readable whenever `signal` is delivered (the self-pipe trick).
pub(crate) fn signal_stream(signal: i32) -> io::Result<UnixStream> {
    let (reader, writer) = UnixStream::pair()?;
    reader.set_nonblocking(true)?;
    signal_hook::low_level::pipe::register(signal, writer)?;
    Ok(reader)
}

/// Installs a no-op handler for `signal`. Unlike `SIG_IGN`, a handler is reset by `execve`, so
/// child processes get the default disposition.
pub(crate) fn ignore_signal(signal: i32) -> io::Result<()> {
    signal_hook::flag::register(signal, Arc::new(AtomicBool::new(false)))?;
    Ok(())
}

/// Forks. Returns `None` in the child and the child's PID in the parent.
///
/// # Errors
/// Returns an error if the process has more than one thread, or if `fork` fails.
pub(crate) fn fork() -> io::Result<Option<Pid>> {
    if fs::read_dir("/proc/self/task")?.count() != 1 {
        return Err(io::Error::other("cannot fork a multithreaded process"));
    }
    // SAFETY: the process is single-threaded, so the child cannot inherit a lock held by another
    // thread.
    match unsafe { libc::fork() } {
        -1 => Err(io::Error::last_os_error()),
        pid => Ok(Pid::from_raw(pid)),
    }
}

/// Creates PID and mount namespaces. The next child becomes PID 1 of the PID namespace, and when it
/// exits, the kernel kills all other processes in the namespace.
///
/// Without `CAP_SYS_ADMIN`, this also creates a user namespace that maps the current UID and GID to
/// themselves.
pub(crate) fn unshare_namespaces() -> io::Result<()> {
    let flags = libc::CLONE_NEWPID | libc::CLONE_NEWNS;
    // SAFETY: the flags exclude `CLONE_FILES`, so all file descriptors remain valid.
    if unsafe { libc::unshare(flags) } == 0 {
        return Ok(());
    }
    let (uid, gid) = (rustix::process::getuid(), rustix::process::getgid());
    // SAFETY: the flags exclude `CLONE_FILES`, so all file descriptors remain valid.
    if unsafe { libc::unshare(flags | libc::CLONE_NEWUSER) } != 0 {
        return Err(io::Error::last_os_error());
    }
    fs::write("/proc/self/setgroups", "deny")?;
    fs::write("/proc/self/uid_map", format!("{0} {0} 1", uid.as_raw()))?;
    fs::write("/proc/self/gid_map", format!("{0} {0} 1", gid.as_raw()))
}

/// Mounts a procfs for the new PID namespace. Requires [`unshare_namespaces`].
pub(crate) fn mount_proc() -> io::Result<()> {
    let flags = MountPropagationFlags::PRIVATE | MountPropagationFlags::REC;
    rustix::mount::mount_change("/", flags)?;
    mount(OsStr::new("proc"), Path::new("/proc"))
}

/// Mounts a new filesystem of type `fs_type` on `target`. Requires [`unshare_namespaces`].
pub(crate) fn mount(fs_type: &OsStr, target: &Path) -> io::Result<()> {
    Ok(rustix::mount::mount(
        fs_type,
        target,
        fs_type,
        MountFlags::empty(),
        None,
    )?)
}

/// Bind-mounts `directory` on `target`. Requires [`unshare_namespaces`].
pub(crate) fn bind_mount(directory: &Path, target: &Path) -> io::Result<()> {
    Ok(rustix::mount::mount_bind(directory, target)?)
}

/// Looks up the name of the effective user in `/etc/passwd`.
pub(crate) fn user_name() -> Option<String> {
    let uid = rustix::process::geteuid().as_raw().to_string();
    let users = std::fs::read_to_string("/etc/passwd").ok()?;
    let mut users = users.lines().map(|line| line.split(':'));
    users.find_map(|mut user| {
        let name = user.next()?;
        (user.nth(1)? == uid).then(|| name.to_owned())
    })
}

/// Sends SIGKILL to a process group, if it exists.
pub(crate) fn kill_group(pid: i32) {
    if let Some(group) = Pid::from_raw(pid) {
        let _ = rustix::process::kill_process_group(group, rustix::process::Signal::KILL);
    }
}

/// Selected fields of `/proc/<pid>/stat`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ProcessEntry {
    pub(crate) pid: i32,
    pub(crate) parent: i32,
    pub(crate) group: i32,
    /// The state code, as in `ps`: `R` running, `S` sleeping, `T` stopped, `Z` zombie, and so on.
    pub(crate) state: char,
}

impl ProcessEntry {
    /// Returns `true` unless the process is a zombie or dead.
    pub(crate) fn is_alive(&self) -> bool {
        !matches!(self.state, 'Z' | 'X')
    }
}

/// Returns all processes, sorted by PID.
pub(crate) fn processes() -> io::Result<Vec<ProcessEntry>> {
    let mut table = Vec::new();
    for entry in fs::read_dir("/proc")? {
        let name = entry?.file_name();
        let pid = name.to_str().and_then(|name| name.parse().ok());
        // A process may exit between listing the directory and reading its entry.
        table.extend(pid.and_then(process));
    }
    table.sort_by_key(|entry| entry.pid);
    Ok(table)
}

/// Returns the entry of process `pid`, or `None` if it does not exist.
pub(crate) fn process(pid: i32) -> Option<ProcessEntry> {
    let stat = fs::read(format!("/proc/{pid}/stat")).ok()?;
    parse_stat(&stat)
}

/// Parses `pid (comm) state ppid pgrp …`. `comm` may contain spaces and parentheses.
fn parse_stat(stat: &[u8]) -> Option<ProcessEntry> {
    let open = stat.iter().position(|&byte| byte == b'(')?;
    let close = stat.iter().rposition(|&byte| byte == b')')?;
    let pid = std::str::from_utf8(&stat[..open]).ok()?.trim();
    let rest = std::str::from_utf8(stat.get(close + 1..)?).ok()?;
    let mut fields = rest.split_ascii_whitespace();
    Some(ProcessEntry {
        pid: pid.parse().ok()?,
        state: fields.next()?.chars().next()?,
        parent: fields.next()?.parse().ok()?,
        group: fields.next()?.parse().ok()?,
    })
}

/// Returns the value of a variable in the initial environment of process `pid`.
pub(crate) fn environment_variable(pid: i32, name: &str) -> Option<String> {
    let environment = fs::read(format!("/proc/{pid}/environ")).ok()?;
    environment.split(|&byte| byte == 0).find_map(|entry| {
        let value = entry.strip_prefix(name.as_bytes())?.strip_prefix(b"=")?;
        String::from_utf8(value.to_vec()).ok()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_comm_with_parentheses_and_spaces() {
        let entry = parse_stat(b"42 (a) S (b) T 7 40 40 0 -1").unwrap();
        assert_eq!((entry.pid, entry.parent, entry.group), (42, 7, 40));
        assert_eq!(entry.state, 'T');
    }

    #[test]
    fn lists_current_process() {
        let pid = std::process::id() as i32;
        let table = processes().unwrap();
        assert!(
            table
                .iter()
                .any(|entry| entry.pid == pid && entry.is_alive())
        );
    }

    #[test]
    fn full_pipe_would_block() {
        let (reader, writer) = pipe().unwrap();
        set_nonblocking(&writer).unwrap();
        let mut written = 0;
        while let Ok(bytes) = rustix::io::write(&writer, &[0; 4096]) {
            written += bytes as u64;
        }
        assert_eq!(unread_bytes(&reader), written);
        drop(writer);
        let mut buffer = vec![0; written as usize];
        assert_eq!(read(&reader, &mut buffer).unwrap(), Some(written as usize));
        assert_eq!(read(&reader, &mut buffer).unwrap(), Some(0));
    }
}
