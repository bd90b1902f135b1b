//! Solves Gossip Glomers with the Rust template.

mod runtime;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use runtime::{Error, Message, Result};
use serde_json::{Value, from_value, json};

type Node = &'static runtime::Node<State>;

#[derive(Default)]
struct State {
    id_count: u64,
    /// Only the broadcast workload sends a topology.
    is_broadcast: bool,
    values: BTreeSet<u64>,
    /// The values that each neighbor may lack.
    unacknowledged: BTreeMap<String, BTreeSet<u64>>,
    committed: BTreeMap<String, u64>,
    registers: BTreeMap<u64, u64>,
}

/// The kind, key and value of each operation.
type Txn = Vec<(char, u64, Option<u64>)>;

async fn handle(node: Node, request: Message) -> Result<Value> {
    let body = &request.body;
    match request.kind() {
        "init" => node.every(Duration::from_millis(100), send_backlogs),
        "echo" => return Ok(json!({"echo": body["echo"]})),
        "generate" => return Ok(json!({"id": new_id(node)})),
        "topology" => join_star(node),
        "broadcast" => learn(
            node,
            [from_value(body["message"].clone())?].into(),
            &request.src,
        ),
        "gossip" => learn(node, from_value(body["values"].clone())?, &request.src),
        "add" => add(node, from_value(body["delta"].clone())?).await?,
        "read" => return read(node).await,
        "send" => return send(node, from_value(body["key"].clone())?, &body["msg"]).await,
        "poll" => return poll(node, from_value(body["offsets"].clone())?).await,
        "commit_offsets" => commit(node, from_value(body["offsets"].clone())?),
        "list_committed_offsets" => return Ok(list(node, from_value(body["keys"].clone())?)),
        "txn" => return Ok(transact(node, from_value(body["txn"].clone())?)),
        "replicate" => execute(node, &mut from_value(body["txn"].clone())?),
        other => return Err(Error::not_supported(other)),
    }
    Ok(json!({}))
}

fn new_id(node: Node) -> String {
    let mut state = node.state();
    state.id_count += 1;
    format!("{}-{}", node.id, state.id_count)
}

fn join_star(node: Node) {
    let is_hub = node.id == node.node_ids[0];
    let neighbors = if is_hub {
        &node.peers[..]
    } else {
        &node.node_ids[..1]
    };

    let mut state = node.state();
    state.is_broadcast = true;
    for neighbor in neighbors {
        state
            .unacknowledged
            .insert(neighbor.clone(), BTreeSet::new());
    }
}

fn learn(node: Node, received: BTreeSet<u64>, source: &str) {
    let mut state = node.state();
    let new = &received - &state.values;
    for (neighbor, backlog) in &mut state.unacknowledged {
        if neighbor != source {
            backlog.extend(&new);
        }
    }
    state.values.extend(new);
}

async fn send_backlogs(node: Node) -> Result<()> {
    for (neighbor, backlog) in &node.state().unacknowledged {
        if !backlog.is_empty() {
            tokio::spawn(send_batch(node, neighbor.clone(), backlog.clone()));
        }
    }
    Ok(())
}

async fn send_batch(node: Node, neighbor: String, batch: BTreeSet<u64>) -> Result<()> {
    let request = json!({"type": "gossip", "values": batch});
    node.rpc(&neighbor, request, Duration::from_secs(1)).await?;
    if let Some(backlog) = node.state().unacknowledged.get_mut(&neighbor) {
        backlog.retain(|value| !batch.contains(value));
    }
    Ok(())
}

async fn read_total(node: Node) -> Result<u64> {
    let total = node.kv("seq-kv").read("total").await?;
    Ok(from_value(total.unwrap_or(json!(0)))?)
}

async fn add(node: Node, delta: u64) -> Result<()> {
    let kv = node.kv("seq-kv");
    loop {
        let total = read_total(node).await?;
        if kv.cas("total", total, total + delta).await? {
            return Ok(());
        }
    }
}

async fn read(node: Node) -> Result<Value> {
    if node.state().is_broadcast {
        return Ok(json!({"messages": node.state().values}));
    }

    // Writing a new value brings this node's view of seq-kv up to date.
    node.kv("seq-kv").write("barrier", new_id(node)).await?;
    Ok(json!({"value": read_total(node).await?}))
}

async fn read_log(node: Node, key: &str) -> Result<Vec<Value>> {
    let log = node.kv("lin-kv").read(key).await?;
    Ok(from_value(log.unwrap_or(json!([])))?)
}

async fn send(node: Node, key: String, message: &Value) -> Result<Value> {
    loop {
        let log = read_log(node, &key).await?;
        let offset = log.len();
        let mut extended = log.clone();
        extended.push(message.clone());
        if node.kv("lin-kv").cas(&key, log, extended).await? {
            return Ok(json!({"offset": offset}));
        }
    }
}

async fn poll(node: Node, offsets: BTreeMap<String, usize>) -> Result<Value> {
    let mut messages = BTreeMap::new();
    for (key, start) in offsets {
        let log = read_log(node, &key).await?;
        messages.insert(key, Vec::from_iter(log.into_iter().enumerate().skip(start)));
    }
    Ok(json!({"msgs": messages}))
}

fn commit(node: Node, offsets: BTreeMap<String, u64>) {
    node.state().committed.extend(offsets);
}

fn list(node: Node, keys: Vec<String>) -> Value {
    let state = node.state();
    let offsets: BTreeMap<_, _> = keys
        .iter()
        .filter_map(|key| state.committed.get_key_value(key))
        .collect();
    json!({"offsets": offsets})
}

fn execute(node: Node, txn: &mut Txn) {
    let mut state = node.state();
    for (kind, key, value) in txn {
        if *kind == 'w' {
            state.registers.extend(value.map(|value| (*key, value)));
        }
        *value = state.registers.get(key).copied();
    }
}

fn transact(node: Node, mut txn: Txn) -> Value {
    execute(node, &mut txn);
    for peer in &node.peers {
        let request = json!({"type": "replicate", "txn": txn});
        tokio::spawn(replicate(node, peer, request));
    }
    json!({"txn": txn})
}

async fn replicate(node: Node, peer: &str, request: Value) {
    let timeout = Duration::from_secs(1);
    while node.rpc(peer, request.clone(), timeout).await.is_err() {}
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> std::io::Result<()> {
    runtime::run(State::default(), handle).await
}
