//! Client slots: the assignment of clients to nodes, and the operations in flight.
//!
//! A slot is bound to one node for the whole run and has at most one operation in flight. After an
//! `info` completion, the slot's process number increases by the concurrency, as in Jepsen. The
//! slot also gets a fresh client id, so that a late reply cannot be taken for a reply to a new
//! request.
//!
//! The slot of a [client program](super::programs) instead keeps its client id, and moves to the
//! node of each request.
//!
//! ```text
//!   slot 2 (n0)   process 2, c3  |--read--|ok |--broadcast 7 ···· timeout: info
//!                 process 7, c9                                  |--read--|ok
//! ```

use std::collections::VecDeque;
use std::time::Duration;

use swelkie_checkers::Value;
use swelkie_network::{Endpoint, Packet};
use swelkie_protocol::Time;
use swelkie_workloads::Invocation;

use crate::{Directory, Payload};

/// A sequential client of one node.
pub(crate) struct Slot {
    /// The index of the target node.
    pub node: usize,
    /// The current process number.
    pub process: u64,
    /// The current client endpoint.
    pub client: Endpoint,
    /// The `msg_id` of the last request.
    pub last_msg_id: u64,
    /// The operation in flight, if any.
    pub pending: Option<PendingOperation>,
}

/// An operation in flight.
pub(crate) struct PendingOperation {
    /// The operation's index in the history.
    pub op: usize,
    /// The function and its argument.
    pub invocation: Invocation,
    /// `true` if the request or its reply was lost, or was still in the network at the timeout.
    pub undelivered: bool,
    /// The result and its JSON text, held while a follow-up request is in flight.
    pub result: Option<(Value, String)>,
    /// The node's reply, held while the operation of a client program is being completed.
    pub reply: Option<Box<Packet<Payload>>>,
}

/// All client slots.
pub(crate) struct Clients {
    slots: Vec<Slot>,
    /// The slot of each client number, or `None` if the client is not in use.
    slot_of: Vec<Option<usize>>,
    /// The idle slots available to the generator.
    free: Vec<usize>,
    /// The deadline, slot and operation of each timeout. Sorted, because all timeouts are equal.
    timeouts: VecDeque<(Time, usize, usize)>,
    concurrency: usize,
}

impl Clients {
    /// Creates `concurrency` slots, assigned to the nodes round-robin.
    #[must_use]
    pub(crate) fn new(concurrency: usize, nodes: usize, directory: &mut Directory) -> Clients {
        let mut clients = Clients {
            slots: Vec::with_capacity(concurrency),
            slot_of: Vec::new(),
            free: (0..concurrency).collect(),
            timeouts: VecDeque::new(),
            concurrency,
        };
        for index in 0..concurrency {
            clients.add_slot(index % nodes, index as u64, directory);
        }
        clients
    }

    /// Adds one slot per node for final reads, with unused process numbers. Returns their indices.
    pub(crate) fn add_readers(&mut self, nodes: usize, directory: &mut Directory) -> Vec<usize> {
        let highest = self
            .slots
            .iter()
            .map(|slot| slot.process)
            .max()
            .unwrap_or(0);
        let step = self.concurrency.max(1) as u64;
        let first = (highest / step + 1) * step;
        (0..nodes)
            .map(|node| self.add_slot(node, first + node as u64, directory))
            .collect()
    }

    /// Returns the slot at `index`.
    #[must_use]
    pub(crate) fn slot(&self, index: usize) -> &Slot {
        &self.slots[index]
    }

    /// Returns the operation that a slot has in flight.
    pub(crate) fn pending_mut(&mut self, slot: usize) -> Option<&mut PendingOperation> {
        self.slots[slot].pending.as_mut()
    }

    /// Returns the number of slots.
    #[must_use]
    pub(crate) fn len(&self) -> usize {
        self.slots.len()
    }

    /// Returns the slot that currently uses the given client number.
    #[must_use]
    pub(crate) fn slot_of(&self, client_index: usize) -> Option<usize> {
        self.slot_of.get(client_index).copied().flatten()
    }

    /// Returns the idle slots available to the generator, in arbitrary order.
    #[must_use]
    pub(crate) fn free(&self) -> &[usize] {
        &self.free
    }

    /// Returns `true` if no operation is in flight.
    #[must_use]
    pub(crate) fn is_idle(&self) -> bool {
        // The last slots usually finish last, so checking in reverse fails fastest.
        self.slots.iter().rev().all(|slot| slot.pending.is_none())
    }

    /// Marks an operation as in flight until `deadline`.
    pub(crate) fn start_operation(
        &mut self,
        slot: usize,
        pending: PendingOperation,
        deadline: Time,
    ) {
        self.timeouts.push_back((deadline, slot, pending.op));
        if let Some(position) = self.free.iter().position(|&free| free == slot) {
            self.free.swap_remove(position);
        }
        self.slots[slot].pending = Some(pending);
    }

    /// Allocates the `msg_id` for a request that is about to be sent. Each client counts from 1
    /// without gaps.
    pub(crate) fn next_msg_id(&mut self, slot: usize) -> u64 {
        let slot = &mut self.slots[slot];
        slot.last_msg_id += 1;
        slot.last_msg_id
    }

    /// Sets the node and the `msg_id` that a client program chose for its next request.
    pub(crate) fn assign(&mut self, slot: usize, node: usize, msg_id: u64) {
        let slot = &mut self.slots[slot];
        (slot.node, slot.last_msg_id) = (node, msg_id);
    }

    /// Removes and returns the slot's operation in flight.
    pub(crate) fn take_operation(&mut self, slot: usize) -> Option<PendingOperation> {
        let pending = self.slots[slot].pending.take()?;
        if slot < self.concurrency {
            self.free.push(slot);
        }
        Some(pending)
    }

    /// Gives a slot a new process number.
    pub(crate) fn replace_process(&mut self, index: usize) {
        self.slots[index].process += self.concurrency as u64;
    }

    /// Gives a slot a new process number and client id.
    pub(crate) fn retire(&mut self, index: usize, directory: &mut Directory) {
        self.replace_process(index);
        let client = directory.add_client();
        let slot = &mut self.slots[index];
        self.slot_of[directory.client_index(slot.client)] = None;
        slot.client = client;
        slot.last_msg_id = 0;
        self.register(client, index, directory);
    }

    /// Returns the earliest deadline of an operation in flight.
    pub(crate) fn next_timeout(&mut self) -> Option<Time> {
        while let Some(&(deadline, slot, op)) = self.timeouts.front() {
            let waiting = self.slots[slot]
                .pending
                .as_ref()
                .is_some_and(|pending| pending.op == op);
            if waiting {
                return Some(deadline);
            }
            self.timeouts.pop_front();
        }
        None
    }

    /// Pops a slot whose operation has timed out by `now`.
    pub(crate) fn poll_timeout(&mut self, now: Time) -> Option<usize> {
        let due = self.next_timeout().is_some_and(|deadline| deadline <= now);
        due.then(|| {
            self.timeouts
                .pop_front()
                .expect("a due timeout should be queued")
                .1
        })
    }

    fn add_slot(&mut self, node: usize, process: u64, directory: &mut Directory) -> usize {
        let client = directory.add_client();
        let index = self.slots.len();
        self.slots.push(Slot {
            node,
            process,
            client,
            last_msg_id: 0,
            pending: None,
        });
        self.register(client, index, directory);
        index
    }

    fn register(&mut self, client: Endpoint, slot: usize, directory: &Directory) {
        let number = directory.client_index(client);
        self.slot_of
            .resize((number + 1).max(self.slot_of.len()), None);
        self.slot_of[number] = Some(slot);
    }
}

/// Maps a `uniform` sample from 0 to 1 to a delay between 0 and `2 / rate` seconds.
///
/// The delay is at least 1 ns, because virtual time would otherwise never advance.
#[must_use]
pub(crate) fn interval(rate: f64, uniform: f64) -> Duration {
    Duration::from_secs_f64((2.0 * uniform / rate).clamp(1e-9, 1e9))
}
