//! Encodes the propagation paths of values as columns.
//!
//! Arrivals and drops are grouped by value, and a count column has the size of each group. A
//! message is referred to by its row in the report plus one, or by 0 if it is not in the report.

use std::io;
use std::ops::Range;

use serde::Serialize;
use swelkie_analysis::propagation::{
    AddedValues, Manifest, Path, Propagation, Selection, StoredValues,
};
use swelkie_checkers::set::Whereabouts;
use swelkie_checkers::{History, TimeRange, ValueId};
use swelkie_engine::services;
use swelkie_protocol::text::grouped;
use swelkie_store::archive::{Archive, Operations};
use swelkie_store::report::Report;

use super::columns::{Columns, encode_optional};
use super::index::{Endpoints, RowIndex};
use super::operations::truncate;

/// Maximum number of (value, node or service) pairs to track. Each takes about 100 bytes.
const MAX_CELLS: usize = 1 << 21;
/// Size budget for the JSON text of all values.
const TEXT_BUDGET_BYTES: usize = 8 << 20;
/// The minimum and maximum share of `TEXT_BUDGET_BYTES` that one value gets.
const MIN_TEXT_BYTES: usize = 64;
const MAX_TEXT_BYTES: usize = 4096;

/// The values of a run and their propagation paths.
pub(crate) struct ValuePaths {
    history: History,
    added: AddedValues,
    whereabouts: Whereabouts,
    /// Number of values whose paths were tracked.
    tracked: usize,
    propagation: io::Result<Propagation>,
}

/// The part of the container header that describes the propagation columns.
#[derive(Serialize)]
pub(crate) struct PropagationHeader {
    exact: bool,
    /// `true` if the inference of the values in messages may be wrong.
    ambiguous: bool,
    carriers: Vec<String>,
    /// `true` if the drop columns list every drop.
    drops_complete: bool,
    /// `true` if the report has the *manifest*: the columns that list the values in each message.
    has_manifest: bool,
    /// The nodes that a value has to reach, such as `all nodes`.
    recipients: &'static str,
    /// The figures of the run's summary, or `None` if it has no times from messages.
    timing: Option<String>,
    /// `true` if the nodes had the values as soon as the messages delivered them.
    has_exact_times: bool,
    /// The reason why the reads rule out routes and times, if they do.
    doubt: Option<String>,
}

/// Formats the run's metrics, as in `52 reached all nodes (median 90.0 ms, slowest 250 ms)`.
fn describe_timing(report: &Report) -> Option<String> {
    let prefix = format!("{}.propagation", report.spec.workload());
    let metrics = &report.metrics;
    Some(format!(
        "{} reached {} (median {}, slowest {})",
        grouped(metrics.count_of(&format!("{prefix}.reached-all"))),
        report.describe_recipients(),
        metrics.get(&format!("{prefix}.time-to-all.p50"))?,
        metrics.get(&format!("{prefix}.time-to-all.max"))?,
    ))
}

/// Returns the JSON text of the first `count` values. If that leaves some values out, the values
/// that anomalies mention are put in front, so that they are always included.
fn select_values(archive: &Archive, history: &History, count: usize) -> Vec<String> {
    let mut selected: Vec<&str> = Vec::new();
    if count < history.values.len() {
        let anomalies = &archive.report.anomalies;
        selected.extend(
            anomalies
                .iter()
                .filter_map(|anomaly| anomaly.value.as_deref()),
        );
    }
    selected.extend((0..count as ValueId).map(|value| history.values.text(value)));
    selected.into_iter().map(str::to_owned).collect()
}

impl ValuePaths {
    /// Tracks as many values as the memory limit allows, starting with those in anomalies. A
    /// journal larger than `max_journal_bytes` is not analyzed.
    pub(super) fn read(
        archive: &Archive,
        operations: &Operations,
        max_journal_bytes: u64,
    ) -> ValuePaths {
        let mut stored = StoredValues::new(archive, operations);
        let history = &stored.history;
        let added = AddedValues::from_history(history);
        let endpoint_count = history.nodes.len() + services::all().len();
        let max_values = MAX_CELLS / endpoint_count.max(1);
        let tracked = history.values.len().min(max_values);

        let texts = select_values(archive, history, tracked);
        let selected: Vec<&str> = texts.iter().map(String::as_str).collect();
        let propagation = stored.trace(Selection::Detailed(&selected), max_journal_bytes);
        ValuePaths {
            tracked,
            propagation,
            added,
            history: stored.history,
            whereabouts: stored.whereabouts,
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
        report: &Report,
        rows: &RowIndex,
        endpoints: &Endpoints,
        omissions: &mut Vec<String>,
    ) -> PropagationHeader {
        self.add_values(columns);

        let propagation = match report.route_doubt {
            // A doubt is no omission. The page states it next to the values.
            Some(_) => None,
            None => self.propagation_if_analyzed(omissions),
        };
        self.add_paths(columns, propagation, rows, endpoints);
        self.add_states(columns, propagation);
        let without_paths = PropagationHeader {
            exact: false,
            ambiguous: false,
            carriers: Vec::new(),
            drops_complete: true,
            has_manifest: false,
            recipients: report.describe_recipients(),
            timing: None,
            has_exact_times: false,
            doubt: report.route_doubt.map(|doubt| doubt.to_string()),
        };
        let Some(propagation) = propagation else {
            return without_paths;
        };

        // An incomplete manifest is left out, because its missing messages would appear to be
        // empty.
        let manifest = propagation
            .manifest()
            .filter(|manifest| manifest.is_complete());
        if let Some(manifest) = manifest {
            add_manifest(columns, manifest, rows);
        }

        let source = propagation.source();
        let header = PropagationHeader {
            exact: source.exact,
            ambiguous: propagation.is_ambiguous(),
            carriers: source.carriers,
            drops_complete: propagation.has_all_losses(),
            has_manifest: manifest.is_some(),
            timing: describe_timing(report),
            has_exact_times: report.time_to_all("mean").is_some_and(TimeRange::is_exact),
            ..without_paths
        };
        self.note_omissions(&header, omissions);
        header
    }

    /// Returns the paths if the journal was analyzed, and notes in `omissions` why it was skipped.
    fn propagation_if_analyzed(&self, omissions: &mut Vec<String>) -> Option<&Propagation> {
        match &self.propagation {
            Ok(propagation) if propagation.is_skipped() => {
                omissions.extend_from_slice(propagation.warnings());
                None
            }
            Ok(propagation) => Some(propagation),
            // A missing journal has already been reported as an omission.
            Err(_) => None,
        }
    }

    fn note_omissions(&self, header: &PropagationHeader, omissions: &mut Vec<String>) {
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
        if !header.has_manifest {
            omissions.push(
                "The list of values in each message is omitted because of its size. See the bodies."
                    .to_owned(),
            );
        }
    }

    fn value_ids(&self) -> Range<ValueId> {
        0..self.history.values.len() as ValueId
    }

    /// Adds the text of each value, and the times and outcome of the request that added it.
    fn add_values(&self, columns: &mut Columns) {
        let values = &self.history.values;
        // Each value gets an equal share of the budget.
        let max_bytes =
            (TEXT_BUDGET_BYTES / values.len().max(1)).clamp(MIN_TEXT_BYTES, MAX_TEXT_BYTES);
        let texts = self.value_ids().map(|value| match values.text(value) {
            long if long.len() > max_bytes => truncate(long, max_bytes),
            short => short.to_owned(),
        });
        columns.add_strings("value.text", texts);

        let requests = self.value_ids().map(|value| self.added.add_times(value));
        let invoked = requests
            .clone()
            .map(|request| request.map_or(0, |request| request.invoked));
        columns.add_deltas("value.invoked", invoked);

        // Despite its name, `value.acked` holds the time since the invocation.
        let latencies = requests.clone().map(|request| {
            let request = request?;
            Some(request.acked?.saturating_sub(request.invoked))
        });
        columns.add_optional("value.acked", latencies);

        let failed = requests.map(|request| request.is_some_and(|request| request.failed));
        columns.add_plain("value.failed", failed.map(u64::from));
    }

    /// Adds the arrivals and drops of each value. Without `propagation`, every value has none.
    fn add_paths(
        &self,
        columns: &mut Columns,
        propagation: Option<&Propagation>,
        rows: &RowIndex,
        endpoints: &Endpoints,
    ) {
        // A service that received no messages is not an endpoint in the report. Give it the
        // arbitrary index 0, which is never used, because no path visits such a service.
        let endpoint_ids: Vec<u64> = propagation
            .iter()
            .flat_map(|propagation| propagation.endpoints())
            .map(|name| endpoints.index_of(name.as_str()).map_or(0, u64::from))
            .collect();

        let mut paths = PathColumns::default();
        for value in self.value_ids() {
            match propagation.and_then(|propagation| propagation.path(value)) {
                Some(path) => paths.push(path, rows, &endpoint_ids),
                None => paths.push_empty(),
            }
        }
        paths.add_to(columns);
    }

    /// Adds the state of each value on each node, and the time until it was delivered to them all.
    fn add_states(&self, columns: &mut Columns, propagation: Option<&Propagation>) {
        let whereabouts = &self.whereabouts;
        let states = (0..self.history.nodes.len()).flat_map(|node| {
            self.value_ids()
                .map(move |value| whereabouts.get(value, node) as u64)
        });
        columns.add_plain("value.presence", states);

        let times = self
            .value_ids()
            .map(|value| propagation?.time_to_deliver(value, whereabouts));
        columns.add_optional("value.timeToAll", times);
    }
}

/// The arrivals and drops of all values, grouped by value.
#[derive(Default)]
struct PathColumns {
    arrival_counts: Vec<u64>,
    arrival_endpoints: Vec<u64>,
    arrival_rows: Vec<u64>,
    arrival_times: Vec<u64>,
    arrival_parents: Vec<u64>,
    drop_counts: Vec<u64>,
    drop_endpoints: Vec<u64>,
    drop_rows: Vec<u64>,
}

impl PathColumns {
    /// Appends the path of the next value. `endpoint_ids` maps its endpoints to the report's.
    fn push(&mut self, path: Path, rows: &RowIndex, endpoint_ids: &[u64]) {
        self.arrival_counts.push(path.arrivals.len() as u64);
        for arrival in path.arrivals {
            let row = rows.delivered_row(arrival.message, arrival.at_ns);
            let parent = arrival.parent.map(|parent| parent as u64);
            self.arrival_endpoints.push(endpoint_ids[arrival.endpoint]);
            self.arrival_rows.push(encode_optional(row));
            self.arrival_times.push(arrival.at_ns);
            self.arrival_parents.push(encode_optional(parent));
        }

        self.drop_counts.push(path.losses.len() as u64);
        for loss in path.losses {
            self.drop_endpoints
                .push(endpoint_ids[loss.endpoint as usize]);
            self.drop_rows
                .push(encode_optional(rows.dropped_row(loss.message)));
        }
    }

    fn push_empty(&mut self) {
        self.arrival_counts.push(0);
        self.drop_counts.push(0);
    }

    fn add_to(self, columns: &mut Columns) {
        columns.add_plain("arrival.count", self.arrival_counts);
        columns.add_plain("arrival.endpoint", self.arrival_endpoints);
        columns.add_deltas("arrival.row", self.arrival_rows);
        columns.add_deltas("arrival.time", self.arrival_times);
        columns.add_plain("arrival.parent", self.arrival_parents);

        columns.add_plain("drop.count", self.drop_counts);
        columns.add_plain("drop.endpoint", self.drop_endpoints);
        columns.add_deltas("drop.row", self.drop_rows);
    }
}

/// Adds the values that each message carried.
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
