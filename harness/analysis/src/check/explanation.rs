//! Explains a ruling, which is the decision on a run's validity. Adds evidence to its anomalies,
//! and groups them by cause.

use std::fmt::Write as _;

use swelkie_checkers::excuses::Assessment;
use swelkie_checkers::{Anomaly, AnomalyKind, CaveatKind, Class, Validity, Verdict};
use swelkie_engine::{FinishedRun, ViolationKind};
use swelkie_protocol::text::list;
use swelkie_store::report::Cause;
use swelkie_workloads::FinalReads;

use super::nodes::{damage, membership, stderr, takedowns};
use super::observations::Observations;
use super::progress::{hangs, rounds};
use super::ruling::Ruling;
use super::traffic::violations;
use super::{JournalAnalysis, OwnChecks, external, headline, missing, termination};
use crate::causes::{Records, find_causes, split_placeholders};

/// The result of [`explain`].
pub(super) struct Explanation {
    pub verdict: Verdict,
    pub causes: Vec<Cause>,
}

/// Returns the verdict as it is reported. Its validity is that of `ruling`.
pub(super) fn explain(
    run: &FinishedRun,
    own_checks: &OwnChecks,
    observed: &Observations,
    ruling: &Ruling,
) -> Explanation {
    let describe = |assessment: &Assessment| describe(run, &observed.journal, ruling, assessment);
    let gaps = ruling.gaps.iter().map(|&gap| Anomaly {
        inconclusive: true,
        ..gap.clone()
    });
    // Set the anomalies of the user's checker aside. It may reuse the name of a built-in kind,
    // whose explanation would not apply.
    let (from_checker, mut built_in): (Vec<Anomaly>, Vec<Anomaly>) = ruling
        .reasons
        .iter()
        .map(describe)
        .chain(gaps)
        .partition(|anomaly| anomaly.from_checker);
    list_hangs_before_losses(&mut built_in);

    // If a loss is excused, do not pass the missing values on. They would be explained as if the
    // nodes were to blame.
    let mut assessments = ruling.reasons.iter().chain(&ruling.excused);
    let is_loss_excused =
        assessments.any(|each| each.anomaly.class == Class::Convergence && each.excuse.is_some());
    let mut verdict = Verdict {
        whereabouts: observed.whereabouts.for_report(&run.history, &built_in),
        validity: ruling.validity,
        anomalies: built_in,
        excused: ruling.excused.iter().map(describe).collect(),
        warnings: observed.warnings.clone(),
        missing: if is_loss_excused {
            Vec::new()
        } else {
            observed.missing.clone()
        },
        metrics: observed.metrics.clone(),
        remark: observed.remark.clone(),
        ..Verdict::valid()
    };
    if violations::blames_all_lagging_nodes(run, &observed.circumstances) {
        verdict
            .warnings
            .retain(|each| each.kind != CaveatKind::StalePolls);
    }

    let records = Records {
        history: &run.history,
        faults: &run.faults,
        // Use the paths of values only if every node is a permanent member that serves clients. The
        // explanations assume that a node without a final read has gone down.
        propagation: if run.membership.is_fixed() && run.frontends.len() == run.nodes.len() {
            observed.journal.propagation.as_ref()
        } else {
            None
        },
        requests: &observed.journal.requests,
        panics: &observed.journal.panics,
        unread_input: &observed.journal.unread_input,
        violations: &run.violations,
    };
    // Find the causes before adding the context, because some causes quote an anomaly and must not
    // quote its context too.
    let mut causes = find_causes(&verdict, &records);
    split_placeholders(&mut causes, &mut verdict, &records);
    add_context(run, &observed.journal, &records, &mut verdict);

    for anomaly in from_checker {
        let index = verdict.anomalies.len();
        causes.push(Cause::unexplained(anomaly.kind.clone(), 1, vec![index]));
        verdict.anomalies.push(anomaly);
    }
    // The first cause represents the run, so it must be one that determines the validity.
    causes.sort_by_key(|cause| {
        let first = cause.anomalies.first();
        first.is_some_and(|&index| verdict.anomalies[index].inconclusive)
    });

    match ruling.validity {
        Validity::Valid => {
            verdict.remark = Some(describe_valid(run, own_checks, observed, &verdict));
        }
        Validity::Invalid => damage::annotate(run, &mut verdict, &mut causes),
        Validity::Unknown => {}
    }
    Explanation { verdict, causes }
}

/// Moves the anomalies of hung nodes in front of those about the final state. A hang is the
/// likelier root cause, because a node that hangs does not pass its values on. Crashes are already
/// at the front.
fn list_hangs_before_losses(anomalies: &mut [Anomaly]) {
    let mut classes = anomalies.iter().map(|anomaly| anomaly.class);
    let Some(first_loss) = classes.position(|class| class == Class::Convergence) else {
        return;
    };
    // The first anomaly must remain one that determines the validity.
    anomalies[first_loss..].sort_by_key(|anomaly| (anomaly.inconclusive, !hangs::is_hang(anomaly)));
}

/// Returns an anomaly with what the records of its node show, and with its excuse.
fn describe(
    run: &FinishedRun,
    journal: &JournalAnalysis,
    ruling: &Ruling,
    assessment: &Assessment,
) -> Anomaly {
    let mut anomaly = assessment.anomaly.clone();
    if let Some(node) = anomaly.node {
        anomaly.node_name = Some(run.nodes[node].to_string());
        if hangs::is_unanswering_node(&anomaly) {
            add_stall_evidence(run, journal, node, &mut anomaly);
        }
    }
    let is_crash = matches!(
        anomaly.kind,
        AnomalyKind::Violation(ViolationKind::Crashed) | AnomalyKind::ClientFailed
    );
    if is_crash && !anomaly.from_checker {
        add_crash_logs(journal, &mut anomaly);
    }
    if anomaly.kind == AnomalyKind::NoProgress && !anomaly.from_checker {
        add_hang_evidence(run, journal, ruling, &mut anomaly);
    }
    if anomaly.kind == AnomalyKind::Interrupted
        && !anomaly.from_checker
        && let Some(clause) = termination::describe_premature(&ruling.excused)
    {
        let _ = write!(anomaly.text, "; {clause}");
    }

    let Some((_, circumstance)) = assessment.excuse else {
        return anomaly;
    };
    anomaly.excuse = Some(circumstance.kind);
    anomaly.inconclusive = true;

    // Do not repeat the excuse in an anomaly that only counts further anomalies of its kind. The
    // ones that are listed before it already give the reason.
    if anomaly.omitted.is_none() {
        let reason = &circumstance.text;
        let _ = write!(
            anomaly.text,
            "\nthis does not prove a bug, because {reason}"
        );
        if let Some(help) = circumstance.help {
            let _ = write!(anomaly.text, "\nhelp: {help}");
        }
    }
    anomaly
}

/// Names the crash logs of the process whose crash `anomaly` reports.
fn add_crash_logs(journal: &JournalAnalysis, anomaly: &mut Anomaly) {
    /// A supervised node may crash many times.
    const MAX_NAMED: usize = 3;

    let own = journal
        .crash_logs
        .iter()
        .filter(|log| log.node == anomaly.node);
    let paths = Vec::from_iter(own.map(|log| log.path.as_str()));
    if !paths.is_empty() {
        // The same crash on another node has another path.
        anomaly
            .comparable_text
            .get_or_insert_with(|| anomaly.text.clone());
        let heading = "\nThe JVM's report of a crash is in the run's directory:";
        stderr::append(&mut anomaly.text, heading, &list(&paths, MAX_NAMED));
    }
}

/// Adds the faults on `node`, its first panic, its unread input and its stacks to the anomaly that
/// reports its stall.
fn add_stall_evidence(
    run: &FinishedRun,
    journal: &JournalAnalysis,
    node: usize,
    anomaly: &mut Anomaly,
) {
    if let Some(text) = hangs::describe_ended_silence(anomaly, node, run) {
        anomaly.text = text;
    }
    if let Some(faults) = hangs::describe_faults(anomaly, node, run) {
        let _ = write!(anomaly.text, ". {faults}");
    }
    if let Some(Some(panic)) = journal.panics.get(node) {
        let heading = ". The first panic or traceback in its stderr:";
        stderr::append(&mut anomaly.text, heading, &panic.excerpt);
        anomaly.crash = panic.crash.clone().map(Box::new);
    }
    if !hangs::is_hang(anomaly) {
        return;
    }

    if let Some(input) = journal.unread_input.get(&node)
        && let Some(lines) = hangs::describe_unread_input(anomaly, input, run.milestones.end)
    {
        let _ = write!(anomaly.text, "\n{lines}");
    }
    if let Some(stacks) = journal.stacks.get(&node) {
        let heading = "\nIts stacks at the end of the run, innermost call first:";
        stderr::append(&mut anomaly.text, heading, stacks);
    }
}

/// Adds the stacks of one node to the anomaly `no-progress`, if no attempt at the stalled requests
/// got a reply. The nodes usually run the same code, so they tend to hang in the same place.
fn add_hang_evidence(
    run: &FinishedRun,
    journal: &JournalAnalysis,
    ruling: &Ruling,
    anomaly: &mut Anomaly,
) {
    let Some(hang) = run
        .progress
        .as_ref()
        .and_then(|record| record.hang.as_ref())
    else {
        return;
    };

    // Leave out a node whose own anomaly shows its stacks.
    let mut nodes = hang.nodes.iter().filter(|&&node| {
        let mut anomalies = ruling.reasons.iter().map(|each| each.anomaly);
        !anomalies.any(|each| hangs::is_hang(each) && each.node == Some(node))
    });
    if let Some((&node, stacks)) = nodes.find_map(|node| journal.stacks.get_key_value(node)) {
        let name = &run.nodes[node];
        let heading =
            format!("\nThe stacks of {name} at the end of the run, innermost call first:");
        stderr::append(&mut anomaly.text, &heading, stacks);
    }
}

/// Adds to each anomaly the path of its value, or else what happened to the cluster meanwhile.
fn add_context(
    run: &FinishedRun,
    journal: &JournalAnalysis,
    records: &Records,
    verdict: &mut Verdict,
) {
    let explanations = missing::explain(verdict, records);
    for (index, anomaly) in verdict.anomalies.iter_mut().enumerate() {
        let mut sentences = Vec::new();
        if let Some(explanation) = explanations.get(&index) {
            sentences.push(explanation.clone());
        } else {
            sentences.extend(takedowns::describe_crash(run, anomaly));
            sentences.extend(membership::describe_changes(run, anomaly));
            let faults = missing::describe_faults(run, anomaly, journal.paused_threads);
            sentences.extend(faults.or_else(|| takedowns::describe(run, anomaly)));
            sentences.extend(missing::describe_late_arrival(&run.history, anomaly));
        }
        for sentence in sentences {
            let _ = write!(anomaly.text, "\n{sentence}");
        }
    }
}

/// States what was checked in a valid run.
fn describe_valid(
    run: &FinishedRun,
    own_checks: &OwnChecks,
    observed: &Observations,
    verdict: &Verdict,
) -> String {
    let up = run.history.nodes.iter().filter(|node| node.checked).count();
    let frontends = run.frontends.iter();
    let members = frontends.filter(|&&node| run.membership.contains(node));
    let reads = FinalReads::Run {
        up,
        down: members.count() - up,
        has_backends: run.frontends.len() < run.nodes.len(),
    };

    let mut clauses = vec![headline::describe_valid(
        &*run.workload,
        &run.history,
        reads,
        verdict,
    )];
    clauses.extend(observed.model_remark.clone());
    if let Some(checker) = &own_checks.checker {
        clauses.push(format!("{} accepted the run", external::subject(checker)));
    }
    clauses.extend(rounds::describe(run));
    clauses.join("; ")
}
