//! The changes of a run or a suite since its baseline, as `--json` prints them.

use serde::{Deserialize, Serialize};
use swelkie_checkers::{TimeRange, Validity};

/// The comparison of all tests with a baseline.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Changes {
    /// The file or directory of the baseline.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source: Option<String>,
    /// The tests, in display order.
    pub tests: Vec<TestChanges>,
}

impl Changes {
    /// Returns `true` if every limit that refers to the baseline is met.
    #[must_use]
    pub fn meets_limits(&self) -> bool {
        let mut tests = self.tests.iter();
        tests.all(|test| test.validity() == Validity::Valid)
    }
}

/// The comparison of one test with the baseline.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct TestChanges {
    /// The name of the test.
    pub name: String,
    /// The name of its workload.
    pub workload: String,
    /// `true` if the baseline has no result for the test.
    pub is_new: bool,
    /// The number of runs that were compared with a run of the baseline.
    pub paired_runs: u64,
    /// The number of completed runs for which the baseline has no counterpart.
    pub unpaired_runs: u64,
    /// `true` if the baseline had another kind of recovery.
    pub has_other_recovery: bool,
    /// `true` if the runs were in real time, so that their times are not judged.
    #[serde(default)]
    pub is_live: bool,
    /// The operations that succeeded in a run of the baseline and now, if they are clearly fewer now.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fewer_operations: Option<[f64; 2]>,
    /// The kinds of anomaly in the runs that failed, apart from missed limits.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub anomalies: Vec<String>,
    /// The runs whose verdict has changed.
    pub verdicts: Vec<VerdictChange>,
    /// The compared metrics.
    pub figures: Vec<FigureChange>,
    /// The limits that refer to the baseline.
    #[serde(default)]
    pub limits: Vec<LimitCheck>,
}

impl TestChanges {
    /// Returns the verdict on the limits that refer to the baseline.
    #[must_use]
    pub fn validity(&self) -> Validity {
        if self.figures.iter().any(|figure| figure.missed_limit) {
            Validity::Invalid
        } else if self.unmet_limits().next().is_some() {
            Validity::Unknown
        } else {
            Validity::Valid
        }
    }

    /// Iterates over the limits that were missed, or could not be decided.
    pub fn unmet_limits(&self) -> impl Iterator<Item = &LimitCheck> {
        let limits = self.limits.iter();
        limits.filter(|limit| limit.outcome != LimitOutcome::Met)
    }
}

/// A limit that refers to the baseline, which is judged on the means over a test's seeds.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct LimitCheck {
    /// The name of the metric.
    pub metric: String,
    /// The condition, such as `<= baseline + 10%`.
    pub condition: String,
    /// The result.
    pub outcome: LimitOutcome,
    /// `true` if the limit was missed, but by so little that other seeds might meet it.
    pub could_be_chance: bool,
    /// The seed that did most to break the limit, unless the limit was met or runs are missing.
    pub worst_seed: Option<u64>,
}

/// The result of a [`LimitCheck`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum LimitOutcome {
    /// The mean meets the limit.
    Met,
    /// The mean misses the limit.
    Missed,
    /// A mean is a range, of which only one end meets the limit.
    Undecided,
    /// The ends of both times show little more than how rare the reads were.
    Blind,
    /// The messages have shown when values arrived only in the baseline, or only now.
    Mismatched,
    /// The baseline lacks the test or the figure.
    NotInBaseline,
    /// The nodes have served clearly less than in the baseline, which makes them look cheap and fast.
    ServesLess,
    /// A run is missing, has failed, or lacks the figure.
    Unchecked,
}

/// A run whose verdict differs from that in the baseline.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct VerdictChange {
    /// The seed of the run.
    pub seed: u64,
    /// The verdict in the baseline.
    pub baseline: Validity,
    /// The verdict now.
    pub current: Validity,
}

/// The change of one metric.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct FigureChange {
    /// The name of the metric.
    pub metric: String,
    /// The unit of both figures.
    pub unit: Unit,
    /// The mean over the paired runs of the baseline, or `None` if they did not measure it.
    pub baseline: Option<f64>,
    /// The mean over the paired runs now, or `None` if they did not measure it.
    pub current: Option<f64>,
    /// The bounds on `baseline`, if it is a time that some run could only bound.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub baseline_range: Option<TimeRange>,
    /// The bounds on `current`, likewise.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub current_range: Option<TimeRange>,
    /// What the difference means.
    pub trend: Trend,
    /// `true` if a run ended while its nodes were still sending, so that it missed some messages.
    pub is_cut_short: bool,
    /// `true` if the figure has missed a limit that refers to the baseline.
    pub missed_limit: bool,
}

/// The unit of a [`FigureChange`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Unit {
    /// A count or a ratio.
    Number,
    /// A duration.
    Milliseconds,
    /// A fraction from 0 to 1.
    Share,
}

/// The meaning of the difference between two figures.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Trend {
    /// The figures are equal.
    Same,
    /// The difference is tiny, or chance could explain it.
    Unclear,
    /// The figure has clearly improved.
    Better,
    /// The figure has clearly deteriorated.
    Worse,
    /// The figure has clearly changed, but neither direction is better for this metric.
    Changed,
    /// A run lacks the figure, or the figure would mislead, because a run failed, served less or
    /// was cut short. Times of live runs are not comparable either.
    NotComparable,
}
