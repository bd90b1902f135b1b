//! Characters for drawing trees, and their ASCII fallbacks.

/// The prefixes of the lines of a tree. All have the same width.
#[derive(Clone, Copy)]
pub(super) struct TreeGlyphs {
    /// The connector of a child that has further siblings.
    pub branch: &'static str,
    /// The connector of the last child.
    pub last_branch: &'static str,
    /// The vertical line that leads to further siblings.
    pub trunk: &'static str,
}

impl TreeGlyphs {
    pub(super) const UNICODE: TreeGlyphs = TreeGlyphs {
        branch: "├─ ",
        last_branch: "└─ ",
        trunk: "│  ",
    };
    pub(super) const ASCII: TreeGlyphs = TreeGlyphs {
        branch: "+- ",
        last_branch: "`- ",
        trunk: "|  ",
    };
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
