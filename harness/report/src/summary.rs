//! The terminal summary: what a person reads in ten seconds.
//!
//! Verdict first, then the evidence, what else nodes did wrong, the figures, the
//! faults, and how to run it again. Pure: a [`Report`] in, text out. Everything that
//! a node may have written is escaped once more here; rendering changes no verdict.
//!
//! Times are counted from the start of the run, as in `history.jsonl`.

mod evidence;
pub(crate) mod figures;
pub mod style;

use std::time::Duration;

use swelkie_checkers::{Figure, Figures, Validity, Verdict};
use swelkie_protocol::text::{counted, grouped, three_digits};
use swelkie_protocol::units::short_duration;
use swelkie_store::judge;
use swelkie_store::report::Report;

pub use evidence::warnings;
pub use style::{BAD, DOUBTFUL, FAINT, GOOD, HINT, SummaryWriter, TITLE, safe};

/// The summary of a run, with a newline at its end.
#[must_use]
pub fn summary(report: &Report, color: bool) -> String {
    fill(SummaryWriter::new(color), report, false)
}

/// The same for a screen of so many columns; with `all` of the evidence and all faults.
#[must_use]
pub fn on_screen(report: &Report, color: bool, width: usize, all: bool) -> String {
    fill(SummaryWriter::new(color).of_width(width), report, all)
}

fn fill(mut page: SummaryWriter, report: &Report, all: bool) -> String {
    headline(&mut page, word(report), &report.headline);
    evidence::causes(&mut page, report, all);
    evidence::offences(&mut page, &report.offences, &report.anomalies, all);
    evidence::warnings(&mut page, &report.warnings);
    evidence::warnings(&mut page, &report.run.not_drawn);
    operations(&mut page, &report.figures);
    page.gap();
    for (label, text) in figures::facts(report) {
        page.fact(label, &text);
    }
    evidence::faults(&mut page, &report.faults, all);
    again(&mut page, report);
    page.text()
}

/// What a history shows that was judged by itself.
#[must_use]
pub fn of_history(workload: &str, verdict: &Verdict, color: bool, width: usize) -> String {
    let mut page = SummaryWriter::new(color).of_width(width);
    headline(
        &mut page,
        verdict_word(verdict.validity),
        &judge::headline(workload, verdict),
    );
    evidence::anomalies(&mut page, &verdict.anomalies);
    evidence::warnings(&mut page, &verdict.warnings);
    operations(&mut page, &verdict.figures);
    page.text()
}

/// The verdict in a word, and its colour.
pub(crate) fn word(report: &Report) -> (&'static str, anstyle::Style) {
    match report.exit_status {
        254 => ("NOT RUN", style::BAD),
        _ => verdict_word(report.validity),
    }
}

fn verdict_word(validity: Validity) -> (&'static str, anstyle::Style) {
    match validity {
        Validity::Valid => ("Valid", style::GOOD),
        Validity::Invalid => ("INVALID", style::BAD),
        Validity::Unknown => ("UNKNOWN", style::DOUBTFUL),
    }
}

fn headline(page: &mut SummaryWriter, (word, style): (&str, anstyle::Style), text: &str) {
    let word = page.paint(word, style);
    page.line(&format!("{word}: {}", style::safe(text)));
}

fn operations(page: &mut SummaryWriter, figures: &Figures) {
    let rows = figures::operations(figures);
    if !rows.is_empty() {
        page.gap();
        page.table(1, &rows);
    }
}

fn again(page: &mut SummaryWriter, report: &Report) {
    let plan = &report.plan;
    let nodes = counted(plan.nodes.len() as u64, "node", "nodes");
    let wall = short_duration(Duration::from_secs_f64(report.run.wall_s));
    let simulated = Duration::from_nanos(report.milestones.end.nanos());
    let took = match &*plan.mode {
        "sim" => format!("{} simulated in {wall}", short_duration(simulated)),
        _ => format!("took {wall}"),
    };
    let took = match report.is_over() {
        true => format!("{nodes}, {took}"),
        false => nodes,
    };
    page.gap();
    page.fact("seed", &format!("{}  ({took})", plan.seed));
    if let Some(time) = report.run.virtual_time {
        page.fact("repeats", time.level.story());
    }
    if !report.run.command.is_empty() {
        page.quote("again", &style::safe(&report.run.command));
    }
    if let Some(trace) = &report.run.trace {
        page.quote("trace", &style::safe(&trace.file.display().to_string()));
        page.quote("", &style::safe(&trace.story));
    }
    if let Some(file) = &report.run.report {
        page.quote("report", &style::safe(&file.display().to_string()));
    }
    if let Some(directory) = &report.run.directory {
        page.quote("files", &style::safe(&directory.display().to_string()));
    }
}

/// A figure for people: durations with their unit, other numbers to three digits.
pub fn shown(figure: Figure) -> String {
    match figure {
        Figure::Duration(nanos) => short_duration(Duration::from_nanos(nanos)),
        Figure::Count(count) => grouped(count),
        Figure::Number(number) => three_digits(number),
    }
}

#[cfg(test)]
mod tests;
