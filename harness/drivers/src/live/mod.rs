//! The live driver: runs nodes as child processes in real time.
//!
//! The driver runs on a single-threaded tokio runtime. Each pipe from a node has a task that reads
//! it and sends events to the main loop. The main loop owns the engine. It passes each event to the
//! engine, and executes the outputs that the engine returns. Messages for a node wait in a queue,
//! its *outbox*, and are written to the node's stdin in batches.
//!
//! ```text
//!   stdout, stderr ─► tasks ─┐                                ┌─► outboxes ─► stdin
//!   supervisor ─────► task ──┼─► events ─► main loop ─► engine┤
//!   timers ──────────────────┘                                └─► supervisor: spawn, signal
//! ```
//!
//! The code calls the engine the [`Core`], because tests replace it with a script.
//!
//! # Guarantees
//! - The exit of a process ([`ProcessInput::Exited`](swelkie_engine::ProcessInput::Exited)) is
//!   reported after all of its output. If a descendant of the process keeps a pipe open, the exit
//!   is reported after 100 ms anyway, and the descendants are killed.
//! - If the harness kills or terminates a node in the middle of a line, the incomplete line is
//!   discarded. A line that exceeds the length limit is reported exactly once, as a fragment.
//! - The assertions that nodes write are reported until the last process has exited, even after
//!   [`Output::Finished`].
//! - When a node restarts, its [`Output::Start`] waits until the exit of the node's previous
//!   process has been reported.
//! - If the harness itself is stopped, for example with Ctrl-Z, the run's clock pauses. It resumes
//!   once the driver has read what the nodes wrote in the meantime. The engine is told about the
//!   pause with [`Input::Suspended`].
//! - A deadline that is already due is handled without waiting for a timer.
//! - If many unread messages are waiting for a node, the nodes that send to it are slowed down, but
//!   they are never blocked completely.
//! - The supervisor kills all nodes when the harness exits, for whatever reason.

mod backlog;
mod clock;
mod driver;
mod exiting;
mod outbox;
mod pipes;
mod process;
mod reading;
mod shutdown;
mod stacks;
mod writing;

use std::collections::BTreeMap;
use std::{panic, thread};

use swelkie_engine::{Engine, Input, LoggedPanic, Output, ProcessId};
use swelkie_protocol::Time;
use swelkie_store::report::Warning;
use tokio::runtime;
use tracing::Instrument as _;
use tracing::instrument::WithSubscriber as _;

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
    /// Returns `true` if every line of a node's stderr must be reported, and not just the lines
    /// that may be assertions.
    fn needs_all_logs(&self, _process: ProcessId) -> bool {
        false
    }
    /// Returns `true` if [`Hooks::tick`] should be called early, because the journal is full.
    fn wants_tick(&mut self) -> bool {
        false
    }
    /// Returns the nodes whose stacks to collect, once the core has finished.
    fn unresponsive_nodes(&self) -> Vec<usize> {
        Vec::new()
    }
    /// Tells the core that the driver now closes the stdin of the processes.
    fn begin_shutdown(&mut self) {}
    /// Returns `true` if a process has logged more lines after the test than the core records.
    fn has_exceeded_shutdown_log_limit(&self, _process: ProcessId) -> bool {
        false
    }
    /// Returns `true` if the core has finished because it was interrupted.
    fn was_interrupted(&self) -> bool {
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

    fn needs_all_logs(&self, process: ProcessId) -> bool {
        Engine::needs_all_logs(self, process)
    }

    fn wants_tick(&mut self) -> bool {
        self.journal().should_flush()
    }

    fn unresponsive_nodes(&self) -> Vec<usize> {
        Engine::unresponsive_nodes(self)
    }

    fn begin_shutdown(&mut self) {
        Engine::begin_shutdown(self);
    }

    fn has_exceeded_shutdown_log_limit(&self, process: ProcessId) -> bool {
        Engine::has_exceeded_shutdown_log_limit(self, process)
    }

    fn was_interrupted(&self) -> bool {
        Engine::was_interrupted(self)
    }
}

/// The driver's observations of a live run, which complement the engine's results.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LiveReport {
    /// The time at which the engine finished.
    pub finished: Time,
    /// The processes that did not exit in time after their stdin was closed.
    pub survivors: Vec<ProcessId>,
    /// The warnings about a process that kept logging instead of exiting, and about a log that could
    /// not be written.
    pub warnings: Vec<Warning>,
    /// The first panic in the stderr of each node's last incarnation.
    pub panics: Vec<Option<LoggedPanic>>,
    /// Excerpts of the stacks of unresponsive nodes, by node index.
    pub stacks: BTreeMap<usize, String>,
}

/// Runs `core` against child processes until it returns [`Output::Finished`].
///
/// Blocks the calling thread. No process of the run remains when this function returns or panics.
/// Several runs can execute concurrently in one process, each on its own thread.
///
/// The run has its own tokio runtime. Runtimes cannot be nested, so if the caller is inside one,
/// `core` and `hooks` are called on another thread.
///
/// # Errors
/// Returns an error if the supervisor cannot be started or fails, if the run directory cannot be
/// written, or if a hook fails.
pub fn run<'a, C: Core + Send>(
    core: &'a mut C,
    settings: &'a ProgramSettings,
    hooks: Hooks<'a, C>,
) -> Result<LiveReport, Error> {
    let run = async { driver::Driver::start(core, settings, hooks)?.run().await };
    let instrumented = run.in_current_span().with_current_subscriber();
    if runtime::Handle::try_current().is_err() {
        return block_on(instrumented);
    }
    thread::scope(|scope| scope.spawn(|| block_on(instrumented)).join())
        .unwrap_or_else(|payload| panic::resume_unwind(payload))
}

/// Executes a run on a new current-thread runtime.
fn block_on(run: impl Future<Output = Result<LiveReport, Error>>) -> Result<LiveReport, Error> {
    runtime::Builder::new_current_thread()
        .enable_all()
        // Make each turn of the runtime run every ready task, however large the cluster is.
        .event_interval(u32::MAX)
        .build()
        .map_err(|error| Error::new("failed to start the runtime", error))?
        .block_on(run)
}
