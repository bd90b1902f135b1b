//! Finds the reason why a value is missing on a node.
//!
//! If the node did receive the value, its reads show whether it can have lost the value in a
//! restart. If messages with the value were sent to the node but dropped, those drops are the
//! evidence.
//!
//! If nobody even sent the value to the node, the value got stuck further away. The search then
//! collects the connected nodes that all lack the value, which form a *gap*. The nodes on the
//! *border* of the gap could have sent the value into it, so the reason is sought there:
//!
//! ```text
//!   n0 ──► n1 ──✗ n2 ··· n3        n2 and n3 are the gap, and n1 is on its border
//!   has    has    lacks  lacks
//! ```

use std::collections::BTreeSet;

use rustc_hash::FxHashMap;
use swelkie_checkers::{History, MissingValue, Nanos, Phase, Value, ValueId};
use swelkie_engine::FaultRecord;
use swelkie_store::report::Reason;

use super::outages::{NodeOutage, NodeOutages};
use crate::causes::MAX_BACKOFF_FACTOR;
use crate::propagation::{Arrival, Attempts, Hop, Links, Path, Propagation};

/// A message counts as a reaction to another if it is sent within this time: 20 ms.
const REACTION_TIME: Nanos = 20_000_000;
/// A value has lain still if it has reached no further node for this long: 1 s.
const MIN_STANDSTILL: Nanos = 1_000_000_000;

/// The reason why a value is missing on a node, according to the journal. Each variant is described
/// at the [`Reason`] of the same name.
///
/// If several reasons apply to one value, the first variant wins, because the later ones may be
/// its consequences.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum LossCause {
    LostOnRestart,
    NotStored,
    NotRetried,
    NotResumed,
    NotReplicated,
    NoRoute,
    SentWhenRead,
    NeverSent,
    TooLate,
}

impl LossCause {
    pub(super) fn reason(self) -> Reason {
        match self {
            LossCause::LostOnRestart => Reason::LostOnRestart,
            LossCause::NotStored => Reason::NotStored,
            LossCause::NotRetried => Reason::NotRetried,
            LossCause::NotResumed => Reason::NotResumed,
            LossCause::NotReplicated => Reason::NotReplicated,
            LossCause::NoRoute => Reason::NoRoute,
            LossCause::SentWhenRead => Reason::SentWhenRead,
            LossCause::NeverSent => Reason::NeverSent,
            LossCause::TooLate => Reason::TooLate,
        }
    }
}

/// The reason why a value is missing on one node, and the facts that show it.
#[derive(Clone)]
pub(super) struct Evidence<'a> {
    pub node: usize,
    pub cause: LossCause,
    /// The last arrival at the node before its final read, as an index into [`Path::arrivals`].
    pub arrival: Option<usize>,
    /// The invocation time of the node's last read that returned the value.
    pub last_returned: Option<Nanos>,
    /// `true` if a peer's message with the value was delivered to the node, but no read shows that
    /// the node processed that message.
    pub is_unconfirmed: bool,
    /// `true` if the value was still reaching other nodes around the time of the final read.
    pub is_spreading: bool,
    /// The hop that a final read set off.
    pub prompted_hop: Option<Hop>,
    /// The endpoint to which the relevant dropped messages were addressed.
    pub dropped_at: Option<usize>,
    /// The outages that can have lost the value, or the one that stopped its sender or relay.
    pub outages: Vec<&'a NodeOutage<'a>>,
}

impl<'a> Evidence<'a> {
    fn new(node: usize, cause: LossCause) -> Evidence<'a> {
        Evidence {
            node,
            cause,
            arrival: None,
            last_returned: None,
            is_unconfirmed: false,
            is_spreading: false,
            prompted_hop: None,
            dropped_at: None,
            outages: Vec::new(),
        }
    }

    /// Creates evidence that blames an outage. Without one, the value was simply never sent.
    fn blaming(node: usize, cause: LossCause, outage: Option<&'a NodeOutage<'a>>) -> Evidence<'a> {
        match outage {
            Some(outage) => Evidence {
                outages: vec![outage],
                ..Evidence::new(node, cause)
            },
            None => Evidence::new(node, LossCause::NeverSent),
        }
    }
}

/// A successful read.
#[derive(Clone, Copy)]
struct Read {
    invoked: Nanos,
    completed: Nanos,
    incarnation: u32,
    /// `true` for a read of any round of the recovery phase.
    is_final: bool,
}

/// A connected set of endpoints (nodes and services) that were up but never received a value. See
/// the module's documentation.
struct Gap {
    members: BTreeSet<usize>,
    /// The endpoints that could have sent the value into the gap, or that stayed down.
    border: BTreeSet<usize>,
}

/// Classifies missing values by their paths, the reads of the nodes, and the outages.
pub(super) struct Classifier<'a> {
    propagation: &'a Propagation,
    outages: &'a NodeOutages<'a>,
    /// The time at which the last fault ended, or zero if none did.
    end_of_faults: Nanos,
    /// For each node, its successful reads in completion order.
    reads: Vec<Vec<Read>>,
    /// For each node, the invocation time of its last final read, if it had one.
    final_read_times: Vec<Option<Nanos>>,
    /// For a missing value and a node, the index of the last read that returned the value.
    last_returned: FxHashMap<(ValueId, usize), usize>,
}

impl<'a> Classifier<'a> {
    /// Indexes the reads of each node, and finds the last one that returned each `missing` value.
    pub(super) fn new(
        missing: &[&MissingValue],
        history: &History,
        faults: &[FaultRecord],
        propagation: &'a Propagation,
        outages: &'a NodeOutages<'a>,
    ) -> Classifier<'a> {
        let missing_ids: BTreeSet<ValueId> = missing.iter().map(|missing| missing.value).collect();
        let mut reads = vec![Vec::new(); history.nodes.len()];
        let mut final_read_times = vec![None; history.nodes.len()];
        let mut last_returned = FxHashMap::default();

        for (_, read) in history.completed() {
            let (Value::ReadDiff(diff), Some(completed)) = (&read.output, read.completed) else {
                continue;
            };

            // A read is stored as its difference from the node's previous read, so that previous
            // read is the last to have returned a removed value.
            for &value in diff
                .removed
                .iter()
                .filter(|value| missing_ids.contains(value))
            {
                let previous_read = reads[read.node].len() - 1;
                last_returned.insert((value, read.node), previous_read);
            }

            reads[read.node].push(Read {
                invoked: read.invoked,
                completed,
                incarnation: read.incarnation,
                is_final: matches!(read.phase, Phase::Recovery | Phase::Final),
            });
            if read.phase == Phase::Final {
                final_read_times[read.node] = Some(read.invoked);
            }
        }

        let end_of_faults = faults.iter().filter_map(|fault| fault.end).max();
        Classifier {
            propagation,
            outages,
            end_of_faults: end_of_faults.unwrap_or_default().nanos(),
            reads,
            final_read_times,
            last_returned,
        }
    }

    /// Returns the evidence for each of `nodes`, whose final reads lack the value of `path`.
    pub(super) fn classify(&self, path: &Path, nodes: &[usize]) -> Vec<Evidence<'a>> {
        let mut known_gaps = Vec::new();
        let mut all = Vec::new();
        for &node in nodes {
            let endpoint = &path.endpoints[node];
            let evidence = if endpoint.latest.is_some() {
                self.classify_received(path, node)
            } else if endpoint.has_undelivered() {
                self.classify_undelivered(path, node, node)
            } else {
                self.classify_unsent(path, node, &mut known_gaps)
            };
            all.push(evidence);
        }

        // More time would not help a value that moves only because we read the nodes.
        if all
            .iter()
            .any(|evidence| evidence.cause == LossCause::TooLate)
            && let Some(hop) = self.prompted_hop(path)
        {
            for evidence in all
                .iter_mut()
                .filter(|each| each.cause == LossCause::TooLate)
            {
                evidence.cause = LossCause::SentWhenRead;
                evidence.prompted_hop = Some(hop);
            }
        }
        all
    }

    /// Returns a hop for which the value had to wait until its sender was read. Returns `None` if
    /// the value has made any progress of its own since the final reads began.
    fn prompted_hop(&self, path: &Path) -> Option<Hop> {
        let first_final_read = (0..self.reads.len())
            .flat_map(|node| self.final_reads(node))
            .map(|read| read.invoked)
            .min()?;

        let mut found = None;
        let mut last_progress = self.end_of_faults.max(path.arrivals.first()?.at_ns);
        let mut min_standstill = MIN_STANDSTILL;
        for hop in self.propagation.hops(path.value_id) {
            let sender = &path.arrivals[hop.parent];
            let standstill = hop.sent.saturating_sub(last_progress);
            let is_being_read = self
                .final_reads(sender.endpoint)
                .any(|read| (read.invoked..=read.completed + REACTION_TIME).contains(&hop.sent));

            if hop.sent < first_final_read {
                // A slow timer can fire during a read by chance, but its earlier hops were slow too.
                min_standstill = min_standstill.max(2 * standstill);
            } else if is_being_read && standstill >= min_standstill {
                found = Some(hop);
            } else if !is_being_read && standstill > REACTION_TIME {
                return None;
            }

            let arrived = hop
                .arrival
                .map_or(Nanos::MAX, |index| path.arrivals[index].at_ns);
            last_progress = last_progress.max(arrived);
        }
        found
    }

    /// Returns the successful final reads of an endpoint. A service has none.
    fn final_reads(&self, endpoint: usize) -> impl Iterator<Item = &Read> {
        let reads = self.reads.get(endpoint).into_iter().flatten();
        reads.rev().take_while(|read| read.is_final)
    }

    /// Classifies a value that was never sent to `node`.
    ///
    /// The nodes of one gap share their explanation, which is cached in `known_gaps`.
    fn classify_unsent(
        &self,
        path: &Path,
        node: usize,
        known_gaps: &mut Vec<(Gap, Evidence<'a>)>,
    ) -> Evidence<'a> {
        let known = known_gaps
            .iter()
            .find(|(gap, _)| gap.members.contains(&node));
        if let Some((_, shared)) = known {
            return Evidence {
                node,
                ..shared.clone()
            };
        }

        // Follow the links that the nodes have used, because many programs ignore the topology. If
        // those links lead nowhere, as in a run with a single value, consider all possible ones.
        let mut gap = self.gap_around(path, node, Links::Used);
        if gap.border.is_empty() {
            gap = self.gap_around(path, node, Links::Possible);
        }
        let evidence = self.classify_gap(path, node, &gap);
        known_gaps.push((gap, evidence.clone()));
        evidence
    }

    /// Classifies a value that was delivered to `node`, but is missing from its final read.
    fn classify_received(&self, path: &Path, node: usize) -> Evidence<'a> {
        let Some(arrival_index) = self.last_arrival_before_final_read(path, node) else {
            return Evidence::new(node, LossCause::TooLate);
        };
        let arrival = &path.arrivals[arrival_index];

        let last_read_index = self.last_returned.get(&(path.value_id, node)).copied();
        let outages = self.outages_that_can_have_lost(arrival, last_read_index);
        let has_restarted = !outages.is_empty();

        // Only a read proves that a node has processed a value from a peer. Without such a read,
        // the node may have been killed before it read the message. If later messages with the
        // value did not arrive, blame those instead of the restart.
        let is_from_peer = arrival.hops > 0;
        let is_unconfirmed = is_from_peer && last_read_index.is_none();
        if has_restarted && is_unconfirmed && path.endpoints[node].has_undelivered() {
            let mut evidence = self.classify_undelivered(path, node, node);
            evidence.arrival = Some(arrival_index);
            return evidence;
        }

        let cause = if has_restarted {
            LossCause::LostOnRestart
        } else {
            LossCause::NotStored
        };
        Evidence {
            arrival: Some(arrival_index),
            last_returned: last_read_index.map(|index| self.reads[node][index].invoked),
            is_unconfirmed,
            outages,
            ..Evidence::new(node, cause)
        }
    }

    /// Returns the index in [`Path::arrivals`] of the last arrival that `node` could have returned.
    fn last_arrival_before_final_read(&self, path: &Path, node: usize) -> Option<usize> {
        path.arrivals.iter().rposition(|arrival| {
            arrival.endpoint == node && !self.misses_final_read(node, arrival.at_ns)
        })
    }

    /// Returns `true` if `node` had a final read, and a delivery at `time` is too late for it.
    fn misses_final_read(&self, node: usize, time: Nanos) -> bool {
        self.final_read_times[node].is_some_and(|invoked| invoked <= time)
    }

    /// Returns the outages whose restart lies between the last sign that a node had a value and the
    /// node's next read, which lacked the value. `last_read_index` identifies the node's last read
    /// that returned the value, if any did.
    fn outages_that_can_have_lost(
        &self,
        arrival: &Arrival,
        last_read_index: Option<usize>,
    ) -> Vec<&'a NodeOutage<'a>> {
        let reads = &self.reads[arrival.endpoint];
        let last_with_value = last_read_index.map(|index| reads[index]);

        let later_reads = match last_read_index {
            Some(index) => &reads[index + 1..],
            None => reads,
        };
        let first_without_value = later_reads
            .iter()
            .filter(|read| read.invoked > arrival.at_ns)
            .find(|read| last_with_value.is_none_or(|with| read.invoked > with.invoked));

        // If one incarnation returned the value and then lacked it, no restart is to blame.
        if let (Some(with), Some(without)) = (last_with_value, first_without_value)
            && with.incarnation == without.incarnation
        {
            return Vec::new();
        }

        // Each of the two reads, if it exists, bounds the time of the loss.
        let mut outages = Vec::new();
        for outage in self.outages.after(arrival) {
            if let Some(restart) = outage.restart
                && last_with_value.is_none_or(|read| read.invoked <= restart)
                && first_without_value.is_none_or(|read| restart <= read.completed)
            {
                outages.push(outage);
            }
        }
        outages
    }

    /// Classifies a value that was sent to `recipient`, which is `node` or upstream of it, but not
    /// delivered.
    fn classify_undelivered(&self, path: &Path, node: usize, recipient: usize) -> Evidence<'a> {
        let (cause, outage) = self.why_retries_ended(path, node, recipient);
        Evidence {
            dropped_at: Some(recipient),
            outages: Vec::from_iter(outage),
            ..Evidence::new(node, cause)
        }
    }

    /// Returns why no further message to `recipient` arrived before the final read of `node`, and
    /// the outage that is to blame, if any.
    fn why_retries_ended(
        &self,
        path: &Path,
        node: usize,
        recipient: usize,
    ) -> (LossCause, Option<&'a NodeOutage<'a>>) {
        // A message that is still in flight could have delivered the value in a longer run.
        let endpoint = &path.endpoints[recipient];
        if endpoint.in_flight > 0 {
            return (LossCause::TooLate, None);
        }

        // The attempts are grouped by sender. An outage matters only for the sender that tried last.
        let Some(attempts) = endpoint
            .attempts
            .iter()
            .max_by_key(|attempts| attempts.last_ns)
        else {
            return (LossCause::TooLate, None);
        };

        // Only the sender's first outage after its last attempt can have interrupted the retries.
        let sender_outages = self.outages_of_sender(path, attempts);
        let interruption = sender_outages
            .first()
            .filter(|outage| is_interrupted_by(attempts, outage));

        match interruption {
            // Every holder of the value stayed down. Blame the outage that the sender never
            // returned from, which is its last.
            Some(_) if self.is_unreplicated(path) => {
                (LossCause::NotReplicated, sender_outages.last())
            }
            Some(outage) if outage.restart.is_some() => (LossCause::NotResumed, Some(outage)),
            // The sender stayed down, but other nodes have the value and could take over.
            Some(_) => (LossCause::NotRetried, None),
            None if self.may_still_retry(node, &endpoint.attempts) => (LossCause::TooLate, None),
            None => (LossCause::NotRetried, None),
        }
    }

    /// Returns `true` if any sender may have been waiting to retry at the final read of `node`.
    fn may_still_retry(&self, node: usize, by_sender: &[Attempts]) -> bool {
        by_sender.iter().any(|attempts| {
            let longest_wait = MAX_BACKOFF_FACTOR * attempts.interval_ns;
            self.misses_final_read(node, attempts.last_ns + longest_wait)
        })
    }

    /// Returns the outages of the sender of `attempts` since the last of those attempts.
    fn outages_of_sender(&self, path: &Path, attempts: &Attempts) -> &'a [NodeOutage<'a>] {
        let sender = path
            .endpoints
            .iter()
            .position(|endpoint| endpoint.name == attempts.from);
        match sender {
            Some(sender) => self.outages.since(sender, attempts.last_ns),
            None => &[],
        }
    }

    /// Returns `true` if every endpoint that received the value stayed down.
    fn is_unreplicated(&self, path: &Path) -> bool {
        path.arrivals
            .iter()
            .all(|arrival| self.outages.stayed_down(arrival.endpoint))
    }

    /// Searches upstream from `node`, which lacks the value, for the gap that it is part of.
    fn gap_around(&self, path: &Path, node: usize, links: Links) -> Gap {
        let mut gap = Gap {
            members: BTreeSet::from([node]),
            border: BTreeSet::new(),
        };
        let mut queue = vec![node];
        while let Some(endpoint) = queue.pop() {
            for peer in self.propagation.upstream(endpoint, links) {
                if path.endpoints[peer].latest.is_some() || self.outages.stayed_down(peer) {
                    gap.border.insert(peer);
                } else if gap.members.insert(peer) {
                    queue.push(peer);
                }
            }
        }
        gap
    }

    /// Classifies a value that was never sent to `node`, by why it did not enter the node's `gap`.
    fn classify_gap(&self, path: &Path, node: usize, gap: &Gap) -> Evidence<'a> {
        // The value can still arrive as long as it is being sent to any part of the gap.
        let undelivered = gap
            .members
            .iter()
            .filter(|&&member| path.endpoints[member].has_undelivered())
            .map(|&member| self.classify_undelivered(path, node, member))
            // `TooLate` is the greatest cause, so it wins if it applies to any member.
            .max_by_key(|evidence| evidence.cause);
        if let Some(evidence) = undelivered {
            return evidence;
        }

        if self.is_unreplicated(path) {
            let origin = path.arrivals.first();
            let outage = origin.and_then(|origin| self.outages.last(origin.endpoint));
            return Evidence::blaming(node, LossCause::NotReplicated, outage);
        }

        let is_cut_off = gap
            .border
            .iter()
            .all(|&peer| self.outages.stayed_down(peer));
        if is_cut_off && !gap.border.is_empty() {
            return self.classify_cut_off(path, node, gap);
        }

        let restart = self.restart_of_all_senders(path, gap);
        if restart.is_none() && self.was_still_spreading(path, node) {
            return Evidence {
                is_spreading: true,
                ..Evidence::new(node, LossCause::TooLate)
            };
        }
        match restart {
            Some(_) => Evidence::blaming(node, LossCause::NotResumed, restart),
            None => Evidence::blaming(
                node,
                LossCause::NeverSent,
                self.outage_of_only_recipient(path),
            ),
        }
    }

    /// If the value was sent to only one node, such as a leader, which never received it and stayed
    /// down, returns the last outage of that node.
    fn outage_of_only_recipient(&self, path: &Path) -> Option<&'a NodeOutage<'a>> {
        let origin = path.arrivals.first()?.endpoint;
        let mut recipients = (0..path.endpoints.len()).filter(|&index| {
            let endpoint = &path.endpoints[index];
            index != origin && (endpoint.latest.is_some() || endpoint.has_undelivered())
        });
        match (recipients.next(), recipients.next()) {
            (Some(only), None)
                if self.outages.stayed_down(only) && path.endpoints[only].latest.is_none() =>
            {
                self.outages.last(only)
            }
            _ => None,
        }
    }

    /// Returns `true` if the value reached a new node so shortly before the final read of `node`
    /// that its next hop was not yet overdue.
    fn was_still_spreading(&self, path: &Path, node: usize) -> bool {
        let (Some(read), Some(latest)) = (self.final_read_times[node], path.arrivals.last()) else {
            return false;
        };

        // Count only the time since the faults ended. A hop that had to wait for a partition to
        // heal does not show how fast the nodes gossip.
        let hops = path.arrivals.iter().filter_map(|arrival| {
            let start = path.arrivals[arrival.parent?].at_ns.max(self.end_of_faults);
            arrival.at_ns.checked_sub(start)
        });

        // Allow twice the slowest hop, because the value may just have missed a tick of a timer.
        hops.max()
            .is_some_and(|slowest| read <= latest.at_ns + 2 * slowest)
    }

    /// Classifies a value for a gap whose whole border stayed down.
    fn classify_cut_off(&self, path: &Path, node: usize, gap: &Gap) -> Evidence<'a> {
        // A node on the border could have relayed the value, but blame its outage only if the value
        // was sent to it.
        let relay = gap.border.iter().copied().find(|&peer| {
            path.endpoints[peer].latest.is_some() || path.endpoints[peer].has_undelivered()
        });
        let outage = relay.and_then(|relay| self.outages.last(relay));

        let mut evidence = Evidence::blaming(node, LossCause::NoRoute, outage);
        if let Some(outage) = outage {
            let relay = &path.endpoints[outage.node];
            if relay.latest.is_none() && !relay.attempts.is_empty() {
                evidence.dropped_at = Some(outage.node);
            }
        }
        evidence
    }

    /// Returns the restart of one possible sender, if every one of them restarted soon after it had
    /// received the value. Otherwise a restart is not to blame.
    fn restart_of_all_senders(&self, path: &Path, gap: &Gap) -> Option<&'a NodeOutage<'a>> {
        // A sender that has kept a value for twice as long as any other was not about to send it.
        let longest_hold = self.propagation.longest_hold();
        let patience = longest_hold.map_or(Nanos::MAX, |hold| 2 * hold + REACTION_TIME);

        let restarts: Option<Vec<&NodeOutage>> = gap
            .border
            .iter()
            .filter(|&&peer| !self.outages.stayed_down(peer))
            .map(|&peer| {
                let arrival = &path.arrivals[path.first_arrival(peer)?];
                self.outages.after(arrival).first().filter(|outage| {
                    let killed = outage.killed().unwrap_or(arrival.at_ns);
                    killed.saturating_sub(arrival.at_ns) <= patience
                })
            })
            .collect();
        restarts?.first().copied()
    }
}

/// Returns the time by which a sender that keeps retrying would usually make its next attempt.
fn next_retry(attempts: &Attempts) -> Nanos {
    // Exponential backoff doubles the interval.
    attempts.last_ns + 2 * attempts.interval_ns
}

/// Returns `true` unless the retries had evidently stopped before the `outage` of their sender.
fn is_interrupted_by(attempts: &Attempts, outage: &NodeOutage) -> bool {
    // A single attempt does not show when a retry would have been due.
    attempts.count == 1
        || outage
            .killed()
            .is_none_or(|time| time <= next_retry(attempts))
}
