//! Keeps secrets from the environment out of the stored logs.

use std::borrow::Cow;
use std::env;

use memchr::{memchr, memmem};

/// The variables whose values the JVM prints on stderr when it starts.
const ANNOUNCED: [&str; 3] = ["JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS", "_JAVA_OPTIONS"];

/// Removes the value from each line such as `Picked up JAVA_TOOL_OPTIONS: VALUE`. The JVM writes the
/// name and the value at once, so they are in the same `chunk`.
pub(super) fn redact(chunk: &[u8]) -> Cow<'_, [u8]> {
    const PREFIX: &str = "Picked up ";

    let mut redacted = Vec::new();
    let mut rest = chunk;
    while let Some(start) = memmem::find(rest, PREFIX.as_bytes()) {
        let (before, after) = rest.split_at(start + PREFIX.len());
        redacted.extend_from_slice(before);
        rest = after;
        for name in ANNOUNCED {
            if let Some(text) = rest.strip_prefix(format!("{name}: ").as_bytes()) {
                redacted.extend_from_slice(name.as_bytes());
                // The value may have several lines. A wrapper may also have set another one.
                let value = env::var_os(name).unwrap_or_default();
                let text = text.strip_prefix(value.as_encoded_bytes()).unwrap_or(text);
                rest = &text[memchr(b'\n', text).unwrap_or(text.len())..];
            }
        }
    }

    if redacted.is_empty() {
        return Cow::Borrowed(chunk);
    }
    redacted.extend_from_slice(rest);
    Cow::Owned(redacted)
}
