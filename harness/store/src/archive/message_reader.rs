//! Builds the table of a run's messages from the records of its journal.

use std::fs::File;
use std::io::{self, BufReader};

use rustc_hash::FxHashMap;
use swelkie_checkers::Nanos;
use swelkie_engine::{DropReason, Omitted, services};
use swelkie_protocol::{Header, NodeId};

use super::messages::{MessageOutcome, Messages, NONE, Role, Row, Window};
use crate::journal::{self, Observer, SentMessage, Stamp};
use crate::layout::READ_BUFFER_SIZE;

impl Messages {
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
        let source = BufReader::with_capacity(READ_BUFFER_SIZE, file.try_clone()?);
        let pass = journal::read(source, &mut reader)?;

        reader.messages.omissions.lines = pass.malformed_lines + u64::from(pass.is_truncated);
        reader.messages.file = Some(file);
        Ok(reader.messages)
    }
}

/// A string interner that assigns indices in order of appearance.
#[derive(Default)]
struct NameTable(FxHashMap<String, u32>);

impl NameTable {
    /// Returns the index of `name` in `list`, to which it is appended if it is new.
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

/// The fields that identify a request, by which a reply is matched to it.
#[derive(PartialEq, Eq, Hash)]
struct RequestKey {
    src: u32,
    dest: u32,
    msg_id: u64,
}

struct MessageReader {
    messages: Messages,
    window: Window,
    /// `true` once a message has fallen outside the end of the window.
    is_past_window: bool,
    endpoints: NameTable,
    kinds: NameTable,
    reasons: NameTable,
    faults: NameTable,
    /// The number of rows that await their delivery or drop.
    incomplete: usize,
    /// The row of each request.
    requests: FxHashMap<RequestKey, u32>,
}

impl MessageReader {
    fn new(nodes: &[String], window: Window) -> MessageReader {
        let mut messages = Messages::default();
        let mut endpoints = NameTable::default();
        for node in nodes {
            endpoints.intern(node, &mut messages.endpoints);
            messages.roles.push(Role::Node);
        }
        MessageReader {
            messages,
            window,
            is_past_window: false,
            endpoints,
            kinds: NameTable::default(),
            reasons: NameTable::default(),
            faults: NameTable::default(),
            incomplete: 0,
            requests: FxHashMap::default(),
        }
    }

    /// Returns `true` if a message that is sent at `time` gets a row. Sets `is_past_window` if the
    /// message is too late for the window, or exceeds its limit on rows.
    fn admit(&mut self, time: Nanos) -> bool {
        if time < self.window.from || self.is_past_window {
            return false;
        }
        if time >= self.window.to {
            self.is_past_window = true;
        } else if self.messages.rows.len() >= self.window.limit {
            self.is_past_window = true;
            self.messages.omissions.since = Some(time);
        }
        !self.is_past_window
    }

    /// Returns the row of the request that the message in `row` replies to, and remembers the
    /// message if it can be replied to itself.
    fn link_to_request(&mut self, header: &Header, src: u32, dest: u32, row: u32) -> Option<u32> {
        let request = header.in_reply_to().and_then(|msg_id| {
            let key = RequestKey {
                src: dest,
                dest: src,
                msg_id,
            };
            self.requests.get(&key).copied()
        });
        if let Some(msg_id) = header.msg_id.and_then(|json| json.get().parse().ok()) {
            self.requests.insert(RequestKey { src, dest, msg_id }, row);
        }
        request
    }

    fn complete(&mut self, at: Stamp, rows: &mut Vec<u32>, outcome: MessageOutcome) {
        // The journal does not say which copy of a message arrived, so complete the oldest row.
        let row = &mut self.messages.rows[rows.remove(0) as usize];
        row.completed = Some(at.time);
        row.outcome = outcome;
        self.incomplete -= 1;
    }

    fn intern_endpoint(&mut self, name: &str) -> u32 {
        let index = self.endpoints.intern(name, &mut self.messages.endpoints);
        if self.messages.roles.len() < self.messages.endpoints.len() {
            self.messages.roles.push(role(name));
        }
        index
    }
}

impl Observer for MessageReader {
    /// The rows of the copies in flight, with the original before its duplicates.
    type Message = Vec<u32>;

    /// Adds a row for a message. The row has the offset of the body within the journal, not a copy.
    fn on_send(&mut self, at: Stamp, message: &SentMessage) -> Option<Vec<u32>> {
        if !self.admit(at.time) {
            return None;
        }
        let row = self.messages.rows.len() as u32;
        let src = self.intern_endpoint(&message.src);
        let dest = self.intern_endpoint(&message.dest);

        let header = message.body.and_then(parse_header);
        let kind = header.as_ref().map_or("", |header| &header.kind);
        let request = match &header {
            Some(header) => self.link_to_request(header, src, dest, row),
            None => None,
        };

        let size = message.body.map_or(0, |body| body.len() as u32);
        self.messages.omissions.bodies += u64::from(message.body.is_none());
        self.messages.rows.push(Row {
            id: at.id,
            sent: at.time,
            completed: None,
            src,
            dest,
            kind: self.kinds.intern(kind, &mut self.messages.kinds),
            outcome: MessageOutcome::InFlight,
            request: request.unwrap_or(NONE),
            size,
            wire_size: message
                .segment()
                .map_or(size, |segment| segment.bytes as u32),
            is_duplicate: false,
            body_offset: at.body_offset,
        });
        self.incomplete += 1;
        Some(vec![row])
    }

    fn on_duplicate(&mut self, at: Stamp, rows: &mut Vec<u32>, _: Option<&str>) {
        let original = self.messages.rows[rows[0] as usize];
        rows.push(self.messages.rows.len() as u32);
        self.messages.rows.push(Row {
            sent: at.time,
            is_duplicate: true,
            ..original
        });
        self.incomplete += 1;
    }

    fn on_deliver(&mut self, at: Stamp, rows: &mut Vec<u32>) {
        self.complete(at, rows, MessageOutcome::Delivered);
    }

    fn on_drop(&mut self, at: Stamp, rows: &mut Vec<u32>, reason: DropReason, fault: Option<&str>) {
        let messages = &mut self.messages;
        let reason = self.reasons.intern(reason.as_str(), &mut messages.reasons);
        let fault = fault.map_or(NONE, |name| self.faults.intern(name, &mut messages.faults));
        self.complete(at, rows, MessageOutcome::Dropped { reason, fault });
    }

    fn on_omit(&mut self, time: Nanos, omitted: Omitted) {
        // Omitted bodies need no entry here, because each row shows whether it has a body.
        if omitted != Omitted::Bodies {
            self.messages.omissions.messages = Some((time, omitted));
        }
    }

    fn is_done(&self) -> bool {
        self.is_past_window && self.incomplete == 0
    }
}

fn parse_header(body: &[u8]) -> Option<Header<'_>> {
    serde_json::from_str(str::from_utf8(body).ok()?).ok()
}

/// Returns the role of an endpoint that is not a node.
pub(super) fn role(name: &str) -> Role {
    if NodeId::is_client(name) {
        Role::Client
    } else if NodeId::server_of(name).is_some() {
        Role::Adapter
    } else if services::all().iter().any(|service| service.name() == name) {
        Role::Service
    } else {
        Role::Unknown
    }
}
