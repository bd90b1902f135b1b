//! Splits the text of a history into events, and tracks line numbers.

use std::borrow::Cow;

use swelkie_protocol::text::{encoding, excerpt, short};

use super::edn;
use super::error::Error;
use super::event::Event;

const EXAMPLE: &str = r#"{"process":0,"type":"invoke","f":"read","value":null}"#;

/// Returns the text of a history file.
pub(super) fn decode(bytes: &[u8]) -> Result<Cow<'_, str>, Error> {
    encoding::decode(bytes).map_err(|error| Error::Malformed {
        line: error.line,
        message: format!(
            "invalid {}; expected uncompressed JSON or EDN that is saved as UTF-8",
            error.encoding
        ),
    })
}

/// The part of a history that holds one event.
pub(super) struct Excerpt<'a> {
    pub text: &'a str,
    /// The line on which the event starts, from 1.
    pub line: usize,
}

/// A sequence of JSON objects or EDN maps, optionally enclosed in `[…]` or `(…)`.
pub(super) struct Source<'a> {
    text: &'a str,
    rest: &'a str,
    /// The byte offset of the current event.
    start: usize,
    /// The line on which the current event starts.
    line: usize,
    /// The bracket that must end the history.
    closing: Option<char>,
    /// The current event as JSON, if it is written in EDN.
    converted: String,
}

impl<'a> Source<'a> {
    pub(super) fn new(text: &'a str) -> Source<'a> {
        let rest = edn::skip_blanks(text);
        let (closing, rest) = match rest.as_bytes() {
            [b'[', ..] => (Some(']'), &rest[1..]),
            [b'(', ..] => (Some(')'), &rest[1..]),
            _ => (None, rest),
        };
        Source {
            text,
            rest,
            start: 0,
            line: 1,
            closing,
            converted: String::new(),
        }
    }

    /// Makes the current event start at `rest`, which is the end of the text.
    fn start_at(&mut self, rest: &str) {
        let start = self.text.len() - rest.len();
        self.line += count_newlines(&self.text[self.start..start]);
        self.start = start;
    }

    /// Returns the current event, which ends where the unread text begins.
    fn excerpt(&self) -> Excerpt<'a> {
        Excerpt {
            text: &self.text[self.start..self.text.len() - self.rest.len()],
            line: self.line,
        }
    }

    /// Returns an error about the current event.
    fn error(&self, message: impl Into<String>) -> Error {
        Error::Malformed {
            line: self.line,
            message: message.into(),
        }
    }

    /// Returns the next event, or `None` at the end of the history.
    pub(super) fn next_event(&mut self) -> Result<Option<(Event<'_>, Excerpt<'a>)>, Error> {
        let Some(first) = self.peek()? else {
            return match self.closing {
                Some(closing) => {
                    Err(self.error(format!("the history ends without its closing `{closing}`")))
                }
                None => Ok(None),
            };
        };

        self.start_at(self.rest);
        match first {
            _ if Some(first) == self.closing => self.expect_end().map(|()| None),
            // A quoted first key means JSON, because the keys of EDN events are keywords.
            '{' if self.rest[1..].trim_ascii_start().starts_with('"') => {
                self.json_event().map(Some)
            }
            // A Clojure record starts with a tag.
            '{' | '#' => self.edn_event().map(Some),
            _ => Err(self.not_an_event()),
        }
    }

    /// Returns the error for unread text that does not start with an event.
    fn not_an_event(&self) -> Error {
        let line = self.rest.lines().next().unwrap_or_default();

        // A row of `history.txt` has an optional index, a process, and then the type of the event.
        let mut columns = line.split_whitespace().take(3);
        if columns.any(|column| matches!(column, ":invoke" | ":ok" | ":fail" | ":info")) {
            return self.error(
                "this looks like history.txt, a table that Jepsen and Maelstrom write for people \
                 to read\nhelp: check history.edn instead, which they write to the same directory",
            );
        }

        let found = short(line);
        self.error(format!(
            "expected an event such as {EXAMPLE}, found `{found}`"
        ))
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
        self.start_at(trailing);
        Err(self.error("expected nothing after the list of events"))
    }

    fn json_event(&mut self) -> Result<(Event<'a>, Excerpt<'a>), Error> {
        let (event, length) = Event::parse(self.rest).map_err(|error| self.json_error(&error))?;
        self.rest = &self.rest[length..];
        Ok((event, self.excerpt()))
    }

    fn edn_event(&mut self) -> Result<(Event<'_>, Excerpt<'a>), Error> {
        let mut parser = edn::Parser { rest: self.rest };
        self.converted.clear();
        if let Err(error) = parser.form(&mut self.converted, 0) {
            return Err(self.error(error.to_string()));
        }
        self.rest = parser.rest;

        let (event, _) = Event::parse(&self.converted).map_err(|error| self.json_error(&error))?;
        Ok((event, self.excerpt()))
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

fn count_newlines(text: &str) -> usize {
    text.bytes().map(|byte| usize::from(byte == b'\n')).sum()
}
