//! Tracks which nodes are members of the cluster, while an operator adds and removes nodes. A
//! *spare* is a node that is not a member at the start.
//!
//! ```text
//!   Spare ─ add-node ─► Joining ─ ok ─► Member ─ remove-node ─► Leaving ─ ok ─► Removed
//!     ▲                    │             ▲                        │
//!     └───── refused ──────┘             └─────── refused ────────┘
//! ```
//!
//! A request to add or remove a node may get no definite answer, and can then take effect at any
//! later time. The node's membership stays uncertain until another request succeeds. A refusal does
//! not settle it, because the first request may still take effect.

use serde::Deserialize;
use swelkie_faults::{Change, Request, Termination};
use swelkie_protocol::Time;

use super::{Fleet, Takedown};
use crate::context::{Context, Effect};
use crate::messaging::Packet;
use crate::nemesis::Answer;
use crate::process::{ProcessId, ProcessKind};
use crate::violations::ViolationKind;

/// The size below which random removals do not shrink the cluster. If the cluster started with
/// fewer members, that number is the limit instead.
const MIN_MEMBERS: usize = 3;
/// The maximum number of actions in one `init_ok`.
const MAX_ACTIONS: usize = 64;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum MemberStatus {
    Spare,
    Joining,
    Member,
    Leaving,
    Removed,
}

#[derive(Clone, Copy, Debug)]
struct Entry {
    status: MemberStatus,
    /// `true` while a request about the node awaits its answer.
    is_pending: bool,
    /// The latest change that may take effect without the harness being told.
    unconfirmed: Option<Change>,
}

/// The membership of each node, by index.
#[derive(Clone, Debug)]
pub struct Membership {
    entries: Vec<Entry>,
    /// The number of members at the start, which are the first nodes.
    founders: usize,
}

impl Membership {
    pub(super) fn new(node_count: usize, spares: usize) -> Membership {
        let founders = node_count - spares;
        let entries = (0..node_count).map(|node| Entry {
            status: if node < founders {
                MemberStatus::Member
            } else {
                MemberStatus::Spare
            },
            is_pending: false,
            unconfirmed: None,
        });
        Membership {
            entries: entries.collect(),
            founders,
        }
    }

    /// Returns `true` if `node` is known to be a member.
    #[must_use]
    pub fn contains(&self, node: usize) -> bool {
        self.entries[node].status == MemberStatus::Member
    }

    /// Iterates over the nodes that are known to be members. There is at least one.
    pub fn members(&self) -> impl Iterator<Item = usize> {
        (0..self.entries.len()).filter(|&node| self.contains(node))
    }

    /// Iterates over the members, as if no unconfirmed change had taken effect.
    pub fn last_confirmed(&self) -> impl Iterator<Item = usize> {
        (0..self.entries.len()).filter(|&node| {
            matches!(
                self.entries[node].status,
                MemberStatus::Member | MemberStatus::Leaving
            )
        })
    }

    /// Returns `true` if `node` was a member at the start.
    #[must_use]
    pub fn is_founder(&self, node: usize) -> bool {
        node < self.founders
    }

    /// Returns `true` if all nodes have been members from the start.
    #[must_use]
    pub fn is_fixed(&self) -> bool {
        (0..self.entries.len()).all(|node| self.is_founder(node) && self.contains(node))
    }

    /// Iterates over the nodes that may or may not be members.
    pub fn uncertain(&self) -> impl Iterator<Item = usize> {
        (0..self.entries.len()).filter(|&node| self.is_uncertain(node))
    }

    pub(super) fn is_uncertain(&self, node: usize) -> bool {
        matches!(
            self.entries[node].status,
            MemberStatus::Joining | MemberStatus::Leaving
        )
    }

    /// Returns `true` if `node` is known to be or to have been a member.
    #[must_use]
    pub fn has_joined(&self, node: usize) -> bool {
        self.contains(node) || self.may_have_left(node)
    }

    pub(crate) fn may_have_left(&self, node: usize) -> bool {
        matches!(
            self.entries[node].status,
            MemberStatus::Leaving | MemberStatus::Removed
        )
    }

    /// Returns the reason why `change` cannot be requested for `node` now, as a verb phrase, or
    /// `None` if it can.
    pub(crate) fn obstacle(&self, change: Change, node: usize) -> Option<&'static str> {
        let entry = self.entries[node];
        match (change, entry.status) {
            _ if entry.is_pending => Some("was the subject of another request"),
            (Change::Remove, MemberStatus::Member) if self.members().count() == 1 => {
                Some("was the last member")
            }
            (Change::Add, MemberStatus::Spare | MemberStatus::Joining)
            | (Change::Remove, MemberStatus::Member | MemberStatus::Leaving) => None,
            (Change::Add, _) => Some("was not a spare (see --spares)"),
            (Change::Remove, _) => Some("was not known to be a member"),
        }
    }

    /// Returns the nodes that may be chosen at random for `change`.
    pub(crate) fn candidates(&self, change: Change) -> Vec<usize> {
        let can_shrink = self.members().count() > MIN_MEMBERS.min(self.founders);

        let mut nodes: Vec<usize> = (0..self.entries.len()).collect();
        nodes.retain(|&node| self.obstacle(change, node).is_none());
        // Do not remove a member that has an unconfirmed change, because an `add-node` that takes
        // effect late could undo the removal. Also keep the cluster from getting too small.
        nodes.retain(|&node| {
            !self.contains(node) || (can_shrink && self.entries[node].unconfirmed.is_none())
        });
        nodes
    }

    fn begin(&mut self, change: Change, node: usize) {
        let entry = &mut self.entries[node];
        entry.is_pending = true;
        entry.status = match change {
            Change::Add => MemberStatus::Joining,
            Change::Remove => MemberStatus::Leaving,
        };
    }

    fn complete(&mut self, change: Change, node: usize, answer: Answer) {
        let entry = &mut self.entries[node];
        entry.is_pending = false;

        let (before, after) = match change {
            Change::Add => (MemberStatus::Spare, MemberStatus::Member),
            Change::Remove => (MemberStatus::Member, MemberStatus::Removed),
        };
        match answer {
            Answer::Accepted => entry.status = after,
            Answer::Refused if entry.unconfirmed != Some(change) => entry.status = before,
            Answer::Refused | Answer::Unknown => entry.unconfirmed = Some(change),
        }
    }
}

/// Returns the actions, or administrative requests, that the body of an `init_ok` lists as
/// supported, or `None` if the list is malformed.
#[must_use]
pub fn listed_actions(init_ok: &[u8]) -> Option<Vec<Request>> {
    #[derive(Deserialize)]
    struct InitOk {
        actions: Option<Vec<String>>,
    }

    let reply: InitOk = serde_json::from_slice(init_ok).ok()?;
    let names = reply.actions.unwrap_or_default();
    if names.len() > MAX_ACTIONS {
        return None;
    }
    names.iter().map(|name| Request::named(name)).collect()
}

impl Fleet {
    pub(crate) fn membership(&self) -> &Membership {
        &self.membership
    }

    /// Returns `true` if `process` must not start yet, because it is a server that has not been
    /// added to the cluster, or the adapter of such a server. An ordinary spare node does start,
    /// because `init` tells it that it is not a member.
    pub(super) fn is_withheld(&self, process: ProcessId) -> bool {
        match self.processes[process].kind {
            ProcessKind::Server(node) | ProcessKind::Adapter(node) => {
                !self.membership.has_joined(node)
            }
            ProcessKind::Node(_) | ProcessKind::Client(_) => false,
        }
    }

    /// Returns `true` if the node is a server that was added, and has never been ready.
    pub(super) fn is_joining_server(&self, node: usize) -> bool {
        !self.membership.is_founder(node) && self.awaits_adapter(node)
    }

    /// Returns `true` if clients send requests to the node. It must be a frontend and a member, and
    /// not a newly added server that has yet to become ready.
    pub(crate) fn has_clients(&self, node: usize) -> bool {
        self.nodes[node].is_frontend
            && self.membership.contains(node)
            && !self.is_joining_server(node)
    }

    /// Returns the node to which the client in `slot` sends its requests. If the client's usual
    /// node [cannot have clients](Fleet::has_clients) at the moment, another node is chosen, if
    /// there is one that can.
    pub(crate) fn node_of_client(&self, slot: usize) -> usize {
        let usual = self.frontends[slot % self.frontends.len()];
        if self.has_clients(usual) {
            return usual;
        }

        let others: Vec<usize> = (0..self.len())
            .filter(|&node| self.has_clients(node))
            .collect();
        if others.is_empty() {
            usual
        } else {
            others[slot % others.len()]
        }
    }

    /// Returns the actions that `node` or its adapter listed in its latest `init_ok`.
    pub(crate) fn actions(&self, node: usize) -> &[Request] {
        &self.nodes[node].actions
    }

    pub(super) fn record_actions(&mut self, now: Time, init_ok: &Packet, cx: &mut Context) {
        let node = init_ok.src.index();
        match listed_actions(init_ok.payload.body.as_bytes()) {
            Some(actions) => self.nodes[node].actions = actions,
            None => cx.record_violation(now, node, ViolationKind::MalformedReply, || {
                format!(
                    "replied to init with invalid `actions`; expected a list of up to {MAX_ACTIONS} \
                     names of letters, digits, `_` or `-`"
                )
            }),
        }
    }

    /// Records that `change` is being requested for `node`. It must have no [`Membership::obstacle`].
    pub(crate) fn begin_change(&mut self, change: Change, node: usize, cx: &mut Context) {
        self.membership.begin(change, node);
        cx.emit(Effect::MembershipChanged { node });
    }

    /// Records the `answer` to the request of [`Fleet::begin_change`].
    pub(crate) fn complete_change(
        &mut self,
        now: Time,
        (change, node): (Change, usize),
        answer: Answer,
        cx: &mut Context,
    ) {
        self.membership.complete(change, node, answer);
        self.mark_disturbed(now, &[node]);
        cx.emit(Effect::MembershipChanged { node });

        match self.membership.entries[node].status {
            MemberStatus::Joining | MemberStatus::Leaving => {}
            // `keep_down` only prevents restarts. The process keeps running, in order to test that
            // a removed node does not disturb the members.
            MemberStatus::Removed => self.keep_down(node, cx),
            MemberStatus::Member | MemberStatus::Spare => {
                if let Some(index) = self.nodes[node].departure.take() {
                    let status = self.exits[index].report.status;
                    let problem = format!("{status}, although its removal was refused");
                    return self.crash(index, &problem, cx);
                }

                self.nodes[node].is_suspended = false;
                self.restart_if_released(ProcessId::of_node(node), cx);
                if let Some(adapter) = self.nodes[node].adapter {
                    self.restart_if_released(adapter, cx);
                }
            }
        }
    }

    /// Returns `true` if the node need not come up, because it may not be a member.
    pub(super) fn may_refuse_init(&self, node: usize) -> bool {
        self.membership.is_uncertain(node) || self.membership.may_have_left(node)
    }

    /// Takes a node down without blaming it, until a change of its membership has a definite outcome.
    pub(super) fn suspend(&mut self, node: usize, cx: &mut Context) {
        self.nodes[node].is_suspended = true;
        let takedown = Takedown {
            termination: Termination::Forced,
            awaits_replies: false,
        };
        self.take_down(node, takedown, cx);
    }
}
