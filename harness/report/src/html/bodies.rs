//! Message bodies, stored in independently compressed blocks. The report opens without
//! decompressing any block, and decompresses one when a body is requested.

use std::io;

use serde::Serialize;
use swelkie_store::archive::Messages;

use super::columns::deflate_all;

/// Target size of a block before compression. A block ends with the body that reaches this size.
const BLOCK_BYTES: usize = 1 << 20;
/// Number of blocks that are compressed in parallel.
const BATCH_BLOCKS: usize = 8;

/// The compressed bodies of as many messages as fit the size limit, starting from the first.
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

struct BodyBlock {
    row: usize,
    end: usize,
    bytes: Vec<u8>,
}

impl Blocks {
    /// Reads and compresses bodies until the compressed size would exceed `limit` bytes.
    pub(super) fn read(messages: &Messages, limit: usize) -> Blocks {
        let mut result = Blocks::default();
        let mut bodies = messages.bodies();
        let (mut row, mut total) = (0, 0);
        while row < messages.rows.len() {
            let mut batch: Vec<BodyBlock> = Vec::new();
            while batch.len() < BATCH_BLOCKS && row < messages.rows.len() {
                let mut block = BodyBlock {
                    row,
                    end: row,
                    bytes: Vec::new(),
                };
                while block.bytes.len() < BLOCK_BYTES && row < messages.rows.len() {
                    match bodies.get(&messages.rows[row]) {
                        Ok(body) => block.bytes.extend_from_slice(body.unwrap_or_default()),
                        Err(error) => {
                            result.error = Some(error);
                            break;
                        }
                    }
                    row += 1;
                }
                block.end = row;
                batch.push(block);
                if result.error.is_some() {
                    break;
                }
            }
            let parts: Vec<&[u8]> = batch.iter().map(|block| &block.bytes[..]).collect();
            let compressed = deflate_all(&parts);
            for (block, compressed) in batch.into_iter().zip(compressed) {
                total += compressed.len();
                if total > limit {
                    return result;
                }
                result.ranges.push(BlockRange {
                    row: block.row,
                    bytes: block.bytes.len(),
                });
                result.blocks.push(compressed);
                result.end = block.end;
            }
            if result.error.is_some() {
                return result;
            }
        }
        result
    }
}
