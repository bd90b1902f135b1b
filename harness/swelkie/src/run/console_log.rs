//! Formats the lines of `--log-net-send`, `--log-net-recv` and `--log-stderr`.
//!
//! The output is derived from the journal, so it always matches what is recorded, in that order.

use swelkie_checkers::Nanos;
use swelkie_engine::Omitted;
use swelkie_engine::journal::{Activity, Batch, EventRecord, LoggedEvent, ProcessEvent};
use swelkie_protocol::Time;
use swelkie_protocol::text::{excerpt, log_line};
use swelkie_spec::RunSpec;
use swelkie_store::journal::{Line, Observer, Reader, SentMessage, Stamp};

/// The length at which bodies and destinations are truncated.
const MAX_LENGTH: usize = 1000;
/// The length at which a line of stderr is truncated.
const MAX_STDERR_LENGTH: usize = 2000;

/// A log of the messages that are sent and received, and of the nodes' stderr.
pub(super) struct ConsoleLog {
    logs_sends: bool,
    logs_deliveries: bool,
    logs_stderr: bool,
    /// The only process whose sends and stderr are logged, if the log is restricted.
    source: Option<String>,
    /// The number of lines of the message journal that have been read.
    messages_read: u64,
    reader: Reader<String>,
}

impl ConsoleLog {
    /// Creates a log of whatever `spec` asks for, optionally restricted to one `source`.
    pub(super) fn new(spec: &RunSpec, source: Option<String>) -> ConsoleLog {
        ConsoleLog {
            logs_sends: spec.log_net_send(),
            logs_deliveries: spec.log_net_recv(),
            logs_stderr: spec.log_stderr(),
            source,
            messages_read: 0,
            reader: Reader::default(),
        }
    }

    /// Returns `true` if anything is logged.
    pub(super) fn is_enabled(&self) -> bool {
        self.logs_sends || self.logs_deliveries || self.logs_stderr
    }

    fn includes(&self, process: &str) -> bool {
        self.source.as_ref().is_none_or(|source| source == process)
    }

    /// Reads the next batch of the journal, and calls `emit` with the time and text of each line.
    pub(super) fn read(&mut self, batch: &Batch, emit: &mut dyn FnMut(Time, &str)) {
        let mut messages = lines(&batch.messages);
        if self.logs_stderr {
            for line in lines(&batch.events) {
                let record = EventRecord::parse(line).expect("the journal has only valid records");
                let preceding = (record.messages_before - self.messages_read) as usize;
                self.read_messages(messages.by_ref().take(preceding), emit);
                if let LoggedEvent::Process(event) = &record.event
                    && self.includes(&event.node)
                    && let Some(text) = format_stderr(event)
                {
                    emit(record.time, &text);
                }
            }
        }
        self.read_messages(messages, emit);
    }

    fn read_messages<'a>(
        &mut self,
        lines: impl Iterator<Item = &'a [u8]>,
        emit: &mut dyn FnMut(Time, &str),
    ) {
        let mut printer = MessagePrinter {
            logs_sends: self.logs_sends,
            logs_deliveries: self.logs_deliveries,
            source: self.source.as_deref(),
            emit,
        };
        for text in lines {
            self.messages_read += 1;
            if self.logs_sends || self.logs_deliveries {
                self.reader.feed(Line { offset: 0, text }, &mut printer);
            }
        }
    }
}

/// Emits the lines about messages.
struct MessagePrinter<'a> {
    logs_sends: bool,
    logs_deliveries: bool,
    source: Option<&'a str>,
    emit: &'a mut dyn FnMut(Time, &str),
}

impl Observer for MessagePrinter<'_> {
    /// The formatted message.
    type Message = String;

    fn on_send(&mut self, at: Stamp, message: &SentMessage) -> Option<String> {
        let text = self.on_description(at, message, None)?;
        if self.logs_sends {
            (self.emit)(Time(at.time), &format!("send {text}"));
        }
        Some(text)
    }

    fn on_description(
        &mut self,
        at: Stamp,
        message: &SentMessage,
        _: Option<&String>,
    ) -> Option<String> {
        let is_included = self.source.is_none_or(|source| source == message.src);
        is_included.then(|| format_message(at.id, message))
    }

    fn on_deliver(&mut self, at: Stamp, text: &mut String) {
        if self.logs_deliveries {
            (self.emit)(Time(at.time), &format!("recv {text}"));
        }
    }

    fn on_omit(&mut self, time: Nanos, omitted: Omitted) {
        (self.emit)(Time(time), &format!("from now on, {omitted}"));
    }
}

fn format_message(id: u64, message: &SentMessage) -> String {
    let dest = excerpt(message.dest.as_bytes(), MAX_LENGTH);
    let body = excerpt(message.body.unwrap_or(b"(body omitted)"), MAX_LENGTH);
    format!("{} -> {dest} #{id} {body}", message.src)
}

/// Returns the log line for an event, if it is about the stderr of a process.
fn format_stderr(event: &ProcessEvent) -> Option<String> {
    let node = &event.node;
    match &event.activity {
        Activity::Log { text } | Activity::Assertion { text, .. } => {
            let text = log_line(text, MAX_STDERR_LENGTH);
            Some(format!("{node}: {}{text}", event.prefix()))
        }
        Activity::LogsOmitted => Some(format!("{node}: {}", event.omission_note())),
        Activity::Start
        | Activity::Exit { .. }
        | Activity::Disk(_)
        | Activity::DiskError(_)
        | Activity::Damage(_) => None,
    }
}

fn lines(text: &[u8]) -> impl Iterator<Item = &[u8]> {
    text.split_inclusive(|&byte| byte == b'\n')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn logs_the_send_and_every_delivery() {
        let journal = concat!(
            r#"{"time":1,"event":"send","id":7,"src":"n0","dest":"n1","body":{"a":"\u001b"}}"#,
            "\n",
            r#"{"time":1,"event":"duplicate","id":7}"#,
            "\n",
            r#"{"time":2,"event":"deliver","id":7}"#,
            "\n",
            r#"{"time":3,"event":"deliver","id":7}"#,
            "\n"
        );
        let mut lines = Vec::new();
        let spec = RunSpec {
            log_net_send: Some(true),
            log_net_recv: Some(true),
            ..RunSpec::default()
        };
        let batch = Batch {
            messages: journal.into(),
            ..Batch::default()
        };
        ConsoleLog::new(&spec, None).read(&batch, &mut |time, line| {
            lines.push((time.nanos(), line.to_owned()));
        });
        let body = r#"n0 -> n1 #7 {"a":"\u001b"}"#;
        assert_eq!(
            lines,
            [
                (1, format!("send {body}")),
                (2, format!("recv {body}")),
                (3, format!("recv {body}"))
            ]
        );
    }
}
