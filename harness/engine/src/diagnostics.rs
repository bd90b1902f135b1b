//! Emits [`tracing`] events about processes. Doing so here covers all drivers.

use swelkie_protocol::text::excerpt;
use swelkie_protocol::{NodeId, Time};
use tracing::{debug, info};

use crate::{Engine, Input};

impl Engine {
    /// Emits an event if `input` reports the start or exit of a process, or a stall of the harness.
    pub(crate) fn log_process_event(&self, now: Time, input: &Input) {
        let name = |node: &usize| {
            let mut names = self.config.nodes.iter().chain(self.client_programs());
            names.nth(*node).map(NodeId::as_str)
        };
        match input {
            Input::Started { node, incarnation } => {
                info!(at = %now, node = name(node), incarnation, "process started");
            }
            Input::SpawnFailed { node, error, .. } => {
                info!(at = %now, node = name(node), error, "process failed to start");
            }
            Input::Exited {
                node,
                incarnation,
                exit,
                stderr_tail,
            } => {
                info!(at = %now, node = name(node), incarnation, "process {exit}");
                if !stderr_tail.is_empty() {
                    debug!(
                        node = name(node),
                        "end of stderr: {}",
                        excerpt(stderr_tail, 2000)
                    );
                }
            }
            Input::Suspended { duration } => info!(at = %now, ?duration, "harness stalled"),
            _ => {}
        }
    }
}
