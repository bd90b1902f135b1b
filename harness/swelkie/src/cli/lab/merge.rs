//! `swelkie lab merge`: puts together what the parts of an experiment found.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use swelkie_lab::result::{self, CellResult};

use super::conclude::{ExperimentResults, conclude};
use super::{ExperimentFlags, play};
use crate::cli::Failure;
use swelkie_lab::experiment::Experiment;
use swelkie_lab::experiment::shard::Shard;
use swelkie_lab::experiment::store::ResultStore;

/// Cells are missing: what the targets cannot be judged by.
const INCOMPLETE: u8 = 2;

/// Puts the parts of each experiment together. Returns the exit status.
pub fn all(experiments: Vec<Experiment>, what: &ExperimentFlags) -> Result<u8, Failure> {
    let mut worst = 0;
    for mut experiment in experiments {
        play::prepare(&mut experiment, what);
        if !experiment.cells.is_empty() {
            worst = play::worse(worst, one(&experiment, what)?);
        }
    }
    Ok(worst)
}

fn one(experiment: &Experiment, what: &ExperimentFlags) -> Result<u8, Failure> {
    let directory = what.out.join(&experiment.name);
    let (mut parts, of) = parts(&directory)?;
    let store = ResultStore::<CellResult>::open(&directory);
    let mut store = store.map_err(|error| Failure::Usage(error.to_string()))?;
    let (mut cells, mut new, mut missing) = (Vec::new(), Vec::new(), BTreeSet::new());
    for (cell, shard) in experiment
        .cells
        .iter()
        .zip(Shard::deal(&experiment.cells, of))
    {
        let key = result::key(cell, experiment.seed, experiment.trials);
        if let Some(known) = store.find(&key) {
            cells.push(CellResult::new(
                cell,
                experiment.seed,
                known.measures.clone(),
            ));
        } else if let Some(found) = parts.remove(&key) {
            let found = CellResult::new(cell, experiment.seed, found.measures);
            new.push(found.clone());
            cells.push(found);
        } else {
            missing.insert(shard.to_string());
        }
    }
    if missing.is_empty() {
        // All at once, in the order in which one machine writes them.
        new.iter().try_for_each(|found| store.write(found))?;
    }
    let (found, all) = (cells.len(), experiment.cells.len());
    let thresholds = Vec::new();
    let status = conclude(
        experiment,
        &ExperimentResults { cells, thresholds },
        what,
        &directory,
    )?;
    if missing.is_empty() {
        return Ok(status);
    }
    let missing: Vec<String> = missing.into_iter().collect();
    eprintln!(
        "{}: {} of {all} cells are missing; play these parts with the same --seed and --full, what \
         they know is kept: --shard {}",
        experiment.name,
        all - found,
        missing.join(", ")
    );
    Ok(play::worse(status, INCOMPLETE))
}

/// What the parts in a directory found, by key, and of how many they are.
fn parts(directory: &Path) -> Result<(BTreeMap<String, CellResult>, usize), Failure> {
    let wrong = |error| {
        let shown = directory.display();
        Failure::Usage(format!("no parts can be read in {shown}: {error}"))
    };
    let (mut found, mut count) = (BTreeMap::new(), None);
    for entry in std::fs::read_dir(directory).map_err(wrong)? {
        let entry = entry.map_err(wrong)?;
        if let Some(shard) = entry.file_name().to_str().and_then(Shard::of_directory) {
            found.extend(ResultStore::<CellResult>::read(&entry.path()).map_err(wrong)?);
            count = Some(shard.of);
        }
    }
    let none = || Failure::Usage(format!("there is no part in {}", directory.display()));
    count.map(|of| (found, of)).ok_or_else(none)
}
