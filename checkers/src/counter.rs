//! Checks counters: each final read must equal the sum of all acknowledged adds and some subset of
//! the indeterminate adds, and the final reads must agree.
//!
//! The possible sums are kept as disjoint intervals, so even many indeterminate adds can usually be
//! checked exactly. Each add takes time linear in the number of intervals, which is at most half
//! the range of the sums. Small deltas coalesce: any number of deltas from −5 to 4 yields fewer
//! than ten intervals. In contrast, k large and distinct deltas can yield 2^k intervals. Beyond a
//! limit, only the lowest and highest sums are kept, and a final read between them makes the
//! verdict unknown.
//!
//! A read that is not final may be stale, but must lie between the sums of the negative and of the
//! positive adds that were invoked before it completed, and that did not fail.
//!
//! Counters are eventually consistent, so a read may be lower than an earlier one. The metric
//! `<prefix>.backward-reads` counts the reads that are lower than the previous read of the same
//! node, if the node has not restarted in between.

use std::collections::BTreeSet;

use itertools::Itertools as _;
use swelkie_protocol::text::list;

use crate::catalog::MetricCatalog;
use crate::history::{History, MAX_EXAMPLES, Operation, Outcome, Phase, Value};
use crate::kinds::{AnomalyKind, CaveatKind};
use crate::liveness;
use crate::metrics::{Metric, Metrics};
use crate::verdict::{Anomaly, Findings, Validity, Verdict};

/// The maximum number of intervals of possible sums that are tracked exactly.
const MAX_INTERVALS: usize = 1 << 20;

/// The maximum number of intervals that a message lists.
const MAX_LISTED_INTERVALS: usize = 4;

/// Checks a history of `add` operations with [`Value::Int`] inputs and `read` operations with
/// [`Value::Int`] outputs. Metric names start with `prefix`.
///
/// Reports `wrong-sum`, `partial` and `impossible-read` (invalid), `too-many-sums` and `unreadable`
/// (unknown), and the anomalies of [`liveness`].
#[must_use]
pub fn check(history: &History, prefix: &str) -> Verdict {
    if let Some(verdict) = unreadable_add(history) {
        return verdict;
    }

    let sums = PossibleSums::new(history);
    let (wrong_sums, wrong_values) = find_wrong_sums(history, &sums);

    let mut verdict = Verdict::valid();
    // If only the bounds of the sums are known, a read outside them is still wrong, but one within
    // them cannot be confirmed.
    if !sums.exact && wrong_sums.count == 0 {
        let text = format!(
            "{} indeterminate adds have too many possible sums to check",
            sums.indeterminate
        );
        verdict.add_anomaly(
            Validity::Unknown,
            Anomaly::new(AnomalyKind::TooManySums, text),
        );
    }

    let metric = format!("{prefix}.anomalies.wrong-sum");
    verdict.add_violations(
        history,
        AnomalyKind::WrongSum,
        wrong_sums,
        &metric,
        |(index, value)| wrong_sum(history, &sums, index, value),
    );
    verdict
        .metrics
        .count(format!("{prefix}.anomalies.partial"), 0);
    // Check that the final reads agree only if all of them are possible sums. A wrong sum is
    // stronger evidence, and already explains a disagreement.
    if wrong_values.is_empty() {
        check_agreement(history, prefix, &mut verdict);
    }
    check_bounds(history, prefix, &wrong_values, &mut verdict);
    liveness::check_with_final_reads(history, &mut verdict);

    write_metrics(history, &sums, prefix, &mut verdict.metrics);
    verdict.merge(check_read_types(history))
}

fn unreadable_add(history: &History) -> Option<Verdict> {
    Verdict::of_unreadable_write(history, "add", |add| matches!(add.input, Value::Int(_)))
}

/// Reports the first successful read that did not return an integer.
fn check_read_types(history: &History) -> Verdict {
    let Some((index, _)) = reads(history).find(|(_, read)| !matches!(read.output, Value::Int(_)))
    else {
        return Verdict::valid();
    };
    let place = history.cite(index);
    let text = format!("the read in {place} did not return an integer");
    Verdict::unreadable(index, text)
}

/// Checks a history without final reads, in which only an `impossible-read` can be found.
#[must_use]
pub fn check_unfinished(history: &History, prefix: &str) -> Verdict {
    if let Some(verdict) = unreadable_add(history) {
        return verdict;
    }

    let mut verdict = Verdict::valid();
    check_bounds(history, prefix, &BTreeSet::new(), &mut verdict);
    verdict.merge(check_read_types(history))
}

/// Checks that each read includes every add that was acknowledged before the read began, as Jepsen's
/// `counter` does. As long as no negative add can have taken effect, a read must also be at least
/// as high as the reads that completed before it began.
///
/// Reports `stale-read` (invalid), and `never-read` (unknown) if no read follows an acknowledged add.
#[must_use]
pub fn check_fresh(history: &History, prefix: &str) -> Verdict {
    if let Some(verdict) = unreadable_add(history) {
        return verdict;
    }

    let delta_of = |add: &Operation| match add.input {
        Value::Int(delta) if add.outcome != Outcome::Fail => i128::from(delta),
        _ => 0,
    };

    // `known[i]` summarizes the first `i` completions.
    let mut known = vec![Known::default()];
    let mut invoked = history.operations.iter().peekable();
    let mut possible = Interval { low: 0, high: 0 };
    let mut stale = Findings::default();
    let mut is_tested = false;
    for (rank, (index, operation)) in history.completed().enumerate() {
        while let Some(add) = invoked.next_if(|add| add.prior_completions <= rank) {
            possible.low += delta_of(add).min(0);
            possible.high += delta_of(add).max(0);
        }

        let mut next = known[rank];
        if operation.outcome == Outcome::Ok && operation.f == "add" {
            next.adds += 1;
            next.increments += delta_of(operation).max(0);
            next.decrements += delta_of(operation).min(0);
        } else if let Value::Int(value) = operation.output {
            let before = known[operation.prior_completions];
            is_tested |= before.adds > 0;

            let mut bounds = Interval {
                low: possible.low + before.increments,
                high: possible.high + before.decrements,
            };
            let earlier_read = before
                .highest_read
                .filter(|&(highest, _)| possible.low == 0 && i128::from(highest) > bounds.low);
            if let Some((highest, _)) = earlier_read {
                bounds.low = highest.into();
            }

            // Skip a read that is outside the possible range, because it is reported as
            // `impossible-read` instead.
            if possible.contains(value) {
                if !bounds.contains(value) {
                    stale.push((index, value, bounds, earlier_read));
                }
                next.highest_read = next.highest_read.max(Some((value, index)));
            }
        }
        known.push(next);
    }

    let mut verdict = Verdict::valid();
    verdict.add_violations(
        history,
        AnomalyKind::StaleRead,
        stale,
        &format!("{prefix}.anomalies.stale-read"),
        |(index, value, bounds, earlier_read)| {
            let reason = match earlier_read {
                Some((highest, earlier)) => format!(
                    "{} had returned {highest} before it began",
                    history.describe_origin(earlier)
                ),
                None => format!(
                    "with the adds that were acknowledged before it began, the sum is {bounds}"
                ),
            };
            let origin = history.describe_origin(index);
            let text = format!("a read of {origin} returned {value}, but {reason}");

            let read = &history.operations[index];
            Anomaly::new(AnomalyKind::StaleRead, text)
                .with_node(history, read.node)
                .with_time(read.end_time())
                .with_operations([index])
                .with_operations(earlier_read.map(|(_, earlier)| earlier))
        },
    );
    if is_tested {
        verdict
    } else {
        let text = "no successful read follows an acknowledged add";
        verdict.merge(Verdict::unknown(AnomalyKind::NeverRead, text))
    }
}

/// The operations that had succeeded at some point of a history.
#[derive(Clone, Copy, Default)]
struct Known {
    adds: usize,
    /// The sum of the positive deltas.
    increments: i128,
    /// The sum of the negative deltas.
    decrements: i128,
    /// The result and the index of the highest read.
    highest_read: Option<(i64, usize)>,
}

/// Returns `true` if every checked node has a final read, and all final reads are possible sums.
#[must_use]
pub fn has_converged(history: &History) -> bool {
    !check(history, "").anomalies.iter().any(|anomaly| {
        matches!(
            anomaly.kind,
            AnomalyKind::WrongSum | AnomalyKind::NoFinalRead | AnomalyKind::Unresponsive
        )
    })
}

/// Returns `true` if a final read may return `sum`.
#[must_use]
pub fn is_possible_sum(history: &History, sum: i64) -> bool {
    PossibleSums::new(history).contains(sum)
}

/// Returns `true` if all final reads of the checked nodes returned the same sum.
#[must_use]
pub fn final_reads_agree(history: &History) -> bool {
    sums_read(history, Phase::Final)
        .map(|(_, sum)| sum)
        .all_equal()
}

fn write_metrics(history: &History, sums: &PossibleSums, prefix: &str, metrics: &mut Metrics) {
    metrics.count(format!("{prefix}.acknowledged-count"), sums.acknowledged);
    metrics.count(format!("{prefix}.indeterminate-count"), sums.indeterminate);
    metrics.count(format!("{prefix}.backward-reads"), backward_reads(history));

    let Interval { low, high } = sums.bounds();
    metrics.set(
        format!("{prefix}.acceptable.min"),
        Metric::Number(low as f64),
    );
    metrics.set(
        format!("{prefix}.acceptable.max"),
        Metric::Number(high as f64),
    );
}

/// Registers the metrics that [`check`] and [`check_fresh`] set.
pub fn register_metrics(catalog: &mut MetricCatalog, prefix: &str) {
    let counts = [
        "anomalies.wrong-sum",
        "anomalies.partial",
        "anomalies.impossible-read",
        "anomalies.stale-read",
        "acknowledged-count",
        "indeterminate-count",
        "backward-reads",
    ];
    catalog.add_all(prefix, &counts);
    catalog.add_all(prefix, &["acceptable.min", "acceptable.max"]);
}

/// Returns the successful reads with their indices, in completion order.
fn reads(history: &History) -> impl Iterator<Item = (usize, &Operation)> {
    history
        .completed()
        .filter(|(_, operation)| operation.f == "read" && operation.outcome == Outcome::Ok)
}

/// Returns the index and result of each successful read of a checked node in `phase`.
fn sums_read(history: &History, phase: Phase) -> impl Iterator<Item = (usize, i64)> {
    reads(history).filter_map(move |(index, read)| match read.output {
        Value::Int(sum) if read.phase == phase && history.nodes[read.node].checked => {
            Some((index, sum))
        }
        _ => None,
    })
}

/// Reports final reads that are all possible sums, but differ.
fn check_agreement(history: &History, prefix: &str, verdict: &mut Verdict) {
    let mut distinct: Vec<(usize, i64)> = sums_read(history, Phase::Final)
        .unique_by(|&(_, sum)| sum)
        .collect();
    if distinct.len() < 2 {
        return;
    }

    let descriptions: Vec<String> = distinct
        .iter()
        .map(|&(index, sum)| {
            let node = history.operations[index].node;
            format!("{sum} on {}", history.nodes[node].name)
        })
        .collect();
    let difference = format!(
        "the final reads differ: {}",
        list(&descriptions, MAX_EXAMPLES)
    );

    // Final reads may be repeated in rounds. A difference is an anomaly only if earlier rounds had
    // already returned both sums. Otherwise, an indeterminate add may have taken effect between two
    // reads of the last round.
    let earlier: BTreeSet<i64> = sums_read(history, Phase::Recovery)
        .map(|(_, sum)| sum)
        .collect();
    distinct.retain(|(_, sum)| earlier.contains(sum));
    let [(first, _), (second, _), ..] = distinct[..] else {
        let text = format!("{difference}; an indeterminate add may have taken effect between them");
        verdict.warn(CaveatKind::DifferentSums, text);
        return;
    };

    let text = format!(
        "{difference}. Each is a possible sum, but an indeterminate add must count on every node \
         or on none"
    );
    let anomaly = Anomaly::new(AnomalyKind::Partial, text)
        .with_time(history.operations[second].end_time())
        .with_operations([first, second]);
    verdict.add_anomaly(Validity::Invalid, anomaly);
    verdict
        .metrics
        .count(format!("{prefix}.anomalies.partial"), 1);
}

/// Returns the index and result of each final read of a checked node that is not a possible sum.
/// Also returns all of those results.
fn find_wrong_sums(
    history: &History,
    sums: &PossibleSums,
) -> (Findings<(usize, i64)>, BTreeSet<i64>) {
    let mut wrong_values = BTreeSet::new();
    let mut wrong_sums = Findings::default();
    for (index, read) in reads(history) {
        let Value::Int(value) = read.output else {
            continue;
        };

        let is_checked = read.phase == Phase::Final && history.nodes[read.node].checked;
        if is_checked && !sums.contains(value) && !is_excused_by_tie(history, index, value) {
            wrong_sums.push((index, value));
            wrong_values.insert(value);
        }
    }
    (wrong_sums, wrong_values)
}

/// Returns `true` if the operation at index `read` would be correct as a final read.
#[doc(hidden)]
#[must_use]
pub fn returns_final_sum(history: &History, read: usize) -> bool {
    let Value::Int(value) = history.operations[read].output else {
        return false;
    };
    is_possible_sum(history, value) || is_excused_by_tie(history, read, value)
}

/// Returns `true` if `value` becomes a possible sum when the final `read` is allowed to miss the
/// adds that completed at the very time at which it began. See `TieRule::Lenient`.
fn is_excused_by_tie(history: &History, read: usize, value: i64) -> bool {
    let mut reversals = Vec::new();
    for add in history.missable_by(read) {
        if let Value::Int(delta) = add.input {
            reversals.push(-i128::from(delta));
        }
    }
    if reversals.is_empty() {
        return false;
    }

    let mut adds = Adds::collect(history);
    adds.indeterminate_deltas.extend(reversals);
    PossibleSums::from_adds(adds).contains(value)
}

fn wrong_sum(history: &History, sums: &PossibleSums, index: usize, value: i64) -> Anomaly {
    let read = &history.operations[index];
    let text = format!(
        "the final read of {}{} returned {value}, expected {} \
         ({} adds acknowledged, {} indeterminate)",
        history.nodes[read.node].name,
        history.when("at", read.end_time()),
        sums.describe_near(value),
        sums.acknowledged,
        sums.indeterminate,
    );

    Anomaly::new(AnomalyKind::WrongSum, text)
        .with_node(history, read.node)
        .with_time(read.end_time())
        .with_operations([index])
}

/// Reports the reads that are out of bounds, unless they only repeat one of the `wrong_sums` of the
/// final reads.
fn check_bounds(
    history: &History,
    prefix: &str,
    wrong_sums: &BTreeSet<i64>,
    verdict: &mut Verdict,
) {
    let mut adds = history
        .operations
        .iter()
        .filter(|operation| operation.f == "add" && operation.outcome != Outcome::Fail)
        .peekable();

    let mut bounds = Interval { low: 0, high: 0 };
    let mut impossible = Findings::default();
    for (rank, (index, read)) in history.completed().enumerate() {
        while let Some(add) = adds.next_if(|add| add.prior_completions <= rank) {
            if let Value::Int(delta) = add.input {
                bounds.low += i128::from(delta.min(0));
                bounds.high += i128::from(delta.max(0));
            }
        }

        if let ("read", Outcome::Ok, &Value::Int(value)) = (read.f, read.outcome, &read.output)
            && !bounds.contains(value)
            && !wrong_sums.contains(&value)
        {
            impossible.push((index, value, bounds));
        }
    }

    verdict.add_violations(
        history,
        AnomalyKind::ImpossibleRead,
        impossible,
        &format!("{prefix}.anomalies.impossible-read"),
        |(index, value, bounds)| {
            let read = &history.operations[index];
            let mut text = format!(
                "a read of {}{} returned {value}, but the adds that had been invoked by then, and \
                 did not fail, allow only {bounds}",
                history.nodes[read.node].name,
                history.when("at", read.end_time()),
            );
            if wrong_sums.is_empty() && read.phase != Phase::Final {
                text += ". Maelstrom does not check such a read, but only final ones";
            }
            Anomaly::new(AnomalyKind::ImpossibleRead, text)
                .with_node(history, read.node)
                .with_time(read.end_time())
                .with_operations([index])
        },
    );
}

/// Returns `true` if the counter has lost an add that was once visible. That is the case if a final
/// read returned a sum that an earlier read rules out, whichever adds the earlier read may have
/// missed. The two reads may be of different nodes.
#[must_use]
pub fn has_regressed(history: &History) -> bool {
    let adds = history.operations.iter().filter_map(|add| match add.input {
        Value::Int(delta) if add.outcome != Outcome::Fail => Some((add, i128::from(delta))),
        _ => None,
    });

    // `further` bounds the amount by which a final read can differ from the current read. The
    // difference includes each acknowledged add that has yet to be invoked, and may include any
    // other add.
    let mut further = Interval { low: 0, high: 0 };
    for (add, delta) in adds.clone() {
        let is_certain = add.outcome == Outcome::Ok;
        further.low += if is_certain { delta } else { delta.min(0) };
        further.high += if is_certain { delta } else { delta.max(0) };
    }
    let mut certain = adds
        .filter(|(add, _)| add.outcome == Outcome::Ok)
        .peekable();

    // `possible[i]` is the range of final sums that are consistent with all reads among the first
    // `i` completions.
    let mut possible = vec![Interval {
        low: i128::MIN,
        high: i128::MAX,
    }];
    for (rank, (_, read)) in history.completed().enumerate() {
        while let Some((_, delta)) = certain.next_if(|(add, _)| add.prior_completions <= rank) {
            further.low -= delta.max(0);
            further.high -= delta.min(0);
        }

        let mut next = possible[rank];
        if let ("read", &Value::Int(value)) = (read.f, &read.output) {
            let is_checked = read.phase == Phase::Final && history.nodes[read.node].checked;
            if is_checked && !possible[read.prior_completions].contains(value) {
                return true;
            }
            next.low = next.low.max(i128::from(value) + further.low);
            next.high = next.high.min(i128::from(value) + further.high);
        }
        possible.push(next);
    }
    false
}

/// Counts the reads that are lower than the previous read of the same incarnation of a node.
fn backward_reads(history: &History) -> usize {
    // For each node, the incarnation and the result of its last read.
    let mut last_reads: Vec<Option<(u32, i64)>> = vec![None; history.nodes.len()];
    let mut backward = 0;
    for (_, read) in reads(history) {
        let Value::Int(value) = read.output else {
            continue;
        };

        if let Some((incarnation, earlier)) = last_reads[read.node]
            && incarnation == read.incarnation
            && value < earlier
        {
            backward += 1;
        }
        last_reads[read.node] = Some((read.incarnation, value));
    }
    backward
}

/// An inclusive range of sums. Uses `i128` so that sums cannot overflow.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Interval {
    low: i128,
    high: i128,
}

impl Interval {
    fn contains(self, value: i64) -> bool {
        (self.low..=self.high).contains(&value.into())
    }
}

impl std::fmt::Display for Interval {
    fn fmt(&self, f: &mut std::fmt::Formatter) -> std::fmt::Result {
        if self.low == self.high {
            write!(f, "{}", self.low)
        } else {
            write!(f, "{}…{}", self.low, self.high)
        }
    }
}

/// The possible values of a counter: the acknowledged sum plus any subset of the indeterminate
/// deltas.
struct PossibleSums {
    /// At least one interval, in ascending order, neither overlapping nor adjacent.
    intervals: Vec<Interval>,
    /// `false` if the intervals also cover impossible sums.
    exact: bool,
    acknowledged: usize,
    indeterminate: usize,
}

/// The adds of a history that may have taken effect.
#[derive(Default)]
struct Adds {
    acknowledged_count: usize,
    acknowledged_sum: i128,
    indeterminate_deltas: Vec<i128>,
}

impl Adds {
    fn collect(history: &History) -> Adds {
        let mut adds = Adds::default();
        for operation in &history.operations {
            let ("add", &Value::Int(delta)) = (operation.f, &operation.input) else {
                continue;
            };

            match operation.outcome {
                Outcome::Ok => {
                    adds.acknowledged_count += 1;
                    adds.acknowledged_sum += i128::from(delta);
                }
                Outcome::Info | Outcome::Pending => adds.indeterminate_deltas.push(delta.into()),
                Outcome::Fail => {}
            }
        }
        adds
    }
}

impl PossibleSums {
    /// Computes the sums of the adds in `history`.
    fn new(history: &History) -> PossibleSums {
        PossibleSums::from_adds(Adds::collect(history))
    }

    fn from_adds(mut adds: Adds) -> PossibleSums {
        let mut sums = PossibleSums {
            intervals: vec![Interval {
                low: adds.acknowledged_sum,
                high: adds.acknowledged_sum,
            }],
            exact: true,
            acknowledged: adds.acknowledged_count,
            indeterminate: adds.indeterminate_deltas.len(),
        };

        // Small deltas go first, because the contiguous range they fill keeps later unions small.
        adds.indeterminate_deltas.sort_by_key(|delta| delta.abs());
        for delta in adds.indeterminate_deltas {
            sums.add_optional(delta);
        }
        sums
    }

    /// Replaces the intervals by their union with a copy that is shifted by `delta`.
    ///
    /// If that leaves too many intervals, keeps only their bounds and marks the sums as inexact.
    fn add_optional(&mut self, delta: i128) {
        let shifted = self.intervals.iter().map(|interval| Interval {
            low: interval.low + delta,
            high: interval.high + delta,
        });

        let mut union: Vec<Interval> = Vec::with_capacity(self.intervals.len() + 1);
        for next in self.intervals.iter().copied().merge(shifted) {
            match union.last_mut() {
                Some(last) if next.low <= last.high + 1 => last.high = last.high.max(next.high),
                _ => union.push(next),
            }
        }
        self.intervals = union;

        if self.intervals.len() > MAX_INTERVALS {
            self.intervals = vec![self.bounds()];
            self.exact = false;
        }
    }

    fn contains(&self, value: i64) -> bool {
        let started = self.count_started(value);
        started > 0 && i128::from(value) <= self.intervals[started - 1].high
    }

    /// Returns the number of intervals that start at or below `value`.
    fn count_started(&self, value: i64) -> usize {
        self.intervals
            .partition_point(|interval| interval.low <= i128::from(value))
    }

    /// Returns the interval from the lowest sum to the highest.
    fn bounds(&self) -> Interval {
        Interval {
            low: self.intervals[0].low,
            high: self.intervals[self.intervals.len() - 1].high,
        }
    }

    /// Formats all intervals or, if there are many, those around `value`.
    fn describe_near(&self, value: i64) -> String {
        if self.intervals.len() <= MAX_LISTED_INTERVALS {
            return self.intervals.iter().join(" or ");
        }

        let first = self
            .count_started(value)
            .saturating_sub(MAX_LISTED_INTERVALS / 2);
        let nearby = self.intervals[first..].iter().take(MAX_LISTED_INTERVALS);
        format!("{} (among others)", nearby.format(" or "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{HistoryBuilder, Span, assert_verdict, fail, info, ok, pending};
    use proptest::prelude::*;
    use swelkie_testing::test_size;

    fn add(builder: &mut HistoryBuilder, delta: i64, span: Span) {
        builder.operation(0, "add", Value::Int(delta), span, Value::Nothing);
    }

    fn check_counter(adds: &[(i64, Span)], finals: &[i64]) -> Verdict {
        let mut builder = HistoryBuilder::new(finals.len());
        for &(delta, span) in adds {
            add(&mut builder, delta, span);
        }
        for (node, &value) in finals.iter().enumerate() {
            builder.read_counter(node, Phase::Final, ok(1000, 1001), value);
        }
        check(&builder.build(), "pn-counter")
    }

    #[test]
    fn accepts_any_subset_of_indeterminate_adds() {
        let adds = [
            (3, ok(1, 2)),
            (4, ok(1, 2)),
            (-5, info(1, 2)),
            (2, pending(3)),
        ];
        for value in [7, 2, 9, 4] {
            assert_eq!(
                check_counter(&adds, &[value]).validity,
                Validity::Valid,
                "{value}"
            );
        }
        for value in [6, 8, 3, 10, 0, 5] {
            assert_eq!(
                check_counter(&adds, &[value]).validity,
                Validity::Invalid,
                "{value}"
            );
        }
    }

    #[test]
    fn failed_add_must_not_count() {
        let adds = [(3, ok(1, 2)), (4, fail(1, 2))];
        assert_eq!(check_counter(&adds, &[3]).validity, Validity::Valid);
        let verdict = check_counter(&adds, &[3, 7]);
        assert_eq!(verdict.validity, Validity::Invalid);
        assert_eq!(verdict.anomalies[0].node, Some(1));
        assert!(
            verdict.anomalies[0]
                .text
                .contains("n1 at 1.001 s returned 7, expected 3 (1 adds"),
            "{}",
            verdict.anomalies[0].text
        );
    }

    #[test]
    fn final_reads_must_agree_unless_an_add_may_have_landed_between_them() {
        type Kinds = &'static [&'static str];
        let cases: [(&[[i64; 3]], Kinds, Kinds); 6] = [
            (&[[3, 1, 1], [3, 3, 3]], &[], &[]),
            (&[[3, 1, 1], [3, 1, 1]], &["partial"], &[]),
            (&[[3, 1, 1], [3, 3, 3], [3, 3, 1]], &["partial"], &[]),
            (&[[3, 1, 1]], &[], &["different-sums"]),
            (&[[1, 1, 1], [1, 3, 3]], &[], &["different-sums"]),
            (&[[3, 0, 1], [3, 0, 1]], &["wrong-sum"], &[]),
        ];
        for (rounds, anomalies, warnings) in cases {
            let mut builder = HistoryBuilder::new(3);
            add(&mut builder, 1, ok(1, 2));
            add(&mut builder, 2, info(1, 2));
            for (round, sums) in (1..).zip(rounds) {
                let is_last = round == rounds.len() as u64;
                let phase = if is_last {
                    Phase::Final
                } else {
                    Phase::Recovery
                };
                for (node, &sum) in sums.iter().enumerate() {
                    builder.read_counter(node, phase, ok(10 * round, 10 * round + 1), sum);
                }
            }

            let history = builder.build();
            let verdict = check(&history, "");
            let found = verdict.anomalies.iter().map(|each| each.kind.as_str());
            assert_eq!(found.collect_vec(), anomalies, "{rounds:?}");
            assert_eq!(verdict.validity == Validity::Invalid, !anomalies.is_empty());
            let warned = verdict.warnings.iter().map(|each| each.kind.as_str());
            assert_eq!(warned.collect_vec(), warnings, "{rounds:?}");
            assert_eq!(
                final_reads_agree(&history),
                anomalies.is_empty() && warnings.is_empty()
            );
        }
    }

    #[test]
    fn only_checked_nodes_need_a_final_read() {
        let mut builder = HistoryBuilder::new(2);
        add(&mut builder, 1, ok(1, 2));
        builder.read_counter(0, Phase::Final, ok(10, 11), 1);
        builder.read_counter(1, Phase::Final, fail(10, 11), 1);
        let verdict = check(&builder.build(), "g-counter");
        assert_eq!(
            (verdict.validity, verdict.anomalies[0].kind.as_str()),
            (Validity::Unknown, "no-final-read")
        );
        assert!(!has_converged(&builder.build()));
        builder.nodes[1].checked = false;
        assert_eq!(
            check(&builder.build(), "g-counter").validity,
            Validity::Valid
        );
        assert!(has_converged(&builder.build()));
    }

    #[test]
    fn backward_reads_are_counted_but_valid() {
        let mut builder = HistoryBuilder::new(1);
        add(&mut builder, 2, ok(1, 2));
        builder.read_counter(0, Phase::Main, ok(3, 4), 2);
        builder.read_counter(0, Phase::Main, ok(5, 6), 1);
        assert_eq!(backward_reads(&builder.build()), 1);

        builder.incarnations[0] = 1;
        builder.read_counter(0, Phase::Main, ok(7, 8), 0);
        builder.read_counter(0, Phase::Final, ok(9, 10), 2);
        let verdict = check(&builder.build(), "g-counter");
        assert_eq!(verdict.validity, Validity::Valid, "{verdict:?}");
        assert_eq!(
            verdict.metrics.get("g-counter.backward-reads"),
            Some(Metric::Count(1))
        );
        let mut catalog = MetricCatalog::default();
        register_metrics(&mut catalog, "g-counter");
        for (name, &metric) in &verdict.metrics.0 {
            assert_eq!(catalog.find(name), Some(metric.into()), "{name}");
        }
    }

    #[test]
    fn final_read_has_regressed_if_no_adds_lead_to_it_from_an_earlier_read() {
        for (delta, second, earlier, last, expected) in [
            (1, pending(1), ok(3, 4), 3, false),
            (1, pending(1), ok(3, 4), 1, true),
            (1, pending(1), ok(3, 10), 1, false),
            (-1, pending(1), ok(3, 4), 2, false),
            (-1, pending(1), ok(3, 4), 0, true),
            // A later add does not make up for the loss, but the read may reflect a concurrent one.
            (3, ok(5, 6), ok(3, 4), 3, true),
            (3, ok(5, 6), ok(3, 4), 6, false),
            (3, ok(5, 7), ok(3, 6), 3, false),
        ] {
            let mut builder = HistoryBuilder::new(2);
            add(&mut builder, 3, pending(1));
            add(&mut builder, delta, second);
            add(&mut builder, -5, fail(1, 2));
            builder.read_counter(0, Phase::Main, earlier, 3);
            builder.read_counter(1, Phase::Final, ok(9, 11), last);
            assert_eq!(has_regressed(&builder.build()), expected, "{delta} {last}");
        }
    }

    #[test]
    fn fresh_reads_go_backward_only_after_a_decrement() {
        for (delta, later, expected) in [
            (1, ok(7, 8), Validity::Invalid),
            (1, ok(5, 8), Validity::Valid),
            (-1, ok(7, 8), Validity::Valid),
        ] {
            let mut builder = HistoryBuilder::new(1);
            add(&mut builder, 1, ok(1, 2));
            add(&mut builder, 1, pending(3));
            add(&mut builder, delta, pending(3));
            builder.read_counter(0, Phase::Main, ok(4, 6), 2);
            builder.read_counter(0, Phase::Main, later, 1);
            let verdict = check_fresh(&builder.build(), "");
            assert_eq!(verdict.validity, expected, "{delta} {later:?}");
        }
    }

    #[test]
    fn many_small_deltas_coalesce() {
        let mut builder = HistoryBuilder::new(1);
        for index in 0..100_000_i64 {
            add(&mut builder, index % 10 - 5, pending(1));
        }
        let sums = PossibleSums::new(&builder.build());
        assert_eq!(
            sums.intervals,
            [Interval {
                low: -150_000,
                high: 100_000
            }]
        );
        // With equal deltas, only multiples of that delta are possible.
        let mut builder = HistoryBuilder::new(1);
        let adds = test_size(300, 3_000);
        for _ in 0..adds {
            add(&mut builder, 4, pending(1));
        }
        let sums = PossibleSums::new(&builder.build());
        let multiple = 4 * (adds / 2 + 1);
        assert!(sums.contains(multiple) && !sums.contains(multiple + 2));
    }

    #[test]
    fn sums_beyond_64_bits_do_not_overflow() {
        let adds = [
            (i64::MAX, info(1, 2)),
            (i64::MAX, info(1, 2)),
            (i64::MIN, info(1, 2)),
            (1, ok(1, 2)),
        ];
        assert_eq!(check_counter(&adds, &[0]).validity, Validity::Valid);
        assert_eq!(check_counter(&adds, &[1]).validity, Validity::Valid);
        assert_eq!(check_counter(&adds, &[i64::MAX]).validity, Validity::Valid);
        assert_eq!(check_counter(&adds, &[2]).validity, Validity::Invalid);
    }

    #[test]
    fn too_many_sums_are_unknown() {
        // Each add doubles the number of sums. All of them are even, so no two form an interval.
        let powers = 1..=MAX_INTERVALS.ilog2() + 1;
        let adds = powers.map(|power| (1 << power, pending(1))).collect_vec();
        assert_verdict(
            &check_counter(&adds, &[1]),
            Validity::Unknown,
            &["too-many-sums"],
        );
    }

    #[test]
    fn unreadable_add_may_explain_any_read() {
        let mut builder = HistoryBuilder::new(1);
        builder.operation(0, "add", Value::Nothing, ok(1, 2), Value::Nothing);
        builder.read_counter(0, Phase::Final, ok(3, 4), 7);
        for checker in [check, check_unfinished, check_fresh] {
            assert_verdict(
                &checker(&builder.build(), ""),
                Validity::Unknown,
                &["unreadable"],
            );
        }
    }

    #[test]
    fn unreadable_read_is_unknown_and_hides_no_violation() {
        for checker in [check, check_unfinished] {
            let mut builder = HistoryBuilder::new(1);
            builder.operation(0, "read", Value::Nothing, ok(1, 2), Value::Nothing);
            builder.read_counter(0, Phase::Final, ok(5, 6), 0);
            assert_verdict(
                &checker(&builder.build(), ""),
                Validity::Unknown,
                &["unreadable"],
            );

            builder.read_counter(0, Phase::Main, ok(3, 4), 7);
            assert_verdict(
                &checker(&builder.build(), ""),
                Validity::Invalid,
                &["impossible-read", "unreadable"],
            );
        }
    }

    #[test]
    fn freshness_needs_a_read_after_an_add() {
        let mut builder = HistoryBuilder::new(1);
        add(&mut builder, 1, ok(1, 3));
        builder.read_counter(0, Phase::Main, ok(2, 4), 0);
        assert_verdict(
            &check_fresh(&builder.build(), ""),
            Validity::Unknown,
            &["never-read"],
        );
    }

    fn span() -> impl Strategy<Value = Span> {
        prop_oneof![3 => Just(ok(1, 2)), 3 => Just(info(1, 2)), 1 => Just(pending(1)), 2 => Just(fail(1, 2))]
    }

    proptest! {
        #[test]
        fn early_read_must_lie_between_two_subset_sums(
            adds in proptest::collection::vec((-5..5_i64, 0..10_u64, 0..3_usize), 0..7),
            completed in 0..10_u64,
            value in -8..8_i64,
        ) {
            let mut builder = HistoryBuilder::new(1);
            let mut visible = Vec::new();
            for (delta, invoked, outcome) in adds {
                let span = [ok, info, fail][outcome](2 * invoked, 2 * invoked + 4);
                add(&mut builder, delta, span);
                if invoked <= completed && span.outcome != Outcome::Fail {
                    visible.push(delta);
                }
            }
            builder.read_counter(0, Phase::Main, ok(0, 2 * completed + 1), value);

            let subsets = visible.into_iter().powerset();
            let sums: Vec<i64> = subsets.map(|subset| subset.iter().sum()).collect();
            let is_legal = sums.iter().any(|&sum| sum <= value) && sums.iter().any(|&sum| sum >= value);
            let history = builder.build();
            for verdict in [check(&history, ""), check_unfinished(&history, "")] {
                let is_reported = verdict.anomalies.iter().any(|anomaly| anomaly.kind == "impossible-read");
                prop_assert_eq!(is_reported, !is_legal, "{:?}", verdict);
            }
        }

        #[test]
        fn fresh_read_lies_between_two_sums_that_include_the_acknowledged_adds(
            adds in proptest::collection::vec((-5..5_i64, 0..10_u64, 0..3_usize), 0..7),
            began in 0..12_u64,
            value in -8..8_i64,
        ) {
            let read = ok(2 * began + 1, 2 * began + 5);
            let mut builder = HistoryBuilder::new(1);
            let mut required = 0;
            let mut optional = Vec::new();
            for (delta, invoked, outcome) in adds {
                let span = [ok, info, fail][outcome](2 * invoked, 2 * invoked + 4);
                add(&mut builder, delta, span);
                if span.outcome == Outcome::Ok && span.completed < Some(read.invoked) {
                    required += delta;
                } else if span.outcome != Outcome::Fail && Some(span.invoked) < read.completed {
                    optional.push(delta);
                }
            }
            builder.read_counter(0, Phase::Main, read, value);

            let subsets = optional.into_iter().powerset();
            let sums: Vec<i64> = subsets.map(|subset| required + subset.iter().sum::<i64>()).collect();
            let is_legal = sums.iter().any(|&sum| sum <= value) && sums.iter().any(|&sum| sum >= value);
            let history = builder.build();
            let verdict = check_unfinished(&history, "").merge(check_fresh(&history, ""));
            prop_assert_eq!(verdict.validity != Validity::Invalid, is_legal, "{:?}", verdict);
        }

        #[test]
        fn matches_brute_force_subset_sum(
            adds in proptest::collection::vec((prop_oneof![-6..7_i64, Just(100), Just(-37)], span()), 0..9),
            value in prop_oneof![8 => -25..25_i64, 1 => 60..130_i64],
        ) {
            let optional_deltas: Vec<i64> = adds.iter()
                .filter(|(_, span)| matches!(span.outcome, Outcome::Info | Outcome::Pending))
                .map(|&(delta, _)| delta)
                .collect();
            let sum: i64 = adds.iter().filter(|(_, span)| span.outcome == Outcome::Ok).map(|&(delta, _)| delta).sum();
            let reachable = (0_u32..1 << optional_deltas.len()).any(|subset| {
                let chosen = optional_deltas.iter().enumerate().filter(|(bit, _)| subset >> bit & 1 == 1);
                sum + chosen.map(|(_, delta)| delta).sum::<i64>() == value
            });
            let verdict = check_counter(&adds, &[value]);
            let is_wrong = verdict.anomalies.iter().any(|anomaly| anomaly.kind == "wrong-sum");
            prop_assert_eq!(is_wrong, !reachable, "{:?}", verdict);
        }
    }
}
