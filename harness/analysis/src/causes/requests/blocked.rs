//! Finds nodes that stopped serving clients while they waited for a reply.

use std::collections::BTreeMap;

use rustc_hash::FxHashSet;
use swelkie_checkers::{Anomaly, AnomalyKind, History, Nanos};
use swelkie_engine::LoggedPanic;
use swelkie_protocol::text::{list, short};
use swelkie_protocol::units::timestamp;
use swelkie_store::report::{Cause, Reason};

use super::message::{RequestId, RpcMessage};

/// The maximum number of nodes to list by name.
const MAX_NAMES: usize = 5;

/// An unanswered request, after which the sender never replied to a client again.
#[derive(Clone, Debug)]
pub(super) struct PendingRequest {
    recipient: String,
    /// The message type.
    kind: String,
    sent: Nanos,
    fate: Fate,
}

/// What happened to a request and its reply.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Fate {
    NoReply,
    /// One of them was dropped, by the named fault if there is one.
    Dropped {
        fault: Option<String>,
    },
}

/// Tracks the requests that each node may be waiting for.
#[derive(Default)]
pub(super) struct WaitTracker {
    /// Unanswered requests by sender and `msg_id`. Cleared when the sender replies to a client.
    pending: BTreeMap<String, BTreeMap<i64, PendingRequest>>,
    /// Message types that were still unanswered when their sender served a client.
    not_awaited: FxHashSet<String>,
    /// Message types that were answered before their sender served another client.
    awaited: FxHashSet<String>,
}

impl WaitTracker {
    pub(super) fn on_request_sent(&mut self, time: Nanos, message: &RpcMessage) {
        let request = PendingRequest {
            recipient: message.server.clone(),
            kind: message.kind.clone(),
            sent: time,
            fate: Fate::NoReply,
        };
        let pending = self.pending.entry(message.request.sender.clone());
        pending.or_default().insert(message.request.msg_id, request);
    }

    pub(super) fn on_reply_delivered(&mut self, id: &RequestId) {
        if let Some(pending) = self.pending.get_mut(&id.sender)
            && let Some(request) = pending.remove(&id.msg_id)
        {
            self.awaited.insert(request.kind);
        }
    }

    /// Records that the request `id`, or a reply to it, was dropped.
    pub(super) fn on_drop(&mut self, id: &RequestId, fault: Option<&str>) {
        if let Some(pending) = self.pending.get_mut(&id.sender)
            && let Some(request) = pending.get_mut(&id.msg_id)
        {
            request.fate = Fate::Dropped {
                fault: fault.map(str::to_owned),
            };
        }
    }

    /// Records that `node` replied to a client, which shows that it is not blocked.
    pub(super) fn on_reply_to_client(&mut self, node: &str) {
        if let Some(pending) = self.pending.remove(node) {
            self.not_awaited
                .extend(pending.into_values().map(|request| request.kind));
        }
    }

    /// Returns the earliest request that each node may be waiting for.
    pub(super) fn finish(self) -> BTreeMap<String, PendingRequest> {
        let mut blocked = BTreeMap::new();
        for (node, requests) in self.pending {
            // A `msg_id` alone does not prove that the sender waits for a reply.
            let earliest = requests
                .into_values()
                .filter(|request| {
                    self.awaited.contains(&request.kind)
                        || !self.not_awaited.contains(&request.kind)
                })
                .min_by_key(|request| request.sent);
            if let Some(request) = earliest {
                blocked.insert(node, request);
            }
        }
        blocked
    }
}

/// Returns `true` if a blocked node can produce the anomaly.
pub(super) fn can_explain(anomaly: &Anomaly) -> bool {
    matches!(
        anomaly.kind,
        AnomalyKind::Unresponsive | AnomalyKind::NoFinalRead
    )
}

/// The anomaly of a node that is blocked on a request.
struct BlockedNode<'a> {
    anomaly: usize,
    node: &'a str,
    request: &'a PendingRequest,
}

/// Returns one cause for each kind of anomaly that the `blocked` nodes explain.
pub(super) fn causes(
    blocked: &BTreeMap<String, PendingRequest>,
    anomalies: &[Anomaly],
    history: &History,
    panics: &[Option<LoggedPanic>],
) -> Vec<Cause> {
    let mut by_kind: BTreeMap<&AnomalyKind, Vec<BlockedNode>> = BTreeMap::new();
    for (index, anomaly) in anomalies.iter().enumerate() {
        // After a panic, the thread that sent an unanswered request may be dead rather than waiting.
        let panic = anomaly.node.and_then(|node| panics.get(node)?.as_ref());
        if can_explain(anomaly)
            && panic.is_none()
            && let Some(node) = &anomaly.node_name
            && let Some(request) = blocked.get(node)
            && has_client_request_since(history, node, request.sent)
        {
            by_kind.entry(&anomaly.kind).or_default().push(BlockedNode {
                anomaly: index,
                node,
                request,
            });
        }
    }
    by_kind
        .into_iter()
        .map(|(kind, nodes)| cause(kind, &nodes))
        .collect()
}

/// Returns `true` if a client sent a request to `node` at or after `time`. A request of the node
/// that no client request follows may be a retry from just before the end of the run.
fn has_client_request_since(history: &History, node: &str, time: Nanos) -> bool {
    history
        .operations
        .iter()
        .any(|operation| operation.invoked >= time && history.nodes[operation.node].name == node)
}

fn cause(kind: &AnomalyKind, nodes: &[BlockedNode]) -> Cause {
    // Prefer a dropped request as the example, because it also explains why others wait.
    let example = nodes
        .iter()
        .min_by_key(|blocked| (blocked.request.fate == Fate::NoReply, blocked.request.sent))
        .expect("a group is never empty");

    let anomalies = nodes.iter().map(|blocked| blocked.anomaly).collect();
    let mut cause = Cause::unexplained(kind.clone(), nodes.len() as u64, anomalies)
        .explained_by(Reason::BlockedOnReply, describe(nodes, example));
    if let Fate::Dropped { fault: Some(fault) } = &example.request.fate {
        cause.faults.push(fault.clone());
    }
    cause
}

/// Names the blocked `nodes`, and says what became of the request of `example`.
fn describe(nodes: &[BlockedNode], example: &BlockedNode) -> String {
    let names: Vec<&str> = nodes.iter().map(|blocked| blocked.node).collect();
    let predicate = if names.len() == 1 {
        "sent a request that got no reply, and has not replied to a client since"
    } else {
        "sent requests that got no reply, and have not replied to a client since"
    };

    let request = example.request;
    let fate = match &request.fate {
        Fate::Dropped { fault: Some(fault) } => {
            format!("the request or its reply was dropped by {}", short(fault))
        }
        Fate::Dropped { fault: None } => "the request or its reply was dropped".to_owned(),
        Fate::NoReply => "no reply arrived".to_owned(),
    };
    format!(
        "{} {predicate}. {} sent `{}` to {} at {}: {fate}",
        list(&names, MAX_NAMES),
        example.node,
        short(&request.kind),
        short(&request.recipient),
        timestamp(request.sent),
    )
}
