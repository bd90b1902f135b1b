//! The lines that nodes read.

use swelkie_protocol::{Body, NodeId};

/// Adds `{"id":…,"src":…,"dest":…,"body":…}` and a newline. `dest` is [`dest_field`] of the
/// destination.
pub(crate) fn push_line(to: &mut Vec<u8>, id: u64, src: &NodeId, dest: &[u8], body: &Body) {
    to.extend_from_slice(b"{\"id\":");
    to.extend_from_slice(itoa::Buffer::new().format(id).as_bytes());
    to.extend_from_slice(b",\"src\":");
    push_string(to, src.as_str());
    to.extend_from_slice(dest);
    to.extend_from_slice(body.as_bytes());
    to.extend_from_slice(b"}\n");
}

/// `,"dest":"…","body":`, the same for every line to a node.
pub(crate) fn dest_field(dest: &NodeId) -> Vec<u8> {
    let mut field = b",\"dest\":".to_vec();
    push_string(&mut field, dest.as_str());
    field.extend_from_slice(b",\"body\":");
    field
}

fn push_string(text: &mut Vec<u8>, string: &str) {
    let plain = |byte: u8| byte >= b' ' && byte != b'"' && byte != b'\\';
    if string.bytes().all(plain) {
        text.push(b'"');
        text.extend_from_slice(string.as_bytes());
        text.push(b'"');
    } else {
        serde_json::to_writer(text, string).expect("a string serialises");
    }
}
