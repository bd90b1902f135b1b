//! Helpers that create errors and warnings for a position in a schedule.
//! [`ScheduleSpec`](crate::ScheduleSpec) later attaches the file, if there is one.

use std::time::Duration;

use swelkie_protocol::diagnostic::{Diagnostic, Span};
use swelkie_protocol::units::HumanDuration;

use crate::format::Spanned;

pub(crate) fn error_at(span: Span, message: impl Into<String>) -> Diagnostic {
    Diagnostic::error(message).with_span(span)
}

pub(crate) fn warning_at(span: Span, message: impl Into<String>) -> Diagnostic {
    Diagnostic::warning(message).with_span(span)
}

/// Returns the `value` of `key`, or an error if it is zero.
pub(crate) fn require_positive(
    value: &Spanned<HumanDuration>,
    key: &str,
) -> Result<Duration, Diagnostic> {
    let duration = value.get_ref().0;
    if duration.is_zero() {
        return Err(error_at(value.span(), format!("`{key}` is zero"))
            .with_label("expected a positive duration"));
    }
    Ok(duration)
}
