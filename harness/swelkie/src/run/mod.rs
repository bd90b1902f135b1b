//! Executes a plan: drives the engine, stores the journal, and builds the report.
//!
//! ```text
//!   plan ─► engine ◄─► driver (live | traced | sim)
//!             │ journal, at least every 100 ms ─► store
//!             ▼
//!          outcome ─► user's checker ─► check ─► report ─► results.json
//! ```

mod console_log;
mod crash_logs;
mod drive;
mod files;
mod recorder;
mod separate_files;
mod verdict;
mod warnings;

use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};

use swelkie_analysis::causes::group_by_kind;
use swelkie_analysis::check::{self, CheckResult};
use swelkie_analysis::remarks;
use swelkie_checkers::{AnomalyKind, Verdict};
use swelkie_drivers::programs::is_compiled;
use swelkie_engine::{Config, EndReason, ViolationKind, Volume};
use swelkie_spec::RunSpec;
use swelkie_store::report::{MessageTotals, Report};
use swelkie_store::store::Store;
use swelkie_store::{ExitStatus, RunError, Watcher};
use tracing::{debug, info, info_span};

use self::drive::UncheckedRun;
use self::files::RunFiles;
use crate::harness::Harness;
use crate::interrupt::Completion;
use crate::plan::{Nodes, Plan, Resolved};

pub use self::files::postpone_html;
pub(crate) use self::files::render_html;

/// The maximum number of events for which an interrupted run still renders its HTML report. A
/// larger report would keep the user waiting, and `swelkie report` can render it later.
const MAX_EVENTS_RENDERED_AFTER_SIGNAL: u64 = 50_000;

/// Plans and executes a run. Blocks the calling thread, which may belong to a tokio runtime.
///
/// # Errors
/// Returns an error if the specification is invalid or the harness fails. Anomalies are not errors:
/// they are part of the report.
pub fn run(spec: &RunSpec) -> Result<Report, RunError> {
    Harness::default().run(spec)
}

impl Harness {
    /// Like [`run()`], with these settings. Use this to run a node of your own [`Registry`].
    ///
    /// # Errors
    /// Returns the same errors as [`run()`].
    ///
    /// [`Registry`]: crate::Registry
    pub fn run(&self, spec: &RunSpec) -> Result<Report, RunError> {
        Plan::with_harness(spec, self)?.run(&mut ())
    }
}

impl Plan {
    /// Executes the run and returns its report, regardless of how the nodes behave.
    ///
    /// # Errors
    /// Returns an error if the harness itself fails. Records written until then remain on disk.
    pub fn run(self, watcher: &mut dyn Watcher) -> Result<Report, RunError> {
        let interrupt = self.resolved.harness.interrupt;
        let mut report = self.run_to_verdict(watcher)?;
        render_html(&mut report, interrupt);
        Ok(report)
    }

    /// Like [`Plan::run`], but leaves the HTML report to the caller, who can announce the verdict
    /// first.
    ///
    /// # Errors
    /// Returns the same errors as [`Plan::run`].
    #[expect(
        clippy::disallowed_methods,
        reason = "records the start time and wall time"
    )]
    pub fn run_to_verdict(self, watcher: &mut dyn Watcher) -> Result<Report, RunError> {
        let Plan { config, resolved } = self;
        let resolved = Arc::new(resolved);
        let spec = &resolved.spec;
        let stopwatch = Instant::now();
        let _span = info_span!("run", seed = spec.seed().0).entered();
        info!(workload = spec.workload(), sim = spec.sim(), "run started");

        resolved.harness.build.start_run(&resolved);
        let (mut files, mut report) =
            RunFiles::create(&resolved, SystemTime::now()).map_err(RunError::Store)?;
        // The store moves to the thread that executes the run, and never comes back if a signal
        // makes us abandon that thread. Keep a second handle here, to write the results in that
        // case.
        let results_only = Store::reopen(report.run.directory.clone());
        let store = std::mem::replace(&mut files.store, results_only);
        let shared = Arc::clone(&resolved);
        let work =
            move |watcher: &mut dyn Watcher| execute_and_check(config, &shared, store, watcher);
        let completion = match resolved.harness.interrupt {
            // A debugged run stays on this thread, because its watcher must keep in step with gdb.
            Some(interrupt) if resolved.debugged.is_none() => interrupt.run(watcher, work)?,
            _ => Completion::Finished(work(watcher)),
        };

        let could_not_start = match &completion {
            Completion::Finished(Ok(run)) => {
                let mut violations = run.execution.outcome.violations.iter();
                violations.any(|violation| violation.kind == ViolationKind::SpawnFailed)
            }
            _ => false,
        };
        if let Err(error) = resolved
            .harness
            .build
            .finish_run(&resolved, could_not_start)
        {
            let text = format!("the run was discarded, because {error}");
            record_no_verdict(&mut report, &text, error.exit_status(), stopwatch);
            files.write_results(&mut report);
            return Err(error);
        }

        let CheckedRun {
            store,
            mut execution,
            schedule,
            checked,
        } = match completion {
            Completion::Finished(run) => run?,
            Completion::Abandoned { signal } => {
                let text = "the run was interrupted before its check had finished";
                let status = ExitStatus::interrupted(signal);
                record_no_verdict(&mut report, text, status, stopwatch);
                files.write_results(&mut report);
                report.run.directory.take_if(|_| spec.no_store());
                return Ok(report);
            }
        };
        files.store = store;

        record_verdict(&mut report, &resolved, checked);
        report.warnings.extend(separate_files::warning(
            &execution.outcome,
            &report.anomalies,
            &resolved,
            &files.store,
        ));
        files
            .close(&mut report, &schedule, &mut execution.store_warnings)
            .map_err(RunError::Store)?;
        record_execution(&mut report, &resolved, execution);
        if report.run.events.total > MAX_EVENTS_RENDERED_AFTER_SIGNAL
            && report.exit_status.is_interrupted()
        {
            report.run.report = None;
        }
        files.publish(&mut report, stopwatch);

        debug!(events = report.run.events.total, "cost of the run");
        info!(validity = ?report.validity, "run finished");
        Ok(report)
    }

    /// Stores the results of an earlier, identical run instead of executing this one. Renders no
    /// HTML report. `trial` is the report of the earlier run, which has [left its
    /// records](Resolved::leaves_evidence) in another store.
    #[expect(clippy::disallowed_methods, reason = "records the wall time")]
    pub(crate) fn adopt(self, trial: &Report) -> Result<Report, RunError> {
        let now = Instant::now();
        let wall_time = Duration::from_secs_f64(trial.run.wall_s);
        let stopwatch = now.checked_sub(wall_time).unwrap_or(now);

        let (mut files, placeholder) =
            RunFiles::create(&self.resolved, SystemTime::now()).map_err(RunError::Store)?;
        let mut report = files.adopt(placeholder, trial)?;
        files.publish(&mut report, stopwatch);
        Ok(report)
    }
}

/// A run that has been executed and checked.
struct CheckedRun {
    store: Store,
    execution: UncheckedRun,
    /// The final content of `faults.toml`.
    schedule: String,
    checked: CheckResult,
}

fn execute_and_check(
    config: Config,
    resolved: &Resolved,
    mut store: Store,
    watcher: &mut dyn Watcher,
) -> Result<CheckedRun, RunError> {
    let mut execution = drive::execute(config, resolved, &mut store, watcher)?;
    let schedule = verdict::annotated_schedule(resolved, &execution.outcome);
    let checked = verdict::check(resolved, &mut execution, &store, &schedule, watcher);
    for &(fault, time) in &checked.catch_ups {
        execution.outcome.faults[fault].catch_up = Some(time);
    }
    Ok(CheckedRun {
        store,
        execution,
        schedule,
        checked,
    })
}

/// Updates the placeholder `report` to say that the run has ended without a verdict, for the
/// reason in `text`.
fn record_no_verdict(report: &mut Report, text: &str, status: ExitStatus, stopwatch: Instant) {
    report.in_progress = false;
    report.anomalies = Verdict::unknown(AnomalyKind::Interrupted, text).anomalies;
    report.causes = group_by_kind(&report.anomalies);
    report.headline = AnomalyKind::Interrupted.to_string();
    report.exit_status = status;
    report.run.wall_s = stopwatch.elapsed().as_secs_f64();
}

/// Fills in the verdict, and the warnings from planning and checking.
fn record_verdict(report: &mut Report, resolved: &Resolved, checked: CheckResult) {
    report.in_progress = false;
    report.validity = checked.verdict.validity;
    report.headline = checked.headline;
    report.exit_status = checked.exit_status;
    report.workload_verdict = checked.workload_verdict;
    report.anomalies = checked.verdict.anomalies;
    report.excused = checked.verdict.excused;
    report.metrics = checked.verdict.metrics;
    report.still_sending = checked.still_sending;
    report.last_gossip = checked.last_gossip;
    report.causes = checked.causes;
    report.propagation = checked.propagation;
    report.route_doubt = checked.route_doubt;
    report.range_causes = checked.range_causes;
    report.values = checked.verdict.whereabouts;
    report.violations = checked.violations;
    report.warnings = [resolved.warnings.clone(), checked.warnings].concat();
}

/// Fills in what the engine and the driver observed, and appends their warnings.
fn record_execution(report: &mut Report, resolved: &Resolved, execution: UncheckedRun) {
    let outcome = execution.outcome;
    let run_warnings = [
        execution.trace_warning,
        warnings::operation_limit(&outcome, resolved),
        warnings::uninvoked_operations(&outcome, resolved),
        warnings::relative_path(&outcome, &resolved.spec)
            .or_else(|| warnings::environment(&outcome, &resolved.spec)),
    ];
    report.warnings.extend(run_warnings.into_iter().flatten());
    report.warnings.extend(execution.store_warnings);
    report.warnings.extend(execution.driver.warnings);
    remarks::lead_with_heavy_traffic(report);

    if remarks::should_run_live(report, &outcome) {
        report.run.live_command = Some(resolved.harness.live_command(&report.spec));
    }
    if let Some(hang) = remarks::hang_to_debug(report)
        && execution.driver.stacks.is_empty()
        && hang.node.is_some_and(|node| is_debuggable(resolved, node))
    {
        report.run.hung_without_stacks = hang.node_name.clone();
    }

    report.assertions = outcome.assertions.outcomes().cloned().collect();
    report.served_requests = check::served_requests(&outcome);
    report.links = check::links(&outcome);
    for (name, Volume { messages, bytes }) in outcome.traffic.message_types() {
        let totals = MessageTotals { messages, bytes };
        report.message_types.insert(name.to_owned(), totals);
    }
    report.run.left_topology = check::left_topology(&outcome);
    report.run.has_total_loss = resolved.faults.plan.network.has_total_loss();
    report.ineffective_kinds = check::ineffective_kinds(&outcome, &resolved.requirements);
    report.milestones = outcome.milestones;
    report.faults = outcome.faults;
    report.unfired_faults = Vec::from_iter(outcome.unfired.into_iter().map(|fault| fault.name));
    report.run.events = execution.events;
    report.run.journal_bytes = Some(outcome.journal_bytes);
    report.run.was_shortened = outcome.was_shortened;
    report.run.ended_at_violation = outcome.end_reason == EndReason::SafetyViolated;
    report.run.trace = execution.trace;
    report.run.virtual_time = execution.driver.virtual_time;
}

/// Returns `true` if gdb can show the code of `node` in a replay. For a script, it would show the
/// interpreter.
fn is_debuggable(resolved: &Resolved, node: usize) -> bool {
    match &resolved.nodes {
        Nodes::Processes(all) => resolved.spec.sim() && is_compiled(&all[node].command.program),
        Nodes::InProcess(_) => false,
    }
}

/// Calls `work`, and logs the wall time that this step took.
#[expect(clippy::disallowed_methods, reason = "the time is only logged")]
fn timed<T>(step: &str, work: impl FnOnce() -> T) -> T {
    let start = Instant::now();
    let result = work();
    info!(elapsed = ?start.elapsed(), "{step} finished");
    result
}
