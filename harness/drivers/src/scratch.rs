//! Temporary directories that are removed however this process ends.
//!
//! A killed process runs no destructors. The names of its directories therefore share a random
//! prefix, and a helper process, the *janitor*, removes whatever has that prefix once its stdin is
//! closed. Each [supervisor] holds that pipe open too, so the janitor waits until
//! no node is left to write to a directory.

use std::ffi::OsStr;
use std::fs::{self, Permissions};
use std::hash::{BuildHasher as _, RandomState};
use std::os::fd::OwnedFd;
use std::os::unix::fs::PermissionsExt as _;
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::{Mutex, PoisonError};
use std::{env, io};

use swelkie_store::store::{Scratch, remove_tree};

use crate::{linux, platform, supervisor};

/// The environment variable that makes a process run as the janitor. Its value is [`Janitor::id`].
pub(crate) const ENVIRONMENT: &str = "SWELKIE_JANITOR";

/// The janitor of this process, which starts before the first directory is created.
static JANITOR: Mutex<Option<Janitor>> = Mutex::new(None);

struct Janitor {
    /// The random part of the prefix. A process id would not be unique among containers.
    id: String,
    stdin: OwnedFd,
}

impl Janitor {
    fn start() -> io::Result<Janitor> {
        supervisor::ensure_constructor_ran()?;

        // The id has only 40 bits, because the path of a node's Unix socket must be short.
        let id = format!("{:010x}", RandomState::new().hash_one(()) >> 24);
        let (reader, stdin) = platform::pipe()?;
        platform::with_spawn_lock(|| {
            Command::new(linux::current_exe()?)
                .env(ENVIRONMENT, &id)
                // The janitor must survive a SIGKILL of this process's group.
                .process_group(0)
                .stdin(reader)
                .stdout(Stdio::null())
                .stderr(Stdio::null())
                .spawn()
        })?;
        Ok(Janitor { id, stdin })
    }
}

fn prefix(id: &str) -> String {
    format!("swelkie-{id}-")
}

/// Waits until stdin is closed, and then removes the directories with this `id`.
pub(crate) fn run_janitor(id: &OsStr) -> io::Result<()> {
    supervisor::ignore_termination_signals()?;
    io::copy(&mut io::stdin(), &mut io::sink())?;

    let prefix = prefix(&id.to_string_lossy());
    for parent in [env::temp_dir(), SHARED_MEMORY.into()] {
        for entry in fs::read_dir(parent).into_iter().flatten().flatten() {
            if entry.file_name().to_string_lossy().starts_with(&prefix) {
                let _ = remove_tree(&entry.path());
            }
        }
    }
    Ok(())
}

/// Returns a stream to use as the stdout of a child process. The janitor does not start to remove
/// directories while that stream is open.
pub(crate) fn keep_alive() -> io::Result<Stdio> {
    match &*JANITOR.lock().unwrap_or_else(PoisonError::into_inner) {
        Some(janitor) => Ok(janitor.stdin.try_clone()?.into()),
        None => Ok(Stdio::null()),
    }
}

/// Creates a directory in the system's directory for temporary files.
///
/// # Errors
/// Returns an error if the directory cannot be created, or the janitor cannot be started.
pub fn create() -> io::Result<Scratch> {
    create_in(&env::temp_dir(), 0o777)
}

/// Like [`create`], for a directory that only this user can access.
///
/// # Errors
/// Returns the errors of [`create`].
pub fn create_private() -> io::Result<Scratch> {
    create_in(&env::temp_dir(), 0o700)
}

/// Creates a directory in `TMPDIR` if that is set, and otherwise in memory if possible.
///
/// Simulation skips a node's syncs, but the host's file system may still write to its disk. For
/// example, ext4 flushes a file that replaces another one. A directory in memory avoids this cost.
///
/// # Errors
/// Returns the errors of [`create`].
pub fn create_in_memory() -> io::Result<Scratch> {
    #[cfg(target_os = "linux")]
    if env::var_os("TMPDIR").is_none() && can_hold_nodes(SHARED_MEMORY) {
        return create_in(Path::new(SHARED_MEMORY), 0o777);
    }
    create()
}

/// Creates a directory with the permissions that the umask leaves of `mode`.
fn create_in(parent: &Path, mode: u32) -> io::Result<Scratch> {
    let mut janitor = JANITOR.lock().unwrap_or_else(PoisonError::into_inner);
    let janitor = match &mut *janitor {
        Some(janitor) => janitor,
        absent => absent.insert(Janitor::start()?),
    };
    Scratch::create(parent, &prefix(&janitor.id), Permissions::from_mode(mode)).map_err(|error| {
        let text = format!(
            "cannot create a temporary directory: {error}\n\
             help: set TMPDIR to a directory in which you can create files"
        );
        io::Error::new(error.kind(), text)
    })
}

const SHARED_MEMORY: &str = "/dev/shm";

/// Returns `true` if `directory` is as usable for nodes as a directory on a disk.
///
/// Containers often have a small `/dev/shm` without execute permission, and tmpfs rejects
/// `O_DIRECT` before Linux 6.6.
#[cfg(target_os = "linux")]
fn can_hold_nodes(directory: &str) -> bool {
    use rustix::fs::{Mode, OFlags, StatVfsMountFlags, open, statvfs};

    const MIN_FREE_BYTES: u64 = 2 << 30;

    let flags = OFlags::TMPFILE | OFlags::WRONLY | OFlags::DIRECT | OFlags::CLOEXEC;
    if open(directory, flags, Mode::WUSR).is_err() {
        return false;
    }
    let Ok(stats) = statvfs(directory) else {
        return false;
    };

    let free_bytes = stats.f_bavail.saturating_mul(stats.f_frsize);
    free_bytes >= MIN_FREE_BYTES && !stats.f_flag.contains(StatVfsMountFlags::NOEXEC)
}
