//! Formats an entry of `swelkie show --timeline` as JSON. The guide's `files.md` describes the
//! fields.

use serde::Serialize;
use serde_json::value::RawValue;
use swelkie_engine::{DropReason, Omitted};
use swelkie_faults::FaultEdge;
use swelkie_protocol::Time;
use swelkie_store::timeline::{Event, EventKind, Message, ProcessEvent};

use super::entries::Entry;
use super::excerpt::Relevance;

#[derive(Serialize)]
pub(super) struct Object<'a> {
    time: Time,
    #[serde(flatten)]
    fields: Fields<'a>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    evidence: bool,
}

#[derive(Serialize)]
#[serde(tag = "event", rename_all = "lowercase")]
enum Fields<'a> {
    Operation {
        #[serde(rename = "type")]
        kind: &'static str,
        op: usize,
        process: u64,
        client: &'a str,
        node: &'a str,
        f: &'a str,
        value: Option<&'a RawValue>,
        #[serde(skip_serializing_if = "Option::is_none")]
        error: Option<&'a (String, String)>,
    },
    Message {
        id: u64,
        src: &'a str,
        dest: &'a str,
        sent: Option<Time>,
        outcomes: Vec<Outcome<'a>>,
        body: Option<&'a RawValue>,
    },
    Fault {
        f: &'static str,
        fault: &'a str,
        value: &'a str,
    },
    Omit {
        what: Omitted,
    },
    /// The fields are those of `events.jsonl`, which include `event`.
    #[serde(untagged)]
    Process(&'a ProcessEvent),
}

/// The delivery or drop of one copy of a message.
#[derive(Serialize)]
#[serde(tag = "event", rename_all = "lowercase")]
enum Outcome<'a> {
    Deliver {
        time: Time,
    },
    Drop {
        time: Time,
        reason: DropReason,
        #[serde(skip_serializing_if = "Option::is_none")]
        fault: Option<&'a str>,
    },
}

impl<'a> Object<'a> {
    pub(super) fn new(entry: &'a Entry, relevance: Relevance) -> Object<'a> {
        Object {
            time: entry.event.time,
            fields: Fields::new(entry),
            evidence: relevance == Relevance::Evidence,
        }
    }
}

impl<'a> Fields<'a> {
    /// Returns the JSON fields that are specific to the kind of `entry`.
    fn new(entry: &'a Entry) -> Fields<'a> {
        match &entry.event.kind {
            EventKind::Operation(operation) => Fields::Operation {
                kind: operation.kind.as_str(),
                op: operation.op,
                process: operation.process,
                client: &operation.client,
                node: &operation.node,
                f: &operation.f,
                value: raw(&operation.value),
                error: operation.error.as_ref(),
            },
            EventKind::Fault(fault) => Fields::Fault {
                f: match fault.edge {
                    FaultEdge::Start => "begin",
                    FaultEdge::End => "end",
                },
                fault: &fault.name,
                value: &fault.summary,
            },
            EventKind::Send(message)
            | EventKind::Deliver(message)
            | EventKind::Duplicate { message, .. }
            | EventKind::Drop { message, .. } => Fields::for_message(message, entry),
            EventKind::Process(process) => Fields::Process(process),
            EventKind::Omit(what) => Fields::Omit { what: *what },
        }
    }

    fn for_message(message: &'a Message, entry: &'a Entry) -> Fields<'a> {
        let entries = std::iter::once(entry).chain(&entry.outcomes);
        Fields::Message {
            id: message.id,
            src: &message.src,
            dest: &message.dest,
            sent: message.sent,
            outcomes: entries
                .filter_map(|entry| Outcome::new(&entry.event))
                .collect(),
            body: entry.body().and_then(raw),
        }
    }
}

impl<'a> Outcome<'a> {
    /// Returns `None` unless `event` is a delivery or a drop.
    fn new(event: &'a Event) -> Option<Outcome<'a>> {
        let time = event.time;
        match &event.kind {
            EventKind::Deliver(_) => Some(Outcome::Deliver { time }),
            EventKind::Drop { reason, fault, .. } => Some(Outcome::Drop {
                time,
                reason: *reason,
                fault: fault.as_deref(),
            }),
            _ => None,
        }
    }
}

/// Wraps JSON text, so that it is written unchanged and large numbers keep their digits.
fn raw(json: &str) -> Option<&RawValue> {
    serde_json::from_str(json).ok()
}
