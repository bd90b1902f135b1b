//! The verdict on a recorded history.
//!
//! The set and counter checkers need facts that a run knows and a history may lack: which reads
//! are final, which node served them, and when nodes restarted. This module uses what the history
//! states, and warns where it falls back on a weaker rule.

use std::io::Read;

use rustc_hash::FxHashSet;
use swelkie_checkers::linearizable::keys;
use swelkie_checkers::set::{self, Audiences, Rules};
use swelkie_checkers::{
    Anomaly, Metric, Operation, Outcome, Phase, Validity, Value, Verdict, coverage, stats,
};
use swelkie_protocol::text::list;
use swelkie_workloads::recorded::Schema;
use swelkie_workloads::{Workload, labels};

use super::{Error, InitialValue, Reader};
use crate::check::headline::{self, FinalReads};

/// Reads and checks a history of `workload`.
///
/// # Errors
/// Returns an error for the first event that is malformed or does not fit the earlier ones.
pub fn check(input: &mut dyn Read, workload: &dyn Workload) -> Result<Verdict, Error> {
    check_from(input, workload, None)
}

/// Like [`check`], but registers start with `initial`. Workloads without
/// [registers](Schema::has_registers) ignore it.
///
/// # Errors
/// Returns an error for the first event that is malformed or does not fit the earlier ones.
pub fn check_from(
    input: &mut dyn Read,
    workload: &dyn Workload,
    initial: Option<&InitialValue>,
) -> Result<Verdict, Error> {
    let initial = initial.filter(|value| value.0 != "null");
    let mut reader = match Reader::read(input, workload, initial) {
        Err(error @ Error::ValueOmitted { .. }) => {
            return Ok(unknown("value-omitted", error.to_string()));
        }
        other => other?,
    };
    let mut verdict = match (workload.schema(), initial) {
        (Schema::Set(rules), _) => reader.check_set(&rules),
        (Schema::Counter, _) => reader.check_counter(),
        (Schema::Registers, Some(initial)) => keys::check_from(&reader.history, &initial.0),
        _ => workload.check(&reader.history),
    };
    if verdict.validity != Validity::Invalid {
        verdict = verdict.merge(reader.coverage());
    }
    if reader.time_decreased {
        verdict.warn(
            "unordered-times",
            "`time` decreases in places; events were checked in the order of the file",
        );
    }
    verdict.metrics.0.extend(stats::metrics(&reader.history).0);
    reader.remove_placeholders(&mut verdict);
    headline::describe_valid(
        workload,
        &reader.history,
        reader.final_reads(),
        &mut verdict,
    );
    Ok(verdict)
}

fn unknown(kind: &'static str, text: impl Into<String>) -> Verdict {
    let mut verdict = Verdict::valid();
    verdict.add_anomaly(Validity::Unknown, Anomaly::new(kind, text));
    verdict
}

fn is_ok(operation: &Operation) -> bool {
    operation.outcome == Outcome::Ok
}

impl Reader<'_> {
    /// Removes the nodes and times that the history does not state from the verdict.
    fn remove_placeholders(&self, verdict: &mut Verdict) {
        if self.time_missing {
            let metrics = &mut verdict.metrics.0;
            metrics.retain(|_, metric| !matches!(metric, Metric::Duration(_)));
        }
        for anomaly in &mut verdict.anomalies {
            anomaly.time.take_if(|_| self.history.untimed);
        }
        let anomalies = verdict.anomalies.iter_mut();
        let counterexamples = anomalies.filter_map(|anomaly| anomaly.counterexample.as_mut());
        for origin in counterexamples.flat_map(|counterexample| counterexample.origins_mut()) {
            let operation = &self.history.operations[origin.index];
            if self.placeholders.get(&operation.process) == Some(&operation.node) {
                origin.node = None;
            }
            if self.history.untimed {
                (origin.invoked, origin.completed) = (None, None);
            }
        }
    }

    /// Returns the reads on which the final state was checked.
    fn final_reads(&self) -> FinalReads {
        let nodes = &self.history.nodes;
        if self.pooled {
            FinalReads::LastRead
        } else if self.placeholders.values().any(|&node| nodes[node].checked) {
            let operations = self.history.operations.iter();
            let reads = operations.filter(|read| read.phase == Phase::Final && is_ok(read));
            FinalReads::Anonymous(reads.count())
        } else {
            let read = nodes.iter().filter(|node| node.checked).count();
            let unread = self.nodes.len() - read;
            FinalReads::NamedNodes { read, unread }
        }
    }

    /// Returns UNKNOWN unless a write and a read succeeded.
    fn coverage(&self) -> Verdict {
        let schema = self.workload.schema();
        let all = self.history.operations.iter();
        let mut requests = all.filter(|operation| !self.workload.resets_client(operation.f));
        let mut writes = requests
            .clone()
            .filter(|operation| schema.is_write(operation))
            .peekable();
        if self.history.operations.is_empty() {
            unknown("no-operations", "the history has no client operations")
        } else if !requests.any(is_ok) {
            unknown("never-succeeded", "no operation in the history is ok")
        } else if writes.peek().is_some() && !writes.any(is_ok) {
            unknown("never-succeeded", "writes were attempted, but none is ok")
        } else {
            coverage::check_written_and_read(&self.history, |operation| {
                self.workload.role(operation)
            })
        }
    }

    fn check_set(&mut self, rules: &Rules) -> Verdict {
        self.assign_incarnations();
        let audiences = self.audiences();
        if audiences.any_restricted() && self.nodes.is_empty() {
            return unknown(
                "no-nodes",
                "values have an `audience`, but no event names its `node`",
            );
        }
        let mut verdict = Verdict::valid();
        if self.select_final_reads(&mut verdict) {
            return verdict.merge(set::check_with_audiences(&self.history, rules, &audiences));
        }
        self.pooled = true;
        verdict.warn(
            "pooled-reads",
            "the history marks no final reads, so Maelstrom's pooled rule was applied: only the \
             last read in the history must be complete",
        );
        verdict.merge(set::check_pooled(&self.history, rules, &audiences))
    }

    fn check_counter(&mut self) -> Verdict {
        self.assign_incarnations();
        let mut verdict = Verdict::valid();
        if !self.select_final_reads(&mut verdict) {
            let start = self.first_after_writes();
            let mut reads = self.history.operations[start..].iter_mut();
            let Some(last) = reads.rfind(|read| is_ok(read)) else {
                return unknown("no-final-read", "no successful read follows the last add");
            };
            last.phase = Phase::Final;
            self.pooled = true;
            self.history.nodes[last.node].checked = true;
            verdict.warn(
                "pooled-reads",
                "the history marks no final reads, so reads were pooled, as Maelstrom does for \
                 sets: only the last read in the history must return the sum",
            );
        }
        verdict.merge(self.workload.check(&self.history))
    }

    /// Returns the index of the first operation invoked after every write that may have taken
    /// effect was invoked, and after every `ok` write completed.
    fn first_after_writes(&self) -> usize {
        let (schema, operations) = (self.workload.schema(), &self.history.operations);
        let writes = |operation: &Operation| {
            schema.is_write(operation) && operation.outcome != Outcome::Fail
        };
        let acknowledged = |&index: &usize| writes(&operations[index]) && is_ok(&operations[index]);
        let last_invoked = operations.iter().rposition(writes);
        let last_completed = self.history.completions.iter().rposition(acknowledged);
        let first = operations
            .partition_point(|operation| Some(operation.prior_completions) <= last_completed);
        first.max(last_invoked.map_or(0, |index| index + 1))
    }

    /// Decides which marked reads are final and which nodes must have one. Returns `true` if there
    /// are any final reads.
    fn select_final_reads(&mut self, verdict: &mut Verdict) -> bool {
        // A run reads in rounds until the nodes converge. Only the last round counts.
        let mut read_later = FxHashSet::default();
        for &index in self.recovery.iter().rev() {
            let read = &mut self.history.operations[index];
            if !read_later.insert(read.node) {
                read.phase = Phase::Recovery;
            }
        }
        let start = self.first_after_writes();
        let mut early = false;
        for (index, operation) in self.history.operations.iter_mut().enumerate() {
            if operation.phase == Phase::Final && index < start {
                operation.phase = Phase::Main;
                early = true;
            }
            self.history.nodes[operation.node].checked |= operation.phase == Phase::Final;
        }
        if early {
            verdict.warn(
                "early-final-read",
                "final-read markers before the end of the last write were ignored",
            );
        }
        if !self.history.nodes.iter().any(|node| node.checked) {
            return false;
        }
        if self.nodes.is_empty() {
            verdict.warn(
                "no-nodes",
                "the history names no nodes, so the final reads of all processes were pooled: \
                 a node that served no final read was not checked",
            );
        }
        let mut unread = Vec::new();
        for node in self
            .history
            .nodes
            .iter_mut()
            .filter(|node| self.nodes.contains_key(&node.name))
        {
            // Only a fault can have removed a node permanently.
            node.checked |= self.first_fault.is_none();
            if !node.checked {
                unread.push(node.name.as_str());
            }
        }
        if !unread.is_empty() {
            let text = format!(
                "the final state of {} was not checked: there is no final read",
                list(&unread, 5)
            );
            verdict.warn("unread-nodes", text);
        }
        true
    }

    /// Gives two operations the same incarnation only if one node served both without a restart.
    fn assign_incarnations(&mut self) {
        for (rank, &index) in self.history.completions.iter().enumerate() {
            let operation = &mut self.history.operations[index];
            let named = self.placeholders.get(&operation.process) != Some(&operation.node);
            let fault_free = self.first_fault.is_none_or(|first| rank < first);
            let known = self.incarnations[index].or(fault_free.then_some(0));
            operation.incarnation = known.filter(|_| named).unwrap_or(u32::MAX - rank as u32);
        }
    }

    /// Returns the audiences that labeled values specify.
    fn audiences(&self) -> Audiences {
        let mut audiences = Audiences::default();
        for operation in &self.history.operations {
            if let Value::Interned(value) = operation.input
                && let Some(names) = labels::audience_of(self.history.values.text(value))
            {
                audiences.restrict(
                    value,
                    names
                        .iter()
                        .filter_map(|name| self.nodes.get(name).copied()),
                );
            }
        }
        audiences
    }
}
