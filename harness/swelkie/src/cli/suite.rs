//! `swelkie suite`: the rungs of a file, one table, one exit status.
//!
//! Exit statuses: 0 all as expected, 1 a promise was broken or a broken node not caught,
//! 2 undecidable or cut short, 254 the suite is wrong (nothing was run), 255 we failed,
//! 130 and 143 interrupted: what there is is shown.

mod assemble;
mod file;

use std::ffi::OsString;
use std::path::PathBuf;

use clap::Args;

use self::assemble::assemble;
use super::Failure;
use super::arguments::RunnerArguments;
use super::progress::SuiteProgress;
use super::runner::Runner;
use super::test_options::TestOptions;
use crate::suite;

pub use file::{SuiteFile, hide_overridden_defaults, schema};

/// Shown under `swelkie suite --help`.
pub const EXAMPLES: &str = "\
A suite is a TOML file; its keys are the options of `swelkie test`, and flags override them:

  [suite]
  name = \"my node\"
  budget = \"5m\"              # skips what does not fit

  [defaults]                 # of every rung
  workload = \"broadcast\"
  bin = \"./my_node.py\"       # relative to this file
  time-limit = \"10s\"

  [[rung]]
  name = \"basics\"

  [[rung]]
  name = \"faults\"
  needs = \"basics\"           # skipped if that failed
  nemesis = [\"partition\", \"kill\"]
  seeds = \"1..=5\"            # or [1, 7], or 5: so many from the base seed on
  assert = [\"broadcast.stable-latency.p99 < 2s\"]

  [[rung]]
  name = \"a broken node is caught\"
  bin = \"./broken.py\"
  expect = { validity = \"invalid\", kind = \"lost\" }

`swelkie generate schema suite` prints a JSON Schema for editors.

These suites come with Swelkie and take the node from the command line:

  swelkie suite glomers/3d --bin ./my-node     # Gossip Glomers, challenge 3d; glomers/3: 3a to 3e
  swelkie suite hunt -w lin-kv --bin ./my-node # growing trouble for any workload, in virtual time

Exit status: 0 all as expected, 1 a promise broken, 2 undecidable or not all run, 254 wrong suite,
255 Swelkie failed, 130 and 143 interrupted.";

/// The arguments of `swelkie suite`.
#[derive(Args, Clone, Debug)]
pub struct SuiteArguments {
    /// A TOML file, or the name of a built-in suite such as glomers/3d
    #[arg(value_name = "SUITE")]
    file: PathBuf,
    /// Run only these tests
    #[arg(long, value_name = "TEST", num_args = 1.., value_delimiter = ',')]
    only: Vec<String>,
    /// Stop after the first run that is not as expected
    #[arg(long)]
    fail_fast: bool,
    // These override the file.
    #[command(flatten)]
    options: TestOptions,
    #[command(flatten)]
    runner: RunnerArguments,
}

/// Runs a suite. Returns the exit status.
pub fn run(arguments: &SuiteArguments, command: &[OsString]) -> Result<u8, Failure> {
    let suite = assemble(arguments, &command[0])?;
    if arguments.runner.dry_run {
        return suite.dry_run();
    }
    let mut runner = Runner::new(&suite, &arguments.runner)?;
    runner.fail_fast = arguments.fail_fast;
    let cases = runner.run(SuiteProgress::suite(
        &suite.name,
        &suite.tests,
        arguments.runner.quiet,
    ));
    let results = runner.results(&cases);
    runner.print_results(&results, suite::write_suite)?;
    runner.finish(&results)
}
