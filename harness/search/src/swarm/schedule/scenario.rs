//! Draws the faults of a [`Scenario`].

use std::num::NonZeroU32;
use std::ops::Range;

use itertools::{Itertools as _, iproduct};
use rand::RngExt as _;
use rand::seq::{IndexedRandom as _, SliceRandom as _};
use swelkie_faults::FaultKind;
use swelkie_faults::format::{FaultTable, NameList, Selection, Spanned};
use swelkie_network::Latency;
use swelkie_protocol::CrashPoint;
use swelkie_protocol::units::Percentage;

use super::reaction::CRASH_SCALES;
use super::{ALL_NODES, MAX_REPETITIONS, ScheduleBuilder, Start};
use crate::profile::{MessageKind, MessageRole};
use crate::swarm::SMALL_CLUSTER;
use crate::swarm::random::{log_uniform, pick, pick_weighted, round_time};
use crate::swarm::scenario::Scenario;

/// The probability that the halves of a bridge are briefly reunited, if the cluster has no leader.
const BRIDGE_GAPS_CHANCE: f64 = 0.5;

/// The maximum number of crashes in a loop. A restart costs as much as dozens of messages.
const MAX_CRASHES: NonZeroU32 = NonZeroU32::new(40).unwrap();
/// The number of crashes in a loop if operations have no order. Each crash leaves indeterminate
/// operations, and many of those excuse any result.
const UNORDERED_CRASHES: Range<f64> = 2.5..10.0;
/// The probability that all crashes of a loop hit one node, which must then recover from the state
/// that an earlier recovery has left.
const SINGLE_VICTIM_CHANCE: f64 = 0.7;
/// The probability that a crash loop waits for crash points, if the nodes use a disk.
const CRASH_POINT_CHANCE: f64 = 0.35;
/// The probability that each crash of a loop outlasts a failover, if the cluster has one.
const LONG_CRASH_CHANCE: f64 = 0.2;

/// The probability that the links flap in each direction separately, if the kind of fault allows it.
const DIRECTED_CHANCE: f64 = 0.8;
/// The mean number of outages that a flapping link has at any time.
const FLAPPING_DENSITY: Range<f64> = 0.5..1.3;

/// The time between the outages of leaders, as a fraction of their duration.
const CHURN_PERIOD: Range<f64> = 0.3..1.2;

// The ranges of typical times, in time scales.
const CRASH_PERIOD_SCALES: Range<f64> = 0.15..2.0;
const SLOW_LINKS_SCALES: Range<f64> = 0.2..1.0;
const CHURN_SCALES: Range<f64> = 1.3..4.0;
const FLAPPING_SCALES: Range<f64> = 3.0..9.0;
const BRIDGE_SCALES: Range<f64> = 1.0..4.0;
const BRIDGE_GAP_SCALES: Range<f64> = 0.3..1.0;
const JITTER_SCALES: Range<f64> = 0.25..1.0;

impl ScheduleBuilder<'_> {
    pub(super) fn add_scenario(&mut self, scenario: Scenario) {
        match scenario {
            Scenario::Bridge { crash } => self.add_bridge(crash),
            Scenario::CrashLoop {
                crash,
                has_slow_links,
            } => {
                if has_slow_links {
                    self.add_slow_links();
                }
                let victim = pick(self.rng, self.run.nodes);
                let has_single_victim = self.rng.random_bool(SINGLE_VICTIM_CHANCE);
                self.add_crash_loop(crash, has_single_victim.then_some(&victim));
            }
            Scenario::Churn { outage } => self.add_churn(outage),
            Scenario::Cascade { outage } => self.add_cascade(outage),
            Scenario::Flapping { outage } => self.add_flapping(outage),
            Scenario::Jitter => self.add_jitter(),
            Scenario::LateResponses { delay } => self.add_late_responses(delay),
        }
    }

    /// Splits the cluster into two halves that share one node, like Jepsen's `bridge`.
    ///
    /// Both halves have a quorum, and the quorums intersect only in that node. Safety then depends
    /// on each of its promises, also across a `crash`.
    fn add_bridge(&mut self, crash: Option<FaultKind>) {
        let mut nodes = self.run.nodes.to_vec();
        nodes.shuffle(self.rng);

        // Only one group is split, because both halves need the others.
        let groups = &self.run.groups;
        let group = nodes.iter().find_map(|node| {
            let mut groups = groups.iter();
            groups.find(|group| group.len() >= SMALL_CLUSTER && group.contains(node))
        });
        nodes.retain(|node| group.is_none_or(|group| group.contains(node)));
        let (middle, others) = nodes.split_first().expect("a bridge has three nodes");
        let (left, right) = others.split_at(others.len() / 2);

        let links = Selection::between(left.to_vec(), right.to_vec());
        if self.run.profile.has_failover || !self.rng.random_bool(BRIDGE_GAPS_CHANCE) {
            self.add(FaultKind::Partition, 0.0, self.end, links);
        } else {
            // An operation that needs both halves stays unfinished, and completes in the next gap.
            let typical_duration = self.time(BRIDGE_SCALES).max(self.min_period());
            let mut at = 0.0;
            while at < self.end {
                let duration = self.vary(typical_duration).min(self.end - at);
                self.add(FaultKind::Partition, at, duration, links.clone());
                at += duration + self.time(BRIDGE_GAP_SCALES);
            }
        }

        if let Some(kind) = crash {
            self.add_crash_loop(kind, Some(middle));
        }
    }

    /// Slows all links, so that a restarted node acts on its own state before peers can correct it.
    fn add_slow_links(&mut self) {
        let delay = Latency::constant(round_time(self.time(SLOW_LINKS_SCALES)));
        self.add(FaultKind::Slow, 0.0, self.end, Selection::AllLinks)
            .delay = Some(delay);
    }

    /// Repeatedly crashes the `victim`, or else any node, at one step of the protocol.
    fn add_crash_loop(&mut self, kind: FaultKind, victim: Option<&String>) {
        let (start, is_rare) = self.draw_crash_loop_start(kind);
        let has_long_crashes =
            self.run.profile.has_failover && self.rng.random_bool(LONG_CRASH_CHANCE);
        let typical_duration = if has_long_crashes {
            self.time(self.decisive_outage_scales())
        } else {
            self.time(CRASH_SCALES)
        };

        let times = if is_rare {
            vec![0.0]
        } else {
            let period = typical_duration + self.draw_time_between_crashes();
            self.draw_times(period)
        };

        for at in times {
            let target = match victim {
                Some(victim) => victim.clone(),
                None => self.subject(&start),
            };
            let mut trigger = start.trigger_table(0);
            if let Some(trigger) = &mut trigger {
                trigger.from =
                    Some(NameList::from(victim.map_or(ALL_NODES, String::as_str)).into());
                if is_rare {
                    // A rare event may matter only once, so none of its occurrences is left out.
                    trigger.times = Some(MAX_CRASHES.into());
                }
            }

            let duration = self.vary(typical_duration);
            let fault = self.add(kind, at, duration, Selection::targets([target]));
            fault.on = trigger.map(Spanned::from);
        }
    }

    fn draw_time_between_crashes(&mut self) -> f64 {
        if self.run.orders_operations {
            let shortest = self.end / f64::from(MAX_CRASHES.get());
            self.time(CRASH_PERIOD_SCALES).max(shortest)
        } else {
            self.end / log_uniform(self.rng, UNORDERED_CRASHES.start, UNORDERED_CRASHES.end)
        }
    }

    /// Draws the event at which a loop crashes a node. Also returns `true` if the event is rare.
    fn draw_crash_loop_start(&mut self, kind: FaultKind) -> (Start, bool) {
        if self.run.has_disk && self.rng.random_bool(CRASH_POINT_CHANCE) {
            // Only a power failure can undo or tear the write before a sync.
            let sync_weight = if kind == FaultKind::Power { 2.5 } else { 0.0 };
            let points = [
                (CrashPoint::Write, 1.0),
                (CrashPoint::Call, 0.5),
                (CrashPoint::Sync, sync_weight),
            ];
            return (Start::Disk(pick_weighted(self.rng, &points)), false);
        }

        let profile = self.run.profile;
        let mut messages = profile.peer_messages.keys().collect_vec();
        if messages.is_empty() {
            return (self.draw_message_start(), false);
        }
        if !profile.has_failover {
            // Without elections, a rare message is usually a refusal, which promises nothing.
            let rare = profile.rare_messages();
            if rare.len() < messages.len() {
                messages.retain(|message| !rare.contains(message));
            }
        }

        let (messages, is_rare) = self.draw_rare_or_common(&messages);
        let message = if self.run.orders_operations {
            self.draw_message(&messages)
        } else {
            // Without quorums, a response promises no more than any other message.
            pick(self.rng, &messages).clone()
        };
        (self.send_of(message), is_rare)
    }

    /// Cuts off whichever node receives the most common response, which is the leader.
    ///
    /// The next fault is often waiting before a successor is elected. Each leader then replicates
    /// only part of its log, and the logs of the nodes diverge over several terms.
    fn add_churn(&mut self, kind: FaultKind) {
        let acknowledgment = self.most_common(MessageRole::Response);
        let start = acknowledgment.map_or(Start::Time, Start::Delivered);

        let typical_duration = self.time(CHURN_SCALES);
        let period = typical_duration * log_uniform(self.rng, CHURN_PERIOD.start, CHURN_PERIOD.end);
        for at in self.draw_times(period.max(self.min_period())) {
            let leader = self.subject(&start);
            let skip = pick(self.rng, &[0, 0, 1, 2]);
            self.add_outage_of(leader, kind, at, typical_duration).on = start.trigger(skip);
        }
    }

    /// Removes the leader just after a client has got a reply, and its successor as it sends its
    /// first request. The remaining nodes know of a new term, but have learned nothing else from it.
    fn add_cascade(&mut self, kind: FaultKind) {
        let replies = self.run.profile.replies.keys().cloned().collect_vec();
        let request = self.most_common(MessageRole::Request);
        let takeover = request.map_or(Start::Time, Start::SentToNode);
        let typical_duration = self.time(self.decisive_outage_scales());

        // The cluster must work again between two cascades.
        let period = 2.0 * (self.run.scale + typical_duration);
        for at in self.draw_times(period.max(self.min_period())) {
            let reply = replies.choose(self.rng).cloned();
            let start = reply.map_or(Start::Time, Start::Sent);
            let leader = self.subject(&Start::Time);
            self.add_outage_of(leader, kind, at, typical_duration).on = start.trigger(0);

            // By now the leader is usually gone, and the others have yet to notice.
            let armed = at + self.run.scale;
            if armed < self.end {
                let successor = self.subject(&takeover);
                self.add_outage_of(successor, kind, armed, typical_duration)
                    .on = takeover.trigger(0);
            }
        }
    }

    /// Adds a fault of `node` or of its links, and returns the fault for further changes.
    fn add_outage_of(
        &mut self,
        node: String,
        kind: FaultKind,
        at: f64,
        typical_duration: f64,
    ) -> &mut FaultTable {
        let duration = self.vary(typical_duration).min(self.end - at);
        let selection = self.selection(kind, vec![node]);
        self.add(kind, at, duration, selection)
    }

    /// Returns the most common type of message with this `role`.
    fn most_common(&self, role: MessageRole) -> Option<MessageKind> {
        let profile = self.run.profile;
        let (message, _) = profile
            .roles
            .iter()
            .filter(|(_, other)| **other == role)
            .max_by_key(|(message, _)| profile.count_of(message))?;
        Some(message.clone())
    }

    /// Adds overlapping outages of single links. Nodes then keep losing their quorums, and get the
    /// messages of one round during a later one.
    fn add_flapping(&mut self, kind: FaultKind) {
        let is_directed = match kind {
            FaultKind::OneWay => true,
            FaultKind::Partition => false,
            _ => self.rng.random_bool(DIRECTED_CHANCE),
        };
        let nodes = self.run.nodes;
        let pairs = nodes.len() * (nodes.len() - 1) / 2;
        let links = if is_directed { 2 * pairs } else { pairs };

        let typical_duration = self.time(FLAPPING_SCALES);
        let density = log_uniform(self.rng, FLAPPING_DENSITY.start, FLAPPING_DENSITY.end);
        let period = typical_duration / (density * links as f64);

        for at in self.draw_times(period.max(self.min_period())) {
            let ends = nodes.sample(self.rng, 2).collect_vec();
            let link = if is_directed {
                Selection::directed(ends[0].as_str(), ends[1].as_str())
            } else {
                Selection::between(ends[0].as_str(), ends[1].as_str())
            };

            let duration = self.vary(typical_duration).min(self.end - at);
            let fault = self.add(kind, at, duration, link);
            if kind == FaultKind::Slow {
                fault.delay = Some(Latency::constant(round_time(duration)));
            }
        }
    }

    /// Delays each type of message on about half of the links, by a few round trips.
    ///
    /// The phases of concurrent operations then reach each node in a different order. Equal delays
    /// for all links and types would mostly slow the whole cluster down.
    fn add_jitter(&mut self) {
        let nodes = self.run.nodes;
        let streams = iproduct!(nodes, nodes, self.run.profile.roles.keys())
            .filter(|(from, to, _)| from != to)
            .collect_vec();
        let count = streams.len().div_ceil(2).min(MAX_REPETITIONS);
        let typical_delay = self.time(JITTER_SCALES);

        for &(from, to, message) in streams.sample(self.rng, count).collect_vec() {
            let link = Selection::directed(from.as_str(), to.as_str());
            let delay = Latency::exponential(round_time(self.vary(typical_delay)));

            let fault = self.add(FaultKind::Reorder, 0.0, self.end, link);
            fault.pattern = Some(message.pattern());
            fault.probability = Some(Percentage(1.0));
            fault.delay = Some(delay);
        }
    }

    /// Draws times until the end of the faults, about one `period` apart. There is at least one.
    fn draw_times(&mut self, period: f64) -> Vec<f64> {
        let mut time = period.min(self.end) * self.rng.random::<f64>();
        let mut times = Vec::new();
        while times.is_empty() || time < self.end {
            times.push(time);
            time += self.vary(period);
        }
        times
    }
}
