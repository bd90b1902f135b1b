//! The live driver: real node processes under the engine, on the wall clock.
//!
//! One thread, one epoll loop, no thread per node. To the engine it is what any
//! driver is: it hands in what nodes write and how they end, and carries out what
//! the engine asks for. Everything a node is told goes through one outbox, written
//! at the end of each pass of the loop, whole lines, one write per node, nothing
//! held back longer than that.
//!
//! ```text
//!             ┌────────────────────── one pass ──────────────────────┐
//!   epoll ──► read a chunk ─► lines ─► core ─► outputs ─► outboxes ──► write, once per node
//!             exits, signals, deadlines ─┘           └─► supervisor: spawn, kill, stop, continue
//! ```
//!
//! Contract
//! - [`Input::Exited`] comes after everything the process wrote. If a child of it
//!   holds the pipe open it comes 100 ms later all the same, and the rest is killed.
//! - The half line a node was writing when *we* ended it (kill or terminate) is not
//!   handed in. A line longer than the limit is, always, once, as a fragment.
//! - A [`Output::Start`] waits until the node's earlier life has been handed in as exited.
//! - While this process does not run (stopped, suspended, frozen) the run's time stands
//!   still, and until what nodes wrote meanwhile has been handed in: [`Input::Away`].
//! - A destination with a backlog slows those who write to it and never stops them.
//! - Whatever happens to this process, the supervisor leaves no node running.

mod backlog;
mod clock;
mod driver;
mod ending;
mod outbox;
mod process;
mod reading;
mod writing;

use swelkie_engine::{Engine, Input, Output};
use swelkie_protocol::Time;

use crate::programs::{Error, Hooks, ProgramSettings};

/// What the driver drives: the engine, or a scripted stand-in in a test. The
/// methods are the [engine's](swelkie_engine) and so is the contract.
pub trait Core {
    /// Something happened.
    fn handle(&mut self, now: Time, input: Input);
    /// What is to be done, until there is nothing more.
    fn poll_output(&mut self) -> Option<Output>;
    /// When the next [`Input::Deadline`] is due.
    fn next_deadline(&mut self) -> Option<Time>;
    /// Bytes of bodies that are under way or held in the network. Called often.
    fn in_flight_bytes(&self) -> u64;
    /// Whether [`Hooks::tick`] should be called before its time: there is much to record.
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

    fn wants_tick(&mut self) -> bool {
        self.journal().is_full()
    }
}

/// How a live run went, apart from what the engine knows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LiveReport {
    /// When the engine was finished.
    pub finished: Time,
    /// The nodes that had not ended 200 ms after their stdin was closed.
    pub survivors: Vec<usize>,
    /// Why something that a node wrote to stderr is not in its log, the first time.
    pub unlogged: Option<String>,
    /// The first panic in the stderr of each node's last incarnation.
    pub panics: Vec<Option<String>>,
}

/// Runs the engine with real processes until it is [`Output::Finished`]; when it
/// returns, in whatever way, no process of the run is left.
///
/// Blocks the calling thread. Several runs may go on in one process, each on a
/// thread of its own.
///
/// # Errors
/// If the supervisor cannot be started or dies, the run's directory cannot be
/// written, or a hook fails.
pub fn run<'a, C: Core>(
    core: &'a mut C,
    settings: &'a ProgramSettings,
    hooks: Hooks<'a, C>,
) -> Result<LiveReport, Error> {
    driver::Driver::start(core, settings, hooks)?.run()
}
