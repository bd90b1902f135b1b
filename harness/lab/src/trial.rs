//! The result of one trial. A *rumor* is a broadcast value, and the *audience* is the nodes that it
//! must reach. Its *coverage* is the fraction of the audience that has it.

use std::time::Duration;

use strum::VariantArray;
use swelkie_protocol::{Peer, Seed, Time};

use crate::interval::Proportion;

/// A coverage level whose time is recorded for each rumor.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, VariantArray)]
pub enum Milestone {
    /// Half of the audience.
    P50,
    /// 90% of the audience.
    P90,
    /// 99% of the audience.
    P99,
    /// The whole audience.
    P100,
}

impl Milestone {
    /// All milestones, in ascending order.
    pub const ALL: [Self; Self::VARIANTS.len()] = *Self::VARIANTS.as_array().unwrap();

    /// Returns the coverage in percent of the audience.
    #[must_use]
    pub fn percent(self) -> u32 {
        match self {
            Milestone::P50 => 50,
            Milestone::P90 => 90,
            Milestone::P99 => 99,
            Milestone::P100 => 100,
        }
    }

    /// Returns the number of nodes that meets the milestone. At least 1, even for an empty audience.
    pub(crate) fn nodes(self, audience: u32) -> u32 {
        let needed = (u64::from(audience) * u64::from(self.percent())).div_ceil(100);
        needed.max(1) as u32
    }
}

/// The measurements of one simulated cluster with one seed.
#[derive(Clone, Debug)]
pub struct Trial {
    /// The seed that reproduces the trial.
    pub seed: Seed,
    /// The number of nodes.
    pub nodes: u32,
    /// The number of nodes that rumors must reach, at the end of the trial.
    ///
    /// All metrics are relative to this audience. It excludes only the nodes that a fault stops
    /// until after the horizon. Nodes that are partitioned or temporarily down must still receive
    /// every rumor. A node that lost a rumor when it was killed does not count as reached.
    pub audience: u32,
    /// The result of each broadcast, in order.
    pub rumors: Vec<Reach>,
    /// The message counts.
    pub traffic: TrialTraffic,
    /// The part of `traffic` that preceded the first broadcast, and is not charged to the rumors.
    pub setup: TrialTraffic,
    /// The maximum number of messages that one node received in a
    /// [`load_window`](super::Conditions::load_window).
    pub peak_load: u32,
    /// The reason why the trial ended.
    pub end_reason: EndReason,
    /// `true` if messages, timers or broadcasts were still pending at the end.
    pub is_cut_off: bool,
    /// `true` if the horizon cut the trial off while a rumor was still reaching new nodes.
    pub is_timed_out: bool,
    /// The time of the last event.
    pub end_time: Time,
}

/// The reason why a trial ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EndReason {
    /// No messages or timers were pending.
    Quiescent,
    /// No rumor was sent during the idle timeout.
    Idle,
    /// All accepted rumors reached all nodes, and the trial was configured to end at that point.
    ReachedAll,
    /// The next event was after the horizon.
    Horizon,
    /// The trial exceeded its limit on messages or timers.
    MessageStorm,
}

/// The spread of one rumor.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Reach {
    /// The time of the broadcast.
    pub start: Time,
    /// The node that accepted the rumor. `None` if the node was down, so that no node was reached.
    pub origin: Option<Peer>,
    /// `true` if the rumor was given to a node that never accepted it. It need not reach any node.
    pub is_rejected: bool,
    /// The number of audience nodes that have the rumor at the end, including the origin.
    pub reached: u32,
    /// For each of [`Milestone::ALL`], the time from the broadcast until the rumor reached that
    /// coverage and did not fall below it again. A milestone is rounded up to a whole number of
    /// nodes. The time is `None` if the final coverage is lower.
    pub times: [Option<Duration>; Milestone::ALL.len()],
    /// The time from the broadcast until the last node learned the rumor.
    pub last_delivery: Duration,
    /// The maximum number of hops over which a node first received the rumor. The origin is at hop
    /// 0. Zero if hops were not measured.
    pub last_hop: u16,
}

impl Reach {
    /// Returns the time from the broadcast until `milestone`, or `None` if the final coverage is lower.
    #[must_use]
    pub fn time_to(&self, milestone: Milestone) -> Option<Duration> {
        self.times[milestone as usize]
    }
}

/// The message counts of a trial. All but `bytes` are always measured.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TrialTraffic {
    /// Messages sent, including lost ones. A multicast counts once per destination.
    pub sent: u64,
    /// Messages sent that contained at least one rumor.
    pub rumor_messages: u64,
    /// Copies of rumors sent. Each rumor in each message counts once.
    pub copies: u64,
    /// Messages dropped by loss, by a partition, or because the destination was down. Excludes
    /// messages still in flight at the end.
    pub dropped: u64,
    /// Messages received.
    pub received: u64,
    /// First deliveries of a rumor to a node. Excludes the origin's.
    pub learned: u64,
    /// The total size of the messages sent: their JSON bodies plus the rumors' payloads. Zero if
    /// sizes were not measured.
    pub bytes: u64,
    /// Timers that fired.
    pub timers: u64,
}

impl Trial {
    /// Iterates over the rumors that must reach the audience, which are all but the rejected ones.
    /// Reliability and coverage refer to these rumors.
    pub(crate) fn required(&self) -> impl Iterator<Item = &Reach> {
        self.rumors.iter().filter(|rumor| !rumor.is_rejected)
    }

    /// Returns `true` if some rumors were not rejected, and all of them reached the whole audience.
    #[must_use]
    pub fn reached_all(&self) -> bool {
        self.min_coverage_percent() == 100
    }

    /// Counts the rumors that reached the whole audience, out of those that were not rejected.
    pub(crate) fn values_reached_all(&self) -> Proportion {
        let mut values = Proportion::default();
        for rumor in self.required() {
            values.record(rumor.time_to(Milestone::P100).is_some());
        }
        values
    }

    /// Returns the lowest coverage of any rumor, in percent, rounded down.
    #[must_use]
    pub(crate) fn min_coverage_percent(&self) -> u8 {
        let audience = u64::from(self.audience.max(1));
        let fewest = self.required().map(|rumor| rumor.reached).min();
        (100 * u64::from(fewest.unwrap_or(0)) / audience) as u8
    }

    /// Iterates over the rumors that a node accepted.
    pub fn accepted(&self) -> impl Iterator<Item = &Reach> {
        self.rumors.iter().filter(|rumor| rumor.origin.is_some())
    }

    /// Returns the fraction of broadcasts that no node accepted.
    #[must_use]
    pub(crate) fn rejected_fraction(&self) -> f64 {
        1.0 - self.required().count() as f64 / self.rumors.len().max(1) as f64
    }

    /// Returns the fraction of the audience that has a rumor, averaged over the rumors that were
    /// not rejected.
    #[must_use]
    pub fn coverage(&self) -> f64 {
        let reached = self.rumors.iter().map(|rumor| u64::from(rumor.reached));
        let expected = self.required().count() as u64 * u64::from(self.audience);
        reached.sum::<u64>() as f64 / expected.max(1) as f64
    }

    /// Returns the relative message redundancy, or `None` if no rumor was delivered.
    ///
    /// This is the number of copies sent per first delivery, minus 1, so a spanning tree has 0. See
    /// Leitão, Pereira and Rodrigues, "Epidemic Broadcast Trees", SRDS 2007: m/(n − 1) − 1, where n
    /// is the number of nodes reached.
    #[must_use]
    pub(crate) fn redundancy(&self) -> Option<f64> {
        let TrialTraffic {
            copies, learned, ..
        } = self.traffic;
        (learned > 0).then(|| copies as f64 / learned as f64 - 1.0)
    }
}
