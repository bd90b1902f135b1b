//! Reads a run from its directory and encodes the data that the HTML report embeds.

use std::collections::BTreeMap;

use serde::Serialize;
use swelkie_checkers::Validity;
use swelkie_checkers::assertion::{Assertion, Operand};
use swelkie_checkers::catalog::{STABLE_LATENCY, TIME_TO_ALL};
use swelkie_checkers::{Nanos, ValueId};
use swelkie_faults::FaultKind;
use swelkie_protocol::text::{counted, grouped};
use swelkie_protocol::units::timestamp;
use swelkie_store::archive::{Archive, Messages, Operations, RunState, Window};
use swelkie_store::regular_file;
use swelkie_store::report::{Cause, MergedTrace, Report};

use super::bodies::{BlockRange, Blocks};
use super::columns::{ColumnRange, Columns};
use super::events::Events;
use super::findings::leading_anomaly;
use super::index::{Endpoint, Endpoints, RowIndex};
use super::operations::{self, ValueBudget};
use super::propagation::{PropagationHeader, ValuePaths};
use super::topology::{self, GraphLayout};
use super::{HtmlOptions, messages};
use crate::page::Badge;
use crate::shell;

/// The version of the data format, which `assets/model.js` reads.
const FORMAT_VERSION: u32 = 3;

/// The encoded data of an HTML report.
pub(super) struct ReportData {
    /// The verdict, or the fact that the run is in progress.
    pub badge: Badge,
    /// The column container. See [`Columns::pack`].
    pub container: Vec<u8>,
    /// The compressed blocks of message bodies.
    pub blocks: Vec<Vec<u8>>,
    /// Number of messages.
    pub messages: usize,
    /// The contents of `flame.svg`, if the run was profiled.
    pub flame_graph: Option<Vec<u8>>,
    /// One sentence for each kind of data that was omitted.
    pub omissions: Vec<String>,
}

/// The JSON header of the container, with all data that is not a column. `assets/model.js` reads
/// these keys.
#[derive(Serialize)]
struct Header<'a> {
    version: u32,
    /// The seed, as a string because a JavaScript number cannot represent every seed.
    seed: String,
    report: &'a Report,
    #[serde(flatten)]
    legend: Legend,
    kinds: &'a [String],
    reasons: &'a [String],
    faults: &'a [String],
    /// The kinds of fault that end a node's process.
    terminating_actions: Vec<FaultKind>,
    messages: usize,
    operations: usize,
    blocks: &'a [BlockRange],
    /// The id of the value that each anomaly refers to, if any.
    anomaly_values: Vec<Option<ValueId>>,
    /// For each anomaly, the shortened results of its operations that are too long to list.
    cited_results: Vec<BTreeMap<usize, String>>,
    /// `true` if the run had not ended when the report was made.
    in_progress: bool,
    /// For each cause, the index of its leading anomaly and the id of its example value, if any.
    examples: Vec<(Option<usize>, Option<ValueId>)>,
    latency_limits: Vec<LatencyLimit>,
    omissions: &'a [String],
    end: Nanos,
    time_limit: Nanos,
    columns: BTreeMap<String, ColumnRange>,
}

/// The tables of names and other metadata that the columns refer to. This part of the header is
/// built along with the columns.
#[derive(Serialize)]
struct Legend {
    endpoints: Vec<Endpoint>,
    functions: Vec<String>,
    propagation: Option<PropagationHeader>,
    topology: Option<GraphLayout>,
}

/// An upper bound on the time that values take to reach all nodes, which the run exceeded.
#[derive(Serialize)]
struct LatencyLimit {
    /// The condition, as the user wrote it.
    condition: String,
    nanos: f64,
    /// `true` if the time counts from a value's acknowledgment, and not from its invocation.
    from_acknowledgment: bool,
}

fn missed_latency_limits(report: &Report) -> Vec<LatencyLimit> {
    let conditions = report.spec.assertions().iter();
    conditions
        .filter_map(|assertion| missed_latency_limit(assertion, report))
        .collect()
}

fn missed_latency_limit(assertion: &Assertion, report: &Report) -> Option<LatencyLimit> {
    let limit = assertion.limit()?;
    let Operand::Time(nanos) = limit.operand() else {
        return None;
    };
    if limit.is_lower_bound()
        || limit.judge(report.metrics.get(assertion.name())?) != Validity::Invalid
    {
        return None;
    }

    // A workload can give its values priorities, such as `urgent`, and then has latency metrics for
    // each priority. Ignore a limit on such a metric, because it does not apply to every value.
    let from_acknowledgment = match *assertion.metric() {
        STABLE_LATENCY => true,
        TIME_TO_ALL => false,
        _ => return None,
    };
    Some(LatencyLimit {
        condition: assertion.text().to_owned(),
        nanos,
        from_acknowledgment,
    })
}

impl ReportData {
    /// Reads and encodes a run. Data that is missing or exceeds a limit is noted in `omissions`.
    pub(super) fn read(archive: &Archive, options: &HtmlOptions) -> ReportData {
        let mut omissions = Vec::new();
        let mut records = Records::read(archive, options, &mut omissions);
        records.note_unselected_messages(options.window, &mut omissions);
        records.note_missing_records(&mut omissions);
        records.note_missing_bodies(&mut omissions);
        records.note_missing_logs(&mut omissions);
        let flame_graph = read_flame_graph(archive, &mut omissions);
        let container = records.encode(options, &mut omissions);

        ReportData {
            badge: match archive.state {
                RunState::InProgress => Badge::Running,
                _ => Badge::for_run(&archive.report),
            },
            container,
            blocks: records.blocks.blocks,
            messages: records.messages.rows.len(),
            flame_graph,
            omissions,
        }
    }
}

/// Reads the flame graph of a run that was profiled. An unreadable file is noted in `omissions`.
fn read_flame_graph(archive: &Archive, omissions: &mut Vec<String>) -> Option<Vec<u8>> {
    archive.report.run.trace.as_ref()?;

    // Look in the run's directory, because the recorded path is wrong if the run has been moved.
    match regular_file::read(&archive.directory.join(MergedTrace::FILE_NAME)) {
        Ok(svg) => Some(svg),
        Err(error) => {
            let name = MergedTrace::FILE_NAME;
            omissions.push(format!(
                "The flame graph is omitted: cannot read {name} ({error})."
            ));
            None
        }
    }
}

/// The contents of a run's history and journal.
struct Records<'a> {
    archive: &'a Archive,
    operations: Operations,
    messages: Messages,
    blocks: Blocks,
    events: Events,
    /// The paths of values, once they have been traced.
    paths: Option<ValuePaths>,
}

impl<'a> Records<'a> {
    /// Reads the files of a run. An unreadable file counts as empty, and is noted in `omissions`.
    fn read(
        archive: &'a Archive,
        options: &HtmlOptions,
        omissions: &mut Vec<String>,
    ) -> Records<'a> {
        let (events, tables) = Events::read(archive, options);
        for error in tables.errors {
            omissions.push(format!("Some records are omitted: cannot read {error}."));
        }

        Records {
            archive,
            blocks: Blocks::read(&tables.messages, options.body_bytes),
            operations: tables.operations,
            messages: tables.messages,
            events,
            paths: None,
        }
    }

    /// Encodes everything but the message bodies as a container of columns.
    fn encode(&mut self, options: &HtmlOptions, omissions: &mut Vec<String>) -> Vec<u8> {
        let mut columns = Columns::default();
        let mut endpoints = Endpoints::new(self.archive.report.nodes(), &self.messages);

        messages::add(&mut columns, &self.messages, &self.blocks);
        add_lags(&mut columns, self.archive);
        let topology = topology::add(&mut columns, self.archive, &self.messages);

        let mut budget = ValueBudget::new(options.value_bytes);
        let functions =
            operations::add(&mut columns, &self.operations, &mut endpoints, &mut budget);
        if budget.truncated > 0 {
            omissions.push(format!(
                "{} long operation values are truncated. See history.jsonl for the full values.",
                grouped(budget.truncated as u64)
            ));
        }

        // Free the events before tracing the values, because both take much memory in a long run.
        std::mem::take(&mut self.events).add(&mut columns, &mut endpoints);
        if self.archive.report.spec.workload_properties().propagates {
            self.paths = Some(ValuePaths::read(
                self.archive,
                &self.operations,
                options.journal_bytes,
            ));
        }
        let propagation = self.paths.as_ref().map(|paths| {
            let rows = RowIndex::new(&self.messages.rows);
            paths.add(
                &mut columns,
                &self.archive.report,
                &rows,
                &endpoints,
                omissions,
            )
        });

        let legend = Legend {
            endpoints: endpoints.into_list(),
            functions,
            propagation,
            topology,
        };
        columns.pack(|directory| {
            let header = self.header(legend, directory, omissions);
            serde_json::to_vec(&header).expect("the header serializes")
        })
    }

    /// Builds the JSON header of the container. `columns` has the location of each column.
    fn header(
        &'a self,
        legend: Legend,
        columns: BTreeMap<String, ColumnRange>,
        omissions: &'a [String],
    ) -> Header<'a> {
        let report = &self.archive.report;
        Header {
            version: FORMAT_VERSION,
            seed: report.spec.seed().0.to_string(),
            report,
            legend,
            kinds: &self.messages.kinds,
            reasons: &self.messages.reasons,
            faults: &self.messages.faults,
            terminating_actions: FaultKind::ALL
                .into_iter()
                .filter(|kind| kind.terminates())
                .collect(),
            messages: self.messages.rows.len(),
            operations: self.operations.all.len(),
            blocks: &self.blocks.ranges,
            anomaly_values: self.anomaly_values(),
            cited_results: report
                .anomalies
                .iter()
                .map(|anomaly| operations::cited_results(anomaly, &self.operations))
                .collect(),
            in_progress: self.archive.state == RunState::InProgress,
            examples: self.examples(),
            latency_limits: missed_latency_limits(report),
            omissions,
            end: self.archive.end(&self.operations, &self.messages),
            time_limit: report.spec.time_limit().as_nanos() as Nanos,
            columns,
        }
    }

    /// Returns the leading anomaly and the example value of each cause.
    fn examples(&self) -> Vec<(Option<usize>, Option<ValueId>)> {
        let report = &self.archive.report;
        let value = |cause: &Cause| self.paths.as_ref()?.find(cause.example.as_deref()?);
        let example = |cause| (leading_anomaly(cause, &report.anomalies), value(cause));
        report.causes.iter().map(example).collect()
    }

    /// Returns the id of the value that each anomaly refers to, if any.
    fn anomaly_values(&self) -> Vec<Option<ValueId>> {
        let anomalies = &self.archive.report.anomalies;
        anomalies
            .iter()
            .map(|anomaly| self.paths.as_ref()?.find(anomaly.value.as_deref()?))
            .collect()
    }

    /// Returns the command that writes this report again.
    fn command(&self) -> String {
        shell::for_run(&self.archive.report.run, "report", &self.archive.directory)
    }

    /// Returns the command for a report that starts at `time`.
    fn command_from(&self, time: Nanos) -> String {
        format!("{} --from {:.3}s --to …", self.command(), time as f64 / 1e9)
    }

    /// Notes the messages that the journal has, but that are outside `window`.
    fn note_unselected_messages(&self, window: Window, omissions: &mut Vec<String>) {
        if window.from > 0 || window.to < Nanos::MAX {
            let until = match window.to {
                Nanos::MAX => "the end".to_owned(),
                to => timestamp(to),
            };
            omissions.push(format!(
                "Only messages and log lines from {} to {until} are included, as requested. To \
                 include all, run `{}` without --from and --to.",
                timestamp(window.from),
                self.command()
            ));
        }

        if let Some(since) = self.messages.omissions.since {
            omissions.push(format!(
                "Messages sent from {} onward are omitted: a report holds at most {} messages. To \
                 see them, run `{}`.",
                timestamp(since),
                grouped(window.limit as u64),
                self.command_from(since)
            ));
        }
    }

    /// Notes what the run's files lack.
    fn note_missing_records(&self, omissions: &mut Vec<String>) {
        if !self.archive.directory.join("messages.jsonl").exists() {
            omissions.push(
                "No messages are available: the run did not record or keep them, or messages.jsonl \
                 was removed."
                    .to_owned(),
            );
        }

        let bodies_omitted = self.messages.omissions.bodies;
        if bodies_omitted > 0 {
            omissions.push(format!(
                "{} messages were recorded without their bodies (--journal-limit).",
                grouped(bodies_omitted)
            ));
        }
        if let Some((since, what_is_omitted)) = self.messages.omissions.messages {
            omissions.push(format!(
                "From {} onward, {what_is_omitted}.",
                timestamp(since)
            ));
        }

        let malformed = [
            ("messages.jsonl", self.messages.omissions.lines),
            ("history.jsonl", self.operations.malformed_lines),
        ];
        for (file, lines) in malformed {
            if lines > 0 {
                omissions.push(format!(
                    "Skipped {} of {file}.",
                    counted(lines, "malformed line", "malformed lines")
                ));
            }
        }
    }

    /// Notes the log lines that did not fit.
    fn note_missing_logs(&self, omissions: &mut Vec<String>) {
        if let Some(omitted) = self.events.omitted_logs {
            omissions.push(format!(
                "{} log lines are omitted because of their size, the first at {}. To see them, run \
                 `{}`.",
                grouped(omitted.count),
                timestamp(omitted.since),
                self.command_from(omitted.since)
            ));
        }
    }

    /// Notes the bodies that could not be read or did not fit.
    fn note_missing_bodies(&self, omissions: &mut Vec<String>) {
        if let Some(error) = &self.blocks.error {
            omissions.push(format!("Some message bodies are missing: {error}."));
        } else if let Some(first_omitted) = self.messages.rows.get(self.blocks.end) {
            omissions.push(format!(
                "The bodies of messages sent from {} onward are omitted because of their size. To \
                 see them, run `{}`.",
                timestamp(first_omitted.sent),
                self.command_from(first_omitted.sent)
            ));
        }
    }
}

/// Adds the time from each kafka send until a poll returned its record, if one did.
fn add_lags(columns: &mut Columns, archive: &Archive) {
    let lags = swelkie_analysis::histories::lags(archive).unwrap_or_default();
    columns.add_plain("lag.operation", lags.iter().map(|&(send, _)| send as u64));
    columns.add_optional("lag.duration", lags.iter().map(|&(_, lag)| lag));
}
