//! Supports `swelkie lab --shard`: records the results of each shard of an experiment, and reports
//! the merged results. Each shard runs some of the experiment's cells, which are the combinations
//! of its settings.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::Result;
use serde_json::{Value, json};
use swelkie::shards::{
    CellDefinition, ExperimentShard, Merge, Shard, ShardProblem, ShardRecord, ShardResults,
    ShardState,
};
use swelkie::{ExitStatus, Seed};
use swelkie_lab::cell::Cell;
use swelkie_lab::experiment::Experiment;
use swelkie_lab::experiment::shard;
use swelkie_lab::experiment::store::ResultStore;
use swelkie_lab::result::{self, CellResult};
use swelkie_report::ci;
use swelkie_report::summary::safe;

use super::ExperimentFlags;
use super::results::{self, ExperimentResults, ResultFiles};
use crate::arguments::RunnerArguments;
use crate::error::usage_error;
use crate::print;
use crate::reporter::Reporter;

/// A shard of an experiment that has started.
pub(super) struct RunningShard {
    record: ShardRecord,
    /// The cells of the shard with their indices in the whole experiment, in the order of execution.
    cells: Vec<(usize, Cell)>,
    seed: Seed,
    start: Instant,
}

impl RunningShard {
    /// Records in `directory` that `shard` has started. `experiment` must have all of its cells.
    ///
    /// Records nothing and returns `None` if the experiment has no cells, only threshold searches.
    /// Searches are not sharded, so a merge of such records would succeed without any results.
    #[expect(clippy::disallowed_methods, reason = "records the wall time")]
    pub(super) fn start(
        experiment: &Experiment,
        shard: Shard,
        directory: &Path,
    ) -> Result<Option<RunningShard>> {
        if experiment.cells.is_empty() {
            return Ok(None);
        }

        let definitions = experiment.cells.iter().map(|cell| define(cell, experiment));
        let work = ShardResults::Experiment(ExperimentShard {
            title: experiment.title.clone(),
            conclusion: experiment.conclusion.clone(),
            note: experiment.note.clone(),
            description: experiment.description.clone(),
            source: experiment.source.clone(),
            trials: experiment.trials,
            seed: experiment.seed.0,
            metrics: experiment.metrics.clone(),
            x: experiment.x.clone(),
            cells: definitions.collect(),
            results: BTreeMap::new(),
        });
        let record = ShardRecord::start_in_directory(directory, &experiment.name, shard, work)
            .map_err(usage_error)?;

        let owners = shard::assign(&experiment.cells, shard.count);
        let mut cells: Vec<(usize, Cell)> = experiment.cells.iter().cloned().enumerate().collect();
        cells.retain(|(index, _)| owners[*index] == shard.index);
        Ok(Some(RunningShard {
            record,
            cells,
            seed: experiment.seed,
            start: Instant::now(),
        }))
    }

    /// Saves `results`, which are in the order of the shard's cells. If the shard was interrupted,
    /// the last cells have no result.
    pub(super) fn end(mut self, results: &[CellResult]) -> Result<()> {
        if let ShardResults::Experiment(shard) = &mut self.record.results {
            for ((index, cell), result) in self.cells.iter().zip(results) {
                // Add the cell's expected values back. The shard ran without them, but the merge
                // checks them.
                let complete = CellResult::new(cell, self.seed, result.measurements.clone());
                shard.results.insert(*index, complete);
            }
        }

        let state = if results.len() == self.cells.len() {
            ShardState::Finished
        } else {
            ShardState::Interrupted
        };
        self.record
            .end(state, self.start.elapsed())
            .map_err(usage_error)
    }
}

fn define(cell: &Cell, experiment: &Experiment) -> CellDefinition {
    let expect = cell
        .expect
        .iter()
        .map(|expectation| (expectation.metric, expectation.expected.clone()))
        .collect();
    CellDefinition {
        key: result::key(cell, experiment.seed, experiment.trials),
        expect,
    }
}

/// Writes the files of each merged experiment to `store`, and reports the results. Returns the exit
/// status.
pub(crate) fn report_merges(
    merges: Vec<Merge<ExperimentShard>>,
    store: &Path,
    output: &RunnerArguments,
    reporter: &mut Reporter,
) -> Result<ExitStatus> {
    reporter.rename("lab");
    let mut worst = ExitStatus::Success;
    let mut entries = Vec::new();

    for merge in merges {
        let merged = MergedExperiment::new(merge, store)?;
        reporter.add(merged.ci_cases());
        merged.store_cells()?;
        if output.json {
            results::write_files(&merged.experiment, &merged.results, &merged.files)?;
        } else {
            let flags = ExperimentFlags::default();
            results::report_results(&merged.experiment, &merged.results, &flags, &merged.files)?;
        }

        let (status, _headline) = merged.results.verdict();
        worst = worst.max(status);
        entries.push(merged.json());
    }

    if output.json {
        let json = json!({ "exit_status": worst, "experiments": entries });
        print(&ci::escape_json_for_log(&format!("{json:#}\n")))?;
    }
    reporter.finish(worst);
    Ok(worst)
}

/// An experiment with the results of all available shards.
struct MergedExperiment {
    /// The texts and parameters of the experiment. Its cells are known only by their results.
    experiment: Experiment,
    results: ExperimentResults,
    files: ResultFiles,
    wall: Duration,
}

impl MergedExperiment {
    /// Rebuilds the experiment that `merge` describes, with a directory in `store`. The experiment
    /// has no cells to run, and serves only to report the merged results.
    fn new(merge: Merge<ExperimentShard>, store: &Path) -> Result<MergedExperiment> {
        let shard = merge.results;
        // Use only the last component of the name. It comes from a downloaded file, and must not
        // lead out of the store.
        let directory_name = Path::new(&merge.name).file_name().unwrap_or_default();
        let lab = store.join("lab");
        Ok(MergedExperiment {
            files: ResultFiles::new(&lab.join(directory_name), &lab, "--store")?,
            experiment: Experiment {
                name: safe(&merge.name),
                title: shard.title,
                conclusion: shard.conclusion,
                note: shard.note,
                description: shard.description,
                source: shard.source,
                metrics: shard.metrics,
                x: shard.x,
                trials: shard.trials,
                full_trials: shard.trials,
                seed: Seed(shard.seed),
                cells: Vec::new(),
                searches: Vec::new(),
            },
            results: ExperimentResults {
                cells: shard.results.into_values().collect(),
                thresholds: Vec::new(),
                has_unfinished_search: false,
                is_shard: false,
                shard_problems: merge.problems,
            },
            wall: merge.wall,
        })
    }

    /// Adds the results to the experiment's `cells.jsonl`, as a run without shards would.
    fn store_cells(&self) -> Result<()> {
        let mut store =
            ResultStore::<CellResult>::open(&self.files.directory).map_err(usage_error)?;
        // Store nothing unless the results are complete. Otherwise the file would not end up in the
        // same order as after a run without shards.
        if !self.results.shard_problems.is_empty() {
            return Ok(());
        }

        let mut new_results: Vec<&CellResult> = self.results.cells.iter().collect();
        new_results.retain(|result| store.get(&result.key).is_none());
        if !new_results.is_empty() {
            self.files.keep_outdated(&store).map_err(usage_error)?;
        }
        for result in new_results {
            store.append(result).map_err(usage_error)?;
        }
        Ok(())
    }

    /// Returns one case for the experiment, and one for each problem with its shards.
    fn ci_cases(&self) -> Vec<ci::Case> {
        let name = &self.experiment.name;
        let (status, headline) = self.results.verdict();
        let mut cases = vec![ci::Case {
            suite: name.clone(),
            class: ci::class_name("lab", name),
            name: name.clone(),
            outcome: ci::CaseOutcome::Aggregate {
                status: status.into(),
                headline,
                warnings: Vec::new(),
            },
            duration: self.wall,
            expected: ci::Expected::Valid,
        }];
        cases.extend(
            self.results
                .shard_problems
                .iter()
                .map(ShardProblem::ci_case),
        );
        cases
    }

    fn json(&self) -> Value {
        let (status, verdict) = self.results.verdict();
        json!({
            "name": self.experiment.name,
            "exit_status": status,
            "verdict": verdict,
            "shard_problems": self.results.shard_problems,
            "directory": self.files.directory.to_string_lossy(),
        })
    }
}
