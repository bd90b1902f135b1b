//! Finds the stored run that a command refers to.

use std::cmp::Reverse;
use std::path::{Path, PathBuf};
use std::{fs, io};

use anyhow::{Result, anyhow};
use clap::Args;
use itertools::Itertools as _;
use swelkie::replay::Execution;
use swelkie::{ExitStatus, Harness, Variable};
use swelkie_protocol::text::list;
use swelkie_report::serve::{newest_page, page_in};
use swelkie_report::shell::quote;
use swelkie_report::summary::{SummaryWriter, safe};
use swelkie_store::archive::{self, Archive};
use swelkie_store::store::relinked_run;

use super::error::{bail_usage, usage_error};
use super::{environment, terminal};

/// The maximum number of runs listed for an ambiguous prefix.
const MAX_LISTED: usize = 5;

/// The number of levels below `--store` at which a store may lie. The reusable workflow's deepest
/// one is `swelkie-shards/swelkie-shard-1/swelkie-store`.
const MAX_STORE_DEPTH: usize = 3;

/// The arguments that select a stored run.
#[derive(Args, Clone, Debug)]
pub(crate) struct RunSelector {
    /// The directory of a run, or its name from `swelkie show --list`; the start of the name is
    /// enough if it is unique [default: the latest run]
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
        match &self.run {
            Some(run) => find_run(run, &self.store),
            None => latest_run(&self.store),
        }
    }

    /// Returns the page of the suite, comparison, hunt or experiment that the user has named, if any.
    pub(crate) fn named_page(&self) -> Option<PathBuf> {
        // The user may have copied the path of the page itself.
        let name = Path::new(self.run.as_ref()?);
        let directory = if name.is_file() { name.parent()? } else { name };
        page_in(directory).or_else(|| page_in(&self.store.join(name)))
    }

    /// Returns the page of the selected suite, comparison, hunt or experiment, or `None` if a
    /// single run is selected. By default, that is the newest page, unless a run has started since.
    pub(crate) fn page(&self) -> Option<PathBuf> {
        if self.run.is_some() {
            return self.named_page();
        }

        // A store that was downloaded from CI has neither the link nor its original times, and
        // stands for its failed run.
        let latest = self.store.join("latest");
        if !latest.is_symlink() && latest_run(&self.store).is_ok() {
            return None;
        }
        let (page, saved) = newest_page(&self.store)?;
        let run_started = Archive::open(&latest)
            .ok()
            .and_then(|run| run.report.run.start());
        (run_started <= Some(saved)).then_some(page)
    }
}

/// Returns the paths of the runs in `store`, relative to it and newest first.
///
/// If `store` has no runs of its own, returns those of the stores inside it. An artifact of a CI job
/// often has its store in a subdirectory, or one store for each shard.
///
/// # Errors
/// Returns an error if `store` cannot be listed.
pub(crate) fn run_names(store: &Path) -> io::Result<Vec<String>> {
    names_within(store, MAX_STORE_DEPTH)
}

fn names_within(directory: &Path, depth: usize) -> io::Result<Vec<String>> {
    let mut names = archive::names(directory)?;
    if !names.is_empty() || depth == 0 || !directory.exists() {
        return Ok(names);
    }

    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        // Do not look inside a run. Its subdirectories hold the nodes' files and its shrunk version.
        if !entry.file_type()?.is_dir() || is_run(&entry.path()) {
            continue;
        }
        let prefix = entry.file_name();
        for name in names_within(&entry.path(), depth - 1).unwrap_or_default() {
            names.push(format!("{}/{name}", prefix.to_string_lossy()));
        }
    }
    names.sort_by_cached_key(|name| Reverse((without_workload(name).to_owned(), name.clone())));
    Ok(names)
}

fn latest_run(store: &Path) -> Result<PathBuf> {
    let latest = store.join("latest");
    if latest.is_symlink() {
        return Ok(latest);
    }

    // A store that was downloaded from CI has no `latest` link. Find a run that failed, or else
    // the worst run of a limit that refers to the baseline.
    let names = run_names(store).unwrap_or_default();
    let mut failed = None;
    let mut worst = None;
    for run in archive::newest_first(store, &names) {
        let Ok(Archive { report, .. }) = &run.archive else {
            continue;
        };
        let has_passed = report.exit_status == ExitStatus::Success;
        if report.run.skipped.is_none() && !report.run.as_expected.unwrap_or(has_passed) {
            failed = Some(run);
            break;
        }
        let mut tests = report.baseline.iter().flat_map(|changes| &changes.tests);
        if tests.any(|test| test.unmet_limits().next().is_some()) {
            worst.get_or_insert(run);
        }
    }

    let newest = || archive::newest_first(store, &names).next();
    match failed.or(worst).or_else(newest) {
        // Its store may have recorded which of several such runs the link named.
        Some(run) => {
            let own_store = run.directory.ancestors().nth(2);
            Ok(own_store.and_then(relinked_run).unwrap_or(run.directory))
        }
        None if is_run(&latest) => Ok(latest),
        None => bail_usage!(
            "no runs found in {}\nhelp: create one with `swelkie test`, or select another store with --store",
            store.display()
        ),
    }
}

/// Resolves `run`, which is a directory, a name in the store, or a unique prefix of a name with or
/// without its workload.
fn find_run(run: &str, store: &Path) -> Result<PathBuf> {
    let path = PathBuf::from(run);
    if is_run(&path) {
        return Ok(path);
    }
    let in_store = store.join(run);
    if is_run(&in_store) {
        return Ok(in_store);
    }

    // An unreadable store has no matching runs.
    let names = run_names(store).unwrap_or_default();
    let matches: Vec<&str> = names
        .iter()
        .map(String::as_str)
        .filter(|name| name.starts_with(run) || without_workload(name).starts_with(run))
        .collect();
    match matches.as_slice() {
        [name] => Ok(store.join(name)),
        [] if path.is_dir() => bail_usage!(
            "{} has no results.json of a run, and no report of a suite, a hunt or an experiment\n\
             help: pass a name from `swelkie show --list`; if an earlier release wrote this \
             directory, run its command again",
            terminal::display_name(run)
        ),
        [] => Err(not_found(run, store, &names)),
        several => bail_usage!(
            "{} runs in {} start with `{}`: {}\nhelp: use a longer prefix",
            several.len(),
            store.display(),
            terminal::display_name(run),
            safe(&list(several, MAX_LISTED))
        ),
    }
}

/// Returns `true` if `directory` holds a stored run.
pub(crate) fn is_run(directory: &Path) -> bool {
    directory.join("results.json").exists()
}

/// Returns the part of a run's name after `workload/`.
fn without_workload(name: &str) -> &str {
    name.rsplit_once('/').map_or("", |(_, rest)| rest)
}

fn not_found(run: &str, store: &Path, names: &[String]) -> anyhow::Error {
    let hint = match similar_name(run, names) {
        Some(name) => format!("; did you mean {}?", terminal::display_name(name)),
        None => String::new(),
    };
    usage_error(anyhow!(
        "no run `{}` in {}{hint}\n\
         help: pass a directory, a name from `swelkie show --list`, or a prefix of a name",
        terminal::display_name(run),
        store.display()
    ))
}

/// Returns the name that is nearest to `run`, if at most a third of that name differs.
fn similar_name<'a>(run: &str, names: &'a [String]) -> Option<&'a String> {
    let (distance, nearest) = names
        .iter()
        .map(|name| {
            let to_full = strsim::damerau_levenshtein(run, name);
            let to_short = strsim::damerau_levenshtein(run, without_workload(name));
            (to_full.min(to_short), name)
        })
        .min()?;
    (distance <= nearest.len() / 3).then_some(nearest)
}

/// Opens the run in `directory`.
pub(crate) fn open_run(directory: &Path) -> Result<Archive> {
    let mut run = Archive::open(directory).map_err(usage_error)?;
    let program = std::env::args_os().next().unwrap_or_default();
    swelkie::internal::update_moved_run(&mut run, &program);
    Ok(run)
}

/// Returns `harness` with the environment of a stored run that is about to be executed. Says what the
/// run executes, and warns if a part of its environment is unusable here.
///
/// # Errors
/// Returns an error if the initial data of the run is gone.
pub(crate) fn restore_environment(run: &Archive, harness: &Harness) -> Result<Harness> {
    for directory in swelkie::internal::changed_initial_data(run).map_err(usage_error)? {
        terminal::warn(&format!(
            "the initial data in {} has changed since the run, which has no copy of it; restore \
             the directory to repeat the run",
            terminal::display_name(&directory.to_string_lossy())
        ));
    }

    if run
        .report
        .baseline
        .as_ref()
        .is_some_and(|changes| !changes.meets_limits())
    {
        terminal::note(
            "the stored run did not meet a limit that refers to a baseline, but this command repeats \
             the run without that limit",
        );
    }

    let (restored, replaced) = swelkie::internal::stored_harness(&run.report, harness);
    if !replaced.is_empty() {
        terminal::warn(&format!(
            "using the current {}, because the run recorded paths that do not exist on this machine",
            list(&replaced, replaced.len()).escape_debug()
        ));
    }
    let spec = swelkie::internal::stored_spec(run);
    announce(&Execution::new(&spec, &restored));
    environment::warn_about_dropped([&spec], &restored);
    Ok(restored)
}

/// Prints what a stored run executes to stderr.
///
/// The run may be someone else's, so nothing is abridged: the omitted part could be the harmful one.
pub(crate) fn announce(execution: &Execution) {
    if execution.commands.is_empty() {
        return;
    }

    let mut out = SummaryWriter::new(false);
    for words in &execution.commands {
        out.fact_unwrapped("command", &safe(&words.iter().map(quote).join(" ")));
    }
    if !execution.variables.is_empty() {
        let variables = execution.variables.iter().map(format_variable).join(" ");
        out.fact_unwrapped("variables", &safe(&variables));
    }
    for directory in &execution.directories {
        out.fact_unwrapped("directory", &safe(&quote(directory)));
    }
    eprintln!("{}", out.into_text());
}

/// Formats a variable as for `--env`. For `--env NAME`, which takes its value from this process,
/// only the name is shown, because the value may be a secret.
fn format_variable(variable: &Variable) -> String {
    match &variable.value {
        Some(value) => format!("{}={}", quote(&variable.name), quote(value)),
        None => quote(&variable.name),
    }
}
