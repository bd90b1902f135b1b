//! The binary format of the report's data: independently compressed columns of integers and
//! strings.
//!
//! ```text
//!   container  header length (4 bytes, little-endian)
//!              header: deflated JSON, whose `columns` has the offset of each column
//!              the deflated columns, concatenated
//!
//!   integers   LEB128 of each value, or of its zigzag-encoded difference from the previous value
//!   strings    `name`: concatenated UTF-8; `name.length`: byte length of each string
//! ```
//!
//! Message timestamps make up most of the data, and their differences are small. After compression,
//! a delta-encoded column is half the size of a column of 8-byte integers.
//!
//! The report embeds the container as base64. That alphabet has no `<`, so node output cannot close
//! the enclosing element.

use std::cell::RefCell;
use std::collections::BTreeMap;

use serde::Serialize;
use zlib_rs::{Deflate, DeflateFlush, Status, compress_bound};

/// A fast compression level, because a run does not finish until its report is written.
const LEVEL: i32 = 3;

/// The base-2 logarithm of the window size. This is the maximum of DEFLATE.
const WINDOW_BITS: u8 = 15;

/// A set of named columns.
#[derive(Default)]
pub(crate) struct Columns(BTreeMap<String, Column>);

struct Column {
    coding: Coding,
    count: usize,
    /// The contents. They are compressed at once, so that only one column at a time is large.
    bytes: Vec<u8>,
}

#[derive(Clone, Copy, Serialize)]
#[serde(rename_all = "lowercase")]
enum Coding {
    /// LEB128 of each value.
    Plain,
    /// LEB128 of the zigzag-encoded difference from the previous value.
    Delta,
    /// Raw bytes.
    Bytes,
}

/// The header entry that locates a column in the container.
#[derive(Serialize)]
pub(crate) struct ColumnRange {
    coding: Coding,
    count: usize,
    /// Byte offset from the end of the header.
    offset: usize,
    bytes: usize,
}

impl Columns {
    /// Adds an integer column without delta encoding. Suits small or unordered values.
    pub(crate) fn add_plain(&mut self, name: &str, numbers: impl IntoIterator<Item = u64>) {
        self.add_encoded(name, Coding::Plain, numbers);
    }

    /// Adds a delta-encoded integer column. Suits values that are close to their predecessor.
    pub(crate) fn add_deltas(&mut self, name: &str, numbers: impl IntoIterator<Item = u64>) {
        let mut previous = 0;
        let differences = numbers.into_iter().map(|number| {
            let difference = number.wrapping_sub(previous).cast_signed();
            previous = number;
            zigzag(difference)
        });
        self.add_encoded(name, Coding::Delta, differences);
    }

    /// Adds an integer column whose values may be absent. See [`encode_optional`].
    pub(crate) fn add_optional(
        &mut self,
        name: &str,
        numbers: impl IntoIterator<Item = Option<u64>>,
    ) {
        self.add_plain(name, numbers.into_iter().map(encode_optional));
    }

    /// Adds a string column `name`, and a column `name.length` with the byte length of each string.
    pub(crate) fn add_strings<T: AsRef<str>>(
        &mut self,
        name: &str,
        strings: impl IntoIterator<Item = T>,
    ) {
        let mut bytes = Vec::new();
        let mut lengths = Vec::new();
        for text in strings {
            bytes.extend_from_slice(text.as_ref().as_bytes());
            lengths.push(text.as_ref().len() as u64);
        }

        let column = Column {
            coding: Coding::Bytes,
            count: bytes.len(),
            bytes: deflate(&bytes),
        };
        self.0.insert(name.to_owned(), column);
        self.add_plain(&format!("{name}.length"), lengths);
    }

    fn add_encoded(&mut self, name: &str, coding: Coding, numbers: impl IntoIterator<Item = u64>) {
        let mut bytes = Vec::new();
        let mut count = 0;
        for number in numbers {
            push_leb128(&mut bytes, number);
            count += 1;
        }

        let column = Column {
            coding,
            count,
            bytes: deflate(&bytes),
        };
        self.0.insert(name.to_owned(), column);
    }

    /// Serializes the container: the length of the header, the header, and then the columns.
    /// `build_header` receives the column directory and returns the header JSON.
    pub(crate) fn pack(
        self,
        build_header: impl FnOnce(BTreeMap<String, ColumnRange>) -> Vec<u8>,
    ) -> Vec<u8> {
        let mut directory = BTreeMap::new();
        let mut offset = 0;
        for (name, column) in &self.0 {
            let entry = ColumnRange {
                coding: column.coding,
                count: column.count,
                offset,
                bytes: column.bytes.len(),
            };
            offset += column.bytes.len();
            directory.insert(name.clone(), entry);
        }

        let header_json = build_header(directory);
        let header = deflate(&header_json);
        let length_prefix = (header.len() as u32).to_le_bytes();

        let mut container = Vec::with_capacity(length_prefix.len() + header.len() + offset);
        container.extend_from_slice(&length_prefix);
        container.extend_from_slice(&header);
        for column in self.0.values() {
            container.extend_from_slice(&column.bytes);
        }
        container
    }
}

thread_local! {
    /// A compressor that is reused across columns, because its tables are larger than most columns.
    static COMPRESSOR: RefCell<Deflate> = RefCell::new(Deflate::new(LEVEL, false, WINDOW_BITS));
}

/// Compresses to raw DEFLATE, which browsers read with `DecompressionStream("deflate-raw")`.
pub(super) fn deflate(bytes: &[u8]) -> Vec<u8> {
    COMPRESSOR.with_borrow_mut(|compressor| {
        compressor.reset();
        let mut out = vec![0; compress_bound(bytes.len())];
        let status = compressor.compress(bytes, &mut out, DeflateFlush::Finish);
        assert_eq!(status, Ok(Status::StreamEnd), "the buffer is large enough");
        out[..compressor.total_out() as usize].to_vec()
    })
}

/// Encodes an optional number as the number plus one, or as 0 if it is absent.
pub(super) fn encode_optional(number: Option<u64>) -> u64 {
    number.map_or(0, |number| number + 1)
}

/// Zigzag-encodes a signed integer: 0, -1, 1, -2 become 0, 1, 2, 3.
fn zigzag(number: i64) -> u64 {
    ((number << 1) ^ (number >> 63)) as u64
}

/// Appends `number` as unsigned LEB128.
fn push_leb128(bytes: &mut Vec<u8>, mut number: u64) {
    while number >= 0x80 {
        bytes.push(number as u8 | 0x80);
        number >>= 7;
    }
    bytes.push(number as u8);
}
