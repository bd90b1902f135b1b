//! Extra safeguards that only Linux offers for managing processes: a subreaper, pidfds, procfs and
//! namespaces. They are called the *hardening*, because the drivers also work without them, using
//! only POSIX.
//!
//! Every function can be called on any system. Where the hardening is not [enabled](is_enabled),
//! the function does nothing or falls back to POSIX, as its documentation states.

use std::fs::{self, File};
use std::io;
use std::path::PathBuf;
use std::process::Child;
use std::sync::LazyLock;
use std::time::Duration;

use procfs_core::FromRead as _;
use procfs_core::process::Stat;
use rustix::net::RecvFlags;
use rustix::process::Signal;
use rustix::time::ClockId;

/// The environment variable that makes Linux behave like macOS if it is `1`: it disables this
/// module and the tracer. It exists so that the code for other systems can be tested on Linux.
const PORTABLE: &str = "SWELKIE_PORTABLE";

/// The monotonic clock that includes time spent in suspend.
#[cfg(target_os = "linux")]
pub(crate) const UPTIME_CLOCK: ClockId = ClockId::Boottime;
/// The monotonic clock, which includes time spent in suspend on macOS.
#[cfg(not(target_os = "linux"))]
pub(crate) const UPTIME_CLOCK: ClockId = ClockId::Monotonic;

/// Returns `true` on Linux, unless [`PORTABLE`] is `1`.
pub(crate) fn is_enabled() -> bool {
    static IS_PORTABLE: LazyLock<bool> =
        LazyLock::new(|| std::env::var_os(PORTABLE).is_some_and(|value| value == "1"));
    cfg!(target_os = "linux") && !*IS_PORTABLE
}

/// Returns a path that executes the current binary. With the hardening, the path remains valid if
/// the file is replaced or deleted.
pub(crate) fn current_exe() -> io::Result<PathBuf> {
    if is_enabled() {
        Ok("/proc/self/exe".into())
    } else {
        std::env::current_exe()
    }
}

/// Makes this process adopt its orphaned descendants. Does nothing without the hardening.
pub(crate) fn become_subreaper() -> io::Result<()> {
    #[cfg(target_os = "linux")]
    if is_enabled() {
        rustix::process::set_child_subreaper(Some(rustix::process::getpid()))?;
    }
    Ok(())
}

/// Returns `true` if this process has several threads. Returns `false` without the hardening.
pub(crate) fn is_multithreaded() -> io::Result<bool> {
    Ok(is_enabled() && fs::read_dir("/proc/self/task")?.count() > 1)
}

/// Waits up to `timeout` for an unreaped child to exit, without reaping it. Sleeps for the whole
/// timeout without the hardening.
#[cfg_attr(not(target_os = "linux"), expect(unused_variables))]
pub(crate) fn wait_for_exit(child: &Child, timeout: Duration) {
    #[cfg(target_os = "linux")]
    if is_enabled() {
        use rustix::event::{PollFd, PollFlags};
        use rustix::process::{Pid, PidfdFlags, pidfd_open};

        if let Ok(fd) = pidfd_open(Pid::from_child(child), PidfdFlags::empty()) {
            let _ = crate::platform::poll(&mut [PollFd::new(&fd, PollFlags::IN)], Some(timeout));
            return;
        }
    }
    std::thread::sleep(timeout);
}

/// Returns the `recvmsg` flags that set `FD_CLOEXEC` atomically, or no flags without the hardening.
pub(crate) fn recv_flags() -> RecvFlags {
    #[cfg(target_os = "linux")]
    if is_enabled() {
        return RecvFlags::CMSG_CLOEXEC;
    }
    RecvFlags::empty()
}

/// Tries to free the disk space of the first `len` bytes of a file. Does nothing without the
/// hardening.
#[cfg_attr(not(target_os = "linux"), expect(unused_variables))]
pub(crate) fn punch_hole(file: &File, len: u64) {
    #[cfg(target_os = "linux")]
    if is_enabled() {
        use rustix::fs::{FallocateFlags as Flags, fallocate};

        let _ = fallocate(file, Flags::PUNCH_HOLE | Flags::KEEP_SIZE, 0, len);
    }
}

/// The namespaces of traced programs.
#[cfg(target_os = "linux")]
pub(crate) mod namespaces {
    use std::ffi::{CString, OsStr};
    use std::fs::{self, File};
    use std::io;
    use std::os::fd::AsFd as _;
    use std::path::{Path, PathBuf};

    use rustix::fs::{Mode, OFlags};
    use rustix::mount::{MountFlags, MountPropagationFlags, UnmountFlags};
    use rustix::thread::move_into_link_name_space;

    /// A handle that keeps the mount namespace and the IPC namespace of a simulated host alive.
    pub(crate) struct HostNamespaces {
        mounts: File,
        /// `None` if the kernel has no IPC namespaces.
        ipc: Option<File>,
        /// The root directory of the process. In a `chroot`, it differs from the root of the
        /// namespace.
        root: File,
    }

    impl HostNamespaces {
        pub(crate) fn current() -> io::Result<HostNamespaces> {
            Ok(HostNamespaces {
                mounts: File::open("/proc/self/ns/mnt")?,
                ipc: File::open("/proc/self/ns/ipc").ok(),
                root: open_path(Path::new("/"))?,
            })
        }

        /// Moves this process to a copy of its mount namespace, and to an empty IPC namespace.
        /// Requires [`unshare`].
        pub(crate) fn enter_copy() -> io::Result<HostNamespaces> {
            // SAFETY: the flags exclude `CLONE_FILES`, so all file descriptors remain valid.
            if unsafe { libc::unshare(libc::CLONE_NEWNS) } != 0 {
                return Err(io::Error::last_os_error());
            }
            unshare_ipc();
            HostNamespaces::current()
        }

        /// Moves this process, which must have a single thread, to the namespaces.
        pub(crate) fn enter(&self) -> io::Result<()> {
            move_into_link_name_space(self.mounts.as_fd(), None)?;
            if let Some(ipc) = &self.ipc {
                // Ignore errors. If no IPC namespace could be created, this is the host's
                // namespace, and the process is already in it.
                _ = move_into_link_name_space(ipc.as_fd(), None);
            }
            rustix::process::fchdir(&self.root)?;
            std::os::unix::fs::chroot(".")
        }
    }

    /// Returns a handle for a file of any type, which needs no permission to read it.
    pub(crate) fn open_path(path: &Path) -> io::Result<File> {
        Ok(rustix::fs::open(path, OFlags::PATH | OFlags::CLOEXEC, Mode::empty())?.into())
    }

    /// Returns the mount points of this process.
    pub(crate) fn mount_points() -> io::Result<Vec<PathBuf>> {
        // The second column has the path, with an octal escape for each space.
        let table = fs::read("/proc/self/mounts")?;
        Ok(String::from_utf8_lossy(&table)
            .lines()
            .filter_map(|line| Some(line.split(' ').nth(1)?.replace("\\040", " ").into()))
            .collect())
    }

    /// Creates PID and mount namespaces. The next child becomes PID 1 of the PID namespace, and
    /// when it exits, the kernel kills all other processes in the namespace.
    ///
    /// Without `CAP_SYS_ADMIN`, this also creates a user namespace that maps the current UID and
    /// GID to themselves.
    pub(crate) fn unshare() -> io::Result<()> {
        let flags = libc::CLONE_NEWPID | libc::CLONE_NEWNS;
        // SAFETY: the flags exclude `CLONE_FILES`, so all file descriptors remain valid.
        if unsafe { libc::unshare(flags) } == 0 {
            return Ok(());
        }

        // Read the IDs now, because they are unmapped at first inside the user namespace.
        let uid = rustix::process::getuid().as_raw();
        let gid = rustix::process::getgid().as_raw();
        // SAFETY: the flags exclude `CLONE_FILES`, so all file descriptors remain valid.
        if unsafe { libc::unshare(flags | libc::CLONE_NEWUSER) } != 0 {
            return Err(io::Error::last_os_error());
        }
        fs::write("/proc/self/setgroups", "deny")?;
        fs::write("/proc/self/uid_map", format!("{uid} {uid} 1"))?;
        fs::write("/proc/self/gid_map", format!("{gid} {gid} 1"))
    }

    /// Tries to create an IPC namespace, which a kernel may lack. Requires [`unshare`].
    ///
    /// System V objects, such as the shared memory of PostgreSQL, outlive a killed process. In a
    /// namespace, they vanish with the run, and parallel runs cannot collide on their keys.
    pub(crate) fn unshare_ipc() {
        // SAFETY: the flags exclude `CLONE_FILES`, so all file descriptors remain valid.
        unsafe { libc::unshare(libc::CLONE_NEWIPC) };
    }

    /// Mounts a procfs for the new PID namespace. Requires [`unshare`].
    pub(crate) fn mount_proc() -> io::Result<()> {
        let flags = MountPropagationFlags::PRIVATE | MountPropagationFlags::REC;
        rustix::mount::mount_change("/", flags)?;
        mount(OsStr::new("proc"), Path::new("/proc"))
    }

    /// Mounts a new filesystem of type `fs_type` on `target`. Requires [`unshare`].
    pub(crate) fn mount(fs_type: &OsStr, target: &Path) -> io::Result<()> {
        Ok(rustix::mount::mount(
            fs_type,
            target,
            fs_type,
            MountFlags::empty(),
            None,
        )?)
    }

    /// Bind-mounts `source` and the mounts below it on `target`. Requires [`unshare`].
    pub(crate) fn bind_mount(source: &Path, target: &Path) -> io::Result<()> {
        Ok(rustix::mount::mount_bind_recursive(source, target)?)
    }

    /// Detaches the mount at `target` and the mounts below it. Requires [`unshare`].
    pub(crate) fn unmount(target: &Path) -> io::Result<()> {
        Ok(rustix::mount::unmount(target, UnmountFlags::DETACH)?)
    }

    /// Mounts an overlay of `lower` on `target`, which stores its changes in `upper`. Requires
    /// [`unshare`].
    pub(crate) fn mount_overlay(
        lower: &Path,
        upper: &Path,
        work: &Path,
        target: &Path,
    ) -> io::Result<()> {
        let [lower, upper, work] = [lower, upper, work].map(Path::display);
        let mut options = format!("lowerdir={lower},upperdir={upper},workdir={work}");
        // Only root may use the extended attributes in which an overlay keeps its state by default.
        if !rustix::process::geteuid().is_root() {
            options.push_str(",userxattr");
        }
        let options = CString::new(options)?;
        Ok(rustix::mount::mount(
            "overlay",
            target,
            "overlay",
            MountFlags::empty(),
            &*options,
        )?)
    }
}

/// Other systems have no namespaces, so every function does nothing or returns `Unsupported`.
#[cfg(not(target_os = "linux"))]
pub(crate) mod namespaces {
    use std::ffi::OsStr;
    use std::fs::File;
    use std::io::{ErrorKind::Unsupported, Result};
    use std::path::{Path, PathBuf};

    pub(crate) struct HostNamespaces;

    impl HostNamespaces {
        pub(crate) fn current() -> Result<HostNamespaces> {
            Err(Unsupported.into())
        }

        pub(crate) fn enter_copy() -> Result<HostNamespaces> {
            Err(Unsupported.into())
        }

        pub(crate) fn enter(&self) -> Result<()> {
            Err(Unsupported.into())
        }
    }

    pub(crate) fn open_path(_: &Path) -> Result<File> {
        Err(Unsupported.into())
    }

    pub(crate) fn mount_points() -> Result<Vec<PathBuf>> {
        Err(Unsupported.into())
    }

    pub(crate) fn mount_overlay(_: &Path, _: &Path, _: &Path, _: &Path) -> Result<()> {
        Err(Unsupported.into())
    }

    pub(crate) fn unshare() -> Result<()> {
        Err(Unsupported.into())
    }

    pub(crate) fn unshare_ipc() {}

    pub(crate) fn mount_proc() -> Result<()> {
        Err(Unsupported.into())
    }

    pub(crate) fn mount(_: &OsStr, _: &Path) -> Result<()> {
        Err(Unsupported.into())
    }

    pub(crate) fn unmount(_: &Path) -> Result<()> {
        Err(Unsupported.into())
    }

    pub(crate) fn bind_mount(_: &Path, _: &Path) -> Result<()> {
        Err(Unsupported.into())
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

    pub(crate) fn is_stopped(&self) -> bool {
        self.state == 'T'
    }
}

/// Returns all processes, sorted by PID. Returns none without the hardening.
pub(crate) fn processes() -> io::Result<Vec<ProcessEntry>> {
    let mut table = Vec::new();
    if !is_enabled() {
        return Ok(table);
    }
    for entry in fs::read_dir("/proc")? {
        let name = entry?.file_name();
        let Some(pid) = name.to_str().and_then(|name| name.parse().ok()) else {
            continue;
        };
        // A process may exit between listing the directory and reading its entry.
        if let Some(process) = process(pid) {
            table.push(process);
        }
    }
    table.sort_by_key(|entry| entry.pid);
    Ok(table)
}

/// Returns the entry of process `pid`, or `None` if it does not exist. Requires the hardening.
pub(crate) fn process(pid: i32) -> Option<ProcessEntry> {
    let stat = Stat::from_file(format!("/proc/{pid}/stat")).ok()?;
    Some(ProcessEntry {
        pid: stat.pid,
        parent: stat.ppid,
        group: stat.pgrp,
        state: stat.state,
    })
}

/// Returns the members of the process group that `root` leads, and their descendants. Parents come
/// before their children.
pub(crate) fn process_tree(table: &[ProcessEntry], root: i32) -> Vec<ProcessEntry> {
    let group: Vec<&ProcessEntry> = table.iter().filter(|entry| entry.group == root).collect();
    // Start with the members whose parents are outside the group: `root`, and any orphans.
    let mut tree: Vec<ProcessEntry> = group
        .iter()
        .filter(|entry| group.iter().all(|other| other.pid != entry.parent))
        .map(|&&entry| entry)
        .collect();

    let mut next = 0;
    while let Some(&parent) = tree.get(next) {
        tree.extend(table.iter().filter(|entry| entry.parent == parent.pid));
        next += 1;
    }
    tree
}

/// Returns a link that opens the executable of process `pid`, or `None` without the hardening.
pub(crate) fn executable(pid: i32) -> Option<PathBuf> {
    is_enabled().then(|| format!("/proc/{pid}/exe").into())
}

/// Returns `true` if process `pid` has mapped a file with this name. Requires the hardening.
pub(crate) fn has_mapped(pid: i32, file_name: &str) -> bool {
    let maps = fs::read(format!("/proc/{pid}/maps")).unwrap_or_default();
    String::from_utf8_lossy(&maps).contains(&format!("/{file_name}"))
}

/// Returns `true` if process `pid` has a handler for `signal`. Requires the hardening.
pub(crate) fn handles_signal(pid: i32, signal: Signal) -> bool {
    let status = fs::read_to_string(format!("/proc/{pid}/status")).unwrap_or_default();
    let Some(mask) = status.lines().find_map(|line| line.strip_prefix("SigCgt:")) else {
        return false;
    };
    let handled = u64::from_str_radix(mask.trim(), 16).unwrap_or(0);
    handled & (1 << (signal.as_raw() - 1)) != 0
}

/// Tries to keep process `pid` from writing a core file. Does nothing on other systems.
#[cfg_attr(not(target_os = "linux"), expect(unused_variables))]
pub(crate) fn disable_core_dump(pid: i32) {
    #[cfg(target_os = "linux")]
    if let Some(pid) = rustix::process::Pid::from_raw(pid) {
        use rustix::process::{Resource, Rlimit, prlimit};

        let limit = Rlimit {
            current: Some(0),
            maximum: Some(0),
        };
        let _ = prlimit(Some(pid), Resource::Core, limit);
    }
}

/// Returns the value of a variable in the initial environment of process `pid`. Requires the
/// hardening.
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
    #[cfg(target_os = "linux")]
    fn reads_a_process_with_any_name() {
        rustix::thread::set_name(c"a) S (b \xd0").unwrap();
        let tid = rustix::thread::gettid().as_raw_nonzero().get();
        let parent = std::os::unix::process::parent_id().cast_signed();

        let entry = process(tid).unwrap();
        assert_eq!((entry.pid, entry.parent, entry.state), (tid, parent, 'R'));
        assert_eq!(
            entry.group,
            rustix::process::getpgrp().as_raw_nonzero().get()
        );
    }

    #[test]
    fn lists_current_process() {
        let pid = std::process::id() as i32;
        let table = processes().unwrap();
        let is_listed = table
            .iter()
            .any(|entry| entry.pid == pid && entry.is_alive());
        assert_eq!(is_listed, is_enabled());
    }
}
