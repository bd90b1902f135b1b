//! Decides which causes of failure a hunt reports, and which of them are the same bug.
//!
//! A bug that shows in every run must not hide a rare one. Each safety violation is therefore
//! reported, whatever else went wrong in its run. A violation is merged with another failure only
//! if both describe the same anomaly or occur in the same runs, and the merged finding still names
//! both. Lost data is listed as a symptom only of other lost data, or of a crash in the same run
//! that explains the loss.
//!
//! An *optional fault* is one that a correct node need not tolerate, such as a duplicated message.
//!
//! Failures stay apart if they probably are different bugs: if the analysis has found different
//! reasons for them, if different assertions failed, or if nodes crashed at different places.

use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use swelkie_checkers::counterexample::Counterexample;
use swelkie_checkers::{Anomaly, AnomalyKind, Class, Crash};
use swelkie_engine::ViolationKind;
use swelkie_spec::RunSpec;
use swelkie_store::ExitStatus;
use swelkie_store::report::{Cause, Reason, Report};

use super::optional_fault::OptionalFault;
use crate::shrink::FailingRun;

/// How bad a failure is, from worst to mildest. It follows from the [`Class`] of the failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Severity {
    Safety,
    /// The final state is wrong. That is a failure of liveness, but may mean that data is lost.
    Divergence,
    Crash,
    /// Any other failure of liveness. It often follows from another failure of the same run.
    Unavailability,
}

/// A set of kinds of anomaly that one bug tends to cause interchangeably.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Family {
    /// The violations of isolation. One lost update shows as many different cycles.
    Transactions,
    /// The violations of linearizability.
    Linearizability,
    /// Any other kind of anomaly.
    Kind(AnomalyKind),
}

/// A cause that made a run invalid.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Failure {
    /// The key of the cause.
    pub key: String,
    /// The position among the causes of the run, of which the first is the most important.
    pub rank: usize,
    /// `true` if the analysis has explained why the anomalies occurred, and has not only named
    /// their kind.
    pub is_explained: bool,
    /// `true` if acknowledged data is gone.
    pub is_loss: bool,
    /// The optional fault without which the run does not have this failure, if any.
    pub optional_fault: Option<OptionalFault>,
    /// The run without the optional faults that this failure does not need, if it had any.
    #[serde(skip)]
    pub control: Option<Arc<FailingRun>>,
    /// `true` for a failure to converge, which a longer recovery might resolve.
    pub may_be_late: bool,
    /// The longer recovery time that did not resolve the failure, if one was tried.
    pub outlasted_recovery: Option<Duration>,
    class: Class,
    /// `true` if the user's checker reported the failure.
    from_checker: bool,
    reason: Option<Reason>,
    family: Family,
    /// The name of the node assertion that failed.
    assertion: Option<String>,
    /// The crash, or the panic that preceded a stall.
    crash: Option<Crash>,
}

impl Failure {
    /// Returns the failures of a run, without those that may follow from a worse one.
    ///
    /// A violation of safety hides a failure to converge, because the hunt does not wait for such a
    /// run to recover. It never hides lost data. At most one failure of unavailability is returned,
    /// and only if nothing worse has happened. A partial failure, such as a dead thread, may be
    /// harmless, so it hides nothing.
    pub(super) fn reportable(report: &Report) -> Vec<Failure> {
        let (outages, mut failures): (Vec<_>, Vec<_>) = Failure::all(report)
            .partition(|failure| failure.is_unavailability() && !failure.is_partial());
        if failures.iter().any(Failure::is_proved_unsafe) {
            failures.retain(|failure| failure.is_loss || !failure.class.is_liveness());
        }
        if failures.iter().all(Failure::is_partial) {
            failures.extend(outages.into_iter().min_by_key(Failure::vagueness));
        }
        failures
    }

    /// If a process crashed in the run, removes and returns those of its `failures` that the crash
    /// would explain.
    pub(super) fn split_off_consequences(failures: &mut Vec<Failure>) -> Vec<Failure> {
        if !failures.iter().any(Failure::is_process_crash) {
            return Vec::new();
        }
        let consequences = failures.extract_if(.., |failure| failure.may_follow_crash());
        consequences.collect()
    }

    /// Returns `true` for a violation of safety. A failure that the user's checker reported does
    /// not count, because that checker may only have rejected a final state.
    pub(super) fn is_proved_unsafe(&self) -> bool {
        self.severity() == Severity::Safety && !self.from_checker
    }

    /// Returns `true` for a [partial failure](ViolationKind::is_partial_failure).
    pub(super) fn is_partial(&self) -> bool {
        self.is_dead_thread() || self.is_violation(ViolationKind::NotServing)
    }

    /// Returns the specification with which a run outside the hunt shows the failure. `trial` is
    /// the specification with which the hunt has seen it.
    pub(super) fn reproducing(&self, trial: &RunSpec) -> RunSpec {
        // A hunt reports partial failures by default, but a single run needs `--strict` to fail on
        // them.
        let mut spec = trial.clone();
        if self.is_partial() {
            spec.strict = Some(true);
        }
        spec
    }

    fn is_dead_thread(&self) -> bool {
        self.is_violation(ViolationKind::DeadThread)
    }

    fn is_violation(&self, kind: ViolationKind) -> bool {
        !self.from_checker && self.family == Family::Kind(kind.into())
    }

    /// Returns `true` if a process or one of its threads has died. A data race counts too: like a
    /// crash, it has a location in the code, and may be unrelated to the other failures of its run.
    pub(super) fn is_crash(&self) -> bool {
        self.is_process_crash()
            || (self.crash.is_some() && !self.class.is_liveness())
            || self.is_dead_thread()
    }

    pub(super) fn is_process_crash(&self) -> bool {
        self.is_violation(ViolationKind::Crashed)
    }

    /// Returns `true` if the failure identifies a place in the node's code.
    pub(super) fn is_reported_by_node(&self) -> bool {
        self.is_crash() || self.family == Family::Kind(AnomalyKind::NodeAssertion)
    }

    /// Returns `true` if the failure is to be expected in a run in which a node has crashed.
    fn may_follow_crash(&self) -> bool {
        self.may_be_late
            && !self.is_reported_by_node()
            && matches!(
                self.reason,
                None | Some(Reason::NotReplicated | Reason::NoRoute)
            )
    }

    /// Returns `true` if this failure may be listed as a symptom of `other`. The caller must also
    /// check that they occur in the same runs.
    pub(super) fn can_be_filed_under(&self, other: &Failure) -> bool {
        let loses_reason =
            self.reason.is_some() && self.reason != other.reason && !other.is_reported_by_node();
        let has_own_location = self.is_reported_by_node() || self.crash.is_some();
        self.optional_fault == other.optional_fault
            && !has_own_location
            && !loses_reason
            && !self.is_graver_than(other)
    }

    fn is_graver_than(&self, other: &Failure) -> bool {
        (self.is_loss && !other.is_loss) || (other.is_unavailability() && !self.is_unavailability())
    }

    /// Creates the failure of a kind of anomaly without a proved cause.
    #[cfg(test)]
    pub(super) fn of_kind(kind: &str) -> Failure {
        let class = match AnomalyKind::from(kind) {
            AnomalyKind::Lost => Class::Convergence,
            AnomalyKind::NoProgress => Class::Stall,
            _ => Class::Safety,
        };
        Failure {
            key: kind.to_owned(),
            rank: 0,
            is_explained: false,
            is_loss: AnomalyKind::from(kind).is_loss(),
            optional_fault: None,
            control: None,
            may_be_late: class == Class::Convergence,
            outlasted_recovery: None,
            class,
            from_checker: false,
            reason: None,
            family: Family::Kind(kind.into()),
            assertion: None,
            crash: None,
        }
    }

    fn all(report: &Report) -> impl Iterator<Item = Failure> {
        let causes = report.invalidating_causes();
        causes.enumerate().map(|(rank, cause)| Failure {
            key: cause.key.clone(),
            rank,
            is_explained: cause.text.is_some() || cause.is_node_assertion(),
            is_loss: cause.cases.keys().any(AnomalyKind::is_loss),
            optional_fault: None,
            control: None,
            may_be_late: may_be_late(cause, report),
            outlasted_recovery: None,
            class: class_of(cause, report),
            from_checker: anomalies_of(cause, report).any(|anomaly| anomaly.from_checker),
            reason: cause.reason,
            family: Family::of(cause, report),
            assertion: anomalies_of(cause, report).find_map(|anomaly| anomaly.assertion.clone()),
            crash: crash_of(cause, report),
        })
    }

    pub(super) fn severity(&self) -> Severity {
        // Check for crashes first. A segfault has the class `Safety`, so that it always makes its
        // run invalid, but its severity must be that of a crash.
        if self.is_crash() || matches!(self.class, Class::Exit | Class::Panic) {
            Severity::Crash
        } else if self.class == Class::Convergence {
            Severity::Divergence
        } else if self.class.is_liveness() {
            Severity::Unavailability
        } else {
            Severity::Safety
        }
    }

    /// Ranks a failure of unavailability by how little it tells the user. A failure that names a
    /// node is the most specific, followed by a stall of the cluster, and then by a low number of
    /// successes.
    fn vagueness(&self) -> u8 {
        match self.class {
            Class::Timeout | Class::Silence => 0,
            Class::Stall => 1,
            _ => 2,
        }
    }

    /// Returns `true` if the failure only shows that a node which stores nothing restarts empty.
    pub(super) fn is_expected(&self) -> bool {
        self.optional_fault == Some(OptionalFault::DisklessCrash)
    }

    pub(super) fn is_unavailability(&self) -> bool {
        self.severity() == Severity::Unavailability
    }

    /// Returns the optional fault that the search avoids once it has seen this failure.
    pub(super) fn avoided_fault(&self) -> Option<OptionalFault> {
        match self.optional_fault? {
            // Keep injecting faults on services. Many nodes hang when a reply is lost, and avoiding
            // these faults would hide the worse bugs that late replies cause.
            OptionalFault::ServiceFault if self.is_unavailability() => None,
            optional_fault => Some(optional_fault),
        }
    }

    /// Returns `true` if both failures may describe the same anomaly.
    fn resembles(&self, other: &Failure) -> bool {
        // Compare crashes instead of keys, because the same exception can end the whole process in
        // one run, and only a thread in another.
        if self.crash.is_some() && other.crash.is_some() {
            return self.crash == other.crash;
        }
        let have_proved_causes = self.is_explained && other.is_explained;
        self.key == other.key || (self.family == other.family && !have_proved_causes)
    }

    /// Returns `true` if another run has this failure too.
    pub(super) fn occurs_in(&self, report: &Report) -> bool {
        Failure::all(report).any(|other| self.resembles(&other))
    }

    /// Returns `true` if another run has the same kind of anomaly, but the anomaly was excused and
    /// did not make that run invalid.
    pub(super) fn is_excused_in(&self, report: &Report) -> bool {
        report.excused.iter().any(|anomaly| {
            self.family == Family::Kind(anomaly.kind.clone()) && self.assertion == anomaly.assertion
        })
    }

    /// Returns `true` if another run would have shown this failure, and does not. A run that is
    /// undecided or fails in another way may only hide the failure.
    pub(super) fn is_ruled_out_by(&self, report: &Report) -> bool {
        let mut kinds = report.anomalies.iter().map(|anomaly| &anomaly.kind);
        match report.exit_status {
            ExitStatus::Success => true,
            ExitStatus::Inconclusive => {
                // Crashes and failed assertions need no client, so a minimized run may have no
                // operations. Such a run is undecided even if nothing goes wrong.
                self.is_reported_by_node() && kinds.all(AnomalyKind::is_unexercised)
            }
            _ => false,
        }
    }

    /// Returns `true` if the failures are repetitions of one finding.
    pub(super) fn is_same_finding(&self, other: &Failure) -> bool {
        if self.optional_fault != other.optional_fault {
            return false;
        }
        match self.optional_fault {
            // A node that restarts without its state can show any anomaly, so different anomalies
            // count as one finding. Crashes at different places in its code are still told apart.
            Some(OptionalFault::DisklessCrash) => {
                self.is_unavailability() == other.is_unavailability() && self.crash == other.crash
            }
            // A node that waits for a lost reply can show any violation of liveness, so all of
            // those count as one finding.
            Some(OptionalFault::ServiceFault) if self.is_unavailability() => {
                other.is_unavailability()
            }
            Some(OptionalFault::Duplication | OptionalFault::ServiceFault) | None => {
                self.key == other.key
            }
        }
    }

    /// Returns `true` if the failure's optional fault is a link fault, which may have been blamed
    /// by chance. Removing link faults changes the course of a run, and that alone can make a rare
    /// failure disappear. If the failure also occurs in a run without the fault, the blame was
    /// probably wrong.
    pub(super) fn may_blame_fault_by_chance(&self) -> bool {
        matches!(
            self.optional_fault,
            Some(OptionalFault::Duplication | OptionalFault::ServiceFault)
        )
    }

    /// Returns `true` if this failure and `other` are probably the same bug, and `other` describes
    /// it at least as well.
    pub(super) fn is_symptom_of(&self, other: &Failure) -> bool {
        if self.is_graver_than(other) {
            return false;
        }

        let is_coincidence = self.may_blame_fault_by_chance() && other.optional_fault.is_none();
        let is_same_crash = self.crash.is_some() && self.crash == other.crash;
        is_same_crash
            || ((self.optional_fault == other.optional_fault || is_coincidence)
                && self.resembles(other))
    }
}

/// Returns `true` if a run has a failure that no lack of time can explain.
pub(crate) fn violates_safety(report: &Report) -> bool {
    Failure::all(report).any(|failure| !failure.may_be_late && !failure.class.is_liveness())
}

/// Returns `true` if the cause of a run with this `key` is a violation of safety.
pub(crate) fn is_safety_violation(report: &Report, key: &str) -> bool {
    Failure::all(report).any(|failure| failure.key == key && failure.is_proved_unsafe())
}

/// Returns `true` if a run has to wait until its recovery time is over before it shows the cause
/// with this `key`.
pub(crate) fn waits_out_recovery(report: &Report, key: &str) -> bool {
    Failure::all(report)
        .any(|failure| failure.key == key && (failure.may_be_late || failure.is_loss))
}

/// Returns `true` if a run has a failure that a longer recovery might resolve, and that is not a
/// consequence of a crash.
pub(super) fn may_recover_later(report: &Report) -> bool {
    let mut failures = Failure::reportable(report);
    Failure::split_off_consequences(&mut failures);
    failures.iter().any(|failure| failure.may_be_late)
}

fn anomalies_of<'a>(cause: &'a Cause, report: &'a Report) -> impl Iterator<Item = &'a Anomaly> {
    cause
        .anomalies
        .iter()
        .filter_map(|&index| report.anomalies.get(index))
}

/// Returns the class of a cause. That is a liveness class only if all conclusive anomalies of the
/// cause have liveness classes.
fn class_of(cause: &Cause, report: &Report) -> Class {
    anomalies_of(cause, report)
        .filter(|anomaly| !anomaly.inconclusive)
        .map(|anomaly| anomaly.class)
        .min_by_key(|&class| (class.is_liveness(), class != Class::Convergence))
        // Treat a cause without listed anomalies as a failure to converge. Such a cause is about
        // missing values, of which a report lists only the first few.
        .unwrap_or(Class::Convergence)
}

/// Returns `true` if all anomalies of `cause` may concern only the state at the end of the run.
fn may_be_late(cause: &Cause, report: &Report) -> bool {
    anomalies_of(cause, report).all(|anomaly| {
        // More recovery time helps with the user's checker only under `--recovery-fixed`.
        // Otherwise, the recovery can end early, without regard to the state that this checker
        // wants.
        if anomaly.from_checker {
            return report.spec.recovery().is_fixed();
        }
        // The recovery time is also the time that a majority gets to notice a fault, and that a
        // replica gets to catch up.
        matches!(anomaly.class, Class::Convergence | Class::Silence)
            || anomaly.kind == AnomalyKind::Unavailable
            || anomaly.kind == AnomalyKind::Violation(ViolationKind::NotServing)
    })
}

fn crash_of(cause: &Cause, report: &Report) -> Option<Crash> {
    let anomaly = report.anomalies.get(*cause.anomalies.first()?)?;
    anomaly.crash.as_deref().cloned()
}

impl Family {
    fn of(cause: &Cause, report: &Report) -> Family {
        let first = cause.anomalies.first();
        let Some(anomaly) = first.and_then(|&index| report.anomalies.get(index)) else {
            let kind = cause.cases.keys().next().cloned();
            return Family::Kind(kind.unwrap_or_else(|| cause.key.as_str().into()));
        };
        match anomaly.counterexample.as_deref() {
            // Keep lost data apart from the other transactional anomalies. A cycle may be only a
            // stale read, but a loss cannot be.
            Some(Counterexample::Transactions(_)) if anomaly.kind.is_loss() => {
                Family::Kind(AnomalyKind::LostAppend)
            }
            Some(Counterexample::Transactions(_)) => Family::Transactions,
            Some(Counterexample::Register(_)) => Family::Linearizability,
            // Treat impossible reads and a wrong final sum as one family, because an add that is
            // applied twice causes both.
            None if anomaly.kind == AnomalyKind::ImpossibleRead => {
                Family::Kind(AnomalyKind::WrongSum)
            }
            None => Family::Kind(anomaly.kind.clone()),
        }
    }
}

#[cfg(test)]
mod tests {
    use swelkie_store::report::RunInfo;

    use super::*;

    /// Returns the reportable failures of a stored run with one cause for each of the `anomalies`.
    fn stored_failures(anomalies: Vec<Anomaly>) -> Vec<Failure> {
        let spec = RunSpec {
            recovery_fixed: Some(true),
            ..RunSpec::builder("g-set").build()
        };
        let mut report = Report::in_progress(spec, RunInfo::default());
        report.exit_status = ExitStatus::Failure;
        for (index, anomaly) in anomalies.iter().enumerate() {
            let cause = Cause::unexplained(anomaly.kind.clone(), 1, vec![index]);
            report.causes.push(cause);
        }
        report.anomalies = anomalies;

        let stored = Report::from_json(report.to_json().unwrap().as_bytes()).unwrap();
        Failure::reportable(&stored)
    }

    #[test]
    fn checker_is_recognized_at_any_position_and_under_any_name() {
        let mut rejection = Anomaly::new("crashed", "");
        rejection.from_checker = true;
        let duplicate = Anomaly::new("duplicate", "");

        for anomalies in [
            vec![rejection.clone(), duplicate.clone()],
            vec![duplicate, rejection],
        ] {
            let failures = stored_failures(anomalies);
            assert_eq!(failures.len(), 2);
            for failure in failures {
                assert_eq!(failure.may_be_late, failure.key == "crashed");
                assert_eq!(failure.severity(), Severity::Safety);
            }
        }
    }

    #[test]
    fn class_decides_what_is_liveness() {
        let shortfall = Anomaly::new("too-few", "").with_class(Class::Shortfall);
        let stall = Anomaly::new("stuck", "").with_class(Class::Stall);
        let failures = stored_failures(vec![shortfall, stall.clone()]);
        assert!(failures.iter().map(|failure| &failure.key).eq(["stuck"]));

        let failures = stored_failures(vec![stall, Anomaly::new("wrong", "")]);
        assert!(failures.iter().map(|failure| &failure.key).eq(["wrong"]));
    }
}
