//! What came of one trial.
//!
//! **Everybody** means the same for every figure: all nodes but those that a fault has stopped
//! and nothing starts again before the trial's horizon. A node that is cut off, or down for a
//! while, is to learn every rumor like all others; one that forgot a rumor when it was killed
//! does not know it. A broadcast that no node took, because the one it was given to was down, reached nobody.

use std::time::Duration;

use swelkie_protocol::{Peer, Seed, Time};

/// The shares of the cluster whose times [`Reach::times`] holds, in percent.
pub const SHARES: [u32; 4] = [50, 90, 99, 100];

/// One trial: one cluster, one seed.
#[derive(Clone, Debug)]
pub struct Trial {
    /// The seed that repeats it.
    pub seed: Seed,
    /// How many nodes the cluster had.
    pub nodes: u32,
    /// How many of them are everybody at the end: see the module.
    pub audience: u32,
    /// What became of each of the conditions' broadcasts, in their order.
    pub rumors: Vec<Reach>,
    /// What was said.
    pub traffic: TrialTraffic,
    /// The most messages that any one node received in a stretch of
    /// [`Conditions::closely`](super::Conditions::closely).
    pub peak_load: u32,
    /// Why it ended.
    pub end: End,
    /// When it ended: the time of the last event.
    pub ended: Time,
}

/// Why a trial ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum End {
    /// Nothing was on its way and no timer was set.
    Quiet,
    /// Everybody knew everything that was taken, and that was asked for.
    Everybody,
    /// Something was due after the horizon.
    Horizon,
    /// Too many messages and timers: a storm.
    Storm,
}

/// How far a rumor came.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Reach {
    /// When it was broadcast.
    pub began: Time,
    /// The node that took it; none if none did.
    pub origin: Option<Peer>,
    /// How many of everybody know it at the end, its origin included.
    pub reached: u32,
    /// How long it took until this share of everybody (see [`SHARES`]), rounded up to a
    /// whole node, knew it and went on knowing it; none if they do not at the end.
    pub times: [Option<Duration>; SHARES.len()],
    /// How long it took until the last of everybody that learned it did.
    pub last: Duration,
    /// The largest number of hops at which a node first learned it: the origin has 0, a
    /// node one more than the one that told it. 0 if that was not measured.
    pub last_hop: u16,
}

/// What was said between nodes. All but `bytes` is always counted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TrialTraffic {
    /// Messages sent, lost ones included; one for each destination.
    pub sent: u64,
    /// Those of them that carried a rumor at least.
    pub carrying: u64,
    /// Rumors that messages carried, one for each message and rumor.
    pub copies: u64,
    /// Messages that nobody received: lost, cut off, or their destination was down.
    /// What is still on its way at the end is not among them.
    pub dropped: u64,
    /// Messages received.
    pub received: u64,
    /// Deliveries of a rumor to a node that did not know it; broadcasts do not count.
    pub learned: u64,
    /// The sizes of the messages sent, as JSON without their envelope and with what rumors add to
    /// it; 0 if that was not measured.
    pub bytes: u64,
    /// Timers that fired.
    pub timers: u64,
}

impl Trial {
    /// Whether everybody knows every rumor.
    #[must_use]
    pub fn everybody(&self) -> bool {
        let knows = |rumor: &Reach| rumor.times[SHARES.len() - 1].is_some();
        self.rumors.iter().all(knows)
    }

    /// How many percent of everybody know the rumor that reached fewest: 100 if everybody knows
    /// every rumor.
    #[must_use]
    pub fn least_reached(&self) -> u8 {
        let everybody = u64::from(self.audience.max(1));
        let percent = |rumor: &Reach| (100 * u64::from(rumor.reached) / everybody) as u8;
        self.rumors.iter().map(percent).min().unwrap_or(0)
    }

    /// The rumors that a node took.
    pub fn taken(&self) -> impl Iterator<Item = &Reach> {
        self.rumors.iter().filter(|rumor| rumor.origin.is_some())
    }

    /// The share of broadcasts that no node took.
    #[must_use]
    pub fn not_taken(&self) -> f64 {
        1.0 - self.taken().count() as f64 / self.rumors.len().max(1) as f64
    }

    /// The share of everybody that knows a rumor, on average.
    #[must_use]
    pub fn coverage(&self) -> f64 {
        let reached = self.rumors.iter().map(|rumor| u64::from(rumor.reached));
        let expected = self.rumors.len() as u64 * u64::from(self.audience);
        reached.sum::<u64>() as f64 / expected.max(1) as f64
    }

    /// Relative message redundancy: rumors carried per node that learned one, less one; 0
    /// is a perfect tree (Leitão, Pereira, Rodrigues, "Epidemic Broadcast Trees", SRDS
    /// 2007: m/(n − 1) − 1, n being the nodes reached). None if nobody learned anything.
    #[must_use]
    pub fn redundancy(&self) -> Option<f64> {
        let TrialTraffic {
            copies, learned, ..
        } = self.traffic;
        (learned > 0).then(|| copies as f64 / learned as f64 - 1.0)
    }
}
