//! A fault-tolerant star: batches with piggybacked acknowledgments, and hub failover.
//!
//! ```text
//!   n7 ── up [8] ───────► n0 · · 180 ms · · ── down 3 [8 9 4] ──► n7  n0 is now responsible for 8
//!   n9 ── up [4] + ack 2 ─┘                  └ down 3 ──────────► n9  acks with its next up,
//!                                                                     or separately after 1 s
//! ```
//!
//! This strategy extends [`hub`](super::hub). The hub appends rumors to a log. It waits for `down`
//! after the first unsent entry, and then sends all unsent entries to all nodes. Each node
//! acknowledges its position in the log, piggybacked on its next message if possible. A node that
//! detects a gap requests it immediately.
//!
//! Some node is always responsible for each rumor. The origin is responsible until it sees the
//! rumor in a hub's batch. That hub is then responsible until all nodes have acknowledged the
//! rumor. A node *releases* a rumor, which ends its responsibility, only when another node is
//! spreading the rumor or already knew it. That other node is then either responsible itself, or
//! got the rumor from a node that is. Two nodes cannot release a rumor to each other, because a
//! node's hub never comes after the node in member order.
//!
//! # Failover
//! The hub is initially the first member. After two consecutive timeouts, a node moves on to the
//! next member. If the next member is the node itself, it becomes its own hub, so it can always
//! make progress. Any node acts as a hub for any node that asks. A node switches back as soon as it
//! receives a message from an earlier member, and from time to time sends a client's rumor to the
//! first member as well as to its current hub.
//!
//! # Parameters
//! - `down` (180ms): the time for which a hub collects rumors.
//! - `ack` (1s): the time for which an acknowledgment waits to be piggybacked.
//! - `retry` (500ms): the time that a reply may take, beyond `down` or `ack`, before it times out.
//!
//! # Cost
//! The cost of `hub`, plus at most one standalone acknowledgment per node and second. The cluster
//! is idle after the last acknowledgment. A hub keeps the entries that some node has not
//! acknowledged, and other nodes keep one position per hub.
//!
//! With 25 nodes, a constant latency of 100 ms, and 100 operations per second (half of them reads)
//! for 20 s, it sends 1.75 messages per operation. The stable latency, after which every read
//! returns a rumor, has a median of 274 ms and a maximum of 380 ms (means over 20 seeds).
//!
//! # Fault tolerance
//! Tolerates delay, message loss, partitions and kills. A rumor is stored before it is
//! acknowledged. A restarted node does not remember which rumors it was responsible for, so it
//! takes responsibility for all that it knows, as a hub if it was one before. Rumors that a dead
//! hub did not deliver to every node wait for its return.
//!
//! # References
//! Cumulative acknowledgments with requests for gaps, as in log replication and reliable multicast
//! (SRM: Floyd et al., SIGCOMM 1995, section III).

mod log;
mod message;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use rand::RngExt as _;
use swelkie_protocol::Time;

use crate::parameters::{ConfigError, Guarantees, Kind, Parameter, Settings, TopologyUse};
use crate::strategy::{Context, Peer, Rumor, Strategy, StrategyInfo, Tag};
use log::HubLog;
use message::{Down, LogPosition, Message, WasHub};

/// The preferred hub of all nodes.
const FIRST_HUB: Peer = Peer(0);
/// The maximum number of rumors per message, except in a hub's regular flush.
const BATCH: usize = 1000;
/// The number of consecutive timeouts after which a node moves on to the next hub.
const MAX_TIMEOUTS: u32 = 2;
/// The minimum time between attempts to return to the first hub, as a multiple of `retry`.
const FAILBACK_RETRIES: u32 = 10;
/// The range of a hub's random epoch. Integers below 2^52 are exact in every JSON library.
const EPOCHS: Range<u64> = 1..1 << 52;

const FLUSH: Tag = Tag(0);
const RESEND: Tag = Tag(1);
const RETRY: Tag = Tag(2);
const ACK: Tag = Tag(3);

/// The `hub-acked` strategy. See the [module documentation](self).
#[derive(Clone, Debug, Default)]
pub(crate) struct HubAcked {
    /// This node's current hub.
    hub: Peer,
    /// The time at which the node switched to `hub`, or last tried the first hub.
    hub_since: Time,
    /// The rumors that no hub has taken over yet, oldest first.
    pending: Vec<PendingRumor>,
    /// `true` if the [`RETRY`] timer is pending.
    retry_armed: bool,
    /// The number of consecutive timeouts of the current hub.
    timeouts: u32,
    /// This node's own log, used when it acts as a hub.
    log: HubLog,
    /// The id of this incarnation as a hub, which is chosen at random when it first appends to
    /// `log`.
    epoch: Option<u64>,
    /// `true` if this node has acted as a hub, in this incarnation or an earlier one.
    was_hub: bool,
    /// `true` if the [`RESEND`] timer is pending.
    resend_armed: bool,
    /// The position that all peers should have acknowledged when the resend timer fires.
    expected_ack: u64,
    /// This node's position in each hub's log.
    cursors: BTreeMap<Peer, Cursor>,
    /// `true` if the [`ACK`] timer is pending.
    ack_armed: bool,
}

/// A rumor that this node has sent to a hub and is still responsible for.
#[derive(Clone, Copy, Debug)]
struct PendingRumor {
    rumor: Rumor,
    sent_at: Time,
}

/// A node's progress through one hub's log.
#[derive(Clone, Copy, Debug, Default)]
struct Cursor {
    position: LogPosition,
    /// The time since which an acknowledgment has been pending.
    ack_pending_since: Option<Time>,
}

impl Cursor {
    /// Moves past the entries of `down`, unless they follow a gap. A resend never follows a gap,
    /// because it starts at a position that this node has acknowledged, possibly before a restart.
    fn advance(&mut self, down: &Down) {
        if self.position.epoch != down.epoch {
            self.position = LogPosition {
                epoch: down.epoch,
                have: 0,
            };
        }
        if down.resent || down.from <= self.position.have {
            let end = down.from.saturating_add(down.rumors.len() as u64);
            self.position.have = self.position.have.max(end);
        }
    }

    /// Returns the position to put in an acknowledgment that is about to be sent, and records that
    /// none is pending anymore.
    fn acknowledge(&mut self) -> LogPosition {
        self.ack_pending_since = None;
        self.position
    }
}

/// The parameters of [`HubAcked`].
#[derive(Clone, Copy, Debug)]
pub(crate) struct Config {
    down: Duration,
    ack: Duration,
    retry: Duration,
}

impl HubAcked {
    /// Takes responsibility for `rumors`, and sends them to the current hub.
    fn submit(&mut self, rumors: &[Rumor], cx: &mut Context<Self>) {
        if self.hub == cx.id() {
            self.append_to_log(rumors.iter().copied(), cx);
            return;
        }

        let sent_at = cx.now();
        for batch in rumors.chunks(BATCH) {
            self.pending
                .extend(batch.iter().map(|&rumor| PendingRumor { rumor, sent_at }));
            self.send_up(self.hub, batch.to_vec(), cx);
        }

        if !self.retry_armed && !self.pending.is_empty() {
            self.retry_armed = true;
            cx.set_timer(self.timeout(cx), RETRY);
        }
    }

    /// Sends `rumors` to `hub`, with a piggybacked acknowledgment of the hub's log.
    fn send_up(&mut self, hub: Peer, rumors: Vec<Rumor>, cx: &mut Context<Self>) {
        let position = match self.cursors.get_mut(&hub) {
            Some(cursor) => cursor.acknowledge(),
            None => LogPosition::default(),
        };
        cx.send(hub, Message::Up { rumors, position });
    }

    /// Returns the time to wait for the hub's batch, which doubles after each timeout.
    fn timeout(&self, cx: &Context<Self>) -> Duration {
        (cx.config().down + cx.config().retry) * (1 << self.timeouts)
    }

    /// Appends `rumors` to this node's own log, as a hub.
    fn append_to_log(&mut self, rumors: impl IntoIterator<Item = Rumor>, cx: &mut Context<Self>) {
        if self.epoch.is_none() {
            self.epoch = Some(cx.rng().random_range(EPOCHS));
        }
        if !self.was_hub {
            self.was_hub = true;
            cx.store(WasHub);
        }

        let needs_flush = self.log.append(rumors, cx.size());
        if needs_flush {
            cx.set_timer(cx.config().down, FLUSH);
        }
    }

    /// Stops resending `rumors`, because a hub has taken responsibility for them.
    fn release(&mut self, rumors: &[Rumor]) {
        if self.pending.is_empty() {
            return;
        }
        let before = self.pending.len();
        self.pending
            .retain(|pending| !rumors.contains(&pending.rumor));
        if self.pending.len() < before {
            self.timeouts = 0;
        }
    }

    /// Sends the unflushed part of this hub's log to all nodes.
    fn flush(&mut self, cx: &mut Context<Self>) {
        let segment = self.log.flush();
        let flushed = self.log.flushed();
        let down = Down {
            epoch: self.epoch.expect("a flush follows an append"),
            from: segment.from,
            rumors: segment.rumors,
            flushed,
            resent: false,
        };
        cx.send_to_all(cx.others(), None, Message::Down(down));

        if !self.resend_armed {
            self.resend_armed = true;
            self.expected_ack = flushed;
            cx.set_timer(cx.config().ack + cx.config().retry, RESEND);
        }
    }

    /// Resends this hub's log to the peers whose acknowledgments are overdue.
    fn resend(&mut self, cx: &mut Context<Self>) {
        for peer in self.log.behind(cx.id(), self.expected_ack) {
            self.resend_to(peer, cx);
        }
        self.log.trim(cx.id());

        // Check again later, until every peer has acknowledged all flushed entries.
        self.expected_ack = self.log.flushed();
        self.resend_armed = !self.log.behind(cx.id(), self.expected_ack).is_empty();
        if self.resend_armed {
            cx.set_timer(cx.config().ack + cx.config().retry, RESEND);
        }
    }

    /// Sends `peer` a batch of the entries that it has not acknowledged, if this node has a log.
    fn resend_to(&self, peer: Peer, cx: &mut Context<Self>) {
        let Some(epoch) = self.epoch else {
            return;
        };

        let segment = self.log.missing(peer, BATCH);
        let down = Down {
            epoch,
            from: segment.from,
            rumors: segment.rumors,
            flushed: self.log.flushed(),
            resent: true,
        };
        cx.send(peer, Message::Down(down));
    }

    /// Records a peer's position in this hub's log. A position in an earlier log is ignored.
    fn record_position(&mut self, from: Peer, position: LogPosition) {
        if self.epoch == Some(position.epoch) {
            self.log.acknowledge(from, position.have);
        }
    }

    /// Takes responsibility, as a hub, for the rumors that a peer sent.
    fn on_up(&mut self, from: Peer, rumors: &[Rumor], cx: &mut Context<Self>) {
        let mut new = Vec::new();
        let mut known = Vec::new();
        for &rumor in rumors {
            if cx.deliver(rumor) {
                new.push(rumor);
            } else {
                known.push(rumor);
            }
        }

        // The sender releases new rumors when it sees them in the next batch. Known rumors may not
        // be in any later batch, so they need their own reply.
        if !new.is_empty() {
            self.append_to_log(new, cx);
        }
        if !known.is_empty() {
            cx.send(from, Message::Taken { rumors: known });
        }
    }

    /// Handles a hub's batch. Delivers its rumors, and either acknowledges the batch or requests
    /// the entries that are missing before it.
    fn on_down(&mut self, hub: Peer, down: &Down, cx: &mut Context<Self>) {
        for &rumor in &down.rumors {
            cx.deliver(rumor);
        }
        self.release(&down.rumors);

        let cursor = self.cursors.entry(hub).or_default();
        cursor.advance(down);

        // Acknowledge at once if entries are missing, or if the hub has had to resend.
        let has_gap = cursor.position.have < down.flushed;
        if has_gap || down.resent {
            let ack = Message::Ack {
                position: cursor.acknowledge(),
                more: has_gap,
            };
            cx.send(hub, ack);
        } else if cursor.ack_pending_since.is_none() {
            // Wait for a message that the acknowledgment can be piggybacked on.
            cursor.ack_pending_since = Some(cx.now());
            if !self.ack_armed {
                self.ack_armed = true;
                cx.set_timer(cx.config().ack, ACK);
            }
        }
    }

    /// Sends the acknowledgments that could not be piggybacked in time.
    fn send_due_acks(&mut self, cx: &mut Context<Self>) {
        let now = cx.now();
        let max_wait = cx.config().ack;

        for (&hub, cursor) in &mut self.cursors {
            if cursor
                .ack_pending_since
                .is_some_and(|since| now - since >= max_wait)
            {
                let ack = Message::Ack {
                    position: cursor.acknowledge(),
                    more: false,
                };
                cx.send(hub, ack);
            }
        }

        // Set the timer for the acknowledgment that is due next, if any remain.
        let oldest_pending = self
            .cursors
            .values()
            .filter_map(|cursor| cursor.ack_pending_since)
            .min();
        self.ack_armed = oldest_pending.is_some();
        if let Some(since) = oldest_pending {
            cx.set_timer(max_wait - (now - since), ACK);
        }
    }

    /// Resends overdue rumors to the hub, or to the next hub after too many timeouts.
    fn retry_pending(&mut self, cx: &mut Context<Self>) {
        self.retry_armed = false;
        let Some(oldest) = self.pending.first() else {
            return;
        };

        // The rumor for which the timer was set may have been released since.
        let now = cx.now();
        let remaining = self.timeout(cx).saturating_sub(now - oldest.sent_at);
        if !remaining.is_zero() {
            self.retry_armed = true;
            cx.set_timer(remaining, RETRY);
            return;
        }

        self.timeouts += 1;
        if self.timeouts >= MAX_TIMEOUTS {
            let next_hub = Peer((self.hub.0 + 1) % cx.size());
            self.switch_hub(next_hub, now);
        }

        let rumors: Vec<Rumor> = std::mem::take(&mut self.pending)
            .into_iter()
            .map(|pending| pending.rumor)
            .collect();
        self.submit(&rumors, cx);
    }

    /// Makes `hub` the current hub, and resets the count of timeouts.
    fn switch_hub(&mut self, hub: Peer, now: Time) {
        self.hub = hub;
        self.hub_since = now;
        self.timeouts = 0;
    }
}

impl Strategy for HubAcked {
    const INFO: StrategyInfo = StrategyInfo {
        summary: "a durable hub with acknowledged batches and failover",
        parameters: &[
            Parameter {
                name: "down",
                kind: Kind::Duration,
                default: "180ms",
                summary: "time for which a hub collects values before broadcasting them",
            },
            Parameter {
                name: "ack",
                kind: Kind::Duration,
                default: "1s",
                summary: "time for which an acknowledgment waits to be piggybacked",
            },
            Parameter {
                name: "retry",
                kind: Kind::Duration,
                default: "500ms",
                summary: "time that a reply may take, beyond `down` or `ack`, before it times out",
            },
        ],
        topology: TopologyUse::Never,
        guarantees: Some(Guarantees::ALL),
    };

    const DURABLE: bool = true;

    type Config = Config;
    type Message = Message;
    type Record = WasHub;

    fn configure(settings: &Settings) -> Result<Config, ConfigError> {
        Ok(Config {
            down: settings.duration("down"),
            ack: settings.duration("ack"),
            retry: settings.duration("retry"),
        })
    }

    fn new(_config: &Config) -> HubAcked {
        HubAcked::default()
    }

    fn start(&mut self, cx: &mut Context<Self>) {
        self.hub = FIRST_HUB;
        let known: Vec<Rumor> = cx.known().collect();
        if known.is_empty() {
            return;
        }

        // A former hub spreads its rumors itself, because other nodes have released them to it. It
        // cannot hand them to another hub, which may already know them and would then not spread
        // them.
        if self.was_hub {
            self.append_to_log(known, cx);
        } else {
            self.submit(&known, cx);
        }
    }

    fn on_record(&mut self, _record: WasHub, _cx: &mut Context<Self>) {
        self.was_hub = true;
    }

    fn on_broadcast(&mut self, rumor: Rumor, cx: &mut Context<Self>) {
        // Periodically try the first hub too. If it replies, the node switches back to it.
        let failback_interval = cx.config().retry * FAILBACK_RETRIES;
        if self.hub != FIRST_HUB && cx.now() - self.hub_since >= failback_interval {
            self.hub_since = cx.now();
            self.send_up(FIRST_HUB, vec![rumor], cx);
        }
        self.submit(&[rumor], cx);
    }

    fn on_receive(&mut self, from: Peer, message: &Message, cx: &mut Context<Self>) {
        // The sender is evidently up, so prefer it if it precedes the current hub.
        if from < self.hub {
            self.switch_hub(from, cx.now());
        }

        match message {
            Message::Up { rumors, position } => {
                self.on_up(from, rumors, cx);
                self.record_position(from, *position);
            }
            Message::Ack { position, more } => {
                self.record_position(from, *position);
                if *more {
                    self.resend_to(from, cx);
                }
            }
            Message::Taken { rumors } => self.release(rumors),
            Message::Down(down) => self.on_down(from, down, cx),
        }
    }

    fn on_timer(&mut self, tag: Tag, cx: &mut Context<Self>) {
        match tag {
            FLUSH => self.flush(cx),
            RESEND => self.resend(cx),
            RETRY => self.retry_pending(cx),
            ACK => self.send_due_acks(cx),
            _ => unreachable!("no timer has {tag:?}"),
        }
    }
}
