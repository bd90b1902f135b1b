//! Appends JSON to a buffer.
//!
//! A run writes millions of records, so their fields are formatted by hand instead of with serde.

use std::fmt::NumBuffer;

use serde::Serialize;

/// Appends text that is already JSON, or part of it.
pub(super) fn write_raw(out: &mut Vec<u8>, text: &str) {
    out.extend_from_slice(text.as_bytes());
}

pub(super) fn write_u64(out: &mut Vec<u8>, number: u64) {
    write_raw(out, number.format_into(&mut NumBuffer::new()));
}

/// Appends a string that is known to need no escapes, such as a node id.
pub(super) fn write_name(out: &mut Vec<u8>, name: &str) {
    out.push(b'"');
    write_raw(out, name);
    out.push(b'"');
}

/// Appends a value that may need escapes.
pub(super) fn write_json(out: &mut Vec<u8>, value: &(impl Serialize + ?Sized)) {
    serde_json::to_writer(out, value).expect("records should always serialize");
}
