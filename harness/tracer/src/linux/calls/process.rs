//! System calls for process and thread management: creation, exit and file locks.

use std::mem::offset_of;
use std::num::NonZeroU64;

use super::row::{self, Syscall};
use super::time::RUSAGE_SIZE;
use crate::system::Tracer;
use crate::system::arch::{self, Registers};
use crate::system::calls::call::{Call, field};
use crate::system::kernel::inject::SCRATCH;
use crate::system::kernel::sys::{self, Tid};
use crate::system::scheduler::thread::{CallAction, Continuation};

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
            number if row::identify(number) == Some(Syscall::vfork) => CloneArguments {
                flags: (libc::CLONE_VM | libc::CLONE_VFORK) as u64,
                child_tid: 0,
            },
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
        tracer.nodes[call.node].charge_polling_call();
        CallAction::fail(libc::EAGAIN)
    } else {
        CallAction::Native
    }
}

/// Keeps address space layout randomization off for the programs that the process starts.
pub(super) fn personality(_: &mut Tracer, call: &Call) -> CallAction {
    // A query, which passes 0xffffffff, is not changed by setting another bit.
    let persona = call.argument(0) | libc::ADDR_NO_RANDOMIZE as u64;
    replace_argument(call, 0, persona, Continuation::RestoreArguments)
}

/// Handles a call that takes user or group IDs, and stops at its exit for [`deny_unmapped_id`].
pub(super) fn set_ids(tracer: &mut Tracer, call: &Call) -> CallAction {
    match super::disk::delay(tracer, call) {
        CallAction::Native => CallAction::Then(Continuation::RestoreArguments),
        action => action,
    }
}

/// Returns the `result` that a call would have outside of the node's user namespace.
///
/// If an unprivileged user runs Swelkie, that namespace maps no other users, so the kernel rejects
/// their IDs with `EINVAL`. Programs expect `EPERM` instead.
pub(crate) fn deny_unmapped_id(call: &Call, result: i64) -> i64 {
    let is_invalid_id = call.row().takes_ids && result == -i64::from(libc::EINVAL);
    if is_invalid_id && !rustix::process::geteuid().is_root() {
        -i64::from(libc::EPERM)
    } else {
        result
    }
}

/// The arguments of `wait4` or `waitid`.
struct ChildWait {
    options_index: usize,
    /// The address of the `siginfo_t` of `waitid`, which is the only place where that call reports
    /// whether it found a child.
    info: Option<u64>,
    usage: u64,
}

impl ChildWait {
    fn of(call: &Call) -> ChildWait {
        let is_waitid = call.number() == libc::SYS_waitid;
        let options_index = if is_waitid { 3 } else { 2 };
        ChildWait {
            options_index,
            info: is_waitid.then(|| call.pointer_argument(2).unwrap_or(SCRATCH)),
            usage: call.argument(options_index + 1),
        }
    }

    fn is_blocking(&self, call: &Call) -> bool {
        call.int_argument(self.options_index) & libc::WNOHANG == 0
    }
}

/// Handles `wait4` and `waitid` by adding `WNOHANG`. If no child has changed state, the tracer
/// blocks the thread.
pub(super) fn wait(tracer: &mut Tracer, call: &Call) -> CallAction {
    let wait = ChildWait::of(call);
    let is_pidfd = wait.info.is_some() && call.argument(0) as u32 == libc::P_PIDFD;
    if is_pidfd && call.fd_has_flag(call.int_argument(1), libc::O_NONBLOCK) {
        return CallAction::Native;
    }
    if !wait.is_blocking(call) {
        tracer.nodes[call.node].charge_polling_call();
    }

    let mut registers = call.registers;
    let options = call.argument(wait.options_index) | libc::WNOHANG as u64;
    registers.set_argument(wait.options_index, options);
    if let Some(info) = wait.info {
        registers.set_argument(2, info);
    }
    CallAction::Rewrite(Box::new(registers), Continuation::WaitForChild)
}

/// Hides the real resource usage of the child that `wait4` or `waitid` has found. Returns `false` if
/// the call has found none, and must wait.
pub(crate) fn finish_wait(call: &Call, result: i64) -> bool {
    let wait = ChildWait::of(call);
    let has_found_child = match wait.info {
        // `waitid` sets `si_signo` to 0 if it found no child.
        Some(info) => result == 0 && call.read_u32(info) != Some(0),
        None => result > 0,
    };
    if has_found_child {
        call.write(wait.usage, &[0; RUSAGE_SIZE]);
    }
    has_found_child || result < 0 || !wait.is_blocking(call)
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
pub(super) fn fcntl(tracer: &mut Tracer, call: &Call) -> CallAction {
    const F_SETOWN_EX: i32 = 15;

    // Once a file has an owner, the kernel may send `SIGIO` without the tracer noticing.
    let sets_owner = matches!(call.int_argument(1), libc::F_SETOWN | F_SETOWN_EX);
    tracer.nodes[call.node].has_unannounced_signals |= sets_owner;

    let nonblocking = match call.int_argument(1) {
        libc::F_SETLKW if tracer.would_deadlock(call) => return CallAction::fail(libc::EDEADLK),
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
        .of_node(call.node)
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
