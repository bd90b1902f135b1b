//! One line of `messages.jsonl`, with its writer and its parser.

use std::borrow::Cow;
use std::fmt;

use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use swelkie_checkers::Nanos;
use swelkie_protocol::json::Str;

use super::json::{write_json, write_name, write_raw, write_u64};
use crate::messaging::DropReason;

/// One event of the message journal.
#[derive(Debug, PartialEq)]
pub struct Record<'a> {
    /// Nanoseconds since the start of the run.
    pub time: Nanos,
    /// The id of the message.
    pub id: u64,
    /// The event's type and payload.
    pub event: MessageEvent<'a>,
}

/// The type and payload of a [`Record`].
#[derive(Debug, PartialEq)]
pub enum MessageEvent<'a> {
    /// The message was sent.
    Send(SentMessage<'a>),
    /// The message was delivered. Once the journal has reached its size limit, a delivery includes
    /// the message if it contained something new for the recipient.
    Deliver(Option<SentMessage<'a>>),
    /// The message was duplicated, so one more copy is in flight.
    Duplicate {
        /// The name of the fault that duplicated the message, or `None` if it was the duplication
        /// that the network has throughout the run.
        fault: Option<Cow<'a, str>>,
    },
    /// The message was dropped.
    Drop {
        /// The reason for the drop.
        reason: DropReason,
        /// The name of the fault that dropped the message. `None` if no scheduled fault did, as
        /// with the loss that the network has throughout the run.
        fault: Option<Cow<'a, str>>,
        /// The sender and the recipient, if the journal omits the `send` record.
        endpoints: Option<[Cow<'a, str>; 2]>,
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
    /// The `type` and the ids of a reply whose body is left to the history, as a JSON object.
    pub header: Option<&'a [u8]>,
    /// The size of the body in bytes, even if it was omitted.
    pub size: usize,
    /// `true` for a TCP segment or a UDP datagram. The body is then Swelkie's own description of
    /// the segment, with a preview of its data, and must not be interpreted as a message of the
    /// node.
    pub is_segment: bool,
}

/// The facts in the description of a TCP segment or a UDP datagram.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
pub struct SegmentSummary {
    /// The purpose of the segment.
    #[serde(rename = "type")]
    pub kind: SegmentKind,
    /// The size of the data, in bytes.
    #[serde(default)]
    pub bytes: usize,
    /// `true` if TCP sent the segment again, without any action of the node.
    #[serde(default)]
    pub retransmission: bool,
}

/// The `type` in the description of a segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum SegmentKind {
    /// A request for a connection.
    TcpConnect,
    /// The acceptance of such a request.
    TcpAccept,
    /// Bytes of a stream.
    TcpData,
    /// The end of the stream in one direction.
    TcpClose,
    /// The refusal or the abortion of a connection.
    TcpReset,
    /// A datagram.
    Udp,
}

/// The level of detail dropped from `messages.jsonl`. Each level includes the previous ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Omitted {
    /// Bodies are omitted, except on the first delivery of a value to a recipient.
    Bodies,
    /// Messages are omitted, except for first deliveries and drops caused by faults.
    Messages,
    /// All records are omitted.
    Everything,
}

/// Explains to the user which records are missing, and why.
impl fmt::Display for Omitted {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.write_str(match self {
            Omitted::Bodies => "message bodies are recorded only for first deliveries (--journal-limit)",
            Omitted::Messages => {
                "only first deliveries and messages dropped by faults are recorded (--journal-limit)"
            }
            Omitted::Everything => "no messages are recorded: out of space",
        })
    }
}

impl<'a> Record<'a> {
    /// Appends the record to `out` as one line, including its newline.
    // This is inlined because every caller knows the type of its event, which lets the compiler
    // remove the `match` from the hot path.
    #[inline(always)]
    pub fn write(&self, out: &mut Vec<u8>) {
        match &self.event {
            MessageEvent::Send(message) => {
                self.write_header(out, "send");
                message.write(out);
            }
            MessageEvent::Deliver(message) => {
                self.write_header(out, "deliver");
                if let Some(message) = message {
                    message.write(out);
                }
            }
            MessageEvent::Duplicate { fault } => {
                self.write_header(out, "duplicate");
                if let Some(fault) = fault {
                    write_raw(out, ",\"fault\":");
                    write_json(out, fault);
                }
            }
            MessageEvent::Drop {
                reason,
                fault,
                endpoints,
            } => {
                self.write_header(out, "drop");
                if let Some([src, dest]) = endpoints {
                    write_endpoints(out, src, dest);
                }
                write_raw(out, ",\"reason\":");
                write_name(out, reason.as_str());
                if let Some(fault) = fault {
                    write_raw(out, ",\"fault\":");
                    write_json(out, fault);
                }
            }
            MessageEvent::Omit(omitted) => {
                self.write_header(out, "omit");
                write_raw(out, ",\"what\":");
                write_json(out, omitted);
            }
        }
        write_raw(out, "}\n");
    }

    #[inline]
    fn write_header(&self, out: &mut Vec<u8>, event: &str) {
        write_raw(out, "{\"time\":");
        write_u64(out, self.time);
        write_raw(out, ",\"event\":\"");
        write_raw(out, event);
        write_raw(out, "\",\"id\":");
        write_u64(out, self.id);
    }

    /// Parses a line. Returns `None` if the line is truncated or is not a record.
    #[must_use]
    pub fn parse(line: &'a [u8]) -> Option<Record<'a>> {
        let mut fields: RecordFields = serde_json::from_str(str::from_utf8(line).ok()?).ok()?;
        let event = match fields.event {
            EventName::Send => MessageEvent::Send(fields.take_message()?),
            EventName::Deliver => MessageEvent::Deliver(fields.take_message()),
            EventName::Duplicate => MessageEvent::Duplicate {
                fault: fields.fault.take(),
            },
            EventName::Drop => MessageEvent::Drop {
                reason: fields.reason?,
                fault: fields.fault.take(),
                endpoints: fields.take_endpoints(),
            },
            EventName::Omit => MessageEvent::Omit(fields.what?),
        };
        Some(Record {
            time: fields.time,
            id: fields.id,
            event,
        })
    }
}

impl SentMessage<'_> {
    /// Returns the summary of a segment, or `None` for a message or if the body is omitted.
    #[must_use]
    pub fn segment(&self) -> Option<SegmentSummary> {
        if !self.is_segment {
            return None;
        }
        serde_json::from_slice(self.body?).ok()
    }

    fn write(&self, out: &mut Vec<u8>) {
        write_endpoints(out, &self.src, &self.dest);
        if let Some(claimed_src) = &self.claimed_src {
            write_raw(out, ",\"claimed_src\":");
            write_json(out, claimed_src);
        }
        if self.is_segment {
            write_raw(out, ",\"socket\":true");
        }
        if let Some(header) = self.header {
            write_raw(out, ",\"header\":");
            out.extend_from_slice(header);
        }
        if let Some(body) = self.body {
            write_raw(out, ",\"body\":");
            out.extend_from_slice(body);
        } else {
            write_raw(out, ",\"bytes\":");
            write_u64(out, self.size as u64);
        }
    }
}

/// Writes `src` and `dest`. The destination is arbitrary node output and may need escaping.
fn write_endpoints(out: &mut Vec<u8>, src: &str, dest: &str) {
    write_raw(out, ",\"src\":\"");
    write_raw(out, src);
    write_raw(out, "\",\"dest\":");

    let is_plain = dest
        .bytes()
        .all(|byte| byte.is_ascii_alphanumeric() || byte == b'-');
    if is_plain {
        write_name(out, dest);
    } else {
        write_json(out, dest);
    }
}

#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "lowercase")]
enum EventName {
    Send,
    Deliver,
    Duplicate,
    Drop,
    Omit,
}

/// The union of the fields of all events. This is a struct because a tagged enum would make serde
/// buffer every field, and could not borrow the body.
#[derive(Deserialize)]
struct RecordFields<'a> {
    time: Nanos,
    event: EventName,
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
    header: Option<&'a RawValue>,
    #[serde(default)]
    bytes: usize,
    #[serde(default)]
    socket: bool,
    reason: Option<DropReason>,
    #[serde(borrow)]
    fault: Option<Cow<'a, str>>,
    what: Option<Omitted>,
}

impl<'a> RecordFields<'a> {
    fn take_endpoints(&mut self) -> Option<[Cow<'a, str>; 2]> {
        Some([self.src.take()?.0, self.dest.take()?.0])
    }

    fn take_message(&mut self) -> Option<SentMessage<'a>> {
        let [src, dest] = self.take_endpoints()?;
        let body = self.body.map(|body| body.get().as_bytes());
        Some(SentMessage {
            src,
            claimed_src: self.claimed_src.take(),
            dest,
            body,
            header: self.header.map(|header| header.get().as_bytes()),
            size: body.map_or(self.bytes, <[u8]>::len),
            is_segment: self.socket,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_event_is_written_as_it_was_parsed() {
        for event in [
            r#""send","id":1,"src":"n0","dest":"n\"1","claimed_src":"n2","body":{"a": "}"}"#,
            r#""send","id":1,"src":"n0","dest":"n1","bytes":40"#,
            r#""send","id":1,"src":"n0","dest":"n1","socket":true,"body":{"type":"udp"}"#,
            r#""send","id":1,"src":"n0","dest":"c1","header":{"type":"read_ok"},"bytes":40"#,
            r#""deliver","id":1"#,
            r#""deliver","id":1,"src":"n0","dest":"n1","body":{}"#,
            r#""duplicate","id":1,"fault":"dup-1""#,
            r#""duplicate","id":1"#,
            r#""drop","id":1,"reason":"node-down""#,
            r#""drop","id":1,"reason":"unknown-destination""#,
            r#""drop","id":1,"reason":"client-gone""#,
            r#""drop","id":1,"reason":"no-socket""#,
            r#""drop","id":1,"reason":"not-a-request""#,
            r#""drop","id":1,"reason":"partition","fault":"a\"b""#,
            r#""drop","id":1,"src":"n0","dest":"n1","reason":"loss","fault":"loss-1""#,
            r#""omit","id":1,"what":"bodies""#,
        ] {
            let line = format!("{{\"time\":5,\"event\":{event}}}\n");
            let mut written = Vec::new();
            Record::parse(line.as_bytes())
                .expect(event)
                .write(&mut written);
            assert_eq!(str::from_utf8(&written), Ok(&*line));
        }
    }

    #[test]
    fn parses_escapes_forged_sources_and_omitted_bodies() {
        let forged = br#"{"time":5,"event":"send","id":1,"src":"n0","dest":"n\"1","claimed_src":"n2","body":{"a": "}"}}"#;
        let message = SentMessage {
            src: "n0".into(),
            claimed_src: Some("n2".into()),
            dest: "n\"1".into(),
            body: Some(br#"{"a": "}"}"#),
            header: None,
            size: 10,
            is_segment: false,
        };
        assert_eq!(
            Record::parse(forged).unwrap().event,
            MessageEvent::Send(message)
        );

        let bare = br#"{"time":5,"event":"send","id":1,"src":"n0","dest":"n1","bytes":40}"#;
        assert!(matches!(
            Record::parse(bare).unwrap().event,
            MessageEvent::Send(SentMessage {
                body: None,
                size: 40,
                ..
            })
        ));

        let dropped = br#"{"time":5,"event":"drop","id":1,"reason":"partition","fault":"a\"b"}"#;
        let expected = MessageEvent::Drop {
            reason: DropReason::Partition,
            fault: Some("a\"b".into()),
            endpoints: None,
        };
        assert_eq!(Record::parse(dropped).unwrap().event, expected);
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
