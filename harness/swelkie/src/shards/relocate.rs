//! Adapts the paths in the results of a shard whose store has moved, such as a CI artifact.

use std::path::{Path, PathBuf};

use swelkie_spec::{Faults, InputFile, RunSpec, TopologyChoice};
use swelkie_store::report::Report;

use super::ShardResults;
use crate::harness::Harness;
use crate::stored::stored_harness;
use crate::suite::{RunOutcome, RunResult};

/// The move of a store.
pub(super) struct Relocation<'a> {
    pub old_store: &'a Path,
    pub new_store: &'a Path,
    /// The settings with which the reproduce commands are formatted.
    pub harness: &'a Harness,
}

impl Relocation<'_> {
    pub(super) fn apply(&self, results: &mut ShardResults) {
        if self.old_store == self.new_store {
            return;
        }
        match results {
            ShardResults::Suite(suite) => {
                for run in &mut suite.runs {
                    self.move_run(run);
                }
            }
            ShardResults::Hunt(hunt) => {
                for finding in &mut hunt.report.findings {
                    self.move_path(&mut finding.regression_test);
                    self.move_report(&mut finding.report);
                    for directory in finding.symptoms.values_mut() {
                        self.move_path(directory);
                    }
                }
                let undecided = &mut hunt.report.coverage.undecided.failed_assertion;
                for run in hunt.report.unconfirmed.values_mut().chain(undecided) {
                    self.move_spec(&mut run.spec);
                    run.command = self.harness.format_command(&run.spec);
                }
            }
            ShardResults::Experiment(_) => {}
        }
    }

    fn move_run(&self, run: &mut RunResult) {
        let summary = match &mut run.outcome {
            RunOutcome::Completed(summary) => summary,
            RunOutcome::Canceled {
                directory: Some(directory),
                ..
            } => return self.move_path(directory),
            _ => return,
        };
        if let Some(directory) = &mut summary.directory {
            self.move_path(directory);
        }
        if let Some(report) = &mut summary.report {
            self.move_report(report);
            run.command.clone_from(&report.run.command);
        }
    }

    fn move_report(&self, report: &mut Report) {
        // Use the environment that the run recorded. The shard ran in another shell, so the
        // reproduce command has to set the variables that differ from those of this shell.
        let (harness, _) = stored_harness(report, self.harness);

        let run = &mut report.run;
        let trace = run.trace.iter_mut().map(|trace| &mut trace.file);
        for path in run.directory.iter_mut().chain(&mut run.report).chain(trace) {
            self.move_path(path);
        }

        self.move_spec(&mut report.spec);
        run.command = harness.format_command(&report.spec);
    }

    /// Adapts `spec`, which names the store's copies of the input files, and possibly the store.
    fn move_spec(&self, spec: &mut RunSpec) {
        if let Some(Faults::File(file)) = &mut spec.faults {
            self.move_input(file);
        }
        if let Some(TopologyChoice::File(file)) = &mut spec.topology {
            self.move_input(file);
        }
        spec.store = None;
    }

    fn move_input(&self, file: &mut InputFile) {
        let mut path = file.path().to_owned();
        self.move_path(&mut path);
        *file = InputFile::new(path);
    }

    fn move_path(&self, path: &mut PathBuf) {
        if let Ok(in_store) = path.strip_prefix(self.old_store) {
            *path = self.new_store.join(in_store);
        }
    }
}
