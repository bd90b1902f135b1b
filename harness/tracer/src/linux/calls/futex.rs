//! Futexes: on what threads wait for each other.

use super::*;
use crate::system::futexes::{ANY, FutexKey};
use crate::system::proc;
use crate::system::thread::Wait;

const WAITERS: u32 = 0x8000_0000;
const OWNER: u32 = 0x3fff_ffff;

pub(super) fn futex(tracer: &mut Tracer, call: &Call) -> CallAction {
    let operation = call.number(1);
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
    // A time-out, where the operation has one.
    let until = |tracer: &Tracer, relative: bool| match (call.argument(3), &tracer.nodes[call.node])
    {
        (0, _) => NEVER,
        (time, node) if relative => node.clock.after(call.timespec(time)),
        (time, _) => at(clock, call.timespec(time)),
    };
    let result = match operation & FUTEX_CMD_MASK {
        command @ (FUTEX_WAIT | FUTEX_WAIT_BITSET) => {
            match call.word(address) {
                None => return fail(EFAULT),
                Some(word) if word != call.argument(2) as u32 => return fail(EAGAIN),
                Some(_) => {}
            }
            let plain = command == FUTEX_WAIT;
            let until = until(tracer, plain);
            let mask = if plain { ANY } else { call.argument(5) as u32 };
            tracer.futexes.wait(key, call.thread, mask);
            return CallAction::Wait(Wait::Futex, until);
        }
        FUTEX_WAKE => tracer.wake(key, count, ANY),
        FUTEX_WAKE_BITSET => tracer.wake(key, count, call.argument(5) as u32),
        command @ (FUTEX_REQUEUE | FUTEX_CMP_REQUEUE) => {
            if command == FUTEX_CMP_REQUEUE && call.word(address) != Some(call.argument(5) as u32) {
                return fail(EAGAIN);
            }
            let target = tracer.futex_key(call.thread, call.argument(4), private);
            let woken = tracer.wake(key, count, ANY);
            let moved = tracer
                .futexes
                .requeue(key, target, call.argument(3) as i32 as usize);
            woken + if command == FUTEX_REQUEUE { 0 } else { moved }
        }
        FUTEX_WAKE_OP => {
            let target = call.argument(4);
            let Some(old) = call.word(target) else {
                return fail(EFAULT);
            };
            let (new, holds) = wake_op(call.argument(5) as u32, old);
            call.write(target, &new.to_le_bytes());
            let woken = tracer.wake(key, count, ANY);
            let target = tracer.futex_key(call.thread, target, private);
            let count = call.argument(3) as i32 as usize;
            woken
                + if holds {
                    tracer.wake(target, count, ANY)
                } else {
                    0
                }
        }
        command @ (FUTEX_LOCK_PI | FUTEX_LOCK_PI2 | FUTEX_TRYLOCK_PI) => {
            let Some(word) = call.word(address) else {
                return fail(EFAULT);
            };
            let own = proc::own_number(call.tid).cast_unsigned();
            match word & OWNER {
                0 => call.write(address, &(word | own).to_le_bytes()),
                owner if owner == own => return fail(EDEADLK),
                _ if command == FUTEX_TRYLOCK_PI => return fail(EAGAIN),
                _ => {
                    call.write(address, &(word | WAITERS).to_le_bytes());
                    let until = until(tracer, false);
                    tracer.futexes.wait(key, call.thread, ANY);
                    return CallAction::Wait(Wait::Futex, until);
                }
            }
            0
        }
        FUTEX_UNLOCK_PI => {
            // Whoever waited longest is the owner before it runs.
            let next = tracer.futexes.wake(key, 1, ANY).first().copied();
            let owner = next.map_or(0, |next| {
                proc::own_number(tracer.threads[&next].tid).cast_unsigned() | WAITERS
            });
            call.write(address, &owner.to_le_bytes());
            if let Some(next) = next {
                tracer.finish(next, 0);
            }
            0
        }
        // Old glibcs alone ask for the rest, and do without.
        _ => return fail(ENOSYS),
    };
    CallAction::Return(result as i64)
}

fn fail(error: i32) -> CallAction {
    CallAction::Return(-i64::from(error))
}

/// What FUTEX_WAKE_OP makes of a word, and whether its comparison holds for the old value.
fn wake_op(operation: u32, old: u32) -> (u32, bool) {
    // Twelve bits each, with a sign.
    let [argument, other] = [operation << 8, operation << 20].map(|bits| bits.cast_signed() >> 20);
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
    let holds = match operation >> 24 & 15 {
        0 => old == other,
        1 => old != other,
        2 => old < other,
        3 => old <= other,
        4 => old > other,
        _ => old >= other,
    };
    (new, holds)
}

impl Tracer {
    /// Which futex an address means.
    pub(crate) fn futex_key(&self, thread: ThreadId, address: u64, private: bool) -> FutexKey {
        let thread = &self.threads[&thread];
        let shared = if private {
            None
        } else {
            proc::shared_file(thread.tid, address)
        };
        match shared {
            Some((file, place)) => FutexKey::Shared(file, place),
            None => FutexKey::Private(thread.space, address),
        }
    }

    /// Wakes threads that wait for a futex. Tells how many.
    pub(crate) fn wake(&mut self, key: FutexKey, count: usize, mask: u32) -> usize {
        let woken = self.futexes.wake(key, count, mask);
        for &thread in &woken {
            self.finish(thread, 0);
        }
        woken.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wake_op_computes_and_compares_as_the_manual_says() {
        // Add 3, compare the old value with -1: less than.
        let operation = 1 << 28 | 2 << 24 | 3 << 12 | 0xfff;
        assert_eq!(wake_op(operation, (-2_i32).cast_unsigned()), (1, true));
        assert_eq!(wake_op(operation, 0), (3, false));
        // Set bit 4, compare with 0: equal.
        assert_eq!(wake_op(0xa000_4000, 0), (16, true));
    }
}
