//! The [`Context`] through which a handler reads its node's state and queues effects.
//!
//! A *rumor* is a value that is being broadcast. The *driver* is the code that calls the handlers
//! of a strategy and carries out their effects.

use std::time::Duration;

use swelkie_protocol::{Rng, Time};

use super::{
    Attributes, Effects, KnownRumors, Multicast, Names, Neighbors, Payloads, Peer, Rumor, Scratch,
    Strategy, Tag, sample,
};
use crate::node::Clocks;

/// The state that a driver lends to a handler, from which a [`Context`] is built.
pub struct ContextParts<'a, S: Strategy> {
    /// The strategy's parameters.
    pub config: &'a S::Config,
    /// The node that handles the event.
    pub id: Peer,
    /// The number of members in the cluster.
    pub size: u32,
    /// The time of the event.
    pub now: Time,
    /// The offsets of the nodes' clocks from `now`.
    pub clocks: Clocks,
    /// The node's neighbors in the topology.
    pub neighbors: Neighbors<'a>,
    /// The node's random stream, or one shared by all nodes of a lab cluster.
    pub rng: &'a mut Rng,
    /// The rumors that each node knows.
    pub known: &'a mut KnownRumors,
    /// The node's row in `known`. The handler cannot access other rows.
    pub row: Peer,
    /// The values and node ids that rumors and peers stand for.
    pub names: &'a dyn Names,
    /// The output buffer for the effects that do not depend on the strategy's types.
    pub effects: &'a mut Effects,
    /// The output buffer for messages and records.
    pub payloads: &'a mut Payloads<S>,
    /// Scratch memory for sampling peers.
    pub scratch: &'a mut Scratch,
}

/// A [`Context`] that is reused for many nodes. This is the fastest way for a driver to deliver
/// many messages, because only the node changes between handler calls.
pub struct SharedContext<'a, S: Strategy> {
    cx: Context<'a, S>,
}

impl<'a, S: Strategy> SharedContext<'a, S> {
    /// Creates a reusable context from `parts`.
    #[must_use]
    pub fn new(parts: ContextParts<'a, S>) -> Self {
        let cx = Context::new(parts);
        SharedContext { cx }
    }

    /// Returns the context for node `id`, with its neighbors and its own row of known rumors.
    pub fn for_node(&mut self, id: Peer, neighbors: Neighbors<'a>) -> &mut Context<'a, S> {
        let parts = &mut self.cx.parts;
        parts.id = id;
        parts.row = id;
        parts.neighbors = neighbors;
        &mut self.cx
    }

    /// Returns `true` if a handler has queued any effect.
    #[must_use]
    pub fn has_effects(&self) -> bool {
        // Messages need no check of their own, because a queued message always has destinations in
        // `effects`.
        let parts = &self.cx.parts;
        !parts.effects.is_empty() || !parts.payloads.records.is_empty()
    }
}

/// A handler's interface to its node. A handler can queue effects, but only the driver can drain
/// them. See the [module documentation](crate::strategy) for the contract.
pub struct Context<'a, S: Strategy> {
    parts: ContextParts<'a, S>,
}

impl<'a, S: Strategy> Context<'a, S> {
    /// Creates a context. Only drivers need to call this.
    #[must_use]
    #[doc(hidden)]
    pub fn new(parts: ContextParts<'a, S>) -> Self {
        Context { parts }
    }

    /// Returns this node's id.
    #[must_use]
    pub fn id(&self) -> Peer {
        self.parts.id
    }

    /// Returns the number of members in the cluster, including this node. Peers are `0..size`.
    #[must_use]
    pub fn size(&self) -> u32 {
        self.parts.size
    }

    /// Returns the strategy's parameters.
    #[must_use]
    pub fn config(&self) -> &'a S::Config {
        self.parts.config
    }

    /// Returns the time of this event on the node's own clock, which starts with its process.
    #[must_use]
    pub fn now(&self) -> Time {
        self.parts.now + self.parts.clocks.offset(self.parts.id.0)
    }

    /// Returns the random number generator.
    pub fn rng(&mut self) -> &mut Rng {
        self.parts.rng
    }

    /// Returns this node's neighbors in the topology. The set is empty until the topology arrives.
    /// If the workload has no topology, all other members are neighbors.
    #[must_use]
    pub fn neighbors(&self) -> Neighbors<'a> {
        self.parts.neighbors
    }

    /// Returns all members except this node.
    #[must_use]
    pub fn others(&self) -> Neighbors<'a> {
        Neighbors::Others {
            except: self.parts.id,
            size: self.parts.size,
        }
    }

    /// Marks `rumor` as known and makes it visible to clients. Returns `true` if it is new.
    pub fn deliver(&mut self, rumor: Rumor) -> bool {
        let new = self.parts.known.insert(self.parts.row, rumor);
        if new {
            self.parts.effects.delivered.push(rumor);
        }
        new
    }

    /// Hides a delivered rumor from clients. The node still knows the rumor, and a later
    /// incarnation that restores it makes it visible again.
    pub fn withdraw(&mut self, rumor: Rumor) {
        self.parts.effects.withdrawn.push(rumor);
    }

    /// Returns `true` if this node knows `rumor`.
    #[must_use]
    pub fn has(&self, rumor: Rumor) -> bool {
        self.parts.known.contains(self.parts.row, rumor)
    }

    /// Returns the rumors that this node knows, in ascending order.
    pub fn known(&self) -> impl Iterator<Item = Rumor> + use<'_, S> {
        self.parts.known.rumors(self.parts.row)
    }

    /// Returns the number of rumors that this node knows.
    #[must_use]
    pub fn known_count(&self) -> u32 {
        self.parts.known.count(self.parts.row)
    }

    /// Returns the key of `rumor`: a 64-bit hash of its value that is the same on every node.
    /// Different values have the same key only by chance.
    #[must_use]
    pub fn key(&self, rumor: Rumor) -> u64 {
        self.parts.names.key(rumor)
    }

    /// Returns the rumor with this key, or `None` if the driver has not seen its value. A result
    /// does not imply that this node knows the rumor. In the lab, for example, all nodes share one
    /// table of values.
    #[must_use]
    pub fn find(&self, key: u64) -> Option<Rumor> {
        self.parts.names.find(key)
    }

    /// Returns the priority and sensitivity of `rumor`.
    #[must_use]
    pub fn attributes(&self, rumor: Rumor) -> Attributes {
        self.parts.names.attributes(rumor)
    }

    /// Returns `true` if this node knows the rumor with this key.
    pub(crate) fn has_key(&self, key: u64) -> bool {
        self.find(key).is_some_and(|rumor| self.has(rumor))
    }

    /// Returns the keys of the rumors that this node knows.
    pub(crate) fn known_keys(&self) -> impl Iterator<Item = u64> + use<'_, 'a, S> {
        self.known().map(|rumor| self.key(rumor))
    }

    /// Returns the known rumors whose keys are in `keys`, in the order of `keys`.
    pub(crate) fn find_known(&self, keys: &[u64]) -> Vec<Rumor> {
        keys.iter()
            .filter_map(|&key| self.find(key))
            .filter(|&rumor| self.has(rumor))
            .collect()
    }

    /// Returns the rumors that this node knows and whose keys are not in `sorted_keys`.
    pub(crate) fn known_except(&self, sorted_keys: &[u64]) -> Vec<Rumor> {
        self.known()
            .filter(|&rumor| sorted_keys.binary_search(&self.key(rumor)).is_err())
            .collect()
    }

    /// [Delivers](Context::deliver) each of `rumors`, and returns those that are new.
    pub fn deliver_all(&mut self, rumors: &[Rumor]) -> Vec<Rumor> {
        let mut new = Vec::new();
        for &rumor in rumors {
            if self.deliver(rumor) {
                new.push(rumor);
            }
        }
        new
    }

    /// Sends `message` to `dest`.
    ///
    /// # Panics
    /// Panics if `dest` is not a member of the cluster.
    #[track_caller]
    pub fn send(&mut self, dest: Peer, message: S::Message) {
        self.send_to([dest], message);
    }

    /// Queues `message` for the peers in `effects.dests` from index `first` to the end.
    fn push_multicast(&mut self, first: usize, message: S::Message) {
        let count = (self.parts.effects.dests.len() - first) as u32;
        if count > 0 {
            let multicast = Multicast { message, count };
            self.parts.payloads.multicasts.push(multicast);
        }
    }

    /// Sends `message` to each of `dests`.
    ///
    /// # Panics
    /// Panics if a destination is not a member of the cluster.
    #[track_caller]
    pub fn send_to(&mut self, dests: impl IntoIterator<Item = Peer>, message: S::Message) {
        let first = self.parts.effects.dests.len();
        let size = self.parts.size;
        for dest in dests {
            if dest.0 >= size {
                not_a_member(dest, size);
            }
            self.parts.effects.dests.push(dest);
        }
        self.push_multicast(first, message);
    }

    /// Sends `message` to every peer in `among` other than `except`.
    pub fn send_to_all(&mut self, among: Neighbors, except: Option<Peer>, message: S::Message) {
        let dests = among.iter().filter(|&peer| Some(peer) != except);
        self.send_to(dests, message);
    }

    /// Sends `message` to `count` distinct random peers in `among` other than `except`, or to all
    /// of those peers if there are fewer.
    pub fn send_to_sample(
        &mut self,
        among: Neighbors,
        count: u32,
        except: Option<Peer>,
        message: S::Message,
    ) {
        let ContextParts {
            effects,
            rng,
            scratch,
            ..
        } = &mut self.parts;
        let first = effects.dests.len();
        sample::distinct(among, count, except, rng, scratch, &mut effects.dests);
        self.push_multicast(first, message);
    }

    /// Sends `message` to each peer in `among` other than `except` with the given probability.
    pub fn send_with_probability(
        &mut self,
        among: Neighbors,
        probability: f64,
        except: Option<Peer>,
        message: S::Message,
    ) {
        let ContextParts { effects, rng, .. } = &mut self.parts;
        let first = effects.dests.len();
        sample::bernoulli(among, probability, except, rng, &mut effects.dests);
        self.push_multicast(first, message);
    }

    /// Returns a random peer from `among`, or `None` if the set is empty.
    pub fn pick(&mut self, among: Neighbors) -> Option<Peer> {
        if among.is_empty() {
            return None;
        }
        let index = sample::below(self.parts.rng, among.len());
        Some(among.get(index))
    }

    /// Returns `count` distinct random peers from `among`, or all of them if there are fewer.
    pub fn pick_many(&mut self, among: Neighbors, count: u32) -> Vec<Peer> {
        let mut peers = Vec::new();
        let ContextParts { rng, scratch, .. } = &mut self.parts;
        sample::distinct(among, count, None, rng, scratch, &mut peers);
        peers
    }

    /// Returns `count` distinct random peers from `among` that are not in `excluded`, or all such
    /// peers if there are fewer. `excluded` must be sorted.
    pub fn pick_excluding(&mut self, among: Neighbors, count: u32, excluded: &[Peer]) -> Vec<Peer> {
        let mut peers = Vec::new();
        let ContextParts { rng, scratch, .. } = &mut self.parts;
        sample::distinct_excluding(among, count, excluded, rng, scratch, &mut peers);
        peers
    }

    /// Schedules a call of [`Strategy::on_timer`] with `tag` after the given delay.
    pub fn set_timer(&mut self, after: Duration, tag: Tag) {
        self.parts.effects.timers.push((nanos(after), tag));
    }

    /// Returns the number of the current cycle: the time on the node's own clock divided by
    /// `interval`. Cycles of different nodes are aligned only if their clocks are.
    #[must_use]
    pub fn cycle(&self, interval: Duration) -> u64 {
        self.now().nanos() / nanos(interval).max(1)
    }

    /// Schedules a call of [`Strategy::on_timer`] with `tag` at the start of the next
    /// [cycle](Context::cycle) of length `interval`. Use this timer for all periodic work.
    pub fn set_cycle_timer(&mut self, interval: Duration, tag: Tag) {
        let period = nanos(interval).max(1);
        let remaining = period - self.now().nanos() % period;
        self.parts.effects.timers.push((remaining, tag));
    }

    /// Stores a record that survives a kill. Messages from this handler and later ones are sent
    /// only after the record is stored.
    pub fn store(&mut self, record: S::Record) {
        self.parts.payloads.records.push(record);
    }
}

#[cold]
#[track_caller]
fn not_a_member(dest: Peer, size: u32) -> ! {
    panic!("cannot send to {dest:?}: the peers of this cluster are 0..{size}")
}

#[inline]
fn nanos(duration: Duration) -> u64 {
    u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX)
}
