//! Explains why the history of a key is not linearizable, and draws the counterexample.

use std::fmt::Write as _;

use itertools::Itertools as _;
use swelkie_protocol::text::{alternatives, counted, short};
use swelkie_protocol::units::timestamp;

use super::accesses::{Accesses, KEY_DOES_NOT_EXIST, KeyAccess, NO_KEY};
use super::blame::Key;
use super::chains::{INITIAL, is_sequentially_consistent};
use super::failed::{self, FailedSource};
use super::keys::{Rejections, Violation};
use super::models::{Access, Value};
use super::{Call, Position, session_guarantees, timeline};
use crate::counterexample::Counterexample;
use crate::history::{History, Operation};
use crate::value_table::ValueId;
use crate::verdict::Anomaly;

/// The anomaly kind for a history that no order of its operations explains.
pub(super) const NOT_LINEARIZABLE: &str = "not-linearizable";
/// The anomaly kind for a history that is linearizable only without its rejected operations.
const WRONGLY_REJECTED: &str = "wrongly-rejected";

/// The maximum number of possible values that a message lists.
const MAX_LISTED_VALUES: usize = 4;
/// The maximum number of operations in a diagram, and the width of one event in columns.
const MAX_DRAWN_OPERATIONS: usize = 16;
const EVENT_WIDTH: usize = 3;

/// Returns the anomaly for a violation. Its operations are a counterexample on their own, and the
/// first one is the operation that the text blames.
pub(super) fn violation(history: &History, accesses: &Accesses, violation: &Violation) -> Anomaly {
    let explainer = Explainer {
        history,
        accesses,
        entries: key_entries(accesses, violation.key),
    };
    let relevant = |entry: &&KeyAccess| {
        let ignored = entry.rejected && violation.rejections == Rejections::Irrelevant;
        entry.call.begin < violation.prefix_end && !ignored
    };
    let entries: Vec<&KeyAccess> = explainer.entries.iter().filter(relevant).collect();
    let calls: Vec<_> = entries.iter().map(|entry| entry.call.clone()).collect();
    let key = Key {
        history,
        all: explainer.entries,
        values: accesses.values.len(),
    };
    let (excerpt, only_node) = key.excerpt(&entries, &calls, violation.prefix_end);
    let shown: Vec<&KeyAccess> = excerpt.calls.iter().map(|&index| entries[index]).collect();
    let failing = entries[excerpt.blamed];
    let mut text = explainer.describe(failing);
    if excerpt.possible.is_empty() {
        text.push_str(", but no linearization allows this");
    } else {
        let listed = excerpt.possible.iter().take(MAX_LISTED_VALUES);
        let listed: Vec<String> = listed.map(|&value| explainer.value(value)).collect();
        let listed = alternatives(listed.iter().map(String::as_str), "");
        let _ = write!(text, ", but the value at that point could only be {listed}");
        if excerpt.possible.len() > MAX_LISTED_VALUES {
            let _ = write!(
                text,
                ", or one of {} more",
                excerpt.possible.len() - MAX_LISTED_VALUES
            );
        }
    }
    text.push_str(", given the operations below and ");
    if excerpt.any_initial_value {
        text.push_str("any initial value");
    } else {
        let _ = write!(text, "the initial value {}", explainer.value(INITIAL));
    }
    let failed_source = failed::find_source(
        history,
        accesses,
        failing,
        &calls,
        excerpt.blamed,
        violation.prefix_end,
    );
    if let Some(source) = &failed_source {
        text.push_str(&explainer.describe_failed_source(source));
    } else if let Some(expected) = failing.call.operation.expected()
        && expected != INITIAL
        && !explainer.has_writer(expected, failing)
    {
        let _ = write!(
            text,
            "; no other operation had written {}",
            explainer.value(expected)
        );
    }
    if only_node {
        let node = &history.nodes[explainer.operation(failing).node].name;
        let _ = write!(
            text,
            ". Without the reads of {node}, the key's history is linearizable"
        );
    }
    let caused_by_rejection = violation.rejections == Rejections::Essential;
    if caused_by_rejection {
        text.push_str(
            ". Maelstrom would accept the history of this key: it does not check rejected operations",
        );
    } else if let Some(guarantees) = explainer.weaker_guarantees() {
        text.push_str(". ");
        text.push_str(&guarantees);
    }
    let hidden = shown.len().saturating_sub(MAX_DRAWN_OPERATIONS);
    if hidden > 0 {
        let hidden = counted(hidden as u64, "earlier operation", "earlier operations");
        let _ = write!(text, "\n  ({hidden} not shown; see the JSON results)");
    }
    text.push_str(&explainer.draw(&shown[hidden..], failing, failed_source.as_ref()));
    let blamed = failing.operation as usize;
    let others = shown
        .iter()
        .map(|entry| entry.operation as usize)
        .chain(failed_source.iter().map(|source| source.write.operation));
    let operation = explainer.operation(failing);
    let register = timeline::build(
        history,
        accesses,
        &entries,
        &calls,
        &excerpt,
        only_node,
        failed_source.as_ref(),
    );
    Anomaly::new(
        if caused_by_rejection {
            WRONGLY_REJECTED
        } else {
            NOT_LINEARIZABLE
        },
        text,
    )
    .with_value(accesses.keys.text(violation.key))
    .with_counterexample(Counterexample::Register(register))
    .with_node(history, operation.node)
    .with_time(operation.completed.unwrap_or(operation.invoked))
    .with_operations(std::iter::once(blamed).chain(others).unique())
}

/// Returns the anomaly for a key whose search ran out of budget at position `before`.
pub(super) fn undecided(
    history: &History,
    accesses: &Accesses,
    key: ValueId,
    before: Position,
) -> Anomaly {
    let entries = key_entries(accesses, key);
    let linearized =
        (entries.iter()).filter(|entry| entry.call.end.is_some_and(|end| end < before));
    let linearized = linearized.count() as u64;
    let last = entries.iter().find(|entry| entry.call.end == Some(before));
    let time = last.and_then(|entry| history.operations[entry.operation as usize].completed);
    let name = accesses.keys.text(key);
    let text = format!(
        "key {}: too many concurrent operations to search all orders; linearized {} of {}",
        short(name),
        linearized,
        counted(entries.len() as u64, "operation", "operations"),
    );
    let anomaly = Anomaly::new("undecided", text).with_value(name);
    match time {
        Some(time) => anomaly.with_time(time),
        None => anomaly,
    }
}

fn key_entries(accesses: &Accesses, key: ValueId) -> &[KeyAccess] {
    let entries = &accesses.entries;
    let begin = entries.partition_point(|entry| entry.key < key);
    let end = entries.partition_point(|entry| entry.key <= key);
    &entries[begin..end]
}

/// One operation in the diagram.
struct Row<'a> {
    /// The index in [`History::operations`].
    operation: usize,
    label: String,
    call: &'a Call<Access>,
}

struct Explainer<'a> {
    history: &'a History,
    accesses: &'a Accesses,
    /// The accesses of the key, in invocation order.
    entries: &'a [KeyAccess],
}

impl<'a> Explainer<'a> {
    fn operation(&self, entry: &KeyAccess) -> &'a Operation {
        &self.history.operations[entry.operation as usize]
    }

    fn value(&self, value: Value) -> String {
        short(self.accesses.values.text(value))
    }

    /// Describes which weaker guarantees hold. Returns `None` if the values are not unique.
    ///
    /// Sequential consistency is not compositional, so the claim is limited to this key.
    fn weaker_guarantees(&self) -> Option<String> {
        let accepted: Vec<&KeyAccess> = self
            .entries
            .iter()
            .filter(|entry| !entry.rejected)
            .collect();
        let calls: Vec<_> = accepted.iter().map(|entry| entry.call.clone()).collect();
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

        let mut description = "The history is not sequentially consistent either".to_owned();
        let violations = session_guarantees::find_violations(&calls, &processes);
        for (regression, first, second, guarantee) in [
            (
                violations.monotonic_reads,
                "read",
                "then",
                "monotonic reads",
            ),
            (
                violations.read_your_writes,
                "wrote",
                "then read",
                "read-your-writes",
            ),
        ] {
            if let Some(regression) = regression {
                let _ = write!(
                    description,
                    "; c{} {first} {} and {second} the older value {} (violates {guarantee})",
                    self.operation(accepted[regression.read]).client,
                    self.value(regression.newer),
                    self.value(regression.older),
                );
            }
        }
        Some(description)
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
        let error = match &operation.cause {
            Some(cause) if !cause.kind.is_empty() => {
                format!(" with {}", short(cause.kind.as_str()))
            }
            _ => String::new(),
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

    /// Returns a short label for an operation in the diagram.
    fn label(&self, access: Access) -> String {
        match access {
            Access::Read(value) => format!("read {}", self.value(value)),
            Access::Write(value) => format!("write {}", self.value(value)),
            Access::Cas(from, to) => format!("cas {} to {}", self.value(from), self.value(to)),
            Access::FailedCas(from) => format!("cas {} rejected", self.value(from)),
        }
    }

    fn describe(&self, entry: &KeyAccess) -> String {
        let operation = self.operation(entry);
        let node = &self.history.nodes[operation.node].name;
        let key = match self.accesses.keys.text(entry.key) {
            NO_KEY => "the register".to_owned(),
            key => format!("key {}", short(key)),
        };
        let error = operation.cause.as_ref();
        let is_missing_key = error.is_some_and(|error| error.kind == KEY_DOES_NOT_EXIST);
        let action = match entry.call.operation {
            Access::Read(_) if entry.rejected => format!("reported that {key} does not exist"),
            Access::Read(value) => {
                format!("returned {} for a read of {key}", self.value(value))
            }
            Access::Write(value) => format!("wrote {} to {key}", self.value(value)),
            Access::Cas(from, to) => {
                let (from, to) = (self.value(from), self.value(to));
                format!("set {key} from {from} to {to}")
            }
            Access::FailedCas(from) if is_missing_key => {
                let from = self.value(from);
                format!("rejected a cas from {from} because {key} does not exist")
            }
            Access::FailedCas(from) => {
                format!(
                    "rejected a cas of {key} because the value was not {}",
                    self.value(from)
                )
            }
        };
        if self.history.untimed {
            return format!("{node} {action} (operation {})", entry.operation);
        }
        format!(
            "{node} {action} (invoked at {}, completed at {})",
            timestamp(operation.invoked),
            timestamp(operation.completed.unwrap_or(operation.invoked)),
        )
    }

    /// Returns `true` if another operation that writes `value` was invoked before `reader`
    /// completed.
    fn has_writer(&self, value: Value, reader: &KeyAccess) -> bool {
        self.entries.iter().any(|entry| {
            entry.call.operation.written() == Some(value)
                && Some(entry.call.begin) < reader.call.end
                && entry.operation != reader.operation
        })
    }

    /// Draws one row per operation, with a column for each invocation and completion in order.
    /// Marks the row of `failing` if it is not the last one.
    fn draw(
        &self,
        shown: &[&KeyAccess],
        failing: &KeyAccess,
        failed_source: Option<&FailedSource>,
    ) -> String {
        let mut rows: Vec<Row> = shown
            .iter()
            .map(|entry| self.row(entry.operation as usize, &entry.call))
            .collect();
        if let Some(FailedSource { write, .. }) = failed_source {
            let mut row = self.row(write.operation, &write.call);
            row.label.push_str(" (failed)");
            // A rejected cas may already have a row.
            rows.retain(|other| other.operation != row.operation);
            rows.push(row);
            rows.sort_by_key(|row| row.operation);
        }

        let begins = rows.iter().map(|row| row.call.begin);
        let ends = rows.iter().filter_map(|row| row.call.end);
        let mut positions: Vec<Position> = begins.chain(ends).collect();
        positions.sort_unstable();
        positions.dedup();
        let column = |position| positions.partition_point(|&other| other < position) * EVENT_WIDTH;
        let widths = rows.iter().map(|row| row.label.chars().count());
        let width = widths.max().unwrap_or(0);

        let mut text = String::new();
        for (index, row) in rows.iter().enumerate() {
            let begin = column(row.call.begin);
            let track = match row.call.end {
                Some(end) => format!("|{}|", "-".repeat(column(end) - begin - 1)),
                None => format!("|{}", "·".repeat(positions.len() * EVENT_WIDTH - begin - 1)),
            };
            let _ = write!(text, "\n  {:width$}  {:begin$}{track}", row.label, "");
            if row.operation == failing.operation as usize && index + 1 < rows.len() {
                text.push_str(" ✗");
            }
        }
        text
    }

    fn row<'c>(&self, operation: usize, call: &'c Call<Access>) -> Row<'c> {
        let client = self.history.operations[operation].client;
        Row {
            operation,
            label: format!("c{client} {}", self.label(call.operation)),
            call,
        }
    }
}
