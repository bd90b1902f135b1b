//! Decides which remarks accompany the verdict, once a [`Report`] has all its warnings.

use swelkie_checkers::excuses::CircumstanceKind;
use swelkie_checkers::{Anomaly, AnomalyKind};
use swelkie_engine::FinishedRun;
use swelkie_store::report::{Reason, Report, RouteDoubt, WarningKind};

use crate::check::is_hang;

/// Moves the warning about heavy traffic to the front, if there is one, and removes the remarks that
/// would blame its effects on something else.
pub fn lead_with_heavy_traffic(report: &mut Report) {
    if !report.has_heavy_traffic() {
        return;
    }

    let mut misleading = vec![
        WarningKind::NeededReads,
        WarningKind::Throttled,
        WarningKind::SlowExit,
    ];
    if report.route_doubt.is_some() {
        report.route_doubt = Some(RouteDoubt::HeavyTraffic);
        // This warning states the original doubt.
        misleading.push(WarningKind::Propagation);
    }

    let warnings = &mut report.warnings;
    warnings.retain(|warning| !misleading.contains(&warning.kind));
    warnings.sort_by_key(|warning| warning.kind != WarningKind::HeavyTraffic);
}

/// Returns `true` if `run` hit a limit of the simulator, and can be repeated live instead. Nodes that
/// need hosts of their own cannot, because they reach each other's sockets only in a simulation.
#[must_use]
pub fn should_run_live(report: &Report, run: &FinishedRun) -> bool {
    let mut anomalies = report.anomalies.iter();
    let is_limited = anomalies.any(|anomaly| {
        anomaly.kind == AnomalyKind::SimulatorLimit
            || matches!(
                anomaly.excuse,
                Some(CircumstanceKind::Throttled | CircumstanceKind::UnreachableAddress)
            )
    });
    is_limited && !run.sockets.needs_hosts()
}

/// Returns the first anomaly of a node that has hung, unless a crash already explains it.
#[must_use]
pub fn hang_to_debug(report: &Report) -> Option<&Anomaly> {
    // A node whose replies were discarded only seems to hang, so a debugger would show nothing.
    let hang = report
        .causes
        .iter()
        .filter(|cause| cause.reason != Some(Reason::DiscardedReply))
        .flat_map(|cause| &cause.anomalies)
        .map(|&index| &report.anomalies[index])
        .find(|anomaly| is_hang(anomaly))?;
    hang.crash.is_none().then_some(hang)
}
