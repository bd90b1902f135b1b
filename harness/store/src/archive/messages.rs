//! Every message of a run as a row, from `messages.jsonl`.
//!
//! ```text
//!   send 12 ─┬─────────────────► deliver 12        one row
//!   duplicate 12 ──────► drop 12                   one more, a copy
//! ```
//!
//! Rows are in the order of sending. Bodies stay in the file and are read when they are
//! asked for, so a million messages take some 80 MB.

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

/// No row, no fault, no time.
pub const NONE: u32 = u32::MAX;

/// Which messages to read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Window {
    /// Messages sent at this time or later.
    pub from: Nanos,
    /// Messages sent before this time.
    pub to: Nanos,
    /// At most so many of them, the first ones.
    pub limit: usize,
}

impl Window {
    /// All messages.
    pub const ALL: Window = Window {
        from: 0,
        to: Nanos::MAX,
        limit: usize::MAX,
    };

    /// The first so many messages.
    #[must_use]
    pub fn first(limit: usize) -> Window {
        Window {
            limit,
            ..Window::ALL
        }
    }
}

/// The messages of a run. Numbers in rows are indices into the lists of names.
#[derive(Debug, Default)]
pub struct Messages {
    /// Who sends and receives: the nodes as the run names them, then everybody else in
    /// the order of appearance.
    pub ends: Vec<String>,
    /// What each of them is.
    pub roles: Vec<Role>,
    /// The types of bodies; the empty one where a body has none or was not recorded.
    pub kinds: Vec<String>,
    /// Why messages were dropped: `cut`, `loss`, `node-down`, …
    pub reasons: Vec<String>,
    /// The faults that dropped or duplicated messages, by name.
    pub faults: Vec<String>,
    /// A row for each message and each copy, in the order of sending.
    pub rows: Vec<Row>,
    /// What is not in the rows.
    pub left_out: LeftOut,
    pub(super) file: Option<File>,
}

/// What somebody who sends or receives is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Role {
    /// A node of the run.
    Node,
    /// One of Swelkie's services.
    Service,
    /// A client.
    Client,
    /// A name that nobody has: messages to it are dropped.
    Stranger,
}

/// One message, or one copy of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Row {
    /// Its number in the journal. A copy has the number of its original.
    pub id: u64,
    /// When it was sent.
    pub sent: Nanos,
    /// When it was delivered or dropped; none if that was not seen.
    pub ended: Option<Nanos>,
    /// Who wrote it, whatever sender it names.
    pub src: u32,
    /// Whom it is for.
    pub dest: u32,
    /// The type of its body.
    pub kind: u32,
    /// What became of it.
    pub fate: MessageOutcome,
    /// The row of the message that it replies to (`in_reply_to`); [`NONE`] if there is none.
    pub cause: u32,
    /// Bytes of its body.
    pub size: u32,
    /// Whether a fault made it out of another.
    pub copy: bool,
    /// Where its body stands in the file; none where bodies were left out.
    pub(super) body: Option<u64>,
}

impl Row {
    /// Whether its body was recorded.
    #[must_use]
    pub fn has_body(&self) -> bool {
        self.body.is_some()
    }
}

/// What became of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MessageOutcome {
    /// It was on its way when the recording ended.
    InFlight,
    /// It was delivered.
    Delivered,
    /// It was dropped.
    Dropped {
        /// The reason.
        why: u32,
        /// The fault that did it, or [`NONE`].
        fault: u32,
    },
}

/// What is missing from the rows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LeftOut {
    /// Messages sent from this moment on were not read, for the window's limit.
    pub since: Option<Nanos>,
    /// Messages without a body: the journal was full.
    pub bodies: u64,
    /// Since when fewer messages are in the journal, or none.
    pub messages: Option<(Nanos, Omitted)>,
    /// Lines that are none of ours, a torn last one included.
    pub lines: u64,
}

impl Messages {
    /// Who is whose neighbour, as the first `topology` request says: pairs of nodes. All nodes
    /// are told the same.
    #[must_use]
    pub fn topology(&self) -> Option<BTreeSet<(usize, usize)>> {
        #[derive(Deserialize)]
        struct Request {
            topology: BTreeMap<String, Option<Vec<String>>>,
        }
        let kind = self.kinds.iter().position(|kind| kind == "topology")?;
        let of_client = |row: &&Row| self.roles[row.src as usize] == Role::Client;
        let mut requests = self.rows.iter().filter(|row| row.kind as usize == kind);
        let body = self.body(requests.find(of_client)?).ok()??;
        let request: Request = serde_json::from_str(&body).ok()?;
        let ends = self.ends.iter().map(String::as_str).zip(0..);
        let nodes: FxHashMap<&str, usize> = ends
            .filter(|(_, end)| self.roles[*end] == Role::Node)
            .collect();
        let node = |name: &str| nodes.get(name).copied();
        let mut links = BTreeSet::new();
        for (one, neighbours) in &request.topology {
            let others = neighbours.iter().flatten().filter_map(|other| node(other));
            links.extend(others.filter_map(|other| Some((node(one)?, other))));
        }
        Some(links)
    }

    /// Those of a run that recorded none.
    pub(super) fn none(nodes: &[String]) -> Messages {
        MessageReader::new(nodes, Window::ALL).messages
    }

    /// Reads a journal.
    ///
    /// # Errors
    /// What reading gives.
    pub fn read(file: File, nodes: &[String], window: &Window) -> io::Result<Messages> {
        let mut reader = MessageReader::new(nodes, *window);
        let source = BufReader::with_capacity(1 << 18, file.try_clone()?);
        let mut lines = Lines::new(source);
        while !reader.done
            && let Some(line) = lines.read()?
        {
            match line.record() {
                Some(record) => reader.take(&record, &line),
                None => reader.messages.left_out.lines += 1,
            }
        }
        reader.messages.file = Some(file);
        Ok(reader.messages)
    }

    /// The body of a message, JSON text; none where bodies were left out.
    ///
    /// # Errors
    /// What reading gives.
    pub fn body(&self, row: &Row) -> io::Result<Option<String>> {
        let (Some(file), Some(at)) = (&self.file, row.body) else {
            return Ok(None);
        };
        let mut body = vec![0; row.size as usize];
        file.read_exact_at(&mut body, at)?;
        Ok(Some(String::from_utf8_lossy(&body).into_owned()))
    }

    /// Reads bodies one after the other, for whoever wants all of them.
    #[must_use]
    pub fn bodies(&self) -> Bodies<'_> {
        Bodies::of(self)
    }

    /// The name of an endpoint.
    #[must_use]
    pub fn end(&self, end: u32) -> &str {
        &self.ends[end as usize]
    }
}

/// Numbers for names, in the order of appearance.
#[derive(Default)]
struct NameTable(FxHashMap<String, u32>);

impl NameTable {
    fn number(&mut self, name: &str, list: &mut Vec<String>) -> u32 {
        if let Some(&number) = self.0.get(name) {
            return number;
        }
        let number = list.len() as u32;
        list.push(name.to_owned());
        self.0.insert(name.to_owned(), number);
        number
    }
}

struct MessageReader {
    messages: Messages,
    window: Window,
    done: bool,
    ends: NameTable,
    kinds: NameTable,
    reasons: NameTable,
    faults: NameTable,
    /// The rows that are on their way, the original first.
    in_flight: InFlight<Vec<u32>>,
    /// By sender, receiver and `msg_id`: the row.
    requests: FxHashMap<(u32, u32, u64), u32>,
}

impl MessageReader {
    fn new(nodes: &[String], window: Window) -> MessageReader {
        let mut reader = MessageReader {
            messages: Messages::default(),
            window,
            done: false,
            ends: NameTable::default(),
            kinds: NameTable::default(),
            reasons: NameTable::default(),
            faults: NameTable::default(),
            in_flight: InFlight::default(),
            requests: FxHashMap::default(),
        };
        for node in nodes {
            reader.ends.number(node, &mut reader.messages.ends);
            reader.messages.roles.push(Role::Node);
        }
        reader
    }

    fn take(&mut self, record: &Record, line: &Line) {
        match &record.event {
            Event::Send(message) => {
                let Window { from, to, limit } = self.window;
                if record.at < from || self.messages.left_out.since.is_some() {
                    return;
                }
                if record.at >= to || self.messages.rows.len() >= limit {
                    if record.at < to {
                        self.messages.left_out.since = Some(record.at);
                    }
                    self.window.to = 0;
                    self.done = self.in_flight.is_empty();
                    return;
                }
                self.sent(record, message, line);
            }
            Event::Duplicate => self.duplicated(record),
            Event::Deliver(_) => self.ended(record, MessageOutcome::Delivered),
            Event::Omit(Omitted::Bodies) => {}
            Event::Omit(what) => self.messages.left_out.messages = Some((record.at, *what)),
            Event::Drop { why, fault } => {
                let why = self.reasons.number(why, &mut self.messages.reasons);
                let fault = fault.as_ref().map_or(NONE, |fault| {
                    self.faults.number(fault, &mut self.messages.faults)
                });
                self.ended(record, MessageOutcome::Dropped { why, fault });
            }
        }
    }

    fn sent(&mut self, record: &Record, message: &SentMessage, line: &Line) {
        let row = self.messages.rows.len() as u32;
        let (src, dest) = (self.end(&message.src), self.end(&message.dest));
        let body = message.body;
        let header: Option<Header> =
            body.and_then(|body| serde_json::from_str(str::from_utf8(body).ok()?).ok());
        let kind = header.as_ref().map_or("", |header| &header.kind);
        let kind = self.kinds.number(kind, &mut self.messages.kinds);
        let header = header.as_ref();
        let replies_to = header.and_then(|header| header.in_reply_to());
        let cause = replies_to.and_then(|id| self.requests.get(&(dest, src, id)));
        let cause = cause.copied().unwrap_or(NONE);
        if let Some(id) = header.and_then(|header| number(header.msg_id)) {
            self.requests.insert((src, dest, id), row);
        }
        self.messages.left_out.bodies += u64::from(body.is_none());
        self.messages.rows.push(Row {
            id: record.id,
            sent: record.at,
            ended: None,
            src,
            dest,
            kind,
            fate: MessageOutcome::InFlight,
            cause,
            size: body.map_or(0, |body| body.len() as u32),
            copy: false,
            body: body.map(|body| {
                line.begin + (body.as_ptr() as usize - line.text.as_ptr() as usize) as u64
            }),
        });
        self.in_flight.send(record.id, vec![row]);
    }

    fn duplicated(&mut self, record: &Record) {
        let Some(rows) = self.in_flight.follow(record) else {
            return;
        };
        let row = self.messages.rows.len() as u32;
        let original = self.messages.rows[rows[0] as usize];
        rows.push(row);
        self.messages.rows.push(Row {
            sent: record.at,
            copy: true,
            ..original
        });
    }

    fn ended(&mut self, record: &Record, fate: MessageOutcome) {
        let Some(rows) = self.in_flight.follow(record) else {
            return;
        };
        let row = &mut self.messages.rows[rows.remove(0) as usize];
        row.ended = Some(record.at);
        row.fate = fate;
        self.done = self.window.to == 0 && self.in_flight.is_empty();
    }

    fn end(&mut self, name: &str) -> u32 {
        let number = self.ends.number(name, &mut self.messages.ends);
        if self.messages.roles.len() < self.messages.ends.len() {
            self.messages.roles.push(role(name));
        }
        number
    }
}

/// What a name that is no node's belongs to.
fn role(name: &str) -> Role {
    let digits = name.strip_prefix('c').filter(|rest| !rest.is_empty());
    if digits.is_some_and(|digits| digits.bytes().all(|byte| byte.is_ascii_digit())) {
        Role::Client
    } else if services::all().iter().any(|service| service.name() == name) {
        Role::Service
    } else {
        Role::Stranger
    }
}

fn number(raw: Option<&RawValue>) -> Option<u64> {
    raw.and_then(|raw| raw.get().parse().ok())
}
