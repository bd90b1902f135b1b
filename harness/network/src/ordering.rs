//! In-order delivery on each link, as in TCP.
//!
//! Messages still draw their own latencies. A message that is due before an earlier message on its
//! link has arrived waits for that message, like a segment in TCP's reassembly queue (head-of-line
//! blocking). It would not be enough to postpone the due time when a message is sent, because a
//! hold can stop the earlier message afterward.

use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, VecDeque};

use rustc_hash::FxHashMap;
use swelkie_protocol::Time;

use crate::links::Endpoint;
use crate::packet::{InFlight, Packet};

/// The order in which the messages in flight must arrive.
#[derive(Clone, Debug)]
pub(crate) struct LinkOrder<P> {
    /// The ids of the messages in flight on each link, in send order. Idle links have no entry.
    sent: FxHashMap<(Endpoint, Endpoint), VecDeque<u64>>,
    /// The messages that wait for an earlier one, with their own due times, by id.
    waiting: BTreeMap<u64, (Time, InFlight<P>)>,
}

impl<P> LinkOrder<P> {
    pub(crate) fn new() -> LinkOrder<P> {
        LinkOrder {
            sent: FxHashMap::default(),
            waiting: BTreeMap::new(),
        }
    }

    /// Places a message behind all others on its link.
    pub(crate) fn push(&mut self, packet: &Packet<P>) {
        let ids = self.sent.entry((packet.src, packet.dest)).or_default();
        ids.push_back(packet.id);
    }

    /// Returns `true` if no earlier message on the link of `packet` is in flight.
    pub(crate) fn is_next(&self, packet: &Packet<P>) -> bool {
        let ids = self.sent.get(&(packet.src, packet.dest));
        ids.and_then(VecDeque::front) == Some(&packet.id)
    }

    /// Keeps a message that was `due` until [`LinkOrder::advance`] returns it.
    pub(crate) fn wait(&mut self, due: Time, message: InFlight<P>) {
        self.waiting.insert(message.packet.id, (due, message));
    }

    /// Records that `packet`, the next message on its link, has left the network. Returns the
    /// message that was waiting for it, if any.
    pub(crate) fn advance(&mut self, packet: &Packet<P>) -> Option<InFlight<P>> {
        let Entry::Occupied(mut link) = self.sent.entry((packet.src, packet.dest)) else {
            return None;
        };
        link.get_mut().pop_front();

        let Some(successor) = link.get().front() else {
            link.remove();
            return None;
        };
        let (_, message) = self.waiting.remove(successor)?;
        Some(message)
    }

    /// Iterates over the messages that wait for an earlier one.
    pub(crate) fn waiting(&self) -> impl Iterator<Item = &Packet<P>> {
        self.waiting.values().map(|(_, message)| &message.packet)
    }

    /// Forgets all messages. Returns the waiting ones with their due times.
    pub(crate) fn clear(&mut self) -> Vec<(Time, InFlight<P>)> {
        self.sent.clear();
        std::mem::take(&mut self.waiting).into_values().collect()
    }
}
