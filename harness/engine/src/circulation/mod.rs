//! Detects a message that the nodes pass around forever, without multiplying it as in a
//! [storm](crate::storm). Copies are recognized by their [`fingerprint`].
//!
//! ```text
//!   broadcast 3 ─► n0 ─► n1 ─► n4 ─► n3 ─► n0 ─► n1 ─► …
//!                  └─────── one lap ───────┘
//! ```
//!
//! Heartbeats and periodic gossip also cross one link again and again, so a count is not enough. The
//! difference is that their senders wait for a timer. From the outside, that wait is a *pause* in
//! the node's output, between receiving a copy and sending the next one. A node that is working
//! through a backlog takes a long time too, but it does not pause.
//!
//! A message is reported if two conditions hold:
//!
//! 1. At some time, a single copy of a message of the same type completed [`MIN_LAPS`] laps in a
//!    row, in which no sender paused for [`SHORT_PAUSE`]. This needs to happen only once, because a
//!    busy machine or a throttled simulation causes such pauses too. Any message of the same type
//!    counts, because a message that carries a node's state changes with every write.
//! 2. The message itself crossed one link at least [`MIN_DELIVERIES`] times, and was still crossing
//!    it at the end of the run. Its senders rarely paused for [`LONG_PAUSE`].
//!
//! The timers of different nodes can fire in step, so that each message arrives just before its
//! recipient's own tick, and the recipient seems not to pause. To rule that out, a lap counts only
//! if the sender waited for its copy to return before it sent the next one. Nodes that are driven
//! by timers do not wait, and have several copies in flight.
//!
//! In a live run on a busy machine, every lap may have a short pause. The first condition then also
//! holds if a single copy makes many laps [at an uneven pace](pace).
//!
//! Fingerprinting parses the body. Until the first condition holds, the detector therefore examines
//! only a [window](Sampler) of messages now and then.

mod message;
mod pace;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use swelkie_network::{Endpoint, Role};
use swelkie_protocol::{Body, Time};

use crate::messaging::{Directory, Packet};
use crate::storm::fingerprint::fingerprint;
use message::{RecentActivity, TrackedMessage};

/// The required number of consecutive laps without a pause. Timers are unlikely to produce this
/// many by chance.
const MIN_LAPS: u64 = 10;
/// The number of deliveries on one link that are worth a warning.
const MIN_DELIVERIES: u64 = 100;
/// The shortest pause that may be a wait for a timer. If two nodes have timers of 1 ms, one of them
/// waits at least this long between receiving and sending.
const SHORT_PAUSE: Duration = Duration::from_micros(500);
/// A pause that even a busy machine or a throttled simulation rarely causes.
const LONG_PAUSE: Duration = Duration::from_millis(25);
/// The maximum number of tracked messages. When it is reached, the less frequent half is forgotten.
const MAX_TRACKED: usize = 1024;

/// A message that the nodes were still passing around when the run ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Circulation {
    /// The body of one copy.
    pub body: Body,
    /// The sender on the link that the message crossed most often.
    pub src: Endpoint,
    /// The recipient on that link.
    pub dest: Endpoint,
    /// The number of deliveries on that link since the detector began to track the message.
    pub deliveries: u64,
    /// The time of the last delivery on that link.
    pub last_delivery: Time,
    /// The indices of the nodes that received this or any other circulating message.
    pub recipients: BTreeSet<usize>,
}

/// Selects the messages between nodes that the detector examines. It examines the first messages of
/// a run, and then windows of consecutive messages that cover about one in 16. The windows grow
/// with the run, because a lap takes longer when more messages circulate.
struct Sampler {
    /// The number of messages so far.
    count: u64,
    /// The value of `count` at which the current window ends.
    window_end: u64,
    /// The value of `count` at which the next window starts.
    next_window: u64,
}

impl Sampler {
    const FIRST_WINDOW: u64 = 256;
    const MIN_PERIOD: u64 = 1024;

    fn new() -> Sampler {
        Sampler {
            count: 0,
            window_end: Sampler::FIRST_WINDOW,
            next_window: Sampler::MIN_PERIOD,
        }
    }

    fn count_message(&mut self) {
        self.count += 1;
        if self.count >= self.next_window {
            let period = Sampler::MIN_PERIOD.max(self.count / 4);
            self.next_window = self.count + period;
            self.keep_open_for(period / 16);
        }
    }

    /// Makes sure that the next `messages` are examined.
    fn keep_open_for(&mut self, messages: u64) {
        self.window_end = self.window_end.max(self.count.saturating_add(messages));
    }

    fn is_open(&self) -> bool {
        self.count < self.window_end
    }
}

/// The detector of circulating messages. See the [module documentation](self).
pub(crate) struct CirculationDetector {
    is_live: bool,
    sampler: Sampler,
    /// The activity of each node.
    nodes: Vec<RecentActivity>,
    /// The messages of the current window, by fingerprint.
    messages: BTreeMap<u64, TrackedMessage>,
    /// The types of the messages that have made laps without waiting for a timer.
    circulating_types: BTreeSet<String>,
}

impl CirculationDetector {
    pub(crate) fn new(node_count: usize, is_live: bool) -> CirculationDetector {
        CirculationDetector {
            is_live,
            sampler: Sampler::new(),
            nodes: vec![RecentActivity::default(); node_count],
            messages: BTreeMap::new(),
            circulating_types: BTreeSet::new(),
        }
    }

    /// Records a message that is being sent.
    pub(crate) fn on_send(&mut self, now: Time, packet: &Packet, directory: &Directory) {
        if !directory.is_node(packet.src) {
            return;
        }
        self.nodes[packet.src.index()].on_output(now);
        if !directory.is_node(packet.dest) {
            return;
        }

        self.sampler.count_message();
        if self.sampler.is_open() {
            self.examine_send(now, packet);
        } else if !self.messages.is_empty() {
            self.messages.clear();
        }
        self.nodes[packet.src.index()].has_new_request = false;
    }

    fn examine_send(&mut self, now: Time, packet: &Packet) {
        let body = &packet.payload.body;
        let Some(hash) = fingerprint(body.as_bytes()) else {
            return;
        };
        if self.messages.len() >= MAX_TRACKED {
            self.forget_rare_messages();
        }

        let sender = &self.nodes[packet.src.index()];
        let message = self.messages.entry(hash).or_default();
        let Some(lap) = message.on_send(now, packet, sender) else {
            return;
        };

        if lap.streak == MIN_LAPS || (self.is_live && lap.proves_uneven_pace) {
            self.circulating_types.insert(message_type(body));
            self.sampler.keep_open_for(u64::MAX);
        } else if lap.streak > 0 || self.is_live {
            // Keep examining messages for four times the length of this lap. The next lap takes
            // longer if more messages have started to circulate.
            self.sampler.keep_open_for(lap.messages.saturating_mul(4));
        }
    }

    fn forget_rare_messages(&mut self) {
        let mut messages = Vec::from_iter(std::mem::take(&mut self.messages));
        messages.sort_by_key(|(_, message)| Reverse(message.send_count()));
        messages.truncate(MAX_TRACKED / 2);
        self.messages = messages.into_iter().collect();
    }

    /// Records a message that is being delivered to a node.
    pub(crate) fn on_delivery(&mut self, now: Time, packet: &Packet, directory: &Directory) {
        match directory.role(packet.src) {
            Role::Client => self.nodes[packet.dest.index()].has_new_request = true,
            Role::Node if !self.messages.is_empty() => {
                if let Some(hash) = fingerprint(packet.payload.body.as_bytes())
                    && let Some(message) = self.messages.get_mut(&hash)
                {
                    message.on_delivery(now, packet);
                }
            }
            Role::Node | Role::Service => {}
        }
    }

    /// Returns the most frequent of the messages that may still circulate at `end`, the end of the run.
    pub(crate) fn finish(&self, end: Time) -> Option<Circulation> {
        let all: Vec<Circulation> = self
            .messages
            .values()
            .filter_map(|message| message.circulation(end))
            .filter(|each| self.circulating_types.contains(&message_type(&each.body)))
            .collect();

        let mut most_frequent = all.iter().max_by_key(|each| each.deliveries)?.clone();
        for other in all {
            most_frequent.recipients.extend(other.recipients);
        }
        Some(most_frequent)
    }
}

/// Returns the `type` of a message, or an empty string if it has none.
pub(crate) fn message_type(body: &Body) -> String {
    let kind = body.header().map(|header| header.kind.into_owned());
    kind.unwrap_or_default()
}
