//! Formats the lines that nodes read.

use serde::Serialize;
use swelkie_protocol::{Body, NodeId};

/// Appends `{"id":…,"src":…,"dest":…,"body":…}` and a newline.
///
/// The body is copied verbatim. Serializing it as a `RawValue` would parse it a second time.
pub(crate) fn push_line(to: &mut Vec<u8>, id: u64, src: &NodeId, dest: &NodeId, body: &Body) {
    push_field(to, r#"{"id":"#, &id);
    push_field(to, r#","src":"#, src);
    push_field(to, r#","dest":"#, dest);
    to.extend_from_slice(br#","body":"#);
    to.extend_from_slice(body.as_bytes());
    to.extend_from_slice(b"}\n");
}

fn push_field(to: &mut Vec<u8>, prefix: &str, value: &impl Serialize) {
    to.extend_from_slice(prefix.as_bytes());
    serde_json::to_writer(to, value).expect("integers and strings serialize");
}
