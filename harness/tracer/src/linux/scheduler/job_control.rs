//! Processes that a signal such as SIGSTOP has stopped. None of their threads runs until SIGCONT.

use crate::system::Tracer;
use crate::system::calls::call::ThreadId;
use crate::system::kernel::sys::Tid;
use crate::system::kernel::{proc, sys};
use crate::system::scheduler::thread::{Resume, Thread};

impl Tracer {
    /// Sends SIGCONT to the stopped processes of a node, as resuming a node in a live run does.
    /// Returns `true` if the node had any stopped processes.
    pub fn continue_stopped(&mut self, node: usize) -> bool {
        let host = &mut self.nodes[node];
        for &process in host.stopped.keys() {
            sys::signal(process, None, libc::SIGCONT);
            host.signal_pending = true;
        }
        !host.stopped.is_empty()
    }

    /// Marks the process of the running thread as stopped and notifies its parent.
    pub(super) fn stop_process(&mut self, id: ThreadId) {
        let Thread { node, process, .. } = self.threads[id];
        self.nodes[node].stopped.entry(process).or_default();
        self.nodes[node].has_unannounced_signals = true;
        self.make_ready(id, Resume::Run);
        self.notify_parents(node);
    }

    /// Schedules the stopped processes that were sent SIGCONT.
    pub(super) fn wake_continued(&mut self, node: usize) {
        let host = &mut self.nodes[node];
        let before = host.stopped.len();
        host.stopped.retain(|&process, deferred| {
            let continued = proc::signals(process).pending() & sys::signal_bit(libc::SIGCONT) != 0;
            if continued {
                host.ready.extend(deferred.iter());
            }
            !continued
        });
        if host.stopped.len() < before {
            self.notify_parents(node);
        }
    }

    /// Returns `true` if a child of `parent` is stopped, but the kernel cannot report that. It waits
    /// for all threads of the child to stop, and the tracer holds the others back.
    pub(super) fn has_unreported_stop(&self, node: usize, parent: Tid) -> bool {
        self.threads.of_node(node).any(|thread| {
            !thread.is_leader()
                && self.nodes[node].stopped.contains_key(&thread.process)
                && self.processes[&thread.process].parent == Some(parent)
        })
    }
}
