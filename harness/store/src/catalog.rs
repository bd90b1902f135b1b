//! Lists every metric that a run can report, so that a limit on an unknown metric is rejected before
//! any node starts.

use swelkie_checkers::catalog::MetricCatalog;
use swelkie_checkers::{availability, node_assertions};
use swelkie_engine::DropReason;
use swelkie_workloads::Workload;

/// The name of the metric for the messages between nodes, per client operation.
pub const MESSAGES_PER_OPERATION: &str = "net.servers.msgs-per-op";
/// The name of the metric for the bytes between nodes, per client operation.
pub const BYTES_PER_OPERATION: &str = "net.servers.bytes-per-op";
/// The name of the metric for the nodes that got several requests of one type, and answered none.
pub const NEVER_ANSWERING: &str = "nodes.never-answering";
/// The name of the metric for the highest share of one type of request that got an error.
pub const REFUSED: &str = "ops.refused";

/// Returns the catalog of the metrics that a run of `workload` can report.
#[must_use]
pub fn metric_catalog(workload: &dyn Workload) -> MetricCatalog {
    let mut catalog = MetricCatalog::default();
    workload.register_metrics(&mut catalog);
    availability::register_metrics(&mut catalog);
    add_run_metrics(&mut catalog);
    if workload.properties().propagates {
        add_propagation_metrics(&mut catalog, workload.name());
    }
    catalog
}

/// Adds the metrics that are derived from the paths that values took through the cluster.
fn add_propagation_metrics(catalog: &mut MetricCatalog, workload: &str) {
    let prefix = format!("{workload}.propagation");
    for time in ["time-to-node", "time-to-90%", "time-to-all"] {
        let name = format!("{prefix}.{time}");
        catalog.add_quantiles(&name);
    }
    let counts = ["reached-all", "hops.p50", "hops.max"];
    catalog.add_all(&prefix, &counts);
    catalog.add(format!("{prefix}.redundant-deliveries"));
}

/// Adds the metrics that the runs of every workload have.
fn add_run_metrics(catalog: &mut MetricCatalog) {
    add_network_metrics(catalog);

    let quantiles = ["p50", "p99", "max"];
    catalog.add_all("harness.lateness", &quantiles);
    let phases = ["startup", "recovery", "first-success", "longest-outage"];
    catalog.add_all("time", &phases);

    catalog.add("recovery.rounds");
    catalog.add(node_assertions::EVALUATED);
    catalog.add(NEVER_ANSWERING);
    catalog.add(REFUSED);
    catalog.add_all("nodes", &["restarts", "exits", "crashed"]);
}

fn add_network_metrics(catalog: &mut MetricCatalog) {
    let totals = ["msgs", "bytes", "delivered"];
    for side in ["clients", "servers"] {
        catalog.add_all(&format!("net.{side}"), &totals);
    }
    catalog.add(MESSAGES_PER_OPERATION);
    catalog.add(BYTES_PER_OPERATION);
    catalog.add_all("net.busiest-node", &["msgs", "bytes"]);
    let counts = ["all.msgs", "duplicates", "in-flight-at-end", "dropped"];
    catalog.add_all("net", &counts);
    catalog.add_all("net.dropped", &DropReason::ALL.map(DropReason::as_str));
}
