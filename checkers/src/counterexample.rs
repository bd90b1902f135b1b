//! Structured evidence for anomalies, from which reports draw timelines and graphs.
//!
//! A counterexample is self-contained: drawing it does not need the history. Operations refer to
//! each other by their index in [`History::operations`], or else by their number in the file of
//! another tool. Keys and values are JSON text, which is escaped for display and truncated after
//! 1,000 characters.

use serde::{Deserialize, Serialize};
use strum::IntoStaticStr;
use swelkie_protocol::text::excerpt;

use crate::history::{History, Nanos, Outcome};
use crate::numbering::Numbering;

/// Longer keys and values are truncated.
pub(crate) const MAX_VALUE_CHARS: usize = 1_000;

/// Escapes and truncates the JSON text of a key or value.
pub(crate) fn value_text(json: &str) -> String {
    excerpt(json, MAX_VALUE_CHARS)
}

/// The operations that demonstrate an anomaly, and the relations between them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "kebab-case")]
#[allow(
    clippy::large_enum_variant,
    reason = "an anomaly boxes its counterexample"
)]
pub enum Counterexample {
    /// Operations on one register, or on one key of a [model](crate::model), that are not
    /// linearizable.
    Register(Register),
    /// Transactions that violate an isolation level.
    Transactions(Transactions),
}

impl Counterexample {
    /// Returns the origin of every operation.
    pub fn origins_mut(&mut self) -> Vec<&mut Origin> {
        match self {
            Counterexample::Register(register) => register
                .operations
                .iter_mut()
                .chain(&mut register.failed_write)
                .map(|operation| &mut operation.origin)
                .collect(),
            Counterexample::Transactions(group) => group
                .transactions
                .iter_mut()
                .map(|transaction| &mut transaction.origin)
                .collect(),
        }
    }

    /// Replaces each index into the operations of `history` with that operation's number.
    #[doc(hidden)]
    pub fn renumber(&mut self, history: &History) {
        for origin in self.origins_mut() {
            origin.index = history.number(origin.index);
            origin.numbering = history.numbering;
        }

        let mut references: Vec<&mut usize> = Vec::new();
        match self {
            Counterexample::Register(register) => {
                references.push(&mut register.offender);
                references.extend(&mut register.order);
                match &mut register.reason {
                    Reason::Stale { source, newer } => {
                        references.extend(source);
                        references.push(newer);
                    }
                    Reason::Refused { others } => references.extend(others),
                    Reason::WrittenLater { write } => references.push(write),
                    Reason::Unwritten | Reason::Conflict { .. } => {}
                }
            }
            Counterexample::Transactions(group) => {
                for cycle in &mut group.cycles {
                    for order in &mut cycle.assumptions {
                        references.extend([&mut order.earlier, &mut order.later]);
                    }
                    for edge in &mut cycle.edges {
                        references.extend([&mut edge.from, &mut edge.to]);
                    }
                }
            }
        }
        for index in references {
            *index = history.number(*index);
        }
    }
}

/// The client, node, times and outcome of an operation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Origin {
    /// The number of the operation.
    pub index: usize,
    /// The meaning of `index`.
    #[serde(default, skip_serializing_if = "Numbering::is_own")]
    pub numbering: Numbering,
    /// The number in the client's id, such as 4 for `c4`.
    pub client: u32,
    /// The name of the node, or `None` if the history does not record it.
    pub node: Option<String>,
    /// The invocation time, or `None` if the history does not record it.
    #[serde(rename = "invoked_ns")]
    pub invoked: Option<Nanos>,
    /// The completion time, or `None` if there is none or the history does not record it.
    #[serde(rename = "completed_ns")]
    pub completed: Option<Nanos>,
    /// The completion type.
    pub outcome: Outcome,
}

impl Origin {
    pub(crate) fn new(history: &History, index: usize) -> Origin {
        let operation = &history.operations[index];
        Origin {
            index,
            numbering: Numbering::Operation,
            client: operation.client,
            node: Some(history.nodes[operation.node].name.clone()),
            invoked: Some(operation.invoked),
            completed: operation.completed,
            outcome: operation.outcome,
        }
    }
}

/// An excerpt of the history of a register, with one operation that no linearization explains.
///
/// The state of a [model](crate::model) counts as the value of a register.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Register {
    /// The key, or `None` in a history of a single register.
    pub key: Option<String>,
    /// The value before the first operation, or `None` if the violation does not depend on it.
    pub initial: Option<String>,
    /// The most relevant operations, in invocation order.
    pub operations: Vec<RegisterOperation>,
    /// A write or cas that failed, but would account for the value that the offender observed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failed_write: Option<RegisterOperation>,
    /// The number of operations that the violation needs, but that are not listed.
    pub omitted: usize,
    /// The operation that does not fit into `order`.
    pub offender: usize,
    /// The reason why the offender does not fit.
    pub reason: Reason,
    /// The longest order of the other operations that was found to respect both real time and the
    /// semantics of a register.
    pub order: Vec<usize>,
}

/// An operation on a register.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RegisterOperation {
    /// The client, node, times and outcome.
    #[serde(flatten)]
    pub origin: Origin,
    /// The function and its values.
    #[serde(flatten)]
    pub action: Action,
    /// The position of the invocation among the events of the history. Unlike timestamps,
    /// positions always order an invocation and a completion.
    pub begin: u32,
    /// The position of the completion, or `None` if the operation is indeterminate.
    pub end: Option<u32>,
}

/// The function of a register operation, with its arguments and result.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "f", rename_all = "kebab-case")]
pub enum Action {
    /// A read. If its outcome is `fail`, it reported that the key does not exist.
    Read {
        /// The result.
        value: String,
    },
    /// A write.
    Write {
        /// The new value.
        value: String,
    },
    /// A compare-and-set that was not rejected for its expected value, or a
    /// [`Register::failed_write`].
    Cas {
        /// The expected value.
        from: String,
        /// The new value.
        to: String,
    },
    /// A compare-and-set that reported that the key does not exist.
    CasNotFound,
    /// A compare-and-set that was rejected because the register did not hold the expected value.
    RejectedCas {
        /// The expected value.
        from: String,
    },
    /// An operation of a [model](crate::model).
    Step {
        /// The function, its argument and its result, for display.
        label: String,
        /// The state after the operation, if it is part of [`Register::order`].
        state: Option<String>,
    },
}

/// The reason why an operation on a register cannot be linearized.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "kebab-case")]
pub enum Reason {
    /// The operation observed a value, although every write of that value had been overwritten
    /// before the operation began.
    Stale {
        /// The write of the value that completed last, or `None` for the initial value.
        source: Option<usize>,
        /// An operation that wrote or read another value, entirely between the source and the
        /// offender.
        newer: usize,
    },
    /// The operation observed a value that no operation can have written by then.
    Unwritten,
    /// The operation observed a value whose first write began after the operation had ended.
    WrittenLater {
        /// That write.
        write: usize,
    },
    /// The operation contradicts the other operations, any of which may be the faulty one.
    Conflict {
        /// A superset of the values that the others allow it to observe. Empty if unknown.
        possible: Vec<String>,
        /// `true` if the operation observed an older value, which an acknowledged write had
        /// replaced before the operation began.
        #[serde(default)]
        overwritten: bool,
        /// `true` if the key's history was shown to be linearizable without the reads of the
        /// operation's node.
        #[serde(default)]
        only_node: bool,
    },
    /// In no order that a [model](crate::model) allows can the operation take effect before it
    /// completes.
    Refused {
        /// The concurrent operations that cannot follow [`Register::order`] either.
        others: Vec<usize>,
    },
}

/// The transactions of an anomaly, and the cycles of dependencies between them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Transactions {
    /// The key that the anomaly concerns. For a cycle, one of its keys.
    pub key: Option<String>,
    /// The transactions of `cycles`, and the first few others that the anomaly mentions.
    pub transactions: Vec<Transaction>,
    /// The forbidden cycles: none if the anomaly is not a cycle, and several if there is one for
    /// each possible order of some writes.
    pub cycles: Vec<Cycle>,
    /// The number of further cycles that are not listed.
    pub omitted: usize,
}

/// A transaction. Its name is `T` followed by its index.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Transaction {
    /// The client, node, times and outcome.
    #[serde(flatten)]
    pub origin: Origin,
    /// The reads and writes. Only an `ok` transaction has reads.
    pub steps: Vec<Step>,
}

/// A read or write in a transaction.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Step {
    /// The function: `r`, `w` or `append`.
    pub f: String,
    /// The key.
    pub key: String,
    /// The value that was read or written.
    pub value: String,
}

/// A cycle of dependencies.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cycle {
    /// The orders of writes under which the cycle exists. Empty if it exists in any case.
    pub assumptions: Vec<Assumption>,
    /// The edges. Each starts where the previous one ends.
    pub edges: Vec<Dependency>,
    /// The number of further edges, back to the first transaction, that are not listed.
    pub omitted: usize,
}

/// An assumed order of two writes to a key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Assumption {
    /// The key.
    pub key: String,
    /// The transaction that wrote first.
    pub earlier: usize,
    /// The transaction that wrote second.
    pub later: usize,
}

/// An edge of a cycle: transaction `from` must precede transaction `to`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Dependency {
    /// The earlier transaction.
    pub from: usize,
    /// The later transaction.
    pub to: usize,
    /// The kind of dependency.
    pub kind: DependencyKind,
    /// The key, or `None` for process order and real time.
    pub key: Option<String>,
    /// The value that `from` wrote (wr) or that `to` wrote (ww and rw).
    pub value: Option<String>,
    /// The step of `from` that causes the dependency, as an index into [`Transaction::steps`].
    pub from_step: Option<usize>,
    /// The step of `to` that causes the dependency, as an index into [`Transaction::steps`].
    pub to_step: Option<usize>,
    /// A sentence that explains the dependency.
    pub text: String,
}

/// The kind of a dependency between two transactions (Adya, 1999).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, IntoStaticStr)]
#[serde(rename_all = "lowercase")]
#[strum(serialize_all = "lowercase")]
pub enum DependencyKind {
    /// The target overwrote, or appended after, a write of the source.
    Ww,
    /// The target read a write of the source.
    Wr,
    /// The source's read did not observe a write of the target.
    Rw,
    /// One process ran the source and then the target.
    Process,
    /// The source completed before the target was invoked.
    Realtime,
}

impl DependencyKind {
    /// Returns the name of the kind, such as `ww` or `realtime`.
    #[must_use]
    pub fn name(self) -> &'static str {
        self.into()
    }
}
