//! System calls for process and thread management: creation, signals, exit, file locks and
//! affinity.

use super::*;
use crate::system::thread::{Continuation, ThreadState};

/// Runs natively, but fails with `EAGAIN` if the node has too many threads or processes.
pub(super) fn clone(tracer: &mut Tracer, call: &Call) -> CallAction {
    const MAX_THREADS: usize = 10_000;
    const MAX_PROCESSES: usize = 500;
    const CLONE_WORK: u64 = 50;
    tracer.nodes[call.node].clock.charge_work(CLONE_WORK);
    let (flags, _) = clone_arguments(call.tid, &call.registers);
    let is_thread = flags & CLONE_THREAD as u64 != 0;
    let threads = tracer.threads.values();
    let same_kind = threads
        .filter(|thread| thread.node == call.node && (is_thread || thread.tid == thread.process));
    match same_kind.count()
        < if is_thread {
            MAX_THREADS
        } else {
            MAX_PROCESSES
        } {
        true => CallAction::Native,
        false => CallAction::Return(-i64::from(EAGAIN)),
    }
}

/// Runs natively, and notes that blocked threads may have a pending signal.
pub(super) fn kill(tracer: &mut Tracer, call: &Call) -> CallAction {
    tracer.nodes[call.node].signal_pending = true;
    CallAction::Native
}

/// Records the SIGSEGV handler, so that it can be restored after an instruction is emulated.
pub(super) fn rt_sigaction(tracer: &mut Tracer, call: &Call) -> CallAction {
    if let Some(action) = call.read::<32>(call.argument(1)) {
        let process = tracer
            .processes
            .get_mut(&call.process)
            .expect("the process is traced");
        process.segv_handler = (action[..8] != SIG_DFL.to_le_bytes()).then_some(action);
    }
    CallAction::Native
}

/// Adds `WNOHANG`. If no child has changed state, the tracer blocks the thread.
pub(super) fn wait4(_: &mut Tracer, call: &Call) -> CallAction {
    wait_for_child(call, 2)
}

pub(super) fn waitid(_: &mut Tracer, call: &Call) -> CallAction {
    // Without `infop`, the tracer cannot tell whether `WNOHANG` found a child.
    if call.argument(2) == 0 {
        CallAction::Native
    } else {
        wait_for_child(call, 3)
    }
}

fn wait_for_child(call: &Call, flags_index: usize) -> CallAction {
    let flags = call.argument(flags_index);
    if flags & WNOHANG as u64 != 0 {
        return CallAction::Native;
    }
    replace_argument(
        call,
        flags_index,
        flags | WNOHANG as u64,
        Continuation::WaitForChild,
    )
}

/// Adds `LOCK_NB`. If the lock is held, the thread retries later.
pub(super) fn flock(_: &mut Tracer, call: &Call) -> CallAction {
    if call.int_argument(1) & LOCK_NB != 0 {
        return CallAction::Native;
    }
    replace_argument(
        call,
        1,
        call.argument(1) | LOCK_NB as u64,
        Continuation::RetryLock,
    )
}

pub(super) fn fcntl(_: &mut Tracer, call: &Call) -> CallAction {
    let nonblocking = match call.int_argument(1) {
        F_SETLKW => F_SETLK,
        F_OFD_SETLKW => F_OFD_SETLK,
        _ => return CallAction::Native,
    };
    replace_argument(call, 1, nonblocking as u64, Continuation::RetryLock)
}

/// Runs the call with one argument replaced.
pub(super) fn replace_argument(
    call: &Call,
    argument: usize,
    value: u64,
    continuation: Continuation,
) -> CallAction {
    let mut registers = call.registers;
    registers.set_argument(argument, value);
    CallAction::Rewrite(registers, continuation)
}

/// Returns `true` unless `wait4` or `waitid` found no child that has changed state.
pub(crate) fn found_child(call: &Call, result: i64) -> bool {
    match result {
        // `waitid` sets `si_signo` to 0 if it found no child.
        0 if call.registers.syscall_number() == SYS_waitid => {
            call.read_u32(call.argument(2)) != Some(0)
        }
        result => result != 0,
    }
}

#[allow(non_upper_case_globals, reason = "the names are those of libc")]
/// Returns the flags of a `clone`-like call, and its `CLONE_CHILD_CLEARTID` address.
pub(crate) fn clone_arguments(tid: Tid, registers: &Registers) -> (u64, u64) {
    match registers.syscall_number() {
        SYS_clone => (registers.argument(0), registers.argument(3)),
        SYS_clone3 => {
            // struct clone_args: flags, pidfd, child_tid, …
            let mut bytes = [0; 24];
            sys::read(tid, registers.argument(0), &mut bytes);
            let [flags, _, clear_child_tid] = [0, 8, 16].map(|offset| {
                u64::from_le_bytes(bytes[offset..offset + 8].try_into().expect("8 bytes"))
            });
            (flags, clear_child_tid)
        }
        SYS_vfork => ((CLONE_VM | CLONE_VFORK) as u64, 0),
        _ => (0, 0),
    }
}

/// Handles the exit of one thread. A thread group leader remains a zombie while other threads
/// exist, and `waitpid` does not report its exit until then.
pub(super) fn exit(tracer: &mut Tracer, call: &Call) -> CallAction {
    let has_other_threads = tracer
        .threads
        .values()
        .any(|thread| thread.process == call.process && thread.tid != call.tid);
    if call.tid == call.process && has_other_threads {
        CallAction::ExitLeader
    } else {
        CallAction::Native
    }
}

pub(super) fn exit_group(tracer: &mut Tracer, call: &Call) -> CallAction {
    tracer.mark_exiting(call.process);
    CallAction::Native
}

pub(super) fn set_tid_address(tracer: &mut Tracer, call: &Call) -> CallAction {
    let thread = tracer
        .threads
        .get_mut(&call.thread)
        .expect("the thread is traced");
    thread.clear_child_tid = call.argument(0);
    CallAction::Native
}

pub(super) fn getcpu(_: &mut Tracer, call: &Call) -> CallAction {
    call.write(call.argument(0), &[0; 4]);
    call.write(call.argument(1), &[0; 4]);
    CallAction::Return(0)
}

pub(super) fn uname(_: &mut Tracer, _: &Call) -> CallAction {
    CallAction::Then(Continuation::Hostname)
}

/// Overwrites `nodename` in the result of `uname` with the emulated hostname.
pub(crate) fn write_hostname(call: &Call) {
    let mut name = [0; 65];
    name[..machine::HOSTNAME.len()].copy_from_slice(machine::HOSTNAME.as_bytes());
    let offset = std::mem::offset_of!(utsname, nodename);
    call.write(call.argument(0) + offset as u64, &name);
}

pub(super) fn sched_getaffinity(_: &mut Tracer, call: &Call) -> CallAction {
    let cpu_mask = (1_u64 << crate::CPU_COUNT) - 1;
    call.write(call.argument(2), &cpu_mask.to_le_bytes());
    CallAction::Return(8)
}

pub(super) fn sched_setaffinity(_: &mut Tracer, _: &Call) -> CallAction {
    CallAction::Return(0)
}

impl Tracer {
    /// Marks all threads of a process as exiting. The scheduler waits for them before it continues.
    pub(crate) fn mark_exiting(&mut self, process: Tid) {
        for thread in self
            .threads
            .values_mut()
            .filter(|thread| thread.process == process)
        {
            thread.state = ThreadState::Exiting;
        }
    }
}
