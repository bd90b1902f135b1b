//! Decides which unsynced overwrites survive a power failure, given that the pages of a file can
//! reach the disk in any order.
//!
//! For each page, the writes up to some point survive, and the later ones are lost. The page with
//! the end of the file and all later pages count as one, because ext4 extends a file only over data
//! that it has stored.

use std::collections::BTreeMap;

use rand::RngExt as _;
use rand::seq::SliceRandom as _;
use swelkie_protocol::Rng;

use super::{Change, Sequenced, describe_lost_bytes};
use crate::system::disk::contents::Contents;

/// The number of bytes that the kernel writes back together.
pub(super) const PAGE: u64 = 4096;

/// The part of a write that falls into one page.
struct Piece<'a> {
    offset: u64,
    bytes: &'a [u8],
}

/// The unsynced writes of a file, in order, by the index of their page.
pub(super) struct DirtyPages<'a>(BTreeMap<u64, Vec<Piece<'a>>>);

impl<'a> DirtyPages<'a> {
    /// Groups the writes in `changes` by page. `stored_len` is the length of the file on the disk.
    pub(super) fn new(changes: &'a [Sequenced<Change>], stored_len: u64) -> DirtyPages<'a> {
        let last_page = stored_len / PAGE;
        let mut pages: BTreeMap<u64, Vec<Piece>> = BTreeMap::new();
        for change in changes {
            let Change::Write { offset, bytes } = &change.item else {
                continue;
            };

            let mut offset = *offset;
            let mut rest = bytes.as_slice();
            while !rest.is_empty() {
                let len = rest.len().min((PAGE - offset % PAGE) as usize);
                let bytes = &rest[..len];
                let page = last_page.min(offset / PAGE);
                pages.entry(page).or_default().push(Piece { offset, bytes });

                offset += len as u64;
                rest = &rest[len..];
            }
        }
        DirtyPages(pages)
    }

    pub(super) fn len(&self) -> usize {
        self.0.len()
    }

    /// Applies some of the writes to the `contents` of the file `name`, and describes the loss. There
    /// must be at least two pages.
    pub(super) fn persist_some(self, contents: &mut Contents, name: &str, rng: &mut Rng) -> String {
        let mut pages: Vec<Vec<Piece>> = self.0.into_values().collect();
        pages.shuffle(rng);

        // Keep at least one page complete and leave at least one incomplete. The cases in which
        // everything or nothing survives are chosen elsewhere.
        let complete = rng.random_range(1..pages.len());
        let mut lost_bytes = 0;
        let mut first_lost = u64::MAX;
        for (index, pieces) in pages.iter().enumerate() {
            let kept = if index < complete {
                pieces.len()
            } else {
                rng.random_range(0..pieces.len())
            };
            for piece in &pieces[..kept] {
                contents.write(piece.offset, piece.bytes);
            }
            for piece in &pieces[kept..] {
                lost_bytes += piece.bytes.len();
                first_lost = first_lost.min(piece.offset);
            }
        }

        let loss = describe_lost_bytes(lost_bytes, name);
        format!("{loss} (the first at offset {first_lost}), but other unsynced pages survived")
    }
}
