//! The journal: every operation and message of a run, as JSON lines.
//!
//! The journal performs no I/O. It formats lines into two buffers, which the driver writes to files
//! at least every 100 ms. Only `send` records carry a body; deliveries and drops refer to it by id.
//!
//! ```text
//! history.jsonl
//!   {"time":1200,"process":0,"type":"invoke","f":"broadcast","value":3,"op":7,"node":"n0","client":"c1","incarnation":0}
//!   {"time":1900,"process":0,"type":"ok","f":"broadcast","value":3,"op":7,"node":"n0","client":"c1"}
//!   {"time":2000,"process":"nemesis","type":"info","f":"begin","value":"partition n0 | n1 n2","fault":"partition-1"}
//! messages.jsonl
//!   {"time":1210,"event":"send","id":12,"src":"c1","dest":"n0","body":{"type":"broadcast","message":3,"msg_id":1}}
//!   {"time":1210,"event":"deliver","id":12}
//!   {"time":1310,"event":"drop","id":13,"reason":"partition","fault":"partition-1"}
//! ```
//!
//! Times are nanoseconds since the start of the run.
//!
//! A run can send more than fits on disk. Past the size limit, the message log omits progressively
//! more (see [`Omitted`]) and marks each step with an `omit` record. It still records the first
//! delivery of each value to each recipient:
//!
//! ```text
//!   {"time":7000,"event":"omit","id":90,"what":"messages"}
//!   {"time":7100,"event":"deliver","id":91,"src":"n0","dest":"n1","body":{"type":"gossip","message":8}}
//!   {"time":7200,"event":"drop","id":95,"src":"n0","dest":"n2","reason":"partition","fault":"partition-1"}
//! ```

mod first_deliveries;

use std::fmt;
use std::io::Write as _;

use serde::Serialize;
use swelkie_protocol::{Body, NodeId, Time};

use crate::config::JournalConfig;
use first_deliveries::DeliveryTracker;

/// A buffer of lines for `history.jsonl` and `messages.jsonl`.
pub struct Journal {
    config: JournalConfig,
    history: Buffer,
    messages: Buffer,
    /// Number of bodies, values and messages omitted because of the size limit.
    omitted: u64,
    /// The current omission level of the message log.
    omission: Option<Omitted>,
    deliveries: DeliveryTracker,
}

/// The level of detail dropped from `messages.jsonl`. Each level includes the previous ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Omitted {
    /// Bodies are omitted, except on the first delivery of a value to a recipient.
    Bodies,
    /// Messages are omitted, except for first deliveries and drops caused by faults.
    Messages,
    /// All records are omitted.
    Everything,
}

impl Omitted {
    const ALL: [Omitted; 3] = [Omitted::Bodies, Omitted::Messages, Omitted::Everything];

    /// Returns the name used in `omit` records.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Omitted::Bodies => "bodies",
            Omitted::Messages => "messages",
            Omitted::Everything => "everything",
        }
    }

    /// Parses a name returned by [`Omitted::as_str`].
    #[must_use]
    pub fn parse(name: &str) -> Option<Omitted> {
        Omitted::ALL
            .into_iter()
            .find(|level| level.as_str() == name)
    }

    /// Formats the `omit` record for this level, including its newline.
    #[must_use]
    pub fn to_record(self, time: Time, id: u64) -> Vec<u8> {
        let mut out = Vec::new();
        write_header(&mut out, time, "omit", id);
        write_str(&mut out, ",\"what\":\"");
        write_str(&mut out, self.as_str());
        write_str(&mut out, "\"}\n");
        out
    }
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

#[derive(Default)]
struct Buffer {
    lines: Vec<u8>,
    /// Number of bytes that the driver has already taken.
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
pub(crate) struct OpLine<'a> {
    /// The time of the event.
    pub time: Time,
    /// The process number.
    pub process: u64,
    /// `invoke`, `ok`, `fail` or `info`.
    pub kind: &'static str,
    /// The function name.
    pub f: &'static str,
    /// The argument or result, as JSON text.
    pub value: &'a str,
    /// The operation's index, shared by its invocation and completion.
    pub op: usize,
    /// The target node.
    pub node: &'a NodeId,
    /// The node's incarnation. Written only for invocations.
    pub incarnation: u32,
    /// The client's id.
    pub client: &'a NodeId,
    /// The kind and text of the error, if any.
    pub error: Option<(&'a str, &'a str)>,
    /// The body of the reply with which a client program's operation failed, as JSON text.
    pub reply: Option<&'a str>,
    /// `true` for operations of the recovery phase.
    pub recovery: bool,
    /// `true` for operations of the progress phase.
    pub progress: bool,
}

impl Journal {
    /// Creates an empty journal.
    #[must_use]
    pub fn new(config: JournalConfig) -> Journal {
        Journal {
            config,
            history: Buffer::default(),
            messages: Buffer::default(),
            omitted: 0,
            omission: None,
            deliveries: DeliveryTracker::default(),
        }
    }

    /// Takes the lines of `history.jsonl` recorded since the last call.
    pub fn take_history(&mut self) -> Vec<u8> {
        self.history.take()
    }

    /// Takes the lines of `messages.jsonl` recorded since the last call.
    pub fn take_messages(&mut self) -> Vec<u8> {
        self.messages.take()
    }

    /// Accepts written buffers for reuse, to avoid allocating new ones.
    pub fn recycle(&mut self, history: Vec<u8>, messages: Vec<u8>) {
        self.history.recycle(history);
        self.messages.recycle(messages);
    }

    /// Returns `true` if the driver should write the buffered lines now. Writing them while they
    /// are still in the CPU cache halves the cost.
    #[must_use]
    pub fn should_flush(&self) -> bool {
        const CACHE_SIZE: usize = 256 << 10;
        self.history.lines.len() + self.messages.lines.len() > CACHE_SIZE
    }

    /// Returns the number of bodies, read results and messages omitted because of the size limit.
    #[must_use]
    pub fn omitted(&self) -> u64 {
        self.omitted
    }

    /// Records an invocation or completion.
    pub(crate) fn record_operation(&mut self, line: &OpLine) {
        if !self.config.history {
            return;
        }
        let size = line.value.len() + line.reply.map_or(0, str::len);
        let omit_value = self.history.total() > self.config.body_limit && size > 256;
        let value = if omit_value { "null" } else { line.value };
        self.omitted += u64::from(omit_value);
        let out = &mut self.history.lines;
        write_str(out, "{\"time\":");
        write_u64(out, line.time.nanos());
        write_str(out, ",\"process\":");
        write_u64(out, line.process);
        write_str(out, ",\"type\":\"");
        write_str(out, line.kind);
        write_str(out, "\",\"f\":\"");
        write_str(out, line.f);
        write_str(out, "\",\"value\":");
        write_str(out, value);
        write_str(out, ",\"op\":");
        write_u64(out, line.op as u64);
        write_str(out, ",\"node\":\"");
        write_str(out, line.node.as_str());
        write_str(out, "\",\"client\":\"");
        write_str(out, line.client.as_str());
        write_str(out, "\"");
        if line.kind == "invoke" {
            write_str(out, ",\"incarnation\":");
            write_u64(out, line.incarnation.into());
        }
        if let Some((kind, detail)) = line.error {
            write_str(out, ",\"error\":");
            write_json(out, &[kind, detail]);
        }
        if let Some(reply) = line.reply.filter(|_| !omit_value) {
            write_str(out, ",\"reply\":");
            write_str(out, reply);
        }
        if line.recovery {
            write_str(out, ",\"recovery\":true");
        }
        if line.progress {
            write_str(out, ",\"progress\":true");
        }
        if omit_value {
            write_str(out, ",\"value_omitted\":true");
        }
        write_str(out, "}\n");
    }

    /// Returns the number of bytes that have been recorded for `messages.jsonl`.
    pub(crate) fn messages_size(&self) -> u64 {
        self.messages.total()
    }

    /// Records the start or end of a fault. `f` is `begin` or `end`.
    pub(crate) fn record_fault(&mut self, time: Time, f: &str, name: &str, summary: &str) {
        if !self.config.history {
            return;
        }
        let out = &mut self.history.lines;
        write_str(out, "{\"time\":");
        write_u64(out, time.nanos());
        write_str(out, ",\"process\":\"nemesis\",\"type\":\"info\",\"f\":\"");
        write_str(out, f);
        write_str(out, "\",\"value\":");
        write_json(out, summary);
        write_str(out, ",\"fault\":");
        write_json(out, name);
        write_str(out, "}\n");
    }

    /// Records a send. `claimed_src` is the message's `src` if it differs from the actual sender.
    pub fn record_send(
        &mut self,
        time: Time,
        id: u64,
        (src, dest): (&NodeId, &str),
        claimed_src: Option<&NodeId>,
        body: &Body,
    ) {
        if !self.config.messages {
            return;
        }
        self.enforce_limit(time, id);
        let omit_body = self.omission.is_some();
        self.omitted += u64::from(omit_body);
        if self.omission >= Some(Omitted::Messages) {
            return;
        }
        let out = &mut self.messages.lines;
        write_header(out, time, "send", id);
        write_endpoints(out, (src, dest));
        if let Some(claimed_src) = claimed_src {
            write_str(out, ",\"claimed_src\":");
            write_json(out, claimed_src);
        }
        write_body(out, body, !omit_body);
        write_str(out, "}\n");
    }

    /// Raises the omission level if the message log has outgrown its limit.
    fn enforce_limit(&mut self, time: Time, id: u64) {
        let (bytes, limit) = (self.messages.total(), self.config.body_limit);
        if bytes > limit.saturating_mul(2) {
            self.omit(time, id, Omitted::Messages);
        } else if bytes > limit {
            self.omit(time, id, Omitted::Bodies);
        }
    }

    fn omit(&mut self, time: Time, id: u64, level: Omitted) {
        if self.omission < Some(level) {
            self.omission = Some(level);
            self.messages.lines.extend(level.to_record(time, id));
        }
    }

    /// Records a delivery to a node or service, in full if it is a first delivery past the limit.
    ///
    /// `names` are the sender and recipient, and `receiver` is the recipient's endpoint number.
    /// `value_count` is the number of values interned so far.
    pub(crate) fn record_arrival(
        &mut self,
        time: Time,
        id: u64,
        names: (&NodeId, &NodeId),
        receiver: u32,
        body: &Body,
        value_count: usize,
    ) {
        /// The maximum length of a retained body, in bytes. Longer bodies usually hold the sender's
        /// whole state, and would soon fill the disk again.
        const MAX_BODY_LEN: usize = 4096;
        let over_limit = self.config.messages && self.omission.is_some();
        if !over_limit || self.omission == Some(Omitted::Everything) {
            return self.record_delivery(time, id);
        }
        match self.deliveries.record(receiver, body, value_count as u64) {
            None => self.omit(time, id, Omitted::Everything),
            Some(false) => self.record_delivery(time, id),
            Some(true) => {
                let out = &mut self.messages.lines;
                write_header(out, time, "deliver", id);
                write_endpoints(out, (names.0, names.1.as_str()));
                write_body(out, body, body.len() <= MAX_BODY_LEN);
                write_str(out, "}\n");
            }
        }
    }

    /// Records a delivery by message id only.
    pub fn record_delivery(&mut self, time: Time, id: u64) {
        if !self.config.messages || self.omission >= Some(Omitted::Messages) {
            return;
        }
        let out = &mut self.messages.lines;
        write_header(out, time, "deliver", id);
        write_str(out, "}\n");
    }

    /// Records that a fault duplicated a message, so two deliveries or drops will follow.
    pub fn record_duplicate(&mut self, time: Time, id: u64, fault: &str) {
        if self.config.messages && self.omission < Some(Omitted::Messages) {
            let out = &mut self.messages.lines;
            write_header(out, time, "duplicate", id);
            write_str(out, ",\"fault\":");
            write_json(out, fault);
            write_str(out, "}\n");
        }
    }

    /// Records a drop that is not attributed to a fault.
    pub fn record_drop(&mut self, time: Time, id: u64, reason: &str) {
        if !self.config.messages || self.omission >= Some(Omitted::Messages) {
            return;
        }
        let out = &mut self.messages.lines;
        write_header(out, time, "drop", id);
        write_str(out, ",\"reason\":\"");
        write_str(out, reason);
        write_str(out, "\"}\n");
    }

    /// Records a drop caused by `fault`. `names` are the sender and recipient.
    pub fn record_fault_drop(
        &mut self,
        time: Time,
        id: u64,
        names: (&NodeId, &NodeId),
        reason: &str,
        fault: &str,
    ) {
        if !self.config.messages || self.omission == Some(Omitted::Everything) {
            return;
        }
        let out = &mut self.messages.lines;
        write_header(out, time, "drop", id);
        // At lower omission levels, the `send` record has the endpoints.
        if self.omission == Some(Omitted::Messages) {
            write_endpoints(out, (names.0, names.1.as_str()));
        }
        write_str(out, ",\"reason\":\"");
        write_str(out, reason);
        write_str(out, "\",\"fault\":");
        write_json(out, fault);
        write_str(out, "}\n");
    }
}

/// Writes `src` and `dest`. The destination is arbitrary node output and may need escaping.
fn write_endpoints(out: &mut Vec<u8>, (src, dest): (&NodeId, &str)) {
    write_str(out, ",\"src\":\"");
    write_str(out, src.as_str());
    let plain = dest
        .bytes()
        .all(|byte| byte.is_ascii_alphanumeric() || byte == b'-');
    if plain {
        write_str(out, "\",\"dest\":\"");
        write_str(out, dest);
        write_str(out, "\"");
    } else {
        write_str(out, "\",\"dest\":");
        write_json(out, dest);
    }
}

/// Writes the body if `include_body` is set, and only its size otherwise.
fn write_body(out: &mut Vec<u8>, body: &Body, include_body: bool) {
    if include_body {
        write_str(out, ",\"body\":");
        out.extend_from_slice(body.as_bytes());
    } else {
        write_str(out, ",\"bytes\":");
        write_u64(out, body.len() as u64);
    }
}

fn write_header(out: &mut Vec<u8>, time: Time, event: &str, id: u64) {
    write_str(out, "{\"time\":");
    write_u64(out, time.nanos());
    write_str(out, ",\"event\":\"");
    write_str(out, event);
    write_str(out, "\",\"id\":");
    write_u64(out, id);
}

fn write_str(out: &mut Vec<u8>, text: &str) {
    out.extend_from_slice(text.as_bytes());
}

fn write_u64(out: &mut Vec<u8>, number: u64) {
    out.extend_from_slice(itoa::Buffer::new().format(number).as_bytes());
}

fn write_json(out: &mut Vec<u8>, value: &(impl Serialize + ?Sized)) {
    serde_json::to_writer(out.by_ref(), value).expect("strings should always serialize");
}
