//! The main loop, which decides which node runs next and when the time advances.

use std::path::PathBuf;
use std::sync::Arc;

use swelkie_engine::{Engine, Exit, IncarnationId, Input, Observation, ProcessId, ProcessInput};
use swelkie_protocol::{CallPhase, NodeId, Time};
use swelkie_tracer::{Halt, Tracer};

use super::limits::TcpWatch;
use super::node::{TracedNode, TracedProcess};
use crate::programs::{Error, Hooks, ProgramSettings, create_node_files};
use crate::supervisor::{SandboxLayout, SandboxSettings, Supervisor};

pub(super) struct Driver<'a> {
    pub(super) engine: &'a mut Engine,
    pub(super) settings: &'a ProgramSettings,
    pub(super) hooks: Hooks<'a, Engine>,
    // Must be dropped before the supervisor, which cannot reap processes that are still traced.
    pub(super) tracer: Tracer,
    pub(super) supervisor: Supervisor,
    pub(super) nodes: Vec<TracedNode>,
    /// The names of the hosts on the simulated network: the nodes and their adapters.
    pub(super) hosts: Arc<[NodeId]>,
    pub(super) shared_dir: PathBuf,
    /// The directories as the most recently started process sees them.
    pub(super) layout: SandboxLayout,
    pub(super) now: Time,
    /// The number of loop iterations since virtual time last advanced.
    pub(super) steps: u64,
    pub(super) tcp_watch: TcpWatch,
    pub(super) has_reported_busy_wait: bool,
    /// The warning about the first file that a power failure could not affect, because it is
    /// outside the node's data directory.
    pub(super) outside_file_warning: Option<String>,
    /// The first error that occurred while writing a log.
    pub(super) log_error: Option<Error>,
}

impl<'a> Driver<'a> {
    /// Creates the nodes' files, and starts the supervisor and the tracer. No node runs yet.
    pub(super) fn start(
        engine: &'a mut Engine,
        settings: &'a ProgramSettings,
        hooks: Hooks<'a, Engine>,
    ) -> Result<Driver<'a>, Error> {
        let (node_files, shared_dir) = create_node_files(settings)?;
        let nodes = node_files
            .into_iter()
            .map(|files| TracedNode::new(files, settings.seed))
            .collect();

        let hosts = settings.nodes[..engine.directory().host_count()]
            .iter()
            .map(|node| node.name.clone())
            .collect();

        // The tracer pins this thread to a CPU. It comes first so that the supervisor inherits that
        // CPU, because waking a process on another one is expensive.
        let tracer =
            Tracer::new().map_err(|error| Error::new("failed to start the tracer", error))?;

        let run_dir = shared_dir
            .parent()
            .expect("the shared directory is in the run directory");
        let sandbox = SandboxSettings {
            run_dir: run_dir.to_owned(),
            earlier_path: settings.earlier_run_dir.clone(),
            seed: settings.seed.0,
            separates_nodes: !settings.host_network,
        };
        let supervisor = Supervisor::start(Some(sandbox))
            .map_err(|error| Error::new("failed to start the node supervisor", error))?;

        Ok(Driver {
            engine,
            settings,
            hooks,
            tracer,
            supervisor,
            nodes,
            hosts,
            shared_dir,
            layout: SandboxLayout::default(),
            now: Time::ZERO,
            steps: 0,
            tcp_watch: TcpWatch::default(),
            has_reported_busy_wait: false,
            outside_file_warning: None,
            log_error: None,
        })
    }

    pub(super) fn event_loop(&mut self) -> Result<(), Error> {
        self.report(Input::Deadline);
        loop {
            while let Some(output) = self.engine.poll_output() {
                self.execute(output)?;
            }
            // While debugging, call the tick hook, which flushes the journal, before every step.
            // gdb may stop the run during that step, and its user should then see all records up to
            // this point.
            let is_debugging = self.settings.debugged.is_some();
            if self.tracer.poll_tick() || self.engine.journal().should_flush() || is_debugging {
                self.tick()?;
            }
            if self.engine.is_finished() {
                return Ok(());
            }

            self.step()?;
            self.check_overload();
            let calls = self.tracer.take_call_count();
            self.engine
                .count_syscalls(self.now, calls.total, calls.stderr_writes);
        }
    }

    /// Runs the first runnable node, or else handles a deadline, or else advances the time.
    fn step(&mut self) -> Result<(), Error> {
        let mut earliest_wakeup = None;
        for process_id in ProcessId::all(self.nodes.len()) {
            let Some(wakeup) = self.next_wakeup(process_id) else {
                continue;
            };
            if wakeup <= self.now {
                return self.run_node(process_id);
            }
            earliest_wakeup = earlier(earliest_wakeup, Some(wakeup));
        }

        let deadline = self.engine.next_deadline();
        if deadline.is_some_and(|deadline| deadline <= self.now) {
            self.report(Input::Deadline);
            return Ok(());
        }

        let next =
            earlier(earliest_wakeup, deadline).expect("an unfinished run has a pending deadline");
        if !self.attend_to_sockets(next) {
            self.advance_to(next);
        }
        Ok(())
    }

    fn advance_to(&mut self, time: Time) {
        if time > self.now {
            self.now = time;
            self.steps = 0;
        }
    }

    /// Passes an input to the engine at the current time.
    pub(super) fn report(&mut self, input: Input) {
        self.engine.handle(self.now, input);
    }

    /// Passes an event of the latest incarnation of a process to the engine.
    pub(super) fn report_event(&mut self, process: ProcessId, event: ProcessInput) {
        self.report(Input::Process(self.latest_id(process), event));
    }

    /// Passes an observation about the latest incarnation of a process to the engine.
    pub(super) fn report_observation(&mut self, process: ProcessId, observation: Observation) {
        self.report(Input::Observation(self.latest_id(process), observation));
    }

    fn latest_id(&self, process: ProcessId) -> IncarnationId {
        IncarnationId {
            process,
            incarnation: self.nodes[process].incarnation,
        }
    }

    /// Returns `true` if the process is a real server, such as a database, which does not exchange
    /// JSON messages on stdin and stdout. Its stdout is then logged like its stderr.
    pub(super) fn is_server(&self, process: ProcessId) -> bool {
        !self.engine.directory().kind(process).speaks_protocol()
    }

    pub(super) fn tick(&mut self) -> Result<(), Error> {
        (self.hooks.tick)(self.engine, self.now).map_err(Error::from_tick)
    }

    /// Returns the time at which a node next needs to run if it receives no further input.
    fn next_wakeup(&self, process_id: ProcessId) -> Option<Time> {
        let process = self.nodes[process_id].active_process()?;
        if process.woken {
            return Some(self.now);
        }
        let wakeup = self.tracer.next_wakeup(process.tracer_index).map(Time);
        earlier(wakeup, process.incomplete_line_deadline())
    }

    /// Returns the time up to which `process` can run before any other event is due.
    fn run_horizon(&mut self, process: &TracedProcess) -> Time {
        let deadline = self.engine.next_deadline();
        let next_event = ProcessId::all(self.nodes.len())
            .filter(|&other| other != process.id.process)
            .filter_map(|other| self.next_wakeup(other))
            .chain(deadline)
            .chain(process.incomplete_line_deadline())
            .min();
        next_event.map_or(self.now, |time| time.max(self.now))
    }

    /// Runs a node until it blocks, and passes what it did to the engine.
    fn run_node(&mut self, process_id: ProcessId) -> Result<(), Error> {
        // The process is taken out so that it can be borrowed alongside `self`. It is put back
        // below unless it has exited.
        let mut process = self.nodes[process_id]
            .process
            .take()
            .expect("a runnable node has a process");
        let tracer_index = process.tracer_index;
        let phases = self.watched_phases(process_id);
        self.tracer.halt_at_disk_calls(tracer_index, phases);

        process.woken = false;
        let halt = self.run_process(&process)?;
        self.check_load(&process);
        self.check_busy_wait(&process);

        let exit = self.tracer.exit_status(tracer_index).map(to_engine_exit);
        if exit.is_some() {
            // Kill any descendants that the process left behind.
            self.tracer.kill(tracer_index);
        }

        self.check_refusals(&process, exit);
        let has_sent = self.report_output(&mut process);

        if let Some(exit) = exit {
            self.discard_failed_writes(process_id)?;
            self.report_exit(process, exit);
        } else {
            self.report_stream_state(&mut process);
            if has_sent && !phases.is_empty() {
                self.report_unsynced_send(process_id);
            }
            self.report_disk_events(&process);
            self.nodes[process_id].process = Some(process);
        }
        self.report_halt(process_id, halt)
    }

    /// Returns the phases of the node's disk calls that the engine currently needs to see.
    fn watched_phases(&self, process_id: ProcessId) -> &'static [CallPhase] {
        if !self.engine.watches_disk(process_id) {
            &[]
        } else if self.engine.watches_completed_calls() {
            &[CallPhase::Started, CallPhase::Completed]
        } else {
            &[CallPhase::Started]
        }
    }

    /// Lets the tracer run a process, and advances the time as far as the tracer has.
    fn run_process(&mut self, process: &TracedProcess) -> Result<Halt, Error> {
        let until = self.run_horizon(process);

        // The run must remain interruptible while the process computes.
        let mut tick_result = Ok(());
        let stop = self
            .tracer
            .run(process.tracer_index, self.now.0, until.0, &mut || {
                tick_result = (self.hooks.tick)(self.engine, self.now);
                tick_result.is_ok() && !self.engine.is_finished()
            });
        tick_result.map_err(Error::from_tick)?;

        self.advance_to(Time(stop.time));
        Ok(stop.halt)
    }
}

/// Returns the earlier of two times, where `None` means never.
fn earlier(first: Option<Time>, second: Option<Time>) -> Option<Time> {
    match (first, second) {
        (Some(first), Some(second)) => Some(first.min(second)),
        _ => first.or(second),
    }
}

fn to_engine_exit(exit: swelkie_tracer::Exit) -> Exit {
    match exit {
        swelkie_tracer::Exit::Code(code) => Exit::Code(code),
        swelkie_tracer::Exit::Signal(signal) => Exit::Signal(signal),
    }
}
