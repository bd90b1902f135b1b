//! Prepares the address space of a new program: installs the virtual clock, the emulated CPU and
//! deterministic random bytes.

use std::collections::VecDeque;
use std::fs::{self, File};
use std::io;
use std::rc::Rc;

use rustc_hash::FxHashMap;

use crate::system::arch::{self, Registers, SYSCALL_INSTRUCTION};
use crate::system::kernel::proc;
use crate::system::kernel::sys::{self, MIN_PAGE_SIZE, SharedPage, StopReason, Tid, Until};
use crate::system::time::vdso;

/// The bytes of the kernel's `struct sigaction`, which starts with the address of the handler.
pub(crate) type SignalAction = [u8; 32];

/// Patches a program that is stopped at `PTRACE_EVENT_EXEC`, and returns its clock page. `random`
/// provides the bytes for `AT_RANDOM`.
pub(crate) fn prepare(tid: Tid, random: &mut dyn FnMut(&mut [u8])) -> io::Result<Rc<SharedPage>> {
    // `execve` must return before other system calls can be injected.
    sys::resume(tid, Until::SyscallExit);
    if sys::wait_for_thread(tid) != StopReason::SyscallExit {
        return Err(exited_error());
    }

    let registers = sys::registers(tid);
    let auxv = read_auxv(tid, registers.stack_pointer())?;
    if let Some(entry) = auxv.get(&libc::AT_RANDOM) {
        let mut bytes = [0; 16];
        random(&mut bytes);
        sys::write(tid, entry.value, &bytes);
    }

    // Block signals until the program starts, because a pending one would interrupt the injected
    // calls. SIGTRAP stays unblocked for the single steps.
    let blocked = sys::signal_mask(tid);
    sys::set_signal_mask(tid, !sys::signal_bit(libc::SIGTRAP));

    let mut injector = StepInjector::new(tid, registers);
    // Do this first, because every ptrace stop is slow while the tracee and the tracer differ in
    // which instructions fault.
    emulate_cpu(&mut injector, &auxv)?;
    let page = map_clock(&mut injector)?;
    map_code(&mut injector)?;
    drop(injector);
    sys::set_signal_mask(tid, blocked);

    sys::patch(tid, vdso::CODE_ADDRESS, vdso::code());
    if let Some(vdso_base) = auxv.get(&libc::AT_SYSINFO_EHDR) {
        apply_patches(tid, vdso_base.value, &vdso::patches());
    }
    Ok(page)
}

/// Makes the program see the emulated CPU, as far as the host allows.
fn emulate_cpu(injector: &mut StepInjector, auxv: &AuxiliaryVector) -> io::Result<()> {
    for call in arch::cpu::setup_calls() {
        injector.syscall(call.number, call.arguments)?;
    }
    for (kind, value) in arch::cpu::auxiliary_entries() {
        if let Some(entry) = auxv.get(&kind) {
            sys::write(injector.tid, entry.value_address, &value.to_le_bytes());
        }
    }
    Ok(())
}

fn apply_patches(tid: Tid, library_base: u64, patches: &[vdso::Patch]) {
    for patch in patches {
        sys::patch(tid, library_base + patch.offset, &patch.code);
    }
}

/// Patches `std::random_device` in libstdc++. Returns `false` if the library is not mapped yet.
pub(crate) fn patch_libstdcxx(tid: Tid) -> bool {
    let Some((base, path)) = proc::mapped_library(tid, vdso::LIBSTDCXX) else {
        return false;
    };
    let library = fs::read(path).unwrap_or_default();
    apply_patches(tid, base, &vdso::libstdcxx_patches(&library));
    true
}

/// Reinstalls the program's SIGSEGV handler after an instruction has been emulated.
///
/// An emulated instruction first raises SIGSEGV. If the thread has blocked that signal, the kernel
/// unblocks it and resets its disposition to the default.
pub(crate) fn restore_segv_handler(tid: Tid, action: &SignalAction) {
    const SEGV: u64 = sys::signal_bit(libc::SIGSEGV);
    const MASK_SIZE: u64 = 8;

    // Guess whether SIGSEGV was blocked, because the kernel has already unblocked it. A thread that
    // blocks SIGSEGV usually blocks all signals, so SIGBUS is a cheap indicator.
    let blocked = sys::signal_mask(tid);
    let was_blocked = blocked & sys::signal_bit(libc::SIGBUS) != 0;
    let has_lost_handler = was_blocked && proc::signals(tid).caught & SEGV == 0;
    if !has_lost_handler {
        return;
    }

    // Only the trap of the single step may arrive during the injected call.
    sys::set_signal_mask(tid, !sys::signal_bit(libc::SIGTRAP));
    let mut injector = StepInjector::new(tid, sys::registers(tid));
    let address = injector.write_to_stack(action);
    let old_action = 0;
    let arguments = [libc::SIGSEGV as u64, address, old_action, MASK_SIZE];
    // This fails only if the thread has died.
    let _ = injector.syscall(libc::SYS_rt_sigaction, &arguments);

    sys::set_signal_mask(tid, blocked | SEGV);
}

/// Maps the clock page into the tracee and into the tracer.
fn map_clock(injector: &mut StepInjector) -> io::Result<Rc<SharedPage>> {
    const PROTECTION: u64 = (libc::PROT_READ | libc::PROT_WRITE) as u64;
    const FLAGS: u64 = (libc::MAP_SHARED | libc::MAP_FIXED) as u64;

    let name = injector.write_to_stack(b"clock\0");
    let fd = injector.syscall(libc::SYS_memfd_create, &[name, 0])?;

    let path = proc::fd_path(injector.tid, fd as i32);
    let file = File::options().read(true).write(true).open(path)?;
    // The tracer sets the length, because `RLIMIT_FSIZE` may not permit the tracee to.
    file.set_len(vdso::DATA_LEN)?;
    let page = SharedPage::map(&file)?;

    let arguments = [vdso::DATA_ADDRESS, MIN_PAGE_SIZE, PROTECTION, FLAGS, fd, 0];
    injector.syscall(libc::SYS_mmap, &arguments)?;
    injector.syscall(libc::SYS_close, &[fd])?;
    Ok(Rc::new(page))
}

/// Maps an empty page for the replacements of the vDSO functions into the tracee.
fn map_code(injector: &mut StepInjector) -> io::Result<()> {
    const PROTECTION: u64 = (libc::PROT_READ | libc::PROT_EXEC) as u64;
    const FLAGS: u64 = (libc::MAP_PRIVATE | libc::MAP_FIXED | libc::MAP_ANONYMOUS) as u64;
    const NO_FD: u64 = u64::MAX;

    let arguments = [
        vdso::CODE_ADDRESS,
        MIN_PAGE_SIZE,
        PROTECTION,
        FLAGS,
        NO_FD,
        0,
    ];
    injector.syscall(libc::SYS_mmap, &arguments)?;
    Ok(())
}

fn exited_error() -> io::Error {
    io::Error::other("the program exited during startup")
}

/// The entries of a program's auxiliary vector, by type. See getauxval(3).
type AuxiliaryVector = FxHashMap<u64, AuxiliaryEntry>;

struct AuxiliaryEntry {
    value: u64,
    /// The location of `value` on the stack.
    value_address: u64,
}

/// Reads the auxiliary vector from the initial stack of a program:
///
/// ```text
///   argc │ argv… │ NULL │ envp… │ NULL │ type │ value │ … │ AT_NULL
/// ```
fn read_auxv(tid: Tid, stack: u64) -> io::Result<AuxiliaryVector> {
    let mut words = StackWords::new(tid, stack);

    // Skip `argc`, the arguments and their NULL, and then the environment and its NULL.
    words.read()?;
    while words.read()? != 0 {}
    while words.read()? != 0 {}

    let mut entries = AuxiliaryVector::default();
    loop {
        let kind = words.read()?;
        if kind == libc::AT_NULL {
            return Ok(entries);
        }
        let entry = AuxiliaryEntry {
            value_address: words.address,
            value: words.read()?,
        };
        entries.insert(kind, entry);
    }
}

/// A reader of consecutive words on the stack of a thread, which fetches a block at a time.
struct StackWords {
    tid: Tid,
    /// The address of the next word.
    address: u64,
    /// The fetched words from `address` on.
    fetched: VecDeque<u64>,
}

impl StackWords {
    fn new(tid: Tid, address: u64) -> StackWords {
        StackWords {
            tid,
            address,
            fetched: VecDeque::new(),
        }
    }

    fn read(&mut self) -> io::Result<u64> {
        if self.fetched.is_empty() {
            let mut bytes = vec![0; (MIN_PAGE_SIZE - self.address % MIN_PAGE_SIZE) as usize];
            if sys::read(self.tid, self.address, &mut bytes) {
                let (words, _) = bytes.as_chunks();
                self.fetched = words.iter().copied().map(u64::from_le_bytes).collect();
            }
        }

        self.address += size_of::<u64>() as u64;
        self.fetched.pop_front().ok_or_else(exited_error)
    }
}

/// Injects system calls into a stopped thread. Restores its code and registers when dropped.
struct StepInjector {
    tid: Tid,
    registers: Registers,
    /// The original bytes that the system call instruction has overwritten.
    original_code: [u8; SYSCALL_INSTRUCTION.len()],
}

impl StepInjector {
    fn new(tid: Tid, registers: Registers) -> StepInjector {
        let mut original_code = [0; SYSCALL_INSTRUCTION.len()];
        sys::read(tid, registers.instruction_pointer(), &mut original_code);
        sys::patch(tid, registers.instruction_pointer(), &SYSCALL_INSTRUCTION);
        StepInjector {
            tid,
            registers,
            original_code,
        }
    }

    /// Copies a few bytes below the red zone of the thread's stack, and returns their address.
    fn write_to_stack(&self, bytes: &[u8]) -> u64 {
        const MAX_LEN: u64 = 128;

        let address = self.registers.stack_pointer() - arch::RED_ZONE - MAX_LEN;
        sys::write(self.tid, address, bytes);
        address
    }

    /// Makes a system call in the thread. Omitted arguments are zero.
    fn syscall(&mut self, number: libc::c_long, arguments: &[u64]) -> io::Result<u64> {
        let mut padded = [0; 6];
        padded[..arguments.len()].copy_from_slice(arguments);

        // The thread is about to execute the instruction that `new` has patched in.
        let mut registers = self.registers;
        registers.prepare_syscall(number);
        registers.set_arguments(padded);
        sys::set_registers(self.tid, &registers);

        loop {
            match sys::step(self.tid) {
                Ok(()) => break,
                // The seccomp filter applies to injected calls too.
                Err(StopReason::SyscallEntry) => {}
                Err(_) => return Err(exited_error()),
            }
        }

        // The kernel returns an error as a negated `errno`.
        let result = sys::registers(self.tid).result();
        u64::try_from(result).map_err(|_| io::Error::from_raw_os_error(-result as i32))
    }
}

impl Drop for StepInjector {
    fn drop(&mut self) {
        sys::patch(
            self.tid,
            self.registers.instruction_pointer(),
            &self.original_code,
        );
        sys::set_registers(self.tid, &self.registers);
    }
}
