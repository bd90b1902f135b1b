//! Analyzes requests between nodes and to services.
//!
//! The analysis finds nodes that block on a reply, lost updates, and stale reads from a service.
//! This is a lost update, because n0 overwrites n2's 7 without having read it:
//!
//! ```text
//!   n0  read ─► 5 ─────────────── write 8 ─►
//!   n2     read ─► 5 ── write 7 ─►
//! ```

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::io::{self, BufRead};

use rustc_hash::{FxHashMap, FxHashSet};
use serde::Deserialize;
use serde_json::value::RawValue;
use swelkie_checkers::transactions::{LOST_APPEND, PARTIAL_COMMIT};
use swelkie_checkers::{Anomaly, History, Nanos, Verdict, canonical};
use swelkie_protocol::text::{counted, list, short};
use swelkie_protocol::units::timestamp;

use super::{Cause, count_anomalies};
use swelkie_store::journal::{Event, InFlight, Lines, SentMessage};

/// The findings of the request analysis.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RequestAnalysis {
    /// For each node, its earliest unanswered request since its last reply to a client.
    pub blocked: BTreeMap<String, PendingRequest>,
    /// For each service and JSON key, the first lost update and the number of lost updates.
    pub lost_updates: BTreeMap<(String, String), (LostUpdate, u64)>,
    /// For each node, the last stale value that a service returned to it.
    pub stale_reads: BTreeMap<String, StaleRead>,
}

/// An unanswered request, after which the sender never replied to a client again.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PendingRequest {
    /// The recipient.
    pub recipient: String,
    /// The message type.
    pub kind: String,
    /// The send time.
    pub sent: Nanos,
    /// `Some` if the request or its reply was dropped. Contains the fault's name, if there is one.
    pub dropped: Option<Option<String>>,
}

/// A read from a service that returned an overwritten value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StaleRead {
    /// The name of the service.
    pub service: String,
    /// The key, as JSON text.
    pub key: String,
    /// The stale value and the current value, as JSON text.
    pub values: [String; 2],
    /// The time at which the current value was written, and the time of the stale reply.
    pub times: [Nanos; 2],
}

/// A lost update: the overwritten write, then the write that replaced it without reading it.
///
/// Each write is a tuple of the writer, the value as JSON text, and the time.
pub(crate) type LostUpdate = [(String, String, Nanos); 2];

/// The kinds of anomaly that a blocked node can explain.
const BLOCKED_KINDS: [&str; 2] = ["unresponsive", "no-final-read"];
/// The kinds of anomaly that a lost update can explain. Those of `lin-kv` are excluded, because
/// its clients overwrite values on purpose.
const LOST_UPDATE_KINDS: [&str; 7] = [
    "wrong-sum",
    LOST_APPEND,
    PARTIAL_COMMIT,
    "incompatible-order",
    "lost-update",
    "lost-write",
    "inconsistent-offsets",
];

#[derive(Deserialize)]
struct RequestFields<'a> {
    #[serde(rename = "type", borrow, default)]
    kind: Cow<'a, str>,
    msg_id: Option<i64>,
    in_reply_to: Option<i64>,
    #[serde(borrow)]
    key: Option<&'a RawValue>,
    #[serde(borrow)]
    value: Option<&'a RawValue>,
    #[serde(borrow)]
    to: Option<&'a RawValue>,
}

/// A request or reply in flight.
struct RequestInFlight {
    src: String,
    dest: String,
    kind: String,
    msg_id: Option<i64>,
    in_reply_to: Option<i64>,
    key: Option<String>,
    value: Option<String>,
}

/// The current value of one key of a service.
struct StoredValue {
    value: String,
    writer: String,
    written_at: Nanos,
    /// The nodes that have seen this value.
    seen_by: FxHashSet<String>,
}

#[derive(Default)]
struct RequestReader {
    analysis: RequestAnalysis,
    in_flight: InFlight<RequestInFlight>,
    /// Unanswered requests by sender and `msg_id`. Cleared when the sender replies to a client.
    pending: BTreeMap<String, BTreeMap<i64, PendingRequest>>,
    /// Message types that were still unanswered when their sender served a client.
    not_awaited: FxHashSet<String>,
    /// Message types that were answered before their sender served another client.
    awaited: FxHashSet<String>,
    /// The current values, by service and key.
    stored: FxHashMap<(String, String), StoredValue>,
    /// The key of each pending read, by sender and `msg_id`.
    reads: FxHashMap<(String, i64), String>,
    /// The key and new value of each pending `write` or `cas`, by sender and `msg_id`.
    writes: FxHashMap<(String, i64), (String, String)>,
    /// The number of reads minus the number of writes, by node, service and key.
    read_balance: FxHashMap<(String, String, String), i64>,
}

impl RequestAnalysis {
    /// Analyzes the journal that `open` returns.
    ///
    /// The result is empty if the journal is incomplete, or if `verdict` has no anomaly that the
    /// analysis could explain. In the latter case the journal is not opened.
    ///
    /// # Errors
    /// Returns an error if the journal cannot be opened or read.
    pub fn read<'a>(
        verdict: &Verdict,
        is_node: &dyn Fn(&str) -> bool,
        is_service: &dyn Fn(&str) -> bool,
        open: impl FnOnce() -> io::Result<Box<dyn BufRead + 'a>>,
    ) -> io::Result<RequestAnalysis> {
        let is_explainable =
            |kind: &str| BLOCKED_KINDS.contains(&kind) || LOST_UPDATE_KINDS.contains(&kind);
        if !verdict
            .anomalies
            .iter()
            .any(|anomaly| is_explainable(&anomaly.kind))
        {
            return Ok(RequestAnalysis::default());
        }
        let mut reader = RequestReader::default();
        let mut lines = Lines::new(open()?);
        while let Some(line) = lines.read()? {
            let Some(record) = line.record() else {
                continue;
            };
            match &record.event {
                Event::Send(message) => {
                    let is_known = |name| is_node(name) || is_service(name);
                    match (is_known(&message.src), is_known(&message.dest)) {
                        (true, true) => reader.on_send(record.time, record.id, message),
                        // A node that replies to a client is not blocked.
                        (true, false) => {
                            let pending = reader.pending.remove(&*message.src).unwrap_or_default();
                            reader
                                .not_awaited
                                .extend(pending.into_values().map(|request| request.kind));
                        }
                        (false, _) => {}
                    }
                }
                // An incomplete journal proves nothing.
                Event::Omit(_) => return Ok(RequestAnalysis::default()),
                Event::Deliver(_) => {
                    if let Some(message) = reader.in_flight.update(&record) {
                        let message = std::mem::replace(message, RequestInFlight::empty());
                        reader.on_deliver(record.time, message, is_service);
                    }
                }
                Event::Drop { fault, .. } => reader.on_drop(&record, fault.as_deref()),
                Event::Duplicate => {}
            }
        }
        Ok(reader.finish())
    }
}

impl RequestInFlight {
    fn empty() -> RequestInFlight {
        RequestInFlight {
            src: String::new(),
            dest: String::new(),
            kind: String::new(),
            msg_id: None,
            in_reply_to: None,
            key: None,
            value: None,
        }
    }
}

impl RequestReader {
    fn on_send(&mut self, time: Nanos, id: u64, message: &SentMessage) {
        let text = message.body.and_then(|body| str::from_utf8(body).ok());
        let Some(Ok(body)) = text.map(serde_json::from_str::<RequestFields>) else {
            return;
        };
        if body.msg_id.is_none() && body.in_reply_to.is_none() {
            return;
        }
        let (src, dest) = (message.src.to_string(), message.dest.to_string());
        if let (Some(msg_id), None) = (body.msg_id, body.in_reply_to) {
            let request = PendingRequest {
                recipient: dest.clone(),
                kind: body.kind.to_string(),
                sent: time,
                dropped: None,
            };
            self.pending
                .entry(src.clone())
                .or_default()
                .insert(msg_id, request);
        }
        let in_reply_to = body.in_reply_to.map(|msg_id| (dest.clone(), msg_id));
        // Services compare keys and values regardless of their formatting.
        let text = |json: &RawValue| canonical(json.get()).unwrap_or_else(|_| json.to_string());
        if let Some(request_id) = in_reply_to {
            match (&*body.kind, body.value) {
                ("cas_ok", _) => {
                    if let Some((key, value)) = self.writes.get(&request_id).cloned() {
                        self.put(time, request_id.0, (src.clone(), key), value);
                    }
                }
                ("read_ok", Some(value)) => self.on_read_reply(time, request_id, &src, text(value)),
                _ => {}
            }
        }
        let message = RequestInFlight {
            src,
            dest,
            kind: body.kind.into_owned(),
            msg_id: body.msg_id,
            in_reply_to: body.in_reply_to,
            key: body.key.map(text),
            value: body.to.or(body.value).map(text),
        };
        self.in_flight.send(id, message);
    }

    /// Records a stale read if a service replies with a value other than the current one.
    fn on_read_reply(
        &mut self,
        time: Nanos,
        request_id: (String, i64),
        service: &str,
        value: String,
    ) {
        if let Some(key) = self.reads.get(&request_id)
            && let Some(current) = self.stored.get(&(service.to_owned(), key.clone()))
            && current.value != value
        {
            let stale = StaleRead {
                service: service.to_owned(),
                key: key.clone(),
                values: [value, current.value.clone()],
                times: [current.written_at, time],
            };
            self.analysis.stale_reads.insert(request_id.0, stale);
        }
    }

    fn on_drop(&mut self, record: &swelkie_store::journal::Record, fault: Option<&str>) {
        let Some(message) = self.in_flight.update(record) else {
            return;
        };
        let request_id = match (message.in_reply_to, message.msg_id) {
            (Some(msg_id), _) => (message.dest.clone(), msg_id),
            (None, Some(msg_id)) => (message.src.clone(), msg_id),
            (None, None) => return,
        };
        let by_id = self.pending.get_mut(&request_id.0);
        if let Some(request) = by_id.and_then(|requests| requests.get_mut(&request_id.1)) {
            request.dropped = Some(fault.map(str::to_owned));
        }
    }

    fn on_deliver(
        &mut self,
        time: Nanos,
        message: RequestInFlight,
        is_service: &dyn Fn(&str) -> bool,
    ) {
        if let Some(msg_id) = message.in_reply_to {
            let request_id = (message.dest, msg_id);
            if let Some(requests) = self.pending.get_mut(&request_id.0) {
                self.awaited
                    .extend(requests.remove(&msg_id).map(|request| request.kind));
            }
            if let Some((key, value)) = self.writes.remove(&request_id)
                && let Some(current) = self.stored.get_mut(&(message.src.clone(), key))
                && current.value == value
            {
                // A writer has seen its own write.
                current.seen_by.insert(request_id.0);
                return;
            }
            let Some(key) = self.reads.remove(&request_id) else {
                return;
            };
            let node = request_id.0;
            *self
                .read_balance
                .entry((node.clone(), message.src.clone(), key.clone()))
                .or_default() += 1;
            if let Some(current) = self.stored.get_mut(&(message.src, key))
                && message.kind == "read_ok"
                && message.value.as_ref() == Some(&current.value)
            {
                current.seen_by.insert(node);
            }
            return;
        }
        let (Some(key), Some(msg_id)) = (message.key, message.msg_id) else {
            return;
        };
        match (&*message.kind, message.value) {
            _ if !is_service(&message.dest) => {}
            ("read", _) => {
                self.reads.insert((message.src, msg_id), key);
            }
            ("cas", Some(value)) => {
                self.writes.insert((message.src, msg_id), (key, value));
            }
            ("write", Some(value)) => {
                let change = (key.clone(), value.clone());
                self.writes.insert((message.src.clone(), msg_id), change);
                self.on_write(time, message.src, (message.dest, key), value);
            }
            _ => {}
        }
    }

    fn on_write(&mut self, time: Nanos, writer: String, location: (String, String), value: String) {
        let read_balance = (writer.clone(), location.0.clone(), location.1.clone());
        let read_balance = self.read_balance.entry(read_balance).or_default();
        // A node that reads before each write means to preserve the value, even if it wrote it.
        let reads_first = *read_balance > 0;
        *read_balance -= 1;
        if let Some(current) = self.stored.get(&location)
            && !current.seen_by.contains(&writer)
            && reads_first
            && current.value != value
        {
            let lost = (
                current.writer.clone(),
                current.value.clone(),
                current.written_at,
            );
            let first = || ([lost, (writer.clone(), value.clone(), time)], 0);
            let found = self.analysis.lost_updates.entry(location.clone());
            found.or_insert_with(first).1 += 1;
        }
        self.put(time, writer, location, value);
    }

    fn put(&mut self, time: Nanos, writer: String, location: (String, String), value: String) {
        // Writing the current value again changes nothing that a reader could have missed.
        if (self.stored.get(&location)).is_some_and(|current| current.value == value) {
            return;
        }
        let seen_by = FxHashSet::default();
        let current = StoredValue {
            value,
            writer,
            written_at: time,
            seen_by,
        };
        self.stored.insert(location, current);
    }

    fn finish(mut self) -> RequestAnalysis {
        // A `msg_id` alone does not prove that the sender waits for a reply.
        let may_block = |request: &PendingRequest| {
            self.awaited.contains(&request.kind) || !self.not_awaited.contains(&request.kind)
        };
        let first = |(node, requests): (String, BTreeMap<i64, PendingRequest>)| {
            Some((
                node,
                requests
                    .into_values()
                    .filter(may_block)
                    .min_by_key(|request| request.sent)?,
            ))
        };
        self.analysis.blocked = self.pending.into_iter().filter_map(first).collect();
        self.analysis
    }
}

/// Finds unresponsive nodes that are blocked on a reply.
///
/// The request must be no later than the node's last client request. Otherwise it may be a retry
/// that was sent just before the run ended.
pub(super) fn find_blocked(
    anomalies: &[Anomaly],
    requests: &RequestAnalysis,
    history: &History,
) -> Vec<Cause> {
    let blocking_request = |node: &str| {
        let invocations = (history.operations.iter())
            .filter(|operation| history.nodes[operation.node].name == node)
            .map(|operation| operation.invoked);
        let request = requests.blocked.get(node)?;
        (invocations.max()? >= request.sent).then_some(request)
    };
    let mut blocked: BTreeMap<&str, Vec<(usize, &str, &PendingRequest)>> = BTreeMap::new();
    for (index, anomaly) in anomalies.iter().enumerate() {
        let node = anomaly.node_name.as_deref();
        let node = node.filter(|_| BLOCKED_KINDS.contains(&&*anomaly.kind));
        if let Some((node, request)) = node.and_then(|node| Some((node, blocking_request(node)?))) {
            let of_kind = blocked.entry(&anomaly.kind).or_default();
            of_kind.push((index, node, request));
        }
    }
    let causes = blocked.into_iter().map(|(kind, blocked)| {
        let names: Vec<&str> = blocked.iter().map(|&(_, node, _)| node).collect();
        // Prefer a dropped request as the example, because it also explains why others wait.
        let first = blocked
            .iter()
            .min_by_key(|(_, _, request)| (request.dropped.is_none(), request.sent));
        let (_, node, request) = first.expect("a group is never empty");
        let (requests, auxiliary) = match names.len() {
            1 => ("a request", "has"),
            _ => ("requests", "have"),
        };
        let outcome = match &request.dropped {
            Some(Some(fault)) => {
                format!("the request or its reply was dropped by {}", short(fault))
            }
            Some(None) => "the request or its reply was dropped".to_owned(),
            None => "no reply arrived".to_owned(),
        };
        let text = format!(
            "{} sent {requests} that got no reply, and {auxiliary} not replied to a client since. \
             {node} sent `{}` to {} at {}: {outcome}",
            list(&names, 5),
            short(&request.kind),
            short(&request.recipient),
            timestamp(request.sent),
        );
        Cause {
            key: format!("{kind}/blocked-on-reply"),
            cases: [(kind.to_owned(), blocked.len() as u64)].into(),
            text,
            faults: request.dropped.clone().flatten().into_iter().collect(),
            anomalies: blocked.iter().map(|&(index, _, _)| index).collect(),
        }
    });
    causes.collect()
}

/// Attributes wrong sums and lost writes to lost updates in a service, if there were any.
pub(super) fn find_lost_updates(verdict: &Verdict, requests: &RequestAnalysis) -> Option<Cause> {
    // Prefer the key with the longest value, so that a log is chosen over an offset into it.
    let rank = |(_, (first, count)): &(_, &(LostUpdate, u64))| (first[0].1.len(), *count);
    let ((service, key), (first, updates)) = requests.lost_updates.iter().max_by_key(rank)?;
    let wrong = verdict.anomalies.iter().enumerate();
    let wrong = wrong.filter(|(_, anomaly)| LOST_UPDATE_KINDS.contains(&&*anomaly.kind));
    let anomalies: Vec<usize> = wrong.map(|(index, _)| index).collect();
    let symptom = &verdict.anomalies.get(*anomalies.first()?)?.text;
    let symptom = symptom.lines().next().unwrap_or_default();
    let [
        (first_writer, lost, first_time),
        (second_writer, value, second_time),
    ] = first;
    let owner = match first_writer == second_writer {
        true => "its own".to_owned(),
        false => format!("{first_writer}'s"),
    };
    let text = format!(
        "{}. In {service}, {} to key {} replaced a value that the writer had not read, first at {}: \
         {second_writer} wrote {} over {owner} {}, written at {}",
        symptom,
        counted(*updates, "write", "writes"),
        short(key),
        timestamp(*second_time),
        short(value),
        short(lost),
        timestamp(*first_time),
    );
    let kinds = anomalies
        .iter()
        .map(|&index| &verdict.anomalies[index].kind);
    let cases = kinds.map(|kind| {
        let total = count_anomalies(&verdict.anomalies, &verdict.metrics, kind);
        (kind.to_string(), total)
    });
    Some(Cause {
        // The key omits the anomaly kind, which varies from run to run.
        key: "overwritten".to_owned(),
        cases: cases.collect(),
        text,
        faults: Vec::new(),
        anomalies,
    })
}

/// Attributes wrong sums to stale values that a service returned during the final read.
pub(super) fn find_stale_reads(
    verdict: &Verdict,
    requests: &RequestAnalysis,
    history: &History,
) -> Option<Cause> {
    let stale_read_during = |anomaly: &Anomaly| {
        let stale = requests.stale_reads.get(anomaly.node_name.as_deref()?)?;
        let read = &history.operations[*anomaly.operations.first()?];
        let until = read.completed.unwrap_or(Nanos::MAX);
        (read.invoked..=until)
            .contains(&stale.times[1])
            .then_some(stale)
    };
    let wrong = verdict.anomalies.iter().enumerate();
    let wrong = wrong.filter(|(_, anomaly)| anomaly.kind == "wrong-sum");
    let found: Vec<_> = wrong
        .filter_map(|(index, anomaly)| Some((index, anomaly, stale_read_during(anomaly)?)))
        .collect();
    let (_, anomaly, stale) = found.first()?;
    let text = format!(
        "{}. {} returned the stale value {} for key {}, which had been {} since {}",
        anomaly.text,
        stale.service,
        short(&stale.values[0]),
        short(&stale.key),
        short(&stale.values[1]),
        timestamp(stale.times[0]),
    );
    Some(Cause {
        key: "wrong-sum/stale-read".to_owned(),
        cases: [("wrong-sum".to_owned(), found.len() as u64)].into(),
        text,
        faults: Vec::new(),
        anomalies: found.iter().map(|&(index, ..)| index).collect(),
    })
}

#[cfg(test)]
mod tests {
    use std::fmt::Write as _;

    use swelkie_checkers::Validity;

    use super::*;

    /// Analyzes requests to `lin-kv` that are answered at once. Each is a node, the fields of its
    /// request, and the fields of the reply.
    fn analyze(exchanges: &[(&str, String, String)]) -> RequestAnalysis {
        let mut journal = String::new();
        for (index, (node, request, reply)) in exchanges.iter().enumerate() {
            let request = format!(r#"{{{request},"key":0,"msg_id":{index}}}"#);
            let reply = format!(r#"{{{reply},"in_reply_to":{index}}}"#);
            for (id, src, dest, body) in [
                (2 * index, *node, "lin-kv", request),
                (2 * index + 1, "lin-kv", *node, reply),
            ] {
                let route = format!(r#""src":"{src}","dest":"{dest}""#);
                let send = format!(r#""event":"send","id":{id},{route},"body":{body}"#);
                writeln!(journal, r#"{{"time":{id},{send}}}"#).unwrap();
                writeln!(journal, r#"{{"time":{id},"event":"deliver","id":{id}}}"#).unwrap();
            }
        }
        let mut verdict = Verdict::valid();
        verdict.add_anomaly(Validity::Invalid, Anomaly::new("wrong-sum", ""));
        let is_node = |name: &str| name.starts_with('n');
        let is_service = |name: &str| name == "lin-kv";
        let open = || Ok(Box::new(journal.as_bytes()) as Box<dyn BufRead>);
        RequestAnalysis::read(&verdict, &is_node, &is_service, open).unwrap()
    }

    fn read(node: &'static str, value: &str) -> (&'static str, String, String) {
        let reply = format!(r#""type":"read_ok","value":{value}"#);
        (node, r#""type":"read""#.to_owned(), reply)
    }

    fn write(node: &'static str, value: &str) -> (&'static str, String, String) {
        let request = format!(r#""type":"write","value":{value}"#);
        (node, request, r#""type":"write_ok""#.to_owned())
    }

    #[test]
    fn only_an_unread_value_is_a_lost_update() {
        for (between, is_lost) in [("[1,3]", true), ("[1,2]", false), ("[1, 2]", false)] {
            let analysis = analyze(&[
                write("n0", "[1,2]"),
                read("n1", "[1,2]"),
                write("n0", between),
                write("n1", "[1,2,4]"),
            ]);
            assert_eq!(!analysis.lost_updates.is_empty(), is_lost, "{between}");
        }
    }

    #[test]
    fn only_another_value_is_a_stale_read() {
        for (returned, is_stale) in [("[1]", true), ("[1, 2]", false)] {
            let analysis = analyze(&[write("n0", "[1,2]"), read("n1", returned)]);
            assert_eq!(!analysis.stale_reads.is_empty(), is_stale, "{returned}");
        }
    }
}
