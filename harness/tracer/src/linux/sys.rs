//! What Linux offers a tracer, as safe functions. All `unsafe` code of this crate is here.
//!
//! A [`Tid`] names a thread that this thread traces. Whoever holds one may find that it has died
//! meanwhile, from a SIGKILL at any moment: then reads give nothing, writes do nothing, and
//! [`wait`] tells of the death.
//!
//! ptrace, process memory and CPU affinity go through nix. Descriptors go through rustix, as in the
//! rest of the workspace. Raw libc calls remain where neither has a wrapper, and wherever a signal
//! number is involved: nodes and the [`Watchdog`] use real-time signals, which nix's `Signal` cannot
//! represent.

use std::fs::File;
use std::io::{self, IoSlice, IoSliceMut};
use std::mem::{offset_of, size_of};
use std::os::fd::{AsRawFd, OwnedFd};
use std::os::unix::fs::FileExt;
use std::os::unix::process::CommandExt;
use std::process::Command;
use std::sync::atomic::{AtomicU64, Ordering};

use libc::{c_int, c_long, pid_t};
use nix::errno::Errno;
use nix::sched::{self, CpuSet};
use nix::sys::ptrace::{self, AddressType, Options, regset};
use nix::sys::uio::{self, RemoteIoVec};
use nix::unistd::Pid;
use rustix::event::{PollFd, PollFlags, poll};
use rustix::fs::{OFlags, SeekFrom};
use rustix::net::sockopt::{self, Timeout};
use rustix::process::{PidfdFlags, PidfdGetfdFlags};
use rustix::time::{Itimerspec, TimerfdTimerFlags, Timespec};

use crate::Exit;

/// A thread's number.
pub(crate) type Tid = pid_t;

/// A thread's registers.
#[derive(Clone, Copy, PartialEq)]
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

/// A thread's floating-point and vector registers, or `None` if the thread has died.
pub(crate) type Floats = Option<libc::user_fpregs_struct>;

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
        None if Errno::last() == Errno::EINTR => WaitStatus::Tick,
        None => WaitStatus::Nobody,
    }
}

/// What happened to this thread next, however long that takes.
pub(crate) fn wait_only(tid: Tid) -> StopReason {
    loop {
        match wait_for(tid, libc::__WALL) {
            Some((_, event)) => return event,
            None if Errno::last() == Errno::EINTR => {}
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

/// Makes a ptrace request that nix does not cover. Returns whether it succeeded.
fn request(request: libc::c_uint, tid: Tid, address: usize, data: usize) -> bool {
    // SAFETY: every caller passes integers, or a pointer to a buffer of the size that `request` needs.
    unsafe { libc::ptrace(request, tid, address, data) != -1 }
}

/// Begins to trace a process. When this thread ends, however it does, the process is killed.
pub(crate) fn seize(tid: Tid) -> io::Result<()> {
    let options = Options::PTRACE_O_TRACESYSGOOD
        | Options::PTRACE_O_TRACEFORK
        | Options::PTRACE_O_TRACEVFORK
        | Options::PTRACE_O_TRACECLONE
        | Options::PTRACE_O_TRACEEXEC
        | Options::PTRACE_O_TRACEVFORKDONE
        | Options::PTRACE_O_TRACESECCOMP
        | Options::PTRACE_O_EXITKILL;
    Ok(ptrace::seize(Pid::from_raw(tid), options)?)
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
    let set_debug_register = |index: usize, value: u64| {
        let offset = offset_of!(libc::user, u_debugreg) + index * size_of::<c_long>();
        _ = ptrace::write_user(
            Pid::from_raw(tid),
            offset as AddressType,
            value.cast_signed(),
        );
    };
    // DR0 holds the address of the breakpoint, and DR7 enables it.
    set_debug_register(7, 0);
    if address != 0 {
        set_debug_register(0, address);
        set_debug_register(7, 1);
    }
}

/// Stops a thread that runs or waits in the kernel; [`StopReason::Interrupted`] follows.
pub(crate) fn interrupt(tid: Tid) {
    _ = ptrace::interrupt(Pid::from_raw(tid));
}

/// The number that belongs to the last event: of the child that was born, of the thread that ran
/// the new program.
pub(crate) fn event_number(tid: Tid) -> Tid {
    ptrace::getevent(Pid::from_raw(tid)).unwrap_or(0) as Tid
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
    ptrace::getregset::<regset::NT_PRFPREG>(Pid::from_raw(tid)).ok()
}

/// Returns a thread's registers, or zeros if the thread has died.
pub(crate) fn registers(tid: Tid) -> Registers {
    // SAFETY: the struct contains only integers.
    let zeros = |_| unsafe { std::mem::zeroed() };
    Registers(ptrace::getregs(Pid::from_raw(tid)).unwrap_or_else(zeros))
}

pub(crate) fn set_registers(tid: Tid, registers: &Registers) {
    _ = ptrace::setregs(Pid::from_raw(tid), registers.0);
}

/// Reads a thread's memory. Returns false if part of the range is not mapped.
pub(crate) fn read(tid: Tid, address: u64, to: &mut [u8]) -> bool {
    let (base, len) = (address as usize, to.len());
    let remote = [RemoteIoVec { base, len }];
    let result = uio::process_vm_readv(Pid::from_raw(tid), &mut [IoSliceMut::new(to)], &remote);
    match result {
        Err(Errno::EPERM | Errno::ENOSYS) => memory(tid)
            .and_then(|memory| memory.read_exact_at(to, address))
            .is_ok(),
        result => result == Ok(len),
    }
}

/// Writes to a thread's memory. Returns false if part of the range is not writable.
pub(crate) fn write(tid: Tid, address: u64, from: &[u8]) -> bool {
    let (base, len) = (address as usize, from.len());
    let remote = [RemoteIoVec { base, len }];
    match uio::process_vm_writev(Pid::from_raw(tid), &[IoSlice::new(from)], &remote) {
        Err(Errno::EPERM | Errno::ENOSYS) => memory(tid)
            .and_then(|memory| memory.write_all_at(from, address))
            .is_ok(),
        result => result == Ok(len),
    }
}

/// Opens a thread's memory as a file. Containers that deny the faster `process_vm_readv` and
/// `process_vm_writev` still allow this to a tracer.
fn memory(tid: Tid) -> io::Result<File> {
    let path = format!("/proc/{tid}/mem");
    File::options().read(true).write(true).open(path)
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
        let word = c_long::from_le_bytes(word.try_into().expect("a whole word"));
        let address = begin + index as u64 * WORD;
        _ = ptrace::write(Pid::from_raw(tid), address as AddressType, word);
    }
}

/// Duplicates a descriptor of another process into this one.
pub(crate) fn duplicate(pidfd: &OwnedFd, number: i32) -> Option<OwnedFd> {
    // The number comes from a node, and rustix requires that it is not negative.
    if number < 0 {
        return None;
    }
    rustix::process::pidfd_getfd(pidfd, number, PidfdGetfdFlags::empty()).ok()
}

/// Opens a pidfd for a process.
pub(crate) fn pidfd(process: Tid) -> io::Result<OwnedFd> {
    let pid = rustix::process::Pid::from_raw(process).ok_or(io::ErrorKind::InvalidInput)?;
    Ok(rustix::process::pidfd_open(pid, PidfdFlags::empty())?)
}

/// Returns which descriptors are ready for their `poll` events, without blocking.
pub(crate) fn ready<'a>(wanted: impl Iterator<Item = (&'a OwnedFd, i16)>) -> Vec<bool> {
    let mut polled: Vec<_> = wanted
        .map(|(fd, events)| PollFd::new(fd, PollFlags::from_bits_retain(events.cast_unsigned())))
        .collect();
    _ = poll(&mut polled, Some(&Timespec::default()));
    polled.iter().map(|fd| !fd.revents().is_empty()).collect()
}

/// Returns whether a descriptor has `O_NONBLOCK` set.
pub(crate) fn is_nonblocking(fd: &OwnedFd) -> bool {
    rustix::fs::fcntl_getfl(fd).is_ok_and(|flags| flags.contains(OFlags::NONBLOCK))
}

/// Returns the receive timeout in nanoseconds, if the descriptor is a socket that has one.
pub(crate) fn receive_timeout(fd: &OwnedFd) -> Option<u64> {
    let timeout = sockopt::socket_timeout(fd, Timeout::Recv).ok()??;
    Some(timeout.as_nanos().try_into().unwrap_or(u64::MAX))
}

/// Returns the next range of a sparse file that contains data.
pub(crate) fn next_data(file: &File, from: u64) -> Option<std::ops::Range<u64>> {
    let begin = rustix::fs::seek(file, SeekFrom::Data(from)).ok()?;
    Some(begin..rustix::fs::seek(file, SeekFrom::Hole(begin)).ok()?)
}

/// Makes a timerfd expire immediately, or disarms it.
pub(crate) fn expire(timer: &OwnedFd, expired: bool) {
    let nanos = |tv_nsec| Timespec { tv_sec: 0, tv_nsec };
    let time = Itimerspec {
        it_interval: nanos(0),
        it_value: nanos(expired.into()),
    };
    _ = rustix::time::timerfd_settime(timer, TimerfdTimerFlags::empty(), &time);
    if expired {
        // The kernel's own clock has to pass that nanosecond.
        _ = poll(
            &mut [PollFd::new(timer, PollFlags::IN)],
            Some(&nanos(100_000_000)),
        );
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

/// Restricts a thread, and the threads that it starts, to these cores.
pub(crate) fn pin(tid: Tid, cores: &[usize]) {
    let mut set = CpuSet::new();
    if cores.iter().try_for_each(|&core| set.set(core)).is_ok() {
        _ = sched::sched_setaffinity(Pid::from_raw(tid), &set);
    }
}

/// Returns the core that the calling thread runs on.
pub(crate) fn core() -> usize {
    sched::sched_getcpu().unwrap_or(0)
}

/// Returns the cores that the calling thread may use.
pub(crate) fn cores() -> Vec<usize> {
    let set = sched::sched_getaffinity(Pid::from_raw(0)).unwrap_or_default();
    (0..CpuSet::count())
        .filter(|&core| set.is_set(core) == Ok(true))
        .collect()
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
