//! The terminal summary of a run.
//!
//! The summary starts with the verdict, followed by anomalies, protocol violations, metrics, faults
//! and the command that reproduces the run. It is a pure function of a [`Report`]. Any text that a
//! node may have written is escaped here, even if it was escaped before.
//!
//! Times are relative to the start of the run, as in `history.jsonl`.

pub mod baseline;
mod findings;
pub(crate) mod message_types;
pub(crate) mod metrics;
pub mod style;

use std::time::Duration;

use swelkie_analysis::check;
use swelkie_checkers::{Metrics, Validity, Verdict};
use swelkie_protocol::text::counted;
use swelkie_protocol::units::short_duration;
use swelkie_store::ExitStatus;
use swelkie_store::report::{Determinism, Report, WarningKind};

use crate::shell;
use crate::show::timeline;

pub use findings::warnings;
pub(crate) use findings::{
    CATCH_UP_HEADING, format_catch_up, format_fault_end, format_logs, has_catch_up, is_reported,
    write_anomaly,
};
pub use style::{BAD, FAINT, GOOD, HINT, SummaryWriter, TITLE, UNDECIDED, safe};

/// The length of a summary, and of its lists of anomalies, violations and faults.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Detail {
    /// Like `Abridged`, but only the verdict, its reasons, a few metrics and the next commands.
    Brief,
    /// The first few items of each list, and the number of remaining ones.
    Abridged,
    /// All items.
    Full,
}

impl Detail {
    /// Returns the number of items to show of a list that is abridged to `max`.
    pub(crate) fn limit(self, max: usize) -> usize {
        match self {
            Detail::Brief | Detail::Abridged => max,
            Detail::Full => usize::MAX,
        }
    }

    /// Splits a list that is abridged to `max` into the items to show and the rest.
    pub(crate) fn split<T>(self, items: &[T], max: usize) -> (&[T], &[T]) {
        items.split_at(items.len().min(self.limit(max)))
    }
}

/// Some sentences and a table about a group of runs. The texts are not escaped yet.
#[derive(Clone, Debug, Default)]
pub struct Overview {
    /// The main findings.
    pub sentences: Vec<String>,
    /// A row of titles, followed by the other rows. It is empty if there is no table.
    pub rows: Vec<Vec<String>>,
    /// The number of columns at the left that contain text instead of numbers.
    pub text_columns: usize,
    /// The explanations below the table.
    pub notes: Vec<String>,
}

/// Renders the summary of a run without line wrapping. The result ends with a newline.
#[must_use]
pub fn summary(report: &Report, color: bool) -> String {
    wrapped_summary(report, color, usize::MAX, Detail::Abridged)
}

/// Renders the summary of a run, wrapped to `width` columns.
#[must_use]
pub fn wrapped_summary(report: &Report, color: bool, width: usize, detail: Detail) -> String {
    render(
        SummaryWriter::new(color).with_width(width),
        report,
        run_label(report),
        detail,
    )
}

/// Like [`wrapped_summary`], for a run that is in progress and has no verdict yet.
pub(crate) fn running_summary(
    report: &Report,
    color: bool,
    width: usize,
    detail: Detail,
) -> String {
    render(
        SummaryWriter::new(color).with_width(width),
        report,
        ("Running", style::UNDECIDED),
        detail,
    )
}

/// Appends the [brief](Detail::Brief) summary of a run, in the colors and width of `out`.
pub fn write_summary(out: &mut SummaryWriter, report: &Report) {
    for line in render(out.empty_copy(), report, run_label(report), Detail::Brief).lines() {
        out.line(line);
    }
}

fn render(
    mut out: SummaryWriter,
    report: &Report,
    label: (&str, anstyle::Style),
    detail: Detail,
) -> String {
    write_headline(&mut out, label, &report.headline);
    if let Some(changes) = &report.baseline {
        baseline::write_sentences(&mut out, changes);
    }
    findings::write_causes(&mut out, report, detail);
    if detail == Detail::Full {
        findings::write_further_anomalies(&mut out, report);
    }
    findings::write_last_logs(&mut out, report);
    findings::write_violations(&mut out, report, detail);
    findings::warnings(&mut out, &report.shown_warnings());
    findings::warnings(&mut out, &report.run.render_errors);
    if let Some(changes) = &report.baseline {
        baseline::write_table(&mut out, changes);
    }

    out.blank_line();
    if detail == Detail::Brief {
        for (label, text) in metrics::brief_facts(report) {
            out.fact(label, &safe(&text));
        }
    } else {
        write_operations(&mut out, &report.metrics);
        out.blank_line();
        for (label, text) in metrics::facts(report) {
            out.fact(label, &text);
        }
        findings::write_faults(&mut out, report, detail);
        let types = message_types::table(report, detail);
        if !types.is_empty() {
            out.blank_line();
            out.table(1, &types);
        }
        out.blank_line();
    }
    write_footer(&mut out, report, detail);
    out.into_text()
}

/// Renders the verdict of a history that was checked on its own, without a run.
#[must_use]
pub fn history_summary(workload: &str, verdict: &Verdict, color: bool, width: usize) -> String {
    let mut out = SummaryWriter::new(color).with_width(width);
    write_headline(
        &mut out,
        validity_label(verdict.validity),
        &check::headline(workload, verdict),
    );
    findings::write_anomalies(&mut out, &verdict.anomalies);
    findings::warnings(&mut out, &verdict.warnings);
    write_operations(&mut out, &verdict.metrics);
    out.into_text()
}

/// Returns the label and style of a run's verdict.
fn run_label(report: &Report) -> (&'static str, anstyle::Style) {
    match report.exit_status {
        ExitStatus::Usage => ("NOT RUN", style::BAD),
        _ => validity_label(report.validity),
    }
}

/// Returns the word for a verdict, and its style on a terminal.
#[must_use]
pub fn validity_label(validity: Validity) -> (&'static str, anstyle::Style) {
    match validity {
        Validity::Valid => ("Valid", style::GOOD),
        Validity::Invalid => ("INVALID", style::BAD),
        Validity::Unknown => ("UNKNOWN", style::UNDECIDED),
    }
}

fn write_headline(out: &mut SummaryWriter, (label, style): (&str, anstyle::Style), text: &str) {
    let label = out.paint(label, style);
    out.wrapped(&format!("{label}: {}", style::safe(text)), 2);
}

fn write_operations(out: &mut SummaryWriter, metrics: &Metrics) {
    let rows = metrics::operations(metrics);
    if !rows.is_empty() {
        out.blank_line();
        out.table(1, &rows);
    }
}

/// Returns how long a run took: `took 5.20 s`, `5.00 s simulated in 12.0 ms`, or
/// `15.0 s including 10.0 s of recovery, simulated in 12.0 ms`.
pub(crate) fn describe_duration(report: &Report) -> String {
    let wall = short_duration(Duration::try_from_secs_f64(report.run.wall_s).unwrap_or_default());
    if report.spec.sim() && report.has_known_end() {
        let simulated = short_duration(Duration::from_nanos(report.milestones.end.nanos()));
        match recovery_length(report).map(short_duration) {
            Some(recovery) => {
                format!("{simulated} including {recovery} of recovery, simulated in {wall}")
            }
            None => format!("{simulated} simulated in {wall}"),
        }
    } else {
        format!("took {wall}")
    }
}

/// Returns how long the run waited for its final reads, or `None` if it did not wait for any.
fn recovery_length(report: &Report) -> Option<Duration> {
    let milestones = &report.milestones;
    let end = milestones.probed.unwrap_or(milestones.end);
    let nanos = end.nanos().saturating_sub(milestones.healed?.nanos());
    let has_final_reads = report.metrics.count_of("recovery.rounds") > 0;
    (has_final_reads && nanos > 0).then(|| Duration::from_nanos(nanos))
}

/// Describes the `level` of determinism that a run achieved, and where to learn what limited it.
fn describe_determinism(report: &Report, level: Determinism) -> String {
    let description = level.description();
    let is_restricted = report.has_warning(WarningKind::RestrictedMachine);
    let has_shown_reason = report.has_warning(WarningKind::Nondeterminism);

    match (has_shown_reason, is_restricted) {
        (false, false) => description.to_owned(),
        (false, true) => format!("{description} (see `swelkie doctor`)"),
        (true, false) => format!("{description} (see the warnings)"),
        (true, true) => format!("{description} (see the warnings and `swelkie doctor`)"),
    }
}

/// Writes the seed, the command that reproduces the run, and the paths of its files.
fn write_footer(out: &mut SummaryWriter, report: &Report, detail: Detail) {
    let is_brief = detail == Detail::Brief;
    let nodes = counted(report.nodes().len() as u64, "node", "nodes");
    let size = if report.is_finished() {
        format!("{nodes}, {}", describe_duration(report))
    } else {
        nodes
    };

    let virtual_time = report.run.virtual_time.as_ref();
    let failed_with_pauses = report.validity == Validity::Invalid
        && virtual_time.is_some_and(|time| time.paused_threads);
    if failed_with_pauses {
        out.fact(
            "threads",
            "paused at random moments, to expose races (--explore)",
        );
    }

    out.fact("seed", &format!("{}  ({size})", report.spec.seed().0));
    if let Some(time) = virtual_time
        && (!is_brief || time.determinism == Determinism::BestEffort)
    {
        out.fact(
            "determinism",
            &describe_determinism(report, time.determinism),
        );
    }
    if !report.run.command.is_empty() && (!is_brief || report.validity != Validity::Valid) {
        out.fact_unwrapped("reproduce", &style::safe(&report.run.command));
    }

    if let Some(command) = timeline::command(report) {
        out.fact_unwrapped("timeline", &style::safe(&command));
    }
    if let Some(node) = &report.run.hung_without_stacks
        && let Some(directory) = &report.run.directory
        && !report.run.records_discarded
    {
        let replay = shell::for_run(&report.run, "replay", directory);
        // Round down, because the node is stopped at the end.
        let millis = report.milestones.end.nanos().saturating_sub(1) / 1_000_000;
        let command = format!("{replay} --node {node} --gdb --at {millis}ms");
        out.fact_unwrapped("debug", &style::safe(&command));
        out.fact(
            "",
            "(in gdb, `thread apply all bt` shows where each thread waits)",
        );
    }
    // Suggest shrinking, because it takes many operations to hit a race, and few to show it.
    if failed_with_pauses && let Some(directory) = &report.run.directory {
        let command = shell::for_run(&report.run, "shrink", directory);
        out.fact_unwrapped("simplify", &style::safe(&command));
    }

    if let Some(trace) = &report.run.trace {
        out.fact_unwrapped("trace", &style::safe(&trace.file.display().to_string()));
        out.fact_unwrapped("", &style::safe(&trace.description));
    }
    if let Some(file) = &report.run.report {
        out.fact_unwrapped("report", &style::safe(&file.display().to_string()));
    }
    if let Some(directory) = &report.run.directory
        && !is_brief
    {
        out.fact_unwrapped("files", &style::safe(&directory.display().to_string()));
    }
}

#[cfg(test)]
pub(crate) mod tests;
