//! A node for the `lin-kv` workload that implements Raft (Ongaro and Ousterhout, 2014).
//!
//! ```text
//!   c4 ─ write ─► n1 ─ propose ─► n0, the leader ─ append ─► n1, n2 …    each stores the entry
//!   c4 ◄ write_ok ─ n1 ◄─ answer ─ n0 ◄──────────── appended ┘           committed by a majority
//! ```
//!
//! Each node votes once per term, and only for a candidate whose log is at least as up to date as
//! its own. The leader appends requests to its log and replicates them. An entry that is committed
//! by a majority is in the log of every later leader. Reads go through the log too, so a deposed
//! leader cannot serve stale values.
//!
//! - Cost: two messages per entry and follower, two more if the client contacted a follower, and
//!   heartbeats. The log is never compacted.
//! - Fault tolerance: tolerates loss, partitions, kills, power failures, pauses, delay, duplication
//!   and reordering. It is unavailable while no majority is connected. It does not tolerate a
//!   wiped store.
//! - Parameters: `election` (default 500ms), the minimum election timeout. The actual timeout is
//!   random, up to twice as long. It should be several times the network latency.

mod log;
#[cfg(test)]
mod tests;

use std::borrow::Cow;
use std::time::Duration;

use rand::RngExt as _;
use rustc_hash::{FxHashMap, FxHashSet};
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use swelkie_protocol::{Body, ErrorCode, Message, NodeId, Time};

use self::log::{Entry, Log};
use super::registers::{Registers, error_reply};
use crate::node::{Context, Node, Timer};
use crate::requests;

pub(super) use self::log::HardState;

/// The number of heartbeats per minimum election timeout.
const HEARTBEATS_PER_TIMEOUT: u32 = 5;
/// The number of minimum election timeouts after which a leader without a majority steps down.
const QUORUM_TIMEOUTS: u32 = 10;
/// The maximum number of entries per message.
const MAX_BATCH: usize = 1_000;

/// A Raft node. See the [module documentation](self).
pub(crate) struct Raft {
    election_timeout: Duration,
    /// The other nodes.
    peers: Vec<NodeId>,
    hard_state: HardState,
    log: Log,
    role: RaftRole,
    /// The leader of the current term, if known.
    leader: Option<NodeId>,
    /// The index of the last entry that is known to be committed.
    commit_index: usize,
    /// The index of the last entry that was applied to the state machine.
    last_applied: usize,
    registers: Registers,
    /// The `msg_id` of each client's last applied request, used to ignore duplicates.
    last_msg_ids: FxHashMap<NodeId, u64>,
    /// The time at which this node starts an election unless it hears from a leader.
    election_deadline: Time,
}

enum RaftRole {
    Follower,
    /// A candidate, with the votes that it has received.
    Candidate(FxHashSet<NodeId>),
    /// The leader, with the replication progress of each follower.
    Leader(FxHashMap<NodeId, FollowerProgress>),
}

#[derive(Clone, Copy, Default)]
struct FollowerProgress {
    /// The index of the last entry that was sent to the follower.
    sent: usize,
    /// The index of the last entry that the follower is known to have stored.
    stored: usize,
    /// The time of the follower's last reply, or the time of the election if it has not replied
    /// yet.
    last_reply: Time,
}

/// The entries that a leader sends to a follower.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Replication {
    /// The entries that have not been sent yet. If there are none, no message is sent.
    Unsent,
    /// The unacknowledged entries, including those that were sent before. A message is sent even if
    /// there are none.
    Heartbeat,
}

/// The fields that all messages share. Client requests have no term.
#[derive(Deserialize)]
struct MessageHeader<'a> {
    #[serde(rename = "type", borrow, default)]
    kind: Cow<'a, str>,
    #[serde(default)]
    term: u64,
}

/// A `RequestVote` message, which describes the end of the candidate's log.
#[derive(Serialize, Deserialize)]
struct RequestVote {
    last_term: u64,
    #[serde(rename = "last")]
    last_index: usize,
}

/// An `AppendEntries` message.
#[derive(Serialize, Deserialize)]
struct AppendEntries<'a> {
    #[serde(rename = "after")]
    prev_index: usize,
    #[serde(rename = "after_term")]
    prev_term: u64,
    #[serde(borrow)]
    entries: Vec<&'a RawValue>,
    #[serde(rename = "committed")]
    leader_commit: usize,
}

/// The reply to `AppendEntries`.
#[derive(Serialize, Deserialize)]
struct AppendReply {
    /// The length of the matching prefix of the log, or an upper bound on it if `rejected`.
    stored: usize,
    #[serde(rename = "refused")]
    rejected: bool,
}

impl AppendReply {
    fn accepted(stored: usize) -> AppendReply {
        AppendReply {
            stored,
            rejected: false,
        }
    }

    fn rejected(stored: usize) -> AppendReply {
        AppendReply {
            stored,
            rejected: true,
        }
    }
}

/// A client request that a follower forwards to the leader, or the leader's reply to it.
#[derive(Serialize, Deserialize)]
struct Forwarded {
    client: NodeId,
    body: Box<RawValue>,
}

/// A message body together with its type and the sender's term.
#[derive(Serialize)]
struct WithTerm<T> {
    r#type: &'static str,
    term: u64,
    #[serde(flatten)]
    content: T,
}

impl Raft {
    /// Creates a node with the given minimum election timeout.
    #[must_use]
    pub(crate) fn new(election_timeout: Duration) -> Raft {
        Raft {
            election_timeout,
            peers: Vec::new(),
            hard_state: HardState::default(),
            log: Log::default(),
            role: RaftRole::Follower,
            leader: None,
            commit_index: 0,
            last_applied: 0,
            registers: Registers::default(),
            last_msg_ids: FxHashMap::default(),
            election_deadline: Time::ZERO,
        }
    }

    fn send(&self, peer: &NodeId, kind: &'static str, content: impl Serialize, cx: &mut Context) {
        let message = WithTerm {
            r#type: kind,
            term: self.hard_state.term,
            content,
        };
        cx.send(peer, &message);
    }

    fn is_leader(&self) -> bool {
        matches!(self.role, RaftRole::Leader(_))
    }

    /// Picks a new random election deadline.
    fn reset_election_timer(&mut self, cx: &mut Context) {
        let longest = self.election_timeout * 2;
        self.election_deadline = cx.now() + cx.rng().random_range(self.election_timeout..longest);
    }

    /// Stores a new term and vote, and becomes a follower without a known leader.
    fn enter_term(&mut self, hard_state: HardState, cx: &mut Context) {
        self.hard_state = hard_state;
        cx.store(&self.hard_state);
        cx.sync();
        self.role = RaftRole::Follower;
        self.leader = None;
    }

    /// Starts an election in the next term.
    fn campaign(&mut self, cx: &mut Context) {
        let own_id = cx.id().clone();
        let hard_state = HardState {
            term: self.hard_state.term + 1,
            vote: Some(own_id.clone()),
        };
        self.enter_term(hard_state, cx);
        self.reset_election_timer(cx);
        self.role = RaftRole::Candidate(FxHashSet::default());

        let request = RequestVote {
            last_term: self.log.last_term(),
            last_index: self.log.len(),
        };
        for peer in &self.peers {
            self.send(peer, "candidacy", &request, cx);
        }
        self.record_vote(own_id, cx);
    }

    /// Votes for `candidate` if its log is up to date and this node has not voted for another
    /// candidate in this term. A refusal gets no reply.
    fn on_request_vote(&mut self, candidate: &NodeId, request: &RequestVote, cx: &mut Context) {
        // Logs compare by their last terms, and then by their lengths (section 5.4.1).
        let is_up_to_date =
            (request.last_term, request.last_index) >= (self.log.last_term(), self.log.len());
        let previous_vote = self.hard_state.vote.as_ref();
        let can_vote = previous_vote.is_none_or(|vote| vote == candidate);
        if !is_up_to_date || !can_vote {
            return;
        }

        self.hard_state.vote = Some(candidate.clone());
        cx.store(&self.hard_state);
        cx.sync();

        self.reset_election_timer(cx);
        self.send(candidate, "vote", (), cx);
    }

    fn record_vote(&mut self, voter: NodeId, cx: &mut Context) {
        let majority = self.majority();
        let RaftRole::Candidate(votes) = &mut self.role else {
            return;
        };
        votes.insert(voter);
        if votes.len() >= majority {
            self.become_leader(cx);
        }
    }

    fn become_leader(&mut self, cx: &mut Context) {
        // Assume that every follower has the whole log, until it rejects an entry.
        let progress = FollowerProgress {
            sent: self.log.len(),
            stored: 0,
            last_reply: cx.now(),
        };
        let followers = self.peers.iter().map(|peer| (peer.clone(), progress));
        self.role = RaftRole::Leader(followers.collect());
        self.leader = Some(cx.id().clone());

        // A leader commits entries of earlier terms by committing a no-op of its own term.
        let no_op = RawValue::from_string("{}".to_owned()).expect("JSON");
        self.propose(NodeId::default(), cx.id().clone(), no_op, cx);
    }

    /// Steps down unless the followers that have replied recently form a majority together with
    /// this node. Otherwise a leader that can send but not receive would prevent elections forever
    /// with its heartbeats (section 6.2 of Ongaro's dissertation).
    fn check_quorum(&mut self, cx: &mut Context) {
        let RaftRole::Leader(followers) = &self.role else {
            return;
        };
        let patience = self.election_timeout * QUORUM_TIMEOUTS;
        let peers = self.peers.iter();
        let active = peers.filter(|&peer| cx.now() < followers[peer].last_reply + patience);
        if active.count() + 1 < self.majority() {
            self.role = RaftRole::Follower;
            self.leader = None;
            self.reset_election_timer(cx);
        }
    }

    fn majority(&self) -> usize {
        self.peers.len().div_ceil(2) + 1
    }
}

/// Log replication.
impl Raft {
    /// Appends a request that `node` received from `client` to the leader's log.
    fn propose(&mut self, client: NodeId, node: NodeId, request: Box<RawValue>, cx: &mut Context) {
        let entry = Entry {
            term: self.hard_state.term,
            client,
            node,
            request,
        };
        let json = serde_json::value::to_raw_value(&entry).expect("an entry serializes");
        self.log.splice(self.log.len(), &[&json], cx);

        self.replicate(Replication::Unsent, cx);
        // In a cluster of one node, the leader alone is a majority.
        self.commit(cx);
    }

    /// Sends entries to every follower.
    fn replicate(&mut self, replication: Replication, cx: &mut Context) {
        for peer in self.peers.clone() {
            self.send_entries(&peer, replication, cx);
        }
    }

    /// Sends one batch of entries to a follower.
    fn send_entries(&mut self, peer: &NodeId, replication: Replication, cx: &mut Context) {
        let RaftRole::Leader(followers) = &mut self.role else {
            return;
        };
        let progress = followers.get_mut(peer).expect("a leader tracks every peer");
        if replication == Replication::Heartbeat {
            // Rewind, because unacknowledged entries may have been lost.
            progress.sent = progress.stored;
        }

        let prev_index = progress.sent;
        let entries = self.log.entries_after(prev_index, MAX_BATCH);
        if entries.is_empty() && replication == Replication::Unsent {
            return;
        }
        progress.sent += entries.len();

        let append = AppendEntries {
            prev_index,
            prev_term: self
                .log
                .term(prev_index)
                .expect("a leader keeps its entries"),
            entries,
            leader_commit: self.commit_index,
        };
        self.send(peer, "append", append, cx);
    }

    fn on_append_entries(&mut self, leader: &NodeId, append: AppendEntries, cx: &mut Context) {
        self.role = RaftRole::Follower;
        self.leader = Some(leader.clone());
        self.reset_election_timer(cx);

        if self.log.term(append.prev_index) != Some(append.prev_term) {
            // The entry at `prev_index` is missing or conflicts, so at most the entries before it
            // match. The leader retries from there.
            let may_match = self.log.len().min(append.prev_index.saturating_sub(1));
            self.send(leader, "appended", AppendReply::rejected(may_match), cx);
            return;
        }

        // Entries after `stored` may differ from the leader's, so they cannot be committed yet.
        let stored = self.log.splice(append.prev_index, &append.entries, cx);
        self.commit_index = self.commit_index.max(append.leader_commit.min(stored));
        self.apply_committed(cx);
        self.send(leader, "appended", AppendReply::accepted(stored), cx);
    }

    /// Updates the leader's record of a follower, and sends the next entries, which after a
    /// rejection start earlier in the log.
    fn on_append_reply(&mut self, follower: &NodeId, reply: &AppendReply, cx: &mut Context) {
        let RaftRole::Leader(followers) = &mut self.role else {
            return;
        };
        let progress = followers.get_mut(follower).expect("a peer");
        progress.last_reply = cx.now();

        if reply.rejected {
            // Ignore a rejection that claims less than the follower is known to have stored. It is
            // either a stale reply, or comes from a wiped store.
            if reply.stored < progress.stored {
                return;
            }
            progress.sent = reply.stored.min(progress.sent);
        } else {
            // Replies can be reordered, so the progress only moves forward.
            progress.stored = progress.stored.max(reply.stored);
            progress.sent = progress.sent.max(progress.stored);
        }

        self.send_entries(follower, Replication::Unsent, cx);
        self.commit(cx);
    }

    /// Advances the commit index to the last entry that a majority has stored, if that entry is of
    /// the current term. An entry of an earlier term could still be overwritten (section 5.4.2).
    fn commit(&mut self, cx: &mut Context) {
        let RaftRole::Leader(followers) = &self.role else {
            return;
        };

        let mut stored: Vec<usize> = self
            .peers
            .iter()
            .map(|peer| followers[peer].stored)
            .collect();
        stored.push(self.log.len());
        stored.sort_unstable();

        // The nodes from this position on form a majority, and each has stored at least this much.
        let majority_index = stored[stored.len() - self.majority()];

        if majority_index > self.commit_index
            && self.log.term(majority_index) == Some(self.hard_state.term)
        {
            self.commit_index = majority_index;
            self.apply_committed(cx);
        }
    }

    fn apply_committed(&mut self, cx: &mut Context) {
        while self.last_applied < self.commit_index {
            self.last_applied += 1;
            self.apply_entry(self.last_applied, cx);
        }
    }

    /// Applies an entry to the state machine, unless it is a no-op or a duplicate.
    fn apply_entry(&mut self, index: usize, cx: &mut Context) {
        let entry = self.log.entry(index);
        let request = to_body(&entry.request);
        // The no-op of a new leader has no `msg_id`.
        let Some(msg_id) = msg_id(&request) else {
            return;
        };

        // A client's ids increase, so a request with an id that is not greater is a duplicate.
        if let Ok(id) = msg_id.get().parse() {
            let last_msg_id = self.last_msg_ids.entry(entry.client.clone()).or_default();
            if id <= *last_msg_id {
                return;
            }
            *last_msg_id = id;
        }

        let result = self.registers.apply(&request);

        // Reply only for the entries of this leader's term. For older entries, either an earlier
        // leader has replied, or the client is left to time out.
        if self.is_leader() && entry.term == self.hard_state.term {
            let reply = result.with_field("in_reply_to", msg_id.get());
            self.send_reply(&entry.node, &entry.client, reply, cx);
        }
    }
}

/// Client requests.
impl Raft {
    /// Serves a read from local state if this node is the leader. Only a deliberately buggy node
    /// calls this, because a deposed leader would return stale values.
    pub(super) fn read_locally(&mut self, read: &Body) -> Option<Body> {
        if !self.is_leader() {
            return None;
        }
        Some(self.registers.apply(read))
    }

    fn on_client_request(&mut self, message: &Message, cx: &mut Context) {
        let Ok(request) = message.body.parse::<Box<RawValue>>() else {
            return;
        };
        let client = message.src.clone();

        match &self.leader {
            Some(leader) if leader == cx.id() => self.propose(client, cx.id().clone(), request, cx),
            Some(leader) => {
                let forwarded = Forwarded {
                    client,
                    body: request,
                };
                self.send(leader, "propose", forwarded, cx);
            }
            None => {
                let text = "there is no leader yet";
                cx.error(message, ErrorCode::TemporarilyUnavailable, text);
            }
        }
    }

    /// Handles a request that a follower forwarded because it believes that this node leads.
    fn on_forwarded_request(&mut self, node: &NodeId, forwarded: Forwarded, cx: &mut Context) {
        if self.is_leader() {
            self.propose(forwarded.client, node.clone(), forwarded.body, cx);
            return;
        }

        // Reply with an indeterminate error. The request may still take effect, because a duplicate
        // of it may have arrived while this node was the leader.
        let request = to_body(&forwarded.body);
        if let Some(msg_id) = msg_id(&request) {
            let reply = error_reply(ErrorCode::Crash, "the leader has changed")
                .with_field("in_reply_to", msg_id.get());
            self.send_reply(node, &forwarded.client, reply, cx);
        }
    }

    /// Sends a reply to the client through the node that received the request.
    fn send_reply(&self, node: &NodeId, client: &NodeId, reply: Body, cx: &mut Context) {
        if node == cx.id() {
            cx.send_body(client, reply);
        } else {
            let forwarded = Forwarded {
                client: client.clone(),
                body: reply.parse().expect("a reply is JSON"),
            };
            self.send(node, "answer", forwarded, cx);
        }
    }
}

fn to_body(json: &RawValue) -> Body {
    Body::from_json(json.get().to_owned().into())
}

fn msg_id(request: &Body) -> Option<&RawValue> {
    request.header().ok()?.msg_id
}

/// Messages between nodes.
impl Raft {
    /// Handles a message from a peer, or returns an error if its fields do not match its type.
    fn on_peer_message(
        &mut self,
        message: &Message,
        header: &MessageHeader,
        cx: &mut Context,
    ) -> serde_json::Result<()> {
        let Message { src, body, .. } = message;
        let term = header.term;
        // Any message from a later term makes this node a follower (section 5.1).
        if term > self.hard_state.term {
            self.enter_term(HardState { term, vote: None }, cx);
        }
        let is_stale = term < self.hard_state.term;

        match &*header.kind {
            // Client requests and their replies do not belong to a term.
            "propose" => self.on_forwarded_request(src, body.parse()?, cx),
            "answer" => {
                let answer: Forwarded = body.parse()?;
                cx.send_body(&answer.client, to_body(&answer.body));
            }

            // The rejection informs the stale leader of the newer term.
            "append" if is_stale => self.send(src, "appended", AppendReply::rejected(0), cx),
            _ if is_stale => {}

            "candidacy" => self.on_request_vote(src, &body.parse()?, cx),
            "vote" => self.record_vote(src.clone(), cx),
            "append" => self.on_append_entries(src, body.parse()?, cx),
            "appended" => self.on_append_reply(src, &body.parse()?, cx),
            _ => {}
        }
        Ok(())
    }
}

impl Node for Raft {
    fn init(&mut self, members: &[NodeId], cx: &mut Context) {
        (self.hard_state, self.log) = Log::restore(cx);
        let others = members.iter().filter(|&id| id != cx.id());
        self.peers = others.cloned().collect();

        self.reset_election_timer(cx);

        // A single node wins its own election, so it need not wait for the timeout.
        if self.peers.is_empty() {
            self.campaign(cx);
        }
        cx.set_timer(self.election_timeout / HEARTBEATS_PER_TIMEOUT);
    }

    fn receive(&mut self, message: &Message, cx: &mut Context) {
        let Ok(header) = message.body.parse::<MessageHeader>() else {
            return;
        };

        if self.peers.contains(&message.src) {
            // A malformed message is ignored, like a lost one.
            let _ = self.on_peer_message(message, &header, cx);
        } else if matches!(&*header.kind, "read" | "write" | "cas") {
            self.on_client_request(message, cx);
        } else {
            requests::unknown(cx, message);
        }
    }

    fn timeout(&mut self, _timer: Timer, cx: &mut Context) {
        self.check_quorum(cx);
        if self.is_leader() {
            self.replicate(Replication::Heartbeat, cx);
        } else if cx.now() >= self.election_deadline {
            self.campaign(cx);
        }
        cx.set_timer(self.election_timeout / HEARTBEATS_PER_TIMEOUT);
    }
}
