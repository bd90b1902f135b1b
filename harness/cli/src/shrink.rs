//! `swelkie shrink`: minimizes a failing run, and prints a command that reproduces the result.

use std::ffi::OsString;
use std::fmt;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, Result};
use clap::{Args, Parser as _};
use swelkie::ExitStatus;
use swelkie_network::node_names;
use swelkie_protocol::text::counted;
use swelkie_protocol::units::exact_duration;
use swelkie_store::archive::Archive;
use swelkie_store::regular_file;

use super::error::bail_usage;
use super::progress::ProgressLine;
use super::runs::{self, RunSelector};
use super::signals::Signals;
use super::test_options::{ParseError, Setting, TestOptions};
use super::{Cli, Command, cores, dispatch, print, values};
use swelkie::InputFile;
use swelkie::shrink::{FailingRun, Setup, ShrinkLimits, Shrinker, cause_keys};

/// The text at the end of `swelkie shrink --help`.
pub(crate) const EXAMPLES: &str = "\
Examples:
  swelkie shrink
  swelkie shrink broadcast/2026-11-22T12-18-54-1 --budget 5m

Each candidate must fail with the same cause. A live run is first tried in simulation, which is
faster and deterministic. The minimized schedule is written to minimized.toml in the original run's
directory.

Exit status: 1 the failure was reproduced, 254 it was not, 130 or 143 interrupted.";

/// The file name of the minimized schedule, in the directory of the original run.
const SCHEDULE: &str = "minimized.toml";

/// The arguments of `swelkie shrink`.
#[derive(Args, Clone, Debug)]
pub(crate) struct ShrinkArguments {
    #[command(flatten)]
    selection: RunSelector,
    /// Limit the time spent shrinking; a bare number means seconds [default: 1m, or 5m for a live
    /// run]
    #[arg(long, value_name = "TIME", value_parser = values::positive_seconds)]
    budget: Option<Duration>,
}

/// Shrinks the selected run. Returns the exit status.
pub(crate) fn run(arguments: &ShrinkArguments) -> Result<ExitStatus> {
    shrink(&arguments.selection.open()?, arguments.budget)
}

/// Shrinks a run that has just been shown. Returns `status` unless shrinking is interrupted.
pub(crate) fn shrink_after_run(directory: &Path, status: ExitStatus) -> Result<ExitStatus> {
    print("\n")?;
    match shrink(&runs::open_run(directory)?, None)? {
        interrupted @ ExitStatus::Interrupted { .. } => Ok(interrupted),
        _ => Ok(status),
    }
}

/// Shrinks a run, then executes and prints the minimized run.
fn shrink(archive: &Archive, budget: Option<Duration>) -> Result<ExitStatus> {
    let display = archive.directory.display();
    let Some(reason) = cause_keys(&archive.report).next() else {
        bail_usage!("cannot shrink {display}: the run is not invalid");
    };
    let Some(command) = split_command(&archive.report.run.command) else {
        bail_usage!("cannot shrink {display}: the run does not record its command");
    };
    let Ok(Cli {
        command: Command::Test(test),
        ..
    }) = Cli::try_parse_from(&command)
    else {
        bail_usage!(
            "cannot shrink {display}: the run does not record a valid `swelkie test` command"
        );
    };
    let given = test.options;
    let mut options = given.resolve(archive.report.plan.seed)?;
    // Use the faults that actually occurred, whether they were scheduled or random.
    let faults = archive.directory.join("faults.toml");
    match regular_file::read_to_string(&faults) {
        Ok(text) => options.faults = Some(InputFile::from_text(faults, text)),
        Err(error) => bail_usage!("cannot shrink {display}: cannot read faults.toml: {error}"),
    }
    options.nemesis.clear();
    options.command.clone_from(&archive.report.run.command);
    let current_dir = std::env::current_dir()?;
    let directory = archive.directory.strip_prefix(current_dir);
    let signals = Signals::install()?;
    let limits = ShrinkLimits {
        jobs: search_jobs(options.sim),
        budget: budget.unwrap_or(search_budget(options.sim)),
        stop: &|| signals.received().is_some(),
    };
    let line = ProgressLine::new(false);
    line.set_status(|| "reproducing the failure".to_owned());
    let plan = (options.plan()).with_context(|| format!("cannot shrink {display}"))?;
    let shrinker = Shrinker::new(reason, limits);
    let original = shrinker.reproduce(&Setup::from_plan(&plan));
    if let Some(status) = signals.exit_status() {
        line.clear();
        print("Interrupted before a smaller run was found.\n")?;
        return Ok(status);
    }
    let Some(original) = original? else {
        if shrinker.should_stop() {
            bail_usage!(
                "cannot reproduce {reason} within the budget of {}\n\
                 help: allow time for several runs with a larger --budget",
                exact_duration(limits.budget)
            );
        }
        let help = match options.sim {
            true => "check whether the program is deterministic with `swelkie doctor audit`",
            false => "the timing of live runs varies, so try again",
        };
        bail_usage!(
            "cannot reproduce {reason} in {} runs\nhelp: {help}",
            shrinker.runs()
        );
    };
    let minimized = ShrinkResult::find(original, &shrinker, &line);
    print(&format!("{minimized}\n\n"))?;
    let schedule = directory.unwrap_or(&archive.directory).join(SCHEDULE);
    // Execute the reproduce command itself, so that the output is exactly what it yields.
    let reproduce = minimized.options(&given, &schedule)?.command(&command[0])(minimized.seed());
    if let Some(status) = signals.exit_status() {
        print(&format!(
            "Interrupted. The smallest run so far: {reproduce}\n"
        ))?;
        return Ok(status);
    }
    let command = split_command(&reproduce).unwrap_or_default();
    let cli = Cli::try_parse_from(&command)?;
    let status = dispatch(cli.command, &command)?;
    Ok(signals.exit_status().unwrap_or(status))
}

/// Returns the default number of parallel runs in a search. Live runs mostly sleep.
pub(crate) fn search_jobs(sim: bool) -> usize {
    if sim { cores() } else { 3 * cores() }
}

/// Returns the default wall-time limit of a search.
pub(crate) fn search_budget(sim: bool) -> Duration {
    Duration::from_secs(if sim { 60 } else { 300 })
}

/// A failing run, and the smallest run found that fails with the same cause.
pub(crate) struct ShrinkResult {
    pub original: FailingRun,
    pub minimized: FailingRun,
    /// `false` if shrinking was interrupted or ran out of time.
    pub is_complete: bool,
    reason: String,
    runs: u64,
}

/// Formats both sizes, such as
/// `3 faults, 5 nodes, 413 operations → kill n1, 2 nodes, 6 operations (71 runs)`.
impl fmt::Display for ShrinkResult {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        let runs = counted(self.runs, "run", "runs");
        write!(f, "{} → {} ({runs})", self.original, self.minimized)?;
        match self.is_complete {
            true => Ok(()),
            false => f.write_str("; stopped early, so a smaller run may exist"),
        }
    }
}

impl ShrinkResult {
    /// Shrinks `original`, showing progress on `line`.
    pub(crate) fn find(
        original: FailingRun,
        shrinker: &Shrinker,
        line: &ProgressLine,
    ) -> ShrinkResult {
        let minimized = shrinker.shrink(original.clone(), &mut |current| {
            line.set_status(|| format!("{} runs: {current}", shrinker.runs()));
        });
        line.clear();
        ShrinkResult {
            original,
            minimized,
            is_complete: !shrinker.should_stop(),
            reason: shrinker.reason().to_owned(),
            runs: shrinker.runs(),
        }
    }

    /// Returns the key of the cause that both runs show.
    pub(crate) fn reason(&self) -> &str {
        &self.reason
    }

    /// Returns the seed of the minimized run.
    pub(crate) fn seed(&self) -> u64 {
        self.minimized.setup.options.seed.0
    }

    /// Returns the options of the minimized run, given the `original` options.
    ///
    /// If the run has faults or latency, they are written to the file `schedule`.
    pub(crate) fn options(&self, original: &TestOptions, schedule: &Path) -> Result<TestOptions> {
        let setup = &self.minimized.setup;
        if setup.needs_schedule() {
            let reason = &self.reason;
            let run = match self.is_complete {
                true => "the smallest run found",
                false => "a run",
            };
            let header = format!("{run} that fails with {reason}");
            regular_file::write(schedule, setup.schedule(&header))?;
        }
        reduced_options(setup, original, schedule).map_err(anyhow::Error::from_boxed)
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

/// Splits a shell command into words. Returns `None` if it is malformed or has no options.
fn split_command(command: &str) -> Option<Vec<OsString>> {
    let words = shlex::split(command)?;
    let words: Vec<OsString> = words.into_iter().map(OsString::from).collect();
    (words.len() > 2).then_some(words)
}
