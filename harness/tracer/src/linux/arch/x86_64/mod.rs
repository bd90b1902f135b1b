//! The implementation for x86-64.

pub(crate) mod cpu;
mod cpuid;
pub(crate) mod debug;
mod faulting;
mod registers;
pub(crate) mod vdso;

use super::{InterruptedCall, Step};
use crate::system::kernel::sys::{self, StopReason, Tid};

pub(crate) use debug::set_breakpoint;
pub(crate) use registers::{FpRegisters, Registers};

/// The `e_machine` of native programs.
pub(crate) const ELF_MACHINE: u16 = libc::EM_X86_64;
/// The architecture of native system calls in a seccomp filter, `AUDIT_ARCH_X86_64`.
pub(crate) const AUDIT_ARCH: u32 = 0xc000_003e;
/// The first system call number that belongs to another ABI, x32.
pub(crate) const FIRST_FOREIGN_NUMBER: Option<u32> = Some(0x4000_0000);
/// The `syscall` instruction.
pub(crate) const SYSCALL_INSTRUCTION: [u8; 2] = [0x0f, 0x05];
/// The position of `child_tid` among the arguments of `clone`.
pub(crate) const CLONE_CHILD_TID_INDEX: usize = 3;
/// The number of bytes below the stack pointer that a program may be using.
pub(crate) const RED_ZONE: u64 = 128;
/// `true` if a hardware breakpoint fires again when its thread resumes. Here, the kernel prevents
/// that with the resume flag.
pub(crate) const BREAKPOINT_REPEATS: bool = false;

/// Does nothing, because a single step needs no preparation.
pub(crate) fn prepare_single_step(_: Tid) {}

/// Advances a stopped thread by one instruction, with `single_step`.
pub(crate) fn step(_: Tid, single_step: Step) -> Result<(), StopReason> {
    single_step()
}

/// Returns `true` if a thread that is being advanced with [`step`] is at a system call. On this
/// architecture, it returns `true` when the last step has executed the call.
pub(crate) fn is_at_system_call(tid: Tid) -> bool {
    sys::registers(tid).syscall_number() >= 0
}

/// Returns the system call that `PTRACE_INTERRUPT` has interrupted, if the thread was in one.
pub(crate) fn interrupted_call(tid: Tid) -> Option<InterruptedCall> {
    let registers = sys::registers(tid);
    let number = registers.syscall_number();
    (number >= 0).then_some(InterruptedCall {
        number,
        result: registers.result(),
    })
}

/// Makes a thread repeat an [interrupted call](interrupted_call) that has failed with `EINTR`.
pub(crate) fn restart_interrupted_call(tid: Tid, _first_argument: u64) {
    let mut registers = sys::registers(tid);
    registers.set_result(-sys::ERESTARTNOHAND);
    sys::set_registers(tid, &registers);
}
