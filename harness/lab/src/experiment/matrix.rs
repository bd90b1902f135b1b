//! A matrix of conditions: lists of values, and every combination of them.

use std::collections::BTreeMap;

use swelkie_protocol::text::toml::Spanned;

/// One value or several, as text, each with its place in a file.
pub type Values = Vec<Spanned<String>>;

/// One value for each name.
pub type Combination = BTreeMap<String, Spanned<String>>;

/// Every combination of these values, the last name changing fastest.
pub fn combinations(axes: &[(String, Values)]) -> Vec<Combination> {
    let mut all = vec![Combination::new()];
    for (name, values) in axes {
        all = all
            .iter()
            .flat_map(|before| {
                values.iter().map(move |value| {
                    let mut combination = before.clone();
                    combination.insert(name.clone(), value.clone());
                    combination
                })
            })
            .collect();
    }
    all
}

/// `text` with the value of each `{name}` in its place.
///
/// # Errors
/// If a name has no value.
pub fn filled(text: &str, values: &Combination) -> Result<String, String> {
    let mut out = String::new();
    let mut rest = text;
    while let Some((before, after)) = rest.split_once('{') {
        let Some((name, after)) = after.split_once('}') else {
            return Err(format!("`{text}`: a brace is not closed"));
        };
        let Some(value) = values.get(name) else {
            return Err(format!("`{text}`: there is no `{name}` under `vary`"));
        };
        out.push_str(before);
        out.push_str(value.get_ref());
        rest = after;
    }
    out.push_str(rest);
    Ok(out)
}
