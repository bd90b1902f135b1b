use serde::{Deserialize, Serialize};

use crate::strategies::flood::Retry;
use crate::strategy::probe::PlainNames;
use crate::strategy::{Peer, Rumor, StrategyNode, Wire, wire};
use crate::testing::TestBench;

#[derive(Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename = "all")]
struct AllFields {
    #[serde(with = "wire::rumor")]
    rumor: Rumor,
    #[serde(with = "wire::rumors")]
    rumors: Vec<Rumor>,
    #[serde(with = "wire::peer")]
    peer: Peer,
    #[serde(with = "wire::peers")]
    peers: Vec<Peer>,
    number: u64,
    #[serde(with = "wire::bytes")]
    bytes: Vec<u8>,
    #[serde(with = "wire::keys")]
    keys: Vec<u64>,
    #[serde(with = "wire::key")]
    key: u64,
}

impl Wire for AllFields {}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Message {
    Ping,
    Gossip {
        #[serde(with = "wire::rumors")]
        rumors: Vec<Rumor>,
    },
}

impl Wire for Message {}

const ALL_FIELDS: &str = r#"{"type":"all","rumor":7,"rumors":[1,0],"peer":"n2","peers":["n0","n11"],"number":18446744073709551615,"bytes":"AP8HCA==","keys":"/v////////8DAAAAAAAAAA==","key":"AQAAAAAAAAA="}"#;

fn all_fields() -> AllFields {
    AllFields {
        rumor: Rumor(7),
        rumors: vec![Rumor(1), Rumor(0)],
        peer: Peer(2),
        peers: vec![Peer(0), Peer(11)],
        number: u64::MAX,
        bytes: vec![0, 255, 7, 8],
        keys: vec![u64::MAX - 1, 3],
        key: 1,
    }
}

fn decode<M: Wire>(json: &str) -> Option<M> {
    wire::decode(json, &mut PlainNames::default()).ok()
}

#[test]
fn struct_round_trips() {
    assert_eq!(
        wire::encode(&all_fields(), &PlainNames::default()),
        ALL_FIELDS
    );
    assert_eq!(decode(ALL_FIELDS), Some(all_fields()));
}

#[test]
fn enum_round_trips() {
    let rumors = vec![Rumor(3)];
    for (message, json) in [
        (Message::Ping, r#"{"type":"ping"}"#),
        (
            Message::Gossip { rumors },
            r#"{"type":"gossip","rumors":[3]}"#,
        ),
    ] {
        assert_eq!(wire::encode(&message, &PlainNames::default()), json);
        assert_eq!(decode(json), Some(message));
    }
}

#[test]
fn accepts_any_equivalent_json() {
    let json = r#"{ "keys":"/v////////8DAAAAAAAAAA==", "key" : "AQAAAAAAAAA=","x":[{}],
        "bytes":"AP8HCA==","number":18446744073709551615,"peers":["n0","stranger","n\u00311"],
        "peer":"n2","rumors":[1, 0],"rum\u006fr":7,"type":"a\u006cl"}"#;
    assert_eq!(decode(json), Some(all_fields()));
}

#[test]
fn null_is_an_empty_list() {
    let message = decode(r#"{"type":"gossip","rumors":null}"#);
    assert_eq!(message, Some(Message::Gossip { rumors: Vec::new() }));
}

#[test]
fn malformed_messages_are_rejected() {
    for (valid, invalid) in [
        (r#""type":"all","#, ""),
        (r#""all""#, r#""other""#),
        (r#""all""#, "3"),
        (r#""rumor":7,"#, ""),
        (r#""n2""#, r#""n99""#),
        ("[1,0]", r#"{"a":1}"#),
        ("[1,0]", "[1,,0]"),
        ("AQAAAAAAAAA=", "AQ=="),
        ("AQAAAAAAAAA=", ""),
        ("}", ""),
    ] {
        let json = ALL_FIELDS.replace(valid, invalid);
        assert_eq!(decode::<AllFields>(&json), None, "{json}");
    }
    assert_eq!(decode::<Message>(r#"{"type":"pong"}"#), None);
}

#[test]
fn values_keep_their_exact_text() {
    let values = r#"[12345678901234567890123,{"b": 1.50,"a":null},1e999]"#;
    let gossip = format!(r#"{{"type":"gossip","messages":{values}}}"#);
    let mut node = TestBench::new(StrategyNode::<Retry>::default());
    let ack = format!(r#"n2 {{"type":"gossip_ok","messages":{values}}}"#);
    assert!(node.receive("n2", &gossip).contains(&ack));
}
