//! The last phase of a hunt: shrinks one run for each cause, and stores the minimized run.
//!
//! A run is *confirmed* once it has failed with the full waits, which the search shortens. An
//! *optional fault* is one that a correct node need not tolerate, such as a duplicated message.
//!
//! The findings are shrunk one at a time, starting with the most serious, because the time may run
//! out. Lost data comes first, and is followed by other violations of safety, wrong final states,
//! crashes, and a cluster that stops answering.
//!
//! The note that a finding needs an optional fault appears only once shrinking has finished. Until
//! then, the failure may still turn out not to need the fault. The regression test leaves out the
//! optional faults without which the run still failed, so a repair does not have to survive them.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};
use swelkie_store::RunError;
use swelkie_store::paths::slug;
use swelkie_store::report::{Determinism, Report};

use super::HuntOutcome;
use super::failure::Failure;
use super::groups::{FailureGroup, RunId};
use super::optional_fault::OptionalFault;
use super::ordering::OrderExperiment;
use super::reruns::as_judged;
use crate::observer::{Event, Observer, StopWatcher};
use crate::runner::{Rules, Runner};
use crate::shrink::{
    FailingRun, Setup, Shrunk, Trials, save_regression_test, shows_cause, store_minimized,
};
use crate::swarm::{Stage, Swarm};
use crate::trial::lock;
use crate::trial::{Limit, run_parallel, run_trial};

/// The number of times that an unreliable finding is repeated, to measure how often it reproduces.
const REPETITIONS: usize = 5;

/// A cause of failure that a hunt found, with its minimized run.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Finding {
    pub(super) failure: Failure,
    pub(super) first_run: RunId,
    /// The runs with this cause.
    pub(super) runs: BTreeSet<RunId>,
    /// The name of the pattern of the first run, such as `bridge`.
    #[doc(hidden)]
    pub pattern: String,
    /// A description of the size of the first run, such as `7 faults, 5 nodes, 200 operations`.
    pub original_size: String,
    /// A description of the size of the minimized run.
    pub minimized_size: String,
    /// `false` if shrinking stopped early, so that a smaller run may exist.
    pub is_minimized: bool,
    /// `false` if there was no time to repeat the minimized run with the full wait, so that its nodes
    /// may only be slow.
    pub is_confirmed: bool,
    /// The path of a self-contained suite file that repeats the first run.
    pub regression_test: PathBuf,
    /// The report of the minimized run, with the reproduce command. The run is stored unless the
    /// harness has failed, or the run is an unconfirmed stall.
    #[serde(with = "swelkie_store::embedded")]
    pub report: Report,
    /// The time until any run showed this cause.
    pub found_after: Duration,
    /// `true` if shrinking has finished, and could not remove the [optional
    /// fault](Finding::optional_fault).
    #[doc(hidden)]
    pub needs_optional_fault: bool,
    /// `true` if repetitions of the minimized run showed that it does not fail with `--fifo`.
    pub needs_reordering: bool,
    /// The keys of related causes, which are similar or occurred in the same runs, each with a stored
    /// run that shows it. If the minimized run is not confirmed, its own cause is listed too.
    pub symptoms: BTreeMap<String, PathBuf>,
    /// How often the minimized run failed when it was repeated. `None` for a deterministic
    /// simulation, or if the repetitions could not be completed.
    #[doc(hidden)]
    pub reproduction: Option<Reproduction>,
}

impl Finding {
    /// Returns the key of the cause, such as `lost/not-retried`.
    #[must_use]
    pub fn cause(&self) -> &str {
        &self.failure.key
    }

    /// Returns `true` if the cause fails a single run only with `--strict`, as a dead thread does.
    #[must_use]
    pub fn needs_strict(&self) -> bool {
        self.failure.is_partial()
    }

    /// Returns the number of runs with this cause.
    #[must_use]
    pub fn run_count(&self) -> u64 {
        self.runs.len() as u64
    }

    /// Returns the optional fault without which the first run did not fail, if any.
    #[must_use]
    #[doc(hidden)]
    pub fn optional_fault(&self) -> Option<OptionalFault> {
        self.failure.optional_fault
    }

    /// Returns the optional fault that the search avoided after this finding, unless the user had
    /// chosen the faults.
    #[must_use]
    #[doc(hidden)]
    pub fn avoided_fault(&self) -> Option<OptionalFault> {
        self.failure.avoided_fault()
    }
}

/// The results of repeating a run that is live, or otherwise not deterministic.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reproduction {
    /// The number of repetitions that failed with the same cause.
    pub failed: usize,
    /// The number of repetitions.
    pub runs: usize,
}

/// Turns groups of failures into findings.
pub(super) struct Investigator<'a> {
    pub swarm: Swarm<'a>,
    pub stages: &'a [Stage],
    pub groups: &'a [FailureGroup],
    /// The directory for the regression tests.
    pub directory: &'a Path,
    pub runner: &'a dyn Runner,
    pub jobs: usize,
    pub observer: &'a dyn Observer,
}

impl Investigator<'_> {
    /// Shrinks the group at `index` within the `limit`, stores the minimized run, and adds the
    /// finding to `hunt` unless the group turns out to repeat another one.
    ///
    /// Returns an error only if the regression test cannot be made or saved. Other errors are
    /// recorded in `hunt`.
    #[expect(clippy::disallowed_methods, reason = "budgets are wall time")]
    pub(super) fn investigate(
        &self,
        index: usize,
        limit: Limit,
        hunt: &mut HuntOutcome,
    ) -> Result<(), RunError> {
        let start = Instant::now();
        let remaining = || limit.max.saturating_sub(start.elapsed());
        let group = &self.groups[index];
        let cause = &group.failure.key;
        if self.observer.stop().is_none() && !limit.max.is_zero() {
            let report = &group.report;
            self.observer
                .on_event(Event::Investigating { cause, report });
        }

        // The number keeps the names distinct, because several groups can have the same cause.
        let file_name = format!("{}-{}.toml", index + 1, slug(cause));
        let path = self.directory.join(file_name);
        let (shrunk, error) = self.shrink(group, limit)?;
        if let Some(error) = error {
            hunt.record_error(&error);
        }

        // If shrinking has removed the optional fault, the failure does not need it. The group is then
        // the same bug as a group with this cause and no optional fault.
        let blamed = group.failure.optional_fault;
        let has_optional_fault =
            blamed.is_some_and(|fault| shrunk.minimized.without(fault).is_some());
        let is_fault_unneeded = blamed.is_some() && !has_optional_fault;
        if is_fault_unneeded && self.is_named_without_optional_fault(group) {
            return Ok(());
        }

        let regression_test = self
            .save_test(&group.failure, &shrunk.original, &path)
            .map_err(RunError::Store)?;
        let (report, symptoms) = self.store(group, &shrunk).unwrap_or_else(|error| {
            hunt.record_error(&error);
            (self.unstored_report(&shrunk), BTreeMap::new())
        });

        let rules = Rules {
            // If the failing run hit the limit on events, apply the same limit to its repetitions,
            // which might otherwise never end.
            max_events: shrunk.minimized.report.run.events.exceeded_limit,
            ends_at_violation: group.failure.is_proved_unsafe(),
            ..Rules::default()
        };
        let reproduction = self
            .repeat(&shrunk, rules, remaining())
            .unwrap_or_else(|error| {
                hunt.record_error(&error);
                None
            });

        // Spend little time on the test for reordering. It only adds a note to the finding, and
        // shrinking the next group matters more.
        let time = remaining().min(limit.min / 4);
        let needs_reordering = self
            .needs_reordering(&group.failure, &shrunk, rules, time)
            .unwrap_or_else(|error| {
                hunt.record_error(&error);
                false
            });

        let RunId { stage, seed } = group.first_run;
        hunt.findings.push(Finding {
            failure: group.failure.clone(),
            first_run: group.first_run,
            runs: group.runs.clone(),
            pattern: self.swarm.draw(self.stages[stage], seed).pattern.to_owned(),
            original_size: shrunk.original.to_string(),
            minimized_size: shrunk.minimized.to_string(),
            is_minimized: shrunk.is_complete,
            is_confirmed: shrunk.is_confirmed,
            regression_test,
            report,
            found_after: group.found_after,
            needs_optional_fault: has_optional_fault && shrunk.is_complete,
            needs_reordering,
            symptoms,
            reproduction,
        });
        Ok(())
    }

    /// Saves the `original` run of a `failure` as a regression test, without the optional faults that
    /// the failure does not need. A repaired node may not survive those. Returns the test's path.
    fn save_test(
        &self,
        failure: &Failure,
        original: &FailingRun,
        path: &Path,
    ) -> io::Result<PathBuf> {
        let mut run = failure.control.as_deref().unwrap_or(original).clone();
        run.setup.spec = failure.reproducing(&run.setup.spec);

        // Use the recovery time with which the failure was confirmed. A repaired node may be too slow
        // for the short one of the search.
        let recovery = &mut run.setup.spec.recovery;
        *recovery = failure.outlasted_recovery.max(*recovery);

        let project = std::env::current_dir()?;
        save_regression_test(&run, &failure.key, path, &project, self.runner)
    }

    /// Stores the minimized run, and further runs for the symptoms that it does not show. Returns its
    /// report, and the [`Finding::symptoms`].
    fn store(
        &self,
        group: &FailureGroup,
        shrunk: &Shrunk,
    ) -> Result<(Report, BTreeMap<String, PathBuf>), RunError> {
        let mut symptoms: Vec<&FailureGroup> = group.symptoms.iter().collect();
        symptoms.retain(|symptom| symptom.failure.key != group.failure.key);

        // The minimized run serves as the example of a symptom only if it is confirmed.
        let minimized = shrunk.minimized.evidence.as_deref();
        let confirmed = minimized.filter(|_| shrunk.is_confirmed);
        if confirmed.is_none() {
            symptoms.insert(0, group);
        }

        let mut stored: Vec<Report> = Vec::new();
        for symptom in &symptoms {
            let mut known = stored.iter().chain(confirmed.map(|trial| &trial.report));
            if !known.any(|report| shows_cause(report, &symptom.failure.key)) {
                stored.extend(symptom.store(self.runner)?);
            }
        }

        // Store the minimized run last, because other commands select the latest run by default.
        let report = match minimized {
            Some(evidence) => {
                let spec = group.failure.reproducing(&evidence.spec);
                store_minimized(evidence, &spec, self.runner)?
            }
            None => self.unstored_report(shrunk),
        };
        if confirmed.is_some() {
            stored.insert(0, report.clone());
        }

        let directories = symptoms.iter().filter_map(|symptom| {
            let key = &symptom.failure.key;
            let run = stored.iter().find(|report| shows_cause(report, key))?;
            Some((key.clone(), run.run.directory.clone()?))
        });
        Ok((report, directories.collect()))
    }

    /// Returns the report of the minimized run when its files are not stored. If not even its inputs
    /// can be stored, the report has no command that reproduces it.
    fn unstored_report(&self, shrunk: &Shrunk) -> Report {
        let mut report = shrunk.minimized.report.clone();
        report.run.command = shrunk.save_command(self.runner).unwrap_or_default();
        report.run.directory = None;
        report
    }

    fn shrink(
        &self,
        group: &FailureGroup,
        limit: Limit,
    ) -> Result<(Shrunk, Option<RunError>), RunError> {
        let run = group.first_run;
        let drawn = self.swarm.draw(self.stages[run.stage], run.seed).spec;
        let spec = group.failure.reproducing(&as_judged(drawn, &group.report));

        let original = FailingRun {
            setup: Setup::plan(&spec, self.runner)?,
            report: group.report.clone(),
            evidence: group.evidence.clone(),
        };
        let mut trials = Trials::new(
            &group.failure.key,
            self.runner,
            self.jobs,
            limit,
            self.observer,
        );
        trials.long_recovery = group.failure.outlasted_recovery;
        Ok(Shrunk::find(original, trials))
    }

    /// Tests whether a minimized run needs reordering, for at most this `time`.
    #[expect(clippy::disallowed_methods, reason = "budgets are wall time")]
    fn needs_reordering(
        &self,
        failure: &Failure,
        shrunk: &Shrunk,
        rules: Rules,
        time: Duration,
    ) -> Result<bool, RunError> {
        let start = Instant::now();
        let is_over = || self.observer.stop().is_some() || start.elapsed() >= time;
        if is_over() {
            return Ok(false);
        }
        let mut watcher = StopWatcher(|| is_over().then_some(libc::SIGTERM));

        let experiment = OrderExperiment {
            failure,
            failing: &shrunk.minimized,
            original: &shrunk.original,
            rules,
            runner: self.runner,
            watcher: &mut watcher,
        };
        experiment.needs_reordering()
    }

    /// Returns `true` if the groups without an optional fault name every cause that `group` names.
    fn is_named_without_optional_fault(&self, group: &FailureGroup) -> bool {
        let named: BTreeSet<&String> = self
            .groups
            .iter()
            .filter(|other| other.failure.optional_fault.is_none())
            .flat_map(FailureGroup::keys)
            .collect();
        group.keys().all(|key| named.contains(key))
    }

    /// Repeats a minimized run, and counts how often it fails. Returns `None` for a deterministic
    /// simulation, or if the repetitions are cut short. `time` limits only simulated repetitions.
    #[expect(clippy::disallowed_methods, reason = "budgets are wall time")]
    fn repeat(
        &self,
        shrunk: &Shrunk,
        rules: Rules,
        time: Duration,
    ) -> Result<Option<Reproduction>, RunError> {
        let is_simulated = shrunk.spec.sim();
        let mut programs = shrunk.minimized.report.run.virtual_time.iter();
        if is_simulated && programs.all(|each| each.determinism != Determinism::BestEffort) {
            return Ok(None);
        }

        let start = Instant::now();
        let is_over =
            || self.observer.stop().is_some() || (is_simulated && start.elapsed() >= time);
        let results = Mutex::new(Vec::new());
        run_parallel(self.jobs, &|index| {
            if index >= REPETITIONS || is_over() {
                return false;
            }
            let mut watcher = StopWatcher(|| is_over().then_some(libc::SIGTERM));
            let result = run_trial(&shrunk.spec, rules, self.runner, &mut watcher);
            lock(&results).push(result);
            true
        });

        let reports = lock(&results).drain(..).collect::<Result<Vec<_>, _>>()?;
        let failed = reports
            .iter()
            .filter(|report| shows_cause(report, &shrunk.cause));
        Ok((!is_over()).then(|| Reproduction {
            failed: failed.count(),
            runs: REPETITIONS,
        }))
    }
}
