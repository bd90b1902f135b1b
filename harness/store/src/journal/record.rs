//! One line of `messages.jsonl`.

use std::borrow::Cow;

use serde::Deserialize;
use serde_json::value::RawValue;
use swelkie_checkers::Nanos;
use swelkie_engine::Omitted;
use swelkie_protocol::json::Str;

/// What one line says.
#[derive(Debug, PartialEq)]
pub struct Record<'a> {
    /// Since the start of the run.
    pub at: Nanos,
    /// The message's number.
    pub id: u64,
    /// What happened to it.
    pub event: Event<'a>,
}

/// What happened to the message.
#[derive(Debug, PartialEq)]
pub enum Event<'a> {
    /// It was written.
    Send(SentMessage<'a>),
    /// It arrived. A full journal says here what the message was, if it brought somebody
    /// something new.
    Deliver(Option<SentMessage<'a>>),
    /// A copy of it is on its way as well.
    Duplicate,
    /// It did not arrive.
    Drop {
        /// `cut`, `lost`, …
        why: Cow<'a, str>,
        /// The fault that did it.
        fault: Option<Cow<'a, str>>,
    },
    /// From here on less is recorded.
    Omit(Omitted),
}

/// Who, to whom, and what.
#[derive(Debug, PartialEq)]
pub struct SentMessage<'a> {
    /// Who wrote it.
    pub src: Cow<'a, str>,
    /// The sender that it names, if that is another one.
    pub claimed_src: Option<Cow<'a, str>>,
    /// To whom.
    pub dest: Cow<'a, str>,
    /// None where the journal left bodies out for its size bound.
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
                why: line.why?,
                fault: line.fault,
            },
            "omit" => Event::Omit(Omitted::of(&line.what?)?),
            _ => return None,
        };
        Some(Record {
            at: line.time,
            id: line.id,
            event,
        })
    }
}

/// The fields of all kinds of record.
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
    why: Option<Cow<'a, str>>,
    #[serde(borrow)]
    fault: Option<Cow<'a, str>>,
    #[serde(borrow)]
    what: Option<Cow<'a, str>>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn odd_names_forged_sources_and_missing_bodies_are_read() {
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
        let cut = br#"{"time":5,"event":"drop","id":1,"why":"cut","fault":"a\"b"}"#;
        let fault = Some(Cow::Borrowed("a\"b"));
        assert_eq!(
            Record::parse(cut).unwrap().event,
            Event::Drop {
                why: "cut".into(),
                fault
            }
        );
    }

    #[test]
    fn what_is_no_record_is_none() {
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
