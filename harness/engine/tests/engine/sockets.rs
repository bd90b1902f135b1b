//! Tests with nodes that talk over a TCP connection.
//!
//! `n0` listens on a port. `n1` connects to it, replies to `init` only once it is connected, and
//! writes a numbered line for each request. It reconnects whenever the connection ends.

use std::collections::VecDeque;
use std::fmt::Write as _;
use std::time::Duration;

use serde_json::{Value, json};
use swelkie_checkers::excuses::CircumstanceKind;
use swelkie_engine::{
    Config, DropReason, Engine, Exit, ExitReport, FinishedRun, IncarnationId, Input, Output,
    ProcessId, ProcessInput, ViolationKind,
};
use swelkie_network::Latency;
use swelkie_protocol::socket::{Address, Command, ConnectionError, ConnectionId, Event, Protocol};
use swelkie_protocol::{NodeId, Time};

use crate::driver::{self, circumstances_at, seconds};

const SERVER: usize = 0;
const CLIENT: usize = 1;
const PORT: u16 = 2380;
/// The end of the operations, which start at 20 ms.
const TIME_LIMIT: Time = Time(3_020_000_000);
const LISTEN: Command = Command::Listen {
    protocol: Protocol::Tcp,
    port: PORT,
    is_loopback: false,
};

#[derive(Default)]
struct Nodes {
    inputs: VecDeque<Input>,
    incarnations: [u32; 2],
    is_running: [bool; 2],
    /// `true` if the client never replies to `init` after a restart.
    hangs_on_restart: bool,
    pending_init: Option<(NodeId, Value)>,
    connects: u64,
    connection: Option<ConnectionId>,
    lines: u64,
    written: String,
    received: String,
    /// The times at which the server received data.
    reads: Vec<Time>,
    /// The times at which an established connection of the client ended, with the error if any.
    ends: Vec<(Time, Option<ConnectionError>)>,
}

impl Nodes {
    fn execute(&mut self, now: Time, output: Output) {
        match output {
            Output::Start { id, .. } => {
                let ProcessId(node) = id.process;
                self.incarnations[node] = id.incarnation;
                self.is_running[node] = true;
                self.report(node, ProcessInput::Started);
            }
            Output::Kill {
                process: ProcessId(node),
                ..
            } if self.is_running[node] => {
                self.is_running[node] = false;
                let report = ExitReport::silent(Exit::Signal(9));
                self.report(node, ProcessInput::Exited(report.into()));
            }
            Output::Deliver {
                process: ProcessId(node),
                src,
                body,
                ..
            } => self.on_message(now, node, src, body.parse().unwrap()),
            Output::Socket {
                process: ProcessId(node),
                event,
            } if self.is_running[node] => {
                self.on_event(now, node, event);
            }
            _ => {}
        }
    }

    fn on_message(&mut self, now: Time, node: usize, src: NodeId, body: Value) {
        match (node, body["type"] == "init") {
            (SERVER, true) => self.command(SERVER, LISTEN),
            (CLIENT, true) => {
                let hangs = self.hangs_on_restart && self.incarnations[CLIENT] > 0;
                self.pending_init = (!hangs).then_some((src, body));
                self.connect();
                return;
            }
            // The statistics would not count a line of the progress phase.
            (CLIENT, false) if now < TIME_LIMIT => self.write_line(),
            _ => {}
        }
        self.reply(node, &src, &body);
    }

    fn on_event(&mut self, now: Time, node: usize, event: Event) {
        match (node, event) {
            (SERVER, Event::Data { data, .. }) => {
                self.received += str::from_utf8(&data).unwrap();
                self.reads.push(now);
            }
            (CLIENT, Event::Connected { id }) => {
                self.connection = Some(id);
                if let Some((src, init)) = self.pending_init.take() {
                    self.reply(CLIENT, &src, &init);
                }
            }
            (CLIENT, Event::Eof { id }) => {
                self.ends.push((now, None));
                self.command(CLIENT, Command::Close { id });
                self.connect();
            }
            (CLIENT, Event::Failed { id, error }) => {
                if self.connection == Some(id) {
                    self.ends.push((now, Some(error)));
                }
                self.connect();
            }
            _ => {}
        }
    }

    fn connect(&mut self) {
        self.connection = None;
        self.connects += 1;
        let connect = Command::Connect {
            id: ConnectionId::Outgoing(self.connects),
            port: 40_000,
            to: Address {
                node: SERVER,
                port: PORT,
            },
        };
        self.command(CLIENT, connect);
    }

    /// Writes a line whose number comes after the part that the journal shows.
    fn write_line(&mut self) {
        let Some(id) = self.connection else { return };
        self.lines += 1;
        let start = self.written.len();
        writeln!(self.written, "{:250}line {}.", "", self.lines).unwrap();
        let data = self.written[start..].to_owned().into();
        self.command(CLIENT, Command::Send { id, data });
    }

    fn command(&mut self, node: usize, command: Command) {
        self.report(node, ProcessInput::Socket(command));
    }

    fn report(&mut self, node: usize, event: ProcessInput) {
        let id = IncarnationId {
            process: ProcessId::of_node(node),
            incarnation: self.incarnations[node],
        };
        self.inputs.push_back(Input::Process(id, event));
    }

    fn reply(&mut self, node: usize, dest: &NodeId, request: &Value) {
        let body = json!({
            "type": format!("{}_ok", request["type"].as_str().unwrap()),
            "in_reply_to": request["msg_id"],
            "echo": request["echo"],
        });
        let message = json!({"src": format!("n{node}"), "dest": dest, "body": body});
        self.report(node, ProcessInput::Line(message.to_string().into()));
    }

    fn has_read_between(&self, from: Time, to: Time) -> bool {
        self.reads.iter().any(|time| (from..to).contains(time))
    }
}

struct Run {
    nodes: Nodes,
    outcome: FinishedRun,
    journal: Vec<Value>,
}

impl Run {
    /// Returns the `send` records of the segments of one type.
    fn segments(&self, kind: &str) -> Vec<&Value> {
        self.journal
            .iter()
            .filter(|record| record["socket"] == true && record["body"]["type"] == kind)
            .collect()
    }
}

/// Returns the configuration of 3 s with the faults of `schedule`, and an `init` timeout of 0.5 s.
fn config(schedule: &str) -> Config {
    let mut config = driver::config(2, schedule);
    config.time_limit = Duration::from_secs(3);
    config.init_timeout = Duration::from_millis(500);
    config.network.latency = Latency::constant(Duration::from_millis(5));
    config.journal.messages = true;
    config
}

fn run(schedule: &str) -> Run {
    run_nodes(config(schedule), Nodes::default())
}

fn run_nodes(config: Config, mut nodes: Nodes) -> Run {
    let mut engine = Engine::new(config);
    let mut now = Time::ZERO;
    while !engine.is_finished() {
        let input = nodes.inputs.pop_front().unwrap_or_else(|| {
            now = engine.next_deadline().unwrap().max(now);
            Input::Deadline
        });
        engine.handle(now, input);
        while let Some(output) = engine.poll_output() {
            nodes.execute(now, output);
        }
    }

    let lines = engine.journal().take().messages;
    let records = serde_json::Deserializer::from_slice(&lines).into_iter();
    Run {
        nodes,
        journal: records.map(Result::unwrap).collect(),
        outcome: engine.into_outcome(),
    }
}

fn millis(millis: u64) -> Time {
    Time::ZERO + Duration::from_millis(millis)
}

#[test]
fn journal_has_one_record_for_each_write() {
    let run = run("");
    assert_eq!(run.outcome.milestones.zero, Some(millis(20)));
    assert_eq!(run.segments("tcp-connect").len(), 1);
    assert_eq!(run.segments("tcp-accept").len(), 1);
    assert_eq!(run.segments("tcp-data").len() as u64, run.nodes.lines);

    let servers = run.outcome.traffic.servers;
    assert_eq!(servers.messages, run.nodes.lines + 2);
    assert_eq!(servers.bytes, run.nodes.written.len() as u64);

    let sends = run.journal.iter().filter(|each| each["event"] == "send");
    assert!(sends.zip(0..).all(|(record, id)| record["id"] == id));
}

#[test]
fn link_faults_leave_the_stream_intact() {
    for (fault, stalls) in [
        (r#"kind = "partition", targets = ["n0"]"#, true),
        (r#"kind = "hold", targets = ["n0"]"#, true),
        (r#"kind = "one-way", from = ["n0"], to = ["n1"]"#, true),
        (
            r#"kind = "loss", probability = "100%", match = { port = 2380 }"#,
            true,
        ),
        (
            r#"kind = "loss", probability = "100%", match = { port = 2379 }"#,
            false,
        ),
        (r#"kind = "loss", probability = "10%""#, false),
        (r#"kind = "duplicate", probability = "50%""#, false),
        (
            r#"kind = "reorder", probability = "50%", delay = "80ms""#,
            false,
        ),
        (r#"kind = "pause", targets = ["n0"]"#, false),
    ] {
        let Run { nodes, .. } = run(&format!(
            r#"fault = [{{ at = "0.5s", for = "1s", {fault} }}]"#
        ));
        assert!(nodes.ends.is_empty(), "{fault}");
        assert!(nodes.written.starts_with(&nodes.received), "{fault}");
        assert!(nodes.written.len() - nodes.received.len() < 1000, "{fault}");

        let has_flowed = nodes.has_read_between(millis(700), millis(1500));
        assert_eq!(has_flowed, !stalls, "{fault}");
    }
}

#[test]
fn pattern_matches_text_anywhere_in_the_data() {
    let run = run(
        r#"fault = [{ kind = "loss", at = "0s", probability = "100%", match = { text = "line 7." }, count = 2 }]"#,
    );
    assert_eq!(run.outcome.traffic.dropped[&DropReason::Loss], 2);
    assert_eq!(run.outcome.faults[0].affected, 2);

    let data = run.segments("tcp-data");
    let dropped = run.journal.iter().find(|each| each["event"] == "drop");
    assert_eq!(dropped.unwrap()["id"], data[6]["id"]);
    assert!(run.nodes.received.contains("line 7."));
}

#[test]
fn trigger_and_busiest_see_segments() {
    let run = run(
        r#"fault = [{ kind = "pause", targets = ["busiest"], for = "1s", on = { sent = { text = "line 3." } } }]"#,
    );
    let fault = &run.outcome.faults[0];
    assert_eq!(fault.summary, "pause n1");
    assert_eq!(run.segments("tcp-data")[2]["time"], fault.start.unwrap().0);
}

#[test]
fn kill_closes_at_once_and_power_failure_resets_after_the_restart() {
    let killed = run(r#"fault = [{ kind = "kill", targets = ["n0"], at = "1s", for = "1s" }]"#);
    assert_eq!(killed.nodes.ends, [(millis(1025), None)]);

    let crashed = run(r#"fault = [{ kind = "power", targets = ["n0"], at = "1s", for = "1s" }]"#);
    let [(time, error)] = crashed.nodes.ends[..] else {
        panic!("{:?}", crashed.nodes.ends);
    };
    assert_eq!(error, Some(ConnectionError::Reset));
    assert!((seconds(2)..seconds(3)).contains(&time));
}

#[test]
fn reset_ends_the_connections_that_it_selects() {
    let partition = r#"{ kind = "partition", targets = ["n0"], at = "0.5s", for = "1s" }"#;
    for (selection, is_selected) in [
        (r#"targets = ["n0"]"#, true),
        (r#"from = "n0", to = "n1""#, true),
        ("match = { port = 2380 }", true),
        ("match = { port = 2379 }", false),
        (r#"between = ["n0", "clients"]"#, false),
    ] {
        let reset = format!(r#"{{ kind = "reset", at = "1s", {selection} }}"#);
        let run = run(&format!("fault = [{partition}, {reset}]"));

        let end = (millis(1020), Some(ConnectionError::Reset));
        assert_eq!(run.nodes.ends, Vec::from_iter(is_selected.then_some(end)));
        assert_eq!(run.outcome.faults[1].affected, u64::from(is_selected));
        assert!(run.nodes.has_read_between(millis(2100), millis(3000)));

        let has_missed = !is_selected && selection.starts_with("match");
        assert_eq!(run.outcome.unfired.len(), usize::from(has_missed));
    }
}

#[test]
fn spawn_limit_does_not_keep_a_cluster_from_forming() {
    let mut config = config("");
    config.options.spawn_limit = 1;
    let mut engine = Engine::new(config);
    engine.handle(Time::ZERO, Input::Deadline);

    let id = IncarnationId {
        process: ProcessId::of_node(SERVER),
        incarnation: 0,
    };
    engine.handle(Time::ZERO, Input::Process(id, ProcessInput::Socket(LISTEN)));

    let outputs = std::iter::from_fn(|| engine.poll_output());
    let starts = outputs.filter(|output| matches!(output, Output::Start { .. }));
    assert_eq!(starts.count(), 2);
}

const RESTART: &str = r#"{ kind = "restart", targets = ["n1"], at = "1s" }"#;

#[test]
fn restarted_node_may_wait_while_its_peer_is_unreachable() {
    for kind in ["partition", "kill", "power"] {
        let outage =
            format!(r#"{{ kind = "{kind}", targets = ["n0"], at = "0.9s", for = "1.5s" }}"#);
        let mut config = config(&format!("fault = [{RESTART}, {outage}]"));
        config.init_timeout = Duration::from_secs(1);
        let run = run_nodes(config, Nodes::default());

        assert_eq!(run.outcome.violations.iter().count(), 0, "{kind}");
        assert!(run.outcome.history.nodes[CLIENT].checked, "{kind}");
    }
}

#[test]
fn restarted_node_that_hangs_is_blamed_after_the_faults() {
    let outage = r#"{ kind = "partition", targets = ["n0"], at = "0.9s", for = "1.1s" }"#;
    let nodes = Nodes {
        hangs_on_restart: true,
        ..Nodes::default()
    };
    let run = run_nodes(config(&format!("fault = [{RESTART}, {outage}]")), nodes);

    let violation = run.outcome.violations.iter().next().unwrap();
    assert_eq!(violation.kind, ViolationKind::InitTimeout);
    assert_eq!(violation.first_time, millis(2520));
}

#[test]
fn restarted_node_is_stopped_without_blame_if_its_peer_is_gone_for_good() {
    let outage = r#"{ kind = "kill", targets = ["n0"], at = "0.9s", forever = true }"#;
    let run = run(&format!("fault = [{RESTART}, {outage}]"));
    let timeout = run.outcome.violations.iter().next().unwrap();
    assert_eq!(
        (timeout.kind, timeout.node),
        (ViolationKind::InitTimeout, CLIENT)
    );
    let circumstances = circumstances_at(&run.outcome, timeout.first_time);
    assert_eq!(circumstances, [(CircumstanceKind::PeerDown, Some(CLIENT))]);
}
