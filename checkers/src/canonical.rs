//! Canonical JSON text, so that equal values are equal strings.
//!
//! Integers keep every digit: 128-bit ids are common, and parsing them as floats would make
//! distinct ids equal. As in Maelstrom, an integer and a float (`1` and `1.0`) are different
//! values.

use std::borrow::Cow;
use std::collections::BTreeMap;

use serde::de::Error;
use serde_json::value::RawValue;

/// The nesting limit, which matches that of `serde_json`.
const MAX_DEPTH: usize = 128;

/// The significant digits of an `f64`. Longer decimals are kept as written.
const EXACT_DIGITS: usize = 17;

/// Returns the canonical form of a JSON text.
///
/// The canonical form has no whitespace, sorted keys, and a single representation of each string
/// and number. If a key occurs more than once, its last value is used.
///
/// # Errors
/// Returns an error if `json` is not valid JSON or is nested more than 128 levels deep.
pub fn canonical(json: &str) -> serde_json::Result<String> {
    let raw: &RawValue = serde_json::from_str(json)?;
    canonicalize(raw.get()).map(Cow::into_owned)
}

/// Like [`canonical`], but faster, for text that a JSON parser has already accepted.
///
/// # Errors
/// Returns an error if the value is nested too deeply or has an unpaired surrogate.
pub fn canonicalize(json: &str) -> serde_json::Result<Cow<'_, str>> {
    if let Some(text) = strip_spaces(json, 0) {
        return Ok(text);
    }
    let mut text = String::with_capacity(json.len());
    write_canonical(json, 0, &mut text)?;
    Ok(text.into())
}

/// Canonicalizes the common values whose spellings differ only in spaces: null, unsigned integers,
/// strings without spaces or escapes, and arrays of these. Returns `None` for all others.
///
/// `json` must be valid. `depth` is the number of arrays and objects around it.
fn strip_spaces(json: &str, mut depth: usize) -> Option<Cow<'_, str>> {
    let mut in_string = false;
    let mut has_spaces = false;
    for byte in json.bytes() {
        match byte {
            b'"' => in_string = !in_string,
            b'\\' | b' ' if in_string => return None,
            _ if in_string => {}
            // Valid JSON can spell only `null` with these letters.
            b'0'..=b'9' | b',' | b'n' | b'u' | b'l' => {}
            b'[' if depth < MAX_DEPTH => depth += 1,
            b']' => depth -= 1,
            b' ' => has_spaces = true,
            _ => return None,
        }
    }

    let mut text = Cow::Borrowed(json);
    if has_spaces {
        text.to_mut().retain(|c| c != ' ');
    }
    Some(text)
}

/// Appends the canonical form of `json`, which is nested `depth` levels deep, to `out`.
fn write_canonical(json: &str, depth: usize, out: &mut String) -> serde_json::Result<()> {
    if depth > MAX_DEPTH {
        return Err(Error::custom("nested more than 128 levels deep"));
    }
    if let Some(text) = strip_spaces(json, depth) {
        out.push_str(&text);
        return Ok(());
    }

    let json = json.trim();
    match json.as_bytes()[0] {
        b'{' => write_object(json, depth, out)?,
        b'[' => write_array(json, depth, out)?,
        b'"' => {
            let string: String = serde_json::from_str(json)?;
            out.push_str(&serde_json::to_string(&string)?);
        }
        b'-' | b'0'..=b'9' => out.push_str(&canonical_number(json)?),
        _ => out.push_str(json),
    }
    Ok(())
}

fn write_object(json: &str, depth: usize, out: &mut String) -> serde_json::Result<()> {
    let fields: BTreeMap<String, &RawValue> = serde_json::from_str(json)?;

    out.push('{');
    for (index, (key, value)) in fields.iter().enumerate() {
        if index > 0 {
            out.push(',');
        }
        out.push_str(&serde_json::to_string(key)?);
        out.push(':');
        write_canonical(value.get(), depth + 1, out)?;
    }
    out.push('}');
    Ok(())
}

fn write_array(json: &str, depth: usize, out: &mut String) -> serde_json::Result<()> {
    let entries: Vec<&RawValue> = serde_json::from_str(json)?;

    out.push('[');
    for (index, entry) in entries.iter().enumerate() {
        if index > 0 {
            out.push(',');
        }
        write_canonical(entry.get(), depth + 1, out)?;
    }
    out.push(']');
    Ok(())
}

/// Returns the canonical form of a JSON number. Integers are never parsed, so they keep every
/// digit.
fn canonical_number(json: &str) -> serde_json::Result<String> {
    let is_integer = !json.contains(['.', 'e', 'E']);
    if is_integer {
        let integer = if json == "-0" { "0" } else { json };
        return Ok(integer.to_owned());
    }

    let mantissa = json.split(['e', 'E']).next().unwrap_or(json);
    let significant_digits = mantissa
        .trim_start_matches(['-', '0', '.'])
        .bytes()
        .filter(u8::is_ascii_digit)
        .count();

    match json.parse::<f64>() {
        Ok(0.0) if significant_digits == 0 => Ok("0.0".to_owned()),
        Ok(float) if float.is_finite() && float != 0.0 && significant_digits <= EXACT_DIGITS => {
            serde_json::to_string(&float)
        }
        // The number overflows, underflows or loses digits as an `f64`.
        _ => Ok(json.to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use swelkie_testing::test_size;

    use super::canonical;

    #[test]
    fn equal_values_have_equal_text() {
        for (left, right) in [
            (r#"{"a":1,"b":[2, {}]}"#, r#" { "b":[2,{ }],"a":1 }"#),
            (r#""A\u0042""#, r#""AB""#),
            ("1.50", "1.5"),
            ("1e3", "1000.0"),
            ("-0", "0"),
            ("-0.0", "0e5"),
            (r#"{"a":1,"a":2}"#, r#"{"a":2}"#),
        ] {
            assert_eq!(canonical(left).unwrap(), canonical(right).unwrap());
        }
    }

    #[test]
    fn distinct_values_survive_beyond_float_precision() {
        for (left, right) in [
            (
                "340282366920938463463374607431768211455",
                "340282366920938463463374607431768211454",
            ),
            ("-9223372036854775809", "-9223372036854775810"),
            ("[12345678901234567890123]", "[12345678901234567890124]"),
            ("0.1234567890123456789012", "0.1234567890123456789013"),
            ("1e400", "1e401"),
            ("1e-400", "0.0"),
            ("1", "1.0"),
            (r#"[1, "a b"]"#, r#"[1, "ab"]"#),
            ("1", "\"1\""),
            ("null", "\"null\""),
        ] {
            assert_ne!(canonical(left).unwrap(), canonical(right).unwrap());
        }
    }

    #[test]
    fn rejects_invalid_and_deeply_nested_json() {
        for text in ["", "{", "01", "nul", "\"\\ud800\"", "1 2", "[1,]"] {
            assert!(canonical(text).is_err(), "{text}");
        }
        let deep = |depth| "[".repeat(depth) + &"]".repeat(depth);
        assert!(canonical(&deep(100)).is_ok());
        assert!(canonical(&deep(test_size(1_000, 100_000))).is_err());
    }
}
