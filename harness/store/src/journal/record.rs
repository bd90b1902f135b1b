//! One line of `messages.jsonl`.

use std::borrow::Cow;

use serde::Deserialize;
use serde_json::value::RawValue;
use swelkie_checkers::Nanos;
use swelkie_engine::Omitted;
use swelkie_protocol::json::Str;

/// One event of the message journal.
#[derive(Debug, PartialEq)]
pub struct Record<'a> {
    /// Nanoseconds since the start of the run.
    pub time: Nanos,
    /// The id of the message.
    pub id: u64,
    /// The event's type and payload.
    pub event: Event<'a>,
}

/// The type and payload of a [`Record`].
#[derive(Debug, PartialEq)]
pub enum Event<'a> {
    /// The message was sent.
    Send(SentMessage<'a>),
    /// The message was delivered. Once the journal has reached its size limit, a delivery includes
    /// the message if it contained something new for the recipient.
    Deliver(Option<SentMessage<'a>>),
    /// The message was duplicated, so one more copy is in flight.
    Duplicate,
    /// The message was dropped.
    Drop {
        /// The reason, such as `partition` or `loss`.
        reason: Cow<'a, str>,
        /// The name of the fault that dropped the message.
        fault: Option<Cow<'a, str>>,
    },
    /// The journal omits some or all data from this point on.
    Omit(Omitted),
}

/// The endpoints and body of a message.
#[derive(Debug, PartialEq)]
pub struct SentMessage<'a> {
    /// The actual sender.
    pub src: Cow<'a, str>,
    /// The message's `src` field, if it differs from the actual sender.
    pub claimed_src: Option<Cow<'a, str>>,
    /// The recipient.
    pub dest: Cow<'a, str>,
    /// The body as JSON text, or `None` if it was omitted because of the journal's size limit.
    pub body: Option<&'a [u8]>,
}

impl<'a> Record<'a> {
    /// Parses a line. Returns `None` if the line is truncated or is not a record.
    #[must_use]
    pub fn parse(line: &'a [u8]) -> Option<Record<'a>> {
        let line: RecordFields = serde_json::from_str(str::from_utf8(line).ok()?).ok()?;
        let message = line
            .src
            .zip(line.dest)
            .map(|(Str(src), Str(dest))| SentMessage {
                src,
                claimed_src: line.claimed_src,
                dest,
                body: line.body.map(|body| body.get().as_bytes()),
            });
        let event = match &*line.event {
            "send" => Event::Send(message?),
            "deliver" => Event::Deliver(message),
            "duplicate" => Event::Duplicate,
            "drop" => Event::Drop {
                reason: line.reason?,
                fault: line.fault,
            },
            "omit" => Event::Omit(Omitted::parse(&line.what?)?),
            _ => return None,
        };
        Some(Record {
            time: line.time,
            id: line.id,
            event,
        })
    }
}

/// The union of the fields of all record types.
#[derive(Deserialize)]
struct RecordFields<'a> {
    time: Nanos,
    #[serde(borrow)]
    event: Cow<'a, str>,
    id: u64,
    #[serde(borrow)]
    src: Option<Str<'a>>,
    #[serde(borrow)]
    claimed_src: Option<Cow<'a, str>>,
    #[serde(borrow)]
    dest: Option<Str<'a>>,
    #[serde(borrow)]
    body: Option<&'a RawValue>,
    #[serde(borrow)]
    reason: Option<Cow<'a, str>>,
    #[serde(borrow)]
    fault: Option<Cow<'a, str>>,
    #[serde(borrow)]
    what: Option<Cow<'a, str>>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_escapes_forged_sources_and_omitted_bodies() {
        let forged = br#"{"time":5,"event":"send","id":1,"src":"n0","dest":"n\"1","claimed_src":"n2","body":{"a": "}"}}"#;
        let message = SentMessage {
            src: "n0".into(),
            claimed_src: Some("n2".into()),
            dest: "n\"1".into(),
            body: Some(br#"{"a": "}"}"#),
        };
        assert_eq!(Record::parse(forged).unwrap().event, Event::Send(message));
        let bare = br#"{"time":5,"event":"send","id":1,"src":"n0","dest":"n1","bytes":40}"#;
        assert!(matches!(
            Record::parse(bare).unwrap().event,
            Event::Send(SentMessage { body: None, .. })
        ));
        let dropped = br#"{"time":5,"event":"drop","id":1,"reason":"partition","fault":"a\"b"}"#;
        let fault = Some(Cow::Borrowed("a\"b"));
        assert_eq!(
            Record::parse(dropped).unwrap().event,
            Event::Drop {
                reason: "partition".into(),
                fault
            }
        );
    }

    #[test]
    fn rejects_malformed_records() {
        for line in [
            "",
            "{}",
            "{\"time\":1,\"event\":\"send\",\"id\":1",
            "{\"time\":1,\"event\":\"sing\",\"id\":1}",
        ] {
            assert_eq!(Record::parse(line.as_bytes()), None, "{line}");
        }
    }
}
