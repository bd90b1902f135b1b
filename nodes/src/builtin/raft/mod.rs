//! `lin-kv` on Raft (Ongaro and Ousterhout, 2014): one log that a majority agrees on.
//!
//! ```text
//!   c4 ─ write ─► n1 ─ propose ─► n0, the leader ─ append ─► n1, n2 …    each stores the entry
//!   c4 ◄ write_ok ─ n1 ◄─ answer ─ n0 ◄──────────── appended ┘           a majority has it: done
//! ```
//!
//! - Idea: nodes elect a leader, each voting once per term, and only for one whose log has all that
//!   theirs has. The leader puts requests into its log and sends it to the others. What a majority
//!   has stored is in the log of every later leader. It is done in the order of the log, reads, too:
//!   a leader that was deposed and does not know it cannot answer.
//! - Cost: two messages per entry and follower, and one to and from the leader if another node was
//!   asked; heartbeats. The log is never cut.
//! - Survives loss, cuts, kills, power failures, pauses, delay, duplicates, reordering. While no
//!   majority can talk to each other nothing is answered. Does not survive a wiped store.
//! - Parameters: `election` (500ms) how long a node hears from no leader before it wants to be one,
//!   up to twice as long; several times as long as a message takes.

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

use self::log::{Ballot, Entry, Log};
use super::registers::{Registers, refusal};
use crate::node::{Context, Node, Timer};
use crate::requests;

/// Heartbeats in the shortest time that followers wait for one.
const HEARTBEATS: u32 = 5;
/// Entries in one message.
const BATCH: usize = 1_000;

/// The Raft node. See the module.
pub struct Raft {
    election: Duration,
    /// The other nodes.
    peers: Vec<NodeId>,
    ballot: Ballot,
    log: Log,
    role: RaftRole,
    /// The leader of this term, if it is known.
    leader: Option<NodeId>,
    /// So many entries are on a majority of nodes, and so many were carried out.
    committed: usize,
    done: usize,
    registers: Registers,
    /// The last request of each client that was carried out: a copy of it changes nothing.
    served: FxHashMap<NodeId, u64>,
    /// When this node wants to be the leader unless it hears from one.
    deadline: Time,
}

enum RaftRole {
    Follower,
    /// Who votes for it.
    Candidate(FxHashSet<NodeId>),
    /// How much of the log each follower was sent, and how much it has.
    Leader(FxHashMap<NodeId, FollowerProgress>),
}

#[derive(Clone, Copy, Default)]
struct FollowerProgress {
    sent: usize,
    stored: usize,
}

/// What nodes tell each other. All but requests of clients carry a term.
#[derive(Deserialize)]
struct MessageKind<'a> {
    #[serde(rename = "type", borrow, default)]
    kind: Cow<'a, str>,
    #[serde(default)]
    term: u64,
}

/// A candidate asks for votes; its log must not lack anything.
#[derive(Serialize, Deserialize)]
struct Candidacy {
    last_term: u64,
    last: usize,
}

/// A leader sends entries that follow the first `after`, the last of which is of `after_term`.
#[derive(Serialize, Deserialize)]
struct Append<'a> {
    after: usize,
    after_term: u64,
    #[serde(borrow)]
    entries: Vec<&'a RawValue>,
    committed: usize,
}

/// A follower has the first `stored` entries as its leader has them; if `refused` it may have
/// no more than that.
#[derive(Serialize, Deserialize)]
struct Appended {
    stored: usize,
    refused: bool,
}

/// A node that is not the leader passes on what a client asks, and gets the answer.
#[derive(Serialize, Deserialize)]
struct Passed {
    client: NodeId,
    body: Box<RawValue>,
}

/// A message with its type and term.
#[derive(Serialize)]
struct WithTerm<T> {
    r#type: &'static str,
    term: u64,
    #[serde(flatten)]
    content: T,
}

impl Raft {
    /// A node that waits so long for a leader.
    #[must_use]
    pub fn new(election: Duration) -> Raft {
        Raft {
            election,
            peers: Vec::new(),
            ballot: Ballot::default(),
            log: Log::default(),
            role: RaftRole::Follower,
            leader: None,
            committed: 0,
            done: 0,
            registers: Registers::default(),
            served: FxHashMap::default(),
            deadline: Time::ZERO,
        }
    }

    fn tell(&self, peer: &NodeId, kind: &'static str, content: impl Serialize, cx: &mut Context) {
        let term = self.ballot.term;
        cx.send(
            peer,
            &WithTerm {
                r#type: kind,
                term,
                content,
            },
        );
    }

    /// Elections: a term has one leader, since a majority voted for it and nobody votes twice.
    fn be_patient(&mut self, cx: &mut Context) {
        let longest = self.election * 2;
        self.deadline = cx.now() + cx.rng().random_range(self.election..longest);
    }

    fn enter(&mut self, ballot: Ballot, cx: &mut Context) {
        self.ballot = ballot;
        cx.store(&self.ballot);
        cx.sync();
        self.role = RaftRole::Follower;
        self.leader = None;
    }

    fn campaign(&mut self, cx: &mut Context) {
        let me = cx.id().clone();
        let ballot = Ballot {
            term: self.ballot.term + 1,
            vote: Some(me.clone()),
        };
        self.enter(ballot, cx);
        self.be_patient(cx);
        self.role = RaftRole::Candidate(FxHashSet::default());
        for peer in &self.peers {
            let last = self.log.len();
            let last_term = self.log.term(last).expect("the last entry");
            self.tell(peer, "candidacy", Candidacy { last_term, last }, cx);
        }
        self.count(me, cx);
    }

    fn consider(&mut self, candidate: &NodeId, candidacy: &Candidacy, cx: &mut Context) {
        let last = self.log.len();
        let lacks_nothing =
            (candidacy.last_term, candidacy.last) >= (self.log.term(last).unwrap_or(0), last);
        let free = self
            .ballot
            .vote
            .as_ref()
            .is_none_or(|vote| vote == candidate);
        if lacks_nothing && free {
            self.ballot.vote = Some(candidate.clone());
            cx.store(&self.ballot);
            cx.sync();
            self.be_patient(cx);
            self.tell(candidate, "vote", (), cx);
        }
    }

    fn count(&mut self, voter: NodeId, cx: &mut Context) {
        let majority = self.majority();
        let RaftRole::Candidate(votes) = &mut self.role else {
            return;
        };
        votes.insert(voter);
        if votes.len() < majority {
            return;
        }
        let sent = self.log.len();
        let progress = |peer: &NodeId| (peer.clone(), FollowerProgress { sent, stored: 0 });
        self.role = RaftRole::Leader(self.peers.iter().map(progress).collect());
        self.leader = Some(cx.id().clone());
        // Entries of earlier terms are settled with the first one of its own.
        let nothing = RawValue::from_string("{}".to_owned()).expect("JSON");
        self.propose(NodeId::default(), cx.id().clone(), nothing, cx);
    }

    fn majority(&self) -> usize {
        self.peers.len().div_ceil(2) + 1
    }
}

/// Replication: what a majority has stored stays.
impl Raft {
    fn propose(&mut self, client: NodeId, node: NodeId, request: Box<RawValue>, cx: &mut Context) {
        let entry = Entry {
            term: self.ballot.term,
            client,
            node,
            request,
        };
        let entry = serde_json::value::to_raw_value(&entry).expect("an entry serialises");
        self.log.splice(self.log.len(), &[&entry], cx);
        self.spread(cx);
        self.commit(cx);
    }

    /// Sends every follower what it was not sent yet.
    fn spread(&mut self, cx: &mut Context) {
        for peer in self.peers.clone() {
            self.append(&peer, false, cx);
        }
    }

    /// Sends a follower what is new, or all that it may lack.
    fn append(&mut self, peer: &NodeId, again: bool, cx: &mut Context) {
        let RaftRole::Leader(followers) = &mut self.role else {
            return;
        };
        let progress = followers.get_mut(peer).expect("a peer");
        if again {
            progress.sent = progress.stored;
        }
        let after = progress.sent;
        let entries = self.log.after(after, BATCH);
        if entries.is_empty() && !again {
            return;
        }
        progress.sent += entries.len();
        let append = Append {
            after,
            after_term: self.log.term(after).expect("an entry that was sent"),
            entries,
            committed: self.committed,
        };
        self.tell(peer, "append", append, cx);
    }

    fn follow(&mut self, leader: &NodeId, append: Append, cx: &mut Context) {
        self.role = RaftRole::Follower;
        self.leader = Some(leader.clone());
        self.be_patient(cx);
        if self.log.term(append.after) != Some(append.after_term) {
            let stored = self.log.len().min(append.after.saturating_sub(1));
            let refused = true;
            return self.tell(leader, "appended", Appended { stored, refused }, cx);
        }
        let stored = self.log.splice(append.after, &append.entries, cx);
        self.committed = self.committed.max(append.committed.min(stored));
        self.carry_out(cx);
        let refused = false;
        self.tell(leader, "appended", Appended { stored, refused }, cx);
    }

    fn note(&mut self, follower: &NodeId, appended: &Appended, cx: &mut Context) {
        let RaftRole::Leader(followers) = &mut self.role else {
            return;
        };
        let progress = followers.get_mut(follower).expect("a peer");
        if appended.refused {
            // Less than it had: an old message, or a disk that was wiped.
            if appended.stored < progress.stored {
                return;
            }
            progress.sent = appended.stored.min(progress.sent);
        } else {
            progress.stored = progress.stored.max(appended.stored);
            progress.sent = progress.sent.max(progress.stored);
        }
        self.append(follower, false, cx);
        self.commit(cx);
    }

    /// Carries out what a majority has, if it is of this term: an entry of an earlier one can
    /// still be replaced by a leader that lacks it.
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
        let common = stored[stored.len() - self.majority()];
        if common > self.committed && self.log.term(common) == Some(self.ballot.term) {
            self.committed = common;
            self.carry_out(cx);
        }
    }

    fn carry_out(&mut self, cx: &mut Context) {
        while self.done < self.committed {
            self.done += 1;
            let entry = self.log.entry(self.done);
            let request = Body::from_json(entry.request.get().to_owned().into());
            let msg_id = request.header().ok().and_then(|header| header.msg_id);
            let Some(msg_id) = msg_id else { continue };
            if let Ok(number) = msg_id.get().parse() {
                let served = self.served.entry(entry.client.clone()).or_default();
                if number <= *served {
                    continue;
                }
                *served = number;
            }
            let answer = self
                .registers
                .serve(&request)
                .with_field("in_reply_to", msg_id.get());
            let leads = matches!(self.role, RaftRole::Leader(_));
            // What earlier leaders put there they have answered, or nobody waits any more.
            if leads && entry.term == self.ballot.term {
                self.answer(&entry.node, &entry.client, answer, cx);
            }
        }
    }
}

/// Requests of clients, whichever node they ask.
impl Raft {
    /// What a leader would answer if it asked nobody. It must not: see the module.
    pub(super) fn peek(&mut self, read: &Body) -> Option<Body> {
        matches!(self.role, RaftRole::Leader(_)).then(|| self.registers.serve(read))
    }

    fn ask(&mut self, message: &Message, cx: &mut Context) {
        let Ok(request) = message.body.parse::<Box<RawValue>>() else {
            return;
        };
        let client = message.src.clone();
        match &self.leader {
            Some(leader) if leader == cx.id() => self.propose(client, cx.id().clone(), request, cx),
            Some(leader) => {
                let body = request;
                self.tell(leader, "propose", Passed { client, body }, cx);
            }
            None => cx.error(
                message,
                ErrorCode::TemporarilyUnavailable,
                "there is no leader yet",
            ),
        }
    }

    /// Another node took this one for the leader.
    fn ask_for(&mut self, node: &NodeId, passed: Passed, cx: &mut Context) {
        if matches!(self.role, RaftRole::Leader(_)) {
            return self.propose(passed.client, node.clone(), passed.body, cx);
        }
        // Nobody knows: a copy of the request may have come while it was.
        let request = Body::from_json(passed.body.get().to_owned().into());
        if let Some(msg_id) = request.header().ok().and_then(|header| header.msg_id) {
            let refused = refusal(ErrorCode::Crash, "the leader has changed");
            let refused = refused.with_field("in_reply_to", msg_id.get());
            self.answer(node, &passed.client, refused, cx);
        }
    }

    /// The node that was asked answers.
    fn answer(&self, node: &NodeId, client: &NodeId, answer: Body, cx: &mut Context) {
        if node == cx.id() {
            return cx.send_body(client, answer);
        }
        let client = client.clone();
        let body = answer.parse().expect("JSON");
        self.tell(node, "answer", Passed { client, body }, cx);
    }
}

impl Node for Raft {
    fn init(&mut self, members: &[NodeId], cx: &mut Context) {
        (self.ballot, self.log) = Log::restore(cx);
        let others = members.iter().filter(|&id| id != cx.id());
        self.peers = others.cloned().collect();
        self.be_patient(cx);
        if self.peers.is_empty() {
            self.campaign(cx);
        }
        cx.set_timer(self.election / HEARTBEATS);
    }

    fn receive(&mut self, message: &Message, cx: &mut Context) {
        let (src, body) = (&message.src, &message.body);
        let Ok(MessageKind { kind, term }) = body.parse::<MessageKind>() else {
            return;
        };
        if !self.peers.contains(src) {
            return match &*kind {
                "read" | "write" | "cas" => self.ask(message, cx),
                _ => requests::unknown(cx, message),
            };
        }
        if term > self.ballot.term {
            self.enter(Ballot { term, vote: None }, cx);
        }
        let current = term == self.ballot.term;
        match &*kind {
            "propose" => {
                if let Ok(passed) = body.parse() {
                    self.ask_for(src, passed, cx);
                }
            }
            "answer" => {
                if let Ok(Passed { client, body }) = body.parse() {
                    cx.send_body(&client, Body::from_json(body.get().to_owned().into()));
                }
            }
            "append" if !current => {
                // Its leader learns that there is a later term.
                let (stored, refused) = (0, true);
                self.tell(src, "appended", Appended { stored, refused }, cx);
            }
            _ if !current => {}
            "candidacy" => {
                if let Ok(candidacy) = body.parse() {
                    self.consider(src, &candidacy, cx);
                }
            }
            "vote" => self.count(src.clone(), cx),
            "append" => {
                if let Ok(append) = body.parse() {
                    self.follow(src, append, cx);
                }
            }
            "appended" => {
                if let Ok(appended) = body.parse() {
                    self.note(src, &appended, cx);
                }
            }
            _ => {}
        }
    }

    fn timeout(&mut self, _timer: Timer, cx: &mut Context) {
        if matches!(self.role, RaftRole::Leader(_)) {
            for peer in self.peers.clone() {
                self.append(&peer, true, cx);
            }
        } else if cx.now() >= self.deadline {
            self.campaign(cx);
        }
        cx.set_timer(self.election / HEARTBEATS);
    }
}
