//! Errors and warnings about the files that users write: schedules, suites and experiments.
//!
//! [`Source::parse_toml`] deserializes a file and reports syntax errors, type errors and unknown
//! keys. For checks that come after deserialization, wrap the field in [`Spanned`] and pass its
//! span to [`Source::error`].
//!
//! ```
//! use swelkie_protocol::diagnostic::{Source, Spanned};
//!
//! #[derive(serde::Deserialize)]
//! #[serde(deny_unknown_fields)]
//! struct Config {
//!     trials: Spanned<u32>,
//! }
//!
//! let source = Source::new("lab.toml", "trials = 0");
//! let config: Config = source.parse_toml()?;
//! let error = source.error(config.trials.span(), "`trials` must be positive");
//! assert_eq!(
//!     error.to_string(),
//!     "`trials` must be positive
//!  --> lab.toml:1:10
//!   |
//! 1 | trials = 0
//!   |          ^"
//! );
//! # Ok::<(), swelkie_protocol::diagnostic::Diagnostic>(())
//! ```
//!
//! serde buffers the input of `#[serde(flatten)]` fields and of untagged and internally tagged
//! enums. Buffering discards spans, so [`Spanned`] cannot be used inside of them.

#[cfg(test)]
mod tests;

use std::fmt;
use std::ops::Range;
use std::sync::Arc;

use annotate_snippets::{AnnotationKind, Group, Level, Origin, Renderer, Snippet};
use serde::Deserialize;
pub use toml::Spanned;
use toml::de::{DeTable, DeValue};

use crate::text::{closest, printable};

/// The maximum nesting of tables and arrays. The parser limits dotted keys and inline tables
/// separately, but together they can still be deep enough to overflow a thread's stack.
const MAX_DEPTH: usize = 64;

/// A range of bytes in a [`Source`].
pub type Span = Range<usize>;

/// The name and the contents of a file. Cloning is cheap.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Source {
    name: Arc<str>,
    text: Arc<str>,
}

impl Source {
    /// Creates a source. `name` appears in diagnostics, and is usually the path that the user gave.
    #[must_use]
    pub fn new(name: &str, text: &str) -> Source {
        Source {
            name: name.into(),
            text: text.into(),
        }
    }

    /// Returns the name of the file.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns the contents of the file.
    #[must_use]
    pub fn text(&self) -> &str {
        &self.text
    }

    /// Creates an error that points at `span` in this file.
    pub fn error(&self, span: Span, message: impl Into<String>) -> Diagnostic {
        Diagnostic::error(message).with_span(span).with_source(self)
    }

    /// Creates a warning that points at `span` in this file.
    pub fn warning(&self, span: Span, message: impl Into<String>) -> Diagnostic {
        Diagnostic::warning(message)
            .with_span(span)
            .with_source(self)
    }

    /// Deserializes the file as TOML.
    ///
    /// # Errors
    /// Returns the first error, with its location in the source.
    pub fn parse_toml<'de, T: Deserialize<'de>>(&'de self) -> Result<T, Diagnostic> {
        let root = DeTable::parse(&self.text).map_err(|error| self.syntax_error(&error))?;
        if let Some(span) = root
            .get_ref()
            .values()
            .find_map(|value| find_too_deep(value, 1))
        {
            let message = format!("tables and arrays are nested more than {MAX_DEPTH} deep");
            return Err(self.error(span, message));
        }
        T::deserialize(toml::Deserializer::from(root)).map_err(|error| self.toml_error(&error))
    }

    /// Converts an error from parsing this file into a diagnostic.
    ///
    /// Text that is copied from a web page or a word processor has characters that only look like
    /// TOML's. If the line has one of them up to the error, the help names it.
    fn syntax_error(&self, error: &toml::de::Error) -> Diagnostic {
        let diagnostic = self.toml_error(error);
        let end = error.span().map(|span| span.end);
        let Some((before, after)) = end.and_then(|end| self.text.split_at_checked(end)) else {
            return diagnostic;
        };

        // Include the next character, because an empty span points at what follows it.
        let mut line = before.rsplit('\n').next().unwrap_or_default().to_owned();
        line.extend(after.chars().next());
        if line.contains(['“', '”', '„', '‘', '’']) {
            diagnostic.with_help(r#"replace the curly quotes with straight ones: "…""#)
        } else if line.contains(['\u{a0}', '\u{202f}']) {
            diagnostic.with_help("replace the non-breaking spaces with ordinary ones")
        } else {
            diagnostic
        }
    }

    /// Converts an error from deserializing this file, or a part of it, into a diagnostic.
    ///
    /// An unknown key or variant gets the closest known name as a suggestion. A custom message of
    /// the form `problem; expected …; did you mean …?` is split into message, label and help.
    pub(crate) fn toml_error(&self, error: &toml::de::Error) -> Diagnostic {
        let (statement, suggestion) = split_clause(error.message(), "did you mean ");
        let (problem, expected) = split_clause(statement, "expected ");

        let help = suggestion
            .map(str::to_owned)
            .or_else(|| suggest_name(problem, expected?))
            .or_else(|| suggest_syntax(error.message(), self.text.get(error.span()?)?));

        Diagnostic {
            span: error.span(),
            label: expected.map(|expected| use_toml_terms(expected).into()),
            help: help.map(Into::into),
            ..Diagnostic::error(use_toml_terms(problem)).with_source(self)
        }
    }
}

/// Returns the location of a value inside `value` that is more than [`MAX_DEPTH`] levels below the
/// root. `value` itself is `depth` levels below it.
fn find_too_deep(value: &Spanned<DeValue>, depth: usize) -> Option<Span> {
    if depth > MAX_DEPTH {
        return Some(value.span());
    }
    let search = |inner| find_too_deep(inner, depth + 1);
    match value.get_ref() {
        DeValue::Table(table) => table.values().find_map(search),
        DeValue::Array(array) => array.iter().find_map(search),
        _ => None,
    }
}

/// Replaces the terms of serde's data model at the start of `message` with those of TOML.
fn use_toml_terms(message: &str) -> String {
    const TERMS: [(&str, &str); 6] = [
        ("unknown field", "unknown key"),
        ("missing field", "missing key"),
        ("invalid type: map", "invalid type: table"),
        ("invalid type: sequence", "invalid type: array"),
        ("expected a map", "expected a table"),
        ("expected a sequence", "expected an array"),
    ];

    for (serde_term, toml_term) in TERMS {
        if let Some(rest) = message.strip_prefix(serde_term) {
            return format!("{toml_term}{rest}");
        }
    }
    message.to_owned()
}

/// Suggests a fix for an unquoted string (`at = 5s`), or for `[name]` in place of `[[name]]`.
fn suggest_syntax(message: &str, text: &str) -> Option<String> {
    if message.contains("must be quoted") && !text.is_empty() {
        Some(format!("add quotes: \"{text}\""))
    } else if message.ends_with("map, expected a sequence") && text.starts_with('[') {
        Some(format!("use double brackets: [{text}]"))
    } else {
        None
    }
}

/// Splits off the last clause of `message` that starts with `prefix`, if there is one.
fn split_clause<'a>(message: &'a str, prefix: &str) -> (&'a str, Option<&'a str>) {
    for (start, _) in message.rmatch_indices(prefix) {
        let (before, clause) = message.split_at(start);
        for separator in [", ", "; ", ": "] {
            if let Some(rest) = before.strip_suffix(separator) {
                return (rest, Some(clause));
            }
        }
    }
    (message, None)
}

/// Suggests the expected name that is closest to an unknown key or variant.
///
/// serde exposes these names only through its message, in which they are enclosed in backticks.
fn suggest_name(message: &str, expected: &str) -> Option<String> {
    let unknown = message.strip_prefix("unknown ")?.split('`').nth(1)?;
    let known = expected.split('`').skip(1).step_by(2);
    did_you_mean(unknown, known)
}

/// Returns a help text that suggests the candidate closest to `name`, if any is close enough.
#[must_use]
pub fn did_you_mean<'a>(
    name: &str,
    candidates: impl IntoIterator<Item = &'a str>,
) -> Option<String> {
    closest(name, candidates).map(|candidate| format!("did you mean `{candidate}`?"))
}

/// The severity of a [`Diagnostic`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Severity {
    /// The input is rejected.
    Error,
    /// The input is accepted, but is probably not what the user intended.
    Warning,
}

/// An error or a warning, optionally located in a file.
///
/// `Display` renders it in the style of rustc, but without the leading `error:` or `warning:`,
/// which the caller adds. Characters that a terminal or a CI log would interpret are escaped.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[must_use]
pub struct Diagnostic {
    severity: Severity,
    message: Box<str>,
    file: Option<Source>,
    span: Option<Span>,
    label: Option<Box<str>>,
    help: Option<Box<str>>,
}

impl Diagnostic {
    /// Creates an error without a location.
    #[doc(hidden)]
    pub fn error(message: impl Into<String>) -> Diagnostic {
        Diagnostic {
            severity: Severity::Error,
            message: message.into().into(),
            file: None,
            span: None,
            label: None,
            help: None,
        }
    }

    /// Creates a warning without a location.
    #[doc(hidden)]
    pub fn warning(message: impl Into<String>) -> Diagnostic {
        Diagnostic {
            severity: Severity::Warning,
            ..Diagnostic::error(message)
        }
    }

    /// Sets the file that the diagnostic is about.
    #[doc(hidden)]
    pub fn with_source(mut self, source: &Source) -> Diagnostic {
        self.file = Some(source.clone());
        self
    }

    /// Sets the text to underline. The span is shown only if a source is set as well.
    #[doc(hidden)]
    pub fn with_span(mut self, span: impl Into<Option<Span>>) -> Diagnostic {
        self.span = span.into();
        self
    }

    /// Sets the text next to the underline, which usually says what was expected.
    #[doc(hidden)]
    pub fn with_label(mut self, label: impl Into<String>) -> Diagnostic {
        self.label = Some(label.into().into());
        self
    }

    /// Sets the `help:` line.
    #[doc(hidden)]
    pub fn with_help(mut self, help: impl Into<String>) -> Diagnostic {
        self.help = Some(help.into().into());
        self
    }

    /// Sets the `help:` line if there is a suggestion, such as one from [`did_you_mean`].
    #[doc(hidden)]
    pub fn with_suggestion(self, suggestion: Option<String>) -> Diagnostic {
        match suggestion {
            Some(help) => self.with_help(help),
            None => self,
        }
    }

    /// Returns the severity.
    #[must_use]
    #[doc(hidden)]
    pub fn severity(&self) -> Severity {
        self.severity
    }

    /// Returns the message, unescaped and without the location.
    #[must_use]
    pub fn message(&self) -> &str {
        &self.message
    }

    /// Returns the span of the underlined text.
    #[must_use]
    #[doc(hidden)]
    pub fn span(&self) -> Option<Span> {
        self.span.clone()
    }

    /// Returns the text next to the underline, unescaped.
    #[must_use]
    #[doc(hidden)]
    pub fn label(&self) -> Option<&str> {
        self.label.as_deref()
    }

    /// Returns the text of the `help:` line, unescaped.
    #[must_use]
    pub fn help(&self) -> Option<&str> {
        self.help.as_deref()
    }

    /// Renders the diagnostic as `file:line:column: message; label; help`, without the severity.
    #[must_use]
    pub fn to_line(&self) -> String {
        let parts = [Some(self.message()), self.label(), self.help()];
        let text = parts.into_iter().flatten().collect::<Vec<_>>().join("; ");
        match self.location() {
            Some(location) => escape(&format!("{location}: {text}")),
            None => escape(&text),
        }
    }

    /// Formats the start of the span as `file:line:column`. Both numbers count from 1.
    fn location(&self) -> Option<String> {
        let file = self.file.as_ref()?;
        let before = file.text.get(..self.span()?.start)?;
        let line = before.split('\n').count();
        let column = before.chars().rev().take_while(|&c| c != '\n').count() + 1;
        Some(format!("{}:{line}:{column}", file.name))
    }

    /// Adds the location and the label to `group`.
    fn with_context<'a>(&'a self, mut group: Group<'a>) -> Group<'a> {
        let label = self.label().map(escape);

        if let (Some(file), Some(span)) = (&self.file, self.span())
            && file.text.get(span.clone()).is_some()
        {
            let annotation = AnnotationKind::Primary.span(span).label(label);
            let snippet = Snippet::source(file.text()).path(escape(file.name()));
            return group.element(snippet.annotation(annotation));
        }

        // There is nothing to underline, so the label becomes a note.
        if let Some(file) = &self.file {
            group = group.element(Origin::path(escape(file.name())));
        }
        if let Some(label) = label {
            group = group.element(Level::NOTE.message(label));
        }
        group
    }
}

/// Like any error, a diagnostic is displayed without an `error:` prefix, which the caller adds.
impl fmt::Display for Diagnostic {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        let level = match self.severity {
            Severity::Error => Level::ERROR,
            Severity::Warning => Level::WARNING,
        };
        let title = Group::with_title(level.no_name().primary_title(escape(&self.message)));
        let mut group = self.with_context(title);
        if let Some(help) = self.help() {
            group = group.element(Level::HELP.message(escape(help)));
        }

        // Escape the rendered text again. The renderer replaces ASCII control characters in source
        // lines, but neither C1 control characters nor the markers that CI systems interpret as
        // commands.
        let rendered = Renderer::plain().render(&[group]);
        f.write_str(&printable(&rendered))
    }
}

/// Escapes text that may quote user input, and keeps it on one line.
fn escape(text: &str) -> String {
    printable(text).replace('\n', "\\n")
}
