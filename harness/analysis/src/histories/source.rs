//! Splits the text of a history into events, and tracks line numbers.

use swelkie_protocol::text::{excerpt, short};

use super::edn;
use super::error::Error;
use super::event::Event;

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

        // U+FEFF is the byte order mark.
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

    /// Returns the text of the current event.
    pub(super) fn event_text(&self) -> &'a str {
        &self.text[self.start..self.text.len() - self.rest.len()]
    }

    /// Returns an error about the current event.
    pub(super) fn error(&self, message: impl Into<String>) -> Error {
        Error::Malformed {
            line: self.line(),
            message: message.into(),
        }
    }

    /// Returns the next event, or `None` at the end of the history.
    pub(super) fn next_event(&mut self) -> Result<Option<Event<'_>>, Error> {
        let Some(first) = self.peek()? else {
            return match self.closing {
                Some(closing) => {
                    Err(self.error(format!("the history ends without its closing `{closing}`")))
                }
                None => Ok(None),
            };
        };

        self.start = self.text.len() - self.rest.len();
        match first {
            _ if Some(first) == self.closing => self.expect_end().map(|()| None),
            // A quoted first key means JSON, because the keys of EDN events are keywords.
            '{' if self.rest[1..].trim_ascii_start().starts_with('"') => {
                self.json_event().map(Some)
            }
            // A Clojure record starts with a tag.
            '{' | '#' => self.edn_event().map(Some),
            _ => {
                let found = short(self.rest.lines().next().unwrap_or_default());
                Err(self.error(format!(
                    "expected an event such as {EXAMPLE}, found `{found}`"
                )))
            }
        }
    }

    /// Skips whitespace, comments and discarded EDN forms, and returns the next character.
    fn peek(&mut self) -> Result<Option<char>, Error> {
        let mut parser = edn::Parser { rest: self.rest };
        let next = parser
            .peek(0)
            .map_err(|error| self.error(error.to_string()))?;
        self.rest = parser.rest;
        Ok(next)
    }

    /// Checks that nothing follows the closing bracket, which is the next character.
    fn expect_end(&mut self) -> Result<(), Error> {
        let trailing = edn::skip_blanks(&self.rest[1..]);
        if trailing.is_empty() {
            return Ok(());
        }
        self.start = self.text.len() - trailing.len();
        Err(self.error("expected nothing after the list of events"))
    }

    fn json_event(&mut self) -> Result<Event<'a>, Error> {
        let (event, length) = Event::parse(self.rest).map_err(|error| self.json_error(&error))?;
        self.rest = &self.rest[length..];
        Ok(event)
    }

    fn edn_event(&mut self) -> Result<Event<'_>, Error> {
        let mut parser = edn::Parser { rest: self.rest };
        self.converted.clear();
        if let Err(error) = parser.form(&mut self.converted, 0) {
            return Err(self.error(error.to_string()));
        }
        self.rest = parser.rest;

        let (event, _) = Event::parse(&self.converted).map_err(|error| self.json_error(&error))?;
        Ok(event)
    }

    fn json_error(&self, error: &serde_json::Error) -> Error {
        // Remove the position from the parser's message. It is relative to the event, and not to
        // the file.
        let text = error.to_string();
        let reason = text
            .rsplit_once(" at line ")
            .map_or(&*text, |(reason, _)| reason);
        self.error(format!(
            "cannot parse the event that starts here: {}",
            excerpt(reason, 120)
        ))
    }
}

fn line_at(bytes: &[u8], offset: usize) -> usize {
    bytes[..offset].split(|&byte| byte == b'\n').count()
}
