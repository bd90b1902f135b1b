//! Detects deadlocks of POSIX record locks. The kernel cannot detect them, because the tracer
//! replaces each wait with repeated attempts.

use std::mem::offset_of;

use crate::system::Tracer;
use crate::system::calls::call::{Call, field};
use crate::system::kernel::inject::Injector;
use crate::system::kernel::proc;
use crate::system::kernel::sys::Tid;

/// The wait of a thread in `F_SETLKW`. PIDs are those that programs see, and attempts are numbered in
/// the order in which all threads make them.
#[derive(Clone, Copy)]
pub(crate) struct LockWait {
    waiter: Tid,
    holder: Tid,
    first_attempt: u64,
    last_attempt: u64,
}

impl Tracer {
    /// Records an attempt of `F_SETLKW`. Returns `true` if the call must fail with `EDEADLK`.
    pub(super) fn would_deadlock(&mut self, call: &Call) -> bool {
        let previous = self.threads[call.thread].lock_wait.take();
        let Some(holder) = conflicting_process(call) else {
            return false;
        };

        let attempt = self.new_id();
        let previous = previous.filter(|wait| wait.holder == holder);
        let wait = LockWait {
            waiter: proc::namespace_tid(call.process),
            holder,
            first_attempt: previous.map_or(attempt, |wait| wait.first_attempt),
            last_attempt: attempt,
        };
        if self.closes_cycle(wait) {
            return true;
        }
        self.threads[call.thread].lock_wait = Some(wait);
        false
    }

    /// Returns `true` if `wait` completes a cycle of waits. Linux fails only the wait that started
    /// last.
    fn closes_cycle(&self, wait: LockWait) -> bool {
        // Consider only the waits that started before `wait` and have been retried since. For any
        // other wait, the lock may have been released since the thread's last attempt.
        let mut others: Vec<LockWait> = self
            .threads
            .values()
            .filter_map(|thread| thread.lock_wait)
            .filter(|other| (other.first_attempt..other.last_attempt).contains(&wait.first_attempt))
            .collect();

        let mut holder = wait.holder;
        while let Some(index) = others.iter().position(|other| other.waiter == holder) {
            holder = others.remove(index).holder;
            if holder == wait.waiter {
                return true;
            }
        }
        false
    }
}

/// Returns a process with a lock that conflicts with the one that `call` asks for.
fn conflicting_process(call: &Call) -> Option<Tid> {
    const LEN: usize = size_of::<libc::flock>();

    let request: [u8; LEN] = call.read(call.argument(2))?;
    let mut injector = Injector::new(call);
    let address = injector.stage(&request);
    let arguments = [call.argument(0), libc::F_GETLK as u64, address];
    let result = injector.syscall(libc::SYS_fcntl, &arguments);
    injector.return_to_entry();
    result.ok()?;

    let conflict: [u8; LEN] = call.read(address)?;
    let kind = i16::from_ne_bytes(field(&conflict, offset_of!(libc::flock, l_type)));
    let holder = i32::from_ne_bytes(field(&conflict, offset_of!(libc::flock, l_pid)));
    (i32::from(kind) != libc::F_UNLCK).then_some(holder)
}
