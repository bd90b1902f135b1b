//! Follows the copies of one message from node to node, and counts the *laps* in which a copy
//! returns to a link that it has crossed before.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use swelkie_network::Endpoint;
use swelkie_protocol::{Body, Time};

use super::pace::LapTimes;
use super::{Circulation, LONG_PAUSE, MIN_DELIVERIES, SHORT_PAUSE};
use crate::messaging::Packet;

/// The recent activity of one node, which shows what prompted it to send a message. A pause in its
/// output suggests that it waited for a timer.
#[derive(Clone, Default)]
pub(super) struct RecentActivity {
    last_output: Time,
    /// The latest period without output that lasted at least [`SHORT_PAUSE`].
    short_pause: Range<Time>,
    /// The latest period without output that lasted at least [`LONG_PAUSE`].
    long_pause: Range<Time>,
    /// `true` if a client's request has arrived since the node last wrote to another node.
    pub has_new_request: bool,
}

impl RecentActivity {
    /// Records that the node has sent a message to anyone.
    pub(super) fn on_output(&mut self, now: Time) {
        let silence = now.since(self.last_output);
        if silence >= SHORT_PAUSE {
            self.short_pause = self.last_output..now;
        }
        if silence >= LONG_PAUSE {
            self.long_pause = self.last_output..now;
        }
        self.last_output = now;
    }
}

/// Returns the length of the part of `pause` that follows `time`.
fn part_after(pause: &Range<Time>, time: Time) -> Duration {
    pause.end.since(pause.start.max(time))
}

/// The copies of one message.
#[derive(Default)]
pub(super) struct TrackedMessage {
    /// The body of one copy, once the message is frequent enough to be reported.
    body: Option<Body>,
    receipts: BTreeMap<Endpoint, Receipt>,
    /// The links that the message has crossed, by sender and recipient.
    links: BTreeMap<(Endpoint, Endpoint), Link>,
    /// The packet id of the latest copy. Packet ids grow in the order of sending.
    latest_id: u64,
    /// The packet id of the latest copy that its sender did not send as an immediate reaction to
    /// receiving a copy.
    latest_unprompted_id: u64,
    sends: u64,
    /// The number of copies that were sent without a [`LONG_PAUSE`] after receiving a copy.
    forwards: u64,
}

/// The copies of a message that one node has received.
struct Receipt {
    /// The arrival time of the first copy since the node last sent a copy itself. Until such a copy
    /// arrives, the field keeps its previous value. Pauses are measured from the first copy instead
    /// of the latest, because a node that gets many heartbeats has always just received one, and
    /// would never seem to have paused.
    time: Time,
    /// `true` if the node has sent a copy since the last one arrived.
    is_forwarded: bool,
    /// The highest packet id among the copies.
    latest_id: u64,
}

/// The copies of a message on one link.
#[derive(Default)]
struct Link {
    /// The packet id of the latest copy, and the time at which it was sent.
    sent_id: u64,
    sent_at: Time,
    /// The message's `latest_id` when that copy was delivered, or `None` until it is. Only copies with
    /// higher ids can be a consequence of the delivery.
    latest_id_at_delivery: Option<u64>,
    /// The number of consecutive laps in which no sender paused.
    streak: u64,
    /// The durations of the consecutive laps, with or without pauses.
    lap_times: LapTimes,
    deliveries: u64,
    delivered_at: Time,
    /// The longest time between two deliveries.
    longest_gap: Duration,
}

/// The return of a copy to a link that it has crossed before.
pub(super) struct Lap {
    /// The number of consecutive laps in which no sender paused, up to and including this one.
    pub streak: u64,
    /// `true` if this lap shows that the pace is too uneven for timers.
    pub proves_uneven_pace: bool,
    /// The number of messages of any kind that were sent during the lap.
    pub messages: u64,
}

impl TrackedMessage {
    pub(super) fn send_count(&self) -> u64 {
        self.sends
    }

    /// Records that `sender` sends a copy. Returns the lap that this completes, if it completes one.
    pub(super) fn on_send(
        &mut self,
        now: Time,
        packet: &Packet,
        sender: &RecentActivity,
    ) -> Option<Lap> {
        self.sends += 1;
        self.latest_id = packet.id;

        let mut is_prompted = false;
        let mut received_id = 0;
        if let Some(receipt) = self.receipts.get_mut(&packet.src) {
            receipt.is_forwarded = true;
            received_id = receipt.latest_id;
            // A send that follows a client's request does not count as a reaction to a copy. Every
            // request may cause the same message, such as a query for a quorum.
            is_prompted = !sender.has_new_request
                && part_after(&sender.short_pause, receipt.time) < SHORT_PAUSE;
            if part_after(&sender.long_pause, receipt.time) < LONG_PAUSE {
                self.forwards += 1;
            }
        }
        if !is_prompted {
            self.latest_unprompted_id = packet.id;
        }

        let link = self.links.entry((packet.src, packet.dest)).or_default();
        let has_returned = match link.latest_id_at_delivery.take() {
            None => false,
            // A copy that a node sends to itself has returned as soon as it is delivered. Count
            // that as a lap only if it was quick, because a node can use the latency of such a
            // message as a timer.
            Some(_) if packet.src == packet.dest => now.since(link.sent_at) < SHORT_PAUSE,
            Some(id) => received_id > id,
        };
        let is_prompt = has_returned && self.latest_unprompted_id <= link.sent_id;
        link.streak = if is_prompt { link.streak + 1 } else { 0 };

        let duration = now.since(link.sent_at);
        let messages = packet.id - link.sent_id;
        link.sent_id = packet.id;
        link.sent_at = now;
        if !has_returned {
            link.lap_times = LapTimes::default();
            return None;
        }
        Some(Lap {
            streak: link.streak,
            proves_uneven_pace: link.lap_times.add_lap(duration),
            messages,
        })
    }

    /// Records the delivery of a copy.
    pub(super) fn on_delivery(&mut self, now: Time, packet: &Packet) {
        let receipt = self.receipts.entry(packet.dest).or_insert(Receipt {
            time: now,
            is_forwarded: false,
            latest_id: packet.id,
        });
        if receipt.is_forwarded {
            receipt.time = now;
            receipt.is_forwarded = false;
        }
        receipt.latest_id = receipt.latest_id.max(packet.id);

        let link = self.links.entry((packet.src, packet.dest)).or_default();
        if packet.id == link.sent_id {
            link.latest_id_at_delivery = Some(self.latest_id);
        }
        if link.deliveries > 0 {
            link.longest_gap = link.longest_gap.max(now.since(link.delivered_at));
        }
        link.deliveries += 1;
        link.delivered_at = now;

        if link.deliveries == MIN_DELIVERIES {
            self.body = Some(packet.payload.body.clone());
        }
    }

    /// Returns the evidence that the nodes kept forwarding the message, unless it had clearly
    /// stopped by `end`.
    pub(super) fn circulation(&self, end: Time) -> Option<Circulation> {
        // Require that three quarters of the copies were sent without a long pause. If timers
        // caused the sends, about half of the senders or more would have had to wait.
        let is_mostly_forwarded = self.forwards >= self.sends - self.sends / 4;
        if !is_mostly_forwarded {
            return None;
        }

        let (&(src, dest), link) = self
            .links
            .iter()
            .filter(|(_, link)| link.deliveries >= MIN_DELIVERIES)
            .filter(|(_, link)| end.since(link.delivered_at) <= 2 * link.longest_gap)
            .max_by_key(|(_, link)| link.deliveries)?;
        Some(Circulation {
            body: self.body.clone()?,
            src,
            dest,
            deliveries: link.deliveries,
            last_delivery: link.delivered_at,
            recipients: self.receipts.keys().map(|node| node.index()).collect(),
        })
    }
}
