//! `page.json`, which describes a saved page to the server's index.

use serde::{Deserialize, Serialize};
use swelkie_store::ExitStatus;

use super::{Badge, Page, PageKind};

/// The header of a saved [`Page`], without its facts and further sentences.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct PageEntry {
    pub kind: PageKind,
    pub badge: Option<Badge>,
    pub subject: String,
    pub headline: String,
    /// The exit status of the command. Earlier releases did not record it.
    pub exit_status: Option<ExitStatus>,
    /// The names of the files that the page links to.
    #[serde(default)]
    pub files: Vec<String>,
}

impl PageEntry {
    /// The name of the file, which is next to the page.
    pub(crate) const FILE: &str = "page.json";

    pub(crate) fn new(page: &Page, exit_status: ExitStatus) -> PageEntry {
        PageEntry {
            kind: page.kind,
            badge: page.badge,
            subject: page.subject.clone(),
            headline: page.headline.lines().next().unwrap_or_default().to_owned(),
            exit_status: Some(exit_status),
            files: page.attachments.names(),
        }
    }
}
