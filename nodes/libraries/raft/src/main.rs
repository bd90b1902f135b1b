//! A `lin-kv` node on raft-rs 0.3, with pre-votes, `check_quorum` and the timers of the library's
//! example. Every request goes through the log, and followers refuse requests.

use std::collections::BTreeMap;
use std::error::Error;
use std::fs::{self, File};
use std::io::{self, Write};
use std::time::{Duration, Instant};

use raft::StateRole;
use raft::prelude::{Config, Entry, RawNode};
use raft::storage::MemStorage;
use rustix::event::{PollFd, PollFlags, poll};
use serde_json::{Value, json};

type Result<T> = std::result::Result<T, Box<dyn Error>>;

const TICK: Duration = Duration::from_millis(100);
/// The file with one JSON record for each change of the log or of the hard state.
const JOURNAL: &str = "journal";

const TEMPORARILY_UNAVAILABLE: u64 = 11;
const KEY_DOES_NOT_EXIST: u64 = 20;
const PRECONDITION_FAILED: u64 = 22;

fn main() -> Result<()> {
    let stdin = io::stdin();
    let mut node = None;
    let mut input = Vec::new();
    let mut buffer = vec![0; 1 << 16];
    let mut next_tick = Instant::now() + TICK;
    loop {
        let timeout = next_tick.saturating_duration_since(Instant::now());
        let mut polled = [PollFd::new(&stdin, PollFlags::IN)];
        if poll(&mut polled, Some(&timeout.try_into()?))? > 0 {
            match rustix::io::read(&stdin, &mut buffer)? {
                0 => return Ok(()),
                length => input.extend_from_slice(&buffer[..length]),
            }
        }

        while let Some(end) = input.iter().position(|&byte| byte == b'\n') {
            let message: Value = serde_json::from_slice(&input[..end])?;
            input.drain(..=end);
            match &mut node {
                None => node = Some(Node::start(&message)?),
                Some(node) => node.receive(message)?,
            }
        }

        let is_tick = Instant::now() >= next_tick;
        if is_tick {
            next_tick = Instant::now() + TICK;
        }
        if let Some(node) = &mut node {
            node.advance(is_tick)?;
        }
    }
}

struct Node {
    name: Value,
    raft: RawNode<MemStorage>,
    journal: File,
    registers: BTreeMap<String, Value>,
    /// The requests that this incarnation has proposed.
    waiting: Vec<Value>,
}

impl Node {
    fn start(init: &Value) -> Result<Node> {
        let journal = File::options().create(true).append(true).open(JOURNAL)?;
        journal.sync_all()?;
        File::open(".")?.sync_all()?;

        let storage = MemStorage::new();
        for line in fs::read_to_string(JOURNAL)?.lines() {
            // A power failure can tear a record, which was then never acted on.
            if let Ok(record) = serde_json::from_str(line) {
                apply_record(&storage, &record)?;
            }
        }

        let body = &init["body"];
        let members = body["node_ids"].as_array().ok_or("expected `init`")?;
        let config = Config {
            id: raft_id(&body["node_id"])?,
            peers: members.iter().map(raft_id).collect::<Result<_>>()?,
            election_tick: 10,
            heartbeat_tick: 3,
            max_size_per_msg: 1000,
            max_inflight_msgs: 256,
            check_quorum: true,
            pre_vote: true,
            ..Config::default()
        };
        reply(init, json!({"type": "init_ok"}))?;
        Ok(Node {
            name: body["node_id"].clone(),
            raft: RawNode::new(&config, storage, Vec::new())?,
            journal,
            registers: BTreeMap::new(),
            waiting: Vec::new(),
        })
    }

    fn receive(&mut self, message: Value) -> Result<()> {
        if let Some(data) = message["body"].get("data") {
            // The library rejects some stale messages with an error.
            let _ = self.raft.step(decode(data)?);
            return Ok(());
        }

        let is_leader = self.raft.raft.state == StateRole::Leader;
        let command = message.to_string().into_bytes();
        if is_leader && self.raft.propose(Vec::new(), command).is_ok() {
            self.waiting.push(message);
            return Ok(());
        }
        reply(&message, error(TEMPORARILY_UNAVAILABLE))
    }

    /// Stores, sends and applies whatever the library has ready.
    fn advance(&mut self, is_tick: bool) -> Result<()> {
        if is_tick {
            self.raft.tick();
        }
        while self.raft.has_ready() {
            let mut ready = self.raft.ready();
            if !ready.entries.is_empty() || ready.hs.is_some() {
                let entries: Vec<String> = ready.entries.iter().map(encode).collect();
                let record = json!({"entries": entries, "state": ready.hs.as_ref().map(encode)});
                // The first newline ends a torn record.
                self.journal.write_all(format!("\n{record}\n").as_bytes())?;
                self.journal.sync_all()?;
                apply_record(self.raft.mut_store(), &record)?;
            }

            if ready.ss.as_ref().map(|state| state.raft_state) == Some(StateRole::Leader) {
                agree("one leader per term", self.raft.raft.term, &self.name)?;
            }
            for message in ready.messages.drain(..) {
                let kind = format!("{:?}", message.get_msg_type());
                let recipient = json!(format!("n{}", message.get_to() - 1));
                let body = json!({"type": kind, "data": encode(&message)});
                send(&self.name, &recipient, &body)?;
            }
            for entry in ready.committed_entries.take().unwrap_or_default() {
                self.apply(&entry)?;
            }
            self.raft.advance(ready);
        }
        Ok(())
    }

    fn apply(&mut self, entry: &Entry) -> Result<()> {
        let term = json!(entry.get_term());
        agree("one entry per index", entry.get_index(), &term)?;

        // A new leader commits an empty entry.
        let Ok(request) = serde_json::from_slice::<Value>(entry.get_data()) else {
            return Ok(());
        };
        let result = self.execute(&request["body"]);
        match self.waiting.iter().position(|waiting| *waiting == request) {
            Some(position) => reply(&self.waiting.remove(position), result),
            None => Ok(()),
        }
    }

    fn execute(&mut self, request: &Value) -> Value {
        let kind = request["type"].as_str().unwrap_or_default();
        let key = request["key"].to_string();
        let new_value = match (kind, self.registers.get(&key)) {
            ("write", _) => &request["value"],
            (_, None) => return error(KEY_DOES_NOT_EXIST),
            ("read", Some(value)) => return json!({"type": "read_ok", "value": value}),
            (_, Some(value)) if *value == request["from"] => &request["to"],
            (_, Some(_)) => return error(PRECONDITION_FAILED),
        };
        self.registers.insert(key, new_value.clone());
        json!({"type": format!("{kind}_ok")})
    }
}

fn apply_record(storage: &MemStorage, record: &Value) -> Result<()> {
    let entries = record["entries"].as_array().ok_or("expected entries")?;
    let entries: Vec<Entry> = entries.iter().map(decode).collect::<Result<_>>()?;
    storage.wl().append(&entries)?;
    if !record["state"].is_null() {
        storage.wl().set_hardstate(decode(&record["state"])?);
    }
    Ok(())
}

/// Converts a name such as `n0` to an ID of the library, which reserves zero.
fn raft_id(name: &Value) -> Result<u64> {
    let number = name.as_str().and_then(|name| name.strip_prefix('n'));
    Ok(number.ok_or("expected a name like n0")?.parse::<u64>()? + 1)
}

fn encode(message: &impl protobuf::Message) -> String {
    let bytes = message.write_to_bytes().expect("the message is complete");
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

fn decode<T: protobuf::Message>(hex: &Value) -> Result<T> {
    let hex = hex.as_str().ok_or("expected hexadecimal digits")?;
    let mut bytes = Vec::new();
    for start in (0..hex.len()).step_by(2) {
        bytes.push(u8::from_str_radix(&hex[start..start + 2], 16)?);
    }
    Ok(protobuf::parse_from_bytes(&bytes)?)
}

fn error(code: u64) -> Value {
    json!({"type": "error", "code": code})
}

fn reply(request: &Value, mut body: Value) -> Result<()> {
    body["in_reply_to"] = request["body"]["msg_id"].clone();
    send(&request["dest"], &request["src"], &body)
}

fn send(src: &Value, dest: &Value, body: &Value) -> Result<()> {
    let message = json!({"src": src, "dest": dest, "body": body});
    write_line(io::stdout(), &message)
}

/// Asserts that no node ever reports another `value` for this `name` and `key`.
fn agree(name: &str, key: u64, value: &Value) -> Result<()> {
    let assertion = json!({"assert": "agree", "name": name, "key": key, "value": value});
    write_line(io::stderr(), &assertion)
}

fn write_line(mut output: impl Write, value: &Value) -> Result<()> {
    Ok(output.write_all(format!("{value}\n").as_bytes())?)
}
