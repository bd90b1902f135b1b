//! `swelkie hunt`: searches for failures, and shrinks one run for each cause.

use std::ffi::{OsStr, OsString};
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use serde_json::{Value, json};
use swelkie_protocol::Seed;
use swelkie_protocol::text::{counted, grouped};
use swelkie_protocol::units::{percent, short_duration};
use swelkie_report::ci;
use swelkie_report::hunt::{HuntFinding, Overview};
use swelkie_report::summary::safe;

use super::arguments::RunnerArguments;
use super::progress::ProgressLine;
use super::runner::{Runner, Suite};
use super::shrink::Smallest;
use super::suite::{SuiteFile, hide_overridden_defaults};
use super::test_options::{TestOptions, value};
use super::{Failure, values};
use crate::hunt::{Finding, Hunt, Hunter};
use crate::run::RunError;
use crate::shrink::{Failing, Setup, ShrinkLimits, Shrinker};
use crate::suite::{self, Case, End, Results, Rung, Seeds, Watcher};

/// Shown under `swelkie hunt --help`.
pub const EXAMPLES: &str = "\
Examples:
  swelkie hunt -w broadcast --bin ./my-node
  swelkie hunt -w lin-kv --bin ./my_node.py --budget 5m --nemesis partition

Runs a series of fault scenarios in virtual time, simple ones first, and repeats the series with
new seeds until the budget is used up. The options of `swelkie test` apply to every scenario.
--stress-count limits the number of seeds.

Exit status: 0 if nothing was found, 1 if something was, 2 if no run could be judged,
130 and 143 interrupted.";

/// The built-in suite that defines the scenarios.
const SCENARIOS: &str = "hunt";

/// The arguments of `swelkie hunt`.
#[derive(Args, Clone, Debug)]
#[command(
    mut_args(hide_overridden_defaults(SCENARIOS)),
    mut_arg("quiet", |argument| argument.help("Show no progress")),
    mut_arg("keep", |argument| argument.hide(true)),
    mut_arg("no_store", |argument| argument.hide(true)),
    mut_arg("shrink", |argument| argument.hide(true)),
)]
pub struct HuntArguments {
    /// The time limit for searching and shrinking; a bare number means seconds
    #[arg(long, value_name = "TIME", default_value = "1m", value_parser = values::positive_seconds)]
    budget: Duration,
    #[command(flatten)]
    options: TestOptions,
    #[command(flatten)]
    runner: RunnerArguments,
}

/// Runs a hunt. Returns the exit status.
pub fn run(arguments: &HuntArguments, command: &[OsString]) -> Result<u8, Failure> {
    let (flags, program) = (&arguments.runner, &command[0]);
    if arguments.options.no_store.is_some() || arguments.options.keep.is_some() {
        return Err(Failure::Usage(
            "--no-store and --keep do not apply to `swelkie hunt`, which stores only the smallest run of each cause".to_owned(),
        ));
    }
    let seed = flags.base_seed(value(&arguments.options.seed))?;
    let (options, tests) = scenarios(&arguments.options, seed, program)?;
    let suite = Suite::new("hunt", tests, flags);
    if flags.dry_run {
        return suite.dry_run();
    }
    let runner = Runner::new(&suite, flags)?;
    let (hunt, cases) = search(&runner, arguments);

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
        let smallest = shrink(finding, &suite.tests[scenario], limits, flags.quiet)?;
        let schedule = directory.join(format!("{}.toml", finding.reason.replace('/', "-")));
        let reduced = smallest.options(&options[scenario], &schedule)?;
        causes.push(HuntFinding {
            key: finding.reason.clone(),
            after: finding.time,
            runs: finding.runs,
            sizes: [&smallest.first, &smallest.smallest].map(Failing::to_string),
            report: super::test::plan(&reduced, program, smallest.seed())?.run(&mut ())?,
        });
    }
    let overview = Overview {
        headline: headline(&hunt) + runner.signal().map_or("", |_| " (interrupted)"),
        warnings: hunt.warnings.lines(),
        seen: seen(&hunt),
        seed,
        causes,
    };
    let html = (!hunt.findings.is_empty()).then(|| directory.join("hunt.html"));
    if let Some(file) = &html {
        fs::write(file, overview.html(store))?;
    }

    let mut results = runner.results(&cases);
    results.exit_status = exit_status(&hunt, results.exit_status);
    runner.print(
        || json(&results, &overview, html.as_deref()),
        |page| {
            suite::write_table(page, &results, Vec::new(), Vec::new());
            page.gap();
            overview.tell(page);
            if let Some(file) = &html {
                page.quote("page", &safe(&file.display().to_string()));
            }
        },
    )?;
    runner.finish_with(ci_cases(&results, overview));
    cases
        .iter()
        .find_map(start_error)
        .map_or(Ok(results.exit_status), Err)
}

/// Returns the options and the test of each scenario that applies to the node under test.
fn scenarios(
    given: &TestOptions,
    first_seed: u64,
    program: &OsStr,
) -> Result<(Vec<TestOptions>, Vec<Rung>), Failure> {
    let seeds = given.stress_seeds(first_seed).unwrap_or(Seeds::From {
        first: first_seed,
        count: None,
        during: None,
    });
    let mut scenarios = Vec::new();
    for (name, options) in SuiteFile::shipped(SCENARIOS).tests() {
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

/// Runs the scenarios until the search's part of the budget is used up.
fn search(runner: &Runner, arguments: &HuntArguments) -> (Hunt, Vec<Case>) {
    /// Prints the lines that `--log-stderr` and similar options ask for.
    struct Log<'a>(&'a ProgressLine);

    impl Watcher for Log<'_> {
        fn line(&mut self, line: &str) {
            self.0.print(line);
        }
    }

    let progress = ProgressLine::new(arguments.runner.quiet);
    let on_run = |hunt: &Hunt, new: &[Finding]| {
        for finding in new {
            let after = short_duration(finding.time);
            progress.say(&format!("{after}: {}", safe(&finding.reason)));
        }
        progress.stands(|| headline(hunt));
    };
    let hunter = Hunter::new(arguments.budget, &on_run);
    let cases = runner.run_with(&hunter, &mut Log(&progress));
    progress.clear();
    (hunter.finish(), cases)
}

/// Shrinks the first run of a finding.
fn shrink(
    finding: &Finding,
    scenario: &Rung,
    limits: ShrinkLimits,
    quiet: bool,
) -> Result<Smallest, Failure> {
    let mut options = scenario.options.clone();
    options.seed = Seed(finding.run.seed);
    let first = Failing {
        setup: Setup::of(&options.plan().map_err(RunError::Usage)?),
        report: finding.report.clone(),
    };
    let shrinker = Shrinker::new(&finding.reason, limits);
    Ok(Smallest::find(first, &shrinker, &ProgressLine::new(quiet)))
}

/// Converts the exit status of the runs into the exit status of the hunt.
///
/// Unlike a suite, a hunt tolerates undecided runs as long as at least one run has a verdict.
fn exit_status(hunt: &Hunt, of_runs: u8) -> u8 {
    let undecided = hunt.undecided.as_ref().map_or(0, |(runs, _)| *runs);
    match of_runs {
        0..=2 if undecided == hunt.runs => 2,
        0..=2 => u8::from(!hunt.findings.is_empty()),
        interrupted_or_error => interrupted_or_error,
    }
}

/// Returns the error of a run that could not be started.
fn start_error(case: &Case) -> Option<Failure> {
    match &case.end {
        End::NotRun {
            why,
            exit_status: 254,
        } => Some(Failure::Usage(why.clone())),
        End::NotRun { why, .. } => Some(Failure::Ours(why.clone())),
        _ => None,
    }
}

/// Returns the JSON of a suite, with the findings instead of the individual runs.
fn json(results: &Results, overview: &Overview, html: Option<&Path>) -> Value {
    let findings = overview.causes.iter().map(|finding| {
        json!({
            "cause": finding.key,
            "runs": finding.runs,
            "first": finding.sizes[0],
            "smallest": finding.sizes[1],
            "command": finding.report.run.command,
            "run": {
                "found_after_s": finding.after.as_secs_f64(),
                "directory": finding.report.run.directory,
            },
        })
    });
    let mut json = suite::summary_json(results);
    json["seed"] = json!(overview.seed);
    json["findings"] = findings.collect();
    json["warnings"] = json!(overview.warnings);
    json["run"]["page"] = json!(html);
    json
}

/// Returns one case for the whole search, and one for the smallest run of each cause.
///
/// A case per run would add thousands of cases whose names change with the speed of the machine.
fn ci_cases(results: &Results, overview: Overview) -> Vec<ci::Case> {
    let options = &results.suite[0].options;
    let search = ci::Case {
        suite: results.name.to_owned(),
        class: ci::class(&options.workload, &options.target.to_string()),
        name: results.name.to_owned(),
        outcome: ci::CaseOutcome::Aggregate {
            status: match results.exit_status {
                0 => ci::Status::Passed,
                1 => ci::Status::Failed,
                _ => ci::Status::Error,
            },
            headline: overview.headline,
            warnings: overview.warnings,
        },
        duration: results.wall,
        expected: ci::Expected::Valid,
    };
    let causes = overview.causes.into_iter().map(|finding| ci::Case {
        name: finding.key,
        ..ci::Case::judged(results.name, finding.report)
    });
    [search].into_iter().chain(causes).collect()
}

/// `store/hunt/7-1`: the commands that earlier hunts printed need their schedules.
fn new_directory(store: &Path, seed: u64) -> io::Result<PathBuf> {
    let mut names = (1..).map(|turn| store.join(format!("hunt/{seed}-{turn}")));
    let free = names.find(|path| !path.exists()).expect("endless");
    fs::create_dir_all(&free)?;
    Ok(free)
}

/// `3 causes of failure in 412 runs`
fn headline(hunt: &Hunt) -> String {
    let runs = counted(hunt.runs, "run", "runs");
    let undecided = hunt.undecided.as_ref();
    let undecided =
        undecided.map(|(runs, why)| format!("; {} undecided ({})", grouped(*runs), safe(why)));
    let found = match hunt.findings.len() as u64 {
        0 => "No failure".to_owned(),
        causes => counted(causes, "cause", "causes") + " of failure",
    };
    format!("{found} in {runs}{}", undecided.unwrap_or_default())
}

/// How much there is left to see.
fn seen(hunt: &Hunt) -> String {
    let novel = percent(hunt.novel as f64 / hunt.runs.max(1) as f64);
    let (chance, about) = hunt.chance_of_more();
    if chance >= 1.0 {
        return "too few runs to say how much; give it a larger --budget".to_owned();
    }
    let than = if about { "about" } else { "less than" };
    let chance = percent(chance);
    format!(
        "{novel} of the runs had a new order of events; one more shows something new with a chance of {than} {chance}"
    )
}
