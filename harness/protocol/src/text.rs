//! Formatting for people: counts, lists, suggestions, and escaping of text that nodes control.
//!
//! Anything that a node wrote must pass through [`excerpt`] or [`printable`] before it is shown,
//! because terminals and CI systems interpret some character sequences as commands.

pub mod table;

use std::borrow::Borrow;
use std::fmt::{Display, Write as _};

/// At most `max` characters of what a node wrote, on one line, with everything
/// escaped that could act on a terminal (control characters, escapes, bidi marks) or
/// on the log of a CI system; says how long it was when it was cut.
#[must_use]
pub fn excerpt(text: impl AsRef<[u8]>, max: usize) -> String {
    let bytes = text.as_ref();
    let window = &bytes[..bytes.len().min(max * 4)];
    let text = String::from_utf8_lossy(window);
    let shown = text
        .char_indices()
        .nth(max)
        .map_or(text.len(), |(end, _)| end);
    let mut out = String::new();
    push_line(&mut out, &text[..shown]);
    if shown < text.len() || window.len() < bytes.len() {
        let _ = write!(out, "… ({} bytes)", bytes.len());
    }
    out
}

/// An element, a name, a cause: sixty characters of it at most, safe to show.
#[must_use]
pub fn short(text: impl AsRef<[u8]>) -> String {
    excerpt(text, 60)
}

/// Text with everything escaped that could act on a terminal or on the log of a CI
/// system; newlines are kept.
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

/// Text without the colours that a program gave it for a terminal.
#[must_use]
pub fn uncoloured(text: &str) -> String {
    let mut parts = text.split("\x1b[");
    let mut out = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let rest = part.trim_start_matches(|one: char| one.is_ascii_digit() || one == ';');
        match rest.strip_prefix('m') {
            Some(rest) => out.push_str(rest),
            None => out.extend(["\x1b[", part]),
        }
    }
    out
}

/// Pushes a line; a newline in it is escaped.
fn push_line(out: &mut String, line: &str) {
    // GitHub: `::error::` at the beginning of a line is a command.
    let mut begins = line.trim_start().starts_with("::");
    for (index, character) in line.char_indices() {
        if begins && character == ':' {
            begins = false;
            out.extend(character.escape_unicode());
        } else if character == '#' && is_marker(&line[index..]) {
            out.extend(character.escape_unicode());
        } else {
            push_escaped(out, character);
        }
    }
}

/// `##[command]` on GitHub, `##vso[…]` on Azure, `##teamcity[…]`, wherever it stands.
fn is_marker(text: &str) -> bool {
    let Some(rest) = text.strip_prefix("##") else {
        return false;
    };
    let rest = rest.trim_start_matches(|one: char| one.is_ascii_alphabetic());
    rest.starts_with('[')
}

fn push_escaped(out: &mut String, character: char) {
    let acts = character.is_control()
        || matches!(character, '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
        // No XML can hold the last two.
        || matches!(character, '\u{feff}' | '\u{fffe}' | '\u{ffff}');
    if acts {
        out.extend(character.escape_default());
    } else {
        out.push(character);
    }
}

/// `1 node`, `2 nodes`, `12,345 messages`
#[must_use]
pub fn counted(count: u64, one: &str, many: &str) -> String {
    let word = if count == 1 { one } else { many };
    format!("{} {word}", grouped(count))
}

/// `12,345`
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

/// `7.92`, `79.2`, `1,234`; whole numbers without a point.
#[must_use]
pub fn three_digits(number: f64) -> String {
    let size = number.abs();
    if !number.is_finite() || size < 1e15 && number.fract() == 0.0 && size < 1000.0 {
        format!("{number}")
    } else if size >= 999.5 {
        let sign = if number < 0.0 { "-" } else { "" };
        format!("{sign}{}", grouped(size.round() as u64))
    } else {
        let digits = match size {
            ..9.995 => 2,
            ..99.95 => 1,
            _ => 0,
        };
        format!("{number:.digits$}")
    }
}

/// `n1`, `n1 and n2`, `n1, n2 and 3 more`: the first `most` names.
#[must_use]
pub fn list<S: Borrow<str> + Display>(names: &[S], most: usize) -> String {
    let (shown, rest) = names.split_at(names.len().min(most));
    match (shown, rest.len()) {
        (_, more @ 1..) => format!("{} and {more} more", shown.join(", ")),
        ([], 0) => String::new(),
        ([first @ .., last], 0) if !first.is_empty() => format!("{} and {last}", first.join(", ")),
        ([.., only], 0) => only.borrow().to_owned(),
    }
}

/// Words in quotation marks for a message: `"a"`, `"a" or "b"`, `"a", "b" or "c"`.
#[must_use]
pub fn either<'a>(words: impl IntoIterator<Item = &'a str>, quote: &str) -> String {
    let words = words
        .into_iter()
        .map(|word| format!("{quote}{word}{quote}"));
    let mut words: Vec<String> = words.collect();
    match words.pop() {
        None => "nothing".to_owned(),
        Some(last) if words.is_empty() => last,
        Some(last) => format!("{} or {last}", words.join(", ")),
    }
}

/// The candidate that a mistyped word most likely means, if one is close enough.
#[must_use]
pub fn closest<'a>(word: &str, candidates: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    let word = word.to_lowercase();
    let most = word.chars().count().div_ceil(3);
    // `n7` is not a mistyped `n3`.
    let letters = |text: &str| text.replace(|c: char| c.is_ascii_digit(), "");
    let numbered =
        |candidate: &&str| letters(candidate) == letters(&word) && *candidate != letters(&word);
    let candidates = candidates.into_iter().filter(|one| !numbered(one));
    let slips = |one: &str| strsim::damerau_levenshtein(&word, &one.to_lowercase());
    let close = candidates.map(|one| (slips(one), one));
    let close = close.filter(|&(slips, _)| slips <= most);
    close.min_by_key(|&(slips, _)| slips).map(|(_, one)| one)
}

/// ``there is no figure `hop`: did you mean `hops`? (known: …)``
#[must_use]
pub fn unknown<'a>(
    what: &str,
    name: &str,
    known: impl IntoIterator<Item = &'a str> + Clone,
) -> String {
    let meant = closest(name, known.clone());
    let meant = meant.map_or(String::new(), |meant| format!(": did you mean `{meant}`?"));
    let known: Vec<&str> = known.into_iter().collect();
    let (name, known) = (name.escape_debug(), known.join(", "));
    format!("there is no {what} `{name}`{meant} (known: {known})")
}

/// ``; did you mean `n1`?`` if a candidate is close, nothing otherwise.
#[must_use]
pub fn hint<'a>(word: &str, candidates: impl IntoIterator<Item = &'a str>) -> String {
    let closest = closest(word, candidates);
    closest.map_or_else(String::new, |one| format!("; did you mean `{one}`?"))
}

/// What a panic said.
#[must_use]
pub fn panic_message(panic: &(dyn std::any::Any + Send)) -> &str {
    let text = panic.downcast_ref::<String>().map(String::as_str);
    text.or_else(|| panic.downcast_ref::<&str>().copied())
        .unwrap_or("it panicked")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_could_act_on_a_terminal_is_escaped() {
        assert_eq!(
            excerpt(b"a\x1b[31mb\x00\xffc", 99),
            "a\\u{1b}[31mb\\u{0}\u{fffd}c"
        );
        assert_eq!(printable("x\n\u{202e}y"), "x\n\\u{202e}y");
    }

    #[test]
    fn what_a_ci_system_would_take_for_a_command_is_none() {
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
    fn long_text_is_cut_and_says_how_long_it_was() {
        assert_eq!(excerpt([b'x'; 1000], 3), "xxx… (1000 bytes)");
        assert_eq!(excerpt(b"xxx", 3), "xxx");
    }

    #[test]
    fn numbers_have_the_digits_a_person_needs() {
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
    fn long_lists_of_names_end_in_a_count() {
        assert_eq!(list(&["a"], 2), "a");
        assert_eq!(list(&["a", "b"], 2), "a and b");
        assert_eq!(list(&["a", "b", "c", "d"], 2), "a, b and 2 more");
    }
}
