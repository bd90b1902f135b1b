//! Searches for failures across seeds and configurations, and groups them by cause.
//!
//! A hunt is a suite with one test per stage: a few simple runs, and then one run per seed until
//! the time budget is exhausted. The caller supplies the [`Scenario`] of each run, usually based on
//! the [`Profile`] of the node.

mod failure;
mod profile;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use swelkie_checkers::node_assertions::Kind;
use swelkie_faults::FaultKind;
use swelkie_protocol::Time;
use swelkie_report::warnings::Warnings;
use swelkie_store::ExitStatus;
use swelkie_store::report::Report;

use crate::options::Options;
use crate::run::{RunError, Watcher};
use crate::shrink::{FailingRun, Setup, run_trial};
use crate::suite::{Executor, lock};

use failure::Failure;
pub use profile::MAX_LIVE_RECOVERY;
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
/// After a finding that needs such a fault, the hunt avoids that fault.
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
    /// The runs with this cause.
    pub runs: BTreeSet<RunId>,
    /// The hazard without which the run does not fail, if any.
    pub hazard: Option<Hazard>,
    /// The keys of the findings that were merged into this one.
    pub symptoms: BTreeSet<String>,
    /// The failure in the first run.
    failure: Failure,
}

/// The findings and statistics of a hunt.
#[derive(Clone, Debug, Default)]
pub struct Hunt {
    /// The number of completed runs.
    pub runs: u64,
    /// The number of completed runs that injected a fault, or that were undecided before they could.
    pub runs_with_faults: u64,
    /// The number of runs with faults that were neither valid nor a finding.
    pub undecided_with_faults: u64,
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

    /// Executes a run. Returns its report and its failures.
    ///
    /// A failing run is repeated without each hazard, to find the failures that need the hazard.
    fn run(
        &self,
        run: RunId,
        watcher: &mut dyn Watcher,
    ) -> Result<(Report, Vec<Failure>), RunError> {
        let options = (self.scenario)(run).options;
        let report = run_trial(options.clone(), None, watcher)?;
        let mut failures = Failure::reportable(&report);
        if failures.is_empty() {
            return Ok((report, failures));
        }

        let setup = Setup::from_plan(&options.plan()?);
        let failing = FailingRun { setup, report };
        for &hazard in &self.hazards {
            if failures.iter().all(|failure| failure.hazard.is_some()) {
                break;
            }
            let Some(setup) = failing.without(hazard.kinds()) else {
                continue;
            };
            let schedule = setup.schedule("");
            let control = run_trial(setup.options, Some(&schedule), watcher)?;
            match control.exit_status {
                ExitStatus::Success | ExitStatus::Failure | ExitStatus::Inconclusive => {
                    for failure in &mut failures {
                        if !failure.occurs_in(&control) {
                            failure.hazard.get_or_insert(hazard);
                        }
                    }
                }
                // An unclassified failure would probably repeat an existing finding.
                ExitStatus::Interrupted { .. } if !lock(&self.hunt).findings.is_empty() => {
                    return Ok((control, Vec::new()));
                }
                _ => {}
            }
        }
        Ok((failing.report, failures))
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
        let (report, failures) = (self.run(run, watcher))
            .inspect_err(|_| self.has_error.store(true, Ordering::Relaxed))?;
        let is_interrupted = report.exit_status.is_interrupted();
        if !is_interrupted {
            let mut hunt = lock(&self.hunt);
            let known_count = hunt.findings.len();
            hunt.record_coverage(&report);
            hunt.record_verdict(run, &report, failures, self.start.elapsed());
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
    /// Returns `true` if too few runs had a verdict for the absence of findings to mean much.
    ///
    /// At least half of the runs with faults need one or, if there are none, half of all runs.
    #[must_use]
    pub fn is_mostly_undecided(&self) -> bool {
        if self.runs_with_faults > 0 {
            return 2 * self.undecided_with_faults > self.runs_with_faults;
        }
        let undecided = self.undecided.as_ref().map_or(0, |(runs, _)| *runs);
        2 * undecided > self.runs
    }

    fn record_coverage(&mut self, report: &Report) {
        self.runs += 1;
        let has_started_fault = report.faults.iter().any(|fault| fault.start.is_some());
        if is_undecided(report) && !report.faults.is_empty() {
            self.runs_with_faults += 1;
            self.undecided_with_faults += 1;
        } else if has_started_fault {
            self.runs_with_faults += 1;
        }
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
        failures: Vec<Failure>,
        time: Duration,
    ) {
        if is_undecided(report) {
            let first = || (0, report.headline.clone());
            self.undecided.get_or_insert_with(first).0 += 1;
        }

        for failure in failures {
            let mut findings = self.findings.iter_mut();
            let Some(finding) = findings.find(|known| known.failure.is_same_finding(&failure))
            else {
                self.findings.push(Finding::new(failure, run, report, time));
                continue;
            };
            finding.runs.insert(run);
            // Completion order depends on scheduling, so report the earliest run by id.
            if run < finding.run {
                *finding = Finding {
                    runs: std::mem::take(&mut finding.runs),
                    ..Finding::new(failure, run, report, finding.time)
                };
            }
        }
    }

    /// Merges each finding into the finding of which it is a [symptom](Failure::is_symptom_of).
    fn merge_symptoms(&mut self) {
        let mut findings = std::mem::take(&mut self.findings);
        // The best description of a bug comes first, so that it absorbs the others.
        findings.sort_by_key(|finding| {
            (
                finding.hazard.is_some(),
                !finding.failure.is_explained,
                finding.run,
                finding.failure.rank,
            )
        });

        for finding in findings {
            let mut kept = self.findings.iter_mut();
            match kept.find(|cause| finding.failure.is_symptom_of(&cause.failure)) {
                Some(cause) => cause.absorb(finding),
                None => self.findings.push(finding),
            }
        }
        self.findings
            .sort_by_key(|finding| (finding.run, finding.failure.rank));
    }
}

/// Returns `true` if a completed run is neither valid nor invalid.
fn is_undecided(report: &Report) -> bool {
    !matches!(
        report.exit_status,
        ExitStatus::Success | ExitStatus::Failure
    )
}

impl Finding {
    fn new(failure: Failure, run: RunId, report: &Report, time: Duration) -> Finding {
        Finding {
            reason: failure.key.clone(),
            run,
            report: report.clone(),
            time,
            runs: BTreeSet::from([run]),
            hazard: failure.hazard,
            symptoms: BTreeSet::new(),
            failure,
        }
    }

    fn absorb(&mut self, symptom: Finding) {
        self.runs.extend(symptom.runs);
        self.time = self.time.min(symptom.time);
        if symptom.reason != self.reason {
            self.symptoms.insert(symptom.reason);
        }
    }
}
