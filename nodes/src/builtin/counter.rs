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
//! An entry's key is the node's id plus a random suffix, which is saved in the first stored record.
//! A node whose store was wiped therefore starts a new entry. If it counted up from zero in its old
//! entry, the higher sums that its peers remember would hide its new updates.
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
pub(crate) enum DeltaSign {
    /// Only non-negative deltas (G-Counter).
    NonNegative,
    /// All deltas (PN-Counter).
    Any,
}

/// The sum of the increments and the sum of the decrements of one entry. Its JSON form is an array
/// of the two.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "[u64; 2]", into = "[u64; 2]")]
struct Sums {
    increments: u64,
    decrements: u64,
}

/// The entries of a counter, by key.
type Counts = BTreeMap<String, Sums>;

/// A replicated counter. See the [module documentation](self).
#[derive(Debug)]
pub(crate) struct Counter {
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
    /// The pending gossip timer, if any.
    timer: Option<Timer>,
    /// The delay of the next gossip timer.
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
        Sums {
            increments: self.increments.max(other.increments),
            decrements: self.decrements.max(other.decrements),
        }
    }

    fn checked_add(mut self, delta: i64) -> Option<Sums> {
        let sum = if delta < 0 {
            &mut self.decrements
        } else {
            &mut self.increments
        };
        *sum = sum.checked_add(delta.unsigned_abs())?;
        Some(self)
    }

    fn value(self) -> i128 {
        i128::from(self.increments) - i128::from(self.decrements)
    }
}

impl From<[u64; 2]> for Sums {
    fn from([increments, decrements]: [u64; 2]) -> Sums {
        Sums {
            increments,
            decrements,
        }
    }
}

impl From<Sums> for [u64; 2] {
    fn from(sums: Sums) -> [u64; 2] {
        [sums.increments, sums.decrements]
    }
}

fn send_counts(dest: &NodeId, kind: &'static str, counts: &Counts, cx: &mut Context) {
    let message = CountsMessage {
        r#type: kind,
        counts,
    };
    cx.send(dest, &message);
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
    pub(crate) fn new(sign: DeltaSign, gossip: Duration) -> Counter {
        Counter {
            sign,
            gossip,
            own_key: String::new(),
            counts: Counts::new(),
            peers: Vec::new(),
        }
    }

    fn value(&self) -> i128 {
        self.counts.values().map(|sums| sums.value()).sum()
    }

    /// Restores the stored entries, or starts a new entry for this node if there are none.
    fn restore(&mut self, cx: &mut Context) {
        let records: Vec<Counts> = cx
            .stored()
            .filter_map(|record| serde_json::from_slice(record).ok())
            .collect();
        for record in &records {
            merge(&mut self.counts, record);
        }

        // The first record has only this node's own entry.
        let stored_key = records.first().and_then(|record| record.keys().next());
        if let Some(key) = stored_key {
            self.own_key.clone_from(key);
        } else {
            let suffix = cx.rng().random::<u32>();
            self.own_key = format!("{}-{suffix:08x}", cx.id());
            cx.store(&Counts::from([(self.own_key.clone(), Sums::default())]));
        }
    }

    /// Handles an `add` request: updates and stores the entry of this node, and then acknowledges.
    fn add(&mut self, message: &Message, request: &Request, cx: &mut Context) {
        let delta = match (self.sign, request.delta) {
            (DeltaSign::Any, Some(delta)) | (DeltaSign::NonNegative, Some(delta @ 0..)) => delta,
            (DeltaSign::Any, None) => {
                return requests::malformed(cx, message, "`delta` must be an integer");
            }
            (DeltaSign::NonNegative, _) => {
                return requests::malformed(cx, message, "`delta` must be a non-negative integer");
            }
        };

        let entry = self.counts.entry(self.own_key.clone()).or_default();
        let Some(sums) = entry.checked_add(delta) else {
            return cx.error(message, ErrorCode::Abort, "the counter would overflow");
        };

        // A delta of zero changes nothing, so there is nothing to store or gossip.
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
        counts.iter().filter(|&(key, &sums)| {
            let known = self.known.get(key).copied().unwrap_or_default();
            known.max(sums) != known
        })
    }
}

impl Node for Counter {
    fn init(&mut self, members: &[NodeId], cx: &mut Context) {
        self.restore(cx);

        self.peers = members
            .iter()
            .filter(|&id| id != cx.id())
            .map(|id| Peer {
                id: id.clone(),
                known: Counts::new(),
                timer: None,
                retry_delay: self.gossip,
            })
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
                // The acknowledgment repeats the entries, so it stays valid if it is delayed.
                send_counts(&message.src, "gossip_ok", &request.counts, cx);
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
            send_counts(&peer.id, "gossip", &missing, cx);
            // Back off until the peer acknowledges, which resets the delay.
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
                    cluster.restart(step % 4);
                }
            }
            cluster.run_for(Duration::from_secs(30));
            for node in 0..5 {
                assert_eq!(cluster.read_value(node, "value"), sum, "n{node}");
            }
            cluster.wipe(2);
            cluster.request(2, r#"{"type":"add","delta":1}"#);
            cluster.run_for(Duration::from_secs(30));
            for node in [0, 1, 3, 4] {
                assert_eq!(cluster.read_value(node, "value"), sum + 1, "n{node}");
            }
            assert!(cluster.is_idle());
        }
    }
}
