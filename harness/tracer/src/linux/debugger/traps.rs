//! Inserts and removes gdb's breakpoints and watchpoints. Like the stops that they cause, they are
//! called *traps*.
//!
//! They are inserted when a thread is resumed, and removed whenever gdb takes over. gdb thus reads
//! unmodified code, and its traps reach new threads, forked processes and later incarnations.

use std::collections::{BTreeMap, BTreeSet};

use gdbstub::target::ext::breakpoints::WatchKind;

use super::target::StoppedThread;
use crate::system::arch::debug::{self, BREAKPOINT};
use crate::system::calls::call::ThreadId;
use crate::system::kernel::proc;
use crate::system::kernel::sys::{self, Tid};
use crate::system::scheduler::thread::{Thread, Threads};

/// The bytes that a breakpoint replaces.
type Code = [u8; BREAKPOINT.len()];

/// A stop that the debugger has caused.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Trap {
    /// The thread is at a breakpoint, before the instruction.
    Breakpoint,
    /// The thread accesses watched memory. `None` if the watchpoint was removed since.
    Watchpoint(Option<Watchpoint>),
    /// The thread has executed an instruction, or entered a signal handler.
    Step,
    /// The thread has returned from a system call during a single step.
    SyscallStep,
    /// The thread was interrupted on behalf of gdb.
    Interrupt,
}

/// An aligned range of 1, 2, 4 or 8 bytes that the CPU watches.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Watchpoint {
    pub(crate) address: u64,
    pub(crate) length: u64,
    pub(crate) kind: WatchKind,
}

impl Watchpoint {
    /// Splits a range into at most `limit` watchpoints. Returns `None` if the CPU cannot watch it.
    pub(super) fn split(
        start: u64,
        length: u64,
        kind: WatchKind,
        limit: usize,
    ) -> Option<Vec<Watchpoint>> {
        let end = start.checked_add(length)?;
        let mut watchpoints = Vec::new();
        let mut address = start;
        while address < end {
            if watchpoints.len() == limit {
                return None;
            }
            let length = [8, 4, 2, 1]
                .into_iter()
                .find(|&length| address.is_multiple_of(length) && length <= end - address)?;
            watchpoints.push(Watchpoint {
                address,
                length,
                kind,
            });
            address += length;
        }
        debug::can_watch(kind).then_some(watchpoints)
    }
}

/// The traps that gdb has asked for.
#[derive(Default)]
pub(super) struct WantedTraps {
    pub(super) breakpoints: BTreeSet<u64>,
    pub(super) watchpoints: Vec<Watchpoint>,
}

/// The traps that are in place.
#[derive(Default)]
pub(super) struct Traps {
    /// The address spaces of the debugged program, each with the original code at its breakpoints.
    spaces: BTreeMap<u64, BTreeMap<u64, Code>>,
    /// Every address that has had a breakpoint. Its SIGTRAP can arrive after it has been removed.
    known_addresses: BTreeSet<u64>,
    watching: BTreeMap<ThreadId, DebugRegisters>,
}

/// The contents of the debug registers of a thread.
#[derive(PartialEq, Eq)]
struct DebugRegisters {
    watchpoints: Vec<Watchpoint>,
    /// The hardware breakpoint of the *explorer*, which preempts threads at random to find races.
    /// Changing it disables the watchpoints on x86-64.
    explorer_breakpoint: Option<u64>,
}

impl Traps {
    /// Adds the address space of `thread` to the debugged program.
    pub(super) fn cover(&mut self, thread: &Thread) {
        self.spaces.entry(thread.space).or_default();
    }

    /// Returns `true` if `thread` runs the debugged program.
    pub(super) fn covers(&self, thread: &Thread) -> bool {
        self.covers_space(thread.space)
    }

    pub(super) fn covers_space(&self, space: u64) -> bool {
        self.spaces.contains_key(&space)
    }

    /// Records that the address space `copy` has inherited the breakpoints of `space`.
    pub(super) fn fork(&mut self, space: u64, copy: u64) {
        if let Some(inserted) = self.spaces.get(&space) {
            self.spaces.insert(copy, inserted.clone());
        }
    }

    /// Records that `execve` has cleared the debug registers of a thread.
    pub(super) fn forget_thread(&mut self, id: ThreadId) {
        self.watching.remove(&id);
    }

    /// Inserts the traps that a stopped thread of the program lacks.
    pub(super) fn insert(&mut self, id: ThreadId, thread: &Thread, wanted: &WantedTraps) {
        self.insert_breakpoints(thread, &wanted.breakpoints);
        if wanted.watchpoints.is_empty() {
            return;
        }

        let registers = DebugRegisters {
            watchpoints: wanted.watchpoints.clone(),
            explorer_breakpoint: thread.breakpoint,
        };
        if self.watching.get(&id) != Some(&registers) {
            debug::set_watchpoints(thread.tid, &wanted.watchpoints);
            self.watching.insert(id, registers);
        }
    }

    /// Writes a breakpoint to each of `addresses` that is mapped as code in the address space of
    /// `thread` and has none yet. Saves the original instructions.
    fn insert_breakpoints(&mut self, thread: &Thread, addresses: &BTreeSet<u64>) {
        let inserted = self.spaces.entry(thread.space).or_default();
        // All breakpoints are removed before gdb can change `addresses`, so `inserted` is a subset
        // of `addresses`. Equal sizes mean that no breakpoint is missing.
        if inserted.len() == addresses.len() {
            return;
        }

        // Patch only addresses that are mapped as code. A new incarnation may not have loaded its
        // libraries yet, and may have data at their addresses.
        let mut code = proc::mappings(thread.tid);
        code.retain(|mapping| mapping.is_executable && !mapping.is_shared);

        for &address in addresses {
            if !code.iter().any(|mapping| mapping.range.contains(&address)) {
                continue;
            }
            // Skip an address that already has a breakpoint, whether it is ours or the program's
            // own.
            if let Some(original) = read_code(thread.tid, address)
                && original != BREAKPOINT
            {
                sys::patch(thread.tid, address, &BREAKPOINT);
                inserted.insert(address, original);
                self.known_addresses.insert(address);
            }
        }
    }

    /// Removes the breakpoint at `address`, if there is one, until the thread is resumed.
    pub(super) fn lift(&mut self, thread: &Thread, address: u64) {
        if let Some(inserted) = self.spaces.get_mut(&thread.space)
            && let Some(original) = inserted.remove(&address)
        {
            restore_code(thread.tid, address, original);
        }
    }

    /// Removes all traps from the `stopped` threads.
    pub(super) fn remove_all(&mut self, threads: &Threads, stopped: &[StoppedThread]) {
        for &StoppedThread { id, tid } in stopped {
            let inserted = self.spaces.entry(threads[id].space).or_default();
            for (address, original) in std::mem::take(inserted) {
                restore_code(tid, address, original);
            }
            if self.watching.remove(&id).is_some() {
                debug::set_watchpoints(tid, &[]);
            }
        }
    }

    /// Returns the trap that has raised the SIGTRAP at which a thread is stopped, or `None` if the
    /// signal is the program's or the explorer's. If the thread has hit a breakpoint, this moves it
    /// back to the breakpoint's address.
    pub(super) fn identify(&self, id: ThreadId, thread: &Thread) -> Option<Trap> {
        let signal = sys::signal_info(thread.tid)?;

        if signal.si_code == debug::BREAKPOINT_CODE
            && self
                .known_addresses
                .contains(&debug::breakpoint_address(thread.tid))
        {
            debug::rewind_breakpoint(thread.tid, thread.breakpoint);
            return Some(Trap::Breakpoint);
        }

        let registers = self.watching.get(&id);
        let watchpoints = registers.map_or(&[][..], |registers| &registers.watchpoints);
        if let Some(index) = debug::triggered_watchpoint(thread.tid, &signal, watchpoints) {
            return Some(Trap::Watchpoint(watchpoints.get(index).copied()));
        }

        match signal.si_code {
            _ if debug::is_syscall_step(&signal) => Some(Trap::SyscallStep),
            // A step into a signal handler has the code `TRAP_UNK`.
            libc::TRAP_TRACE | libc::TRAP_UNK => Some(Trap::Step),
            _ => None,
        }
    }
}

fn read_code(tid: Tid, address: u64) -> Option<Code> {
    let mut code = Code::default();
    sys::read(tid, address, &mut code).then_some(code)
}

/// Removes a breakpoint, unless its code has been replaced or unmapped since.
fn restore_code(tid: Tid, address: u64, original: Code) {
    if read_code(tid, address) == Some(BREAKPOINT) {
        sys::patch(tid, address, &original);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lengths(start: u64, length: u64) -> Option<Vec<u64>> {
        let watchpoints = Watchpoint::split(start, length, WatchKind::Write, 3)?;
        Some(
            watchpoints
                .iter()
                .map(|watchpoint| watchpoint.length)
                .collect(),
        )
    }

    #[test]
    fn watched_range_is_split_into_aligned_parts() {
        assert_eq!(lengths(0x1000, 8), Some(vec![8]));
        assert_eq!(lengths(0x1002, 8), Some(vec![2, 4, 2]));
        assert_eq!(lengths(0x1000, 32), None);
        assert_eq!(lengths(u64::MAX, 2), None);
    }
}
