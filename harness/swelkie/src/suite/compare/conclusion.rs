//! Writes the conclusion that `swelkie compare` prints above its table, in at most three lines.
//!
//! The conclusion says how reliable the most reliable contenders were, which of those was the
//! cheapest and the fastest, and why the other contenders are ruled out. It names a single winner
//! by a metric only if the [evidence](super::evidence) shows that it beats the other most reliable
//! contenders by that metric. A contender is one of the programs or built-in nodes being compared.
//! With `--assert`, the winner is the cheapest of those contenders that met the limits.
//! Otherwise, a comparison with `--vary` names the settings that no other beats.
//! With `--all`, the conclusion normally recommends strategies instead.

use itertools::Itertools as _;
use swelkie_protocol::text::{counted, list, quantity, three_digits};
use swelkie_protocol::units::percent;

use super::evidence::{acknowledged, is_lower, loses_more, most_reliable, refuses_more};
use super::latency::{MAX, MEDIAN};
use super::limits::meets_limits;
use super::table::format_operations;
use super::{
    ContenderOutcome, LatencySource, Ranking, RankingKind, RankingMetric, Tolerance, measure,
    messages_per_value, reached_all, registry_entry, reports, successful_operations,
};
use crate::suite::TestResults;

/// The maximum number of contenders that a sentence names in one list.
const MAX_NAMED: usize = 3;

/// The maximum number of unbeaten settings that the conclusion names. The table marks all of them.
const MAX_UNBEATEN: usize = 5;

/// The smallest number of runs that is suggested.
const SUGGESTED_RUNS: u64 = 10;

/// The factor by which the conclusion suggests raising the number of runs. Four times as many runs
/// halve the width of a confidence interval.
const MORE_RUNS: u64 = 4;

/// Contenders without a clear winner are called close if their figures are within this factor.
/// Otherwise, it is the number of runs that leaves the winner open.
const CLOSE_FACTOR: f64 = 1.1;

/// The strategy that the conclusion recommends trying first. The user guide recommends the same
/// one. It applies to a survey, which is the comparison of all strategies that `--all` asks for.
const FIRST_CHOICE: &str = "flood-retry";

/// The answer of a comparison.
#[derive(Default)]
pub(super) struct Conclusion {
    /// At most three lines, of one or two sentences each.
    pub sentences: Vec<String>,
    /// How to get more runs, if the answer needs them.
    pub advice: Option<String>,
}

impl Ranking<'_> {
    /// Returns the summary of the table. It is empty if no run was completed.
    pub(super) fn conclusion(&self) -> Conclusion {
        let nodes: Vec<&TestResults> = self.results.tests.iter().collect();
        let counts = nodes.iter().map(|node| node.counts().completed());
        let Some(runs) = counts.filter(|&count| count > 0).min() else {
            return Conclusion::default();
        };

        let mut writer = Writer {
            ranking: self,
            has_ties: false,
        };
        let recommendations = match self.kind {
            RankingKind::Survey => writer.recommend(&nodes),
            RankingKind::Comparison => None,
        };
        let sentences = recommendations.unwrap_or_else(|| writer.compare(&nodes));

        let more = format!(
            "pass --stress-count {}",
            SUGGESTED_RUNS.max(runs * MORE_RUNS)
        );
        let advice = if runs == 1 && nodes.len() > 1 {
            Some(format!("{more} to see how much the results vary"))
        } else {
            writer
                .has_ties
                .then(|| format!("{more} to tell the contenders apart"))
        };
        Conclusion { sentences, advice }
    }

    /// Returns the most reliable contenders that no other beats. The result is empty unless they
    /// are the answer: the contenders come from `--vary`, there are no limits, and both metrics
    /// were measured.
    pub(super) fn unbeaten(&self) -> Vec<&TestResults<'_>> {
        if !self.is_varied() || self.has_limits() {
            return Vec::new();
        }

        let metric = self.second_metric();
        let nodes: Vec<&TestResults> = self.results.tests.iter().collect();
        let mut reliable = most_reliable(&nodes);
        if reliable
            .iter()
            .any(|node| measure(node, metric, self.source).is_none())
        {
            return Vec::new();
        }
        reliable.retain(|node| !self.is_beaten(node, metric));
        reliable
    }

    /// Returns `true` if some contenders come from `--vary`.
    pub(super) fn is_varied(&self) -> bool {
        let mut tests = self.results.suite.iter();
        tests.any(|test| !test.settings.is_empty())
    }

    fn has_limits(&self) -> bool {
        let mut tests = self.results.suite.iter();
        tests.any(|test| !test.spec.assertions().is_empty())
    }

    /// Returns the metric that is weighed against the messages.
    fn second_metric(&self) -> RankingMetric {
        match self.metric {
            RankingMetric::Messages | RankingMetric::Lost => RankingMetric::MedianLatency,
            other => other,
        }
    }
}

/// The reason why a contender cannot win.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Shortfall {
    Failed,
    Unknown,
    Skipped,
    RefusedValues,
    FewerOperations,
    MissedLimit,
    LostValues { is_cheaper: bool },
}

/// Writes the sentences of a [`Conclusion`].
struct Writer<'a> {
    ranking: &'a Ranking<'a>,
    /// `true` if some contenders could not be told apart.
    has_ties: bool,
}

impl Writer<'_> {
    fn names(&self, nodes: &[&TestResults]) -> String {
        let names: Vec<String> = nodes.iter().map(|node| self.ranking.label(node)).collect();
        list(&names, MAX_NAMED)
    }

    /// Returns the sentences about a comparison of `nodes`.
    fn compare(&mut self, nodes: &[&TestResults]) -> Vec<String> {
        // Judge reliability before the limits. Losing values or refusing requests would otherwise
        // be a way to meet a limit, and to win.
        let reliable = most_reliable(nodes);
        let mut eligible = reliable.clone();
        eligible.retain(|node| meets_limits(node));
        let has_limits = self.ranking.has_limits();
        let contenders = if reliable.len() < nodes.len() {
            "most reliable contenders"
        } else {
            "contenders"
        };

        let mut sentences = Vec::new();
        match eligible[..] {
            [] if reliable.is_empty() => {}
            [] => sentences.push(format!("None of the {contenders} met the limits.")),
            [only] if !has_limits => {
                sentences.push(self.describe_achievement(&self.names(&[only]), only));
            }
            // Name no winner if no value reached all nodes. Being the cheapest means nothing then.
            _ if eligible.iter().all(|node| reached_all(node) == Some(0.0)) => {
                let names = self.names(&eligible);
                sentences.push(format!("{names} {}.", describe_reach(&eligible)));
            }
            _ if has_limits => {
                // The user is choosing a node that should pass these limits in a test, so prefer a
                // valid one to one that loses values, even if it loses too few to be less reliable.
                let mut valid = eligible.clone();
                valid.retain(|node| ContenderOutcome::of(node) == ContenderOutcome::Passed);
                sentences.extend(if (1..eligible.len()).contains(&valid.len()) {
                    self.name_cheapest(&valid, "valid contenders")
                } else {
                    self.name_cheapest(&eligible, contenders)
                });
            }
            _ => {
                if let Some(answer) = self.name_unbeaten(&reliable) {
                    sentences.extend(answer);
                } else {
                    let (subject, among) = match nodes.len() {
                        count if count > reliable.len() => (self.names(&reliable), "Of these, "),
                        2 => ("Both contenders".to_owned(), ""),
                        count => (format!("All {count} contenders"), ""),
                    };
                    sentences.push(format!("{subject} {}.", describe_reach(&reliable)));
                    sentences.extend(self.name_winners(&reliable, among));
                }
            }
        }
        sentences.extend(self.describe_others(nodes, &reliable));
        sentences
    }

    /// Names the [unbeaten](Ranking::unbeaten) contenders, if there are any, and says what they
    /// achieved. `reliable` are the most reliable contenders.
    fn name_unbeaten(&mut self, reliable: &[&TestResults]) -> Option<Vec<String>> {
        let ranking = self.ranking;
        let unbeaten = ranking.unbeaten();
        let names: Vec<String> = unbeaten.iter().map(|node| ranking.label(node)).collect();
        let verb = if unbeaten.len() == 1 { "is" } else { "are" };
        let mut claim = format!(
            "{} {verb} unbeaten on messages and {}",
            list(&names, MAX_UNBEATEN),
            ranking.second_metric().noun(ranking.source)
        );
        if reliable.len() < ranking.results.tests.len() {
            claim += " among the most reliable contenders";
        }
        claim.push('.');

        match unbeaten[..] {
            [] => None,
            [only] => Some(vec![claim, self.describe_achievement("It", only)]),
            _ => {
                let reach = format!("They {}.", describe_reach(&unbeaten));
                let winners = self.name_winners(&unbeaten, "Of these, ");
                Some(vec![claim, [reach].into_iter().chain(winners).join(" ")])
            }
        }
    }

    /// Names the cheapest of the `eligible` nodes, which have met the limits, and describes it.
    /// `contenders` says from which contenders they were chosen.
    fn name_cheapest(&mut self, eligible: &[&TestResults], contenders: &str) -> [String; 2] {
        let (metric, superlative) = match self.ranking.metric {
            RankingMetric::Bytes => (RankingMetric::Bytes, "cheapest in bytes"),
            _ => (RankingMetric::Messages, "cheapest"),
        };
        let leaders = leaders(eligible, metric, self.ranking.source);
        let Some((&cheapest, rivals)) = leaders.split_first() else {
            let names = self.names(eligible);
            return [
                format!("Of the {contenders}, only {names} met the limits."),
                self.describe_achievement("It", eligible[0]),
            ];
        };

        let name = self.names(&[cheapest]);
        let mut answer =
            format!("{name} was the {superlative} of the {contenders} that met the limits");
        if !rivals.is_empty() {
            self.has_ties = true;
            answer += &format!(
                ", but the runs do not tell it apart from {}",
                self.names(rivals)
            );
        }
        [answer + ".", self.describe_achievement("It", cheapest)]
    }

    /// States what `node` achieved, and what that cost.
    fn describe_achievement(&self, subject: &str, node: &TestResults) -> String {
        let source = self.ranking.source;
        let mut costs = Vec::new();
        if let Some((messages, unit)) = self.messages(node) {
            let messages = quantity(messages, "message", "messages");
            costs.push(format!("{messages} per {unit}"));
        }
        if let Some(latency) = measure(node, RankingMetric::MedianLatency, source) {
            let latency = RankingMetric::MedianLatency.format(latency.median);
            costs.push(format!("a {} of {latency}", source.label(MEDIAN)));
        }

        let mut sentence = format!("{subject} {}", describe_reach(&[node]));
        if !costs.is_empty() {
            sentence += &format!(", at {}", costs.join(" and "));
        }
        sentence + "."
    }

    /// Returns the number of messages that `node` sent per value, with the name of that unit. If
    /// there is no such figure, returns the messages per operation.
    fn messages(&self, node: &TestResults) -> Option<(f64, &'static str)> {
        if let Some(messages) = messages_per_value(node) {
            return Some((messages.median, "value"));
        }
        let messages = measure(node, RankingMetric::Messages, self.ranking.source)?;
        Some((messages.median, "operation"))
    }

    /// Returns a sentence that names the cheapest and the fastest of `nodes`. If it names any
    /// contender, the sentence starts with the prefix `among`. Returns `None` if neither metric has
    /// any leaders.
    fn name_winners(&mut self, nodes: &[&TestResults], among: &str) -> Option<String> {
        // Name the winners by two metrics: the messages, and the metric that the user sorts by. If
        // the user sorts by messages or lost values, the second metric is the median latency.
        let metrics = match self.ranking.metric {
            RankingMetric::Messages | RankingMetric::Lost => {
                [RankingMetric::Messages, RankingMetric::MedianLatency]
            }
            other => [other, RankingMetric::Messages],
        };

        let leaders = metrics.map(|metric| leaders(nodes, metric, self.ranking.source));
        self.has_ties |= leaders.iter().any(|leaders| leaders.len() > 1);

        let mut clauses = Vec::new();
        let mut tied = Vec::new();
        let mut open = Vec::new();
        let mut doubts = Vec::new();
        let mut previous = None;
        for (metric, leaders) in metrics.into_iter().zip(&leaders) {
            match leaders[..] {
                [] => {}
                [winner] => {
                    let name = &winner.test.name;
                    let predicate = self.describe_best(winner, metric)?;
                    clauses.push(if previous.replace(name) == Some(name) {
                        predicate
                    } else {
                        format!("{} {predicate}", self.names(leaders))
                    });
                }
                _ if !are_close(leaders, metric, self.ranking.source) => {
                    if leaders.len() == nodes.len() {
                        open.push(metric.noun(self.ranking.source));
                    } else {
                        doubts.push(format!(
                            "there are too few runs to tell which of {} leads in {}",
                            self.names(leaders),
                            metric.noun(self.ranking.source)
                        ));
                    }
                }
                _ if leaders.len() == nodes.len() => tied.push(metric.noun(self.ranking.source)),
                _ => clauses.push(format!(
                    "{} share the lead in {}",
                    self.names(leaders),
                    metric.noun(self.ranking.source)
                )),
            }
        }

        // Say "all 3" if the sentence also names some of the contenders.
        let (subject, object) = if nodes.len() == 2 || (clauses.is_empty() && doubts.is_empty()) {
            ("they".to_owned(), "them".to_owned())
        } else {
            (
                format!("all {}", nodes.len()),
                format!("all {}", nodes.len()),
            )
        };
        if !tied.is_empty() {
            let metrics = tied.join(" or ");
            doubts.push(format!("{subject} are too close to rank by {metrics}"));
        }
        if !open.is_empty() {
            let metrics = open.join(" or ");
            doubts.push(format!(
                "there are too few runs to rank {object} by {metrics}"
            ));
        }

        let clauses = clauses.join(", and ");
        let mut doubts = doubts.join(", and ");
        match (clauses.is_empty(), doubts.is_empty()) {
            (true, true) => None,
            (true, false) => {
                doubts[..1].make_ascii_uppercase();
                Some(doubts + ".")
            }
            (false, true) => Some(format!("{among}{clauses}.")),
            (false, false) => Some(format!("{among}{clauses}, but {doubts}.")),
        }
    }

    /// Says that `node` is the best by `metric`, as the predicate of a sentence.
    fn describe_best(&self, node: &TestResults, metric: RankingMetric) -> Option<String> {
        let noun = metric.noun(self.ranking.source);
        let value = metric.format(measure(node, metric, self.ranking.source)?.median);
        Some(match metric {
            RankingMetric::Messages => {
                let (messages, unit) = self.messages(node)?;
                format!(
                    "sent the fewest {noun} ({} per {unit})",
                    metric.format(messages)
                )
            }
            RankingMetric::Bytes => format!("sent the fewest {noun} ({value} per operation)"),
            RankingMetric::MedianLatency | RankingMetric::MaxLatency | RankingMetric::Lost => {
                format!("had the lowest {noun} ({value})")
            }
        })
    }

    /// Returns a sentence that says which `nodes` are ruled out and why, or `None` if all of them
    /// are `reliable` and have met the limits.
    fn describe_others(&self, nodes: &[&TestResults], reliable: &[&TestResults]) -> Option<String> {
        let mut groups: Vec<(Shortfall, Vec<&TestResults>)> = Vec::new();
        for &node in nodes {
            let is_reliable = reliable
                .iter()
                .any(|other| other.test.name == node.test.name);
            let shortfall = if !is_reliable {
                self.find_shortfall(node, nodes, reliable)
            } else if !meets_limits(node) {
                Shortfall::MissedLimit
            } else {
                continue;
            };
            match groups.iter_mut().find(|(other, _)| *other == shortfall) {
                Some((_, members)) => members.push(node),
                None => groups.push((shortfall, vec![node])),
            }
        }

        let mut clauses = groups
            .iter()
            .map(|(shortfall, members)| self.describe_shortfall(*shortfall, members));
        (!groups.is_empty()).then(|| clauses.join("; ") + ".")
    }

    /// Returns a clause that says that `nodes` have this `shortfall`.
    fn describe_shortfall(&self, shortfall: Shortfall, nodes: &[&TestResults]) -> String {
        let mut text = self.names(nodes);
        match shortfall {
            Shortfall::Failed => text += " failed",
            Shortfall::Unknown => text += " had a run without a verdict",
            Shortfall::Skipped => text += " did not finish a run",
            Shortfall::MissedLimit => text += " did not meet the limits",
            Shortfall::RefusedValues => text += " acknowledged fewer values",
            Shortfall::FewerOperations => {
                text += " had fewer successful operations";
                let counts = nodes
                    .iter()
                    .map(|node| Some(successful_operations(node)?.median));
                if let Some(range) = format_range(counts, format_operations) {
                    text += &format!(" ({range} per run)");
                }
            }
            Shortfall::LostValues { is_cheaper } => {
                if is_cheaper {
                    text += " sent fewer messages";
                    let costs = nodes
                        .iter()
                        .map(|node| Some(messages_per_value(node)?.median));
                    if let Some(range) = format_range(costs, three_digits) {
                        text += &format!(" ({range} per value)");
                    }
                    text += ", but";
                }

                text += " lost more values";
                let shares = nodes.iter().map(|node| reached_all(node));
                if let Some(range) = format_range(shares, percent) {
                    text += &format!(" ({range} reached all nodes)");
                }
            }
        }
        text
    }

    /// Returns the reason why `node` is not in `reliable`. `nodes` are all contenders.
    fn find_shortfall(
        &self,
        node: &TestResults,
        nodes: &[&TestResults],
        reliable: &[&TestResults],
    ) -> Shortfall {
        match ContenderOutcome::of(node) {
            ContenderOutcome::Failed => return Shortfall::Failed,
            ContenderOutcome::Unknown => return Shortfall::Unknown,
            ContenderOutcome::Skipped => return Shortfall::Skipped,
            ContenderOutcome::Passed | ContenderOutcome::LostValues => {}
        }

        let mut measured = nodes
            .iter()
            .filter(|other| ContenderOutcome::of(other).is_comparable());
        if measured.clone().any(|other| refuses_more(node, other)) {
            return Shortfall::RefusedValues;
        }
        if !measured.any(|other| loses_more(node, other)) {
            return Shortfall::FewerOperations;
        }
        let is_cheaper = reliable
            .iter()
            .all(|other| is_lower(node, other, RankingMetric::Messages, self.ranking.source));
        Shortfall::LostValues { is_cheaper }
    }

    /// Recommends the [`FIRST_CHOICE`], and the `strategies` that improve on it. Returns `None` if the
    /// first choice has not passed.
    fn recommend(&mut self, strategies: &[&TestResults]) -> Option<Vec<String>> {
        let source = self.ranking.source;
        let mut candidates = strategies.to_vec();
        candidates.retain(|node| {
            ContenderOutcome::of(node) == ContenderOutcome::Passed
                && meets_limits(node)
                && Tolerance::from_test(node.test) == Tolerance::LossAndKills
        });
        let first = *candidates.iter().find(|node| {
            registry_entry(node.test).is_some_and(|entry| entry.name == FIRST_CHOICE)
        })?;

        let mut sentences = vec![format!(
            "Start with {FIRST_CHOICE}, because it is the simplest strategy that tolerates message \
             loss and kills."
        )];
        for (problem, metric) in [
            ("sends too many messages", RankingMetric::Messages),
            ("is too slow", RankingMetric::MedianLatency),
        ] {
            let leaders = leaders(&candidates, metric, source);
            let Some(&best) = leaders
                .first()
                .filter(|best| is_lower(best, first, metric, source))
            else {
                continue;
            };

            let [own, other] = [
                measure(best, metric, source)?,
                measure(first, metric, source)?,
            ]
            .map(|figure| metric.format(figure.median));
            let unit = if metric.is_latency() {
                ""
            } else {
                " per operation"
            };
            let mut figures = format!("{own}{unit} instead of {other}");
            if leaders.len() > 1 {
                self.has_ties = true;
                let others = counted(leaders.len() as u64 - 1, "other", "others");
                figures += &if are_close(&leaders, metric, source) {
                    format!("; {others} too close to call")
                } else {
                    format!("; too few runs to rule out {others}")
                };
            }
            sentences.push(format!(
                "If it {problem}, try {}, which tolerates the same ({figures}).",
                best.test.name
            ));
        }
        Some(sentences)
    }
}

impl RankingMetric {
    fn noun(self, source: LatencySource) -> String {
        match self {
            RankingMetric::Messages => "messages".to_owned(),
            RankingMetric::MedianLatency => source.label(MEDIAN),
            RankingMetric::MaxLatency => source.label(MAX),
            RankingMetric::Bytes => "bytes".to_owned(),
            RankingMetric::Lost => "number of lost values".to_owned(),
        }
    }
}

/// Returns the node with the lowest `metric`, followed by the nodes that the runs do not tell
/// apart from it. The result is empty if the lowest value is unknown, or if fewer than two nodes
/// were measured.
fn leaders<'a>(
    nodes: &[&'a TestResults<'a>],
    metric: RankingMetric,
    source: LatencySource,
) -> Vec<&'a TestResults<'a>> {
    // Name no leader if some latency could not be measured, because that latency may be the lowest.
    let mut runs = nodes.iter().flat_map(|node| reports(node));
    if runs.any(|report| metric.value(report, source).is_err()) {
        return Vec::new();
    }

    let mut measured: Vec<(f64, &TestResults)> = nodes
        .iter()
        .filter_map(|&node| Some((measure(node, metric, source)?.median, node)))
        .collect();
    measured.sort_by(|(a, _), (b, _)| a.total_cmp(b));

    let [(_, best), _, ..] = measured[..] else {
        return Vec::new();
    };
    let nodes = measured.into_iter().map(|(_, node)| node);
    nodes
        .filter(|node| !is_lower(best, node, metric, source))
        .collect()
}

/// Returns `true` if all `nodes` have about the same figure for `metric`.
fn are_close(nodes: &[&TestResults], metric: RankingMetric, source: LatencySource) -> bool {
    let figures = nodes
        .iter()
        .filter_map(|node| Some(measure(node, metric, source)?.median));
    let range = figures.minmax().into_option();
    range.is_none_or(|(lowest, highest)| highest <= CLOSE_FACTOR * lowest)
}

/// Formats the range of `figures`, as in `3 to 5`. Returns `None` if any of them is unknown.
fn format_range(
    figures: impl Iterator<Item = Option<f64>>,
    format: fn(f64) -> String,
) -> Option<String> {
    let figures: Vec<f64> = figures.collect::<Option<_>>()?;
    let (lowest, highest) = figures.into_iter().minmax().into_option()?;
    Some([lowest, highest].map(format).iter().dedup().join(" to "))
}

/// Describes the share of the values of `nodes` that reached all nodes, as the predicate of a sentence.
fn describe_reach(nodes: &[&TestResults]) -> String {
    let shares: Option<Vec<f64>> = nodes.iter().map(|node| reached_all(node)).collect();
    let range = shares.and_then(|shares| shares.into_iter().minmax().into_option());
    let Some((lowest, highest)) = range else {
        let have_passed = nodes
            .iter()
            .all(|node| ContenderOutcome::of(node) == ContenderOutcome::Passed);
        let outcome = if have_passed {
            "passed"
        } else {
            "ran, but values were lost"
        };
        return outcome.to_owned();
    };

    // Say "acknowledged value" if some values were not acknowledged. The share leaves out the
    // values that a node refused, or never received because of a fault.
    let mut shares = nodes.iter().filter_map(|node| acknowledged(node));
    let value = if shares.any(|share| share < 1.0) {
        "acknowledged value"
    } else {
        "value"
    };
    if lowest == 1.0 {
        format!("reached all nodes with every {value}")
    } else if highest == 0.0 {
        format!("did not reach all nodes with any {value}")
    } else {
        let range = [lowest, highest].map(percent).iter().dedup().join(" to ");
        format!("reached all nodes with {range} of the {value}s")
    }
}
