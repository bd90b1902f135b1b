//! Explains values that are missing from final reads by tracing the messages that contained them.

use std::collections::{BTreeMap, BTreeSet};

use swelkie_checkers::{History, MissingValue, Nanos, Outcome, Phase, Value};
use swelkie_engine::FaultRecord;
use swelkie_protocol::text::{counted, list, short};
use swelkie_protocol::units::timestamp;

use super::{ProvedCause, Records};
use crate::propagation::{EndpointState, Path, format_faults, is_responsible};

/// The reason why a value is missing on a node, according to the journal.
///
/// If several reasons apply to one value, the first variant wins, because the later ones may be
/// its consequences.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum LossCause {
    /// The node received the value, then restarted without it.
    LostOnRestart,
    /// The node received the value, but its reads do not return it.
    NotStored,
    /// The messages with the value were dropped, and the value was not resent.
    NotRetried,
    /// The value was never sent to the node.
    NeverSent,
    /// The value was still in flight when the final reads were invoked.
    TooLate,
}

impl LossCause {
    fn reason(self) -> &'static str {
        match self {
            LossCause::LostOnRestart => "lost-on-restart",
            LossCause::NotStored => "not-stored",
            LossCause::NotRetried => "not-retried",
            LossCause::NeverSent => "never-sent",
            LossCause::TooLate => "too-late",
        }
    }
}

/// A missing value and the path that it took.
struct MissingCase<'a> {
    missing: &'a MissingValue,
    path: Path,
}

/// The maximum number of nodes or faults to list by name.
const MAX_NAMES: usize = 5;

pub(super) fn find(
    missing: &[&MissingValue],
    propagation: &crate::propagation::Propagation,
    records: &Records,
) -> Vec<ProvedCause> {
    let last_read_times = last_reads(records.history);
    let mut groups: BTreeMap<(LossCause, &str), Vec<MissingCase>> = BTreeMap::new();
    for &missing in missing {
        let Some(path) = propagation.path(missing.value) else {
            continue;
        };
        let causes = missing
            .nodes
            .iter()
            .map(|&node| classify(&path, node, last_read_times[node]));
        if let Some(cause) = causes.min() {
            let cases = groups.entry((cause, missing.kind)).or_default();
            cases.push(MissingCase { missing, path });
        }
    }
    let found = groups.into_iter().map(|((cause, _), cases)| {
        let faults = responsible_faults(&cases, records.faults);
        let mut text = match cause {
            LossCause::LostOnRestart => describe_lost_on_restart(&cases, records),
            LossCause::NotStored => describe_not_stored(&cases, &last_read_times),
            LossCause::NotRetried => describe_not_retried(&cases, &faults),
            LossCause::NeverSent => describe_never_sent(&cases),
            LossCause::TooLate => format!(
                "{} when the run ended",
                describe_missing(&cases, "had not yet reached")
            ),
        };
        if !cases[0].path.exact {
            text += " (message contents are inferred)";
        }
        ProvedCause {
            reason: cause.reason(),
            text,
            faults: faults.iter().map(|fault| fault.name.clone()).collect(),
            cases: cases
                .iter()
                .map(|case| (case.missing.kind, case.missing.value))
                .collect(),
        }
    });
    found.collect()
}

/// Returns the invocation time of each node's last final read.
fn last_reads(history: &History) -> Vec<Nanos> {
    let mut times = vec![Nanos::MAX; history.nodes.len()];
    for operation in &history.operations {
        if operation.phase == Phase::Final {
            times[operation.node] = operation.invoked;
        }
    }
    times
}

fn classify(path: &Path, node: usize, last_read: Nanos) -> LossCause {
    let endpoint = &path.endpoints[node];
    let Some(latest) = endpoint.latest else {
        let was_dropped =
            |endpoint: &EndpointState| endpoint.latest.is_none() && !endpoint.dropped.is_empty();
        return if path
            .endpoints
            .iter()
            .any(|endpoint| endpoint.latest.is_none() && endpoint.in_flight > 0)
        {
            LossCause::TooLate
        } else if path.endpoints.iter().any(was_dropped) {
            LossCause::NotRetried
        } else {
            LossCause::NeverSent
        };
    };
    if !endpoint.restarts_ns.is_empty() {
        LossCause::LostOnRestart
    } else if path.arrivals[latest].at_ns >= last_read {
        LossCause::TooLate
    } else {
        LossCause::NotStored
    }
}

fn responsible_faults<'a>(
    cases: &[MissingCase],
    faults: &'a [FaultRecord],
) -> Vec<&'a FaultRecord> {
    let is_responsible = |fault: &&FaultRecord| {
        cases.iter().any(|case| {
            let mut endpoints = case
                .missing
                .nodes
                .iter()
                .map(|&node| &case.path.endpoints[node]);
            endpoints.any(|endpoint| {
                !endpoint.has_value() && is_responsible(fault, &case.path, endpoint)
            })
        })
    };
    faults.iter().filter(is_responsible).collect()
}

/// Formats the number of values missing per node: `7 values never reached n1; 5 never reached n0`.
fn describe_missing(cases: &[MissingCase], verb: &str) -> String {
    let mut by_node: BTreeMap<usize, usize> = BTreeMap::new();
    for &node in cases.iter().flat_map(|case| &case.missing.nodes) {
        *by_node.entry(node).or_default() += 1;
    }
    let mut by_count: BTreeMap<usize, Vec<&str>> = BTreeMap::new();
    for (node, count) in by_node {
        let name = cases[0].path.endpoints[node].name.as_str();
        by_count.entry(count).or_default().push(name);
    }
    let mut groups = by_count.into_iter().rev();
    let Some((count, names)) = groups.next() else {
        return String::new();
    };
    let subject = match cases.len() {
        1 => describe_values(cases),
        _ => count_values(count),
    };
    let text = format!("{subject} {verb} {}", list(&names, MAX_NAMES));
    let others: Vec<String> = groups
        .map(|(count, names)| format!("{count} {verb} {}", list(&names, MAX_NAMES)))
        .collect();
    match others.is_empty() {
        true => text,
        false => format!("{text}; {}", others.join("; ")),
    }
}

/// Formats one value as `value 17`, and several as `29 values`.
fn describe_values(cases: &[MissingCase]) -> String {
    match cases {
        [case] => format!("value {}", short(&case.path.value)),
        many => count_values(many.len()),
    }
}

fn count_values(count: usize) -> String {
    counted(count as u64, "value", "values")
}

fn pronoun(cases: &[MissingCase]) -> &'static str {
    if cases.len() == 1 { "it" } else { "them" }
}

fn describe_not_retried(cases: &[MissingCase], faults: &[&FaultRecord]) -> String {
    let them = pronoun(cases);
    let culprit = match faults {
        [] => "the network".to_owned(),
        [_] => format_faults(faults),
        many => {
            let names: Vec<String> = many.iter().map(|fault| short(&fault.name)).collect();
            list(&names, MAX_NAMES)
        }
    };
    format!(
        "{}. The messages containing {them} were dropped by {culprit}, and no node resent {them}",
        describe_missing(cases, "never reached")
    )
}

fn describe_never_sent(cases: &[MissingCase]) -> String {
    let them = pronoun(cases);
    format!(
        "{}. No message containing {them} was sent there",
        describe_missing(cases, "never reached")
    )
}

fn describe_not_stored(cases: &[MissingCase], last_read_times: &[Nanos]) -> String {
    let names: BTreeSet<usize> = (cases.iter())
        .flat_map(|case| {
            let nodes = case.missing.nodes.iter().copied();
            nodes.filter(|&node| {
                classify(&case.path, node, last_read_times[node]) == LossCause::NotStored
            })
        })
        .collect();
    let (case, node_name) = (&cases[0], |node: usize| {
        cases[0].path.endpoints[node].name.as_str()
    });
    let names: Vec<&str> = names.into_iter().map(node_name).collect();
    let node = case.missing.nodes.iter().copied();
    let mut node = node
        .filter(|&node| classify(&case.path, node, last_read_times[node]) == LossCause::NotStored);
    let example = node.next().and_then(|node| {
        let arrival = &case.path.arrivals[case.path.endpoints[node].latest?];
        let (from, to) = (arrival.from.as_str(), arrival.to.as_str());
        let (value, time) = (short(&case.path.value), timestamp(arrival.at_ns));
        Some(format!(
            ": {to} received value {value} from {from} at {time}"
        ))
    });
    format!(
        "{} received {}, but reads do not return {}{}",
        list(&names, MAX_NAMES),
        describe_values(cases),
        pronoun(cases),
        example.unwrap_or_default(),
    )
}

/// Formats `n1 acknowledged value 0 at 1.194 s, was killed by kill-1 at 2.422 s, and restarted …`.
fn describe_lost_on_restart(cases: &[MissingCase], records: &Records) -> String {
    let mut descriptions = cases
        .iter()
        .filter_map(|case| describe_restart(case, records));
    let text = descriptions.next().unwrap_or_default();
    match cases.len() {
        1 => text,
        count => format!("{text}. The same happened to {} more", count - 1),
    }
}

fn describe_restart(case: &MissingCase, records: &Records) -> Option<String> {
    let endpoints = (case.missing.nodes.iter()).map(|&node| (node, &case.path.endpoints[node]));
    let restarted = endpoints.filter_map(|(node, endpoint)| {
        let arrival = &case.path.arrivals[endpoint.latest?];
        Some((node, endpoint.restarts_ns.first()?, arrival))
    });
    // Prefer the node that received the value from a client, because that node acknowledged it.
    let (node, restart, arrival) = restarted.min_by_key(|(_, _, arrival)| arrival.hops)?;
    let name = arrival.to.as_str();
    let acknowledged = records.history.operations.iter().find(|operation| {
        let added = operation.input == Value::Interned(case.missing.value);
        added && operation.node == node && operation.outcome == Outcome::Ok
    });
    let (verb, since) = match acknowledged.and_then(|operation| operation.completed) {
        Some(time) => ("acknowledged", time),
        None => ("received", arrival.at_ns),
    };
    let kill = records.faults.iter().find_map(|fault| {
        let start = fault.start.filter(|_| fault.scope.terminates(name))?;
        let is_in_range = (arrival.at_ns..=*restart).contains(&start.nanos());
        is_in_range.then(|| format!("was killed by {} at {start}, ", short(&fault.name)))
    });
    Some(format!(
        "{name} {verb} {} {} at {}, {}and restarted at {} without it",
        "value",
        short(&case.path.value),
        timestamp(since),
        kill.unwrap_or_default(),
        timestamp(*restart),
    ))
}
