//! Explains why a value is missing on a node: its path, the dropped messages, the neighbors that
//! had it, and the faults involved.

use swelkie_checkers::{Anomaly, Nanos};
use swelkie_engine::{DropReason, FaultRecord};
use swelkie_protocol::text::{list, short};
use swelkie_protocol::units::timestamp;
use swelkie_protocol::{NodeId, Time};

use super::path::{Arrival, EndpointState, Path};
use super::trace::DropGroup;
use super::{INFERRED_CAVEAT, Propagation, is_missing_value};
use crate::faults::{escape, format_faults, overlaps};

/// The number of hops shown at each end of a long path.
const HOPS_PER_END: usize = 4;
/// The maximum number of nodes in a list.
const MAX_NAMES: usize = 4;
/// The maximum number of times or unreached endpoints in a list.
const MAX_ITEMS: usize = 3;

impl Propagation {
    /// Explains a `lost`, `partial` or `vanished` anomaly from the journal and the faults.
    ///
    /// `healed` is the time at which the last fault ended. Returns `None` for other anomalies, or
    /// if the value was not traced.
    pub(crate) fn explain(
        &self,
        anomaly: &Anomaly,
        faults: &[FaultRecord],
        healed: Option<Time>,
    ) -> Option<String> {
        if !is_missing_value(anomaly) {
            return None;
        }
        let value = self.added.find(anomaly.value.as_deref()?)?;
        let path = self.path(value)?;
        let node = anomaly.node?;
        let endpoint = path.endpoints.get(node)?;

        let description = self.describe(&path, node);
        if endpoint.has_value() {
            return Some(format!("{description}. The network delivered the value."));
        }

        let responsible: Vec<&FaultRecord> = faults
            .iter()
            .filter(|fault| is_responsible(fault, &path, endpoint))
            .collect();
        let attribution = if responsible.is_empty() {
            let added = self.added.add_times(value)?.invoked;
            describe_active_faults(faults, added, healed.map_or(Nanos::MAX, Time::nanos))
        } else {
            format!("Faults involved: {}", format_faults(&responsible))
        };
        Some(format!("{description}. {attribution}."))
    }

    /// Returns the peers that could have sent the value to `node`, with the time at which each
    /// first received it.
    ///
    /// The peers are the node's neighbors in the topology and every endpoint that sent it a message.
    #[must_use]
    pub fn upstream_peers(&self, path: &Path, node: usize) -> Vec<(NodeId, Option<Nanos>)> {
        self.upstream(node)
            .map(|peer| {
                let first = path.first_arrival(peer);
                let received = first.map(|arrival| path.arrivals[arrival].at_ns);
                (self.endpoints.names[peer].clone(), received)
            })
            .collect()
    }

    /// Describes how far a value propagated toward `node`.
    pub(super) fn describe(&self, path: &Path, node: usize) -> String {
        let value = short(&path.value);
        let Some(nearest) = self.nearest_arrival(path, node) else {
            let attempts: Vec<String> = unreached(path).map(describe_inbound).collect();
            if attempts.is_empty() {
                return format!("{value} reached no node; no request containing it was sent");
            }
            return format!("{value} reached no node; {}", attempts.join("; "));
        };

        let mut clauses = vec![format!("{value}: {}", format_path(&path.chain(nearest)))];
        let endpoint = &path.endpoints[node];
        let ever_arrived = endpoint.latest.is_some();
        if !ever_arrived {
            clauses.extend(self.describe_unreached(path, node));
        } else if !endpoint.has_value() {
            // The node restarted after the value arrived, and has not received the value again.
            let restarts: Vec<String> = endpoint
                .restarts_ns
                .iter()
                .copied()
                .map(timestamp)
                .collect();
            let restarts = list(&restarts, MAX_ITEMS);
            clauses.push(format!(
                "{} restarted at {restarts}",
                endpoint.name.as_str()
            ));
            clauses.push(describe_inbound(endpoint));
        }

        let mut text = clauses.join("; ");
        if !path.exact {
            text += INFERRED_CAVEAT;
        }
        text
    }

    /// Returns clauses on where a value that never reached `node` got stuck.
    fn describe_unreached(&self, path: &Path, node: usize) -> Vec<String> {
        let endpoint = &path.endpoints[node];
        let mut clauses = vec![describe_inbound(endpoint)];
        if let Some(neighbors) = self.describe_neighbors(path, node) {
            clauses.push(neighbors);
        }
        // If nothing was sent to the node, the value may have been dropped further upstream.
        if !endpoint.has_undelivered() {
            clauses.extend(unreached(path).take(MAX_ITEMS).map(describe_inbound));
        }

        let nodes = &path.endpoints[..self.endpoints.nodes];
        let reached = nodes.iter().filter(|node| node.latest.is_some()).count();
        clauses.push(format!("it reached {reached} of {} nodes", nodes.len()));
        clauses
    }

    /// Returns the latest arrival at the node, or else at one of its peers, or else anywhere.
    fn nearest_arrival(&self, path: &Path, node: usize) -> Option<usize> {
        let at_peers = self
            .upstream(node)
            .filter_map(|peer| path.first_arrival(peer));
        let anywhere =
            (0..path.endpoints.len()).filter_map(|endpoint| path.first_arrival(endpoint));
        path.endpoints[node]
            .latest
            .or_else(|| at_peers.max())
            .or_else(|| anywhere.max())
    }

    /// Formats which of the node's peers had the value: `n4's neighbors n1 and n3 had it`.
    fn describe_neighbors(&self, path: &Path, node: usize) -> Option<String> {
        let name = path.endpoints[node].name.as_str();
        let peers = self.upstream_peers(path, node);
        let all: Vec<&str> = peers.iter().map(|(peer, _)| peer.as_str()).collect();
        let holders: Vec<&str> = peers
            .iter()
            .filter(|(_, received)| received.is_some())
            .map(|(peer, _)| peer.as_str())
            .collect();

        let neighbors = list(&all, MAX_NAMES);
        Some(match (all.len(), holders.len()) {
            (0, _) => return None,
            (1, 0) => format!("{name}'s only neighbor {neighbors} did not have it"),
            (1, _) => format!("{name}'s only neighbor {neighbors} had it"),
            (_, 0) => format!("none of {name}'s neighbors {neighbors} had it"),
            _ if holders == all => format!("{name}'s neighbors {neighbors} had it"),
            _ => {
                let holders = list(&holders, MAX_NAMES);
                format!("of {name}'s neighbors {neighbors}, only {holders} had it")
            }
        })
    }
}

/// Returns the endpoints to which the value was sent but never delivered.
fn unreached(path: &Path) -> impl Iterator<Item = &EndpointState> {
    path.endpoints
        .iter()
        .filter(|endpoint| endpoint.latest.is_none() && endpoint.has_undelivered())
}

/// Returns `true` if `fault` dropped a message on the value's way to `endpoint`, or kept the node
/// down while it had the value or should have received it.
fn is_responsible(fault: &FaultRecord, path: &Path, endpoint: &EndpointState) -> bool {
    if endpoint.has_drops_by(fault) {
        return true;
    }
    let Some(arrival) = endpoint.latest else {
        // If nothing was sent to the endpoint, the value may have been dropped further upstream.
        return !endpoint.has_undelivered()
            && unreached(path)
                .take(MAX_ITEMS)
                .any(|upstream| upstream.has_drops_by(fault));
    };

    let received = path.arrivals[arrival].at_ns;
    fault.took_down(endpoint.name.as_str()).is_some()
        && endpoint
            .restarts_ns
            .last()
            .is_some_and(|&restart| overlaps(fault, received, restart))
}

/// Lists the faults that had an effect while a value should have spread, without blaming them.
fn describe_active_faults(faults: &[FaultRecord], added: Nanos, healed: Nanos) -> String {
    let active: Vec<&FaultRecord> = faults
        .iter()
        .filter(|fault| fault.affected > 0 && overlaps(fault, added, healed))
        .collect();
    if active.is_empty() {
        return "No fault affected a node or a message after it was added".to_owned();
    }
    let active = format_faults(&active);
    format!("Faults in effect after it was added: {active}")
}

/// Formats a path as `c3 → n0 at 1.200 s → n1 at 1.301 s`.
fn format_path(arrivals: &[&Arrival]) -> String {
    let mut steps: Vec<String> = arrivals
        .iter()
        .map(|arrival| format!("{} at {}", arrival.to.as_str(), timestamp(arrival.at_ns)))
        .collect();
    let hidden = steps.len().saturating_sub(2 * HOPS_PER_END);
    if hidden > 0 {
        let middle = HOPS_PER_END..HOPS_PER_END + hidden;
        steps.splice(middle, [format!("… {hidden} more …")]);
    }
    format!("{} → {}", arrivals[0].from.as_str(), steps.join(" → "))
}

/// Describes the messages with the value that were sent to an endpoint since its last arrival.
fn describe_inbound(endpoint: &EndpointState) -> String {
    let outcome = match (describe_dropped(endpoint), endpoint.in_flight) {
        (None, 0) => "no message containing it was sent".to_owned(),
        (None, 1) => "1 message containing it is still in flight".to_owned(),
        (None, in_flight) => format!("{in_flight} messages containing it are still in flight"),
        (Some(dropped), 0) => dropped,
        (Some(dropped), in_flight) => format!("{dropped}, {in_flight} still in flight"),
    };
    let name = endpoint.name.as_str();
    match endpoint.latest {
        Some(_) => format!("to {name}: {outcome} after the last delivery to {name}"),
        None => format!("to {name}: {outcome}"),
    }
}

/// Describes the dropped messages to an endpoint, or returns `None` if there are none.
fn describe_dropped(endpoint: &EndpointState) -> Option<String> {
    let name = endpoint.name.as_str();
    let reasons = match &endpoint.dropped[..] {
        [] => return None,
        [only] => describe_drops(only, name),
        several => {
            let groups: Vec<String> = several
                .iter()
                .map(|drops| format!("{}: {}", drops.count, describe_drops(drops, name)))
                .collect();
            groups.join("; ")
        }
    };
    Some(
        match endpoint.dropped.iter().map(|drops| drops.count).sum() {
            1_u64 => format!("1 message containing it was dropped ({reasons})"),
            count => format!("{count} messages containing it were dropped ({reasons})"),
        },
    )
}

/// Formats a group of drops as `blocked by partition-1 at 1.310 s and 1.412 s`.
fn describe_drops(drops: &DropGroup, node: &str) -> String {
    let culprit = match &drops.fault {
        Some(name) => escape(name),
        None => "the network".to_owned(),
    };
    let reason = match drops.reason {
        DropReason::Partition => format!("blocked by {culprit}"),
        DropReason::Loss => format!("lost by {culprit}"),
        DropReason::NodeDown => format!("{node} was down"),
        DropReason::UnknownDestination
        | DropReason::ClientGone
        | DropReason::NotARequest
        | DropReason::NoSocket => drops.reason.as_str().to_owned(),
    };

    // Only the first few times are recorded, so a larger group is shown as a range.
    if drops.count as usize > drops.times_ns.len() {
        let first = timestamp(drops.times_ns[0]);
        return format!("{reason} between {first} and {}", timestamp(drops.last_ns));
    }
    let mut times: Vec<String> = drops.times_ns.iter().copied().map(timestamp).collect();
    times.dedup();
    format!("{reason} at {}", list(&times, times.len()))
}
