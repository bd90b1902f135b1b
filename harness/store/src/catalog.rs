//! The catalog of every metric that a run can report.
//!
//! The catalog is used to reject assertions on unknown metrics before any node starts, and to
//! restore the units of metrics read from `results.json`.

use std::fmt;

use swelkie_checkers::catalog::{MEDIAN, MetricCatalog, MetricKind};
use swelkie_checkers::{Metrics, availability, node_assertions};
use swelkie_workloads::Workload;

/// The name of the metric for the messages between nodes, per client operation.
pub const MESSAGES_PER_OPERATION: &str = "net.servers.msgs-per-op";
/// The name of the metric for the bytes between nodes, per client operation.
pub const BYTES_PER_OPERATION: &str = "net.servers.bytes-per-op";
/// The name of the metric for the nodes that got several requests of one type, and answered none.
pub const NEVER_ANSWERING: &str = "nodes.never-answering";

/// A metric that reports describe in words, such as `median latency`, and for which they can
/// explain a measured value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyMetric {
    /// [`MESSAGES_PER_OPERATION`].
    MessagesPerOperation,
    /// [`BYTES_PER_OPERATION`].
    BytesPerOperation,
    /// One of the [`Metrics::QUANTILES`] of the stable latency: the time for which reads still
    /// lacked a value after it was known to have been added.
    StableLatency(&'static str),
    /// One of the [`Metrics::QUANTILES`] of the time that a value took to be delivered to all
    /// nodes.
    TimeToAll(&'static str),
}

impl KeyMetric {
    /// Returns the metric that has this `name` in a run of `workload`, if it is a key metric.
    #[must_use]
    pub fn find(name: &str, workload: &str) -> Option<KeyMetric> {
        let latencies = Metrics::QUANTILES.map(KeyMetric::StableLatency);
        let times = Metrics::QUANTILES.map(KeyMetric::TimeToAll);
        [
            KeyMetric::MessagesPerOperation,
            KeyMetric::BytesPerOperation,
        ]
        .into_iter()
        .chain(latencies)
        .chain(times)
        .find(|metric| metric.name(workload) == name)
    }

    fn name(self, workload: &str) -> String {
        match self {
            KeyMetric::MessagesPerOperation => MESSAGES_PER_OPERATION.to_owned(),
            KeyMetric::BytesPerOperation => BYTES_PER_OPERATION.to_owned(),
            KeyMetric::StableLatency(quantile) => format!("{workload}.stable-latency.{quantile}"),
            KeyMetric::TimeToAll(quantile) => {
                format!("{workload}.propagation.time-to-all.{quantile}")
            }
        }
    }
}

/// Formats the metric in words, such as `median latency`.
impl fmt::Display for KeyMetric {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        let (quantile, noun) = match *self {
            KeyMetric::MessagesPerOperation => return f.write_str("messages per operation"),
            KeyMetric::BytesPerOperation => return f.write_str("bytes per operation"),
            KeyMetric::StableLatency(quantile) => (quantile, "latency"),
            KeyMetric::TimeToAll(quantile) => (quantile, "time to all nodes"),
        };
        let quantile = if quantile == MEDIAN {
            "median"
        } else {
            quantile
        };
        write!(f, "{quantile} {noun}")
    }
}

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

/// Returns `true` if the metric with this `name` is measured by following values through the
/// recorded messages.
#[must_use]
pub fn is_propagation_metric(name: &str) -> bool {
    name.split('.').nth(1) == Some("propagation")
}

/// Adds the metrics that are derived from the paths that values took through the cluster.
fn add_propagation_metrics(catalog: &mut MetricCatalog, workload: &str) {
    let prefix = format!("{workload}.propagation");
    for time in ["time-to-node", "time-to-90%", "time-to-all"] {
        let name = format!("{prefix}.{time}");
        catalog.add_all(MetricKind::Duration, &name, &Metrics::QUANTILES);
    }
    let counts = ["reached-all", "hops.p50", "hops.max"];
    catalog.add_all(MetricKind::Count, &prefix, &counts);
    catalog.add(MetricKind::Number, format!("{prefix}.redundant-deliveries"));
}

/// Adds the metrics that the runs of every workload have.
fn add_run_metrics(catalog: &mut MetricCatalog) {
    add_network_metrics(catalog);

    let quantiles = ["p50", "p99", "max"];
    catalog.add_all(MetricKind::Duration, "harness.lateness", &quantiles);
    let phases = ["startup", "recovery", "first-success", "longest-outage"];
    catalog.add_all(MetricKind::Duration, "time", &phases);

    catalog.add(MetricKind::Count, "recovery.rounds");
    catalog.add(MetricKind::Count, node_assertions::EVALUATED);
    catalog.add(MetricKind::Count, NEVER_ANSWERING);
    catalog.add_all(
        MetricKind::Count,
        "nodes",
        &["restarts", "exits", "crashed"],
    );
}

fn add_network_metrics(catalog: &mut MetricCatalog) {
    let totals = ["msgs", "bytes", "delivered"];
    for side in ["clients", "servers"] {
        catalog.add_all(MetricKind::Count, &format!("net.{side}"), &totals);
    }
    catalog.add(MetricKind::Number, MESSAGES_PER_OPERATION);
    catalog.add(MetricKind::Number, BYTES_PER_OPERATION);
    let counts = [
        "all.msgs",
        "duplicates",
        "in-flight-at-end",
        "dropped",
        "dropped.*",
    ];
    catalog.add_all(MetricKind::Count, "net", &counts);
}
