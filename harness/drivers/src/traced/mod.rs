//! The traced driver: runs unmodified programs as nodes, in virtual time.
//!
//! ```text
//!   loop:  drain outputs      ─► start, kill, pause or write to nodes
//!          a node is runnable ─► run the first one until it blocks; its lines become inputs
//!          all are blocked    ─► now := min(engine's deadline, every node's next wakeup)
//! ```
//!
//! If the engine [reacts to output](Engine::reacts_to_output), a node also stops after each write
//! to stdout or stderr, so that a fault can land before the node's next system call.
//!
//! Lines, exits and stderr are handled with the same guarantees as in the [live](crate::live)
//! driver. See [`swelkie_tracer`] for how programs are scheduled and how their clocks behave.
//!
//! At the end of a run, the nodes are stopped one after another. Once a node's stdin is closed,
//! each of its system calls takes 50 µs, and a loop that waits without any system call counts as 50
//! ms.

mod driver;
mod host;
mod input;
mod limits;
mod node;
mod output;
mod processes;
mod shutdown;
mod sockets;
mod stacks;

use std::collections::BTreeMap;

use swelkie_engine::{Engine, LoggedPanic, UnreadInput};
use swelkie_protocol::NodeId;
use swelkie_store::report::VirtualTime;
use swelkie_store::report::Warning;

use crate::programs::{Error, Hooks, ProgramSettings};
use driver::Driver;

pub use host::NAMESPACES_HELP;
pub use swelkie_tracer::{
    CpuLimit, DebugFrontend, DebugSettings, Nondeterminism, cpu_limits, lacking_resources,
};

/// A node that gdb debugs.
#[derive(Clone, Debug)]
pub struct DebuggedNode {
    /// The node's id in messages.
    pub name: NodeId,
    /// The settings of the tracer's debugger.
    pub settings: DebugSettings,
}

/// The driver's observations of a traced run, which complement the engine's results.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TracedReport {
    /// The degree to which the run is deterministic.
    pub time: VirtualTime,
    /// Warnings about sources of nondeterminism and errors while writing logs.
    pub warnings: Vec<Warning>,
    /// A description of any state that the nodes used and had to share, because the host does not
    /// allow namespaces. It is phrased as a clause of a longer sentence.
    pub shared_state: Option<String>,
    /// The first panic in the stderr of each node's last incarnation.
    pub panics: Vec<Option<LoggedPanic>>,
    /// Excerpts of the stacks of unresponsive nodes, by node index.
    pub stacks: BTreeMap<usize, String>,
    /// The input that simulated nodes have left unread, by node index.
    pub unread_input: BTreeMap<usize, UnreadInput>,
}

/// Returns `true` if this platform can simulate programs, which only Linux on x86-64 and aarch64
/// can.
///
/// A system's security policy may still deny `ptrace`, in which case [`run`] returns an error.
#[must_use]
pub fn is_available() -> bool {
    swelkie_tracer::IS_SUPPORTED && crate::linux::is_enabled()
}

/// Runs `engine` against traced processes until it finishes. No process of the run remains when
/// this function returns or panics.
///
/// # Errors
/// Returns an error if the system does not permit `ptrace`, if Swelkie or a node's program is built
/// for another architecture, if the run directory cannot be written, or if a hook fails.
pub fn run<'a>(
    engine: &'a mut Engine,
    settings: &'a ProgramSettings,
    hooks: Hooks<'a, Engine>,
) -> Result<TracedReport, Error> {
    limits::reject_emulator()?;

    let mut driver = Driver::start(engine, settings, hooks)?;
    driver.event_loop()?;
    driver.shut_down()
}
