//! Guesses whether a log line that resembles an assertion, but cannot be parsed, reports a failure.
//!
//! The text may be truncated JSON, the debug format of some language (`{'ok': False}`,
//! `{ ok: false }`, `{:ok false}`) or a logger's `key=value` pairs. This module finds fields in all
//! of these, in any letter case, without parsing the text. Its guesses can make a run unknown, but
//! never invalid.

use std::collections::BTreeSet;

use super::parse::{ANTITHESIS_KEY, OWN_KEY};

/// The characters that can surround a key or value. A nested string has escaped quotes.
const QUOTES: [char; 3] = ['"', '\'', '\\'];

/// An occurrence of a key, and the start of its value.
#[derive(Clone, Copy)]
struct Field<'a> {
    /// The text before the key.
    before: &'a str,
    has_quoted_key: bool,
    has_quoted_value: bool,
    /// The letters and digits with which the value starts.
    word: &'a str,
    /// The text after `word`.
    after: &'a str,
}

impl Field<'_> {
    /// Returns `true` if the value is `expected`, or if the text ends in the middle of `expected`.
    fn is(self, expected: &str) -> bool {
        let is_truncated = self.after.trim().is_empty() && !self.word.is_empty();
        match expected.get(..self.word.len()) {
            Some(start) if is_truncated => start.eq_ignore_ascii_case(self.word),
            _ => expected.eq_ignore_ascii_case(self.word),
        }
    }

    /// Returns `true` if the text ends before the value.
    fn is_cut_off(self) -> bool {
        self.word.is_empty() && self.after.trim().is_empty()
    }

    fn is_true(self) -> bool {
        self.is("true") || self.word == "1"
    }

    /// Returns `true` if the value is a variable or a placeholder of a format string.
    fn is_expression(self) -> bool {
        const LITERALS: [&str; 5] = ["true", "false", "null", "none", "nil"];
        let is_name = self.word.starts_with(char::is_alphabetic)
            && !LITERALS.iter().any(|literal| self.is(literal));
        let is_placeholder = self.word.is_empty() && self.after.starts_with(['%', '$', '(', '!']);
        !self.has_quoted_value && (is_name || is_placeholder)
    }
}

/// The position of a field in the structure of a text. The fields of one record share it.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Scope<'a> {
    /// The offset of the innermost open bracket, if any.
    bracket: Option<usize>,
    /// The path before a flattened key, such as `details.`.
    path: &'a str,
    /// `true` if the key is quoted. This distinguishes a key of the record from a word inside one
    /// of its strings.
    has_quoted_key: bool,
}

/// Returns the scope of each of `fields`, which must be from one text and in its order.
fn scopes_of<'a>(fields: impl IntoIterator<Item = Field<'a>>) -> Vec<Scope<'a>> {
    let mut brackets = OpenBrackets::default();
    let mut scopes = Vec::new();
    for field in fields {
        brackets.scan_to_end_of(field.before);
        scopes.push(Scope {
            bracket: brackets.offsets.last().copied(),
            path: trailing_path(field.before),
            has_quoted_key: field.has_quoted_key,
        });
    }
    scopes
}

/// The brackets that are open at some point of a text.
#[derive(Default)]
struct OpenBrackets {
    /// The offset of each open bracket, innermost last.
    offsets: Vec<usize>,
    /// The length of the text that has been scanned.
    scanned: usize,
}

impl OpenBrackets {
    /// Continues the scan. `prefix` must start with the text that was scanned before.
    fn scan_to_end_of(&mut self, prefix: &str) {
        for (offset, byte) in (self.scanned..).zip(prefix[self.scanned..].bytes()) {
            if matches!(byte, b'{' | b'[' | b'(') {
                self.offsets.push(offset);
            } else if matches!(byte, b'}' | b']' | b')') {
                self.offsets.pop();
            }
        }
        self.scanned = prefix.len();
    }
}

/// Returns the dotted path with which `text` ends, such as `details.`.
fn trailing_path(text: &str) -> &str {
    let before_path =
        text.trim_end_matches(|character| character == '.' || is_word_character(character));
    &text[before_path.len()..]
}

/// Returns the occurrences of `key` that a separator such as `:` or `=` follows.
fn fields<'a>(text: &'a str, key: &'a str) -> impl Iterator<Item = Field<'a>> {
    text.match_indices(key)
        .filter_map(move |(start, _)| parse_field(&text[..start], &text[start + key.len()..]))
}

fn has_field(text: &str, key: &str, value: &str) -> bool {
    fields(text, key).any(|field| field.is(value))
}

/// Reads a field, given the text before and after its key. Returns `None` if the key is part of a
/// longer word, or is not used as a key.
fn parse_field<'a>(before: &'a str, after_key: &'a str) -> Option<Field<'a>> {
    if before.ends_with(is_word_character) {
        return None;
    }
    let has_quoted_key =
        before.ends_with(QUOTES) && (after_key.starts_with(QUOTES) || after_key.is_empty());
    let rest = after_key.trim_start_matches(QUOTES).trim_start();

    // A key looks like `ok: …` or `ok=…`, like `:ok …` in EDN, or like `{"ok"` in truncated JSON.
    let has_separator = rest.starts_with([':', '=']);
    let is_edn_keyword = before.ends_with(':') && after_key.starts_with(' ');
    let is_truncated = rest.is_empty() && has_quoted_key && before.contains('{');
    if !(has_separator || is_edn_keyword || is_truncated) {
        return None;
    }

    let value = skip_separator(rest);
    let unquoted = value.trim_start_matches(QUOTES);
    let after = unquoted.trim_start_matches(is_word_character);
    Some(Field {
        before,
        has_quoted_key,
        has_quoted_value: value.starts_with(QUOTES),
        word: &unquoted[..unquoted.len() - after.len()],
        after,
    })
}

/// Skips `:`, `=` or `=>`, and then the colon of a keyword or symbol such as `:always`.
fn skip_separator(text: &str) -> &str {
    let value = text.trim_start_matches([':', '=', '>']).trim_start();
    value.trim_start_matches(':')
}

fn is_word_character(character: char) -> bool {
    character.is_alphanumeric() || character == '_'
}

/// Returns the `assert` fields of `text`, without prose such as `assert: always check the term`.
fn kinds(text: &str) -> impl Iterator<Item = Field<'_>> {
    let has_other_field = fields(text, "name").chain(fields(text, "ok")).count() > 0;
    fields(text, OWN_KEY).filter(move |kind| {
        let is_known = kind.is("always") || kind.is("agree") || kind.is("sometimes");
        kind.has_quoted_key || (is_known && (kind.has_quoted_value || has_other_field))
    })
}

/// Returns `true` if `text` was probably meant to be an assertion.
pub(super) fn resembles_assertion(text: &str) -> bool {
    let text = &text.to_ascii_lowercase();
    let mut records = fields(text, ANTITHESIS_KEY);
    kinds(text).next().is_some() || records.any(|record| record.has_quoted_key)
}

/// Returns `true` if `text` may report the failure of an invariant.
pub(super) fn may_have_failed(text: &str) -> bool {
    let text = &text.to_ascii_lowercase();
    own_may_have_failed(text) || antithesis_may_have_failed(text)
}

/// Returns `true` if the lowercase `text` may report a failure in Swelkie's own format.
fn own_may_have_failed(text: &str) -> bool {
    let kinds: Vec<Field> = kinds(text).collect();
    if kinds.is_empty() || is_source_code(text, kinds[0]) {
        return false;
    }
    // Only the comparison with other reports tells whether an `agree` holds.
    if kinds.iter().any(|kind| kind.is("agree")) {
        return true;
    }

    // Count the `assert` fields of each kind, and the conditions (the `ok` fields). They cannot be
    // paired up directly, because the order of fields is arbitrary.
    let always = kinds
        .iter()
        .filter(|kind| kind.is("always") || kind.is_cut_off())
        .count();
    let sometimes = kinds.iter().filter(|kind| kind.is("sometimes")).count();
    let held = count_held(text, &kinds);
    let not_held = fields(text, "ok").filter(|ok| !ok.is_true()).count();
    let lacks_condition = always > 0 && held < always + sometimes;
    // A false condition counts even if the kind is misspelled.
    lacks_condition || not_held > sometimes
}

/// Counts the true `ok` fields that are in the same record as one of `kinds`. An `ok` that is
/// nested within `details` is not the assertion's condition.
fn count_held(text: &str, kinds: &[Field]) -> usize {
    let assertions = BTreeSet::from_iter(scopes_of(kinds.iter().copied()));
    let conditions = scopes_of(fields(text, "ok").filter(|ok| ok.is_true()));
    conditions
        .iter()
        .filter(|scope| assertions.contains(scope))
        .count()
}

/// Returns `true` if `text` is the code that writes an assertion, as quoted by a stack trace.
fn is_source_code(text: &str, kind: Field) -> bool {
    let is_statement = kind.before.contains('(') || text.starts_with("  ");
    let mut computed = ["ok", "key", "value"]
        .into_iter()
        .flat_map(|key| fields(text, key));
    let has_expression = computed.any(Field::is_expression);
    let is_false = has_field(text, "ok", "false");
    is_statement && kind.before.contains('{') && has_expression && !is_false
}

fn antithesis_may_have_failed(text: &str) -> bool {
    if !fields(text, ANTITHESIS_KEY)
        .any(|record| record.is_cut_off() || record.after.starts_with('{'))
    {
        return false;
    }

    let is_declaration = has_field(text, "hit", "false");
    let is_coverage = has_field(text, "assert_type", "sometimes")
        || (has_field(text, "assert_type", "reachability") && has_field(text, "must_hit", "true"));
    let held =
        has_field(text, "condition", "true") && !has_field(text, "assert_type", "reachability");
    !(is_declaration || is_coverage || held)
}
