//! The saved pages of suites, hunts and experiments in a store.

use std::ffi::OsString;
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use itertools::Itertools as _;
use swelkie_protocol::text::printable;
use swelkie_store::{ExitStatus, archive};

use super::files;
use crate::page::{PRINTED, PageEntry, RUNS};

/// Only this much of a `page.json` is read, because a node could have written the file.
const MAX_ENTRY_BYTES: u64 = 64 << 10;

/// A page that [`Page::save`](crate::page::Page::save) wrote.
pub(crate) struct SavedPage {
    /// The path components of its directory, relative to the store.
    pub directory: Vec<OsString>,
    pub entry: PageEntry,
    /// The time at which the page was saved. For an earlier release, it is the time of the file.
    pub saved: SystemTime,
}

impl SavedPage {
    /// Reads the description of the page in `directory`, which is relative to `store`.
    ///
    /// # Errors
    /// Returns an error if the directory has no valid `page.json`, or its path has a symlink.
    pub(crate) fn open(store: &Path, directory: &[OsString]) -> io::Result<SavedPage> {
        let path = [directory, &[PageEntry::FILE.into()]].concat();
        let file = files::open(store, &path)?;
        let modified = file.metadata()?.modified()?;

        let mut json = Vec::new();
        file.take(MAX_ENTRY_BYTES).read_to_end(&mut json)?;
        let entry: PageEntry = serde_json::from_slice(&json)?;
        Ok(SavedPage {
            directory: directory.to_vec(),
            saved: entry.saved().unwrap_or(modified),
            entry,
        })
    }

    /// Returns the names of the runs that the page's command has stored, if it has recorded them.
    pub(crate) fn runs(&self, store: &Path) -> Vec<String> {
        let path = [&self.directory[..], &[RUNS.into()]].concat();
        let text = files::open(store, &path).and_then(io::read_to_string);
        text.unwrap_or_default()
            .lines()
            .map(str::to_owned)
            .collect()
    }
}

/// Returns the readable pages in `store`.
pub(crate) fn list(store: &Path) -> io::Result<Vec<SavedPage>> {
    let mut pages = Vec::new();
    for directory in archive::directories_with(store, PageEntry::FILE)? {
        if let Ok(page) = SavedPage::open(store, &directory.map(OsString::from)) {
            pages.push(page);
        }
    }
    Ok(pages)
}

/// Returns the path of the page that has been saved in `directory`, if there is one.
#[must_use]
pub fn page_in(directory: &Path) -> Option<PathBuf> {
    let page = SavedPage::open(directory, &[]).ok()?;
    Some(directory.join(page.entry.kind.file_name()))
}

/// Returns what the command printed that has saved a page in `directory`, with control characters
/// escaped, and its exit status. Of an earlier release, only the headline and the page remain.
///
/// # Errors
/// Returns an error if the directory has no saved page, or the text cannot be read.
pub fn printed_in(directory: &Path) -> io::Result<(String, Option<ExitStatus>)> {
    let entry = SavedPage::open(directory, &[])?.entry;
    let mut bytes = Vec::new();
    let text = match files::open(directory, &[PRINTED.into()]) {
        Ok(mut file) => {
            file.read_to_end(&mut bytes)?;
            String::from_utf8_lossy(&bytes).lines().skip(1).join("\n")
        }
        Err(error) if error.kind() == io::ErrorKind::NotFound => format!(
            "{}: {}\nThe rest of the output was not saved, but is on this page: {}",
            entry.subject,
            entry.headline,
            directory.join(entry.kind.file_name()).display()
        ),
        Err(error) => return Err(error),
    };
    Ok((printable(&text) + "\n", entry.exit_status))
}

/// Returns the path of the newest page in `store`, and the time at which it was saved.
#[must_use]
pub fn newest_page(store: &Path) -> Option<(PathBuf, SystemTime)> {
    let page = list(store)
        .ok()?
        .into_iter()
        .max_by_key(|page| page.saved)?;
    let directory = store.join(PathBuf::from_iter(page.directory));
    Some((directory.join(page.entry.kind.file_name()), page.saved))
}
