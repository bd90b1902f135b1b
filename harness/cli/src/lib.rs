//! The command line of [Swelkie](swelkie), a test harness for distributed systems, with fault
//! injection and deterministic simulation.
//!
//! `cargo install swelkie-cli` installs the `swelkie` command, which tests programs in any language.
//! You need this library only to build that command with a [`Node`](nodes::Node) or a gossip
//! [`Strategy`](strategy::Strategy) of your own: see [`App`]. `swelkie new NAME --strategy` creates
//! such a crate. Its tests can use the [`swelkie`] library without another dependency.
//!
//! # Exit status
//!
//! | Status | Meaning |
//! |---|---|
//! | 0 | Valid |
//! | 1 | Invalid |
//! | 2 | Unknown |
//! | 129, 130, 143 | Interrupted |
//! | 254 | A usage error |
//! | 255 | A failure of Swelkie itself |

/// A replacement for the standard `eprintln!`, which panics once the terminal has been closed. This
/// macro ignores write errors, and removes colors unless stderr should have them.
macro_rules! eprintln {
    ($($argument:tt)*) => {{
        use std::io::Write as _;
        let _ = writeln!(anstream::stderr(), $($argument)*);
    }};
}

mod app;
mod arguments;
mod baseline;
mod check;
mod compare;
mod doctor;
mod environment;
mod error;
mod flags;
mod generate;
mod hunt;
mod lab;
mod lists;
mod logging;
mod maelstrom;
mod merge;
mod new;
mod node;
mod output;
mod placeholders;
mod plan;
mod progress;
mod replay;
mod report;
mod reporter;
mod runner;
mod runs;
mod search;
mod serve;
mod show;
mod shrink;
mod signals;
mod stale;
mod suite;
mod sweep;
mod terminal;
mod test;
#[cfg(test)]
mod tests;
mod value_list;

use std::ffi::OsString;
use std::fs::File;
use std::io::{self, Write as _};
use std::os::fd::AsFd;
use std::os::unix::fs::FileTypeExt as _;
use std::process::ExitCode;

use anyhow::Result;
use clap::builder::Styles;
use clap::builder::styling::{AnsiColor, Effects};
use clap::{ArgAction, CommandFactory as _, FromArgMatches as _, Parser, Subcommand, ValueEnum};
use swelkie::internal::BuildWatch;
use swelkie::{ExitStatus, Harness, Registry};
use swelkie_spec::Key;

use arguments::TestArguments;
use check::CheckArguments;
use compare::CompareArguments;
use doctor::DoctorArguments;
use generate::Artifact;
use hunt::HuntArguments;
use lab::LabArguments;
use lists::Topic;
use merge::MergeArguments;
use new::NewArguments;
use replay::ReplayArguments;
use report::ReportArguments;
use serve::ServeArguments;
use show::ShowArguments;
use shrink::ShrinkArguments;
use signals::Signals;
use suite::SuiteArguments;

pub use app::App;
pub use swelkie;
#[doc(no_inline)]
pub use swelkie::{nodes, strategy};

const STYLES: Styles = Styles::styled()
    .header(AnsiColor::Green.on_default().effects(Effects::BOLD))
    .usage(AnsiColor::Green.on_default().effects(Effects::BOLD))
    .literal(AnsiColor::Cyan.on_default().effects(Effects::BOLD))
    .placeholder(AnsiColor::Cyan.on_default());

/// Find bugs in distributed systems, such as your solutions to the Gossip Glomers challenges
#[derive(Parser, Debug)]
#[command(name = "swelkie", version, styles = STYLES, max_term_width = 110, disable_help_subcommand = true)]
#[command(
    after_help = "Watch Swelkie find a bug: swelkie test -w broadcast --builtin flood --sim --nemesis partition\n\
                  Start on the Gossip Glomers challenges: swelkie new glomers\n\
                  Shell completions, man pages and JSON Schemas: swelkie generate --help"
)]
struct Cli {
    /// Control colors: auto (on a terminal, unless NO_COLOR is set), always or never
    #[arg(
        long,
        global = true,
        value_name = "WHEN",
        default_value = "auto",
        hide_possible_values = true
    )]
    color: Color,
    /// Print Swelkie's own log on stderr; -vv prints more (see also RUST_LOG)
    #[arg(short, long, global = true, action = ArgAction::Count)]
    verbose: u8,
    #[command(subcommand)]
    command: Command,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Color {
    Auto,
    Always,
    Never,
}

#[derive(Subcommand, Debug)]
enum Command {
    /// Create a project with a working node and a suite of tests
    #[command(after_help = new::EXAMPLES)]
    New(NewArguments),
    /// Start your nodes, send them requests, and check their replies
    #[command(after_help = test::EXAMPLES, args_override_self = true)]
    Test {
        #[command(flatten)]
        test: Box<TestArguments>,
        #[command(flatten)]
        baseline: baseline::BaselineFlags,
    },
    /// Run the tests of a Gossip Glomers challenge, or those in a suite file
    #[command(after_help = suite::EXAMPLES)]
    Suite(Box<SuiteArguments>),
    /// Try many combinations of faults, and show a small example of each failure
    #[command(after_help = hunt::EXAMPLES, args_override_self = true)]
    Hunt(Box<HuntArguments>),
    /// Reduce a failing run to fewer faults, nodes and operations
    #[command(after_help = shrink::EXAMPLES)]
    Shrink(ShrinkArguments),
    /// Check a history of operations that Swelkie or another tool recorded
    #[command(after_help = check::EXAMPLES)]
    Check(CheckArguments),
    /// Run several nodes on the same workload and compare their metrics
    #[command(after_help = compare::examples())]
    #[command(mut_arg(Key::Builtin.name(), |flag| flag.action(ArgAction::Append)))]
    Compare(Box<CompareArguments>),
    /// Measure gossip strategies on thousands of simulated clusters
    #[command(after_help = lab::EXAMPLES)]
    Lab(Box<LabArguments>),
    /// Combine the results of a command that you split into parts with --shard
    #[command(after_help = merge::EXAMPLES)]
    Merge(MergeArguments),
    /// Show the details of an earlier run, or list the earlier runs
    #[command(after_help = show::EXAMPLES)]
    Show(Box<ShowArguments>),
    /// Write the HTML report of a run
    #[command(after_help = report::EXAMPLES)]
    Report(ReportArguments),
    /// Browse stored and running tests on a local web server
    #[command(after_help = serve::EXAMPLES)]
    Serve(ServeArguments),
    /// Repeat an earlier run, or debug one of its nodes with gdb
    #[command(after_help = replay::EXAMPLES)]
    Replay(ReplayArguments),
    /// Run a built-in node on stdin and stdout
    #[command(after_help = node::NOTES)]
    Node {
        /// The name of the node and any parameters, such as flood or flood-retry:retry=50ms
        spec: String,
    },
    /// List built-in nodes, strategies, workloads, services or fault kinds
    #[command(subcommand)]
    List(Topic),
    /// Check that this machine supports simulation, or that a program is deterministic
    #[command(after_help = doctor::NOTES)]
    Doctor(DoctorArguments),
    /// Print a JSON Schema, shell completions or a man page
    #[command(subcommand, hide = true)]
    Generate(Artifact),
}

impl Cli {
    /// Returns the definition of the command line, in which `--builtin` names a node of `registry`.
    fn definition(registry: &Registry) -> clap::Command {
        Cli::command().mut_subcommands(|command| flags::accept_nodes(command, registry))
    }

    /// Parses `arguments`, which start with the name of the program.
    fn parse_with(arguments: &[OsString], registry: &Registry) -> Result<Cli, clap::Error> {
        let mut definition = maelstrom::adapt(Cli::definition(registry), &arguments[0]);
        let arguments = &with_help_flag(&definition, arguments);
        flags::reject_dashes(&definition, arguments)?;
        flags::reject_split_lists(&definition, arguments)?;
        let matches = definition
            .try_get_matches_from_mut(arguments)
            .map_err(|error| flags::explain_unknown_argument(error, &definition, arguments))?;
        Cli::from_arg_matches(&matches).map_err(|error| error.format(&mut definition))
    }
}

/// Reads `help` in the place of a subcommand as `--help`, so `help lab run` is `lab run --help`.
///
/// clap's own `help` subcommand is disabled, because it would appear in every list of commands.
fn with_help_flag(definition: &clap::Command, arguments: &[OsString]) -> Vec<OsString> {
    let mut rewritten = arguments.to_vec();
    let mut command = definition;
    for (index, argument) in arguments.iter().enumerate().skip(1) {
        if argument == "help" && command.has_subcommands() {
            rewritten.remove(index);
            rewritten.push("--help".into());
            break;
        }
        match command.find_subcommand(argument) {
            Some(subcommand) => command = subcommand,
            None => break,
        }
    }
    rewritten
}

/// Parses the arguments and runs the command. Returns the exit status.
fn run_command_line(arguments: &[OsString], registry: Registry) -> ExitCode {
    let cli = match Cli::parse_with(arguments, &registry) {
        Ok(cli) => cli,
        Err(error) => {
            // Ignore a closed pipe, as in `swelkie --help | head`.
            let _ = error.print();
            // clap reports `--help` and `--version` as errors too.
            let status = if error.use_stderr() {
                ExitStatus::Usage
            } else {
                ExitStatus::Success
            };
            return status.into();
        }
    };

    terminal::set_color(cli.color);
    let definition = maelstrom::adapt(Cli::definition(&registry), &arguments[0]);
    terminal::warn_all(&flags::overridden(definition, arguments));
    // After `--`, `replay` takes the whole command of a node, and has no such options itself.
    if !matches!(cli.command, Command::Replay(_)) {
        terminal::warn_all(&flags::passed_to_nodes(arguments));
    }
    // A built-in node installs its own subscriber, to record a profile.
    if !matches!(cli.command, Command::Node { .. }) {
        logging::init(cli.verbose);
    }

    let harness = Harness {
        program: arguments[0].clone(),
        node_program: std::env::current_exe().ok(),
        interrupt: Some(&signals::INTERRUPT),
        build: BuildWatch::enabled(),
        ..Harness::new(registry)
    };
    let result = dispatch(cli.command, &harness);
    signals::render_postponed();
    match result {
        Ok(status) => ExitCode::from(status),
        Err(mut error) => {
            error::suggest_own_command(&mut error, arguments);
            terminal::print_error(&error::error_message(&error));
            ExitCode::from(error::exit_status(&error))
        }
    }
}

fn dispatch(command: Command, harness: &Harness) -> Result<ExitStatus> {
    match command {
        Command::New(new) => new::run(&new, harness),
        Command::Test { test, baseline } => test::run(&test, &baseline, harness),
        Command::Suite(suite) => suite::run(&suite, harness),
        Command::Hunt(hunt) => hunt::run(&hunt, harness),
        Command::Shrink(shrink) => shrink::run(&shrink, harness),
        Command::Check(check) => check::run(&check, harness),
        Command::Compare(compare) => compare::run(&compare, harness),
        Command::Lab(lab) => lab::run(&lab, harness),
        Command::Merge(merge) => merge::run(&merge, harness),
        Command::Show(show) => show::run(&show),
        Command::Report(report) => report::run(&report),
        Command::Serve(serve) => serve::run(&serve),
        Command::Replay(replay) => replay::run(&replay, harness),
        Command::Node { spec } => node::run(&spec, &harness.registry),
        Command::List(topic) => lists::run(&topic, harness),
        Command::Doctor(doctor) => doctor::run(&doctor, harness),
        Command::Generate(artifact) => generate::run(&artifact, harness),
    }
}

/// Prints to stdout. A broken pipe or a closed terminal is not an error.
fn print(text: &str) -> io::Result<()> {
    print_bytes(text.as_bytes())
}

fn print_bytes(bytes: &[u8]) -> io::Result<()> {
    let mut out = io::stdout().lock();
    match out.write_all(bytes).and_then(|()| out.flush()) {
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
        Err(error) if error.raw_os_error() == Some(libc::EIO) && is_device(&out) => Ok(()),
        result => result,
    }
}

/// Returns `true` for a character device. A closed terminal still is one, although `isatty` fails.
fn is_device(stream: &impl AsFd) -> bool {
    let file = stream.as_fd().try_clone_to_owned().map(File::from);
    file.and_then(|file| file.metadata())
        .is_ok_and(|metadata| metadata.file_type().is_char_device())
}

/// Returns the available parallelism, or 1 if it is unknown.
fn cores() -> usize {
    std::thread::available_parallelism().map_or(1, usize::from)
}
