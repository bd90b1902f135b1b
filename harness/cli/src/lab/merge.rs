//! `swelkie lab merge`: combines the results of an experiment's shards.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use anyhow::Result;
use swelkie::ExitStatus;
use swelkie_lab::result::{self, CellResult};

use super::results::{ExperimentResults, report_results};
use super::{ExperimentFlags, execute};
use crate::error::{bail_usage, usage_error};
use swelkie_lab::experiment::Experiment;
use swelkie_lab::experiment::shard::Shard;
use swelkie_lab::experiment::store::ResultStore;

/// Merges the shards of each experiment. Returns the exit status.
pub(crate) fn merge_all(
    experiments: Vec<Experiment>,
    flags: &ExperimentFlags,
) -> Result<ExitStatus> {
    let mut worst = ExitStatus::Success;
    for mut experiment in experiments {
        execute::prepare(&mut experiment, flags);
        if !experiment.cells.is_empty() {
            worst = worst.max(merge_experiment(&experiment, flags)?);
        }
    }
    Ok(worst)
}

fn merge_experiment(experiment: &Experiment, flags: &ExperimentFlags) -> Result<ExitStatus> {
    let directory = flags.out.join(&experiment.name);
    let (mut shard_results, shard_count) = read_shards(&directory)?;
    let store = ResultStore::<CellResult>::open(&directory);
    let mut store = store.map_err(usage_error)?;
    let (mut cells, mut new, mut missing) = (Vec::new(), Vec::new(), BTreeSet::new());
    for (cell, shard) in experiment
        .cells
        .iter()
        .zip(Shard::assign(&experiment.cells, shard_count))
    {
        let key = result::key(cell, experiment.seed, experiment.trials);
        if let Some(stored) = store.get(&key) {
            cells.push(CellResult::new(
                cell,
                experiment.seed,
                stored.measurements.clone(),
            ));
        } else if let Some(result) = shard_results.remove(&key) {
            let result = CellResult::new(cell, experiment.seed, result.measurements);
            new.push(result.clone());
            cells.push(result);
        } else {
            missing.insert(shard.to_string());
        }
    }
    if missing.is_empty() {
        // Write only complete results, in the order of an unsharded run.
        new.iter().try_for_each(|result| store.append(result))?;
    }
    let (done, total) = (cells.len(), experiment.cells.len());
    let thresholds = Vec::new();
    let status = report_results(
        experiment,
        &ExperimentResults { cells, thresholds },
        flags,
        &directory,
    )?;
    if missing.is_empty() {
        return Ok(status);
    }
    let missing: Vec<String> = missing.into_iter().collect();
    eprintln!(
        "{}: {} of {total} cells are missing; run these shards with the same --seed and --full \
         (finished cells are kept): --shard {}",
        experiment.name,
        total - done,
        missing.join(", ")
    );
    Ok(status.max(ExitStatus::Inconclusive))
}

/// Returns the results of all shards in `directory` by key, and the total number of shards.
fn read_shards(directory: &Path) -> Result<(BTreeMap<String, CellResult>, usize)> {
    let read_error = |error: std::io::Error| {
        let context = format!("cannot read the shards in {}", directory.display());
        usage_error(anyhow::Error::new(error).context(context))
    };
    let (mut results, mut count) = (BTreeMap::new(), None);
    for entry in std::fs::read_dir(directory).map_err(read_error)? {
        let entry = entry.map_err(read_error)?;
        if let Some(shard) = entry.file_name().to_str().and_then(Shard::from_directory) {
            results.extend(ResultStore::<CellResult>::read(&entry.path()).map_err(read_error)?);
            count = Some(shard.count);
        }
    }
    let Some(count) = count else {
        bail_usage!("no shards found in {}", directory.display());
    };
    Ok((results, count))
}
