//! Runs every check on a finished run, and collects the anomalies and metrics that they report.
//!
//! This is the first stage of [`check_run`](super::check_run). It does not decide whether the nodes
//! are to blame for an anomaly, which is left to the later stages.

use std::collections::BTreeSet;
use std::ops::Range;

use swelkie_checkers::excuses::Circumstance;
use swelkie_checkers::node_assertions::EVALUATED;
use swelkie_checkers::set::Whereabouts;
use swelkie_checkers::{
    Anomaly, AnomalyKind, Class, Metrics, MissingValue, Phase, TimeRange, Verdict, ViolationKind,
    Warning,
};
use swelkie_engine::{EndReason, FinishedRun};
use swelkie_protocol::Time;
use swelkie_store::report::RangeCause;

use super::nodes::exits;
use super::progress::refusals;
use super::progress::unanswered::{self, Ignored};
use super::ruling::Gaps;
use super::times::{self, Blame};
use super::traffic::violations;
use super::{
    JournalAnalysis, OwnChecks, Requirements, circumstances, external, limits, metrics,
    termination, unfired, workload,
};

/// Everything that the checkers, the engine and the user's programs have found in a run.
pub(super) struct Observations {
    /// The anomalies, with those that are closest to a bug first.
    pub anomalies: Vec<Anomaly>,
    pub circumstances: Vec<Circumstance>,
    pub gaps: Gaps,
    pub metrics: Metrics,
    /// The values that are absent from final reads.
    pub missing: Vec<MissingValue>,
    pub whereabouts: Whereabouts,
    /// The warnings of the checkers.
    pub warnings: Vec<Warning>,
    /// The requests that never got a reply, although nothing could have lost them.
    pub ignored: Vec<Ignored>,
    /// The protocol violations of which a failed assertion gives an example.
    pub quoted_violations: Vec<ViolationKind>,
    /// The remark of the workload's checker, for the headline.
    pub remark: Option<String>,
    /// What the user's model has shown, if it accepted the history.
    pub model_remark: Option<String>,
    /// The indices of the `anomalies` that the workload's checker found, or `None` if the workload
    /// never started.
    pub of_workload: Option<Range<usize>>,
    pub journal: JournalAnalysis,
    /// See [`CheckResult::catch_ups`](super::CheckResult::catch_ups).
    pub catch_ups: Vec<(usize, TimeRange)>,
    /// See [`CheckResult::range_causes`](super::CheckResult::range_causes).
    pub range_causes: BTreeSet<RangeCause>,
}

impl Observations {
    /// Runs all checks. See [`check_run`](super::check_run) for `analyze`.
    pub(super) fn collect(
        run: &FinishedRun,
        requirements: &Requirements,
        own_checks: &OwnChecks,
        analyze: impl FnOnce(&Verdict) -> JournalAnalysis,
    ) -> Observations {
        let has_started = run.milestones.zero.is_some();
        let blame = Blame::new(run);

        // What a node reports comes first, because it is closer to the bug than its consequences.
        let mut found = check_node_assertions(run)
            .merge(run.races.check())
            .merge(violations::check(run, requirements))
            .merge(exits::check(run))
            .merge(termination::check(run));

        let mut of_workload = None;
        if has_started {
            let checked = workload::check(run, requirements, &blame);
            let first = found.anomalies.len();
            of_workload = Some(first..first + checked.own_count);
            found = found.merge(checked.verdict);
        }
        metrics::set(run, &blame, &mut found.metrics);
        let ignored = unanswered::find(run);
        unanswered::set_metric(run, &ignored, &mut found);
        refusals::set_metric(run, &ignored, &mut found);

        let mut untested = Vec::from_iter(no_survivor(run));
        untested.extend(stopped_early(run));
        untested.extend(nothing_checked(run, own_checks, &found.metrics));

        let mut model_remark = None;
        if let Some(output) = &own_checks.model {
            let mut model = external::model_verdict(output);
            model_remark = model.remark.take();
            let is_gap = |each: &mut Anomaly| each.inconclusive && each.kind.is_unexercised();
            untested.extend(model.anomalies.extract_if(.., is_gap));
            found = found.merge(model);
        }

        // Analyze the journal before checking the `--assert` limits, which may refer to the metrics
        // of propagation.
        let journal = analyze(&found);
        let propagation = journal.propagation.as_ref();
        let times = times::measure(run, requirements, propagation, &blame, &mut found);
        let is_measured = has_started && run.end_reason != EndReason::SafetyViolated;
        if is_measured {
            if let Some(propagation) = propagation {
                propagation.set_metrics(
                    &found.whereabouts,
                    run.workload.name(),
                    &mut found.metrics,
                );
            }
            for assertion in &requirements.assertions {
                if let Err((validity, anomaly)) =
                    limits::check(run, requirements, assertion, &found, &journal, &times)
                {
                    found.add_anomaly(validity, anomaly);
                }
            }
        }

        // If a failed `--assert` quotes a warning or a violation as its example, do not also list
        // that warning or violation as if it were harmless.
        let mut quoted_violations = Vec::new();
        for example in &found.examples {
            let mut failed_metrics = found.anomalies.iter().flat_map(|each| &each.metric);
            if failed_metrics.any(|metric| metric == example.metric) {
                found
                    .warnings
                    .retain(|each| Some(&each.kind) != example.warning.as_ref());
                quoted_violations.extend(example.violation);
            }
        }

        if let Some(checker) = &own_checks.checker
            && let Some((validity, anomaly)) = external::finding(checker, &run.nodes)
        {
            found.add_anomaly(validity, anomaly);
        }

        Observations {
            anomalies: found.anomalies,
            circumstances: circumstances::of_run(run, requirements),
            gaps: Gaps {
                untested,
                unfired: unfired::check(run),
            },
            metrics: found.metrics,
            missing: found.missing,
            whereabouts: found.whereabouts,
            warnings: found.warnings,
            ignored,
            quoted_violations,
            remark: found.remark,
            model_remark,
            of_workload,
            journal,
            catch_ups: times.catch_ups,
            range_causes: times.range_causes,
        }
    }
}

/// Checks the assertions of the nodes.
fn check_node_assertions(run: &FinishedRun) -> Verdict {
    let mut verdict = run.assertions.check();
    for anomaly in &mut verdict.anomalies {
        // An assertion of this class first failed at the shutdown.
        if anomaly.kind == AnomalyKind::NodeAssertion && anomaly.class == Class::Convergence {
            anomaly.scope.period = circumstances::until(run, run.milestones.end);
            anomaly.text.extend(describe_last_write(run));
        }
    }
    verdict
}

/// Returns a further line for an assertion that failed at the shutdown, if our check for progress
/// has written to a cluster just before.
fn describe_last_write(run: &FinishedRun) -> Option<String> {
    if run.nodes.len() == 1 {
        return None;
    }
    let mut operations = run.history.operations.iter().chain(&run.history.probes);
    let write = operations.rfind(|operation| {
        operation.phase == Phase::Progress && run.workload.role(operation).writes()
    })?;
    Some(format!(
        "\nThe assertion failed after stdin was closed at {}. Swelkie's last `{}`, which it sent to \
         {} at {}, may still have been spreading then",
        run.milestones.end,
        write.f,
        run.nodes[write.node],
        Time(write.invoked),
    ))
}

/// Returns a *gap*, which is a way in which the run tested less than it should (see [`Gaps`]), if
/// no node was left to show that the cluster still works.
fn no_survivor(run: &FinishedRun) -> Option<Anomaly> {
    let has_survivor = run.history.nodes.iter().any(|node| node.checked);
    if has_survivor || run.end_reason != EndReason::Complete {
        return None;
    }
    let text = "no node was left to serve after the faults";
    Some(Anomaly::new(AnomalyKind::NoProgress, text))
}

/// Returns a gap if the run was cut short by a violation. Normally, the violation is reported
/// instead of the gap. The gap ensures that the run is not valid if the final check does not find
/// the violation again.
fn stopped_early(run: &FinishedRun) -> Option<Anomaly> {
    let is_stopped = run.end_reason == EndReason::SafetyViolated || run.has_skipped_progress;
    let text = "the run stopped early, at a violation that the final check has not confirmed";
    is_stopped.then(|| Anomaly::new(AnomalyKind::Interrupted, text))
}

/// Returns a gap if neither the workload, nor the nodes, nor the user have checked anything.
fn nothing_checked(
    run: &FinishedRun,
    own_checks: &OwnChecks,
    metrics: &Metrics,
) -> Option<Anomaly> {
    let was_checked = run.workload.schema().is_checked()
        || metrics.count_of(EVALUATED) > 0
        || own_checks.checker.is_some()
        || own_checks.model.is_some();
    if was_checked {
        return None;
    }
    let text = "the workload has no checks of its own, and no node evaluated an `always` or \
                `agree` assertion\nhelp: report assertions on stderr, or pass --checker or --model";
    Some(Anomaly::new(AnomalyKind::NothingChecked, text))
}
