//! Reads a journal, and connects each delivery, drop and duplicate with the send of its message.

use std::collections::hash_map::Entry;
use std::io::{self, BufRead};

use rustc_hash::FxHashMap;
use swelkie_checkers::Nanos;
use swelkie_engine::{DropReason, Omitted};

use super::{Line, Lines, MessageEvent, Record, SentMessage};

/// The facts that every event of a message has.
#[derive(Clone, Copy, Debug)]
pub struct Stamp {
    /// The time of the event.
    pub time: Nanos,
    /// The id of the message.
    pub id: u64,
    /// For a send with a body, the offset of the body in the journal.
    pub body_offset: Option<u64>,
}

/// An analysis of the events of a journal.
#[expect(unused_variables, reason = "the names document the parameters")]
pub trait Observer {
    /// The state that the analysis keeps for a message until its last copy has been delivered or
    /// dropped.
    type Message;

    /// Observes a send. If this returns `None`, the later events of the message are skipped.
    fn on_send(&mut self, at: Stamp, sent: &SentMessage) -> Option<Self::Message>;

    /// Observes the creation of one more copy of a message.
    fn on_duplicate(&mut self, at: Stamp, message: &mut Self::Message, fault: Option<&str>) {}

    /// Observes the delivery of one copy of a message.
    fn on_deliver(&mut self, at: Stamp, message: &mut Self::Message) {}

    /// Observes the drop of one copy of a message.
    fn on_drop(
        &mut self,
        at: Stamp,
        message: &mut Self::Message,
        reason: DropReason,
        fault: Option<&str>,
    ) {
    }

    /// Observes that the journal omits some or all data from `time` on.
    fn on_omit(&mut self, time: Nanos, omitted: Omitted) {}

    /// Observes a delivery or a drop that describes its message itself. This happens when the
    /// journal has reached its size limit, and has shortened or omitted the `send` record. `known`
    /// is the state from that record, if there is one. If this method returns a state, the delivery
    /// or drop is observed with that state instead of `known`.
    fn on_description(
        &mut self,
        at: Stamp,
        described: &SentMessage,
        known: Option<&Self::Message>,
    ) -> Option<Self::Message> {
        None
    }

    /// Returns `true` if the rest of the journal cannot change the result.
    fn is_done(&self) -> bool {
        false
    }
}

/// A summary of one pass over a journal.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Pass {
    /// The number of lines that are not records, apart from a truncated last line.
    pub malformed_lines: u64,
    /// The number of the first such line, starting at 1.
    pub first_malformed: Option<u64>,
    /// `true` if the journal ends within a record.
    pub is_truncated: bool,
}

/// Passes the events of `journal` to `observer`, until it ends or the observer is done.
///
/// # Errors
/// Returns an error if the journal cannot be read.
pub fn read(journal: impl BufRead, observer: &mut impl Observer) -> io::Result<Pass> {
    let mut reader = Reader::default();
    let mut lines = Lines::new(journal);
    let mut pass = Pass::default();
    let mut number = 0;
    while !observer.is_done()
        && let Some(line) = lines.read()?
    {
        number += 1;
        if reader.feed(line, observer) {
            continue;
        }

        if line.is_truncated() {
            pass.is_truncated = true;
        } else {
            pass.malformed_lines += 1;
            pass.first_malformed.get_or_insert(number);
        }
    }
    Ok(pass)
}

/// A reader for a caller that gets the lines of a journal one by one. It keeps the state of the
/// messages in flight.
pub struct Reader<M> {
    in_flight: FxHashMap<u64, InFlight<M>>,
}

struct InFlight<M> {
    message: M,
    /// The number of copies in flight, counting the original.
    copies: u32,
}

impl<M> Default for Reader<M> {
    fn default() -> Self {
        Reader {
            in_flight: FxHashMap::default(),
        }
    }
}

impl<M> Reader<M> {
    /// Passes the event of the next `line` to `observer`. Returns `false` if it is not a record.
    pub fn feed(&mut self, line: Line, observer: &mut impl Observer<Message = M>) -> bool {
        let Some(Record { time, id, event }) = Record::parse(line.text) else {
            return false;
        };
        let mut at = Stamp {
            time,
            id,
            body_offset: None,
        };

        match event {
            MessageEvent::Send(sent) => {
                at.body_offset = sent.body.map(|body| line.offset_of(body));
                if let Some(message) = observer.on_send(at, &sent) {
                    self.in_flight.insert(id, InFlight { message, copies: 1 });
                }
            }
            MessageEvent::Duplicate { fault } => {
                if let Some(known) = self.in_flight.get_mut(&id) {
                    known.copies += 1;
                    observer.on_duplicate(at, &mut known.message, fault.as_deref());
                }
            }
            MessageEvent::Deliver(described) => self.complete(id, |known| {
                let mut described = described.and_then(|described| {
                    observer.on_description(at, &described, known.as_deref())
                });
                if let Some(message) = described.as_mut().or(known) {
                    observer.on_deliver(at, message);
                }
            }),
            MessageEvent::Drop {
                reason,
                fault,
                endpoints,
            } => self.complete(id, |known| {
                let mut described = match (&known, endpoints) {
                    (None, Some([src, dest])) => {
                        let described = SentMessage {
                            src,
                            claimed_src: None,
                            dest,
                            body: None,
                            header: None,
                            size: 0,
                            is_segment: false,
                        };
                        observer.on_description(at, &described, None)
                    }
                    _ => None,
                };
                if let Some(message) = described.as_mut().or(known) {
                    observer.on_drop(at, message, reason, fault.as_deref());
                }
            }),
            MessageEvent::Omit(omitted) => observer.on_omit(time, omitted),
        }
        true
    }

    /// Calls `visit` with the state of the message `id`, or with `None` if it has none. Then counts
    /// one copy of the message as no longer in flight.
    fn complete(&mut self, id: u64, visit: impl FnOnce(Option<&mut M>)) {
        let Entry::Occupied(mut entry) = self.in_flight.entry(id) else {
            return visit(None);
        };
        let known = entry.get_mut();
        visit(Some(&mut known.message));
        known.copies -= 1;
        if known.copies == 0 {
            entry.remove();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Lists the arrivals, each with the sender of its message.
    #[derive(Default)]
    struct Arrivals(Vec<String>);

    impl Observer for Arrivals {
        type Message = String;

        fn on_send(&mut self, _: Stamp, sent: &SentMessage) -> Option<String> {
            Some(sent.src.to_string())
        }

        fn on_description(
            &mut self,
            _: Stamp,
            described: &SentMessage,
            _: Option<&String>,
        ) -> Option<String> {
            Some(format!("late {}", described.src))
        }

        fn on_deliver(&mut self, _: Stamp, src: &mut String) {
            self.0.push(format!("deliver {src}"));
        }

        fn on_drop(&mut self, _: Stamp, src: &mut String, _: DropReason, _: Option<&str>) {
            self.0.push(format!("drop {src}"));
        }
    }

    #[test]
    fn message_is_known_until_its_last_copy_arrives() {
        let journal = r#"{"time":1,"event":"send","id":7,"src":"n0","dest":"n1","body":{}}
{"time":1,"event":"duplicate","id":7}
{"time":1,"event":"deliver","id":8}
{"time":1,"event":"drop","id":7,"reason":"partition"}
garbage
{"time":1,"event":"deliver","id":7}
{"time":1,"event":"deliver","id":7}
{"time":1,"event":"deliver","id":9,"src":"n2","dest":"n1","body":{}}
{"time":1,"event":"drop","id":10,"src":"n3","dest":"n1","reason":"loss"}
{"time":1,"ev"#;
        let mut arrivals = Arrivals::default();
        let pass = read(journal.as_bytes(), &mut arrivals).unwrap();
        assert_eq!(
            arrivals.0,
            ["drop n0", "deliver n0", "deliver late n2", "drop late n3"]
        );
        let expected = Pass {
            malformed_lines: 1,
            first_malformed: Some(5),
            is_truncated: true,
        };
        assert_eq!(pass, expected);
    }
}
