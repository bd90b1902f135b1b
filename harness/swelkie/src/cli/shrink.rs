//! `swelkie shrink`: the smallest run that fails like this one, as a schedule and one command.

use std::ffi::{OsStr, OsString};
use std::fmt;
use std::fs;
use std::path::Path;
use std::time::Duration;

use clap::{Args, Parser as _};
use swelkie_engine::Rate;
use swelkie_network::node_names;
use swelkie_protocol::Seed;
use swelkie_protocol::text::counted;
use swelkie_protocol::units::exact_duration;
use swelkie_store::archive::Archive;
use swelkie_store::report::Report;

use super::progress::ProgressLine;
use super::runs::{self, RunChoice};
use super::signals::Signals;
use super::suite::{OptionKeys, Setting, again, merged};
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

/// Options that the smallest run has of its own, or has in its schedule.
const REPLACED: [&str; 14] = [
    "nodes-file",
    "nodes",
    "node-count",
    "time-limit",
    "rate",
    "sim",
    "faults",
    "nemesis",
    "nemesis-interval",
    "latency",
    "latency-dist",
    "latency-sd",
    "latency-alpha",
    "client-latency",
];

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
    let keys = OptionKeys::new(Path::new(""));
    let given = keys.given(&command);
    let mut options = keys
        .parse(&merged(&[], &given))
        .map_err(|error| Failure::Usage(error.to_string()))?
        .options(archive.report.plan.seed, String::new())?;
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
    let again = smallest.command(&keys, &command[0], given, &schedule)?;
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

    /// The command that runs it. What it needs beside options is written to `schedule`.
    pub fn command(
        &self,
        keys: &OptionKeys,
        program: &OsStr,
        mut given: Vec<Setting>,
        schedule: &Path,
    ) -> Result<String, Failure> {
        let setup = &self.smallest.setup;
        if setup.needs_schedule() {
            let reason = &self.reason;
            let header = format!("the smallest run that fails with {reason}, as far as was tried");
            fs::write(schedule, setup.schedule(&header))?;
        }
        given.retain(|setting| !REPLACED.contains(&setting.key.as_str()));
        let own = settings(keys, &self.smallest, schedule);
        Ok(again(program, &merged(&given, &own))(setup.options.seed.0))
    }
}

/// Plays what such a command says, and shows nothing.
pub fn play(again: &str, seed: Seed) -> Result<Report, Failure> {
    let command = words(again).unwrap_or_default();
    let cli = Cli::try_parse_from(&command).map_err(|error| Failure::Ours(error.to_string()))?;
    match cli.command {
        Command::Test(test) => Ok(super::test::plan(&test, &command, seed.0)?.run(&mut ())?),
        _ => unreachable!("it runs a test"),
    }
}

/// What the smallest run has of its own, as options.
fn settings(keys: &OptionKeys, smallest: &Failing, schedule: &Path) -> Vec<Setting> {
    let options = &smallest.setup.options;
    let count = options.nodes.len();
    let nodes = match options.nodes == node_names(count) {
        true => ("node-count", count.to_string()),
        false => ("nodes", options.nodes.join(",")),
    };
    let mut own = vec![nodes, ("time-limit", exact_duration(options.time_limit))];
    if let Rate::PerSecond(rate) = options.rate {
        own.push(("rate", rate.to_string()));
    }
    if smallest.setup.needs_schedule() {
        own.push(("faults", schedule.display().to_string()));
    }
    let setting = |(key, value): (&str, String)| keys.setting(key, vec![value.into()]);
    let mut own: Vec<Setting> = own.into_iter().map(setting).collect();
    if options.sim {
        own.push(keys.setting("sim", Vec::new()));
    }
    own
}

/// The words of a command line.
fn words(command: &str) -> Option<Vec<OsString>> {
    let words = shlex::split(command)?;
    let words: Vec<OsString> = words.into_iter().map(OsString::from).collect();
    (words.len() > 2).then_some(words)
}
