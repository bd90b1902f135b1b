//! `swelkie suite`: the rungs of a file, one table, one exit status.
//!
//! Exit statuses: 0 all as expected, 1 a promise was broken or a broken node not caught,
//! 2 undecidable or cut short, 254 the suite is wrong (nothing was run), 255 we failed,
//! 130 and 143 interrupted: what there is is shown.

mod assemble;
mod keys;
mod play;
mod rung;
mod schema;

use std::ffi::OsString;
use std::path::PathBuf;
use std::time::Duration;

use crate::plan::Plan;
use crate::suite::{self, Rung};
use clap::Args;

use self::assemble::assemble;
use super::arguments::{CiOutput, Sweeping, TargetFlags};
use super::progress::SuiteProgress;
use super::{Failure, print, screen, values};

pub use keys::{OptionKeys, Setting, without_default};
pub use play::{PlayOptions, Suite};
pub use rung::{again, merged, reproduce};
pub use schema::schema;

/// Shown under `swelkie suite --help`.
pub const EXAMPLES: &str = "\
A suite is a TOML file; its keys are the options of `swelkie test` under their own names:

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

/// Everything after `swelkie suite`.
#[derive(Args, Clone, Debug)]
pub struct SuiteArguments {
    /// The suite: a TOML file, or the name of one that comes with Swelkie: glomers/3d
    #[arg(value_name = "SUITE")]
    pub file: PathBuf,
    /// Plays these rungs only
    #[arg(long, value_name = "RUNG", num_args = 1.., value_delimiter = ',')]
    pub only: Vec<String>,
    /// Begins nothing more after the first run that is not as expected
    #[arg(long)]
    pub fail_fast: bool,
    /// The first seed of rungs that do not list theirs [default: the file's, or drawn]
    #[arg(long, value_name = "N", allow_negative_numbers = true, value_parser = values::seed)]
    pub seed: Option<u64>,
    // They take the place of what the file says.
    #[command(flatten)]
    pub tested: TargetFlags,
    #[command(flatten)]
    pub sweeping: Sweeping,
    #[command(flatten)]
    pub telling: CiOutput,
    /// Shows what would be run, and runs nothing
    #[arg(long)]
    pub dry_run: bool,
    /// Prints the outcome as JSON instead of the table
    #[arg(long)]
    pub json: bool,
    /// No progress, and the table only if something is not as expected
    #[arg(short, long)]
    pub quiet: bool,
    /// Where runs are kept [default: the file's, or store]
    #[arg(long, value_name = "DIR", conflicts_with = "no_store")]
    pub store: Option<PathBuf>,
    /// Writes nothing to disk
    #[arg(long)]
    pub no_store: bool,
}

/// Plays a suite. Returns the exit status.
pub fn run(arguments: &SuiteArguments, command: &[OsString]) -> Result<u8, Failure> {
    let suite = assemble(arguments, command)?;
    if arguments.dry_run {
        print(&dry_run(&suite)?)?;
        return Ok(0);
    }
    let options = PlayOptions {
        telling: &arguments.telling,
        sweeping: &arguments.sweeping,
        skipped: true,
        fail_fast: arguments.fail_fast,
        reports: false,
        json: arguments.json,
        quiet: arguments.quiet,
    };
    let progress = SuiteProgress::suite(&suite.name, &suite.rungs, arguments.quiet);
    suite.play(&options, progress, |played, color| match arguments.json {
        true => suite.json(played),
        false => suite::table(
            screen::page(color),
            &suite.name,
            &suite.rungs,
            &played.cases,
            played.wall,
        ),
    })
}

/// What would be run.
pub fn dry_run(suite: &Suite) -> Result<String, Failure> {
    let mut text = String::new();
    for rung in &suite.rungs {
        let plan = plan(rung)?;
        text += &format!("{}: expected {}, {}\n", rung.name, rung.expect, times(rung));
        for line in super::plan::plan(&plan).lines() {
            text += format!("  {line}").trim_end();
            text += "\n";
        }
        text += "\n";
    }
    if let Some(budget) = suite.budget {
        text += &format!("budget: {}\n", shown(budget));
    }
    Ok(text)
}

fn plan(rung: &Rung) -> Result<Plan, Failure> {
    let plan = rung.options.plan();
    plan.map_err(|error| Failure::Usage(error.to_string()))
}

fn shown(time: Duration) -> String {
    swelkie_protocol::units::exact_duration(time)
}

/// `20 runs, seeds 1…20`
fn times(rung: &Rung) -> String {
    let first = rung.turn(0).map_or(0, |turn| turn.0);
    let mut text = match rung.seeds.count() {
        Some(count) => {
            let named = (0..count).map_while(|at| rung.seeds.get(at)).take(1000);
            format!("seeds {}", suite::seed_list(named))
        }
        None => format!("seeds from {first} on"),
    };
    if let Some(during) = rung.seeds.during() {
        text += &format!(" for {}", shown(during));
    }
    if rung.repeat > 1 {
        text += &format!(", {} times each", rung.repeat);
    }
    if let Some(budget) = rung.budget {
        text += &format!(", budget {}", shown(budget));
    }
    text
}
