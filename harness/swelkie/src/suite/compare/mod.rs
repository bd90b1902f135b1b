//! Ranks several nodes that ran the same workload, one test per node.
//!
//! Each metric is reported as the median, minimum and maximum over a node's runs. A survey of all
//! strategies also shows what each strategy is good for and which faults it tolerates.

mod conclusion;
mod display;
mod evidence;

use std::cmp::Ordering;
use std::io;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use swelkie_checkers::Validity;
use swelkie_checkers::set::{ACKNOWLEDGED_LOST, ARRIVED_LATENCY};
use swelkie_lab::estimate::Estimate;
use swelkie_lab::interval::{Confidence, Interval, Moments, Proportion};
use swelkie_nodes::registry::NodeEntry;
use swelkie_protocol::Priority;
use swelkie_store::report::Report;
use swelkie_store::{BYTES_PER_OPERATION, ExitStatus, MESSAGES_PER_OPERATION};

use super::{Counts, Results, RunResult, TestCase, TestResults};

/// A metric by which nodes are compared. Lower is better.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RankingMetric {
    /// The messages between nodes, per operation.
    Messages,
    /// The median stable latency of the values that reached all nodes.
    MedianLatency,
    /// The maximum stable latency of the values that reached all nodes.
    MaxLatency,
    /// The bytes between nodes, per operation.
    Bytes,
    /// The number of lost values.
    Lost,
}

impl RankingMetric {
    /// All metrics, in the order of their columns.
    pub const ALL: [RankingMetric; 5] = [
        RankingMetric::Messages,
        RankingMetric::MedianLatency,
        RankingMetric::MaxLatency,
        RankingMetric::Bytes,
        RankingMetric::Lost,
    ];

    /// Returns the name of the metric on the command line, and in JSON and CSV.
    #[must_use]
    pub fn key(self) -> &'static str {
        match self {
            RankingMetric::Messages => "msgs",
            RankingMetric::MedianLatency => "median",
            RankingMetric::MaxLatency => "max",
            RankingMetric::Bytes => "bytes",
            RankingMetric::Lost => "lost",
        }
    }

    /// Returns the metric with the given [`key`](Self::key), if there is one.
    #[must_use]
    pub fn from_key(key: &str) -> Option<RankingMetric> {
        RankingMetric::ALL
            .into_iter()
            .find(|metric| metric.key() == key)
    }

    /// Returns the value of the metric in a run, if it was measured.
    fn value(self, report: &Report) -> Option<f64> {
        let name = match self {
            RankingMetric::Messages => MESSAGES_PER_OPERATION.to_owned(),
            RankingMetric::MedianLatency => return latency(report, "p50"),
            RankingMetric::MaxLatency => return latency(report, "max"),
            RankingMetric::Bytes => BYTES_PER_OPERATION.to_owned(),
            RankingMetric::Lost => format!("{}.anomalies.lost", report.spec.workload()),
        };
        Some(report.metrics.get(&name)?.as_f64())
    }

    fn is_latency(self) -> bool {
        matches!(
            self,
            RankingMetric::MedianLatency | RankingMetric::MaxLatency
        )
    }
}

/// Returns a `statistic`, such as `p50`, of the latency of the values that reached all nodes.
fn latency(report: &Report, statistic: &str) -> Option<f64> {
    // The stable latency includes lost values, if the node that was read last has them.
    let has_losses = RankingMetric::Lost
        .value(report)
        .is_some_and(|lost| lost > 0.0);
    let distribution = if has_losses {
        ARRIVED_LATENCY
    } else {
        "stable-latency"
    };
    let name = format!("{}.{distribution}.{statistic}", report.spec.workload());
    Some(report.metrics.get(&name)?.as_f64())
}

/// The purpose of a ranking.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RankingKind {
    /// A comparison of chosen nodes, all of which must be valid.
    Comparison,
    /// A survey of all strategies. It is sorted by fault tolerance first, and its exit status
    /// ignores invalid runs of probabilistic strategies, which do not guarantee delivery.
    Survey,
}

/// The results of a comparison, with valid nodes first and the best node at the top.
pub struct Ranking<'a> {
    /// The results in ranking order.
    pub results: Results<'a>,
    metric: RankingMetric,
    kind: RankingKind,
}

impl<'a> Ranking<'a> {
    /// Sorts `results` by `metric`. The runs must have kept their
    /// [`reports`](super::SuiteLimits::reports).
    #[must_use]
    pub fn new(mut results: Results<'a>, metric: RankingMetric, kind: RankingKind) -> Ranking<'a> {
        results.tests.sort_by(|a, b| rank(a, b, metric));
        if kind == RankingKind::Survey {
            // The sort is stable, so nodes with the same tolerance stay ranked by the metric.
            results
                .tests
                .sort_by_key(|node| Tolerance::from_test(node.test));
        }

        let mut ranking = Ranking {
            results,
            metric,
            kind,
        };
        ranking.results.exit_status = ranking.exit_status();
        ranking
    }

    /// Returns the exit status of the results, ignoring the failures that do not count.
    fn exit_status(&self) -> ExitStatus {
        let has_failures = self.guaranteed().any(|node| node.counts().failed > 0);
        if self.results.exit_status != ExitStatus::Failure || has_failures {
            return self.results.exit_status;
        }

        if Counts::from_runs(self.results.runs()).skipped == 0 {
            ExitStatus::Success
        } else {
            ExitStatus::Inconclusive
        }
    }

    /// Returns the nodes whose failures count.
    fn guaranteed(&self) -> impl Iterator<Item = &TestResults<'a>> {
        self.results.tests.iter().filter(|node| match self.kind {
            RankingKind::Comparison => true,
            RankingKind::Survey => Tolerance::from_test(node.test) != Tolerance::Probabilistic,
        })
    }

    /// Returns the JSON of a suite, with the first seed and the ranking added.
    #[must_use]
    pub fn json(&self) -> Value {
        let first_seed = self
            .results
            .suite
            .first()
            .and_then(|test| test.seeds.get(0));
        let nodes = self
            .results
            .tests
            .iter()
            .map(|node| Map::from_iter(fields(node)));

        let mut json = super::json(&self.results);
        json["seed"] = json!(first_seed);
        json["nodes"] = nodes.collect();
        json
    }

    /// Writes the ranking as CSV, with the aggregated warnings in the last column.
    ///
    /// # Errors
    /// Returns an error if writing to `out` fails.
    pub fn csv(&self, out: impl io::Write) -> io::Result<()> {
        let mut csv = csv::Writer::from_writer(out);
        for (index, node) in self.results.tests.iter().enumerate() {
            let mut row = fields(node);
            row.push(("warnings".to_owned(), super::warnings(node.runs).into()));

            if index == 0 {
                csv.write_record(row.iter().map(|(name, _)| name))?;
            }
            csv.write_record(row.iter().map(|(_, value)| csv_cell(value)))?;
        }
        csv.flush()
    }
}

fn csv_cell(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::String(text) => text.clone(),
        other => other.to_string(),
    }
}

/// The faults under which a node guarantees delivery, from the most tolerant to the least.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Tolerance {
    /// The node is a program, or claims no guarantees.
    Unknown,
    LossAndKills,
    Kills,
    Loss,
    FaultFree,
    /// Delivery is not guaranteed even without faults.
    Probabilistic,
}

impl Tolerance {
    fn from_test(test: &TestCase) -> Tolerance {
        let Some(guarantees) = registry_entry(test).and_then(|entry| entry.guarantees) else {
            return Tolerance::Unknown;
        };

        if !guarantees.reaches_all {
            return Tolerance::Probabilistic;
        }
        match (guarantees.survives_kill, guarantees.tolerates_loss) {
            (true, true) => Tolerance::LossAndKills,
            (true, false) => Tolerance::Kills,
            (false, true) => Tolerance::Loss,
            (false, false) => Tolerance::FaultFree,
        }
    }
}

/// Returns the entry of the tested node, or `None` if the node is a program.
fn registry_entry(test: &TestCase) -> Option<&NodeEntry> {
    test.harness.registry.find(test.spec.builtin.as_deref()?)
}

/// Returns the worst verdict among a node's runs.
fn validity(node: &TestResults) -> Validity {
    node.summaries()
        .map(|summary| summary.validity)
        .min()
        .unwrap_or(Validity::Unknown)
}

/// The distribution of a metric over the runs of a node.
#[derive(Clone, Copy, Debug, PartialEq)]
struct Spread {
    median: f64,
    min: f64,
    max: f64,
}

impl Spread {
    /// Returns the spread of `values`, or `None` if there are none.
    fn of(mut values: Vec<f64>) -> Option<Spread> {
        values.sort_by(f64::total_cmp);
        let min = *values.first()?;
        let max = *values.last()?;

        let half = values.len() / 2;
        let median = if values.len().is_multiple_of(2) {
            f64::midpoint(values[half - 1], values[half])
        } else {
            values[half]
        };
        Some(Spread { median, min, max })
    }
}

/// Returns the reports of the completed runs of `node`.
fn reports<'a>(node: &'a TestResults) -> impl Iterator<Item = &'a Report> {
    node.runs.iter().filter_map(RunResult::report)
}

/// Returns the spread of `metric`, or `None` if no run of the node has a value.
fn measure(node: &TestResults, metric: RankingMetric) -> Option<Spread> {
    Spread::of(
        reports(node)
            .filter_map(|report| metric.value(report))
            .collect(),
    )
}

/// Returns the spread of the median latency of the values with `priority`, if there were any.
fn measure_priority(node: &TestResults, priority: Priority) -> Option<Spread> {
    let statistic = format!("{}.p50", priority.as_str());
    Spread::of(
        reports(node)
            .filter_map(|report| latency(report, &statistic))
            .collect(),
    )
}

/// Estimates the probability that an acknowledged value is in the final reads of all nodes. Returns
/// `None` if some run lacks the final read of a node.
fn reached_all(node: &TestResults) -> Option<Estimate> {
    let workload = node.test.spec.workload();
    let mut runs = Vec::new();
    for report in reports(node) {
        let count = |name| report.metrics.count_of(&format!("{workload}.{name}"));
        let acknowledged = count("acknowledged-count");

        // Leaving out the runs that were not measured could hide the worst ones.
        report
            .metrics
            .get(&format!("{workload}.{ACKNOWLEDGED_LOST}"))?;
        if acknowledged > 0 {
            runs.push(Proportion {
                successes: acknowledged.saturating_sub(count(ACKNOWLEDGED_LOST)),
                trials: acknowledged,
            });
        }
    }
    pool(&runs)
}

/// Combines the proportions of several runs, or returns `None` if there are none.
///
/// The exact interval of their sum assumes independent values, but a fault or a fixed choice of
/// peers decides about many values at once. The interval therefore also covers that of the mean of
/// the runs, which are independent.
fn pool(runs: &[Proportion]) -> Option<Estimate> {
    const MILLION: f64 = 1e6;

    let mut total = Proportion::default();
    let mut fractions = Moments::default();
    for &run in runs {
        total += run;
        fractions.record((run.estimate()? * MILLION).round() as i64);
    }
    total.estimate()?;

    let mut estimate = Estimate::proportion(total, Confidence::P95);
    if runs.len() > 1 {
        let between_runs = Estimate::mean(fractions, 1.0 / MILLION, Confidence::P95).interval;
        let both = Interval {
            low: between_runs.low.min(estimate.interval.low),
            high: between_runs.high.max(estimate.interval.high),
        };
        estimate.interval = both.of_fraction();
    }
    Some(estimate)
}

/// Orders valid nodes first, then by the median of `metric`, by messages, and by name.
fn rank(a: &TestResults, b: &TestResults, metric: RankingMetric) -> Ordering {
    let a_is_valid = validity(a) == Validity::Valid;
    let b_is_valid = validity(b) == Validity::Valid;
    b_is_valid
        .cmp(&a_is_valid)
        .then_with(|| compare_medians(a, b, metric))
        .then_with(|| compare_medians(a, b, RankingMetric::Messages))
        .then_with(|| a.test.name.cmp(&b.test.name))
}

/// Orders nodes by the median of `metric`. A node without a value comes last.
fn compare_medians(a: &TestResults, b: &TestResults, metric: RankingMetric) -> Ordering {
    let median_a = measure(a, metric).map_or(f64::INFINITY, |spread| spread.median);
    let median_b = measure(b, metric).map_or(f64::INFINITY, |spread| spread.median);
    median_a.total_cmp(&median_b)
}

/// Returns the names and values of the fields that describe a node in JSON and CSV.
fn fields(node: &TestResults) -> Vec<(String, Value)> {
    let counts = node.counts();
    let mut fields = vec![
        ("node".to_owned(), json!(node.test.name)),
        ("mode".to_owned(), json!(node.test.spec.mode())),
        ("validity".to_owned(), json!(validity(node))),
        ("runs".to_owned(), json!(counts.completed())),
        ("failed".to_owned(), json!(counts.failed)),
    ];

    let spreads = RankingMetric::ALL.map(|metric| {
        let spread = measure(node, metric);
        (
            metric.key(),
            spread.map(|spread| [spread.median, spread.min, spread.max]),
        )
    });
    let reach =
        reached_all(node).map(|reach| [reach.value, reach.interval.low, reach.interval.high]);
    for (key, numbers) in spreads.into_iter().chain([("reached_all", reach)]) {
        for (index, suffix) in ["", "_low", "_high"].into_iter().enumerate() {
            let number = numbers.map(|numbers| numbers[index]);
            fields.push((format!("{key}{suffix}"), json!(number)));
        }
    }
    fields
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn runs_that_disagree_widen_the_interval() {
        let interval = |successes: [u64; 4]| {
            let runs = successes.map(|successes| Proportion {
                successes,
                trials: 1000,
            });
            pool(&runs).unwrap().to_string()
        };
        assert_eq!(interval([750; 4]), "0.750 [0.736, 0.764]");
        assert_eq!(interval([1000, 1000, 1000, 0]), "0.75 [0, 1.00]");
        assert_eq!(pool(&[]), None);
    }

    #[test]
    fn median_min_max_of_samples() {
        assert_eq!(
            Spread::of(vec![4.0, 1.0, 2.0, 3.0]),
            Some(Spread {
                median: 2.5,
                min: 1.0,
                max: 4.0
            })
        );
        assert_eq!(
            Spread::of(vec![7.0, 1.0, 2.0]),
            Some(Spread {
                median: 2.0,
                min: 1.0,
                max: 7.0
            })
        );
        assert_eq!(Spread::of(Vec::new()), None);
    }
}
