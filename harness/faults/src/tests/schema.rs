//! The JSON Schema and the parser agree on which files are valid.
//!
//! These tests check the parser. They record each file for the Python step of `.ci/run`, which
//! checks the schema.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::Write as _;
use std::path::Path;

use proptest::prelude::*;
use serde_json::{Value, json};

use super::roundtrip::{any_fault, any_network};
use super::*;
use crate::keyword::Keyword;

/// Records whether the schema must accept `document`, if `SWELKIE_SCHEMA_CASES` names a directory.
/// `harness/cli/tests/exports/check.py` checks the cases with a JSON Schema validator.
fn record_schema_case(document: &Value, is_valid: bool) {
    let Some(directory) = std::env::var_os("SWELKIE_SCHEMA_CASES") else {
        return;
    };
    let path = Path::new(&directory).join("faults.jsonl");
    let mut file = File::options()
        .create(true)
        .append(true)
        .open(path)
        .unwrap();

    // Write each line at once, because tests append concurrently.
    let case = json!({ "document": document, "valid": is_valid });
    file.write_all(format!("{case}\n").as_bytes()).unwrap();
}

/// Asserts that the parser accepts a file, and records that the schema must accept it too.
fn assert_accepted(text: &str) {
    plan(text);
    record_schema_case(&toml::from_str(text).unwrap(), true);
}

/// Returns the keys that the schema defines for a table.
fn keys_of(table: &str) -> Vec<String> {
    let schema = schema();
    let properties = schema["$defs"][table]["properties"].as_object();
    properties.expect("a table").keys().cloned().collect()
}

/// Returns a valid TOML value for a key.
fn example(key: &str) -> &'static str {
    match key {
        "name" => "'first'",
        "at" | "for" | "every" | "ahead" | "behind" | "interval" | "until" => "'5s'",
        "probability" | "drift" | "loss" | "duplicate" => "'25%'",
        "delay" | "latency" | "client-latency" | "slow" => "'100ms'",
        "bandwidth" => "'1MB/s'",
        "reorder" => "{ probability = '25%', delay = '100ms' }",
        "clock" => "{ ahead = '5s', drift = '1%' }",
        "disk-error" => "{ error = 'eio', call = 'sync', probability = '25%' }",
        "error" => "'short-write'",
        "request" => "{ type = 'compact' }",
        "call" => "'sync'",
        "mode" => "'flip'",
        "file" => "'*.wal'",
        "offset" | "bits" => "1",
        "targets" | "from" | "to" => "'one'",
        "between" => "['n0', ['n1', 'n2']]",
        "sides" => "[['n0'], ['n1', 'n2']]",
        "grudge" => "{ n0 = ['n1', 'n2'] }",
        "match" => "{ type = 'gossip', entry = { term = 2 } }",
        "skip" | "count" | "times" => "2",
        "on" => "{ sent = { type = 'vote' }, from = 'n0', to = 'clients', skip = 1, times = 2 }",
        "optional" | "fifo" | "synced" => "true",
        "forever" | "wipe" => "true",
        "unsynced" => "'lost'",
        "link" => "[]",
        _ => panic!("add an example for `{key}`"),
    }
}

/// Writes a table with an example value for each distinct key.
fn table<'a>(header: &str, keys: impl IntoIterator<Item = &'a str>) -> String {
    let values: BTreeMap<_, _> = keys.into_iter().map(|key| (key, example(key))).collect();
    let lines = values
        .iter()
        .map(|(key, value)| format!("{key} = {value}\n"));
    format!("{header}\n{}", lines.collect::<String>())
}

#[test]
fn every_network_and_random_key_is_accepted() {
    for key in keys_of("NetworkTable") {
        assert_accepted(&table("[network]", [key.as_str()]));
    }
    for key in keys_of("LinkTable") {
        assert_accepted(&table("[[network.link]]", ["loss", &key]));
    }
    let header = format!(
        "[random]\nkinds = {:?}",
        FaultKind::ALL.map(FaultKind::name)
    );
    for key in keys_of("RandomTable").iter().filter(|key| *key != "kinds") {
        assert_accepted(&table(&header, [key.as_str()]));
    }
}

/// Returns the keys of a minimal fault of this kind, apart from `kind`.
fn minimal_keys(kind: FaultKind) -> Vec<&'static str> {
    let mut keys = kind.required_keys().to_vec();
    if kind == FaultKind::Clock {
        keys.push("behind");
    }
    if kind.requires_targets() {
        keys.push(kind.selector_keys()[0]);
    }
    keys
}

#[test]
fn parser_and_schema_accept_same_keys() {
    for key in keys_of("FaultTable").iter().filter(|key| *key != "kind") {
        for kind in FaultKind::ALL {
            let mut keys = minimal_keys(kind);
            if kind.selector_keys().contains(&key.as_str()) {
                keys.retain(|other| !kind.selector_keys().contains(other));
            }
            if key == "times" {
                keys.push("every");
            }
            if matches!(key.as_str(), "every" | "times") && !kind.is_instantaneous() {
                keys.push("for");
            }
            let mut header = format!("[[fault]]\nkind = '{kind}'");
            match key.as_str() {
                "until" => header += "\nuntil = { log = 'done' }",
                "after" => {
                    let first = "[[fault]]\nname = 'first'\nkind = 'restart'\ntargets = 'n0'";
                    header = format!("{first}\n{header}\nafter = 'first'");
                }
                key => keys.push(key),
            }
            let text = table(&header, keys);
            if kind.accepts_key(key) {
                assert_accepted(&text);
            } else {
                assert_rejected(&text);
            }
        }
    }
}

#[test]
fn parser_and_schema_require_same_keys() {
    for kind in FaultKind::ALL {
        for omitted in minimal_keys(kind) {
            let keys = minimal_keys(kind).into_iter().filter(|key| *key != omitted);
            assert_rejected(&table(&format!("[[fault]]\nkind = '{kind}'"), keys));
        }
    }
}

/// Asserts that the parser rejects a file, and records that the schema must reject it too.
fn assert_rejected(text: &str) {
    assert!(
        parse("faults.toml", text).is_err(),
        "the parser accepts\n{text}"
    );
    record_schema_case(&toml::from_str(text).unwrap(), false);
}

#[test]
fn parser_and_schema_reject_invalid_values() {
    let kill = "[[fault]]\nkind = 'kill'\n";
    let partition = "[[fault]]\nkind = 'partition'\nat = '1s'\n";
    for text in [
        "[network]\nloss = 25",
        "[network]\nloss = '25'",
        "[network]\nlatency = '100'",
        "[network]\nlatency = '100ms exponentail'",
        "[network]\nbandwidth = '1MB'",
        "[network]\nlatency-dist = 'uniform'",
        "[[faults]]",
        "[[fault]]\nkind = 'partion'\nat = '1s'",
        "[random]\nkinds = []",
        "[random]\nkinds = ['kill', 'kill']",
        "[random]\nkinds = ['kill']\ntargets = 'some'",
        "[groups]\nleader = { first-sent = {} }",
        &format!("{partition}count = 0"),
        &format!("{partition}match = 'gossip'"),
        &format!("{partition}on = {{ from = 'n0' }}"),
        &format!("{partition}on = {{ sent = {{}}, log = 'x' }}"),
        &format!("{partition}on = {{ sent = {{}}, times = 0 }}"),
        &format!("{partition}sides = [['n0']]"),
        &format!("{partition}between = ['n0', 'n1', 'n2']"),
        &format!("{kill}at = 5\ntargets = 'one'"),
        &format!("{kill}at = '5'\ntargets = 'one'"),
        &format!("{kill}at = '5s'\ntargets = 'one'\nname = ''"),
        &format!("{kill}at = '5s'\ntargets = 'one'\nforever = 'yes'"),
    ] {
        assert_rejected(text);
    }
}

#[test]
fn schema_suggests_keywords() {
    let schema = schema();
    let examples = &schema["$defs"]["FaultTable"]["properties"]["targets"]["examples"];
    for keyword in Keyword::ALL {
        assert!(
            examples.as_array().unwrap().contains(&json!(keyword)),
            "{keyword:?}"
        );
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(40))]

    #[test]
    fn schema_accepts_parsed_and_written_schedules(
        faults in prop::collection::vec(any_fault(), 0..3),
        network in any_network(),
    ) {
        let text = format!("{network}[groups]\nleft = ['n0', 'n1']\n{}", faults.concat());
        assert_accepted(&text);
        let plan = plan(&text);
        assert_accepted(&to_toml(&plan.schedule, &plan.network, &cluster(5), "", |_| None));
    }
}
