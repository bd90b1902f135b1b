//! Caveats about a run that leave its verdict unchanged.

use std::collections::BTreeMap;
use std::time::Duration;

use rustc_hash::FxHashSet;
use swelkie_checkers::coverage::Source;
use swelkie_checkers::{Nanos, Outcome, Phase, Validity, Verdict};
use swelkie_engine::{
    Answer, EndReason, FaultNote, FaultRecord, FinishedRun, LateConvergence, Suspension,
};
use swelkie_faults::{FaultKind, Origin};
use swelkie_network::Role;
use swelkie_protocol::text::{counted, short};
use swelkie_protocol::units::short_duration;
use swelkie_store::report::{Warning, WarningKind};
use swelkie_workloads::{FinalState, Independence};

use super::progress::majorities;
use super::{MISSING_TIMER, Requirements};

/// The maximum number of stalls of the harness that are listed.
const MAX_STALLS: usize = 3;
/// The harness warns about late deliveries if their lateness exceeds the configured latency divided
/// by this number.
const LATENESS_DIVISOR: u64 = 10;

/// The reason why `disk-error` faults may make no call fail.
const DISK_ERROR_SCOPE: &str =
    "they affect only writes and syncs in a node's data directory, $SWELKIE_DATA";

/// Returns the warnings about the faults, the harness and the verdict of a run.
pub(super) fn of_run(
    run: &FinishedRun,
    requirements: &Requirements,
    verdict: &Verdict,
) -> Vec<Warning> {
    // Leave out the faults that never fired, which are reported separately.
    let faults: Vec<&FaultRecord> = run
        .faults
        .iter()
        .filter(|fault| !fault.is_unfired && fault.origin != Origin::MajorityPhase)
        .collect();

    let mut warnings = Vec::new();
    // Do not warn about unused faults if the run stopped early at a violation.
    if run.end_reason != EndReason::SafetyViolated {
        warnings.extend(ineffective_link_faults(run, &faults, requirements));
        warnings.extend(ineffective_disk_errors(&faults));
        warnings.extend(ineffective_requests(run));
        warnings.extend(unstarted_faults(&faults));
    }
    warnings.extend(harness_stalls(&run.suspensions));
    if let Some(latency) = requirements.live_latency {
        warnings.extend(distorted_latency(run, latency));
    }
    warnings.extend(truncated_journal(run));
    warnings.extend(pending_operations(run));

    // Warn about untested recovery only in a complete run that is not invalid. A run that ended
    // early had no chance to test it, and an invalid run has found a bug anyway.
    let has_load = run.workload.schema().is_checked() || !run.history.operations.is_empty();
    if has_load && run.end_reason == EndReason::Complete && verdict.validity != Validity::Invalid {
        warnings.extend(untested_recoveries(run, requirements.operation_source));
    }

    // Warn that Maelstrom may reject the node only if the run passed. The user of a failed run
    // expects that anyway.
    if verdict.validity == Validity::Valid
        && super::suits_maelstrom(run)
        && let Some(warning) = late_convergence(run)
    {
        warnings.push(warning);
    }
    if verdict.validity == Validity::Valid {
        warnings.extend(majorities::warning(run));
    }
    warnings.extend(verdict.warnings.iter().map(Warning::from));
    warnings
}

/// Warns if the faults on links tested nothing.
fn ineffective_link_faults(
    run: &FinishedRun,
    faults: &[&FaultRecord],
    requirements: &Requirements,
) -> Option<Warning> {
    let link_faults: Vec<_> = faults
        .iter()
        .copied()
        .filter(|fault| fault.on_links && fault.start.is_some())
        .collect();

    let is_any_required = link_faults.iter().any(|fault| !fault.optional);
    let had_effect = link_faults.iter().any(|fault| fault.affected > 0);
    if !is_any_required || had_effect {
        return None;
    }

    let hint = explain_link_faults(run, &link_faults, requirements)?;
    let text =
        format!("this run's network faults affected no messages, so they tested nothing: {hint}");
    Some(Warning::new(WarningKind::IneffectiveFaults, text))
}

/// Explains why `link_faults` affected no message. Returns `None` if the workload intends that.
fn explain_link_faults(
    run: &FinishedRun,
    link_faults: &[&FaultRecord],
    requirements: &Requirements,
) -> Option<&'static str> {
    // In some workloads, nodes are expected to send nothing that a partition could block.
    let traffic = TrafficPattern::of(run);
    let are_partitions = link_faults
        .iter()
        .all(|fault| fault.scope.action.is_partition());
    if are_partitions && traffic.is_intended_by(run.workload.properties().independence) {
        return None;
    }

    let are_resets = link_faults
        .iter()
        .all(|fault| fault.scope.action == FaultKind::Reset);
    Some(if are_resets {
        "a reset affects only the TCP connections that are open between nodes"
    } else if traffic.between_nodes {
        match requirements.operation_source {
            Source::Generator => {
                "your nodes may not use these links, for example between two nodes that are not \
                 neighbors. If they do, try a higher --rate or longer faults"
            }
            Source::ShortenedGenerator => {
                "your nodes may not use these links. If they do, try a higher --rate or a later \
                 `operations-until`"
            }
            Source::Schedule => "list more operations, or try longer faults",
        }
    } else if requirements.has_real_sockets && !traffic.with_services {
        "the nodes sent each other no messages, and their own sockets are not routed in a live run \
         or with --host-network"
    } else if traffic.with_services {
        "the nodes talked only to services, and those are only partitioned by a schedule \
         that names them"
    } else {
        "the nodes sent each other no messages"
    })
}

/// Returns the kinds of fault that `run` has tried, but that tested nothing, each with the reason
/// as a lowercase clause. Unlike the run's warnings, this includes optional faults.
#[must_use]
pub fn ineffective_kinds(
    run: &FinishedRun,
    requirements: &Requirements,
) -> BTreeMap<FaultKind, String> {
    let mut tried: BTreeMap<FaultKind, Vec<&FaultRecord>> = BTreeMap::new();
    for fault in &run.faults {
        if fault.origin != Origin::MajorityPhase
            && (fault.start.is_some() || found_no_victim(fault))
        {
            tried.entry(fault.scope.action).or_default().push(fault);
        }
    }

    let mut reasons = BTreeMap::new();
    for (kind, faults) in tried {
        let had_effect = faults.iter().any(|fault| match fault.answer() {
            Some(answer) => answer == Answer::Accepted,
            None => fault.affected > 0,
        });
        if had_effect {
            continue;
        }

        let reason = if kind == FaultKind::DiskError {
            Some(DISK_ERROR_SCOPE.to_owned())
        } else if faults.iter().any(|fault| fault.on_links) {
            explain_link_faults(run, &faults, requirements).map(str::to_owned)
        } else {
            let note = faults.iter().flat_map(|fault| &fault.notes).next_back();
            Some(note.map_or("the run ended first".to_owned(), ToString::to_string))
        };
        reasons.extend(reason.map(|reason| (kind, reason)));
    }
    reasons
}

/// Returns `true` for a corruption that did not start, because no node had anything to damage.
fn found_no_victim(fault: &FaultRecord) -> bool {
    let mut notes = fault.notes.iter();
    fault.start.is_none() && notes.any(|note| matches!(note, FaultNote::Undamaged { .. }))
}

/// Warns if the nodes accepted no `operator` request for some action that the schedule requires, or
/// if there were random requests and the nodes accepted no request at all.
fn ineffective_requests(run: &FinishedRun) -> Option<Warning> {
    let requests: Vec<_> = run
        .faults
        .iter()
        .filter(|fault| fault.scope.action == FaultKind::Operator)
        .collect();
    let accepted: FxHashSet<&str> = requests
        .iter()
        .filter(|fault| fault.answer() == Some(Answer::Accepted))
        .filter_map(|fault| Some(fault.scope.request.as_ref()?.name()))
        .collect();

    let text = requests.iter().find_map(|fault| {
        let note = fault.notes.last()?;
        if fault.origin == Origin::Random {
            let text = format!("none of this run's operator requests succeeded: {note}");
            return accepted.is_empty().then_some(text);
        }

        // Skip a required fault that never fired, because it has already made the run unknown.
        let action = fault.scope.request.as_ref()?.name();
        (!fault.optional && !fault.is_unfired && !accepted.contains(action))
            .then(|| format!("no `{}` request succeeded: {note}", short(action)))
    })?;
    Some(Warning::new(WarningKind::IneffectiveFaults, text).about(FaultKind::Operator.name()))
}

/// Warns if the `disk-error` faults tested nothing.
fn ineffective_disk_errors(faults: &[&FaultRecord]) -> Option<Warning> {
    let disk_faults: Vec<_> = faults
        .iter()
        .filter(|fault| fault.scope.action == FaultKind::DiskError && fault.start.is_some())
        .collect();

    let is_any_required = disk_faults.iter().any(|fault| !fault.optional);
    let had_effect = disk_faults.iter().any(|fault| fault.affected > 0);
    if !is_any_required || had_effect {
        return None;
    }

    let text = format!(
        "this run's disk-error faults made no call fail, so they tested nothing: {DISK_ERROR_SCOPE}"
    );
    let warning = Warning::new(WarningKind::IneffectiveFaults, text);
    Some(warning.about(FaultKind::DiskError.name()))
}

/// The kinds of link on which the nodes of a run sent messages.
#[derive(Default)]
struct TrafficPattern {
    between_nodes: bool,
    with_services: bool,
}

impl TrafficPattern {
    fn of(run: &FinishedRun) -> TrafficPattern {
        let mut pattern = TrafficPattern::default();
        for (src, dest, _) in run.traffic.links() {
            match (run.directory.role(src), run.directory.role(dest)) {
                (Role::Node, Role::Node) => pattern.between_nodes |= src != dest,
                _ => pattern.with_services = true,
            }
        }
        pattern
    }

    /// Returns `true` if the nodes tolerate partitions in the way that the workload intends, which
    /// is not to talk to each other.
    fn is_intended_by(&self, independence: Option<Independence>) -> bool {
        match independence {
            Some(Independence::Local) => !self.between_nodes && !self.with_services,
            Some(Independence::Service) => !self.between_nodes && self.with_services,
            None => false,
        }
    }
}

fn unstarted_faults(faults: &[&FaultRecord]) -> Option<Warning> {
    let count = faults.iter().filter(|fault| fault.start.is_none()).count();
    if count == 0 {
        return None;
    }
    let faults = counted(count as u64, "planned fault", "planned faults");
    let text = format!("{faults} never started because the run ended first");
    Some(Warning::new(WarningKind::UnstartedFaults, text))
}

/// Warns if the harness itself stalled. Stalls do not count against the nodes.
fn harness_stalls(stalls: &[Suspension]) -> Option<Warning> {
    if stalls.is_empty() {
        return None;
    }
    let mut descriptions: Vec<String> = stalls
        .iter()
        .take(MAX_STALLS)
        .map(|stall| format!("for {} at {}", short_duration(stall.duration), stall.time))
        .collect();
    if stalls.len() > MAX_STALLS {
        descriptions.push(format!("and {} more times", stalls.len() - MAX_STALLS));
    }
    let text = format!(
        "the harness stalled {}: it was stopped, or the machine was suspended or overloaded; \
         its clock was paused so that no timeout expired, but nodes may have kept running",
        descriptions.join(", ")
    );
    Some(Warning::new(WarningKind::HarnessStalled, text))
}

fn distorted_latency(run: &FinishedRun, latency: Nanos) -> Option<Warning> {
    let lateness = run.traffic.lateness(0.99);
    if latency == 0 || lateness <= latency / LATENESS_DIVISOR {
        return None;
    }
    let text = format!(
        "the harness fell behind: 1% of messages were delivered at least {} late, which \
         distorts the simulated latency of {}; use fewer nodes, a lower rate or an idle machine",
        short_duration(Duration::from_nanos(lateness)),
        short_duration(Duration::from_nanos(latency))
    );
    Some(Warning::new(WarningKind::DistortedLatency, text))
}

fn truncated_journal(run: &FinishedRun) -> Option<Warning> {
    if run.omitted == 0 {
        return None;
    }
    let text = format!(
        "the journal exceeded its size limit (--journal-limit): {} bodies, messages and read \
         results were omitted from messages.jsonl and history.jsonl",
        run.omitted
    );
    Some(Warning::new(WarningKind::TruncatedJournal, text))
}

fn pending_operations(run: &FinishedRun) -> Option<Warning> {
    let pending = run
        .history
        .operations
        .iter()
        .filter(|operation| operation.outcome == Outcome::Pending)
        .count();
    if pending == 0 || run.end_reason != EndReason::Complete {
        return None;
    }
    let text = format!("{pending} operations never completed");
    Some(Warning::new(WarningKind::PendingOperations, text))
}

/// Warns about each kind of random fault that never healed before the last operation, which
/// happens if the rate is very low or all clients are waiting for replies.
fn untested_recoveries(run: &FinishedRun, source: Source) -> impl Iterator<Item = Warning> {
    let last_operation = run
        .history
        .operations
        .iter()
        .rfind(|operation| operation.phase == Phase::Main);

    let mut is_tested: BTreeMap<&str, bool> = BTreeMap::new();
    for fault in &run.faults {
        if fault.origin == Origin::Random
            && fault.scope.action != FaultKind::Operator
            && (fault.start.is_some() || !fault.is_unfired)
        {
            let healed_under_load = match (fault.end, last_operation) {
                (Some(end), Some(last)) => end.nanos() <= last.invoked,
                _ => false,
            };
            *is_tested.entry(fault.scope.action.name()).or_default() |= healed_under_load;
        }
    }

    let advice = match source {
        Source::Generator => "raise --time-limit or --rate",
        Source::ShortenedGenerator => "raise `operations-until` in the schedule",
        Source::Schedule => "list later operations in the schedule",
    };
    is_tested.retain(|_, is_tested| !*is_tested);
    is_tested.into_keys().map(move |kind| {
        let text = format!(
            "no random {kind} healed before the last operation, so recovery under load was not \
             tested; {advice}"
        );
        Warning::new(WarningKind::UntestedRecovery, text).about(kind)
    })
}

/// Returns a warning if Maelstrom's single final read might have come before the nodes converged.
fn late_convergence(run: &FinishedRun) -> Option<Warning> {
    // Warn only for workloads with one final read per node. In the others, Maelstrom has no final
    // reads, or repeats them as we do.
    if run.workload.properties().final_state != Some(FinalState::PerNode) {
        return None;
    }

    let needed_reads = "the first final reads were wrong, and the nodes caught up only while they \
                        were being read again";
    let try_maelstrom = "Maelstrom reads only once, after 10 s; to see whether your node passes \
                         that test, run it with --recovery-fixed and without --recovery";
    let (kind, text) = match run.late_convergence? {
        LateConvergence::NeededReads { uses_service } => {
            let text = if uses_service {
                format!("{needed_reads}. {try_maelstrom}")
            } else {
                format!("{needed_reads}. That happens if {MISSING_TIMER}")
            };
            (WarningKind::NeededReads, text)
        }
        LateConvergence::NeededTime(time) => {
            let time = short_duration(time);
            let text =
                format!("the reads were still wrong after {time} of recovery. {try_maelstrom}");
            (WarningKind::LateConvergence, text)
        }
    };
    Some(Warning::new(kind, text))
}
