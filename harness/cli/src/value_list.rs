//! Splits the value of a flag that takes a list of conditions, as in `--loss 0%,20%`.

use std::any::TypeId;
use std::ffi::OsString;
use std::path::Path;

use clap::Arg;
use itertools::Itertools as _;
use swelkie::Shape;
use swelkie_protocol::text::short;
use swelkie_report::shell::quote;
use swelkie_report::summary::safe;
use swelkie_spec::Key;

/// The values of a flag that takes a list.
#[derive(Clone, Debug)]
pub(crate) struct ValueList(pub Vec<OsString>);

impl ValueList {
    /// Iterates over the values as text.
    pub(crate) fn texts(&self) -> impl Iterator<Item = String> {
        let values = self.0.iter();
        values.map(|value| value.to_string_lossy().into_owned())
    }
}

/// Splits `text` at the commas that are not in parentheses. `key` is the option of a test that the
/// values are for, if there is one.
///
/// # Errors
/// Returns an error if a comma may be part of a number, as in `1,5s` or `1,000`, or if a value is
/// listed twice.
pub(crate) fn split(key: Option<Key>, text: &str) -> Result<ValueList, String> {
    let mut depth = 0;
    let is_separator = |character: char| {
        depth += i32::from(character == '(') - i32::from(character == ')');
        character == ',' && depth == 0
    };
    let values: Vec<&str> = text.split(is_separator).map(str::trim).collect();
    if let [only] = values[..] {
        return Ok(ValueList(vec![only.into()]));
    }

    for value in &values {
        let expected = match key {
            Some(Key::Latency) if value.parse::<f64>().is_ok() => {
                "each latency needs a unit, as in 10ms,1.5s"
            }
            Some(Key::Loss) if !value.ends_with('%') => "each loss needs a `%`, as in 0%,0.5%",
            _ if *value == "0" => "no value may be 0; write one half as 0.5",
            _ if matches!(value.as_bytes(), [b'0', b'0'..=b'9', ..]) => {
                "no number may start with 0; write one thousand as 1000"
            }
            _ => continue,
        };
        return Err(format!(
            "a comma separates the values of a list, in which {expected}"
        ));
    }
    if let Some(value) = values.iter().duplicates().next() {
        return Err(format!("`{}` is listed twice", short(value)));
    }
    Ok(ValueList(values.into_iter().map(OsString::from).collect()))
}

/// Returns an error that shows the correct list, if `option` takes a list and the `arguments` have
/// its values in several words, as in `--node-count 5 25`, or repeat the option.
pub(crate) fn check_one_word(option: &Arg, arguments: &[OsString]) -> Result<(), String> {
    if option.get_value_parser().type_id() != TypeId::of::<ValueList>() {
        return Ok(());
    }
    let flag = format!("--{}", option.get_long().unwrap_or_default());

    let mut pieces: Vec<String> = Vec::new();
    let mut words = arguments
        .iter()
        .map(|word| word.to_string_lossy().into_owned())
        .peekable();
    while let Some(word) = words.next() {
        let value = match word.split_once('=') {
            Some((name, value)) if name == flag => Some(value.to_owned()),
            None if word == flag => words.next_if(|next| !next.starts_with('-')),
            _ => None,
        };
        if let Some(value) = value {
            pieces.push(value);
            pieces.extend(words.peeking_take_while(|next| looks_like_value(next)));
        }
    }
    if pieces.len() < 2 {
        return Ok(());
    }

    let values = pieces.iter().map(|piece| piece.trim_matches(','));
    let list = values.filter(|value| !value.is_empty()).unique().join(",");
    Err(format!(
        "{flag} takes one list, with commas and without spaces\nhelp: write `{flag} {}`\n",
        safe(&quote(list))
    ))
}

/// Returns `true` if `word` is a condition, and cannot be the name of a suite.
fn looks_like_value(word: &str) -> bool {
    let first = word.split(',').next().unwrap_or_default();
    let is_number = word
        .strip_prefix('.')
        .unwrap_or(word)
        .starts_with(|first: char| first.is_ascii_digit());
    let is_suite = word.ends_with(".toml") || Path::new(word).is_file();
    (is_number || word.starts_with(',') || first.parse::<Shape>().is_ok()) && !is_suite
}
