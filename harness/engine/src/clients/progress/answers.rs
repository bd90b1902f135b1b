//! Finds members that have stopped answering one kind of request.
//!
//! In some systems, only the leader answers a kind of request, and followers ignore it. That is
//! ruled out if all members were answering such requests during the same period. Each member must
//! then still answer them once the faults have healed. An error is an answer, and so is a reply
//! after the client's timeout.
//!
//! ```text
//!   n0   ok   ok   ok   ok   ok   ok   ok   ok      n0   ok   ok   ok   ··   ··   ··
//!   n1      ok   ok   ··   ··   ··   ··   ··        n1      ··   ··   ok   ok   ok   ok
//!        n1 has stopped answering                        n1 has replaced n0 as the leader
//! ```
//!
//! The error `temporarily-unavailable` does not show that every member is meant to answer, because
//! a follower may send it during an election.
//!
//! # Limits
//! Missing a stuck member is better than reporting a correct one. A member is not reported if:
//!
//! - Another node stays down, or a fault has deleted the member's data.
//! - It joined the cluster later, and has never served this kind of request.
//! - It still answers some requests of that kind. For example, its `cas` handler hangs whenever it
//!   would succeed, but replies if the old value does not match.
//! - It ignores `commit_offsets` in `kafka`, but all messages were sent to the same key.
//! - Too few answers show that every member is meant to answer. That can happen if a member gets
//!   stuck within its first few requests, or if members forward requests and faults are frequent.

use std::collections::{BTreeMap, BTreeSet};

use rustc_hash::FxHashMap;
use swelkie_checkers::coverage::Role;
use swelkie_checkers::{CauseKind, History, Nanos, Operation, Outcome, liveness};
use swelkie_network::Endpoint;
use swelkie_protocol::{Body, ErrorCode, Time};
use swelkie_workloads::Workload;
use swelkie_workloads::progress::{Probe, ProbeKind};

/// The number of times in a row that every member must answer, if some have missed requests before.
/// A single change of the leader can make it look as if all had answered once, or even twice.
const MIN_ROUNDS: u32 = 3;

/// The evidence that a member has stopped answering one kind of request.
///
/// Operations are given as indices for [`History::operation`].
#[derive(Clone, Debug)]
pub struct StuckMember {
    /// The index of the node.
    pub node: usize,
    /// The kind of request.
    pub probe: Probe,
    /// The last such request that the member answered.
    pub last_answer: LastAnswer,
    /// The later requests of that kind, which the member never answered. There are enough to prove
    /// a hang.
    pub ignored: Vec<usize>,
    /// The last request of another kind that it answered, if that came after the first of `ignored`.
    pub other_answer: Option<usize>,
    /// A request of the same kind that succeeded through another member in the meantime.
    pub success_elsewhere: usize,
}

/// The last reply to a kind of request, whether or not the client was still waiting.
#[derive(Clone, Copy, Debug)]
pub struct LastAnswer {
    /// The index of the operation.
    pub operation: usize,
    /// The time at which the reply arrived.
    pub time: Time,
}

/// The evidence that no node replied to any attempt at the requests on which the progress phase
/// gave up.
#[derive(Clone, Debug)]
pub struct Hang {
    /// The nodes that were asked. Those that used to serve such requests come first, in the order in
    /// which they stopped answering.
    pub nodes: Vec<usize>,
    /// The index of the operation at which the first of `nodes` began to ignore such requests, if
    /// that node used to serve them.
    pub first_ignored: Option<usize>,
}

/// A request for which a client has waited in vain.
///
/// The history records neither late replies, nor whether a `timeout` was an error from the node.
#[derive(Clone, Debug)]
pub struct TimedOutRequest {
    /// The index of the operation, of which this was the last request.
    pub operation: usize,
    /// The client that sent the request.
    pub client: Endpoint,
    /// The request as it was sent.
    pub body: Body,
    /// The time at which the request was sent.
    pub sent: Time,
    /// The time at which the client gave up.
    pub timed_out: Time,
    /// `true` if the request or its reply was lost, or was still in the network at the timeout.
    pub is_undelivered: bool,
    /// The time at which a reply arrived after all.
    pub late_reply: Option<Time>,
}

/// The requests that have timed out at their clients.
#[derive(Default)]
pub(crate) struct Timeouts {
    /// The requests, by the index of their operation.
    pub requests: BTreeMap<usize, TimedOutRequest>,
    /// The operations without a reply, by client and `msg_id`.
    unanswered: FxHashMap<(Endpoint, u64), Vec<usize>>,
    /// The time of the latest late reply.
    last_reply: Option<Time>,
}

impl Timeouts {
    pub(crate) fn on_timeout(&mut self, request: TimedOutRequest, msg_id: u64) {
        let operations = self.unanswered.entry((request.client, msg_id)).or_default();
        operations.push(request.operation);
        self.requests.insert(request.operation, request);
    }

    /// Records a reply to `client`, if it answers a request that has timed out.
    pub(crate) fn on_late_reply(&mut self, now: Time, client: Endpoint, in_reply_to: u64) {
        let operations = self.unanswered.remove(&(client, in_reply_to));
        for op in operations.unwrap_or_default() {
            if let Some(request) = self.requests.get_mut(&op) {
                request.late_reply = Some(now);
                self.last_reply = Some(now);
            }
        }
    }

    /// Returns the time of the late reply to the operation `op`, if there was one.
    fn late_reply(&self, op: usize) -> Option<Time> {
        self.requests.get(&op)?.late_reply
    }

    /// Returns `true` if the operation `op` has timed out, and has had no reply since.
    fn is_ignored(&self, op: usize) -> bool {
        let request = self.requests.get(&op);
        request.is_some_and(|request| request.late_reply.is_none())
    }
}

/// How one member has lately treated one kind of request.
pub(super) struct RecentAnswers {
    /// The latest time at which the member is known not to have been stuck.
    pub working_at: Time,
    /// The indices of the requests since then, which have all timed out.
    pub ignored: Vec<usize>,
}

/// A view of a history that tells which requests were answered.
#[derive(Clone, Copy)]
pub(crate) struct Answers<'a> {
    pub history: &'a History,
    pub timeouts: &'a Timeouts,
    pub workload: &'a dyn Workload,
}

impl Answers<'_> {
    /// Returns `true` if the client has waited in vain for the last request of an operation, or
    /// could not send it.
    fn is_missed(&self, op: usize) -> bool {
        self.timeouts.requests.contains_key(&op)
            || self.history.operations[op].cause_kind() == Some(&CauseKind::NodeDown)
    }

    /// Returns `true` if the operation has sent a request like `probe`, and got a reply in time.
    fn is_answered(&self, op: usize, probe: &Probe) -> bool {
        let operation = &self.history.operations[op];
        // An operation may send a follow-up request after its main request, and is `ok` even if the
        // follow-up fails. So `ok` proves only that the main request was answered.
        let has_result = operation.outcome == Outcome::Ok && probe.kind != ProbeKind::FollowUp;
        probe.is_like(operation, self.workload)
            && operation.completed.is_some()
            && (has_result || !self.is_missed(op))
    }

    /// Like [`Answers::is_answered`], but leaves out the error `temporarily-unavailable`. A follower
    /// may send that while it knows no leader, and otherwise ignore such requests.
    fn is_handled(&self, op: usize, probe: &Probe) -> bool {
        let operation = &self.history.operations[op];
        let is_unavailable = operation
            .cause_kind()
            .is_some_and(|kind| kind.as_str() == ErrorCode::TemporarilyUnavailable.name());
        // Disregard the error if the operation has served `probe` all the same. The error then came
        // from the operation's follow-up request, and `probe` is about its main request.
        self.is_answered(op, probe)
            && (!is_unavailable || probe.is_served_by(operation, self.workload))
    }

    /// Returns `true` if the history shows a period in which all `members` were answering requests
    /// like `probe`, and in which one such request succeeded.
    ///
    /// `outages` has the start and the end of each period in which some node was paused or down.
    pub(super) fn answered_by_all(
        &self,
        probe: &Probe,
        members: &BTreeSet<usize>,
        outages: &[(Time, Time)],
    ) -> bool {
        if members.len() < 2 {
            return false;
        }
        // Try `answered_in_rounds` first. It is usually faster, because it ends at its first match.
        self.answered_in_rounds(probe, members)
            || (self.answered_from_the_start(probe, members) && !self.has_resumed(probe, outages))
    }

    /// Returns `true` if some node has ignored a request although no fault affected it, and has
    /// later answered requests like `probe`. The nodes may then take turns, so that a few answers
    /// prove nothing.
    fn has_resumed(&self, probe: &Probe, outages: &[(Time, Time)]) -> bool {
        // The time at which a client first gave up on each node.
        let mut gave_up = BTreeMap::new();
        for (op, operation) in self.history.operations.iter().enumerate() {
            let is_later = gave_up
                .get(&operation.node)
                .is_some_and(|&time| operation.invoked >= time);
            if is_later && self.is_answered(op, probe) {
                return true;
            }

            let is_affected = operation.cause.as_ref().is_some_and(|cause| cause.affected);
            // The node may have forwarded the request to a peer that was paused or down.
            let overlaps = |&(start, end): &(Time, Time)| {
                Time(operation.invoked) <= end && start <= Time(operation.end_time())
            };
            if self.timeouts.is_ignored(op) && !is_affected && !outages.iter().any(overlaps) {
                gave_up
                    .entry(operation.node)
                    .or_insert(operation.end_time());
            }
        }
        false
    }

    /// Looks for [`MIN_ROUNDS`] rounds in a row in which every member answered.
    ///
    /// A missed request of any kind starts the search anew. For example, a follower that would
    /// ignore a `write` may not be sent one, because its client is still waiting in vain for a
    /// `cas`.
    fn answered_in_rounds(&self, probe: &Probe, members: &BTreeSet<usize>) -> bool {
        let mut rounds = 0;
        let mut round_start = 0;
        let mut round_end = 0;
        let mut answering = BTreeSet::new();
        let mut has_succeeded = false;

        for (op, operation) in self.requests_to(members) {
            if self.is_missed(op) {
                rounds = 0;
                answering.clear();
                has_succeeded = false;
                continue;
            }
            // Count only the requests that were invoked after the previous round ended. Otherwise a
            // new leader that answers many old requests at once could count in several rounds.
            if operation.invoked < round_start || !self.is_handled(op, probe) {
                continue;
            }

            // Require a success before the last round. While there is no leader, even followers may
            // answer, with errors. A success shows that there is a leader, and the round after it
            // shows that the other members still answer.
            if rounds + 1 < MIN_ROUNDS {
                has_succeeded |= probe.is_served_by(operation, self.workload);
            }
            if answering.insert(operation.node) {
                round_end = round_end.max(operation.end_time());
            }
            if answering.len() < members.len() {
                continue;
            }

            rounds += 1;
            if rounds == MIN_ROUNDS && has_succeeded {
                return true;
            }
            rounds %= MIN_ROUNDS;
            round_start = round_end;
            answering.clear();
        }
        false
    }

    /// Looks for a period at the start of the run in which all `members` were answering. The period
    /// may be as brief as one request.
    ///
    /// Each member must have answered before it missed any request. That alone could also happen if
    /// only leaders answer, and each member was the leader when it was first asked. The periods in
    /// which the members answered must therefore overlap for at least two members.
    fn answered_from_the_start(&self, probe: &Probe, members: &BTreeSet<usize>) -> bool {
        // The times of the first and the last answer of each member, until it missed a request.
        let mut spans: BTreeMap<usize, (Nanos, Nanos)> = BTreeMap::new();
        let mut has_missed = BTreeSet::new();
        let mut first_success = Nanos::MAX;

        for (op, operation) in self.requests_to(members) {
            if !has_missed.contains(&operation.node) && self.is_handled(op, probe) {
                let time = operation.end_time();
                let (first, last) = spans.entry(operation.node).or_insert((time, time));
                *first = time.min(*first);
                *last = time.max(*last);
                if probe.is_served_by(operation, self.workload) {
                    first_success = first_success.min(time);
                }
            }
            if self.is_missed(op) {
                has_missed.insert(operation.node);
            }
        }

        let mut spans: Vec<(Nanos, Nanos)> = spans.into_values().collect();
        spans.sort_unstable();
        let has_overlap = spans.windows(2).any(|pair| pair[1].0 <= pair[0].1);
        // All members may answer with errors until they have their first leader.
        let was_working = spans.iter().all(|&(_, last)| first_success <= last);
        spans.len() == members.len() && has_overlap && was_working
    }

    fn requests_to(&self, nodes: &BTreeSet<usize>) -> impl Iterator<Item = (usize, &Operation)> {
        let operations = self.history.operations.iter().enumerate();
        operations.filter(|(_, operation)| nodes.contains(&operation.node))
    }

    /// Returns how `node` has treated the latest requests like `probe`.
    pub(super) fn recent(&self, probe: &Probe, node: usize) -> RecentAnswers {
        let operations = &self.history.operations;
        let mut working_at = Time::ZERO;
        let mut ignored = Vec::new();

        // Go back to the last request that was answered in time.
        for (op, operation) in operations.iter().enumerate().rev() {
            if operation.node != node || !probe.is_like(operation, self.workload) {
                continue;
            }
            if self.is_answered(op, probe) {
                working_at = working_at.max(Time(operation.invoked));
                break;
            }
            if let Some(time) = self.timeouts.late_reply(op) {
                working_at = working_at.max(time);
            } else if self.timeouts.is_ignored(op) {
                ignored.push(op);
            }
        }
        ignored.reverse();
        ignored.retain(|&op| Time(operations[op].invoked) >= working_at);

        // A node that is still answering older requests of any kind has a backlog, and may yet get
        // to the ignored ones.
        if let Some(&first) = ignored.first() {
            for (&op, request) in self.timeouts.requests.range(..first) {
                if let Some(time) = request.late_reply
                    && operations[op].node == node
                {
                    working_at = working_at.max(time);
                }
            }
            ignored.retain(|&op| Time(operations[op].invoked) >= working_at);
        }

        RecentAnswers {
            working_at,
            ignored,
        }
    }

    /// Returns `true` if the attempt `op` at `probe` was answered, or if a late reply has shown
    /// after `since` that its node is not stuck.
    pub(super) fn is_working(&self, op: usize, probe: &Probe, since: Time) -> bool {
        let node = self.history.operations[op].node;
        let has_late_reply = self.timeouts.last_reply > Some(since);
        self.is_answered(op, probe)
            || (has_late_reply && self.recent(probe, node).working_at > since)
    }

    /// Returns `true` if `node` has replied to some request after the client's timeout, and did so
    /// after the time `since`.
    pub(crate) fn has_replied_late(&self, node: usize, since: Time) -> bool {
        self.timeouts.requests.iter().any(|(&op, request)| {
            request.late_reply > Some(since) && self.history.operations[op].node == node
        })
    }

    /// Returns `true` if a request like `probe` has succeeded through `node`.
    pub(super) fn has_served(&self, probe: &Probe, node: usize) -> bool {
        self.history.operations.iter().any(|operation| {
            operation.node == node
                && probe.is_like(operation, self.workload)
                && probe.is_served_by(operation, self.workload)
        })
    }

    /// Returns `true` if `probe` is a follow-up request, and the attempts from the index
    /// `first_attempt` on have all been answered in a way that gave no occasion to send one.
    pub(super) fn cannot_be_sent(&self, probe: &Probe, first_attempt: usize) -> bool {
        let operations = &self.history.operations;
        probe.kind == ProbeKind::FollowUp
            && operations.len() >= first_attempt + liveness::MIN_UNANSWERED
            && (first_attempt..operations.len()).all(|op| {
                operations[op].completed.is_some()
                    && !self.is_missed(op)
                    && !probe.is_like(&operations[op], self.workload)
            })
    }

    /// Returns `true` if `node` has ignored enough requests like `probe` to prove a hang.
    ///
    /// Requests from before `last_fault` prove nothing, because the node may have forwarded them to
    /// a peer that was paused or down.
    pub(super) fn is_stuck(&self, probe: &Probe, node: usize, last_fault: Time) -> bool {
        let mut ignored = self.recent(probe, node).ignored;
        ignored.retain(|&op| Time(self.history.operations[op].invoked) >= last_fault);

        // Ignored follow-up requests prove no hang if they all access one key, because the node may
        // be blocked on that key alone. Unlike other probes, a follow-up cannot be retried with a
        // new key to rule that out.
        if probe.kind == ProbeKind::FollowUp && self.share_a_key(&ignored) {
            return false;
        }
        liveness::proves_hang(self.history, &ignored)
    }

    /// Returns `true` if some key is accessed by all of the operations with the indices `ops`.
    fn share_a_key(&self, ops: &[usize]) -> bool {
        let keys_of = |op: usize| self.workload.keys(&self.history.operations[op]);
        let Some(&first) = ops.first() else {
            return false;
        };
        let keys = keys_of(first);
        keys.iter()
            .any(|key| ops.iter().all(|&op| keys_of(op).contains(key)))
    }

    /// Returns the latest reply of `node` to a request like `probe`, however old the request was.
    fn last_answer(&self, probe: &Probe, node: usize) -> Option<LastAnswer> {
        let mut answers = Vec::new();
        for (op, operation) in self.history.operations.iter().enumerate() {
            if operation.node != node || !probe.is_like(operation, self.workload) {
                continue;
            }
            if self.is_answered(op, probe) {
                answers.push((Time(operation.end_time()), op));
            } else if let Some(time) = self.timeouts.late_reply(op) {
                answers.push((time, op));
            }
        }
        let (time, operation) = answers.into_iter().max()?;
        Some(LastAnswer { operation, time })
    }

    /// Returns the evidence that the cluster has hung, if no attempt at the `stalled` probes has had
    /// any reply. `first_attempt` is the index from which operations count as attempts.
    pub(super) fn hang(&self, stalled: &[Probe], first_attempt: usize) -> Option<Hang> {
        let mut asked = BTreeSet::new();
        for (op, operation) in self
            .history
            .operations
            .iter()
            .enumerate()
            .skip(first_attempt)
        {
            let is_attempt = stalled.iter().any(|probe| {
                let has_key = |key| self.workload.keys(operation).contains(&key);
                probe.is_like(operation, self.workload) && probe.key().is_none_or(has_key)
            });
            if !is_attempt || operation.completed.is_none() {
                continue;
            }
            if !self.timeouts.is_ignored(op) {
                return None;
            }
            asked.insert(operation.node);
        }

        // A node that has never served such a request may be a follower, which ignores it on purpose.
        let first_ignored = |node| {
            let served = stalled.iter().filter(|probe| self.has_served(probe, node));
            served
                .filter_map(|probe| self.recent(probe, node).ignored.first().copied())
                .min()
        };
        let mut nodes = Vec::from_iter(asked);
        nodes.sort_by_cached_key(|&node| first_ignored(node).unwrap_or(usize::MAX));
        Some(Hang {
            first_ignored: first_ignored(*nodes.first()?),
            nodes,
        })
    }

    /// Returns the evidence that `node` has stopped answering requests like `probe`, or `None` if
    /// any part of the evidence is missing.
    pub(super) fn evidence(
        &self,
        probe: Probe,
        node: usize,
        last_fault: Time,
    ) -> Option<StuckMember> {
        if !self.is_stuck(&probe, node, last_fault) {
            return None;
        }

        let recent = self.recent(&probe, node);
        let operations = &self.history.operations;
        let latest_first = (recent.ignored[0]..operations.len()).rev();
        let success_elsewhere = latest_first.clone().find(|&op| {
            let operation = &operations[op];
            operation.node != node
                && probe.is_like(operation, self.workload)
                && probe.is_served_by(operation, self.workload)
        })?;
        let other_answer = latest_first.clone().find(|&op| {
            let operation = &operations[op];
            operation.node == node
                && self.workload.role(operation) != Role::Local
                && operation.completed.is_some()
                && (operation.outcome == Outcome::Ok || !self.is_missed(op))
        });

        Some(StuckMember {
            node,
            probe,
            last_answer: self.last_answer(&probe, node)?,
            ignored: recent.ignored,
            other_answer,
            success_elsewhere,
        })
    }
}
