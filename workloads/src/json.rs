//! Allocation-free access to arrays in [canonical](swelkie_checkers::canonical) JSON.
//!
//! The items of a canonical array are canonical too, so they are equal values exactly if they
//! are equal strings.

use swelkie_protocol::json::end_of_string;

/// Returns the items of an array, or `None` for any other value.
pub(crate) fn items(json: &str) -> Option<impl Iterator<Item = &str>> {
    let mut rest = json.strip_prefix('[')?.strip_suffix(']')?;
    Some(std::iter::from_fn(move || {
        if rest.is_empty() {
            return None;
        }
        let (item, tail) = rest.split_at(item_length(rest));
        rest = tail.strip_prefix(',').unwrap_or(tail);
        Some(item)
    }))
}

/// Returns the items of an array of exactly `N` items.
pub(crate) fn tuple<const N: usize>(json: &str) -> Option<[&str; N]> {
    let mut items = items(json)?;
    let mut tuple = [""; N];
    for slot in &mut tuple {
        *slot = items.next()?;
    }
    items.next().is_none().then_some(tuple)
}

/// Returns `[]` for null, which is how Go encodes an empty slice.
pub(crate) fn null_as_empty(json: &str) -> &str {
    if json == "null" { "[]" } else { json }
}

/// Returns the length of the first of some comma-separated values.
fn item_length(values: &str) -> usize {
    let mut depth = 0;
    let mut index = 0;
    while let Some(byte) = values.as_bytes().get(index) {
        match byte {
            b'"' => {
                index = end_of_string(values.as_bytes(), index);
                continue;
            }
            b'[' | b'{' => depth += 1,
            b']' | b'}' => depth -= 1,
            b',' if depth == 0 => return index,
            _ => {}
        }
        index += 1;
    }
    values.len()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn splits_only_at_top_level_commas() {
        let parts = [r#""],\",\\""#, "[1,[2]]", r#"{"a":1,"é":2}"#, "null"];
        let array = format!("[{}]", parts.join(","));
        assert_eq!(tuple(&array), Some(parts));
        assert_eq!((tuple::<3>(&array), tuple::<5>(&array)), (None, None));
        assert_eq!((tuple("[]"), tuple::<0>("7")), (Some([]), None));
    }
}
