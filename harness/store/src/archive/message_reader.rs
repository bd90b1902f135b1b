//! Builds the table of a run's messages from the records of its journal.

use rustc_hash::FxHashMap;
use swelkie_checkers::Nanos;
use swelkie_engine::{Omitted, services};
use swelkie_protocol::NodeId;

use super::messages::{MessageOutcome, Messages, NONE, Role, Row, Window};
use crate::timeline::{EventKind, Message, StoredEvent};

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

pub(super) struct MessageReader {
    pub messages: Messages,
    window: Window,
    /// `true` once a message has fallen outside the end of the window.
    is_past_window: bool,
    endpoints: NameTable,
    kinds: NameTable,
    reasons: NameTable,
    faults: NameTable,
    /// By message id, the rows of the copies in flight, with the original before its duplicates.
    in_flight: FxHashMap<u64, Vec<u32>>,
    /// The row of each request.
    requests: FxHashMap<RequestKey, u32>,
}

impl MessageReader {
    pub(super) fn new(nodes: &[String], window: Window) -> MessageReader {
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
            in_flight: FxHashMap::default(),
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
    fn link_to_request(&mut self, message: &Message, src: u32, dest: u32, row: u32) -> Option<u32> {
        let request = message.in_reply_to.and_then(|msg_id| {
            let key = RequestKey {
                src: dest,
                dest: src,
                msg_id,
            };
            self.requests.get(&key).copied()
        });
        if let Some(msg_id) = message.msg_id {
            self.requests.insert(RequestKey { src, dest, msg_id }, row);
        }
        request
    }

    fn complete(&mut self, time: Nanos, id: u64, outcome: MessageOutcome) -> Option<u32> {
        // The journal does not say which copy of a message arrived, so complete the oldest row.
        let rows = self.in_flight.get_mut(&id)?;
        let index = rows.remove(0);
        if rows.is_empty() {
            self.in_flight.remove(&id);
        }

        let row = &mut self.messages.rows[index as usize];
        row.completed = Some(time);
        row.outcome = outcome;
        Some(index)
    }

    fn intern_endpoint(&mut self, name: &str) -> u32 {
        let index = self.endpoints.intern(name, &mut self.messages.endpoints);
        if self.messages.roles.len() < self.messages.endpoints.len() {
            self.messages.roles.push(role(name));
        }
        index
    }

    /// Updates the table with the next event of the run. Returns the row that the event is about.
    pub(super) fn add(&mut self, stored: &StoredEvent) -> Option<u32> {
        let time = stored.event.time.nanos();
        match &stored.event.kind {
            EventKind::Send(message) => self.add_send(time, message, stored.offset),
            EventKind::Duplicate { message, .. } => {
                let copies = self.in_flight.get_mut(&message.id)?;
                let rows = &mut self.messages.rows;
                let row = rows.len() as u32;
                rows.push(Row {
                    sent: time,
                    is_duplicate: true,
                    ..rows[copies[0] as usize]
                });
                copies.push(row);
                Some(row)
            }
            EventKind::Deliver(message) => {
                self.complete(time, message.id, MessageOutcome::Delivered)
            }
            EventKind::Drop {
                message,
                reason,
                fault,
            } if self.in_flight.contains_key(&message.id) => {
                let messages = &mut self.messages;
                let reason = self.reasons.intern(reason.as_str(), &mut messages.reasons);
                let fault = fault
                    .as_ref()
                    .map_or(NONE, |name| self.faults.intern(name, &mut messages.faults));
                self.complete(time, message.id, MessageOutcome::Dropped { reason, fault })
            }
            // Omitted bodies need no entry here, because each row shows whether it has a body.
            &EventKind::Omit(omitted) if omitted != Omitted::Bodies => {
                self.messages.omissions.messages = Some((time, omitted));
                None
            }
            _ => None,
        }
    }

    /// Adds a row for a message. The row has the offset of the body within the journal, not a copy.
    fn add_send(
        &mut self,
        time: Nanos,
        message: &Message,
        body_offset: Option<u64>,
    ) -> Option<u32> {
        if !self.admit(time) {
            return None;
        }
        let row = self.messages.rows.len() as u32;
        let src = self.intern_endpoint(&message.src);
        let dest = self.intern_endpoint(&message.dest);
        let kind = message.kind.as_deref().unwrap_or_default();
        let request = self.link_to_request(message, src, dest, row);

        self.messages.omissions.bodies += u64::from(message.body.is_none());
        self.messages.rows.push(Row {
            id: message.id,
            sent: time,
            completed: None,
            src,
            dest,
            kind: self.kinds.intern(kind, &mut self.messages.kinds),
            outcome: MessageOutcome::InFlight,
            request: request.unwrap_or(NONE),
            size: message.body.as_ref().map_or(0, |body| body.len() as u32),
            wire_size: message.size as u32,
            is_duplicate: false,
            body_offset,
        });
        self.in_flight.insert(message.id, vec![row]);
        Some(row)
    }

    /// Returns `true` if the rest of the journal cannot change the rows.
    pub(super) fn is_done(&self) -> bool {
        self.is_past_window && self.in_flight.is_empty()
    }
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
