//! Renders a transaction anomaly: its cycles as graphs, or else its transactions as a table.

use itertools::Itertools as _;
use maud::{Html, html};
use swelkie_checkers::counterexample::{Cycle, DependencyKind, Step, Transaction, Transactions};
use swelkie_checkers::shorten::shorten;
use swelkie_checkers::{Anomaly, AnomalyKind, Phenomenon};
use swelkie_protocol::text::{counted, list};

use super::{Parts, abbreviate, client_and_node, cycle, interval, name, outcome};
use crate::summary::safe;

/// The number of cycles that are visible at first. The others are collapsed.
const OPEN_CYCLES: usize = 2;
/// The maximum length of a value in the table, if it belongs to the anomaly's key.
const MAX_VALUE_CHARS: usize = 200;
/// The length above which a value in a graph is shortened.
const MAX_DRAWN_BYTES: usize = 24;
/// The table shows a step on another key only if it is among this many first steps of its
/// transaction.
const MAX_OTHER_STEPS: usize = 12;
/// The maximum number of transactions in a heading, and of assumptions in the title of a case.
const MAX_HEADING_TRANSACTIONS: usize = 4;
const MAX_ASSUMPTIONS: usize = 6;

/// Renders the caption and the graphs or the table.
pub(super) fn render(anomaly: &Anomaly, group: &Transactions) -> Parts {
    // An anomaly that is not a cycle has no graph, so the checker's own sentence explains it.
    let count = group.cycles.len() + group.omitted;
    let explanation = match count {
        0 => anomaly.text.lines().next().unwrap_or_default(),
        1 => {
            "Each transaction must come before the one that its arrow points to, so none of them \
              can be first."
        }
        _ => {
            "The history does not show the order of some writes, but every possible order leads \
              to a forbidden cycle."
        }
    };
    let body = if count == 0 {
        table(
            &shortened(anomaly, group, MAX_VALUE_CHARS).transactions,
            group.key.as_deref(),
        )
    } else {
        cycles(anomaly, group)
    };

    Parts {
        explanation: html! { (safe(explanation)) },
        body,
    }
}

/// Returns `group` with each value of more than `max` bytes reduced to what `anomaly` says about it.
fn shortened(anomaly: &Anomaly, group: &Transactions, max: usize) -> Transactions {
    let edges = group.cycles.iter().flat_map(|cycle| &cycle.edges);
    let mut sentences = anomaly
        .text
        .lines()
        .take(1)
        .chain(edges.map(|edge| &*edge.text));
    let sentences = sentences.join(" ");

    let mut group = group.clone();
    for step in group
        .transactions
        .iter_mut()
        .flat_map(|each| &mut each.steps)
    {
        step.value = shorten(&step.value, max, None, &sentences);
    }
    group
}

/// Renders the graph of each cycle, followed by a collapsed table of the transactions.
fn cycles(anomaly: &Anomaly, group: &Transactions) -> Html {
    let transactions = shortened(anomaly, group, MAX_VALUE_CHARS).transactions;
    let group = &shortened(anomaly, group, MAX_DRAWN_BYTES);
    let (open, collapsed) = group.cycles.split_at(group.cycles.len().min(OPEN_CYCLES));
    let more = collapsed.len() + group.omitted;
    html! {
        @for cycle in open { (case(cycle, group)) }
        @if !collapsed.is_empty() {
            details {
                summary { (counted(more as u64, "more case", "more cases")) }
                @for cycle in collapsed { (case(cycle, group)) }
                @if group.omitted > 0 { p.remark { (group.omitted) " of them are not shown." } }
            }
        }
        details { summary { "As a table" } (table(&transactions, None)) }
    }
}

/// Renders one cycle. If `group` has several, a title says which order of writes it assumes.
fn case(cycle: &Cycle, group: &Transactions) -> Html {
    html! {
        @if group.cycles.len() + group.omitted > 1 { h4 { (assumptions(cycle)) } }
        (cycle::render(cycle, &group.transactions))
    }
}

/// Returns a heading such as `Write cycle between T4 and T7` or `Lost update on key 3`.
pub(super) fn heading(kind: &AnomalyKind, group: &Transactions) -> String {
    let title = match title(kind) {
        Some(title) if group.cycles.iter().all(|cycle| looks_like(cycle, kind)) => title,
        _ if group.cycles.is_empty() => "Anomaly",
        _ => "Dependency cycle",
    };

    match (&group.cycles[..], &group.key) {
        ([], Some(key)) => format!("{title} on key {}", name(key)),
        ([], None) => title.to_owned(),
        ([cycle], _) if cycle.omitted == 0 => {
            let names = cycle.edges.iter().map(|edge| format!("T{}", edge.from));
            format!(
                "{title} between {}",
                list(&names.collect::<Vec<_>>(), MAX_HEADING_TRANSACTIONS)
            )
        }
        ([_], _) => title.to_owned(),
        _ => "A cycle in every order of the writes".to_owned(),
    }
}

/// Returns `true` unless the arrows of `cycle` contradict the [`title`] of `kind`. They can do so
/// because the kind also accounts for the reads from which an arrow was inferred.
fn looks_like(cycle: &Cycle, kind: &AnomalyKind) -> bool {
    let AnomalyKind::Cycle(kind) = kind else {
        return true;
    };
    let [wr, rw] = [DependencyKind::Wr, DependencyKind::Rw]
        .map(|kind| cycle.edges.iter().filter(|edge| edge.kind == kind).count());
    match kind.phenomenon {
        Phenomenon::G0 => wr == 0 && rw == 0,
        Phenomenon::G1c => wr > 0 && rw == 0,
        Phenomenon::GSingle => rw == 1,
        Phenomenon::G2 | Phenomenon::GNonadjacent => rw > 0,
    }
}

/// Returns the common name of an anomaly, if it has one.
fn title(kind: &AnomalyKind) -> Option<&'static str> {
    let title = match kind {
        AnomalyKind::G1a => "Aborted read",
        AnomalyKind::G1b => "Intermediate read",
        AnomalyKind::DirtyUpdate => "Dirty update",
        AnomalyKind::LostAppend => "Lost append",
        AnomalyKind::PartialCommit => "Transaction applied in part",
        AnomalyKind::LostUpdate => "Lost update",
        AnomalyKind::NonRepeatableRead => "Non-repeatable read",
        AnomalyKind::DuplicateElements => "Duplicate elements",
        AnomalyKind::FutureRead => "Read of a future write",
        AnomalyKind::Internal => "Internal inconsistency",
        AnomalyKind::IncompatibleOrder => "Incompatible reads",
        AnomalyKind::CyclicVersions => "Cyclic versions",
        AnomalyKind::Unexpected => "Read of an unwritten value",
        AnomalyKind::FracturedRead => "Fractured read",
        AnomalyKind::LongFork => "Long fork",
        AnomalyKind::Cycle(cycle) => match cycle.phenomenon {
            Phenomenon::G0 => "Write cycle",
            Phenomenon::G1c => "Circular information flow",
            Phenomenon::GSingle => "Cycle with one anti-dependency",
            Phenomenon::G2 => "Anti-dependency cycle",
            Phenomenon::GNonadjacent => return None,
        },
        _ => return None,
    };
    Some(title)
}

/// Describes the case in which a cycle exists: `If T0 wrote key 3 before T1`.
fn assumptions(cycle: &Cycle) -> String {
    let orders = cycle.assumptions.iter().map(|order| {
        let key = name(&order.key);
        format!("T{} wrote key {key} before T{}", order.earlier, order.later)
    });
    format!("If {}", list(&orders.collect::<Vec<_>>(), MAX_ASSUMPTIONS))
}

/// Formats a step with at most `max` characters of its value: `r 5 → [1,2]` or `append 5 ← 3`.
pub(super) fn step_label(step: &Step, max: usize) -> String {
    let arrow = if step.f == "r" { '→' } else { '←' };
    let value = abbreviate(&step.value, max);
    format!("{} {} {arrow} {value}", name(&step.f), name(&step.key))
}

/// Renders one row per transaction, and highlights the steps on `key`.
fn table(transactions: &[Transaction], key: Option<&str>) -> Html {
    let has_times = transactions
        .iter()
        .any(|transaction| transaction.origin.invoked.is_some());
    html! {
        div.pan tabindex="0" role="region" aria-label="Transactions" {
            table {
                thead { tr {
                    th scope="col" { "transaction" }
                    th scope="col" { "steps" }
                    th scope="col" { "outcome" }
                    th scope="col" { "client" }
                    @if has_times { th scope="col" { "time" } }
                } }
                tbody {
                    @for Transaction { origin, steps } in transactions {
                        tr {
                            th scope="row" { "T" (origin.index) }
                            td.steps { (step_list(steps, key)) }
                            td class=(outcome(origin)) { (outcome(origin)) }
                            td { (client_and_node(origin)) }
                            @if has_times { td { (interval(origin).unwrap_or_default()) } }
                        }
                    }
                }
            }
        }
    }
}

/// Renders the steps of a transaction. If `key` is given, steps on other keys appear only near the
/// start of the transaction.
fn step_list(steps: &[Step], key: Option<&str>) -> Html {
    html! {
        @for (index, step) in steps.iter().enumerate() {
            @if key.is_none_or(|key| key == step.key) {
                code.involved[key.is_some()] { (step_label(step, MAX_VALUE_CHARS)) } " "
            } @else if index < MAX_OTHER_STEPS {
                @let label = step_label(step, super::MAX_NAME_CHARS);
                code.other title=(safe(&step.value)) { (label) } " "
            } @else if index == MAX_OTHER_STEPS || key == Some(&steps[index - 1].key) {
                // One ellipsis stands for a run of omitted steps.
                "… "
            }
        }
    }
}
