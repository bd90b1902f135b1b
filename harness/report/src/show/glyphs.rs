//! Characters for drawing trees, and their ASCII fallbacks.

/// Returns the prefixes of a tree's lines: a branch, the last branch, and a continuing trunk.
pub(super) const fn tree(ascii: bool) -> [&'static str; 3] {
    if ascii {
        ["+- ", "`- ", "|  "]
    } else {
        ["├─ ", "└─ ", "│  "]
    }
}

/// Converts `text` to ASCII. The symbols that Swelkie prints are transliterated, and all other
/// non-ASCII characters are escaped.
#[must_use]
pub fn ascii(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for character in text.chars() {
        match character {
            _ if character.is_ascii() => out.push(character),
            '…' => out.push_str("..."),
            '→' => out.push_str("->"),
            '–' | '−' | '─' => out.push('-'),
            '×' => out.push('x'),
            'µ' => out.push('u'),
            '·' => out.push('*'),
            '│' => out.push('|'),
            '≤' => out.push_str("<="),
            other => out.extend(other.escape_default()),
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn known_symbols_are_transliterated_others_escaped() {
        assert_eq!(
            ascii("n0 → n1 … 3 µs ×2 – ü\u{1b}[0m"),
            "n0 -> n1 ... 3 us x2 - \\u{fc}\u{1b}[0m"
        );
    }
}
