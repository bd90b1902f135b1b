//! The figures that a baseline records for each run.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use swelkie_checkers::catalog::{Source, describe};
use swelkie_checkers::{AnomalyKind, Metrics, Validity};
use swelkie_spec::RunSpec;
use swelkie_store::report::Report;
use swelkie_store::{BYTES_PER_OPERATION, MESSAGES_PER_OPERATION};

use super::relative_limits;
use crate::suite::RunResult;
use crate::suite::worst::tracked_metrics;

/// The name of the metric for the share of operations that succeeded.
const AVAILABILITY: &str = "availability";

/// What a baseline knows about one run. The fields are named as in the JSON of a suite.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct RunFigures {
    pub(super) seed: u64,
    pub(super) repetition: u32,
    /// The verdict, or `None` if the run did not complete.
    pub(super) validity: Option<Validity>,
    #[serde(default)]
    anomalies: BTreeMap<String, u64>,
    /// The measured values.
    #[serde(default)]
    pub(super) figures: Metrics,
    /// See [`Report::metrics_version`].
    #[serde(default)]
    metrics_version: u32,
    /// See [`Report::still_sending`].
    #[serde(default)]
    pub(super) still_sending: bool,
}

impl RunFigures {
    /// Returns the figures of `run`, if it completed.
    pub(super) fn of_run(run: &RunResult) -> Option<RunFigures> {
        let summary = run.summary()?;
        Some(RunFigures {
            seed: run.seed,
            repetition: run.repetition,
            validity: Some(summary.validity),
            anomalies: summary.anomalies.clone(),
            figures: summary.figures.clone(),
            metrics_version: summary.metrics_version,
            still_sending: summary.still_sending,
        })
    }

    /// Returns all figures of a single run.
    pub(super) fn of_report(report: &Report) -> RunFigures {
        RunFigures {
            seed: report.spec.seed().0,
            repetition: 1,
            validity: Some(report.validity),
            anomalies: crate::suite::run_result::count_anomalies(report),
            figures: full_length_metrics(report).cloned().unwrap_or_default(),
            metrics_version: report.metrics_version,
            still_sending: report.still_sending,
        }
    }

    /// Removes the figures whose meaning has changed since the run was measured.
    pub(super) fn remove_outdated(&mut self) {
        let figures = &mut self.figures.0;
        figures.retain(|name, _| describe(name).since <= self.metrics_version);
    }

    /// Looks up a run among `runs`, which must be sorted by seed and repetition.
    pub(super) fn find(runs: &[RunFigures], seed: u64, repetition: u32) -> Option<&RunFigures> {
        let index =
            runs.binary_search_by_key(&(seed, repetition), |run| (run.seed, run.repetition));
        Some(&runs[index.ok()?])
    }

    /// Returns the value of a metric. A duration is in milliseconds.
    pub(super) fn get(&self, name: &str) -> Option<f64> {
        Some(self.figures.get(name)?.as_f64())
    }

    /// Returns `true` if another kind of recovery would change the metric `name` of this run.
    pub(super) fn depends_on_recovery(&self, name: &str) -> bool {
        match describe(name).source {
            Source::Reads => true,
            Source::Traffic => self.still_sending,
            Source::Paths | Source::Replies | Source::Other => false,
        }
    }

    /// Returns `true` if the nodes did their job, although they may have missed a limit.
    pub(super) fn is_sound(&self) -> bool {
        let mut kinds = self.anomalies.keys();
        kinds.all(|kind| kind == AnomalyKind::Assertion.as_str())
    }
}

/// Returns the metrics of `report`, unless the run stopped early, at a violation.
fn full_length_metrics(report: &Report) -> Option<&Metrics> {
    (!report.run.ended_at_violation).then_some(&report.metrics)
}

/// Returns the name of the latency that describes the workload, without its quantile.
fn latency(spec: &RunSpec) -> String {
    if spec.workload_properties().propagates {
        format!("{}.stable-latency", spec.workload())
    } else {
        "ops.latency".to_owned()
    }
}

/// Returns the name of the metric that gives the precision of a stable latency.
pub(super) fn read_gap(spec: &RunSpec) -> String {
    format!("{}.read-gap", spec.workload())
}

/// Returns the metrics that a comparison shows for a test of `spec`. A name can appear twice.
pub(super) fn shown_metrics(spec: &RunSpec) -> Vec<String> {
    let latency = latency(spec);
    let mut names = vec![
        MESSAGES_PER_OPERATION.to_owned(),
        BYTES_PER_OPERATION.to_owned(),
        format!("{latency}.p50"),
        format!("{latency}.max"),
        AVAILABILITY.to_owned(),
    ];
    names.extend(tracked_metrics(spec).into_iter().map(|metric| metric.name));
    names.extend(relative_limits(spec).map(|limit| limit.name().to_owned()));
    names
}

/// Returns the metrics of `report` that a suite records for a test of `spec`: those that a
/// comparison shows, and a few on which users are likely to set a limit later. All hundred metrics
/// of every run would make a baseline too large to commit.
pub(in crate::suite) fn select_figures(report: &Report, spec: &RunSpec) -> Metrics {
    let Some(metrics) = full_length_metrics(report) else {
        return Metrics::default();
    };

    let latency = latency(spec);
    let mut names = shown_metrics(spec);
    names.extend([
        format!("{latency}.p95"),
        format!("{latency}.p99"),
        read_gap(spec),
    ]);
    let totals = [
        "net.servers.msgs",
        "net.servers.bytes",
        "ops.ok",
        "ops.fail",
        "ops.info",
    ];
    names.extend(totals.map(String::from));

    let measured = names.into_iter().filter_map(|name| {
        let value = metrics.get(&name)?;
        Some((name, value))
    });
    Metrics(measured.collect())
}
