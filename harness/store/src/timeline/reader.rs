//! Merges a run's history, message journal and event log into one ordered stream of events.

use std::fs::File;
use std::io::{self, BufReader};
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
///
/// A file that cannot be read yields one error. The events of the other files follow it.
pub struct Timeline {
    history: Source<StoredEvent>,
    messages: Source<StoredEvent>,
    event_log: Source<EventRecord>,
    reader: Reader<Arc<Message>>,
}

/// An event, and its place in the file that it was read from.
pub(crate) struct StoredEvent {
    pub event: Event,
    /// The byte offset of the operation's value, or of the body that was sent.
    pub offset: Option<u64>,
}

impl Timeline {
    /// Opens those files of the run in `directory` that `names` lists. The others count as empty.
    pub(crate) fn open(directory: &Path, names: &[&str]) -> Timeline {
        Timeline {
            history: Source::open(directory, HISTORY, names),
            messages: Source::open(directory, MESSAGES, names),
            event_log: Source::open(directory, EVENTS, names),
            reader: Reader::default(),
        }
    }

    /// Returns the numbers of malformed lines so far, in the history and in the message journal.
    pub(crate) fn malformed_lines(&self) -> (u64, u64) {
        (self.history.malformed_lines, self.messages.malformed_lines)
    }

    /// Returns the next event of the run, or `None` once all files have ended.
    ///
    /// The event log determines the order. Each of its records says how many lines of the message
    /// journal precede it, and either refers to a line of the history or is an event itself.
    pub(crate) fn read(&mut self) -> io::Result<Option<StoredEvent>> {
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
                let event = Event {
                    time: record.time,
                    kind: EventKind::Process(event),
                };
                return Ok(Some(StoredEvent {
                    event,
                    offset: None,
                }));
            }
        }
    }

    /// Reads the next record of each file whose previous record has been taken.
    fn fill_sources(&mut self) -> io::Result<()> {
        self.history.fill(|line| parse_history_line(line).into())?;
        self.messages.fill(|line| {
            let mut latest = LatestEvent(None);
            if !self.reader.feed(line, &mut latest) {
                return Parsed::Malformed;
            }
            latest.0.map_or(Parsed::Skipped, Parsed::Record)
        })?;
        self.event_log
            .fill(|line| EventRecord::parse(line.text).into())
    }

    /// Takes the next event of the history or of the message journal, whichever is earlier.
    fn take_earliest(&mut self) -> Option<StoredEvent> {
        match (&self.history.next, &self.messages.next) {
            (Some(history), Some(message)) if message.event.time < history.event.time => {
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
        let stored = self.read().transpose()?;
        Some(stored.map(|stored| stored.event))
    }
}

/// The result of parsing a line.
enum Parsed<T> {
    Record(T),
    /// The line refers to a message about which nothing is known.
    Skipped,
    Malformed,
}

impl<T> From<Option<T>> for Parsed<T> {
    fn from(record: Option<T>) -> Parsed<T> {
        record.map_or(Parsed::Malformed, Parsed::Record)
    }
}

/// A file of records, with one record of lookahead.
struct Source<T> {
    name: &'static str,
    /// `None` once the file has ended. A run that is in progress may append to it later.
    lines: Option<Lines<BufReader<File>>>,
    /// The error that has ended the file, until it is reported.
    error: Option<io::Error>,
    next: Option<T>,
    /// The number of the line that `next` is from, starting at 1.
    line_number: u64,
    malformed_lines: u64,
}

impl<T> Source<T> {
    /// Opens the file `name`, which counts as empty if it does not exist or is not `wanted`.
    fn open(directory: &Path, name: &'static str, wanted: &[&str]) -> Source<T> {
        let mut source = Source {
            name,
            lines: None,
            error: None,
            next: None,
            line_number: 0,
            malformed_lines: 0,
        };
        if wanted.contains(&name) {
            match regular_file::open(&directory.join(name)) {
                Ok(file) => {
                    source.lines =
                        Some(Lines::new(BufReader::with_capacity(READ_BUFFER_SIZE, file)));
                }
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                Err(error) => source.error = Some(error),
            }
        }
        source
    }

    /// Reads lines until there is a next record or the file ends.
    fn fill(&mut self, mut parse: impl FnMut(Line) -> Parsed<T>) -> io::Result<()> {
        while self.next.is_none()
            && let Some(lines) = &mut self.lines
        {
            match lines.read() {
                Ok(Some(line)) => {
                    self.line_number += 1;
                    match parse(line) {
                        Parsed::Record(record) => self.next = Some(record),
                        Parsed::Skipped => {}
                        Parsed::Malformed => self.malformed_lines += 1,
                    }
                }
                end => {
                    self.error = end.err();
                    self.lines = None;
                }
            }
        }

        match self.error.take() {
            Some(error) => Err(io::Error::new(
                error.kind(),
                format!("{}: {error}", self.name),
            )),
            None => Ok(()),
        }
    }

    /// Takes the next record, unless it comes after the line `last_line`.
    fn take_up_to(&mut self, last_line: u64) -> Option<T> {
        if self.line_number > last_line {
            return None;
        }
        self.next.take()
    }
}

fn parse_history_line(line: Line) -> Option<StoredEvent> {
    Some(match HistoryRecord::parse(line.text)? {
        HistoryRecord::Operation(operation) => StoredEvent {
            offset: Some(line.offset_of(operation.value.as_bytes())),
            event: Event {
                time: Time(operation.time),
                kind: EventKind::Operation(operation.into()),
            },
        },
        HistoryRecord::Fault(fault) => StoredEvent {
            offset: None,
            event: Event {
                time: Time(fault.time),
                kind: EventKind::Fault(fault.into()),
            },
        },
    })
}

/// The event of a line of the message journal. There is none if the line is malformed, or if it
/// refers to a message about which nothing is known.
struct LatestEvent(Option<StoredEvent>);

impl LatestEvent {
    fn set(&mut self, time: Nanos, kind: EventKind) -> &mut StoredEvent {
        let time = Time(time);
        self.0.insert(StoredEvent {
            event: Event { time, kind },
            offset: None,
        })
    }
}

impl Observer for LatestEvent {
    type Message = Arc<Message>;

    fn on_send(&mut self, at: Stamp, sent: &SentMessage) -> Option<Arc<Message>> {
        let message = new_message(at.id, Some(Time(at.time)), sent);
        let stored = self.set(at.time, EventKind::Send(Arc::clone(&message)));
        stored.offset = at.body_offset;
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
    let body = message.body.and_then(|body| str::from_utf8(body).ok());
    let header: Option<Header> = match body {
        Some(body) => serde_json::from_str(body).ok(),
        None => message
            .header
            .and_then(|json| serde_json::from_slice(json).ok()),
    };
    let header = header.as_ref();
    Arc::new(Message {
        id,
        src: message.src.as_ref().to_owned(),
        dest: message.dest.as_ref().to_owned(),
        sent,
        kind: header
            .map(|header| header.kind.to_string())
            .filter(|kind| !kind.is_empty()),
        msg_id: header.and_then(|header| header.msg_id?.get().parse().ok()),
        in_reply_to: header.and_then(Header::in_reply_to),
        size: message
            .segment()
            .map_or(message.size, |segment| segment.bytes),
        is_segment: message.is_segment,
        body: body.map(str::to_owned),
    })
}
