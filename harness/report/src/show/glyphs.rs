//! The characters that plots and trees are drawn with, and what they become where only
//! ASCII can be shown.

/// One set of characters.
#[derive(Debug)]
pub(super) struct Glyphs {
    /// From an empty cell to a full one.
    pub levels: &'static [char],
    /// The bar of a fault, while it acts.
    pub fault: char,
    /// A tick of the time axis.
    pub tick: char,
    /// The limbs of a tree: a branch, the last branch, the trunk beside a branch.
    pub tree: [&'static str; 3],
}

const BLOCKS: Glyphs = Glyphs {
    levels: &[' ', '▁', '▂', '▃', '▄', '▅', '▆', '▇', '█'],
    fault: '━',
    tick: '│',
    tree: ["├─ ", "└─ ", "│  "],
};

const ASCII: Glyphs = Glyphs {
    levels: &[' ', '.', ':', '|', '#'],
    fault: '=',
    tick: '|',
    tree: ["+- ", "`- ", "|  "],
};

impl Glyphs {
    pub const fn choose(ascii: bool) -> &'static Glyphs {
        if ascii { &ASCII } else { &BLOCKS }
    }

    /// A bar as high as its share of the most. What is above 0 can be seen, however little it is.
    pub fn bar(&self, value: f64, most: f64) -> char {
        let steps = self.levels.len() - 1;
        if value <= 0.0 {
            return self.levels[0];
        }
        self.levels[((value / most * steps as f64).round() as usize).clamp(1, steps)]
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
            '–' | '−' | '─' | '━' => out.push('-'),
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
    fn a_bar_is_as_high_as_its_share_and_little_is_not_nothing() {
        let bars = [0.0, 0.01, 4.0, 8.0].map(|value| Glyphs::choose(false).bar(value, 8.0));
        assert_eq!(bars, [' ', '▁', '▄', '█']);
    }

    #[test]
    fn our_signs_have_a_likeness_and_what_others_wrote_is_escaped() {
        assert_eq!(
            ascii("n0 → n1 … 3 µs ×2 – ü\u{1b}[0m"),
            "n0 -> n1 ... 3 us x2 - \\u{fc}\u{1b}[0m"
        );
    }
}
