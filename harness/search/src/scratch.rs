//! Temporary directories for simulated runs whose files are discarded.
//!
//! Simulation skips a node's syncs, but the host's file system may still write to its disk. For
//! example, ext4 flushes a file that replaces another one. A directory in memory avoids this cost.

use std::io;

use tempfile::{Builder, TempDir};

/// Creates a directory in `TMPDIR` if that is set, and otherwise in memory if possible.
pub(crate) fn create() -> io::Result<TempDir> {
    let mut builder = Builder::new();
    builder.prefix("swelkie-");
    #[cfg(target_os = "linux")]
    if std::env::var_os("TMPDIR").is_none() && can_hold_nodes(SHARED_MEMORY) {
        return builder.tempdir_in(SHARED_MEMORY);
    }
    builder.tempdir()
}

#[cfg(target_os = "linux")]
const SHARED_MEMORY: &str = "/dev/shm";

/// Returns `true` unless a node could fail in `directory` although it works on a disk.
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
