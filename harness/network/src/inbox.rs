//! Maelstrom's delivery, in which a recipient takes one message at a time.
//!
//! Maelstrom has one queue for each recipient. The recipient takes the message that is due first,
//! and waits until that message is due. A message that is sent meanwhile has to wait too, even if it
//! is due earlier (head-of-line blocking). A client's request has no latency, so it waits for the
//! first message that is already on its way to the same node:
//!
//! ```text
//!   gossip 1   |───── 100 ms ─────►
//!   gossip 2   |───── 100 ms ─────· · · · ►
//!   request          |· · · · · · · · ►
//! ```
//!
//! Only the messages that no fault affects pass through an inbox. A message that a fault delays
//! would otherwise block the node's clients for the length of the delay.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use rustc_hash::FxHashMap;
use swelkie_protocol::Time;

use crate::links::Endpoint;
use crate::packet::{InFlight, Packet};

/// The time that separates the blocked messages from the messages before and after them.
///
/// Maelstrom writes each message to the node separately. If they arrived at the same instant, a node
/// that starts a thread for each message would often handle them in the opposite order.
pub(crate) const HANDOVER: Duration = Duration::from_micros(300);

/// A message blocks others only if its latency is at most this many times the mean.
///
/// A client waits for ten times the mean latency. With a distribution such as `pareto`, which
/// Maelstrom lacks, one outlier could otherwise block a correct node until it seemed to hang.
const MAX_BLOCKING_FACTOR: u32 = 10;

/// A message's place in an inbox: the time at which its latency ends, and its id.
type Ticket = (Time, u64);

/// The state of one recipient.
#[derive(Clone, Debug, Default)]
struct Inbox {
    /// The message that the recipient has taken, and waits for.
    taken: Option<Ticket>,
    /// The other messages on their way to the recipient.
    coming: BTreeSet<Ticket>,
    /// The latest due time of any message that has been taken.
    latest_due: Time,
    /// `true` if the message that was taken last had been blocked by one that was due later.
    is_blocked: bool,
    /// The time of the latest delivery.
    delivered: Time,
    /// The earliest time at which the taken message may be delivered.
    ready: Time,
}

impl Inbox {
    fn take(&mut self, ticket: Ticket) {
        let (due, _) = ticket;
        let is_blocked = due < self.latest_due;
        if is_blocked != self.is_blocked {
            self.ready = self.delivered + HANDOVER;
        }
        self.is_blocked = is_blocked;
        self.latest_due = self.latest_due.max(due);
        self.taken = Some(ticket);
    }
}

/// The fate of a message that has left the network's queue.
pub(crate) enum Admission<P> {
    /// The message arrives now. The next message of its recipient must return to the queue if it was
    /// waiting.
    Now {
        message: InFlight<P>,
        successor: Option<(Time, InFlight<P>)>,
    },
    /// The message must return to the queue until this time.
    Later(Time, InFlight<P>),
    /// The message waits for another one, and will become a `successor`.
    Waiting,
}

/// The inboxes of all recipients.
#[derive(Clone, Debug)]
pub(crate) struct Inboxes<P> {
    inboxes: FxHashMap<Endpoint, Inbox>,
    /// The messages that are due but have not been taken, with their due times, by id.
    waiting: BTreeMap<u64, (Time, InFlight<P>)>,
    /// The longest latency with which a message passes through an inbox.
    max_latency: Duration,
}

impl<P> Inboxes<P> {
    pub(crate) fn new(mean_latency: Duration) -> Inboxes<P> {
        Inboxes {
            inboxes: FxHashMap::default(),
            waiting: BTreeMap::new(),
            max_latency: mean_latency.saturating_mul(MAX_BLOCKING_FACTOR),
        }
    }

    /// Registers a message that is sent at `now`. Returns `false` if it is too slow for an inbox.
    pub(crate) fn push(&mut self, now: Time, due: Time, packet: &Packet<P>) -> bool {
        if due.since(now) > self.max_latency {
            return false;
        }

        let inbox = self.inboxes.entry(packet.dest).or_default();
        if inbox.taken.is_none() {
            inbox.take((due, packet.id));
        } else {
            inbox.coming.insert((due, packet.id));
        }
        true
    }

    /// Decides whether a registered `message` that was `due` arrives at `now`.
    pub(crate) fn admit(&mut self, now: Time, due: Time, mut message: InFlight<P>) -> Admission<P> {
        let Packet { id, dest, .. } = message.packet;
        let inbox = self.inboxes.get_mut(&dest);
        let inbox = inbox.expect("the message should have been registered");
        if inbox.taken.is_none_or(|(_, taken)| taken != id) {
            self.waiting.insert(id, (due, message));
            return Admission::Waiting;
        }
        if due < inbox.ready {
            return Admission::Later(inbox.ready, message);
        }

        message.uses_inbox = false;
        inbox.taken = None;
        // Count from `now` instead of `due`, so that a live run that is late still keeps the gap.
        inbox.delivered = now;

        let mut successor = None;
        if let Some((next_due, next_id)) = inbox.coming.pop_first() {
            inbox.take((next_due, next_id));
            if let Some((_, next)) = self.waiting.remove(&next_id) {
                successor = Some((next_due.max(inbox.ready), next));
            }
        }
        Admission::Now { message, successor }
    }

    /// Iterates over the messages that are due, but wait for another one.
    pub(crate) fn waiting(&self) -> impl Iterator<Item = &Packet<P>> {
        self.waiting.values().map(|(_, message)| &message.packet)
    }

    /// Forgets all messages. Returns the waiting ones with their due times.
    pub(crate) fn clear(&mut self) -> Vec<(Time, InFlight<P>)> {
        self.inboxes.clear();
        std::mem::take(&mut self.waiting).into_values().collect()
    }
}
