//! `swelkie hunt`: searches for failures, and shrinks one run for each cause.

use std::ffi::{OsStr, OsString};
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Result, anyhow};
use clap::Args;
use serde_json::{Value, json};
use swelkie_protocol::Seed;
use swelkie_protocol::text::{counted, grouped};
use swelkie_protocol::units::{percent, short_duration};
use swelkie_report::ci;
use swelkie_report::hunt::{HuntFinding, HuntSummary};
use swelkie_report::summary::safe;

use super::arguments::RunnerArguments;
use super::error::{bail_usage, usage_error};
use super::progress::ProgressLine;
use super::runner::{Runner, Suite};
use super::shrink::ShrinkResult;
use super::suite::{SuiteFile, hide_overridden_defaults};
use super::test_options::{TestOptions, value};
use super::values;
use crate::hunt::{Finding, Hunt, Hunter};
use crate::shrink::{FailingRun, Setup, ShrinkLimits, Shrinker};
use crate::suite::{self, Results, RunOutcome, RunResult, Seeds, TestCase, Watcher};

/// The text at the end of `swelkie hunt --help`.
pub(crate) const EXAMPLES: &str = "\
Examples:
  swelkie hunt -w broadcast --bin ./my-node
  swelkie hunt -w lin-kv --bin ./my_node.py --budget 5m --nemesis partition

Simulates a series of fault scenarios, simplest first, and repeats the series with new seeds until
the budget is exhausted. The options of `swelkie test` apply to every scenario. --stress-count
limits the number of seeds.

Exit status: 0 no failure was found, 1 a failure was found, 2 no run had a conclusive verdict,
130 or 143 interrupted.";

/// The built-in suite that defines the scenarios.
const SCENARIOS: &str = "hunt";

/// The arguments of `swelkie hunt`.
#[derive(Args, Clone, Debug)]
#[command(
    mut_args(hide_overridden_defaults(SCENARIOS)),
    mut_arg("quiet", |argument| argument.help("Hide progress")),
    mut_arg("keep", |argument| argument.hide(true)),
    mut_arg("no_store", |argument| argument.hide(true)),
    mut_arg("shrink", |argument| argument.hide(true)),
)]
pub(crate) struct HuntArguments {
    /// Limit the total time for searching and shrinking; a bare number means seconds
    #[arg(long, value_name = "TIME", default_value = "1m", value_parser = values::positive_seconds)]
    budget: Duration,
    #[command(flatten)]
    options: TestOptions,
    #[command(flatten)]
    runner: RunnerArguments,
}

/// Runs a hunt. Returns the exit status.
pub(crate) fn run(arguments: &HuntArguments, command: &[OsString]) -> Result<u8> {
    let (flags, program) = (&arguments.runner, &command[0]);
    if arguments.options.no_store.is_some() || arguments.options.keep.is_some() {
        bail_usage!(
            "--no-store and --keep do not apply to `swelkie hunt`, which stores only the minimized run of each cause"
        );
    }
    let seed = flags.base_seed(value(&arguments.options.seed))?;
    let (options, tests) = scenarios(&arguments.options, seed, program)?;
    let suite = Suite::new("hunt", tests, flags);
    if flags.dry_run {
        return suite.dry_run();
    }
    let runner = Runner::new(&suite, flags)?;
    let (hunt, runs) = search(&runner, arguments);

    let store = &suite.tests[0].options.store;
    let directory = match hunt.findings.is_empty() {
        true => PathBuf::new(),
        false => new_directory(store, seed)?,
    };
    let mut causes = Vec::new();
    for (index, finding) in hunt.findings.iter().enumerate() {
        let remaining = u32::try_from(hunt.findings.len() - index).unwrap_or(1);
        let limits = ShrinkLimits {
            jobs: flags.jobs(),
            budget: arguments.budget.saturating_sub(runner.elapsed()) / remaining,
            stop: &|| runner.signal().is_some(),
        };
        let scenario = finding.run.scenario;
        let shrunk = shrink(finding, &suite.tests[scenario], limits, flags.quiet)?;
        let schedule = directory.join(format!("{}.toml", finding.reason.replace('/', "-")));
        let reduced = shrunk.options(&options[scenario], &schedule)?;
        causes.push(HuntFinding {
            key: finding.reason.clone(),
            found_after: finding.time,
            runs: finding.runs,
            sizes: [&shrunk.original, &shrunk.minimized].map(FailingRun::to_string),
            report: super::test::plan(&reduced, program, shrunk.seed())?.run(&mut ())?,
        });
    }
    let summary = HuntSummary {
        headline: headline(&hunt) + runner.signal().map_or("", |_| " (interrupted)"),
        warnings: hunt.warnings.lines(),
        coverage: coverage_estimate(&hunt),
        seed,
        causes,
    };
    let html = (!hunt.findings.is_empty()).then(|| directory.join("hunt.html"));
    if let Some(file) = &html {
        fs::write(file, summary.html(store))?;
    }

    let mut results = runner.results(&runs);
    results.exit_status = exit_status(&hunt, results.exit_status);
    runner.print(
        || json(&results, &summary, html.as_deref()),
        |out| {
            suite::write_table(out, &results, Vec::new(), Vec::new());
            out.blank_line();
            summary.write(out);
            if let Some(file) = &html {
                out.fact_unwrapped("report", &safe(&file.display().to_string()));
            }
        },
    )?;
    runner.finish_with(ci_cases(&results, summary));
    runs.iter()
        .find_map(start_error)
        .map_or(Ok(results.exit_status), Err)
}

/// Returns the options and the test of each scenario that applies to the node under test.
fn scenarios(
    given: &TestOptions,
    first_seed: u64,
    program: &OsStr,
) -> Result<(Vec<TestOptions>, Vec<TestCase>)> {
    let seeds = given
        .stress_seeds(first_seed)
        .unwrap_or(Seeds::Consecutive {
            first: first_seed,
            count: None,
            duration: None,
        });
    let mut scenarios = Vec::new();
    for (name, options) in SuiteFile::builtin(SCENARIOS).tests() {
        let options = given.or(&options);
        match options.to_test(name, seeds.clone(), program) {
            Ok((test, _)) => scenarios.push((options, test)),
            // The first scenario applies to every node, so its error is a usage error.
            Err(error) if scenarios.is_empty() => return Err(error),
            // Other scenarios may need a program rather than a built-in node.
            Err(_) => {}
        }
    }
    Ok(scenarios.into_iter().unzip())
}

/// Runs the scenarios until the search's part of the budget is exhausted.
fn search(runner: &Runner, arguments: &HuntArguments) -> (Hunt, Vec<RunResult>) {
    /// A watcher that prints the log lines requested by `--log-stderr` and similar options.
    struct LogWatcher<'a>(&'a ProgressLine);

    impl Watcher for LogWatcher<'_> {
        fn on_line(&mut self, line: &str) {
            self.0.print(line);
        }
    }

    let progress = ProgressLine::new(arguments.runner.quiet);
    let on_run = |hunt: &Hunt, new: &[Finding]| {
        for finding in new {
            let elapsed = short_duration(finding.time);
            progress.info(&format!("{elapsed}: {}", safe(&finding.reason)));
        }
        progress.set_status(|| headline(hunt));
    };
    let hunter = Hunter::new(arguments.budget, &on_run);
    let runs = runner.run_with(&hunter, &mut LogWatcher(&progress));
    progress.clear();
    (hunter.finish(), runs)
}

/// Shrinks the first run of a finding.
fn shrink(
    finding: &Finding,
    scenario: &TestCase,
    limits: ShrinkLimits,
    quiet: bool,
) -> Result<ShrinkResult> {
    let mut options = scenario.options.clone();
    options.seed = Seed(finding.run.seed);
    let original = FailingRun {
        setup: Setup::from_plan(&options.plan()?),
        report: finding.report.clone(),
    };
    let shrinker = Shrinker::new(&finding.reason, limits);
    Ok(ShrinkResult::find(
        original,
        &shrinker,
        &ProgressLine::new(quiet),
    ))
}

/// Converts the exit status of the runs into the exit status of the hunt.
///
/// Unlike a suite, a hunt tolerates undecided runs as long as at least one run has a verdict.
fn exit_status(hunt: &Hunt, runs_status: u8) -> u8 {
    let undecided = hunt.undecided.as_ref().map_or(0, |(runs, _)| *runs);
    match runs_status {
        0..=2 if undecided == hunt.runs => 2,
        0..=2 => u8::from(!hunt.findings.is_empty()),
        interrupted_or_error => interrupted_or_error,
    }
}

/// Returns the error of a run that could not be started.
fn start_error(run: &RunResult) -> Option<anyhow::Error> {
    match &run.outcome {
        RunOutcome::Error {
            reason,
            exit_status: 254,
        } => Some(usage_error(anyhow!("{reason}"))),
        RunOutcome::Error { reason, .. } => Some(anyhow!("{reason}")),
        _ => None,
    }
}

/// Returns the JSON of a suite, with the findings instead of the individual runs.
fn json(results: &Results, summary: &HuntSummary, html: Option<&Path>) -> Value {
    let findings = summary.causes.iter().map(|finding| {
        json!({
            "cause": finding.key,
            "runs": finding.runs,
            "original": finding.sizes[0],
            "minimized": finding.sizes[1],
            "command": finding.report.run.command,
            "run": {
                "found_after_s": finding.found_after.as_secs_f64(),
                "directory": finding.report.run.directory,
            },
        })
    });
    let mut json = suite::summary_json(results);
    json["seed"] = json!(summary.seed);
    json["findings"] = findings.collect();
    json["warnings"] = json!(summary.warnings);
    json["run"]["report"] = json!(html);
    json
}

/// Returns one case for the whole search, and one for the minimized run of each cause.
///
/// A case per run would add thousands of cases whose names change with the speed of the machine.
fn ci_cases(results: &Results, summary: HuntSummary) -> Vec<ci::Case> {
    let options = &results.suite[0].options;
    let search = ci::Case {
        suite: results.name.to_owned(),
        class: ci::class_name(&options.workload, &options.target.to_string()),
        name: results.name.to_owned(),
        outcome: ci::CaseOutcome::Aggregate {
            status: match results.exit_status {
                0 => ci::Status::Passed,
                1 => ci::Status::Failed,
                _ => ci::Status::Error,
            },
            headline: summary.headline,
            warnings: summary.warnings,
        },
        duration: results.wall,
        expected: ci::Expected::Valid,
    };
    let causes = summary.causes.into_iter().map(|finding| ci::Case {
        name: finding.key,
        ..ci::Case::from_report(results.name, finding.report)
    });
    [search].into_iter().chain(causes).collect()
}

/// Creates an unused directory such as `store/hunt/7-1`. Directories are never reused, because the
/// commands that earlier hunts printed refer to the schedules in them.
fn new_directory(store: &Path, seed: u64) -> io::Result<PathBuf> {
    let mut names = (1..).map(|attempt| store.join(format!("hunt/{seed}-{attempt}")));
    let directory = names
        .find(|path| !path.exists())
        .expect("the sequence of names is infinite");
    fs::create_dir_all(&directory)?;
    Ok(directory)
}

/// Returns a headline such as `3 causes of failure in 412 runs`.
fn headline(hunt: &Hunt) -> String {
    let runs = counted(hunt.runs, "run", "runs");
    let undecided = hunt.undecided.as_ref();
    let undecided = undecided
        .map(|(runs, reason)| format!("; {} undecided ({})", grouped(*runs), safe(reason)));
    let found = match hunt.findings.len() as u64 {
        0 => "No failures".to_owned(),
        causes => counted(causes, "cause", "causes") + " of failure",
    };
    format!("{found} in {runs}{}", undecided.unwrap_or_default())
}

/// Estimates how much behavior remains undiscovered.
fn coverage_estimate(hunt: &Hunt) -> String {
    let novel = percent(hunt.novel as f64 / hunt.runs.max(1) as f64);
    let (probability, is_estimate) = hunt.discovery_probability();
    if probability >= 1.0 {
        return "too few runs for an estimate; increase --budget".to_owned();
    }
    let qualifier = if is_estimate { "about" } else { "less than" };
    let probability = percent(probability);
    format!(
        "{novel} of the runs had a new event sequence; the probability that another run finds a new sequence or cause is {qualifier} {probability}"
    )
}
