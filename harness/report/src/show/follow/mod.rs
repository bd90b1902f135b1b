//! Follows one value through a run, for `swelkie show --follow-value`: the request that added it,
//! its path between nodes, where it was lost, and which final reads contain it.
//!
//! ```text
//!   c3 → n0           1.210 s            message 12      a client sent the value to n0
//!   ├─ n0 → n1        1.310 s  +100 ms   message 15      n1 received it from n0
//!   │  └─ n1 → n4     …
//!   └─ n0 → n2        …
//! ```

mod format;
mod text;
mod tree;

use std::io;

use serde::Serialize;
use serde_json::value::RawValue;
use swelkie_analysis::causes::explain_stored_value;
use swelkie_analysis::propagation::{Path, Selection, StoredValues};
use swelkie_checkers::set::Presence;
use swelkie_checkers::{History, Nanos, ValueId, ValueTable};
use swelkie_protocol::text::excerpt;
use swelkie_store::archive::{Archive, Completion, Operations, StoredOperation};

use super::value;

pub use text::render;

/// Maximum length of a node's name in an error message.
const MAX_NAME_CHARS: usize = 64;

/// Everything that a run recorded about one value.
#[derive(Clone, Debug, Serialize)]
pub struct ValueTrace {
    /// The value, as JSON text.
    pub value: String,
    /// The client requests that added the value.
    pub requests: Vec<AddRequest>,
    /// The first read that returned the value, if no client added it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub first_read: Option<FirstRead>,
    /// The propagation path, or `None` if it cannot be derived from the recorded messages.
    pub path: Option<Path>,
    /// The checker's decision for each node, or nothing if the results do not list the value.
    pub nodes: Vec<NodeState>,
    /// The node that the output is restricted to, if any.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    /// The reasons why final reads lack the value, with one paragraph for each cause.
    pub explanation: Vec<String>,
    /// Caveats about the analysis.
    pub notes: Vec<String>,
}

/// A client request to add the value.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct AddRequest {
    /// The index of the operation in the history.
    pub op: usize,
    /// The client that sent the request.
    pub client: String,
    /// The node that the request was sent to.
    pub node: String,
    /// The invocation time.
    pub invoked_ns: Nanos,
    /// The completion time, or `None` if the operation is pending.
    pub completed_ns: Option<Nanos>,
    /// The outcome, which is serialized as `ok`, `fail`, `info` or `pending`.
    pub outcome: Completion,
    /// The error kind and description, if the operation did not succeed.
    pub error: Option<(String, String)>,
}

/// The first read that returned a value which no client added.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct FirstRead {
    /// The index of the operation in the history.
    pub op: usize,
    /// The node that was read.
    pub node: String,
    /// The completion time of the read.
    pub at_ns: Nanos,
}

/// The state of the value on one node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct NodeState {
    /// The name of the node.
    pub node: String,
    /// The checker's decision.
    pub presence: Presence,
}

/// An error from [`ValueTrace::read`]. Values and names are already escaped.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The run's clients added no values.
    #[error("the run has no values to follow; expected a broadcast or g-set run")]
    NoValues,
    /// No client added or read the requested value.
    #[error("value {value} is not among the {count} values of this run; the nearest: {}", .nearest.join(", "))]
    UnknownValue {
        /// The requested value.
        value: String,
        /// The number of values in the run.
        count: usize,
        /// The most similar values, nearest first.
        nearest: Vec<String>,
    },
    /// The requested node is not part of the run.
    #[error("there is no node {node}; the run's nodes are {}", .nodes.join(", "))]
    UnknownNode {
        /// The requested node.
        node: String,
        /// The run's nodes.
        nodes: Vec<String>,
    },
    /// The run's files cannot be read.
    #[error(transparent)]
    Io(#[from] io::Error),
}

impl ValueTrace {
    /// Follows the value that `text` names, either as JSON or as a bare string. If `node` is given,
    /// the output is restricted to that node.
    ///
    /// # Errors
    /// Returns an error if the run has no such value or node, or if its files cannot be read.
    pub fn read(archive: &Archive, text: &str, node: Option<&str>) -> Result<ValueTrace, Error> {
        let operations = archive.operations()?;
        let mut stored = StoredValues::new(archive, &operations);
        let mut history = stored.history.clone();
        let traced_values = history
            .values
            .len()
            .saturating_sub(stored.whereabouts.others.len());
        // Search the results of reads only if the workload reads sets of values. The reads of other
        // workloads may return lists too, but their elements are not values that can be followed.
        let reads_sets = traced_values > 0 || !archive.report.values.is_empty();
        let value_id = match value::find(text, &history) {
            Err(error) if reads_sets => {
                intern_all_values(&operations, &mut history.values)?;
                value::find(text, &history).map_err(|_| error)?
            }
            found => found?,
        };
        let nodes = archive.report.nodes();
        let node_index = node.map(|node| find_node(node, nodes)).transpose()?;

        let json = history.values.text(value_id);
        let mut trace = ValueTrace {
            requests: add_requests(&operations, &history, value_id),
            first_read: None,
            path: None,
            nodes: nodes
                .iter()
                .enumerate()
                .map(|(index, name)| NodeState {
                    node: name.clone(),
                    presence: stored.whereabouts.get(value_id, index),
                })
                .collect(),
            node: node.map(str::to_owned),
            explanation: Vec::new(),
            notes: Vec::new(),
            value: json.to_owned(),
        };
        if value_id as usize >= stored.history.values.len() {
            trace.nodes.clear();
        }

        let journal = archive.directory.join("messages.jsonl");
        if trace.requests.is_empty() {
            trace.first_read = find_first_read(&operations, json, node)?;
        } else if value_id as usize >= traced_values {
            let note = "the propagation path is unknown: the value was added after the final reads";
            trace.notes.push(note.to_owned());
        } else if journal.metadata().is_ok_and(|file| file.len() > 0) {
            let values = [json];
            let selection = Selection::Values(&values);
            // `u64::MAX` lifts the limit above which a journal is not analyzed.
            let propagation = stored.trace(selection, u64::MAX)?;
            trace.path = propagation.path(value_id);
            trace.notes.extend_from_slice(propagation.warnings());
            if trace.path.is_some() {
                let selected = match node_index {
                    Some(index) => vec![index],
                    None => (0..nodes.len()).collect(),
                };
                trace.explanation = explain_stored_value(stored, &propagation, value_id, selected)?;
            }
        } else {
            let note = "the propagation path is unknown: the run recorded no messages";
            trace.notes.push(note.to_owned());
        }
        Ok(trace)
    }

    /// Returns `true` if there were requests to add the value, and all of them failed.
    fn has_failed(&self) -> bool {
        let mut requests = self.requests.iter();
        !self.requests.is_empty() && requests.all(|request| request.outcome == Completion::Fail)
    }

    /// Returns `true` if the output includes `node`.
    fn is_selected(&self, node: &str) -> bool {
        self.node.as_ref().is_none_or(|selected| selected == node)
    }
}

fn find_node(node: &str, nodes: &[String]) -> Result<usize, Error> {
    let index = nodes.iter().position(|name| name == node);
    index.ok_or_else(|| Error::UnknownNode {
        node: excerpt(node, MAX_NAME_CHARS),
        nodes: nodes
            .iter()
            .map(|name| excerpt(name, MAX_NAME_CHARS))
            .collect(),
    })
}

fn is_add(operation: &StoredOperation) -> bool {
    matches!(&*operation.f, "broadcast" | "add")
}

fn is_successful_read(operation: &StoredOperation) -> bool {
    operation.f == "read" && operation.completion == Completion::Ok
}

/// Adds to `values` every value that a verdict can name. Besides the values whose paths are traced,
/// these are the values that were added after the final reads (in the progress phase), and the
/// values that a read returned although no client added them.
fn intern_all_values(operations: &Operations, values: &mut ValueTable) -> io::Result<()> {
    // A text that is not a valid value cannot be followed.
    for operation in &operations.all {
        if is_add(operation) {
            _ = values.intern(&operation.input);
        } else if is_successful_read(operation) {
            let output = operations.output(operation)?;
            let items: Vec<&RawValue> = serde_json::from_str(&output).unwrap_or_default();
            for item in items {
                _ = values.intern(item.get());
            }
        }
    }
    Ok(())
}

fn add_requests(operations: &Operations, history: &History, value_id: ValueId) -> Vec<AddRequest> {
    let mut values = history.values.clone();
    let mut found = Vec::new();
    for operation in &operations.all {
        if !is_add(operation) || values.intern(&operation.input).ok() != Some(value_id) {
            continue;
        }
        found.push(AddRequest {
            op: operation.op,
            client: operation.client.clone(),
            node: operation.node.clone(),
            invoked_ns: operation.invoked,
            completed_ns: operation.completed,
            outcome: operation.completion,
            error: operation.error.clone(),
        });
    }
    found
}

/// Finds the read that was the first to return `value`, on `node` or on any node.
fn find_first_read(
    operations: &Operations,
    value: &str,
    node: Option<&str>,
) -> io::Result<Option<FirstRead>> {
    let mut reads: Vec<&StoredOperation> = operations
        .all
        .iter()
        .filter(|read| is_successful_read(read) && node.is_none_or(|node| read.node == node))
        .collect();
    reads.sort_by_key(|read| read.completed);

    for read in reads {
        if contains(&operations.output(read)?, value) == Some(true) {
            return Ok(Some(FirstRead {
                op: read.op,
                node: read.node.clone(),
                at_ns: read.completed.unwrap_or(read.invoked),
            }));
        }
    }
    Ok(None)
}

/// Returns `true` if the JSON array `list` contains `value`, or `None` if `list` is not an array.
fn contains(list: &str, value: &str) -> Option<bool> {
    let values: Vec<&RawValue> = serde_json::from_str(list).ok()?;
    let mut table = ValueTable::default();
    let wanted = table.intern(value).ok()?;
    Some(
        values
            .iter()
            .any(|item| table.intern(item.get()).ok() == Some(wanted)),
    )
}
