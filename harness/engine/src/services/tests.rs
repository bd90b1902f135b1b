//! Tests of the behavior common to all services, and model tests of the linearizable ones.

use std::collections::BTreeMap;

use bytes::Bytes;
use proptest::prelude::*;
use serde_json::value::RawValue;
use swelkie_network::Endpoint;
use swelkie_protocol::{Body, Rng, Seed};
use swelkie_testing::test_size;

use super::{LinKv, LinTso, Service, all};

/// Sends a request and returns the text of the reply.
pub(super) fn call(service: &mut dyn Service, client: u32, request: &str, rng: &mut Rng) -> String {
    let body = Body::from_json(Bytes::copy_from_slice(request.as_bytes())).compact();
    let reply = service.handle(Endpoint(client), &body, rng);
    String::from_utf8(reply.as_bytes().to_vec()).unwrap()
}

/// Returns the JSON text of a field of a reply.
pub(super) fn field(reply: &str, name: &str) -> Option<String> {
    let fields: BTreeMap<String, &RawValue> = serde_json::from_str(reply).unwrap();
    fields.get(name).map(|field| field.get().to_owned())
}

/// Sends requests from one client in order, and returns the replies.
fn replies<const N: usize>(service: &mut dyn Service, requests: [&str; N]) -> [String; N] {
    let mut rng = Seed(7).fork("services");
    requests.map(|request| call(service, 0, request, &mut rng))
}

#[test]
fn services_have_a_fixed_order() {
    let services = all();
    let names: Vec<_> = services.iter().map(|service| service.name()).collect();
    assert_eq!(names, ["lin-kv", "seq-kv", "lww-kv", "lin-tso"]);
}

#[test]
fn in_reply_to_copies_msg_id_verbatim() {
    for mut service in all() {
        for (id, expected) in [
            ("7", Some("7")),
            ("0", Some("0")),
            (r#""uuid""#, Some(r#""uuid""#)),
            ("null", Some("null")),
        ] {
            let request = format!(r#"{{"type":"read","key":1,"msg_id":{id}}}"#);
            let [answer] = replies(&mut *service, [&request]);
            assert_eq!(
                field(&answer, "in_reply_to").as_deref(),
                expected,
                "{answer}"
            );
        }
        let [reply] = replies(&mut *service, [r#"{"type":"read","key":1}"#]);
        assert_eq!(
            field(&reply, "in_reply_to").as_deref(),
            Some("null"),
            "{reply}"
        );
    }
}

#[test]
fn invalid_requests_get_descriptive_errors() {
    let is_store = |name: &str| name != "lin-tso";
    for (request, code, text) in [
        (
            r#"{"type":"delete","key":1}"#,
            "10",
            "supports read, write and cas, not delete",
        ),
        (
            r#"{"type":"ts"}"#,
            "10",
            "supports read, write and cas, not ts",
        ),
        (r#"{"key":1}"#, "12", "`type` is missing"),
        (
            r#"{"type":7,"key":1}"#,
            "12",
            "`type` must be a string, found 7",
        ),
    ] {
        for mut service in all().into_iter().filter(|service| is_store(service.name())) {
            let request = request.replacen('{', r#"{"msg_id":5,"#, 1);
            let [reply] = replies(&mut *service, [&request]);
            assert_eq!(
                field(&reply, "type").as_deref(),
                Some("\"error\""),
                "{reply}"
            );
            assert_eq!(field(&reply, "code").as_deref(), Some(code), "{reply}");
            assert_eq!(
                field(&reply, "in_reply_to").as_deref(),
                Some("5"),
                "{reply}"
            );
            assert!(field(&reply, "text").unwrap().contains(text), "{reply}");
        }
    }
    let [reply] = replies(&mut LinTso::default(), [r#"{"type":"tso"}"#]);
    assert_eq!(
        reply,
        r#"{"type":"error","code":10,"text":"lin-tso supports ts, not tso","in_reply_to":null}"#
    );
}

/// The requests of `maelstrom_replies.tsv` to which our services reply differently, by `msg_id`.
/// Each has our reply's `type` or `code`, and the reason for the difference.
const DIFFERENCES: [(u64, &str, &str); 7] = [
    (
        21,
        r#""read_ok""#,
        "1e3 is returned as it was written, and not as 1000.0",
    ),
    (
        23,
        "22",
        "a number with more digits than a double is not rounded, so that none are lost",
    ),
    (
        39,
        "22",
        "the text shows the value as JSON instead of EDN, and shortens it",
    ),
    (28, "22", "the text shows the value as JSON instead of EDN"),
    (
        51,
        "10",
        "an error tells the node's author more than silence does",
    ),
    (
        52,
        "12",
        "an error tells the node's author more than silence does",
    ),
    (
        56,
        "10",
        "an error tells the node's author more than silence does",
    ),
];

#[test]
fn replies_match_those_of_maelstrom() {
    let mut services = all();
    let mut rng = Seed(7).fork("services");
    let rows = include_str!("maelstrom_replies.tsv").lines().skip(2);
    assert_eq!(rows.clone().count(), 60);

    for row in rows {
        let [name, request, expected] = row.split('\t').collect::<Vec<_>>()[..] else {
            panic!("expected three columns: {row}");
        };
        // The engine drops an error before it reaches a service.
        if field(request, "type").as_deref() == Some(r#""error""#) {
            assert_eq!(expected, "none");
            continue;
        }

        let service = services.iter_mut().find(|each| each.name() == name);
        let reply = call(&mut **service.unwrap(), 0, request, &mut rng);
        let msg_id = field(request, "msg_id").and_then(|id| id.parse().ok());
        match DIFFERENCES.iter().find(|&&(id, ..)| Some(id) == msg_id) {
            Some(&(_, outcome, reason)) => {
                assert_ne!(reply, expected, "no longer a difference: {reason}");
                let found = field(&reply, "code").or(field(&reply, "type"));
                assert_eq!(found.as_deref(), Some(outcome), "{request}");
            }
            None => assert_eq!(reply, expected, "{request}"),
        }
    }
}

#[test]
fn rejects_deeply_nested_keys() {
    let depth = test_size(20_000, 100_000);
    let deep = format!("{}{}", "[".repeat(depth), "]".repeat(depth));
    let read = format!(r#"{{"type":"read","key":{deep}}}"#);
    let [reply] = replies(&mut LinKv::default(), [&read]);
    assert_eq!(field(&reply, "code").as_deref(), Some("12"), "{reply}");
}

#[test]
fn keys_are_canonical_and_values_verbatim() {
    let value = r#"{"z":123456789012345678901234567890,"a":1.50}"#;
    let write = format!(r#"{{"type":"write","key":{{"b":1,"a":[2]}},"value":{value}}}"#);
    let [_, read, number, string] = replies(
        &mut LinKv::default(),
        [
            &write,
            r#"{"type":"read","key":{ "a":[ 2 ], "b":1 }}"#,
            r#"{"type":"read","key":1}"#,
            r#"{"type":"read","key":"1"}"#,
        ],
    );
    assert_eq!(
        read,
        format!(r#"{{"type":"read_ok","value":{value},"in_reply_to":null}}"#)
    );
    assert_eq!(field(&number, "code").as_deref(), Some("20"));
    assert_eq!(field(&string, "code").as_deref(), Some("20"));
}

#[test]
fn null_is_a_valid_key_and_value() {
    let [write, read, cas] = replies(
        &mut LinKv::default(),
        [
            r#"{"type":"write","key":null,"value":null}"#,
            r#"{"type":"read","key":null}"#,
            r#"{"type":"cas","key":null,"from":null,"to":1}"#,
        ],
    );
    assert_eq!(write, r#"{"type":"write_ok","in_reply_to":null}"#);
    assert_eq!(
        read,
        r#"{"type":"read_ok","value":null,"in_reply_to":null}"#
    );
    assert_eq!(cas, r#"{"type":"cas_ok","in_reply_to":null}"#);
}

#[test]
fn missing_value_is_null() {
    for mut service in all()
        .into_iter()
        .filter(|service| service.name() != "lin-tso")
    {
        // The replicas of lww-kv merge at random, so retry until a request succeeds.
        let mut rng = Seed(7).fork("services");
        let mut retry = |request: &str| {
            let mut replies = (0..50).map(|_| call(&mut *service, 0, request, &mut rng));
            replies.find(|reply| !reply.contains("error"))
        };
        let read = r#"{"type":"read","key":1}"#;
        assert!(retry(r#"{"type":"write","key":1}"#).is_some());
        assert_eq!(
            retry(read).unwrap(),
            r#"{"type":"read_ok","value":null,"in_reply_to":null}"#
        );
        assert!(retry(r#"{"type":"cas","key":1,"to":2}"#).is_some());
        assert!(retry(r#"{"type":"cas","key":1,"from":2}"#).is_some());
        assert!(retry(r#"{"type":"cas","key":1,"from":null,"to":3}"#).is_some());
    }
}

#[test]
fn cas_compares_canonical_values() {
    let [absent, created, failed, done, read] = replies(
        &mut LinKv::default(),
        [
            r#"{"type":"cas","key":"x","from":0,"to":1}"#,
            r#"{"type":"cas","key":"x","from":0,"to":{"a":1,"b":2},"create_if_not_exists":true}"#,
            r#"{"type":"cas","key":"x","from":{"a":1},"to":3,"create_if_not_exists":true}"#,
            r#"{"type":"cas","key":"x","from":{ "b":2, "a":1 },"to":3}"#,
            r#"{"type":"read","key":"x"}"#,
        ],
    );
    assert_eq!(
        absent,
        r#"{"type":"error","code":20,"text":"key does not exist","in_reply_to":null}"#
    );
    assert_eq!(created, r#"{"type":"cas_ok","in_reply_to":null}"#);
    let text = r#""current value {\"a\":1,\"b\":2} is not {\"a\":1}""#;
    assert_eq!(
        failed,
        format!(r#"{{"type":"error","code":22,"text":{text},"in_reply_to":null}}"#)
    );
    assert_eq!(done, r#"{"type":"cas_ok","in_reply_to":null}"#);
    assert_eq!(read, r#"{"type":"read_ok","value":3,"in_reply_to":null}"#);
}

#[test]
fn timestamps_increase_from_zero_across_clients() {
    let mut service = LinTso::default();
    let mut rng = Seed(7).fork("services");
    for expected in 0..100 {
        let client = expected % 3;
        call(&mut service, client, r#"{"type":"read","key":1}"#, &mut rng);
        let reply = call(
            &mut service,
            client,
            r#"{"type":"ts","msg_id":1}"#,
            &mut rng,
        );
        assert_eq!(
            reply,
            format!(r#"{{"type":"ts_ok","ts":{expected},"in_reply_to":1}}"#)
        );
    }
}

proptest! {
    #[test]
    fn lin_kv_matches_a_map_model(
        steps in prop::collection::vec((0..3u32, 0..3u8, 0..3u8, 0..3u8, 0..3u8, any::<bool>()), 0..100),
    ) {
        let mut service = LinKv::default();
        let mut rng = Seed(7).fork("services");
        let mut model = BTreeMap::new();
        for (client, action, key, from, to, create) in steps {
            let (request, expected) = match action {
                0 => (format!(r#"{{"type":"read","key":{key}}}"#), match model.get(&key) {
                    Some(value) => Ok(Some(*value)),
                    None => Err("20"),
                }),
                1 => {
                    model.insert(key, to);
                    (format!(r#"{{"type":"write","key":{key},"value":{to}}}"#), Ok(None))
                }
                _ => {
                    let expected = match model.get(&key) {
                        Some(value) if *value == from => Ok(None),
                        Some(_) => Err("22"),
                        None if create => Ok(None),
                        None => Err("20"),
                    };
                    if expected.is_ok() {
                        model.insert(key, to);
                    }
                    let fields = format!(r#""key":{key},"from":{from},"to":{to}"#);
                    (format!(r#"{{"type":"cas",{fields},"create_if_not_exists":{create}}}"#), expected)
                }
            };
            let reply = call(&mut service, client, &request, &mut rng);
            match expected {
                Ok(value) => {
                    prop_assert!(!reply.contains("error"), "{} got {}", request, reply);
                    prop_assert_eq!(field(&reply, "value"), value.map(|value| value.to_string()));
                }
                Err(code) => {
                    let found = field(&reply, "code");
                    prop_assert_eq!(found.as_deref(), Some(code), "{} got {}", request, reply);
                }
            }
        }
    }
}
