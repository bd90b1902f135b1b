//! Prepares the address space of a new program: installs the virtual clock, the emulated CPU and
//! deterministic random bytes.

use std::fs::{self, File};
use std::io;
use std::rc::Rc;

use rustc_hash::FxHashMap;

use crate::system::cpuid;
use crate::system::proc;
use crate::system::sys::{self, Registers, SharedPage, StopReason, Tid, Until};
use crate::system::vdso;

/// Patches a program that is stopped at `PTRACE_EVENT_EXEC`, and returns its clock page. `random`
/// provides the bytes for `AT_RANDOM`.
pub(crate) fn prepare(tid: Tid, random: &mut dyn FnMut(&mut [u8])) -> io::Result<Rc<SharedPage>> {
    // `execve` must return before other system calls can be injected.
    sys::resume(tid, Until::SyscallExit, 0);
    if sys::wait_for_thread(tid) != StopReason::SyscallExit {
        return Err(exited_error());
    }
    let registers = sys::registers(tid);
    let auxv = read_auxv(tid, registers.stack_pointer())?;
    let find = |kind| Some(auxv.get(&kind)?.0);
    if let Some(address) = find(libc::AT_RANDOM) {
        let mut bytes = [0; 16];
        random(&mut bytes);
        sys::write(tid, address, &bytes);
    }
    let mut injector = Injector::new(tid, registers);
    // This comes first, because each stop is slow until the setting matches the tracer's.
    injector.syscall(
        libc::SYS_prctl,
        [
            libc::PR_SET_TSC as u64,
            libc::PR_TSC_SIGSEGV as u64,
            0,
            0,
            0,
            0,
        ],
    )?;
    if cpuid::is_supported() {
        injector.syscall(libc::SYS_arch_prctl, [sys::ARCH_SET_CPUID, 0, 0, 0, 0, 0])?;
        for (kind, value) in [
            (libc::AT_HWCAP, cpuid::HWCAP.into()),
            (libc::AT_HWCAP2, 0),
            (libc::AT_MINSIGSTKSZ, cpuid::MIN_SIGNAL_STACK_SIZE),
        ] {
            if let Some(&(_, address)) = auxv.get(&kind) {
                sys::write(tid, address, &u64::to_le_bytes(value));
            }
        }
    }
    let page = map_clock(&mut injector)?;
    drop(injector);
    sys::patch(tid, vdso::CODE_ADDRESS, vdso::code());
    if let Some(vdso_base) = find(libc::AT_SYSINFO_EHDR) {
        for (offset, jump) in vdso::patches() {
            sys::patch(tid, vdso_base + offset, &jump);
        }
    }
    Ok(page)
}

/// Patches `std::random_device` in libstdc++. Returns `false` if the library is not mapped yet.
pub(crate) fn patch_libstdcxx(tid: Tid) -> bool {
    let Some((base, path)) = proc::mapped_library(tid, vdso::LIBSTDCXX) else {
        return false;
    };
    for (offset, jump) in vdso::libstdcxx_patches(&fs::read(path).unwrap_or_default()) {
        sys::patch(tid, base + offset, &jump);
    }
    true
}

/// Reinstalls the program's SIGSEGV handler after an instruction has been emulated.
///
/// An emulated instruction first raises SIGSEGV. If the thread has blocked that signal, the kernel
/// unblocks it and resets its disposition to the default.
pub(crate) fn restore_segv_handler(tid: Tid, action: &[u8; 32]) {
    let [segv, bus, trap] =
        [libc::SIGSEGV, libc::SIGBUS, libc::SIGTRAP].map(|signal| 1 << (signal - 1));
    let blocked = sys::signal_mask(tid);
    // The kernel has already unblocked SIGSEGV. SIGBUS is a cheap indicator of whether it was
    // blocked.
    if blocked & bus == 0 || proc::signals(tid, None).caught & segv != 0 {
        return;
    }
    sys::set_signal_mask(tid, !trap);
    let mut injector = Injector::new(tid, sys::registers(tid));
    let address = injector.write_to_stack(action);
    // This fails only if the thread has died.
    let _ = injector.syscall(
        libc::SYS_rt_sigaction,
        [libc::SIGSEGV as u64, address, 0, 8, 0, 0],
    );
    sys::set_signal_mask(tid, blocked | segv);
}

/// Maps the clock page and a code page into the tracee, and the clock page into the tracer.
fn map_clock(injector: &mut Injector) -> io::Result<Rc<SharedPage>> {
    const SIZE: u64 = SharedPage::SIZE as u64;
    const READ: u64 = libc::PROT_READ as u64;
    let name = injector.write_to_stack(b"clock\0");
    let fd = injector.syscall(libc::SYS_memfd_create, [name, 0, 0, 0, 0, 0])?;
    let path = proc::fd_path(injector.tid, fd as i32);
    let file = File::options().read(true).write(true).open(path)?;
    // The tracer sets the length, because `RLIMIT_FSIZE` may not permit the tracee to.
    file.set_len(vdso::DATA_LEN)?;
    let page = SharedPage::map(&file)?;
    let (protection, flags) = (
        READ | libc::PROT_WRITE as u64,
        libc::MAP_SHARED | libc::MAP_FIXED,
    );
    injector.syscall(
        libc::SYS_mmap,
        [vdso::DATA_ADDRESS, SIZE, protection, flags as u64, fd, 0],
    )?;
    injector.syscall(libc::SYS_close, [fd, 0, 0, 0, 0, 0])?;
    let (protection, flags) = (
        READ | libc::PROT_EXEC as u64,
        libc::MAP_PRIVATE | libc::MAP_FIXED | libc::MAP_ANONYMOUS,
    );
    injector.syscall(
        libc::SYS_mmap,
        [
            vdso::CODE_ADDRESS,
            SIZE,
            protection,
            flags as u64,
            u64::MAX,
            0,
        ],
    )?;
    Ok(Rc::new(page))
}

fn exited_error() -> io::Error {
    io::Error::other("the program exited during startup")
}

/// Reads the auxiliary vector, which follows the arguments and environment on the stack. Returns
/// the value of each entry and the address of that value, by type.
fn read_auxv(tid: Tid, stack: u64) -> io::Result<FxHashMap<u64, (u64, u64)>> {
    const WORD: u64 = 8;
    let word = |index: u64| {
        let mut bytes = [0; 8];
        let read = sys::read(tid, stack + index * WORD, &mut bytes);
        read.then(|| u64::from_le_bytes(bytes))
            .ok_or_else(exited_error)
    };
    let mut index = word(0)? + 2;
    while word(index)? != 0 {
        index += 1;
    }
    let mut entries = FxHashMap::default();
    loop {
        let entry = (word(index + 1)?, word(index + 2)?);
        if entry.0 == libc::AT_NULL {
            return Ok(entries);
        }
        entries.insert(entry.0, (entry.1, stack + (index + 2) * WORD));
        index += 2;
    }
}

/// Injects system calls into a stopped thread. Restores its code and registers when dropped.
struct Injector {
    tid: Tid,
    registers: Registers,
    /// The original bytes that the `syscall` instruction has overwritten.
    original_code: [u8; 2],
}

impl Injector {
    fn new(tid: Tid, registers: Registers) -> Injector {
        const SYSCALL: [u8; 2] = [0x0f, 0x05];
        let mut original_code = [0; 2];
        sys::read(tid, registers.instruction_pointer(), &mut original_code);
        sys::patch(tid, registers.instruction_pointer(), &SYSCALL);
        Injector {
            tid,
            registers,
            original_code,
        }
    }

    /// Copies a few bytes below the red zone of the thread's stack, and returns their address.
    fn write_to_stack(&self, bytes: &[u8]) -> u64 {
        let address = self.registers.stack_pointer() - 256;
        sys::write(self.tid, address, bytes);
        address
    }

    fn syscall(&mut self, number: libc::c_long, arguments: [u64; 6]) -> io::Result<u64> {
        let mut registers = self.registers;
        registers.set_result(number);
        registers.set_syscall_number(-1);
        registers.set_arguments(arguments);
        sys::set_registers(self.tid, &registers);
        loop {
            sys::resume(self.tid, Until::Step, 0);
            match sys::wait_for_thread(self.tid) {
                StopReason::SyscallEntry => {}
                StopReason::Signal(libc::SIGTRAP) => break,
                _ => return Err(exited_error()),
            }
        }
        match sys::registers(self.tid).result() {
            result @ ..0 => Err(io::Error::from_raw_os_error(-result as i32)),
            result => Ok(result.cast_unsigned()),
        }
    }
}

impl Drop for Injector {
    fn drop(&mut self) {
        sys::patch(
            self.tid,
            self.registers.instruction_pointer(),
            &self.original_code,
        );
        sys::set_registers(self.tid, &self.registers);
    }
}
