//! A sandbox that gives traced programs the same environment in every run.
//!
//! Programs run in their own PID namespace. The run directory is mounted at a fixed path, and each
//! node has a mount namespace with its [own `/run` and `/dev/shm`](super::private_mounts). If the
//! system does not allow these namespaces, programs run without them.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::fs;
use std::io;
use std::os::fd::{AsRawFd, BorrowedFd, OwnedFd};
use std::path::{Path, PathBuf};
use std::process::Command;

use rustix::event::{PollFd, PollFlags};
use swelkie_engine::{IncarnationId, ProcessId};

use super::channel::Channel;
use super::message::{ProcessEvent, SandboxSettings, Spawn, SupervisorRequest};
use super::private_mounts::{PrivateMounts, SHARED_MEMORY, create_directory, private_directories};
use crate::linux::namespaces::{self, HostNamespaces};
use crate::platform;

/// The path at which programs see the run directory.
const RUN_DIR: &str = "/dev/shm/swelkie";
/// A fresh `TMPDIR`. Otherwise, a compiler's cache would make a second run differ from the first.
const TEMP_DIR: &str = "/dev/shm/swelkie/tmp";

pub(super) struct Sandbox {
    /// The run directory, if it is mounted at [`RUN_DIR`].
    mounted_run_dir: Option<PathBuf>,
    /// `None` if all nodes have the same mounts.
    private_mounts: Option<PrivateMounts>,
    /// The mount namespace of each node that has started, by index.
    hosts: BTreeMap<usize, Host>,
    /// The directories that should be private to each node, but are not.
    shared_directories: Vec<PathBuf>,
}

/// The mounts of one node. They outlive its processes, but not a power failure.
struct Host {
    namespace: HostNamespaces,
    /// The [`Spawn::boot`] for which the namespace was created.
    boot: u32,
}

impl Sandbox {
    /// Sets up the mounts, provided that this process is in its own namespaces.
    pub(super) fn new(settings: SandboxSettings, has_namespaces: bool) -> Sandbox {
        let SandboxSettings {
            run_dir,
            separates_nodes,
        } = settings;
        let mounted =
            has_namespaces && namespaces::mount_proc().is_ok() && mount_run_dir(&run_dir).is_ok();
        let private_mounts = if mounted && separates_nodes {
            PrivateMounts::new(Path::new(RUN_DIR)).ok()
        } else {
            None
        };
        let shared_directories = match private_mounts {
            None if separates_nodes => private_directories(),
            _ => Vec::new(),
        };
        Sandbox {
            shared_directories,
            mounted_run_dir: mounted.then_some(run_dir),
            private_mounts,
            hosts: BTreeMap::new(),
        }
    }

    /// Moves this process to the mount namespace of the node that `spawn` starts.
    pub(super) fn enter_host(&mut self, spawn: &Spawn) -> io::Result<()> {
        let Some(private_mounts) = &self.private_mounts else {
            return Ok(());
        };
        let Spawn {
            incarnation_id,
            boot,
            ..
        } = *spawn;
        let ProcessId(node) = incarnation_id.process;
        if let Some(host) = self.hosts.get(&node)
            && host.boot == boot
        {
            return host.namespace.enter();
        }

        self.hosts.remove(&node);
        let (namespace, shared_directories) = private_mounts.enter_new_namespace(node)?;
        self.shared_directories = shared_directories;
        self.hosts.insert(node, Host { namespace, boot });
        Ok(())
    }

    /// Rewrites the paths in `spawn` that point into the run directory to their paths in the
    /// sandbox. Returns an error if the sandbox hides the program or its working directory.
    pub(super) fn translate_paths(&self, spawn: &mut Spawn) -> io::Result<()> {
        // `TMPDIR` comes first, so that the user can override it.
        let Some(run_dir) = &self.mounted_run_dir else {
            spawn
                .env
                .insert(0, ("TMPDIR".into(), std::env::temp_dir().into()));
            return Ok(());
        };
        for path in [Path::new(&spawn.program), &spawn.cwd] {
            if path.starts_with(SHARED_MEMORY) && !path.starts_with(run_dir) {
                return Err(io::Error::other(format!(
                    "simulated nodes have their own {SHARED_MEMORY}; move {} to another directory",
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
                shared_directories: self.shared_directories.clone(),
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
    Some(Path::new(RUN_DIR).join(relative))
}

/// Mounts the subdirectories of the run directory in [`RUN_DIR`]. A new tmpfs around it hides the shared
/// memory objects that earlier programs have left behind.
fn mount_run_dir(run_dir: &Path) -> io::Result<()> {
    // The run directory may be below the mount point, which hides its path.
    let handle = fs::File::open(run_dir)?;
    let handle_path = format!("/proc/self/fd/{}", handle.as_raw_fd());

    namespaces::mount(OsStr::new("tmpfs"), Path::new(SHARED_MEMORY))?;
    create_directory(Path::new(RUN_DIR), 0o755)?;
    // A server may switch to another user.
    create_directory(Path::new(TEMP_DIR), 0o1777)?;
    for entry in fs::read_dir(handle_path)? {
        let entry = entry?;
        if entry.file_type()?.is_dir() {
            let target = Path::new(RUN_DIR).join(entry.file_name());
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
    let private_dir = Path::new(RUN_DIR).join("java");
    create_directory(&private_dir, 0o755)?;
    let user = platform::user_name().ok_or(io::ErrorKind::NotFound)?;
    let target = Path::new("/tmp").join(format!("hsperfdata_{user}"));
    fs::create_dir_all(&target)?;
    namespaces::bind_mount(&private_dir, &target)
}
