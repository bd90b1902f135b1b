//! The GitHub job summary: a table of runs, followed by the details of each failure.
//!
//! The summary is Markdown with embedded HTML. Node output appears only in `<pre>` elements and in
//! inline text, with all Markdown and HTML metacharacters escaped.

use std::fmt::Write as _;
use std::mem;
use std::time::Duration;

use swelkie_checkers::stats;
use swelkie_protocol::text::printable;
use swelkie_protocol::units::short_duration;
use swelkie_store::MESSAGES_PER_OPERATION;

use super::{Case, CaseOutcome, Expected, Results, Status, truncate_bytes, truncate_chars};
use crate::summary::{Overview, safe, summary};

/// Maximum size of a step summary in bytes. GitHub discards a larger summary entirely.
pub const SUMMARY_LIMIT: usize = 1 << 20;
/// Maximum number of table rows. If there are more runs, those that did not pass come first.
const MAX_ROWS: usize = 200;
/// Maximum size of the details of one run.
const MAX_DETAILS_BYTES: usize = 32 << 10;
/// Maximum length of a headline in the table, and in the title of a run's details.
const MAX_ROW_HEADLINE_CHARS: usize = 160;
const MAX_TITLE_HEADLINE_CHARS: usize = 300;
/// Space reserved for the closing note that says what was omitted.
const FOOTER_BYTES: usize = 200;

/// Renders the job summary in at most `limit` bytes. Returns an empty string if even the table
/// header does not fit. The `overview` comes before the runs.
#[must_use]
pub fn job_summary(results: &Results, overview: &Overview, limit: usize) -> String {
    let mut out = BoundedText {
        text: heading(results, overview, limit),
        limit,
        omitted: 0,
    };
    if !out.has_room_for(0) {
        return String::new();
    }

    // If rows must be omitted, the passing runs are omitted first, and then the skipped ones.
    let mut cases: Vec<&Case> = results.cases.iter().collect();
    if cases.len() > MAX_ROWS {
        cases.sort_by_key(|case| {
            (
                case.status() == Status::Passed,
                case.status() == Status::Skipped,
            )
        });
    }

    write_rows(&mut out, &cases);
    write_warnings(&mut out, results);
    write_failure_details(&mut out, &cases);
    out.text
}

fn write_rows(out: &mut BoundedText, cases: &[&Case]) {
    for case in cases.iter().take(MAX_ROWS) {
        out.push(&row(case));
    }
    out.push_note("\n");

    let omitted = out.take_omitted() + cases.len().saturating_sub(MAX_ROWS);
    if omitted > 0 {
        out.push_note(&format!("… and {omitted} more runs.\n\n"));
    }
}

fn write_warnings(out: &mut BoundedText, results: &Results) {
    for (test, warning) in results.warnings() {
        let test = escape_inline(test);
        let warning = escape_inline(&warning);
        out.push(&format!("⚠️ **warning** {test}: {warning}\n\n"));
    }

    let omitted = out.take_omitted();
    if omitted > 0 {
        out.push_note(&format!("… and {omitted} more warnings.\n\n"));
    }
}

fn write_failure_details(out: &mut BoundedText, cases: &[&Case]) {
    for case in cases.iter().filter(|case| case.status().is_failure()) {
        out.push(&details(case));
    }

    let omitted = out.take_omitted();
    if omitted > 0 {
        out.push_note(&format!(
            "The details of {omitted} more runs did not fit; see `junit.xml`.\n"
        ));
    }
}

/// A string buffer with a size limit, which counts the items that it omits.
struct BoundedText {
    text: String,
    limit: usize,
    omitted: usize,
}

impl BoundedText {
    fn has_room_for(&self, bytes: usize) -> bool {
        self.text.len() + bytes + FOOTER_BYTES <= self.limit
    }

    /// Appends `item` if it fits.
    fn push(&mut self, item: &str) {
        if self.has_room_for(item.len()) {
            self.text.push_str(item);
        } else {
            self.omitted += 1;
        }
    }

    /// Appends a short `note` without a size check, because [`FOOTER_BYTES`] are reserved for notes.
    fn push_note(&mut self, note: &str) {
        self.text.push_str(note);
    }

    /// Returns the number of items that did not fit since the last call.
    fn take_omitted(&mut self) -> usize {
        mem::take(&mut self.omitted)
    }
}

/// Renders `overview` in at most `limit` bytes.
fn format_overview(overview: &Overview, limit: usize) -> String {
    let mut out = BoundedText {
        text: String::new(),
        limit,
        omitted: 0,
    };
    for sentence in &overview.sentences {
        out.push(&format!("{}\n\n", escape_inline(sentence)));
    }

    for (index, row) in overview.rows.iter().enumerate() {
        let cells: Vec<String> = row.iter().map(|cell| escape_inline(cell)).collect();
        let mut text = format!("| {} |\n", cells.join(" | "));
        if index == 0 {
            let numbers = row.len().saturating_sub(overview.text_columns);
            let rule = "|---".repeat(overview.text_columns) + &"|--:".repeat(numbers);
            let _ = writeln!(text, "{rule}|");
        }
        out.push(&text);
    }
    for note in &overview.notes {
        out.push(&format!("\n*{}*\n", escape_inline(note)));
    }

    let omitted = out.take_omitted();
    if omitted > 0 {
        out.push_note(&format!("\n… and {omitted} more lines.\n"));
    }
    if !out.text.is_empty() {
        out.push_note("\n");
    }
    out.text
}

/// Returns the title, the number of runs with each status, the overview, and the header of the table
/// of runs. The overview gets at most half of the `limit` in bytes.
fn heading(results: &Results, overview: &Overview, limit: usize) -> String {
    let (unfinished, runs): (Vec<&Case>, Vec<&Case>) = results
        .cases
        .iter()
        .partition(|case| matches!(case.outcome, CaseOutcome::Unfinished(_)));
    let caveat = if unfinished.is_empty() {
        ""
    } else {
        "⚠️ **Did not finish:** "
    };

    // A run that is expected to fail passes by being invalid.
    let (passed, failed) = if runs.iter().all(|run| run.expected == Expected::Valid) {
        ("valid", "invalid")
    } else {
        ("as expected", "not as expected")
    };
    let kinds = [
        (Status::Passed, passed),
        (Status::Failed, failed),
        (Status::Error, "without a verdict"),
        (Status::Skipped, "skipped"),
    ];
    let mut counts = Vec::new();
    for (status, label) in kinds {
        let count = runs
            .iter()
            .filter(|run| run.status() == status)
            .map(|run| match run.outcome {
                CaseOutcome::Skipped { unlisted, .. } => 1 + unlisted,
                _ => 1,
            })
            .fold(0, u64::saturating_add);
        if count > 0 {
            counts.push(format!("{count} {label}"));
        }
    }
    let tally = if counts.is_empty() {
        "no runs".to_owned()
    } else {
        counts.join(", ")
    };

    let overview = format_overview(overview, limit / 2);
    format!(
        "### Swelkie: {}\n\n{caveat}{tally}\n\n{overview}\
         | | test | run | verdict | operations | messages per operation | time |\n\
         |---|---|---|---|--:|--:|--:|\n",
        escape_inline(&results.name)
    )
}

/// Returns the table row of `case`. A cell is empty if the case lacks its metric.
fn row(case: &Case) -> String {
    let mark = match case.status() {
        Status::Passed => "✅",
        Status::Failed => "❌",
        Status::Error => "⚠️",
        Status::Skipped => "⏭️",
    };
    let class = escape_inline(&case.class);
    let name = escape_inline(&case.name);
    let verdict = if case.status() == Status::Passed {
        case.verdict().to_owned()
    } else {
        let headline = truncate_chars(case.headline(), MAX_ROW_HEADLINE_CHARS);
        format!("**{}** {}", case.verdict(), escape_inline(&headline))
    };

    let timeouts = metric(case, stats::FOLLOW_UP_TIMEOUTS).unwrap_or_default();
    let caveat = stats::follow_up_caveat(timeouts as u64);
    let operations = match (metric(case, "ops.ok"), metric(case, "ops.count")) {
        (Some(ok), Some(count)) => format!("{ok:.0} of {count:.0} ok{caveat}"),
        _ => String::new(),
    };
    let is_lower_bound = case.report().is_some_and(|report| report.still_sending);
    let messages = match metric(case, MESSAGES_PER_OPERATION) {
        Some(per_operation) if is_lower_bound => format!("at least {per_operation:.1}"),
        Some(per_operation) => format!("{per_operation:.1}"),
        None => String::new(),
    };
    let time = match case.status() {
        Status::Skipped => String::new(),
        _ => short_duration(Duration::from_millis(case.duration.as_millis() as u64)),
    };

    format!("| {mark} | {class} | {name} | {verdict} | {operations} | {messages} | {time} |\n")
}

fn metric(case: &Case, name: &str) -> Option<f64> {
    Some(case.report()?.metrics.get(name)?.as_f64())
}

fn details(case: &Case) -> String {
    let text = match case.report() {
        Some(report) => summary(report, false),
        None => case.headline().to_owned(),
    };
    let kept = truncate_bytes(&text, MAX_DETAILS_BYTES);
    let ellipsis = if kept.len() < text.len() { "\n…" } else { "" };

    let headline = truncate_chars(case.headline(), MAX_TITLE_HEADLINE_CHARS);
    let title = format!("{} · {}: {headline}", case.class, case.name);
    format!(
        "<details><summary>{}</summary>\n\n<pre>{}{ellipsis}</pre>\n</details>\n\n",
        escape_inline(&title),
        escape_html(kept)
    )
}

/// Escapes `text` for use within one line of Markdown, including in a table cell.
fn escape_inline(text: &str) -> String {
    escape_with(&safe(text), |c| c.is_ascii_punctuation())
}

/// Escapes `text` for use in a `<pre>` element.
fn escape_html(text: &str) -> String {
    escape_with(&printable(text), |c| {
        matches!(c, '<' | '>' | '&' | '"' | '\'')
    })
}

/// Replaces special characters with numeric character references, which both Markdown and HTML
/// treat as plain text.
fn escape_with(text: &str, is_special: impl Fn(char) -> bool) -> String {
    let mut out = String::new();
    for c in text.chars() {
        if is_special(c) {
            let _ = write!(out, "&#{};", u32::from(c));
        } else {
            out.push(c);
        }
    }
    out
}
