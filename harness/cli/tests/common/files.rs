//! Parses the files of a run independently of the store crate, as a third-party tool would.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::value::RawValue;
use swelkie_faults::{self as faults, Participants, Schedule};
use swelkie_protocol::{NodeId, Seed};

/// The client that sends `init` and `topology`.
pub(crate) const CONTROL: &str = "c0";

/// One line of `messages.jsonl`.
#[derive(Debug, Deserialize)]
pub(crate) struct MessageRecord {
    pub time: u64,
    pub event: String,
    pub id: u64,
    pub src: Option<String>,
    pub dest: Option<String>,
    pub body: Option<Box<RawValue>>,
    #[serde(default)]
    pub socket: bool,
    pub reason: Option<String>,
    pub fault: Option<String>,
}

/// One line of `history.jsonl`.
#[derive(Clone, Debug, Deserialize)]
pub(crate) struct HistoryEntry {
    pub time: u64,
    pub process: serde_json::Value,
    #[serde(rename = "type")]
    pub kind: String,
    pub f: String,
    pub value: serde_json::Value,
    pub op: Option<usize>,
    pub node: Option<String>,
    pub client: Option<String>,
    pub error: Option<(String, String)>,
    #[serde(default)]
    pub recovery: bool,
    #[serde(default)]
    pub progress: bool,
    pub fault: Option<String>,
}

impl HistoryEntry {
    pub(crate) fn is_invocation(&self) -> bool {
        self.kind == "invoke"
    }

    pub(crate) fn is_nemesis(&self) -> bool {
        self.process == "nemesis"
    }
}

/// A message and its outcomes.
#[derive(Debug)]
pub(crate) struct Message {
    pub id: u64,
    pub sent_at: u64,
    pub src: String,
    pub dest: String,
    pub kind: String,
    pub msg_id: Option<u64>,
    pub in_reply_to: Option<u64>,
    /// Body size in bytes, or the size of a segment's data.
    pub size: usize,
    /// `true` for a TCP segment or a UDP datagram.
    pub is_segment: bool,
    /// Name of the fault that duplicated the message, if any.
    pub duplicated: Option<String>,
    pub outcomes: Vec<MessageOutcome>,
}

impl Message {
    /// Returns `true` if neither endpoint is a client.
    pub(crate) fn between_servers(&self) -> bool {
        !is_client(&self.src) && !is_client(&self.dest)
    }

    /// Returns `true` if both endpoints are nodes (`n0`, `n1`, …), not clients or services.
    pub(crate) fn between_nodes(&self) -> bool {
        self.src.starts_with('n') && self.dest.starts_with('n')
    }

    /// Returns the delivery times; a duplicated message can have two.
    pub(crate) fn deliveries(&self) -> impl Iterator<Item = u64> {
        self.outcomes
            .iter()
            .filter(|outcome| outcome.reason.is_none())
            .map(|outcome| outcome.time)
    }

    /// Returns the number of copies that were dropped for `reason`.
    pub(crate) fn drops(&self, reason: &str) -> usize {
        self.outcomes
            .iter()
            .filter(|outcome| outcome.reason.as_deref() == Some(reason))
            .count()
    }
}

/// The delivery or drop of one copy of a message.
#[derive(Debug)]
pub(crate) struct MessageOutcome {
    pub time: u64,
    /// The drop reason, or `None` if the copy was delivered.
    pub reason: Option<String>,
    pub fault: Option<String>,
}

/// The parsed files of a run, up to its progress phase. That is the part that the metrics cover.
pub(crate) struct RunFiles {
    pub records: Vec<MessageRecord>,
    pub history: Vec<HistoryEntry>,
    pub schedule: Schedule,
    pub results: serde_json::Value,
    /// Messages by ID.
    pub messages: BTreeMap<u64, Message>,
    /// Time at which operations started, in nanoseconds.
    pub zero: u64,
    pub nodes: Vec<String>,
}

impl RunFiles {
    /// Reads the directory of a run.
    pub(crate) fn read(directory: &Path) -> RunFiles {
        let text = |name: &str| {
            let file = directory.join(name);
            std::fs::read_to_string(&file).unwrap_or_else(|err| panic!("{}: {err}", file.display()))
        };
        let results: serde_json::Value =
            serde_json::from_str(&text("results.json")).expect("results.json is not valid JSON");
        let nodes = results["spec"]["nodes"]
            .as_array()
            .expect("missing spec.nodes");
        let nodes: Vec<String> = nodes
            .iter()
            .map(|name| name.as_str().expect("node name is not a string").to_owned())
            .collect();
        let spec: swelkie::RunSpec =
            serde_json::from_value(results["spec"].clone()).expect("invalid spec");
        let mut records: Vec<MessageRecord> = parse_lines(&text("messages.jsonl"));
        let mut history: Vec<HistoryEntry> = parse_lines(&text("history.jsonl"));
        remove_progress_phase(&mut history, &mut records);
        RunFiles {
            messages: collect_messages(&records),
            history,
            schedule: parse_schedule(&text("faults.toml"), &nodes, spec.time_limit()),
            zero: results["milestones"]["zero_ns"].as_u64().unwrap_or(0),
            records,
            results,
            nodes,
        }
    }

    /// Returns a metric in the unit of `results.json`, or 0 if it is absent.
    pub(crate) fn metric(&self, name: &str) -> f64 {
        self.results["metrics"][name].as_f64().unwrap_or(0.0)
    }

    /// Converts an offset in the schedule to a run timestamp in nanoseconds.
    pub(crate) fn timestamp(&self, since_zero: Duration) -> u64 {
        self.zero + since_zero.as_nanos() as u64
    }

    /// Returns the function and argument of each operation invoked before recovery.
    pub(crate) fn generated(&self) -> Vec<(String, String)> {
        self.history
            .iter()
            .filter(|line| line.is_invocation() && !line.recovery)
            .map(|line| (line.f.clone(), line.value.to_string()))
            .collect()
    }

    /// Returns the events of client operations, without those of the nemesis.
    pub(crate) fn client_history(&self) -> impl Iterator<Item = &HistoryEntry> {
        self.history.iter().filter(|line| !line.is_nemesis())
    }

    /// Returns the deliveries to `node` with their times, in journal order.
    pub(crate) fn delivered_to(&self, node: &str) -> Vec<(u64, &Message)> {
        self.records
            .iter()
            .filter(|record| record.event == "deliver")
            .map(|record| (record.time, &self.messages[&record.id]))
            .filter(|(_, message)| message.dest == node && !message.is_segment)
            .collect()
    }

    /// Returns the messages between nodes, in send order.
    pub(crate) fn gossip(&self) -> impl Iterator<Item = &Message> {
        self.messages
            .values()
            .filter(|message| message.between_nodes())
    }
}

/// Returns `true` if `name` is a client ID.
pub(crate) fn is_client(name: &str) -> bool {
    let digits = name.strip_prefix('c');
    digits.is_some_and(|rest| !rest.is_empty() && rest.bytes().all(|byte| byte.is_ascii_digit()))
}

fn remove_progress_phase(history: &mut Vec<HistoryEntry>, records: &mut Vec<MessageRecord>) {
    let Some(first_line) = history.iter().position(|line| line.progress) else {
        return;
    };
    let client = &history[first_line].client;
    if let Some(first_record) = records.iter().position(|record| record.src == *client) {
        records.truncate(first_record);
    }
    history.truncate(first_line);
}

fn parse_lines<T: DeserializeOwned>(text: &str) -> Vec<T> {
    assert!(
        text.is_empty() || text.ends_with('\n'),
        "the last line is incomplete"
    );
    text.lines()
        .map(|line| serde_json::from_str(line).unwrap_or_else(|err| panic!("{err}: {line}")))
        .collect()
}

fn collect_messages(records: &[MessageRecord]) -> BTreeMap<u64, Message> {
    let mut messages = BTreeMap::new();
    for record in records {
        if record.event == "send" {
            let previous = messages.insert(record.id, sent_message(record));
            assert!(previous.is_none(), "id {} was sent twice", record.id);
            continue;
        }

        let Some(message) = messages.get_mut(&record.id) else {
            panic!("{} of id {} before it was sent", record.event, record.id);
        };
        if record.event == "duplicate" {
            message.duplicated = Some(record.fault.clone().expect("duplicate record has no fault"));
        } else {
            message.outcomes.push(MessageOutcome {
                time: record.time,
                reason: record.reason.clone(),
                fault: record.fault.clone(),
            });
        }
    }
    messages
}

/// Returns the message of a `send` record, without outcomes.
fn sent_message(record: &MessageRecord) -> Message {
    /// The IDs are arbitrary JSON, because a buggy node may send anything.
    #[derive(Deserialize)]
    struct Head {
        #[serde(rename = "type", default)]
        kind: String,
        msg_id: Option<serde_json::Value>,
        in_reply_to: Option<serde_json::Value>,
        bytes: Option<serde_json::Value>,
    }

    let body = record.body.as_ref().expect("send record has no body").get();
    let head: Head = serde_json::from_str(body).expect("invalid message body");
    Message {
        id: record.id,
        sent_at: record.time,
        src: record.src.clone().expect("send record has no src"),
        dest: record.dest.clone().expect("send record has no dest"),
        kind: head.kind,
        msg_id: head.msg_id.and_then(|id| id.as_u64()),
        in_reply_to: head.in_reply_to.and_then(|id| id.as_u64()),
        size: if record.socket {
            head.bytes.and_then(|bytes| bytes.as_u64()).unwrap_or(0) as usize
        } else {
            body.len()
        },
        is_segment: record.socket,
        duplicated: None,
        outcomes: Vec::new(),
    }
}

fn parse_schedule(text: &str, nodes: &[String], time_limit: Duration) -> Schedule {
    let services = swelkie_engine::services::all();
    let cluster = Participants {
        nodes: nodes
            .iter()
            .map(|name| NodeId::from(name.as_str()))
            .collect(),
        services: services
            .iter()
            .map(|service| NodeId::from(service.name()))
            .collect(),
        time_limit,
    };
    let file = faults::parse("faults.toml", text).unwrap_or_else(|err| panic!("{err}"));
    faults::resolve(&file, &cluster, Seed(0))
        .unwrap_or_else(|err| panic!("{err}"))
        .schedule
}
