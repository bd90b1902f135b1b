//! `swelkie report`: writes the HTML report of a stored run, or finds that of many runs.

use std::io;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Result, anyhow};
use clap::Args;
use swelkie::ExitStatus;
use swelkie_protocol::Time;
use swelkie_protocol::units::{short_duration, short_size};
use swelkie_report::html::{self, HtmlOptions};
use swelkie_report::page::without_links;
use swelkie_report::render::REPORT;
use swelkie_spec::parse;
use swelkie_store::archive::Window;
use swelkie_store::output::{OutputFile, OutputKind};
use swelkie_store::regular_file;

use super::error::{bail_usage, usage_error};
use super::runs::{self, RunSelector};
use super::{output, print, terminal};

/// The text at the end of `swelkie report --help`.
pub(crate) const EXAMPLES: &str = "\
Examples:
  swelkie report --open                      open the latest report in a browser
  swelkie report --open store/suite/ci-1     open the report of a suite, a hunt or an experiment
  swelkie report --from 5s --to 8s --out part.html
  swelkie report store/broadcast/latest --limit 100000

Every stored run gets a report.html when it ends. Use this command if the run had --no-report,
was killed, or is too long for one report.

A run's history and journal are JSON lines, which jq and DuckDB read directly:
  duckdb -c \"select body.type, count(*) from 'store/latest/messages.jsonl'
    where event = 'send' group by 1\"";

/// The arguments of `swelkie report`.
#[derive(Args, Clone, Debug)]
#[command(mut_arg("run", |argument| argument.help("The directory of a result, or its name from `swelkie show --list` [default: the latest result, or the latest run with --from, --to or --limit]")))]
pub(crate) struct ReportArguments {
    #[command(flatten)]
    selection: RunSelector,
    /// Write to this file [default: report.html in the run's directory]
    #[arg(short, long, value_name = "FILE")]
    out: Option<PathBuf>,
    /// Omit messages sent before this time
    #[arg(long, value_name = "TIME", allow_negative_numbers = true, value_parser = parse::seconds)]
    from: Option<Duration>,
    /// Omit messages sent at this time or later
    #[arg(long, value_name = "TIME", allow_negative_numbers = true, value_parser = parse::seconds)]
    to: Option<Duration>,
    /// Include only the first N messages [default: 1500000]
    #[arg(long, value_name = "N", allow_negative_numbers = true, value_parser = parse::count)]
    limit: Option<usize>,
    /// Open the report in a browser
    #[arg(long)]
    open: bool,
}

impl ReportArguments {
    /// Returns the messages that `--from`, `--to` and `--limit` select.
    fn window(&self) -> Result<Window> {
        let from = self.from.unwrap_or_default();
        let window = Window {
            from: (Time::ZERO + from).nanos(),
            to: self.to.map_or(Time::MAX, |to| Time::ZERO + to).nanos(),
            limit: self.limit.unwrap_or(HtmlOptions::default().window.limit),
        };
        if window.from >= window.to {
            bail_usage!(
                "the time range is empty: --from {} is not before --to {}",
                short_duration(from),
                short_duration(self.to.unwrap_or_default())
            );
        }
        Ok(window)
    }
}

/// Finds or writes the report. Returns the exit status.
pub(crate) fn run(arguments: &ReportArguments) -> Result<ExitStatus> {
    // The options that shape a report apply only to a single run.
    let window = arguments.window()?;
    let is_whole = arguments.from.is_none() && arguments.to.is_none() && arguments.limit.is_none();
    let path = if is_whole && let Some(page) = arguments.selection.page() {
        if let Some(path) = &arguments.out {
            copy_page(&page, path)?
        } else {
            print(&format!("{}\n", page.display()))?;
            page
        }
    } else if arguments.selection.named_page().is_some() {
        bail_usage!(
            "--from, --to and --limit need a single run\n\
             help: leave them out, or name a run from `swelkie show --list --all`"
        );
    } else {
        write_report(arguments, window)?
    };

    if arguments.open
        && let Err(error) = terminal::open_in_browser(&path)
    {
        eprintln!("{error:#}; open the file above manually");
    }
    Ok(ExitStatus::Success)
}

/// Copies the saved `page` of several runs to `path`, and prints and returns that path.
fn copy_page(page: &Path, path: &Path) -> Result<PathBuf> {
    let file = output::named("--out", path, OutputKind::Page)?;
    if path
        .canonicalize()
        .is_ok_and(|path| page.canonicalize().is_ok_and(|page| page == path))
    {
        bail_usage!("--out names the report itself\nhelp: choose another path for the copy");
    }
    let html = regular_file::read_to_string(page)
        .map_err(|error| usage_error(error).context(format!("cannot read {}", page.display())))?;
    file.write(without_links(&html))
        .map_err(suggest_another_path)?;
    if !file.is_stream() {
        print(&format!("{}\n", path.display()))?;
    }
    Ok(path.to_owned())
}

/// Writes the report of the selected run, and prints and returns its path.
#[expect(clippy::disallowed_methods, reason = "prints the elapsed time")]
fn write_report(arguments: &ReportArguments, window: Window) -> Result<PathBuf> {
    let options = HtmlOptions {
        window,
        ..HtmlOptions::default()
    };
    let directory = arguments.selection.directory()?;
    let archive = runs::open_run(&directory)?;
    let file = match &arguments.out {
        Some(path) => output::named("--out", path, OutputKind::Page)?,
        None => OutputFile::in_store(&directory.join(REPORT), OutputKind::Page)
            .map_err(suggest_another_path)?,
    };

    let start = Instant::now();
    let report =
        terminal::with_spinner("rendering the report", || html::render(&archive, &options));
    file.write(&report.html).map_err(suggest_another_path)?;

    for note in &report.omissions {
        eprintln!("note: {}", swelkie_protocol::text::printable(note));
    }
    let line = format!(
        "{}  ({}, {} messages, {})\n",
        file.path().display(),
        short_size(report.html.len() as u64),
        report.messages,
        short_duration(start.elapsed())
    );
    // A stream may be stdout, where the line would become a part of the page.
    if file.is_stream() {
        eprint!("{line}");
    } else {
        print(&line)?;
    }
    Ok(file.path().to_owned())
}

fn suggest_another_path(error: io::Error) -> anyhow::Error {
    usage_error(anyhow!("{error}\nhelp: choose another path with --out"))
}
