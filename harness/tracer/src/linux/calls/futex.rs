//! Emulation of futex(2).

use super::*;
use crate::system::futexes::{FutexKey, MATCH_ANY};
use crate::system::proc;
use crate::system::thread::Wait;

const WAITERS_BIT: u32 = 0x8000_0000;
const OWNER_MASK: u32 = 0x3fff_ffff;

pub(super) fn futex(tracer: &mut Tracer, call: &Call) -> CallAction {
    let operation = call.int_argument(1);
    let private = operation & FUTEX_PRIVATE_FLAG != 0;
    let wall = operation & FUTEX_CLOCK_REALTIME != 0 || operation & FUTEX_CMD_MASK == FUTEX_LOCK_PI;
    let clock = if wall {
        CLOCK_REALTIME
    } else {
        CLOCK_MONOTONIC
    };
    let address = call.argument(0);
    let key = tracer.futex_key(call.thread, address, private);
    let count = call.argument(2) as i32 as usize;
    // The deadline, for operations that take a timeout.
    let deadline =
        |tracer: &Tracer, relative: bool| match (call.argument(3), &tracer.nodes[call.node]) {
            (0, _) => NEVER,
            (time, node) if relative => node.clock.after(call.read_timespec(time)),
            (time, _) => absolute_deadline(clock, call.read_timespec(time)),
        };
    let result = match operation & FUTEX_CMD_MASK {
        command @ (FUTEX_WAIT | FUTEX_WAIT_BITSET) => {
            match call.read_u32(address) {
                None => return fail(EFAULT),
                Some(word) if word != call.argument(2) as u32 => return fail(EAGAIN),
                Some(_) => {}
            }
            let is_plain_wait = command == FUTEX_WAIT;
            let deadline = deadline(tracer, is_plain_wait);
            let mask = if is_plain_wait {
                MATCH_ANY
            } else {
                call.argument(5) as u32
            };
            tracer.futexes.wait(key, call.thread, mask);
            return CallAction::Wait(Wait::Futex, deadline);
        }
        FUTEX_WAKE => tracer.wake_futex(key, count, MATCH_ANY),
        FUTEX_WAKE_BITSET => tracer.wake_futex(key, count, call.argument(5) as u32),
        command @ (FUTEX_REQUEUE | FUTEX_CMP_REQUEUE) => {
            if command == FUTEX_CMP_REQUEUE
                && call.read_u32(address) != Some(call.argument(5) as u32)
            {
                return fail(EAGAIN);
            }
            let target = tracer.futex_key(call.thread, call.argument(4), private);
            let woken = tracer.wake_futex(key, count, MATCH_ANY);
            let moved = tracer
                .futexes
                .requeue(key, target, call.argument(3) as i32 as usize);
            woken + if command == FUTEX_REQUEUE { 0 } else { moved }
        }
        FUTEX_WAKE_OP => {
            let target = call.argument(4);
            let Some(old) = call.read_u32(target) else {
                return fail(EFAULT);
            };
            let (new, matches) = wake_op(call.argument(5) as u32, old);
            call.write(target, &new.to_le_bytes());
            let woken = tracer.wake_futex(key, count, MATCH_ANY);
            let target = tracer.futex_key(call.thread, target, private);
            let count = call.argument(3) as i32 as usize;
            woken
                + if matches {
                    tracer.wake_futex(target, count, MATCH_ANY)
                } else {
                    0
                }
        }
        command @ (FUTEX_LOCK_PI | FUTEX_LOCK_PI2 | FUTEX_TRYLOCK_PI) => {
            let Some(word) = call.read_u32(address) else {
                return fail(EFAULT);
            };
            let caller_tid = proc::namespace_tid(call.tid).cast_unsigned();
            match word & OWNER_MASK {
                0 => call.write(address, &(word | caller_tid).to_le_bytes()),
                owner if owner == caller_tid => return fail(EDEADLK),
                _ if command == FUTEX_TRYLOCK_PI => return fail(EAGAIN),
                _ => {
                    call.write(address, &(word | WAITERS_BIT).to_le_bytes());
                    let deadline = deadline(tracer, false);
                    tracer.futexes.wait(key, call.thread, MATCH_ANY);
                    return CallAction::Wait(Wait::Futex, deadline);
                }
            }
            0
        }
        FUTEX_UNLOCK_PI => {
            // Transfer ownership to the longest waiter before that thread runs.
            let next = tracer.futexes.wake(key, 1, MATCH_ANY).first().copied();
            let owner = next.map_or(0, |next| {
                proc::namespace_tid(tracer.threads[&next].tid).cast_unsigned() | WAITERS_BIT
            });
            call.write(address, &owner.to_le_bytes());
            if let Some(next) = next {
                tracer.complete_syscall(next, 0);
            }
            0
        }
        // Only old versions of glibc use the other operations, and they have fallbacks.
        _ => return refused::refuse(tracer, call),
    };
    CallAction::Return(result as i64)
}

fn fail(error: i32) -> CallAction {
    CallAction::Return(-i64::from(error))
}

/// Evaluates a `FUTEX_WAKE_OP` operation. Returns the new value and the comparison's result.
fn wake_op(operation: u32, old: u32) -> (u32, bool) {
    // `oparg` and `cmparg` are signed 12-bit fields.
    let [argument, comparand] =
        [operation << 8, operation << 20].map(|bits| bits.cast_signed() >> 20);
    let shifted = operation >> 31 != 0;
    let argument = if shifted {
        1 << (argument & 31)
    } else {
        argument.cast_unsigned()
    };
    let new = match operation >> 28 & 7 {
        0 => argument,
        1 => old.wrapping_add(argument),
        2 => old | argument,
        3 => old & !argument,
        _ => old ^ argument,
    };
    let old = old.cast_signed();
    let matches = match operation >> 24 & 15 {
        0 => old == comparand,
        1 => old != comparand,
        2 => old < comparand,
        3 => old <= comparand,
        4 => old > comparand,
        _ => old >= comparand,
    };
    (new, matches)
}

impl Tracer {
    /// Returns the key that identifies the futex at `address`.
    pub(crate) fn futex_key(&self, thread: ThreadId, address: u64, private: bool) -> FutexKey {
        let thread = &self.threads[&thread];
        let shared = if private {
            None
        } else {
            proc::shared_mapping(thread.tid, address)
        };
        match shared {
            Some((inode, offset)) => FutexKey::Shared(inode, offset),
            None => FutexKey::Private(thread.space, address),
        }
    }

    /// Wakes up to `count` waiters of a futex and returns the number of threads woken.
    pub(crate) fn wake_futex(&mut self, key: FutexKey, count: usize, mask: u32) -> usize {
        let woken = self.futexes.wake(key, count, mask);
        for &thread in &woken {
            self.complete_syscall(thread, 0);
        }
        woken.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wake_op_matches_man_page() {
        // Add 3, and test whether the old value is less than -1.
        let operation = 1 << 28 | 2 << 24 | 3 << 12 | 0xfff;
        assert_eq!(wake_op(operation, (-2_i32).cast_unsigned()), (1, true));
        assert_eq!(wake_op(operation, 0), (3, false));
        // Set bit 4, and test whether the old value equals 0.
        assert_eq!(wake_op(0xa000_4000, 0), (16, true));
    }
}
