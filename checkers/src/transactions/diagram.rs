//! Converts the evidence of an anomaly into the counterexample that a report draws.

use itertools::Itertools as _;

use super::edge::Edge;
use super::evidence::Evidence;
use super::explain::{MAX_CASES, MAX_STEPS, describe_edge};
use super::log::{DataType, TransactionId, TransactionLog};
use super::proof::Case;
use super::versions::{VersionId, Versions};
use crate::counterexample::{
    Assumption, Cycle, Dependency, DependencyKind, MAX_VALUE_CHARS, Origin, Step, Transaction,
    Transactions, value_text,
};
use crate::history::History;
use crate::shorten::shorten;
use crate::value_table::ValueId;

/// Returns the counterexample for `evidence`.
pub(super) fn build(
    history: &History,
    log: &TransactionLog,
    versions: &Versions,
    evidence: &Evidence,
) -> Transactions {
    let builder = Builder {
        history,
        log,
        versions,
        sentence: &evidence.text,
    };
    let cases = &evidence.cases[..evidence.cases.len().min(MAX_CASES)];

    let mentioned = evidence.transactions.iter().take(MAX_STEPS).copied();
    let drawn = cases
        .iter()
        .flat_map(|case| case.cycle.iter().take(MAX_STEPS))
        .flat_map(|edge| [edge.from, edge.to]);

    Transactions {
        key: evidence.key.map(|key| builder.text(key)),
        transactions: mentioned
            .chain(drawn)
            .unique()
            .map(|id| builder.transaction(id))
            .collect(),
        cycles: cases.iter().map(|case| builder.cycle(case)).collect(),
        omitted: evidence.cases.len() - cases.len(),
    }
}

struct Builder<'a> {
    history: &'a History,
    log: &'a TransactionLog,
    versions: &'a Versions,
    sentence: &'a str,
}

impl Builder<'_> {
    /// Returns the index of a transaction in [`History::operations`].
    fn operation(&self, transaction: TransactionId) -> usize {
        self.log.transaction(transaction).operation
    }

    fn text(&self, id: ValueId) -> String {
        value_text(self.log.interned.text(id))
    }

    fn transaction(&self, id: TransactionId) -> Transaction {
        Transaction {
            origin: Origin::new(self.history, self.operation(id)),
            steps: self.log.steps_of(id).map(|step| self.step(step)).collect(),
        }
    }

    fn step(&self, index: usize) -> Step {
        let log = self.log;
        let step = log.steps[index];
        let f = if step.is_write {
            log.data.write_name()
        } else {
            "r"
        };

        let mut values = log.values(index).iter().map(|&id| log.interned.text(id));
        let value = if !step.is_write && log.data == DataType::Lists {
            format!("[{}]", values.join(","))
        } else {
            values.next().unwrap_or("null").to_owned()
        };

        Step {
            f: f.to_owned(),
            key: self.text(step.key),
            value: shorten(&value, MAX_VALUE_CHARS, None, self.sentence),
        }
    }

    fn cycle(&self, case: &Case) -> Cycle {
        let assumptions = case.assumptions.iter().map(|order| Assumption {
            key: self.text(self.versions[order.later].key),
            earlier: self.operation(self.versions.expect_writer(order.earlier)),
            later: self.operation(self.versions.expect_writer(order.later)),
        });
        let edges = case.cycle.iter().take(MAX_STEPS);
        Cycle {
            assumptions: assumptions.collect(),
            edges: edges.map(|edge| self.dependency(edge)).collect(),
            omitted: case.cycle.len().saturating_sub(MAX_STEPS),
        }
    }

    /// Converts an edge, and finds the step of each of its transactions that causes it.
    fn dependency(&self, edge: &Edge) -> Dependency {
        let kind = edge.kind.dependency_kind();
        let mut dependency = Dependency {
            from: self.operation(edge.from),
            to: self.operation(edge.to),
            kind,
            key: None,
            value: None,
            from_step: None,
            to_step: None,
            text: describe_edge(self.log, self.versions, edge),
        };
        let Some(version) = edge.version else {
            return dependency;
        };

        let key = self.versions[version].key;
        dependency.key = Some(self.text(key));
        dependency.value = self.versions[version].value.map(|value| self.text(value));

        // The version of a wr edge is the one that the source wrote. For ww and rw edges the target
        // wrote it, so look for its predecessor in the source.
        let previous = self.versions.predecessor(version);
        dependency.from_step = match kind {
            DependencyKind::Wr => self.find_write(edge.from, key, Some(version)),
            DependencyKind::Ww => self.find_write(edge.from, key, previous),
            _ => self.find_read(edge.from, key, previous),
        };
        dependency.to_step = match kind {
            DependencyKind::Wr => self.find_read(edge.to, key, Some(version)),
            _ => self.find_write(edge.to, key, Some(version)),
        };
        dependency
    }

    /// Returns the index within a transaction of its write of `version`, or else of its last write
    /// of `key`.
    fn find_write(
        &self,
        writer: TransactionId,
        key: ValueId,
        version: Option<VersionId>,
    ) -> Option<usize> {
        let writes = self.on_key(self.log.writes_of(writer), key);
        let step = self
            .find_version(&writes, version)
            .or(writes.last().copied())?;
        Some(step - self.log.steps_of(writer).start)
    }

    /// Returns the index within a transaction of its read of `version`, or else of its only read of
    /// `key`.
    fn find_read(
        &self,
        reader: TransactionId,
        key: ValueId,
        version: Option<VersionId>,
    ) -> Option<usize> {
        let reads = self.on_key(self.log.reads_of(reader), key);
        let step = match reads[..] {
            [only] => only,
            _ => self.find_version(&reads, version)?,
        };
        Some(step - self.log.steps_of(reader).start)
    }

    fn on_key(&self, steps: impl Iterator<Item = usize>, key: ValueId) -> Vec<usize> {
        steps
            .filter(|&step| self.log.steps[step].key == key)
            .collect()
    }

    /// Returns the first of `steps` that read or wrote `version`, if that is known.
    fn find_version(&self, steps: &[usize], version: Option<VersionId>) -> Option<usize> {
        let version = version?;
        steps
            .iter()
            .copied()
            .find(|&step| self.versions.by_step[step] == Some(version))
    }
}
