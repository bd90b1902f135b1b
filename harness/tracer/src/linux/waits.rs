//! How waits end: by time, by a signal, by a descriptor that is ready.

use crate::system::Tracer;
use crate::system::calls::{self, Alarm};
use crate::system::node::VirtualHost;
use crate::system::proc;
use crate::system::sys::{self, StopReason, Tid};
use crate::system::thread::{Continuation, ReadinessBuffers, Resume, ThreadId, ThreadState, Wait};

impl Tracer {
    /// Ends what was to last until now.
    pub(super) fn expire(&mut self, node: usize) {
        let clock = &self.nodes[node].clock;
        let mut over: Vec<(u64, ThreadId)> = Vec::new();
        for (&id, thread) in &self.threads {
            if let ThreadState::Waiting(_, until) = thread.state
                && thread.node == node
                && clock.steady(until) <= clock.now()
            {
                over.push((clock.steady(until), id));
            }
        }
        over.sort_unstable();
        for (_, id) in over {
            self.time_out(id);
        }
        let VirtualHost {
            clock,
            timers,
            signalled,
            ..
        } = &mut self.nodes[node];
        timers.expire(clock, |name, alarm| match alarm {
            Alarm::Ready(timer) => sys::expire(timer, true),
            &Alarm::Signal(thread, signal) => {
                sys::signal(name.process, thread, signal);
                *signalled = true;
            }
        });
    }

    /// A wait has lasted as long as it was to.
    fn time_out(&mut self, id: ThreadId) {
        // So much later do threads wake natively, unless they ask for less.
        const SLACK: u64 = 50_000;
        let thread = self.threads.get_mut(&id).expect("it waits");
        self.nodes[thread.node].clock.spend(SLACK);
        let ThreadState::Waiting(wait, _) =
            std::mem::replace(&mut thread.state, ThreadState::Running)
        else {
            unreachable!("it waits");
        };
        let resume = match wait {
            Wait::Time => Resume::Return(0),
            Wait::Futex => {
                self.futexes.forget(id);
                Resume::Return(-i64::from(libc::ETIMEDOUT))
            }
            Wait::Signal(_) => Resume::Return(-i64::from(libc::EAGAIN)),
            Wait::Files(files) if matches!(files.results, ReadinessBuffers::Read) => {
                Resume::Return(-i64::from(libc::EAGAIN))
            }
            Wait::Files(files) => {
                clear(thread.tid, &files.results);
                if let Some((call, _)) = &thread.call {
                    calls::tell_rest(call, 0);
                }
                Resume::Return(0)
            }
            Wait::Child | Wait::Memory => Resume::Run,
            Wait::Retry(resume) => resume,
        };
        self.make_ready(id, resume);
    }

    /// Lets those go on who wait and have been sent a signal. Tells whether there are any.
    pub(super) fn hear_signals(&mut self, node: usize) -> bool {
        if !std::mem::take(&mut self.nodes[node].signalled) {
            return false;
        }
        let continued = self.wake_continued(node);
        // A signal to a process goes to one of its threads.
        let mut given: Vec<(Tid, u64)> = Vec::new();
        let mut hears = Vec::new();
        for (&id, thread) in &self.threads {
            let ThreadState::Waiting(wait, _) = &thread.state else {
                continue;
            };
            let (blocked, resume) = match wait {
                Wait::Signal(blocked) => (*blocked, Resume::Run),
                // These have made their call, and are about to make it again.
                Wait::Child | Wait::Retry(Resume::Again) => (None, Resume::Interrupted),
                Wait::Retry(_) => continue,
                // The kernel sees the signal, and does not wait.
                _ => (None, Resume::Run),
            };
            if thread.node != node || self.nodes[node].stopped.contains_key(&thread.process) {
                continue;
            }
            let signals = proc::signals(thread.tid, blocked);
            let taken = given.iter().filter(|given| given.0 == thread.process);
            let shared = signals.shared & !taken.fold(0, |all, given| all | given.1);
            if signals.own | shared != 0 {
                given.push((thread.process, shared));
                hears.push((id, resume));
            }
        }
        let heard = continued || !hears.is_empty();
        for (id, resume) in hears {
            self.futexes.forget(id);
            let thread = self.threads.get_mut(&id).expect("it waits");
            if let (ThreadState::Waiting(_, until), Some((call, after))) =
                (&thread.state, &mut thread.call)
                && calls::has_rest(call)
            {
                *after = Some(Continuation::Rest(*until));
            }
            self.make_ready(id, resume);
        }
        heard
    }

    /// A thread looks whether something has come, or lets others run. By now there may be others.
    pub(super) fn idle(&mut self, node: usize) {
        if self.nodes[node].ready.is_empty() && !self.hear_signals(node) {
            self.look_at_files(node);
        }
        self.nodes[node].idle();
    }

    /// Lets those go on whose descriptors are ready. Tells whether there are any.
    pub(super) fn look_at_files(&mut self, node: usize) -> bool {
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
            self.make_ready(id, Resume::Event(StopReason::Call));
        }
        !ready.is_empty()
    }
}

/// Tells a program that none of its descriptors is ready.
fn clear(tid: Tid, results: &ReadinessBuffers) {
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
