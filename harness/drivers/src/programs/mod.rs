//! What live and traced runs share: how a node's program is started, where it lives, what lines it
//! reads and writes.

mod command;
mod home;
mod last_words;
mod lines;
mod panics;
mod stderr;
mod wire;

use std::io;
use std::path::{Path, PathBuf};

use swelkie_protocol::{NodeId, Seed, Time};

use crate::trace::Trace;

pub(crate) use command::Places;
pub use command::{
    DATA, NodeCommand, ProgramError, SEED, SHARED, node_seed, resolve_argument, resolve_program,
    resolve_wrapped,
};
pub(crate) use home::{Home, make_data_dir, open_homes};
pub(crate) use lines::{Fragment, LineReader};
pub(crate) use wire::push_line;

/// One node of a run.
#[derive(Clone, Debug)]
pub struct NodeSettings {
    /// Its name on the wire.
    pub name: NodeId,
    /// What to start.
    pub command: NodeCommand,
}

/// What a run of programs needs to know.
#[derive(Clone, Debug)]
pub struct ProgramSettings {
    /// The nodes; an index into this is the `node` of inputs and outputs.
    pub nodes: Vec<NodeSettings>,
    /// The run's directory; `nodes/<name>.stderr.log`, `nodes/<name>/data` and
    /// `shared` (emptied) go below it.
    pub run_dir: PathBuf,
    /// Whether that directory goes with the last process of the run, even if this
    /// process is killed. Nodes' stderr is not logged to it.
    pub temporary: bool,
    /// What built-in nodes record of themselves.
    pub trace: Option<Trace>,
    /// Whether traced programs are stopped at random moments, to find races.
    pub explore: bool,
    /// Whether the calls of traced programs are kept, in `nodes/<name>.calls.log`.
    pub calls: bool,
    /// Whether the power of traced programs may fail: what they sync is kept then.
    pub power_fails: bool,
    /// The run's seed, from which each life of each node gets its own.
    pub seed: Seed,
    /// The longest line in bytes.
    pub line_limit: usize,
    /// A node for which more bytes than this wait slows those who write to it.
    pub backlog: u64,
    /// More bytes than this waiting in all end the run as an overload.
    pub queue_limit: u64,
}

impl ProgramSettings {
    /// Settings with the default limits: lines of 64 MiB, a backlog of 64 MiB per node,
    /// 1 GiB in all.
    #[must_use]
    pub fn new(
        nodes: Vec<NodeSettings>,
        run_dir: impl Into<PathBuf>,
        seed: Seed,
    ) -> ProgramSettings {
        ProgramSettings {
            nodes,
            run_dir: run_dir.into(),
            temporary: false,
            trace: None,
            explore: false,
            calls: false,
            power_fails: false,
            seed,
            line_limit: 64 << 20,
            backlog: 64 << 20,
            queue_limit: 1 << 30,
        }
    }
}

/// Called with a node's index and a line.
pub type StderrHook<'a> = dyn FnMut(usize, &[u8]) + 'a;

/// What the caller does while the run goes.
pub struct Hooks<'a, C> {
    /// Called at least every 100 ms and once at the end: flush the journal, show progress,
    /// tell the core to end. An error ends the run.
    pub tick: &'a mut dyn FnMut(&mut C, Time) -> io::Result<()>,
    /// Called with every line a node writes to stderr, newline not included.
    pub stderr: Option<&'a mut StderrHook<'a>>,
}

/// Why a run could not go on: our failure or the machine's, never a node's.
#[derive(Debug, thiserror::Error)]
#[error("{doing}: {source}")]
pub struct Error {
    doing: String,
    source: io::Error,
}

impl Error {
    pub(crate) fn new(doing: impl Into<String>, source: io::Error) -> Error {
        let doing = doing.into();
        Error { doing, source }
    }

    pub(crate) fn at(doing: &str, path: &Path, source: io::Error) -> Error {
        Error::new(format!("{doing} {}", path.display()), source)
    }
}
