//! The checker of the `broadcast` and `g-set` workloads: every value must end up on every node.
//!
//! In both workloads, clients add values to a set and read the set back, so a broadcast is called
//! an *add* here. A value is *known* once a node has acknowledged its add, or once any successful
//! read has returned it. Every known value must be in the final reads of every *checked* node. A
//! node is checked unless it is down for good, is not a member of the cluster, or serves no
//! clients. This checker examines each node separately, whereas Maelstrom ([`set_full`]) pools the
//! reads of all nodes.
//!
//! | Anomaly | What happened |
//! |---|---|
//! | `lost` | A final read lacks a known value, and the value is not `partial`. |
//! | `partial` | A value that was never acknowledged is in some final reads, but not in all. |
//! | `vanished` | A node returned a value and later omitted it, without a restart in between. |
//! | `unexpected` | A read returned a value that no client had sent yet. |
//! | `failed-but-visible` | A read returned a value whose add had definitely failed. |
//! | `duplicate` | A read listed a value twice, and the [`Rules`] forbid that. |
//! | `leaked` | A node returned a value that was meant only for other nodes. |
//! | `unresponsive` | A node stopped answering its clients. See [`liveness`]. |
//! | `no-final-read` | A checked node has no successful final read, so the verdict is unknown. |
//! | `unreadable` | An operation has a value of the wrong type, so the verdict is unknown. |
//!
//! By default, every node must receive every value. [`Audiences`] can restrict a value to some of
//! the nodes. Only the final reads of those nodes must then contain it.
//!
//! Concurrent reads of one node may complete in any order. A value has therefore `vanished` only if
//! the read that omits it was invoked after the read that returned it had completed:
//!
//! ```text
//!   client 1   |------ read A ------------|ok [1]       B returned 2 first, but A was invoked
//!   client 2      |--- read B --|ok [1 2]               before B completed: no violation
//!   client 3                        |- read C -|ok [1]  invoked after B completed: 2 vanished
//! ```
//!
//! # Algorithm
//!
//! 1. `ledger` records when each value was sent, acknowledged and first read.
//! 2. `findings` goes through the reads of each node with the help of `scan`, and finds the values
//!    that break a rule. It records the state of each value on each node in [`Whereabouts`].
//! 3. `evidence` turns those findings into anomalies, with a description for the user.
//!
//! The history stores each read as its difference from the node's previous read. The checker makes
//! one pass over these differences, so its time is linear in the length of the history, and its
//! memory is linear in the number of values. [`Whereabouts`] adds one byte per value and node.

mod audience;
mod evidence;
mod findings;
mod fresh;
mod ledger;
mod pooled;
mod proved;
mod rules;
mod scan;

use std::collections::BTreeMap;

use crate::catalog::MetricCatalog;
use crate::history::{History, Value};
use crate::kinds::AnomalyKind;
use crate::value_table::ValueId;
use crate::verdict::Verdict;
use crate::{liveness, set_full};
use findings::FinalReadCounts;
use ledger::Ledger;
use scan::ReadScan;

pub use crate::whereabouts::{NodeValues, Presence, Whereabouts};
pub use audience::Audiences;
pub use fresh::check_fresh;
pub(crate) use ledger::{Read, Reads};
pub use pooled::check_pooled;
pub use rules::{Duplicates, Rules};

/// The metric for the acknowledged values that a final read lacks. It is not set unless every checked
/// node has a final read.
pub const ACKNOWLEDGED_LOST: &str = "acknowledged-lost-count";

/// The metric for the values that the verdict reports as lost.
const LOST_COUNT: &str = "lost-count";

/// The metric for the distribution of the stable latencies of the values that reached all nodes. It
/// is set only if some other value did not reach all nodes.
pub const ARRIVED_LATENCY: &str = "arrived-latency";

/// Checks a set history in which every node must receive every value.
///
/// The verdict includes the metrics of [`set_full`], and `<prefix>.anomalies.<kind>`. The latter
/// counts values, or pairs of value and node for `vanished`, `duplicate` and `leaked`.
///
/// Adds must have [`Value::Interned`] inputs, and successful reads
/// [`Value::ReadDiff`] outputs. Otherwise the verdict is unknown.
#[must_use]
pub fn check(history: &History, rules: &Rules) -> Verdict {
    check_with_audiences(history, rules, &Audiences::default())
}

/// Like [`check`], but for values with restricted audiences. Also reports latencies per class.
#[must_use]
pub fn check_with_audiences(history: &History, rules: &Rules, audiences: &Audiences) -> Verdict {
    if let Some(verdict) = unreadable_add(history, rules) {
        return verdict;
    }

    let reads = Reads::new(history, rules);
    let ledger = Ledger::new(history, rules, audiences);

    let mut verdict = evidence::find_anomalies(history, rules, &ledger, &reads);
    liveness::check_with_final_reads(history, &mut verdict);

    let pooled = set_full::analyze(history, rules, &reads, audiences);
    pooled.write_metrics(rules.prefix, &mut verdict);
    set_full::measure_read_gap(history, rules, &mut verdict.metrics);
    verdict
}

fn unreadable_add(history: &History, rules: &Rules) -> Option<Verdict> {
    Verdict::of_unreadable_write(history, rules.add, |add| {
        matches!(add.input, Value::Interned(_))
    })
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
    let mut finals = FinalReadCounts::new(history);
    // For each value that is not required, the number of final reads that contain it.
    let mut extra: BTreeMap<ValueId, usize> = BTreeMap::new();

    for node in history.checked_nodes() {
        let mut scan = ReadScan::new(&ledger, node);
        for read in reads.for_node(history, node) {
            scan.apply(&read);
            if !read.is_final() {
                continue;
            }
            if !scan.is_complete() {
                return false;
            }

            finals.add(node);
            for &value in &scan.extra {
                *extra.entry(value).or_default() += 1;
            }
        }

        if finals.on_node(node) == 0 {
            return false;
        }
    }

    // A value that is not required must be in all the final reads of its audience, or in none.
    extra
        .into_iter()
        .all(|(value, count)| count == finals.in_audience(audiences, value))
}

/// The anomalies that are counted in every history. `leaked` needs a restricted audience.
const KINDS: [AnomalyKind; 6] = [
    AnomalyKind::Lost,
    AnomalyKind::Partial,
    AnomalyKind::Vanished,
    AnomalyKind::Unexpected,
    AnomalyKind::FailedButVisible,
    AnomalyKind::Duplicate,
];

/// Registers the metrics that [`check`] and [`check_fresh`] set.
pub fn register_metrics(catalog: &mut MetricCatalog, rules: &Rules) {
    for kind in &KINDS {
        catalog.add(rules.anomaly_metric(kind));
    }
    catalog.add(rules.anomaly_metric(&AnomalyKind::StaleRead));
    catalog.add_all(rules.prefix, &[ACKNOWLEDGED_LOST, LOST_COUNT]);
    set_full::register_metrics(catalog, rules.prefix);
}

/// Registers the metrics that [`check_with_audiences`] sets in addition to those of [`check`].
pub fn register_audience_metrics(
    catalog: &mut MetricCatalog,
    rules: &Rules,
    classes: &[&'static str],
) {
    catalog.add(rules.anomaly_metric(&AnomalyKind::Leaked));
    set_full::register_class_metrics(catalog, rules.prefix, classes);
}

#[cfg(test)]
mod oracle;
#[cfg(test)]
mod tests;
