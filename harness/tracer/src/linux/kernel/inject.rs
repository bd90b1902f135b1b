//! Makes a thread execute other system calls in place of the one at which it is stopped.

use std::mem::offset_of;

use libc::{c_long, sock_fprog};
use rustix::io::{Errno, Result};

use crate::system::calls::call::{Call, set_field};
use crate::system::kernel::sys::{self, StopReason, Until};
use crate::system::scheduler::thread::CallAction;
use crate::system::time::vdso;

/// The size of the memory at [`SCRATCH`] in bytes.
pub(crate) const SCRATCH_LEN: u64 = 2_048;
/// The address of the memory in every tracee that holds the arguments of injected calls. It is the
/// unused end of the page from which the tracee reads the virtual clock. The stack would not be
/// safe, because a goroutine's stack may end a few bytes below the stack pointer.
pub(crate) const SCRATCH: u64 = vdso::DATA_ADDRESS + sys::MIN_PAGE_SIZE - SCRATCH_LEN;

/// Injects system calls into a thread that is stopped at the entry of `call`. The injected calls
/// must not block.
pub(crate) struct Injector<'a> {
    call: &'a Call,
    is_at_exit: bool,
}

impl<'a> Injector<'a> {
    pub(crate) fn new(call: &'a Call) -> Injector<'a> {
        Injector {
            call,
            is_at_exit: false,
        }
    }

    /// Copies `bytes` to [`SCRATCH`], and returns that address.
    pub(crate) fn stage(&self, bytes: &[u8]) -> u64 {
        self.call.write(SCRATCH, bytes);
        SCRATCH
    }

    /// Executes a system call. Omitted arguments are zero.
    ///
    /// # Errors
    /// Returns the error of the call, or `ESRCH` if the thread has been killed.
    pub(crate) fn syscall(&mut self, number: c_long, arguments: &[u64]) -> Result<u64> {
        self.return_to_entry();

        let mut padded = [0; 6];
        padded[..arguments.len()].copy_from_slice(arguments);
        let mut registers = self.call.registers;
        registers.set_syscall_number(number);
        registers.set_arguments(padded);
        sys::set_registers(self.call.tid, &registers);

        self.is_at_exit = true;
        if !self.run_to(Until::SyscallExit, StopReason::SyscallExit) {
            return Err(Errno::SRCH);
        }
        let result = sys::registers(self.call.tid).result();
        u64::try_from(result).map_err(|_| Errno::from_raw_os_error(-result as i32))
    }

    /// Returns the `N` bytes of the option `name`, at the level `SOL_SOCKET`, of a real socket.
    pub(crate) fn socket_option<const N: usize>(&mut self, fd: i32, name: i32) -> Result<[u8; N]> {
        let len = self.stage(&(N as libc::socklen_t).to_ne_bytes());
        let value = len + size_of::<u64>() as u64;
        let level = libc::SOL_SOCKET as u64;
        self.syscall(
            libc::SYS_getsockopt,
            &[fd as u64, level, name as u64, value, len],
        )?;
        self.call.read(value).ok_or(Errno::FAULT)
    }

    /// Adds a seccomp filter to all threads of the process.
    pub(crate) fn install_filter(&mut self, program: &[libc::sock_filter]) -> Result<u64> {
        const HEADER_LEN: usize = size_of::<sock_fprog>();

        let mut bytes = vec![0; HEADER_LEN];
        let len = (program.len() as u16).to_ne_bytes();
        let address = (SCRATCH + HEADER_LEN as u64).to_ne_bytes();
        set_field(&mut bytes, offset_of!(sock_fprog, len), &len);
        set_field(&mut bytes, offset_of!(sock_fprog, filter), &address);
        for instruction in program {
            bytes.extend(instruction.code.to_ne_bytes());
            bytes.extend([instruction.jt, instruction.jf]);
            bytes.extend(instruction.k.to_ne_bytes());
        }

        let mode = libc::SECCOMP_SET_MODE_FILTER.into();
        let arguments = [mode, libc::SECCOMP_FILTER_FLAG_TSYNC, self.stage(&bytes)];
        self.syscall(libc::SYS_seccomp, &arguments)
    }

    /// Moves the thread to the exit of its call. Returns the result, unless the thread is dead.
    pub(crate) fn execute_call(self) -> Option<i64> {
        let is_alive = self.run_to(Until::SyscallExit, StopReason::SyscallExit);
        is_alive.then(|| sys::registers(self.call.tid).result())
    }

    /// Moves the thread to the exit of its call without executing the call.
    pub(crate) fn skip_call(mut self) {
        // Execute `getpid` instead, but with the original arguments. The kernel may save the first
        // argument, and use it when it restarts the original call.
        _ = self.syscall(libc::SYS_getpid, &self.call.registers.arguments());
        sys::set_registers(self.call.tid, &self.call.registers);
    }

    /// Leaves the thread at a stop from which `action` can continue, and returns `action`.
    pub(crate) fn finish(mut self, action: CallAction) -> CallAction {
        // A thread that only returns a result can stay at the exit, because all of its registers
        // are about to be replaced.
        if !matches!(action, CallAction::Return(_)) {
            self.return_to_entry();
        }
        action
    }

    /// Makes a thread that has executed an injected call enter its own call again.
    pub(crate) fn return_to_entry(&mut self) {
        if !std::mem::take(&mut self.is_at_exit) {
            return;
        }

        let tid = self.call.tid;
        let mut registers = self.call.registers;
        registers.rewind_syscall();
        sys::set_registers(tid, &registers);

        // Block signals, because the thread passes through user mode, where no handler may run.
        // SIGTRAP stays unblocked. If a breakpoint raised it while it is blocked, the kernel would
        // reset its handler.
        let mask = sys::signal_mask(tid);
        sys::set_signal_mask(tid, !sys::signal_bit(libc::SIGTRAP));
        self.run_to(Until::Event, StopReason::SyscallEntry);
        sys::set_signal_mask(tid, mask);
    }

    /// Resumes the thread until it reaches the `expected` stop. Returns `false` if it is dead.
    fn run_to(&self, until: Until, expected: StopReason) -> bool {
        let tid = self.call.tid;
        let mut was_stopped = false;
        // Stop as soon as the thread has been killed, so that the scheduler collects its exit.
        while sys::signal_info(tid).is_some() {
            sys::resume(tid, until);
            let stop = sys::wait_for_thread(tid);
            // SIGSTOP cannot be blocked, so it is discarded here and sent again afterward.
            was_stopped |= stop == StopReason::Signal(libc::SIGSTOP);
            if stop == expected {
                if was_stopped {
                    sys::signal(self.call.process, None, libc::SIGSTOP);
                }
                return true;
            }
        }
        false
    }
}
