//! The [`Engine`]: its interface to the driver, and its event loop.
//!
//! The engine only connects its parts. [`routing`] carries messages between them, [`segments`] does
//! the same for sockets, [`disk`] passes on the events of simulated disks, and [`stages`] decides
//! which part runs the clients.

mod disk;
mod events;
mod routing;
mod segments;
mod stages;

use std::collections::{BTreeMap, VecDeque};

use swelkie_checkers::node_assertions::{LineKind, NodeAssertions, Origin};
use swelkie_faults::Participants;
use swelkie_network::NetworkSettings;
use swelkie_protocol::{NodeId, Time};

use crate::clients::{ClientPrograms, Operations, Pacer, ProgramConfig, Script};
use crate::cluster::Cluster;
use crate::config::{Config, Interface};
use crate::context::{Context, Effect};
use crate::diagnostics;
use crate::io::{Input, Output};
use crate::journal::{Activity, Journal};
use crate::lifecycle::{Fleet, Membership, stdio};
use crate::messaging::{Directory, Process};
use crate::nemesis::{DiskPoint, Nemesis, Network, Selections};
use crate::outcome::{Downtime, Progress, Suspension};
use crate::sockets::{SocketUsage, Transport};
use crate::stage::{EndReason, Stage};
use routing::Router;
use stages::Stages;

pub use events::EventCount;

/// The state machine of one run. See the [crate documentation](crate) for how to drive it.
pub struct Engine {
    cx: Context,
    cluster: Cluster,
    router: Router,
    operations: Operations,
    pacer: Pacer,
    /// `None` unless the schedule lists the operations.
    script: Option<Script>,
    /// `None` if the workload generates the operations.
    programs: Option<ClientPrograms>,
    stages: Stages,
    assertions: NodeAssertions,
    socket_usage: SocketUsage,
    suspensions: Vec<Suspension>,
    /// The nodes and client programs that the simulator has throttled, each with the last such time.
    throttled: BTreeMap<usize, Time>,
    downtimes: Vec<Downtime>,
    events: EventCount,
    max_events: Option<u64>,
    outputs: VecDeque<Output>,
}

impl Engine {
    /// Creates an engine at time zero. Pass it an [`Input::Deadline`] to start the run.
    #[must_use]
    pub fn new(mut config: Config) -> Engine {
        let services: Vec<&str> = config.services.iter().map(|each| each.name()).collect();
        let mut directory = Directory::new(&config.nodes, &services);
        if config.options.interface == Interface::Adapters {
            directory.add_adapters();
        }
        let cluster = new_cluster(&config, &directory, &services);
        let mut cx = Context::new(directory, Journal::new(config.journal));

        let router = Router::new(&mut config);
        let pacer = Pacer::new(config.rate, config.seed.fork("arrivals"));
        let script = Script::new(&config.schedule.operations);
        let stages = Stages::new(&config);
        let max_events = config.options.max_events;
        let program_config = ProgramConfig::new(&config);
        let operations = Operations::new(config, &cluster, &mut cx);
        let programs =
            program_config.map(|config| ClientPrograms::new(config, operations.slots(), &cx));

        Engine {
            cx,
            cluster,
            router,
            operations,
            pacer,
            script,
            programs,
            stages,
            assertions: NodeAssertions::default(),
            socket_usage: SocketUsage::default(),
            suspensions: Vec::new(),
            throttled: BTreeMap::new(),
            downtimes: Vec::new(),
            events: EventCount::default(),
            max_events,
            outputs: VecDeque::new(),
        }
    }

    /// Processes an event that occurred at `now`, and everything else that is due by then.
    ///
    /// `now` must not decrease until the run has ended. Later events are ignored, except that
    /// assertions and [`Input::DataStored`] still count.
    pub fn handle(&mut self, now: Time, input: Input) {
        self.record_observation(now, &input);
        if self.is_finished() {
            return;
        }

        // The pacer must not make up for time in which no client could invoke an operation.
        let are_all_clients_busy = self.invocation_deadline() == Time::MAX;
        if are_all_clients_busy {
            self.pacer.note_busy(now);
        }

        // Logs and assertions must not change the order of events, so they do not advance the run.
        if self.is_only_observation(&input) {
            return;
        }

        self.dispatch(now, input);
        self.advance(now);
        self.count_events(now, 1);
    }

    /// Passes an event to the adapter, the client program or the part of the engine that it concerns.
    fn dispatch(&mut self, now: Time, input: Input) {
        if input.is_start_or_exit()
            && let Some(process) = input.process()
        {
            diagnostics::log_process_event(now, self.process_name(process), &input);
            self.record_start_or_exit(now, &input);
        }

        match input
            .process()
            .map(|index| self.cx.directory.process(index))
        {
            None | Some(Process::Node(_)) => self.on_input(now, input),
            Some(Process::Adapter(node)) => {
                match input {
                    Input::Line { line, .. } => self.on_line(now, node, &line),
                    _ => self
                        .cluster
                        .fleet
                        .on_adapter_event(now, node, input, &mut self.cx),
                }
                self.settle(now);
            }
            Some(Process::Program(slot)) => {
                if let Some(programs) = &mut self.programs {
                    programs.on_input(now, slot, input, self.operations.slots(), &mut self.cx);
                }
                self.settle(now);
            }
        }
    }

    /// Records what a process reports about itself, whichever incarnation or stage it is from.
    fn record_observation(&mut self, now: Time, input: &Input) {
        match *input {
            Input::Log {
                node,
                incarnation,
                ref line,
            } => {
                let origin = self.origin(now, node, incarnation);
                let kind = self.assertions.record(&origin, line);
                self.cx.journal.record_log(node, &origin, line, kind);
            }
            Input::AntithesisRecord {
                node,
                incarnation,
                ref line,
            } => {
                let origin = self.origin(now, node, incarnation);
                let kind = self.assertions.record(&origin, line);
                // The other records of an SDK are for the Antithesis platform.
                if kind != LineKind::Log {
                    self.cx.journal.record_log(node, &origin, line, kind);
                }
            }
            Input::AssertionsLost {
                node,
                incarnation,
                ref reason,
            } => {
                let origin = self.origin(now, node, incarnation);
                self.assertions.record_loss(&origin, reason);
            }
            Input::ThreadDied {
                node,
                incarnation,
                ref report,
            } if node < self.cluster.fleet.len() && !self.is_finished() => {
                self.cluster
                    .fleet
                    .on_thread_death(now, node, incarnation, report);
            }
            Input::DiskCall {
                node,
                incarnation,
                ref call,
            } => {
                let origin = self.origin(now, node, incarnation);
                self.cx
                    .journal
                    .record_limited(node, &origin, || Activity::Disk(call.clone()));
            }
            // Client programs are numbered after the nodes, and their data does not matter.
            Input::DataStored { node } if node < self.cluster.fleet.len() => {
                self.cluster.fleet.note_stored_data(node);
            }
            _ => {}
        }
    }

    fn record_start_or_exit(&mut self, now: Time, input: &Input) {
        let activity = match *input {
            Input::Started { .. } => Activity::Start,
            Input::Exited { exit, .. } => Activity::Exit { status: exit },
            _ => return,
        };
        if let Some((process, incarnation)) = input.incarnation() {
            let origin = self.origin(now, process, incarnation);
            self.cx.journal.record_activity(&origin, activity);
        }
    }

    fn origin(&self, time: Time, process: usize, incarnation: u32) -> Origin {
        Origin {
            node: self.process_name(process).clone(),
            incarnation,
            time,
        }
    }

    /// Returns the id of a node, an adapter or a client program.
    fn process_name(&self, process: usize) -> &NodeId {
        let directory = &self.cx.directory;
        directory.name(match directory.process(process) {
            Process::Node(_) | Process::Adapter(_) => directory.host_endpoint(process),
            Process::Program(slot) => self.operations.slots().get(slot).client,
        })
    }

    /// Returns `true` if `input` has no effect beyond [`Engine::record_observation`].
    fn is_only_observation(&self, input: &Input) -> bool {
        match *input {
            // The logs of current nodes can trigger faults. Those of client programs cannot.
            Input::Log {
                node, incarnation, ..
            } => {
                let fleet = &self.cluster.fleet;
                let is_current_node = node < fleet.len() && fleet.is_current(node, incarnation);
                !(is_current_node && self.cluster.nemesis.interests().logs)
            }
            Input::AntithesisRecord { .. }
            | Input::AssertionsLost { .. }
            | Input::ThreadDied { .. }
            | Input::DiskCall { .. }
            | Input::DataStored { .. } => true,
            _ => false,
        }
    }

    /// Handles an event that is not about an adapter or a client program.
    fn on_input(&mut self, now: Time, input: Input) {
        match input {
            Input::Message { node, dest, body } => self.on_message(now, node, dest.as_str(), body),
            Input::Line {
                node,
                incarnation,
                line,
            } => {
                if self.cluster.fleet.is_current(node, incarnation) {
                    self.on_line(now, node, &line);
                }
            }
            Input::Log { node, line, .. } => self.cluster.observe_log(now, node, &line, &self.cx),
            Input::Socket {
                node,
                incarnation,
                command,
            } => self.on_socket_command(now, node, incarnation, command),
            Input::CrashPoint {
                node,
                point: kind,
                phase,
                ref file,
            } => self.on_crash_point(now, node, DiskPoint { kind, phase, file }),
            Input::DiskCallFailed { node, fault, call } => {
                self.on_failed_disk_call(now, node, fault, call);
            }
            Input::FailedWritesLost { node, fault, loss } => {
                self.cluster.nemesis.note_lost_writes(fault, node, loss);
            }
            Input::ChangesUndone { node, undone } => {
                self.cluster.nemesis.note_undone(node, &undone);
            }
            Input::Suspended { duration } => {
                diagnostics::log_suspension(now, duration);
                self.cluster.last_suspension = Some(now);
                self.suspensions.push(Suspension {
                    time: now,
                    duration,
                });
            }
            Input::Started { .. }
            | Input::SpawnFailed { .. }
            | Input::DiscardedLine { .. }
            | Input::PartialLine { .. }
            | Input::StdoutClosed { .. }
            | Input::StdinClosed { .. }
            | Input::Exited { .. } => {
                self.on_process_event(now, input);
                self.settle(now);
            }
            Input::Overload { .. }
            | Input::Runaway { .. }
            | Input::SimulatorLimit { .. }
            | Input::NeverIdle { .. }
            | Input::ReaperExited { .. }
            | Input::Interrupt { .. } => {
                if let Input::NeverIdle {
                    node,
                    is_throttled: true,
                } = input
                {
                    self.throttled.insert(node, now);
                }
                if let Some(reason) = self.end_reason_for(input) {
                    self.finish(now, reason);
                }
            }
            Input::Deadline
            | Input::AntithesisRecord { .. }
            | Input::AssertionsLost { .. }
            | Input::ThreadDied { .. }
            | Input::DiskCall { .. }
            | Input::DataStored { .. } => {}
        }
    }

    /// Passes an event about a node's process to the fleet, unless the process has been replaced.
    fn on_process_event(&mut self, now: Time, input: Input) {
        let fleet = &mut self.cluster.fleet;
        let cx = &mut self.cx;
        let Some((node, incarnation)) = input.incarnation() else {
            return;
        };

        match input {
            // The latest incarnation is no longer current once it is marked as crashed, but its
            // exit is still needed for its stderr.
            Input::Exited {
                exit,
                stderr_tail,
                crash,
                ..
            } if incarnation == fleet.incarnation(node) => {
                fleet.on_exit(now, node, exit, &stderr_tail, cx);
                cx.violations.identify_crash(node, crash);
                self.cluster.transport.on_exit(now, node);
                self.drain_transport(now);
            }
            _ if !fleet.is_current(node, incarnation) => {}
            Input::Started { .. } => fleet.on_started(now, node, cx),
            Input::SpawnFailed { error, .. } => fleet.on_spawn_failed(now, node, &error, cx),
            Input::PartialLine { prefix, len, .. } => {
                fleet.on_partial_line(now, node, &prefix, len);
            }
            Input::DiscardedLine {
                prefix,
                len,
                too_long: true,
                ..
            } => {
                self.cluster.last_long_line = Some((now, node));
                stdio::report_long_line(now, node, &prefix, len, cx);
            }
            // A server, or a node with a reason to exit, need not keep its streams in good order.
            Input::DiscardedLine { .. }
            | Input::StdoutClosed { .. }
            | Input::StdinClosed { .. }
                if fleet.has_servers() || fleet.may_exit(now, node) => {}
            Input::DiscardedLine { prefix, len, .. } => {
                stdio::report_truncated_line(now, node, &prefix, len, cx);
            }
            Input::StdoutClosed { .. } => stdio::report_stdout_closed(now, node, cx),
            Input::StdinClosed { .. } => fleet.on_stdin_closed(now, node, cx),
            _ => {}
        }
    }

    /// Returns the reason for which `input` ends the run, if it does.
    fn end_reason_for(&self, input: Input) -> Option<EndReason> {
        match input {
            Input::Overload { description } => {
                let links = self.cx.traffic.describe_busiest_links(&self.cx.directory);
                let description = format!("{description}; {links}");
                Some(EndReason::Overload { description })
            }
            Input::Runaway { description, .. } => Some(EndReason::Overload { description }),
            Input::SimulatorLimit {
                node,
                reason,
                stderr_tail,
            } => Some(EndReason::SimulatorLimit {
                node,
                reason,
                stderr_tail,
            }),
            // A node that is never idle may be healthy, so this ends the run only in a storm.
            Input::NeverIdle { .. } => {
                let storm = self.router.storm_detector()?.ongoing_storm()?;
                Some(EndReason::Storm(storm.clone()))
            }
            Input::ReaperExited { exit } => Some(EndReason::ReaperExited { exit }),
            Input::Interrupt { signal } => Some(EndReason::Interrupted { signal }),
            _ => None,
        }
    }

    /// Applies the effects that a part has just requested, and then moves to the next stage if the
    /// current one is complete.
    fn settle(&mut self, now: Time) {
        self.apply_effects(now);
        self.update_stage(now);
    }

    /// Applies the effects that a part has just requested. The effects of each one are applied
    /// before the next one.
    fn apply_effects(&mut self, now: Time) {
        for effect in self.cx.take_effects() {
            match effect {
                Effect::Output(output) => {
                    self.track_power(&output);
                    self.outputs.push_back(output);
                }
                Effect::Send { src, dest, payload } => self.send(now, src, dest, payload),
                Effect::Finish(reason) => self.finish(now, reason),
                Effect::DeliverQueued { node } => self.deliver_queued(now, node),
                Effect::DropQueued { node } => self.drop_queued(now, node),
                Effect::AbandonOperations {
                    node,
                    awaits_replies,
                } => {
                    self.downtimes.push(Downtime {
                        node,
                        start: now,
                        end: Time::MAX,
                    });
                    self.operations
                        .abandon(now, node, awaits_replies, &self.cluster, &mut self.cx);
                    self.apply_effects(now);
                }
                Effect::NodeUp { node } => self.on_node_up(now, node),
                Effect::NodeLost { node } | Effect::MembershipChanged { node } => {
                    let is_checked = self.cluster.fleet.is_checked(node);
                    self.operations.set_checked(node, is_checked);
                }
                Effect::StartedPaused { node } => self.cluster.nemesis.note_paused(node),
                Effect::ResetConnections { activation } => self.reset_connections(now, activation),
                Effect::GaveUp { node, fault, exit } => self.on_gave_up(now, node, fault, exit),
            }
        }
    }

    fn on_node_up(&mut self, now: Time, node: usize) {
        self.operations.on_node_up(now, node);

        // A node that went down again while it was starting has several open downtimes.
        let latest_first = self.downtimes.iter_mut().rev();
        let own = latest_first.filter(|downtime| downtime.node == node);
        for downtime in own.take_while(|downtime| downtime.end == Time::MAX) {
            downtime.end = now;
        }
    }

    /// Processes everything that is due by `now`, in deadline order. Ties are broken in the order
    /// faults, timeouts, socket timers, operations, messages.
    fn advance(&mut self, now: Time) {
        while !self.is_finished() {
            let cluster = &mut self.cluster;
            cluster.nemesis.expire_counted(now, &mut cluster.network);

            let timer = self.timer_deadline();
            let delivery = self.cluster.network.next_deadline().unwrap_or(Time::MAX);
            if delivery <= now && delivery < timer {
                if let Some(arrival) = self.cluster.network.poll(now) {
                    self.on_arrival(now, arrival);
                }
            } else if timer <= now {
                self.fire_timer(now, timer);
            } else {
                break;
            }
        }
    }

    /// Returns the earliest deadline other than a message delivery, or [`Time::MAX`] if none.
    fn timer_deadline(&mut self) -> Time {
        let fault = self.cluster.nemesis.next_deadline();
        let startup = self.cluster.fleet.next_deadline().unwrap_or(Time::MAX);
        let timeout = self.operations.next_timeout().unwrap_or(Time::MAX);
        let sockets = self.cluster.transport.next_deadline();
        let earliest = fault.min(startup).min(timeout).min(sockets);
        earliest.min(self.stage_deadline())
    }

    /// Handles one timer that was due at `deadline`.
    fn fire_timer(&mut self, now: Time, deadline: Time) {
        let cluster = &mut self.cluster;
        if cluster.nemesis.next_deadline() == deadline {
            cluster.step_nemesis(now, &mut self.cx);
        } else if cluster.fleet.next_deadline() == Some(deadline) {
            let last_fault = cluster.nemesis.last_active(now);
            cluster.fleet.on_deadline(now, last_fault, &mut self.cx);
        } else if self.operations.next_timeout() == Some(deadline) {
            self.operations.on_timeout(now, cluster, &mut self.cx);
        } else if cluster.transport.next_deadline() == deadline {
            cluster.transport.on_deadline(now);
            self.drain_transport(now);
        } else {
            self.on_stage_deadline(now, deadline);
        }
        self.settle(now);
    }

    /// Returns the next command for the driver. Drain all commands before waiting.
    pub fn poll_output(&mut self) -> Option<Output> {
        self.outputs.pop_front()
    }

    /// Returns the time by which [`Engine::handle`] must be called again, or `None` if the engine
    /// is finished or is only waiting for nodes.
    #[must_use]
    pub fn next_deadline(&mut self) -> Option<Time> {
        if self.is_finished() {
            return None;
        }
        let delivery = self.cluster.network.next_deadline().unwrap_or(Time::MAX);
        let earliest = delivery.min(self.timer_deadline());
        (earliest < Time::MAX).then_some(earliest)
    }

    /// Returns `true` if the run has ended.
    #[must_use]
    pub fn is_finished(&self) -> bool {
        self.stages.current() == Stage::Finished
    }

    /// Returns the time at which the run ended, or zero if it is still running.
    #[must_use]
    pub fn end_time(&self) -> Time {
        self.stages.milestones().end
    }

    /// Returns the total size of the message bodies that are in flight, or queued for a node that
    /// is paused or starting.
    #[must_use]
    pub fn in_flight_bytes(&self) -> u64 {
        self.cluster.bytes_in_flight()
    }

    /// Returns the journal, from which the driver takes the lines to write.
    pub fn journal(&mut self) -> &mut Journal {
        &mut self.cx.journal
    }

    /// Returns the names of the network endpoints.
    #[must_use]
    pub fn directory(&self) -> &Directory {
        &self.cx.directory
    }

    /// Returns the current membership.
    #[must_use]
    pub fn membership(&self) -> &Membership {
        self.cluster.fleet.membership()
    }

    /// Returns `true` if `process` is a server, all of whose output is its log.
    #[must_use]
    pub fn is_server(&self, process: usize) -> bool {
        self.cluster.fleet.has_servers() && process < self.cluster.fleet.len()
    }

    /// Returns the ids of the adapters, in the order of their [processes](Process).
    pub fn adapters(&self) -> impl Iterator<Item = &NodeId> {
        let directory = &self.cx.directory;
        (directory.node_count()..directory.host_count()).map(|process| self.process_name(process))
    }

    /// Returns the ids of the client programs, in the order of their [processes](Process).
    pub fn client_programs(&self) -> impl Iterator<Item = &NodeId> {
        self.programs.iter().flat_map(ClientPrograms::names)
    }

    /// Returns `true` if the driver must report every line that `process` writes to stderr as an
    /// [`Input::Log`]. Otherwise it may skip the lines that contain none of the
    /// [`ASSERTION_MARKERS`](crate::ASSERTION_MARKERS).
    #[must_use]
    pub fn needs_all_logs(&self, process: usize) -> bool {
        self.cluster.nemesis.interests().logs || self.cx.journal.records_logs(process)
    }

    /// Returns `true` if something that a node writes can start or end a fault. A simulation must
    /// then execute the engine's outputs after each write, before the node runs any further.
    #[must_use]
    pub fn reacts_to_output(&self) -> bool {
        self.cluster.nemesis.interests().output
    }

    /// Returns `true` if a simulation must track which changes to data directories are unsynced.
    #[must_use]
    pub fn needs_unsynced_changes(&self) -> bool {
        self.cluster.nemesis.interests().unsynced_changes
    }

    /// Returns a snapshot of the run at time `now`.
    #[must_use]
    pub fn progress(&self, now: Time) -> Progress {
        let zero = self.stages.milestones().zero.unwrap_or(Time::ZERO);
        let traffic = &self.cx.traffic;
        let faults = self.cluster.nemesis.active();
        Progress {
            stage: self.stages.current(),
            elapsed: Time(now.nanos().saturating_sub(zero.nanos())),
            operations: self.operations.completed(),
            messages: traffic.clients.messages + traffic.servers.messages,
            up: self.cluster.fleet.up_nodes().count(),
            faults: faults.map(|fault| fault.summary.clone()).collect(),
        }
    }
}

/// Creates the fleet, the nemesis and the network, with its permanent faults already active.
fn new_cluster(config: &Config, directory: &Directory, services: &[&str]) -> Cluster {
    let settings = NetworkSettings {
        layout: directory.layout(),
        latency: config.network.latency,
        client_latency: config.network.client_latency,
        fifo: config.network.fifo,
    };
    let seed = config.seed.child("network");
    let mut network = Network::with_filter(settings, seed, Selections::default());

    let participants = Participants {
        nodes: config.nodes.clone(),
        services: services.iter().map(|&name| name.into()).collect(),
        time_limit: config.time_limit,
    };
    let mut nemesis = Nemesis::new(config, participants);
    nemesis.apply_permanent(&config.network.permanent_faults, &mut network);

    Cluster {
        fleet: Fleet::new(config),
        network,
        transport: Transport::new(directory.host_count(), config.seed.fork("sockets")),
        nemesis,
        last_suspension: None,
        last_long_line: None,
    }
}
