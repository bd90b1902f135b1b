//! Finds out what the nodes are sending, and whether they seem to send it without end.
//!
//! Heavy traffic is no anomaly, because a correct node can cause it too. Nothing here affects a run.
//!
//! The messages on each link are counted in the last second of the run. Endless gossip can get
//! simulated nodes throttled, which leaves few messages in that second, so the second before each
//! node is first throttled is checked too. Slow gossip goes unnoticed: a single value that circles
//! with a latency of 3 ms or more stays below the limit.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use swelkie_network::{Endpoint, Role};
use swelkie_protocol::{Body, NodeId, Time};

use crate::messaging::{Directory, Packet};

/// The period over which the deliveries on a link are counted.
const WINDOW: Duration = Duration::from_secs(1);
/// A busy link has more deliveries than this in a window. A timer of 10 ms causes half as many.
const MAX_DELIVERIES: u64 = 200;
/// A busy link also has more deliveries than this for each request that any node got from a client
/// in the window. A correct flood under a heavy load stays below that.
const MAX_DELIVERIES_PER_REQUEST: u64 = 4;
/// The number of messages among which a typical one is chosen.
const SAMPLE_SIZE: usize = 256;

/// A description of the messages that the nodes have sent to each other and to services.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HeavyTraffic {
    /// The time at which the description was made.
    pub time: Time,
    /// Number of those messages.
    pub messages: u64,
    /// Number of operations that the clients had invoked by then.
    pub operations: u64,
    /// A message of the type that is most frequent among the latest messages.
    pub body: Body,
    /// The sender of that message.
    pub src: NodeId,
    /// The recipient of that message.
    pub dest: NodeId,
    /// The busiest link between nodes, if it is busy enough to suggest endless gossip.
    pub busy_link: Option<BusyLink>,
}

/// A link that has delivered far more messages in the second before [`HeavyTraffic::time`] than the
/// clients' requests explain.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BusyLink {
    /// The sending node.
    pub src: NodeId,
    /// The receiving node.
    pub dest: NodeId,
    /// Number of messages that were delivered in that second.
    pub deliveries: u64,
}

/// A record of the latest messages.
#[derive(Default)]
pub(crate) struct TrafficSampler {
    messages: u64,
    operations: u64,
    /// The sender, recipient and body of the latest messages that nodes sent, oldest first.
    latest: VecDeque<(Endpoint, Endpoint, Body)>,
    /// The time, sender and recipient of each delivery to a node in the latest window, oldest first.
    /// Deliveries are counted instead of sends, because a correct node may keep retrying a peer that
    /// is down.
    deliveries: VecDeque<(Time, Endpoint, Endpoint)>,
    /// The traffic at the first time that a node was throttled while a link was busy.
    before_throttling: Option<HeavyTraffic>,
}

impl TrafficSampler {
    /// Records a message from a node to a node or a service, after `operations` invocations.
    pub(crate) fn on_send(&mut self, packet: &Packet, operations: usize) {
        self.messages += 1;
        self.operations = operations as u64;

        if self.has_full_sample() {
            self.latest.pop_front();
        }
        let body = packet.payload.body.clone();
        self.latest.push_back((packet.src, packet.dest, body));
    }

    /// Records a message that is being delivered to a node.
    pub(crate) fn on_delivery(&mut self, now: Time, packet: &Packet) {
        while let Some(&(time, _, _)) = self.deliveries.front()
            && now.since(time) >= WINDOW
        {
            self.deliveries.pop_front();
        }
        self.deliveries.push_back((now, packet.src, packet.dest));
    }

    /// Looks for a busy link when the simulator begins to throttle a node. The end of the run would
    /// be too late for that, because throttled nodes send only a few messages per second.
    pub(crate) fn on_throttled(&mut self, now: Time, directory: &Directory) {
        if self.before_throttling.is_none()
            && let Some(traffic) = self.summarize(now, directory)
            && traffic.busy_link.is_some()
        {
            self.before_throttling = Some(traffic);
        }
    }

    /// Describes the traffic of a run that has ended at `end`. If a link was busy when a node was
    /// throttled, describes that time instead.
    pub(crate) fn summarize_run(&self, end: Time, directory: &Directory) -> Option<HeavyTraffic> {
        self.before_throttling
            .clone()
            .or_else(|| self.summarize(end, directory))
    }

    /// Returns `true` if the nodes have sent enough messages to call one of them typical.
    pub(crate) fn has_full_sample(&self) -> bool {
        self.latest.len() == SAMPLE_SIZE
    }

    /// Describes the traffic at `now`. Returns `None` if the nodes have sent nothing.
    pub(crate) fn summarize(&self, now: Time, directory: &Directory) -> Option<HeavyTraffic> {
        let (src, dest, body) = self.typical_message()?;
        Some(HeavyTraffic {
            time: now,
            messages: self.messages,
            operations: self.operations,
            body: body.clone(),
            src: directory.name(*src).clone(),
            dest: directory.name(*dest).clone(),
            busy_link: self.busy_link(now, directory),
        })
    }

    /// Returns the latest message of the most frequent type.
    ///
    /// A reply counts half as much as a request. Where each request is acknowledged, the result is
    /// therefore the request, which says more.
    fn typical_message(&self) -> Option<&(Endpoint, Endpoint, Body)> {
        let mut scores = BTreeMap::new();
        self.latest.iter().max_by_key(|&(_, _, body)| {
            let Ok(header) = body.header() else {
                return 0;
            };
            let score = scores.entry(header.kind).or_default();
            *score += if header.in_reply_to.is_some() { 1 } else { 2 };
            *score
        })
    }

    /// Returns the link with the most deliveries in the window that ends at `now`, if it is busy.
    fn busy_link(&self, now: Time, directory: &Directory) -> Option<BusyLink> {
        let mut requests = 0;
        let mut links: BTreeMap<(Endpoint, Endpoint), u64> = BTreeMap::new();
        for &(time, src, dest) in &self.deliveries {
            if now.since(time) >= WINDOW {
                continue;
            }
            match directory.role(src) {
                Role::Client => requests += 1,
                Role::Node => *links.entry((src, dest)).or_default() += 1,
                Role::Service => {}
            }
        }

        let ((src, dest), deliveries) = links.into_iter().max_by_key(|&(_, count)| count)?;
        let limit = MAX_DELIVERIES.max(MAX_DELIVERIES_PER_REQUEST * requests);
        (deliveries > limit).then(|| BusyLink {
            src: directory.name(src).clone(),
            dest: directory.name(dest).clone(),
            deliveries,
        })
    }
}
