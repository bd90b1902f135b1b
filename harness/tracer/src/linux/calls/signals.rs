//! System calls that send signals, or wait for them. The kernel keeps the signals, and the tracer
//! [wakes](crate::system::scheduler::wakeups) the threads that they interrupt.

use crate::system::Tracer;
use crate::system::calls::call::{Call, field};
use crate::system::kernel::{proc, sys};
use crate::system::program::space::SignalAction;
use crate::system::scheduler::thread::{CallAction, Continuation, Wait};
use crate::system::time::clock::NEVER;

/// Handles the calls that send a signal.
pub(super) fn send(_: &mut Tracer, _: &Call) -> CallAction {
    CallAction::Then(Continuation::SentSignal)
}

/// Records the SIGSEGV handler, so that it can be restored after an instruction is emulated.
pub(super) fn rt_sigaction(tracer: &mut Tracer, call: &Call) -> CallAction {
    // A null action is only a query.
    let action: Option<SignalAction> = call.read(call.argument(1));
    if let Some(action) = action {
        let has_handler = usize::from_le_bytes(field(&action, 0)) != libc::SIG_DFL;
        tracer.process_mut(call.process).segv_handler = has_handler.then_some(action);
    }
    CallAction::Native
}

/// Notes that the node has a file whose readiness depends on the thread that polls it.
pub(super) fn signalfd(tracer: &mut Tracer, call: &Call) -> CallAction {
    tracer.nodes[call.node].has_signalfd = true;
    CallAction::Native
}

pub(super) fn pause(_: &mut Tracer, _: &Call) -> CallAction {
    CallAction::Wait(Wait::Signal { awaited: 0 }, NEVER)
}

pub(super) fn rt_sigsuspend(tracer: &mut Tracer, call: &Call) -> CallAction {
    if temporary_mask(call).is_none() {
        return CallAction::fail(libc::EFAULT);
    }
    // The call usually unblocks a signal, which may be pending already.
    tracer.nodes[call.node].signal_pending = true;
    pause(tracer, call)
}

pub(super) fn rt_sigtimedwait(tracer: &mut Tracer, call: &Call) -> CallAction {
    let Some(awaited) = call.read_u64(call.argument(0)) else {
        return CallAction::fail(libc::EFAULT);
    };
    let timeout = match call.read_timeout(2) {
        Ok(timeout) => timeout,
        Err(error) => return error.into(),
    };

    if sys::has_queued_signal(call.tid) && proc::signals(call.tid).pending() & awaited != 0 {
        return CallAction::Native;
    }
    if timeout == Some(0) {
        tracer.handle_empty_poll(call.node);
        return CallAction::fail(libc::EAGAIN);
    }

    let deadline = tracer.nodes[call.node].clock.after_timeout(timeout);
    CallAction::Wait(Wait::Signal { awaited }, deadline)
}

/// Returns the signal mask that replaces the thread's own while `call` waits, if there is one.
pub(crate) fn temporary_mask(call: &Call) -> Option<u64> {
    let address = match call.number() {
        libc::SYS_rt_sigsuspend => call.pointer_argument(0)?,
        libc::SYS_ppoll => call.pointer_argument(3)?,
        libc::SYS_epoll_pwait | libc::SYS_epoll_pwait2 => call.pointer_argument(4)?,
        // The argument points to the address and the size of the mask.
        libc::SYS_pselect6 => call.read_u64(call.pointer_argument(5)?)?,
        _ => return None,
    };
    call.read_u64(address)
}
