//! Measurements collected during a trial. A *rumor* is a broadcast value, and the *audience* is the
//! nodes that it must reach. A rumor passes a *milestone* when it has reached a certain percentage
//! of the audience.
//!
//! The cost per message is kept low. A message to several nodes is recorded in one step. The
//! progress of a rumor is updated only when a node first learns it, and most deliveries are
//! duplicates. The load of each node is updated on every delivery, but only if it was requested.

use std::num::NonZeroU64;
use std::time::Duration;

use swelkie_nodes::lab::Multicast;
use swelkie_nodes::strategy::Rumor;
use swelkie_protocol::{Peer, Seed, Time};

use super::conditions::Conditions;
use super::trial::{EndReason, Milestone, Reach, Trial, TrialTraffic};

/// The value of `RumorProgress::goal` once a rumor has passed every milestone. It exceeds any
/// number of nodes.
const NO_GOAL: u32 = u32::MAX;

/// The running measurements of a trial.
#[derive(Clone, Debug)]
pub(crate) struct Counters {
    pub trial: Trial,
    /// `true` once the trial must stop: all rumors reached all nodes, or a limit was exceeded.
    pub finished: bool,
    /// The last time at which a rumor was broadcast or sent.
    pub last_activity: Time,
    /// The limit on messages sent and on timers fired.
    max_events: u64,
    /// The limit on messages in flight.
    max_in_flight: u64,
    /// For each node, `true` if a fault has stopped it permanently, which removes it from the
    /// [audience](Trial::audience). Empty if no node has been stopped.
    stopped: Vec<bool>,
    until_reached_all: bool,
    rumors: Vec<RumorProgress>,
    /// The number of rumors that have not reached all nodes, including future broadcasts.
    incomplete_rumors: u32,
    /// Hop counts, indexed by rumor and then by node. If a rumor has not reached a node, the entry
    /// still holds a value from an earlier trial.
    hops: Vec<u16>,
    load: Vec<Load>,
    /// The load window in nanoseconds, or `None` if neither load nor hops are measured.
    window_ns: Option<NonZeroU64>,
}

/// The progress of a rumor.
#[derive(Clone, Copy, Debug)]
struct RumorProgress {
    reached: u32,
    /// The number of nodes at which the next milestone is reached.
    goal: u32,
    /// The index of the next milestone in [`Milestone::ALL`].
    milestone: u8,
    last_hop: u16,
    last_delivery: Time,
}

/// The number of messages that a node received in its most recent window with traffic.
#[derive(Clone, Copy, Debug, Default)]
struct Load {
    window: u32,
    messages: u32,
}

impl Counters {
    /// Creates empty counters, with room for the rumors of one trial under `conditions`.
    pub(crate) fn new(conditions: &Conditions) -> Counters {
        let rumors = conditions.broadcasts.len();
        let window_ns = conditions.load_window.map(nonzero_nanos);
        // Hops and load take memory per node, so they are allocated only if they are measured.
        let measured_nodes = match window_ns {
            Some(_) => conditions.nodes as usize,
            None => 0,
        };

        Counters {
            trial: Trial {
                seed: Seed(0),
                nodes: conditions.nodes,
                audience: conditions.nodes,
                rumors: Vec::with_capacity(rumors),
                traffic: TrialTraffic::default(),
                setup: TrialTraffic::default(),
                peak_load: 0,
                end_reason: EndReason::Quiescent,
                is_cut_off: false,
                is_timed_out: false,
                end_time: Time::ZERO,
            },
            finished: false,
            last_activity: Time::ZERO,
            max_events: conditions.max_events,
            max_in_flight: conditions.max_in_flight,
            stopped: Vec::new(),
            until_reached_all: conditions.until_reached_all,
            rumors: Vec::with_capacity(rumors),
            incomplete_rumors: 0,
            hops: vec![0; measured_nodes * rumors],
            load: vec![Load::default(); measured_nodes],
            window_ns,
        }
    }

    /// Prepares for a new trial with `rumors` broadcasts.
    pub(crate) fn reset(&mut self, seed: Seed, rumors: usize) {
        let trial = &mut self.trial;
        trial.seed = seed;
        trial.audience = trial.nodes;
        trial.rumors.clear();
        trial.rumors.resize(rumors, Reach::default());
        trial.traffic = TrialTraffic::default();
        trial.setup = TrialTraffic::default();
        trial.peak_load = 0;

        self.stopped.clear();
        self.finished = false;
        self.last_activity = Time::ZERO;
        self.rumors.clear();
        self.incomplete_rumors = rumors as u32;
        self.load.fill(Load::default());
    }

    /// Records the next broadcast and returns its rumor.
    pub(crate) fn record_broadcast(&mut self, now: Time) -> Rumor {
        if self.rumors.is_empty() {
            self.trial.setup = self.trial.traffic;
            self.trial.peak_load = 0;
            self.load.fill(Load::default());
        }

        self.last_activity = now;
        let rumor = Rumor(self.rumors.len() as u32);
        self.rumors.push(RumorProgress {
            reached: 0,
            goal: Milestone::ALL[0].nodes(self.trial.audience),
            milestone: 0,
            last_hop: 0,
            last_delivery: now,
        });
        self.trial.rumors[rumor.index()].start = now;
        rumor
    }

    /// Records that a broadcast was rejected, because its node was down or was killed before
    /// accepting it. The trial does not wait for that rumor.
    pub(crate) fn record_rejected(&mut self) {
        self.complete();
    }

    /// Records that `node` accepted a rumor from a client.
    pub(crate) fn record_accepted(&mut self, now: Time, node: Peer, rumor: Rumor) {
        self.trial.rumors[rumor.index()].origin = Some(node);
        self.learn(now, node, rumor, 0);
    }

    /// Records that `node` learned a rumor from the node `from`.
    pub(crate) fn record_delivered(&mut self, now: Time, node: Peer, from: Peer, rumor: Rumor) {
        self.trial.traffic.learned += 1;
        let hop = if self.window_ns.is_some() {
            self.hops[self.hop_index(from, rumor)].saturating_add(1)
        } else {
            0
        };
        self.learn(now, node, rumor, hop);
    }

    /// Counts `node` as reached by `rumor`. `hop` is the number of hops that the rumor took, or 0
    /// if hops are not measured.
    fn learn(&mut self, now: Time, node: Peer, rumor: Rumor, hop: u16) {
        if self.window_ns.is_some() {
            let index = self.hop_index(node, rumor);
            self.hops[index] = hop;
        }

        let progress = &mut self.rumors[rumor.index()];
        progress.reached += 1;
        progress.last_hop = progress.last_hop.max(hop);
        progress.last_delivery = now;
        if progress.reached >= progress.goal {
            self.record_milestones(now, rumor);
        }
    }

    /// Records the time of each milestone that `rumor` has just reached.
    #[cold]
    fn record_milestones(&mut self, now: Time, rumor: Rumor) {
        let progress = &mut self.rumors[rumor.index()];
        let reach = &mut self.trial.rumors[rumor.index()];

        // In a small cluster, one delivery can pass several milestones.
        while progress.reached >= progress.goal {
            reach.times[usize::from(progress.milestone)] = Some(now.since(reach.start));
            progress.milestone += 1;

            let Some(next) = Milestone::ALL.get(usize::from(progress.milestone)) else {
                progress.goal = NO_GOAL;
                self.complete();
                return;
            };
            progress.goal = next.nodes(self.trial.audience);
        }
    }

    /// Stops waiting for one rumor.
    fn complete(&mut self) {
        self.incomplete_rumors -= 1;
        self.finished |= self.incomplete_rumors == 0 && self.until_reached_all;
    }

    /// Returns `true` if every rumor has reached the whole audience, or was rejected.
    pub(crate) fn is_complete(&self) -> bool {
        self.incomplete_rumors == 0
    }

    fn is_stopped(&self, node: Peer) -> bool {
        self.stopped.get(node.index()) == Some(&true)
    }

    /// Returns `true` if `node` is in the audience, or if the audience is empty. The second case
    /// lets the search for a random origin terminate.
    pub(crate) fn in_audience(&self, node: Peer) -> bool {
        !self.is_stopped(node) || self.trial.audience == 0
    }

    /// Records that `node` lost a rumor when it was killed.
    pub(crate) fn record_forgotten(&mut self, node: Peer, rumor: Rumor) {
        if !self.is_stopped(node) {
            self.rumors[rumor.index()].reached -= 1;
            self.recompute_milestones(rumor);
        }
    }

    /// Removes a permanently stopped node from the audience. `known` are the rumors it had.
    pub(crate) fn remove_from_audience(&mut self, node: Peer, known: impl Iterator<Item = Rumor>) {
        if self.is_stopped(node) {
            return;
        }
        self.stopped.resize(self.trial.nodes as usize, false);
        self.stopped[node.index()] = true;
        self.trial.audience -= 1;

        for rumor in known {
            self.rumors[rumor.index()].reached -= 1;
        }
        for rumor in 0..self.rumors.len() as u32 {
            self.recompute_milestones(Rumor(rumor));
        }
    }

    /// Recomputes the milestones of `rumor` after the audience or the reached count has shrunk.
    ///
    /// A milestone that is met only because an unreached node left gets the time of the last
    /// delivery.
    fn recompute_milestones(&mut self, rumor: Rumor) {
        let audience = self.trial.audience;
        let progress = &mut self.rumors[rumor.index()];
        let reach = &mut self.trial.rumors[rumor.index()];

        // Milestones are in ascending order, so those that are met form a prefix. The length of the
        // prefix is also the index of the next milestone, which `progress.milestone` stores.
        let met_before = usize::from(progress.milestone);
        let met_now = Milestone::ALL
            .iter()
            .filter(|milestone| milestone.nodes(audience) <= progress.reached)
            .count();

        reach.times[met_now..].fill(None);
        if met_now > met_before {
            let last_delivery = progress.last_delivery.since(reach.start);
            reach.times[met_before..met_now].fill(Some(last_delivery));
        }
        progress.milestone = met_now as u8;
        progress.goal = Milestone::ALL
            .get(met_now)
            .map_or(NO_GOAL, |next| next.nodes(audience));

        let was_complete = met_before == Milestone::ALL.len();
        let is_complete = met_now == Milestone::ALL.len();
        // If a node has lost a rumor that all nodes had, the trial must wait for that rumor again.
        if was_complete && !is_complete {
            self.incomplete_rumors += 1;
        } else if is_complete && !was_complete {
            self.complete();
        }
    }

    /// Records that a message was sent.
    pub(crate) fn record_sent(&mut self, now: Time, multicast: &Multicast) {
        let count = u64::from(multicast.count);
        let traffic = &mut self.trial.traffic;
        traffic.sent += count;
        traffic.copies += u64::from(multicast.rumors) * count;
        traffic.bytes += u64::from(multicast.bytes) * count;
        if multicast.rumors > 0 {
            traffic.rumor_messages += count;
            self.last_activity = now;
        }

        // A duplicated message is sent once but received twice, hence the saturation.
        let in_flight = traffic
            .sent
            .saturating_sub(traffic.received + traffic.dropped);
        self.finished |= traffic.sent > self.max_events;
        self.finished |= in_flight > self.max_in_flight;
    }

    /// Records that `nodes` received a message.
    pub(crate) fn record_received(&mut self, now: Time, nodes: &[Peer]) {
        self.trial.traffic.received += nodes.len() as u64;
        if let Some(window_ns) = self.window_ns {
            self.record_load((now.0 / window_ns) as u32, nodes);
        }
    }

    /// Counts one message for each of `nodes` in the load window with index `window`.
    fn record_load(&mut self, window: u32, nodes: &[Peer]) {
        let peak = &mut self.trial.peak_load;
        for node in nodes {
            let load = &mut self.load[node.index()];
            if load.window != window {
                *load = Load {
                    window,
                    messages: 0,
                };
            }
            load.messages += 1;
            *peak = load.messages.max(*peak);
        }
    }

    /// Records that a timer fired.
    pub(crate) fn record_timer(&mut self) {
        self.trial.traffic.timers += 1;
        self.finished |= self.trial.traffic.timers > self.max_events;
    }

    /// Returns the reason why `finished` was set.
    pub(crate) fn end_reason(&self) -> EndReason {
        if self.until_reached_all && self.is_complete() {
            EndReason::ReachedAll
        } else {
            EndReason::MessageStorm
        }
    }

    /// Stores the final measurements in `trial`.
    pub(crate) fn finish(&mut self, now: Time, end: EndReason, is_cut_off: bool) {
        self.trial.end_reason = end;
        self.trial.is_cut_off = is_cut_off;
        self.trial.end_time = now;

        for (reach, progress) in self.trial.rumors.iter_mut().zip(&self.rumors) {
            reach.is_rejected = reach.origin.is_none();
            reach.reached = progress.reached;
            reach.last_delivery = progress.last_delivery.since(reach.start);
            reach.last_hop = progress.last_hop;
        }
    }

    fn hop_index(&self, node: Peer, rumor: Rumor) -> usize {
        rumor.index() * self.trial.nodes as usize + node.index()
    }
}

fn nonzero_nanos(duration: Duration) -> NonZeroU64 {
    let nanos = u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX);
    NonZeroU64::new(nanos).unwrap_or(NonZeroU64::MIN)
}
