//! The exits and failures of processes, and the restarts of nodes that exit by themselves.
//!
//! If a node fails during the first startup, the run ends. If it fails later, it stays down and the
//! run continues with the other nodes. The failure of an adapter or a client program ends the run
//! at any time.
//!
//! A *supervised* node is started again when it exits by itself. With
//! [`restart`](crate::EngineOptions::restart), all nodes are supervised. A *server*, which is a
//! node that does not speak Swelkie's protocol, is also supervised while it joins the cluster,
//! because it may give up if it cannot reach the members. A supervised node may exit on purpose,
//! but must stay up once the faults are over.

use std::collections::BTreeSet;
use std::time::Duration;

use swelkie_checkers::excuses::{self, CircumstanceKind};
use swelkie_network::Endpoint;
use swelkie_protocol::text::counted;
use swelkie_protocol::{Body, Time};

use super::state::{Status, Stdin};
use super::{Breakdown, Fleet, ThreadDeath};
use crate::circumstances;
use crate::context::{Context, Effect};
use crate::io::{Exit, ExitReport, Output, SIGKILL};
use crate::process::{ProcessId, ProcessKind};
use crate::stage::EndReason;
use crate::violations::ViolationKind;

/// The time after which a supervised node is started again.
const RESTART_DELAY: Duration = Duration::from_secs(1);

/// The time for which a node must stay up after an exit to be stable. This is the interval in which
/// systemd counts the starts of a service.
const STABLE_UPTIME: Duration = Duration::from_secs(10);

/// An exit of a node that no fault asked for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeExit {
    /// The node's index.
    pub node: usize,
    /// The time of the exit.
    pub time: Time,
    /// The exit status and the end of stderr.
    pub report: ExitReport,
    /// `true` if the node had not yet sent `init_ok`, or the server was not yet ready.
    pub is_before_init: bool,
    /// The circumstance in which the exit is expected, or `None` if the exit is a crash.
    pub excuse: Option<CircumstanceKind>,
    /// The last message that was delivered to the incarnation that exited, if it got any.
    pub last_message: Option<DeliveredMessage>,
    /// The first death of one of that incarnation's threads, which may be its main thread.
    pub thread_death: Option<ThreadDeath>,
}

/// A message that was delivered to a process. The process may not have read it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeliveredMessage {
    /// The time of the delivery.
    pub time: Time,
    /// The sender.
    pub src: Endpoint,
    /// The message body.
    pub body: Body,
}

/// A failure that ends the run. The run ends only once the processes in `exiting` have exited.
pub(super) struct FatalFailure {
    /// The first process that failed.
    process: ProcessId,
    kind: Option<ViolationKind>,
    description: String,
    /// The processes that have yet to exit. The run waits for them, because the report of each exit
    /// contains the stderr that explains the failure.
    exiting: BTreeSet<ProcessId>,
    /// If an adapter failed during its initialization, the server that it was waiting for.
    unready_server: Option<ProcessId>,
}

impl Fleet {
    /// Handles the exit of the latest incarnation of a process. `last_fault` is the latest time at
    /// which any fault was active.
    pub(crate) fn on_exit(
        &mut self,
        now: Time,
        process: ProcessId,
        report: ExitReport,
        last_fault: Time,
        cx: &mut Context,
    ) {
        let state = &mut self.processes[process];
        state.is_paused = false;
        state.is_stopping = false;
        state.partial_line = None;
        state.stderr_tail.clone_from(&report.stderr_tail);

        let (kind, status, stdin) = (state.kind, state.status, state.stdin);
        if let Some(node) = kind.node() {
            self.nodes[node].ports.open_since = None;
            cx.emit(Effect::DropQueued { node });
        }

        match (status, kind) {
            // There is nothing to do if the process is already down, or if it has failed and the
            // engine has killed it.
            (Status::Waiting | Status::Down | Status::Failed, _) => {}
            (Status::Dying, _) => {
                self.set_status(process, Status::Down);
                self.restart_if_released(process, cx);
            }
            // The engine closed stdin after `init` timed out, so report the timeout instead of a
            // crash.
            _ if stdin != Stdin::Open => self.time_out(now, process, cx),
            (_, ProcessKind::Node(node) | ProcessKind::Server(node)) => {
                self.on_node_exit(now, node, report, last_fault, cx);
            }
            (Status::Up, ProcessKind::Client(slot)) if report.status == Exit::Code(0) => {
                self.set_status(process, Status::Down);
                cx.emit(Effect::ClientDone { slot });
            }
            (_, ProcessKind::Adapter(_) | ProcessKind::Client(_)) => {
                let mut problem = report.status.to_string();
                if status == Status::Init {
                    problem.push_str(" before it replied to init");
                }
                self.fail(now, process, ViolationKind::Crashed, &problem, cx);
            }
        }

        let state = &self.processes[process];
        if state.has_failed()
            && let Some(node) = kind.node()
        {
            cx.violations.attach_stderr(node, &state.stderr_tail);
        }
        if let Some(failure) = &mut self.fatal_failure {
            failure.exiting.remove(&process);
        }
    }

    /// Records an exit of a node that no fault asked for, and decides what becomes of the node.
    fn on_node_exit(
        &mut self,
        now: Time,
        node: usize,
        report: ExitReport,
        last_fault: Time,
        cx: &mut Context,
    ) {
        let (status, has_panicked) = (report.status, report.has_panicked);
        let circumstances = [
            (CircumstanceKind::Corrupted, self.is_damaged(node)),
            (CircumstanceKind::DiskError, self.may_give_up(now, node)),
            (
                CircumstanceKind::Leaving,
                self.membership.may_have_left(node),
            ),
            (CircumstanceKind::Joining, self.is_joining_server(node)),
            (CircumstanceKind::Supervised, self.is_supervised),
        ];
        let mut present = circumstances
            .into_iter()
            .filter_map(|(kind, holds)| holds.then_some(kind));
        let may_exit = present.clone().next().is_some();
        let excuse = present.find(|&kind| excuses::is_expected(report.class(), kind));

        let index = self.exits.len();
        self.exits.push(NodeExit {
            node,
            time: now,
            report,
            is_before_init: matches!(self.process(node).status, Status::Spawning | Status::Init),
            excuse,
            last_message: self.process(node).last_message.clone(),
            thread_death: self.process(node).thread_death.clone(),
        });

        match excuse {
            Some(CircumstanceKind::Corrupted) => {
                self.forget_dying_thread(now, node);
                self.write_off(node, Breakdown::Exited(status), cx);
                self.mark_exited(node, cx);
            }
            Some(CircumstanceKind::DiskError) => self.on_exit_on_disk_error(node, status, cx),
            Some(CircumstanceKind::Leaving) => {
                self.nodes[node].departure = Some(index);
                self.keep_down(node, cx);
                self.mark_exited(node, cx);
            }
            Some(_) => self.supervise(index, last_fault, cx),
            None => {
                let rule = match self.process(node).kind {
                    _ if status.signal() == Some(SIGKILL) => {
                        "; something other than Swelkie killed it, and the usual cause is a lack \
                         of memory"
                    }
                    _ if may_exit && has_panicked => ", after a panic",
                    _ if may_exit => "",
                    ProcessKind::Server(_) if status == Exit::Code(0) => {
                        "; a server must keep running in the foreground"
                    }
                    ProcessKind::Server(_) => "",
                    _ => "; a node must keep running until EOF on stdin",
                };
                self.crash(index, &format!("{status} unexpectedly{rule}"), cx);
            }
        }
    }

    /// Restarts a supervised node after the exit with this `index`. If the node should have become
    /// stable by now, records a crash instead.
    fn supervise(&mut self, index: usize, last_fault: Time, cx: &mut Context) {
        let NodeExit { node, time, .. } = self.exits[index];
        let unstable_since = *self.nodes[node].unstable_since.get_or_insert(time);
        let deadline = if self.is_first_startup {
            unstable_since + self.init_timeout
        } else {
            self.main_phase_end.max(last_fault) + self.restart_patience
        };

        if time < deadline {
            self.forget_dying_thread(time, node);
            self.mark_exited(node, cx);
            self.set_deadline(ProcessId::of_node(node), time + RESTART_DELAY);
            return;
        }

        // The node may be exiting only because it needs a peer that is down for good, so record
        // that as an excuse. A peer that is down because it also kept exiting is no excuse. Both
        // nodes may have the same bug, and the peer was merely declared crashed first.
        let kept_exiting = |peer: usize| {
            self.process(peer).has_failed() && self.nodes[peer].unstable_since.is_some()
        };
        if !self.is_first_startup
            && let Some(peer) = self.lost_members().find(|&peer| !kept_exiting(peer))
        {
            circumstances::note_lost_peer(time..=time, node, peer, cx);
        }
        let count = self.exits.iter().filter(|exit| exit.node == node).count();
        let problem = format!(
            "{}, and was still exiting after {} ({} in this run)",
            self.exits[index].report.status,
            if self.is_first_startup {
                "--init-timeout had passed"
            } else {
                "the time for recovery had passed"
            },
            counted(count as u64, "exit", "exits")
        );
        self.crash(index, &problem, cx);
    }

    /// Starts the timer after which a node counts as stable again. Call this when the node has come
    /// up. It does nothing for a node that is already stable.
    pub(super) fn await_stability(&mut self, now: Time, node: usize) {
        if !self.is_stable(node) {
            self.set_deadline(ProcessId::of_node(node), now + STABLE_UPTIME);
        }
    }

    /// Returns `false` if the node was restarted after it exited by itself, and has not yet stayed
    /// up for [`STABLE_UPTIME`].
    pub(crate) fn is_stable(&self, node: usize) -> bool {
        self.nodes[node].unstable_since.is_none() || !self.is_due_to_work(node)
    }

    /// Returns `true` if the supervisor has restarted a node since `time`, or is about to.
    pub(crate) fn is_restarting_since(&self, time: Time) -> bool {
        (0..self.len()).any(|node| !self.is_stable(node) && self.was_affected_since(node, time))
    }

    /// Records an exit that no fault asked for, but that is not a crash.
    pub(super) fn mark_exited(&mut self, node: usize, cx: &mut Context) {
        self.set_status(ProcessId::of_node(node), Status::Down);
        cx.emit(Effect::AbandonOperations {
            node,
            awaits_replies: true,
        });
        self.spawn_queued(cx);
    }

    /// Fails a node because of the exit with this `index`. `problem` is a verb phrase. It must not
    /// contain the time, because the crashes of different nodes are compared by their descriptions.
    pub(super) fn crash(&mut self, index: usize, problem: &str, cx: &mut Context) {
        self.exits[index].excuse = None;
        let NodeExit { node, time, .. } = self.exits[index];
        let process = ProcessId::of_node(node);
        self.fail(time, process, ViolationKind::Crashed, problem, cx);

        let report = &self.exits[index].report;
        cx.violations.attach_stderr(node, &report.stderr_tail);
        cx.violations.identify_crash(node, report.crash.clone());
    }

    pub(crate) fn on_spawn_failed(
        &mut self,
        now: Time,
        process: ProcessId,
        error: &str,
        cx: &mut Context,
    ) {
        let problem = format!(
            "could not be started: {error}; check the program's path, its permissions and its \
             shebang line"
        );
        self.fail(now, process, ViolationKind::SpawnFailed, &problem, cx);
    }

    /// Kills an adapter or a client program because of a `problem`, which is a verb phrase.
    pub(crate) fn fail_client(
        &mut self,
        now: Time,
        process: ProcessId,
        problem: &str,
        cx: &mut Context,
    ) {
        let description = format!("{} {problem}", cx.directory.process_name(process));
        self.fail_with(now, process, None, description, cx);
    }

    /// Like [`Fleet::fail_with`], with a verb phrase that follows the name of the process.
    pub(super) fn fail(
        &mut self,
        now: Time,
        process: ProcessId,
        kind: ViolationKind,
        problem: &str,
        cx: &mut Context,
    ) {
        let description = format!("{} {problem}", cx.directory.process_name(process));
        self.fail_with(now, process, Some(kind), description, cx);
    }

    /// Marks a process as failed for good, and kills it unless `kind` says that it is not running.
    /// The failure of a node is recorded as a violation of this `kind`. Other processes need no
    /// kind.
    pub(super) fn fail_with(
        &mut self,
        now: Time,
        process: ProcessId,
        kind: Option<ViolationKind>,
        description: String,
        cx: &mut Context,
    ) {
        let state = &self.processes[process];
        if state.has_failed() {
            return;
        }
        let unready_server = match state.kind {
            ProcessKind::Adapter(node) if state.status != Status::Up => Some(node),
            _ => None,
        };
        let node = state.kind.node();

        // A node with damaged files is allowed to fail its startup. Write it off, so that the run
        // continues as it does after a permanent kill.
        if let (Some(node), Some(kind)) = (node, kind)
            && self.is_damaged(node)
            && state.status.is_starting()
            && !matches!(kind, ViolationKind::Crashed | ViolationKind::SpawnFailed)
        {
            cx.violations.record(kind, node, now, || description);
            return self.write_off(node, Breakdown::NotReady, cx);
        }

        self.set_status(process, Status::Failed);
        self.processes[process].owes_reply = false;

        if let (Some(node), Some(kind)) = (node, kind) {
            cx.violations
                .record(kind, node, now, || description.clone());
            cx.emit(Effect::NodeLost { node });
            cx.emit(Effect::DropQueued { node });
            cx.emit(Effect::AbandonOperations {
                node,
                awaits_replies: false,
            });
        }

        let mut exiting = Vec::new();
        if !matches!(
            kind,
            Some(ViolationKind::Crashed | ViolationKind::SpawnFailed)
        ) {
            exiting.push(process);
            cx.output(Output::Kill {
                process,
                power_loss: None,
            });
        }
        if node.is_some() && !self.is_first_startup {
            // The run continues. If the node was starting, the limit on concurrent starts may now
            // allow another process to start.
            return self.spawn_queued(cx);
        }

        // If an adapter failed while it waited for its server, kill the server too. The report of
        // its exit contains its log, which may show why it was not ready.
        if let Some(server) = unready_server
            && self.is_alive(server)
        {
            self.suspend(server, cx);
            exiting.push(ProcessId::of_node(server));
        }
        let failure = self.fatal_failure.get_or_insert_with(|| FatalFailure {
            process,
            kind,
            description,
            exiting: BTreeSet::new(),
            unready_server: unready_server.map(ProcessId::of_node),
        });
        failure.exiting.extend(exiting);
    }

    /// Returns `true` if the run ends because a node has exited during the first startup.
    pub(super) fn has_crash_ended_startup(&self) -> bool {
        self.fatal_failure.as_ref().is_some_and(|failure| {
            let is_node = self.processes[failure.process].kind.node().is_some();
            is_node && failure.kind == Some(ViolationKind::Crashed)
        })
    }

    /// Returns the reason why a failure ends the run, once all the evidence has arrived.
    ///
    /// Live nodes start a few milliseconds apart, and so time out a few milliseconds apart. After
    /// a node's timeout, the run waits for the other deadlines, so that it reports every node that hangs.
    pub(crate) fn end_reason(&self) -> Option<EndReason> {
        let failure = self.fatal_failure.as_ref()?;
        if !failure.exiting.is_empty() {
            return None;
        }

        let state = &self.processes[failure.process];
        let Some(node) = state.kind.node() else {
            let server = failure.unready_server.map(|id| &self.processes[id]);
            return Some(EndReason::ClientFailed {
                description: failure.description.clone(),
                stderr_tail: state.stderr_tail.clone(),
                server_tail: server.map_or(String::new(), |server| server.stderr_tail.clone()),
            });
        };

        // Do not wait for a node that is `Initialized`. It has no deadline, and would wait forever
        // for the failed node.
        let awaits_others = self.processes.iter().any(|other| {
            matches!(other.kind, ProcessKind::Node(_))
                && other.status.is_starting()
                && other.status != Status::Initialized
        });
        match failure.kind {
            Some(ViolationKind::SpawnFailed) => Some(EndReason::SpawnFailed { node }),
            Some(ViolationKind::InitTimeout | ViolationKind::TopologyTimeout) if awaits_others => {
                None
            }
            _ => Some(EndReason::StartFailed { node }),
        }
    }
}
