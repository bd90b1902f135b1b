//! Threads that wait for another one without a system call: they look at memory over and over.
//!
//! ```text
//!   load ─► compare ─► jump ─┐     the same registers, the same stack: so it goes on
//!     ▲──────────────────────┘     until another thread has written something
//! ```
//!
//! Who goes round like that needs no turn before another thread of the node had one. So it costs no time,
//! and the run is the same wherever it was when that was noticed.

use crate::system::sys::{self, Floats, Registers, StopReason, Tid, Until};

/// How many instructions a way round may have.
const LONGEST: u32 = 8_192;
/// So much of the stack, and below it, is a thread's own.
const STACK: usize = 4_096;
const BELOW: u64 = 128;

/// A way round that a thread cannot leave by itself.
pub(crate) struct Circle {
    place: Snapshot,
    length: u32,
}

/// All that decides what a thread does next, but what others may change.
struct Snapshot {
    registers: Registers,
    floats: Floats,
    stack: Vec<u8>,
}

impl Snapshot {
    fn of(tid: Tid, registers: Registers) -> Snapshot {
        let mut stack = vec![0; STACK];
        sys::read(tid, registers.stack() - BELOW, &mut stack);
        Snapshot {
            registers,
            floats: sys::floats(tid),
            stack,
        }
    }

    /// Whether the thread is there again.
    fn holds(&self, tid: Tid) -> bool {
        let registers = sys::registers(tid);
        registers == self.registers && {
            let now = Snapshot::of(tid, registers);
            now.floats == self.floats && now.stack == self.stack
        }
    }
}

impl Circle {
    /// Follows a thread that stands still, step by step, and finds the way round that it is on. What happened
    /// to it instead, if anything did.
    pub(crate) fn find(tid: Tid) -> Result<Option<Circle>, StopReason> {
        let mut place = Snapshot::of(tid, sys::registers(tid));
        let (mut length, mut longest) = (0, 64);
        while longest <= LONGEST {
            step(tid)?;
            length += 1;
            if place.holds(tid) {
                return Ok(Some(Circle { place, length }));
            }
            if length == longest {
                place = Snapshot::of(tid, sys::registers(tid));
                (length, longest) = (0, 2 * longest);
            }
        }
        Ok(None)
    }

    /// Lets the thread go round once more. Tells whether it is where it was.
    pub(crate) fn closes(&self, tid: Tid) -> Result<bool, StopReason> {
        for _ in 0..self.length {
            step(tid)?;
        }
        Ok(self.place.holds(tid))
    }
}

/// Single-steps a thread and returns whether it soon makes a system call that is not intercepted.
/// Returns any other event of the thread as the error.
pub(crate) fn makes_system_calls(tid: Tid) -> Result<bool, StopReason> {
    for _ in 0..LONGEST {
        if sys::registers(tid).call() >= 0 {
            return Ok(true);
        }
        step(tid)?;
    }
    Ok(false)
}

fn step(tid: Tid) -> Result<(), StopReason> {
    sys::go_on(tid, Until::Step, 0);
    match sys::wait_only(tid) {
        StopReason::Signal(libc::SIGTRAP) => Ok(()),
        event => Err(event),
    }
}
