//! System calls that make data durable. The tracer records the synced data for simulated power
//! failures, and skips the real sync, since the host does not lose power.

use super::*;
use crate::system::disk::{Disk, open};
use crate::system::proc;
use crate::system::thread::Continuation;

/// Handles `fsync` and `fdatasync`.
pub(super) fn fsync(tracer: &mut Tracer, call: &Call) -> CallAction {
    match sync_file(tracer, call, call.int_argument(0)) {
        true => CallAction::Return(0),
        // Let the kernel return the appropriate error.
        false => CallAction::Native,
    }
}

/// Syncs the file open as `fd`. Returns `false` if it is not a regular file or a directory.
pub(crate) fn sync_file(tracer: &mut Tracer, call: &Call, fd: i32) -> bool {
    let on_disk =
        proc::fd_metadata(call.tid, fd).is_some_and(|file| file.is_file() || file.is_dir());
    if on_disk {
        let path = proc::fd_path(call.tid, fd);
        with_disk(tracer, call, |disk| disk.sync(open(&path)?));
    }
    on_disk
}

/// Handles `sync` and `syncfs`.
pub(super) fn sync(tracer: &mut Tracer, call: &Call) -> CallAction {
    with_disk(tracer, call, Disk::sync_all);
    CallAction::Return(0)
}

/// Syncs a memory-mapped file. Runtimes also call `msync` to test whether an address is mapped.
pub(super) fn msync(tracer: &mut Tracer, call: &Call) -> CallAction {
    if call.int_argument(2) & MS_SYNC != 0 {
        with_disk(tracer, call, |disk| {
            let path = proc::mapped_file(call.tid, call.argument(0));
            let path = path.filter(|path| path.is_file());
            path.map_or(Ok(()), |path| disk.sync(open(&path)?))
        });
    }
    CallAction::Native
}

/// Handles a write to the file descriptor in argument `FD`, and syncs it if it has `O_DSYNC`.
pub(super) fn write<const FD: usize>(tracer: &mut Tracer, call: &Call) -> CallAction {
    let fd = call.int_argument(FD);
    match tracer.nodes[call.node].has_sync_writes && proc::has_flag(call.tid, fd, O_DSYNC) {
        true => CallAction::Then(Continuation::Sync(fd)),
        false => CallAction::Native,
    }
}

pub(super) fn pwritev2(tracer: &mut Tracer, call: &Call) -> CallAction {
    match call.int_argument(5) & (RWF_SYNC | RWF_DSYNC) {
        0 => write::<0>(tracer, call),
        _ => CallAction::Then(Continuation::Sync(call.int_argument(0))),
    }
}

/// Applies `action` to the node's simulated disk, if it has one.
fn with_disk(
    tracer: &mut Tracer,
    call: &Call,
    action: impl FnOnce(&mut Disk) -> std::io::Result<()>,
) {
    let disk = tracer.nodes[call.node].data_dir.as_ref();
    if let Some(disk) = disk.and_then(|path| tracer.disks.get_mut(path))
        && let Err(error) = action(disk)
    {
        tracer.record_nondeterminism(&format!("failed to read a synced file: {error}"));
    }
}
