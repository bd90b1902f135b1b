//! Transforms that add to the JSON Schema the rules that the types of the tables do not express.

use schemars::Schema;
use serde_json::{Map, Value, json};

use crate::dynamic::Reference;
use crate::keyword::{Keyword, SET_KEYWORDS};
use crate::kinds::{CLOCK_KEYS, FaultKind};

/// Adds the keys that each kind of fault requires or forbids to the schema of `[[fault]]`.
pub(super) fn add_rules_per_kind(schema: &mut Schema) {
    let properties = schema
        .get("properties")
        .and_then(Value::as_object)
        .expect("the schema of a struct has properties");
    let rules = FaultKind::ALL.map(|kind| {
        json!({
            "if": { "properties": { "kind": { "const": kind } }, "required": ["kind"] },
            "then": rule_for(kind, properties),
        })
    });
    schema.insert("allOf".to_owned(), json!(rules));
}

/// Returns the schema that a fault of this `kind` must satisfy. `properties` has every key of
/// `[[fault]]`.
fn rule_for(kind: FaultKind, properties: &Map<String, Value>) -> Value {
    let forbidden: Map<String, Value> = properties
        .keys()
        .filter(|key| !kind.accepts_key(key))
        .map(|key| (key.clone(), json!(false)))
        .collect();
    let mut rule = json!({ "properties": forbidden });

    let mut required = kind.required_keys().to_vec();
    if required.contains(&"probability") {
        // With `match` or `count`, the probability has a default.
        required.retain(|&key| key != "probability");
        rule["anyOf"] = each_required(["probability", "match", "count"]);
    } else if kind == FaultKind::Clock {
        // Each clock key is optional, but a fault without any would have no effect.
        rule["anyOf"] = each_required(CLOCK_KEYS);
    }
    if kind.requires_targets() {
        required.push("targets");
    }
    rule["required"] = json!(required);
    rule
}

/// Offers the keywords that can be used in place of names as completions.
pub(super) fn suggest_keywords(schema: &mut Schema) {
    let keywords = Keyword::ALL
        .map(Keyword::name)
        .into_iter()
        .chain(SET_KEYWORDS);
    schema.insert("examples".to_owned(), keywords.collect());
}

/// Adds the built-in dynamic names to the completions of [`suggest_keywords`].
pub(super) fn suggest_dynamic_names(schema: &mut Schema) {
    if let Some(Value::Array(examples)) = schema.get_mut("examples") {
        examples.extend(Reference::BUILT_IN.map(|reference| json!(reference.name())));
    }
}

/// Requires a trigger to have exactly one event.
pub(super) fn require_one_event(schema: &mut Schema) {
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
pub(super) fn require_unique_items(schema: &mut Schema) {
    schema.insert("minItems".to_owned(), json!(1));
    schema.insert("uniqueItems".to_owned(), json!(true));
}
