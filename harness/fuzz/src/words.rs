//! A mutation that keeps JSON, EDN and TOML well formed.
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
    let source = *[input, dictionary].choose(&mut rng)?;
    let is_name = |word: &[u8]| word[0].is_ascii_alphabetic();
    let candidates = words(source).into_iter().map(|word| &source[word]);
    let candidates: Vec<&[u8]> = candidates
        .filter(|word| is_name(word) == is_name(&input[old.clone()]))
        .collect();
    let new = candidates.choose(&mut rng)?;
    Some([&input[..old.start], new, &input[old.end..]].concat())
}

fn words(text: &[u8]) -> Vec<Range<usize>> {
    let is_word = |byte: &u8| byte.is_ascii_alphanumeric() || b"-_.%/".contains(byte);
    let (mut words, mut start) = (Vec::new(), 0);
    for word in text.split(|byte| !is_word(byte)) {
        if !word.is_empty() {
            words.push(start..start + word.len());
        }
        start += word.len() + 1;
    }
    words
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
