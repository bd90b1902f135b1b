//! Judges the limits that refer to a baseline.
//!
//! A harmless change can move the figure of a single seed a long way, so such a limit applies to
//! the mean over a test's seeds. No run knows it, and only the test as a whole can miss it.

use swelkie_checkers::assertion::{Assertion, Margin};
use swelkie_checkers::catalog::{Source, describe};
use swelkie_checkers::{Metric, Validity};
use swelkie_spec::{Key, RunSpec, UsageError};
use swelkie_store::baseline::{LimitCheck, LimitOutcome};
use swelkie_store::report::RangeCause;

use super::TestBaseline;
use crate::plan::{catalog, check_measurable};
use crate::suite::TestCase;
use crate::suite::judge::Sample;
use crate::suite::judge::chance::{Pair, first_is_lower};

/// Iterates over the limits of `spec` that need a baseline.
pub(in crate::suite) fn relative_limits(spec: &RunSpec) -> impl Iterator<Item = &Assertion> {
    let limits = spec.assertions().iter();
    limits.filter(|limit| limit.margin().is_some())
}

/// Returns `true` if `spec` has a limit that needs a baseline.
#[must_use]
pub fn has_relative_limits(spec: &RunSpec) -> bool {
    relative_limits(spec).next().is_some()
}

/// Removes the limits that need a baseline from `spec`, but keeps the recovery that they imply.
pub fn remove_relative_limits(spec: &mut RunSpec) {
    if !has_relative_limits(spec) {
        return;
    }
    spec.make_recovery_explicit();

    let mut limits = spec.assertions().to_vec();
    limits.retain(|limit| limit.margin().is_none());
    spec.assert = (!limits.is_empty()).then_some(limits);
}

/// Checks the metrics and the units of the limits of `spec` that need a baseline.
///
/// # Errors
/// Returns an error if a metric is unknown, cannot be measured, or has a margin with the wrong unit.
pub fn verify_relative_limits(spec: &RunSpec) -> Result<(), UsageError> {
    for limit in relative_limits(spec) {
        limit
            .verify_metric(&catalog(spec)?)
            .map_err(|error| UsageError::invalid(Key::Assert, error))?;
        check_measurable(spec, limit)?;
    }
    Ok(())
}

impl TestCase {
    /// Returns `true` if the test has a baseline, and limits that are judged against it.
    pub(in crate::suite) fn checks_relative_limits(&self) -> bool {
        matches!(self.baseline, Some(TestBaseline::Earlier { .. }))
            && has_relative_limits(&self.spec)
    }
}

/// Returns the result of a limit that cannot be checked, for the reason that `outcome` gives.
pub(super) fn unchecked(name: &str, margin: &Margin, outcome: LimitOutcome) -> LimitCheck {
    LimitCheck {
        metric: name.to_owned(),
        condition: margin.to_string(),
        outcome,
        could_be_chance: false,
        worst_seed: None,
    }
}

/// Judges the limit with this `margin` on the metric `name`. The two samples have the same seeds
/// in the same order. `is_complete` is `true` if they have all seeds of the test.
pub(super) fn check(
    name: &str,
    margin: &Margin,
    [old, new]: [&Sample; 2],
    is_complete: bool,
) -> LimitCheck {
    let mut check = unchecked(name, margin, LimitOutcome::Unchecked);
    if old.runs.iter().any(|run| run.figures.get(name).is_none()) {
        check.outcome = LimitOutcome::NotInBaseline;
        return check;
    }
    if !is_complete {
        return check;
    }

    // Pair each run's bound with its figure. Take the lower ends, because they always exist.
    let lower_end = |figure: Metric| figure.ends()[0];
    let mut pairs = Vec::new();
    for (old_run, new_run) in old.runs.iter().zip(&new.runs) {
        let (Some(baseline), Some(current)) =
            (old_run.figures.get(name), new_run.figures.get(name))
        else {
            check.worst_seed = Some(new_run.seed);
            return check;
        };
        pairs.push(Pair {
            first: margin.bounds(baseline)[0],
            second: lower_end(current),
            is_noisy: new_run.is_noisy,
        });
    }
    let (Some(baseline), Some(current)) = (old.mean(name), new.mean(name)) else {
        return check;
    };

    let is_cost_or_time = describe(name).source != Source::Other;
    let is_mismatched =
        new.is_measured_differently(old, name) && !margin.is_certainly_missed(baseline, current);
    // Only the next read bounds a time that starts at 0, or that of a node which is late. If the reads
    // are rare, neither end need move when the nodes get slower.
    let mut causes = new.runs.iter().map(|run| &run.range_causes);
    let is_timed_by_reads = (starts_at_zero(old, name) && starts_at_zero(new, name))
        || causes.all(|causes| causes.contains(&RangeCause::Late));
    let fastest = Metric::Duration(baseline.range().map_or(0, |range| range.at_least));
    let is_blind = describe(name).source == Source::Arrivals
        && is_timed_by_reads
        && margin.judge(fastest, current) != Validity::Valid;
    check.outcome = match margin.judge(baseline, current) {
        _ if new.is_sound && is_mismatched => LimitOutcome::Mismatched,
        Validity::Invalid => LimitOutcome::Missed,
        // Nodes that lose or refuse values can look cheap and fast.
        _ if !new.is_sound => LimitOutcome::Unchecked,
        _ if is_cost_or_time && (new.refuses_more(old) || new.serves_less(old)) => {
            LimitOutcome::ServesLess
        }
        _ if is_blind => LimitOutcome::Blind,
        Validity::Unknown => LimitOutcome::Undecided,
        Validity::Valid => {
            check.outcome = LimitOutcome::Met;
            return check;
        }
    };

    // Turn the pairs so that the second figure is the higher one in a run that breaks the limit.
    if lower_end(current) < margin.bounds(baseline)[0] {
        for pair in &mut pairs {
            std::mem::swap(&mut pair.first, &mut pair.second);
        }
    }
    let excesses = pairs.iter().map(|pair| pair.second - pair.first);
    let worst = excesses.zip(&new.runs).max_by(|a, b| a.0.total_cmp(&b.0));
    check.worst_seed = worst.map(|(_, run)| run.seed);
    check.could_be_chance = check.outcome == LimitOutcome::Missed && !first_is_lower(&pairs);
    check
}

/// Returns `true` if the time `name` is a range that starts at 0 in at least half the runs of `sample`. The mean
/// would not tell, because one lucky read in one run lifts it above 0.
fn starts_at_zero(sample: &Sample, name: &str) -> bool {
    let times = sample
        .runs
        .iter()
        .filter_map(|run| run.figures.get(name)?.range());
    2 * times
        .filter(|time| time.at_least == 0 && !time.is_exact())
        .count()
        >= sample.runs.len()
}
