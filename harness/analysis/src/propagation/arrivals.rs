//! The first delivery of each value to each node, and the metrics of the paths that lead there.

use std::borrow::Cow;
use std::time::Duration;

use swelkie_checkers::set::{Presence, Whereabouts};
use swelkie_checkers::{Metric, Metrics, Nanos, ValueId};
use swelkie_store::report::RouteDoubt;

use super::deliveries::{Deliveries, Evidence, Mention, Window};
use super::endpoints::Endpoints;
use super::reads::Appearances;
use super::values::AddedValues;

const HOP_BITS: u32 = 12;
const MAX_HOPS: u64 = (1 << HOP_BITS) - 1;

/// The maximum size of the matrix: 1 GiB of cells.
pub(super) const MAX_CELLS: usize = 1 << 27;

/// The shares of the arrivals that may happen during the read that returns them, and before a read
/// that still lacks them. A few of each are normal if a node handles messages in several threads.
const MAX_ON_DEMAND_SHARE: f64 = 0.1;
const MAX_DELAYED_SHARE: f64 = 0.05;

/// The time by which a read may overtake a message in a node with several threads.
pub(crate) const MAX_HANDLING_TIME: Nanos = 10_000_000;

/// The delivery of a message to a node or service.
pub(super) struct Delivery {
    /// The message's id in the journal.
    pub message: u64,
    /// The sending endpoint, or `None` for a client.
    pub src: Option<u32>,
    pub dest: u32,
    pub sent: Nanos,
    pub delivered: Nanos,
    /// The time at which the recipient was last initialized, or 0 if it has never restarted.
    pub started: Nanos,
}

/// Counts of messages between nodes and services, by usefulness.
#[derive(Clone, Copy, Default)]
pub(super) struct MessageCounts {
    /// The number of messages that contained values.
    pub with_values: u64,
    /// The number of those that delivered a value that was new to the recipient.
    pub with_new_values: u64,
}

/// A matrix of first arrivals, by value and endpoint (nodes, then services).
///
/// If a read shows that a node did not keep a value, the delivery that brought it back counts.
pub(super) struct Arrivals {
    nodes: usize,
    endpoints: usize,
    /// `(time + 1) << 12 | hops`, or 0 if the value never arrived. With that encoding the vector
    /// starts out zeroed, so its untouched pages use no memory.
    cells: Vec<u64>,
    /// For each cell, the total time that the value spent in flight, in microseconds.
    in_flight_micros: Vec<u32>,
    /// For each value, the deliveries from nodes and services to a node that already had it. Empty
    /// if the journal is incomplete.
    redundant: Vec<u32>,
    deliveries: Deliveries,
    /// `true` if a field may be a digest. The times then come from [`Arrivals::record_mention`], and
    /// the matrix only describes the paths.
    pub is_in_doubt: bool,
    pub reads: Appearances,
    /// For each endpoint, the times at which its latest read request was sent and delivered.
    latest_reads: Vec<Option<(Nanos, Nanos)>>,
    /// The number of values that were sent to a node while it handled the read that returned them.
    on_demand: u32,
    /// `true` if a read has changed which delivery counts.
    pub is_corrected: bool,
}

impl Arrivals {
    pub(super) fn new(endpoints: &Endpoints, values: usize, reads: Appearances) -> Arrivals {
        let cells = endpoints.names.len() * values;
        Arrivals {
            nodes: endpoints.nodes,
            endpoints: endpoints.names.len(),
            cells: vec![0; cells],
            in_flight_micros: vec![0; cells],
            redundant: vec![0; values],
            deliveries: Deliveries::default(),
            is_in_doubt: false,
            reads,
            latest_reads: vec![None; endpoints.names.len()],
            on_demand: 0,
            is_corrected: false,
        }
    }

    fn cell(&self, value: ValueId, endpoint: usize) -> usize {
        value as usize * self.endpoints + endpoint
    }

    /// Records the delivery of a client's request to read `node`.
    pub(super) fn record_read(&mut self, node: u32, sent: Nanos, delivered: Nanos) {
        self.latest_reads[node as usize] = Some((sent, delivered));
    }

    /// Records that a message has listed a value, and may have delivered it.
    pub(super) fn record_mention(&mut self, mention: &Mention) {
        let read = self.reads.get(mention.value, mention.node as usize);
        self.deliveries
            .record(mention, read.map(|read| read.returned));
    }

    /// Records the delivery of a value. Returns `true` if the value is new to the recipient.
    pub(super) fn record(&mut self, delivery: &Delivery, value: ValueId) -> bool {
        let dest = delivery.dest as usize;
        let cell = self.cell(value, dest);
        let read = self.reads.get(value, dest);
        let earlier = self.first_arrival(value, dest);
        let brings_it_back = earlier.zip(read).is_some_and(|(earlier, read)| {
            // A read that has merely overtaken the earlier delivery does not show a loss.
            let tolerance = if earlier <= delivery.started {
                0
            } else {
                MAX_HANDLING_TIME
            };
            earlier + tolerance < read.lacked
                && (read.lacked..=read.returned).contains(&delivery.delivered)
        });

        // A cell has room for one time, which is not enough after a restart or a loss.
        if !self.is_in_doubt && (delivery.started > 0 || brings_it_back) {
            if let Some(earlier) = earlier {
                self.deliveries.keep(value, delivery.dest, earlier);
            }
            self.record_mention(&Mention {
                value,
                evidence: Evidence::Proven,
                node: delivery.dest,
                time: delivery.delivered,
                started: delivery.started,
            });
        }

        if earlier.is_some() {
            if !brings_it_back {
                let is_between_nodes = delivery.src.is_some() && dest < self.nodes;
                self.redundant[value as usize] += u32::from(is_between_nodes);
                return false;
            }
            self.is_corrected = true;
        }

        // Compare with the delivery of the read request, which a pause or a latency can hold up.
        if let (Some(read), Some((asked, began))) = (read, self.latest_reads[dest]) {
            self.on_demand += u32::from(read.asked <= asked && began <= delivery.sent);
        }

        // A sender that never received the value (it invented it) counts as its origin.
        let sender_cell = delivery.src.map(|src| self.cell(value, src as usize));
        let hops = sender_cell.map_or(0, |sender| (self.cells[sender] & MAX_HOPS) + 1);
        self.cells[cell] = ((delivery.delivered + 1) << HOP_BITS) | hops.min(MAX_HOPS);

        let earlier_hops = sender_cell.map_or(0, |sender| self.in_flight_micros[sender]);
        // The matrix stores microseconds.
        let last_hop = (delivery.delivered - delivery.sent) / 1_000;
        let last_hop = u32::try_from(last_hop).unwrap_or(u32::MAX);
        self.in_flight_micros[cell] = earlier_hops.saturating_add(last_hop);
        true
    }

    /// Compares all arrivals with the reads, and returns the reason not to trust them, if any.
    pub(super) fn audit(&self, added: &AddedValues) -> Option<RouteDoubt> {
        let mut total = 0.0;
        let mut delayed = 0.0;
        let mut needs_suspects = false;
        for value in 0..added.id_bound() as ValueId {
            for node in 0..self.nodes {
                let (Some(add), Some(read)) = (added.add_times(value), self.reads.get(value, node))
                else {
                    continue;
                };
                match self.first_arrival(value, node) {
                    // The node has invented the value, which says nothing about its messages.
                    _ if read.returned < add.invoked => continue,
                    Some(time) if time < read.lacked => delayed += 1.0,
                    Some(time) if time <= read.returned => {}
                    _ if self
                        .windows(value, node)
                        .iter()
                        .any(|each| each.first <= read.returned) =>
                    {
                        needs_suspects = true;
                    }
                    _ => return Some(RouteDoubt::Unreadable),
                }
                total += 1.0;
            }
        }

        if f64::from(self.on_demand) > MAX_ON_DEMAND_SHARE * total {
            Some(RouteDoubt::OnDemand)
        } else if delayed > MAX_DELAYED_SHARE * total {
            Some(RouteDoubt::Delayed)
        } else {
            needs_suspects.then_some(RouteDoubt::TooFewReads)
        }
    }

    /// Discards the redundant-delivery counts, for when the journal omits some deliveries.
    pub(super) fn discard_redundant_counts(&mut self) {
        self.redundant.clear();
    }

    /// Returns the time at which the value first arrived at the endpoint.
    pub(super) fn first_arrival(&self, value: ValueId, endpoint: usize) -> Option<Nanos> {
        (self.cells[self.cell(value, endpoint)] >> HOP_BITS).checked_sub(1)
    }

    /// See [`Propagation::windows`](super::Propagation::windows).
    pub(super) fn windows(&self, value: ValueId, node: usize) -> Cow<'_, [Window]> {
        match self.deliveries.get(value, node) {
            Some(windows) => windows.into(),
            None => Vec::from_iter(self.first_arrival(value, node).map(Window::exact)).into(),
        }
    }

    /// Returns `true` if the matrix has no values.
    pub(super) fn is_empty(&self) -> bool {
        self.cells.is_empty()
    }

    /// Returns `false` if the journal omits the deliveries of values that had arrived before.
    pub(super) fn has_redundant_deliveries(&self) -> bool {
        !self.redundant.is_empty()
    }

    /// Returns the latest of all first arrivals.
    pub(super) fn last_arrival(&self) -> Option<Nanos> {
        (self.cells.iter().max()? >> HOP_BITS).checked_sub(1)
    }

    /// Returns the number of messages between nodes and services on the value's path.
    pub(super) fn hops(&self, value: ValueId, endpoint: usize) -> u64 {
        self.cells[self.cell(value, endpoint)] & MAX_HOPS
    }

    /// Returns the total time in flight along the value's path, including the client's request.
    pub(super) fn time_in_flight(&self, value: ValueId, endpoint: usize) -> Duration {
        Duration::from_micros(self.in_flight_micros[self.cell(value, endpoint)].into())
    }

    /// See [`Propagation::set_metrics`](super::Propagation::set_metrics).
    pub(super) fn set_metrics(
        &self,
        whereabouts: &Whereabouts,
        added: &AddedValues,
        workload: &str,
        metrics: &mut Metrics,
    ) {
        let mut hops = Vec::new();
        // The number of values that reached any node, and their redundant deliveries.
        let mut delivered: u64 = 0;
        let mut redundant: u64 = 0;
        for value in 0..added.id_bound() as ValueId {
            let count_before = hops.len();
            for node in whereabouts.recipients(value) {
                if whereabouts.get(value, node) == Presence::Present
                    && self.first_arrival(value, node).is_some()
                {
                    hops.push(self.hops(value, node));
                }
            }
            if hops.len() > count_before {
                delivered += 1;
                redundant += u64::from(self.redundant.get(value as usize).copied().unwrap_or(0));
            }
        }
        if delivered == 0 {
            return;
        }

        let prefix = format!("{workload}.propagation");
        if self.has_redundant_deliveries() {
            let mean = Metric::Number(redundant as f64 / delivered as f64);
            metrics.set(format!("{prefix}.redundant-deliveries"), mean);
        }

        // At least one value was delivered, so `hops` is not empty.
        hops.sort_unstable();
        let median = hops[hops.len().div_ceil(2) - 1];
        let max = hops[hops.len() - 1];
        metrics.set(format!("{prefix}.hops.p50"), Metric::Count(median));
        metrics.set(format!("{prefix}.hops.max"), Metric::Count(max));
    }
}
