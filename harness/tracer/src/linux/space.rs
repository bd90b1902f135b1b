//! What a program finds in its memory when it begins: our clock, our processor, and our random numbers.

use std::fs::{self, File};
use std::io;
use std::rc::Rc;

use rustc_hash::FxHashMap;

use crate::system::proc;
use crate::system::processor;
use crate::system::sys::{self, Registers, SharedPage, StopReason, Tid, Until};
use crate::system::vdso;

/// Changes a program that has just been loaded and has not run yet. `random` fills what the kernel
/// gives each program to begin its random numbers with.
pub(crate) fn prepare(tid: Tid, random: &mut dyn FnMut(&mut [u8])) -> io::Result<Rc<SharedPage>> {
    // The call that loaded it has to come back before others can be made.
    sys::go_on(tid, Until::Return, 0);
    if sys::wait_only(tid) != StopReason::Returned {
        return Err(gone());
    }
    let registers = sys::registers(tid);
    let auxiliary = auxiliary(tid, registers.stack())?;
    let find = |kind| Some(auxiliary.get(&kind)?.0);
    if let Some(address) = find(libc::AT_RANDOM) {
        let mut bytes = [0; 16];
        random(&mut bytes);
        sys::write(tid, address, &bytes);
    }
    let mut injector = Injector::new(tid, registers);
    let page = map_clock(&mut injector)?;
    injector.call(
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
    if processor::can_be_shown() {
        injector.call(libc::SYS_arch_prctl, [sys::SET_CPUID, 0, 0, 0, 0, 0])?;
        for (kind, value) in [
            (libc::AT_HWCAP, processor::BASIC.into()),
            (libc::AT_HWCAP2, 0),
            (libc::AT_MINSIGSTKSZ, processor::SIGNAL_STACK),
        ] {
            if let Some(&(_, address)) = auxiliary.get(&kind) {
                sys::write(tid, address, &u64::to_le_bytes(value));
            }
        }
    }
    drop(injector);
    sys::patch(tid, vdso::CODE, vdso::code());
    if let Some(library) = find(libc::AT_SYSINFO_EHDR) {
        for (offset, jump) in vdso::patches() {
            sys::patch(tid, library + offset, &jump);
        }
    }
    Ok(page)
}

/// Changes the library that gives C++ programs random numbers, if it is there already.
pub(crate) fn prepare_cpp(tid: Tid) -> bool {
    let Some((begin, path)) = proc::library(tid, vdso::CPP) else {
        return false;
    };
    for (offset, jump) in vdso::cpp_patches(&fs::read(path).unwrap_or_default()) {
        sys::patch(tid, begin + offset, &jump);
    }
    true
}

/// An instruction that is emulated is a fault first. If its thread blocks all signals, the kernel takes the
/// program's handler of faults away for that: this gives it back.
pub(crate) fn keep_fault_handler(tid: Tid, action: &[u8; 32]) {
    let [fault, bus, step] =
        [libc::SIGSEGV, libc::SIGBUS, libc::SIGTRAP].map(|signal| 1 << (signal - 1));
    let blocked = sys::blocked(tid);
    // SIGSEGV is unblocked by now; its sibling tells at little cost whether it was.
    if blocked & bus == 0 || proc::signals(tid, None).caught & fault != 0 {
        return;
    }
    sys::block(tid, !step);
    let mut injector = Injector::new(tid, sys::registers(tid));
    let address = injector.put(action);
    // It fails only if the thread has died.
    let _ = injector.call(
        libc::SYS_rt_sigaction,
        [libc::SIGSEGV as u64, address, 0, 8, 0, 0],
    );
    sys::block(tid, blocked | fault);
}

/// Maps the clock's page and one for code into the program, and the former here as well.
fn map_clock(injector: &mut Injector) -> io::Result<Rc<SharedPage>> {
    const SIZE: u64 = SharedPage::SIZE as u64;
    const READ: u64 = libc::PROT_READ as u64;
    let name = injector.put(b"clock\0");
    let fd = injector.call(libc::SYS_memfd_create, [name, 0, 0, 0, 0, 0])?;
    injector.call(libc::SYS_ftruncate, [fd, SIZE, 0, 0, 0, 0])?;
    let path = proc::descriptor(injector.tid, fd as i32);
    let file = File::options().read(true).write(true).open(path)?;
    let page = SharedPage::map(&file)?;
    let (rights, flags) = (
        READ | libc::PROT_WRITE as u64,
        libc::MAP_SHARED | libc::MAP_FIXED,
    );
    injector.call(
        libc::SYS_mmap,
        [vdso::DATA, SIZE, rights, flags as u64, fd, 0],
    )?;
    injector.call(libc::SYS_close, [fd, 0, 0, 0, 0, 0])?;
    let (rights, flags) = (
        READ | libc::PROT_EXEC as u64,
        libc::MAP_PRIVATE | libc::MAP_FIXED | libc::MAP_ANONYMOUS,
    );
    injector.call(
        libc::SYS_mmap,
        [vdso::CODE, SIZE, rights, flags as u64, u64::MAX, 0],
    )?;
    Ok(Rc::new(page))
}

fn gone() -> io::Error {
    io::Error::other("the program ended before it began")
}

/// What the kernel tells a program, behind its arguments and environment on the stack: of each kind the
/// value, and where it stands.
fn auxiliary(tid: Tid, stack: u64) -> io::Result<FxHashMap<u64, (u64, u64)>> {
    const WORD: u64 = 8;
    let word = |index: u64| {
        let mut bytes = [0; 8];
        let read = sys::read(tid, stack + index * WORD, &mut bytes);
        read.then(|| u64::from_le_bytes(bytes)).ok_or_else(gone)
    };
    let mut at = word(0)? + 2;
    while word(at)? != 0 {
        at += 1;
    }
    let mut entries = FxHashMap::default();
    loop {
        let entry = (word(at + 1)?, word(at + 2)?);
        if entry.0 == libc::AT_NULL {
            return Ok(entries);
        }
        entries.insert(entry.0, (entry.1, stack + (at + 2) * WORD));
        at += 2;
    }
}

/// Lets a thread make system calls that are not in its program.
struct Injector {
    tid: Tid,
    registers: Registers,
    /// What stood where the call's instruction is now.
    covered: [u8; 2],
}

impl Injector {
    fn new(tid: Tid, registers: Registers) -> Injector {
        const SYSCALL: [u8; 2] = [0x0f, 0x05];
        let mut covered = [0; 2];
        sys::read(tid, registers.position(), &mut covered);
        sys::patch(tid, registers.position(), &SYSCALL);
        Injector {
            tid,
            registers,
            covered,
        }
    }

    /// Puts a few bytes below what the program uses of its stack; gives their address.
    fn put(&self, bytes: &[u8]) -> u64 {
        let address = self.registers.stack() - 256;
        sys::write(self.tid, address, bytes);
        address
    }

    fn call(&mut self, number: libc::c_long, arguments: [u64; 6]) -> io::Result<u64> {
        let mut registers = self.registers;
        registers.set_result(number);
        registers.set_call(-1);
        registers.set_arguments(arguments);
        sys::set_registers(self.tid, &registers);
        loop {
            sys::go_on(self.tid, Until::Step, 0);
            match sys::wait_only(self.tid) {
                StopReason::Call => {}
                StopReason::Signal(libc::SIGTRAP) => break,
                _ => return Err(gone()),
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
        sys::patch(self.tid, self.registers.position(), &self.covered);
        sys::set_registers(self.tid, &self.registers);
    }
}
