//! The catalog of every metric that a run can report.
//!
//! The catalog is used to reject assertions on unknown metrics before any node starts, and to
//! restore the units of metrics read from `results.json`.

use swelkie_checkers::catalog::{MetricCatalog, MetricKind};
use swelkie_checkers::{availability, node_assertions};
use swelkie_workloads::Workload;

use crate::propagation;

/// Returns the catalog of the metrics that a run of `workload` can report.
#[must_use]
pub fn metric_catalog(workload: &dyn Workload) -> MetricCatalog {
    let mut catalog = MetricCatalog::default();
    workload.register_metrics(&mut catalog);
    availability::register_metrics(&mut catalog);
    add_run_metrics(&mut catalog);
    if workload.propagates() {
        for (name, zero) in propagation::metric_names(workload.name()) {
            catalog.add(MetricKind::from(zero), name);
        }
    }
    catalog
}

/// Adds the metrics that [`check`](crate::check) computes for every workload.
fn add_run_metrics(catalog: &mut MetricCatalog) {
    let totals = ["msgs", "bytes", "delivered"];
    for side in ["clients", "servers"] {
        catalog.add_all(MetricKind::Count, &format!("net.{side}"), &totals);
    }
    for prefix in ["net.servers", "net.until-recovery"] {
        catalog.add_all(MetricKind::Number, prefix, &["msgs-per-op", "bytes-per-op"]);
    }
    let counts = [
        "all.msgs",
        "duplicates",
        "in-flight-at-end",
        "dropped",
        "dropped.*",
    ];
    catalog.add_all(MetricKind::Count, "net", &counts);
    catalog.add_all(
        MetricKind::Duration,
        "harness.lateness",
        &["p50", "p99", "max"],
    );
    catalog.add_all(
        MetricKind::Duration,
        "time",
        &["startup", "recovery", "first-success"],
    );
    catalog.add(MetricKind::Count, "recovery.rounds");
    catalog.add(MetricKind::Count, node_assertions::EVALUATED);
    catalog.add_all(MetricKind::Count, "nodes", &["restarts", "crashed"]);
}
