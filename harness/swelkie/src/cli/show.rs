//! `swelkie show`: the summary of a stored run, the path of one value, or the list of runs.

mod list;

use clap::Args;
use serde::Serialize;
use swelkie_report::show::following::{self, Following};
use swelkie_report::show::{self, Screen, figures};
use swelkie_store::archive::Archive;

use super::runs::RunChoice;
use super::{Failure, print, screen};
use list::ListArguments;

/// Shown under `swelkie show --help`.
pub const EXAMPLES: &str = "\
Examples:
  swelkie show                                    the latest run
  swelkie show broadcast/2026-11-22T12 --all      the run with this name prefix, with all evidence
  swelkie show --follow-value 17                  the path of value 17, and where it stopped
  swelkie show --follow-value 17 --node n3        its path to n3
  swelkie show --figures 'broadcast.*'            metrics by name
  swelkie show --list -w broadcast --verdict invalid,unknown --limit 10
  swelkie show --list --verdict invalid --json | jq -r '.[].directory'";

/// Arguments of `swelkie show`.
#[derive(Args, Clone, Debug)]
pub struct ShowArguments {
    #[command(flatten)]
    which: RunChoice,
    /// Show all evidence, faults and arrivals
    #[arg(long)]
    all: bool,
    /// Show every metric, or those that match a pattern: 'broadcast.*', latency
    #[arg(long, value_name = "PATTERN", num_args = 0..=1, default_missing_value = "*")]
    #[arg(conflicts_with_all = ["follow_value", "node"])]
    figures: Option<String>,
    /// Show the path of one value (JSON or a plain word) from node to node, and where it stopped
    #[arg(long, value_name = "VALUE", allow_hyphen_values = true)]
    follow_value: Option<String>,
    /// Restrict --follow-value to the path to this node
    #[arg(long, requires = "follow_value")]
    node: Option<String>,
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
    listing: ListArguments,
}

/// Prints the requested view. Returns the exit status.
pub fn run(arguments: &ShowArguments) -> Result<u8, Failure> {
    let screen = Screen {
        width: screen::width_of_stdout().unwrap_or(100),
        color: screen::color_on_stdout(),
        ascii: arguments.ascii || !screen::takes_unicode(),
    };
    if arguments.listing.list {
        return list::run(
            &arguments.listing,
            &arguments.which.store,
            arguments.json,
            &screen,
        );
    }
    let archive = arguments.which.open()?;
    let page = if let Some(pattern) = &arguments.figures {
        chosen_figures(arguments, &archive, pattern, &screen)?
    } else if let Some(value) = &arguments.follow_value {
        followed(arguments, &archive, value, &screen)?
    } else if arguments.json {
        json(&archive.report)?
    } else {
        let read = || show::run(&archive, &screen, arguments.all);
        screen::patiently("reading messages", read)
    };
    print(&page)?;
    let status = archive.report.exit_status;
    Ok(if arguments.exit_status { status } else { 0 })
}

fn chosen_figures(
    arguments: &ShowArguments,
    archive: &Archive,
    pattern: &str,
    screen: &Screen,
) -> Result<String, Failure> {
    let all = &archive.report.figures;
    let some = figures::chosen(all, pattern);
    if some.0.is_empty() && !archive.report.is_over() {
        let text = "this run has no figures: it is not over, or Swelkie was killed";
        return Err(Failure::Usage(text.to_owned()));
    }
    if some.0.is_empty() {
        return Err(Failure::Usage(format!(
            "none of the {} figures fits `{}`; `{} --figures` lists them",
            all.0.len(),
            screen::name(pattern),
            swelkie_report::shell::for_run("show", &archive.directory)
        )));
    }
    match arguments.json {
        true => json(&some),
        false => Ok(figures::page(&some, screen)),
    }
}

fn followed(
    arguments: &ShowArguments,
    archive: &Archive,
    value: &str,
    screen: &Screen,
) -> Result<String, Failure> {
    let node = arguments.node.as_deref();
    let read = screen::patiently("reading messages", || Following::read(archive, value, node));
    let following = read.map_err(|error| match error {
        following::Error::Io(error) => {
            Failure::Ours(format!("{}: {error}", archive.directory.display()))
        }
        error => Failure::Usage(error.to_string()),
    })?;
    match arguments.json {
        true => json(&following),
        false => Ok(following::page(&following, screen, arguments.all)),
    }
}

fn json(value: &impl Serialize) -> Result<String, Failure> {
    let text =
        serde_json::to_string_pretty(value).map_err(|error| Failure::Ours(error.to_string()))?;
    Ok(format!("{text}\n"))
}
