//! Merges the three files of a journal.

use std::io::{self, BufRead, BufReader};
use std::path::Path;
use std::sync::Arc;

use swelkie_engine::journal::{EventRecord, HistoryRecord, LoggedEvent};
use swelkie_protocol::{Header, Time};

use super::{Event, EventKind, Message};
use crate::journal::{InFlight, Lines, MessageEvent, Record, SentMessage};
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
    in_flight: InFlight<Arc<Message>>,
}

impl Timeline {
    pub(crate) fn open(directory: &Path) -> io::Result<Timeline> {
        Ok(Timeline {
            history: Source::open(&directory.join(HISTORY))?,
            messages: Source::open(&directory.join(MESSAGES))?,
            event_log: Source::open(&directory.join(EVENTS))?,
            in_flight: InFlight::default(),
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
        self.history.fill(parse_history_line)?;
        self.messages
            .fill(|line| parse_message_line(line, &mut self.in_flight))?;
        self.event_log.fill(EventRecord::parse)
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
    fn fill(&mut self, mut parse: impl FnMut(&[u8]) -> Option<T>) -> io::Result<()> {
        while self.next.is_none()
            && let Some(lines) = &mut self.lines
        {
            match lines.read()? {
                Some(line) => {
                    self.line_number += 1;
                    self.next = parse(line.text);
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

/// Parses a line of the message journal. Returns `None` if it is malformed, or if it refers to a
/// message about which nothing is known.
fn parse_message_line(line: &[u8], in_flight: &mut InFlight<Arc<Message>>) -> Option<Event> {
    let record = Record::parse(line)?;
    let time = Time(record.time);
    let tracked = in_flight.update(&record).cloned();

    let kind = match record.event {
        MessageEvent::Send(sent) => {
            let message = new_message(record.id, Some(time), sent);
            in_flight.send(record.id, Arc::clone(&message));
            EventKind::Send(message)
        }
        MessageEvent::Duplicate { fault } => EventKind::Duplicate {
            message: tracked?,
            fault: fault.map(String::from),
        },
        MessageEvent::Deliver(None) => EventKind::Deliver(tracked?),
        // Past the size limit, a first delivery has the body that its send lacks.
        MessageEvent::Deliver(Some(delivered)) => {
            let sent = tracked.and_then(|message| message.sent);
            EventKind::Deliver(new_message(record.id, sent, delivered))
        }
        MessageEvent::Drop {
            reason,
            fault,
            endpoints,
        } => EventKind::Drop {
            message: match tracked {
                Some(message) => message,
                None => message_between(record.id, endpoints?.map(String::from)),
            },
            reason,
            fault: fault.map(String::from),
        },
        MessageEvent::Omit(omitted) => EventKind::Omit(omitted),
    };
    Some(Event { time, kind })
}

fn new_message(id: u64, sent: Option<Time>, message: SentMessage) -> Arc<Message> {
    let body = message
        .body
        .map(|body| String::from_utf8_lossy(body).into_owned());
    Arc::new(Message {
        id,
        src: message.src.into_owned(),
        dest: message.dest.into_owned(),
        sent,
        kind: body.as_deref().and_then(message_type),
        is_segment: message.is_segment,
        body,
    })
}

/// Returns a message of which the journal records only the endpoints.
fn message_between(id: u64, [src, dest]: [String; 2]) -> Arc<Message> {
    Arc::new(Message {
        id,
        src,
        dest,
        sent: None,
        kind: None,
        is_segment: false,
        body: None,
    })
}

fn message_type(body: &str) -> Option<String> {
    let header: Header = serde_json::from_str(body).ok()?;
    (!header.kind.is_empty()).then(|| header.kind.into_owned())
}
