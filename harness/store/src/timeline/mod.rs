//! All records of a run as one stream of [`Event`]s, in the order in which they happened.
//!
//! ```text
//!   history.jsonl    operations, faults                ─┐
//!   messages.jsonl   sends, deliveries, drops           ├─► Timeline
//!   events.jsonl     starts, exits, logs, assertions   ─┘
//! ```
//!
//! Times never decrease until the run ends. After that, simulated nodes shut down one after
//! another, each starting at the end time, so their last log lines are grouped by node.

mod reader;

use std::sync::Arc;

use swelkie_engine::journal::{FaultEvent, OperationEvent};
use swelkie_engine::{DropReason, Omitted};
use swelkie_faults::FaultEdge;
use swelkie_protocol::Time;

pub(crate) use reader::StoredEvent;
pub use reader::Timeline;
pub use swelkie_engine::journal::{Activity, EventType, ProcessEvent};

/// One event of a run. Text that a node controls is not escaped.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Event {
    /// The time of the event.
    pub time: Time,
    /// The type and payload of the event.
    pub kind: EventKind,
}

/// The type and payload of an [`Event`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum EventKind {
    /// A client invoked or completed an operation.
    Operation(Operation),
    /// A fault started or ended.
    Fault(Fault),
    /// A message was sent.
    Send(Arc<Message>),
    /// A message was duplicated, so one more copy is in flight.
    Duplicate {
        /// The original message.
        message: Arc<Message>,
        /// The name of the fault that duplicated the message, or `None` if the duplicate comes from
        /// the network's permanent settings.
        fault: Option<String>,
    },
    /// A message was handed to its recipient, which may read it later.
    Deliver(Arc<Message>),
    /// A message was dropped.
    Drop {
        /// The message.
        message: Arc<Message>,
        /// The reason for the drop.
        reason: DropReason,
        /// The name of the fault that dropped the message.
        fault: Option<String>,
    },
    /// A node or client program started, exited or logged a line.
    Process(ProcessEvent),
    /// The message journal omits some or all data from this point on.
    Omit(Omitted),
}

impl EventKind {
    /// Returns the message that the event is about, if any.
    #[must_use]
    pub fn message(&self) -> Option<&Message> {
        match self {
            EventKind::Send(message)
            | EventKind::Deliver(message)
            | EventKind::Duplicate { message, .. }
            | EventKind::Drop { message, .. } => Some(message),
            EventKind::Operation(_)
            | EventKind::Fault(_)
            | EventKind::Process(_)
            | EventKind::Omit(_) => None,
        }
    }
}

/// The invocation or completion of an operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Operation {
    /// The operation's index, shared by its invocation and completion.
    pub op: usize,
    /// The process that invoked the operation.
    pub process: u64,
    /// The type of the event.
    pub kind: EventType,
    /// The operation's name, such as `broadcast` or `read`.
    pub f: String,
    /// The result of an `ok` event, and otherwise the argument, as JSON text.
    pub value: String,
    /// The node that the request was sent to.
    pub node: String,
    /// The client that sent the request.
    pub client: String,
    /// The kind and description of the error, if the operation did not succeed.
    pub error: Option<(String, String)>,
    /// `true` for an operation of the recovery phase, which takes the final reads.
    pub recovery: bool,
    /// `true` for an operation that checks whether the cluster works again after the faults.
    pub progress: bool,
}

impl From<OperationEvent<'_>> for Operation {
    fn from(event: OperationEvent) -> Operation {
        Operation {
            op: event.op,
            process: event.process,
            kind: event.kind,
            f: event.f.into_owned(),
            value: event.value.to_owned(),
            node: event.node.into_owned(),
            client: event.client.into_owned(),
            error: event
                .error
                .map(|(kind, text)| (kind.into_owned(), text.into_owned())),
            recovery: event.recovery,
            progress: event.progress,
        }
    }
}

/// The start or end of a fault.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fault {
    /// Whether the fault started or ended.
    pub edge: FaultEdge,
    /// The name of the fault.
    pub name: String,
    /// A short description, such as `kill n0`.
    pub summary: String,
}

impl From<FaultEvent<'_>> for Fault {
    fn from(event: FaultEvent) -> Fault {
        Fault {
            edge: event.edge,
            name: event.name.into_owned(),
            summary: event.summary.into_owned(),
        }
    }
}

/// A message, which all events about it share.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Message {
    /// The message's id in the journal.
    pub id: u64,
    /// The actual sender, regardless of the `src` it claims.
    pub src: String,
    /// The recipient.
    pub dest: String,
    /// The send time, or `None` if the journal omits the send.
    pub sent: Option<Time>,
    /// The `type` of the body, if it is known.
    pub kind: Option<String>,
    /// The `msg_id` of the body, if it is a non-negative integer.
    pub msg_id: Option<u64>,
    /// The `in_reply_to` of the body, if it is a non-negative integer.
    pub in_reply_to: Option<u64>,
    /// The size of the body or of the segment's data in bytes, or 0 if it is unknown.
    pub size: usize,
    /// `true` for a TCP segment or a UDP datagram, whose body only describes its data.
    pub is_segment: bool,
    /// The body as JSON text, or `None` if the journal omits it.
    pub body: Option<String>,
}
