//! Executes `operator` faults, which send administrative requests such as `add-node`, and records
//! their outcomes.
//!
//! An *activation*, which is one start of a fault, lasts until its request is answered or times
//! out. That holds even at the *final heal*, which ends the other faults. Each message comes from a
//! new client and bypasses the network, as if the operator had logged in.
//!
//! The actions that the nodes support and the members of the cluster are known only during the run.
//! If the schedule does not specify the request, it is therefore chosen here at random. The random
//! stream depends only on the seed and the name of the activation.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use rand::seq::{IndexedRandom as _, SliceRandom as _};
use swelkie_faults::{Action, Change, Fault, FaultEdge, Request};
use swelkie_network::Endpoint;
use swelkie_protocol::text::{excerpt, short};
use swelkie_protocol::units::exact_duration;
use swelkie_protocol::{Body, ErrorCode, Rng, Time};

use super::{Answer, FaultNote, Nemesis, Step};
use crate::config::Config;
use crate::context::Context;
use crate::lifecycle::Fleet;
use crate::messaging::{DropReason, Packet, UndeliveredReason};
use crate::violations::MAX_QUOTED_MESSAGE;

/// The shortest timeout. Actions such as a change of membership take longer than operations.
const MIN_TIMEOUT: Duration = Duration::from_secs(5);
/// The pause between two attempts at a change after the final heal.
const RETRY_PAUSE: Duration = Duration::from_millis(500);

/// The state of the administrative requests of a run.
pub(crate) struct Operator {
    timeout: Duration,
    /// The time for which a change is retried after the final heal.
    patience: Duration,
    /// The unfinished requests, by the index of their activation.
    calls: BTreeMap<usize, Call>,
    /// The activation for which each client was created.
    clients: BTreeMap<Endpoint, usize>,
    /// The latest activation that asked for a change of each node.
    latest_changes: BTreeMap<usize, usize>,
    has_retried: bool,
}

/// The progress of one activation's request.
struct Call {
    request: Request,
    /// `true` if the schedule has chosen the recipients.
    has_targets: bool,
    /// The change of membership and its subject.
    change: Option<(Change, usize)>,
    /// The node for whose answer each client waits.
    awaited: BTreeMap<Endpoint, usize>,
    /// The nodes to ask after a refusal, from last to first.
    alternatives: Vec<usize>,
    /// The strongest answer so far: accepted outranks unknown, which outranks refused.
    answer: Answer,
    /// `true` while every answer has been that the action is not supported.
    is_unsupported: bool,
    /// The time until which anything but a success leads to another attempt.
    retry_until: Time,
    /// The end of the wait for `awaited`, or of the pause before a retry.
    deadline: Time,
}

impl Operator {
    pub(crate) fn new(config: &Config) -> Operator {
        Operator {
            timeout: config.rpc_timeout.max(MIN_TIMEOUT),
            patience: config.init_timeout.saturating_add(config.recovery.timeout),
            calls: BTreeMap::new(),
            clients: BTreeMap::new(),
            latest_changes: BTreeMap::new(),
            has_retried: false,
        }
    }
}

impl Nemesis {
    /// Returns `true` if `endpoint` is one of the operator's clients.
    pub(crate) fn is_operator(&self, endpoint: Endpoint) -> bool {
        self.operator.clients.contains_key(&endpoint)
    }

    /// Makes the choices that the schedule has left open in the `operator` activation `index`.
    ///
    /// # Errors
    /// Returns the reason why the activation cannot start.
    pub(super) fn choose_request(
        &self,
        index: usize,
        fleet: &Fleet,
    ) -> Result<Option<Request>, String> {
        let activation = &self.activations[index];
        let Action::Operator { nodes, request } = &activation.action else {
            return Ok(None);
        };
        let recipients = recipients(nodes, fleet);
        if recipients.is_empty() {
            return Err("none of its targets was a member that could take a request".to_owned());
        }

        let mut rng = self.operator_rng(index, "request");
        let membership = fleet.membership();
        let request = match request {
            Some(request) => request,
            None => draw_action(&recipients, fleet, &mut rng)?,
        };

        match (request.change(), self.subject_of(request)) {
            (None, _) => Ok(Some(request.clone())),
            (Some(change), Some(node)) => match membership.obstacle(change, node) {
                Some(obstacle) => Err(format!("{} {obstacle}", self.cluster.nodes[node])),
                None => Ok(Some(request.clone())),
            },
            (Some(change), None) => match membership.candidates(change).choose(&mut rng) {
                Some(&node) => Ok(Some(
                    request.with_subject(self.cluster.nodes[node].as_str()),
                )),
                None => Err(no_candidate(change).to_owned()),
            },
        }
    }

    fn operator_rng(&self, index: usize, purpose: &str) -> Rng {
        let name = &self.activations[index].record.name;
        self.seed.child("operator").child(name).fork(purpose)
    }

    fn subject_of(&self, request: &Request) -> Option<usize> {
        let subject = request.subject()?;
        self.cluster
            .nodes
            .iter()
            .position(|node| node.as_str() == subject)
    }

    /// Sends the request of an activation, all of whose choices have been made.
    pub(super) fn start_call(
        &mut self,
        now: Time,
        index: usize,
        fleet: &mut Fleet,
        cx: &mut Context,
    ) {
        let Action::Operator {
            nodes,
            request: Some(request),
        } = self.activations[index].action.clone()
        else {
            unreachable!("the request has been chosen");
        };

        let mut asked = recipients(&nodes, fleet);
        let mut alternatives = Vec::new();
        if nodes.is_empty() {
            asked.shuffle(&mut self.operator_rng(index, "order"));
            // Ask the nodes that are up first. An adapter takes a request even if its server is
            // down, but the outcome would then be unknown.
            asked.sort_by_key(|&node| !fleet.is_up(node));
            alternatives.extend(asked.drain(1..).rev());
        }

        let change = request.change().zip(self.subject_of(&request));
        if let Some((change, node)) = change {
            fleet.begin_change(change, node, cx);
            self.operator.latest_changes.insert(node, index);
        }

        let is_retry = self.operator.has_retried;
        let call = Call {
            request,
            has_targets: !nodes.is_empty(),
            change,
            awaited: BTreeMap::new(),
            alternatives,
            answer: Answer::Refused,
            is_unsupported: true,
            retry_until: if is_retry {
                now + self.operator.patience
            } else {
                now
            },
            deadline: now,
        };
        self.operator.calls.insert(index, call);
        for node in asked {
            self.ask(now, index, node, cx);
        }
    }

    fn call_mut(&mut self, index: usize) -> &mut Call {
        self.operator
            .calls
            .get_mut(&index)
            .expect("the call is unfinished")
    }

    fn ask(&mut self, now: Time, index: usize, node: usize, cx: &mut Context) {
        let client = cx.directory.add_client();
        self.operator.clients.insert(client, index);

        let call = self.call_mut(index);
        call.awaited.insert(client, node);
        let body = Body::encode(&call.request).with_field("msg_id", "1");
        cx.send(client, Endpoint(node as u32), body);
        self.wait_until(index, now + self.operator.timeout);
    }

    fn wait_until(&mut self, index: usize, deadline: Time) {
        let previous = std::mem::replace(&mut self.call_mut(index).deadline, deadline);
        self.steps.remove(&(previous, Step::Call(index)));
        self.steps.insert((deadline, Step::Call(index)));
    }

    /// Handles a message to one of the operator's clients.
    pub(crate) fn on_operator_reply(
        &mut self,
        now: Time,
        packet: &Packet,
        fleet: &mut Fleet,
        cx: &mut Context,
    ) {
        let index = self.operator.clients[&packet.dest];
        let call = self.operator.calls.get_mut(&index);
        let Some(node) = call.and_then(|call| call.awaited.remove(&packet.dest)) else {
            cx.record_drop(now, packet.id, DropReason::ClientGone);
            cx.record_undelivered(now, UndeliveredReason::NotAwaited, packet);
            return;
        };

        cx.record_client_delivery(now, packet);
        let call = self.call_mut(index);
        let (answer, code, detail) = interpret(&call.request, &packet.payload.body);
        call.is_unsupported &= code == Some(ErrorCode::NotSupported);
        self.note_answer(index, node, answer, detail);
        self.continue_call(now, index, fleet, cx);
    }

    /// Handles the deadline of a call.
    pub(super) fn on_call_deadline(
        &mut self,
        now: Time,
        index: usize,
        fleet: &mut Fleet,
        cx: &mut Context,
    ) {
        let call = self.call_mut(index);
        let silent = std::mem::take(&mut call.awaited);

        // If no answer was awaited, the deadline was the end of the pause before a retry.
        if silent.is_empty() {
            if call.alternatives.is_empty() {
                call.alternatives = recipients(&[], fleet);
                // Also ask the node that is being removed, because it may be the leader.
                if let Some((Change::Remove, node)) = call.change
                    && fleet.is_up(node)
                {
                    call.alternatives.push(node);
                }
            }
            if let Some(node) = call.alternatives.pop() {
                self.ask(now, index, node, cx);
            }
        }

        for node in silent.into_values() {
            let detail = format!("no reply within {}", exact_duration(self.operator.timeout));
            self.note_answer(index, node, Answer::Unknown, detail);
        }
        self.continue_call(now, index, fleet, cx);
    }

    /// Records the latest answer of `node`.
    fn note_answer(&mut self, index: usize, node: usize, answer: Answer, detail: String) {
        let call = self.call_mut(index);
        call.answer = call.answer.max(answer);
        if answer != Answer::Refused {
            self.mark_affected(index, node);
        }

        let name = self.cluster.nodes[node].to_string();
        let notes = &mut self.activations[index].record.notes;
        notes.retain(|note| !matches!(note, FaultNote::Answered { node, .. } if *node == name));
        notes.push(FaultNote::Answered {
            node: name,
            answer,
            detail,
        });
    }

    /// Makes the next attempt or ends the call, unless it still waits for an answer.
    fn continue_call(&mut self, now: Time, index: usize, fleet: &mut Fleet, cx: &mut Context) {
        let call = self.call_mut(index);
        if !call.awaited.is_empty() {
            return;
        }

        if call.answer == Answer::Refused
            && let Some(node) = call.alternatives.pop()
        {
            self.ask(now, index, node, cx);
        } else if call.answer != Answer::Accepted && now < call.retry_until {
            self.wait_until(index, now + RETRY_PAUSE);
        } else {
            self.end_call(now, index, fleet, cx);
        }
    }

    fn end_call(&mut self, now: Time, index: usize, fleet: &mut Fleet, cx: &mut Context) {
        let call = self
            .operator
            .calls
            .remove(&index)
            .expect("the call is unfinished");
        self.steps.remove(&(call.deadline, Step::Call(index)));
        if let Some(change) = call.change {
            fleet.complete_change(now, change, call.answer, cx);
        }

        self.record_end(now, index);
        let record = &mut self.activations[index].record;
        if call.answer == Answer::Refused && call.is_unsupported {
            let name = short(call.request.name());
            let reason = format!("no node that was asked supports the action `{name}`");
            let state = &mut self.states[record.index];
            state.hits -= 1;
            state.binding_error.get_or_insert(reason);
        }
        if call.answer == Answer::Accepted && !call.has_targets {
            // Drop the notes about members that refused the request before one accepted it. They
            // are of no interest to the user.
            record.notes.retain(|note| {
                !matches!(
                    note,
                    FaultNote::Answered {
                        answer: Answer::Refused,
                        ..
                    }
                )
            });
        }

        let answers: Vec<String> = record
            .notes
            .iter()
            .filter(|note| matches!(note, FaultNote::Answered { .. }))
            .map(ToString::to_string)
            .collect();
        let outcome = format!("{}: {}", record.summary, answers.join("; "));
        cx.journal
            .record_fault(now, FaultEdge::End, &record.name, &outcome);
        self.note_ended(now, index);
    }

    /// Retries the changes whose outcome is unknown, once after the final heal. Returns `true` if the
    /// operator has nothing left to do.
    pub(crate) fn settle_membership(&mut self, now: Time, fleet: &Fleet) -> bool {
        if !self.operator.calls.is_empty() {
            return false;
        }

        if !self.operator.has_retried && fleet.membership().uncertain().count() > 0 {
            if recipients(&[], fleet).is_empty() {
                return fleet.is_settled();
            }

            self.operator.has_retried = true;
            for node in fleet.membership().uncertain() {
                let record = &self.activations[self.operator.latest_changes[&node]].record;
                let request = record
                    .scope
                    .request
                    .clone()
                    .expect("a change has a request");
                self.start_unplanned(now, Fault::retry(&record.name, request, &self.cluster));
            }
        }
        self.steps.is_empty()
    }
}

/// Returns the members that can take a request, among `targets` if there are any.
fn recipients(targets: &[usize], fleet: &Fleet) -> Vec<usize> {
    fleet
        .membership()
        .members()
        .filter(|node| targets.is_empty() || targets.contains(node))
        .filter(|&node| fleet.takes_requests(node))
        .collect()
}

/// Chooses at random one of the actions that `recipients` list, and that the current membership
/// allows.
fn draw_action<'a>(
    recipients: &[usize],
    fleet: &'a Fleet,
    rng: &mut Rng,
) -> Result<&'a Request, &'static str> {
    let mut reason = "the nodes list no `actions` in `init_ok`";
    let mut names = BTreeSet::new();
    let mut possible = Vec::new();
    for action in recipients.iter().flat_map(|&node| fleet.actions(node)) {
        if !names.insert(action.name()) {
            continue;
        }
        match action.change() {
            Some(change) if fleet.membership().candidates(change).is_empty() => {
                reason = no_candidate(change);
            }
            _ => possible.push(action),
        }
    }
    possible.choose(rng).copied().ok_or(reason)
}

fn no_candidate(change: Change) -> &'static str {
    match change {
        Change::Add => "there was no spare to add (see --spares)",
        Change::Remove => "there were too few confirmed members to remove one at random",
    }
}

/// Returns the meaning of a reply and, unless it is a success, its error code and a description.
fn interpret(request: &Request, reply: &Body) -> (Answer, Option<ErrorCode>, String) {
    let fields: serde_json::Value = reply.parse().unwrap_or_default();
    let code = fields["code"].as_u64().map(ErrorCode::from_code);
    let answer = match fields["type"].as_str() {
        Some(kind) if kind.strip_suffix("_ok") == Some(request.name()) => {
            return (Answer::Accepted, None, String::new());
        }
        Some("error") if code.is_some_and(|code| code.is_definite()) => Answer::Refused,
        _ => Answer::Unknown,
    };

    let detail = fields["text"].as_str().unwrap_or(reply.text());
    (answer, code, excerpt(detail, MAX_QUOTED_MESSAGE))
}
