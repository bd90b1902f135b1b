//! Formats the lines that nodes read.

use serde::Serialize;
use swelkie_protocol::{Body, NodeId};

/// Appends `{"id":…,"src":…,"dest":…,"body":…}` and a newline.
///
/// The body is copied verbatim. Serializing it as a `RawValue` would parse it a second time.
pub(crate) fn push_line(buffer: &mut Vec<u8>, id: u64, src: &NodeId, dest: &NodeId, body: &Body) {
    push_field(buffer, r#"{"id":"#, &id);
    push_field(buffer, r#","src":"#, src);
    push_field(buffer, r#","dest":"#, dest);
    buffer.extend_from_slice(br#","body":"#);
    buffer.extend_from_slice(body.as_bytes());
    buffer.extend_from_slice(b"}\n");
}

fn push_field(buffer: &mut Vec<u8>, prefix: &str, value: &impl Serialize) {
    buffer.extend_from_slice(prefix.as_bytes());
    serde_json::to_writer(buffer, value).expect("integers and strings serialize");
}
