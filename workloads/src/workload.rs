//! The trait every workload implements.

use std::borrow::Cow;
use std::fmt;
use std::time::Duration;

use swelkie_checkers::catalogue::Catalogue;
use swelkie_checkers::coverage::Role;
use swelkie_checkers::{Elements, History, Operation, Value, Verdict};
use swelkie_protocol::{Body, Rng};

use crate::recorded::Schema;

/// What a client does next.
#[derive(Clone, Debug, PartialEq)]
pub struct Invocation {
    /// The operation's name in histories: `broadcast`, `read`, `add`, …
    pub f: &'static str,
    /// Its argument.
    pub input: Value,
}

impl Invocation {
    /// The argument as JSON text, for `history.jsonl`.
    #[must_use]
    pub fn json<'a>(&'a self, elements: &'a Elements) -> Cow<'a, str> {
        match &self.input {
            Value::Nothing | Value::View(_) => "null".into(),
            Value::Int(number) => number.to_string().into(),
            Value::Element(element) => elements.text(*element).into(),
            Value::Json(text) => text.as_str().into(),
        }
    }
}

/// A client process asks what to do.
pub struct Turn<'a> {
    /// The process that is free.
    pub process: u64,
    /// Which of the run's client slots it is, in `0..concurrency`; a slot stays
    /// with its node, its process number changes after an `info`.
    pub slot: usize,
    /// The node it is bound to, as an index.
    pub node: usize,
    /// How many nodes there are.
    pub nodes: usize,
    /// How many client slots there are.
    pub slots: usize,
    /// The elements of the run.
    pub elements: &'a mut Elements,
    /// The workload's random stream.
    pub rng: &'a mut Rng,
}

/// A reply to interpret. Its body's `type` is not `error`: those the engine
/// handles for every workload alike.
///
/// `'b` is the body's lifetime alone, so that a [`ReplyValue`] may borrow from the
/// body while the history grows.
pub struct Reply<'a, 'b> {
    /// The node that was asked, as an index.
    pub node: usize,
    /// What was asked.
    pub invocation: &'a Invocation,
    /// What came back.
    pub body: &'a crate::ReplyFields<'b>,
    /// The elements of the run.
    pub elements: &'a mut Elements,
}

/// What a reply returned.
#[derive(Clone, Debug, PartialEq)]
pub struct ReplyValue<'a> {
    /// For the checkers.
    pub value: Value,
    /// As JSON text for `history.jsonl`, borrowed from the reply where it can be.
    pub json: Cow<'a, str>,
}

/// A reply that does not have the shape the protocol asks for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Malformed {
    /// What was expected, a phrase: ``a `read_ok` with `messages`, a list``.
    pub expected: String,
    /// What is wrong: ``type is `broadcast_ok` ``, `messages is missing`, …
    pub found: String,
}

impl fmt::Display for Malformed {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        write!(f, "expected {}, but {}", self.expected, self.found)
    }
}

/// What clients do, and what it means. See the crate's page for who calls what.
pub trait Workload: Send {
    /// Its name on the command line.
    fn name(&self) -> &'static str;

    /// Whether nodes are told a topology after `init`.
    fn uses_topology(&self) -> bool {
        false
    }

    /// How many clients each node gets unless the user says otherwise.
    fn clients_per_node(&self) -> usize {
        1
    }

    /// How long a client waits for a reply if the network is fast and the user says nothing.
    fn patience(&self) -> Duration {
        Duration::from_secs(5)
    }

    /// Whether its elements travel from node to node, so that their paths can be followed.
    fn spreads(&self) -> bool {
        false
    }

    /// What a free client process does next; none if it has nothing to do now.
    fn generate(&mut self, turn: &mut Turn) -> Option<Invocation>;

    /// What every node is asked after recovery, step by step, each when the last one is
    /// answered; none where there is no more, which must come to pass even if a node never
    /// shows what is waited for. Without a first step there is no final phase.
    fn final_invocation(&self, node: usize, step: usize) -> Option<Invocation> {
        let _ = (node, step);
        None
    }

    /// The body of the request, with its `type` and without `msg_id`; none for what the client
    /// does by itself, which is ok at once.
    fn request(&self, invocation: &Invocation, elements: &Elements) -> Option<Body>;

    /// Whether the client of an operation of this name forgets all it knows: it goes on as
    /// another, with a new address.
    fn ends_client(&self, f: &str) -> bool {
        let _ = f;
        false
    }

    /// A second request of an operation that was answered well, which then ends ok whatever
    /// becomes of it: a consumer tells how far it has read.
    fn follow_up(&mut self, invocation: &Invocation, output: &ReplyValue) -> Option<Body> {
        let _ = (invocation, output);
        None
    }

    /// Validates the reply to a [follow-up request](Workload::follow_up).
    ///
    /// # Errors
    /// Returns an error if the reply has the wrong type.
    fn validate_follow_up(&self, body: &crate::ReplyFields) -> Result<(), Malformed> {
        let _ = body;
        Ok(())
    }

    /// Reads a reply. Extra fields are ignored, null is an empty list.
    ///
    /// # Errors
    /// If the reply has the wrong type, or a field is missing or of the wrong shape.
    fn interpret<'b>(&mut self, reply: Reply<'_, 'b>) -> Result<ReplyValue<'b>, Malformed>;

    /// Describes what a well-formed reply claims that cannot be true, as a phrase that follows the
    /// node's name. This is a protocol violation; the operation still succeeds.
    fn inconsistency(&self, invocation: &Invocation, body: &crate::ReplyFields) -> Option<String> {
        let _ = (invocation, body);
        None
    }

    /// An operation has ended: for workloads whose next operations depend on it.
    fn completed(&mut self, operation: &Operation) {
        let _ = operation;
    }

    /// The field in which a good reply to an operation of this name says something; none if
    /// its type says it all.
    fn answer(&self, f: &str) -> Option<&'static str>;

    /// Classifies a completed operation for [`coverage`](swelkie_checkers::coverage).
    fn role(&self, operation: &Operation) -> Role;

    /// Whether an operation only reads: a failed one is then `fail`, never `info`.
    fn only_reads(&self, invocation: &Invocation) -> bool;

    /// Whether the operations of [`Phase::Final`](swelkie_checkers::Phase::Final)
    /// satisfy the final rule, so that waiting longer changes nothing.
    fn recovered(&self, history: &History) -> bool {
        let _ = history;
        true
    }

    /// Whether nodes that satisfy the final rule may break it by what is still on its way,
    /// a retry that is counted or listed once more: it must then hold for a while.
    fn may_fall_out_of_agreement(&self) -> bool {
        false
    }

    /// Returns the shape of its operations in a recorded history.
    fn schema(&self) -> Schema;

    /// Looks for anomalies. The caller checks that the history exercised the workload.
    fn check(&self, history: &History) -> Verdict;

    /// Lists the figures that [`check`](Workload::check) and the statistics of this
    /// workload's operations may set, so that an assertion on a figure that does not
    /// exist is refused before a node starts.
    fn figures(&self, catalogue: &mut Catalogue);
}
