//! `swelkie doctor`: checks that this machine supports virtual time.

mod audit;

use std::time::Duration;

use clap::{Args, Subcommand};

use crate::options::{Binary, Options, Target};
use crate::run::RunError;
use swelkie_store::report::Level;

use super::arguments::TestArguments;
use super::{Failure, print, screen};

/// Shown under `swelkie doctor --help`.
pub const NOTES: &str = "\
Without a command, runs a small node in virtual time and reports the result. Changes nothing.

Exit status: 0 the same seed gives the same bytes, 1 nearly, 255 there is no virtual time here.";

const WORKS: &str = "Virtual time works here, and the same seed gives the same bytes.\n";

const NEARLY: &str = "\
Virtual time works here, but programs that use their process number or their addresses do something
else in each run: Ruby's random numbers do, and sets of objects that are ordered by address.

  docker run --security-opt seccomp=unconfined …
      mends both. Programs in that container may then make every system call, with the rights
      they have.
  sudo swelkie …
      does it outside of containers, where users may not make namespaces.
";

const REFUSED: &str = "\
There is no virtual time here: this system does not let programs be traced. Without --sim they run as
they are.

  docker run --cap-add SYS_PTRACE …
      allows it. Programs in that container may then look into each other.
  sudo swelkie …
      does it outside of containers, where /proc/sys/kernel/yama/ptrace_scope is 2. If it is 3 nothing
      does until the next start of the machine.
";

/// Arguments of `swelkie doctor`.
#[derive(Args, Debug)]
pub struct DoctorArguments {
    #[command(subcommand)]
    command: Option<DoctorCommand>,
}

#[derive(Subcommand, Debug)]
enum DoctorCommand {
    /// Check determinism: run twice with one seed and report the first divergence
    #[command(after_help = audit::EXAMPLES, args_override_self = true)]
    Audit(Box<TestArguments>),
}

/// Runs the requested check. Returns the exit status.
pub fn run(arguments: &DoctorArguments) -> Result<u8, Failure> {
    match &arguments.command {
        None => check_machine(),
        Some(DoctorCommand::Audit(test)) => audit::run(test),
    }
}

/// Runs a node in virtual time, and explains how to lift any restriction that it hits.
fn check_machine() -> Result<u8, Failure> {
    let program = std::env::current_exe()?;
    let binary = Binary {
        program,
        args: vec!["node".into(), "echo".into()],
        ..Binary::default()
    };
    let options = Options {
        sim: true,
        no_store: true,
        time_limit: Duration::from_millis(100),
        ..Options::new("echo", Target::Binary(binary))
    };
    let report = match options.run() {
        Ok(report) => report,
        Err(RunError::Usage(error)) => return Err(Failure::Usage(error.to_string())),
        Err(RunError::Failed(error)) => {
            print(REFUSED)?;
            return Err(error.into());
        }
    };
    let level = report
        .run
        .virtual_time
        .map_or(Level::Virtual, |time| time.level);
    report.warnings.iter().for_each(|text| screen::warn(text));
    let repeats = level != Level::Virtual;
    let text = if repeats { WORKS } else { NEARLY };
    print(&format!("{text}\nLevel {}.\n", level.story()))?;
    Ok(u8::from(!repeats))
}
