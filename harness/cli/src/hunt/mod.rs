//! `swelkie hunt`: searches for failures, and shrinks one run for each cause.

mod output;
mod suite;

use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use anyhow::Result;
use clap::Args;
use swelkie::search::{
    DRAWN_OPTIONS, Event, Hunt, HuntOptions, HuntReport, Observer, SearchOptions,
    create_hunt_directory,
};
use swelkie::shards::{HuntShard, ShardResults};
use swelkie::suite::Results;
use swelkie::{ExitStatus, Harness, RunSpec};
use swelkie_drivers::traced;
use swelkie_report::ci;
use swelkie_report::page::PageKind;
use swelkie_report::summary::{SummaryWriter, safe};
use swelkie_spec::{Key, parse};
use swelkie_store::store::ensure_writable;

use crate::arguments::RunnerArguments;
use crate::error::usage_error;
use crate::flags::{STRESS_COUNT, TestFlags, hide_defaults, list_only};
use crate::progress::hunt_opening_line;
use crate::reporter::Reporter;
use crate::runner::{PageSlot, Runner, Suite, warn_about_page, with_page};
use crate::search::SearchProgress;
use crate::{environment, print, terminal};

/// The text at the end of `swelkie hunt --help`.
pub(crate) const EXAMPLES: &str = "\
Examples:
  swelkie hunt -w broadcast --bin ./my-node
  swelkie hunt -w lin-kv --bin ./my_node.py --budget 5m --nemesis partition
  swelkie hunt -w broadcast --bin ./my-node --live
  swelkie hunt suite.toml

A hunt starts with a few simple runs. It then chooses the faults, load and latency of each run at
random, until its time is up. It saves each cause of failure as a suite file, which you can commit
as a regression test.

You can also pass the options in `swelkie test --help`, and they apply to every run.

If you name a suite file, the hunt uses the options under [defaults], or those of the test if the
file has just one. It still chooses the load, faults and times itself.

Exit status: 0 no failure was found, 1 a failure was found, 2 the hunt tested too little to say,
130 or 143 interrupted.";

const NO_TRACER: &str = "programs cannot be simulated on this platform, so this hunt runs them \
live; that is slower, and a finding may not reproduce every time\n\
help: pass --sim to see the command that simulates them in a container";

/// The arguments of `swelkie hunt`.
#[derive(Args, Clone, Debug)]
#[command(
    mut_args(hide_defaults(DRAWN_OPTIONS.to_vec())),
    mut_arg("quiet", |argument| argument.help("Hide progress")),
    mut_arg("jobs", |argument| {
        argument.help("Execute N runs in parallel [default: one per core, or three if they are live]")
    }),
    mut_arg(STRESS_COUNT, |argument| {
        argument.help("End the search after N random runs, which follow a few simple ones")
    }),
    mut_args(list_only(&[
        Key::Workload, Key::Server, Key::Bin, Key::Builtin,
        Key::Args, Key::NodeCount, Key::Nemesis, Key::Seed,
    ])),
    mut_arg("shrink", |argument| argument.hide(true)),
)]
pub(crate) struct HuntArguments {
    /// A suite file that names the workload and the node
    suite: Option<PathBuf>,
    /// Limit the total time of the hunt; a bare number means seconds [default: 1m to search, or up
    /// to 10m for slow or live nodes, and then up to 5m to shrink the failures]
    #[arg(long, value_name = "TIME", value_parser = parse::positive_seconds)]
    budget: Option<Duration>,
    /// Stop searching after the first run that fails, and shrink it
    #[arg(long)]
    fail_fast: bool,
    /// Run the nodes in real time instead of simulating them. The hunt can then take longer than
    /// --budget, because it also measures the nodes and repeats each failure
    #[arg(long, conflicts_with = Key::Sim.name())]
    live: bool,
    #[command(flatten)]
    flags: TestFlags,
    #[command(flatten)]
    runner: RunnerArguments,
}

impl HuntArguments {
    /// Returns `true` to simulate the runs. On a platform that cannot simulate programs, they run
    /// live by default.
    fn should_simulate(&self, spec: &RunSpec) -> bool {
        let has_programs = spec.has_programs() || spec.client.is_some();
        if self.live || spec.sim() || !has_programs || traced::is_available() {
            return !self.live;
        }
        terminal::warn(NO_TRACER);
        false
    }

    fn options(&self, harness: &Harness) -> HuntOptions {
        HuntOptions {
            search: SearchOptions {
                budget: self.budget,
                jobs: self.runner.jobs,
            },
            stress: self.flags.stress,
            fail_fast: self.fail_fast,
            shard: self.runner.shard,
            harness: harness.clone(),
            // The benchmark sets this variable to leave out fault patterns, and so measures how
            // much each one contributes.
            disabled_patterns: match std::env::var("SWELKIE_HUNT_WITHOUT") {
                Ok(names) => names.split(',').map(str::to_owned).collect(),
                Err(_) => Vec::new(),
            },
            profile_seed: std::env::var("SWELKIE_TEST_PROFILE_SEED")
                .ok()
                .and_then(|seed| seed.parse().ok())
                .unwrap_or(0),
        }
    }
}

/// Runs a hunt. Returns the exit status.
pub(crate) fn run(arguments: &HuntArguments, harness: &Harness) -> Result<ExitStatus> {
    Reporter::run(&arguments.runner, "hunt", |reporter| {
        run_and_report(arguments, harness, reporter)
    })
}

fn run_and_report(
    arguments: &HuntArguments,
    harness: &Harness,
    reporter: &mut Reporter,
) -> Result<ExitStatus> {
    let given = match &arguments.suite {
        Some(path) => suite::resolve(path, &arguments.flags.spec)?,
        None => arguments.flags.spec.clone(),
    };
    let spec = RunSpec {
        sim: Some(arguments.should_simulate(&given)),
        ..arguments.runner.with_seed(&given)?
    };
    let hunt = Hunt::new(&spec, arguments.options(harness))?;
    let mut suite = Suite::presharded("hunt", hunt.tests().to_vec(), &arguments.runner);
    if arguments.runner.dry_run {
        // Show only the first, fault-free run. The others cannot be planned until the hunt has
        // measured the node.
        suite.tests.truncate(1);
        suite.dry_run()?;
        print("The other runs depend on the timers and messages of the node.\n")?;
        return Ok(ExitStatus::Success);
    }

    // Check the store now. Otherwise an unwritable store would be noticed only at the first
    // finding.
    ensure_writable(spec.store()).map_err(usage_error)?;

    let mut runner = Runner::new(&suite, &arguments.runner, harness, reporter)?;
    environment::warn_about_dropped([&spec], harness);
    if !arguments.runner.quiet {
        eprintln!("{}", hunt_opening_line(&spec));
        environment::note_shim([&spec]);
    }
    if cfg!(unoptimized) && !arguments.runner.quiet {
        terminal::note_unoptimized();
    }
    if arguments.flags.stress.count.is_some() && !arguments.runner.quiet {
        terminal::note("a hunt starts with a few simple runs, which --stress-count does not count");
    }
    let report = search(&hunt, &spec, &mut runner, arguments.runner.quiet)?;

    let mut results = runner.results(&report.runs);
    // Use the hunt's own exit status. Unlike a suite, a hunt can pass although some runs have no
    // verdict.
    results.exit_status = report.exit_status();
    let status = publish(&report, &results, &spec, harness, runner)?;
    crate::stale::warn_if_outdated([&spec]);
    Ok(status)
}

/// Executes the hunt of `spec`. A shard records its results.
fn search(hunt: &Hunt, spec: &RunSpec, runner: &mut Runner, quiet: bool) -> Result<HuntReport> {
    let work = ShardResults::Hunt(Box::new(HuntShard {
        spec: spec.clone(),
        tests: hunt.tests().to_vec(),
        report: HuntReport::default(),
    }));
    let record = runner.start_shard(work)?;

    let observer = IncrementalFindings {
        progress: SearchProgress::new(quiet, &runner.signals),
        reporter: Mutex::new(&mut *runner.reporter),
        spec,
    };
    let result = hunt.run(&observer);
    observer.progress.clear();
    let report = result?;

    if let Some(mut record) = record {
        if let ShardResults::Hunt(shard) = &mut record.results {
            shard.report = report.clone();
        }
        runner.end_shard(record);
    }
    Ok(report)
}

/// Writes each finding to the JUnit file before it is printed.
struct IncrementalFindings<'a> {
    progress: SearchProgress<'a>,
    reporter: Mutex<&'a mut Reporter>,
    spec: &'a RunSpec,
}

impl Observer for IncrementalFindings<'_> {
    fn on_event(&self, event: Event) {
        if let Event::Found {
            cause,
            after,
            directory,
        } = event
        {
            let headline = match directory {
                Some(directory) => format!("{cause}, stored in {}", directory.display()),
                None => cause.to_owned(),
            };
            let mut reporter = self.reporter.lock().unwrap_or_else(PoisonError::into_inner);
            reporter.add([ci::Case {
                suite: "hunt".to_owned(),
                class: ci::class_name(self.spec.workload(), &self.spec.target()),
                name: cause.to_owned(),
                outcome: ci::CaseOutcome::Aggregate {
                    status: ci::Status::Failed,
                    headline,
                    warnings: Vec::new(),
                },
                duration: after,
                expected: ci::Expected::Valid,
            }]);
        }
        self.progress.on_event(event);
    }

    fn stop(&self) -> Option<i32> {
        self.progress.stop()
    }
}

/// Writes the CI reports, prints the results, and then renders the HTML. Returns the exit status.
pub(crate) fn publish(
    report: &HuntReport,
    results: &Results,
    spec: &RunSpec,
    harness: &Harness,
    mut runner: Runner,
) -> Result<ExitStatus> {
    let summary = output::summary(report, results.shard_problems, spec, harness);
    let mut cases = output::ci_cases(results, spec, &summary);
    if let Some(error) = &report.error {
        cases.push(ci::Case::command_error(error.reason.clone()));
    }
    runner.reporter.replace(cases);

    // Print the results even if the directory for their HTML page cannot be created.
    let directory = match &report.directory {
        Some(directory) => Ok(directory.clone()),
        None => create_hunt_directory(spec.store(), spec.seed().0),
    };
    let page = directory
        .as_ref()
        .map(|directory| directory.join(PageKind::Hunt.file_name()));
    let page = page.as_deref().ok();

    let write = |out: &mut SummaryWriter| {
        summary.write(out, results.exit_status, results.wall);
        if let Some(page) = page {
            out.fact_unwrapped("report", &safe(&page.to_string_lossy()));
        }
    };
    let json = || with_page(output::json(results, report, &summary), page);
    runner.print(json, write)?;
    runner.reporter.finish(results.exit_status);

    let store = spec.store();
    let render = |store: &Path| summary.page(store, results.exit_status, results.wall);
    match &directory {
        Ok(directory) => {
            let slot = PageSlot {
                store: store.to_owned(),
                directory: directory.clone(),
            };
            runner.save_page(slot, render, json, write, results.exit_status);
        }
        Err(error) => warn_about_page(store, error),
    }

    if let Some(error) = &report.error {
        terminal::print_error(&error.reason);
    }
    Ok(results.exit_status)
}
