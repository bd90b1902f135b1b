//! Accumulates the results of a hunt's runs, and decides from them which later runs and
//! confirmations are worthwhile.
//!
//! The first execution (*trial*) of a run has short waits. A *confirmation* repeats a failing run
//! with longer waits, in case its nodes were only slow.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use swelkie_checkers::{Class, Validity};
use swelkie_spec::RunSpec;
use swelkie_store::RunError;

use super::budget::confirmation_allowance;
use super::groups::{self, FailureGroup, Occurrence, RunId};
use super::reruns::as_judged;
use super::worker::JudgedRun;
use crate::coverage::Coverage;
use crate::swarm::{Draw, Stage};

/// The results of the runs so far, which are added in start order.
#[derive(Default)]
pub(super) struct Tally {
    pub coverage: Coverage,
    /// The number of runs of a [`Stage::Single`].
    pub single_runs: u64,
    pub groups: Vec<FailureGroup>,
    /// The keys of the failures whose confirmation was skipped or cut short, each with its last run.
    pub unconfirmed: BTreeMap<String, RunSpec>,
    /// The first run that has no verdict, although an assertion of a node failed in it.
    pub undecided_assertion: Option<RunSpec>,
    /// The error that has ended the search, if any.
    pub error: Option<RunError>,
    /// The keys of the failures that have had a confirmation, whatever its result.
    attempted: BTreeSet<String>,
    /// The number of events in all runs.
    events: u64,
    /// The number of those events that confirmations have used.
    confirmation_events: u64,
}

impl Tally {
    /// Returns `true` if `draw` has an optional fault that the search avoids because of an earlier
    /// failure. An *optional fault* is one that a correct node need not tolerate, such as a
    /// duplicated message.
    pub(super) fn avoids(&self, draw: &Draw) -> bool {
        let groups = self.groups.iter();
        let mut avoided = groups.filter_map(|group| group.failure.avoided_fault());
        avoided.any(|fault| fault.is_in(draw))
    }

    /// Returns `true` if the `first` trial of a run is worth a confirmation.
    ///
    /// A failure that an earlier run has confirmed is not confirmed again. Other failures are
    /// confirmed as long as the hunt's allowance of events for confirmations lasts, which is always
    /// enough for the first one. Stalls are frequent and expensive, and could use up the allowance
    /// before a loss of data is seen. Any cause other than a stall therefore gets its first
    /// confirmation regardless of the allowance.
    pub(super) fn should_confirm(&self, first: &JudgedRun, draw: &Draw) -> bool {
        let is_affordable =
            self.confirmation_events <= confirmation_allowance(&draw.spec, self.events);
        let mut classes = first.report.anomalies.iter().map(|anomaly| anomaly.class);
        let is_stall = classes.all(|class| class.is_liveness() && class != Class::Convergence);

        first.needs_confirmation
            && first.unconfirmed.keys().any(|key| {
                let is_exempt = !is_stall && !self.attempted.contains(key);
                self.group_of(key, draw).is_none() && (is_affordable || is_exempt)
            })
    }

    /// Returns `true` if each failure of a `first` trial has had a confirmation in an earlier run.
    pub(super) fn has_attempted(&self, first: &JudgedRun) -> bool {
        first
            .unconfirmed
            .keys()
            .all(|key| self.attempted.contains(key))
    }

    /// Returns the index of the group that explains a failure with this `key` in the run of `draw`.
    fn group_of(&self, key: &str, draw: &Draw) -> Option<usize> {
        self.groups.iter().position(|group| {
            let failure = &group.failure;
            failure.key == key && failure.optional_fault.is_none_or(|fault| fault.is_in(draw))
        })
    }

    /// Records the cost of getting from the `first` trial of a run to its `confirmation`.
    pub(super) fn charge(&mut self, first: &JudgedRun, confirmation: &JudgedRun) {
        self.attempted.extend(first.unconfirmed.keys().cloned());
        self.confirmation_events += confirmation.events - first.events;
    }

    /// Adds a run that has ended when the search had lasted for `elapsed`.
    pub(super) fn add(
        &mut self,
        id: RunId,
        stage: Stage,
        draw: &Draw,
        run: &JudgedRun,
        elapsed: Duration,
    ) {
        self.events += run.events;
        if run.report.exit_status.is_interrupted() {
            self.unconfirmed.extend(run.unconfirmed.clone());
            return;
        }
        self.coverage.merge(&Coverage::of(&run.report));
        self.single_runs += u64::from(matches!(stage, Stage::Single(_)));

        let mut assertions = run.report.assertions.iter();
        if run.report.validity == Validity::Unknown
            && assertions.any(|each| each.kind.is_invariant() && each.failed > 0)
        {
            self.undecided_assertion
                .get_or_insert_with(|| as_judged(draw.spec.clone(), &run.report));
        }

        for (key, spec) in &run.unconfirmed {
            if let Some(index) = self.group_of(key, draw) {
                self.groups[index].runs.insert(id);
            } else {
                self.unconfirmed.insert(key.clone(), spec.clone());
            }
        }

        // A control run repeats a run without an optional fault, to see if the failures need that
        // fault. If it was canceled and the hunt already has a finding, record the failures only as
        // unconfirmed. They may be known failures that need an optional fault, and would wrongly
        // appear as new findings.
        if run.lacks_control && !self.groups.is_empty() {
            let spec = as_judged(draw.spec.clone(), &run.report);
            for failure in &run.failures {
                self.unconfirmed
                    .insert(failure.key.clone(), failure.reproducing(&spec));
            }
        } else if !run.failures.is_empty() {
            let occurrence = Occurrence {
                run: id,
                report: run.report.clone(),
                after: elapsed,
                evidence: run.evidence.clone(),
            };
            groups::record(&mut self.groups, run.failures.clone(), &occurrence);
        }
    }
}

#[cfg(test)]
mod tests {
    use swelkie_checkers::Anomaly;
    use swelkie_checkers::node_assertions::{Kind, NodeAssertion};
    use swelkie_store::report::{Report, RunInfo};

    use super::*;
    use crate::profile::Profile;
    use crate::swarm::Swarm;

    #[test]
    fn undecided_run_is_remembered_if_an_assertion_failed_in_it() {
        let swarm = Swarm {
            given: &RunSpec::builder("echo").sim(true).build(),
            profile: &Profile::default(),
            disabled: &[],
        };
        let draw = swarm.draw(Stage::FaultFree, 0);
        for (kind, is_remembered) in [(Kind::Agree, true), (Kind::Sometimes, false)] {
            let mut report = Report::in_progress(RunSpec::default(), RunInfo::default());
            report.assertions.push(NodeAssertion {
                name: "name".to_owned(),
                kind,
                passed: 0,
                failed: 1,
                evidence: Vec::new(),
            });
            let run = JudgedRun {
                report,
                failures: Vec::new(),
                unconfirmed: BTreeMap::new(),
                needs_confirmation: false,
                lacks_control: false,
                evidence: Vec::new(),
                events: 0,
            };

            let mut tally = Tally::default();
            tally.add(
                RunId { stage: 0, seed: 0 },
                Stage::FaultFree,
                &draw,
                &run,
                Duration::ZERO,
            );
            assert_eq!(tally.undecided_assertion.is_some(), is_remembered);
        }
    }

    #[test]
    fn refuted_failures_get_a_third_of_the_events_and_starve_no_loss() {
        let swarm = Swarm {
            given: &RunSpec::builder("echo").sim(true).build(),
            profile: &Profile::default(),
            disabled: &[],
        };
        let draw = swarm.draw(Stage::FaultFree, 0);
        let first_trial = |key: &str| JudgedRun {
            report: Report {
                anomalies: vec![Anomaly::new(key, "")],
                ..Report::in_progress(RunSpec::default(), RunInfo::default())
            },
            failures: Vec::new(),
            unconfirmed: BTreeMap::from([(key.to_owned(), RunSpec::default())]),
            needs_confirmation: true,
            lacks_control: false,
            evidence: Vec::new(),
            events: 10_000_000,
        };
        let stall = first_trial("no-progress");
        let refutation = JudgedRun {
            unconfirmed: BTreeMap::new(),
            events: 20 * stall.events,
            ..stall.clone()
        };

        let mut tally = Tally::default();
        for seed in 0..1000 {
            let mut run = &stall;
            if tally.should_confirm(&stall, &draw) {
                tally.charge(&stall, &refutation);
                run = &refutation;
            }
            let id = RunId { stage: 0, seed };
            tally.add(id, Stage::FaultFree, &draw, run, Duration::ZERO);
            assert!(tally.confirmation_events > 0);
            assert!(tally.should_confirm(&first_trial("lost"), &draw));
        }

        assert!((31..=35).contains(&(100 * tally.confirmation_events / tally.events)));
        assert_eq!(tally.unconfirmed, stall.unconfirmed);

        tally.confirmation_events = tally.events;
        assert!(!tally.should_confirm(&first_trial("unresponsive"), &draw));
    }
}
