//! A scripted engine, in which a closure (the rule) responds to each input with outputs.

use std::collections::VecDeque;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::time::Duration;

use bytes::Bytes;
use swelkie_drivers::live::{self, Core, LiveReport};
use swelkie_drivers::programs::{
    Hooks, NodeCommand, NodeSettings, ProgramSettings, resolve_program,
};
use swelkie_engine::{Exit, IncarnationId, Input, Output, ProcessId, ProcessInput};
use swelkie_protocol::{Body, NodeId, Seed, Time};

pub(super) use crate::common::{assert_exited, has_exited, process_state};

/// The time after which a test assumes that the driver has hung.
const TIMEOUT: Duration = Duration::from_secs(60);

/// The state that a rule uses to issue outputs.
#[derive(Default)]
pub(super) struct Engine {
    outputs: VecDeque<Output>,
    deadline: Option<Time>,
    pub in_flight: u64,
    delivered: u64,
    /// All inputs so far, except deadlines and stalls.
    pub log: Vec<(Time, Input)>,
}

impl Engine {
    pub(super) fn start(&mut self, node: usize, incarnation: u32) {
        let id = IncarnationId {
            process: ProcessId(node),
            incarnation,
        };
        self.push_output(Output::Start { id, wipe: false });
    }

    pub(super) fn kill(&mut self, node: usize) {
        self.push_output(Output::Kill {
            process: ProcessId(node),
            power_loss: None,
        });
    }

    pub(super) fn deliver(&mut self, node: usize, src: &str, body: &str) {
        self.delivered += 1;
        let body = Body::from_json(Bytes::copy_from_slice(body.as_bytes()));
        let id = self.delivered;
        let src = NodeId::from(src);
        self.push_output(Output::Deliver {
            process: ProcessId(node),
            id,
            src,
            body,
        });
    }

    pub(super) fn push_output(&mut self, output: Output) {
        self.outputs.push_back(output);
    }

    pub(super) fn finish(&mut self) {
        self.push_output(Output::Finished);
    }

    /// Requests a deadline input at or before `time`.
    pub(super) fn set_deadline(&mut self, time: Time) {
        self.deadline = Some(self.deadline.map_or(time, |earlier| earlier.min(time)));
    }
}

/// A [`Core`] that passes each input to a rule.
pub(super) struct Scripted<F> {
    pub engine: Engine,
    rule: F,
    started: bool,
    keep_lines: bool,
}

impl<F: FnMut(&mut Engine, Time, &Input)> Core for Scripted<F> {
    fn handle(&mut self, now: Time, input: Input) {
        if now - Time::ZERO >= TIMEOUT {
            let log = &self.engine.log;
            let last: Vec<String> = log
                .iter()
                .rev()
                .take(5)
                .map(|(_, input)| describe(input))
                .collect();
            panic!(
                "the run hung after {} inputs; most recent inputs: {last:?}",
                log.len()
            );
        }
        assert!(
            self.engine.outputs.is_empty(),
            "outputs are drained before the next input"
        );
        if !std::mem::replace(&mut self.started, true) {
            self.engine.start(0, 0);
            self.engine.set_deadline(Time::ZERO + TIMEOUT);
        }
        if self.engine.deadline.is_some_and(|deadline| deadline <= now) {
            self.engine.deadline = Some(Time::ZERO + TIMEOUT);
        }
        (self.rule)(&mut self.engine, now, &input);
        let is_line = matches!(input, Input::Process(_, ProcessInput::Line(_)));
        // A busy machine can stall the harness or a node at any time, so stalls are not logged.
        let is_timing = matches!(
            input,
            Input::Deadline
                | Input::Suspended { .. }
                | Input::Process(_, ProcessInput::PartialLine { .. })
        );
        if !is_timing && (self.keep_lines || !is_line) {
            self.engine.log.push((now, input));
        }
    }

    fn poll_output(&mut self) -> Option<Output> {
        self.engine.outputs.pop_front()
    }

    fn next_deadline(&mut self) -> Option<Time> {
        self.engine.deadline
    }

    fn in_flight_bytes(&self) -> u64 {
        self.engine.in_flight
    }
}

/// A finished run.
pub(super) struct Outcome {
    pub log: Vec<(Time, Input)>,
    pub report: LiveReport,
    /// The time at which all nodes had exited.
    pub shutdown_time: Time,
    pub dir: tempfile::TempDir,
}

impl Outcome {
    /// Returns a short description of each logged input, without timestamps.
    pub(super) fn events(&self) -> Vec<String> {
        self.log.iter().map(|(_, input)| describe(input)).collect()
    }
}

pub(super) fn describe(input: &Input) -> String {
    match input {
        Input::Process(id, event) => {
            let name = format!("n{}/{}", id.process.0, id.incarnation);
            match event {
                ProcessInput::Started => format!("{name} started"),
                ProcessInput::SpawnFailed(error) => format!("failed: {error}"),
                ProcessInput::Line(line) => String::from_utf8_lossy(line).into_owned(),
                ProcessInput::DiscardedLine {
                    prefix,
                    len,
                    too_long,
                } => {
                    let prefix = String::from_utf8_lossy(&prefix[..prefix.len().min(10)]);
                    let reason = if *too_long { ", too long" } else { "" };
                    format!("fragment {prefix} of {len}{reason}")
                }
                ProcessInput::StdoutClosed => "stdout closed".into(),
                ProcessInput::StdinClosed => "stdin closed".into(),
                ProcessInput::Exited(report) => match report.status {
                    Exit::Code(code) => format!("{name} exited {code}"),
                    Exit::Signal(signal) => format!("{name} killed by {signal}"),
                },
                other => format!("{other:?}"),
            }
        }
        Input::Overload { .. } => "overload".into(),
        Input::Interrupt { signal } => format!("signal {signal}"),
        other => format!("{other:?}"),
    }
}

pub(super) fn sh(script: &str) -> NodeCommand {
    NodeCommand {
        program: "/bin/sh".into(),
        args: vec!["-c".into(), script.into()],
        ..NodeCommand::default()
    }
}

/// Returns the absolute path of the program `name` in `PATH`, without following symbolic links.
pub(super) fn find_program(name: &str) -> PathBuf {
    let path = std::env::var_os("PATH");
    let cwd = std::env::current_dir().unwrap();
    resolve_program(name.as_ref(), &cwd, path.as_deref()).unwrap()
}

pub(super) fn python(script: &str) -> NodeCommand {
    let program = find_program("python3");
    let args: Vec<OsString> = vec!["-c".into(), script.into()];
    NodeCommand {
        program,
        args,
        ..NodeCommand::default()
    }
}

/// Returns settings for nodes `n0`, `n1`, … with `dir` as the run directory.
pub(super) fn settings(commands: Vec<NodeCommand>, dir: &Path) -> ProgramSettings {
    let node = |(index, command): (usize, NodeCommand)| NodeSettings {
        name: format!("n{index}").into(),
        command,
    };
    let nodes = commands.into_iter().enumerate().map(node).collect();
    ProgramSettings {
        // Many of the scripts never exit.
        shutdown_timeout: Duration::from_millis(200),
        ..ProgramSettings::new(nodes, PathBuf::from(dir), Seed(7))
    }
}

/// Returns a core that starts `n0` and then follows `rule`.
pub(super) fn scripted<F: FnMut(&mut Engine, Time, &Input)>(rule: F) -> Scripted<F> {
    Scripted {
        engine: Engine::default(),
        rule,
        started: false,
        keep_lines: true,
    }
}

/// Like [`scripted`], but does not log lines. Use this for nodes that flood stdout.
pub(super) fn scripted_without_lines<F: FnMut(&mut Engine, Time, &Input)>(rule: F) -> Scripted<F> {
    Scripted {
        keep_lines: false,
        ..scripted(rule)
    }
}

/// Runs `core` with the live driver, after applying `configure` to the default settings.
pub(super) fn run_core<F: FnMut(&mut Engine, Time, &Input) + Send>(
    mut core: Scripted<F>,
    commands: Vec<NodeCommand>,
    configure: impl FnOnce(&mut ProgramSettings),
) -> Outcome {
    let dir = tempfile::tempdir().unwrap();
    let mut settings = settings(commands, dir.path());
    configure(&mut settings);
    let mut shutdown_time = Time::ZERO;
    let mut tick = |_: &mut _, now| {
        shutdown_time = now;
        Ok(())
    };
    let hooks = Hooks { tick: &mut tick };
    let report = live::run(&mut core, &settings, hooks).unwrap();
    Outcome {
        shutdown_time,
        log: core.engine.log,
        report,
        dir,
    }
}

pub(super) fn run(
    commands: Vec<NodeCommand>,
    rule: impl FnMut(&mut Engine, Time, &Input) + Send,
) -> Outcome {
    run_core(scripted(rule), commands, |_| {})
}

/// A rule that finishes the run when a node exits or fails to start.
pub(super) fn until_exit(engine: &mut Engine, _now: Time, input: &Input) {
    if matches!(
        input,
        Input::Process(_, ProcessInput::Exited(_) | ProcessInput::SpawnFailed(_))
    ) {
        engine.finish();
    }
}

/// Parses the whitespace-separated PIDs in a line.
pub(super) fn pids(line: &[u8]) -> Vec<i32> {
    let text = String::from_utf8_lossy(line);
    text.split_whitespace()
        .map(|pid| pid.parse().unwrap())
        .collect()
}
