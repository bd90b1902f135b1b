//! The implementation for aarch64. See the Arm Architecture Reference Manual for A-profile.
//!
//! The kernel treats a system call differently than on x86-64. The result overwrites the first
//! argument. Before a thread stops for a signal or an interrupt, the kernel has already forgotten
//! the call, and has rewound the thread if the call is to be restarted.

pub(crate) mod cpu;
pub(crate) mod debug;
mod exclusive;
mod registers;
pub(crate) mod vdso;

use super::InterruptedCall;
use crate::system::kernel::sys::{self, ERESTARTSYS, Tid};

pub(crate) use debug::set_breakpoint;
pub(crate) use exclusive::step;
pub(crate) use registers::{FpRegisters, Registers, prepare_single_step};

/// The `e_machine` of native programs.
pub(crate) const ELF_MACHINE: u16 = libc::EM_AARCH64;
/// The architecture of native system calls in a seccomp filter, `AUDIT_ARCH_AARCH64`.
pub(crate) const AUDIT_ARCH: u32 = 0xc000_00b7;
/// The first system call number that belongs to another ABI. There is none, because a 64-bit
/// program can use only the native ABI.
pub(crate) const FIRST_FOREIGN_NUMBER: Option<u32> = None;
/// The instruction `svc #0`.
pub(crate) const SYSCALL_INSTRUCTION: [u8; INSTRUCTION_LEN] = SVC.to_le_bytes();
/// The position of `child_tid` among the arguments of `clone`.
pub(crate) const CLONE_CHILD_TID_INDEX: usize = 4;
/// The number of bytes below the stack pointer that a program may be using. The ABI allows none,
/// but Go keeps its frame pointer there.
pub(crate) const RED_ZONE: u64 = 16;
/// `true` if a hardware breakpoint fires again when its thread resumes.
pub(crate) const BREAKPOINT_REPEATS: bool = true;

const INSTRUCTION_LEN: usize = 4;
const SVC: u32 = 0xd400_0001;

/// Returns the instruction at `address`, or `None` if it is not mapped.
fn read_instruction(tid: Tid, address: u64) -> Option<u32> {
    let mut bytes = [0; INSTRUCTION_LEN];
    sys::read(tid, address, &mut bytes).then(|| u32::from_le_bytes(bytes))
}

/// Returns the `count` bits of an instruction that start at bit `lowest`.
fn bits(instruction: u32, lowest: u32, count: u32) -> usize {
    ((instruction >> lowest) & ((1 << count) - 1)) as usize
}

/// Returns `true` if a thread that is being advanced with [`step`] is at a system call. On this
/// architecture, it returns `true` when the call is the next instruction.
pub(crate) fn is_at_system_call(tid: Tid) -> bool {
    read_instruction(tid, sys::registers(tid).instruction_pointer()) == Some(SVC)
}

/// Returns the system call that `PTRACE_INTERRUPT` has interrupted, if the thread was in one.
pub(crate) fn interrupted_call(tid: Tid) -> Option<InterruptedCall> {
    let registers = sys::registers(tid);
    let result = if is_at_system_call(tid) {
        -ERESTARTSYS
    } else if read_instruction(tid, registers.syscall_address()) == Some(SVC) {
        registers.result()
    } else {
        return None;
    };
    Some(InterruptedCall {
        number: registers.requested_syscall(),
        result,
    })
}

/// Makes a thread repeat an [interrupted call](interrupted_call) that has failed with `EINTR`. The
/// error has overwritten the call's `first_argument`.
pub(crate) fn restart_interrupted_call(tid: Tid, first_argument: u64) {
    let mut registers = sys::registers(tid);
    registers.set_syscall_number(registers.requested_syscall());
    registers.set_argument(0, first_argument);
    registers.rewind_syscall();
    sys::set_registers(tid, &registers);
}
