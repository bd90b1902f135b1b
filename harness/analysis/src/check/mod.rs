//! Checks a finished run.
//!
//! [`check_run`] combines the workload's verdict with protocol violations, availability and
//! assertions, lets the table of [`excuses`] revise the result, and computes the run's metrics. It
//! performs no I/O. Nothing that is rendered later changes its verdict.

mod circumstances;
mod damage;
mod exits;
pub(crate) mod external;
pub(crate) mod headline;
mod majorities;
mod membership;
mod metrics;
mod missing;
mod outages;
mod progress;
mod rounds;
mod sockets;
mod stalls;
mod stderr;
mod storm;
mod storm_stats;
mod takedowns;
mod termination;
mod unfired;
mod violations;
mod warnings;
mod workload;

use std::collections::BTreeMap;
use std::fmt::Write as _;

use swelkie_checkers::assertion::Assertion;
use swelkie_checkers::availability::Availability;
use swelkie_checkers::coverage::Source;
use swelkie_checkers::excuses::{self, Circumstance};
use swelkie_checkers::node_assertions::EVALUATED;
use swelkie_checkers::{Anomaly, AnomalyKind, Class, Validity, Verdict};
use swelkie_engine::{EndReason, FinishedRun, LoggedPanic};
use swelkie_store::ExitStatus;
use swelkie_store::checker::{CheckerEnd, CheckerOutput, ModelOutput};
use swelkie_store::report::{Cause, LinkReport, ValueSource, ViolationReport, WorkloadVerdict};
use swelkie_store::report::{Warning, WarningKind};
use swelkie_workloads::FinalReads;

use crate::causes::requests::RequestAnalysis;
use crate::causes::{Records, find_causes};
use crate::propagation::Propagation;

pub use headline::headline;
pub use storm_stats::StormStats;
pub use violations::Strictness;
pub use warnings::ineffective_kinds;

/// The requirements on a run in addition to those of its workload.
#[derive(Clone, Debug, Default)]
pub struct Requirements {
    /// The operations that must succeed.
    pub availability: Vec<Availability>,
    /// Conditions on metrics.
    pub assertions: Vec<Assertion>,
    /// The protocol violations that make the run invalid.
    pub strictness: Strictness,
    /// The configured mean latency of a live run, in nanoseconds. A warning is issued if the
    /// harness delivers messages late enough to distort it.
    pub live_latency: Option<u64>,
    /// `true` if the nodes are programs whose own sockets bypass the simulated network.
    pub has_real_sockets: bool,
    /// The origin of the operations. `--rate` has no effect on those of a schedule.
    pub operation_source: Source,
}

/// The results of the programs with which the user checks a run. They can only worsen its verdict.
#[derive(Clone, Debug, Default)]
pub struct OwnChecks {
    /// The result of `--checker`.
    pub checker: Option<CheckerOutput>,
    /// The result of `--model`.
    pub model: Option<ModelOutput>,
}

impl OwnChecks {
    /// Returns the signal that interrupted one of the programs, if any did.
    #[must_use]
    pub fn interruption(&self) -> Option<i32> {
        let failed_model = match &self.model {
            Some(ModelOutput::Failed { output, .. }) => Some(output),
            _ => None,
        };
        let mut outputs = self.checker.iter().chain(failed_model);
        outputs.find_map(|output| match output.end {
            CheckerEnd::Interrupted { signal } => Some(signal),
            _ => None,
        })
    }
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
    pub warnings: Vec<Warning>,
    /// The anomalies, grouped by root cause.
    pub causes: Vec<Cause>,
    /// The message fields that the `propagation` metrics are based on, if they were computed.
    pub propagation: Option<ValueSource>,
    /// `true` if the metrics of the traffic between nodes are only lower bounds.
    pub still_sending: bool,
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
    pub panics: Vec<Option<LoggedPanic>>,
    /// Excerpts of the stacks of unresponsive nodes, by node index.
    pub stacks: BTreeMap<usize, String>,
    /// Warnings from the analysis.
    pub warnings: Vec<Warning>,
}

/// Checks a finished run.
///
/// `analyze` is called once with the preliminary verdict, so that it can limit its work to the
/// anomalies that need an explanation.
#[must_use]
pub fn check_run(
    run: &FinishedRun,
    requirements: &Requirements,
    own_checks: &OwnChecks,
    analyze: impl FnOnce(&Verdict) -> JournalAnalysis,
) -> CheckResult {
    let circumstances = circumstances::of_run(run);
    let (mut verdict, workload_verdict) = preliminary_verdict(run, requirements, &circumstances);
    let model_remark = own_checks
        .model
        .as_ref()
        .and_then(|model| add_model_verdict(model, &mut verdict));

    let mut analysis = analyze(&verdict);
    if let Some(propagation) = &analysis.propagation {
        propagation.set_metrics(&run.history, run.workload.name(), &mut verdict.metrics);
    }
    for anomaly in &mut verdict.anomalies {
        add_evidence(run, &mut analysis, anomaly);
    }

    if run.milestones.zero.is_some() {
        check_assertions(run, &requirements.assertions, &analysis, &mut verdict);
    }

    // Up to here, anomalies say what happened. Nothing after this weakens the verdict.
    excuses::apply(&mut verdict, &circumstances);
    progress::remove_repetitions(run, &mut verdict);
    termination::list_premature(&mut verdict);

    let checker = own_checks.checker.as_ref();
    if checker.is_none() && own_checks.model.is_none() {
        require_some_check(run, &mut verdict);
    }
    let mut causes = conclude(run, checker, &analysis, &mut verdict);
    damage::annotate(run, &mut verdict, &mut causes);
    describe_if_valid(run, checker, model_remark, &mut verdict);

    let mut warnings = warnings::of_run(run, requirements, &verdict);
    warnings.extend(sockets::warnings(run, &verdict));
    warnings.extend(membership::warnings(run));
    warnings.extend(exits::warnings(run));
    warnings.extend(damage::warnings(run));
    warnings.extend(circumstances::throttling_warning(run, &verdict));
    warnings.extend(analysis_warnings(&analysis));

    let propagation = analysis
        .propagation
        .as_ref()
        .filter(|propagation| !propagation.is_skipped());
    CheckResult {
        workload_verdict,
        headline: headline::of_causes(run.workload.name(), &verdict, &causes),
        exit_status: exit_status(run, own_checks, verdict.validity),
        violations: violations::non_fatal(run),
        warnings,
        causes,
        propagation: propagation.map(Propagation::source),
        still_sending: metrics::is_still_sending(run),
        verdict,
    }
}

/// Runs the checks that need neither the journal nor the user's checker.
///
/// Returns their combined verdict, with its metrics. Also returns the result of the workload's
/// checker alone, or `None` if the workload never started.
fn preliminary_verdict(
    run: &FinishedRun,
    requirements: &Requirements,
    circumstances: &[Circumstance],
) -> (Verdict, Option<WorkloadVerdict>) {
    // A failed node assertion comes first, because it is closer to the bug than its consequences.
    let mut verdict = check_node_assertions(run)
        .merge(violations::check(run, requirements))
        .merge(exits::check(run))
        .merge(termination::check(run));

    let mut workload_verdict = None;
    // Without a time zero, the workload never started.
    if run.milestones.zero.is_some() {
        let checked = workload::check(run, requirements, circumstances);
        verdict = verdict.merge(checked.verdict);
        workload_verdict = Some(checked.summary);
    }

    metrics::set(run, &mut verdict.metrics);
    (verdict, workload_verdict)
}

/// Adds the findings of the user's model to `verdict`. Returns what the model has shown, if it
/// accepted the history.
fn add_model_verdict(model: &ModelOutput, verdict: &mut Verdict) -> Option<String> {
    let mut found = external::model_verdict(model);
    let remark = found.remark.take();

    // A run that has gone wrong explains by itself why there was little to check.
    let mut kinds = found.anomalies.iter().map(|anomaly| &anomaly.kind);
    if verdict.validity != Validity::Valid && kinds.any(AnomalyKind::is_unexercised) {
        return None;
    }

    // The first anomaly represents the run, so it must be one that determines the verdict.
    let others = std::mem::replace(verdict, Verdict::valid());
    *verdict = if found.validity < others.validity {
        found.merge(others)
    } else {
        others.merge(found)
    };
    remark
}

/// Checks the assertions of the nodes. One that first fails while its node shuts down is about the
/// final state, and the node cannot know whether it has had the time to converge.
fn check_node_assertions(run: &FinishedRun) -> Verdict {
    let end = run.milestones.end;
    let mut verdict = run.assertions.check();
    for anomaly in &mut verdict.anomalies {
        if anomaly.kind == AnomalyKind::NodeAssertion && anomaly.time >= Some(end.nanos()) {
            anomaly.class = Class::Convergence;
            anomaly.scope.period = circumstances::until(run, end);
        }
    }
    verdict
}

/// Adds what the journal, the faults and the nodes' logs show about an anomaly to its text.
fn add_evidence(run: &FinishedRun, analysis: &mut JournalAnalysis, anomaly: &mut Anomaly) {
    if anomaly.kind == AnomalyKind::MessageStorm
        && let (EndReason::Storm(evidence), Some(stats)) = (&run.end_reason, &analysis.storm)
    {
        anomaly.text = storm::describe(run, evidence, Some(stats));
    }

    if let Some(node) = anomaly.node {
        anomaly.node_name = Some(run.nodes[node].to_string());
        if stalls::is_stall(anomaly) {
            add_stall_evidence(run, analysis, node, anomaly);
        }
    }
}

/// Adds the faults on `node`, its first panic and its stacks to the anomaly that reports its stall.
fn add_stall_evidence(
    run: &FinishedRun,
    analysis: &mut JournalAnalysis,
    node: usize,
    anomaly: &mut Anomaly,
) {
    if let Some(faults) = stalls::describe_faults(anomaly, node, &run.history, &run.faults) {
        let _ = write!(anomaly.text, ". {faults}");
    }
    if let Some(Some(panic)) = analysis.panics.get(node) {
        let heading = ". The first panic or traceback in its stderr:";
        stderr::append(
            &mut anomaly.text,
            heading,
            &stderr::expand_tabs(&panic.excerpt),
        );
        anomaly.crash = panic.crash.clone().map(Box::new);
        // The thread that sent an unanswered request may be dead rather than waiting.
        analysis.requests.clear_blocked(run.nodes[node].as_str());
    }
    if anomaly.kind == AnomalyKind::Unresponsive
        && let Some(stacks) = analysis.stacks.get(&node)
    {
        let heading = "\nIts stacks at the end of the run, innermost call first:";
        stderr::append(&mut anomaly.text, heading, stacks);
    }
}

/// Adds an anomaly for each assertion on a metric that is not shown to hold.
fn check_assertions(
    run: &FinishedRun,
    assertions: &[Assertion],
    analysis: &JournalAnalysis,
    verdict: &mut Verdict,
) {
    for assertion in assertions {
        let Err((validity, mut anomaly)) = assertion.evaluate(&verdict.metrics) else {
            continue;
        };
        if let Some(propagation) = &analysis.propagation
            && let Some(breakdown) =
                propagation.breakdown(assertion.name(), &run.history, &verdict.metrics)
        {
            let _ = write!(anomaly.text, ". {breakdown}");
        }
        anomaly.scope.period = circumstances::until(run, run.milestones.end);
        verdict.add_anomaly(validity, anomaly);
    }
}

/// Makes a run without a user's checker unknown if nothing else has checked it either.
fn require_some_check(run: &FinishedRun, verdict: &mut Verdict) {
    let was_checked = run.workload.schema().is_checked() || verdict.metrics.count_of(EVALUATED) > 0;
    if !was_checked && verdict.validity == Validity::Valid {
        let text = "the workload has no checks of its own, and no node evaluated an `always` or \
                    `agree` assertion\nhelp: report assertions on stderr, or pass --checker or --model";
        verdict.add_anomaly(
            Validity::Unknown,
            Anomaly::new(AnomalyKind::NothingChecked, text),
        );
    }
}

/// Completes `verdict` with the unfired faults and the finding of the user's checker. Returns all
/// anomalies, grouped by cause.
fn conclude(
    run: &FinishedRun,
    checker: Option<&CheckerOutput>,
    analysis: &JournalAnalysis,
    verdict: &mut Verdict,
) -> Vec<Cause> {
    let finding = checker.and_then(|checker| external::finding(checker, &run.nodes));

    // Unfired faults are not reported for an invalid run. `unfired::check` cannot see a rejection
    // by the user's checker, because the finding is added to `verdict` only below.
    let is_rejected_by_checker = matches!(finding, Some((Validity::Invalid, _)));
    if !is_rejected_by_checker {
        unfired::check(run, verdict);
    }

    // Find the causes before adding the finding. The user's checker may reuse the name of a
    // built-in kind of anomaly, whose explanation would not apply.
    let records = Records {
        history: &run.history,
        faults: &run.faults,
        // The causes of missing values take a node that is not checked for one that went down.
        propagation: if run.membership.is_fixed() && run.frontends.len() == run.nodes.len() {
            analysis.propagation.as_ref()
        } else {
            None
        },
        requests: &analysis.requests,
    };
    let mut causes = find_causes(verdict, &records);

    // Some causes quote an anomaly, and must not quote these additions.
    let explanations = missing::explain(verdict, &records);
    for (index, anomaly) in verdict.anomalies.iter_mut().enumerate() {
        let mut sentences = Vec::new();
        if let Some(explanation) = explanations.get(&index) {
            sentences.push(explanation.clone());
        } else {
            sentences.extend(takedowns::describe_crash(run, anomaly));
            sentences.extend(membership::describe_changes(run, anomaly));
            let faults = missing::describe_faults(run, anomaly);
            sentences.extend(faults.or_else(|| takedowns::describe(run, anomaly)));
        }
        for sentence in sentences {
            let _ = write!(anomaly.text, "\n{sentence}");
        }
    }

    if let Some((validity, anomaly)) = finding {
        let anomaly_index = verdict.anomalies.len();
        let cause = Cause::unexplained(anomaly.kind.clone(), 1, vec![anomaly_index]);

        // The first cause represents the run, so it must be one that determines the verdict.
        // Validities are ordered from worst to best.
        let worsens_verdict = validity < verdict.validity;
        if worsens_verdict {
            causes.insert(0, cause);
        } else {
            causes.push(cause);
        }
        verdict.add_anomaly(validity, anomaly);
    }
    causes
}

/// If `verdict` is valid, replaces its remark with a statement of what was checked.
fn describe_if_valid(
    run: &FinishedRun,
    checker: Option<&CheckerOutput>,
    model_remark: Option<String>,
    verdict: &mut Verdict,
) {
    let nodes = &run.history.nodes;
    let up = nodes.iter().filter(|node| node.checked).count();
    let frontends = run.frontends.iter();
    let down = frontends
        .filter(|&&node| run.membership.contains(node))
        .count()
        - up;
    headline::describe_valid(
        &*run.workload,
        &run.history,
        FinalReads::Run {
            up,
            down,
            has_backends: run.frontends.len() < run.nodes.len(),
        },
        verdict,
    );

    if verdict.validity == Validity::Valid
        && let Some(remark) = &mut verdict.remark
    {
        let accepted =
            checker.map(|checker| format!("{} accepted the run", external::subject(checker)));
        for clause in [model_remark, accepted, rounds::describe(run)]
            .iter()
            .flatten()
        {
            let _ = write!(remark, "; {clause}");
        }
    }
}

/// Returns the warnings about the analysis of the journal.
fn analysis_warnings(analysis: &JournalAnalysis) -> Vec<Warning> {
    let mut warnings = Vec::new();
    if let Some(propagation) = &analysis.propagation {
        for text in propagation.warnings() {
            warnings.push(Warning::new(WarningKind::Propagation, text));
        }
    }
    warnings.extend_from_slice(&analysis.warnings);
    warnings
}

/// Returns `false` if the run needs sockets or client programs, which Maelstrom does not have.
fn suits_maelstrom(run: &FinishedRun) -> bool {
    !run.sockets.needs_hosts() && !run.client_programs
}

fn exit_status(run: &FinishedRun, own_checks: &OwnChecks, validity: Validity) -> ExitStatus {
    if let Some(signal) = own_checks.interruption() {
        return ExitStatus::interrupted(signal);
    }
    match run.end_reason {
        EndReason::SpawnFailed { .. } => ExitStatus::Usage,
        EndReason::Interrupted { signal } => ExitStatus::interrupted(signal),
        _ => validity.into(),
    }
}

/// Returns the traffic on each link between nodes and services.
#[must_use]
pub fn links(run: &FinishedRun) -> Vec<LinkReport> {
    run.traffic
        .links()
        .map(|(src, dest, totals)| LinkReport {
            src: run.directory.name(src).to_string(),
            dest: run.directory.name(dest).to_string(),
            messages: totals.messages,
            bytes: totals.bytes,
        })
        .collect()
}
