//! First arrivals of values at nodes, and the propagation metrics derived from them.

use std::time::Duration;

use swelkie_checkers::{History, Metric, Metrics, Nanos, ValueId};

use super::values::AddedValues;

/// A matrix of first arrivals, by value and endpoint (nodes, then services).
pub(super) struct Arrivals {
    endpoints: usize,
    /// `(time + 1) << 12 | hops`, or 0 if the value never arrived. Untouched pages use no memory.
    cells: Vec<u64>,
    /// For each cell, the total time that the value spent in flight, in microseconds.
    in_flight_micros: Vec<u32>,
    /// For each value, the deliveries from nodes and services to a node that already had it. Empty
    /// if the journal is incomplete.
    redundant: Vec<u32>,
    nodes: usize,
}

const HOP_BITS: u32 = 12;
const MAX_HOPS: u64 = (1 << HOP_BITS) - 1;

/// The maximum size of the matrix: 1 GiB of cells.
pub(super) const MAX_CELLS: usize = 1 << 27;

impl Arrivals {
    pub(super) fn new(nodes: usize, endpoints: usize, values: usize) -> Arrivals {
        Arrivals {
            endpoints,
            cells: vec![0; endpoints * values],
            in_flight_micros: vec![0; endpoints * values],
            redundant: vec![0; values],
            nodes,
        }
    }

    /// Records the delivery of a value to `dest`. `src` is `None` for a client. Returns `true` if
    /// this is the value's first arrival there.
    pub(super) fn record(
        &mut self,
        [sent, delivered]: [Nanos; 2],
        src: Option<u32>,
        dest: u32,
        value: ValueId,
    ) -> bool {
        let row = value as usize * self.endpoints;
        let cell = row + dest as usize;
        if self.cells[cell] != 0 {
            let between_nodes = src.is_some() && (dest as usize) < self.nodes;
            self.redundant[value as usize] += u32::from(between_nodes);
            return false;
        }
        // A sender that never received the value (it invented it) counts as its origin.
        let hops = src.map_or(0, |src| (self.cells[row + src as usize] & MAX_HOPS) + 1);
        self.cells[cell] = (delivered + 1) << HOP_BITS | hops.min(MAX_HOPS);
        let before = src.map_or(0, |src| self.in_flight_micros[row + src as usize]);
        let last = u32::try_from((delivered - sent) / 1_000).unwrap_or(u32::MAX);
        self.in_flight_micros[cell] = before.saturating_add(last);
        true
    }

    /// Discards the redundant-delivery counts, for when the journal omits some deliveries.
    pub(crate) fn discard_redundant_counts(&mut self) {
        self.redundant.clear();
    }

    /// Returns the time at which the value first arrived at the endpoint.
    pub(super) fn first_arrival(&self, value: ValueId, endpoint: usize) -> Option<Nanos> {
        let cell = self.cells[value as usize * self.endpoints + endpoint];
        (cell != 0).then(|| (cell >> HOP_BITS) - 1)
    }

    /// Returns the number of messages between nodes and services on the value's path.
    pub(super) fn hops(&self, value: ValueId, endpoint: usize) -> u64 {
        self.cells[value as usize * self.endpoints + endpoint] & MAX_HOPS
    }

    /// Returns the total time in flight along the value's path, including the client's request.
    pub(crate) fn time_in_flight(&self, value: ValueId, endpoint: usize) -> Duration {
        let micros = self.in_flight_micros[value as usize * self.endpoints + endpoint];
        Duration::from_micros(micros.into())
    }

    /// Sets the `<prefix>.propagation.*` metrics.
    pub(crate) fn set_metrics(
        &self,
        history: &History,
        added: &AddedValues,
        prefix: &str,
        metrics: &mut Metrics,
    ) {
        let checked: Vec<usize> = (0..self.nodes)
            .filter(|&node| history.nodes[node].checked)
            .collect();
        let ninety_percent = (checked.len() * 9).div_ceil(10);
        let (mut to_node, mut to_all, mut to_ninety_percent) = (Vec::new(), Vec::new(), Vec::new());
        let mut hops = Vec::new();
        let (mut redundant, mut delivered) = (0, 0_u64);
        let mut times = Vec::with_capacity(checked.len());
        for value in 0..added.id_bound() as ValueId {
            let Some(add) = added.add_times(value).filter(|add| !add.failed) else {
                continue;
            };
            times.clear();
            for &node in &checked {
                if let Some(time) = self.first_arrival(value, node) {
                    times.push(time.saturating_sub(add.invoked));
                    hops.push(self.hops(value, node));
                }
            }
            if times.is_empty() {
                continue;
            }
            delivered += 1;
            redundant += u64::from(self.redundant.get(value as usize).copied().unwrap_or(0));
            to_node.extend_from_slice(&times);
            if times.len() >= ninety_percent {
                to_ninety_percent.push(*times.select_nth_unstable(ninety_percent - 1).1);
            }
            if times.len() == checked.len() {
                to_all.extend(times.iter().max());
            }
        }
        let prefix = format!("{prefix}.propagation");
        metrics.count(format!("{prefix}.reached-all"), to_all.len());
        metrics.quantiles(&format!("{prefix}.time-to-node"), to_node);
        metrics.quantiles(&format!("{prefix}.time-to-90%"), to_ninety_percent);
        metrics.quantiles(&format!("{prefix}.time-to-all"), to_all);
        if delivered > 0 {
            if !self.redundant.is_empty() {
                let mean = redundant as f64 / delivered as f64;
                metrics.set(
                    format!("{prefix}.redundant-deliveries"),
                    Metric::Number(mean),
                );
            }
            hops.sort_unstable();
            let at_rank = |rank: usize| Metric::Count(hops[rank]);
            metrics.set(
                format!("{prefix}.hops.p50"),
                at_rank(hops.len().div_ceil(2) - 1),
            );
            metrics.set(format!("{prefix}.hops.max"), at_rank(hops.len() - 1));
        }
    }
}
