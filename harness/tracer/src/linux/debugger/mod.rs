//! Serves the GDB remote protocol for one node.
//!
//! ```text
//!   scheduler ── resume ──► debugger ── insert traps, resume ──► thread
//!   scheduler ◄── its own stops ── debugger ◄── every stop ───── thread
//!                                     └─ traps ─► gdb, until it continues
//! ```
//!
//! The debugger sits between the scheduler and ptrace. The scheduler never sees the stops that the
//! debugger causes, which are called *traps*. The debugger serves gdb on the tracer's thread, so
//! nothing else in the run happens meanwhile. gdb can neither choose which thread runs, nor write
//! memory or registers, nor suppress a signal. The execution is therefore the same as without a
//! debugger.
//!
//! gdb sees one process. Its threads are those of all processes of the node that run the selected
//! [`program`], even after the node has been restarted. Without ASLR, they all have the same
//! addresses.

mod connection;
mod files;
mod program;
mod session;
mod signals;
mod target;
mod traps;

use std::path::PathBuf;
use std::sync::Arc;

use swelkie_protocol::Time;

use crate::system::Tracer;
use crate::system::arch::{self, debug};
use crate::system::calls::call::ThreadId;
use crate::system::calls::row::{self, Syscall};
use crate::system::kernel::proc;
use crate::system::kernel::sys::{self, StopReason, Until};
use crate::system::scheduler::thread::{Thread, Threads};
use crate::{DebugFrontend, DebugSettings, Exit};
use program::Incarnation;
use session::{Cause, Ending, Session};
use target::{Debuggee, StoppedThread};
use traps::{Trap, Traps};

pub(crate) use traps::Watchpoint;

/// Returns `true` for the system calls after which a thread may be gone, or blocked outside a
/// ptrace stop. A single step of gdb ends at the entry of such a call, while gdb can still inspect
/// the thread.
fn ends_step(number: libc::c_long) -> bool {
    match number {
        libc::SYS_exit | libc::SYS_exit_group => true,
        libc::SYS_execve | libc::SYS_execveat => true,
        libc::SYS_clone | libc::SYS_clone3 => true,
        _ => row::identify(number) == Some(Syscall::vfork),
    }
}

pub(crate) struct Debugger {
    frontend: Arc<dyn DebugFrontend>,
    /// The time from which gdb may connect, or `None` once it has detached.
    start: Option<Time>,
    now: Time,
    incarnation: Incarnation,
    /// The executable that gdb debugs, once it has been selected.
    program: Option<PathBuf>,
    /// How the program ended, or `None` if it has not ended or has been restarted since.
    exit: Option<Exit>,
    /// The thread of the program that has run last.
    last_thread: Option<ThreadId>,
    /// The point up to which the scheduler wants the running thread to run.
    until: Until,
    /// `true` if a `PTRACE_INTERRUPT` on behalf of gdb may still stop a thread.
    has_sent_interrupt: bool,
    traps: Traps,
    session: Option<Session>,
}

impl Tracer {
    /// Lets gdb debug a node that has not run yet. Call this for every incarnation of the node, with
    /// the same `settings`.
    pub fn debug(&mut self, node: usize, settings: &DebugSettings) {
        let incarnation = Incarnation::new(node, self.nodes[node].main_pid);
        match &mut self.debugger {
            Some(debugger) => debugger.incarnation = incarnation,
            None => self.debugger = Some(Box::new(Debugger::new(incarnation, settings))),
        }
    }

    /// Resumes a stopped thread, and delivers `signal` to it.
    pub(super) fn resume_thread(&mut self, id: ThreadId, until: Until, signal: Option<i32>) {
        self.nodes[self.threads[id].node].pipes.invalidate();
        match &mut self.debugger {
            Some(debugger) => debugger.resume(&self.threads, id, until, signal),
            None => sys::resume_with_signal(self.threads[id].tid, until, signal),
        }
    }

    /// Advances a stopped thread by one [step](arch::step).
    ///
    /// # Errors
    /// Returns the stop reason if the thread stops for any reason other than the single step.
    pub(super) fn step_thread(&mut self, id: ThreadId) -> Result<(), StopReason> {
        self.nodes[self.threads[id].node].pipes.invalidate();
        self.threads[id].lift_repeating_breakpoint();

        let tid = self.threads[id].tid;
        arch::step(tid, &mut || match &mut self.debugger {
            Some(debugger) => debugger.step(&self.threads, id),
            None => sys::step(tid),
        })
    }
}

/// The notifications from the scheduler.
impl Debugger {
    fn new(incarnation: Incarnation, settings: &DebugSettings) -> Debugger {
        Debugger {
            frontend: Arc::clone(&settings.frontend),
            start: Some(settings.start),
            now: Time::ZERO,
            incarnation,
            program: None,
            exit: None,
            last_thread: None,
            until: Until::Event,
            has_sent_interrupt: false,
            traps: Traps::default(),
            session: None,
        }
    }

    /// Records that a node, which need not be the debugged one, is about to run at the time `now`.
    /// All threads must be stopped.
    pub(super) fn observe_time(&mut self, threads: &Threads, now: Time) {
        self.now = now;
        self.connect_if_due(threads);
        if self.session.as_mut().is_some_and(Session::poll_interrupt) {
            self.stop_program(threads, Cause::Interrupt);
        }
    }

    /// Interrupts the running `thread` if the user has pressed Ctrl-C in gdb.
    pub(super) fn observe_tick(&mut self, thread: &Thread) {
        let is_requested = self.session.as_mut().is_some_and(Session::poll_interrupt);
        // Do not interrupt a thread that sleeps in a system call, because that could change the
        // call's result.
        if is_requested && self.traps.covers(thread) && !proc::is_asleep(thread.tid) {
            self.has_sent_interrupt = true;
            sys::interrupt(thread.tid);
        }
    }

    /// Records that the address space `copy` was forked from `space`.
    pub(super) fn observe_fork(&mut self, space: u64, copy: u64) {
        self.traps.fork(space, copy);
    }

    /// Records that a thread has left the address space `old_space` to run a new executable.
    pub(super) fn observe_exec(&mut self, threads: &Threads, id: ThreadId, old_space: u64) {
        let thread = &threads[id];
        if thread.node != self.incarnation.node {
            return;
        }
        self.traps.forget_thread(id);

        let executable = proc::executable(thread.tid);
        if self.program.as_ref() == Some(&executable) {
            self.traps.cover(thread);
            self.announce_restart();
            return;
        }

        // gdb cannot follow the program into another executable, so it has to connect again.
        if self.traps.covers_space(old_space) && !self.has_threads(threads) {
            self.program = None;
            if let Some(mut session) = self.session.take() {
                session
                    .print("The program has executed another one. Swelkie shows how to debug it.");
                session.finish(Exit::Code(0));
            }
        }
        if self.program.is_none() && program::has_symbols(&executable) {
            self.select_program(thread);
        }
    }

    /// Records that the process of `leader` has exited.
    pub(super) fn observe_exit(&mut self, threads: &Threads, leader: &Thread, exit: Exit) {
        if self.traps.covers(leader) && !self.has_threads(threads) {
            self.exit = Some(exit);
        }
    }

    /// Records that a thread has blocked or yielded.
    ///
    /// To step over a breakpoint, gdb removes it and assumes that all other threads stay stopped.
    /// The scheduler is about to run those threads, so the step ends here. Otherwise they could
    /// pass the breakpoint unnoticed.
    pub(super) fn observe_descheduling(&mut self, threads: &Threads, id: ThreadId) {
        let Some(session) = &self.session else {
            return;
        };
        if session.is_locked() && session.is_stepping(id) && threads.get(id).is_some() {
            self.stop(threads, id, Cause::Step);
        }
    }

    /// Lets gdb inspect a node that the tracer cannot continue to run.
    pub(super) fn observe_halt(&mut self, threads: &Threads, node: usize) {
        if node == self.incarnation.node
            && let Some(session) = &mut self.session
        {
            session.print("The run ends here, because the simulator cannot continue this node.");
            self.stop_program(threads, Cause::Halt);
        }
    }

    /// Handles a stop of the running thread if the debugger has caused it, and resumes the thread.
    /// Returns `false` if the stop is the scheduler's.
    pub(super) fn intercept(&mut self, threads: &Threads, id: ThreadId, event: StopReason) -> bool {
        let is_trap = self.observe_stop(threads, id, event).is_some();
        if is_trap {
            self.resume(threads, id, self.until, None);
        }
        is_trap
    }

    /// Tells gdb how the program has ended, at the end of the run.
    pub(super) fn finish(self) {
        if let Some(session) = self.session {
            session.finish(self.exit.unwrap_or(Exit::Signal(libc::SIGKILL)));
        }
    }
}

/// Running and stopping threads.
impl Debugger {
    fn resume(&mut self, threads: &Threads, id: ThreadId, until: Until, signal: Option<i32>) {
        if let Some(signal) = signal
            && self.traps.covers(&threads[id])
        {
            self.stop(threads, id, Cause::Signal(signal));
        }
        self.prepare(threads, id);
        self.until = until;

        // Single-step if gdb has asked for that. If the scheduler wants to stop at the exit of a
        // system call, that stop comes before the next instruction, so no single step is needed
        // yet.
        let until = match &self.session {
            Some(session) if until == Until::Event && session.is_stepping(id) => Until::Step,
            _ => until,
        };
        sys::resume_with_signal(threads[id].tid, until, signal);
    }

    /// Single-steps a thread for the scheduler, which must not notice breakpoints on the way.
    fn step(&mut self, threads: &Threads, id: ThreadId) -> Result<(), StopReason> {
        loop {
            self.prepare(threads, id);
            let result = sys::step(threads[id].tid);
            let event = match result {
                Ok(()) => StopReason::Signal(libc::SIGTRAP),
                Err(event) => event,
            };

            match self.observe_stop(threads, id, event) {
                // The instruction has not been executed yet.
                Some(Trap::Breakpoint | Trap::Interrupt) => {}
                Some(Trap::Watchpoint(_)) if debug::WATCHPOINT_PRECEDES_ACCESS => {}
                _ => return result,
            }
        }
    }

    /// Prepares a thread to be resumed. Reports a completed step or a pending Ctrl-C to gdb, and
    /// then inserts gdb's breakpoints and watchpoints.
    fn prepare(&mut self, threads: &Threads, id: ThreadId) {
        let thread = &threads[id];
        if !self.traps.covers(thread) {
            return;
        }
        self.last_thread = Some(id);
        self.connect_if_due(threads);

        if let Some(session) = &self.session {
            if session.has_emulated_step(id, thread.tid) {
                self.stop(threads, id, Cause::Step);
            } else if session.is_interrupted() {
                self.stop_program(threads, Cause::Interrupt);
            }
        }

        // gdb may have detached at that stop.
        if let Some(session) = &self.session {
            self.traps.insert(id, thread, session.wanted_traps());
        }
    }

    /// Inspects a stop of the running thread, and serves gdb if it wants to see the stop. Returns
    /// the debugger's own trap that has caused the stop, if there is one.
    fn observe_stop(&mut self, threads: &Threads, id: ThreadId, event: StopReason) -> Option<Trap> {
        let thread = &threads[id];

        // If no executable has had symbols so far, debug the first one that writes to stdout.
        if self.program.is_none()
            && event == StopReason::SyscallEntry
            && self.incarnation.is_writing_stdout(thread)
        {
            self.select_program(thread);
        }
        if !self.traps.covers(thread) {
            return None;
        }

        let trap = match event {
            StopReason::Signal(libc::SIGTRAP) => self.traps.identify(id, thread),
            StopReason::Interrupted if self.has_sent_interrupt => {
                self.has_sent_interrupt = false;
                Some(Trap::Interrupt)
            }
            _ => None,
        };
        match trap {
            Some(trap) => self.report_trap(threads, id, trap),
            None => self.observe_scheduler_stop(threads, id, event),
        }
        trap
    }

    fn report_trap(&mut self, threads: &Threads, id: ThreadId, trap: Trap) {
        if let Some(session) = &self.session
            && let Some(cause) = session.cause_of(trap, id, threads[id].tid)
        {
            self.stop(threads, id, cause);
        }
    }

    fn observe_scheduler_stop(&mut self, threads: &Threads, id: ThreadId, event: StopReason) {
        let Some(session) = &mut self.session else {
            return;
        };
        session.observe_scheduler_stop(id, event);
        if event != StopReason::SyscallEntry {
            return;
        }

        let thread = &threads[id];
        let registers = sys::registers(thread.tid);
        if session.is_stepping(id) && ends_step(registers.syscall_number()) {
            self.stop(threads, id, Cause::Step);
        }
        // Lift any breakpoint on the system call instruction. The scheduler may execute that
        // instruction again, to find out whether the call would block.
        self.traps.lift(thread, registers.syscall_address());
    }

    /// Reports a stop that no particular thread has caused. Does nothing while the node is down.
    fn stop_program(&mut self, threads: &Threads, cause: Cause) {
        let Some(session) = &self.session else {
            return;
        };

        let stopped = self.stopped_threads(threads);
        let mut candidates: Vec<ThreadId> = stopped.iter().map(|thread| thread.id).collect();
        candidates.retain(|&id| session.may_report(id, &stopped));

        // Prefer the thread that ran last. If the node is stuck in a loop, that is the looping
        // thread.
        let id = match (self.last_thread, candidates.first()) {
            (Some(last), _) if candidates.contains(&last) => last,
            (_, Some(&first)) => first,
            (_, None) => return,
        };
        self.stop(threads, id, cause);
    }

    /// Reports a stop of thread `id` to gdb, and serves gdb until it continues.
    fn stop(&mut self, threads: &Threads, id: ThreadId, cause: Cause) {
        let Some(session) = self.session.take() else {
            return;
        };

        let stopped = self.stopped_threads(threads);
        if !session.may_report(id, &stopped) {
            self.session = Some(session);
            return;
        }

        self.traps.remove_all(threads, &stopped);
        let result = session.stop(id, cause, stopped, self.now, &*self.frontend);
        self.continue_session(result);
    }

    fn connect_if_due(&mut self, threads: &Threads) {
        let (Some(start), Some(program)) = (self.start, &self.program) else {
            return;
        };
        if self.session.is_some() || self.now < start {
            return;
        }

        // The node may be down.
        let stopped = self.stopped_threads(threads);
        if stopped.is_empty() {
            return;
        }

        let result = match self.frontend.connect(program, self.now) {
            Some(stream) => {
                Session::start(stream, Debuggee::new(stopped, self.now), &*self.frontend)
            }
            None => Err(Ending::Detached),
        };
        self.continue_session(result);
    }

    fn continue_session(&mut self, result: Result<Session, Ending>) {
        match result {
            Ok(session) => self.session = Some(session),
            Err(Ending::Detached) => self.start = None,
            Err(Ending::Killed) => {
                self.start = None;
                self.frontend.kill();
            }
        }
    }

    fn select_program(&mut self, thread: &Thread) {
        self.program = Some(proc::executable(thread.tid));
        self.traps.cover(thread);
    }

    /// Tells the user that the program runs again, if it had ended.
    fn announce_restart(&mut self) {
        let (Some(exit), Some(session)) = (self.exit.take(), &mut self.session) else {
            return;
        };
        let ending = match exit {
            Exit::Code(code) => format!("exited with status {code}"),
            Exit::Signal(signal) => format!("was killed by signal {signal}"),
        };
        session.print(&format!(
            "The node {ending}, and starts again at {}.",
            self.now
        ));
    }

    fn has_threads(&self, threads: &Threads) -> bool {
        threads.values().any(|thread| self.traps.covers(thread))
    }

    /// Returns the threads of the program that are in a ptrace stop, in creation order.
    fn stopped_threads(&self, threads: &Threads) -> Vec<StoppedThread> {
        let mut stopped = Vec::new();
        for (id, thread) in threads.iter() {
            // A zombie or the parent of a `vfork` is not stopped, and its registers are unreadable.
            if self.traps.covers(thread) && debug::gdb_registers(thread.tid).is_some() {
                stopped.push(StoppedThread {
                    id,
                    tid: thread.tid,
                });
            }
        }
        stopped
    }
}
