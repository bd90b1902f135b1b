//! Turns the set checker's findings into anomalies that say where a value was sent, acknowledged,
//! last read and missing.

use std::collections::BTreeMap;

use swelkie_protocol::text::{list, short};

use super::ledger::{Ledger, NONE, Read, Reads};
use super::{LEAKED, Rules, SetFindings, Vanished};
use crate::history::{History, Nanos, Operation};
use crate::value_table::ValueId;
use crate::verdict::{Anomaly, Findings, MissingValue, Validity, Verdict};

/// The maximum number of nodes named in one anomaly.
const MAX_NAMED_NODES: usize = 5;

/// The visibility of one value on one node. Reads are operation indices or [`NONE`].
#[derive(Clone, Copy)]
struct Visibility {
    /// The last read that returned the value.
    last_read: u32,
    /// `true` if the latest read so far returned the value.
    present: bool,
    /// A final read that omitted the value.
    absent_from: u32,
}

/// The visibility of each missing value on each node.
struct VisibilityTable(BTreeMap<ValueId, Vec<Visibility>>);

impl VisibilityTable {
    fn new(
        history: &History,
        reads: &Reads,
        values: impl Iterator<Item = ValueId>,
    ) -> VisibilityTable {
        let unseen = Visibility {
            last_read: NONE,
            present: false,
            absent_from: NONE,
        };
        let mut table = VisibilityTable(
            values
                .map(|value| (value, vec![unseen; history.nodes.len()]))
                .collect(),
        );
        if table.0.is_empty() {
            return table;
        }
        let mut tracked = vec![false; history.values.len()];
        for &value in table.0.keys() {
            tracked[value as usize] = true;
        }
        for node in 0..history.nodes.len() {
            let mut previous = NONE;
            for read in reads.for_node(history, node) {
                table.apply_read(node, &read, previous, &tracked);
                previous = read.index;
            }
            for per_node in table
                .0
                .values_mut()
                .filter(|per_node| per_node[node].present)
            {
                per_node[node].last_read = previous;
            }
        }
        table
    }

    /// Applies one read. `previous` is the preceding read of the same node.
    fn apply_read(&mut self, node: usize, read: &Read, previous: u32, tracked: &[bool]) {
        for value in read
            .diff
            .removed
            .iter()
            .filter(|&&value| tracked[value as usize])
        {
            let per_node = self
                .0
                .get_mut(value)
                .expect("tracked values should have an entry");
            per_node[node] = Visibility {
                last_read: previous,
                present: false,
                ..per_node[node]
            };
        }
        for value in read
            .diff
            .added
            .iter()
            .filter(|&&value| tracked[value as usize])
        {
            self.0
                .get_mut(value)
                .expect("tracked values should have an entry")[node]
                .present = true;
        }
        if read.is_final() {
            for per_node in self
                .0
                .values_mut()
                .filter(|per_node| !per_node[node].present)
            {
                per_node[node].absent_from = read.index;
            }
        }
    }

    fn get(&self, value: ValueId) -> &[Visibility] {
        &self.0[&value]
    }
}

struct EvidenceWriter<'a> {
    history: &'a History,
    rules: &'a Rules,
    ledger: &'a Ledger<'a>,
    table: VisibilityTable,
}

/// Adds the findings to `verdict` as anomalies, most significant kind first.
pub(super) fn add_anomalies(
    history: &History,
    rules: &Rules,
    ledger: &Ledger,
    reads: &Reads,
    found: &SetFindings,
    verdict: &mut Verdict,
) {
    let examples = found
        .lost
        .examples
        .iter()
        .chain(&found.partial.examples)
        .copied();
    let missing = found.missing.iter().map(|&(_, value)| value);
    let table = VisibilityTable::new(history, reads, examples.chain(missing));
    let writer = EvidenceWriter {
        history,
        rules,
        ledger,
        table,
    };
    writer.add_kind(verdict, "lost", &found.lost, |&value| {
        writer.missing("lost", value)
    });
    writer.add_kind(verdict, "partial", &found.partial, |&value| {
        writer.missing("partial", value)
    });
    writer.add_kind(verdict, "vanished", &found.vanished, |vanished| {
        writer.vanished(vanished)
    });
    writer.add_kind(verdict, "unexpected", &found.unexpected, |&value| {
        writer.unexpected(value)
    });
    writer.add_kind(verdict, "failed-but-visible", &found.failed, |&value| {
        writer.failed(value)
    });
    writer.add_kind(verdict, "duplicate", &found.duplicate, |&(value, read)| {
        writer.duplicate(value, read)
    });
    if ledger.audiences.any_restricted() {
        writer.add_kind(verdict, LEAKED, &found.leaked, |&(value, read)| {
            writer.leaked(value, read)
        });
    }
    let missing = found.missing.iter().map(|&(kind, value)| MissingValue {
        kind,
        value,
        nodes: writer.missing_nodes(value),
    });
    verdict.missing.extend(missing);
    let unreadable: Vec<usize> = ledger
        .unreadable
        .iter()
        .chain(&reads.unreadable)
        .copied()
        .collect();
    if !unreadable.is_empty() {
        let text = format!(
            "{} operations cannot be checked because their value has an unexpected type",
            unreadable.len()
        );
        let evidence = unreadable.into_iter().take(crate::MAX_EXAMPLES);
        verdict.add_anomaly(
            Validity::Unknown,
            Anomaly::new("unreadable", text).with_operations(evidence),
        );
    }
}

fn completion_time(operation: &Operation) -> Nanos {
    operation.completed.unwrap_or(operation.invoked)
}

impl EvidenceWriter<'_> {
    fn add_kind<T>(
        &self,
        verdict: &mut Verdict,
        kind: &'static str,
        findings: &Findings<T>,
        describe: impl Fn(&T) -> Anomaly,
    ) {
        for finding in &findings.examples {
            verdict.add_anomaly(Validity::Invalid, describe(finding));
        }
        let metric = format!("{}.anomalies.{kind}", self.rules.prefix);
        verdict.add_omitted(Validity::Invalid, kind, findings.omitted(), &metric);
        verdict.metrics.count(metric, findings.count);
    }

    fn operation(&self, index: u32) -> &Operation {
        &self.history.operations[index as usize]
    }

    fn name(&self, node: usize) -> &str {
        &self.history.nodes[node].name
    }

    /// Describes a value, for example `value 17`.
    fn describe_value(&self, value: ValueId) -> String {
        format!("value {}", short(self.history.values.text(value)))
    }

    fn anomaly(&self, kind: &'static str, text: String, value: ValueId) -> Anomaly {
        Anomaly::new(kind, text).with_value(self.history.values.text(value))
    }

    /// Describes an operation by node, completion time and client, as in `n2 at 3.100 s (c4)`.
    fn describe_operation(&self, index: u32) -> String {
        let operation = self.operation(index);
        format!(
            "{}{} (c{})",
            self.name(operation.node),
            self.history.when("at", completion_time(operation)),
            operation.client
        )
    }

    /// Returns the checked nodes in the value's audience whose final reads omit it.
    fn missing_nodes(&self, value: ValueId) -> Vec<usize> {
        let per_node = self.table.get(value);
        let is_missing = |node: &usize| {
            self.history.nodes[*node].checked
                && per_node[*node].absent_from != NONE
                && self.ledger.audiences.includes(value, *node)
        };
        (0..per_node.len()).filter(is_missing).collect()
    }

    /// Builds a `lost` or `partial` anomaly.
    fn missing(&self, kind: &'static str, value: ValueId) -> Anomaly {
        let entry = self.ledger.entry(value);
        let per_node = self.table.get(value);
        let missing_nodes = self.missing_nodes(value);
        let names: Vec<&str> = missing_nodes.iter().map(|&node| self.name(node)).collect();
        let expected = match (kind, self.ledger.audiences.get(value)) {
            ("partial", _) => format!(
                ". Expected it on {} or on none",
                self.describe_audience(value)
            ),
            (_, Some(nodes)) => format!(". Its audience is {}", self.list_nodes(nodes)),
            (_, None) => String::new(),
        };
        let text = format!(
            "{} {}, but is missing from the final {} of {}; {}{expected}",
            self.describe_value(value),
            self.describe_origin(value),
            if missing_nodes.len() == 1 {
                "read"
            } else {
                "reads"
            },
            list(&names, MAX_NAMED_NODES),
            self.describe_last_seen(per_node, &missing_nodes),
        );
        let known = if entry.acked == NONE {
            entry.first_read
        } else {
            entry.acked
        };
        let last = self.latest(per_node.iter());
        let finals = missing_nodes
            .iter()
            .map(|&node| per_node[node].absent_from)
            .take(MAX_NAMED_NODES);
        let operations = [known].into_iter().chain(last).chain(finals);
        let anomaly = self
            .anomaly(kind, text, value)
            .with_time(completion_time(self.operation(known)))
            .with_operations(operations.map(|index| index as usize))
            .provisional();
        match missing_nodes.first() {
            Some(&node) => anomaly.with_node(self.history, node),
            None => anomaly,
        }
    }

    /// Returns `every node` or, for example, `every node in its audience (n0, n1 and n2)`.
    fn describe_audience(&self, value: ValueId) -> String {
        match self.ledger.audiences.get(value) {
            None => "every node".to_owned(),
            Some(nodes) => format!("every node in its audience ({})", self.list_nodes(nodes)),
        }
    }

    fn list_nodes(&self, nodes: &[usize]) -> String {
        let names: Vec<&str> = nodes.iter().map(|&node| self.name(node)).collect();
        list(&names, MAX_NAMED_NODES)
    }

    /// Describes how a value became known.
    fn describe_origin(&self, value: ValueId) -> String {
        let entry = self.ledger.entry(value);
        if entry.acked != NONE {
            return format!(
                "was acknowledged by {}",
                self.describe_operation(entry.acked)
            );
        }
        let sent = self.operation(entry.sent);
        format!(
            "was sent to {}{} (c{}) and never acknowledged, then read from {}",
            self.name(sent.node),
            self.history.when("at", sent.invoked),
            sent.client,
            self.describe_operation(entry.first_read)
        )
    }

    /// Returns the latest read that contained the value, among the given nodes.
    fn latest<'s>(&self, per_node: impl Iterator<Item = &'s Visibility>) -> Option<u32> {
        let reads = per_node
            .map(|visibility| visibility.last_read)
            .filter(|&last| last != NONE);
        reads.max_by_key(|&last| completion_time(self.operation(last)))
    }

    /// Describes where a missing value was last seen.
    fn describe_last_seen(&self, per_node: &[Visibility], missing_nodes: &[usize]) -> String {
        if let Some(read) = self.latest(missing_nodes.iter().map(|&node| &per_node[node])) {
            let read = self.operation(read);
            return format!(
                "{} last returned it{}",
                self.name(read.node),
                self.history.when("at", completion_time(read))
            );
        }
        let has_value = |node: &usize| {
            let visibility = per_node[*node];
            self.history.nodes[*node].checked
                && visibility.present
                && visibility.absent_from == NONE
        };
        match (
            (0..per_node.len()).find(has_value),
            self.latest(per_node.iter()),
        ) {
            (Some(node), _) => format!("it was never read there, but {} has it", self.name(node)),
            (None, Some(last)) => {
                format!("it was last read from {}", self.describe_operation(last))
            }
            (None, None) => "no read ever returned it".to_owned(),
        }
    }

    fn vanished(&self, vanished: &Vanished) -> Anomaly {
        let (read, missing) = (
            self.operation(vanished.present_in),
            self.operation(vanished.absent_from),
        );
        let text = format!(
            "{} was read from {}, but is missing from the same node's later read{} (c{}), \
             without a restart in between",
            self.describe_value(vanished.value),
            self.describe_operation(vanished.present_in),
            self.history.when("invoked at", missing.invoked),
            missing.client,
        );
        let operations = [vanished.present_in as usize, vanished.absent_from as usize];
        let anomaly = self
            .anomaly("vanished", text, vanished.value)
            .with_node(self.history, read.node);
        anomaly
            .with_time(missing.invoked)
            .with_operations(operations)
    }

    fn unexpected(&self, value: ValueId) -> Anomaly {
        let entry = self.ledger.entry(value);
        let read = self.operation(entry.first_read);
        let sent = match entry.sent {
            NONE => "it was never sent".to_owned(),
            sent => format!(
                "it was sent later{}",
                self.history.when("at", self.operation(sent).invoked)
            ),
        };
        let text = format!(
            "{} was read from {}, but {sent}",
            self.describe_value(value),
            self.describe_operation(entry.first_read)
        );
        let anomaly = self
            .anomaly("unexpected", text, value)
            .with_node(self.history, read.node)
            .with_time(completion_time(read));
        anomaly.with_operations(
            [entry.first_read, entry.sent]
                .into_iter()
                .filter(|&index| index != NONE)
                .map(|index| index as usize),
        )
    }

    fn failed(&self, value: ValueId) -> Anomaly {
        let entry = self.ledger.entry(value);
        let (add, read) = (
            self.operation(entry.failed),
            self.operation(entry.first_read),
        );
        let cause = add
            .cause
            .as_ref()
            .map_or("fail", |cause| cause.kind.as_str());
        let text = format!(
            "{} was rejected by {} with a definite error ({}), but was read from {}; a failed {} must never take effect",
            self.describe_value(value),
            self.describe_operation(entry.failed),
            short(cause),
            self.describe_operation(entry.first_read),
            self.rules.add,
        );
        let anomaly = self
            .anomaly("failed-but-visible", text, value)
            .with_node(self.history, read.node);
        anomaly
            .with_time(completion_time(read))
            .with_operations([entry.failed as usize, entry.first_read as usize])
    }

    fn leaked(&self, value: ValueId, read: u32) -> Anomaly {
        let entry = self.ledger.entry(value);
        let operation = self.operation(read);
        let audience = self.ledger.audiences.get(value).unwrap_or_default();
        let sent = [entry.sent, entry.failed]
            .into_iter()
            .find(|&add| add != NONE);
        let origin = sent.map_or_else(String::new, |add| {
            format!("; it was sent to {}", self.name(self.operation(add).node))
        });
        let text = format!(
            "{} was first read from {}, which is outside its audience ({}){origin}",
            self.describe_value(value),
            self.describe_operation(read),
            self.list_nodes(audience),
        );
        let operations = sent.into_iter().chain([read]);
        self.anomaly(LEAKED, text, value)
            .with_node(self.history, operation.node)
            .with_time(completion_time(operation))
            .with_operations(operations.map(|index| index as usize))
    }

    fn duplicate(&self, value: ValueId, read: u32) -> Anomaly {
        let operation = self.operation(read);
        let text = format!(
            "{} is listed more than once in the read of {}; pass `--duplicates allow` to accept duplicates",
            self.describe_value(value),
            self.describe_operation(read),
        );
        let anomaly = self
            .anomaly("duplicate", text, value)
            .with_node(self.history, operation.node);
        anomaly
            .with_time(completion_time(operation))
            .with_operations([read as usize])
    }
}
