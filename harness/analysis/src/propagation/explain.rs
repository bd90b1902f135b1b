//! Explains why a value is missing on a node: its path, the dropped messages, the neighbors that
//! had it, and the faults involved.

use swelkie_checkers::{Anomaly, Nanos};
use swelkie_engine::FaultRecord;
use swelkie_protocol::text::{excerpt, list, short};
use swelkie_protocol::units::timestamp;
use swelkie_protocol::{NodeId, Time};

use super::path::{Arrival, EndpointState, Path};
use super::trace::DropGroup;
use super::{Propagation, is_missing_value};

/// The number of hops shown at each end of a long path.
const HOPS_PER_END: usize = 4;
/// The maximum number of nodes in a list.
const MAX_NAMES: usize = 4;
/// The maximum number of times, faults or unreached endpoints in a list.
const MAX_ITEMS: usize = 3;

impl Propagation {
    /// Explains a `lost`, `partial` or `vanished` anomaly from the journal and the faults.
    ///
    /// `healed` is the time at which the last fault ended. Returns `None` for other anomalies, or
    /// if the value was not traced.
    #[must_use]
    pub fn explain(
        &self,
        anomaly: &Anomaly,
        faults: &[FaultRecord],
        healed: Option<Time>,
    ) -> Option<String> {
        let text = anomaly
            .value
            .as_deref()
            .filter(|_| is_missing_value(anomaly))?;
        let value = self.added.find(text)?;
        let (path, node) = (self.path(value)?, anomaly.node?);
        let add = self.added.add_times(value)?;
        let endpoint = path
            .endpoints
            .get(node)
            .filter(|endpoint| !endpoint.service)?;
        let text = self.describe(&path, node);
        if endpoint.has_value() {
            return Some(format!("{text}. The network delivered the value."));
        }
        let responsible: Vec<&FaultRecord> = (faults.iter())
            .filter(|fault| is_responsible(fault, &path, endpoint))
            .collect();
        let since = add.invoked;
        let until = healed.map_or(Nanos::MAX, Time::nanos);
        let active = |fault: &&FaultRecord| fault.affected > 0 && overlaps(fault, since, until);
        let attribution = match responsible.as_slice() {
            [] => match faults.iter().filter(active).collect::<Vec<_>>().as_slice() {
                [] => "No fault affected a node or a message after it was added".to_owned(),
                active => format!(
                    "Faults in effect after it was added: {}",
                    format_faults(active)
                ),
            },
            responsible => format!("Faults involved: {}", format_faults(responsible)),
        };
        Some(format!("{text}. {attribution}."))
    }

    /// Returns the peers that could have sent the value to `node`, with the time at which each
    /// first received it.
    ///
    /// The peers are the node's neighbors in the topology and every endpoint that sent it a message.
    #[must_use]
    pub fn upstream_peers(&self, path: &Path, node: usize) -> Vec<(NodeId, Option<Nanos>)> {
        let peers = self.endpoints.upstream(node as u32).map(|peer| {
            let first = path.first_arrival(peer as usize);
            let received = first.map(|arrival| path.arrivals[arrival].at_ns);
            (self.endpoints.names[peer as usize].clone(), received)
        });
        peers.collect()
    }

    /// Describes how far a value propagated toward `node`.
    #[must_use]
    pub fn describe(&self, path: &Path, node: usize) -> String {
        let value = short(&path.value);
        let Some(last) = self.nearest_arrival(path, node) else {
            let attempts: Vec<String> = unreached(path).map(describe_inbound).collect();
            let no_request = "no request containing it was sent".to_owned();
            let attempts = if attempts.is_empty() {
                no_request
            } else {
                attempts.join("; ")
            };
            return format!("{value} reached no node; {attempts}");
        };
        let endpoint = &path.endpoints[node];
        let mut text = format!("{value}: {}", format_path(&path.chain(last)));
        if endpoint.latest.is_none() {
            text += &format!(
                "; {}{}",
                describe_inbound(endpoint),
                self.describe_neighbors(path, node)
            );
            if !endpoint.has_undelivered() {
                for endpoint in unreached(path).take(MAX_ITEMS) {
                    text += &format!("; {}", describe_inbound(endpoint));
                }
            }
            let nodes = path.endpoints.iter().filter(|endpoint| !endpoint.service);
            let reached = nodes
                .clone()
                .filter(|endpoint| endpoint.latest.is_some())
                .count();
            text += &format!("; it reached {reached} of {} nodes", nodes.count());
        } else if !endpoint.has_value() {
            let restarts: Vec<String> = endpoint
                .restarts_ns
                .iter()
                .copied()
                .map(timestamp)
                .collect();
            let (name, restarts) = (endpoint.name.as_str(), list(&restarts, MAX_ITEMS));
            text += &format!(
                "; {name} restarted at {restarts}; {}",
                describe_inbound(endpoint)
            );
        }
        if !path.exact {
            text += " (message contents are inferred)";
        }
        text
    }

    /// Returns the latest arrival at the node, or else at one of its peers, or else anywhere.
    fn nearest_arrival(&self, path: &Path, node: usize) -> Option<usize> {
        let peers = self.endpoints.upstream(node as u32);
        let at_peers = peers.filter_map(|peer| path.first_arrival(peer as usize));
        let anywhere =
            (0..path.endpoints.len()).filter_map(|endpoint| path.first_arrival(endpoint));
        let latest = path.endpoints[node].latest;
        latest.or_else(|| at_peers.max()).or_else(|| anywhere.max())
    }

    /// Formats which of the node's peers had the value: `; n4's neighbors n1 and n3 had it`.
    fn describe_neighbors(&self, path: &Path, node: usize) -> String {
        let name = path.endpoints[node].name.as_str();
        let all = self.upstream_peers(path, node);
        let had = all.iter().filter(|(_, received)| received.is_some());
        let names = |(name, _): &(NodeId, _)| name.as_str().to_owned();
        let had: Vec<String> = had.map(names).collect();
        let all: Vec<String> = all.iter().map(names).collect();
        match (had.len(), all.len()) {
            (_, 0) => String::new(),
            (0, 1) => format!("; {name}'s only neighbor {} did not have it", all[0]),
            (0, _) => format!(
                "; none of {name}'s neighbors {} had it",
                list(&all, MAX_NAMES)
            ),
            (1, 1) => format!("; {name}'s only neighbor {} had it", had[0]),
            (some, many) if some == many => {
                format!("; {name}'s neighbors {} had it", list(&had, MAX_NAMES))
            }
            (_, _) => format!(
                "; of {name}'s neighbors {}, only {} had it",
                list(&all, MAX_NAMES),
                list(&had, MAX_NAMES)
            ),
        }
    }
}

/// Returns the endpoints to which the value was sent but never delivered.
fn unreached(path: &Path) -> impl Iterator<Item = &EndpointState> {
    let endpoints = path.endpoints.iter();
    endpoints.filter(|endpoint| endpoint.latest.is_none() && endpoint.has_undelivered())
}

fn overlaps(fault: &FaultRecord, since: Nanos, until: Nanos) -> bool {
    let started = fault.start.is_some_and(|started| started.nanos() <= until);
    started && fault.end.is_none_or(|end| end.nanos() >= since)
}

/// Returns `true` if `fault` dropped a message on the value's way to `endpoint`, or kept the node
/// down while it had the value or should have received it.
fn is_responsible(fault: &FaultRecord, path: &Path, endpoint: &EndpointState) -> bool {
    if dropped_messages(fault, endpoint) {
        return true;
    }
    let Some(arrival) = endpoint.latest else {
        // If nothing was sent to the endpoint, the value may have been dropped further upstream.
        return !endpoint.has_undelivered()
            && unreached(path)
                .take(MAX_ITEMS)
                .any(|upstream| dropped_messages(fault, upstream));
    };

    let received = path.arrivals[arrival].at_ns;
    fault.took_down(endpoint.name.as_str()).is_some()
        && endpoint
            .restarts_ns
            .last()
            .is_some_and(|&restart| overlaps(fault, received, restart))
}

/// Returns `true` if `fault` dropped a message with the value to `endpoint`, or kept the node down
/// when such a message arrived.
pub(crate) fn dropped_messages(fault: &FaultRecord, endpoint: &EndpointState) -> bool {
    endpoint.dropped.iter().any(|drops| {
        if drops.reason == "node-down" {
            fault.took_down(endpoint.name.as_str()).is_some()
                && overlaps(fault, drops.times_ns[0], drops.last_ns)
        } else {
            drops.fault.as_ref() == Some(&fault.name)
        }
    })
}

/// Formats faults as `partition-1 (<summary>, 1.250 s to 3.000 s, affected 40 messages)`.
pub(crate) fn format_faults(faults: &[&FaultRecord]) -> String {
    let format_fault = |fault: &&FaultRecord| {
        let (name, summary) = (escape(&fault.name), escape(&fault.summary));
        let start = fault.start.map_or(0, Time::nanos);
        let end = fault.end.map(Time::nanos);
        let end = end.map_or_else(|| "the end".to_owned(), timestamp);
        let start = timestamp(start);
        let affected = fault.describe_affected();
        format!("{name} ({summary}, {start} to {end}, affected {affected})")
    };
    list(
        &faults.iter().map(format_fault).collect::<Vec<_>>(),
        MAX_ITEMS,
    )
}

/// Escapes and truncates untrusted text for a terminal.
fn escape(text: &str) -> String {
    excerpt(text.as_bytes(), 80)
}

/// Formats a path as `c3 → n0 at 1.200 s → n1 at 1.301 s`.
fn format_path(steps: &[&Arrival]) -> String {
    let mut text = steps[0].from.as_str().to_owned();
    let hidden = steps.len().saturating_sub(2 * HOPS_PER_END);
    for (index, step) in steps.iter().enumerate() {
        if hidden == 0 || !(HOPS_PER_END..HOPS_PER_END + hidden).contains(&index) {
            text += &format!(" → {} at {}", step.to.as_str(), timestamp(step.at_ns));
        } else if index == HOPS_PER_END {
            text += &format!(" → … {hidden} more …");
        }
    }
    text
}

/// Describes the messages with the value that were sent to an endpoint since its last arrival.
fn describe_inbound(endpoint: &EndpointState) -> String {
    let (name, drops) = (endpoint.name.as_str(), &endpoint.dropped);
    let since = match endpoint.latest {
        Some(_) => format!(" after the last delivery to {name}"),
        None => String::new(),
    };
    let reasons = drops
        .iter()
        .map(|group| describe_drops(group, name, drops.len() > 1));
    let reasons = reasons.collect::<Vec<_>>().join("; ");
    let dropped = match drops.iter().map(|drops| drops.count).sum::<u64>() {
        0 => String::new(),
        1 => format!("1 message containing it was dropped ({reasons})"),
        many => format!("{many} messages containing it were dropped ({reasons})"),
    };
    let outcome = match (dropped.is_empty(), endpoint.in_flight) {
        (true, 0) => "no message containing it was sent".to_owned(),
        (true, 1) => "1 message containing it is still in flight".to_owned(),
        (true, in_flight) => format!("{in_flight} messages containing it are still in flight"),
        (false, 0) => dropped,
        (false, in_flight) => format!("{dropped}, {in_flight} still in flight"),
    };
    format!("to {name}: {outcome}{since}")
}

/// Formats a group of drops as `blocked by partition-1 at 1.310 s and 1.412 s`.
fn describe_drops(drops: &DropGroup, node: &str, show_count: bool) -> String {
    let fault = match drops.fault.as_deref() {
        Some("network") | None => "the network".to_owned(),
        Some(name) => escape(name),
    };
    let reason = match drops.reason.as_str() {
        "partition" => format!("blocked by {fault}"),
        "loss" => format!("lost by {fault}"),
        "node-down" => format!("{node} was down"),
        other => escape(other),
    };
    let times = &drops.times_ns;
    let when = if drops.count as usize > times.len() {
        format!(
            "between {} and {}",
            timestamp(times[0]),
            timestamp(drops.last_ns)
        )
    } else {
        let mut times: Vec<String> = times.iter().copied().map(timestamp).collect();
        times.dedup();
        format!("at {}", list(&times, times.len()))
    };
    match show_count {
        true => format!("{}: {reason} {when}", drops.count),
        false => format!("{reason} {when}"),
    }
}
