//! The events that concern one value, accumulated while the journal is read.
//!
//! A node can lose its state, so each incarnation that a value reaches has its own arrival. A
//! forwarded value descends from the arrival at the sending incarnation. If that incarnation has
//! none, it must have restored the value, and the latest earlier arrival is used.
//!
//! ```text
//!   n1  incarnation 1  ◄─ n0 ────► n2     arrivals: c3→n0, n0→n1 (1), n1→n2, n2→n1 (2), n1→n3
//!       killed, state lost
//!       incarnation 2  ◄─ n2 ────► n3     path to n3: c3 → n0 → n1 → n2 → n1 → n3
//! ```

use serde::Serialize;
use swelkie_checkers::{Nanos, ValueId, ValueTable};
use swelkie_engine::DropReason;
use swelkie_protocol::NodeId;

use super::arrivals::Delivery;

/// The first delivery of a value to one incarnation of an endpoint.
pub(super) struct TraceArrival {
    pub time: Nanos,
    pub from: NodeId,
    pub endpoint: u32,
    /// The incarnation, starting at 1, or 0 if the journal has no `init` for the endpoint.
    pub incarnation: usize,
    pub message: u64,
    /// The index of the arrival that gave the sender the value.
    pub parent: Option<usize>,
    /// The drops on the way to this endpoint that preceded the arrival.
    pub dropped_before: Vec<DropGroup>,
}

/// A dropped message that contained a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Loss {
    /// The message's id in the journal.
    pub message: u64,
    /// The recipient, as an index into [`Path::endpoints`](super::Path::endpoints).
    pub endpoint: u32,
}

/// A group of messages with one value and one recipient that were dropped for the same reason.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct DropGroup {
    /// The reason for the drops.
    pub reason: DropReason,
    /// The name of the fault that dropped the messages.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fault: Option<String>,
    /// The number of messages.
    pub count: u64,
    /// The times of the first three drops.
    pub times_ns: Vec<Nanos>,
    /// The time of the last drop.
    pub last_ns: Nanos,
    /// The sender of the first message.
    pub from: NodeId,
}

/// The dropped messages with one value that one sender sent to one recipient.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Attempts {
    /// The sender.
    pub from: NodeId,
    /// The number of messages, without the duplicates that the network made.
    pub count: u64,
    /// The time at which the first message was sent.
    pub first_ns: Nanos,
    /// The time at which the last message was sent.
    pub last_ns: Nanos,
    /// The time between the last two messages, or 0 if there is only one.
    pub interval_ns: Nanos,
}

impl Attempts {
    /// Adds a message. Messages are not always dropped in the order in which they were sent.
    fn add(&mut self, sent: Nanos) {
        let gap = sent.abs_diff(self.last_ns);
        // The interval changes if this message is now the last or the second to last.
        if sent > self.last_ns || self.count == 1 || gap < self.interval_ns {
            self.interval_ns = gap;
        }
        self.count += 1;
        self.first_ns = self.first_ns.min(sent);
        self.last_ns = self.last_ns.max(sent);
    }
}

/// The state of the messages that contain the value and were sent to one endpoint.
#[derive(Clone, Default)]
pub(super) struct Inbound {
    pub in_flight: u64,
    /// The drops since the last delivery.
    pub drops: Vec<DropGroup>,
    /// The same messages, by sender.
    pub attempts: Vec<Attempts>,
    /// The number of deliveries to an incarnation that already had the value.
    pub redundant_deliveries: u64,
}

/// The number of drop times to keep per group.
const MAX_DROP_TIMES: usize = 3;

/// The trace of one value.
pub(super) struct ValueTrace {
    pub value: ValueId,
    /// The value, as JSON text.
    pub text: String,
    pub arrivals: Vec<TraceArrival>,
    /// For each endpoint, the index of its latest arrival.
    pub latest: Vec<Option<usize>>,
    /// For each endpoint, the messages that were sent to it.
    pub inbound: Vec<Inbound>,
    /// Every drop, if details were requested.
    pub losses: Vec<Loss>,
}

/// One traced value within an in-flight message.
pub(super) struct Leg {
    pub value: ValueId,
    pub from: NodeId,
    /// The index of the arrival that gave the sender the value.
    pub parent: Option<usize>,
    /// The send time, until the first copy of the message is dropped.
    pub sent: Option<Nanos>,
}

impl ValueTrace {
    fn new(value: ValueId, text: &str, endpoints: usize) -> ValueTrace {
        ValueTrace {
            value,
            text: text.to_owned(),
            arrivals: Vec::new(),
            latest: vec![None; endpoints],
            inbound: vec![Inbound::default(); endpoints],
            losses: Vec::new(),
        }
    }

    /// Records that a message with the value was sent to `dest`.
    pub(super) fn on_send(&mut self, dest: u32) {
        self.inbound[dest as usize].in_flight += 1;
    }

    /// Records the delivery of the value to an incarnation of an endpoint.
    pub(super) fn on_deliver(&mut self, delivery: &Delivery, incarnation: usize, leg: &Leg) {
        // Attempts and drops are kept only since the latest delivery.
        let inbound = &mut self.inbound[delivery.dest as usize];
        inbound.in_flight -= 1;
        inbound.attempts.clear();
        let dropped_before = std::mem::take(&mut inbound.drops);

        let latest = &mut self.latest[delivery.dest as usize];
        if latest.is_some_and(|arrival| self.arrivals[arrival].incarnation == incarnation) {
            inbound.redundant_deliveries += 1;
            return;
        }

        *latest = Some(self.arrivals.len());
        self.arrivals.push(TraceArrival {
            time: delivery.delivered,
            from: leg.from.clone(),
            endpoint: delivery.dest,
            incarnation,
            message: delivery.message,
            parent: leg.parent,
            dropped_before,
        });
    }

    /// Records that a message with the value was dropped.
    pub(super) fn on_drop(
        &mut self,
        time: Nanos,
        endpoint: u32,
        reason: DropReason,
        fault: Option<&str>,
        leg: &mut Leg,
    ) {
        let inbound = &mut self.inbound[endpoint as usize];
        inbound.in_flight -= 1;
        // The duplicates of a message count as one attempt.
        if let Some(sent) = leg.sent.take() {
            inbound.add_attempt(&leg.from, sent);
        }
        inbound.add_drop(&leg.from, time, reason, fault);
    }
}

impl Inbound {
    fn add_attempt(&mut self, from: &NodeId, sent: Nanos) {
        let earlier = self
            .attempts
            .iter_mut()
            .find(|attempts| attempts.from == *from);
        match earlier {
            Some(attempts) => attempts.add(sent),
            None => self.attempts.push(Attempts {
                from: from.clone(),
                count: 1,
                first_ns: sent,
                last_ns: sent,
                interval_ns: 0,
            }),
        }
    }

    /// Adds a dropped message to the group with the same reason and fault, or starts that group.
    fn add_drop(&mut self, from: &NodeId, time: Nanos, reason: DropReason, fault: Option<&str>) {
        let group = self
            .drops
            .iter_mut()
            .find(|drops| drops.reason == reason && drops.fault.as_deref() == fault);
        let Some(drops) = group else {
            self.drops.push(DropGroup {
                reason,
                fault: fault.map(str::to_owned),
                count: 1,
                times_ns: vec![time],
                last_ns: time,
                from: from.clone(),
            });
            return;
        };

        drops.count += 1;
        drops.last_ns = time;
        if drops.times_ns.len() < MAX_DROP_TIMES {
            drops.times_ns.push(time);
        }
    }
}

/// The traces of the selected values.
#[derive(Default)]
pub(super) struct Traces {
    traces: Vec<ValueTrace>,
    /// For each value, its index in `traces`.
    indices: Vec<Option<u32>>,
}

impl Traces {
    /// Creates an empty trace for each of the `selected` values, which may repeat.
    pub(super) fn new(selected: &[ValueId], values: &ValueTable, endpoints: usize) -> Traces {
        let mut traces = Vec::new();
        let mut indices = vec![None; values.len()];
        for &value in selected {
            if indices[value as usize].is_none() {
                indices[value as usize] = Some(traces.len() as u32);
                traces.push(ValueTrace::new(value, values.text(value), endpoints));
            }
        }
        Traces { traces, indices }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.traces.is_empty()
    }

    fn index(&self, value: ValueId) -> Option<usize> {
        let index = (*self.indices.get(value as usize)?)?;
        Some(index as usize)
    }

    pub(super) fn get(&self, value: ValueId) -> Option<&ValueTrace> {
        Some(&self.traces[self.index(value)?])
    }

    pub(super) fn get_mut(&mut self, value: ValueId) -> Option<&mut ValueTrace> {
        let index = self.index(value)?;
        Some(&mut self.traces[index])
    }

    /// Returns the trace that a leg belongs to.
    pub(super) fn of_leg(&mut self, leg: &Leg) -> &mut ValueTrace {
        self.get_mut(leg.value)
            .expect("only traced values should have legs")
    }

    /// Returns the traces in the order in which their values were selected.
    pub(super) fn iter(&self) -> impl Iterator<Item = &ValueTrace> {
        self.traces.iter()
    }
}
