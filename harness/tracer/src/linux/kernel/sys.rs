//! Safe wrappers for the system calls that the tracer uses.
//!
//! A [`Tid`] identifies a tracee of the calling thread. A tracee can be killed by SIGKILL at any
//! time. Reads then fail, writes have no effect, and [`wait`] reports the exit.
//!
//! ptrace, process memory and CPU affinity go through nix. File descriptors go through rustix, as
//! in the rest of the workspace. Raw libc calls remain where neither has a wrapper, and wherever a
//! signal number is involved: nodes and the [`WatchdogTimer`] use real-time signals, which nix's
//! `Signal` cannot represent.

use std::ffi::OsString;
use std::fs::File;
use std::io::{self, IoSlice, IoSliceMut};
use std::os::fd::{AsRawFd, OwnedFd};
use std::os::unix::ffi::OsStringExt as _;
use std::os::unix::fs::FileExt;
use std::path::PathBuf;
use std::sync::LazyLock;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use libc::{c_int, c_long, pid_t};
use nix::errno::Errno;
use nix::sched::{self, CpuSet};
use nix::sys::ptrace::{self, AddressType, Options, regset};
use nix::sys::uio::{self, RemoteIoVec};
use nix::unistd::Pid;
use rustix::event::{PollFd, PollFlags, poll};
use rustix::fs::SeekFrom;
use rustix::net::sockopt::{self, Timeout};
use rustix::process::PidfdFlags;
use rustix::time::Timespec;

use crate::Exit;
use crate::system::arch::{self, FpRegisters, Registers};
use crate::system::kernel::{proc, slowdown};

/// A thread ID in the tracer's PID namespace.
pub(crate) type Tid = pid_t;

/// The TID that stands for the calling thread.
pub(crate) const CALLING_THREAD: Tid = 0;
/// A divisor of every page size. An aligned block of this size is mapped entirely or not at all.
pub(crate) const MIN_PAGE_SIZE: u64 = 4096;
/// The kernel's internal error for an interrupted system call that may be restarted.
pub(crate) const ERESTARTSYS: i64 = 512;
/// The kernel's internal error for a call that it restarts unless a signal handler runs.
pub(crate) const ERESTARTNOHAND: i64 = 514;

/// Returns the period of the [`WatchdogTimer`] in nanoseconds, on a machine without a [`slowdown`].
///
/// In a debug build, tests can shorten the period to check that ticks have no effect on a run.
pub(crate) fn tick_period() -> u64 {
    static HAS_FAST_TICKS: LazyLock<bool> = LazyLock::new(|| {
        cfg!(debug_assertions) && std::env::var_os("SWELKIE_TEST_FAST_TICKS").is_some()
    });
    if *HAS_FAST_TICKS { 200_000 } else { 10_000_000 }
}

/// Returns the kernel's page size in bytes.
pub(crate) fn page_size() -> u64 {
    // SAFETY: `getauxval` has no preconditions.
    unsafe { libc::getauxval(libc::AT_PAGESZ) }
}

/// Returns the bit that represents `signal` in a signal mask.
pub(crate) const fn signal_bit(signal: c_int) -> u64 {
    1 << (signal - 1)
}

/// Returns the name of a native system call.
pub(crate) fn syscall_name(number: c_long) -> Option<&'static str> {
    let call = syscalls::Sysno::new(number.try_into().ok()?)?;
    Some(call.name())
}

/// A state change of a tracee, as reported by `waitpid`. See ptrace(2).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum StopReason {
    /// `PTRACE_EVENT_SECCOMP`: the thread is about to make an intercepted system call.
    SyscallEntry,
    /// A syscall-exit-stop: the thread is returning from a system call.
    SyscallExit,
    /// `PTRACE_EVENT_CLONE` or `PTRACE_EVENT_FORK`: the thread has created a thread or process.
    Clone,
    /// `PTRACE_EVENT_VFORK`: the thread will block until its new child calls `execve` or exits.
    Vfork,
    /// `PTRACE_EVENT_VFORK_DONE`: the child of a `vfork` has called `execve` or exited.
    VforkDone,
    /// `PTRACE_EVENT_EXEC`: the thread has loaded a new program.
    Exec,
    /// `PTRACE_EVENT_STOP`: the thread was stopped by `PTRACE_INTERRUPT`, or has just been created.
    Interrupted,
    /// A group-stop: a signal such as SIGSTOP has stopped the process.
    GroupStop,
    /// A signal-delivery-stop: this signal is about to be delivered.
    Signal(i32),
    /// The thread has exited or was killed.
    Exited(Exit),
}

/// Decodes a status from `waitpid`.
fn decode(status: c_int) -> StopReason {
    /// The signal of a syscall-stop with `PTRACE_O_TRACESYSGOOD`.
    const SYSCALL_TRAP: c_int = libc::SIGTRAP | 0x80;

    if libc::WIFEXITED(status) {
        return StopReason::Exited(Exit::Code(libc::WEXITSTATUS(status)));
    }
    if libc::WIFSIGNALED(status) {
        return StopReason::Exited(Exit::Signal(libc::WTERMSIG(status)));
    }

    // The bits above the stop signal hold the `PTRACE_EVENT_*` number, or 0 if there is none.
    let ptrace_event = status >> 16;
    match (ptrace_event, libc::WSTOPSIG(status)) {
        (libc::PTRACE_EVENT_SECCOMP, _) => StopReason::SyscallEntry,
        (libc::PTRACE_EVENT_CLONE | libc::PTRACE_EVENT_FORK, _) => StopReason::Clone,
        (libc::PTRACE_EVENT_VFORK, _) => StopReason::Vfork,
        (libc::PTRACE_EVENT_VFORK_DONE, _) => StopReason::VforkDone,
        (libc::PTRACE_EVENT_EXEC, _) => StopReason::Exec,
        (0, SYSCALL_TRAP) => StopReason::SyscallExit,
        (0, signal) => StopReason::Signal(signal),
        // Only `PTRACE_EVENT_STOP` remains. It is a group-stop if it reports a stopping signal.
        (_, libc::SIGSTOP | libc::SIGTSTP | libc::SIGTTIN | libc::SIGTTOU) => StopReason::GroupStop,
        _ => StopReason::Interrupted,
    }
}

/// The result of [`wait`].
pub(crate) enum WaitStatus {
    /// A tracee has changed state.
    Event(Tid, StopReason),
    /// The [`WatchdogTimer`] interrupted the wait.
    Tick,
}

/// Waits for the thread `tid` of `process` to change state, or for the next watchdog tick.
///
/// If a tick finds that the thread cannot proceed, this checks the tracees that it may be waiting
/// for. It leaves all others alone, because real time must not decide in which order parents learn
/// of their children's exits. Waiting for one thread also takes constant time since Linux 5.14.
pub(crate) fn wait(tid: Tid, process: Tid) -> WaitStatus {
    match waitpid(tid, libc::__WALL) {
        Some((_, event)) => WaitStatus::Event(tid, event),
        None if Errno::last() == Errno::EINTR => {
            if proc::is_running_or_stopped(tid) {
                return WaitStatus::Tick;
            }

            // An exit or an `execve` waits until the other threads of its process have been
            // collected. The exit of PID 1 waits for all processes of its namespace.
            let change = if proc::namespace_tid(process) == 1 {
                try_wait()
            } else {
                proc::threads(process)
                    .find_map(|thread| waitpid(thread, libc::__WALL | libc::WNOHANG))
            };
            match change {
                Some((changed, event)) => WaitStatus::Event(changed, event),
                None => WaitStatus::Tick,
            }
        }
        // The thread has taken over the PID of its process in `execve`.
        None if tid != process => wait(process, process),
        // No exit status can be collected anymore, so treat the process as killed.
        None => WaitStatus::Event(tid, StopReason::Exited(Exit::Signal(libc::SIGKILL))),
    }
}

/// Returns a change of state that any tracee has already made.
pub(crate) fn try_wait() -> Option<(Tid, StopReason)> {
    waitpid(-1, libc::__WALL | libc::__WNOTHREAD | libc::WNOHANG)
}

/// Waits for the tracee `tid` to change state, ignoring watchdog ticks.
pub(crate) fn wait_for_thread(tid: Tid) -> StopReason {
    loop {
        match waitpid(tid, libc::__WALL) {
            Some((_, event)) => return event,
            None if Errno::last() == Errno::EINTR => {}
            None => return StopReason::Exited(Exit::Signal(libc::SIGKILL)),
        }
    }
}

fn waitpid(tid: Tid, flags: c_int) -> Option<(Tid, StopReason)> {
    let mut status = 0;
    // SAFETY: `status` is a valid, writable `c_int` for the duration of the call.
    let pid = unsafe { libc::waitpid(tid, &raw mut status, flags) };
    (pid > 0).then(|| (pid, decode(status)))
}

/// Makes a ptrace request that nix does not cover. It has no effect if the thread has died.
///
/// # Safety
/// If `request` treats `address` or `data` as a pointer into this process, it must point to a
/// buffer of the size that `request` needs.
pub(crate) unsafe fn request(request: libc::c_uint, tid: Tid, address: usize, data: usize) {
    // SAFETY: the caller guarantees that any pointer is valid.
    unsafe { libc::ptrace(request, tid, address, data) };
}

/// Returns `true` if the `ptrace` system call is not implemented.
pub(crate) fn lacks_ptrace() -> bool {
    ptrace::getevent(Pid::from_raw(CALLING_THREAD)) == Err(Errno::ENOSYS)
}

/// Attaches to a process with `PTRACE_SEIZE`. The kernel kills it when the calling thread exits.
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

/// The point at which a resumed thread stops again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Until {
    /// The next ptrace event or signal (`PTRACE_CONT`).
    Event,
    /// The exit of the current system call (`PTRACE_SYSCALL`).
    SyscallExit,
    /// The next instruction (`PTRACE_SINGLESTEP`).
    Step,
}

/// Resumes a stopped thread. A signal at which the thread has stopped is discarded.
pub(crate) fn resume(tid: Tid, until: Until) {
    resume_with_signal(tid, until, None);
}

/// Resumes a stopped thread, and delivers the `signal` at which it has stopped.
pub(crate) fn resume_with_signal(tid: Tid, until: Until, signal: Option<c_int>) {
    let kind = match until {
        Until::Event => libc::PTRACE_CONT,
        Until::SyscallExit => libc::PTRACE_SYSCALL,
        Until::Step => {
            arch::prepare_single_step(tid);
            libc::PTRACE_SINGLESTEP
        }
    };
    // SAFETY: these requests take no pointers.
    unsafe { request(kind, tid, 0, signal.unwrap_or(0) as usize) };
}

/// Returns the signal at which a thread has stopped, or `None` if the thread is not stopped.
pub(crate) fn signal_info(tid: Tid) -> Option<libc::siginfo_t> {
    ptrace::getsiginfo(Pid::from_raw(tid)).ok()
}

/// Returns `true` if a thread is stopped with [`StopReason::SyscallEntry`].
pub(crate) fn is_at_syscall_entry(tid: Tid) -> bool {
    const CODE: c_int = libc::SIGTRAP | (libc::PTRACE_EVENT_SECCOMP << 8);
    signal_info(tid).is_some_and(|info| info.si_code == CODE)
}

/// Iterates over the signals that are pending for a stopped thread, or for its process.
pub(crate) fn queued_signals(tid: Tid) -> impl Iterator<Item = SignalInfo> {
    const THREAD_QUEUE: u32 = 0;
    const PROCESS_QUEUE: u32 = 1;

    /// The kernel's `struct ptrace_peeksiginfo_args`.
    #[repr(C)]
    struct Range {
        offset: u64,
        queue: u32,
        count: i32,
    }

    [THREAD_QUEUE, PROCESS_QUEUE]
        .into_iter()
        .flat_map(move |queue| {
            (0..).map_while(move |offset| {
                let range = Range {
                    offset,
                    queue,
                    count: 1,
                };
                let mut info = SignalInfo::default();
                let (address, data) = (&raw const range, &raw mut info);
                // SAFETY: the request reads `range`, and writes at most one `siginfo_t` to `info`.
                unsafe {
                    request(
                        libc::PTRACE_PEEKSIGINFO,
                        tid,
                        address as usize,
                        data as usize,
                    );
                }
                (info.signal != 0).then_some(info)
            })
        })
}

/// Returns `true` if any signal is pending for a stopped thread. This is much faster than procfs.
pub(crate) fn has_queued_signal(tid: Tid) -> bool {
    queued_signals(tid).next().is_some()
}

/// A `siginfo_t`, with the fields that it has for `SI_TIMER`.
#[derive(Default)]
#[repr(C)]
pub(crate) struct SignalInfo {
    pub(crate) signal: c_int,
    pub(crate) errno: c_int,
    pub(crate) code: c_int,
    pub(crate) padding: c_int,
    pub(crate) timer: c_int,
    pub(crate) overruns: c_int,
    pub(crate) value: u64,
    pub(crate) unused: [u64; 12],
}

const _: () = assert!(size_of::<SignalInfo>() == size_of::<libc::siginfo_t>());

/// Like [`signal`], for a signal with details.
pub(crate) fn queue_signal(process: Tid, thread: Option<Tid>, info: &SignalInfo) {
    let signal = info.signal;
    let info = std::ptr::from_ref(info);
    // SAFETY: both calls only read the `siginfo_t` at `info`.
    unsafe {
        match thread {
            Some(tid) => libc::syscall(libc::SYS_rt_tgsigqueueinfo, process, tid, signal, info),
            None => libc::syscall(libc::SYS_rt_sigqueueinfo, process, signal, info),
        };
    }
}

/// Lets a stopped thread execute one instruction.
///
/// # Errors
/// Returns the stop reason if the thread stops for any reason other than the single step.
pub(crate) fn step(tid: Tid) -> Result<(), StopReason> {
    resume(tid, Until::Step);
    match wait_for_thread(tid) {
        StopReason::Signal(libc::SIGTRAP) => Ok(()),
        // Ignore an interrupt that arrived when the thread had already stopped.
        StopReason::Interrupted => step(tid),
        event => Err(event),
    }
}

/// Stops a running or sleeping thread. [`wait`] then reports [`StopReason::Interrupted`].
pub(crate) fn interrupt(tid: Tid) {
    _ = ptrace::interrupt(Pid::from_raw(tid));
}

/// Returns the message of the last ptrace event (`PTRACE_GETEVENTMSG`): the TID of the new child,
/// or the former TID of the thread that called `execve`.
pub(crate) fn event_tid(tid: Tid) -> Tid {
    ptrace::getevent(Pid::from_raw(tid)).unwrap_or(0) as Tid
}

/// Returns the signal mask of a thread.
pub(crate) fn signal_mask(tid: Tid) -> u64 {
    let mut mask = 0_u64;
    // SAFETY: the request writes 8 bytes to `mask`.
    unsafe { request(libc::PTRACE_GETSIGMASK, tid, 8, (&raw mut mask) as usize) };
    mask
}

pub(crate) fn set_signal_mask(tid: Tid, mask: u64) {
    // SAFETY: the request reads 8 bytes from `mask`.
    unsafe { request(libc::PTRACE_SETSIGMASK, tid, 8, (&raw const mask) as usize) };
}

/// Returns a thread's floating-point and vector registers, or `None` if the thread has died.
pub(crate) fn fp_registers(tid: Tid) -> Option<FpRegisters> {
    ptrace::getregset::<regset::NT_PRFPREG>(Pid::from_raw(tid)).ok()
}

/// Returns a thread's registers, or zeros if the thread has died.
pub(crate) fn registers(tid: Tid) -> Registers {
    Registers::read(tid).unwrap_or_else(Registers::zeroed)
}

pub(crate) fn set_registers(tid: Tid, registers: &Registers) {
    registers.write(tid);
}

/// Reads a thread's memory. Returns `false` if part of the range is not mapped.
pub(crate) fn read(tid: Tid, address: u64, buffer: &mut [u8]) -> bool {
    let len = buffer.len();
    let remote = [RemoteIoVec {
        base: address as usize,
        len,
    }];
    let result = uio::process_vm_readv(Pid::from_raw(tid), &mut [IoSliceMut::new(buffer)], &remote);
    match result {
        Err(Errno::EPERM | Errno::ENOSYS) => open_memory(tid)
            .and_then(|memory| memory.read_exact_at(buffer, address))
            .is_ok(),
        result => result == Ok(len),
    }
}

/// Reads a NUL-terminated path from a thread's memory.
pub(crate) fn read_path(tid: Tid, address: u64) -> PathBuf {
    // Read block by block, as the next page may be unmapped. A path spans at most two blocks.
    let mut bytes = Vec::new();
    for _ in 0..2 {
        let position = address + bytes.len() as u64;
        let mut chunk = vec![0; (MIN_PAGE_SIZE - position % MIN_PAGE_SIZE) as usize];
        if !read(tid, position, &mut chunk) {
            break;
        }
        if let Some(end) = chunk.iter().position(|&byte| byte == 0) {
            bytes.extend_from_slice(&chunk[..end]);
            break;
        }
        bytes.extend_from_slice(&chunk);
    }
    OsString::from_vec(bytes).into()
}

/// Writes to a thread's memory. Returns `false` if part of the range is not writable.
pub(crate) fn write(tid: Tid, address: u64, source: &[u8]) -> bool {
    let len = source.len();
    let remote = [RemoteIoVec {
        base: address as usize,
        len,
    }];
    match uio::process_vm_writev(Pid::from_raw(tid), &[IoSlice::new(source)], &remote) {
        Err(Errno::EPERM | Errno::ENOSYS) => open_memory(tid)
            .and_then(|memory| memory.write_all_at(source, address))
            .is_ok(),
        result => result == Ok(len),
    }
}

/// Opens a thread's memory as a file. Containers that deny the faster `process_vm_readv` and
/// `process_vm_writev` still allow this to a tracer.
fn open_memory(tid: Tid) -> io::Result<File> {
    let path = format!("/proc/{tid}/mem");
    File::options().read(true).write(true).open(path)
}

/// Writes to a thread's memory, even if it is read-only.
pub(crate) fn patch(tid: Tid, address: u64, bytes: &[u8]) {
    const WORD: usize = size_of::<c_long>();

    // For more than a few words, procfs is faster. The kernel may be configured to refuse this.
    if bytes.len() > 8 * WORD
        && let Ok(memory) = open_memory(tid)
        && memory.write_all_at(bytes, address).is_ok()
    {
        return;
    }

    // `PTRACE_POKEDATA` writes whole words, so the bytes around the patch must be read first.
    let offset = address as usize % WORD;
    let start = address - offset as u64;
    let mut region = vec![0; (offset + bytes.len()).next_multiple_of(WORD)];
    read(tid, start, &mut region);
    region[offset..offset + bytes.len()].copy_from_slice(bytes);

    let (words, _) = region.as_chunks::<WORD>();
    for (target, &word) in (start..).step_by(WORD).zip(words) {
        _ = ptrace::write(
            Pid::from_raw(tid),
            target as AddressType,
            c_long::from_le_bytes(word),
        );
    }
}

/// Returns `true` if two file descriptors, each given with its process, share an open file
/// description. Returns `false` if the system denies `kcmp`.
pub(crate) fn is_same_open_file(first: (Tid, i32), second: (Tid, i32)) -> bool {
    const KCMP_FILE: c_int = 0;

    let (first_process, first_fd) = first;
    let (second_process, second_fd) = second;
    // SAFETY: With `KCMP_FILE`, the call takes only integers.
    let order = unsafe {
        libc::syscall(
            libc::SYS_kcmp,
            first_process,
            second_process,
            KCMP_FILE,
            c_long::from(first_fd),
            c_long::from(second_fd),
        )
    };
    order == 0
}

/// Opens a pidfd for a process.
pub(crate) fn pidfd(process: Tid) -> io::Result<OwnedFd> {
    let pid = rustix::process::Pid::from_raw(process).ok_or(io::ErrorKind::InvalidInput)?;
    Ok(rustix::process::pidfd_open(pid, PidfdFlags::empty())?)
}

/// Polls without blocking. Returns `revents` for each file descriptor, or 0 if it is not ready.
pub(crate) fn poll_ready<'a>(interests: impl Iterator<Item = (&'a OwnedFd, i16)>) -> Vec<u16> {
    let mut polled: Vec<_> = interests
        .map(|(fd, events)| PollFd::new(fd, PollFlags::from_bits_retain(events.cast_unsigned())))
        .collect();
    if !polled.is_empty() {
        _ = poll(&mut polled, Some(&Timespec::default()));
    }
    polled.iter().map(|fd| fd.revents().bits()).collect()
}

/// Returns `true` if a file descriptor has a file status flag, such as `O_NONBLOCK`.
pub(crate) fn has_flag(fd: &OwnedFd, flag: c_int) -> bool {
    rustix::fs::fcntl_getfl(fd).is_ok_and(|flags| flags.bits().cast_signed() & flag != 0)
}

/// Returns `true` if a file descriptor is a socket.
pub(crate) fn is_socket(fd: &OwnedFd) -> bool {
    sockopt::socket_type(fd).is_ok()
}

/// Returns `SO_RCVTIMEO` in nanoseconds, if the file descriptor is a socket with such a timeout.
pub(crate) fn receive_timeout(fd: &OwnedFd) -> Option<u64> {
    let timeout = sockopt::socket_timeout(fd, Timeout::Recv).ok()??;
    Some(timeout.as_nanos().try_into().unwrap_or(u64::MAX))
}

/// The state of a TCP socket, as far as the tracer distinguishes it.
#[derive(Clone, Copy)]
pub(crate) enum TcpState {
    Connecting,
    Established,
    Other,
}

/// Returns the state of a TCP socket, or `Other` if the state cannot be read.
pub(crate) fn tcp_state(socket: &OwnedFd) -> TcpState {
    const TCP_ESTABLISHED: u8 = 1;
    const TCP_SYN_SENT: u8 = 2;

    // The state is the first byte of `struct tcp_info`.
    let mut state = 0_u8;
    let mut length: libc::socklen_t = 1;
    // SAFETY: the kernel writes at most `length` bytes to `state`.
    unsafe {
        libc::getsockopt(
            socket.as_raw_fd(),
            libc::IPPROTO_TCP,
            libc::TCP_INFO,
            (&raw mut state).cast(),
            &raw mut length,
        );
    }
    match state {
        TCP_ESTABLISHED => TcpState::Established,
        TCP_SYN_SENT => TcpState::Connecting,
        _ => TcpState::Other,
    }
}

/// Returns the number of bytes that a TCP socket has accepted but not yet sent.
pub(crate) fn unsent_bytes(socket: &OwnedFd) -> c_int {
    const SIOCOUTQNSD: libc::Ioctl = 0x894b;

    let mut bytes: c_int = 0;
    // SAFETY: the request writes one `c_int` to `bytes`, or fails.
    unsafe { libc::ioctl(socket.as_raw_fd(), SIOCOUTQNSD, &raw mut bytes) };
    bytes
}

/// Returns the next range of a sparse file that contains data.
pub(crate) fn next_data(file: &File, offset: u64) -> Option<std::ops::Range<u64>> {
    let start = rustix::fs::seek(file, SeekFrom::Data(offset)).ok()?;
    Some(start..rustix::fs::seek(file, SeekFrom::Hole(start)).ok()?)
}

/// Replaces the number of expirations that a read of a timerfd returns. Returns `false` if the kernel
/// lacks `CONFIG_CHECKPOINT_RESTORE`.
pub(crate) fn set_timerfd_ticks(timer: &OwnedFd, ticks: u64) -> bool {
    const TFD_IOC_SET_TICKS: libc::Ioctl = 0x4008_5400;

    // SAFETY: the request reads 8 bytes from `ticks`.
    unsafe { libc::ioctl(timer.as_raw_fd(), TFD_IOC_SET_TICKS, &raw const ticks) == 0 }
}

/// Sends a signal to a process, or to one of its threads.
pub(crate) fn signal(process: Tid, thread: Option<Tid>, signal: i32) {
    // SAFETY: `tgkill` and `kill` take only integer arguments and do not access memory.
    unsafe {
        match thread {
            Some(thread) => libc::syscall(libc::SYS_tgkill, process, thread, signal),
            None => libc::kill(process, signal).into(),
        };
    }
}

/// Sets the CPU affinity of a thread, which its future children inherit.
pub(crate) fn set_affinity(tid: Tid, cpus: &[usize]) {
    let mut set = CpuSet::new();
    if cpus.iter().try_for_each(|&cpu| set.set(cpu)).is_ok() {
        _ = sched::sched_setaffinity(Pid::from_raw(tid), &set);
    }
}

/// Returns the CPU on which the calling thread is running.
pub(crate) fn current_cpu() -> usize {
    sched::sched_getcpu().unwrap_or(0)
}

/// Returns the CPUs in the calling thread's affinity mask.
pub(crate) fn allowed_cpus() -> Vec<usize> {
    let set = sched::sched_getaffinity(Pid::from_raw(CALLING_THREAD)).unwrap_or_default();
    (0..CpuSet::count())
        .filter(|&cpu| set.is_set(cpu) == Ok(true))
        .collect()
}

thread_local! {
    /// `true` if the watchdog has signaled this thread since the last [`WatchdogTimer::take_tick`].
    static HAS_TICKED: AtomicBool = const { AtomicBool::new(false) };
}

/// A POSIX timer that interrupts [`wait`] periodically, by signaling the thread that created it.
pub(crate) struct WatchdogTimer(libc::timer_t);

impl WatchdogTimer {
    /// Starts a timer that interrupts the calling thread with a signal every [`tick_period`], times
    /// the machine's [`slowdown`].
    pub(crate) fn new() -> io::Result<WatchdogTimer> {
        let period = libc::timespec {
            tv_sec: 0,
            tv_nsec: (tick_period() * slowdown::factor()).cast_signed(),
        };
        let setting = libc::itimerspec {
            it_interval: period,
            it_value: period,
        };

        let signal = libc::SIGRTMAX();
        install_tick_handler(signal);

        // SAFETY: all-zero bytes are valid for `sigevent`, and `gettid` has no preconditions.
        let mut event = unsafe {
            let mut event: libc::sigevent = std::mem::zeroed();
            event.sigev_notify_thread_id = libc::gettid();
            event
        };
        event.sigev_notify = libc::SIGEV_THREAD_ID;
        event.sigev_signo = signal;

        let mut timer: libc::timer_t = std::ptr::null_mut();
        // SAFETY: both pointers refer to live locals.
        if unsafe { libc::timer_create(libc::CLOCK_MONOTONIC, &raw mut event, &raw mut timer) } != 0
        {
            return Err(io::Error::last_os_error());
        }
        // SAFETY: the timer exists, and the pointer for the old setting may be null.
        unsafe { libc::timer_settime(timer, 0, &raw const setting, std::ptr::null_mut()) };
        Ok(WatchdogTimer(timer))
    }

    /// Returns `true` if the timer has expired since the previous call.
    pub(crate) fn take_tick(&self) -> bool {
        HAS_TICKED.with(|flag| flag.swap(false, Ordering::Relaxed))
    }
}

/// Installs a handler without `SA_RESTART`, so that `signal` makes `waitpid` fail with `EINTR`.
fn install_tick_handler(signal: c_int) {
    extern "C" fn record_tick(_signal: c_int) {
        HAS_TICKED.with(|flag| flag.store(true, Ordering::Relaxed));
    }

    // SAFETY: all-zero bytes are valid for `sigaction`, and the pointer for the old action may be
    // null. The handler only sets an atomic flag, and no other code uses the signal.
    unsafe {
        let mut action: libc::sigaction = std::mem::zeroed();
        action.sa_sigaction = record_tick as extern "C" fn(c_int) as usize;
        libc::sigaction(signal, &raw const action, std::ptr::null_mut());
    }
}

impl Drop for WatchdogTimer {
    fn drop(&mut self) {
        // SAFETY: `new` created the timer, and it is deleted only here.
        unsafe { libc::timer_delete(self.0) };
    }
}

/// A page of memory that is shared between the tracer and a tracee.
pub(crate) struct SharedPage(*mut AtomicU64);

impl SharedPage {
    pub(crate) const SIZE: usize = MIN_PAGE_SIZE as usize;

    /// Maps the first page of `file`.
    pub(crate) fn map(file: &impl AsRawFd) -> io::Result<SharedPage> {
        // SAFETY: without `MAP_FIXED`, the kernel chooses an address, so no existing mapping is
        // replaced.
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

    fn slot(&self, index: usize) -> &AtomicU64 {
        assert!(index < SharedPage::SIZE / size_of::<u64>());
        // SAFETY: `index` is within the page, which is aligned and mapped until `self` is dropped.
        unsafe { &*self.0.add(index) }
    }

    pub(crate) fn get(&self, index: usize) -> u64 {
        self.slot(index).load(Ordering::Relaxed)
    }

    pub(crate) fn set(&self, index: usize, value: u64) {
        self.slot(index).store(value, Ordering::Relaxed);
    }
}

impl Drop for SharedPage {
    fn drop(&mut self) {
        // SAFETY: `map` created the mapping, and references into it cannot outlive `self`.
        unsafe { libc::munmap(self.0.cast(), SharedPage::SIZE) };
    }
}

/// Returns the ELF image of this process's vDSO, or an empty slice if there is no vDSO.
pub(crate) fn vdso() -> &'static [u8] {
    // SAFETY: the kernel maps the whole image, which ends with its section headers. It stays mapped
    // read-only until the process exits.
    unsafe {
        let address = libc::getauxval(libc::AT_SYSINFO_EHDR) as *const libc::Elf64_Ehdr;
        let Some(header) = address.as_ref() else {
            return &[];
        };
        let table_len = usize::from(header.e_shnum) * usize::from(header.e_shentsize);
        std::slice::from_raw_parts(address.cast(), header.e_shoff as usize + table_len)
    }
}

/// Installs a seccomp filter in the calling thread, which can then no longer gain privileges.
pub(crate) fn install_filter(filter: &[libc::sock_filter]) -> io::Result<()> {
    const NO_FLAGS: c_long = 0;

    let program = libc::sock_fprog {
        len: filter.len().try_into().expect("the filter is short"),
        filter: filter.as_ptr().cast_mut(),
    };
    nix::sys::prctl::set_no_new_privs()?;

    let operation = libc::SECCOMP_SET_MODE_FILTER;
    // SAFETY: `program` describes a live slice, which the kernel only reads.
    let result =
        unsafe { libc::syscall(libc::SYS_seccomp, operation, NO_FLAGS, &raw const program) };
    Errno::result(result)?;
    Ok(())
}

/// Gives every signal its default action, and unblocks it. `execve` alone would leave ignored and
/// blocked signals as they are.
pub(crate) fn reset_signals() -> io::Result<()> {
    const LAST_SIGNAL: c_int = 64;
    const MASK_SIZE: usize = 8;

    // Use the raw system call, because the C library refuses to change the signals that it uses
    // itself. All fields of the kernel's `struct sigaction` are zero for `SIG_DFL`.
    let action = [0_u64; 4];
    let no_old_action = std::ptr::null_mut::<u64>();
    for signal in 1..=LAST_SIGNAL {
        // SAFETY: the kernel only reads `action`, and the default action runs no code.
        unsafe {
            libc::syscall(
                libc::SYS_rt_sigaction,
                signal,
                action.as_ptr(),
                no_old_action,
                MASK_SIZE,
            )
        };
    }
    Ok(nix::sys::signal::SigSet::empty().thread_set_mask()?)
}
