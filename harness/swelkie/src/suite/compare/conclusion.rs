//! Writes the conclusion that `swelkie compare` prints above its table.
//!
//! The conclusion says how reliable the most reliable contenders were, which of those was the
//! cheapest and the fastest, and why the other contenders are ruled out. It names a single winner
//! by a metric only if the [judge](crate::suite::judge) shows that it beats the other most reliable
//! contenders by that metric. A contender is one of the programs or built-in nodes being compared.
//! With `--assert`, the winner is the cheapest of those contenders that met the limits.
//! Otherwise, a comparison with `--vary` names the settings that no other beats.
//! A single setting of such a sweep is recommended only once it has been
//! [confirmed](super::confirmation). With `--all`, the conclusion normally recommends strategies instead.

use itertools::Itertools as _;
use swelkie_protocol::text::{counted, list, quantity, three_digits};
use swelkie_protocol::units::percent;

use super::choice::{Choice, compare_scores, leaders};
use super::contender::{Contender, ContenderOutcome};
use super::latency::{MAX, MEDIAN};
use super::table::format_operations;
use super::{Latency, Ranking, RankingKind, RankingMetric, Tolerance, registry_entry};
use crate::suite::Counts;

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
    /// A few lines, of one or two sentences each.
    pub sentences: Vec<String>,
    /// How to get more runs, if the answer needs them.
    pub advice: Option<String>,
}

impl Ranking<'_> {
    /// Returns the summary of the table. It is empty if no run was completed.
    pub(super) fn conclusion(&self) -> Conclusion {
        let nodes: Vec<&Contender> = self.contenders.iter().collect();
        let counts = nodes
            .iter()
            .map(|node| Counts::from_runs(node.runs).completed());
        let Some(runs) = counts.filter(|&count| count > 0).min() else {
            return Conclusion::default();
        };

        let mut writer = Writer {
            ranking: self,
            choice: &self.choice(),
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
    choice: &'a Choice<'a, 'a>,
    /// `true` if some contenders could not be told apart.
    has_ties: bool,
}

impl Writer<'_> {
    fn names(&self, nodes: &[&Contender]) -> String {
        let names: Vec<String> = nodes.iter().map(|node| self.ranking.label(node)).collect();
        list(&names, MAX_NAMED)
    }

    /// Returns the sentences about a comparison of `nodes`.
    fn compare(&mut self, nodes: &[&Contender]) -> Vec<String> {
        let Choice {
            reliable, eligible, ..
        } = self.choice;
        let has_limits = self.ranking.has_limits();
        let contenders = if self.ranking.rejected_count() > 0 {
            "remaining contenders"
        } else if self.choice.prefers_valid {
            "valid contenders"
        } else if reliable.len() < nodes.len() {
            "most reliable contenders"
        } else {
            "contenders"
        };

        let mut sentences = Vec::from_iter(self.explain_no_winner());
        match eligible[..] {
            // The best of the rest has not been confirmed, so do not name it.
            _ if self.ranking.has_given_up() => {}
            [] if self.ranking.rejected_count() > 0 => {}
            [] if reliable.is_empty() => {}
            [] => sentences.push(format!("None of the {contenders} met the limits.")),
            [only] if !has_limits => {
                sentences.push(self.describe_achievement(&self.names(&[only]), only));
            }
            // Name no winner if no value reached all nodes. Being the cheapest means nothing then.
            _ if eligible.iter().all(|node| node.reached_all() == Some(0.0)) => {
                let names = self.names(eligible);
                sentences.push(format!("{names} {}.", describe_reach(eligible)));
            }
            _ if has_limits => sentences.extend(self.name_cheapest(eligible, contenders)),
            _ if !self.choice.unbeaten.is_empty() => {
                sentences.extend(self.name_unbeaten(contenders));
            }
            _ => {
                let (subject, among) = match nodes.len() {
                    count if count > eligible.len() => (self.names(eligible), "Of these, "),
                    2 => ("Both contenders".to_owned(), ""),
                    count => (format!("All {count} contenders"), ""),
                };
                sentences.push(format!("{subject} {}.", describe_reach(eligible)));
                sentences.extend(self.name_winners(eligible, among));
            }
        }
        sentences.extend(self.describe_confirmations());
        sentences.extend(self.describe_others(nodes));
        if self.choice.unbeaten.len() > 1 && self.choice.candidate.is_none() {
            sentences.push(
                "No further runs have confirmed this. To get one confirmed setting, add a limit \
                 with --assert."
                    .to_owned(),
            );
        }
        sentences
    }

    /// Says why nothing is recommended, although there was a candidate.
    fn explain_no_winner(&self) -> Option<String> {
        let ranking = self.ranking;
        let has_no_rest = self.choice.eligible.is_empty() && ranking.rejected_count() > 0;
        let reason = match self.choice.candidate {
            _ if ranking.has_given_up() || has_no_rest => match ranking.rejected_count() {
                1 => "the best one failed in further runs".to_owned(),
                count => format!("the best {count} failed in further runs"),
            },
            None => return None,
            Some(node) if ranking.is_winner(node) => return None,
            Some(node) if node.outcome == ContenderOutcome::LostValues => {
                "the best one lost values".to_owned()
            }
            Some(node) if !ranking.is_complete() || ranking.confirmation(node).is_some() => {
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

    /// Returns a sentence for each confirmation that has a result, starting with that of the winner.
    fn describe_confirmations(&self) -> Vec<String> {
        let mut sentences = Vec::new();
        for node in &self.ranking.contenders {
            let Some(confirmation) = self.ranking.confirmation(node) else {
                continue;
            };
            let name = self.names(&[node]);
            if let Some(failure) = confirmation.describe_failure() {
                sentences.push(format!("{name} passed the comparison, but {failure}."));
            } else if confirmation.has_passed() {
                sentences.insert(0, format!("{name} {}.", confirmation.describe_pass(node)));
            }
        }
        sentences
    }

    /// Names the [unbeaten](Choice::unbeaten) contenders, and says what they achieved. `contenders`
    /// says from which contenders they were chosen.
    fn name_unbeaten(&mut self, contenders: &str) -> [String; 2] {
        let ranking = self.ranking;
        let unbeaten = &self.choice.unbeaten;
        let names: Vec<String> = unbeaten.iter().map(|node| ranking.label(node)).collect();
        let verb = if unbeaten.len() == 1 { "is" } else { "are" };
        let mut claim = format!(
            "{} {verb} unbeaten on messages and {}",
            list(&names, MAX_UNBEATEN),
            self.choice.second_metric.noun(ranking.latency)
        );
        if self.choice.eligible.len() < ranking.contenders.len() {
            claim += &format!(" among the {contenders}");
        }
        claim.push('.');

        if let [only] = unbeaten[..] {
            return [claim, self.describe_achievement("It", only)];
        }
        let reach = format!("They {}.", describe_reach(unbeaten));
        let winners = self.name_winners(unbeaten, "Of these, ");
        [claim, [reach].into_iter().chain(winners).join(" ")]
    }

    /// Names the cheapest of the `eligible` nodes, which have met the limits, and describes it.
    /// `contenders` says from which contenders they were chosen.
    fn name_cheapest(&mut self, eligible: &[&Contender], contenders: &str) -> [String; 2] {
        let metric = self.ranking.cost_metric();
        let superlative = match metric {
            RankingMetric::Bytes => "cheapest in bytes",
            _ => "cheapest",
        };
        let leaders = leaders(eligible, metric);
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
    fn describe_achievement(&self, subject: &str, node: &Contender) -> String {
        let mut costs = Vec::new();
        if let Some((messages, unit)) = self.messages(node) {
            let messages = quantity(messages, "message", "messages");
            costs.push(format!("{messages} per {unit}"));
        }
        if let Some(latency) = node.measure(RankingMetric::MedianLatency)
            && latency.is_known()
        {
            let latency = RankingMetric::MedianLatency.format(latency.mean);
            let label = self.ranking.latency.label(MEDIAN);
            costs.push(format!("a {label} of {latency}"));
        }

        let mut sentence = format!("{subject} {}", describe_reach(&[node]));
        if !costs.is_empty() {
            sentence += &format!(", at {}", costs.join(" and "));
        }
        sentence + "."
    }

    /// Returns the number of messages that `node` sent per value, with the name of that unit. If
    /// there is no such figure, returns the messages per operation.
    fn messages(&self, node: &Contender) -> Option<(f64, &'static str)> {
        let unit = match node.messages_per_value {
            Some(_) => "value",
            None => "operation",
        };
        Some((node.cost()?.mean.as_f64(), unit))
    }

    /// Returns a sentence that names the cheapest and the fastest of `nodes`. If it names any
    /// contender, the sentence starts with the prefix `among`. Returns `None` if neither metric has
    /// any leaders.
    fn name_winners(&mut self, nodes: &[&Contender], among: &str) -> Option<String> {
        // The metric that the user sorts by comes first.
        let second_metric = self.choice.second_metric;
        let metrics = if self.ranking.metric == second_metric {
            [second_metric, RankingMetric::Messages]
        } else {
            [RankingMetric::Messages, second_metric]
        };

        let leaders = metrics.map(|metric| leaders(nodes, metric));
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
                _ if !are_close(leaders, metric) => {
                    if leaders.len() == nodes.len() {
                        open.push(metric.noun(self.ranking.latency));
                    } else {
                        doubts.push(format!(
                            "there are too few runs to tell which of {} leads in {}",
                            self.names(leaders),
                            metric.noun(self.ranking.latency)
                        ));
                    }
                }
                _ if leaders.len() == nodes.len() => tied.push(metric.noun(self.ranking.latency)),
                _ => clauses.push(format!(
                    "{} share the lead in {}",
                    self.names(leaders),
                    metric.noun(self.ranking.latency)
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
    fn describe_best(&self, node: &Contender, metric: RankingMetric) -> Option<String> {
        let noun = metric.noun(self.ranking.latency);
        let value = metric.format(node.measure(metric)?.mean);
        Some(match metric {
            RankingMetric::Messages => {
                let (messages, unit) = self.messages(node)?;
                format!(
                    "sent the fewest {noun} ({} per {unit})",
                    three_digits(messages)
                )
            }
            RankingMetric::Bytes => format!("sent the fewest {noun} ({value} per operation)"),
            RankingMetric::MedianLatency | RankingMetric::MaxLatency | RankingMetric::Lost => {
                format!("had the lowest {noun} ({value})")
            }
        })
    }

    /// Returns a sentence that says which `nodes` are ruled out and why, or `None` if none are.
    fn describe_others(&self, nodes: &[&Contender]) -> Option<String> {
        let mut groups: Vec<(Shortfall, Vec<&Contender>)> = Vec::new();
        for &node in nodes {
            let Some(shortfall) = self.find_shortfall(node) else {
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
    fn describe_shortfall(&self, shortfall: Shortfall, nodes: &[&Contender]) -> String {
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
                    .map(|node| Some(node.successful_operations()?.mean.as_f64()));
                if let Some(range) = format_range(counts, format_operations) {
                    text += &format!(" ({range} per run)");
                }
            }
            Shortfall::LostValues { is_cheaper } => {
                if is_cheaper {
                    text += " sent fewer messages";
                    let costs = nodes
                        .iter()
                        .map(|node| Some(node.messages_per_value?.mean.as_f64()));
                    if let Some(range) = format_range(costs, three_digits) {
                        text += &format!(" ({range} per value)");
                    }
                    text += ", but";
                }

                text += " lost more values";
                let shares = nodes.iter().map(|node| node.reached_all());
                if let Some(range) = format_range(shares, percent) {
                    text += &format!(" ({range} reached all nodes)");
                }
            }
        }
        text
    }

    /// Returns the reason why `node` cannot win, if there is one.
    fn find_shortfall(&self, node: &Contender) -> Option<Shortfall> {
        match node.outcome {
            ContenderOutcome::Failed => return Some(Shortfall::Failed),
            ContenderOutcome::Unknown => return Some(Shortfall::Unknown),
            ContenderOutcome::Skipped => return Some(Shortfall::Skipped),
            ContenderOutcome::Passed | ContenderOutcome::LostValues => {}
        }
        // A contender that has failed its confirmation has a sentence of its own.
        if node.is_among(&self.choice.eligible) || self.ranking.is_rejected(node) {
            return None;
        }

        if !node.is_among(&self.choice.reliable) {
            let rivals = self.ranking.contenders.iter();
            let mut rivals = rivals.filter(|rival| rival.outcome.is_comparable());
            if rivals
                .clone()
                .any(|rival| node.sample.refuses_more(&rival.sample))
            {
                return Some(Shortfall::RefusedValues);
            }
            if !rivals.any(|rival| node.sample.loses_more(&rival.sample)) {
                return Some(Shortfall::FewerOperations);
            }
        } else if !node.meets_limits {
            return Some(Shortfall::MissedLimit);
        }

        let rivals = self.choice.reliable.iter();
        let cheapest = rivals
            .filter(|rival| rival.test.name != node.test.name)
            .min_by(|a, b| compare_scores(a, b, RankingMetric::Messages));
        let is_cheaper =
            cheapest.is_some_and(|rival| node.is_lower(rival, RankingMetric::Messages));
        Some(Shortfall::LostValues { is_cheaper })
    }

    /// Recommends the [`FIRST_CHOICE`], and the `strategies` that improve on it. Returns `None` if the
    /// first choice has not passed.
    fn recommend(&mut self, strategies: &[&Contender]) -> Option<Vec<String>> {
        let mut candidates = strategies.to_vec();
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
                figures += &if are_close(&leaders, metric) {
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

/// Returns `true` if all `nodes` have about the same figure for `metric`.
fn are_close(nodes: &[&Contender], metric: RankingMetric) -> bool {
    let figures = nodes.iter().filter_map(|node| node.score(metric)).flatten();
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
fn describe_reach(nodes: &[&Contender]) -> String {
    let shares: Option<Vec<f64>> = nodes.iter().map(|node| node.reached_all()).collect();
    let range = shares.and_then(|shares| shares.into_iter().minmax().into_option());
    let Some((lowest, highest)) = range else {
        let have_passed = nodes
            .iter()
            .all(|node| node.outcome == ContenderOutcome::Passed);
        let outcome = if have_passed {
            "passed"
        } else {
            "ran, but values were lost"
        };
        return outcome.to_owned();
    };

    // Say "acknowledged value" if the share leaves out some values, as it does for those that a node
    // refused or never received during a fault.
    let is_partial = nodes.iter().any(|node| {
        let attempted = node.sample.acknowledged.trials;
        node.sample
            .reach
            .is_some_and(|reach| reach.trials < attempted)
    });
    let value = if is_partial {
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
