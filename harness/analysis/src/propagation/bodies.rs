//! Extracts values from messages whose format is known.
//!
//! | sender | type | field | contents |
//! |---|---|---|---|
//! | client | `broadcast` | `message` | one value of the broadcast workload |
//! | client | `add` | `element` | one value of the g-set workload |
//! | built-in node | any | `message`, `rumor` | one value |
//! | built-in node | any | `messages`, `rumors` | a list of values |
//! | built-in node | `…_ok` | | no values |
//!
//! An acknowledgment such as `gossip_ok` may list values, but its recipient does not learn them
//! from it.

use std::borrow::Cow;

use serde::Deserialize;
use serde_json::value::RawValue;
use swelkie_checkers::ValueId;
use swelkie_protocol::json::present;

use super::values::AddedValues;

/// The kinds of client request that the analysis distinguishes.
#[derive(Debug)]
pub(super) enum RequestKind<'a> {
    /// `init`, which starts an incarnation of a node.
    Init,
    /// `topology`, with its map from nodes to neighbors.
    Topology(&'a RawValue),
    /// `read`.
    Read,
    /// Any other request, which may contain a value.
    Other,
}

#[derive(Deserialize)]
struct ValueFields<'a> {
    #[serde(rename = "type", borrow, default)]
    kind: Cow<'a, str>,
    #[serde(borrow, default, deserialize_with = "present")]
    message: Option<&'a RawValue>,
    #[serde(borrow, default, deserialize_with = "present")]
    element: Option<&'a RawValue>,
    #[serde(borrow, default, deserialize_with = "present")]
    messages: Option<&'a RawValue>,
    #[serde(borrow, default, deserialize_with = "present")]
    rumor: Option<&'a RawValue>,
    #[serde(borrow, default, deserialize_with = "present")]
    rumors: Option<&'a RawValue>,
    #[serde(borrow, default, deserialize_with = "present")]
    topology: Option<&'a RawValue>,
}

impl<'a> ValueFields<'a> {
    fn parse(body: &'a [u8]) -> Option<ValueFields<'a>> {
        serde_json::from_str(str::from_utf8(body).ok()?).ok()
    }
}

/// Parses a client request and appends its values to `found`. Returns `None` if it is malformed.
pub(super) fn parse_request<'a>(
    body: &'a [u8],
    added: &AddedValues,
    found: &mut Vec<ValueId>,
) -> Option<RequestKind<'a>> {
    let body = ValueFields::parse(body)?;
    let value = match &*body.kind {
        "init" => return Some(RequestKind::Init),
        "read" => return Some(RequestKind::Read),
        "topology" => return body.topology.map(RequestKind::Topology),
        "broadcast" => body.message,
        "add" => body.element,
        _ => None,
    };
    if let Some(value) = value.and_then(|json| added.find(json.get())) {
        found.push(value);
    }
    Some(RequestKind::Other)
}

/// Appends the values in a built-in node's message to `found`. Returns `false` if it is malformed.
pub(super) fn parse_builtin(body: &[u8], added: &AddedValues, found: &mut Vec<ValueId>) -> bool {
    let Some(body) = ValueFields::parse(body) else {
        return false;
    };
    if body.kind.ends_with("_ok") {
        return true;
    }

    let single = body.message.or(body.rumor);
    if let Some(value) = single.and_then(|json| added.find(json.get())) {
        found.push(value);
    }
    let list = body.messages.or(body.rumors);
    list.is_none_or(|list| added.find_all(list.get(), found))
}
