//! The traced driver: any program as a node, under virtual time.
//!
//! ```text
//!   loop:  drain outputs ─► start, feed, kill, pause nodes
//!          somebody can go on ─► run the first of them until it waits; its lines are inputs
//!          nobody ─► now := min(engine's deadline, every node's next moment)
//! ```
//!
//! What live runs promise of lines, exits and stderr holds here too. How the tracer makes programs
//! wait, and what a node's clock shows, is told in [`swelkie_tracer`].

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs;
use std::io::{self, Write as _};
use std::path::PathBuf;
use std::time::Duration;

use rand::Rng as _;
use rustix::event::{PollFd, PollFlags, poll};
use swelkie_engine::{Engine, Exit, Input, Output};
use swelkie_protocol::Time;
use swelkie_protocol::text::{counted, list};
use swelkie_store::report::{Level, VirtualTime};
use swelkie_tracer::{Halt, Random, Start, Tracer};

use crate::platform;
use crate::programs::{
    Error, Fragment, Home, Hooks, LineReader, Places, ProgramSettings, make_data_dir, node_seed,
    open_homes, push_line,
};
use crate::supervisor::{Life, ProcessEvent, Supervisor};

/// How long nodes have to end by themselves after their stdin was closed, in virtual time.
const FAREWELL: Duration = Duration::from_millis(200);
/// For so long, in steps of 10 ms of real time, nodes may compute meanwhile.
const PATIENCE: u32 = 50;
/// Programs begin one after the other, so many nanoseconds apart or up to half as much more or less: many
/// seed their random numbers with the time in milliseconds or nanoseconds, as Java does for all of them, and would
/// all draw the same ones.
const APART: u64 = 3_000_000;
/// And they would draw the same ones with every seed if the run did not begin at another time of these days.
const DAYS: u64 = 10 * 86_400 * 1_000_000_000;
/// How long a line may have no end.
const HALF_LINE: Duration = Duration::from_millis(200);
/// Some runtimes wait in busy loops, each turn of which would have to be looked at, unless they are told not to.
/// .NET also waits for a debugger, and compiles what is used often once more, which takes longer than most runs.
const RUNTIMES: [[&str; 2]; 4] = [
    ["ERL_ZFLAGS", "+sbwt none +sbwtdcpu none +sbwtdio none"],
    ["DOTNET_TieredCompilation", "0"],
    ["DOTNET_ThreadPool_UnfairSemaphoreSpinLimit", "0"],
    ["DOTNET_EnableDiagnostics", "0"],
];
/// More outputs and turns than this without the clock moving are a storm that never ends.
const MOST_AT_ONCE: u64 = 1_000_000;

/// A node over all its lives.
struct TracedNode {
    home: Home,
    process: Option<TracedProcess>,
    paused: bool,
    /// By how much the time of day is ahead, and how much faster clocks are.
    clock: (Duration, f64),
}

/// One life of a node.
struct TracedProcess {
    life: u32,
    /// Its number with the tracer.
    number: usize,
    lines: LineReader,
    /// It was given something, and has not run since.
    woken: bool,
    /// We sent SIGTERM: half a line is no anomaly.
    ended_by_us: bool,
    /// When half a line, with nothing after it, is told of; never again once it was.
    half_line: Option<Time>,
    /// Whether the engine knows that it closed stdin, and stdout.
    told_closed: (bool, bool),
}

/// How a run went, apart from what the engine knows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TracedReport {
    /// How far it can be repeated.
    pub time: VirtualTime,
    /// What may be otherwise in a repetition, who was slowed down, and why something that a node wrote to
    /// stderr is not in its log.
    pub warnings: Vec<String>,
    /// The first panic in the stderr of each node's last incarnation.
    pub panics: Vec<Option<String>>,
}

struct Driver<'a> {
    engine: &'a mut Engine,
    settings: &'a ProgramSettings,
    hooks: Hooks<'a, Engine>,
    // Before the supervisor: it cannot end what is traced.
    tracer: Tracer,
    supervisor: Supervisor,
    nodes: Vec<TracedNode>,
    shared: PathBuf,
    /// By how much the time of day is ahead in all nodes.
    day: Duration,
    now: Time,
    /// Outputs and turns since the clock moved.
    steps: u64,
    /// Nodes that never come to rest.
    endless: BTreeSet<usize>,
    unlogged: Option<String>,
}

/// Runs the engine with traced processes until it is finished; when it returns, in whatever way, no
/// process of the run is left.
///
/// # Errors
/// If this system does not let programs be traced, the run's directory cannot be written, or a hook
/// fails.
pub fn run<'a>(
    engine: &'a mut Engine,
    settings: &'a ProgramSettings,
    hooks: Hooks<'a, Engine>,
) -> Result<TracedReport, Error> {
    let scratch = settings.temporary.then_some(&*settings.run_dir);
    let (homes, shared) = open_homes(settings)?;
    let run_dir = shared.parent().expect("the run's directory");
    let supervisor = Supervisor::start(scratch, Some(run_dir))
        .map_err(|error| Error::new("starting the supervisor of the node processes", error))?;
    let nodes = homes.into_iter().map(|home| TracedNode {
        home,
        process: None,
        paused: false,
        clock: (Duration::ZERO, 0.0),
    });
    let mut driver = Driver {
        engine,
        settings,
        hooks,
        supervisor,
        tracer: Tracer::new().map_err(|error| Error::new("tracing programs", error))?,
        nodes: nodes.collect(),
        shared,
        day: Duration::from_nanos(settings.seed.fork("day").next_u64() % DAYS),
        now: Time::ZERO,
        steps: 0,
        endless: BTreeSet::new(),
        unlogged: None,
    };
    driver.serve()?;
    driver.finish()
}

impl Driver<'_> {
    fn serve(&mut self) -> Result<(), Error> {
        self.engine.handle(self.now, Input::Deadline);
        loop {
            while let Some(output) = self.engine.poll_output() {
                self.carry_out(output)?;
            }
            self.tick()?;
            if self.engine.is_finished() {
                return Ok(());
            }
            if let Some(node) = self.next_to_run() {
                self.run_node(node)?;
            } else if self
                .engine
                .next_deadline()
                .is_some_and(|due| due <= self.now)
            {
                self.engine.handle(self.now, Input::Deadline);
            } else {
                let deadline = self.engine.next_deadline();
                let moments = (0..self.nodes.len()).filter_map(|node| self.moment(node));
                let next = moments.chain(deadline).min();
                self.now = next.expect("a run that is not over has a time-out that is due");
                self.steps = 0;
            }
            self.watch_limits();
        }
    }

    /// When a node goes on by itself.
    fn moment(&self, node: usize) -> Option<Time> {
        let node = &self.nodes[node];
        let process = node.process.as_ref().filter(|_| !node.paused)?;
        let next = self.tracer.next(process.number).map(Time);
        let half_line = process.half_line.filter(|&at| at != Time::MAX);
        next.into_iter().chain(half_line).min()
    }

    /// Before then nothing happens but what this node does.
    fn alone_until(&mut self, node: usize) -> Time {
        let deadline = self.engine.next_deadline();
        let others = (0..self.nodes.len()).filter(|&other| other != node);
        let moments = others.filter_map(|other| {
            let state = &self.nodes[other];
            let woken = state.process.as_ref().is_some_and(|process| process.woken);
            let waits = !woken || state.paused;
            if waits {
                self.moment(other)
            } else {
                Some(self.now)
            }
        });
        let half_line = self.nodes[node]
            .process
            .as_ref()
            .and_then(|process| process.half_line);
        let next = moments.chain(deadline).chain(half_line).min();
        next.unwrap_or(self.now).max(self.now)
    }

    fn next_to_run(&self) -> Option<usize> {
        let goes_on = |&node: &usize| {
            let state = &self.nodes[node];
            let woken = state.process.as_ref().is_some_and(|process| process.woken);
            !state.paused && (woken || self.moment(node).is_some_and(|next| next <= self.now))
        };
        (0..self.nodes.len()).find(goes_on)
    }

    fn tick(&mut self) -> Result<(), Error> {
        let done = (self.hooks.tick)(self.engine, self.now);
        done.map_err(|error| Error::new("writing the run's results", error))
    }

    fn watch_limits(&mut self) {
        self.steps += 1;
        let bytes = self.engine.in_flight_bytes();
        let story = if bytes > self.settings.queue_limit {
            format!(
                "{bytes} bytes are in flight, more than --queue-limit allows: the nodes send more than the network delivers"
            )
        } else if self.steps > MOST_AT_ONCE {
            format!(
                "nodes answered each other {MOST_AT_ONCE} times at {} without the clock moving on; give the network some --latency",
                self.now
            )
        } else {
            return;
        };
        self.engine.handle(self.now, Input::Overload { story });
    }

    fn carry_out(&mut self, output: Output) -> Result<(), Error> {
        match output {
            Output::Deliver {
                node,
                id,
                src,
                body,
            } => {
                let TracedNode { home, process, .. } = &mut self.nodes[node];
                if let Some(process) = process {
                    let mut line = Vec::new();
                    push_line(&mut line, id, &src, &home.name, &body);
                    self.tracer.write(process.number, &line);
                    process.woken = true;
                    if self.engine.directory().is_client(src.as_str()) {
                        self.tracer.request(line.len());
                    }
                }
            }
            Output::Start {
                node,
                incarnation,
                wipe,
            } => self.start(Life { node, incarnation }, wipe)?,
            Output::Kill { node, power } => self.kill(node, power)?,
            Output::Clock { node, ahead, drift } => {
                self.nodes[node].clock = (ahead, drift);
                self.set_clock(node);
            }
            Output::Close { node } => {
                if let Some(process) = &mut self.nodes[node].process {
                    self.tracer.close_stdin(process.number);
                    process.woken = true;
                }
            }
            Output::Terminate { node } => {
                if let Some(process) = &mut self.nodes[node].process {
                    self.tracer.terminate(process.number);
                    process.woken = true;
                    process.ended_by_us = true;
                }
            }
            Output::Pause { node } => self.nodes[node].paused = true,
            Output::Resume { node } => {
                self.nodes[node].paused = false;
                if let Some(process) = &mut self.nodes[node].process {
                    process.woken |= self.tracer.continue_stopped(process.number);
                }
            }
            Output::Finished => {}
        }
        Ok(())
    }

    fn start(&mut self, life: Life, wipe: bool) -> Result<(), Error> {
        let Life { node, incarnation } = life;
        let state = &mut self.nodes[node];
        state.home.stderr.begin_life();
        state.paused = false;
        let data = &state.home.data;
        make_data_dir(data, wipe)
            .map_err(|error| Error::at("making a place to work in at", data, error))?;
        let input = match self.spawn(life) {
            Ok(number) => {
                self.nodes[node].process = Some(TracedProcess {
                    life: incarnation,
                    number,
                    lines: LineReader::new(self.settings.line_limit),
                    woken: true,
                    ended_by_us: false,
                    half_line: None,
                    told_closed: (false, false),
                });
                self.set_clock(node);
                Input::Started { node, incarnation }
            }
            Err(error) if error.kind() == io::ErrorKind::PermissionDenied => {
                let doing = "tracing programs, which virtual time needs (`swelkie doctor` says what \
                     helps; without --sim they run as they are)";
                return Err(Error::new(doing, error));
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

    /// Starts a process and has it traced; gives its number with the tracer.
    fn spawn(&mut self, life: Life) -> io::Result<usize> {
        const LARGE_PIPE: usize = 1 << 20;
        let home = &self.nodes[life.node].home;
        let places = Places {
            data: &home.data,
            shared: &self.shared,
            trace: None,
        };
        let command = &self.settings.nodes[life.node].command;
        let mut spawn = command.spawn(life, &home.name, places, self.settings.seed);
        let runtimes = RUNTIMES.map(|variable| variable.map(OsString::from).into());
        spawn.env.splice(..0, runtimes);
        let seed = node_seed(self.settings.seed, &home.name, life.incarnation);
        let random = |purpose: &str| -> Random {
            let mut random = seed.fork(purpose);
            Box::new(move |bytes| random.fill_bytes(bytes))
        };
        let late = seed.fork("start").next_u64() % (APART / 2);
        let begins = self.now.0 + life.node as u64 * APART + late;
        let disk = self.settings.power_fails.then(|| home.data.clone());
        let (child_stdin, stdin) = platform::pipe()?;
        let (stdout, child_stdout) = platform::pipe()?;
        let (stderr, child_stderr) = platform::pipe()?;
        for end in [&stdin, &stdout, &stderr] {
            platform::set_nonblocking(end)?;
            platform::grow_pipe(end, LARGE_PIPE);
        }
        self.supervisor
            .spawn(spawn, [child_stdin, child_stdout, child_stderr])?;
        let process = self.wait_for_process()?;
        self.tracer.attach(Start {
            process,
            stdin,
            stdout,
            stderr,
            begins,
            random: random("system"),
            explore: self.settings.explore.then(|| random("explore")),
            calls: self.settings.calls,
            disk,
        })
    }

    fn wait_for_process(&mut self) -> io::Result<std::os::fd::OwnedFd> {
        loop {
            match self.supervisor.poll_event_and_handle()? {
                Some((ProcessEvent::Spawned { .. }, Some(handle))) => return Ok(handle),
                Some((ProcessEvent::SpawnFailed { error, .. }, _)) => {
                    return Err(io::Error::other(error));
                }
                // Of lives whose end the tracer has told.
                Some(_) => {}
                None => {
                    let mut fds = [PollFd::from_borrowed_fd(
                        self.supervisor.fd(),
                        PollFlags::IN,
                    )];
                    rustix::io::retry_on_intr(|| poll(&mut fds, None))?;
                }
            }
        }
    }

    /// A node's clocks are set, or it has a new process that looks at them.
    fn set_clock(&mut self, node: usize) {
        let TracedNode { process, clock, .. } = &self.nodes[node];
        if let Some(process) = process {
            let ahead = (self.day + clock.0).as_nanos() as u64;
            let gain = (clock.1 * 1e6) as i64;
            self.tracer
                .set_clock(process.number, self.now.0, ahead, gain);
        }
    }

    fn kill(&mut self, node: usize, power: bool) -> Result<(), Error> {
        if let Some(process) = self.nodes[node].process.take() {
            self.tracer.kill(process.number);
            if power {
                let data = &self.nodes[node].home.data;
                make_data_dir(data, true)
                    .and_then(|()| self.tracer.restore_synced(process.number))
                    .map_err(|error| Error::at("restoring the synced files in", data, error))?;
            }
            self.hear_stderr(node, process.number);
            // What it wrote in its last moment was written.
            self.hand_in(node, process, Some(Exit::Signal(9)), true);
        }
        Ok(())
    }

    /// Lets a node go on until it waits, and hands in what it has written.
    fn run_node(&mut self, node: usize) -> Result<(), Error> {
        let until = self.alone_until(node);
        let mut process = self.nodes[node].process.take().expect("it goes on");
        process.woken = false;
        let (engine, tick, now) = (&mut *self.engine, &mut self.hooks.tick, self.now);
        let mut watched = Ok(());
        let (ran, then) = self.tracer.run(process.number, now.0, until.0, &mut || {
            watched = tick(engine, now);
            watched.is_ok() && !engine.is_finished()
        });
        watched.map_err(|error| Error::new("writing the run's results", error))?;
        let now = Time(then);
        if now > self.now {
            self.now = now;
            self.steps = 0;
        }
        if self.tracer.is_endless(process.number) {
            self.engine.handle(self.now, Input::Restless);
            // Otherwise it was a storm, and that is told.
            if !self.engine.is_finished() {
                self.endless.insert(node);
            }
        }
        self.hear_stderr(node, process.number);
        let exit = self.tracer.exit(process.number).map(|exit| match exit {
            swelkie_tracer::Exit::Code(code) => Exit::Code(code),
            swelkie_tracer::Exit::Signal(signal) => Exit::Signal(signal),
        });
        if exit.is_some() {
            // What it started and left behind.
            self.tracer.kill(process.number);
        }
        let by_us = process.ended_by_us;
        self.hand_in(node, process, exit, by_us);
        let name = &self.nodes[node].home.name;
        let input = match ran {
            Halt::Waits | Halt::Interrupted => return Ok(()),
            Halt::Spins => Input::Endless {
                story: format!("{name} computed for seconds without waiting for anything: a loop that never ends?"),
            },
            Halt::Swells => Input::Endless {
                story: format!("{name} has more than 2 GiB of memory: does it keep what it no longer needs?"),
            },
            Halt::BusyWaits => Input::SimulatorLimit {
                node,
                reason: "a thread ran for seconds without blocking. It may be busy-waiting for another thread, a timer or a message, which the simulator holds back while the thread runs".to_owned(),
            },
            Halt::Blocked { call } => Input::SimulatorLimit {
                node,
                reason: format!(
                    "a thread is blocked in a system call{}, waiting for an event that the simulator does not model",
                    call.map_or_else(String::new, |call| format!(" (`{call}`)"))
                ),
            },
        };
        self.engine.handle(self.now, input);
        Ok(())
    }

    /// Hands in what a node wrote, and its end if it has one.
    fn hand_in(
        &mut self,
        node: usize,
        mut process: TracedProcess,
        exit: Option<Exit>,
        by_us: bool,
    ) {
        let incarnation = process.life;
        let output = self.tracer.take_output(process.number);
        if !output.is_empty() {
            process.half_line = None;
        }
        let completed = process.lines.feed(&output);
        let fragment = |Fragment {
                            start,
                            len,
                            too_long,
                        }| Input::Fragment {
            node,
            incarnation,
            start,
            len,
            too_long,
        };
        let lines = process.lines.split(completed.lines).map(|line| match line {
            Ok(line) => Input::Line {
                node,
                incarnation,
                line,
            },
            Err(part) => fragment(part),
        });
        for input in completed.overlong.map(fragment).into_iter().chain(lines) {
            self.engine.handle(self.now, input);
        }
        let Some(exit) = exit else {
            self.look_closer(node, &mut process);
            self.nodes[node].process = Some(process);
            return;
        };
        let rest = process.lines.end();
        if let Some(rest) = rest.filter(|rest| rest.too_long || !by_us) {
            self.engine.handle(self.now, fragment(rest));
        }
        if let Some(hook) = &mut self.hooks.stderr {
            let log = &mut self.nodes[node].home.stderr;
            log.end_line(&mut |line| hook(node, line));
        }
        let stderr_tail = self.nodes[node].home.stderr.last_words();
        let input = Input::Exited {
            node,
            incarnation,
            exit,
            stderr_tail,
        };
        self.engine.handle(self.now, input);
    }

    /// Tells of what a node that goes on does not do any more.
    fn look_closer(&mut self, node: usize, process: &mut TracedProcess) {
        let incarnation = process.life;
        match (process.lines.unfinished(), process.half_line) {
            (None, _) => process.half_line = None,
            (Some(_), None) => process.half_line = Some(self.now + HALF_LINE),
            (Some(Fragment { start, len, .. }), Some(at)) if at <= self.now => {
                process.half_line = Some(Time::MAX);
                let input = Input::Unfinished {
                    node,
                    incarnation,
                    start,
                    len,
                };
                self.engine.handle(self.now, input);
            }
            _ => {}
        }
        let closed = self.tracer.closed(process.number);
        let told = std::mem::replace(&mut process.told_closed, closed);
        if closed.0 && !told.0 {
            self.engine
                .handle(self.now, Input::Deaf { node, incarnation });
        }
        if closed.1 && !told.1 {
            self.engine
                .handle(self.now, Input::Closed { node, incarnation });
        }
    }

    fn hear_stderr(&mut self, node: usize, number: usize) {
        let calls = self.tracer.take_calls(number);
        if !calls.is_empty() {
            let path = self.nodes[node]
                .home
                .stderr
                .path()
                .with_extension("")
                .with_extension("calls.log");
            let file = fs::OpenOptions::new().create(true).append(true).open(&path);
            let written = file.and_then(|mut file| writeln!(file, "{}", calls.join("\n")));
            if let Err(error) = written {
                let text = Error::at("writing", &path, error).to_string();
                self.unlogged.get_or_insert(text);
            }
        }
        let chunk = self.tracer.take_errors(number);
        if chunk.is_empty() {
            return;
        }
        let log = &mut self.nodes[node].home.stderr;
        if let Some(hook) = &mut self.hooks.stderr {
            log.lines(&chunk, &mut |line| hook(node, line));
        }
        if let Err(error) = log.write(&chunk) {
            let text = Error::at("writing", log.path(), error).to_string();
            self.unlogged.get_or_insert(text);
        }
    }

    /// Ends the nodes: their stdin first, then a moment to end by themselves.
    fn finish(mut self) -> Result<TracedReport, Error> {
        // Collected first, because many nodes panic when their stdin closes.
        let panics = self
            .nodes
            .iter()
            .map(|node| node.home.stderr.first_panic())
            .collect();
        let end = self.now + FAREWELL;
        let mut patience = PATIENCE;
        for node in 0..self.nodes.len() {
            let Some(process) = &self.nodes[node].process else {
                continue;
            };
            let number = process.number;
            self.tracer.close_stdin(number);
            let mut now = self.now;
            while now <= end && self.tracer.exit(number).is_none() {
                let mut watch = || {
                    patience = patience.saturating_sub(1);
                    patience > 0
                };
                if self.tracer.run(number, now.0, now.0, &mut watch).0 != Halt::Waits {
                    break;
                }
                match self.tracer.next(number) {
                    Some(next) => now = Time(next).max(now),
                    None => break,
                }
            }
            self.tracer.kill(number);
            self.hear_stderr(node, number);
        }
        let ended = self.supervisor.end();
        ended.map_err(|error| Error::new("ending the node processes", error))?;
        self.tick()?;
        let disturbances = self.tracer.disturbances();
        let level = match (disturbances.is_empty(), self.tracer.hides_processor()) {
            (true, true) => Level::Exact,
            (true, false) => Level::Repeatable,
            (false, _) => Level::Virtual,
        };
        let disturbed = disturbances.iter().map(|(what, &times)| {
            let times = counted(times, "time", "times");
            format!("the same seed may give something else another time: {what} ({times})")
        });
        let processors = swelkie_tracer::PROCESSORS;
        let endless: Vec<&str> = (self.endless.iter())
            .map(|&node| self.nodes[node].home.name.as_str())
            .collect();
        let slowed = (!endless.is_empty()).then(|| {
            format!(
                "{} never came to rest, and had to be slowed down: a node that tells others what it hears has to remember what it has told, and one that waits for something has to sleep",
                list(&endless, 5)
            )
        });
        Ok(TracedReport {
            panics,
            time: VirtualTime { level, processors },
            warnings: disturbed.chain(slowed).chain(self.unlogged).collect(),
        })
    }
}
