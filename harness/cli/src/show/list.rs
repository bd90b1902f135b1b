//! `swelkie show --list`: the runs of a store.

use std::path::Path;
use std::time::SystemTime;

use anyhow::{Context as _, Result};
use clap::Args;
use swelkie::{ExitStatus, Key, names};
use swelkie_report::listing::{RunRow, table};
use swelkie_report::show::{self, Terminal};
use swelkie_store::archive::{self, RunState, StoredRun};

use crate::error::{bail_usage, usage_error};
use crate::{print, terminal};

/// `--list` and its filters.
#[derive(Args, Clone, Debug)]
#[command(next_help_heading = "Listing runs")]
#[group(requires = "list", conflicts_with_all = ["run", "all", "metrics", "follow_value", "node", "exit_status"])]
pub(crate) struct ListArguments {
    /// List the stored runs, newest first
    #[arg(short, long)]
    pub list: bool,
    /// List only runs of this workload
    #[arg(short, long)]
    workload: Option<String>,
    /// List only runs with one of these comma-separated verdicts
    #[arg(long, value_delimiter = ',', value_parser = RunState::ALL.map(RunState::name))]
    verdict: Vec<String>,
    /// List only the newest N runs
    #[arg(short = 'n', long, value_name = "N")]
    limit: Option<usize>,
}

/// Prints the runs of `store` that match the filters, as a table or as JSON.
#[expect(
    clippy::disallowed_methods,
    reason = "shows the age of runs and the elapsed time of runs in progress"
)]
pub(crate) fn run(
    arguments: &ListArguments,
    store: &Path,
    json: bool,
    display: &Terminal,
) -> Result<ExitStatus> {
    if let Some(workload) = &arguments.workload
        && !store.join(workload).is_dir()
    {
        names::check(Key::Workload, workload)
            .map_err(anyhow::Error::from_boxed)
            .with_context(|| format!("--workload {}", terminal::display_name(workload)))
            .map_err(usage_error)?;
    }
    if store.join("results.json").exists() {
        bail_usage!(
            "{} is a run, not a store\nhelp: show it with `swelkie show {0}`",
            store.display()
        );
    }
    let names = archive::names(store)
        .with_context(|| format!("cannot read {}", store.display()))
        .map_err(usage_error)?;
    let now = SystemTime::now();
    let matches_workload = |name: &&String| {
        let workload = arguments.workload.as_deref();
        workload.is_none_or(|workload| name.split('/').next() == Some(workload))
    };
    let matches_verdict = |run: &RunRow| {
        let verdicts = &arguments.verdict;
        verdicts.is_empty() || verdicts.iter().any(|name| name == run.verdict.name())
    };
    let runs = (names.iter().filter(matches_workload))
        .map(|name| RunRow::new(&StoredRun::open(store, name), now))
        .filter(matches_verdict)
        .take(arguments.limit.unwrap_or(usize::MAX));
    let rows: Vec<RunRow> = terminal::with_spinner("reading results", || runs.collect());
    if json {
        print(&super::json(&rows)?)?;
    } else if rows.is_empty() {
        let store = store.display();
        print(&match names.len() {
            0 => format!("No runs in {store}. Create one with `swelkie test`.\n"),
            found => format!("None of the {found} runs in {store} matches the filters.\n"),
        })?;
    } else {
        let text = table(&rows, terminal::stdout_width(), display.color);
        print(&match display.ascii {
            true => show::ascii(&text),
            false => text,
        })?;
    }
    Ok(ExitStatus::Success)
}
