//! Works out how the figures and the verdicts of each test have changed since the baseline.

use itertools::Itertools as _;
use swelkie_checkers::assertion::Assertion;
use swelkie_checkers::catalog::{Direction, MetricKind, Source, describe};
use swelkie_checkers::{Metric, TimeRange};
use swelkie_store::baseline::{
    Changes, FigureChange, LimitOutcome, TestChanges, Trend, Unit, VerdictChange,
};

use super::{TestBaseline, limits, relative_limits};
use crate::suite::TestCase;
use crate::suite::figures::{RunFigures, shown_metrics};
use crate::suite::judge::{self, Occasion, Sample};

/// Combines the changes of some `tests`, which have the same baseline as `test`.
pub(in crate::suite) fn summarize(test: &TestCase, tests: Vec<TestChanges>) -> Changes {
    let source = test.baseline_source.clone();
    Changes { source, tests }
}

/// Compares the completed `runs` of `test` with its baseline. Returns `None` if it has none.
pub(in crate::suite) fn compare_test(
    test: &TestCase,
    runs: Vec<RunFigures>,
) -> Option<TestChanges> {
    let mut changes = TestChanges {
        name: test.name.clone(),
        workload: test.spec.workload().to_owned(),
        ..TestChanges::default()
    };
    let earlier = match test.baseline.as_ref()? {
        TestBaseline::First => return None,
        TestBaseline::New => {
            changes.is_new = true;
            for limit in test.spec.assertions() {
                let outcome = LimitOutcome::NotInBaseline;
                let check = limit
                    .margin()
                    .map(|margin| limits::unchecked(limit.name(), margin, outcome));
                changes.limits.extend(check);
            }
            return Some(changes);
        }
        TestBaseline::Earlier {
            runs,
            has_other_recovery,
        } => {
            changes.has_other_recovery = *has_other_recovery;
            runs
        }
    };

    let is_complete = test.len() == Some(runs.len() as u64);
    let mut old_runs = Vec::new();
    let mut new_runs = Vec::new();
    for new in runs {
        match RunFigures::find(earlier, new.seed, new.repetition) {
            // A simulation that is repeated with the same seed is no further evidence.
            _ if test.spec.sim() && new.repetition > 1 => {}
            Some(old) => {
                old_runs.push(old.clone());
                new_runs.push(new);
            }
            None => changes.unpaired_runs += 1,
        }
    }
    changes.paired_runs = new_runs.len() as u64;

    // Both samples have the same seeds in the same order.
    let old = Sample::new(&test.spec, old_runs);
    let new = Sample::new(&test.spec, new_runs);
    for (old, new) in old.runs.iter().zip(&new.runs) {
        if let (Some(baseline), Some(current)) = (old.validity, new.validity)
            && baseline != current
        {
            changes.verdicts.push(VerdictChange {
                seed: new.seed,
                baseline,
                current,
            });
        }
    }
    changes.is_live = !test.spec.sim();
    if new.refuses_more(&old) || new.serves_less(&old) {
        changes.fewer_operations = Some([old.served_per_run(), new.served_per_run()]);
    }

    for limit in test.spec.assertions() {
        if let Some(margin) = limit.margin() {
            let check = limits::check(limit.name(), margin, [&old, &new], is_complete);
            changes.limits.push(check);
        }
    }

    // A test that Swelkie has added to a challenge has an unusual load, so its figures say little
    // about the node. Show only those that the user has asked about.
    let names = match test.added {
        Some(_) => relative_limits(&test.spec)
            .map(|limit| limit.name().to_owned())
            .collect(),
        None => shown_metrics(
            &test.spec,
            test.spec.maelstrom_timing == Some(true)
                || new.runs.iter().any(RunFigures::has_only_stable_latency),
        ),
    };
    for name in names.iter().unique() {
        let Some(mut figure) = compare_figure(name, test, [&old, &new], changes.has_other_recovery)
        else {
            continue;
        };
        figure.missed_limit = changes
            .limits
            .iter()
            .any(|limit| limit.metric == *name && limit.outcome == LimitOutcome::Missed);
        changes.figures.push(figure);
    }
    Some(changes)
}

/// Returns the change of the metric `name`, or `None` if no run has measured it.
fn compare_figure(
    name: &str,
    test: &TestCase,
    [old, new]: [&Sample; 2],
    has_other_recovery: bool,
) -> Option<FigureChange> {
    let baseline = old.mean(name);
    let current = new.mean(name);
    baseline.or(current)?;

    let mut runs = old.runs.iter().chain(&new.runs);
    let depends_on_recovery = runs.any(|run| run.depends_on_recovery(name));

    // Two means over different seeds would differ even for the same node.
    let mut pairs = old.runs.iter().zip(&new.runs);
    let has_gaps =
        pairs.any(|(old, new)| old.figures.get(name).is_some() != new.figures.get(name).is_some());
    let is_measured_differently =
        new.is_measured_differently(old, name) || (depends_on_recovery && has_other_recovery);
    let trend = if has_gaps || is_measured_differently {
        Trend::NotComparable
    } else {
        judge::trend(name, better(name, test), [old, new], Occasion::Different)
    };

    Some(FigureChange {
        metric: name.to_owned(),
        unit: unit(name),
        baseline: baseline.map(Metric::as_f64),
        current: current.map(Metric::as_f64),
        baseline_range: baseline.and_then(bounds),
        current_range: current.and_then(bounds),
        trend,
        is_cut_short: depends_on_recovery && describe(name).source == Source::Traffic,
        missed_limit: false,
    })
}

/// Returns the direction in which the metric `name` improves, if the catalog or the limits tell.
fn better(name: &str, test: &TestCase) -> Option<Direction> {
    // A time for which the catalog has no direction can fall although the nodes have not improved.
    let description = describe(name);
    if description.better.is_some() || description.kind == MetricKind::Duration {
        return description.better;
    }

    let limits = test.spec.assertions().iter();
    let own_limits = limits.filter(|limit| limit.name() == name);
    let mut directions = own_limits.filter_map(Assertion::direction);
    directions.all_equal_value().ok()
}

/// Returns the bounds on a time that is not exact.
fn bounds(figure: Metric) -> Option<TimeRange> {
    match figure {
        Metric::Range { range, .. } => Some(range),
        Metric::Count(_) | Metric::Number(_) | Metric::Duration(_) => None,
    }
}

fn unit(name: &str) -> Unit {
    match describe(name).kind {
        MetricKind::Duration => Unit::Milliseconds,
        MetricKind::Share => Unit::Share,
        MetricKind::Count | MetricKind::Number => Unit::Number,
    }
}
