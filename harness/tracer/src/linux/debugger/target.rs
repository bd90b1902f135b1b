//! Answers gdb's requests about the stopped program, by implementing the `Target` trait of
//! `gdbstub`.

use std::convert::Infallible;
use std::num::NonZeroUsize;

use gdbstub::common::{Signal, Tid as GdbThreadId};
use gdbstub::target::ext::auxv::{Auxv, AuxvOps};
use gdbstub::target::ext::base::BaseOps;
use gdbstub::target::ext::base::multithread::{
    MultiThreadBase, MultiThreadResume, MultiThreadResumeOps, MultiThreadSchedulerLocking,
    MultiThreadSchedulerLockingOps, MultiThreadSingleStep, MultiThreadSingleStepOps,
};
use gdbstub::target::ext::breakpoints::{
    Breakpoints, BreakpointsOps, HwWatchpoint, HwWatchpointOps, SwBreakpoint, SwBreakpointOps,
    WatchKind,
};
use gdbstub::target::ext::host_io::HostIoOps;
use gdbstub::target::ext::monitor_cmd::{ConsoleOutput, MonitorCmd, MonitorCmdOps, outputln};
use gdbstub::target::ext::thread_extra_info::{ThreadExtraInfo, ThreadExtraInfoOps};
use gdbstub::target::{Target, TargetError, TargetResult};
use swelkie_protocol::Time;

use super::files::OpenFiles;
use super::traps::{WantedTraps, Watchpoint};
use crate::system::arch::debug;
use crate::system::calls::call::ThreadId;
use crate::system::kernel::proc;
use crate::system::kernel::sys::{self, MIN_PAGE_SIZE, Tid};

/// The error for any request to write memory or registers, which would change the execution.
const READ_ONLY: TargetError<Infallible> = TargetError::Errno(libc::EPERM as u8);

#[derive(Clone, Copy)]
pub(super) struct StoppedThread {
    pub(super) id: ThreadId,
    pub(super) tid: Tid,
}

/// The way in which gdb has resumed the program.
#[derive(Default)]
pub(super) struct Resumption {
    /// The threads that gdb has named.
    pub(super) threads: Vec<ThreadId>,
    /// `true` if gdb believes that no other threads run.
    pub(super) is_locked: bool,
    pub(super) step: Option<Step>,
}

/// A request to execute one instruction, whenever the scheduler next runs the thread.
#[derive(Clone, Copy)]
pub(super) struct Step {
    pub(super) thread: ThreadId,
    /// The address of the instruction.
    address: u64,
    /// `true` if the thread has stopped since the request, at a point where it has no system call
    /// left to finish.
    pub(super) has_left_kernel: bool,
}

impl Step {
    pub(super) fn has_moved(&self, tid: Tid) -> bool {
        sys::registers(tid).instruction_pointer() != self.address
    }
}

/// The state that gdb inspects and changes.
pub(super) struct Debuggee {
    /// The threads at the last stop. Never empty.
    pub(super) threads: Vec<StoppedThread>,
    pub(super) now: Time,
    pub(super) traps: WantedTraps,
    pub(super) resumption: Resumption,
    /// `true` if gdb has asked for a stop that has not been reported yet.
    pub(super) is_interrupted: bool,
    pub(super) files: OpenFiles,
}

impl Debuggee {
    pub(super) fn new(threads: Vec<StoppedThread>, now: Time) -> Debuggee {
        Debuggee {
            threads,
            now,
            traps: WantedTraps::default(),
            resumption: Resumption::default(),
            is_interrupted: false,
            files: OpenFiles::default(),
        }
    }

    /// Returns a thread through which to inspect the process as a whole.
    pub(super) fn any_tid(&self) -> Tid {
        self.threads[0].tid
    }

    fn find(&self, id: GdbThreadId) -> Option<StoppedThread> {
        self.threads
            .iter()
            .copied()
            .find(|thread| gdb_thread_id(thread.id) == id)
    }
}

/// Returns gdb's identifier of a thread, which is the same in every replay.
pub(super) fn gdb_thread_id(id: ThreadId) -> GdbThreadId {
    NonZeroUsize::new(id as usize).expect("thread identifiers start at 1")
}

/// Copies as much of `source` as fits, and returns the number of bytes.
fn copy_prefix(source: &[u8], buffer: &mut [u8]) -> usize {
    let length = source.len().min(buffer.len());
    buffer[..length].copy_from_slice(&source[..length]);
    length
}

impl Target for Debuggee {
    type Arch = debug::Arch;
    type Error = Infallible;

    fn base_ops(&mut self) -> BaseOps<'_, Self::Arch, Self::Error> {
        BaseOps::MultiThread(self)
    }

    fn support_breakpoints(&mut self) -> Option<BreakpointsOps<'_, Self>> {
        Some(self)
    }

    fn support_auxv(&mut self) -> Option<AuxvOps<'_, Self>> {
        Some(self)
    }

    fn support_host_io(&mut self) -> Option<HostIoOps<'_, Self>> {
        Some(self)
    }

    fn support_monitor_cmd(&mut self) -> Option<MonitorCmdOps<'_, Self>> {
        Some(self)
    }
}

impl MultiThreadBase for Debuggee {
    fn read_registers(
        &mut self,
        registers: &mut debug::GdbRegisters,
        id: GdbThreadId,
    ) -> TargetResult<(), Self> {
        let thread = self.find(id).ok_or(TargetError::NonFatal)?;
        *registers = debug::gdb_registers(thread.tid).ok_or(TargetError::NonFatal)?;
        Ok(())
    }

    fn write_registers(
        &mut self,
        _: &debug::GdbRegisters,
        _: GdbThreadId,
    ) -> TargetResult<(), Self> {
        Err(READ_ONLY)
    }

    fn read_addrs(
        &mut self,
        address: u64,
        buffer: &mut [u8],
        id: GdbThreadId,
    ) -> TargetResult<usize, Self> {
        // gdb may name a thread of an earlier incarnation.
        let tid = self.find(id).map_or(self.any_tid(), |thread| thread.tid);
        if sys::read(tid, address, buffer) {
            return Ok(buffer.len());
        }

        // The range may extend into a page that is not mapped.
        let rest_of_page = (MIN_PAGE_SIZE - address % MIN_PAGE_SIZE) as usize;
        if rest_of_page < buffer.len() && sys::read(tid, address, &mut buffer[..rest_of_page]) {
            return Ok(rest_of_page);
        }
        Err(TargetError::Errno(libc::EFAULT as u8))
    }

    fn write_addrs(&mut self, _: u64, _: &[u8], _: GdbThreadId) -> TargetResult<(), Self> {
        Err(READ_ONLY)
    }

    fn list_active_threads(&mut self, list: &mut dyn FnMut(GdbThreadId)) -> Result<(), Infallible> {
        for thread in &self.threads {
            list(gdb_thread_id(thread.id));
        }
        Ok(())
    }

    fn support_resume(&mut self) -> Option<MultiThreadResumeOps<'_, Self>> {
        Some(self)
    }

    fn support_thread_extra_info(&mut self) -> Option<ThreadExtraInfoOps<'_, Self>> {
        Some(self)
    }
}

// The signal that gdb passes is ignored. A thread receives exactly the signals of the recorded run.
impl MultiThreadResume for Debuggee {
    fn resume(&mut self) -> Result<(), Infallible> {
        Ok(())
    }

    fn clear_resume_actions(&mut self) -> Result<(), Infallible> {
        self.resumption = Resumption::default();
        Ok(())
    }

    fn set_resume_action_continue(
        &mut self,
        id: GdbThreadId,
        _: Option<Signal>,
    ) -> Result<(), Infallible> {
        if let Some(thread) = self.find(id) {
            self.resumption.threads.push(thread.id);
        }
        Ok(())
    }

    fn support_single_step(&mut self) -> Option<MultiThreadSingleStepOps<'_, Self>> {
        Some(self)
    }

    fn support_scheduler_locking(&mut self) -> Option<MultiThreadSchedulerLockingOps<'_, Self>> {
        Some(self)
    }
}

impl MultiThreadSingleStep for Debuggee {
    fn set_resume_action_step(
        &mut self,
        id: GdbThreadId,
        _: Option<Signal>,
    ) -> Result<(), Infallible> {
        if let Some(thread) = self.find(id) {
            self.resumption.threads.push(thread.id);
            self.resumption.step = Some(Step {
                thread: thread.id,
                address: sys::registers(thread.tid).instruction_pointer(),
                has_left_kernel: false,
            });
        }
        Ok(())
    }
}

impl MultiThreadSchedulerLocking for Debuggee {
    fn set_resume_action_scheduler_lock(&mut self) -> Result<(), Infallible> {
        self.resumption.is_locked = true;
        Ok(())
    }
}

impl ThreadExtraInfo for Debuggee {
    fn thread_extra_info(&self, id: GdbThreadId, buffer: &mut [u8]) -> Result<usize, Infallible> {
        let Some(thread) = self.find(id) else {
            return Ok(0);
        };
        // Escape the name, because the node chooses it and gdb prints it verbatim.
        let name = proc::thread_name(thread.tid).escape_debug().to_string();
        Ok(copy_prefix(name.as_bytes(), buffer))
    }
}

impl Breakpoints for Debuggee {
    fn support_sw_breakpoint(&mut self) -> Option<SwBreakpointOps<'_, Self>> {
        Some(self)
    }

    fn support_hw_watchpoint(&mut self) -> Option<HwWatchpointOps<'_, Self>> {
        Some(self)
    }
}

impl SwBreakpoint for Debuggee {
    fn add_sw_breakpoint(&mut self, address: u64, _kind: usize) -> TargetResult<bool, Self> {
        self.traps.breakpoints.insert(address);
        Ok(true)
    }

    fn remove_sw_breakpoint(&mut self, address: u64, _kind: usize) -> TargetResult<bool, Self> {
        self.traps.breakpoints.remove(&address);
        Ok(true)
    }
}

impl HwWatchpoint for Debuggee {
    fn add_hw_watchpoint(
        &mut self,
        address: u64,
        length: u64,
        kind: WatchKind,
    ) -> TargetResult<bool, Self> {
        let capacity = debug::watchpoint_count(self.any_tid());
        let free = capacity.saturating_sub(self.traps.watchpoints.len());
        let Some(parts) = Watchpoint::split(address, length, kind, free) else {
            return Ok(false);
        };
        self.traps.watchpoints.extend(parts);
        Ok(true)
    }

    fn remove_hw_watchpoint(
        &mut self,
        address: u64,
        length: u64,
        kind: WatchKind,
    ) -> TargetResult<bool, Self> {
        // Two watched ranges can share a part, so remove each part only once.
        let watchpoints = &mut self.traps.watchpoints;
        let parts = Watchpoint::split(address, length, kind, watchpoints.len());
        for part in parts.unwrap_or_default() {
            if let Some(index) = watchpoints.iter().position(|&other| other == part) {
                watchpoints.remove(index);
            }
        }
        Ok(true)
    }
}

// gdb finds the load address of a position-independent executable, and from there the shared
// libraries, through the auxiliary vector.
impl Auxv for Debuggee {
    fn get_auxv(&self, offset: u64, length: usize, buffer: &mut [u8]) -> TargetResult<usize, Self> {
        let auxv = proc::auxiliary_vector(self.any_tid());
        let rest = auxv.get(offset as usize..).unwrap_or_default();
        let length = length.min(buffer.len());
        Ok(copy_prefix(rest, &mut buffer[..length]))
    }
}

impl MonitorCmd for Debuggee {
    fn handle_monitor_cmd(
        &mut self,
        command: &[u8],
        mut out: ConsoleOutput<'_>,
    ) -> Result<(), Infallible> {
        match command {
            b"time" => outputln!(out, "{}", self.now),
            _ => outputln!(
                out,
                "The only command is `monitor time`, which prints the time in the run."
            ),
        }
        Ok(())
    }
}
