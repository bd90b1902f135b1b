//! System calls that the tracer does not model. They fail as on a kernel that lacks them.

use rustix::io::Errno;

use super::row::Support;
use crate::Halt;
use crate::system::Tracer;
use crate::system::calls::call::Call;
use crate::system::scheduler::thread::CallAction;

/// Fails with the error in the call's row, or else with `ENOSYS`. Most programs have a fallback.
pub(super) fn refuse(tracer: &mut Tracer, call: &Call) -> CallAction {
    let error = match call.row().support {
        Support::Refused(error) => error,
        _ => Errno::NOSYS,
    };
    let refusals = &mut tracer.nodes[call.node].refusals;
    refusals.record(call.process, call.thread, call.name(), error);
    error.into()
}

/// Refuses `rseq`. The attempt that glibc makes at the start of every program is not recorded.
pub(super) fn rseq(tracer: &mut Tracer, call: &Call) -> CallAction {
    let previous = tracer.threads[call.thread].call.as_ref();
    let follows_thread_setup =
        previous.is_some_and(|call| call.number() == libc::SYS_set_tid_address);
    if follows_thread_setup {
        CallAction::fail(libc::ENOSYS)
    } else {
        refuse(tracer, call)
    }
}

/// Handles `io_submit` and `io_uring_enter`. The tracer has refused to create the queue for these
/// calls. A program that submits requests anyway would silently lose its data, so the node halts.
pub(super) fn submit(tracer: &mut Tracer, call: &Call) -> CallAction {
    let request_count = call.int_argument(1);
    if request_count > 0 {
        tracer.nodes[call.node].pending_halt = Some(Halt::NoFallback { call: call.name() });
        return CallAction::Yield;
    }
    refuse(tracer, call)
}
