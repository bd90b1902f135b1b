//! Splits the value of a flag that takes a list of conditions, as in `--loss 0%,20%`.

use itertools::Itertools as _;
use swelkie_protocol::text::short;
use swelkie_spec::Key;

/// Splits the `text` of the option `key` at the commas that are not in parentheses.
///
/// # Errors
/// Returns an error if a comma may be part of a number, as in `1,5s` or `1,000`, or if a value is
/// listed twice.
pub(crate) fn split(key: Key, text: &str) -> Result<Vec<String>, String> {
    let mut depth = 0;
    let is_separator = |character: char| {
        depth += i32::from(character == '(') - i32::from(character == ')');
        character == ',' && depth == 0
    };
    let values: Vec<&str> = text.split(is_separator).map(str::trim).collect();
    if let [only] = values[..] {
        return Ok(vec![only.to_owned()]);
    }

    for value in &values {
        let expected = match key {
            Key::Latency if value.parse::<f64>().is_ok() => {
                "each latency needs a unit, as in 10ms,1.5s"
            }
            Key::Loss if !value.ends_with('%') => "each loss needs a `%`, as in 0%,0.5%",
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
    Ok(values.into_iter().map(str::to_owned).collect())
}
