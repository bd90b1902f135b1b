//! The periods in which nodes were down, according to the journal and the faults.

use swelkie_checkers::{History, Nanos};
use swelkie_engine::FaultRecord;
use swelkie_faults::FaultKind;
use swelkie_protocol::text::short;
use swelkie_protocol::units::timestamp;

use crate::propagation::{Arrival, Propagation};

/// The time between two incarnations of a node, or after the last one. An incarnation lasts from
/// one start of the node's process until its end.
pub(super) struct NodeOutage<'a> {
    pub node: usize,
    /// The faults that took the node down or undid its disk writes, earliest first.
    pub faults: Vec<&'a FaultRecord>,
    /// The time at which the first of the `faults` took the node down.
    killed: Option<Nanos>,
    /// The start of the next incarnation, or `None` if the node stayed down.
    pub restart: Option<Nanos>,
}

impl NodeOutage<'_> {
    /// Returns the time at which a fault took the node down, or `None` if the node exited itself.
    pub(super) fn killed(&self) -> Option<Nanos> {
        self.killed
    }

    /// Formats the outage: `was killed by kill-1 at 2.422 s, and restarted at 3.100 s`.
    pub(super) fn describe(&self) -> String {
        let start = match self.killed() {
            Some(time) => {
                let fault = short(&self.faults[0].name);
                let time = timestamp(time);
                if self.faults[0].scope.action == FaultKind::DiskError {
                    format!("gave up on an error of {fault} at {time}")
                } else {
                    format!("was killed by {fault} at {time}")
                }
            }
            None => "exited".to_owned(),
        };
        match self.restart {
            Some(time) => format!("{start}, and restarted at {}", timestamp(time)),
            None => format!("{start}, and stayed down"),
        }
    }
}

/// The outages of each endpoint (node or service), in order. Incarnations count from 1, so the
/// outage at index `i` ends incarnation `i + 1`.
pub(super) struct NodeOutages<'a> {
    by_endpoint: Vec<Vec<NodeOutage<'a>>>,
    history: &'a History,
}

impl<'a> NodeOutages<'a> {
    /// Derives the outages of each endpoint from the starts of its incarnations.
    pub(super) fn new(
        propagation: &Propagation,
        history: &'a History,
        faults: &'a [FaultRecord],
    ) -> NodeOutages<'a> {
        let mut by_endpoint = Vec::new();
        for (node, name) in propagation.endpoints().iter().enumerate() {
            let starts = propagation.incarnations(node);
            let mut kills: Vec<(Nanos, &FaultRecord)> = faults
                .iter()
                .filter_map(|fault| Some((fault.took_down(name.as_str())?.nanos(), fault)))
                .collect();
            kills.sort_by_key(|&(time, _)| time);

            let mut outages = Vec::new();
            for (index, &start) in starts.iter().enumerate() {
                // The last incarnation ends in an outage only if the node stayed down.
                let restart = starts.get(index + 1).copied();
                if restart.is_none() && !stayed_down(history, node) {
                    break;
                }

                // The first outage has no lower bound, because a fault can take a node down before
                // its first `init` is delivered. The upper bound is inclusive because, without
                // latency, a fault has the same time as the restart that follows it.
                let first = kills.partition_point(|&(time, _)| index > 0 && time <= start);
                let end = kills.partition_point(|&(time, _)| time <= restart.unwrap_or(Nanos::MAX));
                let own = &kills[first..end];
                outages.push(NodeOutage {
                    node,
                    faults: own.iter().map(|&(_, fault)| fault).collect(),
                    killed: own.first().map(|&(time, _)| time),
                    restart,
                });
            }
            by_endpoint.push(outages);
        }
        NodeOutages {
            by_endpoint,
            history,
        }
    }

    /// Returns `true` if the endpoint is a node that crashed or was killed permanently.
    pub(super) fn stayed_down(&self, endpoint: usize) -> bool {
        stayed_down(self.history, endpoint)
    }

    /// Returns the last outage of an endpoint.
    pub(super) fn last(&self, endpoint: usize) -> Option<&NodeOutage<'a>> {
        self.by_endpoint[endpoint].last()
    }

    /// Returns the outages of an endpoint that had not ended by `time`.
    pub(super) fn since(&self, endpoint: usize, time: Nanos) -> &[NodeOutage<'a>] {
        let outages = &self.by_endpoint[endpoint];
        let ended =
            outages.partition_point(|outage| outage.restart.is_some_and(|restart| restart <= time));
        &outages[ended..]
    }

    /// Returns the outages of the recipient after `arrival`. This compares incarnations, because an
    /// arrival and a restart can have the same time.
    pub(super) fn after(&self, arrival: &Arrival) -> &[NodeOutage<'a>] {
        let earlier = arrival.incarnation.saturating_sub(1);
        let outages = &self.by_endpoint[arrival.endpoint];
        outages.get(earlier..).unwrap_or_default()
    }
}

fn stayed_down(history: &History, endpoint: usize) -> bool {
    let node = history.nodes.get(endpoint);
    node.is_some_and(|node| !node.checked)
}
