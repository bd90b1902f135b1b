//! The runner for suites, sweeps and comparisons.
//!
//! A suite is a list of named tests. A [`TestCase`] is a [`RunSpec`], the seeds to run it with, and
//! the expected verdict. A sweep is a suite of one test, and a comparison has one test per node. A
//! hunt, which searches for failures in stages, executes its own runs, but reports them as one test
//! per stage.
//!
//! ```text
//!                                                    ┌─► page      for a browser
//!   suite file ─┐                                    ├─► terminal  as text
//!               ├─► tests ─► shard ─► run ─► Results ┼─► json      for scripts
//!   flags ──────┘                                    └─► ci        JUnit, annotations
//! ```
//!
//! [`run_suite`] executes simulated runs in parallel, and live runs one at a time. Every run is
//! reported as passed, failed or skipped with a reason, even after a timeout, an interrupt or a
//! panic. For given seeds, the results of simulations do not depend on the number of jobs, unless a
//! signal or a limit on wall time cuts the suite short.

mod aggregate;
mod baseline;
mod builtin;
mod cancellation;
mod ci;
mod compare;
mod expect;
mod failures;
mod figures;
mod file;
mod headline;
mod json;
mod judge;
mod page;
mod queue;
mod results;
mod run_result;
mod scheduler;
mod scorecard;
mod seeds;
mod shard;
mod status;
mod stress;
mod terminal;
#[cfg(test)]
mod tests;
mod worker;
mod worst;

use std::time::Duration;

use serde::{Deserialize, Serialize};
use swelkie_protocol::Seed;
use swelkie_spec::RunSpec;

use crate::harness::Harness;

pub use aggregate::{AnomalyGroup, group_anomalies, warnings};
pub use baseline::{
    Baseline, MismatchError, OpenSeeds, ReadBaselineError, TestBaseline, TestId, Unfit,
    embed_input_files, has_relative_limits, judge_only_run, remove_relative_limits,
    verify_relative_limits,
};
pub use builtin::{BUILTIN_SUITES, challenge_of, find_builtin, joint_name};
pub use ci::{ci_case, ci_notices};
pub use compare::{
    Confirmation, Extent, FRESH_SEEDS, Ranking, RankingKind, RankingMetric, Rules, Setting,
    describe_network,
};
pub use expect::Expectation;
pub(crate) use file::regression_test;
pub use file::{SuiteFile, SuiteTest, schema};
pub use json::{json, summary_json};
pub use page::{create_page_directory, page};
pub use results::{Results, TestResults};
pub use run_result::{
    FaultActivity, OperationCounts, RunOutcome, RunResult, RunStatus, RunSummary,
};
pub use scheduler::{ActiveRun, SuiteBudget, SuiteLimits, SuiteState, Watcher, run_suite};
pub use seeds::{Seeds, format_seeds};
pub use shard::{Stride, select_shard};
pub use status::{Counts, exit_status};
pub use stress::Stress;
pub use terminal::{format_run_line, write_suite, write_sweep};
pub(crate) use worker::{MAX_KEPT_REPORTS, lock};
pub use worst::{Worst, worst};

/// The command that a list of tests comes from, which determines how its results are presented.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum SuiteKind {
    /// The tests of a suite file.
    Suite,
    /// One test with many seeds.
    Sweep,
    /// One test per contender of `swelkie compare`.
    #[serde(rename = "decided-comparison")]
    Comparison(Rules),
    /// The same in a shard from before 0.4.0, which has only these two of its rules.
    #[serde(rename = "comparison")]
    EarlierComparison(RankingMetric, RankingKind),
}

/// A test in a suite: a specification, the seeds to run it with, and the expected result.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct TestCase {
    /// The name of the test, unique within the suite.
    pub name: String,
    /// The names by which a baseline recognizes the test, if it belongs to a suite.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<TestId>,
    /// `true` if the command has left out other tests of the suite, as `--only` does.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_in_selection: bool,
    /// The specification of every run, apart from its seed.
    pub spec: RunSpec,
    /// The settings of the harness for every run.
    #[serde(skip)]
    pub harness: Harness,
    /// The seeds to run.
    pub seeds: Seeds,
    /// The part of `seeds` that a baseline may replace.
    #[serde(skip)]
    pub open_seeds: OpenSeeds,
    /// The number of runs per seed.
    pub repeat: u32,
    /// The runs that belong to this shard.
    #[serde(skip)]
    pub stride: Stride,
    /// The expected result of every run.
    pub expect: Expectation,
    /// The index of a test that must pass first. If that test does not pass, this one is skipped.
    pub needs: Option<usize>,
    /// The wall-time limit for all runs of the test together.
    pub budget: Option<Duration>,
    /// A description of the test and of the mistakes that typically fail it. It is set only for an
    /// "added" test, which Swelkie adds to the original tests of a Gossip Glomers challenge. Each
    /// line is a paragraph. The first describes the test, and the others follow the evidence.
    ///
    /// Such a test aims at one mistake, with options that work only together. Flags therefore do
    /// not override those options, and a pass is shown without figures, which would describe the
    /// unusual load rather than the node. Only warnings about defects of the node are shown.
    pub added: Option<String>,
    /// For an added test of a built-in challenge, the indices of the challenge's original tests,
    /// which must come earlier in the suite. This test runs beside them, but is skipped if one of
    /// them fails for another reason than a missed limit.
    pub originals: Vec<usize>,
    /// What the runs are compared with, if the command has `--baseline`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub baseline: Option<TestBaseline>,
    /// The file or directory of the baseline. It may differ between shards.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub baseline_source: Option<String>,
    /// For a contender of a comparison, the values that `--vary` has given to its parameters.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub settings: Vec<Setting>,
    /// For such a contender, the name of its node without those settings.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub varied_node: Option<String>,
    /// In a comparison on several networks, the conditions that tell this test's from the others.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub network: Vec<Setting>,
    /// In such a comparison, the name of the contender, which is the same on all networks.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub contender: Option<String>,
}

impl TestCase {
    /// Creates a test that runs once, with the seed in `spec`, and is expected to be valid.
    #[must_use]
    pub fn new(name: impl Into<String>, spec: RunSpec) -> TestCase {
        TestCase {
            name: name.into(),
            id: None,
            is_in_selection: false,
            seeds: Seeds::List(vec![spec.seed().0]),
            spec,
            harness: Harness::default(),
            open_seeds: OpenSeeds::None,
            repeat: 1,
            stride: Stride::ALL,
            expect: Expectation::default(),
            needs: None,
            budget: None,
            added: None,
            originals: Vec::new(),
            baseline: None,
            baseline_source: None,
            settings: Vec::new(),
            varied_node: None,
            network: Vec::new(),
            contender: None,
        }
    }

    /// Returns the name of the test, without its network.
    #[must_use]
    pub fn contender_name(&self) -> &str {
        self.contender.as_ref().unwrap_or(&self.name)
    }

    /// Returns the specification of the run with `seed`.
    #[must_use]
    pub fn spec_with_seed(&self, seed: u64) -> RunSpec {
        // If the test expects a particular anomaly, run to the end by default. Another violation
        // could otherwise stop the run before the expected one occurs.
        let expects_kind = !self.expect.kinds.is_empty();
        let mut spec = RunSpec {
            seed: Some(Seed(seed)),
            run_to_end: self.spec.run_to_end.or(expects_kind.then_some(true)),
            ..self.spec.clone()
        };
        if self.baseline.is_some() {
            remove_relative_limits(&mut spec);
        }
        spec
    }

    /// Returns the command that reproduces the run with `seed`.
    #[must_use]
    pub fn command(&self, seed: u64) -> String {
        self.harness.command(&self.spec_with_seed(seed))
    }

    /// Returns the seed and the repetition (starting at 1) of the run at `index`, if it exists.
    #[must_use]
    pub fn nth_run(&self, index: u64) -> Option<(u64, u32)> {
        let index = self.stride.nth(index)?;
        let repeat = u64::from(self.repeat.max(1));
        let seed = self.seeds.get(index / repeat)?;
        let repetition = u32::try_from(index % repeat).unwrap_or(u32::MAX);
        Some((seed, repetition.saturating_add(1)))
    }

    /// Returns `true` if the run at `index` has a seed that must run regardless of the duration.
    fn is_pinned(&self, index: u64) -> bool {
        let repeat = u64::from(self.repeat.max(1));
        self.stride
            .nth(index)
            .is_some_and(|index| index / repeat < self.seeds.pinned_count())
    }

    /// Returns the number of runs, or `None` if it is limited only by time.
    #[must_use]
    pub fn len(&self) -> Option<u64> {
        let repeat = u64::from(self.repeat.max(1));
        let total = self.seeds.count()?.saturating_mul(repeat);
        Some(self.stride.count(total))
    }

    /// Returns `true` if the test has no runs.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.nth_run(0).is_none()
    }
}
