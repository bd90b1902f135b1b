//! Writes the results of an experiment: CSV files, the HTML report, and the summary for the
//! terminal. There is one result for each cell, which is a combination of the experiment's
//! settings, and one for each search for a threshold.

mod files;

use std::io;
use std::path::Path;

use anyhow::Result;
use itertools::Itertools as _;
use swelkie::ExitStatus;
use swelkie::shards::ShardProblem;
use swelkie_lab::estimate::Agreement;
use swelkie_lab::experiment::{Experiment, conclusion, html, table};
use swelkie_lab::result::CellResult;
use swelkie_lab::threshold::Threshold;
use swelkie_protocol::text::counted;
use swelkie_report::page::{Attachments, Badge, Page, PageKind};
use swelkie_report::parts::Fact;
use swelkie_report::summary::{SummaryWriter, safe};

use super::ExperimentFlags;
use crate::error::usage_error;
use crate::print;
use crate::terminal::{self, DEFAULT_WIDTH};
pub(super) use files::ResultFiles;

/// The results of an experiment.
pub(crate) struct ExperimentResults {
    pub cells: Vec<CellResult>,
    pub thresholds: Vec<Threshold>,
    /// `true` if the last search was interrupted. The last of `thresholds` then has only the range
    /// that the search had narrowed down so far.
    pub has_unfinished_search: bool,
    /// `true` if these are the results of a single shard.
    pub is_shard: bool,
    /// The reasons why results that were merged from shards are incomplete.
    pub shard_problems: Vec<ShardProblem>,
}

impl ExperimentResults {
    /// Returns the exit status, and a sentence that explains it.
    pub(crate) fn verdict(&self) -> (ExitStatus, String) {
        let (status, text) = self.counts().verdict();
        if self.shard_problems.is_empty() {
            return (status, text);
        }

        let problems = self.shard_problems.iter().join("; ");
        let incomplete = format!("INCOMPLETE: {}", safe(&problems));
        match status {
            ExitStatus::Failure => (status, format!("{text}; {incomplete}")),
            _ => (ExitStatus::Inconclusive, incomplete),
        }
    }

    /// Returns `false` if the results are complete, and none has an expected value.
    fn has_verdict(&self) -> bool {
        self.counts().total() > 0 || !self.shard_problems.is_empty()
    }

    /// Returns `true` if there is anything to show in an HTML report.
    fn has_page(&self) -> bool {
        !self.cells.is_empty() || !self.thresholds.is_empty() || self.has_verdict()
    }

    /// Returns the number of cells and searches that ran to their end.
    pub(crate) fn finished_tasks(&self) -> usize {
        self.cells.len() + self.thresholds.len() - usize::from(self.has_unfinished_search)
    }

    /// Returns `true` if an interrupt or a missing shard has left out some results.
    fn is_partial(&self, experiment: &Experiment) -> bool {
        self.finished_tasks() < task_count(experiment) || !self.shard_problems.is_empty()
    }

    /// Returns `true` if the results must not be written, because they would replace finished ones.
    fn would_spoil(&self, experiment: &Experiment, files: &ResultFiles) -> bool {
        self.is_partial(experiment) && files.are_finished()
    }

    /// Returns the answer of the experiment, sentence by sentence.
    fn conclusion(&self, experiment: &Experiment) -> Vec<String> {
        // Conclude nothing from a part of the results. The best strategy may be among the others.
        if !self.shard_problems.is_empty() {
            return vec![
                "There is no conclusion, because the results of some shards are missing."
                    .to_owned(),
            ];
        }
        if self.is_partial(experiment) {
            let mut sentences = vec![format!(
                "The experiment did not finish, so there is no conclusion. It has {} of {}.",
                self.finished_tasks(),
                counted(task_count(experiment) as u64, "result", "results")
            )];
            if self.has_unfinished_search {
                sentences.push("The last row shows only how far its search had come.".to_owned());
            }
            return sentences;
        }
        if self.is_shard {
            return vec!["This is one shard. Merge all shards to get a conclusion.".to_owned()];
        }

        // A built-in experiment comes with a written conclusion. Use it only if the results agree
        // with their expected values, because they might otherwise contradict it.
        let (status, _) = self.verdict();
        if let Some(written) = &experiment.conclusion
            && status == ExitStatus::Success
        {
            return vec![written.trim().to_owned()];
        }

        let mut sentences = conclusion::of_thresholds(&experiment.searches, &self.thresholds);
        sentences.extend(conclusion::of_cells(&self.cells));
        sentences
    }

    /// Counts the results that have an expected value, by their agreement with that value.
    pub(crate) fn counts(&self) -> AgreementCounts {
        let mut counts = AgreementCounts::default();
        for check in table::checks(&self.cells, &self.thresholds) {
            match check.agreement {
                Agreement::Agrees(_) => counts.agree += 1,
                Agreement::Disagrees(_) => counts.disagree += 1,
                Agreement::Inconclusive(_) => counts.inconclusive += 1,
            }
        }
        counts
    }
}

/// Returns the number of tasks. A task is either a cell, which is one combination of an
/// experiment's settings, or a threshold search.
pub(super) fn task_count(experiment: &Experiment) -> usize {
    experiment.cells.len() + experiment.searches.len()
}

/// The number of results with each kind of [`Agreement`].
#[derive(Clone, Copy, Default)]
pub(crate) struct AgreementCounts {
    pub agree: usize,
    pub disagree: usize,
    pub inconclusive: usize,
}

impl AgreementCounts {
    fn total(self) -> usize {
        self.agree + self.disagree + self.inconclusive
    }

    /// Returns the exit status, and a sentence that explains it.
    fn verdict(self) -> (ExitStatus, String) {
        let AgreementCounts {
            agree,
            disagree,
            inconclusive,
        } = self;
        let total = self.total();

        if disagree > 0 {
            let text = format!("{disagree} of {total} results disagree with their expected values");
            (ExitStatus::Failure, text)
        } else if inconclusive > 0 {
            let text = format!(
                "{inconclusive} of {total} results are inconclusive; --full runs more trials"
            );
            (ExitStatus::Inconclusive, text)
        } else {
            let text = format!("{agree} of {total} results agree with their expected values");
            (ExitStatus::Success, text)
        }
    }
}

/// Writes the result files and prints the summary. Returns the exit status.
pub(crate) fn report_results(
    experiment: &Experiment,
    results: &ExperimentResults,
    flags: &ExperimentFlags,
    files: &ResultFiles,
) -> Result<ExitStatus> {
    write_csv(experiment, results, files).map_err(usage_error)?;

    let (status, verdict) = results.verdict();
    if !flags.quiet {
        print(&format_summary(experiment, results, files))?;
    } else if status != ExitStatus::Success {
        // A problem is reported even with `--quiet`.
        print(&format!("{}: {verdict}\n", experiment.name))?;
    }

    // Save the page last. Rendering it can be slow, and a second Ctrl-C ends the process at once.
    save_page(experiment, results, files).map_err(usage_error)?;
    Ok(status)
}

/// Formats the conclusion, the tables with their notes, and the comparison with expected values.
fn format_summary(
    experiment: &Experiment,
    results: &ExperimentResults,
    files: &ResultFiles,
) -> String {
    let ExperimentResults {
        cells, thresholds, ..
    } = results;
    let mut out = summary_writer();

    // A written conclusion answers the question in the title.
    if experiment.conclusion.is_some() {
        out.wrapped(&safe(&experiment.title), 0);
    }
    for sentence in results.conclusion(experiment) {
        out.wrapped(&safe(&sentence), 0);
    }
    if let Some(note) = conclusion::authors_note(experiment)
        && !results.is_partial(experiment)
    {
        out.wrapped(&safe(&note), 2);
    }

    let metrics = experiment.shown_metrics(cells);
    for table in [table::brief(cells, &metrics), table::thresholds(thresholds)] {
        write_table(&mut out, &table);
    }

    out.blank_line();
    for note in table::notes(cells, &metrics, thresholds) {
        out.wrapped(&safe(&note), 2);
    }
    if results.has_verdict() {
        let (_, verdict) = results.verdict();
        out.wrapped(&format!("{verdict}."), 2);
    }
    for check in table::checks(cells, thresholds) {
        if !matches!(check.agreement, Agreement::Agrees(_)) {
            let line = format!("  {}: {} {}", check.labels, check.quantity, check.agreement);
            out.wrapped(&safe(&line), 4);
        }
    }
    if results.would_spoil(experiment, files) {
        let directory = files.directory.display();
        let line = format!(
            "The report and the CSV files in {directory} are still those of an earlier run."
        );
        out.wrapped(&safe(&line), 2);
    } else if results.has_page() {
        write_page_path(&mut out, &files.directory);
    }
    out.into_text()
}

/// Returns a writer that wraps sentences at a readable width.
pub(super) fn summary_writer() -> SummaryWriter {
    let color = false;
    let text_width = terminal::stdout_width()
        .unwrap_or(DEFAULT_WIDTH)
        .min(DEFAULT_WIDTH);
    SummaryWriter::new(color).with_width(text_width)
}

/// Writes a blank line and `table`, unless the table has no rows.
pub(super) fn write_table(out: &mut SummaryWriter, table: &table::Table) {
    if !table.rows.is_empty() {
        out.blank_line();
        for line in table.render(terminal::stdout_width()).lines() {
            out.line(line);
        }
    }
}

pub(super) fn write_page_path(out: &mut SummaryWriter, directory: &Path) {
    let page = directory.join(PageKind::Experiment.file_name());
    out.line(&format!("Charts and details: {}", page.display()));
}

/// Writes the CSV files and the HTML report. A file that would have no results is not written, and
/// the results of an unfinished run replace no finished ones.
pub(super) fn write_files(
    experiment: &Experiment,
    results: &ExperimentResults,
    files: &ResultFiles,
) -> Result<()> {
    write_csv(experiment, results, files).map_err(usage_error)?;
    save_page(experiment, results, files).map_err(usage_error)
}

fn write_csv(
    experiment: &Experiment,
    results: &ExperimentResults,
    files: &ResultFiles,
) -> io::Result<()> {
    if !results.has_page() || results.would_spoil(experiment, files) {
        return Ok(());
    }
    files.mark(!results.is_partial(experiment))?;

    if !results.cells.is_empty() {
        let mut csv = Vec::new();
        table::metrics_csv(&results.cells, &mut csv)?;
        files.metrics.write(csv)?;
    }
    if !results.thresholds.is_empty() {
        let mut csv = Vec::new();
        table::thresholds_csv(&results.thresholds, &mut csv)?;
        files.thresholds.write(csv)?;
    }
    Ok(())
}

fn save_page(
    experiment: &Experiment,
    results: &ExperimentResults,
    files: &ResultFiles,
) -> io::Result<()> {
    if results.has_page() && !results.would_spoil(experiment, files) {
        let summary = format_summary(experiment, results, files);
        let (mut status, _) = results.verdict();
        if results.is_partial(experiment) {
            status = status.max(ExitStatus::Inconclusive);
        }
        page(experiment, results, &files.store).save(
            &files.directory,
            &summary,
            status,
            files.started,
        )?;
    }
    Ok(())
}

/// Returns the HTML report for the results directory `store`. It opens with the title and the
/// conclusion.
fn page(experiment: &Experiment, results: &ExperimentResults, store: &Path) -> Page {
    let (status, verdict) = results.verdict();
    // Only a problem gets a badge. "Passed" would seem to be about the conclusion, which may well
    // be that a strategy fails.
    let badge = match status {
        ExitStatus::Success if results.is_partial(experiment) => Some(Badge::Incomplete),
        ExitStatus::Success => None,
        _ => Some(Badge::for_exit_status(status)),
    };

    let mut facts = vec![Fact::new("seed", experiment.seed.0)];
    if results.has_verdict() {
        facts.push(Fact::new("check", verdict));
    }

    // The author's note is a conclusion too.
    let mut shown = experiment.clone();
    if results.is_partial(experiment) {
        shown.note = None;
    }

    let sentences = results.conclusion(experiment).into_iter();
    let (body, charts) = html::render(&shown, &results.cells, &results.thresholds);
    Page {
        attachments: attach(charts).keeping_copies(store),
        kind: PageKind::Experiment,
        badge,
        subject: experiment.title.clone(),
        headline: sentences.map(|text| text.replace('\n', " ")).join("\n"),
        facts,
        body,
    }
}

/// Returns the files of a page with these `charts`.
pub(super) fn attach(charts: Vec<html::Figure>) -> Attachments {
    let mut attachments = Attachments::default();
    for chart in charts {
        attachments.add_chart(&chart.title, chart.svg);
    }
    attachments
}
