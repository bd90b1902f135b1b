//! [Collapsible sections][1] in a GitLab job log.
//!
//! [1]: https://docs.gitlab.com/ci/jobs/job_logs/#custom-collapsible-sections

use swelkie_protocol::text::printable;

use super::LogSection;

/// Wraps `text` in a section. GitLab allows only letters, digits, `_`, `.` and `-` in a section
/// name, so other characters are replaced by `_`.
pub(super) fn section(fold: &LogSection, text: &str) -> String {
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '_' | '.' | '-');
    let name = fold.id.chars();
    let name: String = name.map(|c| if is_allowed(c) { c } else { '_' }).collect();
    let title = printable(fold.title).replace('\n', " ");
    let collapsed = if fold.expanded {
        ""
    } else {
        "[collapsed=true]"
    };
    let newline = if text.is_empty() || text.ends_with('\n') {
        ""
    } else {
        "\n"
    };
    let (start, end) = fold.span;
    format!(
        "\x1b[0Ksection_start:{start}:{name}{collapsed}\r\x1b[0K{title}\n\
         {text}{newline}\x1b[0Ksection_end:{end}:{name}\r\x1b[0K\n"
    )
}
