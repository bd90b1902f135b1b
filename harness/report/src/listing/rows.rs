//! Reads the rows of a store: one for each command, and one for each run that belongs to none.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use itertools::Itertools as _;
use swelkie_store::archive::{self, Archive};

use super::{RunRow, age_s};
use crate::page::PageEntry;
use crate::serve::saved;

/// One row of the table.
#[derive(Clone, Debug)]
pub enum Row {
    /// A single run.
    Run(Box<RunRow>),
    /// A suite, a comparison, a hunt or an experiment, which stands for all of its runs.
    Command(Box<CommandRow>),
}

/// The key facts of a command that has saved a page.
#[derive(Clone, Debug)]
pub struct CommandRow {
    /// The path of the page's directory, relative to the store.
    name: String,
    pub(crate) page: PageEntry,
    started: Option<SystemTime>,
    age_s: Option<f64>,
    /// The time by which the rows are ordered. It is the start, if that is known.
    time: SystemTime,
}

impl Row {
    /// Returns the run, unless this is the row of a command.
    #[must_use]
    pub fn run(&self) -> Option<&RunRow> {
        match self {
            Row::Run(run) => Some(run),
            Row::Command(_) => None,
        }
    }

    pub(crate) fn name(&self) -> &str {
        match self {
            Row::Run(run) => &run.name,
            Row::Command(command) => &command.name,
        }
    }

    pub(super) fn started(&self) -> Option<SystemTime> {
        match self {
            Row::Run(run) => run.time,
            Row::Command(command) => command.started,
        }
    }

    pub(super) fn age_s(&self) -> Option<f64> {
        match self {
            Row::Run(run) => run.age_s,
            Row::Command(command) => command.age_s,
        }
    }
}

impl CommandRow {
    /// Says what was tested, and gives the answer.
    pub(crate) fn headline(&self) -> String {
        // An experiment has a question for its subject.
        let PageEntry {
            subject, headline, ..
        } = &self.page;
        let separator = if subject.ends_with('?') { "" } else { ":" };
        format!("{subject}{separator} {headline}")
    }
}

/// Returns a row for each suite, comparison, hunt and experiment in `store`, newest first. Also returns
/// those of the runs with these `names` for which no such row stands.
#[must_use]
pub fn commands(store: &Path, names: &[String], now: SystemTime) -> (Vec<CommandRow>, Vec<String>) {
    let stored = BTreeSet::from_iter(names);
    let mut rows = Vec::new();
    let mut covered = BTreeSet::new();
    for page in saved::list(store).unwrap_or_default() {
        let runs = page.runs(store);
        let started = page
            .entry
            .started()
            .or_else(|| first_start(store, &runs, &stored));
        covered.extend(runs);
        rows.push(CommandRow {
            name: PathBuf::from_iter(&page.directory).display().to_string(),
            started,
            age_s: started.and_then(|start| age_s(start, now)),
            time: started.unwrap_or(page.saved),
            page: page.entry,
        });
    }
    rows.sort_by_key(|row| Reverse(row.time));

    let others = names.iter().filter(|name| !covered.contains(*name));
    (rows, others.cloned().collect())
}

/// Returns the start of the first of `runs` that is among the `stored` ones. It stands in for the start
/// of a command of an earlier release.
fn first_start(store: &Path, runs: &[String], stored: &BTreeSet<&String>) -> Option<SystemTime> {
    // The last part of a run's name starts with its time, so only one run has to be opened.
    let known = runs.iter().filter(|name| stored.contains(name));
    let first = known.min_by_key(|name| Path::new(name.as_str()).file_name())?;
    Archive::open(&store.join(first)).ok()?.report.run.start()
}

/// Merges the rows of `commands` with the runs that have these `names`, newest first. Opens a run only
/// when the iterator reaches it.
pub fn newest_first(
    store: &Path,
    commands: Vec<CommandRow>,
    names: &[String],
    now: SystemTime,
) -> impl Iterator<Item = Row> {
    let runs = archive::newest_first(store, names).map(move |run| RunRow::new(&run, now));
    commands
        .into_iter()
        .merge_join_by(runs, |command, run| Some(command.time) >= run.time)
        .map(|row| {
            row.map_either(Box::new, Box::new)
                .either(Row::Command, Row::Run)
        })
}
