//! A driver whose nodes are functions, and which records the engine's commands.

use std::collections::VecDeque;
use std::time::Duration;

use serde_json::{Value, json};
use swelkie_checkers::excuses::CircumstanceKind;
use swelkie_engine::{
    Config, Directory, Engine, EngineOptions, Exit, ExitReport, FinishedRun, IncarnationId, Input,
    JournalConfig, LoggedPanic, NetworkConfig, Observation, Output, ProcessId, ProcessInput,
    ProcessKind, Rate, Recovery, RecoveryKind, ViolationKind, services,
};
use swelkie_faults::Participants;
use swelkie_network::Latency;
use swelkie_protocol::{Damage, FileChange, Intact, NodeId, Seed, Suitability, Time};
use swelkie_workloads::registry;

/// A message that a node receives.
pub(crate) struct Delivery {
    pub time: Time,
    /// The node that the message is for, which an adapter may speak for.
    pub node: usize,
    pub recipient: ProcessKind,
    pub body: Value,
}

impl Delivery {
    pub(crate) fn is(&self, kind: &str) -> bool {
        self.body["type"] == kind
    }
}

/// What a node does with a message.
pub(crate) enum Reaction {
    /// Replies with this body, to which the driver adds `in_reply_to`.
    Reply(Value),
    Ignore,
    /// Exits with status 1.
    Exit,
    ExitWith(ExitReport),
    /// Logs the death of a thread, and neither replies nor exits.
    Panic,
}

/// The behavior of a correct `echo` node.
pub(crate) fn echo(delivery: &Delivery) -> Reaction {
    if delivery.is("init") {
        return Reaction::Reply(json!({"type": "init_ok"}));
    }
    Reaction::Reply(json!({"type": "echo_ok", "echo": delivery.body["echo"]}))
}

/// Returns the circumstances that held at `time`, each with its node.
pub(crate) fn circumstances_at(
    run: &FinishedRun,
    time: Time,
) -> Vec<(CircumstanceKind, Option<usize>)> {
    run.circumstances
        .iter()
        .filter(|each| each.period.contains(&time.nanos()))
        .map(|each| (each.kind, each.node))
        .collect()
}

/// Returns the time this many seconds into the operations, which start 10 ms after `init_ok`.
pub(crate) fn seconds(seconds: u64) -> Time {
    since_spawn(seconds) + Duration::from_millis(10)
}

/// Returns the time this many seconds after the first nodes were spawned.
pub(crate) fn since_spawn(seconds: u64) -> Time {
    Time::ZERO + Duration::from_secs(seconds)
}

/// Returns the configuration of 10 s of `echo` at 100 operations per second, with one client per
/// node, a timeout of 1 s and the faults of `schedule`.
pub(crate) fn config(node_count: usize, schedule: &str) -> Config {
    let participants = Participants {
        nodes: (0..node_count)
            .map(|index| NodeId::from(format!("n{index}")))
            .collect(),
        services: services::all()
            .iter()
            .map(|service| service.name().into())
            .collect(),
        time_limit: Duration::from_secs(10),
    };
    let schedule = swelkie_faults::parse("faults.toml", schedule).unwrap();
    let plan = swelkie_faults::resolve(&schedule, &participants, Seed(1)).unwrap();

    Config {
        nodes: participants.nodes.into_iter().map(Into::into).collect(),
        workload: registry::build("echo", &registry::Options::default()).unwrap(),
        topology: None,
        services: services::all(),
        seed: Seed(1),
        simulated: true,
        time_limit: participants.time_limit,
        rate: Rate::PerSecond(100.0),
        concurrency: node_count,
        client_programs: false,
        init_timeout: Duration::from_secs(60),
        rpc_timeout: Duration::from_secs(1),
        recovery: Recovery {
            timeout: Duration::from_secs(10),
            kind: RecoveryKind::Default,
        },
        agreement: Duration::ZERO,
        network: NetworkConfig {
            latency: Latency::ZERO,
            client_latency: Latency::ZERO,
            fifo: false,
            permanent_faults: Vec::new(),
        },
        schedule: plan.schedule,
        options: EngineOptions::default(),
        journal: JournalConfig {
            messages: false,
            events: false,
            body_limit: u64::MAX,
            reply_limit: u64::MAX,
        },
    }
}

/// A finished run, and the commands that the driver received.
pub(crate) struct Run {
    pub outcome: FinishedRun,
    pub commands: Vec<(Time, Output)>,
    /// The contents of `messages.jsonl`.
    pub messages: String,
}

impl Run {
    /// Returns the times of the commands that satisfy `predicate`.
    pub(crate) fn times_of(&self, predicate: impl Fn(&Output) -> bool) -> Vec<Time> {
        self.commands
            .iter()
            .filter(|(_, command)| predicate(command))
            .map(|&(time, _)| time)
            .collect()
    }

    /// Returns the kind and the node of each violation.
    pub(crate) fn violations(&self) -> Vec<(ViolationKind, usize)> {
        let violations = self.outcome.violations.iter();
        violations
            .map(|violation| (violation.kind, violation.node))
            .collect()
    }
}

pub(crate) fn is_start_of(node: usize) -> impl Fn(&Output) -> bool {
    move |command| matches!(command, Output::Start { id, .. } if id.process == ProcessId::of_node(node))
}

pub(crate) fn is_kill_of(node: usize) -> impl Fn(&Output) -> bool {
    move |command| matches!(*command, Output::Kill { process, .. } if process == ProcessId::of_node(node))
}

/// Runs nodes that start, react and die instantly.
pub(crate) fn run(config: Config, react: impl FnMut(&Delivery) -> Reaction) -> Run {
    run_with_late_timers(config, Duration::ZERO, react)
}

/// Like [`run`], but each of the engine's deadlines is reported `timer_delay` late.
pub(crate) fn run_with_late_timers(
    config: Config,
    timer_delay: Duration,
    react: impl FnMut(&Delivery) -> Reaction,
) -> Run {
    drive(config, timer_delay, |_, _| Err(Intact::NoData), react)
}

/// How well the files of a node suit a corruption at some time.
type Files = fn(Time, usize) -> Result<Suitability, Intact>;

/// Like [`run`], for nodes that have these `files`.
pub(crate) fn run_with_files(
    config: Config,
    files: Files,
    react: impl FnMut(&Delivery) -> Reaction,
) -> Run {
    drive(config, Duration::ZERO, files, react)
}

fn drive(
    config: Config,
    timer_delay: Duration,
    files: Files,
    react: impl FnMut(&Delivery) -> Reaction,
) -> Run {
    let mut engine = Engine::new(config);
    let mut driver = Driver {
        incarnations: engine.directory().processes().map(|_| 0).collect(),
        inputs: VecDeque::from([Input::Deadline]),
        now: Time::ZERO,
        files,
        react,
    };
    let mut commands = Vec::new();

    while !engine.is_finished() {
        let input = driver.inputs.pop_front().unwrap_or_else(|| {
            let deadline = engine.next_deadline().expect("the run should not be stuck");
            driver.now = deadline.max(driver.now) + timer_delay;
            Input::Deadline
        });
        engine.handle(driver.now, input);

        while let Some(output) = engine.poll_output() {
            driver.execute(&output, engine.directory());
            commands.push((driver.now, output));
        }
    }

    Run {
        messages: String::from_utf8(engine.journal().take().messages).unwrap(),
        outcome: engine.into_outcome(),
        commands,
    }
}

struct Driver<F> {
    incarnations: Vec<u32>,
    inputs: VecDeque<Input>,
    now: Time,
    files: Files,
    react: F,
}

impl<F: FnMut(&Delivery) -> Reaction> Driver<F> {
    /// Executes a command. The nodes ignore SIGTERM.
    fn execute(&mut self, command: &Output, directory: &Directory) {
        match *command {
            Output::Start { id, .. } => {
                self.incarnations[id.process] = id.incarnation;
                self.report(id.process, ProcessInput::Started);
            }
            Output::Kill { process, .. } => self.exit(process, Exit::Signal(9)),
            Output::Inspect {
                ref nodes, fault, ..
            } => {
                let nodes = nodes.iter();
                let findings = nodes
                    .map(|&node| (node, (self.files)(self.now, node)))
                    .collect();
                self.inputs.push_back(Input::Inspected { fault, findings });
            }
            Output::Corrupt { process, fault, .. } => {
                let node = directory
                    .kind(process)
                    .node()
                    .expect("only nodes have files");
                let result = (self.files)(self.now, node).map(|_| Damage {
                    file: "log".to_owned(),
                    offset: 0,
                    change: FileChange::Truncate { bytes: 1 },
                });
                self.report(process, ProcessInput::Corrupted { fault, result });
            }
            Output::Deliver {
                process,
                ref src,
                ref body,
                ..
            } => self.deliver(process, src, body.parse().unwrap(), directory),
            _ => {}
        }
    }

    fn deliver(&mut self, process: ProcessId, src: &NodeId, body: Value, directory: &Directory) {
        let recipient = directory.kind(process);
        let delivery = Delivery {
            time: self.now,
            node: recipient.speaks_for().expect("a server gets no messages"),
            recipient,
            body,
        };

        match (self.react)(&delivery) {
            Reaction::Reply(mut reply) => {
                reply["in_reply_to"] = delivery.body["msg_id"].clone();
                let name = directory.protocol_name(process);
                let message = json!({"src": name, "dest": src, "body": reply});
                self.report(process, ProcessInput::Line(message.to_string().into()));
            }
            Reaction::Ignore => {}
            Reaction::Panic => {
                let report = LoggedPanic {
                    excerpt: "thread 'main' panicked".to_owned(),
                    crash: None,
                };
                let death = Observation::ThreadDied(report.into());
                self.inputs
                    .push_back(Input::Observation(self.id(process), death));
            }
            Reaction::Exit => self.exit(process, Exit::Code(1)),
            Reaction::ExitWith(report) => self.report(process, ProcessInput::Exited(report.into())),
        }
    }

    fn exit(&mut self, process: ProcessId, status: Exit) {
        let report = ExitReport {
            stderr_tail: "last words".to_owned(),
            ..ExitReport::silent(status)
        };
        self.report(process, ProcessInput::Exited(report.into()));
    }

    fn report(&mut self, process: ProcessId, event: ProcessInput) {
        self.inputs
            .push_back(Input::Process(self.id(process), event));
    }

    fn id(&self, process: ProcessId) -> IncarnationId {
        IncarnationId {
            process,
            incarnation: self.incarnations[process],
        }
    }
}
