//! A sandbox that gives traced programs the same environment in every run.
//!
//! Programs run in their own PID namespace, and the run directory is mounted at a fixed path.
//! Unless the nodes use the host's network, each has a mount namespace with its [own `/run` and
//! `/dev/shm`](super::private_mounts). If the system does not allow these namespaces, programs run
//! without them. A directory in `/tmp`, the [stand-in](super::stand_in), then takes the place of
//! the run directory, if `/tmp` is suitable.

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
use super::message::{ProcessEvent, SandboxLayout, SandboxSettings, Spawn, SupervisorRequest};
use super::private_mounts::{PrivateMounts, SHARED_MEMORY, create_directory, private_directories};
use super::stand_in::{self, StandIn};
use crate::linux::namespaces::{self, HostNamespaces};
use crate::platform;

/// The path at which programs see the run directory.
const RUN_DIR: &str = "/dev/shm/swelkie";
/// The name of a fresh `TMPDIR` in the programs' run directory. With the host's `TMPDIR`, leftover
/// files such as a compiler's cache would make a second run differ from the first.
const TEMP_DIR: &str = "tmp";

pub(super) struct Sandbox {
    settings: SandboxSettings,
    /// `true` if the run directory is mounted at [`RUN_DIR`]. If there is a stand-in, the run
    /// directory is then mounted there too.
    is_mounted: bool,
    stand_in: Option<StandIn>,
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
        let is_mounted = has_namespaces
            && namespaces::mount_proc().is_ok()
            && mount_run_dir(&settings.run_dir).is_ok();

        // A repeated run should see the same path as the earlier run. Accept that path only if
        // Swelkie could have chosen it, because it comes from a stored file that we do not trust.
        let earlier = stand_in::paths(0).find(|path| Some(path) == settings.earlier_path.as_ref());
        let stand_in = if is_mounted {
            StandIn::claim(earlier.into_iter()).filter(|stand_in| {
                namespaces::bind_mount(Path::new(RUN_DIR), &stand_in.path).is_ok()
            })
        } else if stand_in::can_replace(&settings.run_dir) {
            StandIn::claim(earlier.into_iter().chain(stand_in::paths(settings.seed)))
        } else {
            None
        };

        let separates_nodes = settings.separates_nodes;
        let private_mounts = if is_mounted && separates_nodes {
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
            settings,
            is_mounted,
            stand_in,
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

    /// Returns the path at which programs see the run directory.
    fn visible_run_dir(&self) -> &Path {
        match &self.stand_in {
            Some(stand_in) => &stand_in.path,
            None if self.is_mounted => Path::new(RUN_DIR),
            None => &self.settings.run_dir,
        }
    }

    /// Makes the directories that the harness has created for a node appear in the sandbox.
    pub(super) fn take_directories(&mut self) -> io::Result<()> {
        match &mut self.stand_in {
            Some(stand_in) if !self.is_mounted => stand_in.take_directories(&self.settings.run_dir),
            _ => Ok(()),
        }
    }

    /// Rewrites the paths in `spawn` that point into the run directory to their paths in the
    /// sandbox. Returns an error if the sandbox hides the program or its working directory.
    pub(super) fn translate_paths(&self, spawn: &mut Spawn) -> io::Result<()> {
        let run_dir = &self.settings.run_dir;
        for path in [Path::new(&spawn.program), &spawn.cwd] {
            if self.is_mounted && path.starts_with(SHARED_MEMORY) && !path.starts_with(run_dir) {
                return Err(io::Error::other(format!(
                    "simulated nodes have their own {SHARED_MEMORY}; move {} to another directory",
                    path.display()
                )));
            }
        }

        let visible = self.visible_run_dir();
        if let Ok(relative) = spawn.cwd.strip_prefix(run_dir) {
            spawn.cwd = visible.join(relative);
        }
        for (_, value) in &mut spawn.env {
            if let Ok(relative) = Path::new(value).strip_prefix(run_dir) {
                *value = visible.join(relative).into();
            }
        }

        // `TMPDIR` comes first, so that the user can override it.
        let temp_dir = if self.is_mounted || self.stand_in.is_some() {
            visible.join(TEMP_DIR)
        } else {
            std::env::temp_dir()
        };
        spawn.env.insert(0, ("TMPDIR".into(), temp_dir.into()));
        Ok(())
    }

    /// Starts a child with the standard streams `stdio`. The child reports itself on `socket`, and
    /// then waits for the tracer before `execve`. Returns its PID.
    pub(super) fn spawn(
        &self,
        command: &Command,
        arg0: &OsStr,
        stdio: &[OwnedFd; 3],
        incarnation_id: IncarnationId,
        socket: BorrowedFd,
    ) -> io::Result<i32> {
        let mut channel: Channel<ProcessEvent, SupervisorRequest> =
            Channel::new(socket.try_clone_to_owned()?)?;
        swelkie_tracer::spawn(command, arg0, stdio, &mut |pidfd| {
            let event = ProcessEvent::Spawned {
                incarnation_id,
                pid: std::process::id().cast_signed(),
                layout: SandboxLayout {
                    run_dir: self.visible_run_dir().to_owned(),
                    shared_directories: self.shared_directories.clone(),
                },
            };
            channel.send(&event, vec![pidfd])?;

            // Sharing the socket with the reaper is safe. The reaper is blocked in `spawn`, and
            // Linux does not split its short frames, so the two processes cannot interleave their
            // data.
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

impl Drop for Sandbox {
    fn drop(&mut self) {
        let Some(stand_in) = self.stand_in.take() else {
            return;
        };
        if self.is_mounted {
            if namespaces::unmount(&stand_in.path).is_err() {
                // Leak the stand-in. It is still mounted, so removing it would delete the files of
                // the run.
                std::mem::forget(stand_in);
            }
        } else {
            stand_in.return_directories();
        }
    }
}

/// Mounts the subdirectories of the run directory in [`RUN_DIR`]. A new tmpfs around it hides the shared
/// memory objects that earlier programs have left behind.
fn mount_run_dir(run_dir: &Path) -> io::Result<()> {
    // Open the run directory first. If it is below `/dev/shm`, the new tmpfs will hide its path.
    let handle = fs::File::open(run_dir)?;
    let handle_path = format!("/proc/self/fd/{}", handle.as_raw_fd());

    namespaces::mount(OsStr::new("tmpfs"), Path::new(SHARED_MEMORY))?;
    create_directory(Path::new(RUN_DIR), 0o755)?;
    // Make `TMPDIR` writable for everyone, because a server may switch to another user.
    create_directory(&Path::new(RUN_DIR).join(TEMP_DIR), 0o1777)?;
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
