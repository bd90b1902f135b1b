//! System calls that the tracer refuses with `ENOSYS`, and whether the node copes with that.
//!
//! Many runtimes probe for such a call at startup and fall back on another one. A refusal explains
//! a later exit only until the node shows that it has moved on.

use crate::Refusals;
use crate::system::call::{Call, ThreadId};

/// The refusals of one incarnation of a node.
#[derive(Default)]
pub(crate) struct RefusalLog {
    refusals: Refusals,
    /// The thread that made the [unresolved](Refusals::unresolved) call.
    thread: Option<ThreadId>,
}

impl RefusalLog {
    pub(crate) fn refusals(&self) -> Refusals {
        self.refusals
    }

    pub(crate) fn record(&mut self, thread: ThreadId, name: &'static str) {
        self.refusals.count += 1;
        self.refusals.unresolved = Some(name);
        self.thread = Some(thread);
    }

    /// Resolves the last refusal if `call` is one that a failing program would not make.
    pub(crate) fn observe(&mut self, call: &Call) {
        let Some(refused_thread) = self.thread else {
            return;
        };

        let fd = call.int_argument(0);
        let sends_message = call.is_write() && fd == libc::STDOUT_FILENO;
        // Other threads do these things regardless of whether the refused thread is failing.
        let resumes_work = call.thread == refused_thread
            && match call.number() {
                libc::SYS_read | libc::SYS_readv => fd == libc::STDIN_FILENO,
                libc::SYS_clone
                | libc::SYS_clone3
                | libc::SYS_epoll_wait
                | libc::SYS_epoll_pwait
                | libc::SYS_epoll_pwait2 => true,
                _ => false,
            };
        if sends_message || resumes_work {
            self.resolve();
        }
    }

    /// Records that the node has coped with all refusals so far.
    pub(crate) fn resolve(&mut self) {
        self.refusals.tolerated = self.refusals.count;
        self.refusals.unresolved = None;
        self.thread = None;
    }
}
