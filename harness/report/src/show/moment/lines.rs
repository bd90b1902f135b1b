//! Events from the lines of a run's two streams, as far as a window wants them.

use std::io::{self, BufRead};

use swelkie_checkers::Nanos;
use swelkie_protocol::Header;
use swelkie_store::archive::HistoryLine;
use swelkie_store::journal::{self, InFlight, Lines, Record, SentMessage};

use super::{LoggedEvent, Window};

/// So much of a body is kept.
const BODY: usize = 4096;

/// What is remembered of a message in flight.
struct PendingMessage {
    at: Nanos,
    src: String,
    dest: String,
    kind: String,
}

/// Tells what happened to messages; returns the last time that was read.
pub(super) fn messages(
    source: impl BufRead,
    window: &Window,
    mut tell: impl FnMut(LoggedEvent),
) -> io::Result<Nanos> {
    let mut in_flight = InFlight::default();
    let (mut lines, mut last) = (Lines::new(source), 0);
    while let Some(line) = lines.read()? {
        let Some(record) = line.record() else {
            continue;
        };
        last = record.at;
        if record.at > window.to() {
            break;
        }
        if let journal::Event::Send(message) = &record.event {
            in_flight.send(record.id, sent(record.at, message));
        }
        let sent = in_flight.follow(&record);
        if record.at < window.from() {
            continue;
        }
        if let Some(event) = event(&record, sent) {
            let concerned = |node: &str| event.from == node || event.to.as_deref() == Some(node);
            if window.node.is_none_or(concerned) {
                tell(event);
            }
        }
    }
    Ok(last)
}

fn sent(at: Nanos, message: &SentMessage) -> PendingMessage {
    let header = (message.body)
        .and_then(|body| serde_json::from_str::<Header>(str::from_utf8(body).ok()?).ok());
    PendingMessage {
        at,
        src: message.src.to_string(),
        dest: message.dest.to_string(),
        kind: header.map_or_else(String::new, |header| header.kind.into_owned()),
    }
}

fn event(record: &Record, sent: Option<&mut PendingMessage>) -> Option<LoggedEvent> {
    if let journal::Event::Omit(what) = &record.event {
        return Some(LoggedEvent {
            time_ns: record.at,
            event: "omit".to_owned(),
            from: "journal".to_owned(),
            to: None,
            number: None,
            kind: String::new(),
            text: format!("from here on {what}"),
        });
    }
    let sent = sent?;
    let after = || format!("after {}", ago(record.at, sent.at));
    let (event, text) = match &record.event {
        journal::Event::Send(message) => (
            "send",
            message.body.map_or_else(
                || "(its body was not recorded)".to_owned(),
                |body| String::from_utf8_lossy(&body[..body.len().min(BODY)]).into_owned(),
            ),
        ),
        journal::Event::Deliver(_) => ("deliver", after()),
        journal::Event::Duplicate => ("duplicate", String::new()),
        journal::Event::Drop { why, fault } => {
            let by = fault
                .as_ref()
                .map_or_else(String::new, |fault| format!(" by {fault}"));
            ("drop", format!("{why}{by} {}", after()))
        }
        journal::Event::Omit(_) => return None,
    };
    Some(LoggedEvent {
        time_ns: record.at,
        event: event.to_owned(),
        from: sent.src.clone(),
        to: Some(sent.dest.clone()),
        number: Some(record.id),
        kind: sent.kind.clone(),
        text,
    })
}

fn ago(now: Nanos, then: Nanos) -> String {
    swelkie_protocol::units::short_duration(std::time::Duration::from_nanos(
        now.saturating_sub(then),
    ))
}

/// Tells what clients and faults did; returns the last time that was read.
pub(super) fn history(
    mut source: impl BufRead,
    window: &Window,
    mut tell: impl FnMut(LoggedEvent),
) -> io::Result<Nanos> {
    let (mut text, mut last) = (Vec::new(), 0);
    loop {
        text.clear();
        if source.read_until(b'\n', &mut text)? == 0 {
            return Ok(last);
        }
        let Some(line) = HistoryLine::parse(&text) else {
            continue;
        };
        last = line.time;
        if line.time > window.to() {
            return Ok(last);
        }
        let concerned = |node: &str| line.op.is_none() || line.node == node || line.client == node;
        if line.time >= window.from() && window.node.is_none_or(concerned) {
            tell(operation(line));
        }
    }
}

fn operation(line: HistoryLine) -> LoggedEvent {
    let value = line.value.get();
    let Some(op) = line.op else {
        let what = line.summary();
        return LoggedEvent {
            time_ns: line.time,
            event: line.f.into_owned(),
            from: line.fault.unwrap_or_default().into_owned(),
            to: None,
            number: None,
            kind: String::new(),
            text: what,
        };
    };
    let value: String = value.chars().take(BODY).collect();
    let text = match line.error {
        Some((kind, story)) if story.is_empty() => kind.into_owned(),
        Some((kind, story)) => format!("{kind}: {story}"),
        None if value == "null" => String::new(),
        None => value,
    };
    LoggedEvent {
        time_ns: line.time,
        event: line.kind.into_owned(),
        from: line.client.into_owned(),
        to: Some(line.node.into_owned()),
        number: Some(op),
        kind: line.f.into_owned(),
        text,
    }
}
