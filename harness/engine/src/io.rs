//! What goes into the engine and what comes out.

use std::fmt;
use std::time::Duration;

use bytes::Bytes;
use swelkie_protocol::{Body, NodeId};

/// What happened to a node. `incarnation` (from 0, one more per [`Output::Start`])
/// lets the engine ignore what an earlier life of the node left behind.
#[derive(Clone, Debug)]
pub enum Input {
    /// The process was started.
    Started {
        /// Which node.
        node: usize,
        /// Which life.
        incarnation: u32,
    },
    /// The process could not be started.
    SpawnFailed {
        /// Which node.
        node: usize,
        /// Which life.
        incarnation: u32,
        /// The operating system's words: `No such file or directory (os error 2)`.
        error: String,
    },
    /// The node wrote a line to stdout; newline not included.
    Line {
        /// Which node.
        node: usize,
        /// Which life.
        incarnation: u32,
        /// The bytes, any bytes.
        line: Bytes,
    },
    /// The node's stdout ended, or a line passed the length limit, in the middle of a line.
    Fragment {
        /// Which node.
        node: usize,
        /// Which life.
        incarnation: u32,
        /// The first bytes of it.
        start: Bytes,
        /// How many bytes there were.
        len: u64,
        /// True if the line was longer than the limit; false if stdout ended.
        too_long: bool,
    },
    /// The node has begun a line and does not go on with it. If it does after all, the line
    /// comes as any other.
    Unfinished {
        /// Which node.
        node: usize,
        /// Which life.
        incarnation: u32,
        /// The first bytes of it.
        start: Bytes,
        /// How many bytes there are.
        len: u64,
    },
    /// The node closed its stdout but lives on.
    Closed {
        /// Which node.
        node: usize,
        /// Which life.
        incarnation: u32,
    },
    /// The node closed its stdin but lives on: what it is sent from now on is lost.
    Deaf {
        /// Which node.
        node: usize,
        /// Which life.
        incarnation: u32,
    },
    /// The process ended, and all it wrote before has been handed in.
    Exited {
        /// Which node.
        node: usize,
        /// Which life.
        incarnation: u32,
        /// How.
        exit: Exit,
        /// What it said last on stderr, in a few lines.
        stderr_tail: String,
    },
    /// An in-process node sent a message.
    Message {
        /// Which node.
        node: usize,
        /// To whom.
        dest: NodeId,
        /// What.
        body: Body,
    },
    /// Time passed: `next_deadline`, or any other moment.
    Deadline,
    /// The harness did not run for so long (stopped, suspended, frozen): it heard nothing
    /// and told nobody anything. The driver's time stood still meanwhile.
    Away {
        /// In real time.
        lasted: Duration,
    },
    /// The process that starts and ends the nodes was ended by somebody, and the nodes with
    /// it: end the run.
    Orphaned {
        /// How it ended.
        exit: Exit,
    },
    /// More is queued for slow readers than the queue limit allows: end the run.
    Overload {
        /// Who wrote, who did not read, how much.
        story: String,
    },
    /// A node does something that never ends: end the run.
    Endless {
        /// Who does what.
        story: String,
    },
    /// The simulator cannot run a node any further: end the run without blaming the node.
    SimulatorLimit {
        /// The node's index.
        node: usize,
        /// The behaviour that cannot be simulated.
        reason: String,
    },
    /// A node never comes to rest, for which there may be a good reason: end the run if it is a
    /// [storm](crate::storm).
    Restless,
    /// The user wants to stop: finish with what there is.
    Interrupt {
        /// The signal's number: 2 or 15.
        signal: i32,
    },
}

/// How a process ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum Exit {
    /// By itself, with this status.
    Code(i32),
    /// By this signal.
    Signal(i32),
}

/// For people: `was ended by signal 9 (SIGKILL)`.
impl fmt::Display for Exit {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        let signal = match self {
            Exit::Code(code) => return write!(f, "exited with status {code}"),
            Exit::Signal(signal) => signal,
        };
        let name = match signal {
            4 => " (SIGILL)",
            6 => " (SIGABRT)",
            7 => " (SIGBUS)",
            8 => " (SIGFPE)",
            9 => " (SIGKILL)",
            11 => " (SIGSEGV)",
            13 => " (SIGPIPE)",
            15 => " (SIGTERM)",
            _ => "",
        };
        write!(f, "was ended by signal {signal}{name}")
    }
}

/// What the driver is to do to a node.
#[derive(Clone, Debug)]
pub enum Output {
    /// Start its process. `wipe` empties its data directory first.
    Start {
        /// Which node.
        node: usize,
        /// Which life this is.
        incarnation: u32,
        /// Lose what earlier lives stored.
        wipe: bool,
    },
    /// SIGKILL it and everything it started. [`Input::Exited`] follows.
    Kill {
        /// Which node.
        node: usize,
        /// Its power fails: what it has not synced is lost.
        power: bool,
    },
    /// Set its clocks, in this life and later ones.
    Clock {
        /// Which node.
        node: usize,
        /// By how much the time of day is ahead.
        ahead: Duration,
        /// How much faster all clocks are, as a share.
        drift: f64,
    },
    /// Close its stdin: what it writes may still be in its buffers, up to its end.
    Close {
        /// Which node.
        node: usize,
    },
    /// SIGTERM it. [`Input::Exited`] follows, or a `Kill` when it takes too long.
    Terminate {
        /// Which node.
        node: usize,
    },
    /// SIGSTOP it and everything it started.
    Pause {
        /// Which node.
        node: usize,
    },
    /// SIGCONT it and everything it started.
    Resume {
        /// Which node.
        node: usize,
    },
    /// Hand it a message: one line on stdin.
    Deliver {
        /// Which node.
        node: usize,
        /// The message's number, the top-level `id` on the wire.
        id: u64,
        /// Its sender, as the node shall see it.
        src: NodeId,
        /// Its body.
        body: Body,
    },
    /// The run is over: close every stdin, kill survivors after 200 ms.
    Finished,
}
