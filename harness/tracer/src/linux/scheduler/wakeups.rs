//! Wakes blocked threads on timeouts, signals and ready file descriptors.

use std::collections::BTreeMap;
use std::mem::offset_of;

use crate::system::calls::call::{Call, ThreadId};
use crate::system::kernel::inject::Injector;
use crate::system::kernel::proc;
use crate::system::kernel::sys::{self, ERESTARTNOHAND, ERESTARTSYS, StopReason, Tid};
use crate::system::scheduler::thread::{
    BlockedThread, Continuation, ReadinessBuffers, Resume, Thread, ThreadState, Transfer, Wait,
};
use crate::system::time::clock::{Clock, NEVER};
use crate::system::{Tracer, calls};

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
        self.expire_timers(node);
    }

    /// Wakes the *stalled* threads of a node, which the explorer has suspended at random in order
    /// to find races.
    pub(crate) fn end_stalls(&mut self, node: usize) {
        let stalled: Vec<ThreadId> = self
            .threads
            .blocked(node)
            .filter(|blocked| blocked.thread.is_stalled)
            .map(|blocked| blocked.id)
            .collect();
        for id in stalled {
            self.time_out(id);
        }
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
            self.nodes[thread.node].clock.advance_idle(TIMER_SLACK);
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
            Wait::Time | Wait::ShortSleep { .. } => Resume::Return(0),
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
            Wait::Socket(_) | Wait::Ipc { .. } => unreachable!("only a transfer waits for this"),
        };
        self.make_ready(id, resume);
    }

    /// Wakes a blocked thread that has a pending signal. Returns `true` if there was one.
    ///
    /// The woken thread runs next. Otherwise another thread of its process could take the signal
    /// first, and the kernel would then execute the blocked call in real time.
    pub(super) fn wake_signaled(&mut self, node: usize) -> bool {
        let host = &mut self.nodes[node];
        if host.is_next_fixed || !std::mem::take(&mut host.signal_pending) {
            return false;
        }
        self.wake_continued(node);

        let recipients = self.signal_recipients(node);
        // Check again later if there are recipients, because one that is not blocked yet may block
        // before it takes its signal.
        self.nodes[node].signal_pending = !recipients.is_empty();
        let Some(&id) = recipients
            .iter()
            .find(|&&id| is_interruptible(&self.threads[id]))
        else {
            return false;
        };

        self.futexes.remove(id);
        let resume = interrupt(&mut self.threads[id], &self.nodes[node].clock);
        self.make_next(id, resume);
        true
    }

    /// Returns the threads that have a signal to take. A signal for a process goes to its first
    /// thread that does not block the signal, so that the main thread is preferred, as on Linux.
    fn signal_recipients(&self, node: usize) -> Vec<ThreadId> {
        // For each process, the signals that have already been assigned to one of its threads.
        let mut assigned: BTreeMap<Tid, u64> = BTreeMap::new();
        let mut recipients = Vec::new();

        for id in self.threads.ids_of_node(node) {
            let thread = &self.threads[id];
            if self.nodes[node].stopped.contains_key(&thread.process)
                || !sys::has_queued_signal(thread.tid)
            {
                continue;
            }

            let (mask, awaited) = match thread.state {
                ThreadState::Waiting(Wait::Signal { awaited }, _) => {
                    (calls::temporary_mask(thread.current_call()), awaited)
                }
                ThreadState::Waiting(Wait::Files(_), _) => {
                    (calls::temporary_mask(thread.current_call()), 0)
                }
                _ => (None, 0),
            };
            let signals = proc::signals(thread.tid);
            let already_assigned = assigned.entry(thread.process).or_default();
            let available = signals.thread_pending | (signals.process_pending & !*already_assigned);
            let taken = available & signals.interrupting(mask, awaited);
            if taken != 0 {
                *already_assigned |= taken & signals.process_pending;
                recipients.push(id);
            }
        }
        recipients
    }

    /// Marks the processes that have received SIGKILL as exiting, so that the scheduler waits for
    /// them. SIGKILL is the only signal that acts on a thread in a ptrace stop. Without this wait,
    /// the parents and peers of those processes would see them die after a delay in real time.
    pub(super) fn mark_killed(&mut self, node: usize) {
        let killed: Vec<Tid> = self
            .threads
            .of_node(node)
            .filter(|thread| match thread.state {
                ThreadState::Ready(Resume::Event(StopReason::Exited(_))) => false,
                ThreadState::Ready(_) | ThreadState::Waiting(..) => {
                    sys::signal_info(thread.tid).is_none()
                }
                _ => false,
            })
            .map(|thread| thread.process)
            .collect();
        for process in killed {
            self.threads.mark_exiting(process);
        }
    }

    /// Handles a nonblocking poll or a yield. First checks whether other threads have become
    /// runnable.
    pub(crate) fn handle_empty_poll(&mut self, node: usize) {
        if self.nodes[node].ready.is_empty() {
            self.wake_ready_files(node);
        }
        self.nodes[node].charge_poll();
    }

    /// Wakes the threads whose file descriptors are ready. Returns `true` if there were any.
    pub(crate) fn wake_ready_files(&mut self, node: usize) -> bool {
        /// The smallest timeout with which a call starts over, in nanoseconds. It is the resolution
        /// of a `timeval`, because a timeout of 0 would be treated as a nonblocking poll.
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

    pub(crate) fn has_ready_file(&self, blocked: &BlockedThread) -> bool {
        match (blocked.wait, &self.nodes[blocked.thread.node].network) {
            (Wait::Files(files), _) => self.is_ready(blocked.thread.current_call(), files),
            (Wait::Socket(wait), Some(network)) => wait.is_over(&network.stack),
            (Wait::Ipc { changes }, _) => *changes != self.nodes[blocked.thread.node].ipc_changes,
            _ => false,
        }
    }
}

/// Returns `true` if a thread is in a wait that a signal ends. In any other wait, the signal stays
/// pending.
fn is_interruptible(thread: &Thread) -> bool {
    match &thread.state {
        ThreadState::Waiting(Wait::Retry(resume), _) => matches!(resume, Resume::Restart),
        ThreadState::Waiting(wait, _) => !matches!(wait, Wait::Disk(_)),
        _ => false,
    }
}

/// Ends the [interruptible](is_interruptible) wait of a thread that has a pending signal. Returns the
/// way in which the thread resumes. See signal(7).
fn interrupt(thread: &mut Thread, clock: &Clock) -> Resume {
    if let Some(transfer) = thread.transfer.take() {
        return interrupt_transfer(transfer, thread);
    }

    let &ThreadState::Waiting(ref wait, deadline) = &thread.state else {
        unreachable!("the thread is waiting");
    };
    match wait {
        // These threads are stopped at system call exit, and would restart the call.
        Wait::Child | Wait::Retry(_) => Resume::Interrupted(ERESTARTSYS),
        // Do not let the kernel execute the call. It would compare an absolute deadline with the
        // real clock, and report a timeout.
        Wait::Time | Wait::ShortSleep { .. } | Wait::Futex if deadline != NEVER => {
            // A program must not be told that more time remains than it asked for.
            let extension = match wait {
                Wait::ShortSleep { extension } => *extension,
                _ => 0,
            };
            let remaining = clock.remaining(deadline).saturating_sub(extension);
            let call = thread.current_call();
            calls::write_remaining_time(call, remaining);
            Injector::new(call).skip_call();
            Resume::Interrupted(ERESTARTNOHAND)
        }
        // The call must report the virtual time that is left, not the real time.
        Wait::Files(_) if calls::reports_remaining_time(thread.current_call()) => {
            thread.continuation = Some(Continuation::RemainingTime(deadline));
            Resume::Run
        }
        // The kernel executes the call, and the pending signal interrupts it.
        _ => Resume::Run,
    }
}

/// Returns the result of a transfer that ends early, if it has transferred anything.
fn partial_result(transfer: Transfer) -> Option<Resume> {
    (transfer.done > 0).then_some(Resume::Return(transfer.done.cast_signed()))
}

/// Ends the transfer of a `thread` because of a signal. The kernel must not execute the call.
fn interrupt_transfer(transfer: Transfer, thread: &Thread) -> Resume {
    if let Some(result) = partial_result(transfer) {
        return result;
    }
    // A call with a timeout is never restarted, and neither is a System V call.
    let is_ipc = matches!(thread.state, ThreadState::Waiting(Wait::Ipc { .. }, _));
    if transfer.deadline != NEVER || is_ipc {
        return Resume::fail(libc::EINTR);
    }
    Injector::new(thread.current_call()).skip_call();
    Resume::Interrupted(ERESTARTSYS)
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
