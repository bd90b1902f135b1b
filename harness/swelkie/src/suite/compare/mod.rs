//! Ranks the contenders of `swelkie compare`, which are programs or built-in nodes that ran the
//! same workload. Each contender is one test of a suite, and is mostly called a node here.
//!
//! With lists of conditions, each contender has one test for each combination, which is called a
//! *network*. It is judged only against the contenders on the same network.
//!
//! Each metric is reported as the mean, minimum and maximum over a node's runs. A survey of all
//! strategies also shows what each strategy is good for and which faults it tolerates.

mod charts;
mod choice;
mod ci;
mod conclusion;
mod confirmation;
mod contender;
mod display;
mod latency;
mod table;

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};
use std::io;

use itertools::Itertools as _;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use strum::VariantArray;
use swelkie_checkers::Validity;
use swelkie_lab::spreadsheet::{self, write_row};
use swelkie_nodes::registry::NodeEntry;

use self::choice::compare_scores;
use self::contender::{Contender, Spread};
use self::latency::{Latency, MEDIAN};
use super::json::worst_json;
use super::{Counts, Results, TestCase};

pub use confirmation::Confirmation;

/// A metric by which nodes are compared. Lower is better.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, VariantArray)]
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
    pub const ALL: [Self; Self::VARIANTS.len()] = *Self::VARIANTS.as_array().unwrap();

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

/// The value of a parameter that `--vary` has chosen for a contender, or a condition of its network.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Setting {
    /// The name of the parameter.
    pub parameter: String,
    /// The value, as the user wrote it.
    pub value: String,
}

/// Returns a text such as `node-count 9, loss 20%`.
#[must_use]
pub fn describe_network<'s>(conditions: impl IntoIterator<Item = &'s Setting>) -> String {
    let conditions = conditions.into_iter();
    conditions
        .map(|each| format!("{} {}", each.parameter, each.value))
        .join(", ")
}

/// The results of a comparison. On each network, the most reliable nodes come first, with the best of
/// those at the top. A survey is first grouped by the faults that its nodes tolerate.
pub struct Ranking<'a> {
    /// The results in ranking order.
    pub results: Results<'a>,
    /// The command that repeats the comparison, if it is known.
    pub command: Option<String>,
    /// `true` if a single winner must be confirmed before it is recommended, as in a sweep.
    pub confirms_winner: bool,
    /// `true` if the runs are only those of one shard, which cannot give the answer.
    pub is_shard: bool,
    /// The contenders, in the same order.
    contenders: Vec<Contender<'a>>,
    metric: RankingMetric,
    kind: RankingKind,
    latency: Latency,
    /// `true` if some contenders come from `--vary`.
    is_varied: bool,
    /// `true` if some contenders are simulated.
    has_simulations: bool,
    /// `true` if each contender that ignores the topology is marked. Otherwise, the conditions say
    /// how many do. The rows of a survey have no room for the mark, and it would tell no two
    /// settings apart if all had it.
    marks_topology: bool,
}

impl<'a> Ranking<'a> {
    /// Sorts `results` by `metric`. The runs must have kept their
    /// [`reports`](super::SuiteLimits::reports).
    #[must_use]
    pub fn new(results: Results<'a>, metric: RankingMetric, kind: RankingKind) -> Ranking<'a> {
        let latency = results
            .suite
            .first()
            .map_or(Latency::TimeToReply, |test| Latency::of(&test.spec));
        let tests = results.tests.iter();
        let contenders: Vec<Contender> = tests.map(|test| Contender::new(test, latency)).collect();

        let is_varied = results.suite.iter().any(|test| !test.settings.is_empty());
        let is_uniform = is_varied && contenders.iter().all(|node| node.left_topology);
        let mut ranking = Ranking {
            has_simulations: contenders.iter().any(|node| node.test.spec.sim()),
            marks_topology: kind == RankingKind::Comparison && !is_uniform,
            results,
            command: None,
            confirms_winner: is_varied,
            is_shard: false,
            contenders,
            metric,
            kind,
            latency,
            is_varied,
        };
        ranking.sort();
        ranking.update_exit_status();
        ranking
    }

    /// Puts the contenders that can win first, and orders them by the metric. The others follow in
    /// the order of their outcome, the least reliable at the end.
    fn sort(&mut self) {
        let eligible = self.choices().flat_map(|choice| choice.eligible);
        let eligible: BTreeSet<&String> = eligible.map(|node| &node.test.name).collect();

        let metric = self.metric;
        let order = |a: &Contender, b: &Contender| {
            let by_reliability = match [a, b].map(|node| eligible.contains(&node.test.name)) {
                [true, true] => Ordering::Equal,
                [true, false] => Ordering::Less,
                [false, true] => Ordering::Greater,
                [false, false] => {
                    let [reach_a, reach_b] = [a, b].map(|node| node.reached_all().unwrap_or(1.0));
                    a.outcome
                        .cmp(&b.outcome)
                        .then(reach_b.total_cmp(&reach_a))
                        .then(b.meets_limits.cmp(&a.meets_limits))
                }
            };
            let [served_a, served_b] = [a, b].map(|node| node.sample.served_per_run());
            by_reliability
                .then_with(|| compare_scores(a, b, metric))
                .then_with(|| compare_scores(a, b, RankingMetric::Messages))
                .then_with(|| served_b.total_cmp(&served_a))
                .then_with(|| a.test.name.cmp(&b.test.name))
        };
        for nodes in self
            .contenders
            .chunk_by_mut(|a, b| a.test.network == b.test.network)
        {
            nodes.sort_by(order);
            if self.kind == RankingKind::Survey {
                // The sort is stable, so nodes with the same tolerance stay ranked by the metric.
                nodes.sort_by_cached_key(|node| Tolerance::from_test(node.test));
            }
        }

        let names = self.contenders.iter().map(|node| &node.test.name);
        let positions: BTreeMap<&String, usize> = names.zip(0..).collect();
        self.results
            .tests
            .sort_by_key(|results| positions[&results.test.name]);
    }

    /// Returns the nodes whose failures count toward the exit status.
    fn guaranteed(&self) -> impl Iterator<Item = &Contender<'a>> {
        let nodes = self.contenders.iter();
        nodes.filter(|node| self.is_guaranteed(node.test))
    }

    /// Returns `true` unless `test` is a probabilistic strategy in a survey.
    fn is_guaranteed(&self, test: &TestCase) -> bool {
        match self.kind {
            RankingKind::Comparison => true,
            RankingKind::Survey => Tolerance::from_test(test) != Tolerance::Probabilistic,
        }
    }

    /// Returns the JSON of a suite, with the first seed and the ranking added.
    #[must_use]
    pub fn json(&self) -> Value {
        let first_seed = self
            .results
            .suite
            .first()
            .and_then(|test| test.seeds.get(0));
        let nodes = self.contenders.iter().map(|node| {
            let mut fields = Map::from_iter(fields(node, self.latency));
            fields.insert(
                "settings".to_owned(),
                setting_fields(&node.test.settings).collect(),
            );
            if !node.test.network.is_empty() {
                fields.insert(
                    "network".to_owned(),
                    setting_fields(&node.test.network).collect(),
                );
            }
            fields
        });

        let mut json = super::json(&self.results);
        json["seed"] = json!(first_seed);
        json["nodes"] = nodes.collect();
        for (index, node) in self.contenders.iter().enumerate() {
            let fresh = node.confirmation.iter().flat_map(Confirmation::fresh_runs);
            json["tests"][index]["worst"] = worst_json(node.test, node.runs.iter().chain(fresh));
        }
        json
    }

    /// Writes the ranking as CSV. The name is followed by a column for each listed condition and for
    /// each parameter of `--vary`, and the aggregated warnings are in the last column.
    ///
    /// # Errors
    /// Returns an error if writing to `out` fails.
    pub fn csv(&self, out: impl io::Write) -> io::Result<()> {
        let mut csv = spreadsheet::writer(out);
        let settings = self.results.suite.iter().flat_map(|test| &test.settings);
        let parameters: Vec<&String> = settings.map(|each| &each.parameter).unique().collect();
        for (index, node) in self.contenders.iter().enumerate() {
            let mut row = fields(node, self.latency);
            let after_conditions = 1 + node.test.network.len();
            row.splice(1..1, setting_fields(&node.test.network));
            row.push(("warnings".to_owned(), super::warnings(node.runs).into()));
            let settings: Vec<(String, Value)> = parameters
                .iter()
                .map(|parameter| setting_field(node.test, parameter, &row))
                .collect();
            row.splice(after_conditions..after_conditions, settings);

            if index == 0 {
                write_row(&mut csv, row.iter().map(|(name, _)| name))?;
            }
            write_row(&mut csv, row.iter().map(|(_, value)| csv_cell(value)))?;
        }
        csv.flush()
    }
}

fn setting_fields(settings: &[Setting]) -> impl Iterator<Item = (String, Value)> {
    settings
        .iter()
        .map(|each| (each.parameter.clone(), json!(each.value)))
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

/// Returns the names and values of the fields that describe a node in JSON and CSV.
fn fields(node: &Contender, latency: Latency) -> Vec<(String, Value)> {
    let counts = Counts::from_runs(node.runs);
    let further = node.confirmation.iter().flat_map(|each| &each.runs);
    let runs = node.runs.iter().chain(further);
    let verdicts = runs.filter_map(|run| Some(run.summary()?.validity));
    let worst_verdict = verdicts.min().unwrap_or(Validity::Unknown);
    let mut fields = vec![
        ("node".to_owned(), json!(node.test.contender_name())),
        ("mode".to_owned(), json!(node.test.spec.mode())),
        ("validity".to_owned(), json!(worst_verdict)),
        ("runs".to_owned(), json!(counts.completed())),
        ("failed".to_owned(), json!(counts.failed)),
    ];

    for metric in RankingMetric::ALL {
        fields.extend(spread_fields(metric.key(), node.measure(metric)));
    }
    fields.extend(spread_fields("reached_all", node.reach()));
    fields.extend(spread_fields("msgs_per_value", node.messages_per_value));

    let mut runs = node.sample.runs.iter();
    let has_ranges =
        runs.any(|run| run.has_followed_values(node.test.spec.workload()) == Some(false));
    let source = match latency {
        Latency::TimeToAll if has_ranges => "reads",
        Latency::TimeToAll => "messages",
        Latency::TimeToReply => "operations",
    };
    fields.push(("latency_source".to_owned(), json!(source)));
    fields.push(("ignores_topology".to_owned(), json!(node.left_topology)));

    let time_to_reply = Latency::TimeToReply.spread(node, MEDIAN);
    fields.extend(spread_fields("ok_ops", node.successful_operations()));
    fields.extend(spread_fields("op_latency", time_to_reply));
    fields.push(("confirmed".to_owned(), json!(node.is_confirmed())));
    fields
}

/// Returns the fields for the mean, the minimum and the maximum of a figure. A range has no mean,
/// and a missing upper end becomes `null` too.
fn spread_fields(key: &str, spread: Option<Spread>) -> [(String, Value); 3] {
    [
        (key.to_owned(), json!(spread.and_then(Spread::exact))),
        (format!("{key}_low"), json!(spread.map(|spread| spread.min))),
        (
            format!("{key}_high"),
            json!(spread.map(|spread| spread.max)),
        ),
    ]
}
