//! Checks broadcast and g-set: every known value must end up on every node.
//!
//! A value is *known* once its add was acknowledged or any successful read returned it. Unlike
//! Maelstrom's rule ([`set_full`]), this checker examines each node separately.
//!
//! | anomaly | violated property |
//! |---|---|
//! | `lost` | every known value is in every final read of every checked node |
//! | `partial` | an indeterminate add is visible on every checked node or on none |
//! | `vanished` | the reads of a node are monotonic within one incarnation |
//! | `unexpected` | a read returns only values that have already been sent |
//! | `failed-but-visible` | an add that definitely failed is never visible |
//! | `duplicate` | no read lists a value twice (unless allowed) |
//! | `leaked` | no node returns a value whose audience excludes the node |
//! | `unresponsive` | every node responds until the end of the run (see [`liveness`]) |
//! | `no-final-read`, `unreadable` | none: the verdict is unknown for lack of information |
//!
//! A missing value is `lost` if it was acknowledged, or if it was read earlier but is in no final
//! read. An unacknowledged value that is in some final reads is `partial`.
//!
//! By default, every node must receive every value. If [`Audiences`] restricts a value, then "every
//! checked node" and "every final read" refer to the value's audience.
//!
//! Monotonicity compares a completed read only with reads that were invoked strictly later, because
//! concurrent reads of one node may complete in any order:
//!
//! ```text
//!   client 1   |------ read A ------------|ok [1]       B returned 2 first, but A was invoked
//!   client 2      |--- read B --|ok [1 2]               before B completed: no violation
//!   client 3                        |- read C -|ok [1]  invoked after B completed: 2 vanished
//! ```
//!
//! The checker makes one pass over the read diffs. Time is linear in the length of the history, and
//! memory in the number of values.

mod audience;
mod evidence;
mod ledger;
mod pooled;
mod scan;

use std::collections::BTreeMap;

use crate::catalog::{MetricCatalog, MetricKind};
use crate::history::History;
use crate::value_table::ValueId;
use crate::verdict::{Findings, Verdict};
use crate::{liveness, set_full, visibility};
use rustc_hash::FxHashSet;
use scan::ReadScan;

pub use audience::Audiences;
pub(crate) use ledger::{Ledger, NONE, Read, Reads};
pub use pooled::check_pooled;

/// The policy for reads that list a value more than once.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Duplicates {
    /// A repeated value is a `duplicate` anomaly.
    #[default]
    Forbid,
    /// Repeated values are accepted.
    Allow,
}

/// The checker's configuration for one set workload.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Rules {
    /// The prefix of metric names, such as `broadcast`.
    pub prefix: &'static str,
    /// The name of the operation that adds a value.
    pub add: &'static str,
    /// The name of the operation that reads the set.
    pub read: &'static str,
    /// The policy for duplicate values in a read.
    pub duplicates: Duplicates,
}

impl Rules {
    /// The rules of the broadcast workload.
    pub const BROADCAST: Rules = Rules {
        prefix: "broadcast",
        add: "broadcast",
        read: "read",
        duplicates: Duplicates::Forbid,
    };
    /// The rules of the g-set workload.
    pub const G_SET: Rules = Rules {
        prefix: "g-set",
        add: "add",
        read: "read",
        duplicates: Duplicates::Forbid,
    };

    /// Sets the policy for duplicate values.
    #[must_use]
    pub fn with_duplicates(self, duplicates: Duplicates) -> Rules {
        Rules { duplicates, ..self }
    }
}

/// The anomalies of a history, grouped by kind.
#[derive(Default)]
struct SetFindings {
    lost: Findings<ValueId>,
    partial: Findings<ValueId>,
    /// The first [`MAX_MISSING`] lost or partial values, each with its kind.
    missing: Vec<(&'static str, ValueId)>,
    vanished: Findings<Vanished>,
    unexpected: Findings<ValueId>,
    failed: Findings<ValueId>,
    /// Each value with the read that listed it more than once.
    duplicate: Findings<(ValueId, u32)>,
    /// Each value with the first read that returned it on a node outside its audience.
    leaked: Findings<(ValueId, u32)>,
}

/// The maximum number of missing values for which the affected nodes are recorded.
const MAX_MISSING: usize = 1000;

/// A value that a node returned and later omitted.
#[derive(Clone, Copy)]
struct Vanished {
    value: ValueId,
    /// The first read of the incarnation that returned the value.
    present_in: u32,
    /// A read that omitted the value, although it was invoked after `present_in` completed.
    absent_from: u32,
}

/// Checks a set history in which every node must receive every value.
///
/// The verdict includes the metrics of [`set_full`] and [`visibility`], and
/// `<prefix>.anomalies.<kind>`. The latter counts values, or pairs of value and node for
/// `vanished`, `duplicate` and `leaked`.
///
/// Adds must have [`Value::Interned`](crate::Value::Interned) inputs, and successful reads
/// [`Value::ReadDiff`](crate::Value::ReadDiff) outputs. Otherwise the verdict is unknown.
#[must_use]
pub fn check(history: &History, rules: &Rules) -> Verdict {
    check_with_audiences(history, rules, &Audiences::default())
}

/// Like [`check`], but for values with restricted audiences. Also reports latencies per class.
#[must_use]
pub fn check_with_audiences(history: &History, rules: &Rules, audiences: &Audiences) -> Verdict {
    let reads = Reads::new(history, rules);
    let ledger = Ledger::new(history, rules, audiences);
    let found = find_anomalies(history, rules, &ledger, &reads);
    let mut verdict = Verdict::valid();
    evidence::add_anomalies(history, rules, &ledger, &reads, &found, &mut verdict);
    liveness::check(history, true, &mut verdict);
    let (prefix, metrics) = (rules.prefix, &mut verdict.metrics);
    set_full::analyze(history, rules, &reads, audiences).write_metrics(prefix, metrics);
    visibility::measure(history, rules, &ledger, &reads, metrics);
    verdict
}

/// Returns `true` if the final reads already agree, so that waiting longer would change nothing.
///
/// That is the case if every checked node has a successful final read, and all final reads contain
/// every known value and are equal. Takes one pass over the read diffs.
#[must_use]
pub fn has_converged(history: &History, rules: &Rules) -> bool {
    has_converged_with_audiences(history, rules, &Audiences::default())
}

/// Like [`has_converged`], but for values with restricted audiences.
#[must_use]
pub fn has_converged_with_audiences(
    history: &History,
    rules: &Rules,
    audiences: &Audiences,
) -> bool {
    let reads = Reads::new(history, rules);
    let ledger = Ledger::new(history, rules, audiences);
    // The number of final reads per node, and of final reads containing each non-required value.
    let mut finals = vec![0; history.nodes.len()];
    let mut extra: BTreeMap<ValueId, usize> = BTreeMap::new();
    let mut scan = ReadScan::new(&ledger);
    for node in (0..history.nodes.len()).filter(|&node| history.nodes[node].checked) {
        scan.start_node(node);
        for read in reads.for_node(history, node) {
            scan.apply(&read);
            if read.is_final() {
                finals[node] += 1;
                if scan.required_present < scan.required_total {
                    return false;
                }
                for &value in &scan.extra {
                    *extra.entry(value).or_default() += 1;
                }
            }
        }
        if finals[node] == 0 {
            return false;
        }
    }
    let in_all_reads = |(value, count)| count == audience_final_reads(&finals, audiences, value);
    extra.into_iter().all(in_all_reads)
}

/// Sums the per-node counts in `finals` over the audience of `value`.
fn audience_final_reads(finals: &[usize], audiences: &Audiences, value: ValueId) -> usize {
    match audiences.get(value) {
        None => finals.iter().sum(),
        Some(nodes) => nodes.iter().map(|&node| finals[node]).sum(),
    }
}

fn find_anomalies(history: &History, rules: &Rules, ledger: &Ledger, reads: &Reads) -> SetFindings {
    let mut found = SetFindings::default();
    // For each value, the number of final reads of checked nodes that omit it.
    let mut absent = vec![0_u32; ledger.len()];
    let mut finals = vec![0; history.nodes.len()];
    let mut scan = ReadScan::new(ledger);
    for (node, finals) in finals.iter_mut().enumerate() {
        scan.start_node(node);
        for read in reads.for_node(history, node) {
            scan.apply(&read);
            scan.check_monotonic(history, &read, |vanished| found.vanished.push(vanished));
            if rules.duplicates == Duplicates::Forbid {
                for &value in &read.diff.repeated {
                    found.duplicate.push((value, read.index));
                }
            }
            if read.is_final() && history.nodes[node].checked {
                *finals += 1;
                if scan.required_present < scan.required_total {
                    scan.for_each_missing(|value| absent[value as usize] += 1);
                }
            }
        }
    }
    for value in 0..ledger.len() as ValueId {
        let entry = ledger.entry(value);
        let absent = absent[value as usize];
        if absent > 0 {
            let finals = audience_final_reads(&finals, ledger.audiences, value);
            let partial = entry.acked == NONE && (absent as usize) < finals;
            let (kind, findings) = if partial {
                ("partial", &mut found.partial)
            } else {
                ("lost", &mut found.lost)
            };
            findings.push(value);
            if found.missing.len() < MAX_MISSING {
                found.missing.push((kind, value));
            }
        }
        if ledger.is_unexpected(history, value) {
            found.unexpected.push(value);
        } else if entry.has_only_failed() && entry.first_read != NONE {
            found.failed.push(value);
        }
    }
    if ledger.audiences.any_restricted() {
        find_leaks(history, ledger, reads, &mut found.leaked);
    }
    found
}

/// Records one leak for each value and each node outside its audience that returned it.
fn find_leaks(
    history: &History,
    ledger: &Ledger,
    reads: &Reads,
    leaked: &mut Findings<(ValueId, u32)>,
) {
    let mut found = FxHashSet::default();
    for node in 0..history.nodes.len() {
        found.clear();
        for read in reads.for_node(history, node) {
            for &value in &read.diff.added {
                if !ledger.audiences.includes(value, node) && found.insert(value) {
                    leaked.push((value, read.index));
                }
            }
        }
    }
}

const KINDS: [&str; 6] = [
    "lost",
    "partial",
    "vanished",
    "unexpected",
    "failed-but-visible",
    "duplicate",
];

/// Registers the metrics that [`check`] sets.
pub fn register_metrics(catalog: &mut MetricCatalog, rules: &Rules) {
    for kind in KINDS {
        catalog.add(
            MetricKind::Count,
            format!("{}.anomalies.{kind}", rules.prefix),
        );
    }
    set_full::register_metrics(catalog, rules.prefix);
    visibility::register_metrics(catalog, rules.prefix);
}

/// Registers the metrics that [`check_with_audiences`] sets in addition to those of [`check`].
pub fn register_audience_metrics(
    catalog: &mut MetricCatalog,
    rules: &Rules,
    classes: &[&'static str],
) {
    let name = format!("{}.anomalies.{LEAKED}", rules.prefix);
    catalog.add(MetricKind::Count, name);
    set_full::register_class_metrics(catalog, rules.prefix, classes);
    visibility::register_class_metrics(catalog, rules.prefix, classes);
}

/// The anomaly kind that applies only to values with a restricted audience.
const LEAKED: &str = "leaked";

#[cfg(test)]
mod oracle;
#[cfg(test)]
mod tests;
