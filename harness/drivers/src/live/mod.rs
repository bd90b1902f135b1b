//! The live driver: runs nodes as child processes in real time.
//!
//! The driver is a single-threaded epoll loop. It passes the nodes' output and exits to the engine,
//! and executes the engine's outputs. Messages for a node are queued in its outbox as complete
//! lines. The outboxes are flushed no later than the end of each iteration, with one write per
//! node.
//!
//! ```text
//!             ┌─────────────────── one iteration ────────────────────┐
//!   epoll ──► read a chunk ─► lines ─► core ─► outputs ─► outboxes ──► write, once per node
//!             exits, signals, deadlines ─┘           └─► supervisor: spawn, kill, stop, continue
//! ```
//!
//! # Guarantees
//! - [`Input::Exited`] follows all output of the process. If a descendant keeps the pipe open, the
//!   exit is reported after 100 ms regardless, and the descendants are killed.
//! - If the harness kills or terminates a node in the middle of a line, the incomplete line is
//!   discarded. A line that exceeds the limit is always reported exactly once, as a fragment.
//! - Assertions are reported until the last process has exited, even after [`Output::Finished`].
//! - An [`Output::Start`] is deferred until the exit of the previous incarnation has been reported.
//! - The run's clock pauses while the harness is stopped, suspended or frozen, and until the output
//!   that nodes wrote in the meantime has been read. The stall is reported as [`Input::Suspended`].
//! - Nodes that send to a node with a large backlog are throttled, but never blocked completely.
//! - The supervisor kills all nodes when the harness exits, for whatever reason.

mod backlog;
mod clock;
mod driver;
mod outbox;
mod process;
mod reading;
mod shutdown;
mod watch;
mod writing;

use swelkie_engine::{Engine, Input, Output};
use swelkie_protocol::Time;

use crate::programs::{Error, Hooks, ProgramSettings};

/// The state machine that the driver runs: the [`Engine`], or a scripted replacement in tests. The
/// methods follow the [engine's contract](swelkie_engine).
pub trait Core {
    /// Handles an input that occurred at time `now`.
    fn handle(&mut self, now: Time, input: Input);
    /// Returns the next output to execute, or `None` if there are no more.
    fn poll_output(&mut self) -> Option<Output>;
    /// Returns the time at which the next [`Input::Deadline`] is due.
    fn next_deadline(&mut self) -> Option<Time>;
    /// Returns the total size in bytes of the message bodies in the network. Must be cheap.
    fn in_flight_bytes(&self) -> u64;
    /// Returns `true` if every line of stderr must be reported, and not just possible assertions.
    fn needs_all_logs(&self) -> bool {
        false
    }
    /// Returns `true` if [`Hooks::tick`] should be called early, because the journal is full.
    fn wants_tick(&mut self) -> bool {
        false
    }
}

impl Core for Engine {
    fn handle(&mut self, now: Time, input: Input) {
        Engine::handle(self, now, input);
    }

    fn poll_output(&mut self) -> Option<Output> {
        Engine::poll_output(self)
    }

    fn next_deadline(&mut self) -> Option<Time> {
        Engine::next_deadline(self)
    }

    fn in_flight_bytes(&self) -> u64 {
        Engine::in_flight_bytes(self)
    }

    fn needs_all_logs(&self) -> bool {
        Engine::needs_all_logs(self)
    }

    fn wants_tick(&mut self) -> bool {
        self.journal().should_flush()
    }
}

/// The driver's observations of a live run, which complement the engine's results.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LiveReport {
    /// The time at which the engine finished.
    pub finished: Time,
    /// The indices of the nodes that were still running 200 ms after their stdin was closed.
    pub survivors: Vec<usize>,
    /// The first error that occurred while writing a node's stderr to its log.
    pub log_error: Option<String>,
    /// The first panic in the stderr of each node's last incarnation.
    pub panics: Vec<Option<String>>,
}

/// Runs `core` against child processes until it returns [`Output::Finished`].
///
/// Blocks the calling thread. No process of the run remains when this function returns or panics.
/// Several runs can execute concurrently in one process, each on its own thread.
///
/// # Errors
/// Returns an error if the supervisor cannot be started or fails, if the run directory cannot be
/// written, or if a hook fails.
pub fn run<'a, C: Core>(
    core: &'a mut C,
    settings: &'a ProgramSettings,
    hooks: Hooks<'a, C>,
) -> Result<LiveReport, Error> {
    driver::Driver::start(core, settings, hooks)?.run()
}
