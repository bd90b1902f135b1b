//! Converts the evidence of an anomaly into the counterexample that a report draws.

use itertools::Itertools as _;

use super::evidence::Evidence;
use super::explain::{MAX_CASES, MAX_STEPS, dependency_kind, describe_step};
use super::log::{DataType, TransactionLog};
use super::proof::Case;
use super::search::CycleStep;
use super::versions::{UNKNOWN, Versions};
use crate::counterexample::{
    Assumption, Cycle, Dependency, DependencyKind, Origin, Step, Transaction, Transactions,
    value_text,
};
use crate::history::History;
use crate::value_table::ValueId;

/// Returns the counterexample for `evidence`.
pub(super) fn build(
    history: &History,
    log: &TransactionLog,
    versions: &Versions,
    evidence: &Evidence,
) -> Transactions {
    let builder = Builder { log, versions };
    let cases = &evidence.cases[..evidence.cases.len().min(MAX_CASES)];
    let edges = (cases.iter()).flat_map(|case| case.cycle.iter().take(MAX_STEPS));
    let mentioned = evidence.transactions.iter().take(MAX_STEPS).copied();
    let listed = mentioned.chain(edges.flat_map(|edge| [edge.from, edge.to]));
    let transaction = |transaction: u32| Transaction {
        origin: Origin::new(history, builder.id(transaction)),
        steps: (log.steps_of(transaction as usize))
            .map(|step| builder.step(step))
            .collect(),
    };
    Transactions {
        key: evidence.key.map(|key| builder.text(key)),
        transactions: listed.unique().map(transaction).collect(),
        cycles: cases.iter().map(|case| builder.cycle(case)).collect(),
        omitted: evidence.cases.len() - cases.len(),
    }
}

struct Builder<'a> {
    log: &'a TransactionLog,
    versions: &'a Versions,
}

impl Builder<'_> {
    fn id(&self, transaction: u32) -> usize {
        self.log.transactions[transaction as usize].operation
    }

    fn text(&self, id: ValueId) -> String {
        value_text(self.log.interned.text(id))
    }

    fn step(&self, index: usize) -> Step {
        let (log, step) = (self.log, self.log.steps[index]);
        let mut values = log.values(index).iter().map(|&id| log.interned.text(id));
        let (f, value) = match (step.is_write, log.data) {
            (true, data) => (data.write_name(), values.join(",")),
            (false, DataType::Lists) => ("r", format!("[{}]", values.join(","))),
            (false, DataType::Registers) => ("r", values.next().unwrap_or("null").to_owned()),
        };
        Step {
            f: f.to_owned(),
            key: self.text(step.key),
            value: value_text(&value),
        }
    }

    fn cycle(&self, case: &Case) -> Cycle {
        let assumptions = case.assumptions.iter().map(|&(earlier, later)| Assumption {
            key: self.text(self.versions.list[later as usize].key),
            earlier: self.id(self.versions.writer(earlier)),
            later: self.id(self.versions.writer(later)),
        });
        let edges = case.cycle.iter().take(MAX_STEPS);
        Cycle {
            assumptions: assumptions.collect(),
            edges: edges.map(|edge| self.dependency(edge)).collect(),
            omitted: case.cycle.len().saturating_sub(MAX_STEPS),
        }
    }

    fn dependency(&self, edge: &CycleStep) -> Dependency {
        let (log, versions) = (self.log, self.versions);
        let kind = dependency_kind(edge.kind);
        let version = (edge.version != UNKNOWN).then(|| versions.list[edge.version as usize]);
        // Returns the transaction's read or write of the version `wanted`, or else its last write
        // or only read of the key. If neither exists, the dependency is attached to no step.
        let find = |transaction: u32, is_write: bool, wanted| {
            let (key, steps) = (version?.key, log.steps_of(transaction as usize));
            let mut matching = (steps.clone())
                .filter(|&step| log.steps[step].key == key && log.steps[step].is_write == is_write);
            let exact = (matching.clone())
                .find(|&step| wanted != UNKNOWN && versions.by_step[step] == wanted);
            let found = exact.or_else(|| match is_write {
                true => matching.next_back(),
                false => matching.exactly_one().ok(),
            });
            found.map(|step| step - steps.start)
        };
        let previous = version.map_or(UNKNOWN, |_| versions.predecessor[edge.version as usize]);
        let from_step = match kind {
            DependencyKind::Wr => find(edge.from, true, edge.version),
            DependencyKind::Ww => find(edge.from, true, previous),
            _ => find(edge.from, false, previous),
        };
        Dependency {
            from: self.id(edge.from),
            to: self.id(edge.to),
            kind,
            key: version.map(|version| self.text(version.key)),
            value: version.and_then(|version| Some(self.text(version.value?))),
            from_step,
            to_step: find(edge.to, kind != DependencyKind::Wr, edge.version),
            text: describe_step(log, versions, edge),
        }
    }
}
