//! Turns the bytes of a user's file into text.

use std::borrow::Cow;
use std::path::Path;
use std::{fs, io};

use encoding_rs::{Encoding, UTF_8};

/// The room that a decoder needs for one more character.
const MAX_CHAR_BYTES: usize = 4;

/// A file that is not text in a supported encoding.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line} is not valid {encoding}; expected a text file that is saved as UTF-8")]
pub struct EncodingError {
    /// The first line that cannot be decoded, counting from 1.
    pub line: usize,
    /// The name of the encoding that was tried, such as `UTF-8`.
    pub encoding: &'static str,
}

impl From<EncodingError> for io::Error {
    fn from(error: EncodingError) -> io::Error {
        io::Error::new(io::ErrorKind::InvalidData, error)
    }
}

/// Decodes the contents of a file as UTF-8, or as UTF-16 if a byte order mark says so. The text
/// does not include the mark.
///
/// # Errors
/// Returns an error if the bytes are not valid in that encoding.
pub fn decode(bytes: &[u8]) -> Result<Cow<'_, str>, EncodingError> {
    let (text, encoding, has_errors) = UTF_8.decode(bytes);
    if !has_errors {
        return Ok(text);
    }

    // Decode again, and stop at the error. The text can have replacement characters of its own.
    let mut valid = String::with_capacity(text.len() + MAX_CHAR_BYTES);
    let mut decoder = UTF_8.new_decoder();
    _ = decoder.decode_to_string_without_replacement(bytes, &mut valid, true);
    Err(EncodingError {
        line: valid.matches('\n').count() + 1,
        encoding: encoding.name(),
    })
}

/// Reads and [decodes](decode) a file that the user has written.
///
/// # Errors
/// Returns an error if the file cannot be read or decoded.
pub fn read_file(path: &Path) -> io::Result<String> {
    Ok(decode(&fs::read(path)?)?.into_owned())
}

/// Returns the name of an encoding, such as `UTF-16LE`, if `bytes` start with its byte order mark.
#[must_use]
pub fn marked_encoding(bytes: &[u8]) -> Option<&'static str> {
    Encoding::for_bom(bytes).map(|(encoding, _length)| encoding.name())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn byte_order_mark_selects_the_encoding() {
        for (bytes, marked) in [
            (&b"a\xc2\xb5"[..], None),
            (b"\xef\xbb\xbfa\xc2\xb5", Some("UTF-8")),
            (b"\xff\xfea\0\xb5\0", Some("UTF-16LE")),
            (b"\xfe\xff\0a\0\xb5", Some("UTF-16BE")),
        ] {
            assert_eq!(decode(bytes).unwrap(), "aµ");
            assert_eq!(marked_encoding(bytes), marked);
        }
    }

    #[test]
    fn other_encodings_are_rejected_with_the_line() {
        for (bytes, line, encoding) in [
            (&b"a\n\xb5s\n"[..], 2, "UTF-8"),
            (b"\xef\xbf\xbd\n\n\xb5", 3, "UTF-8"),
            (b"\xff\xfea\0\n\0b", 2, "UTF-16LE"),
        ] {
            assert_eq!(decode(bytes), Err(EncodingError { line, encoding }));
        }
    }
}
