//! GitHub Actions [workflow commands][1], which annotate a job and group lines of its log.
//!
//! The runner treats a line as a command if it starts with `::` or contains `##[`. Node output
//! cannot inject a command: [`printable`] escapes both markers, and this module percent-encodes
//! a command's data and properties as the runner expects.
//!
//! [1]: https://docs.github.com/actions/reference/workflow-commands-for-github-actions

use std::fmt::Write as _;

use swelkie_protocol::text::printable;

use super::{Case, Results, missing_newline, truncate_chars};

/// Number of error annotations that GitHub displays per step.
const MAX_ERRORS: usize = 10;
/// Maximum number of causes in one annotation.
const MAX_CAUSES: usize = 3;
/// Maximum length of an annotation. Annotations appear in a list, and the log has the full text.
const MAX_ANNOTATION_CHARS: usize = 4000;

/// Returns an `::error` command for each case that is a failure or an error, then a `::warning` for
/// each distinct warning. If there are more than [`MAX_ERRORS`] errors, the last one counts the
/// rest.
pub(super) fn annotations(results: &Results) -> String {
    let failures: Vec<&Case> = results
        .cases
        .iter()
        .filter(|case| case.status().is_failure())
        .collect();
    // If the failures do not all fit, the last annotation is reserved for the count of the rest.
    let annotated = if failures.len() > MAX_ERRORS {
        MAX_ERRORS - 1
    } else {
        failures.len()
    };

    let mut out = String::new();
    for case in &failures[..annotated] {
        write_annotation(&mut out, case);
    }
    if annotated < failures.len() {
        let rest = failures.len() - annotated;
        let title = escape_property(&format!("{}: {rest} more runs are not valid", results.name));
        let text = escape_data("See the job summary and junit.xml for all runs.");
        let _ = writeln!(out, "::error title={title}::{text}");
    }

    for (test, warning) in results.warnings() {
        let title = escape_property(test);
        let text = escape_data(&truncate_chars(&warning, MAX_ANNOTATION_CHARS));
        let _ = writeln!(out, "::warning title={title}::{text}");
    }
    out
}

/// Appends the `::error` command for one case, such as
/// `::error title=broadcast.my_node_py · kill · seed 7,file=my_node.py::INVALID: lost…`.
fn write_annotation(out: &mut String, case: &Case) {
    let title = format!("{} · {}", case.class, case.name);
    let _ = write!(out, "::error title={}", escape_property(&title));
    if let Some(file) = case.file() {
        let _ = write!(out, ",file={}", escape_property(&file));
    }

    let mut text = format!("{}: {}", case.verdict(), case.headline());
    if let Some(report) = case.report() {
        for cause in report.causes.iter().take(MAX_CAUSES) {
            let description = cause.description(&report.anomalies);
            let _ = write!(text, "\n{}: {description}", cause.label(&report.anomalies));
        }
        if !report.run.command.is_empty() {
            let _ = write!(text, "\nreproduce: {}", report.run.command);
        }
    }

    let data = escape_data(&truncate_chars(&text, MAX_ANNOTATION_CHARS));
    let _ = writeln!(out, "::{data}");
}

/// Wraps `text` in a collapsed group with the given title.
pub(super) fn group(title: &str, text: &str) -> String {
    let title = escape_data(&printable(title));
    let newline = missing_newline(text);
    format!("::group::{title}\n{text}{newline}::endgroup::\n")
}

/// Escapes the data of a command, which is the part after the second `::`.
fn escape_data(text: &str) -> String {
    let text = printable(text).replace('%', "%25");
    text.replace('\r', "%0D").replace('\n', "%0A")
}

/// Escapes the value of a command property.
fn escape_property(text: &str) -> String {
    escape_data(text).replace(':', "%3A").replace(',', "%2C")
}
