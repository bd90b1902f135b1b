//! Helpers for parsing client requests and replying to them.
//!
//! A body is parsed once, into a struct of optional borrowed fields. A request without a `msg_id`
//! gets no reply.

use std::borrow::Cow;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use serde::{Deserialize, Deserializer, Serialize};
use serde_json::value::RawValue;
use swelkie_protocol::{Body, ErrorCode, Message, NodeId};

use crate::node::Context;

/// The `topology` field: the neighbors of each node, where null means none.
pub(crate) type Topology = BTreeMap<NodeId, Option<Vec<NodeId>>>;

/// A client request of the broadcast or g-set workload.
#[derive(Deserialize)]
pub(crate) struct Request<'a> {
    /// The `type` field, or the empty string if it is missing.
    #[serde(rename = "type", borrow, default)]
    pub kind: Cow<'a, str>,
    /// The request's id, which is present if the sender expects a reply.
    #[serde(borrow)]
    pub msg_id: Option<&'a RawValue>,
    /// The value of a `broadcast`.
    #[serde(borrow, default, deserialize_with = "present")]
    pub message: Option<&'a RawValue>,
    /// The value of an `add`.
    #[serde(borrow, default, deserialize_with = "present")]
    pub element: Option<&'a RawValue>,
    /// The map of a `topology` request.
    #[serde(default, deserialize_with = "deserialize_topology")]
    pub topology: Option<Arc<Topology>>,
}

fn deserialize_topology<'de, D: Deserializer<'de>>(
    json: D,
) -> Result<Option<Arc<Topology>>, D::Error> {
    Ok(Option::deserialize(json)?.map(Arc::new))
}

/// A parsed `topology` request, with the byte range of its `msg_id`.
struct CachedTopology {
    body: Body,
    msg_id: Range<usize>,
    topology: Arc<Topology>,
}

impl<'a> Request<'a> {
    /// Parses a body.
    ///
    /// The last `topology` request is cached by address, because a simulation sends the same large
    /// buffer to thousands of nodes.
    pub(crate) fn parse(body: &'a Body) -> serde_json::Result<Request<'a>> {
        thread_local! {
            static LAST: RefCell<Option<CachedTopology>> = const { RefCell::new(None) };
        }
        let text: &'a [u8] = body.as_bytes();
        let is_same_buffer =
            |cached: &&CachedTopology| std::ptr::eq::<[u8]>(&**cached.body.as_bytes(), text);
        let hit = LAST.with_borrow(|last| {
            let cached = last.as_ref().filter(is_same_buffer)?;
            Some((cached.msg_id.clone(), Arc::clone(&cached.topology)))
        });
        if let Some((msg_id, topology)) = hit {
            return Ok(Request {
                kind: "topology".into(),
                msg_id: Some(serde_json::from_str(
                    str::from_utf8(&text[msg_id]).unwrap_or_default(),
                )?),
                message: None,
                element: None,
                topology: Some(topology),
            });
        }
        let request: Request = body.parse()?;
        if let (Some(topology), Some(id)) = (&request.topology, request.msg_id)
            && request.kind == "topology"
        {
            let start = id.get().as_ptr() as usize - text.as_ptr() as usize;
            let cached = CachedTopology {
                body: body.clone(),
                msg_id: start..start + id.get().len(),
                topology: Arc::clone(topology),
            };
            LAST.set(Some(cached));
        }
        Ok(request)
    }
}

/// The error text for a [`Request`] that does not parse, which is usually due to its topology.
pub(crate) const INVALID_TOPOLOGY: &str = "expected `topology` to map nodes to lists of nodes";

/// Deserializes a field so that an explicit null is `Some`, unlike a missing field.
pub(crate) fn present<'de, D: Deserializer<'de>>(
    json: D,
) -> Result<Option<&'de RawValue>, D::Error> {
    <&RawValue>::deserialize(json).map(Some)
}

/// Sends a reply of type `kind` with one more field, unless the request has no `msg_id`.
pub(crate) fn reply(
    cx: &mut Context,
    request: &Message,
    msg_id: Option<&RawValue>,
    kind: &str,
    field: (&str, impl Serialize),
) {
    send_reply(cx, request, msg_id, kind, BTreeMap::from([field]));
}

/// Sends a reply of type `kind` without fields, unless the request has no `msg_id`.
pub(crate) fn ok(cx: &mut Context, request: &Message, msg_id: Option<&RawValue>, kind: &str) {
    send_reply(cx, request, msg_id, kind, ());
}

fn send_reply(
    cx: &mut Context,
    request: &Message,
    msg_id: Option<&RawValue>,
    kind: &str,
    fields: impl Serialize,
) {
    #[derive(Serialize)]
    struct Reply<'a, F> {
        r#type: &'a str,
        #[serde(flatten)]
        fields: F,
        in_reply_to: &'a RawValue,
    }
    if let Some(in_reply_to) = msg_id {
        cx.send(
            &request.src,
            &Reply {
                r#type: kind,
                fields,
                in_reply_to,
            },
        );
    }
}

/// Sends a `read_ok` whose `field` is an array of `values`, which are comma-separated JSON.
pub(crate) fn reply_list(
    cx: &mut Context,
    request: &Message,
    msg_id: Option<&RawValue>,
    field: &str,
    values: &str,
) {
    let Some(id) = msg_id else { return };
    // Formatted as text, because a `RawValue` would validate the whole set again on every read.
    let json = format!(r#"{{"type":"read_ok","{field}":[{values}],"in_reply_to":{id}}}"#);
    cx.send_body(&request.src, Body::from_json(json.into()));
}

/// Replies to `topology`, and returns this node's neighbors, or `None` if the field is missing.
pub(crate) fn reply_topology(
    cx: &mut Context,
    request: &Message,
    msg_id: Option<&RawValue>,
    topology: Option<Arc<Topology>>,
) -> Option<Vec<NodeId>> {
    let Some(topology) = topology else {
        malformed(cx, request, "missing field `topology`");
        return None;
    };
    ok(cx, request, msg_id, "topology_ok");
    Some(topology.get(cx.id()).cloned().flatten().unwrap_or_default())
}

/// Replies to a client's request with a `malformed-request` error.
pub(crate) fn malformed(cx: &mut Context, request: &Message, expected: &str) {
    reject(cx, request, ErrorCode::MalformedRequest, expected);
}

/// Replies to a client's request with a `not-supported` error.
pub(crate) fn unknown(cx: &mut Context, request: &Message) {
    reject(
        cx,
        request,
        ErrorCode::NotSupported,
        "this node does not know that type of request",
    );
}

/// Sends an error, but never to a peer or in response to a reply, which could start a loop.
fn reject(cx: &mut Context, request: &Message, code: ErrorCode, text: &str) {
    let expects_reply = request
        .body
        .header()
        .is_ok_and(|header| header.msg_id.is_some() && header.in_reply_to.is_none());
    if expects_reply && !cx.members().contains(&request.src) {
        cx.error(request, code, text);
    }
}
