//! Operation counts and latencies.
//!
//! Only [`Phase::Main`] and [`Phase::Final`] are counted. The earlier rounds of final reads are
//! left out, because their number is not a property of the node under test. So is the progress
//! phase, which only tests that the cluster works again.
//!
//! These metrics exist under `ops` for all operations, and under `ops.<f>` for each function:
//!
//! - `count` (invocations), `ok`, `fail`, `info` and `pending`;
//! - `latency.*`, from invocation to completion of `ok` operations, and of stalled ones;
//! - `fail.<cause>` and `info.<cause>`, such as `ops.read.fail.timeout`.
//!
//! `ops.rate` is the number of main-phase operations per second, from the first invocation to the
//! last. A run knows how long that phase lasted, and replaces this estimate. `ops.follow-up.<cause>`
//! counts the operations that are `ok` although their follow-up request failed, such as a poll whose
//! commit timed out.

use std::collections::BTreeMap;

use swelkie_protocol::text::grouped;

use crate::catalog::MetricCatalog;
use crate::history::{History, Nanos, Operation, Outcome, Phase};
use crate::kinds::CauseKind;
use crate::metrics::{Metric, Metrics};

const COUNTS: [&str; 5] = ["count", "ok", "fail", "info", "pending"];

/// The names of the errors that can end an operation. The catalog lists them, because a limit on a
/// mistyped name would always find a count of 0.
const CAUSES: [&str; 13] = [
    "timeout",
    "node-down",
    "malformed-reply",
    "node-not-found",
    "not-supported",
    "temporarily-unavailable",
    "malformed-request",
    "abort",
    "key-does-not-exist",
    "key-already-exists",
    "precondition-failed",
    "txn-conflict",
    "error-*",
];

/// The name of the metric for the `ok` operations whose follow-up request timed out.
pub const FOLLOW_UP_TIMEOUTS: &str = "ops.follow-up.timeout";

/// The operations that completed as `fail`, or those that completed as `info`.
#[derive(Default)]
struct Errors<'a> {
    count: usize,
    by_cause: BTreeMap<&'a CauseKind, usize>,
}

impl<'a> Errors<'a> {
    fn add(&mut self, operation: &'a Operation) {
        self.count += 1;
        if let Some(cause) = operation.cause_kind() {
            *self.by_cause.entry(cause).or_default() += 1;
        }
    }

    fn write_metrics(self, name: &str, metrics: &mut Metrics) {
        metrics.count(name, self.count);
        for (cause, count) in self.by_cause {
            metrics.count(format!("{name}.{cause}"), count);
        }
    }
}

#[derive(Default)]
struct OperationStats<'a> {
    count: usize,
    ok: usize,
    /// The latency of each `ok` operation that counts toward the latency.
    latencies: Vec<Nanos>,
    /// The time for which the client waited in each timeout that counts toward the latency.
    waits: Vec<Nanos>,
    fail: Errors<'a>,
    info: Errors<'a>,
    pending: usize,
}

impl<'a> OperationStats<'a> {
    fn add(&mut self, operation: &'a Operation, is_timed: bool) {
        self.count += 1;
        let duration = operation.end_time().saturating_sub(operation.invoked);
        if is_timed && operation.outcome == Outcome::Ok {
            self.latencies.push(duration);
        } else if is_timed && operation.cause_kind() == Some(&CauseKind::Timeout) {
            self.waits.push(duration);
        }
        match operation.outcome {
            Outcome::Ok => self.ok += 1,
            Outcome::Fail => self.fail.add(operation),
            Outcome::Info => self.info.add(operation),
            Outcome::Pending => self.pending += 1,
        }
    }

    fn write_metrics(self, name: &str, metrics: &mut Metrics) {
        metrics.count(format!("{name}.count"), self.count);
        metrics.count(format!("{name}.ok"), self.ok);
        metrics.count(format!("{name}.pending"), self.pending);
        self.fail.write_metrics(&format!("{name}.fail"), metrics);
        self.info.write_metrics(&format!("{name}.info"), metrics);

        // The reply to a request that timed out took at least as long as the client waited.
        let lower = [self.latencies.as_slice(), &self.waits].concat();
        let mut upper = self.latencies;
        upper.resize(lower.len(), Nanos::MAX);
        metrics.quantiles_between(&format!("{name}.latency"), lower, upper);
    }
}

/// Computes the `ops.*` metrics of a history whose faults are unknown, so that no timeout counts
/// toward the latencies.
#[must_use]
pub fn metrics(history: &History) -> Metrics {
    metrics_with(history, |_, operation| operation.outcome == Outcome::Ok)
}

/// Computes the `ops.*` metrics. `is_timed` gets an operation with its index, and says whether its
/// success or its timeout counts toward the latencies.
#[must_use]
pub fn metrics_with(history: &History, is_timed: impl Fn(usize, &Operation) -> bool) -> Metrics {
    let mut all = OperationStats::default();
    let mut by_function: BTreeMap<&str, OperationStats> = BTreeMap::new();
    let mut follow_ups: BTreeMap<&CauseKind, usize> = BTreeMap::new();
    for (index, operation) in history.operations.iter().enumerate() {
        if matches!(operation.phase, Phase::Main | Phase::Final) {
            let is_timed = is_timed(index, operation);
            all.add(operation, is_timed);
            by_function
                .entry(operation.f)
                .or_default()
                .add(operation, is_timed);
            if let (Outcome::Ok, Some(cause)) = (operation.outcome, operation.cause_kind()) {
                *follow_ups.entry(cause).or_default() += 1;
            }
        }
    }

    let mut metrics = Metrics::default();
    all.write_metrics("ops", &mut metrics);
    for (f, stats) in by_function {
        stats.write_metrics(&format!("ops.{f}"), &mut metrics);
    }
    for (cause, count) in follow_ups {
        metrics.count(format!("ops.follow-up.{cause}"), count);
    }
    if let Some(rate) = rate(history) {
        metrics.set("ops.rate", Metric::Number(rate));
    }
    metrics
}

/// Returns the clause that must follow a number of `ok` operations if `count` of them are
/// [`FOLLOW_UP_TIMEOUTS`], such as `, but the commit timed out in 3 of them`. It is empty if `count`
/// is 0.
#[must_use]
pub fn follow_up_caveat(count: u64) -> String {
    if count == 0 {
        return String::new();
    }
    // The only follow-up request of any workload is the commit after a poll.
    format!(", but the commit timed out in {} of them", grouped(count))
}

/// Returns the invocations per second of the main phase, or `None` if they span no time.
fn rate(history: &History) -> Option<f64> {
    let mut main = history
        .operations
        .iter()
        .filter(|operation| operation.phase == Phase::Main);
    let first = main.next()?;
    let last = main.clone().next_back()?;
    let span = last.invoked.saturating_sub(first.invoked);
    if span == 0 {
        return None;
    }

    // `main` has skipped the first operation, so its count is the number of intervals between
    // invocations.
    Some(main.count() as f64 / (span as f64 / 1e9))
}

/// Returns the name of each function, such as `read`, in the result of [`metrics`].
#[must_use]
pub fn functions(metrics: &Metrics) -> Vec<&str> {
    metrics
        .0
        .keys()
        .filter_map(|name| name.strip_prefix("ops.")?.strip_suffix(".count"))
        .filter(|function| !function.contains('.'))
        .collect()
}

/// Registers the metrics that [`metrics`] sets. `kinds` lists the workload's function names.
pub fn register_metrics(catalog: &mut MetricCatalog, kinds: &[&str]) {
    let prefixes = kinds.iter().map(|f| format!("ops.{f}"));
    for name in std::iter::once("ops".to_owned()).chain(prefixes) {
        catalog.add_all(&name, &COUNTS);
        catalog.add_all(&format!("{name}.fail"), &CAUSES);
        catalog.add_all(&format!("{name}.info"), &CAUSES);
        catalog.add_quantiles(&format!("{name}.latency"));
    }
    catalog.add_all("ops.follow-up", &CAUSES);
    catalog.add("ops.rate");
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{HistoryBuilder, fail, info, ms, ok};

    #[test]
    fn excludes_recovery_rounds() {
        let mut builder = HistoryBuilder::new(2);
        builder.add(0, 0, ok(1, 3));
        builder.add(0, 1, fail(5, 6));
        builder.add(1, 2, info(2, 900));
        builder.add(1, 3, crate::testing::pending(8));
        builder.read(0, Phase::Recovery, ok(10, 11), &[0]);
        builder.read(0, Phase::Final, ok(20, 24), &[0]);
        let metrics = metrics(&builder.build());
        for (name, count) in [
            ("ops.count", 5),
            ("ops.ok", 2),
            ("ops.add.count", 4),
            ("ops.add.fail", 1),
            ("ops.add.fail.abort", 1),
            ("ops.add.info.timeout", 1),
            ("ops.add.pending", 1),
            ("ops.read.ok", 1),
        ] {
            assert_eq!(metrics.get(name), Some(Metric::Count(count)), "{name}");
        }
        assert_eq!(
            metrics.get("ops.read.latency.p99"),
            Some(Metric::Duration(ms(4)))
        );
        assert_eq!(
            metrics.get("ops.add.latency.max"),
            Some(Metric::Duration(ms(2)))
        );
        // Four main operations, from 1 ms to 8 ms.
        let Some(Metric::Number(rate)) = metrics.get("ops.rate") else {
            panic!("no rate")
        };
        assert!((rate - 3.0 / 0.007).abs() < 1e-6, "{rate}");
    }

    #[test]
    fn functions_are_read_back() {
        let mut builder = HistoryBuilder::new(1);
        builder.add(0, 0, ok(1, 3));
        builder.add(0, 1, fail(5, 6));
        assert_eq!(functions(&metrics(&builder.build())), ["add"]);
    }

    #[test]
    fn all_metrics_are_registered() {
        let mut builder = HistoryBuilder::new(1);
        builder.add(0, 0, ok(1, 3));
        builder.add(0, 1, fail(5, 6));
        builder.add(0, 2, info(7, 9));
        let mut catalog = MetricCatalog::default();
        register_metrics(&mut catalog, &["add", "read"]);
        for (name, &metric) in &metrics(&builder.build()).0 {
            assert_eq!(catalog.find(name), Some(metric.into()), "{name}");
        }
    }
}
