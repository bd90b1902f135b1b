//! Emulation of futex(2).

use rustix::io::Result;

use super::refused;
use crate::system::Tracer;
use crate::system::calls::call::{Call, ThreadId};
use crate::system::kernel::proc;
use crate::system::scheduler::futexes::{FutexKey, MATCH_ANY};
use crate::system::scheduler::thread::{CallAction, Resume, Wait};
use crate::system::time::clock::{ClockKind, Deadline, NEVER};

// The parts of a robust or priority-inheritance futex word.
const WAITERS_BIT: u32 = 0x8000_0000;
const OWNER_DIED_BIT: u32 = 0x4000_0000;
const OWNER_MASK: u32 = 0x3fff_ffff;

/// The arguments of a `futex` call. The accessors have the names of the man page.
struct FutexCall<'a> {
    call: &'a Call,
    command: i32,
    /// The futex at [`FutexCall::uaddr`].
    key: FutexKey,
}

impl FutexCall<'_> {
    fn uaddr(&self) -> u64 {
        self.call.argument(0)
    }

    fn uaddr2(&self) -> u64 {
        self.call.argument(4)
    }

    fn val(&self) -> u32 {
        self.call.argument(2) as u32
    }

    fn val3(&self) -> u32 {
        self.call.argument(5) as u32
    }

    /// Returns `val` as the number of waiters of a requeue. A negative number means all of them.
    fn count(&self) -> usize {
        self.call.int_argument(2) as usize
    }

    /// Like [`FutexCall::count`], but for `val2`, which takes the place of the timeout.
    fn second_count(&self) -> usize {
        self.call.int_argument(3) as usize
    }

    /// Returns how many waiters a wake operation wakes at most, if its count is the argument at
    /// `index`. Linux checks the count only after it has woken a waiter, so it wakes one even if
    /// the count is zero or negative.
    fn wake_limit(&self, index: usize) -> usize {
        self.call.int_argument(index).max(1) as usize
    }

    fn read_word(&self) -> Option<u32> {
        self.call.read_u32(self.uaddr())
    }

    fn write_word(&self, word: u32) {
        self.call.write(self.uaddr(), &word.to_le_bytes());
    }

    /// Returns the deadline of an operation that takes a timeout.
    fn deadline(&self, tracer: &Tracer) -> Result<Deadline> {
        let Some(time) = self.call.read_timeout(3)? else {
            return Ok(NEVER);
        };

        // Only `FUTEX_WAIT` takes a relative time.
        if self.command == libc::FUTEX_WAIT {
            return Ok(tracer.nodes[self.call.node].clock.after(time));
        }
        let has_realtime_flag = self.call.int_argument(1) & libc::FUTEX_CLOCK_REALTIME != 0;
        let clock = if has_realtime_flag || self.command == libc::FUTEX_LOCK_PI {
            ClockKind::Wall
        } else {
            ClockKind::Monotonic
        };
        Ok(Deadline { time, clock })
    }
}

pub(super) fn futex(tracer: &mut Tracer, call: &Call) -> CallAction {
    let futex = FutexCall {
        call,
        command: call.int_argument(1) & libc::FUTEX_CMD_MASK,
        key: futex_key(tracer, call, call.argument(0)),
    };
    match futex.command {
        libc::FUTEX_WAIT => wait(tracer, &futex, MATCH_ANY),
        libc::FUTEX_WAIT_BITSET => wait(tracer, &futex, futex.val3()),
        libc::FUTEX_WAKE => wake(tracer, &futex, MATCH_ANY),
        libc::FUTEX_WAKE_BITSET => wake(tracer, &futex, futex.val3()),
        libc::FUTEX_REQUEUE | libc::FUTEX_CMP_REQUEUE => requeue(tracer, &futex),
        libc::FUTEX_WAKE_OP => wake_op(tracer, &futex),
        libc::FUTEX_LOCK_PI | libc::FUTEX_LOCK_PI2 | libc::FUTEX_TRYLOCK_PI => lock(tracer, &futex),
        libc::FUTEX_UNLOCK_PI => unlock(tracer, &futex),
        // Refuse the other operations. Only old versions of glibc use them, and those have
        // fallbacks.
        _ => refused::refuse(tracer, call),
    }
}

/// Returns the key that identifies the futex at `address`.
fn futex_key(tracer: &Tracer, call: &Call, address: u64) -> FutexKey {
    let is_private = call.int_argument(1) & libc::FUTEX_PRIVATE_FLAG != 0;
    if !is_private && let Some(mapping) = proc::shared_mapping(call.tid, address) {
        return FutexKey::Shared {
            inode: mapping.inode,
            offset: mapping.offset + address - mapping.range.start,
        };
    }
    FutexKey::Private {
        space: tracer.threads[call.thread].space,
        address,
    }
}

fn wait(tracer: &mut Tracer, futex: &FutexCall, bitset: u32) -> CallAction {
    match futex.read_word() {
        None => CallAction::fail(libc::EFAULT),
        Some(word) if word != futex.val() => CallAction::fail(libc::EAGAIN),
        Some(_) => block(tracer, futex, bitset),
    }
}

fn block(tracer: &mut Tracer, futex: &FutexCall, bitset: u32) -> CallAction {
    let deadline = match futex.deadline(tracer) {
        Ok(deadline) => deadline,
        Err(error) => return error.into(),
    };
    tracer.futexes.wait(futex.key, futex.call.thread, bitset);
    CallAction::Wait(Wait::Futex, deadline)
}

fn wake(tracer: &mut Tracer, futex: &FutexCall, bitset: u32) -> CallAction {
    let woken = tracer.wake_futex(futex.key, futex.wake_limit(2), bitset);
    CallAction::Return(woken as i64)
}

fn requeue(tracer: &mut Tracer, futex: &FutexCall) -> CallAction {
    let compares = futex.command == libc::FUTEX_CMP_REQUEUE;
    if compares && futex.read_word() != Some(futex.val3()) {
        return CallAction::fail(libc::EAGAIN);
    }

    let target = futex_key(tracer, futex.call, futex.uaddr2());
    let woken = tracer.wake_futex(futex.key, futex.count(), MATCH_ANY);
    let moved = tracer
        .futexes
        .requeue(futex.key, target, futex.second_count());
    let result = if compares { woken + moved } else { woken };
    CallAction::Return(result as i64)
}

fn wake_op(tracer: &mut Tracer, futex: &FutexCall) -> CallAction {
    let Some(old) = futex.call.read_u32(futex.uaddr2()) else {
        return CallAction::fail(libc::EFAULT);
    };
    let operation = WakeOperation(futex.val3());
    futex
        .call
        .write(futex.uaddr2(), &operation.apply(old).to_le_bytes());

    let mut woken = tracer.wake_futex(futex.key, futex.wake_limit(2), MATCH_ANY);
    if operation.matches(old) {
        let target = futex_key(tracer, futex.call, futex.uaddr2());
        woken += tracer.wake_futex(target, futex.wake_limit(3), MATCH_ANY);
    }
    CallAction::Return(woken as i64)
}

/// Locks a priority-inheritance futex, whose word holds the TID of its owner.
fn lock(tracer: &mut Tracer, futex: &FutexCall) -> CallAction {
    let Some(word) = futex.read_word() else {
        return CallAction::fail(libc::EFAULT);
    };
    let owner = word & OWNER_MASK;
    let caller = proc::namespace_tid(futex.call.tid).cast_unsigned();

    if owner == 0 {
        futex.write_word(word | caller);
        CallAction::Return(0)
    } else if owner == caller {
        CallAction::fail(libc::EDEADLK)
    } else if futex.command == libc::FUTEX_TRYLOCK_PI {
        CallAction::fail(libc::EAGAIN)
    } else {
        futex.write_word(word | WAITERS_BIT);
        block(tracer, futex, MATCH_ANY)
    }
}

/// Unlocks a priority-inheritance futex. The longest waiter becomes its owner before it runs.
fn unlock(tracer: &mut Tracer, futex: &FutexCall) -> CallAction {
    let next: Option<ThreadId> = tracer.futexes.wake(futex.key, 1, MATCH_ANY).pop();
    match next {
        Some(next) => {
            let owner = proc::namespace_tid(tracer.threads[next].tid).cast_unsigned();
            futex.write_word(owner | WAITERS_BIT);
            tracer.make_ready(next, Resume::Return(0));
        }
        None => futex.write_word(0),
    }
    CallAction::Return(0)
}

/// The operation and comparison of `FUTEX_WAKE_OP`, in their encoding:
///
/// ```text
///   │ shift: 1 │ op: 3 │ cmp: 4 │ oparg: 12, signed │ cmparg: 12, signed │
/// ```
#[derive(Clone, Copy)]
struct WakeOperation(u32);

impl WakeOperation {
    /// Returns the new value of a word.
    fn apply(self, old: u32) -> u32 {
        let oparg = (self.0 << 8).cast_signed() >> 20;
        let is_shift = self.0 >> 31 != 0;
        let operand = if is_shift {
            1 << (oparg & 31)
        } else {
            oparg.cast_unsigned()
        };

        match ((self.0 >> 28) & 0x7).cast_signed() {
            libc::FUTEX_OP_SET => operand,
            libc::FUTEX_OP_ADD => old.wrapping_add(operand),
            libc::FUTEX_OP_OR => old | operand,
            libc::FUTEX_OP_ANDN => old & !operand,
            _ => old ^ operand,
        }
    }

    /// Returns `true` if the old value of a word satisfies the comparison.
    fn matches(self, old: u32) -> bool {
        let old = old.cast_signed();
        let cmparg = (self.0 << 20).cast_signed() >> 20;
        match ((self.0 >> 24) & 0xf).cast_signed() {
            libc::FUTEX_OP_CMP_EQ => old == cmparg,
            libc::FUTEX_OP_CMP_NE => old != cmparg,
            libc::FUTEX_OP_CMP_LT => old < cmparg,
            libc::FUTEX_OP_CMP_LE => old <= cmparg,
            libc::FUTEX_OP_CMP_GT => old > cmparg,
            _ => old >= cmparg,
        }
    }
}

impl Tracer {
    /// Wakes up to `count` waiters of a futex and returns the number of threads woken.
    pub(crate) fn wake_futex(&mut self, key: FutexKey, count: usize, bitset: u32) -> usize {
        let woken = self.futexes.wake(key, count, bitset);
        for &thread in &woken {
            self.make_ready(thread, Resume::Return(0));
        }
        woken.len()
    }

    /// Wakes the waiters of the robust futexes that a thread held when it exited. The kernel has
    /// marked those futexes, but does not know their waiters.
    pub(crate) fn wake_robust_futexes(&mut self, node: usize) {
        let is_abandoned = |call: &Call| {
            let is_shared = call.int_argument(1) & libc::FUTEX_PRIVATE_FLAG == 0;
            is_shared && call.read_u32(call.argument(0)) == Some(WAITERS_BIT | OWNER_DIED_BIT)
        };
        let waiters: Vec<ThreadId> = self
            .threads
            .blocked(node)
            .filter(|blocked| matches!(blocked.wait, Wait::Futex))
            .filter(|blocked| is_abandoned(blocked.thread.current_call()))
            .map(|blocked| blocked.id)
            .collect();
        for id in waiters {
            self.futexes.remove(id);
            self.make_ready(id, Resume::Reenter);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn evaluate(encoded: u32, old: u32) -> (u32, bool) {
        let operation = WakeOperation(encoded);
        (operation.apply(old), operation.matches(old))
    }

    #[test]
    fn wake_op_matches_man_page() {
        // Add 3, and test whether the old value is less than -1.
        let operation = 1 << 28 | 2 << 24 | 3 << 12 | 0xfff;
        assert_eq!(evaluate(operation, (-2_i32).cast_unsigned()), (1, true));
        assert_eq!(evaluate(operation, 0), (3, false));

        // Set bit 4, and test whether the old value equals 0.
        assert_eq!(evaluate(0xa000_4000, 0), (16, true));
    }
}
