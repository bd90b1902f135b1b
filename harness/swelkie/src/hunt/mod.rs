//! Searches for failures across seeds and configurations, and groups them by cause.
//!
//! A hunt is a suite with one test per stage: a few simple runs, and then one run per seed until
//! the time budget is exhausted. The caller supplies the [`Scenario`] of each run, usually based on
//! the [`Profile`] of the node.

mod profile;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use swelkie_checkers::coverage::NEVER_SUCCEEDED;
use swelkie_checkers::node_assertions::Kind;
use swelkie_checkers::transactions::{LOST_APPEND, PARTIAL_COMMIT};
use swelkie_network::faults::FaultKind;
use swelkie_protocol::Time;
use swelkie_report::warnings::Warnings;
use swelkie_store::report::Report;

use crate::options::Options;
use crate::run::{RunError, Watcher};
use crate::shrink::{FailingRun, Setup, cause_keys, run_trial};
use crate::suite::{Executor, lock};

pub(crate) use profile::MAX_LIVE_RECOVERY;
pub use profile::Profile;

/// The position of a run in a hunt. Runs are ordered by stage, then by seed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct RunId {
    /// The index of the stage.
    pub stage: usize,
    /// The seed.
    pub seed: u64,
}

/// The inputs of one run.
pub struct Scenario {
    /// The options, including the seed and the faults.
    pub options: Options,
    /// The enabled kinds of fault, other than those that the user asked for.
    pub optional_kinds: Vec<FaultKind>,
}

/// A fault that a node may not be designed to tolerate.
///
/// Failures that need such a fault are one finding, after which the hunt avoids that fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Hazard {
    /// A crash of a node that does not use its data directory.
    DisklessCrash,
    /// A duplicated message, which Maelstrom never produces.
    Duplication,
}

impl Hazard {
    /// Returns the kinds of fault that expose a node to the hazard.
    #[must_use]
    pub fn kinds(self) -> &'static [FaultKind] {
        use FaultKind::{Duplicate, Kill, Power, Restart, Stop};
        match self {
            Hazard::DisklessCrash => &[Kill, Stop, Restart, Power],
            Hazard::Duplication => &[Duplicate],
        }
    }
}

/// A cause of failure, and the first run that showed it.
#[derive(Clone, Debug)]
pub struct Finding {
    /// The key of the cause, such as `lost/lost-on-restart`.
    pub reason: String,
    /// The first run with this cause.
    pub run: RunId,
    /// The report of that run.
    pub report: Report,
    /// The time until any run showed this cause.
    pub time: Duration,
    /// The number of runs with this cause.
    pub runs: u64,
    /// The hazard without which the run does not fail, if any.
    pub hazard: Option<Hazard>,
    /// The keys of the findings that were merged into this one.
    pub symptoms: BTreeSet<String>,
    /// The [families](family) of all causes that appeared in the runs of this finding.
    companions: BTreeSet<String>,
}

/// The findings and statistics of a hunt.
#[derive(Clone, Debug, Default)]
pub struct Hunt {
    /// The number of completed runs.
    pub runs: u64,
    /// The number of completed runs that injected a fault.
    pub runs_with_faults: u64,
    /// The number of runs that were neither valid nor a finding, and the headline of the first.
    pub undecided: Option<(u64, String)>,
    /// The total length of all runs, in virtual time unless they were live.
    pub run_time: Duration,
    /// The number of faults that had an effect, by kind.
    pub faults: BTreeMap<String, u64>,
    /// Each `sometimes` assertion, and whether it was true in any run.
    pub sometimes: BTreeMap<String, bool>,
    /// `true` if the nodes reported any assertion.
    pub has_assertions: bool,
    /// The warnings of all runs.
    pub warnings: Warnings,
    /// The findings, ordered by their first runs.
    pub findings: Vec<Finding>,
}

/// The [`Executor`] of a hunt. It discards the files of each run and collects the findings.
pub struct Hunter<'a> {
    start: Instant,
    budget: Duration,
    /// The hazards that apply to the node.
    hazards: Vec<Hazard>,
    scenario: &'a (dyn Fn(RunId) -> Scenario + Sync),
    on_run: &'a (dyn Fn(&Hunt, &[Finding]) + Sync),
    hunt: Mutex<Hunt>,
    /// `true` if a run could not be started, which ends the hunt.
    has_error: AtomicBool,
}

impl<'a> Hunter<'a> {
    /// Starts the clock of a hunt. After the first finding, the last third of `budget` is reserved
    /// for shrinking.
    ///
    /// `scenario` returns the inputs of a run. `on_run` is called after each run, with the findings
    /// that the run added.
    #[must_use]
    #[expect(clippy::disallowed_methods, reason = "budgets are wall time")]
    pub fn new(
        budget: Duration,
        profile: &Profile,
        scenario: &'a (dyn Fn(RunId) -> Scenario + Sync),
        on_run: &'a (dyn Fn(&Hunt, &[Finding]) + Sync),
    ) -> Hunter<'a> {
        let crash = profile.is_diskless.then_some(Hazard::DisklessCrash);
        Hunter {
            start: Instant::now(),
            budget,
            hazards: crash.into_iter().chain([Hazard::Duplication]).collect(),
            scenario,
            on_run,
            hunt: Mutex::default(),
            has_error: AtomicBool::new(false),
        }
    }

    /// Returns the findings and statistics.
    #[must_use]
    pub fn finish(self) -> Hunt {
        let mut hunt = self
            .hunt
            .into_inner()
            .unwrap_or_else(PoisonError::into_inner);
        hunt.merge_symptoms();
        hunt
    }

    /// Executes a run. If it fails, also returns the hazard without which it does not fail.
    fn run(
        &self,
        run: RunId,
        watcher: &mut dyn Watcher,
    ) -> Result<(Report, Option<Hazard>), RunError> {
        let options = (self.scenario)(run).options;
        let report = run_trial(options.clone(), None, watcher)?;
        if report.exit_status != 1 {
            return Ok((report, None));
        }
        let setup = Setup::from_plan(&options.plan()?);
        let failing = FailingRun { setup, report };
        for &hazard in &self.hazards {
            if let Some(setup) = failing.without(hazard.kinds()) {
                let schedule = setup.schedule("");
                let control = run_trial(setup.options, Some(&schedule), watcher)?;
                match control.exit_status {
                    0 | 2 => return Ok((failing.report, Some(hazard))),
                    // An unclassified failure would probably repeat an existing finding.
                    130 | 143 if !lock(&self.hunt).findings.is_empty() => {
                        return Ok((control, None));
                    }
                    _ => {}
                }
            }
        }
        Ok((failing.report, None))
    }
}

impl Executor for Hunter<'_> {
    fn execute(
        &self,
        stage: usize,
        options: Options,
        watcher: &mut dyn Watcher,
    ) -> Result<Report, RunError> {
        let seed = options.seed.0;
        let run = RunId { stage, seed };
        let (report, hazard) = (self.run(run, watcher))
            .inspect_err(|_| self.has_error.store(true, Ordering::Relaxed))?;
        let is_interrupted = matches!(report.exit_status, 130 | 143);
        if !is_interrupted {
            let mut hunt = lock(&self.hunt);
            let known_count = hunt.findings.len();
            hunt.record_coverage(&report);
            hunt.record_verdict(run, &report, hazard, self.start.elapsed());
            (self.on_run)(&hunt, &hunt.findings[known_count..]);
        }
        Ok(report)
    }

    /// Omits the runs with a hazard that already has a finding. Omitting runs, instead of changing
    /// their faults, keeps the meaning of a seed independent of the order of runs.
    fn omits(&self, stage: usize, seed: u64) -> bool {
        let kinds = (self.scenario)(RunId { stage, seed }).optional_kinds;
        let hunt = lock(&self.hunt);
        let hazards = hunt.findings.iter().filter_map(|finding| finding.hazard);
        hazards
            .flat_map(Hazard::kinds)
            .any(|kind| kinds.contains(kind))
    }

    fn overlaps_live_runs(&self) -> bool {
        true
    }

    fn is_finished(&self) -> bool {
        let hunt = lock(&self.hunt);
        let thirds = if hunt.findings.is_empty() { 3 } else { 2 };
        // At least one run completes, however small the budget is.
        let is_expired = hunt.runs > 0 && self.start.elapsed() >= self.budget / 3 * thirds;
        is_expired || self.has_error.load(Ordering::Relaxed)
    }
}

impl Hunt {
    fn record_coverage(&mut self, report: &Report) {
        self.runs += 1;
        self.runs_with_faults += u64::from(!report.faults.is_empty());
        self.run_time += report.milestones.end - Time::ZERO;
        self.warnings.merge(&Warnings::from_report(report));
        for fault in report.faults.iter().filter(|fault| fault.affected > 0) {
            *self
                .faults
                .entry(fault.scope.action.to_string())
                .or_default() += 1;
        }
        self.has_assertions |= !report.assertions.is_empty();
        for assertion in &report.assertions {
            if assertion.kind == Kind::Sometimes {
                let was_true = self.sometimes.entry(assertion.name.clone()).or_default();
                *was_true |= assertion.is_covered() == Some(true);
            }
        }
    }

    fn record_verdict(
        &mut self,
        run: RunId,
        report: &Report,
        hazard: Option<Hazard>,
        time: Duration,
    ) {
        // The first cause represents the run. `never-succeeded` comes last, because it may be a
        // side effect of the faults in a run that is invalid for another reason.
        let Some(reason) = cause_keys(report).min_by_key(|reason| *reason == NEVER_SUCCEEDED)
        else {
            if report.exit_status != 0 {
                let first = || (0, report.headline.clone());
                self.undecided.get_or_insert_with(first).0 += 1;
            }
            return;
        };
        // Each failed assertion is a finding, or one that always fails would hide the later ones.
        let assertions = report
            .causes
            .iter()
            .filter(|cause| cause.is_node_assertion());
        let others = assertions
            .map(|cause| &*cause.key)
            .filter(|key| *key != reason);
        let others = others.filter(|_| hazard.is_none());
        for reason in [reason].into_iter().chain(others) {
            let is_same = |finding: &Finding| {
                finding.hazard == hazard && (hazard.is_some() || finding.reason == reason)
            };
            let index = self.findings.iter().position(is_same).unwrap_or_else(|| {
                self.findings.push(Finding {
                    reason: reason.to_owned(),
                    report: report.clone(),
                    run,
                    time,
                    runs: 0,
                    hazard,
                    symptoms: BTreeSet::new(),
                    companions: BTreeSet::new(),
                });
                self.findings.len() - 1
            });
            let finding = &mut self.findings[index];
            finding.runs += 1;
            (finding.companions).extend(cause_keys(report).map(|key| family(key).to_owned()));
            // Completion order depends on scheduling, so report the earliest run by id.
            if run < finding.run {
                (finding.run, finding.report) = (run, report.clone());
                reason.clone_into(&mut finding.reason);
            }
        }
    }

    /// Merges each finding that has no proved cause into a finding with which it shared a run, or
    /// that explains the same anomaly. For example, one lost update shows as many different cycles
    /// of transactions.
    fn merge_symptoms(&mut self) {
        let findings = &mut self.findings;
        findings.sort_by_key(|finding| {
            (
                finding.hazard.is_some(),
                !finding.is_explained(),
                finding.run,
            )
        });
        let mergeable = |findings: &[Finding]| {
            let mut pairs = (0..findings.len()).flat_map(|to| (0..to).map(move |from| (from, to)));
            pairs.find(|&(cause, symptom)| findings[symptom].is_symptom_of(&findings[cause]))
        };
        while let Some((cause, symptom)) = mergeable(findings) {
            let symptom = findings.remove(symptom);
            let cause = &mut findings[cause];
            cause.runs += symptom.runs;
            cause.time = cause.time.min(symptom.time);
            cause.companions.extend(symptom.companions);
            cause.symptoms.extend(symptom.symptoms);
            cause.symptoms.insert(symptom.reason);
            cause.symptoms.remove(&cause.reason);
        }
        findings.sort_by_key(|finding| finding.run);
    }
}

/// Returns one name for the anomalies that rarely tell two bugs apart: Adya's phenomena (`G0`,
/// `G1c`, `G-single`, …), and the violations of linearizability. Any other `key` is its own family.
fn family(key: &str) -> &str {
    match key.get(..2) {
        Some("G0" | "G1" | "G2" | "G-") => "G",
        _ if [LOST_APPEND, PARTIAL_COMMIT].contains(&key) => "G",
        _ if key == "wrongly-rejected" => "not-linearizable",
        _ => key,
    }
}

impl Finding {
    /// Returns `true` if the cause was proved, and is not only a kind of anomaly.
    fn is_explained(&self) -> bool {
        let mut causes = self.report.causes.iter();
        causes.any(|cause| {
            cause.key == self.reason && (!cause.text.is_empty() || cause.is_node_assertion())
        })
    }

    fn is_symptom_of(&self, other: &Finding) -> bool {
        // Removing duplicates changes the course of a run, which can hide any rare failure. If the
        // same failure also occurred without duplicates, they were probably a coincidence.
        if (self.hazard, other.hazard) == (Some(Hazard::Duplication), None) {
            return family(&self.reason) == family(&other.reason);
        }
        !self.is_explained()
            && self.hazard == other.hazard
            && (!self.companions.is_disjoint(&other.companions)
                || other.reason.split('/').next() == Some(&*self.reason))
    }
}
