//! `page.json`, which describes a saved page to the server's index.

use serde::{Deserialize, Serialize};

use super::{Badge, Page, PageKind};

/// The header of a saved [`Page`], without its facts and further sentences.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct PageEntry {
    pub kind: PageKind,
    pub badge: Option<Badge>,
    pub subject: String,
    pub headline: String,
}

impl PageEntry {
    /// The name of the file, which is next to the page.
    pub(crate) const FILE: &str = "page.json";
}

impl From<&Page> for PageEntry {
    fn from(page: &Page) -> PageEntry {
        PageEntry {
            kind: page.kind,
            badge: page.badge,
            subject: page.subject.clone(),
            headline: page.headline.lines().next().unwrap_or_default().to_owned(),
        }
    }
}
