//! Wakes blocked threads on timeouts, signals and ready file descriptors.

use crate::system::Tracer;
use crate::system::calls::{self, TimerAction};
use crate::system::node::VirtualHost;
use crate::system::proc;
use crate::system::sys::{self, StopReason, Tid};
use crate::system::thread::{Continuation, ReadinessBuffers, Resume, ThreadId, ThreadState, Wait};

impl Tracer {
    /// Handles the timeouts and timers of a node that have expired.
    pub(super) fn expire_deadlines(&mut self, node: usize) {
        let clock = &self.nodes[node].clock;
        let mut expired: Vec<(u64, ThreadId)> = Vec::new();
        for (&id, thread) in &self.threads {
            if let ThreadState::Waiting(_, deadline) = thread.state
                && thread.node == node
                && clock.to_monotonic(deadline) <= clock.now()
            {
                expired.push((clock.to_monotonic(deadline), id));
            }
        }
        expired.sort_unstable();
        for (_, id) in expired {
            self.time_out(id);
        }
        let VirtualHost {
            clock,
            timers,
            signal_pending,
            ..
        } = &mut self.nodes[node];
        timers.expire(clock, |key, action| match action {
            TimerAction::Timerfd(timer) => sys::set_timerfd_expired(timer, true),
            &TimerAction::Signal(thread, signal) => {
                sys::signal(key.process, thread, signal);
                *signal_pending = true;
            }
        });
    }

    /// Wakes a thread whose deadline has been reached.
    fn time_out(&mut self, id: ThreadId) {
        // The kernel's default timer slack, by which native timeouts are late.
        const TIMER_SLACK: u64 = 50_000;
        let thread = self.threads.get_mut(&id).expect("the thread is traced");
        let ThreadState::Waiting(wait, _) =
            std::mem::replace(&mut thread.state, ThreadState::Running)
        else {
            unreachable!("only a blocked thread can time out");
        };
        if !matches!(wait, Wait::Disk(_)) {
            self.nodes[thread.node].clock.advance(TIMER_SLACK);
        }
        let resume = match wait {
            Wait::Disk(effect) => Resume::Disk(effect),
            Wait::Time => Resume::Return(0),
            Wait::Futex => {
                self.futexes.remove(id);
                Resume::Return(-i64::from(libc::ETIMEDOUT))
            }
            Wait::Signal(_) => Resume::Return(-i64::from(libc::EAGAIN)),
            Wait::Files(files) if matches!(files.results, ReadinessBuffers::Read) => {
                Resume::Return(-i64::from(libc::EAGAIN))
            }
            Wait::Files(files) => {
                clear_results(thread.tid, &files.results);
                if let Some((call, _)) = &thread.call {
                    calls::write_remaining_time(call, 0);
                }
                Resume::Return(0)
            }
            Wait::Child | Wait::Memory => Resume::Run,
            Wait::Retry(resume) => resume,
        };
        self.make_ready(id, resume);
    }

    /// Wakes the blocked threads that have a pending signal. Returns `true` if there were any.
    pub(super) fn wake_signaled(&mut self, node: usize) -> bool {
        if !std::mem::take(&mut self.nodes[node].signal_pending) {
            return false;
        }
        let continued = self.wake_continued(node);
        // A process-directed signal wakes only one thread.
        let mut assigned: Vec<(Tid, u64)> = Vec::new();
        let mut to_wake = Vec::new();
        for (&id, thread) in &self.threads {
            let ThreadState::Waiting(wait, _) = &thread.state else {
                continue;
            };
            let (blocked, resume) = match wait {
                Wait::Signal(blocked) => (*blocked, Resume::Run),
                // These threads are stopped at system call exit, and would restart the call.
                Wait::Child | Wait::Retry(Resume::Restart) => (None, Resume::Interrupted),
                Wait::Retry(_) | Wait::Disk(_) => continue,
                // The kernel executes the call, and the pending signal interrupts it.
                _ => (None, Resume::Run),
            };
            if thread.node != node || self.nodes[node].stopped.contains_key(&thread.process) {
                continue;
            }
            let signals = proc::signals(thread.tid, blocked);
            let same_process = assigned.iter().filter(|entry| entry.0 == thread.process);
            let shared =
                signals.process_pending & !same_process.fold(0, |mask, entry| mask | entry.1);
            if signals.thread_pending | shared != 0 {
                assigned.push((thread.process, shared));
                to_wake.push((id, resume));
            }
        }
        let woke_any = continued || !to_wake.is_empty();
        for (id, resume) in to_wake {
            self.futexes.remove(id);
            let thread = self.threads.get_mut(&id).expect("the thread is traced");
            if let (ThreadState::Waiting(_, deadline), Some((call, continuation))) =
                (&thread.state, &mut thread.call)
                && calls::reports_remaining_time(call)
            {
                *continuation = Some(Continuation::RemainingTime(*deadline));
            }
            self.make_ready(id, resume);
        }
        woke_any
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
        let waiting = self
            .threads
            .iter()
            .filter_map(|(&id, thread)| match &thread.state {
                ThreadState::Waiting(Wait::Files(files), _) if thread.node == node => {
                    let stopped = self.nodes[node].stopped.contains_key(&thread.process);
                    (!stopped).then_some((id, thread.tid, files))
                }
                _ => None,
            });
        let ready = waiting.filter(|(_, tid, files)| self.is_ready(*tid, files));
        let ready: Vec<ThreadId> = ready.map(|(id, ..)| id).collect();
        for &id in &ready {
            // The call starts over, so its timeout must be the time that is left.
            let thread = &self.threads[&id];
            if let (ThreadState::Waiting(_, deadline), Some((call, _))) =
                (&thread.state, &thread.call)
            {
                let remaining = self.nodes[node].clock.remaining(*deadline);
                calls::write_remaining_time(call, remaining.max(MIN_TIMEOUT));
            }
            self.make_ready(id, Resume::Event(StopReason::SyscallEntry));
        }
        !ready.is_empty()
    }
}

/// Clears the result buffers of a `poll` or `select` that has timed out.
fn clear_results(tid: Tid, results: &ReadinessBuffers) {
    match *results {
        ReadinessBuffers::None | ReadinessBuffers::Read => {}
        ReadinessBuffers::Poll { address, count } => {
            const SIZE: u64 = size_of::<libc::pollfd>() as u64;
            for entry in 0..count as u64 {
                sys::write(tid, address + entry * SIZE + 6, &[0; 2]);
            }
        }
        ReadinessBuffers::Select { sets, count } => {
            for set in sets.into_iter().filter(|&set| set != 0) {
                sys::write(tid, set, &vec![0; count.div_ceil(64) * 8]);
            }
        }
    }
}
