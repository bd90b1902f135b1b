//! Encodes the timeline of a run as columns, which `assets/events.js` reads.
//!
//! There are two sorts of event. A *step* is an event of a message or an operation. These already
//! have their own columns, so a step only refers to a row there. Every other event is a *note*,
//! which carries its own text.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use swelkie_checkers::Nanos;
use swelkie_faults::FaultEdge;
use swelkie_protocol::text::strip_colors;
use swelkie_protocol::{NodeId, Time};
use swelkie_store::archive::{Archive, Role, Tables, Window};
use swelkie_store::report::Report;
use swelkie_store::timeline::{Activity, Event, EventKind, EventType, Fault, ProcessEvent};

use super::HtmlOptions;
use super::columns::Columns;
use super::index::Endpoints;
use super::operations::truncate;
use crate::show::timeline;

/// The maximum length of a log line, in bytes. Longer lines are truncated.
const MAX_LINE_BYTES: usize = 4 << 10;
/// The bytes that each log line is charged in addition to its text. This bounds the number of short
/// lines.
const LINE_OVERHEAD_BYTES: usize = 32;

/// The kind of a [`Step`] or a [`Note`]. The codes are those of `EVENT` in `assets/events.js`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum StepKind {
    Send = 0,
    /// A delivery or a drop.
    Arrival = 1,
    Invocation = 2,
    Completion = 3,
    FaultStart = 4,
    FaultEnd = 5,
    Start = 6,
    Exit = 7,
    Log = 8,
    Assertion = 9,
    FailedAssertion = 10,
    Omission = 11,
    Disk = 12,
}

/// An event of a message or of an operation.
struct Step {
    kind: StepKind,
    /// The index of the event in the run's timeline.
    sequence: usize,
    /// The row of the message, or the index of the operation.
    subject: u32,
}

/// An event with text.
struct Note {
    kind: StepKind,
    /// The index of the event in the run's timeline.
    sequence: usize,
    /// The number of steps that precede the event.
    steps_before: usize,
    time: Nanos,
    /// The name of the node or client program.
    process: Option<String>,
    incarnation: u32,
    /// An index into the faults of the report.
    fault: Option<usize>,
    text: String,
}

impl Note {
    /// Returns the share of [`HtmlOptions::log_bytes`] that the note takes as a log line.
    fn cost(&self) -> usize {
        self.text.len() + LINE_OVERHEAD_BYTES
    }
}

/// The events of a run that the report includes.
#[derive(Default)]
pub(super) struct Events {
    steps: Vec<Step>,
    /// The notes, in order.
    notes: Vec<Note>,
    /// The excerpt of each anomaly that has one, by the anomaly's index. An excerpt is the sequence
    /// numbers of the events that lead up to the anomaly.
    excerpts: BTreeMap<usize, BTreeSet<usize>>,
    /// The log lines within the report's window that did not fit.
    pub omitted_logs: Option<OmittedLogs>,
}

/// Log lines that exceed [`HtmlOptions::log_bytes`].
#[derive(Clone, Copy)]
pub(super) struct OmittedLogs {
    pub count: u64,
    /// The time of the earliest one.
    pub since: Nanos,
}

impl Events {
    /// Reads the timeline of a run, and the tables that its steps refer to. Messages and log lines
    /// outside the window are skipped. Faults, starts and exits are always included, because they
    /// determine the state of the nodes within the window.
    pub(super) fn read(archive: &Archive, options: &HtmlOptions) -> (Events, Tables) {
        let mut reader = EventReader::new(&archive.report, options);
        let tables = archive.tables(&options.window, &mut |event, row| {
            reader.on_event(event, row);
        });
        let events = Events {
            // Ignore an unreadable file here, because `tables` has the same error.
            excerpts: timeline::excerpts(archive, &tables.operations).unwrap_or_default(),
            ..reader.finish()
        };
        (events, tables)
    }

    /// Adds the order of all events, and the contents of the notes.
    pub(super) fn add(&self, columns: &mut Columns, endpoints: &mut Endpoints) {
        self.add_event_columns(columns);
        self.add_note_columns(columns, endpoints);
        self.add_excerpt_columns(columns);
    }

    /// Adds a row for each event of each excerpt, as far as the report includes the event.
    fn add_excerpt_columns(&self, columns: &mut Columns) {
        let mut anomalies = Vec::new();
        let mut events = Vec::new();
        for (&anomaly, sequences) in &self.excerpts {
            for sequence in sequences {
                let step = self
                    .steps
                    .binary_search_by_key(sequence, |step| step.sequence);
                let note = self
                    .notes
                    .binary_search_by_key(sequence, |note| note.sequence);
                if let (Ok(steps), Err(notes)) | (Err(steps), Ok(notes)) = (step, note) {
                    anomalies.push(anomaly as u64);
                    events.push((steps + notes) as u64);
                }
            }
        }
        columns.add_plain("excerpt.anomaly", anomalies);
        columns.add_plain("excerpt.event", events);
    }

    /// Adds the kind of each event, and the message or operation of each step.
    fn add_event_columns(&self, columns: &mut Columns) {
        let kinds = self.kinds_in_order();
        columns.add_plain("event.kind", kinds.into_iter().map(|kind| kind as u64));

        let message_rows = self.subjects([StepKind::Send, StepKind::Arrival]);
        columns.add_deltas("event.message", message_rows);

        let operations = self.subjects([StepKind::Invocation, StepKind::Completion]);
        columns.add_deltas("event.operation", operations);
    }

    /// Adds a column for each field of the notes that the report shows.
    fn add_note_columns(&self, columns: &mut Columns, endpoints: &mut Endpoints) {
        let notes = &self.notes;
        columns.add_deltas("note.time", notes.iter().map(|note| note.time));
        columns.add_strings("note.text", notes.iter().map(|note| &note.text));

        let incarnations = notes.iter().map(|note| note.incarnation.into());
        columns.add_plain("note.incarnation", incarnations);

        let faults = notes.iter().map(|note| note.fault.map(|i| i as u64));
        columns.add_optional("note.fault", faults);

        // All nodes are known by now, so a new name is that of an adapter or a client program.
        let note_endpoints = notes.iter().map(|note| {
            let name = note.process.as_deref()?;
            let role = match NodeId::server_of(name) {
                Some(_) => Role::Adapter,
                None => Role::Client,
            };
            Some(endpoints.intern(name, role).into())
        });
        columns.add_optional("note.endpoint", note_endpoints);
    }

    /// Interleaves the kinds of the steps and of the notes.
    fn kinds_in_order(&self) -> Vec<StepKind> {
        let mut kinds = Vec::with_capacity(self.steps.len() + self.notes.len());
        let mut next_step = 0;
        for note in &self.notes {
            let steps = &self.steps[next_step..note.steps_before];
            kinds.extend(steps.iter().map(|step| step.kind));
            kinds.push(note.kind);
            next_step = note.steps_before;
        }

        kinds.extend(self.steps[next_step..].iter().map(|step| step.kind));
        kinds
    }

    fn subjects(&self, kinds: [StepKind; 2]) -> impl Iterator<Item = u64> {
        self.steps
            .iter()
            .filter(move |step| kinds.contains(&step.kind))
            .map(|step| step.subject.into())
    }
}

/// The log lines that fit a size budget. The lines that lead up to the first anomaly have priority.
struct LogBuffer {
    lines: VecDeque<Note>,
    /// The unused part of the budget, in bytes.
    remaining: usize,
    /// The time of the first anomaly. Up to this time, a new line that does not fit displaces the
    /// oldest ones. Later lines only fill free space.
    anomaly_time: Option<Nanos>,
    omitted: Option<OmittedLogs>,
}

impl LogBuffer {
    fn push(&mut self, line: Note) {
        let has_priority = self.anomaly_time.is_some_and(|time| line.time <= time);
        while has_priority
            && line.cost() > self.remaining
            && let Some(oldest) = self.lines.pop_front()
        {
            self.remaining += oldest.cost();
            self.omit(&oldest);
        }

        if line.cost() <= self.remaining {
            self.remaining -= line.cost();
            self.lines.push_back(line);
            return;
        }

        self.omit(&line);
        // Accept no more lines. A later, shorter line might still fit, but the reader could not
        // tell that a line before it is missing.
        self.remaining = 0;
    }

    fn omit(&mut self, line: &Note) {
        let omitted = self.omitted.get_or_insert(OmittedLogs {
            count: 0,
            since: line.time,
        });
        omitted.count += 1;
    }
}

struct EventReader<'a> {
    /// The index of each fault of the report, by its name, `true` for its start, and the time.
    faults: BTreeMap<(&'a str, bool, Time), usize>,
    window: Window,
    /// The number of events that have been read.
    sequence: usize,
    logs: LogBuffer,
    events: Events,
}

impl<'a> EventReader<'a> {
    fn new(report: &'a Report, options: &HtmlOptions) -> EventReader<'a> {
        let mut faults = BTreeMap::new();
        for (index, record) in report.faults.iter().enumerate().rev() {
            for (is_start, time) in [(true, record.start), (false, record.end)] {
                faults.extend(time.map(|time| ((&*record.name, is_start, time), index)));
            }
        }
        EventReader {
            faults,
            window: options.window,
            sequence: 0,
            logs: LogBuffer {
                lines: VecDeque::new(),
                remaining: options.log_bytes,
                anomaly_time: report.anomalies.iter().find_map(|anomaly| anomaly.time),
                omitted: None,
            },
            events: Events::default(),
        }
    }

    fn on_event(&mut self, event: Event, row: Option<u32>) {
        let time = event.time.nanos();
        match event.kind {
            EventKind::Send(_) | EventKind::Duplicate { .. } => self.push_step(StepKind::Send, row),
            EventKind::Deliver(_) | EventKind::Drop { .. } => {
                self.push_step(StepKind::Arrival, row);
            }
            EventKind::Operation(operation) if operation.kind == EventType::Invoke => {
                self.push_step(StepKind::Invocation, row);
            }
            EventKind::Operation(_) => self.push_step(StepKind::Completion, row),
            EventKind::Fault(fault) => self.on_fault(time, &fault),
            EventKind::Process(process) => self.on_process(time, process),
            EventKind::Omit(omitted) => {
                let text = format!("from now on, {omitted}");
                let note = self.note(StepKind::Omission, time, text);
                self.events.notes.push(note);
            }
        }
        self.sequence += 1;
    }

    fn on_fault(&mut self, time: Nanos, fault: &Fault) {
        let kind = match fault.edge {
            FaultEdge::Start => StepKind::FaultStart,
            FaultEdge::End => StepKind::FaultEnd,
        };
        let mut note = self.note(kind, time, format!("{} ({})", fault.summary, fault.name));

        // A fault that repeats has one record for each occurrence, all with the same name.
        let is_start = fault.edge == FaultEdge::Start;
        note.fault = self
            .faults
            .get(&(&*fault.name, is_start, Time(time)))
            .copied();
        self.events.notes.push(note);
    }

    fn on_process(&mut self, time: Nanos, process: ProcessEvent) {
        let (kind, mut text) = describe_activity(&process);
        text.insert_str(0, process.prefix());
        let note = Note {
            process: Some(process.node),
            incarnation: process.incarnation,
            ..self.note(kind, time, text)
        };

        let is_log = matches!(process.activity, Activity::Disk(_))
            || matches!(
                kind,
                StepKind::Log | StepKind::Assertion | StepKind::FailedAssertion
            );
        if !is_log {
            self.events.notes.push(note);
        } else if (self.window.from..self.window.to).contains(&time) {
            self.logs.push(note);
        }
    }

    fn push_step(&mut self, kind: StepKind, row: Option<u32>) {
        let Some(subject) = row else {
            return;
        };
        self.events.steps.push(Step {
            kind,
            sequence: self.sequence,
            subject,
        });
    }

    /// Returns a note for the current event.
    fn note(&self, kind: StepKind, time: Nanos, text: String) -> Note {
        Note {
            kind,
            sequence: self.sequence,
            steps_before: self.events.steps.len(),
            time,
            process: None,
            incarnation: 0,
            fault: None,
            text,
        }
    }

    fn finish(self) -> Events {
        let mut events = self.events;
        events.omitted_logs = self.logs.omitted;
        events.notes.extend(self.logs.lines);
        events.notes.sort_by_key(|note| note.sequence);
        events
    }
}

/// Returns the kind and the unescaped text of the note for an event of a process.
fn describe_activity(process: &ProcessEvent) -> (StepKind, String) {
    match &process.activity {
        Activity::Start => (StepKind::Start, String::new()),
        Activity::Exit { status } => (StepKind::Exit, status.to_string()),
        Activity::Log { text } => (StepKind::Log, shorten(text)),
        Activity::Assertion { text, failed: true } => (StepKind::FailedAssertion, shorten(text)),
        Activity::Assertion { text, .. } => (StepKind::Assertion, shorten(text)),
        Activity::DiskError(call) => (StepKind::Disk, call.to_string()),
        Activity::Damage(damage) => (StepKind::Disk, damage.to_string()),
        Activity::Disk(call) => (StepKind::Disk, call.to_string()),
        Activity::LogsOmitted => (StepKind::Omission, process.omission_note()),
    }
}

/// Removes the colors from a log line, and truncates the line if it is too long.
fn shorten(line: &str) -> String {
    let plain = strip_colors(line);
    if plain.len() <= MAX_LINE_BYTES {
        return plain;
    }
    truncate(&plain, MAX_LINE_BYTES)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Logs one line at each of the times 0 to 9 into a buffer that has room for three.
    fn log_ten_lines(anomaly_time: Option<Nanos>) -> LogBuffer {
        let mut buffer = LogBuffer {
            lines: VecDeque::new(),
            remaining: 3 * LINE_OVERHEAD_BYTES,
            anomaly_time,
            omitted: None,
        };
        for time in 0..10 {
            buffer.push(Note {
                kind: StepKind::Log,
                sequence: time as usize,
                steps_before: 0,
                time,
                process: None,
                incarnation: 0,
                fault: None,
                text: String::new(),
            });
        }
        buffer
    }

    #[test]
    fn full_buffer_keeps_the_lines_before_the_anomaly() {
        for (anomaly_time, kept, omitted_since) in [
            (Some(6), [4, 5, 6], 0),
            (Some(1), [0, 1, 2], 3),
            (None, [0, 1, 2], 3),
        ] {
            let buffer = log_ten_lines(anomaly_time);
            let times: Vec<Nanos> = buffer.lines.iter().map(|line| line.time).collect();
            assert_eq!(times, kept);

            let omitted = buffer.omitted.expect("lines were omitted");
            assert_eq!((omitted.count, omitted.since), (7, omitted_since));
        }
    }
}
