//! Whose turn it is: one thread of a node runs until its call waits, then the next one does.
//!
//! ```text
//!   run(node) ──► due times end waits ──► next ready thread ──► its calls, one by one ──► it waits ─┐
//!        ▲                                                                                          │
//!        └──────────── nobody is ready: has a signal or a descriptor changed that? ◄────────────────┘
//! ```

use syscalls::Sysno;

use crate::system::Tracer;
use crate::system::circles::{Circle, makes_system_calls};
use crate::system::clock::{Clock, NEVER};
use crate::system::explore::{Explorer, Stall};
use crate::system::proc;
use crate::system::sys::{self, StopReason, Tid, Trapping, Until, WaitStatus};
use crate::system::thread::{Resume, Thread, ThreadId, ThreadState, Wait};
use crate::system::vdso;
use crate::{Exit, Halt};

/// After so many calls it is another thread's turn.
pub(super) const TURN: u32 = 400;
/// Ticks of the watchdog, 10 ms each, after which a thread that does nothing is looked at.
const PATIENCE: u32 = 3;
/// After so many nanoseconds it is tried again what nobody tells of.
pub(super) const RETRY: u64 = 1_000_000;
/// Processor time in nanoseconds after which others may run: longer than programs compute when they start.
const LONG: u64 = 1_000_000_000;
/// After so many times a thread spins, and after so many times all together: nodes that run the same
/// program do so at the same time.
const TOO_OFTEN: u32 = 2;
const TOO_OFTEN_IN_ALL: u32 = 4;
/// Number of preemptions of possible busy-waits that a run tolerates. Each takes [`LONG`].
const MAX_BUSY_WAITS: u32 = 5;
/// Number of waits inside the kernel that a run tolerates. Each takes up to [`PATIENCE`] ticks.
const MAX_NATIVE_WAITS: u32 = 200;
/// CPU time in nanoseconds that started nodes may use without progress: without any output, and
/// without virtual time advancing by [`MIN_PROGRESS`].
const MAX_STAGNATION: u64 = 4 * LONG;
const MIN_PROGRESS: u64 = 100_000_000;
/// The watchdog's period in nanoseconds.
const TICK: u64 = 10_000_000;
/// Who waits for others by going round in memory gets there no more often, in all and per second.
const CIRCLES: u64 = 100;
const CIRCLES_PER_SECOND: u64 = 30;
/// More bytes than this no node needs.
const MEMORY: u64 = 2 << 30;

/// Why the thread that runs was interrupted.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Interruption {
    /// The caller does not want to wait.
    Caller,
    /// It waits in a call that should not.
    Stuck,
    /// It may wait for another thread.
    Circling,
    /// It computes for long.
    Busy,
    /// The thread makes system calls, but too rarely for virtual time to advance.
    Polling,
    /// It has more memory than anybody needs.
    Greedy,
}

/// How long the thread that runs has not been heard of.
#[derive(Default)]
struct Silence {
    ticks: u32,
    /// The processor time it had used when that was looked at first.
    since: Option<u64>,
    /// Whether the thread was found asleep in the kernel.
    slept: bool,
    why: Option<Interruption>,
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
    /// Lets a node go on from `now`, the run's time in nanoseconds, until it waits; or to `until`, if it
    /// neither writes nor is given anything before. Tells when that was. `watch` is asked every 10 ms of real
    /// time whether to wait any longer.
    pub fn run(
        &mut self,
        node: usize,
        mut now: u64,
        until: u64,
        watch: &mut dyn FnMut() -> bool,
    ) -> (Halt, u64) {
        let _fast = Trapping::new();
        let waited = self.nodes[node].ready.is_empty();
        self.nodes[node].clock.reach(now, waited);
        let mut preempted = !waited;
        let ran = loop {
            // A parked spin loop may poll stdin with a call that is not intercepted.
            if self.nodes[node].feed() {
                self.look_again(node);
            }
            self.expire(node);
            // Threads that never wait must not starve those that wait for input or a signal.
            if std::mem::take(&mut preempted) {
                self.hear_signals(node);
                self.look_at_files(node);
            }
            if let Some(thread) = self.nodes[node].ready.pop_front() {
                if self.nodes[node].clock.is_ahead() {
                    self.nodes[node].ready.push_front(thread);
                    match self.goes_on(node, until) {
                        Some(next) => now = next,
                        None => break Halt::Waits,
                    }
                    preempted = true;
                    continue;
                }
                if let Some(halt) = self.turn(thread, watch) {
                    break halt;
                }
                self.settle(node);
                if !self.is_circling(thread) {
                    self.look_again(node);
                }
                continue;
            }
            self.nodes[node].listen();
            if !self.hear_signals(node) && !self.look_at_files(node) && !self.nodes[node].feed() {
                match self.goes_on(node, until) {
                    Some(next) => now = next,
                    None => break Halt::Waits,
                }
            }
        };
        self.nodes[node].drain();
        (ran, now)
    }

    /// Moves on to when a node that waits goes on by itself, if nobody else has to be heard before.
    fn goes_on(&mut self, node: usize, until: u64) -> Option<u64> {
        let next = self.next(node).filter(|&next| next <= until)?;
        let state = &mut self.nodes[node];
        if state.unread > 0 || !state.output.is_empty() || state.exit.is_some() {
            return None;
        }
        let waited = state.ready.is_empty();
        state.clock.reach(next, waited);
        Some(next)
    }

    /// Lets a thread run until it waits or it is another one's turn. Returns why the node cannot
    /// continue, if it cannot.
    fn turn(&mut self, id: ThreadId, watch: &mut dyn FnMut() -> bool) -> Option<Halt> {
        let thread = self.threads.get_mut(&id)?;
        if !matches!(thread.state, ThreadState::Ready(_)) {
            return None;
        }
        if let Some(deferred) = self.nodes[thread.node].stopped.get_mut(&thread.process) {
            deferred.push(id);
            return None;
        }
        thread.calls = 0;
        let (mut tid, ThreadState::Ready(mut resume)) = (
            thread.tid,
            std::mem::replace(&mut thread.state, ThreadState::Running),
        ) else {
            unreachable!("just seen");
        };
        if let Some(circle) = thread.circle.take()
            && matches!(resume, Resume::Run)
        {
            match circle.closes(tid) {
                Ok(true) => {
                    self.circle(id, circle);
                    return None;
                }
                Ok(false) => {}
                Err(event) => resume = Resume::Event(event),
            }
        }
        let mut runs = match resume {
            Resume::Event(event) => self.see(id, event),
            resume => self.resume(id, resume),
        };
        let mut silence = Silence::default();
        while runs {
            match sys::wait() {
                WaitStatus::Event(who, event) if who == tid => {
                    self.read_clock(id);
                    if event == StopReason::Interrupted
                        && let Some(why) = silence.why
                    {
                        return self.interrupted(id, why);
                    }
                    silence = Silence::default();
                    let thread = self.threads.get_mut(&id).expect("it runs");
                    thread.computes = false;
                    if std::mem::take(&mut thread.spun) > 0 {
                        self.disturb("a thread computed for long without a system call");
                    }
                    runs = self.see(id, event);
                }
                // The process keeps its number, and loses the thread that had it.
                WaitStatus::Event(who, StopReason::Exec) if sys::event_number(who) == tid => {
                    self.threads.retain(|_, thread| thread.tid != who);
                    self.threads.get_mut(&id).expect("it runs").tid = who;
                    tid = who;
                    runs = self.see(id, StopReason::Exec);
                }
                WaitStatus::Event(who, event) => self.aside(who, event),
                WaitStatus::Tick => self.tick(id, &mut silence, watch),
                WaitStatus::Nobody => {
                    self.ended(id, Exit::Signal(libc::SIGKILL));
                    runs = false;
                }
            }
        }
        None
    }

    /// Inspects the running thread every 10 ms of wall time, and interrupts it if necessary.
    fn tick(&mut self, id: ThreadId, silence: &mut Silence, watch: &mut dyn FnMut() -> bool) {
        let (tid, node) = (self.threads[&id].tid, self.threads[&id].node);
        // The thread may be waiting for room in its pipes.
        let transferred = self.nodes[node].drain() || self.nodes[node].feed();
        if transferred {
            *silence = Silence::default();
        }
        silence.ticks += 1;
        // Disk IO (state D) may take any time.
        let asleep = !transferred && proc::state(tid) == 'S';
        if asleep && !std::mem::replace(&mut silence.slept, true) {
            self.native_waits += 1;
        }
        let used = proc::processor_time(tid);
        let stagnates = self.stagnates(id, used);
        let thread = &self.threads[&id];
        if !Trapping::lift(&mut *watch) {
            silence.why = Some(Interruption::Caller);
        } else if asleep {
            let stuck = silence.ticks >= PATIENCE || self.native_waits > MAX_NATIVE_WAITS;
            silence.why = stuck.then_some(Interruption::Stuck);
        } else if stagnates {
            silence.why = Some(Interruption::Polling);
        } else if silence.ticks >= PATIENCE || thread.circled > 0 {
            let computed = used.saturating_sub(*silence.since.get_or_insert(used));
            let may_circle = !thread.computes && (thread.circled > 0 || computed >= LONG / 10);
            silence.why = if proc::memory(tid) > MEMORY {
                Some(Interruption::Greedy)
            } else if computed > LONG {
                Some(Interruption::Busy)
            } else {
                (may_circle && self.has_concurrency(node)).then_some(Interruption::Circling)
            };
        }
        if silence.why.is_some() {
            sys::interrupt(tid);
        }
    }

    /// Samples the CPU time of the running thread. Returns whether [`MAX_STAGNATION`] is exceeded.
    fn stagnates(&mut self, id: ThreadId, cpu_time: u64) -> bool {
        let thread = self.threads.get_mut(&id).expect("it runs");
        let previous = std::mem::replace(&mut thread.cpu_time, cpu_time);
        let clock = &self.nodes[thread.node].clock;
        let now = clock.run_time(clock.after(0));
        if now >= self.stagnation.since + MIN_PROGRESS {
            self.stagnation = Stagnation {
                since: now,
                cpu_time: 0,
            };
        } else if clock.has_started() {
            self.stagnation.cpu_time += cpu_time.saturating_sub(previous).min(TICK);
        }
        self.stagnation.cpu_time > MAX_STAGNATION
    }

    /// Handles a thread that the watchdog has stopped. Returns why the node cannot continue, if it cannot.
    fn interrupted(&mut self, id: ThreadId, why: Interruption) -> Option<Halt> {
        let halt = match why {
            Interruption::Circling => return self.park_if_circling(id),
            Interruption::Busy => return self.preempt(id),
            Interruption::Stuck => return self.retry_later(id),
            Interruption::Caller => Halt::Interrupted,
            Interruption::Greedy => Halt::Swells,
            Interruption::Polling => Halt::BusyWaits,
        };
        self.make_ready(id, Resume::Run);
        Some(halt)
    }

    /// Parks a thread if it is in a spin loop without side effects. Otherwise its turn continues.
    fn park_if_circling(&mut self, id: ThreadId) -> Option<Halt> {
        let thread = self.threads.get_mut(&id).expect("it ran");
        let node = &mut self.nodes[thread.node];
        let resume = match Circle::find(thread.tid) {
            Ok(Some(circle)) => {
                // A runtime may preempt the loop again and again, and each detection takes wall time.
                thread.circled += 1;
                let seconds = (node.clock.now() - Clock::START) / 1_000_000_000;
                let too_often = u64::from(thread.circled) > CIRCLES + CIRCLES_PER_SECOND * seconds;
                self.circle(id, circle);
                return too_often.then_some(Halt::BusyWaits);
            }
            Ok(None) => {
                thread.computes = true;
                Resume::Run
            }
            Err(event) => Resume::Event(event),
        };
        thread.state = ThreadState::Ready(resume);
        node.ready.push_front(id);
        None
    }

    /// Ends the turn of a thread that has computed for [`LONG`], and lets virtual time pass.
    fn preempt(&mut self, id: ThreadId) -> Option<Halt> {
        let thread = self.threads.get_mut(&id).expect("it ran");
        let (tid, node) = (thread.tid, thread.node);
        // The thread may wait for one that sleeps. The step grows, but never exceeds the real time.
        self.nodes[node]
            .clock
            .spend(LONG.min((LONG / 8) << thread.spun));
        thread.spun += 1;
        self.stagnation = Stagnation::default();
        let handles_sigio = proc::signals(tid, None).caught & 1 << (libc::SIGIO - 1) != 0;
        let releasable = if handles_sigio || self.has_concurrency(node) {
            Ok(true)
        } else {
            makes_system_calls(tid)
        };
        self.read_clock(id);
        self.make_ready(id, releasable.map_or_else(Resume::Event, |_| Resume::Run));
        let in_all: u32 = self.threads.values().map(|thread| thread.spun).sum();
        let endless = self.threads[&id].spun >= TOO_OFTEN && in_all >= TOO_OFTEN_IN_ALL;
        if releasable == Ok(false) {
            return endless.then_some(Halt::Spins);
        }
        self.busy_waits += 1;
        (endless || self.busy_waits > MAX_BUSY_WAITS).then_some(Halt::BusyWaits)
    }

    /// Suspends a thread that was blocked in the kernel. Its system call restarts after [`RETRY`].
    fn retry_later(&mut self, id: ThreadId) -> Option<Halt> {
        /// Makes the kernel restart the call unless a signal handler runs.
        const ERESTARTNOHAND: i64 = 514;
        let tid = self.threads[&id].tid;
        let mut registers = sys::registers(tid);
        let call = usize::try_from(registers.call()).ok().and_then(Sysno::new);
        // Some calls, such as `semop`, would report our interruption to the program.
        if call.is_some() && registers.result() == -i64::from(libc::EINTR) {
            registers.set_result(-ERESTARTNOHAND);
            sys::set_registers(tid, &registers);
        }
        let name = call.map(|call| call.name());
        // Waiting for room in a pipe is deterministic, and programs expect short writes.
        let is_write = matches!(call, Some(Sysno::write | Sysno::writev));
        if !is_write {
            let name = name.unwrap_or("a system call");
            self.disturb(&format!("{name} blocked in real time"));
        }
        self.hold(id, Resume::Run, RETRY);
        // The interruption cut a transfer short, which it would not be in a live run.
        let is_transfer = matches!(
            call,
            Some(Sysno::sendto | Sysno::sendmsg | Sysno::recvfrom | Sysno::recvmsg)
        );
        let truncated = is_transfer && registers.result() > 0;
        (truncated || self.native_waits > MAX_NATIVE_WAITS).then_some(Halt::Blocked { call: name })
    }

    /// A thread goes round and round: it waits for another one.
    fn circle(&mut self, id: ThreadId, circle: Circle) {
        let thread = self.threads.get_mut(&id).expect("it ran");
        thread.circle = Some(circle);
        thread.state = ThreadState::Waiting(Wait::Memory, NEVER);
        self.nodes[thread.node].circling.push(id);
    }

    fn is_circling(&self, id: ThreadId) -> bool {
        let thread = self.threads.get(&id);
        thread.is_some_and(|thread| matches!(thread.state, ThreadState::Waiting(Wait::Memory, _)))
    }

    /// Another thread has had its turn: those that look for what it may have written go on.
    fn look_again(&mut self, node: usize) {
        for id in std::mem::take(&mut self.nodes[node].circling) {
            if self.is_circling(id) {
                self.make_ready(id, Resume::Run);
            }
        }
    }

    fn threads_of(&self, node: usize) -> impl Iterator<Item = &Thread> {
        self.threads
            .values()
            .filter(move |thread| thread.node == node)
    }

    /// Returns whether a node has a second thread or an armed timer, which could end a spin loop.
    fn has_concurrency(&self, node: usize) -> bool {
        let host = &self.nodes[node];
        self.threads_of(node).count() > 1 || host.timers.next(&host.clock).is_some()
    }

    pub(crate) fn disturb(&mut self, what: &str) {
        *self.disturbances.entry(what.to_owned()).or_default() += 1;
    }

    /// Something happened to the thread whose turn it is. Tells whether it still runs.
    fn see(&mut self, id: ThreadId, event: StopReason) -> bool {
        match event {
            StopReason::Call => self.call(id),
            StopReason::Returned => self.returned(id),
            StopReason::Born | StopReason::BornWaiting => {
                self.born(id, event == StopReason::BornWaiting)
            }
            StopReason::Exec => self.exec(id),
            StopReason::Signal(signal) => self.signal(id, signal),
            StopReason::GroupStop => {
                self.stop_process(id);
                false
            }
            StopReason::Released | StopReason::Interrupted => self.go_on(id, Until::Event, 0),
            StopReason::Ended(exit) => {
                self.ended(id, exit);
                false
            }
        }
    }

    /// Something happened to a thread whose turn it is not.
    fn aside(&mut self, tid: Tid, event: StopReason) {
        let found = self.threads.iter().find(|(_, thread)| thread.tid == tid);
        let Some(id) = found.map(|(&id, _)| id) else {
            // Not heard of yet.
            self.born.insert(tid);
            return;
        };
        match event {
            StopReason::Ended(exit) => self.ended(id, exit),
            event => self.make_ready(id, Resume::Event(event)),
        }
    }

    /// Waits until processes that are about to end have done so.
    pub(crate) fn settle(&mut self, node: usize) {
        let dying = |thread: &crate::system::thread::Thread| {
            thread.node == node && matches!(thread.state, ThreadState::Dying)
        };
        while self.threads.values().any(dying) {
            match sys::wait() {
                // Whatever it was about to do, it is killed.
                WaitStatus::Event(tid, event) if !matches!(event, StopReason::Ended(_)) => {
                    sys::go_on(tid, Until::Event, 0);
                }
                WaitStatus::Event(tid, event) => self.aside(tid, event),
                WaitStatus::Tick => {}
                WaitStatus::Nobody => self.threads.retain(|_, thread| !dying(thread)),
            }
        }
    }

    pub(crate) fn make_ready(&mut self, id: ThreadId, resume: Resume) {
        let thread = self.threads.get_mut(&id).expect("known");
        if !matches!(thread.state, ThreadState::Dying | ThreadState::Vanished) {
            thread.state = ThreadState::Ready(resume);
            self.nodes[thread.node].ready.push_back(id);
        }
    }

    /// A wait is over; its call returns this.
    pub(crate) fn finish(&mut self, id: ThreadId, result: i64) {
        self.make_ready(id, Resume::Return(result));
    }

    pub(super) fn resume(&mut self, id: ThreadId, resume: Resume) -> bool {
        let thread = &self.threads[&id];
        let change = |change: &dyn Fn(&mut sys::Registers, i64)| {
            let mut registers = sys::registers(thread.tid);
            let number = thread
                .call
                .as_ref()
                .map_or(-1, |(call, _)| call.registers.call());
            change(&mut registers, number);
            sys::set_registers(thread.tid, &registers);
        };
        match resume {
            Resume::Run | Resume::Event(_) => {}
            Resume::Return(result) => {
                // It has stood still since they were read.
                let mut registers = thread.call.as_ref().expect("it made one").0.registers;
                registers.set_call(-1);
                registers.set_result(result);
                sys::set_registers(thread.tid, &registers);
            }
            Resume::Again => change(&|registers, number| registers.repeat_call(number)),
            Resume::Interrupted => change(&|registers, number| {
                const RESTART: i64 = -512;
                registers.set_call(number);
                registers.set_result(RESTART);
            }),
        }
        let then = matches!(self.threads[&id].call, Some((_, Some(_))));
        let until = if then { Until::Return } else { Until::Event };
        self.go_on(id, until, 0)
    }

    pub(super) fn go_on(&mut self, id: ThreadId, until: Until, signal: i32) -> bool {
        let thread = &self.threads[&id];
        let node = &mut self.nodes[thread.node];
        if let Some(page) = self.spaces.get(&thread.space) {
            page.set(vdso::BASE, node.clock.base);
            page.set(vdso::LOOKS, node.clock.looks);
            page.set(vdso::LIMIT, node.clock.limit);
            page.set(vdso::WALL, node.clock.wall);
        }
        let free =
            until == Until::Event && signal == 0 && matches!(thread.state, ThreadState::Running);
        if let Some(explorer) = &mut node.explorer
            && free
            && let Some(stall) = explorer.look(node.clock.now())
        {
            self.stall(id, stall);
            return false;
        }
        let (tid, trap) = (thread.tid, node.explorer.as_ref().map_or(0, Explorer::trap));
        let thread = self.threads.get_mut(&id).expect("seen");
        if std::mem::replace(&mut thread.trap, trap) != trap {
            sys::set_trap(tid, trap);
        }
        // If it has died meanwhile, its end will be heard of.
        sys::go_on(tid, until, signal);
        true
    }

    /// Lets a thread go on for a few instructions, and then wait.
    fn stall(&mut self, id: ThreadId, stall: Stall) {
        let (tid, node) = (self.threads[&id].tid, self.threads[&id].node);
        let mut resume = Resume::Run;
        for _ in 0..stall.instructions {
            sys::go_on(tid, Until::Step, 0);
            match sys::wait_only(tid) {
                StopReason::Signal(libc::SIGTRAP) => {
                    let explorer = self.nodes[node].explorer.as_mut();
                    explorer
                        .expect("it stalls")
                        .learn(sys::registers(tid).position());
                }
                StopReason::Ended(exit) => return self.ended(id, exit),
                event => {
                    resume = Resume::Event(event);
                    break;
                }
            }
        }
        self.read_clock(id);
        self.hold(id, resume, stall.span);
    }

    /// Lets a thread wait where it is.
    pub(super) fn hold(&mut self, id: ThreadId, resume: Resume, span: u64) {
        let thread = self.threads.get_mut(&id).expect("it runs");
        let until = self.nodes[thread.node].clock.after(span);
        thread.state = ThreadState::Waiting(Wait::Retry(resume), until);
    }

    /// The thread that ran may have looked at the clock.
    pub(super) fn read_clock(&mut self, id: ThreadId) {
        let thread = &self.threads[&id];
        if let Some(page) = self.spaces.get(&thread.space) {
            self.nodes[thread.node].clock.looks = page.get(vdso::LOOKS);
        }
    }
}
