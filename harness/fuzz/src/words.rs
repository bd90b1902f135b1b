//! A mutation of fuzz inputs that replaces one word, and so keeps JSON, EDN and TOML well formed.
//!
//! Almost all of libFuzzer's byte-level mutations end in a syntax error, so on their own they
//! rarely reach the code behind the parsers.

use std::ops::Range;

use rand::seq::IndexedRandom as _;
use swelkie_protocol::Seed;

/// Replaces a word of `input`, such as a number or the inside of a string, with a word of `input`
/// or `dictionary`. A number is replaced with a number, and a name with a name.
///
/// Returns `None` if there is no suitable word.
#[must_use]
pub fn replace_word(input: &[u8], dictionary: &[u8], seed: u32) -> Option<Vec<u8>> {
    let mut rng = Seed(seed.into()).rng();
    let old = words(input).choose(&mut rng)?.clone();
    let replaces_name = is_name(&input[old.clone()]);

    let source = *[input, dictionary].choose(&mut rng)?;
    let candidates: Vec<&[u8]> = words(source)
        .into_iter()
        .map(|range| &source[range])
        .filter(|word| is_name(word) == replaces_name)
        .collect();
    let new = candidates.choose(&mut rng)?;

    Some([&input[..old.start], new, &input[old.end..]].concat())
}

/// Returns the locations of the words of `text`, none of which is empty.
fn words(text: &[u8]) -> Vec<Range<usize>> {
    let mut words = Vec::new();
    let mut start = 0;
    for word in text.split(|&byte| !is_word_byte(byte)) {
        if !word.is_empty() {
            words.push(start..start + word.len());
        }
        start += word.len() + 1;
    }
    words
}

fn is_word_byte(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || b"-_.%/".contains(&byte)
}

fn is_name(word: &[u8]) -> bool {
    word[0].is_ascii_alphabetic()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn replaces_words_of_the_same_kind() {
        let mutate = |seed| String::from_utf8(replace_word(b"at='1s'", b"for 5%", seed)?).ok();
        let found: BTreeSet<String> = (0..100).filter_map(mutate).collect();
        assert_eq!(Vec::from_iter(found), ["at='1s'", "at='5%'", "for='1s'"]);
    }
}
