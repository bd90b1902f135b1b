//! Reads a run from its directory and encodes the data that the HTML report embeds.

use std::collections::BTreeMap;

use rustc_hash::FxHashMap;
use serde::Serialize;
use swelkie_checkers::Nanos;
use swelkie_protocol::text::grouped;
use swelkie_protocol::units::timestamp;
use swelkie_store::archive::{Archive, MessageOutcome, Messages, Operations, Role, Row, Window};
use swelkie_store::report::Report;
use swelkie_workloads::registry::propagates;

use super::bodies::{BlockRange, Blocks};
use super::columns::{ColumnRange, Columns};
use super::operations::{self, ValueBudget};
use super::propagation::{PropagationHeader, ValuePaths};
use super::topology::{self, GraphLayout};
use super::uptime::{Uptime, uptimes};
use super::{HtmlOptions, bodies, messages};

/// The encoded data of an HTML report.
pub(super) struct ReportData {
    /// The column container. See [`Columns::pack`].
    pub container: Vec<u8>,
    /// The compressed blocks of message bodies.
    pub blocks: Vec<Vec<u8>>,
    /// Number of messages.
    pub messages: usize,
    /// One sentence for each kind of data that was omitted.
    pub omissions: Vec<String>,
}

/// The JSON header of the container, with all data that is not a column. `assets/model.js` reads
/// these keys.
#[derive(Serialize)]
struct Header<'a> {
    version: u32,
    /// A string, because a JavaScript number cannot represent every seed.
    seed: String,
    report: &'a Report,
    endpoints: Vec<EndpointHeader<'a>>,
    kinds: &'a [String],
    reasons: &'a [String],
    faults: &'a [String],
    functions: Vec<String>,
    messages: usize,
    operations: usize,
    blocks: &'a [BlockRange],
    propagation: Option<PropagationHeader>,
    /// The id of the value that each anomaly refers to, if any.
    anomaly_values: Vec<Option<u32>>,
    uptimes: Vec<Vec<Uptime>>,
    topology: Option<GraphLayout>,
    omissions: &'a [String],
    end: Nanos,
    columns: BTreeMap<&'static str, ColumnRange>,
}

#[derive(Serialize)]
struct EndpointHeader<'a> {
    name: &'a str,
    role: &'static str,
}

impl ReportData {
    /// Reads and encodes a run. Data that is missing or exceeds a limit is noted in `omissions`.
    pub(super) fn read(archive: &Archive, options: &HtmlOptions) -> ReportData {
        let mut omissions = Vec::new();
        let operations = archive.operations().unwrap_or_else(|error| {
            omissions.push(format!(
                "Operations are omitted: cannot read history.jsonl ({error})."
            ));
            Operations::default()
        });
        let has_values = propagates(&archive.report.plan.workload);
        let read = || archive.messages(&options.window);
        let read_paths =
            || has_values.then(|| ValuePaths::read(archive, &operations, options.journal_bytes));
        let (messages, propagation) = if has_small_journal(archive) {
            (read(), read_paths())
        } else {
            std::thread::scope(|scope| {
                let paths = scope.spawn(read_paths);
                (
                    read(),
                    paths
                        .join()
                        .unwrap_or_else(|payload| std::panic::resume_unwind(payload)),
                )
            })
        };
        let messages = messages.unwrap_or_else(|error| {
            omissions.push(format!(
                "Messages are omitted: cannot read messages.jsonl ({error})."
            ));
            Messages::default()
        });
        let blocks = Blocks::read(&messages, options.body_bytes);
        note_omissions(
            &mut omissions,
            archive,
            &messages,
            &operations,
            options,
            &blocks,
        );

        let mut columns = Columns::default();
        let mut endpoints = Endpoints::new(&archive.report.plan.nodes, &messages);
        let end = archive.end(&operations, &messages);
        messages::add(&mut columns, &messages, &blocks);
        let mut budget = ValueBudget::new(options.value_bytes);
        let functions = operations::add(&mut columns, &operations, &mut endpoints, &mut budget);
        let lags = swelkie_analysis::histories::lags(archive).unwrap_or_default();
        columns.add_plain("lag.operation", lags.iter().map(|&(send, _)| send as u64));
        // The lag plus one, or 0 if no poll returned the record.
        columns.add_plain(
            "lag.duration",
            lags.iter().map(|(_, lag)| lag.map_or(0, |lag| lag + 1)),
        );
        if budget.truncated > 0 {
            omissions.push(format!(
                "{} long operation values are truncated. See history.jsonl for the full values.",
                grouped(budget.truncated as u64)
            ));
        }
        let rows = RowIndex::new(&messages.rows);
        let anomalies = archive.report.anomalies.iter();
        let anomaly_values = anomalies
            .map(|anomaly| propagation.as_ref()?.find(anomaly.value.as_deref()?))
            .collect();
        let propagation = propagation.as_ref().map(|propagation| {
            propagation.add(
                &mut columns,
                &operations,
                &rows,
                &mut endpoints,
                &mut omissions,
            )
        });
        let topology = topology::add(&mut columns, archive, &messages);
        let container = columns.pack(|columns| {
            let header = Header {
                version: 2,
                seed: archive.report.plan.seed.to_string(),
                report: &archive.report,
                endpoints: endpoints.headers(),
                kinds: &messages.kinds,
                reasons: &messages.reasons,
                faults: &messages.faults,
                functions,
                messages: messages.rows.len(),
                operations: operations.all.len(),
                blocks: &blocks.ranges,
                propagation,
                anomaly_values,
                uptimes: uptimes(
                    &archive.report.plan.nodes,
                    &archive.report.faults,
                    &messages,
                    end,
                ),
                topology,
                omissions: &omissions,
                end,
                columns,
            };
            serde_json::to_vec(&header).expect("the header serializes")
        });
        ReportData {
            container,
            blocks: blocks.blocks,
            messages: messages.rows.len(),
            omissions,
        }
    }
}

/// Returns `true` if the journal is so small that reading it is faster than starting a thread.
fn has_small_journal(archive: &Archive) -> bool {
    let journal = std::fs::metadata(archive.directory.join("messages.jsonl"));
    journal.is_ok_and(|file| file.len() < 1 << 20)
}

/// Appends a sentence to `omissions` for each kind of missing message, body or record.
fn note_omissions(
    omissions: &mut Vec<String>,
    archive: &Archive,
    messages: &Messages,
    operations: &Operations,
    options: &HtmlOptions,
    blocks: &bodies::Blocks,
) {
    let command = crate::shell::for_run("report", &archive.directory);
    let Window { from, to, .. } = options.window;
    if from > 0 || to < Nanos::MAX {
        let until = if to == Nanos::MAX {
            "the end".to_owned()
        } else {
            timestamp(to)
        };
        omissions.push(format!(
            "Only messages sent from {} to {until} are included, as requested. To include all \
             messages, run `{command}` without --from and --to.",
            timestamp(from)
        ));
    }
    if let Some(since) = messages.omissions.since {
        omissions.push(format!(
            "Messages sent from {} onward are omitted: a report holds at most {} messages. To see \
             them, run `{command} --from {:.3}s --to …`.",
            timestamp(since),
            grouped(options.window.limit as u64),
            since as f64 / 1e9
        ));
    }
    if !archive.directory.join("messages.jsonl").exists() {
        omissions.push(
            "No messages are available: the run recorded none (--no-messages), or messages.jsonl \
             was removed."
                .to_owned(),
        );
    }
    if messages.omissions.bodies > 0 {
        omissions.push(format!(
            "{} messages were recorded without their bodies (--journal-limit).",
            grouped(messages.omissions.bodies)
        ));
    }
    if let Some((since, omitted)) = messages.omissions.messages {
        omissions.push(format!("From {} onward, {omitted}.", timestamp(since)));
    }
    if messages.omissions.lines > 0 {
        omissions.push(format!(
            "Skipped {} lines of messages.jsonl that are not valid records.",
            grouped(messages.omissions.lines)
        ));
    }
    if operations.malformed_lines > 0 {
        omissions.push(format!(
            "Skipped {} lines of history.jsonl that are not valid records.",
            grouped(operations.malformed_lines)
        ));
    }
    let rows = &messages.rows;
    if let Some(error) = &blocks.error {
        omissions.push(format!("Some message bodies are missing: {error}."));
    } else if blocks.end < rows.len() {
        let sent = rows[blocks.end].sent;
        omissions.push(format!(
            "The bodies of messages sent from {} onward are omitted because of their size. To see \
             them, run `{command} --from {:.3}s --to …`.",
            timestamp(sent),
            sent as f64 / 1e9
        ));
    }
}

/// An interner for the names of all nodes, services and clients in messages and operations.
pub(super) struct Endpoints {
    names: Vec<String>,
    roles: Vec<Role>,
    index: FxHashMap<String, u32>,
}

impl Endpoints {
    fn new(nodes: &[String], messages: &Messages) -> Endpoints {
        let mut endpoints = Endpoints {
            names: Vec::new(),
            roles: Vec::new(),
            index: FxHashMap::default(),
        };
        // Add the nodes explicitly, because `messages` is empty if the journal was unreadable.
        for node in nodes {
            endpoints.intern(node, Role::Node);
        }
        for (name, &role) in messages.endpoints.iter().zip(&messages.roles) {
            endpoints.intern(name, role);
        }
        endpoints
    }

    /// Returns the index of `name`, and adds it with `role` if it is new.
    pub(super) fn intern(&mut self, name: &str, role: Role) -> u32 {
        if let Some(index) = self.index_of(name) {
            return index;
        }
        let index = self.names.len() as u32;
        self.names.push(name.to_owned());
        self.roles.push(role);
        self.index.insert(name.to_owned(), index);
        index
    }

    /// Returns the index of `name`, if it has been added.
    pub(super) fn index_of(&self, name: &str) -> Option<u32> {
        self.index.get(name).copied()
    }

    fn headers(&self) -> Vec<EndpointHeader<'_>> {
        let role_name = |role: &Role| match role {
            Role::Node => "node",
            Role::Service => "service",
            Role::Client => "client",
            Role::Unknown => "unknown",
        };
        let endpoints = self.names.iter().zip(&self.roles);
        endpoints
            .map(|(name, role)| EndpointHeader {
                name,
                role: role_name(role),
            })
            .collect()
    }
}

/// An index from message id to rows. A duplicated message has several rows.
pub(crate) struct RowIndex<'a> {
    rows: &'a [Row],
    /// Pairs of message id and row, in ascending order.
    order: Vec<(u64, u32)>,
}

impl<'a> RowIndex<'a> {
    fn new(rows: &'a [Row]) -> RowIndex<'a> {
        let mut order: Vec<(u64, u32)> = rows.iter().map(|row| row.id).zip(0..).collect();
        // The stable sort is fast on input that is nearly sorted.
        order.sort();
        RowIndex { rows, order }
    }

    pub(super) fn len(&self) -> usize {
        self.rows.len()
    }

    /// Returns the rows of a message and its duplicates.
    pub(crate) fn rows_for(&self, message: u64) -> impl Iterator<Item = usize> {
        let first = self.order.partition_point(|&(id, _)| id < message);
        let rows = self.order[first..].iter();
        rows.take_while(move |&&(id, _)| id == message)
            .map(|&(_, row)| row as usize)
    }

    /// Returns one plus the row in which `message` was delivered at `time`, or 0 if there is none.
    pub(crate) fn delivered_row(&self, message: u64, time: Nanos) -> u64 {
        self.find_row(message, |row| {
            row.outcome == MessageOutcome::Delivered && row.completed == Some(time)
        })
    }

    /// Returns one plus the first row in which `message` was dropped, or 0 if there is none.
    pub(crate) fn dropped_row(&self, message: u64) -> u64 {
        self.find_row(message, |row| {
            matches!(row.outcome, MessageOutcome::Dropped { .. })
        })
    }

    fn find_row(&self, message: u64, predicate: impl Fn(&Row) -> bool) -> u64 {
        let row = self
            .rows_for(message)
            .find(|&row| predicate(&self.rows[row]));
        row.map_or(0, |row| row as u64 + 1)
    }
}
