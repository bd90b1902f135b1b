//! A node, which connects its acceptor and its proposals to the network and to timers.

use std::collections::BTreeMap;
use std::hash::{BuildHasher, RandomState};
use std::time::{Duration, Instant};

use serde_json::Value;

use crate::acceptor::Acceptor;
use crate::message::{Ballot, Message, Request, Rpc};
use crate::proposal::{Command, Proposal, Step};
use crate::runtime::{Envelope, Outbox, Protocol, Result, Setup};
use crate::variant::Variant;

const RESEND_INTERVAL: Duration = Duration::from_millis(100);
/// The longest wait after the first rejection. It doubles with each further rejection.
const FIRST_BACKOFF: Duration = Duration::from_millis(20);
const MAX_BACKOFF: Duration = Duration::from_secs(2);

/// The work on one key. A node has at most one proposal per key.
struct Lane {
    proposal: Proposal,
    /// The time at which the proposal resends its request, or ends its backoff.
    deadline: Instant,
    /// The commands for the next proposal.
    queue: Vec<Command>,
}

pub(crate) struct Paxos {
    variant: Variant,
    timer_scale: f64,
    id: String,
    nodes: Vec<String>,
    outbox: Outbox,
    /// The time of the current input.
    now: Instant,
    acceptor: Acceptor,
    /// The keys that have a proposal.
    lanes: BTreeMap<String, Lane>,
}

impl Protocol for Paxos {
    type Variant = Variant;

    fn start(setup: Setup<Variant>) -> Result<Paxos> {
        Ok(Paxos {
            variant: setup.variant,
            timer_scale: setup.timer_scale,
            id: setup.id,
            nodes: setup.nodes,
            outbox: setup.outbox,
            now: setup.now,
            acceptor: Acceptor::open(&setup.directory, setup.variant)?,
            lanes: BTreeMap::new(),
        })
    }

    fn flush(&mut self) -> Result<()> {
        self.acceptor.sync()?;
        Ok(self.outbox.flush()?)
    }

    fn deadline(&self) -> Option<Instant> {
        self.lanes.values().map(|lane| lane.deadline).min()
    }

    fn receive(&mut self, now: Instant, envelope: Envelope<Value>) -> Result<()> {
        self.now = now;
        let Envelope { src, body, .. } = envelope;
        if self.nodes.contains(&src) {
            self.on_message(&src, serde_json::from_value(body)?);
        } else {
            self.on_request(src, serde_json::from_value(body)?);
        }
        Ok(())
    }

    fn tick(&mut self, now: Instant) -> Result<()> {
        self.now = now;
        let expired = self.lanes.iter().filter(|(_, lane)| lane.deadline <= now);
        let keys: Vec<String> = expired.map(|(key, _)| key.clone()).collect();
        for key in keys {
            self.broadcast(&key);
        }
        Ok(())
    }
}

impl Paxos {
    fn on_request(&mut self, client: String, request: Request) {
        let key = request.key.to_string();
        let command = Command { client, request };
        match self.lanes.get_mut(&key) {
            Some(lane) => lane.queue.push(command),
            None => self.open_lane(key, vec![command]),
        }
    }

    /// Creates a proposal for `commands`. The next tick starts it.
    fn open_lane(&mut self, key: String, commands: Vec<Command>) {
        let majority = self.nodes.len() / 2 + 1;
        let lane = Lane {
            proposal: Proposal::new(self.variant, self.id.clone(), majority, commands),
            deadline: self.now,
            queue: Vec::new(),
        };
        self.lanes.insert(key, lane);
    }

    fn on_message(&mut self, sender: &str, message: Message) {
        let Message { key, ballot, rpc } = message;
        let rpc = match rpc {
            Rpc::Prepare => self.acceptor.prepare(&key, ballot),
            Rpc::Accept { register } => self.acceptor.accept(&key, ballot, register),
            reply => return self.on_reply(sender, key, ballot, reply),
        };
        self.send(sender, Message { key, ballot, rpc });
    }

    fn on_reply(&mut self, acceptor: &str, key: String, ballot: Ballot, reply: Rpc) {
        let Some(lane) = self.lanes.get_mut(&key) else {
            return;
        };

        match lane.proposal.on_reply(acceptor, ballot, reply) {
            Step::Wait => {}
            Step::Broadcast => self.broadcast(&key),
            Step::BackOff => {
                let backoff = random_backoff(lane.proposal.rejections);
                lane.deadline = self.now + backoff.mul_f64(self.timer_scale);
            }
            Step::Finish(replies) => {
                for reply in replies {
                    self.outbox.push(&reply.client, reply.body);
                }

                let queue = std::mem::take(&mut lane.queue);
                self.lanes.remove(&key);
                if !queue.is_empty() {
                    self.open_lane(key, queue);
                }
            }
        }
    }

    /// Sends the request of the proposal for `key` to the acceptors that have not agreed to it.
    /// Begins a ballot if none is in progress.
    fn broadcast(&mut self, key: &str) {
        let ballot = self.next_ballot(key);
        let Some(lane) = self.lanes.get_mut(key) else {
            return;
        };
        lane.deadline = self.now + RESEND_INTERVAL.mul_f64(self.timer_scale);

        let proposal = &mut lane.proposal;
        let rpc = match proposal.request() {
            Some(request) => request,
            None => {
                proposal.begin(ballot);
                Rpc::Prepare
            }
        };

        // This node is last, because its reply is immediate and may end the phase.
        let mut acceptors = self.nodes.clone();
        acceptors.retain(|node| !proposal.voters.contains(node));
        acceptors.sort_by_key(|node| *node == self.id);

        let ballot = proposal.ballot;
        for acceptor in acceptors {
            let key = key.to_owned();
            let rpc = rpc.clone();
            self.send(&acceptor, Message { key, ballot, rpc });
        }
    }

    /// Returns a ballot above all that this node has seen for `key`.
    ///
    /// The local acceptor stores a promise for each ballot of this node before any peer hears of the
    /// ballot, so a restarted node never reuses one.
    fn next_ballot(&self, key: &str) -> Ballot {
        let mut highest = self.acceptor.highest_ballot(key);
        if let Some(lane) = self.lanes.get(key) {
            highest = highest.max(lane.proposal.ballot);
        }

        let node = match self.variant {
            Variant::TiedBallots => 0,
            _ => self.nodes.iter().filter(|node| **node < self.id).count(),
        };
        Ballot {
            counter: highest.counter + 1,
            node,
        }
    }

    /// Queues a message for a peer, or handles a message to this node immediately.
    fn send(&mut self, node: &str, message: Message) {
        if node == self.id {
            self.on_message(node, message);
        } else {
            self.outbox.push(node, message);
        }
    }
}

/// Returns a random wait, which keeps competing proposers from rejecting each other forever.
fn random_backoff(rejections: u32) -> Duration {
    let longest = FIRST_BACKOFF.saturating_mul(2u32.saturating_pow(rejections - 1));
    // Every `RandomState` has different keys, so the hash is a new random number.
    let fraction = RandomState::new().hash_one(()) as f64 / u64::MAX as f64;
    longest.min(MAX_BACKOFF).mul_f64(fraction)
}
