//! The path of a value through the cluster, for explanations, HTML reports and exports.

use serde::Serialize;
use swelkie_checkers::{Nanos, ValueId};
use swelkie_engine::{DropReason, FaultRecord};
use swelkie_protocol::{NodeId, Time};

use super::Propagation;
use super::trace::{Attempts, DropGroup, Loss, ValueTrace};

/// The arrivals of one value, and its final state at each node and service.
#[derive(Clone, Debug, Serialize)]
pub struct Path {
    /// The value, as JSON text.
    pub value: String,
    /// The value's id in the history.
    #[serde(skip)]
    pub value_id: ValueId,
    /// `false` if the contents of messages were inferred.
    pub exact: bool,
    /// The arrivals, in chronological order.
    pub arrivals: Vec<Arrival>,
    /// The final state at each node, followed by that at each service.
    pub endpoints: Vec<EndpointState>,
    /// Every dropped message that contained the value. Empty unless details were requested.
    #[serde(skip)]
    pub losses: Vec<Loss>,
}

/// The sending of a value to a node or service that lacked it.
#[derive(Clone, Copy, Debug)]
pub struct Hop {
    /// The index of the arrival that gave the sender the value.
    pub parent: usize,
    /// The send time.
    pub sent: Nanos,
    /// The index of the arrival that resulted, or `None` if the value is still in flight.
    pub arrival: Option<usize>,
}

/// The first delivery of a value to one incarnation of a node or service. Each restart begins a new
/// incarnation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Arrival {
    /// The actual sender, regardless of the `src` it claims.
    pub from: NodeId,
    /// The recipient.
    pub to: NodeId,
    /// The recipient's index in [`Path::endpoints`].
    pub endpoint: usize,
    /// The delivery time, in nanoseconds since the start of the run.
    pub at_ns: Nanos,
    /// The message's id in the journal.
    pub message: u64,
    /// The recipient's incarnation, starting at 1, or 0 if the journal has no `init` for it.
    pub incarnation: usize,
    /// The number of nodes and services that forwarded the value: 0 if a client sent it.
    pub hops: usize,
    /// The index of the arrival that gave the sender the value, or `None` if there is none.
    pub parent: Option<usize>,
    /// The dropped messages that carried the value to this recipient since the last delivery.
    pub dropped_before: Vec<DropGroup>,
}

/// The final state of a value at a node or service.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct EndpointState {
    /// The name of the node or service.
    pub name: NodeId,
    /// `true` for a service.
    pub service: bool,
    /// The index of the latest arrival here, or `None` if the value never arrived.
    pub latest: Option<usize>,
    /// The times at which the node restarted after that arrival.
    pub restarts_ns: Vec<Nanos>,
    /// The number of deliveries to an incarnation that already had the value.
    pub redundant_deliveries: u64,
    /// The messages with the value to this endpoint that were dropped since the last delivery.
    pub dropped: Vec<DropGroup>,
    /// The same messages, by sender.
    #[serde(skip)]
    pub attempts: Vec<Attempts>,
    /// The number of messages with the value that were in flight to here when recording ended.
    pub in_flight: u64,
}

impl EndpointState {
    /// Returns `true` if messages with the value are in flight to this endpoint or were dropped.
    #[must_use]
    pub fn has_undelivered(&self) -> bool {
        self.in_flight > 0 || !self.dropped.is_empty()
    }

    /// Returns `true` if `fault` dropped a message with the value to this endpoint, or kept the
    /// node down when such a message arrived.
    pub(crate) fn has_drops_by(&self, fault: &FaultRecord) -> bool {
        self.dropped.iter().any(|drops| {
            if drops.reason == DropReason::NodeDown {
                fault.took_down(self.name.as_str()).is_some()
                    && fault.overlaps(Time(drops.times_ns[0]), Time(drops.last_ns))
            } else {
                drops.fault.as_ref() == Some(&fault.name)
            }
        })
    }
}

impl Path {
    /// Returns the index of the first arrival at an endpoint.
    #[must_use]
    pub fn first_arrival(&self, endpoint: usize) -> Option<usize> {
        self.arrivals
            .iter()
            .position(|arrival| arrival.endpoint == endpoint)
    }
}

impl Propagation {
    /// Returns the paths of the traced values in query order, or none if the analysis was skipped.
    pub fn paths(&self) -> impl Iterator<Item = Path> {
        self.traces.iter().map(|trace| self.build_path(trace))
    }

    /// Returns the path of a value, or `None` if it was not traced.
    #[must_use]
    pub fn path(&self, value: ValueId) -> Option<Path> {
        Some(self.build_path(self.traces.get(value)?))
    }

    /// Returns `true` if a value has a path.
    pub(crate) fn is_traced(&self, value: ValueId) -> bool {
        self.traces.get(value).is_some()
    }

    /// Returns the hops of a traced value, in the order in which they were sent.
    pub(crate) fn hops(&self, value: ValueId) -> Vec<Hop> {
        let Some(trace) = self.traces.get(value) else {
            return Vec::new();
        };

        let mut hops = Vec::new();
        for (index, arrival) in trace.arrivals.iter().enumerate() {
            if let Some(parent) = arrival.parent {
                hops.push(Hop {
                    parent,
                    sent: arrival.sent,
                    arrival: Some(index),
                });
            }
        }
        for endpoint in 0..self.endpoints.names.len() {
            let inbound = self.traces.inbound(trace, endpoint);
            if inbound.in_flight > 0
                && inbound.latest.is_none()
                && let (sent, Some(parent)) = inbound.in_flight_since
            {
                hops.push(Hop {
                    parent: parent as usize,
                    sent,
                    arrival: None,
                });
            }
        }
        hops.sort_by_key(|hop| hop.sent);
        hops
    }

    fn build_path(&self, trace: &ValueTrace) -> Path {
        let endpoints = (0..self.endpoints.names.len())
            .map(|endpoint| self.endpoint_state(trace, endpoint))
            .collect();
        Path {
            value: trace.text.clone(),
            value_id: trace.value,
            exact: self.source.exact,
            arrivals: self.build_arrivals(trace),
            endpoints,
            losses: trace.losses.clone(),
        }
    }

    /// Converts the arrivals of `trace`, and counts the hops of each. Parents precede their
    /// children.
    fn build_arrivals(&self, trace: &ValueTrace) -> Vec<Arrival> {
        let mut arrivals: Vec<Arrival> = Vec::with_capacity(trace.arrivals.len());
        for arrival in &trace.arrivals {
            let is_from_client = self.endpoints.index_of(arrival.from.as_str()).is_none();
            let hops = if is_from_client {
                0
            } else if let Some(parent) = arrival.parent {
                arrivals[parent].hops + 1
            } else {
                // A sender that never received the value counts as its origin.
                1
            };

            arrivals.push(Arrival {
                from: arrival.from.clone(),
                to: self.endpoints.names[arrival.endpoint as usize].clone(),
                endpoint: arrival.endpoint as usize,
                at_ns: arrival.time,
                message: arrival.message,
                incarnation: arrival.incarnation,
                hops,
                parent: arrival.parent,
                dropped_before: arrival.dropped_before.clone(),
            });
        }
        arrivals
    }

    /// Returns what `trace` shows about one endpoint at the end of the run.
    fn endpoint_state(&self, trace: &ValueTrace, endpoint: usize) -> EndpointState {
        let inbound = self.traces.inbound(trace, endpoint);
        let latest = inbound.latest.map(|arrival| arrival as usize);
        let restarts_ns = match latest {
            // These are the starts of the incarnations after the one that received the value.
            // Incarnations count from 1, so the number of an incarnation is the index of the next.
            Some(arrival) => {
                let incarnation = trace.arrivals[arrival].incarnation;
                self.endpoints.incarnations[endpoint][incarnation..].to_vec()
            }
            None => Vec::new(),
        };

        let dropped = inbound.dropped.as_deref().cloned().unwrap_or_default();
        EndpointState {
            name: self.endpoints.names[endpoint].clone(),
            service: endpoint >= self.endpoints.nodes,
            latest,
            restarts_ns,
            redundant_deliveries: inbound.redundant_deliveries,
            dropped: dropped.drops,
            attempts: dropped.attempts,
            in_flight: inbound.in_flight.into(),
        }
    }
}
