//! `swelkie show --list`: the runs of a store.

use std::path::Path;
use std::time::SystemTime;

use clap::Args;
use swelkie_report::listing::{RunRow, table};
use swelkie_report::show::{self, Screen};
use swelkie_store::archive::{self, RunState, StoredRun};

use crate::cli::{Failure, lists, print, screen};

/// `--list` and its filters.
#[derive(Args, Clone, Debug)]
#[command(next_help_heading = "Listing runs")]
#[group(requires = "list", conflicts_with_all = ["run", "all", "figures", "follow_value", "node", "exit_status"])]
pub struct ListArguments {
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
    reason = "says how long ago runs were, and how long those in progress have taken"
)]
pub fn run(
    arguments: &ListArguments,
    store: &Path,
    json: bool,
    terminal: &Screen,
) -> Result<u8, Failure> {
    if let Some(workload) = &arguments.workload
        && !store.join(workload).is_dir()
    {
        lists::check_workload(workload).map_err(|error| {
            Failure::Usage(format!("--workload {}: {error}", screen::name(workload)))
        })?;
    }
    if store.join("results.json").exists() {
        return Err(Failure::Usage(format!(
            "{} is a run, not a place where runs are kept; `swelkie show {0}` shows it",
            store.display()
        )));
    }
    let names = archive::names(store);
    let names = names.map_err(|error| Failure::Usage(format!("{}: {error}", store.display())))?;
    let now = SystemTime::now();
    let of_workload = |name: &&String| {
        let workload = arguments.workload.as_deref();
        workload.is_none_or(|workload| name.split('/').next() == Some(workload))
    };
    let stands = |run: &RunRow| {
        let verdicts = &arguments.verdict;
        verdicts.is_empty() || verdicts.iter().any(|name| name == run.verdict.name())
    };
    let runs = (names.iter().filter(of_workload))
        .map(|name| RunRow::of(&StoredRun::open(store, name), now))
        .filter(stands)
        .take(arguments.limit.unwrap_or(usize::MAX));
    let listed: Vec<RunRow> = screen::patiently("reading results", || runs.collect());
    if json {
        print(&super::json(&listed)?)?;
    } else if listed.is_empty() {
        let store = store.display();
        print(&match names.len() {
            0 => format!("There are no runs in {store}; `swelkie test` makes one.\n"),
            found => format!("None of the {found} runs in {store} is like that.\n"),
        })?;
    } else {
        let text = table(&listed, screen::width_of_stdout(), terminal.color);
        print(&match terminal.ascii {
            true => show::ascii(&text),
            false => text,
        })?;
    }
    Ok(0)
}
