//! Wakes blocked threads on timeouts, signals and ready file descriptors.

use std::collections::BTreeMap;
use std::mem::offset_of;

use crate::system::call::{Call, ThreadId};
use crate::system::clock::NEVER;
use crate::system::inject::Injector;
use crate::system::sys::{self, Tid};
use crate::system::thread::{
    BlockedThread, Continuation, ReadinessBuffers, Resume, ThreadState, Transfer, Wait,
};
use crate::system::timers::TimerAction;
use crate::system::{Tracer, calls, proc};

impl Tracer {
    /// Handles the timeouts and timers of a node that have expired.
    pub(super) fn expire_deadlines(&mut self, node: usize) {
        let clock = &self.nodes[node].clock;
        let mut expired: Vec<(u64, ThreadId)> = self
            .threads
            .blocked(node)
            .map(|blocked| (clock.to_monotonic(blocked.deadline), blocked.id))
            .filter(|&(deadline, _)| deadline <= clock.now())
            .collect();
        // Threads wake in deadline order. Ties are broken by creation order, which is
        // deterministic.
        expired.sort_unstable();
        for (_, id) in expired {
            self.time_out(id);
        }

        let host = &mut self.nodes[node];
        host.timers.expire(&host.clock, |key, action| match action {
            TimerAction::Timerfd(timer) => sys::expire_timerfd(timer),
            TimerAction::Signal(notification) => {
                sys::signal(key.process, notification.thread, notification.signal);
                host.signal_pending = true;
            }
            TimerAction::Nothing => {}
        });
    }

    /// Wakes a thread whose deadline has been reached.
    fn time_out(&mut self, id: ThreadId) {
        /// The kernel's default timer slack in nanoseconds, by which native timeouts are late.
        const TIMER_SLACK: u64 = 50_000;

        let thread = &mut self.threads[id];
        let state = std::mem::replace(&mut thread.state, ThreadState::Running);
        let ThreadState::Waiting(wait, _) = state else {
            unreachable!("only a blocked thread can time out");
        };

        // A disk wait models I/O latency, not a kernel timer, so it has no slack.
        if !matches!(wait, Wait::Disk(_)) {
            self.nodes[thread.node].clock.advance(TIMER_SLACK);
        }

        if let Some(transfer) = thread.transfer.take() {
            let error = match thread.current_call().number() {
                libc::SYS_connect => libc::EINPROGRESS,
                _ => libc::EAGAIN,
            };
            return self.make_ready(id, partial_result(transfer).unwrap_or(Resume::fail(error)));
        }

        // Emulate the result that each kind of call has on a timeout.
        let resume = match wait {
            Wait::Disk(call) => Resume::Disk(call),
            Wait::Time => Resume::Return(0),
            Wait::Futex => {
                self.futexes.remove(id);
                Resume::fail(libc::ETIMEDOUT)
            }
            Wait::Signal { .. } => Resume::fail(libc::EAGAIN),
            Wait::Files(files) if matches!(files.results, ReadinessBuffers::Read) => {
                Resume::fail(libc::EAGAIN)
            }
            Wait::Files(files) => {
                clear_results(thread.current_call(), &files.results);
                calls::write_remaining_time(thread.current_call(), 0);
                Resume::Return(0)
            }
            Wait::Child | Wait::Memory => Resume::Run,
            Wait::Retry(resume) => resume,
            Wait::Socket(_) => unreachable!("only a transfer waits for a socket"),
        };
        self.make_ready(id, resume);
    }

    /// Wakes the blocked threads that have a pending signal. Returns `true` if there were any.
    pub(super) fn wake_signaled(&mut self, node: usize) -> bool {
        if !std::mem::take(&mut self.nodes[node].signal_pending) {
            return false;
        }

        let has_continued = self.wake_continued(node);
        let signaled = self.signaled_threads(node);
        let has_signaled = !signaled.is_empty();
        for (id, mut resume) in signaled {
            self.futexes.remove(id);
            let thread = &mut self.threads[id];
            if let Some(transfer) = thread.transfer.take() {
                resume = interrupt_transfer(transfer, thread.current_call());
            }

            // The interrupted call must report the virtual time that is left, not the real time.
            let reports_time = thread
                .call
                .as_ref()
                .is_some_and(calls::reports_remaining_time);
            if reports_time && let ThreadState::Waiting(_, deadline) = thread.state {
                thread.continuation = Some(Continuation::RemainingTime(deadline));
            }
            self.make_ready(id, resume);
        }
        has_continued || has_signaled
    }

    /// Returns the blocked threads that a pending signal interrupts, and how each one resumes.
    fn signaled_threads(&self, node: usize) -> Vec<(ThreadId, Resume)> {
        // A process-directed signal wakes only one thread. For each process, this is the bit set of
        // the signals that already have their thread.
        let mut assigned: BTreeMap<Tid, u64> = BTreeMap::new();
        let mut signaled = Vec::new();

        for blocked in self.threads.blocked(node) {
            let thread = blocked.thread;
            if self.nodes[node].stopped.contains_key(&thread.process) {
                continue;
            }

            // A call such as `sigsuspend` has its own mask. `None` stands for the thread's mask.
            let (mask, resume) = match blocked.wait {
                Wait::Signal { blocked: mask } => (*mask, Resume::Run),
                // These threads are stopped at system call exit, and would restart the call.
                Wait::Child | Wait::Retry(Resume::Restart) => (None, Resume::Interrupted),
                // These waits are not interruptible. The signal stays pending until they end.
                Wait::Retry(_) | Wait::Disk(_) => continue,
                // The kernel executes the call, and the pending signal interrupts it.
                Wait::Time | Wait::Futex | Wait::Files(_) | Wait::Memory => (None, Resume::Run),
                // `wake_signaled` decides how a transfer ends.
                Wait::Socket(_) => (None, Resume::Run),
            };

            let signals = proc::signals(thread.tid, mask);
            let already_assigned = assigned.entry(thread.process).or_default();
            let unassigned = signals.process_pending & !*already_assigned;
            if signals.thread_pending != 0 || unassigned != 0 {
                *already_assigned |= unassigned;
                signaled.push((blocked.id, resume));
            }
        }
        signaled
    }

    /// Handles a nonblocking poll or a yield. First checks whether other threads have become
    /// runnable.
    pub(super) fn handle_idle(&mut self, node: usize) {
        if self.nodes[node].ready.is_empty() && !self.wake_signaled(node) {
            self.wake_ready_files(node);
        }
        self.nodes[node].charge_idle();
    }

    /// Wakes the threads whose file descriptors are ready. Returns `true` if there were any.
    pub(super) fn wake_ready_files(&mut self, node: usize) -> bool {
        /// The resolution of a `timeval` in nanoseconds. A timeout of 0 would count as idling.
        const MIN_TIMEOUT: u64 = 1_000;

        self.collect_closed_sockets(node);

        let host = &self.nodes[node];
        let mut ready = Vec::new();
        for blocked in self.threads.blocked(node) {
            let thread = blocked.thread;
            if !host.stopped.contains_key(&thread.process) && self.has_ready_file(&blocked) {
                // The call starts over, so its timeout must be the time that is left.
                let remaining = host.clock.remaining(blocked.deadline).max(MIN_TIMEOUT);
                calls::write_remaining_time(thread.current_call(), remaining);
                ready.push(blocked.id);
            }
        }

        for &id in &ready {
            self.make_ready(id, Resume::Reenter);
        }
        !ready.is_empty()
    }

    fn has_ready_file(&self, blocked: &BlockedThread) -> bool {
        match (blocked.wait, &self.nodes[blocked.thread.node].network) {
            (Wait::Files(files), _) => self.is_ready(blocked.thread.current_call(), files),
            (Wait::Socket(wait), Some(network)) => wait.is_over(&network.stack),
            _ => false,
        }
    }
}

/// Returns the result of a call on a socket that ends early, if it has transferred anything.
fn partial_result(transfer: Transfer) -> Option<Resume> {
    (transfer.done > 0).then_some(Resume::Return(transfer.done.cast_signed()))
}

/// Ends a `call` on a socket because of a signal. The kernel must not execute it. See signal(7).
fn interrupt_transfer(transfer: Transfer, call: &Call) -> Resume {
    if let Some(result) = partial_result(transfer) {
        return result;
    }
    // A call with a timeout is never restarted.
    if transfer.deadline != NEVER {
        return Resume::fail(libc::EINTR);
    }
    Injector::new(call).skip_call();
    Resume::Interrupted
}

/// Clears the result buffers of a `poll` or `select` that has timed out.
fn clear_results(call: &Call, results: &ReadinessBuffers) {
    match *results {
        ReadinessBuffers::None | ReadinessBuffers::Read => {}
        ReadinessBuffers::Poll { address, .. } => {
            let entries = call.pollfds().unwrap_or_default();
            let stale = (0..).zip(entries).filter(|(_, entry)| entry.revents != 0);
            for (index, _) in stale {
                let offset = index * size_of::<libc::pollfd>() + offset_of!(libc::pollfd, revents);
                call.write(address + offset as u64, &0_i16.to_le_bytes());
            }
        }
        ReadinessBuffers::Select { sets, count } => {
            // The kernel writes whole 64-bit words.
            let empty_set = vec![0; count.div_ceil(64) * 8];
            for address in sets.into_iter().flatten() {
                call.write(address, &empty_set);
            }
        }
    }
}
