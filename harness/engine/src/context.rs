//! The [`Context`], which holds the records of a run and the effects that parts of the engine
//! request.
//!
//! A part, such as the clients or the nemesis, writes directly to the records in the context, and
//! to any other part that it borrows mutably. It requests everything else, such as sending a
//! message, as an [`Effect`]. The engine applies the effects in order as soon as the part returns.

use std::ops::RangeInclusive;

use swelkie_network::{Endpoint, Role};
use swelkie_protocol::{Body, Time};

use crate::circumstances::Circumstances;
use crate::io::{Exit, Output};
use crate::journal::Journal;
use crate::messaging::{
    Directory, DropReason, Packet, Payload, Traffic, UndeliveredLog, UndeliveredReason,
};
use crate::violations::{ViolationKind, ViolationLog};

/// A request from one part of the engine to another, or to the driver.
pub(crate) enum Effect {
    /// Pass a command to the driver.
    Output(Output),
    /// Send a message.
    Send {
        src: Endpoint,
        dest: Endpoint,
        payload: Payload,
    },
    /// Deliver the messages that were queued while the node was starting or paused.
    DeliverQueued { node: usize },
    /// Drop the messages that are queued for the node.
    DropQueued { node: usize },
    /// Complete the operations of a node that went down.
    AbandonOperations {
        node: usize,
        /// `true` if an operation whose reply is in flight stays pending.
        awaits_replies: bool,
    },
    /// The node has finished its initialization.
    NodeUp { node: usize },
    /// The node is down for good.
    NodeLost { node: usize },
    /// The node had been counted as down for good because of damaged files, but is being wiped and
    /// will restart.
    NodeBack { node: usize },
    /// Count the node as down for good, because its files are damaged and it has failed its
    /// requests after the faults.
    WriteOff { node: usize },
    /// The node may have become a member, or ceased to be one.
    MembershipChanged { node: usize },
    /// The client program in this slot has exited with status 0.
    ClientDone { slot: usize },
    /// The node started during a pause fault, and was paused at once.
    StartedPaused { node: usize },
    /// Reset the connections that a `reset` fault selects. An *activation* is one occurrence of a
    /// fault, and is given by its index.
    ResetConnections { activation: usize },
    /// A fault ends. This precedes the delivery of the messages that the fault has held back.
    FaultEnds,
    /// The node has stopped because of a disk error. It stays down until the nemesis releases it.
    GaveUp {
        node: usize,
        /// The index of the activation that caused the error.
        fault: usize,
        /// The exit status, or `None` if the node has refused to initialize instead of exiting.
        exit: Option<Exit>,
    },
}

/// The records of a run, and the effects that have yet to be applied.
pub(crate) struct Context {
    pub directory: Directory,
    pub journal: Journal,
    pub traffic: Traffic,
    pub violations: ViolationLog,
    pub undelivered: UndeliveredLog,
    pub circumstances: Circumstances,
    /// The client that sends `init`, `topology` and `final`. Its messages bypass the network.
    pub control: Endpoint,
    /// See [`FinishedRun::was_shortened`](crate::FinishedRun::was_shortened).
    pub was_shortened: bool,
    effects: Vec<Effect>,
}

impl Context {
    pub(crate) fn new(
        directory: Directory,
        journal: Journal,
        circumstances: Circumstances,
    ) -> Context {
        Context {
            control: directory.control(),
            traffic: Traffic::new(directory.layout()),
            directory,
            journal,
            violations: ViolationLog::default(),
            undelivered: UndeliveredLog::default(),
            circumstances,
            was_shortened: false,
            effects: Vec::new(),
        }
    }

    pub(crate) fn emit(&mut self, effect: Effect) {
        self.effects.push(effect);
    }

    pub(crate) fn output(&mut self, output: Output) {
        self.emit(Effect::Output(output));
    }

    pub(crate) fn send(&mut self, src: Endpoint, dest: Endpoint, body: Body) {
        let payload = Payload::new(body);
        self.emit(Effect::Send { src, dest, payload });
    }

    /// Takes the effects that were requested since the last call, in order.
    pub(crate) fn take_effects(&mut self) -> Vec<Effect> {
        std::mem::take(&mut self.effects)
    }

    /// Records a violation in the messages of `node`. `describe` returns the phrase that follows the
    /// name of the node or its adapter, and is called only for the node's first violation of this kind.
    pub(crate) fn record_violation(
        &mut self,
        now: Time,
        node: usize,
        kind: ViolationKind,
        describe: impl FnOnce() -> String,
    ) {
        let writer = self.directory.recorded_name(Endpoint(node as u32));
        self.violations
            .record(kind, node, now, || format!("{writer} {}", describe()));
    }

    /// Records that a client has received a message.
    pub(crate) fn record_client_delivery(&mut self, now: Time, packet: &Packet) {
        self.journal.record_delivery(now, packet.id);
        self.traffic.record_delivery(packet.src, packet.dest, 0);
    }

    /// Records that the message with this `id` was dropped, although no link fault applied to it.
    ///
    /// A failed run must mention every such drop that a process fault does not explain. The caller
    /// must therefore also record a violation, or call [`Context::record_undelivered`].
    pub(crate) fn record_drop(&mut self, now: Time, id: u64, reason: DropReason) {
        self.traffic.record_drop(reason);
        self.journal.record_drop(now, id, reason);
    }

    /// Records that a message was not delivered, for the summary of a failed run.
    pub(crate) fn record_undelivered(
        &mut self,
        now: Time,
        reason: UndeliveredReason,
        packet: &Packet,
    ) {
        self.undelivered
            .record(now..=now, reason, packet, &self.directory);
    }

    /// Records that a message was held back for this `period`, because its recipient had not answered
    /// `init`.
    pub(crate) fn record_held(&mut self, period: RangeInclusive<Time>, packet: &Packet) {
        let reason = UndeliveredReason::AwaitingInit;
        self.undelivered
            .record(period, reason, packet, &self.directory);
    }

    /// Returns `true` if `node` has sent a message to another node, or was sent one.
    pub(crate) fn talks_to_peers(&self, node: usize) -> bool {
        self.traffic.links().any(|(src, dest, _)| {
            let is_between_nodes = self.directory.is_node(src) && self.directory.is_node(dest);
            is_between_nodes && (src.index() == node) != (dest.index() == node)
        })
    }

    /// Iterates over the nodes to which any incarnation of `node` has sent a message.
    pub(crate) fn recipients_of(&self, node: usize) -> impl Iterator<Item = usize> {
        let destinations = self.traffic.destinations(Endpoint(node as u32));
        destinations
            .filter(|&dest| self.directory.is_node(dest))
            .map(Endpoint::index)
    }

    /// Returns `true` if any incarnation of `node` has sent a request to a service.
    pub(crate) fn uses_service(&self, node: usize) -> bool {
        let mut destinations = self.traffic.destinations(Endpoint(node as u32));
        destinations.any(|dest| self.directory.role(dest) == Role::Service)
    }
}
