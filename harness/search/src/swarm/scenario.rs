//! Draws the scenario of a run: one pattern of faults, under the load that suits the pattern.
//!
//! Some bugs need several coincidences, which a free mix of faults produces once in hundreds of
//! runs. A scenario arranges the coincidences that many protocols are sensitive to, and leaves out
//! the faults that would disturb them.

use rand::RngExt as _;
use swelkie_faults::FaultKind::{
    self, Hold, Kill, OneWay, Partition, Pause, Power, Reorder, Restart, Slow,
};
use swelkie_protocol::Rng;

use super::mix::Chooser;
use super::random::pick_weighted;
use super::{SMALL_CLUSTER, Swarm};

/// The faults after which a node returns at once, with relative weights.
const CRASHES: [(FaultKind, f64); 3] = [(Power, 4.0), (Restart, 1.0), (Kill, 0.5)];

/// The faults that depose a leader, with relative weights.
const CHURN_OUTAGES: [(FaultKind, f64); 2] = [(Partition, 3.0), (Hold, 1.0)];

/// The faults of a cascade, with relative weights. Unlike a partition, a fault of the process also
/// keeps a leader from holding on to its role through a service.
const CASCADE_OUTAGES: [(FaultKind, f64); 3] = [(Pause, 2.0), (Kill, 2.0), (Partition, 0.5)];

/// The faults of a flapping link, with relative weights. A late message tests more than a lost one.
const FLAPPING_OUTAGES: [(FaultKind, f64); 4] =
    [(Slow, 3.0), (Hold, 3.0), (Partition, 1.5), (OneWay, 0.5)];

/// The faults that make responses late, with relative weights.
const DELAYS: [(FaultKind, f64); 2] = [(Slow, 5.0), (Hold, 1.0)];

/// The probability that the node in the middle of a bridge crashes.
const BRIDGE_CRASH_CHANCE: f64 = 0.85;

/// A pattern of faults that has a run to itself, and the kinds of fault that it uses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Scenario {
    /// Two sides that can only reach the node between them, which may crash repeatedly.
    Bridge { crash: Option<FaultKind> },
    /// Brief crashes in quick succession, all at the same step of the protocol.
    CrashLoop {
        crash: FaultKind,
        has_slow_links: bool,
    },
    /// An outage of each leader, soon after it has first been acknowledged.
    Churn { outage: FaultKind },
    /// An outage of a leader, and then of its successor as soon as that takes over.
    Cascade { outage: FaultKind },
    /// Independent outages of all links.
    Flapping { outage: FaultKind },
    /// Random delays that differ by link and by type of message, while clients contend for keys.
    Jitter,
    /// Delays of the responses to a request.
    LateResponses { delay: FaultKind },
}

impl Scenario {
    /// Returns `true` if the scenario injects faults of this `kind`.
    pub(super) fn contains(self, kind: FaultKind) -> bool {
        match self {
            Scenario::Bridge { crash } => kind == Partition || crash == Some(kind),
            Scenario::CrashLoop {
                crash,
                has_slow_links,
            } => kind == crash || (has_slow_links && kind == Slow),
            Scenario::Churn { outage }
            | Scenario::Cascade { outage }
            | Scenario::Flapping { outage } => kind == outage,
            Scenario::Jitter => kind == Reorder,
            Scenario::LateResponses { delay } => kind == delay,
        }
    }
}

/// The relative frequencies of the scenarios, and of runs without one.
struct Weights {
    none: f64,
    bridge: f64,
    crash_loop: f64,
    churn: f64,
    cascade: f64,
    flapping: f64,
    jitter: f64,
    late_responses: f64,
}

impl Weights {
    /// A leader orders concurrent operations, so most bugs need a change of leader.
    const WITH_LEADER: Weights = Weights {
        none: 36.0,
        bridge: 12.0,
        crash_loop: 3.0,
        churn: 5.0,
        cascade: 6.0,
        flapping: 20.0,
        jitter: 1.0,
        late_responses: 10.0,
    };

    /// Without a leader, the nodes order operations by competing for quorums or locks.
    const LEADERLESS: Weights = Weights {
        none: 28.0,
        bridge: 22.0,
        crash_loop: 12.0,
        churn: 0.0,
        cascade: 0.0,
        flapping: 3.0,
        jitter: 30.0,
        late_responses: 2.0,
    };

    /// If operations need no order, the timing of messages matters less than what nodes remember.
    const UNORDERED: Weights = Weights {
        none: 48.0,
        bridge: 4.0,
        crash_loop: 32.0,
        churn: 0.0,
        cascade: 0.0,
        flapping: 6.0,
        jitter: 3.0,
        late_responses: 2.0,
    };
}

impl Swarm<'_> {
    /// Draws a scenario that the nodes and the user's options allow, or `None` for a free mix.
    pub(super) fn draw_scenario(self, rng: &mut Rng) -> Option<Scenario> {
        // A scenario needs its own schedule, and its own time between faults.
        if self.given.faults.is_some() || self.gap().is_some() {
            return None;
        }

        let node_count = self.nodes(SMALL_CLUSTER).len();
        let available = self.available_kinds(node_count);
        let mut chooser = Chooser::new(&available, rng);
        let weights = self.scenario_weights();
        let has_links = self.profile.has_peer_traffic;

        let mut choices = vec![(None, weights.none)];
        if let Some(crash) = chooser.pick(&CRASHES) {
            // Operations that wait for peers would mostly time out over slow links.
            let slow_chance = if self.hints().orders_operations {
                0.1
            } else {
                0.6
            };
            let has_slow_links =
                has_links && available.contains(&Slow) && chooser.rng.random_bool(slow_chance);
            let scenario = Scenario::CrashLoop {
                crash,
                has_slow_links,
            };
            choices.push((Some(scenario), weights.crash_loop));
        }
        if !has_links {
            return pick_weighted(rng, &choices);
        }

        if node_count >= SMALL_CLUSTER && available.contains(&Partition) {
            let crash = chooser.choose(BRIDGE_CRASH_CHANCE, &CRASHES);
            choices.push((Some(Scenario::Bridge { crash }), weights.bridge));
        }
        if let Some(outage) = chooser.pick(&CHURN_OUTAGES) {
            choices.push((Some(Scenario::Churn { outage }), weights.churn));
        }
        if let Some(outage) = chooser.pick(&CASCADE_OUTAGES) {
            choices.push((Some(Scenario::Cascade { outage }), weights.cascade));
        }
        if let Some(outage) = chooser.pick(&FLAPPING_OUTAGES) {
            choices.push((Some(Scenario::Flapping { outage }), weights.flapping));
        }
        if !self.profile.roles.is_empty() && available.contains(&Reorder) {
            choices.push((Some(Scenario::Jitter), weights.jitter));
        }
        if !self.profile.requests().is_empty()
            && let Some(delay) = chooser.pick(&DELAYS)
        {
            let scenario = Scenario::LateResponses { delay };
            choices.push((Some(scenario), weights.late_responses));
        }
        pick_weighted(rng, &choices)
    }

    fn scenario_weights(self) -> Weights {
        // Without clients, a profile cannot show a failover. Most such systems have a leader.
        if self.profile.has_failover || !self.given.has_operations() {
            Weights::WITH_LEADER
        } else if self.hints().orders_operations {
            Weights::LEADERLESS
        } else {
            Weights::UNORDERED
        }
    }
}
