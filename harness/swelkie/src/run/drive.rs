//! Creates the engine, and runs it to the end with the right driver.
//!
//! Without `--sim`, the `live` driver runs the nodes as processes in real time. With `--sim`, the
//! `traced` driver runs the user's program in virtual time, and the `sim` driver does the same for
//! a built-in node without starting a process.

use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;

use swelkie_analysis::check::CrashLog;
use swelkie_checkers::excuses::{Circumstance, CircumstanceKind, WHOLE_RUN};
use swelkie_drivers::programs::{self, Hooks, NodeSettings, ProgramSettings};
use swelkie_drivers::sim::{Limits, Simulation};
use swelkie_drivers::trace::Trace;
use swelkie_drivers::{live, traced};
use swelkie_engine::{
    Config, Engine, EventCount, FinishedRun, Input, LoggedPanic, ProcessKind, UnreadInput,
};
use swelkie_nodes::registry::ParsedSpec;
use swelkie_spec::{Keep, UsageError};
use swelkie_store::report::{MergedTrace, VirtualTime};
use swelkie_store::report::{Warning, WarningKind};
use swelkie_store::store::Store;
use swelkie_store::{RunError, Watcher};

use super::console_log::ConsoleLog;
use super::crash_logs;
use super::recorder::Recorder;
use crate::plan::{Nodes, Resolved};

/// The results of a run that has not been checked yet.
pub(super) struct UncheckedRun {
    pub outcome: FinishedRun,
    pub events: EventCount,
    pub driver: DriverReport,
    pub trace: Option<MergedTrace>,
    pub trace_warning: Option<Warning>,
    pub store_warnings: Vec<Warning>,
}

/// The results that are known to the driver but not to the engine.
#[derive(Default)]
pub(super) struct DriverReport {
    pub virtual_time: Option<VirtualTime>,
    /// The panic message of each node, if any.
    pub panics: Vec<Option<LoggedPanic>>,
    /// Excerpts of the stacks of unresponsive nodes, by node index.
    pub stacks: BTreeMap<usize, String>,
    /// The input that simulated nodes have left unread, by node index.
    pub unread_input: BTreeMap<usize, UnreadInput>,
    /// The crash logs that are stored with the run.
    pub crash_logs: Vec<CrashLog>,
    pub warnings: Vec<Warning>,
    trace: Option<Trace>,
    circumstances: Vec<Circumstance>,
}

/// Runs the engine to its end, and writes the journal to `store`.
pub(super) fn execute(
    config: Config,
    resolved: &Resolved,
    store: &mut Store,
    watcher: &mut dyn Watcher,
) -> Result<UncheckedRun, RunError> {
    let mut engine = Engine::new(config);
    let mut recorder = Recorder::new(
        store,
        watcher,
        ConsoleLog::new(&resolved.spec, resolved.logged_node.clone()),
    );
    let result = match &resolved.nodes {
        Nodes::InProcess(node) => {
            simulate(&mut engine, resolved, node, &mut recorder).map_err(RunError::from)
        }
        Nodes::Processes(nodes) => run_processes(&mut engine, resolved, nodes, &mut recorder),
    };
    // The records are stored even if the driver failed.
    let store_warning = recorder.finish(&mut engine);
    let mut driver = result?;

    let events = engine.event_count();
    let mut outcome = engine.into_outcome();
    outcome.circumstances.append(&mut driver.circumstances);

    let mut execution = UncheckedRun {
        outcome,
        events,
        driver,
        trace: None,
        trace_warning: None,
        store_warnings: store_warning.into_iter().collect(),
    };

    if let Some(trace) = execution.driver.trace.take()
        && let Some(directory) = store.directory()
    {
        match trace.finish(&execution.outcome.nodes, directory) {
            Ok(merged) => execution.trace = Some(merged),
            Err(error) => {
                let text = format!("cannot draw the flame graph: {error}");
                execution.trace_warning = Some(Warning::new(WarningKind::Trace, text));
            }
        }
    }
    Ok(execution)
}

/// Runs instances of `node` in this process, in virtual time.
fn simulate(
    engine: &mut Engine,
    resolved: &Resolved,
    node: &ParsedSpec,
    recorder: &mut Recorder,
) -> io::Result<DriverReport> {
    /// The signal number with which a write error interrupts the engine. The error is returned
    /// instead of the outcome, so this number never appears in a report.
    const NO_SIGNAL: i32 = 0;

    let spec = &resolved.spec;
    let names = &resolved.faults.cluster.nodes;
    let limits = Limits {
        queue_bytes: spec.queue_limit(),
        ..Limits::default()
    };
    let mut make_node = |_index: usize| {
        (node.entry.construct)(&node.settings).expect("planning validated the parameters")
    };
    let simulation = Simulation::new(engine, &mut make_node, spec.seed(), names, limits);

    simulation.run(&mut |engine, now| {
        // Stop if the records cannot be written. The run can be reproduced from its seed.
        if recorder.tick_if_due(engine, now) && recorder.store.write_error().is_some() {
            engine.handle(now, Input::Interrupt { signal: NO_SIGNAL });
        }
    });

    match recorder.store.write_error() {
        Some(error) => Err(io::Error::new(error.kind(), error.to_string())),
        None => Ok(DriverReport::default()),
    }
}

/// Runs the nodes, adapters and client programs as processes, live or under the tracer.
fn run_processes(
    engine: &mut Engine,
    resolved: &Resolved,
    nodes: &[NodeSettings],
    recorder: &mut Recorder,
) -> Result<DriverReport, RunError> {
    let directory = engine.directory();
    let mut processes = Vec::new();
    for (process, kind) in directory.processes() {
        let command = match kind {
            ProcessKind::Node(node) | ProcessKind::Server(node) => &nodes[node].command,
            ProcessKind::Adapter(node) => &resolved.adapters[&node],
            ProcessKind::Client(_) => resolved
                .client
                .as_ref()
                .expect("the run has a client program"),
        };
        processes.push(NodeSettings {
            name: directory.process_name(process).clone(),
            command: command.clone(),
        });
    }

    let directory = recorder.store.directory();
    let directory = directory.expect("a run of processes has a directory");
    let settings = program_settings(resolved, processes, directory.to_owned())?;
    let result = drive_processes(engine, resolved, &settings, recorder);

    // Redact the logs even if the driver has failed, because the directory is kept then too.
    let mut warnings = Vec::new();
    let logs = crash_logs::redact(&settings.run_dir, engine, &mut warnings);
    let mut driver = result?;
    driver.warnings.extend(warnings);
    if !settings.temporary && resolved.spec.keep() != Keep::None {
        driver.crash_logs = logs;
    }
    Ok(driver)
}

fn program_settings(
    resolved: &Resolved,
    processes: Vec<NodeSettings>,
    directory: PathBuf,
) -> io::Result<ProgramSettings> {
    let spec = &resolved.spec;
    let trace = match spec.trace {
        Some(_) => Some(Trace::start(&directory)?),
        None => None,
    };
    Ok(ProgramSettings {
        trace,
        temporary: spec.no_store(),
        inherited_variables: resolved.harness.environment.to_pairs(),
        explore: spec.explore(),
        staggers_starts: spec.maelstrom_timing != Some(true),
        host_network: spec.host_network(),
        log_syscalls: resolved.harness.log_syscalls,
        debugged: resolved.debugged.clone(),
        earlier_run_dir: resolved.earlier_run_dir.clone(),
        disk_latency: spec.disk_latency(),
        start_date: spec.start_date,
        shutdown_timeout: spec.shutdown_timeout(),
        line_limit: spec.line_limit(),
        queue_limit: spec.queue_limit(),
        ..ProgramSettings::new(processes, directory, spec.seed())
    })
}

/// Runs the processes of `settings` under the tracer if the run is simulated, and otherwise live.
fn drive_processes(
    engine: &mut Engine,
    resolved: &Resolved,
    settings: &ProgramSettings,
    recorder: &mut Recorder,
) -> Result<DriverReport, RunError> {
    let spec = &resolved.spec;
    let hooks = Hooks {
        tick: &mut |engine: &mut Engine, now| {
            // A simulation calls this hook very often, so record only when it is due. Under gdb,
            // record every time, because the next call may not come for a long time.
            if spec.sim() && resolved.debugged.is_none() {
                recorder.tick_if_due(engine, now);
            } else {
                recorder.tick(engine, now);
            }
            Ok(())
        },
    };

    let mut driver = DriverReport::default();
    if spec.sim() {
        let report = traced::run(engine, settings, hooks).map_err(to_run_error)?;
        driver.virtual_time = Some(report.time);
        driver.panics = report.panics;
        driver.stacks = report.stacks;
        driver.unread_input = report.unread_input;
        driver.warnings = report.warnings;
        if let Some(text) = report.shared_state {
            let shared = Circumstance::new(CircumstanceKind::SharedHost, WHOLE_RUN, text);
            driver
                .circumstances
                .push(shared.with_help(traced::NAMESPACES_HELP));
        }
    } else {
        let report = live::run(engine, settings, hooks).map_err(to_run_error)?;
        driver.trace = settings.trace.clone();
        driver.panics = report.panics;
        driver.stacks = report.stacks;
        driver.warnings = report.warnings;
    }

    if let Some(text) = settings.antithesis_warning(!spec.sim()) {
        let warning = Warning::new(WarningKind::Option, text).about(swelkie_spec::Key::Env.name());
        driver.warnings.push(warning);
    }
    Ok(driver)
}

fn to_run_error(error: programs::Error) -> RunError {
    if error.is_wrong_architecture() {
        UsageError::WrongArchitecture(error.into()).into()
    } else {
        io::Error::other(error).into()
    }
}
