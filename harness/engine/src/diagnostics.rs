//! Emits [`tracing`] events about processes and stages. The engine emits them so that each driver
//! need not.

use std::time::Duration;

use swelkie_checkers::node_assertions::Origin;
use swelkie_protocol::Time;
use swelkie_protocol::text::excerpt;
use tracing::{debug, info};

use crate::io::ExitReport;
use crate::stage::Stage;

/// The maximum number of characters of stderr in an event.
const MAX_STDERR_LEN: usize = 2000;

pub(crate) fn log_stage(now: Time, stage: Stage) {
    info!(at = %now, phase = stage.to_string(), "phase started");
}

pub(crate) fn log_start(origin: &Origin) {
    let node = origin.node.as_str();
    info!(at = %origin.time, node, incarnation = origin.incarnation, "process started");
}

pub(crate) fn log_spawn_failure(origin: &Origin, error: &str) {
    info!(at = %origin.time, node = origin.node.as_str(), error, "process failed to start");
}

pub(crate) fn log_exit(origin: &Origin, report: &ExitReport) {
    let node = origin.node.as_str();
    info!(at = %origin.time, node, incarnation = origin.incarnation, "process {}", report.status);
    if !report.stderr_tail.is_empty() {
        let tail = excerpt(&report.stderr_tail, MAX_STDERR_LEN);
        debug!(node, "end of stderr: {tail}");
    }
}

pub(crate) fn log_suspension(now: Time, duration: Duration) {
    info!(at = %now, ?duration, "harness stalled");
}
