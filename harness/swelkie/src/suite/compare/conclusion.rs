//! The sentences with which the output of `swelkie compare` begins: the choice, what it achieved,
//! and what that rests on. The [table](super::table) says why each other contender is ruled out.
//!
//! A contender is one of the programs or built-in nodes being compared. The sentences choose only
//! among the [eligible](Choice::eligible) ones, and call one of those better than the others only if
//! the [judge](crate::suite::judge) shows that it is.

use itertools::Itertools as _;
use swelkie_protocol::text::{counted, quantity, three_digits};
use swelkie_protocol::units::percent;
use swelkie_store::MESSAGES_PER_OPERATION;

use super::choice::{Choice, Shortfall, cheapest, leaders};
use super::contender::{Contender, ContenderOutcome};
use super::display::format_counts;
use super::latency::{MAX, MEDIAN};
use super::{
    Latency, Ranking, RankingKind, RankingMetric, Tolerance, describe_network, registry_entry,
};
use crate::suite::Counts;
use crate::suite::scorecard::{format_limit, label};

/// The maximum number of contenders that a sentence names in one list.
const MAX_NAMED: usize = 3;

/// The maximum number of unbeaten settings that the conclusion names. The table marks all of them.
const MAX_UNBEATEN: usize = 5;

/// The smallest number of runs that is suggested.
const SUGGESTED_RUNS: u64 = 10;

/// The factor by which the conclusion suggests raising the number of runs. Four times as many runs
/// halve the width of a confidence interval.
const MORE_RUNS: u64 = 4;

/// The strategy that the conclusion recommends trying first. The user guide recommends the same
/// one. It applies to a survey, which is the comparison of all strategies that `--all` asks for.
const FIRST_CHOICE: &str = "flood-retry";

/// The sentence that a shard prints instead of an answer.
const SHARD: &str =
    "This is only one shard of the comparison. To get the answer, run `swelkie merge`.";

/// The answer of a comparison.
#[derive(Default)]
pub(super) struct Conclusion {
    /// The title of the page, if the first sentence is about only one of several networks.
    pub title: Option<String>,
    /// A few lines, of one or two sentences each.
    pub sentences: Vec<String>,
    /// How to get more runs, if the answer needs them.
    pub advice: Option<String>,
}

impl Ranking<'_> {
    /// Returns `true` for a sweep with limits. Its confirmation takes the place of more runs, so it
    /// neither asks for those nor mentions ties.
    fn is_tuning(&self) -> bool {
        self.is_varied && self.has_limits()
    }

    /// Returns the summary of the table. It is empty if no run was completed.
    pub(super) fn conclusion(&self) -> Conclusion {
        if self.is_shard {
            return Conclusion {
                sentences: vec![SHARD.to_owned()],
                ..Conclusion::default()
            };
        }

        let counts = self
            .contenders
            .iter()
            .map(|node| Counts::from_runs(node.runs).completed());
        let Some(runs) = counts.filter(|&count| count > 0).min() else {
            return Conclusion::default();
        };

        let choices: Vec<Choice> = self.choices().collect();
        let mut has_ties = false;
        let mut sentences = Vec::new();
        for choice in &choices {
            let mut writer = Writer {
                ranking: self,
                choice,
                has_ties: false,
            };
            let network = describe_network(&choice.nodes[0].test.network);
            if network.is_empty() {
                sentences = writer.describe();
            } else {
                sentences.push(format!("{network}: {}", writer.summarize()));
            }
            has_ties |= writer.has_ties;
        }

        let mut title = None;
        if choices.len() > 1 {
            let winners: Vec<&str> = choices
                .iter()
                .filter_map(|choice| self.chosen(choice))
                .map(|node| node.test.contender_name())
                .collect();
            let networks = choices.len();

            if winners.is_empty() {
                title = Some(format!("Results on {networks} networks"));
            } else if winners.len() == networks && winners.iter().all_equal() {
                sentences = vec![format!("The choice is {} on every network.", winners[0])];
            } else {
                let decided = winners.len();
                title = Some(format!(
                    "There is a choice for {decided} of {networks} networks."
                ));
            }
        }

        let more = format!(
            "pass --stress-count {}",
            SUGGESTED_RUNS.max(runs * MORE_RUNS)
        );
        let advice = if runs == 1 && choices[0].nodes.len() > 1 && !self.is_tuning() {
            Some(format!("{more} to see how much the results vary"))
        } else if choices
            .iter()
            .any(|each| each.has_given_up() && !each.eligible.is_empty())
        {
            Some("to try the others, repeat the command without those that failed later".to_owned())
        } else {
            has_ties.then(|| format!("{more} to tell the contenders apart"))
        };
        Conclusion {
            title,
            sentences,
            advice,
        }
    }
}

/// Writes the sentences of a [`Conclusion`].
struct Writer<'a> {
    ranking: &'a Ranking<'a>,
    choice: &'a Choice<'a, 'a>,
    /// `true` if some contenders could not be told apart.
    has_ties: bool,
}

impl Writer<'_> {
    fn names(&self, nodes: &[&Contender]) -> String {
        self.ranking.names(nodes, MAX_NAMED)
    }

    /// Returns `true` if there is a contender to name. Once a better one has failed its confirmation,
    /// the best of the rest is named only if it could still be confirmed.
    fn has_best(&self) -> bool {
        let is_ruled_out = self.choice.rejected_count() > 0 && self.has_lost_values();
        !self.choice.has_given_up() && !self.choice.eligible.is_empty() && !is_ruled_out
    }

    /// Returns `true` if the eligible contenders have lost values. Either all of them have, or none.
    fn has_lost_values(&self) -> bool {
        let best = self.choice.eligible.first();
        best.is_some_and(|node| node.outcome == ContenderOutcome::LostValues)
    }

    /// Returns the answer for one of several networks, without what the choice achieved.
    fn summarize(&mut self) -> String {
        if let Some(node) = self.ranking.chosen(self.choice) {
            return format!("The choice is {}.", self.names(&[node]));
        }
        if let Some(first) = self.recommend().and_then(|all| all.into_iter().next()) {
            return first;
        }

        let mut sentences = Vec::from_iter(self.explain_no_winner());
        if self.has_best() {
            sentences.extend(self.choose().into_iter().next());
        }
        sentences.join(" ")
    }

    /// Returns the sentences about a comparison on a single network.
    fn describe(&mut self) -> Vec<String> {
        if let Some(recommendations) = self.recommend() {
            return recommendations;
        }

        let mut sentences = Vec::from_iter(self.explain_no_winner());
        if !self.has_best() {
            return sentences;
        }

        sentences.extend(self.choose());
        if self.choice.unbeaten.len() > 1 && self.choice.candidate.is_none() {
            sentences.push(
                "No further runs have confirmed this. To get one confirmed setting, add a limit \
                 with --assert."
                    .to_owned(),
            );
        }
        sentences.extend(self.describe_cheaper_loser());
        sentences
    }

    /// Returns a sentence with the choice among the eligible contenders, and then what it achieved.
    /// If there is no single choice, the sentence says in which respect each of them is the best.
    fn choose(&mut self) -> Vec<String> {
        let Choice {
            nodes,
            eligible,
            unbeaten,
            ..
        } = self.choice;

        if let Some(node) = self.ranking.chosen(self.choice) {
            let mut answer = format!("The choice is {}", self.names(&[node]));
            // A winner has shown that it passes, but its few runs in the comparison cannot show that
            // it is the cheapest.
            if let Some(confirmation) = &node.confirmation {
                answer += &format!(", which {}", confirmation.describe_pass(node));
            }
            return vec![answer + ".", self.describe_achievement("It", node)];
        }

        let names = self.names(eligible);
        let reach = describe_reach(eligible);
        if let [only] = eligible[..] {
            return vec![self.describe_achievement(&names, only)];
        }
        // Name no leader if no value reached all nodes. Being the cheapest means nothing then.
        if eligible.iter().all(|node| node.reached_all() == Some(0.0)) {
            return vec![format!("{names} {reach}.")];
        }
        if !unbeaten.is_empty() {
            return self.name_unbeaten();
        }

        let (among, subject) = match eligible.len() {
            _ if self.ranking.has_limits() => (
                format!("Of the {} that met the limits, ", self.contenders()),
                format!("{names} met the limits, and"),
            ),
            count if count < nodes.len() => ("Of the most reliable contenders, ".to_owned(), names),
            2 => (String::new(), "Both contenders".to_owned()),
            count => (String::new(), format!("All {count} contenders")),
        };
        let mut sentences = Vec::from_iter(self.name_leaders(eligible, &among));
        sentences.push(format!("{subject} {reach}."));
        sentences
    }

    /// Says why nothing is recommended, unless the reason is that no contender beats the others.
    fn explain_no_winner(&mut self) -> Option<String> {
        let ranking = self.ranking;
        let rejected = self.choice.rejected_count();
        let has_rivals = self.choice.nodes.len() > 1;
        let reason = match self.choice.candidate {
            _ if rejected > 0 && !self.has_best() => match rejected {
                1 => "the best one failed in further runs".to_owned(),
                count => format!("the best {count} failed in further runs"),
            },
            _ if self.has_lost_values() && (ranking.confirms_winner || has_rivals) => {
                "the best of them lost values".to_owned()
            }
            None if self.choice.reliable.is_empty() => {
                let has_failures = self
                    .choice
                    .nodes
                    .iter()
                    .any(|node| node.outcome == ContenderOutcome::Failed);
                let outcome = match (has_failures, self.choice.is_open()) {
                    (true, true) => "failed or had no verdict",
                    (true, false) => "failed",
                    (false, _) => "had no verdict",
                };
                return Some(format!(
                    "{} {outcome}.",
                    self.names(&Vec::from_iter(self.choice.nodes))
                ));
            }
            None if self.choice.eligible.is_empty() => {
                return Some(format!("None of the {} met the limits.", self.contenders()));
            }
            None if self.choice.is_open() => "not all have a verdict".to_owned(),
            None if !ranking.confirms_winner
                && let Some(name) = self.unlucky_rival() =>
            {
                self.has_ties = true;
                format!("{name} lost so few values that it may be chance")
            }
            None => return None,
            Some(node) if node.is_winner() => return None,
            Some(node) if !ranking.is_complete() || node.confirmation.is_some() => {
                "not all runs have finished".to_owned()
            }
            Some(_) if ranking.results.exit_status.is_interrupted() => {
                "the comparison was interrupted".to_owned()
            }
            Some(_) => "a comparison in shards confirms none".to_owned(),
        };
        let noun = if ranking.is_varied {
            "setting"
        } else {
            "contender"
        };
        Some(format!("No {noun} is recommended, because {reason}."))
    }

    /// Returns the name of a contender that has lost a few values, and that no valid one beats.
    fn unlucky_rival(&self) -> Option<String> {
        let choice = self.choice;
        let rival = choice.rivals().find(|node| {
            let mut valid = choice.eligible.iter();
            !node.is_among(&choice.eligible)
                && !valid.any(|other| self.ranking.beats(other, node, choice))
        })?;
        Some(self.names(&[rival]))
    }

    /// Returns the words for the contenders that the limits were applied to.
    fn contenders(&self) -> &'static str {
        let mut nodes = self.choice.nodes.iter();
        if self.choice.is_open() {
            "most reliable contenders with a verdict"
        } else if nodes.all(|node| {
            node.is_among(&self.choice.eligible)
                || self.choice.shortfall(node) == Some(Shortfall::MissedLimit)
        }) {
            "contenders"
        } else {
            "most reliable contenders"
        }
    }

    /// Names the [unbeaten](Choice::unbeaten) contenders, and says what they achieved.
    fn name_unbeaten(&mut self) -> Vec<String> {
        let ranking = self.ranking;
        let unbeaten = &self.choice.unbeaten;
        let verb = if unbeaten.len() == 1 { "is" } else { "are" };
        let mut claim = format!(
            "{} {verb} unbeaten on messages and {}",
            ranking.names(unbeaten, MAX_UNBEATEN),
            self.choice.second_metric.noun(ranking.latency)
        );
        if self.choice.eligible.len() < self.choice.nodes.len() {
            claim += " among the most reliable contenders";
        }

        let achievement = if let [only] = unbeaten[..] {
            self.describe_achievement("It", only)
        } else {
            let reach = format!("They {}.", describe_reach(unbeaten));
            let leaders = self.name_leaders(unbeaten, "Of these, ");
            [reach].into_iter().chain(leaders).join(" ")
        };
        vec![claim + ".", achievement]
    }

    /// Says which of `nodes` is the cheapest and, unless there are limits, which is the best by the
    /// second metric. `among` precedes the first name. Returns `None` if no metric has any leaders.
    fn name_leaders(&mut self, nodes: &[&Contender], among: &str) -> Option<String> {
        let mut metrics = if self.ranking.has_limits() {
            vec![self.ranking.cost_metric()]
        } else {
            vec![RankingMetric::Messages, self.choice.second_metric]
        };
        // The metric that the user sorts by comes first.
        metrics.sort_by_key(|&metric| metric != self.ranking.metric);

        let mut claims = Vec::new();
        let mut ties = Vec::new();
        let mut previous = None;
        for metric in metrics {
            let noun = metric.noun(self.ranking.latency);
            let verb = if metric.is_latency() {
                "had the lowest"
            } else {
                "sent the fewest"
            };
            let leaders = leaders(nodes, metric);
            let names = self.names(&leaders);
            match leaders[..] {
                [] => {}
                [leader] => {
                    let subject = match previous.replace(leader) {
                        None => format!("{among}{names}"),
                        Some(other) if other.is_among(&leaders) => "It".to_owned(),
                        Some(_) => names,
                    };
                    let figure = format_figure(leader, metric)?;
                    claims.push(format!("{subject} {verb} {noun} ({figure})."));
                }
                _ if self.ranking.is_tuning() => {}
                _ => ties.push((names, noun)),
            }
        }

        for tie in ties.chunk_by(|first, second| first.0 == second.0) {
            self.has_ties = true;
            let names = &tie[0].0;
            let nouns = tie.iter().map(|(_, noun)| noun).join(" or ");
            claims.push(format!(
                "The runs do not show which of {names} is best by {nouns}."
            ));
        }
        (!claims.is_empty()).then(|| claims.join(" "))
    }

    /// States what `node` achieved, and what that cost. If there are limits, it gives their figures,
    /// because a similar figure would seem to be the one that a limit applies to.
    fn describe_achievement(&self, subject: &str, node: &Contender) -> String {
        let limits = self.ranking.limits();

        let mut costs = Vec::new();
        if let Some(cost) = node.cost()
            && !limits
                .iter()
                .any(|each| each.name == MESSAGES_PER_OPERATION)
        {
            let messages = quantity(cost.mean.as_f64(), "message", "messages");
            costs.push(format!("{messages} per {}", node.unit_of_cost()));
        }
        if let Some(latency) = node.measure(RankingMetric::MedianLatency)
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
            text += &format!(", at {}", costs.join(" and "));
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

    /// Returns a sentence about the most reliable contender that is cheaper than all eligible ones,
    /// but has lost values.
    fn describe_cheaper_loser(&self) -> Option<String> {
        let rival = cheapest(&self.choice.eligible, RankingMetric::Messages)?;
        let node = self.choice.nodes.iter().find(|node| {
            self.choice.shortfall(node) == Some(Shortfall::LostValues)
                && node.is_lower(rival, RankingMetric::Messages)
        })?;
        Some(format!(
            "{} sent fewer messages ({}), but lost more values ({} reached all nodes).",
            self.names(&[node]),
            format_figure(node, RankingMetric::Messages)?,
            percent(node.reached_all()?)
        ))
    }

    /// Recommends the [`FIRST_CHOICE`], and the strategies that improve on it. Returns `None` unless
    /// this is a survey in which the first choice has passed.
    fn recommend(&mut self) -> Option<Vec<String>> {
        if self.ranking.kind != RankingKind::Survey {
            return None;
        }

        let mut candidates = Vec::from_iter(self.choice.nodes);
        candidates.retain(|node| {
            node.outcome == ContenderOutcome::Passed
                && node.meets_limits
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
            let leaders = leaders(&candidates, metric);
            let Some(&best) = leaders.first().filter(|best| best.is_better(first, metric)) else {
                continue;
            };

            let [own, other] = [best.measure(metric)?, first.measure(metric)?]
                .map(|figure| metric.format(figure.mean));
            let unit = if metric.is_latency() {
                ""
            } else {
                " per operation"
            };
            let mut figures = format!("{own}{unit} instead of {other}");
            if leaders.len() > 1 {
                self.has_ties = true;
                let others = counted(leaders.len() as u64 - 1, "other", "others");
                figures += &format!("; the runs do not rule out {others}");
            }
            sentences.push(format!(
                "If it {problem}, try {}, which tolerates the same ({figures}).",
                best.test.contender_name()
            ));
        }
        Some(sentences)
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
    if metric == RankingMetric::Messages {
        let cost = three_digits(node.cost()?.mean.as_f64());
        return Some(format!("{cost} per {}", node.unit_of_cost()));
    }
    let unit = if metric.is_latency() {
        ""
    } else {
        " per operation"
    };
    Some(metric.format(node.measure(metric)?.mean) + unit)
}

/// Describes the share of the values of `nodes` that reached all nodes, and the number of runs that
/// it rests on, as the predicate of a sentence.
fn describe_reach(nodes: &[&Contender]) -> String {
    let counts = nodes.iter().map(|node| {
        let compared = Counts::from_runs(node.runs).completed();
        match &node.confirmation {
            Some(confirmation) if node.is_winner() => {
                compared + confirmation.fresh_runs().count() as u64
            }
            _ => compared,
        }
    });
    let runs = format_counts(counts, "run", "runs");
    let shares: Option<Vec<f64>> = nodes.iter().map(|node| node.reached_all()).collect();
    let range = shares.and_then(|shares| shares.into_iter().minmax().into_option());
    let Some((lowest, highest)) = range else {
        let have_passed = nodes
            .iter()
            .all(|node| node.outcome == ContenderOutcome::Passed);
        return if have_passed {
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
