//! `swelkie show --list`: the runs of a store.

use std::path::Path;
use std::time::SystemTime;

use anyhow::{Context as _, Result};
use clap::Args;
use swelkie::{ExitStatus, names};
use swelkie_report::listing::{self, Row, table};
use swelkie_report::show::{self, Terminal};
use swelkie_spec::Key;
use swelkie_store::archive::RunState;

use crate::error::{bail_usage, usage_error};
use crate::{print, runs, terminal};

/// `--list` and its filters.
#[derive(Args, Clone, Debug)]
#[command(next_help_heading = "Listing runs")]
#[group(requires = "list", conflicts_with_all = ["run", "metrics", "follow_value", "node", "exit_status"])]
pub(crate) struct ListArguments {
    /// List the stored results, newest first, with one row for each suite, comparison or hunt
    #[arg(short, long)]
    pub list: bool,
    /// List only runs of this workload
    #[arg(short, long)]
    workload: Option<String>,
    /// List only runs with one of these comma-separated verdicts
    #[arg(long, value_delimiter = ',', value_parser = RunState::ALL.map(RunState::name))]
    verdict: Vec<String>,
    /// List only the newest N rows
    #[arg(short = 'n', long, value_name = "N")]
    limit: Option<usize>,
}

impl ListArguments {
    /// Rejects an unknown workload, unless `store` has runs of it.
    fn check_workload(&self, store: &Path) -> Result<()> {
        if let Some(workload) = &self.workload
            && !store.join(workload).is_dir()
        {
            names::check(Key::Workload, workload)
                .map_err(anyhow::Error::from_boxed)
                .with_context(|| format!("--workload {}", terminal::display_name(workload)))
                .map_err(usage_error)?;
        }
        Ok(())
    }

    /// Reads the rows that match the filters. Each of the `names` ends in `workload/run`. With a filter
    /// or `is_flat`, each run has its own row.
    #[expect(
        clippy::disallowed_methods,
        reason = "shows the age of runs and the elapsed time of runs in progress"
    )]
    fn read_rows(&self, store: &Path, names: &[String], is_flat: bool) -> Vec<Row> {
        let now = SystemTime::now();
        let mut names = names.to_vec();
        names.retain(|name| self.matches_workload(name));
        let mut commands = Vec::new();
        if !is_flat && self.workload.is_none() && self.verdict.is_empty() {
            (commands, names) = listing::commands(store, &names, now);
        }
        listing::newest_first(store, commands, &names, now)
            .filter(|row| {
                row.run()
                    .is_none_or(|run| self.matches_verdict(run.verdict))
            })
            .take(self.limit.unwrap_or(usize::MAX))
            .collect()
    }

    fn matches_workload(&self, run_name: &str) -> bool {
        self.workload
            .as_deref()
            .is_none_or(|workload| run_name.rsplit('/').nth(1) == Some(workload))
    }

    fn matches_verdict(&self, verdict: RunState) -> bool {
        self.verdict.is_empty() || self.verdict.iter().any(|name| name == verdict.name())
    }
}

/// Prints the runs of `store` that match the filters, as a table or as JSON.
pub(crate) fn run(
    arguments: &ListArguments,
    store: &Path,
    json: bool,
    all: bool,
    display: &Terminal,
) -> Result<ExitStatus> {
    arguments.check_workload(store)?;
    if runs::is_run(store) {
        bail_usage!(
            "{0} is a run, not a store\nhelp: show it with `swelkie show {0}`",
            store.display()
        );
    }

    let names = runs::run_names(store)
        .with_context(|| format!("cannot read {}", store.display()))
        .map_err(usage_error)?;
    let rows = terminal::with_spinner("reading results", || {
        arguments.read_rows(store, &names, json || all)
    });

    let output = if json {
        super::json(&Vec::from_iter(rows.iter().filter_map(Row::run)))?
    } else if rows.is_empty() {
        explain_empty_list(store, names.len())
    } else {
        format_table(&rows, display)
    };
    print(&output)?;
    Ok(ExitStatus::Success)
}

fn explain_empty_list(store: &Path, stored_runs: usize) -> String {
    let exists = store.exists();
    let store = store.display();
    if !exists {
        format!("No runs in {store}, which does not exist. Create one with `swelkie test`.\n")
    } else if stored_runs == 0 {
        format!("No runs in {store}. Create one with `swelkie test`.\n")
    } else {
        format!("None of the {stored_runs} runs in {store} matches the filters.\n")
    }
}

fn format_table(rows: &[Row], display: &Terminal) -> String {
    let text = table(rows, terminal::stdout_width(), display.color);
    if display.ascii {
        show::ascii(&text)
    } else {
        text
    }
}
