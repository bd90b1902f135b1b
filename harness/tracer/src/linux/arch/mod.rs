//! Everything that depends on the CPU architecture. Both implementations provide the same items:
//!
//! | Module | Contents |
//! |---|---|
//! | the root | [`Registers`], the system call ABI, single steps and the explorer's breakpoint |
//! | [`cpu`] | the CPU that programs see, and the instructions that the tracer emulates |
//! | [`vdso`] | the machine code and the addresses of the virtual clock |
//! | [`debug`] | gdb's registers, breakpoints and watchpoints |
//!
//! The *explorer* is the part of the scheduler that preempts threads at random to find races. Both
//! architectures are little-endian and 64-bit. The layouts of structs and the values of flags come
//! from the `libc` crate.

#[cfg(target_arch = "aarch64")]
#[path = "aarch64/mod.rs"]
mod native;
#[cfg(target_arch = "x86_64")]
#[path = "x86_64/mod.rs"]
mod native;

use libc::c_long;

pub(crate) use native::{
    AUDIT_ARCH, BREAKPOINT_REPEATS, CLONE_CHILD_TID_INDEX, ELF_MACHINE, FIRST_FOREIGN_NUMBER,
    FpRegisters, RED_ZONE, Registers, SYSCALL_INSTRUCTION, cpu, debug, interrupted_call,
    is_at_system_call, prepare_single_step, restart_interrupted_call, set_breakpoint, step, vdso,
};

use crate::system::kernel::sys::StopReason;

/// A function that lets a thread advance by a single step. It returns the stop reason as an error
/// if the thread stops for any other reason.
pub(crate) type Step<'a> = &'a mut dyn FnMut() -> Result<(), StopReason>;

/// A blocking system call that `PTRACE_INTERRUPT` has ended.
#[derive(Clone, Copy)]
pub(crate) struct InterruptedCall {
    pub(crate) number: c_long,
    /// The kernel's result, which is an `ERESTART*` error if the call will be restarted.
    pub(crate) result: i64,
}

/// A system call that a new program must make so that it sees the emulated CPU.
pub(crate) struct SetupCall {
    pub(crate) number: c_long,
    pub(crate) arguments: &'static [u64],
}

impl Registers {
    pub(crate) fn argument(&self, index: usize) -> u64 {
        self.arguments()[index]
    }

    pub(crate) fn set_argument(&mut self, index: usize, value: u64) {
        let mut arguments = self.arguments();
        arguments[index] = value;
        self.set_arguments(arguments);
    }

    /// Makes the kernel skip the current system call, which then returns `result`.
    pub(crate) fn skip_syscall(&mut self, result: i64) {
        self.set_syscall_number(-1);
        self.set_result(result);
    }

    /// Returns the address of the system call instruction that the thread has just executed.
    pub(crate) fn syscall_address(&self) -> u64 {
        let length = SYSCALL_INSTRUCTION.len() as u64;
        self.instruction_pointer().wrapping_sub(length)
    }

    /// Makes a thread execute its system call again. These must be the registers from the entry of
    /// the call, because its result may have overwritten an argument since.
    pub(crate) fn rewind_syscall(&mut self) {
        self.prepare_syscall(self.syscall_number());
        self.set_instruction_pointer(self.syscall_address());
    }
}
