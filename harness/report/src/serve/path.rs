//! The parts of a URL: a path below the store, and the parameters of the query.
//!
//! A path need not be UTF-8, because nodes may create files with any name.

use std::ffi::OsString;
use std::os::unix::ffi::OsStringExt as _;

use hyper::Uri;
use percent_encoding::percent_decode_str;

/// The decoded segments of a request's path. Each is a plain file name, so the path cannot leave
/// the store except through a symlink.
#[derive(Debug)]
pub(crate) struct StorePath(pub Vec<OsString>);

impl StorePath {
    /// Decodes each segment once. Returns `None` if a segment is not a plain file name.
    pub(super) fn parse(path: &str) -> Option<StorePath> {
        let path = path.strip_prefix('/')?;
        let path = path.strip_suffix('/').unwrap_or(path);
        path.split('/')
            .map(file_name)
            .collect::<Option<_>>()
            .map(StorePath)
    }
}

/// Decodes a segment. Rejects empty segments, `.`, `..`, separators and control characters.
fn file_name(segment: &str) -> Option<OsString> {
    let bytes: Vec<u8> = percent_decode_str(segment).collect();
    let is_special = matches!(&*bytes, b"" | b"." | b"..");
    let has_forbidden_byte = bytes
        .iter()
        .any(|byte| byte.is_ascii_control() || matches!(byte, b'/' | b'\\'));
    if is_special || has_forbidden_byte {
        return None;
    }
    Some(OsString::from_vec(bytes))
}

/// Returns the decoded value of a query parameter. A missing parameter is empty, like a blank field
/// of a form.
pub(super) fn parameter(uri: &Uri, name: &str) -> String {
    let query = uri.query().unwrap_or_default();
    form_urlencoded::parse(query.as_bytes())
        .find(|(key, _)| key == name)
        .map(|(_, value)| value.into_owned())
        .unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn traversal_is_rejected() {
        for path in [
            "/../etc/passwd",
            "/a/b/../../x",
            "/a/b/%2e%2e/x",
            "/a/b/.%2E/x",
            "/a/b/%2fetc/passwd",
            "/a/b/..%2f..%2fx",
            "/a/b/..%5cx",
            "/a/b/..\\x",
            "/a/b//etc/passwd",
            "/a/b/x%00.log",
            "/a/b/x%0d%0ay: z",
            "/./b/",
            "/a/../",
            "//b/",
            "",
            "x",
        ] {
            assert!(StorePath::parse(path).is_none(), "{path}");
        }
    }

    #[test]
    fn segments_are_decoded_only_once() {
        let StorePath(segments) = StorePath::parse("/a/b/%252e%252e").unwrap();
        assert_eq!(segments, ["a", "b", "%2e%2e"]);
    }
}
