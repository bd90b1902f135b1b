//! Encodes the client operations of a run as columns.

use std::borrow::Cow;

use rustc_hash::FxHashMap;
use swelkie_protocol::text::grouped;
use swelkie_store::archive::{Completion, Operations, Role};

use super::columns::Columns;
use super::data::Endpoints;

/// The maximum length of a value, in bytes. Longer values are truncated.
const MAX_VALUE_BYTES: usize = 16 << 10;
/// The length to which values are truncated once the size budget for all values is exhausted.
const OVER_BUDGET_BYTES: usize = 64;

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

    /// Charges `text` to the budget and returns it, truncated if it is too long.
    fn fit<'a>(&mut self, text: &'a str) -> Cow<'a, str> {
        let max_bytes = if self.remaining > 0 {
            MAX_VALUE_BYTES
        } else {
            OVER_BUDGET_BYTES
        };
        if text.len() <= max_bytes {
            self.remaining = self.remaining.saturating_sub(text.len());
            return Cow::Borrowed(text);
        }
        self.truncated += 1;
        let kept = truncate(text, max_bytes);
        self.remaining = self.remaining.saturating_sub(kept.len());
        Cow::Owned(kept)
    }
}

/// Truncates `text` to at most `max_bytes` bytes and appends its original length.
pub(super) fn truncate(text: &str, max_bytes: usize) -> String {
    let end = (0..=max_bytes)
        .rev()
        .find(|&index| text.is_char_boundary(index));
    let end = end.unwrap_or_default();
    format!("{}… ({} bytes)", &text[..end], grouped(text.len() as u64))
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
    let mut functions = Vec::new();
    let mut indices = FxHashMap::default();
    let f = all.iter().map(|operation| {
        *indices.entry(&*operation.f).or_insert_with(|| {
            functions.push(operation.f.clone());
            functions.len() as u64 - 1
        })
    });
    columns.add_plain("operation.f", f);
    // A foreign history line may have a non-numeric process. Clamp its placeholder to a value that
    // JavaScript represents exactly.
    let process = |process: u64| process.min(1 << 53);
    columns.add_plain(
        "operation.process",
        all.iter().map(|operation| process(operation.process)),
    );
    let nodes = all
        .iter()
        .map(|operation| u64::from(endpoints.intern(&operation.node, Role::Unknown)));
    columns.add_plain("operation.node", nodes.collect::<Vec<_>>());
    let clients = all
        .iter()
        .map(|operation| u64::from(endpoints.intern(&operation.client, Role::Client)));
    columns.add_plain("operation.client", clients.collect::<Vec<_>>());
    columns.add_deltas(
        "operation.invoked",
        all.iter().map(|operation| operation.invoked),
    );
    // The duration plus one, or 0 if the operation is pending.
    let durations = all.iter().map(|operation| {
        let completed = operation.completed?;
        Some(completed.saturating_sub(operation.invoked) + 1)
    });
    columns.add_plain(
        "operation.duration",
        durations.map(Option::unwrap_or_default),
    );
    columns.add_plain(
        "operation.outcome",
        all.iter()
            .map(|operation| outcome_code(operation.completion)),
    );
    columns.add_plain(
        "operation.recovery",
        all.iter().map(|operation| u64::from(operation.recovery)),
    );
    // Inputs get the budget first, because they are short, whereas the results of reads are long.
    let inputs = all
        .iter()
        .map(|operation| budget.fit(operations.input(operation)));
    columns.add_strings(("operation.input", "operation.input.length"), inputs);
    let outputs = all.iter().map(|operation| match operation.completion {
        Completion::Ok => budget.fit(operations.output(operation)),
        // The completion of an unsuccessful operation only repeats its input.
        _ => Cow::Borrowed(""),
    });
    columns.add_strings(("operation.output", "operation.output.length"), outputs);
    let errors = all.iter().map(|operation| match &operation.error {
        Some((kind, description)) if description.is_empty() => budget.fit(kind),
        Some((kind, description)) => {
            Cow::Owned(budget.fit(&format!("{kind}: {description}")).into_owned())
        }
        None => Cow::Borrowed(""),
    });
    columns.add_strings(("operation.error", "operation.error.length"), errors);
    functions
}

fn outcome_code(completion: Completion) -> u64 {
    match completion {
        Completion::Ok => 0,
        Completion::Fail => 1,
        Completion::Info => 2,
        Completion::Pending => 3,
    }
}
