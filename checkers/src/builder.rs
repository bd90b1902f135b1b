//! Builds a history from its events.

use std::collections::BTreeMap;

use serde::Serialize;

use crate::canonical::canonical;
use crate::history::{Cause, History, NodeRecord, Operation, Outcome, Phase, Value};

/// A recorder of invocations and completions, in real-time order.
///
/// As in Jepsen, a process runs one operation at a time, so a completion belongs to the last
/// invocation of its process. An operation without a completion is indeterminate. Values are stored
/// as JSON.
///
/// Threads can share a builder through a mutex. Each must record an invocation before it sends the
/// request, and the completion after it has received the reply.
///
/// # Panics
/// The methods panic if a process invokes an operation while it has one pending, if it completes
/// one while it has none, or if a value cannot be serialized as JSON.
#[derive(Clone, Debug, Default)]
pub struct HistoryBuilder {
    history: History,
    /// For each process, the index of a placeholder node. Every operation of a history needs a
    /// node, but the caller of the builder names none.
    nodes: BTreeMap<u32, usize>,
    /// The index of the pending operation of each process.
    pending: BTreeMap<u32, usize>,
}

impl History {
    /// Returns a builder with no events.
    #[must_use]
    pub fn builder() -> HistoryBuilder {
        HistoryBuilder::default()
    }
}

impl HistoryBuilder {
    /// Records that `process` invokes the function `f` with the argument `input`.
    pub fn invoke(&mut self, process: u32, f: &'static str, input: impl Serialize) -> &mut Self {
        let invoked = self.now();
        let history = &mut self.history;
        let earlier = self.pending.insert(process, history.operations.len());
        assert!(
            earlier.is_none(),
            "process {process} invokes {f}, but its last operation has not completed"
        );

        let node = *self.nodes.entry(process).or_insert_with(|| {
            history.nodes.push(NodeRecord {
                name: format!("process {process}"),
                checked: false,
                last_served: 0,
            });
            history.nodes.len() - 1
        });
        history.operations.push(Operation {
            process: process.into(),
            client: process,
            node,
            incarnation: 0,
            phase: Phase::Main,
            f,
            input: to_json(input),
            invoked,
            prior_completions: history.completions.len(),
            completed: None,
            outcome: Outcome::Pending,
            output: Value::Nothing,
            cause: None,
        });
        self
    }

    /// Records that the operation of `process` took effect, and returned `output`.
    pub fn ok(&mut self, process: u32, output: impl Serialize) -> &mut Self {
        self.complete(process, Outcome::Ok).output = to_json(output);
        self
    }

    /// Records that the operation of `process` did not take effect, with the name of its `error`.
    ///
    /// Any name is allowed. The checkers know the names of [`CauseKind`](crate::CauseKind), such as
    /// `precondition-failed`, but not the numeric codes.
    pub fn fail(&mut self, process: u32, error: &str) -> &mut Self {
        self.complete(process, Outcome::Fail).cause = Some(Box::new(Cause {
            kind: error.into(),
            text: String::new(),
            affected: true,
        }));
        self
    }

    /// Records that the operation of `process` is indeterminate, as after a timeout.
    pub fn info(&mut self, process: u32) -> &mut Self {
        self.complete(process, Outcome::Info);
        self
    }

    /// Returns the history of the events so far. It has their order, but no real times, so the
    /// `time` of an anomaly is the position of an event.
    #[must_use]
    pub fn build(&self) -> History {
        History {
            untimed: true,
            is_order_unconfirmed: true,
            ..self.history.clone()
        }
    }

    /// Returns a made-up time: the number of events so far.
    fn now(&self) -> u64 {
        (self.history.operations.len() + self.history.completions.len()) as u64
    }

    fn complete(&mut self, process: u32, outcome: Outcome) -> &mut Operation {
        let Some(index) = self.pending.remove(&process) else {
            panic!("process {process} completes an operation, but has invoked none");
        };
        let completed = self.now();
        self.history.completions.push(index);

        let operation = &mut self.history.operations[index];
        operation.outcome = outcome;
        operation.completed = Some(completed);
        operation
    }
}

fn to_json(value: impl Serialize) -> Value {
    let json = serde_json::to_string(&value).and_then(|text| canonical(&text));
    Value::Json(
        json.expect("the value should be representable as JSON")
            .into(),
    )
}
