//! The stored result of a cell (one combination of an experiment's conditions): one line of JSON in
//! `cells.jsonl`.
//!
//! A result holds sums rather than metrics. Metrics, intervals and reports are computed on demand,
//! so results from several machines can be combined.

use std::collections::BTreeMap;

use itertools::Itertools as _;
use serde::{Deserialize, Serialize};
use swelkie_protocol::Seed;

use super::cell::Cell;
use super::effect::{Ineffective, with_mark};
use super::estimate::{Agreement, Estimate, ExpectedValue};
use super::interval::Confidence;
use super::measure::{Measurements, Metric, Scale};
use super::sweep::Number;

/// The version of the result format and of the simulation. Older results are not reused.
pub const VERSION: u32 = 16;

/// The result of running a cell.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct CellResult {
    /// The version of the format.
    pub version: u32,
    /// The inputs of the result. See [`key`].
    pub key: String,
    /// The `(name, value)` pairs that distinguish the cell from the others in its experiment.
    pub labels: Vec<(String, String)>,
    /// The `label` of the cell's block, which names its series in tables and charts.
    pub series: Option<String>,
    /// The settings that a chart can have on its x axis.
    pub numbers: Vec<Number>,
    /// The strategy and its parameters.
    pub strategy: String,
    /// All conditions as `(name, value)` pairs, including those that do not vary.
    pub conditions: Vec<(String, String)>,
    /// The conditions that the experiment sets, but that had no effect.
    pub ineffective: Vec<Ineffective>,
    /// The quantities by which metrics are normalized.
    pub scale: Scale,
    /// The expected values, as written in the experiment.
    pub expect: BTreeMap<Metric, ExpectedValue>,
    /// The aggregated measurements.
    pub measurements: Measurements,
}

/// The comparison of a metric with its expected value.
#[derive(Clone, Debug)]
pub struct Comparison {
    /// The metric.
    pub metric: Metric,
    /// The estimate with its 99.9% interval, or `None` if no trial measured the metric.
    pub estimate: Option<Estimate>,
    /// The expected value, as written in the experiment.
    pub expected: ExpectedValue,
    /// The result of the comparison.
    pub agreement: Agreement,
}

impl CellResult {
    /// Creates the result of `cell` from the measurements of its trials.
    #[must_use]
    pub fn new(cell: &Cell, seed: Seed, measurements: Measurements) -> CellResult {
        let expect = cell
            .expect
            .iter()
            .map(|expectation| (expectation.metric, expectation.expected.clone()))
            .collect();

        CellResult {
            version: VERSION,
            key: key(cell, seed, measurements.trials()),
            labels: cell.labels.clone(),
            series: cell.series.clone(),
            numbers: cell.numbers.clone(),
            strategy: cell.strategy.clone(),
            conditions: cell.named_conditions(),
            ineffective: cell.ineffective_conditions(measurements.activity),
            scale: cell.scale(),
            expect,
            measurements,
        }
    }

    /// Returns the number of trials.
    #[must_use]
    pub fn trials(&self) -> u64 {
        self.measurements.trials()
    }

    /// Returns the value of the condition or strategy parameter called `name`.
    pub(crate) fn condition(&self, name: &str) -> Option<&str> {
        let (_, value) = self.conditions.iter().find(|(key, _)| key == name)?;
        Some(value)
    }

    /// Formats the labels on one line.
    pub(crate) fn format_labels(&self) -> String {
        let labels = self.labels.iter();
        labels
            .map(|(name, value)| format!("{name} {}", with_mark(&self.ineffective, name, value)))
            .join(", ")
    }

    /// Estimates a metric. Returns `None` if no trial measured it.
    #[must_use]
    pub fn estimate(&self, metric: Metric, confidence: Confidence) -> Option<Estimate> {
        self.measurements.estimate(metric, self.scale, confidence)
    }

    /// Returns `true` if `metric` counts messages, bytes or copies of rumors, and some trials ended
    /// before its total was known.
    pub(crate) fn is_lower_bound(&self, metric: Metric) -> bool {
        let Measurements {
            cut_off, storms, ..
        } = self.measurements;
        let while_spreading = cut_off.reached_all + cut_off.horizon + storms;
        match metric {
            Metric::MessagesPerNode | Metric::MessagesPerBroadcast | Metric::BytesPerBroadcast => {
                while_spreading + cut_off.idle > 0
            }
            // These counts are complete after an idle timeout, because no more rumors were being
            // sent.
            Metric::RumorMessagesPerNode | Metric::CopiesPerNode => while_spreading > 0,
            _ => false,
        }
    }

    /// Compares each expected value with the 99.9% interval of its metric.
    #[must_use]
    pub fn comparisons(&self) -> Vec<Comparison> {
        self.expect
            .iter()
            .map(|(&metric, expected)| self.compare(metric, expected))
            .collect()
    }

    fn compare(&self, metric: Metric, expected: &ExpectedValue) -> Comparison {
        let estimate = self.estimate(metric, Confidence::P999);
        let observed = self
            .measurements
            .observed(metric, self.scale, Confidence::P999);
        let agreement = match observed.zip(estimate) {
            Some((observed, estimate)) => expected.check_allowing_for_unseen(&observed, &estimate),
            None => Agreement::Inconclusive("no trial measured this metric".to_owned()),
        };
        Comparison {
            metric,
            estimate,
            expected: expected.clone(),
            agreement,
        }
    }
}

/// Returns the key that identifies a result: the cell, the experiment's seed and the trial count.
#[must_use]
pub fn key(cell: &Cell, seed: Seed, trials: u64) -> String {
    format!("{} seed={} trials={trials}", cell.result_key(), seed.0)
}
