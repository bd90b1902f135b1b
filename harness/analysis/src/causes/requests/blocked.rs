//! Finds nodes that stopped serving clients while they waited for a reply.

use std::collections::{BTreeMap, BTreeSet};

use swelkie_checkers::{Anomaly, AnomalyKind, CauseKind, History, Nanos};
use swelkie_engine::LoggedPanic;
use swelkie_protocol::text::{list, short};
use swelkie_protocol::units::timestamp;
use swelkie_store::report::{Cause, Reason};

use super::message::{RequestId, RpcMessage};

/// The maximum number of nodes to list by name.
const MAX_NAMES: usize = 5;

/// An unanswered request whose sender has not replied to any client since it sent the request.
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
    /// The request or its reply was dropped, by the named fault if there is one.
    Dropped {
        fault: Option<String>,
    },
}

/// Tracks the requests that each node may be waiting for.
#[derive(Default)]
pub(super) struct WaitTracker {
    /// Unanswered requests by sender and `msg_id`. Cleared when the sender replies to a client.
    pending: BTreeMap<String, BTreeMap<i64, PendingRequest>>,
    /// The unanswered requests whose sender has since replied to a client, with their types. Those
    /// requests evidently did not block the sender.
    outlived: BTreeMap<RequestId, String>,
}

impl WaitTracker {
    /// Records that a new incarnation of `node` starts, which waits for none of the earlier requests.
    pub(super) fn on_start(&mut self, node: &str) {
        self.pending.remove(node);
    }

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
        self.outlived.remove(id);
        if let Some(pending) = self.pending.get_mut(&id.sender)
            && let Some(answered) = pending.remove(&id.msg_id)
        {
            // Also forget the earlier requests of this type to this recipient. The answered one was
            // a retry or a later round of gossip, so the node no longer waits for them.
            pending.retain(|_, request| {
                request.sent >= answered.sent
                    || request.recipient != answered.recipient
                    || request.kind != answered.kind
            });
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
        for (msg_id, request) in self.pending.remove(node).unwrap_or_default() {
            let sender = node.to_owned();
            self.outlived
                .insert(RequestId { sender, msg_id }, request.kind);
        }
    }

    /// Returns the earliest request that each node may be waiting for.
    pub(super) fn finish(self) -> BTreeMap<String, PendingRequest> {
        // A `msg_id` alone does not prove that the sender waits for a reply. Ignore a type of
        // request if any node went on serving clients after such a request, and never got a reply
        // to it.
        let not_awaited: BTreeSet<String> = self.outlived.into_values().collect();

        let mut blocked = BTreeMap::new();
        for (node, requests) in self.pending {
            let earliest = requests
                .into_values()
                .filter(|request| !not_awaited.contains(&request.kind))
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
            && began_silence(history, node, request.sent)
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

/// Returns `true` if the request that `node` sent at `time` can be the reason why it stopped
/// answering clients.
///
/// That requires two things. First, no client's request may have timed out between the last request
/// that the node served and `time`, because the node would then have been hanging already. Second,
/// some client must have sent a request after `time`, because the node's request could otherwise be
/// just a retry from shortly before the end of the run.
fn began_silence(history: &History, node: &str, time: Nanos) -> bool {
    let mut operations = history
        .operations
        .iter()
        .filter(|operation| history.nodes[operation.node].name == node);
    let first_ignored = operations.clone().find(|operation| {
        operation.invoked > history.nodes[operation.node].last_served
            && operation.cause_kind() == Some(&CauseKind::Timeout)
    });
    first_ignored.is_none_or(|operation| time <= operation.end_time())
        && operations.any(|operation| operation.invoked >= time)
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
        "sent a request that got no reply, and then stopped replying to clients"
    } else {
        "sent requests that got no reply, and then stopped replying to clients"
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

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the `msg_id` that n0 is left waiting for. An event is a request `>1`, the reply to it
    /// `<1`, or `serve` for a reply to a client.
    fn awaited(events: &str) -> Option<Nanos> {
        let mut tracker = WaitTracker::default();
        for event in events.split(' ') {
            let Ok(msg_id) = event[1..].parse::<u32>() else {
                tracker.on_reply_to_client("n0");
                continue;
            };
            let message = RpcMessage {
                request: RequestId {
                    sender: "n0".to_owned(),
                    msg_id: msg_id.into(),
                },
                server: "n1".to_owned(),
                is_reply: event.starts_with('<'),
                kind: "gossip".to_owned(),
                key: None,
                value: None,
                from: None,
                is_not_found: false,
            };
            if message.is_reply {
                tracker.on_reply_delivered(&message.request);
            } else {
                tracker.on_request_sent(msg_id.into(), &message);
            }
        }
        tracker.finish().get("n0").map(|request| request.sent)
    }

    #[test]
    fn node_that_has_done_without_a_reply_does_not_wait_for_one() {
        assert_eq!(awaited(">1 <1 serve >2 serve <2 >3"), Some(3));
        assert_eq!(awaited(">1 <1 serve >2 serve >3"), None);
    }

    #[test]
    fn answered_retry_ends_the_wait() {
        assert_eq!(awaited(">1 >2"), Some(1));
        assert_eq!(awaited(">1 >2 <2"), None);
    }
}
