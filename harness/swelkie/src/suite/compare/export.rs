//! The JSON and the CSV table of `swelkie compare`.

use std::io;

use itertools::Itertools as _;
use serde_json::{Map, Value, json};
use swelkie_checkers::Validity;
use swelkie_lab::spreadsheet::{self, write_row};

use super::contender::Contender;
use super::decision::Standing;
use super::entry::Spread;
use super::latency::{Latency, MEDIAN};
use super::table::limited_metrics;
use super::{Ranking, RankingMetric, Setting};
use crate::suite::json::worst_json;
use crate::suite::{self, Counts, TestCase};

impl Ranking<'_> {
    /// Returns the JSON of a suite, with the first seed and the ranking added.
    #[must_use]
    pub fn json(&self) -> Value {
        let first_seed = self
            .results
            .suite
            .first()
            .and_then(|test| test.seeds.get(0));
        let nodes = self.rows().map(|(node, standing)| {
            let mut fields = Map::from_iter(fields(node, standing, self.latency));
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

        let mut json = suite::json(&self.results);
        json["seed"] = json!(first_seed);
        json["nodes"] = nodes.collect();
        for (index, node) in self.nodes().enumerate() {
            json["tests"][index]["worst"] = worst_json(node.test, node.comparable_runs());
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
        for (index, (node, standing)) in self.rows().enumerate() {
            let mut row = fields(node, standing, self.latency);
            let after_conditions = 1 + node.test.network.len();
            row.splice(1..1, setting_fields(&node.test.network));
            row.push(("warnings".to_owned(), suite::warnings(node.runs).into()));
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

/// Returns the names and values of the fields that describe a node in JSON and CSV.
fn fields(node: &Contender, standing: Standing, latency: Latency) -> Vec<(String, Value)> {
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
        fields.extend(spread_fields(metric.key(), node.entry.measure(metric)));
    }
    fields.extend(spread_fields("reached_all", node.reach()));
    fields.extend(spread_fields("msgs_per_value", node.messages_per_value));

    let mut runs = node.entry.sample.runs.iter();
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

    let has_verdict = standing == Standing::Winner || standing.is_ruled_out();
    let confirmed = node.confirmation.is_some() && has_verdict;
    fields.push((
        "confirmed".to_owned(),
        json!(confirmed.then_some(standing == Standing::Winner)),
    ));
    fields.push(("result".to_owned(), json!(standing.name())));

    let limits = limited_metrics(node.test);
    for (index, metric) in limits.iter().enumerate() {
        // A lower and an upper limit on one metric have different worst runs.
        let key = match limits[..index]
            .iter()
            .filter(|other| other.name == metric.name)
            .count()
        {
            0 => metric.name.clone(),
            earlier => format!("{}_{}", metric.name, earlier + 1),
        };
        let worst = node.worst(metric).map(|worst| worst.value);
        fields.extend(spread_fields(&key, Spread::of(worst.into_iter())));
    }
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
