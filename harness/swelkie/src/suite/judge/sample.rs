//! The runs of one side of a comparison, and how much of their job the nodes did in them.

use swelkie_checkers::Metric;
use swelkie_checkers::catalog::{FIRST_SUCCESS, Source, describe};
use swelkie_lab::interval::Proportion;
use swelkie_spec::RunSpec;
use swelkie_store::{BYTES_PER_OPERATION, MESSAGES_PER_OPERATION};

use super::chance::share_is_lower;
use crate::suite::figures::{BYTES, MESSAGES, RunFigures};

/// The factor by which one side may serve less than the other, and still count as equally reliable.
const NEGLIGIBLE_FACTOR: f64 = 1.05;

/// The completed runs of a contender, of a test or of its baseline.
pub(in crate::suite) struct Sample {
    /// The runs, sorted by seed and repetition.
    pub runs: Vec<RunFigures>,
    /// `false` if a run went wrong in a way that makes its figures misleading.
    pub is_sound: bool,
    /// The share of the values that the nodes acknowledged. It is empty if there are no values.
    pub acknowledged: Proportion,
    /// The share of the acknowledged values that reached all nodes, if every run has measured it.
    pub reach: Option<Proportion>,
    /// For each of the `runs`, the share of the operations that the nodes served.
    served: Vec<Proportion>,
    /// `true` if some run has an anomaly other than a missed limit.
    has_anomalies: bool,
    /// `true` if the unit of work is an acknowledged value, and not a served operation.
    pub(super) counts_values: bool,
    pub(super) is_live: bool,
    workload: String,
}

impl Sample {
    /// Collects `runs` of `spec`. They count as sound if their only anomalies are missed limits.
    pub(in crate::suite) fn new(spec: &RunSpec, mut runs: Vec<RunFigures>) -> Sample {
        runs.sort_by_key(|run| (run.seed, run.repetition));
        let workload = spec.workload();

        let mut acknowledged = Proportion::default();
        let mut reach = Some(Proportion::default());
        for run in &runs {
            acknowledged += run.acknowledged(workload);
            // Give up if any run was not measured, because skipping it could hide the worst one.
            match (&mut reach, run.reach(workload)) {
                (Some(total), Some(share)) => *total += share,
                _ => reach = None,
            }
        }

        let is_sound = runs.iter().all(RunFigures::is_sound);
        Sample {
            served: runs.iter().map(RunFigures::served).collect(),
            runs,
            is_sound,
            acknowledged,
            reach,
            has_anomalies: !is_sound,
            counts_values: spec.workload_properties().propagates && acknowledged.trials > 0,
            is_live: !spec.sim(),
            workload: workload.to_owned(),
        }
    }

    /// Returns the mean of the metric `name` over the runs that have it.
    pub(in crate::suite) fn mean(&self, name: &str) -> Option<Metric> {
        let values = self.runs.iter().filter_map(|run| run.figures.get(name));
        Metric::mean(&values.collect::<Vec<Metric>>())
    }

    /// Returns the traffic that the metric `name` counts, per unit of work, for each run.
    pub(in crate::suite) fn costs(&self, name: &str) -> Vec<Metric> {
        let runs = self.runs.iter();
        runs.filter_map(|run| self.cost(run, name, self.counts_values))
            .collect()
    }

    /// Returns the traffic of `run` that the metric `name` counts, per acknowledged value if
    /// `by_value` is set, and otherwise per served operation. A refused request costs nothing, so
    /// dividing by all operations would reward refusals.
    pub(super) fn cost(&self, run: &RunFigures, name: &str, by_value: bool) -> Option<Metric> {
        // A run that ended while its values were still spreading has no figure per operation.
        run.figures.get(MESSAGES_PER_OPERATION)?;

        let total = run.figures.get(match name {
            MESSAGES_PER_OPERATION => MESSAGES,
            BYTES_PER_OPERATION => BYTES,
            total => total,
        })?;
        let work = if by_value {
            run.acknowledged(&self.workload)
        } else {
            run.served()
        };
        (work.successes > 0).then(|| Metric::Number(total.as_f64() / work.successes as f64))
    }

    /// Returns the runs that have the same seed in this sample and in `other`, in pairs.
    pub(super) fn pair_with<'a>(
        &'a self,
        other: &'a Sample,
    ) -> impl Iterator<Item = [&'a RunFigures; 2]> {
        let runs = self.runs.iter();
        runs.filter_map(|run| {
            Some([
                run,
                RunFigures::find(&other.runs, run.seed, run.repetition)?,
            ])
        })
    }

    /// Returns `true` if the metric `name` is a range that the messages have narrowed on only one side
    /// of some seed. Its ends then mean different things on the two sides.
    pub(in crate::suite) fn is_measured_differently(&self, other: &Sample, name: &str) -> bool {
        let description = describe(name);
        if !matches!(description.source, Source::Arrivals | Source::Reads)
            || *description == FIRST_SUCCESS
        {
            return false;
        }

        self.pair_with(other).any(|runs| {
            let figures = runs.map(|run| run.figures.get(name));
            let followed = runs.map(|run| run.has_followed_values(&self.workload));
            matches!(followed, [Some(own), Some(other)] if own != other)
                && figures
                    .iter()
                    .any(|figure| matches!(figure, Some(Metric::Range { .. })))
        })
    }

    /// Returns the share of the operations of all runs that the nodes served.
    pub(in crate::suite) fn served(&self) -> Proportion {
        let mut total = Proportion::default();
        for &run in &self.served {
            total += run;
        }
        total
    }

    /// Returns the mean number of operations that the nodes served in a run.
    pub(in crate::suite) fn served_per_run(&self) -> f64 {
        self.served().successes as f64 / self.runs.len().max(1) as f64
    }

    /// Returns `true` if these nodes served clearly less than the `other`, or lost clearly more.
    pub(in crate::suite) fn is_less_reliable(&self, other: &Sample) -> bool {
        self.refuses_more(other) || self.loses_more(other) || self.serves_less(other)
    }

    /// Returns `true` if these nodes acknowledged a clearly lower share of the values.
    pub(in crate::suite) fn refuses_more(&self, other: &Sample) -> bool {
        is_clearly_lower(self.acknowledged, other.acknowledged)
    }

    /// Returns `true` if these nodes lost a clearly larger share of their values.
    pub(in crate::suite) fn loses_more(&self, other: &Sample) -> bool {
        match (self.reach, other.reach) {
            (Some(own), Some(other)) => share_is_lower(own, other),
            _ => self.has_anomalies && !other.has_anomalies,
        }
    }

    /// Returns `true` if these nodes served clearly fewer operations.
    ///
    /// Compares the numbers of operations, and not the shares that succeeded. Clients wait for a
    /// reply before they send their next request, so a slow node gets few requests, and may serve
    /// them all.
    pub(in crate::suite) fn serves_less(&self, other: &Sample) -> bool {
        let mut own = Proportion::default();
        let mut others = Proportion::default();
        for (run, own_run) in self.runs.iter().zip(&self.served) {
            let Some(index) = RunFigures::position(&other.runs, run.seed, run.repetition) else {
                continue;
            };

            // Both were offered at least as many operations as the faster one received.
            let other_run = other.served[index];
            let trials = own_run.trials.max(other_run.trials);
            own += Proportion { trials, ..*own_run };
            others += Proportion {
                trials,
                ..other_run
            };
        }
        is_clearly_lower(own, others)
    }
}

/// Returns `true` if the `first` share is lower than the `second`, neither negligibly nor by chance.
fn is_clearly_lower(first: Proportion, second: Proportion) -> bool {
    let (Some(own), Some(other)) = (first.estimate(), second.estimate()) else {
        return false;
    };
    own * NEGLIGIBLE_FACTOR < other && share_is_lower(first, second)
}
