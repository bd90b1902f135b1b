//! Decides whether a user's program needs fewer messages than the built-in sampling strategy, at
//! equal reliability.
//!
//! A program may be far more reliable than the target requires, which costs extra messages. It is
//! therefore compared with sampling that is just as reliable, and not with sampling that only meets
//! the target. Sampling wins if it loses no value at probability 1, and still costs less than the
//! program. Otherwise a winner is named only if one measurement is both cheaper and more reliable
//! than the other, and their confidence intervals do not overlap:
//!
//! ```text
//!   reliability │      ┼ program    · ·     The point `s` is less reliable than the program, and
//!               │              ·            costs more. Sampling that is as reliable as the
//!               │         s                 program costs more still, so the program wins.
//!               │      ·
//!               └───────────────────── cost
//! ```
//!
//! The curve is that of sampling with a probability. A fixed fanout is often cheaper, so to win, the
//! program must also be either cheaper or more reliable than each fanout.

use swelkie_protocol::text::three_digits;
use swelkie_protocol::units::short_duration;

use super::baselines::{Baselines, Choice, TunedSampling};
use super::rows::{Row, Side, best, borders, cheapest, tail};
use super::summary::format_share;
use super::{Curve, SAMPLING, VALUES_PER_RUN};
use crate::estimate::Estimate;
use crate::interval::{Confidence, Moments};

/// The confidence of the intervals of all costs, and of the reliability of sampling. It is high,
/// because the search has picked the setting (the value of the program's parameter) for its good
/// results, which may partly be luck. The program's reliability instead keeps the interval with
/// which it was tested against the target.
pub(super) const CONFIDENCE: Confidence = Confidence(0.01);

/// A median time is clearly longer than another if it exceeds it by this factor, and also by this
/// many hops. Times are often multiples of the latency, so chance can move a median by a whole hop.
const SLOWER_FACTOR: f64 = 1.25;
const SLOWER_HOPS: f64 = 1.5;

/// The measured reliability and cost of a setting, with their intervals.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Performance {
    /// The fraction of the values that reached all nodes.
    pub reliability: Estimate,
    /// The messages per value, or `None` if the nodes may not have stopped sending.
    pub cost: Option<Estimate>,
}

impl Performance {
    /// Returns the reliability that sampling has to match. If no value was lost, this is the lower
    /// end of the interval and not 100%, because no number of trials can prove that values are
    /// never lost.
    pub(super) fn shown_reliability(&self) -> f64 {
        if self.is_flawless() {
            self.reliability.interval.low
        } else {
            self.reliability.value
        }
    }

    pub(super) fn is_flawless(&self) -> bool {
        self.reliability.value == 1.0
    }

    /// Returns `true` if this costs less than `other`, by more than chance explains.
    pub(super) fn is_cheaper_than(&self, other: &Performance) -> bool {
        matches!(
            (self.cost, other.cost),
            (Some(own), Some(other)) if own.interval.high < other.interval.low
        )
    }

    /// Returns `true` if this is more reliable than `other`, by more than chance explains.
    fn is_more_reliable_than(&self, other: &Performance) -> bool {
        self.reliability.interval.low > other.reliability.interval.high
    }

    /// Returns `true` if `other` is neither clearly cheaper nor clearly more reliable than this.
    pub(super) fn keeps_up_with(&self, other: &Performance) -> bool {
        !other.is_cheaper_than(self) && !other.is_more_reliable_than(self)
    }

    fn beats(&self, other: &Performance) -> bool {
        self.is_cheaper_than(other) && self.is_more_reliable_than(other)
    }
}

/// The contender that needs fewer messages for the same reliability.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Winner {
    Program,
    Sampling,
}

impl Winner {
    fn name(self) -> String {
        match self {
            Winner::Program => "your node".to_owned(),
            Winner::Sampling => format!("`{SAMPLING}`"),
        }
    }
}

/// Returns the winner, if the measurements show one. `sampling` is in ascending order of probability.
pub(super) fn winner(
    program: &Performance,
    sampling: &[Performance],
    fanouts: &[Performance],
) -> Option<Winner> {
    let has_rival = fanouts.iter().any(|point| point.keeps_up_with(program));
    if !has_rival && sampling.iter().any(|point| program.beats(point)) {
        return Some(Winner::Program);
    }

    // If the program loses almost nothing, no point of sampling can be significantly more reliable.
    // Sampling therefore also wins if flooding, the last point of its curve, lost no value and
    // costs less than the program.
    let flooding = sampling.last()?;
    let flooding_suffices = flooding.is_flawless() && flooding.is_cheaper_than(program);
    let is_beaten = flooding_suffices
        || sampling
            .iter()
            .chain(fanouts)
            .any(|point| point.beats(program));
    is_beaten.then_some(Winner::Sampling)
}

impl Baselines {
    /// Returns the [`winner`] between `program` and both kinds of sampling.
    pub(super) fn winner(&self, program: &Performance) -> Option<Winner> {
        winner(
            program,
            &self.sampling.performances(),
            &self.fanouts.performances(),
        )
    }
}

/// The contents of the chart of reliability against cost.
pub(crate) struct CostCurves {
    /// The settings of the program with their names, in ascending order.
    pub program: Vec<(String, Performance)>,
    /// The index in `program` of the setting that the sentences compare with sampling.
    pub compared: usize,
    /// The points of sampling, in ascending order of probability.
    pub sampling: Vec<Performance>,
    /// The points of sampling with a fixed fanout.
    pub fanouts: Vec<Performance>,
    /// The cost and the reliability of flooding.
    pub flooding: Option<(f64, f64)>,
    /// The lowest reliability that is of interest.
    pub lowest: f64,
}

/// Returns the row (the measurements of one setting) that stands for the program: the cheapest that
/// is confirmed to meet the target. If there is none, it is the most reliable row. If even that row
/// misses the target, it is the cheapest that is about as reliable.
pub(super) fn compared(rows: &[Row]) -> Option<&Row> {
    if let Some(row) = cheapest(rows) {
        return Some(row);
    }

    let best = best(rows)?;
    if best.leaning == Side::Enough {
        return Some(best);
    }

    // The best row may be ahead only by chance, and cost much more than its closest rival.
    let lowest_share = best.independent.interval(Confidence::P95).low;
    let rivals = rows.iter().filter(|row| row.share() >= lowest_share);
    let cheapest_rival = rivals
        .filter_map(|row| Some((row.figures.cost?, row)))
        .min_by(|(left, _), (right, _)| left.total_cmp(right));
    match (cheapest_rival, best.figures.cost) {
        (Some((cost, rival)), Some(best_cost)) if cost < best_cost => Some(rival),
        _ => Some(best),
    }
}

impl Curve {
    pub(super) fn performance(&self, row: &Row) -> Performance {
        let mut messages = Moments::default();
        for count in self.runs[&row.candidate]
            .iter()
            .filter_map(|run| run.messages)
        {
            messages.record(count.cast_signed());
        }
        let cost = Estimate::mean(messages, 1.0 / VALUES_PER_RUN as f64, CONFIDENCE);

        // This is the interval with which the row was tested against the target.
        let confidence = Confidence(2.0 * tail(row.share()));
        Performance {
            reliability: Estimate {
                value: row.share(),
                interval: row.independent.interval(confidence),
                trials: row.figures.reached_all.trials,
            },
            cost: row.figures.cost.map(|_| cost),
        }
    }

    /// Returns the lowest reliability that the chart shows: 90% for the usual targets, and less if
    /// the target, flooding or the compared setting would otherwise be out of sight.
    pub(super) fn lowest_of_interest(&self, baselines: &Baselines) -> f64 {
        let allowed_loss = 1.0 - self.target();
        let mut loss = (10.0 * allowed_loss).min(0.1);

        let rows = self.rows();
        let compared = compared(&rows).map(Row::share);
        for share in compared
            .into_iter()
            .chain([self.target(), baselines.flooding.share()])
        {
            loss = loss.max(1.5 * (1.0 - share));
        }
        (1.0 - loss).max(0.0)
    }

    /// Returns the curves of the program and of sampling. Returns `None` if there are no baselines,
    /// or if the cost of the compared setting is unknown.
    pub(crate) fn cost_curves(&self) -> Option<CostCurves> {
        let baselines = self.baselines.as_ref()?;
        let mut rows = self.rows();
        let compared = compared(&rows)?.candidate;
        rows.retain(|row| row.figures.cost.is_some());

        let flooding = &baselines.flooding;
        Some(CostCurves {
            program: rows
                .iter()
                .map(|row| (self.label(row), self.performance(row)))
                .collect(),
            compared: rows.iter().position(|row| row.candidate == compared)?,
            sampling: baselines.sampling.performances(),
            fanouts: baselines.fanouts.performances(),
            flooding: flooding.cost.map(|cost| (cost, flooding.share())),
            lowest: self.lowest_of_interest(baselines),
        })
    }

    /// Returns the paragraph that says whether the program beats sampling. Returns `None` if
    /// sampling has not been tuned to match the program, as in an unfinished search, or if a cost
    /// is unknown.
    pub(crate) fn comparison(&self) -> Option<String> {
        let baselines = self.baselines.as_ref()?;
        let tuned = baselines.tuned.as_ref()?;
        let rows = self.rows();
        let row = compared(&rows)?;
        let program = self.performance(row);

        let figures = describe_figures(&self.label(row), &program, tuned)?;
        let sampling = baselines.sampling.performances();
        let is_out_of_reach = program.is_more_reliable_than(sampling.last()?);
        let winner = baselines.winner(&program);
        let verdict = match (winner, is_out_of_reach) {
            (Some(Winner::Program), true) => {
                format!("Your node beats `{SAMPLING}`: it is both more reliable and cheaper.")
            }
            (Some(Winner::Program), false) => {
                format!("Your node beats `{SAMPLING}`: it is cheaper at the same reliability.")
            }
            (Some(Winner::Sampling), _) => {
                format!("`{SAMPLING}` beats your node: it is cheaper at the same reliability.")
            }
            (None, true) => format!("Your node is more reliable than `{SAMPLING}` can be."),
            (None, false) => {
                let open = self.describe_open_comparison(row, &rows, baselines);
                return Some(format!(
                    "Neither your node nor `{SAMPLING}` is clearly cheaper at the same reliability. \
                     {figures} {open}"
                ));
            }
        };

        let mut sentences = vec![verdict, figures];
        sentences.extend(winner.and_then(|winner| self.describe_delay(winner, row, tuned)));
        Some(sentences.join(" "))
    }

    /// Returns a sentence that says that the `winner` is clearly slower, if it is.
    fn describe_delay(&self, winner: Winner, row: &Row, tuned: &TunedSampling) -> Option<String> {
        let (time, loser_time) = match winner {
            Winner::Program => (row.figures.time?, tuned.figures.time?),
            Winner::Sampling => (tuned.figures.time?, row.figures.time?),
        };
        // Without latency, a strategy takes no time at all, which no program can match.
        let is_slower = !loser_time.is_zero()
            && time > loser_time.mul_f64(SLOWER_FACTOR)
            && time > loser_time + self.cell().latency.mean.mul_f64(SLOWER_HOPS);
        is_slower.then(|| {
            format!(
                "However, {} is slower: its median time to reach all nodes is {} instead of {}.",
                winner.name(),
                short_duration(time),
                short_duration(loser_time)
            )
        })
    }

    /// Explains why the comparison at `row` has no winner. If the comparison at a slightly less
    /// reliable setting has a winner, names that winner.
    fn describe_open_comparison(&self, row: &Row, rows: &[Row], baselines: &Baselines) -> String {
        let choice = baselines.tuned.as_ref().map(|tuned| tuned.choice);
        let mut text = if row.is_flawless() {
            "The runs do not show exactly how reliable your node is.".to_owned()
        } else if let Some(Choice::Fanout(_)) = choice {
            // A fanout cannot be tuned finely, so its cost may differ by more than chance.
            "The runs do not show that either is both cheaper and more reliable.".to_owned()
        } else {
            "The difference could be chance.".to_owned()
        };

        // Repeat the comparison at a setting that falls just short of the target. It loses more
        // values, so its reliability is known better. Try only one such setting, because each test
        // is another opportunity for chance to name a winner.
        let short = borders(rows, Side::Short).into_iter();
        if let Some(other) = short.max_by(|left, right| left.share().total_cmp(&right.share()))
            && other.candidate != row.candidate
            && other.share() >= self.lowest_of_interest(baselines)
            && let Some(winner) = baselines.winner(&self.performance(other))
        {
            let name = winner.name();
            text += &format!(
                " At the lower reliability of {}, {name} is cheaper.",
                self.label(other)
            );
        }
        text
    }
}

/// States what the `program` achieved with this `setting`, and what sampling needs for the same.
/// Returns `None` if a cost is unknown.
fn describe_figures(setting: &str, program: &Performance, tuned: &TunedSampling) -> Option<String> {
    let own_cost = format_messages(program.cost?.value);
    let other_cost = three_digits(tuned.figures.cost?);
    let reliability = format_share(program.shown_reliability());

    let own = if program.is_flawless() {
        format!(
            "At {setting}, your node sends {own_cost} per value. It lost none, which suggests that \
             at least {reliability} reach all nodes."
        )
    } else {
        format!(
            "At {setting}, your node sends {own_cost} per value, and {reliability} of the values \
             reach all nodes."
        )
    };
    let achieved = format!(
        "sends {other_cost} and achieves {}",
        format_share(tuned.figures.share())
    );
    let other = match tuned.choice {
        Choice::All => format!("When `{SAMPLING}` forwards to every neighbor, it {achieved}."),
        Choice::Fanout(fanout) => format!("With a fanout of {fanout}, `{SAMPLING}` {achieved}."),
        Choice::Probability => format!("To be as reliable, `{SAMPLING}` needs about {other_cost}."),
    };
    Some(format!("{own} {other}"))
}

/// Returns a text such as `13.9 messages` or `1 message`.
pub(super) fn format_messages(count: f64) -> String {
    let count = three_digits(count);
    let noun = if count == "1" { "message" } else { "messages" };
    format!("{count} {noun}")
}
