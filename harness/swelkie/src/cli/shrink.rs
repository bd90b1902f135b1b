//! `swelkie shrink`: the smallest run that fails like this one, as a schedule and one command.

use std::ffi::OsString;
use std::fmt;
use std::fs;
use std::path::Path;
use std::time::Duration;

use clap::{Args, Parser as _};
use swelkie_network::node_names;
use swelkie_protocol::text::counted;
use swelkie_protocol::units::exact_duration;
use swelkie_store::archive::Archive;

use super::progress::ProgressLine;
use super::runs::{self, RunChoice};
use super::signals::Signals;
use super::test_options::{ParseError, Setting, TestOptions};
use super::{Cli, Command, Failure, carry_out, cores, print, values};
use crate::input::InputFile;
use crate::run::RunError;
use crate::shrink::{Failing, Setup, ShrinkLimits, Shrinker, reasons};

/// Shown under `swelkie shrink --help`.
pub const EXAMPLES: &str = "\
Examples:
  swelkie shrink
  swelkie shrink broadcast/2026-11-22T12-18-54-1 --budget 5m

Each try must fail in the same way. Runs of real processes are tried in virtual time first,
where they are fast and repeat. The schedule of the smallest run is put beside the run that it
comes from: smallest.toml.

Exit status: 1 if it fails again, 254 if it does not, 130 and 143 interrupted.";

/// The schedule of the smallest run, in the directory of the run that it comes from.
const SCHEDULE: &str = "smallest.toml";

/// Everything after `swelkie shrink`.
#[derive(Args, Clone, Debug)]
pub struct ShrinkArguments {
    #[command(flatten)]
    which: RunChoice,
    /// How long to look for smaller runs; a bare number means seconds
    #[arg(long, value_name = "TIME", default_value = "1m", value_parser = values::positive_seconds)]
    budget: Duration,
}

/// Shrinks a run; returns the exit status.
pub fn run(arguments: &ShrinkArguments) -> Result<u8, Failure> {
    shrink(&arguments.which.open()?, arguments.budget)
}

/// Shrinks a run that has just been shown. Returns `status` unless shrinking is interrupted.
pub fn after(directory: &Path, status: u8) -> Result<u8, Failure> {
    print("\n")?;
    match shrink(&runs::opened(directory)?, Duration::from_secs(60))? {
        interrupted @ (130 | 143) => Ok(interrupted),
        _ => Ok(status),
    }
}

/// Shrinks a run, plays the smallest one that fails likewise, and shows it.
fn shrink(archive: &Archive, budget: Duration) -> Result<u8, Failure> {
    let place = archive.directory.display();
    let reason = reasons(&archive.report).next().ok_or_else(|| {
        Failure::Usage(format!(
            "{place} is not invalid: only a run that broke a promise can be made smaller"
        ))
    })?;
    let command = words(&archive.report.run.command)
        .ok_or_else(|| Failure::Usage(format!("{place} does not say what was run")))?;
    let Ok(Cli {
        command: Command::Test(test),
        ..
    }) = Cli::try_parse_from(&command)
    else {
        return Err(Failure::Usage(format!(
            "{place} does not record a valid `swelkie test` command"
        )));
    };
    let given = test.options;
    let mut options = given.resolve(archive.report.plan.seed)?;
    // What happened, whatever made it happen.
    options.faults = Some(InputFile::new(archive.directory.join("faults.toml")));
    options.nemesis.clear();
    let here = std::env::current_dir()?;
    let directory = archive.directory.strip_prefix(here);
    let signals = Signals::install()?;
    let limits = ShrinkLimits {
        jobs: cores(),
        budget,
        stop: &|| signals.came().is_some(),
    };
    let line = ProgressLine::new(false);
    line.stands(|| "does it fail again?".to_owned());
    let plan = options.plan().map_err(RunError::Usage)?;
    let search = Shrinker::new(reason, limits);
    let first = search.again(&Setup::of(&plan));
    if let Some(status) = signals.exit_status() {
        line.clear();
        print("Interrupted before a smaller run was found.\n")?;
        return Ok(status);
    }
    let smallest = Smallest::find(first?, &search, &line);
    print(&format!("{smallest}\n\n"))?;
    let schedule = directory.unwrap_or(&archive.directory).join(SCHEDULE);
    // What is shown is what its own command gives.
    let again = smallest.options(&given, &schedule)?.command(&command[0])(smallest.seed());
    if let Some(status) = signals.exit_status() {
        print(&format!("Interrupted. The smallest run so far: {again}\n"))?;
        return Ok(status);
    }
    let command = words(&again).unwrap_or_default();
    let cli = Cli::try_parse_from(&command).map_err(|error| Failure::Ours(error.to_string()))?;
    let status = carry_out(cli.command, &command)?;
    Ok(signals.exit_status().unwrap_or(status))
}

/// A failing run, and the smallest that was found to fail likewise.
pub struct Smallest {
    pub first: Failing,
    pub smallest: Failing,
    reason: String,
    runs: u64,
}

/// `3 faults, 5 nodes, 413 operations → cut n0 | n1, 2 nodes, 6 operations (71 runs)`
impl fmt::Display for Smallest {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        let runs = counted(self.runs, "run", "runs");
        write!(f, "{} → {} ({runs})", self.first, self.smallest)
    }
}

impl Smallest {
    /// Looks for it.
    pub fn find(first: Failing, search: &Shrinker, line: &ProgressLine) -> Smallest {
        let smallest = search.shrink(first.clone(), &mut |now| {
            line.stands(|| format!("{} runs: {now}", search.runs()));
        });
        line.clear();
        Smallest {
            first,
            smallest,
            reason: search.reason().to_owned(),
            runs: search.runs(),
        }
    }

    /// Returns the seed of the smallest run.
    pub fn seed(&self) -> u64 {
        self.smallest.setup.options.seed.0
    }

    /// Returns the options of the smallest run, given the `original` options.
    ///
    /// If the run has faults or latency, they are written to the file `schedule`.
    pub fn options(&self, original: &TestOptions, schedule: &Path) -> Result<TestOptions, Failure> {
        let setup = &self.smallest.setup;
        if setup.needs_schedule() {
            let reason = &self.reason;
            let header = format!("the smallest run that fails with {reason}, as far as was tried");
            fs::write(schedule, setup.schedule(&header))?;
        }
        reduced_options(setup, original, schedule).map_err(|error| Failure::Ours(error.to_string()))
    }
}

/// Replaces the options that shrinking reduced or moved into the `schedule` file.
fn reduced_options(
    setup: &Setup,
    original: &TestOptions,
    schedule: &Path,
) -> Result<TestOptions, ParseError> {
    let reduced = &setup.options;
    let mut options = TestOptions {
        sim: Some(reduced.sim),
        time_limit: Some(Setting::parse(exact_duration(reduced.time_limit))?),
        rate: Some(Setting::parse(reduced.rate.to_string())?),
        node_count: None,
        nodes: None,
        nodes_file: None,
        faults: None,
        nemesis: None,
        nemesis_interval: None,
        latency: None,
        latency_dist: None,
        latency_sd: None,
        latency_alpha: None,
        client_latency: None,
        ..original.clone()
    };
    let count = reduced.nodes.len();
    if reduced.nodes == node_names(count) {
        options.node_count = Some(Setting::parse(count.to_string())?);
    } else {
        options.nodes = Some(
            reduced
                .nodes
                .iter()
                .map(Setting::parse)
                .collect::<Result<_, _>>()?,
        );
    }
    if setup.needs_schedule() {
        options.faults = Some(Setting::parse(schedule)?);
    }
    Ok(options)
}

/// The words of a command line.
fn words(command: &str) -> Option<Vec<OsString>> {
    let words = shlex::split(command)?;
    let words: Vec<OsString> = words.into_iter().map(OsString::from).collect();
    (words.len() > 2).then_some(words)
}
