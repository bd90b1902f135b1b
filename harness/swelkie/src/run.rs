//! Executes a plan: drives the engine, stores the journal, and builds the report.
//!
//! ```text
//!   plan ─► engine ◄─► driver (live | sim)
//!             │ journal, at least every 100 ms ─► store
//!             ▼
//!          outcome ─► user's checker ─► check ─► report ─► results.json
//! ```

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::io::{self, BufRead, Read as _};
use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;
use std::time::{Duration, Instant, SystemTime};

use swelkie_analysis::causes::requests::RequestAnalysis;
use swelkie_analysis::check::{self, JournalAnalysis, StormStats, check_run};
use swelkie_analysis::propagation::{Propagation, Query, Selection};
use swelkie_checkers::Verdict;
use swelkie_drivers::checker::Checker;
use swelkie_drivers::live;
use swelkie_drivers::programs::{Hooks, NodeSettings, ProgramSettings, resolve_argument};
use swelkie_drivers::sim::{Limits, Simulation};
use swelkie_drivers::trace::Trace;
use swelkie_drivers::traced;
use swelkie_engine::{EndReason, Engine, FaultRecord, FinishedRun, Input, Progress, services};
use swelkie_faults::to_toml;
use swelkie_nodes::registry;
use swelkie_protocol::text::{excerpt, short};
use swelkie_protocol::units::exact_duration;
use swelkie_protocol::{NodeId, Time};
use swelkie_report::render;
use swelkie_store::archive::Archive;
use swelkie_store::checker::CheckerOutput;
use swelkie_store::report::{MergedTrace, Report, RunInfo, VirtualTime};
use swelkie_store::store::{RunPath, Store};
use tracing::{info, info_span};

use crate::netlog::NetLog;
use crate::options::{DEFAULT_DISK_LATENCY, Keep, Options, Target, UsageError};
use crate::plan::{Nodes, Plan};

/// An observer of a run, called at least every 100 ms while the run is in progress.
///
/// If a live run is started inside a tokio runtime, the calls come from another thread.
pub trait Watcher: Send {
    /// Receives the current progress of the run.
    fn progress(&mut self, progress: &Progress) {
        let _ = progress;
    }

    /// Returns a signal number to end the run early, for example when a time budget expires.
    ///
    /// The run ends as if that signal had interrupted it: its results are written and all nodes
    /// are killed.
    fn stop(&mut self) -> Option<i32> {
        None
    }

    /// Receives a log line: a sent or delivered message (`--log-net-send`, `--log-net-recv`), or a
    /// line from a node's stderr (`--log-stderr`). The text is already escaped for display.
    fn line(&mut self, now: Time, line: &str) {
        let _ = (now, line);
    }
}

/// A watcher that ignores everything.
impl Watcher for () {}

/// An error that prevented a run from producing a report.
#[derive(Debug, thiserror::Error)]
pub enum RunError {
    /// The options are invalid. The exit status is 254.
    #[error(transparent)]
    Usage(#[from] UsageError),
    /// The harness failed, for example because the disk is full. The exit status is 255.
    #[error("swelkie failed: {0}")]
    Failed(io::Error),
}

impl From<io::Error> for RunError {
    fn from(error: io::Error) -> RunError {
        RunError::Failed(error)
    }
}

impl Options {
    /// Plans and executes a run. Blocks the calling thread, which may belong to a tokio runtime.
    ///
    /// # Errors
    /// Returns an error if the options are invalid or the harness fails. Anomalies are not errors:
    /// they are part of the report.
    pub fn run(&self) -> Result<Report, RunError> {
        self.plan()?.run(&mut ())
    }
}

impl Plan {
    /// Executes the run and returns its report, regardless of how the nodes behave.
    ///
    /// # Errors
    /// Returns an error if the harness itself fails. Records written until then remain on disk.
    #[expect(
        clippy::disallowed_methods,
        reason = "records the start time and wall time"
    )]
    pub fn run(self, watcher: &mut dyn Watcher) -> Result<Report, RunError> {
        let (start_time, start) = (SystemTime::now(), Instant::now());
        let options = self.options;
        let _span = info_span!("run", seed = options.seed.0).entered();
        info!(
            workload = options.workload,
            sim = options.sim,
            "run started"
        );
        // A checker needs a run directory even if the run is not stored.
        let scratch = (options.no_store && self.checker.is_some())
            .then(|| tempfile::Builder::new().prefix("swelkie-").tempdir())
            .transpose()?;
        let run_path = RunPath {
            root: (scratch.as_ref().map_or(&*options.store, |dir| dir.path())).to_owned(),
            workload: options.workload.clone(),
            name: RunPath::name(start_time, options.seed.0),
        };
        let store = match options.keep {
            _ if self.checker.is_some() => Store::create(&run_path)?,
            _ if options.no_store => Store::disabled(),
            // In-process nodes need no directory while they run.
            Keep::Failed | Keep::None
                if matches!(self.nodes, Nodes::InProcess(_)) && !options.maelstrom_files =>
            {
                Store::buffered(run_path.clone())
            }
            _ => Store::create(&run_path)?,
        };
        if options.maelstrom_files {
            store.link_maelstrom_paths(&run_path.root, &self.cluster.nodes)?;
        }
        options.stored_inputs().try_for_each(|input| input.save())?;
        store.write_faults(&self.schedule_toml)?;
        let run = RunInfo {
            command: options.command.clone(),
            started: humantime::format_rfc3339_seconds(start_time).to_string(),
            directory: store.directory().map(ToOwned::to_owned),
            swelkie: env!("CARGO_PKG_VERSION").to_owned(),
            host: host(),
            ..RunInfo::default()
        };
        let initial = Report::in_progress(self.summary, run);
        store.write_results(&initial)?;
        let mut recorder = Recorder::new(store, watcher, &options);
        let mut engine = Engine::new(self.config);
        let driver_report = match self.nodes {
            Nodes::InProcess(spec) => simulate(&mut engine, &options, &spec, &mut recorder)
                .map(|()| DriverReport::default()),
            Nodes::Processes(mut nodes) => {
                if let Some(command) = &self.client {
                    nodes.extend(engine.client_programs().map(|name| NodeSettings {
                        name: name.clone(),
                        command: command.clone(),
                    }));
                }
                run_processes(&mut engine, &options, nodes, &mut recorder)
            }
        };
        let (mut store, store_warning) = recorder.finish(&mut engine);
        let driver_report = driver_report?;
        let outcome = engine.into_outcome();
        let (traced, trace_warnings) = merge_traces(driver_report.trace, &outcome, &store);
        let mut comments = vec![String::new(); self.fault_plan.schedule.faults.len()];
        for record in &outcome.faults {
            let planned = &self.fault_plan.schedule.faults[record.index];
            comments[record.index] += &describe(record, &planned.summary);
        }
        let describe_fault = |fault: usize| Some(comments[fault].clone());
        let (schedule, network) = (&self.fault_plan.schedule, &self.fault_plan.network);
        let faults = to_toml(
            schedule,
            network,
            &self.cluster,
            &self.header,
            describe_fault,
        );
        // A checker cannot tell that a run ended early. Such a run is not valid in any case.
        let checker = (self
            .checker
            .filter(|_| outcome.end_reason == EndReason::Complete))
        .map(|checker| {
            timed("checker program", || {
                run_checker(&checker, &outcome, &store, &faults, watcher)
            })
        });
        let analyze = |verdict: &Verdict| JournalAnalysis {
            panics: driver_report.panics,
            ..timed("journal analysis", || {
                analyze_journal(&outcome, verdict, &options, &store)
            })
        };
        let mut checked = timed("check", || {
            check_run(&outcome, &self.requirements, checker.as_ref(), analyze)
        });
        for anomaly in &mut checked.verdict.anomalies {
            if anomaly.kind == swelkie_checkers::AnomalyKind::SimulatorLimit
                && let Some(command) = live_command(&initial.run.command)
            {
                anomaly.text += &format!("\nhelp: run the test live:\n$ {command}");
            }
        }
        let kept = options.keep.keeps(checked.exit_status);
        store.finish(kept && !options.no_store)?;
        if options.no_store {
            store = Store::disabled();
        }
        // A write error becomes a warning, because it does not affect the verdict.
        let write_warning = (store.write_faults(&faults).err()).map(|error| error.to_string());
        let run_warnings = [
            operation_limit_warning(&outcome, &options),
            relative_path_warning(&outcome, &options),
            store_warning,
            write_warning,
        ];
        let run_warnings = run_warnings
            .into_iter()
            .flatten()
            .chain(driver_report.warnings)
            .collect();
        let mut report = Report {
            in_progress: false,
            validity: checked.verdict.validity,
            headline: checked.headline,
            exit_status: checked.exit_status,
            workload_verdict: checked.workload_verdict,
            anomalies: checked.verdict.anomalies,
            causes: checked.causes,
            propagation: checked.propagation,
            assertions: outcome.assertions.outcomes().cloned().collect(),
            violations: checked.violations,
            warnings: [
                self.warnings,
                checked.warnings,
                trace_warnings,
                run_warnings,
            ]
            .concat(),
            metrics: checked.verdict.metrics,
            faults: outcome.faults.clone(),
            milestones: outcome.milestones,
            links: check::links(&outcome),
            run: RunInfo {
                wall_s: start.elapsed().as_secs_f64(),
                report: (store.directory().filter(|_| options.report && kept))
                    .map(|directory| directory.join(render::REPORT)),
                directory: store.directory().map(ToOwned::to_owned),
                records_discarded: !kept && store.directory().is_some(),
                trace: traced,
                virtual_time: driver_report.time,
                ..initial.run
            },
            ..initial
        };
        if let Err(error) = store.write_results(&report) {
            report.warnings.push(error.to_string());
        }
        if let Some(directory) = store
            .directory()
            .filter(|_| kept || options.maelstrom_files)
        {
            let archive = Archive::new(directory.to_owned(), report.clone());
            // The HTML report needs the run's records.
            if kept {
                report.run.render_errors =
                    timed("rendering", || render::after_run(&archive, options.report));
            }
            if options.maelstrom_files {
                (report.run.render_errors).extend(render::maelstrom_files(&archive));
            }
            if !report.run.render_errors.is_empty() {
                report.run.report = report.run.report.filter(|path| path.is_file());
                if let Err(error) = store.write_results(&report) {
                    report.warnings.push(error.to_string());
                }
            }
        }
        info!(validity = ?report.validity, "run finished");
        Ok(report)
    }
}

/// Calls `work`, and logs the wall time that this step took.
#[expect(clippy::disallowed_methods, reason = "the time is only logged")]
pub fn timed<T>(step: &str, work: impl FnOnce() -> T) -> T {
    let start = Instant::now();
    let result = work();
    info!(elapsed = ?start.elapsed(), "{step} finished");
    result
}

/// Completes the run directory with the recorded `faults`, and runs the user's checker on it.
fn run_checker(
    checker: &Checker,
    outcome: &FinishedRun,
    store: &Store,
    faults: &str,
    watcher: &mut dyn Watcher,
) -> CheckerOutput {
    let write_error = store.write_faults(faults).err();
    let reason = if let Some(error) = store.write_error().or(write_error.as_ref()) {
        error.to_string()
    } else if outcome.omitted > 0 {
        "they exceeded --journal-limit".to_owned()
    } else {
        let directory = store.directory().expect("a checked run has a directory");
        return checker.run(directory, &mut || watcher.stop());
    };
    let reason = format!("the run's records are incomplete: {reason}");
    CheckerOutput::not_run(&checker.name, reason)
}

/// Returns `command` without the flags and random faults that require simulation.
pub fn live_command(command: &str) -> Option<String> {
    let mut words = shlex::split(command)?.into_iter();
    let mut live = vec![words.next()?];
    while let Some(word) = words.next() {
        let (flag, value) = word.split_once('=').unzip();
        match flag.unwrap_or(&word) {
            "--sim" | "--explore" => {}
            "--disk-latency" | "--start-date" if value.is_none() => _ = words.next(),
            "--disk-latency" | "--start-date" => {}
            "--nemesis" => {
                let kinds = value.map(str::to_owned).or_else(|| words.next())?;
                let kinds: Vec<&str> = kinds
                    .split(',')
                    .filter(|kind| !["power", "clock"].contains(kind))
                    .collect();
                if !kinds.is_empty() {
                    live.extend(["--nemesis".to_owned(), kinds.join(",")]);
                }
            }
            "--" => live.extend([word].into_iter().chain(words.by_ref())),
            _ => live.push(word),
        }
    }
    shlex::try_join(live.iter().map(String::as_str)).ok()
}

/// Returns a warning if the run reached the operation limit before its time limit.
fn operation_limit_warning(outcome: &FinishedRun, options: &Options) -> Option<String> {
    let milestones = &outcome.milestones;
    let duration = milestones.limit - milestones.zero?;
    (duration < options.time_limit).then(|| {
        format!(
            "no operations were invoked after {}: a run holds at most {} operations in memory",
            exact_duration(duration),
            options.engine.max_operations
        )
    })
}

/// Returns a warning if a node failed to start and has an argument that names a file relative to
/// the current directory, which is not the node's working directory.
fn relative_path_warning(outcome: &FinishedRun, options: &Options) -> Option<String> {
    let Target::Binary(node) = &options.target else {
        return None;
    };
    let failed = matches!(outcome.end_reason, EndReason::StartFailed { .. }) && node.cwd.is_none();
    let is_local_file = |argument: &&OsString| {
        let path = Path::new(argument);
        path.is_relative()
            && path.exists()
            && resolve_argument(argument, Path::new("")) == **argument
    };
    let argument = node.args.iter().find(is_local_file).filter(|_| failed)?;
    Some(format!(
        "`{}` is in the current directory, but each node runs in its own data directory; use an absolute path, or pass --cwd .",
        short(argument.as_bytes())
    ))
}

/// Merges the nodes' traces. A failure is returned as a warning, because it does not affect the
/// verdict.
fn merge_traces(
    trace: Option<Trace>,
    outcome: &FinishedRun,
    store: &Store,
) -> (Option<MergedTrace>, Vec<String>) {
    let (Some(trace), Some(directory)) = (trace, store.directory()) else {
        return (None, Vec::new());
    };
    match trace.finish(&outcome.nodes, directory) {
        Ok(traced) => (Some(traced), Vec::new()),
        Err(error) => (None, vec![format!("cannot produce the trace: {error}")]),
    }
}

/// Runs the nodes in this process, in virtual time.
fn simulate(
    engine: &mut Engine,
    options: &Options,
    spec: &str,
    recorder: &mut Recorder,
) -> io::Result<()> {
    let names = options.nodes.iter().map(|name| NodeId::from(name.as_str()));
    let names: Vec<NodeId> = names.collect();
    let mut make_node = |_node: usize| registry::build(spec).expect("planning validated the spec");
    let limits = Limits {
        queue_bytes: options.queue_limit,
        ..Limits::default()
    };
    let simulation = Simulation::new(engine, &mut make_node, options.seed, &names, limits);
    simulation.run(&mut |engine, now| {
        if !recorder.tick_if_due(engine, now) {
            return;
        }
        // Stop if the records cannot be written. The run can be reproduced from its seed.
        if recorder.store.write_error().is_some() {
            engine.handle(now, Input::Interrupt { signal: 0 });
        }
    });
    match recorder.store.write_error() {
        Some(error) => Err(io::Error::new(error.kind(), error.to_string())),
        None => Ok(()),
    }
}

/// Results of a run that are known to the driver but not to the engine.
#[derive(Default)]
struct DriverReport {
    trace: Option<Trace>,
    time: Option<VirtualTime>,
    panics: Vec<Option<String>>,
    warnings: Vec<String>,
}

/// Runs the nodes and any client programs as processes.
fn run_processes(
    engine: &mut Engine,
    options: &Options,
    nodes: Vec<NodeSettings>,
    recorder: &mut Recorder,
) -> io::Result<DriverReport> {
    let (directory, scratch) = match recorder.store.directory() {
        Some(directory) => (directory.to_owned(), None),
        // Nodes need a working directory even if the run is not stored.
        None => {
            let scratch = tempfile::Builder::new().prefix("swelkie-").tempdir()?;
            (scratch.path().to_owned(), Some(scratch))
        }
    };
    let names: Vec<NodeId> = nodes.iter().map(|node| node.name.clone()).collect();
    let trace = options
        .trace
        .map(|format| Trace::start(format, &directory))
        .transpose()?;
    let settings = ProgramSettings {
        temporary: scratch.is_some(),
        trace: trace.clone(),
        explore: options.explore,
        log_syscalls: options.log_syscalls,
        disk_latency: options.disk_latency.unwrap_or(DEFAULT_DISK_LATENCY),
        start_date: options.start_date,
        line_limit: options.line_limit,
        queue_limit: options.queue_limit,
        ..ProgramSettings::new(nodes, directory, options.seed)
    };
    let mut stderr = |node: usize, line: &[u8]| {
        eprintln!("{}: {}", names[node], excerpt(line, 2000));
    };
    let hooks = Hooks {
        tick: &mut |engine: &mut Engine, now| {
            // A simulation ticks far more often than the wall clock requires.
            if options.sim {
                recorder.tick_if_due(engine, now);
            } else {
                recorder.tick(engine, now);
            }
            Ok(())
        },
        stderr: options.log_stderr.then_some(&mut stderr),
    };
    if options.sim {
        let report = traced::run(engine, &settings, hooks).map_err(io::Error::other)?;
        return Ok(DriverReport {
            trace: None,
            time: Some(report.time),
            panics: report.panics,
            warnings: report
                .warnings
                .into_iter()
                .chain(settings.antithesis_warning())
                .collect(),
        });
    }
    let report = live::run(engine, &settings, hooks).map_err(io::Error::other)?;
    Ok(DriverReport {
        trace,
        time: None,
        panics: report.panics,
        warnings: report
            .log_error
            .into_iter()
            .chain(settings.antithesis_warning())
            .collect(),
    })
}

/// Analyzes the message journal for storms, unanswered requests and the propagation of values.
fn analyze_journal(
    outcome: &FinishedRun,
    verdict: &Verdict,
    options: &Options,
    store: &Store,
) -> JournalAnalysis {
    /// The maximum journal size in bytes. Reading this much takes about half a second.
    const MAX_JOURNAL_SIZE: u64 = 256 << 20;
    if store.write_error().is_some() {
        return JournalAnalysis::default();
    }
    let mut analysis = JournalAnalysis {
        storm: storm_copies(outcome, store),
        ..JournalAnalysis::default()
    };
    let has_journal = outcome.milestones.zero.is_some() && options.journal_messages;
    if !has_journal || options.no_store {
        return analysis;
    }
    let services: Vec<&str> = services::all()
        .iter()
        .map(|service| service.name())
        .collect();
    let names: BTreeSet<&str> = outcome.nodes.iter().map(NodeId::as_str).collect();
    let is_node = |name: &str| names.contains(name);
    let is_service = |name: &str| services.contains(&name);
    let requests = RequestAnalysis::read(verdict, &is_node, &is_service, || {
        messages_before_probes(outcome, store)
    });
    // Requests only help to explain anomalies, so a read error is not reported here.
    analysis.requests = requests.unwrap_or_default();
    if !outcome.workload.propagates() {
        return analysis;
    }
    let query = Query {
        history: &outcome.history,
        services: &services,
        builtin: matches!(options.target, Target::Builtin(_)),
        selection: Selection::Missing(verdict),
        limit: MAX_JOURNAL_SIZE,
    };
    match Propagation::read(&query, &|| messages_before_probes(outcome, store)) {
        Ok(propagation) => analysis.propagation = Some(propagation),
        Err(error) => {
            let text = format!("cannot analyze propagation: messages.jsonl: {error}");
            analysis.warnings.push(text);
        }
    }
    analysis
}

/// Opens the message journal without its progress phase.
fn messages_before_probes<'a>(
    outcome: &FinishedRun,
    store: &'a Store,
) -> io::Result<Box<dyn BufRead + 'a>> {
    let size = outcome.milestones.journal_size_before_probes();
    Ok(Box::new(store.messages()?.take(size)))
}

/// Counts the copies of the offending message if the run ended in a message storm.
fn storm_copies(outcome: &FinishedRun, store: &Store) -> Option<StormStats> {
    let EndReason::Storm(storm) = &outcome.end_reason else {
        return None;
    };
    let journal = store.messages().ok()?;
    let names: BTreeSet<&str> = outcome.nodes.iter().map(NodeId::as_str).collect();
    let copies = StormStats::read(journal, &storm.body, &|name| names.contains(name)).ok()?;
    (copies.total > 0).then_some(copies)
}

/// Describes an activation of the fault with the summary `planned`, as a line for a comment in
/// `faults.toml`.
fn describe(fault: &FaultRecord, planned: &str) -> String {
    let mut text = match fault.start {
        Some(start) => format!("started at {start}, affected {}", fault.describe_affected()),
        None if fault.notes.is_empty() => "not started: the run ended first".to_owned(),
        None => "not started".to_owned(),
    };
    if fault.summary != planned {
        text = format!("{}: {text}", fault.summary);
    }
    for note in &fault.notes {
        text += &format!("; {note}");
    }
    text + "\n"
}

fn host() -> String {
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    format!(
        "{} {}, {cores} cores",
        std::env::consts::OS,
        std::env::consts::ARCH
    )
}

/// Flushes the journal to the store and notifies the watcher, at least every 100 ms.
struct Recorder<'a> {
    store: Store,
    watcher: &'a mut dyn Watcher,
    netlog: NetLog,
    last_update: Instant,
    /// The time of the store's first write error.
    write_failed_at: Option<Time>,
}

impl<'a> Recorder<'a> {
    const INTERVAL: Duration = Duration::from_millis(100);

    #[expect(
        clippy::disallowed_methods,
        reason = "rate-limits flushes and progress updates"
    )]
    fn new(store: Store, watcher: &'a mut dyn Watcher, options: &Options) -> Recorder<'a> {
        Recorder {
            store,
            watcher,
            netlog: NetLog::new(options.log_net_send, options.log_net_recv),
            last_update: Instant::now(),
            write_failed_at: None,
        }
    }

    /// Calls `tick` if the journal is full or the interval has elapsed. Returns `true` if it did.
    ///
    /// Simulations call this per event, and an event takes between 1 µs and, with thousands of
    /// nodes, 10 ms.
    fn tick_if_due(&mut self, engine: &mut Engine, now: Time) -> bool {
        let due = engine.journal().should_flush() || self.last_update.elapsed() >= Self::INTERVAL;
        if due {
            self.tick(engine, now);
        }
        due
    }

    #[expect(
        clippy::disallowed_methods,
        reason = "rate-limits flushes and progress updates"
    )]
    fn tick(&mut self, engine: &mut Engine, now: Time) {
        self.flush(engine, now);
        if self.last_update.elapsed() >= Self::INTERVAL {
            self.watcher.progress(&engine.progress(now));
            self.last_update = Instant::now();
            if let Some(signal) = self.watcher.stop().filter(|_| !engine.is_finished()) {
                engine.handle(now, Input::Interrupt { signal });
            }
        }
    }

    fn flush(&mut self, engine: &mut Engine, now: Time) {
        let Recorder {
            watcher, netlog, ..
        } = self;
        self.store.flush(now, engine.journal(), &mut |messages| {
            if netlog.is_enabled() {
                netlog.read(messages, &mut |time, line| watcher.line(time, line));
            }
        });
        if self.store.write_error().is_some() {
            self.write_failed_at.get_or_insert(now);
        }
    }

    /// Flushes the journal. Returns the store, and a warning if its records are incomplete.
    fn finish(mut self, engine: &mut Engine) -> (Store, Option<String>) {
        self.flush(engine, engine.end_time());
        let warning = self.store.write_error().zip(self.write_failed_at).map(|(error, time)| {
            format!("the stored records end at {time}, but the verdict covers the entire run: {error}")
        });
        (self.store, warning)
    }
}
