//! The format of experiment files.
//!
//! Each condition is one value or a list of values. A `[[cells]]` or `[[threshold]]` block
//! inherits the conditions of `[defaults]` and may override them.

use std::collections::BTreeMap;
use std::fmt;
use std::num::NonZeroU64;

use serde::Deserialize;
use serde::de::{self, Deserializer, SeqAccess, Visitor};
use swelkie_protocol::diagnostic::{Span, Spanned};
use swelkie_protocol::units::{deserialize_quantity, parse_fraction};

use crate::measure::Metric;
use crate::threshold::Candidates;

/// The top level of an experiment file.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields, expecting = "a table")]
pub(super) struct ExperimentFile {
    pub title: Option<String>,
    pub conclusion: Option<String>,
    pub description: String,
    pub source: String,
    pub metrics: Vec<Metric>,
    pub x: Option<Spanned<String>>,
    pub seed: u64,
    pub trials: Option<NonZeroU64>,
    #[serde(rename = "full-trials")]
    pub full_trials: Option<NonZeroU64>,
    pub defaults: Option<Spanned<Block>>,
    pub cells: Vec<Spanned<Block>>,
    pub threshold: Vec<Spanned<SearchBlock>>,
}

/// A matrix of conditions: `[defaults]`, a `[[cells]]` block, or the `conditions` of a threshold.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
#[serde(expecting = "a table of conditions")]
pub struct Block {
    /// The cluster size.
    pub nodes: Option<Values>,
    /// A topology shape, or the path of a topology file.
    pub topology: Option<Values>,
    /// The message latency.
    pub latency: Option<Values>,
    /// `synchronized` if all nodes start their rounds together, otherwise `unsynchronized`.
    pub clocks: Option<Values>,
    /// The probability that a message is lost.
    pub loss: Option<Values>,
    /// The fraction of nodes that are down from the start, chosen at random.
    pub immune: Option<Values>,
    /// The fraction of nodes that are down from the start, chosen by highest degree.
    pub immune_hubs: Option<Values>,
    /// The outgoing bandwidth of each node.
    pub uplink: Option<Values>,
    /// The size that each rumor (a broadcast value) adds to a message.
    pub payload: Option<Values>,
    /// The path of a fault schedule, or `none`.
    pub faults: Option<Values>,
    /// The node at which rumors start, or `random`, which is the default.
    pub origin: Option<Values>,
    /// The number of rumors.
    pub broadcasts: Option<Values>,
    /// The interval between broadcasts.
    pub every: Option<Values>,
    /// The time of the first broadcast.
    pub start: Option<Values>,
    /// `reached-all` to end a trial once all nodes have all rumors, otherwise `quiescent`.
    pub until: Option<Values>,
    /// The time without rumor traffic after which a trial ends.
    pub idle: Option<Values>,
    /// The time limit of a trial.
    pub horizon: Option<Values>,
    /// The length of a round in metrics.
    pub round: Option<Values>,
    /// The strategy, in which `{name}` stands for a variable of `vary`.
    pub strategy: Option<Values>,
    /// The variables of the strategy.
    pub vary: BTreeMap<String, Values>,
    /// The expected values by metric: one for all cells, or one per cell. `-` means none.
    pub expect: BTreeMap<Metric, Values>,
    /// `true` if the block runs only with `--full`.
    pub full: bool,
    /// The name of the block's series in tables and charts.
    pub label: Option<Spanned<String>>,
}

impl Block {
    /// Lists the conditions by key. In the matrix, the last condition changes fastest.
    pub(super) fn conditions(&self) -> [(&'static str, &Option<Values>); 19] {
        [
            ("nodes", &self.nodes),
            ("topology", &self.topology),
            ("latency", &self.latency),
            ("clocks", &self.clocks),
            ("loss", &self.loss),
            ("immune", &self.immune),
            ("immune-hubs", &self.immune_hubs),
            ("uplink", &self.uplink),
            ("payload", &self.payload),
            ("faults", &self.faults),
            ("origin", &self.origin),
            ("broadcasts", &self.broadcasts),
            ("every", &self.every),
            ("start", &self.start),
            ("until", &self.until),
            ("idle", &self.idle),
            ("horizon", &self.horizon),
            ("round", &self.round),
            ("strategy", &self.strategy),
        ]
    }

    /// Returns the keys of all conditions, always in the same order.
    #[must_use]
    pub fn keys() -> [&'static str; 19] {
        Block::default().conditions().map(|(key, _)| key)
    }

    /// Returns the axes of the matrix: the conditions, then the variables. Those that this block
    /// does not set come from `defaults`.
    pub(super) fn axes<'a>(&'a self, defaults: &'a Block) -> Vec<(&'a str, &'a Values)> {
        let mut axes = Vec::new();
        for ((key, own), (_, default)) in self.conditions().into_iter().zip(defaults.conditions()) {
            if let Some(values) = own.as_ref().or(default.as_ref()) {
                axes.push((key, values));
            }
        }

        // A variable of this block replaces the default of the same name.
        let variables: BTreeMap<&str, &Values> = defaults
            .vary
            .iter()
            .chain(&self.vary)
            .map(|(name, values)| (name.as_str(), values))
            .collect();
        axes.extend(variables);
        axes
    }
}

/// A `[[threshold]]` block: a search for the parameter values that reach every node.
///
/// ```toml
/// [[threshold]]
/// parameter = "fanout"
/// conditions = { strategy = "sample:fanout={fanout}", nodes = [5, 25] }
/// target = [0.99, 0.999]
/// trials = 100_000
/// expect = ["4", "4", "7", "9"]
/// ```
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields, expecting = "a [[threshold]] table")]
pub struct SearchBlock {
    /// The parameter to search, which appears as `{name}` in the strategy.
    pub parameter: String,
    /// The conditions.
    #[serde(default)]
    pub conditions: Block,
    /// The required probability of reaching every node.
    pub target: Values,
    /// The step between candidates, if the parameter is a fraction.
    #[serde(default, deserialize_with = "fraction")]
    pub resolution: Option<f64>,
    /// The maximum number of trials per candidate, which replaces the default limit on work.
    pub trials: Option<u64>,
    /// The expected thresholds: one for all searches, or one per search with `target` changing
    /// fastest.
    pub expect: Option<Values>,
    /// The values to try instead of those that the strategy's parameter allows.
    #[serde(skip)]
    pub candidates: Option<Candidates>,
}

/// Deserializes a fraction written as `0.01` or `"1%"`.
fn fraction<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<f64>, D::Error> {
    deserialize_quantity(deserializer, "a fraction such as 0.001", |text| {
        parse_fraction(text, true)
    })
    .map(Some)
}

/// A non-empty list of values, each with its location.
///
/// Values are kept as text because they also appear in labels and are substituted into strategies.
/// Booleans become `yes` and `no`, and nested arrays are flattened.
#[derive(Clone, Debug, Deserialize)]
#[serde(from = "Spanned<Value>")]
pub struct Values(Vec<Spanned<String>>);

impl Values {
    /// Creates values that do not come from a file. Returns `None` if `texts` is empty.
    pub fn new(texts: impl IntoIterator<Item = impl Into<String>>) -> Option<Values> {
        let values: Vec<_> = texts
            .into_iter()
            .map(|text| Spanned::new(0..0, text.into()))
            .collect();
        (!values.is_empty()).then_some(Values(values))
    }

    /// Creates a single value that does not come from a file.
    pub fn single(text: impl Into<String>) -> Values {
        Values(vec![Spanned::new(0..0, text.into())])
    }

    pub(super) fn as_slice(&self) -> &[Spanned<String>] {
        &self.0
    }

    /// Returns the span from the first value to the last.
    pub(super) fn span(&self) -> Span {
        self.0[0].span().start..self.0[self.0.len() - 1].span().end
    }
}

impl From<Spanned<Value>> for Values {
    fn from(value: Spanned<Value>) -> Values {
        let span = value.span();
        Values(match value.into_inner() {
            Value::Scalar(text) => vec![Spanned::new(span, text)],
            Value::Array(items) => items.into_iter().flat_map(|item| item.0).collect(),
        })
    }
}

/// A TOML scalar or a non-empty array. An untagged enum would lose the spans of array items.
enum Value {
    Scalar(String),
    Array(Vec<Values>),
}

impl<'de> Deserialize<'de> for Value {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Value, D::Error> {
        deserializer.deserialize_any(ValueVisitor)
    }
}

struct ValueVisitor;

impl<'de> Visitor<'de> for ValueVisitor {
    type Value = Value;

    fn expecting(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.write_str("a string, a number, a boolean or an array of them")
    }

    fn visit_bool<E: de::Error>(self, value: bool) -> Result<Value, E> {
        self.visit_str(if value { "yes" } else { "no" })
    }

    fn visit_i64<E: de::Error>(self, value: i64) -> Result<Value, E> {
        Ok(Value::Scalar(value.to_string()))
    }

    fn visit_f64<E: de::Error>(self, value: f64) -> Result<Value, E> {
        Ok(Value::Scalar(value.to_string()))
    }

    fn visit_str<E: de::Error>(self, value: &str) -> Result<Value, E> {
        Ok(Value::Scalar(value.to_owned()))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, seq: A) -> Result<Value, A::Error> {
        let items = Vec::deserialize(de::value::SeqAccessDeserializer::new(seq))?;
        if items.is_empty() {
            return Err(de::Error::custom(
                "empty array, expected at least one value",
            ));
        }
        Ok(Value::Array(items))
    }
}
