//! The propagation analysis of a stored run.

use std::io::{self, Read as _};

use swelkie_checkers::set::Whereabouts;
use swelkie_checkers::{History, NodeRecord, Operation, Outcome, Phase, ReadTracker, Value};
use swelkie_engine::services;
use swelkie_store::archive::{Archive, Completion, Operations, StoredOperation};

use super::{AddedValues, Propagation, Query, Selection, reader};

/// The values of a stored run, and what the checker decided about them.
pub struct StoredValues<'a> {
    pub(crate) archive: &'a Archive,
    operations: &'a Operations,
    /// The nodes and the adds. It must not be passed to a checker, because it is incomplete.
    pub history: History,
    /// The state of each value of `history` on each node.
    pub whereabouts: Whereabouts,
    has_reads: bool,
}

impl<'a> StoredValues<'a> {
    /// Collects the values. The reads are large, so they are parsed only when they are needed.
    #[must_use]
    pub fn new(archive: &'a Archive, operations: &'a Operations) -> StoredValues<'a> {
        let mut whereabouts = archive.report.values.clone();
        let names = archive.report.nodes();
        let mut history = History::default();
        for (node, name) in names.iter().enumerate() {
            history.nodes.push(NodeRecord {
                name: name.clone(),
                checked: whereabouts.nodes.get(node).is_some_and(|row| row.checked),
                last_served: 0,
            });
        }

        for add in checked_operations(operations) {
            // An input that is not a valid value cannot be traced.
            if matches!(&*add.f, "broadcast" | "add")
                && let Some(mut operation) = restore(add, "add", names)
                && let Ok(value) = history.values.intern(&add.input)
            {
                operation.input = Value::Interned(value);
                history.operations.push(operation);
            }
        }
        for text in &whereabouts.others {
            _ = history.values.intern(text);
        }

        // Discard the states if the files are damaged, because they would refer to other values.
        let rows = &whereabouts.nodes;
        if rows.len() != names.len()
            || rows
                .iter()
                .any(|row| row.states.len() != history.values.len())
        {
            whereabouts = Whereabouts::default();
        }
        StoredValues {
            archive,
            operations,
            history,
            whereabouts,
            has_reads: false,
        }
    }

    /// Adds the successful reads to the history.
    ///
    /// # Errors
    /// Returns an error if the history cannot be read.
    pub fn load_reads(&mut self) -> io::Result<()> {
        if std::mem::replace(&mut self.has_reads, true) {
            return Ok(());
        }
        let mut reads: Vec<&StoredOperation> = checked_operations(self.operations)
            .filter(|read| read.f == "read" && read.completion == Completion::Ok)
            .collect();
        reads.sort_by_key(|read| read.completed);

        let added = AddedValues::from_history(&self.history);
        let mut tracker = ReadTracker::default();
        let mut values = Vec::new();
        for read in reads {
            values.clear();
            let output = self.operations.output(read)?;
            // Skip the result `null`, which also stands for one that was too large to record.
            if output.starts_with('[')
                && added.find_all(&output, &mut values)
                && let Some(mut operation) = restore(read, "read", self.archive.report.nodes())
            {
                operation.output = Value::ReadDiff(tracker.observe(operation.node, &values));
                self.history.completions.push(self.history.operations.len());
                self.history.operations.push(operation);
            }
        }
        Ok(())
    }

    /// Traces the values in `selection` through the fields that the run's own analysis has found.
    /// Skips a journal that has more than `limit` bytes apart from the replies to clients.
    ///
    /// # Errors
    /// Returns an error if the journal is missing or cannot be read.
    pub fn trace(&mut self, selection: Selection, limit: u64) -> io::Result<Propagation> {
        let archive = self.archive;
        let report = &archive.report;
        let file_size = archive.directory.join("messages.jsonl").metadata()?.len();
        let is_too_large = report.run.journal_bytes.unwrap_or(file_size) > limit;
        let is_journal_usable = file_size > 0 && !is_too_large;
        let needs_reads = report
            .propagation
            .as_ref()
            .is_none_or(|source| source.corrected);
        if is_journal_usable && needs_reads && report.route_doubt.is_none() {
            self.load_reads()?;
        }

        let services = services::all();
        let services: Vec<&str> = services.iter().map(|service| service.name()).collect();
        let query = Query {
            history: &self.history,
            services: &services,
            builtin: report.spec.builtin.is_some() && !report.run.custom_node,
            selection,
            source: report.propagation.as_ref(),
        };
        if is_too_large {
            return Ok(Propagation::too_large(&query, limit));
        }
        if let Some(doubt) = report.route_doubt {
            return Ok(reader::doubted(&query, doubt));
        }

        // Stop reading before the progress phase, which follows the final reads. Its messages may
        // deliver a value that a final read lacks.
        let size = report.milestones.journal_size_before_probes();
        Propagation::read(&query, &|| Ok(Box::new(archive.journal()?.take(size))))
    }
}

/// Returns the operations before the progress phase. Those that test `--availability majority` are
/// marked like that phase, but come before the final reads, and are included.
fn checked_operations(operations: &Operations) -> impl Iterator<Item = &StoredOperation> {
    let mut has_final_reads_begun = false;
    operations.all.iter().filter(move |operation| {
        has_final_reads_begun |= operation.recovery;
        !(operation.progress && has_final_reads_begun)
    })
}

/// Converts an operation, without its values, and with 0 in the fields that the analysis ignores.
fn restore(stored: &StoredOperation, f: &'static str, nodes: &[String]) -> Option<Operation> {
    Some(Operation {
        process: stored.process,
        client: 0,
        node: nodes.iter().position(|name| *name == stored.node)?,
        incarnation: 0,
        phase: if stored.recovery {
            Phase::Final
        } else {
            Phase::Main
        },
        f,
        input: Value::Nothing,
        invoked: stored.invoked,
        prior_completions: 0,
        completed: stored.completed,
        outcome: match stored.completion {
            Completion::Pending => Outcome::Pending,
            Completion::Ok => Outcome::Ok,
            Completion::Fail => Outcome::Fail,
            Completion::Info => Outcome::Info,
        },
        output: Value::Nothing,
        cause: None,
    })
}
