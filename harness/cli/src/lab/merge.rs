//! `swelkie lab merge`: combines the results of an experiment's shards.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::{fs, io};

use anyhow::{Context as _, Result};
use itertools::Itertools as _;
use swelkie::ExitStatus;
use swelkie_lab::experiment::Experiment;
use swelkie_lab::experiment::shard::Shard;
use swelkie_lab::experiment::store::ResultStore;
use swelkie_lab::result::{self, CellResult};

use super::results::{ExperimentResults, report_results};
use super::{ExperimentFlags, execute};
use crate::error::{bail_usage, usage_error};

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

/// Combines and reports the results of one experiment's shards. If cells are missing, names the
/// shards to run, and returns a status that is at best inconclusive.
fn merge_experiment(experiment: &Experiment, flags: &ExperimentFlags) -> Result<ExitStatus> {
    let directory = flags.out.join(&experiment.name);
    let shards = Shards::read(&directory)
        .with_context(|| format!("cannot read the shards in {}", directory.display()))
        .map_err(usage_error)?;
    let Some(shards) = shards else {
        bail_usage!("no shards found in {}", directory.display());
    };
    let mut store = ResultStore::<CellResult>::open(&directory).map_err(usage_error)?;

    let merged = shards.merge(experiment, &store);
    let is_complete = merged.incomplete_shards.is_empty();
    // Write only complete results, so that they are in the order of an unsharded run.
    if is_complete {
        for result in &merged.unstored {
            store.append(result)?;
        }
    }

    let results = ExperimentResults {
        cells: merged.cells,
        thresholds: Vec::new(),
    };
    let status = report_results(experiment, &results, flags, &directory)?;
    if is_complete {
        return Ok(status);
    }

    let total = experiment.cells.len();
    eprintln!(
        "{}: {} of {total} cells are missing; run these shards with the same --seed and --full \
         (finished cells are kept): --shard {}",
        experiment.name,
        total - results.cells.len(),
        merged.incomplete_shards.iter().join(", ")
    );
    Ok(status.max(ExitStatus::Inconclusive))
}

/// The stored results of an experiment's shards.
struct Shards {
    /// The number of shards into which the experiment was split, including those without results.
    count: usize,
    results_by_key: BTreeMap<String, CellResult>,
}

/// The combined results of an experiment's shards.
#[derive(Default)]
struct Merged {
    /// The available results, in the order of the experiment's cells.
    cells: Vec<CellResult>,
    /// The subset of `cells` that is not yet in the experiment's own store.
    unstored: Vec<CellResult>,
    /// The shards that lack a result, formatted for `--shard`.
    incomplete_shards: BTreeSet<String>,
}

impl Shards {
    /// Reads all shards in `directory`. Returns `None` if there are none.
    fn read(directory: &Path) -> io::Result<Option<Shards>> {
        let mut results_by_key = BTreeMap::new();
        let mut count = None;
        for entry in fs::read_dir(directory)? {
            let entry = entry?;
            if let Some(shard) = entry.file_name().to_str().and_then(Shard::from_directory) {
                results_by_key.extend(ResultStore::<CellResult>::read(&entry.path())?);
                count = Some(shard.count);
            }
        }
        Ok(count.map(|count| Shards {
            count,
            results_by_key,
        }))
    }

    /// Looks up each cell of `experiment`, first in `store` and then in the shards.
    fn merge(mut self, experiment: &Experiment, store: &ResultStore<CellResult>) -> Merged {
        let mut merged = Merged::default();
        let assigned_shards = Shard::assign(&experiment.cells, self.count);
        for (cell, shard) in experiment.cells.iter().zip(assigned_shards) {
            let key = result::key(cell, experiment.seed, experiment.trials);
            if let Some(stored) = store.get(&key) {
                let result = CellResult::new(cell, experiment.seed, stored.measurements.clone());
                merged.cells.push(result);
            } else if let Some(sharded) = self.results_by_key.remove(&key) {
                let result = CellResult::new(cell, experiment.seed, sharded.measurements);
                merged.unstored.push(result.clone());
                merged.cells.push(result);
            } else {
                merged.incomplete_shards.insert(shard.to_string());
            }
        }
        merged
    }
}
