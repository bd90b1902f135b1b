//! The first stage of the transaction checker, which infers the versions of each key and the
//! dependencies between transactions, and reports the anomalies that they show.

use std::collections::BTreeMap;

use super::evidence::Anomalies;
use super::graph::Graph;
use super::log::{DataType, TransactionId, TransactionLog};
use super::models::{self, Model};
use super::versions::Versions;
use super::{cycles, dependencies, explain, lists, registers, visibility};
use crate::kinds::AnomalyKind;
use crate::value_table::ValueId;
use crate::verdict::Findings;

/// The dependencies of a log, and the anomalies found so far.
pub(super) struct Analysis<'a> {
    pub log: &'a TransactionLog,
    pub versions: Versions,
    pub graph: Graph,
    pub anomalies: Anomalies,
}

impl Analysis<'_> {
    /// Infers the version order, builds the dependency graph, and finds the anomalies and cycles
    /// that need no search over the order of writes.
    pub(super) fn new(log: &TransactionLog) -> Analysis<'_> {
        let mut anomalies = Anomalies::new(log);
        let mut versions = Versions::from_writes(log);
        match log.data {
            DataType::Lists => lists::infer_order(log, &mut versions, &mut anomalies),
            DataType::Registers => registers::infer_order(log, &mut versions, &mut anomalies),
        }
        visibility::check(log, &versions, &mut anomalies);

        let graph = dependencies::build_graph(log, &versions);
        for (kind, Findings { examples, count }) in cycles::find(&graph, log.max_examples) {
            let examples = examples
                .iter()
                .map(|cycle| explain::cycle(log, &versions, cycle))
                .collect();
            anomalies
                .by_kind
                .insert(AnomalyKind::Cycle(kind), Findings { examples, count });
        }

        Analysis {
            log,
            versions,
            graph,
            anomalies,
        }
    }

    /// Returns `true` if the anomalies found so far violate `model`.
    pub(super) fn rules_out(&self, model: Model) -> bool {
        models::ruled_out(self.anomalies.by_kind.keys()).contains(&model)
    }

    /// Returns `true` if one of `readers` read something other than null or an empty list.
    pub(super) fn has_read_value(&self, readers: &[TransactionId]) -> bool {
        readers
            .iter()
            .flat_map(|&reader| self.log.reads_of(reader))
            .any(|read| !self.log.values(read).is_empty())
    }

    /// Returns `true` if one of `readers` read a value that another transaction wrote.
    pub(super) fn has_foreign_read(&self, readers: &[TransactionId]) -> bool {
        readers.iter().any(|&reader| {
            self.log
                .reads_of(reader)
                .any(|read| self.is_foreign_read(reader, read))
        })
    }

    /// Tests whether groups of transactions, such as those of one node, seem not to share their
    /// writes. Returns 0 if any read returned a value of another group. Otherwise, counts the reads
    /// of the `committed` transactions that began after another group had committed a write of
    /// their key.
    pub(super) fn count_misses_if_unshared<G: Copy + Ord>(
        &self,
        committed: &[TransactionId],
        group_of: impl Fn(TransactionId) -> G,
    ) -> usize {
        let log = self.log;

        // For each key, the position of the first commit of each group.
        let mut first_commits: BTreeMap<ValueId, BTreeMap<G, u32>> = BTreeMap::new();
        let mut misses = 0;
        for &id in committed {
            let group = group_of(id);
            let transaction = log.transaction(id);
            for read in log.reads_of(id) {
                let key = log.steps[read].key;
                let mut writers = self.versions.writers(log, read);
                if writers.any(|writer| group_of(writer) != group) {
                    return 0;
                }

                let mut commits = first_commits.get(&key).into_iter().flatten();
                misses += usize::from(
                    commits.any(|(&other, &commit)| other != group && commit < transaction.invoked),
                );
            }
            for write in log.writes_of(id) {
                let commits = first_commits.entry(log.steps[write].key).or_default();
                commits.entry(group).or_insert(transaction.completed);
            }
        }
        misses
    }

    fn is_foreign_read(&self, reader: TransactionId, read: usize) -> bool {
        let key = self.log.steps[read].key;
        self.log
            .values(read)
            .iter()
            .any(|&value| match self.versions.find(key, value) {
                Some(version) => self.versions[version].writer != Some(reader),
                None => self.versions.is_ambiguous(key),
            })
    }
}
