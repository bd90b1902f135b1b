//! What Linux does for the live driver and the supervisor: epoll, pipes, signals,
//! limits, the process table; and what a processor does if asked. Safe functions over
//! `rustix` and `signal-hook`; the rest of the crate knows no system call.
//!
//! Contract: nothing here blocks except `Poller::wait`. A read or write that
//! would block returns `None`; an interrupted call is made again.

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

/// How long the machine has been up, asleep or awake. Never goes back.
pub(crate) fn uptime() -> Duration {
    let time = clock_gettime(ClockId::Boottime);
    Duration::new(time.tv_sec.cast_unsigned(), time.tv_nsec as u32)
}

/// What a poller reports about one descriptor.
#[derive(Clone, Copy)]
pub(crate) struct Ready {
    /// The number it was added under.
    pub(crate) token: u64,
}

/// Waits for many descriptors at once, level-triggered.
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

    /// Reports the descriptor when it can be read, or has ended.
    pub(crate) fn add_reader(&self, fd: impl AsFd, token: u64) -> io::Result<()> {
        let data = epoll::EventData::new_u64(token);
        Ok(epoll::add(&self.epoll, fd, data, epoll::EventFlags::IN)?)
    }

    /// Reports the descriptor when it can be written, or nobody reads it any more.
    pub(crate) fn add_writer(&self, fd: impl AsFd, token: u64) -> io::Result<()> {
        let data = epoll::EventData::new_u64(token);
        Ok(epoll::add(&self.epoll, fd, data, epoll::EventFlags::OUT)?)
    }

    /// Reports a descriptor added as a reader also when it can be written, or no longer.
    pub(crate) fn also_writer(&self, fd: impl AsFd, token: u64, on: bool) -> io::Result<()> {
        let mut flags = epoll::EventFlags::IN;
        flags.set(epoll::EventFlags::OUT, on);
        let data = epoll::EventData::new_u64(token);
        Ok(epoll::modify(&self.epoll, fd, data, flags)?)
    }

    /// Reports the descriptor no more. Closing it does the same.
    pub(crate) fn remove(&self, fd: impl AsFd) -> io::Result<()> {
        Ok(epoll::delete(&self.epoll, fd)?)
    }

    /// Waits until something is ready or `timeout` has passed, to the nanosecond as far as
    /// the kernel keeps it. May return early with nothing.
    ///
    /// `epoll_pwait2` would do, but needs Linux 5.11. Plain epoll counts milliseconds:
    /// it waits for the whole ones, and `ppoll` on the epoll descriptor for the rest.
    pub(crate) fn wait(&mut self, timeout: Duration, ready: &mut Vec<Ready>) -> io::Result<()> {
        ready.clear();
        self.events.clear();
        let mut whole = Duration::from_millis(timeout.as_millis().min(60_000) as u64);
        if whole.is_zero() && !timeout.is_zero() {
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
            Some(&timespec(whole)),
        ) {
            if error != Errno::INTR {
                return Err(error.into());
            }
            // Much may have come since, if this process was stopped.
            whole = Duration::ZERO;
        }
        let tokens = self.events.iter().map(|event| event.data.u64());
        ready.extend(tokens.map(|token| Ready { token }));
        Ok(())
    }
}

/// A span of time as system calls take it.
pub(crate) fn timespec(span: Duration) -> Timespec {
    Timespec {
        tv_sec: span.as_secs().cast_signed(),
        tv_nsec: span.subsec_nanos().into(),
    }
}

/// A pipe: the end to read, the end to write. Neither is inherited by accident.
pub(crate) fn pipe() -> io::Result<(OwnedFd, OwnedFd)> {
    Ok(pipe_with(PipeFlags::CLOEXEC)?)
}

/// Makes reads and writes on this end return `None` instead of waiting.
pub(crate) fn set_nonblocking(fd: impl AsFd) -> io::Result<()> {
    Ok(rustix::io::ioctl_fionbio(fd, true)?)
}

/// Asks for a larger pipe; where that is not allowed it stays as it is.
pub(crate) fn grow_pipe(fd: impl AsFd, bytes: usize) {
    let _ = fcntl_setpipe_size(fd, bytes);
}

/// Reads once: `None` if nothing is there yet, `Some(0)` at the end.
pub(crate) fn read(fd: impl AsFd, buffer: &mut [u8]) -> io::Result<Option<usize>> {
    would_block(rustix::io::retry_on_intr(|| {
        rustix::io::read(&fd, &mut *buffer)
    }))
}

/// Writes once: `None` if nothing fits.
pub(crate) fn write(fd: impl AsFd, bytes: &[u8]) -> io::Result<Option<usize>> {
    would_block(rustix::io::retry_on_intr(|| rustix::io::write(&fd, bytes)))
}

pub(crate) fn would_block<T>(result: rustix::io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Ok(value) => Ok(Some(value)),
        Err(Errno::AGAIN) => Ok(None),
        Err(error) => Err(error.into()),
    }
}

/// How many bytes wait in a pipe.
pub(crate) fn unread(fd: impl AsFd) -> u64 {
    rustix::io::ioctl_fionread(fd).unwrap_or(0)
}

/// Raises the limit of open files to what the system allows; returns what it
/// was when this process began, which is what nodes shall get.
pub(crate) fn raise_file_limit() -> Option<u64> {
    static ORIGINAL: OnceLock<Option<u64>> = OnceLock::new();
    *ORIGINAL.get_or_init(|| {
        let limit = getrlimit(Resource::Nofile);
        set_file_limit(limit.maximum);
        limit.current
    })
}

/// Sets the limit of open files, as far as the system allows.
pub(crate) fn set_file_limit(files: Option<u64>) {
    let maximum = getrlimit(Resource::Nofile).maximum;
    let current = match (files, maximum) {
        (Some(files), Some(maximum)) => Some(files.min(maximum)),
        (files, maximum) => files.or(maximum),
    };
    // A refusal leaves the limit as it is; running out of files is told where it happens.
    let _ = setrlimit(Resource::Nofile, Rlimit { current, maximum });
}

/// While it lives, this thread's time-outs are not rounded up to the kernel's
/// default of 50 µs.
pub(crate) struct PreciseTimers {
    before: libc::c_ulong,
}

impl PreciseTimers {
    pub(crate) fn begin() -> PreciseTimers {
        let before = replace_timer_slack(1);
        PreciseTimers { before }
    }
}

impl Drop for PreciseTimers {
    fn drop(&mut self) {
        replace_timer_slack(self.before);
    }
}

/// In nanoseconds; 0 is the default.
fn replace_timer_slack(slack: libc::c_ulong) -> libc::c_ulong {
    // SAFETY: both take and give numbers alone.
    unsafe {
        let before = libc::prctl(libc::PR_GET_TIMERSLACK);
        libc::prctl(libc::PR_SET_TIMERSLACK, slack);
        before.try_into().unwrap_or(0)
    }
}

/// Waits until a child that has not been reaped ends, so long at most.
pub(crate) fn wait_for_exit(child: &Child, most: Duration) {
    match (
        pidfd_open(Pid::from_child(child), PidfdFlags::empty()),
        Timespec::try_from(most),
    ) {
        (Ok(fd), Ok(most)) => drop(poll(&mut [PollFd::new(&fd, PollFlags::IN)], Some(&most))),
        _ => std::thread::sleep(most),
    }
}

/// A descriptor that becomes readable whenever the signal comes.
pub(crate) fn signal_stream(signal: i32) -> io::Result<UnixStream> {
    let (reader, writer) = UnixStream::pair()?;
    reader.set_nonblocking(true)?;
    signal_hook::low_level::pipe::register(signal, writer)?;
    Ok(reader)
}

/// Makes a signal do nothing in this process, and what it always does in its children.
pub(crate) fn disregard(signal: i32) -> io::Result<()> {
    signal_hook::flag::register(signal, Arc::new(AtomicBool::new(false)))?;
    Ok(())
}

/// Becomes two processes: the new one gets none, the old one its number.
///
/// # Errors
/// If the system refuses, or this process has more than one thread.
pub(crate) fn fork() -> io::Result<Option<Pid>> {
    if fs::read_dir("/proc/self/task")?.count() != 1 {
        return Err(io::Error::other("a process with threads cannot be doubled"));
    }
    // SAFETY: there is no other thread that may hold a lock which the new process needs.
    match unsafe { libc::fork() } {
        -1 => Err(io::Error::last_os_error()),
        pid => Ok(Pid::from_raw(pid)),
    }
}

/// The next process that this one makes is number 1 of a world of its own, and everybody in it dies
/// with it. Without this process's rights that takes a user of its own as well, who has the same ones
/// outside.
pub(crate) fn leave_process_names() -> io::Result<()> {
    let alone = libc::CLONE_NEWPID | libc::CLONE_NEWNS;
    // SAFETY: this process has one thread, and shares no open files with others by number.
    if unsafe { libc::unshare(alone) } == 0 {
        return Ok(());
    }
    let (user, group) = (rustix::process::getuid(), rustix::process::getgid());
    // SAFETY: as above.
    if unsafe { libc::unshare(alone | libc::CLONE_NEWUSER) } != 0 {
        return Err(io::Error::last_os_error());
    }
    fs::write("/proc/self/setgroups", "deny")?;
    fs::write("/proc/self/uid_map", format!("{0} {0} 1", user.as_raw()))?;
    fs::write("/proc/self/gid_map", format!("{0} {0} 1", group.as_raw()))
}

/// After [`leave_process_names`]: the process table shows this world alone.
pub(crate) fn show_own_processes() -> io::Result<()> {
    let flags = MountPropagationFlags::PRIVATE | MountPropagationFlags::REC;
    rustix::mount::mount_change("/", flags)?;
    mount(OsStr::new("proc"), Path::new("/proc"))
}

/// After [`leave_process_names`]: puts a new file system of this kind there.
pub(crate) fn mount(kind: &OsStr, place: &Path) -> io::Result<()> {
    Ok(rustix::mount::mount(
        kind,
        place,
        kind,
        MountFlags::empty(),
        None,
    )?)
}

/// After [`leave_process_names`]: shows a directory in another place as well.
pub(crate) fn bind(directory: &Path, place: &Path) -> io::Result<()> {
    Ok(rustix::mount::mount_bind(directory, place)?)
}

/// What the machine calls the user of this process.
pub(crate) fn user_name() -> Option<String> {
    let number = rustix::process::geteuid().as_raw().to_string();
    let users = std::fs::read_to_string("/etc/passwd").ok()?;
    let mut users = users.lines().map(|line| line.split(':'));
    users.find_map(|mut user| {
        let name = user.next()?;
        (user.nth(1)? == number).then(|| name.to_owned())
    })
}

/// SIGKILLs a process group, if it exists.
pub(crate) fn kill_group(pid: i32) {
    if let Some(group) = Pid::from_raw(pid) {
        let _ = rustix::process::kill_process_group(group, rustix::process::Signal::KILL);
    }
}

/// One line of the process table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ProcessEntry {
    pub(crate) pid: i32,
    pub(crate) parent: i32,
    pub(crate) group: i32,
    /// As in `ps`: `R`, `S`, `T` stopped, `Z` ended and not yet reaped, …
    pub(crate) state: char,
}

impl ProcessEntry {
    /// Whether it can still do something.
    pub(crate) fn lives(&self) -> bool {
        !matches!(self.state, 'Z' | 'X')
    }
}

/// The process table, in the order of the process numbers.
pub(crate) fn processes() -> io::Result<Vec<ProcessEntry>> {
    let mut table = Vec::new();
    for entry in fs::read_dir("/proc")? {
        let name = entry?.file_name();
        let pid = name.to_str().and_then(|name| name.parse().ok());
        // A process may end between the listing and the reading.
        table.extend(pid.and_then(process));
    }
    table.sort_by_key(|entry| entry.pid);
    Ok(table)
}

/// One process, if it exists.
pub(crate) fn process(pid: i32) -> Option<ProcessEntry> {
    let stat = fs::read(format!("/proc/{pid}/stat")).ok()?;
    parse_stat(&stat)
}

/// `PID (NAME) STATE PARENT GROUP …`, where the name may hold anything.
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

/// The value of a variable in the environment a process was started with.
pub(crate) fn variable_of(pid: i32, name: &str) -> Option<String> {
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
    fn a_process_whose_name_holds_parentheses_and_spaces_is_read() {
        let entry = parse_stat(b"42 (a) S (b) T 7 40 40 0 -1").unwrap();
        assert_eq!((entry.pid, entry.parent, entry.group), (42, 7, 40));
        assert_eq!(entry.state, 'T');
    }

    #[test]
    fn this_process_is_in_the_table() {
        let own = std::process::id() as i32;
        let table = processes().unwrap();
        assert!(table.iter().any(|entry| entry.pid == own && entry.lives()));
    }

    #[test]
    fn a_wait_lasts_as_long_as_asked_and_not_a_whole_millisecond_more() {
        let _timers = PreciseTimers::begin();
        let mut poller = Poller::new().unwrap();
        for micros in [150, 1150] {
            let asked = Duration::from_micros(micros);
            let waited = (0..50).map(|_| {
                let before = uptime();
                while uptime() - before < asked {
                    let rest = asked.saturating_sub(uptime() - before);
                    poller.wait(rest, &mut Vec::new()).unwrap();
                }
                uptime() - before
            });
            let shortest = waited.min().unwrap();
            assert!(
                shortest < asked + Duration::from_micros(500),
                "{shortest:?}"
            );
        }
    }

    #[test]
    fn a_full_pipe_takes_nothing_and_says_how_much_waits() {
        let (reader, writer) = pipe().unwrap();
        set_nonblocking(&writer).unwrap();
        let mut written = 0;
        while let Some(bytes) = write(&writer, &[0; 4096]).unwrap() {
            written += bytes as u64;
        }
        assert_eq!(unread(&reader), written);
        drop(writer);
        let mut buffer = vec![0; written as usize];
        assert_eq!(read(&reader, &mut buffer).unwrap(), Some(written as usize));
        assert_eq!(read(&reader, &mut buffer).unwrap(), Some(0));
    }
}
