//! A node: its role, its log as a backup, and its clients.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use serde_json::Value;

use crate::coordinator::{Coordinator, SERVICE};
use crate::message::{Command, Config, Entry, Message, Operation, Position, Request};
use crate::primary::{Backup, Primary};
use crate::runtime::{Envelope, Outbox, Protocol, Result, Setup};
use crate::state::State;
use crate::storage::{Change, Storage};
use crate::variant::Variant;

const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(100);
/// The silence after which a primary or a backup counts as failed.
const FAILURE_TIMEOUT: Duration = Duration::from_secs(1);
/// The time after which a node submits the unanswered request of a client again.
const RETRY_INTERVAL: Duration = Duration::from_millis(500);
const MAX_RETRIES: u32 = 6;
/// The number of applied entries at which a node compacts its log.
const SNAPSHOT_ENTRIES: usize = 16;

/// A command whose client awaits a reply from this node.
struct Waiting {
    command: Command,
    retry_deadline: Instant,
    retries: u32,
}

pub(crate) struct Replica {
    variant: Variant,
    timer_scale: f64,
    id: String,
    peers: Vec<String>,
    outbox: Outbox,

    storage: Storage,
    state: State,
    coordinator: Coordinator,
    /// The state of this node as the primary, or `None` if it is a backup.
    primary: Option<Primary>,
    /// The latest unanswered command of each client of this node.
    waiting: BTreeMap<String, Waiting>,

    /// The time of the current input.
    now: Instant,
    /// The time of the next heartbeat, at which a node also handles its other timers.
    heartbeat_deadline: Instant,
    /// The time from which a backup suspects the primary.
    failure_deadline: Instant,
}

impl Protocol for Replica {
    type Variant = Variant;

    fn start(setup: Setup<Variant>) -> Result<Replica> {
        let (storage, state) = Storage::open(setup.directory, setup.variant)?;
        let coordinator = Coordinator::new(&setup.nodes);
        let mut peers = setup.nodes;
        peers.retain(|node| *node != setup.id);

        let mut replica = Replica {
            variant: setup.variant,
            timer_scale: setup.timer_scale,
            id: setup.id,
            peers,
            outbox: setup.outbox,
            storage,
            state,
            coordinator,
            primary: None,
            waiting: BTreeMap::new(),
            now: setup.now,
            heartbeat_deadline: setup.now,
            failure_deadline: setup.now,
        };
        replica.failure_deadline = replica.after(FAILURE_TIMEOUT);
        replica.coordinator.read(&mut replica.outbox);
        Ok(replica)
    }

    fn flush(&mut self) -> Result<()> {
        // Every message may depend on the log, so the log must be durable first.
        self.storage.sync()?;
        Ok(self.outbox.flush()?)
    }

    fn deadline(&self) -> Option<Instant> {
        Some(self.heartbeat_deadline)
    }

    fn receive(&mut self, now: Instant, envelope: Envelope<Value>) -> Result<()> {
        self.now = now;
        let Envelope { src, body, .. } = envelope;
        if src == SERVICE {
            let reply = serde_json::from_value(body)?;
            if let Some(config) = self.coordinator.on_reply(reply, &mut self.outbox) {
                self.learn(config);
            }
        } else if self.peers.contains(&src) {
            self.on_message(&src, serde_json::from_value(body)?)?;
        } else {
            self.on_request(src, serde_json::from_value(body)?);
        }
        Ok(())
    }

    fn tick(&mut self, now: Instant) -> Result<()> {
        self.now = now;
        let is_heartbeat = now >= self.heartbeat_deadline;
        if is_heartbeat {
            self.heartbeat_deadline = self.after(HEARTBEAT_INTERVAL);
            self.retry_commands();
            if self.variant != Variant::NoCasRetry {
                self.coordinator.send_proposal(&mut self.outbox);
            }
        }

        if self.primary.is_some() {
            self.update_in_sync();
            self.advance_commit();
            self.replicate(is_heartbeat);
        } else {
            self.watch_primary();
        }

        if self.commit() >= self.storage.log().base.index + SNAPSHOT_ENTRIES {
            self.storage.checkpoint(&self.state)?;
        }
        Ok(())
    }
}

// Messages and roles.
impl Replica {
    fn on_message(&mut self, peer: &str, message: Message) -> Result<()> {
        match message {
            Message::Append {
                config,
                previous,
                entries,
                commit,
            } => {
                if self.follows(config) {
                    self.on_append(peer, previous, entries, commit);
                }
            }
            Message::Snapshot { config, state } => {
                if self.follows(config) {
                    self.on_snapshot(peer, state)?;
                }
            }
            Message::AppendOk { epoch, index } => {
                if let Some(backup) = self.replying_backup(peer, epoch) {
                    backup.on_append_ok(index);
                }
            }
            Message::AppendRejected { epoch, commit } => {
                if let Some(backup) = self.replying_backup(peer, epoch) {
                    backup.on_append_rejected(commit);
                }
            }
            // A backup drops the command, and its origin retries.
            Message::Forward { command } => self.append(command),
            Message::ForwardReply {
                client,
                msg_id,
                reply,
            } => self.reply(&client, msg_id, reply),
        }
        Ok(())
    }

    /// Adopts `config` if it is new, and changes roles if it starts an epoch.
    fn learn(&mut self, config: Config) {
        let epoch = config.epoch;
        let is_primary = config.primary == self.id;
        // The epoch is durable, so a restarted primary does not resume an epoch that it has led.
        if !self.coordinator.learn(config) || epoch <= self.epoch() {
            return;
        }

        self.storage.change(Change::Epoch(epoch));
        self.failure_deadline = self.after(FAILURE_TIMEOUT);
        if is_primary {
            let log = self.storage.log();
            let primary = Primary::new(self.variant, &self.peers, log, self.failure_deadline);
            self.primary = Some(primary);
        } else {
            self.primary = None;
            if self.variant == Variant::TruncateToCommit {
                self.storage.change(Change::Truncate(self.commit()));
            }
        }
    }
}

// The backup.
impl Replica {
    /// Handles the configuration in a request. Returns `false` if its sender has been deposed.
    fn follows(&mut self, config: Config) -> bool {
        let epoch = config.epoch;
        self.learn(config);

        let is_current = epoch == self.epoch();
        if is_current {
            self.failure_deadline = self.after(FAILURE_TIMEOUT);
        }
        is_current
    }

    fn on_append(&mut self, primary: &str, previous: Position, entries: Vec<Entry>, commit: usize) {
        // Committed entries are in the log of every later primary, so they need no comparison.
        if previous.index > self.commit() && !self.storage.log().contains(previous) {
            let rejection = Message::AppendRejected {
                epoch: self.epoch(),
                commit: self.commit(),
            };
            self.outbox.push(primary, rejection);
            return;
        }

        let mut index = previous.index;
        for entry in entries {
            index += 1;
            let epoch = entry.epoch;
            if index <= self.commit() || self.storage.log().contains(Position { index, epoch }) {
                continue;
            }
            if index <= self.storage.log().end() {
                self.storage.change(Change::Truncate(index - 1));
            }
            self.storage.change(Change::Push(entry));
        }

        self.apply(commit.min(index));
        self.acknowledge(primary, index);
    }

    fn on_snapshot(&mut self, primary: &str, state: State) -> Result<()> {
        let index = state.applied.index;
        if index > self.commit() {
            self.state = state;
            self.storage.checkpoint(&self.state)?;
        }
        self.acknowledge(primary, index);
        Ok(())
    }

    fn acknowledge(&mut self, primary: &str, index: usize) {
        let epoch = self.epoch();
        self.outbox
            .push(primary, Message::AppendOk { epoch, index });
    }

    /// Proposes to take over if the primary is silent, or is an earlier incarnation of this node.
    fn watch_primary(&mut self) {
        let config = &self.coordinator.config;
        let is_vacant = config.primary == self.id || self.now >= self.failure_deadline;
        if !is_vacant || self.coordinator.proposed.is_some() {
            return;
        }
        self.failure_deadline = self.after(FAILURE_TIMEOUT);

        if !config.in_sync.contains(&self.id) && self.variant != Variant::UncleanElection {
            // This node may have missed the configuration that added it.
            self.coordinator.read(&mut self.outbox);
            return;
        }

        let mut in_sync = config.in_sync.clone();
        in_sync.remove(&config.primary);
        in_sync.insert(self.id.clone());
        let epoch = config.epoch + 1;
        self.coordinator
            .propose(epoch, &self.id, in_sync, &mut self.outbox);
    }
}

// The primary.
impl Replica {
    /// Records a reply of `peer`, and returns its progress. Returns `None` unless this node leads
    /// `epoch`.
    fn replying_backup(&mut self, peer: &str, epoch: u64) -> Option<&mut Backup> {
        if epoch != self.epoch() {
            return None;
        }
        let failure_deadline = self.after(FAILURE_TIMEOUT);
        let backup = self.primary.as_mut()?.backups.get_mut(peer)?;
        backup.on_reply(failure_deadline);
        Some(backup)
    }

    fn append(&mut self, command: Command) {
        if self.primary.is_some() {
            let epoch = self.epoch();
            self.storage.change(Change::Push(Entry { epoch, command }));
        }
    }

    fn update_in_sync(&mut self) {
        let Some(primary) = &self.primary else { return };
        let config = &self.coordinator.config;
        let in_sync = primary.in_sync(config, self.commit(), self.now);

        if in_sync != config.in_sync && self.coordinator.proposed.is_none() {
            let epoch = config.epoch;
            self.coordinator
                .propose(epoch, &self.id, in_sync, &mut self.outbox);
        }
    }

    fn advance_commit(&mut self) {
        if let Some(primary) = &self.primary {
            self.apply(primary.commit_index(&self.coordinator, self.storage.log()));
        }
    }

    fn replicate(&mut self, is_heartbeat: bool) {
        let Some(primary) = &mut self.primary else {
            return;
        };
        let config = &self.coordinator.config;
        let heartbeat = is_heartbeat.then_some(self.now);
        for (backup, request) in
            primary.requests(config, self.storage.log(), &self.state, heartbeat)
        {
            self.outbox.push(&backup, request);
        }
    }
}

// Clients.
impl Replica {
    fn on_request(&mut self, client: String, request: Request) {
        match request.operation {
            // Consumers may lag, so any node answers them from its committed state.
            Operation::Poll { .. } | Operation::ListCommittedOffsets { .. } => {
                let mut reply = self.state.execute(&request.operation);
                reply["in_reply_to"] = request.msg_id.into();
                self.outbox.push(&client, reply);
            }
            Operation::Send { .. } | Operation::CommitOffsets { .. } => {
                let origin = self.id.clone();
                let command = Command {
                    client,
                    origin,
                    request,
                };
                self.submit(command, 0);
            }
        }
    }

    /// Passes the command of a client of this node to the primary.
    fn submit(&mut self, command: Command, retries: u32) {
        let waiting = Waiting {
            command: command.clone(),
            retry_deadline: self.after(RETRY_INTERVAL),
            retries,
        };
        self.waiting.insert(command.client.clone(), waiting);

        let primary = &self.coordinator.config.primary;
        if *primary == self.id {
            self.append(command);
        } else {
            self.outbox.push(primary, Message::Forward { command });
        }
    }

    fn retry_commands(&mut self) {
        for (client, waiting) in std::mem::take(&mut self.waiting) {
            if self.now < waiting.retry_deadline || waiting.retries == MAX_RETRIES {
                self.waiting.insert(client, waiting);
            } else {
                self.submit(waiting.command, waiting.retries + 1);
            }
        }
    }

    /// Applies the entries up to `commit`. The primary also answers their clients.
    fn apply(&mut self, commit: usize) {
        while self.commit() < commit {
            let entry = self.storage.log().after(self.commit())[0].clone();
            if let Some(reply) = self.state.apply(&entry)
                && self.primary.is_some()
            {
                self.respond(entry.command, reply);
            }
        }
    }

    /// Sends `reply` to the client of `command`, through the node that received the command.
    fn respond(&mut self, command: Command, reply: Value) {
        let msg_id = command.request.msg_id;
        if command.origin == self.id {
            self.reply(&command.client, msg_id, reply);
        } else {
            let message = Message::ForwardReply {
                client: command.client,
                msg_id,
                reply,
            };
            self.outbox.push(&command.origin, message);
        }
    }

    /// Answers a client of this node, unless the request has been answered already.
    fn reply(&mut self, client: &str, msg_id: u64, mut reply: Value) {
        let waiting = self.waiting.get(client);
        if waiting.is_some_and(|waiting| waiting.command.request.msg_id == msg_id) {
            self.waiting.remove(client);
            reply["in_reply_to"] = msg_id.into();
            self.outbox.push(client, reply);
        }
    }
}

// Helpers.
impl Replica {
    fn epoch(&self) -> u64 {
        self.storage.log().epoch
    }

    /// Returns the highest index that this node knows to be committed.
    fn commit(&self) -> usize {
        self.state.applied.index
    }

    /// Returns the time at which a timer of `duration` expires if it starts now.
    fn after(&self, duration: Duration) -> Instant {
        self.now + duration.mul_f64(self.timer_scale)
    }
}
