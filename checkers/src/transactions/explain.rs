//! Explains cycles and proofs in prose and as diagrams.

use itertools::Itertools as _;

use super::evidence::Evidence;
use super::graph::kind;
use super::log::{DataType, TransactionLog};
use super::proof::{Case, Proof};
use super::search::{Cycle, CycleStep};
use super::versions::{UNKNOWN, VersionId, Versions};
use crate::counterexample::DependencyKind;

/// The maximum number of steps of a cycle that are shown.
pub(super) const MAX_STEPS: usize = 12;

/// The number of cases of a proof that are shown.
pub(super) const MAX_CASES: usize = 12;

/// Explains why every order of the writes leads to a forbidden cycle.
///
/// ```text
/// every order of the writes to key 3 leads to a forbidden cycle:
/// if T0 wrote key 3 before T1: T1 ─rw(2)→ T0 ─ww(3)→ T1
/// if T1 wrote key 3 before T0: T0 ─rw(1)→ T1 ─ww(3)→ T0
/// ```
pub(super) fn proof(log: &TransactionLog, versions: &Versions, proof: &Proof) -> Evidence {
    if let [case] = &proof[..] {
        return cycle(log, versions, &case.cycle);
    }
    let key = |version: VersionId| versions.list[version as usize].key;
    let describe = |case: &Case| {
        let assumptions = case
            .assumptions
            .iter()
            .take(MAX_STEPS)
            .map(|&(earlier, later)| {
                let [first, second] = [earlier, later].map(|id| log.name(versions.writer(id)));
                format!("{first} wrote key {} before {second}", log.text(key(later)))
            });
        let mut line = format!("if {}: ", assumptions.format(" and "));
        line += &log.name(case.cycle[0].from);
        for step in case.cycle.iter().take(MAX_STEPS) {
            let on_key = match step.version {
                UNKNOWN => String::new(),
                version => format!("({})", log.text(key(version))),
            };
            line += &format!(" ─{}{on_key}→ {}", short_name(step.kind), log.name(step.to));
        }
        if case.cycle.len() > MAX_STEPS {
            line += &format!(" and {} more steps", case.cycle.len() - MAX_STEPS);
        }
        line
    };
    let assumptions = proof.iter().flat_map(|case| &case.assumptions);
    let keys: Vec<_> = assumptions.map(|&(id, _)| key(id)).unique().collect();
    let names: Vec<String> = keys.iter().map(|&key| log.text(key)).collect();
    let mut text = format!(
        "every order of the writes to {} {} leads to a forbidden cycle:\n{}",
        if keys.len() == 1 { "key" } else { "keys" },
        swelkie_protocol::text::list(&names, 6),
        proof.iter().take(MAX_CASES).map(describe).format("\n")
    );
    if proof.len() > MAX_CASES {
        text += &format!("\nand {} more cases", proof.len() - MAX_CASES);
    }
    let cited = proof.iter().flat_map(|case| {
        let writers = case.assumptions.iter().flat_map(|&(a, b)| [a, b]);
        let writers = writers.map(|version| versions.writer(version));
        writers.chain(case.cycle.iter().map(|step| step.from))
    });
    // Only the first few are shown, and those should explain the first cases.
    let mut transactions: Vec<u32> = cited.unique().collect();
    let shown = transactions.len().min(MAX_STEPS);
    transactions[..shown].sort_unstable();
    Evidence {
        text,
        key: keys.first().copied(),
        transactions,
        cases: proof.clone(),
    }
}

/// Explains why a cycle has no valid order.
///
/// ```text
/// T4 appended 3 to key 5 before T7 read it, but T7 read key 6 without the 1 that T4 appended;
/// no order of these transactions satisfies all of these dependencies
/// T4 ─wr→ T7 ─rw→ T4
/// ```
pub(super) fn cycle(log: &TransactionLog, versions: &Versions, cycle: &Cycle) -> Evidence {
    let mut reasons: Vec<String> = (cycle.iter().take(MAX_STEPS))
        .map(|step| describe_step(log, versions, step))
        .collect();
    let last = reasons.pop().unwrap_or_default();
    let mut diagram = log.name(cycle[0].from);
    for step in cycle.iter().take(MAX_STEPS) {
        diagram += &format!(" ─{}→ {}", short_name(step.kind), log.name(step.to));
    }
    let more = match cycle.len().saturating_sub(MAX_STEPS) {
        0 => String::new(),
        more => format!(" and {more} more steps back to {}", log.name(cycle[0].from)),
    };
    let key = cycle.iter().find(|step| step.version != UNKNOWN);
    let mut transactions: Vec<u32> = cycle.iter().map(|step| step.from).collect();
    let readers = cycle
        .iter()
        .take(MAX_STEPS)
        .filter_map(|step| later_reader(log, versions, step));
    for reader in readers {
        if !transactions.contains(&reader) {
            transactions.push(reader);
        }
    }
    Evidence {
        text: format!(
            "{}, but {last}{more}; no order of these transactions satisfies all of these dependencies\n{diagram}{more}",
            reasons.join(", ")
        ),
        key: key.map(|step| versions.list[step.version as usize].key),
        transactions,
        cases: vec![Case {
            assumptions: Vec::new(),
            cycle: cycle.clone(),
        }],
    }
}

pub(super) fn describe_step(log: &TransactionLog, versions: &Versions, step: &CycleStep) -> String {
    let (from, to) = (log.name(step.from), log.name(step.to));
    if step.version == UNKNOWN {
        return match step.kind {
            kind::PROCESS => format!("the same process ran {from} before {to}"),
            _ => format!("{from} completed before {to} was invoked"),
        };
    }
    let version = versions.list[step.version as usize];
    let key = log.text(version.key);
    let value = version
        .value
        .map(|value| log.text(value))
        .unwrap_or_default();
    let wrote = log.data.write_verb();
    match step.kind {
        kind::WR => format!("{from} {wrote} {value} to key {key} before {to} read it"),
        kind::WW | kind::WW_INDETERMINATE
            if log.data == DataType::Lists && versions.index(step.version).is_none() =>
        {
            // The order is only inferred: the append may as well have been lost.
            format!(
                "{to}'s append of {value} to key {key} can only follow {from}'s (because the longest read lacks it)"
            )
        }
        kind::WW | kind::WW_INDETERMINATE => {
            format!("{from} {wrote} to key {key} before {to} {wrote} {value} to it")
        }
        kind::WW_PROCESS | kind::WW_REALTIME => {
            let later = later_reader(log, versions, step).map(|reader| log.name(reader));
            format!(
                "{from} wrote to key {key} before {to} wrote {value} to it (because {} read {value} after {from} completed)",
                later.unwrap_or_default()
            )
        }
        kind::RW => format!("{from} read key {key} without the {value} that {to} {wrote}"),
        _ => {
            format!("{from} read a version of key {key} that is older than {to}'s write of {value}")
        }
    }
}

/// For an inferred ww edge, returns the transaction that justifies it: one that read the target's
/// version after the source had completed.
fn later_reader(log: &TransactionLog, versions: &Versions, edge: &CycleStep) -> Option<u32> {
    if edge.kind & (kind::WW_PROCESS | kind::WW_REALTIME) == 0 {
        return None;
    }
    let earlier = &log.transactions[edge.from as usize];
    let first =
        (log.transactions).partition_point(|transaction| transaction.invoked < earlier.completed);
    let reads = |&index: &usize| {
        let mut steps = log.steps_of(index);
        let is_ordered =
            edge.kind == kind::WW_REALTIME || log.transactions[index].process == earlier.process;
        is_ordered
            && steps.any(|step| !log.steps[step].is_write && versions.by_step[step] == edge.version)
    };
    let found = (first..log.transactions.len()).find(reads);
    found.map(|index| index as u32)
}

fn short_name(kind: u16) -> &'static str {
    dependency_kind(kind).name()
}

pub(super) fn dependency_kind(kind: u16) -> DependencyKind {
    match kind {
        kind::WW | kind::WW_INDETERMINATE | kind::WW_PROCESS | kind::WW_REALTIME => {
            DependencyKind::Ww
        }
        kind::WR => DependencyKind::Wr,
        kind::PROCESS => DependencyKind::Process,
        kind::REALTIME => DependencyKind::Realtime,
        _ => DependencyKind::Rw,
    }
}
