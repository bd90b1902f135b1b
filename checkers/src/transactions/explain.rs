//! Explains cycles and proofs in prose and as diagrams.

use std::fmt::Write as _;

use itertools::Itertools as _;
use swelkie_protocol::text::list;

use super::edge::{Cycle, Edge, EdgeKind};
use super::evidence::Evidence;
use super::log::{DataType, TransactionId, TransactionLog};
use super::proof::{Case, Proof};
use super::versions::Versions;
use crate::value_table::ValueId;

/// The maximum number of steps of a cycle that are shown.
pub(super) const MAX_STEPS: usize = 12;

/// The number of cases of a proof that are shown.
pub(super) const MAX_CASES: usize = 12;

/// The maximum number of keys that the first line of a proof names.
const MAX_NAMED_KEYS: usize = 6;

/// Explains why every order of the writes leads to a forbidden cycle.
///
/// ```text
/// every order of the writes to key 3 leads to a forbidden cycle:
/// if T0 wrote key 3 before T1: T1 ─rw(2)→ T0 ─ww(3)→ T1
/// if T1 wrote key 3 before T0: T0 ─rw(1)→ T1 ─ww(3)→ T0
/// ```
pub(super) fn proof(log: &TransactionLog, versions: &Versions, proof: &Proof) -> Evidence {
    // A single case covers every order of the writes, so its cycle needs no assumptions.
    if let [case] = &proof[..] {
        return cycle(log, versions, &case.cycle);
    }

    let keys: Vec<ValueId> = proof
        .iter()
        .flat_map(|case| &case.assumptions)
        .map(|order| versions[order.earlier].key)
        .unique()
        .collect();
    let key_names: Vec<String> = keys.iter().map(|&key| log.text(key)).collect();
    let cases = proof
        .iter()
        .take(MAX_CASES)
        .map(|case| describe_case(log, versions, case));

    let mut text = format!(
        "every order of the writes to {} {} leads to a forbidden cycle:\n{}",
        if keys.len() == 1 { "key" } else { "keys" },
        list(&key_names, MAX_NAMED_KEYS),
        cases.format("\n")
    );
    if proof.len() > MAX_CASES {
        let _ = write!(text, "\nand {} more cases", proof.len() - MAX_CASES);
    }

    Evidence {
        text,
        key: keys.first().copied(),
        transactions: cited_transactions(versions, proof),
        cases: proof.clone(),
    }
}

/// Formats a case on one line: `if T0 wrote key 3 before T1: T1 ─rw(2)→ T0 ─ww(3)→ T1`.
fn describe_case(log: &TransactionLog, versions: &Versions, case: &Case) -> String {
    let assumptions = case.assumptions.iter().take(MAX_STEPS).map(|order| {
        format!(
            "{} wrote key {} before {}",
            log.name(versions.expect_writer(order.earlier)),
            log.text(versions[order.later].key),
            log.name(versions.expect_writer(order.later)),
        )
    });
    let mut line = format!(
        "if {}: {}",
        assumptions.format(" and "),
        log.name(case.cycle[0].from)
    );

    for edge in case.cycle.iter().take(MAX_STEPS) {
        let kind = edge.kind.dependency_kind().name();
        let key = match edge.version {
            Some(version) => format!("({})", log.text(versions[version].key)),
            None => String::new(),
        };
        let _ = write!(line, " ─{kind}{key}→ {}", log.name(edge.to));
    }

    if case.cycle.len() > MAX_STEPS {
        let _ = write!(line, " and {} more steps", case.cycle.len() - MAX_STEPS);
    }
    line
}

fn cited_transactions(versions: &Versions, proof: &Proof) -> Vec<TransactionId> {
    let mut cited = Vec::new();
    for case in proof {
        for order in &case.assumptions {
            cited.push(versions.expect_writer(order.earlier));
            cited.push(versions.expect_writer(order.later));
        }
        cited.extend(case.cycle.iter().map(|edge| edge.from));
    }

    // Sort only the first few transactions, which are the ones that are shown. Sorting all of them
    // would displace those that explain the first cases.
    let mut transactions: Vec<TransactionId> = cited.into_iter().unique().collect();
    let shown = transactions.len().min(MAX_STEPS);
    transactions[..shown].sort_unstable();
    transactions
}

/// Explains why a cycle has no valid order.
///
/// ```text
/// T4 appended 3 to key 5 before T7 read it, but T7 read key 6 without the 1 that T4 appended;
/// no order of these transactions satisfies all of these dependencies
/// T4 ─wr→ T7 ─rw→ T4
/// ```
pub(super) fn cycle(log: &TransactionLog, versions: &Versions, cycle: &Cycle) -> Evidence {
    // Some edges were inferred from a read by a transaction outside the cycle. Cite that
    // transaction too.
    let mut transactions: Vec<TransactionId> = cycle.iter().map(|edge| edge.from).collect();
    for edge in cycle.iter().take(MAX_STEPS) {
        if let Some(reader) = later_reader(log, versions, edge)
            && !transactions.contains(&reader)
        {
            transactions.push(reader);
        }
    }

    let first_version = cycle.iter().find_map(|edge| edge.version);
    Evidence {
        text: describe_cycle(log, versions, cycle),
        key: first_version.map(|version| versions[version].key),
        transactions,
        cases: vec![Case {
            assumptions: Vec::new(),
            cycle: cycle.clone(),
        }],
    }
}

/// Gives the reason for each of the first edges of `cycle`, and then draws them on one line.
fn describe_cycle(log: &TransactionLog, versions: &Versions, cycle: &Cycle) -> String {
    let shown = &cycle[..cycle.len().min(MAX_STEPS)];
    let start = log.name(cycle[0].from);
    let more = match cycle.len() - shown.len() {
        0 => String::new(),
        more => format!(" and {more} more steps back to {start}"),
    };

    let mut reasons: Vec<String> = shown
        .iter()
        .map(|edge| describe_edge(log, versions, edge))
        .collect();
    let last_reason = reasons.pop().unwrap_or_default();
    let arrows = shown.iter().map(|edge| {
        format!(
            "─{}→ {}",
            edge.kind.dependency_kind().name(),
            log.name(edge.to)
        )
    });
    format!(
        "{}, but {last_reason}{more}; no order of these transactions satisfies all of these \
         dependencies\n{start} {}{more}",
        reasons.join(", "),
        arrows.format(" "),
    )
}

/// Explains in one sentence why the source of `edge` precedes its target.
pub(super) fn describe_edge(log: &TransactionLog, versions: &Versions, edge: &Edge) -> String {
    let from = log.name(edge.from);
    let to = log.name(edge.to);

    // An edge without a version comes from process order or from real time.
    let Some(version) = edge.version else {
        return if edge.kind == EdgeKind::Process {
            format!("the same process ran {from} before {to}")
        } else {
            format!("{from} completed before {to} was invoked")
        };
    };

    let key = log.text(versions[version].key);
    let value = versions[version].format_value(log);
    let wrote = log.data.write_verb();
    let is_unobserved_append =
        log.data == DataType::Lists && versions.list_index(version).is_none();

    match edge.kind {
        EdgeKind::Wr => format!("{from} {wrote} {value} to key {key} before {to} read it"),
        // Say that the order is only inferred, because the append may just as well have been lost.
        EdgeKind::Ww | EdgeKind::WwIndeterminate if is_unobserved_append => format!(
            "{to}'s append of {value} to key {key} can only follow {from}'s \
             (because the longest read lacks it)"
        ),
        EdgeKind::Ww | EdgeKind::WwIndeterminate => {
            format!("{from} {wrote} to key {key} before {to} {wrote} {value} to it")
        }
        EdgeKind::WwProcess | EdgeKind::WwRealtime => {
            // The edge was inferred from a later read, so a reader exists.
            let reader = later_reader(log, versions, edge)
                .map(|reader| log.name(reader))
                .unwrap_or_default();
            format!(
                "{from} wrote to key {key} before {to} wrote {value} to it \
                 (because {reader} read {value} after {from} completed)"
            )
        }
        EdgeKind::Rw => format!("{from} read key {key} without the {value} that {to} {wrote}"),
        // The inferred anti-dependencies, `RwProcess` and `RwRealtime`.
        _ => {
            format!("{from} read a version of key {key} that is older than {to}'s write of {value}")
        }
    }
}

/// For an inferred ww edge, returns the transaction that justifies it: one that read the target's
/// version after the source had completed.
fn later_reader(log: &TransactionLog, versions: &Versions, edge: &Edge) -> Option<TransactionId> {
    if !matches!(edge.kind, EdgeKind::WwProcess | EdgeKind::WwRealtime) {
        return None;
    }

    let source = log.transaction(edge.from);
    let first_later = if edge.kind == EdgeKind::WwProcess {
        // Go by the position in the log, and not by time. A history without invocations has no
        // real-time order, but it still has the order of each process.
        edge.from as usize + 1
    } else {
        log.transactions
            .partition_point(|other| other.invoked < source.completed)
    };
    log.ids()
        .skip(first_later)
        .filter(|&id| {
            edge.kind == EdgeKind::WwRealtime || log.transaction(id).process == source.process
        })
        .find(|&id| {
            log.reads_of(id)
                .any(|step| versions.by_step[step] == edge.version)
        })
}
