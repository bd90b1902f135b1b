//! Which elements a body carries, where that is certain.
//!
//! | from | type | field | |
//! |---|---|---|---|
//! | client | `broadcast` | `message` | the request of the broadcast workload |
//! | client | `add` | `element` | the request of the g-set workload |
//! | built-in node | any | `message`, `rumor` | one element |
//! | built-in node | any | `messages`, `rumors` | a list of them |
//! | built-in node | `…_ok` | | none |
//!
//! A `gossip_ok` names elements and carries none: it says that its writer has
//! them, and nobody learns an element from it.

use std::borrow::Cow;

use serde::Deserialize;
use serde_json::value::RawValue;
use swelkie_checkers::Element;
use swelkie_protocol::json::present;

use super::elements::AddedElements;

/// What a client's request means here.
#[derive(Debug)]
pub(super) enum RequestKind<'a> {
    /// A node starts a life.
    Init,
    /// Who is whose neighbour.
    Topology(&'a RawValue),
    /// It may carry an element.
    Other,
}

#[derive(Deserialize)]
struct ElementFields<'a> {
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

/// Reads what a client wrote to a node and adds the elements it carries. None if it cannot be read.
pub(super) fn request<'a>(
    body: &'a [u8],
    known: &AddedElements,
    found: &mut Vec<Element>,
) -> Option<RequestKind<'a>> {
    let body: ElementFields =
        serde_json::from_str(str::from_utf8(body).unwrap_or_default()).ok()?;
    let value = match &*body.kind {
        "init" => return Some(RequestKind::Init),
        "topology" => return body.topology.map(RequestKind::Topology),
        "broadcast" => body.message,
        "add" => body.element,
        _ => None,
    };
    found.extend(value.and_then(|value| known.find(value.get())));
    Some(RequestKind::Other)
}

/// Adds the elements that a built-in node's message carries. False if it cannot be read.
pub(super) fn builtin(body: &[u8], known: &AddedElements, found: &mut Vec<Element>) -> bool {
    let Ok(body) = serde_json::from_str::<ElementFields>(str::from_utf8(body).unwrap_or_default())
    else {
        return false;
    };
    if body.kind.ends_with("_ok") {
        return true;
    }
    let one = body.message.or(body.rumor);
    found.extend(one.and_then(|value| known.find(value.get())));
    let list = body.messages.or(body.rumors);
    list.is_none_or(|list| known.find_all(list.get(), found))
}
