//! `swelkie diff`: two runs side by side.

use std::path::PathBuf;

use clap::Args;
use swelkie_protocol::units::parse_fraction;
use swelkie_report::diff::{compare, page};
use swelkie_report::show::Screen;
use swelkie_store::archive::Archive;

use super::{Failure, print, runs, screen};

/// Shown under `swelkie diff --help`.
pub const EXAMPLES: &str = "\
Examples:
  swelkie diff broadcast/2026-11-22T12-18-54-1 broadcast/2026-11-22T12-20-11-1
  swelkie diff baseline-run store/latest --fail-on-regression
  swelkie diff RUN RUN --json | jq '.figures[] | select(.worse)'

Worse or better are the availability, messages and bytes per operation, and medians of
latencies and of the time to reach all nodes. Times of real processes differ from run to run,
by 10% and more on a busy machine: --at-least says how much is too much.

Exit status: 0, or 1 with --fail-on-regression if the second run is worse.";

/// Everything after `swelkie diff`.
#[derive(Args, Clone, Debug)]
pub struct DiffArguments {
    /// The run before: a directory, a name as `swelkie ls` prints it, or the beginning of one
    first: String,
    /// The run after
    second: String,
    /// Where runs are kept
    #[arg(long, value_name = "DIR", default_value = super::arguments::store())]
    store: PathBuf,
    /// All figures, those that are equal among them
    #[arg(long)]
    all: bool,
    /// A smaller difference between two figures is none
    #[arg(long, value_name = "SHARE", default_value = "10%", value_parser = share)]
    at_least: f64,
    /// Exits with 1 if the second run has a worse verdict, or the same and a worse figure
    #[arg(long)]
    fail_on_regression: bool,
    /// Prints JSON
    #[arg(long)]
    json: bool,
    /// Draws with ASCII only [default: if the locale is not UTF-8]
    #[arg(long)]
    ascii: bool,
}

fn share(text: &str) -> Result<f64, String> {
    parse_fraction(text, true).map_err(|error| error.to_string())
}

/// Compares; returns the exit status.
pub fn run(arguments: &DiffArguments) -> Result<u8, Failure> {
    let first = runs::open(&arguments.first, &arguments.store)?;
    let second = runs::open(&arguments.second, &arguments.store)?;
    for archive in [&first, &second] {
        if !archive.report.is_over() {
            let shown = archive.directory.display();
            anstream::eprintln!("warning: {shown} is not over, or was killed");
        }
    }
    let store = arguments.store.canonicalize();
    let store = store.unwrap_or_else(|_| arguments.store.clone());
    let name = |archive: &Archive| {
        let name = archive.directory.strip_prefix(&store);
        name.unwrap_or(&archive.directory).display().to_string()
    };
    let comparison = compare(
        (&name(&first), &first.report),
        (&name(&second), &second.report),
        arguments.at_least,
    );
    if arguments.json {
        let json = serde_json::to_string_pretty(&comparison)
            .map_err(|error| Failure::Ours(error.to_string()))?;
        print(&format!("{json}\n"))?;
    } else {
        let screen = Screen {
            width: screen::width_of_stdout().unwrap_or(100),
            color: screen::color_on_stdout(),
            ascii: arguments.ascii || !screen::takes_unicode(),
        };
        print(&page(&comparison, &screen, arguments.all))?;
    }
    Ok(u8::from(
        arguments.fail_on_regression && comparison.regression,
    ))
}
