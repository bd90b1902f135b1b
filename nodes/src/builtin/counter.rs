//! G-Counter and PN-Counter CRDTs (Shapiro et al., 2011).
//!
//! ```text
//!   n1  add 3 ─► {n1: [3, 0]}  ── gossip ──► n2 {n1: [3, 0], n2: [0, 2]}  reads 1
//!                                            entries merge by maximum
//! ```
//!
//! The state has one entry per node, with the sum of its increments and that of its decrements. A
//! node updates only its own entry. Entries only grow, so merging by maximum tolerates reordering,
//! duplication and delay. Every change is stored before it is acknowledged or read.
//!
//! An entry's key is the node's id plus a random suffix, which is saved in the first stored
//! record. A node whose store was wiped therefore starts a new entry, instead of making updates
//! that its old entry would mask.
//!
//! - Cost: up to 2·n·(n−1) messages per `gossip` interval in which the counter changed, each with
//!   the entries that the peer may lack. An idle cluster sends nothing. The store grows by one
//!   line per add and per merge.
//! - Fault tolerance: tolerates loss, partitions that heal, kills, delay, duplication and
//!   reordering. It does not tolerate a wiped store: unreplicated updates are lost, and peers do
//!   not resend replicated ones to that node.
//! - Parameters: `gossip` (default 100ms), the gossip interval. It backs off to four times that
//!   for an unresponsive peer.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::time::Duration;

use rand::RngExt as _;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use swelkie_protocol::{ErrorCode, Message, NodeId};

use crate::node::{Context, Node, Timer};
use crate::requests;

/// The deltas that a counter accepts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DeltaSign {
    /// Only non-negative deltas (G-Counter).
    NonNegative,
    /// All deltas (PN-Counter).
    Any,
}

/// The sum of the increments and the sum of the decrements of one entry.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Sums(u64, u64);

type Counts = BTreeMap<String, Sums>;

/// A replicated counter. See the [module documentation](self).
#[derive(Debug)]
pub struct Counter {
    sign: DeltaSign,
    gossip: Duration,
    /// The key of this node's own entry.
    own_key: String,
    counts: Counts,
    peers: Vec<Peer>,
}

#[derive(Debug)]
struct Peer {
    id: NodeId,
    /// The entries that the peer is known to have.
    known: Counts,
    timer: Option<Timer>,
    retry_delay: Duration,
}

/// The maximum retry delay, in gossip intervals.
const MAX_BACKOFF: u32 = 4;

#[derive(Deserialize)]
struct Request<'a> {
    #[serde(rename = "type", borrow, default)]
    kind: Cow<'a, str>,
    #[serde(borrow)]
    msg_id: Option<&'a RawValue>,
    delta: Option<i64>,
    #[serde(default)]
    counts: Counts,
}

#[derive(Serialize)]
struct CountsMessage<'a> {
    r#type: &'static str,
    counts: &'a Counts,
}

impl Sums {
    fn max(self, other: Sums) -> Sums {
        Sums(self.0.max(other.0), self.1.max(other.1))
    }

    fn checked_add(self, delta: i64) -> Option<Sums> {
        let size = delta.unsigned_abs();
        let Sums(up, down) = self;
        Some(if delta < 0 {
            Sums(up, down.checked_add(size)?)
        } else {
            Sums(up.checked_add(size)?, down)
        })
    }
}

/// Merges `updates` into `counts`, and returns the entries that changed.
fn merge(counts: &mut Counts, updates: &Counts) -> Counts {
    let mut changed = Counts::new();
    for (key, sums) in updates {
        let entry = counts.entry(key.clone()).or_default();
        let merged = entry.max(*sums);
        if merged != *entry {
            *entry = merged;
            changed.insert(key.clone(), merged);
        }
    }
    changed
}

impl Counter {
    /// Creates a counter that accepts deltas of the given sign and gossips every `gossip`.
    #[must_use]
    pub fn new(sign: DeltaSign, gossip: Duration) -> Counter {
        Counter {
            sign,
            gossip,
            own_key: String::new(),
            counts: Counts::new(),
            peers: Vec::new(),
        }
    }

    fn value(&self) -> i128 {
        let up: i128 = self.counts.values().map(|sums| i128::from(sums.0)).sum();
        let down: i128 = self.counts.values().map(|sums| i128::from(sums.1)).sum();
        up - down
    }

    fn add(&mut self, message: &Message, request: &Request, cx: &mut Context) {
        let delta = request
            .delta
            .filter(|&delta| self.sign == DeltaSign::Any || delta >= 0);
        let Some(delta) = delta else {
            let expected = match self.sign {
                DeltaSign::Any => "`delta` must be an integer",
                DeltaSign::NonNegative => "`delta` must be a non-negative integer",
            };
            return requests::malformed(cx, message, expected);
        };
        let entry = self.counts.entry(self.own_key.clone()).or_default();
        let Some(sums) = entry.checked_add(delta) else {
            return cx.error(message, ErrorCode::Abort, "the counter would overflow");
        };
        if sums != *entry {
            *entry = sums;
            cx.store(&Counts::from([(self.own_key.clone(), sums)]));
            self.schedule_gossip(cx);
        }
        requests::ok(cx, message, request.msg_id, "add_ok");
    }

    /// Merges the entries that `src` sent, and records that `src` has them.
    fn merge_from(&mut self, counts: &Counts, src: &NodeId, cx: &mut Context) {
        let changed = merge(&mut self.counts, counts);
        if !changed.is_empty() {
            cx.store(&changed);
        }
        if let Some(peer) = self.peers.iter_mut().find(|peer| peer.id == *src) {
            merge(&mut peer.known, counts);
        }
        self.schedule_gossip(cx);
    }

    /// Sets a gossip timer for every peer that may lack an entry and has no timer yet.
    fn schedule_gossip(&mut self, cx: &mut Context) {
        for peer in &mut self.peers {
            if peer.timer.is_none() && peer.missing_entries(&self.counts).next().is_some() {
                peer.timer = Some(cx.set_timer(peer.retry_delay));
            }
        }
    }
}

impl Peer {
    /// Returns the entries that the peer may not have.
    fn missing_entries<'a>(
        &'a self,
        counts: &'a Counts,
    ) -> impl Iterator<Item = (&'a String, &'a Sums)> {
        let known = |key| self.known.get(key).copied().unwrap_or_default();
        counts
            .iter()
            .filter(move |&(key, sums)| known(key).max(*sums) != known(key))
    }
}

impl Node for Counter {
    fn init(&mut self, members: &[NodeId], cx: &mut Context) {
        let stored: Vec<Counts> = cx
            .stored()
            .filter_map(|record| serde_json::from_str(std::str::from_utf8(record).ok()?).ok())
            .collect();
        for record in &stored {
            merge(&mut self.counts, record);
        }
        let first = stored.first().and_then(|record| record.keys().next());
        if let Some(key) = first {
            self.own_key.clone_from(key);
        } else {
            let suffix = cx.rng().random::<u32>();
            self.own_key = format!("{}-{suffix:08x}", cx.id());
            cx.store(&Counts::from([(self.own_key.clone(), Sums::default())]));
        }
        let own_id = cx.id().clone();
        let peer = |id: &NodeId| Peer {
            id: id.clone(),
            known: Counts::new(),
            timer: None,
            retry_delay: self.gossip,
        };
        self.peers = members
            .iter()
            .filter(|id| **id != own_id)
            .map(peer)
            .collect();
        self.schedule_gossip(cx);
    }

    fn receive(&mut self, message: &Message, cx: &mut Context) {
        let Ok(request) = message.body.parse::<Request>() else {
            return requests::malformed(cx, message, "expected `delta` to be an integer");
        };
        match &*request.kind {
            "add" => self.add(message, &request, cx),
            "read" => {
                let value = ("value", self.value());
                requests::reply(cx, message, request.msg_id, "read_ok", value);
            }
            "gossip" => {
                self.merge_from(&request.counts, &message.src, cx);
                let counts = &request.counts;
                cx.send(
                    &message.src,
                    &CountsMessage {
                        r#type: "gossip_ok",
                        counts,
                    },
                );
            }
            "gossip_ok" => {
                if let Some(peer) = self.peers.iter_mut().find(|peer| peer.id == message.src) {
                    peer.retry_delay = self.gossip;
                }
                self.merge_from(&request.counts, &message.src, cx);
            }
            "topology" => requests::ok(cx, message, request.msg_id, "topology_ok"),
            _ => requests::unknown(cx, message),
        }
    }

    fn timeout(&mut self, timer: Timer, cx: &mut Context) {
        let Some(peer) = self.peers.iter_mut().find(|peer| peer.timer == Some(timer)) else {
            return;
        };
        peer.timer = None;
        let missing: Counts = peer
            .missing_entries(&self.counts)
            .map(|(key, sums)| (key.clone(), *sums))
            .collect();
        if !missing.is_empty() {
            cx.send(
                &peer.id,
                &CountsMessage {
                    r#type: "gossip",
                    counts: &missing,
                },
            );
            peer.retry_delay = (peer.retry_delay * 2).min(self.gossip * MAX_BACKOFF);
        }
        self.schedule_gossip(cx);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{Cluster, TestBench};

    fn node() -> Counter {
        Counter::new(DeltaSign::Any, Duration::from_millis(100))
    }

    #[test]
    fn add_is_stored_then_gossiped_until_acknowledged() {
        let mut bench = TestBench::new(node());
        let record = String::from_utf8(bench.stored.clone()).unwrap();
        let key = record
            .trim_start_matches("{\"")
            .split('"')
            .next()
            .unwrap()
            .to_owned();
        assert!(key.starts_with("n1-"), "{record}");
        assert_eq!(
            bench.receive("c1", r#"{"type":"add","delta":-3,"msg_id":5}"#),
            [
                format!(r#"store {{"{key}":[0,3]}}"#),
                r#"c1 {"type":"add_ok","in_reply_to":5}"#.to_owned(),
            ]
        );
        let gossip = format!(r#"{{"type":"gossip","counts":{{"{key}":[0,3]}}}}"#);
        assert_eq!(bench.wait(), [format!("n2 {gossip}")]);
        assert_eq!(bench.wait(), [format!("n3 {gossip}")]);
        bench.receive("n2", &gossip.replace("gossip", "gossip_ok"));
        while bench.now() < Duration::from_secs(2) {
            let sent = bench.wait();
            assert!(
                sent.is_empty() || sent == [format!("n3 {gossip}")],
                "{sent:?}"
            );
        }
        assert_eq!(
            bench.receive("c1", r#"{"type":"read","msg_id":6}"#),
            [r#"c1 {"type":"read_ok","value":-3,"in_reply_to":6}"#]
        );
    }

    #[test]
    fn rejects_invalid_deltas() {
        let mut grow = TestBench::new(Counter::new(
            DeltaSign::NonNegative,
            Duration::from_millis(100),
        ));
        for body in [
            r#"{"type":"add","delta":-1,"msg_id":5}"#,
            r#"{"type":"add","delta":1.5,"msg_id":5}"#,
            r#"{"type":"add","delta":"1","msg_id":5}"#,
            r#"{"type":"add","msg_id":5}"#,
        ] {
            let sent = grow.receive("c1", body);
            assert!(
                sent.len() == 1 && sent[0].contains(r#""code":12"#),
                "{body}: {sent:?}"
            );
        }
    }

    #[test]
    fn overflowing_add_is_aborted() {
        let mut bench = TestBench::new(node());
        let add = format!(r#"{{"type":"add","delta":{},"msg_id":5}}"#, i64::MAX);
        for _ in 0..2 {
            assert!(bench.receive("c1", &add)[1].contains("add_ok"));
        }
        assert!(bench.receive("c1", &add)[0].contains(r#""code":14"#));
        let read = bench.receive("c1", r#"{"type":"read","msg_id":6}"#);
        assert!(
            read[0].contains(&(i128::from(i64::MAX) * 2).to_string()),
            "{read:?}"
        );
    }

    #[test]
    fn converges_despite_loss_restarts_and_wipes() {
        for seed in 0..10 {
            let mut cluster = Cluster::new(seed, 5, || Box::new(node()));
            cluster.set_loss(0.5);
            let mut sum = 0;
            for step in 0..40 {
                let delta = i64::try_from(step % 10).unwrap() - 5;
                sum += delta;
                let added =
                    cluster.request(step % 5, &format!(r#"{{"type":"add","delta":{delta}}}"#));
                assert!(added.is_some());
                cluster.run_for(Duration::from_millis(30));
                if step % 10 == 9 {
                    cluster.restart(step % 4, false);
                }
            }
            cluster.run_for(Duration::from_secs(30));
            for node in 0..5 {
                assert_eq!(cluster.read_value(node, "value"), sum, "n{node}");
            }
            cluster.restart(2, true);
            cluster.request(2, r#"{"type":"add","delta":1}"#);
            cluster.run_for(Duration::from_secs(30));
            for node in [0, 1, 3, 4] {
                assert_eq!(cluster.read_value(node, "value"), sum + 1, "n{node}");
            }
            assert!(cluster.is_idle());
        }
    }
}
