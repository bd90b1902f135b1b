//! Detects spin loops, in which a thread polls memory without making system calls.
//!
//! ```text
//!   load ─► compare ─► jump ─┐     with identical registers and stack, the loop repeats
//!     ▲──────────────────────┘     until another thread writes to memory
//! ```
//!
//! A spinning thread does not need to run again until another thread of its node has run. The
//! scheduler therefore *parks* it until then. That costs no virtual time, and the thread is first
//! stepped to a fixed point of its loop, no matter where it was interrupted. The run therefore does
//! not depend on when the loop was detected, unless the loop itself changes memory.

use std::fs::File;
use std::hash::{BuildHasher as _, Hasher as _};
use std::os::unix::fs::FileExt as _;

use rustc_hash::{FxBuildHasher, FxHasher};

use crate::system::arch::{self, FpRegisters, Registers, Step};
use crate::system::kernel::proc;
use crate::system::kernel::sys::{self, StopReason, Tid};
use crate::system::time::vdso;

/// The maximum number of instructions in one iteration of a spin loop.
pub(super) const MAX_LOOP_LEN: u32 = 8_192;
/// The number of stack bytes to compare, starting at the red zone below the stack pointer.
const STACK_SNAPSHOT_LEN: usize = 4_096;
/// The number of steps after which the search takes its second snapshot.
pub(super) const INITIAL_SEARCH_LEN: u32 = 64;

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

    /// Returns a key by which the states within a loop are compared, so that a thread is always
    /// parked in the same state. The order is arbitrary, but deterministic.
    fn rank(&self) -> (u64, u64) {
        let digest = FxBuildHasher.hash_one((self.registers, &self.stack));
        (self.registers.instruction_pointer(), digest)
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
    /// It finds any loop of up to `max_len` steps, in at most four times as many steps.
    /// Leaves a spinning thread in the state of its loop that has the lowest [rank](Snapshot::rank).
    ///
    /// # Errors
    /// Returns the stop reason if the thread stops for any reason other than a single step.
    pub(crate) fn detect(
        tid: Tid,
        max_len: u32,
        step: Step,
    ) -> Result<Option<SpinLoop>, StopReason> {
        let mut search_len = INITIAL_SEARCH_LEN;
        while search_len <= max_len.next_power_of_two().max(INITIAL_SEARCH_LEN) {
            let snapshot = Snapshot::capture(tid, sys::registers(tid));
            for length in 1..=search_len {
                step()?;
                if snapshot.matches(tid) {
                    return SpinLoop::align(tid, length, step).map(Some);
                }
            }
            search_len *= 2;
        }
        Ok(None)
    }

    /// Moves a thread that is in a loop of `length` steps to the state with the lowest rank.
    fn align(tid: Tid, length: u32, step: Step) -> Result<SpinLoop, StopReason> {
        let mut ranks = Vec::new();
        for _ in 0..length {
            ranks.push(Snapshot::capture(tid, sys::registers(tid)).rank());
            step()?;
        }

        let lowest = (0..ranks.len()).min_by_key(|&index| ranks[index]);
        for _ in 0..lowest.unwrap_or(0) {
            step()?;
        }
        let snapshot = Snapshot::capture(tid, sys::registers(tid));
        Ok(SpinLoop { snapshot, length })
    }

    /// Returns the number of steps in one iteration.
    pub(super) fn length(&self) -> u32 {
        self.length
    }

    /// Returns the address of the instruction at which the thread is parked.
    pub(crate) fn address(&self) -> u64 {
        self.snapshot.registers.instruction_pointer()
    }

    /// Steps through one iteration. Returns `true` if that has changed the memory of the process, as
    /// a loop does that counts its iterations.
    pub(crate) fn changes_memory(&self, tid: Tid, step: Step) -> Result<bool, StopReason> {
        let before = memory_digest(tid);
        self.is_still_spinning(tid, step)?;
        Ok(before.is_none() || before != memory_digest(tid))
    }

    /// Steps through one iteration. Returns `true` if the thread is still in the loop.
    pub(crate) fn is_still_spinning(&self, tid: Tid, step: Step) -> Result<bool, StopReason> {
        for _ in 0..self.length {
            step()?;
        }
        Ok(self.snapshot.matches(tid))
    }
}

/// Returns a hash of the writable memory of a thread other than its clock page, or `None` if the
/// memory cannot be inspected.
///
/// Runtimes reserve far more memory than they use, so the pages that were never touched are skipped.
/// See proc_pid_pagemap(5).
pub(super) fn memory_digest(tid: Tid) -> Option<u64> {
    const ENTRY_LEN: u64 = 8;
    const PAGES_PER_READ: u64 = 8_192;
    const PRESENT_OR_SWAPPED: u64 = 0b11 << 62;

    let pagemap = File::open(format!("/proc/{tid}/pagemap")).ok()?;
    let page_size = sys::page_size();
    let mut contents = vec![0; page_size as usize];
    let mut hasher = FxHasher::default();

    for mapping in proc::mappings(tid)
        .iter()
        .filter(|mapping| mapping.is_writable && !mapping.range.contains(&vdso::DATA_ADDRESS))
    {
        let pages = mapping.range.start / page_size..mapping.range.end / page_size;
        for first in pages.clone().step_by(PAGES_PER_READ as usize) {
            let count = PAGES_PER_READ.min(pages.end - first);
            let mut entries = vec![0; (count * ENTRY_LEN) as usize];
            pagemap
                .read_exact_at(&mut entries, first * ENTRY_LEN)
                .ok()?;

            for (page, entry) in (first..).zip(entries.as_chunks().0) {
                let is_used = u64::from_ne_bytes(*entry) & PRESENT_OR_SWAPPED != 0;
                if is_used && sys::read(tid, page * page_size, &mut contents) {
                    hasher.write(&contents);
                }
            }
        }
    }
    Some(hasher.finish())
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
