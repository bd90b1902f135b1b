//! The events that a driver passes to the engine, and the commands that it receives.

use std::fmt;
use std::time::Duration;

use bytes::Bytes;
use swelkie_checkers::Crash;
use swelkie_protocol::{
    Body, CallPhase, CrashPoint, DiskCall, DiskError, FailedCall, NodeId, socket,
};

use crate::violations::LoggedPanic;

/// An event that a driver reports to the engine.
///
/// `incarnation` starts at 0 and increases with each [`Output::Start`] for the node. The engine
/// uses it to ignore stale events from a process that has since been replaced.
///
/// Here and in [`Output`], `node` is the index of a [process](crate::Process), which may also be an
/// adapter or a client program.
#[derive(Clone, Debug)]
pub enum Input {
    /// The process was started.
    Started {
        /// The node's index.
        node: usize,
        /// The node's incarnation.
        incarnation: u32,
    },
    /// The process could not be started.
    SpawnFailed {
        /// The node's index.
        node: usize,
        /// The node's incarnation.
        incarnation: u32,
        /// The OS error message, such as `No such file or directory (os error 2)`.
        error: String,
    },
    /// The node wrote a line to stdout.
    Line {
        /// The node's index.
        node: usize,
        /// The node's incarnation.
        incarnation: u32,
        /// The line without its newline. Not necessarily valid UTF-8.
        line: Bytes,
    },
    /// A line was discarded because stdout ended before its newline or it exceeded the length
    /// limit.
    DiscardedLine {
        /// The node's index.
        node: usize,
        /// The node's incarnation.
        incarnation: u32,
        /// The first bytes of the line.
        prefix: Bytes,
        /// The length of the line, in bytes.
        len: u64,
        /// `true` if the line exceeded the limit, `false` if stdout ended.
        too_long: bool,
    },
    /// The node wrote part of a line and then stalled. If it completes the line later, the driver
    /// reports the whole line as an [`Input::Line`].
    PartialLine {
        /// The node's index.
        node: usize,
        /// The node's incarnation.
        incarnation: u32,
        /// The first bytes of the line.
        prefix: Bytes,
        /// Number of bytes written so far.
        len: u64,
    },
    /// The node wrote a line to stderr. The last line of an incarnation need not have a newline.
    /// See [`Engine::needs_all_logs`](crate::Engine::needs_all_logs) for the lines to report.
    Log {
        /// The node's index.
        node: usize,
        /// The node's incarnation.
        incarnation: u32,
        /// The line without its newline. Not necessarily valid UTF-8.
        line: Bytes,
    },
    /// The node wrote a line to the file named by `ANTITHESIS_SDK_LOCAL_OUTPUT`.
    AntithesisRecord {
        /// The node's index.
        node: usize,
        /// The node's incarnation.
        incarnation: u32,
        /// The line without its newline. Not necessarily valid UTF-8.
        line: Bytes,
    },
    /// The driver discarded output that may have contained assertions, so the run cannot be valid.
    AssertionsLost {
        /// The node's index.
        node: usize,
        /// The node's incarnation.
        incarnation: u32,
        /// The cause, as a verb phrase whose subject is the node.
        reason: String,
    },
    /// The node's runtime has reported the first death of a thread or a task in this incarnation.
    /// The driver repeats the input as more of the report arrives.
    ThreadDied {
        /// The node's index.
        node: usize,
        /// The node's incarnation.
        incarnation: u32,
        /// The report so far.
        report: Box<LoggedPanic>,
    },
    /// The node closed its stdout but is still running.
    StdoutClosed {
        /// The node's index.
        node: usize,
        /// The node's incarnation.
        incarnation: u32,
    },
    /// The node closed its stdin but is still running. Further messages to it are lost.
    StdinClosed {
        /// The node's index.
        node: usize,
        /// The node's incarnation.
        incarnation: u32,
    },
    /// The process exited. The driver has already reported all of its output.
    Exited {
        /// The node's index.
        node: usize,
        /// The node's incarnation.
        incarnation: u32,
        /// The exit status.
        exit: Exit,
        /// The last few lines of stderr.
        stderr_tail: String,
        /// The identity that the exit has if it is a crash, if the driver can tell.
        crash: Option<Box<Crash>>,
    },
    /// An in-process node sent a message.
    Message {
        /// The sender's index.
        node: usize,
        /// The recipient's id.
        dest: NodeId,
        /// The message body.
        body: Body,
    },
    /// A simulated program used a socket. See [`socket`] for the contract.
    Socket {
        /// The node's index.
        node: usize,
        /// The node's incarnation.
        incarnation: u32,
        /// What the program did.
        command: socket::Command,
    },
    /// A simulated program has reached a crash point while the engine
    /// [watches its disk](crate::Engine::watches_disk). It must not run any further until the
    /// engine's outputs have been executed.
    CrashPoint {
        /// The node's index.
        node: usize,
        /// The kind of crash point. Never [`CrashPoint::Any`] or [`CrashPoint::Call`].
        point: CrashPoint,
        /// The phase of a disk call. An unsynced send has always completed.
        phase: CallPhase,
        /// The file of a disk call, relative to the data directory and escaped for display. Empty
        /// for the directory itself.
        file: String,
    },
    /// A simulated process has changed or synced its data directory. The call is only recorded.
    DiskCall {
        /// The node's index.
        node: usize,
        /// The incarnation that made the call.
        incarnation: u32,
        /// The call.
        call: DiskCall,
    },
    /// A disk call has failed because of an [`Output::FailDiskCall`]. The program has not seen the
    /// error yet.
    DiskCallFailed {
        /// The node's index.
        node: usize,
        /// The `fault` of the command.
        fault: usize,
        /// The call and its error.
        call: FailedCall,
    },
    /// The node's process has ended, and the writes that a failed sync did not store have vanished.
    FailedWritesLost {
        /// The node's index.
        node: usize,
        /// The `fault` of the [`Output::FailDiskCall`] for the sync.
        fault: usize,
        /// A description of the loss that is escaped for display.
        loss: String,
    },
    /// A power failure has undone some of the node's unsynced changes.
    ChangesUndone {
        /// The node's index.
        node: usize,
        /// Descriptions that are escaped for display, such as `rename of a to b was undone`.
        undone: Vec<String>,
    },
    /// A simulated node has stored data that would survive a restart. The driver may report this
    /// after the run has finished.
    DataStored {
        /// The node's index.
        node: usize,
    },
    /// Time has advanced, usually to [`Engine::next_deadline`](crate::Engine::next_deadline).
    Deadline,
    /// The harness was stopped, suspended or frozen, so it neither read nor delivered messages. The
    /// driver's clock did not advance during that time.
    Suspended {
        /// The wall-clock duration.
        duration: Duration,
    },
    /// The reaper, which starts and kills the nodes, was terminated externally and the nodes with
    /// it. Ends the run.
    ReaperExited {
        /// The reaper's exit status.
        exit: Exit,
    },
    /// The data queued for slow readers exceeds the queue limit. Ends the run.
    Overload {
        /// A description naming the writer, the reader and the amount of data.
        description: String,
    },
    /// A node is doing something that would never terminate. Ends the run.
    Runaway {
        /// The node's index.
        node: usize,
        /// A description naming the node and its activity.
        description: String,
    },
    /// The simulator cannot run a node any further. Ends the run without blaming the node.
    SimulatorLimit {
        /// The node's index.
        node: usize,
        /// The behavior that cannot be simulated.
        reason: String,
        /// The last lines of the node's stderr.
        stderr_tail: String,
    },
    /// A node never becomes idle. This can be legitimate, so it ends the run only during a
    /// [message storm](crate::storm).
    NeverIdle {
        /// The node's index.
        node: usize,
        /// `true` if the simulator has made the node slower than it would be natively.
        is_throttled: bool,
    },
    /// The user interrupted the run. Ends the run with the history recorded so far.
    Interrupt {
        /// The signal number: 2 (`SIGINT`) or 15 (`SIGTERM`).
        signal: i32,
    },
}

impl Input {
    /// Returns `true` if the event reports the start of a process, its failure to start or its exit.
    pub(crate) fn is_start_or_exit(&self) -> bool {
        matches!(
            self,
            Input::Started { .. } | Input::SpawnFailed { .. } | Input::Exited { .. }
        )
    }

    /// Returns the index and the incarnation of the process, if the event is about its life cycle
    /// or its pipes.
    pub(crate) fn incarnation(&self) -> Option<(usize, u32)> {
        match *self {
            Input::Started { node, incarnation }
            | Input::SpawnFailed {
                node, incarnation, ..
            }
            | Input::DiscardedLine {
                node, incarnation, ..
            }
            | Input::PartialLine {
                node, incarnation, ..
            }
            | Input::StdoutClosed { node, incarnation }
            | Input::StdinClosed { node, incarnation }
            | Input::Exited {
                node, incarnation, ..
            } => Some((node, incarnation)),
            _ => None,
        }
    }

    /// Returns the index of the process that the event is about, if there is one.
    ///
    /// Disk and socket events have a `node` but return `None`, so that they are never dispatched to
    /// a client program.
    pub(crate) fn process(&self) -> Option<usize> {
        match self {
            Input::Started { node, .. }
            | Input::SpawnFailed { node, .. }
            | Input::Line { node, .. }
            | Input::DiscardedLine { node, .. }
            | Input::PartialLine { node, .. }
            | Input::StdoutClosed { node, .. }
            | Input::StdinClosed { node, .. }
            | Input::Exited { node, .. }
            | Input::Log { node, .. }
            | Input::AntithesisRecord { node, .. }
            | Input::AssertionsLost { node, .. }
            | Input::ThreadDied { node, .. }
            | Input::Message { node, .. }
            | Input::Runaway { node, .. }
            | Input::SimulatorLimit { node, .. } => Some(*node),
            Input::Deadline
            | Input::Suspended { .. }
            | Input::ReaperExited { .. }
            | Input::Overload { .. }
            | Input::NeverIdle { .. }
            | Input::Socket { .. }
            | Input::CrashPoint { .. }
            | Input::DiskCall { .. }
            | Input::DiskCallFailed { .. }
            | Input::FailedWritesLost { .. }
            | Input::ChangesUndone { .. }
            | Input::DataStored { .. }
            | Input::Interrupt { .. } => None,
        }
    }
}

/// The exit status of a process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Exit {
    /// The process exited with this code.
    Code(i32),
    /// The process was killed by this signal.
    Signal(i32),
}

/// Formats the status as a verb phrase, such as `was killed by signal 9 (SIGKILL)`.
impl fmt::Display for Exit {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        let signal = match self {
            Exit::Code(code) => return write!(f, "exited with status {code}"),
            Exit::Signal(signal) => signal,
        };
        let name = match signal {
            4 => " (SIGILL)",
            5 => " (SIGTRAP)",
            6 => " (SIGABRT)",
            7 if cfg!(target_os = "linux") => " (SIGBUS)",
            8 => " (SIGFPE)",
            9 => " (SIGKILL)",
            10 if cfg!(target_os = "macos") => " (SIGBUS)",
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
    /// Start the node's process.
    Start {
        /// The node's index.
        node: usize,
        /// The incarnation of the new process.
        incarnation: u32,
        /// `true` to empty the node's data directory first.
        wipe: bool,
    },
    /// Send `SIGKILL` to the node and its descendants, then report [`Input::Exited`].
    Kill {
        /// The node's index.
        node: usize,
        /// `true` to simulate a power failure, which may undo unsynced changes. The node may
        /// already be down.
        power_loss: bool,
    },
    /// Skew the node's clocks, for the current and all later incarnations.
    SetClock {
        /// The node's index.
        node: usize,
        /// The offset to add to the wall clock, in nanoseconds. Negative if the clock is behind.
        offset_ns: i128,
        /// The fraction by which all of the node's clocks run fast, or slow if it is negative.
        /// Greater than -1.
        drift: f64,
    },
    /// Make the write or sync fail whose start was the node's latest [`Input::CrashPoint`], and then
    /// report [`Input::DiskCallFailed`]. Do nothing if the call cannot fail in this way.
    FailDiskCall {
        /// The node's index.
        node: usize,
        /// An opaque identifier of the responsible fault.
        fault: usize,
        /// The way in which the call fails.
        error: DiskError,
    },
    /// Close the node's stdin, so that it exits and flushes any buffered output.
    CloseStdin {
        /// The node's index.
        node: usize,
    },
    /// Send `SIGTERM` to the node and report [`Input::Exited`] when it exits. If that takes too
    /// long, the engine follows up with [`Output::Kill`].
    Terminate {
        /// The node's index.
        node: usize,
    },
    /// Send `SIGSTOP` to the node and its descendants.
    Pause {
        /// The node's index.
        node: usize,
    },
    /// Send `SIGCONT` to the node and its descendants.
    Resume {
        /// The node's index.
        node: usize,
    },
    /// Write a message to the node's stdin, as one line.
    Deliver {
        /// The recipient's index.
        node: usize,
        /// The message's top-level `id`.
        id: u64,
        /// The `src` to show to the recipient.
        src: NodeId,
        /// The message body.
        body: Body,
    },
    /// Pass an event to the sockets of the node's process, even if the node is paused. Only follows
    /// an [`Input::Socket`].
    Socket {
        /// The node's index.
        node: usize,
        /// What happened.
        event: socket::Event,
    },
    /// The run has ended. Close every node's stdin and kill those still running after 200 ms.
    Finished,
}
