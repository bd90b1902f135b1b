//! Turns the set checker's findings into anomalies that say where a value was sent, acknowledged,
//! last read and missing.

use std::collections::BTreeMap;

use itertools::Itertools as _;
use swelkie_protocol::text::{list, short};

use super::findings::{SetFindings, Sighting};
use super::ledger::{Ledger, Read, Reads};
use super::rules::Rules;
use super::scan::Vanished;
use super::{ACKNOWLEDGED_LOST, LOST_COUNT};
use crate::history::{History, MAX_EXAMPLES, Operation, Value};
use crate::index::Index;
use crate::kinds::{AnomalyKind, CauseKind};
use crate::value_table::ValueId;
use crate::verdict::{Anomaly, Findings, MissingValue, Validity, Verdict};

/// The maximum number of nodes named in one anomaly.
const MAX_NAMED_NODES: usize = 5;
/// The maximum number of values that are shown of a set.
const MAX_LISTED_VALUES: usize = 6;

/// Returns a verdict with the anomalies of the adds and reads, most significant kind first.
pub(super) fn find_anomalies(
    history: &History,
    rules: &Rules,
    ledger: &Ledger,
    reads: &Reads,
) -> Verdict {
    let found = SetFindings::find(history, rules, ledger, reads);

    // Visibility is reconstructed only for the values that the verdict mentions: those that get an
    // anomaly of their own, and those in `Verdict::missing`.
    let max = history.max_examples();
    let with_anomaly = found
        .lost
        .listed(max)
        .iter()
        .chain(found.partial.listed(max));
    let in_missing_list = found.missing.iter().map(|(_, value)| value);
    let mentioned = with_anomaly.chain(in_missing_list).copied();
    let writer = EvidenceWriter {
        history,
        rules,
        ledger,
        table: VisibilityTable::new(history, reads, mentioned),
    };
    let mut verdict = writer.verdict(found);

    let unreadable = &reads.unreadable;
    if !unreadable.is_empty() {
        let text = format!(
            "{} operations cannot be checked because their value has an unexpected type",
            unreadable.len()
        );
        let anomaly = Anomaly::new(AnomalyKind::Unreadable, text)
            .with_operations(unreadable.iter().copied().take(MAX_EXAMPLES));
        verdict.add_anomaly(Validity::Unknown, anomaly);
    }
    verdict
}

/// The visibility of one value on one node.
#[derive(Clone, Copy, Default)]
struct Visibility {
    /// The last read that returned the value.
    last_read: Option<Index>,
    /// `true` if the latest read so far returned the value.
    present: bool,
    /// A final read that omitted the value.
    absent_from: Option<Index>,
}

/// The visibility of some values on each node.
struct VisibilityTable {
    by_value: BTreeMap<ValueId, Vec<Visibility>>,
    /// For each value of the history, `true` if it is in the table. Much faster than a lookup.
    tracked: Vec<bool>,
}

impl VisibilityTable {
    fn new(
        history: &History,
        reads: &Reads,
        values: impl Iterator<Item = ValueId>,
    ) -> VisibilityTable {
        let mut table = VisibilityTable {
            by_value: BTreeMap::new(),
            tracked: vec![false; history.values.len()],
        };
        for value in values {
            table.tracked[value as usize] = true;
            table
                .by_value
                .insert(value, vec![Visibility::default(); history.nodes.len()]);
        }

        if !table.by_value.is_empty() {
            for node in 0..history.nodes.len() {
                table.replay_node(node, reads.for_node(history, node));
            }
        }
        table
    }

    /// Fills in the visibility of the tracked values on `node`, from its reads in completion order.
    fn replay_node<'a>(&mut self, node: usize, reads: impl Iterator<Item = Read<'a>>) {
        let mut previous_read = None;
        for read in reads {
            for &value in &read.diff.removed {
                if let Some(visibility) = self.get_mut(value, node) {
                    visibility.present = false;
                    visibility.last_read = previous_read;
                }
            }
            for &value in &read.diff.added {
                if let Some(visibility) = self.get_mut(value, node) {
                    visibility.present = true;
                }
            }

            if read.is_final() {
                for absent in self.on_node(node).filter(|visibility| !visibility.present) {
                    absent.absent_from = Some(read.index);
                }
            }
            previous_read = Some(read.index);
        }

        // Update `last_read` for the values that are still present. The loop sets it only when a
        // value is removed.
        for present in self.on_node(node).filter(|visibility| visibility.present) {
            present.last_read = previous_read;
        }
    }

    fn on_node(&mut self, node: usize) -> impl Iterator<Item = &mut Visibility> {
        self.by_value
            .values_mut()
            .map(move |per_node| &mut per_node[node])
    }

    fn get_mut(&mut self, value: ValueId, node: usize) -> Option<&mut Visibility> {
        if !self.tracked[value as usize] {
            return None;
        }
        Some(&mut self.by_value.get_mut(&value)?[node])
    }

    /// Returns the visibility of a tracked value, by node.
    fn get(&self, value: ValueId) -> &[Visibility] {
        &self.by_value[&value]
    }
}

struct EvidenceWriter<'a> {
    history: &'a History,
    rules: &'a Rules,
    ledger: &'a Ledger<'a>,
    /// The visibility of the lost and partial values.
    table: VisibilityTable,
}

impl EvidenceWriter<'_> {
    fn verdict(&self, found: SetFindings) -> Verdict {
        use AnomalyKind::{
            Duplicate, FailedButVisible, Leaked, Lost, Partial, Unexpected, Vanished,
        };

        let mut verdict = Verdict::valid();
        verdict.whereabouts = found.whereabouts;
        if let Some(count) = found.acknowledged_lost {
            let name = format!("{}.{ACKNOWLEDGED_LOST}", self.rules.prefix);
            verdict.metrics.count(name, count);
        }
        let name = format!("{}.{LOST_COUNT}", self.rules.prefix);
        verdict.metrics.count(name, found.lost.count);

        self.add(&mut verdict, Lost, found.lost, Self::lost);
        self.add(&mut verdict, Partial, found.partial, Self::partial);
        self.add(&mut verdict, Vanished, found.vanished, Self::vanished);

        // Only the first `unexpected` anomaly shows the contents of its read, because
        // reconstructing a read takes a pass over the history.
        let first_index = verdict.anomalies.len();
        let first_sighting = found.unexpected.examples.first().copied();
        self.add(&mut verdict, Unexpected, found.unexpected, Self::unexpected);
        if let Some(sighting) = first_sighting {
            verdict.anomalies[first_index].text += &self.compare_with_sent(sighting.read);
        }

        self.add(&mut verdict, FailedButVisible, found.failed, Self::failed);

        // Look at all duplicates. The first one does not tell, because 0 is also the first value
        // that a client sends.
        let mut repeated = found.duplicate.examples.iter();
        let repeats_only_zero = repeated.all(|each| self.history.values.text(each.value) == "0");
        self.add(
            &mut verdict,
            Duplicate,
            found.duplicate,
            |writer, sighting| writer.duplicate(sighting, repeats_only_zero),
        );

        if self.ledger.audiences.any_restricted() {
            self.add(&mut verdict, Leaked, found.leaked, Self::leaked);
        }

        for (kind, value) in found.missing {
            let nodes = self.missing_nodes(value);
            verdict.missing.push(MissingValue { kind, value, nodes });
        }
        verdict
    }

    fn add<T>(
        &self,
        verdict: &mut Verdict,
        kind: AnomalyKind,
        findings: Findings<T>,
        describe: impl Fn(&Self, T) -> Anomaly,
    ) {
        let metric = self.rules.anomaly_metric(&kind);
        verdict.add_violations(self.history, kind, findings, &metric, |finding| {
            describe(self, finding)
        });
    }

    fn lost(&self, value: ValueId) -> Anomaly {
        let expectation = match self.ledger.audiences.get(value) {
            Some(nodes) => format!(". Its audience is {}", self.list_nodes(nodes)),
            None => String::new(),
        };
        self.missing(AnomalyKind::Lost, value, &expectation)
    }

    fn partial(&self, value: ValueId) -> Anomaly {
        let audience = match self.ledger.audiences.get(value) {
            Some(nodes) => format!("every node in its audience ({})", self.list_nodes(nodes)),
            None => "every node".to_owned(),
        };
        let expectation = format!(". Expected it on {audience} or on none");
        self.missing(AnomalyKind::Partial, value, &expectation)
    }

    /// Builds a `lost` or `partial` anomaly, whose text ends with `expectation`.
    fn missing(&self, kind: AnomalyKind, value: ValueId, expectation: &str) -> Anomaly {
        let entry = self.ledger.entry(value);
        // Only a value that was acknowledged or read is required in the final reads, so a missing
        // value has one of these two operations.
        let known_by = entry
            .acked
            .or(entry.first_read)
            .expect("a missing value is known");
        let per_node = self.table.get(value);
        let missing_nodes = self.missing_nodes(value);

        let reads = if missing_nodes.len() == 1 {
            "read"
        } else {
            "reads"
        };
        let text = format!(
            "{} {}, but is missing from the final {reads} of {}; {}{expectation}",
            self.describe_value(value),
            self.describe_origin(value, known_by),
            self.list_nodes(&missing_nodes),
            self.describe_last_seen(per_node, &missing_nodes),
        );

        let final_reads = missing_nodes
            .iter()
            .filter_map(|&node| per_node[node].absent_from)
            .take(MAX_NAMED_NODES);
        let operations = std::iter::once(known_by)
            .chain(self.latest_read(per_node))
            .chain(final_reads);
        let anomaly = Anomaly::new(kind, text)
            .with_value(self.history.values.text(value))
            .with_time(self.operation(known_by).end_time())
            .with_operations(operations.map(Index::get));
        match missing_nodes.first() {
            Some(&node) => anomaly.with_node(self.history, node),
            None => anomaly,
        }
    }

    /// Returns the checked nodes in the value's audience whose final reads omit it.
    fn missing_nodes(&self, value: ValueId) -> Vec<usize> {
        let per_node = self.table.get(value);
        self.history
            .checked_nodes()
            .filter(|&node| per_node[node].absent_from.is_some())
            .filter(|&node| self.ledger.audiences.includes(value, node))
            .collect()
    }

    /// Describes how a value became known. `known_by` is its acknowledgment or else its first read.
    fn describe_origin(&self, value: ValueId, known_by: Index) -> String {
        let entry = self.ledger.entry(value);
        let source = self.describe_operation(known_by);
        if entry.acked.is_some() {
            return format!("was acknowledged by {source}");
        }

        let add = self.operation(entry.sent.expect("a missing value was sent"));
        format!(
            "was sent to {}{} (c{}) and never acknowledged, then read from {source}",
            self.name(add.node),
            self.history.when("at", add.invoked),
            add.client,
        )
    }

    /// Describes where a missing value was last seen.
    ///
    /// Prefers a node that had the value and lost it, then a node that still has it, then any read.
    fn describe_last_seen(&self, per_node: &[Visibility], missing_nodes: &[usize]) -> String {
        let on_missing_nodes = missing_nodes.iter().map(|&node| &per_node[node]);
        if let Some(index) = self.latest_read(on_missing_nodes) {
            let read = self.operation(index);
            let time = self.history.when("at", read.end_time());
            return format!("{} last returned it{time}", self.name(read.node));
        }

        let holder = self
            .history
            .checked_nodes()
            .find(|&node| per_node[node].present && per_node[node].absent_from.is_none());
        if let Some(node) = holder {
            return format!("it was never read there, but {} has it", self.name(node));
        }

        match self.latest_read(per_node) {
            Some(index) => format!("it was last read from {}", self.describe_operation(index)),
            None => "no read ever returned it".to_owned(),
        }
    }

    /// Returns the latest read that contained a value, among the given nodes.
    fn latest_read<'v>(&self, nodes: impl IntoIterator<Item = &'v Visibility>) -> Option<Index> {
        nodes
            .into_iter()
            .filter_map(|visibility| visibility.last_read)
            .max_by_key(|&read| self.operation(read).end_time())
    }

    fn vanished(&self, vanished: Vanished) -> Anomaly {
        let later_read = self.operation(vanished.absent_from);
        let text = format!(
            "{} was read from {}, but is missing from the same node's later read{} (c{}), \
             without a restart in between",
            self.describe_value(vanished.value),
            self.describe_operation(vanished.present_in),
            self.history.when("invoked at", later_read.invoked),
            later_read.client,
        );

        Anomaly::new(AnomalyKind::Vanished, text)
            .with_value(self.history.values.text(vanished.value))
            .with_node(self.history, later_read.node)
            .with_time(later_read.invoked)
            .with_operations([vanished.present_in.get(), vanished.absent_from.get()])
    }

    fn unexpected(&self, sighting: Sighting) -> Anomaly {
        let add = self.ledger.entry(sighting.value).sent;
        let problem = match add {
            Some(add) => {
                let time = self.history.when("at", self.operation(add).invoked);
                format!("it was sent later{time}")
            }
            None => "it was never sent".to_owned(),
        };
        let text = format!(
            "{} was read from {}, but {problem}",
            self.describe_value(sighting.value),
            self.describe_operation(sighting.read)
        );

        self.anomaly_at(sighting, AnomalyKind::Unexpected, text)
            .with_operations([sighting.read.get()])
            .with_operations(add.map(Index::get))
    }

    /// Returns a further line with all that `read` returned, and all that had been sent by its end.
    fn compare_with_sent(&self, read: Index) -> String {
        let mut returned = Vec::new();
        let mut prior_completions = 0;
        let mut reads_of_node = 0;
        for (index, operation) in self.history.completed() {
            if let Value::ReadDiff(diff) = &operation.output
                && operation.node == self.operation(read).node
            {
                if !diff.removed.is_empty() {
                    returned.retain(|value| diff.removed.binary_search(value).is_err());
                }
                returned.extend(&diff.added);
                reads_of_node += 1;
            }
            if index == read.get() {
                break;
            }
            prior_completions += 1;
        }

        let mut sent = Vec::new();
        for add in &self.history.operations {
            if let Value::Interned(value) = add.input
                && add.f == self.rules.add
                && add.prior_completions <= prior_completions
            {
                sent.push(value);
            }
        }
        let hint = if reads_of_node == 1 && returned.iter().unique().count() > sent.len() {
            "\nit was the first read of that node, so look for data left from an earlier run"
        } else {
            ""
        };
        format!(
            "\nthat read returned {}, when clients had sent {}{hint}",
            self.list_values(&returned),
            self.list_values(&sent)
        )
    }

    /// Lists `values`, or only the first and last few of many.
    fn list_values(&self, values: &[ValueId]) -> String {
        let texts: Vec<String> = values
            .iter()
            .map(|&value| short(self.history.values.text(value)))
            .collect();
        match texts.len() {
            0 => "nothing".to_owned(),
            count @ 1..=MAX_LISTED_VALUES => list(&texts, count),
            count => format!(
                "{count} values ({}, …, {})",
                texts[..MAX_LISTED_VALUES / 2].join(", "),
                texts[count - MAX_LISTED_VALUES / 2..].join(", ")
            ),
        }
    }

    fn failed(&self, (sighting, add): (Sighting, Index)) -> Anomaly {
        let cause = self
            .operation(add)
            .cause_kind()
            .map_or("fail", CauseKind::as_str);
        let text = format!(
            "{} was rejected by {} with a definite error ({}), but was read from {}; \
             a failed {} must never take effect",
            self.describe_value(sighting.value),
            self.describe_operation(add),
            short(cause),
            self.describe_operation(sighting.read),
            self.rules.add,
        );

        self.anomaly_at(sighting, AnomalyKind::FailedButVisible, text)
            .with_operations([add.get(), sighting.read.get()])
    }

    fn leaked(&self, sighting: Sighting) -> Anomaly {
        let entry = self.ledger.entry(sighting.value);
        let add = entry.sent.or(entry.failed);
        let origin = match add {
            Some(add) => format!("; it was sent to {}", self.name(self.operation(add).node)),
            None => String::new(),
        };

        let audience = self.ledger.audiences.get(sighting.value);
        let text = format!(
            "{} was first read from {}, which is outside its audience ({}){origin}",
            self.describe_value(sighting.value),
            self.describe_operation(sighting.read),
            self.list_nodes(audience.unwrap_or_default()),
        );

        self.anomaly_at(sighting, AnomalyKind::Leaked, text)
            .with_operations(add.map(Index::get))
            .with_operations([sighting.read.get()])
    }

    /// Describes a repeated value. `repeats_only_zero` is `true` if no read of the history repeats
    /// any value other than 0.
    fn duplicate(&self, sighting: Sighting, repeats_only_zero: bool) -> Anomaly {
        let mut text = format!(
            "{} is listed more than once in the read of {}.\n\
             A value is stored twice if it arrives twice and the node does not check for it, or if \
             two handlers both check before either stores it. Keeping the values in a set prevents \
             both. If duplicates are intended, pass `--duplicates allow`",
            self.describe_value(sighting.value),
            self.describe_operation(sighting.read),
        );
        if repeats_only_zero {
            text += ".\nOnly 0 is repeated in this run, so another possibility is that your node \
                     pads its reads with zeros. In Go, that happens if you `append` to \
                     `make([]int, n)`, which already holds n zeros. Write \
                     `make([]int, 0, n)` instead";
        }

        self.anomaly_at(sighting, AnomalyKind::Duplicate, text)
            .with_operations([sighting.read.get()])
    }

    /// Creates an anomaly with the value, node and completion time of a read.
    fn anomaly_at(&self, sighting: Sighting, kind: AnomalyKind, text: String) -> Anomaly {
        let read = self.operation(sighting.read);
        Anomaly::new(kind, text)
            .with_value(self.history.values.text(sighting.value))
            .with_node(self.history, read.node)
            .with_time(read.end_time())
    }

    fn operation(&self, index: Index) -> &Operation {
        &self.history.operations[index.get()]
    }

    fn name(&self, node: usize) -> &str {
        &self.history.nodes[node].name
    }

    fn list_nodes(&self, nodes: &[usize]) -> String {
        let names: Vec<&str> = nodes.iter().map(|&node| self.name(node)).collect();
        list(&names, MAX_NAMED_NODES)
    }

    /// Describes a value, for example `value 17`.
    fn describe_value(&self, value: ValueId) -> String {
        format!("value {}", short(self.history.values.text(value)))
    }

    /// Describes an operation by node, completion time and client, as in `n2 at 3.100 s (c4)`.
    fn describe_operation(&self, index: Index) -> String {
        let operation = self.operation(index);
        format!(
            "{}{} (c{})",
            self.name(operation.node),
            self.history.when("at", operation.end_time()),
            operation.client
        )
    }
}
