//! Groups the failures of a hunt's runs by cause.

use std::collections::BTreeSet;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use swelkie_store::report::Report;

use super::failure::Failure;

/// The position of a run in a hunt. Runs are ordered by stage, then by seed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct RunId {
    /// The index of the stage.
    pub stage: usize,
    pub seed: u64,
}

/// A cause of failure that has not been shrunk yet, and the first run that showed it.
#[derive(Clone, Debug)]
pub(super) struct Lead {
    /// The failure in the first run.
    pub failure: Failure,
    pub first_run: RunId,
    /// The report of the first run.
    pub report: Report,
    /// The time until any run showed this cause.
    pub found_after: Duration,
    /// The runs with this cause.
    pub runs: BTreeSet<RunId>,
    /// The keys of the leads that were merged into this one.
    pub symptoms: BTreeSet<String>,
}

/// Adds a `failure` of `run` to the lead with the same cause, or else appends a new lead.
pub(super) fn record(
    leads: &mut Vec<Lead>,
    failure: Failure,
    run: RunId,
    report: &Report,
    time: Duration,
) {
    let known = leads
        .iter_mut()
        .find(|lead| lead.failure.is_same_finding(&failure));
    let Some(lead) = known else {
        leads.push(Lead {
            failure,
            first_run: run,
            report: report.clone(),
            found_after: time,
            runs: BTreeSet::from([run]),
            symptoms: BTreeSet::new(),
        });
        return;
    };

    lead.runs.insert(run);
    // A run that waited for the second pass can have an earlier id.
    if run < lead.first_run {
        lead.failure = failure;
        lead.first_run = run;
        lead.report = report.clone();
    }
}

/// Merges each lead into the lead of which it is a [symptom](Failure::is_symptom_of).
///
/// Returns the remaining leads in the [order of the report](report_order).
pub(super) fn merge_symptoms(mut leads: Vec<Lead>) -> Vec<Lead> {
    // The best description of a bug comes first, so that it absorbs the others.
    leads.sort_by_key(|lead| precedence(&lead.failure, lead.first_run));

    let mut merged: Vec<Lead> = Vec::new();
    for lead in leads {
        match merged
            .iter_mut()
            .find(|cause| lead.failure.is_symptom_of(&cause.failure))
        {
            Some(cause) => cause.absorb(lead),
            None => merged.push(lead),
        }
    }

    merged.sort_by_key(|lead| report_order(&lead.failure, lead.first_run));
    merged
}

/// Returns a sort key by which the best description of a bug comes first: one without a hazard, then
/// one with a proved cause, then the earliest.
pub(super) fn precedence(failure: &Failure, first_run: RunId) -> impl Ord + use<> {
    (
        failure.hazard.is_some(),
        !failure.is_explained,
        first_run,
        failure.rank,
    )
}

/// Returns a sort key that orders failures by their first runs, but puts expected ones last.
pub(super) fn report_order(failure: &Failure, first_run: RunId) -> impl Ord + use<> {
    (failure.is_expected(), first_run, failure.rank)
}

impl Lead {
    fn absorb(&mut self, symptom: Lead) {
        self.runs.extend(symptom.runs);
        self.found_after = self.found_after.min(symptom.found_after);
        if symptom.failure.key != self.failure.key {
            self.symptoms.insert(symptom.failure.key);
        }
    }
}
