//! How nodes start and end: spawn, `init`, `topology`, exits.
//!
//! ```text
//!   Started ─► init (clock: init-timeout) ─► init_ok ─► topology (clock) ─► topology_ok ─► up
//! ```
//!
//! The first time all nodes are up is time zero of the schedule. A node that fails
//! to come up the first time ends the run; one that fails later is crashed for good.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use rustc_hash::FxHashMap;
use swelkie_network::Endpoint;
use swelkie_protocol::text::excerpt;
use swelkie_protocol::{Body, Time};
use swelkie_workloads::ReplyFields;

use super::state::NodeStatus;
use crate::{
    Directory, Ended, Engine, Exit, Input, Offence, OffenceRecord, Output, Packet, Payload, Stage,
};

/// A node on a busy machine may take a while from one half of a line to the other.
const LONG: Duration = Duration::from_secs(1);
/// How long a node that did not answer has to end by itself after its stdin was closed.
const FAREWELL: Duration = Duration::from_secs(1);

/// The client that speaks `init` and `topology`.
pub struct Control {
    /// It is a client like the others.
    pub client: Endpoint,
    /// How many requests each node was sent. They are numbered for each node from 1, so that
    /// all are sent the same topology, to the byte: its text is there once.
    sent: FxHashMap<usize, u64>,
    /// Requests without a reply, by node and `msg_id`.
    asked: BTreeMap<(usize, u64), PendingRequest>,
    /// In the order of deadlines. Those that no request has any more are stale.
    deadlines: VecDeque<(Time, (usize, u64))>,
    /// The last topology that was sent, and its number.
    topology: Option<(u64, Body)>,
    /// The names of all nodes, a JSON list.
    members: String,
    /// The first node that failed to start, and how.
    failed: Option<(usize, Offence)>,
    /// Nodes that failed to start and have not exited yet. Their stderr arrives with the exit.
    exiting: BTreeSet<usize>,
}

/// A request without a reply.
#[derive(Clone, Copy)]
struct PendingRequest {
    incarnation: u32,
    deadline: Time,
}

impl Control {
    /// A control client that has asked nothing.
    #[must_use]
    pub fn new(directory: &mut Directory) -> Control {
        Control {
            client: directory.add_client(),
            sent: FxHashMap::default(),
            asked: BTreeMap::new(),
            deadlines: VecDeque::new(),
            topology: None,
            members: String::new(),
            failed: None,
            exiting: BTreeSet::new(),
        }
    }

    /// Whether this node, in whichever life, was asked this.
    #[must_use]
    pub fn has_asked(&self, node: usize, msg_id: u64) -> bool {
        let sent = self.sent.get(&node).copied().unwrap_or(0);
        (1..=sent).contains(&msg_id)
    }

    /// When the next request times out.
    pub fn next_deadline(&mut self) -> Option<Time> {
        while let Some((deadline, request)) = self.deadlines.front() {
            if self
                .asked
                .get(request)
                .is_some_and(|asked| asked.deadline == *deadline)
            {
                return Some(*deadline);
            }
            self.deadlines.pop_front();
        }
        None
    }

    fn ask(&mut self, node: usize, incarnation: u32, deadline: Time) -> u64 {
        let sent = self.sent.entry(node).or_default();
        *sent += 1;
        let asked = PendingRequest {
            incarnation,
            deadline,
        };
        self.asked.insert((node, *sent), asked);
        self.deadlines.push_back((deadline, (node, *sent)));
        *sent
    }

    /// Gives a node that has not answered until a later deadline.
    pub fn postpone(&mut self, node: usize, deadline: Time) {
        for (&request, asked) in self.asked.range_mut((node, 0)..=(node, u64::MAX)) {
            asked.deadline = deadline;
            let place = self.deadlines.partition_point(|one| one.0 <= deadline);
            self.deadlines.insert(place, (deadline, request));
        }
    }
}

impl Engine {
    /// The run begins: every node is to be started.
    pub(crate) fn begin(&mut self) {
        let members = serde_json::to_string(&self.config.nodes);
        self.control.members = members.expect("names are text");
        for node in 0..self.config.nodes.len() {
            self.fleet.enqueue(node);
        }
        self.spawn_more();
    }

    /// Starts nodes that wait, as far as there is room.
    pub(crate) fn spawn_more(&mut self) {
        while self.control.failed.is_none()
            && let Some(node) = self.fleet.next_spawn()
        {
            let incarnation = self.fleet.node(node).incarnation;
            let wipe = incarnation > 0 && self.config.options.wipe;
            self.outputs.push_back(Output::Start {
                node,
                incarnation,
                wipe,
            });
        }
    }

    /// What happened to a process.
    pub(crate) fn node_event(&mut self, now: Time, input: Input) {
        match input {
            Input::Started { node, incarnation } if self.fleet.is_current(node, incarnation) => {
                self.started(now, node);
            }
            Input::SpawnFailed {
                node,
                incarnation,
                error,
            } if self.fleet.is_current(node, incarnation) => {
                let name = self.config.nodes[node].clone();
                self.crash(now, node, Offence::SpawnFailed, || {
                    format!("{name} could not be started: {error}; check --bin, its permissions and its first line (#!)")
                });
            }
            Input::Fragment {
                node,
                incarnation,
                start,
                len,
                too_long,
            } if self.fleet.is_current(node, incarnation) => {
                self.fragment(now, node, &start, len, too_long);
            }
            Input::Unfinished {
                node,
                incarnation,
                start,
                len,
            } if self.fleet.is_current(node, incarnation) => {
                let shown = excerpt(&start, 120);
                let story = format!("{len} bytes and no newline after them: `{shown}`");
                let unfinished = &mut self.fleet.node_mut(node).unfinished;
                // It may have grown.
                let since = unfinished.as_ref().map_or(now, |(since, _)| *since);
                *unfinished = Some((since, story));
            }
            Input::Closed { node, incarnation } if self.fleet.is_current(node, incarnation) => {
                let name = &self.config.nodes[node];
                self.conduct.charge(Offence::StdoutClosed, node, now, || {
                    format!("{name} closed its stdout and lives on: it can never answer again; expected stdout to stay open until stdin ends")
                });
            }
            Input::Deaf { node, incarnation }
                if self.fleet.is_current(node, incarnation)
                    && self.fleet.node(node).spoke_at_end.is_none() =>
            {
                let name = &self.config.nodes[node];
                self.conduct.charge(Offence::StdinClosed, node, now, || {
                    format!("{name} closed its stdin and lives on: it can hear nothing any more; expected it to read stdin until it ends")
                });
            }
            Input::Exited {
                node,
                incarnation,
                exit,
                stderr_tail,
            } if self.fleet.node(node).incarnation == incarnation => {
                self.exited(now, node, exit, &stderr_tail);
            }
            _ => {}
        }
        self.settle(now);
    }

    fn started(&mut self, now: Time, node: usize) {
        if self.fleet.node(node).life != NodeStatus::Spawning {
            return;
        }
        self.fleet.set_life(node, NodeStatus::Init);
        if self.fleet.node(node).pauses > 0 {
            self.pause(node);
            self.nemesis.note_paused(node);
        }
        let name = serde_json::to_string(&self.config.nodes[node]).expect("a name is text");
        let members = &self.control.members;
        let init = [
            "{\"type\":\"init\",\"node_id\":",
            &name,
            ",\"node_ids\":",
            members,
            "}",
        ];
        let init = Body::concat(&init);
        self.ask(now, node, |msg_id| {
            init.with_field("msg_id", &msg_id.to_string())
        });
    }

    /// Sends a control request and starts its clock.
    fn ask(&mut self, now: Time, node: usize, body: impl FnOnce(u64) -> Body) {
        let incarnation = self.fleet.node(node).incarnation;
        let deadline = now + self.config.init_timeout;
        let msg_id = self.control.ask(node, incarnation, deadline);
        let (body, claimed) = (body(msg_id), None);
        let dest = Endpoint(node as u32);
        self.send(now, self.control.client, dest, Payload { body, claimed });
    }

    /// A message for the control client.
    pub(crate) fn control_reply(&mut self, now: Time, packet: &Packet<Payload>) {
        let node = packet.src.index();
        let body = &packet.payload.body;
        let header = body.header();
        let reply_to = header.as_ref().ok().and_then(|header| header.in_reply_to());
        let request = (node, reply_to.unwrap_or(0));
        let asked = self.control.asked.get(&request);
        let state = self.fleet.node(node);
        if asked.is_none_or(|asked| asked.incarnation != state.incarnation) {
            let answers = header.as_ref().is_ok_and(|header| header.kind == "init_ok");
            if state.life == NodeStatus::Init && answers && reply_to.is_none() {
                // Nothing else will come.
                self.journal.delivered(now, packet.id);
                self.traffic.delivered(packet.src, packet.dest, 0);
                self.unrelated(now, node, body);
                self.settle(now);
            } else {
                self.unawaited(now, packet);
            }
            return;
        }
        self.journal.delivered(now, packet.id);
        self.traffic.delivered(packet.src, packet.dest, 0);
        let step = state.life;
        self.control.asked.remove(&request);
        let kind = header.map(|header| header.kind).unwrap_or_default();
        match step {
            NodeStatus::Init if kind == "init_ok" => self.initialised(now, node),
            NodeStatus::Topology if kind == "topology_ok" => {
                self.compare(now, packet, &ReplyFields::of(body), None);
                self.up(now, node);
            }
            NodeStatus::Init => self.refused(now, node, Offence::InitRefused, "init", body),
            NodeStatus::Topology => {
                self.refused(now, node, Offence::TopologyRefused, "topology", body)
            }
            _ => {}
        }
        self.settle(now);
    }

    fn initialised(&mut self, now: Time, node: usize) {
        self.fleet.set_life(node, NodeStatus::Topology);
        self.spawn_more();
        match self.config.topology.clone() {
            Some(topology) => {
                let last = self.control.topology.take();
                let mut numbered = None;
                self.ask(now, node, |msg_id| {
                    let same = last.filter(|(number, _)| *number == msg_id);
                    let fresh = || topology.with_field("msg_id", &msg_id.to_string());
                    let body = same.map_or_else(fresh, |(_, body)| body);
                    numbered = Some((msg_id, body.clone()));
                    body
                });
                self.control.topology = numbered;
            }
            None => self.up(now, node),
        }
        self.release_waiting(now, node);
    }

    fn up(&mut self, now: Time, node: usize) {
        self.fleet.set_life(node, NodeStatus::Up);
        self.history.nodes[node].served = now.nanos();
        self.monitors.remove(&node);
        if self.stage != Stage::Starting {
            self.fleet.node_mut(node).touched = Some(now);
            self.nemesis.note_restarted(node);
        }
    }

    fn refused(&mut self, now: Time, node: usize, kind: Offence, request: &str, body: &Body) {
        let name = self.config.nodes[node].clone();
        let shown = excerpt(body.as_bytes(), 120);
        self.crash(now, node, kind, || {
            format!("{name} answered {request} with `{shown}`; expected {{\"type\":\"{request}_ok\",\"in_reply_to\":…}}")
        });
    }

    /// An answer to `init` that does not say so.
    fn unrelated(&mut self, now: Time, node: usize, body: &Body) {
        let name = self.config.nodes[node].clone();
        let shown = excerpt(body.as_bytes(), 120);
        self.crash(now, node, Offence::InitRefused, || {
            format!("{name} answered init, but without a number in `in_reply_to`: `{shown}`; it has to be the `msg_id` of the request")
        });
    }

    /// A node did not answer `init` or `topology` in time.
    pub(crate) fn startup_timeout(&mut self, now: Time) {
        let Some((_, request)) = self.control.deadlines.pop_front() else {
            return;
        };
        let Some(&PendingRequest { incarnation, .. }) = self.control.asked.get(&request) else {
            return;
        };
        let node = request.0;
        let state = self.fleet.node(node);
        if state.incarnation == incarnation && state.paused {
            // A paused node cannot answer; its clock starts anew when it resumes.
            self.control.postpone(node, now + self.config.init_timeout);
            return;
        }
        if state.incarnation == incarnation && self.is_mute(node) {
            // Its answer may be in a buffer that it never flushes.
            self.fleet.node_mut(node).spoke_at_end = Some(false);
            self.control.postpone(node, now + FAREWELL);
            self.outputs.push_back(Output::Close { node });
            return;
        }
        self.control.asked.remove(&request);
        if state.incarnation == incarnation {
            self.unanswered(now, node);
        }
    }

    /// Whether a node has never said anything.
    fn is_mute(&self, node: usize) -> bool {
        let state = self.fleet.node(node);
        let new = state.incarnation == 0 && state.life == NodeStatus::Init;
        let charged = || self.conduct.charges().any(|charge| charge.node == node);
        new && state.spoke_at_end.is_none() && state.unfinished.is_none() && !charged()
    }

    /// A node did not answer `init` or `topology`.
    fn unanswered(&mut self, now: Time, node: usize) {
        let state = self.fleet.node(node);
        let (kind, request) = match state.life {
            NodeStatus::Init => (Offence::InitTimeout, "init"),
            NodeStatus::Topology => (Offence::TopologyTimeout, "topology"),
            _ => return,
        };
        let spoke_at_end = state.spoke_at_end == Some(true);
        let name = self.config.nodes[node].clone();
        let limit = self.config.init_timeout;
        let wrote = self.wrote_unfinished(node);
        // An answer that was none: what was wrong with it comes first.
        let spoils = |charge: &&OffenceRecord| charge.node == node && charge.kind.spoils_answers();
        let spoilt = self.conduct.charges().find(spoils);
        let spoilt = spoilt.map(|charge| charge.story.clone());
        self.crash(now, node, kind, || match spoilt {
            _ if spoke_at_end => format!("{name} did not answer {request} within {limit:?}, but as soon as its stdin was closed: its stdout is buffered; expected it to be flushed after every line"),
            Some(story) => format!("{story}. It did not answer {request} within {limit:?}"),
            None => format!("{name} did not answer {request} within {limit:?}{wrote}; expected {{\"type\":\"{request}_ok\",\"in_reply_to\":…}} and a newline on stdout, flushed (--init-timeout allows more)"),
        });
    }

    /// `; it wrote … and no newline after it`, if that is so: why an answer may be missing.
    pub(crate) fn wrote_unfinished(&self, node: usize) -> String {
        let unfinished = self.fleet.node(node).unfinished.as_ref();
        unfinished.map_or_else(String::new, |(_, line)| format!("; it wrote {line}"))
    }

    /// The run is over: a line that was not finished for long will not be.
    pub(crate) fn charge_unfinished(&mut self, now: Time) {
        for (node, name) in self.config.nodes.iter().enumerate() {
            let unfinished = self.fleet.node_mut(node).unfinished.take();
            if let Some((since, line)) = unfinished.filter(|(since, _)| now - *since >= LONG) {
                self.conduct.charge(Offence::HalfLine, node, since, || {
                    format!("{name} wrote {line}, up to the end of the run; expected a newline after every message, and stdout to be flushed")
                });
            }
        }
    }

    fn fragment(&mut self, now: Time, node: usize, start: &[u8], len: u64, too_long: bool) {
        let name = &self.config.nodes[node];
        let shown = excerpt(start, 120);
        if too_long {
            self.conduct.charge(Offence::LineTooLong, node, now, || {
                format!("{name} wrote a line of {len} bytes, more than a line may have; it was dropped: `{shown}`")
            });
        } else {
            self.conduct.charge(Offence::HalfLine, node, now, || {
                format!("{name} wrote half a line of {len} bytes and no newline before its stdout ended: `{shown}`; expected a newline after every message, and stdout to be flushed")
            });
        }
    }

    /// A process ended.
    fn exited(&mut self, now: Time, node: usize, exit: Exit, stderr_tail: &str) {
        self.drop_waiting(now, node);
        let state = self.fleet.node_mut(node);
        (state.paused, state.stopping) = (false, false);
        state.unfinished = None;
        match self.fleet.node(node).life {
            NodeStatus::Dying => {
                self.fleet.set_life(node, NodeStatus::Down);
                self.maybe_restart(node);
                return;
            }
            // It failed before, and we ended it.
            NodeStatus::Crashed => {
                self.conduct.attach_stderr(node, stderr_tail);
                self.control.exiting.remove(&node);
                return;
            }
            NodeStatus::Init if self.fleet.node(node).spoke_at_end.is_some() => {
                self.unanswered(now, node);
                self.conduct.attach_stderr(node, stderr_tail);
                self.control.exiting.remove(&node);
                return;
            }
            NodeStatus::Waiting | NodeStatus::Down => return,
            NodeStatus::Spawning | NodeStatus::Init | NodeStatus::Topology | NodeStatus::Up => {}
        }
        let name = self.config.nodes[node].clone();
        self.crash(now, node, Offence::Crashed, || {
            format!(
                "{name} {exit} though nobody asked it to; expected it to run until its stdin ends"
            )
        });
        self.conduct.attach_stderr(node, stderr_tail);
    }

    /// Ends the run if a node failed to start and all the evidence has arrived.
    ///
    /// Live nodes start a few milliseconds apart, and so time out a few milliseconds apart. After
    /// a timeout the run waits for the other deadlines, so that it reports every node that hangs.
    pub(crate) fn maybe_abort_startup(&mut self, now: Time) {
        let Some((node, kind)) = self.control.failed else {
            return;
        };
        let timed_out = matches!(kind, Offence::InitTimeout | Offence::TopologyTimeout);
        let is_starting = |node| {
            matches!(
                self.fleet.node(node).life,
                NodeStatus::Spawning | NodeStatus::Init | NodeStatus::Topology
            )
        };
        let waiting = timed_out && (0..self.config.nodes.len()).any(is_starting);
        if !waiting && self.control.exiting.is_empty() {
            self.finish(now, Ended::StartFailed { node });
        }
    }

    /// Ends whatever a node was doing when it went down.
    pub(crate) fn abandon(&mut self, now: Time, node: usize) {
        self.drop_waiting(now, node);
        for slot in 0..self.clients.len() {
            if self.clients.slot(slot).node == node {
                self.abandon_operation(now, slot);
            }
        }
    }

    pub(crate) fn drop_waiting(&mut self, now: Time, node: usize) {
        for packet in self.fleet.take_waiting(node) {
            let why = crate::DropReason::NodeDown;
            self.traffic.dropped(why);
            self.journal.dropped(now, packet.id, why.word());
        }
    }

    /// A node is gone for good, or will be at once. Before time zero that ends the run.
    fn crash(&mut self, now: Time, node: usize, kind: Offence, story: impl FnOnce() -> String) {
        self.conduct.charge(kind, node, now, story);
        self.fleet.set_life(node, NodeStatus::Crashed);
        self.history.nodes[node].judged = false;
        self.abandon(now, node);
        let lives = !matches!(kind, Offence::Crashed | Offence::SpawnFailed);
        if lives {
            let power = false;
            self.outputs.push_back(Output::Kill { node, power });
        }
        match (self.stage, kind) {
            (Stage::Starting, Offence::SpawnFailed) => {
                self.finish(now, Ended::SpawnFailed { node });
            }
            // Its exit brings what it wrote to stderr, which may say why.
            (Stage::Starting, _) if lives => {
                self.control.failed.get_or_insert((node, kind));
                self.control.exiting.insert(node);
            }
            (Stage::Starting, _) => self.finish(now, Ended::StartFailed { node }),
            _ => self.spawn_more(),
        }
    }
}
