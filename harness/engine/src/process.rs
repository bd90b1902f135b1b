//! The types that identify a process and its incarnations, and say what part it plays in a run.

use std::ops::{Index, IndexMut};

use serde::{Deserialize, Serialize};

/// The number of a process within its run, which all of its incarnations share.
///
/// The processes of the nodes come first and in order, followed by adapters and client programs.
/// [`Directory::processes`](crate::Directory::processes) lists them. A `Vec` with one element per
/// process can be indexed by a `ProcessId`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ProcessId(pub usize);

impl ProcessId {
    /// Returns the process that runs on the node with this index.
    #[must_use]
    pub const fn of_node(node: usize) -> ProcessId {
        ProcessId(node)
    }

    /// Iterates over the ids of a run that has `count` processes.
    pub fn all(count: usize) -> impl DoubleEndedIterator<Item = ProcessId> + Clone + use<> {
        (0..count).map(ProcessId)
    }
}

impl<T> Index<ProcessId> for Vec<T> {
    type Output = T;

    fn index(&self, process: ProcessId) -> &T {
        &self[process.0]
    }
}

impl<T> IndexMut<ProcessId> for Vec<T> {
    fn index_mut(&mut self, process: ProcessId) -> &mut T {
        &mut self[process.0]
    }
}

/// One life of a process, from its start to its exit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct IncarnationId {
    /// The process.
    pub process: ProcessId,
    /// The number of earlier starts of the process.
    pub incarnation: u32,
}

/// The part that a process plays. All kinds have the same life cycle, and differ only in this:
///
/// | kind | answers `init` | process faults reach it | if it fails |
/// |---|---|---|---|
/// | `Node` | yes | yes | the node has failed |
/// | `Server` | no | yes | the node has failed |
/// | `Adapter` | yes | no | the run ends without blaming a node |
/// | `Client` | yes | no | likewise, but it may exit with status 0 |
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProcessKind {
    /// The program of the node with this index, which speaks the protocol itself.
    Node(usize),
    /// The program of the node with this index, which does not speak the protocol. All of its
    /// output is treated as its log.
    Server(usize),
    /// The program that speaks the protocol on behalf of the server with this index, and passes
    /// requests on to it. It has its own address in the simulated network, apart from the server's.
    Adapter(usize),
    /// The client program in this slot.
    Client(usize),
}

impl ProcessKind {
    /// Returns the index of the node that the process runs on, if it is under test.
    #[must_use]
    pub fn node(self) -> Option<usize> {
        match self {
            ProcessKind::Node(node) | ProcessKind::Server(node) => Some(node),
            ProcessKind::Adapter(_) | ProcessKind::Client(_) => None,
        }
    }

    /// Returns the index of the node whose messages the process reads and writes.
    #[must_use]
    pub fn speaks_for(self) -> Option<usize> {
        match self {
            ProcessKind::Node(node) | ProcessKind::Adapter(node) => Some(node),
            ProcessKind::Server(_) | ProcessKind::Client(_) => None,
        }
    }

    /// Returns `true` if the process reads messages from stdin, and writes them to stdout.
    #[must_use]
    pub fn speaks_protocol(self) -> bool {
        !matches!(self, ProcessKind::Server(_))
    }
}
