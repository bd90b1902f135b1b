//! Makes writes and syncs fail on request.

use std::collections::BTreeSet;
use std::path::Path;

use rand::RngExt as _;
use swelkie_protocol::{DiskError, FailedCall, FallibleCall};

use crate::system::Tracer;
use crate::system::calls::call::{Call, ThreadId};
use crate::system::disk::{self, Cut, DelayedCall, Descriptor, DiskEffect};
use crate::system::kernel::{proc, sys};
use crate::system::scheduler::thread::{ThreadState, Wait};
use crate::{DiskEvent, DiskFailure};

impl Tracer {
    /// Makes a write or a sync fail after its usual latency. The node must have just
    /// [halted](Tracer::halt_at_disk_calls) at the start of that call. A write that fails with an
    /// error transfers nothing.
    ///
    /// The request is ignored for `sync`, which has no result, for the sync that ends a write with
    /// `O_SYNC`, and for a write that cannot be any shorter.
    pub fn fail_disk_call(&mut self, node: usize, failure: DiskFailure) {
        if let Some(id) = self.nodes[node].disk_watch.latest_caller
            && let Some(thread) = self.threads.get_mut(id)
            && let ThreadState::Waiting(Wait::Disk(delayed), _) = &mut thread.state
        {
            delayed.failure = Some(failure);
        }
    }

    /// Applies the failure that the tracer's caller has requested for a call, if that failure is an
    /// error. Returns the `errno`, or `None` if the call should take effect.
    pub(super) fn inject_error(&mut self, id: ThreadId, delayed: &DelayedCall) -> Option<i32> {
        let failure = delayed.failure?;
        let errno = errno(failure.error)?;

        let call = self.threads[id].current_call();
        let node = call.node;
        match &delayed.effect {
            DiskEffect::Write { .. } => {}
            DiskEffect::Sync(paths) if call.is_sync() => {
                for path in paths {
                    self.fail_sync(id, Some(path), failure);
                }
            }
            DiskEffect::SyncAll if call.number() == libc::SYS_syncfs => {
                self.fail_sync(id, None, failure);
            }
            _ => return None,
        }

        let written = 0;
        self.report_failure(node, delayed, failure, written);
        Some(errno)
    }

    /// Records that a thread's sync of the file at `path` has failed. `None` stands for a sync of
    /// all files.
    fn fail_sync(&mut self, id: ThreadId, path: Option<&Path>, failure: DiskFailure) {
        let node = self.threads[id].node;
        let threads = self.threads.of_node(node);
        let processes: BTreeSet<_> = threads.map(|thread| thread.process).collect();
        let caller = self.synced_descriptor(id);

        self.with_disk(node, |disk| {
            let file = path.map(Path::metadata).transpose()?;
            disk.record_failed_sync(file.as_ref(), failure.tag);
            disk.spread_error(file.as_ref(), &processes, failure);
            // The current call reports the error, so its descriptor must not report it again.
            if let Some(caller) = caller {
                disk.take_error(caller);
            }
            Ok(())
        });
    }

    /// Returns the `errno` for a sync that has taken effect, if an earlier sync of its file has
    /// failed through another open file description.
    pub(super) fn report_earlier_error(
        &mut self,
        id: ThreadId,
        delayed: &DelayedCall,
    ) -> Option<i32> {
        let node = self.threads[id].node;
        let descriptor = self.synced_descriptor(id)?;
        let failure = self.tracked_disk(node)?.take_error(descriptor)?;

        let written = 0;
        self.report_failure(node, delayed, failure, written);
        errno(failure.error)
    }

    /// Returns the argument of a thread's current call, if that is `fsync` or `fdatasync`.
    fn synced_descriptor(&self, id: ThreadId) -> Option<Descriptor> {
        let thread = &self.threads[id];
        let call = thread.current_call();
        matches!(call.number(), libc::SYS_fsync | libc::SYS_fdatasync).then(|| Descriptor {
            process: thread.process,
            fd: call.int_argument(0),
        })
    }

    /// Reduces the length in the arguments of a write for which a short write was requested.
    /// Returns `None` for any other call.
    pub(super) fn cut_write(&mut self, id: ThreadId, delayed: &DelayedCall) -> Option<Cut> {
        /// The alignment that every device accepts for `O_DIRECT`.
        const DIRECT_ALIGNMENT: u64 = 4096;

        let (DiskError::ShortWrite, &DiskEffect::Write { fd, .. }) =
            (delayed.failure?.error, &delayed.effect)
        else {
            return None;
        };
        let call = self.threads[id].current_call();
        let length = WriteLength::of(call)?;

        // Write at least one unit, because some programs take a result of 0 for the end of the
        // file.
        let is_direct = proc::has_flag(call.tid, fd, libc::O_DIRECT);
        let unit = if is_direct { DIRECT_ALIGNMENT } else { 1 };
        let units = 1..length.total() / unit;
        if units.is_empty() {
            return None;
        }

        let data_dir = self.nodes[call.node].data_dir.as_mut()?;
        length.limit(call, unit * data_dir.settings.rng.random_range(units))
    }

    /// Finishes a write that was shortened by `cut` and has returned `result`. Restores the buffer
    /// length in the program's memory, and reports the short write.
    pub(super) fn finish_cut(&mut self, call: &Call, delayed: &DelayedCall, cut: Cut, result: i64) {
        if let Some((address, length)) = cut.patched {
            call.write(address, &length.to_le_bytes());
        }
        // Report the short write only if the limit caused it. A copy may have run out of input
        // first.
        if u64::try_from(result) == Ok(cut.limit) {
            let failure = delayed.failure.expect("a failure was requested");
            self.report_failure(call.node, delayed, failure, cut.limit);
        }
    }

    fn report_failure(
        &mut self,
        node: usize,
        delayed: &DelayedCall,
        failure: DiskFailure,
        written: u64,
    ) {
        let DiskFailure { error, tag } = failure;
        let call = FailedCall {
            call: FallibleCall::at(delayed.kind).expect("only writes and syncs fail"),
            file: disk::display(&delayed.path),
            error,
            written,
        };
        self.nodes[node].halt_at(DiskEvent::Failure { tag, call });
    }
}

/// Returns the `errno` of a call that fails with `error`, or `None` if the call succeeds in part.
fn errno(error: DiskError) -> Option<i32> {
    match error {
        DiskError::Eio => Some(libc::EIO),
        DiskError::Enospc => Some(libc::ENOSPC),
        DiskError::ShortWrite => None,
    }
}

/// The place in which a call specifies how many bytes it writes.
enum WriteLength {
    /// The argument at `index`. The call can transfer at most `bytes`.
    Argument { index: usize, bytes: u64 },
    /// The `iov_len` fields of the array in the second argument.
    Buffers(Vec<u64>),
}

impl WriteLength {
    /// Returns `None` if the arguments of the write are invalid.
    fn of(call: &Call) -> Option<WriteLength> {
        match call.number() {
            libc::SYS_write | libc::SYS_pwrite64 => Some(WriteLength::Argument {
                index: 2,
                bytes: call.argument(2),
            }),
            libc::SYS_sendfile => WriteLength::of_copy(call, call.int_argument(1), 3),
            libc::SYS_copy_file_range | libc::SYS_splice => {
                WriteLength::of_copy(call, call.int_argument(0), 4)
            }
            // `writev`, `pwritev` and `pwritev2`.
            _ => {
                let count = call.argument(2).min(libc::UIO_MAXIOV as u64) as usize;
                let lengths = (0..count).map(|index| call.read_u64(length_address(call, index)));
                lengths.collect::<Option<_>>().map(WriteLength::Buffers)
            }
        }
    }

    /// Returns the length of a copy from `source`, which is in the argument at `index`. Programs
    /// often ask for far more bytes than the source has.
    fn of_copy(call: &Call, source: i32, index: usize) -> Option<WriteLength> {
        let source = call.fd_metadata(source)?;
        let available = if source.is_file() {
            source.len()
        } else {
            libc::PIPE_BUF as u64
        };
        let bytes = call.argument(index).min(available);
        Some(WriteLength::Argument { index, bytes })
    }

    fn total(&self) -> u64 {
        match self {
            WriteLength::Argument { bytes, .. } => *bytes,
            WriteLength::Buffers(lengths) => lengths.iter().copied().fold(0, u64::saturating_add),
        }
    }

    /// Makes `call` write at most `limit` bytes, which is less than the total. Returns `None` if the
    /// array of buffers is in read-only memory.
    fn limit(&self, call: &Call, limit: u64) -> Option<Cut> {
        let mut registers = call.registers;
        let mut patched = None;
        match self {
            WriteLength::Argument { index, .. } => registers.set_argument(*index, limit),
            WriteLength::Buffers(lengths) => {
                let mut last = 0;
                let mut remaining = limit;
                while lengths[last] < remaining {
                    remaining -= lengths[last];
                    last += 1;
                }

                // Patching the program's array is safe, because no other thread runs before it is
                // restored.
                let address = length_address(call, last);
                if !sys::write(call.tid, address, &remaining.to_le_bytes()) {
                    return None;
                }
                patched = Some((address, lengths[last]));
                registers.set_argument(2, last as u64 + 1);
            }
        }

        sys::set_registers(call.tid, &registers);
        Some(Cut { limit, patched })
    }
}

/// Returns the address of the `iov_len` at `index` in the array of a call such as `writev`.
fn length_address(call: &Call, index: usize) -> u64 {
    let offset = index * size_of::<libc::iovec>() + std::mem::offset_of!(libc::iovec, iov_len);
    call.argument(1).wrapping_add(offset as u64)
}
