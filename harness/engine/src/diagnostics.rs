//! Emits [`tracing`] events about processes and stages. The engine emits them so that each driver
//! need not.

use std::time::Duration;

use swelkie_protocol::Time;
use swelkie_protocol::text::excerpt;
use tracing::{debug, info};

use crate::io::ProcessInput;
use crate::messaging::Directory;
use crate::process::IncarnationId;
use crate::stage::Stage;

/// The maximum number of characters of stderr in an event.
const MAX_STDERR_LEN: usize = 2000;

pub(crate) fn log_stage(now: Time, stage: Stage) {
    info!(at = %now, phase = stage.to_string(), "phase started");
}

/// Emits an event if `event` reports the start or exit of a process.
pub(crate) fn log_process_event(
    now: Time,
    directory: &Directory,
    id: IncarnationId,
    event: &ProcessInput,
) {
    let node = directory.process_name(id.process).as_str();
    let incarnation = id.incarnation;
    match event {
        ProcessInput::Started => info!(at = %now, node, incarnation, "process started"),
        ProcessInput::SpawnFailed(error) => {
            info!(at = %now, node, error, "process failed to start");
        }
        ProcessInput::Exited(report) => {
            info!(at = %now, node, incarnation, "process {}", report.status);
            if !report.stderr_tail.is_empty() {
                let tail = excerpt(&report.stderr_tail, MAX_STDERR_LEN);
                debug!(node, "end of stderr: {tail}");
            }
        }
        _ => {}
    }
}

pub(crate) fn log_suspension(now: Time, duration: Duration) {
    info!(at = %now, ?duration, "harness stalled");
}
