//! Threads and tasks that die with an uncaught error, while their process lives on.

use swelkie_protocol::Time;

use super::Fleet;
use crate::context::Context;
use crate::violations::{LoggedPanic, ViolationKind};

/// The first death of a thread of one node.
pub(super) struct DeadThread {
    incarnation: u32,
    time: Time,
    report: LoggedPanic,
}

impl Fleet {
    /// Records the `report` of a death, unless the process is shutting down or has had a disk error.
    pub(crate) fn on_thread_death(
        &mut self,
        now: Time,
        node: usize,
        incarnation: u32,
        report: &LoggedPanic,
    ) {
        let may_exit = self.may_exit(now, node);
        let state = &mut self.nodes[node];
        let is_running = state.incarnation == incarnation && state.status.is_alive();

        match &mut state.dead_thread {
            Some(dead) if dead.incarnation == incarnation => dead.report.clone_from(report),
            None if is_running && !may_exit => {
                state.dead_thread = Some(DeadThread {
                    incarnation,
                    time: now,
                    report: report.clone(),
                });
            }
            _ => {}
        }
    }

    /// Records the deaths as violations. Only the end of the run shows which processes lived on.
    pub(crate) fn report_dead_threads(&self, cx: &mut Context) {
        for (node, state) in self.nodes.iter().enumerate() {
            let Some(dead) = &state.dead_thread else {
                continue;
            };
            if state.has_crashed() && state.incarnation == dead.incarnation {
                continue;
            }

            cx.record_violation(dead.time, node, ViolationKind::DeadThread, || {
                "kept running after a panic or an uncaught exception in a thread or task".to_owned()
            });
            cx.violations.attach_thread_report(node, &dead.report);
        }
    }
}
