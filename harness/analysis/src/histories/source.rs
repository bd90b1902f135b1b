//! Splits the text of a history into events, and tracks line numbers.

use swelkie_protocol::text::short;

use super::event::Event;
use super::{Error, edn};

const EXAMPLE: &str = r#"{"process":0,"type":"invoke","f":"read","value":null}"#;

/// A sequence of JSON objects or EDN maps, optionally enclosed in `[…]` or `(…)`.
pub(super) struct Source<'a> {
    text: &'a str,
    rest: &'a str,
    /// The byte offset of the current event.
    start: usize,
    /// The bracket that must end the history.
    closing: Option<char>,
    /// The current event as JSON, if it is written in EDN.
    converted: String,
}

impl<'a> Source<'a> {
    pub(super) fn new(bytes: &'a [u8]) -> Result<Source<'a>, Error> {
        let text = str::from_utf8(bytes).map_err(|error| Error::Malformed {
            line: line_at(bytes, error.valid_up_to()),
            message: "invalid UTF-8; expected uncompressed JSON or EDN".to_owned(),
        })?;
        let rest = edn::skip_blanks(text.trim_start_matches('\u{feff}'));
        let (closing, rest) = match rest.as_bytes() {
            [b'[', ..] => (Some(']'), &rest[1..]),
            [b'(', ..] => (Some(')'), &rest[1..]),
            _ => (None, rest),
        };
        Ok(Source {
            text,
            rest,
            start: 0,
            closing,
            converted: String::new(),
        })
    }

    /// Returns the line on which the current event starts.
    pub(super) fn line(&self) -> usize {
        line_at(self.text.as_bytes(), self.start)
    }

    /// Returns an error about the current event.
    pub(super) fn error(&self, message: impl Into<String>) -> Error {
        Error::Malformed {
            line: self.line(),
            message: message.into(),
        }
    }

    /// Returns the next event, or `None` at the end of the history.
    pub(crate) fn next_event(&mut self) -> Result<Option<Event<'_>>, Error> {
        let mut parser = edn::Parser { rest: self.rest };
        let first = parser
            .peek(0)
            .map_err(|error| self.error(error.to_string()))?;
        let rest = parser.rest;
        if first.is_some() {
            self.start = self.text.len() - rest.len();
        }
        match (first, self.closing) {
            (None, None) => Ok(None),
            (None, Some(closing)) => {
                Err(self.error(format!("the history ends without its closing `{closing}`")))
            }
            (first, closing) if first == closing => {
                let trailing = edn::skip_blanks(&rest[1..]);
                self.start = self.text.len() - trailing.len();
                match trailing {
                    "" => Ok(None),
                    _ => Err(self.error("expected nothing after the list of events")),
                }
            }
            (Some('{'), _) if rest[1..].trim_ascii_start().starts_with('"') => {
                let (event, length) =
                    Event::parse(rest).map_err(|error| self.json_error(&error))?;
                self.rest = &rest[length..];
                Ok(Some(event))
            }
            (Some('{' | '#'), _) => {
                self.converted.clear();
                let converted = parser.form(&mut self.converted, 0);
                converted.map_err(|error| self.error(error.to_string()))?;
                self.rest = parser.rest;
                let parsed = Event::parse(&self.converted);
                Ok(Some(parsed.map_err(|error| self.json_error(&error))?.0))
            }
            _ => {
                let found = short(rest.lines().next().unwrap_or_default());
                Err(self.error(format!(
                    "expected an event such as {EXAMPLE}, found `{found}`"
                )))
            }
        }
    }

    fn json_error(&self, error: &serde_json::Error) -> Error {
        // The parser's position is relative to the event, so it would mislead.
        let text = error.to_string();
        let reason = text
            .rsplit_once(" at line ")
            .map_or(&*text, |parts| parts.0);
        self.error(format!(
            "cannot parse the event that starts here: {}",
            swelkie_protocol::text::excerpt(reason, 120)
        ))
    }
}

fn line_at(bytes: &[u8], offset: usize) -> usize {
    bytes[..offset].split(|&byte| byte == b'\n').count()
}
