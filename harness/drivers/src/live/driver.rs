//! The main loop of a live run.
//!
//! The loop waits for an event, such as output from a node, and passes it to the engine (the
//! [`Core`]). It then executes the engine's outputs, for example by starting a process or by
//! writing a message to a node.

use std::future::poll_fn;
use std::io::ErrorKind;
use std::path::PathBuf;
use std::time::Duration;

use swelkie_engine::{IncarnationId, Input, Output, ProcessId, ProcessInput};
use swelkie_protocol::Time;
use tokio::sync::mpsc;
use tokio::task::{spawn_blocking, yield_now};
use tokio::time::sleep;
use tracing::debug;

use super::backlog::Backlog;
use super::clock::WallClock;
use super::pipes::{self, Event};
use super::process::{LiveNode, LiveProcess};
use super::writing::poll_writable;
use super::{Core, LiveReport};
use crate::programs::stacks::Runtime;
use crate::programs::{Error, Hooks, ProgramSettings, antithesis, create_node_files};
use crate::supervisor::{ProcessEvent, Signal, Supervisor};

/// The time for which the loop keeps polling after it has handled an event and written the
/// resulting messages. The next event is often only microseconds away, and sleeping and waking up
/// would take longer.
const SPIN_DURATION: Duration = Duration::from_micros(20);
/// The time by which a tokio timer can be late, because it rounds to milliseconds twice.
const TIMER_ERROR: Duration = Duration::from_millis(2);
/// The time by which a sleeping thread typically wakes late. The loop does not sleep if the next
/// deadline is nearer than this.
const SLEEP_ERROR: Duration = Duration::from_micros(50);
/// The maximum interval between *ticks*, at which the driver calls the caller's hook and does its
/// other periodic work.
const TICK_INTERVAL: Duration = Duration::from_millis(100);
/// The interval between ticks if a node reports assertions with an Antithesis SDK. The SDK writes
/// them to a file, which is read at each tick.
const ANTITHESIS_INTERVAL: Duration = Duration::from_millis(10);
/// The interval at which queued messages are written to the nodes while events keep arriving, so
/// that a flood from one node does not delay delivery to the others.
const FLUSH_INTERVAL: Duration = Duration::from_millis(1);

pub(super) struct Driver<'a, C> {
    pub(super) core: &'a mut C,
    pub(super) settings: &'a ProgramSettings,
    pub(super) hooks: Hooks<'a, C>,
    pub(super) clock: WallClock,
    pub(super) supervisor: Supervisor,
    events: mpsc::Receiver<Event>,
    sender: mpsc::Sender<Event>,
    pub(super) nodes: Vec<LiveNode>,
    /// The directory shared by all nodes.
    shared_dir: PathBuf,
    pub(super) backlog: Backlog,
    /// The nodes whose *outbox*, the queue of messages for their stdin, is not empty.
    pub(super) unflushed: Vec<ProcessId>,
    /// `true` if all nodes are throttled because too many bytes are in flight.
    pub(super) network_full: bool,
    pub(super) next_throttle_update: Time,
    pub(super) overloaded: bool,
    pub(super) finished: bool,
    /// The first error that occurred while writing a log.
    pub(super) log_error: Option<Error>,
    /// The time until which the loop polls instead of sleeping, or `None` right after an event.
    spin_until: Option<Time>,
    /// The time of the most recently requested [`Event::Alarm`].
    alarm: Time,
}

impl<'a, C: Core> Driver<'a, C> {
    /// Starts the supervisor and creates the nodes' files. No node runs until the core starts it.
    pub(super) fn start(
        core: &'a mut C,
        settings: &'a ProgramSettings,
        hooks: Hooks<'a, C>,
    ) -> Result<Driver<'a, C>, Error> {
        let supervisor = Supervisor::start(None).map_err(start_error)?;
        let (node_files, shared_dir) = create_node_files(settings)?;
        let nodes: Vec<LiveNode> = node_files.into_iter().map(LiveNode::new).collect();
        let names = nodes.iter().map(|node| node.files.name.clone()).collect();

        // The channel has room for one event from each output pipe, the supervisor and the alarm,
        // which is all that one turn of the runtime produces.
        let (sender, events) = mpsc::channel(2 * nodes.len() + 2);
        pipes::watch_supervisor(supervisor.fd(), sender.clone()).map_err(start_error)?;

        Ok(Driver {
            core,
            settings,
            hooks,
            clock: WallClock::start(),
            supervisor,
            events,
            sender,
            nodes,
            shared_dir,
            backlog: Backlog::new(settings.backlog_limit, names),
            unflushed: Vec::new(),
            network_full: false,
            next_throttle_update: Time::ZERO,
            overloaded: false,
            finished: false,
            log_error: None,
            spin_until: None,
            alarm: Time::ZERO,
        })
    }

    pub(super) async fn run(mut self) -> Result<LiveReport, Error> {
        let result = match self.main_loop().await {
            Ok(()) => self.shut_down().await,
            Err(error) => Err(error),
        };
        if result.is_err() {
            self.abort();
        }
        result
    }

    /// Exchanges inputs and outputs with the core until the core has finished.
    async fn main_loop(&mut self) -> Result<(), Error> {
        let start = self.clock.now();
        // The first deadline starts the run.
        self.input(start, Input::Deadline)?;

        let mut next_tick = start;
        while !self.finished {
            let deadline = self.core.next_deadline().unwrap_or(Time::MAX);
            let now = self.turn(deadline, next_tick).await?;

            self.apply_backpressure(now)?;
            if self.core.next_deadline().is_some_and(|due| due <= now) {
                self.input(now, Input::Deadline)?;
            }
            self.flush();

            if next_tick <= now {
                next_tick = now + self.tick_interval();
                self.do_periodic_work(now)?;
                self.tick(now)?;
            } else if self.core.wants_tick() {
                self.tick(now)?;
            }
        }
        Ok(())
    }

    fn tick_interval(&self) -> Duration {
        if self
            .nodes
            .iter()
            .any(|node| node.files.antithesis.is_used())
        {
            ANTITHESIS_INTERVAL
        } else {
            TICK_INTERVAL
        }
    }

    /// Does the periodic work that no [`Event`] triggers: resumes the supervisor if a node has
    /// stopped it, retries its unsent requests, and reads the Antithesis files.
    fn do_periodic_work(&mut self, now: Time) -> Result<(), Error> {
        self.supervisor.resume_guard();
        // Retry the unsent requests. The kernel can reject file descriptors even though the socket
        // is writable, and no event then announces that it will accept them again.
        if self.supervisor.has_unsent() {
            self.handle_supervisor_events(now)?;
        }
        for process_id in ProcessId::all(self.nodes.len()) {
            self.read_antithesis(process_id, now)?;
        }
        Ok(())
    }

    /// Lets the tasks run, handles their events, and returns the current time. If there are no
    /// events, this waits at most until the earlier of `deadline` and `timeout`. It meets
    /// `deadline` precisely, but may overshoot `timeout` slightly.
    pub(super) async fn turn(&mut self, deadline: Time, timeout: Time) -> Result<Time, Error> {
        let mut first = self.wait(deadline, timeout).await;
        let mut now = self.clock.now();
        let mut flushed_at = now;
        while let Some(event) = first.take().or_else(|| self.events.try_recv().ok()) {
            self.handle_event(event, now)?;
            now = self.clock.now();
            self.spin_until = None;
            if now - flushed_at > FLUSH_INTERVAL {
                self.flush();
                flushed_at = now;
            }
        }
        Ok(now)
    }

    /// Lets the tasks run, and sleeps if nothing is imminent. Returns the event that ended the
    /// sleep, if there was one.
    async fn wait(&mut self, deadline: Time, timeout: Time) -> Option<Event> {
        let now = self.clock.now();
        let spin_until = *self.spin_until.get_or_insert(now + SPIN_DURATION);
        let may_sleep =
            now >= spin_until && deadline - now > SLEEP_ERROR && !self.clock.is_paused();

        if may_sleep {
            let duration = self.plan_sleep(now, deadline).min(timeout - now);
            tokio::select! {
                biased;
                event = self.events.recv() => return event,
                () = poll_fn(|cx| poll_writable(&self.nodes, &self.unflushed, cx)) => return None,
                // Continue below, so that replies are read before timeouts expire.
                () = sleep(duration) => {}
            }
        }

        yield_now().await;
        self.clock.record_turn();
        None
    }

    /// Returns how long to sleep on a tokio timer. Those timers can be late, which would add to the
    /// latency of every message. For a distant `deadline`, the timer therefore ends early. For a
    /// near one, this also schedules a precise [`Event::Alarm`].
    fn plan_sleep(&mut self, now: Time, deadline: Time) -> Duration {
        let remaining = deadline - now;
        if remaining > TIMER_ERROR {
            return remaining - TIMER_ERROR;
        }

        let has_timely_alarm = self.alarm > now + SLEEP_ERROR && self.alarm <= deadline;
        if !has_timely_alarm {
            self.alarm = deadline;
            let sender = self.sender.clone();
            spawn_blocking(move || {
                std::thread::sleep(remaining - SLEEP_ERROR);
                let _ = sender.try_send(Event::Alarm);
            });
        }
        remaining
    }

    /// Sends an event to the main loop after a delay.
    pub(super) fn send_after(&self, delay: Duration, event: Event) {
        let sender = self.sender.clone();
        tokio::spawn(async move {
            sleep(delay).await;
            sender.send(event).await
        });
    }

    pub(super) fn tick(&mut self, now: Time) -> Result<(), Error> {
        (self.hooks.tick)(self.core, now).map_err(Error::from_tick)?;
        // The hook may have interrupted the core.
        if self.finished { Ok(()) } else { self.drain() }
    }

    fn handle_event(&mut self, event: Event, now: Time) -> Result<(), Error> {
        match event {
            Event::Chunk(id, stream, chunk) => self.handle_chunk(id, stream, &chunk, now),
            Event::Idle(id) => self.report_stalled_line(id, now),
            Event::End(id, stream) => self.handle_end(id, stream, now),
            Event::Closed(id, input) => self.report_closed(id, input, now),
            Event::SpawnFailed(id, error) => self.handle_spawn_failure(id, error, now),
            Event::Supervisor => self.handle_supervisor_events(now),
            Event::Alarm => Ok(()),
        }
    }

    fn handle_supervisor_events(&mut self, now: Time) -> Result<(), Error> {
        self.supervisor.flush().map_err(supervisor_error)?;
        loop {
            match self.supervisor.poll_event() {
                Ok(Some(event)) => self.handle_process_event(event, now)?,
                Ok(None) => return Ok(()),
                Err(error) if error.kind() == ErrorKind::BrokenPipe => {
                    return self.handle_supervisor_exit(now);
                }
                Err(error) => return Err(supervisor_error(error)),
            }
        }
    }

    /// Handles the supervisor's notification that a process has started, failed to start or exited.
    fn handle_process_event(&mut self, event: ProcessEvent, now: Time) -> Result<(), Error> {
        match event {
            ProcessEvent::Spawned {
                incarnation_id,
                pid,
                ..
            } => self.handle_spawned(incarnation_id, pid, now),
            ProcessEvent::SpawnFailed {
                incarnation_id,
                error,
                is_exhausted,
            } => {
                // A lack of system resources is not the node's fault, so it aborts the run.
                if is_exhausted {
                    return Err(Error::exhausted(error));
                }
                self.handle_spawn_failure(incarnation_id, error, now)
            }
            ProcessEvent::Exited {
                incarnation_id,
                exit,
            } => self.handle_exit(incarnation_id, exit, now),
        }
    }

    /// Handles the death of the supervisor, after which no node can be started or signaled.
    fn handle_supervisor_exit(&mut self, now: Time) -> Result<(), Error> {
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
            self.drain()?;
        }
        self.core.handle(now, input);
        self.drain()
    }

    /// Executes the core's outputs.
    fn drain(&mut self) -> Result<(), Error> {
        while let Some(output) = self.core.poll_output() {
            self.execute(output)?;
        }
        Ok(())
    }

    /// Executes one output of the core, or defers it until the previous incarnation has exited.
    fn execute(&mut self, output: Output) -> Result<(), Error> {
        match output {
            Output::Start {
                id:
                    IncarnationId {
                        process: process_id,
                        ..
                    },
                ..
            }
            | Output::Kill {
                process: process_id,
                ..
            }
            | Output::CloseStdin {
                process: process_id,
            }
            | Output::Terminate {
                process: process_id,
            }
            | Output::Pause {
                process: process_id,
            }
            | Output::Resume {
                process: process_id,
            } if self.must_defer(process_id, &output) => {
                self.nodes[process_id].deferred.push(output);
            }
            Output::Deliver {
                process: process_id,
                id,
                src,
                body,
            } => self.deliver(process_id, id, &src, &body),
            Output::Start { id, wipe } => self.start_node(id, wipe)?,
            Output::CloseStdin {
                process: process_id,
            } => self.close_stdin(process_id),
            Output::Kill {
                process: process_id,
                ..
            } => self.signal(process_id, Signal::Kill)?,
            Output::Terminate {
                process: process_id,
            } => self.signal(process_id, Signal::Terminate)?,
            Output::Pause {
                process: process_id,
            } => self.signal(process_id, Signal::Stop)?,
            Output::Resume {
                process: process_id,
            } => self.signal(process_id, Signal::Continue)?,
            // Live processes use the real clock, disks and sockets, which no fault affects.
            Output::SetClock { .. }
            | Output::FailDiskCall { .. }
            | Output::Inspect { .. }
            | Output::Corrupt { .. }
            | Output::Socket { .. } => {}
            Output::Finished => self.finished = true,
        }
        Ok(())
    }

    fn signal(&mut self, process_id: ProcessId, signal: Signal) -> Result<(), Error> {
        let LiveNode { process, files, .. } = &mut self.nodes[process_id];
        let Some(process) = process else {
            return Ok(());
        };

        debug!(node = files.name.as_str(), ?signal, "sending a signal");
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
    fn must_defer(&self, process_id: ProcessId, output: &Output) -> bool {
        let node = &self.nodes[process_id];
        let Some(process) = &node.process else {
            return false;
        };
        match output {
            Output::Start { .. } => true,
            Output::Kill { .. } if !process.killed => false,
            _ => !node.deferred.is_empty(),
        }
    }

    /// Asks the supervisor to spawn an incarnation. `wipe` first empties its data directory.
    fn start_node(&mut self, incarnation_id: IncarnationId, wipe: bool) -> Result<(), Error> {
        // A failure to create the directory or the pipes is a harness error, not a node failure.
        let node = &mut self.nodes[incarnation_id.process];
        node.files.start_incarnation(wipe)?;
        let (process, stdio) = LiveProcess::with_pipes(incarnation_id, self.settings.line_limit)
            .map_err(|error| Error::exhausted(format!("failed to create pipes: {error}")))?;
        node.process = Some(process);

        let command = &self.settings.nodes[incarnation_id.process].command;
        let mut paths = node
            .files
            .paths(&self.shared_dir, self.settings.trace.as_ref());
        if antithesis::is_inherited() {
            paths.antithesis_file = None;
        }
        let mut spawn =
            command.spawn_request(incarnation_id, &node.files.name, paths, self.settings.seed);
        // Make Python print its stacks on SIGABRT. The variable comes first, so that the user can
        // override it.
        spawn
            .env
            .insert(0, (Runtime::PYTHON_VARIABLE.into(), "1".into()));

        debug!(node = spawn.name, program = ?spawn.program, args = ?spawn.args, "spawning");
        if let Err(error) = self.supervisor.spawn(spawn, stdio) {
            // The failure goes through the event queue, so that the core does not receive an input
            // while its outputs are being executed.
            let event = Event::SpawnFailed(incarnation_id, error.to_string());
            self.send_after(Duration::ZERO, event);
        }
        Ok(())
    }

    fn handle_spawned(&mut self, id: IncarnationId, pid: i32, now: Time) -> Result<(), Error> {
        let LiveNode { process, files, .. } = &mut self.nodes[id.process];
        debug!(node = files.name.as_str(), pid, "spawned");
        if let Some(process) = process {
            process.pid = Some(pid);
            // Reading starts only now, so that no output precedes `Input::Started`.
            for (stream, pipe) in process.unread.drain(..) {
                pipes::read(pipe, id, stream, &process.flow, self.sender.clone());
                process.open_pipes += 1;
            }
        }
        self.input(now, Input::Process(id, ProcessInput::Started))
    }

    fn handle_spawn_failure(
        &mut self,
        id: IncarnationId,
        error: String,
        now: Time,
    ) -> Result<(), Error> {
        let input = Input::Process(id, ProcessInput::SpawnFailed(error));
        self.end_incarnation(id.process, input, now)
    }

    /// Releases a node's process, reports its end as `input`, and executes the deferred outputs.
    pub(super) fn end_incarnation(
        &mut self,
        process_id: ProcessId,
        input: Input,
        now: Time,
    ) -> Result<(), Error> {
        self.close_stdin(process_id);
        self.nodes[process_id].process = None;
        let deferred = std::mem::take(&mut self.nodes[process_id].deferred);
        self.input(now, input)?;

        if !self.finished {
            for output in deferred {
                self.execute(output)?;
            }
        }
        Ok(())
    }
}

fn start_error(error: std::io::Error) -> Error {
    Error::new("failed to start the node supervisor", error)
}

/// Wraps an error on the supervisor's socket. It ends the run; closing the socket kills the nodes.
pub(super) fn supervisor_error(error: std::io::Error) -> Error {
    Error::new("failed to communicate with the node supervisor", error)
}
