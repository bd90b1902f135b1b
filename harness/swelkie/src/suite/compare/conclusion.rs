//! The sentences at the top of a ranking. They name a winner only where the
//! [evidence](super::evidence) tells it from all its rivals.

use swelkie_lab::interval::Proportion;
use swelkie_protocol::text::{counted, list};
use swelkie_protocol::units::percent;

use super::evidence::{is_lower, is_more_reliable};
use super::{
    LatencySource, Ranking, RankingKind, RankingMetric, Tolerance, measure, reached_all, reports,
};
use crate::suite::TestResults;
use crate::suite::table::short_name;

/// The maximum number of contenders that a sentence names.
const MAX_NAMED: usize = 3;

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

impl Ranking<'_> {
    /// Returns a few sentences on which nodes were correct, and which of those was the best.
    pub(super) fn conclusion(&self) -> Vec<String> {
        let nodes = &self.results.tests;
        let (passed, failed): (Vec<&TestResults>, Vec<&TestResults>) = nodes
            .iter()
            .filter(|node| node.counts().completed() > 0)
            .partition(|node| node.counts().failed == 0);

        let mut conclusion = Conclusion {
            ranking: self,
            sentences: Vec::new(),
            has_ties: false,
        };
        let missing: Vec<&TestResults> = nodes
            .iter()
            .filter(|node| node.counts().completed() == 0)
            .collect();
        if !missing.is_empty() {
            conclusion.sentences.push(format!(
                "This leaves out {}, of which no run finished.",
                names(&missing)
            ));
        }
        match (passed.as_slice(), failed.as_slice()) {
            ([], []) => return Vec::new(),
            ([only], []) => {
                return vec![format!(
                    "{} passed{}.",
                    self.name(only),
                    cost(only, self.source)
                )];
            }
            ([], [only]) => {
                let failure = format!("{} failed.", short_name(only.test));
                return [failure].into_iter().chain(describe_losses(only)).collect();
            }
            ([], _) => conclusion.compare_failures(&failed),
            _ if self.kind == RankingKind::Survey => conclusion.recommend(&passed, failed.len()),
            _ => conclusion.compare(&passed, &failed),
        }
        conclusion.finish()
    }

    /// Returns the number of runs that every contender with any has completed.
    pub(super) fn run_count(&self) -> u64 {
        let nodes = self.results.tests.iter();
        let counts = nodes.map(|node| node.counts().completed());
        counts.filter(|&count| count > 0).min().unwrap_or(0)
    }
}

/// The conclusion about several contenders, while it is being written.
struct Conclusion<'a> {
    ranking: &'a Ranking<'a>,
    sentences: Vec<String>,
    /// `true` if some contenders were too close to tell apart.
    has_ties: bool,
}

impl Conclusion<'_> {
    /// Compares contenders of which at least one passed.
    fn compare(&mut self, passed: &[&TestResults], failed: &[&TestResults]) {
        // A rule that rarely loses a value passes or fails by chance.
        let mut unlucky = failed.to_vec();
        unlucky.retain(|node| {
            let has_losses = reached_all(node).is_some_and(|reach| reach.value < 1.0);
            has_losses && !passed.iter().all(|other| is_more_reliable(other, node))
        });

        if let [only] = passed
            && unlucky.is_empty()
        {
            let name = self.ranking.name(only);
            self.sentences.push(format!(
                "Only {name} passed{}.",
                cost(only, self.ranking.source)
            ));
            return;
        }

        self.sentences.push(tally(passed.len(), failed.len()));
        let among = if failed.is_empty() { "" } else { "Of those, " };
        self.compare_costs(passed, among);
        if !unlucky.is_empty() {
            let rivals = match passed {
                [only] => short_name(only.test),
                _ => "those that passed".to_owned(),
            };
            self.has_ties = true;
            self.sentences.push(format!(
                "{} lost values, but {} cannot show that {rivals} would lose fewer.",
                names(&unlucky),
                self.runs()
            ));
        }
    }

    /// Compares contenders that all failed, by the share of values that reached all nodes.
    fn compare_failures(&mut self, nodes: &[&TestResults]) {
        self.sentences.push("No contender passed.".to_owned());

        let mut measured = nodes.to_vec();
        measured.retain(|node| reached_all(node).is_some());
        let most_reliable = measured
            .iter()
            .filter_map(|&node| Some((node, reached_all(node)?)))
            .max_by(|(_, a), (_, b)| a.value.total_cmp(&b.value));
        let Some((best, reach)) = most_reliable else {
            return;
        };
        if reach.value == 0.0 || reach.value == 1.0 {
            self.sentences.extend(describe_losses(best));
            return;
        }

        measured.retain(|node| !is_more_reliable(best, node));
        if measured.len() == 1 {
            self.sentences.push(format!(
                "{} came closest: {} of its values reached all nodes.",
                short_name(best.test),
                percent(reach.value)
            ));
        } else {
            self.add_tie("", &measured, "reliability");
            self.compare_costs(&measured, "Of those, ");
        }
    }

    /// Adds a sentence that starts with `among` for each side of the trade-off between `nodes`.
    fn compare_costs(&mut self, nodes: &[&TestResults], among: &str) {
        // A node that refuses values has nothing to spread, and would look cheap.
        let most = nodes
            .iter()
            .filter_map(|node| acknowledged(node))
            .fold(0.0, f64::max);
        let mut ranked = Vec::new();
        for &node in nodes {
            match acknowledged(node) {
                Some(share) if share < MIN_RELATIVE_AVAILABILITY * most => {
                    self.sentences.push(format!(
                        "{} is not ranked, because it acknowledged only {:.0}% of the values.",
                        short_name(node.test),
                        share * 100.0
                    ));
                }
                _ => ranked.push(node),
            }
        }
        let among = if ranked.len() < nodes.len() {
            "Of the others, "
        } else {
            among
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
            match leaders(&ranked, metric, self.ranking.source) {
                Some((value, leaders)) if leaders.len() == 1 => {
                    let name = self.ranking.name(leaders[0]);
                    self.sentences
                        .push(format!("{among}{name} {}.", metric.describe_best(value)));
                }
                Some((_, leaders)) => self.add_tie(among, &leaders, metric.noun()),
                None => {}
            }
        }
    }

    /// Recommends one of the strategies that `passed` for each of the [`NEEDS`].
    fn recommend(&mut self, passed: &[&TestResults], failed: usize) {
        for (need, metric, tolerances) in NEEDS {
            let mut candidates = passed.to_vec();
            candidates.retain(|node| tolerances.contains(&Tolerance::from_test(node.test)));
            let Some((value, leaders)) = leaders(&candidates, metric, self.ranking.source) else {
                continue;
            };

            let unit = if metric.is_latency() {
                "median"
            } else {
                "per op"
            };
            let name = short_name(leaders[0].test);
            let mut sentence = format!("{need}: try {name} ({} {unit}", metric.format(value));
            if leaders.len() > 1 {
                self.has_ties = true;
                let others = counted(leaders.len() as u64 - 1, "other", "others");
                sentence += &format!("; {others} too close to call");
            }
            self.sentences.push(sentence + ").");
        }
        self.sentences.push(tally(passed.len(), failed));
    }

    fn add_tie(&mut self, among: &str, nodes: &[&TestResults], noun: &str) {
        self.has_ties = true;
        self.sentences.push(format!(
            "{among}{} cannot be ranked by {noun} after {}.",
            names(nodes),
            self.runs()
        ));
    }

    fn runs(&self) -> String {
        counted(self.ranking.run_count(), "run", "runs")
    }

    /// Returns the sentences, followed by the way to get more runs if they are needed.
    fn finish(mut self) -> Vec<String> {
        let runs = self.ranking.run_count();
        let more = format!("--stress-count {}", SUGGESTED_RUNS.max(runs * MORE_RUNS));
        if runs == 1 {
            self.sentences.push(format!(
                "One run does not show how much the results vary. For more, use {more}."
            ));
        } else if self.has_ties {
            self.sentences.push(format!("For more runs, use {more}."));
        }
        self.sentences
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
            RankingMetric::Messages | RankingMetric::Bytes => {
                format!("sent the fewest {noun}, {value} per operation")
            }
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

fn names(nodes: &[&TestResults]) -> String {
    let names: Vec<String> = nodes.iter().map(|node| short_name(node.test)).collect();
    list(&names, MAX_NAMED)
}

fn tally(passed: usize, failed: usize) -> String {
    match (passed, failed) {
        (2, 0) => "Both contenders passed.".to_owned(),
        (_, 0) => format!("All {passed} contenders passed."),
        _ => format!("{passed} of {} contenders passed.", passed + failed),
    }
}

/// Returns a sentence about the values of `node` that reached all nodes, unless it lost none.
fn describe_losses(node: &TestResults) -> Option<String> {
    let reach = reached_all(node)?;
    if reach.value == 1.0 {
        None
    } else if reach.value == 0.0 {
        Some("No value reached all nodes.".to_owned())
    } else {
        Some(format!(
            "{} of its values reached all nodes.",
            percent(reach.value)
        ))
    }
}

/// Returns a clause such as `, with 1.66 messages per operation and a median latency of 281 ms`.
fn cost(node: &TestResults, source: LatencySource) -> String {
    let median = |metric: RankingMetric| Some(metric.format(measure(node, metric, source)?.median));
    let Some(messages) = median(RankingMetric::Messages) else {
        return String::new();
    };
    let mut text = format!(", with {messages} messages per operation");
    if let Some(latency) = median(RankingMetric::MedianLatency) {
        text += &format!(" and a median latency of {latency}");
    }
    text
}
