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
//! use swelkie_engine::{Config, Engine, Exit, FinishedRun, Input, Output};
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
//!                 Output::Start { node, incarnation, .. } => {
//!                     inputs.push_back(Input::Started { node, incarnation });
//!                 }
//!                 Output::Kill { node, .. } => inputs.push_back(Input::Exited {
//!                     node,
//!                     incarnation: 0,
//!                     exit: Exit::Signal(9),
//!                     stderr_tail: String::new(),
//!                 }),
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
//! # Modules
//! | module | responsibility |
//! |---|---|
//! | `clients` | invokes operations, records the history, performs final reads and probes |
//! | `diagnostics` | emits [`tracing`] events, which do not affect the run |
//! | `nemesis` | executes the fault schedule and evaluates its triggers |
//! | `lifecycle` | starts, initializes, pauses and kills nodes |
//! | `logs` | passes the assertions in the nodes' logs to their checker |
//! | `messaging` | parses, routes and counts messages |
//! | [`services`] | implements `lin-kv`, `seq-kv`, `lww-kv` and `lin-tso` |
//! | `journal` | formats operations and messages as JSON lines |
//! | [`storm`], `violations` | detect message storms and record protocol violations |
//! | `config`, `io`, `outcome` | define the types that a driver passes in and receives |

mod clients;
mod config;
mod diagnostics;
mod io;
pub mod journal;
mod lifecycle;
mod logs;
mod messaging;
mod nemesis;
mod outcome;
pub mod services;
pub mod storm;
mod violations;

use std::collections::{BTreeMap, VecDeque};

use swelkie_checkers::node_assertions::NodeAssertions;
use swelkie_checkers::{History, NodeRecord};
use swelkie_faults::Participants;
use swelkie_network::{NetworkSettings, Packet};
use swelkie_protocol::units::short_size;
use swelkie_protocol::{Body, NodeId, Rng, Time};

use clients::{ClientPrograms, Clients, PeerMonitor, ProgressPhase, RecoveryState};
use lifecycle::{ControlClient, Fleet};
use nemesis::{Nemesis, Selections};
use storm::StormDetector;

pub use clients::{Excuse, LateConvergence, ProgressRecord};
pub use config::{Config, EngineOptions, JournalConfig, NetworkConfig, Rate, Recovery};
pub use io::{Exit, Input, Output};
pub use journal::{Journal, Omitted};
pub use messaging::{Directory, DropReason, Traffic, Volume};
pub use nemesis::{FaultNote, FaultRecord, MessageTypes, NoEffectReason, UnfiredFault};
pub use outcome::{EndReason, FinishedRun, Milestones, Progress, Suspension};
pub use swelkie_checkers::node_assertions::MARKER as ASSERTION_MARKER;
pub use violations::{Violation, ViolationKind, ViolationLog};

/// The network, whose link faults consult the nemesis about each message.
type Network = swelkie_network::Network<Payload, Selections>;

/// The contents of a network packet.
#[derive(Clone, Debug)]
pub(crate) struct Payload {
    body: Body,
    /// The `src` that the message states, if it differs from the actual sender.
    claimed_src: Option<Box<NodeId>>,
}

/// The current stage of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    /// Nodes are being spawned and initialized.
    Starting,
    /// The main phase: clients invoke operations and faults are injected.
    Operating,
    /// The time limit has passed and faults are healed. Operations in flight are completing.
    Draining,
    /// Clients are performing rounds of final reads.
    Recovering,
    /// The progress phase: clients retry the basic operations until they succeed.
    Probing,
    /// The run has ended.
    Finished,
}

impl Stage {
    fn name(self) -> &'static str {
        match self {
            Stage::Starting => "starting",
            Stage::Operating => "running",
            Stage::Draining => "draining",
            Stage::Recovering => "recovering",
            Stage::Probing => "probing",
            Stage::Finished => "done",
        }
    }
}

/// The state machine of one run. See the [crate documentation](crate) for how to drive it.
pub struct Engine {
    config: Config,
    directory: Directory,
    network: Network,
    fleet: Fleet,
    control: ControlClient,
    clients: Clients,
    programs: ClientPrograms,
    nemesis: Nemesis,
    recovery: RecoveryState,
    progress: Option<ProgressPhase>,
    history: History,
    /// Number of operations that completed as `ok`, `fail` and `info`.
    completed: [u64; 3],
    journal: Journal,
    traffic: Traffic,
    /// The message storm detector, for workloads that propagate values.
    storm: Option<StormDetector>,
    /// A monitor for each node that has not replied to a client since a request timed out.
    monitors: BTreeMap<usize, PeerMonitor>,
    violations: ViolationLog,
    assertions: NodeAssertions,
    outputs: VecDeque<Output>,
    stage: Stage,
    milestones: Milestones,
    suspensions: Vec<Suspension>,
    end_reason: Option<EndReason>,
    workload_rng: Rng,
    arrivals_rng: Rng,
    services_rng: Rng,
    next_operation: Time,
    /// The last time at which no client was ready to invoke an operation.
    clients_busy_at: Time,
    next_message_id: u64,
}

impl Engine {
    /// Creates an engine at time zero. Pass it an [`Input::Deadline`] to start the run.
    #[must_use]
    pub fn new(config: Config) -> Engine {
        let services: Vec<&str> = config
            .services
            .iter()
            .map(|service| service.name())
            .collect();
        let mut directory = Directory::new(&config.nodes, &services);
        let layout = directory.layout();
        let settings = NetworkSettings {
            layout,
            latency: config.network.latency,
            client_latency: config.network.client_latency,
        };
        let seed = config.seed;
        let mut network =
            Network::with_filter(settings, seed.child("network"), Selections::default());
        let cluster = Participants {
            nodes: config.nodes.clone(),
            services: services.iter().map(|&name| name.into()).collect(),
            time_limit: config.time_limit,
        };
        let mut nemesis = Nemesis::new(&config.schedule, cluster);
        nemesis.apply_permanent(&config.network.permanent_faults, &mut network);
        let nodes = config.nodes.iter().map(|name| NodeRecord {
            name: name.to_string(),
            checked: true,
            last_served: 0,
        });
        let history = History {
            nodes: nodes.collect(),
            ..History::default()
        };
        let control = ControlClient::new(&mut directory);
        Engine {
            clients: Clients::new(config.concurrency, config.nodes.len(), &mut directory),
            programs: match config.client_programs {
                true => ClientPrograms::new(config.concurrency),
                false => ClientPrograms::default(),
            },
            fleet: Fleet::new(config.nodes.len(), config.options.spawn_limit),
            recovery: RecoveryState::default(),
            progress: None,
            journal: Journal::new(config.journal),
            traffic: Traffic::new(layout),
            storm: (config.workload.propagates())
                .then(|| StormDetector::new(config.options.storm_limit, layout.nodes)),
            monitors: BTreeMap::new(),
            violations: ViolationLog::default(),
            assertions: NodeAssertions::default(),
            outputs: VecDeque::new(),
            stage: Stage::Starting,
            milestones: Milestones::default(),
            suspensions: Vec::new(),
            completed: [0; 3],
            end_reason: None,
            workload_rng: seed.fork("workload"),
            arrivals_rng: seed.fork("arrivals"),
            services_rng: seed.fork("services"),
            next_operation: Time::MAX,
            clients_busy_at: Time::ZERO,
            next_message_id: 0,
            config,
            directory,
            network,
            control,
            nemesis,
            history,
        }
    }

    /// Processes an event that occurred at `now`, and everything else that is due by then.
    ///
    /// `now` must not decrease until the run has ended. Later events are ignored, except that
    /// assertions and [`Input::DataStored`] still count.
    pub fn handle(&mut self, now: Time, input: Input) {
        if let Input::DataStored { node } = input {
            if node < self.config.nodes.len() {
                self.fleet.node_mut(node).has_stored_data = true;
            }
            return;
        }
        self.record_assertions(now, &input);
        if self.stage == Stage::Finished {
            return;
        }
        if self.operation_deadline() == Time::MAX {
            self.clients_busy_at = now;
        }
        self.log_process_event(now, &input);
        if let Some(slot) = self.program_slot(&input) {
            return self.handle_program_event(now, slot, input);
        }
        match input {
            Input::Log {
                node,
                incarnation,
                line,
            } if self.needs_all_logs() && self.fleet.is_current(node, incarnation) => {
                self.observe_log(now, node, &line);
            }
            // Assertions only observe a run, so they must not change the order of its events.
            Input::Log { .. } | Input::AntithesisRecord { .. } | Input::AssertionsLost { .. } => {
                return;
            }
            Input::Message { node, dest, body } => {
                self.accept(now, node, None, dest.as_str(), body);
            }
            Input::Line {
                node,
                incarnation,
                line,
            } if self.fleet.is_current(node, incarnation) => self.handle_line(now, node, &line),
            Input::Line { .. } | Input::Deadline => {}
            Input::Suspended { duration } => self.suspensions.push(Suspension {
                time: now,
                duration,
            }),
            Input::Overload { description } => {
                let description = format!("{description}; {}", self.describe_busiest_links());
                self.finish(now, EndReason::Overload { description });
            }
            Input::Runaway { description, .. } => {
                self.finish(now, EndReason::Overload { description })
            }
            Input::SimulatorLimit { node, reason } => {
                self.finish(now, EndReason::SimulatorLimit { node, reason });
            }
            Input::CrashPoint { node, point, file } => {
                self.observe_crash_point(now, node, point, &file);
            }
            Input::ChangesUndone { node, undone } => self.note_undone(node, &undone),
            Input::NeverIdle => {
                if let Some(storm) = self.storm.as_ref().and_then(StormDetector::ongoing_storm) {
                    let storm = storm.clone();
                    self.finish(now, EndReason::Storm(storm));
                }
            }
            Input::ReaperExited { exit } => self.finish(now, EndReason::ReaperExited { exit }),
            Input::Interrupt { signal } => self.finish(now, EndReason::Interrupted { signal }),
            other => self.handle_node_event(now, other),
        }
        self.advance(now);
    }

    /// Returns the next command for the driver. Drain all commands before waiting.
    pub fn poll_output(&mut self) -> Option<Output> {
        self.outputs.pop_front()
    }

    /// Returns the time by which [`Engine::handle`] must be called again, or `None` if the engine
    /// is finished or is only waiting for nodes.
    #[must_use]
    pub fn next_deadline(&mut self) -> Option<Time> {
        if self.stage == Stage::Finished {
            return None;
        }
        let network = self.network.next_deadline().unwrap_or(Time::MAX);
        let earliest = network.min(self.timer_deadline());
        (earliest < Time::MAX).then_some(earliest)
    }

    /// Returns the total size of the message bodies that are in flight, or queued for a node that
    /// is paused or starting.
    #[must_use]
    pub fn in_flight_bytes(&self) -> u64 {
        self.network.in_flight().bytes + self.fleet.queued_bytes()
    }

    /// Returns `true` if the run has ended.
    #[must_use]
    pub fn is_finished(&self) -> bool {
        self.stage == Stage::Finished
    }

    /// Returns the time at which the run ended, or zero if it is still running.
    #[must_use]
    pub fn end_time(&self) -> Time {
        self.milestones.end
    }

    /// Returns the journal, from which the driver takes the lines to write.
    pub fn journal(&mut self) -> &mut Journal {
        &mut self.journal
    }

    /// Returns the names of the network endpoints.
    #[must_use]
    pub fn directory(&self) -> &Directory {
        &self.directory
    }

    /// Processes everything that is due by `now`, in deadline order. Ties are broken in the order
    /// faults, timeouts, operations, messages.
    fn advance(&mut self, now: Time) {
        while self.stage != Stage::Finished {
            self.expire_counted_faults(now);
            let timer = self.timer_deadline();
            match self.network.next_deadline() {
                Some(due) if due <= now && due < timer => {
                    if let Some(arrival) = self.network.poll(now) {
                        self.arrive(now, arrival);
                    }
                }
                _ if timer <= now => self.fire_timer(now, timer),
                _ => break,
            }
        }
    }

    /// Returns the earliest deadline other than a message delivery, or [`Time::MAX`] if none.
    fn timer_deadline(&mut self) -> Time {
        let faults = self.nemesis.next_deadline();
        let timeout = self.clients.next_timeout().unwrap_or(Time::MAX);
        let startup = self.control.next_deadline().unwrap_or(Time::MAX);
        let stage = match self.stage {
            Stage::Starting if !self.fleet.has_started() => Time::ZERO,
            Stage::Starting => self.programs.init_deadline(),
            Stage::Draining | Stage::Finished => Time::MAX,
            Stage::Operating => self.milestones.limit.min(self.operation_deadline()),
            Stage::Recovering if self.programs.is_enabled() => self.final_phase_deadline(),
            Stage::Recovering => self.recovery.next_deadline(),
            Stage::Probing => self
                .progress
                .as_ref()
                .map_or(Time::MAX, ProgressPhase::next_deadline),
        };
        faults.min(timeout).min(startup).min(stage)
    }

    /// Handles one timer that was due at `deadline`.
    fn fire_timer(&mut self, now: Time, deadline: Time) {
        if self.nemesis.next_deadline() == deadline {
            self.step_fault(now);
        } else if self.control.next_deadline() == Some(deadline) {
            self.handle_startup_timeout(now);
        } else if let Some(slot) = self.clients.poll_timeout(deadline) {
            self.time_out_operation(now, slot);
        } else {
            match self.stage {
                Stage::Starting if !self.fleet.has_started() => self.start_nodes(),
                Stage::Starting => self.handle_program_init_timeout(),
                Stage::Operating if self.milestones.limit <= deadline => self.heal(now),
                Stage::Operating => self.invoke_next(now),
                Stage::Recovering if self.programs.is_enabled() => {
                    self.step_final_phase(now, deadline)
                }
                Stage::Recovering => self.recovery_round(now),
                Stage::Probing => self.attempt_probe(now),
                Stage::Draining | Stage::Finished => {}
            }
        }
        self.update_stage(now);
    }

    fn enter_stage(&mut self, now: Time, stage: Stage) {
        tracing::info!(at = %now, phase = stage.name(), "phase started");
        self.stage = stage;
    }

    /// Moves to the next stage if the current one is complete.
    fn update_stage(&mut self, now: Time) {
        match self.stage {
            Stage::Starting => {
                self.maybe_start_operations(now);
                self.maybe_abort_startup(now);
            }
            Stage::Draining if self.clients.is_idle() && self.fleet.is_settled() => {
                self.start_recovery(now);
            }
            Stage::Recovering if self.programs.is_enabled() => self.maybe_finish_final_phase(now),
            Stage::Recovering => self.maybe_finish_round(now),
            Stage::Probing => self.maybe_finish_attempt(now),
            _ => {}
        }
        let operating = !matches!(self.stage, Stage::Starting | Stage::Finished);
        if operating && self.fleet.all_crashed() {
            self.finish(now, EndReason::AllCrashed);
        }
    }

    /// Describes the links that carried the most data, to explain an overload.
    fn describe_busiest_links(&self) -> String {
        let name = |endpoint| self.directory.name(endpoint);
        let links = self.traffic.busiest_links(3);
        let links = links.iter().map(|(src, dest, volume)| {
            let size = short_size(volume.bytes);
            format!(
                "{} to {}: {} messages, {size}",
                name(*src),
                name(*dest),
                volume.messages
            )
        });
        format!("busiest links: {}", links.collect::<Vec<_>>().join("; "))
    }

    /// Returns the number of messages that are in flight, or queued for a node that is paused or
    /// starting.
    fn messages_in_flight(&self) -> u64 {
        self.network.in_flight().messages + self.fleet.queued_messages()
    }

    /// Returns `true` if the final reads are done and nothing may change their verdict.
    fn is_final_state_fixed(&self) -> bool {
        self.stage == Stage::Probing && self.config.workload.has_final_state()
    }

    /// Records which of the nodes that ignore their clients still respond to their peers.
    fn record_responsiveness(&mut self, now: Time) {
        let timeout = (self.config.recovery.timeout / 2).max(self.config.rpc_timeout);
        self.monitors
            .retain(|_, monitor| monitor.is_responsive(now, timeout));
        self.history.responsive_to_peers = self.monitors.keys().copied().collect();
    }

    /// Ends the run, unless it has already ended.
    fn finish(&mut self, now: Time, reason: EndReason) {
        if self.stage == Stage::Finished {
            return;
        }
        let reason = match (reason, self.ongoing_storm()) {
            (EndReason::Complete, Some(storm)) if self.stage != Stage::Probing => {
                EndReason::Storm(storm.clone())
            }
            (reason, _) => reason,
        };
        self.report_partial_lines(now);
        if !self.is_final_state_fixed() {
            self.record_responsiveness(now);
        }
        self.enter_stage(now, Stage::Finished);
        self.milestones.end = now;
        self.end_reason = Some(reason);
        self.outputs.push_back(Output::Finished);
    }
}
