//! Reports results to CI systems: JUnit XML, annotations and the job summary.
//!
//! A command fails at its start if the JUnit file cannot be written, unless that file is a stream
//! or this is a dry run. After that, reporting never changes a verdict or an exit status, and write
//! errors become warnings.
//!
//! A process can be killed at any time. The JUnit file and the job summary therefore say from the
//! start that the command did not finish, and only [`Reporter::finish`] removes that statement.

use std::env;
use std::fs::{self, File};
use std::io::{self, Seek as _, Write as _};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use anyhow::{Context as _, Result};
use swelkie::ExitStatus;
use swelkie_analysis::warnings::Warnings;
use swelkie_report::ci::{
    self, Attachments, Case, CaseOutcome, LogSection, Provider, Results, SUMMARY_LIMIT, Status,
};
use swelkie_report::summary::Overview;
use swelkie_store::output::{OutputFile, OutputKind};

use super::arguments::{CiRule, RunnerArguments};
use super::error::{bail_usage, error_message, exit_status, usage_error};
use super::suite::is_challenge;
use super::{output, print, terminal};

/// A collector of test cases that writes the CI reports.
pub(crate) struct Reporter {
    provider: Provider,
    junit: Option<OutputFile>,
    /// GitHub's step summary, if the job has one.
    summary: Option<PathBuf>,
    /// The position of this command's [`notice`] in the summary.
    notice: Option<u64>,
    /// The cases so far. Until [`Reporter::finish`] removes it, the first is [`Case::unfinished`].
    results: Results,
    /// The findings that the job summary shows before the runs.
    pub overview: Overview,
    /// `true` to write CI commands to stderr, because stdout is reserved for JSON.
    to_stderr: bool,
    /// `true` once the final reports are written.
    is_finished: bool,
    /// The reason why the final JUnit file could not be written.
    junit_error: Option<anyhow::Error>,
}

impl Reporter {
    /// Runs `command` with a reporter for the results called `name`. If the command fails before it
    /// has called [`Reporter::finish`], its error becomes a case of the reports.
    ///
    /// Call this before anything that can fail or take long, so that the JUnit file of an earlier
    /// command is not mistaken for the result.
    ///
    /// # Errors
    /// Returns the error of `command`, or an error if the JUnit file cannot be written.
    pub(crate) fn run(
        arguments: &RunnerArguments,
        name: &str,
        command: impl FnOnce(&mut Reporter) -> Result<ExitStatus>,
    ) -> Result<ExitStatus> {
        let mut reporter = Reporter::new(arguments, name)?;
        let result = command(&mut reporter);

        if let Err(error) = &result
            && !reporter.is_finished
            && !arguments.dry_run
        {
            let has_runs = reporter.results.cases.len() > 1;
            reporter.add([Case::command_error(error_message(error))]);
            if has_runs {
                // Other runs may be missing, so the reports keep saying that they are incomplete.
                reporter.write_final_reports();
            } else {
                reporter.finish(exit_status(error));
            }
        }

        // A command that has failed keeps its own exit status.
        if let Some(error) = reporter.junit_error {
            if matches!(result, Ok(ExitStatus::Success)) {
                return Err(error);
            }
            warn_on_error(Err(error));
        }
        result
    }

    fn new(arguments: &RunnerArguments, name: &str) -> Result<Reporter> {
        let provider = provider(arguments.ci);
        let summary = match env::var_os("GITHUB_STEP_SUMMARY") {
            Some(path) if provider == Provider::GitHub && !path.is_empty() => Some(path.into()),
            _ => None,
        };
        let mut reporter = Reporter {
            provider,
            junit: None,
            summary,
            notice: None,
            results: Results {
                name: name.to_owned(),
                cases: vec![Case::unfinished()],
            },
            overview: Overview::default(),
            to_stderr: arguments.json,
            is_finished: false,
            junit_error: None,
        };
        if arguments.dry_run {
            return Ok(reporter);
        }

        reporter.junit = arguments.junit.as_deref().map(junit_file).transpose()?;
        if let Some(path) = &reporter.summary {
            // `finish` warns if the summary cannot be written.
            reporter.notice = append_notice(path).unwrap_or_default();
        }
        if let Err(error) = reporter.checkpoint() {
            bail_usage!(
                "--junit: {error:#}\nhelp: pass the path of a writable file, such as junit.xml"
            );
        }
        Ok(reporter)
    }

    /// Sets the name of the results.
    pub(crate) fn rename(&mut self, name: &str) {
        name.clone_into(&mut self.results.name);
    }

    /// Returns `true` if a CI report includes every case, even those that passed.
    pub(crate) fn needs_all_cases(&self) -> bool {
        self.junit.is_some() || self.provider == Provider::GitHub
    }

    /// Wraps the output of a run in a collapsible section, if the CI system supports them.
    pub(crate) fn fold_output(&self, case: &Case, text: &str) -> String {
        let id = format!("{}.{}", case.class, self.results.cases.len());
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

    /// Adds finished `cases`, and writes the JUnit file. Call this before printing the cases'
    /// results to the terminal, so that the file has every printed failure even if the process is
    /// killed.
    pub(crate) fn add(&mut self, cases: impl IntoIterator<Item = Case>) {
        if !self.needs_all_cases() {
            return;
        }
        for mut case in cases {
            case.compact();
            self.results.cases.push(case);
        }
        // Ignore a write error here. `finish` writes the file again, and keeps that error.
        let _ = self.checkpoint();
    }

    /// Replaces the added cases with `cases`, and writes the JUnit file.
    pub(crate) fn replace(&mut self, cases: Vec<Case>) {
        self.results.cases.truncate(1);
        self.add(cases);
    }

    /// Writes the final reports of a command that ends with `status`.
    pub(crate) fn finish(&mut self, status: ExitStatus) {
        if !status.is_interrupted() {
            self.results.cases.remove(0);
        }
        // Add an error if the command is inconclusive and has no cases, as in a shard that got no
        // runs. A CI system would show an empty report as a success.
        if status == ExitStatus::Inconclusive && self.results.cases.is_empty() {
            self.results.cases.push(Case {
                name: "no runs".to_owned(),
                outcome: CaseOutcome::NotRun("no run was completed".to_owned()),
                ..Case::unfinished()
            });
        }
        self.write_final_reports();
    }

    fn write_final_reports(&mut self) {
        self.is_finished = true;
        self.junit_error = self.write_junit().err();

        let annotations = ci::annotations(self.provider, &self.results);
        let written = if self.to_stderr {
            io::stderr().write_all(annotations.as_bytes())
        } else {
            print(&annotations)
        };
        warn_on_error(written.context("cannot write annotations"));

        if let Some(path) = &self.summary {
            let written = self.append_summary(path);
            warn_on_error(written.with_context(|| format!("cannot write {}", path.display())));
        }
    }

    /// Writes the JUnit file while the command is still running. Does nothing for a stream, because
    /// a later write could not replace the contents.
    fn checkpoint(&self) -> Result<()> {
        if self.junit.as_ref().is_some_and(OutputFile::is_stream) {
            return Ok(());
        }
        self.write_junit()
    }

    fn write_junit(&self) -> Result<()> {
        let Some(file) = &self.junit else {
            return Ok(());
        };
        let xml = ci::junit(&self.results, &Attachments::for_case);
        file.write(xml).map_err(usage_error)
    }

    /// Appends to the step summary. Other commands may already have used part of its size limit.
    fn append_summary(&self, path: &Path) -> io::Result<()> {
        let mut file = File::options().append(true).create(true).open(path)?;
        let used = usize::try_from(file.metadata()?.len()).unwrap_or(usize::MAX);
        let text = ci::job_summary(
            &self.results,
            &self.overview,
            SUMMARY_LIMIT.saturating_sub(used),
        );
        file.write_all(text.as_bytes())?;

        // Overwrite the notice with spaces. Cutting it out would move what other commands have
        // appended since, including their own notices.
        if let Some(start) = self.notice {
            let file = File::options().read(true).write(true).open(path)?;
            let mut bytes = vec![0; notice().len()];
            // Another program may have replaced the file's contents.
            if file.read_exact_at(&mut bytes, start).is_ok() && bytes == notice().as_bytes() {
                bytes.fill(b' ');
                file.write_all_at(&bytes, start)?;
            }
        }
        Ok(())
    }
}

fn notice() -> String {
    format!("⚠️ **Swelkie:** {}", ci::UNFINISHED)
}

/// Appends a paragraph to the step summary that says that the command did not finish. Returns the
/// position of its text. Writes nothing and returns `None` if the paragraph does not fit, or if the
/// summary is not a regular file. Only in a regular file can the paragraph be erased later.
fn append_notice(path: &Path) -> io::Result<Option<u64>> {
    let paragraph = notice() + "\n\n";
    let length = paragraph.len() as u64;
    if fs::metadata(path)
        .is_ok_and(|file| !file.is_file() || file.len() + length > SUMMARY_LIMIT as u64)
    {
        return Ok(None);
    }

    let mut file = File::options().append(true).create(true).open(path)?;
    file.write_all(paragraph.as_bytes())?;
    Ok(Some(file.stream_position()? - length))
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

/// Checks the file that `--junit` names, and creates its directory.
fn junit_file(path: &Path) -> Result<OutputFile> {
    // If the user forgets the file's name, `--junit` takes the next word, which may be a suite.
    if is_challenge(path) {
        bail_usage!(
            "--junit names {}, which is not a JUnit report\n\
             help: put the name of the report after the option, as in `--junit junit.xml`",
            path.display()
        );
    }
    if let Some(parent) = path.parent() {
        // Ignore an error here. The check below fails too, and names the file.
        let _ = fs::create_dir_all(parent);
    }
    output::named("--junit", path, OutputKind::Junit)
}

fn warn_on_error(result: Result<()>) {
    if let Err(error) = result {
        terminal::warn(&format!("{error:#}"));
    }
}
