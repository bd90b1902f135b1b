//! Copies the runs of shards into the store of their merge.
//!
//! The merged page links to the runs that have a report. `swelkie serve` serves nothing outside its
//! store, and a CI job uploads only that store, so those runs have to be inside it.

use std::io;
use std::path::{Path, PathBuf};

use swelkie_report::render::REPORT;
use swelkie_store::import::import_run;
use swelkie_store::report::Report;

use super::Merged;
use crate::suite::{RunOutcome, RunResult};

impl Merged {
    /// Copies the runs that have a report into `store`, and makes the results refer to the copies.
    ///
    /// # Errors
    /// Returns an error if a run cannot be copied. The results then refer to its original.
    pub fn gather_runs(&mut self, store: &Path) -> io::Result<()> {
        match self {
            Merged::Suite(merge) => {
                for run in &mut merge.results.runs {
                    gather_result(run, store)?;
                }
            }
            Merged::Hunt(merge) => {
                for finding in &mut merge.results.report.findings {
                    let directory = finding.report.run.directory.as_deref();
                    if let Some(copy) = copy_if_reported(directory, store)? {
                        refer_to(copy, &mut finding.report);
                    }
                }
            }
            Merged::Experiments(_) => {}
        }
        Ok(())
    }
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
