//! Works out how the figures and the verdicts of each test have changed since the baseline.

use itertools::Itertools as _;
use swelkie_checkers::assertion::Assertion;
use swelkie_checkers::catalog::{Direction, MetricKind, STABLE_LATENCY, Source, describe};
use swelkie_checkers::{Metric, TimeRange, Validity};
use swelkie_store::baseline::{Changes, FigureChange, TestChanges, Trend, Unit, VerdictChange};
use swelkie_store::report::Report;

use super::figures::{read_gap, shown_metrics};
use super::{RunFigures, TestBaseline, relative_limits};
use crate::suite::compare::evidence::{Pair, clear_factor, first_is_lower};
use crate::suite::{RunSummary, TestCase, TestResults};

/// The smallest change of a cost or a latency that is called better or worse, as a share of the old
/// figure. A simulation has so little noise that a few seeds can agree on a trivial difference, such
/// as one more digit in the ids of messages.
const MIN_CHANGE: f64 = 0.02;

/// A run and its counterpart in the baseline.
struct PairedRun<'a> {
    old: &'a RunFigures,
    new: RunFigures,
    /// The factor by which a figure must differ to count without a statistical test.
    clear_factor: f64,
}

/// Compares `tests` with their baseline. Returns `None` if the command has none.
pub(in crate::suite) fn compare(tests: &[TestResults]) -> Option<Changes> {
    let changes = tests.iter().filter_map(|results| {
        let runs = results.runs.iter();
        let completed = runs.filter_map(|run| Some((RunFigures::of_run(run)?, run.summary()?)));
        compare_test(results.test, completed)
    });
    let tests: Vec<TestChanges> = changes.collect();
    (!tests.is_empty()).then_some(Changes { tests })
}

/// Compares the `report` of the only run of `test` with its baseline, if the test has one.
#[must_use]
pub fn compare_run(test: &TestCase, report: &Report) -> Option<Changes> {
    if report.exit_status.is_interrupted() {
        return None;
    }
    let summary = RunSummary::new(report.clone(), test, false);
    let runs = [(RunFigures::of_report(report), &summary)];
    let tests = vec![compare_test(test, runs.into_iter())?];
    Some(Changes { tests })
}

fn compare_test<'a>(
    test: &TestCase,
    runs: impl Iterator<Item = (RunFigures, &'a RunSummary)>,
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

    let mut pairs = Vec::new();
    for (new, summary) in runs {
        match RunFigures::find(earlier, new.seed, new.repetition) {
            // A simulation that is repeated with the same seed is no further evidence.
            _ if test.spec.sim() && new.repetition > 1 => {}
            Some(old) => pairs.push(PairedRun {
                old,
                new,
                clear_factor: clear_factor(summary),
            }),
            None => changes.unpaired_runs += 1,
        }
    }
    changes.paired_runs = pairs.len() as u64;

    let has_relative_limits = relative_limits(&test.spec).next().is_some();
    for PairedRun { old, new, .. } in &pairs {
        // The old run may have missed a limit that referred to an even older baseline. An unchanged
        // node meets that limit now, so do not report the pass as a change.
        if has_relative_limits && old.is_sound() && new.validity == Some(Validity::Valid) {
            continue;
        }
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

    // A test that Swelkie has added to a challenge has an unusual load, so its figures say little
    // about the node. Show only those that the user has asked about.
    let names = match test.added {
        Some(_) => relative_limits(&test.spec)
            .map(|limit| limit.name().to_owned())
            .collect(),
        None => shown_metrics(&test.spec),
    };
    for name in names.iter().unique() {
        let figure = Figure {
            name,
            test,
            unit: unit(name),
            pairs: &pairs,
        };
        changes
            .figures
            .extend(figure.compare(changes.has_other_recovery));
    }
    Some(changes)
}

/// The mean of a figure over some runs.
#[derive(Clone, Copy)]
struct Mean {
    number: f64,
    /// The mean of each end, if the figure of some run is a range.
    range: Option<TimeRange>,
}

impl Mean {
    fn of(figures: impl Iterator<Item = Metric> + Clone) -> Option<Mean> {
        let range = TimeRange::mean(figures.clone().filter_map(Metric::range));
        Some(Mean {
            number: mean(figures.map(Metric::as_f64))?,
            range: range.filter(|range| range.upper() > range.at_least),
        })
    }

    fn ends(self) -> [f64; 2] {
        self.range
            .map_or([self.number; 2], |range| Metric::within(range).ends())
    }
}

/// One metric in the paired runs of a test.
struct Figure<'a> {
    name: &'a str,
    test: &'a TestCase,
    unit: Unit,
    pairs: &'a [PairedRun<'a>],
}

impl Figure<'_> {
    /// Returns the change, or `None` if no run has measured the metric.
    fn compare(&self, has_other_recovery: bool) -> Option<FigureChange> {
        let name = self.name;
        let values = self
            .pairs
            .iter()
            .map(|pair| (pair.old.figures.get(name), pair.new.figures.get(name)));
        // Average both sides over the same seeds, unless no seed has both figures.
        let mut shown: Vec<_> = values
            .clone()
            .filter(|(old, new)| old.and(*new).is_some())
            .collect();
        if shown.is_empty() {
            shown = values.clone().collect();
        }
        let baseline = Mean::of(shown.iter().filter_map(|(old, _)| *old));
        let current = Mean::of(shown.iter().filter_map(|(_, new)| *new));
        baseline.or(current)?;

        let mut runs = self.pairs.iter().flat_map(|pair| [pair.old, &pair.new]);
        let depends_on_recovery = runs.any(|run| run.depends_on_recovery(name));
        let is_cut_short = depends_on_recovery && describe(name).source == Source::Traffic;
        let has_gaps = values
            .clone()
            .any(|(old, new)| old.is_some() != new.is_some());
        let trend = match baseline.zip(current) {
            Some(_) if has_gaps || (depends_on_recovery && has_other_recovery) => {
                Trend::NotComparable
            }
            Some((old, new)) => self.trend(old, new),
            None => Trend::NotComparable,
        };

        Some(FigureChange {
            metric: name.to_owned(),
            unit: self.unit,
            baseline: baseline.map(|mean| mean.number),
            current: current.map(|mean| mean.number),
            baseline_range: baseline.and_then(|mean| mean.range),
            current_range: current.and_then(|mean| mean.range),
            trend,
            is_cut_short,
            missed_limit: self.pairs.iter().any(|pair| self.misses_limit(pair)),
        })
    }

    /// Judges the change from the mean `old` to the mean `new`.
    fn trend(&self, old: Mean, new: Mean) -> Trend {
        if old.ends() == new.ends() {
            return Trend::Same;
        }

        // Count only the distance between two ranges, which is negative if they overlap.
        let ([old_low, old_high], [new_low, new_high]) = (old.ends(), new.ends());
        let has_risen = new_low > old_high;
        let change = if has_risen {
            new_low - old_high
        } else {
            old_low - new_high
        };
        if change <= 0.0
            || change < self.smallest_change(old.number)
            || !self.is_significant(has_risen)
        {
            return Trend::Unclear;
        }

        // Nodes that fail, for example by losing values, can look cheap and fast. The side with the
        // better figure must therefore have done its job in every run. A latency needs that of both
        // sides, because a value that never arrives can also look merely slow.
        let is_old_sound = self.pairs.iter().all(|pair| pair.old.is_sound());
        let is_new_sound = self.pairs.iter().all(|pair| pair.new.is_sound());
        if self.unit == Unit::Milliseconds && !(is_old_sound && is_new_sound) {
            return Trend::NotComparable;
        }
        let prefers_higher = self.better().map(|better| better == Direction::Higher);
        match prefers_higher.map(|higher| higher == has_risen) {
            Some(true) if is_new_sound => Trend::Better,
            Some(false) if is_old_sound => Trend::Worse,
            Some(_) => Trend::NotComparable,
            None => Trend::Changed,
        }
    }

    /// Returns the smallest change from `old` that means anything.
    fn smallest_change(&self, old: f64) -> f64 {
        if *describe(self.name) == STABLE_LATENCY {
            // Only reads show this latency, so it is no more precise than they are frequent.
            let gap = read_gap(&self.test.spec);
            let gaps = self.pairs.iter().filter_map(|pair| pair.old.get(&gap));
            mean(gaps).unwrap_or(f64::INFINITY).max(old * MIN_CHANGE)
        } else if self.unit == Unit::Share {
            0.0
        } else {
            old * MIN_CHANGE
        }
    }

    /// Returns `true` if chance does not explain that the figure has risen, or that it has fallen.
    fn is_significant(&self, has_risen: bool) -> bool {
        // The test rounds to thousandths, which is too coarse for a share.
        let scale = if self.unit == Unit::Share { 100.0 } else { 1.0 };
        // In real time, one stall of the machine can multiply a duration by any factor.
        let is_erratic = !self.test.spec.sim() && self.unit == Unit::Milliseconds;

        let pairs = self.pairs.iter().filter_map(|pair| {
            let old = pair.old.figures.get(self.name)?.ends();
            let new = pair.new.figures.get(self.name)?.ends();
            let ([_, lower], [higher, _]) = if has_risen { (old, new) } else { (new, old) };
            Some(Pair {
                first: lower * scale,
                second: higher * scale,
                clear_factor: if is_erratic {
                    f64::INFINITY
                } else {
                    pair.clear_factor
                },
            })
        });
        first_is_lower(&pairs.collect::<Vec<Pair>>())
    }

    /// Returns the direction in which the metric improves, if the catalog or the user's limits tell.
    fn better(&self) -> Option<Direction> {
        let limits = self.test.spec.assertions().iter();
        let own_limits = limits.filter(|limit| limit.name() == self.name);
        let mut directions = own_limits.filter_map(Assertion::direction);
        describe(self.name)
            .better
            .or(directions.all_equal_value().ok())
    }

    /// Returns `true` if the new run of `pair` has missed a limit that refers to the baseline.
    fn misses_limit(&self, pair: &PairedRun) -> bool {
        // Limits refer to the first run with a seed.
        let Some(TestBaseline::Earlier { runs, .. }) = &self.test.baseline else {
            return false;
        };
        let earlier = RunFigures::find(runs, pair.new.seed, 1);
        let Some(old) = earlier.and_then(|run| run.figures.get(self.name)) else {
            return false;
        };

        let limits = relative_limits(&self.test.spec).filter(|limit| limit.name() == self.name);
        limits.cloned().any(|mut limit| {
            limit.set_baseline(old);
            matches!(
                limit.evaluate(&pair.new.figures),
                Err((Validity::Invalid, _))
            )
        })
    }
}

fn unit(name: &str) -> Unit {
    match describe(name).kind {
        MetricKind::Duration => Unit::Milliseconds,
        MetricKind::Share => Unit::Share,
        MetricKind::Count | MetricKind::Number => Unit::Number,
    }
}

fn mean(values: impl Iterator<Item = f64>) -> Option<f64> {
    let (sum, count) = values.fold((0.0, 0_u64), |(sum, count), value| (sum + value, count + 1));
    (count > 0).then(|| sum / count as f64)
}
