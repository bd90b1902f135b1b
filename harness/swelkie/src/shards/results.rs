//! The results of each kind of shard, and how they are combined.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use swelkie_lab::estimate::ExpectedValue;
use swelkie_lab::measure::Metric;
use swelkie_lab::result::CellResult;
use swelkie_lab::sweep::XAxis;
use swelkie_spec::RunSpec;

use crate::search::HuntReport;
use crate::suite::{RunResult, SuiteKind, TestCase};

/// A description of the work of all shards, with the results of one.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ShardResults {
    /// A shard of a suite, a sweep or a comparison.
    Suite(SuiteShard),
    /// A shard of a hunt.
    Hunt(Box<HuntShard>),
    /// A shard of an experiment of the lab.
    Experiment(ExperimentShard),
}

/// A shard of a suite, a sweep or a comparison.
#[derive(Debug, Serialize, Deserialize)]
pub struct SuiteShard {
    /// The command that the tests come from.
    pub kind: SuiteKind,
    /// All tests, including those without a run in this shard.
    pub tests: Vec<TestCase>,
    /// The runs of this shard, with their reports.
    pub runs: Vec<RunResult>,
}

/// A shard of a hunt.
#[derive(Debug, Serialize, Deserialize)]
pub struct HuntShard {
    /// The options that the user gave.
    pub spec: RunSpec,
    /// One test per stage.
    pub tests: Vec<TestCase>,
    /// The results of this shard.
    pub report: HuntReport,
}

/// A shard of an experiment.
#[derive(Debug, Serialize, Deserialize)]
pub struct ExperimentShard {
    /// The title of the report.
    pub title: String,
    /// The written conclusion that a built-in experiment comes with.
    pub conclusion: Option<String>,
    /// The author's note.
    pub note: Option<String>,
    /// The introduction of the report.
    pub description: String,
    /// The source of the expected values.
    pub source: String,
    /// The number of trials per cell.
    pub trials: u64,
    /// The seed from which all trial seeds are derived.
    pub seed: u64,
    /// The metrics to show, unless they are the default ones.
    pub metrics: Vec<Metric>,
    /// The quantity on the x axis of the charts, if the experiment chooses one.
    pub x: Option<XAxis>,
    /// All cells, including those of other shards.
    pub cells: Vec<CellDefinition>,
    /// The results of this shard, by the index of their cell.
    pub results: BTreeMap<usize, CellResult>,
}

/// The inputs and the expected values of a cell, which is one combination of an experiment's
/// settings.
#[derive(Debug, Serialize, Deserialize)]
pub struct CellDefinition {
    /// The [key](swelkie_lab::result::key) of the cell's result.
    pub key: String,
    /// The expected values.
    pub expect: BTreeMap<Metric, ExpectedValue>,
}

impl ShardResults {
    pub(super) fn specs_mut(&mut self) -> Vec<&mut RunSpec> {
        match self {
            ShardResults::Suite(suite) => {
                suite.tests.iter_mut().map(|test| &mut test.spec).collect()
            }
            ShardResults::Hunt(hunt) => {
                let stages = hunt.tests.iter_mut().map(|test| &mut test.spec);
                stages.chain([&mut hunt.spec]).collect()
            }
            ShardResults::Experiment(_) => Vec::new(),
        }
    }

    /// Returns `true` if a run failed, or a hunt has a finding.
    pub(super) fn has_failures(&self) -> bool {
        match self {
            ShardResults::Suite(suite) => suite.runs.iter().any(RunResult::failed),
            ShardResults::Hunt(hunt) => !hunt.report.findings.is_empty(),
            // Failures matter only for choosing among attempts at one shard, and every attempt at
            // an experiment gives the same results.
            ShardResults::Experiment(_) => false,
        }
    }

    /// Returns `true` if every index refers to an existing test or cell.
    pub(super) fn is_consistent(&self) -> bool {
        match self {
            ShardResults::Suite(suite) => refer_to_tests(&suite.tests, &suite.runs),
            ShardResults::Hunt(hunt) => refer_to_tests(&hunt.tests, &hunt.report.runs),
            ShardResults::Experiment(experiment) => {
                let mut indices = experiment.results.keys();
                indices.all(|&index| index < experiment.cells.len())
            }
        }
    }
}

fn refer_to_tests(tests: &[TestCase], runs: &[RunResult]) -> bool {
    let dependencies = tests.iter().filter_map(|test| test.needs);
    let mut indices = runs.iter().map(|run| run.test).chain(dependencies);
    indices.all(|index| index < tests.len())
}

/// The results of one kind of shard.
pub(super) trait Mergeable {
    /// Combines `shards`. There must be at least one, and all must be of this kind and have the same
    /// [settings](super::settings::Settings).
    fn merge(shards: impl Iterator<Item = ShardResults>) -> Self;
}

const SAME_KIND: &str = "the selected shards are of one kind, and there is at least one";

impl Mergeable for SuiteShard {
    fn merge(shards: impl Iterator<Item = ShardResults>) -> SuiteShard {
        let mut suites = shards.filter_map(|shard| match shard {
            ShardResults::Suite(suite) => Some(suite),
            _ => None,
        });
        let mut merged = suites.next().expect(SAME_KIND);
        merged.runs.extend(suites.flat_map(|suite| suite.runs));

        // Restore the order of a suite without shards.
        merged.runs.sort_by_cached_key(|run| {
            let position = merged.tests[run.test].seeds.position(run.seed);
            (run.test, position, run.repetition)
        });
        merged
    }
}

impl Mergeable for HuntShard {
    fn merge(shards: impl Iterator<Item = ShardResults>) -> HuntShard {
        let mut hunts = shards.filter_map(|shard| match shard {
            ShardResults::Hunt(hunt) => Some(*hunt),
            _ => None,
        });
        let first = hunts.next().expect(SAME_KIND);

        let mut reports = vec![first.report];
        reports.extend(hunts.map(|hunt| hunt.report));
        HuntShard {
            report: HuntReport::merge(reports),
            ..first
        }
    }
}

impl Mergeable for ExperimentShard {
    fn merge(shards: impl Iterator<Item = ShardResults>) -> ExperimentShard {
        let mut experiments = shards.filter_map(|shard| match shard {
            ShardResults::Experiment(experiment) => Some(experiment),
            _ => None,
        });
        let mut merged = experiments.next().expect(SAME_KIND);
        for experiment in experiments {
            merged.results.extend(experiment.results);
        }
        merged
    }
}
