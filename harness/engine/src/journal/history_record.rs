//! One line of `history.jsonl`, with its writer and its parser.

use std::borrow::Cow;

use serde::Deserialize;
use serde_json::value::RawValue;
use strum::IntoStaticStr;
use swelkie_checkers::Nanos;
use swelkie_faults::FaultEdge;
use swelkie_protocol::json::Str;

use super::json::{write_json, write_name, write_raw, write_u64};

/// One event of the history.
#[derive(Debug, PartialEq)]
pub enum HistoryRecord<'a> {
    /// The invocation or completion of a client's operation.
    Operation(OperationEvent<'a>),
    /// The start or end of a fault.
    Fault(FaultEvent<'a>),
}

/// The invocation or completion of a client's operation.
#[derive(Debug, PartialEq)]
pub struct OperationEvent<'a> {
    /// Nanoseconds since the start of the run.
    pub time: Nanos,
    /// The process that invoked the operation.
    pub process: u64,
    /// The type of the event.
    pub kind: EventType,
    /// The operation's name, such as `broadcast` or `read`.
    pub f: Cow<'a, str>,
    /// The result of an `ok` event that has one, and otherwise the argument, as JSON text.
    pub value: &'a str,
    /// The operation's index, shared by its invocation and completion.
    pub op: usize,
    /// The node that the request was sent to.
    pub node: Cow<'a, str>,
    /// The client that sent the request.
    pub client: Cow<'a, str>,
    /// The incarnation of the node. Only invocations have one.
    pub incarnation: Option<u32>,
    /// The kind and description of the error, if a request failed. An `ok` event has an error if
    /// only its follow-up request failed.
    pub error: Option<(Cow<'a, str>, Cow<'a, str>)>,
    /// The body of the reply with which a client program's operation failed, as JSON text.
    pub reply: Option<&'a str>,
    /// `true` for operations of the recovery phase, which takes the final reads.
    pub recovery: bool,
    /// `true` for operations that check whether the cluster works again after the faults.
    pub progress: bool,
    /// `true` if the value is null, and the reply missing, because of the journal's size limit.
    pub value_omitted: bool,
}

/// The type of an [`OperationEvent`], as in Jepsen.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, IntoStaticStr)]
#[serde(rename_all = "lowercase")]
#[strum(serialize_all = "lowercase")]
pub enum EventType {
    /// The operation began.
    Invoke,
    /// The operation took effect.
    Ok,
    /// The operation definitely did not take effect.
    Fail,
    /// The operation may or may not have taken effect.
    Info,
}

impl EventType {
    /// Returns `invoke`, `ok`, `fail` or `info`.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

/// The start or end of a fault. As in Jepsen, it is an `info` event of the process `nemesis`.
#[derive(Debug, PartialEq)]
pub struct FaultEvent<'a> {
    /// Nanoseconds since the start of the run.
    pub time: Nanos,
    /// Whether the fault started or ended.
    pub edge: FaultEdge,
    /// The name of the fault.
    pub name: Cow<'a, str>,
    /// A short description of the fault, such as `kill n0`.
    pub summary: Cow<'a, str>,
}

/// Returns the `f` of a [`FaultEvent`].
fn edge_name(edge: FaultEdge) -> &'static str {
    match edge {
        FaultEdge::Start => "begin",
        FaultEdge::End => "end",
    }
}

impl<'a> HistoryRecord<'a> {
    /// Appends the record to `out` as one line, including its newline.
    pub(super) fn write(&self, out: &mut Vec<u8>) {
        match self {
            HistoryRecord::Operation(event) => event.write(out),
            HistoryRecord::Fault(event) => event.write(out),
        }
    }

    /// Parses a line, with or without its newline. Returns `None` if it is malformed or truncated.
    #[must_use]
    pub fn parse(line: &'a [u8]) -> Option<HistoryRecord<'a>> {
        let mut fields: HistoryFields = serde_json::from_str(str::from_utf8(line).ok()?).ok()?;
        match fields.fault.take() {
            Some(name) => fields.into_fault(name).map(HistoryRecord::Fault),
            None => fields.into_operation().map(HistoryRecord::Operation),
        }
    }
}

impl OperationEvent<'_> {
    /// Appends the event to `out` as one line of JSON, without the optional fields that are unset.
    ///
    /// This is written by hand because it runs twice for every operation.
    fn write(&self, out: &mut Vec<u8>) {
        write_raw(out, "{\"time\":");
        write_u64(out, self.time);
        write_raw(out, ",\"process\":");
        write_u64(out, self.process);
        write_raw(out, ",\"type\":");
        write_name(out, self.kind.as_str());
        write_raw(out, ",\"f\":");
        write_name(out, &self.f);
        write_raw(out, ",\"value\":");
        write_raw(out, self.value);
        write_raw(out, ",\"op\":");
        write_u64(out, self.op as u64);
        write_raw(out, ",\"node\":");
        write_name(out, &self.node);
        write_raw(out, ",\"client\":");
        write_name(out, &self.client);

        if let Some(incarnation) = self.incarnation {
            write_raw(out, ",\"incarnation\":");
            write_u64(out, incarnation.into());
        }
        if let Some(error) = &self.error {
            write_raw(out, ",\"error\":");
            write_json(out, error);
        }
        if let Some(reply) = self.reply {
            write_raw(out, ",\"reply\":");
            write_raw(out, reply);
        }
        if self.recovery {
            write_raw(out, ",\"recovery\":true");
        }
        if self.progress {
            write_raw(out, ",\"progress\":true");
        }
        if self.value_omitted {
            write_raw(out, ",\"value_omitted\":true");
        }
        write_raw(out, "}\n");
    }
}

impl FaultEvent<'_> {
    fn write(&self, out: &mut Vec<u8>) {
        write_raw(out, "{\"time\":");
        write_u64(out, self.time);
        write_raw(out, ",\"process\":\"nemesis\",\"type\":\"info\",\"f\":");
        write_name(out, edge_name(self.edge));
        write_raw(out, ",\"value\":");
        write_json(out, &self.summary);
        write_raw(out, ",\"fault\":");
        write_json(out, &self.name);
        write_raw(out, "}\n");
    }
}

/// The union of the fields of both kinds of event. This is a struct because an untagged enum could
/// not borrow the value.
#[derive(Deserialize)]
struct HistoryFields<'a> {
    time: Nanos,
    /// A number, or `"nemesis"`.
    #[serde(borrow)]
    process: &'a RawValue,
    #[serde(rename = "type")]
    kind: EventType,
    #[serde(borrow)]
    f: Cow<'a, str>,
    #[serde(borrow)]
    value: &'a RawValue,
    op: Option<usize>,
    #[serde(borrow, default)]
    node: Cow<'a, str>,
    #[serde(borrow, default)]
    client: Cow<'a, str>,
    incarnation: Option<u32>,
    #[serde(borrow)]
    error: Option<(Cow<'a, str>, Cow<'a, str>)>,
    #[serde(borrow)]
    reply: Option<&'a RawValue>,
    #[serde(default)]
    recovery: bool,
    #[serde(default)]
    progress: bool,
    #[serde(default)]
    value_omitted: bool,
    #[serde(borrow)]
    fault: Option<Cow<'a, str>>,
}

impl<'a> HistoryFields<'a> {
    fn into_operation(self) -> Option<OperationEvent<'a>> {
        Some(OperationEvent {
            time: self.time,
            process: self.process.get().parse().ok()?,
            kind: self.kind,
            f: self.f,
            value: self.value.get(),
            op: self.op?,
            node: self.node,
            client: self.client,
            incarnation: self.incarnation,
            error: self.error,
            reply: self.reply.map(RawValue::get),
            recovery: self.recovery,
            progress: self.progress,
            value_omitted: self.value_omitted,
        })
    }

    fn into_fault(self, name: Cow<'a, str>) -> Option<FaultEvent<'a>> {
        let edge = [FaultEdge::Start, FaultEdge::End]
            .into_iter()
            .find(|&edge| edge_name(edge) == self.f)?;
        let Str(summary) = serde_json::from_str(self.value.get()).ok()?;
        Some(FaultEvent {
            time: self.time,
            edge,
            name,
            summary,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_event_is_written_as_it_was_parsed() {
        let operation = r#""f":"read","value":[1, 2],"op":7,"node":"n0","client":"c1""#;
        for fields in [
            format!(r#"0,"type":"invoke",{operation},"incarnation":2,"recovery":true"#),
            format!(r#"0,"type":"ok",{operation},"progress":true,"value_omitted":true"#),
            format!(
                r#"0,"type":"fail",{operation},"error":["abort","a\"b"],"reply":{{"code":14}}"#
            ),
            format!(r#"0,"type":"info",{operation},"error":["timeout",""]"#),
            r#""nemesis","type":"info","f":"begin","value":"kill \"n0\"","fault":"k""#.to_owned(),
            r#""nemesis","type":"info","f":"end","value":"kill n0","fault":"k""#.to_owned(),
        ] {
            let line = format!("{{\"time\":5,\"process\":{fields}}}\n");
            let mut written = Vec::new();
            let record = HistoryRecord::parse(line.as_bytes()).expect(&line);
            record.write(&mut written);
            assert_eq!(str::from_utf8(&written), Ok(&*line));
        }
    }
}
