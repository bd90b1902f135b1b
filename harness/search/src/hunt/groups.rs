//! Groups the failures of a hunt's runs by cause.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use itertools::{Itertools as _, iproduct};
use serde::{Deserialize, Serialize};
use swelkie_store::RunError;
use swelkie_store::report::Report;

use super::failure::Failure;
use crate::runner::Runner;
use crate::shrink::shows_cause;
use crate::trial::Evidence;

/// The position of a run in a hunt. Runs are ordered by stage, then by seed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct RunId {
    /// The index of the stage.
    pub stage: usize,
    /// The seed from which the run is drawn.
    pub seed: u64,
}

/// A cause of failure that has not been shrunk yet, and the first run that showed it.
#[derive(Clone, Debug)]
pub(super) struct FailureGroup {
    /// The failure in the first run.
    pub failure: Failure,
    pub first_run: RunId,
    /// The report of the first run.
    pub report: Report,
    /// The execution of the first run that has confirmed the failure, with its files.
    pub evidence: Option<Arc<Evidence>>,
    /// The time until any run showed this cause.
    pub found_after: Duration,
    /// The runs with this cause.
    pub runs: BTreeSet<RunId>,
    /// The groups that were merged into this one.
    pub symptoms: Vec<FailureGroup>,
}

/// A run of the search that has failed.
pub(super) struct Occurrence {
    pub run: RunId,
    pub report: Report,
    /// The time from the start of the search to the end of the run.
    pub after: Duration,
    /// The executions (trials) of the run that have failed, in order. A run has several if it was
    /// repeated, for example with a longer wait.
    pub evidence: Vec<Arc<Evidence>>,
}

impl Occurrence {
    /// Returns the last trial that shows `failure`, which is the one that has confirmed it.
    fn evidence_of(&self, failure: &Failure) -> Option<Arc<Evidence>> {
        let mut trials = self.evidence.iter();
        let last = trials.rfind(|trial| shows_cause(&trial.report, &failure.key));
        last.cloned()
    }
}

/// Adds the `failures` of a run to the groups. If a node crashed, the values that went missing with
/// it are recorded as a symptom of the crash.
pub(super) fn record(
    groups: &mut Vec<FailureGroup>,
    mut failures: Vec<Failure>,
    occurrence: &Occurrence,
) {
    let run = occurrence.run;
    let consequences: Vec<FailureGroup> = Failure::split_off_consequences(&mut failures)
        .into_iter()
        .map(|failure| FailureGroup::new(failure, occurrence))
        .collect();

    for mut failure in failures {
        // A failure may have been blamed on an *optional fault*, which a correct node need not
        // tolerate, such as a duplicated message. If an earlier run had this failure without such a
        // fault, do not blame the fault. The rest of the search would otherwise avoid that fault
        // for no reason.
        let is_known_without_it = groups.iter().any(|group| {
            group.first_run < run
                && group.failure.key == failure.key
                && group.failure.optional_fault.is_none()
        });
        if failure.may_blame_fault_by_chance() && is_known_without_it {
            failure.optional_fault = None;
        }

        let mut group = FailureGroup::new(failure, occurrence);
        if group.failure.is_process_crash() {
            group.symptoms.clone_from(&consequences);
        }
        add(groups, group);
    }
}

/// Adds a `new` group of one run to the group with the same cause, or else appends it.
fn add(groups: &mut Vec<FailureGroup>, mut new: FailureGroup) {
    let known = groups
        .iter_mut()
        .find(|group| group.failure.is_same_finding(&new.failure));
    let Some(known) = known else {
        groups.push(new);
        return;
    };

    // Keep the run with the lowest id as the group's first run. Runs do not always arrive in the
    // order of their ids, because the hunt may postpone those with crashes.
    if new.first_run < known.first_run {
        std::mem::swap(known, &mut new);
    }

    // Keep the new group as a symptom only if it has a new cause, because a symptom holds on to the
    // files of its run. A mere repetition is only counted.
    if new.keys().any(|key| !known.keys().contains(key)) {
        known.absorb(new);
    } else {
        known.runs.append(&mut new.runs);
        known.found_after = known.found_after.min(new.found_after);
    }
}

/// A failure with the runs that showed it: a [`FailureGroup`], or a finding of one shard.
pub(super) trait Group {
    fn failure(&self) -> &Failure;
    fn first_run(&self) -> RunId;
    fn runs(&self) -> &BTreeSet<RunId>;
    /// Adds the runs of `other`, and makes it a symptom.
    fn absorb(&mut self, other: Self);
}

/// Keeps one group per bug, as far as that can be told. Returns lost data first, then the others by
/// severity, and otherwise in the order of their first runs. The expected failures of a node that
/// crashes and stores nothing come last.
pub(super) fn merge<G: Group>(mut groups: Vec<G>) -> Vec<G> {
    // The best description of a bug comes first, so that it absorbs the others.
    groups.sort_by_key(|group| {
        let failure = group.failure();
        (
            failure.optional_fault.is_some(),
            failure.is_unavailability(),
            !failure.is_explained,
            group.first_run(),
            failure.rank,
        )
    });

    let mut merged: Vec<G> = Vec::new();
    for group in groups {
        let failure = group.failure();
        let similar = merged.iter_mut().find(|known| {
            failure.is_same_finding(known.failure()) || failure.is_symptom_of(known.failure())
        });
        match similar {
            Some(known) => known.absorb(group),
            None => merged.push(group),
        }
    }

    while let Some((head, companion)) = iproduct!(0..merged.len(), 0..merged.len())
        .find(|&(head, other)| head != other && accompanies(&merged[other], &merged[head]))
    {
        let absorbed = merged.remove(companion);
        merged[head - usize::from(companion < head)].absorb(absorbed);
    }

    merged.sort_by_key(|group| {
        let failure = group.failure();
        (
            failure.is_expected(),
            !failure.is_loss,
            failure.severity(),
            group.first_run(),
            failure.rank,
        )
    });
    merged
}

/// Returns `true` if most runs of `group` are also runs of `head`, and `group` can be listed as a
/// symptom of `head`.
fn accompanies(group: &impl Group, head: &impl Group) -> bool {
    // Do not merge a failure of the fault-free run with one that first occurred under faults. The
    // former is in every run, so the two would share runs even if they are unrelated.
    let is_coincidence = head.first_run().is_fault_free() != group.first_run().is_fault_free();
    if is_coincidence || !group.failure().can_be_filed_under(head.failure()) {
        return false;
    }

    let shared = group.runs().intersection(head.runs()).count();
    if head.failure().is_reported_by_node() {
        // A crash or a failed assertion must be in every run of the group. One run without it shows
        // that the anomaly has another cause.
        shared == group.runs().len()
    } else {
        2 * shared > group.runs().len()
    }
}

impl RunId {
    fn is_fault_free(self) -> bool {
        self.stage == 0
    }
}

impl FailureGroup {
    fn new(failure: Failure, occurrence: &Occurrence) -> FailureGroup {
        FailureGroup {
            evidence: occurrence.evidence_of(&failure),
            failure,
            first_run: occurrence.run,
            report: occurrence.report.clone(),
            found_after: occurrence.after,
            runs: BTreeSet::from([occurrence.run]),
            symptoms: Vec::new(),
        }
    }

    /// Stores the trial that has confirmed the failure, if there is one, and returns its report.
    pub(super) fn store(&self, runner: &dyn Runner) -> Result<Option<Report>, RunError> {
        let Some(evidence) = &self.evidence else {
            return Ok(None);
        };
        let spec = self.failure.reproducing(&evidence.spec);
        evidence.store(spec, runner).map(Some)
    }

    /// Returns the key of the cause, and then those of its symptoms.
    pub(super) fn keys(&self) -> impl Iterator<Item = &String> {
        let groups = std::iter::once(self).chain(&self.symptoms);
        groups.map(|group| &group.failure.key)
    }
}

impl Group for FailureGroup {
    fn failure(&self) -> &Failure {
        &self.failure
    }

    fn first_run(&self) -> RunId {
        self.first_run
    }

    fn runs(&self) -> &BTreeSet<RunId> {
        &self.runs
    }

    fn absorb(&mut self, mut other: FailureGroup) {
        self.runs.append(&mut other.runs);
        self.found_after = self.found_after.min(other.found_after);
        self.symptoms.append(&mut other.symptoms);
        self.symptoms.push(other);
    }
}

#[cfg(test)]
mod tests {
    use swelkie_spec::RunSpec;
    use swelkie_store::report::RunInfo;

    use super::*;
    use crate::OptionalFault;

    fn occurrence(stage: usize, seed: u64) -> Occurrence {
        Occurrence {
            run: RunId { stage, seed },
            report: Report::in_progress(RunSpec::default(), RunInfo::default()),
            after: Duration::ZERO,
            evidence: Vec::new(),
        }
    }

    /// Returns the kinds in each finding, given those in each run. The first run has no faults.
    fn findings(runs: &[&str]) -> Vec<String> {
        let mut groups = Vec::new();
        for (stage, kinds) in runs.iter().enumerate() {
            let failures = kinds.split_whitespace().map(Failure::of_kind).collect_vec();
            record(&mut groups, failures, &occurrence(stage, 0));
        }
        merge(groups)
            .iter()
            .map(|group| group.keys().join(" "))
            .collect()
    }

    #[test]
    fn anomalies_of_the_same_runs_are_one_finding() {
        let runs = [
            "",
            "unseen lost-write",
            "lost-write",
            "lost-write poll-skip",
            "duplicate",
        ];
        assert_eq!(
            findings(&runs),
            ["lost-write unseen poll-skip", "duplicate"]
        );
    }

    #[test]
    fn failure_of_every_run_absorbs_no_rarer_one() {
        assert_eq!(
            findings(&["duplicate", "duplicate unexpected"]),
            ["duplicate", "unexpected"]
        );
    }

    #[test]
    fn loss_is_a_finding_of_its_own() {
        let runs = ["", "poll-skip", "poll-skip", "poll-skip lost-write"];
        assert_eq!(findings(&runs), ["lost-write", "poll-skip"]);
    }

    #[test]
    fn known_failure_is_no_reason_to_avoid_an_optional_fault() {
        let mut groups = Vec::new();
        for (seed, optional_fault) in [(1, None), (2, Some(OptionalFault::Duplication))] {
            let mut failure = Failure::of_kind("lost");
            failure.optional_fault = optional_fault;
            record(&mut groups, vec![failure], &occurrence(1, seed));
        }
        assert!(
            groups
                .iter()
                .map(|group| group.failure.optional_fault)
                .eq([None])
        );
    }

    #[test]
    fn crashes_and_assertions_stay_apart() {
        assert_eq!(
            findings(&["", "node-assertion crashed"]),
            ["node-assertion", "crashed"]
        );
    }

    #[test]
    fn safety_is_never_filed_under_liveness() {
        let runs = ["", "no-progress duplicate", "no-progress", "no-progress"];
        assert_eq!(findings(&runs), ["duplicate", "no-progress"]);
    }

    #[test]
    fn loss_is_filed_under_a_crash_only_in_the_runs_of_that_crash() {
        assert_eq!(
            findings(&["", "crashed lost", "lost"]),
            ["lost", "crashed lost"]
        );
    }

    #[test]
    fn worst_finding_comes_first() {
        let runs = ["", "no-progress", "crashed", "lost", "duplicate"];
        assert_eq!(
            findings(&runs),
            ["lost", "duplicate", "crashed", "no-progress"]
        );
    }
}
