//! Safe wrappers for the POSIX calls that the drivers and the supervisor use: pipes, signals and
//! resource limits. See [`linux`] for the calls that only Linux has.
//!
//! Only [`poll`] waits for I/O. Reads are meant for nonblocking descriptors, and return `None` if
//! they would block.

use std::io;
use std::os::fd::{AsFd, OwnedFd, RawFd};
use std::os::unix::net::UnixStream;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use rustix::event::{PollFd, Timespec};
use rustix::io::Errno;
use rustix::process::{Pid, Resource, Rlimit, getpgid, getrlimit, setrlimit};
use rustix::time::clock_gettime;

use crate::linux;

/// Returns the time on a monotonic clock that includes time spent in suspend.
pub(crate) fn uptime() -> Duration {
    let time = clock_gettime(linux::UPTIME_CLOCK);
    Duration::new(time.tv_sec.cast_unsigned(), time.tv_nsec as u32)
}

/// Waits until one of `fds` is ready, `timeout` has elapsed, or a signal arrives.
pub(crate) fn poll(fds: &mut [PollFd], timeout: Option<Duration>) -> io::Result<()> {
    let timeout = timeout.and_then(|timeout| Timespec::try_from(timeout).ok());
    match rustix::event::poll(fds, timeout.as_ref()) {
        Ok(_) | Err(Errno::INTR) => Ok(()),
        Err(error) => Err(error.into()),
    }
}

/// Calls `action`, which creates a pipe or a socket pair or spawns a process, under a lock that all
/// such calls share.
///
/// macOS sets `FD_CLOEXEC` in a second system call. A supervisor that is spawned between the two
/// calls would keep a pipe or socket of another run open. Linux needs no lock.
pub(crate) fn with_spawn_lock<T>(action: impl FnOnce() -> T) -> T {
    static LOCK: Mutex<()> = Mutex::new(());
    let _guard = (!linux::is_enabled()).then(|| LOCK.lock());
    action()
}

/// Creates a pipe with `FD_CLOEXEC`. Returns the read end and the write end.
pub(crate) fn pipe() -> io::Result<(OwnedFd, OwnedFd)> {
    let (reader, writer) = with_spawn_lock(io::pipe)?;
    Ok((reader.into(), writer.into()))
}

/// Sets `FD_CLOEXEC` on all file descriptors but the standard streams. Child processes then do not
/// receive the descriptors that this process has itself inherited.
pub(crate) fn close_inherited_on_exec() -> io::Result<()> {
    for entry in std::fs::read_dir("/proc/self/fd")? {
        let fd = entry?.file_name().to_string_lossy().parse::<RawFd>();
        if let Ok(fd @ 3..) = fd {
            // SAFETY: the call only sets a flag, and fails if the descriptor is not open.
            unsafe { libc::fcntl(fd, libc::F_SETFD, libc::FD_CLOEXEC) };
        }
    }
    Ok(())
}

/// Sets `O_NONBLOCK`, so that [`read`] returns `None` instead of blocking.
pub(crate) fn set_nonblocking(fd: impl AsFd) -> io::Result<()> {
    Ok(rustix::io::ioctl_fionbio(fd, true)?)
}

/// Reads once. Returns `None` if the read would block, and `Some(0)` at EOF.
pub(crate) fn read(fd: impl AsFd, buffer: &mut [u8]) -> io::Result<Option<usize>> {
    match rustix::io::retry_on_intr(|| rustix::io::read(&fd, &mut *buffer)) {
        Ok(len) => Ok(Some(len)),
        Err(Errno::AGAIN) => Ok(None),
        Err(error) => Err(error.into()),
    }
}

/// Returns the number of unread bytes in a pipe (`FIONREAD`).
pub(crate) fn unread_bytes(fd: impl AsFd) -> u64 {
    rustix::io::ioctl_fionread(fd).unwrap_or(0)
}

/// Raises the soft `RLIMIT_NOFILE` as far as possible. Returns the original soft limit, which nodes
/// should inherit. `None` means unlimited.
pub(crate) fn raise_file_limit() -> Option<u64> {
    /// macOS reports an unlimited hard limit, but may reject a soft limit above this value.
    const OPEN_MAX: u64 = 10_240;
    static ORIGINAL: OnceLock<Option<u64>> = OnceLock::new();
    *ORIGINAL.get_or_init(|| {
        let limit = getrlimit(Resource::Nofile);
        set_file_limit(limit.current.map(|current| current.max(OPEN_MAX)));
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

/// Returns a socket that becomes readable whenever `signal` is delivered (the self-pipe trick).
pub(crate) fn signal_stream(signal: i32) -> io::Result<UnixStream> {
    let (reader, writer) = UnixStream::pair()?;
    reader.set_nonblocking(true)?;
    signal_hook::low_level::pipe::register(signal, writer)?;
    Ok(reader)
}

/// Empties a socket from [`signal_stream`].
pub(crate) fn drain_signals(stream: &UnixStream) -> io::Result<()> {
    while read(stream, &mut [0; 256])?.is_some() {}
    Ok(())
}

/// Installs a no-op handler for `signal`. Unlike `SIG_IGN`, a handler is reset by `execve`, so
/// child processes get the default disposition.
pub(crate) fn ignore_signal(signal: i32) -> io::Result<()> {
    signal_hook::flag::register(signal, Arc::new(AtomicBool::new(false)))?;
    Ok(())
}

/// Forks. Returns `None` in the child and the child's PID in the parent.
///
/// # Safety
/// The process must be single-threaded, so that the child cannot inherit a lock that another thread
/// holds.
pub(crate) unsafe fn fork() -> io::Result<Option<Pid>> {
    // SAFETY: the caller guarantees that there is no other thread.
    match unsafe { libc::fork() } {
        -1 => Err(io::Error::last_os_error()),
        pid => Ok(Pid::from_raw(pid)),
    }
}

/// Looks up the name of the effective user in `/etc/passwd`.
pub(crate) fn user_name() -> Option<String> {
    let uid = rustix::process::geteuid().as_raw().to_string();
    let users = std::fs::read_to_string("/etc/passwd").ok()?;
    // Each line starts with `name:password:uid:`.
    users.lines().find_map(|line| {
        let mut fields = line.split(':');
        let name = fields.next()?;
        (fields.nth(1)? == uid).then(|| name.to_owned())
    })
}

/// Sends SIGKILL to a process group, if it exists.
pub(crate) fn kill_group(pid: i32) {
    if let Some(group) = Pid::from_raw(pid) {
        let _ = rustix::process::kill_process_group(group, rustix::process::Signal::KILL);
    }
}

/// Returns `true` if the process group `group` has any members.
pub(crate) fn group_exists(group: i32) -> bool {
    Pid::from_raw(group)
        .is_some_and(|group| rustix::process::test_kill_process_group(group).is_ok())
}

/// Sends a signal to process `pid`, if it exists.
pub(crate) fn signal(pid: i32, signal: rustix::process::Signal) {
    if let Some(pid) = Pid::from_raw(pid) {
        let _ = rustix::process::kill_process(pid, signal);
    }
}

/// Returns `true` if process `pid` exists and is not a zombie.
pub(crate) fn is_alive(pid: i32) -> bool {
    if linux::is_enabled() {
        linux::process(pid).is_some_and(|entry| entry.is_alive())
    } else {
        // Unlike `kill`, `getpgid` fails for a zombie on macOS. On Linux, both succeed.
        Pid::from_raw(pid).is_some_and(|pid| getpgid(Some(pid)).is_ok())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
