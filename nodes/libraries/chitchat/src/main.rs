//! A `g-set` node on chitchat, which implements Scuttlebutt gossip over UDP.
//!
//! Each element is a key of the node that added it. An add also sets a lease and later deletes it,
//! so that the library has tombstones to collect.

mod runtime;

use std::collections::BTreeSet;
use std::error::Error;
use std::fs::{self, File};
use std::io::{self, Write as _};
use std::net::ToSocketAddrs as _;
use std::time::Duration;

use chitchat::transport::UdpTransport;
use chitchat::{ChitchatConfig, ChitchatHandle, ChitchatId, FailureDetectorConfig, spawn_chitchat};
use serde_json::{Value, json};
use tokio::sync::OnceCell;

use crate::runtime::Message;

const PORT: u16 = 7280;
const GOSSIP_INTERVAL: Duration = Duration::from_secs(1);
/// The file with the node's own elements. A complete line ends with a semicolon.
const JOURNAL: &str = "elements";
const ELEMENT_PREFIX: &str = "element/";

/// The state is the set of elements that reads have returned. When chitchat resets its copy of a
/// peer's keys, some of them can be missing for a while.
type Node = runtime::Node<BTreeSet<u64>>;

static SERVER: OnceCell<ChitchatHandle> = OnceCell::const_new();

#[tokio::main(flavor = "current_thread")]
async fn main() -> io::Result<()> {
    runtime::run(BTreeSet::new(), handle).await
}

async fn handle(node: &'static Node, request: Message) -> runtime::Result<Value> {
    let server = SERVER.get_or_try_init(|| start(node)).await;
    let shared = server.expect("cannot start chitchat").chitchat();
    let mut chitchat = shared.clone().lock_owned().await;

    match request.kind() {
        "init" => Ok(json!({})),
        "add" => {
            let element = &request.body["element"];
            append(&format!("{element};\n")).expect("cannot store the element");

            let lease = format!("lease/{element}");
            let own = chitchat.self_node_state();
            own.set(format!("{ELEMENT_PREFIX}{element}"), "");
            own.set(&lease, "");
            tokio::spawn(async move {
                tokio::time::sleep(GOSSIP_INTERVAL).await;
                shared.lock().await.self_node_state().delete(&lease);
            });
            Ok(json!({}))
        }
        "read" => {
            let mut seen = node.state();
            for state in chitchat.node_states().values() {
                for (key, _) in state.iter_prefix(ELEMENT_PREFIX) {
                    seen.insert(serde_json::from_str(&key[ELEMENT_PREFIX.len()..])?);
                }
            }
            Ok(json!({"value": *seen}))
        }
        other => Err(runtime::Error::not_supported(other)),
    }
}

async fn start(node: &Node) -> Result<ChitchatHandle, Box<dyn Error + Send + Sync>> {
    // The newline ends a torn line, and makes the file's length a generation that always grows.
    append("\n")?;
    File::open(".")?.sync_all()?;
    let journal = fs::read_to_string(JOURNAL)?;
    let own_keys = journal
        .lines()
        .filter_map(|line| line.strip_suffix(';')?.parse::<u64>().ok())
        .map(|element| (format!("{ELEMENT_PREFIX}{element}"), String::new()))
        .collect();

    let mut addresses = (node.id.as_str(), PORT).to_socket_addrs()?;
    let address = addresses.next().ok_or("no address")?;
    let config = ChitchatConfig {
        chitchat_id: ChitchatId::new(node.id.clone(), journal.len() as u64, address),
        cluster_id: "test".into(),
        gossip_interval: GOSSIP_INTERVAL,
        listen_addr: address,
        seed_nodes: node.peers.iter().map(|id| format!("{id}:{PORT}")).collect(),
        failure_detector_config: FailureDetectorConfig::default(),
        // This is short, so that tombstones are collected within a run.
        marked_for_deletion_grace_period: 3 * GOSSIP_INTERVAL,
        catchup_callback: None,
        extra_liveness_predicate: None,
    };
    Ok(spawn_chitchat(config, own_keys, &UdpTransport).await?)
}

fn append(text: &str) -> io::Result<()> {
    let mut journal = File::options().append(true).create(true).open(JOURNAL)?;
    journal.write_all(text.as_bytes())?;
    journal.sync_data()
}
