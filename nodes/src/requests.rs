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

/// The operation that a [`Request`] asks for.
pub(crate) enum Operation<'a> {
    /// A `broadcast` or an `add`.
    Insert {
        value: &'a RawValue,
        /// The `type` of the acknowledgment.
        reply_type: &'static str,
    },
    Read,
    Topology,
    /// A request that lacks its value, with the text of the error.
    Malformed(&'static str),
    Unknown,
}

/// A parsed `topology` request, with the byte range of its `msg_id`.
#[derive(Clone)]
struct CachedTopology {
    /// Keeps the buffer alive, so that no other body can have its address.
    body: Body,
    msg_id: Range<usize>,
    topology: Arc<Topology>,
}

thread_local! {
    static LAST_TOPOLOGY: RefCell<Option<CachedTopology>> = const { RefCell::new(None) };
}

impl CachedTopology {
    /// Returns the cached request if it was parsed from the same buffer as `body`.
    fn find(body: &Body) -> Option<CachedTopology> {
        LAST_TOPOLOGY.with_borrow(|last| {
            let cached = last.as_ref()?;
            let is_same_buffer =
                std::ptr::eq::<[u8]>(&**cached.body.as_bytes(), &**body.as_bytes());
            is_same_buffer.then(|| cached.clone())
        })
    }

    /// Replaces the cached request. `msg_id` must be borrowed from `body`.
    fn insert(body: &Body, msg_id: &RawValue, topology: &Arc<Topology>) {
        let start = msg_id.get().as_ptr().addr() - body.as_bytes().as_ptr().addr();
        LAST_TOPOLOGY.set(Some(CachedTopology {
            body: body.clone(),
            msg_id: start..start + msg_id.get().len(),
            topology: Arc::clone(topology),
        }));
    }
}

impl<'a> Request<'a> {
    /// Parses a body.
    ///
    /// The last `topology` request is cached by address, because a simulation sends the same large
    /// buffer to thousands of nodes.
    pub(crate) fn parse(body: &'a Body) -> serde_json::Result<Request<'a>> {
        if let Some(cached) = CachedTopology::find(body) {
            let msg_id = serde_json::from_slice(&body.as_bytes()[cached.msg_id])?;
            return Ok(Request {
                kind: "topology".into(),
                msg_id: Some(msg_id),
                message: None,
                element: None,
                topology: Some(cached.topology),
            });
        }

        let request: Request = body.parse()?;
        if request.kind == "topology"
            && let Some(topology) = &request.topology
            && let Some(msg_id) = request.msg_id
        {
            CachedTopology::insert(body, msg_id, topology);
        }
        Ok(request)
    }

    /// Returns the operation that the request asks for.
    pub(crate) fn operation(&self) -> Operation<'a> {
        match &*self.kind {
            "broadcast" => match self.message {
                Some(value) => Operation::Insert {
                    value,
                    reply_type: "broadcast_ok",
                },
                None => Operation::Malformed("missing field `message`"),
            },
            "add" => match self.element {
                Some(value) => Operation::Insert {
                    value,
                    reply_type: "add_ok",
                },
                None => Operation::Malformed("missing field `element`"),
            },
            "read" => Operation::Read,
            "topology" => Operation::Topology,
            _ => Operation::Unknown,
        }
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

    let Some(in_reply_to) = msg_id else { return };
    let reply = Reply {
        r#type: kind,
        fields,
        in_reply_to,
    };
    cx.send(&request.src, &reply);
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
    // Format the reply as text, because creating a `RawValue` would validate the whole set again on
    // every read.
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

    let neighbors = topology.get(cx.id()).cloned().flatten();
    Some(neighbors.unwrap_or_default())
}

/// Replies to a client's request with a `malformed-request` error.
pub(crate) fn malformed(cx: &mut Context, request: &Message, expected: &str) {
    reject(cx, request, ErrorCode::MalformedRequest, expected);
}

/// Replies to a client's request with a `not-supported` error.
pub(crate) fn unknown(cx: &mut Context, request: &Message) {
    let text = "this node does not know that type of request";
    reject(cx, request, ErrorCode::NotSupported, text);
}

/// Sends an error to a client that expects a reply. Never sends one to a peer or in response to a
/// reply, because the two sides could then exchange errors forever.
fn reject(cx: &mut Context, request: &Message, code: ErrorCode, text: &str) {
    let expects_reply = request
        .body
        .header()
        .is_ok_and(|header| header.msg_id.is_some() && header.in_reply_to.is_none());
    if expects_reply && !cx.members().contains(&request.src) {
        cx.error(request, code, text);
    }
}
