//! The metrics that the runs of every workload have.

use std::time::Duration;

use rustc_hash::FxHashSet;
use swelkie_checkers::excuses::CircumstanceKind;
use swelkie_checkers::{Metric, Metrics, Phase};
use swelkie_engine::{EndReason, FinishedRun, Volume};
use swelkie_store::{BYTES_PER_OPERATION, MESSAGES_PER_OPERATION};

use super::progress::{majorities, no_progress};
use super::times::Blame;

/// Nodes count as having stopped gossiping once they have been silent for this long. This is longer
/// than most gossip intervals. It is shorter than the 2 s for which a live run continues by default
/// after the nodes agree (`--agreement`), because the nodes may spend the start of that time on
/// their last acknowledgments.
const SILENCE: Duration = Duration::from_millis(1500);

/// Sets the metrics of the network, of the phases of the run, and of the nodes.
pub(super) fn set(run: &FinishedRun, blame: &Blame, metrics: &mut Metrics) {
    set_message_counts(run, metrics);
    set_busiest_node(run, metrics);
    set_messages_per_operation(run, metrics);
    set_rate(run, metrics);
    set_times(run, blame, metrics);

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

/// Sets the most messages, and the most bytes, that any node sent to other nodes and to services.
fn set_busiest_node(run: &FinishedRun, metrics: &mut Metrics) {
    let mut sent = vec![Volume::default(); run.nodes.len()];
    for (src, _, link) in run.traffic.links() {
        // The endpoints of services follow those of the nodes.
        if let Some(total) = sent.get_mut(src.index()) {
            total.messages += link.messages;
            total.bytes += link.bytes;
        }
    }

    let messages = sent.iter().map(|total| total.messages).max().unwrap_or(0);
    let bytes = sent.iter().map(|total| total.bytes).max().unwrap_or(0);
    metrics.set("net.busiest-node.msgs", Metric::Count(messages));
    metrics.set("net.busiest-node.bytes", Metric::Count(bytes));
}

/// Returns `true` if the run got to the end of its recovery phase.
pub(super) fn has_finished_recovery(run: &FinishedRun) -> bool {
    run.milestones.probed.is_some() || run.end_reason == EndReason::Complete
}

/// Returns `true` if the nodes converged before the recovery period was over, and the run ended
/// while they were still gossiping. The counts of messages are then lower bounds, because Maelstrom
/// would have counted for the entire period.
pub(super) fn is_still_sending(run: &FinishedRun) -> bool {
    let ended_early = has_finished_recovery(run) && !run.recovery_expired;
    let end = run.milestones.end_of_recovery();
    let last_send = run.traffic.last_server_send;

    ended_early
        && run.workload.properties().converges()
        && last_send.is_some_and(|time| end.since(time) < SILENCE)
}

/// Relates the traffic between nodes to the number of operations, as Maelstrom does.
fn set_messages_per_operation(run: &FinishedRun, metrics: &mut Metrics) {
    // Omit these metrics for a run that was aborted. Its ratio is neither what Maelstrom would
    // measure, nor a bound on that.
    if !has_finished_recovery(run) {
        return;
    }

    let operations = run
        .history
        .operations
        .iter()
        .filter(|operation| matches!(operation.phase, Phase::Main | Phase::Final))
        .count()
        // A run without operations must not divide by zero.
        .max(1) as f64;

    let volume = run.traffic.servers;
    let messages = Metric::Number(volume.messages as f64 / operations);
    let bytes = Metric::Number(volume.bytes as f64 / operations);
    metrics.set(MESSAGES_PER_OPERATION, messages);
    metrics.set(BYTES_PER_OPERATION, bytes);
}

/// Relates the operations to the whole time in which the clients could invoke them. The history alone
/// does not show that time: if all clients end up waiting for replies, it has no later invocation.
fn set_rate(run: &FinishedRun, metrics: &mut Metrics) {
    let Some(period) = run.load_period().filter(|period| !period.is_empty()) else {
        return;
    };
    let operations = run.history.operations.iter();
    let count = operations.filter(|each| each.phase == Phase::Main).count();
    let seconds = period.end.since(period.start).as_secs_f64();
    metrics.set("ops.rate", Metric::Number(count as f64 / seconds));
}

fn set_times(run: &FinishedRun, blame: &Blame, metrics: &mut Metrics) {
    for (name, quantile) in [("p50", 0.5), ("p99", 0.99), ("max", 1.0)] {
        let lateness = Metric::Duration(run.traffic.lateness(quantile));
        metrics.set(format!("harness.lateness.{name}"), lateness);
    }

    let milestones = &run.milestones;
    if let Some(zero) = milestones.zero {
        metrics.set("time.startup", Metric::Duration(zero.nanos()));
    }
    if let Some(time) = majorities::longest_outage(run, blame) {
        metrics.set("time.longest-outage", Metric::within(time));
    }
    if let Some(time) = no_progress::time_to_first_success(run) {
        metrics.set("time.first-success", Metric::within(time));
    }
}
