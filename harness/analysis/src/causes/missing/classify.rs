//! Finds the reason why a value is missing on a node.
//!
//! If the node received the value, its reads show whether a restart can have lost the value.
//! Otherwise the search goes upstream, to the place where the value got stuck:
//!
//! ```text
//!   n0 ──► n1 ──✗ n2 ··· n3        n2 and n3 are the gap, and n1 is on its border
//!   has    has    lacks  lacks
//! ```

use std::collections::BTreeSet;

use rustc_hash::FxHashMap;
use swelkie_checkers::{MissingValue, Nanos, Phase, Value, ValueId};

use crate::causes::Records;
use crate::propagation::{Arrival, Path, Propagation};

/// The reason why a value is missing on a node, according to the journal.
///
/// If several reasons apply to one value, the first variant wins, because the later ones may be
/// its consequences.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum LossCause {
    /// The node received the value, then restarted without it.
    LostOnRestart,
    /// The node received the value, but its reads do not return it, and no restart explains that.
    NotStored,
    /// The messages with the value were dropped, and their sender stopped sending it.
    NotRetried,
    /// The sender restarted before it got the value through, and did not send it afterwards.
    NotResumed,
    /// Every node that received the value stayed down.
    NotReplicated,
    /// The value could reach the node only through a node that stayed down.
    NoRoute,
    /// The value was never sent to the node.
    NeverSent,
    /// The value was still in flight or being retried when the final reads were invoked.
    TooLate,
}

impl LossCause {
    pub(super) fn reason(self) -> &'static str {
        match self {
            LossCause::LostOnRestart => "lost-on-restart",
            LossCause::NotStored => "not-stored",
            LossCause::NotRetried => "not-retried",
            LossCause::NotResumed => "not-resumed",
            LossCause::NotReplicated => "not-replicated",
            LossCause::NoRoute => "no-route",
            LossCause::NeverSent => "never-sent",
            LossCause::TooLate => "too-late",
        }
    }
}

/// The reason why a value is missing on one node, and the facts that show it.
#[derive(Clone)]
pub(super) struct Evidence {
    pub node: usize,
    pub cause: LossCause,
    /// The last arrival at the node before its final read, as an index into [`Path::arrivals`].
    pub arrival: Option<usize>,
    /// The invocation time of the node's last read that returned the value.
    pub last_returned: Option<Nanos>,
    /// `true` if the node got the value from a peer, and no read shows that it processed it.
    pub is_unconfirmed: bool,
    /// The endpoint to which the relevant dropped messages were addressed.
    pub dropped_at: Option<usize>,
    /// The outages that can have lost the value, or the one that stopped its sender or relay.
    pub outages: Vec<Outage>,
}

impl Evidence {
    fn new(node: usize, cause: LossCause) -> Evidence {
        Evidence {
            node,
            cause,
            arrival: None,
            last_returned: None,
            is_unconfirmed: false,
            dropped_at: None,
            outages: Vec::new(),
        }
    }
}

/// The time between two incarnations of a node, or after the last one.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Outage {
    pub node: usize,
    /// The faults that took the node down or undid its disk writes, earliest first, as indices.
    pub faults: Vec<usize>,
    /// The start of the next incarnation, or `None` if the node stayed down.
    pub restart: Option<Nanos>,
}

/// Returns the outages of an endpoint that had not ended by `since`, in order.
pub(super) fn outages<'a>(
    propagation: &'a Propagation,
    records: &'a Records,
    node: usize,
    since: Nanos,
) -> impl Iterator<Item = Outage> + 'a {
    let all = all_outages(propagation, records, node);
    all.filter(move |outage| outage.restart.is_none_or(|time| since < time))
}

/// Returns the outages of the recipient after `arrival`. This compares incarnations, because an
/// arrival and a restart can have the same time.
pub(super) fn outages_after<'a>(
    propagation: &'a Propagation,
    records: &'a Records<'a>,
    arrival: &Arrival,
) -> impl Iterator<Item = Outage> + use<'a> {
    all_outages(propagation, records, arrival.endpoint).skip(arrival.incarnation.saturating_sub(1))
}

fn all_outages<'a>(
    propagation: &'a Propagation,
    records: &'a Records<'a>,
    node: usize,
) -> impl Iterator<Item = Outage> + 'a {
    let (starts, name) = (
        propagation.incarnations(node),
        &propagation.endpoints()[node],
    );
    let ends = starts.iter().skip(1).copied().map(Some);
    let ends = ends.chain(stayed_down(records, node).then_some(None));
    let outages = starts.iter().zip(ends).enumerate();
    outages.map(move |(index, (&start, restart))| {
        // Without latency, a fault has the same time as the restart that follows it.
        let during = |time: Nanos| {
            (index == 0 || start < time) && restart.is_none_or(|restart| time <= restart)
        };
        let took_down = |&index: &usize| {
            let time = records.faults[index].took_down(name.as_str());
            time.is_some_and(|time| during(time.nanos()))
        };
        let mut faults: Vec<usize> = (0..records.faults.len()).filter(took_down).collect();
        faults.sort_by_key(|&index| records.faults[index].start);
        Outage {
            node,
            faults,
            restart,
        }
    })
}

/// Returns `true` if the endpoint is a node that crashed or was killed permanently.
fn stayed_down(records: &Records, endpoint: usize) -> bool {
    (records.history.nodes.get(endpoint)).is_some_and(|node| !node.checked)
}

/// A successful read.
#[derive(Clone, Copy)]
struct Read {
    invoked: Nanos,
    completed: Nanos,
    incarnation: u32,
}

pub(super) struct Classifier<'a> {
    propagation: &'a Propagation,
    records: &'a Records<'a>,
    /// For each node, its successful reads in completion order.
    reads: Vec<Vec<Read>>,
    /// For each node, the invocation time of its last final read.
    final_reads: Vec<Nanos>,
    /// For a missing value and a node, the index of the last read that returned the value.
    last_returned: FxHashMap<(ValueId, usize), usize>,
}

impl<'a> Classifier<'a> {
    pub(super) fn new(
        missing: &[&MissingValue],
        propagation: &'a Propagation,
        records: &'a Records<'a>,
    ) -> Classifier<'a> {
        let history = records.history;
        let missing: BTreeSet<ValueId> = missing.iter().map(|missing| missing.value).collect();
        let mut reads = vec![Vec::new(); history.nodes.len()];
        let mut final_reads = vec![Nanos::MAX; history.nodes.len()];
        let mut last_returned = FxHashMap::default();
        for (_, read) in history.completed().take_while(|_| !missing.is_empty()) {
            let (Value::ReadDiff(diff), Some(completed)) = (&read.output, read.completed) else {
                continue;
            };
            let (node, invoked) = (read.node, read.invoked);
            for &value in diff.removed.iter().filter(|value| missing.contains(value)) {
                last_returned.insert((value, node), reads[node].len() - 1);
            }
            reads[node].push(Read {
                invoked,
                completed,
                incarnation: read.incarnation,
            });
            if read.phase == Phase::Final {
                final_reads[node] = invoked;
            }
        }
        Classifier {
            propagation,
            records,
            reads,
            final_reads,
            last_returned,
        }
    }

    /// Returns the evidence for each of `nodes`, whose final reads lack the value of `path`.
    pub(super) fn classify(&self, path: &Path, nodes: &[usize]) -> Vec<Evidence> {
        // The nodes of one gap share their explanation, so each gap is searched only once.
        let mut gaps: Vec<(BTreeSet<usize>, Evidence)> = Vec::new();
        let classify = |&node: &usize| {
            let endpoint = &path.endpoints[node];
            if endpoint.latest.is_some() {
                return self.classify_received(path, node);
            }
            if endpoint.has_undelivered() {
                return self.classify_undelivered(path, node, node);
            }
            let known = gaps.iter().position(|(gap, _)| gap.contains(&node));
            let index = known.unwrap_or_else(|| {
                gaps.push(self.classify_gap(path, node));
                gaps.len() - 1
            });
            Evidence {
                node,
                ..gaps[index].1.clone()
            }
        };
        nodes.iter().map(classify).collect()
    }

    fn outages(&self, node: usize, since: Nanos) -> impl Iterator<Item = Outage> {
        outages(self.propagation, self.records, node, since)
    }

    /// Classifies a value that was delivered to `node`.
    fn classify_received(&self, path: &Path, node: usize) -> Evidence {
        let arrival = (path.arrivals.iter())
            .rposition(|it| it.endpoint == node && it.at_ns < self.final_reads[node]);
        let Some(received) = arrival.map(|index| &path.arrivals[index]) else {
            return Evidence::new(node, LossCause::TooLate);
        };
        // The value disappeared between its last sign of presence and the next read.
        let reads = &self.reads[node];
        let returned = self.last_returned.get(&(path.value_id, node)).copied();
        let last_returned = returned.map(|index| reads[index].invoked);
        let since = last_returned.unwrap_or(0);
        let mut later = reads[returned.map_or(0, |index| index + 1)..].iter();
        let absent = later.find(|read| read.invoked > since.max(received.at_ns));
        let until = absent.map_or(Nanos::MAX, |read| read.completed);
        let same_incarnation = (returned.zip(absent))
            .is_some_and(|(index, absent)| reads[index].incarnation == absent.incarnation);
        let outages: Vec<Outage> = outages_after(self.propagation, self.records, received)
            .filter(|outage| !same_incarnation && outage.restart.is_none_or(|time| since <= time))
            .take_while(|outage| outage.restart.is_some_and(|time| time <= until))
            .collect();
        let cause = match outages.is_empty() {
            true => LossCause::NotStored,
            false => LossCause::LostOnRestart,
        };
        // A node can be killed before it reads a message. Its sender then keeps trying.
        let is_unconfirmed = received.hops > 0 && last_returned.is_none();
        if cause == LossCause::LostOnRestart
            && is_unconfirmed
            && path.endpoints[node].has_undelivered()
        {
            let undelivered = self.classify_undelivered(path, node, node);
            return Evidence {
                arrival,
                ..undelivered
            };
        }
        Evidence {
            arrival,
            last_returned,
            is_unconfirmed,
            outages,
            ..Evidence::new(node, cause)
        }
    }

    /// Classifies a value that was sent to `recipient`, which is `node` or upstream of it, but not
    /// delivered.
    fn classify_undelivered(&self, path: &Path, node: usize, recipient: usize) -> Evidence {
        let evidence = |cause, outage: Option<Outage>| Evidence {
            dropped_at: Some(recipient),
            outages: outage.into_iter().collect(),
            ..Evidence::new(node, cause)
        };
        let endpoint = &path.endpoints[recipient];
        let last = endpoint.attempts.iter().max_by_key(|it| it.last_ns);
        let Some(last) = last.filter(|_| endpoint.in_flight == 0) else {
            return evidence(LossCause::TooLate, None);
        };
        // Exponential backoff doubles the interval.
        let retry_due = last.last_ns + 2 * last.interval_ns;
        let sender = path.endpoints.iter().position(|it| it.name == last.from);
        let outage = sender.and_then(|sender| self.outages(sender, last.last_ns).next());
        // An outage explains nothing if the retries had already stopped.
        let interrupts = |outage: &Outage| {
            let kill = (outage.faults.first()).and_then(|&index| self.records.faults[index].start);
            last.count == 1 || kill.is_none_or(|time| time.nanos() <= retry_due)
        };
        match outage.filter(interrupts) {
            Some(outage) if self.is_unreplicated(path) => {
                let last = self.outages(outage.node, last.last_ns).last();
                evidence(LossCause::NotReplicated, last)
            }
            Some(outage) if outage.restart.is_some() => {
                evidence(LossCause::NotResumed, Some(outage))
            }
            None if retry_due >= self.final_reads[node] => evidence(LossCause::TooLate, None),
            // Other nodes have the value, and could have taken over from a sender that is down.
            _ => evidence(LossCause::NotRetried, None),
        }
    }

    /// Returns `true` if every endpoint that received the value stayed down.
    fn is_unreplicated(&self, path: &Path) -> bool {
        (path.arrivals.iter()).all(|arrival| stayed_down(self.records, arrival.endpoint))
    }

    /// Classifies a value that was never sent to `node`. Also returns the gap: the endpoints
    /// upstream of the node that were up, but did not receive the value either.
    fn classify_gap(&self, path: &Path, node: usize) -> (BTreeSet<usize>, Evidence) {
        let (mut gap, mut border) = (BTreeSet::from([node]), BTreeSet::new());
        let mut queue = vec![node];
        while let Some(endpoint) = queue.pop() {
            for peer in self.propagation.upstream(endpoint) {
                if path.endpoints[peer].latest.is_some() || stayed_down(self.records, peer) {
                    border.insert(peer);
                } else if gap.insert(peer) {
                    queue.push(peer);
                }
            }
        }
        let undelivered = (gap.iter())
            .filter(|&&endpoint| path.endpoints[endpoint].has_undelivered())
            .map(|&endpoint| self.classify_undelivered(path, node, endpoint));
        // The value can still arrive as long as it is being sent to any part of the gap.
        let undelivered = undelivered.max_by_key(|evidence| evidence.cause);
        let evidence = undelivered.unwrap_or_else(|| self.classify_unsent(path, node, &border));
        (gap, evidence)
    }

    /// Classifies a value that no endpoint on the `border` of a gap sent into it.
    fn classify_unsent(&self, path: &Path, node: usize, border: &BTreeSet<usize>) -> Evidence {
        let is_down = |endpoint: usize| stayed_down(self.records, endpoint);
        let last_outage = |endpoint: usize| self.outages(endpoint, 0).last();
        let mut dropped_at = None;
        let (cause, outage) = if self.is_unreplicated(path) {
            let origin = path.arrivals.first().map(|arrival| arrival.endpoint);
            (LossCause::NotReplicated, origin.and_then(last_outage))
        } else if border.iter().all(|&peer| is_down(peer)) {
            // A relay is to blame only if the value was sent to it.
            let mut relays = border.iter().copied();
            let relay = relays.find(|&peer| {
                path.endpoints[peer].latest.is_some() || path.endpoints[peer].has_undelivered()
            });
            dropped_at = relay.filter(|&peer| {
                path.endpoints[peer].latest.is_none() && !path.endpoints[peer].attempts.is_empty()
            });
            (LossCause::NoRoute, relay.and_then(last_outage))
        } else {
            // A restart is to blame only if every possible sender had one.
            let senders = border.iter().filter(|&&peer| !is_down(peer)).map(|&peer| {
                let received = &path.arrivals[path.first_arrival(peer)?];
                outages_after(self.propagation, self.records, received).next()
            });
            let restarts: Option<Vec<Outage>> = senders.collect();
            let first = restarts.and_then(|restarts| restarts.into_iter().next());
            (LossCause::NotResumed, first)
        };
        match outage {
            Some(outage) => Evidence {
                dropped_at,
                outages: vec![outage],
                ..Evidence::new(node, cause)
            },
            None => Evidence::new(node, LossCause::NeverSent),
        }
    }
}
