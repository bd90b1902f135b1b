//! Encodes the propagation paths of values as columns.
//!
//! Arrivals and drops are grouped by value, and a count column has the size of each group. A
//! message is referred to by its row in the report plus one, or by 0 if it is not in the report.

use std::io;

use serde::Serialize;
use swelkie_analysis::propagation::{AddedValues, Manifest, Propagation, Selection, added_history};
use swelkie_checkers::{History, ValueId};
use swelkie_engine::services;
use swelkie_store::archive::{Archive, Completion, Operations, Role};

use super::columns::Columns;
use super::data::{Endpoints, RowIndex};
use super::operations::truncate;

/// Maximum number of (value, node or service) pairs to track. Each takes about 100 bytes.
const MAX_CELLS: usize = 1 << 21;
/// Maximum total number of values in all final reads.
const MAX_FINAL_READ_VALUES: usize = 8_000_000;
/// Size budget for the JSON text of all values.
const TEXT_BUDGET_BYTES: usize = 8 << 20;
const MAX_TEXT_BYTES: usize = 4096;

/// The values of a run and their propagation paths.
pub(crate) struct ValuePaths {
    history: History,
    added: AddedValues,
    /// Number of values whose paths were tracked.
    tracked: usize,
    propagation: io::Result<Propagation>,
}

/// The part of the container header that describes the propagation columns.
#[derive(Serialize)]
pub(crate) struct PropagationHeader {
    exact: bool,
    carriers: Vec<String>,
    /// `true` if the drop columns list every drop.
    drops_complete: bool,
    /// `true` if the manifest columns list the values in each message.
    has_manifest: bool,
    /// `true` if the final read columns have at least one read.
    has_final_reads: bool,
}

impl ValuePaths {
    /// Tracks as many values as the memory limit allows, starting with those in anomalies. A
    /// journal larger than `limit` bytes is not analyzed.
    pub(super) fn read(archive: &Archive, operations: &Operations, limit: u64) -> ValuePaths {
        let history = added_history(archive, operations);
        let added = AddedValues::from_history(&history);
        let endpoint_count = history.nodes.len() + services::all().len();
        let max_values = MAX_CELLS / endpoint_count.max(1);
        let count = history.values.len();
        let all: Vec<&str> = (0..count as ValueId)
            .map(|value| history.values.text(value))
            .collect();
        let in_anomalies = archive.report.anomalies.iter();
        let in_anomalies = in_anomalies.filter_map(|anomaly| anomaly.value.as_deref());
        let mut texts: Vec<&str> = if count > max_values {
            in_anomalies.collect()
        } else {
            Vec::new()
        };
        texts.extend(all.iter().take(max_values));
        let propagation =
            Propagation::from_archive(archive, operations, Selection::Detailed(&texts), limit);
        ValuePaths {
            tracked: count.min(max_values),
            propagation,
            added,
            history,
        }
    }

    /// Returns the id of the value with this JSON text.
    pub(super) fn find(&self, text: &str) -> Option<ValueId> {
        self.added.find(text)
    }

    /// Adds the columns, and appends a sentence to `omissions` for anything that they lack.
    pub(super) fn add(
        &self,
        columns: &mut Columns,
        operations: &Operations,
        rows: &RowIndex,
        endpoints: &mut Endpoints,
        omissions: &mut Vec<String>,
    ) -> PropagationHeader {
        self.add_values(columns);
        let mut header = PropagationHeader {
            exact: false,
            carriers: Vec::new(),
            drops_complete: true,
            has_manifest: false,
            has_final_reads: self.add_final_reads(columns, operations, omissions),
        };
        // A missing journal has already been reported as an omission.
        let propagation = self.propagation.as_ref().ok();
        let propagation = propagation.filter(|propagation| {
            if propagation.is_skipped() {
                omissions.extend_from_slice(propagation.warnings());
            }
            !propagation.is_skipped()
        });
        self.add_paths(columns, propagation, rows, endpoints);
        let Some(propagation) = propagation else {
            return header;
        };
        let basis = propagation.source();
        (header.exact, header.carriers) = (basis.exact, basis.carriers);
        header.drops_complete = propagation.has_all_losses();
        let count = self.history.values.len();
        if self.tracked < count {
            omissions.push(format!(
                "Paths are included for only {} of {count} values, including those in anomalies. \
                 Tracking all values would take too much memory.",
                self.tracked
            ));
        }
        if !header.drops_complete {
            omissions
                .push("The paths of values list only the earliest dropped messages.".to_owned());
        }
        let manifest = propagation.manifest();
        if let Some(manifest) = manifest.filter(|manifest| manifest.is_complete()) {
            header.has_manifest = true;
            add_manifest(columns, manifest, rows);
        } else {
            omissions.push(
                "The list of values in each message is omitted because of its size. See the bodies."
                    .to_owned(),
            );
        }
        header
    }

    fn add_values(&self, columns: &mut Columns) {
        let values = 0..self.history.values.len() as ValueId;
        let text = |value: ValueId| self.history.values.text(value);
        let max_bytes =
            (TEXT_BUDGET_BYTES / values.len().max(1)).clamp(MIN_TEXT_BYTES, MAX_TEXT_BYTES);
        let texts = values.clone().map(|value| match text(value) {
            long if long.len() > max_bytes => truncate(long, max_bytes),
            short => short.to_owned(),
        });
        columns.add_strings(("value.text", "value.text.length"), texts);
        let requests = || values.clone().map(|value| self.added.add_times(value));
        let invoked = requests().map(|request| request.map_or(0, |request| request.invoked));
        columns.add_deltas("value.invoked", invoked);
        let acked = requests().map(|request| {
            let request = request?;
            Some(request.acked?.saturating_sub(request.invoked) + 1)
        });
        columns.add_plain("value.acked", acked.map(Option::unwrap_or_default));
        let failed =
            requests().map(|request| u64::from(request.is_some_and(|request| request.failed)));
        columns.add_plain("value.failed", failed);
    }

    fn add_paths(
        &self,
        columns: &mut Columns,
        propagation: Option<&Propagation>,
        rows: &RowIndex,
        endpoints: &mut Endpoints,
    ) {
        let nodes = self.history.nodes.len();
        let mut endpoint_ids = Vec::new();
        for (index, name) in propagation
            .iter()
            .flat_map(|propagation| propagation.endpoints())
            .enumerate()
        {
            let role = if index < nodes {
                Role::Node
            } else {
                Role::Service
            };
            // A service that received no messages is not an endpoint in the report.
            let known = index < nodes || endpoints.index_of(name.as_str()).is_some();
            endpoint_ids.push(if known {
                u64::from(endpoints.intern(name.as_str(), role))
            } else {
                0
            });
        }
        let mut arrivals: [Vec<u64>; 5] = Default::default();
        let mut drops: [Vec<u64>; 3] = Default::default();
        for value in 0..self.history.values.len() as ValueId {
            let path = propagation.and_then(|propagation| propagation.path(value));
            let (arrived, lost) =
                path.map_or_else(Default::default, |path| (path.arrivals, path.losses));
            arrivals[0].push(arrived.len() as u64);
            drops[0].push(lost.len() as u64);
            for arrival in arrived {
                arrivals[1].push(endpoint_ids[arrival.endpoint]);
                arrivals[2].push(rows.delivered_row(arrival.message, arrival.at_ns));
                arrivals[3].push(arrival.at_ns);
                arrivals[4].push(arrival.parent.map_or(0, |parent| parent as u64 + 1));
            }
            for loss in lost {
                drops[1].push(endpoint_ids[loss.endpoint as usize]);
                drops[2].push(rows.dropped_row(loss.message));
            }
        }
        let [count, endpoint, row, time, parent] = arrivals;
        columns.add_plain("arrival.count", count);
        columns.add_plain("arrival.endpoint", endpoint);
        columns.add_deltas("arrival.row", row);
        columns.add_deltas("arrival.time", time);
        columns.add_plain("arrival.parent", parent);
        let [count, endpoint, row] = drops;
        columns.add_plain("drop.count", count);
        columns.add_plain("drop.endpoint", endpoint);
        columns.add_deltas("drop.row", row);
    }

    /// Adds the values in the last final read of each node. Returns `true` if any read was added.
    fn add_final_reads(
        &self,
        columns: &mut Columns,
        operations: &Operations,
        omissions: &mut Vec<String>,
    ) -> bool {
        let nodes = &self.history.nodes;
        let mut final_reads: Vec<Option<Vec<ValueId>>> = vec![None; nodes.len()];
        let reads = operations.all.iter().rev().filter(|operation| {
            operation.recovery && operation.f == "read" && operation.completion == Completion::Ok
        });
        for read in reads {
            let Some(node) = nodes.iter().position(|node| node.name == read.node) else {
                continue;
            };
            let mut found = Vec::new();
            let list = operations.output(read);
            if final_reads[node].is_none()
                && list.starts_with('[')
                && self.added.find_all(list, &mut found)
            {
                found.sort_unstable();
                found.dedup();
                final_reads[node] = Some(found);
            }
        }
        let total: usize = final_reads.iter().flatten().map(Vec::len).sum();
        if total > MAX_FINAL_READ_VALUES {
            omissions.push(format!(
                "The matrix of nodes and values omits the final reads, because they returned {total} \
                 values in total."
            ));
            return false;
        }
        let counts = final_reads
            .iter()
            .map(|read| read.as_ref().map_or(0, |read| read.len() as u64 + 1));
        columns.add_plain("final_read.count", counts);
        let values = final_reads.iter().flatten().flatten();
        columns.add_deltas("final_read.value", values.map(|&value| u64::from(value)));
        final_reads.iter().any(Option::is_some)
    }
}

/// Each value keeps at least this much of its text, however many values there are.
const MIN_TEXT_BYTES: usize = 64;

fn add_manifest(columns: &mut Columns, manifest: &Manifest, rows: &RowIndex) {
    let mut by_row: Vec<&[ValueId]> = vec![&[]; rows.len()];
    for (message, values) in manifest.iter() {
        for row in rows.rows_for(message) {
            by_row[row] = values;
        }
    }
    columns.add_plain(
        "manifest.count",
        by_row.iter().map(|values| values.len() as u64),
    );
    let values = by_row.iter().copied().flatten();
    columns.add_deltas("manifest.value", values.map(|&value| u64::from(value)));
}
