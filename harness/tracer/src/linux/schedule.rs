//! The thread scheduler. One thread of a node runs until it blocks, and then the next one runs.
//!
//! ```text
//!   run(node) ──► expire timeouts ──► pick a ready thread ──► handle its calls ──► it blocks ─┐
//!        ▲                                                                                    │
//!        └──────── no thread is ready: check for signals and ready file descriptors ◄─────────┘
//! ```

use syscalls::Sysno;

use crate::system::Tracer;
use crate::system::calls::Call;
use crate::system::clock::{Clock, NEVER};
use crate::system::explore::{Explorer, Stall};
use crate::system::proc;
use crate::system::spin_loop::{SpinLoop, makes_system_calls};
use crate::system::sys::{self, StopReason, Tid, Until, WaitStatus};
use crate::system::thread::{Resume, Thread, ThreadId, ThreadState, Wait};
use crate::system::vdso;
use crate::{Exit, Halt};

/// The number of intercepted system calls after which a thread yields to other ready threads.
pub(super) const SYSCALLS_PER_SLICE: u32 = 400;
/// The number of watchdog ticks (10 ms each) without a ptrace stop after which a thread is
/// inspected.
const INSPECT_AFTER_TICKS: u32 = 3;
/// The retry interval in nanoseconds for conditions of which the tracer is not notified.
pub(super) const RETRY_INTERVAL: u64 = 1_000_000;
/// The kernel's internal error for an interrupted system call that may be restarted.
pub(super) const ERESTARTSYS: i64 = 512;
/// The CPU time in nanoseconds after which a thread is preempted. Exceeds typical startup times.
const CPU_TIME_SLICE: u64 = 1_000_000_000;
/// A thread is considered to be in an infinite loop once both its own consecutive preemptions and
/// those of all threads reach these limits. Nodes that run the same program tend to loop at the
/// same time.
const MAX_THREAD_PREEMPTIONS: u32 = 2;
const MAX_TOTAL_PREEMPTIONS: u32 = 4;
/// Number of preemptions of possible busy-waits that a run tolerates. Each takes
/// [`CPU_TIME_SLICE`].
const MAX_BUSY_WAITS: u32 = 5;
/// Number of waits inside the kernel that a run tolerates. Each takes up to
/// [`INSPECT_AFTER_TICKS`].
const MAX_NATIVE_WAITS: u32 = 200;
/// CPU time in nanoseconds that started nodes may use without progress: without any output, and
/// without virtual time advancing by [`MIN_PROGRESS`].
const MAX_STAGNATION: u64 = 4 * CPU_TIME_SLICE;
const MIN_PROGRESS: u64 = 100_000_000;
/// The watchdog's period in nanoseconds.
const WATCHDOG_PERIOD: u64 = 10_000_000;
/// The number of spin loops that a thread may enter: a base allowance, plus a rate per virtual
/// second.
const MAX_SPIN_LOOPS: u64 = 100;
const MAX_SPIN_LOOPS_PER_SECOND: u64 = 30;
/// The maximum resident set size of a process in bytes.
const MEMORY_LIMIT: u64 = 2 << 30;

/// The reason why the watchdog interrupted the running thread.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Interruption {
    /// The caller's callback returned `false`.
    Caller,
    /// The thread is blocked in a system call that the tracer does not emulate.
    Blocked,
    /// The thread may be in a spin loop.
    MaybeSpinning,
    /// The thread has used up its CPU time slice.
    TimeSliceExpired,
    /// The thread makes system calls, but too rarely for virtual time to advance.
    Polling,
    /// The process has exceeded the memory limit.
    MemoryLimit,
}

/// The watchdog's observations of the running thread since its last ptrace stop.
#[derive(Default)]
struct WatchdogState {
    ticks: u32,
    /// The thread's CPU time in nanoseconds when it was first inspected.
    initial_cpu_time: Option<u64>,
    /// `true` if the thread was found asleep in the kernel.
    slept: bool,
    reason: Option<Interruption>,
}

/// A period in which the run has made no progress.
#[derive(Default)]
pub(super) struct Stagnation {
    /// The start of the period, in virtual time.
    since: u64,
    /// The CPU time that nodes have used in the period, sampled by the watchdog.
    cpu_time: u64,
}

impl Tracer {
    /// Runs a node from time `now` until all of its threads are blocked. Returns the reason for
    /// stopping and the time reached.
    ///
    /// As long as the node produces no output, the tracer skips ahead to its next wakeup, up to
    /// `until`. The caller must ensure that no other event is due before `until`. `keep_running` is
    /// called every 10 ms of real time while a thread computes, and can return `false` to interrupt
    /// the node.
    pub fn run(
        &mut self,
        node: usize,
        mut now: u64,
        until: u64,
        keep_running: &mut dyn FnMut() -> bool,
    ) -> (Halt, u64) {
        self.faulting.set(true);
        let was_blocked = self.nodes[node].ready.is_empty();
        self.nodes[node].clock.catch_up(now, was_blocked);
        let mut preempted = !was_blocked;
        let outcome = loop {
            // A parked spin loop may poll stdin with a call that is not intercepted.
            if self.nodes[node].flush_stdin() {
                self.wake_spinning(node);
            }
            self.expire_deadlines(node);
            // Threads that never wait must not starve those that wait for input or a signal.
            if std::mem::take(&mut preempted) {
                self.wake_signaled(node);
                self.wake_ready_files(node);
            }
            if let Some(thread) = self.nodes[node].ready.pop_front() {
                if self.nodes[node].clock.is_ahead() {
                    self.nodes[node].ready.push_front(thread);
                    match self.skip_to_wakeup(node, until) {
                        Some(next) => now = next,
                        None => break Halt::Idle,
                    }
                    preempted = true;
                    continue;
                }
                if let Some(halt) = self.run_thread(thread, keep_running) {
                    break halt;
                }
                self.reap_exiting(node);
                if !self.is_spinning(thread) {
                    self.wake_spinning(node);
                }
                if std::mem::take(&mut self.nodes[node].must_halt) {
                    break self.nodes[node].halt_reason.take().unwrap_or(Halt::Idle);
                }
                continue;
            }
            self.nodes[node].poll_output();
            if !self.wake_signaled(node)
                && !self.wake_ready_files(node)
                && !self.nodes[node].flush_stdin()
            {
                match self.skip_to_wakeup(node, until) {
                    Some(next) => now = next,
                    None => break Halt::Idle,
                }
            }
        };
        self.nodes[node].drain();
        (outcome, now)
    }

    /// Advances a node to its next wakeup, unless that is after `until` or the node has output or
    /// exited.
    fn skip_to_wakeup(&mut self, node: usize, until: u64) -> Option<u64> {
        let next = self.next_wakeup(node).filter(|&next| next <= until)?;
        let state = &mut self.nodes[node];
        if state.undrained_bytes > 0 || !state.stdout_buffer.is_empty() || state.exit.is_some() {
            return None;
        }
        if state.has_watched_text || state.opened_watched_file || self.uses_sockets {
            return None;
        }
        let was_blocked = state.ready.is_empty();
        state.clock.catch_up(next, was_blocked);
        Some(next)
    }

    /// Runs a thread until it blocks or yields. Returns the reason if the node cannot continue.
    fn run_thread(&mut self, id: ThreadId, keep_running: &mut dyn FnMut() -> bool) -> Option<Halt> {
        let thread = self.threads.get_mut(&id)?;
        if !matches!(thread.state, ThreadState::Ready(_)) {
            return None;
        }
        if let Some(deferred) = self.nodes[thread.node].stopped.get_mut(&thread.process) {
            deferred.push(id);
            return None;
        }
        if !matches!(thread.state, ThreadState::Ready(Resume::AfterOutput)) {
            thread.slice_syscalls = 0;
        }
        let (mut tid, ThreadState::Ready(mut resume)) = (
            thread.tid,
            std::mem::replace(&mut thread.state, ThreadState::Running),
        ) else {
            unreachable!("the thread is ready");
        };
        if let Some(spin_loop) = thread.spin_loop.take()
            && matches!(resume, Resume::Run)
        {
            match spin_loop.is_still_spinning(tid) {
                Ok(true) => {
                    self.park_spinning(id, spin_loop);
                    return None;
                }
                Ok(false) => {}
                Err(event) => resume = Resume::Event(event),
            }
        }
        let mut is_running = match resume {
            Resume::Event(event) => self.handle_stop(id, event),
            resume => self.resume(id, resume),
        };
        let mut watchdog = WatchdogState::default();
        while is_running {
            match sys::wait() {
                WaitStatus::Event(stopped_tid, event) if stopped_tid == tid => {
                    let entry = (event == StopReason::SyscallEntry).then(|| self.read_call(id));
                    if entry.as_ref().is_some_and(|call| self.ignores(call)) {
                        // This stop has canceled the watchdog's interrupt.
                        if watchdog.reason.is_some() {
                            sys::interrupt(tid);
                        }
                        sys::resume(tid, Until::Event, 0);
                        continue;
                    }
                    self.sync_clock_reads(id);
                    if event == StopReason::Interrupted
                        && let Some(reason) = watchdog.reason
                    {
                        return self.handle_interruption(id, reason);
                    }
                    watchdog = WatchdogState::default();
                    let thread = self.threads.get_mut(&id).expect("the thread is traced");
                    thread.is_computing = false;
                    if std::mem::take(&mut thread.preemptions) > 0 {
                        self.record_nondeterminism(
                            "a thread ran for a long time without a system call",
                        );
                    }
                    is_running = match entry {
                        Some(call) => self.handle_syscall_entry(call),
                        None => self.handle_stop(id, event),
                    };
                }
                // A non-leader thread called `execve`. It takes over the PID, and the leader
                // disappears.
                WaitStatus::Event(stopped_tid, StopReason::Exec)
                    if sys::event_tid(stopped_tid) == tid =>
                {
                    self.threads.retain(|_, thread| thread.tid != stopped_tid);
                    self.threads.get_mut(&id).expect("the thread is traced").tid = stopped_tid;
                    tid = stopped_tid;
                    is_running = self.handle_stop(id, StopReason::Exec);
                }
                WaitStatus::Event(stopped_tid, event) => {
                    self.handle_background_stop(stopped_tid, event)
                }
                WaitStatus::Tick => self.handle_watchdog_tick(id, &mut watchdog, keep_running),
                WaitStatus::NoChildren => {
                    self.handle_thread_exit(id, Exit::Signal(libc::SIGKILL));
                    is_running = false;
                }
            }
        }
        None
    }

    /// Inspects the running thread every 10 ms of wall time, and interrupts it if necessary.
    fn handle_watchdog_tick(
        &mut self,
        id: ThreadId,
        watchdog: &mut WatchdogState,
        keep_running: &mut dyn FnMut() -> bool,
    ) {
        let (tid, node) = (self.threads[&id].tid, self.threads[&id].node);
        // The thread may be blocked on a full pipe.
        let transferred = self.nodes[node].drain() || self.nodes[node].flush_stdin();
        if transferred {
            *watchdog = WatchdogState::default();
        }
        watchdog.ticks += 1;
        // Uninterruptible disk I/O (state D) may take arbitrarily long, so it does not count.
        let asleep = !transferred && proc::state(tid) == 'S';
        if asleep && !std::mem::replace(&mut watchdog.slept, true) {
            self.native_waits += 1;
        }
        let cpu_time = proc::cpu_time(tid);
        let is_stagnating = self.sample_stagnation(id, cpu_time);
        let thread = &self.threads[&id];
        self.faulting.set(false);
        let should_stop = !keep_running();
        self.faulting.set(true);
        if should_stop {
            watchdog.reason = Some(Interruption::Caller);
        } else if asleep {
            let is_blocked =
                watchdog.ticks >= INSPECT_AFTER_TICKS || self.native_waits > MAX_NATIVE_WAITS;
            watchdog.reason = is_blocked.then_some(Interruption::Blocked);
        } else if is_stagnating {
            watchdog.reason = Some(Interruption::Polling);
        } else if watchdog.ticks >= INSPECT_AFTER_TICKS || thread.spin_count > 0 {
            let computed =
                cpu_time.saturating_sub(*watchdog.initial_cpu_time.get_or_insert(cpu_time));
            let may_spin =
                !thread.is_computing && (thread.spin_count > 0 || computed >= CPU_TIME_SLICE / 10);
            watchdog.reason = if proc::resident_bytes(tid) > MEMORY_LIMIT {
                Some(Interruption::MemoryLimit)
            } else if computed > CPU_TIME_SLICE {
                Some(Interruption::TimeSliceExpired)
            } else {
                (may_spin && self.has_concurrency(node)).then_some(Interruption::MaybeSpinning)
            };
        }
        if watchdog.reason.is_some() {
            sys::interrupt(tid);
        }
    }

    /// Samples the CPU time of the running thread. Returns `true` if [`MAX_STAGNATION`] is
    /// exceeded.
    fn sample_stagnation(&mut self, id: ThreadId, cpu_time: u64) -> bool {
        let thread = self.threads.get_mut(&id).expect("the thread is traced");
        let previous = std::mem::replace(&mut thread.cpu_time, cpu_time);
        let clock = &self.nodes[thread.node].clock;
        let now = clock.run_time(clock.after(0));
        if now >= self.stagnation.since + MIN_PROGRESS {
            self.stagnation = Stagnation {
                since: now,
                cpu_time: 0,
            };
        } else if clock.has_started() {
            self.stagnation.cpu_time += cpu_time.saturating_sub(previous).min(WATCHDOG_PERIOD);
        }
        self.stagnation.cpu_time > MAX_STAGNATION
    }

    /// Handles a thread that the watchdog has stopped. Returns the reason if the node cannot
    /// continue.
    fn handle_interruption(&mut self, id: ThreadId, reason: Interruption) -> Option<Halt> {
        let halt = match reason {
            Interruption::MaybeSpinning => return self.park_if_spinning(id),
            Interruption::TimeSliceExpired => return self.preempt(id),
            Interruption::Blocked => return self.retry_later(id),
            Interruption::Caller => Halt::Interrupted,
            Interruption::MemoryLimit => Halt::MemoryLimit,
            Interruption::Polling => Halt::BusyWait,
        };
        self.make_ready(id, Resume::Run);
        Some(halt)
    }

    /// Parks a thread if it is in a spin loop without side effects. Otherwise the thread keeps
    /// running.
    fn park_if_spinning(&mut self, id: ThreadId) -> Option<Halt> {
        let thread = self.threads.get_mut(&id).expect("the thread is traced");
        let node = &mut self.nodes[thread.node];
        let resume = match SpinLoop::detect(thread.tid) {
            Ok(Some(spin_loop)) => {
                // A runtime may preempt the loop again and again, and each detection takes wall
                // time.
                thread.spin_count += 1;
                let seconds = (node.clock.now() - Clock::START) / 1_000_000_000;
                let over_limit = u64::from(thread.spin_count)
                    > MAX_SPIN_LOOPS + MAX_SPIN_LOOPS_PER_SECOND * seconds;
                self.park_spinning(id, spin_loop);
                return over_limit.then_some(Halt::BusyWait);
            }
            Ok(None) => {
                thread.is_computing = true;
                Resume::Run
            }
            Err(event) => Resume::Event(event),
        };
        thread.state = ThreadState::Ready(resume);
        node.ready.push_front(id);
        None
    }

    /// Preempts a thread that has used up its [`CPU_TIME_SLICE`], and advances virtual time.
    fn preempt(&mut self, id: ThreadId) -> Option<Halt> {
        let thread = self.threads.get_mut(&id).expect("the thread is traced");
        let (tid, node) = (thread.tid, thread.node);
        // The thread may be waiting for a sleeping thread. The step grows, but never exceeds real
        // time.
        self.nodes[node]
            .clock
            .advance(CPU_TIME_SLICE.min((CPU_TIME_SLICE / 8) << thread.preemptions));
        thread.preemptions += 1;
        self.stagnation = Stagnation::default();
        let handles_sigio = proc::signals(tid, None).caught & 1 << (libc::SIGIO - 1) != 0;
        let releasable = if handles_sigio || self.has_concurrency(node) {
            Ok(true)
        } else {
            makes_system_calls(tid)
        };
        self.sync_clock_reads(id);
        self.make_ready(id, releasable.map_or_else(Resume::Event, |_| Resume::Run));
        let total_preemptions: u32 = self.threads.values().map(|thread| thread.preemptions).sum();
        let is_infinite_loop = self.threads[&id].preemptions >= MAX_THREAD_PREEMPTIONS
            && total_preemptions >= MAX_TOTAL_PREEMPTIONS;
        if releasable == Ok(false) {
            return is_infinite_loop.then_some(Halt::InfiniteLoop);
        }
        self.busy_waits += 1;
        (is_infinite_loop || self.busy_waits > MAX_BUSY_WAITS).then_some(Halt::BusyWait)
    }

    /// Suspends a thread that was blocked in the kernel. Its call restarts after
    /// [`RETRY_INTERVAL`].
    fn retry_later(&mut self, id: ThreadId) -> Option<Halt> {
        /// Makes the kernel restart the call unless a signal handler runs.
        const ERESTARTNOHAND: i64 = 514;
        let tid = self.threads[&id].tid;
        let mut registers = sys::registers(tid);
        let call = usize::try_from(registers.syscall_number())
            .ok()
            .and_then(Sysno::new);
        // Some calls, such as `semop`, would report the tracer's interruption to the program.
        if call.is_some() && registers.result() == -i64::from(libc::EINTR) {
            registers.set_result(-ERESTARTNOHAND);
            sys::set_registers(tid, &registers);
        }
        let name = call.map(|call| call.name());
        // Blocking on a full pipe is deterministic, and programs expect short writes.
        let is_write = matches!(call, Some(Sysno::write | Sysno::writev));
        if !is_write {
            let name = name.unwrap_or("a system call");
            self.record_nondeterminism(&format!("{name} blocked in real time"));
        }
        self.suspend(id, Resume::Run, RETRY_INTERVAL);
        // The interruption truncated a transfer, which would not happen in a live run.
        let is_transfer = matches!(
            call,
            Some(Sysno::sendto | Sysno::sendmsg | Sysno::recvfrom | Sysno::recvmsg)
        );
        let truncated = is_transfer && registers.result() > 0;
        (truncated || self.native_waits > MAX_NATIVE_WAITS).then_some(Halt::Blocked { call: name })
    }

    /// Parks a spinning thread until another thread has run.
    fn park_spinning(&mut self, id: ThreadId, spin_loop: SpinLoop) {
        let thread = self.threads.get_mut(&id).expect("the thread is traced");
        thread.spin_loop = Some(spin_loop);
        thread.state = ThreadState::Waiting(Wait::Memory, NEVER);
        self.nodes[thread.node].spinning.push(id);
    }

    fn is_spinning(&self, id: ThreadId) -> bool {
        let thread = self.threads.get(&id);
        thread.is_some_and(|thread| matches!(thread.state, ThreadState::Waiting(Wait::Memory, _)))
    }

    /// Wakes the parked spinning threads, since the memory that they poll may have changed.
    fn wake_spinning(&mut self, node: usize) {
        for id in std::mem::take(&mut self.nodes[node].spinning) {
            if self.is_spinning(id) {
                self.make_ready(id, Resume::Run);
            }
        }
    }

    fn node_threads(&self, node: usize) -> impl Iterator<Item = &Thread> {
        self.threads
            .values()
            .filter(move |thread| thread.node == node)
    }

    /// Returns `true` if a node has a second thread or an armed timer, which could end a spin loop.
    fn has_concurrency(&self, node: usize) -> bool {
        let host = &self.nodes[node];
        self.node_threads(node).count() > 1 || host.timers.next_expiration(&host.clock).is_some()
    }

    pub(crate) fn record_nondeterminism(&mut self, source: &str) {
        *self.nondeterminism.entry(source.to_owned()).or_default() += 1;
    }

    /// Returns the system call at whose entry a thread is stopped.
    fn read_call(&self, id: ThreadId) -> Call {
        let thread = &self.threads[&id];
        Call::new(id, thread, sys::registers(thread.tid))
    }

    /// Dispatches a ptrace stop of the running thread. Returns `true` if the thread is still
    /// running.
    fn handle_stop(&mut self, id: ThreadId, event: StopReason) -> bool {
        match event {
            StopReason::SyscallEntry => self.handle_syscall_entry(self.read_call(id)),
            StopReason::SyscallExit => self.handle_syscall_exit(id),
            StopReason::Clone | StopReason::Vfork => {
                self.handle_clone(id, event == StopReason::Vfork)
            }
            StopReason::Exec => self.handle_exec(id),
            StopReason::Signal(signal) => self.handle_signal(id, signal),
            StopReason::GroupStop => {
                self.stop_process(id);
                false
            }
            StopReason::VforkDone | StopReason::Interrupted => {
                self.continue_thread(id, Until::Event, 0)
            }
            StopReason::Exited(exit) => {
                self.handle_thread_exit(id, exit);
                false
            }
        }
    }

    /// Handles a ptrace stop of a thread other than the running one.
    fn handle_background_stop(&mut self, tid: Tid, event: StopReason) {
        let found = self.threads.iter().find(|(_, thread)| thread.tid == tid);
        let Some(id) = found.map(|(&id, _)| id) else {
            // A new thread whose `clone` event has not been reported yet.
            self.early_children.insert(tid);
            return;
        };
        match event {
            StopReason::Exited(exit) => self.handle_thread_exit(id, exit),
            event => self.make_ready(id, Resume::Event(event)),
        }
    }

    /// Waits until all exiting threads of a node have exited.
    pub(crate) fn reap_exiting(&mut self, node: usize) {
        let is_exiting = |thread: &crate::system::thread::Thread| {
            thread.node == node && matches!(thread.state, ThreadState::Exiting)
        };
        while self.threads.values().any(is_exiting) {
            match sys::wait() {
                // The thread is being killed, so its pending stop is irrelevant.
                WaitStatus::Event(tid, event) if !matches!(event, StopReason::Exited(_)) => {
                    sys::resume(tid, Until::Event, 0);
                }
                WaitStatus::Event(tid, event) => self.handle_background_stop(tid, event),
                WaitStatus::Tick => {}
                WaitStatus::NoChildren => self.threads.retain(|_, thread| !is_exiting(thread)),
            }
        }
    }

    pub(crate) fn make_ready(&mut self, id: ThreadId, resume: Resume) {
        let thread = self.threads.get_mut(&id).expect("the thread is traced");
        if !matches!(thread.state, ThreadState::Exiting | ThreadState::Zombie) {
            thread.state = ThreadState::Ready(resume);
            self.nodes[thread.node].ready.push_back(id);
        }
    }

    /// Unblocks a thread and makes its system call return `result`.
    pub(crate) fn complete_syscall(&mut self, id: ThreadId, result: i64) {
        self.make_ready(id, Resume::Return(result));
    }

    pub(super) fn resume(&mut self, id: ThreadId, resume: Resume) -> bool {
        let thread = &self.threads[&id];
        let change = |change: &dyn Fn(&mut sys::Registers, i64)| {
            let mut registers = sys::registers(thread.tid);
            let number = thread
                .call
                .as_ref()
                .map_or(-1, |(call, _)| call.registers.syscall_number());
            change(&mut registers, number);
            sys::set_registers(thread.tid, &registers);
        };
        match resume {
            Resume::Run | Resume::AfterOutput | Resume::Event(_) => {}
            Resume::Return(result) => {
                // The thread has been stopped since these registers were saved.
                let mut registers = thread
                    .call
                    .as_ref()
                    .expect("the thread is in a system call")
                    .0
                    .registers;
                registers.set_syscall_number(-1);
                registers.set_result(result);
                sys::set_registers(thread.tid, &registers);
            }
            Resume::Disk(effect) => {
                let resume = self.execute_disk_call(id, effect);
                return self.resume(id, resume);
            }
            Resume::Restart => change(&|registers, number| registers.rewind_syscall(number)),
            Resume::Interrupted => change(&|registers, number| {
                registers.set_syscall_number(number);
                registers.set_result(-ERESTARTSYS);
            }),
        }
        let has_continuation = matches!(self.threads[&id].call, Some((_, Some(_))));
        let until = if has_continuation {
            Until::SyscallExit
        } else {
            Until::Event
        };
        self.continue_thread(id, until, 0)
    }

    pub(super) fn continue_thread(&mut self, id: ThreadId, until: Until, signal: i32) -> bool {
        let thread = &self.threads[&id];
        let node = &mut self.nodes[thread.node];
        if let Some(page) = self.spaces.get(&thread.space) {
            page.set(vdso::BASE, node.clock.base);
            page.set(vdso::READS, node.clock.reads);
            page.set(vdso::LIMIT, node.clock.limit);
            page.set(vdso::WALL_OFFSET, node.clock.wall_offset);
        }
        let can_stall =
            until == Until::Event && signal == 0 && matches!(thread.state, ThreadState::Running);
        if let Some(explorer) = &mut node.explorer
            && can_stall
            && let Some(stall) = explorer.poll_stall(node.clock.now())
        {
            self.stall(id, stall);
            return false;
        }
        let (tid, breakpoint) = (
            thread.tid,
            node.explorer.as_ref().map_or(0, Explorer::breakpoint),
        );
        let thread = self.threads.get_mut(&id).expect("the thread is traced");
        if std::mem::replace(&mut thread.breakpoint, breakpoint) != breakpoint {
            sys::set_breakpoint(tid, breakpoint);
        }
        // If the thread has died, `waitpid` will report its exit.
        sys::resume(tid, until, signal);
        true
    }

    /// Single-steps a thread for the explorer if it can race, and then suspends it.
    fn stall(&mut self, id: ThreadId, stall: Stall) {
        let (tid, node) = (self.threads[&id].tid, self.threads[&id].node);
        let mut resume = Resume::Run;
        // Stepping is slow, and without concurrency, nothing in the node can tell where it stalls.
        let can_race = self.has_concurrency(node);
        for _ in 0..if can_race { stall.instructions } else { 0 } {
            sys::resume(tid, Until::Step, 0);
            let mut event = sys::wait_for_thread(tid);
            if event == StopReason::SyscallEntry && self.ignores(&self.read_call(id)) {
                sys::resume(tid, Until::Step, 0);
                event = sys::wait_for_thread(tid);
            }
            match event {
                StopReason::Signal(libc::SIGTRAP) => {
                    let explorer = self.nodes[node].explorer.as_mut();
                    explorer
                        .expect("only an explorer requests stalls")
                        .record_address(sys::registers(tid).instruction_pointer());
                }
                StopReason::Exited(exit) => return self.handle_thread_exit(id, exit),
                event => {
                    resume = Resume::Event(event);
                    break;
                }
            }
        }
        self.sync_clock_reads(id);
        self.suspend(id, resume, stall.delay);
    }

    /// Suspends a thread for `delay` nanoseconds of virtual time.
    pub(super) fn suspend(&mut self, id: ThreadId, resume: Resume, delay: u64) {
        let thread = self.threads.get_mut(&id).expect("the thread is traced");
        let deadline = self.nodes[thread.node].clock.after(delay);
        thread.state = ThreadState::Waiting(Wait::Retry(resume), deadline);
    }

    /// Copies the number of clock reads from the thread's shared page to the node's clock.
    pub(super) fn sync_clock_reads(&mut self, id: ThreadId) {
        let thread = &self.threads[&id];
        if let Some(page) = self.spaces.get(&thread.space) {
            self.nodes[thread.node].clock.reads = page.get(vdso::READS);
        }
    }
}
