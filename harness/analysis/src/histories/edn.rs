//! Converts EDN, in which Jepsen writes histories, to JSON.
//!
//! Keywords, symbols, characters and map keys become strings. Lists become arrays, and sets
//! become sorted arrays. Tags are dropped, so a record is a map. Numbers keep every digit.

use std::fmt::Write as _;

use serde::de::IgnoredAny;
use swelkie_checkers::canonical;

/// The deepest nesting that is converted, which bounds the recursion.
const MAX_DEPTH: usize = 100;
/// The number of levels of nesting that a map key counts as. It is high because quoting a key
/// within a key doubles its backslashes, so the output grows exponentially.
const KEY_DEPTH: usize = 10;

/// An EDN syntax error.
#[derive(Debug, thiserror::Error)]
pub(super) enum Error {
    #[error("the history ends in the middle of an event")]
    Truncated,
    #[error("invalid EDN: expected a value, found `{0}`")]
    Unexpected(char),
    #[error("this event is nested too deeply")]
    TooDeep,
}

/// Skips whitespace, commas and comments.
pub(super) fn skip_blanks(mut text: &str) -> &str {
    loop {
        text = text.trim_start_matches(|c: char| c.is_whitespace() || c == ',');
        if !text.starts_with(';') {
            return text;
        }
        text = text.trim_start_matches(|c| c != '\n');
    }
}

/// A recursive-descent parser that writes JSON. Its methods take the current nesting `depth`.
pub(super) struct Parser<'a> {
    /// The text that has not been consumed.
    pub rest: &'a str,
}

impl<'a> Parser<'a> {
    /// Skips blanks and discarded forms (`#_`), and returns the next character.
    pub(super) fn peek(&mut self, depth: usize) -> Result<Option<char>, Error> {
        loop {
            self.rest = skip_blanks(self.rest);
            if !self.eat("#_") {
                return Ok(self.rest.chars().next());
            }
            self.form(&mut String::new(), depth + 1)?;
        }
    }

    /// Consumes one form and appends it to `json`.
    pub(super) fn form(&mut self, json: &mut String, depth: usize) -> Result<(), Error> {
        if depth > MAX_DEPTH {
            return Err(Error::TooDeep);
        }

        let first = self.peek(depth)?.ok_or(Error::Truncated)?;
        if self.eat("{") {
            self.map(json, depth)
        } else if self.eat("[") {
            self.list("]", json, depth)
        } else if self.eat("(") {
            self.list(")", json, depth)
        } else if self.eat("#{") {
            self.set(json, depth)
        } else if self.eat("\"") {
            self.string(json)
        } else if self.is_at_tag() {
            // JSON has no tags, so only the tagged form is kept.
            self.token();
            self.form(json, depth + 1)
        } else if matches!(first, '}' | ']' | ')') {
            Err(Error::Unexpected(first))
        } else {
            atom(self.token(), json);
            Ok(())
        }
    }

    /// Returns `true` at a tag, such as `#inst`. `##NaN` and Clojure's `#'var` are atoms instead.
    fn is_at_tag(&self) -> bool {
        let name = self.rest.strip_prefix('#');
        name.is_some_and(|name| !name.starts_with(['#', '\'']))
    }

    /// Consumes `prefix` if it is next.
    fn eat(&mut self, prefix: &str) -> bool {
        let Some(rest) = self.rest.strip_prefix(prefix) else {
            return false;
        };
        self.rest = rest;
        true
    }

    /// Consumes `bracket` if it is next.
    fn closes(&mut self, bracket: &str, depth: usize) -> Result<bool, Error> {
        self.peek(depth)?;
        Ok(self.eat(bracket))
    }

    fn list(&mut self, bracket: &str, json: &mut String, depth: usize) -> Result<(), Error> {
        json.push('[');
        while !self.closes(bracket, depth)? {
            if !json.ends_with('[') {
                json.push(',');
            }
            self.form(json, depth + 1)?;
        }
        json.push(']');
        Ok(())
    }

    fn set(&mut self, json: &mut String, depth: usize) -> Result<(), Error> {
        let mut members = Vec::new();
        while !self.closes("}", depth)? {
            let mut member = String::new();
            self.form(&mut member, depth + 1)?;
            members.push(canonical(&member).unwrap_or(member));
        }
        members.sort_unstable();
        let _ = write!(json, "[{}]", members.join(","));
        Ok(())
    }

    fn map(&mut self, json: &mut String, depth: usize) -> Result<(), Error> {
        json.push('{');
        while !self.closes("}", depth)? {
            if !json.ends_with('{') {
                json.push(',');
            }

            // The keys of a JSON object must be strings.
            let start = json.len();
            self.form(json, depth + KEY_DEPTH)?;
            if !json[start..].starts_with('"') {
                let key = json.split_off(start);
                quote(&key, json);
            }

            json.push(':');
            self.form(json, depth + 1)?;
        }
        json.push('}');
        Ok(())
    }

    /// Converts the rest of a string. EDN has JSON's escapes, but allows raw control characters.
    fn string(&mut self, json: &mut String) -> Result<(), Error> {
        json.push('"');
        let mut escaped = false;
        for (index, c) in self.rest.char_indices() {
            if c < ' ' {
                let _ = write!(json, "\\u{:04x}", u32::from(c));
            } else {
                json.push(c);
            }
            if c == '"' && !escaped {
                self.rest = &self.rest[index + 1..];
                return Ok(());
            }
            escaped = c == '\\' && !escaped;
        }
        Err(Error::Truncated)
    }

    /// Consumes the text up to the next delimiter.
    fn token(&mut self) -> &'a str {
        // A character literal may itself be a delimiter: `\(`.
        let minimum = if self.rest.starts_with('\\') { 2 } else { 1 };
        let end = self
            .rest
            .char_indices()
            .skip(minimum)
            .find(|&(_, c)| c.is_whitespace() || ",;\"{}[]()".contains(c))
            .map_or(self.rest.len(), |(index, _)| index);
        let (token, rest) = self.rest.split_at(end);
        self.rest = rest;
        token
    }
}

/// Appends a number, boolean, `nil`, keyword, symbol or character.
fn atom(token: &str, json: &mut String) {
    // JSON has neither the suffixes for arbitrary precision nor a plus sign.
    let number = token.strip_suffix(['N', 'M']).unwrap_or(token);
    let number = number.strip_prefix('+').unwrap_or(number);
    let is_number = number.starts_with(|c: char| c.is_ascii_digit() || c == '-')
        && serde_json::from_str::<IgnoredAny>(number).is_ok();
    match token {
        "true" | "false" => json.push_str(token),
        "nil" => json.push_str("null"),
        _ if is_number => json.push_str(number),
        _ => quote(token.strip_prefix([':', '\\']).unwrap_or(token), json),
    }
}

fn quote(text: &str, json: &mut String) {
    json.push_str(&serde_json::to_string(text).expect("a string serializes"));
}
