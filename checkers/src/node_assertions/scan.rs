//! Finds the assertions in a line of a log.
//!
//! Loggers color an assertion, put text around it, and nest it in a record of their own, as an
//! object or as a string. Text that resembles an assertion but cannot be parsed is left to
//! [`malformed`].

use std::str::MatchIndices;

use serde_json::value::RawValue;
use swelkie_protocol::json::split_strings;
use swelkie_protocol::text::strip_colors;

use super::parse::{self, Fields, Report};
use super::{MARKERS, malformed};

/// The maximum depth of nested objects, arrays and strings that are parsed.
const MAX_DEPTH: usize = 16;
/// The maximum number of failed attempts to parse JSON in one text. Each takes linear time.
const MAX_FAILED_ATTEMPTS: usize = 64;

/// A part of a line that is, or resembles, an assertion.
pub(super) enum Found<'a> {
    /// A well-formed assertion.
    Report(Report<'a>),
    /// An assertion that cannot be read.
    Malformed {
        /// The reason, for the user.
        problem: String,
        /// `false` if the legible part shows that the assertion cannot make the run invalid.
        may_have_failed: bool,
    },
}

/// Calls `visit` with each assertion in `line`.
///
/// A line can hold several, because threads may write a text and its newline separately.
pub(super) fn for_each_assertion(line: &str, visit: &mut dyn FnMut(Found)) {
    Scanner { visit, found: 0 }.scan_text(line, 0);
}

/// A JSON value within other text.
enum Embedded<'a> {
    Object(Fields<'a>),
    String(String),
}

/// An occurrence of an embedded value.
struct EmbeddedMatch<'a> {
    /// The text between the previous value and this one.
    before: &'a str,
    json: &'a str,
    value: Embedded<'a>,
}

/// An iterator over the JSON objects in a text, and over the strings that contain one.
struct EmbeddedMatches<'a> {
    text: &'a str,
    braces: MatchIndices<'a, char>,
    /// The offset of the end of the last value.
    parsed_until: usize,
    failed_attempts: usize,
}

impl<'a> EmbeddedMatches<'a> {
    fn new(text: &'a str) -> EmbeddedMatches<'a> {
        EmbeddedMatches {
            text,
            braces: text.match_indices('{'),
            parsed_until: 0,
            failed_attempts: 0,
        }
    }

    /// Returns the text after the last value.
    fn rest(&self) -> &'a str {
        &self.text[self.parsed_until..]
    }

    /// Returns the next offset in [`Self::rest`] at which a value may start.
    fn next_candidate(&mut self) -> Option<usize> {
        let rest = self.rest();
        let parsed_until = self.parsed_until;
        self.braces
            .by_ref()
            // The braces inside the last value do not start another one.
            .filter(|&(brace, _)| brace >= parsed_until)
            .find_map(|(brace, _)| start_of_value(rest, brace - parsed_until))
    }
}

impl<'a> Iterator for EmbeddedMatches<'a> {
    type Item = EmbeddedMatch<'a>;

    fn next(&mut self) -> Option<EmbeddedMatch<'a>> {
        while self.failed_attempts < MAX_FAILED_ATTEMPTS {
            let start = self.next_candidate()?;
            let (before, candidate) = self.rest().split_at(start);
            if let Some((value, len)) = parse_embedded(before, candidate) {
                self.parsed_until += start + len;
                return Some(EmbeddedMatch {
                    before,
                    json: &candidate[..len],
                    value,
                });
            }
            self.failed_attempts += 1;
        }
        None
    }
}

struct Scanner<'v> {
    visit: &'v mut dyn FnMut(Found),
    /// The number of calls of `visit`.
    found: usize,
}

impl Scanner<'_> {
    fn emit(&mut self, found: Found) {
        self.found += 1;
        (self.visit)(found);
    }

    fn emit_malformed(&mut self, text: &str, problem: String) {
        self.emit(Found::Malformed {
            problem,
            may_have_failed: malformed::may_have_failed(text),
        });
    }

    /// Scans a line, or the contents of a string in it.
    fn scan_text(&mut self, text: &str, depth: usize) {
        if !has_marker(text) {
            return;
        }
        // Nearly all assertions are a plain object on a line of its own.
        if let Ok(fields) = serde_json::from_str(text) {
            return self.scan_object(&fields, text, depth);
        }

        let text = quote_non_finite_numbers(&strip_colors(text));
        let unparsed = self.scan_embedded(&text, depth);
        if malformed::resembles_assertion(&unparsed) {
            self.emit_malformed(&unparsed, syntax_problem(&unparsed));
        }
    }

    /// Scans the JSON objects and strings in `text`. Returns the text that remains without them.
    fn scan_embedded(&mut self, text: &str, depth: usize) -> String {
        let mut unparsed = String::new();
        let mut matches = EmbeddedMatches::new(text);
        for embedded in matches.by_ref() {
            unparsed.push_str(embedded.before);
            match embedded.value {
                Embedded::Object(fields) => self.scan_object(&fields, embedded.json, depth),
                Embedded::String(contents) => self.scan_text(&contents, depth + 1),
            }
        }
        unparsed + matches.rest()
    }

    /// Scans an object that may be an assertion, or a log record with assertions inside. `text` is
    /// its JSON.
    fn scan_object(&mut self, fields: &Fields, text: &str, depth: usize) {
        match parse::report(fields) {
            Some(Ok(report)) if report.is_go_sdk_check() => {}
            Some(Ok(report)) => self.emit(Found::Report(report)),
            Some(Err(problem)) => {
                // The object may be a log record whose logger has named a field `assert`.
                let has_nested_assertions = self.scan_fields(fields, depth);

                // A nested object that has the key `assert`, but lacks the other fields of an
                // assertion, is more likely to be the node's own data than an assertion.
                let is_meant_as_assertion = depth == 0 || fields.has_assertion_fields();
                if is_meant_as_assertion && !has_nested_assertions {
                    self.emit_malformed(text, problem);
                } else {
                    self.emit_renamed_assertions(fields);
                }
            }
            None => {
                self.scan_fields(fields, depth);
                self.emit_renamed_assertions(fields);
            }
        }
    }

    /// Scans the values of an object, unless it names a kind of assertion itself. Returns `true` if
    /// anything was found.
    fn scan_fields(&mut self, fields: &Fields, depth: usize) -> bool {
        let found_before = self.found;
        if !fields.has_known_kind() {
            for value in fields.values() {
                self.scan_value(value.get(), depth + 1);
            }
        }
        self.found > found_before
    }

    /// Reports the assertions among `fields` whose keys a logger has capitalized or prefixed.
    fn emit_renamed_assertions(&mut self, fields: &Fields) {
        for assertion in fields.renamed_assertions() {
            let problem = "expected keys such as `assert`, in lowercase and without a prefix";
            self.emit_malformed(&assertion, problem.to_owned());
        }
    }

    /// Scans a field or an element of a log record.
    fn scan_value(&mut self, json: &str, depth: usize) {
        if !has_marker(json) {
            return;
        }

        if depth > MAX_DEPTH {
            if malformed::resembles_assertion(json) {
                self.emit_malformed(json, "the JSON is nested too deeply".to_owned());
            }
        } else if let Ok(contents) = serde_json::from_str::<String>(json) {
            for line in contents.lines() {
                self.scan_text(line, depth);
            }
        } else if let Ok(elements) = serde_json::from_str::<Vec<&RawValue>>(json) {
            for element in elements {
                self.scan_value(element.get(), depth + 1);
            }
        } else {
            self.scan_text(json, depth);
        }
    }
}

fn has_marker(text: &str) -> bool {
    MARKERS.iter().any(|marker| text.contains(marker))
}

/// Returns the offset of the JSON value that the `{` at offset `brace` may belong to: an object
/// that starts there or, if the quotes after the brace are escaped, the string around it.
fn start_of_value(text: &str, brace: usize) -> Option<usize> {
    let after = text[brace + 1..].trim_start();
    if after.starts_with('"') {
        return Some(brace);
    }
    if !after.starts_with("\\\"") {
        return None;
    }
    let mut quotes = text[..brace].rmatch_indices('"').map(|(offset, _)| offset);
    // If there is no opening quote, return the brace anyway. Parsing then fails, which counts
    // toward `MAX_FAILED_ATTEMPTS` and so limits the number of these backward searches.
    let opening = quotes.find(|&offset| !text[..offset].ends_with('\\'));
    Some(opening.unwrap_or(brace))
}

/// Parses the object or string at the start of `text`. Also returns its length in bytes.
///
/// Returns `None` for what looks like an argument in source code, such as `log('{…}')`. A stack
/// trace may quote such a line, which does not prove that the assertion was evaluated.
fn parse_embedded<'a>(before: &str, text: &'a str) -> Option<(Embedded<'a>, usize)> {
    let mut values = serde_json::Deserializer::from_str(text).into_iter::<&RawValue>();
    let json = values.next()?.ok()?.get();
    let after = &text[json.len()..];

    let is_string = json.starts_with('"');
    let ends_argument =
        after.starts_with(['\'', '"', '`', ')', ';']) || (is_string && after.starts_with(','));
    if ends_argument && !before.is_empty() {
        return None;
    }

    let value = if is_string {
        Embedded::String(serde_json::from_str(json).ok()?)
    } else {
        Embedded::Object(serde_json::from_str(json).ok()?)
    };
    Some((value, json.len()))
}

/// Turns `NaN` and the infinities into strings. JSON lacks them, but many encoders write them.
fn quote_non_finite_numbers(text: &str) -> String {
    let mut quoted = String::with_capacity(text.len());
    for (before, string) in split_strings(text) {
        // Split after each delimiter, so that a piece with a number holds nothing else but
        // whitespace and the delimiter that ends the piece.
        for piece in before.split_inclusive([':', ',', '[', ']', '}']) {
            let value = piece.trim_end_matches([',', ']', '}']);
            let delimiter = &piece[value.len()..];
            if is_non_finite(value.trim()) {
                quoted.extend(["\"", value.trim(), "\"", delimiter]);
            } else {
                quoted.push_str(piece);
            }
        }
        quoted.push_str(string);
    }
    quoted
}

fn is_non_finite(number: &str) -> bool {
    let name = number.trim_start_matches(['-', '+']);
    ["nan", "inf", "infinity"]
        .iter()
        .any(|known| name.eq_ignore_ascii_case(known))
}

/// Explains why `text`, which resembles an assertion, was not parsed.
fn syntax_problem(text: &str) -> String {
    match serde_json::from_str::<&RawValue>(text) {
        Err(error) if text.trim_start().starts_with('{') => format!("invalid JSON ({error})"),
        _ => "expected a JSON object at the end of the line".to_owned(),
    }
}
