//! Nodes that are servers, and the adapters that speak the protocol for them.
//!
//! ```text
//!   client ─ request ─► adapter on the host c0 ─ sockets, over client links ─► server on n0
//! ```
//!
//! An adapter starts with the first process of its server, gets one `init`, and outlives every
//! fault. If it fails, it is killed, and its exit ends the run without blaming the server.
//!
//! A server is up once its adapter has answered `init`. A restarted server is up once it listens
//! for the adapter again, and has had as much time as the first startup took.

use std::collections::BTreeSet;
use std::time::Duration;

use swelkie_network::{Endpoint, Role};
use swelkie_protocol::Time;
use swelkie_protocol::text::excerpt;
use swelkie_protocol::units::exact_duration;

use super::state::NodeStatus;
use super::{ControlReply, Fleet, Reception, stdio};
use crate::config::Interface;
use crate::context::Context;
use crate::io::{Exit, Input, Output};
use crate::messaging::Packet;
use crate::stage::EndReason;
use crate::violations::{MAX_QUOTED_MESSAGE, ViolationKind};

/// The time after which a server that exited while it joined is started again.
const REJOIN_DELAY: Duration = Duration::from_secs(1);

/// The interval at which a restarted server is checked.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

const INIT_MSG_ID: u64 = 1;
const TOPOLOGY_MSG_ID: u64 = 2;

/// A stage in the life cycle of an adapter.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) enum AdapterStatus {
    #[default]
    Absent,
    /// Waiting for the reply to `init`.
    Init,
    /// Waiting for the reply to `topology`.
    Topology,
    Ready,
    /// Killed because of this problem, which is a verb phrase.
    Failed(String),
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Timer {
    /// This incarnation of the server may be up.
    Booted {
        incarnation: u32,
        started: Time,
    },
    Rejoin,
    AdapterTimeout,
}

/// The ports through which an adapter found its server to be ready.
#[derive(Default)]
pub(super) struct ClientPorts {
    /// The ports on which the server has listened before it was ready.
    opened: BTreeSet<u16>,
    /// Those of `opened` that the adapter has contacted.
    used: BTreeSet<u16>,
    /// The time since which the current process has listened on one of `used`.
    pub open_since: Option<Time>,
}

/// The timers of all servers and adapters.
#[derive(Default)]
pub(super) struct ServerTimers {
    /// Each timer with its deadline and its node.
    pending: BTreeSet<(Time, usize, Timer)>,
    /// The duration of the first startup.
    pub boot_time: Duration,
}

impl ServerTimers {
    fn set(&mut self, deadline: Time, node: usize, timer: Timer) {
        self.pending.insert((deadline, node, timer));
    }

    pub(super) fn next_deadline(&self) -> Option<Time> {
        self.pending.first().map(|&(deadline, ..)| deadline)
    }
}

impl Fleet {
    pub(crate) fn has_servers(&self) -> bool {
        self.interface != Interface::Stdio
    }

    /// Returns `true` if the node is a server that must not start, because it has not been added.
    pub(super) fn is_withheld(&self, node: usize) -> bool {
        self.has_servers() && !self.membership.has_joined(node)
    }

    /// Returns `true` if a request can be sent to the node. An adapter takes requests while its
    /// server is down, because its client library may wait or fail over.
    pub(crate) fn takes_requests(&self, node: usize) -> bool {
        if self.has_servers() {
            self.nodes[node].adapter == AdapterStatus::Ready
        } else {
            self.is_up(node)
        }
    }

    pub(super) fn on_server_started(&mut self, now: Time, node: usize, cx: &mut Context) {
        let state = &mut self.nodes[node];
        match state.adapter {
            _ if self.interface == Interface::None => self.mark_up(now, node, cx),
            AdapterStatus::Absent => {
                state.adapter = AdapterStatus::Init;
                self.timers
                    .set(now + self.init_timeout, node, Timer::AdapterTimeout);
                cx.output(Output::Start {
                    node: cx.directory.recipient(node),
                    incarnation: 0,
                    wipe: false,
                });
            }
            AdapterStatus::Ready => {
                if state.ports.used.is_empty() {
                    state.ports.open_since = Some(now);
                }
                let booted = now + self.timers.boot_time;
                self.timers.set(
                    booted,
                    node,
                    Timer::Booted {
                        incarnation: state.incarnation,
                        started: now,
                    },
                );
            }
            AdapterStatus::Init | AdapterStatus::Topology | AdapterStatus::Failed(_) => {}
        }
    }

    /// Returns `true` if the node is a server that was added, and has never been ready.
    pub(super) fn is_joining_server(&self, node: usize) -> bool {
        self.has_servers() && !self.membership.is_founder(node) && !self.takes_requests(node)
    }

    /// Restarts a server that has exited while it joined, as a service manager would. Such a server
    /// may give up if it cannot reach the members, or if they have changed again.
    pub(super) fn rejoin_later(&mut self, now: Time, node: usize, exit: Exit, cx: &mut Context) {
        self.failed_joins.push((node, exit));
        self.nodes[node].kills += 1;
        self.mark_exited(node, cx);
        self.timers.set(now + REJOIN_DELAY, node, Timer::Rejoin);
    }

    /// Handles the earliest timer. `last_fault` is the latest time at which any fault was active.
    pub(super) fn on_server_timer(&mut self, now: Time, last_fault: Time, cx: &mut Context) {
        let Some((_, node, timer)) = self.timers.pending.pop_first() else {
            return;
        };
        match timer {
            Timer::Booted {
                incarnation,
                started,
            } => {
                let state = &self.nodes[node];
                if state.incarnation != incarnation || state.status != NodeStatus::Init {
                    return;
                }

                if state.ports.open_since.is_some() {
                    self.mark_up(now, node, cx);
                } else if now < started.max(last_fault) + self.init_timeout {
                    self.timers.set(now + POLL_INTERVAL, node, timer);
                } else {
                    self.on_restart_timeout(now, node, cx);
                }
            }
            Timer::Rejoin => self.release(node, cx),
            Timer::AdapterTimeout => self.on_adapter_timeout(now, node, last_fault, cx),
        }
    }

    fn on_restart_timeout(&mut self, now: Time, node: usize, cx: &mut Context) {
        if self.may_refuse_init(node) {
            self.suspend(node, cx);
        } else if self.lost_members().count() > 0 {
            self.strand(node, cx);
        } else {
            let port = self.nodes[node]
                .ports
                .used
                .first()
                .expect("the server is waited for");
            cx.record_violation(now, node, ViolationKind::InitTimeout, || {
                format!(
                    "restarted, but did not listen on port {port} within {} of the last fault (use \
                     --init-timeout to wait longer)",
                    exact_duration(self.init_timeout)
                )
            });
            self.crash(node, ViolationKind::InitTimeout, cx);
        }
    }

    /// Records that a server listens on a `port` that other hosts can reach.
    pub(crate) fn note_listener(&mut self, now: Time, node: usize, port: u16) {
        let state = &mut self.nodes[node];
        if state.adapter != AdapterStatus::Ready {
            state.ports.opened.insert(port);
        } else if state.ports.used.contains(&port) {
            state.ports.open_since.get_or_insert(now);
        }
    }

    /// Records that an adapter has contacted a `port` of its own server.
    pub(crate) fn note_adapter_contact(&mut self, node: usize, port: u16) {
        let state = &mut self.nodes[node];
        if state.adapter != AdapterStatus::Ready && state.ports.opened.contains(&port) {
            state.ports.used.insert(port);
        }
    }

    /// Returns `true` if one process of the server has been open to its adapter since `time`.
    pub(crate) fn has_served_since(&self, node: usize, time: Time) -> bool {
        self.nodes[node]
            .ports
            .open_since
            .is_some_and(|since| since <= time)
    }

    /// Returns the exits of servers that were restarted while they joined, each with its node.
    pub(crate) fn failed_joins(&self) -> &[(usize, Exit)] {
        &self.failed_joins
    }

    fn on_adapter_timeout(&mut self, now: Time, node: usize, last_fault: Time, cx: &mut Context) {
        let request = match self.nodes[node].adapter {
            AdapterStatus::Init => "init",
            AdapterStatus::Topology => "topology",
            _ => return,
        };

        // The timeout counts only while the server has the chance to become ready.
        let start = if self.is_checked(node) {
            last_fault
        } else {
            now
        };
        if now < start + self.init_timeout {
            self.timers
                .set(start + self.init_timeout, node, Timer::AdapterTimeout);
            return;
        }

        // The exit of the server brings its log, which may show why it was not ready.
        if self.is_alive(node) {
            self.suspend(node, cx);
        }
        let problem = format!(
            "did not reply to {request} within {} (use --init-timeout to wait longer)",
            exact_duration(self.init_timeout)
        );
        self.fail_adapter(node, problem, cx);
    }

    /// Decides what to do with a message for a server, which only its adapter can receive.
    pub(super) fn adapter_reception(&self, packet: &Packet, cx: &Context) -> Reception {
        match self.nodes[packet.dest.index()].adapter {
            AdapterStatus::Init if cx.directory.role(packet.src) == Role::Node => Reception::Drop,
            AdapterStatus::Init | AdapterStatus::Topology | AdapterStatus::Ready => {
                Reception::Deliver
            }
            AdapterStatus::Absent | AdapterStatus::Failed(_) => Reception::Drop,
        }
    }

    /// Handles a message of type `kind` from an adapter to the control client.
    pub(super) fn on_adapter_reply(
        &mut self,
        now: Time,
        packet: &Packet,
        kind: &str,
        cx: &mut Context,
    ) -> ControlReply {
        let node = packet.src.index();
        let is_init = self.nodes[node].adapter == AdapterStatus::Init;
        if !is_init && self.nodes[node].adapter != AdapterStatus::Topology {
            return ControlReply::Late;
        }
        cx.record_client_delivery(now, packet);

        let expected = if is_init { "init_ok" } else { "topology_ok" };
        if kind != expected {
            let reply = excerpt(packet.payload.body.as_bytes(), MAX_QUOTED_MESSAGE);
            self.fail_adapter(node, format!("replied `{reply}`; expected {expected}"), cx);
            return ControlReply::Awaited;
        }

        if is_init {
            self.record_actions(now, packet, cx);
        }
        if is_init && self.control.sends_topology() {
            self.nodes[node].adapter = AdapterStatus::Topology;
            cx.send(
                cx.control,
                packet.src,
                self.control.topology_body(TOPOLOGY_MSG_ID),
            );
        } else {
            self.nodes[node].adapter = AdapterStatus::Ready;
            self.nodes[node].unready_tail.clear();
            if self.nodes[node].status == NodeStatus::Init {
                self.nodes[node].ports.open_since = Some(now);
                self.mark_up(now, node, cx);
            }
        }
        ControlReply::Awaited
    }

    /// Handles an event about the process of the adapter of `node`, other than a line.
    pub(crate) fn on_adapter_event(
        &mut self,
        now: Time,
        node: usize,
        input: Input,
        cx: &mut Context,
    ) {
        match input {
            Input::Started { .. } => {
                let init = self
                    .control
                    .init_body(cx.directory.node_name(node), INIT_MSG_ID);
                cx.send(cx.control, Endpoint(node as u32), init);
            }
            Input::SpawnFailed { error, .. } => {
                self.end_run(
                    node,
                    &format!("could not be started: {error}"),
                    String::new(),
                    cx,
                );
            }
            Input::Exited {
                exit, stderr_tail, ..
            } => match &self.nodes[node].adapter {
                AdapterStatus::Failed(problem) => self.end_run(node, problem, stderr_tail, cx),
                _ => self.end_run(node, &exit.to_string(), stderr_tail, cx),
            },
            Input::SimulatorLimit {
                reason,
                stderr_tail,
                ..
            } => {
                self.end_run(
                    node,
                    &format!("cannot be simulated: {reason}"),
                    stderr_tail,
                    cx,
                );
            }
            Input::Runaway { description, .. } => {
                self.fail_adapter(node, format!("was stopped: {description}"), cx);
            }
            Input::PartialLine { prefix, len, .. } => self.on_partial_line(now, node, &prefix, len),
            Input::DiscardedLine {
                prefix,
                len,
                too_long: true,
                ..
            } => stdio::report_long_line(now, node, &prefix, len, cx),
            // An adapter that closes a pipe leaves its requests unanswered, which is inconclusive.
            _ => {}
        }
    }

    /// Kills an adapter. Its exit brings its stderr, and ends the run.
    fn fail_adapter(&mut self, node: usize, problem: String, cx: &mut Context) {
        self.nodes[node].adapter = AdapterStatus::Failed(problem);
        cx.output(Output::Kill {
            node: cx.directory.recipient(node),
            power_loss: false,
        });
    }

    /// Ends the run because of a `problem` of the adapter of `node`.
    fn end_run(&self, node: usize, problem: &str, stderr_tail: String, cx: &mut Context) {
        let directory = &cx.directory;
        let adapter = directory.name(directory.host_endpoint(directory.recipient(node)));
        let description = format!(
            "{adapter}, the adapter of {}, {problem}",
            directory.node_name(node)
        );
        cx.finish(EndReason::ClientFailed {
            description,
            stderr_tail,
            server_tail: self.nodes[node].unready_tail.clone(),
        });
    }
}
