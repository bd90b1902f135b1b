//! The command line: one definition for parsing, help, completions and man pages.
//!
//! Exit statuses: 0 valid, 1 invalid, 2 unknown, 130 and 143 interrupted; 254 for
//! what is found wrong before a node starts, clap's own complaints included; 255
//! when we fail.

mod arguments;
mod carried;
mod check;
mod compare;
mod doctor;
mod generate;
mod hunt;
mod lab;
mod lists;
mod node;
mod plan;
mod progress;
mod replay;
mod report;
mod reporter;
mod runner;
mod runs;
mod screen;
mod serve;
mod show;
mod shrink;
mod signals;
mod suite;
mod sweep;
mod test;
mod test_options;
#[cfg(test)]
mod tests;
mod values;

use std::ffi::OsString;
use std::io::{self, Write as _};
use std::process::ExitCode;

use crate::run::RunError;
use clap::builder::Styles;
use clap::builder::styling::{AnsiColor, Effects};
use clap::{Parser, Subcommand, ValueEnum};

use arguments::TestArguments;
use check::CheckArguments;
use compare::CompareArguments;
use doctor::DoctorArguments;
use generate::Artifact;
use hunt::HuntArguments;
use lab::LabArguments;
use lists::Topic;
use replay::ReplayArguments;
use report::ReportArguments;
use serve::ServeArguments;
use show::ShowArguments;
use shrink::ShrinkArguments;
use suite::SuiteArguments;

pub use signals::{Signals, heed_interrupts};

/// What the user wrote is wrong, or a binary cannot be run.
const USAGE: u8 = 254;
/// We failed.
pub const FAILURE: u8 = 255;

const STYLES: Styles = Styles::styled()
    .header(AnsiColor::Green.on_default().effects(Effects::BOLD))
    .usage(AnsiColor::Green.on_default().effects(Effects::BOLD))
    .literal(AnsiColor::Cyan.on_default().effects(Effects::BOLD))
    .placeholder(AnsiColor::Cyan.on_default());

/// Test any program that speaks JSON lines on stdin and stdout, under an unfriendly network.
#[derive(Parser, Debug)]
#[command(name = "swelkie", version, styles = STYLES, max_term_width = 110, disable_help_subcommand = true)]
#[command(
    after_help = "Try it: swelkie test -w broadcast --builtin flood --sim --nemesis partition\n\
                  Shell completions, man pages and JSON Schemas: swelkie generate --help"
)]
pub struct Cli {
    /// Colours: when the output is a terminal and NO_COLOR is not set, or as told
    #[arg(
        long,
        global = true,
        value_name = "WHEN",
        default_value = "auto",
        hide_possible_values = true
    )]
    color: Color,
    #[command(subcommand)]
    command: Command,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Color {
    Auto,
    Always,
    Never,
}

#[derive(Subcommand, Debug)]
enum Command {
    /// Run a workload against nodes and check the result
    #[command(after_help = test::EXAMPLES, args_override_self = true)]
    Test(Box<TestArguments>),
    /// Run the tests in a suite file
    #[command(after_help = suite::EXAMPLES)]
    Suite(Box<SuiteArguments>),
    /// Search for failures and show a minimal run for each cause
    #[command(after_help = hunt::EXAMPLES, args_override_self = true)]
    Hunt(Box<HuntArguments>),
    /// Minimize a failing run: fewer faults, nodes and operations
    #[command(after_help = shrink::EXAMPLES)]
    Shrink(ShrinkArguments),
    /// Check a history recorded by Swelkie or another tool
    #[command(after_help = check::EXAMPLES)]
    Check(CheckArguments),
    /// Run several nodes on the same workload and compare their metrics
    #[command(after_help = compare::EXAMPLES)]
    Compare(Box<CompareArguments>),
    /// Run experiments on thousands of simulated clusters
    #[command(after_help = lab::EXAMPLES)]
    Lab(Box<LabArguments>),
    /// Show a stored run or the path of one value, or list the stored runs
    #[command(after_help = show::EXAMPLES)]
    Show(Box<ShowArguments>),
    /// Write the HTML report or the Perfetto trace of a run
    #[command(after_help = report::EXAMPLES)]
    Report(ReportArguments),
    /// Browse stored and running tests on a local web server
    #[command(after_help = serve::EXAMPLES)]
    Serve(ServeArguments),
    /// Replay the recorded input of one node, for example in a debugger
    #[command(after_help = replay::EXAMPLES)]
    Replay(ReplayArguments),
    /// Run a built-in node on stdin and stdout
    #[command(after_help = node::NOTES)]
    Node {
        /// The node: flood, flood-retry:retry=50ms
        spec: String,
    },
    /// List built-in nodes, strategies, workloads, services or fault kinds
    #[command(subcommand)]
    List(Topic),
    /// Check that this machine supports virtual time, or that a program is deterministic
    #[command(after_help = doctor::NOTES)]
    Doctor(DoctorArguments),
    /// Print a JSON Schema, shell completions or a man page
    #[command(subcommand, hide = true)]
    Generate(Artifact),
}

/// Why a command did not get to its end.
#[derive(Debug, thiserror::Error)]
pub enum Failure {
    /// The user can put it right: exit status 254.
    #[error("{0}")]
    Usage(String),
    /// We failed: exit status 255.
    #[error("{0}")]
    Ours(String),
}

impl Failure {
    fn status(&self) -> u8 {
        match self {
            Failure::Usage(_) => USAGE,
            Failure::Ours(_) => FAILURE,
        }
    }
}

impl From<RunError> for Failure {
    fn from(error: RunError) -> Failure {
        match error {
            RunError::Usage(error) => Failure::Usage(error.to_string()),
            failed @ RunError::Failed(_) => Failure::Ours(failed.to_string()),
        }
    }
}

impl From<io::Error> for Failure {
    fn from(error: io::Error) -> Failure {
        Failure::Ours(error.to_string())
    }
}

/// Parses the arguments and does what they say.
pub fn main(arguments: Vec<OsString>) -> ExitCode {
    let cli = match Cli::try_parse_from(&arguments) {
        Ok(cli) => cli,
        Err(error) => {
            // Help that nobody reads to its end is no failure.
            let _ = error.print();
            return ExitCode::from(if error.use_stderr() { USAGE } else { 0 });
        }
    };
    screen::set_color(cli.color);
    match carry_out(cli.command, &arguments) {
        Ok(status) => ExitCode::from(status),
        Err(failure) => {
            screen::complain(&failure);
            ExitCode::from(failure.status())
        }
    }
}

fn carry_out(command: Command, arguments: &[OsString]) -> Result<u8, Failure> {
    match command {
        Command::Test(test) => test::run(&test, arguments),
        Command::Suite(suite) => suite::run(&suite, arguments),
        Command::Hunt(hunt) => hunt::run(&hunt, arguments),
        Command::Shrink(shrink) => shrink::run(&shrink),
        Command::Check(check) => check::run(&check),
        Command::Compare(compare) => compare::run(&compare, arguments),
        Command::Lab(lab) => lab::run(&lab),
        Command::Show(show) => show::run(&show),
        Command::Report(report) => report::run(&report),
        Command::Serve(serve) => serve::run(&serve),
        Command::Replay(replay) => replay::run(&replay),
        Command::Node { spec } => node::run(&spec),
        Command::List(topic) => lists::run(&topic),
        Command::Doctor(doctor) => doctor::run(&doctor),
        Command::Generate(artifact) => generate::run(&artifact),
    }
}

/// Prints to stdout; a reader that has seen enough is no failure.
fn print(text: &str) -> io::Result<()> {
    print_bytes(text.as_bytes())
}

fn print_bytes(bytes: &[u8]) -> io::Result<()> {
    let mut out = io::stdout().lock();
    match out.write_all(bytes).and_then(|()| out.flush()) {
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
        result => result,
    }
}

/// How many things this machine does at once.
fn cores() -> usize {
    std::thread::available_parallelism().map_or(1, usize::from)
}
