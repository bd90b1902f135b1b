//! System calls for process and thread management: creation, signals, exit, file locks and
//! affinity.

use std::mem::offset_of;
use std::num::NonZeroU64;

use crate::system::arch::{self, LegacyCall, Registers};
use crate::system::call::{Call, field};
use crate::system::space::SignalAction;
use crate::system::sys::{self, Tid};
use crate::system::thread::{CallAction, Continuation};
use crate::system::{Tracer, proc};

/// The arguments of `clone` and its relatives that the tracer needs.
pub(crate) struct CloneArguments {
    flags: u64,
    child_tid: u64,
}

impl CloneArguments {
    /// Reads the arguments of the call in which thread `tid` is stopped.
    pub(crate) fn read(tid: Tid, registers: &Registers) -> CloneArguments {
        match registers.syscall_number() {
            libc::SYS_clone => CloneArguments {
                flags: registers.argument(0),
                child_tid: registers.argument(arch::CLONE_CHILD_TID_INDEX),
            },
            libc::SYS_clone3 => {
                // `struct clone_args` starts with the 64-bit fields flags, pidfd and child_tid.
                let mut bytes = [0; 24];
                sys::read(tid, registers.argument(0), &mut bytes);
                CloneArguments {
                    flags: u64::from_le_bytes(field(&bytes, 0)),
                    child_tid: u64::from_le_bytes(field(&bytes, 16)),
                }
            }
            number if LegacyCall::from_number(number) == Some(LegacyCall::Vfork) => {
                CloneArguments {
                    flags: (libc::CLONE_VM | libc::CLONE_VFORK) as u64,
                    child_tid: 0,
                }
            }
            // `fork` takes no arguments.
            _ => CloneArguments {
                flags: 0,
                child_tid: 0,
            },
        }
    }

    pub(crate) fn has_flag(&self, flag: libc::c_int) -> bool {
        self.flags & flag as u64 != 0
    }

    /// Returns the address that the kernel clears when the new thread exits.
    pub(crate) fn clear_child_tid(&self) -> Option<NonZeroU64> {
        if self.has_flag(libc::CLONE_CHILD_CLEARTID) {
            NonZeroU64::new(self.child_tid)
        } else {
            None
        }
    }
}

/// Runs natively, but fails with `EAGAIN` if the node has too many threads or processes.
pub(super) fn clone(tracer: &mut Tracer, call: &Call) -> CallAction {
    const MAX_THREADS: usize = 10_000;
    const MAX_PROCESSES: usize = 500;
    const CLONE_WORK: u64 = 50;

    tracer.nodes[call.node].clock.charge_work(CLONE_WORK);

    let arguments = CloneArguments::read(call.tid, &call.registers);
    let threads = tracer.threads.of_node(call.node);
    let is_at_limit = if arguments.has_flag(libc::CLONE_THREAD) {
        threads.count() >= MAX_THREADS
    } else {
        threads.filter(|thread| thread.is_leader()).count() >= MAX_PROCESSES
    };
    if is_at_limit {
        CallAction::fail(libc::EAGAIN)
    } else {
        CallAction::Native
    }
}

/// Runs natively, and notes that blocked threads may have a pending signal.
pub(super) fn kill(tracer: &mut Tracer, call: &Call) -> CallAction {
    tracer.nodes[call.node].signal_pending = true;
    if call.number() == libc::SYS_kill && call.int_argument(1) == libc::SIGKILL {
        CallAction::Then(Continuation::AwaitKilled)
    } else {
        CallAction::Native
    }
}

/// Waits until the processes that a call has sent SIGKILL have closed their files. No other signal
/// acts on a stopped thread, so their peers would otherwise see that after a real delay.
pub(crate) fn await_killed(tracer: &Tracer, call: &Call) {
    for thread in tracer.threads.of_node(call.node) {
        let pending = proc::signals(thread.tid, None).process_pending;
        let is_killed = pending & sys::signal_bit(libc::SIGKILL) != 0;
        while is_killed && !proc::has_exited(thread.tid) {
            std::thread::yield_now();
        }
    }
}

/// Records the SIGSEGV handler, so that it can be restored after an instruction is emulated.
pub(super) fn rt_sigaction(tracer: &mut Tracer, call: &Call) -> CallAction {
    // The seccomp filter intercepts this call only for SIGSEGV. A null action is only a query.
    let action: Option<SignalAction> = call.read(call.argument(1));
    if let Some(action) = action {
        let has_handler = usize::from_le_bytes(field(&action, 0)) != libc::SIG_DFL;
        tracer.process_mut(call.process).segv_handler = has_handler.then_some(action);
    }
    CallAction::Native
}

pub(super) fn wait4(_: &mut Tracer, call: &Call) -> CallAction {
    wait_for_child(call, 2)
}

pub(super) fn waitid(_: &mut Tracer, call: &Call) -> CallAction {
    // Without `infop`, the tracer cannot tell whether `WNOHANG` found a child.
    if call.pointer_argument(2).is_none() {
        return CallAction::Native;
    }
    wait_for_child(call, 3)
}

/// Adds `WNOHANG`. If no child has changed state, the tracer blocks the thread.
fn wait_for_child(call: &Call, flags_index: usize) -> CallAction {
    const NO_HANG: u64 = libc::WNOHANG as u64;

    let flags = call.argument(flags_index);
    if flags & NO_HANG != 0 {
        return CallAction::Native;
    }
    replace_argument(
        call,
        flags_index,
        flags | NO_HANG,
        Continuation::WaitForChild,
    )
}

/// Returns `true` unless `wait4` or `waitid` found no child that has changed state.
pub(crate) fn found_child(call: &Call, result: i64) -> bool {
    if result == 0 && call.number() == libc::SYS_waitid {
        // `waitid` sets `si_signo` to 0 if it found no child.
        call.read_u32(call.argument(2)) != Some(0)
    } else {
        result != 0
    }
}

/// Adds `LOCK_NB`. If the lock is held, the thread retries later.
pub(super) fn flock(_: &mut Tracer, call: &Call) -> CallAction {
    const NONBLOCKING: u64 = libc::LOCK_NB as u64;

    let operation = call.argument(1);
    if operation & NONBLOCKING != 0 {
        return CallAction::Native;
    }
    replace_argument(call, 1, operation | NONBLOCKING, Continuation::RetryLock)
}

/// Makes a blocking lock command nonblocking. If the lock is held, the thread retries later.
pub(super) fn fcntl(_: &mut Tracer, call: &Call) -> CallAction {
    let nonblocking = match call.int_argument(1) {
        libc::F_SETLKW => libc::F_SETLK,
        libc::F_OFD_SETLKW => libc::F_OFD_SETLK,
        _ => return CallAction::Native,
    };
    replace_argument(call, 1, nonblocking as u64, Continuation::RetryLock)
}

/// Runs the call with one argument replaced.
fn replace_argument(call: &Call, index: usize, value: u64, then: Continuation) -> CallAction {
    let mut registers = call.registers;
    registers.set_argument(index, value);
    CallAction::Rewrite(Box::new(registers), then)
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
    tracer.threads.mark_exiting(call.process);
    CallAction::Native
}

pub(super) fn set_tid_address(tracer: &mut Tracer, call: &Call) -> CallAction {
    tracer.threads[call.thread].clear_child_tid = NonZeroU64::new(call.argument(0));
    CallAction::Native
}

/// Reports CPU 0 and NUMA node 0.
pub(super) fn getcpu(_: &mut Tracer, call: &Call) -> CallAction {
    call.write(call.argument(0), &0_u32.to_le_bytes());
    call.write(call.argument(1), &0_u32.to_le_bytes());
    CallAction::Return(0)
}

pub(super) fn uname(_: &mut Tracer, _: &Call) -> CallAction {
    CallAction::Then(Continuation::Hostname)
}

/// Overwrites `nodename` in the result of `uname` with the emulated hostname.
pub(crate) fn write_hostname(call: &Call, hostname: &str) {
    const FIELD_LEN: usize = 65;

    let mut name = [0; FIELD_LEN];
    name[..hostname.len()].copy_from_slice(hostname.as_bytes());
    let offset = offset_of!(libc::utsname, nodename) as u64;
    call.write(call.argument(0) + offset, &name);
}

pub(super) fn sched_getaffinity(_: &mut Tracer, call: &Call) -> CallAction {
    let mask = ((1_u64 << crate::CPU_COUNT) - 1).to_le_bytes();
    call.write(call.argument(2), &mask);
    CallAction::Return(mask.len() as i64)
}

/// Pretends to succeed. All tracees stay on the tracer's CPU.
pub(super) fn sched_setaffinity(_: &mut Tracer, _: &Call) -> CallAction {
    CallAction::Return(0)
}
