//! Flooding over a random overlay of partial views.
//!
//! ```text
//!   at startup                          later
//!   n1 picks n4 ──view_link──► n4       c1 ─ broadcast 7 ─► n1 ──7──► n4 ──7──► …
//!            ◄──view_linked──           each end of a link forwards new rumors
//!                                       to the other end once
//! ```
//!
//! Each node picks `picks` random peers. Those peers and the ones that picked the node form its
//! *view*. The node forwards each new rumor to its whole view, except for the sender. The node
//! announces each link to the other end so that the link is used in both directions, which puts
//! every node in some other node's view. A node that has just started also receives all rumors that
//! the other end already knows.
//!
//! # Parameters
//! - `picks` (2): the number of peers that each node picks.
//! - `links` (`symmetric`): links are `symmetric`, or `directed` away from the node that picked.
//! - `redraw` (`never`): the time between picking new views.
//! - `retry` (100ms): the time to wait for a link's confirmation. It doubles with each attempt.
//!
//! # Cost
//! 2·picks − 1 messages per node and broadcast. With 2 picks, that is 3.0 at any cluster size,
//! whereas a fresh sample per rumor needs at least ln n. The number of hops grows as log n. Each
//! link takes 2 control messages at startup and at each redraw. A view has about 2·picks peers.
//!
//! # Fault tolerance
//! Tolerates delay. Without faults, fixed views miss a node only if the overlay is disconnected. With
//! 2 picks, this happens in 1 of 55,000 clusters of 8 nodes, which is the worst size. More picks
//! help against message loss, but rumors are never resent. A restarted node catches up from the
//! peers that it picks, but forgets which peers picked it. Directed views miss every node that no
//! other node picked, and keep missing the same nodes until the views are redrawn.
//!
//! Redrawing loses rumors even if the overlay is connected at every moment. A node that changes
//! neighbors while a rumor spreads may leave the old ones before they have it, and join the new ones
//! after they have forwarded it. `swelkie lab run neighborhoods` measures how often that happens.
//!
//! # References
//! Fenner, Frieze, "On the connectivity of random m-orientable graphs and digraphs", Combinatorica
//! 2 (1982): with two or more picks, symmetric links almost surely connect any number of nodes.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use swelkie_protocol::Time;

use crate::parameters::{ConfigError, Guarantees, Kind, Parameter, Settings, TopologyUse};
use crate::strategy::{Context, NoRecord, Peer, Rumor, Strategy, StrategyInfo, Tag, Wire, wire};

/// The `views` strategy. See the [module documentation](self).
#[derive(Debug, Default)]
pub(crate) struct RandomViews {
    /// The peers that this node picked.
    outbound: Vec<Peer>,
    /// The links from peers that picked this node.
    inbound: Vec<InboundLink>,
    /// The picked peers that have not confirmed their link yet.
    unconfirmed: Vec<Peer>,
    /// The number of link attempts so far. Positive while the retry timer is pending.
    attempts: u32,
    /// `true` once the node has caught up with the rumors from before its start.
    joined: bool,
}

/// A link from a peer that picked this node.
#[derive(Clone, Copy, Debug)]
struct InboundLink {
    peer: Peer,
    /// The time by which the peer will have redrawn its view.
    expires_at: Time,
}

/// The parameters of [`RandomViews`].
#[derive(Clone, Copy, Debug)]
pub(crate) struct Config {
    picks: u32,
    symmetric: bool,
    redraw: Option<Duration>,
    retry: Duration,
}

/// A message of the `views` strategy.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Message {
    /// A new rumor.
    #[serde(rename = "broadcast")]
    Push {
        /// The rumor.
        #[serde(rename = "message", with = "wire::rumor")]
        rumor: Rumor,
    },
    /// A request to add the sender to the receiver's view.
    #[serde(rename = "view_link")]
    Link {
        /// `true` if the sender is joining, and needs all existing rumors.
        joins: bool,
    },
    /// The confirmation of a link.
    #[serde(rename = "view_linked")]
    Linked {
        /// All rumors that the sender knows if the receiver is joining, and otherwise none.
        #[serde(rename = "messages", with = "wire::rumors")]
        rumors: Vec<Rumor>,
    },
}

const REDRAW: Tag = Tag(0);
const RETRY: Tag = Tag(1);

/// The maximum number of times that `retry` doubles. With the default `retry`, the longest wait is
/// about 6 seconds.
const MAX_DOUBLINGS: u32 = 6;

impl Wire for Message {
    fn rumor_count(&self) -> usize {
        match self {
            Message::Push { .. } => 1,
            Message::Link { .. } => 0,
            Message::Linked { rumors } => rumors.len(),
        }
    }
}

impl Strategy for RandomViews {
    const INFO: StrategyInfo = StrategyInfo {
        summary: "floods over a random overlay of partial views",
        parameters: &[
            Parameter {
                name: "picks",
                kind: Kind::Peers,
                default: "2",
                summary: "number of peers that each node picks",
            },
            Parameter {
                name: "links",
                kind: Kind::Choice(&["symmetric", "directed"]),
                default: "symmetric",
                summary: "use links in both directions, or only from the node that chose the peer",
            },
            Parameter {
                name: "redraw",
                kind: Kind::Period,
                default: "never",
                summary: "time between picking new views; a change can make a node miss a value",
            },
            Parameter {
                name: "retry",
                kind: Kind::Duration,
                default: "100ms",
                summary: "time to wait for a link's confirmation; doubles with each attempt",
            },
        ],
        topology: TopologyUse::Never,
        guarantees: Some(Guarantees::FAULT_FREE),
    };

    type Config = Config;
    type Message = Message;
    type Record = NoRecord;

    fn configure(settings: &Settings) -> Result<Config, ConfigError> {
        Ok(Config {
            picks: settings.number_u32("picks"),
            symmetric: settings.choice("links") == "symmetric",
            redraw: settings.period("redraw"),
            retry: settings.duration("retry"),
        })
    }

    fn new(_config: &Config) -> RandomViews {
        RandomViews::default()
    }

    fn start(&mut self, cx: &mut Context<Self>) {
        self.draw_view(cx);
    }

    fn on_broadcast(&mut self, rumor: Rumor, cx: &mut Context<Self>) {
        self.forward(rumor, None, cx);
    }

    fn on_receive(&mut self, from: Peer, message: &Message, cx: &mut Context<Self>) {
        match message {
            Message::Push { rumor } => self.on_rumor(*rumor, from, cx),
            Message::Link { joins } => {
                self.accept(from, cx);
                let rumors = if *joins {
                    cx.known().collect()
                } else {
                    Vec::new()
                };
                cx.send(from, Message::Linked { rumors });
            }
            Message::Linked { rumors } => {
                self.unconfirmed.retain(|&peer| peer != from);
                // Accept a reply to an earlier view too. If views change faster than replies
                // arrive, the node would otherwise ask for all rumors forever.
                if self.unconfirmed.is_empty() || !self.outbound.contains(&from) {
                    self.joined = true;
                }
                for &rumor in rumors {
                    self.on_rumor(rumor, from, cx);
                }
            }
        }
    }

    fn on_timer(&mut self, tag: Tag, cx: &mut Context<Self>) {
        match tag {
            REDRAW => self.draw_view(cx),
            // All links are confirmed. Zero attempts means that no retry timer is pending.
            RETRY if self.unconfirmed.is_empty() => self.attempts = 0,
            RETRY => self.request_links(cx),
            _ => unreachable!("no timer has {tag:?}"),
        }
    }
}

impl RandomViews {
    /// Picks new peers. Inbound links remain until their peers redraw.
    fn draw_view(&mut self, cx: &mut Context<Self>) {
        let config = cx.config();
        self.outbound = cx.pick_many(cx.others(), config.picks);

        let now = cx.now();
        self.inbound.retain(|link| link.expires_at > now);

        if config.symmetric {
            self.unconfirmed.clone_from(&self.outbound);
            if self.attempts == 0 {
                self.request_links(cx);
            } else {
                // The retry timer of the previous view is still pending.
                self.send_link_requests(cx);
            }
        }

        if let Some(redraw) = config.redraw {
            cx.set_cycle_timer(redraw, REDRAW);
        }
    }

    /// Requests the unconfirmed links, and sets the timer for the next attempt.
    fn request_links(&mut self, cx: &mut Context<Self>) {
        self.send_link_requests(cx);

        let doublings = self.attempts.min(MAX_DOUBLINGS);
        cx.set_timer(cx.config().retry * (1 << doublings), RETRY);
        self.attempts += 1;
    }

    fn send_link_requests(&self, cx: &mut Context<Self>) {
        let joins = !self.joined;
        cx.send_to(self.unconfirmed.iter().copied(), Message::Link { joins });
    }

    /// Adds or renews the inbound link from `peer`.
    fn accept(&mut self, peer: Peer, cx: &Context<Self>) {
        let expires_at = match cx.config().redraw {
            Some(period) => cx.now() + period,
            None => Time::MAX,
        };
        match self.inbound.iter_mut().find(|link| link.peer == peer) {
            Some(link) => link.expires_at = expires_at,
            None => self.inbound.push(InboundLink { peer, expires_at }),
        }
    }

    fn on_rumor(&self, rumor: Rumor, from: Peer, cx: &mut Context<Self>) {
        if cx.deliver(rumor) {
            self.forward(rumor, Some(from), cx);
        }
    }

    fn forward(&self, rumor: Rumor, except: Option<Peer>, cx: &mut Context<Self>) {
        let now = cx.now();
        let inbound_only = self
            .inbound
            .iter()
            .filter(|link| link.expires_at > now && !self.outbound.contains(&link.peer))
            .map(|link| link.peer);
        let view = self.outbound.iter().copied().chain(inbound_only);

        let dests = view.filter(|&peer| Some(peer) != except);
        cx.send_to(dests, Message::Push { rumor });
    }
}

#[cfg(test)]
mod tests;
