//! Processes that a signal such as SIGSTOP has stopped. None of their threads runs until SIGCONT.

use crate::system::Tracer;
use crate::system::calls::call::ThreadId;
use crate::system::kernel::inject::Injector;
use crate::system::kernel::sys::{StopReason, Until};
use crate::system::kernel::{proc, sys};
use crate::system::scheduler::thread::{Resume, Thread, ThreadState, Wait};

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

        // The kernel tells the parent only once every thread has taken part in the stop.
        let others: Vec<ThreadId> = self
            .threads
            .iter()
            .filter(|&(other, thread)| other != id && thread.process == process)
            .map(|(other, _)| other)
            .collect();
        for other in others {
            self.join_group_stop(other);
        }
        self.notify_parents(node);
    }

    /// Takes a thread through the pending group-stop of its process, which the kernel performs on the
    /// way to user mode. The thread executes none of the program's code.
    pub(super) fn join_group_stop(&mut self, id: ThreadId) {
        let call = self.read_call(id);
        let is_skipped = call.number() < 0;
        if sys::is_at_syscall_entry(call.tid) && !is_skipped {
            let mut injector = Injector::new(&call);
            _ = injector.syscall(libc::SYS_getpid, &[]);
            injector.return_to_entry();
            return;
        }

        match self.threads[id].state {
            ThreadState::Ready(Resume::Restart)
            | ThreadState::Waiting(Wait::Child | Wait::Retry(Resume::Restart), _) => {
                self.threads[id].rewind_call();
                self.make_ready(id, Resume::Run);
            }
            ThreadState::Ready(Resume::Event(StopReason::VforkDone)) => {}
            // Leave a thread alone if the handling of its current ptrace stop has been deferred.
            // Resuming the thread would lose that stop.
            ThreadState::Ready(Resume::Event(_))
            | ThreadState::Waiting(Wait::Retry(Resume::Event(_)), _) => return,
            ThreadState::Ready(_) | ThreadState::Waiting(..) => {}
            _ => return,
        }

        // The interrupt stops the thread even if a SIGCONT has canceled the group-stop.
        sys::interrupt(call.tid);
        sys::resume(call.tid, Until::Event);
        match sys::wait_for_thread(call.tid) {
            StopReason::GroupStop | StopReason::Interrupted => {}
            event => self.make_ready(id, Resume::Event(event)),
        }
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
}
