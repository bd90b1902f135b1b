//! Failures that only a longer wait can confirm.
//!
//! That wait costs more than many ordinary runs, so a hunt spends it once for each [`Signature`].

use std::collections::BTreeSet;

use swelkie_checkers::Validity;
use swelkie_faults::FaultKind;
use swelkie_store::ExitStatus;
use swelkie_store::report::Report;

use super::failure::{Failure, may_recover_later};

/// A cause of failure, and the kinds of fault that had an effect in its run.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Signature {
    pub key: String,
    kinds: BTreeSet<FaultKind>,
}

impl Signature {
    pub(super) fn new(key: &str, report: &Report) -> Signature {
        let effective = report.faults.iter().filter(|fault| fault.affected > 0);
        Signature {
            key: key.to_owned(),
            kinds: effective.map(|fault| fault.scope.action).collect(),
        }
    }

    /// Returns the signatures of the failures that a run shows, even if it was interrupted.
    pub(super) fn all(report: &Report) -> Vec<Signature> {
        if report.exit_status.is_interrupted() && report.validity == Validity::Invalid {
            let main_cause = report.causes.first();
            return Vec::from_iter(main_cause.map(|cause| Signature::new(&cause.key, report)));
        }

        let mut failures = Failure::reportable(report);
        Failure::split_off_consequences(&mut failures);
        let keys = failures.iter().map(|failure| &failure.key);
        keys.map(|key| Signature::new(key, report)).collect()
    }

    /// Returns `true` if `later` has the same cause, and all the kinds of fault that led to it here.
    pub(super) fn explains(&self, later: &Signature) -> bool {
        self.key == later.key && self.kinds.is_subset(&later.kinds)
    }
}

/// The first trial of a run, if it has failed but may only have lacked time.
pub(super) struct Suspicion {
    pub report: Report,
    pub signatures: Vec<Signature>,
}

impl Suspicion {
    pub(super) fn of(report: &Report) -> Option<Suspicion> {
        let needs_time = report.run.was_hasty || may_recover_later(report);
        (report.exit_status == ExitStatus::Failure && needs_time).then(|| Suspicion {
            report: report.clone(),
            signatures: Signature::all(report),
        })
    }
}
