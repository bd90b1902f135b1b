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
use super::endpoints::Endpoints;

/// The first delivery of a value to one incarnation of an endpoint.
pub(super) struct TraceArrival {
    pub sent: Nanos,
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
    /// The index of the latest arrival at the endpoint.
    pub latest: Option<u32>,
    /// The incarnation that this arrival reached.
    incarnation: u32,
    pub in_flight: u32,
    /// The time since which some message has always been in flight, and the index of the arrival
    /// that gave the value to the sender of the first one.
    pub in_flight_since: (Nanos, Option<u32>),
    /// The number of deliveries to an incarnation that already had the value.
    pub redundant_deliveries: u64,
    /// The drops since the last delivery. They are boxed, because most endpoints have none.
    pub dropped: Option<Box<Dropped>>,
}

/// The dropped messages with one value and one recipient.
#[derive(Clone, Default)]
pub(super) struct Dropped {
    /// The messages by the reason for their drop.
    pub drops: Vec<DropGroup>,
    /// The same messages, by sender.
    pub attempts: Vec<Attempts>,
}

/// The number of drop times to keep per group.
const MAX_DROP_TIMES: usize = 3;

/// The trace of one value.
pub(super) struct ValueTrace {
    pub value: ValueId,
    /// The value, as JSON text.
    pub text: String,
    pub arrivals: Vec<TraceArrival>,
    /// Every drop, if details were requested.
    pub losses: Vec<Loss>,
}

/// One traced value within an in-flight message.
pub(super) struct Leg {
    /// The index of the value's trace.
    trace: u32,
    /// The index of the arrival that gave the sender the value.
    parent: Option<u32>,
}

impl Dropped {
    pub(super) fn add_attempt(&mut self, from: &NodeId, sent: Nanos) {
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
    pub(super) fn add_drop(
        &mut self,
        from: &NodeId,
        time: Nanos,
        reason: DropReason,
        fault: Option<&str>,
    ) {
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
    /// The state of each trace at each endpoint, grouped by endpoint. A message may carry thousands
    /// of values to one endpoint, and then touches memory in order.
    inbound: Vec<Inbound>,
}

impl Traces {
    /// Creates an empty trace for each of the `selected` values, which may repeat.
    pub(super) fn new(selected: &[ValueId], values: &ValueTable, endpoints: &Endpoints) -> Traces {
        let mut traces = Vec::new();
        let mut indices = vec![None; values.len()];
        for &value in selected {
            if indices[value as usize].is_none() {
                indices[value as usize] = Some(traces.len() as u32);
                traces.push(ValueTrace {
                    value,
                    text: values.text(value).to_owned(),
                    arrivals: Vec::with_capacity(endpoints.nodes),
                    losses: Vec::new(),
                });
            }
        }
        Traces {
            inbound: vec![Inbound::default(); endpoints.names.len() * traces.len()],
            traces,
            indices,
        }
    }

    /// Records that a message with `values` was sent. Returns a leg for each value that is traced.
    pub(super) fn on_send(
        &mut self,
        time: Nanos,
        values: &[ValueId],
        src: Option<u32>,
        dest: u32,
    ) -> Vec<Leg> {
        let mut legs = Vec::with_capacity(values.len().min(self.traces.len()));
        for &value in values {
            let Some(trace) = self.index(value) else {
                continue;
            };
            let leg = Leg {
                trace: trace as u32,
                parent: src.and_then(|src| self.inbound[self.cell(trace, src as usize)].latest),
            };
            let inbound = self.inbound_mut(&leg, dest);
            if inbound.in_flight == 0 {
                inbound.in_flight_since = (time, leg.parent);
            }
            inbound.in_flight += 1;
            legs.push(leg);
        }
        legs
    }

    /// Records the delivery of a value to an incarnation of an endpoint.
    pub(super) fn on_deliver(
        &mut self,
        leg: &Leg,
        from: &NodeId,
        delivery: &Delivery,
        incarnation: usize,
    ) {
        let cell = self.cell(leg.trace as usize, delivery.dest as usize);
        let inbound = &mut self.inbound[cell];
        inbound.in_flight -= 1;
        let dropped = inbound.dropped.take();
        if inbound.latest.is_some() && inbound.incarnation == incarnation as u32 {
            inbound.redundant_deliveries += 1;
            return;
        }

        let arrivals = &mut self.traces[leg.trace as usize].arrivals;
        inbound.latest = Some(arrivals.len() as u32);
        inbound.incarnation = incarnation as u32;
        arrivals.push(TraceArrival {
            sent: delivery.sent,
            time: delivery.delivered,
            from: from.clone(),
            endpoint: delivery.dest,
            incarnation,
            message: delivery.message,
            parent: leg.parent.map(|parent| parent as usize),
            dropped_before: dropped.map(|dropped| dropped.drops).unwrap_or_default(),
        });
    }

    fn cell(&self, trace: usize, endpoint: usize) -> usize {
        endpoint * self.traces.len() + trace
    }

    pub(super) fn inbound(&self, trace: &ValueTrace, endpoint: usize) -> &Inbound {
        let index = self.index(trace.value).expect("the value is traced");
        &self.inbound[self.cell(index, endpoint)]
    }

    pub(super) fn inbound_mut(&mut self, leg: &Leg, endpoint: u32) -> &mut Inbound {
        let cell = self.cell(leg.trace as usize, endpoint as usize);
        &mut self.inbound[cell]
    }

    fn index(&self, value: ValueId) -> Option<usize> {
        let index = (*self.indices.get(value as usize)?)?;
        Some(index as usize)
    }

    pub(super) fn get(&self, value: ValueId) -> Option<&ValueTrace> {
        Some(&self.traces[self.index(value)?])
    }

    /// Returns the trace that a leg belongs to.
    pub(super) fn of_leg(&mut self, leg: &Leg) -> &mut ValueTrace {
        &mut self.traces[leg.trace as usize]
    }

    /// Returns the traces in the order in which their values were selected.
    pub(super) fn iter(&self) -> impl Iterator<Item = &ValueTrace> {
        self.traces.iter()
    }
}
