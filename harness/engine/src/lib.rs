//! The sans-IO core of a test run: clients, network, faults, services and history.
//!
//! The [`Engine`] is a pure state machine that reads no clock and performs no I/O. A driver (live
//! or simulated) owns the nodes. It passes each event to the engine as an [`Input`], together with
//! the current time, and executes the [`Output`]s that the engine produces.
//!
//! # Driver contract
//! 1. Call [`Engine::handle`], starting with an [`Input::Deadline`] at time zero.
//! 2. Drain [`Engine::poll_output`]. Stop after [`Output::Finished`].
//! 3. Wait for the next event or until [`Engine::next_deadline`], then repeat. If no event
//!    occurred, pass [`Input::Deadline`]. A spurious deadline is harmless.
//!
//! ```text
//!   driver                                engine
//!     │ handle(0, Deadline)                 │
//!     │◄── Start n0, Start n1 ──────────────┤   at most `spawn_limit` nodes start at once
//!     │ handle(t, Started n0)               │
//!     │◄── Deliver init to n0 ──────────────┤
//!     │ handle(t, Line "init_ok")           │   … topology, operations, faults, recovery
//!     │◄── Kill n1, Start n1, Pause n2 … ───┤
//!     │◄── Finished ────────────────────────┤
//! ```
//!
//! # Examples
//! A minimal driver, whose nodes start instantly and never reply:
//!
//! ```
//! use std::collections::VecDeque;
//!
//! use swelkie_engine::{
//!     Config, Engine, Exit, ExitReport, FinishedRun, IncarnationId, Input, Output, ProcessInput,
//! };
//! use swelkie_protocol::Time;
//!
//! fn run(config: Config) -> FinishedRun {
//!     let mut engine = Engine::new(config);
//!     let mut now = Time::ZERO;
//!     let mut inputs = VecDeque::from([Input::Deadline]);
//!     while let Some(input) = inputs.pop_front() {
//!         engine.handle(now, input);
//!         while let Some(output) = engine.poll_output() {
//!             match output {
//!                 Output::Start { id, .. } => {
//!                     inputs.push_back(Input::Process(id, ProcessInput::Started));
//!                 }
//!                 Output::Kill { process, .. } => {
//!                     let id = IncarnationId { process, incarnation: 0 };
//!                     let report = Box::new(ExitReport::silent(Exit::Signal(9)));
//!                     inputs.push_back(Input::Process(id, ProcessInput::Exited(report)));
//!                 }
//!                 _ => {}
//!             }
//!         }
//!         if inputs.is_empty() && let Some(deadline) = engine.next_deadline() {
//!             now = deadline;
//!             inputs.push_back(Input::Deadline);
//!         }
//!     }
//!     engine.into_outcome()
//! }
//! ```
//!
//! # Main types
//! The [`Engine`] is made of *parts*, which each own their state and know nothing of the engine:
//!
//! ```text
//!   Engine
//!   ├── Operations      the clients and the workload, and the history of their operations
//!   ├── Cluster         the system under test, which the clients cannot change directly
//!   │   ├── Fleet       the state of every process: starting, up, paused, down or failed
//!   │   ├── Network     the messages in flight, and the faults on links
//!   │   ├── Transport   the TCP connections and UDP ports of simulated programs
//!   │   └── Nemesis     the fault schedule, which acts on the fleet and the network
//!   ├── Router          message ids, services such as lin-kv, and the detection of storms
//!   ├── Stages          the current stage, such as the main phase or the final reads
//!   └── Context         the journal and other shared records, and the pending effects
//! ```
//!
//! The methods of a part take the `Context` as an argument named `cx`. A part writes to the records
//! in it directly. For anything else, such as sending a message or killing a process, the part adds
//! an `Effect` to the context. When the part returns, the engine calls `Engine::settle`, which
//! applies the effects and then moves to the next [`Stage`] if the current one is complete.
//!
//! For example, when the nemesis kills n1, the `Fleet` marks n1 as dying and requests three
//! effects. The engine then sends [`Output::Kill`] to the driver, drops the messages that are
//! queued for n1, and has `Operations` complete the operations that were waiting for n1.
//!
//! # Terms
//! - An *incarnation* is one life of a process, from a start to the next exit.
//! - A *frontend* is a node to which clients send requests. In most tests, every node is one.
//! - A *member* is a node that belongs to the cluster. A *spare* is a node that may be added later.
//! - A *server* is a node that does not speak the JSON protocol, such as a real database. Its
//!   *adapter* is a separate process that translates the clients' requests for it.
//! - A node is *lost* if it is down for good, for example after a crash or a permanent kill.
//! - An *activation* is one start of a fault. A fault with a trigger can have several.
//! - The *progress phase* and its *probes* are defined in `clients/progress/mod.rs`.
//!
//! # Modules
//! | module | responsibility |
//! |---|---|
//! | `engine` | routes inputs, timers and messages to the parts, and moves between stages |
//! | `clients` | invokes operations, records the history, performs final reads and probes |
//! | `nemesis` | executes the fault schedule and evaluates its triggers |
//! | `lifecycle` | starts, initializes, pauses, kills and restarts processes |
//! | `messaging` | parses, addresses and counts messages |
//! | `sockets` | implements TCP and UDP between nodes |
//! | [`services`] | implements `lin-kv`, `seq-kv`, `lww-kv` and `lin-tso` |
//! | [`journal`] | formats operations and messages as JSON lines |
//! | [`storm`], `schema`, `violations` | detect message storms and protocol violations |
//! | `heavy_traffic` | finds out what the nodes are sending, and notices endless gossip |
//! | `heavy_logging` | notices logging that may slow down a simulation |
//! | `circumstances` | records circumstances that may excuse an anomaly |
//! | `quorum` | defines how many nodes a cluster needs in order to work |
//! | `diagnostics` | emits [`tracing`] events, which do not affect the run |
//! | `config`, `io`, `process`, `stage`, `outcome` | define the types that a driver passes in and receives |

#![forbid(unsafe_code)]

mod circumstances;
mod clients;
mod cluster;
mod config;
mod context;
mod diagnostics;
mod engine;
mod heavy_logging;
mod heavy_traffic;
mod io;
pub mod journal;
mod lifecycle;
mod messaging;
mod nemesis;
mod outcome;
mod process;
mod quorum;
mod schema;
pub mod services;
mod sockets;
mod stage;
pub mod storm;
mod violations;

pub use clients::{
    Hang, LastAnswer, LateConvergence, ProgressRecord, StuckMember, TimedOutRequest,
};
pub use config::{
    Config, EngineOptions, Interface, JournalConfig, NetworkConfig, NodeConfig, Rate, Recovery,
    RecoveryKind,
};
pub use engine::{Engine, EventCount, MajorityObstacle, MajorityRecord, MajorityRound};
pub use heavy_logging::HeavyLogging;
pub use heavy_traffic::{BusyLink, HeavyTraffic};
pub use io::{Exit, ExitReport, Input, Observation, Output, ProcessInput};
pub use journal::{Journal, Omitted};
pub use lifecycle::{
    Breakdown, DeliveredMessage, Membership, NodeExit, ThreadDeath, WriteOff, listed_actions,
};
pub use messaging::{
    Directory, DropReason, Traffic, UndeliveredLog, UndeliveredMessages, UndeliveredReason, Volume,
};
pub use nemesis::{Answer, FaultNote, FaultRecord, MessageTypes, NoEffectReason, UnfiredFault};
pub use outcome::{Downtime, FinishedRun, Progress, Suspension};
pub use process::{IncarnationId, ProcessId, ProcessKind};
pub use quorum::{Quorum, Redundancy};
pub use sockets::{ClosedPort, Destination, FailedAttempt, SocketUsage};
pub use stage::{EndReason, Milestones, Stage};
pub use swelkie_checkers::Crash;
pub use swelkie_checkers::node_assertions::{
    MARKERS as ASSERTION_MARKERS, is_passing_report as is_passing_assertion,
};
pub use swelkie_checkers::races::{DataRace, MemoryAccess, SourceLine};
pub use violations::{
    LoggedPanic, UnreadInput, UnreadReply, Violation, ViolationKind, ViolationLog,
};
