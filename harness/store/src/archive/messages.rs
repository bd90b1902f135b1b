//! A table of a run's messages, read from `messages.jsonl`.
//!
//! ```text
//!   send 12 ─┬─────────────────► deliver 12        one row
//!            duplicate 12 ──────► drop 12          a second row, for the duplicate
//! ```
//!
//! Rows are in send order. Bodies stay in the file and are read on demand, so a million messages
//! take about 80 MB of memory.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, BufReader};
use std::os::unix::fs::FileExt as _;

use rustc_hash::FxHashMap;
use serde::Deserialize;
use serde_json::value::RawValue;
use swelkie_checkers::Nanos;
use swelkie_engine::{Omitted, services};
use swelkie_protocol::Header;

use super::bodies::Bodies;
use crate::journal::{Event, InFlight, Line, Lines, Record, SentMessage};

/// The sentinel for an absent index, such as that of a row or a fault.
pub const NONE: u32 = u32::MAX;

/// A selection of messages by send time and count.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Window {
    /// The earliest send time, inclusive.
    pub from: Nanos,
    /// The latest send time, exclusive.
    pub to: Nanos,
    /// The maximum number of rows. The earliest messages are kept.
    pub limit: usize,
}

impl Window {
    /// The window that selects every message.
    pub const ALL: Window = Window {
        from: 0,
        to: Nanos::MAX,
        limit: usize::MAX,
    };

    /// Returns a window that selects the first `limit` messages.
    #[must_use]
    pub fn first(limit: usize) -> Window {
        Window {
            limit,
            ..Window::ALL
        }
    }
}

/// The messages of a run. Rows refer to names by their index in the lists of this struct.
#[derive(Debug, Default)]
pub struct Messages {
    /// The names of senders and recipients: the run's nodes, then others in order of appearance.
    pub endpoints: Vec<String>,
    /// The role of each endpoint.
    pub roles: Vec<Role>,
    /// The message types. The empty string is used for bodies that lack one or were not recorded.
    pub kinds: Vec<String>,
    /// The drop reasons, such as `partition`, `loss` and `node-down`.
    pub reasons: Vec<String>,
    /// The names of the faults that dropped messages.
    pub faults: Vec<String>,
    /// One row per message and per duplicate, in send order.
    pub rows: Vec<Row>,
    /// The parts of the run that the rows do not cover.
    pub omissions: Omissions,
    pub(super) file: Option<File>,
}

/// The role of a message's sender or recipient.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Role {
    /// A node under test.
    Node,
    /// One of Swelkie's services, such as `lin-kv`.
    Service,
    /// A client.
    Client,
    /// An id that belongs to no endpoint. Messages to it are dropped.
    Unknown,
}

/// A message, or a duplicate of one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Row {
    /// The message's id in the journal. A duplicate has the id of its original.
    pub id: u64,
    /// The send time.
    pub sent: Nanos,
    /// The time of the delivery or drop, if one was recorded.
    pub completed: Option<Nanos>,
    /// The actual sender, regardless of the `src` it claims, as an index into the endpoints.
    pub src: u32,
    /// The recipient, as an index into the endpoints.
    pub dest: u32,
    /// The message type, as an index into [`Messages::kinds`].
    pub kind: u32,
    /// The outcome of the transmission.
    pub outcome: MessageOutcome,
    /// The row of the request that `in_reply_to` refers to, or [`NONE`].
    pub request: u32,
    /// The size of the body in bytes, or 0 if the body was not recorded.
    pub size: u32,
    /// `true` if a fault created this message by duplicating another.
    pub is_duplicate: bool,
    /// The file offset of the body, or `None` if the body was not recorded.
    pub(super) body_offset: Option<u64>,
}

impl Row {
    /// Returns `true` if the body was recorded.
    #[must_use]
    pub fn has_body(&self) -> bool {
        self.body_offset.is_some()
    }
}

/// The outcome of sending a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MessageOutcome {
    /// The message was still in flight when the recording ended.
    InFlight,
    /// The message was delivered.
    Delivered,
    /// The message was dropped.
    Dropped {
        /// An index into [`Messages::reasons`].
        reason: u32,
        /// An index into [`Messages::faults`], or [`NONE`] if no fault dropped the message.
        fault: u32,
    },
}

/// The data that is missing from a [`Messages`] table.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Omissions {
    /// The send time of the first message that was skipped because of [`Window::limit`].
    pub since: Option<Nanos>,
    /// The number of messages that were recorded without a body because the journal was full.
    pub bodies: u64,
    /// The time from which the journal omits some or all messages, and what it omits.
    pub messages: Option<(Nanos, Omitted)>,
    /// The number of malformed lines, including a truncated last line.
    pub lines: u64,
}

impl Messages {
    /// Returns the topology as `(node, neighbor)` pairs of node indices.
    ///
    /// All nodes receive the same topology, so this reads the first `topology` request. Returns
    /// `None` if there is no such request or its body cannot be read.
    #[must_use]
    pub fn topology(&self) -> Option<BTreeSet<(usize, usize)>> {
        #[derive(Deserialize)]
        struct Request {
            topology: BTreeMap<String, Option<Vec<String>>>,
        }
        let kind = self.kinds.iter().position(|kind| kind == "topology")?;
        let is_from_client = |row: &&Row| self.roles[row.src as usize] == Role::Client;
        let mut requests = self.rows.iter().filter(|row| row.kind as usize == kind);
        let body = self.body(requests.find(is_from_client)?).ok()??;
        let request: Request = serde_json::from_str(&body).ok()?;
        let endpoints = self.endpoints.iter().map(String::as_str).zip(0..);
        let nodes: FxHashMap<&str, usize> = endpoints
            .filter(|(_, endpoint)| self.roles[*endpoint] == Role::Node)
            .collect();
        let node = |name: &str| nodes.get(name).copied();
        let mut links = BTreeSet::new();
        for (name, neighbors) in &request.topology {
            let others = neighbors.iter().flatten().filter_map(|other| node(other));
            links.extend(others.filter_map(|other| Some((node(name)?, other))));
        }
        Some(links)
    }

    /// Returns the empty table of a run that recorded no messages.
    pub(super) fn empty(nodes: &[String]) -> Messages {
        MessageReader::new(nodes, Window::ALL).messages
    }

    /// Reads the messages within `window` from a journal file.
    ///
    /// # Errors
    /// Returns an error if the file cannot be read.
    pub fn read(file: File, nodes: &[String], window: &Window) -> io::Result<Messages> {
        let mut reader = MessageReader::new(nodes, *window);
        let source = BufReader::with_capacity(1 << 18, file.try_clone()?);
        let mut lines = Lines::new(source);
        while !reader.done
            && let Some(line) = lines.read()?
        {
            match line.record() {
                Some(record) => reader.handle_record(&record, &line),
                None => reader.messages.omissions.lines += 1,
            }
        }
        reader.messages.file = Some(file);
        Ok(reader.messages)
    }

    /// Returns the body of a message as JSON text, or `None` if the body was not recorded.
    ///
    /// # Errors
    /// Returns an error if the journal cannot be read.
    pub fn body(&self, row: &Row) -> io::Result<Option<String>> {
        let (Some(file), Some(offset)) = (&self.file, row.body_offset) else {
            return Ok(None);
        };
        let mut body = vec![0; row.size as usize];
        file.read_exact_at(&mut body, offset)?;
        Ok(Some(String::from_utf8_lossy(&body).into_owned()))
    }

    /// Returns a buffered reader, which is faster than [`Messages::body`] for reading many bodies.
    #[must_use]
    pub fn bodies(&self) -> Bodies<'_> {
        Bodies::new(self)
    }

    /// Returns the name of an endpoint.
    ///
    /// # Panics
    /// Panics if the index is out of bounds.
    #[must_use]
    pub fn endpoint_name(&self, endpoint_name: u32) -> &str {
        &self.endpoints[endpoint_name as usize]
    }
}

/// A string interner that assigns indices in order of appearance.
#[derive(Default)]
struct NameTable(FxHashMap<String, u32>);

impl NameTable {
    fn intern(&mut self, name: &str, list: &mut Vec<String>) -> u32 {
        if let Some(&index) = self.0.get(name) {
            return index;
        }
        let index = list.len() as u32;
        list.push(name.to_owned());
        self.0.insert(name.to_owned(), index);
        index
    }
}

struct MessageReader {
    messages: Messages,
    window: Window,
    done: bool,
    endpoints: NameTable,
    kinds: NameTable,
    reasons: NameTable,
    faults: NameTable,
    /// The rows of each message in flight, with the original before its duplicates.
    in_flight: InFlight<Vec<u32>>,
    /// The row of each request, keyed by sender, recipient and `msg_id`.
    requests: FxHashMap<(u32, u32, u64), u32>,
}

impl MessageReader {
    fn new(nodes: &[String], window: Window) -> MessageReader {
        let mut reader = MessageReader {
            messages: Messages::default(),
            window,
            done: false,
            endpoints: NameTable::default(),
            kinds: NameTable::default(),
            reasons: NameTable::default(),
            faults: NameTable::default(),
            in_flight: InFlight::default(),
            requests: FxHashMap::default(),
        };
        for node in nodes {
            reader
                .endpoints
                .intern(node, &mut reader.messages.endpoints);
            reader.messages.roles.push(Role::Node);
        }
        reader
    }

    fn handle_record(&mut self, record: &Record, line: &Line) {
        match &record.event {
            Event::Send(message) => {
                let Window { from, to, limit } = self.window;
                if record.time < from || self.messages.omissions.since.is_some() {
                    return;
                }
                if record.time >= to || self.messages.rows.len() >= limit {
                    if record.time < to {
                        self.messages.omissions.since = Some(record.time);
                    }
                    self.window.to = 0;
                    self.done = self.in_flight.is_empty();
                    return;
                }
                self.on_send(record, message, line);
            }
            Event::Duplicate => self.on_duplicate(record),
            Event::Deliver(_) => self.on_completion(record, MessageOutcome::Delivered),
            Event::Omit(Omitted::Bodies) => {}
            Event::Omit(omitted) => {
                self.messages.omissions.messages = Some((record.time, *omitted))
            }
            Event::Drop { reason, fault } => {
                let reason = self.reasons.intern(reason, &mut self.messages.reasons);
                let fault = fault.as_ref().map_or(NONE, |fault| {
                    self.faults.intern(fault, &mut self.messages.faults)
                });
                self.on_completion(record, MessageOutcome::Dropped { reason, fault });
            }
        }
    }

    fn on_send(&mut self, record: &Record, message: &SentMessage, line: &Line) {
        let row = self.messages.rows.len() as u32;
        let (src, dest) = (
            self.intern_endpoint(&message.src),
            self.intern_endpoint(&message.dest),
        );
        let body = message.body;
        let header: Option<Header> =
            body.and_then(|body| serde_json::from_str(str::from_utf8(body).ok()?).ok());
        let kind = header.as_ref().map_or("", |header| &header.kind);
        let kind = self.kinds.intern(kind, &mut self.messages.kinds);
        let header = header.as_ref();
        let in_reply_to = header.and_then(|header| header.in_reply_to());
        let request = in_reply_to.and_then(|id| self.requests.get(&(dest, src, id)));
        let request = request.copied().unwrap_or(NONE);
        if let Some(id) = header.and_then(|header| parse_id(header.msg_id)) {
            self.requests.insert((src, dest, id), row);
        }
        self.messages.omissions.bodies += u64::from(body.is_none());
        self.messages.rows.push(Row {
            id: record.id,
            sent: record.time,
            completed: None,
            src,
            dest,
            kind,
            outcome: MessageOutcome::InFlight,
            request,
            size: body.map_or(0, |body| body.len() as u32),
            is_duplicate: false,
            body_offset: body.map(|body| {
                line.offset + (body.as_ptr() as usize - line.text.as_ptr() as usize) as u64
            }),
        });
        self.in_flight.send(record.id, vec![row]);
    }

    fn on_duplicate(&mut self, record: &Record) {
        let Some(rows) = self.in_flight.update(record) else {
            return;
        };
        let row = self.messages.rows.len() as u32;
        let original = self.messages.rows[rows[0] as usize];
        rows.push(row);
        self.messages.rows.push(Row {
            sent: record.time,
            is_duplicate: true,
            ..original
        });
    }

    fn on_completion(&mut self, record: &Record, outcome: MessageOutcome) {
        let Some(rows) = self.in_flight.update(record) else {
            return;
        };
        let row = &mut self.messages.rows[rows.remove(0) as usize];
        row.completed = Some(record.time);
        row.outcome = outcome;
        self.done = self.window.to == 0 && self.in_flight.is_empty();
    }

    fn intern_endpoint(&mut self, name: &str) -> u32 {
        let index = self.endpoints.intern(name, &mut self.messages.endpoints);
        if self.messages.roles.len() < self.messages.endpoints.len() {
            self.messages.roles.push(role(name));
        }
        index
    }
}

/// Returns the role of an endpoint that is not a node.
fn role(name: &str) -> Role {
    let digits = name.strip_prefix('c').filter(|rest| !rest.is_empty());
    if digits.is_some_and(|digits| digits.bytes().all(|byte| byte.is_ascii_digit())) {
        Role::Client
    } else if services::all().iter().any(|service| service.name() == name) {
        Role::Service
    } else {
        Role::Unknown
    }
}

fn parse_id(raw: Option<&RawValue>) -> Option<u64> {
    raw.and_then(|raw| raw.get().parse().ok())
}
