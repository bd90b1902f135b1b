//! Feeds one node the input that it received in a stored run, and compares its output.

use std::io::{self, BufRead as _, BufReader, Read as _, Write};
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{self, Child, ChildStdout, Command, Stdio};
use std::sync::{Arc, Mutex, mpsc};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, anyhow};
use swelkie::replay::{self, Execution, OutputMatcher, RecordedInput};
use swelkie::{ExitStatus, Harness, RunSpec};
use swelkie_drivers::programs::{DATA, SEED, SHARED, node_seed};
use swelkie_drivers::supervisor::{INCARNATION, NODE};
use swelkie_protocol::NodeId;
use swelkie_protocol::text::{counted, excerpt};
use swelkie_store::archive::Archive;

use super::ReplayArguments;
use crate::error::{bail_usage, usage_error};
use crate::{print_bytes, runs, terminal};

/// The time after the end of its input at which a node that is still running is killed.
const EXIT_TIMEOUT: Duration = Duration::from_secs(2);
/// The length in bytes at which a line of the node is split, so that memory use is bounded.
const MAX_LINE_LENGTH: u64 = 64 << 20;
/// The length at which a message is truncated for display.
const MAX_SHOWN_LENGTH: usize = 500;

/// Replays the input of `node`. Returns the exit status.
pub(super) fn run(stored: &Archive, node: &str, arguments: &ReplayArguments) -> Result<ExitStatus> {
    let incarnation = arguments.incarnation.unwrap_or(0);
    let recording = read_recording(stored, node, incarnation)?;
    warn_if_incomplete(&recording);

    // A broken pipe only means that the reader, such as `head`, has seen enough.
    if arguments.print {
        return match feed(&recording, io::stdout().lock(), arguments.timing) {
            Err(error) if error.kind() != io::ErrorKind::BrokenPipe => Err(error.into()),
            _ => Ok(ExitStatus::Success),
        };
    }

    eprintln!(
        "note: feeding {} its recorded input in real time; its timers and randomness will differ \
         from the run",
        terminal::display_name(node)
    );
    let scratch = swelkie_drivers::scratch::create()?;
    let mut command = match arguments.command.split_first() {
        Some((program, rest)) => {
            let mut command = Command::new(program);
            command.args(rest);
            command
        }
        None => recorded_command(stored, node, incarnation, scratch.path())?,
    };
    run_node(&mut command, &recording, arguments)
}

/// Starts a node, feeds it, and reports how it has behaved. Returns the exit status.
fn run_node(
    command: &mut Command,
    recording: &RecordedInput,
    arguments: &ReplayArguments,
) -> Result<ExitStatus> {
    let program = command.get_program().to_string_lossy().into_owned();
    let mut child = command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .with_context(|| format!("cannot start {program}"))
        .map_err(usage_error)?;
    let stdin = child.stdin.take().expect("stdin is piped");
    let stdout = child.stdout.take().expect("stdout is piped");

    let output = OutputReader::start(stdout, OutputMatcher::new(recording.outputs.clone()));
    if let Err(error) = feed(recording, stdin, arguments.timing) {
        eprintln!("the node stopped reading before its input ended: {error}");
    }
    // The user's command may be a debugger, so it has no timeout.
    let status = if arguments.command.is_empty() {
        wait_or_kill(&mut child)?
    } else {
        Some(child.wait()?)
    };

    report_output(&output.finish());
    Ok(report_exit(status))
}

/// A thread that copies a node's stdout to ours, and compares it with the recording.
struct OutputReader {
    matcher: Arc<Mutex<OutputMatcher>>,
    /// A channel that is disconnected when the thread ends.
    end: mpsc::Receiver<()>,
}

impl OutputReader {
    fn start(stdout: ChildStdout, matcher: OutputMatcher) -> OutputReader {
        let matcher = Arc::new(Mutex::new(matcher));
        let (end_sender, end) = mpsc::channel();

        let thread_matcher = Arc::clone(&matcher);
        thread::spawn(move || {
            // Ignore an error here. It cuts the output short, which the comparison then reports.
            _ = copy_output(stdout, &thread_matcher);
            drop(end_sender);
        });
        OutputReader { matcher, end }
    }

    /// Waits for the rest of the output of a node that has exited.
    fn finish(self) -> OutputMatcher {
        // Wait only for a limited time, because a descendant of the node may keep the pipe open
        // forever.
        _ = self.end.recv_timeout(EXIT_TIMEOUT);
        self.matcher
            .lock()
            .expect("the thread does not panic")
            .clone()
    }
}

fn copy_output(stdout: ChildStdout, matcher: &Mutex<OutputMatcher>) -> io::Result<()> {
    let mut reader = BufReader::new(stdout);
    let mut line = Vec::new();
    while reader
        .by_ref()
        .take(MAX_LINE_LENGTH)
        .read_until(b'\n', &mut line)?
        > 0
    {
        matcher.lock().expect("no thread panics").observe(&line);
        print_bytes(&line)?;
        line.clear();
    }
    Ok(())
}

/// Prints the first message that differs from the recording, or that there is none.
fn report_output(matcher: &OutputMatcher) {
    let matched = counted(matcher.matched() as u64, "message", "messages");
    let Some(difference) = matcher.difference() else {
        eprintln!("the output is the same as in the run ({matched})");
        return;
    };

    let recorded = match &difference.recorded {
        Some(sent) => {
            let body = sent.body.as_deref().unwrap_or("(body omitted)");
            format!("{} (at {})", format_message(&sent.dest, body), sent.time)
        }
        None => "(no more messages)".to_owned(),
    };
    let written = match &difference.written {
        Some(message) => format_message(&message.dest, &message.body.to_string()),
        None => "(no more messages)".to_owned(),
    };
    eprintln!(
        "the output differs from the run after {matched}:\n  stored    {recorded}\n  replayed  {written}"
    );
}

fn format_message(dest: &str, body: &str) -> String {
    excerpt(format!("to {dest}: {body}"), MAX_SHOWN_LENGTH)
}

/// Prints how the node has ended, unless it has succeeded. `status` is `None` if it was killed.
fn report_exit(status: Option<process::ExitStatus>) -> ExitStatus {
    match status {
        Some(status) if status.success() => ExitStatus::Success,
        Some(status) => {
            eprintln!("the node failed with {status}");
            ExitStatus::Failure
        }
        // A node need not exit at the end of its input, so this is not a failure.
        None => {
            eprintln!("killed the node, which was still running after the end of its input");
            ExitStatus::Success
        }
    }
}

fn warn_if_incomplete(recording: &RecordedInput) {
    if recording.without_body > 0 {
        eprintln!(
            "warning: skipping {} messages that were recorded without their bodies (--journal-limit)",
            recording.without_body
        );
    }
    if recording.omitted {
        eprintln!(
            "warning: the message journal reached --journal-limit, so the node's later input is incomplete"
        );
    }
}

/// Reads the input of one incarnation, which lasts from one start of the node to the next, from the
/// run's message journal. Returns a usage error if the journal is unreadable or has no such
/// incarnation.
fn read_recording(stored: &Archive, node: &str, incarnation: u32) -> Result<RecordedInput> {
    let path = stored.directory.join("messages.jsonl");
    let display = path.display();
    let journal = stored.journal().map_err(|error| {
        usage_error(anyhow!(
            "cannot read {display}: {error}\n\
             help: sweeps keep the records of valid runs only with --keep all"
        ))
    })?;
    let recording = replay::read_input(journal, node, incarnation)
        .context(display.to_string())
        .map_err(usage_error)?;

    let node = terminal::display_name(node);
    let Some(last) = recording.incarnations.checked_sub(1) else {
        bail_usage!(
            "{display} records no input of {node}\n\
             help: the node may never have started, or the run used --no-messages"
        );
    };
    if incarnation > last {
        bail_usage!("{node} has no incarnation {incarnation}; the last is {last}");
    }
    Ok(recording)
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

/// Waits for the node to exit. Returns `None` if it had to be killed after [`EXIT_TIMEOUT`].
#[expect(clippy::disallowed_methods, reason = "waits for a process")]
fn wait_or_kill(child: &mut Child) -> io::Result<Option<process::ExitStatus>> {
    const POLL_INTERVAL: Duration = Duration::from_millis(10);

    let deadline = Instant::now() + EXIT_TIMEOUT;
    while Instant::now() < deadline {
        if let Some(status) = child.try_wait()? {
            return Ok(Some(status));
        }
        thread::sleep(POLL_INTERVAL);
    }
    child.kill()?;
    child.wait()?;
    Ok(None)
}

/// Returns the command with which the run started the node, but with its directories in `scratch`.
///
/// The data directory is created empty, so state from earlier incarnations is not restored.
fn recorded_command(
    stored: &Archive,
    node: &str,
    incarnation: u32,
    scratch: &Path,
) -> Result<Command> {
    let data = scratch.join("data");
    let shared = scratch.join("shared");
    std::fs::create_dir(&data)?;
    std::fs::create_dir(&shared)?;
    if incarnation > 0 {
        eprintln!(
            "warning: the data that {} stored in earlier incarnations is not restored",
            terminal::display_name(node)
        );
    }

    let spec = swelkie::internal::stored_spec(stored);
    let mut command = match &spec.builtin {
        Some(builtin) => {
            let mut command = Command::new(std::env::current_exe()?);
            command.args(["node", builtin]);
            command
        }
        None => program_command(&spec, node)?,
    };

    let seed = node_seed(spec.seed(), &NodeId::from(node), incarnation);
    command
        .env(SEED, seed.0.to_string())
        .env(DATA, &data)
        .env(SHARED, &shared)
        .env(NODE, node)
        .env(INCARNATION, incarnation.to_string())
        .current_dir(spec.cwd.as_ref().unwrap_or(&data));
    if spec.home() {
        command.env("HOME", &data);
    }
    Ok(command)
}

/// Builds the command of a node, resolving its program as `swelkie test` does, and announces it.
fn program_command(spec: &RunSpec, node: &str) -> Result<Command> {
    let resolved = swelkie::internal::node_command(spec, node, &Harness::default())?;
    let words = resolved.words();
    runs::announce(&Execution {
        commands: vec![words.clone()],
        variables: spec.env.clone().unwrap_or_default(),
        directories: Vec::from_iter(spec.cwd.clone()),
    });

    let mut command = Command::new(&words[0]);
    command
        .arg0(resolved.arg0())
        .args(&words[1..])
        .envs(resolved.env);
    Ok(command)
}
