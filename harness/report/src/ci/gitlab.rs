//! [Collapsible sections][1] in a GitLab job log.
//!
//! [1]: https://docs.gitlab.com/ci/jobs/job_logs/#custom-collapsible-sections

use super::{LogSection, missing_newline};
use crate::summary::safe;

/// Wraps `text` in a section. GitLab allows only letters, digits, `_`, `.` and `-` in a section
/// name, so other characters are replaced by `_`.
pub(super) fn section(section: &LogSection, text: &str) -> String {
    let name = section.id.replace(|c| !is_allowed_in_name(c), "_");
    let title = safe(section.title);
    let options = if section.expanded {
        ""
    } else {
        "[collapsed=true]"
    };
    let (start, end) = section.span;
    let newline = missing_newline(text);

    // The carriage return and "erase line" sequence hide each marker from other terminals.
    format!(
        "\x1b[0Ksection_start:{start}:{name}{options}\r\x1b[0K{title}\n\
         {text}{newline}\x1b[0Ksection_end:{end}:{name}\r\x1b[0K\n"
    )
}

fn is_allowed_in_name(c: char) -> bool {
    c.is_ascii_alphanumeric() || matches!(c, '_' | '.' | '-')
}
