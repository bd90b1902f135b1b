//! Ranks the contenders of `swelkie compare`, which are programs or built-in nodes that ran the
//! same workload. Each contender is one test of a suite, and is mostly called a node here.
//!
//! With lists of conditions, each contender has one test for each combination, which is called a
//! *network*. It is judged only against the contenders on the same network.
//!
//! ```text
//!   runs ─► contender ─► entry ─► decide ─► decision ─┬─► confirmation (more runs)
//!                                                     └─► conclusion, table, charts, export, ci
//! ```
//!
//! `decide` has all the rules. The views take every judgment from its decision, and only details
//! from the runs.

mod charts;
mod ci;
mod conclusion;
mod confirmation;
mod contender;
mod decide;
mod decision;
mod display;
mod entry;
mod export;
mod latency;
mod table;
#[cfg(test)]
mod tests;

use std::cmp::Ordering;
use std::collections::BTreeMap;

use itertools::Itertools as _;
use serde::{Deserialize, Serialize};
use strum::VariantArray;
use swelkie_nodes::registry::NodeEntry;
use swelkie_spec::RunSpec;
use swelkie_store::{BYTES_PER_OPERATION, MESSAGES_PER_OPERATION};

use self::contender::Contender;
use self::decide::decide;
use self::decision::{Answer, Decision, Id, Standing};
use self::entry::Confirmed;
use self::latency::{Latency, MAX, MEDIAN};
use super::{Counts, Results, TestCase};

pub use confirmation::Confirmation;
pub use decide::FRESH_SEEDS;
pub use entry::Rules;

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

    /// Returns the name under which runs of `spec` have the figure.
    fn name(self, spec: &RunSpec) -> String {
        let workload = spec.workload();
        match self {
            RankingMetric::Messages => MESSAGES_PER_OPERATION.to_owned(),
            RankingMetric::MedianLatency => Latency::of(spec).metric_name(workload, MEDIAN),
            RankingMetric::MaxLatency => Latency::of(spec).metric_name(workload, MAX),
            RankingMetric::Bytes => BYTES_PER_OPERATION.to_owned(),
            RankingMetric::Lost => format!("{workload}.anomalies.lost"),
        }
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
    /// ignores the lost values of a strategy that does not promise to survive the faults of the run.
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

/// The part of a comparison that some runs are.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Extent {
    /// The whole comparison, which this command repeats.
    Whole(String),
    /// One shard, which this command repeats. It cannot give the answer.
    Shard(String),
    /// The merged shards, which confirm no winner.
    Merged,
}

/// What a comparison lacks.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Gap {
    Runs,
    /// The other tests of the suite, which a merge cannot run.
    OtherTests,
}

impl Gap {
    fn describe(self) -> &'static str {
        match self {
            Gap::Runs => "Some runs are missing, so there is no answer yet.",
            Gap::OtherTests => "The shards have left out the suite's other tests.",
        }
    }
}

/// The contenders on one network, and the decision among them.
struct Network<'a> {
    /// The contenders, in the order of the rows.
    nodes: Vec<Contender<'a>>,
    decision: Decision,
}

impl<'a> Network<'a> {
    /// Puts the contenders that can win first, and orders them by the metric of `--sort`. The others
    /// follow in the order of their outcome, the least reliable at the end. A survey is first grouped
    /// by the faults that its nodes tolerate.
    fn new(mut nodes: Vec<Contender<'a>>, rules: Rules) -> Network<'a> {
        let decision = decide(&nodes.iter().map(|node| &node.entry).collect_vec(), rules);
        nodes.sort_by(|a, b| {
            let [a, b] = [&a.entry, &b.entry];
            let by_tolerance = match rules.kind {
                RankingKind::Survey => a.tolerance.cmp(&b.tolerance),
                RankingKind::Comparison => Ordering::Equal,
            };
            let by_reliability = match [a, b].map(|each| decision.eligible.contains(&each.id)) {
                [false, false] => a
                    .outcome
                    .cmp(&b.outcome)
                    .then(b.reach_order(a))
                    .then(b.meets_limits.cmp(&a.meets_limits)),
                [a_can_win, b_can_win] => b_can_win.cmp(&a_can_win),
            };
            by_tolerance
                .then(by_reliability)
                .then_with(|| a.order(b, rules.sort, rules.cost()))
        });
        Network { nodes, decision }
    }

    fn node(&self, id: Id) -> &Contender<'a> {
        let node = self.nodes.iter().find(|node| node.entry.id == id);
        node.expect("a decision names only the contenders on its network")
    }

    /// Iterates over the contenders with their standings.
    fn rows(&self) -> impl Iterator<Item = (&Contender<'a>, Standing)> + Clone {
        let nodes = self.nodes.iter();
        nodes.map(|node| (node, self.decision.standings[&node.entry.id]))
    }
}

/// The results of a comparison.
pub struct Ranking<'a> {
    /// The results, in the order of the rows.
    pub results: Results<'a>,
    networks: Vec<Network<'a>>,
    rules: Rules,
    extent: Extent,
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
    /// Decides the comparison. The runs must have kept their [`reports`](super::SuiteLimits::reports).
    #[must_use]
    pub fn new(results: Results<'a>, rules: Rules, extent: Extent) -> Ranking<'a> {
        let is_complete = has_all_runs(&results) && !matches!(extent, Extent::Shard(_));
        let mut networks = Vec::new();
        for tests in results
            .tests
            .chunk_by(|a, b| a.test.network == b.test.network)
        {
            let nodes = tests.iter().map(|test| Contender::new(test, is_complete));
            networks.push(Network::new(nodes.collect(), rules));
        }

        let first = results.suite.first();
        let is_varied = results.suite.iter().any(|test| !test.settings.is_empty());
        let mut nodes = networks.iter().flat_map(|network| &network.nodes);
        let is_uniform = is_varied && nodes.all(|node| node.left_topology);
        let mut ranking = Ranking {
            latency: first.map_or(Latency::TimeToReply, |test| Latency::of(&test.spec)),
            has_simulations: results.tests.iter().any(|each| each.test.spec.sim()),
            marks_topology: rules.kind == RankingKind::Comparison && !is_uniform,
            results,
            networks,
            rules,
            extent,
            is_varied,
        };
        ranking.update_results();
        ranking
    }

    /// Gives the results the order of the rows, and the exit status of the comparison.
    fn update_results(&mut self) {
        let names = self
            .networks
            .iter()
            .flat_map(|network| &network.nodes)
            .map(|node| &node.test.name);
        let positions: BTreeMap<&String, usize> = names.zip(0..).collect();
        self.results
            .tests
            .sort_by_key(|results| positions[&results.test.name]);
        self.results.exit_status = self.exit_status();
    }

    /// Iterates over the contenders on all networks.
    fn nodes(&self) -> impl Iterator<Item = &Contender<'a>> + Clone {
        self.networks.iter().flat_map(|network| &network.nodes)
    }

    /// Iterates over the contenders on all networks, with their standings.
    fn rows(&self) -> impl Iterator<Item = (&Contender<'a>, Standing)> + Clone {
        self.networks.iter().flat_map(Network::rows)
    }

    /// Returns what keeps the comparison from being complete, if anything does.
    fn gap(&self) -> Option<Gap> {
        let mut confirmations = self.nodes().map(|node| node.entry.confirmation);
        if !has_all_runs(&self.results) || confirmations.contains(&Some(Confirmed::Unfinished)) {
            return Some(Gap::Runs);
        }
        let mut answers = self.networks.iter().map(|network| &network.decision.answer);
        let is_unconfirmed = answers.any(|answer| matches!(answer, Answer::Confirm { .. }));
        (is_unconfirmed && self.rules.has_other_tests && self.extent == Extent::Merged)
            .then_some(Gap::OtherTests)
    }
}

/// Returns `true` if there are runs, and none is missing.
fn has_all_runs(results: &Results) -> bool {
    let counts = Counts::from_runs(results.runs());
    counts.total() > 0 && counts.skipped == 0 && results.shard_problems.is_empty()
}

/// The faults under which a node guarantees delivery, from the most tolerant to the least.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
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
