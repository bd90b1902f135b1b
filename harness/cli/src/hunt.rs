//! `swelkie hunt`: searches for failures, and shrinks one run for each cause.

mod swarm;

use std::ffi::{OsStr, OsString};
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::time::Duration;

use anyhow::{Result, anyhow};
use clap::{Arg, Args};
use itertools::Itertools as _;
use serde_json::{Value, json};
use swelkie::ExitStatus;
use swelkie_drivers::traced;
use swelkie_protocol::text::{counted, grouped};
use swelkie_protocol::units::{exact_duration, short_duration};
use swelkie_report::ci;
use swelkie_report::hunt::{HuntFinding, HuntSummary};
use swelkie_report::shell::quote;
use swelkie_report::summary::safe;
use swelkie_store::report::Report;

use self::swarm::Stage;
use super::arguments::RunnerArguments;
use super::error::{bail_usage, usage_error};
use super::progress::ProgressLine;
use super::runner::{Runner, Suite};
use super::shrink::{ShrinkResult, search_budget, search_jobs};
use super::test_options::{TestOptions, value};
use super::{terminal, values};
use swelkie::hunt::{Finding, Hazard, Hunt, Hunter, MAX_LIVE_RECOVERY, Profile, RunId, Scenario};
use swelkie::options::Options;
use swelkie::shrink::{FailingRun, Setup, ShrinkLimits, Shrinker, run_parallel, shows_cause};
use swelkie::suite::{self, Results, RunOutcome, RunResult, Seeds, TestCase, Watcher, lock};

/// The text at the end of `swelkie hunt --help`.
pub(crate) const EXAMPLES: &str = "\
Examples:
  swelkie hunt -w broadcast --bin ./my-node
  swelkie hunt -w lin-kv --bin ./my_node.py --budget 5m --nemesis partition
  swelkie hunt -w broadcast --bin ./my-node --live

Runs a few simple cases, and then draws the faults, load and latency of each run from its seed
until the budget is exhausted. The options of `swelkie test` apply to every run. --nemesis limits
the kinds of fault, and --stress-count the number of seeds.

Exit status: 0 no failure was found, 1 a failure was found, 2 most runs with faults had no
verdict or the budget was too short for any fault, 130 or 143 interrupted.";

/// The options whose defaults a hunt replaces.
const DRAWN_OPTIONS: [&str; 11] = [
    "node-count",
    "time-limit",
    "rate",
    "concurrency",
    "rpc-timeout",
    "latency",
    "latency-dist",
    "nemesis-interval",
    "disk-latency",
    "recovery",
    "agreement",
];

/// The seed of the run that profiles the node. It is fixed, so that all hunts agree on the profile.
const PROFILE_SEED: u64 = 0;

/// The advice after a hunt that found nothing in a node without assertions.
const ADD_ASSERTIONS: &str = "many bugs corrupt a node's state long before a client can tell; \
assertions in the node find them sooner (see \"Assertions\" in the guide)";

const NO_TRACER: &str = "programs can be simulated only on x86-64 Linux, so this hunt runs them \
live; that is slower, and a finding may not reproduce every time";

/// The number of times that a live finding is repeated, to measure how often it reproduces.
const LIVE_REPETITIONS: usize = 5;

/// The arguments of `swelkie hunt`.
#[derive(Args, Clone, Debug)]
#[command(
    mut_args(hide_drawn_default),
    mut_arg("quiet", |argument| argument.help("Hide progress")),
    mut_arg("jobs", |argument| {
        argument.help("Execute N runs in parallel [default: one per core, or three if they are live]")
    }),
    mut_arg("keep", |argument| argument.hide(true)),
    mut_arg("no_store", |argument| argument.hide(true)),
    mut_arg("shrink", |argument| argument.hide(true)),
)]
pub(crate) struct HuntArguments {
    /// Limit the total time for searching and shrinking; a bare number means seconds [default: 1m,
    /// or 5m for live runs]
    #[arg(long, value_name = "TIME", value_parser = values::positive_seconds)]
    budget: Option<Duration>,
    /// Run the nodes in real time instead of simulating them; profiling and the reruns of findings
    /// add to the budget
    #[arg(long, conflicts_with = "sim")]
    live: bool,
    #[command(flatten)]
    options: TestOptions,
    #[command(flatten)]
    runner: RunnerArguments,
}

impl HuntArguments {
    /// Returns the arguments with the choice between simulated and live runs made.
    fn with_mode(&self) -> Result<HuntArguments> {
        let mut arguments = self.clone();
        let options = &mut arguments.options;
        let has_programs = options.bin.is_some() || options.client.is_some();
        if !self.live && has_programs && !traced::is_available() {
            if options.sim.is_some() {
                bail_usage!(
                    "programs can be simulated only on x86-64 Linux\n\
                     help: pass --live instead of --sim"
                );
            }
            terminal::warn(NO_TRACER);
            arguments.live = true;
        }
        options.sim = Some(!arguments.live);
        (arguments.runner.jobs).get_or_insert(search_jobs(!arguments.live));
        Ok(arguments)
    }

    fn budget(&self) -> Duration {
        self.budget.unwrap_or(search_budget(!self.live))
    }
}

/// Removes `[default: …]` from the help of an option that a hunt draws.
fn hide_drawn_default(argument: Arg) -> Arg {
    let is_drawn = DRAWN_OPTIONS.contains(&argument.get_long().unwrap_or_default());
    let help = argument.get_help().map(ToString::to_string);
    match help.unwrap_or_default().split_once(" [default:") {
        Some((help, _)) if is_drawn => argument.help(help.to_owned()),
        _ => argument,
    }
}

/// Runs a hunt. Returns the exit status.
pub(crate) fn run(arguments: &HuntArguments, command: &[OsString]) -> Result<ExitStatus> {
    let arguments = &arguments.with_mode()?;
    let (flags, program) = (&arguments.runner, &command[0]);
    if arguments.options.no_store.is_some() || arguments.options.keep.is_some() {
        bail_usage!(
            "--no-store and --keep do not apply to `swelkie hunt`, which stores only the minimized run of each cause"
        );
    }
    let seed = flags.base_seed(value(&arguments.options.seed))?;
    let given = &arguments.options;
    let stages = swarm::stages(given);
    let mut suite = Suite::new("hunt", tests(&stages, given, seed, program)?, flags);
    if flags.dry_run {
        suite.tests.truncate(1);
        suite.dry_run()?;
        super::print("The other runs depend on the timers and messages of the node.\n")?;
        return Ok(ExitStatus::Success);
    }
    let runner = Runner::new(&suite, flags)?;
    let profile = profile(&runner, arguments)?;
    let mut budget = arguments.budget();
    if arguments.live {
        // Profiling can take longer than the whole budget, which would leave nothing to search.
        budget = budget.saturating_add(runner.elapsed());
    }
    let draw = |run: RunId| swarm::draw(stages[run.stage], run.seed, &profile, given);
    let scenario = |run: RunId| {
        let drawn = draw(run);
        Scenario {
            options: (drawn.resolve(run.seed)).expect("the user's flags have been validated"),
            optional_kinds: given.nemesis.as_ref().map_or(drawn.kinds, |_| Vec::new()),
        }
    };
    let (hunt, runs) = search(&runner, arguments, budget, &profile, &scenario);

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
            budget: budget.saturating_sub(runner.elapsed()) / remaining,
            stop: &|| runner.signal().is_some(),
        };
        let shrunk = shrink(finding, &scenario(finding.run).options, limits, flags.quiet)?;
        // Shrinking has disproved a hazard if it removed all of the hazard's faults.
        let needs = |hazard: &Hazard| shrunk.minimized.without(hazard.kinds()).is_some();
        let hazard = finding.hazard.filter(needs);
        let is_same = |other: &Finding| other.hazard.is_none() && other.reason == finding.reason;
        if hazard != finding.hazard && hunt.findings.iter().any(is_same) {
            continue;
        }
        let name = format!("{}-{}.toml", index + 1, finding.reason.replace('/', "-"));
        let reduced = shrunk.options(&draw(finding.run).options, &directory.join(name))?;
        let (report, reproduced) = rerun(&runner, arguments, &reduced, program, &shrunk)?;
        let unfinished = report
            .run
            .directory
            .as_ref()
            .filter(|_| !shrunk.is_complete);
        causes.push(HuntFinding {
            key: finding.reason.clone(),
            found_after: finding.time,
            runs: finding.runs.len() as u64,
            sizes: [&shrunk.original, &shrunk.minimized].map(FailingRun::to_string),
            shrink_command: unfinished
                .map(|run| format!("{} shrink {}", quote(program), quote(run))),
            reproduced,
            notes: notes(
                finding,
                hazard.is_some(),
                given.nemesis.is_none() && given.faults.is_none(),
            ),
            report,
        });
    }
    let needs_assertions = causes.is_empty() && !hunt.has_assertions && given.bin.is_some();
    // Failing runs are the slowest, so a short budget cancels exactly those.
    let stage = stages.len() - 1;
    let is_budget_too_short = causes.is_empty()
        && hunt.undecided.is_none()
        && hunt.runs_with_faults == 0
        && runner.elapsed() >= budget
        && !draw(RunId { stage, seed }).kinds.is_empty();
    let caveat = match runner.signal() {
        Some(_) => " (interrupted)",
        None if is_budget_too_short => "; no run with faults finished, so raise --budget",
        None if causes.is_empty()
            && hunt.undecided_with_faults > 0
            && hunt.is_mostly_undecided() =>
        {
            "; most runs with faults had no verdict"
        }
        None => "",
    };
    let summary = HuntSummary {
        headline: headline(&hunt, causes.len()) + caveat,
        warnings: hunt.warnings.lines(),
        coverage: coverage(&hunt, arguments.live),
        advice: needs_assertions.then_some(ADD_ASSERTIONS),
        seed,
        causes,
    };
    let html = (!hunt.findings.is_empty()).then(|| directory.join("hunt.html"));
    if let Some(file) = &html {
        fs::write(file, summary.html(store))?;
    }

    let mut results = runner.results(&runs);
    results.exit_status = exit_status(&hunt, results.exit_status, is_budget_too_short);
    runner.print(
        || json(&results, &hunt, &summary, html.as_deref()),
        |out| {
            summary.write(out, results.exit_status, results.wall);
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

/// Returns one test per stage, which supplies the seeds of the stage.
///
/// The tests have the options of the fault-free stage, because the node is not profiled yet.
fn tests(
    stages: &[Stage],
    given: &TestOptions,
    seed: u64,
    program: &OsStr,
) -> Result<Vec<TestCase>> {
    let drawn = swarm::draw(Stage::FaultFree, seed, &Profile::default(), given);
    // This restores the user's `--nemesis`, so that it is validated too.
    let options = given.or(&drawn.options);
    let unlimited = Seeds::Consecutive {
        first: seed,
        count: None,
        duration: None,
    };
    let test = |&stage: &Stage| {
        let seeds = match stage {
            Stage::Swarm => given.stress_seeds(seed).unwrap_or(unlimited.clone()),
            _ => Seeds::List(vec![seed]),
        };
        let (mut test, _) = options.to_test(&stage.name(), seeds, program)?;
        test.options.nemesis.clear();
        Ok(test)
    };
    stages.iter().map(test).collect()
}

/// A watcher that ends a run on a signal.
struct SignalWatcher<'a>(&'a (dyn Fn() -> Option<i32> + Sync));

impl swelkie::run::Watcher for SignalWatcher<'_> {
    fn stop(&mut self) -> Option<i32> {
        (self.0)()
    }
}

/// Profiles the node.
fn profile(runner: &Runner, arguments: &HuntArguments) -> Result<Profile> {
    let given = &arguments.options;
    let drawn = swarm::draw(Stage::FaultFree, PROFILE_SEED, &Profile::default(), given);
    let options = drawn.resolve(PROFILE_SEED)?;
    let needs_recovery_time = given.recovery.is_none();
    let status = || match arguments.live && needs_recovery_time {
        true => format!(
            "profiling; this takes {} if the nodes never recover from a partition (skip with --recovery)",
            exact_duration(MAX_LIVE_RECOVERY)
        ),
        false => "profiling".to_owned(),
    };
    let line = ProgressLine::new(arguments.runner.quiet);
    let poll = || {
        line.set_status(status);
        runner.signal()
    };
    let profile = Profile::measure(options, needs_recovery_time, &mut SignalWatcher(&poll));
    line.clear();
    Ok(profile?)
}

/// Executes runs until the search's part of the `budget` is exhausted.
fn search(
    runner: &Runner,
    arguments: &HuntArguments,
    budget: Duration,
    profile: &Profile,
    scenario: &(dyn Fn(RunId) -> Scenario + Sync),
) -> (Hunt, Vec<RunResult>) {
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
        progress.set_status(|| headline(hunt, hunt.findings.len()));
    };
    let budget = budget.saturating_sub(runner.elapsed());
    let hunter = Hunter::new(budget, profile, scenario, &on_run);
    let runs = runner.run_with(&hunter, &mut LogWatcher(&progress));
    progress.clear();
    (hunter.finish(), runs)
}

/// Shrinks the first run of a finding.
fn shrink(
    finding: &Finding,
    options: &Options,
    limits: ShrinkLimits,
    quiet: bool,
) -> Result<ShrinkResult> {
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

/// Executes and stores the minimized run of a finding, and returns its report.
///
/// A live run is repeated. The report is then that of a failing repetition, if there is one, and
/// the second result is the number of failing and of all repetitions.
fn rerun(
    runner: &Runner,
    arguments: &HuntArguments,
    options: &TestOptions,
    program: &OsStr,
    shrunk: &ShrinkResult,
) -> Result<(Report, Option<(usize, usize)>)> {
    let run = |watcher: &mut dyn swelkie::run::Watcher| -> Result<Report> {
        Ok(super::test::plan(options, program, shrunk.seed())?.run(watcher)?)
    };
    if !arguments.live {
        return Ok((run(&mut ())?, None));
    }
    let reports = Mutex::new(Vec::new());
    run_parallel(arguments.runner.jobs(), &|index| {
        if index < LIVE_REPETITIONS {
            let report = run(&mut SignalWatcher(&|| runner.signal()));
            lock(&reports).push(report);
        }
        index < LIVE_REPETITIONS
    });
    let reports: Vec<Report> = lock(&reports).drain(..).try_collect()?;
    let (failed, others): (Vec<_>, Vec<_>) =
        (reports.into_iter()).partition(|report| shows_cause(report, shrunk.reason()));
    let reproduced = (runner.signal().is_none()).then_some((failed.len(), LIVE_REPETITIONS));
    let report = failed.into_iter().next().unwrap_or_else(|| {
        // The evidence of the run that did fail is more useful than a run without any.
        let mut report = shrunk.minimized.report.clone();
        report.run = others.into_iter().next().expect("a repetition").run;
        report.run.report = None;
        report
    });
    Ok((report, reproduced))
}

/// Returns the notes on a finding. `avoids_hazards` is `false` if the user chose the faults.
fn notes(finding: &Finding, needs_hazard: bool, avoids_hazards: bool) -> Vec<String> {
    let mut notes = Vec::new();
    if let Some(hazard) = finding.hazard {
        let (note, faults) = match hazard {
            Hazard::DisklessCrash => (
                "this failure needs a crash, and the node writes nothing to its data directory, \
                 so it restarts empty",
                "crashes",
            ),
            Hazard::Duplication => (
                "this run does not fail without duplicated messages, which Maelstrom never \
                 produces",
                "duplicates",
            ),
        };
        if needs_hazard {
            notes.push(note.to_owned());
        }
        if avoids_hazards {
            notes.push(format!("the rest of the search injected no {faults}"));
        }
    }
    if !finding.symptoms.is_empty() {
        let symptoms = finding.symptoms.iter().join(", ");
        notes.push(format!("probably the same bug: {symptoms}"));
    }
    notes
}

/// Converts the exit status of the runs into the exit status of the hunt.
///
/// Unlike a suite, a hunt tolerates [some](Hunt::is_mostly_undecided) undecided runs.
fn exit_status(hunt: &Hunt, runs_status: ExitStatus, is_budget_too_short: bool) -> ExitStatus {
    let tested_little = hunt.runs == 0 || hunt.is_mostly_undecided() || is_budget_too_short;
    match runs_status {
        ExitStatus::Usage | ExitStatus::Internal | ExitStatus::Interrupted { .. } => runs_status,
        _ if !hunt.findings.is_empty() => ExitStatus::Failure,
        _ if tested_little => ExitStatus::Inconclusive,
        _ => ExitStatus::Success,
    }
}

/// Returns the error of a run that could not be started.
fn start_error(run: &RunResult) -> Option<anyhow::Error> {
    match &run.outcome {
        RunOutcome::Error {
            reason,
            exit_status: ExitStatus::Usage,
        } => Some(usage_error(anyhow!("{reason}"))),
        RunOutcome::Error { reason, .. } => Some(anyhow!("{reason}")),
        _ => None,
    }
}

/// Returns the JSON of a suite, with the findings instead of the individual runs.
fn json(results: &Results, hunt: &Hunt, summary: &HuntSummary, html: Option<&Path>) -> Value {
    let findings = summary.causes.iter().map(|finding| {
        json!({
            "cause": finding.key,
            "runs": finding.runs,
            "original": finding.sizes[0],
            "minimized": finding.sizes[1],
            "shrink_command": finding.shrink_command,
            "reproduced": finding.reproduced.map(|(failed, runs)| json!({"failed": failed, "runs": runs})),
            "notes": finding.notes,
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
    json["coverage"] = json!({
        "runs": hunt.runs,
        "undecided": hunt.undecided.as_ref().map_or(0, |(runs, _)| *runs),
        "runs_with_faults": hunt.runs_with_faults,
        "undecided_with_faults": hunt.undecided_with_faults,
        "run_time_s": hunt.run_time.as_secs_f64(),
        "faults": hunt.faults,
        "sometimes": hunt.sometimes,
    });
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
                ExitStatus::Success => ci::Status::Passed,
                ExitStatus::Failure => ci::Status::Failed,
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
fn headline(hunt: &Hunt, causes: usize) -> String {
    let runs = counted(hunt.runs, "run", "runs");
    let undecided = hunt.undecided.as_ref();
    let undecided = undecided
        .map(|(runs, reason)| format!("; {} undecided ({})", grouped(*runs), safe(reason)));
    let found = match causes as u64 {
        0 => "no failures".to_owned(),
        causes => counted(causes, "cause", "causes") + " of failure",
    };
    format!("{found} in {runs}{}", undecided.unwrap_or_default())
}

/// Describes what the runs covered, such as `12 runs, 80s simulated; faults: 31 kill, 9 pause`.
fn coverage(hunt: &Hunt, is_live: bool) -> String {
    let runs = counted(hunt.runs, "run", "runs");
    let mode = if is_live { "live" } else { "simulated" };
    let mut text = format!("{runs}, {} {mode}", short_duration(hunt.run_time));
    if !hunt.faults.is_empty() {
        let count = |(kind, count): (&String, &u64)| format!("{} {kind}", grouped(*count));
        text += &format!("; faults: {}", hunt.faults.iter().map(count).join(", "));
    }
    if !hunt.sometimes.is_empty() {
        let (covered, all) = (
            hunt.sometimes.values().filter(|was| **was),
            hunt.sometimes.len(),
        );
        text += &format!(
            "; `sometimes` assertions: {} of {all} were true",
            covered.count()
        );
    }
    text
}
