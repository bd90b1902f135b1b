//! A sandbox that gives traced programs the same environment in every run.
//!
//! Programs run in their own PID namespace. The run directory is mounted at a fixed path in a
//! private mount namespace. If the system does not allow these namespaces, programs run without
//! them.

use std::ffi::OsStr;
use std::fs::{self, Permissions};
use std::io;
use std::os::fd::{AsRawFd, BorrowedFd, OwnedFd};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use rustix::event::{PollFd, PollFlags};

use super::channel::Channel;
use super::message::{IncarnationId, ProcessEvent, Spawn, SupervisorRequest};
use crate::linux::namespaces;
use crate::platform;

/// The path at which programs see the run directory. Mounting over `/dev/shm` also hides shared
/// memory objects that earlier programs have left behind.
const MOUNT_POINT: &str = "/dev/shm";
/// A fresh `TMPDIR`. Otherwise, a compiler's cache would make a second run differ from the first.
const TEMP_DIR: &str = "/dev/shm/tmp";

pub(super) struct Sandbox {
    /// The run directory, if it is mounted at [`MOUNT_POINT`].
    mounted_run_dir: Option<PathBuf>,
}

impl Sandbox {
    /// Sets up the mounts, provided that this process is in its own namespaces.
    pub(super) fn new(run_dir: PathBuf, has_namespaces: bool) -> Sandbox {
        let mounted =
            has_namespaces && namespaces::mount_proc().is_ok() && mount_run_dir(&run_dir).is_ok();
        Sandbox {
            mounted_run_dir: mounted.then_some(run_dir),
        }
    }

    /// Rewrites the paths in `spawn` that point into the run directory to their paths in the
    /// sandbox. Returns an error if the sandbox hides the program or its working directory.
    pub(super) fn translate_paths(&self, spawn: &mut Spawn) -> io::Result<()> {
        let Some(run_dir) = &self.mounted_run_dir else {
            return Ok(());
        };
        for path in [Path::new(&spawn.program), &spawn.cwd] {
            if path.starts_with(MOUNT_POINT) && !path.starts_with(run_dir) {
                return Err(io::Error::other(format!(
                    "simulated nodes have their own {MOUNT_POINT}; move {} to another directory",
                    path.display()
                )));
            }
        }

        if let Some(path) = path_in_sandbox(&spawn.cwd, run_dir) {
            spawn.cwd = path;
        }
        for (_, value) in &mut spawn.env {
            if let Some(path) = path_in_sandbox(Path::new(value), run_dir) {
                *value = path.into_os_string();
            }
        }

        // This comes first, so that the user can override it.
        spawn.env.insert(0, ("TMPDIR".into(), TEMP_DIR.into()));
        Ok(())
    }

    /// Starts a child with the standard streams `stdio`. The child reports itself on `socket`, and
    /// then waits for the tracer before `execve`. Returns its PID.
    pub(super) fn spawn(
        &self,
        command: &Command,
        stdio: &[OwnedFd; 3],
        incarnation_id: IncarnationId,
        socket: BorrowedFd,
    ) -> io::Result<i32> {
        let mut channel: Channel<ProcessEvent, SupervisorRequest> =
            Channel::new(socket.try_clone_to_owned()?)?;
        swelkie_tracer::spawn(command, stdio, &mut |pidfd| {
            let event = ProcessEvent::Spawned {
                incarnation_id,
                pid: std::process::id().cast_signed(),
            };
            channel.send(&event, vec![pidfd])?;

            // The reaper is blocked in `spawn`, and Linux does not split its short frames, so the
            // two processes cannot interleave their data.
            while channel.has_unsent() {
                platform::poll(
                    &mut [PollFd::from_borrowed_fd(channel.fd(), PollFlags::OUT)],
                    None,
                )?;
                channel.flush()?;
            }
            Ok(())
        })
    }
}

/// Returns the path at which programs see `path`, if it is in the run directory.
fn path_in_sandbox(path: &Path, run_dir: &Path) -> Option<PathBuf> {
    let relative = path.strip_prefix(run_dir).ok()?;
    Some(Path::new(MOUNT_POINT).join(relative))
}

/// Mounts a tmpfs on [`MOUNT_POINT`] that holds the subdirectories of the run directory.
fn mount_run_dir(run_dir: &Path) -> io::Result<()> {
    // The run directory may be below the mount point, which hides its path.
    let handle = fs::File::open(run_dir)?;
    let handle_path = format!("/proc/self/fd/{}", handle.as_raw_fd());

    namespaces::mount(OsStr::new("tmpfs"), Path::new(MOUNT_POINT))?;
    fs::create_dir(TEMP_DIR)?;
    for entry in fs::read_dir(handle_path)? {
        let entry = entry?;
        if entry.file_type()?.is_dir() {
            let target = Path::new(MOUNT_POINT).join(entry.file_name());
            fs::create_dir(&target)?;
            namespaces::bind_mount(&entry.path(), &target)?;
        }
    }

    // Best effort: without this, programs still run, but can observe other runs.
    let _ = isolate_jvm_perf_data();
    Ok(())
}

/// Mounts a private directory over `/tmp/hsperfdata_<user>`. Each JVM writes performance data to a
/// file there that is named after its PID, and inspects the other files. Concurrent runs use the
/// same PIDs.
fn isolate_jvm_perf_data() -> io::Result<()> {
    let private_dir = Path::new(MOUNT_POINT).join("java");
    fs::create_dir(&private_dir)?;
    fs::set_permissions(&private_dir, Permissions::from_mode(0o755))?;
    let user = platform::user_name().ok_or(io::ErrorKind::NotFound)?;
    let target = Path::new("/tmp").join(format!("hsperfdata_{user}"));
    fs::create_dir_all(&target)?;
    namespaces::bind_mount(&private_dir, &target)
}
