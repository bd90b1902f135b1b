//! One contender of `swelkie compare`: its runs, the [`Entry`] that sums them up for the decision,
//! and the details that only the views need.

use swelkie_checkers::{AnomalyKind, Metric, Validity};
use swelkie_protocol::text::{counted, list};
use swelkie_store::MESSAGES_PER_OPERATION;
use swelkie_store::report::Report;

use super::entry::{Entry, Figure, Outcome, Spread};
use super::{Confirmation, RankingMetric, Tolerance, registry_entry};
use crate::suite::figures::{RunFigures, refused_values, select_figures};
use crate::suite::judge::Sample;
use crate::suite::scorecard::label;
use crate::suite::worst::{TrackedMetric, Worst, tracked_metrics};
use crate::suite::{RunResult, RunStatus, TestCase, TestResults};

/// The strategy that a survey recommends trying first. The user guide recommends the same one.
const FIRST_CHOICE: &str = "flood-retry";

/// A program or a built-in node that is being compared, with its runs.
pub(super) struct Contender<'a> {
    pub test: &'a TestCase,
    pub runs: &'a [RunResult],
    pub entry: Entry,
    /// `true` if, in some run, a node sent a message to a node that is not its neighbor.
    pub left_topology: bool,
    /// The messages between nodes per acknowledged value, which is the cost that `swelkie lab` uses.
    pub messages_per_value: Option<Spread>,
    /// The further runs that the contender has had as a candidate for the winner.
    pub confirmation: Option<Confirmation>,
    /// The [comparable runs](Self::comparable_runs). Unlike the sample of the entry, it is not used to
    /// compare contenders, because only some of them get fresh seeds.
    overall: Sample,
}

impl<'a> Contender<'a> {
    /// Measures the contender of `results`. `is_complete` is `false` if the comparison lacks runs.
    pub(super) fn new(results: &TestResults<'a>, is_complete: bool) -> Contender<'a> {
        let TestResults { test, runs, .. } = *results;

        // A limit that one run has missed is decided, even if another run has left it open.
        let has_missed = runs
            .iter()
            .any(|run| run.has_only_limits_against_it() && !run.is_undecided());
        let telling = runs
            .iter()
            .filter(|run| !(has_missed && run.is_undecided() && run.is_measurement()));
        let outcomes = telling.map(RunResult::compared_outcome);
        let completed = outcomes.filter(|&outcome| outcome != Outcome::Skipped);
        let outcome = completed.max().unwrap_or(Outcome::Skipped);

        // A comparison treats lost values as a measurement, and not as a failure.
        let mut sample = measure(test, runs.iter());
        sample.is_sound = outcome.is_comparable();

        let mut messages_per_value = None;
        if test.spec.workload_properties().propagates {
            messages_per_value = Spread::of(sample.costs(MESSAGES_PER_OPERATION).into_iter());
        }
        let mut anomalies = reports(runs).flat_map(|report| &report.anomalies);
        let entry = Entry {
            id: runs[0].test,
            name: test.name.clone(),
            is_setting: !test.settings.is_empty(),
            tolerance: Tolerance::from_test(test),
            is_first_choice: registry_entry(test).is_some_and(|node| node.name == FIRST_CHOICE),
            outcome,
            meets_limits: !anomalies.any(|anomaly| anomaly.kind == AnomalyKind::Assertion),
            is_complete,
            served: sample.served(),
            confirmation: None,
            figures: RankingMetric::ALL.map(|metric| Figure::new(metric, &test.spec, &sample)),
            sample,
        };
        Contender {
            test,
            runs,
            entry,
            overall: measure(test, runs.iter()),
            left_topology: reports(runs).any(|report| report.run.left_topology),
            messages_per_value,
            confirmation: None,
        }
    }

    pub(super) fn add_confirmation(&mut self, confirmation: Confirmation) {
        self.entry.confirmation = Some(confirmation.result());
        self.confirmation = Some(confirmation);
        self.overall = measure(self.test, self.comparable_runs());
        self.entry.served = self.overall.served();
    }

    /// Returns the spread of the cost `metric`, and what that is counted per.
    pub(super) fn cost(&self, metric: RankingMetric) -> Option<(Spread, &'static str)> {
        match self.messages_per_value {
            Some(spread) if metric == RankingMetric::Messages => Some((spread, "value")),
            _ => Some((self.entry.measure(metric)?, "operation")),
        }
    }

    /// Returns the run that shows best what went wrong, if anything did, and its test.
    pub(super) fn worst_run(&self) -> Option<(&TestCase, &RunResult)> {
        if let Some(setback) = self.confirmation.as_ref().and_then(Confirmation::setback) {
            return Some(setback);
        }
        let run = self.runs.iter().find(|run| match self.entry.outcome {
            Outcome::Passed => run.failed() && !run.is_undecided(),
            Outcome::Skipped => false,
            outcome => run.compared_outcome() == outcome,
        })?;
        Some((self.test, run))
    }

    /// Iterates over all runs under the conditions of the comparison, including those with fresh seeds.
    pub(super) fn comparable_runs(&self) -> impl Iterator<Item = &RunResult> + Clone {
        let fresh = self.confirmation.iter().flat_map(Confirmation::fresh_runs);
        self.runs.iter().chain(fresh)
    }

    /// Returns the worst value of `metric` in the [comparable runs](Self::comparable_runs).
    pub(super) fn worst(&self, metric: &TrackedMetric) -> Option<Worst> {
        metric.worst(self.comparable_runs())
    }

    /// Returns the spread of the number of operations that succeeded in a run.
    pub(super) fn successful_operations(&self) -> Option<Spread> {
        let runs = self.entry.sample.runs.iter();
        let measured = runs.filter(|run| run.figures.get("ops.ok").is_some());
        Spread::of(measured.map(|run| Metric::Count(run.served().successes)))
    }

    /// Returns the share of the acknowledged values that reached all nodes, counted over all comparable runs.
    ///
    /// The share has no confidence interval. A rare failure can lose most values of one run. If none
    /// of the few runs had that failure, an interval would be narrow, and would hide the risk.
    pub(super) fn reached_all(&self) -> Option<f64> {
        self.overall.reach?.estimate()
    }

    /// Returns `true` if [`Self::reached_all`] leaves out some values: those that got no answer, and
    /// those that a node refused in a run with faults or loss.
    pub(super) fn has_uncounted_values(&self) -> bool {
        let attempted = self.overall.acknowledged.trials;
        self.overall
            .reach
            .is_some_and(|reach| reach.trials < attempted)
    }

    /// Returns [`Self::reached_all`], with the lowest and the highest share of a run.
    pub(super) fn reach(&self) -> Option<Spread> {
        let workload = self.test.spec.workload();
        let shares = self
            .overall
            .runs
            .iter()
            .filter_map(|run| run.reach(workload)?.estimate());
        Some(Spread {
            mean: Metric::Number(self.reached_all()?),
            ..Spread::of(shares.map(Metric::Number))?
        })
    }
}

/// Collects the figures of the finished `runs` of `test`.
fn measure<'r>(test: &TestCase, runs: impl Iterator<Item = &'r RunResult>) -> Sample {
    let lost = RankingMetric::Lost.name(&test.spec);
    let measured = runs.filter_map(|run| {
        let report = finished_report(run)?;
        let mut own = RunFigures::of_run(run)?;
        own.figures = select_figures(report, &test.spec);
        if let Some(count) = report.metrics.get(&lost) {
            own.figures.set(&lost, count);
        }
        own.refused_values = refused_values(report);
        Some(own)
    });
    Sample::new(&test.spec, measured.collect())
}

impl RunResult {
    /// Returns how the run ended, as a comparison sees it.
    pub(super) fn compared_outcome(&self) -> Outcome {
        let outcome = match (self.status(), self.report()) {
            (RunStatus::Skipped, _) => Outcome::Skipped,
            (RunStatus::Passed, _) => Outcome::Passed,
            _ if self.is_undecided() => Outcome::NoVerdict,
            (_, Some(report)) if report.validity == Validity::Invalid => {
                let outcomes = report.anomalies.iter().map(|anomaly| match &anomaly.kind {
                    AnomalyKind::Assertion => Outcome::Passed,
                    kind if report.means_lost_value(kind) => Outcome::LostValues,
                    _ => Outcome::Failed,
                });
                outcomes.max().unwrap_or(Outcome::Failed)
            }
            _ => Outcome::Failed,
        };
        match self.report() {
            Some(report) if refused_values(report) > 0 => outcome.max(Outcome::RefusedValues),
            _ => outcome,
        }
    }

    /// Returns `true` if nothing went wrong in the run, apart from lost values and limits that it missed
    /// or left undecided. A comparison treats those as measurements.
    #[must_use]
    pub fn is_measurement(&self) -> bool {
        self.compared_outcome().is_comparable() || self.has_only_limits_against_it()
    }

    /// Says what went wrong in this run of `test`, as in `refused 3 values`.
    pub(super) fn describe_shortfall(&self, test: &TestCase) -> String {
        let Some((summary, report)) = self.summary().zip(self.report()) else {
            return self.description().to_owned();
        };
        if self.passed() {
            return format!(
                "refused {}",
                counted(refused_values(report), "value", "values")
            );
        }

        let mut unmet = Vec::new();
        for TrackedMetric { name, limit } in tracked_metrics(&test.spec) {
            let judged =
                limit.map(|limit| summary.metrics.get(&name).map(|value| limit.judge(value)));
            if judged
                .is_some_and(|verdict| verdict.unwrap_or(Validity::Unknown) == summary.validity)
            {
                unmet.push(label(&name));
            }
        }
        match list(&unmet, unmet.len()) {
            _ if unmet.is_empty() || !self.has_only_limits_against_it() => {
                self.description().to_owned()
            }
            limits if self.is_undecided() => format!("left the limit on {limits} undecided"),
            limits => format!("missed the limit on {limits}"),
        }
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
