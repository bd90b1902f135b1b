//! The GitHub job summary: a table of runs, followed by the details of each failure.
//!
//! The summary is Markdown with embedded HTML. Node output appears only in `<pre>` elements and in
//! inline text, with all Markdown and HTML metacharacters escaped.

use std::fmt::Write as _;
use std::mem;
use std::time::Duration;

use swelkie_checkers::Metrics;
use swelkie_protocol::text::printable;
use swelkie_protocol::units::short_duration;

use super::{Case, Results, Status, truncate_bytes, truncate_chars};
use crate::summary::summary;

/// Maximum size of a step summary in bytes. GitHub discards a larger summary entirely.
pub const SUMMARY_LIMIT: usize = 1 << 20;
/// Maximum number of table rows. If there are more runs, those that did not pass come first.
const MAX_ROWS: usize = 200;
/// Maximum size of the details of one run.
const MAX_DETAILS_BYTES: usize = 32 << 10;
/// Space reserved for the closing note that says what was omitted.
const FOOTER_BYTES: usize = 200;

/// Renders the job summary in at most `limit` bytes. Returns an empty string if even the table
/// header does not fit.
#[must_use]
pub fn job_summary(results: &Results, limit: usize) -> String {
    let mut out = heading(results);
    if out.len() + FOOTER_BYTES > limit {
        return String::new();
    }
    let mut cases: Vec<&Case> = results.cases.iter().collect();
    if cases.len() > MAX_ROWS {
        cases.sort_by_key(|case| case.status() == Status::Passed);
    }
    let mut buffer = BoundedText {
        out: &mut out,
        limit,
        omitted: 0,
    };
    for (index, case) in cases.iter().enumerate() {
        buffer.push(index < MAX_ROWS, &row(case));
    }
    let omitted = mem::take(&mut buffer.omitted);
    buffer.out.push('\n');
    if omitted > 0 {
        let _ = writeln!(buffer.out, "… and {omitted} more runs.\n");
    }
    for (test, warning) in results.warnings() {
        let (test, warning) = (escape_inline(test), escape_inline(&warning));
        buffer.push(true, &format!("⚠️ **warning** {test}: {warning}\n\n"));
    }
    let omitted = mem::take(&mut buffer.omitted);
    if omitted > 0 {
        let _ = writeln!(buffer.out, "… and {omitted} more warnings.\n");
    }
    for case in cases {
        if matches!(case.status(), Status::Failed | Status::Error) {
            buffer.push(true, &details(case));
        }
    }
    let omitted = buffer.omitted;
    if omitted > 0 {
        let _ = writeln!(
            buffer.out,
            "The details of {omitted} more runs did not fit; see `junit.xml`."
        );
    }
    out
}

/// A string buffer with a size limit, which counts the items that it omits.
struct BoundedText<'a> {
    out: &'a mut String,
    limit: usize,
    omitted: usize,
}

impl BoundedText<'_> {
    fn push(&mut self, include: bool, text: &str) {
        if include && self.out.len() + text.len() + FOOTER_BYTES <= self.limit {
            self.out.push_str(text);
        } else {
            self.omitted += 1;
        }
    }
}

fn heading(results: &Results) -> String {
    let kinds = [
        (Status::Passed, "valid"),
        (Status::Failed, "invalid"),
        (Status::Error, "without a verdict"),
        (Status::Skipped, "skipped"),
    ];
    let counts = kinds
        .into_iter()
        .map(|(status, label)| (results.count(status), label));
    let counts: Vec<String> = counts
        .filter(|(count, _)| *count > 0)
        .map(|(count, label)| format!("{count} {label}"))
        .collect();
    let counts = if counts.is_empty() {
        "no runs".to_owned()
    } else {
        counts.join(", ")
    };
    format!(
        "### Swelkie: {}\n\n{counts}\n\n\
         | | test | faults and seed | verdict | operations | messages per operation | time |\n\
         |---|---|---|---|--:|--:|--:|\n",
        escape_inline(&results.name)
    )
}

fn row(case: &Case) -> String {
    let mark = match case.status() {
        Status::Passed => "✅",
        Status::Failed => "❌",
        Status::Error => "⚠️",
        Status::Skipped => "⏭️",
    };
    let metrics = case.report().map(|report| &report.metrics);
    let integer = |name| metric(metrics, name).map(|value| format!("{value:.0}"));
    let operations = match (integer("ops.ok"), integer("ops.count")) {
        (Some(ok), Some(count)) => format!("{ok} of {count} ok"),
        _ => String::new(),
    };
    let messages = metric(metrics, "net.until-recovery.msgs-per-op");
    let messages = messages.map_or_else(String::new, |value| format!("{value:.1}"));
    let verdict = match case.status() {
        Status::Passed => case.verdict().to_owned(),
        _ => format!(
            "**{}** {}",
            case.verdict(),
            escape_inline(&truncate_chars(case.headline(), 160))
        ),
    };
    let time = match case.status() {
        Status::Skipped => String::new(),
        _ => short_duration(Duration::from_millis(case.duration.as_millis() as u64)),
    };
    let (class, name) = (escape_inline(&case.class), escape_inline(&case.name));
    format!("| {mark} | {class} | {name} | {verdict} | {operations} | {messages} | {time} |\n")
}

fn metric(metrics: Option<&Metrics>, name: &str) -> Option<f64> {
    Some(metrics?.get(name)?.as_f64())
}

fn details(case: &Case) -> String {
    let text = match case.report() {
        Some(report) => summary(report, false),
        None => case.headline().to_owned(),
    };
    let kept = truncate_bytes(&text, MAX_DETAILS_BYTES);
    let ellipsis = if kept.len() < text.len() { "\n…" } else { "" };
    let title = format!(
        "{} · {}: {}",
        case.class,
        case.name,
        truncate_chars(case.headline(), 300)
    );
    format!(
        "<details><summary>{}</summary>\n\n<pre>{}{ellipsis}</pre>\n</details>\n\n",
        escape_inline(&title),
        escape_html(kept)
    )
}

/// Escapes `text` for use within one line of Markdown, including in a table cell.
fn escape_inline(text: &str) -> String {
    let text = printable(text).replace('\n', " ");
    escape_with(&text, |c| c.is_ascii_punctuation())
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
