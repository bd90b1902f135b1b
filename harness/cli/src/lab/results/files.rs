//! The files in the directory of an experiment, and the rules for replacing them.

use std::io;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use anyhow::{Result, anyhow};
use swelkie_lab::experiment::store::{Record, ResultStore};
use swelkie_report::page::PageKind;
use swelkie_report::summary::safe;
use swelkie_store::output::{self, OutputFile, OutputKind};
use swelkie_store::regular_file;

use crate::error::usage_error;
use crate::terminal;

/// The name of an empty file, which marks the report and the CSV files as those of an experiment
/// that did not finish.
const UNFINISHED: &str = "unfinished";

/// The files that are derived from the results of an experiment.
pub(crate) struct ResultFiles {
    pub directory: PathBuf,
    /// The results directory, which keeps the copies of replaced files.
    pub store: PathBuf,
    /// The time at which the command started.
    pub started: SystemTime,
    pub metrics: OutputFile,
    pub thresholds: OutputFile,
    page: OutputFile,
}

impl ResultFiles {
    /// Checks that the files would replace nothing of the user's in `directory`, which is inside the
    /// results directory `store`.
    ///
    /// # Errors
    /// Returns a usage error that names the file, and suggests choosing a directory with `option`.
    #[expect(clippy::disallowed_methods, reason = "records the start time")]
    pub(crate) fn new(directory: &Path, store: &Path, option: &str) -> Result<ResultFiles> {
        let check = || -> io::Result<ResultFiles> {
            let file = |name, kind| OutputFile::in_store(&directory.join(name), kind);
            let [page, ..] = PageKind::Experiment.files(directory)?;
            file(UNFINISHED, OutputKind::Marker)?;
            Ok(ResultFiles {
                directory: directory.to_owned(),
                store: store.to_owned(),
                started: SystemTime::now(),
                metrics: file("metrics.csv", OutputKind::Metrics)?.keeping_copies(Some(store)),
                thresholds: file("thresholds.csv", OutputKind::Thresholds)?
                    .keeping_copies(Some(store)),
                page,
            })
        };
        check().map_err(|error| {
            let problem = safe(&error.to_string());
            usage_error(anyhow!(
                "{problem}\nhelp: move the file, or choose another directory with {option}"
            ))
        })
    }

    /// Returns `true` if the files have the results of an earlier run that finished.
    pub(super) fn are_finished(&self) -> bool {
        !self.directory.join(UNFINISHED).exists()
            && self.all().into_iter().any(OutputFile::has_earlier_output)
    }

    /// Records whether the results that are about to be written are those of a finished run.
    ///
    /// Call this before the files are written. If the process is killed in between, finished results
    /// are then never marked as unfinished.
    pub(super) fn mark(&self, is_finished: bool) -> io::Result<()> {
        let marker = self.directory.join(UNFINISHED);
        match (is_finished, marker.exists()) {
            (true, true) => OutputFile::in_store(&marker, OutputKind::Marker)?.remove(),
            (false, false) => OutputFile::in_store(&marker, OutputKind::Marker)?.write(""),
            _ => Ok(()),
        }
    }

    /// Tells the user that `store` has results that cannot be reused, if it has any. Call this
    /// before computing new results.
    ///
    /// No later release can derive the report and the CSV files from such results again. They are
    /// therefore copied to names such as `report-v15.html`.
    pub(crate) fn keep_outdated<R: Record>(&self, store: &ResultStore<R>) -> io::Result<()> {
        let Some(version) = store.outdated_version() else {
            return Ok(());
        };

        // Once the store has current results, the files are either derived from those, or have been
        // copied already.
        if store.is_empty() && self.are_finished() {
            for file in self
                .all()
                .into_iter()
                .filter(|file| file.has_earlier_output())
            {
                let path = file.path();
                let mut name = path.file_stem().unwrap_or_default().to_owned();
                name.push(format!("-v{version}."));
                name.push(path.extension().unwrap_or_default());
                let contents = regular_file::read(path)?;
                output::write_keeping_earlier(&path.with_file_name(name), contents)?;
            }
        }

        terminal::note(&format!(
            "{} has results of an older Swelkie, which are kept but not reused",
            safe(&self.directory.join(R::FILE).to_string_lossy())
        ));
        Ok(())
    }

    fn all(&self) -> [&OutputFile; 3] {
        [&self.page, &self.metrics, &self.thresholds]
    }
}
