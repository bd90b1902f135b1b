//! A builder for test histories, and an assertion on their verdicts.
//!
//! Operations can be added in any order. Times are in milliseconds, and values are small integers.

use crate::history::{
    Cause, History, Nanos, NodeRecord, Operation, Outcome, Phase, ReadTracker, Value,
};
use crate::value_table::{ValueId, ValueTable};
use crate::verdict::{Validity, Verdict};

/// Asserts that `verdict` has this `validity`, and anomalies of exactly these `kinds`.
#[track_caller]
pub(crate) fn assert_verdict(verdict: &Verdict, validity: Validity, kinds: &[&str]) {
    let found: Vec<&str> = verdict
        .anomalies
        .iter()
        .map(|each| each.kind.as_str())
        .collect();
    assert_eq!(
        (verdict.validity, &found[..]),
        (validity, kinds),
        "{:#?}",
        verdict.anomalies
    );
}

pub(crate) fn ms(milliseconds: u64) -> Nanos {
    milliseconds * 1_000_000
}

/// The invocation time, completion time and outcome of an operation.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Span {
    pub invoked: u64,
    pub completed: Option<u64>,
    pub outcome: Outcome,
}

pub(crate) fn ok(invoked: u64, completed: u64) -> Span {
    Span {
        invoked,
        completed: Some(completed),
        outcome: Outcome::Ok,
    }
}

pub(crate) fn fail(invoked: u64, completed: u64) -> Span {
    Span {
        invoked,
        completed: Some(completed),
        outcome: Outcome::Fail,
    }
}

pub(crate) fn info(invoked: u64, completed: u64) -> Span {
    Span {
        invoked,
        completed: Some(completed),
        outcome: Outcome::Info,
    }
}

pub(crate) fn pending(invoked: u64) -> Span {
    Span {
        invoked,
        completed: None,
        outcome: Outcome::Pending,
    }
}

#[derive(Clone, Debug)]
pub(crate) struct HistoryBuilder {
    pub nodes: Vec<NodeRecord>,
    pub values: ValueTable,
    /// Each operation, with the full result if it is a successful set read.
    pub operations: Vec<(Operation, Option<Vec<ValueId>>)>,
    /// For each node, the incarnation to assign to operations that are added next.
    pub incarnations: Vec<u32>,
}

impl HistoryBuilder {
    pub(crate) fn new(nodes: usize) -> HistoryBuilder {
        let mut values = ValueTable::default();
        for value in 0..64 {
            values.intern_int(value);
        }
        let record = |index| NodeRecord {
            name: format!("n{index}"),
            checked: true,
            last_served: 0,
        };
        HistoryBuilder {
            nodes: (0..nodes).map(record).collect(),
            values,
            operations: Vec::new(),
            incarnations: vec![0; nodes],
        }
    }

    pub(crate) fn operation(
        &mut self,
        node: usize,
        f: &'static str,
        input: Value,
        span: Span,
        output: Value,
    ) {
        self.push(node, f, Phase::Main, input, span, output, None);
    }

    pub(crate) fn add(&mut self, node: usize, value: ValueId, span: Span) {
        while self.values.len() <= value as usize {
            self.values.intern_int(self.values.len() as u64);
        }
        self.push(
            node,
            "add",
            Phase::Main,
            Value::Interned(value),
            span,
            Value::Nothing,
            None,
        );
    }

    pub(crate) fn read(&mut self, node: usize, phase: Phase, span: Span, list: &[ValueId]) {
        self.push(
            node,
            "read",
            phase,
            Value::Nothing,
            span,
            Value::Nothing,
            Some(list.to_vec()),
        );
    }

    pub(crate) fn read_counter(&mut self, node: usize, phase: Phase, span: Span, value: i64) {
        self.push(
            node,
            "read",
            phase,
            Value::Nothing,
            span,
            Value::Int(value),
            None,
        );
    }

    #[allow(clippy::too_many_arguments)]
    fn push(
        &mut self,
        node: usize,
        f: &'static str,
        phase: Phase,
        input: Value,
        span: Span,
        output: Value,
        list: Option<Vec<ValueId>>,
    ) {
        let cause = match span.outcome {
            Outcome::Fail => Some("abort"),
            Outcome::Info => Some("timeout"),
            Outcome::Ok | Outcome::Pending => None,
        };
        let operation = Operation {
            process: self.operations.len() as u64,
            client: self.operations.len() as u32,
            node,
            incarnation: self.incarnations[node],
            phase,
            f,
            input,
            invoked: ms(span.invoked),
            prior_completions: 0,
            completed: span.completed.map(ms),
            outcome: span.outcome,
            output: if span.outcome == Outcome::Ok {
                output
            } else {
                Value::Nothing
            },
            cause: cause.map(|kind| {
                Box::new(Cause {
                    kind: kind.into(),
                    text: String::new(),
                    affected: false,
                })
            }),
        };
        let list = if span.outcome == Outcome::Ok {
            list
        } else {
            None
        };
        self.operations.push((operation, list));
    }

    /// Builds the history. Operations with equal times keep the order in which they were added.
    pub(crate) fn build(&self) -> History {
        let mut operations = self.operations.clone();
        operations.sort_by_key(|(operation, _)| operation.invoked);
        let is_completed = |&index: &usize| operations[index].0.completed.is_some();
        let mut completions: Vec<usize> = (0..operations.len()).filter(is_completed).collect();
        completions.sort_by_key(|&index| operations[index].0.completed);
        for index in 0..operations.len() {
            let invoked = operations[index].0.invoked;
            let precedes = |&other: &usize| operations[other].0.completed < Some(invoked);
            operations[index].0.prior_completions = completions.partition_point(precedes);
        }
        let mut tracker = ReadTracker::default();
        for &index in &completions {
            let (operation, list) = &mut operations[index];
            if let Some(list) = list {
                operation.output = Value::ReadDiff(tracker.observe(operation.node, list));
            }
        }
        let mut nodes = self.nodes.clone();
        let has_reply = |operation: &&Operation| {
            let cause = operation.cause.as_ref();
            operation.completed.is_some() && cause.is_none_or(|cause| cause.kind != "timeout")
        };
        for operation in operations
            .iter()
            .map(|(operation, _)| operation)
            .filter(has_reply)
        {
            nodes[operation.node].last_served = operation.invoked;
        }
        History {
            nodes,
            operations: operations
                .into_iter()
                .map(|(operation, _)| operation)
                .collect(),
            completions,
            values: self.values.clone(),
            ..History::default()
        }
    }

    /// Returns the full result of each successful set read, indexed like [`History::operations`].
    pub(crate) fn lists(&self) -> Vec<Option<Vec<ValueId>>> {
        let mut operations: Vec<_> = self.operations.iter().collect();
        operations.sort_by_key(|(operation, _)| operation.invoked);
        operations
            .into_iter()
            .map(|(_, list)| list.clone())
            .collect()
    }
}
