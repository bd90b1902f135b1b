//! `page.json`, which describes a saved page to the server's index.

use std::ops::Range;
use std::time::SystemTime;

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
    /// The times at which the command started and saved the page, in RFC 3339 format. The time of the
    /// file would not survive a copy. Earlier releases recorded neither.
    started: Option<String>,
    saved: Option<String>,
    /// The names of the files that the page links to.
    #[serde(default)]
    pub files: Vec<String>,
}

impl PageEntry {
    /// The name of the file, which is next to the page.
    pub(crate) const FILE: &str = "page.json";

    pub(crate) fn new(
        page: &Page,
        exit_status: ExitStatus,
        period: Range<SystemTime>,
    ) -> PageEntry {
        PageEntry {
            kind: page.kind,
            badge: page.badge,
            subject: page.subject.clone(),
            headline: page.headline.lines().next().unwrap_or_default().to_owned(),
            exit_status: Some(exit_status),
            started: Some(humantime::format_rfc3339_nanos(period.start).to_string()),
            saved: Some(humantime::format_rfc3339_nanos(period.end).to_string()),
            files: page.attachments.names(),
        }
    }

    pub(crate) fn started(&self) -> Option<SystemTime> {
        humantime::parse_rfc3339(self.started.as_ref()?).ok()
    }

    pub(crate) fn saved(&self) -> Option<SystemTime> {
        humantime::parse_rfc3339(self.saved.as_ref()?).ok()
    }
}
