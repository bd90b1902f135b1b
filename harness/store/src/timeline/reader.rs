//! Merges a run's history, message journal and event log into one ordered stream of events.

use std::io::{self, BufRead, BufReader};
use std::path::Path;
use std::sync::Arc;

use swelkie_checkers::Nanos;
use swelkie_engine::journal::{EventRecord, HistoryRecord, LoggedEvent};
use swelkie_engine::{DropReason, Omitted};
use swelkie_protocol::{Header, Time};

use super::{Event, EventKind, Message};
use crate::journal::{Line, Lines, Observer, Reader, SentMessage, Stamp};
use crate::layout::{EVENTS, HISTORY, MESSAGES, READ_BUFFER_SIZE};
use crate::regular_file;

/// An iterator over the events of a stored run. It keeps only the messages in flight in memory.
///
/// Malformed lines, such as the truncated last line of a killed run, are skipped. If the event log
/// is missing or ends early, the remaining operations and messages are merged by their times.
pub struct Timeline {
    history: Source<Event>,
    messages: Source<Event>,
    event_log: Source<EventRecord>,
    reader: Reader<Arc<Message>>,
}

impl Timeline {
    pub(crate) fn open(directory: &Path) -> io::Result<Timeline> {
        Ok(Timeline {
            history: Source::open(&directory.join(HISTORY))?,
            messages: Source::open(&directory.join(MESSAGES))?,
            event_log: Source::open(&directory.join(EVENTS))?,
            reader: Reader::default(),
        })
    }

    /// Returns the next event of the run, or `None` once all files have ended.
    ///
    /// The event log determines the order. Each of its records says how many lines of the message
    /// journal precede it, and either refers to a line of the history or is an event itself.
    fn read(&mut self) -> io::Result<Option<Event>> {
        loop {
            self.fill_sources()?;

            let Some(record) = &self.event_log.next else {
                return Ok(self.take_earliest());
            };
            if let Some(event) = self.messages.take_up_to(record.messages_before) {
                return Ok(Some(event));
            }
            if let LoggedEvent::History { history_line } = record.event
                && let Some(event) = self.history.take_up_to(history_line)
            {
                return Ok(Some(event));
            }

            // Everything that precedes the record, or that it refers to, has been returned.
            if let Some(record) = self.event_log.next.take()
                && let LoggedEvent::Process(event) = record.event
            {
                return Ok(Some(Event {
                    time: record.time,
                    kind: EventKind::Process(event),
                }));
            }
        }
    }

    /// Reads the next record of each file whose previous record has been taken.
    fn fill_sources(&mut self) -> io::Result<()> {
        self.history.fill(|line| parse_history_line(line.text))?;
        self.messages.fill(|line| {
            let mut latest = LatestEvent(None);
            self.reader.feed(line, &mut latest);
            latest.0
        })?;
        self.event_log.fill(|line| EventRecord::parse(line.text))
    }

    /// Takes the next event of the history or of the message journal, whichever is earlier.
    fn take_earliest(&mut self) -> Option<Event> {
        match (&self.history.next, &self.messages.next) {
            (Some(history), Some(message)) if message.time < history.time => {
                self.messages.next.take()
            }
            (Some(_), _) => self.history.next.take(),
            (None, _) => self.messages.next.take(),
        }
    }
}

impl Iterator for Timeline {
    type Item = io::Result<Event>;

    fn next(&mut self) -> Option<io::Result<Event>> {
        self.read().transpose()
    }
}

/// A file of records, with one record of lookahead.
struct Source<T> {
    /// `None` once the file has ended. A run that is in progress may append to it later.
    lines: Option<Lines<Box<dyn BufRead>>>,
    next: Option<T>,
    /// The number of the line that `next` is from, starting at 1.
    line_number: u64,
}

impl<T> Source<T> {
    /// Opens a file, which counts as empty if it does not exist.
    fn open(path: &Path) -> io::Result<Source<T>> {
        let reader: Box<dyn BufRead> = match regular_file::open(path) {
            Ok(file) => Box::new(BufReader::with_capacity(READ_BUFFER_SIZE, file)),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Box::new(io::empty()),
            Err(error) => return Err(error),
        };
        Ok(Source {
            lines: Some(Lines::new(reader)),
            next: None,
            line_number: 0,
        })
    }

    /// Reads lines until there is a next record or the file ends.
    fn fill(&mut self, mut parse: impl FnMut(Line) -> Option<T>) -> io::Result<()> {
        while self.next.is_none()
            && let Some(lines) = &mut self.lines
        {
            match lines.read()? {
                Some(line) => {
                    self.line_number += 1;
                    self.next = parse(line);
                }
                None => self.lines = None,
            }
        }
        Ok(())
    }

    /// Takes the next record, unless it comes after the line `last_line`.
    fn take_up_to(&mut self, last_line: u64) -> Option<T> {
        if self.line_number > last_line {
            return None;
        }
        self.next.take()
    }
}

fn parse_history_line(line: &[u8]) -> Option<Event> {
    let event = match HistoryRecord::parse(line)? {
        HistoryRecord::Operation(operation) => Event {
            time: Time(operation.time),
            kind: EventKind::Operation(operation.into()),
        },
        HistoryRecord::Fault(fault) => Event {
            time: Time(fault.time),
            kind: EventKind::Fault(fault.into()),
        },
    };
    Some(event)
}

/// The event of a line of the message journal. There is none if the line is malformed, or if it
/// refers to a message about which nothing is known.
struct LatestEvent(Option<Event>);

impl LatestEvent {
    fn set(&mut self, time: Nanos, kind: EventKind) {
        let time = Time(time);
        self.0 = Some(Event { time, kind });
    }
}

impl Observer for LatestEvent {
    type Message = Arc<Message>;

    fn on_send(&mut self, at: Stamp, sent: &SentMessage) -> Option<Arc<Message>> {
        let message = new_message(at.id, Some(Time(at.time)), sent);
        self.set(at.time, EventKind::Send(Arc::clone(&message)));
        Some(message)
    }

    fn on_description(
        &mut self,
        at: Stamp,
        described: &SentMessage,
        known: Option<&Arc<Message>>,
    ) -> Option<Arc<Message>> {
        let sent = known.and_then(|message| message.sent);
        Some(new_message(at.id, sent, described))
    }

    fn on_duplicate(&mut self, at: Stamp, message: &mut Arc<Message>, fault: Option<&str>) {
        let message = Arc::clone(message);
        let fault = fault.map(String::from);
        self.set(at.time, EventKind::Duplicate { message, fault });
    }

    fn on_deliver(&mut self, at: Stamp, message: &mut Arc<Message>) {
        self.set(at.time, EventKind::Deliver(Arc::clone(message)));
    }

    fn on_drop(
        &mut self,
        at: Stamp,
        message: &mut Arc<Message>,
        reason: DropReason,
        fault: Option<&str>,
    ) {
        let kind = EventKind::Drop {
            message: Arc::clone(message),
            reason,
            fault: fault.map(String::from),
        };
        self.set(at.time, kind);
    }

    fn on_omit(&mut self, time: Nanos, omitted: Omitted) {
        self.set(time, EventKind::Omit(omitted));
    }
}

fn new_message(id: u64, sent: Option<Time>, message: &SentMessage) -> Arc<Message> {
    let body = message
        .body
        .map(|body| String::from_utf8_lossy(body).into_owned());
    Arc::new(Message {
        id,
        src: message.src.as_ref().to_owned(),
        dest: message.dest.as_ref().to_owned(),
        sent,
        kind: body.as_deref().and_then(message_type),
        is_segment: message.is_segment,
        body,
    })
}

fn message_type(body: &str) -> Option<String> {
    let header: Header = serde_json::from_str(body).ok()?;
    (!header.kind.is_empty()).then(|| header.kind.into_owned())
}
