//! The JSON Schema of a schedule file, for editors.
//!
//! The schema is derived from the types in `format.rs`. The transforms in this module add the rules
//! that those types do not express.

use schemars::{Schema, schema_for};
use serde_json::{Map, Value, json};

use super::dynamic::Reference;
use super::entries::Keyword;
use super::format::{ClockTable, Document};
use super::kinds::FaultKind;
use super::names::SET_KEYWORDS;

/// Returns the JSON Schema (draft 2020-12) of a schedule file.
#[must_use]
pub fn schema() -> Value {
    schema_for!(Document).to_value()
}

/// Adds the keys that each kind of fault requires or forbids to the schema of `[[fault]]`.
pub(crate) fn add_rules_per_kind(schema: &mut Schema) {
    let properties = schema.get("properties").and_then(Value::as_object);
    let properties = properties.expect("the schema of a struct has properties");
    let rules = FaultKind::ALL.map(|kind| {
        let forbidden: Map<String, Value> = properties
            .keys()
            .filter(|key| !kind.accepts_key(key))
            .map(|key| (key.clone(), json!(false)))
            .collect();
        let mut required = kind.required_keys().to_vec();
        let mut rule = json!({ "properties": forbidden });
        if required.contains(&"probability") {
            required.retain(|&key| key != "probability");
            rule["anyOf"] = each_required(["probability", "match", "count"]);
        }
        if kind == FaultKind::Clock {
            rule["anyOf"] = each_required(ClockTable::KEYS);
        }
        if kind.targets_processes() {
            required.push("targets");
        }
        rule["required"] = json!(required);
        json!({
            "if": { "properties": { "kind": { "const": kind } }, "required": ["kind"] },
            "then": rule,
        })
    });
    schema.insert("allOf".to_owned(), json!(rules));
}

/// Offers the keywords that can be used in place of names as completions.
pub(crate) fn suggest_keywords(schema: &mut Schema) {
    let keywords = Keyword::ALL
        .map(Keyword::name)
        .into_iter()
        .chain(SET_KEYWORDS);
    schema.insert("examples".to_owned(), keywords.collect());
}

/// Adds the built-in dynamic names to the completions of [`suggest_keywords`].
pub(crate) fn suggest_dynamic_names(schema: &mut Schema) {
    if let Some(Value::Array(examples)) = schema.get_mut("examples") {
        examples.extend(Reference::BUILT_IN.map(|reference| json!(reference.name())));
    }
}

/// Requires a trigger to have exactly one event.
pub(crate) fn require_one_event(schema: &mut Schema) {
    let events = each_required(["sent", "delivered", "log", "disk"]);
    schema.insert("oneOf".to_owned(), events);
}

/// Returns an array with one schema per key, which requires that key.
fn each_required<const N: usize>(keys: [&str; N]) -> Value {
    keys.iter()
        .map(|key| json!({ "required": [key] }))
        .collect()
}

/// Rejects an empty array and an array with duplicates.
pub(crate) fn require_unique_items(schema: &mut Schema) {
    schema.insert("minItems".to_owned(), json!(1));
    schema.insert("uniqueItems".to_owned(), json!(true));
}
