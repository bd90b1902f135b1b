//! Exact arithmetic on the text of plain decimal numbers, such as `12`, `1.5` or `.5`.

/// The number of decimals that [`scaled`] reads. Even for an hour, the rest is far below a
/// nanosecond.
const MAX_DECIMALS: usize = 20;

/// Splits a leading decimal number from the rest of `text`.
pub(super) fn split_number(text: &str) -> Option<(&str, &str)> {
    let end = text
        .find(|character: char| !character.is_ascii_digit() && character != '.')
        .unwrap_or(text.len());
    let (number, rest) = text.split_at(end);

    let is_valid = match number.split_once('.') {
        Some((_, fraction)) => !fraction.is_empty() && !fraction.contains('.'),
        None => !number.is_empty(),
    };
    is_valid.then_some((number, rest))
}

/// Returns `number` times `unit`, rounded to an integer, or `None` on overflow.
pub(super) fn scaled(number: &str, unit: u64) -> Option<u128> {
    let unit = u128::from(unit);
    let (integer, fraction) = number.split_once('.').unwrap_or((number, ""));
    let decimals = &fraction[..fraction.len().min(MAX_DECIMALS)];

    let whole = parse_digits(integer)?.checked_mul(unit)?;
    let numerator = parse_digits(decimals)? * unit;
    let denominator = 10u128.pow(decimals.len() as u32);
    whole.checked_add((numerator + denominator / 2) / denominator)
}

/// Parses a run of digits, which is zero if it is empty. Returns `None` on overflow.
fn parse_digits(digits: &str) -> Option<u128> {
    if digits.is_empty() {
        return Some(0);
    }
    digits.parse().ok()
}

/// Returns the `f64` nearest to `number` times 10^`exponent`.
pub(super) fn decimal(number: &str, exponent: i32) -> f64 {
    let text = format!("{number}e{exponent}");
    text.parse().expect("a plain decimal number parses as f64")
}

/// Moves the decimal point of `number` by `places` to the right, or to the left if it is negative.
pub(super) fn shift(number: &str, places: i32) -> String {
    let (integer, fraction) = number.split_once('.').unwrap_or((number, ""));

    // Pad both ends with zeros, so that the new point lies within the digits.
    let padding = "0".repeat(places.unsigned_abs() as usize);
    let digits = format!("{padding}{integer}{fraction}{padding}");
    let point = (padding.len() + integer.len()).saturating_add_signed(places as isize);
    let (before_point, after_point) = digits.split_at(point);

    let new_integer = match before_point.trim_start_matches('0') {
        "" => "0",
        trimmed => trimmed,
    };
    match after_point.trim_end_matches('0') {
        "" => new_integer.to_owned(),
        new_fraction => format!("{new_integer}.{new_fraction}"),
    }
}
