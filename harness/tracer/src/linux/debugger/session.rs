//! A session with gdb. It reports the program's stops, and answers gdb's requests until gdb lets
//! the program continue.

use std::io;
use std::os::unix::net::UnixStream;
use std::time::Duration;

use gdbstub::common::Signal;
use gdbstub::stub::state_machine::{GdbStubStateMachine, GdbStubStateMachineInner, state};
use gdbstub::stub::{DisconnectReason, GdbStub, GdbStubError, MultiThreadStopReason};
use swelkie_protocol::Time;

use super::connection::Connection;
use super::signals;
use super::target::{Debuggee, Step, StoppedThread, gdb_thread_id};
use super::traps::{Trap, WantedTraps, Watchpoint};
use crate::system::calls::call::ThreadId;
use crate::system::kernel::sys::{self, StopReason, Tid};
use crate::{DebugFrontend, Exit};

/// The interval at which the debugger checks whether the frontend has canceled the session, while
/// it waits for gdb.
const CANCEL_INTERVAL: Duration = Duration::from_millis(50);
/// The byte that gdb sends when the user presses Ctrl-C.
const INTERRUPT: u8 = 0x03;

type Stub = GdbStubStateMachine<'static, Debuggee, Connection>;
type RunningStub = GdbStubStateMachineInner<'static, state::Running, Debuggee, Connection>;
type GdbStopReason = MultiThreadStopReason<u64>;

/// The reason why the program stops for gdb.
#[derive(Clone, Copy)]
pub(super) enum Cause {
    Breakpoint,
    Watchpoint(Watchpoint),
    Step,
    /// This signal is about to be delivered.
    Signal(i32),
    /// The user has pressed Ctrl-C.
    Interrupt,
    /// The tracer cannot continue to run the node.
    Halt,
}

impl Cause {
    fn to_gdb(self, thread: ThreadId) -> GdbStopReason {
        let tid = gdb_thread_id(thread);
        let signal = match self {
            Cause::Breakpoint => return GdbStopReason::SwBreak(tid),
            Cause::Watchpoint(Watchpoint { address, kind, .. }) => {
                return GdbStopReason::Watch {
                    tid,
                    kind,
                    addr: address,
                };
            }
            Cause::Step => Signal::SIGTRAP,
            Cause::Signal(signal) => signals::to_gdb(signal),
            Cause::Interrupt => Signal::SIGINT,
            Cause::Halt => Signal::SIGZERO,
        };
        GdbStopReason::SignalWithThread { tid, signal }
    }
}

/// The reason why a session has ended before the run.
pub(super) enum Ending {
    /// gdb has detached or is gone, or the frontend has canceled the session.
    Detached,
    /// The user has given gdb's `kill` command.
    Killed,
}

impl From<io::Error> for Ending {
    fn from(_: io::Error) -> Ending {
        Ending::Detached
    }
}

impl<T> From<GdbStubError<T, io::Error>> for Ending {
    fn from(_: GdbStubError<T, io::Error>) -> Ending {
        Ending::Detached
    }
}

/// A session in which gdb waits for the program to stop.
pub(super) struct Session {
    stub: RunningStub,
    debuggee: Debuggee,
}

impl Session {
    /// Serves a gdb that has just connected, until it lets the program run.
    pub(super) fn start(
        stream: UnixStream,
        mut debuggee: Debuggee,
        frontend: &dyn DebugFrontend,
    ) -> Result<Session, Ending> {
        let stub = GdbStub::new(Connection::new(stream)).run_state_machine(&mut debuggee)?;
        Session::serve(stub, debuggee, frontend)
    }

    /// Reports a stop of `thread`, and serves gdb until it lets the program run again.
    pub(super) fn stop(
        self,
        thread: ThreadId,
        cause: Cause,
        stopped: Vec<StoppedThread>,
        now: Time,
        frontend: &dyn DebugFrontend,
    ) -> Result<Session, Ending> {
        let Session { stub, mut debuggee } = self;
        debuggee.threads = stopped;
        debuggee.now = now;
        if matches!(cause, Cause::Interrupt) {
            debuggee.is_interrupted = false;
        }

        let stub = stub.report_stop(&mut debuggee, cause.to_gdb(thread))?;
        Session::serve(stub, debuggee, frontend)
    }

    /// Answers gdb's requests until one of them resumes the program.
    fn serve(
        mut stub: Stub,
        mut debuggee: Debuggee,
        frontend: &dyn DebugFrontend,
    ) -> Result<Session, Ending> {
        loop {
            stub = match stub {
                Stub::Idle(mut idle) => match idle.borrow_conn().read_byte(CANCEL_INTERVAL)? {
                    Some(byte) => idle.incoming_data(&mut debuggee, byte)?,
                    None if frontend.is_canceled() => return Err(Ending::Detached),
                    None => idle.into(),
                },
                Stub::Running(stub) => return Ok(Session { stub, debuggee }),
                // Ctrl-C arrived while the program was already stopped. gdb may continue from that
                // stop without asking the user, so the interrupt stays pending.
                Stub::CtrlCInterrupt(interrupt) => {
                    debuggee.is_interrupted = true;
                    interrupt.interrupt_handled(&mut debuggee, None::<GdbStopReason>)?
                }
                Stub::Disconnected(mut end) if end.get_reason() == DisconnectReason::Kill => {
                    // gdb waits for this confirmation, which `gdbstub` omits.
                    end.borrow_conn().send_packet("OK");
                    return Err(Ending::Killed);
                }
                Stub::Disconnected(_) => return Err(Ending::Detached),
            };
        }
    }

    /// Reports the end of the program, and closes the connection.
    pub(super) fn finish(mut self, exit: Exit) {
        let reason = match exit {
            Exit::Code(code) => GdbStopReason::Exited(code as u8),
            Exit::Signal(signal) => GdbStopReason::Terminated(signals::to_gdb(signal)),
        };
        // gdb may be gone already.
        _ = self.stub.report_stop(&mut self.debuggee, reason);
    }

    /// Prints a line on gdb's console.
    pub(super) fn print(&mut self, line: &str) {
        let hex_digits: Vec<String> = line
            .bytes()
            .chain(*b"\n")
            .map(|byte| format!("{byte:02x}"))
            .collect();
        self.stub
            .borrow_conn()
            .send_packet(&format!("O{}", hex_digits.concat()));
    }

    /// Reads what gdb has sent, without blocking. Returns `true` if the program should stop.
    pub(super) fn poll_interrupt(&mut self) -> bool {
        // Treat a closed connection like Ctrl-C. The resulting stop removes gdb's traps and ends
        // the session.
        if let Ok(Some(INTERRUPT)) | Err(_) = self.stub.borrow_conn().read_byte(Duration::ZERO) {
            self.debuggee.is_interrupted = true;
        }
        self.is_interrupted()
    }

    pub(super) fn is_interrupted(&self) -> bool {
        self.debuggee.is_interrupted
    }

    pub(super) fn wanted_traps(&self) -> &WantedTraps {
        &self.debuggee.traps
    }

    /// Returns `true` if gdb has resumed only some threads. The others run nevertheless.
    pub(super) fn is_locked(&self) -> bool {
        self.debuggee.resumption.is_locked
    }

    /// Returns `true` if gdb expects a stop of `thread`, which is one of the `stopped` threads.
    pub(super) fn may_report(&self, thread: ThreadId, stopped: &[StoppedThread]) -> bool {
        let resumed = &self.debuggee.resumption.threads;
        if !self.is_locked() || resumed.contains(&thread) {
            return true;
        }
        // If the resumed threads have all exited, report the stop anyway, or gdb would wait
        // forever.
        !stopped.iter().any(|other| resumed.contains(&other.id))
    }

    pub(super) fn is_stepping(&self, thread: ThreadId) -> bool {
        self.step_of(thread).is_some()
    }

    fn step_of(&self, thread: ThreadId) -> Option<Step> {
        self.debuggee
            .resumption
            .step
            .filter(|step| step.thread == thread)
    }

    /// Records a stop of `thread` that the scheduler handles.
    pub(super) fn observe_scheduler_stop(&mut self, thread: ThreadId, event: StopReason) {
        if let Some(step) = &mut self.debuggee.resumption.step
            && step.thread == thread
        {
            step.has_left_kernel = matches!(event, StopReason::SyscallExit | StopReason::Signal(_));
        }
    }

    /// Returns `true` if the scheduler has completed the instruction over which `thread` steps,
    /// such as a system call or `rdtsc`. The CPU raises no trap in that case.
    pub(super) fn has_emulated_step(&self, thread: ThreadId, tid: Tid) -> bool {
        self.step_of(thread)
            .is_some_and(|step| step.has_left_kernel && step.has_moved(tid))
    }

    /// Returns the cause to report for a `trap` of `thread`, or `None` if gdb does not expect it.
    pub(super) fn cause_of(&self, trap: Trap, thread: ThreadId, tid: Tid) -> Option<Cause> {
        let step = self.step_of(thread);
        match trap {
            Trap::Breakpoint => {
                let address = sys::registers(tid).instruction_pointer();
                let is_wanted = self.wanted_traps().breakpoints.contains(&address);
                is_wanted.then_some(Cause::Breakpoint)
            }
            Trap::Watchpoint(watchpoint) => watchpoint.map(Cause::Watchpoint),
            Trap::Step if step.is_some() => Some(Cause::Step),
            // A step that started inside a system call is not complete when that call returns.
            // Report it only once the thread has moved.
            Trap::SyscallStep if step.is_some_and(|step| step.has_moved(tid)) => Some(Cause::Step),
            Trap::Step | Trap::SyscallStep | Trap::Interrupt => None,
        }
    }
}
