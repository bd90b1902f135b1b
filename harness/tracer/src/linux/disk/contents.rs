//! The contents of a file in memory. Holes take no space, because databases map huge sparse files.

use std::collections::BTreeMap;
use std::ops::Range;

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

    /// Writes `bytes` at `offset`, and extends the file if necessary. Returns the range from the
    /// first to the last byte that differs from before, if any does. The bytes beyond the old end
    /// of the file count as zeros.
    pub(super) fn write(&mut self, mut offset: u64, mut bytes: &[u8]) -> Option<Range<u64>> {
        let mut changed: Option<Range<u64>> = None;
        while !bytes.is_empty() {
            let start = (offset % BLOCK) as usize;
            let (part, rest) = bytes.split_at(bytes.len().min(BLOCK as usize - start));
            let block = self
                .blocks
                .entry(offset - start as u64)
                .or_insert_with(|| vec![0; BLOCK as usize]);
            let target = &mut block[start..start + part.len()];
            if target != part {
                let pairs = || target.iter().zip(part);
                let first = pairs().take_while(|(old, new)| old == new).count();
                let end = part.len() - pairs().rev().take_while(|(old, new)| old == new).count();
                let first = changed.map_or(offset + first as u64, |earlier| earlier.start);
                changed = Some(first..offset + end as u64);
                target.copy_from_slice(part);
            }

            offset += part.len() as u64;
            bytes = rest;
            self.length = self.length.max(offset);
        }
        changed
    }

    /// Replaces `range` with zeros. Returns `true` if it contained anything else.
    pub(super) fn erase(&mut self, range: Range<u64>) -> bool {
        let mut has_changed = false;
        for (&offset, block) in self.blocks.range_mut(block_offsets(&range)) {
            let part = &mut block[within_block(&range, offset)];
            has_changed |= part.iter().any(|&byte| byte != 0);
            part.fill(0);
        }
        has_changed
    }

    /// Returns the bytes in `range`. Those beyond the end are zeros.
    pub(super) fn read(&self, range: Range<u64>) -> Vec<u8> {
        let mut bytes = vec![0; (range.end - range.start) as usize];
        for (&offset, block) in self.blocks.range(block_offsets(&range)) {
            let part = &block[within_block(&range, offset)];
            let start = offset.saturating_sub(range.start) as usize;
            bytes[start..start + part.len()].copy_from_slice(part);
        }
        bytes
    }

    /// Iterates over the offsets in `range` whose bytes are not zero.
    pub(super) fn nonzero_offsets(&self, range: Range<u64>) -> impl Iterator<Item = u64> {
        let blocks = self.blocks.range(block_offsets(&range));
        blocks.flat_map(move |(&offset, block)| {
            within_block(&range, offset)
                .filter(|&index| block[index] != 0)
                .map(move |index| offset + index as u64)
        })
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

/// Returns a range that contains the offsets of the blocks that overlap `range`.
fn block_offsets(range: &Range<u64>) -> Range<u64> {
    range.start - range.start % BLOCK..range.end
}

/// Returns the part of `range` that is in the block at `offset`, relative to that block.
fn within_block(range: &Range<u64>, offset: u64) -> Range<usize> {
    range.start.saturating_sub(offset) as usize..(range.end - offset).min(BLOCK) as usize
}
