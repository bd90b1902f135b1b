//! Flooding with a list, in each message, of the nodes that need no further copy.
//!
//! ```text
//!   list=path                           list=sent
//!   n1 ─ [n1] ─► n2 ─ [n1,n2] ─► n3     n1 ─ [n1,n2,n4] ─► n2 ─ [n1,n2,n3,n4] ─► n3
//!    └── [n1] ─► n4 ─ [n1,n4] ─► n3      └── [n1,n2,n4] ─► n4   n4 also forwards to n3
//! ```
//!
//! A node never forwards a message to a node on the message's list. With `list=path`, the list has
//! the nodes that this copy passed through. With `list=sent`, it also has every node that those
//! nodes sent the rumor to. A node extends the list of the first copy that it receives, and ignores
//! later copies. With `memory=no`, it also forwards later copies, which terminates because a list
//! cannot outgrow the cluster.
//!
//! With a `fanout`, this improves on infect-and-die gossip. For one rumor among 25 nodes in
//! synchronous rounds, `list=sent` reaches all nodes with probability 0.986 at fanout 4 and 0.9996
//! at fanout 5. `list=path` achieves only 0.824 and 0.951. Sampling without a list needs a fanout
//! of 7 for 0.99, and 9 for 0.999.
//!
//! # Parameters
//! - `list` (`sent`): `sent` or `path`.
//! - `hops` (0): the maximum number of hops, or 0 for no limit.
//! - `fanout` (0): the number of random unlisted peers to forward to, or 0 for all.
//! - `among` (`neighbors`): forward to the topology's `neighbors`, or to all `others`.
//! - `memory` (`yes`): with `no`, forward every copy instead of only the first.
//!
//! # Cost
//! Fewer messages than `flood` on topologies with cycles, but each includes its list, which is O(n)
//! bytes with `list=sent`. With `memory=no` and `list=path`, there is one copy per simple path.
//! That is more than factorial on a complete graph, so set `hops`.
//!
//! # Fault tolerance
//! Tolerates delay and reordering, because the rumor has been sent to every listed node. Does not
//! tolerate message loss, partitions or kills, because every recipient is assumed to have the
//! rumor, and nothing is resent or stored. With a `fanout`, delivery is probabilistic.
//!
//! # References
//! - Johnson, Maltz, "Dynamic Source Routing in Ad Hoc Wireless Networks" (1996), for the route
//!   record, which makes a node drop a request that already lists it.
//! - Lim, Kim, "Flooding in wireless ad hoc networks", Computer Communications 24 (2001), for self
//!   pruning, which forwards only to nodes that the list does not cover.

use serde::{Deserialize, Deserializer, Serialize};

use super::forwarding::{AMONG, FANOUT, Forwarding, MEMORY};
use crate::parameters::{ConfigError, Guarantees, Kind, Parameter, Settings, TopologyUse};
use crate::strategy::{Context, NoRecord, Peer, Rumor, Strategy, StrategyInfo, Wire, wire};

/// The `visited` strategy. See the [module documentation](self).
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Visited;

/// The parameters of [`Visited`].
#[derive(Clone, Copy, Debug)]
pub(crate) struct Config {
    /// `true` if the list includes all recipients along the path, and not only the path.
    list_recipients: bool,
    /// The hop limit, if any.
    hops: Option<u32>,
    forwarding: Forwarding,
}

/// A message that carries one rumor and the nodes that need no further copy.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "broadcast")]
pub(crate) struct Message {
    /// The rumor.
    #[serde(rename = "message", with = "wire::rumor")]
    pub rumor: Rumor,
    /// The nodes not to forward to, in ascending order.
    #[serde(
        serialize_with = "wire::peers::serialize",
        deserialize_with = "sorted_peers"
    )]
    pub visited: Vec<Peer>,
    /// The number of hops that remain after this one, if there is a limit.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hops: Option<u32>,
}

/// Deserializes a list of peers in ascending order, whatever order the sender used.
fn sorted_peers<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<Peer>, D::Error> {
    let mut peers = wire::peers::deserialize(deserializer)?;
    peers.sort_unstable();
    Ok(peers)
}

impl Wire for Message {
    fn rumor_count(&self) -> usize {
        1
    }
}

impl Visited {
    /// Extends the message's list, and forwards it to peers that were not on the list.
    fn forward(mut message: Message, cx: &mut Context<Self>) {
        match &mut message.hops {
            Some(0) => return,
            Some(hops) => *hops -= 1,
            None => {}
        }

        let me = cx.id();
        if let Err(index) = message.visited.binary_search(&me) {
            message.visited.insert(index, me);
        }

        let Forwarding { fanout, among, .. } = cx.config().forwarding;
        let recipients = cx.pick_excluding(among.peers(cx), fanout, &message.visited);
        if cx.config().list_recipients {
            message.visited.extend(&recipients);
            message.visited.sort_unstable();
        }
        cx.send_to(recipients, message);
    }
}

impl Strategy for Visited {
    const INFO: StrategyInfo = StrategyInfo {
        summary: "floods each new value along with a list of the nodes it was already sent to",
        parameters: &[
            Parameter {
                name: "list",
                kind: Kind::Choice(&["sent", "path"]),
                default: "sent",
                summary: "nodes to list: the path and all its recipients, or only the path",
            },
            Parameter {
                name: "hops",
                kind: Kind::Number,
                default: "0",
                summary: "maximum number of hops that a value travels; 0 for no limit",
            },
            FANOUT,
            AMONG,
            MEMORY,
        ],
        topology: TopologyUse::ByParameter,
        guarantees: Some(Guarantees::FAULT_FREE),
    };

    type Config = Config;
    type Message = Message;
    type Record = NoRecord;

    fn configure(settings: &Settings) -> Result<Config, ConfigError> {
        let hops = settings.number_u32("hops");
        Ok(Config {
            list_recipients: settings.choice("list") == "sent",
            hops: (hops > 0).then_some(hops),
            forwarding: Forwarding::from_settings(settings),
        })
    }

    fn new(_config: &Config) -> Visited {
        Visited
    }

    fn on_broadcast(&mut self, rumor: Rumor, cx: &mut Context<Self>) {
        let message = Message {
            rumor,
            visited: Vec::new(),
            hops: cx.config().hops,
        };
        Visited::forward(message, cx);
    }

    fn on_receive(&mut self, _from: Peer, message: &Message, cx: &mut Context<Self>) {
        if cx.config().forwarding.deliver(message.rumor, cx) {
            Visited::forward(message.clone(), cx);
        }
    }
}

#[cfg(test)]
mod tests;
