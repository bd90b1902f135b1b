//! Formats an entry of `swelkie show --timeline` as a line of text.

use std::fmt::{self, Write as _};

use anstyle::Style;
use itertools::Itertools as _;
use swelkie_checkers::Anomaly;
use swelkie_checkers::shorten::shorten;
use swelkie_engine::DropReason;
use swelkie_faults::FaultEdge;
use swelkie_protocol::Time;
use swelkie_protocol::text::{excerpt, log_line, short};
use swelkie_store::timeline::{
    Activity, Event, EventKind, EventType, Fault, Message, Operation, ProcessEvent,
};

use super::entries::Entry;
use crate::summary::{BAD, Detail, FAINT, HINT, SummaryWriter, TITLE, safe};

/// The number of characters that are shown of a body or a value, unless all are asked for.
const MAX_JSON_CHARS: usize = 300;
/// The number of characters that are shown of a log line, unless all are asked for.
const MAX_LOG_CHARS: usize = 2000;
/// The width of the longest label, `restart`.
const LABEL_WIDTH: usize = 7;

/// The escaped columns of a line, other than its time.
pub(super) struct Line {
    /// The node, client or service at which the event happened. Empty for the run as a whole.
    place: String,
    label: &'static str,
    style: Style,
    text: String,
}

impl Line {
    pub(super) fn for_entry(entry: &Entry, detail: Detail) -> Line {
        match &entry.event.kind {
            EventKind::Send(message) => Line::for_send(message, entry, detail),
            _ => Line::for_event(&entry.event, detail),
        }
    }

    /// Returns the line of an event on its own, without the outcomes of a send.
    pub(super) fn for_event(event: &Event, detail: Detail) -> Line {
        let body = match event.kind.message() {
            Some(message) => format_body(message.body.as_deref(), detail),
            None => String::new(),
        };

        match &event.kind {
            EventKind::Operation(operation) => Line::for_operation(operation, detail, None),
            EventKind::Fault(fault) => Line::for_fault(fault),
            EventKind::Process(process) => {
                let mut line = Line::for_process(process, detail);
                line.text.insert_str(0, process.prefix());
                line
            }
            EventKind::Send(message) => {
                let text = format!("to {}  {body}", short(&message.dest));
                Line::new(&message.src, "send", FAINT, text)
            }
            EventKind::Duplicate { message, .. } => {
                let text = format!("to {}  {body}", short(&message.dest));
                Line::new(&message.src, "copy", HINT, text)
            }
            EventKind::Deliver(message) => {
                let text = format!("{}  {body}", origin(message));
                Line::new(&message.dest, "receive", FAINT, text)
            }
            EventKind::Drop {
                message,
                reason,
                fault,
            } => {
                let cause = drop_cause(*reason, fault.as_deref());
                let text = format!("{}, dropped ({cause})  {body}", origin(message));
                Line::new(&message.dest, "miss", HINT, text)
            }
            EventKind::Omit(omitted) => {
                Line::new("", "note", HINT, format!("from now on, {omitted}"))
            }
        }
    }

    fn new(place: &str, label: &'static str, style: Style, text: String) -> Line {
        Line {
            place: short(place),
            label,
            style,
            text,
        }
    }

    /// Returns the line of a sent message, with each delivery, drop and duplication in `entry`.
    fn for_send(message: &Message, entry: &Entry, detail: Detail) -> Line {
        let mut text = format!("to {}", short(&message.dest));
        let mut style = FAINT;
        for outcome in &entry.outcomes {
            let time = seconds(outcome.event.time);
            match &outcome.event.kind {
                EventKind::Deliver(_) => {
                    let _ = write!(text, ", delivered {time}");
                }
                EventKind::Drop { reason, fault, .. } => {
                    let cause = drop_cause(*reason, fault.as_deref());
                    let _ = write!(text, ", dropped {time} ({cause})");
                    style = HINT;
                }
                // The only other outcome of a send is a duplication.
                _ => text.push_str(", duplicated"),
            }
        }
        if entry.outcomes.is_empty() {
            text.push_str(", no delivery recorded");
        }
        if entry.folded > 0 {
            let _ = write!(text, ", and {} similar", entry.folded);
        }

        let _ = write!(text, "  {}", format_body(entry.body(), detail));
        Line::new(&message.src, "send", style, text)
    }

    /// Returns the line of an invocation or a completion, such as `op 7 on n1: write 3`. A long value
    /// keeps what `anomaly` cites.
    fn for_operation(operation: &Operation, detail: Detail, anomaly: Option<&Anomaly>) -> Line {
        let mut text = format!(
            "op {} on {}: {}",
            operation.op,
            safe(&operation.node),
            safe(&operation.f)
        );

        // In an `ok` completion, `null` can be a result. Elsewhere, it means "no argument".
        let shows_value = operation.kind == EventType::Ok || operation.value != "null";
        if shows_value {
            let max = detail.limit(MAX_JSON_CHARS);
            let value = match anomaly {
                Some(cited) => shorten(&operation.value, max, cited.value.as_deref(), &cited.text),
                None => excerpt(&operation.value, max),
            };
            let _ = write!(text, " {value}");
        }

        if let Some((kind, description)) = &operation.error {
            let error = if description.is_empty() {
                kind.clone()
            } else {
                format!("{kind}: {description}")
            };
            let _ = write!(text, " ({})", abridge(&error, MAX_JSON_CHARS, detail));
        }
        Line::new(&operation.client, operation.kind.as_str(), TITLE, text)
    }

    fn for_fault(fault: &Fault) -> Line {
        let label = match fault.edge {
            FaultEdge::Start => "fault",
            FaultEdge::End => "end",
        };
        let text = format!("{} ({})", safe(&fault.summary), safe(&fault.name));
        Line::new("", label, HINT, text)
    }

    /// Returns the line of an event of a process, such as a start, an exit, a log line or a disk
    /// call.
    fn for_process(process: &ProcessEvent, detail: Detail) -> Line {
        let node = &process.node;
        let max_chars = detail.limit(MAX_LOG_CHARS);
        match &process.activity {
            Activity::Start if process.incarnation == 0 => {
                Line::new(node, "start", FAINT, String::new())
            }
            Activity::Start => {
                let text = format!("incarnation {}", process.incarnation);
                Line::new(node, "restart", HINT, text)
            }
            Activity::Exit { status } => Line::new(node, "exit", BAD, status.to_string()),
            Activity::Log { text } => {
                Line::new(node, "log", Style::new(), log_line(text, max_chars))
            }
            Activity::Assertion {
                text,
                failed: false,
            } => Line::new(node, "assert", FAINT, log_line(text, max_chars)),
            Activity::Assertion { text, failed: true } => Line::new(
                node,
                "assert",
                BAD,
                format!("FAILED {}", log_line(text, max_chars)),
            ),
            Activity::Disk(call) => Line::new(node, "disk", FAINT, safe(&call.to_string())),
            Activity::DiskError(call) => Line::new(node, "disk", HINT, safe(&call.to_string())),
            Activity::Damage(damage) => Line::new(node, "disk", BAD, safe(&damage.to_string())),
            Activity::LogsOmitted => Line::new(node, "note", HINT, process.omission_note()),
        }
    }
}

/// Formats the line without padding, such as `n0 send to n1  {…}`.
impl fmt::Display for Line {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        let line = format!("{} {} {}", self.place, self.label, self.text);
        f.write_str(line.trim())
    }
}

/// Formats an entry in aligned columns: a mark for evidence, time, place, label and text.
///
/// `earlier` are a node's preceding disk calls that are printed on the same line. Their texts come
/// before that of `entry`. `evidence_of` is the anomaly that the entry is evidence of, if any.
pub(super) fn row(
    earlier: &[Entry],
    entry: &Entry,
    evidence_of: Option<&Anomaly>,
    detail: Detail,
    name_width: usize,
    color: bool,
) -> String {
    let painter = SummaryWriter::new(color);
    let line = match &entry.event.kind {
        EventKind::Operation(operation) => Line::for_operation(operation, detail, evidence_of),
        _ => Line::for_entry(entry, detail),
    };
    let text = earlier
        .iter()
        .map(|entry| Line::for_entry(entry, detail).text)
        .chain([line.text])
        .dedup_with_count()
        .map(|(count, text)| match count {
            1 => text,
            _ => format!("{text} ×{count}"),
        })
        .join(", ");

    let mark = match evidence_of {
        Some(_) => painter.paint(">", BAD),
        None => " ".to_owned(),
    };
    let time = painter.paint(&format!("{:>11}", seconds(entry.event.time)), FAINT);
    let label = painter.paint(&format!("{:LABEL_WIDTH$}", line.label), line.style);
    format!("{mark}{time}  {:name_width$}  {label}  {text}", line.place)
}

/// Formats a time in seconds. The time is rounded down to a microsecond, so that passing an event's
/// printed time to `--from` selects that event.
pub(super) fn seconds(time: Time) -> String {
    let elapsed = time.since(Time::ZERO);
    format!("{}.{:06}s", elapsed.as_secs(), elapsed.subsec_micros())
}

/// Formats the sender and the send time of a message.
fn origin(message: &Message) -> String {
    let src = short(&message.src);
    match message.sent {
        Some(sent) => format!("from {src}, sent {}", seconds(sent)),
        None => format!("from {src}"),
    }
}

fn drop_cause(reason: DropReason, fault: Option<&str>) -> String {
    match fault {
        Some(fault) => format!("{}: {}", reason.as_str(), safe(fault)),
        None => reason.as_str().to_owned(),
    }
}

fn format_body(body: Option<&str>, detail: Detail) -> String {
    match body {
        Some(body) => abridge(body, MAX_JSON_CHARS, detail),
        None => "(body omitted)".to_owned(),
    }
}

/// Escapes text that a node controls, and truncates it to `max` characters if it is abridged.
fn abridge(text: &str, max: usize, detail: Detail) -> String {
    excerpt(text, detail.limit(max))
}
