//! `swelkie compare`: several nodes on one task, side by side. It is a suite with a rung for
//! each of them.

use std::ffi::OsString;
use std::fs::File;
use std::path::{Path, PathBuf};

use crate::suite::{self, Ranking, Seeds};
use clap::{ArgAction, Args};
use swelkie_nodes::registry;

use super::arguments::TestArguments;
use super::progress::SuiteProgress;
use super::suite::{OptionKeys, PlayOptions, Setting, Suite, dry_run, merged, without_default};
use super::test::drawn_seed;
use super::{Failure, lists, print, screen};

/// Shown under `swelkie compare --help`.
pub const EXAMPLES: &str = concat!(
    "\
Examples:
  swelkie compare --all --sort median
  swelkie compare --builtin flood --builtin sample:fanout=7 --bin ./my-node
  swelkie compare --builtin flood-retry --builtin sample --nemesis partition,kill --stress-count 20

The task is this suite; the options of `swelkie test` change it:

",
    include_str!("../suite/shipped/scoreboard.toml"),
    "
Exit status: 0 every run is valid, 1 a promise broken, 2 undecidable or not all run, 254 wrong usage,
255 Swelkie failed, 130 and 143 interrupted."
);

/// What only concerns programs is left out for a built-in node beside one.
const FOR_PROGRAMS: [&str; 5] = ["env", "cwd", "home", "wrap", "args"];

/// Everything after `swelkie compare`.
#[derive(Args, Clone, Debug)]
#[command(
    mut_args(|argument| without_default(argument, scoreboard())),
    mut_arg("builtin", |argument| argument.action(ArgAction::Append)),
    mut_arg("json", |argument| argument.help("Prints the table as JSON")),
    mut_arg("quiet", |argument| argument.help("No progress, only the table")),
)]
pub struct CompareArguments {
    /// Compares every dissemination strategy, and says what each is good for
    #[arg(long, help_heading = "What is tested")]
    all: bool,
    /// Built-in nodes as real processes, not in virtual time
    #[arg(long, help_heading = "What is tested", conflicts_with = "sim")]
    live: bool,
    /// What the table is sorted by: msgs, median, max, bytes or lost
    #[arg(long, help_heading = "Output", value_name = "FIGURE", default_value = "msgs", value_parser = suite::keys(), hide_possible_values = true)]
    sort: String,
    /// Writes the table to a file, too
    #[arg(long, help_heading = "Output", value_name = "FILE")]
    csv: Option<PathBuf>,
    #[command(flatten)]
    test: TestArguments,
}

/// The task: the defaults of a suite.
fn scoreboard() -> &'static str {
    let (suite, _) = suite::shipped("scoreboard").expect("a suite of this name");
    suite
}

/// Plays all of them and shows how they did. Returns the exit status.
pub fn run(arguments: &CompareArguments, command: &[OsString]) -> Result<u8, Failure> {
    let suite = arguments.suite(command)?;
    if arguments.test.output.dry_run {
        print(&dry_run(&suite)?)?;
        return Ok(0);
    }
    // Made before anything runs, so that a mistyped name costs no time.
    let csv = arguments.csv.as_ref().map(|path| {
        let wrong =
            |error| Failure::Usage(format!("{} cannot be written: {error}", path.display()));
        File::create(path).map_err(wrong)
    });
    let csv = csv.transpose()?;
    let output = &arguments.test.output;
    let options = PlayOptions {
        telling: &arguments.test.telling,
        sweeping: &arguments.test.sweeping,
        skipped: true,
        fail_fast: false,
        reports: true,
        json: output.json,
        quiet: false,
    };
    let progress = SuiteProgress::suite(&suite.name, &suite.rungs, output.quiet);
    let (mut written, mut kept) = (Ok(()), false);
    let status = suite.play(&options, progress, |played, color| {
        let comparison = Ranking::new(&suite.rungs, &played.cases, &arguments.sort, arguments.all);
        kept = comparison.kept();
        written = csv.map_or(Ok(()), |file| comparison.csv(file));
        match output.json {
            true => format!("{:#}\n", comparison.json()),
            false => comparison.table(screen::page(color)),
        }
    })?;
    written?;
    Ok(if status == 1 && kept { 0 } else { status })
}

impl CompareArguments {
    /// A rung for each node, with the options of the scoreboard's suite, or those that were
    /// given instead.
    fn suite(&self, command: &[OsString]) -> Result<Suite, Failure> {
        let keys = OptionKeys::new(Path::new(""));
        let task = keys.defaults(scoreboard());
        let mut given = keys.given(command);
        let named = |setting: &mut Setting| matches!(setting.key.as_str(), "builtin" | "bin");
        let named: Vec<Setting> = given.extract_if(.., named).collect();
        let programs = named.iter().any(|setting| setting.key == "bin");
        let named = named.into_iter().flat_map(|setting| {
            let values = setting.flags.into_iter().filter_map(|flag| flag.1);
            values.map(move |value| (setting.key.clone(), value))
        });
        let all = registry::entries().filter(|entry| self.all && entry.family.is_some());
        let nodes = all
            .map(|entry| ("builtin".to_owned(), entry.name.into()))
            .chain(named);
        let seed = self.test.faults.seed.unwrap_or_else(drawn_seed);
        let seeds = self.test.seeds(seed).unwrap_or(Seeds::List(vec![seed]));
        let mut suite = Suite {
            name: "compare".to_owned(),
            rungs: Vec::new(),
            budget: None,
        };
        let mut first = None;
        for (key, node) in nodes {
            let mut own = given.clone();
            let builtin = key == "builtin";
            if builtin && programs {
                own.retain(|setting| !FOR_PROGRAMS.contains(&setting.key.as_str()));
            }
            let name = node.to_string_lossy().into_owned();
            let real = registry::resolve(&name).is_ok_and(|entry| entry.process_only);
            if builtin && !self.live && !self.test.tested.sim && !real {
                own.push(keys.setting("sim", Vec::new()));
            }
            own.push(keys.setting(&key, vec![node]));
            let made = keys.rung(&name, &merged(&task, &own), &command[0], |_| seeds.clone());
            let (rung, plan) = made.map_err(Failure::Usage)?;
            // A built-in node may bring an organisation of its own, which says whom messages
            // are for.
            let labels = plan.summary.labels;
            let (other, theirs) = first.get_or_insert_with(|| (name.clone(), labels.clone()));
            if *theirs != labels {
                return Err(Failure::Usage(format!(
                    "{other} and {name} would do different tasks, which do not compare:\n  {}\n  {}\n\
                     give both nodes the same teams, or leave out --sensitivities",
                    theirs.as_deref().unwrap_or_default(),
                    labels.as_deref().unwrap_or_default(),
                )));
            }
            suite.rungs.push(rung);
        }
        match suite.rungs.is_empty() {
            true => Err(Failure::Usage(format!(
                "nothing to compare: name built-in nodes with --builtin, programs with --bin, as many as you like, or --all\n\
                 (built-in nodes for broadcast: {})",
                lists::nodes_for("broadcast")
            ))),
            false => Ok(suite),
        }
    }
}
