//! Runs the engine for the fuzz targets, without spawning processes. A closure plays every node: it
//! is given each delivered message, and returns what the recipient writes in response.

use std::collections::VecDeque;
use std::io::{self, BufRead};
use std::time::Duration;

use bytes::Bytes;
use swelkie_analysis::causes::requests::RequestAnalysis;
use swelkie_analysis::check::JournalAnalysis;
use swelkie_analysis::propagation::{Propagation, Query, Selection};
use swelkie_checkers::Verdict;
use swelkie_engine::{
    Config, Engine, EngineOptions, Exit, ExitReport, FinishedRun, IncarnationId, Input,
    JournalConfig, NetworkConfig, Observation, Output, ProcessId, ProcessInput, Rate, Recovery,
    RecoveryKind, services,
};
use swelkie_faults::{Participants, Plan};
use swelkie_network::{Latency, node_names};
use swelkie_protocol::{Body, NodeId, Seed, Time};
use swelkie_workloads::Workload;
use swelkie_workloads::topology::Shape;

const TIME_LIMIT: Duration = Duration::from_secs(5);
const TIMEOUT: Duration = Duration::from_secs(1);
const SIGKILL: i32 = 9;

/// A message that a process receives.
pub(crate) struct Delivery<'a> {
    src: NodeId,
    dest: &'a NodeId,
    pub body: Body,
}

/// A line that a process writes, or its exit.
pub(crate) enum NodeAction {
    Stdout(Bytes),
    Stderr(Bytes),
    Antithesis(Bytes),
    Exit,
}

impl Delivery<'_> {
    /// Returns a message from the recipient to `dest`. `fields` is the JSON text of the body,
    /// without the enclosing braces.
    pub(crate) fn send(&self, dest: &NodeId, fields: &[u8]) -> NodeAction {
        let start = format!(r#"{{"src":"{}","dest":"{dest}","body":{{"#, self.dest);
        NodeAction::Stdout([start.as_bytes(), fields, b"}}"].concat().into())
    }

    /// Returns a reply whose body has `fields` and `in_reply_to`.
    pub(crate) fn reply(&self, fields: &[u8]) -> NodeAction {
        let id = self.body.header().ok().and_then(|header| header.msg_id);
        let end = format!(r#","in_reply_to":{}"#, id.map_or("null", |id| id.get()));
        self.send(&self.src, &[fields, end.as_bytes()].concat())
    }
}

/// A finished run, with the contents of its `history.jsonl` and `messages.jsonl`.
pub(crate) struct Run {
    pub outcome: FinishedRun,
    pub history: Vec<u8>,
    pub messages: Vec<u8>,
}

impl Run {
    /// Analyzes the requests and the propagation of values in the journal.
    pub(crate) fn analyze(&self, verdict: &Verdict) -> JournalAnalysis {
        const READABLE: &str = "a run's own journal should be readable";

        let services = services::all();
        let service_names: Vec<&str> = services.iter().map(|service| service.name()).collect();
        let requests = RequestAnalysis::read(
            verdict,
            &|name| self.outcome.nodes.iter().any(|node| node.as_str() == name),
            &|name| service_names.contains(&name),
            || self.open_journal(),
        );
        let mut analysis = JournalAnalysis {
            requests: requests.expect(READABLE),
            ..JournalAnalysis::default()
        };

        if self.outcome.workload.properties().propagates {
            let query = Query {
                history: &self.outcome.history,
                services: &service_names,
                builtin: false,
                selection: Selection::Missing(verdict),
                source: None,
            };
            let propagation = Propagation::read(&query, &|| self.open_journal());
            analysis.propagation = Some(propagation.expect(READABLE));
        }
        analysis
    }

    fn open_journal(&self) -> io::Result<Box<dyn BufRead + '_>> {
        Ok(Box::new(&*self.messages))
    }
}

/// Returns a cluster of `nodes` nodes and all services.
pub(crate) fn participants(nodes: usize) -> Participants {
    Participants {
        nodes: node_names(nodes).into_iter().map(NodeId::from).collect(),
        services: services::all()
            .iter()
            .map(|service| service.name().into())
            .collect(),
        time_limit: TIME_LIMIT,
    }
}

/// Returns the configuration of a short simulated run under the faults of `plan`.
fn config(workload: Box<dyn Workload>, nodes: usize, plan: &Plan) -> Config {
    let permanent_faults = plan
        .network
        .permanent
        .iter()
        .map(|permanent| (permanent.links.clone(), permanent.fault.clone()))
        .collect();

    Config {
        nodes: participants(nodes)
            .nodes
            .into_iter()
            .map(Into::into)
            .collect(),
        topology: workload.properties().uses_topology.then(|| {
            Shape::Line
                .build(nodes, &mut Seed(1).fork("topology"))
                .expect("a line has any size")
        }),
        client_programs: !workload.schema().is_checked(),
        workload,
        services: services::all(),
        seed: Seed(1),
        simulated: true,
        time_limit: TIME_LIMIT,
        rate: Rate::PerSecond(2.0),
        concurrency: nodes,
        init_timeout: TIMEOUT,
        rpc_timeout: TIMEOUT,
        recovery: Recovery {
            // Keep the timeout short. Rounds of final reads would otherwise take most of the time.
            timeout: Duration::from_millis(200),
            kind: RecoveryKind::Default,
        },
        agreement: Duration::ZERO,
        network: NetworkConfig {
            latency: plan.network.latency.unwrap_or(Latency::ZERO),
            client_latency: plan.network.client_latency.unwrap_or(Latency::ZERO),
            fifo: plan.network.fifo.unwrap_or(false),
            permanent_faults,
        },
        schedule: plan.schedule.clone(),
        options: EngineOptions::default(),
        journal: JournalConfig {
            messages: true,
            events: true,
            body_limit: u64::MAX,
            reply_limit: u64::MAX,
        },
    }
}

/// Runs `workload` in virtual time. `respond` returns the writes of a message's recipient.
pub(crate) fn run(
    workload: Box<dyn Workload>,
    nodes: usize,
    plan: &Plan,
    mut respond: impl FnMut(&Delivery) -> Vec<NodeAction>,
) -> Run {
    let mut engine = Engine::new(config(workload, nodes, plan));
    let directory = engine.directory();
    let names = directory
        .processes()
        .map(|(process, _)| directory.protocol_name(process).clone());
    let mut processes = Processes::new(names.collect());

    let mut now = Time::ZERO;
    while !engine.is_finished() {
        if let Some(input) = processes.inputs.pop_front() {
            engine.handle(now, input);
        } else {
            let deadline = engine.next_deadline();
            now = now.max(deadline.expect("an unfinished run should have a deadline"));
            engine.handle(now, Input::Deadline);
        }

        while let Some(output) = engine.poll_output() {
            processes.execute(output, &mut respond);
        }
    }

    let records = engine.journal().take();
    Run {
        history: records.history,
        messages: records.messages,
        outcome: engine.into_outcome(),
    }
}

/// The processes of the nodes and the client programs.
struct Processes {
    names: Vec<NodeId>,
    /// The incarnation of each process that is running.
    running: Vec<Option<IncarnationId>>,
    /// The inputs that the engine has yet to handle.
    inputs: VecDeque<Input>,
}

impl Processes {
    fn new(names: Vec<NodeId>) -> Processes {
        Processes {
            running: vec![None; names.len()],
            names,
            // The first deadline makes the engine start the nodes.
            inputs: VecDeque::from([Input::Deadline]),
        }
    }

    /// Carries out an output of the engine. `respond` returns the writes of a message's recipient.
    fn execute(&mut self, output: Output, respond: impl FnOnce(&Delivery) -> Vec<NodeAction>) {
        match output {
            Output::Start { id, .. } => {
                self.running[id.process] = Some(id);
                self.inputs
                    .push_back(Input::Process(id, ProcessInput::Started));
            }
            Output::Kill { process, .. }
            | Output::Terminate { process }
            | Output::CloseStdin { process } => self.exit(process, Exit::Signal(SIGKILL)),
            Output::Deliver {
                process, src, body, ..
            } => {
                if let Some(id) = self.running[process] {
                    let dest = &self.names[process];
                    let actions = respond(&Delivery { src, dest, body });
                    self.perform(id, actions);
                }
            }
            // Ignore the other outputs. These processes have no clocks to change, and no background
            // work to pause.
            _ => {}
        }
    }

    fn exit(&mut self, process: ProcessId, status: Exit) {
        if let Some(id) = self.running[process].take() {
            let event = ProcessInput::Exited(ExitReport::silent(status).into());
            self.inputs.push_back(Input::Process(id, event));
        }
    }

    /// Queues the actions of a process, up to and including its exit.
    fn perform(&mut self, id: IncarnationId, actions: Vec<NodeAction>) {
        for action in actions {
            let input = match action {
                NodeAction::Stdout(line) => Input::Process(id, ProcessInput::Line(line)),
                NodeAction::Stderr(line) => Input::Observation(
                    id,
                    Observation::Log {
                        line,
                        spans_shutdown: false,
                    },
                ),
                NodeAction::Antithesis(line) => {
                    Input::Observation(id, Observation::AntithesisRecord(line))
                }
                NodeAction::Exit => return self.exit(id.process, Exit::Code(0)),
            };
            self.inputs.push_back(input);
        }
    }
}
