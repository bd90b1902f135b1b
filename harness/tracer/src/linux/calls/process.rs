//! Processes and threads: signals between them, their ends, and on which processor they run.

use super::*;
use crate::system::thread::{Continuation, ThreadState};

/// Threads and processes are born natively, until a node has more than any machine would stand.
pub(super) fn clone(tracer: &mut Tracer, call: &Call) -> CallAction {
    const THREADS: usize = 10_000;
    const PROCESSES: usize = 500;
    const WORK: u64 = 50;
    tracer.nodes[call.node].clock.work(WORK);
    let (flags, _) = clone_arguments(call.tid, &call.registers);
    let is_thread = flags & CLONE_THREAD as u64 != 0;
    let all = tracer.threads.values();
    let alike = all
        .filter(|thread| thread.node == call.node && (is_thread || thread.tid == thread.process));
    match alike.count() < if is_thread { THREADS } else { PROCESSES } {
        true => CallAction::Native,
        false => CallAction::Return(-i64::from(EAGAIN)),
    }
}

/// The kernel sends it. Those who wait may have to hear it.
pub(super) fn kill(tracer: &mut Tracer, call: &Call) -> CallAction {
    tracer.nodes[call.node].signalled = true;
    CallAction::Native
}

/// Only of SIGSEGV: see [`keep_fault_handler`](crate::system::space::keep_fault_handler).
pub(super) fn rt_sigaction(tracer: &mut Tracer, call: &Call) -> CallAction {
    if let Some(action) = call.read::<32>(call.argument(1)) {
        let process = tracer.processes.get_mut(&call.process).expect("it runs");
        process.fault_handler = (action[..8] != SIG_DFL.to_le_bytes()).then_some(action);
    }
    CallAction::Native
}

/// Asks without waiting; if no child has ended the thread waits here.
pub(super) fn wait4(_: &mut Tracer, call: &Call) -> CallAction {
    wait_for_child(call, 2)
}

pub(super) fn waitid(_: &mut Tracer, call: &Call) -> CallAction {
    // Only by what it writes there can be told whether it found one.
    if call.argument(2) == 0 {
        CallAction::Native
    } else {
        wait_for_child(call, 3)
    }
}

fn wait_for_child(call: &Call, flags: usize) -> CallAction {
    let wanted = call.argument(flags);
    if wanted & WNOHANG as u64 != 0 {
        return CallAction::Native;
    }
    instead(call, flags, wanted | WNOHANG as u64, Continuation::Child)
}

/// Asks for a lock without waiting.
pub(super) fn flock(_: &mut Tracer, call: &Call) -> CallAction {
    if call.number(1) & LOCK_NB != 0 {
        return CallAction::Native;
    }
    instead(
        call,
        1,
        call.argument(1) | LOCK_NB as u64,
        Continuation::Lock,
    )
}

pub(super) fn fcntl(_: &mut Tracer, call: &Call) -> CallAction {
    let at_once = match call.number(1) {
        F_SETLKW => F_SETLK,
        F_OFD_SETLKW => F_OFD_SETLK,
        _ => return CallAction::Native,
    };
    instead(call, 1, at_once as u64, Continuation::Lock)
}

/// Makes the call with another argument.
pub(super) fn instead(call: &Call, argument: usize, value: u64, after: Continuation) -> CallAction {
    let mut registers = call.registers;
    registers.set_argument(argument, value);
    CallAction::Instead(registers, after)
}

/// Whether `wait4` or `waitid` found a child.
pub(crate) fn found_child(call: &Call, result: i64) -> bool {
    match result {
        // It writes which signal told of it.
        0 if call.registers.call() == SYS_waitid => call.word(call.argument(2)) != Some(0),
        result => result != 0,
    }
}

#[allow(non_upper_case_globals, reason = "the names are those of libc")]
/// The flags with which a thread or process was made, and the address that becomes 0 at its end.
pub(crate) fn clone_arguments(tid: Tid, registers: &Registers) -> (u64, u64) {
    match registers.call() {
        SYS_clone => (registers.argument(0), registers.argument(3)),
        SYS_clone3 => {
            // struct clone_args: flags, pidfd, child_tid, …
            let mut words = [0; 24];
            sys::read(tid, registers.argument(0), &mut words);
            let [flags, _, clears] = [0, 8, 16]
                .map(|at| u64::from_le_bytes(words[at..at + 8].try_into().expect("8 bytes")));
            (flags, clears)
        }
        SYS_vfork => ((CLONE_VM | CLONE_VFORK) as u64, 0),
        _ => (0, 0),
    }
}

/// One thread ends. The first of a process stays as a shadow of itself while there are others, and
/// nothing tells of its end.
pub(super) fn exit(tracer: &mut Tracer, call: &Call) -> CallAction {
    let others = tracer
        .threads
        .values()
        .any(|thread| thread.process == call.process && thread.tid != call.tid);
    if call.tid == call.process && others {
        CallAction::Vanish
    } else {
        CallAction::Native
    }
}

pub(super) fn exit_group(tracer: &mut Tracer, call: &Call) -> CallAction {
    tracer.doom(call.process);
    CallAction::Native
}

pub(super) fn set_tid_address(tracer: &mut Tracer, call: &Call) -> CallAction {
    let thread = tracer.threads.get_mut(&call.thread).expect("it runs");
    thread.clears = call.argument(0);
    CallAction::Native
}

pub(super) fn getcpu(_: &mut Tracer, call: &Call) -> CallAction {
    call.write(call.argument(0), &[0; 4]);
    call.write(call.argument(1), &[0; 4]);
    CallAction::Return(0)
}

pub(super) fn uname(_: &mut Tracer, _: &Call) -> CallAction {
    CallAction::Then(Continuation::HostName)
}

/// Puts the machine's name in place of the real one, into what `uname` has told.
pub(crate) fn tell_host_name(call: &Call) {
    let mut name = [0; 65];
    name[..machine::NAME.len()].copy_from_slice(machine::NAME.as_bytes());
    let offset = std::mem::offset_of!(utsname, nodename);
    call.write(call.argument(0) + offset as u64, &name);
}

pub(super) fn sched_getaffinity(_: &mut Tracer, call: &Call) -> CallAction {
    let processors = (1_u64 << crate::PROCESSORS) - 1;
    call.write(call.argument(2), &processors.to_le_bytes());
    CallAction::Return(8)
}

pub(super) fn sched_setaffinity(_: &mut Tracer, _: &Call) -> CallAction {
    CallAction::Return(0)
}

impl Tracer {
    /// All threads of this process are about to end: nothing else happens before they have.
    pub(crate) fn doom(&mut self, process: Tid) {
        for thread in self
            .threads
            .values_mut()
            .filter(|thread| thread.process == process)
        {
            thread.state = ThreadState::Dying;
        }
    }
}
