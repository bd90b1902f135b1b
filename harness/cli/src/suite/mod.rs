//! `swelkie suite`: runs the tests of one or more suites, and prints a table of results.
//!
//! Exit statuses: 0 all runs as expected, 1 a run was invalid or an expected anomaly did not
//! occur, 2 unknown or incomplete, 254 invalid suite (nothing was run), 255 internal error, 130
//! or 143 interrupted (partial results are printed).

mod assemble;
pub(crate) mod project;

use std::path::PathBuf;

use anyhow::Result;
use clap::Args;

use super::arguments::RunnerArguments;
use super::baseline::BaselineFlags;
use super::flags::{TestFlags, list_only};
use super::progress::SuiteProgress;
use super::reporter::Reporter;
use super::runner::Runner;
use super::stale;
use swelkie::suite::{self, SuiteKind};
use swelkie::{ExitStatus, Harness, RunSpec};
use swelkie_drivers::programs::lacks_race_detector;
use swelkie_spec::Key;

pub(crate) use assemble::{LoadedSuite, check_selection, explain_stray_word, is_challenge, load};

/// The text at the end of `swelkie suite --help`.
pub(crate) const EXAMPLES: &str = "\
The Gossip Glomers challenges are built in:

  swelkie suite glomers/3d --bin ./my-node     # glomers/3 runs 3a to 3e

If you name no node, a challenge tests the one under [defaults] in ./suite.toml.

You can also list your own tests in a TOML file. Its keys are the options in `swelkie test --help`.
If you pass one of those options on the command line, it overrides the file. --assert,
--availability and --env add to the file's limits and variables.

  [suite]
  name = \"my node\"
  budget = \"5m\"              # runs that exceed the budget are skipped

  [defaults]                 # apply to every test
  workload = \"broadcast\"
  bin = \"./my_node.py\"       # relative to this file
  time-limit = \"10s\"

  [[test]]
  name = \"basics\"
  assert = [\"net.servers.msgs-per-op < 100\"]

  [[test]]
  name = \"faults\"
  needs = \"basics\"           # skipped unless that test passes
  nemesis = [\"partition\"]
  seeds = \"1..=5\"            # or [1, 7], or a count such as 5, starting at --seed

  [[test]]
  name = \"detects lost values\"
  bin = \"./broken.py\"
  expect = { validity = \"invalid\", kind = \"lost\" }

If a test lists its own seeds, --seed does not change them. The other tests start from --seed.

To get one result for several files, name them all, as in `swelkie suite tests/*.toml`.

`swelkie generate schema suite` prints a JSON Schema for editors.

Exit status: 0 all runs as expected, 1 a test failed, 2 unknown or incomplete, 254 invalid suite,
255 internal error, 130 or 143 interrupted.";

/// The arguments of `swelkie suite`.
#[derive(Args, Clone, Debug)]
#[command(mut_args(list_only(&[Key::Bin, Key::Builtin, Key::Sim, Key::Args, Key::Seed])))]
pub(crate) struct SuiteArguments {
    /// Gossip Glomers challenges such as glomers/3d, or your own TOML files
    #[arg(value_name = "SUITE", required = true)]
    suites: Vec<PathBuf>,
    /// Run only these tests
    #[arg(long, value_name = "TEST", num_args = 1.., value_delimiter = ',')]
    only: Vec<String>,
    /// Stop after the first run that fails
    #[arg(long)]
    fail_fast: bool,
    // These options override those in the file.
    #[command(flatten)]
    flags: TestFlags,
    #[command(flatten)]
    runner: RunnerArguments,
    #[command(flatten)]
    baseline: BaselineFlags,
}

/// Runs a suite. Returns the exit status.
pub(crate) fn run(arguments: &SuiteArguments, harness: &Harness) -> Result<ExitStatus> {
    Reporter::run(&arguments.runner, "suite", |reporter| {
        run_and_report(arguments, harness, reporter)
    })
}

fn run_and_report(
    arguments: &SuiteArguments,
    harness: &Harness,
    reporter: &mut Reporter,
) -> Result<ExitStatus> {
    let loaded = assemble::load(&arguments.suites)?;
    let suite = assemble::assemble(&loaded, arguments, harness)?;
    if arguments.runner.dry_run {
        return suite.dry_run();
    }

    let mut runner = Runner::new(&suite, &arguments.runner, harness, reporter)?;
    runner.baseline_file = arguments.baseline.save.open(suite.store())?;
    runner.fail_fast = arguments.fail_fast;
    let progress = SuiteProgress::suite(&suite.title, &suite.tests, arguments.runner.quiet);
    let runs = runner.run(SuiteKind::Suite, progress)?;

    let results = runner.results(&runs);
    runner.link_first_failure(&results);
    let suggests_detector = loaded.iter().all(LoadedSuite::is_builtin)
        && results.exit_status == ExitStatus::Success
        && suite.specs().next().is_some_and(overlooks_races);
    runner.publish(&results, suite.page_store(), |out, results| {
        suite::write_suite(out, results);
        if suggests_detector {
            out.blank_line();
            out.line("To also check for data races, such as a missing mutex, build with `go build -race`.");
        }
    })?;
    stale::warn_if_outdated(suite.specs());
    runner.finish(&results)
}

/// Returns `true` if `spec` simulates a Go program that was built without the race detector.
fn overlooks_races(spec: &RunSpec) -> bool {
    spec.simulates_programs() && spec.bin().iter().any(|bin| lacks_race_detector(&bin.path))
}
