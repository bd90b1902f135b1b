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

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs;
use std::io::{self, Write as _};
use std::path::PathBuf;
use std::time::{Duration, SystemTime};

use rand::Rng as _;
use swelkie_engine::{ASSERTION_MARKER, Engine, Exit, Input, Output};
use swelkie_protocol::text::{counted, list};
use swelkie_protocol::{CrashPoint, Rng, Time};
use swelkie_store::regular_file;
use swelkie_store::report::{Determinism, VirtualTime};
use swelkie_tracer::{DiskCall, DiskSettings, Halt, RandomSource, Tracee, Tracer, Watch};

use crate::platform;
use crate::programs::{
    DATA, Error, Fragment, Hooks, LineReader, LogBatch, NodeFiles, NodePaths, ProgramSettings,
    antithesis, create_data_dir, create_node_files, node_seed, push_line,
};
use crate::supervisor::{IncarnationId, ProcessEvent, Supervisor};

/// The virtual time that nodes have to exit after their stdin is closed.
const SHUTDOWN_GRACE_PERIOD: Duration = Duration::from_millis(200);
/// The real time that nodes may compute during shutdown, in watchdog ticks of 10 ms.
const SHUTDOWN_TICKS: u32 = 50;
/// The interval in nanoseconds between the starts of consecutive nodes, which jitter varies by up
/// to half. Many programs, including all JVMs, seed their random number generators from the clock,
/// and would otherwise all draw the same numbers.
const START_INTERVAL_NANOS: u64 = 3_000_000;
/// The earliest default start date, as the time since 1970: January 1, 2035. It is in the future,
/// because ID generators reject a clock that is before their own epoch.
const DEFAULT_START_DATE: Duration = Duration::from_secs(2_051_222_400);
/// The range in nanoseconds (10 days) of the random offset from the default start date. Without the
/// offset, programs that seed from the clock would draw the same numbers for every seed.
const MAX_WALL_OFFSET_NANOS: u64 = 10 * 86_400 * 1_000_000_000;
/// The virtual time after which an incomplete line is reported.
const INCOMPLETE_LINE_TIMEOUT: Duration = Duration::from_millis(200);
/// Environment variables that disable busy-waiting in some runtimes, since the tracer would have to
/// handle every iteration. They also disable .NET's debugger listener and its tiered compilation,
/// which takes longer than most runs.
const RUNTIME_VARIABLES: [[&str; 2]; 4] = [
    ["ERL_ZFLAGS", "+sbwt none +sbwtdcpu none +sbwtdio none"],
    ["DOTNET_TieredCompilation", "0"],
    ["DOTNET_ThreadPool_UnfairSemaphoreSpinLimit", "0"],
    ["DOTNET_EnableDiagnostics", "0"],
];
/// The virtual time for which a loopback TCP connection may wait for real time.
const MAX_TCP_STALL: Duration = Duration::from_millis(100);
/// The maximum number of steps at one instant of virtual time. More indicates an endless storm.
const MAX_STEPS_PER_INSTANT: u64 = 1_000_000;

/// The state of a node across all of its incarnations.
struct TracedNode {
    files: NodeFiles,
    process: Option<TracedProcess>,
    paused: bool,
    /// The source of the outcomes of power failures.
    power_rng: Rng,
    /// The node's wall-clock offset in nanoseconds, and its clock drift.
    clock_skew: (i128, f64),
    /// The largest number of refused system calls that an earlier incarnation has coped with.
    tolerated_refusals: u64,
}

/// One incarnation of a node.
struct TracedProcess {
    incarnation: u32,
    /// The index that the tracer has assigned to this incarnation.
    tracer_index: usize,
    lines: LineReader,
    /// `true` if the process has received input or a signal since it last ran.
    woken: bool,
    /// `true` if the harness has sent SIGTERM. An incomplete line is then not an anomaly.
    signaled: bool,
    /// `true` if the harness has closed stdin, which asks the process to exit.
    is_dismissed: bool,
    /// The time at which to report the incomplete line. `Time::MAX` once it has been reported.
    incomplete_line_deadline: Option<Time>,
    /// The closed state of `(stdin, stdout)` that was last reported to the engine.
    reported_closed: (bool, bool),
}

/// The driver's observations of a traced run, which complement the engine's results.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TracedReport {
    /// The degree to which the run is deterministic.
    pub time: VirtualTime,
    /// Warnings about sources of nondeterminism, throttled nodes and errors while writing logs.
    pub warnings: Vec<String>,
    /// The first panic in the stderr of each node's last incarnation.
    pub panics: Vec<Option<String>>,
}

struct Driver<'a> {
    engine: &'a mut Engine,
    settings: &'a ProgramSettings,
    hooks: Hooks<'a, Engine>,
    // Must be dropped before the supervisor, which cannot reap processes that are still traced.
    tracer: Tracer,
    supervisor: Supervisor,
    nodes: Vec<TracedNode>,
    shared_dir: PathBuf,
    /// The wall-clock time at the start of the run, as the time since 1970.
    start_date: Duration,
    /// The time from which TCP connections are inspected again.
    next_tcp_check: Time,
    /// `true` if a TCP connection was stalled at the last inspection.
    was_tcp_stalled: bool,
    /// The warning about the first file that a power failure could not affect.
    outside_file_warning: Option<String>,
    now: Time,
    /// The number of loop iterations since virtual time last advanced.
    steps: u64,
    /// Nodes that the tracer throttled because they never became idle.
    throttled: BTreeSet<usize>,
    log_error: Option<String>,
}

/// Returns `true` if this platform can simulate programs, which only x86-64 Linux can.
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
/// Returns an error if the system does not permit `ptrace`, if the run directory cannot be written,
/// or if a hook fails.
pub fn run<'a>(
    engine: &'a mut Engine,
    settings: &'a ProgramSettings,
    hooks: Hooks<'a, Engine>,
) -> Result<TracedReport, Error> {
    let temp_dir = settings.temporary.then_some(&*settings.run_dir);
    let (node_files, shared_dir) = create_node_files(settings)?;
    let run_dir = shared_dir
        .parent()
        .expect("the shared directory is in the run directory");
    let supervisor = Supervisor::start(temp_dir, Some(run_dir))
        .map_err(|error| Error::new("failed to start the node supervisor", error))?;
    let nodes = node_files.into_iter().map(|files| TracedNode {
        power_rng: settings.seed.child("power").fork(files.name.as_str()),
        files,
        process: None,
        paused: false,
        clock_skew: (0, 0.0),
        tolerated_refusals: 0,
    });
    let mut driver = Driver {
        engine,
        settings,
        hooks,
        supervisor,
        tracer: Tracer::new().map_err(|error| Error::new("failed to start the tracer", error))?,
        nodes: nodes.collect(),
        shared_dir,
        start_date: start_date(settings),
        next_tcp_check: Time::ZERO,
        was_tcp_stalled: false,
        outside_file_warning: None,
        now: Time::ZERO,
        steps: 0,
        throttled: BTreeSet::new(),
        log_error: None,
    };
    driver.event_loop()?;
    driver.shut_down()
}

/// Returns the wall-clock time at the start of the run, as the time since 1970.
fn start_date(settings: &ProgramSettings) -> Duration {
    if let Some(date) = settings.start_date {
        return date
            .duration_since(SystemTime::UNIX_EPOCH)
            .unwrap_or_default();
    }
    let offset = settings.seed.fork("day").next_u64() % MAX_WALL_OFFSET_NANOS;
    DEFAULT_START_DATE + Duration::from_nanos(offset)
}

impl Driver<'_> {
    fn event_loop(&mut self) -> Result<(), Error> {
        self.engine.handle(self.now, Input::Deadline);
        loop {
            while let Some(output) = self.engine.poll_output() {
                self.execute(output)?;
            }
            if self.tracer.poll_tick() || self.engine.journal().should_flush() {
                self.tick()?;
            }
            if self.engine.is_finished() {
                return Ok(());
            }
            if let Some(node) = self.next_runnable() {
                self.run_node(node)?;
            } else if self
                .engine
                .next_deadline()
                .is_some_and(|deadline| deadline <= self.now)
            {
                self.engine.handle(self.now, Input::Deadline);
            } else {
                let deadline = self.engine.next_deadline();
                let wakeups = (0..self.nodes.len()).filter_map(|node| self.next_wakeup(node));
                let next = wakeups.chain(deadline).min();
                self.advance_to(next.expect("an unfinished run has a pending deadline"));
            }
            self.check_limits();
        }
    }

    /// Advances the time to `next`, unless a socket requires attention first.
    fn advance_to(&mut self, next: Time) {
        if self.tracer.uses_sockets() {
            if self.wake_socket_readers() {
                return;
            }
            if let Some(node) = self.find_tcp_stall(next) {
                let reason = "a loopback TCP connection is stalled. It depends on the kernel's \
                              timers, such as that of delayed acknowledgments, or on a program \
                              outside the simulation. Both run in real time";
                self.report_limit(node, reason.to_owned());
                return;
            }
        }
        self.now = next;
        self.steps = 0;
    }

    /// Wakes the nodes to whose sockets others have written. Returns `true` if there were any.
    fn wake_socket_readers(&mut self) -> bool {
        let mut woke_any = false;
        for node in self.nodes.iter_mut().filter(|node| !node.paused) {
            if let Some(process) = &mut node.process
                && self.tracer.poll_files(process.tracer_index)
            {
                process.woken = true;
                woke_any = true;
            }
        }
        woke_any
    }

    /// Returns a node whose TCP connection would have been stalled for too long at the time `next`.
    fn find_tcp_stall(&mut self, next: Time) -> Option<usize> {
        if next < self.next_tcp_check {
            return None;
        }
        let is_long = self.was_tcp_stalled || next - self.now >= MAX_TCP_STALL;
        let stalled = self.tracer.stalled_on_tcp();
        self.next_tcp_check = next + MAX_TCP_STALL;
        self.was_tcp_stalled = stalled.is_some();
        if !is_long {
            return None;
        }

        let tracer_index = stalled?;
        self.nodes.iter().position(|node| {
            let process = node.process.as_ref();
            process.is_some_and(|process| process.tracer_index == tracer_index)
        })
    }

    /// Ends the run without blaming the node.
    fn report_limit(&mut self, node: usize, reason: String) {
        let input = Input::SimulatorLimit { node, reason };
        self.engine.handle(self.now, input);
    }

    /// Returns the refused system call that may be the reason why a process has exited.
    fn fatal_refusal(&self, node: usize, process: &TracedProcess) -> Option<&'static str> {
        if process.signaled || process.is_dismissed {
            return None;
        }
        // A program that got past this point in an earlier incarnation has a fallback.
        let refusals = self.tracer.refusals(process.tracer_index);
        if refusals.count <= self.nodes[node].tolerated_refusals {
            return None;
        }
        refusals.unresolved
    }

    /// Returns the time at which a node next needs to run if it receives no input.
    fn next_wakeup(&self, node: usize) -> Option<Time> {
        let node = &self.nodes[node];
        let process = node.process.as_ref().filter(|_| !node.paused)?;
        let next = self.tracer.next_wakeup(process.tracer_index).map(Time);
        let incomplete_line_deadline = process
            .incomplete_line_deadline
            .filter(|&deadline| deadline != Time::MAX);
        next.into_iter().chain(incomplete_line_deadline).min()
    }

    /// Returns the time up to which `node` can run before any other event is due.
    fn run_horizon(&mut self, node: usize) -> Time {
        let deadline = self.engine.next_deadline();
        let others = (0..self.nodes.len()).filter(|&other| other != node);
        let wakeups = others.filter_map(|other| {
            let state = &self.nodes[other];
            let woken = state.process.as_ref().is_some_and(|process| process.woken);
            let is_blocked = !woken || state.paused;
            if is_blocked {
                self.next_wakeup(other)
            } else {
                Some(self.now)
            }
        });
        let incomplete_line_deadline = self.nodes[node]
            .process
            .as_ref()
            .and_then(|process| process.incomplete_line_deadline);
        let next = wakeups
            .chain(deadline)
            .chain(incomplete_line_deadline)
            .min();
        next.unwrap_or(self.now).max(self.now)
    }

    fn next_runnable(&self) -> Option<usize> {
        let is_runnable = |&node: &usize| {
            let state = &self.nodes[node];
            let woken = state.process.as_ref().is_some_and(|process| process.woken);
            !state.paused && (woken || self.next_wakeup(node).is_some_and(|next| next <= self.now))
        };
        (0..self.nodes.len()).find(is_runnable)
    }

    fn tick(&mut self) -> Result<(), Error> {
        let result = (self.hooks.tick)(self.engine, self.now);
        result.map_err(|error| Error::new("failed to write the results", error))
    }

    fn check_limits(&mut self) {
        self.steps += 1;
        let bytes = self.engine.in_flight_bytes();
        let description = if bytes > self.settings.queue_limit {
            format!(
                "{bytes} bytes are in flight, which exceeds --queue-limit: the nodes are sending \
                 faster than the network delivers"
            )
        } else if self.steps > MAX_STEPS_PER_INSTANT {
            format!(
                "nodes replied to each other {MAX_STEPS_PER_INSTANT} times at {} without virtual \
                 time advancing; set a nonzero --latency",
                self.now
            )
        } else {
            return;
        };
        self.engine
            .handle(self.now, Input::Overload { description });
    }

    fn execute(&mut self, output: Output) -> Result<(), Error> {
        match output {
            Output::Deliver {
                node,
                id,
                src,
                body,
            } => {
                let TracedNode { files, process, .. } = &mut self.nodes[node];
                if let Some(process) = process {
                    let mut line = Vec::new();
                    push_line(&mut line, id, &src, &files.name, &body);
                    self.tracer.write_stdin(process.tracer_index, &line);
                    process.woken = true;
                    if self.engine.directory().is_client(src.as_str()) {
                        self.tracer.record_request(line.len());
                    }
                }
            }
            Output::Start {
                node,
                incarnation,
                wipe,
            } => self.start(IncarnationId { node, incarnation }, wipe)?,
            Output::Kill { node, power_loss } => self.kill(node, power_loss)?,
            Output::SetClock {
                node,
                offset_ns,
                drift,
            } => {
                self.nodes[node].clock_skew = (offset_ns, drift);
                self.set_clock(node);
            }
            Output::CloseStdin { node } => {
                if let Some(process) = &mut self.nodes[node].process {
                    self.tracer.close_stdin(process.tracer_index);
                    process.woken = true;
                    process.is_dismissed = true;
                }
            }
            Output::Terminate { node } => {
                if let Some(process) = &mut self.nodes[node].process {
                    self.tracer.terminate(process.tracer_index);
                    process.woken = true;
                    process.signaled = true;
                }
            }
            Output::Pause { node } => self.nodes[node].paused = true,
            Output::Resume { node } => {
                self.nodes[node].paused = false;
                if let Some(process) = &mut self.nodes[node].process {
                    process.woken |= self.tracer.continue_stopped(process.tracer_index);
                }
            }
            Output::Finished => {}
        }
        Ok(())
    }

    fn start(&mut self, incarnation_id: IncarnationId, wipe: bool) -> Result<(), Error> {
        let IncarnationId { node, incarnation } = incarnation_id;
        let state = &mut self.nodes[node];
        state.files.start_incarnation();
        state.paused = false;
        let data_dir = &state.files.data_dir;
        create_data_dir(data_dir, wipe).map_err(|error| {
            Error::with_path("failed to create the data directory", data_dir, error)
        })?;
        let input = match self.spawn(incarnation_id, wipe) {
            Ok(tracer_index) => {
                self.nodes[node].process = Some(TracedProcess {
                    incarnation,
                    tracer_index,
                    lines: LineReader::new(self.settings.line_limit),
                    woken: true,
                    signaled: false,
                    is_dismissed: false,
                    incomplete_line_deadline: None,
                    reported_closed: (false, false),
                });
                self.set_clock(node);
                Input::Started { node, incarnation }
            }
            Err(error) if error.kind() == io::ErrorKind::PermissionDenied => {
                let context = "failed to trace the node, which simulation requires (run `swelkie \
                             doctor` for advice, or omit --sim to run in real time)";
                return Err(Error::new(context, error));
            }
            Err(error) if error.kind() == io::ErrorKind::QuotaExceeded => {
                return Err(Error::exhausted(error));
            }
            Err(error) => Input::SpawnFailed {
                node,
                incarnation,
                error: error.to_string(),
            },
        };
        self.engine.handle(self.now, input);
        Ok(())
    }

    /// Spawns a process and attaches the tracer to it. Returns the tracer's index for the process.
    fn spawn(&mut self, incarnation_id: IncarnationId, is_wiped: bool) -> io::Result<usize> {
        const PIPE_SIZE: usize = 1 << 20;
        let files = &self.nodes[incarnation_id.node].files;
        let paths = NodePaths {
            data_dir: &files.data_dir,
            shared_dir: &self.shared_dir,
            antithesis_file: files.antithesis.path(),
            trace: None,
        };
        let command = &self.settings.nodes[incarnation_id.node].command;
        let mut spawn =
            command.spawn_request(incarnation_id, &files.name, paths, self.settings.seed);
        let runtime_variables =
            RUNTIME_VARIABLES.map(|variable| variable.map(OsString::from).into());
        spawn.env.splice(..0, runtime_variables);
        let seed = node_seed(self.settings.seed, &files.name, incarnation_id.incarnation);
        let random = |purpose: &str| -> RandomSource {
            let mut random = seed.fork(purpose);
            Box::new(move |bytes| random.fill_bytes(bytes))
        };
        let jitter = seed.fork("start").next_u64() % (START_INTERVAL_NANOS / 2);
        let start_ns = self.now.0 + incarnation_id.node as u64 * START_INTERVAL_NANOS + jitter;
        let disk = DiskSettings {
            directory: files.data_dir.clone(),
            sync_latency_ns: (Time::ZERO + self.settings.disk_latency).0,
            rng: seed.fork("disk"),
            tracks_unsynced: self.engine.needs_unsynced_changes(),
            is_wiped,
        };
        let (child_stdin, stdin) = platform::pipe()?;
        let (stdout, child_stdout) = platform::pipe()?;
        let (stderr, child_stderr) = platform::pipe()?;
        for end in [&stdin, &stdout, &stderr] {
            platform::set_nonblocking(end)?;
            platform::grow_pipe(end, PIPE_SIZE);
        }
        self.supervisor
            .spawn(spawn, [child_stdin, child_stdout, child_stderr])?;
        let pidfd = self.wait_for_pidfd()?;
        self.tracer.attach(Tracee {
            pidfd,
            stdin,
            stdout,
            stderr,
            start_ns,
            start_date_ns: self.start_date.as_nanos() as u64,
            random: random("system"),
            explore: self.settings.explore.then(|| random("explore")),
            log_syscalls: self.settings.log_syscalls,
            disk: Some(disk),
            halt_after_output: self.engine.reacts_to_output(),
            watch: Some(Watch {
                stderr_text: ASSERTION_MARKER,
                file_name: antithesis::FILE_NAME,
            }),
        })
    }

    fn wait_for_pidfd(&mut self) -> io::Result<std::os::fd::OwnedFd> {
        loop {
            match self.supervisor.poll_event_with_pidfd()? {
                Some((ProcessEvent::Spawned { .. }, Some(pidfd))) => return Ok(pidfd),
                Some((
                    ProcessEvent::SpawnFailed {
                        error,
                        is_exhausted,
                        ..
                    },
                    _,
                )) => {
                    return Err(match is_exhausted {
                        true => io::Error::new(io::ErrorKind::QuotaExceeded, error),
                        false => io::Error::other(error),
                    });
                }
                // The exit of an earlier incarnation, which the tracer has already reported.
                Some(_) => {}
                None => self.supervisor.wait(Vec::new(), None)?,
            }
        }
    }

    /// Applies a node's clock offset and drift to its current process.
    fn set_clock(&mut self, node: usize) {
        let TracedNode {
            process,
            clock_skew,
            ..
        } = &self.nodes[node];
        if let Some(process) = process {
            let offset_ns = clock_skew.0;
            let drift_ppm = (clock_skew.1 * 1e6) as i64;
            self.tracer
                .set_clock(process.tracer_index, self.now.0, offset_ns, drift_ppm);
        }
    }

    fn kill(&mut self, node: usize, power_loss: bool) -> Result<(), Error> {
        let process = self.nodes[node].process.take();
        if let Some(process) = &process {
            self.tracer.kill(process.tracer_index);
        }
        if power_loss {
            self.lose_power(node)?;
        }
        if let Some(process) = process {
            self.report_logs(node, &process);
            // Output that was written just before the kill is still delivered.
            self.report_output(node, process, Some(Exit::Signal(9)), true);
        }
        Ok(())
    }

    /// Undoes a part of the unsynced changes of a node that is down.
    fn lose_power(&mut self, node: usize) -> Result<(), Error> {
        let TracedNode {
            files, power_rng, ..
        } = &mut self.nodes[node];
        let data_dir = &files.data_dir;
        if let Some(storage) = self.tracer.unmodeled_storage(data_dir) {
            let reason = format!("the effect of a power failure is unknown, because {storage}");
            self.report_limit(node, reason);
            return Ok(());
        }
        if let Some(file) = self.tracer.file_outside(data_dir) {
            self.outside_file_warning.get_or_insert(format!(
                "power failures did not test {file}, which {} opened for writing: they undo only \
                 changes in a node's data directory, ${DATA}",
                files.name
            ));
        }

        let undone = create_data_dir(data_dir, true)
            .and_then(|()| self.tracer.lose_power(data_dir, power_rng))
            .map_err(|error| Error::with_path("failed to restore the files in", data_dir, error))?;
        if !undone.is_empty() {
            self.engine
                .handle(self.now, Input::ChangesUndone { node, undone });
        }
        Ok(())
    }

    /// Runs a node until it blocks, and passes its output to the engine.
    fn run_node(&mut self, node: usize) -> Result<(), Error> {
        let until = self.run_horizon(node);
        let mut process = self.nodes[node]
            .process
            .take()
            .expect("a runnable node has a process");
        process.woken = false;
        let tracer_index = process.tracer_index;
        let watches_disk = self.engine.watches_disk(node);
        self.tracer.halt_at_disk_calls(tracer_index, watches_disk);
        let (engine, tick, now) = (&mut *self.engine, &mut self.hooks.tick, self.now);
        let mut tick_result = Ok(());
        let (halt, stopped_at) = self
            .tracer
            .run(process.tracer_index, now.0, until.0, &mut || {
                tick_result = tick(engine, now);
                tick_result.is_ok() && !engine.is_finished()
            });
        tick_result.map_err(|error| Error::new("failed to write the results", error))?;
        let now = Time(stopped_at);
        if now > self.now {
            self.now = now;
            self.steps = 0;
        }
        if self.tracer.is_throttled(process.tracer_index) {
            self.engine.handle(self.now, Input::NeverIdle);
            // If the engine has finished, it has already reported a message storm.
            if !self.engine.is_finished() {
                self.throttled.insert(node);
            }
        }
        let exit = self
            .tracer
            .exit_status(process.tracer_index)
            .map(|exit| match exit {
                swelkie_tracer::Exit::Code(code) => Exit::Code(code),
                swelkie_tracer::Exit::Signal(signal) => Exit::Signal(signal),
            });
        if exit.is_some() {
            // Kill any descendants that the process left behind.
            self.tracer.kill(process.tracer_index);
        }
        self.report_logs(node, &process);
        if let Some(exit) = exit
            && let Some(call) = self.fatal_refusal(node, &process)
        {
            let reason = format!(
                "it {exit} right after the simulator refused its `{call}` call with ENOSYS"
            );
            self.report_limit(node, reason);
        }
        let tolerated = &mut self.nodes[node].tolerated_refusals;
        *tolerated = self.tracer.refusals(tracer_index).tolerated.max(*tolerated);
        let was_signaled = process.signaled;
        let has_sent = self.report_output(node, process, exit, was_signaled);
        if watches_disk && exit.is_none() {
            self.report_crash_points(node, tracer_index, has_sent);
        }
        let name = &self.nodes[node].files.name;
        let input = match halt {
            Halt::Idle | Halt::Interrupted => return Ok(()),
            Halt::InfiniteLoop => Input::Runaway {
                node,
                description: format!(
                    "{name} ran for several seconds without blocking, and may be in an infinite loop"
                ),
            },
            Halt::MemoryLimit => Input::Runaway {
                node,
                description: format!(
                    "{name} uses more than 2 GiB of memory, and may have a memory leak"
                ),
            },
            Halt::BusyWait => Input::SimulatorLimit {
                node,
                reason:
                    "a thread ran for several seconds without blocking. It may be busy-waiting for \
                 another thread, a timer or a message, which the simulator holds back while the \
                 thread runs"
                        .to_owned(),
            },
            Halt::NoFallback { call } => Input::SimulatorLimit {
                node,
                reason: format!("it relies on `{call}`, which the simulator refuses with ENOSYS"),
            },
            Halt::SetupFailed { errno } => {
                let mut reason = "the virtual clock cannot be installed in a program".to_owned();
                if let Some(errno) = errno {
                    reason += &format!(": {}", io::Error::from_raw_os_error(errno));
                }
                Input::SimulatorLimit { node, reason }
            }
            Halt::Blocked { call } => Input::SimulatorLimit {
                node,
                reason: format!(
                    "a thread is blocked in a system call{}, waiting for an event that the \
                     simulator does not model",
                    call.map_or_else(String::new, |call| format!(" (`{call}`)"))
                ),
            },
        };
        self.engine.handle(self.now, input);
        Ok(())
    }

    /// Reports the crash points at which a node has stopped. `has_sent` is `true` if it has just
    /// written a line to stdout.
    fn report_crash_points(&mut self, node: usize, tracer_index: usize, has_sent: bool) {
        let is_unsynced = has_sent && self.tracer.has_unsynced(&self.nodes[node].files.data_dir);
        let send = is_unsynced.then(|| DiskCall {
            kind: CrashPoint::UnsyncedSend,
            file: String::new(),
        });
        for DiskCall { kind: point, file } in send
            .into_iter()
            .chain(self.tracer.take_disk_call(tracer_index))
        {
            self.engine
                .handle(self.now, Input::CrashPoint { node, point, file });
        }
    }

    /// Passes a node's output to the engine, followed by its exit if it has exited. Returns `true`
    /// if the output completed a line.
    fn report_output(
        &mut self,
        node: usize,
        mut process: TracedProcess,
        exit: Option<Exit>,
        was_signaled: bool,
    ) -> bool {
        let incarnation = process.incarnation;
        let output = self.tracer.take_stdout(process.tracer_index);
        if !output.is_empty() {
            process.incomplete_line_deadline = None;
        }
        let completed = process.lines.feed(&output);
        let has_lines = !completed.lines.is_empty();
        let fragment = |Fragment {
                            prefix,
                            len,
                            too_long,
                        }| Input::DiscardedLine {
            node,
            incarnation,
            prefix,
            len,
            too_long,
        };
        let lines = process.lines.split(completed.lines).map(|line| match line {
            Ok(line) => Input::Line {
                node,
                incarnation,
                line,
            },
            Err(overlong) => fragment(overlong),
        });
        for input in completed.overlong.map(fragment).into_iter().chain(lines) {
            self.engine.handle(self.now, input);
        }
        let Some(exit) = exit else {
            self.report_stream_state(node, &mut process);
            self.nodes[node].process = Some(process);
            return has_lines;
        };
        let remainder = process.lines.finish();
        if let Some(remainder) = remainder.filter(|remainder| remainder.too_long || !was_signaled) {
            self.engine.handle(self.now, fragment(remainder));
        }
        self.finish_logs(IncarnationId { node, incarnation });
        let stderr_tail = self.nodes[node].files.stderr.tail_excerpt();
        let input = Input::Exited {
            node,
            incarnation,
            exit,
            stderr_tail,
        };
        self.engine.handle(self.now, input);
        has_lines
    }

    /// Reports a stalled incomplete line, and a closed stdin or stdout, of a running node.
    fn report_stream_state(&mut self, node: usize, process: &mut TracedProcess) {
        let incarnation = process.incarnation;
        match (
            process.lines.incomplete_line(),
            process.incomplete_line_deadline,
        ) {
            (None, _) => process.incomplete_line_deadline = None,
            (Some(_), None) => {
                process.incomplete_line_deadline = Some(self.now + INCOMPLETE_LINE_TIMEOUT)
            }
            (Some(Fragment { prefix, len, .. }), Some(deadline)) if deadline <= self.now => {
                process.incomplete_line_deadline = Some(Time::MAX);
                let input = Input::PartialLine {
                    node,
                    incarnation,
                    prefix,
                    len,
                };
                self.engine.handle(self.now, input);
            }
            _ => {}
        }
        let closed = self.tracer.closed_streams(process.tracer_index);
        let reported = std::mem::replace(&mut process.reported_closed, closed);
        if closed.0 && !reported.0 {
            self.engine
                .handle(self.now, Input::StdinClosed { node, incarnation });
        }
        if closed.1 && !reported.1 {
            self.engine
                .handle(self.now, Input::StdoutClosed { node, incarnation });
        }
    }

    /// Writes a node's new output to its logs, and passes the relevant lines to the engine.
    fn report_logs(&mut self, node: usize, process: &TracedProcess) {
        let (tracer_index, incarnation) = (process.tracer_index, process.incarnation);
        let id = IncarnationId { node, incarnation };
        if self.tracer.has_opened_watched_file(tracer_index) {
            self.read_antithesis(id, false);
        }
        let calls = self.tracer.take_syscall_log(tracer_index);
        if !calls.is_empty() {
            let path = self.nodes[node]
                .files
                .stderr
                .path()
                .with_extension("")
                .with_extension("calls.log");
            let file =
                regular_file::open_with(fs::File::options().create(true).append(true), &path);
            let written = file.and_then(|mut file| writeln!(file, "{}", calls.join("\n")));
            if let Err(error) = written {
                let message = Error::with_path("failed to write", &path, error).to_string();
                self.log_error.get_or_insert(message);
            }
        }
        let chunk = self.tracer.take_stderr(tracer_index);
        if chunk.is_empty() {
            return;
        }
        let log = &mut self.nodes[node].files.stderr;
        let batch = log.lines(&chunk);
        if let Err(error) = log.write(&chunk) {
            let message = Error::with_path("failed to write", log.path(), error).to_string();
            self.log_error.get_or_insert(message);
        }
        self.report_stderr(id, batch);
    }

    /// Reports the rest of the logs of a process that has exited.
    fn finish_logs(&mut self, id: IncarnationId) {
        let batch = self.nodes[id.node].files.stderr.last_line();
        self.report_stderr(id, batch);
        self.read_antithesis(id, true);
    }

    fn report_stderr(&mut self, id: IncarnationId, batch: LogBatch) {
        if let Some(hook) = &mut self.hooks.stderr {
            batch.lines().for_each(|line| hook(id.node, &line));
        }
        for input in batch.inputs(id, self.engine.needs_all_logs()) {
            self.engine.handle(self.now, input);
        }
    }

    fn read_antithesis(&mut self, id: IncarnationId, is_last: bool) {
        for input in self.nodes[id.node].files.antithesis.read(id, is_last) {
            self.engine.handle(self.now, input);
        }
    }

    /// Closes each node's stdin, waits for a grace period, and then kills the node.
    fn shut_down(mut self) -> Result<TracedReport, Error> {
        // Collected first, because many nodes panic when their stdin closes.
        let panics = self
            .nodes
            .iter()
            .map(|node| node.files.stderr.first_panic())
            .collect();
        for (node, state) in self.nodes.iter().enumerate() {
            if state.files.has_data() {
                self.engine.handle(self.now, Input::DataStored { node });
            }
        }
        let (start, end) = (self.now, self.now + SHUTDOWN_GRACE_PERIOD);
        let mut ticks_left = SHUTDOWN_TICKS;
        for node in 0..self.nodes.len() {
            let Some(process) = self.nodes[node].process.take() else {
                continue;
            };
            let (tracer_index, incarnation) = (process.tracer_index, process.incarnation);
            self.tracer.close_stdin(tracer_index);
            self.tracer.halt_at_disk_calls(tracer_index, false);
            let mut now = start;
            while now <= end && self.tracer.exit_status(tracer_index).is_none() {
                self.now = now;
                let mut keep_running = || {
                    ticks_left = ticks_left.saturating_sub(1);
                    ticks_left > 0
                };
                if self
                    .tracer
                    .run(tracer_index, now.0, now.0, &mut keep_running)
                    .0
                    != Halt::Idle
                {
                    break;
                }
                self.report_logs(node, &process);
                match self.tracer.next_wakeup(tracer_index) {
                    Some(next) => now = Time(next).max(now),
                    None => break,
                }
            }
            self.tracer.kill(tracer_index);
            self.report_logs(node, &process);
            self.finish_logs(IncarnationId { node, incarnation });
        }
        self.now = start;
        let result = self.supervisor.shut_down();
        result.map_err(|error| Error::new("failed to stop the node processes", error))?;
        self.tick()?;
        let sources = self.tracer.nondeterminism();
        let determinism = match (sources.is_empty(), self.tracer.emulates_cpuid()) {
            (true, true) => Determinism::Exact,
            (true, false) => Determinism::SameMachine,
            (false, _) => Determinism::BestEffort,
        };
        let nondeterminism_warnings = sources.iter().map(|(source, &count)| {
            let times = counted(count, "time", "times");
            format!("this run may not be reproducible from its seed: {source} ({times})")
        });
        let processors = swelkie_tracer::CPU_COUNT;
        let throttled: Vec<&str> = (self.throttled.iter())
            .map(|&node| self.nodes[node].files.name.as_str())
            .collect();
        let throttle_warning = (!throttled.is_empty()).then(|| {
            format!(
                "{} never became idle and had to be throttled: a node that forwards messages must \
                 remember what it has already sent, and a node that waits must block instead of \
                 spinning",
                list(&throttled, 5)
            )
        });
        Ok(TracedReport {
            panics,
            time: VirtualTime {
                determinism,
                processors,
            },
            warnings: nondeterminism_warnings
                .chain(throttle_warning)
                .chain(self.outside_file_warning)
                .chain(self.log_error)
                .collect(),
        })
    }
}
