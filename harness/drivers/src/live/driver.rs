//! The event loop: polls, passes inputs to the core, executes its outputs and flushes the outboxes.

use std::collections::{BTreeSet, VecDeque};
use std::io::ErrorKind;
use std::path::PathBuf;
use std::time::Duration;

use swelkie_engine::{Input, Output};
use swelkie_protocol::Time;

use super::backlog::Backlog;
use super::clock::WallClock;
use super::process::{LiveNode, LiveProcess};
use super::watch::FileWatcher;
use super::{Core, LiveReport};
use crate::platform::{self, Poller, PreciseTimers, Ready};
use crate::programs::{
    Error, Hooks, NodePaths, ProgramSettings, create_data_dir, create_node_files,
};
use crate::supervisor::{IncarnationId, ProcessEvent, Signal, Supervisor};

/// The time spent busy-polling before blocking.
const SPIN_DURATION: Duration = Duration::from_micros(20);
/// The maximum interval between calls of the tick hook.
const TICK_INTERVAL: Duration = Duration::from_millis(100);
/// The interval at which a long iteration flushes the outboxes, so that a flood from one node does
/// not delay delivery to the others.
const FLUSH_INTERVAL: Duration = Duration::from_millis(1);
/// The size of one read in bytes.
pub(super) const READ_SIZE: usize = 64 * 1024;

/// The origin of a readiness event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum EventSource {
    Stdout(usize),
    Stderr(usize),
    Stdin(usize),
    Supervisor,
    FileWatcher,
}

impl EventSource {
    pub(super) fn token(self) -> u64 {
        let (kind, index) = match self {
            EventSource::Stdout(node) => (0, node),
            EventSource::Stderr(node) => (1, node),
            EventSource::Stdin(node) => (2, node),
            EventSource::Supervisor => (3, 0),
            EventSource::FileWatcher => (4, 0),
        };
        (index as u64) << 3 | kind
    }

    pub(super) fn from_token(token: u64) -> EventSource {
        let index = (token >> 3) as usize;
        match token & 7 {
            0 => EventSource::Stdout(index),
            1 => EventSource::Stderr(index),
            2 => EventSource::Stdin(index),
            3 => EventSource::Supervisor,
            _ => EventSource::FileWatcher,
        }
    }
}

pub(super) struct Driver<'a, C> {
    pub(super) core: &'a mut C,
    pub(super) settings: &'a ProgramSettings,
    pub(super) hooks: Hooks<'a, C>,
    pub(super) clock: WallClock,
    pub(super) supervisor: Supervisor,
    pub(super) poller: Poller,
    watcher: FileWatcher,
    pub(super) nodes: Vec<LiveNode>,
    /// The directory shared by all nodes.
    shared_dir: PathBuf,
    pub(super) backlog: Backlog,
    /// Nodes whose outbox must be flushed at the end of the iteration.
    pub(super) dirty: Vec<usize>,
    /// Throttled nodes, whose stdout is read only once every 10 ms.
    pub(super) throttled: BTreeSet<usize>,
    /// `true` if all nodes are throttled because too many bytes are in flight.
    pub(super) network_full: bool,
    pub(super) next_throttle_update: Time,
    /// The deadlines of the grace periods of nodes that have closed a pipe or exited.
    pub(super) grace_periods: BTreeSet<(Time, usize)>,
    /// Inputs that were produced while executing outputs.
    pub(super) pending_inputs: VecDeque<Input>,
    pub(super) overloaded: bool,
    pub(super) finished: bool,
    /// The read buffer.
    pub(super) read_buffer: Vec<u8>,
    /// The first error that occurred while writing a log.
    pub(super) log_error: Option<String>,
    supervisor_blocked: bool,
    next_tick: Time,
    /// `true` if the previous poll returned events.
    had_events: bool,
    _timers: PreciseTimers,
}

impl<'a, C: Core> Driver<'a, C> {
    pub(super) fn start(
        core: &'a mut C,
        settings: &'a ProgramSettings,
        hooks: Hooks<'a, C>,
    ) -> Result<Driver<'a, C>, Error> {
        let temp_dir = settings.temporary.then_some(&*settings.run_dir);
        let start_error = |error| Error::new("failed to start the node supervisor", error);
        let supervisor = Supervisor::start(temp_dir, None).map_err(start_error)?;
        // The supervisor starts first, so that it removes the temporary directory if this fails.
        let (node_files, shared_dir) = create_node_files(settings)?;
        let nodes: Vec<LiveNode> = node_files.into_iter().map(LiveNode::new).collect();
        let poller = Poller::new().map_err(poll_error)?;
        let token = EventSource::Supervisor.token();
        poller
            .add_reader(supervisor.fd(), token)
            .map_err(poll_error)?;
        let watcher = FileWatcher::new();
        if let Some(fd) = watcher.fd() {
            let token = EventSource::FileWatcher.token();
            poller.add_reader(fd, token).map_err(poll_error)?;
        }
        let names = nodes.iter().map(|node| node.files.name.clone()).collect();
        Ok(Driver {
            core,
            settings,
            hooks,
            clock: WallClock::start(),
            supervisor,
            poller,
            watcher,
            nodes,
            shared_dir,
            backlog: Backlog::new(settings.backlog_limit, names),
            dirty: Vec::new(),
            throttled: BTreeSet::new(),
            network_full: false,
            next_throttle_update: Time::ZERO,
            grace_periods: BTreeSet::new(),
            pending_inputs: VecDeque::new(),
            overloaded: false,
            finished: false,
            read_buffer: vec![0; READ_SIZE],
            log_error: None,
            supervisor_blocked: false,
            next_tick: Time::ZERO,
            had_events: false,
            _timers: PreciseTimers::enable(),
        })
    }

    pub(super) fn run(mut self) -> Result<LiveReport, Error> {
        let result = self.event_loop().and_then(|()| self.shut_down());
        if result.is_err() {
            self.abort();
        }
        result
    }

    fn event_loop(&mut self) -> Result<(), Error> {
        let mut ready = Vec::new();
        let now = self.clock.now();
        self.input(now, Input::Deadline)?;
        while !self.finished {
            self.flush()?;
            let timeout = self.timeout();
            self.poll(timeout, &mut ready)?;
            self.run_iteration(&ready)?;
        }
        Ok(())
    }

    pub(super) fn poll(&mut self, timeout: Duration, ready: &mut Vec<Ready>) -> Result<(), Error> {
        if self.supervisor.has_unsent() != self.supervisor_blocked {
            self.supervisor_blocked = !self.supervisor_blocked;
            let (fd, token) = (self.supervisor.fd(), EventSource::Supervisor.token());
            let changed = self
                .poller
                .set_write_interest(fd, token, self.supervisor_blocked);
            changed.map_err(poll_error)?;
        }
        // After an event, the next one is often only microseconds away. Sleeping and waking up
        // would take longer than that, so busy-poll briefly first.
        ready.clear();
        if self.had_events {
            let start = platform::uptime();
            while ready.is_empty() && platform::uptime() - start < SPIN_DURATION.min(timeout) {
                self.poller
                    .wait(Duration::ZERO, ready)
                    .map_err(poll_error)?;
            }
        }
        if ready.is_empty() {
            self.poller.wait(timeout, ready).map_err(poll_error)?;
        }
        self.had_events = !ready.is_empty();
        self.clock.record_poll(self.had_events);
        Ok(())
    }

    fn timeout(&mut self) -> Duration {
        let mut deadline = self.next_tick;
        deadline = deadline.min(self.core.next_deadline().unwrap_or(Time::MAX));
        if let Some(&(grace_deadline, _)) = self.grace_periods.first() {
            deadline = deadline.min(grace_deadline);
        }
        if !self.throttled.is_empty() {
            deadline = deadline.min(self.next_throttle_update);
        }
        deadline - self.clock.now()
    }

    fn run_iteration(&mut self, ready: &[Ready]) -> Result<(), Error> {
        let mut flushed_at = self.clock.now();
        for ready in ready {
            let now = self.handle_event(EventSource::from_token(ready.token))?;
            if self.finished {
                return Ok(());
            }
            if now - flushed_at > FLUSH_INTERVAL {
                self.handle_deadline(now)?;
                self.flush()?;
                flushed_at = now;
            }
        }
        let now = self.clock.now();
        self.expire_grace_periods(now)?;
        self.apply_backpressure(now)?;
        self.handle_deadline(now)?;
        self.flush()?;
        if self.next_tick <= now || self.core.wants_tick() {
            self.next_tick = now + TICK_INTERVAL;
            self.supervisor.resume_guard();
            self.report_stalled_lines(now)?;
            for node in self.watcher.unwatched.clone() {
                self.read_antithesis(node, now, false)?;
            }
            self.tick(now)?;
        }
        Ok(())
    }

    pub(super) fn tick(&mut self, now: Time) -> Result<(), Error> {
        let result = (self.hooks.tick)(self.core, now);
        result.map_err(|error| Error::new("failed to write the results", error))?;
        // The hook may have interrupted the core.
        if self.finished {
            return Ok(());
        }
        self.drain_all(now)
    }

    fn handle_deadline(&mut self, now: Time) -> Result<(), Error> {
        if self
            .core
            .next_deadline()
            .is_some_and(|deadline| deadline <= now)
        {
            self.input(now, Input::Deadline)?;
        }
        Ok(())
    }

    /// Handles one readiness event and returns the time at which it was handled.
    pub(super) fn handle_event(&mut self, source: EventSource) -> Result<Time, Error> {
        let now = self.clock.now();
        match source {
            EventSource::Stdout(node) => {
                self.read_stdout(node, now)?;
            }
            EventSource::Stderr(node) => {
                self.read_stderr(node, now)?;
            }
            EventSource::Stdin(node) => self.mark_dirty(node),
            EventSource::Supervisor => self.handle_supervisor_events(now)?,
            EventSource::FileWatcher => {
                for node in self.watcher.take_changed() {
                    self.read_antithesis(node, now, false)?;
                }
            }
        }
        Ok(now)
    }

    pub(super) fn handle_supervisor_events(&mut self, now: Time) -> Result<(), Error> {
        self.supervisor.flush().map_err(supervisor_error)?;
        loop {
            match self.supervisor.poll_event() {
                Ok(Some(ProcessEvent::Spawned {
                    incarnation_id,
                    pid,
                })) => self.handle_spawned(incarnation_id, pid, now)?,
                Ok(Some(ProcessEvent::SpawnFailed {
                    incarnation_id,
                    error,
                })) => {
                    self.handle_spawn_failure(incarnation_id, error, now)?;
                }
                Ok(Some(ProcessEvent::Exited {
                    incarnation_id,
                    exit,
                })) => self.handle_exit(incarnation_id, exit, now)?,
                Ok(None) => return Ok(()),
                Err(error) if error.kind() == ErrorKind::BrokenPipe => {
                    return self.handle_supervisor_exit(now);
                }
                Err(error) => return Err(supervisor_error(error)),
            }
        }
    }

    /// Handles the death of the supervisor, after which no node can be started or signaled.
    fn handle_supervisor_exit(&mut self, now: Time) -> Result<(), Error> {
        self.supervisor_blocked = false;
        let exit = self.abort();
        self.input(now, Input::ReaperExited { exit })
    }

    /// Passes an input to the core and executes the resulting outputs.
    pub(super) fn input(&mut self, now: Time, input: Input) -> Result<(), Error> {
        if self.finished {
            return Ok(());
        }
        if let Some(duration) = self.clock.take_stall() {
            self.core.handle(now, Input::Suspended { duration });
            self.drain_all(now)?;
        }
        self.core.handle(now, input);
        self.drain_all(now)
    }

    /// Executes the core's outputs, and passes it any inputs that this produces.
    fn drain_all(&mut self, now: Time) -> Result<(), Error> {
        self.drain()?;
        while let Some(input) = self.pending_inputs.pop_front() {
            self.core.handle(now, input);
            self.drain()?;
        }
        Ok(())
    }

    fn drain(&mut self) -> Result<(), Error> {
        while let Some(output) = self.core.poll_output() {
            match output {
                Output::Deliver {
                    node,
                    id,
                    src,
                    body,
                } => self.deliver(node, id, &src, &body),
                other => self.execute(other)?,
            }
        }
        Ok(())
    }

    pub(super) fn execute(&mut self, output: Output) -> Result<(), Error> {
        let node = match output {
            Output::Start { node, .. }
            | Output::Kill { node, .. }
            | Output::CloseStdin { node }
            | Output::Terminate { node }
            | Output::Pause { node }
            | Output::Resume { node }
            | Output::Deliver { node, .. } => node,
            // Live processes use the system clock, which cannot be skewed.
            Output::SetClock { .. } => return Ok(()),
            Output::Finished => {
                self.finished = true;
                return Ok(());
            }
        };
        if self.must_defer(node, &output) {
            self.nodes[node].deferred.push(output);
            return Ok(());
        }
        if let Output::CloseStdin { .. } = output {
            if let Some(process) = &mut self.nodes[node].process {
                process.stdin = None;
                process.stdin_close_reported = true;
            }
            return Ok(());
        }
        let signal = match output {
            Output::Start {
                incarnation, wipe, ..
            } => {
                return self.start_node(IncarnationId { node, incarnation }, wipe);
            }
            Output::Kill { .. } => Signal::Kill,
            Output::Terminate { .. } => Signal::Terminate,
            Output::Pause { .. } => Signal::Stop,
            Output::Resume { .. } => Signal::Continue,
            Output::Deliver { .. }
            | Output::CloseStdin { .. }
            | Output::SetClock { .. }
            | Output::Finished => return Ok(()),
        };
        let Some(process) = &mut self.nodes[node].process else {
            return Ok(());
        };
        process.killed |= signal == Signal::Kill;
        process.signaled |= matches!(signal, Signal::Kill | Signal::Terminate);
        self.supervisor
            .signal(process.incarnation_id, signal)
            .map_err(supervisor_error)
    }

    /// Returns `true` if `output` must wait until the node's previous incarnation has exited.
    ///
    /// A kill is not deferred if the previous incarnation has not been sent SIGKILL yet, for
    /// example because it was only sent SIGTERM. The kill then applies to that incarnation.
    fn must_defer(&self, node: usize, output: &Output) -> bool {
        let node = &self.nodes[node];
        let Some(process) = &node.process else {
            return false;
        };
        match output {
            Output::Start { .. } => true,
            Output::Kill { .. } if !process.killed => false,
            _ => !node.deferred.is_empty(),
        }
    }

    fn start_node(&mut self, incarnation_id: IncarnationId, wipe: bool) -> Result<(), Error> {
        let count = self.nodes.len();
        let node = &mut self.nodes[incarnation_id.node];
        node.files.start_incarnation();
        let command = &self.settings.nodes[incarnation_id.node].command;
        let paths = NodePaths {
            data_dir: &node.files.data_dir,
            shared_dir: &self.shared_dir,
            antithesis_file: node.files.antithesis.path(),
            trace: self.settings.trace.as_ref(),
        };
        let spawn =
            command.spawn_request(incarnation_id, &node.files.name, paths, self.settings.seed);
        // A failure to create the directory or the pipes is a harness error, not a node failure.
        let data_dir_error = |error| {
            Error::with_path(
                "failed to create the data directory",
                &node.files.data_dir,
                error,
            )
        };
        create_data_dir(&node.files.data_dir, wipe).map_err(data_dir_error)?;
        (self.watcher).watch(incarnation_id.node, node.files.antithesis.path());
        let prepared = LiveProcess::with_pipes(incarnation_id, self.settings.line_limit, count);
        let (process, stdio) =
            prepared.map_err(|error| Error::new("failed to create pipes", error))?;
        let Err(error) = self.supervisor.spawn(spawn, stdio) else {
            node.process = Some(process);
            return Ok(());
        };
        let (IncarnationId { node, incarnation }, error) = (incarnation_id, error.to_string());
        self.pending_inputs.push_back(Input::SpawnFailed {
            node,
            incarnation,
            error,
        });
        Ok(())
    }

    fn handle_spawned(
        &mut self,
        incarnation_id: IncarnationId,
        pid: i32,
        now: Time,
    ) -> Result<(), Error> {
        let IncarnationId { node, incarnation } = incarnation_id;
        let Some(process) = &mut self.nodes[node].process else {
            return Ok(());
        };
        process.pid = Some(pid);
        if let Some(stdout) = &process.stdout {
            let token = EventSource::Stdout(node).token();
            self.poller.add_reader(stdout, token).map_err(poll_error)?;
        }
        if let Some(stderr) = &process.stderr {
            let token = EventSource::Stderr(node).token();
            self.poller.add_reader(stderr, token).map_err(poll_error)?;
        }
        self.input(now, Input::Started { node, incarnation })
    }

    fn handle_spawn_failure(
        &mut self,
        incarnation_id: IncarnationId,
        error: String,
        now: Time,
    ) -> Result<(), Error> {
        let IncarnationId { node, incarnation } = incarnation_id;
        if let Some(process) = self.nodes[node].process.take() {
            self.backlog.remove(node, process.outbox.len());
        }
        let deferred = std::mem::take(&mut self.nodes[node].deferred);
        self.input(
            now,
            Input::SpawnFailed {
                node,
                incarnation,
                error,
            },
        )?;
        self.execute_deferred(deferred)
    }

    /// Executes the outputs that were deferred until an incarnation exited.
    pub(super) fn execute_deferred(&mut self, deferred: Vec<Output>) -> Result<(), Error> {
        for output in deferred {
            self.execute(output)?;
        }
        Ok(())
    }
}

pub(super) fn poll_error(error: std::io::Error) -> Error {
    Error::new("failed to poll the nodes", error)
}

/// Wraps an error on the supervisor's socket. It ends the run; closing the socket kills the nodes.
pub(super) fn supervisor_error(error: std::io::Error) -> Error {
    Error::new("failed to communicate with the node supervisor", error)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn token_round_trips() {
        for source in [
            EventSource::Stdout(0),
            EventSource::Stderr(999),
            EventSource::Stdin(3),
            EventSource::Supervisor,
            EventSource::FileWatcher,
        ] {
            assert_eq!(EventSource::from_token(source.token()), source);
        }
    }
}
