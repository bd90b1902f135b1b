//! Finds the stored run that a command refers to.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Result, anyhow};
use clap::Args;
use swelkie_store::archive::{self, Archive};

use super::error::{bail_usage, usage_error};
use super::terminal;

/// The maximum number of runs listed for an ambiguous prefix.
const MAX_LISTED: usize = 5;

/// The arguments that select a stored run.
#[derive(Args, Clone, Debug)]
pub(crate) struct RunSelector {
    /// The run: a directory, a name from `swelkie show --list`, or a unique prefix of a name
    /// [default: the latest run]
    run: Option<String>,
    /// Look for runs in this directory
    #[arg(long, value_name = "DIR", default_value = super::arguments::default_store())]
    pub store: PathBuf,
}

impl RunSelector {
    /// Opens the selected run.
    ///
    /// # Errors
    /// Returns an error if no run matches, several runs match, or the run cannot be read.
    pub(crate) fn open(&self) -> Result<Archive> {
        open_run(&self.directory()?)
    }

    /// Returns the directory of the selected run, without resolving symlinks.
    ///
    /// # Errors
    /// Returns an error if no run matches or several runs match.
    pub(crate) fn directory(&self) -> Result<PathBuf> {
        find_run(self.run.as_deref(), &self.store)
    }
}

/// Resolves `run`, which is a directory, a name in the store, or a unique prefix of a name with or
/// without its workload. `None` selects the latest run.
fn find_run(run: Option<&str>, store: &Path) -> Result<PathBuf> {
    let Some(run) = run else {
        let latest = store.join("latest");
        if fs::symlink_metadata(&latest).is_err() {
            bail_usage!(
                "no runs found in {}\nhelp: create one with `swelkie test`, or select another store with --store",
                store.display()
            );
        }
        return Ok(latest);
    };
    let (path, in_store) = (PathBuf::from(run), store.join(run));
    for directory in [&path, &in_store] {
        if directory.join("results.json").exists() {
            return Ok(directory.clone());
        }
    }
    // An unreadable store has no matching runs.
    let names = archive::names(store).unwrap_or_default();
    let has_prefix = |name: &&String| {
        let short = name.split_once('/').map_or("", |(_, short)| short);
        name.starts_with(run) || short.starts_with(run)
    };
    let matches: Vec<&String> = names.iter().filter(has_prefix).collect();
    match matches.as_slice() {
        [name] => Ok(store.join(name)),
        [] if path.is_dir() => Ok(path),
        [] => Err(not_found(run, store, &names)),
        several => bail_usage!(
            "{} runs in {} start with `{}`: {}\nhelp: use a longer prefix",
            several.len(),
            store.display(),
            terminal::display_name(run),
            format_names(several)
        ),
    }
}

fn not_found(run: &str, store: &Path, names: &[String]) -> anyhow::Error {
    let nearest = names.iter().map(|name| {
        let short = name.split_once('/').map_or("", |(_, short)| short);
        let distance = |name| strsim::damerau_levenshtein(run, name);
        (distance(name).min(distance(short)), name)
    });
    let nearest = nearest
        .min()
        .filter(|(distance, name)| *distance <= name.len() / 3);
    let hint = nearest.map(|(_, name)| format!("; did you mean {}?", terminal::display_name(name)));
    usage_error(anyhow!(
        "no run `{}` in {}{}\n\
         help: pass a directory, a name from `swelkie show --list`, or a prefix of a name",
        terminal::display_name(run),
        store.display(),
        hint.unwrap_or_default()
    ))
}

/// Opens the run in `directory`.
pub(crate) fn open_run(directory: &Path) -> Result<Archive> {
    Archive::open(directory).map_err(usage_error)
}

fn format_names(names: &[&String]) -> String {
    let listed: Vec<String> = names
        .iter()
        .take(MAX_LISTED)
        .map(|name| terminal::display_name(name))
        .collect();
    match names.len().saturating_sub(MAX_LISTED) {
        0 => listed.join(", "),
        more => format!("{} and {more} more", listed.join(", ")),
    }
}
