//! The sentences with which the output of `swelkie compare` begins: the answer, what the best
//! contenders achieved, and what that rests on. The [table](super::table) has the other contenders.

use itertools::Itertools as _;
use swelkie_protocol::text::{counted, grouped, list, quantity};
use swelkie_protocol::units::percent;

use super::contender::Contender;
use super::decision::{Answer, Front, Id, Reason, Standing};
use super::display::format_counts;
use super::latency::{MAX, MEDIAN};
use super::{Extent, Latency, Network, Ranking, RankingMetric, describe_network};
use crate::suite::Counts;
use crate::suite::scorecard::{format_limit, label};

/// The maximum number of contenders that a sentence names in one list. The table has all of them.
const MAX_NAMED: usize = 3;

/// The same limit for the contenders that are the answer.
const MAX_BEST: usize = 5;

/// The number of runs that is suggested. Four times the default halves a confidence interval.
const SUGGESTED_RUNS: u64 = 12;

/// The answer of a comparison.
#[derive(Default)]
pub(super) struct Conclusion {
    /// The title of the page, if the first sentence is about only one of several networks.
    pub title: Option<String>,
    /// A few lines, of one or two sentences each.
    pub sentences: Vec<String>,
}

impl Ranking<'_> {
    pub(super) fn conclusion(&self) -> Conclusion {
        let mut conclusion = Conclusion::default();
        if let Extent::Shard(_) = self.extent {
            let text =
                "This is only one shard of the comparison. To get the answer, run `swelkie merge`.";
            conclusion.sentences.push(text.to_owned());
            return conclusion;
        }

        let mut advice = Vec::new();
        let mut lines = Vec::new();
        for network in &self.networks {
            let mut writer = Writer {
                ranking: self,
                network,
                answer: Vec::new(),
                details: Vec::new(),
                advice: &mut advice,
            };
            writer.write();
            if self.networks.len() == 1 {
                conclusion.sentences = [writer.answer, writer.details].concat();
            } else if !writer.answer.is_empty() {
                lines.push((
                    describe_network(&network.nodes[0].test.network),
                    writer.answer,
                ));
            }
        }

        let networks = self.networks.len();
        let choices = self
            .networks
            .iter()
            .filter_map(|each| each.decision.winner())
            .count();
        match lines.iter().map(|(_, answer)| answer).all_equal_value() {
            Ok(answer) if lines.len() == networks => conclusion.sentences.push(match &answer[..] {
                [choice] if choices == networks => {
                    format!("{} on every network.", choice.trim_end_matches('.'))
                }
                _ => format!("On every network: {}", answer.join(" ")),
            }),
            _ if lines.is_empty() => {}
            _ => {
                let lines = lines
                    .iter()
                    .map(|(name, answer)| format!("{name}: {}", answer.join(" ")));
                conclusion.sentences.extend(lines);
                conclusion.title = Some(match choices {
                    0 => format!("Results on {networks} networks"),
                    _ => format!("There is a choice for {choices} of {networks} networks."),
                });
            }
        }

        conclusion.sentences.extend(self.explain_undecided());
        conclusion.sentences.extend(advice.into_iter().unique());
        conclusion
    }

    /// Says what would decide the first contender that the answer names for its lack of a verdict.
    fn explain_undecided(&self) -> Option<String> {
        let (network, id) = self
            .networks
            .iter()
            .find_map(|network| Some((network, *network.decision.undecided.first()?)))?;
        let node = network.node(id);
        let (_, run) = node.worst_run()?;

        // The anomaly says what was missing, and has the advice that fits the run.
        let anomaly = run.report().and_then(|report| report.anomalies.first());
        let reason = anomaly.map_or(run.description(), |anomaly| &anomaly.text);
        Some(format!("{}, {}: {reason}", node.test.name, run.name()))
    }

    /// Says what has become of `rows`, as in `a and b missed a limit, and c failed`.
    pub(super) fn describe_standings(rows: &[(&Contender, Standing)]) -> String {
        let standings = rows
            .iter()
            .map(|&(_, standing)| standing)
            .sorted()
            .rev()
            .dedup();
        let clauses = standings.map(|standing| {
            let own = rows.iter().filter(|(_, other)| *other == standing);
            let names = own
                .map(|(node, _)| node.test.contender_name())
                .unique()
                .collect_vec();
            let predicate = match standing {
                Standing::MissedLimit => "missed a limit",
                Standing::NoVerdict => "had no verdict",
                other => other.name(),
            };
            format!("{} {predicate}", list(&names, MAX_NAMED))
        });
        clauses.collect_vec().join(", and ")
    }
}

/// Writes the sentences about one network.
struct Writer<'a> {
    ranking: &'a Ranking<'a>,
    network: &'a Network<'a>,
    /// The sentences that are printed even if there are several networks.
    answer: Vec<String>,
    details: Vec<String>,
    /// The advice for all networks, which may repeat itself.
    advice: &'a mut Vec<String>,
}

impl<'a> Writer<'a> {
    fn write(&mut self) {
        let Network { nodes, decision } = self.network;
        let ranking = self.ranking;

        match &decision.answer {
            Answer::Choice {
                winner, low_share, ..
            } => {
                let node = self.network.node(*winner);
                let mut choice = format!("The choice is {}", self.names(&[*winner]));
                // A winner has shown that it passes, but its few runs in the comparison cannot show
                // that it is the cheapest.
                if let (Some(confirmation), 1) = (&node.confirmation, ranking.networks.len()) {
                    choice += &format!(
                        ", which {}",
                        confirmation.describe_pass(node.runs.len() as u64)
                    );
                }
                self.answer.push(choice + ".");

                if let Some(served) = low_share {
                    let [successes, trials] = [served.successes, served.trials].map(grouped);
                    self.answer.push(format!(
                        "Only {successes} of {trials} operations succeeded."
                    ));
                }
                if !decision.undecided.is_empty() {
                    let names = self.names(&decision.undecided);
                    self.answer
                        .push(format!("{names} cost less, but had no verdict."));
                }
                let subject = if self.answer.len() == 1 {
                    "It"
                } else {
                    node.test.contender_name()
                };
                self.details.push(self.describe_achievement(subject, node));
            }
            Answer::TradeOff(front) if ranking.rules.confirms => {
                self.answer.push(format!(
                    "{} are unbeaten on {} and {}{}.",
                    ranking.names(&self.nodes(&front.members), MAX_BEST),
                    ranking.rules.cost().noun(ranking.latency),
                    decision.time.noun(ranking.latency),
                    if decision.eligible.len() < nodes.len() {
                        " among the most reliable contenders"
                    } else {
                        ""
                    },
                ));
                let reach = format!("They {}.", describe_reach(&self.nodes(&front.members)));
                let leaders = self.name_leaders(front, "Of these, ");
                self.details
                    .push([reach].into_iter().chain(leaders).join(" "));
                self.advice
                    .push("To get one confirmed choice, add a limit with --assert.".to_owned());
            }
            Answer::TradeOff(front) => self.describe_front(front),
            Answer::Advice(first, alternatives) => {
                self.answer.push(format!(
                    "Start with {}, because it is the simplest strategy that tolerates message loss and kills.",
                    self.network.node(*first).test.contender_name()
                ));
                for (metric, leaders) in alternatives {
                    let sentence = self.describe_alternative(*first, *metric, leaders);
                    self.details.extend(sentence);
                }
                return;
            }
            Answer::Confirm { .. } if ranking.extent == Extent::Merged => {
                self.answer.push(self.because("a merge confirms none"));
                let best = &decision.eligible[..decision.eligible.len().min(MAX_BEST)];
                let names = ranking.names(&self.nodes(best), MAX_BEST);
                self.answer
                    .push(format!("To get a choice, repeat {names} without --shard."));
            }
            Answer::Confirm { .. } => self
                .answer
                .push(self.because("the comparison was interrupted")),
            // The line above the conclusion says that the comparison is incomplete.
            Answer::NoChoice(Reason::RunsMissing, _) => return,
            Answer::NoChoice(reason, front) => {
                let sentence = self.explain(reason);
                self.answer.extend(sentence);
                self.describe_front(front);
            }
        }
        self.details.extend(self.describe_cheaper_loser());
    }

    /// Says why there is no choice, unless that goes without saying.
    fn explain(&mut self, reason: &Reason) -> Option<String> {
        let decision = &self.network.decision;
        match reason {
            Reason::RunsMissing | Reason::NoRival => None,
            Reason::NoneComparable => {
                Some(Ranking::describe_standings(&self.network.rows().collect_vec()) + ".")
            }
            Reason::NoneMetLimits => {
                let standings = &decision.standings;
                let which = if standings
                    .values()
                    .all(|&each| each == Standing::MissedLimit)
                {
                    "contenders"
                } else if decision.undecided.is_empty() {
                    "most reliable contenders"
                } else {
                    "most reliable contenders with a verdict"
                };
                Some(format!("None of the {which} met the limits."))
            }
            Reason::ValuesMissing => {
                let best = decision.standings[&decision.eligible[0]];
                Some(self.because(&format!("the best of them {}", best.name())))
            }
            Reason::NoVerdict => Some(self.because(&self.describe_standings(&decision.undecided))),
            Reason::MayBeChance(id) => {
                self.advise_more_runs();
                Some(self.because(&format!(
                    "{} lost so few values that it may be chance",
                    self.names(&[*id])
                )))
            }
            Reason::Unconfirmed(stopped) => {
                if decision.standings.values().contains(&Standing::Passed) {
                    self.advice.push(
                        "They may share a bug, so Swelkie has not tried the others.".to_owned(),
                    );
                }
                Some(self.because(&format!(
                    "in further runs, {}",
                    self.describe_standings(stopped)
                )))
            }
        }
    }

    fn because(&self, reason: &str) -> String {
        let noun = if self.ranking.is_varied {
            "setting"
        } else {
            "contender"
        };
        format!("No {noun} is recommended, because {reason}.")
    }

    fn nodes(&self, ids: &[Id]) -> Vec<&'a Contender<'a>> {
        ids.iter().map(|&id| self.network.node(id)).collect()
    }

    fn names(&self, ids: &[Id]) -> String {
        self.ranking.names(&self.nodes(ids), MAX_NAMED)
    }

    fn describe_standings(&self, ids: &[Id]) -> String {
        let rows = self
            .network
            .rows()
            .filter(|(node, _)| ids.contains(&node.entry.id));
        Ranking::describe_standings(&rows.collect_vec())
    }

    fn advise_more_runs(&mut self) {
        if !self.ranking.rules.is_run_count_given && !self.ranking.rules.confirms {
            self.advice.push(format!(
                "To tell the contenders apart, pass --stress-count {SUGGESTED_RUNS}."
            ));
        }
    }

    /// Says in which respect each member of `front` is the best, and what they achieved.
    fn describe_front(&mut self, front: &Front) {
        let members = self.nodes(&front.members);
        let names = self.names(&front.members);
        let mut sentences = match members[..] {
            [] => return,
            [only] => vec![self.describe_achievement(&names, only)],
            _ => {
                let (among, claim) = match self.ranking.rules.has_limits {
                    true => (
                        "Of the most reliable contenders that met the limits, ",
                        " met the limits, and",
                    ),
                    false if members.len() < self.network.nodes.len() => {
                        ("Of the most reliable contenders, ", "")
                    }
                    false => ("", ""),
                };
                let reach = format!("{names}{claim} {}.", describe_reach(&members));
                self.name_leaders(front, among)
                    .into_iter()
                    .chain([reach])
                    .collect()
            }
        };
        self.answer.push(sentences.remove(0));
        self.details.extend(sentences);
    }

    /// Names the leaders of `front` by each metric, if there are any. `among` precedes the first name.
    fn name_leaders(&mut self, front: &Front, among: &str) -> Option<String> {
        let ranking = self.ranking;
        let mut claims = Vec::new();
        let mut ties = Vec::new();
        let mut previous = None;

        // The metric that the user sorts by comes first.
        let all = front.leaders.iter();
        for (metric, leaders) in all.sorted_by_key(|(metric, _)| *metric != ranking.rules.sort) {
            let noun = metric.noun(ranking.latency);
            let [leader] = leaders[..] else {
                ties.push((self.names(leaders), noun));
                continue;
            };

            let subject = match previous.replace(leader) {
                None => format!("{among}{}", self.names(leaders)),
                Some(other) if other == leader => "It".to_owned(),
                Some(_) => self.names(leaders),
            };
            let verb = if metric.is_latency() {
                "had the lowest"
            } else {
                "sent the fewest"
            };
            let figure = format_figure(self.network.node(leader), *metric)?;
            claims.push(format!("{subject} {verb} {noun} ({figure})."));
        }

        for tie in ties.chunk_by(|first, second| first.0 == second.0) {
            self.advise_more_runs();
            let nouns = tie.iter().map(|(_, noun)| noun).join(" or ");
            claims.push(format!(
                "The runs do not show which of {} is best by {nouns}.",
                tie[0].0
            ));
        }
        (!claims.is_empty()).then(|| claims.join(" "))
    }

    /// States what `node` achieved, and what that cost. If there are limits, it gives their figures,
    /// because a similar figure would seem to be the one that a limit applies to.
    fn describe_achievement(&self, subject: &str, node: &Contender) -> String {
        let limits = self.ranking.limits();
        let metric = self.ranking.rules.cost();

        let mut costs = Vec::new();
        if let Some((cost, unit)) = node.cost(metric)
            && !limits
                .iter()
                .any(|each| each.name == metric.name(&node.test.spec))
        {
            let amount = match metric {
                RankingMetric::Bytes => quantity(cost.mean.as_f64(), "byte", "bytes"),
                _ => quantity(cost.mean.as_f64(), "message", "messages"),
            };
            costs.push(format!("{amount} per {unit}"));
        }
        if let Some(latency) = node.entry.measure(RankingMetric::MedianLatency)
            && latency.is_known()
            && limits.is_empty()
        {
            let latency = RankingMetric::MedianLatency.format(latency.mean);
            costs.push(format!(
                "a {} of {latency}",
                self.ranking.latency.label(MEDIAN)
            ));
        }

        let mut text = format!("{subject} {}", describe_reach(&[node]));
        if !costs.is_empty() {
            text += &format!(", at {}", list(&costs, costs.len()));
        }
        if !limits.is_empty() {
            let mut figures = limits.iter().filter_map(|metric| {
                let limit = metric.limit?;
                let worst = limit.format_measured(node.worst(metric)?.value);
                Some(format!(
                    "{} {worst} (limit {})",
                    label(&metric.name),
                    format_limit(limit)
                ))
            });
            text += &format!(". At worst: {}", figures.join(", "));
        }
        text + "."
    }

    fn describe_cheaper_loser(&self) -> Option<String> {
        let id = self.network.decision.cheaper_loser?;
        let node = self.network.node(id);
        let cost = self.ranking.rules.cost();
        Some(format!(
            "{} sent fewer {} ({}), but lost more values ({} reached all nodes).",
            self.names(&[id]),
            cost.noun(self.ranking.latency),
            format_figure(node, cost)?,
            percent(node.reached_all()?)
        ))
    }

    /// Recommends the best of the `leaders` by `metric` in place of the strategy `first`.
    fn describe_alternative(
        &mut self,
        first: Id,
        metric: RankingMetric,
        leaders: &[Id],
    ) -> Option<String> {
        let [best, first] = [leaders[0], first].map(|id| self.network.node(id));
        let [own, other] = [best.entry.measure(metric)?, first.entry.measure(metric)?]
            .map(|figure| metric.format(figure.mean));
        let (problem, unit) = if metric.is_latency() {
            ("is too slow".to_owned(), "")
        } else {
            (
                format!("sends too many {}", metric.noun(self.ranking.latency)),
                " per operation",
            )
        };

        let mut figures = format!("{own}{unit} instead of {other}");
        if leaders.len() > 1 {
            self.advise_more_runs();
            let others = counted(leaders.len() as u64 - 1, "other", "others");
            figures += &format!("; the runs do not rule out {others}");
        }
        let name = best.test.contender_name();
        Some(format!(
            "If it {problem}, try {name}, which tolerates the same ({figures})."
        ))
    }
}

impl RankingMetric {
    pub(super) fn noun(self, latency: Latency) -> String {
        match self {
            RankingMetric::Messages => "messages".to_owned(),
            RankingMetric::MedianLatency => latency.label(MEDIAN),
            RankingMetric::MaxLatency => latency.label(MAX),
            RankingMetric::Bytes => "bytes".to_owned(),
            RankingMetric::Lost => "number of lost values".to_owned(),
        }
    }
}

/// Formats the mean of `metric` for `node`, such as `3.42 per value` or `295 ms`.
fn format_figure(node: &Contender, metric: RankingMetric) -> Option<String> {
    if metric.is_latency() {
        return Some(metric.format(node.entry.measure(metric)?.mean));
    }
    let (cost, unit) = node.cost(metric)?;
    Some(format!("{} per {unit}", metric.format(cost.mean)))
}

/// Describes the share of the values of `nodes` that reached all nodes, and the number of runs that
/// it rests on, as the predicate of a sentence.
fn describe_reach(nodes: &[&Contender]) -> String {
    let counts = nodes
        .iter()
        .map(|node| Counts::from_runs(node.comparable_runs()).completed());
    let runs = format_counts(counts, "run", "runs");
    let shares: Option<Vec<f64>> = nodes.iter().map(|node| node.reached_all()).collect();
    let range = shares.and_then(|shares| shares.into_iter().minmax().into_option());
    let Some((lowest, highest)) = range else {
        return if nodes.iter().all(|node| node.worst_run().is_none()) {
            format!("passed {runs}")
        } else {
            format!("completed {runs}, but values were lost")
        };
    };

    let is_partial = nodes.iter().any(|node| node.has_uncounted_values());
    let value = if is_partial {
        "acknowledged value"
    } else {
        "value"
    };
    if lowest == 1.0 {
        format!("reached all nodes with every {value} in {runs}")
    } else if highest == 0.0 {
        format!("did not reach all nodes with any {value} in {runs}")
    } else {
        let range = [lowest, highest].map(percent).iter().dedup().join(" to ");
        format!("reached all nodes with {range} of the {value}s in {runs}")
    }
}
