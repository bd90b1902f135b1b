//! Ranks several nodes that ran the same workload, one test per node.
//!
//! Each metric is reported as the median, minimum and maximum over a node's runs. A survey of all
//! strategies also shows what each strategy is good for and which faults it tolerates.

use std::cmp::Ordering;
use std::io;

use serde_json::{Map, Value, json};
use swelkie_checkers::Validity;
use swelkie_nodes::registry::{self, Guarantees};
use swelkie_protocol::text::three_digits;
use swelkie_report::summary::{self, SummaryWriter};
use swelkie_store::ExitStatus;

use super::table::write_failures;
use super::{Column, Counts, Results, RunResult, TestCase, TestResults, write_table};

/// The metrics by which nodes are compared, as `(sort key, column title, metric name)`. Lower is
/// better. A name that starts with a dot is prefixed with the name of the workload.
const METRICS: [(&str, &str, &str); 5] = [
    ("msgs", "msgs/op", "net.servers.msgs-per-op"),
    ("median", "median ms", ".stable-latency.p50"),
    ("max", "max ms", ".stable-latency.max"),
    ("bytes", "bytes/op", "net.servers.bytes-per-op"),
    ("lost", "lost", ".anomalies.lost"),
];

/// Returns the keys by which a ranking can be sorted.
#[must_use]
pub fn sort_keys() -> [&'static str; 5] {
    METRICS.map(|metric| metric.0)
}

/// The results of a comparison, with valid nodes first and the best node at the top.
pub struct Ranking<'a> {
    /// The results in ranking order.
    pub results: Results<'a>,
    /// `true` if all strategies are compared.
    survey: bool,
}

impl<'a> Ranking<'a> {
    /// Sorts `results` by one of the [`sort_keys`]. The runs must have kept their
    /// [`reports`](super::SuiteLimits::reports).
    ///
    /// A `survey` sorts by fault tolerance first, and its exit status ignores invalid runs of
    /// probabilistic strategies, which do not guarantee delivery.
    #[must_use]
    pub fn new(mut results: Results<'a>, sort: &str, survey: bool) -> Ranking<'a> {
        let metric = sort_keys().iter().position(|key| *key == sort).unwrap_or(0);
        results.tests.sort_by(|a, b| rank(a, b, metric));
        if survey {
            results
                .tests
                .sort_by_key(|node| Tolerance::from_test(node.test));
        }
        let mut ranking = Ranking { results, survey };
        let all_passed = ranking.guaranteed().all(|node| node.counts().failed == 0);
        if ranking.results.exit_status == ExitStatus::Failure && all_passed {
            let is_complete = Counts::from_runs(ranking.results.runs()).skipped == 0;
            ranking.results.exit_status = if is_complete {
                ExitStatus::Success
            } else {
                ExitStatus::Inconclusive
            };
        }
        ranking
    }

    /// Returns the nodes whose failures count.
    fn guaranteed(&self) -> impl Iterator<Item = &TestResults<'a>> {
        let nodes = self.results.tests.iter();
        nodes.filter(|node| {
            !self.survey || Tolerance::from_test(node.test) != Tolerance::Probabilistic
        })
    }

    /// Writes the results table, the failures and the warnings.
    pub fn write(&self, out: &mut SummaryWriter) {
        let results = &self.results;
        let labels = if self.survey {
            vec![
                Column::new("good for", results, |node| {
                    registry::use_case(&node.test.name)
                        .unwrap_or_default()
                        .to_owned()
                }),
                Column::new("tolerates", results, |node| {
                    tolerance_label(node).to_owned()
                }),
            ]
        } else {
            vec![Column::new("mode", results, |node| {
                mode(node.test).to_owned()
            })]
        };
        let metrics = METRICS.iter().enumerate().map(|(metric, (_, title, _))| {
            Column::new(title, results, |node| format_spread(measure(node, metric)))
        });
        write_table(out, results, labels, metrics.collect());
        if !results.tests.is_empty() {
            out.line("(msgs, bytes: between nodes, recovery included; ms: until the last read that missed a value)");
        }
        for node in self.guaranteed() {
            write_failures(out, node);
        }
        summary::warnings(out, &results.warnings());
    }

    /// Returns the JSON of a suite, with the first seed and the ranking added.
    #[must_use]
    pub fn json(&self) -> Value {
        let mut json = super::json(&self.results);
        json["seed"] = json!(
            self.results
                .suite
                .first()
                .and_then(|test| test.seeds.get(0))
        );
        let nodes = self.results.tests.iter();
        json["nodes"] = nodes.map(|node| Map::from_iter(fields(node))).collect();
        json
    }

    /// Writes the ranking as CSV, with the aggregated warnings in the last column.
    ///
    /// # Errors
    /// Returns an error if writing to `out` fails.
    pub fn csv(&self, out: impl io::Write) -> io::Result<()> {
        let mut csv = csv::Writer::from_writer(out);
        for (index, node) in self.results.tests.iter().enumerate() {
            let (names, values): (Vec<String>, Vec<Value>) = fields(node).into_iter().unzip();
            if index == 0 {
                csv.write_record(names.iter().map(String::as_str).chain(["warnings"]))?;
            }
            let warnings = Value::from(super::warnings(node.runs));
            csv.write_record(values.iter().chain([&warnings]).map(|value| match value {
                Value::Null => String::new(),
                Value::String(text) => text.clone(),
                other => other.to_string(),
            }))?;
        }
        csv.flush()
    }
}

/// The faults under which a node guarantees delivery, from the most tolerant to the least.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Tolerance {
    /// The node is not built in.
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
        let Some(spec) = &test.spec.builtin else {
            return Tolerance::Unknown;
        };
        match registry::resolve(spec).map(|entry| entry.guarantees) {
            Err(_) => Tolerance::Unknown,
            Ok(Guarantees {
                reaches_all: false, ..
            }) => Tolerance::Probabilistic,
            Ok(Guarantees {
                survives_kill: kill,
                tolerates_loss: loss,
                ..
            }) => match (kill, loss) {
                (true, true) => Tolerance::LossAndKills,
                (true, false) => Tolerance::Kills,
                (false, true) => Tolerance::Loss,
                (false, false) => Tolerance::FaultFree,
            },
        }
    }
}

fn tolerance_label(node: &TestResults) -> &'static str {
    match Tolerance::from_test(node.test) {
        Tolerance::Probabilistic => "may miss nodes",
        _ if validity(node) == Validity::Invalid => "INVALID",
        Tolerance::Unknown => "?",
        Tolerance::LossAndKills => "loss and kills",
        Tolerance::Kills => "kills",
        Tolerance::Loss => "loss",
        Tolerance::FaultFree => "no faults",
    }
}

/// Returns the worst verdict among a node's runs.
fn validity(node: &TestResults) -> Validity {
    let runs = node.runs.iter().filter_map(RunResult::summary);
    runs.map(|run| run.validity)
        .min()
        .unwrap_or(Validity::Unknown)
}

fn mode(test: &TestCase) -> &'static str {
    test.spec.mode()
}

/// Returns the median, minimum and maximum of the metric at index `metric` in [`METRICS`].
fn measure(node: &TestResults, metric: usize) -> Option<[f64; 3]> {
    let qualify = |name: &str| match name.starts_with('.') {
        true => format!("{}{name}", node.test.spec.workload()),
        false => name.to_owned(),
    };
    let (name, lost) = (qualify(METRICS[metric].2), qualify(".anomalies.lost"));
    let values = node.runs.iter().filter_map(|run| {
        let metrics = &run.summary()?.report.as_ref()?.metrics;
        // Lost values have no latency, so a run that loses values would look faster than it is.
        let has_losses = metrics.get(&lost).is_some_and(|lost| lost.as_f64() > 0.0);
        let is_misleading = has_losses && name.contains("latency");
        metrics.get(&name).filter(|_| !is_misleading)
    });
    median_min_max(values.map(|value| value.as_f64()).collect())
}

/// Orders valid nodes first, then by the median of `metric`, by messages, and by name.
fn rank(a: &TestResults, b: &TestResults, metric: usize) -> Ordering {
    let median = |node, metric| measure(node, metric).map_or(f64::INFINITY, |[median, ..]| median);
    let by_metric = |metric| median(a, metric).total_cmp(&median(b, metric));
    let is_valid = |node| validity(node) == Validity::Valid;
    is_valid(b)
        .cmp(&is_valid(a))
        .then_with(|| by_metric(metric))
        .then_with(|| by_metric(0))
        .then_with(|| a.test.name.cmp(&b.test.name))
}

fn format_spread(spread: Option<[f64; 3]>) -> String {
    match spread {
        None => "–".to_owned(),
        Some([median, low, high]) if low < high => {
            let [median, low, high] = [median, low, high].map(three_digits);
            format!("{median} ({low}–{high})")
        }
        Some([median, ..]) => three_digits(median),
    }
}

/// Returns the fields that describe a node in JSON and CSV.
fn fields(node: &TestResults) -> Vec<(String, Value)> {
    let counts = node.counts();
    let plain = [
        ("node", json!(node.test.name)),
        ("mode", json!(mode(node.test))),
        ("validity", json!(validity(node))),
        ("runs", json!(counts.completed())),
        ("failed", json!(counts.failed)),
    ];
    let mut fields = plain.map(|(name, value)| (name.to_owned(), value)).to_vec();
    for (metric, key) in sort_keys().iter().enumerate() {
        let spread = measure(node, metric);
        for (index, suffix) in ["", "_low", "_high"].into_iter().enumerate() {
            let value = spread.map(|spread| spread[index]);
            fields.push((format!("{key}{suffix}"), json!(value)));
        }
    }
    fields
}

/// Returns the median, minimum and maximum, or `None` if `values` is empty.
fn median_min_max(mut values: Vec<f64>) -> Option<[f64; 3]> {
    values.sort_by(f64::total_cmp);
    let (&low, &high) = (values.first()?, values.last()?);
    let half = values.len() / 2;
    let median = match values.len().is_multiple_of(2) {
        true => f64::midpoint(values[half - 1], values[half]),
        false => values[half],
    };
    Some([median, low, high])
}

#[cfg(test)]
mod tests {
    use super::median_min_max;

    #[test]
    fn median_min_max_of_samples() {
        assert_eq!(
            median_min_max(vec![4.0, 1.0, 2.0, 3.0]),
            Some([2.5, 1.0, 4.0])
        );
        assert_eq!(median_min_max(vec![7.0, 1.0, 2.0]), Some([2.0, 1.0, 7.0]));
        assert_eq!(median_min_max(Vec::new()), None);
    }
}
