//! `swelkie doctor`: checks that this machine can simulate programs.

mod audit;

use std::time::Duration;

use anyhow::Result;
use clap::{Args, Subcommand};

use swelkie::ExitStatus;
use swelkie::Harness;
use swelkie::RunError;
use swelkie::RunSpec;
use swelkie::Validity;
use swelkie_drivers::programs;
use swelkie_drivers::traced::{self, CpuLimit, Nondeterminism};
use swelkie_protocol::text::list;
use swelkie_store::report::{Determinism, Warning};

use self::audit::AuditArguments;
use super::{print, terminal, test};

/// The text at the end of `swelkie doctor --help`.
pub(crate) const NOTES: &str = "\
Without a subcommand, simulates a small node and reports the result. Does not modify the system.

Exit status: 0 simulation is deterministic, 1 it is only partly deterministic, 255 it is unavailable.";

const DETERMINISTIC: &str =
    "Simulation works on this machine and is deterministic for a given seed.\n";

const PARTLY_DETERMINISTIC: &str = "\
Simulation works on this machine, but programs that depend on their PID or on memory addresses are
not deterministic. Examples are Ruby's random numbers, and sets of objects ordered by address.

  sudo sysctl --write kernel.apparmor_restrict_unprivileged_userns=0
      fixes this on Ubuntu, outside a container, until the next reboot. Every program can then
      create namespaces, the feature of Linux with which Swelkie gives a node fixed PIDs.
  docker run --security-opt seccomp=unconfined --security-opt systempaths=unconfined …
      fixes this in a container. Programs in that container can then make any system call, and use
      any file in /proc, that their privileges allow.
  docker run --privileged …
      also fixes this where AppArmor confines containers, as on Ubuntu. Programs in that container
      then have the powers of root on the host.
";

const REAL_COUNTER: &str = "\
Simulation works on this machine, but programs that read the CPU's cycle counter are not
deterministic. Most programs only read the system's clocks, and `swelkie doctor audit` checks yours.

  Linux 6.12 or later
      fixes this. In a container on a Mac, the kernel comes with the container engine, so update that.
";

const LOW_LIMITS: &str = "\
Simulation works on this machine, but a program can run out of a resource earlier than on others.
`ulimit -Ha` lists the hard limits, which only root or a new login can raise.
";

const SMALL_PIPES: &str = "\
Simulation works on this machine, but is not deterministic at the moment. Your other programs have
used up the memory that Linux allows you for pipes. Close some of them, or raise the kernel setting
fs.pipe-user-pages-soft.
";

const UNAVAILABLE: &str = "\
Programs cannot be simulated on this machine, because the system does not permit ptrace. Live runs,
without --sim, still work.

  sudo sysctl --write kernel.yama.ptrace_scope=1
      permits ptrace outside a container, until the next reboot. Every program can then inspect the
      programs that it has started. If that setting is 3, Linux refuses to change it.
  docker run --cap-add SYS_PTRACE …
      permits ptrace in a container. Programs in that container can then inspect each other.
";

const FAILED: &str = "\
Simulation does not work on this machine, because a simulated test of a correct node did not pass.
To run your tests in real time, leave out --sim. This is the result of that simulated test:
";

const UNSUPPORTED: &str = "\
Programs cannot be simulated on this platform, because that requires Linux on x86-64 or aarch64.
Live runs, without --sim, and simulations of built-in nodes still work.

The guide's page \"Using a Mac\" explains how to simulate programs in a container.
";

/// The arguments of `swelkie doctor`.
#[derive(Args, Debug)]
pub(crate) struct DoctorArguments {
    #[command(subcommand)]
    command: Option<DoctorCommand>,
}

#[derive(Subcommand, Debug)]
enum DoctorCommand {
    /// Run a test twice with the same seed, and report the first difference between the runs
    #[command(after_help = audit::EXAMPLES, args_override_self = true)]
    Audit(Box<AuditArguments>),
}

/// Runs the requested check. Returns the exit status.
pub(crate) fn run(arguments: &DoctorArguments, harness: &Harness) -> Result<ExitStatus> {
    if !traced::is_available() {
        print(UNSUPPORTED)?;
        return Ok(ExitStatus::Internal);
    }
    match &arguments.command {
        None => check_machine(),
        Some(DoctorCommand::Audit(test)) => audit::run(test, harness),
    }
}

/// Simulates a node, and explains how to lift any restriction that it hits.
fn check_machine() -> Result<ExitStatus> {
    let spec = RunSpec::builder("echo")
        .bin(std::env::current_exe()?)
        .args(["node", "echo"])
        .sim(true)
        .time_limit(Duration::from_millis(100))
        .rate(100.0)
        .seed(1)
        .no_store()
        .build();
    let report = match swelkie::run(&spec) {
        Ok(report) => report,
        Err(RunError::Failed(error)) => {
            let cause = error.get_ref().and_then(|cause| cause.downcast_ref());
            if cause.is_some_and(programs::Error::is_ptrace_denied) {
                print(UNAVAILABLE)?;
            }
            return Err(error.into());
        }
        Err(error) => return Err(error.into()),
    };
    if report.validity != Validity::Valid {
        print(&format!("{FAILED}\n{}", test::format_summary(&report)))?;
        return Ok(ExitStatus::Internal);
    }

    for warning in &report.warnings {
        terminal::warn(&warning.text);
    }

    let (level, shared) = match report.run.virtual_time {
        Some(time) => (time.determinism, time.shared_directories),
        None => (Determinism::BestEffort, Vec::new()),
    };
    let cpu_limits = traced::cpu_limits();
    let explanations = explain(&report.warnings, &cpu_limits);
    print(&format!(
        "{}\ndeterminism: {}\n",
        explanations.join("\n"),
        level.description()
    ))?;
    for limit in cpu_limits {
        print(&format!("not exact, because {limit}\n"))?;
    }
    if !shared.is_empty() {
        let names: Vec<_> = shared
            .iter()
            .map(|path| path.display().to_string())
            .collect();
        print(&format!(
            "nodes share {}, so they find each other's locks and PID files there\n",
            list(&names, names.len())
        ))?;
    }

    Ok(if level == Determinism::BestEffort {
        ExitStatus::Failure
    } else {
        ExitStatus::Success
    })
}

/// Returns the paragraphs that describe a machine on which the test run had these `warnings`.
fn explain(warnings: &[Warning], cpu_limits: &[CpuLimit]) -> Vec<&'static str> {
    let source_count = warnings
        .iter()
        .filter(|warning| warning.kind.is_nondeterminism())
        .count();
    let has_real_counter = cpu_limits.contains(&CpuLimit::RealCounter);
    let low_limit_count = traced::lacking_resources().len();
    let pipes_subject = Some(Nondeterminism::SmallPipes.to_string());
    let has_small_pipes = warnings
        .iter()
        .any(|warning| warning.subject == pipes_subject);

    // A real cycle counter, small pipes and each low resource limit cause one warning about
    // nondeterminism. Attribute any further warning to missing namespaces.
    let mut paragraphs = Vec::new();
    if source_count > usize::from(has_real_counter) + usize::from(has_small_pipes) + low_limit_count
    {
        paragraphs.push(PARTLY_DETERMINISTIC);
    }
    if has_real_counter {
        paragraphs.push(REAL_COUNTER);
    }
    if has_small_pipes {
        paragraphs.push(SMALL_PIPES);
    }
    if low_limit_count > 0 {
        paragraphs.push(LOW_LIMITS);
    }
    if paragraphs.is_empty() {
        paragraphs.push(DETERMINISTIC);
    }
    paragraphs
}
