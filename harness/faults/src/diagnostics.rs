//! Diagnostics with a span but without a file. [`ScheduleSpec`](crate::ScheduleSpec) attaches the
//! file, if there is one.

use swelkie_protocol::diagnostic::{Diagnostic, Span};

pub(crate) fn error_at(span: Span, message: impl Into<String>) -> Diagnostic {
    Diagnostic::error(message).with_span(span)
}

pub(crate) fn warning_at(span: Span, message: impl Into<String>) -> Diagnostic {
    Diagnostic::warning(message).with_span(span)
}
