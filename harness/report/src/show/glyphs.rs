//! Characters for drawing trees, and their ASCII fallbacks.

/// Returns the prefixes of a tree's lines: a branch, the last branch, and the trunk beside a branch.
pub(super) const fn tree(ascii: bool) -> [&'static str; 3] {
    if ascii {
        ["+- ", "`- ", "|  "]
    } else {
        ["├─ ", "└─ ", "│  "]
    }
}

/// Text without anything beyond ASCII: what Swelkie itself writes has a likeness, and
/// what others wrote is escaped.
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
    fn our_signs_have_a_likeness_and_what_others_wrote_is_escaped() {
        assert_eq!(
            ascii("n0 → n1 … 3 µs ×2 – ü\u{1b}[0m"),
            "n0 -> n1 ... 3 us x2 - \\u{fc}\u{1b}[0m"
        );
    }
}
