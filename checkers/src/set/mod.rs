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
mod findings;
mod fresh;
mod ledger;
mod pooled;
mod rules;
mod scan;

use std::collections::BTreeMap;

use crate::catalog::{MetricCatalog, MetricKind};
use crate::history::History;
use crate::kinds::AnomalyKind;
use crate::value_table::ValueId;
use crate::verdict::Verdict;
use crate::{liveness, set_full, visibility};
use findings::FinalReadCounts;
use scan::ReadScan;

pub use audience::Audiences;
pub use fresh::check_fresh;
pub(crate) use ledger::{Ledger, Read, Reads};
pub use pooled::check_pooled;
pub use rules::{Duplicates, Rules};

/// The metric for the acknowledged values that a final read lacks. It is not set unless every checked
/// node has a final read.
pub const ACKNOWLEDGED_LOST: &str = "acknowledged-lost-count";

/// The distribution of the stable latencies of the values that reached all nodes. It is not set
/// unless some value did not.
pub const ARRIVED_LATENCY: &str = "arrived-latency";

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

    let mut verdict = evidence::find_anomalies(history, rules, &ledger, &reads);
    liveness::check_with_final_reads(history, &mut verdict);

    let pooled = set_full::analyze(history, rules, &reads, audiences);
    pooled.write_metrics(rules.prefix, &mut verdict);
    set_full::measure_read_gap(history, rules, &mut verdict.metrics);
    visibility::measure(history, rules, &ledger, &reads, &mut verdict.metrics);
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
        catalog.add(MetricKind::Count, rules.anomaly_metric(kind));
    }
    catalog.add(
        MetricKind::Count,
        rules.anomaly_metric(&AnomalyKind::StaleRead),
    );
    let acknowledged_lost = format!("{}.{ACKNOWLEDGED_LOST}", rules.prefix);
    catalog.add(MetricKind::Count, acknowledged_lost);
    set_full::register_metrics(catalog, rules.prefix);
    visibility::register_metrics(catalog, rules.prefix);
}

/// Registers the metrics that [`check_with_audiences`] sets in addition to those of [`check`].
pub fn register_audience_metrics(
    catalog: &mut MetricCatalog,
    rules: &Rules,
    classes: &[&'static str],
) {
    catalog.add(
        MetricKind::Count,
        rules.anomaly_metric(&AnomalyKind::Leaked),
    );
    set_full::register_class_metrics(catalog, rules.prefix, classes);
    visibility::register_class_metrics(catalog, rules.prefix, classes);
}

#[cfg(test)]
mod oracle;
#[cfg(test)]
mod tests;
