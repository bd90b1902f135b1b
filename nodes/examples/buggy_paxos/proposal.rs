//! The proposer's state machine for one batch of requests on one key.
//!
//! ```text
//!   prepare ── a majority promised ─► accept ── a majority accepted ─► chosen
//!      ▲  └────────── rejected ─────────┴─► back off ─┐
//!      └────────────── with a higher ballot ──────────┘
//! ```

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};
use swelkie_nodes::ErrorCode;

use crate::message::{Accepted, Ballot, Operation, Register, Request, Rpc};
use crate::variant::Variant;

/// A request and the client that sent it.
pub(crate) struct Command {
    pub(crate) client: String,
    pub(crate) request: Request,
}

/// The body of a reply, and the client that awaits it.
#[derive(Clone)]
pub(crate) struct Reply {
    pub(crate) client: String,
    pub(crate) body: Value,
}

/// What the node must do after a reply of an acceptor.
pub(crate) enum Step {
    Wait,
    /// Send the new [request](Proposal::request) to all acceptors.
    Broadcast,
    /// Wait for a random time, and then [begin](Proposal::begin) again.
    BackOff,
    /// Answer the clients. The proposal is complete.
    Finish(Vec<Reply>),
}

enum Phase {
    /// No ballot is in progress.
    Idle,
    /// `latest` has the highest ballot among the promises so far.
    Prepare { latest: Accepted },
    /// `replies` are the results of the commands if `register` is chosen.
    Accept {
        register: Register,
        replies: Vec<Reply>,
    },
}

/// A batch of commands, which is retried until it is chosen.
pub(crate) struct Proposal {
    variant: Variant,
    proposer: String,
    majority: usize,
    commands: Vec<Command>,
    /// The results of the commands in each ballot that has executed them.
    attempts: BTreeMap<Ballot, Vec<Reply>>,
    /// The current ballot. After a rejection, the ballot that the next one must exceed.
    pub(crate) ballot: Ballot,
    pub(crate) rejections: u32,
    phase: Phase,
    /// The acceptors that have agreed in the current phase.
    pub(crate) voters: BTreeSet<String>,
}

impl Proposal {
    pub(crate) fn new(
        variant: Variant,
        proposer: String,
        majority: usize,
        commands: Vec<Command>,
    ) -> Proposal {
        Proposal {
            variant,
            proposer,
            majority,
            commands,
            attempts: BTreeMap::new(),
            ballot: Ballot::default(),
            rejections: 0,
            phase: Phase::Idle,
            voters: BTreeSet::new(),
        }
    }

    /// Starts the first phase of `ballot`.
    pub(crate) fn begin(&mut self, ballot: Ballot) {
        self.ballot = ballot;
        self.enter(Phase::Prepare {
            latest: Accepted::default(),
        });
    }

    /// Returns the request of the current phase, or `None` if no ballot is in progress.
    pub(crate) fn request(&self) -> Option<Rpc> {
        match &self.phase {
            Phase::Idle => None,
            Phase::Prepare { .. } => Some(Rpc::Prepare),
            Phase::Accept { register, .. } => Some(Rpc::Accept {
                register: register.clone(),
            }),
        }
    }

    /// Handles the `reply` of `acceptor` to a request with `ballot`.
    pub(crate) fn on_reply(&mut self, acceptor: &str, ballot: Ballot, reply: Rpc) -> Step {
        let is_current = ballot == self.ballot;
        match reply {
            Rpc::Promise { accepted } if is_current || self.variant == Variant::StalePromise => {
                self.on_promise(acceptor, accepted)
            }
            Rpc::AcceptOk if is_current => self.on_accept_ok(acceptor),
            Rpc::Rejected { promised } if is_current && !matches!(self.phase, Phase::Idle) => {
                self.ballot = promised;
                self.rejections += 1;
                self.enter(Phase::Idle);
                Step::BackOff
            }
            _ => Step::Wait,
        }
    }

    fn on_promise(&mut self, acceptor: &str, accepted: Accepted) -> Step {
        let Phase::Prepare { latest } = &mut self.phase else {
            return Step::Wait;
        };
        if accepted.ballot > latest.ballot || self.variant == Variant::LastPromise {
            *latest = accepted;
        }

        self.voters.insert(acceptor.to_owned());
        if self.voters.len() < self.majority {
            return Step::Wait;
        }
        let register = std::mem::take(&mut latest.register);
        self.propose(register)
    }

    /// Starts the second phase, given the latest state of the register.
    fn propose(&mut self, mut register: Register) -> Step {
        // Another proposer may have adopted a rejected attempt. The commands have then been
        // executed already, and only need to be chosen.
        let adopted = register.attempts.get(&self.proposer);
        let replies = match adopted.and_then(|ballot| self.attempts.get(ballot)) {
            Some(replies) if self.variant != Variant::BlindRetry => replies.clone(),
            _ => {
                let old_value = register.value.clone();
                let replies = self.execute(&mut register);

                let is_read_only = self.attempts.is_empty() && register.value == old_value;
                if is_read_only && self.variant == Variant::NoWriteBack {
                    return Step::Finish(replies);
                }
                self.attempts.insert(self.ballot, replies.clone());
                replies
            }
        };

        self.enter(Phase::Accept { register, replies });
        Step::Broadcast
    }

    fn on_accept_ok(&mut self, acceptor: &str) -> Step {
        let Phase::Accept { replies, .. } = &mut self.phase else {
            return Step::Wait;
        };

        self.voters.insert(acceptor.to_owned());
        if self.voters.len() < self.majority {
            return Step::Wait;
        }
        Step::Finish(std::mem::take(replies))
    }

    fn enter(&mut self, phase: Phase) {
        self.phase = phase;
        self.voters.clear();
    }

    /// Applies the commands to `register` as an attempt of the current ballot.
    fn execute(&self, register: &mut Register) -> Vec<Reply> {
        register.attempts.insert(self.proposer.clone(), self.ballot);

        let mut replies = Vec::new();
        for command in &self.commands {
            let mut body = apply(&command.request.operation, &mut register.value);
            body["in_reply_to"] = command.request.msg_id.into();
            replies.push(Reply {
                client: command.client.clone(),
                body,
            });
        }
        replies
    }
}

/// Applies `operation` to the `stored` value, and returns the body of the reply.
fn apply(operation: &Operation, stored: &mut Option<Value>) -> Value {
    match (operation, &*stored) {
        (Operation::Write { value }, _) => {
            *stored = Some(value.clone());
            json!({"type": "write_ok"})
        }
        (_, None) => error(ErrorCode::KeyDoesNotExist, "key does not exist"),
        (Operation::Read, Some(value)) => json!({"type": "read_ok", "value": value}),
        (Operation::Cas { from, to }, Some(value)) if from == value => {
            *stored = Some(to.clone());
            json!({"type": "cas_ok"})
        }
        (Operation::Cas { .. }, Some(_)) => error(ErrorCode::PreconditionFailed, "value differs"),
    }
}

fn error(code: ErrorCode, text: &str) -> Value {
    json!({"type": "error", "code": code.code(), "text": text})
}
