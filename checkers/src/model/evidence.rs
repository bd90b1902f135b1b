//! Explains why the operations of a key do not fit a model.

use std::fmt::Write as _;

use swelkie_protocol::text::{counted, excerpt, grouped, short};

use super::keys::Key;
use super::search::{Call, DeadEnd};
use super::{Completion, OperationText};
use crate::counterexample::{
    Action, Counterexample, Origin, Reason, Register, RegisterOperation, value_text,
};
use crate::diagram::{Row, completion_position, draw, invocation_position};
use crate::history::History;
use crate::kinds::AnomalyKind;
use crate::verdict::Anomaly;

/// The maximum number of refused operations that are shown, and of unused indeterminate ones.
const MAX_UNPLACED: usize = 3;
/// The maximum number of operations of the valid order in the text. The report draws more.
const MAX_ORDER_IN_TEXT: usize = 5;
/// The maximum length of a value within a sentence, in characters.
const MAX_QUOTED_CHARS: usize = 200;

/// Returns the anomaly for a key that is not linearizable. The first operation that it cites is the
/// one that fits into no valid order.
pub(super) fn violation<T>(history: &History, key: &Key<T>, end: &DeadEnd) -> Anomaly {
    let offender = key.calls[end.refused[0]].index;
    let operation = &history.operations[offender];
    let register = counterexample(history, key, end);

    let node = &history.nodes[operation.node].name;
    let mut text = format!(
        "{node} answered {} ({}{})",
        label(history, offender),
        history.cite(offender),
        history.when("at", operation.end_time()),
    );
    let scope = match &key.name {
        Some(name) => format!(" on key {}", short(name)),
        None => String::new(),
    };
    let last_state = end.order.last().map_or(&end.initial, |(_, state)| state);
    let _ = write!(
        text,
        ", which no order of the operations{scope} explains. The longest order that the model allows \
         has {} and ends in the state {}, which the operations marked ✗ cannot follow{}",
        counted(
            (end.omitted + end.order.len()) as u64,
            "operation",
            "operations"
        ),
        excerpt(last_state, MAX_QUOTED_CHARS),
        diagram(history, key, end),
    );

    if !end.unused.is_empty() && !end.has_allowed_optional {
        text += "\nnote: the model allowed no indeterminate operation in any state; it should allow \
                 one wherever some result is possible";
    }

    // Cite only completed operations. Reports show all events since the earliest cited operation,
    // and an indeterminate one may be very old.
    let completed = register
        .operations
        .iter()
        .filter(|other| other.end.is_some());
    let others = completed.map(|other| other.origin.index);
    let anomaly = Anomaly::new(AnomalyKind::NotLinearizable, text)
        .with_node(history, operation.node)
        .with_time(operation.end_time())
        .with_operations([offender])
        .with_operations(others.filter(|&index| index != offender));
    Anomaly {
        value: key.name.clone(),
        ..anomaly.with_counterexample(Counterexample::Register(register))
    }
}

/// Returns the anomaly for a key whose search gave up after it had linearized `progress` calls.
/// `more_steps` tells the user how to raise the budget. It is `None` if that would not help.
pub(super) fn undecided<T>(key: &Key<T>, progress: usize, more_steps: Option<String>) -> Anomaly {
    let completed = key.calls.iter().filter(|call| call.completion.is_some());
    let completed = completed.count();
    let mut text = format!(
        "too many orders to search; linearized {} of {}, with {} indeterminate\n\
         help: use fewer clients or a shorter history, or divide the operations among more keys",
        grouped(progress as u64),
        counted(
            completed as u64,
            "completed operation",
            "completed operations"
        ),
        grouped((key.calls.len() - completed) as u64),
    );
    if let Some(advice) = more_steps {
        let _ = write!(text, "\nhelp: to allow more work, {advice}");
    }
    if let Some(name) = &key.name {
        text = format!("key {}: {text}", short(name));
    }
    Anomaly {
        value: key.name.clone(),
        ..Anomaly::new(AnomalyKind::Undecided, text)
    }
}

/// Describes an operation, such as `get "x" → 3`. Leaves out an input or result that is empty, and
/// a result that repeats the input.
pub(super) fn label(history: &History, index: usize) -> String {
    let operation = &history.operations[index];
    let mut label = short(operation.f);
    let Some(text) = OperationText::new(history, operation) else {
        return label;
    };

    let has_input = !matches!(&*text.input, "null" | "{}");
    if has_input {
        let _ = write!(label, " {}", short(&*text.input));
    }
    match &text.completion {
        // Jepsen repeats the input as the result of a write.
        Completion::Ok(output) if output == "{}" || (has_input && *output == text.input) => {}
        Completion::Ok(output) => label = format!("{label} → {}", short(&**output)),
        Completion::Fail(error) => label = format!("{label} → {}", short(error.as_str())),
        Completion::Info => {}
    }
    label
}

/// Returns the first refused calls, and the latest unused ones.
fn shown_unplaced(end: &DeadEnd) -> (&[usize], &[usize]) {
    let refused = &end.refused[..end.refused.len().min(MAX_UNPLACED)];
    let unused = &end.unused[end.unused.len().saturating_sub(MAX_UNPLACED)..];
    (refused, unused)
}

fn counterexample<T>(history: &History, key: &Key<T>, end: &DeadEnd) -> Register {
    let (refused, unused) = shown_unplaced(end);
    let ordered = end.order.iter().map(|(call, state)| (call, Some(state)));
    let unplaced = refused.iter().chain(unused).map(|call| (call, None));

    let mut operations = Vec::new();
    for (&call, state) in ordered.chain(unplaced) {
        let call = &key.calls[call];
        operations.push(RegisterOperation {
            origin: Origin::new(history, call.index),
            action: Action::Step {
                label: label(history, call.index),
                state: state.map(|state| value_text(state)),
            },
            begin: invocation_position(&history.operations[call.index]),
            end: call.completion.map(completion_position),
        });
    }
    operations.sort_by_key(|operation| operation.origin.index);

    let index = |&call: &usize| key.calls[call].index;
    Register {
        key: key.name.as_deref().map(value_text),
        initial: Some(value_text(&end.initial)),
        operations,
        failed_write: None,
        omitted: end.omitted,
        offender: index(&refused[0]),
        reason: Reason::Refused {
            others: refused[1..].iter().map(index).collect(),
        },
        order: end.order.iter().map(|(call, _)| index(call)).collect(),
    }
}

/// Draws the end of the valid order, in that order, followed by the calls that are not part of it.
fn diagram<T>(history: &History, key: &Key<T>, end: &DeadEnd) -> String {
    let (refused, unused) = shown_unplaced(end);
    let skipped = end.order.len().saturating_sub(MAX_ORDER_IN_TEXT);

    let mut marked: Vec<(String, usize)> = Vec::new();
    for (position, &(call, _)) in end.order.iter().enumerate().skip(skipped) {
        marked.push((format!("{}.", end.omitted + position + 1), call));
    }
    marked.extend(unused.iter().map(|&call| ("?".to_owned(), call)));
    marked.extend(refused.iter().map(|&call| ("✗".to_owned(), call)));

    let width = marked.iter().map(|(mark, _)| mark.chars().count()).max();
    let rows: Vec<Row> = marked
        .iter()
        .map(|(mark, call)| row(history, &key.calls[*call], mark, width.unwrap_or(0)))
        .collect();
    draw(&rows, None)
}

fn row<T>(history: &History, call: &Call<T>, mark: &str, mark_width: usize) -> Row {
    let operation = &history.operations[call.index];
    let node = &history.nodes[operation.node].name;
    let label = label(history, call.index);
    let prefix = history.row_prefix(call.index);
    Row {
        gap: None,
        operation: call.index,
        label: format!(
            "{mark:>mark_width$} {prefix}c{} ({node}) {label}",
            operation.client
        ),
        begin: invocation_position(operation),
        end: call.completion.map(completion_position),
    }
}
