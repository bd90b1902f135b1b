//! Explains values that are missing from final reads by tracing the messages that contained them.
//!
//! `classify` finds the reason why one value is missing on one node. This module groups the values
//! by reason, and describes each group with the times of one example.

mod classify;

use std::cmp::Reverse;
use std::collections::BTreeMap;

use swelkie_checkers::{MissingValue, Nanos, Outcome, Value};
use swelkie_engine::FaultRecord;
use swelkie_protocol::Time;
use swelkie_protocol::text::{counted, list, short};
use swelkie_protocol::units::timestamp;

use super::{ProvedCause, Records};
use crate::propagation::{Arrival, Path, Propagation, dropped_messages, format_faults};
use classify::{Classifier, Evidence, LossCause, Outage, outages, outages_after};

/// The maximum number of nodes or faults to list by name.
const MAX_NAMES: usize = 5;

/// A missing value, its path, and the nodes on which it is missing for the same reason.
struct Case<'a> {
    missing: &'a MissingValue,
    path: Path,
    nodes: Vec<Evidence>,
}

pub(super) fn find(
    missing: &[&MissingValue],
    propagation: &Propagation,
    records: &Records,
) -> Vec<ProvedCause> {
    let classifier = Classifier::new(missing, propagation, records);
    let mut groups: BTreeMap<(LossCause, &str), Vec<Case>> = BTreeMap::new();
    for &missing in missing {
        let Some(path) = propagation.path(missing.value) else {
            continue;
        };
        let mut nodes = classifier.classify(&path, &missing.nodes);
        if let Some(cause) = nodes.iter().map(|evidence| evidence.cause).min() {
            nodes.retain(|evidence| evidence.cause == cause);
            let cases = groups.entry((cause, missing.kind)).or_default();
            cases.push(Case {
                missing,
                path,
                nodes,
            });
        }
    }
    merge_incidental_restarts(&mut groups);
    discard_unconfirmed_restarts(&mut groups);
    let found = groups.into_iter().map(|((cause, _), cases)| {
        let group = Group {
            cause,
            cases: &cases,
            propagation,
            records,
        };
        let mut text = match cause {
            LossCause::LostOnRestart => group.describe_lost_on_restart(),
            LossCause::NotStored => group.describe_not_stored(),
            LossCause::NotRetried => group.describe_not_retried(),
            LossCause::NotResumed | LossCause::NotReplicated => group.describe_failed_sender(),
            LossCause::NoRoute => group.describe_no_route(),
            LossCause::NeverSent => format!(
                "{}. No message containing {} was sent there",
                group.describe_missing(),
                group.pronoun()
            ),
            LossCause::TooLate => format!(
                "{} when the final reads were invoked",
                group.describe_missing()
            ),
        };
        if !cases[0].path.exact {
            text += " (message contents are inferred)";
        }
        let faults = group.faults().into_iter().map(|fault| fault.name.clone());
        ProvedCause {
            reason: cause.reason(),
            text,
            faults: faults.collect(),
            cases: cases
                .iter()
                .map(|case| (case.missing.kind, case.missing.value))
                .collect(),
        }
    });
    found.collect()
}

/// Discounts the restart of a sender if other values show that the node fails in the same way
/// without a restart.
fn merge_incidental_restarts(groups: &mut BTreeMap<(LossCause, &str), Vec<Case>>) {
    let (restarted, others): (BTreeMap<_, _>, _) = std::mem::take(groups)
        .into_iter()
        .partition(|((cause, _), _)| *cause == LossCause::NotResumed);
    *groups = others;
    let simpler = |evidence: &Evidence| match evidence.dropped_at {
        Some(_) => LossCause::NotRetried,
        None => LossCause::NeverSent,
    };
    for ((restart, kind), cases) in restarted {
        for mut case in cases {
            let mut causes = case.nodes.iter().map(simpler);
            let known = causes.find(|&cause| groups.contains_key(&(cause, kind)));
            if let Some(cause) = known {
                case.nodes.retain(|evidence| simpler(evidence) == cause);
                (case.nodes.iter_mut()).for_each(|evidence| evidence.outages.clear());
            }
            let cases = groups.entry((known.unwrap_or(restart), kind)).or_default();
            cases.push(case);
        }
    }
}

/// Leaves values unexplained if a restart only may have lost them, and other values show a bug that
/// needs no restart of the recipient.
fn discard_unconfirmed_restarts(groups: &mut BTreeMap<(LossCause, &str), Vec<Case>>) {
    let (mut confirmed, mut other_bug) = (false, false);
    for case in groups.values().flatten() {
        for evidence in &case.nodes {
            match evidence.cause {
                LossCause::LostOnRestart => confirmed |= !evidence.is_unconfirmed,
                _ => other_bug |= case.path.first_arrival(evidence.node) == evidence.arrival,
            }
        }
    }
    if other_bug && !confirmed {
        groups.retain(|(cause, _), _| *cause != LossCause::LostOnRestart);
    }
}

/// The values that are missing for one reason.
struct Group<'a> {
    cause: LossCause,
    cases: &'a [Case<'a>],
    propagation: &'a Propagation,
    records: &'a Records<'a>,
}

impl<'a> Group<'a> {
    /// Returns each pair of a value and a node that lacks it.
    fn losses(&self) -> impl Iterator<Item = (&'a Path, &'a Evidence)> {
        let cases = self.cases.iter();
        cases.flat_map(|case| {
            case.nodes
                .iter()
                .map(move |evidence| (&case.path, evidence))
        })
    }

    /// Returns the first loss with the lowest `rank`.
    fn example<K: Ord>(&self, rank: impl Fn(&Path, &Evidence) -> K) -> (&'a Path, &'a Evidence) {
        let example = (self.losses()).min_by_key(|(path, evidence)| rank(path, evidence));
        example.expect("a group is never empty")
    }

    fn name(&self, endpoint: usize) -> &'a str {
        self.propagation.endpoints()[endpoint].as_str()
    }

    /// Returns the faults that dropped the messages.
    fn dropping_faults(&self) -> Vec<&'a FaultRecord> {
        let dropped = |fault: &&FaultRecord| {
            self.losses().any(|(path, evidence)| {
                let recipient = evidence.dropped_at.map(|index| &path.endpoints[index]);
                recipient.is_some_and(|recipient| dropped_messages(fault, recipient))
            })
        };
        self.records.faults.iter().filter(dropped).collect()
    }

    /// Returns the faults that dropped the messages or took the nodes down.
    fn faults(&self) -> Vec<&'a FaultRecord> {
        let mut faults = self.dropping_faults();
        let outages = self.losses().flat_map(|(_, evidence)| &evidence.outages);
        let kills = outages.flat_map(|outage| &outage.faults);
        faults.extend(kills.map(|&index| &self.records.faults[index]));
        faults.sort_by_key(|fault| (fault.start, &fault.name));
        faults.dedup_by_key(|fault| &fault.name);
        faults
    }

    /// Formats the number of values per node: `7 values never reached n1; 5 never reached n0`.
    fn describe_missing(&self) -> String {
        let mut evidence = self.losses().map(|(_, evidence)| evidence);
        let was_delivered = evidence.any(|evidence| evidence.arrival.is_some());
        let verb = match (self.cause, was_delivered) {
            (LossCause::TooLate, false) => "had not yet reached",
            (LossCause::TooLate, true) => "had not yet reached the last incarnation of",
            (_, false) => "never reached",
            (_, true) => "went missing on",
        };
        let mut by_node: BTreeMap<usize, u64> = BTreeMap::new();
        for (_, evidence) in self.losses() {
            *by_node.entry(evidence.node).or_default() += 1;
        }
        let mut by_count: BTreeMap<u64, Vec<&str>> = BTreeMap::new();
        for (node, count) in by_node {
            by_count.entry(count).or_default().push(self.name(node));
        }
        let parts = by_count.into_iter().rev().enumerate();
        let parts = parts.map(|(position, (count, names))| {
            let subject = match (position, self.cases) {
                (0, [_]) => self.describe_values(),
                (0, _) => counted(count, "value", "values"),
                _ => count.to_string(),
            };
            format!("{subject} {verb} {}", list(&names, MAX_NAMES))
        });
        parts.collect::<Vec<_>>().join("; ")
    }

    /// Formats one value as `value 17`, and several as `29 values`.
    fn describe_values(&self) -> String {
        match self.cases {
            [case] => format!("value {}", short(&case.path.value)),
            many => counted(many.len() as u64, "value", "values"),
        }
    }

    fn pronoun(&self) -> &'static str {
        if self.cases.len() == 1 { "it" } else { "them" }
    }

    /// Returns the words that introduce an example, unless it is the only case.
    fn for_example(&self) -> &'static str {
        match self.losses().nth(1) {
            Some(_) => "For example, ",
            None => "",
        }
    }

    /// Formats the causes of the drops: `partition-1 and the network`.
    fn describe_droppers(&self) -> String {
        let faults = self.dropping_faults();
        let by_network = self.losses().any(|(path, evidence)| {
            let recipient = evidence.dropped_at.map(|index| &path.endpoints[index]);
            let mut drops = recipient.into_iter().flat_map(|it| &it.dropped);
            drops.any(|drops| {
                drops.reason == "loss" && drops.fault.as_ref().is_none_or(|it| it == "network")
            })
        });
        if faults.len() == 1 && !by_network {
            return format_faults(&faults);
        }
        let mut names: Vec<String> = faults.iter().map(|fault| short(&fault.name)).collect();
        names.extend((by_network || names.is_empty()).then(|| "the network".to_owned()));
        list(&names, MAX_NAMES)
    }

    /// Formats the dropped messages to `recipient`: `n1 sent value 3 to n0 once, at 1.200 s`.
    fn describe_attempts(&self, path: &Path, recipient: usize) -> String {
        let attempts = &path.endpoints[recipient].attempts;
        let senders: Vec<&str> = attempts.iter().map(|it| it.from.as_str()).collect();
        let first = timestamp(attempts.iter().map(|it| it.first_ns).min().unwrap_or(0));
        let last = timestamp(attempts.iter().map(|it| it.last_ns).max().unwrap_or(0));
        let times = match attempts.iter().map(|it| it.count).sum::<u64>() {
            1 => format!("once, at {last}"),
            count if count == senders.len() as u64 => format!("once each, last at {last}"),
            2 => format!("twice, at {first} and {last}"),
            count => format!("{count} times, first at {first} and last at {last}"),
        };
        let verb = match path.endpoints[recipient].latest {
            Some(_) => "resent",
            None => "sent",
        };
        format!(
            "{} {verb} value {} to {} {times}",
            list(&senders, MAX_NAMES),
            short(&path.value),
            self.name(recipient),
        )
    }

    /// Formats an outage: `was killed by kill-1 at 2.422 s, and restarted at 3.100 s`.
    fn describe_outage(&self, outage: &Outage) -> String {
        let kill = (outage.faults.first()).map(|&index| &self.records.faults[index]);
        let start = match kill.and_then(|fault| Some((short(&fault.name), fault.start?))) {
            Some((fault, time)) => format!("was killed by {fault} at {time}"),
            None => "exited".to_owned(),
        };
        match outage.restart {
            Some(time) => format!("{start}, and restarted at {}", timestamp(time)),
            None => format!("{start}, and stayed down"),
        }
    }

    /// Returns the loss with the most attempts by one sender, which shows when the retries stop.
    fn most_retried(&self) -> (&'a Path, &'a Evidence) {
        self.example(|path, evidence| {
            let recipient = evidence.dropped_at.map(|index| &path.endpoints[index]);
            let attempts = recipient.into_iter().flat_map(|it| &it.attempts);
            let count = attempts.map(|attempts| attempts.count).max();
            (evidence.arrival.is_some(), Reverse(count))
        })
    }

    fn describe_not_retried(&self) -> String {
        let (path, evidence) = self.most_retried();
        let recipient = evidence.dropped_at.unwrap_or(evidence.node);
        format!(
            "{}. The messages containing {} were dropped by {}. {}{}, and no node sent it there \
             after that",
            self.describe_missing(),
            self.pronoun(),
            self.describe_droppers(),
            self.for_example(),
            self.describe_attempts(path, recipient),
        )
    }

    /// Describes values whose sender restarted or stayed down before it got them through.
    fn describe_failed_sender(&self) -> String {
        let (path, evidence) = self.most_retried();
        let outage = &evidence.outages[0];
        let (sender, value) = (self.name(outage.node), short(&path.value));
        let (before, recipient) = match evidence.dropped_at {
            Some(recipient) => {
                let attempts = self.describe_attempts(path, recipient);
                (format!("{attempts}, but no copy arrived"), recipient)
            }
            None => {
                let arrival = path.first_arrival(outage.node);
                let time = timestamp(arrival.map_or(0, |index| path.arrivals[index].at_ns));
                let received = format!("{sender} received value {value} at {time}");
                (received, evidence.node)
            }
        };
        format!(
            "{}. {}{before}. Then {sender} {}. No node sent the value to {} after that",
            self.describe_missing(),
            self.for_example(),
            self.describe_outage(outage),
            self.name(recipient),
        )
    }

    fn describe_no_route(&self) -> String {
        let (path, evidence) = self.most_retried();
        let outage = &evidence.outages[0];
        let relay = self.name(outage.node);
        let attempts = match evidence.dropped_at {
            Some(recipient) => format!(". {}", self.describe_attempts(path, recipient)),
            None => String::new(),
        };
        format!(
            "{}. No message containing {} was sent there. The route to {} leads through {relay}, \
             which {}{attempts}",
            self.describe_missing(),
            self.pronoun(),
            self.name(evidence.node),
            self.describe_outage(outage),
        )
    }

    fn describe_not_stored(&self) -> String {
        let mut nodes: Vec<usize> = self.losses().map(|(_, evidence)| evidence.node).collect();
        nodes.sort_unstable();
        nodes.dedup();
        let names: Vec<&str> = nodes.into_iter().map(|node| self.name(node)).collect();
        let (path, evidence) = self.example(|_, _| ());
        let arrival = &path.arrivals[evidence.arrival.expect("the value arrived")];
        let (from, to) = (arrival.from.as_str(), arrival.to.as_str());
        let mut text = format!(
            "{} received {}, but the final reads do not return {}: {to} received value {} from \
             {from} at {}",
            list(&names, MAX_NAMES),
            self.describe_values(),
            self.pronoun(),
            short(&path.value),
            timestamp(arrival.at_ns),
        );
        // A restart is worth mentioning only if every case has one.
        let is_repeated = |(path, evidence): (&Path, &Evidence)| {
            path.first_arrival(evidence.node) != evidence.arrival
        };
        if self.losses().all(is_repeated)
            && let Some(first) = path.first_arrival(evidence.node)
        {
            let first = &path.arrivals[first];
            if let Some(outage) = self.outage_after(first) {
                let (first, outage) = (timestamp(first.at_ns), self.describe_outage(&outage));
                text += &format!(". Before that, {to} received it at {first}, {outage}");
            }
        } else if self
            .losses()
            .all(|loss| self.sender_restart(loss).is_some())
            && let Some(restart) = self.sender_restart((path, evidence))
        {
            text += &format!(", after {from} had restarted at {}", timestamp(restart));
        }
        text
    }

    fn outage_after(&self, arrival: &Arrival) -> Option<Outage> {
        outages_after(self.propagation, self.records, arrival).next()
    }

    /// Returns the last restart of the node that delivered the value, before the delivery.
    fn sender_restart(&self, (path, evidence): (&Path, &Evidence)) -> Option<Nanos> {
        let arrival = &path.arrivals[evidence.arrival?];
        let sender = &path.arrivals[arrival.parent?];
        let restarts = self.propagation.incarnations(sender.endpoint).get(1..)?;
        (restarts.iter().copied()).rfind(|&time| time <= sender.at_ns)
    }

    /// Formats `n1 acknowledged value 0 at 1.194 s, was killed by kill-1 at 2.422 s, ...`.
    fn describe_lost_on_restart(&self) -> String {
        // Prefer a certain loss with one possible culprit, on the node that acknowledged it.
        let hops = |path: &Path, evidence: &Evidence| Some(path.arrivals[evidence.arrival?].hops);
        let (path, evidence) =
            self.example(|path, it| (it.is_unconfirmed, it.outages.len(), hops(path, it)));
        let arrival = &path.arrivals[evidence.arrival.expect("the value arrived")];
        let acknowledged = self.records.history.operations.iter().find(|operation| {
            let added = operation.input == Value::Interned(path.value_id);
            added && operation.node == evidence.node && operation.outcome == Outcome::Ok
        });
        let (verb, since) = match acknowledged.and_then(|operation| operation.completed) {
            Some(time) => ("acknowledged", time),
            None => ("received", arrival.at_ns),
        };
        let (name, value) = (self.name(evidence.node), short(&path.value));
        let mut text = format!("{name} {verb} value {value} at {}, ", timestamp(since));
        let first_restart = self.outage_after(arrival);
        if let Some(read) = evidence.last_returned
            && first_restart.as_ref() != evidence.outages.first()
        {
            text += &format!("still returned it at {}, ", timestamp(read));
        }
        text += &match &evidence.outages[..] {
            [outage] => format!("{} without it", self.describe_outage(outage)),
            many => {
                let times = many.iter().filter_map(|outage| outage.restart);
                let times: Vec<String> = times.map(timestamp).collect();
                let times = list(&times, MAX_NAMES);
                format!("and no longer had it after its restarts at {times}")
            }
        };
        let faults = evidence.outages.iter().flat_map(|outage| &outage.faults);
        let undone = faults.filter_map(|&index| {
            let fault = &self.records.faults[index];
            let changes: Vec<String> = fault.undone(name).collect();
            (!changes.is_empty()).then(|| (short(&fault.name), changes.join("; ")))
        });
        for (fault, changes) in undone.take(MAX_NAMES) {
            text += &format!(". In the power failure {fault}, {changes}");
        }
        // The node may have been killed before it read the message, which needs a retry.
        if evidence.is_unconfirmed
            && path.endpoints[evidence.node].latest == evidence.arrival
            && let Some(sender) = arrival.parent.map(|index| path.arrivals[index].endpoint)
            && let Some(outage) =
                outages(self.propagation, self.records, sender, arrival.at_ns).next()
            && let Some(&kill) = outage.faults.first()
            && self.records.faults[kill].start.map(Time::nanos) <= evidence.outages[0].restart
        {
            let (sender, outage) = (self.name(sender), self.describe_outage(&outage));
            text += &format!(". Its sender {sender} {outage}. No node sent it to {name} again");
        }
        if self.cases.len() > 1 {
            let more = self.cases.len() as u64 - 1;
            let more = counted(more, "more value was", "more values were");
            text += &format!(". {more} missing after a restart");
        }
        text
    }
}
