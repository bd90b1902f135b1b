//! What Linux offers a tracer, as safe functions. All `unsafe` code of this crate is here.
//!
//! A [`Tid`] names a thread that this thread traces. Whoever holds one may find that it has died
//! meanwhile, from a SIGKILL at any moment: then reads give nothing, writes do nothing, and
//! [`wait`] tells of the death.

use std::fs::File;
use std::io;
use std::mem::{offset_of, size_of};
use std::os::fd::{AsRawFd, FromRawFd, OwnedFd};
use std::os::unix::fs::FileExt;
use std::os::unix::process::CommandExt;
use std::process::Command;
use std::sync::atomic::{AtomicU64, Ordering};

use crate::Exit;
use libc::{c_int, c_long, c_void, pid_t};

/// A thread's number.
pub(crate) type Tid = pid_t;

/// A thread's registers.
#[derive(Clone, Copy)]
pub(crate) struct Registers(libc::user_regs_struct);

impl Registers {
    /// The number of the system call that the thread is about to make or has made.
    pub(crate) fn call(&self) -> i64 {
        self.0.orig_rax.cast_signed()
    }

    pub(crate) fn set_call(&mut self, number: i64) {
        self.0.orig_rax = number.cast_unsigned();
    }

    pub(crate) fn argument(&self, index: usize) -> u64 {
        let registers = &self.0;
        [
            registers.rdi,
            registers.rsi,
            registers.rdx,
            registers.r10,
            registers.r8,
            registers.r9,
        ][index]
    }

    pub(crate) fn set_arguments(&mut self, arguments: [u64; 6]) {
        let registers = &mut self.0;
        [
            registers.rdi,
            registers.rsi,
            registers.rdx,
            registers.r10,
            registers.r8,
            registers.r9,
        ] = arguments;
    }

    pub(crate) fn set_argument(&mut self, index: usize, value: u64) {
        let mut arguments = std::array::from_fn(|index| self.argument(index));
        arguments[index] = value;
        self.set_arguments(arguments);
    }

    pub(crate) fn result(&self) -> i64 {
        self.0.rax.cast_signed()
    }

    pub(crate) fn set_result(&mut self, result: i64) {
        self.0.rax = result.cast_unsigned();
    }

    /// What `cpuid` is asked: `eax` and `ecx`.
    pub(crate) fn question(&self) -> (u32, u32) {
        (self.0.rax as u32, self.0.rcx as u32)
    }

    /// What an instruction leaves in `eax`, `ebx`, `ecx` and `edx`; none where it leaves one alone.
    pub(crate) fn answer(&mut self, values: [Option<u32>; 4]) {
        let all = &mut self.0;
        let registers = [&mut all.rax, &mut all.rbx, &mut all.rcx, &mut all.rdx];
        for (register, value) in registers.into_iter().zip(values) {
            *register = value.map_or(*register, u64::from);
        }
    }

    /// The address of the next instruction.
    pub(crate) fn position(&self) -> u64 {
        self.0.rip
    }

    pub(crate) fn set_position(&mut self, position: u64) {
        self.0.rip = position;
    }

    /// Goes back to the instruction that makes this system call.
    pub(crate) fn repeat_call(&mut self, number: i64) {
        const SYSCALL: u64 = 2;
        self.set_call(-1);
        self.set_result(number);
        self.0.rip -= SYSCALL;
    }

    pub(crate) fn stack(&self) -> u64 {
        self.0.rsp
    }
}

impl PartialEq for Registers {
    fn eq(&self, other: &Registers) -> bool {
        const SIZE: usize = size_of::<libc::user_regs_struct>() / size_of::<u64>();
        // SAFETY: so many numbers and nothing else.
        let numbers = |one: &Registers| -> [u64; SIZE] { unsafe { std::mem::transmute(one.0) } };
        numbers(self) == numbers(other)
    }
}

/// A thread's registers for floating-point numbers and vectors.
pub(crate) type Floats = [u64; FLOATS];
const FLOATS: usize = size_of::<libc::user_fpregs_struct>() / size_of::<u64>();

/// Why a thread stands still.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum StopReason {
    /// It is about to make a system call that the filter sends here.
    Call,
    /// It comes back from a system call.
    Returned,
    /// It has made a thread or a process.
    Born,
    /// As [`StopReason::Born`], and it waits until the child runs another program or ends.
    BornWaiting,
    /// That child does so now.
    Released,
    /// It runs another program.
    Exec,
    /// It was interrupted, or has just been born.
    Interrupted,
    /// A signal such as SIGSTOP has stopped its process.
    GroupStop,
    /// A signal is about to be delivered.
    Signal(i32),
    /// It is no more.
    Ended(Exit),
}

fn decode(status: c_int) -> StopReason {
    if libc::WIFEXITED(status) {
        return StopReason::Ended(Exit::Code(libc::WEXITSTATUS(status)));
    }
    if libc::WIFSIGNALED(status) {
        return StopReason::Ended(Exit::Signal(libc::WTERMSIG(status)));
    }
    match (status >> 16, libc::WSTOPSIG(status)) {
        (libc::PTRACE_EVENT_SECCOMP, _) => StopReason::Call,
        (libc::PTRACE_EVENT_CLONE | libc::PTRACE_EVENT_FORK, _) => StopReason::Born,
        (libc::PTRACE_EVENT_VFORK, _) => StopReason::BornWaiting,
        (libc::PTRACE_EVENT_VFORK_DONE, _) => StopReason::Released,
        (libc::PTRACE_EVENT_EXEC, _) => StopReason::Exec,
        (0, signal) if signal == libc::SIGTRAP | 0x80 => StopReason::Returned,
        (0, signal) => StopReason::Signal(signal),
        (_, libc::SIGSTOP | libc::SIGTSTP | libc::SIGTTIN | libc::SIGTTOU) => StopReason::GroupStop,
        _ => StopReason::Interrupted,
    }
}

/// What [`wait`] waited for.
pub(crate) enum WaitStatus {
    /// Something happened to a traced thread.
    Event(Tid, StopReason),
    /// Nothing did for 10 ms: see [`Watchdog`].
    Tick,
    /// Nobody is left.
    Nobody,
}

/// Waits until something happens to a traced thread.
pub(crate) fn wait() -> WaitStatus {
    match wait_for(-1, libc::__WALL | libc::__WNOTHREAD) {
        Some((tid, event)) => WaitStatus::Event(tid, event),
        None if last_error() == libc::EINTR => WaitStatus::Tick,
        None => WaitStatus::Nobody,
    }
}

/// What happened to this thread next, however long that takes.
pub(crate) fn wait_only(tid: Tid) -> StopReason {
    loop {
        match wait_for(tid, libc::__WALL) {
            Some((_, event)) => return event,
            None if last_error() == libc::EINTR => {}
            None => return StopReason::Ended(Exit::Signal(libc::SIGKILL)),
        }
    }
}

fn wait_for(tid: Tid, flags: c_int) -> Option<(Tid, StopReason)> {
    let mut status = 0;
    // SAFETY: the status is a place of ours.
    let found = unsafe { libc::waitpid(tid, &raw mut status, flags) };
    (found > 0).then(|| (found, decode(status)))
}

fn last_error() -> i32 {
    io::Error::last_os_error().raw_os_error().unwrap_or(0)
}

fn request(request: libc::c_uint, tid: Tid, address: usize, data: usize) -> bool {
    // SAFETY: all requests of this module take numbers or places of ours that are large enough.
    unsafe { libc::ptrace(request, tid, address, data) != -1 }
}

/// Begins to trace a process. When this thread ends, however it does, the process is killed.
pub(crate) fn seize(tid: Tid) -> io::Result<()> {
    let options = libc::PTRACE_O_TRACESYSGOOD
        | libc::PTRACE_O_TRACEFORK
        | libc::PTRACE_O_TRACEVFORK
        | libc::PTRACE_O_TRACECLONE
        | libc::PTRACE_O_TRACEEXEC
        | libc::PTRACE_O_TRACEVFORKDONE
        | libc::PTRACE_O_TRACESECCOMP
        | libc::PTRACE_O_EXITKILL;
    match request(libc::PTRACE_SEIZE, tid, 0, options as usize) {
        true => Ok(()),
        false => Err(io::Error::last_os_error()),
    }
}

/// How far a thread goes on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Until {
    /// To the next event of any other kind.
    Event,
    /// To the end of the system call it is about to make.
    Return,
    /// By one instruction.
    Step,
}

/// Lets a thread go on, with a signal or 0. False if it has died.
pub(crate) fn go_on(tid: Tid, until: Until, signal: i32) -> bool {
    let kind = match until {
        Until::Event => libc::PTRACE_CONT,
        Until::Return => libc::PTRACE_SYSCALL,
        Until::Step => libc::PTRACE_SINGLESTEP,
    };
    request(kind, tid, 0, signal as usize)
}

/// Stops a thread each time it is about to execute the instruction at this address, with a SIGTRAP; at 0 it
/// stops nowhere. For a thread that stands still.
pub(crate) fn set_trap(tid: Tid, address: u64) {
    const WHERE: usize = offset_of!(libc::user, u_debugreg);
    const WHETHER: usize = WHERE + 7 * size_of::<c_long>();
    request(libc::PTRACE_POKEUSER, tid, WHETHER, 0);
    if address != 0 {
        request(libc::PTRACE_POKEUSER, tid, WHERE, address as usize);
        request(libc::PTRACE_POKEUSER, tid, WHETHER, 1);
    }
}

/// Stops a thread that runs or waits in the kernel; [`StopReason::Interrupted`] follows.
pub(crate) fn interrupt(tid: Tid) {
    request(libc::PTRACE_INTERRUPT, tid, 0, 0);
}

/// The number that belongs to the last event: of the child that was born, of the thread that ran
/// the new program.
pub(crate) fn event_number(tid: Tid) -> Tid {
    let mut number: c_long = 0;
    request(libc::PTRACE_GETEVENTMSG, tid, 0, (&raw mut number) as usize);
    number as Tid
}

/// The signals that a thread has blocked.
pub(crate) fn blocked(tid: Tid) -> u64 {
    let mut mask = 0;
    request(libc::PTRACE_GETSIGMASK, tid, 8, (&raw mut mask) as usize);
    mask
}

pub(crate) fn block(tid: Tid, mask: u64) {
    request(libc::PTRACE_SETSIGMASK, tid, 8, (&raw const mask) as usize);
}

pub(crate) fn floats(tid: Tid) -> Floats {
    let mut floats = [0; FLOATS];
    request(libc::PTRACE_GETFPREGS, tid, 0, (&raw mut floats) as usize);
    floats
}

pub(crate) fn registers(tid: Tid) -> Registers {
    // SAFETY: plain numbers, for which zero is a value.
    let mut registers: libc::user_regs_struct = unsafe { std::mem::zeroed() };
    request(libc::PTRACE_GETREGS, tid, 0, (&raw mut registers) as usize);
    Registers(registers)
}

pub(crate) fn set_registers(tid: Tid, registers: &Registers) {
    request(
        libc::PTRACE_SETREGS,
        tid,
        0,
        (&raw const registers.0) as usize,
    );
}

/// Reads a thread's memory. False if some of it is not there.
pub(crate) fn read(tid: Tid, address: u64, to: &mut [u8]) -> bool {
    let local = libc::iovec {
        iov_base: to.as_mut_ptr().cast(),
        iov_len: to.len(),
    };
    let remote = libc::iovec {
        iov_base: address as *mut c_void,
        iov_len: to.len(),
    };
    // SAFETY: the kernel writes to `to` alone and checks the other address.
    let read = unsafe { libc::process_vm_readv(tid, &raw const local, 1, &raw const remote, 1, 0) };
    read == to.len().cast_signed()
        || refused(read, tid).is_some_and(|memory| memory.read_exact_at(to, address).is_ok())
}

/// The file of a thread's memory, if the faster call was refused: containers do that, and let tracers
/// open the file.
fn refused(result: isize, tid: Tid) -> Option<File> {
    let refused = result < 0 && [libc::EPERM, libc::ENOSYS].contains(&last_error());
    let path = || format!("/proc/{tid}/mem");
    refused.then(|| File::options().read(true).write(true).open(path()).ok())?
}

/// Writes to a thread's memory as the thread could itself. False if some of it is not there.
pub(crate) fn write(tid: Tid, address: u64, from: &[u8]) -> bool {
    let local = libc::iovec {
        iov_base: from.as_ptr().cast_mut().cast(),
        iov_len: from.len(),
    };
    let remote = libc::iovec {
        iov_base: address as *mut c_void,
        iov_len: from.len(),
    };
    // SAFETY: the kernel only reads `from` and checks the other address.
    let written =
        unsafe { libc::process_vm_writev(tid, &raw const local, 1, &raw const remote, 1, 0) };
    written == from.len().cast_signed()
        || refused(written, tid).is_some_and(|memory| memory.write_all_at(from, address).is_ok())
}

/// Writes to a thread's memory even where the thread may not, such as its code.
pub(crate) fn patch(tid: Tid, address: u64, bytes: &[u8]) {
    const WORD: u64 = size_of::<c_long>() as u64;
    let begin = address - address % WORD;
    let mut words =
        vec![0; ((address + bytes.len() as u64 - begin).div_ceil(WORD) * WORD) as usize];
    read(tid, begin, &mut words);
    let offset = (address - begin) as usize;
    words[offset..offset + bytes.len()].copy_from_slice(bytes);
    for (index, word) in words.chunks_exact(WORD as usize).enumerate() {
        let word = usize::from_le_bytes(word.try_into().expect("a whole word"));
        request(
            libc::PTRACE_POKEDATA,
            tid,
            begin as usize + index * WORD as usize,
            word,
        );
    }
}

/// A descriptor of a process, duplicated into this one.
pub(crate) fn duplicate(pidfd: &OwnedFd, number: i32) -> Option<OwnedFd> {
    // SAFETY: numbers only; what comes back is a new descriptor that nobody else has.
    unsafe {
        let fd = libc::syscall(libc::SYS_pidfd_getfd, pidfd.as_raw_fd(), number, 0);
        (fd >= 0).then(|| OwnedFd::from_raw_fd(fd as i32))
    }
}

/// A handle of a process.
pub(crate) fn pidfd(process: Tid) -> io::Result<OwnedFd> {
    // SAFETY: numbers only; what comes back is a new descriptor that nobody else has.
    unsafe {
        match libc::syscall(libc::SYS_pidfd_open, process, 0) {
            -1 => Err(io::Error::last_os_error()),
            fd => Ok(OwnedFd::from_raw_fd(fd as i32)),
        }
    }
}

/// Which of these descriptors are ready for what is asked of them, without waiting.
pub(crate) fn ready<'a>(wanted: impl Iterator<Item = (&'a OwnedFd, i16)>) -> Vec<bool> {
    let descriptor = |(fd, events): (&OwnedFd, i16)| libc::pollfd {
        fd: fd.as_raw_fd(),
        events,
        revents: 0,
    };
    let mut polled: Vec<_> = wanted.map(descriptor).collect();
    // SAFETY: the array is ours and as long as said.
    unsafe { libc::poll(polled.as_mut_ptr(), polled.len() as libc::nfds_t, 0) };
    polled.iter().map(|fd| fd.revents != 0).collect()
}

/// Whether reading from a descriptor never waits.
pub(crate) fn is_nonblocking(fd: &OwnedFd) -> bool {
    // SAFETY: numbers only.
    unsafe { libc::fcntl(fd.as_raw_fd(), libc::F_GETFL) & libc::O_NONBLOCK != 0 }
}

/// For how many nanoseconds reading from a descriptor waits at most, if it is a socket that was told.
pub(crate) fn receive_timeout(fd: &OwnedFd) -> Option<u64> {
    let mut time = [0_u64; 2];
    let mut size = size_of_val(&time) as libc::socklen_t;
    let (fd, to) = (fd.as_raw_fd(), (&raw mut time).cast());
    // SAFETY: the place is ours and as large as said.
    unsafe { libc::getsockopt(fd, libc::SOL_SOCKET, libc::SO_RCVTIMEO, to, &raw mut size) };
    let whole = time[0].saturating_mul(1_000_000_000);
    Some(whole.saturating_add(time[1] * 1_000)).filter(|&span| span > 0)
}

/// The next part of a file that is no hole.
pub(crate) fn next_data(file: &File, from: u64) -> Option<std::ops::Range<u64>> {
    // SAFETY: numbers only.
    let seek = |from: u64, what| unsafe { libc::lseek(file.as_raw_fd(), from.cast_signed(), what) };
    let begin = u64::try_from(seek(from, libc::SEEK_DATA)).ok()?;
    Some(begin..u64::try_from(seek(begin, libc::SEEK_HOLE)).ok()?)
}

/// Makes a timer descriptor ready at once, or as if it had never been set.
pub(crate) fn expire(timer: &OwnedFd, expired: bool) {
    // SAFETY: plain numbers, for which zero is a value; the place is ours.
    unsafe {
        let mut time: libc::itimerspec = std::mem::zeroed();
        time.it_value.tv_nsec = expired.into();
        let (fd, none) = (timer.as_raw_fd(), std::ptr::null_mut());
        libc::timerfd_settime(fd, 0, &raw const time, none);
        if expired {
            // The kernel's own clock has to pass a nanosecond.
            let mut fd = libc::pollfd {
                fd,
                events: libc::POLLIN,
                revents: 0,
            };
            libc::poll(&raw mut fd, 1, 100);
        }
    }
}

/// Sends a signal to a process, or to one thread of it.
pub(crate) fn signal(process: Tid, thread: Option<Tid>, signal: i32) {
    // SAFETY: numbers only.
    unsafe {
        match thread {
            Some(thread) => libc::syscall(libc::SYS_tgkill, process, thread, signal),
            None => libc::kill(process, signal).into(),
        };
    }
}

/// Keeps a thread, and what it starts, on these cores.
pub(crate) fn pin(tid: Tid, cores: &[usize]) {
    // SAFETY: plain numbers, for which zero is a value; the place is ours.
    unsafe {
        let mut set: libc::cpu_set_t = std::mem::zeroed();
        cores.iter().for_each(|&core| libc::CPU_SET(core, &mut set));
        libc::sched_setaffinity(tid, size_of::<libc::cpu_set_t>(), &raw const set);
    }
}

/// The core that this thread is on.
pub(crate) fn core() -> usize {
    // SAFETY: it takes nothing.
    unsafe { libc::sched_getcpu().max(0) as usize }
}

/// The cores that this thread may use.
pub(crate) fn cores() -> Vec<usize> {
    // SAFETY: plain numbers, for which zero is a value; the place is ours.
    unsafe {
        let mut set: libc::cpu_set_t = std::mem::zeroed();
        libc::sched_getaffinity(0, size_of::<libc::cpu_set_t>(), &raw mut set);
        let all = 0..libc::CPU_SETSIZE as usize;
        all.filter(|&core| libc::CPU_ISSET(core, &set)).collect()
    }
}

/// Interrupts [`wait`] every 10 ms while it exists. Belongs to the thread that made it.
pub(crate) struct Watchdog(libc::timer_t);

impl Watchdog {
    pub(crate) fn new() -> io::Result<Watchdog> {
        extern "C" fn nothing(_signal: c_int) {}
        const PERIOD: libc::timespec = libc::timespec {
            tv_sec: 0,
            tv_nsec: 10_000_000,
        };
        // SAFETY: plain data, for which zero is a value, in places of ours; the handler does
        // nothing, and nobody else uses the last real-time signal.
        unsafe {
            let signal = libc::SIGRTMAX();
            let mut action: libc::sigaction = std::mem::zeroed();
            action.sa_sigaction = nothing as extern "C" fn(c_int) as usize;
            libc::sigaction(signal, &raw const action, std::ptr::null_mut());
            let mut event: libc::sigevent = std::mem::zeroed();
            event.sigev_notify = libc::SIGEV_THREAD_ID;
            event.sigev_signo = signal;
            event.sigev_notify_thread_id = libc::gettid();
            let mut timer: libc::timer_t = std::ptr::null_mut();
            let clock = libc::CLOCK_MONOTONIC;
            if libc::timer_create(clock, &raw mut event, &raw mut timer) != 0 {
                return Err(io::Error::last_os_error());
            }
            let time = libc::itimerspec {
                it_interval: PERIOD,
                it_value: PERIOD,
            };
            libc::timer_settime(timer, 0, &raw const time, std::ptr::null_mut());
            Ok(Watchdog(timer))
        }
    }
}

impl Drop for Watchdog {
    fn drop(&mut self) {
        // SAFETY: made in `new`, deleted once.
        unsafe { libc::timer_delete(self.0) };
    }
}

/// While it exists, the instructions that are faults in the nodes (`rdtsc`, perhaps `cpuid`) are in this
/// thread, too: otherwise the processor's settings would have to change at each switch between them, which
/// takes as long as all the rest of a stop. The clock cannot be read meanwhile.
pub(crate) struct Trapping(());

impl Trapping {
    pub(crate) fn new() -> Trapping {
        set_trapping(true);
        Trapping(())
    }

    /// Does something that may read the clock.
    pub(crate) fn lift<T>(act: impl FnOnce() -> T) -> T {
        set_trapping(false);
        let done = act();
        set_trapping(true);
        done
    }
}

impl Drop for Trapping {
    fn drop(&mut self) {
        set_trapping(false);
    }
}

fn set_trapping(on: bool) {
    let setting = if on {
        libc::PR_TSC_SIGSEGV
    } else {
        libc::PR_TSC_ENABLE
    };
    // SAFETY: numbers only.
    unsafe { libc::prctl(libc::PR_SET_TSC, setting) };
    allow_cpuid(!on);
}

/// What `arch_prctl` is told to allow or forbid `cpuid`.
pub(crate) const SET_CPUID: u64 = 0x1012;

/// Whether this thread may execute `cpuid`. False if the processor gives no choice.
pub(crate) fn allow_cpuid(allowed: bool) -> bool {
    // SAFETY: numbers only.
    unsafe { libc::syscall(libc::SYS_arch_prctl, SET_CPUID, u64::from(allowed)) == 0 }
}

/// What the real processor answers.
#[allow(unused_unsafe, reason = "older compilers ask for it")]
pub(crate) fn cpuid(leaf: u32, part: u32) -> [u32; 4] {
    // SAFETY: every x86-64 has it.
    let answer = unsafe { std::arch::x86_64::__cpuid_count(leaf, part) };
    [answer.eax, answer.ebx, answer.ecx, answer.edx]
}

/// A page that a node's processes share with the tracer.
pub(crate) struct SharedPage(*mut AtomicU64);

impl SharedPage {
    pub(crate) const SIZE: usize = 4096;

    /// Maps the beginning of a file.
    pub(crate) fn map(file: &impl AsRawFd) -> io::Result<SharedPage> {
        // SAFETY: a new mapping at an address that the kernel chooses.
        let address = unsafe {
            libc::mmap(
                std::ptr::null_mut(),
                SharedPage::SIZE,
                libc::PROT_READ | libc::PROT_WRITE,
                libc::MAP_SHARED,
                file.as_raw_fd(),
                0,
            )
        };
        match address {
            libc::MAP_FAILED => Err(io::Error::last_os_error()),
            address => Ok(SharedPage(address.cast())),
        }
    }

    fn word(&self, index: usize) -> &AtomicU64 {
        assert!(index < SharedPage::SIZE / size_of::<u64>());
        // SAFETY: within the page, which is mapped as long as this exists.
        unsafe { &*self.0.add(index) }
    }

    pub(crate) fn get(&self, index: usize) -> u64 {
        self.word(index).load(Ordering::Relaxed)
    }

    pub(crate) fn set(&self, index: usize, value: u64) {
        self.word(index).store(value, Ordering::Relaxed);
    }
}

impl Drop for SharedPage {
    fn drop(&mut self) {
        // SAFETY: mapped in `map`; no reference outlives this.
        unsafe { libc::munmap(self.0.cast(), SharedPage::SIZE) };
    }
}

/// What a child does before it runs a traced program: the same addresses in each run, and the
/// filter. Nobody can take either back.
pub(crate) fn confine(filter: &[libc::sock_filter]) -> io::Result<()> {
    const FILTER: libc::c_ulong = 1;
    let program = libc::sock_fprog {
        len: filter.len() as u16,
        filter: filter.as_ptr().cast_mut(),
    };
    // SAFETY: the kernel reads the program before the call returns.
    unsafe {
        libc::personality(libc::ADDR_NO_RANDOMIZE as libc::c_ulong);
        if libc::prctl(libc::PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0
            || libc::syscall(libc::SYS_seccomp, FILTER, 0, &raw const program) != 0
        {
            return Err(io::Error::last_os_error());
        }
    }
    Ok(())
}

/// Offsets that a filter reads of a system call.
pub(crate) const CALL_NUMBER: u32 = offset_of!(libc::seccomp_data, nr) as u32;
pub(crate) const CALL_ARCHITECTURE: u32 = offset_of!(libc::seccomp_data, arch) as u32;
pub(crate) const CALL_ARGUMENTS: u32 = offset_of!(libc::seccomp_data, args) as u32;

/// The library of clock functions that the kernel maps into every process.
pub(crate) fn vdso() -> &'static [u8] {
    // SAFETY: the kernel maps it for the life of this process; its last page is whole.
    unsafe {
        let address = libc::getauxval(libc::AT_SYSINFO_EHDR) as *const u8;
        if address.is_null() {
            &[]
        } else {
            std::slice::from_raw_parts(address, SharedPage::SIZE)
        }
    }
}

/// The machine code of this program between two addresses.
pub(crate) fn code(begin: usize, end: usize) -> &'static [u8] {
    // SAFETY: both are labels of one block of assembly, in this order.
    unsafe { std::slice::from_raw_parts(begin as *const u8, end - begin) }
}

/// Lets a command do this between its birth and its program. It gets the new process.
pub(crate) fn before_program(
    command: &mut Command,
    act: impl FnMut() -> io::Result<()> + Send + Sync + 'static,
) {
    // SAFETY: whoever starts traced programs has no other thread that could hold a lock which the new
    // process needs.
    unsafe { command.pre_exec(act) };
}
