//! Reads the rows of a store: one for each command, and one for each run that belongs to none.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use itertools::Itertools as _;
use swelkie_store::archive::{self, RunState};

use super::RunRow;
use crate::page::PageEntry;
use crate::serve::saved::{self, SavedPage};

/// Returns a row for each suite, comparison, hunt and experiment in `store`, newest first. Also returns
/// those of the runs with these `names` for which no such row stands.
#[must_use]
pub fn commands(store: &Path, names: &[String], now: SystemTime) -> (Vec<RunRow>, Vec<String>) {
    let pages = saved::list(store).unwrap_or_default();
    let covered: BTreeSet<String> = pages.iter().flat_map(|page| page.runs(store)).collect();
    let others = names.iter().filter(|name| !covered.contains(*name));
    let rows = pages
        .into_iter()
        .map(|page| RunRow::of_page(store, page, now));
    (rows.collect(), others.cloned().collect())
}

/// Merges the rows of `commands` with the runs that have these `names`, newest first. Opens a run only
/// when the iterator reaches it.
pub fn newest_first(
    store: &Path,
    commands: Vec<RunRow>,
    names: &[String],
    now: SystemTime,
) -> impl Iterator<Item = RunRow> {
    let runs = archive::newest_first(store, names).map(move |run| RunRow::new(&run, now));
    commands
        .into_iter()
        .merge_by(runs, |command, run| command.time >= run.time)
}

impl RunRow {
    fn of_page(store: &Path, page: SavedPage, now: SystemTime) -> RunRow {
        let name = PathBuf::from_iter(&page.directory);
        let mut row = RunRow::empty(
            name.display().to_string(),
            &store.join(&name),
            RunState::Unknown,
        );
        // An experiment has a question for its subject, and a whole paragraph for its answer.
        let PageEntry {
            subject, headline, ..
        } = &page.entry;
        let separator = if subject.ends_with('?') { "" } else { ":" };
        let sentence = headline.split_inclusive(". ").next().unwrap_or_default();
        row.headline = format!("{subject}{separator} {}", sentence.trim_end());
        row.started = Some(humantime::format_rfc3339_seconds(page.modified).to_string());
        row.age_s = now
            .duration_since(page.modified)
            .ok()
            .map(|age| age.as_secs_f64());
        row.time = Some(page.modified);
        row.page = Some(page.entry);
        row
    }
}
