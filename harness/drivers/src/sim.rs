//! The simulation driver: runs registered nodes in the current process, in virtual time.
//!
//! The clock jumps to the next deadline, so ten seconds of an idle cluster take milliseconds. Runs
//! are deterministic for a given seed.
//!
//! ```text
//!   loop:  drain outputs ─► deliver to hosts ─► their messages become inputs
//!          no outputs    ─► now := min(engine's deadline, earliest timer)
//! ```
//!
//! Each node runs inside a `Host`, which collects the *effects* that the node requests: sending a
//! message, setting a timer or storing data. Stored data survives a kill, but timers do not. Timers
//! that expire while a node is paused fire in order when it resumes. Each node's clock has its own
//! offset, as with real processes, so the periodic timers of different nodes are not synchronized.
//!
//! A panic in a node is a crash of that node. As in a process, the effects that the handler has
//! queued are lost.
//!
//! If the engine [reacts to output](Engine::reacts_to_output), a node halts after each message
//! until the engine's outputs have been executed. If the engine kills the node at that point, the
//! node's remaining effects are discarded.

use std::cmp::Reverse;
use std::collections::{BinaryHeap, VecDeque};
use std::time::Duration;

use swelkie_engine::{
    Engine, Exit, IncarnationId, Input, Observation, Output, ProcessId, ProcessInput,
};
use swelkie_nodes::{Clocks, Effect, Host, Node, Panic, Timer, catch_panic};
use swelkie_protocol::{Message, NodeId, Seed, Time};

use crate::programs::{crash, node_seed};

/// The tick callback is invoked before any jump of virtual time that is longer than this.
const IDLE_THRESHOLD: Duration = Duration::from_millis(1);

/// The number of events between two calls of the tick callback. An event takes only about 1 µs, so
/// more frequent calls would be costly.
const EVENTS_PER_TICK: u64 = 16;

/// A factory that creates a new incarnation of the node with the given index.
pub(crate) type NodeFactory<'a> = dyn FnMut(usize) -> Box<dyn Node> + 'a;

/// Limits that ensure that a simulation terminates.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// The number of in-flight bytes above which the run ends with an overload.
    pub queue_bytes: u64,
    /// The maximum number of inputs at one instant of virtual time. Without this limit, a message
    /// storm over zero-latency links would keep the clock from advancing.
    pub inputs_per_instant: u64,
}

impl Default for Limits {
    fn default() -> Limits {
        Limits {
            queue_bytes: 1 << 30,
            inputs_per_instant: 20_000_000,
        }
    }
}

/// One simulated process.
#[derive(Default)]
struct SimulatedNode {
    /// The offset of the node's clock from the run's clock.
    clock_offset: Duration,
    host: Option<Host>,
    incarnation: u32,
    paused: bool,
    /// Timers that expired during a pause, in order.
    overdue: Vec<Timer>,
    store: Vec<u8>,
    /// `true` if the node has sent a message to which the engine may still react.
    halted: bool,
    /// The effects that the node requested after the message at which it halted, in order.
    deferred: VecDeque<Effect>,
}

impl SimulatedNode {
    /// Returns the latest incarnation of this node, which has the index `node`.
    fn id(&self, node: usize) -> IncarnationId {
        IncarnationId {
            process: ProcessId::of_node(node),
            incarnation: self.incarnation,
        }
    }

    fn input(&self, node: usize, event: ProcessInput) -> Input {
        Input::Process(self.id(node), event)
    }
}

/// A timer that a node has set. Timers are ordered by deadline, and then by when they were set.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct QueuedTimer {
    deadline: Time,
    sequence: u64,
    node: usize,
    incarnation: u32,
    token: u64,
}

/// A simulated cluster.
pub struct Simulation<'a> {
    engine: &'a mut Engine,
    factory: &'a mut NodeFactory<'a>,
    seed: Seed,
    names: Vec<NodeId>,
    nodes: Vec<SimulatedNode>,
    timers: BinaryHeap<Reverse<QueuedTimer>>,
    timer_sequence: u64,
    /// The nodes that continue once the engine has no more outputs.
    halted: VecDeque<usize>,
    limits: Limits,
    /// The number of inputs that nodes have handled at the current instant.
    inputs: u64,
    /// The number of events so far, which paces the tick callback.
    events: u64,
}

impl<'a> Simulation<'a> {
    /// Creates a cluster with the given node ids. `engine` starts the nodes once the simulation
    /// runs.
    pub fn new(
        engine: &'a mut Engine,
        factory: &'a mut NodeFactory<'a>,
        seed: Seed,
        names: &[NodeId],
        limits: Limits,
    ) -> Simulation<'a> {
        Simulation {
            nodes: (0..names.len() as u32)
                .map(|node| SimulatedNode {
                    clock_offset: Clocks::Skewed(seed).offset(node),
                    ..SimulatedNode::default()
                })
                .collect(),
            names: names.to_vec(),
            engine,
            factory,
            seed,
            timers: BinaryHeap::new(),
            timer_sequence: 0,
            halted: VecDeque::new(),
            limits,
            inputs: 0,
            events: 0,
        }
    }

    /// Runs the simulation until the engine finishes.
    ///
    /// `tick` is called periodically, before the clock jumps over an idle period, and whenever the
    /// journal is full. Use it to flush the journal, show progress or interrupt the engine.
    pub fn run(mut self, tick: &mut dyn FnMut(&mut Engine, Time)) {
        // The first deadline starts the run.
        let mut now = Time::ZERO;
        self.engine.handle(now, Input::Deadline);

        loop {
            self.drain(now, tick);
            self.count_event(now, tick);

            let mut next = self.next_deadline();
            if next.is_some_and(|next| next - now > IDLE_THRESHOLD) {
                tick(self.engine, now);
                // The callback may have passed an input to the engine.
                next = self.next_deadline();
            }
            if self.engine.is_finished() {
                self.report_stored_data(now);
                return;
            }

            let next = next.expect("an unfinished run has a pending deadline");
            if next > now {
                // The limit on inputs applies to each instant separately.
                self.inputs = 0;
                now = next;
            }
            self.step(now);
        }
    }

    fn report_stored_data(&mut self, now: Time) {
        for (node, state) in self.nodes.iter().enumerate() {
            if !state.store.is_empty() {
                let input = Input::Observation(state.id(node), Observation::DataStored);
                self.engine.handle(now, input);
            }
        }
    }

    /// Counts an event, and calls `tick` if it is due.
    fn count_event(&mut self, now: Time, tick: &mut dyn FnMut(&mut Engine, Time)) {
        self.events += 1;
        if self.events.is_multiple_of(EVENTS_PER_TICK) || self.engine.journal().should_flush() {
            tick(self.engine, now);
        }
    }

    fn next_deadline(&mut self) -> Option<Time> {
        let queued = self.timers.peek().map(|Reverse(timer)| timer.deadline);
        let deadline = self.engine.next_deadline();
        queued.into_iter().chain(deadline).min()
    }

    /// Handles the engine's deadline if it is due, and otherwise the earliest timer.
    fn step(&mut self, now: Time) {
        let engine_deadline = self.engine.next_deadline();
        if engine_deadline.is_some_and(|deadline| deadline <= now) {
            self.engine.handle(now, Input::Deadline);
            return;
        }

        let Some(Reverse(queued)) = self.timers.pop() else {
            return;
        };
        let state = &mut self.nodes[queued.node];
        // Timers do not survive a kill.
        if state.incarnation != queued.incarnation || state.host.is_none() {
            return;
        }

        let timer = Timer(queued.token);
        if state.paused {
            state.overdue.push(timer);
        } else {
            self.fire(now, queued.node, timer);
        }
    }

    /// Returns the engine's next output. Continues halted nodes while there is none.
    fn next_output(&mut self, now: Time) -> Option<Output> {
        loop {
            if let Some(output) = self.engine.poll_output() {
                return Some(output);
            }
            let node = self.halted.pop_front()?;
            self.nodes[node].halted = false;
            if !self.nodes[node].paused {
                self.apply_effects(now, node);
            }
        }
    }

    /// Executes outputs until the engine has none left.
    fn drain(&mut self, now: Time, tick: &mut dyn FnMut(&mut Engine, Time)) {
        while let Some(output) = self.next_output(now) {
            // Count each output as an event, so that `tick` is also called while thousands of nodes
            // start at one virtual instant.
            self.count_event(now, tick);
            if self.engine.is_finished() {
                return;
            }

            // An output of the engine is an input to a node, so it counts toward the limit on
            // inputs at one instant.
            self.inputs += 1;
            // This driver runs no adapters or client programs, so process IDs are node indices.
            match output {
                Output::Deliver {
                    process: ProcessId(node),
                    src,
                    body,
                    ..
                } => {
                    let dest = self.names[node].clone();
                    self.deliver(now, node, &Message { src, dest, body });
                }
                Output::Start { id, wipe } => {
                    if id.incarnation > 0 {
                        self.report_stored_data(now);
                    }
                    self.start(now, id.process.0, id.incarnation, wipe);
                }
                Output::Kill { process, .. } | Output::Terminate { process } => {
                    self.kill(now, process.0);
                }
                Output::Pause { process } => self.nodes[process].paused = true,
                Output::Resume { process } => self.resume(now, process.0),
                // In-process nodes have no clock or disk faults, buffered output or sockets.
                Output::SetClock { .. }
                | Output::FailDiskCall { .. }
                | Output::Inspect { .. }
                | Output::Corrupt { .. }
                | Output::CloseStdin { .. }
                | Output::Socket { .. } => {}
                Output::Finished => return,
            }
            self.check_limits(now);
        }
    }

    fn deliver(&mut self, now: Time, node: usize, message: &Message) {
        let state = &self.nodes[node];
        let clock = now + state.clock_offset;
        self.call(now, node, |host| host.deliver(clock, message));
    }

    /// Calls a handler of `node`, unless the node is down, and applies its effects.
    fn call(&mut self, now: Time, node: usize, handler: impl FnOnce(&mut Host)) {
        let Some(host) = &mut self.nodes[node].host else {
            return;
        };
        match catch_panic(|| handler(host)) {
            Ok(()) => self.apply_effects(now, node),
            Err(panic) => self.crash(now, node, &panic),
        }
    }

    fn start(&mut self, now: Time, node: usize, incarnation: u32, wipe: bool) {
        // Each incarnation gets the same seed that it would get as a child process.
        let seed = node_seed(self.seed, &self.names[node], incarnation);
        let state = &mut self.nodes[node];
        if wipe {
            state.store.clear();
        }
        state.incarnation = incarnation;
        state.paused = false;
        state.overdue.clear();
        self.engine
            .handle(now, state.input(node, ProcessInput::Started));

        match catch_panic(|| (self.factory)(node)) {
            Ok(instance) => state.host = Some(Host::new(instance, seed, state.store.clone())),
            Err(panic) => self.crash(now, node, &panic),
        }
    }

    fn kill(&mut self, now: Time, node: usize) {
        if self.nodes[node].host.is_some() {
            self.exit(now, node, Exit::Signal(libc::SIGKILL), "");
        }
    }

    /// Ends an incarnation that has panicked, with the status and stderr that a process would have.
    fn crash(&mut self, now: Time, node: usize, panic: &Panic) {
        self.exit(now, node, Exit::Code(Panic::EXIT_CODE), &panic.to_string());
    }

    /// Discards the current incarnation of `node` with its pending effects, and tells the engine.
    fn exit(&mut self, now: Time, node: usize, exit: Exit, stderr: &str) {
        let state = &mut self.nodes[node];
        state.host = None;
        state.deferred.clear();

        let report = crash::report(exit, stderr, crash::LastLine::Fresh);
        self.engine
            .handle(now, state.input(node, ProcessInput::Exited(report)));
    }

    fn resume(&mut self, now: Time, node: usize) {
        let state = &mut self.nodes[node];
        state.paused = false;
        let overdue = std::mem::take(&mut state.overdue);
        self.apply_effects(now, node);
        for timer in overdue {
            self.fire(now, node, timer);
        }
    }

    fn fire(&mut self, now: Time, node: usize, timer: Timer) {
        self.inputs += 1;
        self.check_limits(now);
        let clock = now + self.nodes[node].clock_offset;
        self.call(now, node, |host| host.fire(clock, timer));
    }

    /// Applies the effects that a node has requested, in order.
    ///
    /// If a message can trigger a fault, the node halts after sending it. Its remaining effects are
    /// deferred until the engine's outputs have been executed, so that the fault can precede them.
    fn apply_effects(&mut self, now: Time, node: usize) {
        let state = &mut self.nodes[node];
        let id = state.id(node);
        let Some(host) = &mut state.host else { return };

        // Effects that an earlier halt has deferred come first. Whatever is left is deferred again.
        let mut requested = host.drain();
        while !state.halted
            && let Some(effect) = state.deferred.pop_front().or_else(|| requested.next())
        {
            match effect {
                Effect::Send { dest, body } => {
                    self.engine.handle(
                        now,
                        Input::Process(id, ProcessInput::Message { dest, body }),
                    );
                    if self.engine.reacts_to_output() {
                        state.halted = true;
                        self.halted.push_back(node);
                    }
                }
                Effect::SetTimer { timer, at } => {
                    // `at` is a time on the node's clock.
                    let clock_origin = Time::ZERO + state.clock_offset;
                    self.timer_sequence += 1;
                    self.timers.push(Reverse(QueuedTimer {
                        deadline: Time::ZERO + (at - clock_origin),
                        sequence: self.timer_sequence,
                        node,
                        incarnation: state.incarnation,
                        token: timer.0,
                    }));
                }
                Effect::Store(line) => state.store.extend_from_slice(&line),
                // Stored data is always durable here.
                Effect::Sync => {}
            }
        }
        state.deferred.extend(requested);
    }

    fn check_limits(&mut self, now: Time) {
        let bytes = self.engine.in_flight_bytes();
        let description = if bytes > self.limits.queue_bytes {
            describe_full_network(bytes)
        } else if self.inputs > self.limits.inputs_per_instant {
            format!(
                "{} messages and timers were handled at {now} without virtual time advancing: a \
                 storm of zero-latency messages or zero-delay timers never ends; set a nonzero \
                 --latency",
                self.inputs
            )
        } else {
            return;
        };
        self.engine.handle(now, Input::Overload { description });
    }
}

/// Describes the overload of a simulation in which `bytes` bytes are in flight.
pub(crate) fn describe_full_network(bytes: u64) -> String {
    format!(
        "{bytes} bytes are in flight, which exceeds --queue-limit: the nodes are sending faster \
         than the network delivers"
    )
}
