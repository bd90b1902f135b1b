//! The JSON Schema of suite files, for editors.

use schemars::generate::SchemaSettings;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde_json::{Map, Value};
use std::borrow::Cow;
use swelkie_spec::{Form, Key, Shorthand};

use super::Document;
use super::keys::{Count, ExpectKey, PositiveSeconds, Repeat, SeedsKey};
use super::table::{TableKey, TestTable};
use crate::names;

/// Returns the JSON Schema of suite files.
#[must_use]
pub fn schema() -> Value {
    SchemaSettings::draft2020_12()
        .into_generator()
        .into_root_schema_for::<Document>()
        .to_value()
}

impl JsonSchema for TestTable {
    fn schema_name() -> Cow<'static, str> {
        "TestOptions".into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        let mut properties = Map::new();
        for key in TableKey::all() {
            let mut schema = value_schema(key, generator);
            schema.insert("description".to_owned(), description(key).into());
            properties.insert(key.name().to_owned(), schema.to_value());
        }
        json_schema!({
            "description": "The options of a test.",
            "type": "object",
            "properties": properties,
            "additionalProperties": false,
        })
    }
}

fn description(key: TableKey) -> &'static str {
    match key {
        TableKey::Option(key) => key.help(),
        TableKey::StressCount => "Run this many seeds, regardless of the verdicts",
        TableKey::StressDuration => {
            "Run seeds for this long, regardless of the verdicts; a bare number means seconds"
        }
        TableKey::Name => "The name of the test, unique within the suite",
        TableKey::Needs => "An earlier test that must pass; otherwise this test is skipped",
        TableKey::Seeds => r#"The seeds to run: an array, a range such as "1..=20", or a count"#,
        TableKey::Repeat => "The number of runs per seed",
        TableKey::Expect => {
            r#"The expected result: "valid", "valid-or-vacuous", "invalid", "unknown", or a table such as { validity = "invalid", kind = "lost" }"#
        }
        TableKey::Budget => r#"The time limit for all runs of the test together, such as "1m""#,
        TableKey::Added => {
            "What the test does, if it is an addition to the original tests of a challenge"
        }
    }
}

fn value_schema(key: TableKey, generator: &mut SchemaGenerator) -> Schema {
    match key {
        TableKey::Option(key) => option_schema(key),
        TableKey::StressCount => generator.subschema_for::<Count>(),
        TableKey::StressDuration | TableKey::Budget => generator.subschema_for::<PositiveSeconds>(),
        TableKey::Name | TableKey::Needs | TableKey::Added => generator.subschema_for::<String>(),
        TableKey::Seeds => generator.subschema_for::<SeedsKey>(),
        TableKey::Repeat => generator.subschema_for::<Repeat>(),
        TableKey::Expect => generator.subschema_for::<ExpectKey>(),
    }
}

/// Returns the schema of an option's value. Known names are only examples, because a value such as
/// a built-in node may also have parameters.
fn option_schema(key: Key) -> Schema {
    let examples: Vec<&str> = names::known(key).iter().map(|known| known.name).collect();
    let single = if examples.is_empty() {
        json_schema!({ "type": ["string", "number"] })
    } else {
        json_schema!({ "type": "string", "examples": examples })
    };

    match key.form() {
        Form::Switch => json_schema!({ "type": "boolean" }),
        Form::Single => single,
        Form::Choice(words) => json_schema!({ "enum": words }),
        Form::Schedule => json_schema!({ "type": ["string", "object"] }),
        Form::List(shorthand) => {
            let array = json_schema!({ "type": "array", "items": single });
            let mut forms = vec![array.clone()];
            if shorthand == Shorthand::Table {
                forms.push(json_schema!({ "type": "object", "additionalProperties": single }));
            } else if shorthand == Shorthand::TableOfLists {
                let list = json_schema!({ "anyOf": [array, single] });
                forms.push(json_schema!({ "type": "object", "additionalProperties": list }));
            }
            forms.push(single);
            json_schema!({ "anyOf": forms })
        }
    }
}
