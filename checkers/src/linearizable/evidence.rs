//! Explains why the history of a key is not linearizable, and draws the counterexample.

use std::fmt::Write as _;

use itertools::Itertools as _;
use swelkie_protocol::text::{alternatives, counted, short};
use swelkie_protocol::units::timestamp;

use super::accesses::{Accesses, KeyAccess};
use super::chains::is_sequentially_consistent;
use super::excerpt::Excerpt;
use super::failed::FailedSource;
use super::register::{Access, Call, INITIAL, Position, Value};
use super::violation::{Reduction, Rejections, Violation};
use super::{session_guarantees, timeline};
use crate::counterexample::Counterexample;
use crate::diagram::{Row, draw};
use crate::history::{History, Operation};
use crate::kinds::{AnomalyKind, CauseKind};
use crate::verdict::Anomaly;

/// The maximum number of possible values that a message lists.
const MAX_LISTED_VALUES: usize = 4;
/// The maximum number of operations in a diagram.
const MAX_DRAWN_OPERATIONS: usize = 16;

/// Returns the anomaly for a violation. Its operations are a counterexample on their own, and the
/// first one is the operation that the text blames.
pub(super) fn violation(history: &History, accesses: &Accesses, violation: &Violation) -> Anomaly {
    let reduction = Reduction::new(history, accesses, violation);
    let explainer = Explainer {
        history,
        accesses,
        entries: violation.entries,
    };
    let text = explainer.explain(&reduction, violation.rejections);

    let kind = match violation.rejections {
        Rejections::Essential => AnomalyKind::WronglyRejected,
        Rejections::Irrelevant | Rejections::Undecided => AnomalyKind::NotLinearizable,
    };

    let blamed = reduction.blamed();
    let register = timeline::build(history, accesses, &reduction);
    let operation = explainer.operation(blamed);
    Anomaly::new(kind, text)
        .with_value(accesses.keys.text(blamed.key))
        .with_counterexample(Counterexample::Register(register))
        .with_node(history, operation.node)
        .with_time(operation.end_time())
        .with_operations(cited_operations(&reduction))
}

/// Returns the indices in the history of the operations of a counterexample, the blamed one first.
fn cited_operations(reduction: &Reduction) -> Vec<usize> {
    let mut operations = vec![reduction.blamed().operation()];
    for &index in &reduction.excerpt.calls {
        operations.push(reduction.entries[index].operation());
    }
    if let Some(source) = &reduction.failed_source {
        operations.push(source.write.operation);
    }
    operations.extend(reduction.later_write.map(KeyAccess::operation));
    operations.into_iter().unique().collect()
}

/// Returns the anomaly for the key of `entries`, whose search ran out of budget at position
/// `before`.
pub(super) fn undecided(
    history: &History,
    accesses: &Accesses,
    entries: &[KeyAccess],
    before: Position,
) -> Anomaly {
    let key = accesses.keys.text(entries[0].key);
    let linearized = entries
        .iter()
        .filter(|entry| entry.call.ends_before(before))
        .count();
    let text = format!(
        "key {}: too many concurrent operations to search all orders; linearized {linearized} of {}",
        short(key),
        counted(entries.len() as u64, "operation", "operations"),
    );

    let stuck_at = entries.iter().find(|entry| entry.call.end == Some(before));
    Anomaly {
        time: stuck_at.and_then(|entry| history.operations[entry.operation()].completed),
        ..Anomaly::new(AnomalyKind::Undecided, text).with_value(key)
    }
}

struct Explainer<'a> {
    history: &'a History,
    accesses: &'a Accesses,
    /// The accesses of the key, in invocation order.
    entries: &'a [KeyAccess],
}

impl<'a> Explainer<'a> {
    fn operation(&self, entry: &KeyAccess) -> &'a Operation {
        &self.history.operations[entry.operation()]
    }

    fn value(&self, value: Value) -> String {
        short(self.accesses.values.text(value))
    }

    /// Returns the text of the anomaly: a few sentences, followed by a diagram.
    fn explain(&self, reduction: &Reduction, rejections: Rejections) -> String {
        let blamed = reduction.blamed();
        let mut text = format!(
            "{}, but {}",
            self.describe(blamed),
            self.contradiction(&reduction.excerpt)
        );

        if let Some(source) = &reduction.failed_source {
            text += &self.describe_failed_source(source);
        }
        if let Some(write) = reduction.later_write {
            text += &self.describe_later_write(write);
        } else if reduction.failed_source.is_none()
            && let Some(expected) = blamed.call.operation.expected()
            && expected != INITIAL
            && !self.has_writer(expected, blamed)
        {
            let _ = write!(
                text,
                "; no other operation had written {}",
                self.value(expected)
            );
        }

        if reduction.only_node {
            let node = &self.history.nodes[self.operation(blamed).node].name;
            let _ = write!(
                text,
                ". Without the reads of {node}, the key's history is linearizable"
            );
        }

        if rejections == Rejections::Essential {
            text += ". Without its rejected operations, the history of this key is linearizable";
        } else if let Some(guarantees) = self.weaker_guarantees() {
            let _ = write!(text, ". {guarantees}");
        }

        text + &self.diagram(reduction)
    }

    /// Describes what an operation did or returned, and when.
    fn describe(&self, entry: &KeyAccess) -> String {
        let operation = self.operation(entry);
        let node = &self.history.nodes[operation.node].name;
        let action = self.describe_action(entry);
        if self.history.untimed {
            return format!("{node} {action} ({})", self.history.cite(entry.operation()));
        }

        format!(
            "{node} {action} (invoked at {}, completed at {})",
            timestamp(operation.invoked),
            timestamp(operation.end_time()),
        )
    }

    /// Describes an access as a predicate of its node, such as `wrote 3 to key 1`.
    fn describe_action(&self, entry: &KeyAccess) -> String {
        let key = match self.accesses.key_name(entry.key) {
            Some(key) => format!("key {}", short(key)),
            None => "the register".to_owned(),
        };
        let is_cas = self.operation(entry).f == "cas";

        match entry.call.operation {
            Access::Read(_) if is_cas => format!("rejected a cas because {key} does not exist"),
            Access::Read(_) if entry.rejected => format!("reported that {key} does not exist"),
            Access::Read(value) => format!("returned {} for a read of {key}", self.value(value)),
            Access::Write(value) => format!("wrote {} to {key}", self.value(value)),
            Access::Cas(from, to) => {
                format!("set {key} from {} to {}", self.value(from), self.value(to))
            }
            Access::FailedCas(from) => {
                let from = self.value(from);
                format!("rejected a cas of {key} because the value was not {from}")
            }
        }
    }

    /// Describes what the other operations allow the blamed one to observe.
    fn contradiction(&self, excerpt: &Excerpt) -> String {
        let allowed = if excerpt.possible.is_empty() {
            "no linearization allows this".to_owned()
        } else {
            format!(
                "the value at that point could only be {}",
                self.list_values(&excerpt.possible)
            )
        };

        let initial = if excerpt.any_initial_value {
            "any initial value".to_owned()
        } else {
            format!("the initial value {}", self.value(INITIAL))
        };
        format!("{allowed}, given the operations below and {initial}")
    }

    fn list_values(&self, values: &[Value]) -> String {
        let texts: Vec<String> = values
            .iter()
            .take(MAX_LISTED_VALUES)
            .map(|&value| self.value(value))
            .collect();
        let listed = alternatives(texts.iter().map(String::as_str), "");
        match values.len() - texts.len() {
            0 => listed,
            more => format!("{listed}, or one of {more} more"),
        }
    }

    /// Returns `true` if another operation that writes `value` was invoked before `reader`
    /// completed.
    fn has_writer(&self, value: Value, reader: &KeyAccess) -> bool {
        self.entries.iter().any(|entry| {
            entry.call.operation.written() == Some(value)
                && entry.call.begins_before_end_of(&reader.call)
                && entry.operation() != reader.operation()
        })
    }

    /// Describes the first write of the value that the blamed operation observed too early.
    fn describe_later_write(&self, write: &KeyAccess) -> String {
        let operation = self.operation(write);
        format!(
            ". A write of {} began only later: c{}'s {}{}",
            self.value(
                write
                    .call
                    .operation
                    .written()
                    .expect("a write has a new value")
            ),
            operation.client,
            self.label(write.call.operation),
            self.history.when("at", operation.invoked)
        )
    }

    /// Describes how a failed write accounts for the blamed operation, to continue a sentence.
    fn describe_failed_source(&self, source: &FailedSource) -> String {
        let access = source.write.call.operation;
        let value = self.value(access.written().expect("a failed write has a new value"));
        let operation = &self.history.operations[source.write.operation];
        let write = format!(
            "c{}'s {}{}",
            operation.client,
            self.label(access),
            self.history.when("at", operation.invoked)
        );
        let error = match operation.cause_kind().map(CauseKind::as_str) {
            None | Some("") => String::new(),
            Some(kind) => format!(" with {}", short(kind)),
        };

        if source.is_only_source {
            format!(
                "; only an operation that failed had tried to write {value}: {write} failed{error}, \
                 and a failed operation must never take effect"
            )
        } else {
            format!(
                ". The history up to here would be linearizable if {write} had succeeded, but it \
                 failed{error}"
            )
        }
    }

    /// Describes which weaker guarantees hold. Returns `None` if a value was written more than
    /// once.
    ///
    /// Sequential consistency is not compositional, so the claim is limited to this key.
    fn weaker_guarantees(&self) -> Option<String> {
        let accepted: Vec<&KeyAccess> = self
            .entries
            .iter()
            .filter(|entry| !entry.rejected)
            .collect();
        let calls: Vec<Call> = accepted.iter().map(|entry| entry.call).collect();
        let processes: Vec<u64> = accepted
            .iter()
            .map(|entry| self.operation(entry).process)
            .collect();

        if is_sequentially_consistent(&calls, &processes, self.accesses.values.len())? {
            let description = if accepted.len() == self.entries.len() {
                "The history of this key is sequentially consistent, so only real-time order is \
                 violated"
            } else {
                "Without its rejected operations, the history of this key is sequentially \
                 consistent"
            };
            return Some(description.to_owned());
        }

        let violations = session_guarantees::find_violations(&calls, &processes);
        Some(format!(
            "The history is not sequentially consistent either{}",
            self.describe_session_violations(&violations, &accepted)
        ))
    }

    /// Returns a clause for each of `violations`, whose indices refer to `accepted`.
    fn describe_session_violations(
        &self,
        violations: &session_guarantees::Violations,
        accepted: &[&KeyAccess],
    ) -> String {
        let mut description = String::new();
        if let Some(regression) = &violations.monotonic_reads {
            let _ = write!(
                description,
                "; c{} read {} and then the older value {} (violates monotonic reads)",
                self.operation(accepted[regression.read]).client,
                self.value(regression.newer),
                self.value(regression.older),
            );
        }
        if let Some(regression) = &violations.read_your_writes {
            let _ = write!(
                description,
                "; c{} wrote {} and then read the older value {} (violates read-your-writes)",
                self.operation(accepted[regression.read]).client,
                self.value(regression.newer),
                self.value(regression.older),
            );
        }
        description
    }

    /// Draws the last operations of the excerpt, each on a new line.
    fn diagram(&self, reduction: &Reduction) -> String {
        let calls = &reduction.excerpt.calls;
        let hidden_count = calls.len().saturating_sub(MAX_DRAWN_OPERATIONS);
        let shown = &calls[hidden_count..];
        let mut rows: Vec<Row> = shown
            .iter()
            .map(|&index| self.row(reduction.entries[index].operation(), reduction.calls[index]))
            .collect();

        for (position, row) in rows.iter_mut().enumerate().skip(1) {
            row.gap = hidden_source(reduction, shown, position)
                .map(|value| format!("a write of {} is not shown", self.value(value)));
        }

        if let Some(FailedSource { write, .. }) = &reduction.failed_source {
            let mut row = self.row(write.operation, write.call);
            row.label.push_str(" (failed)");
            // A rejected cas may already have a row.
            rows.retain(|other| other.operation != row.operation);
            rows.push(row);
            rows.sort_by_key(|row| row.operation);
        }

        if let Some(write) = reduction.later_write {
            rows.retain(|other| other.operation != write.operation());
            rows.push(self.row(write.operation(), write.call));
            rows.sort_by_key(|row| row.begin);
        }

        let drawing = draw(&rows, Some(reduction.blamed().operation()));
        if hidden_count == 0 {
            return drawing;
        }
        let hidden_operations = counted(
            hidden_count as u64,
            "earlier operation",
            "earlier operations",
        );
        format!("\n  ({hidden_operations} not shown; see the JSON results){drawing}")
    }

    fn row(&self, operation: usize, call: Call) -> Row {
        let Operation {
            client, node, f, ..
        } = self.history.operations[operation];
        let node = &self.history.nodes[node].name;
        let label = match call.operation {
            Access::Read(_) if f == "cas" => "cas: not found".to_owned(),
            access => self.label(access),
        };
        let prefix = self.history.row_prefix(operation);
        Row {
            operation,
            label: format!("{prefix}c{client} ({node}) {label}"),
            gap: None,
            begin: call.begin,
            end: call.end,
        }
    }

    /// Returns a short label for an operation.
    fn label(&self, access: Access) -> String {
        match access {
            Access::Read(value) => format!("read {}", self.value(value)),
            Access::Write(value) => format!("write {}", self.value(value)),
            Access::Cas(from, to) => format!("cas {} to {}", self.value(from), self.value(to)),
            Access::FailedCas(from) => format!("cas {} rejected", self.value(from)),
        }
    }
}

/// Returns the value that the call at `position` in `shown` has observed, if the diagram leaves out
/// where that value came from. Without a remark, an innocent call would look like the bug.
fn hidden_source(reduction: &Reduction, shown: &[usize], position: usize) -> Option<Value> {
    let calls = &reduction.calls;
    let index = shown[position];
    let value = calls[index].operation.expected()?;
    let follows_from_previous = calls[shown[position - 1]].operation.result() == Some(value);
    if index == reduction.excerpt.blamed || follows_from_previous {
        return None;
    }

    let source = (0..calls.len()).rfind(|&other| {
        other != index
            && calls[other].operation.written() == Some(value)
            && calls[other].begins_before_end_of(&calls[index])
    })?;
    (!shown.contains(&source)).then_some(value)
}
