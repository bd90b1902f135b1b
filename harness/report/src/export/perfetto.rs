//! Exports the operations, faults and messages of a run as a trace for
//! [ui.perfetto.dev](https://ui.perfetto.dev).
//!
//! ```text
//!   n0       faults         ███ kill-1 ███           one process per node
//!            incarnation 1  ▌→n1 ▐←n2                one thread per incarnation
//!            incarnation 2         ▌→n1 ───┐
//!            dropped          ▌✗ loss      │         messages to n0 that were dropped
//!   n1       incarnation 1                 └►▐←n0    one flow arrow per message
//!   clients  c1             ███ broadcast 17 ███     operations
//!            c1 messages
//!   services, faults (on links), unknown (destinations that do not exist)
//! ```
//!
//! Each end of a flow arrow needs its own slice. Instantaneous events are therefore drawn one
//! microsecond long, and simultaneous events are drawn in sequence. The `at_ns` argument has the
//! exact time. A dropped message is drawn at its destination.

use std::io::{self, Write};

use rustc_hash::FxHashMap;
use serde::Serialize;
use swelkie_checkers::Nanos;
use swelkie_engine::FaultRecord;
use swelkie_protocol::text::excerpt;
use swelkie_store::archive::{MessageOutcome, NONE, Role, Row};

use super::ExportSource;
use super::trace::{Slice, TraceWriter};

/// Maximum length of a message body or value in a slice's arguments.
const MAX_BODY_CHARS: usize = 1_000;
/// Maximum length of node-controlled text in a slice's name.
const MAX_NAME_CHARS: usize = 60;

/// Writes the trace of `source` to `out` as JSON.
///
/// # Errors
/// Returns an error if a message body cannot be read or if writing fails.
pub fn write(source: &ExportSource, out: &mut dyn Write) -> io::Result<()> {
    let nodes = &source.archive.report.plan.nodes;
    let others = ["clients", "services", "faults", "unknown"].map(str::to_owned);
    let processes = nodes.iter().cloned().chain(others).collect();
    let mut writer = PerfettoWriter {
        trace: TraceWriter::new(io::BufWriter::new(out), processes)?,
        nodes: nodes.len() as u32,
        incarnations: vec![0; nodes.len()],
        sent: FxHashMap::default(),
        source,
    };
    writer.write_markers()?;
    writer.write_faults()?;
    writer.write_operations()?;
    writer.write_messages()?;
    let report = &source.archive.report;
    let metadata = TraceMetadata {
        verdict: &report.headline,
        command: &report.run.command,
        swelkie: &report.run.swelkie,
    };
    writer.trace.finish(&metadata)
}

struct PerfettoWriter<'a, W> {
    source: &'a ExportSource<'a>,
    trace: TraceWriter<W>,
    nodes: u32,
    /// The current incarnation number of each node.
    incarnations: Vec<u32>,
    /// The thread and timestamp of each message's send slice, by message id.
    sent: FxHashMap<u64, (u32, Nanos)>,
}

#[derive(Serialize)]
struct TraceMetadata<'a> {
    verdict: &'a str,
    command: &'a str,
    swelkie: &'a str,
}

#[derive(Serialize)]
struct MessageArgs<'a> {
    at_ns: Nanos,
    id: u64,
    from: &'a str,
    to: String,
    r#type: &'a str,
    bytes: u32,
    #[serde(skip_serializing_if = "Option::is_none")]
    in_reply_to: Option<u64>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    duplicate: bool,
    /// `delivered`, `dropped` or `in flight`.
    #[serde(skip_serializing_if = "Option::is_none")]
    outcome: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    reason: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    fault: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    in_flight_ms: Option<f64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    body: Option<&'a str>,
}

impl<W: Write> PerfettoWriter<'_, W> {
    fn clients_process(&self) -> u32 {
        self.nodes + 1
    }

    fn faults_process(&self) -> u32 {
        self.nodes + 3
    }

    /// Returns the trace process that contains `endpoint`.
    fn process(&self, endpoint: u32) -> u32 {
        match self.source.messages.roles[endpoint as usize] {
            Role::Node => endpoint + 1,
            Role::Client => self.clients_process(),
            Role::Service => self.nodes + 2,
            Role::Unknown => self.nodes + 4,
        }
    }

    /// Writes the milestones of the run and its anomalies.
    fn write_markers(&mut self) -> io::Result<()> {
        let report = &self.source.archive.report;
        let milestones = [
            ("operations start", report.milestones.zero),
            ("all faults healed", report.milestones.healed),
            ("nodes converged", report.milestones.recovered),
        ];
        let thread = self.trace.thread(self.faults_process(), "milestones", 0)?;
        for (name, time) in milestones {
            let Some(time) = time.map(swelkie_protocol::Time::nanos) else {
                continue;
            };
            let args = serde_json::json!({"at_ns": time});
            let mark = Slice {
                category: "milestone",
                name,
                args,
            };
            self.trace.slice(thread, (time, 0), mark)?;
        }
        let thread = self.trace.thread(self.faults_process(), "anomalies", 1)?;
        for anomaly in &report.anomalies {
            let Some(time) = anomaly.time else { continue };
            let value = anomaly.value.as_deref().unwrap_or_default();
            let name = format!(
                "{} {}",
                anomaly.kind,
                excerpt(value.as_bytes(), MAX_NAME_CHARS)
            );
            let args = serde_json::json!({"text": excerpt(&anomaly.text, MAX_BODY_CHARS)});
            let mark = Slice {
                category: "anomaly",
                name: name.trim_end(),
                args,
            };
            self.trace.slice(thread, (time, 0), mark)?;
        }
        Ok(())
    }

    fn write_faults(&mut self) -> io::Result<()> {
        let mut faults: Vec<_> = self.source.faults().collect();
        faults.sort_by_key(|(_, time)| time.start);
        for (fault, time) in faults {
            let span = (time.start, time.end - time.start);
            if fault.scope.nodes.is_empty() {
                self.write_fault(fault, self.faults_process(), "links", span)?;
            }
            for name in &fault.scope.nodes {
                let nodes = &self.source.archive.report.plan.nodes;
                if let Some(node) = nodes.iter().position(|node| node == name) {
                    self.write_fault(fault, node as u32 + 1, "faults", span)?;
                }
            }
        }
        Ok(())
    }

    fn write_fault(
        &mut self,
        fault: &FaultRecord,
        process: u32,
        thread: &str,
        (time, duration): (Nanos, Nanos),
    ) -> io::Result<()> {
        let thread = self.trace.lane(process, thread, 2, time)?;
        let args = serde_json::json!({
            "summary": fault.summary, "action": fault.scope.action, "affected": fault.affected,
            "notes": fault.notes, "start_ns": time, "end_ns": fault.end,
        });
        let slice = Slice {
            category: "fault",
            name: &fault.name,
            args,
        };
        self.trace.slice(thread, (time, duration), slice)?;
        Ok(())
    }

    fn write_operations(&mut self) -> io::Result<()> {
        let source = self.source;
        let (operations, end) = (&source.operations, source.end());
        for operation in source.operations() {
            let order = 2 * client_number(&operation.client);
            let thread = self.trace.lane(
                self.clients_process(),
                &operation.client,
                order,
                operation.invoked,
            )?;
            let mut name = format!(
                "{} {}",
                operation.f,
                excerpt(operations.input(operation).as_bytes(), MAX_NAME_CHARS)
            );
            if let Some((kind, _)) = &operation.error {
                name = format!("{name} {}: {kind}", operation.completion.as_str());
            }
            let args = serde_json::json!({
                "op": operation.op, "process": operation.process, "node": operation.node,
                "completion": operation.completion.as_str(), "error": operation.error,
                "input": excerpt(operations.input(operation).as_bytes(), MAX_BODY_CHARS),
                "output": excerpt(operations.output(operation).as_bytes(), MAX_BODY_CHARS),
                "invoked_ns": operation.invoked, "completed_ns": operation.completed,
            });
            let duration = operation
                .completed
                .unwrap_or(end)
                .saturating_sub(operation.invoked);
            let slice = Slice {
                category: "operation",
                name: &name,
                args,
            };
            self.trace
                .slice(thread, (operation.invoked, duration), slice)?;
        }
        Ok(())
    }

    fn write_messages(&mut self) -> io::Result<()> {
        let source = self.source;
        for event in message_events(&source.messages.rows) {
            let row = &source.messages.rows[event.row as usize];
            if event.is_end
                && row.outcome == MessageOutcome::Delivered
                && self.starts_incarnation(row)
            {
                self.incarnations[row.dest as usize] += 1;
            }
            if !source.is_in_window(row) {
                continue;
            }
            match event.is_end {
                true => self.write_delivery_or_drop(event.row, row, event.time)?,
                false => self.write_send(event.row, row)?,
            }
        }
        Ok(())
    }

    /// Returns `true` if `row` is the `init` message that starts an incarnation of a node.
    fn starts_incarnation(&self, row: &Row) -> bool {
        let ExportSource { messages, .. } = self.source;
        messages.kinds[row.kind as usize] == "init"
            && messages.roles[row.dest as usize] == Role::Node
            && messages.roles[row.src as usize] == Role::Client
    }

    /// Returns the thread for the messages that `endpoint` sends and receives.
    fn thread(&mut self, endpoint: u32) -> io::Result<u32> {
        let source = self.source;
        let (process, name) = (
            self.process(endpoint),
            source.messages.endpoint_name(endpoint),
        );
        match source.messages.roles[endpoint as usize] {
            Role::Node => {
                // Messages that a node sends before `init` belong to its first incarnation.
                let incarnation = self.incarnations[endpoint as usize].max(1);
                self.trace.thread(
                    process,
                    &format!("incarnation {incarnation}"),
                    2 + incarnation,
                )
            }
            Role::Client => {
                let order = 2 * client_number(name) + 1;
                self.trace
                    .thread(process, &format!("{name} messages"), order)
            }
            Role::Service | Role::Unknown => self.trace.thread(process, name, 0),
        }
    }

    fn write_send(&mut self, row_index: u32, row: &Row) -> io::Result<()> {
        if row.is_duplicate {
            // A duplicate has no send slice, so its arrow starts at the original's.
            return match self.sent.get(&row.id) {
                Some(&from) => self.start_arrow(row_index, row, from),
                None => Ok(()),
            };
        }
        let source = self.source;
        let thread = self.thread(row.src)?;
        let messages = &source.messages;
        let kind = excerpt(messages.kinds[row.kind as usize].as_bytes(), MAX_NAME_CHARS);
        let body = messages.body(row)?;
        let body = body
            .as_deref()
            .map(|body| excerpt(body.as_bytes(), MAX_BODY_CHARS));
        let mut args = self.args(row, row.sent, &kind);
        args.body = body.as_deref();
        args.outcome = Some(match row.outcome {
            MessageOutcome::InFlight => "in flight",
            MessageOutcome::Delivered => "delivered",
            MessageOutcome::Dropped { .. } => "dropped",
        });
        let name = format!("→ {} {kind}", args.to);
        let slice = Slice {
            category: "send",
            name: &name,
            args,
        };
        let time = self.trace.slice(thread, (row.sent, 0), slice)?;
        self.sent.insert(row.id, (thread, time));
        self.start_arrow(row_index, row, (thread, time))
    }

    /// Starts the flow arrow of a message, unless the message is still in flight and has no end.
    fn start_arrow(&mut self, row_index: u32, row: &Row, from: (u32, Nanos)) -> io::Result<()> {
        match row.outcome {
            MessageOutcome::InFlight => Ok(()),
            _ => self.trace.arrow('s', row_index, from.0, from.1),
        }
    }

    fn write_delivery_or_drop(&mut self, row_index: u32, row: &Row, time: Nanos) -> io::Result<()> {
        let source = self.source;
        let messages = &source.messages;
        let kind = excerpt(messages.kinds[row.kind as usize].as_bytes(), MAX_NAME_CHARS);
        let from = messages.endpoint_name(row.src);
        let mut args = self.args(row, time, &kind);
        args.in_flight_ms = Some(time.saturating_sub(row.sent) as f64 / 1e6);
        let (thread, name, category) = match row.outcome {
            MessageOutcome::Dropped { reason, fault } => {
                let reason = &messages.reasons[reason as usize];
                args.reason = Some(reason);
                args.fault = (fault != NONE).then(|| &*messages.faults[fault as usize]);
                let thread = self
                    .trace
                    .thread(self.process(row.dest), "dropped", 1 << 20)?;
                (thread, format!("✗ {reason}: {kind} from {from}"), "drop")
            }
            _ => (
                self.thread(row.dest)?,
                format!("← {from} {kind}"),
                "receive",
            ),
        };
        // An arrow must end after it starts, even if its send slice was moved to a later
        // microsecond.
        let sent = self.sent.get(&row.id);
        let time = time.max(sent.map_or(0, |&(_, time)| time + 1));
        let slice = Slice {
            category,
            name: &name,
            args,
        };
        let time = self.trace.slice(thread, (time, 0), slice)?;
        match sent {
            Some(_) => self.trace.arrow('f', row_index, thread, time),
            None => Ok(()),
        }
    }

    fn args<'b>(&self, row: &Row, time: Nanos, kind: &'b str) -> MessageArgs<'b>
    where
        Self: 'b,
    {
        let messages = &self.source.messages;
        let cause = messages.rows.get(row.request as usize);
        MessageArgs {
            at_ns: time,
            id: row.id,
            from: messages.endpoint_name(row.src),
            to: excerpt(messages.endpoint_name(row.dest).as_bytes(), MAX_NAME_CHARS),
            r#type: kind,
            bytes: row.size,
            in_reply_to: cause.map(|cause| cause.id),
            duplicate: row.is_duplicate,
            outcome: None,
            reason: None,
            fault: None,
            in_flight_ms: None,
            body: None,
        }
    }
}

/// The send, delivery or drop of a message or a duplicate.
///
/// The derived order puts causes before effects. At equal times, messages that were already in
/// flight end before any new message is sent, and a zero-latency message ends before its reply is
/// sent.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct MessageEvent {
    time: Nanos,
    /// `true` if the message was sent at the time of this event.
    just_sent: bool,
    row: u32,
    is_end: bool,
}

fn message_events(rows: &[Row]) -> Vec<MessageEvent> {
    let mut events = Vec::with_capacity(2 * rows.len());
    for (row, row_index) in rows.iter().zip(0..) {
        let event = |time, is_end| MessageEvent {
            time,
            just_sent: time == row.sent,
            row: row_index,
            is_end,
        };
        events.push(event(row.sent, false));
        events.extend(row.completed.map(|time| event(time, true)));
    }
    events.sort_unstable();
    events
}

/// Returns the number in a client name such as `c12`, so that c2 is drawn above c10.
fn client_number(name: &str) -> u32 {
    let row_index = name.get(1..).and_then(|digits| digits.parse().ok());
    row_index.unwrap_or(0).min(1 << 20)
}
