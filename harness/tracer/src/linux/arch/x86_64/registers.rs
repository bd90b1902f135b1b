//! The registers of a thread, and their roles in system calls and function calls.

use nix::sys::ptrace;
use nix::unistd::Pid;

use crate::system::kernel::sys::Tid;

/// The floating-point and vector registers of a thread.
pub(crate) type FpRegisters = libc::user_fpregs_struct;

/// The general-purpose registers of a thread.
#[derive(Clone, Copy, PartialEq, Hash)]
pub(crate) struct Registers(pub(super) libc::user_regs_struct);

impl Registers {
    /// Returns `None` if the thread is not stopped.
    pub(crate) fn read(tid: Tid) -> Option<Registers> {
        ptrace::getregs(Pid::from_raw(tid)).ok().map(Registers)
    }

    pub(crate) fn write(&self, tid: Tid) {
        _ = ptrace::setregs(Pid::from_raw(tid), self.0);
    }

    /// Returns the registers at a system call without any trace of how the thread got there.
    pub(crate) fn without_step_flag(mut self) -> Registers {
        /// The flag that is set during a single step. `syscall` saves the flags in `r11`.
        const TRAP_FLAG: u64 = 1 << 8;

        self.0.r11 &= !TRAP_FLAG;
        self
    }

    pub(crate) fn zeroed() -> Registers {
        // SAFETY: `user_regs_struct` contains only integers, so all-zero bytes are a valid value.
        Registers(unsafe { std::mem::zeroed() })
    }

    /// Returns the number of the current system call, or -1 outside a system call.
    pub(crate) fn syscall_number(&self) -> i64 {
        self.0.orig_rax.cast_signed()
    }

    pub(crate) fn set_syscall_number(&mut self, number: i64) {
        self.0.orig_rax = number.cast_unsigned();
    }

    /// Leaves any current system call, and selects the one that the next `syscall` makes.
    pub(crate) fn prepare_syscall(&mut self, number: i64) {
        self.set_syscall_number(-1);
        self.0.rax = number.cast_unsigned();
    }

    pub(crate) fn arguments(&self) -> [u64; 6] {
        let raw = &self.0;
        [raw.rdi, raw.rsi, raw.rdx, raw.r10, raw.r8, raw.r9]
    }

    pub(crate) fn set_arguments(&mut self, arguments: [u64; 6]) {
        let raw = &mut self.0;
        [raw.rdi, raw.rsi, raw.rdx, raw.r10, raw.r8, raw.r9] = arguments;
    }

    pub(crate) fn result(&self) -> i64 {
        self.0.rax.cast_signed()
    }

    pub(crate) fn set_result(&mut self, result: i64) {
        self.0.rax = result.cast_unsigned();
    }

    /// Returns the address of the next instruction.
    pub(crate) fn instruction_pointer(&self) -> u64 {
        self.0.rip
    }

    pub(crate) fn set_instruction_pointer(&mut self, address: u64) {
        self.0.rip = address;
    }

    pub(crate) fn stack_pointer(&self) -> u64 {
        self.0.rsp
    }

    /// Changes the registers so that the thread resumes at the start of the function at `address`,
    /// with its stack below `stack_top`. The function must never return.
    pub(crate) fn enter_function(&mut self, address: u64, stack_top: u64) {
        const STACK_ALIGNMENT: u64 = 16;
        const RETURN_ADDRESS_LEN: u64 = 8;

        // Leave any current system call. Otherwise, the kernel would move `rip` back to restart it.
        self.set_syscall_number(-1);
        self.0.rip = address;
        self.0.rsp = stack_top - stack_top % STACK_ALIGNMENT - RETURN_ADDRESS_LEN;
    }
}
