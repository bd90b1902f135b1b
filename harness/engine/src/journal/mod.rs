//! The journal: every operation and every message, as line-oriented JSON.
//!
//! Pure: lines are formatted into two buffers that the driver empties into files
//! at least every 100 ms. Bodies stand on send records only; deliveries and drops
//! refer to them by id.
//!
//! ```text
//! history.jsonl
//!   {"time":1200,"process":0,"type":"invoke","f":"broadcast","value":3,"op":7,"node":"n0","client":"c1","incarnation":0}
//!   {"time":1900,"process":0,"type":"ok","f":"broadcast","value":3,"op":7,"node":"n0","client":"c1"}
//!   {"time":2000,"process":"nemesis","type":"info","f":"begin","value":"cut n0 | n1 n2","fault":"partition-1"}
//! messages.jsonl
//!   {"time":1210,"event":"send","id":12,"src":"c1","dest":"n0","body":{"type":"broadcast","message":3,"msg_id":1}}
//!   {"time":1210,"event":"deliver","id":12}
//!   {"time":1310,"event":"drop","id":13,"why":"cut","fault":"partition-1"}
//! ```
//!
//! Times are nanoseconds since the start of the run.
//!
//! A run may send more than a disk holds. Past its bound the journal leaves out more and more
//! of the messages, says so in a line of its own, and goes on telling where elements come for
//! the first time ([`Omitted`]):
//!
//! ```text
//!   {"time":7000,"event":"omit","id":90,"what":"messages"}
//!   {"time":7100,"event":"deliver","id":91,"src":"n0","dest":"n1","body":{"type":"gossip","message":8}}
//!   {"time":7200,"event":"drop","id":95,"src":"n0","dest":"n2","why":"cut","fault":"partition-1"}
//! ```

mod first_deliveries;

use std::fmt;
use std::io::Write as _;

use serde::Serialize;
use swelkie_protocol::{Body, NodeId, Time};

use crate::config::JournalConfig;
use first_deliveries::Deliveries;

/// Lines waiting to be written to the run's files.
pub struct Journal {
    config: JournalConfig,
    history: Buffer,
    messages: Buffer,
    /// Bodies, values and messages left out since a bound was reached.
    omitted: u64,
    /// What is left out of the messages by now.
    leaves_out: Option<Omitted>,
    news: Deliveries,
}

/// What is left out of `messages.jsonl` from some moment on; each includes those before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Omitted {
    /// Bodies, but where a message brings an element to somebody for the first time.
    Bodies,
    /// Messages, but for those first arrivals and what faults dropped.
    Messages,
    /// Everything.
    Everything,
}

impl Omitted {
    const ALL: [Omitted; 3] = [Omitted::Bodies, Omitted::Messages, Omitted::Everything];

    /// The word for it in the file.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            Omitted::Bodies => "bodies",
            Omitted::Messages => "messages",
            Omitted::Everything => "everything",
        }
    }

    /// What the word stands for.
    #[must_use]
    pub fn of(word: &str) -> Option<Omitted> {
        Omitted::ALL.into_iter().find(|what| what.word() == word)
    }

    /// The line that says so.
    #[must_use]
    pub fn line(self, time: Time, id: u64) -> Vec<u8> {
        let mut out = Vec::new();
        message_head(&mut out, time, "omit", id);
        text(&mut out, ",\"what\":\"");
        text(&mut out, self.word());
        text(&mut out, "\"}\n");
        out
    }
}

/// For a reader who wonders where the rest is: `no messages but first arrivals …`.
impl fmt::Display for Omitted {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.write_str(match self {
            Omitted::Bodies => "no bodies are recorded but of first arrivals (--journal-limit)",
            Omitted::Messages => {
                "no messages are recorded but first arrivals and what faults dropped (--journal-limit)"
            }
            Omitted::Everything => "no messages are recorded: there was no more room",
        })
    }
}

#[derive(Default)]
struct Buffer {
    lines: Vec<u8>,
    /// Bytes handed out before.
    taken: u64,
}

impl Buffer {
    fn total(&self) -> u64 {
        self.taken + self.lines.len() as u64
    }

    fn take(&mut self) -> Vec<u8> {
        self.taken += self.lines.len() as u64;
        std::mem::take(&mut self.lines)
    }

    fn recycle(&mut self, mut buffer: Vec<u8>) {
        if self.lines.is_empty() {
            buffer.clear();
            self.lines = buffer;
        }
    }
}

/// One line of the history.
pub struct OpLine<'a> {
    /// When.
    pub time: Time,
    /// Who.
    pub process: u64,
    /// `invoke`, `ok`, `fail` or `info`.
    pub kind: &'static str,
    /// What.
    pub f: &'static str,
    /// Argument or result, JSON text.
    pub value: &'a str,
    /// The operation's index: invocation and completion share it.
    pub op: usize,
    /// The node asked.
    pub node: &'a NodeId,
    /// How often the node had been restarted; written on invocations only.
    pub incarnation: u32,
    /// The client that asked.
    pub client: &'a NodeId,
    /// Why it did not end ok: a word and the rest of the story.
    pub error: Option<(&'a str, &'a str)>,
    /// True for reads after the last heal.
    pub recovery: bool,
}

impl Journal {
    /// An empty journal.
    #[must_use]
    pub fn new(config: JournalConfig) -> Journal {
        Journal {
            config,
            history: Buffer::default(),
            messages: Buffer::default(),
            omitted: 0,
            leaves_out: None,
            news: Deliveries::default(),
        }
    }

    /// The lines of `history.jsonl` since the last call.
    pub fn take_history(&mut self) -> Vec<u8> {
        self.history.take()
    }

    /// The lines of `messages.jsonl` since the last call.
    pub fn take_messages(&mut self) -> Vec<u8> {
        self.messages.take()
    }

    /// Gives emptied buffers back, so that the next lines need no new memory.
    pub fn recycle(&mut self, history: Vec<u8>, messages: Vec<u8>) {
        self.history.recycle(history);
        self.messages.recycle(messages);
    }

    /// Whether it should be taken now: written while still in the processor's cache, it
    /// costs half as much.
    #[must_use]
    pub fn is_full(&self) -> bool {
        const CACHED: usize = 256 << 10;
        self.history.lines.len() + self.messages.lines.len() > CACHED
    }

    /// How many bodies, read results and messages were left out for the size bound.
    #[must_use]
    pub fn omitted(&self) -> u64 {
        self.omitted
    }

    /// An operation was invoked or completed.
    pub fn operation(&mut self, line: &OpLine) {
        if !self.config.history {
            return;
        }
        let full = self.history.total() > self.config.body_limit && line.value.len() > 256;
        let value = if full { "null" } else { line.value };
        self.omitted += u64::from(full);
        let out = &mut self.history.lines;
        text(out, "{\"time\":");
        number(out, line.time.nanos());
        text(out, ",\"process\":");
        number(out, line.process);
        text(out, ",\"type\":\"");
        text(out, line.kind);
        text(out, "\",\"f\":\"");
        text(out, line.f);
        text(out, "\",\"value\":");
        text(out, value);
        text(out, ",\"op\":");
        number(out, line.op as u64);
        text(out, ",\"node\":\"");
        text(out, line.node.as_str());
        text(out, "\",\"client\":\"");
        text(out, line.client.as_str());
        text(out, "\"");
        if line.kind == "invoke" {
            text(out, ",\"incarnation\":");
            number(out, line.incarnation.into());
        }
        if let Some((kind, story)) = line.error {
            text(out, ",\"error\":");
            json(out, &[kind, story]);
        }
        if line.recovery {
            text(out, ",\"recovery\":true");
        }
        if full {
            text(out, ",\"value_omitted\":true");
        }
        text(out, "}\n");
    }

    /// A fault begins or ends.
    pub fn fault(&mut self, time: Time, f: &str, name: &str, summary: &str) {
        if !self.config.history {
            return;
        }
        let out = &mut self.history.lines;
        text(out, "{\"time\":");
        number(out, time.nanos());
        text(out, ",\"process\":\"nemesis\",\"type\":\"info\",\"f\":\"");
        text(out, f);
        text(out, "\",\"value\":");
        json(out, summary);
        text(out, ",\"fault\":");
        json(out, name);
        text(out, "}\n");
    }

    /// A message was sent. `claimed` is the sender it gives if that is not who wrote it.
    pub fn sent(
        &mut self,
        time: Time,
        id: u64,
        (src, dest): (&NodeId, &str),
        claimed: Option<&NodeId>,
        body: &Body,
    ) {
        if !self.config.messages {
            return;
        }
        self.keep_bound(time, id);
        let full = self.leaves_out.is_some();
        self.omitted += u64::from(full);
        if self.leaves_out >= Some(Omitted::Messages) {
            return;
        }
        let out = &mut self.messages.lines;
        message_head(out, time, "send", id);
        ends(out, (src, dest));
        if let Some(claimed) = claimed {
            text(out, ",\"claimed_src\":");
            json(out, claimed);
        }
        content(out, body, !full);
        text(out, "}\n");
    }

    /// Leaves out more when the file has grown too long for what it has.
    fn keep_bound(&mut self, time: Time, id: u64) {
        let (bytes, limit) = (self.messages.total(), self.config.body_limit);
        if bytes > limit.saturating_mul(2) {
            self.omit(time, id, Omitted::Messages);
        } else if bytes > limit {
            self.omit(time, id, Omitted::Bodies);
        }
    }

    fn omit(&mut self, time: Time, id: u64, what: Omitted) {
        if self.leaves_out < Some(what) {
            self.leaves_out = Some(what);
            self.messages.lines.extend(what.line(time, id));
        }
    }

    /// A message was delivered to a node or a service, which has this number. There may be
    /// so many `elements`.
    pub fn arrived(
        &mut self,
        time: Time,
        id: u64,
        names: (&NodeId, &NodeId),
        receiver: u32,
        body: &Body,
        elements: usize,
    ) {
        /// What is longer tells all its sender knows, and soon fills the disk again.
        const LONGEST: usize = 4096;
        let full = self.config.messages && self.leaves_out.is_some();
        if !full || self.leaves_out == Some(Omitted::Everything) {
            return self.delivered(time, id);
        }
        match self.news.brings(receiver, body, elements as u64) {
            None => self.omit(time, id, Omitted::Everything),
            Some(false) => self.delivered(time, id),
            Some(true) => {
                let out = &mut self.messages.lines;
                message_head(out, time, "deliver", id);
                ends(out, (names.0, names.1.as_str()));
                content(out, body, body.len() <= LONGEST);
                text(out, "}\n");
            }
        }
    }

    /// A message was delivered.
    pub fn delivered(&mut self, time: Time, id: u64) {
        if !self.config.messages || self.leaves_out >= Some(Omitted::Messages) {
            return;
        }
        let out = &mut self.messages.lines;
        message_head(out, time, "deliver", id);
        text(out, "}\n");
    }

    /// A message was duplicated by a fault: there will be two deliveries or drops.
    pub fn duplicated(&mut self, time: Time, id: u64, fault: &str) {
        if self.config.messages && self.leaves_out < Some(Omitted::Messages) {
            let out = &mut self.messages.lines;
            message_head(out, time, "duplicate", id);
            text(out, ",\"fault\":");
            json(out, fault);
            text(out, "}\n");
        }
    }

    /// A message was dropped, by no fault.
    pub fn dropped(&mut self, time: Time, id: u64, why: &str) {
        if !self.config.messages || self.leaves_out >= Some(Omitted::Messages) {
            return;
        }
        let out = &mut self.messages.lines;
        message_head(out, time, "drop", id);
        text(out, ",\"why\":\"");
        text(out, why);
        text(out, "\"}\n");
    }

    /// A message from one to another was dropped by a fault.
    pub fn lost(&mut self, time: Time, id: u64, names: (&NodeId, &NodeId), why: &str, fault: &str) {
        if !self.config.messages || self.leaves_out == Some(Omitted::Everything) {
            return;
        }
        let out = &mut self.messages.lines;
        message_head(out, time, "drop", id);
        // Otherwise the line that sent it has them.
        if self.leaves_out == Some(Omitted::Messages) {
            ends(out, (names.0, names.1.as_str()));
        }
        text(out, ",\"why\":\"");
        text(out, why);
        text(out, "\",\"fault\":");
        json(out, fault);
        text(out, "}\n");
    }
}

/// Who sends to whom. A destination may be any text a node wrote.
fn ends(out: &mut Vec<u8>, (src, dest): (&NodeId, &str)) {
    text(out, ",\"src\":\"");
    text(out, src.as_str());
    let plain = dest
        .bytes()
        .all(|byte| byte.is_ascii_alphanumeric() || byte == b'-');
    if plain {
        text(out, "\",\"dest\":\"");
        text(out, dest);
        text(out, "\"");
    } else {
        text(out, "\",\"dest\":");
        json(out, dest);
    }
}

/// A body, or only how long it is.
fn content(out: &mut Vec<u8>, body: &Body, whole: bool) {
    if whole {
        text(out, ",\"body\":");
        out.extend_from_slice(body.as_bytes());
    } else {
        text(out, ",\"bytes\":");
        number(out, body.len() as u64);
    }
}

fn message_head(out: &mut Vec<u8>, time: Time, event: &str, id: u64) {
    text(out, "{\"time\":");
    number(out, time.nanos());
    text(out, ",\"event\":\"");
    text(out, event);
    text(out, "\",\"id\":");
    number(out, id);
}

fn text(out: &mut Vec<u8>, text: &str) {
    out.extend_from_slice(text.as_bytes());
}

fn number(out: &mut Vec<u8>, number: u64) {
    out.extend_from_slice(itoa::Buffer::new().format(number).as_bytes());
}

fn json(out: &mut Vec<u8>, value: &(impl Serialize + ?Sized)) {
    serde_json::to_writer(out.by_ref(), value).expect("text serialises");
}
