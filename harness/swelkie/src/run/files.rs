//! The files of a run, from the creation of its directory to its rendered reports.

use std::io;
use std::time::{Instant, SystemTime};

use swelkie_engine::{Interface, ViolationKind};
use swelkie_report::render;
use swelkie_report::show::timeline;
use swelkie_spec::{Keep, RunSpec};
use swelkie_store::ExitStatus;
use swelkie_store::archive::Archive;
use swelkie_store::report::{MergedTrace, Report, RunInfo};
use swelkie_store::report::{Warning, WarningKind};
use swelkie_store::store::{RunPath, Scratch, Store};

use super::timed;
use crate::harness::Harness;
use crate::host;
use crate::inputs::StoredInputs;
use crate::interrupt::Interrupt;
use crate::plan::{Nodes, Resolved};

/// The store of one run.
pub(super) struct RunFiles<'a> {
    pub store: Store,
    resolved: &'a Resolved,
    /// The root of the store if the run is not stored.
    _scratch: Option<Scratch>,
}

impl<'a> RunFiles<'a> {
    /// Creates the directory, and writes what is known before the run starts.
    ///
    /// Also stores and returns a placeholder report, which says that the run is in progress. It
    /// remains on disk if Swelkie is killed.
    pub(super) fn create(
        resolved: &'a Resolved,
        started: SystemTime,
    ) -> io::Result<(RunFiles<'a>, Report)> {
        let spec = &resolved.spec;

        // Record a run that is not stored like any other, because its checks read the records.
        let scratch = if spec.no_store() {
            Some(swelkie_drivers::scratch::create()?)
        } else {
            None
        };

        let path = RunPath {
            root: scratch
                .as_ref()
                .map_or(spec.store(), Scratch::path)
                .to_owned(),
            workload: spec.workload().to_owned(),
            name: RunPath::name(started, spec.seed().0),
            owner: resolved.harness.own_runs.clone(),
        };
        let store = open_store(resolved, &path)?;
        if resolved.harness.maelstrom_files {
            store.link_maelstrom_paths(&path.root, &resolved.faults.cluster.nodes)?;
        }

        let inputs = StoredInputs::new(spec);
        inputs.save()?;

        // The comments on what each fault did are known only after the run.
        let uncommented_schedule = resolved.schedule_toml(|_fault_index| None);
        store.write_faults(&uncommented_schedule)?;

        let report = placeholder(resolved, &inputs.spec, &store, started);
        store.write_results(&report)?;

        let files = RunFiles {
            store,
            resolved,
            _scratch: scratch,
        };
        Ok((files, report))
    }

    /// Keeps or discards the records according to the verdict in `report`, stores the final
    /// `schedule`, and sets the paths in `report`.
    pub(super) fn close(
        &mut self,
        report: &mut Report,
        schedule: &str,
        warnings: &mut Vec<Warning>,
    ) -> io::Result<()> {
        let spec = &self.resolved.spec;
        if spec.no_store() {
            self.store = Store::disabled();
            report.run.directory = None;
            return Ok(());
        }
        let expectation = self.resolved.harness.expectation.as_ref();
        report.run.as_expected = expectation.map(|expected| expected.mismatch(report).is_none());
        let is_kept = keeps(spec.keep(), report);

        // Discard the data directories of servers after a valid run, unless the user has passed
        // `--keep all`. They are large, and there is no failure for them to explain.
        if report.exit_status == ExitStatus::Success && spec.keep != Some(Keep::All) {
            for node in &self.resolved.faults.cluster.nodes {
                if spec.interface(node.as_str()) != Interface::Stdio
                    && let Err(error) = self.store.discard_data(node)
                {
                    warnings.push(Warning::new(WarningKind::Storage, error.to_string()));
                }
            }
        }

        let is_evidence =
            self.resolved.leaves_evidence && report.exit_status == ExitStatus::Failure;
        let is_undecided = self.resolved.harness.postpones_discard && spec.keep() == Keep::Failed;
        self.store.finish(is_kept || is_evidence || is_undecided)?;
        // A write error is only a warning, because it does not affect the verdict.
        if let Err(error) = self.store.write_faults(schedule) {
            warnings.push(Warning::new(WarningKind::Storage, error.to_string()));
        }

        report.run.directory = self.store.directory().map(ToOwned::to_owned);
        if let Some(directory) = self.store.directory() {
            report.run.records_discarded = !is_kept;
            if is_kept && !spec.no_report() {
                report.run.report = Some(directory.join(render::REPORT));
            }
        }
        Ok(())
    }

    /// Copies the files of an earlier run, whose report is `trial`, into this run's directory.
    /// Returns a copy of `trial` that has this run's paths, and the specification from
    /// `placeholder`.
    pub(super) fn adopt(&mut self, placeholder: Report, trial: &Report) -> io::Result<Report> {
        let source = trial.run.directory.as_ref();
        self.store
            .finish_as_copy(source.ok_or(io::ErrorKind::NotFound)?)?;

        let mut report = trial.clone();
        report.spec = placeholder.spec;
        let run = &mut report.run;
        run.command = placeholder.run.command;
        run.inputs = placeholder.run.inputs;
        run.records_discarded = false;
        if run.live_command.is_some() {
            run.live_command = Some(self.resolved.harness.live_command(&report.spec));
        }

        run.directory = self.store.directory().map(ToOwned::to_owned);
        if let Some(directory) = &run.directory
            && let Some(trace) = &mut run.trace
        {
            trace.file = directory.join(MergedTrace::FILE_NAME);
        }
        Ok(report)
    }

    /// Stores the final report, and renders the files that are derived from it, apart from the
    /// HTML report. The wall time in the report is the time on `stopwatch` after all of that.
    pub(super) fn publish(&self, report: &mut Report, stopwatch: Instant) {
        // The verdict is stored first, so that it survives whatever happens during rendering.
        report.run.wall_s = stopwatch.elapsed().as_secs_f64();
        self.write_results(report);

        let has_records = !report.run.records_discarded;
        let needs_maelstrom_files = self.resolved.harness.maelstrom_files;
        if !has_records && !needs_maelstrom_files {
            return;
        }
        let Some(directory) = self.store.directory() else {
            return;
        };

        let mut archive = Archive::new(directory.to_owned(), report.clone());
        if has_records && !matches!(self.resolved.nodes, Nodes::InProcess(_)) {
            // Ignore a read error, because the last log lines only add detail to an explanation.
            report.run.last_logs = timeline::last_logs(&archive).unwrap_or_default();
            archive
                .report
                .run
                .last_logs
                .clone_from(&report.run.last_logs);
        }

        if has_records {
            report.run.render_errors = render::junit(&archive);
        }
        if needs_maelstrom_files {
            let errors = render::maelstrom_files(&archive);
            report.run.render_errors.extend(errors);
        }

        report.run.wall_s = stopwatch.elapsed().as_secs_f64();
        self.write_results(report);
    }

    pub(super) fn write_results(&self, report: &mut Report) {
        if let Err(error) = self.store.write_results(report) {
            let warning = Warning::new(WarningKind::Storage, error.to_string());
            // The report may be stored twice, with the same error.
            if !report.warnings.contains(&warning) {
                report.warnings.push(warning);
            }
        }
    }
}

/// Renders the HTML report of a stored run, if `report` has a path for it. A signal
/// [postpones](Interrupt::render_postponed) the rendering.
///
/// If the rendering fails, records that in `report` and in `results.json`, and returns a warning.
pub(crate) fn render_html(report: &mut Report, interrupt: Option<&Interrupt>) -> Vec<String> {
    let (Some(directory), Some(_)) = (&report.run.directory, &report.run.report) else {
        return Vec::new();
    };
    let archive = Archive::new(directory.clone(), report.clone());
    let render = move || timed("rendering", || render::html(&archive));

    let errors = match interrupt {
        Some(interrupt) => interrupt.render(Box::new(render)).unwrap_or_else(|error| {
            vec![format!("failed to generate {}: {error}", render::REPORT)]
        }),
        None => render(),
    };
    if !errors.is_empty() {
        report.run.report = None;
        report.run.render_errors.extend_from_slice(&errors);
        // If this fails too, as on a full disk, the stored verdict is still right.
        _ = Store::reopen(Some(directory.clone())).write_results(report);
    }
    errors
}

/// Leaves the HTML report of a stored run to [`Interrupt::render_postponed`], which a command calls
/// after it has printed its results. For a user of the library, renders the report at once.
pub fn postpone_html(mut report: Report, harness: &Harness) {
    match harness.interrupt {
        Some(interrupt) => interrupt.postpone(Box::new(move || render_html(&mut report, None))),
        None => _ = render_html(&mut report, None),
    }
}

/// Creates the store of a run: on disk, or buffered in memory.
fn open_store(resolved: &Resolved, path: &RunPath) -> io::Result<Store> {
    // In-process nodes need no directory while they run, so records that may be discarded can stay
    // in memory. A checker or model of the user reads them from disk, though.
    let spec = &resolved.spec;
    let can_buffer = (spec.no_store() || spec.keep() != Keep::All)
        && !spec.has_own_checks()
        && matches!(resolved.nodes, Nodes::InProcess(_))
        && !resolved.harness.maelstrom_files;
    if can_buffer {
        Ok(Store::buffered(path.clone()))
    } else {
        Store::create(path)
    }
}

/// Returns `true` if the run of `report` keeps its records.
fn keeps(keep: Keep, report: &Report) -> bool {
    // Treat a dead thread like a failure, because its warning sends the user to the node's log.
    let mut violations = report.violations.iter();
    let has_dead_thread = violations.any(|violation| violation.kind == ViolationKind::DeadThread);
    match keep {
        Keep::All => true,
        Keep::Failed => {
            report.exit_status != ExitStatus::Success
                || has_dead_thread
                || report.run.as_expected == Some(false)
        }
        Keep::None => false,
    }
}

/// Returns the report of a run that has just started. `spec` names the stored copies of its inputs.
fn placeholder(resolved: &Resolved, spec: &RunSpec, store: &Store, started: SystemTime) -> Report {
    let harness = &resolved.harness;
    let permanent = &resolved.faults.plan.network.permanent;
    let run = RunInfo {
        command: harness.format_command(spec),
        program: Some(harness.program.to_string_lossy().into_owned()),
        custom_node: harness.tests_custom_node(spec),
        has_resolved_args: spec.has_resolved_args,
        ignores_topology: crate::plan::ignores_topology(spec, &harness.registry),
        link_conditions: permanent
            .iter()
            .map(|fault| fault.summary.clone())
            .collect(),
        started: humantime::format_rfc3339_seconds(started).to_string(),
        started_subsec_ns: started
            .duration_since(SystemTime::UNIX_EPOCH)
            .ok()
            .map(|time| time.subsec_nanos()),
        suite_test: harness.suite_test.clone(),
        directory: store.directory().map(ToOwned::to_owned),
        // JSON cannot hold a path that is not UTF-8.
        working_directory: std::env::current_dir()
            .ok()
            .filter(|path| path.to_str().is_some()),
        inputs: host::inputs(resolved),
        swelkie: env!("CARGO_PKG_VERSION").to_owned(),
        host: host::description(),
        ..RunInfo::default()
    };
    let mut report = Report::in_progress(explicit_spec(resolved, spec), run);
    report.planned_faults = resolved.faults.plan.schedule.faults.len();
    report
}

/// Returns `spec` with its main options set explicitly, so that readers of `results.json` need not
/// know the defaults.
fn explicit_spec(resolved: &Resolved, spec: &RunSpec) -> RunSpec {
    let mut explicit = RunSpec {
        workload: Some(spec.workload().to_owned()),
        sim: Some(spec.sim()),
        nodes: Some(spec.nodes()),
        nodes_file: None,
        node_count: None,
        time_limit: Some(spec.time_limit()),
        rate: Some(spec.rate()),
        seed: Some(spec.seed()),
        shutdown_timeout: spec.has_processes().then(|| spec.shutdown_timeout()),
        ..spec.reproducible()
    };
    explicit.set_latency(resolved.latency());
    explicit
}
