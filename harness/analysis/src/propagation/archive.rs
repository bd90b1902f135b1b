//! The propagation analysis of a stored run.

use std::io::{self, Read as _};

use swelkie_checkers::{History, NodeRecord, Operation, Outcome, Phase, Value};
use swelkie_engine::services;
use swelkie_store::archive::{Archive, Completion, Operations};

use super::{Propagation, Query, Selection};

impl Propagation {
    /// Analyzes a stored run, reading at most `limit` bytes of its journal.
    ///
    /// # Errors
    /// Returns an error if the journal is missing or cannot be read.
    pub fn from_archive(
        archive: &Archive,
        operations: &Operations,
        selection: Selection,
        limit: u64,
    ) -> io::Result<Propagation> {
        let history = added_history(archive, operations);
        let services = services::all();
        let services: Vec<&str> = services.iter().map(|service| service.name()).collect();
        let query = Query {
            history: &history,
            services: &services,
            builtin: archive.report.spec.builtin.is_some() && !archive.report.run.custom_node,
            selection,
            limit,
        };

        // Stop reading before the progress phase, which follows the final reads. Its messages may
        // deliver a value that a final read lacks.
        let size = archive.report.milestones.journal_size_before_probes();
        Propagation::read(&query, &|| Ok(Box::new(archive.journal()?.take(size))))
    }
}

/// Returns the part of a stored run's history that [`Propagation`] needs: the nodes and the adds.
///
/// The result must not be passed to a checker: it lacks the reads, and has placeholders in the
/// fields that the analysis ignores.
#[must_use]
pub fn added_history(archive: &Archive, operations: &Operations) -> History {
    let names = archive.report.nodes();
    let mut history = History::default();
    for name in names {
        history.nodes.push(NodeRecord {
            name: name.clone(),
            checked: true,
            last_served: 0,
        });
    }

    let mut has_final_reads_begun = false;
    for add in &operations.all {
        // Skip the adds of the progress phase, whose values need not spread. The adds that test
        // `--availability majority` have the same marker, but come before the final reads, and are
        // kept.
        let is_late = add.progress && has_final_reads_begun;
        has_final_reads_begun |= add.recovery;
        if is_late || !matches!(&*add.f, "broadcast" | "add") {
            continue;
        }
        // An input that is not a valid value cannot be traced.
        let Ok(value) = history.values.intern(operations.input(add)) else {
            continue;
        };

        // The analysis ignores the client and the node of an add, so 0 can replace an unknown one.
        history.operations.push(Operation {
            process: add.process,
            client: add.client.trim_start_matches('c').parse().unwrap_or(0),
            node: names.iter().position(|name| *name == add.node).unwrap_or(0),
            incarnation: 0,
            phase: Phase::Main,
            f: "add",
            input: Value::Interned(value),
            invoked: add.invoked,
            prior_completions: 0,
            completed: add.completed,
            outcome: match add.completion {
                Completion::Pending => Outcome::Pending,
                Completion::Ok => Outcome::Ok,
                Completion::Fail => Outcome::Fail,
                Completion::Info => Outcome::Info,
            },
            output: Value::Nothing,
            cause: None,
        });
    }
    history
}
