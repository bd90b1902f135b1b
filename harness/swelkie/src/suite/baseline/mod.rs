//! Compares results with earlier ones, the *baseline*.
//!
//! ```text
//!   a saved file ───┐                  ┌─► seeds ─► run ─────┐
//!   stored results ─┴─► read ─► pair ──┤                     ├─► changes, limits ─► records
//!                                      └─► TestCase::baseline┘
//! ```
//!
//! Each test carries its own part of the baseline. A shard therefore records that part with the
//! test, and a merge needs no baseline.

mod changes;
mod conditions;
mod identity;
mod limits;
mod read;
mod records;
mod write;

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use swelkie_protocol::Seed;
use swelkie_protocol::text::short;
use swelkie_spec::{Keep, RunSpec};
use swelkie_store::baseline::Changes;

use self::conditions::{Conditions, recorded};
use super::figures::RunFigures;
use super::{Seeds, TestCase, format_seeds};

pub(super) use changes::{compare_test, summarize};
pub use identity::TestId;
pub(super) use limits::relative_limits;
pub use limits::{has_relative_limits, remove_relative_limits, verify_relative_limits};
pub use read::{ReadBaselineError, embed_input_files};
pub use records::judge_only_run;
pub(super) use records::{discard_records, is_worst, settle_records};
pub use write::Unfit;

/// The results of an earlier command. They serialize as a subset of the JSON of a suite.
#[derive(Debug, Serialize, Deserialize)]
pub struct Baseline {
    version: u32,
    /// `true` if the command left out some tests of its suite, as with `--only` or in a shard.
    #[serde(default)]
    partial: bool,
    tests: Vec<EarlierTest>,
    /// The comparison of these results with their own baseline, if they had one.
    #[serde(default, rename = "baseline", skip_serializing_if = "Option::is_none")]
    changes: Option<Changes>,
    /// The path from which the baseline was read.
    #[serde(skip)]
    source: String,
}

/// A test of a [`Baseline`].
#[derive(Debug, Serialize, Deserialize)]
struct EarlierTest {
    name: String,
    /// See [`TestCase::id`].
    #[serde(skip_serializing_if = "Option::is_none")]
    id: Option<TestId>,
    /// The options, in their [portable](crate::portable::portable) form.
    spec: RunSpec,
    /// The runs. [`Baseline::read`] keeps only the completed ones, and sorts them by seed.
    runs: Vec<RunFigures>,
}

/// What a test is compared with.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum TestBaseline {
    /// Nothing, because the command is making a baseline.
    First,
    /// Nothing, because the baseline has no run of the test.
    New,
    /// The runs of the same test in the baseline.
    Earlier {
        /// The completed runs, sorted by seed and repetition.
        runs: Vec<RunFigures>,
        /// `true` if the baseline had another kind of recovery.
        has_other_recovery: bool,
    },
}

/// The part of a test's seeds that the user has left open, and that a baseline supplies.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum OpenSeeds {
    /// The user has chosen the seeds.
    #[default]
    None,
    /// The user has chosen only the number of seeds.
    First,
    /// The user has chosen neither a seed nor a number of seeds.
    All,
}

/// The reason why a test cannot be compared with the baseline.
#[derive(Debug, thiserror::Error)]
#[error("cannot compare test `{}` with the baseline: {reason}", short(.test))]
pub struct MismatchError {
    test: String,
    reason: Box<Mismatch>,
}

const REMAKE: &str = "make a new baseline with --save-baseline FILE in place of --baseline";

#[derive(Debug, thiserror::Error)]
enum Mismatch {
    #[error("{0}\nhelp: use the options of the baseline, or {REMAKE}")]
    Conditions(conditions::Difference),
    #[error(
        "the baseline has no result for seed {seed}, only for {known}\n\
         help: use the seeds of the baseline, or {REMAKE}"
    )]
    Seed { seed: u64, known: String },
    #[error(
        "the baseline comes from a single test, and not from a whole suite\n\
         help: pass the directory of a suite, such as store/suite/ci-1, or {REMAKE}"
    )]
    NotASuite,
    #[error("the baseline has none of the suite's tests\nhelp: check its path, or {REMAKE}")]
    OtherSuite,
    #[error(
        "the baseline's run with seed {seed} failed, so no limit can refer to it\n\
         help: with a node that works, {REMAKE}"
    )]
    Failed { seed: u64 },
    #[error(
        "the baseline had another kind of recovery, which changes {0}\n\
         help: adding a limit can change that kind; with the limits that you have now, {REMAKE}"
    )]
    Recovery(String),
}

impl Mismatch {
    fn of(self, test: &TestCase) -> MismatchError {
        MismatchError {
            test: test.name.clone(),
            reason: Box::new(self),
        }
    }
}

impl Baseline {
    /// Pairs each of the selected `tests` of a suite with the same test in the baseline. `all` lists
    /// the tests of the suite, whether they are selected or not.
    ///
    /// # Errors
    /// Returns an error if the baseline is not that of a suite, or if a test has other conditions
    /// than its counterpart.
    pub fn pair_suite(&self, tests: &mut [TestCase], all: &[TestId]) -> Result<(), MismatchError> {
        let earlier_ids: Vec<TestId> = self
            .tests
            .iter()
            .filter_map(|test| test.id.clone())
            .collect();
        let find = |id: &TestId| id.find(all, &earlier_ids);
        let has_common_test = all.iter().any(|id| find(id).is_some());

        for test in tests {
            if earlier_ids.len() < self.tests.len() {
                return Err(Mismatch::NotASuite.of(test));
            }
            if !has_common_test {
                return Err(Mismatch::OtherSuite.of(test));
            }

            let index = test.id.as_ref().and_then(find);
            self.pair(test, index.map(|index| &self.tests[index]))?;
        }
        Ok(())
    }

    /// Pairs the `test` of `swelkie test`, which has no name of its own, with the baseline's test
    /// that has the same conditions. Among several, prefers one with the same program.
    ///
    /// # Errors
    /// Returns the same errors as [`Baseline::pair_suite`].
    pub fn pair_test(&self, test: &mut TestCase) -> Result<(), MismatchError> {
        let program = recorded(&test.spec).target();
        let nearest = self.tests.iter().min_by_key(|earlier| {
            let has_other_program = recorded(&earlier.spec).target() != program;
            (
                earlier.runs.is_empty(),
                earlier.distance(test),
                has_other_program,
            )
        });
        self.pair(test, nearest)
    }

    /// Returns a seed of the baseline. New tests start from it, so that all shards agree on theirs.
    #[must_use]
    pub fn any_seed(&self) -> u64 {
        let mut runs = self.tests.iter().flat_map(|test| &test.runs);
        runs.next().map_or(0, |run| run.seed)
    }

    /// Pairs `test` with `earlier`, or marks it as new if there is none that has runs.
    fn pair(
        &self,
        test: &mut TestCase,
        earlier: Option<&EarlierTest>,
    ) -> Result<(), MismatchError> {
        test.baseline_source = Some(self.source.clone());
        let Some(earlier) = earlier.filter(|earlier| !earlier.runs.is_empty()) else {
            test.baseline = Some(TestBaseline::New);
            return Ok(());
        };
        earlier.pair(test).map_err(|reason| reason.of(test))
    }
}

impl EarlierTest {
    /// Returns the number of conditions in which `test` differs from this one.
    fn distance(&self, test: &TestCase) -> usize {
        Conditions::new(&self.spec, &test.spec)
            .differences()
            .count()
    }

    fn pair(&self, test: &mut TestCase) -> Result<(), Mismatch> {
        let conditions = Conditions::new(&self.spec, &test.spec);
        if let Some(difference) = conditions.differences().next() {
            return Err(Mismatch::Conditions(difference));
        }

        let known: BTreeSet<u64> = self.runs.iter().map(|run| run.seed).collect();
        match (test.open_seeds, &mut test.seeds) {
            (OpenSeeds::First, Seeds::Consecutive { first, .. }) => *first = self.runs[0].seed,
            (OpenSeeds::All, seeds) => *seeds = Seeds::List(known.iter().copied().collect()),
            _ => {}
        }
        test.spec.seed = test.seeds.get(0).map(Seed);
        if test.len() != Some(1) {
            test.spec.keep.get_or_insert(Keep::Failed);
        }
        self.check_seeds(test, &known)?;
        if conditions.has_other_recovery
            && let Some(limit) = relative_limits(&test.spec).find(|limit| {
                self.runs
                    .iter()
                    .any(|run| run.depends_on_recovery(limit.name()))
            })
        {
            return Err(Mismatch::Recovery(limit.name().to_owned()));
        }

        test.baseline = Some(TestBaseline::Earlier {
            runs: self.runs.clone(),
            has_other_recovery: conditions.has_other_recovery,
        });
        test.harness.postpones_discard = has_relative_limits(&test.spec);
        Ok(())
    }

    /// Checks that `test` shares a seed with this test, whose seeds are `known`, and that every one
    /// of its runs has a counterpart to which its limits can refer.
    fn check_seeds(&self, test: &TestCase, known: &BTreeSet<u64>) -> Result<(), Mismatch> {
        let missing = |seed| Mismatch::Seed {
            seed,
            known: format_seeds(known.iter().copied()),
        };
        let is_shared = |&seed: &u64| {
            let position = test.seeds.position(seed);
            position.and_then(|index| test.seeds.get(index)) == Some(seed)
        };
        if !known.iter().any(is_shared) {
            return Err(missing(test.spec.seed().0));
        }

        if has_relative_limits(&test.spec) {
            // Even endless seeds soon reach one that the baseline lacks.
            for seed in (0..).map_while(|index| test.seeds.get(index)) {
                let run = RunFigures::find(&self.runs, seed, 1).ok_or_else(|| missing(seed))?;
                if !run.is_sound() {
                    return Err(Mismatch::Failed { seed });
                }
            }
        }
        Ok(())
    }
}
