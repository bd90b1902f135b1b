//! Emits [`tracing`] events about processes and stages. Doing so here covers all drivers.

use std::time::Duration;

use swelkie_protocol::text::excerpt;
use swelkie_protocol::{NodeId, Time};
use tracing::{debug, info};

use crate::io::Input;
use crate::stage::Stage;

/// The maximum number of characters of stderr in an event.
const MAX_STDERR_LEN: usize = 2000;

pub(crate) fn log_stage(now: Time, stage: Stage) {
    info!(at = %now, phase = stage.to_string(), "phase started");
}

/// Emits an event if `input` reports the start or exit of the process called `name`.
pub(crate) fn log_process_event(now: Time, name: &NodeId, input: &Input) {
    let node = name.as_str();
    match input {
        Input::Started { incarnation, .. } => {
            info!(at = %now, node, incarnation, "process started");
        }
        Input::SpawnFailed { error, .. } => {
            info!(at = %now, node, error, "process failed to start");
        }
        Input::Exited {
            incarnation,
            exit,
            stderr_tail,
            ..
        } => {
            info!(at = %now, node, incarnation, "process {exit}");
            if !stderr_tail.is_empty() {
                let tail = excerpt(stderr_tail, MAX_STDERR_LEN);
                debug!(node, "end of stderr: {tail}");
            }
        }
        _ => {}
    }
}

pub(crate) fn log_suspension(now: Time, duration: Duration) {
    info!(at = %now, ?duration, "harness stalled");
}
