//! The figures of a run that a baseline records, and by which two sets of runs are compared.

use std::collections::{BTreeMap, BTreeSet};

use itertools::Itertools as _;
use serde::{Deserialize, Serialize};
use swelkie_checkers::catalog::{MEDIAN, Source, describe};
use swelkie_checkers::set::ACKNOWLEDGED_LOST;
use swelkie_checkers::{AnomalyKind, Metric, Metrics, Validity};
use swelkie_lab::interval::Proportion;
use swelkie_spec::RunSpec;
use swelkie_store::report::{RangeCause, Report};
use swelkie_store::{BYTES_PER_OPERATION, MESSAGES_PER_OPERATION};

use super::baseline::relative_limits;
use super::run_result::count_anomalies;
use super::worst::tracked_metrics;
use super::{FaultActivity, RunResult, RunSummary};

/// The name of the metric for the share of operations that succeeded.
pub(super) const AVAILABILITY: &str = "availability";

/// The names of the metrics for the total traffic between nodes.
pub(super) const MESSAGES: &str = "net.servers.msgs";
pub(super) const BYTES: &str = "net.servers.bytes";

/// The names of the metrics that count the operations, by their outcome.
const OPERATIONS: [&str; 3] = ["ops.ok", "ops.fail", "ops.info"];

/// The last parts of the names of the metrics that count a workload's values.
const ATTEMPTED: &str = "attempt-count";
const ACKNOWLEDGED: &str = "acknowledged-count";

/// The number of operations below which the figures of a run vary a lot.
const FEW_OPERATIONS: u64 = 100;

/// What a comparison knows about one run. The fields are named as in the JSON of a suite.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct RunFigures {
    pub(super) seed: u64,
    pub(super) repetition: u32,
    /// The verdict, or `None` if the run did not complete.
    pub(super) validity: Option<Validity>,
    #[serde(default)]
    pub(super) anomalies: BTreeMap<String, u64>,
    /// The measured values.
    #[serde(default)]
    pub(super) figures: Metrics,
    /// See [`Report::metrics_version`].
    #[serde(default)]
    metrics_version: u32,
    /// See [`Report::range_causes`].
    #[serde(default)]
    pub(super) range_causes: BTreeSet<RangeCause>,
    /// See [`Report::still_sending`].
    #[serde(default)]
    pub(super) still_sending: bool,
    /// `true` if the run had faults or few operations. A baseline's run had the same conditions as
    /// the run that it is compared with, so this is not recorded.
    #[serde(skip)]
    pub(super) is_noisy: bool,
    /// The number of values that count as lost although the nodes did not acknowledge them.
    #[serde(skip)]
    pub(super) refused_values: u64,
}

impl RunFigures {
    /// Returns the figures of `run`, if it completed.
    pub(super) fn of_run(run: &RunResult) -> Option<RunFigures> {
        let summary = run.summary()?;
        Some(RunFigures::of_summary(run.seed, run.repetition, summary))
    }

    pub(super) fn of_summary(seed: u64, repetition: u32, summary: &RunSummary) -> RunFigures {
        RunFigures {
            seed,
            repetition,
            validity: Some(summary.validity),
            anomalies: summary.anomalies.clone(),
            figures: summary.figures.clone(),
            metrics_version: summary.metrics_version,
            range_causes: summary.range_causes.clone(),
            still_sending: summary.still_sending,
            is_noisy: summary.faults == FaultActivity::Fired
                || summary.operations.total < FEW_OPERATIONS,
            refused_values: 0,
        }
    }

    /// Returns all figures of a single run.
    pub(super) fn of_report(report: &Report) -> RunFigures {
        RunFigures {
            seed: report.spec.seed().0,
            repetition: 1,
            validity: Some(report.validity),
            anomalies: count_anomalies(report),
            figures: full_length_metrics(report).cloned().unwrap_or_default(),
            metrics_version: report.metrics_version,
            range_causes: report.range_causes.clone(),
            still_sending: report.still_sending,
            is_noisy: false,
            refused_values: 0,
        }
    }

    /// Removes the figures of a stored run whose meaning has changed since the run was measured.
    pub(super) fn remove_outdated(&mut self) {
        let figures = &mut self.figures.0;
        figures.retain(|name, _| describe(name).since <= self.metrics_version);
    }

    /// Returns `true` if the run comes from a release whose only latency was the stable latency.
    pub(super) fn has_only_stable_latency(&self) -> bool {
        self.metrics_version < 2
    }

    /// Looks up a run among `runs`, which must be sorted by seed and repetition.
    pub(super) fn find(runs: &[RunFigures], seed: u64, repetition: u32) -> Option<&RunFigures> {
        Some(&runs[RunFigures::position(runs, seed, repetition)?])
    }

    /// Like [`RunFigures::find`], but returns the index of the run.
    pub(super) fn position(runs: &[RunFigures], seed: u64, repetition: u32) -> Option<usize> {
        runs.binary_search_by_key(&(seed, repetition), |run| (run.seed, run.repetition))
            .ok()
    }

    /// Returns the share of the operations that succeeded, including those whose correct answer is
    /// an error, such as a `cas` that finds another value.
    pub(super) fn served(&self) -> Proportion {
        let [ok, failed, unknown] = OPERATIONS.map(|name| self.figures.count_of(name));
        let trials = ok + failed + unknown;

        // `ops.ok` leaves out such errors, and `availability` leaves out the final reads.
        let share = self.figures.get(AVAILABILITY).map_or(0.0, Metric::as_f64);
        let available = (share * trials as f64).round() as u64;
        Proportion {
            successes: available.clamp(ok, trials),
            trials,
        }
    }

    /// Returns the share of the values of `workload` that the nodes acknowledged.
    pub(super) fn acknowledged(&self, workload: &str) -> Proportion {
        Proportion {
            successes: self.figures.count_of(&format!("{workload}.{ACKNOWLEDGED}")),
            trials: self.figures.count_of(&format!("{workload}.{ATTEMPTED}")),
        }
    }

    /// Returns the share of the acknowledged and the refused values that are in the final reads of all
    /// nodes, or `None` if the run lacks the final read of a node.
    pub(super) fn reach(&self, workload: &str) -> Option<Proportion> {
        let lost = self
            .figures
            .get(&format!("{workload}.{ACKNOWLEDGED_LOST}"))?;
        let acknowledged = self.acknowledged(workload).successes;
        Some(Proportion {
            successes: acknowledged.saturating_sub(lost.as_f64() as u64),
            trials: acknowledged + self.refused_values,
        })
    }

    /// Returns `true` if another kind of recovery would change the metric `name` of this run.
    pub(super) fn depends_on_recovery(&self, name: &str) -> bool {
        match describe(name).source {
            Source::Reads => true,
            Source::Arrivals => matches!(self.figures.get(name), Some(Metric::Range { .. })),
            Source::Traffic => self.still_sending,
            Source::Paths | Source::Replies | Source::Other => false,
        }
    }

    /// Returns `true` if the messages have shown when the values of `workload` arrived, and not only
    /// the reads. Returns `None` if the run has no time to all nodes.
    pub(super) fn has_followed_values(&self, workload: &str) -> Option<bool> {
        let name = format!("{workload}.propagation.time-to-all.{MEDIAN}");
        let is_exact = self.figures.get(&name)?.range()?.is_exact();

        // With these causes, both ends of a range are still the times of messages.
        let by_messages = BTreeSet::from([RangeCause::Digest, RangeCause::Restart]);
        Some(
            is_exact
                || (!self.range_causes.is_empty() && self.range_causes.is_subset(&by_messages)),
        )
    }

    /// Returns `true` if the nodes did their job, although they may have missed a limit.
    pub(super) fn is_sound(&self) -> bool {
        let mut kinds = self.anomalies.keys();
        kinds.all(|kind| kind == AnomalyKind::Assertion.as_str())
    }
}

/// Returns the number of values that the nodes have neither acknowledged nor spread, although the run
/// had no fault and lost no message.
pub(super) fn refused_values(report: &Report) -> u64 {
    let has_faults = report.faults.iter().any(|fault| fault.start.is_some());
    if has_faults || report.metrics.count_of("net.dropped.loss") > 0 {
        return 0;
    }

    let count = |name: &str| {
        report
            .metrics
            .count_of(&format!("{}.{name}", report.spec.workload()))
    };
    let arrived_or_lost = count("propagation.reached-all") + count(ACKNOWLEDGED_LOST);
    count(ATTEMPTED).saturating_sub(arrived_or_lost.max(count(ACKNOWLEDGED)))
}

/// Returns the metrics of `report`, unless the run stopped early, at a violation.
fn full_length_metrics(report: &Report) -> Option<&Metrics> {
    (!report.run.ended_at_violation).then_some(&report.metrics)
}

/// Returns the names of some `statistics` of the time to all nodes and of the time to reply, and of
/// the stable latency if `with_stable` is set.
fn latencies(spec: &RunSpec, statistics: &[&str], with_stable: bool) -> Vec<String> {
    let workload = spec.workload();
    let mut distributions = vec![format!("{workload}.propagation.time-to-all")];
    distributions.extend(with_stable.then(|| format!("{workload}.stable-latency")));
    distributions.push("ops.latency".to_owned());

    let names = distributions.iter().cartesian_product(statistics);
    names
        .map(|(name, statistic)| format!("{name}.{statistic}"))
        .collect()
}

/// Returns the metrics that a comparison shows for a test of `spec`, if its runs have them. A name can
/// appear twice.
pub(super) fn shown_metrics(spec: &RunSpec, with_stable_latency: bool) -> Vec<String> {
    let mut names = vec![
        MESSAGES_PER_OPERATION.to_owned(),
        BYTES_PER_OPERATION.to_owned(),
    ];
    names.extend(latencies(spec, &[MEDIAN, "max"], with_stable_latency));
    names.push(AVAILABILITY.to_owned());
    names.extend(tracked_metrics(spec).into_iter().map(|metric| metric.name));
    names.extend(relative_limits(spec).map(|limit| limit.name().to_owned()));
    names
}

/// Returns the metrics of `report` that a suite records for a test of `spec`: those that a
/// comparison shows, and a few on which users are likely to set a limit later. All hundred metrics
/// of every run would make a baseline too large to commit.
pub(super) fn select_figures(report: &Report, spec: &RunSpec) -> Metrics {
    let mut names = shown_metrics(spec, true);
    names.extend(latencies(spec, &["p95", "p99"], true));
    names.extend(
        [MESSAGES, BYTES]
            .into_iter()
            .chain(OPERATIONS)
            .map(String::from),
    );
    for count in [ATTEMPTED, ACKNOWLEDGED, ACKNOWLEDGED_LOST] {
        names.push(format!("{}.{count}", spec.workload()));
    }

    select_metrics(report, names)
}

/// Returns the values in `report` of the metrics that the results of a test of `spec` show.
pub(super) fn tracked_values(report: &Report, spec: &RunSpec) -> Metrics {
    let tracked = tracked_metrics(spec).into_iter();
    select_metrics(report, tracked.map(|metric| metric.name).collect())
}

/// Returns the metrics of `report` that have one of the `names`.
fn select_metrics(report: &Report, names: Vec<String>) -> Metrics {
    // Report no metrics for a run that stopped at a violation, because the limits apply to a run of
    // full length.
    let metrics = full_length_metrics(report);
    let measured = names.into_iter().filter_map(|name| {
        let value = metrics?.get(&name)?;
        Some((name, value))
    });
    Metrics(measured.collect())
}
