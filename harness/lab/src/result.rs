//! The stored result of a cell: one line of JSON in `cells.jsonl`.
//!
//! A result holds sums rather than metrics. Metrics, intervals and reports are computed on demand,
//! so results from several machines can be combined.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use swelkie_protocol::Seed;

use super::cell::Cell;
use super::estimate::{Agreement, Estimate, ExpectedValue};
use super::interval::Confidence;
use super::measure::{Measurements, Metric, Scale};

/// The version of the result format and of the simulation. Older results are not reused.
pub const VERSION: u32 = 7;

/// The result of running a cell.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct CellResult {
    /// The version of the format.
    pub version: u32,
    /// The inputs of the result. See [`key`].
    pub key: String,
    /// The `(name, value)` pairs that distinguish the cell from the others in its experiment.
    pub labels: Vec<(String, String)>,
    /// The strategy and its parameters.
    pub strategy: String,
    /// All conditions as `(name, value)` pairs, including those that do not vary.
    pub conditions: Vec<(String, String)>,
    /// The quantities by which metrics are normalized.
    pub scale: Scale,
    /// The expected values, as written in the experiment.
    pub expect: BTreeMap<Metric, String>,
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
    pub expected: String,
    /// The result of the comparison.
    pub agreement: Agreement,
}

impl CellResult {
    /// Creates the result of `cell` from the measurements of its trials.
    #[must_use]
    pub fn new(cell: &Cell, seed: Seed, measurements: Measurements) -> CellResult {
        let expect = cell.expect.iter();
        CellResult {
            version: VERSION,
            key: key(cell, seed, measurements.reaching(0).trials),
            labels: cell.labels.clone(),
            strategy: cell.strategy.clone(),
            conditions: cell.named_conditions(),
            scale: cell.scale(),
            expect: expect
                .map(|expectation| (expectation.metric, expectation.expected.to_string()))
                .collect(),
            measurements,
        }
    }

    /// Returns the number of trials.
    #[must_use]
    pub fn trials(&self) -> u64 {
        self.measurements.reaching(0).trials
    }

    /// Estimates a metric. Returns `None` if no trial measured it.
    #[must_use]
    pub fn estimate(&self, metric: Metric, confidence: Confidence) -> Option<Estimate> {
        self.measurements.estimate(metric, self.scale, confidence)
    }

    /// Compares each expected value with the 99.9% interval of its metric.
    #[must_use]
    pub fn comparisons(&self) -> Vec<Comparison> {
        let compare = |(metric, expected): (&Metric, &String)| {
            let estimate = self.estimate(*metric, Confidence::P999);
            let agreement = match (expected.parse::<ExpectedValue>(), &estimate) {
                (Ok(expected), Some(estimate)) => expected.check(estimate),
                (Err(error), _) => Agreement::Inconclusive(error.to_string()),
                (_, None) => Agreement::Inconclusive("no trial measured this metric".to_owned()),
            };
            Comparison {
                metric: *metric,
                estimate,
                expected: expected.clone(),
                agreement,
            }
        };
        self.expect.iter().map(compare).collect()
    }
}

/// Returns the key that identifies a result: the cell, the experiment's seed and the trial count.
#[must_use]
pub fn key(cell: &Cell, seed: Seed, trials: u64) -> String {
    format!("{} seed={} trials={trials}", cell.key(), seed.0)
}
