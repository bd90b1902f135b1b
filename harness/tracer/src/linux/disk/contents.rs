//! The contents of a file in memory. Holes take no space, because databases map huge sparse files.

use std::collections::BTreeMap;

const BLOCK: u64 = 4096;

/// The bytes of a sparse file.
#[derive(Clone, Debug, Default)]
pub(super) struct Contents {
    length: u64,
    /// The blocks that contain data, by offset. Bytes beyond `length` are zero.
    blocks: BTreeMap<u64, Vec<u8>>,
}

impl Contents {
    pub(super) fn len(&self) -> u64 {
        self.length
    }

    /// Truncates the file, or extends it with zeros.
    pub(super) fn set_len(&mut self, length: u64) {
        self.blocks.split_off(&length);
        if let Some(block) = self.blocks.get_mut(&(length - length % BLOCK)) {
            block[(length % BLOCK) as usize..].fill(0);
        }
        self.length = length;
    }

    /// Writes `bytes` at `offset`, and extends the file if necessary.
    pub(super) fn write(&mut self, mut offset: u64, mut bytes: &[u8]) {
        while !bytes.is_empty() {
            let start = (offset % BLOCK) as usize;
            let (part, rest) = bytes.split_at(bytes.len().min(BLOCK as usize - start));
            let block = self
                .blocks
                .entry(offset - start as u64)
                .or_insert_with(|| vec![0; BLOCK as usize]);
            block[start..start + part.len()].copy_from_slice(part);

            offset += part.len() as u64;
            bytes = rest;
            self.length = self.length.max(offset);
        }
    }

    /// Returns the offsets and bytes of the blocks that differ from those of `older`.
    pub(super) fn differences_from(&self, older: &Contents) -> Vec<(u64, Vec<u8>)> {
        let old_extents: BTreeMap<u64, &[u8]> = older.extents().collect();
        self.extents()
            .filter(|(offset, bytes)| old_extents.get(offset) != Some(bytes))
            .map(|(offset, bytes)| (offset, bytes.to_vec()))
            .collect()
    }

    /// Iterates over the offsets and bytes of everything except holes.
    pub(super) fn extents(&self) -> impl Iterator<Item = (u64, &[u8])> {
        self.blocks.iter().map(|(&offset, block)| {
            let used = BLOCK.min(self.length - offset);
            (offset, &block[..used as usize])
        })
    }
}
