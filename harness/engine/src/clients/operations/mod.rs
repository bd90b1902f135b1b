//! Invokes the operations of clients, and records them in the history.
//!
//! An operation starts when the workload generates it for an idle client. The client sends the
//! request to its node, and the operation then ends in one of these ways:
//!
//! - The node replies. A normal reply makes the operation `ok`. An error makes it `fail` or `info`,
//!   depending on whether the error rules out that the operation took effect.
//! - No reply arrives before the timeout, or the node goes down first. The operation is `info`,
//!   because it may have taken effect.
//! - The node is already down, so nothing is sent. The operation is `fail`.
//!
//! A read-only operation has no effect in any case, so it is recorded as `fail` instead of `info`.
//!
//! Clients are identified by their *slot*, which is an index that stays the same when a client is
//! replaced, as it is after an `info` operation.

mod replies;

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::NumBuffer;
use std::time::Duration;

use swelkie_checkers::excuses::CircumstanceKind;
use swelkie_checkers::{
    Cause, CauseKind, History, NodeRecord, Operation, Outcome, Phase, Value, canonical, liveness,
};
use swelkie_faults::ScheduledOperation;
use swelkie_network::Endpoint;
use swelkie_protocol::{Body, ErrorCode, Rng, Time};
use swelkie_workloads::progress::{ProbeKind, is_success};
use swelkie_workloads::{GeneratorContext, Invocation, Workload};

use super::programs::answer;
use super::progress::answers::{Answers, TimedOutRequest, Timeouts};
use super::progress::responsiveness::PeerMonitors;
use super::slots::{PendingOperation, Slots};
use crate::circumstances;
use crate::cluster::Cluster;
use crate::config::Config;
use crate::context::Context;
use crate::journal::{EventType, OperationEvent};

pub(crate) use replies::ReplyOutcome;

/// The workload, its clients, and the history of their operations.
pub(crate) struct Operations {
    workload: Box<dyn Workload>,
    rng: Rng,
    slots: Slots,
    history: History,
    /// `true` if each slot is a client program, which receives the results of its operations.
    has_programs: bool,
    /// The indices of the nodes that receive operations.
    frontends: Vec<usize>,
    /// The nodes that refused their latest request, or `None` unless clients are *sticky*, which
    /// means that they avoid such nodes.
    refusing: Option<BTreeSet<usize>>,
    /// The timeout of a request.
    timeout: Duration,
    /// Number of operations that completed as `ok`, `fail` and `info`.
    completed: [u64; 3],
    timeouts: Timeouts,
    peers: PeerMonitors,
    /// `true` once `freeze_liveness` has been called. Later replies do not change which nodes count
    /// as responsive.
    is_liveness_frozen: bool,
    /// The nodes that have replied to any request, even late, since `freeze_liveness` was called.
    revived: BTreeSet<usize>,
}

impl Operations {
    /// Creates the clients of a run, which takes over the workload of `config`.
    pub(crate) fn new(config: Config, cluster: &Cluster, cx: &mut Context) -> Operations {
        let nodes = config
            .nodes
            .iter()
            .enumerate()
            .map(|(node, config)| NodeRecord {
                name: config.name.to_string(),
                checked: cluster.fleet.is_checked(node),
                last_served: 0,
            });
        Operations {
            rng: config.seed.fork("workload"),
            slots: Slots::new(
                config.concurrency,
                cluster.fleet.frontends(),
                &mut cx.directory,
            ),
            history: History {
                nodes: nodes.collect(),
                ..History::default()
            },
            has_programs: config.client_programs,
            frontends: cluster.fleet.frontends().to_vec(),
            refusing: config.options.sticky_clients.then(BTreeSet::new),
            timeout: config.rpc_timeout,
            completed: [0; 3],
            timeouts: Timeouts::default(),
            peers: PeerMonitors::default(),
            is_liveness_frozen: false,
            revived: BTreeSet::new(),
            workload: config.workload,
        }
    }

    pub(crate) fn workload(&self) -> &dyn Workload {
        &*self.workload
    }

    pub(crate) fn history(&self) -> &History {
        &self.history
    }

    pub(super) fn answers(&self) -> Answers<'_> {
        Answers {
            history: &self.history,
            timeouts: &self.timeouts,
            workload: &*self.workload,
        }
    }

    pub(crate) fn slots(&self) -> &Slots {
        &self.slots
    }

    /// Returns the free slots whose nodes did not refuse their latest request. The list is empty
    /// unless clients are sticky.
    pub(crate) fn preferred_slots(&self) -> Vec<usize> {
        let Some(refusing) = &self.refusing else {
            return Vec::new();
        };
        let free = self.slots.free().iter().copied();
        free.filter(|&slot| !refusing.contains(&self.slots.get(slot).node))
            .collect()
    }

    /// Returns the monitors that must see the messages between nodes.
    pub(crate) fn peers(&mut self) -> &mut PeerMonitors {
        &mut self.peers
    }

    /// Returns the number of operations that completed as `ok`, `fail` and `info`.
    pub(crate) fn completed(&self) -> [u64; 3] {
        self.completed
    }

    pub(crate) fn into_parts(
        self,
    ) -> (Box<dyn Workload>, History, BTreeMap<usize, TimedOutRequest>) {
        (self.workload, self.history, self.timeouts.requests)
    }

    /// Adds one client for each node. The generator does not use these clients. Returns their
    /// slots, by node.
    pub(super) fn add_clients(&mut self, cx: &mut Context) -> Vec<usize> {
        self.slots.add_one_per_node(&mut cx.directory)
    }

    /// Returns the timeout of a request.
    pub(super) fn timeout(&self) -> Duration {
        self.timeout
    }

    /// Marks a final read as superseded by a later one.
    pub(super) fn supersede(&mut self, op: usize) {
        self.history.operations[op].phase = Phase::Recovery;
    }

    /// Lets the workload choose what the next round of final reads asks for.
    pub(super) fn repeat_final_reads(&mut self) {
        self.workload.repeat_final_reads();
    }

    /// Moves an idle client of the generator to its node in the current membership.
    pub(crate) fn follow_membership(&mut self, slot: usize, cluster: &Cluster, cx: &mut Context) {
        let node = cluster.fleet.node_of_client(slot);
        self.slots.move_to(slot, node, &mut cx.directory);
    }

    /// Asks the workload for the next operation of `slot`.
    pub(crate) fn generate(&mut self, slot: usize) -> Option<Invocation> {
        self.with_generator(slot, |workload, generator| workload.generate(generator))
    }

    /// Converts an operation that the schedule lists into an invocation. Returns `None` if the
    /// workload rejects it.
    pub(crate) fn adopt(
        &mut self,
        slot: usize,
        operation: &ScheduledOperation,
    ) -> Option<Invocation> {
        let value = canonical(operation.json()).ok()?;
        self.with_generator(slot, |workload, generator| {
            workload.adopt(&operation.f, &value, generator).ok()
        })
    }

    /// Makes the idle client in `slot` invoke a [probe](super::progress) of this `kind`. Returns
    /// the operation's index in the history.
    pub(super) fn invoke_probe(
        &mut self,
        now: Time,
        slot: usize,
        kind: ProbeKind,
        key: ProbedKey,
        cluster: &Cluster,
        cx: &mut Context,
    ) -> usize {
        if kind == ProbeKind::FollowUp {
            self.slots.retire(slot, &mut cx.directory);
        }
        let invocation = self.with_generator(slot, |workload, generator| match key {
            ProbedKey::Usual => workload.probe(kind, generator),
            ProbedKey::Other => workload.probe_other_key(kind, generator),
        });
        self.invoke(now, slot, invocation, Phase::Progress, cluster, cx)
    }

    fn with_generator<T>(
        &mut self,
        slot: usize,
        generate: impl FnOnce(&mut dyn Workload, &mut GeneratorContext) -> T,
    ) -> T {
        let state = self.slots.get(slot);
        let mut generator = GeneratorContext {
            process: state.process,
            slot,
            node: state.node,
            frontends: &self.frontends,
            slots: self.slots.concurrency(),
            values: &mut self.history.values,
            rng: &mut self.rng,
        };
        generate(&mut *self.workload, &mut generator)
    }

    /// Invokes an operation of the workload, and returns its index in the history.
    pub(crate) fn invoke(
        &mut self,
        now: Time,
        slot: usize,
        invocation: Invocation,
        phase: Phase,
        cluster: &Cluster,
        cx: &mut Context,
    ) -> usize {
        let request = self.workload.request(&invocation, &self.history.values);
        let resets_client = self.workload.resets_client(invocation.f);
        let op = self.begin(now, slot, invocation, phase, cluster, cx);

        // Without a request, the operation is local to the client.
        let Some(request) = request else {
            self.succeed(now, slot, Value::Nothing, None, cx);
            if resets_client {
                self.slots.retire(slot, &mut cx.directory);
            }
            return op;
        };

        if !self.fail_if_down(now, slot, cluster, cx) {
            self.send_request(slot, &request, cx);
        }
        op
    }

    /// Invokes the request that the client program of `slot` has written.
    pub(super) fn invoke_request(
        &mut self,
        now: Time,
        slot: usize,
        request: ProgramRequest,
        phase: Phase,
        cluster: &Cluster,
        cx: &mut Context,
    ) {
        let invocation = Invocation {
            f: request.f,
            input: Value::Json(request.body.text().into()),
        };
        self.slots.assign(slot, request.node, request.msg_id);
        self.begin(now, slot, invocation, phase, cluster, cx);

        if !self.fail_if_down(now, slot, cluster, cx) {
            self.send(slot, request.body, cx);
        }
    }

    /// Records an invocation and starts its timeout. Returns its index in the history.
    fn begin(
        &mut self,
        now: Time,
        slot: usize,
        invocation: Invocation,
        phase: Phase,
        cluster: &Cluster,
        cx: &mut Context,
    ) -> usize {
        let state = self.slots.get(slot);
        let op = self.history.operations.len();
        self.history.operations.push(Operation {
            process: state.process,
            client: cx.directory.client_index(state.client) as u32,
            node: state.node,
            incarnation: cluster.fleet.incarnation(state.node),
            phase,
            f: invocation.f,
            input: invocation.input.clone(),
            invoked: now.nanos(),
            prior_completions: self.history.completions.len(),
            completed: None,
            outcome: Outcome::Pending,
            output: Value::Nothing,
            cause: None,
        });

        let pending = PendingOperation::new(op, invocation);
        self.journal(now, slot, &pending, None, cx);
        self.slots
            .start_operation(slot, pending, now + self.timeout);
        op
    }

    /// Fails the slot's operation if its node is down or not a member. Returns `true` if it did.
    fn fail_if_down(
        &mut self,
        now: Time,
        slot: usize,
        cluster: &Cluster,
        cx: &mut Context,
    ) -> bool {
        let node = self.slots.get(slot).node;
        let state = if !cluster.fleet.membership().contains(node) {
            "not a member"
        } else if !cluster.fleet.takes_requests(node) {
            "down"
        } else {
            return false;
        };

        let name = cx.directory.node_name(node);
        let failure = Failure {
            outcome: Outcome::Fail,
            kind: CauseKind::NodeDown,
            text: format!("{name} is {state}; nothing was sent"),
        };
        self.fail(now, slot, failure, cluster, cx);
        true
    }

    /// Sends a request from the client of `slot` to its node.
    fn send_request(&mut self, slot: usize, request: &Body, cx: &mut Context) {
        let msg_id = self.slots.next_msg_id(slot);
        let body = request.with_field("msg_id", msg_id.format_into(&mut NumBuffer::new()));
        self.send(slot, body, cx);
    }

    /// Sends a request that has its `msg_id`, and keeps it in case it times out.
    fn send(&mut self, slot: usize, body: Body, cx: &mut Context) {
        self.slots.expect_pending(slot).request = Some(body.clone());

        let state = self.slots.get(slot);
        cx.send(state.client, state.node_endpoint(), body);
    }

    /// Records that the network has lost a request or a reply of `client`.
    pub(crate) fn on_message_lost(&mut self, client: Endpoint, cx: &Context) {
        if let Some(slot) = self.slots.find(client, &cx.directory)
            && let Some(pending) = self.slots.pending_mut(slot)
        {
            pending.is_undelivered = true;
        }
    }

    /// Returns the earliest deadline of an operation in flight.
    pub(crate) fn next_timeout(&mut self) -> Option<Time> {
        self.slots.next_timeout()
    }

    /// Completes the operation whose deadline is [`Operations::next_timeout`].
    pub(crate) fn on_timeout(&mut self, now: Time, cluster: &Cluster, cx: &mut Context) {
        let slot = self.slots.pop_timeout();
        let state = self.slots.get(slot);
        let node = state.node;
        let is_in_network = cluster.has_message_between([state.client, state.node_endpoint()]);

        if let Some(pending) = &state.pending
            && let Some(body) = &pending.request
        {
            let invoked = Time(self.history.operations[pending.op].invoked);
            let request = TimedOutRequest {
                operation: pending.op,
                client: state.client,
                body: body.clone(),
                sent: pending
                    .result
                    .as_ref()
                    .map_or(invoked, |result| result.time),
                timed_out: now,
                is_undelivered: pending.is_undelivered || is_in_network,
                late_reply: None,
            };
            self.timeouts.on_timeout(request, state.last_msg_id);
        }

        // Start to watch the node's traffic, because a node that ignores its clients may still be
        // responding to its peers.
        self.peers.watch(node);

        // If the request or its reply is still in the network, the node is not to blame.
        if let Some(pending) = self.slots.pending_mut(slot) {
            pending.is_undelivered |= is_in_network;
        }

        let speaker = cx.directory.speaker(Endpoint(node as u32));
        let speaker = speaker.expect("a request was sent to the node");
        let failure = Failure {
            outcome: Outcome::Info,
            kind: CauseKind::Timeout,
            text: format!(
                "no reply from {} within {:?}{}",
                cx.directory.process_name(speaker),
                self.timeout,
                cluster.fleet.partial_line_note(speaker)
            ),
        };
        self.fail(now, slot, failure, cluster, cx);
    }

    /// Completes the operations of a node that went down. If `awaits_replies` is set, an operation
    /// whose reply is in flight stays pending.
    pub(crate) fn abandon(
        &mut self,
        now: Time,
        node: usize,
        awaits_replies: bool,
        cluster: &Cluster,
        cx: &mut Context,
    ) {
        // Leave the operations pending if the node has an adapter. An adapter is a separate process
        // that passes requests on to the node's server. It outlives the server, and still replies
        // with whatever its client library reports.
        if cluster.fleet.has_adapter(node) {
            return;
        }

        // A message that is in flight to a client counts as the reply to its operation.
        let answered: BTreeSet<Endpoint> = if awaits_replies {
            cluster.network.queued().map(|packet| packet.dest).collect()
        } else {
            BTreeSet::new()
        };

        for slot in 0..self.slots.len() {
            let state = self.slots.get(slot);
            if state.node != node || state.pending.is_none() || answered.contains(&state.client) {
                continue;
            }

            let name = cx.directory.node_name(node);
            let failure = Failure {
                outcome: Outcome::Info,
                kind: CauseKind::NodeDown,
                text: format!("{name} went down before it replied"),
            };
            self.fail(now, slot, failure, cluster, cx);
        }
    }

    /// Completes the slot's operation as `ok`. The journal records `json`, or else the input.
    fn succeed(
        &mut self,
        now: Time,
        slot: usize,
        output: Value,
        json: Option<&str>,
        cx: &mut Context,
    ) {
        let Some(pending) = self.slots.take_operation(slot) else {
            return;
        };
        self.history.operations[pending.op].output = output;
        self.complete(now, pending.op, Outcome::Ok);
        self.journal(now, slot, &pending, json, cx);

        if self.has_programs {
            self.answer_program(slot, pending, cx);
        }
    }

    /// Completes the slot's pending operation, if any, after a request that did not succeed.
    ///
    /// If that request was only a follow-up, which some operations send after their main request,
    /// the operation is still `ok`, with the result of its main request.
    fn fail(
        &mut self,
        now: Time,
        slot: usize,
        failure: Failure,
        cluster: &Cluster,
        cx: &mut Context,
    ) {
        let Some(pending) = self.slots.pending_mut(slot) else {
            return;
        };
        let operation = &mut self.history.operations[pending.op];
        operation.cause = Some(Box::new(Cause {
            kind: failure.kind,
            text: failure.text,
            affected: pending.is_undelivered
                || cluster.was_disturbed_since(operation.node, Time(operation.invoked)),
        }));

        // If `pending.result` is set, the main request has succeeded and only the follow-up has
        // failed, so the operation is still `ok`.
        if let Some(main_result) = pending.result.take() {
            self.succeed(now, slot, main_result.value, Some(&main_result.json), cx);
            return;
        }

        // A read-only operation has no effect, so it is never indeterminate.
        let outcome = if self.workload.is_read_only(&pending.invocation) {
            Outcome::Fail
        } else {
            failure.outcome
        };
        self.complete_unsuccessful(now, slot, outcome, cx);
    }

    /// Completes the slot's operation as `fail` or `info`, and readies the slot for the next one.
    fn complete_unsuccessful(
        &mut self,
        now: Time,
        slot: usize,
        outcome: Outcome,
        cx: &mut Context,
    ) {
        let Some(pending) = self.slots.take_operation(slot) else {
            return;
        };
        self.complete(now, pending.op, outcome);
        self.journal(now, slot, &pending, None, cx);

        // As in Jepsen, a process never continues after an indeterminate operation.
        if self.has_programs {
            if outcome == Outcome::Info {
                self.slots.replace_process(slot);
            }
            self.answer_program(slot, pending, cx);
        } else if outcome == Outcome::Info {
            self.slots.retire(slot, &mut cx.directory);
        }
    }

    /// Records a completion in the history, and lets the workload see it.
    fn complete(&mut self, now: Time, op: usize, outcome: Outcome) {
        let operation = &mut self.history.operations[op];
        operation.outcome = outcome;
        operation.completed = Some(now.nanos());
        self.workload.completed(operation);
        self.history.completions.push(op);

        if let Some(refusing) = &mut self.refusing {
            let conflict = CauseKind::from(ErrorCode::TxnConflict.name());
            let is_conflict = operation.cause_kind() == Some(&conflict);
            if is_conflict || is_success(operation, &*self.workload) {
                refusing.remove(&operation.node);
            } else {
                refusing.insert(operation.node);
            }
        }

        let [ok, fail, info] = &mut self.completed;
        match outcome {
            Outcome::Ok => *ok += 1,
            Outcome::Fail => *fail += 1,
            Outcome::Info | Outcome::Pending => *info += 1,
        }
    }

    fn answer_program(&mut self, slot: usize, pending: PendingOperation, cx: &mut Context) {
        let operation = &mut self.history.operations[pending.op];
        // Drop the request, which may be large. The journal has already recorded it, and nothing
        // else needs it.
        operation.input = Value::Nothing;
        answer::send_result(self.slots.get(slot), operation, pending.reply, cx);
    }

    /// Appends the operation's current state to the journal: its invocation while it is pending,
    /// and otherwise its completion. The line's value is `result`, or else the input.
    fn journal(
        &self,
        now: Time,
        slot: usize,
        pending: &PendingOperation,
        result: Option<&str>,
        cx: &mut Context,
    ) {
        let operation = &self.history.operations[pending.op];
        let value = match result {
            Some(json) => Cow::Borrowed(json),
            None => pending.invocation.json(&self.history.values),
        };
        // Record a client program's reply only if the operation did not succeed. After a success,
        // `value` already contains the reply.
        let reply = match &pending.reply {
            Some(reply) if operation.outcome != Outcome::Ok => Some(reply.payload.body.text()),
            _ => None,
        };
        let cause = operation.cause.as_deref();
        let kind = match operation.outcome {
            Outcome::Pending => EventType::Invoke,
            Outcome::Ok => EventType::Ok,
            Outcome::Fail => EventType::Fail,
            Outcome::Info => EventType::Info,
        };
        let client = cx.directory.name(self.slots.get(slot).client);

        cx.journal.record_operation(OperationEvent {
            time: now.nanos(),
            process: operation.process,
            kind,
            f: operation.f.into(),
            value: &value,
            op: pending.op,
            node: cx.directory.node_name(operation.node).as_str().into(),
            incarnation: (kind == EventType::Invoke).then_some(operation.incarnation),
            client: client.as_str().into(),
            error: cause.map(|cause| (cause.kind.as_str().into(), cause.text.as_str().into())),
            reply,
            recovery: operation.phase == Phase::Final,
            progress: operation.phase == Phase::Progress,
            value_omitted: false,
        });
    }

    /// Records that a node has finished its initialization, and so owes no replies.
    pub(crate) fn on_node_up(&mut self, now: Time, node: usize) {
        self.history.nodes[node].last_served = now.nanos();
        self.peers.forget(node);
    }

    /// Includes a node in the checks of the final state, or excludes it.
    pub(crate) fn set_checked(&mut self, node: usize, is_checked: bool) {
        self.history.nodes[node].checked = is_checked;
    }

    /// Returns the nodes that have hung: they have ignored enough requests to be `unresponsive`, have
    /// sent nothing since the first of those, and have no excuse.
    pub(super) fn hung_nodes(&self, now: Time, cluster: &Cluster, cx: &Context) -> Vec<usize> {
        let quiet_since = |node| self.peers.quiet_since(node).nanos();
        let mut nodes = liveness::unresponsive_since(&self.history, quiet_since);
        nodes.retain(|&node| {
            let silence = self.history.nodes[node].last_served..=now.nanos();
            // A node is also excused if it has an adapter or damaged files. Ask the fleet about
            // these two excuses, because `cx.circumstances` may not have them until the run ends.
            let is_excused = cluster.fleet.has_adapter(node)
                || cluster.fleet.is_damaged(node)
                || cx.circumstances.excuses_silence(node, silence);
            !is_excused && !self.revived.contains(&node)
        });
        nodes
    }

    /// Returns the nodes that are `unresponsive`, except for those that still respond to their
    /// peers. Such a node may be a follower that leaves clients to the leader.
    pub(super) fn unresponsive_nodes(
        &self,
        now: Time,
        recovery_timeout: Duration,
        cluster: &Cluster,
        cx: &Context,
    ) -> Vec<usize> {
        let silent = self
            .peers
            .silent_nodes(now, self.peer_timeout(recovery_timeout));
        let mut nodes = liveness::unresponsive_nodes(&self.history);
        nodes.retain(|&node| {
            let responds_to_peers = silent.contains(&(node, true))
                || cx
                    .circumstances
                    .has(CircumstanceKind::RespondsToPeers, node);
            // Keep a node that has an adapter in any case. Its silence is excused separately,
            // because the adapter may have hung instead of the server.
            !responds_to_peers || cluster.fleet.has_adapter(node)
        });
        nodes
    }

    /// Returns how long a node must ignore its peers before it counts as not responding to them.
    fn peer_timeout(&self, recovery_timeout: Duration) -> Duration {
        (recovery_timeout / 2).max(self.timeout)
    }

    /// Records that `node` has ignored the progress phase, although it had no reason to.
    pub(super) fn mark_absent(&mut self, node: usize) {
        // Do not mark a node that has replied since `freeze_liveness`. The history does not record
        // those replies in `last_served`, so the checker would wrongly call the node silent.
        if !self.revived.contains(&node) {
            self.history.absentees.insert(node);
        }
    }

    /// Records that `endpoint`, if it is a node, replied to a request that was invoked at `invoked`.
    fn mark_served(&mut self, endpoint: Endpoint, invoked: u64) {
        if self.is_liveness_frozen {
            self.revived.insert(endpoint.index());
        } else if let Some(record) = self.history.nodes.get_mut(endpoint.index()) {
            record.last_served = record.last_served.max(invoked);
            self.peers.forget(endpoint.index());
        }
    }

    /// Freezes the record of which nodes are responsive, so that later replies do not change it.
    /// Also records the circumstances of the nodes that ignore their clients.
    ///
    /// If this is called again, it records circumstances only for the nodes that have also ignored
    /// the progress phase.
    pub(crate) fn freeze_liveness(
        &mut self,
        now: Time,
        recovery_timeout: Duration,
        cluster: &Cluster,
        cx: &mut Context,
    ) {
        let is_first_call = !std::mem::replace(&mut self.is_liveness_frozen, true);

        let fleet = &cluster.fleet;
        let timeout = self.peer_timeout(recovery_timeout);
        for (node, responds_to_peers) in self.peers.silent_nodes(now, timeout) {
            let since = Time(self.history.nodes[node].last_served);
            let is_judged_now = is_first_call || self.history.absentees.contains(&node);
            if is_judged_now && fleet.is_checked(node) {
                circumstances::survey_silent_node(since..=now, node, responds_to_peers, fleet, cx);
            }
        }
    }
}

/// The choice of key for an attempt at a probe.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ProbedKey {
    Usual,
    /// See [`Workload::probe_other_key`].
    Other,
}

/// A request that a client program has written.
pub(super) struct ProgramRequest {
    /// The index of the recipient.
    pub node: usize,
    /// The request's type, which is the name of the operation.
    pub f: &'static str,
    pub msg_id: u64,
    pub body: Body,
}

/// The way in which a request did not succeed.
struct Failure {
    /// [`Outcome::Fail`] if the request definitely had no effect, and otherwise [`Outcome::Info`].
    outcome: Outcome,
    kind: CauseKind,
    text: String,
}
