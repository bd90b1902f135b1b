//! The sentences at the top of a ranking.
//!
//! They state what each contender achieved and what it cost, and rank nobody by reliability. They
//! call a contender the cheapest or the fastest only if the [evidence](super::evidence) tells it from
//! all its rivals.

use swelkie_lab::interval::Proportion;
use swelkie_protocol::text::{counted, list, quantity};
use swelkie_protocol::units::percent;

use super::evidence::is_lower;
use super::{
    LatencySource, Ranking, RankingKind, RankingMetric, Standing, Tolerance, is_unreliable,
    left_topology, measure, messages_per_value, reached_all, reports,
};
use crate::suite::TestResults;

/// The maximum number of contenders that a sentence names.
const MAX_NAMED: usize = 3;

/// The maximum number of contenders that get a sentence each. With more, the table is easier to read.
const MAX_DESCRIBED: usize = 6;

/// The number of contenders at the top of a longer table that still get a sentence each.
const LEADING: usize = 3;

/// The smallest number of runs that is suggested.
const SUGGESTED_RUNS: u64 = 10;

/// The factor by which more runs are suggested. It halves the width of an interval.
const MORE_RUNS: u64 = 4;

/// The share of the most available contender's acknowledgments that another needs to be ranked.
const MIN_RELATIVE_AVAILABILITY: f64 = 0.9;

/// The needs for which a survey recommends a strategy, each with the metric that decides, and the
/// tolerances that qualify.
const NEEDS: [(&str, RankingMetric, &[Tolerance]); 3] = [
    (
        "Few messages, tolerates partitions",
        RankingMetric::Messages,
        &[Tolerance::Loss, Tolerance::LossAndKills],
    ),
    (
        "Low latency, tolerates partitions",
        RankingMetric::MedianLatency,
        &[Tolerance::Loss, Tolerance::LossAndKills],
    ),
    (
        "Few messages, also tolerates kills",
        RankingMetric::Messages,
        &[Tolerance::LossAndKills],
    ),
];

/// The answer of a comparison, in sentences.
#[derive(Default)]
pub(super) struct Conclusion {
    /// What the contenders achieved, or the recommendations of a survey.
    pub results: Vec<String>,
    /// Differences in the conditions, the cheapest and the fastest contender, and advice.
    pub remarks: Vec<String>,
}

impl Ranking<'_> {
    /// Returns the sentences that summarize the table. There are none if no run was completed.
    pub(super) fn conclusion(&self) -> Conclusion {
        let nodes = &self.results.tests;
        let (finished, missing): (Vec<&TestResults>, Vec<&TestResults>) = nodes
            .iter()
            .partition(|node| Standing::of(node) != Standing::Skipped);
        if finished.is_empty() {
            return Conclusion::default();
        }

        let mut writer = Writer {
            ranking: self,
            conclusion: Conclusion::default(),
            has_ties: false,
        };
        if self.kind == RankingKind::Survey {
            writer.recommend(&finished);
            writer.conclusion.results.push(tally(&finished));
        } else if finished.len() > MAX_DESCRIBED {
            writer.conclusion.results.push(tally(&finished));
            writer.describe_each(&finished[..LEADING]);
        } else {
            writer.describe_each(&finished);
        }

        if !missing.is_empty() {
            let names = writer.names(&missing);
            writer.remark(format!("No run of {names} has finished."));
        }
        if finished.len() > 1 {
            writer.compare_rules(&finished);
            if self.kind == RankingKind::Comparison {
                writer.compare_costs(&finished);
            }
            writer.suggest_more_runs();
        }
        writer.conclusion
    }

    /// Returns the number of runs that every contender with any has completed.
    fn run_count(&self) -> u64 {
        let nodes = self.results.tests.iter();
        let counts = nodes.map(|node| node.counts().completed());
        counts.filter(|&count| count > 0).min().unwrap_or(0)
    }
}

/// A [`Conclusion`] while it is being written.
struct Writer<'a> {
    ranking: &'a Ranking<'a>,
    conclusion: Conclusion,
    /// `true` if some contenders were too close to tell apart.
    has_ties: bool,
}

impl Writer<'_> {
    fn remark(&mut self, sentence: String) {
        self.conclusion.remarks.push(sentence);
    }

    fn names(&self, nodes: &[&TestResults]) -> String {
        let names: Vec<String> = nodes.iter().map(|node| self.ranking.name(node)).collect();
        list(&names, MAX_NAMED)
    }

    /// Adds a sentence for each of `nodes`, with what it achieved and what that cost.
    fn describe_each(&mut self, nodes: &[&TestResults]) {
        let source = self.ranking.source;

        for &node in nodes {
            let standing = Standing::of(node);
            let outcome = match (standing, reached_all(node)) {
                (Standing::Failed, _) => "failed".to_owned(),
                (Standing::Unknown, _) => "has a run without a verdict".to_owned(),
                (_, Some(share)) => describe_reach(node, share),
                (Standing::LostValues, None) => "lost values".to_owned(),
                (_, None) => "passed".to_owned(),
            };

            let mut costs = Vec::new();
            if standing.is_measured() {
                let cost = match messages_per_value(node) {
                    Some(messages) => Some((messages, "value")),
                    None => measure(node, RankingMetric::Messages, source)
                        .map(|messages| (messages, "operation")),
                };
                if let Some((messages, unit)) = cost {
                    let messages = quantity(messages.median, "message", "messages");
                    costs.push(format!("{messages} per {unit}"));
                }
                // With several contenders, a later sentence names the fastest.
                if nodes.len() == 1
                    && let Some(latency) = measure(node, RankingMetric::MedianLatency, source)
                {
                    let latency = RankingMetric::MedianLatency.format(latency.median);
                    costs.push(format!("a median latency of {latency}"));
                }
            }

            let mut sentence = format!("{} {outcome}", self.ranking.name(node));
            if !costs.is_empty() {
                sentence += &format!(", at {}", costs.join(" and "));
            }
            self.conclusion.results.push(sentence + ".");
        }
    }

    /// Says so if only some of `nodes` kept to the topology.
    fn compare_rules(&mut self, nodes: &[&TestResults]) {
        let (free, mut confined): (Vec<&TestResults>, Vec<&TestResults>) =
            nodes.iter().partition(|node| left_topology(node));
        // The topology cannot have held back a contender that sent nothing.
        confined.retain(|node| {
            reports(node).any(|report| report.metrics.count_of("net.servers.msgs") > 0)
        });
        if free.is_empty() || confined.is_empty() {
            return;
        }

        self.remark(format!(
            "The contenders played by different rules: {} also sent messages to nodes that are not \
             neighbors, while {} kept to the topology.",
            self.names(&free),
            self.names(&confined)
        ));
        self.remark(
            "To put them on equal terms, pass --topology total, which makes all nodes neighbors."
                .to_owned(),
        );
    }

    /// Names the cheapest and the fastest of those `nodes` that did their job.
    fn compare_costs(&mut self, nodes: &[&TestResults]) {
        let mut measured = nodes.to_vec();
        measured.retain(|node| Standing::of(node).is_measured());

        // A node that refuses values has nothing to spread, and would look cheap.
        let most = measured
            .iter()
            .filter_map(|node| acknowledged(node))
            .fold(0.0, f64::max);
        let mut ranked = Vec::new();
        let mut unreliable = Vec::new();
        for &node in &measured {
            match acknowledged(node) {
                Some(share) if share < MIN_RELATIVE_AVAILABILITY * most => self.remark(format!(
                    "{} is not ranked, because it acknowledged only {:.0}% of the values.",
                    self.ranking.name(node),
                    share * 100.0
                )),
                _ if is_unreliable(node) => unreliable.push(node),
                _ => ranked.push(node),
            }
        }
        if !unreliable.is_empty() {
            let names = self.names(&unreliable);
            let (verb, pronoun) = if unreliable.len() == 1 {
                ("is", "it")
            } else {
                ("are", "they")
            };
            self.remark(format!(
                "{names} {verb} not ranked, because {pronoun} reached all nodes with under 99% of \
                 the values."
            ));
        }

        let mut among = if ranked.len() < nodes.len() {
            "Of the contenders that can be ranked, "
        } else {
            ""
        };

        // The trade-off is between the metric that the user sorts by and the messages.
        let metrics = match self.ranking.metric {
            RankingMetric::Messages | RankingMetric::Lost => {
                [RankingMetric::Messages, RankingMetric::MedianLatency]
            }
            other => [other, RankingMetric::Messages],
        };

        for metric in metrics {
            let measured = ranked
                .iter()
                .filter(|node| measure(node, metric, self.ranking.source).is_some());
            if measured.count() < 2 {
                continue;
            }
            let Some((value, leaders)) = leaders(&ranked, metric, self.ranking.source) else {
                continue;
            };

            let names = self.names(&leaders);
            if leaders.len() == 1 {
                // The cheapest contender needs its number, even if it is far down in a long table.
                let mut leading = nodes.iter().take(LEADING);
                let is_described = nodes.len() <= MAX_DESCRIBED
                    || leading.any(|node| node.test.name == leaders[0].test.name);
                if matches!(metric, RankingMetric::Messages) && !is_described {
                    self.describe_each(&leaders);
                }
                self.remark(format!("{among}{names} {}.", metric.describe_best(value)));
            } else {
                self.has_ties = true;
                self.remark(format!(
                    "{among}{names} are too close to rank by {} after {}.",
                    metric.noun(),
                    counted(self.ranking.run_count(), "run", "runs")
                ));
            }
            if !among.is_empty() {
                among = "Of the same contenders, ";
            }
        }
    }

    /// Recommends one of the `strategies` that passed for each of the [`NEEDS`].
    fn recommend(&mut self, strategies: &[&TestResults]) {
        for (need, metric, tolerances) in NEEDS {
            let mut candidates = strategies.to_vec();
            candidates.retain(|node| Standing::of(node) == Standing::Passed);
            candidates.retain(|node| tolerances.contains(&Tolerance::from_test(node.test)));
            let Some((value, leaders)) = leaders(&candidates, metric, self.ranking.source) else {
                continue;
            };

            let figure = if metric.is_latency() {
                format!("{} median latency", metric.format(value))
            } else {
                format!("{} per operation", quantity(value, "message", "messages"))
            };
            let name = self.ranking.name(leaders[0]);
            let mut sentence = format!("{need}: try {name} ({figure}");
            if leaders.len() > 1 {
                self.has_ties = true;
                let others = counted(leaders.len() as u64 - 1, "other", "others");
                sentence += &format!("; {others} too close to call");
            }
            self.conclusion.results.push(sentence + ").");
        }
    }

    /// Says how to get more runs, if they are needed.
    fn suggest_more_runs(&mut self) {
        let runs = self.ranking.run_count();
        let more = format!("--stress-count {}", SUGGESTED_RUNS.max(runs * MORE_RUNS));
        if runs == 1 {
            self.remark(format!(
                "One run does not show how much the results vary. For more runs, pass {more}."
            ));
        } else if self.has_ties {
            self.remark(format!("For more runs, pass {more}."));
        }
    }
}

impl RankingMetric {
    fn noun(self) -> &'static str {
        match self {
            RankingMetric::Messages => "messages",
            RankingMetric::MedianLatency => "median latency",
            RankingMetric::MaxLatency => "max latency",
            RankingMetric::Bytes => "bytes",
            RankingMetric::Lost => "lost values",
        }
    }

    /// Describes the best `value` of the metric, as the predicate of a sentence.
    fn describe_best(self, value: f64) -> String {
        let noun = self.noun();
        let value = self.format(value);
        match self {
            // An earlier sentence has given the number of messages, per value instead of per operation.
            RankingMetric::Messages => format!("sent the fewest {noun}"),
            RankingMetric::Bytes => format!("sent the fewest {noun}, {value} per operation"),
            RankingMetric::MedianLatency | RankingMetric::MaxLatency => {
                format!("had the lowest {noun}, {value}")
            }
            RankingMetric::Lost => format!("had the fewest {noun}, {value}"),
        }
    }
}

/// Returns the lowest `metric` of `nodes`, with the node that has it, followed by those that the
/// runs do not tell from that node. Returns `None` if the lowest is unknown.
fn leaders<'a>(
    nodes: &[&'a TestResults<'a>],
    metric: RankingMetric,
    source: LatencySource,
) -> Option<(f64, Vec<&'a TestResults<'a>>)> {
    // A latency that reads could not measure may be the lowest.
    let mut runs = nodes.iter().flat_map(|node| reports(node));
    if runs.any(|report| metric.value(report, source).is_err()) {
        return None;
    }

    let mut measured: Vec<(f64, &TestResults)> = nodes
        .iter()
        .filter_map(|&node| Some((measure(node, metric, source)?.median, node)))
        .collect();
    measured.sort_by(|(a, _), (b, _)| a.total_cmp(b));

    let &(value, best) = measured.first()?;
    let nodes = measured.into_iter().map(|(_, node)| node);
    Some((
        value,
        nodes
            .filter(|node| !is_lower(best, node, metric, source))
            .collect(),
    ))
}

/// Returns the share of the values that `node` acknowledged, if its workload has values.
fn acknowledged(node: &TestResults) -> Option<f64> {
    let workload = node.test.spec.workload();
    let total = |name: &str| -> u64 {
        let metric = format!("{workload}.{name}");
        reports(node)
            .map(|report| report.metrics.count_of(&metric))
            .sum()
    };
    let share = Proportion {
        successes: total("acknowledged-count"),
        trials: total("attempt-count"),
    };
    share.estimate()
}

/// Returns a sentence such as `20 of 25 contenders passed without losing a value.`
fn tally(nodes: &[&TestResults]) -> String {
    let count = |standing| {
        let matching = nodes.iter().filter(|node| Standing::of(node) == standing);
        matching.count()
    };
    let achievement = if nodes.iter().any(|node| reached_all(node).is_some()) {
        "passed without losing a value"
    } else {
        "passed"
    };

    let mut sentence = format!(
        "{} of {} {achievement}",
        count(Standing::Passed),
        counted(nodes.len() as u64, "contender", "contenders")
    );
    let failed = count(Standing::Failed);
    if failed > 0 {
        sentence += &format!(", and {failed} failed");
    }
    sentence + "."
}

/// Describes the `share` of the values of `node` that reached all nodes, as the predicate of a sentence.
fn describe_reach(node: &TestResults, share: f64) -> String {
    // The share says nothing about values that the node refused, or that a fault kept from it.
    let value = if acknowledged(node).is_some_and(|share| share < 1.0) {
        "acknowledged value"
    } else {
        "value"
    };
    if share == 1.0 {
        format!("reached all nodes with every {value}")
    } else if share == 0.0 {
        format!("did not reach all nodes with any {value}")
    } else {
        format!("reached all nodes with {} of the {value}s", percent(share))
    }
}
