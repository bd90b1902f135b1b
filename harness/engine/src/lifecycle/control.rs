//! The `init` and `topology` requests, and their deadlines.

use std::collections::{BTreeMap, VecDeque};

use serde_json::json;
use swelkie_protocol::{Body, NodeId, Time};

/// The identity of a request. `msg_id`s count from 1 for each node, over all its incarnations.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct RequestId {
    pub node: usize,
    pub msg_id: u64,
}

/// A request without a reply.
#[derive(Clone, Copy)]
struct PendingRequest {
    incarnation: u32,
    deadline: Time,
}

/// The client that sends `init` and `topology`.
pub(super) struct ControlClient {
    /// The ids of all nodes, as a JSON array.
    node_ids: String,
    /// The ids of the initial members as a JSON array, if there are spares.
    members: Option<String>,
    /// The body of the `topology` request without its `msg_id`, if the workload sends one.
    topology: Option<Body>,
    /// The `msg_id` and body of the last `topology` request. A topology can be large, and most
    /// nodes get it with the same `msg_id`, so they share one allocation.
    last_topology: Option<(u64, Body)>,
    /// Number of requests sent to each node.
    sent: Vec<u64>,
    pending: BTreeMap<RequestId, PendingRequest>,
    /// The deadlines in ascending order. Entries that match no pending request are stale.
    deadlines: VecDeque<(Time, RequestId)>,
}

impl ControlClient {
    pub(super) fn new(nodes: &[NodeId], spares: usize, topology: Option<Body>) -> ControlClient {
        ControlClient {
            node_ids: json!(nodes).to_string(),
            members: (spares > 0).then(|| json!(nodes[..nodes.len() - spares]).to_string()),
            topology,
            last_topology: None,
            sent: vec![0; nodes.len()],
            pending: BTreeMap::new(),
            deadlines: VecDeque::new(),
        }
    }

    /// Registers a request to an incarnation of `node`, and returns its `msg_id`.
    pub(super) fn register(&mut self, node: usize, incarnation: u32, deadline: Time) -> u64 {
        self.sent[node] += 1;
        let msg_id = self.sent[node];

        let request = RequestId { node, msg_id };
        let pending = PendingRequest {
            incarnation,
            deadline,
        };
        self.pending.insert(request, pending);
        self.deadlines.push_back((deadline, request));
        msg_id
    }

    /// Returns the body of an `init` request to the node called `name`.
    pub(super) fn init_body(&self, name: &NodeId, msg_id: u64) -> Body {
        let name = serde_json::to_string(name).expect("strings should always serialize");
        let mut body = Body::concat(&[
            r#"{"type":"init","node_id":"#,
            &name,
            r#","node_ids":"#,
            &self.node_ids,
            "}",
        ]);
        if let Some(members) = &self.members {
            body = body.with_field("members", members);
        }
        body.with_field("msg_id", &msg_id.to_string())
    }

    pub(super) fn sends_topology(&self) -> bool {
        self.topology.is_some()
    }

    /// Returns the body of a `topology` request. Requires [`ControlClient::sends_topology`].
    pub(super) fn topology_body(&mut self, msg_id: u64) -> Body {
        if let Some((last_id, body)) = &self.last_topology
            && *last_id == msg_id
        {
            return body.clone();
        }

        let topology = self.topology.as_ref().expect("the workload has a topology");
        let body = topology.with_field("msg_id", &msg_id.to_string());
        self.last_topology = Some((msg_id, body.clone()));
        body
    }

    /// Returns `true` if the request was sent to any incarnation of its node.
    pub(super) fn has_sent(&self, request: RequestId) -> bool {
        (1..=self.sent[request.node]).contains(&request.msg_id)
    }

    /// Returns the incarnation that owes a reply to `request`, if any does.
    pub(super) fn awaited_incarnation(&self, request: RequestId) -> Option<u32> {
        Some(self.pending.get(&request)?.incarnation)
    }

    /// Stops waiting for a reply to `request`.
    pub(super) fn close(&mut self, request: RequestId) {
        self.pending.remove(&request);
    }

    /// Returns the earliest deadline of a pending request.
    pub(super) fn next_deadline(&mut self) -> Option<Time> {
        while let Some(&(deadline, request)) = self.deadlines.front() {
            let pending = self.pending.get(&request);
            if pending.is_some_and(|pending| pending.deadline == deadline) {
                return Some(deadline);
            }
            self.deadlines.pop_front();
        }
        None
    }

    /// Removes the earliest deadline and returns its request, which stays pending.
    pub(super) fn pop_deadline(&mut self) -> Option<RequestId> {
        let (_, request) = self.deadlines.pop_front()?;
        Some(request)
    }

    /// Moves the deadline of the node's pending requests to `deadline`.
    pub(super) fn postpone(&mut self, node: usize, deadline: Time) {
        let first = RequestId { node, msg_id: 0 };
        let last = RequestId {
            node,
            msg_id: u64::MAX,
        };
        for (&request, pending) in self.pending.range_mut(first..=last) {
            pending.deadline = deadline;
            let position = self
                .deadlines
                .partition_point(|&(other, _)| other <= deadline);
            self.deadlines.insert(position, (deadline, request));
        }
    }
}
