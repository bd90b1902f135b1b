//! Explains the wrong sums of a counter.
//!
//! A sum does not show which adds it lacks. An event therefore explains a wrong sum only if it
//! accounts for the amount by which the sum is wrong.

use std::collections::BTreeMap;

use swelkie_checkers::{Anomaly, AnomalyKind, History, Operation, Outcome, Phase, Value, counter};
use swelkie_engine::FaultRecord;
use swelkie_protocol::text::{counted, list, short};
use swelkie_protocol::units::timestamp;
use swelkie_store::report::{Cause, Reason};

use super::requests::links::LinkMessage;
use super::requests::services::{CasAttempt, KeyLog, Location, Read};
use super::{Explanation, MAX_BACKOFF_FACTOR, Records, group_explained};
use crate::faults::format_faults;

/// The maximum number of nodes to list by name.
const MAX_NAMES: usize = 5;

/// A final read whose result is not a possible sum.
pub(super) struct WrongSum<'a> {
    pub read: &'a Operation,
    pub node: &'a str,
    pub returned: i128,
    /// The sum of the acknowledged adds, minus the result.
    pub shortfall: i128,
}

impl<'a> WrongSum<'a> {
    /// Returns `None` unless `anomaly` is a `wrong-sum` that cites its read. An anomaly that only
    /// counts further wrong sums cites none.
    pub(super) fn of(anomaly: &Anomaly, history: &'a History) -> Option<WrongSum<'a>> {
        if anomaly.kind != AnomalyKind::WrongSum {
            return None;
        }
        let read = history.operation(*anomaly.operations.first()?);
        let Value::Int(returned) = read.output else {
            return None;
        };

        let acknowledged: i128 = acknowledged_adds(history).map(|(_, delta)| delta).sum();
        Some(WrongSum {
            read,
            node: &history.nodes[read.node].name,
            returned: returned.into(),
            shortfall: acknowledged - i128::from(returned),
        })
    }
}

/// Returns the acknowledged adds with their deltas.
fn acknowledged_adds(history: &History) -> impl Iterator<Item = (&Operation, i128)> {
    history.operations.iter().filter_map(|add| match add.input {
        Value::Int(delta) if add.outcome == Outcome::Ok => Some((add, delta.into())),
        _ => None,
    })
}

/// Returns the causes of the wrong sums. Each sum has at most one.
pub(super) fn find(anomalies: &[Anomaly], records: &Records) -> Vec<Cause> {
    let mut by_reason: BTreeMap<&str, (Reason, Vec<Explanation>)> = BTreeMap::new();
    for (index, anomaly) in anomalies.iter().enumerate() {
        let Some(sum) = WrongSum::of(anomaly, records.history) else {
            continue;
        };
        let (reason, text, faults) = if let Some(text) = stale_read(&sum, records) {
            (Reason::StaleRead, text, Vec::new())
        } else if let Some(text) = failed_cas(&sum, records) {
            (Reason::FailedCas, text, Vec::new())
        } else if has_converged(&sum, records.history) {
            let text = format!(
                "Every node returned {}, and none was restarted",
                sum.returned
            );
            (Reason::ConvergedWrong, text, Vec::new())
        } else if let Some((text, faults)) = dropped_adds(&sum, records) {
            (Reason::NotRetried, text, faults)
        } else {
            continue;
        };

        let group = by_reason.entry(reason.name());
        group.or_insert((reason, Vec::new())).1.push(Explanation {
            anomaly: index,
            text,
            faults,
        });
    }
    by_reason
        .into_values()
        .filter_map(|(reason, explanations)| group_explained(reason, &explanations, anomalies))
        .collect()
}

/// Finds the keys whose last read by the node returned a stale value. Returns those reads, and what
/// the sum would have been with the current values.
fn stale_values<'a>(
    sum: &WrongSum,
    records: &Records<'a>,
) -> (Vec<(&'a Location, &'a KeyLog, Read)>, i128) {
    // Consider the node's reads since the last add ended, because it may answer from what it has
    // polled in the background. Earlier reads are left out, because they may belong to an add.
    let ends = acknowledged_adds(records.history).map(|(add, _)| add.end_time());
    let since = ends.max().unwrap_or(0).min(sum.read.invoked);

    let mut stale = Vec::new();
    let mut corrected = sum.returned;
    for (location, log) in &records.requests.services {
        // A node that reads a key repeatedly uses the last result.
        let mut reads = log.reads_between(sum.node, since, sum.read.end_time());
        if let Some(&read) = reads.next()
            && log.sum(read.returned) != log.sum(read.current)
        {
            // Skip a background read if the key was written afterward. That read may be part of a
            // lost update, and not merely stale.
            let until_read = read.sent..sum.read.invoked;
            if log
                .writes
                .iter()
                .any(|write| until_read.contains(&write.time))
            {
                continue;
            }
            corrected += log.sum(read.current) - log.sum(read.returned);
            stale.push((location, log, read));
        }
    }
    (stale, corrected)
}

/// Describes a stale value that a service returned for the read, if the current values would have
/// made the sum right.
fn stale_read(sum: &WrongSum, records: &Records) -> Option<String> {
    let (stale, corrected) = stale_values(sum, records);
    let (location, log, read) = stale.first()?;
    if !counter::is_possible_sum(records.history, corrected.try_into().ok()?) {
        return None;
    }
    let answer = match read.returned.map(|version| &log.writes[version].excerpt) {
        Some(value) if read.is_cas => {
            format!("accepted a `cas` from the stale value {value} to itself")
        }
        Some(value) => format!("returned the stale value {value}"),
        None => "returned no value".to_owned(),
    };
    let current = &log.writes[read.current?];
    Some(format!(
        "{} {answer} for key {}, which had been {} since {}",
        location.service,
        short(&location.key),
        current.excerpt,
        timestamp(current.time),
    ))
}

/// Describes the acknowledged adds whose `cas` failed, if they would have made the sum right.
fn failed_cas(sum: &WrongSum, records: &Records) -> Option<String> {
    let history = records.history;
    let lost: Vec<_> = (0..history.nodes.len())
        .flat_map(|node| unrepeated_failures(node, records))
        .collect();
    let (node, location, first) = lost.iter().min_by_key(|(_, _, cas)| cas.sent)?;
    let total: i128 = lost.iter().map(|(_, _, cas)| cas.step).sum();

    // Also try the sum that the node would have returned without its stale reads, because the node
    // may have both bugs.
    let (_, corrected) = stale_values(sum, records);
    let is_explained = [sum.returned, corrected].into_iter().any(|base| {
        i64::try_from(base + total).is_ok_and(|right| counter::is_possible_sum(history, right))
    });
    is_explained.then(|| {
        format!(
            "The nodes acknowledged {} whose `cas` failed, with a sum of {total}. At {}, {node} \
             failed to add {} to key {} of {}",
            counted(lost.len() as u64, "add", "adds"),
            timestamp(first.sent),
            first.step,
            short(&location.key),
            location.service,
        )
    })
}

/// Returns the node's name and a failed `cas` for each acknowledged add of `node` that had no
/// successful one. A `cas` belongs to an add if it was sent during the add, and applies its delta.
fn unrepeated_failures<'a>(
    node: usize,
    records: &Records<'a>,
) -> Vec<(&'a str, &'a Location, CasAttempt)> {
    let name = records.history.nodes[node].name.as_str();
    let mut attempts = Vec::new();
    for (location, log) in &records.requests.services {
        let own = log.attempts.get(name).into_iter().flatten();
        attempts.extend(own.map(|&cas| (location, cas)));
    }
    attempts.sort_by_key(|(_, cas)| cas.sent);

    // Match each add with a `cas`. Concurrent adds can have equal deltas, so give the earliest
    // success to the add that ends first. That leaves as few adds as possible without a success.
    let mut adds: Vec<_> = acknowledged_adds(records.history)
        .filter(|&(add, delta)| add.node == node && delta != 0)
        .collect();
    adds.sort_by_key(|(add, _)| add.end_time());

    let mut is_taken = vec![false; attempts.len()];
    let mut failures = Vec::new();
    for (add, delta) in adds {
        let start = attempts.partition_point(|(_, cas)| cas.sent < add.invoked);
        let end = attempts.partition_point(|(_, cas)| cas.sent <= add.end_time());
        let candidates =
            (start..end).filter(|&index| !is_taken[index] && attempts[index].1.step == delta);
        if let Some(index) = candidates.min_by_key(|&index| !attempts[index].1.succeeded) {
            is_taken[index] = true;
            let (location, cas) = attempts[index];
            if !cas.succeeded {
                failures.push((name, location, cas));
            }
        }
    }
    failures
}

/// A node that may have sent its adds to the node with the wrong sum. It has neither failed nor
/// restarted.
struct Peer<'a> {
    name: &'a str,
    /// Its messages to the node before the end of the final read.
    messages: &'a [LinkMessage],
    adds: Vec<(&'a Operation, i128)>,
}

impl Peer<'_> {
    /// Returns the number of messages up to the last one that no fault dropped.
    fn before_last_drops(&self) -> usize {
        let mut messages = self.messages.iter();
        let last = messages.rposition(|message| message.dropped_by.is_none());
        last.map_or(0, |last| last + 1)
    }
}

/// Describes the dropped messages that account for what the sum lacks, and names their faults.
fn dropped_adds(sum: &WrongSum, records: &Records) -> Option<(String, Vec<String>)> {
    let history = records.history;
    // Do not blame dropped messages if the node has restarted, because a restart can lose adds too.
    if sum.read.incarnation > 0 {
        return None;
    }

    let failed = records.failed_nodes();
    let mut peers = Vec::new();
    for (index, node) in history.nodes.iter().enumerate() {
        let links = &records.requests.links;
        let peer = Peer {
            name: &node.name,
            messages: links.sent(&node.name, sum.node, sum.read.end_time()),
            adds: acknowledged_adds(history)
                .filter(|(add, _)| add.node == index)
                .collect(),
        };

        // Give up if a peer was still retrying, because its next attempt may not have been due
        // before the read.
        if let [.., before, last] = &peer.messages[peer.before_last_drops()..]
            && last.sent + MAX_BACKOFF_FACTOR * (last.sent - before.sent) >= sum.read.invoked
        {
            return None;
        }
        if final_sum(history, index).is_some() && !failed.contains(&index) {
            peers.push(peer);
        }
    }

    let (text, messages) = last_messages(sum, &peers).or_else(|| skipped_adds(sum, &peers))?;
    let faults: Vec<&FaultRecord> = records
        .faults
        .iter()
        .filter(|fault| {
            let mut droppers = messages.iter().map(|message| message.dropped_by.as_deref());
            droppers.any(|name| name == Some(&fault.name))
        })
        .collect();
    // Blame missing retries only if all of the faults ended before the read. Otherwise, a retry
    // would have been dropped too.
    let has_ended =
        |fault: &&FaultRecord| fault.end.is_some_and(|end| end.nanos() <= sum.read.invoked);
    if faults.is_empty() || !faults.iter().all(has_ended) {
        return None;
    }

    let text = format!("{text} dropped by {}", format_faults(&faults));
    let names = faults.iter().map(|fault| fault.name.clone()).collect();
    Some((text, names))
}

/// Tries to explain the shortfall by the peers whose last message was dropped. That succeeds if the
/// adds that they have acknowledged since their last delivered message are enough to cover the
/// shortfall. The match need not be exact, because other nodes may have relayed some of those adds.
///
/// Returns the start of a sentence, and the dropped messages.
fn last_messages<'a>(sum: &WrongSum, peers: &[Peer<'a>]) -> Option<(String, Vec<&'a LinkMessage>)> {
    let (mut decrements, mut increments) = (0, 0);
    let mut names = Vec::new();
    let mut dropped = Vec::new();
    for peer in peers {
        let (earlier, last_drops) = peer.messages.split_at(peer.before_last_drops());
        let Some(last) = last_drops.last() else {
            continue;
        };
        names.push(peer.name);
        dropped.push(last);

        let since = earlier.last().map_or(0, |message| message.sent);
        for &(add, delta) in &peer.adds {
            if add.end_time() >= since && add.invoked <= last.sent {
                decrements += delta.min(0);
                increments += delta.max(0);
            }
        }
    }
    if !(decrements..=increments).contains(&sum.shortfall) {
        return None;
    }

    let route = format!("from {} to {}", list(&names, MAX_NAMES), sum.node);
    let text = match dropped[..] {
        [last] => {
            let time = timestamp(last.sent);
            format!("The last message {route} before that read, at {time}, was")
        }
        _ => format!("The last messages {route} before that read were"),
    };
    Some((text, dropped))
}

/// Tries to explain the shortfall by the adds after which their node's next message was dropped.
/// That succeeds if those adds sum to exactly the shortfall. This fits a node that forwards each
/// add in a message of its own, so that later messages do not make up for a lost one.
///
/// Returns the start of a sentence, and the dropped messages.
fn skipped_adds<'a>(sum: &WrongSum, peers: &[Peer<'a>]) -> Option<(String, Vec<&'a LinkMessage>)> {
    let mut total = 0;
    let mut names = Vec::new();
    let mut dropped = Vec::new();
    for peer in peers {
        for &(add, delta) in &peer.adds {
            let messages = peer.messages;
            let next = messages.partition_point(|message| message.sent < add.invoked);
            if let Some(message) = messages.get(next)
                && message.dropped_by.is_some()
                && delta != 0
            {
                total += delta;
                names.push(peer.name);
                dropped.push(message);
            }
        }
    }
    if total != sum.shortfall {
        return None;
    }

    names.dedup();
    let text = format!(
        "The difference is the sum of {} on {}, after which the next message to {} was",
        counted(dropped.len() as u64, "add", "adds"),
        list(&names, MAX_NAMES),
        sum.node,
    );
    Some((text, dropped))
}

/// Returns `true` if all of several nodes returned the same sum, and none restarted. The error is then
/// not an update that one node missed or lost.
fn has_converged(sum: &WrongSum, history: &History) -> bool {
    let nodes = history.nodes.len();
    nodes > 1 && (0..nodes).all(|node| final_sum(history, node) == Some(sum.returned))
}

/// Returns the result of the last final read of `node`, or `None` if it has no result or the node
/// has restarted.
fn final_sum(history: &History, node: usize) -> Option<i128> {
    let mut operations = history.operations.iter();
    let read = operations.rfind(|read| read.node == node && read.phase == Phase::Final)?;
    match read.output {
        Value::Int(sum) if read.incarnation == 0 => Some(sum.into()),
        _ => None,
    }
}
