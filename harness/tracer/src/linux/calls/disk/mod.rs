//! System calls that change or sync files in a node's data directory.
//!
//! ```text
//!   entry ─► the thread waits for the latency ─► the call takes effect ─► the disk records it
//! ```
//!
//! The thread waits before the call takes effect, so a node can be killed after everything that it
//! did earlier, but before this call. Real syncs are skipped, since the host does not lose power.

mod classify;
mod failure;

use std::io;
use std::path::Path;

use swelkie_protocol::{CallPhase, CrashPoint, DiskCall};

use super::row::FileAccess;
use crate::system::Tracer;
use crate::system::calls::call::{Call, ThreadId};
use crate::system::disk::{self, DelayedCall, Descriptor, Disk, DiskEffect, Handling, OpenKind};
use crate::system::kernel::proc;
use crate::system::scheduler::thread::{CallAction, Continuation, Flow, Resume, Wait};
use crate::system::time::clock::Deadline;
use crate::{DiskEvent, UnmodeledStorage};
use classify::Classifier;

/// Delays or observes the call if it affects the data directory.
pub(super) fn delay(tracer: &mut Tracer, call: &Call) -> CallAction {
    tracer.begin_disk_call(call).unwrap_or(CallAction::Native)
}

/// Handles `fsync` and `fdatasync`.
pub(super) fn fsync(tracer: &mut Tracer, call: &Call) -> CallAction {
    if let Some(action) = tracer.begin_disk_call(call) {
        return action;
    }

    match call.fd_metadata(call.int_argument(0)) {
        Some(file) if file.is_file() || file.is_dir() => {
            // Treat a sync outside the data directory as a commit of the file system's journal,
            // which makes the node's directory operations durable. The synced file may be on the
            // same file system as the data directory: it may be its parent, for example.
            tracer.with_disk(call.node, |disk| disk.record_sync(None));
            CallAction::Return(0)
        }
        // Let the kernel return the appropriate error.
        Some(_) => CallAction::Native,
        // The descriptor is probably invalid, and the call will fail. If it succeeds, the process
        // hides its descriptors from the tracer, and we cannot tell what was synced.
        None => {
            let effect = DiskEffect::Unmodeled(UnmodeledStorage::UnidentifiedSync);
            CallAction::Then(Continuation::Disk(Handling::Observe(effect)))
        }
    }
}

/// Handles `sync` and `syncfs`.
pub(super) fn sync(tracer: &mut Tracer, call: &Call) -> CallAction {
    let action = tracer.begin_disk_call(call);
    action.unwrap_or(CallAction::Return(0))
}

impl Tracer {
    fn classifier<'a>(&'a mut self, call: &'a Call) -> Option<Classifier<'a>> {
        let node = &mut self.nodes[call.node];
        let directory = node.tracked_directory();
        Some(Classifier {
            disk: directory.and_then(|path| self.disks.get(path)),
            dir: node.data_dir.as_mut()?,
            call,
        })
    }

    pub(super) fn disk_handling<'a>(&mut self, call: &'a Call) -> Option<&'a Handling> {
        call.disk_handling
            .get_or_init(|| {
                self.observe_mapping(call);
                self.classifier(call)?.classify()
            })
            .as_ref()
    }

    /// If `call` maps a file shared and writable, records that the file can now change without a
    /// system call. The mapping itself changes nothing, so it must not affect scheduling.
    fn observe_mapping(&mut self, call: &Call) {
        // The seccomp filter intercepts `mmap` only for shared mappings of files.
        if matches!(call.row().file, Some(FileAccess::Map))
            && call.int_argument(2) & libc::PROT_WRITE != 0
            && let Some(disk) = self.tracked_disk(call.node)
            && let Some(file) = call.fd_metadata(call.int_argument(4))
        {
            disk.record_untracked(&file);
        }
    }

    /// Returns the action for a call that affects the data directory, and `None` for other calls.
    fn begin_disk_call(&mut self, call: &Call) -> Option<CallAction> {
        Some(match self.disk_handling(call)?.clone() {
            Handling::Delay(delayed) => {
                let (wait, deadline) = self.wait_for_disk(call, delayed);
                CallAction::Wait(wait, deadline)
            }
            observed @ Handling::Observe(_) => CallAction::Then(Continuation::Disk(observed)),
        })
    }

    fn wait_for_disk(&mut self, call: &Call, delayed: DelayedCall) -> (Wait, Deadline) {
        self.observe_phase(call.node, &delayed, CallPhase::Started);

        let node = &mut self.nodes[call.node];
        node.disk_watch.latest_caller = Some(call.thread);
        let data_dir = node.data_dir.as_mut().expect("the call was classified");
        let deadline = node.clock.after(data_dir.draw_latency(delayed.kind));
        (Wait::Disk(delayed), deadline)
    }

    /// Halts the node if the tracer's caller has asked to see disk calls at this `phase`.
    fn observe_phase(&mut self, node: usize, delayed: &DelayedCall, phase: CallPhase) {
        let node = &mut self.nodes[node];
        if node.disk_watch.phases.contains(&phase) {
            node.halt_at(DiskEvent::Call {
                kind: delayed.kind,
                phase,
                file: disk::display(&delayed.path),
            });
        }
    }

    /// Records a call that has taken effect. Halts the node if the tracer's caller has asked to see
    /// completed calls.
    fn complete_disk_call(&mut self, node: usize, delayed: &DelayedCall) {
        self.nodes[node].pipes.record_disk_call(DiskCall {
            call: delayed.kind,
            file: disk::display(&delayed.path),
            to: delayed.new_path.as_deref().map(disk::display),
        });
        self.observe_phase(node, delayed, CallPhase::Completed);
    }

    /// Lets a call take effect or fail after its latency.
    pub(crate) fn execute_disk_call(&mut self, id: ThreadId, mut delayed: DelayedCall) -> Flow {
        if let Some(errno) = self.inject_error(id, &delayed) {
            return self.resume_unless_halting(id, Resume::fail(errno));
        }

        let call = self.threads[id].current_call();
        let node = call.node;
        // A plain sync returns 0. If this sync ends a synchronous write, the write keeps its
        // result.
        let after_sync = if call.is_sync() {
            Resume::Return(0)
        } else {
            Resume::Run
        };

        match &delayed.effect {
            // For `msync`, read the files in full instead of trusting the recorded writes. Even a
            // file that was mapped read-only may have changed through its mapping, because the
            // tracer does not see `mprotect`.
            DiskEffect::Sync(paths) if call.number() == libc::SYS_msync => {
                for path in paths {
                    self.sync_untracked_file(node, path);
                }
            }
            DiskEffect::Sync(paths) => {
                for path in paths {
                    self.sync_file(node, path);
                }
            }
            DiskEffect::SyncAll => self.with_disk(node, Disk::record_sync_all),
            _ => {
                let call = call.clone();
                if delayed.kind != CrashPoint::Write
                    && let Some(effect) = self.current_effect(&call)
                {
                    delayed.effect = effect;
                }
                self.observe_file_change(&call);
                self.prepare_change(id, delayed);
                return self.resume(id, Resume::Run);
            }
        }
        if let Some(errno) = self.report_earlier_error(id, &delayed) {
            return self.resume_unless_halting(id, Resume::fail(errno));
        }
        self.complete_disk_call(node, &delayed);
        self.resume_unless_halting(id, after_sync)
    }

    /// Returns the effect that a call has on a tracked disk now. During the call's latency, another
    /// thread may have created its file or renamed a directory on its path.
    fn current_effect(&mut self, call: &Call) -> Option<DiskEffect> {
        self.tracked_disk(call.node)?;
        match self.classifier(call)?.classify()? {
            Handling::Delay(delayed) => Some(delayed.effect),
            Handling::Observe(effect) => Some(effect),
        }
    }

    /// Resumes a thread now. If its node is about to halt, the thread is instead the first to run
    /// after the tracer's caller has seen the node's events.
    fn resume_unless_halting(&mut self, id: ThreadId, resume: Resume) -> Flow {
        if self.nodes[self.threads[id].node].pending_halt.is_none() {
            return self.resume(id, resume);
        }
        self.make_next(id, resume);
        Flow::Descheduled
    }

    /// Prepares for the kernel to execute a thread's `change` of the data directory.
    fn prepare_change(&mut self, id: ThreadId, mut change: DelayedCall) {
        change.cut = self.cut_write(id, &change);

        let thread = &mut self.threads[id];
        let host = &mut self.nodes[thread.node];
        let may_change_paths = matches!(
            change.effect,
            DiskEffect::Entries
                | DiskEffect::EntriesAt(_)
                | DiskEffect::OutsideEntry(_)
                | DiskEffect::Open(_)
        );
        if may_change_paths {
            host.forget_paths();
        }

        // Stopping at the call's exit is slow, so skip that stop for a write whose result nobody
        // needs. Such a write is assumed to succeed. The other calls fail routinely, so their
        // results must be checked.
        let needs_exit = change.kind != CrashPoint::Write
            || host.tracked_directory().is_some()
            || host.disk_watch.phases.contains(&CallPhase::Completed)
            || change.cut.is_some()
            || matches!(change.effect, DiskEffect::Write { syncs: true, .. });
        if needs_exit {
            thread.continuation = Some(Continuation::Disk(Handling::Delay(change)));
        } else {
            let node = thread.node;
            self.complete_disk_call(node, &change);
        }
    }

    /// Finishes a call that has returned `result`. Returns the wait for the sync of a synchronous
    /// write.
    pub(crate) fn finish_disk_call(
        &mut self,
        call: &Call,
        handling: Handling,
        result: i64,
    ) -> Option<(Wait, Deadline)> {
        let effect = match handling {
            Handling::Observe(effect) => effect,
            Handling::Delay(delayed) => {
                if let Some(cut) = delayed.cut {
                    self.finish_cut(call, &delayed, cut, result);
                }
                if result >= 0 {
                    self.complete_disk_call(call.node, &delayed);
                }
                delayed.effect
            }
        };

        // A call that failed has no effect.
        self.record_effect(call, effect, u64::try_from(result).ok()?)
    }

    /// Records the effect of a call that has succeeded with `result`. Returns the wait for the sync
    /// of a synchronous write.
    fn record_effect(
        &mut self,
        call: &Call,
        effect: DiskEffect,
        result: u64,
    ) -> Option<(Wait, Deadline)> {
        match effect {
            DiskEffect::Entries => {
                self.nodes[call.node].forget_paths();
                self.with_disk(call.node, Disk::record_entries);
            }
            DiskEffect::EntriesAt(paths) => {
                self.nodes[call.node].forget_paths();
                self.with_disk(call.node, |disk| disk.record_entries_at(&paths));
            }
            DiskEffect::OutsideEntry(path) => {
                self.nodes[call.node].forget_paths();
                self.with_disk(call.node, |disk| {
                    disk.outside.record_entry(&path);
                    disk.record_entries()
                });
            }
            DiskEffect::Open(kind) => self.record_open(call, result as i32, kind),
            DiskEffect::Resize(path) => self.with_disk(call.node, |disk| {
                disk.record_resize(&path.metadata()?);
                Ok(())
            }),
            DiskEffect::Erase(path) => self.with_disk(call.node, |disk| {
                let file = path.metadata()?;
                disk.record_untracked(&file);
                disk.record_resize(&file);
                Ok(())
            }),
            DiskEffect::DurableChange(path) => self.sync_untracked_file(call.node, &path),
            DiskEffect::Write { fd, syncs } if result > 0 => {
                self.record_write(call, fd, result);
                if syncs {
                    let sync = self.classifier(call)?.sync_of_fd(fd)?;
                    return Some(self.wait_for_disk(call, sync));
                }
            }
            DiskEffect::Unmodeled(storage) => self.record_unmodeled(call.node, storage),
            DiskEffect::Write { .. } | DiskEffect::Sync(_) | DiskEffect::SyncAll => {}
        }
        None
    }

    fn sync_file(&mut self, node: usize, path: &Path) {
        self.with_disk(node, |disk| disk.record_sync(Some(&disk::open(path)?)));
    }

    /// Like [`Tracer::sync_file`], for a file that has changed without a write.
    fn sync_untracked_file(&mut self, node: usize, path: &Path) {
        self.with_disk(node, |disk| {
            disk.record_untracked(&path.metadata()?);
            Ok(())
        });
        self.sync_file(node, path);
    }

    fn record_write(&mut self, call: &Call, fd: i32, written: u64) {
        self.with_disk(call.node, |disk| {
            let file = disk::open(&proc::fd_path(call.tid, fd))?;
            let end = end_of_write(call, fd, written, file.metadata()?.len());
            disk.record_write(&file, end.saturating_sub(written)..end)
        });
    }

    /// Records that a call has opened `fd` for writing. Only the file descriptor tells reliably
    /// which file that is, because the path may lead through symbolic links or `/proc/self`.
    fn record_open(&mut self, call: &Call, fd: i32, kind: OpenKind) {
        let Some(metadata) = call.fd_metadata(fd).filter(std::fs::Metadata::is_file) else {
            return;
        };
        let path = proc::fd_path(call.tid, fd);
        let relative = self
            .classifier(call)
            .and_then(|mut classifier| classifier.locate_fd(fd, &metadata));
        let Some(relative) = relative else {
            // Remember that the node writes outside its data directory. The *watched file*, to
            // which the node writes its assertions, does not count, because the harness itself asks
            // for that file.
            if !self.is_watched_file(call.node, &path)
                && let Some(disk) = self.tracked_disk(call.node)
            {
                disk.outside.record_open(&path);
            }
            return;
        };

        let process = self.threads[call.thread].process;
        self.with_disk(call.node, |disk| {
            disk.forget_error(Descriptor { process, fd });
            if kind == OpenKind::Unnamed {
                disk.record_unnamed(disk::open(&path)?)?;
            } else if disk.name_of(&metadata).is_none() {
                // The disk does not know the file yet, so the call has created it.
                disk.record_entries_at(&[relative])?;
            } else if kind == OpenKind::Truncate {
                disk.record_resize(&metadata);
            }
            Ok(())
        });
    }

    /// Returns `true` if `fd_path`, a link in procfs, leads to the node's watched file.
    fn is_watched_file(&self, node: usize, fd_path: &Path) -> bool {
        let Some(watch) = self.nodes[node].watch else {
            return false;
        };
        fd_path
            .read_link()
            .is_ok_and(|name| name.ends_with(watch.file_name))
    }

    /// Records that a call may change the node's data directory in a way that is not observed.
    pub(crate) fn record_stale_disk(&mut self, node: usize) {
        if let Some(disk) = self.tracked_disk(node) {
            disk.record_stale();
        }
    }

    /// Records that the outcome of a power failure on a node can no longer be determined.
    pub(crate) fn record_unmodeled(&mut self, node: usize, storage: UnmodeledStorage) {
        if let Some(disk) = self.tracked_disk(node) {
            disk.record_unmodeled(storage);
        }
    }

    /// Applies `action` to the node's disk, if unsynced changes are tracked.
    fn with_disk(&mut self, node: usize, action: impl FnOnce(&mut Disk) -> io::Result<()>) {
        if let Some(disk) = self.tracked_disk(node)
            && let Err(error) = action(disk)
        {
            disk.record_unmodeled(UnmodeledStorage::Unreadable(error.kind()));
        }
    }

    fn tracked_disk(&mut self, node: usize) -> Option<&mut Disk> {
        self.disks.get_mut(self.nodes[node].tracked_directory()?)
    }
}

/// Returns the offset after the last of the `written` bytes that a call wrote to `fd`. `length` is
/// the length of the file.
fn end_of_write(call: &Call, fd: i32, written: u64, length: u64) -> u64 {
    /// The offset with which `pwritev2` uses the position of the file descriptor.
    const CURRENT_POSITION: u64 = u64::MAX;

    // Every call that takes an offset, or a pointer to one, has it as its fourth argument.
    let offset = call.argument(3);
    match call.number() {
        libc::SYS_pwritev2 if call.int_argument(5) & libc::RWF_APPEND != 0 => length,
        libc::SYS_pwrite64 | libc::SYS_pwritev | libc::SYS_pwritev2
            if offset != CURRENT_POSITION =>
        {
            // Linux ignores the offset if the file was opened for appending.
            if call.fd_has_flag(fd, libc::O_APPEND) {
                length
            } else {
                offset + written
            }
        }
        // These calls take a pointer to the offset, which they advance.
        libc::SYS_copy_file_range | libc::SYS_splice if offset != 0 => {
            call.read_u64(offset).unwrap_or(length)
        }
        _ => call.fd_position(fd).unwrap_or(length),
    }
}
