//! The events that a driver passes to the engine, and the commands that it receives.

use std::fmt;
use std::time::Duration;

use bytes::Bytes;
use swelkie_checkers::races::DataRace;
use swelkie_checkers::{Class, Crash};
use swelkie_protocol::{
    Body, CallPhase, Corruption, CrashPoint, Damage, DiskCall, DiskError, FailedCall, Intact,
    NodeId, Seed, Suitability, Unsynced, socket,
};

use crate::process::{IncarnationId, ProcessId};
use crate::violations::LoggedPanic;

/// An event that a driver reports to the engine.
#[derive(Clone, Debug)]
pub enum Input {
    /// Something happened to a process. If the process has been restarted since, the engine ignores
    /// most such events.
    Process(IncarnationId, ProcessInput),
    /// The driver has observed something about a process that is to be recorded.
    Observation(IncarnationId, Observation),
    /// Time has advanced, usually to [`Engine::next_deadline`](crate::Engine::next_deadline).
    Deadline,
    /// An [`Output::Inspect`] has been executed.
    Inspected {
        /// The identifier from the command.
        fault: usize,
        /// Each node of the command, with how well its files suit the corruption, or with the reason
        /// why none qualifies.
        findings: Vec<(usize, Result<Suitability, Intact>)>,
    },
    /// The harness was stopped, suspended or frozen, so it neither read nor delivered messages. The
    /// driver's clock did not advance during that time.
    Suspended {
        /// The wall-clock duration.
        duration: Duration,
    },
    /// The reaper, which is the helper process that starts and kills the nodes, was terminated from
    /// outside. The nodes were terminated with it. Ends the run.
    ReaperExited {
        /// The reaper's exit status.
        exit: Exit,
    },
    /// The data queued for slow readers exceeds the queue limit. Ends the run.
    Overload {
        /// A description naming the writer, the reader and the amount of data.
        description: String,
    },
    /// The user interrupted the run. Ends the run with the history recorded so far.
    Interrupt {
        /// The signal number: 2 (`SIGINT`) or 15 (`SIGTERM`).
        signal: i32,
    },
}

/// An event that drives the run. It belongs to one *incarnation* of a process, which lasts from a
/// start to the next exit. Lines have no newline, and need not be valid UTF-8.
#[derive(Clone, Debug)]
pub enum ProcessInput {
    /// The process was started.
    Started,
    /// The process could not be started, with an error such as `No such file or directory`.
    SpawnFailed(String),
    /// The process wrote a line to stdout.
    Line(Bytes),
    /// A line was discarded because stdout ended before its newline or it exceeded the length
    /// limit.
    DiscardedLine {
        /// The first bytes of the line.
        prefix: Bytes,
        /// The length of the line, in bytes.
        len: u64,
        /// `true` if the line exceeded the limit, `false` if stdout ended.
        too_long: bool,
    },
    /// The process wrote part of a line and then stalled. If it completes the line later, the driver
    /// reports the whole line as a [`ProcessInput::Line`].
    PartialLine {
        /// The first bytes of the line.
        prefix: Bytes,
        /// Number of bytes written so far.
        len: u64,
    },
    /// The process closed its stdout but is still running.
    StdoutClosed,
    /// The process closed its stdin but is still running. Further messages to it are lost.
    StdinClosed,
    /// The process exited. The driver has already reported all of its output.
    Exited(Box<ExitReport>),
    /// An in-process node sent a message.
    Message {
        /// The recipient's id.
        dest: NodeId,
        /// The message body.
        body: Body,
    },
    /// A simulated program used a socket. See [`socket`] for the contract.
    Socket(socket::Command),
    /// A simulated program has reached a *crash point*, such as a disk call at which a fault can be
    /// triggered, while the engine [watches its disk](crate::Engine::watches_disk). It must not run
    /// any further until the engine's outputs have been executed.
    CrashPoint {
        /// The kind of crash point. Never [`CrashPoint::Any`] or [`CrashPoint::Call`].
        point: CrashPoint,
        /// Whether the disk call is starting or has completed. For a send while the program has
        /// unsynced changes, the phase is always `Completed`.
        phase: CallPhase,
        /// The file of a disk call, relative to the data directory and escaped for display. Empty
        /// for the directory itself.
        file: String,
    },
    /// A disk call has failed because of an [`Output::FailDiskCall`]. The program has not seen the
    /// error yet.
    DiskCallFailed {
        /// The `fault` of the command.
        fault: usize,
        /// The call and its error.
        call: FailedCall,
    },
    /// The process has ended, and has lost the writes that an earlier failed sync did not store.
    FailedWritesLost {
        /// The `fault` of the [`Output::FailDiskCall`] for the sync.
        fault: usize,
        /// A description of the loss that is escaped for display.
        loss: String,
    },
    /// A power failure has undone these unsynced changes, such as `rename of a to b was undone`. The
    /// descriptions are escaped for display.
    ChangesUndone(Vec<String>),
    /// An [`Output::Corrupt`] has been executed.
    Corrupted {
        /// The `fault` of the command.
        fault: usize,
        /// The damage, or the reason why there is none.
        result: Result<Damage, Intact>,
    },
    /// The process is doing something that would never terminate, which ends the run. The text is a
    /// verb phrase whose subject is the process.
    Runaway(String),
    /// The simulator cannot run the process any further. Ends the run without blaming a node.
    SimulatorLimit {
        /// The behavior that cannot be simulated.
        reason: String,
        /// The last lines of stderr.
        stderr_tail: String,
    },
    /// The process never becomes idle. This can be legitimate, so it ends the run only during a
    /// [message storm](crate::storm).
    NeverIdle {
        /// `true` if the simulator has made the process slower than it would be natively.
        is_throttled: bool,
    },
}

/// A fact about an incarnation that the engine records, even if the process has been restarted
/// since or the run has finished.
///
/// An observation does not advance the run, because it must not change the order of events. The
/// exception is a log line while the schedule has a fault that log lines can trigger.
#[derive(Clone, Debug)]
pub enum Observation {
    /// The process wrote a line to stderr. See [`Engine::needs_all_logs`](crate::Engine::needs_all_logs)
    /// for the lines to report.
    Log {
        /// The line without its newline.
        line: Bytes,
        /// `true` if the process began the line before
        /// [`Engine::begin_shutdown`](crate::Engine::begin_shutdown), and completed it afterward.
        spans_shutdown: bool,
    },
    /// The process wrote a line to the file named by `ANTITHESIS_SDK_LOCAL_OUTPUT`.
    AntithesisRecord(Bytes),
    /// The driver discarded output that may have contained assertions, so the run cannot be valid.
    /// The text is a verb phrase whose subject is the process.
    AssertionsLost(String),
    /// The language runtime has reported that a thread or a task died. Only the first death in each
    /// incarnation is passed on. The driver repeats this input as more of the report arrives.
    ThreadDied(Box<LoggedPanic>),
    /// Go's race detector has reported a data race.
    DataRace(Box<DataRace>),
    /// A simulated program has changed or synced its data directory.
    DiskCall(DiskCall),
    /// A simulated process has stored data that would survive a restart. The driver checks all
    /// processes for such data whenever one of them restarts, and again after the run has finished.
    DataStored,
    /// A simulated process has spent most of the run so far in a busy-wait. This is only displayed.
    BusyWaiting,
}

/// What a driver knows about the exit of a process.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExitReport {
    /// The exit status.
    pub status: Exit,
    /// The last few lines of stderr.
    pub stderr_tail: String,
    /// The signature that identifies the crash, in case this exit counts as one, or `None` if the
    /// driver cannot tell.
    pub crash: Option<Crash>,
    /// `true` if stderr shows that a panic of Rust or Go has ended the process.
    pub has_panicked: bool,
}

impl ExitReport {
    /// Creates the report of a process that has written nothing to stderr.
    #[must_use]
    pub fn silent(status: Exit) -> ExitReport {
        ExitReport {
            status,
            stderr_tail: String::new(),
            crash: None,
            has_panicked: false,
        }
    }

    /// Returns the class of anomaly that this exit belongs to, which decides what can excuse it.
    #[must_use]
    pub fn class(&self) -> Class {
        /// `SIGHUP`, `SIGINT` and `SIGTERM`, which ask a program to stop.
        const POLITE_SIGNALS: [i32; 3] = [1, 2, 15];
        /// `SIGBUS`, `SIGFPE` and `SIGSEGV`. These always indicate a bug, because no program
        /// raises them on purpose, not even to stop after an error.
        const FAULT_SIGNALS: [i32; 3] = [SIGBUS, 8, 11];

        match self.status.signal() {
            Some(signal) if FAULT_SIGNALS.contains(&signal) => Class::Safety,
            Some(signal) if !POLITE_SIGNALS.contains(&signal) => Class::Panic,
            _ if self.has_panicked => Class::Panic,
            _ => Class::Exit,
        }
    }
}

const SIGBUS: i32 = if cfg!(target_os = "macos") { 10 } else { 7 };
pub(crate) const SIGKILL: i32 = 9;

/// The exit status of a process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Exit {
    /// The process exited with this code.
    Code(i32),
    /// The process was killed by this signal.
    Signal(i32),
}

impl Exit {
    /// Returns the signal that killed the program. A wrapper script reports one as 128 plus its number.
    pub(crate) fn signal(self) -> Option<i32> {
        match self {
            Exit::Signal(signal) => Some(signal),
            Exit::Code(code @ 129..160) => Some(code - 128),
            Exit::Code(_) => None,
        }
    }
}

/// Formats the status as a verb phrase, such as `was killed by signal 9 (SIGKILL)`.
impl fmt::Display for Exit {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        let signal = match self {
            Exit::Code(code) => return write!(f, "exited with status {code}"),
            Exit::Signal(signal) => signal,
        };
        let name = match *signal {
            4 => " (SIGILL)",
            5 => " (SIGTRAP)",
            6 => " (SIGABRT)",
            SIGBUS => " (SIGBUS)",
            8 => " (SIGFPE)",
            SIGKILL => " (SIGKILL)",
            11 => " (SIGSEGV)",
            13 => " (SIGPIPE)",
            15 => " (SIGTERM)",
            _ => "",
        };
        write!(f, "was killed by signal {signal}{name}")
    }
}

/// A command from the engine to the driver.
#[derive(Clone, Debug)]
pub enum Output {
    /// Start a process.
    Start {
        /// The new incarnation.
        id: IncarnationId,
        /// `true` to empty the process's data directory first.
        wipe: bool,
    },
    /// Send `SIGKILL` to the process and its descendants, then report [`ProcessInput::Exited`].
    Kill {
        /// The process.
        process: ProcessId,
        /// What happens to unsynced changes if the kill simulates a power failure, and otherwise
        /// `None`. A power failure can also strike a process that is already down.
        power_loss: Option<Unsynced>,
    },
    /// Skew the process's clocks, for the current and all later incarnations.
    SetClock {
        /// The process.
        process: ProcessId,
        /// The offset to add to the wall clock, in nanoseconds. Negative if the clock is behind.
        offset_ns: i128,
        /// The fraction by which all of the process's clocks run fast, or slow if it is negative.
        /// Greater than -1.
        drift: f64,
    },
    /// Fail the write or sync that the process is about to make, which it reported in its latest
    /// [`ProcessInput::CrashPoint`]. Then report [`ProcessInput::DiskCallFailed`]. Do nothing if
    /// the call cannot fail in this way.
    FailDiskCall {
        /// The process.
        process: ProcessId,
        /// An opaque identifier of the responsible fault.
        fault: usize,
        /// The way in which the call fails.
        error: DiskError,
    },
    /// Find out which nodes have a file that a corruption can damage, without disturbing them. Then
    /// report [`Input::Inspected`], before any time passes.
    Inspect {
        /// The indices of the nodes.
        nodes: Vec<usize>,
        /// An opaque identifier of the responsible fault.
        fault: usize,
        /// The kind and the place of the damage.
        corruption: Box<Corruption>,
    },
    /// Damage a file of the process, which is down, and then report [`ProcessInput::Corrupted`].
    Corrupt {
        /// The process.
        process: ProcessId,
        /// An opaque identifier of the responsible fault.
        fault: usize,
        /// The kind and the place of the damage.
        corruption: Box<Corruption>,
        /// The source of the choices that `corruption` leaves open.
        seed: Seed,
    },
    /// Close the process's stdin, so that it exits and flushes any buffered output.
    CloseStdin {
        /// The process.
        process: ProcessId,
    },
    /// Send `SIGTERM` to the process and report [`ProcessInput::Exited`] when it exits. If that takes too
    /// long, the engine follows up with [`Output::Kill`].
    Terminate {
        /// The process.
        process: ProcessId,
    },
    /// Send `SIGSTOP` to the process and its descendants.
    Pause {
        /// The process.
        process: ProcessId,
    },
    /// Send `SIGCONT` to the process and its descendants.
    Resume {
        /// The process.
        process: ProcessId,
    },
    /// Write a message to the process's stdin, as one line.
    Deliver {
        /// The recipient.
        process: ProcessId,
        /// The message's top-level `id`.
        id: u64,
        /// The `src` to show to the recipient.
        src: NodeId,
        /// The message body.
        body: Body,
    },
    /// Pass an event to the sockets of the process, even if it is paused. The engine sends this
    /// only in a run that has had a [`ProcessInput::Socket`].
    Socket {
        /// The process.
        process: ProcessId,
        /// What happened.
        event: socket::Event,
    },
    /// The run has ended. Close every process's stdin and kill those that do not exit in time.
    Finished,
}
