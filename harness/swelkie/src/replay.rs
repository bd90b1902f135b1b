//! What one node was handed in a recorded run, as the lines it read.
//!
//! ```text
//!   messages.jsonl                                     the node's stdin
//!   send    id 12  c1 → n0  {"type":"read",…}  ─┐
//!   deliver id 12                              ─┴────► {"id":12,"src":"c1","dest":"n0","body":{…}}
//! ```
//!
//! A life of a node begins with the `init` that a client sends it. Reading needs the
//! memory of what is on its way at one time, not of the file.

use std::collections::BTreeSet;
use std::io::{self, BufRead};

use swelkie_protocol::{Header, Time};
use swelkie_store::journal::{Event, InFlight, Lines, Record, SentMessage};

/// A line that was written to a node's stdin.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Delivery {
    /// When, since the start of the run.
    pub time: Time,
    /// The bytes, newline included.
    pub line: Vec<u8>,
}

/// What a node was handed in one of its lives.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RecordedInput {
    /// The lines in the order they were written.
    pub deliveries: Vec<Delivery>,
    /// How many lives the node had; the first is number 0.
    pub lives: u32,
    /// Deliveries that are missing here because their bodies were not recorded.
    pub without_body: u64,
    /// The journal was full at some time: what came later is missing in part.
    pub omitted: bool,
    /// The nodes of the run, as far as they were started.
    pub nodes: BTreeSet<String>,
}

/// A message to the node.
struct Incoming {
    /// The line; none if its body was not recorded.
    line: Option<Vec<u8>>,
    /// Whether it begins a life.
    init: bool,
}

/// Reads `messages.jsonl` for what `node` was handed in its life number `life`.
/// A torn last line is accepted.
///
/// # Errors
/// If the file cannot be read or a line before the last is no record.
pub fn read(messages: impl BufRead, node: &str, life: u32) -> io::Result<RecordedInput> {
    let mut reader = InputReader {
        node,
        life,
        in_flight: InFlight::default(),
        recording: RecordedInput::default(),
    };
    let mut lines = Lines::new(messages);
    let mut number = 0;
    while let Some(line) = lines.read()? {
        number += 1;
        match line.record() {
            Some(record) => reader.record(&record),
            None if line.is_torn() => break,
            None => {
                let text = format!("line {number} is no record of a message");
                return Err(io::Error::new(io::ErrorKind::InvalidData, text));
            }
        }
    }
    Ok(reader.recording)
}

struct InputReader<'a> {
    node: &'a str,
    life: u32,
    in_flight: InFlight<Incoming>,
    recording: RecordedInput,
}

impl InputReader<'_> {
    fn record(&mut self, record: &Record) {
        match &record.event {
            Event::Send(message) => self.sent(record.id, message),
            Event::Omit(_) => self.recording.omitted = true,
            Event::Deliver(_) => self.delivered(record),
            Event::Duplicate | Event::Drop { .. } => {
                self.in_flight.follow(record);
            }
        }
    }

    fn sent(&mut self, id: u64, message: &SentMessage) {
        let init = begins_life(message);
        if init && !self.recording.nodes.contains(&*message.dest) {
            self.recording.nodes.insert(message.dest.to_string());
        }
        if message.dest == self.node {
            let line = message.body.map(|body| wire_line(id, message, body));
            self.in_flight.send(id, Incoming { line, init });
        }
    }

    fn delivered(&mut self, record: &Record) {
        let Some(handed) = self.in_flight.follow(record) else {
            return;
        };
        self.recording.lives += u32::from(handed.init);
        if self.recording.lives != self.life + 1 {
            return;
        }
        match &handed.line {
            None => self.recording.without_body += 1,
            Some(line) => self.recording.deliveries.push(Delivery {
                time: Time(record.at),
                line: line.clone(),
            }),
        }
    }
}

/// Only clients start nodes; their names are c and a number.
fn begins_life(message: &SentMessage) -> bool {
    let number = message.src.strip_prefix('c').unwrap_or_default();
    let client = !number.is_empty() && number.bytes().all(|byte| byte.is_ascii_digit());
    let is_init = |body| serde_json::from_slice(body).is_ok_and(|body: Header| body.kind == "init");
    client && message.body.is_some_and(is_init)
}

/// The line as the node read it.
fn wire_line(id: u64, message: &SentMessage, body: &[u8]) -> Vec<u8> {
    let text = |name: &str| serde_json::to_string(name).expect("a text serialises");
    let src = text(message.claimed_src.as_ref().unwrap_or(&message.src));
    let head = format!(
        "{{\"id\":{id},\"src\":{src},\"dest\":{},\"body\":",
        text(&message.dest)
    );
    [head.as_bytes(), body, b"}\n"].concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    const RECORDED: &str = r#"
{"time":1,"event":"send","id":1,"src":"c0","dest":"n0","body":{"type":"init","msg_id":1,"node_id":"n0","node_ids":["n0","n1"]}}
{"time":2,"event":"deliver","id":1}
{"time":2,"event":"send","id":2,"src":"c0","dest":"n1","body":{"type":"init","msg_id":1}}
{"time":3,"event":"send","id":3,"src":"n1","dest":"n0","claimed_src":"n9","body":{"n":12345678901234567890123, "z":1}}
{"time":3,"event":"duplicate","id":3,"fault":"twice"}
{"time":4,"event":"send","id":4,"src":"n0","dest":"n1","body":{"type":"gossip"}}
{"time":5,"event":"deliver","id":3}
{"time":5,"event":"drop","id":4,"why":"cut","fault":"partition-1"}
{"time":6,"event":"deliver","id":3}
{"time":7,"event":"send","id":5,"src":"n1","dest":"n0","body":{"type":"init"}}
{"time":8,"event":"deliver","id":5}
{"time":9,"event":"send","id":6,"src":"n1","dest":"n0","body":{"type":"lost"}}
{"time":9,"event":"drop","id":6,"why":"cut","fault":"partition-1"}
{"time":10,"event":"send","id":7,"src":"c0","dest":"n0","body":{"type":"init","msg_id":1}}
{"time":11,"event":"deliver","id":7}
{"time":12,"event":"send","id":8,"src":"n1","dest":"n0","bytes":99}
{"time":13,"event":"deliver","id":8}
{"time":14,"event":"del"#;

    fn recording(life: u32) -> RecordedInput {
        read(RECORDED.trim_start().as_bytes(), "n0", life).unwrap()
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
    fn a_life_holds_what_arrived_in_it_to_the_byte_twice_if_it_came_twice() {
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
        // An init from a peer is a message like any other.
        assert_eq!(lines[3].0, 8);
        assert_eq!(lines.len(), 4);
        assert_eq!((first.lives, first.without_body), (2, 0));
    }

    #[test]
    fn a_later_life_begins_with_its_own_init_and_counts_what_was_not_recorded() {
        let second = recording(1);
        assert_eq!(
            lines(&second).iter().map(|line| line.0).collect::<Vec<_>>(),
            [11]
        );
        assert_eq!(second.without_body, 1);
        assert_eq!(recording(2).deliveries, []);
        assert_eq!(second.nodes.iter().collect::<Vec<_>>(), ["n0", "n1"]);
    }

    #[test]
    fn a_line_that_is_no_record_is_named_by_its_number() {
        let text = "{\"time\":2,\"event\":\"deliver\",\"id\":1}\nhello\n";
        let error = read(text.as_bytes(), "n0", 0).unwrap_err().to_string();
        assert_eq!(error, "line 2 is no record of a message");
    }
}
