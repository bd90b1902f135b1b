//! Quotes the stderr of a process in the text of an anomaly.

use std::fmt::Write as _;

use swelkie_protocol::text::log_line;

/// Appends `heading` and the escaped and indented lines of `output`, unless `output` is empty.
pub(crate) fn append(text: &mut String, heading: &str, output: &str) {
    if output.is_empty() {
        return;
    }
    text.push_str(heading);
    for line in output.lines() {
        let _ = write!(text, "\n  {}", log_line(line, usize::MAX));
    }
}

/// Appends the end of a process's stderr, if there is any, to the sentence `text`.
pub(crate) fn append_tail(text: &mut String, tail: &str) {
    append(text, ". Its stderr ends with:", tail.trim());
}
