//! The client of `lin-kv`, which stores the configuration.
//!
//! A node learns the outcome of a `cas` only by reading the configuration afterward. Configurations
//! have versions, so the node never needs to match a reply with a request, and is not confused by
//! replies that are late, duplicated or meant for an earlier incarnation.

use std::collections::BTreeSet;

use serde::Deserialize;
use serde_json::json;
use swelkie_nodes::ErrorCode;

use crate::message::Config;
use crate::runtime::Outbox;

pub(crate) const SERVICE: &str = "lin-kv";
const KEY: &str = "config";

/// The body of a reply from the service.
#[derive(Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub(crate) enum Reply {
    ReadOk { value: Config },
    CasOk,
    Error { code: u64 },
}

/// A node's view of the configuration.
pub(crate) struct Coordinator {
    /// The latest configuration that this node knows of.
    pub(crate) config: Config,
    /// The successor of `config` that this node has proposed. It may be in effect already.
    pub(crate) proposed: Option<Config>,
    last_msg_id: u64,
}

impl Coordinator {
    /// Starts from the configuration that is implied while the key does not exist.
    pub(crate) fn new(nodes: &[String]) -> Coordinator {
        let config = Config {
            version: 0,
            epoch: 0,
            primary: nodes[0].clone(),
            in_sync: nodes.iter().cloned().collect(),
        };
        Coordinator {
            config,
            proposed: None,
            last_msg_id: 0,
        }
    }

    /// Records a configuration that has been in effect. Returns `false` if it is not news.
    pub(crate) fn learn(&mut self, config: Config) -> bool {
        if config.version <= self.config.version {
            return false;
        }
        self.config = config;
        // The proposal has either succeeded, or can no longer succeed.
        self.proposed = None;
        true
    }

    /// Proposes the next version of the configuration. No other proposal may be pending.
    pub(crate) fn propose(
        &mut self,
        epoch: u64,
        primary: &str,
        in_sync: BTreeSet<String>,
        outbox: &mut Outbox,
    ) {
        self.proposed = Some(Config {
            version: self.config.version + 1,
            epoch,
            primary: primary.to_owned(),
            in_sync,
        });
        self.send_proposal(outbox);
    }

    /// Sends or resends the `cas` of the pending proposal, if there is one.
    pub(crate) fn send_proposal(&mut self, outbox: &mut Outbox) {
        let Some(proposed) = &self.proposed else {
            return;
        };
        self.last_msg_id += 1;
        let request = json!({
            "type": "cas",
            "msg_id": self.last_msg_id,
            "key": KEY,
            "from": self.config,
            "to": proposed,
            "create_if_not_exists": true,
        });
        outbox.push(SERVICE, request);
    }

    pub(crate) fn read(&mut self, outbox: &mut Outbox) {
        self.last_msg_id += 1;
        let request = json!({"type": "read", "msg_id": self.last_msg_id, "key": KEY});
        outbox.push(SERVICE, request);
    }

    /// Handles a reply. Returns the configuration in it, if any.
    pub(crate) fn on_reply(&mut self, reply: Reply, outbox: &mut Outbox) -> Option<Config> {
        match reply {
            Reply::ReadOk { value } => return Some(value),
            Reply::Error { code } if code != ErrorCode::PreconditionFailed.code() => {}
            Reply::CasOk | Reply::Error { .. } => self.read(outbox),
        }
        None
    }
}
