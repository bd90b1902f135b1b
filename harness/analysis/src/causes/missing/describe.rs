//! Describes a group of values that are missing for one reason.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use swelkie_checkers::{History, Nanos, Outcome, Value, ValueId};
use swelkie_engine::{DropReason, FaultRecord};
use swelkie_protocol::text::{counted, list, short};
use swelkie_protocol::units::timestamp;

use super::classify::{Evidence, LossCause};
use super::outages::{NodeOutage, NodeOutages};
use crate::faults::format_faults;
use crate::propagation::{Arrival, EndpointState, INFERRED_CAVEAT, Path, Propagation};

/// The maximum number of nodes or faults to list by name.
const MAX_NAMES: usize = 5;

/// The maximum number of sets of nodes whose missing values are counted separately.
const MAX_CLAUSES: usize = 3;

/// The path of a missing value, and the nodes on which it is missing for the same reason.
pub(super) struct Case<'a> {
    pub path: Path,
    pub nodes: Vec<Evidence<'a>>,
}

/// One value that is missing on one node.
#[derive(Clone, Copy)]
struct Loss<'a> {
    path: &'a Path,
    evidence: &'a Evidence<'a>,
}

impl<'a> Loss<'a> {
    /// Returns the endpoint to which the dropped messages were addressed.
    fn recipient(self) -> Option<&'a EndpointState> {
        Some(&self.path.endpoints[self.evidence.dropped_at?])
    }

    /// Returns the last arrival at the node before its final read.
    fn arrival(self) -> Option<&'a Arrival> {
        Some(&self.path.arrivals[self.evidence.arrival?])
    }

    /// Returns the arrival that gave the value to the sender of [`Loss::arrival`].
    fn sender_arrival(self) -> Option<&'a Arrival> {
        Some(&self.path.arrivals[self.arrival()?.parent?])
    }

    /// Returns the arrival at an earlier incarnation of the node, if there was one.
    fn earlier_arrival(self) -> Option<&'a Arrival> {
        let first = self.path.first_arrival(self.evidence.node)?;
        (Some(first) != self.evidence.arrival).then(|| &self.path.arrivals[first])
    }
}

/// The values that are missing for one reason.
pub(super) struct Group<'a> {
    pub cause: LossCause,
    /// Never empty.
    pub cases: &'a [Case<'a>],
    pub propagation: &'a Propagation,
    pub history: &'a History,
    pub faults: &'a [FaultRecord],
    pub outages: &'a NodeOutages<'a>,
}

impl<'a> Group<'a> {
    /// Returns the explanation, without its final period.
    pub(super) fn describe(&self) -> String {
        let mut text = match self.cause {
            LossCause::LostOnRestart => self.describe_lost_on_restart(),
            LossCause::NotStored => self.describe_not_stored(),
            LossCause::NotRetried => self.describe_not_retried(),
            LossCause::NotResumed | LossCause::NotReplicated => self.describe_failed_sender(),
            LossCause::NoRoute => self.describe_no_route(),
            LossCause::SentWhenRead => self.describe_sent_when_read(),
            LossCause::NeverSent => self.describe_never_sent() + &self.describe_lead(),
            LossCause::TooLate => self.describe_too_late(),
        };
        if self.propagation.is_ambiguous() {
            text += INFERRED_CAVEAT;
        }
        text
    }

    /// Returns the faults that dropped the messages or took the nodes down, earliest first.
    pub(super) fn fault_names(&self) -> Vec<String> {
        let mut faults = self.dropping_faults();
        for outage in self.losses().flat_map(|loss| &loss.evidence.outages) {
            faults.extend(&outage.faults);
        }
        faults.sort_by_key(|fault| (fault.start, &fault.name));
        faults.dedup_by_key(|fault| &fault.name);
        faults.iter().map(|fault| fault.name.clone()).collect()
    }

    fn losses(&self) -> impl Iterator<Item = Loss<'a>> {
        self.cases.iter().flat_map(|case| {
            case.nodes.iter().map(|evidence| Loss {
                path: &case.path,
                evidence,
            })
        })
    }

    /// Returns the value that the explanation uses as its example.
    pub(super) fn example_value(&self) -> ValueId {
        self.example().path.value_id
    }

    /// Returns the node that the example did not reach, or on which it was lost.
    pub(super) fn example_node(&self) -> usize {
        let evidence = self.example().evidence;
        // The recipient of the dropped messages can also be a service.
        let recipient = evidence.dropped_at;
        recipient
            .filter(|&endpoint| endpoint < self.history.nodes.len())
            .unwrap_or(evidence.node)
    }

    /// Returns the loss that shows the cause best.
    fn example(&self) -> Loss<'a> {
        let mut losses = self.losses();
        let best = match self.cause {
            LossCause::NotStored | LossCause::SentWhenRead => losses.next(),
            LossCause::NeverSent => losses.min_by_key(|loss| loss.evidence.outages.is_empty()),
            LossCause::TooLate => losses.min_by_key(|loss| !loss.evidence.is_spreading),
            // Prefer a value that the node is known to have had, with only one restart that can
            // have lost it, and on the node that acknowledged it.
            LossCause::LostOnRestart => losses.min_by_key(|loss| {
                let hops = loss.arrival().map(|arrival| arrival.hops);
                (
                    loss.evidence.is_unconfirmed,
                    loss.evidence.outages.len(),
                    hops,
                )
            }),
            // Prefer the most attempts by one sender, which show when the retries stop.
            LossCause::NotRetried
            | LossCause::NotResumed
            | LossCause::NotReplicated
            | LossCause::NoRoute => losses.min_by_key(|loss| {
                let attempts = loss
                    .recipient()
                    .into_iter()
                    .flat_map(|recipient| &recipient.attempts);
                let count = attempts.map(|attempts| attempts.count).max();
                (loss.arrival().is_some(), Reverse(count))
            }),
        };
        best.expect("a group is never empty")
    }

    fn name(&self, endpoint: usize) -> &'a str {
        self.propagation.endpoints()[endpoint].as_str()
    }

    /// Returns the faults that dropped the messages.
    fn dropping_faults(&self) -> Vec<&'a FaultRecord> {
        self.faults
            .iter()
            .filter(|fault| {
                self.losses()
                    .filter_map(Loss::recipient)
                    .any(|recipient| recipient.has_drops_by(fault))
            })
            .collect()
    }

    /// Formats where the values are missing: `7 values never reached n1; 5 never reached n0 and n1`.
    /// Each value is counted in one clause, so that the numbers add up to the size of the group.
    fn describe_missing(&self) -> String {
        let was_delivered = self.losses().any(|loss| loss.arrival().is_some());
        let verb = match self.cause {
            LossCause::TooLate | LossCause::SentWhenRead if was_delivered => {
                "had not yet reached the last incarnation of"
            }
            LossCause::TooLate | LossCause::SentWhenRead => "had not yet reached",
            _ if was_delivered => "went missing on",
            _ => "never reached",
        };

        // If there are many groups, merge them into one clause. In a large cluster, almost every
        // value would otherwise have a clause of its own.
        let groups = self.counts_by_nodes();
        if groups.len() > MAX_CLAUSES {
            let names = self.list_affected_nodes();
            return format!("{} {verb} one or more of {names}", self.describe_values());
        }

        let mut clauses = Vec::new();
        for (nodes, count) in groups {
            // Only the first clause has the noun.
            let subject = if !clauses.is_empty() {
                count.to_string()
            } else if self.cases.len() == 1 {
                self.describe_values()
            } else {
                counted(count, "value", "values")
            };
            clauses.push(format!("{subject} {verb} {}", self.list_nodes(&nodes)));
        }
        clauses.join("; ")
    }

    /// Counts the values that are missing on exactly the same nodes. The largest count comes first.
    fn counts_by_nodes(&self) -> Vec<(BTreeSet<usize>, u64)> {
        let mut counts: BTreeMap<BTreeSet<usize>, u64> = BTreeMap::new();
        for case in self.cases {
            let nodes = case.nodes.iter().map(|evidence| evidence.node).collect();
            *counts.entry(nodes).or_default() += 1;
        }

        let mut groups = Vec::from_iter(counts);
        groups.sort_by_key(|&(_, count)| Reverse(count));
        groups
    }

    fn list_nodes(&self, nodes: &BTreeSet<usize>) -> String {
        let names: Vec<&str> = nodes.iter().map(|&node| self.name(node)).collect();
        list(&names, MAX_NAMES)
    }

    /// Lists the nodes that lack any of the values.
    fn list_affected_nodes(&self) -> String {
        self.list_nodes(&self.losses().map(|loss| loss.evidence.node).collect())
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
        let by_network = self
            .losses()
            .filter_map(Loss::recipient)
            .flat_map(|recipient| &recipient.dropped)
            .any(|drops| drops.reason == DropReason::Loss && drops.fault.is_none());
        if faults.len() == 1 && !by_network {
            return format_faults(&faults);
        }

        let mut names: Vec<String> = faults.iter().map(|fault| short(&fault.name)).collect();
        if by_network || names.is_empty() {
            names.push("the network".to_owned());
        }
        list(&names, MAX_NAMES)
    }

    fn describe_never_sent(&self) -> String {
        format!(
            "{}, and no message containing {} was sent there",
            self.describe_missing(),
            self.pronoun()
        )
    }

    /// Returns further sentences if an outage can explain why the example was never sent: its sender
    /// restarted, or it was passed on only to a node that stayed down.
    fn describe_lead(&self) -> String {
        let loss = self.example();
        let Some(outage) = loss.evidence.outages.first() else {
            return String::new();
        };
        if loss.evidence.cause == LossCause::NotResumed {
            return format!(
                ". A restart may explain some of them, but not all. For example, {}",
                self.describe_sender_outage(loss)
            );
        }
        format!(
            ". {} sent value {} only to {}, which {}",
            loss.path.arrivals[0].to.as_str(),
            short(&loss.path.value),
            self.name(outage.node),
            outage.describe(),
        )
    }

    fn describe_sent_when_read(&self) -> String {
        let loss = self.example();
        let hop = loss.evidence.prompted_hop.expect("a read set off a hop");
        let sender = &loss.path.arrivals[hop.parent];
        format!(
            "{} when the final reads were invoked. {} received value {} at {}, but the value lay \
             still until that node was read at {}",
            self.describe_missing(),
            sender.to.as_str(),
            short(&loss.path.value),
            timestamp(sender.at_ns),
            timestamp(hop.sent),
        )
    }

    fn describe_too_late(&self) -> String {
        let mut text = self.describe_missing() + " when the final reads were invoked";
        let loss = self.example();
        if loss.evidence.is_spreading
            && let Some(latest) = loss.path.arrivals.last()
        {
            let _ = write!(
                text,
                ". Value {} was still spreading, and reached {} only at {}",
                short(&loss.path.value),
                latest.to.as_str(),
                timestamp(latest.at_ns),
            );
        }
        text
    }

    fn describe_not_retried(&self) -> String {
        let loss = self.example();
        let recipient = loss.recipient().expect("messages were dropped");
        format!(
            "{}. The messages containing {} were dropped by {}. {}{}, and no node sent it there \
             after that",
            self.describe_missing(),
            self.pronoun(),
            self.describe_droppers(),
            self.for_example(),
            describe_attempts(loss.path, recipient),
        )
    }

    /// Describes values whose sender restarted or stayed down before it got them through.
    fn describe_failed_sender(&self) -> String {
        format!(
            "{}. {}{}",
            self.describe_missing(),
            self.for_example(),
            self.describe_sender_outage(self.example()),
        )
    }

    /// Describes how far the sender of one value had got when it went down.
    fn describe_sender_outage(&self, loss: Loss) -> String {
        let path = loss.path;
        let outage = loss.evidence.outages[0];
        let sender = self.name(outage.node);

        let before_outage = if let Some(recipient) = loss.recipient() {
            describe_attempts(path, recipient) + ", but no copy arrived"
        } else {
            let arrival = path.first_arrival(outage.node);
            let time = timestamp(arrival.map_or(0, |index| path.arrivals[index].at_ns));
            format!("{sender} received value {} at {time}", short(&path.value))
        };
        format!(
            "{before_outage}. Then {sender} {}. No node sent the value to {} after that",
            outage.describe(),
            self.name(loss.evidence.dropped_at.unwrap_or(loss.evidence.node)),
        )
    }

    fn describe_no_route(&self) -> String {
        let loss = self.example();
        let outage = loss.evidence.outages[0];
        let mut text = format!(
            "{}. The route to {} leads through {}, which {}",
            self.describe_never_sent(),
            self.name(loss.evidence.node),
            self.name(outage.node),
            outage.describe(),
        );
        if let Some(relay) = loss.recipient() {
            let _ = write!(text, ". {}", describe_attempts(loss.path, relay));
        }
        text
    }

    /// Describes values that a node received but does not return, with any earlier restart of the
    /// recipient or the sender.
    fn describe_not_stored(&self) -> String {
        let example = self.example();
        let arrival = example.arrival().expect("the value arrived");
        let received = match self.counts_by_nodes().len() {
            1 => "received",
            _ => "each received some of",
        };
        format!(
            "{} {received} {}, but the final reads do not return {}: {} received value {} from {} \
             at {}{}",
            self.list_affected_nodes(),
            self.describe_values(),
            self.pronoun(),
            arrival.to.as_str(),
            short(&example.path.value),
            arrival.from.as_str(),
            timestamp(arrival.at_ns),
            self.describe_earlier_restart(example).unwrap_or_default(),
        )
    }

    /// Describes the restart of the recipient or the sender before the value of `example` arrived.
    /// A restart is worth mentioning only if every loss of the group has one.
    fn describe_earlier_restart(&self, example: Loss) -> Option<String> {
        let arrival = example.arrival()?;

        if self.losses().all(|loss| loss.earlier_arrival().is_some()) {
            let earlier = example.earlier_arrival()?;
            let outage = self.outages.after(earlier).first()?;
            return Some(format!(
                ". Before that, {} received it at {}, {}",
                arrival.to.as_str(),
                timestamp(earlier.at_ns),
                outage.describe(),
            ));
        }

        if self
            .losses()
            .all(|loss| self.sender_restart(loss).is_some())
        {
            let sender = arrival.from.as_str();
            let restart = timestamp(self.sender_restart(example)?);
            return Some(format!(", after {sender} had restarted at {restart}"));
        }
        None
    }

    /// Returns the last restart of the node that delivered the value, before it got the value.
    fn sender_restart(&self, loss: Loss) -> Option<Nanos> {
        let sender = loss.sender_arrival()?;
        let restarts = self.propagation.incarnations(sender.endpoint).get(1..)?;
        restarts.iter().copied().rfind(|&time| time <= sender.at_ns)
    }

    /// Formats `n1 acknowledged value 0 at 1.194 s, was killed by kill-1 at 2.422 s, ...`.
    fn describe_lost_on_restart(&self) -> String {
        let loss = self.example();
        let node = self.name(loss.evidence.node);
        let outages = &loss.evidence.outages;

        let mut text = format!(
            "{node} {}, {}",
            self.describe_possession(loss),
            describe_restarts(outages)
        );
        for undone in describe_undone_changes(outages, node).take(MAX_NAMES) {
            let _ = write!(text, ". {undone}");
        }
        if let Some(outage) = self.outage_that_prevented_a_retry(loss) {
            let sender = self.name(outage.node);
            let outage = outage.describe();
            let _ = write!(
                text,
                ". Its sender {sender} {outage}. No node sent it to {node} again"
            );
        }
        if self.cases.len() > 1 {
            let others = self.cases.len() as u64 - 1;
            let others = counted(others, "more value was", "more values were");
            let _ = write!(text, ". {others} missing after a restart");
        }
        text
    }

    /// Formats the signs that a node had a value before it lost it, such as
    /// `acknowledged value 0 at 1.194 s, still returned it at 2.000 s`.
    fn describe_possession(&self, loss: Loss) -> String {
        let arrival = loss.arrival().expect("the value arrived");
        let value = short(&loss.path.value);
        let mut text = match self.acknowledgment_time(loss) {
            Some(time) => format!("acknowledged value {value} at {}", timestamp(time)),
            None => format!("received value {value} at {}", timestamp(arrival.at_ns)),
        };

        // If the value survived the first restart, mention the read that shows this.
        let first_restart = self
            .outages
            .after(arrival)
            .first()
            .map(|outage| outage.restart);
        let blamed_restart = loss.evidence.outages.first().map(|outage| outage.restart);
        if let Some(read) = loss.evidence.last_returned
            && first_restart != blamed_restart
        {
            let _ = write!(text, ", still returned it at {}", timestamp(read));
        }
        text
    }

    /// Returns the time at which the node that lost a value acknowledged its add, if it did.
    fn acknowledgment_time(&self, loss: Loss) -> Option<Nanos> {
        let add = self.history.operations.iter().find(|operation| {
            operation.input == Value::Interned(loss.path.value_id)
                && operation.node == loss.evidence.node
                && operation.outcome == Outcome::Ok
        })?;
        add.completed
    }

    /// Returns the outage of the value's sender, if the recipient may have been killed before it
    /// read the message, and the sender was down before it could have tried again.
    fn outage_that_prevented_a_retry(&self, loss: Loss) -> Option<&'a NodeOutage<'a>> {
        let evidence = loss.evidence;
        let was_sent_again = loss.path.endpoints[evidence.node].latest != evidence.arrival;
        if !evidence.is_unconfirmed || was_sent_again {
            return None;
        }
        let sender = loss.sender_arrival()?.endpoint;
        let outage = self.outages.since(sender, loss.arrival()?.at_ns).first()?;
        (outage.killed()? <= evidence.outages[0].restart?).then_some(outage)
    }
}

/// Formats the dropped messages to `recipient`: `n1 sent value 3 to n0 once, at 1.200 s`.
fn describe_attempts(path: &Path, recipient: &EndpointState) -> String {
    let by_sender = &recipient.attempts;
    let senders: Vec<&str> = by_sender
        .iter()
        .map(|attempts| attempts.from.as_str())
        .collect();
    let first = by_sender.iter().map(|attempts| attempts.first_ns).min();
    let last = by_sender.iter().map(|attempts| attempts.last_ns).max();
    let [first, last] = [first, last].map(|time| timestamp(time.unwrap_or(0)));

    let times = match by_sender.iter().map(|attempts| attempts.count).sum::<u64>() {
        1 => format!("once, at {last}"),
        count if count == senders.len() as u64 => format!("once each, last at {last}"),
        2 => format!("twice, at {first} and {last}"),
        count => format!("{count} times, first at {first} and last at {last}"),
    };
    let verb = match recipient.latest {
        Some(_) => "resent",
        None => "sent",
    };
    format!(
        "{} {verb} value {} to {} {times}",
        list(&senders, MAX_NAMES),
        short(&path.value),
        recipient.name.as_str(),
    )
}

/// Formats the outages after which a node no longer had a value.
fn describe_restarts(outages: &[&NodeOutage]) -> String {
    if let [outage] = outages {
        return format!("{} without it", outage.describe());
    }
    let times: Vec<String> = outages
        .iter()
        .filter_map(|outage| outage.restart)
        .map(timestamp)
        .collect();
    format!(
        "and no longer had it after its restarts at {}",
        list(&times, MAX_NAMES)
    )
}

/// Returns a sentence for each fault that undid changes on the disk of `node`.
fn describe_undone_changes(outages: &[&NodeOutage], node: &str) -> impl Iterator<Item = String> {
    let faults = outages.iter().flat_map(|outage| &outage.faults);
    faults.filter_map(move |fault| {
        let changes: Vec<String> = fault.undone(node).collect();
        if changes.is_empty() {
            return None;
        }
        let name = short(&fault.name);
        let changes = changes.join("; ");
        Some(if fault.scope.terminates(node) {
            format!("In the power failure {name}, {changes}")
        } else {
            format!("Because of {name}, {changes}")
        })
    })
}
