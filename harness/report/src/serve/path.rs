//! The extractor for paths below the store.
//!
//! `axum::extract::Path` does not fit: it requires UTF-8, while nodes may create files with any
//! name, and it does not distinguish `%2f` from `/` in a wildcard.

use std::ffi::OsString;
use std::os::unix::ffi::OsStringExt as _;

use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use percent_encoding::percent_decode_str;

use super::response::HttpError;

/// The decoded segments of a request's path. Each is a plain file name, so the path cannot leave
/// the store except through a symlink.
#[derive(Debug)]
pub(crate) struct StorePath(pub Vec<OsString>);

impl StorePath {
    /// Decodes each segment once. Returns `None` if a segment is not a plain file name.
    fn parse(path: &str) -> Option<StorePath> {
        let path = path.strip_prefix('/')?;
        let path = path.strip_suffix('/').unwrap_or(path);
        path.split('/')
            .map(file_name)
            .collect::<Option<_>>()
            .map(StorePath)
    }
}

impl<S: Sync> FromRequestParts<S> for StorePath {
    type Rejection = HttpError;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<StorePath, HttpError> {
        StorePath::parse(parts.uri.path()).ok_or(HttpError::NotFound)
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
