//! The saved pages of suites, hunts and experiments in a store.

use std::cmp::Reverse;
use std::ffi::OsString;
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use swelkie_store::archive;

use super::files;
use crate::page::PageEntry;

/// Only this much of a `page.json` is read, because a node could have written the file.
const MAX_ENTRY_BYTES: u64 = 64 << 10;

/// A page that [`Page::save`](crate::page::Page::save) wrote.
pub(super) struct SavedPage {
    /// The path components of its directory, relative to the store.
    pub directory: Vec<OsString>,
    pub entry: PageEntry,
    pub modified: SystemTime,
}

impl SavedPage {
    /// Reads the description of the page in `directory`, which is relative to `store`.
    ///
    /// # Errors
    /// Returns an error if the directory has no valid `page.json`, or its path has a symlink.
    pub(super) fn open(store: &Path, directory: &[OsString]) -> io::Result<SavedPage> {
        let path = [directory, &[PageEntry::FILE.into()]].concat();
        let file = files::open(store, &path)?;
        let modified = file.metadata()?.modified()?;

        let mut json = Vec::new();
        file.take(MAX_ENTRY_BYTES).read_to_end(&mut json)?;
        Ok(SavedPage {
            directory: directory.to_vec(),
            entry: serde_json::from_slice(&json)?,
            modified,
        })
    }
}

/// Returns the readable pages in `store`, newest first.
pub(super) fn list(store: &Path) -> io::Result<Vec<SavedPage>> {
    let mut pages = Vec::new();
    for directory in archive::directories_with(store, PageEntry::FILE)? {
        if let Ok(page) = SavedPage::open(store, &directory.map(OsString::from)) {
            pages.push(page);
        }
    }

    pages.sort_by_key(|page| Reverse(page.modified));
    Ok(pages)
}

/// Returns the path of the page that has been saved in `directory`, if there is one.
#[must_use]
pub fn page_in(directory: &Path) -> Option<PathBuf> {
    let page = SavedPage::open(directory, &[]).ok()?;
    Some(directory.join(page.entry.kind.file_name()))
}

/// Returns the path of the newest page in `store`, and the time at which it was saved.
#[must_use]
pub fn newest_page(store: &Path) -> Option<(PathBuf, SystemTime)> {
    let page = list(store).ok()?.into_iter().next()?;
    let directory = store.join(PathBuf::from_iter(page.directory));
    Some((directory.join(page.entry.kind.file_name()), page.modified))
}
