//! Checks a finished run.
//!
//! [`check_run`] combines the workload's verdict with protocol violations, availability and
//! assertions, and computes the run's metrics. It performs no I/O. Nothing that is rendered later
//! changes its verdict.

mod external;
pub(crate) mod headline;
mod progress;
mod stalls;
mod storm;
mod storm_stats;
mod unfired;
mod workload_verdict;

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::time::Duration;

use rustc_hash::FxHashSet;
use swelkie_checkers::assertion::Assertion;
use swelkie_checkers::availability::{self, Availability};
use swelkie_checkers::{
    Anomaly, Metric, Metrics, Outcome as Completion, Phase, Validity, Verdict, coverage, liveness,
    stats,
};
use swelkie_engine::{EndReason, FinishedRun, LateConvergence, Suspension, Violation};
use swelkie_faults::Origin;
use swelkie_network::Role;
use swelkie_protocol::text::{counted, printable};
use swelkie_protocol::units::short_duration;
use swelkie_store::checker::{CheckerEnd, CheckerOutput};
use swelkie_store::report::{
    Cause, LinkReport, ValueSource, ViolationReport, WorkloadVerdict, format_count,
};
use swelkie_workloads::recorded::Schema;

use crate::causes::requests::RequestAnalysis;
use crate::causes::{Records, count_anomalies, find_causes};
use crate::propagation::Propagation;
use swelkie_store::ExitStatus;

use headline::FinalReads;
pub use storm_stats::StormStats;

/// The kind of anomaly that reports a message storm.
const STORM: &str = "message-storm";
/// The kind of anomaly that reports [`EndReason::SimulatorLimit`].
pub const SIMULATOR_LIMIT: &str = "simulator-limit";

/// The requirements on a run in addition to those of its workload.
#[derive(Clone, Debug, Default)]
pub struct Requirements {
    /// The fraction of operations that must succeed.
    pub availability: Option<Availability>,
    /// Conditions on metrics.
    pub assertions: Vec<Assertion>,
    /// If `true`, any protocol violation makes the run invalid.
    pub strict: bool,
    /// The configured mean latency of a live run, in nanoseconds. A warning is issued if the
    /// harness delivers messages late enough to distort it.
    pub live_latency: Option<u64>,
}

/// The result of [`check_run`].
#[derive(Clone, Debug)]
pub struct CheckResult {
    /// The validity, anomalies and metrics.
    pub verdict: Verdict,
    /// The verdict of the workload's checker alone, or `None` if the workload did not start.
    pub workload_verdict: Option<WorkloadVerdict>,
    /// A one-line summary of the verdict.
    pub headline: String,
    /// The exit status that the process should report.
    pub exit_status: ExitStatus,
    /// The non-fatal protocol violations.
    pub violations: Vec<ViolationReport>,
    /// Caveats about the verdict and the metrics.
    pub warnings: Vec<String>,
    /// The anomalies, grouped by root cause.
    pub causes: Vec<Cause>,
    /// The message fields that the `propagation` metrics are based on, if they were computed.
    pub propagation: Option<ValueSource>,
}

/// The analysis of a run's message journal and node logs.
///
/// It adds metrics and explanations, but never changes the workload's verdict.
#[derive(Default)]
pub struct JournalAnalysis {
    /// The paths of values, if they were analyzed.
    pub propagation: Option<Propagation>,
    /// The analysis of requests between nodes and to services.
    pub requests: RequestAnalysis,
    /// Statistics on the message that a storm repeated.
    pub storm: Option<StormStats>,
    /// The first panic in each node's stderr, by node index.
    pub panics: Vec<Option<String>>,
    /// Warnings from the analysis.
    pub warnings: Vec<String>,
}

/// Checks a finished run.
///
/// `analyze` is called once with the preliminary verdict, so that it can limit its work to the
/// anomalies that need an explanation. `checker` is the result of the user's checker program, which
/// can only make the verdict worse.
#[must_use]
pub fn check_run(
    run: &FinishedRun,
    requirements: &Requirements,
    checker: Option<&CheckerOutput>,
    analyze: impl FnOnce(&Verdict) -> JournalAnalysis,
) -> CheckResult {
    let workload_started = run.milestones.zero.is_some();
    // A failed node assertion comes first, because it is closer to the bug than its consequences.
    let mut verdict = (run.assertions.check())
        .merge(check_violations(run, requirements.strict))
        .merge(check_termination(run));
    let mut provisional = Vec::new();
    let has_builtin_checks = run.workload.schema().is_checked();
    let mut workload_summary = None;
    if workload_started {
        let mut workload_verdict = run.workload.check(&run.history);
        workload_summary = Some(workload_verdict::summarize(run, &workload_verdict));
        workload_verdict =
            workload_verdict.merge(availability::check(&run.history, requirements.availability));
        if has_builtin_checks {
            workload_verdict = workload_verdict.merge(coverage::check(&run.history, |operation| {
                run.workload.role(operation)
            }));
        } else if run.client_programs && run.end_reason == EndReason::Complete {
            workload_verdict = workload_verdict.merge(coverage::check_any_succeeded(&run.history));
        }
        suggest_no_cas(run, &mut workload_verdict);
        // By the progress phase, the nodes have had their full time to recover.
        if run.end_reason.is_early() && run.progress.is_none() {
            (workload_verdict, provisional) = workload_verdict.split_provisional();
        }
        verdict = verdict.merge(with_progress(run, workload_verdict));
        verdict.metrics.0.extend(stats::metrics(&run.history).0);
    }
    let interrupted = matches!(run.end_reason, EndReason::Interrupted { .. });
    if interrupted {
        let anomaly = interruption(
            run,
            requirements,
            &count_by_kind(&provisional, &verdict.metrics),
        );
        verdict.add_anomaly(Validity::Unknown, anomaly);
    }
    set_network_metrics(run, &mut verdict.metrics);
    set_timing_metrics(run, &mut verdict.metrics);
    let mut analysis = analyze(&verdict);
    let propagation = analysis.propagation.as_ref();
    if let Some(propagation) = propagation {
        let prefix = run.workload.name();
        propagation.set_metrics(&run.history, prefix, &mut verdict.metrics);
        for anomaly in &mut verdict.anomalies {
            let healed = run.milestones.healed;
            if let Some(path) = propagation.explain(anomaly, &run.faults, healed) {
                let _ = write!(anomaly.text, "\n{path}");
            }
        }
    }
    if let (EndReason::Storm(evidence), Some(stats)) = (&run.end_reason, &analysis.storm)
        && let Some(anomaly) = (verdict.anomalies.iter_mut()).find(|anomaly| anomaly.kind == STORM)
    {
        anomaly.text = storm::describe(run, evidence, Some(stats));
    }
    if workload_started
        && !interrupted
        && !matches!(
            run.end_reason,
            EndReason::ReaperExited { .. }
                | EndReason::SimulatorLimit { .. }
                | EndReason::ClientFailed { .. }
        )
    {
        for assertion in &requirements.assertions {
            if let Err(mut anomaly) = assertion.evaluate(&verdict.metrics) {
                let breakdown = propagation.and_then(|paths| {
                    paths.breakdown(assertion.name(), &run.history, &verdict.metrics)
                });
                if let Some(breakdown) = breakdown {
                    let _ = write!(anomaly.text, ". {breakdown}");
                }
                verdict.add_anomaly(Validity::Invalid, anomaly);
            }
        }
    }
    for anomaly in &mut verdict.anomalies {
        if let Some(node) = anomaly.node {
            anomaly.node_name = Some(run.nodes[node].to_string());
            if liveness::KINDS.contains(&&*anomaly.kind)
                && let Some(faults) =
                    stalls::describe_faults(anomaly, node, &run.history, &run.faults)
            {
                let _ = write!(anomaly.text, ". {faults}");
            }
            if liveness::KINDS.contains(&&*anomaly.kind)
                && let Some(Some(panic)) = analysis.panics.get(node)
            {
                anomaly
                    .text
                    .push_str(". The first panic or traceback in its stderr:");
                for line in printable(&panic.replace('\t', "    ")).lines() {
                    let _ = write!(anomaly.text, "\n  {line}");
                }
                // The thread that sent an unanswered request may be dead rather than waiting.
                analysis.requests.blocked.remove(run.nodes[node].as_str());
            }
        }
    }
    let was_checked =
        has_builtin_checks || checker.is_some() || headline::evaluated_assertions(&verdict) > 0;
    if !was_checked && verdict.validity == Validity::Valid {
        let text = "the workload has no checks of its own, and no node evaluated an `always` or \
                    `agree` assertion\nhelp: report assertions on stderr, or pass --checker";
        verdict.add_anomaly(Validity::Unknown, Anomaly::new("nothing-checked", text));
    }
    let records = Records {
        history: &run.history,
        faults: &run.faults,
        propagation,
        requests: &analysis.requests,
    };
    let finding = checker.and_then(|checker| external::finding(checker, &run.nodes));
    if !matches!(finding, Some((Validity::Invalid, _))) {
        unfired::check(run, &mut verdict);
    }
    let mut causes = find_causes(&verdict, &records);
    if let Some((validity, anomaly)) = finding {
        // The first cause represents the run, so it must be one that determines the verdict.
        let is_decisive = validity < verdict.validity;
        let cause = Cause {
            key: anomaly.kind.to_string(),
            cases: [(anomaly.kind.to_string(), 1)].into(),
            text: String::new(),
            faults: Vec::new(),
            anomalies: vec![verdict.anomalies.len()],
        };
        causes.insert(if is_decisive { 0 } else { causes.len() }, cause);
        verdict.add_anomaly(validity, anomaly);
    }
    let mut warnings = warnings(run, requirements);
    let has_load = has_builtin_checks || !run.history.operations.is_empty();
    if has_load && run.end_reason == EndReason::Complete && verdict.validity != Validity::Invalid {
        warnings.extend(untested_recoveries(run));
    }
    if verdict.validity == Validity::Valid {
        warnings.extend(late_convergence_warning(run));
    }
    warnings.extend(verdict.warnings.iter().map(ToString::to_string));
    warnings.extend(
        propagation
            .into_iter()
            .flat_map(Propagation::warnings)
            .cloned(),
    );
    warnings.extend(storm::hidden_storm_warning(run, &verdict.anomalies).map(str::to_owned));
    let nodes = &run.history.nodes;
    let up = nodes.iter().filter(|node| node.checked).count();
    let down = nodes.len() - up;
    let reads = FinalReads::Run { up, down };
    headline::describe_valid(&*run.workload, &run.history, reads, &mut verdict);
    if let (Validity::Valid, Some(remark), Some(checker)) =
        (verdict.validity, &mut verdict.remark, checker)
    {
        let _ = write!(remark, "; {} accepted the run", external::subject(checker));
    }
    CheckResult {
        workload_verdict: workload_summary,
        headline: headline(run.workload.name(), &verdict),
        exit_status: exit_status(run, checker, verdict.validity),
        violations: non_fatal_violations(run),
        warnings: [warnings, analysis.warnings].concat(),
        causes,
        propagation: propagation
            .filter(|paths| !paths.is_skipped())
            .map(Propagation::source),
        verdict,
    }
}

/// Adds the findings of the progress phase to the verdict of the workload, unless they would only
/// repeat or dilute a violation that the workload has found.
fn with_progress(run: &FinishedRun, mut workload_verdict: Verdict) -> Verdict {
    let Some(record) = &run.progress else {
        return workload_verdict;
    };
    if workload_verdict.validity != Validity::Invalid {
        let mut revealed = Verdict::valid();
        for anomaly in &record.revealed {
            revealed.add_anomaly(Validity::Invalid, anomaly.clone());
        }
        workload_verdict = revealed.merge(workload_verdict);
    }

    let Some((validity, anomaly)) = progress::check(run) else {
        return workload_verdict;
    };
    let mut stall = Verdict::valid();
    stall.add_anomaly(validity, anomaly);

    // The first anomaly represents the run, so it must be one that determines the verdict.
    if workload_verdict.validity != Validity::Invalid {
        return stall.merge(workload_verdict);
    }
    let has_hung_node = workload_verdict
        .anomalies
        .iter()
        .any(|anomaly| anomaly.kind == "unresponsive");
    if validity == Validity::Unknown || (has_hung_node && progress::was_silent(record)) {
        return workload_verdict;
    }
    workload_verdict.merge(stall)
}

/// Points to `--no-cas` if the node does not implement `cas`.
fn suggest_no_cas(run: &FinishedRun, verdict: &mut Verdict) {
    for anomaly in &mut verdict.anomalies {
        if anomaly.kind == coverage::NEVER_SUCCEEDED
            && let Some(&example) = anomaly.operations.first()
            && run.history.operations[example].f == "cas"
        {
            anomaly
                .text
                .push_str("\nhelp: to test a register without cas, pass --no-cas");
        }
    }
}

/// Returns a warning if Maelstrom's single final read might have come before the nodes converged.
fn late_convergence_warning(run: &FinishedRun) -> Option<String> {
    // Maelstrom's other workloads have no final reads, or repeat them too.
    if !matches!(run.workload.schema(), Schema::Set(_) | Schema::Counter) {
        return None;
    }
    let observation = match run.late_convergence? {
        LateConvergence::NeededReads => {
            "the first final reads were wrong, and the nodes caught up \
                                         only while they were being read again"
                .to_owned()
        }
        LateConvergence::NeededTime(time) => format!(
            "the final reads were still wrong {} after the faults healed",
            short_duration(time)
        ),
    };
    Some(format!(
        "Maelstrom may reject this node, because it waits 10 s and then reads only once: \
         {observation}; pass --recovery-fixed to read as Maelstrom does"
    ))
}

/// Returns the anomaly that reports an interruption. `provisional` lists the anomalies that were
/// discarded because they might have resolved with more time.
fn interruption(run: &FinishedRun, requirements: &Requirements, provisional: &[String]) -> Anomaly {
    let stage = match (run.milestones.zero, run.milestones.healed) {
        (None, _) => "while nodes were starting",
        (_, None) => "before the time limit",
        _ if run.progress.is_some() => "before the cluster had shown progress after its faults",
        _ => "before the end of the recovery period",
    };
    let mut text = format!("the run was interrupted {stage}");
    if !provisional.is_empty() {
        let provisional = provisional.join(", ");
        let _ = write!(
            text,
            "; anomalies that more time might have resolved were ignored: {provisional}"
        );
    }
    let assertions = requirements.assertions.len();
    if assertions > 0 {
        let _ = write!(text, "; assertions were not evaluated ({assertions})");
    }
    Anomaly::new("interrupted", text)
}

/// Returns the verdict on protocol violations: fatal ones, or all of them if `strict` is set.
fn check_violations(run: &FinishedRun, strict: bool) -> Verdict {
    let mut verdict = Verdict::valid();
    for violation in run.violations.iter() {
        let is_invalid = violation.kind.is_fatal() || (strict && violation.kind.blames_node());
        if is_invalid {
            let mut anomaly = Anomaly::new(violation.kind.as_str(), describe_violation(violation));
            anomaly.node = Some(violation.node);
            anomaly.time = Some(violation.first_time.nanos());
            verdict.add_anomaly(Validity::Invalid, anomaly);
        }
    }
    verdict
}

/// Formats a violation with the end of the node's stderr, which often shows the reason.
fn describe_violation(violation: &Violation) -> String {
    let mut text = violation.description.clone();
    if violation.count > 1 {
        let _ = write!(text, " ({} times)", violation.count);
    }
    with_stderr(text, &violation.stderr_tail)
}

/// Appends the end of a process's stderr, if there is any, to `text`.
fn with_stderr(mut text: String, stderr_tail: &str) -> String {
    let tail = printable(stderr_tail.trim());
    if !tail.is_empty() {
        text.push_str("; its stderr ends with:");
        for line in tail.lines() {
            let _ = write!(text, "\n  {line}");
        }
    }
    text
}

/// Returns the verdict on the way in which the run ended.
fn check_termination(run: &FinishedRun) -> Verdict {
    let mut verdict = Verdict::valid();
    match &run.end_reason {
        EndReason::Complete
        | EndReason::SpawnFailed { .. }
        | EndReason::StartFailed { .. }
        | EndReason::Interrupted { .. } => {}
        EndReason::AllCrashed => {
            let text = "every node crashed, so the run ended early";
            verdict.add_anomaly(Validity::Invalid, Anomaly::new("all-crashed", text));
        }
        EndReason::Overload { description } => {
            verdict.add_anomaly(
                Validity::Invalid,
                Anomaly::new("overload", description.clone()),
            );
        }
        EndReason::SimulatorLimit { node, reason } => {
            let (name, time) = (&run.nodes[*node], run.milestones.end);
            let text = format!("{name} cannot be simulated beyond {time}: {reason}");
            let mut anomaly = Anomaly::new(SIMULATOR_LIMIT, text);
            anomaly.node = Some(*node);
            anomaly.time = Some(time.nanos());
            verdict.add_anomaly(Validity::Unknown, anomaly);
        }
        EndReason::ClientFailed {
            description,
            stderr_tail,
        } => {
            let text = with_stderr(format!("client {description}"), stderr_tail);
            let mut anomaly = Anomaly::new("client-failed", text);
            anomaly.time = Some(run.milestones.end.nanos());
            verdict.add_anomaly(Validity::Unknown, anomaly);
        }
        EndReason::Storm(evidence) => {
            let mut anomaly = Anomaly::new(STORM, storm::describe(run, evidence, None));
            anomaly.value = storm::repeated_value(&evidence.body, &run.history);
            anomaly.node = Some(evidence.src.index());
            anomaly.time = Some(evidence.time.nanos());
            verdict.add_anomaly(Validity::Invalid, anomaly);
        }
        EndReason::ReaperExited { exit } => {
            let time = run.milestones.end;
            let text = format!(
                "the nodes' parent process {exit} at {time}, which terminated the nodes and the run; \
                 it may have been killed by a node, by the out-of-memory killer or by a user"
            );
            verdict.add_anomaly(Validity::Unknown, Anomaly::new("orphaned", text));
        }
    }
    verdict
}

fn exit_status(
    run: &FinishedRun,
    checker: Option<&CheckerOutput>,
    validity: Validity,
) -> ExitStatus {
    if let Some(&CheckerEnd::Interrupted { signal }) = checker.map(|checker| &checker.end) {
        return ExitStatus::interrupted(signal);
    }
    match run.end_reason {
        EndReason::SpawnFailed { .. } => ExitStatus::Usage,
        EndReason::Interrupted { signal } => ExitStatus::interrupted(signal),
        _ => validity.into(),
    }
}

/// Summarizes a verdict in one line, for display after `Valid:`, `INVALID:` or `UNKNOWN:`.
///
/// The headline of a valid verdict from [`check_run`] or [`histories::check`] states what was
/// checked, such as `all 12 acknowledged values reached all 5 nodes`. Any other headline counts the
/// anomalies by kind.
///
/// [`histories::check`]: crate::histories::check
#[must_use]
pub fn headline(workload: &str, verdict: &Verdict) -> String {
    let remark = verdict.remark.clone();
    if verdict.validity == Validity::Valid {
        return remark.unwrap_or_else(|| format!("found no anomalies in the {workload} history"));
    }
    let remark = remark.map_or_else(String::new, |remark| format!("; {remark}"));
    let kinds = count_by_kind(&verdict.anomalies, &verdict.metrics);
    let more = if kinds.len() > 4 { ", …" } else { "" };
    format!("{}{more}{remark}", kinds[..kinds.len().min(4)].join(", "))
}

/// Formats each kind of anomaly with its count, such as `lost ×27`.
fn count_by_kind(anomalies: &[Anomaly], metrics: &Metrics) -> Vec<String> {
    let mut seen = FxHashSet::default();
    let kinds = anomalies.iter().map(|anomaly| &*anomaly.kind);
    let format = |kind: &str| format_count(kind, count_anomalies(anomalies, metrics, kind));
    kinds
        .filter(|kind| seen.insert(*kind))
        .map(format)
        .collect()
}

fn non_fatal_violations(run: &FinishedRun) -> Vec<ViolationReport> {
    let non_fatal = run
        .violations
        .iter()
        .filter(|violation| !violation.kind.is_fatal());
    non_fatal
        .map(|violation| ViolationReport {
            kind: violation.kind.as_str().into(),
            node: run.nodes[violation.node].to_string(),
            count: violation.count,
            first_ns: violation.first_time.nanos(),
            description: violation.description.clone(),
            stderr_tail: violation.stderr_tail.clone(),
        })
        .collect()
}

/// Sets the network metrics, counting messages as Maelstrom does.
///
/// Maelstrom's `net.servers.msgs-per-op` includes its entire recovery period, during which nodes
/// may keep gossiping. A run that ends sooner therefore omits that metric. Every run has
/// `net.until-recovery.msgs-per-op`.
fn set_network_metrics(run: &FinishedRun, metrics: &mut Metrics) {
    let traffic = &run.traffic;
    let is_counted = |phase| matches!(phase, Phase::Main | Phase::Final);
    let operations = run.history.operations.iter();
    let operations = operations
        .filter(|operation| is_counted(operation.phase))
        .count() as u64;
    let per_op = |count: u64| Metric::Number(count as f64 / operations.max(1) as f64);
    for (name, totals) in [("clients", traffic.clients), ("servers", traffic.servers)] {
        metrics.set(format!("net.{name}.msgs"), Metric::Count(totals.messages));
        metrics.set(format!("net.{name}.bytes"), Metric::Count(totals.bytes));
    }
    let until_recovery = match run.milestones.recovered {
        Some(_) => traffic.at_recovery,
        None => traffic.servers,
    };
    let entire_run = run.recovery_expired.then_some(("servers", traffic.servers));
    for (name, totals) in [("until-recovery", until_recovery)]
        .into_iter()
        .chain(entire_run)
    {
        metrics.set(format!("net.{name}.msgs-per-op"), per_op(totals.messages));
        metrics.set(format!("net.{name}.bytes-per-op"), per_op(totals.bytes));
    }
    let all = traffic.clients.messages + traffic.servers.messages;
    metrics.set("net.all.msgs", Metric::Count(all));
    metrics.set(
        "net.clients.delivered",
        Metric::Count(traffic.clients_delivered),
    );
    metrics.set(
        "net.servers.delivered",
        Metric::Count(traffic.servers_delivered),
    );
    metrics.set("net.duplicates", Metric::Count(traffic.duplicates));
    metrics.set("net.in-flight-at-end", Metric::Count(run.in_flight));
    metrics.set("net.dropped", Metric::Count(traffic.dropped.values().sum()));
    for (reason, count) in &traffic.dropped {
        metrics.set(
            format!("net.dropped.{}", reason.as_str()),
            Metric::Count(*count),
        );
    }
}

fn set_timing_metrics(run: &FinishedRun, metrics: &mut Metrics) {
    let milestones = &run.milestones;
    for (name, quantile) in [("p50", 0.5), ("p99", 0.99), ("max", 1.0)] {
        let late = Metric::Duration(run.traffic.lateness(quantile));
        metrics.set(format!("harness.lateness.{name}"), late);
    }
    if let Some(zero) = milestones.zero {
        metrics.set("time.startup", Metric::Duration(zero.nanos()));
    }
    if let (Some(healed), Some(recovered)) = (milestones.healed, milestones.recovered) {
        let span = recovered.nanos() - healed.nanos();
        metrics.set("time.recovery", Metric::Duration(span));
    }
    if let Some(time) = progress::time_to_first_success(run) {
        metrics.set("time.first-success", Metric::Duration(time));
    }
    metrics.count("recovery.rounds", run.rounds as usize);
    metrics.set("nodes.restarts", Metric::Count(run.restarts));
    let fatal = run
        .violations
        .iter()
        .filter(|violation| violation.kind.is_fatal());
    let crashed: FxHashSet<usize> = fatal.map(|violation| violation.node).collect();
    metrics.count("nodes.crashed", crashed.len());
}

fn warnings(run: &FinishedRun, requirements: &Requirements) -> Vec<String> {
    let mut warnings = Vec::new();
    fault_warnings(run, &mut warnings);
    warnings.extend(stall_warning(&run.suspensions));
    let late = run.traffic.lateness(0.99);
    if let Some(latency) = requirements
        .live_latency
        .filter(|&latency| latency > 0 && late > latency / 10)
    {
        warnings.push(format!(
            "the harness fell behind: 1% of messages were delivered at least {} late, which \
             distorts the simulated latency of {}; use fewer nodes, a lower rate or an idle machine",
            short_duration(Duration::from_nanos(late)),
            short_duration(Duration::from_nanos(latency))
        ));
    }
    if run.omitted > 0 {
        warnings.push(format!(
            "the journal exceeded its size limit (--journal-limit): {} bodies, messages and read \
             results were omitted from messages.jsonl and history.jsonl",
            run.omitted
        ));
    }
    let pending = run.history.operations.iter();
    let pending = pending
        .filter(|operation| operation.outcome == Completion::Pending)
        .count();
    if pending > 0 && run.end_reason == EndReason::Complete {
        warnings.push(format!("{pending} operations never completed"));
    }
    warnings
}

/// Returns a warning if the harness itself stalled. Stalls do not count against the nodes.
fn stall_warning(stalls: &[Suspension]) -> Option<String> {
    const MAX_LISTED: usize = 3;
    let describe = |stall: &Suspension| {
        let duration = short_duration(stall.duration);
        format!("for {duration} at {}", stall.time)
    };
    let mut descriptions: Vec<String> = stalls.iter().take(MAX_LISTED).map(describe).collect();
    if stalls.len() > MAX_LISTED {
        descriptions.push(format!("and {} more times", stalls.len() - MAX_LISTED));
    }
    (!descriptions.is_empty()).then(|| {
        format!(
            "the harness stalled {}: it was stopped, or the machine was suspended or overloaded; \
             its clock was paused so that no timeout expired, but nodes may have kept running",
            descriptions.join(", ")
        )
    })
}

/// Warns about faults that tested nothing.
fn fault_warnings(run: &FinishedRun, warnings: &mut Vec<String>) {
    // Faults that never fired have their own explanation.
    let unfired: FxHashSet<usize> = run.unfired.iter().map(|fault| fault.index).collect();
    let faults = || (run.faults.iter()).filter(|fault| !unfired.contains(&fault.index));
    let started = || faults().filter(|fault| fault.start.is_some());
    let on_links: Vec<_> = started().filter(|fault| fault.on_links).collect();
    let is_required = on_links.iter().any(|fault| !fault.optional);
    let only_partitions = on_links
        .iter()
        .all(|fault| fault.scope.action.is_partition());
    let is_expected = only_partitions && avoids_partitions_by_design(run);
    if is_required && !is_expected && on_links.iter().all(|fault| fault.affected == 0) {
        let is_node = |endpoint| run.directory.role(endpoint) == Role::Node;
        let between_nodes = |(src, dest, _)| src != dest && is_node(src) && is_node(dest);
        let hint = if run.traffic.links().any(between_nodes) {
            "try a higher --rate or longer faults"
        } else {
            "the nodes sent each other no messages, and services are only partitioned by a \
             schedule that names them"
        };
        warnings.push(format!(
            "this run's link faults affected no messages, so they tested nothing: {hint}"
        ));
    }
    let not_started = faults().filter(|fault| fault.start.is_none()).count();
    if not_started > 0 {
        let faults = counted(not_started as u64, "planned fault", "planned faults");
        warnings.push(format!(
            "{faults} never started because the run ended first"
        ));
    }
}

/// Returns `true` if the nodes tolerate partitions in the way that the workload intends, which is
/// not to talk to each other: they generate IDs without coordination, or keep a counter in a
/// service.
fn avoids_partitions_by_design(run: &FinishedRun) -> bool {
    let is_node = |endpoint| run.directory.role(endpoint) == Role::Node;
    let mut uses_service = false;
    for (src, dest, _) in run.traffic.links() {
        if !is_node(src) || !is_node(dest) {
            uses_service = true;
        } else if src != dest {
            return false;
        }
    }
    match run.workload.schema() {
        Schema::UniqueIds => !uses_service,
        Schema::Counter => uses_service,
        _ => false,
    }
}

/// Warns about each kind of random fault that never healed before the last operation, which
/// happens if the rate is very low or all clients are waiting for replies.
fn untested_recoveries(run: &FinishedRun) -> impl Iterator<Item = String> {
    let mut operations = run.history.operations.iter();
    let last = operations.rfind(|operation| operation.phase == Phase::Main);
    let mut tested: BTreeMap<&str, bool> = BTreeMap::new();
    for fault in &run.faults {
        if fault.origin == Origin::Random {
            let healed = fault
                .end
                .zip(last)
                .is_some_and(|(end, last)| end.nanos() <= last.invoked);
            *tested.entry(fault.scope.action.name()).or_default() |= healed;
        }
    }
    tested.retain(|_, tested| !*tested);
    tested.into_keys().map(|kind| {
        format!(
            "no random {kind} healed before the last operation, so recovery under load was not \
             tested; raise --time-limit or --rate"
        )
    })
}

/// Returns the traffic on each link between nodes and services.
#[must_use]
pub fn links(run: &FinishedRun) -> Vec<LinkReport> {
    let name = |endpoint| run.directory.name(endpoint).to_string();
    run.traffic
        .links()
        .map(|(src, dest, totals)| LinkReport {
            src: name(src),
            dest: name(dest),
            messages: totals.messages,
            bytes: totals.bytes,
        })
        .collect()
}
