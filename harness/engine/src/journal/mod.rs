//! The journal: every operation, message and log line of a run, as JSON lines.
//!
//! The journal performs no I/O. It formats lines into three buffers, which the driver writes to
//! files at least every 100 ms. Normally only `send` records carry a body, and deliveries and drops
//! refer to it by id.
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
//! events.jsonl
//!   {"time":1200,"messages_before":24,"history_line":15}
//!   {"time":1250,"messages_before":26,"node":"n0","incarnation":0,"event":"log","text":"got 3"}
//! ```
//!
//! Times are nanoseconds since the start of the run. [`HistoryRecord`], [`Record`] and
//! [`EventRecord`] define the lines of the three files, for this writer and for their readers.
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

mod event_record;
mod first_deliveries;
mod history_record;
mod json;
mod message_record;

use swelkie_checkers::node_assertions::{LineKind, Origin};
use swelkie_faults::FaultEdge;
use swelkie_protocol::{Body, Header, NodeId, Time};

use crate::config::JournalConfig;
use crate::messaging::DropReason;
use crate::process::ProcessId;
use first_deliveries::DeliveryTracker;

pub use event_record::{Activity, EventRecord, LoggedEvent, ProcessEvent};
pub use history_record::{EventType, FaultEvent, HistoryRecord, OperationEvent};
pub use message_record::{MessageEvent, Omitted, Record, SegmentKind, SegmentSummary, SentMessage};

/// The size up to which the value of an operation is recorded even past the limit, in bytes.
const MAX_RETAINED_VALUE_LEN: usize = 256;

/// The size up to which the body of a first delivery is recorded past the limit, in bytes. Longer
/// bodies usually hold the sender's whole state, and would soon fill the disk again.
const MAX_RETAINED_BODY_LEN: usize = 4096;

/// The size up to which a reply keeps its body past [`JournalConfig::reply_limit`], in bytes.
const MAX_RETAINED_REPLY_LEN: usize = 1024;

/// The size up to which the log of one node is stored, in bytes, so that a looping node cannot fill
/// the disk.
pub const MAX_LOG_SIZE: u64 = 256 << 20;

/// Complete lines of the files of a journal.
#[derive(Clone, Debug, Default)]
pub struct Batch {
    /// The lines of `history.jsonl`.
    pub history: Vec<u8>,
    /// The lines of `messages.jsonl`.
    pub messages: Vec<u8>,
    /// The lines of `events.jsonl`.
    pub events: Vec<u8>,
}

impl Batch {
    /// Returns the total size of the lines, in bytes.
    #[must_use]
    pub fn size(&self) -> usize {
        self.history.len() + self.messages.len() + self.events.len()
    }

    /// Appends the lines of a later batch.
    pub fn append(&mut self, later: &Batch) {
        self.history.extend_from_slice(&later.history);
        self.messages.extend_from_slice(&later.messages);
        self.events.extend_from_slice(&later.events);
    }
}

/// How much of the event log one process has used.
#[derive(Clone, Copy, Default)]
struct LogUsage {
    bytes: u64,
    is_omitted: bool,
}

/// A buffer of lines for `history.jsonl`, `messages.jsonl` and `events.jsonl`.
pub struct Journal {
    config: JournalConfig,
    history: Buffer,
    messages: Buffer,
    events: Buffer,
    /// The usage of each process, by index. Processes beyond the end have not logged anything.
    logs: Vec<LogUsage>,
    /// Number of bodies, values and messages omitted because of the size limit.
    omitted: u64,
    /// The bytes of the message log that record the sending of replies to clients.
    reply_bytes: u64,
    /// The current omission level of the message log.
    omission: Option<Omitted>,
    deliveries: DeliveryTracker,
}

#[derive(Default)]
struct Buffer {
    lines: Vec<u8>,
    /// Number of bytes that the driver has already taken.
    taken: u64,
    /// Number of lines, including those that the driver has taken.
    count: u64,
}

impl Buffer {
    fn total(&self) -> u64 {
        self.taken + self.lines.len() as u64
    }

    /// Counts a new line, and returns the bytes to which it must be appended.
    #[inline]
    fn new_line(&mut self) -> &mut Vec<u8> {
        self.count += 1;
        &mut self.lines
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

impl Journal {
    /// Creates an empty journal.
    #[must_use]
    pub fn new(config: JournalConfig) -> Journal {
        Journal {
            config,
            history: Buffer::default(),
            messages: Buffer::default(),
            events: Buffer::default(),
            logs: Vec::new(),
            omitted: 0,
            reply_bytes: 0,
            omission: None,
            deliveries: DeliveryTracker::default(),
        }
    }

    /// Takes the lines that were recorded since the last call.
    pub fn take(&mut self) -> Batch {
        Batch {
            history: self.history.take(),
            messages: self.messages.take(),
            events: self.events.take(),
        }
    }

    /// Accepts written buffers for reuse, to avoid allocating new ones.
    pub fn recycle(&mut self, batch: Batch) {
        self.history.recycle(batch.history);
        self.messages.recycle(batch.messages);
        self.events.recycle(batch.events);
    }

    /// Returns `true` if the driver should write the buffered lines now. Writing them while they
    /// are still in the CPU cache halves the cost.
    #[must_use]
    pub fn should_flush(&self) -> bool {
        const CACHE_SIZE: usize = 256 << 10;
        self.history.lines.len() + self.messages.lines.len() + self.events.lines.len() > CACHE_SIZE
    }

    /// Returns the number of bodies, read results and messages omitted because of the size limit.
    #[must_use]
    pub fn omitted(&self) -> u64 {
        self.omitted
    }

    /// Returns the number of bytes that have been recorded for `messages.jsonl`.
    pub(crate) fn messages_size(&self) -> u64 {
        self.messages.total()
    }

    /// Returns the size of `messages.jsonl` without the replies to clients, in bytes.
    pub(crate) fn size_without_replies(&self) -> u64 {
        self.messages.total() - self.reply_bytes
    }

    /// Records an invocation or completion.
    pub(crate) fn record_operation(&mut self, mut event: OperationEvent) {
        let size = event.value.len() + event.reply.map_or(0, str::len);
        if self.history.total() > self.config.body_limit && size > MAX_RETAINED_VALUE_LEN {
            event.value = "null";
            event.reply = None;
            event.value_omitted = true;
            self.omitted += 1;
        }
        self.write_history(Time(event.time), &HistoryRecord::Operation(event));
    }

    /// Records the start or end of the fault called `name`.
    pub(crate) fn record_fault(&mut self, time: Time, edge: FaultEdge, name: &str, summary: &str) {
        let event = FaultEvent {
            time: time.nanos(),
            edge,
            name: name.into(),
            summary: summary.into(),
        };
        self.write_history(time, &HistoryRecord::Fault(event));
    }

    fn write_history(&mut self, time: Time, record: &HistoryRecord) {
        record.write(self.history.new_line());
        let history_line = self.history.count;
        self.write_event(time, LoggedEvent::History { history_line });
    }

    /// Returns `true` if further log lines of `process` are recorded.
    pub(crate) fn records_logs(&self, process: ProcessId) -> bool {
        let is_omitted = self.logs.get(process.0).is_some_and(|log| log.is_omitted);
        self.config.events && !is_omitted
    }

    /// Records a line that `process` has logged, unless it exceeds a size limit.
    pub(crate) fn record_log(
        &mut self,
        process: ProcessId,
        origin: &Origin,
        line: &[u8],
        kind: LineKind,
    ) {
        self.record_limited(process, origin, || {
            let text = String::from_utf8_lossy(line).into_owned();
            match kind {
                LineKind::Log => Activity::Log { text },
                LineKind::Assertion | LineKind::FailedAssertion => Activity::Assertion {
                    text,
                    failed: kind == LineKind::FailedAssertion,
                },
            }
        });
    }

    /// Records an event of `process`, unless its log exceeds a size limit.
    pub(crate) fn record_limited(
        &mut self,
        process: ProcessId,
        origin: &Origin,
        activity: impl FnOnce() -> Activity,
    ) {
        if !self.records_logs(process) {
            return;
        }
        if self.logs.len() <= process.0 {
            self.logs.resize(process.0 + 1, LogUsage::default());
        }

        let size_before = self.events.total();
        if size_before > self.config.body_limit || self.logs[process].bytes > MAX_LOG_SIZE {
            self.logs[process].is_omitted = true;
            self.record_activity(origin, Activity::LogsOmitted);
            return;
        }

        self.record_activity(origin, activity());
        self.logs[process].bytes += self.events.total() - size_before;
    }

    /// Records an event of a process, regardless of the size limits.
    pub(crate) fn record_activity(&mut self, origin: &Origin, activity: Activity) {
        let event = ProcessEvent {
            node: origin.node.to_string(),
            incarnation: origin.incarnation,
            at_shutdown: origin.is_at_shutdown,
            activity,
        };
        self.write_event(origin.time, LoggedEvent::Process(event));
    }

    fn write_event(&mut self, time: Time, event: LoggedEvent) {
        if !self.config.events {
            return;
        }
        let record = EventRecord {
            time,
            messages_before: self.messages.count,
            event,
        };
        record.write(self.events.new_line());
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
        if !self.admit_send(time, id) {
            return;
        }
        let message = SentMessage {
            src: src.as_str().into(),
            claimed_src: claimed_src.map(|name| name.as_str().into()),
            dest: dest.into(),
            body: (!self.omits(Omitted::Bodies)).then_some(body.as_bytes()),
            header: None,
            size: body.len(),
            is_segment: false,
        };
        self.write(time, id, MessageEvent::Send(message));
    }

    /// Records the sending of a reply to a client. Past [`JournalConfig::reply_limit`], a large
    /// reply keeps only its header, provided that an operation `is_waiting` to record its result.
    pub(crate) fn record_reply(
        &mut self,
        time: Time,
        id: u64,
        (src, dest): (&NodeId, &str),
        claimed_src: Option<&NodeId>,
        body: &Body,
        is_waiting: impl FnOnce(&Header) -> bool,
    ) {
        let size_before = self.messages.total();
        if self.reply_bytes > self.config.reply_limit
            && body.len() > MAX_RETAINED_REPLY_LEN
            && self.omission.is_none()
            && let Ok(header) = body.header()
            && is_waiting(&header)
        {
            let mut header_json = Vec::new();
            json::write_json(&mut header_json, &header);
            let message = SentMessage {
                src: src.as_str().into(),
                claimed_src: claimed_src.map(|name| name.as_str().into()),
                dest: dest.into(),
                body: None,
                header: Some(&header_json),
                size: body.len(),
                is_segment: false,
            };
            self.write(time, id, MessageEvent::Send(message));
        } else {
            self.record_send(time, id, (src, dest), claimed_src, body);
        }
        self.reply_bytes += self.messages.total() - size_before;
    }

    /// Records the sending of a TCP segment or a UDP datagram with `size` bytes of data.
    pub(crate) fn record_segment(
        &mut self,
        time: Time,
        id: u64,
        (src, dest): (&NodeId, &NodeId),
        description: &Body,
        size: usize,
    ) {
        if !self.admit_send(time, id) {
            return;
        }
        let message = SentMessage {
            src: src.as_str().into(),
            claimed_src: None,
            dest: dest.as_str().into(),
            body: (!self.omits(Omitted::Bodies)).then_some(description.as_bytes()),
            header: None,
            size,
            is_segment: true,
        };
        self.write(time, id, MessageEvent::Send(message));
    }

    /// Applies the size limit to a send, and returns `true` if the send is to be recorded.
    #[inline]
    fn admit_send(&mut self, time: Time, id: u64) -> bool {
        if !self.config.messages {
            return false;
        }

        self.enforce_limit(time, id);
        if self.omits(Omitted::Bodies) {
            self.omitted += 1;
        }
        !self.omits(Omitted::Messages)
    }

    /// Records a delivery to a node or service.
    ///
    /// Past the journal's size limit, `send` records have no bodies. A delivery that brings its
    /// recipient something new then includes the message, so that values can still be traced.
    ///
    /// `receiver` is the recipient's endpoint number, and `value_count` is the number of values
    /// that the history has so far. Only integers below that number are tracked. That covers the
    /// generated values, but can miss those of a schedule that skips some numbers.
    pub(crate) fn record_arrival(
        &mut self,
        time: Time,
        id: u64,
        (src, dest): (&NodeId, &NodeId),
        receiver: u32,
        body: &Body,
        value_count: usize,
    ) {
        // A delivery needs no body below the limit, where the `send` record has it, or once the
        // journal omits all messages.
        if !self.omits(Omitted::Bodies) || self.omits(Omitted::Everything) {
            self.record_delivery(time, id);
            return;
        }

        // Once the tracker is out of memory, it can no longer identify first deliveries. The
        // journal then omits all messages, starting with this one.
        let Some(is_new) = self.deliveries.record(receiver, body, value_count as u64) else {
            self.omit(time, id, Omitted::Everything);
            return;
        };
        if !is_new {
            self.record_delivery(time, id);
            return;
        }

        let message = SentMessage {
            src: src.as_str().into(),
            claimed_src: None,
            dest: dest.as_str().into(),
            body: (body.len() <= MAX_RETAINED_BODY_LEN).then_some(body.as_bytes()),
            header: None,
            size: body.len(),
            is_segment: false,
        };
        self.write(time, id, MessageEvent::Deliver(Some(message)));
    }

    /// Records a delivery by message id only.
    pub fn record_delivery(&mut self, time: Time, id: u64) {
        if self.records_all_messages() {
            self.write(time, id, MessageEvent::Deliver(None));
        }
    }

    /// Records that a fault duplicated a message, so two deliveries or drops will follow.
    pub fn record_duplicate(&mut self, time: Time, id: u64, fault: Option<&str>) {
        if self.records_all_messages() {
            let fault = fault.map(Into::into);
            self.write(time, id, MessageEvent::Duplicate { fault });
        }
    }

    /// Records a drop that is not attributed to a fault.
    pub fn record_drop(&mut self, time: Time, id: u64, reason: DropReason) {
        if self.records_all_messages() {
            let event = MessageEvent::Drop {
                reason,
                fault: None,
                endpoints: None,
            };
            self.write(time, id, event);
        }
    }

    /// Records a drop caused by the named `fault`, or by the network's baseline loss.
    pub fn record_fault_drop(
        &mut self,
        time: Time,
        id: u64,
        (src, dest): (&NodeId, &NodeId),
        reason: DropReason,
        fault: Option<&str>,
    ) {
        if !self.config.messages || self.omits(Omitted::Everything) {
            return;
        }

        // At lower omission levels, the `send` record has the endpoints.
        let endpoints = self
            .omits(Omitted::Messages)
            .then(|| [src.as_str().into(), dest.as_str().into()]);
        let event = MessageEvent::Drop {
            reason,
            fault: fault.map(Into::into),
            endpoints,
        };
        self.write(time, id, event);
    }

    /// Returns `true` if the message log has reached the omission level `level`.
    fn omits(&self, level: Omitted) -> bool {
        self.omission >= Some(level)
    }

    fn records_all_messages(&self) -> bool {
        self.config.messages && !self.omits(Omitted::Messages)
    }

    /// Raises the omission level if the message log has outgrown its limit.
    fn enforce_limit(&mut self, time: Time, id: u64) {
        let bytes = self.messages.total();
        let limit = self.config.body_limit;
        if bytes > limit.saturating_mul(2) {
            self.omit(time, id, Omitted::Messages);
        } else if bytes > limit {
            self.omit(time, id, Omitted::Bodies);
        }
    }

    fn omit(&mut self, time: Time, id: u64, level: Omitted) {
        if !self.omits(level) {
            self.omission = Some(level);
            self.write(time, id, MessageEvent::Omit(level));
        }
    }

    #[inline(always)]
    fn write(&mut self, time: Time, id: u64, event: MessageEvent) {
        let time = time.nanos();
        Record { time, id, event }.write(self.messages.new_line());
    }
}
