//! Reading requests and answering them, as every built-in node does.
//!
//! A body is parsed once, into one struct with optional borrowed fields. Its
//! `msg_id` says that somebody waits for an answer; without one there is none.

use std::borrow::Cow;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use serde::{Deserialize, Deserializer, Serialize};
use serde_json::value::RawValue;
use swelkie_protocol::{Body, ErrorCode, Message, NodeId};

use crate::node::Context;

/// Who is whose neighbour, as `topology` tells it; null is nobody.
pub type Topology = BTreeMap<NodeId, Option<Vec<NodeId>>>;

/// A client's request to a node that spreads a set, in the words of either workload.
#[derive(Deserialize)]
pub struct Request<'a> {
    /// `type`, empty when missing.
    #[serde(rename = "type", borrow, default)]
    pub kind: Cow<'a, str>,
    /// There if somebody waits for an answer.
    #[serde(borrow)]
    pub msg_id: Option<&'a RawValue>,
    /// The value of a `broadcast`.
    #[serde(borrow, default, deserialize_with = "present")]
    pub message: Option<&'a RawValue>,
    /// The value of an `add`.
    #[serde(borrow, default, deserialize_with = "present")]
    pub element: Option<&'a RawValue>,
    /// Who is whose neighbour.
    #[serde(default, deserialize_with = "shared")]
    pub topology: Option<Arc<Topology>>,
}

fn shared<'de, D: Deserializer<'de>>(json: D) -> Result<Option<Arc<Topology>>, D::Error> {
    Ok(Option::deserialize(json)?.map(Arc::new))
}

/// A topology that was read, and where its `msg_id` stands.
struct CachedTopology {
    body: Body,
    msg_id: Range<usize>,
    topology: Arc<Topology>,
}

impl<'a> Request<'a> {
    /// Reads a body. Thousands of nodes in one process are sent the very same text about all
    /// of them, which is then read once.
    pub fn read(body: &'a Body) -> serde_json::Result<Request<'a>> {
        thread_local! {
            static LAST: RefCell<Option<CachedTopology>> = const { RefCell::new(None) };
        }
        let text: &'a [u8] = body.as_bytes();
        let same = |told: &&CachedTopology| std::ptr::eq::<[u8]>(&**told.body.as_bytes(), text);
        let known = LAST.with_borrow(|last| {
            let told = last.as_ref().filter(same)?;
            Some((told.msg_id.clone(), Arc::clone(&told.topology)))
        });
        if let Some((msg_id, topology)) = known {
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
            let told = CachedTopology {
                body: body.clone(),
                msg_id: start..start + id.get().len(),
                topology: Arc::clone(topology),
            };
            LAST.set(Some(told));
        }
        Ok(request)
    }
}

/// What a request that does not parse fails at, where requests have a [`Topology`].
pub const TOPOLOGY: &str = "expected `topology` to map nodes to lists of nodes";

/// Reads a field whose value may be null, which is then there.
pub fn present<'de, D: Deserializer<'de>>(json: D) -> Result<Option<&'de RawValue>, D::Error> {
    <&RawValue>::deserialize(json).map(Some)
}

/// Sends a reply of type `kind` with one more field, unless the request has no `msg_id`.
pub fn reply(
    cx: &mut Context,
    request: &Message,
    msg_id: Option<&RawValue>,
    kind: &str,
    field: (&str, impl Serialize),
) {
    send_reply(cx, request, msg_id, kind, BTreeMap::from([field]));
}

/// Sends a reply of type `kind` without fields, unless the request has no `msg_id`.
pub fn ok(cx: &mut Context, request: &Message, msg_id: Option<&RawValue>, kind: &str) {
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

/// Answers a read with the list `field`, given as its values separated by commas.
pub fn list(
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

/// Answers `topology` and returns this node's neighbours in it, if it has the field.
pub fn neighbours(
    cx: &mut Context,
    request: &Message,
    msg_id: Option<&RawValue>,
    topology: Option<Arc<Topology>>,
) -> Option<Vec<NodeId>> {
    let Some(topology) = topology else {
        malformed(cx, request, "topology wants a field `topology`");
        return None;
    };
    ok(cx, request, msg_id, "topology_ok");
    Some(topology.get(cx.id()).cloned().flatten().unwrap_or_default())
}

/// Answers a request that has not the shape its type wants, if a client sent it.
pub fn malformed(cx: &mut Context, request: &Message, expected: &str) {
    refuse(cx, request, ErrorCode::MalformedRequest, expected);
}

/// Answers a request of a type this node does not serve, if a client sent it.
pub fn unknown(cx: &mut Context, request: &Message) {
    refuse(
        cx,
        request,
        ErrorCode::NotSupported,
        "this node does not know that type of request",
    );
}

/// Peers and replies get no error: peers would have to answer it in turn.
fn refuse(cx: &mut Context, request: &Message, code: ErrorCode, text: &str) {
    let waits = request
        .body
        .header()
        .is_ok_and(|header| header.msg_id.is_some() && header.in_reply_to.is_none());
    if waits && !cx.members().contains(&request.src) {
        cx.error(request, code, text);
    }
}
