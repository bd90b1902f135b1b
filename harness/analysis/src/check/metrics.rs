//! The metrics that the runs of every workload have.

use rustc_hash::FxHashSet;
use swelkie_checkers::excuses::CircumstanceKind;
use swelkie_checkers::{Metric, Metrics, Phase};
use swelkie_engine::FinishedRun;

use super::{majorities, progress};

/// Sets the metrics of the network, of the phases of the run, and of the nodes.
pub(super) fn set(run: &FinishedRun, metrics: &mut Metrics) {
    set_message_counts(run, metrics);
    set_messages_per_operation(run, metrics);
    set_times(run, metrics);

    let crashed: FxHashSet<usize> = run
        .violations
        .iter()
        .filter(|violation| violation.kind.is_fatal())
        .map(|violation| violation.node)
        .collect();
    metrics.count("nodes.crashed", crashed.len());
    metrics.set("nodes.restarts", Metric::Count(run.restarts));
    let supervised = run
        .exits
        .iter()
        .filter(|exit| exit.excuse == Some(CircumstanceKind::Supervised));
    metrics.count("nodes.exits", supervised.count());
    metrics.count("recovery.rounds", run.rounds as usize);
}

/// Counts messages as Maelstrom does.
fn set_message_counts(run: &FinishedRun, metrics: &mut Metrics) {
    let traffic = &run.traffic;
    for (name, count) in [
        ("net.clients.msgs", traffic.clients.messages),
        ("net.clients.bytes", traffic.clients.bytes),
        ("net.clients.delivered", traffic.clients_delivered),
        ("net.servers.msgs", traffic.servers.messages),
        ("net.servers.bytes", traffic.servers.bytes),
        ("net.servers.delivered", traffic.servers_delivered),
        (
            "net.all.msgs",
            traffic.clients.messages + traffic.servers.messages,
        ),
        ("net.duplicates", traffic.duplicates),
        ("net.in-flight-at-end", run.in_flight),
        ("net.dropped", traffic.dropped.values().sum()),
    ] {
        metrics.set(name, Metric::Count(count));
    }
    for (reason, &count) in &traffic.dropped {
        metrics.set(
            format!("net.dropped.{}", reason.as_str()),
            Metric::Count(count),
        );
    }
}

/// Relates the traffic between nodes to the number of operations.
///
/// Maelstrom's `net.servers.msgs-per-op` includes its entire recovery period, during which nodes
/// may keep gossiping. A run that ends sooner therefore omits that metric. Every run has
/// `net.until-recovery.msgs-per-op`.
fn set_messages_per_operation(run: &FinishedRun, metrics: &mut Metrics) {
    let operations = run
        .history
        .operations
        .iter()
        .filter(|operation| matches!(operation.phase, Phase::Main | Phase::Final))
        .count()
        // A run without operations must not divide by zero.
        .max(1) as f64;

    let until_recovery = match run.milestones.recovered {
        Some(_) => run.traffic.at_recovery,
        None => run.traffic.servers,
    };
    let mut periods = vec![("until-recovery", until_recovery)];
    if run.recovery_expired {
        periods.push(("servers", run.traffic.servers));
    }

    for (name, volume) in periods {
        let messages = Metric::Number(volume.messages as f64 / operations);
        let bytes = Metric::Number(volume.bytes as f64 / operations);
        metrics.set(format!("net.{name}.msgs-per-op"), messages);
        metrics.set(format!("net.{name}.bytes-per-op"), bytes);
    }
}

fn set_times(run: &FinishedRun, metrics: &mut Metrics) {
    for (name, quantile) in [("p50", 0.5), ("p99", 0.99), ("max", 1.0)] {
        let lateness = Metric::Duration(run.traffic.lateness(quantile));
        metrics.set(format!("harness.lateness.{name}"), lateness);
    }

    let milestones = &run.milestones;
    if let Some(zero) = milestones.zero {
        metrics.set("time.startup", Metric::Duration(zero.nanos()));
    }
    if let (Some(healed), Some(recovered)) = (milestones.healed, milestones.recovered) {
        let span = recovered.nanos() - healed.nanos();
        metrics.set("time.recovery", Metric::Duration(span));
    }
    if let Some(time) = majorities::longest_outage(run) {
        metrics.set("time.longest-outage", Metric::Duration(time));
    }
    if let Some(time) = progress::time_to_first_success(run) {
        metrics.set("time.first-success", Metric::Duration(time));
    }
}
