//! Detects spin loops, in which a thread polls memory without making system calls.
//!
//! ```text
//!   load ─► compare ─► jump ─┐     with identical registers and stack, the loop repeats
//!     ▲──────────────────────┘     until another thread writes to memory
//! ```
//!
//! A spinning thread does not need to run again until another thread of its node has run. Parking
//! it costs no virtual time, so the run does not depend on when the loop was detected.

use crate::system::arch::{self, FpRegisters, Registers, Step};
use crate::system::sys::{self, StopReason, Tid};

/// The maximum number of instructions in one iteration of a spin loop.
const MAX_LOOP_LEN: u32 = 8_192;
/// The number of stack bytes to compare, starting at the red zone below the stack pointer.
const STACK_SNAPSHOT_LEN: usize = 4_096;
/// The number of steps after which the search takes its second snapshot.
const INITIAL_SEARCH_LEN: u32 = 64;

/// A loop that a thread cannot leave unless another thread writes to memory.
pub(crate) struct SpinLoop {
    snapshot: Snapshot,
    length: u32,
}

/// The thread-private state that determines what a thread does next.
struct Snapshot {
    registers: Registers,
    fp_registers: Option<FpRegisters>,
    stack: Vec<u8>,
}

impl Snapshot {
    fn capture(tid: Tid, registers: Registers) -> Snapshot {
        let mut stack = vec![0; STACK_SNAPSHOT_LEN];
        sys::read(tid, registers.stack_pointer() - arch::RED_ZONE, &mut stack);
        Snapshot {
            registers,
            fp_registers: sys::fp_registers(tid),
            stack,
        }
    }

    /// Returns `true` if the thread is in the same state again.
    fn matches(&self, tid: Tid) -> bool {
        let registers = sys::registers(tid);
        if registers != self.registers {
            return false;
        }
        let current = Snapshot::capture(tid, registers);
        current.fp_registers == self.fp_registers && current.stack == self.stack
    }
}

impl SpinLoop {
    /// Single-steps a stopped thread to find a spin loop, using Brent's cycle detection algorithm.
    ///
    /// # Errors
    /// Returns the stop reason if the thread stops for any reason other than a single step.
    pub(crate) fn detect(tid: Tid, step: Step) -> Result<Option<SpinLoop>, StopReason> {
        let mut search_len = INITIAL_SEARCH_LEN;
        while search_len <= MAX_LOOP_LEN {
            let snapshot = Snapshot::capture(tid, sys::registers(tid));
            for length in 1..=search_len {
                step()?;
                if snapshot.matches(tid) {
                    return Ok(Some(SpinLoop { snapshot, length }));
                }
            }
            search_len *= 2;
        }
        Ok(None)
    }

    /// Steps through one iteration. Returns `true` if the thread is still in the loop.
    pub(crate) fn is_still_spinning(&self, tid: Tid, step: Step) -> Result<bool, StopReason> {
        for _ in 0..self.length {
            step()?;
        }
        Ok(self.snapshot.matches(tid))
    }
}

/// Single-steps a thread and returns `true` if it soon makes a system call that is not intercepted.
/// Returns any other stop of the thread as the error.
pub(crate) fn makes_system_calls(tid: Tid, step: Step) -> Result<bool, StopReason> {
    for _ in 0..MAX_LOOP_LEN {
        if arch::is_at_system_call(tid) {
            return Ok(true);
        }
        step()?;
    }
    Ok(false)
}
