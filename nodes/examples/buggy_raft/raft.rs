//! Elections, log replication and the key-value store (Ongaro and Ousterhout, 2014), with the
//! membership changes and snapshots of Ongaro's dissertation.
//!
//! Each bug is a comparison with [`Variant`] at the rule that the bug breaks.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher, RandomState};
use std::mem::discriminant;
use std::time::{Duration, Instant, SystemTime};

use serde_json::{Value, json};
use swelkie_nodes::ErrorCode;

use crate::message::{Append, Command, Entry, Message, Operation, Request, Round, Rpc, Snapshot};
use crate::runtime::{Envelope, Outbox, Setup};
use crate::storage::{LogEnd, Storage};
use crate::variant::Variant;

const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(50);
/// The minimum election timeout. The maximum is twice as long.
const ELECTION_TIMEOUT: Duration = Duration::from_millis(150);
/// Shorter than the election timeout, to allow for clock drift.
const LEASE: Duration = Duration::from_millis(120);
/// The time after which a leader without a majority steps down. It is long, so that it does not hide
/// the bugs of isolated leaders.
const QUORUM_TIMEOUT: Duration = Duration::from_secs(5);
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
    /// The time of the last reply or else of the election, since the start of this node.
    last_reply: Duration,
}

/// A read that is served outside the log.
struct PendingRead {
    /// The round that a majority must confirm first, or `None` if the read needs no confirmation.
    round: Option<u64>,
    command: Command,
}

/// An entry that this node appended as the leader, and has not applied yet.
struct Proposal {
    term: u64,
    command: Command,
}

/// A Raft node. The caller must sync `storage` before it sends `outbox`.
pub(crate) struct Raft {
    pub(crate) storage: Storage,
    pub(crate) outbox: Outbox,
    pub(crate) variant: Variant,
    /// The number of removed entries that [`Variant::StaleCount`] still counts.
    pub(crate) miscounted: usize,
    id: String,
    /// All other nodes, whether or not they are members.
    peers: Vec<String>,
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
    reads: Vec<PendingRead>,

    /// This node's proposals, by log index.
    proposals: BTreeMap<usize, Proposal>,
    /// The `msg_id` for which each of this node's clients awaits a reply.
    waiting: BTreeMap<String, u64>,
}

impl Raft {
    pub(crate) fn new(setup: Setup<Variant>, storage: Storage) -> Raft {
        let now = setup.now;
        let mut peers = setup.nodes;
        peers.retain(|node| *node != setup.id);

        let mut raft = Raft {
            storage,
            outbox: setup.outbox,
            variant: setup.variant,
            miscounted: 0,
            id: setup.id,
            peers,
            timer_scale: setup.timer_scale,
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
        raft.restore_snapshot();
        raft.reset_election_timer();
        raft
    }

    /// Returns the time by which [`Raft::on_tick`] must be called.
    pub(crate) fn next_timeout(&self) -> Instant {
        match self.role {
            Role::Follower { .. } => self.election_deadline,
            Role::Candidate { .. } => self.election_deadline.min(self.heartbeat_deadline),
            Role::Leader => self.heartbeat_deadline,
        }
    }

    /// Handles expired timers, and applies committed entries.
    pub(crate) fn on_tick(&mut self, now: Instant) {
        self.now = now;
        if now >= self.next_timeout() {
            match self.role {
                Role::Leader if self.has_lost_quorum(QUORUM_TIMEOUT) => self.become_follower(None),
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

        // A leader that removes itself leads until the change is committed (section 4.2.2).
        if self.is_leader() && !self.may_lead() {
            self.become_follower(None);
        }
    }

    /// Handles a message from a peer or a client.
    pub(crate) fn on_input(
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

    /// Handles a message from a peer, and first adopts its term if that is newer.
    fn on_message(&mut self, peer: &str, message: Message) {
        if matches!(message.rpc, Rpc::RequestVote { .. }) && self.ignores_candidates() {
            return;
        }

        if message.term > self.storage.term() {
            self.storage.set_term_and_vote(message.term, None);
            self.become_follower(None);
        }
        let is_current = message.term == self.storage.term();
        self.on_rpc(peer, message.rpc, is_current);
    }

    /// Returns `true` if this node must not help to replace a leader that was active a moment ago.
    /// The leader may still hold a lease, or the candidate may have been removed (section 4.2.3).
    fn ignores_candidates(&self) -> bool {
        if self.variant.has_operator() && self.is_leader() {
            return !self.has_lost_quorum(ELECTION_TIMEOUT);
        }
        (self.variant.uses_leases() || self.variant.has_operator())
            && self.now - self.last_leader_contact < self.scaled(ELECTION_TIMEOUT)
    }

    /// Dispatches an RPC. `is_current` is `false` if it is from an earlier term, which only the
    /// variants with a seeded bug accept.
    fn on_rpc(&mut self, peer: &str, rpc: Rpc, is_current: bool) {
        let is_leader_of_term = is_current && self.is_leader();

        match rpc {
            Rpc::RequestVote {
                last_index,
                last_term,
            } if is_current => {
                let candidate_end = LogEnd {
                    term: last_term,
                    index: last_index,
                };
                self.on_request_vote(peer, candidate_end);
            }
            Rpc::Vote if is_current || self.variant == Variant::StaleVote => self.on_vote(peer),

            Rpc::AppendEntries(append) if is_current || self.variant == Variant::StaleAppend => {
                self.on_append(peer, append);
            }
            // The sender is a stale leader, which steps down when it sees the rejection's term. Its
            // round is not echoed, because the rejection must not confirm a round of an old term.
            Rpc::AppendEntries(append) => self.reject(peer, append.prev_index, Round::default()),
            Rpc::InstallSnapshot { snapshot, round } if is_current => {
                self.on_snapshot(peer, snapshot, round);
            }
            Rpc::AppendOk { index, round } if is_leader_of_term => {
                self.confirm(peer, round);
                self.on_append_ok(peer, index);
            }
            Rpc::AppendRejected {
                prev_index,
                retry_index,
                round,
            } if is_leader_of_term => {
                self.confirm(peer, round);
                self.on_append_rejected(peer, prev_index, retry_index);
            }

            // A node that does not lead drops the command. It cannot report a definite failure,
            // because a duplicate of the message may still succeed.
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

    /// Returns `true` if no majority has replied for `timeout`. The heartbeats of a leader that can
    /// only send would prevent elections forever (section 6.2 of Ongaro's dissertation).
    fn has_lost_quorum(&self, timeout: Duration) -> bool {
        let uptime = self.now - self.started;
        let last_reply = self.reached_by(self.majority(), uptime, |peer| peer.last_reply);
        uptime > last_reply + self.scaled(timeout)
    }

    fn reset_election_timer(&mut self) {
        // Every `RandomState` has different keys, so the hash is a new random number.
        let jitter = RandomState::new().hash_one(()) as f64 / u64::MAX as f64;
        let timeout = self.scaled(ELECTION_TIMEOUT).mul_f64(1.0 + jitter);
        self.election_deadline = self.now + timeout;
    }

    fn start_election(&mut self) {
        if !self.may_lead() {
            self.become_follower(None);
            self.reset_election_timer();
            return;
        }

        let term = self.storage.term() + 1;
        self.storage.set_term_and_vote(term, Some(&self.id));
        self.role = Role::Candidate { voters: Vec::new() };
        self.reset_election_timer();
        self.request_votes();
        self.on_vote(&self.id.clone());
    }

    /// Sends or resends `request_vote` to the members that have not voted for this node.
    fn request_votes(&mut self) {
        self.heartbeat_deadline = self.now + self.scaled(HEARTBEAT_INTERVAL);
        let Role::Candidate { voters } = &self.role else {
            return;
        };
        let mut undecided = self.members_except(&self.id);
        undecided.retain(|peer| !voters.contains(peer));

        let end = self.storage.log_end();
        for peer in undecided {
            let request = Rpc::RequestVote {
                last_index: end.index,
                last_term: end.term,
            };
            self.send(&peer, request);
        }
    }

    fn on_request_vote(&mut self, candidate: &str, candidate_end: LogEnd) {
        let can_vote = match self.storage.vote() {
            Some(vote) if self.variant == Variant::DoubleVote => vote != self.id,
            Some(vote) => vote == candidate,
            None => true,
        };
        let up_to_date = match self.variant {
            Variant::NoLogCheck => true,
            Variant::LongestLog => candidate_end.index >= self.storage.last_index(),
            _ => candidate_end >= self.storage.log_end(),
        };

        if can_vote && up_to_date {
            // A candidate that can only send must not prevent elections by repeating its request.
            if self.storage.vote() != Some(candidate) {
                self.reset_election_timer();
            }
            let term = self.storage.term();
            self.storage.set_term_and_vote(term, Some(candidate));
            self.send(candidate, Rpc::Vote);
        }
    }

    fn on_vote(&mut self, voter: &str) {
        if !self.is_member(voter) {
            return;
        }
        let majority = self.majority();
        let Role::Candidate { voters } = &mut self.role else {
            return;
        };

        let is_new = voters.iter().all(|known| known != voter);
        if is_new || self.variant == Variant::DuplicateVotes {
            voters.push(voter.to_owned());
        }
        if voters.len() >= majority {
            self.become_leader();
        }
    }

    fn become_leader(&mut self) {
        self.role = Role::Leader;

        // Assume that every follower has the whole log, until it rejects a request.
        self.progress.clear();
        for peer in &self.peers {
            let progress = Progress {
                sent: self.storage.last_index(),
                last_reply: self.now - self.started,
                ..Progress::default()
            };
            self.progress.insert(peer.clone(), progress);
        }

        // Reads outside the log and changes of membership must wait for an entry of this term to commit.
        let needs_no_op = !self.variant.logs_reads() || self.variant.has_operator();
        if needs_no_op && self.variant != Variant::EarlyReadIndex {
            let term = self.storage.term();
            self.storage.push(Entry {
                term,
                command: None,
                members: None,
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
        for peer in self.members_except(&self.id) {
            self.replicate(&peer);
        }
    }

    /// Sends `peer` all entries after those it was sent, or only a few while the leader still
    /// probes for the point at which their logs match.
    fn replicate(&mut self, peer: &str) {
        // A leader tracks every peer, so this ignores only nodes outside the cluster.
        let Some(progress) = self.progress.get_mut(peer) else {
            return;
        };
        let last_index = self.storage.last_index();
        let prev_index = progress.sent;

        // If the snapshot is lost, the peer rejects the next probe.
        if prev_index < self.storage.snapshot().last_index {
            let snapshot = self.storage.snapshot().clone();
            progress.sent = snapshot.last_index;
            progress.pipelining = false;
            let round = self.round;
            self.send(peer, Rpc::InstallSnapshot { snapshot, round });
            return;
        }

        // Pipelining assumes that the entries arrive. A probe repeats until the peer answers it.
        let end = if progress.pipelining {
            progress.sent = last_index;
            last_index
        } else {
            last_index.min(prev_index + PROBE_ENTRIES)
        };

        let append = Append {
            prev_index,
            // `prev_index` is within the log, so the default is never used.
            prev_term: self.storage.term_at(prev_index).unwrap_or(0),
            entries: self.storage.entries(prev_index, end).to_vec(),
            commit: self.commit,
            round: self.round,
        };
        self.send(peer, Rpc::AppendEntries(append));
    }

    /// Handles `AppendEntries`: stores the entries if the log has their predecessor, and replies.
    fn on_append(&mut self, leader: &str, append: Append) {
        self.become_follower(Some(leader));
        self.last_leader_contact = self.now;

        // Compacted entries are committed, so they match the leader's.
        let round = append.round;
        if append.prev_index < self.storage.snapshot().last_index {
            let index = self.storage.snapshot().last_index;
            self.send(leader, Rpc::AppendOk { index, round });
            return;
        }

        let is_match = match self.storage.term_at(append.prev_index) {
            Some(term) => term == append.prev_term || self.variant == Variant::NoPrevTerm,
            None => false,
        };
        if !is_match {
            self.reject(leader, append.prev_index, round);
            return;
        }

        let index = self.store_entries(append.prev_index, append.entries);

        // Entries after `index` may differ from the leader's, so they cannot be committed yet.
        let committable = match self.variant {
            Variant::CommitUnmatched => self.storage.last_index(),
            _ => index,
        };
        self.commit = self.commit.max(append.commit.min(committable));

        self.send(leader, Rpc::AppendOk { index, round });
    }

    /// Stores `entries` after `prev_index`, and returns the index of the last of them. Truncates
    /// the log only at a conflict.
    fn store_entries(&mut self, prev_index: usize, entries: Vec<Entry>) -> usize {
        if self.variant == Variant::AlwaysTruncate {
            self.storage.truncate(prev_index);
        }

        let mut index = prev_index;
        for entry in entries {
            if self.storage.term_at(index + 1) != Some(entry.term) {
                self.miscounted += self.storage.last_index().saturating_sub(index);
                self.storage.truncate(index);
                self.storage.push(entry);
            }
            index += 1;
        }
        index
    }

    /// Asks the leader to retry at the end of the log, or before the conflicting term.
    fn reject(&mut self, leader: &str, prev_index: usize, round: Round) {
        let retry_index = match self.storage.term_at(prev_index) {
            Some(term) => {
                let compacted = self.storage.snapshot().last_index;
                let entries = self.storage.entries(compacted, prev_index);
                compacted + entries.partition_point(|entry| entry.term < term)
            }
            None => self.storage.last_index(),
        };

        let rejection = Rpc::AppendRejected {
            prev_index,
            retry_index,
            round,
        };
        self.send(leader, rejection);
    }

    fn on_append_ok(&mut self, peer: &str, index: usize) {
        let Some(progress) = self.progress.get_mut(peer) else {
            return;
        };

        let last_index = self.storage.last_index();
        let index = index.min(last_index);
        progress.matched = match self.variant {
            Variant::AckWholeLog => last_index,
            _ => progress.matched.max(index),
        };

        // The logs match, so the rest can be sent without waiting for replies.
        if index >= progress.sent {
            progress.sent = index;
            progress.pipelining = true;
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
        let may_be_latest = progress.pipelining || prev_index == progress.sent;
        if may_be_latest && retry_index < progress.sent {
            progress.sent = retry_index;
            progress.pipelining = false;
            self.replicate(peer);
        }
    }

    fn advance_commit(&mut self) {
        let replicas = match self.variant {
            Variant::MinorityCommit => (self.majority() - 1).max(1),
            Variant::UnanimousCommit => self.storage.members().len(),
            _ => self.majority(),
        };
        let index = self.reached_by(replicas, self.storage.last_index(), |peer| peer.matched);

        // An entry of an earlier term could still be overwritten (section 5.4.2).
        if self.is_in_current_term(index) || self.variant == Variant::Figure8 {
            self.commit = self.commit.max(index);
        }
    }
}

// Client requests.
impl Raft {
    /// Handles a request of a client or of the operator.
    fn on_request(&mut self, client: String, request: Request) {
        let msg_id = request.msg_id;
        self.waiting.insert(client.clone(), msg_id);
        let command = Command {
            client,
            origin: self.id.clone(),
            request,
        };

        match &command.request.operation {
            Operation::Read { .. } | Operation::Write { .. } | Operation::Cas { .. } => {
                self.route(command);
            }
            _ if !self.variant.has_operator() => {
                let reply = error(ErrorCode::NotSupported, "this variant has no actions");
                self.respond(command, reply);
            }
            Operation::AddNode { node } => {
                let mut members = self.members_except(node);
                members.push(node.clone());
                self.change_members(command, members);
            }
            Operation::RemoveNode { node } => {
                let members = self.members_except(node);
                self.change_members(command, members);
            }
            // Each node compacts its log on its own.
            Operation::Compact => {
                let reply = self.execute(&Operation::Compact);
                self.respond(command, reply);
            }
        }
    }

    /// Submits a command if this node leads, and otherwise forwards it to the leader.
    fn route(&mut self, command: Command) {
        match &self.role {
            Role::Leader => self.submit(command),
            Role::Follower {
                leader: Some(leader),
            } => {
                self.send(&leader.clone(), Rpc::Forward { command });
            }
            // The failure is definite, provided that the client's request was not duplicated.
            _ => {
                let reply = error(ErrorCode::TemporarilyUnavailable, "no known leader");
                self.respond(command, reply);
            }
        }
    }

    /// Starts to execute a command on the leader.
    fn submit(&mut self, command: Command) {
        let is_read = matches!(command.request.operation, Operation::Read { .. });
        if is_read && !self.variant.logs_reads() {
            self.start_read(command);
        } else {
            self.propose(command, None);
        }
    }

    /// Appends a command to the leader's log, with the new `members` if it changes them.
    fn propose(&mut self, command: Command, members: Option<Vec<String>>) {
        let term = self.storage.term();
        self.storage.push(Entry {
            term,
            command: Some(command.clone()),
            members,
        });
        let index = self.storage.last_index();
        self.proposals.insert(index, Proposal { term, command });
        self.start_round();
    }

    /// Applies the committed entries.
    fn apply(&mut self) {
        while self.applied < self.commit.min(self.storage.last_index()) {
            let entry = self.storage.entries(self.applied, self.applied + 1)[0].clone();
            self.applied += 1;
            let proposal = self.proposals.remove(&self.applied);
            self.apply_entry(entry, proposal);
        }
    }

    /// Executes an entry, and responds if it is this node's `proposal` for the entry's index.
    fn apply_entry(&mut self, entry: Entry, proposal: Option<Proposal>) {
        let Some(command) = entry.command else {
            return;
        };
        let is_new = self
            .executed
            .insert((command.client, command.request.msg_id));
        if !is_new && self.variant != Variant::NoDedup {
            return;
        }

        let operation = command.request.operation;
        let reply = self.execute(&operation);

        let Some(proposal) = proposal else {
            return;
        };
        let is_proposed_entry = match self.variant {
            // A reply of the wrong type would reveal the bug without a history check.
            Variant::ReplyByIndex if proposal.term != entry.term => {
                discriminant(&proposal.command.request.operation) == discriminant(&operation)
            }
            // Another leader may have replaced the proposal at this index.
            _ => proposal.term == entry.term,
        };
        if is_proposed_entry {
            self.respond(proposal.command, reply);
        }
    }

    /// Executes an operation on the state machine, and returns the body of the reply.
    fn execute(&mut self, operation: &Operation) -> Value {
        match operation {
            Operation::Read { key } => match self.values.get(&key.to_string()) {
                Some(value) => json!({"type": "read_ok", "value": value}),
                None => error(ErrorCode::KeyDoesNotExist, "key does not exist"),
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
                Some(_) => error(ErrorCode::PreconditionFailed, "value does not match"),
                None => error(ErrorCode::KeyDoesNotExist, "key does not exist"),
            },
            // A change of membership took effect when it was appended.
            Operation::AddNode { .. } => json!({"type": "add-node_ok"}),
            Operation::RemoveNode { .. } => json!({"type": "remove-node_ok"}),
            Operation::Compact => {
                self.compact();
                json!({"type": "compact_ok"})
            }
        }
    }

    /// Sends a reply to the client of `command`, through the node that received the request.
    fn respond(&mut self, command: Command, reply: Value) {
        let client = command.client;
        let msg_id = command.request.msg_id;
        if command.origin == self.id {
            self.reply(&client, msg_id, reply);
        } else {
            let forwarded = Rpc::ForwardReply {
                client,
                msg_id,
                reply,
            };
            self.send(&command.origin, forwarded);
        }
    }

    /// Replies to one of this node's clients, at most once per request.
    fn reply(&mut self, client: &str, msg_id: u64, mut reply: Value) {
        if self.waiting.get(client) == Some(&msg_id) {
            self.waiting.remove(client);
            reply["in_reply_to"] = msg_id.into();
            self.outbox.push(client, reply);
        }
    }
}

// Reads outside the log.
impl Raft {
    /// Queues a read. Without a lease, a new round must first confirm this node's leadership.
    fn start_read(&mut self, command: Command) {
        let round = if self.variant == Variant::LocalReads || self.has_lease() {
            None
        } else {
            self.start_round();
            Some(self.round.number)
        };
        self.reads.push(PendingRead { round, command });
    }

    /// Records that `peer` still accepted this leader after the start of `round`.
    fn confirm(&mut self, peer: &str, mut round: Round) {
        if self.variant == Variant::LeaseFromReply {
            round.time = self.lease_clock();
        }
        let Some(progress) = self.progress.get_mut(peer) else {
            return;
        };
        progress.last_reply = self.now - self.started;
        if round.number > progress.round.number {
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
        for read in std::mem::take(&mut self.reads) {
            if read.round.is_none_or(|round| round <= confirmed) {
                let reply = self.execute(&read.command.request.operation);
                self.respond(read.command, reply);
            } else {
                self.reads.push(read);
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

// Membership changes.
impl Raft {
    /// Proposes a configuration that differs from the latest by at most one node, or refuses to.
    ///
    /// A follower does not forward the request, because a duplicate could succeed after a refusal.
    /// An unchanged configuration is proposed too, because this leader may have been deposed.
    fn change_members(&mut self, command: Command, members: Vec<String>) {
        if let Some(reason) = self.obstacle_to_change(&members) {
            self.respond(command, error(ErrorCode::TemporarilyUnavailable, reason));
            return;
        }

        // A new member has had no reason to reply so far.
        for (peer, progress) in &mut self.progress {
            if !self.storage.members().contains(peer) {
                progress.last_reply = self.now - self.started;
            }
        }
        self.propose(command, Some(members));
    }

    fn obstacle_to_change(&self, members: &[String]) -> Option<&'static str> {
        if !self.is_leader() {
            Some("not the leader")
        } else if !self.is_in_current_term(self.commit) {
            // A competing change of an earlier leader could still win (Ongaro, "bug in
            // single-server membership changes", raft-dev, 2015).
            Some("no entry of this term is committed yet")
        } else if self.is_changing() && self.variant != Variant::OverlappingChanges {
            // Configurations that differ by two nodes can have disjoint majorities.
            Some("another change is in progress")
        } else if members.is_empty() {
            Some("the last member cannot leave")
        } else {
            None
        }
    }

    /// Returns `true` if the latest configuration is not known to be committed.
    fn is_changing(&self) -> bool {
        self.storage.has_change_after(self.commit)
    }

    /// Returns `true` if this node may lead or run for election. Until its removal is committed, it
    /// may be the only node whose log can win.
    fn may_lead(&self) -> bool {
        self.is_member(&self.id) || self.is_changing()
    }

    fn is_member(&self, node: &str) -> bool {
        self.storage.members().iter().any(|member| member == node)
    }

    fn members_except(&self, node: &str) -> Vec<String> {
        let mut members = self.storage.members().to_vec();
        members.retain(|member| member != node);
        members
    }
}

// Snapshots.
impl Raft {
    /// Replaces the applied entries with a snapshot.
    fn compact(&mut self) {
        // Only a seeded bug removes an applied entry.
        let Some(last_term) = self.storage.term_at(self.applied) else {
            return;
        };
        let members = match self.variant {
            Variant::SnapshotWithoutMembers => None,
            _ => Some(self.storage.members_at(self.applied).to_vec()),
        };
        self.storage.set_snapshot(Snapshot {
            last_index: self.applied,
            last_term,
            members,
            values: self.values.clone(),
            executed: self.executed.clone(),
        });
    }

    fn on_snapshot(&mut self, leader: &str, snapshot: Snapshot, round: Round) {
        self.become_follower(Some(leader));
        self.last_leader_contact = self.now;

        let index = snapshot.last_index;
        if index > self.applied {
            self.storage.set_snapshot(snapshot);
            self.restore_snapshot();
        }
        self.send(leader, Rpc::AppendOk { index, round });
    }

    /// Resets the state machine to the stored snapshot.
    fn restore_snapshot(&mut self) {
        let snapshot = self.storage.snapshot();
        self.values.clone_from(&snapshot.values);
        self.executed.clone_from(&snapshot.executed);
        self.applied = snapshot.last_index;
        self.commit = self.commit.max(self.applied);
        self.proposals.retain(|&index, _| index > self.applied);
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
        self.storage.members().len() / 2 + 1
    }

    /// Returns the highest value that `count` members have reached. The leader's value is `own`.
    fn reached_by<T: Copy + Ord>(&self, count: usize, own: T, value: fn(&Progress) -> T) -> T {
        let mut values: Vec<T> = self
            .storage
            .members()
            .iter()
            .map(|member| {
                if *member == self.id {
                    own
                } else {
                    value(&self.progress[member])
                }
            })
            .collect();
        values.sort_unstable();
        values[values.len() - count]
    }

    fn scaled(&self, duration: Duration) -> Duration {
        duration.mul_f64(self.timer_scale)
    }

    fn send(&mut self, peer: &str, rpc: Rpc) {
        let term = self.storage.term();
        self.outbox.push(peer, Message { term, rpc });
    }
}

fn error(code: ErrorCode, text: &str) -> Value {
    json!({"type": "error", "code": code.code(), "text": text})
}
