//! The registers of a thread, and their roles in system calls and function calls.

use libc::{c_int, c_uint};
use nix::sys::ptrace;
use nix::unistd::Pid;

use crate::system::kernel::sys::{self, Tid};

/// The register set that holds the number of the current system call.
const NT_ARM_SYSTEM_CALL: usize = 0x404;
/// The register in which a program passes the number of a system call.
const NUMBER_REGISTER: usize = 8;
const LINK_REGISTER: usize = 30;
/// The bit of `pstate` that is set until a single step has executed its instruction.
const SOFTWARE_STEP: u64 = 1 << 21;

/// The floating-point and vector registers of a thread.
pub(crate) type FpRegisters = libc::user_fpsimd_struct;

/// The general-purpose registers of a thread, and the system call that it is in.
///
/// Do not use `x7` at a syscall-exit-stop. The kernel sets it to 1 to mark that stop, and restores
/// the program's value afterward, which discards anything that the tracer has written to it.
#[derive(Clone, Copy, PartialEq, Hash)]
pub(crate) struct Registers {
    pub(super) raw: libc::user_regs_struct,
    syscall_number: c_int,
}

impl Registers {
    /// Returns `None` if the thread is not stopped.
    pub(crate) fn read(tid: Tid) -> Option<Registers> {
        let mut raw = ptrace::getregs(Pid::from_raw(tid)).ok()?;
        raw.pstate &= !SOFTWARE_STEP;

        let mut number = [0; size_of::<c_int>()];
        read_register_set(tid, NT_ARM_SYSTEM_CALL, &mut number);
        Some(Registers {
            raw,
            syscall_number: c_int::from_le_bytes(number),
        })
    }

    pub(crate) fn write(&self, tid: Tid) {
        _ = ptrace::setregs(Pid::from_raw(tid), self.raw);
        write_register_set(tid, NT_ARM_SYSTEM_CALL, &self.syscall_number.to_le_bytes());
    }

    /// Returns the registers at a system call without any trace of how the thread got there.
    pub(crate) fn without_step_flag(self) -> Registers {
        // `read` has already removed the flag.
        self
    }

    pub(crate) fn zeroed() -> Registers {
        Registers {
            // SAFETY: `user_regs_struct` contains only integers, so all-zero bytes are valid.
            raw: unsafe { std::mem::zeroed() },
            syscall_number: -1,
        }
    }

    /// Returns the number of the current system call, or -1 outside a system call.
    pub(crate) fn syscall_number(&self) -> i64 {
        self.syscall_number.into()
    }

    pub(crate) fn set_syscall_number(&mut self, number: i64) {
        self.syscall_number = number as c_int;
    }

    /// Returns the number that the program has passed to its last `svc`, or passes to its next one.
    pub(super) fn requested_syscall(&self) -> i64 {
        (self.raw.regs[NUMBER_REGISTER] as c_int).into()
    }

    /// Leaves any current system call, and selects the one that the next `svc` makes.
    pub(crate) fn prepare_syscall(&mut self, number: i64) {
        self.set_syscall_number(-1);
        self.raw.regs[NUMBER_REGISTER] = number.cast_unsigned();
    }

    pub(crate) fn arguments(&self) -> [u64; 6] {
        std::array::from_fn(|index| self.raw.regs[index])
    }

    pub(crate) fn set_arguments(&mut self, arguments: [u64; 6]) {
        self.raw.regs[..arguments.len()].copy_from_slice(&arguments);
    }

    pub(crate) fn result(&self) -> i64 {
        self.raw.regs[0].cast_signed()
    }

    /// Sets the result of a system call, which replaces its first argument.
    pub(crate) fn set_result(&mut self, result: i64) {
        self.raw.regs[0] = result.cast_unsigned();
    }

    /// Returns the address of the next instruction.
    pub(crate) fn instruction_pointer(&self) -> u64 {
        self.raw.pc
    }

    pub(crate) fn set_instruction_pointer(&mut self, address: u64) {
        self.raw.pc = address;
    }

    pub(crate) fn stack_pointer(&self) -> u64 {
        self.raw.sp
    }

    /// Changes the registers so that the thread resumes at the start of the function at `address`,
    /// with its stack below `stack_top`. The function must never return.
    pub(crate) fn enter_function(&mut self, address: u64, stack_top: u64) {
        const STACK_ALIGNMENT: u64 = 16;

        self.raw.regs[LINK_REGISTER] = self.raw.pc;
        self.raw.pc = address;
        self.raw.sp = stack_top - stack_top % STACK_ALIGNMENT;
    }

    /// Returns the value of register number `index`, for an instruction that uses it as a data
    /// operand. In that role, number 31 means the zero register.
    pub(super) fn operand(&self, index: usize) -> u64 {
        self.raw.regs.get(index).copied().unwrap_or(0)
    }

    /// Returns the value of register number `index`, for an instruction that uses it as the base of
    /// an address. In that role, number 31 means `sp`.
    pub(super) fn base_address(&self, index: usize) -> u64 {
        self.raw.regs.get(index).copied().unwrap_or(self.raw.sp)
    }

    /// Completes the current instruction, which writes `value` to the register `index`.
    pub(super) fn complete_instruction(&mut self, index: usize, value: u64) {
        if let Some(register) = self.raw.regs.get_mut(index) {
            *register = value;
        }
        self.raw.pc += super::INSTRUCTION_LEN as u64;
    }
}

/// Ensures that the next single step of a stopped thread executes an instruction.
///
/// After a step over a system call, the kernel leaves the step marked as complete, so the next one
/// would end at once. Writing the registers resets that mark.
pub(crate) fn prepare_single_step(tid: Tid) {
    let pid = Pid::from_raw(tid);
    if let Ok(raw) = ptrace::getregs(pid)
        && raw.pstate & SOFTWARE_STEP == 0
    {
        _ = ptrace::setregs(pid, raw);
    }
}

/// Reads the start of a register set that nix does not cover. Does nothing if the thread has died.
pub(super) fn read_register_set(tid: Tid, set: usize, bytes: &mut [u8]) {
    let request = libc::PTRACE_GETREGSET;
    // SAFETY: the request writes at most `bytes.len()` bytes.
    unsafe { transfer(request, tid, set, bytes.as_mut_ptr(), bytes.len()) };
}

/// Writes the start of a register set that nix does not cover. Does nothing if the thread has died.
pub(super) fn write_register_set(tid: Tid, set: usize, bytes: &[u8]) {
    let request = libc::PTRACE_SETREGSET;
    // SAFETY: the request only reads at most `bytes.len()` bytes.
    unsafe { transfer(request, tid, set, bytes.as_ptr().cast_mut(), bytes.len()) };
}

/// # Safety
/// `buffer` must be valid for the access of `len` bytes that `request` makes.
unsafe fn transfer(request: c_uint, tid: Tid, set: usize, buffer: *mut u8, len: usize) {
    let mut vector = libc::iovec {
        iov_base: buffer.cast(),
        iov_len: len,
    };
    // SAFETY: `vector` is a live local, and the caller guarantees that its buffer is valid.
    unsafe { sys::request(request, tid, set, (&raw mut vector) as usize) };
}
