//! The bodies of the `init` and `topology` requests.

use std::time::Duration;

use serde_json::json;
use swelkie_protocol::{Body, NodeId, Seed};

use crate::config::Config;
use crate::process::ProcessKind;

/// The client that sends `init` and `topology`.
pub(super) struct ControlClient {
    /// The ids of all nodes, as a JSON array.
    node_ids: String,
    /// The ids of the frontends, as a JSON array.
    frontend_ids: String,
    /// The ids of the initial members as a JSON array, if there are spares.
    members: Option<String>,
    seed: Seed,
    rpc_timeout: Duration,
    /// The body of the `topology` request without its `msg_id`, if the workload sends one.
    topology: Option<Body>,
    /// The `msg_id` and body of the last `topology` request. A topology can be large, and most
    /// nodes get it with the same `msg_id`, so they share one allocation.
    last_topology: Option<(u64, Body)>,
}

impl ControlClient {
    pub(super) fn new(config: &Config) -> ControlClient {
        let nodes = config.node_names();
        let frontends = config.nodes.iter().filter(|node| node.is_frontend);
        let frontends: Vec<&NodeId> = frontends.map(|node| &node.name).collect();
        let spares = config.options.spares;
        ControlClient {
            node_ids: json!(nodes).to_string(),
            frontend_ids: json!(frontends).to_string(),
            members: (spares > 0).then(|| json!(nodes[..nodes.len() - spares]).to_string()),
            seed: config.seed,
            rpc_timeout: config.rpc_timeout,
            topology: config.topology.as_ref().map(|each| each.body(&nodes)),
            last_topology: None,
        }
    }

    /// Returns the body of the `init` request that gives a process of this `kind` the id `name`.
    pub(super) fn init_body(&self, kind: ProcessKind, name: &NodeId, msg_id: u64) -> Body {
        let is_client = matches!(kind, ProcessKind::Client(_));
        let mut body = Body::concat(&[
            r#"{"type":"init","node_id":"#,
            &json!(name).to_string(),
            r#","node_ids":"#,
            if is_client {
                &self.frontend_ids
            } else {
                &self.node_ids
            },
            "}",
        ]);

        if is_client {
            // Keep 31 bits of the seed, so that it fits the integer type of every language.
            let seed = self.seed.child("client").child(name.as_str()).0 >> 33;
            body = body.with_field("seed", &seed.to_string());
        } else if let Some(members) = &self.members {
            body = body.with_field("members", members);
        }
        if let ProcessKind::Adapter(_) = kind {
            let seconds = json!(self.rpc_timeout.as_secs_f64());
            body = body.with_field("rpc_timeout", &seconds.to_string());
        }
        body.with_field("msg_id", &msg_id.to_string())
    }

    /// Returns the body of a `topology` request, if the workload sends one.
    pub(super) fn topology_body(&mut self, msg_id: u64) -> Option<Body> {
        if let Some((last_id, body)) = &self.last_topology
            && *last_id == msg_id
        {
            return Some(body.clone());
        }

        let topology = self.topology.as_ref()?;
        let body = topology.with_field("msg_id", &msg_id.to_string());
        self.last_topology = Some((msg_id, body.clone()));
        Some(body)
    }
}
