//! Text formatting: counts, lists, suggestions, and escaping of text that nodes control.
//!
//! Anything that a node wrote must pass through [`excerpt`], [`printable`] or [`log_line`] before it
//! is shown, because terminals and CI systems interpret some character sequences as commands.

pub mod encoding;
pub mod table;

use std::borrow::Borrow;
use std::fmt::{Display, Write as _};

/// Escapes untrusted text and truncates it to `max` characters on one line.
///
/// Control characters, bidirectional marks and CI log commands are escaped. Truncated text ends
/// with the original length in bytes.
#[must_use]
pub fn excerpt(text: impl AsRef<[u8]>, max: usize) -> String {
    let bytes = text.as_ref();
    excerpt_of_prefix(bytes, bytes.len() as u64, max)
}

/// Returns the [`excerpt`] of a text of `len` bytes, of which only the first `bytes` were kept.
#[must_use]
pub fn excerpt_of_prefix(bytes: &[u8], len: u64, max: usize) -> String {
    const MAX_BYTES_PER_CHAR: usize = 4;

    // Decode only as much as can be shown, because the text may be very long.
    let window = &bytes[..bytes.len().min(max.saturating_mul(MAX_BYTES_PER_CHAR))];
    let text = String::from_utf8_lossy(window);
    let shown_len = text
        .char_indices()
        .nth(max)
        .map_or(text.len(), |(end, _)| end);

    let mut out = String::new();
    push_line(&mut out, &text[..shown_len]);

    let is_truncated = shown_len < text.len() || (window.len() as u64) < len;
    if is_truncated {
        let _ = write!(out, "… ({len} bytes)");
    }
    out
}

/// Returns an [`excerpt`] of at most 60 characters, for values and names within a message.
#[must_use]
pub fn short(text: impl AsRef<[u8]>) -> String {
    excerpt(text, 60)
}

/// Returns the longest prefix of `text` that has at most `max_bytes` bytes.
#[must_use]
pub fn truncate_bytes(text: &str, max_bytes: usize) -> &str {
    &text[..text.floor_char_boundary(max_bytes)]
}

/// Escapes untrusted text like [`excerpt`], but keeps newlines and does not truncate.
#[must_use]
pub fn printable(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for (index, line) in text.split('\n').enumerate() {
        if index > 0 {
            out.push('\n');
        }
        push_line(&mut out, line);
    }
    out
}

/// Prepares a line of a process's log for display, and truncates it to `max` characters. Pass
/// [`usize::MAX`] to keep the whole line.
///
/// Loggers write colors, tabs and carriage returns even into a pipe. This function removes the colors
/// and a trailing carriage return, expands the tabs, and escapes the rest like [`excerpt`].
#[must_use]
pub fn log_line(line: &str, max: usize) -> String {
    let plain = strip_colors(line);
    let expanded = plain.trim_end_matches('\r').replace('\t', "    ");
    excerpt(&expanded, max)
}

/// Removes the ANSI escape sequences that color text: control sequences such as `ESC [ 31 m` and
/// `ESC [ K`, and the `ESC ( B` of `tput sgr0`.
#[must_use]
pub fn strip_colors(text: &str) -> String {
    let mut parts = text.split('\x1b');
    let mut out = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        match after_control_sequence(part).or_else(|| part.strip_prefix("(B")) {
            Some(rest) => out.push_str(rest),
            None => out.extend(["\x1b", part]),
        }
    }
    out
}

/// Returns the text after the control sequence (ECMA-48, 5.4) that follows an escape character.
fn after_control_sequence(text: &str) -> Option<&str> {
    let parameters = text.strip_prefix('[')?;
    parameters
        .trim_start_matches(|c| matches!(c, '0'..='?'))
        .strip_prefix(|c: char| c.is_ascii_alphabetic())
}

/// Appends `line` with all control characters escaped, including newlines.
fn push_line(out: &mut String, line: &str) {
    // In GitHub Actions, `::error::` at the beginning of a line is a command. Escaping the first
    // colon disarms it.
    let mut at_command_prefix = line.trim_start().starts_with("::");
    for (index, character) in line.char_indices() {
        if at_command_prefix && character == ':' {
            at_command_prefix = false;
            out.extend(character.escape_unicode());
        } else if character == '#' && is_marker(&line[index..]) {
            out.extend(character.escape_unicode());
        } else if needs_escape(character) {
            out.extend(character.escape_default());
        } else {
            out.push(character);
        }
    }
}

/// Returns `true` if `text` starts with a CI log command: `##[…]`, `##vso[…]` or `##teamcity[…]`.
fn is_marker(text: &str) -> bool {
    let Some(rest) = text.strip_prefix("##") else {
        return false;
    };
    let rest = rest.trim_start_matches(|c: char| c.is_ascii_alphabetic());
    rest.starts_with('[')
}

/// Returns `true` if `character` can affect how a terminal or an XML parser treats other text.
#[must_use]
pub fn needs_escape(character: char) -> bool {
    match character {
        // Bidirectional marks, overrides and isolates, and the line and paragraph separators.
        '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}' => {
            true
        }
        // The byte order mark, and two characters that XML does not allow.
        '\u{feff}' | '\u{fffe}' | '\u{ffff}' => true,
        _ => character.is_control(),
    }
}

/// Formats a count with a noun: `1 node`, `12,345 messages`.
#[must_use]
pub fn counted(count: u64, singular: &str, plural: &str) -> String {
    let word = if count == 1 { singular } else { plural };
    format!("{} {word}", grouped(count))
}

/// Formats a number that need not be whole, with a noun: `1 message`, `2.57 messages`.
#[must_use]
pub fn quantity(number: f64, singular: &str, plural: &str) -> String {
    let word = if number == 1.0 { singular } else { plural };
    format!("{} {word}", three_digits(number))
}

/// Formats an integer with thousands separators: `12,345`.
#[must_use]
pub fn grouped(count: u64) -> String {
    let digits = count.to_string();
    let mut out = String::new();
    for (index, digit) in digits.chars().enumerate() {
        if index > 0 && (digits.len() - index).is_multiple_of(3) {
            out.push(',');
        }
        out.push(digit);
    }
    out
}

/// Formats a number with about three significant digits: `7.92`, `79.2`, `1,234`. Integers have no decimals.
#[must_use]
pub fn three_digits(number: f64) -> String {
    let magnitude = number.abs();
    let is_small_integer = number.fract() == 0.0 && magnitude < 1000.0;
    if !number.is_finite() || is_small_integer {
        number.to_string()
    } else if magnitude >= 999.5 {
        let sign = if number < 0.0 { "-" } else { "" };
        format!("{sign}{}", grouped(magnitude.round() as u64))
    } else if magnitude < 0.005 {
        // Show two digits, because `0.00` would look like nothing at all.
        let decimals = leading_zeros(magnitude) + 2;
        format!("{number:.decimals$}")
    } else {
        let decimals = decimals_for_three_digits(magnitude);
        format!("{number:.decimals$}")
    }
}

/// Returns the number of zeros between the decimal point and the first other digit of `value`.
pub(crate) fn leading_zeros(value: f64) -> usize {
    let text = value.fract().to_string();
    let decimals = text.chars().skip("0.".len());
    decimals.take_while(|&digit| digit == '0').count()
}

/// Returns the number of decimals with which a non-negative `value` shows three digits.
pub(crate) fn decimals_for_three_digits(value: f64) -> usize {
    // The bounds are where rounding adds a digit: 9.995 would otherwise be shown as `10.00`.
    match value {
        ..9.995 => 2,
        ..99.95 => 1,
        _ => 0,
    }
}

/// Formats at most `limit` names as a list: `n1`, `n1 and n2`, `n1, n2 and 3 more`.
#[must_use]
pub fn list<S: Borrow<str> + Display>(names: &[S], limit: usize) -> String {
    if names.len() > limit {
        let omitted = names.len() - limit;
        return format!("{} and {omitted} more", names[..limit].join(", "));
    }

    match names {
        [] => String::new(),
        [only] => only.borrow().to_owned(),
        [others @ .., last] => format!("{} and {last}", others.join(", ")),
    }
}

/// Formats alternatives, each enclosed in `quote`: `"a"`, `"a" or "b"`, `"a", "b" or "c"`.
#[must_use]
pub fn alternatives<'a>(words: impl IntoIterator<Item = &'a str>, quote: &str) -> String {
    let mut words: Vec<String> = words
        .into_iter()
        .map(|word| format!("{quote}{word}{quote}"))
        .collect();
    match words.pop() {
        None => "nothing".to_owned(),
        Some(last) if words.is_empty() => last,
        Some(last) => format!("{} or {last}", words.join(", ")),
    }
}

/// Returns the candidate most similar to a mistyped `word`, by Damerau-Levenshtein distance, if any is close.
#[must_use]
pub fn closest<'a>(word: &str, candidates: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    let word = word.to_lowercase();
    let max_distance = word.chars().count().div_ceil(3);

    candidates
        .into_iter()
        .filter(|candidate| !is_numbered_sibling(candidate, &word))
        .map(|candidate| {
            (
                strsim::damerau_levenshtein(&word, &candidate.to_lowercase()),
                candidate,
            )
        })
        .filter(|&(distance, _)| distance <= max_distance)
        .min_by_key(|&(distance, _)| distance)
        .map(|(_, candidate)| candidate)
}

/// Returns `true` if `candidate` has digits, and differs from `word` only in them. `n7` is a node
/// that does not exist, not a mistyped `n3`.
fn is_numbered_sibling(candidate: &str, word: &str) -> bool {
    let stem = without_digits(word);
    without_digits(candidate) == stem && candidate != stem
}

fn without_digits(text: &str) -> String {
    text.replace(|character: char| character.is_ascii_digit(), "")
}

/// Formats an error for an unknown name: ``unknown metric `hop`; did you mean `hops`? (expected one of: …)``.
#[must_use]
pub fn unknown<'a>(
    kind: &str,
    name: &str,
    known: impl IntoIterator<Item = &'a str> + Clone,
) -> String {
    let suggestion = hint(name, known.clone());
    let expected = known.into_iter().collect::<Vec<_>>().join(", ");
    let escaped = name.escape_debug();
    format!("unknown {kind} `{escaped}`{suggestion} (expected one of: {expected})")
}

/// Returns ``; did you mean `n1`?`` if a candidate is close to `word`, and an empty string otherwise.
#[must_use]
pub fn hint<'a>(word: &str, candidates: impl IntoIterator<Item = &'a str>) -> String {
    match closest(word, candidates) {
        Some(candidate) => format!("; did you mean `{candidate}`?"),
        None => String::new(),
    }
}

/// Returns the message of a panic payload.
#[must_use]
pub fn panic_message(panic: &(dyn std::any::Any + Send)) -> &str {
    if let Some(formatted) = panic.downcast_ref::<String>() {
        formatted
    } else if let Some(literal) = panic.downcast_ref::<&str>() {
        literal
    } else {
        "panic without a message"
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn truncates_at_the_boundary_of_a_character() {
        let prefixes = [0, 1, 2, 3, 5, 9].map(|max| truncate_bytes("éa€", max));
        assert_eq!(prefixes, ["", "", "é", "éa", "éa", "éa€"]);
    }

    #[test]
    fn escapes_control_characters() {
        assert_eq!(
            excerpt(b"a\x1b[31mb\x00\xffc", 99),
            "a\\u{1b}[31mb\\u{0}\u{fffd}c"
        );
        assert_eq!(printable("x\n\u{202e}y"), "x\n\\u{202e}y");
    }

    #[test]
    fn escapes_ci_commands() {
        for (text, shown) in [
            ("::error::x", "\\u{3a}:error::x"),
            (
                "a\n \u{a0}::stop-commands::x",
                "a\n \u{a0}\\u{3a}:stop-commands::x",
            ),
            ("x ##[add-mask]y", "x \\u{23}#[add-mask]y"),
            ("###[group]", "#\\u{23}#[group]"),
            ("##vso[task.setvariable]", "\\u{23}#vso[task.setvariable]"),
            ("## heading, std::fmt [x]", "## heading, std::fmt [x]"),
        ] {
            assert_eq!(printable(text), shown);
        }
        assert_eq!(excerpt(b"\t::group::", 99), "\\t\\u{3a}:group::");
    }

    #[test]
    fn log_line_loses_its_formatting_and_cannot_control_the_terminal() {
        for (line, shown) in [
            ("\x1b[32m INFO\x1b[0m ready", " INFO ready"),
            ("WARN\tslow\r", "WARN    slow"),
            ("\x1b[31mfailed\r\x1b[0m", "failed"),
            ("\x1b[2J\x1bcreset\rback", "\\u{1b}creset\\rback"),
            ("\x1b[1m\t::error::x", "    \\u{3a}:error::x"),
        ] {
            assert_eq!(log_line(line, usize::MAX), shown);
        }
        // Colors do not count toward the length.
        assert_eq!(log_line("\x1b[32mabc\x1b[0m", 3), "abc");
    }

    #[test]
    fn truncated_text_reports_its_length() {
        assert_eq!(excerpt([b'x'; 1000], 3), "xxx… (1000 bytes)");
        assert_eq!(excerpt(b"xxx", 3), "xxx");
    }

    #[test]
    fn formats_numbers() {
        for (number, text) in [
            (7.0, "7"),
            (7.916, "7.92"),
            (79.16, "79.2"),
            (791.6, "792"),
            (12_345.6, "12,346"),
            (-0.5, "-0.50"),
        ] {
            assert_eq!(three_digits(number), text);
        }
        assert_eq!(grouped(1_234_567), "1,234,567");
        assert_eq!(grouped(123), "123");
        assert_eq!(counted(1, "node", "nodes"), "1 node");
        assert_eq!(counted(0, "node", "nodes"), "0 nodes");
    }

    #[test]
    fn long_lists_end_in_a_count() {
        assert_eq!(list(&["a"], 2), "a");
        assert_eq!(list(&["a", "b"], 2), "a and b");
        assert_eq!(list(&["a", "b", "c", "d"], 2), "a, b and 2 more");
    }
}
