//! Copies the runs of shards into the store of their merge.
//!
//! The merged page links to the runs that have a report. `swelkie serve` serves nothing outside its
//! store, and a CI job uploads only that store, so those runs have to be inside it.

use std::io;
use std::path::{Path, PathBuf};

use swelkie_report::render::REPORT;
use swelkie_store::import::import_run;
use swelkie_store::report::Report;
use swelkie_store::{output, regular_file};

use super::relocate::Relocation;
use super::{HuntShard, Merged};
use crate::harness::Harness;
use crate::search::create_hunt_directory;
use crate::suite::{RunOutcome, RunResult};

impl Merged {
    /// Copies the runs that have a report into `store`, and makes the results refer to the copies.
    /// `harness` formats the commands of a hunt.
    ///
    /// # Errors
    /// Returns an error if a run cannot be copied. The results then refer to its original.
    pub fn gather_runs(&mut self, store: &Path, harness: &Harness) -> io::Result<()> {
        match self {
            Merged::Suite(merge) => {
                for run in &mut merge.results.runs {
                    gather_result(run, store)?;
                }
            }
            Merged::Hunt(merge) => gather_findings(&mut merge.results, store, harness)?,
            Merged::Experiments(_) => {}
        }
        Ok(())
    }
}

/// Copies all that the commands of a hunt's findings need, so that the shards can be deleted.
fn gather_findings(hunt: &mut HuntShard, store: &Path, harness: &Harness) -> io::Result<()> {
    let directory = create_hunt_directory(store, hunt.spec.seed().0)?;
    hunt.report.directory = Some(directory.clone());

    for finding in &mut hunt.report.findings {
        let test = &mut finding.regression_test;
        let copy = directory.join(test.file_name().unwrap_or_default());
        *test = output::write_keeping_earlier(&copy, regular_file::read(test)?)?;

        let original = finding.report.run.directory.clone();
        if let Some(copy) = copy_if_reported(original.as_deref(), store)?
            && let Some(old_store) = original.as_ref().and_then(|run| run.ancestors().nth(2))
        {
            let relocation = Relocation {
                old_store,
                new_store: store,
                harness,
            };
            relocation.move_report(&mut finding.report);
            refer_to(copy, &mut finding.report);
        }
        for related in finding.symptoms.values_mut() {
            *related = import_run(related, store)?;
        }
    }
    Ok(())
}

fn gather_result(run: &mut RunResult, store: &Path) -> io::Result<()> {
    if let RunOutcome::Completed(summary) = &mut run.outcome
        && let Some(copy) = copy_if_reported(summary.directory.as_deref(), store)?
    {
        summary.directory = Some(copy.clone());
        if let Some(report) = &mut summary.report {
            refer_to(copy, report);
        }
    }
    Ok(())
}

fn copy_if_reported(directory: Option<&Path>, store: &Path) -> io::Result<Option<PathBuf>> {
    match directory {
        Some(directory) if directory.join(REPORT).is_file() => {
            import_run(directory, store).map(Some)
        }
        _ => Ok(None),
    }
}

fn refer_to(directory: PathBuf, report: &mut Report) {
    report.run.report = Some(directory.join(REPORT));
    report.run.directory = Some(directory);
}
