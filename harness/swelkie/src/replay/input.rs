//! Reconstructs the stdin of one node from the journal of a stored run.
//!
//! ```text
//!   messages.jsonl                                  the node's stdin
//!   send    id 12  c1 → n0  {"type":"read",…}  ─┐
//!   deliver id 12                              ─┴─► {"id":12,"src":"c1","dest":"n0","body":{…}}
//! ```
//!
//! An incarnation of a node lasts from one start of its process to the next. In the journal, it
//! begins with an `init` from a client. The journal is streamed: apart from the result, only the
//! messages in flight are held in memory.

use std::io::{self, BufRead};

use swelkie_checkers::Nanos;
use swelkie_engine::Omitted;
use swelkie_protocol::{Header, NodeId, Time};
use swelkie_store::journal::{self, Observer, SentMessage, Stamp};

/// A line that was written to a node's stdin.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Delivery {
    /// The time of delivery, relative to the start of the run.
    pub time: Time,
    /// The bytes of the line, including the newline.
    pub line: Vec<u8>,
}

/// A message that a node sent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SentOutput {
    /// The time of sending, relative to the start of the run.
    pub time: Time,
    /// The recipient.
    pub dest: String,
    /// The body as JSON text, or `None` if it was not recorded.
    pub body: Option<String>,
}

/// The input of one incarnation of a node, and its response.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RecordedInput {
    /// The lines in the order they were written.
    pub deliveries: Vec<Delivery>,
    /// The messages that the incarnation sent, in order.
    pub outputs: Vec<SentOutput>,
    /// The total number of incarnations of the node. They are numbered from 0.
    pub incarnations: u32,
    /// The number of deliveries that were skipped because their bodies were not recorded.
    pub without_body: u64,
    /// `true` if the journal reached its size limit, so later deliveries may be missing.
    pub omitted: bool,
}

impl RecordedInput {
    /// Returns `true` if `incarnation` is the last one that has started so far.
    fn is_at(&self, incarnation: u32) -> bool {
        self.incarnations.checked_sub(1) == Some(incarnation)
    }
}

/// A message in flight to the node.
struct Incoming {
    /// The line, or `None` if the body was not recorded.
    line: Option<Vec<u8>>,
    /// `true` if the message starts an incarnation.
    init: bool,
}

/// Reads the input of one incarnation of `node` from the contents of `messages.jsonl`.
///
/// A truncated last line is ignored.
///
/// # Errors
/// Returns an error if reading fails, or if a complete line is not a journal record.
pub fn read_input(
    messages: impl BufRead,
    node: &str,
    incarnation: u32,
) -> io::Result<RecordedInput> {
    let mut reader = InputReader {
        node,
        incarnation,
        recording: RecordedInput::default(),
    };

    if let Some(number) = journal::read(messages, &mut reader)?.first_malformed {
        let text = format!("line {number} is not a valid journal record");
        return Err(io::Error::new(io::ErrorKind::InvalidData, text));
    }
    Ok(reader.recording)
}

struct InputReader<'a> {
    node: &'a str,
    incarnation: u32,
    recording: RecordedInput,
}

impl Observer for InputReader<'_> {
    type Message = Incoming;

    fn on_omit(&mut self, _: Nanos, _: Omitted) {
        self.recording.omitted = true;
    }

    fn on_send(&mut self, at: Stamp, message: &SentMessage) -> Option<Incoming> {
        // Socket traffic does not pass through stdin and stdout.
        if message.is_segment {
            return None;
        }
        if message.src == self.node && self.recording.is_at(self.incarnation) {
            self.recording.outputs.push(SentOutput {
                time: Time(at.time),
                dest: message.dest.to_string(),
                body: message
                    .body
                    .map(|body| String::from_utf8_lossy(body).into_owned()),
            });
        }

        (message.dest == self.node).then(|| Incoming {
            line: message.body.map(|body| wire_line(at.id, message, body)),
            init: starts_incarnation(message),
        })
    }

    fn on_deliver(&mut self, at: Stamp, incoming: &mut Incoming) {
        if incoming.init {
            self.recording.incarnations += 1;
        }

        if !self.recording.is_at(self.incarnation) {
            return;
        }
        match &incoming.line {
            None => self.recording.without_body += 1,
            Some(line) => self.recording.deliveries.push(Delivery {
                time: Time(at.time),
                line: line.clone(),
            }),
        }
    }
}

/// Returns `true` for an `init` from a client.
fn starts_incarnation(message: &SentMessage) -> bool {
    NodeId::is_client(&message.src) && message.body.is_some_and(is_init)
}

fn is_init(body: &[u8]) -> bool {
    serde_json::from_slice(body).is_ok_and(|header: Header| header.kind == "init")
}

/// Reconstructs the line that the node read from stdin.
fn wire_line(id: u64, message: &SentMessage, body: &[u8]) -> Vec<u8> {
    let src = json_string(message.claimed_src.as_ref().unwrap_or(&message.src));
    let dest = json_string(&message.dest);

    // The body is copied rather than serialized again, which could change its numbers and spacing.
    let head = format!("{{\"id\":{id},\"src\":{src},\"dest\":{dest},\"body\":");
    [head.as_bytes(), body, b"}\n"].concat()
}

fn json_string(text: &str) -> String {
    serde_json::to_string(text).expect("strings are serializable")
}

#[cfg(test)]
mod tests {
    use super::*;

    const JOURNAL: &str = r#"
{"time":1,"event":"send","id":1,"src":"c0","dest":"n0","body":{"type":"init","msg_id":1,"node_id":"n0","node_ids":["n0","n1"]}}
{"time":2,"event":"deliver","id":1}
{"time":2,"event":"send","id":2,"src":"c0","dest":"n1","body":{"type":"init","msg_id":1}}
{"time":3,"event":"send","id":3,"src":"n1","dest":"n0","claimed_src":"n9","body":{"n":12345678901234567890123, "z":1}}
{"time":3,"event":"duplicate","id":3,"fault":"twice"}
{"time":4,"event":"send","id":4,"src":"n0","dest":"n1","body":{"type":"gossip"}}
{"time":5,"event":"deliver","id":3}
{"time":5,"event":"drop","id":4,"reason":"partition","fault":"partition-1"}
{"time":6,"event":"deliver","id":3}
{"time":7,"event":"send","id":5,"src":"n1","dest":"n0","body":{"type":"init"}}
{"time":8,"event":"deliver","id":5}
{"time":9,"event":"send","id":6,"src":"n1","dest":"n0","body":{"type":"lost"}}
{"time":9,"event":"drop","id":6,"reason":"partition","fault":"partition-1"}
{"time":10,"event":"send","id":7,"src":"c0","dest":"n0","body":{"type":"init","msg_id":1}}
{"time":11,"event":"deliver","id":7}
{"time":12,"event":"send","id":8,"src":"n1","dest":"n0","bytes":99}
{"time":13,"event":"deliver","id":8}
{"time":14,"event":"del"#;

    fn recording(incarnation: u32) -> RecordedInput {
        read_input(JOURNAL.trim_start().as_bytes(), "n0", incarnation).unwrap()
    }

    fn lines(recording: &RecordedInput) -> Vec<(u64, &str)> {
        let deliveries = recording.deliveries.iter();
        deliveries
            .map(|delivery| {
                (
                    delivery.time.nanos(),
                    std::str::from_utf8(&delivery.line).unwrap(),
                )
            })
            .collect()
    }

    #[test]
    fn deliveries_are_exact_and_include_duplicates() {
        let forged = "{\"id\":3,\"src\":\"n9\",\"dest\":\"n0\",\"body\":{\"n\":12345678901234567890123, \"z\":1}}\n";
        let first = recording(0);
        let lines = lines(&first);
        assert_eq!(
            lines[0],
            (
                2,
                "{\"id\":1,\"src\":\"c0\",\"dest\":\"n0\",\"body\":{\"type\":\"init\",\"msg_id\":1,\"node_id\":\"n0\",\"node_ids\":[\"n0\",\"n1\"]}}\n"
            )
        );
        assert_eq!(lines[1..3], [(5, forged), (6, forged)]);
        // An `init` from a peer does not start an incarnation.
        assert_eq!(lines[3].0, 8);
        assert_eq!(lines.len(), 4);
        assert_eq!(first.outputs[0].time, Time(4));
        assert_eq!((first.incarnations, first.without_body), (2, 0));
    }

    #[test]
    fn later_incarnation_starts_at_its_init() {
        let second = recording(1);
        assert_eq!(
            lines(&second).iter().map(|line| line.0).collect::<Vec<_>>(),
            [11]
        );
        assert_eq!(second.without_body, 1);
        assert_eq!(recording(2).deliveries, []);
        assert_eq!(second.outputs, []);
    }

    #[test]
    fn malformed_line_is_reported_by_number() {
        let text = "{\"time\":2,\"event\":\"deliver\",\"id\":1}\nhello\n";
        let error = read_input(text.as_bytes(), "n0", 0)
            .unwrap_err()
            .to_string();
        assert_eq!(error, "line 2 is not a valid journal record");
    }
}
