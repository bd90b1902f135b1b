//! Chooses the entries that lead up to an anomaly, on all nodes.
//!
//! The node that has the bug is often not the one at which a client notices it. An excerpt
//! therefore follows the anomaly's *subject*, which is its key or value, across all nodes. It adds
//! rare entries, such as those of an election, and the messages that faults have delayed or
//! duplicated. If there are too many entries, it keeps those nearest to the evidence.
//!
//! An entry is *related* if it is rare or about the subject. A *landmark* is the start or end of a
//! fault, an exit or a restart. An *anchor* is an entry around which related entries are kept, such
//! as a piece of evidence.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use itertools::Itertools as _;
use rustc_hash::{FxHashMap, FxHashSet};
use swelkie_protocol::Time;

use super::digest::{Class, Digest, FocusSet, hash};
use super::focus::Focus;
use super::routine::Statistics;
use super::subject::Subject;

/// The maximum number of related entries that are shown.
const MAX_RELATED: usize = 120;
/// If there are too many related entries, at most this many are taken from before the first anchor,
/// in addition to the rare entries that have reserved room.
const MAX_EARLIER: usize = 40;
/// The part of `MAX_RELATED` that is reserved for rare entries.
const RESERVED_FOR_RARE: usize = 40;
/// The maximum number of pieces of evidence that serve as anchors. With more, too few entries would
/// be left around each anchor.
const MAX_ANCHORS: usize = 8;
/// The maximum number of fault starts that are shown. The limit is high, because in a run that has
/// been minimized, every remaining fault is needed for the failure.
const MAX_FAULTS: usize = 40;
/// The maximum number of fault ends, exits and restarts that are shown. Late deliveries have a
/// separate limit of the same size.
const MAX_LANDMARKS: usize = 24;
/// The maximum number of groups of similar messages that are shown because they were delayed or
/// duplicated.
const MAX_DISTURBED: usize = 24;
/// Entries count as routine, and not as rare, if one link has at least this many similar entries
/// between two landmarks.
const MIN_ROUTINE: u32 = 4;

/// The number of entries of the involved nodes that are shown before the anomaly, if no message
/// mentions its subject.
const LEAD_UP: usize = 30;
/// The number of a node's entries that are shown as context before a piece of evidence, an exit or
/// a restart.
const CONTEXT: usize = 6;
/// The number of pieces of evidence, and of exits and restarts, that get context.
const MAX_WITH_CONTEXT: usize = 4;
/// The maximum number of similar entries within one stretch of context.
const MAX_REPETITIONS: usize = 2;
/// The number of a node's entries that are searched for context.
const MAX_LOOKBACK: usize = 200;

/// A delivery has a line of its own if it took this many times the usual latency.
const LATE_FACTOR: u32 = 5;

/// The reason why an entry is shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Relevance {
    Evidence,
    Context,
    /// A disk call that is printed on the same line of the timeline as the node's next disk call.
    Continued,
}

/// The events to show, by their index in the run's timeline.
#[derive(Default)]
pub(super) struct Excerpt {
    pub shown: BTreeMap<usize, Relevance>,
    /// The related entries from `start` on that did not fit.
    pub cut: BTreeSet<usize>,
    /// For the first message of each group of delayed or duplicated messages, the number of
    /// messages in the group that are not shown.
    pub folded: BTreeMap<usize, usize>,
    /// The start of the period that the excerpt covers. Only landmarks, and evidence that is not an
    /// anchor, can be shown from before this time.
    pub start: Time,
}

impl Excerpt {
    /// Chooses the entries that lead up to the anomaly of `focus`. `index` is the position of
    /// `focus` among the anomalies for which the `digests` were computed.
    pub(super) fn new(digests: &[Digest], focus: &Focus, index: usize) -> Excerpt {
        let Some(last) = digests.iter().rposition(|digest| digest.time <= focus.end) else {
            return Excerpt::default();
        };
        let digests = &digests[..=last];
        let selector = Selector {
            digests,
            focus,
            bit: 1 << index,
            series: Statistics::of(digests),
            has_logs: digests.iter().any(|digest| digest.class == Class::Log),
        };
        selector.excerpt()
    }

    fn add(&mut self, digest: &Digest, relevance: Relevance) {
        let mut last = digest.sequence;
        for &next in &digest.further_calls {
            self.shown.insert(last, Relevance::Continued);
            last = next;
        }
        self.shown.insert(last, relevance);
    }
}

/// Selects entries by their position in `digests`. An entry's *places* are its sender and
/// recipient, or its node. Entries have the same *shape* if they differ only in numbers and
/// recipients. A *series* is the entries with the same places and shape.
struct Selector<'a> {
    digests: &'a [Digest],
    focus: &'a Focus<'a>,
    bit: FocusSet,
    /// The statistics of each series of entries without a key, by its places and its shape.
    series: FxHashMap<([u64; 2], u64), Statistics>,
    has_logs: bool,
}

impl Selector<'_> {
    fn excerpt(&self) -> Excerpt {
        let digests = self.digests;
        let evidence = self.positions(|digest| digest.evidence & self.bit != 0);
        // Find the position of the anomaly. Prefer a piece of evidence that has the anomaly's time,
        // because many unrelated entries can have that time too.
        let anomaly = evidence
            .iter()
            .copied()
            .rfind(|&position| digests[position].time == self.focus.time)
            .or_else(|| {
                digests
                    .iter()
                    .rposition(|digest| digest.time <= self.focus.time)
            })
            .unwrap_or(0);
        let mut anchors = nearest(&evidence, &[anomaly], MAX_ANCHORS);
        anchors.push(anomaly);
        anchors.extend(self.positions(|digest| digest.is_featured));
        anchors.sort_unstable();

        let (related, other_keys) = self.related();
        let mut chosen = BTreeSet::new();
        if related.len() + other_keys.len() <= MAX_RELATED {
            // There is room, so show the entries about other keys too. A bug can mix up keys.
            chosen.extend(related.iter().chain(&other_keys));
        } else if related.len() <= MAX_RELATED {
            chosen.extend(&related);
        } else {
            // Choose the rare entries first, so that the traffic of a busy key does not displace an
            // event such as the election before the anomaly.
            let mut rare = related.clone();
            rare.retain(|&position| !self.has_subject(&digests[position]));
            chosen.extend(nearest(&rare, &anchors, RESERVED_FOR_RARE));

            let earlier = related.partition_point(|&position| position < anchors[0]);
            let mut rest = related[earlier.saturating_sub(MAX_EARLIER)..].to_vec();
            rest.retain(|position| !chosen.contains(position));
            chosen.extend(nearest(&rest, &anchors, MAX_RELATED - chosen.len()));
        }
        chosen.extend(self.contexts(anomaly, &evidence));
        chosen.extend(&anchors);
        chosen.extend(anchors.iter().filter_map(|&anchor| self.prompt(anchor)));

        let late = self.usual_latency() * LATE_FACTOR;
        let disturbed = self.disturbed(late, &anchors);
        let representatives: Vec<usize> = disturbed.iter().map(|run| run[0]).collect();
        chosen.extend(&representatives);

        // Show the disk calls before each chosen message. Without them, a node would seem to have
        // sent the message before syncing its data.
        let disk_calls: Vec<usize> = chosen
            .iter()
            .flat_map(|&position| self.disk_calls_before(position))
            .collect();
        chosen.extend(disk_calls);

        let mut excerpt = Excerpt::default();
        let first = *chosen.first().expect("there is an anchor");
        excerpt.start = digests[first].time;

        // Show the delivery of a delayed or duplicated message on its own line, because the message
        // takes effect when it arrives, however long ago it was sent.
        let period = digests[first].sequence..digests[digests.len() - 1].sequence;
        let late_delivery = |&position: &usize| {
            let (delivery, time) = digests[position].delivery?;
            let is_late = time.since(digests[position].time) > late;
            let is_apart = is_late || digests[position].is_duplicated;
            (is_apart && period.contains(&delivery)).then_some(delivery)
        };
        let mut deliveries: Vec<usize> = related.iter().filter_map(late_delivery).collect();
        deliveries.sort_unstable_by(|a, b| b.cmp(a));
        deliveries.truncate(MAX_LANDMARKS);
        deliveries.extend(representatives.iter().filter_map(late_delivery));
        for delivery in deliveries {
            excerpt.shown.insert(delivery, Relevance::Context);
        }

        for position in related {
            if position > first && !chosen.contains(&position) && !evidence.contains(&position) {
                excerpt.cut.insert(digests[position].sequence);
            }
        }
        for run in disturbed {
            let hidden = run.iter().filter(|position| !chosen.contains(position));
            excerpt
                .folded
                .insert(digests[run[0]].sequence, hidden.count());
        }

        let starts = self.positions(|digest| digest.class == Class::FaultStart);
        chosen.extend(nearest(&starts, &anchors, MAX_FAULTS));
        let others = self.positions(|digest| matches!(digest.class, Class::Fault | Class::Outage));
        chosen.extend(nearest(&others, &anchors, MAX_LANDMARKS));
        for position in chosen {
            excerpt.add(&digests[position], Relevance::Context);
        }
        for position in evidence {
            excerpt.add(&digests[position], Relevance::Evidence);
        }
        excerpt
    }

    fn positions(&self, is_selected: impl Fn(&Digest) -> bool) -> Vec<usize> {
        self.digests.iter().positions(is_selected).collect()
    }

    /// Returns the last message that a node received before it completed the operation at `position`.
    fn prompt(&self, position: usize) -> Option<usize> {
        let reply = &self.digests[position];
        if reply.class != Class::Completion {
            return None;
        }

        let deliveries = (0..position)
            .rev()
            .take(MAX_LOOKBACK)
            .filter_map(|earlier| {
                let digest = &self.digests[earlier];
                let (delivery, _) = digest.delivery?;
                let is_received = digest.places[1] == reply.places[0] && delivery < reply.sequence;
                is_received.then_some((delivery, earlier))
            });
        let (_, latest) = deliveries.max()?;
        (!self.is_redundant(&self.digests[latest])).then_some(latest)
    }

    /// Returns the disk calls that a node made right before the message or the reply at `position`.
    fn disk_calls_before(&self, position: usize) -> Vec<usize> {
        let sent = &self.digests[position];
        let mut calls = Vec::new();
        if !matches!(sent.class, Class::Message | Class::Completion) {
            return calls;
        }

        for earlier in (0..position).rev().take(MAX_LOOKBACK) {
            let digest = &self.digests[earlier];
            match digest.class {
                _ if digest.places[0] != sent.places[0] => {}
                Class::Disk => calls.push(earlier),
                Class::Log | Class::Noise | Class::Invocation => {}
                // Look past the node's other entries at the same time. Messages that are sent
                // together all follow the same disk calls.
                _ if digest.time == sent.time => {}
                _ => break,
            }
        }
        calls.truncate(CONTEXT);
        calls
    }

    fn has_subject(&self, digest: &Digest) -> bool {
        digest.topic.subjects & self.bit != 0
    }

    /// Returns `true` if the excerpt shows only the traffic of the anomaly's value. Other values
    /// are normally left out, because values mostly spread independently. The exception is a run
    /// with very few operations. `Focus::featured` then lists the operations to show whatever their
    /// value, and the traffic of other values is included too.
    fn ignores_other_values(&self) -> bool {
        matches!(self.focus.subject, Subject::Value(_)) && self.focus.featured.is_empty()
    }

    /// Returns `true` if the entry adds nothing to what other entries show.
    fn is_redundant(&self, digest: &Digest) -> bool {
        match digest.class {
            Class::Noise => true,
            Class::ClientMessage => !self.focus.anomaly.operations.is_empty(),
            Class::Segment => self.has_logs && !self.has_subject(digest),
            _ => false,
        }
    }

    /// Returns the positions of two sets of entries: the related entries, and those about other
    /// keys.
    fn related(&self) -> (Vec<usize>, Vec<usize>) {
        let follows_value = matches!(self.focus.subject, Subject::Value(_));
        let mut related = Vec::new();
        let mut other_keys = Vec::new();
        let mut start = 0;

        for period in self.digests.split(is_landmark) {
            let mut counts: FxHashMap<_, u32> = FxHashMap::default();
            for digest in period.iter().filter(|digest| !digest.topic.has_key) {
                *counts.entry((digest.places, digest.shape)).or_default() += 1;
            }

            // The shapes of routine entries, such as heartbeats or retries, that have been shown
            // since the last landmark. A later entry of such a shape is shown only if it says
            // something new.
            let mut routines = FxHashSet::default();
            // The shapes that have been shown since the last operation on the subject.
            let mut shown = FxHashSet::default();
            for (position, digest) in (start..).zip(period) {
                let is_operation = matches!(digest.class, Class::Invocation | Class::Completion);
                let is_message = matches!(digest.class, Class::Message | Class::Segment);
                if self.is_redundant(digest)
                    || digest.class == Class::ClientMessage
                    || (follows_value && is_operation)
                {
                    continue;
                }

                if self.has_subject(digest) {
                    if digest.class == Class::Invocation {
                        shown.clear();
                    }
                    // Show repeated entries only once: gossip sends a value many times, and senders
                    // retry dropped messages.
                    let may_repeat = follows_value || (is_message && digest.delivery.is_none());
                    if !may_repeat || shown.insert((digest.places, digest.shape)) {
                        related.push(position);
                    }
                } else if self.ignores_other_values() && digest.class != Class::Log {
                    // Skip what is not about the anomaly's value, including heartbeats and disk
                    // calls. It does not explain the anomaly.
                } else if digest.topic.has_key || is_operation {
                    other_keys.push(position);
                } else if counts[&(digest.places, digest.shape)] < MIN_ROUTINE
                    || routines.insert(digest.shape)
                    || self.is_news(digest)
                {
                    related.push(position);
                }
            }
            start += period.len() + 1;
        }
        (related, other_keys)
    }

    /// Returns the entries just before the anomaly, its evidence, and the last exits and restarts.
    /// Returns an empty list if some message mentions the subject, because such messages are better
    /// context.
    fn contexts(&self, anomaly: usize, evidence: &[usize]) -> Vec<usize> {
        let can_follow = self.digests.iter().any(|digest| {
            matches!(digest.class, Class::Message | Class::Segment) && self.has_subject(digest)
        });
        if can_follow {
            return Vec::new();
        }

        let nodes: Vec<u64> = self.focus.nodes.iter().map(hash).collect();
        let mut positions = self.context(anomaly, &nodes, LEAD_UP);
        let outages = self.positions(|digest| digest.class == Class::Outage);
        let last_outages = outages.iter().rev().take(MAX_WITH_CONTEXT);
        for &position in evidence.iter().take(MAX_WITH_CONTEXT).chain(last_outages) {
            positions.extend(self.context(position, &self.digests[position].places, CONTEXT));
        }
        positions
    }

    /// Returns up to `count` entries before `end` that involve `nodes`, or any node if it is empty.
    fn context(&self, end: usize, nodes: &[u64], count: usize) -> Vec<usize> {
        let candidates = self.digests[..end]
            .iter()
            .enumerate()
            .rev()
            .filter(|(_, digest)| {
                let is_involved =
                    nodes.is_empty() || digest.places.iter().any(|place| nodes.contains(place));
                is_involved && !self.is_redundant(digest)
            });

        let mut repetitions: FxHashMap<u64, usize> = FxHashMap::default();
        let mut positions = Vec::new();
        for (position, digest) in candidates.take(MAX_LOOKBACK) {
            let seen = repetitions.entry(digest.shape).or_default();
            *seen += 1;
            if *seen <= MAX_REPETITIONS {
                positions.push(position);
            }
        }
        positions.truncate(count);
        positions
    }

    /// Returns `true` if an entry differs from the previous one of its series in a field that is
    /// not a counter. A counter is a field that changes routinely, such as `msg_id`.
    fn is_news(&self, digest: &Digest) -> bool {
        let statistics = self.series.get(&(digest.places, digest.shape));
        statistics.is_some_and(|statistics| statistics.is_news(digest.changes))
    }

    /// Returns the groups of similar messages that a fault has duplicated, or delayed by more than
    /// `late`. If there are too many, drops those about other keys, and keeps those that arrive
    /// nearest to one of `anchors`.
    fn disturbed(&self, late: Duration, anchors: &[usize]) -> Vec<Vec<usize>> {
        let mut runs: Vec<Vec<usize>> = Vec::new();
        // For each series whose latest message was delayed or duplicated, the index of its group in
        // `runs`.
        let mut open: FxHashMap<_, usize> = FxHashMap::default();

        for (position, digest) in self.digests.iter().enumerate() {
            let Some((_, delivered)) = digest.delivery else {
                continue;
            };
            if self.is_redundant(digest)
                || (self.ignores_other_values() && !self.has_subject(digest))
            {
                continue;
            }

            let series = (digest.places, digest.shape, self.has_subject(digest));
            let is_delayed =
                delivered.since(digest.time) > late && self.meets_fault(digest.time, delivered);
            if !is_delayed && !digest.is_duplicated {
                open.remove(&series);
                continue;
            }
            match open.get(&series) {
                Some(&run) if !self.is_news(digest) => runs[run].push(position),
                _ => {
                    open.insert(series, runs.len());
                    runs.push(vec![position]);
                }
            }
        }

        if runs.len() > MAX_DISTURBED {
            runs.retain(|run| {
                let first = &self.digests[run[0]];
                !first.topic.has_key || self.has_subject(first)
            });
        }
        runs.sort_by_cached_key(|run| {
            let first = &self.digests[run[0]];
            let arrival = first
                .delivery
                .map_or(first.sequence, |(arrival, _)| arrival);
            let anchors = anchors.iter().map(|&anchor| self.digests[anchor].sequence);
            anchors.map(|anchor| anchor.abs_diff(arrival)).min()
        });
        runs.truncate(MAX_DISTURBED);
        runs
    }

    /// Returns `true` if a fault of the network was active between these times.
    fn meets_fault(&self, sent: Time, delivered: Time) -> bool {
        self.focus
            .faults
            .iter()
            .any(|fault| fault.on_links && fault.overlaps(sent, delivered))
    }

    /// Returns the median latency between nodes, of the messages that met no fault if there are any.
    fn usual_latency(&self) -> Duration {
        /// The number of entries that are sampled.
        const SAMPLE_SIZE: usize = 10_000;

        let mut all = Vec::new();
        let mut undisturbed = Vec::new();
        for digest in self
            .digests
            .iter()
            .step_by(self.digests.len().div_ceil(SAMPLE_SIZE))
        {
            if let Some((_, delivered)) = digest.delivery
                && digest.class != Class::ClientMessage
            {
                all.push(delivered.since(digest.time));
                if !self.meets_fault(digest.time, delivered) {
                    undisturbed.push(delivered.since(digest.time));
                }
            }
        }

        let mut latencies = if undisturbed.is_empty() {
            all
        } else {
            undisturbed
        };
        latencies.sort_unstable();
        latencies
            .get(latencies.len() / 2)
            .copied()
            .unwrap_or_default()
    }
}

fn is_landmark(digest: &Digest) -> bool {
    matches!(
        digest.class,
        Class::FaultStart | Class::Fault | Class::Outage
    )
}

/// Returns the `count` elements of the sorted `positions` that are nearest to any of `anchors`.
/// Distance is measured by the number of elements of `positions` in between.
fn nearest(positions: &[usize], anchors: &[usize], count: usize) -> Vec<usize> {
    let anchor_ranks: Vec<usize> = anchors
        .iter()
        .map(|anchor| positions.partition_point(|position| position < anchor))
        .collect();
    let mut ranks: Vec<usize> = (0..positions.len()).collect();
    ranks.sort_by_cached_key(|&rank| {
        anchor_ranks
            .iter()
            .map(|anchor| anchor.abs_diff(rank))
            .min()
    });
    ranks
        .into_iter()
        .take(count)
        .map(|rank| positions[rank])
        .collect()
}
