//! `swelkie show`: the summary of a stored run, its timeline, the path of one value, or the list of runs.
//! It also prints the output of a suite, a comparison, a hunt or an experiment again.

mod list;
mod timeline;

use std::io;
use std::path::Path;

use anyhow::Result;
use clap::{ArgGroup, Args};
use serde::Serialize;
use serde_json::Value;
use swelkie::ExitStatus;
use swelkie_analysis::histories;
use swelkie_report::ci::escape_json_for_log;
use swelkie_report::page::JSON;
use swelkie_report::serve::printed_in;
use swelkie_report::show::follow::{self, ValueTrace};
use swelkie_report::show::{self, Terminal, metrics};
use swelkie_report::summary::Detail;
use swelkie_store::archive::Archive;
use swelkie_store::regular_file;

use super::error::{bail_usage, usage_error};
use super::runs::RunSelector;
use super::{print, terminal};
use list::ListArguments;
use timeline::TimelineArguments;

/// The text at the end of `swelkie show --help`.
pub(crate) const EXAMPLES: &str = "\
Examples:
  swelkie show                                    the latest run
  swelkie show broadcast/2026-11-22T12 --all      the run with this name prefix, with all evidence
  swelkie show store/suite/compare-1              the output of a comparison, suite, hunt or lab
  swelkie show --timeline                         the events that lead up to the first anomaly
  swelkie show --timeline --node n1 --from 2s     what n1 received, logged and sent from then on
  swelkie show --timeline --type vote,vote_ok     messages by type
  swelkie show --follow-value 17                  the path of value 17, and where it stopped
  swelkie show --follow-value 17 --node n3        its path to n3
  swelkie show --metrics 'broadcast.*'            metrics by name
  swelkie show --list -w broadcast --verdict invalid,unknown --limit 10
  swelkie show --list --verdict invalid --json | jq -r '.[].directory'";

/// The arguments of `swelkie show`.
#[derive(Args, Clone, Debug)]
#[command(group = ArgGroup::new("node_view").args(["follow_value", "timeline"]))]
pub(crate) struct ShowArguments {
    #[command(flatten)]
    selection: RunSelector,
    /// Show everything, instead of shortening long lists. With --list, list every single run
    #[arg(long)]
    all: bool,
    /// Show every metric, or those that match a pattern such as 'broadcast.*' or latency
    #[arg(long, value_name = "PATTERN", num_args = 0..=1, default_missing_value = "*")]
    #[arg(conflicts_with_all = ["follow_value", "node"])]
    metrics: Option<String>,
    /// Show the path of one value (JSON or a plain word) from node to node, and where it stopped
    #[arg(long, value_name = "VALUE", allow_hyphen_values = true)]
    follow_value: Option<String>,
    /// With --timeline, show only these comma-separated nodes. With --follow-value, show only the
    /// path to this node
    #[arg(long, value_delimiter = ',', requires = "node_view")]
    node: Vec<String>,
    /// Print JSON
    #[arg(long)]
    json: bool,
    /// Exit with the run's status: 0 valid, 1 invalid, 2 unknown
    #[arg(long)]
    exit_status: bool,
    /// Print only ASCII [default: if the locale is not UTF-8]
    #[arg(long)]
    ascii: bool,
    #[command(flatten)]
    timeline: TimelineArguments,
    #[command(flatten)]
    listing: ListArguments,
}

impl ShowArguments {
    fn detail(&self) -> Detail {
        if self.all {
            Detail::Full
        } else {
            Detail::Abridged
        }
    }
}

/// Prints the requested view. Returns the exit status.
pub(crate) fn run(arguments: &ShowArguments) -> Result<ExitStatus> {
    let display = Terminal {
        width: terminal::stdout_width().unwrap_or(terminal::DEFAULT_WIDTH),
        color: terminal::color_on_stdout(),
        ascii: arguments.ascii || !terminal::supports_unicode(),
    };
    if arguments.listing.list {
        return list::run(
            &arguments.listing,
            &arguments.selection.store,
            arguments.json,
            arguments.all,
            &display,
        );
    }

    if let Some(page) = arguments.selection.named_page() {
        return print_again(arguments, page.parent().expect("a page is in a directory"));
    }

    let archive = arguments.selection.open()?;
    if arguments.timeline.timeline {
        timeline::print(arguments, &archive, display)?;
    } else if let Some(pattern) = &arguments.metrics {
        print(&format_metrics(arguments, &archive, pattern, &display)?)?;
    } else if let Some(value) = &arguments.follow_value {
        print(&format_value_path(arguments, &archive, value, &display)?)?;
    } else {
        print(&format_summary(arguments, archive.clone(), &display)?)?;
    }

    if arguments.exit_status {
        Ok(archive.report.exit_status)
    } else {
        Ok(ExitStatus::Success)
    }
}

/// Prints the output of the suite, comparison, hunt or experiment in `directory` again.
fn print_again(arguments: &ShowArguments, directory: &Path) -> Result<ExitStatus> {
    let name = terminal::display_name(&directory.to_string_lossy());
    let (text, exit_status) =
        printed_in(directory).map_err(|error| usage_error(error).context(name.clone()))?;

    let needs_run = arguments.timeline.timeline
        || arguments.metrics.is_some()
        || arguments.follow_value.is_some();
    if needs_run {
        bail_usage!(
            "{name} has the results of several runs, but this option needs a single run\n\
             help: leave the option out, or name a run from `swelkie show --list --all`"
        );
    }
    let status = match exit_status {
        _ if !arguments.exit_status => ExitStatus::Success,
        Some(status) => status,
        None => bail_usage!("{name} comes from an earlier release, which saved no exit status"),
    };
    if !arguments.json {
        print(&text)?;
        return Ok(status);
    }

    let path = directory.join(JSON);
    if !path.exists() {
        bail_usage!(
            "{name} has no JSON, because it is an experiment or comes from an earlier release\n\
             help: an experiment has metrics.csv or thresholds.csv; otherwise, run the command again"
        );
    }
    let read = || {
        Ok(serde_json::from_slice::<Value>(&regular_file::read(
            &path,
        )?)?)
    };
    let value =
        read().map_err(|error: io::Error| usage_error(error).context(format!("{name}/{JSON}")))?;
    print(&escape_json_for_log(&json(&value)?))?;
    Ok(status)
}

fn format_summary(
    arguments: &ShowArguments,
    mut archive: Archive,
    display: &Terminal,
) -> Result<String> {
    if arguments.all {
        terminal::with_spinner("checking the history", || {
            histories::list_all_anomalies(&mut archive);
        });
    }
    if arguments.json {
        return json(&archive.report);
    }

    let detail = arguments.detail();
    let summary =
        terminal::with_spinner("reading messages", || show::run(&archive, display, detail));
    Ok(summary)
}

fn format_metrics(
    arguments: &ShowArguments,
    archive: &Archive,
    pattern: &str,
    display: &Terminal,
) -> Result<String> {
    let all = &archive.report.metrics;
    let matching = metrics::filter(all, pattern);
    if matching.0.is_empty() && !archive.report.is_finished() {
        bail_usage!("this run has no metrics: it is still in progress, or Swelkie was killed");
    }
    if matching.0.is_empty() {
        bail_usage!(
            "none of the {} metrics matches `{}`\nhelp: list all metrics with `{} --metrics`",
            all.0.len(),
            terminal::display_name(pattern),
            swelkie_report::shell::for_run(&archive.report.run, "show", &archive.directory)
        );
    }

    if arguments.json {
        json(&matching)
    } else {
        Ok(metrics::render(&matching, display))
    }
}

fn format_value_path(
    arguments: &ShowArguments,
    archive: &Archive,
    value: &str,
    display: &Terminal,
) -> Result<String> {
    let node = match arguments.node.as_slice() {
        [] => None,
        [node] => Some(node.as_str()),
        _ => bail_usage!("--follow-value shows the path to one node, but --node names several"),
    };
    let read = terminal::with_spinner("reading messages", || {
        ValueTrace::read(archive, value, node)
    });
    let path = read.map_err(|error| match error {
        follow::Error::Io(error) => {
            usage_error(error).context(archive.directory.display().to_string())
        }
        error => usage_error(error),
    })?;

    if arguments.json {
        json(&path)
    } else {
        Ok(follow::render(&path, display, arguments.detail()))
    }
}

fn json(value: &impl Serialize) -> Result<String> {
    let text = serde_json::to_string_pretty(value)?;
    Ok(format!("{text}\n"))
}
