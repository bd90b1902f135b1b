//! What nodes asked each other and the services, and what came of it: who waits for an answer
//! for ever, who overwrote whose write, and who was given an old value.
//!
//! ```text
//!   n0  read ─► 5 ─────────────── write 8 ─►      seq-kv: n2's 7 is gone, and n0 had not
//!   n2     read ─► 5 ── write 7 ─►                read it since it stood there
//! ```

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::io::{self, BufRead};

use rustc_hash::{FxHashMap, FxHashSet};
use serde::Deserialize;
use serde_json::value::RawValue;
use swelkie_checkers::{Anomaly, History, Nanos, Verdict};
use swelkie_protocol::text::{counted, list, short};
use swelkie_protocol::units::moment;

use super::{Cause, count};
use crate::journal::{Event, InFlight, Lines, SentMessage};

/// What is said of requests, as far as it may explain a verdict.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Requests {
    /// By node: the first request without an answer since which it has answered no client.
    pub waits: BTreeMap<String, OpenRequest>,
    /// By service and key as JSON: the first write over a value that its writer had not read,
    /// and how many there were.
    pub overwritten: BTreeMap<(String, String), (Overwritten, u64)>,
    /// By node: the last value that a service gave it after another had taken its place.
    pub stale: BTreeMap<String, Stale>,
}

/// A request that was never answered, after which its sender answered no client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OpenRequest {
    /// Who was asked.
    pub asked: String,
    /// What kind of request it was.
    pub kind: String,
    /// When it was sent.
    pub at: Nanos,
    /// If it, or the answer, was dropped: by which fault, if by one.
    pub dropped: Option<Option<String>>,
}

/// An old value that a service gave. Key and values are JSON.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stale {
    /// Who gave it.
    pub service: String,
    /// What was read.
    pub key: String,
    /// The old value, and the new one.
    pub values: [String; 2],
    /// When the new one was written, and when the old one was given.
    pub times: [Nanos; 2],
}

/// A write to a service over what somebody had written since the writer read it: who wrote
/// what (JSON) and when, first what was lost, then what replaced it.
pub type Overwritten = [(String, String, Nanos); 2];

/// Anomalies that one of these may explain.
const SILENCE: [&str; 2] = ["silent", "no-final-read"];
/// What may come of a lost write where writes depend on reads: not so in `lin-kv`, whose
/// clients overwrite what they like.
const LOSSES: [&str; 4] = [
    "wrong-sum",
    "incompatible-order",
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

/// A message on its way that matters.
struct RequestInFlight {
    src: String,
    dest: String,
    kind: String,
    msg_id: Option<i64>,
    in_reply_to: Option<i64>,
    key: Option<String>,
    value: Option<String>,
}

/// What stands under a key of a service.
struct StoredValue {
    value: String,
    writer: String,
    at: Nanos,
    /// Who has read it since.
    seen: FxHashSet<String>,
}

#[derive(Default)]
struct RequestReader {
    found: Requests,
    in_flight: InFlight<RequestInFlight>,
    /// By sender and number: requests without an answer so far, since their sender answered
    /// a client last.
    open: BTreeMap<String, BTreeMap<i64, OpenRequest>>,
    /// Message types that were still unanswered when their sender served a client.
    not_awaited: FxHashSet<String>,
    /// Message types that were answered before their sender served another client.
    awaited: FxHashSet<String>,
    /// By service and key.
    cells: FxHashMap<(String, String), StoredValue>,
    /// By sender and number: the key that is read; the key and value that would be set.
    reads: FxHashMap<(String, i64), String>,
    changes: FxHashMap<(String, i64), (String, String)>,
    /// By node, service and key: how many more reads than writes there were.
    balance: FxHashMap<(String, String, String), i64>,
}

impl Requests {
    /// Reads a journal, if anything in a verdict may be explained by it.
    ///
    /// # Errors
    /// What opening and reading give.
    pub fn read<'a>(
        verdict: &Verdict,
        is_node: &dyn Fn(&str) -> bool,
        is_service: &dyn Fn(&str) -> bool,
        open: impl FnOnce() -> io::Result<Box<dyn BufRead + 'a>>,
    ) -> io::Result<Requests> {
        let asks = |kind: &str| SILENCE.contains(&kind) || LOSSES.contains(&kind);
        if !verdict.anomalies.iter().any(|one| asks(&one.kind)) {
            return Ok(Requests::default());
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
                        (true, true) => reader.sent(record.at, record.id, message),
                        // Who answers clients does not wait for anything.
                        (true, false) => {
                            let open = reader.open.remove(&*message.src).unwrap_or_default();
                            reader
                                .not_awaited
                                .extend(open.into_values().map(|request| request.kind));
                        }
                        (false, _) => {}
                    }
                }
                // What is not recorded any more proves nothing.
                Event::Omit(_) => return Ok(Requests::default()),
                Event::Deliver(_) => {
                    if let Some(flight) = reader.in_flight.follow(&record) {
                        let flight = std::mem::replace(flight, RequestInFlight::none());
                        reader.delivered(record.at, flight, is_service);
                    }
                }
                Event::Drop { fault, .. } => reader.dropped(&record, fault.as_deref()),
                Event::Duplicate => {}
            }
        }
        Ok(reader.finish())
    }
}

impl RequestInFlight {
    fn none() -> RequestInFlight {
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
    fn sent(&mut self, at: Nanos, id: u64, message: &SentMessage) {
        let text = message.body.and_then(|body| str::from_utf8(body).ok());
        let Some(Ok(body)) = text.map(serde_json::from_str::<RequestFields>) else {
            return;
        };
        if body.msg_id.is_none() && body.in_reply_to.is_none() {
            return;
        }
        let (src, dest) = (message.src.to_string(), message.dest.to_string());
        if let (Some(number), None) = (body.msg_id, body.in_reply_to) {
            let wait = OpenRequest {
                asked: dest.clone(),
                kind: body.kind.to_string(),
                at,
                dropped: None,
            };
            self.open
                .entry(src.clone())
                .or_default()
                .insert(number, wait);
        }
        let answers = body.in_reply_to.map(|number| (dest.clone(), number));
        let text = |json: &RawValue| json.get().to_owned();
        if let Some(asked) = answers {
            match (&*body.kind, body.value) {
                ("cas_ok", _) => {
                    if let Some((key, value)) = self.changes.get(&asked).cloned() {
                        self.put(at, asked.0, (src.clone(), key), value);
                    }
                }
                ("read_ok", Some(value)) => self.read(at, asked, &src, text(value)),
                _ => {}
            }
        }
        let flight = RequestInFlight {
            src,
            dest,
            kind: body.kind.into_owned(),
            msg_id: body.msg_id,
            in_reply_to: body.in_reply_to,
            key: body.key.map(text),
            value: body.to.or(body.value).map(text),
        };
        self.in_flight.send(id, flight);
    }

    /// A service gives a value to who asked for it.
    fn read(&mut self, at: Nanos, asked: (String, i64), service: &str, value: String) {
        if let Some(key) = self.reads.get(&asked)
            && let Some(cell) = self.cells.get(&(service.to_owned(), key.clone()))
            && cell.value != value
        {
            let stale = Stale {
                service: service.to_owned(),
                key: key.clone(),
                values: [value, cell.value.clone()],
                times: [cell.at, at],
            };
            self.found.stale.insert(asked.0, stale);
        }
    }

    fn dropped(&mut self, record: &crate::journal::Record, fault: Option<&str>) {
        let Some(flight) = self.in_flight.follow(record) else {
            return;
        };
        let asked = match (flight.in_reply_to, flight.msg_id) {
            (Some(number), _) => (flight.dest.clone(), number),
            (None, Some(number)) => (flight.src.clone(), number),
            (None, None) => return,
        };
        let of_node = self.open.get_mut(&asked.0);
        if let Some(wait) = of_node.and_then(|waits| waits.get_mut(&asked.1)) {
            wait.dropped = Some(fault.map(str::to_owned));
        }
    }

    fn delivered(&mut self, at: Nanos, flight: RequestInFlight, is_service: &dyn Fn(&str) -> bool) {
        if let Some(number) = flight.in_reply_to {
            let asked = (flight.dest, number);
            if let Some(waits) = self.open.get_mut(&asked.0) {
                self.awaited
                    .extend(waits.remove(&number).map(|request| request.kind));
            }
            if let Some((key, value)) = self.changes.remove(&asked)
                && let Some(cell) = self.cells.get_mut(&(flight.src.clone(), key))
                && cell.value == value
            {
                // It knows what it has written.
                cell.seen.insert(asked.0);
                return;
            }
            let Some(key) = self.reads.remove(&asked) else {
                return;
            };
            let node = asked.0;
            *self
                .balance
                .entry((node.clone(), flight.src.clone(), key.clone()))
                .or_default() += 1;
            if let Some(cell) = self.cells.get_mut(&(flight.src, key))
                && flight.kind == "read_ok"
                && flight.value.as_ref() == Some(&cell.value)
            {
                cell.seen.insert(node);
            }
            return;
        }
        let (Some(key), Some(number)) = (flight.key, flight.msg_id) else {
            return;
        };
        match (&*flight.kind, flight.value) {
            _ if !is_service(&flight.dest) => {}
            ("read", _) => {
                self.reads.insert((flight.src, number), key);
            }
            ("cas", Some(value)) => {
                self.changes.insert((flight.src, number), (key, value));
            }
            ("write", Some(value)) => {
                let change = (key.clone(), value.clone());
                self.changes.insert((flight.src.clone(), number), change);
                self.written(at, flight.src, (flight.dest, key), value);
            }
            _ => {}
        }
    }

    fn written(&mut self, at: Nanos, writer: String, place: (String, String), value: String) {
        let balance = (writer.clone(), place.0.clone(), place.1.clone());
        let balance = self.balance.entry(balance).or_default();
        // Who reads before each write means to keep what is there, also what it wrote itself.
        let reads_first = *balance > 0;
        *balance -= 1;
        if let Some(cell) = self.cells.get(&place)
            && !cell.seen.contains(&writer)
            && reads_first
            && cell.value != value
        {
            let lost = (cell.writer.clone(), cell.value.clone(), cell.at);
            let first = || ([lost, (writer.clone(), value.clone(), at)], 0);
            let found = self.found.overwritten.entry(place.clone());
            found.or_insert_with(first).1 += 1;
        }
        self.put(at, writer, place, value);
    }

    fn put(&mut self, at: Nanos, writer: String, place: (String, String), value: String) {
        let seen = FxHashSet::default();
        let cell = StoredValue {
            value,
            writer,
            at,
            seen,
        };
        self.cells.insert(place, cell);
    }

    fn finish(mut self) -> Requests {
        // A `msg_id` alone does not prove that the sender waits for a reply.
        let may_block = |request: &OpenRequest| {
            self.awaited.contains(&request.kind) || !self.not_awaited.contains(&request.kind)
        };
        let first = |(node, waits): (String, BTreeMap<i64, OpenRequest>)| {
            Some((
                node,
                waits
                    .into_values()
                    .filter(may_block)
                    .min_by_key(|wait| wait.at)?,
            ))
        };
        self.found.waits = self.open.into_iter().filter_map(first).collect();
        self.found
    }
}

/// Nodes that wait for ever: already when clients asked them last, not since they asked the
/// same once more just before the end.
pub(super) fn silence(anomalies: &[Anomaly], requests: &Requests, history: &History) -> Vec<Cause> {
    let waits = |node: &str| {
        let asked = (history.operations.iter())
            .filter(|operation| history.nodes[operation.node].name == node)
            .map(|operation| operation.invoked);
        let wait = requests.waits.get(node)?;
        (asked.max()? >= wait.at).then_some(wait)
    };
    let mut waiting: BTreeMap<&str, Vec<(usize, &str, &OpenRequest)>> = BTreeMap::new();
    for (index, anomaly) in anomalies.iter().enumerate() {
        let node = anomaly.node_name.as_deref();
        let node = node.filter(|_| SILENCE.contains(&&*anomaly.kind));
        if let Some((node, wait)) = node.and_then(|node| Some((node, waits(node)?))) {
            let of_kind = waiting.entry(&anomaly.kind).or_default();
            of_kind.push((index, node, wait));
        }
    }
    let causes = waiting.into_iter().map(|(kind, waiting)| {
        let names: Vec<&str> = waiting.iter().map(|&(_, node, _)| node).collect();
        // What was dropped is why the others wait, too.
        let first = waiting
            .iter()
            .min_by_key(|(_, _, wait)| (wait.dropped.is_none(), wait.at));
        let (_, node, wait) = first.expect("there is one");
        let (verb, them) = match names.len() {
            1 => ("waits for an answer that", "has"),
            _ => ("wait for answers that", "have"),
        };
        let fate = match &wait.dropped {
            Some(Some(fault)) => format!("that, or the answer, was dropped by {}", short(fault)),
            Some(None) => "that, or the answer, was dropped".to_owned(),
            None => format!("{} never answered", short(&wait.asked)),
        };
        let text = format!(
            "{} {verb} never came, and {them} answered no client since. {node} asked {} (`{}`) at {}: {fate}",
            list(&names, 5),
            short(&wait.asked),
            short(&wait.kind),
            moment(wait.at),
        );
        Cause {
            key: format!("{kind}/waits-for-ever"),
            cases: [(kind.to_owned(), waiting.len() as u64)].into(),
            text,
            faults: wait.dropped.clone().flatten().into_iter().collect(),
            anomalies: waiting.iter().map(|&(index, _, _)| index).collect(),
        }
    });
    causes.collect()
}

/// Sums that are wrong because writes were lost.
pub(super) fn overwritten(verdict: &Verdict, requests: &Requests) -> Option<Cause> {
    // Of a log and a mark in it the log is what matters.
    let most = |(_, (first, times)): &(_, &(Overwritten, u64))| (first[0].1.len(), *times);
    let ((service, key), (first, times)) = requests.overwritten.iter().max_by_key(most)?;
    let wrong = verdict.anomalies.iter().enumerate();
    let wrong = wrong.filter(|(_, anomaly)| LOSSES.contains(&&*anomaly.kind));
    let anomalies: Vec<usize> = wrong.map(|(index, _)| index).collect();
    let shown = &verdict.anomalies.get(*anomalies.first()?)?.text;
    let shown = shown.lines().next().unwrap_or_default();
    let [(one, lost, then), (other, value, now)] = first;
    let whose = match one == other {
        true => "its own".to_owned(),
        false => format!("{one}'s"),
    };
    let text = format!(
        "{}. In {service} {} replaced a value under {} that the writer had not read, first at {}: {other} wrote {} over {whose} {} of {}",
        shown,
        counted(*times, "write", "writes"),
        short(key),
        moment(*now),
        short(value),
        short(lost),
        moment(*then),
    );
    let kinds = anomalies
        .iter()
        .map(|&index| &verdict.anomalies[index].kind);
    let cases = kinds.map(|kind| {
        let all = count(&verdict.anomalies, &verdict.figures, kind);
        (kind.clone().into_owned(), all)
    });
    Some(Cause {
        // What it leads to first is chance.
        key: "overwritten".to_owned(),
        cases: cases.collect(),
        text,
        faults: Vec::new(),
        anomalies,
    })
}

/// Sums that are wrong because the last thing a node read was an old value.
pub(super) fn stale(verdict: &Verdict, requests: &Requests, history: &History) -> Option<Cause> {
    let during = |anomaly: &Anomaly| {
        let stale = requests.stale.get(anomaly.node_name.as_deref()?)?;
        let read = &history.operations[*anomaly.operations.first()?];
        let until = read.completed.unwrap_or(Nanos::MAX);
        (read.invoked..=until)
            .contains(&stale.times[1])
            .then_some(stale)
    };
    let wrong = verdict.anomalies.iter().enumerate();
    let wrong = wrong.filter(|(_, anomaly)| anomaly.kind == "wrong-sum");
    let found: Vec<_> = wrong
        .filter_map(|(index, anomaly)| Some((index, anomaly, during(anomaly)?)))
        .collect();
    let (_, anomaly, stale) = found.first()?;
    let text = format!(
        "{}. {} gave it {} for {}, in whose place {} stood since {}",
        anomaly.text,
        stale.service,
        short(&stale.values[0]),
        short(&stale.key),
        short(&stale.values[1]),
        moment(stale.times[0]),
    );
    Some(Cause {
        key: "wrong-sum/old-value".to_owned(),
        cases: [("wrong-sum".to_owned(), found.len() as u64)].into(),
        text,
        faults: Vec::new(),
        anomalies: found.iter().map(|&(index, ..)| index).collect(),
    })
}
