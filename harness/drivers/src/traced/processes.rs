//! Executes the engine's outputs: starts, kills, signals and writes to processes.

use std::ffi::OsString;
use std::io;
use std::os::fd::OwnedFd;
use std::time::{Duration, SystemTime};

use rand::Rng as _;
use swelkie_engine::{
    ASSERTION_MARKERS, Exit, IncarnationId, Input, Output, ProcessId, ProcessInput, ProcessKind,
};
use swelkie_protocol::{Body, Corruption, NodeId, Seed, Time, Unsynced};
use swelkie_tracer::{DiskFailure, DiskSettings, RandomSource, Tracee, Watch};

use super::driver::Driver;
use super::node::{ClockSkew, TracedProcess};
use crate::platform;
use crate::programs::{
    DATA, Error, ProgramSettings, antithesis, create_data_dir, node_seed, push_line,
};
use crate::supervisor::{ProcessEvent, Spawn};

/// The interval in nanoseconds between the starts of consecutive nodes. A random delay of up to
/// half the interval is added to each start. Many programs, including all JVMs, seed their random
/// number generators from the clock, and would otherwise all generate the same numbers.
const START_INTERVAL_NANOS: u64 = 3_000_000;
/// The earliest default start date, as the time since 1970: January 1, 2035. It is in the future,
/// because ID generators reject a clock that is before their own epoch.
const DEFAULT_START_DATE: Duration = Duration::from_secs(2_051_222_400);
/// The range in nanoseconds (10 days) of the random offset from the default start date. Without the
/// offset, programs that seed from the clock would generate the same numbers for every seed.
const MAX_DATE_OFFSET_NANOS: u64 = 10 * 86_400 * 1_000_000_000;
/// Environment variables that make some runtimes easier to simulate. They disable:
///
/// - busy-waiting in Erlang and .NET, because the tracer would have to handle every iteration;
/// - .NET's debugger listener, and its tiered compilation, which takes longer than most runs;
/// - Python's bytecode cache, with which a second run would differ from the first.
const RUNTIME_VARIABLES: [(&str, &str); 5] = [
    ("PYTHONDONTWRITEBYTECODE", "1"),
    ("ERL_ZFLAGS", "+sbwt none +sbwtdcpu none +sbwtdio none"),
    ("DOTNET_TieredCompilation", "0"),
    ("DOTNET_ThreadPool_UnfairSemaphoreSpinLimit", "0"),
    ("DOTNET_EnableDiagnostics", "0"),
];

impl Driver<'_> {
    /// Executes one output of the engine.
    pub(super) fn execute(&mut self, output: Output) -> Result<(), Error> {
        match output {
            Output::Deliver {
                process: process_id,
                id,
                src,
                body,
            } => self.deliver(process_id, id, &src, &body),
            Output::Start { id, wipe } => {
                if id.incarnation > 0 {
                    self.report_nodes_with_data();
                }
                self.start_node(id, wipe)?;
            }
            Output::Kill {
                process: process_id,
                power_loss,
            } => self.kill(process_id, power_loss)?,
            Output::SetClock {
                process: process_id,
                offset_ns,
                drift,
            } => {
                // The drift is a fraction, and the tracer takes parts per million.
                let drift_ppm = (drift * 1e6) as i64;
                self.nodes[process_id].clock_skew = ClockSkew {
                    offset_ns,
                    drift_ppm,
                    since: self.now.0,
                    elapsed: self.nodes[process_id].clock_skew.elapsed_at(self.now),
                };
                self.apply_clock_skew(process_id);
            }
            Output::FailDiskCall {
                process: process_id,
                fault,
                error,
            } => {
                if let Some(process) = &self.nodes[process_id].process {
                    let failure = DiskFailure { error, tag: fault };
                    self.tracer.fail_disk_call(process.tracer_index, failure);
                }
            }
            Output::Inspect {
                nodes,
                fault,
                corruption,
            } => self.inspect(&nodes, fault, &corruption)?,
            Output::Corrupt {
                process: process_id,
                fault,
                corruption,
                seed,
            } => {
                let data_dir = &self.nodes[process_id].files.data_dir;
                let result = self
                    .tracer
                    .corrupt(data_dir, &corruption, &mut seed.rng())
                    .map_err(|error| {
                        Error::with_path("failed to damage a file in", data_dir, error)
                    })?;
                self.report_event(process_id, ProcessInput::Corrupted { fault, result });
            }
            Output::CloseStdin {
                process: process_id,
            } => {
                // The engine asks for this if a node has not answered its first `init`.
                self.check_refusals_of_silent_node(process_id);
                self.close_stdin(process_id);
            }
            Output::Terminate {
                process: process_id,
            } => self.terminate(process_id),
            Output::Pause {
                process: process_id,
            } => self.nodes[process_id].paused = true,
            Output::Resume {
                process: process_id,
            } => self.resume(process_id),
            Output::Socket {
                process: process_id,
                event,
            } => self.deliver_socket_event(process_id, event),
            Output::Finished => {}
        }
        Ok(())
    }

    /// Reports for each of `nodes` whether its files contain something that `corruption` could
    /// damage, and how good a target that is. Nothing is damaged yet.
    fn inspect(
        &mut self,
        nodes: &[usize],
        fault: usize,
        corruption: &Corruption,
    ) -> Result<(), Error> {
        let mut findings = Vec::new();
        for &node in nodes {
            let data_dir = &self.nodes[ProcessId::of_node(node)].files.data_dir;
            let finding = self
                .tracer
                .inspect(data_dir, corruption)
                .map_err(|error| Error::with_path("failed to read a file in", data_dir, error))?;
            findings.push((node, finding));
        }
        self.report(Input::Inspected { fault, findings });
        Ok(())
    }

    fn deliver(&mut self, process_id: ProcessId, id: u64, src: &NodeId, body: &Body) {
        let dest = self.engine.directory().protocol_name(process_id);
        let Some(process) = &mut self.nodes[process_id].process else {
            return;
        };

        let mut line = Vec::new();
        push_line(&mut line, id, src, dest, body);
        let index = process.tracer_index;
        self.tracer.write_stdin(index, &line);
        process
            .input
            .push(self.now, src, &line, || self.tracer.unread_input(index));
        process.woken = true;

        if self.engine.directory().is_client(src.as_str()) {
            self.tracer.record_request(line.len());
        }
    }

    fn close_stdin(&mut self, process_id: ProcessId) {
        if let Some(process) = &mut self.nodes[process_id].process {
            self.tracer.close_stdin(process.tracer_index);
            process.woken = true;
            process.is_dismissed = true;
        }
    }

    fn terminate(&mut self, process_id: ProcessId) {
        if let Some(process) = &mut self.nodes[process_id].process {
            self.tracer.terminate(process.tracer_index);
            process.woken = true;
            process.signaled = true;
        }
    }

    fn resume(&mut self, process_id: ProcessId) {
        let node = &mut self.nodes[process_id];
        node.paused = false;
        let Some(process) = &mut node.process else {
            return;
        };
        process.woken |= self.tracer.continue_stopped(process.tracer_index);

        // If the process was paused before it first ran, stagger its start again. Otherwise all
        // such processes would begin at this same instant.
        let tracer_index = process.tracer_index;
        self.stagger_start(process_id, tracer_index);
    }

    /// Lets a process that has not run yet start shortly after the current time.
    fn stagger_start(&mut self, process_id: ProcessId, tracer_index: usize) {
        let node = &self.nodes[process_id];
        let seed = node_seed(self.settings.seed, &node.files.name, node.incarnation);
        let start_ns = self.now.0 + start_delay_nanos(self.settings, process_id, seed);
        self.tracer.postpone_start(tracer_index, start_ns);
    }

    /// Applies a node's clock offset and drift to its current process.
    fn apply_clock_skew(&mut self, process_id: ProcessId) {
        let node = &self.nodes[process_id];
        if let Some(process) = &node.process {
            let ClockSkew {
                offset_ns,
                drift_ppm,
                since,
                elapsed,
            } = node.clock_skew;
            self.tracer
                .set_clock(process.tracer_index, since, elapsed, offset_ns, drift_ppm);
        }
    }

    /// Starts an incarnation. A denial of `ptrace` or a lack of system resources aborts the run.
    /// Any other failure to spawn is reported to the engine as the node's failure.
    fn start_node(&mut self, id: IncarnationId, wipe: bool) -> Result<(), Error> {
        let process_id = id.process;
        self.nodes[process_id].incarnation = id.incarnation;
        self.nodes[process_id].files.start_incarnation(wipe)?;
        self.nodes[process_id].paused = false;

        match self.spawn(id, wipe) {
            Ok(tracer_index) => {
                if let Some(debugged) = &self.settings.debugged
                    && debugged.name == self.nodes[process_id].files.name
                {
                    self.tracer.debug(tracer_index, &debugged.settings);
                }
                let process = TracedProcess::new(id, tracer_index, self.settings.line_limit);
                self.nodes[process_id].process = Some(process);

                // The start is a deadline on the node's clock, so set it again after that clock.
                self.apply_clock_skew(process_id);
                self.stagger_start(process_id, tracer_index);
                self.report(Input::Process(id, ProcessInput::Started));
            }
            Err(error) if error.kind() == io::ErrorKind::PermissionDenied => {
                return Err(Error::ptrace_denied(error));
            }
            Err(error) if error.kind() == io::ErrorKind::QuotaExceeded => {
                return Err(Error::exhausted(error));
            }
            Err(error) => {
                self.report_event(process_id, ProcessInput::SpawnFailed(error.to_string()));
            }
        }
        Ok(())
    }

    /// Spawns a process and attaches the tracer to it. Returns the tracer's index for the process.
    fn spawn(&mut self, id: IncarnationId, is_wiped: bool) -> io::Result<usize> {
        let (child_stdin, stdin) = platform::pipe()?;
        let (stdout, child_stdout) = platform::pipe()?;
        let (stderr, child_stderr) = platform::pipe()?;
        for end in [&stdin, &stdout, &stderr] {
            platform::set_nonblocking(end)?;
        }

        let request = self.spawn_request(id);
        self.supervisor
            .spawn(request, [child_stdin, child_stdout, child_stderr])?;
        let pidfd = self.wait_for_pidfd()?;

        let files = &self.nodes[id.process].files;
        let seed = node_seed(self.settings.seed, &files.name, id.incarnation);
        let disk = DiskSettings {
            directory: files.data_dir.clone(),
            run_directory: self.layout.run_dir.clone(),
            shared_directories: self.layout.shared_directories.clone(),
            sync_latency_ns: (Time::ZERO + self.settings.disk_latency).0,
            rng: seed.fork("disk"),
            tracks_unsynced: self.engine.needs_unsynced_changes(),
            is_wiped,
        };
        let watch = Watch {
            stderr_texts: &ASSERTION_MARKERS,
            file_name: antithesis::FILE_NAME,
        };

        self.tracer.attach(Tracee {
            pidfd,
            stdin,
            stdout,
            stderr,
            start_ns: self.now.0 + start_delay_nanos(self.settings, id.process, seed),
            start_date_ns: start_date(self.settings).as_nanos() as u64,
            random: random_source(seed, "system"),
            explore: self
                .settings
                .explore
                .then(|| random_source(seed, "explore")),
            log_syscalls: self.settings.log_syscalls,
            disk: Some(disk),
            network: self.network_settings(id.process, seed),
            halt_after_output: self.engine.reacts_to_output(),
            watch: Some(watch),
        })
    }

    fn spawn_request(&self, id: IncarnationId) -> Spawn {
        let files = &self.nodes[id.process].files;
        let command = &self.settings.nodes[id.process].command;
        let paths = files.paths(&self.shared_dir, None);
        let mut request = command.spawn_request(id, &files.name, paths, self.settings.seed);
        request.boot = self.nodes[id.process].power_failures;

        // These come first, so that the user's variables override them.
        let inherited = self.settings.inherited_variables.iter().cloned();
        let variables = RUNTIME_VARIABLES.map(|(name, value)| (name.into(), value.into()));
        request.env.splice(..0, inherited.chain(variables));

        if let ProcessKind::Server(node) = self.engine.directory().kind(id.process) {
            request.env.extend(self.server_variables(node));
        }
        request
    }

    /// Returns the environment variables that give a server the information that other nodes get in
    /// their `init` message.
    fn server_variables(&self, node: usize) -> Vec<(OsString, OsString)> {
        let node_count = self.engine.directory().layout().nodes as usize;
        let nodes: Vec<&str> = self.hosts[..node_count]
            .iter()
            .map(NodeId::as_str)
            .collect();
        let membership = self.engine.membership();
        let members: Vec<&str> = membership
            .last_confirmed()
            .map(|member| nodes[member])
            .collect();

        let mut variables = vec![
            ("SWELKIE_NODES".into(), nodes.join(" ").into()),
            ("SWELKIE_MEMBERS".into(), members.join(" ").into()),
        ];
        if !membership.is_founder(node) {
            variables.push(("SWELKIE_JOINED".into(), "1".into()));
        }
        variables
    }

    /// Waits until the process that is being spawned is ready for the tracer.
    ///
    /// Returns a `QuotaExceeded` error if the system has no resources to start the process.
    fn wait_for_pidfd(&mut self) -> io::Result<OwnedFd> {
        loop {
            let Some((event, pidfd)) = self.supervisor.poll_event_with_pidfd()? else {
                self.supervisor.wait(Vec::new(), None)?;
                continue;
            };
            match event {
                ProcessEvent::Spawned { layout, .. } => {
                    self.layout = layout;
                    return Ok(pidfd.expect("a traced process sends its pidfd"));
                }
                ProcessEvent::SpawnFailed {
                    error,
                    is_exhausted,
                    ..
                } => {
                    let kind = if is_exhausted {
                        io::ErrorKind::QuotaExceeded
                    } else {
                        io::ErrorKind::Other
                    };
                    return Err(io::Error::new(kind, error));
                }
                // The exit of an earlier incarnation, which the tracer has already reported.
                ProcessEvent::Exited { .. } => {}
            }
        }
    }

    fn kill(&mut self, process_id: ProcessId, power_loss: Option<Unsynced>) -> Result<(), Error> {
        // The power can also fail while the node is down.
        let process = self.nodes[process_id].process.take();
        if let Some(process) = &process {
            self.tracer.kill(process.tracer_index);
            self.discard_failed_writes(process_id)?;
        }
        if let Some(unsynced) = power_loss {
            self.lose_power(process_id, unsynced)?;
        }

        // Output that was written just before the kill is still delivered.
        if let Some(mut process) = process {
            process.signaled = true;
            self.report_output(&mut process);
            self.report_exit(process, Exit::Signal(libc::SIGKILL));
        }
        Ok(())
    }

    /// Decides at random whether to undo the writes that a failed sync should have made durable.
    /// Call this after the node's process has ended.
    pub(super) fn discard_failed_writes(&mut self, process_id: ProcessId) -> Result<(), Error> {
        let state = &mut self.nodes[process_id];
        let data_dir = &state.files.data_dir;
        let losses = self
            .tracer
            .discard_failed_writes(data_dir, &mut state.failed_sync_rng)
            .map_err(|error| Error::with_path("failed to undo writes in", data_dir, error))?;

        for loss in losses {
            self.report_event(
                process_id,
                ProcessInput::FailedWritesLost {
                    fault: loss.tag,
                    loss: loss.description,
                },
            );
        }
        Ok(())
    }

    /// Undoes some or all of the unsynced changes of a node that is down.
    fn lose_power(&mut self, process_id: ProcessId, unsynced: Unsynced) -> Result<(), Error> {
        self.remove_volatile_files(Some(process_id));

        let state = &mut self.nodes[process_id];
        state.power_failures += 1;

        let data_dir = &state.files.data_dir;
        // If the node stores data in a way that the disk model cannot follow, end the run. The
        // model could otherwise undo changes that a real disk would keep.
        if let Some(storage) = self.tracer.unmodeled_storage(data_dir) {
            let reason = format!("the effect of a power failure is unknown, because {storage}");
            self.report_limit(process_id, reason);
            return Ok(());
        }
        if let Some(file) = self.tracer.file_outside(data_dir) {
            self.outside_file_warning.get_or_insert(format!(
                "power failures did not test {file}, which {} opened for writing or created: they \
                 undo only changes in a node's data directory, ${DATA}",
                state.files.name
            ));
        }

        // The tracer rebuilds the surviving files in an empty directory.
        let wipe = true;
        let undone = create_data_dir(data_dir, wipe)
            .and_then(|()| {
                self.tracer
                    .lose_power(data_dir, unsynced, &mut state.power_rng)
            })
            .map_err(|error| Error::with_path("failed to restore the files in", data_dir, error))?;
        if !undone.is_empty() {
            self.report_event(process_id, ProcessInput::ChangesUndone(undone));
        }
        Ok(())
    }
}

/// Returns the time that a process waits before it starts, so that no two processes get the same
/// result from their first read of the clock.
fn start_delay_nanos(settings: &ProgramSettings, process_id: ProcessId, seed: Seed) -> u64 {
    let jitter = seed.fork("start").next_u64() % (START_INTERVAL_NANOS / 2);
    let position = if settings.staggers_starts {
        process_id.0
    } else {
        0
    };
    position as u64 * START_INTERVAL_NANOS + jitter
}

/// Returns the wall-clock time at the start of the run, as the time since 1970.
fn start_date(settings: &ProgramSettings) -> Duration {
    if let Some(date) = settings.start_date {
        return date
            .duration_since(SystemTime::UNIX_EPOCH)
            .unwrap_or_default();
    }
    let offset = settings.seed.fork("day").next_u64() % MAX_DATE_OFFSET_NANOS;
    DEFAULT_START_DATE + Duration::from_nanos(offset)
}

fn random_source(seed: Seed, purpose: &str) -> RandomSource {
    let mut rng = seed.fork(purpose);
    Box::new(move |bytes| rng.fill_bytes(bytes))
}
