//! Message bodies, stored in independently compressed blocks. The report opens without
//! decompressing any block, and decompresses one when a body is requested.

use std::io;
use std::ops::Range;

use serde::Serialize;
use swelkie_store::archive::{Bodies, Messages, Row};

use super::columns::deflate;

/// Target size of a block before compression. A block ends with the body that reaches this size.
const BLOCK_BYTES: usize = 1 << 20;

/// The compressed bodies of as many messages as fit the size limit, starting from the first. Each
/// message is a *row* of the run's table of messages.
#[derive(Default)]
pub(crate) struct Blocks {
    /// The compressed blocks.
    pub blocks: Vec<Vec<u8>>,
    /// An index entry for each block.
    pub ranges: Vec<BlockRange>,
    /// The first row whose body is not included.
    pub end: usize,
    /// The error that stopped the reading of bodies early, if any.
    pub error: Option<io::Error>,
}

/// The index entry of a block. A block is the concatenation of the bodies of consecutive rows.
#[derive(Clone, Copy, Serialize)]
pub(crate) struct BlockRange {
    /// The first row in the block.
    row: usize,
    /// Size of the block before compression.
    bytes: usize,
}

/// A block before compression.
struct RawBlock {
    rows: Range<usize>,
    bytes: Vec<u8>,
}

/// Splits the bodies of a journal into blocks. Stops at the first error.
struct BlockReader<'a> {
    rows: &'a [Row],
    bodies: Bodies<'a>,
    next_row: usize,
    error: Option<io::Error>,
}

impl Iterator for BlockReader<'_> {
    type Item = RawBlock;

    /// Returns the next block. If a body cannot be read, the block ends before that body and is the
    /// last one.
    fn next(&mut self) -> Option<RawBlock> {
        if self.error.is_some() || self.next_row == self.rows.len() {
            return None;
        }

        let first_row = self.next_row;
        let mut bytes = Vec::new();
        while bytes.len() < BLOCK_BYTES
            && let Some(row) = self.rows.get(self.next_row)
        {
            match self.bodies.get(row) {
                Ok(body) => bytes.extend_from_slice(body.unwrap_or_default()),
                Err(error) => {
                    self.error = Some(error);
                    break;
                }
            }
            self.next_row += 1;
        }
        Some(RawBlock {
            rows: first_row..self.next_row,
            bytes,
        })
    }
}

impl Blocks {
    /// Reads and compresses bodies until the compressed size would exceed `limit` bytes.
    pub(super) fn read(messages: &Messages, limit: usize) -> Blocks {
        let mut reader = BlockReader {
            rows: &messages.rows,
            bodies: messages.bodies(),
            next_row: 0,
            error: None,
        };
        let mut result = Blocks::default();
        result.fill(&mut reader, limit);
        result.error = reader.error;
        result
    }

    /// Adds blocks until `reader` ends or the next block would exceed `limit` bytes in total.
    fn fill(&mut self, reader: &mut BlockReader, limit: usize) {
        let mut total_bytes = 0;
        for block in reader {
            let compressed = deflate(&block.bytes);
            total_bytes += compressed.len();
            if total_bytes > limit {
                return;
            }
            self.ranges.push(BlockRange {
                row: block.rows.start,
                bytes: block.bytes.len(),
            });
            self.blocks.push(compressed);
            self.end = block.rows.end;
        }
    }
}
