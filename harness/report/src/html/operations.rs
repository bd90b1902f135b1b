//! Encodes the client operations of a run as columns.

use std::collections::BTreeMap;

use rustc_hash::FxHashMap;
use swelkie_checkers::Anomaly;
use swelkie_checkers::shorten::shorten;
use swelkie_protocol::text::{grouped, truncate_bytes};
use swelkie_store::archive::{Completion, Operations, Role, StoredOperation};

use super::columns::Columns;
use super::index::Endpoints;

/// The maximum length of a value, in bytes. Longer values are truncated.
const MAX_VALUE_BYTES: usize = 16 << 10;
/// The length to which values are truncated once the size budget for all values is exhausted.
const OVER_BUDGET_BYTES: usize = 64;
/// The length above which the result of an operation is shortened where it proves an anomaly.
const CITED_BYTES: usize = 100;
/// The limit up to which JavaScript represents every integer exactly. Larger process numbers are
/// capped at this value.
const MAX_PROCESS: u64 = 1 << 53;

/// A size budget for the inputs, outputs and errors of operations.
pub(crate) struct ValueBudget {
    /// Remaining budget in bytes.
    remaining: usize,
    /// Number of values that were truncated.
    pub truncated: usize,
}

impl ValueBudget {
    pub(super) fn new(remaining: usize) -> ValueBudget {
        ValueBudget {
            remaining,
            truncated: 0,
        }
    }

    /// Returns the length to which the next value is truncated.
    fn max_bytes(&self) -> usize {
        if self.remaining > 0 {
            MAX_VALUE_BYTES
        } else {
            OVER_BUDGET_BYTES
        }
    }

    /// Charges `text` to the budget and returns it, truncated if it is too long.
    fn fit(&mut self, text: &str) -> String {
        self.charge(
            truncate_bytes(text, self.max_bytes()).to_owned(),
            text.len(),
        )
    }

    /// Charges and returns the part that is `kept` of a value of `len` bytes.
    fn charge(&mut self, mut kept: String, len: usize) -> String {
        if kept.len() < len {
            self.truncated += 1;
            kept = mark_truncated(&kept, len);
        }
        self.remaining = self.remaining.saturating_sub(kept.len());
        kept
    }
}

/// Truncates `text` to at most `max_bytes` bytes and appends its original length.
pub(super) fn truncate(text: &str, max_bytes: usize) -> String {
    mark_truncated(truncate_bytes(text, max_bytes), text.len())
}

fn mark_truncated(kept: &str, len: usize) -> String {
    format!("{kept}… ({} bytes)", grouped(len as u64))
}

/// Adds one column for each field of an operation. Returns the function names that the
/// `operation.f` column indexes.
pub(super) fn add(
    columns: &mut Columns,
    operations: &Operations,
    endpoints: &mut Endpoints,
    budget: &mut ValueBudget,
) -> Vec<String> {
    let all = &operations.all;
    let functions = add_functions(columns, all);

    // JavaScript cannot represent larger process numbers exactly.
    let processes = all
        .iter()
        .map(|operation| operation.process.min(MAX_PROCESS));
    columns.add_plain("operation.process", processes);

    // The run's nodes are interned already. The role applies only to a name that is not among them.
    let nodes = all
        .iter()
        .map(|operation| endpoints.intern(&operation.node, Role::Unknown));
    columns.add_plain("operation.node", nodes.map(u64::from));
    let clients = all
        .iter()
        .map(|operation| endpoints.intern(&operation.client, Role::Client));
    columns.add_plain("operation.client", clients.map(u64::from));

    columns.add_deltas(
        "operation.invoked",
        all.iter().map(|operation| operation.invoked),
    );
    let durations = all
        .iter()
        .map(|operation| Some(operation.completed?.saturating_sub(operation.invoked)));
    columns.add_optional("operation.duration", durations);

    let outcomes = all
        .iter()
        .map(|operation| outcome_code(operation.completion));
    columns.add_plain("operation.outcome", outcomes);
    let in_recovery = all.iter().map(|operation| u64::from(operation.recovery));
    columns.add_plain("operation.recovery", in_recovery);

    add_texts(columns, operations, budget);
    functions
}

/// Adds the `operation.f` column, and returns the function names that it indexes.
fn add_functions(columns: &mut Columns, operations: &[StoredOperation]) -> Vec<String> {
    let mut names = Vec::new();
    let mut indices = FxHashMap::default();
    let column = operations.iter().map(|operation| {
        *indices.entry(&*operation.f).or_insert_with(|| {
            names.push(operation.f.clone());
            names.len() as u64 - 1
        })
    });
    columns.add_plain("operation.f", column);
    names
}

/// Adds the inputs, outputs and errors, which are truncated to fit `budget`.
fn add_texts(columns: &mut Columns, operations: &Operations, budget: &mut ValueBudget) {
    let all = &operations.all;

    // Inputs get the budget first, because they are short, whereas the results of reads are long.
    let inputs = all.iter().map(|operation| budget.fit(&operation.input));
    columns.add_strings("operation.input", inputs);

    let outputs = all.iter().map(|operation| match operation.completion {
        Completion::Ok => {
            // Show a result that can no longer be read as truncated.
            let kept = operations.output_prefix(operation, budget.max_bytes());
            budget.charge(kept.unwrap_or_default(), operation.output_len)
        }
        // Store no output for an unsuccessful operation, because its completion only repeats its
        // input.
        _ => String::new(),
    });
    columns.add_strings("operation.output", outputs);

    let errors = all
        .iter()
        .map(|operation| budget.fit(&error_text(operation)));
    columns.add_strings("operation.error", errors);
}

/// Returns the long results of the operations of `anomaly`, shortened, by the operation's position.
pub(super) fn cited_results(anomaly: &Anomaly, operations: &Operations) -> BTreeMap<usize, String> {
    let results = anomaly.operations.iter().filter_map(|&position| {
        let operation = operations.all.get(position)?;
        if operation.completion != Completion::Ok || operation.output_len <= CITED_BYTES {
            return None;
        }
        let json = operations
            .output_prefix(operation, operation.output_len)
            .ok()?;
        Some((
            position,
            shorten(&json, CITED_BYTES, anomaly.value.as_deref(), &anomaly.text),
        ))
    });
    results.collect()
}

/// Formats the error of an operation, or returns an empty string if it has none.
fn error_text(operation: &StoredOperation) -> String {
    match &operation.error {
        Some((kind, description)) if description.is_empty() => kind.clone(),
        Some((kind, description)) => format!("{kind}: {description}"),
        None => String::new(),
    }
}

fn outcome_code(completion: Completion) -> u64 {
    match completion {
        Completion::Ok => 0,
        Completion::Fail => 1,
        Completion::Info => 2,
        Completion::Pending => 3,
    }
}
