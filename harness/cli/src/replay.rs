//! `swelkie replay`: feeds one node the input that it received in a stored run.

use std::ffi::OsString;
use std::fs;
use std::io::{self, BufReader, Write};
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, anyhow};
use clap::{Args, Parser as _};
use serde::Deserialize;
use swelkie::ExitStatus;
use swelkie_drivers::programs::{DATA, SEED, node_seed};
use swelkie_drivers::supervisor::{INCARNATION, NODE};
use swelkie_protocol::NodeId;
use swelkie_protocol::text::excerpt;
use swelkie_store::regular_file;

use super::error::{bail_usage, usage_error};
use super::{Cli, terminal};
use swelkie::options::{Binary, Options, Target};
use swelkie::replay::{self, RecordedInput};

/// The text at the end of `swelkie replay --help`.
pub(crate) const EXAMPLES: &str = "\
Examples:
  swelkie replay --node n3                          replay the latest run with the tested program
  swelkie replay --node n3 -- gdbserver :1234 ./my-node
  swelkie replay --node n3 --print > input && gdb -ex 'run < input' ./my-node";

/// The time after the end of its input at which a node that is still running is killed.
const EXIT_TIMEOUT: Duration = Duration::from_secs(2);

/// The arguments of `swelkie replay`.
#[derive(Args, Clone, Debug)]
pub(crate) struct ReplayArguments {
    /// The directory of the run
    #[arg(default_value = "store/latest")]
    run: PathBuf,
    /// Replay the input of this node
    #[arg(long)]
    node: String,
    /// Replay this incarnation: 0 is before the first kill, 1 is after the first restart, …
    #[arg(long, value_name = "N", default_value = "0")]
    incarnation: u32,
    /// Print the input instead of feeding it to the node
    #[arg(long)]
    print: bool,
    /// Preserve the delays between lines instead of writing as fast as the node reads
    #[arg(long)]
    timing: bool,
    /// The command to start, in the current directory [default: the tested program, in an empty
    /// data directory]
    #[arg(last = true, value_name = "COMMAND")]
    command: Vec<OsString>,
}

/// Replays the input of a node. Returns the exit status.
pub(crate) fn run(arguments: &ReplayArguments) -> Result<ExitStatus> {
    let recording = read_recording(arguments)?;
    if recording.without_body > 0 {
        anstream::eprintln!(
            "warning: skipping {} messages that were recorded without their bodies (--journal-limit)",
            recording.without_body
        );
    }
    if recording.omitted {
        anstream::eprintln!(
            "warning: the message journal reached --journal-limit, so the node's later input is incomplete"
        );
    }
    if arguments.print {
        return match feed(&recording, io::stdout().lock(), arguments.timing) {
            Err(error) if error.kind() != io::ErrorKind::BrokenPipe => Err(error.into()),
            _ => Ok(ExitStatus::Success),
        };
    }
    let (mut command, is_recorded_command) = match arguments.command.split_first() {
        Some((program, rest)) => {
            let mut command = Command::new(program);
            command.args(rest);
            (command, false)
        }
        None => (recorded_command(arguments)?, true),
    };
    run_node(
        &mut command,
        &recording,
        arguments.timing,
        is_recorded_command,
    )
}

fn read_recording(arguments: &ReplayArguments) -> Result<RecordedInput> {
    let path = arguments.run.join("messages.jsonl");
    let display = path.display();
    let node = excerpt(arguments.node.as_bytes(), 40);
    let file = regular_file::open(&path).map_err(|error| {
        usage_error(anyhow!(
            "cannot read {display}: {error}\n\
             help: pass the directory of a run that recorded its messages; --no-store and \
             --no-messages disable recording, and sweeps keep valid runs only with --keep all"
        ))
    })?;
    let recording = replay::read(
        BufReader::with_capacity(1 << 20, file),
        &arguments.node,
        arguments.incarnation,
    );
    let recording = recording
        .context(display.to_string())
        .map_err(usage_error)?;
    let nodes: Vec<&str> = recording.nodes.iter().map(String::as_str).collect();
    let problem = match (nodes.as_slice(), recording.incarnations) {
        ([], _) => "no node was started in this run".to_owned(),
        (_, 0) => format!(
            "no messages were delivered to {node}; the run's nodes are {}",
            nodes.join(", ")
        ),
        (_, incarnations) if arguments.incarnation >= incarnations => {
            format!(
                "{node} has no incarnation {}; the last is {}",
                arguments.incarnation,
                incarnations - 1
            )
        }
        _ => return Ok(recording),
    };
    bail_usage!("{display}: {problem}")
}

/// Writes the recorded lines. With `timing`, preserves the delays between them.
#[expect(
    clippy::disallowed_methods,
    reason = "--timing reproduces delays in wall time"
)]
fn feed(recording: &RecordedInput, mut out: impl Write, timing: bool) -> io::Result<()> {
    let start = Instant::now();
    let first = recording.deliveries.first().map(|delivery| delivery.time);
    for delivery in &recording.deliveries {
        if timing && let Some(first) = first {
            thread::sleep((delivery.time - first).saturating_sub(start.elapsed()));
        }
        out.write_all(&delivery.line)?;
    }
    out.flush()
}

fn run_node(
    command: &mut Command,
    recording: &RecordedInput,
    timing: bool,
    is_recorded_command: bool,
) -> Result<ExitStatus> {
    let program = command.get_program().to_string_lossy().into_owned();
    let child = command.stdin(Stdio::piped()).spawn();
    let mut child = child
        .with_context(|| format!("cannot start {program}"))
        .map_err(usage_error)?;
    let stdin = child.stdin.take().expect("stdin is piped");
    if let Err(error) = feed(recording, stdin, timing) {
        anstream::eprintln!("the node stopped reading before its input ended: {error}");
    }
    wait_for_exit(&mut child, is_recorded_command)
}

/// Waits for the node to exit. The recorded command is killed after [`EXIT_TIMEOUT`]. A command
/// given by the user may be a debugger, so it has no timeout.
#[expect(clippy::disallowed_methods, reason = "waits for a process")]
fn wait_for_exit(child: &mut Child, is_recorded_command: bool) -> Result<ExitStatus> {
    let deadline = Instant::now() + EXIT_TIMEOUT;
    let status = loop {
        let status = if is_recorded_command {
            child.try_wait()?
        } else {
            Some(child.wait()?)
        };
        if let Some(status) = status {
            break status;
        }
        if Instant::now() >= deadline {
            child.kill()?;
            child.wait()?;
            anstream::eprintln!(
                "killed the node, which was still running after the end of its input"
            );
            return Ok(ExitStatus::Success);
        }
        thread::sleep(Duration::from_millis(10));
    };
    if !status.success() {
        anstream::eprintln!("the node failed with {status}");
        return Ok(ExitStatus::Failure);
    }
    Ok(ExitStatus::Success)
}

/// The fields of `results.json` that a replay needs.
#[derive(Deserialize)]
struct StoredResults {
    run: StoredRunInfo,
    plan: StoredPlan,
}

#[derive(Deserialize)]
struct StoredRunInfo {
    command: String,
}

#[derive(Deserialize)]
struct StoredPlan {
    seed: u64,
}

/// Returns the command with which the run started the node.
fn recorded_command(arguments: &ReplayArguments) -> Result<Command> {
    let path = arguments.run.join("results.json");
    let no_command = |reason: String| {
        usage_error(anyhow!(
            "{}: {reason}\nhelp: pass the command after --, as in `swelkie replay … -- ./my-node`",
            path.display()
        ))
    };
    let text = regular_file::read(&path).map_err(|error| no_command(error.to_string()))?;
    let results: StoredResults =
        serde_json::from_slice(&text).map_err(|error| no_command(error.to_string()))?;
    let options = recorded_options(&results)
        .ok_or_else(|| no_command("the nodes' command is not recorded".to_owned()))?;
    let node = &arguments.node;
    if !options.nodes.contains(node) {
        return Err(no_command(format!("{node} is a client, not a node")));
    }
    let mut command = match &options.target {
        Target::Builtin(spec) => {
            let mut command = Command::new(std::env::current_exe()?);
            command.args(["node", spec]);
            command
        }
        Target::Binary(binary) => binary_command(binary, node)?,
    };
    set_environment(&mut command, &options, arguments)?;
    Ok(command)
}

/// Parses the options of a stored run from its reproduce command.
fn recorded_options(results: &StoredResults) -> Option<Options> {
    let words = shlex::split(&results.run.command)?;
    let cli = Cli::try_parse_from(words).ok()?;
    match cli.command {
        super::Command::Test(test) => test.options.resolve(results.plan.seed).ok(),
        _ => None,
    }
}

/// Sets the working directory and environment that the node had in the run.
///
/// The data directory is created empty, so state from earlier incarnations is not restored.
fn set_environment(
    command: &mut Command,
    options: &Options,
    arguments: &ReplayArguments,
) -> Result<()> {
    let data = std::path::absolute(arguments.run.join("replay").join(&arguments.node))?;
    match swelkie_store::store::remove_tree(&data) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error.into()),
        _ => fs::create_dir_all(&data)?,
    }
    let configured_cwd = match &options.target {
        Target::Binary(binary) => binary.cwd.clone(),
        Target::Builtin(_) => None,
    };
    let home = matches!(&options.target, Target::Binary(binary) if binary.home);
    if home {
        command.env("HOME", &data);
    }
    let seed = node_seed(
        options.seed,
        &NodeId::from(arguments.node.as_str()),
        arguments.incarnation,
    );
    command.env(SEED, seed.0.to_string()).env(DATA, &data);
    command
        .env(NODE, &arguments.node)
        .env(INCARNATION, arguments.incarnation.to_string());
    command.current_dir(configured_cwd.unwrap_or(data));
    if arguments.incarnation > 0 {
        anstream::eprintln!(
            "warning: the data that {} stored in earlier incarnations is not restored",
            terminal::display_name(&arguments.node)
        );
    }
    Ok(())
}

/// Builds the command of a node, resolving its program as `swelkie test` does.
fn binary_command(binary: &Binary, node: &str) -> Result<Command> {
    let node = binary.command(node)?;
    let mut line = (node.wrap.into_iter())
        .chain([node.program.into_os_string()])
        .chain(node.args);
    let mut command = Command::new(line.next().expect("the command includes the program"));
    command.args(line).envs(node.env);
    Ok(command)
}
