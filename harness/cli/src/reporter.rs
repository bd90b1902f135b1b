//! Reports results to CI systems: JUnit XML, annotations and the job summary.
//!
//! Reporting never changes a verdict or an exit status. Write errors become warnings.

use std::env;
use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use anyhow::{Context as _, Result};
use swelkie_analysis::warnings::Warnings;
use swelkie_report::ci::{
    self, Attachments, Case, LogSection, Provider, Results, SUMMARY_LIMIT, Status,
};

use super::arguments::{CiRule, RunnerArguments};
use super::error::bail_usage;
use super::{print, terminal};

/// A collector of test cases that writes the CI reports.
pub(crate) struct Reporter {
    provider: Provider,
    junit: Option<PathBuf>,
    results: Results,
    /// `true` to write CI commands to stderr, because stdout is reserved for JSON.
    to_stderr: bool,
}

impl Reporter {
    /// Creates a reporter for the results called `name`.
    ///
    /// An empty JUnit file is written immediately, so that a stale file is not mistaken for the
    /// result if this process is killed.
    ///
    /// # Errors
    /// Returns an error if the JUnit file cannot be written.
    pub(crate) fn new(arguments: &RunnerArguments, name: &str) -> Result<Reporter> {
        let reporter = Reporter {
            provider: provider(arguments.ci),
            junit: arguments.junit.clone(),
            results: Results {
                name: name.to_owned(),
                cases: Vec::new(),
            },
            to_stderr: arguments.json,
        };
        match reporter.write_junit() {
            Ok(()) => Ok(reporter),
            Err(error) => bail_usage!(
                "--junit: {error:#}\nhelp: pass the path of a writable file, such as junit.xml"
            ),
        }
    }

    /// Returns `true` if a CI report includes every case, even those that passed.
    pub(crate) fn needs_all_cases(&self) -> bool {
        self.junit.is_some() || self.provider == Provider::GitHub
    }

    /// Wraps the output of a run in a collapsible section, if the CI system supports them.
    pub(crate) fn fold_output(&self, case: &Case, text: &str) -> String {
        let id = format!("{}.{}", case.class, self.results.cases.len() + 1);
        let title = format!("{} · {}: {}", case.class, case.name, case.headline());
        let has_warnings = case
            .report()
            .is_some_and(|report| !Warnings::from_report(report).lines().is_empty());
        let section = LogSection {
            id: &id,
            title: &title,
            expanded: has_warnings || case.status() != Status::Passed,
            span: time_span(case.duration),
        };
        self.provider.section(&section, text)
    }

    /// Adds a finished case.
    ///
    /// The JUnit file is rewritten whenever the number of cases doubles, so it holds at least half
    /// of the cases if this process is killed.
    pub(crate) fn add(&mut self, mut case: Case) {
        if self.junit.is_none() && self.provider == Provider::Other {
            return;
        }
        case.compact();
        self.results.cases.push(case);
        if self.results.cases.len().is_power_of_two() {
            warn_on_error(self.write_junit());
        }
    }

    /// Replaces the collected cases with `cases`, and writes the JUnit file.
    pub(crate) fn replace(&mut self, mut cases: Vec<Case>) {
        cases.iter_mut().for_each(Case::compact);
        self.results.cases = cases;
        // `finish` writes the file again, with links to postponed reports, and warns if it cannot.
        let _ = self.write_junit();
    }

    /// Replaces the collected cases with `cases`, and writes the final reports.
    pub(crate) fn finish_with(mut self, cases: Vec<Case>) {
        self.replace(cases);
        self.finish();
    }

    /// Writes the final reports.
    pub(crate) fn finish(self) {
        warn_on_error(self.write_junit());

        let annotations = ci::annotations(self.provider, &self.results);
        let written = if self.to_stderr {
            io::stderr().write_all(annotations.as_bytes())
        } else {
            print(&annotations)
        };
        warn_on_error(written.context("cannot write annotations"));

        if self.provider == Provider::GitHub {
            warn_on_error(self.write_summary());
        }
    }

    fn write_junit(&self) -> Result<()> {
        let Some(path) = &self.junit else {
            return Ok(());
        };
        let xml = ci::junit(&self.results, &Attachments::for_case);
        write_atomically(path, &xml).with_context(|| format!("cannot write {}", path.display()))
    }

    /// Writes GitHub's step summary, if the job has one.
    fn write_summary(&self) -> Result<()> {
        let path = match env::var_os("GITHUB_STEP_SUMMARY") {
            Some(path) if !path.is_empty() => PathBuf::from(path),
            _ => return Ok(()),
        };
        self.append_summary(&path)
            .with_context(|| format!("cannot write {}", path.display()))
    }

    /// Appends to the step summary. Other commands may already have used part of its size limit.
    fn append_summary(&self, path: &Path) -> io::Result<()> {
        let mut file = File::options().append(true).create(true).open(path)?;
        let used = usize::try_from(file.metadata()?.len()).unwrap_or(usize::MAX);
        let text = ci::job_summary(&self.results, SUMMARY_LIMIT.saturating_sub(used));
        file.write_all(text.as_bytes())
    }
}

fn provider(rule: CiRule) -> Provider {
    match rule {
        CiRule::Auto => Provider::detect(|name| env::var_os(name)),
        CiRule::Github => Provider::GitHub,
        CiRule::Gitlab => Provider::GitLab,
        CiRule::None => Provider::Other,
    }
}

/// Returns the start and end, in Unix seconds, of a period of length `duration` that ends now.
#[expect(
    clippy::disallowed_methods,
    reason = "GitLab's log shows how long sections took"
)]
fn time_span(duration: Duration) -> (u64, u64) {
    let now = SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .unwrap_or_default();
    (now.saturating_sub(duration).as_secs(), now.as_secs())
}

/// Replaces a file atomically. A special file such as `/dev/stdout` is written in place.
fn write_atomically(path: &Path, text: &str) -> io::Result<()> {
    if let Some(parent) = path.parent() {
        fs::create_dir_all(parent)?;
    }
    if fs::metadata(path).is_ok_and(|metadata| !metadata.is_file()) {
        return fs::write(path, text);
    }

    // The temporary file is in the same directory, because a rename cannot cross file systems.
    let name = path.file_name().ok_or(io::ErrorKind::IsADirectory)?;
    let mut hidden_name = OsString::from(".");
    hidden_name.push(name);
    let temporary = path.with_file_name(hidden_name);

    fs::write(&temporary, text)?;
    fs::rename(&temporary, path)
}

fn warn_on_error(result: Result<()>) {
    if let Err(error) = result {
        terminal::warn(&format!("{error:#}"));
    }
}
