//! Client slots: the assignment of clients to nodes, and the operations in flight.
//!
//! A *slot* is a place for one sequential client. It is bound to one node for as long as that node
//! is a member, and has at most one operation in flight. After an `info` completion, the slot's
//! process number increases by the concurrency, as in Jepsen. The slot also gets a fresh client id,
//! so that a late reply cannot be taken for a reply to a new request.
//!
//! The slot of a [client program](super::programs) instead keeps its client id, and moves to the
//! node of each request.
//!
//! ```text
//!   slot 2 (n0)   process 2, c3  |--read--|ok |--broadcast 7 ···· timeout: info
//!                 process 7, c9                                  |--read--|ok
//! ```

use std::collections::VecDeque;

use swelkie_checkers::Value;
use swelkie_network::Endpoint;
use swelkie_protocol::{Body, Time};
use swelkie_workloads::Invocation;

use crate::messaging::{Directory, Packet};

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

impl Slot {
    pub(super) fn node_endpoint(&self) -> Endpoint {
        Endpoint(self.node as u32)
    }

    /// Returns the operation in flight, if a message with this `in_reply_to` answers its request.
    pub(crate) fn awaiting(&self, in_reply_to: Option<u64>) -> Option<&PendingOperation> {
        if in_reply_to == Some(self.last_msg_id) {
            self.pending.as_ref()
        } else {
            None
        }
    }
}

/// An operation in flight.
pub(crate) struct PendingOperation {
    /// The operation's index in the history.
    pub op: usize,
    /// The function and its argument.
    pub invocation: Invocation,
    /// The latest request, or `None` until one has been sent.
    pub request: Option<Body>,
    /// `true` if the request or its reply was lost, or was still in the network at the timeout.
    pub is_undelivered: bool,
    /// The result of the main request, while a follow-up request is in flight.
    pub result: Option<HeldResult>,
    /// The node's reply, held while the operation of a client program is being completed.
    pub reply: Option<Box<Packet>>,
}

impl PendingOperation {
    pub(super) fn new(op: usize, invocation: Invocation) -> PendingOperation {
        PendingOperation {
            op,
            invocation,
            request: None,
            is_undelivered: false,
            result: None,
            reply: None,
        }
    }
}

/// The result of an operation that has not completed yet.
pub(crate) struct HeldResult {
    pub value: Value,
    /// The result as JSON text, for the journal.
    pub json: String,
    /// The time at which the result arrived, and the follow-up request was sent.
    pub time: Time,
}

/// The deadline of an operation.
#[derive(Clone, Copy)]
struct Timeout {
    deadline: Time,
    slot: usize,
    op: usize,
}

/// All client slots.
pub(crate) struct Slots {
    slots: Vec<Slot>,
    /// The slot of each client number, or `None` if the client is not in use.
    slot_of: Vec<Option<usize>>,
    /// The idle slots available to the generator, which invokes the operations of the main phase.
    free: Vec<usize>,
    /// Sorted by deadline, because all operations have the same timeout. The entries of operations
    /// that have completed are stale.
    timeouts: VecDeque<Timeout>,
    /// The number of slots that belong to the generator. They come first.
    concurrency: usize,
    /// The highest `msg_id` that any slot has sent to each node.
    highest_msg_ids: Vec<u64>,
}

impl Slots {
    /// Creates `concurrency` slots, assigned to the `frontends` round-robin.
    pub(super) fn new(concurrency: usize, frontends: &[usize], directory: &mut Directory) -> Slots {
        let mut slots = Slots {
            slots: Vec::with_capacity(concurrency),
            slot_of: Vec::new(),
            free: (0..concurrency).collect(),
            timeouts: VecDeque::new(),
            concurrency,
            highest_msg_ids: vec![0; directory.node_count()],
        };
        for index in 0..concurrency {
            let client = match directory.program(index) {
                Some(program) => directory.endpoint(program),
                None => directory.add_client(),
            };
            slots.add(
                frontends[index % frontends.len()],
                index as u64,
                client,
                directory,
            );
        }
        slots
    }

    /// Adds one slot per node, with unused process numbers. Returns their indices.
    pub(super) fn add_one_per_node(&mut self, directory: &mut Directory) -> Vec<usize> {
        let first_process = self.unused_process();
        (0..directory.node_count())
            .map(|node| {
                let client = directory.add_client();
                self.add(node, first_process + node as u64, client, directory)
            })
            .collect()
    }

    /// Returns the first multiple of the concurrency above all process numbers.
    fn unused_process(&self) -> u64 {
        let highest_process = self.slots.iter().map(|slot| slot.process).max();
        let stride = self.concurrency.max(1) as u64;
        (highest_process.unwrap_or(0) / stride + 1) * stride
    }

    /// Returns the slot at `index`.
    pub(crate) fn get(&self, index: usize) -> &Slot {
        &self.slots[index]
    }

    /// Returns the operation that a slot has in flight.
    pub(super) fn pending_mut(&mut self, slot: usize) -> Option<&mut PendingOperation> {
        self.slots[slot].pending.as_mut()
    }

    /// Returns the operation of a slot that is known to have one in flight.
    pub(super) fn expect_pending(&mut self, slot: usize) -> &mut PendingOperation {
        self.pending_mut(slot)
            .expect("the operation should be in flight")
    }

    /// Returns the number of slots.
    pub(super) fn len(&self) -> usize {
        self.slots.len()
    }

    /// Returns the number of slots that belong to the generator.
    pub(super) fn concurrency(&self) -> usize {
        self.concurrency
    }

    /// Returns the slot that currently uses the endpoint `client`.
    pub(crate) fn find(&self, client: Endpoint, directory: &Directory) -> Option<usize> {
        *self.slot_of.get(directory.client_index(client))?
    }

    /// Returns the idle slots available to the generator, in arbitrary order.
    pub(crate) fn free(&self) -> &[usize] {
        &self.free
    }

    /// Returns `true` if no operation is in flight.
    pub(crate) fn is_idle(&self) -> bool {
        // Check in reverse order. The last slots usually finish last, so a busy slot is found
        // sooner.
        self.slots.iter().rev().all(|slot| slot.pending.is_none())
    }

    /// Marks an operation as in flight until `deadline`.
    pub(super) fn start_operation(
        &mut self,
        slot: usize,
        pending: PendingOperation,
        deadline: Time,
    ) {
        let op = pending.op;
        self.timeouts.push_back(Timeout { deadline, slot, op });
        if let Some(position) = self.free.iter().position(|&free| free == slot) {
            self.free.swap_remove(position);
        }
        self.slots[slot].pending = Some(pending);
    }

    /// Allocates the `msg_id` for a request that is about to be sent.
    ///
    /// Some nodes assume that no two requests that they receive have the same `msg_id`. That holds
    /// in Maelstrom if a node has a single client, because the client counts from 1 and is not
    /// replaced after a timeout. To keep such nodes working, each slot of the generator counts from
    /// 1, and keeps counting when it gets a new client id. After further clients have been added,
    /// such as those of the final reads, every request continues after the highest `msg_id` that
    /// its node has been sent.
    pub(super) fn next_msg_id(&mut self, slot: usize) -> u64 {
        let has_added_clients = self.slots.len() > self.concurrency;
        let slot = &mut self.slots[slot];
        let highest = &mut self.highest_msg_ids[slot.node];

        if has_added_clients {
            slot.last_msg_id = slot.last_msg_id.max(*highest);
        }
        slot.last_msg_id += 1;
        *highest = slot.last_msg_id.max(*highest);
        slot.last_msg_id
    }

    /// Sets the node and the `msg_id` that a client program chose for its next request.
    pub(super) fn assign(&mut self, slot: usize, node: usize, msg_id: u64) {
        let slot = &mut self.slots[slot];
        slot.node = node;
        slot.last_msg_id = msg_id;
    }

    /// Binds an idle slot to `node`. A client that moves is a new process, because nodes may keep
    /// state for their clients.
    pub(super) fn move_to(&mut self, slot: usize, node: usize, directory: &mut Directory) {
        if self.slots[slot].node != node {
            self.slots[slot].node = node;
            self.retire(slot, directory);
        }
    }

    /// Removes and returns the slot's operation in flight.
    pub(super) fn take_operation(&mut self, slot: usize) -> Option<PendingOperation> {
        let pending = self.slots[slot].pending.take()?;
        if slot < self.concurrency {
            self.free.push(slot);
        }
        Some(pending)
    }

    /// Gives a slot a new process number.
    pub(super) fn replace_process(&mut self, index: usize) {
        if index < self.concurrency {
            self.slots[index].process += self.concurrency as u64;
        } else {
            // Take an unused number for a slot that was added after the main phase. Adding the
            // concurrency could give it the number of another such slot.
            self.slots[index].process = self.unused_process() + self.slots[index].node as u64;
        }
    }

    /// Gives a slot a new process number and client id.
    pub(super) fn retire(&mut self, index: usize, directory: &mut Directory) {
        self.replace_process(index);

        let client = directory.add_client();
        let slot = &mut self.slots[index];
        self.slot_of[directory.client_index(slot.client)] = None;
        slot.client = client;
        self.register(client, index, directory);
    }

    /// Returns the earliest deadline of an operation in flight.
    pub(super) fn next_timeout(&mut self) -> Option<Time> {
        while let Some(timeout) = self.timeouts.front() {
            let pending = self.slots[timeout.slot].pending.as_ref();
            if pending.is_some_and(|pending| pending.op == timeout.op) {
                return Some(timeout.deadline);
            }
            self.timeouts.pop_front();
        }
        None
    }

    /// Removes the deadline that [`Slots::next_timeout`] has just returned, and returns its slot.
    pub(super) fn pop_timeout(&mut self) -> usize {
        let timeout = self.timeouts.pop_front();
        timeout.expect("a timeout should be due").slot
    }

    fn add(&mut self, node: usize, process: u64, client: Endpoint, directory: &Directory) -> usize {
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
        if self.slot_of.len() <= number {
            self.slot_of.resize(number + 1, None);
        }
        self.slot_of[number] = Some(slot);
    }
}
