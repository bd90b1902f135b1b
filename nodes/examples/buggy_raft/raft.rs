//! Elections, log replication and the key-value store (Ongaro and Ousterhout, 2014).
//!
//! Each bug is a comparison with [`Variant`] at the rule that the bug breaks.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher, RandomState};
use std::time::{Duration, Instant, SystemTime};

use serde::Serialize;
use serde_json::{Value, json};

use crate::message::{Append, Command, Entry, Envelope, Message, Operation, Request, Round, Rpc};
use crate::storage::Storage;
use crate::variant::Variant;

const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(50);
/// The minimum election timeout. The maximum is twice as long.
const ELECTION_TIMEOUT: Duration = Duration::from_millis(150);
/// Shorter than the election timeout, to allow for clock drift.
const LEASE: Duration = Duration::from_millis(120);
/// The maximum number of entries in a request to a follower whose log may not match.
const PROBE_ENTRIES: usize = 4;

enum Role {
    Follower { leader: Option<String> },
    Candidate { voters: Vec<String> },
    Leader,
}

/// The leader's view of a follower.
#[derive(Default)]
struct Progress {
    /// The `prev_index` of the next request.
    sent: usize,
    matched: usize,
    /// Whether the last reply was a success. If so, `sent` advances without waiting for replies.
    pipelining: bool,
    /// The latest round that the follower has confirmed.
    round: Round,
}

/// A Raft node. The caller must sync `storage` before it sends `outbox`.
pub(crate) struct Raft {
    pub(crate) storage: Storage,
    /// The messages to send, as lines of JSON.
    pub(crate) outbox: Vec<u8>,
    id: String,
    peers: Vec<String>,
    variant: Variant,
    timer_scale: f64,
    role: Role,
    commit: usize,

    started: Instant,
    /// The time of the current input.
    now: Instant,
    last_leader_contact: Instant,
    election_deadline: Instant,
    heartbeat_deadline: Instant,

    // The state machine.
    applied: usize,
    values: BTreeMap<String, Value>,
    /// The client and `msg_id` of each applied request.
    executed: BTreeSet<(String, u64)>,

    // The state of a leader.
    progress: BTreeMap<String, Progress>,
    round: Round,
    /// Reads outside the log, each with the round that must be confirmed first.
    reads: Vec<(u64, Command)>,

    /// The term and command of each unapplied entry that this node proposed, by index.
    proposals: BTreeMap<usize, (u64, Command)>,
    /// The `msg_id` for which each of this node's clients awaits a reply.
    waiting: BTreeMap<String, u64>,
}

impl Raft {
    pub(crate) fn new(
        id: String,
        nodes: Vec<String>,
        variant: Variant,
        timer_scale: f64,
        storage: Storage,
        now: Instant,
    ) -> Raft {
        let mut raft = Raft {
            storage,
            outbox: Vec::new(),
            peers: nodes.into_iter().filter(|node| *node != id).collect(),
            id,
            variant,
            timer_scale,
            role: Role::Follower { leader: None },
            commit: 0,
            started: now,
            now,
            last_leader_contact: now,
            election_deadline: now,
            heartbeat_deadline: now,
            applied: 0,
            values: BTreeMap::new(),
            executed: BTreeSet::new(),
            progress: BTreeMap::new(),
            round: Round::default(),
            reads: Vec::new(),
            proposals: BTreeMap::new(),
            waiting: BTreeMap::new(),
        };
        raft.reset_election_timer();
        raft
    }

    /// Returns the time by which [`Raft::tick`] must be called.
    pub(crate) fn deadline(&self) -> Instant {
        match self.role {
            Role::Follower { .. } => self.election_deadline,
            Role::Candidate { .. } => self.election_deadline.min(self.heartbeat_deadline),
            Role::Leader => self.heartbeat_deadline,
        }
    }

    /// Handles expired timers, and applies committed entries.
    pub(crate) fn tick(&mut self, now: Instant) {
        self.now = now;
        if now >= self.deadline() {
            match self.role {
                Role::Leader => self.start_round(),
                _ if now >= self.election_deadline => self.start_election(),
                _ => self.request_votes(),
            }
        }
        if self.is_leader() {
            self.advance_commit();
        }
        self.apply();
        self.serve_reads();
    }

    /// Handles a message from a peer or a client.
    pub(crate) fn receive(
        &mut self,
        now: Instant,
        envelope: Envelope<Value>,
    ) -> serde_json::Result<()> {
        self.now = now;
        let Envelope { src, body, .. } = envelope;
        if self.peers.contains(&src) {
            self.on_message(&src, serde_json::from_value(body)?);
        } else {
            self.on_request(src, serde_json::from_value(body)?);
        }
        Ok(())
    }

    fn on_message(&mut self, peer: &str, Message { term, rpc }: Message) {
        // A lease relies on followers not electing another leader before the lease expires.
        if self.variant.uses_leases()
            && matches!(rpc, Rpc::RequestVote { .. })
            && self.now - self.last_leader_contact < self.scaled(ELECTION_TIMEOUT)
        {
            return;
        }
        if term > self.storage.term() {
            self.storage.set_term_and_vote(term, None);
            self.become_follower(None);
        }
        let current = term == self.storage.term();
        match rpc {
            Rpc::RequestVote {
                last_index,
                last_term,
            } if current => {
                self.on_request_vote(peer, (last_term, last_index));
            }
            Rpc::Vote if current || self.variant == Variant::StaleVote => self.on_vote(peer),
            Rpc::AppendEntries(append) if current || self.variant == Variant::StaleAppend => {
                self.on_append(peer, append);
            }
            // The reply deposes the sender. It must not confirm a round of an earlier term.
            Rpc::AppendEntries(append) => self.reject(peer, append.prev_index, Round::default()),
            Rpc::AppendOk { index, round } if current && self.is_leader() => {
                self.confirm(peer, round);
                self.on_append_ok(peer, index);
            }
            Rpc::AppendRejected {
                prev_index,
                retry_index,
                round,
            } if current && self.is_leader() => {
                self.confirm(peer, round);
                self.on_append_rejected(peer, prev_index, retry_index);
            }
            // Other nodes cannot report a definite failure, because a duplicate may succeed.
            Rpc::Forward { command } if self.is_leader() => self.submit(command),
            Rpc::ForwardReply {
                client,
                msg_id,
                reply,
            } => self.reply(&client, msg_id, reply),
            _ => {}
        }
    }
}

// Elections.
impl Raft {
    fn become_follower(&mut self, leader: Option<&str>) {
        if self.is_leader() || leader.is_some() {
            self.reset_election_timer();
        }
        self.role = Role::Follower {
            leader: leader.map(str::to_owned),
        };
        self.reads.clear();
    }

    fn reset_election_timer(&mut self) {
        let jitter = RandomState::new().hash_one(()) as f64 / u64::MAX as f64;
        let timeout = self.scaled(ELECTION_TIMEOUT).mul_f64(1.0 + jitter);
        self.election_deadline = self.now + timeout;
    }

    fn start_election(&mut self) {
        self.storage
            .set_term_and_vote(self.storage.term() + 1, Some(&self.id));
        self.role = Role::Candidate { voters: Vec::new() };
        self.reset_election_timer();
        self.request_votes();
        self.on_vote(&self.id.clone());
    }

    /// Sends or resends `request_vote` to the peers that have not voted for this node.
    fn request_votes(&mut self) {
        self.heartbeat_deadline = self.now + self.scaled(HEARTBEAT_INTERVAL);
        let (last_term, last_index) = self.storage.last();
        for peer in self.peers.clone() {
            if matches!(&self.role, Role::Candidate { voters } if !voters.contains(&peer)) {
                self.send(
                    &peer,
                    Rpc::RequestVote {
                        last_index,
                        last_term,
                    },
                );
            }
        }
    }

    fn on_request_vote(&mut self, candidate: &str, last: (u64, usize)) {
        let can_vote = match self.storage.vote() {
            Some(vote) if self.variant == Variant::DoubleVote => vote != self.id,
            Some(vote) => vote == candidate,
            None => true,
        };
        let up_to_date = match self.variant {
            Variant::NoLogCheck => true,
            Variant::LongestLog => last.1 >= self.storage.log().len(),
            _ => last >= self.storage.last(),
        };
        if can_vote && up_to_date {
            self.storage
                .set_term_and_vote(self.storage.term(), Some(candidate));
            self.reset_election_timer();
            self.send(candidate, Rpc::Vote);
        }
    }

    fn on_vote(&mut self, voter: &str) {
        let majority = self.majority();
        let Role::Candidate { voters } = &mut self.role else {
            return;
        };
        if !voters.iter().any(|known| known == voter) || self.variant == Variant::DuplicateVotes {
            voters.push(voter.to_owned());
        }
        if voters.len() >= majority {
            self.become_leader();
        }
    }

    fn become_leader(&mut self) {
        self.role = Role::Leader;
        let sent = self.storage.log().len();
        let initial = |peer: &String| {
            (
                peer.clone(),
                Progress {
                    sent,
                    ..Progress::default()
                },
            )
        };
        self.progress = self.peers.iter().map(initial).collect();
        if !self.variant.logs_reads() && self.variant != Variant::EarlyReadIndex {
            let term = self.storage.term();
            self.storage.push(Entry {
                term,
                command: None,
            });
        }
        self.start_round();
    }
}

// Log replication.
impl Raft {
    /// Sends `append_entries` to every follower.
    fn start_round(&mut self) {
        self.heartbeat_deadline = self.now + self.scaled(HEARTBEAT_INTERVAL);
        self.round = Round {
            number: self.round.number + 1,
            time: self.lease_clock(),
        };
        for peer in self.peers.clone() {
            self.replicate(&peer);
        }
    }

    fn replicate(&mut self, peer: &str) {
        let Some(progress) = self.progress.get_mut(peer) else {
            return;
        };
        let (log, prev_index) = (self.storage.log(), progress.sent);
        let mut end = log.len();
        if progress.pipelining {
            progress.sent = end;
        } else {
            end = end.min(prev_index + PROBE_ENTRIES);
        }
        let append = Append {
            prev_index,
            prev_term: self.storage.term_at(prev_index).unwrap_or(0),
            entries: log[prev_index..end].to_vec(),
            commit: self.commit,
            round: self.round,
        };
        self.send(peer, Rpc::AppendEntries(append));
    }

    fn on_append(&mut self, leader: &str, append: Append) {
        self.become_follower(Some(leader));
        self.last_leader_contact = self.now;
        let Append {
            prev_index,
            prev_term,
            entries,
            commit,
            round,
        } = append;
        let matches = self
            .storage
            .term_at(prev_index)
            .is_some_and(|term| term == prev_term || self.variant == Variant::NoPrevTerm);
        if !matches {
            return self.reject(leader, prev_index, round);
        }
        if self.variant == Variant::AlwaysTruncate {
            self.storage.truncate(prev_index);
        }
        let mut index = prev_index;
        for entry in entries {
            if self.storage.term_at(index + 1) != Some(entry.term) {
                self.storage.truncate(index);
                self.storage.push(entry);
            }
            index += 1;
        }
        let limit = match self.variant {
            Variant::CommitUnmatched => self.storage.log().len(),
            _ => index,
        };
        self.commit = self.commit.max(commit.min(limit));
        self.send(leader, Rpc::AppendOk { index, round });
    }

    /// Asks the leader to retry at the end of the log, or before the conflicting term.
    fn reject(&mut self, leader: &str, prev_index: usize, round: Round) {
        let log = self.storage.log();
        let retry_index = match self.storage.term_at(prev_index) {
            Some(term) => log[..prev_index].partition_point(|entry| entry.term < term),
            None => log.len(),
        };
        self.send(
            leader,
            Rpc::AppendRejected {
                prev_index,
                retry_index,
                round,
            },
        );
    }

    fn on_append_ok(&mut self, peer: &str, index: usize) {
        let Some(progress) = self.progress.get_mut(peer) else {
            return;
        };
        let last_index = self.storage.log().len();
        let index = index.min(last_index);
        progress.matched = match self.variant {
            Variant::AckWholeLog => last_index,
            _ => progress.matched.max(index),
        };
        if index >= progress.sent {
            (progress.sent, progress.pipelining) = (index, true);
            if index < last_index {
                self.replicate(peer);
            }
        }
    }

    fn on_append_rejected(&mut self, peer: &str, prev_index: usize, retry_index: usize) {
        let Some(progress) = self.progress.get_mut(peer) else {
            return;
        };
        // Answering outdated rejections would multiply the requests in flight.
        if (progress.pipelining || prev_index == progress.sent) && retry_index < progress.sent {
            (progress.sent, progress.pipelining) = (retry_index, false);
            self.replicate(peer);
        }
    }

    fn advance_commit(&mut self) {
        let replicas = match self.variant {
            Variant::MinorityCommit => (self.majority() - 1).max(1),
            _ => self.majority(),
        };
        let index = self.reached_by(replicas, self.storage.log().len(), |peer| peer.matched);
        if self.is_in_current_term(index) || self.variant == Variant::Figure8 {
            self.commit = self.commit.max(index);
        }
    }
}

// Client requests.
impl Raft {
    fn on_request(&mut self, client: String, request: Request) {
        let msg_id = request.msg_id;
        self.waiting.insert(client.clone(), msg_id);
        let command = Command {
            client,
            origin: self.id.clone(),
            request,
        };
        match &self.role {
            Role::Leader => self.submit(command),
            Role::Follower {
                leader: Some(leader),
            } => {
                self.send(&leader.clone(), Rpc::Forward { command });
            }
            // The failure is definite, provided that the client's request was not duplicated.
            _ => self.reply(&command.client, msg_id, error(11, "no known leader")),
        }
    }

    /// Starts to execute a command on the leader.
    fn submit(&mut self, command: Command) {
        let is_read = matches!(command.request.operation, Operation::Read { .. });
        if !is_read || self.variant.logs_reads() {
            let term = self.storage.term();
            self.storage.push(Entry {
                term,
                command: Some(command.clone()),
            });
            self.proposals
                .insert(self.storage.log().len(), (term, command));
            self.start_round();
        } else if self.variant == Variant::LocalReads || self.has_lease() {
            self.reads.push((0, command));
        } else {
            self.start_round();
            self.reads.push((self.round.number, command));
        }
    }

    fn apply(&mut self) {
        while self.applied < self.commit.min(self.storage.log().len()) {
            let Entry { term, command } = self.storage.log()[self.applied].clone();
            self.applied += 1;
            let proposal = self.proposals.remove(&self.applied);
            let Some(Command {
                client, request, ..
            }) = command
            else {
                continue;
            };
            let is_new = self.executed.insert((client, request.msg_id));
            if !is_new && self.variant != Variant::NoDedup {
                continue;
            }
            let reply = self.execute(&request.operation);
            match proposal {
                Some((proposed, command)) if proposed == term => self.respond(command, reply),
                Some((_, command)) if self.variant == Variant::ReplyByIndex => {
                    // A reply of the wrong type would reveal the bug without a history check.
                    let kind = std::mem::discriminant;
                    if kind(&command.request.operation) == kind(&request.operation) {
                        self.respond(command, reply);
                    }
                }
                _ => {}
            }
        }
    }

    /// Executes an operation on the state machine, and returns the body of the reply.
    fn execute(&mut self, operation: &Operation) -> Value {
        match operation {
            Operation::Read { key } => match self.values.get(&key.to_string()) {
                Some(value) => json!({"type": "read_ok", "value": value}),
                None => error(20, "key does not exist"),
            },
            Operation::Write { key, value } => {
                self.values.insert(key.to_string(), value.clone());
                json!({"type": "write_ok"})
            }
            Operation::Cas { key, from, to } => match self.values.get_mut(&key.to_string()) {
                Some(value) if value == from => {
                    value.clone_from(to);
                    json!({"type": "cas_ok"})
                }
                Some(_) => error(22, "value does not match"),
                None => error(20, "key does not exist"),
            },
        }
    }

    /// Sends a reply to the client of `command`, through the node that received the request.
    fn respond(
        &mut self,
        Command {
            client,
            origin,
            request,
        }: Command,
        reply: Value,
    ) {
        let msg_id = request.msg_id;
        if origin == self.id {
            self.reply(&client, msg_id, reply);
        } else {
            self.send(
                &origin,
                Rpc::ForwardReply {
                    client,
                    msg_id,
                    reply,
                },
            );
        }
    }

    /// Replies to one of this node's clients, at most once per request.
    fn reply(&mut self, client: &str, msg_id: u64, mut reply: Value) {
        if self.waiting.get(client) == Some(&msg_id) {
            self.waiting.remove(client);
            reply["in_reply_to"] = msg_id.into();
            self.output(client, reply);
        }
    }
}

// Reads outside the log.
impl Raft {
    /// Records that `peer` still accepted this leader after the start of `round`.
    fn confirm(&mut self, peer: &str, mut round: Round) {
        if self.variant == Variant::LeaseFromReply {
            round.time = self.lease_clock();
        }
        if let Some(progress) = self.progress.get_mut(peer)
            && round.number > progress.round.number
        {
            progress.round = round;
        }
    }

    /// Answers the reads whose rounds a majority has confirmed. Committed entries must be applied.
    fn serve_reads(&mut self) {
        // Until it commits an entry of its own, a leader's commit index may be out of date.
        let knows_commit =
            self.is_in_current_term(self.commit) || self.variant == Variant::EarlyReadIndex;
        if self.reads.is_empty() || !knows_commit {
            return;
        }
        let confirmed = self.reached_by(self.majority(), u64::MAX, |peer| peer.round.number);
        for (round, command) in std::mem::take(&mut self.reads) {
            if round <= confirmed {
                let reply = self.execute(&command.request.operation);
                self.respond(command, reply);
            } else {
                self.reads.push((round, command));
            }
        }
    }

    fn has_lease(&self) -> bool {
        if !self.variant.uses_leases() {
            return false;
        }
        let now = self.lease_clock();
        let start = self.reached_by(self.majority(), now, |peer| peer.round.time);
        now < start + self.scaled(LEASE).as_micros() as u64
    }

    /// Returns the time in microseconds on the clock that measures leases.
    fn lease_clock(&self) -> u64 {
        let time = match self.variant {
            Variant::WallClockLease => SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default(),
            _ => self.now - self.started,
        };
        time.as_micros() as u64
    }
}

// Helpers.
impl Raft {
    fn is_leader(&self) -> bool {
        matches!(self.role, Role::Leader)
    }

    fn is_in_current_term(&self, index: usize) -> bool {
        self.storage.term_at(index) == Some(self.storage.term())
    }

    fn majority(&self) -> usize {
        let nodes = self.peers.len() + 1;
        nodes / 2 + 1
    }

    /// Returns the highest value that `count` nodes have reached. The leader's value is `own`.
    fn reached_by<T: Copy + Ord>(&self, count: usize, own: T, value: fn(&Progress) -> T) -> T {
        let mut values: Vec<T> = self.progress.values().map(value).chain([own]).collect();
        values.sort_unstable();
        values[values.len() - count]
    }

    fn scaled(&self, duration: Duration) -> Duration {
        duration.mul_f64(self.timer_scale)
    }

    fn send(&mut self, peer: &str, rpc: Rpc) {
        let term = self.storage.term();
        self.output(peer, Message { term, rpc });
    }

    /// Adds a message to the outbox.
    pub(crate) fn output(&mut self, dest: &str, body: impl Serialize) {
        let (src, dest) = (self.id.clone(), dest.to_owned());
        serde_json::to_writer(&mut self.outbox, &Envelope { src, dest, body })
            .expect("messages have only string keys");
        self.outbox.push(b'\n');
    }
}

fn error(code: u32, text: &str) -> Value {
    json!({"type": "error", "code": code, "text": text})
}
