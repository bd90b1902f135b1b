//! The figures of one contender of `swelkie compare`. They are computed once, because the ranking
//! compares each contender with many others.

use itertools::Itertools as _;
use swelkie_checkers::catalog::Direction;
use swelkie_checkers::{AnomalyKind, Metric, Validity};
use swelkie_protocol::text::counted;
use swelkie_store::baseline::Trend;
use swelkie_store::report::Report;
use swelkie_store::{BYTES_PER_OPERATION, MESSAGES_PER_OPERATION};

use super::latency::{Latency, MAX, MEDIAN};
use super::{Confirmation, RankingMetric};
use crate::suite::figures::{RunFigures, refused_values, select_figures};
use crate::suite::judge::{self, Occasion, Sample};
use crate::suite::{RunResult, RunStatus, TestCase, TestResults};

/// A program or a built-in node that is being compared, with its runs.
pub(super) struct Contender<'a> {
    pub test: &'a TestCase,
    pub runs: &'a [RunResult],
    pub sample: Sample,
    pub outcome: ContenderOutcome,
    /// `true` if no run broke a limit, or left it undecided. A contender that misses a limit cannot
    /// win, but it has not failed, so its figures still appear in the table and in the charts.
    pub meets_limits: bool,
    /// `true` if, in some run, a node sent a message to a node that is not its neighbor.
    pub left_topology: bool,
    /// The messages between nodes per acknowledged value, which is the cost that `swelkie lab` uses.
    pub messages_per_value: Option<Spread>,
    /// The further runs that the contender has had as a candidate for the winner.
    pub confirmation: Option<Confirmation>,
    /// The figure for each of [`RankingMetric::ALL`].
    figures: [Figure; RankingMetric::ALL.len()],
}

/// What a contender has achieved by one [`RankingMetric`].
struct Figure {
    /// The name under which the contender's sample has the figure.
    name: String,
    spread: Option<Spread>,
    /// The ends of the mean by which the contender is ranked. A cost is per unit of work.
    score: Option<[f64; 2]>,
}

impl<'a> Contender<'a> {
    /// Measures the contender of `results`, which is ranked by this `latency`.
    pub(super) fn new(results: &TestResults<'a>, latency: Latency) -> Contender<'a> {
        let TestResults { test, runs, .. } = *results;
        let workload = test.spec.workload();
        let median = latency.metric_name(workload, MEDIAN);
        let max = latency.metric_name(workload, MAX);
        let lost = format!("{workload}.anomalies.lost");

        let mut measured = Vec::new();
        for run in runs {
            let (Some(report), Some(mut own)) = (finished_report(run), RunFigures::of_run(run))
            else {
                continue;
            };
            own.figures = select_figures(report, &test.spec);
            if let Some(count) = report.metrics.get(&lost) {
                own.figures.set(&lost, count);
            }
            own.refused_values = refused_values(report);
            measured.push(own);
        }

        // A comparison treats lost values as a measurement, and not as a failure.
        let outcome = ContenderOutcome::of(runs);
        let mut sample = Sample::new(&test.spec, measured);
        sample.is_sound = outcome.is_comparable();

        let figures = RankingMetric::ALL.map(|metric| {
            let name = match metric {
                RankingMetric::Messages => MESSAGES_PER_OPERATION,
                RankingMetric::MedianLatency => &median,
                RankingMetric::MaxLatency => &max,
                RankingMetric::Bytes => BYTES_PER_OPERATION,
                RankingMetric::Lost => &lost,
            };
            let spread = Spread::of(sample.runs.iter().filter_map(|run| run.figures.get(name)));
            let score = match metric {
                RankingMetric::Messages | RankingMetric::Bytes => Metric::mean(&sample.costs(name)),
                _ => spread.map(|spread| spread.mean),
            };
            Figure {
                name: name.to_owned(),
                spread,
                score: score.map(Metric::ends),
            }
        });

        let mut messages_per_value = None;
        if test.spec.workload_properties().propagates {
            messages_per_value = Spread::of(sample.costs(MESSAGES_PER_OPERATION).into_iter());
        }
        let mut anomalies = reports(runs).flat_map(|report| &report.anomalies);
        Contender {
            test,
            runs,
            sample,
            outcome,
            meets_limits: !anomalies.any(|anomaly| anomaly.kind == AnomalyKind::Assertion),
            left_topology: reports(runs).any(|report| report.run.left_topology),
            messages_per_value,
            confirmation: None,
            figures,
        }
    }

    pub(super) fn is_among(&self, nodes: &[&Contender]) -> bool {
        nodes.iter().any(|node| std::ptr::eq(node.test, self.test))
    }

    /// Returns the spread of `metric` over the runs that have it.
    pub(super) fn measure(&self, metric: RankingMetric) -> Option<Spread> {
        self.figures[metric as usize].spread
    }

    /// Returns the lowest and the highest possible figure by which the contender is ranked.
    pub(super) fn score(&self, metric: RankingMetric) -> Option<[f64; 2]> {
        self.figures[metric as usize].score
    }

    /// Returns `true` if this contender has a clearly lower `metric`, however reliable it is.
    pub(super) fn is_lower(&self, other: &Contender, metric: RankingMetric) -> bool {
        let name = self.metric_name(metric);
        judge::is_lower(name, &self.sample, &other.sample)
    }

    /// Returns `true` if this contender is better than `other` by `metric`.
    pub(super) fn is_better(&self, other: &Contender, metric: RankingMetric) -> bool {
        let name = self.metric_name(metric);
        let samples = [&other.sample, &self.sample];
        judge::trend(name, Some(Direction::Lower), samples, Occasion::Same) == Trend::Better
    }

    /// Returns the messages per value or, in a workload that spreads no values, per operation.
    pub(super) fn cost(&self) -> Option<Spread> {
        self.messages_per_value
            .or(self.measure(RankingMetric::Messages))
    }

    /// Returns what the [cost](Self::cost) is counted per.
    pub(super) fn unit_of_cost(&self) -> &'static str {
        match self.messages_per_value {
            Some(_) => "value",
            None => "operation",
        }
    }

    /// Returns the first run whose outcome is the contender's, unless all runs have passed. A run
    /// that has only missed a limit is chosen if there is no worse one.
    pub(super) fn worst_run(&self) -> Option<&'a RunResult> {
        self.runs.iter().find(|run| match self.outcome {
            ContenderOutcome::Passed => run.failed(),
            outcome => ContenderOutcome::of_run(run) == outcome,
        })
    }

    /// Returns the name under which runs have the figure for `metric`.
    pub(super) fn metric_name(&self, metric: RankingMetric) -> &str {
        &self.figures[metric as usize].name
    }

    /// Returns the spread of the number of operations that succeeded in a run.
    pub(super) fn successful_operations(&self) -> Option<Spread> {
        let runs = self.sample.runs.iter();
        let measured = runs.filter(|run| run.figures.get("ops.ok").is_some());
        Spread::of(measured.map(|run| Metric::Count(run.served().successes)))
    }

    /// Returns the share of the acknowledged values that reached all nodes, counted over all runs.
    ///
    /// The share has no confidence interval. A rare failure can lose most values of one run. If none
    /// of the few runs had that failure, an interval would be narrow, and would hide the risk.
    pub(super) fn reached_all(&self) -> Option<f64> {
        self.sample.reach?.estimate()
    }

    /// Returns `true` if [`Contender::reached_all`] leaves out some values: those that got no answer,
    /// and those that a node refused in a run with faults or loss.
    pub(super) fn has_uncounted_values(&self) -> bool {
        let attempted = self.sample.acknowledged.trials;
        self.sample
            .reach
            .is_some_and(|reach| reach.trials < attempted)
    }

    /// Returns [`Contender::reached_all`], with the lowest and the highest share of a run.
    pub(super) fn reach(&self) -> Option<Spread> {
        let workload = self.test.spec.workload();
        let runs = self.sample.runs.iter();
        let shares = runs.filter_map(|run| run.reach(workload)?.estimate());
        Some(Spread {
            mean: Metric::Number(self.reached_all()?),
            ..Spread::of(shares.map(Metric::Number))?
        })
    }
}

/// The distribution of a metric over the runs of a contender.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Spread {
    /// The mean, which is a range if the figure of some run is.
    pub mean: Metric,
    /// The lowest possible figure of a run.
    pub min: f64,
    /// The highest possible figure of a run, which is infinite if a range has no upper end.
    pub max: f64,
}

impl Spread {
    /// Returns the spread of `values`, or `None` if there are none.
    pub(super) fn of(values: impl Iterator<Item = Metric>) -> Option<Spread> {
        let values: Vec<Metric> = values.collect();
        let ends = values.iter().flat_map(|value| value.ends());
        let (min, max) = ends.minmax().into_option()?;
        let mean = Metric::mean(&values)?;
        Some(Spread { mean, min, max })
    }

    /// Returns `false` for a time that has neither a lower nor an upper bound.
    pub(super) fn is_known(self) -> bool {
        self.mean.ends() != [0.0, f64::INFINITY]
    }

    /// Returns the mean, unless it is a range.
    pub(super) fn exact(self) -> Option<f64> {
        let [low, high] = self.mean.ends();
        (low == high).then_some(low)
    }
}

/// How the runs of a contender ended, from the best case to the worst. Whether they met their
/// limits is a separate question.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum ContenderOutcome {
    /// Every run was valid, apart from missed limits.
    Passed,
    /// Some values did not reach all nodes. That is a measurement, and not a failure.
    LostValues,
    /// A run has no verdict.
    Unknown,
    /// A run went wrong in another way, such as a crash or wrong data.
    Failed,
    /// No run was completed.
    Skipped,
}

impl ContenderOutcome {
    /// Returns the worst outcome among the completed `runs`.
    fn of(runs: &[RunResult]) -> ContenderOutcome {
        let outcomes = runs.iter().map(ContenderOutcome::of_run);
        let completed = outcomes.filter(|&outcome| outcome != ContenderOutcome::Skipped);
        completed.max().unwrap_or(ContenderOutcome::Skipped)
    }

    pub(super) fn of_run(run: &RunResult) -> ContenderOutcome {
        let outcome = match run.status() {
            RunStatus::Skipped => ContenderOutcome::Skipped,
            RunStatus::Passed => ContenderOutcome::Passed,
            RunStatus::Failed if run.is_undecided() => ContenderOutcome::Unknown,
            RunStatus::Failed => run
                .report()
                .map_or(ContenderOutcome::Failed, ContenderOutcome::of_failure),
        };

        // Refusing a value for no reason must be no better than losing it.
        match run.report() {
            Some(report) if refused_values(report) > 0 => outcome.max(ContenderOutcome::LostValues),
            _ => outcome,
        }
    }

    fn of_failure(report: &Report) -> ContenderOutcome {
        if report.validity != Validity::Invalid {
            return ContenderOutcome::Failed;
        }

        let outcomes = report.anomalies.iter().map(|anomaly| match &anomaly.kind {
            AnomalyKind::Assertion => ContenderOutcome::Passed,
            kind if report.means_lost_value(kind) => ContenderOutcome::LostValues,
            _ => ContenderOutcome::Failed,
        });
        outcomes.max().unwrap_or(ContenderOutcome::Failed)
    }

    /// Returns `true` if nothing went wrong, apart from lost values and missed limits.
    pub(super) fn is_comparable(self) -> bool {
        self <= ContenderOutcome::LostValues
    }
}

impl RunResult {
    /// Returns `true` if nothing went wrong in the run, apart from lost values and missed limits.
    /// A comparison treats those as measurements.
    #[must_use]
    pub fn is_comparable(&self) -> bool {
        ContenderOutcome::of_run(self).is_comparable()
    }

    /// Returns a phrase such as `refused 3 values`, if the run has passed although it lost values in
    /// that way.
    pub(super) fn describe_refusals(&self) -> Option<String> {
        if !self.passed() {
            return None;
        }
        let refused = refused_values(self.report()?);
        (refused > 0).then(|| format!("refused {}", counted(refused, "value", "values")))
    }
}

/// Returns the report of `run`, unless a signal cut the run short, which distorts its figures.
fn finished_report(run: &RunResult) -> Option<&Report> {
    run.report()
        .filter(|report| !report.exit_status.is_interrupted())
}

/// Returns the reports of the finished `runs`.
pub(super) fn reports(runs: &[RunResult]) -> impl Iterator<Item = &Report> {
    runs.iter().filter_map(finished_report)
}
