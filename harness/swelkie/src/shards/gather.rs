//! Copies the runs of shards into the store of their merge.
//!
//! The merged page links to the runs that have a report. `swelkie serve` serves nothing outside its
//! store, and a CI job uploads only that store, so those runs have to be inside it.

use std::io;
use std::path::Path;

use swelkie_report::render::{self, REPORT};
use swelkie_store::archive::Archive;
use swelkie_store::import::import_run;
use swelkie_store::report::RunInfo;
use swelkie_store::{output, regular_file};

use super::{HuntShard, Merged};
use crate::harness::Harness;
use crate::search::create_hunt_directory;
use crate::stored::update_moved_run;
use crate::suite::{RunOutcome, RunResult};

impl Merged {
    /// Copies the findings of a hunt, or else the runs that have a report, into `store`, and makes the
    /// results refer to the copies. Their commands start the program of `harness`.
    ///
    /// # Errors
    /// Returns an error if a run cannot be copied. The results then refer to its original.
    pub fn gather_runs(&mut self, store: &Path, harness: &Harness) -> io::Result<()> {
        match self {
            Merged::Suite(merge) => {
                for run in &mut merge.results.runs {
                    gather_result(run, store, harness)?;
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

        if let Some(original) = &finding.report.run.directory {
            let copy = copy_run(original, store, harness)?;
            refer_to(&copy, &mut finding.report.run);
        }
        for related in finding.symptoms.values_mut() {
            *related = copy_run(related, store, harness)?.directory;
        }
    }
    Ok(())
}

fn gather_result(run: &mut RunResult, store: &Path, harness: &Harness) -> io::Result<()> {
    if let RunOutcome::Completed(summary) = &mut run.outcome
        && let Some(directory) = &mut summary.directory
        && directory.join(REPORT).is_file()
    {
        let copy = copy_run(directory, store, harness)?;
        if let Some(report) = &mut summary.report {
            refer_to(&copy, &mut report.run);
        }
        *directory = copy.directory;
        run.command = copy.report.run.command;
    }
    Ok(())
}

/// Copies the run in `original` into `store`, and returns the copy. The commands in its page and in
/// its JUnit file then refer to `store`.
fn copy_run(original: &Path, store: &Path, harness: &Harness) -> io::Result<Archive> {
    let directory = import_run(original, store)?;
    harness.own_runs.add(&directory);
    let mut copy = Archive::open(&directory).map_err(io::Error::other)?;
    update_moved_run(&mut copy, &harness.program);

    if directory != original {
        let mut errors = render::junit(&copy);
        if directory.join(REPORT).is_file() {
            errors.extend(render::html(&copy));
        }
        if let Some(error) = errors.pop() {
            return Err(io::Error::other(error));
        }
    }

    // Opening has made the path absolute, but commands should name the store as the user did.
    copy.directory = directory;
    Ok(copy)
}

fn refer_to(copy: &Archive, run: &mut RunInfo) {
    run.command.clone_from(&copy.report.run.command);
    run.report = run.report.as_ref().map(|_| copy.directory.join(REPORT));
    run.directory = Some(copy.directory.clone());
}
