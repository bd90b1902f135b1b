//! Ranks the contenders of `swelkie compare`, which are programs or built-in nodes that ran the
//! same workload. Each contender is one test of a suite, and is mostly called a node here.
//!
//! Each metric is reported as the median, minimum and maximum over a node's runs. A survey of all
//! strategies also shows what each strategy is good for and which faults it tolerates.

mod conclusion;
mod display;
pub(super) mod evidence;
mod latency;
mod limits;
mod table;

use std::cmp::Ordering;
use std::io;

use itertools::Itertools as _;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use swelkie_checkers::set::ACKNOWLEDGED_LOST;
use swelkie_checkers::{AnomalyKind, Metric, Validity};
use swelkie_lab::interval::Proportion;
use swelkie_lab::spreadsheet::write_row;
use swelkie_nodes::registry::NodeEntry;
use swelkie_store::report::Report;
use swelkie_store::{BYTES_PER_OPERATION, ExitStatus, MESSAGES_PER_OPERATION};

use self::latency::{LatencySource, MAX, MEDIAN, Obstacle};
use self::limits::meets_limits;
use super::{Counts, Results, RunResult, RunStatus, TestCase, TestResults};

/// A metric by which nodes are compared. Lower is better.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RankingMetric {
    /// The messages between nodes, per operation.
    Messages,
    /// The median latency of the values that reached all nodes or, in a workload that spreads no
    /// values, of the successful operations.
    MedianLatency,
    /// The maximum of the same latency.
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

    /// Returns the value of the metric in a run, or `Ok(None)` if the run has no such figure.
    fn value(self, report: &Report, source: LatencySource) -> Result<Option<f64>, Obstacle> {
        let name = match self {
            RankingMetric::Messages => MESSAGES_PER_OPERATION.to_owned(),
            RankingMetric::MedianLatency => return source.latency(report, None, MEDIAN),
            RankingMetric::MaxLatency => return source.latency(report, None, MAX),
            RankingMetric::Bytes => BYTES_PER_OPERATION.to_owned(),
            RankingMetric::Lost => format!("{}.anomalies.lost", report.spec.workload()),
        };
        Ok(report.metrics.get(&name).map(Metric::as_f64))
    }

    fn is_latency(self) -> bool {
        matches!(
            self,
            RankingMetric::MedianLatency | RankingMetric::MaxLatency
        )
    }
}

/// The purpose of a ranking.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RankingKind {
    /// A comparison of chosen nodes. Its exit status is 0 only if all of them are valid.
    Comparison,
    /// A survey of all strategies. It is sorted by fault tolerance first, and its exit status
    /// ignores invalid runs of probabilistic strategies, which do not guarantee delivery.
    Survey,
}

/// The value of a parameter that `--vary` has chosen for a contender.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Setting {
    /// The name of the parameter.
    pub parameter: String,
    /// The value, as the user wrote it.
    pub value: String,
}

/// The results of a comparison, with the most reliable nodes first and the best of those at the
/// top. A survey is first grouped by the faults that its nodes tolerate.
pub struct Ranking<'a> {
    /// The results in ranking order.
    pub results: Results<'a>,
    metric: RankingMetric,
    kind: RankingKind,
    source: LatencySource,
}

impl<'a> Ranking<'a> {
    /// Sorts `results` by `metric`. The runs must have kept their
    /// [`reports`](super::SuiteLimits::reports).
    #[must_use]
    pub fn new(mut results: Results<'a>, metric: RankingMetric, kind: RankingKind) -> Ranking<'a> {
        let source = LatencySource::choose(&results.tests);
        let nodes: Vec<&TestResults> = results.tests.iter().collect();
        let reliable: Vec<String> = evidence::most_reliable(&nodes)
            .iter()
            .filter(|node| meets_limits(node))
            .map(|node| node.test.name.clone())
            .collect();
        results
            .tests
            .sort_by(|a, b| rank(a, b, &reliable, metric, source));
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
            source,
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

    /// Returns the nodes whose failures count toward the exit status. In a survey, these are only
    /// the strategies that are not probabilistic.
    fn guaranteed(&self) -> impl Iterator<Item = &TestResults<'a>> {
        self.results.tests.iter().filter(|node| match self.kind {
            RankingKind::Comparison => true,
            RankingKind::Survey => Tolerance::from_test(node.test) != Tolerance::Probabilistic,
        })
    }

    /// Returns `true` if `node` missed a limit, or if a contender that met all limits is better by
    /// messages and by `metric`.
    fn is_beaten(&self, node: &TestResults, metric: RankingMetric) -> bool {
        let nodes = self.results.tests.iter();
        let mut rivals = nodes
            .filter(|rival| ContenderOutcome::of(rival).is_comparable() && meets_limits(rival));
        !meets_limits(node)
            || rivals.any(|rival| evidence::is_better(rival, node, metric, self.source))
    }

    /// Returns the JSON of a suite, with the first seed and the ranking added.
    #[must_use]
    pub fn json(&self) -> Value {
        let first_seed = self
            .results
            .suite
            .first()
            .and_then(|test| test.seeds.get(0));
        let nodes = self.results.tests.iter().map(|node| {
            let settings = node.test.settings.iter();
            let settings = settings.map(|each| (each.parameter.clone(), json!(each.value)));
            let mut fields = Map::from_iter(fields(node, self.source));
            fields.insert("settings".to_owned(), Value::Object(settings.collect()));
            fields
        });

        let mut json = super::json(&self.results);
        json["seed"] = json!(first_seed);
        json["nodes"] = nodes.collect();
        json
    }

    /// Writes the ranking as CSV. The name is followed by a column for each parameter of `--vary`,
    /// and the aggregated warnings are in the last column.
    ///
    /// # Errors
    /// Returns an error if writing to `out` fails.
    pub fn csv(&self, out: impl io::Write) -> io::Result<()> {
        let mut csv = csv::Writer::from_writer(out);
        let settings = self.results.suite.iter().flat_map(|test| &test.settings);
        let parameters: Vec<&String> = settings.map(|each| &each.parameter).unique().collect();
        for (index, node) in self.results.tests.iter().enumerate() {
            let mut row = fields(node, self.source);
            row.push(("warnings".to_owned(), super::warnings(node.runs).into()));
            let settings: Vec<(String, Value)> = parameters
                .iter()
                .map(|parameter| setting_field(node.test, parameter, &row))
                .collect();
            row.splice(1..1, settings);

            if index == 0 {
                write_row(&mut csv, row.iter().map(|(name, _)| name))?;
            }
            write_row(&mut csv, row.iter().map(|(_, value)| csv_cell(value)))?;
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

/// Returns the title and the cell of the column of `parameter`, in a CSV row with the `others`.
fn setting_field(test: &TestCase, parameter: &str, others: &[(String, Value)]) -> (String, Value) {
    // A parameter may be called `mode` or `max`, as other columns are. No parameter has a colon.
    let title = if others.iter().any(|(name, _)| name == parameter) {
        format!("vary:{parameter}")
    } else {
        parameter.to_owned()
    };
    let setting = test
        .settings
        .iter()
        .find(|each| each.parameter == parameter);
    (title, json!(setting.map(|each| &each.value)))
}

/// The faults under which a node guarantees delivery, from the most tolerant to the least.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Tolerance {
    /// The node is a program, or claims no guarantees for its parameters.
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

        // The guarantees are declared for the default parameters, and any other may break them.
        let spec = test.spec.builtin.as_deref().unwrap_or_default();
        let parsed = test.harness.registry.parse(spec);
        if !parsed.is_ok_and(|parsed| parsed.has_default_settings()) {
            return Tolerance::Unknown;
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

/// How the runs of a contender ended, from the best case to the worst. Whether they met their
/// [limits] is a separate question.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum ContenderOutcome {
    /// Every run was valid, apart from missed limits.
    Passed,
    /// Some values did not reach all nodes. That is a measurement, and not a failure.
    LostValues,
    /// A run has no verdict.
    Unknown,
    /// A run went wrong in another way, such as a crash or wrong data.
    Failed,
    /// No run was completed.
    Skipped,
}

impl ContenderOutcome {
    /// Returns the worst outcome among the completed runs of `node`.
    fn of(node: &TestResults) -> ContenderOutcome {
        let outcomes = node.runs.iter().map(ContenderOutcome::of_run);
        let completed = outcomes.filter(|&outcome| outcome != ContenderOutcome::Skipped);
        completed.max().unwrap_or(ContenderOutcome::Skipped)
    }

    fn of_run(run: &RunResult) -> ContenderOutcome {
        let status = run.summary().map(|summary| summary.exit_status);
        match run.status() {
            RunStatus::Skipped => ContenderOutcome::Skipped,
            RunStatus::Passed => ContenderOutcome::Passed,
            RunStatus::Failed if status == Some(ExitStatus::Inconclusive) => {
                ContenderOutcome::Unknown
            }
            RunStatus::Failed => run
                .report()
                .map_or(ContenderOutcome::Failed, ContenderOutcome::of_failure),
        }
    }

    fn of_failure(report: &Report) -> ContenderOutcome {
        if report.validity != Validity::Invalid {
            return ContenderOutcome::Failed;
        }

        let outcomes = report.anomalies.iter().map(|anomaly| match &anomaly.kind {
            AnomalyKind::Assertion => ContenderOutcome::Passed,
            kind if report.means_lost_value(kind) => ContenderOutcome::LostValues,
            _ => ContenderOutcome::Failed,
        });
        outcomes.max().unwrap_or(ContenderOutcome::Failed)
    }

    /// Returns `true` if nothing went wrong, apart from lost values and missed limits.
    fn is_comparable(self) -> bool {
        self <= ContenderOutcome::LostValues
    }
}

impl RunResult {
    /// Returns `true` if nothing went wrong in the run, apart from lost values and missed limits.
    /// A comparison treats those as measurements.
    #[must_use]
    pub fn is_comparable(&self) -> bool {
        ContenderOutcome::of_run(self).is_comparable()
    }
}

/// Returns `true` if, in some run, a node of this contender sent a message to a node that is not
/// its neighbor.
fn left_topology(node: &TestResults) -> bool {
    reports(node).any(|report| report.run.left_topology)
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

    fn to_array(self) -> [f64; 3] {
        [self.median, self.min, self.max]
    }
}

/// Returns the report of `run`, unless a signal cut the run short, which distorts its figures.
fn finished_report(run: &RunResult) -> Option<&Report> {
    run.report()
        .filter(|report| !report.exit_status.is_interrupted())
}

/// Returns the reports of the finished runs of `node`.
fn reports<'a>(node: &'a TestResults) -> impl Iterator<Item = &'a Report> {
    node.runs.iter().filter_map(finished_report)
}

/// Returns the spread of a `figure` over the runs that have it. Returns `None` if some run could
/// not measure it, because leaving out the fastest or slowest runs would bias the rest.
fn spread(
    node: &TestResults,
    figure: impl Fn(&Report) -> Result<Option<f64>, Obstacle>,
) -> Option<Spread> {
    let mut values = Vec::new();
    for report in reports(node) {
        values.extend(figure(report).ok()?);
    }
    Spread::of(values)
}

/// Returns the [`spread`] of `metric`.
fn measure(node: &TestResults, metric: RankingMetric, source: LatencySource) -> Option<Spread> {
    spread(node, |report| metric.value(report, source))
}

/// Returns the spread of the messages between nodes per acknowledged value, which is the unit of
/// cost that `swelkie lab` uses.
fn messages_per_value(node: &TestResults) -> Option<Spread> {
    let acknowledged = format!("{}.acknowledged-count", node.test.spec.workload());
    spread(node, |report| {
        let values = report.metrics.count_of(&acknowledged);
        let messages = report.metrics.count_of("net.servers.msgs");
        let spreads_values = report.spec.workload_properties().propagates && values > 0;
        // Leave out a run that ended early, because its values were still spreading. Such a run is
        // recognized by the absence of the metric `MESSAGES_PER_OPERATION`.
        let has_cost = report.metrics.get(MESSAGES_PER_OPERATION).is_some();
        Ok((spreads_values && has_cost).then(|| messages as f64 / values as f64))
    })
}

/// Returns the spread of the number of operations that succeeded in a run.
fn successful_operations(node: &TestResults) -> Option<Spread> {
    spread(node, |report| {
        let has_operations = report.metrics.get("ops.ok").is_some();
        Ok(has_operations.then(|| served_operations(report) as f64))
    })
}

/// Returns the number of operations that succeeded, including those whose correct answer is an error,
/// such as a `cas` that finds another value.
fn served_operations(report: &Report) -> u64 {
    // `ops.ok` leaves out such errors, and `availability` leaves out the final reads.
    let metrics = &report.metrics;
    let served = (availability(report) * metrics.count_of("ops.count") as f64).round() as u64;
    served.max(metrics.count_of("ops.ok"))
}

/// Returns the share of the operations that were served, or 0 if none completed.
fn availability(report: &Report) -> f64 {
    let share = report.metrics.get("availability");
    share.map_or(0.0, Metric::as_f64)
}

/// Returns the spread of the median time from a request to its reply, in milliseconds.
fn median_operation_latency(node: &TestResults) -> Option<Spread> {
    spread(node, |report| {
        LatencySource::Operations.latency(report, None, MEDIAN)
    })
}

/// Returns the share of acknowledged values that are in the final reads of all nodes, counted over
/// all runs.
///
/// The share has no confidence interval. A rare failure can lose most values of one run. If none of
/// the few runs had that failure, an interval would be narrow, and would hide the risk.
fn reached_all(node: &TestResults) -> Option<f64> {
    reach_in_total(node)?.estimate()
}

/// Returns the counts behind [`reached_all`].
fn reach_in_total(node: &TestResults) -> Option<Proportion> {
    let mut total = Proportion::default();
    for run in reach_by_run(node)? {
        total += run;
    }
    Some(total)
}

/// Returns the share of all values that reached all nodes, and the lowest and highest share of a run.
fn reach_with_range(node: &TestResults) -> Option<[f64; 3]> {
    let runs = reach_by_run(node)?;
    let Spread { min, max, .. } =
        Spread::of(runs.iter().filter_map(|run| run.estimate()).collect())?;
    Some([reached_all(node)?, min, max])
}

/// Returns, for each run, the proportion of acknowledged values that are in the final reads of all
/// nodes. Returns `None` if some run lacks the final read of a node.
fn reach_by_run(node: &TestResults) -> Option<Vec<Proportion>> {
    let workload = node.test.spec.workload();
    let mut runs = Vec::new();
    for report in reports(node) {
        let count = |name| report.metrics.count_of(&format!("{workload}.{name}"));
        let acknowledged = count("acknowledged-count");

        // Give up if any run was not measured, because skipping such runs could hide the worst
        // ones.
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
    Some(runs)
}

/// Orders the nodes that are named in `reliable` by the median of `metric`, then by messages, and by
/// name. The others follow in the order of their [`ContenderOutcome`], the least reliable at the
/// end.
fn rank(
    a: &TestResults,
    b: &TestResults,
    reliable: &[String],
    metric: RankingMetric,
    source: LatencySource,
) -> Ordering {
    // Give all reliable nodes the same outcome and reach, so that the metric decides between them.
    let [(outcome_a, reach_a), (outcome_b, reach_b)] = [a, b].map(|node| {
        if reliable.contains(&node.test.name) {
            (None, 1.0)
        } else {
            (
                Some(ContenderOutcome::of(node)),
                reached_all(node).unwrap_or(1.0),
            )
        }
    });

    outcome_a
        .cmp(&outcome_b)
        .then_with(|| reach_b.total_cmp(&reach_a))
        .then_with(|| compare_medians(a, b, metric, source))
        .then_with(|| compare_medians(a, b, RankingMetric::Messages, source))
        .then_with(|| a.test.name.cmp(&b.test.name))
}

/// Orders nodes by the median of `metric`. A node without a value comes last.
fn compare_medians(
    a: &TestResults,
    b: &TestResults,
    metric: RankingMetric,
    source: LatencySource,
) -> Ordering {
    let median_a = measure(a, metric, source).map_or(f64::INFINITY, |spread| spread.median);
    let median_b = measure(b, metric, source).map_or(f64::INFINITY, |spread| spread.median);
    median_a.total_cmp(&median_b)
}

/// Returns the names and values of the fields that describe a node in JSON and CSV.
fn fields(node: &TestResults, source: LatencySource) -> Vec<(String, Value)> {
    let counts = node.counts();
    let mut fields = vec![
        ("node".to_owned(), json!(node.test.name)),
        ("mode".to_owned(), json!(node.test.spec.mode())),
        ("validity".to_owned(), json!(validity(node))),
        ("runs".to_owned(), json!(counts.completed())),
        ("failed".to_owned(), json!(counts.failed)),
    ];

    let spreads = RankingMetric::ALL.map(|metric| {
        (
            metric.key(),
            measure(node, metric, source).map(Spread::to_array),
        )
    });
    let others = [
        ("reached_all", reach_with_range(node)),
        (
            "msgs_per_value",
            messages_per_value(node).map(Spread::to_array),
        ),
    ];
    for (key, numbers) in spreads.into_iter().chain(others) {
        fields.extend(range_fields(key, numbers));
    }
    let source = match source {
        LatencySource::Reads => "reads",
        LatencySource::Messages => "messages",
        LatencySource::Operations => "operations",
    };
    fields.push(("latency_source".to_owned(), json!(source)));
    fields.push(("ignores_topology".to_owned(), json!(left_topology(node))));

    for (key, spread) in [
        ("ok_ops", successful_operations(node)),
        ("op_latency", median_operation_latency(node)),
    ] {
        fields.extend(range_fields(key, spread.map(Spread::to_array)));
    }
    fields
}

/// Returns the fields of a figure and of its range, from `numbers` in the order `[value, low, high]`.
fn range_fields(key: &str, numbers: Option<[f64; 3]>) -> [(String, Value); 3] {
    [(0, ""), (1, "_low"), (2, "_high")].map(|(index, suffix)| {
        let number = numbers.map(|numbers| numbers[index]);
        (format!("{key}{suffix}"), json!(number))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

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
