//! A `lin-kv` node on OmniPaxos. Every request goes through the log, and followers forward requests.

mod storage;

use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;
use std::io::{self, Write};
use std::time::{Duration, Instant};

use omnipaxos::storage::{Entry, NoSnapshot};
use omnipaxos::util::LogEntry;
use omnipaxos::{ClusterConfig, OmniPaxos, OmniPaxosConfig, ServerConfig};
use rustix::event::{PollFd, PollFlags, poll};
use serde::{Deserialize, Serialize};
use serde_json::{Value, from_value, json};

use crate::storage::Journal;

type Result<T> = std::result::Result<T, Box<dyn Error>>;

const TICK: Duration = Duration::from_millis(200);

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
                None if message["body"]["type"] == "init" => node = Some(Node::start(&message)?),
                // A peer may have started sooner. The library tolerates lost messages.
                None => {}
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

/// A client's request, as an entry of the log.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Command {
    client: String,
    msg_id: u64,
    body: Value,
}

impl Entry for Command {
    type Snapshot = NoSnapshot;
}

struct Node {
    name: Value,
    paxos: OmniPaxos<Command, Journal>,
    journal: Journal,
    /// The number of entries that have been applied.
    applied: usize,
    registers: BTreeMap<String, Value>,
    /// The latest applied `msg_id` of each client. The network may duplicate a forwarded request.
    sessions: BTreeMap<String, u64>,
    /// The clients and the `msg_id`s of the requests that this incarnation has received.
    waiting: BTreeSet<(String, u64)>,
}

impl Node {
    fn start(init: &Value) -> Result<Node> {
        let body = &init["body"];
        let members = body["node_ids"].as_array().ok_or("expected `node_ids`")?;
        let config = OmniPaxosConfig {
            cluster_config: ClusterConfig {
                configuration_id: 1,
                nodes: members.iter().map(paxos_id).collect::<Result<_>>()?,
                flexible_quorum: None,
            },
            server_config: ServerConfig {
                pid: paxos_id(&body["node_id"])?,
                election_tick_timeout: 1,
                resend_message_tick_timeout: 2,
                buffer_size: 64,
                ..ServerConfig::default()
            },
        };

        let journal = Journal::open()?;
        let node = Node {
            name: body["node_id"].clone(),
            paxos: config.build(journal.clone())?,
            journal,
            applied: 0,
            registers: BTreeMap::new(),
            sessions: BTreeMap::new(),
            waiting: BTreeSet::new(),
        };
        let reply = json!({"type": "init_ok", "in_reply_to": body["msg_id"]});
        node.send(init["src"].as_str().ok_or("expected `src`")?, &reply)?;
        Ok(node)
    }

    fn receive(&mut self, mut message: Value) -> Result<()> {
        let mut body = message["body"].take();
        if let Some(data) = body.get_mut("data") {
            self.paxos.handle_incoming(from_value(data.take())?);
            return Ok(());
        }

        let command = Command {
            client: from_value(message["src"].take())?,
            msg_id: from_value(body["msg_id"].take())?,
            body,
        };
        self.waiting
            .insert((command.client.clone(), command.msg_id));
        let result = self.paxos.append(command);
        result.map_err(|_| "only a reconfiguration stops the log".into())
    }

    /// Stores, sends and applies whatever the library has ready.
    fn advance(&mut self, is_tick: bool) -> Result<()> {
        if is_tick {
            self.paxos.tick();
        }
        let mut messages = Vec::new();
        self.paxos.take_outgoing_messages(&mut messages);
        self.journal.sync()?;

        // Without a leader, the library addresses some messages to the ID zero.
        for message in messages.iter().filter(|each| each.get_receiver() != 0) {
            let data = serde_json::to_value(message)?;
            let body = json!({"type": variant_name(&data), "data": data});
            self.send(&format!("n{}", message.get_receiver() - 1), &body)?;
        }

        let decided = self.paxos.read_decided_suffix(self.applied);
        for entry in decided.unwrap_or_default() {
            let LogEntry::Decided(command) = entry else {
                break;
            };
            self.apply(command)?;
        }
        Ok(())
    }

    fn apply(&mut self, command: Command) -> Result<()> {
        let Command {
            client,
            msg_id,
            body,
        } = command;
        self.applied += 1;
        agree(
            "one entry per index",
            self.applied,
            &json!([client, msg_id]),
        )?;

        if self.sessions.get(&client) >= Some(&msg_id) {
            return Ok(());
        }
        self.sessions.insert(client.clone(), msg_id);

        let mut reply = self.execute(&body);
        reply["in_reply_to"] = json!(msg_id);
        if self.waiting.remove(&(client.clone(), msg_id)) {
            self.send(&client, &reply)?;
        }
        Ok(())
    }

    fn execute(&mut self, request: &Value) -> Value {
        let kind = request["type"].as_str().unwrap_or_default();
        let key = request["key"].to_string();
        let new_value = match (kind, self.registers.get(&key)) {
            ("write", _) => &request["value"],
            (_, None) => return json!({"type": "error", "code": KEY_DOES_NOT_EXIST}),
            ("read", Some(value)) => return json!({"type": "read_ok", "value": value}),
            (_, Some(value)) if *value == request["from"] => &request["to"],
            (_, Some(_)) => return json!({"type": "error", "code": PRECONDITION_FAILED}),
        };
        self.registers.insert(key, new_value.clone());
        json!({"type": format!("{kind}_ok")})
    }

    fn send(&self, dest: &str, body: &Value) -> Result<()> {
        let message = json!({"src": self.name, "dest": dest, "body": body});
        write_line(io::stdout(), &message)
    }
}

/// Returns the name of the variant of a serialized message, such as `AcceptSync`.
fn variant_name(message: &Value) -> Option<&str> {
    let (_layer, inner) = message.as_object()?.iter().next()?;
    match &inner["msg"] {
        Value::Object(variant) => variant.keys().next().map(String::as_str),
        unit_variant => unit_variant.as_str(),
    }
}

/// Converts a name such as `n0` to an ID of the library, which reserves zero.
fn paxos_id(name: &Value) -> Result<u64> {
    let number = name.as_str().and_then(|name| name.strip_prefix('n'));
    Ok(number.ok_or("expected a name like n0")?.parse::<u64>()? + 1)
}

/// Asserts that no node ever reports another `value` for this `name` and `key`.
fn agree(name: &str, key: usize, value: &Value) -> Result<()> {
    let assertion = json!({"assert": "agree", "name": name, "key": key, "value": value});
    write_line(io::stderr(), &assertion)
}

fn write_line(mut output: impl Write, value: &Value) -> Result<()> {
    Ok(output.write_all(format!("{value}\n").as_bytes())?)
}
