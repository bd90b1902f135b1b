//! What is safe when the power fails. The real disk is not waited for: its power stays on.

use super::*;
use crate::system::disk::{Disk, open};
use crate::system::proc;
use crate::system::thread::Continuation;

/// Also `fdatasync`.
pub(super) fn fsync(tracer: &mut Tracer, call: &Call) -> CallAction {
    match sync_file(tracer, call, call.number(0)) {
        true => CallAction::Return(0),
        // The kernel says what is wrong with it.
        false => CallAction::Native,
    }
}

/// Syncs what a descriptor leads to. False if that is nothing on a disk.
pub(crate) fn sync_file(tracer: &mut Tracer, call: &Call, fd: i32) -> bool {
    let on_disk = proc::file(call.tid, fd).is_some_and(|file| file.is_file() || file.is_dir());
    if on_disk {
        let path = proc::descriptor(call.tid, fd);
        keep(tracer, call, |disk| disk.sync(open(&path)?));
    }
    on_disk
}

/// Also `syncfs`.
pub(super) fn sync(tracer: &mut Tracer, call: &Call) -> CallAction {
    keep(tracer, call, Disk::sync_all);
    CallAction::Return(0)
}

/// A file that is mapped into memory. Runtimes also ask so whether any memory is there.
pub(super) fn msync(tracer: &mut Tracer, call: &Call) -> CallAction {
    if call.number(2) & MS_SYNC != 0 {
        keep(tracer, call, |disk| {
            let path = proc::mapped_file(call.tid, call.argument(0));
            let path = path.filter(|path| path.is_file());
            path.map_or(Ok(()), |path| disk.sync(open(&path)?))
        });
    }
    CallAction::Native
}

/// Any call that writes to the descriptor which is its argument `FD`: it may have been opened to sync each.
pub(super) fn write<const FD: usize>(tracer: &mut Tracer, call: &Call) -> CallAction {
    let fd = call.number(FD);
    match tracer.nodes[call.node].writes_through && proc::has_flag(call.tid, fd, O_DSYNC) {
        true => CallAction::Then(Continuation::Sync(fd)),
        false => CallAction::Native,
    }
}

pub(super) fn pwritev2(tracer: &mut Tracer, call: &Call) -> CallAction {
    match call.number(5) & (RWF_SYNC | RWF_DSYNC) {
        0 => write::<0>(tracer, call),
        _ => CallAction::Then(Continuation::Sync(call.number(0))),
    }
}

/// Tells a node's disk, if its power may fail.
fn keep(tracer: &mut Tracer, call: &Call, act: impl FnOnce(&mut Disk) -> std::io::Result<()>) {
    let disk = tracer.nodes[call.node].disk.as_ref();
    if let Some(disk) = disk.and_then(|path| tracer.disks.get_mut(path))
        && let Err(error) = act(disk)
    {
        tracer.disturb(&format!("a synced file could not be read: {error}"));
    }
}
